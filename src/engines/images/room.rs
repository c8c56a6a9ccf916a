//! Stops an unpacking before the pool is full, so that the pool's running servers can still write.

use std::fs::File;
use std::io;
use std::path::Path;

use engine_protocol::bytes_in_words;
use log_format::event::{Problem, ProblemCode};

use super::root::Root;
use crate::problem::IoContext;
use crate::records;
use crate::stores::{SPARE_BYTES, is_on_btrfs};

/// An image must leave this many bytes of its pool free. That is more than a pool usually keeps
/// spare, to allow for metadata and for the writes between two measurements.
pub(crate) const RESERVED_BYTES: u64 = 2 * SPARE_BYTES;
/// The pool is measured again after this many bytes.
const BYTES_BETWEEN_MEASUREMENTS: u64 = 4 << 20;

/// Counts the bytes that are written into a pool. A file system reports its free space only for
/// data that has reached the disk, so a measurement alone would come too late.
pub(crate) struct Room {
    folder: File,
    free_at_start: u64,
    written: u64,
    written_at_last_sync: u64,
    next_measurement: u64,
}

impl Room {
    pub(crate) fn around(root: &Root) -> Result<Self, Problem> {
        let folder = root.folder(Path::new("")).and_then(|top| File::open(records::path_of(&top)));
        let folder = folder.doing("measure the pool")?;
        let free_at_start = free_bytes(&folder).doing("measure the pool")?;
        Ok(Self { folder, free_at_start, written: 0, written_at_last_sync: 0, next_measurement: 0 })
    }

    /// Counts bytes that are about to be written, and fails if the pool has no room for them.
    pub(crate) fn take(&mut self, bytes: u64) -> io::Result<()> {
        self.written = self.written.saturating_add(bytes);
        if self.written < self.next_measurement {
            return Ok(());
        }
        self.next_measurement = self.written.saturating_add(BYTES_BETWEEN_MEASUREMENTS);
        let unsynced = self.written - self.written_at_last_sync;
        if free_bytes(&self.folder)? < unsynced.saturating_add(RESERVED_BYTES)
            && is_on_btrfs(&records::path_of(&self.folder))
        {
            // Sync before measuring again: only then is the free space of btrfs exact.
            rustix::fs::syncfs(&self.folder)?;
            self.written_at_last_sync = self.written;
        }
        let free = free_bytes(&self.folder)?.min(self.free_at_start.saturating_sub(self.written));
        if free < RESERVED_BYTES { Err(io::Error::other(self.too_large())) } else { Ok(()) }
    }

    fn too_large(&self) -> Problem {
        let (free, reserved) = (bytes_in_words(self.free_at_start), bytes_in_words(RESERVED_BYTES));
        let detail = format!(
            "the image does not fit into the pool, which has {free} free and must keep {reserved}; \
             make room in the pool, or choose a larger one"
        );
        Problem::new(ProblemCode::NoSpace, detail)
    }
}

fn free_bytes(folder: &File) -> io::Result<u64> {
    let found = rustix::fs::fstatvfs(folder)?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}
