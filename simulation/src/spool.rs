//! Replaces the spool's thread (`palisade::runtime::storage::spool`). It does the same work on
//! groups of orders, with the production spool on the host's disk in memory.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use log_format::disk::MemoryDisk;
use log_format::ids::OriginSequence;
use log_format::reserve::SpaceLimits;
use log_format::spool::{Spool, SpoolError, SpoolOptions, SpoolRecord, SpoolSetup};
use log_format::time::Timestamp;
use log_format::wal::{FileStamp, WalIdentity};
use node::spool_worker::{SpoolOrder, SpoolWorker};
use node::{Spooled, sequence_before_start};

use crate::prng::Prng;

/// Small files, so that a run uses several. The largest report fits into one.
const FILE_BYTES: u64 = 64 << 10;
/// Maximum size of a group, as in the thread.
const MAX_GROUP_ORDERS: usize = 4_096;

/// Steps until two spare files are ready and surplus ones are removed.
const SPARE_STEPS: u32 = 3;

/// Result of a group of orders.
pub(crate) struct Finished {
    /// Reports to the node.
    pub(crate) reports: Vec<Spooled>,
    /// Records that are on the disk now.
    pub(crate) durable: Vec<SpoolRecord>,
    /// Records for which the spool had no space.
    pub(crate) refused: Vec<SpoolRecord>,
    /// The error that ends the process.
    pub(crate) result: Result<(), SpoolError>,
}

/// The spool of a host, and the queued orders.
#[derive(Default)]
pub(crate) struct SpoolThread {
    worker: Option<SpoolWorker<MemoryDisk>>,
    queue: VecDeque<SpoolOrder>,
    in_flight: Option<Vec<SpoolOrder>>,
}

impl SpoolThread {
    /// Opens the spool in a data directory after its log was opened. Returns the last number in it.
    pub(crate) fn open(
        &mut self,
        disk: &MemoryDisk,
        data: &Path,
        identity: WalIdentity,
        bound_bytes: u64,
        start: u32,
        mut prng: Prng,
    ) -> Result<Option<OriginSequence>, SpoolError> {
        let stamps = move || FileStamp {
            nonce: prng.next(),
            created_at: Timestamp::ZERO,
        };
        let options = SpoolOptions {
            file_bytes: FILE_BYTES,
            bound_bytes,
        };
        let given_upto = sequence_before_start(start);
        let limits = SpaceLimits::NONE;
        let setup = SpoolSetup {
            identity,
            options,
            given_upto,
            limits,
            stamps: Box::new(stamps),
        };
        let (spool, found) = Spool::open(Arc::new(disk.clone()), data, setup)?;
        self.worker = Some(SpoolWorker::new(spool));
        Ok(found.last)
    }

    pub(crate) fn enqueue(&mut self, order: SpoolOrder) {
        self.queue.push_back(order);
    }

    /// Whether orders are queued and the thread is free.
    pub(crate) fn wants_to_work(&self) -> bool {
        self.in_flight.is_none() && !self.queue.is_empty()
    }

    /// Starts with the queued orders. Records after a read are written on their own.
    pub(crate) fn start_group(&mut self) {
        let mut has_seen_read = false;
        let belongs_to_group = |order: &&SpoolOrder| {
            has_seen_read |= matches!(order, SpoolOrder::LeaveBehind | SpoolOrder::Read { .. });
            !(has_seen_read && matches!(order, SpoolOrder::Append(_)))
        };
        let group_len = self
            .queue
            .iter()
            .take(MAX_GROUP_ORDERS)
            .take_while(belongs_to_group)
            .count();
        self.in_flight = Some(self.queue.drain(..group_len).collect());
    }

    /// Completes the current work.
    pub(crate) fn finish(&mut self) -> Finished {
        let mut reports = Vec::new();
        let mut durable = Vec::new();
        let mut refused = Vec::new();
        let (Some(worker), Some(orders)) = (&mut self.worker, self.in_flight.take()) else {
            return Finished {
                reports,
                durable,
                refused,
                result: Ok(()),
            };
        };
        let records = orders.iter().filter_map(|order| match order {
            SpoolOrder::Append(record) => Some(record.clone()),
            SpoolOrder::Taken(_) | SpoolOrder::LeaveBehind | SpoolOrder::Read { .. } => None,
        });
        let records: Vec<SpoolRecord> = records.collect();
        let result = worker.carry_out(orders, &mut |answer| reports.push(answer));
        // After an error there is no report. If there was space for only some records, these are
        // written.
        if result.is_ok() {
            (durable, refused) = records
                .into_iter()
                .partition(|record| record.sequence <= worker.last());
        }
        Finished {
            reports,
            durable,
            refused,
            result,
        }
    }

    /// Prepares spare files. Errors there do not affect the spool.
    pub(crate) fn prepare_spare(&mut self) {
        if self.in_flight.is_none()
            && let Some(worker) = self.worker.as_mut()
        {
            for _ in 0..SPARE_STEPS {
                let _ = worker.prepare_spare();
            }
        }
    }

    /// Handles the end of the process: completes the current work as far as the disk allows,
    /// without a report.
    pub(crate) fn end(&mut self) {
        let _ = self.finish();
        self.worker = None;
        self.queue.clear();
    }
}
