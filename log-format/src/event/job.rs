//! Jobs: work of several steps on virtual servers and pools, and what it leaves to be removed.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{
    Actor, Fields, PoolRef, PoolSite, Problem, Sealed, SnapshotPurpose, Stop, StoreKind, Subject, Transfer,
};
use crate::ids::{Epoch, JobId, PointId, RunId, VpsId};

/// What a new virtual server is made from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// A template of the catalogue.
    Template(String),
    /// An image at this path on its host.
    Image(String),
}

/// The work of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobKind {
    /// Make a pool.
    MakePool {
        /// Its store.
        kind: StoreKind,
        /// Where.
        site: PoolSite,
    },
    /// Make a virtual server.
    Create {
        /// From what.
        source: Source,
        /// Root's password. Its key is deleted when the job ends.
        password: Option<Sealed>,
        /// Whether another host may take the job up.
        may_move: bool,
    },
    /// Make a virtual server from another one.
    Clone {
        /// The other one.
        original: VpsId,
    },
    /// Make a virtual server from a recovery point.
    Restore {
        /// The point's virtual server.
        of: VpsId,
        /// The recovery point or backup.
        point: PointId,
    },
    /// Stop a virtual server and remove it.
    Delete,
    /// Make a recovery point or a backup.
    Copy {
        /// The run to which the job belongs.
        run: RunId,
        /// Where the point is kept.
        to: PoolRef,
        /// What keeps it.
        keeper: SnapshotPurpose,
        /// The highest rate.
        limit_mbps: Option<u32>,
    },
    /// Bring a virtual server to another host, with all its data.
    Move {
        /// Its new place.
        to: PoolRef,
    },
    /// Continue a virtual server from a recovery point on another host.
    Takeover {
        /// Its new place.
        to: PoolRef,
        /// The recovery point or backup.
        point: PointId,
        /// Whether the job does not wait for the former host.
        is_forced: bool,
        /// An administrator's note.
        reason: String,
    },
    /// Start a recovery point or a backup in isolation, and remove that copy again.
    Drill {
        /// The recovery point or backup.
        point: PointId,
    },
}

impl JobKind {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::MakePool { .. } => "make_pool",
            Self::Create { .. } => "create",
            Self::Clone { .. } => "clone",
            Self::Restore { .. } => "restore",
            Self::Delete => "delete",
            Self::Copy { keeper: SnapshotPurpose::Backup(_), .. } => "backup",
            Self::Copy { .. } => "replicate",
            Self::Move { .. } => "move",
            Self::Takeover { .. } => "takeover",
            Self::Drill { .. } => "drill",
        }
    }

    /// The place that gets a virtual server or its copy.
    pub const fn target(&self) -> Option<&PoolRef> {
        if let Self::Copy { to, .. } | Self::Move { to } | Self::Takeover { to, .. } = self {
            Some(to)
        } else {
            None
        }
    }
}

/// A job began. A move and a takeover begin a new epoch of their virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStarted {
    /// The job.
    pub job: JobId,
    /// Its virtual server; `None` for a pool.
    pub subject: Option<Subject>,
    /// The place of the server, of the new pool, or of the point of a drill.
    pub at: PoolRef,
    /// The work.
    pub work: JobKind,
    /// Who asked for it.
    pub by: Actor,
}

impl JobStarted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { job, subject, at, work, by } = self;
        out.word("job", job);
        out.word("work", work.name());
        subject.iter().for_each(|subject| subject.list_fields(out));
        at.list_fields(out);
        work.target().iter().for_each(|to| out.word("to", to.host));
        if let JobKind::Takeover { point, .. } | JobKind::Restore { point, .. } | JobKind::Drill { point } =
            work
        {
            out.word("point", point);
        }
        if let JobKind::Takeover { is_forced, reason, .. } = work {
            out.word("forced", is_forced);
            out.string("reason", reason);
        }
        out.actor(by);
    }
}

named! {
    /// A step of a job. Each can be repeated.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Step {
        /// Make the pool.
        MakePool = "make_pool",
        /// Take a snapshot.
        Snapshot = "snapshot",
        /// Send it.
        Send = "send",
        /// Stop the virtual server.
        Stop = "stop",
        /// Take a snapshot of the stopped server.
        LastSnapshot = "last_snapshot",
        /// Send that one.
        LastSend = "last_send",
        /// Make the volume.
        MakeVolume = "make_volume",
        /// Start it in isolation.
        Try = "try",
        /// Remove the volume.
        Wipe = "wipe",
        /// Ask the target whether it could start the virtual server.
        CheckTarget = "check_target",
        /// Take another snapshot while the server still runs.
        SecondSnapshot = "second_snapshot",
        /// Send its changes, which proves that the last transfer will be short.
        SecondSend = "second_send",
        /// Ask the target again, now that it has the data.
        RecheckTarget = "recheck_target",
        /// Start the server on the target, which owns it from this step on.
        Start = "start",
        /// After a failed start, make sure that the server does not run on the target.
        StopAtTarget = "stop_at_target",
    }
}

