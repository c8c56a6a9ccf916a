//! Carries out batches of requests to the spool: the work behind
//! [`Output::Spool`](crate::Output::Spool) and the other outputs for the spool, for a background
//! thread or the simulator.

use log_format::disk::{Disk, DiskError};
use log_format::ids::OriginSequence;
use log_format::spool::{Spool, SpoolError, SpoolRecord};
use log_format::wal::SpareProgress;

use crate::Spooled;

/// A request to the spool. The node limits how many records wait.
#[derive(Debug)]
pub enum SpoolOrder {
    /// Make a record durable.
    Append(SpoolRecord),
    /// Remove the records up to this number.
    Taken(OriginSequence),
    /// Remove all records that the log has, even from the file that is being written, because old
    /// attack data is being erased.
    LeaveBehind,
    Read {
        /// The number of the first record to read.
        from: OriginSequence,
        /// The maximum number of records.
        most: usize,
    },
}

pub struct SpoolWorker<D: Disk> {
    spool: Spool<D>,
    /// The number of the last observation that the log has.
    taken: OriginSequence,
    /// Whether the spool is full, so that this is logged once and not for every record.
    is_full: bool,
}

impl<D: Disk> SpoolWorker<D> {
    pub fn new(spool: Spool<D>) -> Self {
        Self {
            spool,
            taken: OriginSequence::default(),
            is_full: false,
        }
    }

    /// The number of the last observation in the spool.
    pub fn last(&self) -> OriginSequence {
        self.spool.last()
    }

    /// Carries out the pending requests. All records are appended with one write and one sync,
    /// unless a read comes between them. `answer` receives the answers for the node. After an error
    /// the contents of the disk are unknown, and the process must end.
    pub fn carry_out(
        &mut self,
        orders: impl IntoIterator<Item = SpoolOrder>,
        answer: &mut dyn FnMut(Spooled),
    ) -> Result<(), SpoolError> {
        let mut records = Vec::new();
        for order in orders {
            match order {
                SpoolOrder::Append(record) => records.push(record),
                // This request does not end the batch. Under load one comes between any two
                // records, and each record would then cost a sync.
                SpoolOrder::Taken(upto) => self.taken = self.taken.max(upto),
                SpoolOrder::LeaveBehind => {
                    self.append(&std::mem::take(&mut records), answer)?;
                    self.spool.close_file();
                }
                // A read returns all records that were appended before it, and none that came
                // later.
                SpoolOrder::Read {
                    from,
                    most: max_records,
                } => {
                    self.append(&std::mem::take(&mut records), answer)?;
                    self.read(from, max_records, answer)?;
                }
            }
        }
        self.append(&records, answer)?;
        self.free_logged_records()
    }

    /// Prepares the next spool file. Call this while the thread is idle.
    pub fn prepare_spare(&mut self) -> Result<SpareProgress, DiskError> {
        self.spool.prepare_spare()
    }

    /// Frees the space of the records that the log has.
    fn free_logged_records(&mut self) -> Result<(), SpoolError> {
        self.spool.acknowledge(self.taken).map(drop)
    }

    fn append(
        &mut self,
        records: &[SpoolRecord],
        answer: &mut dyn FnMut(Spooled),
    ) -> Result<(), SpoolError> {
        let Some(last) = records.last() else {
            return Ok(());
        };
        self.free_logged_records()?;
        match self.spool.append(records) {
            Ok(dropped) => {
                for gap in dropped {
                    tracing::warn!(from = %gap.from, to = %gap.to, "the spool is full: the oldest observations of attacks are dropped");
                }
                self.is_full = false;
            }
            Err(
                error @ (SpoolError::NoFile { .. }
                | SpoolError::Low { .. }
                | SpoolError::Full { .. }
                | SpoolError::TooLarge { .. }),
            ) => {
                if !std::mem::replace(&mut self.is_full, true) {
                    tracing::error!(
                        error = &error as &dyn std::error::Error,
                        "observations are kept in memory only; make room on the disk"
                    );
                }
            }
            Err(error) => return Err(error),
        }
        answer(Spooled::Durable {
            upto: last.sequence,
            count: records.len() as u64,
        });
        Ok(())
    }

    /// Reads records back. Unreadable ranges become gaps among the items. Any other error must not
    /// look like the end: the node would report everything after it as lost, and the spool would
    /// remove records that can be read after a restart.
    fn read(
        &mut self,
        from: OriginSequence,
        max_records: usize,
        answer: &mut dyn FnMut(Spooled),
    ) -> Result<(), SpoolError> {
        let mut items = Vec::new();
        let mut is_end = true;
        for item in self.spool.pending(from) {
            if items.len() == max_records {
                is_end = false;
                break;
            }
            items.push(item.map_err(|source| SpoolError::Read { source })?);
        }
        answer(Spooled::Read { items, is_end });
        Ok(())
    }
}

#[cfg(test)]
#[path = "spool_worker_tests.rs"]
mod tests;
