//! What follows from the result of a task's step: the next step, another attempt, or the end.

use engine_protocol::VOLUME_IN_THE_WAY;
use log_format::event::{Event, Output, Problem, Step, TaskOutcome, TaskStepDone, TaskStepFailed};
use log_format::ids::{Epoch, HostId};

use super::Rules;
use crate::copies::failed_rollback_outcome;
use crate::failover::plan_arrival_check;
use crate::inventory::{StepResult, Task, is_transient};

/// How often a step is retried after a transient failure.
const RETRIES: u8 = 3;

impl Rules<'_> {
    pub(super) fn record_step_result(
        self,
        task: &Task,
        step: Step,
        result: Result<Output, Problem>,
    ) -> Option<Vec<Event>> {
        let reporter = self.base.origin;
        if let Some(cancelled) = self.cancel_needless_task(task) {
            return Some(cancelled);
        }
        // The host repeats the step after the failover. Only an update's command cannot be
        // repeated.
        if self.failover().waits_for_failover(task) && step != Step::RunCommand {
            return None;
        }
        if task.may_have_arrived() {
            return self.record_live_step(task, step, result);
        }
        if result == Ok(Output::Lapsed) {
            let is_from_target = task.work.target().is_some_and(|to| to.host == reporter);
            return if is_from_target {
                self.record_lease_end(task)
            } else {
                None
            };
        }
        // The kernel disconnects a server that its engine service fails to stop, so the takeover
        // waits for the end of the lease instead.
        let waits_for_lease_end = self.failover().may_proceed_at_lease_end(task)
            && self.inventory().leases_of(task.at.host).policy.unplugs;
        if reporter != task.host()
            || self.removed_target(task).is_some()
            || (waits_for_lease_end && result.is_err())
        {
            return None;
        }
        if let Err(problem) = &result
            && problem.detail.contains(VOLUME_IN_THE_WAY)
            && matches!(step, Step::CheckTarget | Step::RecheckTarget)
            && task.failures < RETRIES
        {
            return self.set_old_volume_aside(task, step, problem.clone());
        }
        Some(
            match result.and_then(|output| {
                self.customer_rules()
                    .require_output_within_quota(task, output)
            }) {
                Ok(output) => self.step_done_events(task, step, output),
                Err(Problem { code, detail }) => {
                    let problem = Problem::new(code, detail);
                    let is_retryable =
                        is_transient(code) || self.failover().is_overtaken_by_failover(task, code);
                    match task.failures < RETRIES && is_retryable && step != Step::RunCommand {
                        true => vec![
                            TaskStepFailed {
                                task: task.id,
                                step,
                                problem,
                            }
                            .into(),
                        ],
                        // The server's data is partly deleted, so the deletion cannot be rolled
                        // back.
                        false if step == Step::Wipe => self.end_task(task, TaskOutcome::Completed),
                        false if step == Step::Snapshot && task.keeps_deleted() => self
                            .server_rules()
                            .after_failed_deletion_snapshot(task, &problem),
                        false if step == Step::CheckHardware && !is_transient(problem.code) => self
                            .failover_rules()
                            .after_incompatible_target(task, &problem),
                        false
                            if matches!(step, Step::RunCommand | Step::AwaitService)
                                && !task.target_owns_server() =>
                        {
                            self.copy_rules().abandon_update(task, problem)
                        }
                        false if task.target_owns_server() => {
                            self.failover_rules().after_failed_start(task, problem)
                        }
                        false => self.after_failed_step(task, problem),
                    }
                }
            },
        )
    }

    /// Handles a report about a step during which the VM may have arrived.
    fn record_live_step(
        self,
        task: &Task,
        step: Step,
        result: Result<Output, Problem>,
    ) -> Option<Vec<Event>> {
        let is_target = self.base.origin == task.host();
        match (step, result) {
            (_, Ok(Output::Lapsed)) => self
                .failover()
                .may_outwait_target(task)
                .then(|| self.step_done_events(task, step, Output::Lapsed)),
            _ if !is_target => None,
            (_, Ok(output @ Output::Arrived(_)))
            | (Step::CheckArrival, Ok(output @ Output::Done)) => {
                Some(self.step_done_events(task, step, output))
            }
            (Step::Migrate, Err(problem)) => Some(vec![plan_arrival_check(task, &[], problem)]),
            // The target keeps asking its engine service, until the other hosts have waited for its
            // lease to end.
            _ => None,
        }
    }

    /// Handles a task whose target is suitable but has an old volume of the server. That volume is
    /// first saved as data left behind.
    fn set_old_volume_aside(self, task: &Task, step: Step, problem: Problem) -> Option<Vec<Event>> {
        let Some(to) = task.work.target().filter(|to| to.host != task.at.host) else {
            return Some(self.step_done_events(task, step, Output::Done));
        };
        #[cfg(bug = "old_volume_fails_failover")]
        if log_format::planted::is_on("old_volume_fails_failover") {
            return Some(self.after_failed_step(task, problem));
        }
        // The target refuses an epoch once it has wiped in it, so the wipe must not use the task's
        // epoch.
        let earlier = Epoch::new(task.epoch.get().saturating_sub(1));
        let failed = TaskStepFailed {
            task: task.id,
            step,
            problem,
        };
        Some(
            [
                vec![failed.into()],
                self.failover_rules().set_aside(to, task.server()?, earlier),
            ]
            .concat(),
        )
    }

    /// Cancels a task that has become pointless: the copy of a server that a site turns out to run,
    /// a failover whose source or uplink is back, a full copy whose former target is back, a
    /// repository's tidying for which a restore waits, or an update that waits for a server which
    /// was switched off.
    pub(super) fn cancel_needless_task(self, task: &Task) -> Option<Vec<Event>> {
        ((task.run().is_some() && self.copies().has_outdated_volume(task.server()?))
            || self.failover().is_source_back(task)
            || self.failover().is_uplink_back(task)
            || self.copies().is_needless_copy(task) == Some(true)
            || self.copies().is_blocking_restore(task)
            || self.tasks().awaits_stopped_server(task))
        .then(|| self.end_task(task, TaskOutcome::Cancelled(self.base.actor())))
    }

    pub(super) fn record_lease_end(self, task: &Task) -> Option<Vec<Event>> {
        let has_lapsed =
            self.failover().may_proceed_at_lease_end(task) && self.removed_target(task).is_none();
        has_lapsed.then(|| {
            self.cancel_needless_task(task)
                .unwrap_or_else(|| self.step_done_events(task, Step::Stop, Output::Lapsed))
        })
    }

    pub(super) fn step_done_events(self, task: &Task, step: Step, output: Output) -> Vec<Event> {
        let mut done = task.clone();
        done.done.push(StepResult {
            step,
            at: self.base.now.log,
            output: output.clone(),
        });
        let size = self.customer_rules().size_event(task, &output);
        let mut events = vec![
            TaskStepDone {
                task: task.id,
                step,
                output,
            }
            .into(),
        ];
        events.extend(
            self.copy_rules()
                .keep_labelled_snapshot(task, step)
                .into_iter()
                .chain(size),
        );
        events.extend(self.failover_rules().end_waiting_tasks(task, step));
        match self.outcome_after_step(&done, step) {
            Some(ending) => events.extend(self.end_task(&done, ending)),
            None => events.extend(
                self.after_failed_command(&done, step)
                    .unwrap_or_else(|| self.failover_rules().events_after_move_step(&done, step)),
            ),
        }
        events
    }

    /// Ends a task whose step has failed permanently. A rollback may instead continue with other
    /// steps.
    fn after_failed_step(self, task: &Task, problem: Problem) -> Vec<Event> {
        if let Some(planned) = self.copy_rules().replan_rollback(task, &problem) {
            return vec![planned];
        }
        if let Some(events) = self.failover_rules().after_failed_sending(task, &problem) {
            return events;
        }
        let ending = failed_rollback_outcome(task, Err(&problem));
        self.end_task(
            task,
            ending.unwrap_or_else(|| {
                TaskOutcome::Failed(self.failover_rules().explain_target_problem(task, problem))
            }),
        )
    }

    /// How a task ends now that this step is done; `None`: it goes on.
    fn outcome_after_step(self, task: &Task, step: Step) -> Option<TaskOutcome> {
        let problem = self
            .copy_rules()
            .missing_sip_answer(task)
            .or_else(|| self.failover_rules().reason_to_undo_move(task, step))
            .or_else(|| self.reason_to_end_update(task, step));
        problem
            .map(TaskOutcome::Failed)
            .or_else(|| failed_rollback_outcome(task, Ok(())))
            .or_else(|| self.failover_rules().outcome_without_arrival(task))
            .or(task.step().is_none().then_some(TaskOutcome::Completed))
    }

    /// The target host of a task, if that host has been removed from the cluster.
    pub(super) fn removed_target(self, task: &Task) -> Option<HostId> {
        task.work
            .target()
            .map(|to| to.host)
            .filter(|host| self.base.hosts.is_active(*host).is_none())
    }
}
