//! Frames in a compressed file: a length and that many bytes, one after another.

use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::Path;

use sha2::{Digest, Sha256};
use zstd::stream::{read, write};

use super::part::Part;
use super::{ChapterError, temporary_path};
use crate::disk::{self, Disk, DiskError, DiskFile};
use crate::event::Class;
use crate::ids::ChapterNumber;
use crate::merkle::{Hash, Subtree, Tree};
use crate::seal::PartSummary;

/// Maximum bytes of a frame: a payload with its salt, or the record of an entry with the maximum
/// number of events.
pub const MAX_FRAME: usize = 1 << 17;
/// Level 1 compresses 500 MB/s, and attack events shrink to a third; higher levels gain little.
const LEVEL: i32 = 1;
/// Bytes read or written at once.
const BUFFER: usize = 1 << 16;
/// The largest window of a file that a host decompresses, as a power of two. Level 1 uses smaller
/// ones.
const MAX_WINDOW_LOG: u32 = 23;

/// The marker that replaces a frame's length before a subtree of erased events.
const SUBTREE_MARKER: u32 = u32::MAX;

/// One item of a chapter's file.
pub(super) enum Frame {
    /// An entry or a payload.
    Whole(Vec<u8>),
    /// An erased payload; the first one of a subtree has that subtree.
    Erased(Option<Subtree>),
}

/// Length and checksum of a compressed file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct FileSum {
    pub(super) length: u64,
    pub(super) sha256: Hash,
}

/// Writes bytes in order, counts and hashes them.
pub(crate) struct Sink<F> {
    file: F,
    offset: u64,
    hash: Sha256,
}

impl<F: DiskFile> Sink<F> {
    /// Compresses into a file, from this offset on.
    pub(crate) fn compress(
        file: F,
        offset: u64,
    ) -> io::Result<write::Encoder<'static, BufWriter<Self>>> {
        let sink = Self {
            file,
            offset,
            hash: Sha256::new(),
        };
        let mut encoder = write::Encoder::new(BufWriter::with_capacity(BUFFER, sink), LEVEL)?;
        encoder.include_checksum(true)?;
        Ok(encoder)
    }
}

impl<F: DiskFile> Write for Sink<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file
            .write_at(self.offset, bytes)
            .map_err(io::Error::other)?;
        self.offset += bytes.len() as u64;
        self.hash.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a chapter's file under a temporary name.
pub(super) struct FrameWriter<F: DiskFile> {
    encoder: write::Encoder<'static, BufWriter<Sink<F>>>,
    raw: u64,
    tree: Tree,
}

impl<F: DiskFile> FrameWriter<F> {
    pub(super) fn create<D: Disk<File = F>>(
        disk: &D,
        directory: &Path,
        part: Part,
    ) -> Result<Self, DiskError> {
        let path = temporary_path(directory, part.file_name());
        disk::remove_if_there(disk, &path)?;
        let encoder =
            Sink::compress(disk.create(&path)?, 0).map_err(|error| disk_error(error, &path))?;
        Ok(Self {
            encoder,
            raw: 0,
            tree: Tree::default(),
        })
    }

    pub(super) fn push(&mut self, frame: &[u8], leaf: Hash) -> io::Result<()> {
        let length = u32::try_from(frame.len()).unwrap_or(u32::MAX).to_le_bytes();
        self.encoder.write_all(&length)?;
        self.encoder.write_all(frame)?;
        self.raw += (length.len() + frame.len()) as u64;
        self.tree.push(leaf);
        Ok(())
    }

    /// Writes a subtree in place of its events.
    pub(super) fn push_subtree(&mut self, subtree: Subtree) -> io::Result<()> {
        self.encoder.write_all(
            &[
                &SUBTREE_MARKER.to_le_bytes()[..],
                &[subtree.height],
                &subtree.root,
            ]
            .concat(),
        )?;
        self.tree.push_subtree(subtree);
        Ok(())
    }

    /// The number of entries or events so far.
    pub(super) fn leaves(&self) -> u64 {
        self.tree.leaves()
    }

    /// Syncs the file, still under its temporary name.
    pub(super) fn finish(self) -> io::Result<(PartSummary, FileSum)> {
        let sink = self
            .encoder
            .finish()?
            .into_inner()
            .map_err(io::IntoInnerError::into_error)?;
        sync(&sink.file)?;
        let part = PartSummary {
            raw: self.raw,
            leaves: self.tree.leaves(),
            root: self.tree.root(),
        };
        Ok((
            part,
            FileSum {
                length: sink.offset,
                sha256: sink.hash.finalize().into(),
            },
        ))
    }
}

fn sync<F: DiskFile>(file: &F) -> io::Result<()> {
    #[cfg(bug = "chapter_not_synced")]
    if crate::planted::is_on("chapter_not_synced") {
        return Ok(());
    }
    file.sync_data().map_err(io::Error::other)
}

/// Recovers the [`DiskError`] from an [`io::Error`].
pub(crate) fn disk_error(error: io::Error, path: &Path) -> DiskError {
    match error.downcast::<DiskError>() {
        Ok(error) => error,
        Err(error) => DiskError::new(crate::disk::Operation::Write, path, error),
    }
}

/// Reads bytes in order.
pub(crate) struct Source<F> {
    file: F,
    offset: u64,
    length: u64,
}

