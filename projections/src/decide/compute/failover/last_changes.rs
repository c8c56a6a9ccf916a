//! A takeover from a host that answers sends the server's last changes, unless a point is named.
//!
//! ```text
//! check ─ stop ─ snapshot, send ─ volume from that snapshot
//!                      │ the source is lost, or has no newer data
//!                      └────────> volume from the recovery point
//! ```
//!
//! If a source that works fails to send, the takeover fails, and the server stays with its data.

use log_format::event::{
    Event, Feature, Leftover, LeftoverKind, PoolRef, Problem, ProblemCode, Step, TaskKind,
    TaskOutcome, TaskPlanned,
};

use crate::decide::compute::leftovers::leftover_in;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::task::Task;

const STEPS: [Step; 5] = [
    Step::CheckTarget,
    Step::Stop,
    Step::LastSnapshot,
    Step::LastSend,
    Step::MakeVolume,
];

impl Task {
    /// Whether the task is a takeover whose steps include sending the last changes.
    pub fn sends_last_changes(&self) -> bool {
        matches!(self.work, TaskKind::Takeover { .. }) && self.steps().contains(&Step::LastSend)
    }

    /// Whether the task is a takeover whose target has got the last changes.
    pub fn has_sent_last_changes(&self) -> bool {
        self.sends_last_changes() && self.result_of(Step::LastSend).is_some()
    }

    fn is_sending_last_changes(&self) -> bool {
        self.sends_last_changes()
            && matches!(self.step(), Some(Step::LastSnapshot | Step::LastSend))
    }
}

impl Rules<'_> {
    fn can_send_from(&self, place: &PoolRef) -> bool {
        self.silent_since(place.host).is_none()
            && self.compute.down_since(place.host).is_none()
            && self.compute.capabilities_of(place.host).is_ok()
            && self.compute.pool_broken_since(place).is_none()
    }

    /// The steps of the takeover that starts in this log entry, if its source can send.
    pub(super) fn plan_last_changes(&self, from: &PoolRef) -> Option<Event> {
        #[cfg(bug = "takeover_drops_changes")]
        if log_format::planted::is_on("takeover_drops_changes") {
            return None;
        }
        let can_send = self.compute.has(Feature::NewerDataWins)
            && !self.compute.is_shared(from)
            && self.can_send_from(from);
        can_send.then(|| {
            TaskPlanned {
                task: self.new_task_id(),
                steps: STEPS.to_vec(),
                cause: None,
            }
            .into()
        })
    }

    /// Continues a takeover from its recovery point, without the last changes. The source's volume
    /// is then left behind.
    pub(in crate::decide::compute) fn skip_last_changes(&self, task: &Task) -> Option<Vec<Event>> {
        if !task.sends_last_changes() || task.has_sent_last_changes() {
            return None;
        }
        let is_kept = |step: &Step| {
            task.result_of(*step).is_some() || !matches!(step, Step::LastSnapshot | Step::LastSend)
        };
        let steps = task.steps().iter().copied().filter(is_kept).collect();
        let mut events = vec![
            TaskPlanned {
                task: task.id,
                steps,
                cause: None,
            }
            .into(),
        ];
        if task.is_sending_last_changes() {
            events.extend(self.mark_for_removal(Some(task.id), last_snapshots_of(task)));
        }
        Some(events)
    }

    /// Keeps a takeover from waiting for a source that has failed since it began.
    pub(in crate::decide::compute) fn go_on_without_source(
        &self,
        task: &Task,
    ) -> Option<Vec<Event>> {
        if !task.is_sending_last_changes() || self.can_send_from(&task.at) {
            return None;
        }
        self.skip_last_changes(task)
    }

    /// Handles a failure to send the last changes; `None`: a different step has failed.
    pub(in crate::decide::compute) fn after_failed_sending(
        &self,
        task: &Task,
        problem: &Problem,
    ) -> Option<Vec<Event>> {
        if !task.is_sending_last_changes() {
            return None;
        }
        let has_no_volume =
            task.step() == Some(Step::LastSnapshot) && problem.code == ProblemCode::Missing;
        if has_no_volume || !self.can_send_from(&task.at) {
            return self.skip_last_changes(task);
        }
        let name = &task.subject.as_ref()?.name;
        let host = self.host_name(task.at.host);
        let point = task.source_point()?.to_string();
        let detail = format!(
            "{host} could not send the last changes of {name}, so it stays there; to go on without them, \
             repeat the takeover with --point {point:.8}. The cause: {problem}"
        );
        Some(self.end_task(
            task,
            TaskOutcome::Failed(Problem::new(problem.code, detail)),
        ))
    }
}

/// The snapshot with the last changes of a takeover, at its source and at its target.
pub(in crate::decide::compute) fn last_snapshots_of(task: &Task) -> Vec<Leftover> {
    let Some(server) = task.server() else {
        return Vec::new();
    };
    let places = [&task.at].into_iter().chain(task.work.target());
    places
        .map(|place| {
            leftover_in(
                place,
                server,
                LeftoverKind::Snapshot(task.last_snapshot_id()),
            )
        })
        .collect()
}
