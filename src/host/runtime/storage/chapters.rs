//! Thread that seals chapters, erases old attack data, and fetches chapters that this host lacks.
//! It works in small steps, so that a busy host is not slowed down.
//!
//! ```text
//!  driver ──Seal, Count, Erase, Fetch──> thread ──Sealed, Counted, Fetched, FetchFailed──> inbox
//! ```

pub mod fetch;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use actuators::system;
use anyhow::anyhow;
use log_format::chapter::{self, ChapterError};
use log_format::disk::StdDisk;
use log_format::history::History;
use log_format::ids::{ChapterNumber, HostId};
use log_format::merkle::Hash;
use log_format::seal::Seal;
use log_format::wal::LogPosition;
use node::{CountOrder, Input, SealOrder, seal};
use tokio::runtime::Handle;

use self::fetch::Connected;
use crate::runtime::handle::HostHandle;
use crate::runtime::inbox::NotTaken;

/// Pause after a failure, such as a full disk.
const TRY_AGAIN: Duration = Duration::from_secs(5);
/// Entries between two pauses. Sealing a chapter of the usual size takes a second and a tenth of a
/// core.
const STEP: u32 = 256;
/// Length of such a pause.
const PAUSE: Duration = Duration::from_millis(2);

/// A job for the thread.
pub(crate) enum ChapterJob {
    /// Seal a chapter.
    Seal(Box<SealOrder>),
    /// Count a chapter's attacks.
    Count(CountOrder),
    /// Erase the attack data of all chapters up to this one.
    Erase(ChapterNumber),
    /// Fetch those chapters of these seals that this host lacks.
    Fetch {
        /// A host that has them.
        from: HostId,
        /// The log position that the seals cover.
        at: LogPosition,
        /// The hashes of the seals, from the first chapter on.
        seals: Vec<Hash>,
    },
}

/// Sends jobs to the thread. Few wait at once: one seal, one count, and an erasure for each
/// retention cut.
#[derive(Clone)]
pub(crate) struct ChapterHandle(Sender<ChapterJob>);

impl ChapterHandle {
    pub(crate) fn give(&self, order: ChapterJob) {
        let _ = self.0.send(order); // Without the thread the process is stopping.
    }
}

/// The thread's state.
struct ChapterWorker {
    host: Arc<HostHandle>,
    history: History<StdDisk>,
    tokio: Handle,
}

/// Starts the thread.
pub(crate) fn start(host: Arc<HostHandle>, tokio: Handle) -> std::io::Result<ChapterHandle> {
    let workshop = ChapterWorker { history: host.history(), host, tokio };
    let (orders, waiting) = channel();
    let run = move || {
        system::lower_priority();
        workshop.run(&waiting);
    };
    std::thread::Builder::new().name("chapters".to_owned()).spawn(run)?;
    Ok(ChapterHandle(orders))
}

/// Carries out jobs until all senders are gone. A failed job is repeated later, behind waiting
/// ones: on a full disk an erasure must come before a seal that needs the space.
fn work_off<T, E>(orders: &Receiver<T>, again: Duration, mut carry_out: impl FnMut(&T) -> Result<(), E>) {
    let mut failed = VecDeque::new();
    loop {
        let next = match failed.is_empty() {
            true => orders.recv().map_err(RecvTimeoutError::from),
            false => orders.recv_timeout(again),
        };
        let order = match next {
            Ok(order) => Some(order),
            Err(RecvTimeoutError::Timeout) => failed.pop_front(),
            Err(RecvTimeoutError::Disconnected) => return,
        };
        failed.extend(order.filter(|order| carry_out(order).is_err()));
    }
}

impl ChapterWorker {
    fn run(self, orders: &Receiver<ChapterJob>) {
        work_off(orders, TRY_AGAIN, |order| {
            self.do_one(order).inspect_err(|error| {
                let error: &dyn std::error::Error = error;
                tracing::error!(error, "a job on chapters failed; trying again");
            })
        });
    }

