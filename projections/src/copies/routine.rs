//! The rules for the rounds of the defaults, and for their routine copies.
//!
//! ```text
//! round ──> the host looks ──changed──> it takes a snapshot and sends it ──> copied
//!                 │                                   │ anything goes wrong
//!                 └──> unchanged                      └──> dropped: a task makes the copy
//! ```
//!
//! A host reports many servers at once. Only a task retries, names errors, or chooses a target.

use std::collections::BTreeSet;

use log_format::event::{
    Defaults, Event, Leftover, LeftoverKind, LeftoverRemoved, RoundClaimed, RoutinesAdvanced,
    RoutinesBegun, SpentPointsRemoved, TaskKind,
};
use log_format::ids::{RunId, ServerId};
use log_format::time::Timestamp;

use super::routine_state::Routine;
use super::runs::MAX_OPEN_RUNS;
use super::schedule_state::ScheduleState;
use super::{Copies, Rules};
use crate::inventory::{RoutineResult, Server, Task, leftover_in};
use crate::networks::Loads;

/// The most results in one report of a host.
pub(crate) const MAX_RESULTS_PER_REPORT: usize = 512;

/// The most servers that get a full copy on a better host in one round. Each such copy changes
/// which host is best for the others.
const MAX_NEW_TARGETS: usize = 4;

/// Whether two times lie in different periods of `minutes` minutes.
const fn are_in_different_periods(first: Timestamp, second: Timestamp, minutes: u16) -> bool {
    let period = minutes as u64 * 60_000_000_000;
    first.nanos().div_euclid(period) != second.nanos().div_euclid(period)
}

impl<'a> Copies<'a> {
    /// The routine copies that are still valid, each with its server's id.
    pub fn routines(self) -> impl Iterator<Item = (ServerId, &'a Routine)> {
        self.state
            .routines
            .open
            .keys()
            .filter_map(move |id| Some((*id, self.routine_of(*id)?)))
    }

    /// A server's routine copy, unless a later change has made it invalid.
    pub fn routine_of(self, id: ServerId) -> Option<&'a Routine> {
        let routine = self.state.routines.open.get(&id)?;
        let server = self.inventory().server(id)?;
        let plan = self
            .plan(&routine.schedule)
            .filter(|plan| plan.runs_in_rounds() && plan.selects(server))?;
        let moves_or_deletes_server = |task: &Task| {
            task.server() == Some(id) && (task.has_own_epoch() || task.work == TaskKind::Delete)
        };
        let is_valid = (server.epoch, &server.place) == (routine.epoch, &routine.from)
            && plan
                .runs
                .iter()
                .rev()
                .any(|run| run.id == routine.run && run.ended_at.is_none())
            && [&routine.from, &routine.to].into_iter().all(|place| {
                self.inventory().point(id, routine.base, place).is_some()
                    && !self.inventory().is_away(place.host)
                    && self.networks().why_cannot_serve(place, &[]).is_none()
            })
            && !self.has_outdated_volume(id)
            && !self.inventory().is_in_update(id)
            && !self.inventory().open_tasks().any(moves_or_deletes_server);
        is_valid.then_some(routine)
    }

    /// The servers that are due for a copy. A failed or skipped copy is retried after the usual
    /// interval at the latest.
    pub(crate) fn servers_for_round(self, now: Timestamp) -> Vec<(&'a ScheduleState, &'a Server)> {
        if !are_in_different_periods(self.state.routines.round_at, now, 1) {
            return Vec::new();
        }
        let due = self.inventory().servers().filter_map(|server| {
            let (schedule, minutes) = server.safety.copies.as_ref()?;
            let is_fresh = self
                .newest_replica(server, schedule)
                .is_some_and(|point| !are_in_different_periods(point.taken_at, now, *minutes));
            let is_time = are_in_different_periods(
                self.state.routines.round_at,
                now,
                Defaults::COPY_MINUTES.min(*minutes),
            );
            let plan = self
                .plan(schedule)
                .filter(|plan| is_time && !is_fresh && plan.schedule.is_enabled)?;
            let is_ready = plan.copied_to.contains_key(&server.id)
                && plan.open_runs().count() < MAX_OPEN_RUNS
                && self.would_copy_now(plan, server);
            is_ready.then_some((plan, server))
        });
        let mut due = Vec::from_iter(due);
        if !due.is_empty() {
            let in_rounds = self.plans().filter(|plan| plan.runs_in_rounds());
            let pending =
                BTreeSet::from_iter(in_rounds.flat_map(|plan| self.pending_servers(plan)));
            due.retain(|(_, server)| !pending.contains(&server.id));
        }
        due
    }

    /// The given servers whose next copy can be a routine copy, which needs no task.
    fn routine_candidates(self, servers: &[(&ScheduleState, &Server)]) -> Vec<ServerId> {
        // A change to a better target can wait, so it does not queue behind a full copy.
        let mut new_target_count = if self.has_full_replication() {
            MAX_NEW_TARGETS
        } else {
            0
        };
        let loads = Loads::of(self.networks());
        let busy_servers = BTreeSet::from_iter(
            self.inventory()
                .open_tasks()
                .filter_map(Task::server)
                .chain(self.state.routines.open.keys().copied()),
        );
        // A host that has seen a later epoch refuses to remove an older volume. A task waits for
        // that.
        let volumes = self
            .inventory()
            .pending_removals()
            .filter(|leftover| !matches!(leftover.remains, LeftoverKind::Snapshot(_)));
        let hosts_with_old_volume =
            BTreeSet::from_iter(volumes.map(|leftover| (leftover.server, leftover.place.host)));
        let is_routine = |(plan, server): &&(&ScheduleState, &Server)| {
            let Some(base) = self.newest_replica(server, &plan.schedule.name) else {
                return false;
            };
            let has_usable_base = base.profile == server.profile
                && !self.is_outdated(base)
                && !busy_servers.contains(&server.id)
                && !hosts_with_old_volume.contains(&(server.id, base.place.host))
                && self
                    .inventory()
                    .point(server.id, base.id, &server.place)
                    .is_some()
                && self.current_target(plan, server) == Some(base.place.host);
            let better_host = has_usable_base
                .then(|| self.best_target(plan, server, &loads))
                .flatten()
                .filter(|host| *host != base.place.host);
            let needs_full_copy =
                better_host.is_some_and(|host| !self.needs_only_changes(server, host));
            new_target_count += usize::from(needs_full_copy);
            has_usable_base
                && (better_host.is_none()
                    || (needs_full_copy && new_target_count > MAX_NEW_TARGETS))
        };
        servers
            .iter()
            .filter(is_routine)
            .map(|(_, server)| server.id)
            .collect()
    }
}

