//! Zeroed spare files, so that a new log file costs only a header, a sync and a rename.
//!
//! Files are zeroed in small steps: call [`Spares::step`] in idle moments until enough are ready.
//! Another thread may do so; a writer that needs a file then waits for one step at most.
//!
//! A new log has small files. Once it has filled one, new spares have twice that file's size, up to
//! the largest size, so the space taken ahead follows what the host writes.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::names::{self, Spare};
use super::types::WalOptions;
use super::{BLOCK, BLOCK_BYTES};
use crate::bytes::all_zero;
use crate::disk::{Access, Disk, DiskError, DiskFile};
use crate::reserve;

/// Number of spare files: one is used while the next is being prepared.
const SPARE_COUNT: usize = 2;
/// Bytes zeroed and synced in one step: a few milliseconds, so that a batch does not wait longer.
const STEP_BYTES: u64 = 1 << 20;

/// What to do when a file is needed and the disk is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WhenFull {
    /// Delete the reserve of the data directory.
    SpendReserve,
    /// Fail: the reserve belongs to the log.
    Refuse,
}

/// Progress of the spare files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpareProgress {
    /// Enough are ready.
    Ready,
    /// There is more to do: call again.
    Working,
}

/// Prepares and hands out zeroed files.
pub(crate) struct Spares<D: Disk> {
    disk: Arc<D>,
    directory: PathBuf,
    options: WalOptions,
    /// Bytes of the next spare that is begun.
    file_bytes: u64,
    when_full: WhenFull,
    /// The zeroed files, with their sizes.
    ready: VecDeque<(PathBuf, u64)>,
    making: Option<SpareInProgress<D::File>>,
    retired: VecDeque<Retired<D::File>>,
    next: u64,
}

/// Prepares the spare files of a log that another thread writes.
pub struct SpareMaker<D: Disk> {
    spares: Arc<Mutex<Spares<D>>>,
}

impl<D: Disk> SpareMaker<D> {
    pub(crate) fn new(spares: Arc<Mutex<Spares<D>>>) -> Self {
        Self { spares }
    }

    /// Does a few milliseconds of work. An error does not affect the log until it needs a file.
    pub fn step(&self) -> Result<SpareProgress, DiskError> {
        lock(&self.spares).step()
    }

    /// Whether the next file is ready. If not, a writer that needs one waits for it.
    pub fn has_ready(&self) -> bool {
        !lock(&self.spares).ready.is_empty()
    }
}

/// Locks the spares, also after a panic elsewhere. That leaves the files as after a crash:
/// unfinished ones do not count as ready.
pub(super) fn lock<D: Disk>(spares: &Mutex<Spares<D>>) -> MutexGuard<'_, Spares<D>> {
    spares.lock().unwrap_or_else(PoisonError::into_inner)
}

struct SpareInProgress<F> {
    file: F,
    path: PathBuf,
    number: u64,
    bytes: u64,
    zeroed: u64,
}

/// A retired log file that is to be zeroed.
struct Retired<F> {
    file: Arc<F>,
    /// The file's number as a spare.
    number: u64,
    bytes: u64,
}

/// A zeroed file that is about to get a header and a name.
pub(crate) struct Blank<F> {
    pub(crate) file: F,
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
}

impl<D: Disk> Spares<D> {
    /// Finds the spare files of an earlier run: keeps complete ones and deletes the others.
    pub(crate) fn open(
        disk: Arc<D>,
        directory: &Path,
        options: WalOptions,
        when_full: WhenFull,
    ) -> Result<Self, DiskError> {
        let mut spares = Self {
            disk,
            directory: directory.to_owned(),
            options,
            file_bytes: options.first_file_bytes(),
            when_full,
            ready: VecDeque::new(),
            making: None,
            retired: VecDeque::new(),
            next: 1,
        };
        for found in names::spares(&*spares.disk, directory)? {
            spares.keep_or_delete(found)?;
        }
        Ok(spares)
    }

    fn keep_or_delete(&mut self, found: Spare) -> Result<(), DiskError> {
        let (number, path) = match found {
            Spare::Ready(number) => (number, names::ready_spare(&self.directory, number)),
            Spare::Making(number) => (number, names::unfinished_spare(&self.directory, number)),
        };
        self.next = self.next.max(number.saturating_add(1));
        let is_ready = matches!(found, Spare::Ready(_)) && self.ready.len() < SPARE_COUNT;
        if is_ready && let Some(bytes) = self.length_if_blank(&path)? {
            self.grow_to(bytes);
            self.ready.push_back((path, bytes));
            return Ok(());
        }
        self.disk.remove(&path)
    }

    /// The length of a spare file that is usable and still zero. Only its first block may have been
    /// written since: a header, by a process that ended before the rename.
    fn length_if_blank(&self, path: &Path) -> Result<Option<u64>, DiskError> {
        let file = self.disk.open(path, Access::Read)?;
        let bytes = file.length()?;
        let sizes = self.options.first_file_bytes()..=self.options.file_bytes;
        if !sizes.contains(&bytes) || !bytes.is_multiple_of(BLOCK_BYTES) {
            return Ok(None);
        }
        let mut block = vec![0; BLOCK];
        file.read_at(0, &mut block)?;
        Ok(all_zero(&block).then_some(bytes))
    }

    /// Makes later spares at least this large, within the largest size.
    pub(crate) fn grow_to(&mut self, bytes: u64) {
        self.file_bytes = self.file_bytes.max(bytes.min(self.options.file_bytes));
    }

