//! The steps of each kind of job.
//!
//! To change the steps of a job, edit [`current_steps`] only. The rules then write them into the
//! log as `JobPlanned`, so old logs replay as before, and hosts of two versions agree on the next
//! step.

use log_format::event::{Event, JobKind, JobPlanned, JobStarted, PoolRef, SnapshotPurpose, Step};

use super::rules::Rules;

/// The steps of a job whose log has no `JobPlanned`. These lists are part of the log's format, and
/// never change.
pub(super) fn default_steps(work: &JobKind, at: &PoolRef) -> &'static [Step] {
    use Step::{LastSend, LastSnapshot, MakePool, MakeVolume, Send, Snapshot, Stop, Try, Wipe};
    match work {
        JobKind::MakePool { .. } => &[MakePool],
        JobKind::ChangePool(_) => &[Step::ChangePool],
        JobKind::Create { .. } | JobKind::Restore { .. } => &[MakeVolume],
        JobKind::Clone { .. } => &[Snapshot, MakeVolume],
        JobKind::Delete => &[Stop, Wipe],
        // A backup into the server's own pool is just a snapshot, so nothing is sent.
        JobKind::Copy { to, .. } if to == at => &[Snapshot],
        JobKind::Copy { .. } => &[Snapshot, Send],
        JobKind::Move { .. } => &[Snapshot, Send, Stop, LastSnapshot, LastSend, MakeVolume],
        JobKind::Takeover { .. } => &[Stop, MakeVolume],
        JobKind::Drill { .. } => &[MakeVolume, Try],
        JobKind::AddImage { .. } => &[Step::Unpack],
        JobKind::Snapshot { .. } => &[Snapshot],
        JobKind::Rollback { from, .. } if from == at => &[Stop, LastSnapshot, Step::ReplaceVolume],
        JobKind::Rollback { .. } => &[Send, Stop, LastSnapshot, Step::ReplaceVolume],
        JobKind::Restart => &[Stop],
        JobKind::Stop { .. } => &[Step::AwaitIdle],
        JobKind::Import => &[Step::Receive],
        JobKind::AdoptPool(_) => &[Step::AdoptPool],
        JobKind::Tidy(_) => &[Step::Tidy],
    }
}

/// The steps of a job that starts now. A step occurs once in a job.
pub(super) fn current_steps(work: &JobKind, at: &PoolRef) -> &'static [Step] {
    match work {
        JobKind::Move { .. } => &[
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
        JobKind::Takeover { .. } => &[Step::CheckTarget, Step::Stop, Step::MakeVolume],
        JobKind::Copy { keeper: SnapshotPurpose::SentToSite(_), .. } => &[Step::Snapshot, Step::SendToSite],
        JobKind::MakePool { .. }
        | JobKind::Import
        | JobKind::AdoptPool(_)
        | JobKind::Tidy(_)
        | JobKind::ChangePool(_)
        | JobKind::Create { .. }
        | JobKind::Restore { .. }
        | JobKind::Clone { .. }
        | JobKind::Delete
        | JobKind::Copy { .. }
        | JobKind::Drill { .. }
        | JobKind::AddImage { .. }
        | JobKind::Snapshot { .. }
        | JobKind::Rollback { .. }
        | JobKind::Stop { .. }
        | JobKind::Restart => default_steps(work, at),
    }
}

impl Rules<'_> {
    /// The event that lists the steps of a new job, if they differ from [`default_steps`]. While
    /// any host cannot read that event, the job keeps the default steps, so an upgrade delays no
    /// job.
    pub(super) fn job_planned_event(&self, JobStarted { job, work, at, .. }: &JobStarted) -> Option<Event> {
        let is_upload =
            matches!(work, JobKind::Copy { keeper, .. } if self.compute.repository_for(keeper).is_some());
        let steps = if is_upload { &[Step::Snapshot, Step::Upload] } else { current_steps(work, at) };
        let planned = Event::from(JobPlanned { job: *job, steps: steps.to_vec(), cause: None });
        (steps != default_steps(work, at) && planned.level() <= self.model.level()).then_some(planned)
    }
}
