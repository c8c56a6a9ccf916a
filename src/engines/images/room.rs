//! Stops an unpacking before the pool is full, so that the pool's running servers can still write.

use std::fs::File;
use std::io;
use std::path::Path;

use log_format::event::Problem;

use crate::problem::IoContext;
use crate::records;
use crate::stores::{Capacity, is_on_btrfs};
use crate::volume::root::Root;

/// The pool is measured again after this many bytes.
const BYTES_BETWEEN_MEASUREMENTS: u64 = 4 << 20;

/// Counts the bytes that are written into a pool. A file system reports its free space only for
/// data that has reached the disk, so a measurement alone would come too late.
pub(crate) struct Room {
    folder: File,
    at_start: Capacity,
    written: u64,
    written_at_last_sync: u64,
    next_measurement: u64,
}

impl Room {
    pub(crate) fn around(root: &Root) -> Result<Self, Problem> {
        let folder = root.folder(Path::new("")).and_then(|top| File::open(records::path_of(&top)));
        let folder = folder.doing("measure the pool")?;
        let at_start = Capacity::of(&records::path_of(&folder))?;
        Ok(Self { folder, at_start, written: 0, written_at_last_sync: 0, next_measurement: 0 })
    }

    /// Counts bytes that are about to be written, and fails if the pool has no room for them.
    pub(crate) fn take(&mut self, bytes: u64) -> io::Result<()> {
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
        let taken = self.at_start.free_bytes.saturating_sub(free_bytes(&self.folder)?);
        self.at_start.admit("the image", taken.max(self.written)).map_err(io::Error::other)
    }
}

fn free_bytes(folder: &File) -> io::Result<u64> {
    let found = rustix::fs::fstatvfs(folder)?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}
