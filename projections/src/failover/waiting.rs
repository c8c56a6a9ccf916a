//! A failover begins on a suspicion, and is cancelled if its source host comes back. So the
//! server's other tasks are paused, and end only once the source is certainly off the network.

use log_format::event::{Event, Feature, ProblemCode, Step, TaskOutcome};

use super::{Failover, Rules};
use crate::inventory::{OutageReason, Server, Task};

impl Failover<'_> {
    /// Whether a task is paused until the failover of its server is certain or cancelled.
    pub(crate) fn waits_for_failover(self, task: &Task) -> bool {
        let takeover = task
            .server_read_from()
            .and_then(|id| self.takeover_of(self.inventory().server(id)?));
        self.inventory().has(Feature::CallsSpared)
            && task.can_wait_for_failover()
            && takeover.is_some_and(Task::is_failover)
    }

    /// Whether a step may have failed only because a failover has raised the epoch in between.
    pub(crate) fn is_overtaken_by_failover(self, task: &Task, code: ProblemCode) -> bool {
        let is_later_failover = |other: &Task| {
            other.is_failover()
                && other.server() == task.server_read_from()
                && task.started_at <= other.started_at
        };
        code == ProblemCode::Fenced
            && task.can_wait_for_failover()
            && self.inventory().tasks().any(is_later_failover)
    }
}

impl Rules<'_> {
    /// Whether the tasks of a server stay open when its failover begins. A failover from a broken
    /// pool is never cancelled.
    pub(super) fn keeps_tasks_in_failover(self, server: &Server) -> bool {
        self.inventory().has(Feature::CallsSpared)
            && matches!(
                self.networks().outage_of(server),
                Some((OutageReason::Host, _))
            )
            && self
                .base
                .tasks_on(server.id)
                .all(Task::can_wait_for_failover)
    }

    /// Ends the tasks that have waited for a failover, if this step makes it certain.
    pub(crate) fn end_waiting_tasks(self, failover: &Task, step: Step) -> Vec<Event> {
        if step != Step::Stop || !failover.is_failover() {
            return Vec::new();
        }
        let of_server = self
            .inventory()
            .open_tasks()
            .filter(|task| task.server_read_from() == failover.server());
        let waiting = of_server.filter(|task| self.failover().waits_for_failover(task));
        waiting
            .flat_map(|task| {
                self.base
                    .end_task(task, TaskOutcome::Cancelled(self.base.actor()))
            })
            .collect()
    }
}
