//! The stream format of the store `qcow2`: the block-by-block difference between two folders.
//!
//! A record is a letter and two numbers of eight bytes. `F` starts a file: its length, and the
//! length of its name, which follows. `D` has an offset and a length, and the data follows. `Z` is
//! the same for zeros, without data. A file starts as a copy of the base's file of the same name.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, Read, Seek, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, SeekFrom};

use super::extents::{self, Extent};
use super::layers::{self, Disk};
use crate::context::CallContext;
use crate::files;
use crate::stores::RAW_DISK;
use crate::stores::tree::bad_stream;

/// The unit of comparison: a cluster of qcow2.
const BLOCK_BYTES: u64 = 64 << 10;
/// A file is copied in chunks of this size, between which the call can be cancelled.
const COPY_STEP_BYTES: u64 = 16 << 20;
/// Up to this many bytes, the ranges that two disks have in different layers are sent without
/// comparing them with the base.
const MAX_UNCOMPARED_BYTES: u64 = 64 << 20;
const MAX_FILES: usize = 32;
const MAX_NAME: u64 = 64;
/// The maximum length of a file: 64 TiB.
const MAX_LENGTH: u64 = 1 << 46;

fn bad_stream_error(what: &str) -> io::Error {
    io::Error::other(bad_stream(what))
}

fn write_record(out: &mut dyn Write, letter: u8, first: u64, second: u64) -> io::Result<()> {
    out.write_all(&[&[letter][..], &first.to_le_bytes(), &second.to_le_bytes()].concat())
}

fn read_u64(input: &mut dyn BufRead) -> io::Result<u64> {
    let mut bytes = [0; 8];
    input
        .read_exact(&mut bytes)
        .map(|()| u64::from_le_bytes(bytes))
}

/// Opens all files of a snapshot, so that they stay readable if the snapshot is dropped.
fn open_all(folder: Option<&Path>) -> io::Result<BTreeMap<String, Disk>> {
    let Some(folder) = folder else {
        return Ok(BTreeMap::new());
    };
    let open = |name: String| match name.as_str() {
        layers::FOLDER => Ok((RAW_DISK.to_owned(), Disk::open(folder)?)),
        _ => Disk::of_file(folder.join(&name)).map(|file| (name, file)),
    };
    let opened = files::list_names(folder)
        .map_err(io::Error::other)?
        .into_iter()
        .map(open)
        .collect();
    // A snapshot is renamed before its files are removed. So if the folder is still there, the list
    // was complete.
    fs::metadata(folder).and(opened)
}