/// A job has these steps, in place of those that its work had at level 4.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobPlanned {
    /// The job.
    pub job: JobId,
    /// All its steps, also those that are done.
    pub steps: Vec<Step>,
    /// The failure for which the job turns back. It then has a new epoch, which fences the order
    /// that failed.
    pub cause: Option<Problem>,
}

impl JobPlanned {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { job, steps, cause } = self;
        out.word("job", job);
        out.list("steps", steps.iter().map(|step| step.name()));
        cause.iter().for_each(|cause| cause.list_fields(out));
    }
}

/// What a step found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// Nothing.
    Done,
    /// The snapshot has arrived.
    Sent(Transfer),
    /// The server was stopped.
    Stopped(Stop),
    /// The former host did not answer, and its lease has run out.
    Lapsed,
    /// Whether the server answered SIP: in isolation, or in service just before its snapshot.
    Tried(bool),
}

/// A step is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStepDone {
    /// The job.
    pub job: JobId,
    /// The step.
    pub step: Step,
    /// What it found.
    pub output: Output,
}

impl JobStepDone {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { job, step, output } = self;
        out.word("job", job);
        out.word("step", step.name());
        match output {
            Output::Done => {}
            Output::Sent(transfer) => {
                out.list("base", transfer.base.iter());
                transfer.rate.list_fields(out);
            }
            Output::Stopped(stop) => stop.list_fields(out),
            Output::Lapsed => out.word("lapsed", true),
            Output::Tried(answers_sip) => out.word("answers_sip", answers_sip),
        }
    }
}

/// An attempt at a step failed, and another one follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobStepFailed {
    /// The job.
    pub job: JobId,
    /// The step.
    pub step: Step,
    /// Why.
    pub problem: Problem,
}

impl JobStepFailed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { job, step, problem } = self;
        out.word("job", job);
        out.word("step", step.name());
        problem.list_fields(out);
    }
}

/// Another host makes the virtual server of a job, in a new epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobHandedOver {
    /// The job.
    pub job: JobId,
    /// The server's new place.
    pub to: PoolRef,
}

impl JobHandedOver {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("job", self.job);
        self.to.list_fields(out);
    }
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobOutcome {
    /// All its work is done.
    Completed,
    /// It is undone, for this reason.
    Failed(Problem),
    /// It is undone at this person's wish.
    Cancelled(Actor),
}

impl JobOutcome {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Completed => "completed",
            Self::Failed(_) => "failed",
            Self::Cancelled(_) => "cancelled",
        }
    }
}

/// A job ended. The events beside this one say what follows from that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobEnded {
    /// The job.
    pub job: JobId,
    /// Its virtual server.
    pub subject: Option<Subject>,
    /// How.
    pub ending: JobOutcome,
}

impl JobEnded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { job, subject, ending } = self;
        out.word("job", job);
        subject.iter().for_each(|subject| subject.list_fields(out));
        out.word("ending", ending.name());
        match ending {
            JobOutcome::Completed => {}
            JobOutcome::Failed(problem) => problem.list_fields(out),
            JobOutcome::Cancelled(by) => out.actor(by),
        }
    }
}

/// The kind of a leftover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LeftoverKind {
    /// A volume of this epoch.
    Volume(Epoch),
    /// A volume of this epoch with data that a takeover left behind. It becomes this snapshot.
    Diverged(Epoch, PointId),
    /// A snapshot.
    Snapshot(PointId),
}

/// Something that a host may hold and has to remove. Hosts remove nothing else.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Leftover {
    /// Where.
    pub place: PoolRef,
    /// Its virtual server.
    pub vps: VpsId,
    /// What.
    pub remains: LeftoverKind,
}

impl Leftover {
    fn list_fields(&self, out: &mut Fields) {
        self.place.list_fields(out);
        out.word("id", self.vps);
        match self.remains {
            LeftoverKind::Volume(epoch) | LeftoverKind::Diverged(epoch, _) => out.word("epoch", epoch),
            LeftoverKind::Snapshot(point) => out.word("point", point),
        }
    }
}

/// Hosts have something to remove. A snapshot among it is no recovery point any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftoversNoted {
    /// The job that left it.
    pub job: Option<JobId>,
    /// At most [`Self::MAX`].
    pub leftovers: Vec<Leftover>,
}

impl LeftoversNoted {
    /// Maximum leftovers of one event: about half of a payload.
    pub const MAX: usize = 400;

    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.job.iter().for_each(|job| out.word("job", job));
        self.leftovers.iter().for_each(|leftover| leftover.list_fields(out));
    }
}

/// A host has removed a leftover.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftoverRemoved {
    /// The leftover.
    pub leftover: Leftover,
}

impl LeftoverRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.leftover.list_fields(out);
    }
}