impl<F: DiskFile> Source<F> {
    /// Unpacks a file, from this offset on.
    pub(crate) fn unpack(
        file: F,
        offset: u64,
    ) -> io::Result<read::Decoder<'static, BufReader<Self>>> {
        let length = file.length().map_err(io::Error::other)?;
        let source = BufReader::with_capacity(
            BUFFER,
            Self {
                file,
                offset,
                length,
            },
        );
        let mut decoder = read::Decoder::with_buffer(source)?;
        decoder.window_log_max(MAX_WINDOW_LOG)?;
        Ok(decoder)
    }
}

impl<F: DiskFile> Read for Source<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.length.saturating_sub(self.offset)).unwrap_or(usize::MAX);
        let count = left.min(buffer.len());
        let Some(wanted) = buffer.get_mut(..count) else {
            return Ok(0);
        };
        self.file
            .read_at(self.offset, wanted)
            .map_err(io::Error::other)?;
        self.offset += count as u64;
        Ok(count)
    }
}

/// Length and hash of a file.
pub(super) fn compute_file_sum<F: DiskFile>(file: &F) -> Result<FileSum, DiskError> {
    let length = file.length()?;
    let mut hash = Sha256::new();
    let mut buffer = vec![0; BUFFER];
    let mut offset = 0;
    while offset < length {
        let count = usize::try_from(length - offset)
            .unwrap_or(usize::MAX)
            .min(BUFFER);
        let Some(piece) = buffer.get_mut(..count) else {
            break;
        };
        file.read_at(offset, piece)?;
        hash.update(piece);
        offset += count as u64;
    }
    Ok(FileSum {
        length,
        sha256: hash.finalize().into(),
    })
}

/// Reads the frames of a chapter's file.
pub(super) struct FrameReader<F: DiskFile> {
    decoder: read::Decoder<'static, BufReader<Source<F>>>,
    chapter: ChapterNumber,
    part: Part,
    raw: u64,
    /// The summary of this file in the seal.
    expected: PartSummary,
    frames: u64,
    /// The number of frames at the end of the last subtree; zero if there was none.
    erased_until: u64,
}

impl<F: DiskFile> FrameReader<F> {
    pub(super) fn new(
        file: F,
        chapter: ChapterNumber,
        part: Part,
        expected: PartSummary,
    ) -> Result<Self, ChapterError> {
        let decoder = Source::unpack(file, 0).map_err(|error| read_error(error, chapter, part))?;
        Ok(Self {
            decoder,
            chapter,
            part,
            raw: 0,
            expected,
            frames: 0,
            erased_until: 0,
        })
    }

    /// The next frame; `None` after the last one, where the file must end too.
    pub(super) fn next(&mut self) -> Result<Option<Frame>, ChapterError> {
        if self.frames == self.expected.leaves {
            return self.check_end().map(|()| None);
        }
        if self.frames < self.erased_until {
            self.frames += 1;
            return Ok(Some(Frame::Erased(None)));
        }
        let mut length = [0; 4];
        self.read_exact(&mut length)?;
        if length == SUBTREE_MARKER.to_le_bytes() && self.part == Part::Class(Class::Control) {
            return self
                .read_subtree()
                .map(|subtree| Some(Frame::Erased(Some(subtree))));
        }
        let length = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
        self.raw = self.raw.saturating_add(4).saturating_add(length as u64);
        if length > MAX_FRAME || self.expected.raw < self.raw {
            return Err(self.damaged("a frame is longer than the seal says"));
        }
        let mut frame = vec![0; length];
        self.read_exact(&mut frame)?;
        self.frames += 1;
        Ok(Some(Frame::Whole(frame)))
    }

    fn read_subtree(&mut self) -> Result<Subtree, ChapterError> {
        let mut bytes = [0; 33];
        self.read_exact(&mut bytes)?;
        let [height, root @ ..] = bytes;
        let subtree = Subtree { height, root };
        self.erased_until = self.frames.saturating_add(subtree.leaves());
        if self.expected.leaves < self.erased_until || !self.frames.is_multiple_of(subtree.leaves())
        {
            return Err(self.damaged("the hash of erased events is out of place"));
        }
        self.frames += 1;
        Ok(subtree)
    }

    fn read_exact(&mut self, bytes: &mut [u8]) -> Result<(), ChapterError> {
        self.decoder
            .read_exact(bytes)
            .map_err(|error| read_error(error, self.chapter, self.part))
    }

    fn check_end(&mut self) -> Result<(), ChapterError> {
        let extra_bytes = self
            .decoder
            .read(&mut [0])
            .map_err(|error| read_error(error, self.chapter, self.part))?;
        if extra_bytes == 0 && (self.raw == self.expected.raw || self.erased_until != 0) {
            return Ok(());
        }
        Err(self.damaged("it is longer or shorter than the seal says"))
    }

    pub(super) fn damaged(&self, what: &str) -> ChapterError {
        ChapterError::Damaged {
            chapter: self.chapter,
            file: self.part.file_name(),
            what: what.to_owned(),
        }
    }
}

fn read_error(error: io::Error, chapter: ChapterNumber, part: Part) -> ChapterError {
    match error.downcast::<DiskError>() {
        Ok(error) => error.into(),
        Err(error) => {
            let what = format!("it does not unpack: {error}");
            ChapterError::Damaged {
                chapter,
                file: part.file_name(),
                what,
            }
        }
    }
}
