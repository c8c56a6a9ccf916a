//! Replaces a file atomically. A reader, or the machine after a power cut, finds either the old
//! contents or the new ones.

#![expect(clippy::disallowed_methods, reason = "this shell writes files")]

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

/// The mode of a file that only its owner may read.
pub const PRIVATE_MODE: u32 = 0o600;
/// The default mode, which only the umask restricts.
pub const DEFAULT_MODE: u32 = 0o666;

/// Replaces a file atomically, and syncs it to the disk.
pub fn replace(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    Draft::beside(path, mode)?.commit(bytes)
}

/// A temporary file with the next version of a file. It is removed if it is dropped without a
/// commit.
///
/// Its name is fixed, so the next draft replaces one that a killed process has left. Callers must
/// not replace one file from two threads at once.
pub struct Draft {
    file: NamedTempFile,
    destination: PathBuf,
}

impl Draft {
    /// Creates a draft with the name of its destination and the suffix `.new`.
    pub fn beside(destination: &Path, mode: u32) -> io::Result<Self> {
        Self::at(&destination.with_added_extension("new"), destination, mode)
    }

    /// Creates a draft at `path`, which must be in the folder of its destination. A link of that
    /// name is removed, never followed.
    pub fn at(path: &Path, destination: &Path, mode: u32) -> io::Result<Self> {
        match fs::remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let file = tempfile::Builder::new()
            .prefix(path.file_name().ok_or(ErrorKind::InvalidInput)?)
            .rand_bytes(0)
            .permissions(Permissions::from_mode(mode))
            .tempfile_in(folder_of(path))?;
        Ok(Self {
            file,
            destination: destination.to_owned(),
        })
    }

    /// The empty file, to set its owner or its exact mode.
    pub fn file(&self) -> &File {
        self.file.as_file()
    }

    /// Writes the draft, renames it to its destination, and syncs both the contents and the rename.
    pub fn commit(self, bytes: &[u8]) -> io::Result<()> {
        self.file().write_all(bytes)?;
        self.file().sync_all()?;
        self.file.persist(&self.destination)?;
        File::open(folder_of(&self.destination))?.sync_all()
    }

    /// Writes and renames the draft without syncing, for a file that is not needed after a power
    /// cut.
    pub fn commit_without_sync(self, bytes: &[u8]) -> io::Result<()> {
        self.file().write_all(bytes)?;
        self.file.persist(&self.destination)?;
        Ok(())
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        let mut names = Vec::from_iter(entries.map(|name| name.into_string().unwrap()));
        names.sort();
        names
    }

    #[test]
    fn a_file_gets_its_contents_and_its_mode_and_no_link_is_followed() {
        let folder = tempfile::tempdir().unwrap();
        let [path, other] = ["key.pem", "other"].map(|name| folder.path().join(name));
        fs::write(&path, "old").unwrap();
        fs::write(&other, "kept").unwrap();
        std::os::unix::fs::symlink(&other, folder.path().join("key.pem.new")).unwrap();
        replace(&path, b"new", PRIVATE_MODE).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        assert_eq!(
            path.metadata().unwrap().permissions().mode() & 0o777,
            PRIVATE_MODE
        );
        assert_eq!(fs::read_to_string(&other).unwrap(), "kept");
        assert_eq!(names(folder.path()), ["key.pem", "other"]);
    }

    #[test]
    fn a_failure_leaves_no_draft() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("taken");
        fs::create_dir(&path).unwrap();
        assert_eq!(
            replace(&path, b"new", DEFAULT_MODE).unwrap_err().kind(),
            ErrorKind::IsADirectory
        );
        assert_eq!(names(folder.path()), ["taken"]);
    }
}
