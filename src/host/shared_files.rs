//! Files that are too large for the log, such as a country database. Each is stored in the data
//! directory under its SHA-256, and hosts fetch it from each other.
//!
//! To share a file, store it here first, then refer to it in an event
//! (`projections::model::ReadModels::named_files` must list it). The host's background task fetches
//! missing files and removes unreferenced ones.

#![expect(clippy::disallowed_methods, reason = "this shell keeps files")]

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use log_format::disk::{Disk as _, StdDisk};
use log_format::event::{FileDigest, SharedFile};
use log_format::reserve::SpaceLimits;
use log_format::seal::hex;
use plumbing::whole_file;
use thiserror::Error;

/// Maximum size of a file: its readers hold it in memory.
pub const MAX_FILE_BYTES: usize = 64 << 20;
/// Maximum number of files.
const MAX_FILES: usize = 256;
/// Maximum size of all files together.
const MAX_BYTES: u64 = 512 << 20;
/// How long a file is kept while no event refers to it, since that event may still be on its way.
const UNREFERENCED_GRACE_PERIOD: Duration = Duration::from_secs(3_600);
/// The folder below the data directory.
pub const FOLDER: &str = "files";

/// The files that this host shares with the others.
#[derive(Debug)]
pub struct SharedFiles {
    folder: PathBuf,
    /// Disk space that is reserved for the log.
    limits: SpaceLimits,
    /// Locked while a file is written, so that concurrent writes cannot exceed the limits.
    writing: Mutex<()>,
}

/// Why a shared file cannot be read or stored.
#[derive(Debug, Error)]
pub enum SharedFileError {
    /// The file has not been stored or fetched yet.
    #[error("file {0} is missing; this host fetches it from the others")]
    Missing(FileDigest),
    /// The file's contents do not match the hash in its name.
    #[error("file {0} was damaged on the disk; this host fetches it again")]
    Damaged(FileDigest),
    #[error("the file has {0} bytes; the maximum is {MAX_FILE_BYTES}")]
    TooLarge(usize),
    /// Another file would exceed the limit on the number or total size of files.
    #[error(
        "no room for another file beside {files} files with {bytes} bytes; use fewer feeds, or wait an hour if some were \
         just replaced"
    )]
    Full {
        /// Number of stored files.
        files: usize,
        /// The total size of the stored files.
        bytes: u64,
    },
    /// The remaining disk space is reserved for the log.
    #[error("the disk with {} is nearly full; free some space", .0.display())]
    DiskLow(PathBuf),
    #[error("{operation} {}: {source}", path.display())]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
}

impl SharedFiles {
    pub fn open(data: &Path) -> Self {
        Self {
            folder: data.join(FOLDER),
            limits: SpaceLimits::default(),
            writing: Mutex::default(),
        }
    }

    /// Stores a file durably. A file that exists already is only marked as new.
    pub fn put(&self, bytes: &[u8]) -> Result<SharedFile, SharedFileError> {
        if bytes.len() > MAX_FILE_BYTES {
            return Err(SharedFileError::TooLarge(bytes.len()));
        }
        let file = SharedFile::of(bytes);
        let _write_guard = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        if self.get(file.digest).is_ok() {
            let existing = File::options().append(true).open(self.path(file.digest));
            let touched =
                existing.and_then(|existing| existing.set_modified(std::time::SystemTime::now()));
            return touched
                .map(|()| file)
                .map_err(self.io_error("renew", file.digest));
        }
        self.check_space(file.size)?;
        self.write(file.digest, bytes)
            .map(|()| file)
            .map_err(self.io_error("write", file.digest))
    }