impl Rules<'_> {
    pub(super) fn claim_round(self) -> Option<Vec<Event>> {
        let due = self.copies().servers_for_round(self.base.now.clock);
        (!due.is_empty() || self.copies().has_overdue_target(self.base.now.clock)).then_some(())?;
        let round = RunId::new(self.base.unique_bytes(b"round"));
        let servers = due.iter().map(|(_, server)| server.id).collect();
        let claimed = RoundClaimed {
            round,
            at: self.base.now.clock,
            servers,
        };
        Some(
            [claimed.into()]
                .into_iter()
                .chain(self.begin_routines(&due))
                .collect(),
        )
    }

    /// The event for the routine copies among the servers of runs that have just been claimed.
    pub(super) fn begin_routines(self, servers: &[(&ScheduleState, &Server)]) -> Option<Event> {
        let servers = self.copies().routine_candidates(servers);
        (!servers.is_empty()).then(|| {
            RoutinesBegun {
                at: self.base.now.clock,
                servers,
            }
            .into()
        })
    }

    pub(crate) fn record_routines(
        self,
        mut results: Vec<(ServerId, RunId, RoutineResult)>,
    ) -> Option<Vec<Event>> {
        results.truncate(MAX_RESULTS_PER_REPORT);
        // Lists in the same order compress best.
        results.sort_by_key(|(id, ..)| *id);
        results.dedup_by_key(|(id, ..)| *id);
        let mut advanced = RoutinesAdvanced::default();
        for (id, run, result) in results {
            let is_own =
                |routine: &&Routine| routine.run == run && routine.from.host == self.base.origin;
            let Some(routine) = self.copies().routine_of(id).filter(is_own) else {
                continue;
            };
            match (result, routine.has_changed) {
                (RoutineResult::Unchanged, false) => advanced.unchanged.push(id),
                (RoutineResult::Changed, false) => advanced.changed.push(id),
                (RoutineResult::Failed, true) => advanced.dropped.push(id),
                (RoutineResult::Copied(bytes), true) => {
                    advanced.copied.push(id);
                    advanced
                        .bytes
                        .push(u32::try_from(bytes).unwrap_or(u32::MAX));
                }
                (RoutineResult::Unchanged | RoutineResult::Changed, true)
                | (RoutineResult::Failed | RoutineResult::Copied(_), false) => {}
            }
        }
        self.routines_advanced_events(advanced)
    }

    /// Abandons the routine copies that cannot continue.
    pub(crate) fn abandon_invalid_routines(self) -> Option<Vec<Event>> {
        let open = self.copies().state.routines.open.keys().copied();
        let dropped = open
            .filter(|id| self.copies().routine_of(*id).is_none())
            .take(MAX_RESULTS_PER_REPORT)
            .collect();
        self.routines_advanced_events(RoutinesAdvanced {
            dropped,
            ..RoutinesAdvanced::default()
        })
    }

    fn routines_advanced_events(self, advanced: RoutinesAdvanced) -> Option<Vec<Event>> {
        let dropped = advanced
            .dropped
            .iter()
            .filter_map(|id| self.copies().state.routines.open.get_key_value(id));
        let snapshots =
            dropped
                .filter(|(_, routine)| routine.has_changed)
                .flat_map(|(id, routine)| {
                    [&routine.from, &routine.to]
                        .map(|place| leftover_in(place, *id, LeftoverKind::Snapshot(routine.point)))
                });
        let removals = self.base.mark_for_removal(None, snapshots.collect());
        (advanced != RoutinesAdvanced::default())
            .then(|| [advanced.into()].into_iter().chain(removals).collect())
    }

    pub(crate) fn record_spent_removed(self, mut removed: Vec<Leftover>) -> Vec<Event> {
        let host = self.base.origin;
        removed.truncate(MAX_RESULTS_PER_REPORT);
        let removed =
            BTreeSet::from_iter(removed.into_iter().filter(|leftover| {
                leftover.place.host == host && self.copies().is_spent(leftover)
            }));
        let first = self.copies().first_spent(host);
        let (first, others): (Vec<_>, Vec<_>) = removed
            .into_iter()
            .partition(|leftover| first.get(&leftover.server) == Some(&leftover));
        let servers = Vec::from_iter(first.iter().map(|leftover| leftover.server));
        let batch = (!servers.is_empty()).then(|| SpentPointsRemoved { host, servers }.into());
        batch
            .into_iter()
            .chain(
                others
                    .into_iter()
                    .map(|leftover| LeftoverRemoved { leftover }.into()),
            )
            .collect()
    }
}
