//! Thread of the spool, which stores this host's observations until the log has them. It writes
//! them in groups, reads them back, and removes those that the log has.
//!
//! A disk error ends the process, as it does for the log. A full disk does not: the host continues,
//! observations that did not fit may be lost at a crash, and the log notes the gap at the next
//! start.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the spool's thread"
)]
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use log_format::disk::StdDisk;
use log_format::ids::OriginSequence;
use log_format::spool::{Spool, SpoolError, SpoolRecord};
use log_format::wal::SpareProgress;
use node::spool_worker::{SpoolOrder, SpoolWorker};
use node::{Input, Spooled};

use crate::runtime::inbox::{Inbox, InboxError};

/// After this time without commands the next file is prepared.
const IDLE_TIMEOUT: Duration = Duration::from_millis(50);
/// How often the free space is checked once all files are prepared.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of records in one group, which takes one write and one sync.
const MAX_GROUP_RECORDS: usize = 4_096;
/// How long to wait before retrying when the driver's inbox is full.
const INBOX_PAUSE: Duration = Duration::from_millis(5);

/// Sends commands to the thread, which ends when this is dropped.
pub(crate) struct SpoolHandle(Sender<SpoolOrder>);

impl SpoolHandle {
    /// Makes a record durable.
    pub(crate) fn append(&self, record: SpoolRecord) {
        self.send(SpoolOrder::Append(record));
    }

    /// Removes the records up to this number, because the log has them.
    pub(crate) fn remove_upto(&self, upto: OriginSequence) {
        self.send(SpoolOrder::Taken(upto));
    }

    /// Removes all records that the log has, including those in the current file. This is needed
    /// when old attack data is erased.
    pub(crate) fn purge_logged_records(&self) {
        self.send(SpoolOrder::LeaveBehind);
    }

    /// Reads records back.
    pub(crate) fn read(&self, from: OriginSequence, max_records: usize) {
        self.send(SpoolOrder::Read {
            from,
            most: max_records,
        });
    }

    fn send(&self, order: SpoolOrder) {
        let _ = self.0.send(order); // The thread ends with the process.
    }
}

pub(crate) fn start(spool: Spool<StdDisk>, inbox: Inbox) -> io::Result<SpoolHandle> {
    let (sender, orders) = channel();
    let worker = SpoolWorker::new(spool);
    std::thread::Builder::new()
        .name("spool".to_owned())
        .spawn(move || run(worker, &inbox, &orders))?;
    Ok(SpoolHandle(sender))
}

fn run(mut worker: SpoolWorker<StdDisk>, inbox: &Inbox, orders: &Receiver<SpoolOrder>) {
    let mut timeout = IDLE_TIMEOUT;
    loop {
        timeout = match orders.recv_timeout(timeout) {
            Ok(first) => {
                let group = std::iter::once(first).chain(orders.try_iter().take(MAX_GROUP_RECORDS));
                if let Err(error) = worker.carry_out(group, &mut |spooled| notify(inbox, &spooled))
                {
                    abort_process(&error);
                }
                IDLE_TIMEOUT
            }
            Err(RecvTimeoutError::Timeout) => match worker.prepare_spare() {
                Ok(SpareProgress::Working) => IDLE_TIMEOUT,
                // After an error, the file is made when it is needed.
                Ok(_) | Err(_) => SPACE_CHECK_INTERVAL,
            },
            Err(RecvTimeoutError::Disconnected) => return,
        };
    }
}

/// Sends an answer to the node. The node needs every answer, so this waits while its inbox is full.
fn notify(inbox: &Inbox, spooled: &Spooled) {
    while let Err(InboxError::Full) = inbox.offer(Input::Spooled(spooled.clone())) {
        std::thread::sleep(INBOX_PAUSE);
    }
}

/// Ends the process, since after a failed write the disk's content is unknown until the next start.
fn abort_process(error: &SpoolError) -> ! {
    tracing::error!(
        error = error as &dyn std::error::Error,
        "cannot write the spool; stopping the process"
    );
    std::process::abort();
}
