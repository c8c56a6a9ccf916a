//! The rules that empty a host for maintenance, and that bring its servers back.

use std::cmp::Reverse;
use std::time::Duration;

use log_format::event::{DrainSet, Event, Privilege, Step, TaskDeadlineSet, TaskKind, TaskOutcome};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::access::forbid_unless;
use crate::common::Refused;
use crate::inventory::{
    Decided, Drain, MAX_DEADLINE_SECONDS, Requirements, Server, Task, check_range,
};
use crate::networks::Loads;

/// The most moves of one drain that copy their data at once. Moves that wait for a moment without a
/// call do not count, so a busy server holds up no other.
const MAX_COPYING_MOVES: usize = 4;

/// The most waiting moves that one log entry cancels or gives a new deadline.
const MAX_CHANGED_MOVES: usize = 256;

/// How far a server is in a drain, or in the return after it. The state is computed from the
/// server's tasks.
///
/// ```text
/// NoRoom <──> Queued ──> Moving ──> Done
///                          └──────> Failed
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainState<'a> {
    /// The server waits for its turn, and for its other tasks to end.
    Queued,
    /// No active host could take the server now.
    NoRoom,
    /// This task moves the server.
    Moving(&'a Task),
    /// The move has failed or was cancelled; `None`: the state no longer has that task.
    Failed(Option<&'a Task>),
    Done,
}

impl<'a> Failover<'a> {
    /// The state of each server in a host's drain or in the return after it, highest priority
    /// first.
    pub fn drain_progress(self, host: HostId) -> Vec<(&'a Server, DrainState<'a>)> {
        let Some(drain) = self.inventory().drain_of(host) else {
            return Vec::new();
        };
        let state = |server: &Server| {
            let attempt = drain
                .attempts
                .get(&server.id)
                .map(|id| self.inventory().task(*id));
            let is_done = (server.place.host == host) != drain.is_draining;
            let has_left = drain.moved.contains_key(&server.id);
            let is_leaving = self.is_leaving_after_drain(host, server.id);
            let is_concerned = has_left
                || is_leaving
                || if drain.is_draining {
                    !is_done
                } else {
                    is_done && attempt.is_some()
                };
            is_concerned.then(|| match attempt {
                Some(Some(task)) if task.end.is_none() => DrainState::Moving(task),
                _ if is_leaving => DrainState::Queued,
                _ if is_done => DrainState::Done,
                Some(task) => DrainState::Failed(task),
                None if self.drain_target(host, server, &Loads::default()).is_some() => {
                    DrainState::Queued
                }
                None => DrainState::NoRoom,
            })
        };
        let mut progress = Vec::from_iter(
            self.inventory()
                .servers()
                .filter_map(|server| Some((server, state(server)?))),
        );
        progress
            .sort_by_key(|(server, _)| (Reverse(server.profile.priority()), &server.profile.name));
        progress
    }

    /// Whether a move off a host was too far on to be cancelled when that host's drain ended.
    fn is_leaving_after_drain(self, host: HostId, id: ServerId) -> bool {
        let Some(drain) = self
            .inventory()
            .drain_of(host)
            .filter(|drain| !drain.is_draining)
        else {
            return false;
        };
        self.inventory().open_tasks().any(|task| {
            task.server() == Some(id)
                && is_move_of_drain(task, host, true)
                && task.started_at < drain.since
        })
    }

    /// The host to which a drain moves a server: one that its affinity settings ask for, one that
    /// has its recovery points, or else the one with the most free memory. After the drain, the
    /// target is the drained host.
    fn drain_target(self, drained: HostId, server: &Server, loads: &Loads) -> Option<HostId> {
        let needs = self
            .inventory()
            .require_similar_pool(server, Requirements::with_capacity(&server.profile));
        let is_wanted = |host: &HostId| (*host == drained) == (server.place.host != drained);
        let has_points = |host| {
            self.inventory()
                .replicas(server)
                .any(|point| point.place.host == host)
        };
        if self.inventory().is_away(server.place.host) {
            return None;
        }
        let hosts = self.inventory().engine_hosts().filter(is_wanted);
        hosts
            .filter(|host| self.networks().usable_pool(*host, needs).is_some())
            .min_by_key(|host| {
                (
                    loads.affinity_violations(server.id, *host),
                    !has_points(*host),
                    Reverse(self.inventory().unbooked_memory(*host)),
                )
            })
    }

    /// The host to which a server would move if its present host were drained.
    pub(crate) fn best_other_host(self, server: &Server) -> Option<HostId> {
        self.drain_target(server.place.host, server, &Loads::of(self.networks()))
    }

    /// Whether a drain has a server whose move could begin.
    pub(crate) fn has_queued_moves(self) -> bool {
        let has_queued = |host: HostId| {
            self.drain_progress(host)
                .iter()
                .any(|(_, state)| *state == DrainState::Queued)
        };
        self.inventory().drains().any(|(host, _)| has_queued(host))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_drain_set(&mut self, set: &DrainSet, at: Timestamp) {
        let moved = self
            .inventory()
            .drain_of(set.host)
            .map(|drain| drain.moved.clone())
            .unwrap_or_default();
        let deadline = at.after(Duration::from_secs(set.deadline_seconds.into()));
        let is_own = |task: &&Task| is_move_of_drain(task, set.host, set.is_draining);
        let attempts = self
            .inventory()
            .open_tasks()
            .filter(is_own)
            .filter_map(|task| Some((task.server()?, task.id)))
            .collect();
        self.inventory_mut().set_drain(
            set.host,
            Drain {
                is_draining: set.is_draining,
                since: at,
                deadline,
                moved,
                attempts,
            },
        );
    }

    pub(crate) fn record_attempt_in_drains(&mut self, task: &Task) {
        for (host, drain) in self.inventory_mut().drains_mut() {
            let is_concerned = |id: &ServerId| drain.is_draining || drain.moved.contains_key(id);
            let server = task
                .server()
                .filter(|id| is_concerned(id) && is_move_of_drain(task, host, drain.is_draining));
            drain.attempts.extend(server.map(|id| (id, task.id)));
        }
    }

    /// Records a move in the drains. Call this before the server gets its new host. A server that
    /// moves on from where a drain has put it is not brought back, unless that host is drained in
    /// turn.
    pub(super) fn record_move_in_drains(&mut self, id: ServerId, to: HostId) {
        let Some(from) = self
            .inventory()
            .server(id)
            .map(|server| server.place.host)
            .filter(|from| *from != to)
        else {
            return;
        };
        let is_source_draining = self.inventory().is_draining(from);
        let is_moved_by_drain =
            is_source_draining || self.failover().is_leaving_after_drain(from, id);
        for (host, drain) in self.inventory_mut().drains_mut() {
            let had_left = drain.moved.remove(&id).is_some();
            if to != host
                && ((host == from && is_moved_by_drain) || (had_left && is_source_draining))
            {
                drain.moved.insert(id, to);
            }
        }
    }
}

fn is_move_of_drain(task: &Task, host: HostId, is_draining: bool) -> bool {
    !task.stays_on_host()
        && matches!(&task.work, TaskKind::Move { to } if host == if is_draining { task.at.host } else { to.host })
}

impl Rules<'_> {
    pub(crate) fn drain(self, host: HostId, deadline_seconds: u32) -> Decided {
        self.check_drain(host, deadline_seconds)?;
        self.base.require_active_host(host)?;
        Ok(self.drain_events(DrainSet {
            host,
            is_draining: true,
            deadline_seconds,
        }))
    }

    pub(crate) fn undrain(self, host: HostId, deadline_seconds: u32) -> Decided {
        self.check_drain(host, deadline_seconds)?;
        let is_change = self
            .inventory()
            .drain_of(host)
            .is_some_and(|drain| drain.is_draining || !drain.moved.is_empty());
        let set = DrainSet {
            host,
            is_draining: false,
            deadline_seconds,
        };
        Ok(if is_change {
            self.drain_events(set)
        } else {
            Vec::new()
        })
    }

    fn check_drain(self, host: HostId, deadline_seconds: u32) -> Result<(), Refused> {
        self.base.rights.require(Privilege::ServerTakeover)?;
        forbid_unless(
            self.base.rights.has_access_to_all(),
            "a drain moves servers of all customers; ask an administrator of all",
        )?;
        self.base
            .hosts
            .is_active(host)
            .ok_or_else(|| Refused::NotFound("host", host.to_string()))?;
        check_range(
            "deadline_seconds",
            deadline_seconds,
            0,
            MAX_DEADLINE_SECONDS,
        )
        .map(drop)
    }

    /// The events that begin or end a drain. Moves in the opposite direction are cancelled if they
    /// have not stopped their servers yet. Moves in this direction get the new deadline.
    fn drain_events(self, set: DrainSet) -> Vec<Event> {
        let host = set.host;
        let is_draining = set.is_draining;
        let seconds = set.deadline_seconds;
        let mut events = vec![set.into()];
        let is_waiting = |task: &&Task| task.deadline.is_some() && task.is_before_interruption();
        for task in self
            .inventory()
            .open_tasks()
            .filter(is_waiting)
            .take(MAX_CHANGED_MOVES)
        {
            if is_move_of_drain(task, host, !is_draining) {
                events.extend(
                    self.base
                        .end_task(task, TaskOutcome::Cancelled(self.base.actor())),
                );
            } else if is_move_of_drain(task, host, is_draining) {
                events.push(
                    TaskDeadlineSet {
                        task: task.id,
                        seconds,
                    }
                    .into(),
                );
            }
        }
        events
    }

    /// Starts the next move of a drain, or of the return after one.
    pub(crate) fn advance_drains(self) -> Option<Vec<Event>> {
        self.inventory().drains().find_map(|(host, drain)| {
            let progress = self.failover().drain_progress(host);
            let is_copying = |state: &DrainState<'_>| {
                let DrainState::Moving(task) = state else {
                    return false;
                };
                task.is_live() || task.is_before(Step::AwaitIdle)
            };
            if progress
                .iter()
                .filter(|(_, state)| is_copying(state))
                .count()
                >= MAX_COPYING_MOVES
            {
                return None;
            }
            let mut queued = progress
                .iter()
                .filter(|(_, state)| *state == DrainState::Queued);
            let seconds = u32::try_from(drain.deadline.since(self.base.now.log).as_secs())
                .unwrap_or(MAX_DEADLINE_SECONDS);
            queued.find_map(|(server, _)| {
                let to = self.failover().drain_target(
                    host,
                    server,
                    &Loads::of(self.failover().networks()),
                )?;
                self.move_sparing_calls(server, to, seconds).ok()
            })
        })
    }
}
