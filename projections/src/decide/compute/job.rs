//! Jobs and runs, as the log has them.

use std::time::Duration;

use log_format::event::{
    Actor, Destination, JobKind, JobOutcome, Limiter, Output, PoolRef, Problem, Rate, Skip, Step, Subject,
    Transfer, VpsSpec,
};
use log_format::ids::{CommandId, Epoch, HostId, JobId, PointId, RunId, VpsId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::steps;

/// A step that is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepResult {
    /// The step.
    pub step: Step,
    /// Its end.
    pub at: Timestamp,
    /// What it found.
    pub output: Output,
}

/// Work of several steps. Its next step follows from this state alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Its identity.
    pub id: JobId,
    /// The command that started it.
    pub command: CommandId,
    /// Its virtual server.
    pub subject: Option<Subject>,
    /// That server's settings at the start.
    pub profile: Option<VpsSpec>,
    /// That server's epoch during the job; of a move, from its stop on.
    pub epoch: Epoch,
    /// The place of the server, of the new pool, or of the point of a drill.
    pub at: PoolRef,
    /// The work.
    pub work: JobKind,
    /// Who asked for it.
    pub by: Actor,
    /// Its start.
    pub started_at: Timestamp,
    /// Its steps, if the log names them.
    pub planned: Option<Vec<Step>>,
    /// Why a move turns back to its source.
    pub cause: Option<Problem>,
    /// The steps that are done, in order.
    pub done: Vec<StepResult>,
    /// The failed attempts at the next step.
    pub failures: u8,
    /// Why the last of them failed.
    pub problem: Option<Problem>,
    /// The server that had the MAC address of its recovery point at a takeover.
    pub mac_held_by: Option<String>,
    /// When and how it ended.
    pub end: Option<(Timestamp, JobOutcome)>,
}

impl Job {
    /// All its steps.
    pub fn steps(&self) -> &[Step] {
        self.planned.as_deref().unwrap_or_else(|| steps::unplanned(&self.work, &self.at))
    }

    /// The step that is due; `None` once it has ended.
    pub fn step(&self) -> Option<Step> {
        self.open_steps().next().filter(|_| self.end.is_none())
    }

    /// Whether this is one of its steps, and not yet due.
    pub fn is_before(&self, step: Step) -> bool {
        self.open_steps().skip(1).any(|later| later == step)
    }

    fn open_steps(&self) -> impl Iterator<Item = Step> {
        self.steps().iter().copied().filter(|step| self.result_of(*step).is_none())
    }

    /// The result of a step, if it is done.
    pub fn result_of(&self, step: Step) -> Option<&StepResult> {
        self.done.iter().find(|done| done.step == step)
    }

    /// What a step found, if it is done.
    pub fn output_of(&self, step: Step) -> Option<&Output> {
        self.result_of(step).map(|done| &done.output)
    }

    /// Whether it is a move whose target has become the server's owner.
    pub fn has_switched(&self) -> bool {
        matches!(self.work, JobKind::Move { .. })
            && self.planned.is_some()
            && self.output_of(Step::MakeVolume).is_some()
    }

    /// The host that does the step that is due.
    pub fn host(&self) -> HostId {
        use Step::{CheckTarget, MakeVolume, RecheckTarget, Start, StopAtTarget};
        match (self.work.target(), self.step()) {
            (Some(to), Some(CheckTarget | RecheckTarget | MakeVolume | Start | StopAtTarget)) => to.host,
            _ => self.at.host,
        }
    }

    /// Its virtual server.
    pub fn vps(&self) -> Option<VpsId> {
        self.subject.as_ref().map(|subject| subject.id)
    }

    /// The virtual server whose volume or snapshots it reads.
    pub fn reads(&self) -> Option<VpsId> {
        if let JobKind::Clone { original: of } | JobKind::Restore { of, .. } = self.work {
            Some(of)
        } else {
            self.vps()
        }
    }

    /// The recovery point or backup from which it makes a volume.
    pub const fn source_point(&self) -> Option<PointId> {
        if let JobKind::Takeover { point, .. } | JobKind::Restore { point, .. } | JobKind::Drill { point } =
            self.work
        {
            Some(point)
        } else {
            None
        }
    }

    /// The name of its first snapshot.
    pub const fn point(&self) -> PointId {
        PointId::new(self.id.get())
    }

    /// The name of the snapshot with which a move proves its incremental transfer.
    pub fn second_point(&self) -> PointId {
        PointId::new(self.id.get().map(|byte| byte ^ 0x55))
    }

    /// The name of the snapshot of its stopped server.
    pub fn last_point(&self) -> PointId {
        PointId::new(self.id.get().map(|byte| !byte))
    }

    /// The identity of the isolated copy of a drill.
    pub const fn drill_copy_id(&self) -> VpsId {
        VpsId::new(self.id.get())
    }

