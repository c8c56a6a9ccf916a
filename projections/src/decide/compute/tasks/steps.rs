//! The steps of each kind of task.
//!
//! To change the steps of a task, edit `current_steps` only. The rules then write them into the log
//! as `TaskPlanned`, so old logs replay as before, and hosts of two versions agree on the next
//! step.

use log_format::event::{
    Event, PoolRef, SnapshotPurpose, Step, TaskKind, TaskPlanned, TaskStarted,
};
use log_format::ids::ServerId;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::task::default_steps;

impl Compute {
    /// The steps of a task that starts now. A step occurs once in a task.
    pub(super) fn current_steps(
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

impl Rules<'_> {
    /// The event that lists the steps of a new task, if they differ from [`default_steps`].
    pub(in crate::decide::compute) fn task_planned_event(
        &self,
        TaskStarted {
            task,
            subject,
            work,
            at,
            ..
        }: &TaskStarted,
    ) -> Option<Event> {
        let is_upload = matches!(work, TaskKind::Copy { purpose, .. } if self.compute.repository_for(purpose).is_some());
        let mut points = subject
            .iter()
            .flat_map(|subject| self.compute.points_of(subject.id));
        let is_download = matches!(work, TaskKind::Rollback { point: id, .. }
            if points.any(|point| point.id == *id && self.compute.repository_of(point).is_some()));
        let steps = if is_upload {
            vec![Step::Snapshot, Step::Upload]
        } else if is_download {
            vec![
                Step::CheckTarget,
                Step::Stop,
                Step::LastSnapshot,
                Step::ReplaceVolume,
            ]
        } else {
            self.compute
                .current_steps(work, at, subject.as_ref().map(|subject| subject.id))
        };
        (steps != default_steps(work, at)).then(|| {
            TaskPlanned {
                task: *task,
                steps,
                cause: None,
            }
            .into()
        })
    }
}
