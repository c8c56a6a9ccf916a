//! Reads and replaces small files of a container, also while the container runs.
//!
//! The kernel resolves each folder inside the container's root. Owners and modes are set through
//! open descriptors, so a link that the guest puts in place meanwhile cannot lead to a host's file.

use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use log_format::event::Problem;
use rustix::fs::{AtFlags, Gid, Mode, OFlags, Uid};
use rustix::io::Errno;

use crate::engine::FIRST_ID;
use crate::records;
use crate::volume::files::GuestFiles;

/// The name of a new file until it is complete. The next write removes one that a crash left.
const DRAFT_NAME: &str = ".palisade-new";
/// The maximum number of entries that are read from one folder.
const MAX_FOLDER_ENTRIES: usize = 4_096;
/// The limits of a search below a folder: the number of entries, and the size of a matching file.
const MAX_SEARCHED_ENTRIES: usize = 50_000;
const MAX_FOUND_BYTES: u64 = 64 << 10;
/// The ids that the container's root has on the host.
const ROOT_USER: Option<Uid> = Some(Uid::from_raw_unchecked(FIRST_ID));
const ROOT_GROUP: Option<Gid> = Some(Gid::from_raw_unchecked(FIRST_ID));

pub(super) struct ConfigFiles(GuestFiles);

/// The kind and contents of whatever is at a path in a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    Missing,
    File(Vec<u8>),
    Link(PathBuf),
    /// A folder, a pipe, a device, or anything else that cannot be read as a small file.
    Other,
}

impl Entry {
    pub(super) fn text(text: String) -> Self {
        Self::File(text.into_bytes())
    }
}

impl ConfigFiles {
    pub(super) fn open(volume: &Path) -> Result<Self, Problem> {
        GuestFiles::of_volume(volume).map(Self)
    }

    /// Reads whatever is at a path. A link at the end of the path is not followed.
    pub(super) fn entry(&self, path: &str) -> Entry {
        let read = |descriptor: OwnedFd| match rustix::fs::readlinkat(&descriptor, "", Vec::new()) {
            Ok(target) => Ok(Entry::Link(OsString::from_vec(target.into_bytes()).into())),
            Err(_) => records::read_limited(self.0.describe(descriptor.into())?.open_file()?)
                .map(Entry::File),
        };
        match self
            .0
            .root
            .find(Path::new(path), OFlags::NOFOLLOW)
            .and_then(read)
        {
            Ok(entry) => entry,
            Err(error) if error.kind() == ErrorKind::NotFound => Entry::Missing,
            Err(_) => Entry::Other,
        }
    }

    /// The bytes of a small file. Links are followed inside the container.
    pub(super) fn read(&self, path: &str) -> Option<Vec<u8>> {
        self.0.read(path)
    }

    /// The text of a small file; empty if the file cannot be read.
    pub(super) fn read_text(&self, path: &str) -> String {
        self.0.read_text(path)
    }

    /// Whether a path leads to anything. Links are followed inside the container.
    pub(super) fn exists(&self, path: &str) -> bool {
        self.0.exists(path)
    }

    /// Whether two paths lead to one file.
    pub(super) fn is_same_file(&self, first_path: &str, second_path: &str) -> bool {
        self.0
            .is_same_file(Path::new(first_path), Path::new(second_path))
    }

    /// The paths of those entries of a folder whose names `is_wanted` accepts, in sorted order.
    pub(super) fn list(&self, folder: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let Ok(folder_fd) = self.0.root.find(Path::new(folder), OFlags::DIRECTORY) else {
            return Vec::new();
        };
        let entries = fs::read_dir(records::path_of(&folder_fd))
            .into_iter()
            .flatten()
            .take(MAX_FOLDER_ENTRIES)
            .flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let mut paths: Vec<_> = names
            .filter(|name| is_wanted(name))
            .map(|name| format!("{folder}/{name}"))
            .collect();
        paths.sort();
        paths
    }

