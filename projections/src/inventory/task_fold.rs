//! Applies the progress of tasks, and forgets old tasks that have ended.

use std::time::Duration;

use log_format::event::{
    Actor, Condition, Feature, GuestSetupSealed, Output, PhonesCounted, Step, TaskCharged,
    TaskDeadlineSet, TaskHandedOver, TaskKind, TaskOutcome, TaskPlanned, TaskStepDone,
    TaskStepFailed,
};
use log_format::ids::{ServerId, TaskId};
use log_format::time::Timestamp;

use super::Inventory;
use super::task::{StepResult, Task};

/// The most ended tasks that the state keeps. The log has all of them.
const MAX_ENDED_TASKS: usize = 5_000;

/// This many of the newest ended tasks stay, whatever their kind.
const NEWEST_ENDED_TASKS: usize = 2_000;

/// The most ended tasks of deleted servers, not counting failed tasks and takeovers.
const MAX_TASKS_OF_GONE_SERVERS: usize = 1_000;

impl Inventory {
    pub(crate) fn apply_step_done(
        &mut self,
        TaskStepDone {
            task: id,
            step,
            output,
        }: &TaskStepDone,
        at: Timestamp,
    ) {
        let Some(task) = self.tasks.get_mut(id) else {
            return;
        };
        task.done.push(StepResult {
            step: *step,
            at,
            output: output.clone(),
        });
        task.failures = 0;
        task.problem = None;
        // The server stays on its host, and must not be shown as running until it runs again.
        if *step == Step::Stop
            && matches!(task.work, TaskKind::Restart | TaskKind::Rollback { .. })
            && let Some(server) = task.server()
        {
            let stop = if let Output::Stopped(stop) = output {
                Some(*stop)
            } else {
                None
            };
            self.change_desired_state(server, |server| {
                server.condition = (Condition::Stopped(stop), at);
                server.last_stop = stop.or(server.last_stop);
                server.former_addresses.clear();
            });
        }
        self.give_task_epoch_to_server(*id);
    }

    pub(crate) fn apply_task_plan(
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
    fn give_task_epoch_to_server(&mut self, id: TaskId) {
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

    pub(crate) fn add_open_task(&mut self, task: Task) {
        let id = task.id;
        self.open.push(id);
        self.tasks.insert(id, task);
        self.give_task_epoch_to_server(id);
    }

    /// Moves a task from the open tasks to the ended ones.
    pub(crate) fn close_task(&mut self, id: TaskId) {
        self.open.retain(|open| *open != id);
        self.ended.push_back(id);
        self.forget_ended_task();
    }

    pub(crate) fn last_ended_task_mut(&mut self) -> Option<&mut Task> {
        self.tasks.get_mut(self.ended.back()?)
    }

    /// Notes in a server's open tasks whether the server was switched off while they ran.
    pub(crate) fn record_power_in_tasks(&mut self, server: ServerId, is_on: bool) {
        for id in &self.open {
            if let Some(task) = self
                .tasks
                .get_mut(id)
                .filter(|task| task.server() == Some(server))
            {
                task.is_switched_off = !is_on;
            }
        }
    }

    pub(crate) fn apply_task_charged(&mut self, charged: &TaskCharged) {
        if let Some(task) = self.task_mut(charged.task) {
            task.is_charged = true;
        }
    }

    pub(crate) fn apply_phones_counted(&mut self, counted: &PhonesCounted) {
        if let Some(task) = self.task_mut(counted.task) {
            task.phones = Some(counted.count.clone());
        }
    }

    pub(crate) fn apply_guest_setup_sealed(&mut self, sealed: &GuestSetupSealed) {
        if let Some(task) = self.task_mut(sealed.task) {
            task.setup = Some(sealed.setup.clone());
        }
    }

    pub(crate) fn apply_step_failed(&mut self, failed: &TaskStepFailed) {
        if let Some(task) = self.task_mut(failed.task) {
            task.failures = task.failures.saturating_add(1);
            task.problem = Some(failed.problem.clone());
        }
    }

    pub(crate) fn apply_task_handed_over(&mut self, handed: &TaskHandedOver) {
        let Some(task) = self.tasks.get_mut(&handed.task) else {
            return;
        };
        task.at = handed.to.clone();
        task.epoch = task.epoch.next();
        task.failures = 0;
        if let Some(server) = task.server().and_then(|id| self.servers.get_mut(&id)) {
            server.place = task.at.clone();
            server.epoch = task.epoch;
        }
    }

    pub(crate) fn apply_deadline(&mut self, set: &TaskDeadlineSet, at: Timestamp) {
        let deadline = at.after(Duration::from_secs(set.seconds.into()));
        self.tasks
            .entry(set.task)
            .and_modify(|task| task.deadline = Some(deadline));
    }
}
