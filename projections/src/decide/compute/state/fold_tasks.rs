//! Applies the events of tasks, schedules and their runs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use log_format::event::{
    Actor, FailoverPolicy, Feature, LeftoverKind, LeftoversNoted, RunClaimed, Schedule, TaskEnded,
    TaskKind, TaskOutcome, TaskPlanned, TaskStarted,
};
use log_format::ids::{CommandId, Epoch, RunId, ServerId, TaskId};
use log_format::time::Timestamp;

use super::task::{Run, Tally, Task};
use super::{Compute, ScheduleState};

/// The most ended tasks that the state keeps. The log has all of them.
const MAX_ENDED_TASKS: usize = 5_000;
/// This many of the newest ended tasks stay, whatever their kind.
const NEWEST_ENDED_TASKS: usize = 2_000;
/// The most ended tasks of deleted servers, not counting failed tasks and takeovers.
const MAX_TASKS_OF_GONE_SERVERS: usize = 1_000;
/// The most runs that the state keeps for each schedule.
const MAX_RUNS: usize = 50;

impl Compute {
    pub(super) fn apply_task_started(
        &mut self,
        started: &TaskStarted,
        command: CommandId,
        at: Timestamp,
    ) {
        self.count_restart(started, at);
        self.record_update_task(started, at);
        let task = self.task_from_start_event(started, command, at);
        self.record_failover(&task);
        self.record_copy_target(&task);
        self.record_attempt_in_drains(&task);
        if matches!(task.work, TaskKind::Stop { .. }) {
            self.overrule_batches(task.server().as_slice(), false);
        }
        self.apply_task_to_repository(&task);
        self.record_copy_to_site(&task);
        if let (TaskKind::Restore { of, .. }, Some(server)) = (&task.work, task.server()) {
            self.record_ancestor(server, *of);
        }
        if let Some((_, run)) = task.run().and_then(|run| self.run_mut(run)) {
            run.waiting
                .retain(|waiting| Some(*waiting) != task.server());
            run.tasks.push(task.id);
        }
        self.open.push(task.id);
        self.tasks.insert(task.id, task);
        self.give_task_epoch_to_server(started.task);
    }

    pub(super) fn apply_task_plan(
        &mut self,
        TaskPlanned {
            task: id,
            steps,
            cause,
        }: &TaskPlanned,
    ) {
        let Some(task) = self.tasks.get_mut(id) else {
            return;
        };
        task.planned = Some(steps.clone());
        task.cause = cause.clone();
        if cause.is_some() {
            task.epoch = task.epoch.next();
            task.failures = 0;
            task.problem = None;
            self.give_task_epoch_to_server(*id);
        }
    }

    /// Gives the server the new epoch of its move or takeover once that task reaches its stop step.
    /// The stop request then invalidates every earlier start request.
    pub(super) fn give_task_epoch_to_server(&mut self, id: TaskId) {
        #[cfg(bug = "start_overtakes_stop")]
        if log_format::planted::is_on("start_overtakes_stop")
            && let Some(task) = self.tasks.get(&id)
            && let Some(server) = task.server().and_then(|id| self.servers.get_mut(&id))
        {
            server.epoch = task.epoch;
        }
        if let Some(task) = self
            .tasks
            .get(&id)
            .filter(|task| task.has_own_epoch() && task.controls_start_and_stop())
            && let Some(server) = task.server().and_then(|id| self.servers.get_mut(&id))
        {
            server.epoch = task.epoch;
        }
    }

    /// Builds the initial state of a task from its `TaskStarted` event.
    pub(in crate::decide::compute) fn task_from_start_event(
        &self,
        started: &TaskStarted,
        command: CommandId,
        at: Timestamp,
    ) -> Task {
        let TaskStarted {
            task: id,
            subject,
            at: place,
            work,
            by,
        } = started.clone();
        let server = subject.as_ref().and_then(|subject| self.server(subject.id));
        let task = Task {
            id,
            command,
            profile: server.map(|server| server.profile.clone()),
            epoch: server.map_or(Epoch::new(1), |server| server.epoch),
            subject,
            at: place,
            work,
            by,
            started_at: at,
            setup: None,
            planned: None,
            cause: None,
            done: Vec::new(),
            failures: 0,
            problem: None,
            mac_held_by: None,
            deadline: None,
            repository: None,
            site: None,
            is_switched_off: false,
            is_charged: false,
            phones: None,
            end: None,
        };
        let task = Task {
            repository: self.repository_used_by(&task),
            site: self.site_used_by(&task),
            ..task
        };
        if task.has_own_epoch() {
            Task {
                epoch: task.epoch.next(),
                ..task
            }
        } else {
            task
        }
    }

