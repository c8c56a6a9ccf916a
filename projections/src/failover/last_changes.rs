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
    Event, Feature, PoolRef, Problem, ProblemCode, Step, TaskOutcome, TaskPlanned,
};

use super::Rules;
use crate::inventory::Task;

pub(super) const STEPS: [Step; 5] = [
    Step::CheckTarget,
    Step::Stop,
    Step::LastSnapshot,
    Step::LastSend,
    Step::MakeVolume,
];

impl Rules<'_> {
    fn can_send_from(self, place: &PoolRef) -> bool {
        self.base.silent_since(place.host).is_none()
            && self.inventory().down_since(place.host).is_none()
            && self.inventory().capabilities_of(place.host).is_ok()
            && self.inventory().pool_broken_since(place).is_none()
    }

    /// The steps of the takeover that starts in this log entry, if its source can send.
    pub(super) fn plan_last_changes(self, from: &PoolRef) -> Option<Event> {
        #[cfg(bug = "takeover_drops_changes")]
        if log_format::planted::is_on("takeover_drops_changes") {
            return None;
        }
        let can_send = self.inventory().has(Feature::NewerDataWins)
            && !self.inventory().is_shared(from)
            && self.can_send_from(from);
        can_send.then(|| {
            TaskPlanned {
                task: self.base.new_task_id(),
                steps: STEPS.to_vec(),
                cause: None,
            }
            .into()
        })
    }

    /// Keeps a takeover from waiting for a source that has failed since it began.
    pub(crate) fn go_on_without_source(self, task: &Task) -> Option<Vec<Event>> {
        if !task.is_sending_last_changes() || self.can_send_from(&task.at) {
            return None;
        }
        self.base.skip_last_changes(task)
    }

    /// Handles a failure to send the last changes; `None`: a different step has failed.
    pub(crate) fn after_failed_sending(self, task: &Task, problem: &Problem) -> Option<Vec<Event>> {
        if !task.is_sending_last_changes() {
            return None;
        }
        let has_no_volume =
            task.step() == Some(Step::LastSnapshot) && problem.code == ProblemCode::Missing;
        if has_no_volume || !self.can_send_from(&task.at) {
            return self.base.skip_last_changes(task);
        }
        let name = &task.subject.as_ref()?.name;
        let host = self.base.host_name(task.at.host);
        let point = task.source_point()?.to_string();
        let detail = format!(
            "{host} could not send the last changes of {name}, so it stays there; to go on without them, \
             repeat the takeover with --point {point:.8}. The cause: {problem}"
        );
        Some(self.base.end_task(
            task,
            TaskOutcome::Failed(Problem::new(problem.code, detail)),
        ))
    }
}
