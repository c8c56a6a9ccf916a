//! The leader's periodic work: whether any is due, and its next piece. That includes the tasks
//! whose hosts do not answer.

use std::time::Duration;

use log_format::event::{
    Event, Leftover, LeftoverKind, Problem, ProblemCode, Step, TaskHandedOver, TaskKind,
    TaskOutcome,
};
use log_format::time::Timestamp;

use super::{Rules, Tasks};
use crate::copies::ScheduleState;
use crate::inventory::{Requirements, Task};

/// How long a task waits for a host that does not answer. A host that merely restarts resumes the
/// task.
const INACTIVE_HOST_TIMEOUT: Duration = Duration::from_secs(30);

impl Tasks<'_> {
    /// Whether a run or a task may need a decision now, so that the leader should submit
    /// `Report::Due`.
    pub fn may_be_due(self, now: Timestamp) -> bool {
        let is_due = |plan: &ScheduleState| {
            plan.open_run().is_some()
                || (!plan.runs_in_rounds() && plan.next_slot().is_some_and(|slot| slot <= now))
                || plan.is_ahead_of_clock(now)
                || self.copies().awaiting_first_copy(plan).next().is_some()
        };
        self.inventory().has_open_tasks()
            || self.inventory().open_batches().next().is_some()
            || self.copies().plans().any(is_due)
            || self.failover().has_queued_moves()
            || self.customers().customers_in_removal().next().is_some()
            || self.servers().has_work_for_kept_data(now)
            || self.expired_snapshots(now).next().is_some()
            || self.copies().dataset_due_for_tidying(now).is_some()
            || !self.copies().backups_to_test(now).is_empty()
            || self.copies().has_open_routines()
            || !self.failover().stages_due().is_empty()
            || self.copies().has_work_for_defaults()
            || self.copies().has_overdue_target(now)
            || !self.copies().servers_for_round(now).is_empty()
            || self.copies().expired_backups(now).next().is_some()
    }
}

impl Rules<'_> {
    /// The events of the first piece of periodic work that is due.
    pub(super) fn take_due_step(self) -> Option<Vec<Event>> {
        self.inventory()
            .open_tasks()
            .find_map(|task| {
                self.cancel_needless_task(task)
                    .or_else(|| self.failover_rules().go_on_without_source(task))
                    .or_else(|| self.hand_over_or_end_stuck_task(task))
                    .or_else(|| self.end_overdue_wait(task))
            })
            .or_else(|| self.copy_rules().abandon_invalid_routines())
            .or_else(|| self.failover_rules().begin_stages())
            .or_else(|| self.failover_rules().advance_drains())
            .or_else(|| self.advance_removals())
            .or_else(|| self.advance_kept_customers())
            .or_else(|| self.server_rules().purge_due_server())
            .or_else(|| self.advance_batches())
            .or_else(|| self.remove_expired_snapshot())
            .or_else(|| self.copy_rules().advance_runs())
            .or_else(|| self.copy_rules().remove_expired_backups())
            .or_else(|| self.copy_rules().tidy_repository())
            .or_else(|| self.server_rules().start_backup_test())
    }

    /// Why a task cannot continue: a host that it needs has not answered for too long.
    fn reason_task_is_stuck(self, task: &Task) -> Option<Problem> {
        // The source host fell silent after the takeover was accepted, and has no lease to wait
        // for.
        if task.ends_lease()
            && task.step() == Some(Step::Stop)
            && task.failures == 0
            && !self.failover().may_proceed_at_lease_end(task)
            && self.base.silent_since(task.at.host).is_some()
        {
            let detail = self
                .failover_rules()
                .advice_to_force(task.at.host, &task.subject.as_ref()?.name);
            return Some(Problem::new(ProblemCode::HostInactive, detail));
        }
        if self
            .failover()
            .claims_due_by(task)
            .is_some_and(|end| end <= self.base.now.log)
        {
            let detail = format!(
                "host {} cannot claim the server, since the gateway or its fence agent does not answer; {}",
                self.base.host_name(task.work.target()?.host),
                "if the source is off, add --force --i-know-the-source-is-off"
            );
            return Some(Problem::new(ProblemCode::TargetUnreachable, detail));
        }
        let takeover_target = if matches!(task.work, TaskKind::Takeover { .. }) {
            task.work.target()
        } else {
            None
        };
        let (to, performing_host) = match takeover_target {
            // A takeover does not need its source host, unless that host has reported a failed
            // stop.
            Some(to) => (Some(to.host), (task.failures > 0).then(|| task.host())),
            None => (self.removed_target(task), Some(task.host())),
        };
        let is_long_ago = |since| self.base.now.log.since(since) >= INACTIVE_HOST_TIMEOUT;
        let blocking_host = self.inventory().host_with_blocking_leftover(task);
        let mut needed = [to, performing_host, blocking_host].into_iter().flatten();
        if let Some(lost) =
            needed.find(|host| self.base.silent_since(*host).is_some_and(is_long_ago))
        {
            return Some(self.base.host_inactive_problem(lost));
        }
        if !is_long_ago(task.started_at) {
            return None;
        }
        let host = blocking_host?;
        let missing = self.inventory().capabilities_of(host).err()?;
        Some(Problem::new(
            ProblemCode::EnginesUnreachable,
            self.base.host_not_ready_error(host, &missing),
        ))
    }

    /// Handles a task that is stuck on an unresponsive host: hands it to another host, or ends it.
    fn hand_over_or_end_stuck_task(self, task: &Task) -> Option<Vec<Event>> {
        // The server may have no volume now, so the task waits for its host while that is a member.
        if task.is_replacing_volume() && self.base.hosts.is_active(task.at.host).is_some() {
            return None;
        }
        let problem = self.reason_task_is_stuck(task)?;
        if task.may_have_arrived() {
            return self.failover_rules().after_silent_target(task, problem);
        }
        // Skip hosts that still have to remove an earlier attempt's volume: once they have seen a
        // later epoch, they would refuse that removal.
        let is_clean = |host| {
            let mut leftovers = self.inventory().pending_removals();
            !leftovers.any(|leftover| {
                (Some(leftover.server), leftover.place.host) == (task.server(), host)
            })
        };
        if let (
            TaskKind::Create {
                source,
                may_move: true,
                ..
            },
            Some(profile),
        ) = (&task.work, &task.profile)
            && let Some(to) = self.network_rules().place_anywhere(
                Requirements {
                    source: Some(source),
                    ..Requirements::with_capacity(profile)
                },
                is_clean,
            )
            && !self.inventory().is_shared(&to)
        {
            let volume = Leftover {
                place: task.at.clone(),
                server: task.server()?,
                remains: LeftoverKind::Volume(task.epoch),
            };
            return Some(
                [
                    vec![TaskHandedOver { task: task.id, to }.into()],
                    self.base.mark_for_removal(Some(task.id), vec![volume]),
                ]
                .concat(),
            );
        }
        // A move is not rolled back once the target owns the server, which may be running there.
        let has_no_way_back = task.work == TaskKind::Delete || task.target_owns_server();
        Some(self.end_task(
            task,
            if has_no_way_back {
                TaskOutcome::Completed
            } else {
                TaskOutcome::Failed(problem)
            },
        ))
    }
}
