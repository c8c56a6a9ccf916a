//! The real disk.

#![expect(
    clippy::disallowed_methods,
    reason = "this module is the shell that touches files"
)]

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

use super::{Access, Disk, DiskError, DiskFile, Operation, Space};

/// Files are for the owner only: the log holds addresses and names of customers.
const FILE_MODE: u32 = 0o600;
const DIRECTORY_MODE: u32 = 0o700;

/// Zeros, aligned to a page as direct writes need them.
#[repr(align(4096))]
struct Zeros([u8; ZEROS_BYTES]);

/// The number of zeros that are written at once. The buffer is part of the executable.
const ZEROS_BYTES: usize = 256 << 10;
static ZEROS: Zeros = Zeros([0; ZEROS_BYTES]);

/// The operating system's files.
#[derive(Debug, Clone, Copy, Default)]
pub struct StdDisk;

/// An open file of [`StdDisk`].
#[derive(Debug)]
pub struct StdFile {
    file: File,
    path: PathBuf,
}

/// A held lock of [`StdDisk`]; the kernel releases it when the process ends.
#[derive(Debug)]
pub struct StdLock {
    _file: File,
}

/// Adds operation and path to the system's error.
fn with_context<T>(
    operation: Operation,
    path: &Path,
    result: io::Result<T>,
) -> Result<T, DiskError> {
    result.map_err(|source| DiskError::new(operation, path, source))
}

/// Refuses symbolic links, with which the directory's owner could make root write to another file,
/// or change that file's owner.
pub const NO_LINK: i32 = OFlags::NOFOLLOW.bits().cast_signed();

/// Gives a file that root creates to the owner of its directory, so that a host can continue
/// without root. The file must have been created by this process, or opened with [`NO_LINK`].
pub fn chown_to_directory_owner(file: &File, path: &Path) -> io::Result<()> {
    let parent = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    let file_metadata = file.metadata()?;
    let owner = fs::metadata(parent)?;
    if file_metadata.uid() == 0 && owner.uid() != 0 {
        fchown(file, Some(owner.uid()), Some(owner.gid()))?;
    }
    Ok(())
}

/// Creates a directory and its parents; an existing one stays as it is.
fn create_dirs(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(parent) = path
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty())
    {
        create_dirs(parent)?;
    }
    match DirBuilder::new().mode(DIRECTORY_MODE).create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        created => {
            created?;
            chown_to_directory_owner(
                &OpenOptions::new()
                    .read(true)
                    .custom_flags(NO_LINK)
                    .open(path)?,
                path,
            )
        }
    }
}

impl Disk for StdDisk {
    type File = StdFile;
    type Lock = StdLock;

    fn create_dir(&self, path: &Path) -> Result<(), DiskError> {
        with_context(Operation::CreateDir, path, create_dirs(path))
    }

    fn create(&self, path: &Path) -> Result<StdFile, DiskError> {
        let created = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(FILE_MODE)
            .open(path);
        let created = created.and_then(|file| chown_to_directory_owner(&file, path).map(|()| file));
        let file = with_context(Operation::Create, path, created)?;
        let path = path.to_owned();
        Ok(StdFile { file, path })
    }

    fn open(&self, path: &Path, access: Access) -> Result<StdFile, DiskError> {
        let write = access == Access::ReadWrite;
        let opened = OpenOptions::new().read(true).write(write).open(path);
        let file = with_context(Operation::Open, path, opened)?;
        let path = path.to_owned();
        Ok(StdFile { file, path })
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), DiskError> {
        with_context(Operation::Rename, from, fs::rename(from, to))
    }

    fn remove(&self, path: &Path) -> Result<(), DiskError> {
        with_context(Operation::Remove, path, fs::remove_file(path))
    }

    fn sync_dir(&self, path: &Path) -> Result<(), DiskError> {
        let synced = File::open(path).and_then(|directory| directory.sync_all());
        with_context(Operation::SyncDir, path, synced)
    }

    fn list(&self, path: &Path) -> Result<Vec<String>, DiskError> {
        let mut names = Vec::new();
        for entry in with_context(Operation::List, path, fs::read_dir(path))? {
            let entry = with_context(Operation::List, path, entry)?;
            names.extend(entry.file_name().into_string().ok());
        }
        names.sort();
        Ok(names)
    }

    fn space(&self, path: &Path) -> Result<Space, DiskError> {
        let result = rustix::fs::statvfs(path).map_err(io::Error::from);
        let stats = with_context(Operation::FreeSpace, path, result)?;
        let bytes = |blocks: u64| blocks.saturating_mul(stats.f_frsize);
        Ok(Space {
            free: bytes(stats.f_bavail),
            total: bytes(stats.f_blocks),
        })
    }

    fn lock(&self, path: &Path) -> Result<StdLock, DiskError> {
        let mut options = OpenOptions::new();
        options
            .write(true)
            .create(true)
            .truncate(false)
            .mode(FILE_MODE)
            .custom_flags(NO_LINK);
        let opened = options.open(path);
        let opened = opened.and_then(|file| chown_to_directory_owner(&file, path).map(|()| file));
        let file = with_context(Operation::Lock, path, opened)?;
        let locked = file.try_lock().map_err(|refused| match refused {
            TryLockError::WouldBlock => io::Error::from(io::ErrorKind::WouldBlock),
            TryLockError::Error(error) => error,
        });
        with_context(Operation::Lock, path, locked)?;
        Ok(StdLock { _file: file })
    }
}