    /// The paths of the small regular files below a folder whose names `is_wanted` accepts, the
    /// nearest first. No link below the folder is followed.
    pub(super) fn small_files_below(
        &self,
        top: &str,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let mut folders = VecDeque::from([top.to_owned()]);
        let mut paths = Vec::new();
        let mut entries_left = MAX_SEARCHED_ENTRIES;
        while let Some(folder) = folders.pop_front() {
            let Ok(folder_fd) = self.0.root.find(Path::new(&folder), OFlags::DIRECTORY) else {
                continue;
            };
            let entries = fs::read_dir(records::path_of(&folder_fd))
                .into_iter()
                .flatten();
            for entry in entries.take(entries_left).flatten() {
                entries_left -= 1;
                let Ok(name) = entry.file_name().into_string() else {
                    continue;
                };
                let is_small = |file: fs::Metadata| file.is_file() && file.len() <= MAX_FOUND_BYTES;
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    folders.push_back(format!("{folder}/{name}"));
                } else if is_wanted(&name) && entry.metadata().is_ok_and(is_small) {
                    paths.push(format!("{folder}/{name}"));
                }
            }
        }
        paths
    }

    /// Overwrites a regular file in place, so that its owner, mode and hard links are preserved.
    /// Use it only while no container runs on these files.
    pub(super) fn overwrite(&self, path: &str, text: &str) -> io::Result<()> {
        let regular_file = self.0.find(Path::new(path))?.open_file()?;
        fs::write(records::path_of(&regular_file), text)
    }

    /// Atomically replaces whatever is at `path` with a file or link owned by the container's root.
    pub(super) fn write(&self, path: &str, entry: &Entry, mode: u32) -> io::Result<()> {
        let (parent, name) = split_parent_and_name(path)?;
        let folder = self.0.root.open_or_create_folder(parent)?;
        let remove_draft = || rustix::fs::unlinkat(&folder, DRAFT_NAME, AtFlags::empty());
        // A draft exists only if a crash has left one.
        let _ = remove_draft();
        let written = write_draft(&folder, entry, mode)
            .and_then(|()| Ok(rustix::fs::renameat(&folder, DRAFT_NAME, &folder, name)?));
        written.inspect_err(|_| remove_draft().unwrap_or_default())
    }

    /// Removes a file or a link, if there is one at the path.
    pub(super) fn remove(&self, path: &str) -> io::Result<()> {
        let (parent, name) = split_parent_and_name(path)?;
        let Ok(folder) = self.0.root.find(parent, OFlags::DIRECTORY) else {
            return Ok(());
        };
        match rustix::fs::unlinkat(folder, name, AtFlags::empty()) {
            Ok(()) | Err(Errno::NOENT | Errno::ISDIR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Creates a folder if it is missing, and makes it accessible only to the container's root.
    pub(super) fn make_private_folder(&self, path: &str) -> io::Result<()> {
        set_root_owner_and_mode(&self.0.root.open_or_create_folder(Path::new(path))?, 0o700)
    }
}

fn split_parent_and_name(path: &str) -> io::Result<(&Path, &OsStr)> {
    let path = Path::new(path);
    path.parent()
        .zip(path.file_name())
        .ok_or_else(|| io::Error::other("the path names no file"))
}

fn write_draft(folder: &OwnedFd, entry: &Entry, mode: u32) -> io::Result<()> {
    match entry {
        Entry::File(bytes) => {
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
            let mut file = File::from(rustix::fs::openat(folder, DRAFT_NAME, flags, Mode::RUSR)?);
            file.write_all(bytes)?;
            set_root_owner_and_mode(&file.into(), mode)
        }
        Entry::Link(target) => {
            rustix::fs::symlinkat(target, folder, DRAFT_NAME)?;
            Ok(rustix::fs::chownat(
                folder,
                DRAFT_NAME,
                ROOT_USER,
                ROOT_GROUP,
                AtFlags::SYMLINK_NOFOLLOW,
            )?)
        }
        Entry::Missing | Entry::Other => Err(ErrorKind::InvalidInput.into()),
    }
}

/// Sets the owner and the mode of an open file or folder.
fn set_root_owner_and_mode(descriptor: &OwnedFd, mode: u32) -> io::Result<()> {
    rustix::fs::chown(records::path_of(descriptor), ROOT_USER, ROOT_GROUP)?;
    Ok(rustix::fs::chmod(
        records::path_of(descriptor),
        Mode::from_raw_mode(mode),
    )?)
}
