//! Shortens a log: retires whole files whose entries are kept elsewhere, and restarts the log after
//! a snapshot.
//!
//! ```text
//!  oldest file ──> renamed to a spare in the making, directory synced ──> forgotten by readers ──> zeroed in the background
//!                  (or removed, if there are spares enough)
//! ```
//!
//! Files are retired one at a time, the oldest first, each durably: a crash leaves a log without a
//! gap. A file is zeroed only once no reader of this process holds it. Half-zeroed files are
//! deleted at the next start.

use std::sync::Arc;

use super::batch;
use super::index::RetireLimits;
use super::{
    AppendError, Batch, ConfState, Current, Durability, HardState, Health, LogPosition, Wal, cuts,
    names, rename_into_place, spares,
};
use crate::disk::{Disk, DiskError, DiskFile};
use crate::ids::{BatchNumber, LogIndex};

impl<D: Disk> Wal<D> {
    /// Retires whole files whose entries all lie below an index, and returns how many. The entries
    /// must be durable elsewhere or no longer needed; reading them then fails with
    /// [`ReadError::Compacted`](super::ReadError::Compacted).
    ///
    /// A file stays while later ones could not stand alone: they need a batch for the hard state,
    /// and the next one's base must be committed. After an error the log is poisoned, as after a
    /// failed append.
    pub fn retire(&mut self, below: LogIndex) -> Result<u64, AppendError> {
        self.refuse_poisoned()?;
        let retired = self.retire_files(below);
        self.poison_on_error(retired)
    }

    /// Replaces the whole log: it restarts after a snapshot's position, with the snapshot's
    /// members. Durable when it returns; a crash before that leaves the old log or the new one.
    /// Batch numbers continue.
    ///
    /// `hard_state` becomes durable with it; its commit index must be the position's index. After
    /// an error of the disk the log is poisoned.
    pub fn reset(
        &mut self,
        position: LogPosition,
        conf_state: &ConfState,
        hard_state: HardState,
    ) -> Result<(), AppendError> {
        self.refuse_poisoned()?;
        self.check_reset(position, conf_state, &hard_state)?;
        let result = self.restart_log(position, conf_state, hard_state);
        self.poison_on_error(result)
    }

    /// Starts a new file if the current one has entries up to an index. Only whole files can be
    /// retired, so this separates entries that will be erased from later ones. Copies of data that
    /// was cut off are deleted too. After an error the log is poisoned.
    pub fn start_new_file_after(&mut self, index: LogIndex) -> Result<(), AppendError> {
        self.refuse_poisoned()?;
        if self.left_behind < index {
            self.left_behind = index;
            let deleted = cuts::delete_copies_upto(&*self.disk, &self.directory, index);
            self.poison_on_error(deleted)?;
        }
        if index <= self.current.base || self.index_mut().last().index <= self.current.base {
            return Ok(());
        }
        #[cfg(bug = "nothing_left_behind")]
        if crate::planted::is_on("nothing_left_behind") {
            return Ok(());
        }
        let result = self
            .roll_to_new_file(self.current.file_bytes)
            .and_then(|()| {
                let hard_state = self.hard_state;
                let hard_state_only = Batch {
                    hard_state,
                    entries: &[],
                    conf_state: None,
                    durability: Durability::Sync,
                };
                self.write_batch(&hard_state_only).map(drop)
            });
        self.poison_on_error(result)
    }

    /// Retires files of a log that a snapshot replaced before a crash.
    pub(super) fn retire_replaced_files(&mut self) -> Result<(), DiskError> {
        self.retire_files(LogIndex::default()).map(drop)
    }

    pub(super) fn refuse_poisoned(&self) -> Result<(), AppendError> {
        match self.health {
            Health::Sound => Ok(()),
            Health::Poisoned => Err(AppendError::Poisoned),
        }
    }

    fn poison_on_error<T>(&mut self, result: Result<T, DiskError>) -> Result<T, AppendError> {
        result.map_err(|source| {
            self.health = Health::Poisoned;
            AppendError::Disk { source }
        })
    }

    fn retire_files(&mut self, below: LogIndex) -> Result<u64, DiskError> {
        let limits = RetireLimits {
            below,
            commit: self.hard_state.commit,
            next: self.current.next,
        };
        let mut files = 0;
        loop {
            let index = self.index_mut();
            let (Some(oldest), Some(file)) = (index.retirable_file(&limits), index.oldest_file())
            else {
                return Ok(files);
            };
            drop(index);
            spares::lock(&self.spares).recycle(&names::log_file(&self.directory, oldest), file)?;
            self.disk.sync_dir(&self.directory)?;
            self.index_mut().retire_oldest_file();
            files += 1;
        }
    }

    fn check_reset(
        &self,
        position: LogPosition,
        conf_state: &ConfState,
        hard_state: &HardState,
    ) -> Result<(), AppendError> {
        if !conf_state.is_canonical() {
            return Err(AppendError::Members);
        }
        let is_older = hard_state.term < self.hard_state.term
            || hard_state.term < position.term
            || position.index < self.hard_state.commit;
        if is_older {
            return Err(AppendError::Backwards);
        }
        if hard_state.commit != position.index {
            return Err(AppendError::Snapshot {
                position,
                commit: hard_state.commit,
            });
        }
        Ok(())
    }

    /// The new file gets its header and a batch with the hard state before it is renamed. The
    /// header is durable first: a spare file whose first block is zero must be blank.
    fn restart_log(
        &mut self,
        position: LogPosition,
        conf_state: &ConfState,
        hard_state: HardState,
    ) -> Result<(), DiskError> {
        let blank = spares::lock(&self.spares).take()?;
        let header = self.next_header(position, conf_state.clone(), blank.bytes);
        let number = header.first_batch;
        let hard_state_only = Batch {
            hard_state,
            entries: &[],
            conf_state: None,
            durability: Durability::Sync,
        };
        let mut batch_header = batch::encode(&mut self.buffer, &hard_state_only);
        batch::write_header(&mut self.buffer, &mut batch_header, header.nonce, number);
        blank.file.write_at(0, &header.encode())?;
        blank.file.sync_data()?;
        blank.file.write_at(super::BLOCK_BYTES, &self.buffer)?;
        blank.file.sync_data()?;
        let file = rename_into_place(&*self.disk, &self.directory, blank, header.sequence)?;
        let mut index = self.index_mut();
        index.restart(position, header.sequence);
        index.add_file(&header, Arc::clone(&file));
        drop(index);
        self.current = Current::at_start(file, &header);
        self.current.offset = self
            .current
            .offset
            .saturating_add(batch_header.padded_bytes());
        self.current.next = BatchNumber::new(number.get().saturating_add(1));
        self.current.last_crc = batch_header.header_crc;
        self.hard_state = hard_state;
        self.conf_state.clone_from(conf_state);
        self.retire_replaced_files()
    }
}
