//! The interface to files; the code above it does no other IO. [`StdDisk`] is the real disk, and
//! [`MemoryDisk`] loses unsynced data on a power cut.
//!
//! It is synchronous and has no buffers of its own. Data that [`DiskFile::sync_data`] and
//! [`Disk::sync_dir`] have not confirmed may be lost, in any order, in sectors of 512 bytes.

mod memory;
mod standard;

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

pub use memory::{Defect, Fault, MemoryDisk, MemoryFile, MemoryLock};
pub use standard::{NO_LINK, StdDisk, StdFile, StdLock, chown_to_directory_owner};

/// Bytes that a disk writes completely or not at all.
pub const SECTOR: usize = 512;

/// A disk with directories and files.
pub trait Disk: Send + Sync + 'static {
    type File: DiskFile;
    /// Holds [`Disk::lock`] until it is dropped.
    type Lock: Send + Sync + 'static;

    /// Creates a directory and its parents, for the owner only; succeeds if it exists.
    fn create_dir(&self, path: &Path) -> Result<(), DiskError>;

    /// Creates an empty file for the owner only, open for reading and writing; fails if it exists.
    fn create(&self, path: &Path) -> Result<Self::File, DiskError>;

    /// Opens an existing file.
    fn open(&self, path: &Path, access: Access) -> Result<Self::File, DiskError>;

    /// Renames a file, replacing an existing one. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> Result<(), DiskError>;

    /// Removes a file. Durable after [`Disk::sync_dir`].
    fn remove(&self, path: &Path) -> Result<(), DiskError>;

    /// Makes the names in a directory durable.
    fn sync_dir(&self, path: &Path) -> Result<(), DiskError>;

    /// The names of a directory's files, sorted. Names that are not UTF-8 are not ours and are left
    /// out.
    fn list(&self, path: &Path) -> Result<Vec<String>, DiskError>;

    /// Size and free space of the file system that holds this directory.
    fn space(&self, path: &Path) -> Result<Space, DiskError>;

    /// Bytes that can still be written below this directory.
    fn free_space(&self, path: &Path) -> Result<u64, DiskError> {
        self.space(path).map(|space| space.free)
    }

    /// Takes the exclusive lock of a file, which is created if it is missing. If another process
    /// holds it, fails at once with an error for which [`DiskError::is_locked`] holds.
    fn lock(&self, path: &Path) -> Result<Self::Lock, DiskError>;
}

/// An open file.
pub trait DiskFile: Send + Sync + 'static {
    /// Fills the buffer from this offset; fails at the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError>;

    /// Writes all bytes at this offset. Durable after [`DiskFile::sync_data`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Writes this many zeros at this offset, as [`DiskFile::write_at`] would. The file must not be
    /// open elsewhere.
    fn write_zeros_at(&self, offset: u64, length: usize) -> Result<(), DiskError> {
        self.write_at(offset, &vec![0; length])
    }

    /// Makes everything written durable. After an error the state of everything written since the
    /// last success is unknown, and a retry proves nothing.
    fn sync_data(&self) -> Result<(), DiskError>;

    /// The file's length in bytes.
    fn length(&self) -> Result<u64, DiskError>;
}

/// The size of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Bytes that can still be written by this process.
    pub free: u64,
    /// Bytes of the whole file system.
    pub total: u64,
}

/// What an opened file is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Read,
    ReadWrite,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    CreateDir,
    Create,
    Open,
    Rename,
    Remove,
    SyncDir,
    List,
    FreeSpace,
    Lock,
    Read,
    Write,
    SyncData,
    Length,
}

/// Removes a file if it exists; returns whether it did.
pub(crate) fn remove_if_there<D: Disk>(disk: &D, path: &Path) -> Result<bool, DiskError> {
    match disk.remove(path) {
        Ok(()) => Ok(true),
        Err(error) if error.is_missing() => Ok(false),
        Err(error) => Err(error),
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::CreateDir => "create directory",
            Self::Create => "create",
            Self::Open => "open",
            Self::Rename => "rename",
            Self::Remove => "remove",
            Self::SyncDir => "sync directory",
            Self::List => "list",
            Self::FreeSpace => "ask for free space of",
            Self::Lock => "lock",
            Self::Read => "read",
            Self::Write => "write",
            Self::SyncData => "sync",
            Self::Length => "ask for length of",
        })
    }
}

/// An operation of a disk failed.
#[derive(Debug, Error)]
#[error("{operation} {}", path.display())]
pub struct DiskError {
    pub operation: Operation,
    pub path: PathBuf,
    #[source]
    pub source: io::Error,
}

impl DiskError {
    /// Adds operation and path to the system's error.
    pub fn new(operation: Operation, path: &Path, source: io::Error) -> Self {
        Self {
            operation,
            path: path.to_owned(),
            source,
        }
    }

    /// Whether the file or directory is missing.
    pub fn is_missing(&self) -> bool {
        self.source.kind() == io::ErrorKind::NotFound
    }

    pub fn is_full(&self) -> bool {
        matches!(
            self.source.kind(),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
        )
    }

    /// Whether another process holds the lock.
    pub fn is_locked(&self) -> bool {
        self.operation == Operation::Lock && self.source.kind() == io::ErrorKind::WouldBlock
    }
}