    fn do_one(&self, order: &ChapterJob) -> Result<(), ChapterError> {
        match order {
            ChapterJob::Seal(order) => {
                let log = (self.host.identity.cluster, &self.history);
                let seal = seal::seal(&StdDisk, &self.host.data, log, order, &mut gently())?;
                tracing::info!(%seal, "chapter sealed");
                self.notify(&|| Input::Sealed { seal: Box::new(seal.clone()) });
            }
            ChapterJob::Count(order) => {
                let counts = seal::count(&self.history, *order, &mut gently());
                // The leader asks again, so a failed count must not delay other jobs.
                let counts = counts.inspect_err(|error| {
                    let chapter = order.chapter;
                    tracing::error!(%chapter, error = %error, "cannot count a chapter's attacks");
                });
                let counts = counts.ok();
                self.notify(&|| Input::Counted { chapter: order.chapter, counts: counts.clone() });
            }
            ChapterJob::Erase(upto) => {
                let chapters = chapter::erase(&StdDisk, &self.host.data, *upto)?;
                tracing::info!(%upto, chapters, "attack data erased");
            }
            ChapterJob::Fetch { from, at, seals } => {
                let index = at.index;
                match self.fetch(*from, seals) {
                    Ok(seals) => {
                        tracing::info!(%from, %at, chapters = seals.len(), "chapters fetched");
                        self.notify(&|| Input::Fetched { index, seals: seals.clone() });
                    }
                    Err(error) => {
                        tracing::warn!(%from, %at, error = format!("{error:#}"), "cannot fetch chapters");
                        self.notify(&|| Input::FetchFailed { index });
                    }
                }
            }
        }
        Ok(())
    }

    /// Fetches missing chapters from the first host that has them. Returns all seals.
    fn fetch(&self, from: HostId, hashes: &[Hash]) -> anyhow::Result<Vec<Seal>> {
        let known = self.host.peers();
        let mut fetched = Err(anyhow!("host {from} has no known address"));
        // The leader may have joined while this host was offline; then its address is unknown.
        let first = known.get_key_value(&from);
        for (from, address) in first.into_iter().chain(known.iter().filter(|(host, _)| **host != from)) {
            fetched = self.fetch_from(*from, *address, hashes);
            if fetched.is_ok() {
                break;
            }
        }
        fetched
    }

    /// Fetches missing chapters one by one, and checks each against its seal. Returns all seals.
    fn fetch_from(&self, from: HostId, address: SocketAddr, hashes: &[Hash]) -> anyhow::Result<Vec<Seal>> {
        let client = self.tokio.block_on(self.host.connect(from, address))?;
        let mut donor = Connected { client, tokio: self.tokio.clone() };
        let mut seals: Vec<Seal> = Vec::new();
        for hash in hashes {
            seals.push(seal::fetch::chapter((&StdDisk, &self.host.data), &mut donor, *hash, seals.last())?);
        }
        Ok(seals)
    }

    /// Informs the driver; waits while its inbox is full.
    fn notify(&self, input: &dyn Fn() -> Input) {
        while let Err(NotTaken::Full) = self.host.inbox.offer(input()) {
            std::thread::park_timeout(PAUSE);
        }
    }
}

/// Pauses after every [`STEP`] calls.
fn gently() -> impl FnMut() {
    let mut steps = 0;
    move || {
        steps += 1;
        if steps % STEP == 0 {
            std::thread::park_timeout(PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_jobs_wait_behind_later_ones() {
        let (sender, orders) = channel();
        ["seal", "erase", "erase more"].iter().for_each(|order| sender.send(*order).unwrap());
        let mut sender = Some(sender);
        let mut tried = Vec::new();
        work_off(&orders, Duration::ZERO, |order| {
            tried.push(*order);
            match *order {
                // The disk is full until data was erased.
                "seal" if !tried.contains(&"erase") => Err(()),
                "seal" => {
                    sender.take();
                    Ok(())
                }
                _ => Ok(()),
            }
        });
        assert_eq!(tried, ["seal", "erase", "erase more", "seal"]);
    }
}