    /// Keeps the ended tasks within their limit. Scheduled copies and restore tests are dropped
    /// first, so that they never push out a failover.
    fn forget_ended_task(&mut self) {
        if self.ended.len() <= MAX_ENDED_TASKS {
            return;
        }
        let is_routine = |task: &Task| {
            task.by == Actor::System
                && matches!(
                    task.work,
                    TaskKind::Copy { .. } | TaskKind::RestoreTest { .. }
                )
        };
        let searchable_count = if self.has(Feature::Expiry) {
            MAX_ENDED_TASKS - NEWEST_ENDED_TASKS
        } else {
            0
        };
        let index = self
            .ended
            .iter()
            .take(searchable_count)
            .position(|id| self.tasks.get(id).is_none_or(is_routine));
        if let Some(forgotten) = self.ended.remove(index.unwrap_or(0)) {
            self.tasks.remove(&forgotten);
        }
    }

    /// Bounds the ended tasks of deleted servers. Servers that come and go would otherwise fill the
    /// list, and the memory of every host.
    pub(super) fn forget_tasks_of_gone_servers(&mut self) {
        let is_expendable = |task: &&Task| {
            task.server()
                .is_some_and(|id| !self.servers.contains_key(&id))
                && !matches!(task.work, TaskKind::Takeover { .. })
                && !matches!(task.end, Some((_, TaskOutcome::Failed(_))))
        };
        let ended = self.ended.iter().rev().filter_map(|id| self.tasks.get(id));
        let surplus_ids = Vec::from_iter(
            ended
                .filter(is_expendable)
                .skip(MAX_TASKS_OF_GONE_SERVERS)
                .map(|task| task.id),
        );
        if self.has(Feature::Expiry) && !surplus_ids.is_empty() {
            for id in surplus_ids.iter() {
                self.tasks.remove(id);
            }
            self.ended.retain(|id| self.tasks.contains_key(id));
        }
    }

    pub(super) fn apply_task_ended(
        &mut self,
        TaskEnded {
            task: id,
            subject: _,
            ending,
        }: &TaskEnded,
        at: Timestamp,
    ) {
        let Some(task) = self.tasks.get_mut(id) else {
            return;
        };
        task.end = Some((at, ending.clone()));
        task.done.shrink_to_fit();
        let task = task.clone();
        self.apply_task_to_repository(&task);
        self.record_test_boot_end(&task, at);
        self.open.retain(|open| open != id);
        self.ended.push_back(*id);
        self.forget_ended_task();
        let Some(server) = task.server() else { return };
        if task.has_own_epoch() && !self.waits_for_failover(&task) {
            // Raise the epoch again: the task's own epoch is used up by the clean-up on the host
            // that does not keep the server.
            self.change_desired_state(server, |server| server.epoch = task.epoch.next());
            // A move that has waited for this task needs an even later epoch.
            let waiting = self
                .open_tasks()
                .find(|other| other.server() == Some(server) && other.has_own_epoch());
            if let Some(id) = waiting.map(|other| other.id) {
                self.tasks
                    .entry(id)
                    .and_modify(|other| other.epoch = task.epoch.next().next());
            }
        }
        if matches!(ending, TaskOutcome::Cancelled(_))
            && task.changes_host()
            && self.has(Feature::GatewayFencing)
        {
            // A failover that was cancelled because its source came back does not count towards the
            // limit.
            self.servers
                .entry(server)
                .and_modify(|server| server.failovers.retain(|(at, _)| *at != task.started_at));
        }
        if *ending == TaskOutcome::Completed {
            self.apply_volume_from_point(&task);
            self.forget_kept_after_undelete(&task);
        }
        if let (TaskKind::Restore { of, .. }, TaskOutcome::Completed) = (&task.work, ending)
            && *of != server
        {
            self.inherit_history(server, *of);
        }
        if let (TaskKind::RestoreTest { .. }, TaskOutcome::Completed, Some(server)) =
            (&task.work, ending, self.servers.get_mut(&server))
        {
            server.replica_tested_at = Some(at);
        }
        if let Some((failing, run)) = task.run().and_then(|run| self.run_mut(run)) {
            run.tally.add(&task, ending);
            run.end_if_done(at);
            match ending {
                TaskOutcome::Completed => drop(failing.remove(&server)),
                TaskOutcome::Failed(_) => drop(failing.insert(server)),
                TaskOutcome::Cancelled(_) => {}
            }
        }
    }

