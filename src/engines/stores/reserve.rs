//! The space that a pool keeps for its own work, and the free space of the disk under a loop file.

use std::io;
use std::path::Path;

use engine_protocol::format_bytes;
use log_format::event::{Problem, ProblemCode};

use super::Capacity;
use super::pools::LOOP_FILE;
use crate::files::failed;

/// The reserve is the pool's size divided by this number, within the two bounds.
const RESERVE_DIVISOR: u64 = 20;
const MIN_RESERVE_BYTES: u64 = 32 << 20;
const MAX_RESERVE_BYTES: u64 = 4 << 30;

impl Capacity {
    /// The size of the file system of a folder.
    pub(crate) fn of(folder: &Path) -> Result<Self, Problem> {
        let file_system = rustix::fs::statvfs(folder).map_err(io::Error::from);
        let file_system =
            file_system.map_err(failed(format_args!("measure {}", folder.display())))?;
        Ok(Self {
            total_bytes: file_system.f_blocks * file_system.f_frsize,
            free_bytes: file_system.f_bavail * file_system.f_frsize,
        })
    }

    /// The bytes that the pool keeps free for metadata, snapshots and removals.
    pub fn reserve_bytes(self) -> u64 {
        (self.total_bytes / RESERVE_DIVISOR).clamp(MIN_RESERVE_BYTES, MAX_RESERVE_BYTES)
    }

    /// The free bytes beyond the reserve.
    pub(crate) fn spare_bytes(self) -> u64 {
        self.free_bytes.saturating_sub(self.reserve_bytes())
    }

    /// Fails if using `bytes` for `what` would cut into the reserve.
    pub(crate) fn check_fits(self, what: &str, bytes: u64) -> Result<(), Problem> {
        if bytes < self.spare_bytes() {
            return Ok(());
        }
        let [free, reserve] = [self.free_bytes, self.reserve_bytes()].map(format_bytes);
        let detail = format!(
            "{what} does not fit into the pool, which has {free} free and must keep {reserve}; \
             make room in the pool, or choose a larger one"
        );
        Err(Problem::new(ProblemCode::NoSpace, detail))
    }

    /// Leaves out the free space that the disk under the pool's sparse file does not have.
    /// `records` is the pool's own folder. The capacity of a pool without such a file is unchanged.
    pub(super) fn capped_by_underlying_disk(self, records: &Path) -> Result<Self, Problem> {
        let file = records.join(LOOP_FILE);
        if !file.exists() {
            return Ok(self);
        }
        let lacking = self.free_bytes.saturating_sub(Self::of(&file)?.free_bytes);
        Ok(Self {
            total_bytes: self.total_bytes.saturating_sub(lacking),
            free_bytes: self.free_bytes - lacking,
        })
    }
}
