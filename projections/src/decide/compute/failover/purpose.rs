//! Whether a server left its former host because of that host, or because a user moved it.

use log_format::event::{Actor, TaskKind, TaskOutcome};

use crate::decide::compute::state::{Compute, Server};

impl Compute {
    /// Whether no takeover, failover or drain is known to have brought a server to its host. Old
    /// tasks are forgotten, so a server that has stayed for long counts as moved on purpose.
    pub fn was_moved_on_purpose(&self, server: &Server) -> bool {
        let drain = server
            .former_place
            .as_ref()
            .and_then(|former| self.drain_of(former.host));
        if drain.is_some_and(|drain| drain.moved.contains_key(&server.id)) {
            return false;
        }
        let moves = self.tasks().filter(|task| {
            task.server() == Some(server.id)
                && task.changes_host()
                && matches!(task.end, Some((_, TaskOutcome::Completed)))
        });
        match moves.max_by_key(|task| task.started_at) {
            Some(task) => matches!(task.work, TaskKind::Move { .. }) && task.by != Actor::System,
            None => server.failovers.is_empty(),
        }
    }
}