    /// Finds a run by its id, for changing. Also returns its schedule's set of servers whose last
    /// copy failed.
    pub(in crate::decide::compute) fn run_mut(
        &mut self,
        id: RunId,
    ) -> Option<(&mut BTreeSet<ServerId>, &mut Run)> {
        let mut plans = self.plans.values_mut();
        plans.find_map(|plan| {
            Some((
                &mut plan.failing,
                plan.runs.iter_mut().rfind(|run| run.id == id)?,
            ))
        })
    }

    pub(super) fn apply_leftovers_noted(
        &mut self,
        LeftoversNoted { task, leftovers }: &LeftoversNoted,
        at: Timestamp,
    ) {
        for leftover in leftovers {
            let leftover = &self.relocated_leftover(leftover);
            if let LeftoverKind::Snapshot(id) = leftover.remains {
                self.change_source_server(leftover.server, |server| {
                    server
                        .expected
                        .take_if(|(point, place)| *point == id && *place == leftover.place);
                });
                let point = self.point(leftover.server, id, &leftover.place).cloned();
                let is_in_repository = self.expire_in_repository(point.as_ref(), at);
                if let Some(point) = &point {
                    self.charge_bytes_to_next_point(point);
                }
                self.forget_points(leftover.server, |point| {
                    point.id == id && point.place == leftover.place
                });
                if is_in_repository {
                    continue;
                }
            }
            self.record_abandoned_volume(leftover, *task);
            self.leftovers.insert(leftover.clone(), *task);
            self.pass_image_on(leftover.server, &leftover.place);
        }
    }

    pub(super) fn apply_schedule_defined(&mut self, schedule: &Schedule, at: Timestamp) {
        let plan = self
            .plans
            .entry(schedule.name.clone())
            .or_insert_with(|| ScheduleState {
                schedule: schedule.clone(),
                claimed_until: at,
                first_slot: None,
                runs: VecDeque::new(),
                failing: BTreeSet::new(),
                is_slow: false,
                slow_at: Timestamp::ZERO,
                failover: FailoverPolicy::default(),
                // For a customer's schedule, the next event says that it follows the defaults.
                follows_defaults: schedule.name.contains('_'),
                copied_to: BTreeMap::new(),
                replaced: BTreeSet::new(),
            });
        plan.schedule = schedule.clone();
        plan.claimed_until = at;
        for server in self
            .servers
            .values_mut()
            .filter(|server| !plan.follows_defaults && plan.copies_to_destination(server))
        {
            server.history.had_schedule = true;
        }
    }

    pub(super) fn apply_run_claimed(
        &mut self,
        claimed: &RunClaimed,
        command: CommandId,
        at: Timestamp,
    ) {
        let RunClaimed {
            run: id,
            schedule,
            slot,
            missed,
            skip,
            servers,
        } = claimed.clone();
        let Some(plan) = self.plans.get_mut(&schedule) else {
            return;
        };
        plan.claimed_until = plan.claimed_until.max(slot.unwrap_or(Timestamp::ZERO));
        let mut run = Run {
            id,
            command,
            slot,
            missed,
            skip,
            settings: (plan.schedule.destination.clone(), plan.schedule.limit_mbps),
            started_at: at,
            waiting: servers,
            tasks: Vec::new(),
            tally: Tally::default(),
            ended_at: None,
        };
        run.end_if_done(at);
        plan.runs.push_back(run);
        if plan.runs.len() > MAX_RUNS
            && let Some(oldest) = plan.runs.iter().position(|run| run.ended_at.is_some())
        {
            plan.runs.remove(oldest);
        }
    }
}
