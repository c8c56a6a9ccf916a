//! Operations on files and descriptors, with errors that name the failed action.

use std::fmt::Display;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::Path;

use log_format::event::{Problem, ProblemCode};
use log_format::time::Timestamp;
use plumbing::proc::{self, Mount};
use plumbing::whole_file::{self, Draft};
use rustix::event::{PollFd, PollFlags, Timespec};

use crate::context::CallContext;

/// How soon a waiting call notices that it was cancelled.
const CANCEL_CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

/// Turns an IO error into a problem. An error that only wraps a problem is unwrapped.
pub(crate) fn failed(operation: impl Display) -> impl FnOnce(io::Error) -> Problem {
    move |error| match error.downcast::<Problem>() {
        Ok(problem) => problem,
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded
            ) =>
        {
            Problem::new(ProblemCode::NoSpace, format!("cannot {operation}: {error}"))
        }
        Err(error) => Problem::new(
            ProblemCode::EngineFailed,
            format!("cannot {operation}: {error}"),
        ),
    }
}

/// Polls a descriptor for up to 50 ms, and returns whether it is ready.
pub(crate) fn poll_briefly(descriptor: impl AsFd, events: PollFlags) -> bool {
    rustix::event::poll(
        &mut [PollFd::new(&descriptor, events)],
        Some(&CANCEL_CHECK_INTERVAL),
    )
    .is_ok_and(|ready| ready > 0)
}

/// Retries a call on a non-blocking descriptor until it no longer would block, or is cancelled.
pub(crate) fn retry_while_blocked<T>(
    descriptor: impl AsFd,
    events: PollFlags,
    context: &CallContext,
    mut call: impl FnMut() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        context.check_cancelled().map_err(io::Error::other)?;
        match call() {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                poll_briefly(&descriptor, events);
            }
            result => return result,
        }
    }
}

/// Makes a folder that only root can enter, since volumes hold untrusted set-user-id programs.
pub(crate) fn make_folder(path: &Path) -> Result<(), Problem> {
    let made = DirBuilder::new().recursive(true).mode(0o700).create(path);
    made.map_err(failed(format_args!("make {}", path.display())))
}

/// Removes a file, or a folder with its contents, if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), Problem> {
    let is_folder = fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir());
    if is_folder {
        refuse_mounts(path)?;
    }
    match if is_folder {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    } {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.map_err(failed(format_args!("remove {}", path.display()))),
    }
}

/// Removes a folder if it exists and is empty.
pub(crate) fn remove_empty(folder: &Path) -> Result<(), Problem> {
    match fs::remove_dir(folder) {
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::NotFound | ErrorKind::DirectoryNotEmpty
            ) =>
        {
            Ok(())
        }
        result => result.map_err(failed(format_args!("remove {}", folder.display()))),
    }
}

/// Fails if anything is mounted at or below a folder, so that a removal cannot delete its files.
pub(crate) fn refuse_mounts(folder: &Path) -> Result<(), Problem> {
    mount_in(folder)?.map_or(Ok(()), |mount| {
        let mount_point = mount.mount_point.display();
        let detail = format!(
            "cannot remove {}: something is mounted on {mount_point}; unmount it",
            folder.display()
        );
        Err(Problem::new(ProblemCode::EngineFailed, detail))
    })
}

/// The first mount at or below a folder.
pub(crate) fn mount_in(folder: &Path) -> Result<Option<Mount>, Problem> {
    let mounts = proc::mounts().map_err(failed("read the table of mounts"))?;
    Ok(mounts
        .into_iter()
        .find(|mount| mount.mount_point.starts_with(folder)))
}

/// Renames a file or folder, and syncs the new parent folder to disk.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), Problem> {
    let renamed =
        fs::rename(from, to).and_then(|()| File::open(to.parent().unwrap_or(to))?.sync_all());
    renamed.map_err(failed(format_args!("rename {}", from.display())))
}

/// Replaces a file atomically: a crash leaves either the old or the new contents.
pub(crate) fn replace(path: &Path, contents: &[u8]) -> Result<(), Problem> {
    let draft = Draft::at(&path.with_extension("new"), path, whole_file::DEFAULT_MODE);
    draft
        .and_then(|draft| draft.commit(contents))
        .map_err(failed(format_args!("write {}", path.display())))
}

/// The contents of a file; empty if it does not exist.
pub(crate) fn read_or_empty(path: &Path) -> Result<Vec<u8>, Problem> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        result => result.map_err(failed(format_args!("read {}", path.display()))),
    }
}

/// The names in a folder, sorted.
pub(crate) fn list_names(folder: &Path) -> Result<Vec<String>, Problem> {
    let listing: io::Result<Vec<String>> = fs::read_dir(folder).and_then(|entries| {
        entries
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect()
    });
    let mut names = listing.map_err(failed(format_args!("list {}", folder.display())))?;
    names.sort();
    Ok(names)
}

/// Whether a file system is mounted on this folder.
pub(crate) fn is_mounted(folder: &Path) -> bool {
    let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev()).ok();
    device(folder)
        .is_some_and(|folder_device| Some(folder_device) != folder.parent().and_then(device))
}

/// The disk space that is allocated to a file, in bytes.
pub(crate) fn allocated_bytes(path: &Path) -> u64 {
    fs::symlink_metadata(path).map_or(0, |metadata| metadata.blocks() * 512)
}

pub(crate) fn modified_at(path: &Path) -> Result<Timestamp, Problem> {
    let metadata =
        fs::symlink_metadata(path).map_err(failed(format_args!("read {}", path.display())))?;
    Ok(from_unix_seconds(
        metadata.mtime().try_into().unwrap_or_default(),
    ))
}

pub(crate) const fn from_unix_seconds(seconds: u64) -> Timestamp {
    Timestamp::from_nanos(seconds.saturating_mul(1_000_000_000))
}

pub(crate) fn random_bytes() -> Result<[u8; 16], Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Problem::new(ProblemCode::EngineFailed, error))?;
    Ok(bytes)
}
