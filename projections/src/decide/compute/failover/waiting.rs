//! A failover begins on a suspicion, and is cancelled if its source comes back. So the server's
//! other jobs wait beside it, and end only once the source is off the network for certain.

use log_format::event::{Event, Feature, JobKind, JobOutcome, ProblemCode, Step};

use super::faults::OutageReason;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::{Compute, Server};

impl Job {
    /// Whether the job has not used an epoch of its own, which a failover would overtake.
    fn can_wait_for_failover(&self) -> bool {
        match self.work {
            JobKind::Copy { .. }
            | JobKind::Snapshot { .. }
            | JobKind::Clone { .. }
            | JobKind::Update { .. }
            | JobKind::Stop { .. }
            | JobKind::Restart => true,
            // A move into a shared pool attaches the image before its stop.
            JobKind::Move { .. } => {
                self.is_before_interruption()
                    && (self.is_before(Step::Attach) || !self.steps().contains(&Step::Attach))
            }
            JobKind::Rollback { .. } => self.is_before(Step::Stop),
            JobKind::MakePool { .. }
            | JobKind::ChangePool(_)
            | JobKind::AdoptPool(_)
            | JobKind::Tidy(_)
            | JobKind::AddImage { .. }
            | JobKind::Create { .. }
            | JobKind::Restore { .. }
            | JobKind::Import
            | JobKind::Delete
            | JobKind::RestoreTest { .. }
            | JobKind::Takeover { .. } => false,
        }
    }
}

impl Compute {
    /// Whether a job stands still until the failover of its server is certain or cancelled.
    pub(in crate::decide::compute) fn waits_for_failover(&self, job: &Job) -> bool {
        let takeover = job.reads().and_then(|id| self.takeover_of(self.server(id)?));
        self.has(Feature::CallsSpared)
            && job.can_wait_for_failover()
            && takeover.is_some_and(Job::is_failover)
    }

    /// Whether a step may have failed only because a failover has raised the epoch in between.
    pub(in crate::decide::compute) fn is_overtaken_by_failover(&self, job: &Job, code: ProblemCode) -> bool {
        let has_come_between = |other: &Job| {
            other.is_failover() && other.server() == job.reads() && job.started_at <= other.started_at
        };
        code == ProblemCode::Fenced && job.can_wait_for_failover() && self.jobs().any(has_come_between)
    }
}

impl Rules<'_> {
    /// Whether the jobs of a server stay open when its failover begins. One from a broken pool is
    /// never cancelled.
    pub(super) fn keeps_jobs_in_failover(&self, server: &Server) -> bool {
        self.compute.has(Feature::CallsSpared)
            && matches!(self.compute.outage_of(server), Some((OutageReason::Host, _)))
            && self.jobs_on(server.id).all(Job::can_wait_for_failover)
    }

    /// Ends the jobs that have waited for a failover, if this step makes it certain.
    pub(in crate::decide::compute) fn end_waiting_jobs(&self, failover: &Job, step: Step) -> Vec<Event> {
        if step != Step::Stop || !failover.is_failover() {
            return Vec::new();
        }
        let of_server = self.compute.open_jobs().filter(|job| job.reads() == failover.server());
        let waiting = of_server.filter(|job| self.compute.waits_for_failover(job));
        waiting.flat_map(|job| self.end(job, JobOutcome::Cancelled(self.actor()))).collect()
    }
}
