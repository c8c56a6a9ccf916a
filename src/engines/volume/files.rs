//! Looks up files in a container that may be running, and changing its files and links meanwhile.
//!
//! The kernel resolves every path inside the container's root. All further work uses the descriptor
//! of the lookup, so a link that is swapped afterwards has no effect.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use log_format::event::Problem;
use rustix::fs::{OFlags, fstatfs};

use super::ROOTFS;
use super::root::Root;
use crate::engine::{FIRST_ID, IDS};
use crate::problem::IoContext;
use crate::records;

/// The numbers that `statfs` reports for tmpfs and ramfs.
const MEMORY_FILE_SYSTEMS: [u32; 2] = [0x0102_1994, 0x8584_58f6];
/// The number that `statfs` reports for btrfs, where each subvolume has a device number of its own.
const BTRFS: u32 = 0x9123_683e;
/// The id that a container sees for a user or a group outside its range.
pub(crate) const NOBODY: u32 = 65_534;

/// The root folder of a container, of its volume, or of a snapshot.
pub(crate) struct GuestFiles {
    pub(crate) root: Root,
    volume_device: u64,
}

/// A file, a folder or a link that was found, but not yet opened for reading or writing.
pub(crate) struct FoundFile {
    pub(crate) handle: File,
    pub(crate) metadata: Metadata,
    pub(crate) storage: Storage,
}

/// The kind of file system that holds a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Storage {
    Volume,
    Memory,
    /// procfs, sysfs, cgroups, FUSE and the like. Their files are never opened, since they could
    /// show the host's state or block for ever.
    Special,
}

impl GuestFiles {
    /// The files of a volume or a snapshot, without the mounts of a running container.
    pub(crate) fn of_volume(volume: &Path) -> Result<Self, Problem> {
        Self::open(&volume.join(ROOTFS), volume)
    }

    /// Opens a root folder. `on_volume` is any path on the file system of the container's volume.
    pub(crate) fn open(root: &Path, on_volume: &Path) -> Result<Self, Problem> {
        let volume_device = fs::metadata(on_volume)
            .failed_to("find the server's volume")?
            .dev();
        Ok(Self {
            root: Root::open(root)?,
            volume_device,
        })
    }

    /// Looks up a path, and follows a link at its end.
    pub(crate) fn find(&self, path: &Path) -> io::Result<FoundFile> {
        self.describe(self.root.find(path, OFlags::empty())?.into())
    }

    /// Describes a descriptor that was opened with `O_PATH` inside the container.
    pub(crate) fn describe(&self, handle: File) -> io::Result<FoundFile> {
        let kind = fstatfs(&handle)?.f_type as u32;
        let metadata = handle.metadata()?;
        let storage = if MEMORY_FILE_SYSTEMS.contains(&kind) {
            Storage::Memory
        } else if kind == BTRFS || metadata.dev() == self.volume_device {
            Storage::Volume
        } else {
            Storage::Special
        };
        Ok(FoundFile {
            handle,
            metadata,
            storage,
        })
    }

    /// The bytes of a small file; `None` if the file cannot be read.
    pub(crate) fn read(&self, path: &str) -> Option<Vec<u8>> {
        self.find(Path::new(path))
            .and_then(|found| records::read_limited(found.open_file()?))
            .ok()
    }

    /// The text of a small file; empty if the file cannot be read.
    pub(crate) fn read_text(&self, path: &str) -> String {
        String::from_utf8_lossy(&self.read(path).unwrap_or_default()).into_owned()
    }

    pub(crate) fn is_program(&self, path: &str) -> bool {
        self.find(Path::new(path))
            .is_ok_and(|found| found.metadata.is_file() && found.metadata.mode() & 0o111 != 0)
    }

    pub(crate) fn exists(&self, path: &str) -> bool {
        self.find(Path::new(path)).is_ok()
    }

    pub(crate) fn is_same_file(&self, first: &Path, second: &Path) -> bool {
        let identity = |path| self.find(path).ok().map(|found| found.device_and_inode());
        identity(first).is_some_and(|first| Some(first) == identity(second))
    }
}

impl FoundFile {
    /// Opens a regular file for reading.
    pub(crate) fn open_file(&self) -> io::Result<File> {
        if !self.metadata.is_file() || self.storage == Storage::Special {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "it is not a regular file",
            ));
        }
        // Without `O_NONBLOCK`, a lease that the guest holds on the file would delay the call.
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        File::options()
            .read(true)
            .custom_flags(flags)
            .open(records::path_of(&self.handle))
    }

    /// The user and the group of the file, as the container sees them.
    pub(crate) fn owner(&self) -> (u32, u32) {
        let to_guest_id = |id: u32| {
            id.checked_sub(FIRST_ID)
                .filter(|id| *id < IDS)
                .unwrap_or(NOBODY)
        };
        (
            to_guest_id(self.metadata.uid()),
            to_guest_id(self.metadata.gid()),
        )
    }

    /// The numbers of the file's device and inode.
    pub(crate) fn device_and_inode(&self) -> (u64, u64) {
        (self.metadata.dev(), self.metadata.ino())
    }
}
