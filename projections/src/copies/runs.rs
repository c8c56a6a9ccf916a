//! The rules for runs of schedules: each scheduled time (slot) starts at most one run, which copies
//! a few of its servers at a time. A server whose copy is slow holds up only itself.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::time::Duration;

use log_format::event::{
    BackupExclusion, Destination, Event, Limiter, LinkJudged, PoolRef, Problem, ProblemCode,
    RunClaimed, ServerChanged, ServerSpec, SkipReason, SnapshotPurpose, TaskKind, TaskOutcome,
};
use log_format::ids::{RunId, ServerId};
use log_format::time::Timestamp;

use super::concurrency::{MAX_COPIES_PER_HOST, TransferKind};
use super::effective_defaults::DEFAULT_COPIES;
use super::rate::{RECOVERED_LINK_MBPS, SLOW_LINK_MBPS, link_mbps, mbps};
use super::run_state::Run;
use super::schedule_state::ScheduleState;
use super::slots::Slots;
use super::{Copies, Rules};
use crate::cluster::CLOCK_TOLERANCE;
use crate::common::Refused;
use crate::inventory::{Decided, Server, Task, task_planned_event};
use crate::networks::Loads;

/// How far back missed run times are counted.
const MISSED_SLOTS_WINDOW: Duration = Duration::from_secs(31 * 86_400);

/// The shortest time between two warnings about one slow link.
const SLOW_LINK_WARNING_INTERVAL: Duration = Duration::from_secs(86_400);

/// The longest possible wait for a schedule's first run: a day, with a margin for the end of
/// daylight saving time.
const MAX_WAIT_FOR_FIRST_RUN: Duration = Duration::from_secs(26 * 3_600);

/// The most one-time backup exclusions that one log entry resets; an entry holds 1,024 events.
const MAX_EXCLUSION_RESETS_PER_ENTRY: usize = 512;

/// The most runs of a schedule that are open at once.
pub(super) const MAX_OPEN_RUNS: usize = 16;

/// With this many open runs, servers wait for their first (full) copy. The remaining runs are
/// reserved for incremental copies.
const MAX_RUNS_BEFORE_FIRST_COPIES: usize = MAX_OPEN_RUNS / 2;

impl<'a> Copies<'a> {
    /// The servers that the open runs of a schedule copy, or have yet to copy.
    pub(super) fn pending_servers(self, plan: &ScheduleState) -> BTreeSet<ServerId> {
        let waiting = plan.open_runs().flat_map(|run| run.waiting.iter().copied());
        waiting
            .chain(self.open_copies_of(plan).filter_map(Task::server))
            .collect()
    }

    pub(super) fn is_pending_in(self, plan: &ScheduleState, server: ServerId) -> bool {
        self.open_copies_of(plan)
            .any(|task| task.server() == Some(server))
            || plan.open_runs().any(|run| run.waiting.contains(&server))
    }

