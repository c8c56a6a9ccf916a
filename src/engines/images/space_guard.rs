//! Stops an unpacking before the pool is full, so that the pool's running servers can still write,
//! and before it exceeds the disk size of its server.

use std::fs::File;
use std::io;
use std::path::Path;

use log_format::event::Problem;

use crate::problem::{IoContext, too_large_for};
use crate::records;
use crate::stores::{Capacity, is_on_btrfs};
use crate::volume::root::Root;

/// The pool is measured again after this many bytes.
const BYTES_BETWEEN_MEASUREMENTS: u64 = 4 << 20;
/// A file system allocates data in blocks of this size.
const DISK_BLOCK_BYTES: usize = 4 << 10;
/// The space that is counted for the name and the inode of an entry.
const METADATA_BYTES: u64 = 1 << 10;
/// The counted bytes may exceed the disk size by that size divided by this number, so that the
/// export of a full disk fits into a disk of the same size.
const DISK_TOLERANCE_DIVISOR: u64 = 16;

/// Counts the bytes that are written into a pool. A file system reports its free space only for
/// data that has reached the disk, so a measurement alone would come too late.
pub(crate) struct SpaceGuard {
    folder: File,
    at_start: Capacity,
    written: u64,
    written_at_last_sync: u64,
    next_measurement: u64,
    /// The size of the server's disk, and the bytes that count against it.
    disk: Option<(u64, u64)>,
}

impl SpaceGuard {
    pub(crate) fn for_pool_of(root: &Root) -> Result<Self, Problem> {
        let folder = root
            .open_or_create_folder(Path::new(""))
            .and_then(|top| File::open(records::path_of(&top)));
        let folder = folder.failed_to("measure the pool")?;
        let at_start = Capacity::of(&records::path_of(&folder))?;
        Ok(Self {
            folder,
            at_start,
            written: 0,
            written_at_last_sync: 0,
            next_measurement: 0,
            disk: None,
        })
    }

    /// Also limits the bytes to the size of a server's disk.
    pub(super) fn with_disk_limit(self, disk_bytes: Option<u64>) -> Self {
        Self {
            disk: disk_bytes.map(|bytes| (bytes, 0)),
            ..self
        }
    }

    /// Counts the data of a file, or a chunk of it. File systems store small files inline, so the
    /// server's quota has charged less than a whole block for them.
    pub(super) fn charge_data(&mut self, bytes: usize) -> io::Result<()> {
        let blocks = bytes.next_multiple_of(DISK_BLOCK_BYTES) as u64;
        self.charge(
            blocks,
            if bytes <= DISK_BLOCK_BYTES / 2 {
                bytes as u64
            } else {
                blocks
            },
        )
    }

    /// Counts the name and the inode of an entry.
    pub(super) fn charge_entry(&mut self) -> io::Result<()> {
        self.charge(METADATA_BYTES, METADATA_BYTES / 2)
    }

    /// Counts bytes that are about to be written, and fails if the pool has no space for them.
    pub(crate) fn charge_bytes(&mut self, bytes: u64) -> io::Result<()> {
        self.charge(bytes, bytes)
    }

    fn charge(&mut self, bytes: u64, for_quota: u64) -> io::Result<()> {
        if let Some((size, used_bytes)) = &mut self.disk {
            *used_bytes = used_bytes.saturating_add(for_quota);
            if size.saturating_add(*size / DISK_TOLERANCE_DIVISOR) < *used_bytes {
                return Err(io::Error::other(too_large_for(*size)));
            }
        }
        self.written = self.written.saturating_add(bytes);
        if self.written < self.next_measurement {
            return Ok(());
        }
        self.next_measurement = self.written.saturating_add(BYTES_BETWEEN_MEASUREMENTS);
        let unsynced = self.written - self.written_at_last_sync;
        if free_bytes(&self.folder)? < unsynced.saturating_add(self.at_start.reserve_bytes())
            && is_on_btrfs(&records::path_of(&self.folder))
        {
            // Sync before measuring again: only then is the free space of btrfs exact.
            rustix::fs::syncfs(&self.folder)?;
            self.written_at_last_sync = self.written;
        }
        let used_bytes = self
            .at_start
            .free_bytes
            .saturating_sub(free_bytes(&self.folder)?);
        self.at_start
            .check_fits("the image", used_bytes.max(self.written))
            .map_err(io::Error::other)
    }
}

fn free_bytes(folder: &File) -> io::Result<u64> {
    let stats = rustix::fs::fstatvfs(folder)?;
    Ok(stats.f_bavail.saturating_mul(stats.f_frsize))
}
