//! The work of a host's chapters thread.

use std::time::Duration;

use log_format::ids::{HostId, LogIndex};
use node::spool_worker::SpoolOrder;
use node::{EraseOrder, Input};

use super::{Event, World};
use crate::chapter_worker::{ChapterOrder, PeerDisk, Progress};
use crate::check::Violation;
use crate::host::Host;
use crate::repair_sources::OtherHosts;

/// Maximum time for sealing or erasing a chapter.
const WORK_WITHIN: Duration = Duration::from_millis(400);
/// Maximum time for fetching a part of a chapter. It must be much shorter than the time to write a
/// chapter, or a host would never catch up.
const FETCH_WITHIN: Duration = Duration::from_millis(40);
/// Time before a failed attempt is repeated, as in the thread.
const RETRY_AFTER: Duration = Duration::from_secs(5);

impl World {
    /// Passes an order to a host's chapters thread.
    pub(super) fn order_chapters(&mut self, id: HostId, order: ChapterOrder) {
        self.trace
            .line(self.now, format_args!("host {id}: {order:?}"));
        if let Some(host) = self.hosts.get_mut(&id) {
            host.chapter_worker.enqueue(order);
        }
        self.wake_chapter_worker(id);
    }

    /// Erases old attacks, including those that are complete in the spool.
    pub(super) fn order_erasure(&mut self, id: HostId, order: EraseOrder) {
        if let Some(host) = self.hosts.get_mut(&id) {
            let applied = host.applied();
            host.erases_since.get_or_insert(applied);
        }
        self.order_spool(id, SpoolOrder::LeaveBehind);
        self.order_chapters(id, ChapterOrder::Erase(order));
    }

    /// Allows a host to remove the beginning of its log.
    pub(super) fn order_retirement(&mut self, id: HostId, below: LogIndex, erased: LogIndex) {
        if let Some(host) = self.hosts.get_mut(&id) {
            host.drive.retire(below, erased);
        }
    }

    fn wake_chapter_worker(&mut self, id: HostId) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.is_up()) else {
            return;
        };
        if host.chapter_worker.start_next_order() {
            self.schedule_chapter_step(id);
        }
    }

    /// Starts the next step of the current work.
    fn schedule_chapter_step(&mut self, id: HostId) {
        self.update_chapter_provider(id);
        let Some(host) = self.hosts.get(&id) else {
            return;
        };
        let process_id = host.process_id();
        let is_fetching = host.chapter_worker.fetches_from().is_some();
        let after = self.prng.log_uniform_up_to(if is_fetching {
            FETCH_WITHIN
        } else {
            WORK_WITHIN
        });
        self.schedule(after, Event::ChapterWorkerFinishes(id, process_id));
    }

    /// Checks whether the host that provides chapters can be reached, if there is one.
    fn update_chapter_provider(&mut self, id: HostId) {
        let from = self
            .hosts
            .get(&id)
            .and_then(|host| host.chapter_worker.fetches_from());
        let other = from
            .and_then(|from| self.repair_source(id, from))
            .and_then(|from| {
                let (disk, data) = self.hosts.get(&from)?.drive.disk_and_directory();
                Some(PeerDisk {
                    host: from,
                    disk: disk.clone(),
                    data: data.to_owned(),
                })
            });
        if let Some(host) = self.hosts.get_mut(&id) {
            host.chapter_worker.set_provider(other);
        }
    }

    /// The first reachable host that has not failed yet. The sender of the snapshot comes first,
    /// then all known hosts.
    fn repair_source(&mut self, id: HostId, from: HostId) -> Option<HostId> {
        let host = self.hosts.get(&id)?;
        let known: Vec<HostId> = host
            .peers()
            .filter(|peer| *peer != id && !host.chapter_worker.was_refused_by(*peer))
            .collect();
        let first = known.iter().copied().filter(|peer| *peer == from);
        let others = known.iter().copied().filter(|peer| *peer != from);
        first
            .chain(others)
            .find(|peer| self.is_connected(id, *peer))
    }

    /// Whether a connection between two hosts works at present.
    fn is_connected(&mut self, one: HostId, other: HostId) -> bool {
        let speaks = |from: HostId, to: HostId| {
            self.hosts
                .get(&from)
                .is_some_and(|host| host.accepts_peer(to))
        };
        let now = self.now;
        speaks(one, other) && speaks(other, one) && self.network.can_connect(now, one, other)
    }

    pub(super) fn chapter_worker_finishes(&mut self, id: HostId) -> Result<(), Violation> {
        self.update_chapter_provider(id);
        let has_housekeeping = self
            .hosts
            .get(&id)
            .is_some_and(|host| host.chapter_worker.has_housekeeping());
        let mut others = if has_housekeeping {
            self.running_other_hosts(id)
        } else {
            OtherHosts::default()
        };
        others.0.retain(|other| self.is_connected(id, other.host));
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        let process_id = host.process_id();
        let fetches = host.chapter_worker.fetches_from();
        let checks_all = host.chapter_worker.checks_all();
        let finished = host.chapter_worker.finish_step(&mut others);
        if let Ok(Progress::Done(Some(Input::Mended(mended)))) = &finished {
            host.check_after_repair(mended, checks_all)?;
        }
        if let Ok(Progress::Working | Progress::Done(Some(Input::Fetched { .. }))) = finished {
            self.counters.fetched += u64::from(fetches.is_some());
        }
        match finished {
            Ok(Progress::Working) => self.schedule_chapter_step(id),
            Ok(Progress::Done(input)) => {
                self.trace.line(
                    self.now,
                    format_args!(
                        "host {id}: work on chapters done: {}",
                        describe_for_trace(input.as_ref())
                    ),
                );
                if let Some(input) = input {
                    self.push_input(id, input);
                }
                self.wake_chapter_worker(id);
            }
            Err(error) => {
                self.trace.line(
                    self.now,
                    format_args!("host {id}: work on chapters failed: {error}"),
                );
                self.schedule(RETRY_AFTER, Event::ChapterWorkerFinishes(id, process_id));
            }
        }
        Ok(())
    }

    /// Whether no running host has work on chapters left.
    pub(super) fn has_no_chapter_work(&self) -> bool {
        self.members
            .iter()
            .filter_map(|id| self.hosts.get(id))
            .all(|host: &Host| {
                host.node()
                    .is_none_or(|node| host.chapter_worker.is_idle() && node.has_whole_log())
            })
    }
}

/// An answer for the trace, without a whole state.
fn describe_for_trace(input: Option<&Input>) -> String {
    if let Some(Input::Fetched { index, state, .. }) = input {
        return format!(
            "fetched up to {index}, with a state at {:?}",
            state.as_ref().map(|state| state.applied())
        );
    }
    format!("{input:?}")
}
