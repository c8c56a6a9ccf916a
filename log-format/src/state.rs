//! The files of saved states: the fold of the log up to the end of a chapter.
//!
//! ```text
//! states/<chapter, 8 hex digits>.state   a whole state, from which a host can start
//! states/<chapter, 8 hex digits>.past    an older one without what was erased since, for the past
//! ```
//!
//! This module knows the header and the frames. What is in the frames is up to the projections.

use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};
use thiserror::Error;
use zstd::stream::read::Decoder;

use crate::bytes::Fields;
use crate::chapter::stream::{Sink, Source, disk_error};
use crate::codec::{MAX_STATE, StateError};
use crate::disk::{self, Access, Disk, DiskError, DiskFile};
use crate::ids::{ChapterNumber, Level, LogIndex};
use crate::merkle::Hash;
use crate::time::Timestamp;

/// Version of the layout of header and frames.
pub const FORMAT: u16 = 1;
/// Bytes of the header.
pub const HEADER_LENGTH: usize = 88;
/// The first frames, which are the same on every host and which the hash covers.
pub const HASHED_FRAMES: usize = 2;
const MAGIC: [u8; 8] = *b"ELOGSTAT";
/// The file that is being written or fetched.
const STAGED: &str = "next.new";

/// Names a saved state on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// The chapter at whose end the state was saved.
    pub chapter: ChapterNumber,
    /// Whether the state lacks the attack log, and what was erased later.
    pub is_past: bool,
}

impl Name {
    pub const fn extension(self) -> &'static str {
        if self.is_past { "past" } else { "state" }
    }

    /// Parses a file name.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, extension) = text.split_once('.')?;
        let chapter = ChapterNumber::new(u64::from_str_radix(number, 16).ok()?);
        Some(Self {
            chapter,
            is_past: extension == "past",
        })
        .filter(|name| name.to_string() == text)
    }

    pub fn path(self, data: &Path) -> PathBuf {
        directory(data).join(self.to_string())
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:08x}.{}", self.chapter.get(), self.extension())
    }
}

/// What a file says about its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    pub name: Name,
    /// The version of the frames' format.
    pub form: u32,
    /// The log's level at the end of the chapter.
    pub level: Level,
    /// The chapter's last entry.
    pub last: LogIndex,
    /// When the last command up to that entry was accepted.
    pub at: Timestamp,
    /// The state has no attack data up to this entry.
    pub erased: LogIndex,
    /// The [`hash`] of the state's first frames.
    pub hash: Hash,
}

/// A saved state could not be written or read.
#[derive(Debug, Error)]
pub enum SavedError {
    #[error("the files of saved states")]
    Disk(#[from] DiskError),
    /// The file's bytes are not those that were written.
    #[error("the saved state {0} is damaged: {1}")]
    Damaged(Name, String),
    /// A newer version wrote the state.
    #[error("a newer version of palisade wrote the saved state {0}")]
    Newer(Name),
    /// The file is undamaged, but does not decode as a state.
    #[error("the contents of a saved state")]
    Contents(#[from] StateError),
}

/// The directory of a host's saved states.
pub fn directory(data: &Path) -> PathBuf {
    data.join("states")
}

/// The hash of a state's first frames, each with its length.
pub fn hash(frames: &[Vec<u8>; HASHED_FRAMES]) -> Hash {
    let add =
        |hash: Sha256, frame: &Vec<u8>| hash.chain_update(length_of(frame)).chain_update(frame);
    frames.iter().fold(Sha256::new(), add).finalize().into()
}

fn length_of(frame: &[u8]) -> [u8; 4] {
    u32::try_from(frame.len()).unwrap_or(u32::MAX).to_le_bytes()
}

/// The saved states of a host, the oldest first.
pub fn list<D: Disk>(disk: &D, data: &Path) -> Result<Vec<Name>, DiskError> {
    let names = match disk.list(&directory(data)) {
        Err(error) if error.is_missing() => Vec::new(),
        names => names?,
    };
    let mut names = Vec::from_iter(names.iter().filter_map(|name| Name::parse(name)));
    names.sort();
    Ok(names)
}

/// Creates the empty file into which a state is written or fetched.
pub fn create_staged<D: Disk>(disk: &D, data: &Path) -> Result<D::File, DiskError> {
    disk.create_dir(&directory(data))?;
    remove_staged(disk, data)?;
    disk.create(&directory(data).join(STAGED))
}

/// Removes the staged file.
pub fn remove_staged<D: Disk>(disk: &D, data: &Path) -> Result<(), DiskError> {
    disk::remove_if_there(disk, &directory(data).join(STAGED)).map(drop)
}

/// Writes a state into the staged file.
pub fn write<D: Disk>(
    disk: &D,
    data: &Path,
    header: &Header,
    frames: impl Iterator<Item = Result<Vec<u8>, StateError>>,
) -> Result<(), SavedError> {
    let file = create_staged(disk, data)?;
    let to_disk_error = |error| disk_error(error, &directory(data));
    file.write_at(0, &header.encode())?;
    let mut encoder = Sink::compress(file, HEADER_LENGTH as u64).map_err(to_disk_error)?;
    for frame in frames {
        let frame = frame?;
        encoder
            .write_all(&length_of(&frame))
            .and_then(|()| encoder.write_all(&frame))
            .map_err(to_disk_error)?;
    }
    Ok(encoder
        .finish()
        .and_then(|mut sink| sink.flush())
        .map_err(to_disk_error)?)
}

/// Gives the staged file its name, durably.
pub fn install<D: Disk>(disk: &D, data: &Path, name: Name) -> Result<(), DiskError> {
    let staged = directory(data).join(STAGED);
    disk.open(&staged, Access::ReadWrite)?.sync_data()?;
    disk.rename(&staged, &name.path(data))?;
    disk.sync_dir(&directory(data))?;
    disk.sync_dir(data)
}

/// Removes a state, durably.
pub fn remove<D: Disk>(disk: &D, data: &Path, name: Name) -> Result<(), DiskError> {
    disk::remove_if_there(disk, &name.path(data))?;
    disk.sync_dir(&directory(data))
}

impl Header {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_LENGTH);
        bytes.extend(MAGIC);
        bytes.extend(
            [FORMAT, self.name.is_past.into()]
                .into_iter()
                .flat_map(u16::to_le_bytes),
        );
        bytes.extend(
            [self.form, self.level.get()]
                .into_iter()
                .flat_map(u32::to_le_bytes),
        );
        let numbers = [
            self.name.chapter.get(),
            self.last.get(),
            self.at.nanos(),
            self.erased.get(),
        ];
        bytes.extend(numbers.into_iter().flat_map(u64::to_le_bytes));
        bytes.extend(self.hash);
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<(u16, Self)> {
        let (body, checksum) = bytes.split_last_chunk::<4>()?;
        let mut fields = Fields::new(body);
        if u32::from_le_bytes(*checksum) != crc32c::crc32c(body) || fields.array() != Some(MAGIC) {
            return None;
        }
        let format = fields.u16()?;
        let is_past = fields.u16()? != 0;
        let form = fields.u32()?;
        let level = Level::new(fields.u32()?);
        let name = Name {
            chapter: ChapterNumber::new(fields.u64()?),
            is_past,
        };
        let last = LogIndex::new(fields.u64()?);
        let at = Timestamp::from_nanos(fields.u64()?);
        let erased = LogIndex::new(fields.u64()?);
        Some((
            format,
            Self {
                name,
                form,
                level,
                last,
                at,
                erased,
                hash: fields.array()?,
            },
        ))
    }

    /// Reads the header of a saved state.
    pub fn read<D: Disk>(disk: &D, data: &Path, name: Name) -> Result<Self, SavedError> {
        Self::read_from(&disk.open(&name.path(data), Access::Read)?, name)
    }

    fn read_from(file: &impl DiskFile, name: Name) -> Result<Self, SavedError> {
        let mut bytes = [0; HEADER_LENGTH];
        if file.length()? >= HEADER_LENGTH as u64 {
            file.read_at(0, &mut bytes)?;
        }
        match Self::decode(&bytes) {
            Some((FORMAT, header)) if header.name == name => Ok(header),
            Some((FORMAT, header)) => {
                Err(SavedError::Damaged(name, format!("it is {}", header.name)))
            }
            Some(_) => Err(SavedError::Newer(name)),
            None => Err(SavedError::Damaged(
                name,
                "its header's checksum is wrong".to_owned(),
            )),
        }
    }
}

/// Reads the frames of a saved state. They are sound only once [`Reader::finish`] says so.
pub struct Reader<F: DiskFile> {
    pub header: Header,
    decoder: Decoder<'static, BufReader<Source<F>>>,
}

impl<F: DiskFile> Reader<F> {
    /// Opens a saved state.
    pub fn open<D: Disk<File = F>>(disk: &D, data: &Path, name: Name) -> Result<Self, SavedError> {
        Self::from_file(disk.open(&name.path(data), Access::Read)?, name)
    }