    /// Does one step. A full disk is an error: the reserve is not for files that are not needed
    /// yet.
    pub(crate) fn step(&mut self) -> Result<SpareProgress, DiskError> {
        if self.ready.len() >= SPARE_COUNT {
            return self.drop_retired();
        }
        let spare = match self.making.take() {
            Some(spare) => spare,
            None => self.begin_spare()?,
        };
        let path = spare.path.clone();
        match self.zero_next_chunk(spare) {
            Ok(()) => Ok(SpareProgress::Working),
            Err(error) => {
                // Frees space on a full disk; a leftover name is removed at the next start.
                let _ = self.disk.remove(&path);
                Err(error)
            }
        }
    }

    /// Reuses a retired log file, or deletes it if there are enough spares. The caller makes that
    /// durable. The file is zeroed once no reader has it open.
    pub(crate) fn recycle(&mut self, path: &Path, file: Arc<D::File>) -> Result<(), DiskError> {
        let spare_count =
            self.ready.len() + usize::from(self.making.is_some()) + self.retired.len();
        if spare_count >= SPARE_COUNT || file.length()? != self.file_bytes {
            return self.disk.remove(path);
        }
        let number = self.take_number();
        self.disk
            .rename(path, &names::unfinished_spare(&self.directory, number))?;
        self.retired.push_back(Retired {
            file,
            number,
            bytes: self.file_bytes,
        });
        Ok(())
    }

    /// Frees space on a disk that is nearly full: deletes files that wait to be zeroed, and keeps
    /// the ready ones.
    pub(crate) fn delete_unfinished(&mut self) -> Result<SpareProgress, DiskError> {
        if self.making.is_none() && self.retired.is_empty() {
            return Ok(SpareProgress::Ready);
        }
        if let Some(spare) = self.making.take() {
            self.disk.remove(&spare.path)?;
        }
        self.drop_retired()?;
        self.disk.sync_dir(&self.directory)?;
        Ok(SpareProgress::Ready)
    }

    /// Deletes retired files that are not needed. Readers that have one open keep it.
    fn drop_retired(&mut self) -> Result<SpareProgress, DiskError> {
        while let Some(Retired { number, .. }) = self.retired.pop_front() {
            self.disk
                .remove(&names::unfinished_spare(&self.directory, number))?;
        }
        Ok(SpareProgress::Ready)
    }

    /// A retired file without readers.
    fn take_unused_retired(&mut self) -> Option<SpareInProgress<D::File>> {
        let Retired {
            file,
            number,
            bytes,
        } = self.retired.pop_front()?;
        match Arc::try_unwrap(file) {
            Ok(file) => {
                let path = names::unfinished_spare(&self.directory, number);
                Some(SpareInProgress {
                    file,
                    path,
                    number,
                    bytes,
                    zeroed: 0,
                })
            }
            Err(file) => {
                self.retired.push_back(Retired {
                    file,
                    number,
                    bytes,
                });
                None
            }
        }
    }

    fn take_number(&mut self) -> u64 {
        let number = self.next;
        self.next = self.next.saturating_add(1);
        number
    }

    fn begin_spare(&mut self) -> Result<SpareInProgress<D::File>, DiskError> {
        if let Some(spare) = self.take_unused_retired() {
            return Ok(spare);
        }
        let number = self.take_number();
        let path = names::unfinished_spare(&self.directory, number);
        let file = self.disk.create(&path)?;
        Ok(SpareInProgress {
            file,
            path,
            number,
            bytes: self.file_bytes,
            zeroed: 0,
        })
    }

    fn zero_next_chunk(&mut self, mut spare: SpareInProgress<D::File>) -> Result<(), DiskError> {
        let chunk_bytes = spare.bytes.saturating_sub(spare.zeroed).min(STEP_BYTES);
        spare
            .file
            .write_zeros_at(spare.zeroed, usize::try_from(chunk_bytes).unwrap_or(BLOCK))?;
        spare.file.sync_data()?;
        spare.zeroed = spare.zeroed.saturating_add(chunk_bytes);
        if spare.zeroed < spare.bytes {
            self.making = Some(spare);
            return Ok(());
        }
        let ready_path = names::ready_spare(&self.directory, spare.number);
        self.disk.rename(&spare.path, &ready_path)?;
        self.disk.sync_dir(&self.directory)?;
        self.ready.push_back((ready_path, spare.bytes));
        Ok(())
    }

    /// Hands out a zeroed file. Prepares one now if none is ready. On a full disk it takes the
    /// space of the reserve if the caller may use it, and then settles for a smaller file.
    pub(crate) fn take(&mut self) -> Result<Blank<D::File>, DiskError> {
        while self.ready.is_empty() {
            match self.step() {
                Err(error)
                    if error.is_full() && (self.spend_reserve()? || self.halve_spare_size()?) => {}
                step => drop(step?),
            }
        }
        let (path, bytes) = self.ready.pop_front().unwrap_or_default();
        let file = self.disk.open(&path, Access::ReadWrite)?;
        Ok(Blank { file, path, bytes })
    }

    /// Halves the size of later spares; `false` if it is the smallest already.
    fn halve_spare_size(&mut self) -> Result<bool, DiskError> {
        let half = (self.file_bytes / 2)
            .next_multiple_of(BLOCK_BYTES)
            .max(self.options.first_file_bytes());
        if self.file_bytes <= half {
            return Ok(false);
        }
        self.file_bytes = half;
        // The space of the spare that did not fit may be free only once its removal is durable.
        self.disk.sync_dir(&self.directory)?;
        Ok(true)
    }

    fn spend_reserve(&self) -> Result<bool, DiskError> {
        match (self.when_full, self.directory.parent()) {
            (WhenFull::SpendReserve, Some(data)) => reserve::spend(&*self.disk, data),
            (WhenFull::SpendReserve, None) | (WhenFull::Refuse, _) => Ok(false),
        }
    }
}

const _: () = assert!(STEP_BYTES.is_multiple_of(BLOCK_BYTES));
