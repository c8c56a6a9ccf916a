//! The disks below a pool, as btrfs or ZFS sees them. The trait `Disks` scrubs, balances and
//! replaces them with the file system's own tools.

mod btrfs;
mod layout;
mod zfs;

use std::fs::File;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::Path;

use engine_protocol::MISSING_DISK;
use log_format::event::Problem;
use rustix::fs::OFlags;
use serde::{Deserialize, Serialize};

pub(super) use self::btrfs::BtrfsDisks;
pub(super) use self::zfs::ZfsDisks;
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, quoted};
use crate::program::{command, run};

/// One disk of a file system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Disk {
    /// The id by which the tools address the disk: a number in btrfs, or a name in the zpool.
    pub(super) id: String,
    /// The disk's path or name; `None` if it is missing.
    pub(super) name: Option<String>,
    /// The number of errors that are attributed to the disk.
    pub(super) errors: u64,
}

/// The state of a file system's disks, as the file system reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Condition {
    pub(super) disks: Vec<Disk>,
    /// Whether a mirror has parts that lie on one disk only.
    pub(super) is_unmirrored: bool,
    /// Whether metadata is running out of space that half-empty chunks of data occupy.
    pub(super) lacks_metadata_space: bool,
}

/// What a scrub has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scrubbed {
    Clean,
    /// Each bad block was rewritten from a good copy.
    Repaired,
    /// A block has no good copy.
    Damaged,
}

/// The data that is needed to mount a mirror made by `palisade setup` when one of its disks is
/// missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mirror {
    uuid: String,
    mount_point: String,
    disks: usize,
    /// The last known commit. A disk with an older one has missed writes.
    generation: u64,
}

/// The tools of one kind of file system. Each call can be repeated.
pub(super) trait Disks: Sync {
    fn condition(&self) -> Result<Condition, Problem>;

    /// Describes the mirror; `None` if what is mounted here is not a complete mirror of `palisade
    /// setup`.
    fn mirror(&self, _condition: &Condition) -> Result<Option<Mirror>, Problem> {
        Ok(None)
    }

    /// Reads every block, and repairs what has a good copy.
    fn scrub(&self, is_throttled: bool, context: &CallContext) -> Result<Scrubbed, Problem>;

    /// Mirrors the data that lies on one disk only, and frees space for metadata.
    fn balance(&self, _context: &CallContext) -> Result<(), Problem> {
        Ok(())
    }

    /// Rebuilds the data of `old` on `new`. The kernel continues even if the call is cancelled.
    fn replace(&self, old: &Disk, new: &str, context: &CallContext) -> Result<(), Problem>;

    /// Waits for the end of a replacement that an earlier call has begun.
    fn await_replacement(&self, context: &CallContext) -> Result<(), Problem>;

    fn reset_errors(&self) -> Result<(), Problem>;
}

impl Disk {
    /// Whether a name that a user has typed refers to this disk.
    pub(super) fn matches_name(&self, given_name: &str) -> bool {
        let resolve = |name: &str| Path::new("/dev").join(name).canonicalize().ok();
        let is_same = |name: &str| {
            name == given_name
                || resolve(name).is_some_and(|path| Some(path) == resolve(given_name))
        };
        self.name
            .as_deref()
            .map_or(given_name == MISSING_DISK, is_same)
    }
}

impl Mirror {
    pub(super) const fn has_disk_count(&self, disks: usize) -> bool {
        self.disks == disks
    }
}

impl Condition {
    pub(super) fn has_missing_disk(&self) -> bool {
        self.disks.iter().any(|disk| disk.name.is_none())
    }

    pub(super) fn errors(&self) -> u64 {
        self.disks
            .iter()
            .fold(0, |sum, disk| sum.saturating_add(disk.errors))
    }

    /// The disk that should be replaced first.
    pub(super) fn worst_disk(&self) -> Option<&Disk> {
        let failing = self
            .disks
            .iter()
            .filter(|disk| disk.name.is_none() || disk.errors > 0);
        failing.max_by_key(|disk| (disk.name.is_none(), disk.errors))
    }
}

/// Fails unless this is a block device that nothing uses and that has no signature.
pub(super) fn check_blank(path: &str) -> Result<(), Problem> {
    let name = quoted(path);
    if !Path::new(path)
        .metadata()
        .is_ok_and(|metadata| metadata.file_type().is_block_device())
    {
        return Err(invalid(format!(
            "{name} is not a disk, such as /dev/sdc; `lsblk` lists them"
        )));
    }
    // An exclusive open fails while the disk or one of its partitions is mounted, used as swap, or
    // in an array.
    match File::options()
        .read(true)
        .custom_flags(OFlags::EXCL.bits().cast_signed())
        .open(path)
    {
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => {
            return Err(invalid(format!("{name} is in use; `lsblk` shows by what")));
        }
        opened => drop(opened.failed_to(format_args!("open {name}"))?),
    }
    let mut list = command("wipefs");
    list.args(["--no-act", "--noheadings", "--output", "TYPE", path]);
    match run(&mut list, &CallContext::default())?
        .split_whitespace()
        .next()
    {
        Some(kind) => Err(invalid(format!(
            "{name} holds data ({kind}); name an empty disk"
        ))),
        None => Ok(()),
    }
}

/// Reports progress as the share of `bytes` that a text such as `12.5% done` gives.
fn report_percent_done(status: &str, bytes: u64, context: &CallContext) {
    let number = status
        .split_once("% done")
        .and_then(|(before, _)| before.split_whitespace().next_back());
    if let Some(percent) = number.and_then(|number| number.parse::<f64>().ok()) {
        context.report_progress((bytes as f64 * percent / 100.0) as u64, Some(bytes));
    }
}