    /// Opens the staged file as this state.
    pub fn open_staged<D: Disk<File = F>>(
        disk: &D,
        data: &Path,
        name: Name,
    ) -> Result<Self, SavedError> {
        Self::from_file(
            disk.open(&directory(data).join(STAGED), Access::Read)?,
            name,
        )
    }

    fn from_file(file: F, name: Name) -> Result<Self, SavedError> {
        let header = Header::read_from(&file, name)?;
        let decoder =
            Source::unpack(file, HEADER_LENGTH as u64).map_err(|error| read_error(name, error))?;
        Ok(Self { header, decoder })
    }

    /// The first frames, which are compared with the header's hash.
    pub fn read_hashed_frames(&mut self) -> Result<[Vec<u8>; HASHED_FRAMES], SavedError> {
        let frames = [self.read_frame()?, self.read_frame()?];
        if hash(&frames) != self.header.hash {
            return Err(SavedError::Damaged(
                self.header.name,
                "its hash is wrong".to_owned(),
            ));
        }
        Ok(frames)
    }

    /// The next frame.
    pub fn read_frame(&mut self) -> Result<Vec<u8>, SavedError> {
        let name = self.header.name;
        let mut length = [0; 4];
        let mut frame = Vec::new();
        self.decoder
            .read_exact(&mut length)
            .map_err(|error| read_error(name, error))?;
        let length = u64::from(u32::from_le_bytes(length));
        let mut bounded = (&mut self.decoder).take(length.min(MAX_STATE as u64));
        bounded
            .read_to_end(&mut frame)
            .map_err(|error| read_error(name, error))?;
        if frame.len() as u64 != length {
            return Err(SavedError::Damaged(
                name,
                "it ends within a frame".to_owned(),
            ));
        }
        Ok(frame)
    }

    /// Reads the rest, so that the checksum of the whole file is compared.
    pub fn finish(mut self) -> Result<Header, SavedError> {
        io::copy(&mut self.decoder, &mut io::sink())
            .map_err(|error| read_error(self.header.name, error))?;
        Ok(self.header)
    }

    /// Compares hash and checksum, without decoding anything.
    pub fn check(mut self) -> Result<Header, SavedError> {
        self.read_hashed_frames()?;
        self.finish()
    }
}

fn read_error(name: Name, error: io::Error) -> SavedError {
    match error.downcast::<DiskError>() {
        Ok(error) => error.into(),
        Err(error) => SavedError::Damaged(name, format!("it does not unpack: {error}")),
    }
}
