//! Reserved space for essential writes on a full disk: a file that can be deleted, and a low-water
//! mark before that.
//!
//! ```text
//!           free space falls below the mark          the log needs room and there is none
//!  Ample ──────────────────────────────────> Low ───────────────────────────────────────> ReserveSpent
//!    ^ <──────────────────────────────────────┘                                                │
//!    └──────────────────── keep: the file could be made again above the mark <──────────────────┘
//! ```
//!
//! A host that accepts commands checks regularly whether [`SpaceLimits::is_low`]. If so, it
//! refuses ordinary writes. Commands that free space or lift a block are still accepted, and the
//! reserve pays for them. The log deletes the reserve itself when it needs a file on a full disk.
//! The reserve grows with the log's files, so that it pays for a whole one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{self, Access, Disk, DiskError, DiskFile, Space};
use crate::wal::{names, wal_directory};

/// The file's name in the data directory.
const NAME: &str = "reserve";
/// The file's name while it is being written. Such a file is removed at the next start.
const TEMPORARY_NAME: &str = "reserve.new";
/// Bytes written at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// When a disk counts as nearly full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpaceLimits {
    /// The minimum size of the reserve. It is as large as the newest log file if that is larger.
    pub reserve_bytes: u64,
    /// A disk with less free space than this is low, however small it is.
    pub low_bytes: u64,
    /// A disk with a smaller free share than this is low.
    pub low_percent: u64,
}

impl SpaceLimits {
    /// 16 MiB: two of a new log's files, or four thousand essential commands with a sync each.
    pub const RESERVE_BYTES: u64 = 16 << 20;
    /// 192 MiB: the spare log files and the one after them.
    pub const LOW_BYTES: u64 = 192 << 20;
    /// File systems slow down with less free space, and an administrator needs some hours to react.
    pub const LOW_PERCENT: u64 = 5;

    /// No disk is ever low, and there is no reserve.
    pub const NONE: Self = Self {
        reserve_bytes: 0,
        low_bytes: 0,
        low_percent: 0,
    };

    /// Whether this much free space is low.
    pub fn is_low(&self, space: Space) -> bool {
        let share = space.total / 100 * self.low_percent;
        space.free < self.low_bytes.max(share)
    }
}

impl Default for SpaceLimits {
    fn default() -> Self {
        Self {
            reserve_bytes: Self::RESERVE_BYTES,
            low_bytes: Self::LOW_BYTES,
            low_percent: Self::LOW_PERCENT,
        }
    }
}

/// How much space a host has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpaceState {
    /// The free space is above the mark.
    Ample,
    /// Below the mark: only essential writes are allowed.
    Low,
    /// The reserve was deleted, or could never be written: only a few essential writes are still
    /// possible.
    ReserveSpent,
}

/// The reserve of one data directory.
#[derive(Debug)]
pub struct Reserve<D: Disk> {
    disk: Arc<D>,
    data: PathBuf,
    limits: SpaceLimits,
}

impl<D: Disk> Reserve<D> {
    /// The reserve in a data directory, which must exist. Writes nothing.
    pub fn new(disk: Arc<D>, data: &Path, limits: SpaceLimits) -> Self {
        let data = data.to_owned();
        Self { disk, data, limits }
    }

    /// Checks the free space; changes nothing.
    pub(crate) fn state(&self) -> Result<SpaceState, DiskError> {
        if !self.has_at_least(self.limits.reserve_bytes)? {
            return Ok(SpaceState::ReserveSpent);
        }
        let space = self.disk.space(&self.data)?;
        Ok(if self.limits.is_low(space) {
            SpaceState::Low
        } else {
            SpaceState::Ample
        })
    }

    /// Writes the file if it is missing or too small, and the disk stays above the mark with it.
    /// Call it at the start and rarely afterwards, since it takes a moment. A disk that fills up
    /// meanwhile is no error.
    pub fn keep(&self) -> Result<SpaceState, DiskError> {
        let temporary_path = self.data.join(TEMPORARY_NAME);
        disk::remove_if_there(&*self.disk, &temporary_path)?;
        let bytes = self.wanted_bytes()?;
        if self.has_at_least(bytes)? {
            return self.state();
        }
        let Space { free, total } = self.disk.space(&self.data)?;
        if self.limits.is_low(Space {
            free: free.saturating_sub(bytes),
            total,
        }) {
            return self.state();
        }
        match self.write_file(&temporary_path, bytes) {
            Ok(()) => self.state(),
            Err(error) => {
                disk::remove_if_there(&*self.disk, &temporary_path)?;
                if error.is_full() {
                    self.state()
                } else {
                    Err(error)
                }
            }
        }
    }

    /// Deletes the file; returns whether it existed.
    pub fn spend(&self) -> Result<bool, DiskError> {
        spend(&*self.disk, &self.data)
    }

    fn wanted_bytes(&self) -> Result<u64, DiskError> {
        let directory = wal_directory(&self.data);
        let newest = names::log_files(&*self.disk, &directory)?.last().copied();
        let file = newest.map(|newest| {
            self.disk
                .open(&names::log_file(&directory, newest), Access::Read)
        });
        let file_bytes = file.map_or(Ok(0), |file| file?.length())?;
        Ok(self.limits.reserve_bytes.max(file_bytes))
    }