    pub(super) fn open_copies_of(self, plan: &'a ScheduleState) -> impl Iterator<Item = &'a Task> {
        self.inventory()
            .open_tasks()
            .filter(|task| plan.open_runs().any(|run| task.run() == Some(run.id)))
    }

    /// The servers that a new run of a schedule would copy.
    fn servers_for_run(self, plan: &'a ScheduleState) -> impl Iterator<Item = &'a Server> {
        let pending = self.pending_servers(plan);
        self.inventory().servers().filter(move |server| {
            self.would_copy_now(plan, server) && !pending.contains(&server.id)
        })
    }

    /// Whether a run that begins now copies this server. If the cluster chooses the target, a copy
    /// that is bound to fail is not started, since the absent host already has an alert.
    pub(super) fn would_copy_now(self, plan: &ScheduleState, server: &Server) -> bool {
        plan.selects(server)
            && self.schedule_copies(plan, server)
            && !self.awaits_move(server)
            && (!matches!(plan.schedule.destination, Destination::AnyHost(_))
                || self.has_target(plan, server))
    }

    /// Whether the schedule's open runs already cover all its servers, so that a new run would be
    /// empty.
    fn is_still_running(self, plan: &ScheduleState) -> bool {
        let open_runs = plan.open_runs().count();
        open_runs >= MAX_OPEN_RUNS || (open_runs > 0 && self.servers_for_run(plan).next().is_none())
    }

    /// Whether a server has a move that may wait a long time for a moment without a call. Runs skip
    /// such a server.
    pub(super) fn awaits_move(self, server: &Server) -> bool {
        self.inventory().open_tasks().any(|task| {
            task.server() == Some(server.id) && task.changes_host() && task.deadline.is_some()
        })
    }
}

impl ScheduleState {
    /// The schedule's next unused run time; `None` while the schedule is paused.
    pub fn next_slot(&self) -> Option<Timestamp> {
        self.schedule
            .is_enabled
            .then(|| self.slots_after(self.claimed_until).next())
            .flatten()
    }

    /// The schedule's run times after `time`, leaving out those before its first run.
    pub fn slots_after(&self, time: Timestamp) -> impl Iterator<Item = Timestamp> + use<> {
        let just_before_first = self
            .first_slot
            .map(|first| first.before(Duration::from_secs(1)));
        Slots::of(&self.schedule).after(just_before_first.map_or(time, |until| until.max(time)))
    }

    /// Whether the schedule was advanced by a clock that ran ahead, so that it would skip slots
    /// that are still to come.
    pub(crate) fn is_ahead_of_clock(&self, clock: Timestamp) -> bool {
        self.claimed_until.since(clock) > CLOCK_TOLERANCE
            || self
                .first_slot
                .is_some_and(|first| first.since(clock) > MAX_WAIT_FOR_FIRST_RUN)
    }

    /// The purpose that the schedule's next snapshots get.
    pub fn purpose(&self) -> SnapshotPurpose {
        purpose_of(self, &self.schedule.destination)
    }
}

impl Rules<'_> {
    pub(crate) fn run_now(self, name: &str) -> Decided {
        let plan = self.authorized_schedule(name)?;
        // A schedule that follows the defaults starts its own runs at any time, which a user's
        // script cannot foresee.
        if plan.follows_defaults
            && plan.open_runs().count() < MAX_OPEN_RUNS
            && !self.copies().is_without_servers(plan)
        {
            let servers = self.inventory().servers().filter(|server| {
                self.copies().schedule_copies(plan, server) && !self.copies().awaits_move(server)
            });
            let servers = Vec::from_iter(servers.map(|server| (plan, server)));
            let routines = (plan.schedule.name == DEFAULT_COPIES)
                .then(|| self.begin_routines(&servers))
                .flatten();
            let claimed =
                self.run_claimed_event(plan, servers.iter().map(|(_, server)| server.id).collect());
            return Ok([claimed].into_iter().chain(routines).collect());
        }
        if self.copies().is_still_running(plan) {
            return Err(Refused::conflict(
                "run_at_work",
                format!("{name} runs already; wait for its end"),
            ));
        }
        let mut selected = self
            .inventory()
            .servers()
            .filter(|server| plan.selects(server));
        if self.copies().is_without_servers(plan) {
            selected.try_for_each(|server| self.site_rules().refuse_if_at_site(server))?;
        }
        Ok(self.run_claimed_events(plan, None, 0, None))
    }

    /// The events for the first thing that is due: a reset of slots, a new run, or a run's next
    /// copy.
    pub(crate) fn advance_runs(self) -> Option<Vec<Event>> {
        let is_ahead = |plan: &&ScheduleState| plan.is_ahead_of_clock(self.base.now.clock);
        let reset = self
            .copies()
            .plans()
            .find(is_ahead)
            .map(|plan| self.reset_slots(&plan.schedule.name, None));
        reset
            .map(|reset| vec![reset])
            .or_else(|| self.maintain_default_schedules())
            .or_else(|| self.claim_round())
            .or_else(|| {
                self.copies().plans().find_map(|plan| {
                    self.claim_slot(plan)
                        .or_else(|| {
                            plan.open_runs()
                                .find_map(|run| self.start_next_copy(plan, run))
                        })
                        .or_else(|| self.claim_run_for_first_copies(plan))
                })
            })
    }

    fn claim_run_for_first_copies(self, plan: &ScheduleState) -> Option<Vec<Event>> {
        let pending = self.copies().pending_servers(plan);
        let awaiting = self
            .copies()
            .awaiting_first_copy(plan)
            .map(|server| server.id);
        let servers = Vec::from_iter(awaiting.filter(|id| !pending.contains(id)));
        (!servers.is_empty() && plan.open_runs().count() < MAX_RUNS_BEFORE_FIRST_COPIES)
            .then(|| vec![self.run_claimed_event(plan, servers)])
    }

    /// Starts the run for the latest scheduled time that has passed, and counts earlier times as
    /// missed. The run is skipped if earlier runs still cover all servers, or the next one is due
    /// soon.
    fn claim_slot(self, plan: &ScheduleState) -> Option<Vec<Event>> {
        let slots = Slots::of(&plan.schedule);
        let now = self.base.now.clock;
        plan.next_slot()
            .filter(|slot| *slot <= now && !plan.runs_in_rounds())?;
        let passed_slots = plan
            .slots_after(plan.claimed_until.max(now.before(MISSED_SLOTS_WINDOW)))
            .take_while(|slot| *slot <= now);
        let (missed, slot) = (0..).zip(passed_slots).last()?;
        let is_late = slots.cycle() * 3 / 4 <= now.since(slot);
        let skip = self
            .copies()
            .is_still_running(plan)
            .then_some(SkipReason::StillRunning)
            .or(is_late.then_some(SkipReason::TooLate));
        Some(self.run_claimed_events(plan, Some(slot), missed, skip))
    }

    fn run_claimed_events(
        self,
        plan: &ScheduleState,
        slot: Option<Timestamp>,
        missed: u32,
        skip: Option<SkipReason>,
    ) -> Vec<Event> {
        let selected = || {
            self.inventory()
                .servers()
                .filter(|server| skip.is_none() && plan.selects(server))
        };
        let purpose = purpose_of(plan, &plan.schedule.destination);
        let newest_copy_at = |server: &&Server| {
            self.inventory()
                .points_of(server.id)
                .iter()
                .rfind(|point| point.purpose == purpose)
                .map(|point| point.taken_at)
        };
        // The server with the oldest copy comes first, so that a slow server starves no other.
        let mut servers = if skip.is_none() {
            Vec::from_iter(self.copies().servers_for_run(plan))
        } else {
            Vec::new()
        };
        servers.sort_by_cached_key(newest_copy_at);
        let run = RunId::new(self.base.unique_bytes(b"run"));
        let schedule = plan.schedule.name.clone();
        let servers = servers.into_iter().map(|server| server.id).collect();
        let excluded_once = selected().filter(|server| {
            !plan.is_replication() && server.profile.exclusion == BackupExclusion::Next
        });
        let exclusion_resets = excluded_once
            .take(MAX_EXCLUSION_RESETS_PER_ENTRY)
            .map(|server| {
                let after = ServerSpec {
                    exclusion: BackupExclusion::Never,
                    ..server.profile.clone()
                };
                ServerChanged {
                    server: server.id,
                    after,
                    before: server.profile.clone(),
                    is_live: false,
                }
                .into()
            });
        [RunClaimed {
            run,
            schedule,
            slot,
            missed,
            skip,
            servers,
        }
        .into()]
        .into_iter()
        .chain(exclusion_resets)
        .collect()
    }

    /// Starts the copy of the first waiting server that no other task changes or copies. The copy
    /// of a server that awaits its move, or that a site has taken over, is cancelled at once.
    fn start_next_copy(self, plan: &ScheduleState, run: &Run) -> Option<Vec<Event>> {
        let is_in_the_way = |task: &Task| {
            task.run().is_some() || task.controls_start_and_stop() || task.has_own_epoch()
        };
        let is_free = |server: &&Server| {
            !self.copies().state.routines.open.contains_key(&server.id)
                && !self.inventory().is_in_update(server.id)
                && (self.copies().awaits_move(server)
                    || !self
                        .inventory()
                        .open_tasks()
                        .any(|task| task.server() == Some(server.id) && is_in_the_way(task)))
        };
        let (destination, limit_mbps) = &run.settings;
        // Parallel copies would each use the whole bandwidth limit. So with a limit, only one
        // incremental copy runs beside a slow copy, and no first copy does.
        let limited_copies = if limit_mbps.is_some() {
            Vec::from_iter(self.copies().open_copies_of(plan))
        } else {
            Vec::new()
        };
        if !limited_copies.iter().all(|task| self.is_slow(task)) {
            return None;
        }
        let purpose = purpose_of(plan, destination);
        let fits_limit = |server: &&Server| {
            limited_copies.is_empty()
                || self
                    .inventory()
                    .points_of(server.id)
                    .iter()
                    .any(|point| point.purpose == purpose)
        };
        let site = if let Destination::Site(site, _) = destination {
            Some(site)
        } else {
            None
        };
        let mut free_servers = run
            .waiting
            .iter()
            .filter_map(|id| self.inventory().server(*id))
            .filter(is_free)
            .filter(fits_limit);
        let loads = OnceCell::new();
        let (server, (to, problem)) = free_servers.find_map(|server| {
            [TransferKind::Incremental, TransferKind::Full]
                .into_iter()
                .find(|transfer_kind| self.may_send_copy(server, *transfer_kind))?;
            let target = self.copy_target_pool(plan, server, destination, &loads)?;
            let transfer_kind = self
                .copies()
                .transfer_kind_of_copy(server, &target.0, &purpose);
            let may_start = self.may_send_copy(server, transfer_kind)
                && self.may_receive_copy(target.0.host, server, transfer_kind)
                && site.is_none_or(|site| {
                    self.copies()
                        .may_start_copy_to_site(site, server, transfer_kind)
                });
            may_start.then_some((server, target))
        })?;
        let silent_host = [server.place.host, to.host]
            .into_iter()
            .find(|host| self.base.silent_since(*host).is_some());
        let problem = problem.or(silent_host.map(|host| self.base.host_inactive_problem(host)));
        let work = TaskKind::Copy {
            run: run.id,
            to,
            purpose,
            limit_mbps: *limit_mbps,
        };
        let steps = self.copies().current_steps(&work, server);
        let started =
            self.base
                .task_started_event(Some(server.subject()), server.place.clone(), work);
        let planned = task_planned_event(&started, steps);
        let task =
            self.copies()
                .task_from_start_event(&started, self.base.command_id, self.base.now.log);
        let is_skipped = self.copies().awaits_move(server)
            || self.copies().has_outdated_volume(server.id)
            || (plan.follows_defaults && !plan.selects(server));
        let cancelled = is_skipped.then(|| TaskOutcome::Cancelled(self.base.actor()));
        let end = cancelled
            .or(problem.map(TaskOutcome::Failed))
            .map(|outcome| self.base.end_task(&task, outcome));
        Some(
            [started.into()]
                .into_iter()
                .chain(planned)
                .chain(end.into_iter().flatten())
                .collect(),
        )
    }

    /// How many copies have shared a copy's link, itself included.
    fn copies_sharing_link(self, task: &Task) -> u32 {
        let overlaps = |other: &&Task| {
            other
                .end
                .as_ref()
                .is_none_or(|(at, _)| task.started_at < *at)
        };
        let has_same_target =
            |other: &&Task| other.run().is_some() && other.work.target() == task.work.target();
        let parallel_copies = self
            .inventory()
            .tasks()
            .take_while(overlaps)
            .filter(has_same_target)
            .take(MAX_COPIES_PER_HOST);
        u32::try_from(parallel_copies.count().max(1)).unwrap_or(u32::MAX)
    }

    /// The target pool of a copy, and the problem if the copy cannot even begin.
    fn copy_target_pool(
        self,
        plan: &ScheduleState,
        server: &Server,
        destination: &Destination,
        loads: &OnceCell<Loads>,
    ) -> Option<(PoolRef, Option<Problem>)> {
        let kind = self.inventory().store_of(server);
        let missing = |detail: String| Some(Problem::new(ProblemCode::Missing, detail));
        let host = || {
            let is_chosen = matches!(plan.schedule.destination, Destination::AnyHost(_));
            let best = is_chosen.then(|| {
                self.copies().best_target(
                    plan,
                    server,
                    loads.get_or_init(|| Loads::of(self.networks())),
                )
            });
            best.flatten()
                .or_else(|| self.copies().copy_host(plan, server))
        };
        Some(match (destination, kind) {
            (Destination::Host(..) | Destination::AnyHost(_), Some(kind))
                if let Some(host) = host() =>
            {
                match self.inventory().pool_of(host, kind) {
                    Ok(pool) => (
                        PoolRef {
                            host,
                            pool: pool.name.clone(),
                        },
                        None,
                    ),
                    Err(reason) => (
                        server.place.clone(),
                        missing(self.base.host_not_ready_error(host, &reason).to_string()),
                    ),
                }
            }
            (Destination::Host(..) | Destination::AnyHost(_), Some(_)) => (
                server.place.clone(),
                missing("no other host can take the copy".to_owned()),
            ),
            (Destination::Host(..) | Destination::AnyHost(_), None) => (
                server.place.clone(),
                missing("the server has left its pool".to_owned()),
            ),
            (Destination::Site(..), _) => (server.place.clone(), None),
            (Destination::Dataset(name), _) if self.copies().repository(name).is_some() => {
                (server.place.clone(), None)
            }
            (Destination::Dataset(name), kind) => {
                let place = self.copies().dataset(name)?.place.clone();
                let is_other_store = self.inventory().pool(&place).map(|pool| pool.kind) != kind;
                let detail = format!(
                    "the dataset {name} is of another store than the pool {}",
                    server.place.pool
                );
                (place, is_other_store.then(|| missing(detail)).flatten())
            }
        })
    }

    /// The event that records that a copy found its link too slow, or fast enough again.
    pub(crate) fn link_judged_event(self, task: &Task) -> Option<Event> {
        let (plan, run) = self.copies().run(task.run()?)?;
        let rate = task.transfers().last()?.rate;
        let target = match &run.settings.0 {
            Destination::Host(host, _) => self.base.host_name(
                task.work
                    .target()
                    .filter(|to| **to != task.at)
                    .map_or(*host, |to| to.host),
            ),
            Destination::AnyHost(_) => self.base.host_name(task.work.target()?.host),
            Destination::Dataset(name) => format!("the dataset {name}"),
            Destination::Site(name, _) => format!("the site {name}"),
        };
        let is_slow = rate.limiter == Limiter::Link
            && link_mbps(&rate) * f64::from(self.copies_sharing_link(task)) < SLOW_LINK_MBPS;
        let should_record = match plan.is_slow {
            true => mbps(rate.bytes, rate.millis) > RECOVERED_LINK_MBPS && rate.bytes >= (8 << 20),
            false => is_slow && self.base.now.log.since(plan.slow_at) >= SLOW_LINK_WARNING_INTERVAL,
        };
        should_record.then(|| {
            LinkJudged {
                schedule: plan.schedule.name.clone(),
                target,
                is_slow,
                rate,
            }
            .into()
        })
    }
}

fn purpose_of(plan: &ScheduleState, destination: &Destination) -> SnapshotPurpose {
    match destination {
        Destination::Host(..) | Destination::AnyHost(_) => {
            SnapshotPurpose::Replica(plan.schedule.name.clone())
        }
        Destination::Dataset(name) => SnapshotPurpose::Backup(name.clone()),
        Destination::Site(name, _) => SnapshotPurpose::SentToSite(name.clone()),
    }
}
