//! The steps of each kind of task.
//!
//! To change the steps of a task, edit `current_steps` only, or its namesake in `copies` for tasks
//! that use a repository. The rules then write the steps into the log as `TaskPlanned`, so old logs
//! replay as before, and hosts of two versions agree on the next step.

use log_format::event::{
    Event, PoolRef, SnapshotPurpose, Step, TaskKind, TaskPlanned, TaskStarted,
};
use log_format::ids::ServerId;

use super::Inventory;
use super::task::default_steps;

impl Inventory {
    /// The steps of a task that starts now. A step occurs once in a task.
    pub(crate) fn current_steps(
        &self,
        work: &TaskKind,
        at: &PoolRef,
        server: Option<ServerId>,
    ) -> Vec<Step> {
        use TaskKind::{Clone, Create, Import, Move, Restore, RestoreTest, Takeover};
        let to = work.target().unwrap_or(at);
        let mut steps = local_steps(work, at).to_vec();
        if matches!(work, Move { .. }) && self.is_same_shared_pool(at, to) {
            steps = vec![
                Step::CheckTarget,
                Step::Stop,
                Step::Detach,
                Step::Attach,
                Step::Start,
            ];
        } else if matches!(work, Takeover { .. }) && self.is_same_shared_pool(at, to) {
            steps = vec![Step::CheckTarget, Step::Stop, Step::Fence, Step::Attach];
        } else if *work == TaskKind::Restart {
            steps.insert(0, Step::CheckTarget);
        } else if matches!(
            work,
            Move { .. }
                | Create { .. }
                | Clone { .. }
                | Restore { .. }
                | Import
                | RestoreTest { .. }
        ) && self.is_shared(to)
        {
            steps.insert(
                usize::from(steps.contains(&Step::CheckTarget)),
                Step::Attach,
            );
        }
        if matches!(work, Move { .. })
            && at.host != to.host
            && server
                .and_then(|id| self.server(id))
                .is_some_and(|server| self.is_checked_around_move(server))
            && let Some(stop) = steps.iter().position(|step| *step == Step::Stop)
        {
            steps.insert(stop, Step::CheckService);
            steps.push(Step::AwaitService);
        }
        steps
    }
}

fn local_steps(work: &TaskKind, at: &PoolRef) -> &'static [Step] {
    match work {
        TaskKind::Move { .. } => &[
            Step::CheckTarget,
            Step::Snapshot,
            Step::Send,
            Step::SecondSnapshot,
            Step::SecondSend,
            Step::RecheckTarget,
            Step::Stop,
            Step::LastSnapshot,
            Step::LastSend,
            Step::MakeVolume,
            Step::Start,
        ],
        TaskKind::Takeover { .. } => &[Step::CheckTarget, Step::Stop, Step::MakeVolume],
        TaskKind::Copy {
            purpose: SnapshotPurpose::SentToSite(_),
            ..
        } => &[Step::Snapshot, Step::SendToSite],
        TaskKind::MakePool { .. }
        | TaskKind::Import
        | TaskKind::AdoptPool(_)
        | TaskKind::Tidy(_)
        | TaskKind::ChangePool(_)
        | TaskKind::Create { .. }
        | TaskKind::Restore { .. }
        | TaskKind::Clone { .. }
        | TaskKind::Delete
        | TaskKind::Copy { .. }
        | TaskKind::RestoreTest { .. }
        | TaskKind::AddImage { .. }
        | TaskKind::Snapshot { .. }
        | TaskKind::Rollback { .. }
        | TaskKind::Stop { .. }
        | TaskKind::Update { .. }
        | TaskKind::Restart => default_steps(work, at),
    }
}

/// The event that lists the steps of a new task, if they differ from [`default_steps`].
pub(crate) fn task_planned_event(started: &TaskStarted, steps: Vec<Step>) -> Option<Event> {
    (steps != default_steps(&started.work, &started.at)).then(|| {
        TaskPlanned {
            task: started.task,
            steps,
            cause: None,
        }
        .into()
    })
}
