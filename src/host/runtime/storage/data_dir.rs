//! Small files in the data directory, beside the log: the count of starts, tokens, the list of
//! members. The log holds the directory's lock.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell keeps the host's own files"
)]
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use log_format::disk::{Disk, DiskError, StdDisk, chown_to_directory_owner};
use log_format::ids::{HostId, Incarnation};
use log_format::reserve;
use plumbing::whole_file::{self, Draft};
use thiserror::Error;

/// The file with the token of `/metrics`. The token stays the same after a restart, since other
/// machines have copies.
pub const METRICS_TOKEN: &str = "metrics-token";
/// The file that counts how often a process was started on this directory.
const STARTS: &str = "starts";
/// The file with the host's incarnation, a random number that changes when the directory gets a new
/// log.
pub const INCARNATION: &str = "incarnation";
/// The file with the last known members, one id and address per line.
const MEMBERS: &str = "members";
/// The incarnation of a directory that was created by a version without random incarnations.
const LEGACY_INCARNATION: Incarnation = Incarnation::new(1);

/// An error with one of the small files in the data directory.
#[derive(Debug, Error)]
pub enum FileError {
    /// A file does not contain a number.
    #[error("{} does not hold a number; restore it or remove it with the whole data directory", path.display())]
    Damaged { path: PathBuf },
    /// The directory cannot be made.
    #[error(transparent)]
    Directory(#[from] DiskError),
    /// A file cannot be read or written.
    #[error("{operation} {}", path.display())]
    Io {
        operation: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

fn io_error(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError {
    let path = path.to_owned();
    move |source| FileError::Io {
        operation,
        path,
        source,
    }
}

/// The data directory of a host whose log is open.
pub struct DataDirectory {
    path: PathBuf,
}

impl DataDirectory {
    /// Opens the directory, which the log has already created.
    pub fn open(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
        }
    }

    /// The incarnation of the host in this directory.
    pub fn incarnation(&self) -> Result<Incarnation, FileError> {
        let number = self.read_number(INCARNATION)?;
        Ok(number.map_or(LEGACY_INCARNATION, Incarnation::new))
    }

    /// Saves a random number as the incarnation of a directory that gets a new log.
    pub fn begin_incarnation(&self, random_number: u32) -> Result<Incarnation, FileError> {
        let incarnation = Incarnation::new(random_number.max(LEGACY_INCARNATION.get() + 1));
        StdDisk.create_dir(&self.path)?;
        self.replace(INCARNATION, &format!("{incarnation}\n"))?;
        Ok(incarnation)
    }

    /// Saves the other members, for a start with a damaged log.
    pub fn remember_members(
        &self,
        members: &BTreeMap<HostId, SocketAddr>,
    ) -> Result<(), FileError> {
        let lines = members
            .iter()
            .map(|(host, address)| format!("{host} {address}\n"));
        self.replace(MEMBERS, &lines.collect::<String>())
    }

    /// The saved members. Missing or damaged lines are skipped: the list only says which hosts to
    /// ask.
    pub fn members(&self) -> BTreeMap<HostId, SocketAddr> {
        let text = fs::read_to_string(self.path.join(MEMBERS)).unwrap_or_default();
        let member = |line: &str| {
            let (host, address) = line.split_once(' ')?;
            Some((HostId::new(host.parse().ok()?), address.parse().ok()?))
        };
        text.lines().filter_map(member).collect()
    }

    /// Counts this start, durably. Returns its number, from 1.
    pub fn count_start(&self) -> Result<u32, FileError> {
        let start_number = self
            .read_number(STARTS)?
            .unwrap_or_default()
            .saturating_add(1);
        self.replace(STARTS, &format!("{start_number}\n"))?;
        Ok(start_number)
    }

    /// The number in a file; `None` if there is no file.
    fn read_number(&self, name: &str) -> Result<Option<u32>, FileError> {
        let path = self.path.join(name);
        match fs::read_to_string(&path) {
            Ok(text) => text
                .trim()
                .parse()
                .map(Some)
                .map_err(|_| FileError::Damaged { path: path.clone() }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io_error("read", &path)(error)),
        }
    }

    /// A file's text; empty if there is no file.
    pub fn read_text(&self, name: &str) -> Result<String, FileError> {
        let path = self.path.join(name);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            read => read.map_err(io_error("read", &path)),
        }
    }

    /// Replaces a file. After a power failure it has the old content or the new one.
    pub fn replace(&self, name: &str, text: &str) -> Result<(), FileError> {
        self.replace_bytes(name, text.as_bytes())
    }

    /// Replaces a file with binary data. After a power failure it has the old content or the new
    /// one.
    pub fn replace_bytes(&self, name: &str, bytes: &[u8]) -> Result<(), FileError> {
        let path = self.path.join(name);
        let write = || {
            let draft = Draft::beside(&path, whole_file::PRIVATE_MODE)?;
            chown_to_directory_owner(draft.file(), &path)?;
            draft.commit(bytes)
        };
        let written = match write() {
            // Free the reserved space and retry: a host must start even on a full disk, so that it
            // can unblock and erase.
            Err(error) if is_full(&error) && reserve::spend(&StdDisk, &self.path)? => write(),
            written => written,
        };
        written.map_err(io_error("write", &path))
    }

    /// Removes a file, if there is one.
    pub fn remove(&self, name: &str) {
        if let Err(error) = fs::remove_file(self.path.join(name))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, name, "remove file");
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// Bytes free for this process at a path.
pub fn free_space(path: &Path) -> Result<u64, DiskError> {
    StdDisk.free_space(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    fn scratch(name: &str) -> PathBuf {
        let path =
            std::env::temp_dir().join(format!("palisade-files-{name}-{}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        path
    }

    #[test]
    fn starts_are_counted_across_processes() {
        let path = scratch("starts");
        let directory = DataDirectory::open(&path);
        assert_eq!(
            (
                directory.count_start().unwrap(),
                directory.count_start().unwrap()
            ),
            (1, 2)
        );
        assert_eq!(DataDirectory::open(&path).count_start().unwrap(), 3);
        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn a_directory_is_the_incarnation_that_was_drawn_for_it_and_old_ones_are_the_first() {
        let path = scratch("incarnation");
        let directory = DataDirectory::open(&path);
        assert_eq!(directory.incarnation().unwrap(), Incarnation::new(1));
        for (drawn, kept) in [(77, 77), (0, 2), (1, 2), (u32::MAX, u32::MAX)] {
            assert_eq!(
                directory.begin_incarnation(drawn).unwrap(),
                Incarnation::new(kept)
            );
            assert_eq!(
                DataDirectory::open(&path).incarnation().unwrap(),
                Incarnation::new(kept)
            );
        }
        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn members_are_remembered_as_far_as_they_can_be_read() {
        let path = scratch("members");
        let directory = DataDirectory::open(&path);
        assert_eq!(directory.members(), BTreeMap::new());
        let members: BTreeMap<HostId, SocketAddr> =
            [(4, "10.0.0.4:7100"), (5, "[2001:db8::5]:7100")]
                .map(|(host, address)| (HostId::new(host), address.parse().unwrap()))
                .into();
        directory.remember_members(&members).unwrap();
        assert_eq!(directory.members(), members);
        directory
            .replace(
                MEMBERS,
                "4 10.0.0.4:7100\n5\nx 10.0.0.6:7100\n5 [2001:db8::5]:7100",
            )
            .unwrap();
        assert_eq!(directory.members(), members);
        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn files_that_root_writes_belong_to_the_owner_of_the_directory() {
        let path = scratch("owner");
        let _ = std::os::unix::fs::chown(&path, Some(65_534), Some(65_534)); // Other users than root cannot, and need not.
        DataDirectory::open(&path)
            .replace("switch", "watch")
            .unwrap();
        let owner = |path: &Path| {
            fs::metadata(path)
                .map(|found| (found.uid(), found.gid()))
                .unwrap()
        };
        assert_eq!(owner(&path.join("switch")), owner(&path));
        fs::write(path.join("other"), "kept").unwrap();
        std::os::unix::fs::symlink(path.join("other"), path.join("switch.new")).unwrap();
        DataDirectory::open(&path)
            .replace("switch", "watch")
            .unwrap();
        assert_eq!(
            fs::read_to_string(path.join("other")).unwrap(),
            "kept",
            "no link is followed"
        );
        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn a_damaged_count_is_refused_by_name() {
        let path = scratch("damaged");
        let directory = DataDirectory::open(&path);
        directory.replace(STARTS, "many").unwrap();
        let error = directory.count_start().unwrap_err();
        fs::remove_dir_all(&path).unwrap();
        assert!(
            error.to_string().contains("starts does not hold a number"),
            "{error}"
        );
    }
}
