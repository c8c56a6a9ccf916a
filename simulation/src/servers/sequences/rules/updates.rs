//! Rule 9 for updates: a bad update reaches only one server, which does not keep it. A good update
//! stays.

use log_format::event::{BatchItemState, TaskKind};
use log_format::ids::{HostId, TaskId};

use crate::servers::sequences::Check;
use crate::servers::sequences::world::{Side, World};
use crate::servers::test_calls::call_works_before_update;

impl World {
    pub(super) fn watch_updates(&mut self) {
        for (task, host) in self.source.site.started_updates.clone() {
            if self.judge.updates.contains_key(&task) {
                self.judge_update(task);
                self.judge_test_call(task);
                self.judge_harmless_failure(task);
            } else {
                self.record_update_command(task, host);
            }
        }
    }

    /// Records the server's newest write when its update command begins. There is none if the
    /// server is off the network.
    fn record_update_command(&mut self, id: TaskId, host: HostId) -> Option<()> {
        self.judge.updates.insert(id, None);
        let state = self.source.state();
        let task = state.inventory().task(id)?;
        let engine = self.source.site.engines.get(&host)?;
        let server = task.server()?;
        let program = state.tasks().update_command_of(task)?.program.clone();
        let TaskKind::Update { batch, .. } = task.work else {
            return None;
        };
        let begun = state
            .inventory()
            .batch(batch)?
            .updated_by
            .values()
            .filter(|task| self.judge.updates.contains_key(task))
            .count();
        let has_written = engine.is_plugged_in(server, self.now)
            && self
                .judge
                .guests
                .contains_key(&(Side::Source, host, server));
        let write = if has_written {
            self.volume_contents((Side::Source, server), host)
        } else {
            None
        };
        self.judge.updates.insert(id, write);
        (program != "true" && begun > 1).then(|| {
            self.record_violation(
                Check::BadUpdateSpreads,
                format!("`{program}` runs in {begun} servers"),
            )
        })
    }

    fn judge_test_call(&mut self, id: TaskId) -> Option<()> {
        if call_works_before_update(id) {
            return None;
        }
        let task = self.source.state().inventory().task(id)?;
        task.cause
            .as_ref()
            .filter(|cause| cause.detail.contains("test call"))?;
        let name = &task.subject.as_ref()?.name;
        let detail =
            format!("{name} is rolled back for a test call that failed before its update too");
        self.record_violation(Check::NeedlessRollback, detail);
        Some(())
    }

    fn judge_harmless_failure(&mut self, id: TaskId) -> Option<()> {
        let state = self.source.state();
        let task = state
            .inventory()
            .task(id)
            .filter(|task| task.has_done_no_harm())?;
        let TaskKind::Update { batch, .. } = task.work else {
            return None;
        };
        let rollback = state
            .inventory()
            .batch(batch)?
            .items
            .get(&task.server()?)?
            .task
            .filter(|later| *later != id)?;
        let name = &state.inventory().task(rollback)?.subject.as_ref()?.name;
        let detail = format!(
            "{name} is rolled back, although its command has changed nothing and it serves"
        );
        self.record_violation(Check::NeedlessRollback, detail);
        Some(())
    }

    fn judge_update(&mut self, id: TaskId) -> Option<()> {
        let state = self.source.state();
        let write = (*self.judge.updates.get(&id)?)?;
        let task = state
            .inventory()
            .task(id)
            .filter(|task| !task.has_done_no_harm())?;
        let (TaskKind::Update { batch, .. }, Some(server)) = (
            &task.work,
            task.server().and_then(|id| state.inventory().server(id)),
        ) else {
            return None;
        };
        let is_unreported = match &state
            .inventory()
            .batch(*batch)?
            .items
            .get(&server.id)?
            .state
        {
            BatchItemState::Running(_) => return None,
            BatchItemState::Failed(problem) => !["could not be rolled back", "was cancelled"]
                .iter()
                .any(|phrase| problem.detail.contains(phrase)),
            BatchItemState::Done | BatchItemState::Cancelled | BatchItemState::Refused(..) => false,
        };
        let keeps_write = self
            .volume_contents((Side::Source, server.id), server.place.host)
            .is_some_and(|last| self.judge.writes.includes(last, write));
        let detail = format!(
            "{} keeps what its failed update has written",
            server.profile.name
        );
        self.judge.updates.insert(id, None);
        (is_unreported && keeps_write).then(|| self.record_violation(Check::HalfUpdated, detail))
    }
}
