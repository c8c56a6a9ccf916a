//! Replaces the thread that seals and erases chapters (`palisade::runtime::storage::chapters`). It
//! does the same work on the host's disk in memory, one order at a time, and fetches chapters of
//! other hosts one at a time.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;

use consensus::rt::bulk::{BulkError, FilePart};
use log_format::chapter::ChapterError;
use log_format::disk::MemoryDisk;
use log_format::history::History;
use log_format::ids::{ChapterNumber, ClusterId, HostId};
use node::seal::fetch::{self, FetchOrder, Fetcher, RepairSource};
use node::state::{Housekeeping, HousekeepingContext};
use node::{CountOrder, EraseOrder, Input, SealOrder};

use crate::repair_sources::OtherHosts;

/// Size of a response from another host, small enough to split files.
const PART_BYTES: usize = 4 << 10;

#[derive(Debug, Clone)]
pub(crate) enum ChapterOrder {
    Seal(Box<SealOrder>),
    /// Count the attacks in a chapter.
    Count(CountOrder),
    Erase(EraseOrder),
    /// Fetch the chapters that a snapshot covers from another host.
    Fetch(FetchOrder),
    /// Work on saved states or old chapters.
    Chore(Housekeeping),
}

/// The disk of another host, if it can be reached.
#[derive(Clone)]
pub(crate) struct PeerDisk {
    pub(crate) host: HostId,
    pub(crate) disk: MemoryDisk,
    pub(crate) data: PathBuf,
}

impl RepairSource for PeerDisk {
    fn host(&self) -> HostId {
        self.host
    }

    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        let part = fetch::read_file_part(&self.disk, &self.data, chapter, name, offset, PART_BYTES);
        part.map_err(|reason| BulkError::Refused {
            host: self.host,
            reason,
        })
    }
}

/// Progress of the current work.
#[expect(
    clippy::large_enum_variant,
    reason = "it is returned, and never stored"
)]
pub(crate) enum Progress {
    Working,
    /// The work is done, with an input for the node if there is one.
    Done(Option<Input>),
}

/// The data that the thread works on.
struct WorkerContext {
    disk: MemoryDisk,
    data: PathBuf,
    cluster: ClusterId,
    history: History<MemoryDisk>,
}

/// The chapters of a host, and the queued orders.
#[derive(Default)]
pub(crate) struct ChapterWorker {
    context: Option<WorkerContext>,
    queue: VecDeque<ChapterOrder>,
    in_flight: Option<ChapterOrder>,
    /// The data that a fetch has received so far.
    fetcher: Fetcher,
    /// The host that provides chapters.
    provider: Option<PeerDisk>,
    /// Hosts that could not provide the chapters, so that the next host is asked.
    failed_providers: BTreeSet<HostId>,
}

impl ChapterWorker {
    /// Starts the work on a host's chapters.
    pub(crate) fn open(
        &mut self,
        disk: MemoryDisk,
        data: PathBuf,
        cluster: ClusterId,
        history: History<MemoryDisk>,
    ) {
        self.context = Some(WorkerContext {
            disk,
            data,
            cluster,
            history,
        });
    }

    /// The host's whole log.
    pub(crate) fn history(&self) -> Option<&History<MemoryDisk>> {
        self.context.as_ref().map(|context| &context.history)
    }

    pub(crate) fn enqueue(&mut self, order: ChapterOrder) {
        self.queue.push_back(order);
    }

    /// Whether there is neither a queued order nor current work.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.queue.is_empty()
    }

    /// The host that provides chapters at present.
    pub(crate) fn fetches_from(&self) -> Option<HostId> {
        if let Some(ChapterOrder::Fetch(order)) = &self.in_flight {
            Some(order.from)
        } else {
            None
        }
    }

    /// Whether the current work checks all chapters and states.
    pub(crate) fn checks_all(&self) -> bool {
        matches!(
            self.in_flight,
            Some(ChapterOrder::Chore(Housekeeping::Mend(None)))
        )
    }

    /// Whether the current work may ask any other host.
    pub(crate) fn has_housekeeping(&self) -> bool {
        matches!(self.in_flight, Some(ChapterOrder::Chore(_)))
    }

    /// Whether this host has already failed to provide the chapters.
    pub(crate) fn was_refused_by(&self, host: HostId) -> bool {
        self.failed_providers.contains(&host)
    }

    /// Sets the host that provides chapters; `None` if it cannot be reached.
    pub(crate) fn set_provider(&mut self, other: Option<PeerDisk>) {
        self.provider = other;
    }

    /// Starts the next order if there is no current one. Returns whether there is current work now.
    pub(crate) fn start_next_order(&mut self) -> bool {
        let is_free = self.in_flight.is_none();
        if is_free {
            self.in_flight = self.queue.pop_front();
            self.fetcher = Fetcher::default();
            self.failed_providers.clear();
        }
        is_free && self.in_flight.is_some()
    }

    /// Completes the current step. A step that fails is repeated later.
    pub(crate) fn finish_step(
        &mut self,
        repair_sources: &mut OtherHosts,
    ) -> Result<Progress, ChapterError> {
        let (Some(context), Some(order)) = (&self.context, &self.in_flight) else {
            return Ok(Progress::Done(None));
        };
        let progress = match order {
            ChapterOrder::Fetch(order) => match &mut self.provider {
                None => Progress::Done(Some(Input::FetchFailed {
                    index: order.at.index,
                })),
                Some(other) => match self.fetcher.step(&context.history, order, other) {
                    Ok(fetched) => {
                        fetched.map_or(Progress::Working, |fetched| Progress::Done(Some(fetched)))
                    }
                    Err(_) => {
                        self.failed_providers.insert(other.host);
                        Progress::Working
                    }
                },
            },
            ChapterOrder::Chore(housekeeping) => {
                let mut tools = HousekeepingContext {
                    history: &context.history,
                    repair_sources,
                    held: &[],
                    pause: &mut || (),
                };
                Progress::Done(housekeeping.run(&mut tools).answer)
            }
            ChapterOrder::Seal(order) => Progress::Done(Some(context.seal(order)?)),
            ChapterOrder::Count(order) => {
                let counts = node::seal::count_attacks(&context.history, *order, &mut || ()).ok();
                Progress::Done(Some(Input::Counted {
                    chapter: order.chapter,
                    counts,
                }))
            }
            ChapterOrder::Erase(order) => {
                order.carry_out(&context.disk, &context.data)?;
                Progress::Done(None)
            }
        };
        if matches!(progress, Progress::Done(_)) {
            self.in_flight = None;
        }
        Ok(progress)
    }

    /// Handles the end of the process: completes the current work as far as the disk allows,
    /// without a report.
    pub(crate) fn on_process_end(&mut self) {
        let _ = self.finish_step(&mut OtherHosts::default());
        self.context = None;
        self.in_flight = None;
        self.provider = None;
        self.queue.clear();
    }
}

impl WorkerContext {
    fn seal(&self, order: &SealOrder) -> Result<Input, ChapterError> {
        let Self {
            disk,
            data,
            cluster,
            history,
        } = self;
        let seal = node::seal::seal(disk, data, *cluster, history, order, &mut || ())?;
        Ok(Input::Sealed {
            seal: Box::new(seal),
        })
    }
}