impl DiskFile for StdFile {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError> {
        let read = self.file.read_exact_at(buffer, offset);
        with_context(Operation::Read, &self.path, read)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let written = self.file.write_all_at(bytes, offset);
        with_context(Operation::Write, &self.path, written)
    }

    /// Bypasses the page cache where the file system can: a log file is zeroed once and written
    /// once, so cached zeros are useless.
    fn write_zeros_at(&self, offset: u64, length: usize) -> Result<(), DiskError> {
        let write = || {
            let mut written = 0;
            while let Some(left) = length.checked_sub(written).filter(|left| *left > 0) {
                let piece = ZEROS.0.get(..left).unwrap_or(&ZEROS.0);
                self.file.write_all_at(piece, offset + written as u64)?;
                written += piece.len();
            }
            Ok(())
        };
        let original_flags = fcntl_getfl(&self.file).map_err(io::Error::from);
        let original_flags = with_context(Operation::Write, &self.path, original_flags)?;
        let is_direct = fcntl_setfl(&self.file, original_flags | OFlags::DIRECT).is_ok();
        let direct: io::Result<()> = write();
        if is_direct {
            let restored = fcntl_setfl(&self.file, original_flags).map_err(io::Error::from);
            with_context(Operation::Write, &self.path, restored)?;
        }
        let done = match direct {
            // A file system that accepts `O_DIRECT` may still require another alignment.
            Err(error) if is_direct && error.kind() == io::ErrorKind::InvalidInput => write(),
            done => done,
        };
        with_context(Operation::Write, &self.path, done)
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        with_context(Operation::SyncData, &self.path, self.file.sync_data())
    }

    fn length(&self) -> Result<u64, DiskError> {
        let length = self.file.metadata().map(|metadata| metadata.len());
        with_context(Operation::Length, &self.path, length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_created_by_root_belong_to_the_directorys_owner() {
        let folder = std::env::temp_dir().join(format!("palisade-owner-{}", std::process::id()));
        StdDisk.create_dir(&folder).unwrap();
        let _ = std::os::unix::fs::chown(&folder, Some(65_534), Some(65_534)); // Only root can, and only root has to.
        let inner = folder.join("one/two");
        StdDisk.create_dir(&inner).unwrap();
        StdDisk.create_dir(&inner).unwrap();
        drop(StdDisk.create(&inner.join("file")).unwrap());
        drop(StdDisk.lock(&inner.join("LOCK")).unwrap());
        let owner = |path: &Path| {
            fs::metadata(path)
                .map(|found| (found.uid(), found.gid()))
                .unwrap()
        };
        for made in ["one", "one/two", "one/two/file", "one/two/LOCK"] {
            assert_eq!(owner(&folder.join(made)), owner(&folder), "{made}");
        }
        let link = inner.join("link");
        let other = folder.with_extension("other");
        fs::write(&other, b"").unwrap();
        std::os::unix::fs::symlink(&other, &link).unwrap();
        let before = owner(&other);
        StdDisk.lock(&link).unwrap_err();
        assert_eq!(
            owner(&other),
            before,
            "what a link leads to is somebody else's"
        );
        fs::remove_file(&other).unwrap();
        fs::remove_dir_all(&folder).unwrap();
    }

    /// Direct or not, page by page or not, over old data or past the end: only the requested range
    /// becomes zero.
    #[test]
    fn zeros_are_written_where_they_are_asked_for() {
        const PAGE: usize = 4_096;
        for folder in [std::env::temp_dir(), PathBuf::from("/dev/shm")] {
            let path = folder.join(format!("palisade-zeros-{}", std::process::id()));
            let file = StdDisk.create(&path).unwrap();
            file.write_at(0, &vec![7; 4 * PAGE]).unwrap();
            file.write_zeros_at(PAGE as u64, 2 * PAGE).unwrap();
            file.write_zeros_at(3 * PAGE as u64 + 10, 20).unwrap();
            file.write_zeros_at(4 * PAGE as u64, ZEROS_BYTES + PAGE)
                .unwrap();
            file.write_at(5 * PAGE as u64, b"seven").unwrap();
            fs::remove_file(&path).unwrap();
            let mut read = vec![1; 5 * PAGE];
            file.read_at(0, &mut read).unwrap();
            let is_zero = |at: &usize| {
                (PAGE..3 * PAGE).contains(at) || (3 * PAGE + 10..3 * PAGE + 30).contains(at)
            };
            let expected: Vec<u8> = (0..5 * PAGE)
                .map(|at| if is_zero(&at) || at >= 4 * PAGE { 0 } else { 7 })
                .collect();
            assert_eq!(read, expected);
            assert_eq!(file.length().unwrap(), (5 * PAGE + ZEROS_BYTES) as u64);
        }
    }
}