/// The first offset at or after `offset` that is not in a hole of the sparse file.
pub(super) fn next_data(file: &File, offset: u64) -> io::Result<Option<u64>> {
    match rustix::fs::seek(file, SeekFrom::Data(offset)) {
        Err(rustix::io::Errno::NXIO) => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// A file of a snapshot, beside the base's file of the same name.
struct FilePair<'a> {
    new: &'a Disk,
    /// The base's file, if its blocks are to be compared with those of the new one.
    old: Option<&'a Disk>,
    /// The ranges in which the two may differ.
    ranges: Vec<Extent<()>>,
    /// Whether all of these ranges are sent.
    sends_all_ranges: bool,
}

impl<'a> FilePair<'a> {
    fn new(new: &'a Disk, old: Option<&'a Disk>) -> Self {
        let ranges = new.differences(old);
        let skips_comparison = old.is_some_and(|old| new.shares_layer_with(old))
            && extents::total_bytes(&ranges) <= MAX_UNCOMPARED_BYTES;
        let old = if skips_comparison { None } else { old };
        Self {
            new,
            old,
            ranges,
            sends_all_ranges: skips_comparison,
        }
    }

    /// Calls `consume` with the offset and the bytes of each block that the stream must carry.
    fn for_each_block(
        &self,
        context: &CallContext,
        mut consume: impl FnMut(u64, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut new = Vec::new();
        let mut old = Vec::new();
        let mut offset = 0;
        while let Some((range, ())) = extents::ending_after(&self.ranges, offset).first() {
            offset = offset.max(range.start - range.start % BLOCK_BYTES);
            let count = BLOCK_BYTES.min(self.new.length - offset);
            new.resize(count as usize, 0);
            old.resize(count as usize, 0);
            self.new.read(offset, &mut new)?;
            self.old
                .map_or(Ok(()), |base| base.read(offset, &mut old))?;
            if self.sends_all_ranges || new != old {
                consume(offset, &new)?;
            }
            offset += count;
            context.check_cancelled().map_err(io::Error::other)?;
            context.report_progress(offset, Some(self.new.length));
        }
        Ok(())
    }
}

/// Writes the files of `folder` to `out` as a stream, leaving out the blocks that equal `base`.
pub(super) fn write(
    folder: &Path,
    base: Option<&Path>,
    out: &mut dyn Write,
    context: &CallContext,
) -> io::Result<()> {
    let base = open_all(base)?;
    for (name, file) in open_all(Some(folder))? {
        write_record(out, b'F', file.length, name.len() as u64)?;
        out.write_all(name.as_bytes())?;
        FilePair::new(&file, base.get(&name)).for_each_block(context, |offset, block| {
            let has_data = block.iter().any(|byte| *byte != 0);
            write_record(
                out,
                if has_data { b'D' } else { b'Z' },
                offset,
                block.len() as u64,
            )?;
            out.write_all(if has_data { block } else { &[] })
        })?;
    }
    out.flush()
}

/// The bytes of data in the stream that [`write()`] would make.
pub(super) fn estimate(
    folder: &Path,
    base: Option<&Path>,
    context: &CallContext,
) -> io::Result<u64> {
    let base = open_all(base)?;
    let mut bytes = 0;
    for (name, file) in open_all(Some(folder))? {
        let pair = FilePair::new(&file, base.get(&name));
        if pair.old.is_none() {
            bytes += extents::total_bytes(&pair.ranges);
            continue;
        }
        pair.for_each_block(context, |_, block| {
            bytes += if block.iter().any(|byte| *byte != 0) {
                block.len() as u64
            } else {
                0
            };
            Ok(())
        })?;
    }
    Ok(bytes)
}

/// A file that is being received.
struct IncomingFile {
    file: File,
    length: u64,
    /// Only for the machine's disk: the base's disk, and the changes so far. The file is then a new
    /// layer.
    layered: Option<(Disk, Vec<Extent<bool>>)>,
}

impl IncomingFile {
    fn begin(
        path: &Path,
        length: u64,
        base: Option<Disk>,
        context: &CallContext,
    ) -> io::Result<Self> {
        let disk_folder = if path.ends_with(RAW_DISK) {
            path.parent()
        } else {
            None
        };
        let (file, layered) = match (base, disk_folder) {
            (Some(base), Some(folder)) => (
                File::create_new(layers::create_layer_folder(folder)?)?,
                Some((base, Vec::new())),
            ),
            (base, _) => {
                let file = File::create_new(path)?;
                base.map_or(Ok(()), |base| base.copy_to(&file, |_| true, context))?;
                (file, None)
            }
        };
        file.set_len(length).map(|()| Self {
            file,
            length,
            layered,
        })
    }

    fn write(&mut self, offset: u64, block: &[u8], has_data: bool) -> io::Result<()> {
        let count = block.len() as u64;
        if let Some((_, changes)) = &mut self.layered {
            if changes.last().is_some_and(|(last, _)| offset < last.end)
                || changes.len() >= extents::MAX_EXTENTS
            {
                return Err(bad_stream_error(
                    "its records are out of order, or too many",
                ));
            }
            extents::push(changes, (offset..offset + count, has_data));
        }
        let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        if has_data
            || (self.layered.is_none()
                && rustix::fs::fallocate(&self.file, hole, offset, count).is_err())
        {
            self.file.write_all_at(block, offset)?;
        }
        Ok(())
    }
}

/// Fills an empty folder from a stream.
pub(super) fn read(
    input: &mut dyn BufRead,
    folder: &Path,
    base: Option<&Path>,
    context: &CallContext,
) -> io::Result<()> {
    let mut incoming_files = Vec::<IncomingFile>::new();
    let mut block = Vec::new();
    let mut base = open_all(base)?;
    while let Some(&letter) = input.fill_buf()?.first() {
        input.consume(1);
        let first = read_u64(input)?;
        let count = read_u64(input)?;
        let has_room = incoming_files.len() < MAX_FILES;
        match (letter, incoming_files.last_mut()) {
            (b'F', _) if has_room && first <= MAX_LENGTH && count <= MAX_NAME => {
                let mut name = vec![0; count as usize];
                input.read_exact(&mut name)?;
                let name = String::from_utf8(name)
                    .ok()
                    .filter(|name| is_safe_file_name(name));
                let name = name.ok_or_else(|| bad_stream_error("a file's name is not plain"))?;
                incoming_files.push(IncomingFile::begin(
                    &folder.join(&name),
                    first,
                    base.remove(&name),
                    context,
                )?);
            }
            (b'D' | b'Z', Some(file))
                if count <= BLOCK_BYTES && first.saturating_add(count) <= file.length =>
            {
                block.clear();
                block.resize(count as usize, 0);
                if letter == b'D' {
                    input.read_exact(&mut block)?;
                }
                file.write(first, &block, letter == b'D')?;
            }
            _ => return Err(bad_stream_error("a record is unknown or out of bounds")),
        }
    }
    if layers::is_layered(folder) && folder.join(RAW_DISK).exists() {
        return Err(bad_stream_error("it holds two disks"));
    }
    let mut layered = incoming_files
        .into_iter()
        .filter_map(|file| Some((file.layered?, file.length)));
    layered.try_for_each(|((base, changes), length)| {
        base.write_with_changes(folder, &changes, length, context)
    })
}

fn is_safe_file_name(name: &str) -> bool {
    name != layers::FOLDER
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// Copies a file and keeps its holes. A file system that can share blocks does so.
pub(crate) fn copy_sparse(mut from: &File, mut to: &File, context: &CallContext) -> io::Result<()> {
    let length = from.metadata()?.len();
    let mut offset = 0;
    while let Some(start) = next_data(from, offset)? {
        offset = rustix::fs::seek(from, SeekFrom::Hole(start))?.min(start + COPY_STEP_BYTES);
        from.seek(io::SeekFrom::Start(start))?;
        to.seek(io::SeekFrom::Start(start))?;
        io::copy(&mut from.take(offset - start), &mut to)?;
        context.check_cancelled().map_err(io::Error::other)?;
        context.report_progress(offset, Some(length));
    }
    to.set_len(length)
}
