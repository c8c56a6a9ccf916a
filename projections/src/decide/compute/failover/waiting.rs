//! A failover begins on a suspicion, and is cancelled if its source host comes back. So the
//! server's other tasks are paused, and end only once the source is certainly off the network.

use log_format::event::{Event, Feature, ProblemCode, Step, TaskKind, TaskOutcome};

use super::faults::OutageReason;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Compute, Server};

impl Task {
    /// Whether the task can be paused: it has not yet used an epoch of its own, which a failover
    /// would supersede.
    fn can_wait_for_failover(&self) -> bool {
        match self.work {
            TaskKind::Copy { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Update { .. }
            | TaskKind::Stop { .. }
            | TaskKind::Restart => true,
            // A move into a shared pool attaches the image before its stop.
            TaskKind::Move { .. } => {
                self.is_before_interruption()
                    && (self.is_before(Step::Attach) || !self.steps().contains(&Step::Attach))
            }
            TaskKind::Rollback { .. } => self.is_before(Step::Stop),
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::AddImage { .. }
            | TaskKind::Create { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Import
            | TaskKind::Delete
            | TaskKind::RestoreTest { .. }
            | TaskKind::Takeover { .. } => false,
        }
    }
}

impl Compute {
    /// Whether a task is paused until the failover of its server is certain or cancelled.
    pub(in crate::decide::compute) fn waits_for_failover(&self, task: &Task) -> bool {
        let takeover = task
            .server_read_from()
            .and_then(|id| self.takeover_of(self.server(id)?));
        self.has(Feature::CallsSpared)
            && task.can_wait_for_failover()
            && takeover.is_some_and(Task::is_failover)
    }

    /// Whether a step may have failed only because a failover has raised the epoch in between.
    pub(in crate::decide::compute) fn is_overtaken_by_failover(
        &self,
        task: &Task,
        code: ProblemCode,
    ) -> bool {
        let is_later_failover = |other: &Task| {
            other.is_failover()
                && other.server() == task.server_read_from()
                && task.started_at <= other.started_at
        };
        code == ProblemCode::Fenced
            && task.can_wait_for_failover()
            && self.tasks().any(is_later_failover)
    }
}

impl Rules<'_> {
    /// Whether the tasks of a server stay open when its failover begins. A failover from a broken
    /// pool is never cancelled.
    pub(super) fn keeps_tasks_in_failover(&self, server: &Server) -> bool {
        self.compute.has(Feature::CallsSpared)
            && matches!(
                self.compute.outage_of(server),
                Some((OutageReason::Host, _))
            )
            && self.tasks_on(server.id).all(Task::can_wait_for_failover)
    }

    /// Ends the tasks that have waited for a failover, if this step makes it certain.
    pub(in crate::decide::compute) fn end_waiting_tasks(
        &self,
        failover: &Task,
        step: Step,
    ) -> Vec<Event> {
        if step != Step::Stop || !failover.is_failover() {
            return Vec::new();
        }
        let of_server = self
            .compute
            .open_tasks()
            .filter(|task| task.server_read_from() == failover.server());
        let waiting = of_server.filter(|task| self.compute.waits_for_failover(task));
        waiting
            .flat_map(|task| self.end_task(task, TaskOutcome::Cancelled(self.actor())))
            .collect()
    }
}