    /// Reads a file and verifies it against the hash in its name. A damaged file is removed.
    pub fn get(&self, digest: FileDigest) -> Result<Vec<u8>, SharedFileError> {
        let path = self.path(digest);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(SharedFileError::Missing(digest));
            }
            read => read.map_err(self.io_error("read", digest))?,
        };
        if SharedFile::of(&bytes).digest == digest {
            return Ok(bytes);
        }
        fs::remove_file(&path).map_err(self.io_error("remove", digest))?;
        Err(SharedFileError::Damaged(digest))
    }

    /// Whether a file exists. It may be damaged.
    pub fn has(&self, file: &SharedFile) -> bool {
        fs::metadata(self.path(file.digest)).is_ok_and(|metadata| metadata.len() == file.size)
    }

    /// Reads a part of a file for another host, which checks the whole file.
    pub fn read_part(
        &self,
        digest: FileDigest,
        offset: u64,
        max_bytes: usize,
    ) -> Result<Vec<u8>, SharedFileError> {
        let path = self.path(digest);
        let read = || {
            let file = File::open(&path)?;
            let remaining = file.metadata()?.len().saturating_sub(offset);
            let mut bytes = vec![
                0;
                usize::try_from(remaining)
                    .unwrap_or(usize::MAX)
                    .min(max_bytes)
            ];
            file.read_exact_at(&mut bytes, offset)?;
            Ok(bytes)
        };
        read().map_err(|error: io::Error| {
            if error.kind() == ErrorKind::NotFound {
                return SharedFileError::Missing(digest);
            }
            self.io_error("read", digest)(error)
        })
    }

    /// Removes all files except these and recent ones. Returns the number of removed files.
    pub fn remove_unreferenced(&self, referenced: &BTreeSet<FileDigest>) -> usize {
        let names: BTreeSet<String> = referenced.iter().map(FileDigest::to_string).collect();
        let _write_guard = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let is_expired = |entry: &DirEntry| {
            let age = entry
                .metadata()
                .and_then(|metadata| metadata.modified())
                .map(|at| at.elapsed());
            let is_referenced = entry
                .file_name()
                .to_str()
                .is_some_and(|name| names.contains(name));
            // A file with a modification time in the future is kept, since the clock was set back.
            !is_referenced
                && age.is_ok_and(|age| age.is_ok_and(|age| age > UNREFERENCED_GRACE_PERIOD))
        };
        let expired = self.entries().filter(is_expired);
        expired
            .filter(|entry| fs::remove_file(entry.path()).is_ok())
            .count()
    }

    fn check_space(&self, added_bytes: u64) -> Result<(), SharedFileError> {
        let sizes = self
            .entries()
            .filter_map(|entry| Some(entry.metadata().ok()?.len()));
        let (files, bytes) = sizes.fold((0, 0_u64), |(files, total), size| {
            (files + 1, total.saturating_add(size))
        });
        if files >= MAX_FILES || bytes.saturating_add(added_bytes) > MAX_BYTES {
            return Err(SharedFileError::Full { files, bytes });
        }
        let space = self.folder.parent().map(|data| StdDisk.space(data));
        match space {
            Some(Ok(space)) if self.limits.is_low(space) => {
                Err(SharedFileError::DiskLow(self.folder.clone()))
            }
            Some(Ok(_) | Err(_)) | None => Ok(()),
        }
    }

    fn write(&self, digest: FileDigest, bytes: &[u8]) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        // A temporary file that is left behind is later removed as unreferenced.
        whole_file::replace(&self.path(digest), bytes, whole_file::PRIVATE_MODE)
    }

    fn entries(&self) -> impl Iterator<Item = DirEntry> {
        fs::read_dir(&self.folder)
            .into_iter()
            .flatten()
            .filter_map(Result::ok)
    }

    pub(crate) fn path(&self, digest: FileDigest) -> PathBuf {
        self.folder.join(hex(&digest.get()))
    }

    fn io_error(
        &self,
        operation: &'static str,
        digest: FileDigest,
    ) -> impl FnOnce(io::Error) -> SharedFileError {
        let path = self.path(digest);
        move |source| SharedFileError::Io {
            operation,
            path,
            source,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scratch(name: &str) -> (PathBuf, SharedFiles) {
        let path =
            std::env::temp_dir().join(format!("palisade-shared-{}-{name}", std::process::id()));
        let _ = fs::remove_dir_all(&path); // Of an earlier run.
        fs::create_dir_all(&path).unwrap();
        let files = SharedFiles {
            limits: SpaceLimits::NONE,
            ..SharedFiles::open(&path)
        };
        (path, files)
    }

    #[test]
    fn a_stored_file_can_be_read_whole_and_in_parts() {
        let (path, files) = scratch("put");
        let file = files.put(b"a list").unwrap();
        assert_eq!(files.put(b"a list").unwrap(), file);
        assert_eq!(file, SharedFile::of(b"a list"));
        assert_eq!(
            SharedFiles::open(&path).get(file.digest).unwrap(),
            b"a list"
        );
        assert_eq!(files.read_part(file.digest, 2, 3).unwrap(), b"lis");
        assert_eq!(files.read_part(file.digest, 6, 3).unwrap(), b"");
        assert_eq!(
            files.read_part(file.digest, 99, 3).unwrap(),
            b"",
            "beyond its end"
        );
        let other = SharedFile::of(b"another");
        assert!(matches!(
            files.read_part(other.digest, 0, 3),
            Err(SharedFileError::Missing(_))
        ));
        fs::remove_dir_all(path).unwrap();
    }

    #[test]
    fn a_damaged_file_is_removed() {
        let (path, files) = scratch("damaged");
        let file = files.put(b"a list").unwrap();
        fs::write(files.path(file.digest), "A list").unwrap();
        assert!(files.has(&file));
        assert!(matches!(
            files.get(file.digest),
            Err(SharedFileError::Damaged(_))
        ));
        assert!(
            !files.has(&file) && matches!(files.get(file.digest), Err(SharedFileError::Missing(_)))
        );
        fs::remove_dir_all(path).unwrap();
    }

    #[test]
    fn unreferenced_files_are_deleted_after_an_hour() {
        let (path, files) = scratch("unnamed");
        let put = |text: &str, age: u64| {
            let file = files.put(text.as_bytes()).unwrap();
            let at = std::time::SystemTime::now() - Duration::from_secs(age);
            File::options()
                .append(true)
                .open(files.path(file.digest))
                .unwrap()
                .set_modified(at)
                .unwrap();
            file
        };
        let [named, old, fresh, again] = [
            ("named", 9_000),
            ("old", 9_000),
            ("fresh", 0),
            ("again", 9_000),
        ]
        .map(|(text, age)| put(text, age));
        files.put(b"again").unwrap();
        assert_eq!(
            files.remove_unreferenced(&BTreeSet::from([named.digest])),
            1
        );
        assert!(files.has(&named) && !files.has(&old) && files.has(&fresh) && files.has(&again));
        fs::remove_dir_all(path).unwrap();
    }

    #[test]
    fn number_size_and_disk_space_are_limited() {
        let (path, files) = scratch("bounds");
        assert!(matches!(
            files.put(&vec![0; MAX_FILE_BYTES + 1]),
            Err(SharedFileError::TooLarge(_))
        ));
        for number in 0..MAX_FILES {
            fs::create_dir_all(&files.folder).unwrap();
            fs::write(files.folder.join(number.to_string()), "").unwrap();
        }
        let refused = files.put(b"one more").unwrap_err();
        assert!(
            matches!(
                refused,
                SharedFileError::Full {
                    files: MAX_FILES,
                    ..
                }
            ),
            "{refused}"
        );
        let low = SpaceLimits {
            low_bytes: u64::MAX,
            ..SpaceLimits::NONE
        };
        let (path_low, files) = scratch("low");
        let files = SharedFiles {
            limits: low,
            ..files
        };
        assert!(matches!(
            files.put(b"one"),
            Err(SharedFileError::DiskLow(_))
        ));
        fs::remove_dir_all(path).unwrap();
        fs::remove_dir_all(path_low).unwrap();
    }
}
