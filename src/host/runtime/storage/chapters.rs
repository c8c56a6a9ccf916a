//! Thread that seals chapters, saves states, erases old attack data, and fetches what this host
//! lacks. It works in small steps, so that a busy host is not slowed down.
//!
//! ```text
//!  driver ──Seal, Count, Erase, Fetch, Housekeeping──> thread ──their answers──> inbox
//! ```

pub mod fetch;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use actuators::system;
use anyhow::anyhow;
use log_format::chapter::{self, ChapterError};
use log_format::disk::StdDisk;
use log_format::history::History;
use log_format::ids::HostId;
use log_format::seal::Seal;
use node::seal::fetch::{FetchOrder, Fetcher, RepairSource};
use node::seal::repair::RepairSources;
use node::state::{Housekeeping, HousekeepingContext, HousekeepingResult, SaveOrder};
use node::{CountOrder, EraseOrder, Input, SealOrder, seal};
use tokio::runtime::Handle;

use self::fetch::Connected;
use super::checkpoints::CheckpointHandle;
use crate::runtime::handle::HostHandle;

/// Pause after a failure, such as a full disk.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// How many entries are processed between two pauses. Sealing a chapter of the usual size takes a
/// second and a tenth of a core.
const ENTRIES_PER_PAUSE: u32 = 256;
/// The pause after every `ENTRIES_PER_PAUSE` entries.
const PAUSE: Duration = Duration::from_millis(2);

pub(crate) enum ChapterRequest {
    Seal(Box<SealOrder>),
    Count(CountOrder),
    Erase(EraseOrder),
    /// Fetch the chapters of a snapshot.
    Fetch(FetchOrder),
    /// Work on saved states or old chapters.
    Housekeeping(Housekeeping),
}

/// Sends requests to the chapter thread. The queue stays short: one request of each kind, and an
/// erasure for each retention cut.
#[derive(Clone)]
pub(crate) struct ChapterHandle(Sender<ChapterRequest>);

impl ChapterHandle {
    pub(crate) fn submit(&self, order: ChapterRequest) {
        let _ = self.0.send(order); // Without the thread the process is stopping.
    }
}

struct ChapterWorker {
    host: Arc<HostHandle>,
    history: History<StdDisk>,
    checkpoints: CheckpointHandle,
    tokio: Handle,
}

pub(crate) fn start(
    host: Arc<HostHandle>,
    checkpoints: CheckpointHandle,
    tokio: Handle,
) -> std::io::Result<ChapterHandle> {
    let worker = ChapterWorker {
        history: host.history(),
        host,
        checkpoints,
        tokio,
    };
    let (orders, receiver) = channel();
    let run = move || {
        system::lower_priority();
        worker.run(&receiver);
    };
    std::thread::Builder::new()
        .name("chapters".to_owned())
        .spawn(run)?;
    Ok(ChapterHandle(orders))
}

/// Carries out requests until all senders are gone. A failed request is repeated after the waiting
/// ones, because on a full disk an erasure must come before a seal that needs the space.
fn process_queue<T, E>(
    orders: &Receiver<T>,
    retry_delay: Duration,
    mut execute: impl FnMut(&T) -> Result<(), E>,
) {
    let mut failed = VecDeque::new();
    loop {
        let next = match failed.is_empty() {
            true => orders.recv().map_err(RecvTimeoutError::from),
            false => orders.recv_timeout(retry_delay),
        };
        let order = match next {
            Ok(order) => Some(order),
            Err(RecvTimeoutError::Timeout) => failed.pop_front(),
            Err(RecvTimeoutError::Disconnected) => return,
        };
        failed.extend(order.filter(|order| execute(order).is_err()));
    }
}

impl ChapterWorker {
    fn run(self, orders: &Receiver<ChapterRequest>) {
        process_queue(orders, RETRY_DELAY, |order| {
            self.execute_request(order).inspect_err(|error| {
                let error: &dyn std::error::Error = error;
                tracing::error!(error, "a job on chapters failed; trying again");
            })
        });
    }

    fn execute_request(&self, order: &ChapterRequest) -> Result<(), ChapterError> {
        match order {
            ChapterRequest::Seal(order) => {
                let seal = seal::seal(
                    &StdDisk,
                    &self.host.data,
                    self.host.identity.cluster,
                    &self.history,
                    order,
                    &mut throttle(),
                )?;
                tracing::info!(%seal, "chapter sealed");
                self.host.inbox.deliver_result(Input::Sealed {
                    seal: Box::new(seal),
                });
            }
            ChapterRequest::Count(order) => {
                let counts = seal::count_attacks(&self.history, *order, &mut throttle());
                // The leader asks again, so a failed count must not delay other requests.
                let counts = counts.inspect_err(|error| {
                    let chapter = order.chapter;
                    tracing::error!(%chapter, error = %error, "cannot count a chapter's attacks");
                });
                self.host.inbox.deliver_result(Input::Counted {
                    chapter: order.chapter,
                    counts: counts.ok(),
                });
            }
            ChapterRequest::Erase(order) => {
                let erased = order.carry_out(&StdDisk, &self.host.data);
                self.host.state.set_log_trouble(
                    "erase",
                    erased.as_ref().err().map(|error| format!("erase: {error}")),
                );
                let chapters = erased?;
                tracing::info!(upto = %order.upto, chapters, "attack data erased");
            }
            ChapterRequest::Fetch(order) => {
                let from = order.from;
                let at = order.at;
                let fetched = self.fetch(order);
                match &fetched {
                    Ok(_) => {
                        tracing::info!(%from, %at, chapters = order.seals.len(), "chapters fetched")
                    }
                    Err(error) => {
                        tracing::warn!(%from, %at, error = format!("{error:#}"), "cannot fetch chapters")
                    }
                }
                self.host
                    .inbox
                    .deliver_result(fetched.unwrap_or(Input::FetchFailed { index: at.index }));
            }
            ChapterRequest::Housekeeping(housekeeping) => self.do_housekeeping(housekeeping),
        }
        Ok(())
    }