    /// The run to which it belongs.
    pub const fn run(&self) -> Option<RunId> {
        if let JobKind::Copy { run, .. } = self.work { Some(run) } else { None }
    }

    /// Whether it makes its virtual server.
    pub const fn is_making(&self) -> bool {
        matches!(self.work, JobKind::Create { .. } | JobKind::Clone { .. } | JobKind::Restore { .. })
    }

    /// Whether it gives its virtual server another host.
    pub const fn is_switching(&self) -> bool {
        matches!(self.work, JobKind::Move { .. } | JobKind::Takeover { .. })
    }

    /// Whether only this job may start or stop its virtual server now.
    pub fn holds_power(&self) -> bool {
        let is_before_stop = matches!(self.work, JobKind::Move { .. }) && self.is_before(Step::Stop);
        self.is_making() || self.work == JobKind::Delete || (self.is_switching() && !is_before_stop)
    }

    /// Its transfers so far.
    pub fn transfers(&self) -> impl Iterator<Item = &Transfer> {
        self.done
            .iter()
            .filter_map(|done| if let Output::Sent(sent) = &done.output { Some(sent) } else { None })
    }

    /// How long it took, or has taken until now.
    pub fn duration(&self, now: Timestamp) -> Duration {
        self.end.as_ref().map_or(now, |(at, _)| *at).since(self.started_at)
    }
}

/// One run of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Its identity.
    pub id: RunId,
    /// The command that started it.
    pub command: CommandId,
    /// The time of its slot; `None`: it was asked for.
    pub slot: Option<Timestamp>,
    /// Slots before it that had no leader.
    pub missed: u32,
    /// Why it did not run.
    pub skip: Option<Skip>,
    /// Its destination and highest rate, as they were at its start.
    pub settings: (Destination, Option<u32>),
    /// Its start.
    pub started_at: Timestamp,
    /// The virtual servers that wait for their turn.
    pub waiting: Vec<VpsId>,
    /// Its jobs, in order. They are forgotten with the run, or earlier in a large cluster.
    pub jobs: Vec<JobId>,
    /// The sums of those that have ended.
    pub tally: Tally,
    /// Its end.
    pub ended_at: Option<Timestamp>,
}

/// The sums of a run's jobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Tally {
    /// Those that made their point.
    pub completed: usize,
    /// Those that failed.
    pub failed: usize,
    /// Those that were cancelled.
    pub cancelled: usize,
    /// Those whose point failed its first check.
    pub failed_checks: usize,
    /// Their transfers together, with the limiter of the largest.
    pub rate: Option<Rate>,
    largest: u64,
}

impl Tally {
    pub(super) fn add(&mut self, job: &Job, ending: &JobOutcome) {
        match ending {
            JobOutcome::Completed => self.completed += 1,
            JobOutcome::Failed(_) => self.failed += 1,
            JobOutcome::Cancelled(_) => self.cancelled += 1,
        }
        for Transfer { rate, .. } in job.transfers() {
            let none = Rate { bytes: 0, millis: 0, busy_millis: 0, limiter: Limiter::TooLittleData };
            let sum = self.rate.get_or_insert(none);
            sum.bytes = sum.bytes.saturating_add(rate.bytes);
            sum.millis = sum.millis.saturating_add(rate.millis);
            sum.busy_millis = sum.busy_millis.saturating_add(rate.busy_millis);
            if self.largest <= rate.bytes {
                (self.largest, sum.limiter) = (rate.bytes, rate.limiter);
            }
        }
    }

    pub(super) const fn ended(&self) -> usize {
        self.completed + self.failed + self.cancelled
    }
}

/// Where a run is in its life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunState {
    /// It copies.
    Running,
    /// Every server has its point.
    Completed,
    /// Some have, or a point failed its check.
    CompletedWithErrors,
    /// None has.
    Failed,
    /// Its jobs were cancelled.
    Cancelled,
    /// It did not run.
    Skipped,
}

impl RunState {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Completed => "completed",
            Self::CompletedWithErrors => "completed_with_errors",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::Skipped => "skipped",
        }
    }
}

impl Run {
    /// Its state.
    pub const fn state(&self) -> RunState {
        match self.tally {
            _ if self.skip.is_some() => RunState::Skipped,
            _ if self.ended_at.is_none() => RunState::Running,
            Tally { failed: 0, cancelled: 0, failed_checks: 0, .. } => RunState::Completed,
            Tally { completed: 1.., .. } => RunState::CompletedWithErrors,
            Tally { failed: 1.., .. } => RunState::Failed,
            Tally { .. } => RunState::Cancelled,
        }
    }

    /// Whether none of its jobs is at work.
    pub const fn is_idle(&self) -> bool {
        self.jobs.len() <= self.tally.ended()
    }

    pub(super) fn end_if_done(&mut self, at: Timestamp) {
        if self.ended_at.is_none() && self.waiting.is_empty() && self.is_idle() {
            self.ended_at = Some(at);
        }
    }
}
