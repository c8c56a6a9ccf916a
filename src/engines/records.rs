//! Reads and atomically replaces the service's small state files, called records.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use log_format::event::Problem;
use plumbing::whole_file::{self, Draft};
use rustix::fs::{FileType, Mode, OFlags};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::problem::IoContext;

/// The maximum size of a file that is read whole.
const MAX_BYTES: u64 = 4 << 20;
/// How many bytes from the end of a log file an error message quotes.
const TAIL_BYTES: usize = 300;

/// A function that replaces a file with its temporary draft, with or without a sync.
type Commit = fn(Draft, &[u8]) -> io::Result<()>;

/// Reads a JSON file; `None` if the file does not exist.
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Problem> {
    let parsed = open_regular_file(path)
        .and_then(read_limited)
        .and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    match parsed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other
            .map(Some)
            .failed_to(format_args!("read {}", path.display())),
    }
}

/// Replaces a JSON file atomically and syncs it, so that it survives a power cut.
pub(crate) fn write(path: &Path, value: &impl Serialize) -> Result<(), Problem> {
    replace(path, value, Draft::commit)
}

/// Replaces a file atomically with these bytes, and syncs it.
pub(crate) fn write_bytes(path: &Path, bytes: &[u8]) -> Result<(), Problem> {
    replace_bytes(path, bytes, Draft::commit)
}

/// Replaces a JSON file that is meaningless after a reboot. It skips the sync, so it does not wait
/// for a busy disk.
pub(crate) fn replace_without_sync(path: &Path, value: &impl Serialize) -> Result<(), Problem> {
    replace(path, value, Draft::commit_without_sync)
}

/// Writes a file without a sync, unless it already has these bytes: replacing a file can block on a
/// busy disk.
pub(crate) fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<(), Problem> {
    if has_contents(path, bytes) {
        Ok(())
    } else {
        replace_bytes(path, bytes, Draft::commit_without_sync)
    }
}

/// Writes and syncs a file, unless it already has these bytes.
pub(crate) fn write_synced_if_changed(path: &Path, bytes: &[u8]) -> Result<(), Problem> {
    if has_contents(path, bytes) {
        Ok(())
    } else {
        write_bytes(path, bytes)
    }
}

fn has_contents(path: &Path, bytes: &[u8]) -> bool {
    open_regular_file(path)
        .and_then(read_limited)
        .is_ok_and(|existing| existing == bytes)
}

fn replace(path: &Path, value: &impl Serialize, commit: Commit) -> Result<(), Problem> {
    replace_bytes(
        path,
        &serde_json::to_vec(value).failed_to(format_args!("write {}", path.display()))?,
        commit,
    )
}

fn replace_bytes(path: &Path, bytes: &[u8], commit: Commit) -> Result<(), Problem> {
    let draft = path.with_extension("new");
    let steps = || {
        // A volume from another host could have a folder of that name.
        remove(&draft)?;
        commit(Draft::at(&draft, path, whole_file::PRIVATE_MODE)?, bytes)
    };
    steps().failed_to(format_args!("write {}", path.display()))
}

/// Opens a regular file, and refuses a link, a device or a pipe in its place.
pub(crate) fn open_regular_file(path: &Path) -> io::Result<File> {
    reopen_regular_file(&rustix::fs::open(
        path,
        OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC,
        Mode::empty(),
    )?)
}

/// Reopens an `O_PATH` descriptor for reading, if it refers to a regular file.
pub(crate) fn reopen_regular_file(descriptor: &OwnedFd) -> io::Result<File> {
    if FileType::from_raw_mode(rustix::fs::fstat(descriptor)?.st_mode) != FileType::RegularFile {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it is not a regular file",
        ));
    }
    File::open(path_of(descriptor))
}

/// A path that leads to an open file for as long as it stays open.
pub(crate) fn path_of(file: &impl AsFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into()
}

/// Reads a whole file, and fails if it is larger than 4 MiB.
pub(crate) fn read_limited(file: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if file.take(MAX_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "it is larger than 4 MiB",
        ));
    }
    Ok(bytes)
}

/// The last bytes of a log file as text; empty if the file cannot be read.
pub(crate) fn tail(path: &Path) -> String {
    last_bytes(path, TAIL_BYTES)
}

/// The last `count` bytes of a file as text; empty if the file cannot be read.
pub(crate) fn last_bytes(path: &Path, count: usize) -> String {
    let Ok(mut file) = File::open(path) else {
        return String::new();
    };
    // Fails if the file is shorter; it is then read from its start.
    let _ = file.seek(SeekFrom::End(-(count as i64)));
    String::from_utf8_lossy(&read_limited(file).unwrap_or_default())
        .trim()
        .to_owned()
}

/// Removes a file or a whole folder, if it exists. It follows no link.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Locks a mutex and ignores poisoning. Use it for values that are consistent after every step.
pub(crate) fn held<T>(lock: &Mutex<T>) -> MutexGuard<'_, T> {
    lock.lock().unwrap_or_else(PoisonError::into_inner)
}