    fn has_at_least(&self, bytes: u64) -> Result<bool, DiskError> {
        match self.disk.open(&self.data.join(NAME), Access::Read) {
            Ok(file) => Ok(bytes <= file.length()?),
            Err(error) if error.is_missing() => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Writes the reserve. Its bytes are not zeros and do not repeat, so that a compressing file
    /// system must allocate all of them.
    fn write_file(&self, path: &Path, bytes: u64) -> Result<(), DiskError> {
        let file = self.disk.create(path)?;
        let mut offset = 0;
        let mut noise_state = 0x9e37_79b9_7f4a_7c15;
        while offset < bytes {
            let length = bytes.saturating_sub(offset).min(CHUNK_BYTES);
            file.write_at(
                offset,
                &noise(&mut noise_state, usize::try_from(length).unwrap_or(0)),
            )?;
            offset = offset.saturating_add(length);
        }
        file.sync_data()?;
        self.disk.rename(path, &self.data.join(NAME))?;
        self.disk.sync_dir(&self.data)
    }
}

fn noise(state: &mut u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length.next_multiple_of(8)];
    for word in bytes.as_chunks_mut().0 {
        *word = xorshift(state).to_le_bytes();
    }
    bytes.truncate(length);
    bytes
}

/// Marsaglia's xorshift: its bytes do not compress.
fn xorshift(state: &mut u64) -> u64 {
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    *state
}

/// Deletes the reserve of a data directory; returns whether it existed.
pub fn spend<D: Disk>(disk: &D, data: &Path) -> Result<bool, DiskError> {
    let was_there = disk::remove_if_there(disk, &data.join(NAME))?;
    if was_there {
        disk.sync_dir(data)?;
    }
    Ok(was_there)
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use crate::disk::{Fault, MemoryDisk, Operation};

    const DATA: &str = "/data";
    const LIMITS: SpaceLimits = SpaceLimits {
        reserve_bytes: 10_000,
        low_bytes: 30_000,
        low_percent: 5,
    };

    #[test]
    fn a_disk_is_low_by_bytes_or_by_its_share() {
        let low = |free, total| LIMITS.is_low(Space { free, total });
        assert!(low(29_999, 100_000) && !low(30_000, 100_000));
        assert!(low(49_999, 1_000_000) && !low(50_000, 1_000_000));
        let limits = SpaceLimits::default();
        assert!(!limits.is_low(Space {
            free: 1 << 30,
            total: 10 << 30
        }));
        assert!(limits.is_low(Space {
            free: 1 << 30,
            total: 100 << 30
        }));
    }

    #[test]
    fn the_reserve_is_written_and_deleted_once_and_rewritten_when_there_is_space() {
        let (disk, reserve) = reserve(100_000);
        assert_eq!(reserve.state().unwrap(), SpaceState::ReserveSpent);
        assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
        let writes = disk.writes();
        assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
        assert_eq!(disk.writes(), writes);
        disk.crash(1);
        assert_eq!(
            disk.contents(Path::new("/data/reserve")).unwrap().len(),
            10_000
        );
        disk.set_capacity(39_999);
        assert_eq!(reserve.state().unwrap(), SpaceState::Low);
        assert!(reserve.spend().unwrap());
        assert!(!reserve.spend().unwrap());
        assert_eq!(reserve.state().unwrap(), SpaceState::ReserveSpent);
        // A new reserve would leave the disk low at once.
        assert_eq!(reserve.keep().unwrap(), SpaceState::ReserveSpent);
        disk.set_capacity(40_000);
        assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
    }

    #[test]
    fn a_reserve_that_does_not_fit_or_was_begun_leaves_nothing_behind() {
        let (disk, reserve) = reserve(100_000);
        disk.inject(Fault {
            operation: Operation::Write,
            after: 0,
            kind: io::ErrorKind::StorageFull,
        });
        assert_eq!(reserve.keep().unwrap(), SpaceState::ReserveSpent);
        assert_eq!(disk.list(Path::new(DATA)).unwrap(), Vec::<String>::new());
        for changes in 0..8 {
            for seed in 0..4 {
                let disk = Arc::new(disk.fork());
                let reserve = Reserve::new(Arc::clone(&disk), Path::new(DATA), LIMITS);
                disk.fail_after_changes(changes);
                let is_kept = reserve.keep().is_ok();
                disk.crash(seed);
                assert!(!is_kept || reserve.state().unwrap() == SpaceState::Ample);
                assert_eq!(reserve.keep().unwrap(), SpaceState::Ample);
                assert_eq!(disk.list(Path::new(DATA)).unwrap(), ["reserve"]);
            }
        }
    }

    #[test]
    fn a_disk_that_fails_is_an_error() {
        for operation in [
            Operation::Open,
            Operation::FreeSpace,
            Operation::SyncData,
            Operation::SyncDir,
        ] {
            let (disk, reserve) = reserve(100_000);
            disk.inject(Fault {
                operation,
                after: 0,
                kind: io::ErrorKind::Other,
            });
            assert!(reserve.keep().is_err(), "{operation}");
        }
    }

    fn reserve(capacity: u64) -> (Arc<MemoryDisk>, Reserve<MemoryDisk>) {
        let disk = Arc::new(MemoryDisk::with_capacity(capacity));
        disk.create_dir(Path::new(DATA)).unwrap();
        (
            Arc::clone(&disk),
            Reserve::new(disk, Path::new(DATA), LIMITS),
        )
    }
}