    /// Does one piece of housekeeping. If it fails, the node requests it again.
    fn do_housekeeping(&self, housekeeping: &Housekeeping) {
        if matches!(housekeeping, Housekeeping::Mend(None)) {
            self.publish_missing_chapter_count();
        }
        let live_parts = self.host.views().attacks.parts();
        let repair_sources = &mut OtherHosts {
            worker: self,
            first: None,
        };
        let HousekeepingResult { answer, result } = housekeeping.run(&mut HousekeepingContext {
            history: &self.history,
            repair_sources,
            held: &live_parts,
            pause: &mut throttle(),
        });
        if matches!(housekeeping, Housekeeping::Mend(_)) {
            self.publish_missing_chapter_count();
        }
        let trouble = result.err().map(|error| format!("{error:#}"));
        match (&trouble, housekeeping) {
            (Some(error), _) => tracing::warn!(error, "work on the log failed"),
            (
                None,
                Housekeeping::Save(SaveOrder {
                    chapter,
                    agreed: Some(_),
                    ..
                }),
            ) => {
                tracing::error!(%chapter, "DIVERGED: this host's saved state differed from the others'; it now has theirs");
                self.checkpoints.rebuild(&self.host.state);
            }
            (None, Housekeeping::Save(order)) => {
                tracing::debug!(chapter = %order.chapter, "the state is saved")
            }
            (None, Housekeeping::Tidy(..) | Housekeeping::Mend(_)) => {}
        }
        let kind = match housekeeping {
            Housekeeping::Save(_) => "save",
            Housekeeping::Tidy(..) => "tidy",
            Housekeeping::Mend(_) => "mend",
        };
        self.host.state.set_log_trouble(kind, trouble);
        if let Some(answer) = answer {
            self.host.inbox.deliver_result(answer);
        }
    }

    /// Publishes how many old chapters this host has yet to fetch.
    fn publish_missing_chapter_count(&self) {
        let is_awaited = |seal: &&Seal| {
            matches!(
                chapter::has_only_seal(&StdDisk, &self.host.data, seal.chapter),
                Ok(true)
            )
        };
        let chapters = self
            .history
            .seals()
            .unwrap_or_default()
            .iter()
            .filter(is_awaited)
            .count();
        if self
            .host
            .state
            .awaited_chapters
            .swap(chapters, Ordering::Relaxed)
            < chapters
        {
            tracing::info!(chapters, "fetching old chapters in the background");
        }
    }

    /// Fetches a snapshot from the first host that has it.
    fn fetch(&self, order: &FetchOrder) -> anyhow::Result<Input> {
        let mut fetcher = Fetcher::default();
        let mut failure = anyhow!("no other host answers");
        for mut repair_source in (OtherHosts {
            worker: self,
            first: Some(order.from),
        })
        .each()
        {
            failure = loop {
                match fetcher.step(&self.history, order, &mut *repair_source) {
                    Ok(Some(fetched)) => return Ok(fetched),
                    Ok(None) => {}
                    Err(error) => break error,
                }
            };
        }
        Err(failure)
    }
}

/// The other hosts that can be reached.
struct OtherHosts<'a> {
    worker: &'a ChapterWorker,
    /// The host that is asked first. Its address is unknown if it joined while this host was
    /// offline.
    first: Option<HostId>,
}

impl RepairSources for OtherHosts<'_> {
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_> {
        let ChapterWorker { host, tokio, .. } = self.worker;
        let mut peers = Vec::from_iter(host.peers());
        peers.sort_by_key(|(peer, _)| Some(*peer) != self.first);
        Box::new(peers.into_iter().filter_map(|(peer, address)| {
            let connected = tokio.block_on(host.connect(peer, address));
            let warn = |error| tracing::warn!(%peer, error = format!("{error:#}"), "cannot connect to peer");
            let repair_source: Box<dyn RepairSource> =
                Box::new(Connected { client: connected.map_err(warn).ok()?, tokio: tokio.clone() });
            Some(repair_source)
        }))
    }
}

/// Returns a closure that sleeps after every [`ENTRIES_PER_PAUSE`] calls.
fn throttle() -> impl FnMut() {
    let mut steps = 0;
    move || {
        steps += 1;
        if steps % ENTRIES_PER_PAUSE == 0 {
            std::thread::park_timeout(PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_requests_wait_behind_later_ones() {
        let (sender, orders) = channel();
        for order in ["seal", "erase", "erase more"].iter() {
            sender.send(*order).unwrap();
        }
        let mut sender = Some(sender);
        let mut tried = Vec::new();
        process_queue(&orders, Duration::ZERO, |order| {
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
