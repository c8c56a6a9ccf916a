//! Events about tasks (multi-step work on servers and pools), and about the volumes and snapshots
//! that tasks leave for removal.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{
    Actor, CommandRun, Fields, ImageOffer, ListFields, PoolRef, PoolSite, Problem, Sealed,
    SnapshotPurpose, Stop, StoreKind, Subject, Transfer,
};
use crate::ids::{BatchId, Epoch, ImageId, RecoveryPointId, RunId, ServerId, TaskId};

/// What a new server is made from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// The template with this name.
    Template(String),
    /// The image file at this path on the server's host.
    Image(String),
    /// An image that was added to the cluster.
    Added(ImageId),
}

/// The work of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "JobKind")]
pub enum TaskKind {
    MakePool {
        /// The new pool's storage technology.
        kind: StoreKind,
        /// Where on the host the pool is created.
        site: PoolSite,
    },
    /// Make a server.
    Create {
        /// The template or image from which the server is created.
        source: Source,
        /// The encrypted root password. The key that decrypts it is deleted when the task ends.
        password: Option<Sealed>,
        /// Whether another host may create the server if the chosen host stops answering.
        may_move: bool,
    },
    /// Clone a server.
    Clone {
        /// The server that is cloned.
        original: ServerId,
    },
    /// Make a server from a recovery point.
    Restore {
        /// The server from which the recovery point was taken.
        of: ServerId,
        /// The recovery point or backup.
        point: RecoveryPointId,
    },
    /// Stop a server and remove it.
    Delete,
    /// Make a recovery point or a backup.
    Copy {
        /// The run of a schedule that started this task.
        run: RunId,
        /// The pool that receives the copy.
        to: PoolRef,
        /// Why the copy is kept: as a recovery point or as a backup.
        #[serde(rename = "keeper")]
        purpose: SnapshotPurpose,
        /// The bandwidth limit in Mbit/s; `None`: no limit.
        limit_mbps: Option<u32>,
    },
    /// Bring a server to another host, with all its data.
    Move {
        /// The host and pool to which the server moves.
        to: PoolRef,
    },
    /// Continue a server from a recovery point on another host.
    Takeover {
        /// The host and pool in which the server continues.
        to: PoolRef,
        /// The recovery point or backup; all zeros: the server's own volume, in a shared pool.
        point: RecoveryPointId,
        /// Whether the task proceeds without waiting for the former host to stop the server.
        is_forced: bool,
        /// The administrator's reason for the takeover.
        reason: String,
    },
    /// Start a recovery point or a backup in isolation, and remove that copy again.
    #[serde(rename = "Drill")]
    RestoreTest {
        /// The recovery point or backup.
        point: RecoveryPointId,
    },
    /// Unpack an image into a pool, and add it to the cluster. The image gets the task's id.
    AddImage {
        /// The image's name.
        name: String,
        /// A path on the pool's host, or a registry's address.
        source: String,
        /// The customers that may make servers from the image.
        offer: ImageOffer,
    },
    /// Take a snapshot of a server, and keep it in the server's pool.
    Snapshot {
        /// The label under which the snapshot is kept.
        label: String,
    },
    /// Replace a server's current data with that of a snapshot, a recovery point or a backup.
    Rollback {
        /// The snapshot, recovery point or backup.
        point: RecoveryPointId,
        /// The pool that holds the point. If that is not the server's, the point is sent first.
        from: PoolRef,
        /// The label of the snapshot that keeps the replaced data.
        label: String,
    },
    /// Stop a server, so that its host starts it again.
    Restart,
    /// Grow or remove the task's pool.
    ChangePool(PoolChange),
    /// Switch a server off at a moment without a call.
    Stop {
        /// The seconds that the server gets to shut down before it is killed.
        grace_seconds: u32,
    },
    /// Make a server from an archive that a user sends.
    Import,
    /// Adopt the pool at this path, which another cluster has used.
    AdoptPool(String),
    /// Remove the expired backups from the repository of this dataset, and compare the others with
    /// the log. The first such task of a dataset makes the repository if there is none.
    Tidy(String),
    /// Run the command of a batch in a server, and check that the server still serves.
    Update {
        batch: BatchId,
        /// The label of the snapshot that is taken before the command.
        label: String,
    },
}

/// A change to an existing pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolChange {
    /// The pool's loop file grows to this size, in bytes.
    Grow(u64),
    /// The pool, which holds nothing, is removed.
    Remove,
    /// All data in the pool is read, and repaired from good copies.
    Scrub,
    /// One of the pool's disks is replaced.
    Replace {
        /// The disk to replace, or `missing`.
        old: String,
        /// The path of an empty disk.
        new: String,
    },
}

impl TaskKind {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::MakePool { .. } => "make_pool",
            Self::Create { .. } => "create",
            Self::Clone { .. } => "clone",
            Self::Restore { .. } => "restore",
            Self::Delete => "delete",
            Self::Copy {
                purpose: SnapshotPurpose::Backup(_),
                ..
            } => "backup",
            Self::Copy { .. } => "replicate",
            Self::Move { .. } => "move",
            Self::Takeover { .. } => "takeover",
            Self::RestoreTest { .. } => "drill",
            Self::AddImage { .. } => "add_image",
            Self::Snapshot { .. } => "snapshot",
            Self::Rollback { .. } => "rollback",
            Self::Restart => "restart",
            Self::Update { .. } => "update",
            Self::Stop { .. } => "stop",
            Self::Import => "import",
            Self::AdoptPool(_) => "adopt_pool",
            Self::Tidy(_) => "tidy_repository",
            Self::ChangePool(PoolChange::Grow(_)) => "grow_pool",
            Self::ChangePool(PoolChange::Remove) => "remove_pool",
            Self::ChangePool(PoolChange::Scrub) => "scrub_pool",
            Self::ChangePool(PoolChange::Replace { .. }) => "replace_disk",
        }
    }

    /// The target pool of a copy, a move or a takeover; `None` for other tasks.
    pub const fn target(&self) -> Option<&PoolRef> {
        if let Self::Copy { to, .. } | Self::Move { to } | Self::Takeover { to, .. } = self {
            Some(to)
        } else {
            None
        }
    }
}

/// A task began. A move or a takeover also raises its server's epoch, the counter of changes of
/// host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskStarted {
    #[serde(rename = "job")]
    pub task: TaskId,
    /// The server that the task works on; `None` if it works on a pool or an image.
    pub subject: Option<Subject>,
    /// The pool that holds the server, is being created, or holds the snapshot to test-boot.
    pub at: PoolRef,
    pub work: TaskKind,
    /// The user or component that requested the task.
    pub by: Actor,
}

impl ListFields for TaskStarted {
    fn list_fields(&self, out: &mut Fields) {
        let Self {
            task,
            subject,
            at,
            work,
            by,
        } = self;
        out.word("job", task);
        out.word("work", work.name());
        if let Some(subject) = subject {
            subject.list_fields(out);
        }
        at.list_fields(out);
        if let Some(to) = work.target() {
            out.word("to", to.host);
        }
        if let TaskKind::Takeover { point, .. }
        | TaskKind::Restore { point, .. }
        | TaskKind::RestoreTest { point } = work
        {
            out.word("point", point);
        }
        if let TaskKind::Takeover {
            is_forced, reason, ..
        } = work
        {
            out.word("forced", is_forced);
            out.string("reason", reason);
        }
        if let TaskKind::AddImage {
            name,
            source,
            offer,
        } = work
        {
            out.string("image", name);
            out.string("source", source);
            offer.list_fields(out);
        }
        if let TaskKind::Rollback { point, from, .. } = work {
            out.word("point", point);
            out.word("from", from.host);
        }
        if let TaskKind::ChangePool(PoolChange::Grow(bytes)) = work {
            out.word("bytes", bytes);
        }
        if let TaskKind::ChangePool(PoolChange::Replace { old, new }) = work {
            out.string("old", old);
            out.string("new", new);
        }
        if let TaskKind::Stop { grace_seconds } = work {
            out.word("grace_seconds", grace_seconds);
        }
        if let TaskKind::AdoptPool(path) = work {
            out.string("path", path);
        }
        if let TaskKind::Tidy(dataset) = work {
            out.string("dataset", dataset);
        }
        if let TaskKind::Update { batch, .. } = work {
            out.word("batch", batch);
        }
        if let TaskKind::Snapshot { label }
        | TaskKind::Rollback { label, .. }
        | TaskKind::Update { label, .. } = work
        {
            out.string("label", label);
        }
        out.actor(by);
    }
}

named! {
    /// A step of a task. Every step is safe to repeat.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Step {
        MakePool = "make_pool",
        /// Take a snapshot.
        Snapshot = "snapshot",
        /// Send the snapshot to the target host.
        Send = "send",
        /// Stop the server.
        Stop = "stop",
        /// Take a snapshot of the stopped server.
        LastSnapshot = "last_snapshot",
        /// Send the snapshot of the stopped server to the target host.
        LastSend = "last_send",
        MakeVolume = "make_volume",
        /// Test-boot the new volume without a network.
        Try = "try",
        /// Remove the volume.
        Wipe = "wipe",
        /// Ask the target whether it could start the server.
        CheckTarget = "check_target",
        /// Take another snapshot while the server still runs.
        SecondSnapshot = "second_snapshot",
        /// Send the changes in the second snapshot, which proves that incremental transfers work.
        SecondSend = "second_send",
        /// Ask the target again whether it could start the server, now that it has the data.
        RecheckTarget = "recheck_target",
        /// Start the server on the target, which owns it from this step on.
        Start = "start",
        /// After a failed start, make sure that the server does not run on the target.
        StopAtTarget = "stop_at_target",
        /// Unpack the image into the pool.
        Unpack = "unpack",
        /// Replace the volume of the stopped server by a copy of the chosen point.
        ReplaceVolume = "replace_volume",
        /// After a failed replacement, make the volume again from the snapshot of the stopped
        /// server.
        RecoverVolume = "recover_volume",
        /// Grow or remove the pool.
        ChangePool = "change_pool",
        /// Wait until the server has no call, or until the task's deadline.
        AwaitIdle = "await_idle",
        /// Make the volume from the archive that a user sends.
        Receive = "receive",
        /// Open the pool of another cluster.
        AdoptPool = "adopt_pool",
        /// Store the snapshot in the repository.
        Upload = "upload",
        /// Remove expired backups from the repository, and list the others.
        Tidy = "tidy",
        /// Send the snapshot to the site.
        SendToSite = "send_to_site",
        /// Fetch what the server has written at the site, while it still runs there.
        Fetch = "fetch",
        /// Have the site stop the server, and fetch its last changes.
        LastFetch = "last_fetch",
        /// Ask the target whether its QEMU and its processor could continue the running machine.
        CheckHardware = "check_hardware",
        /// Copy disk and memory of the running machine, and resume it at the target.
        Migrate = "migrate",
        /// After a failed live move, find out whether the machine has arrived all the same.
        CheckArrival = "check_arrival",
        /// Make Ceph refuse the clients through which other hosts could write the server's data.
        Fence = "fence",
        /// Connect the server's image in a shared pool to the host. A new server gets an image.
        Attach = "attach",
        /// Disconnect that image from the host that the server leaves.
        Detach = "detach",
        /// Wait for the end of the calls that have begun during the snapshot.
        AwaitIdleAgain = "await_idle_again",
        /// Run the command of an update. It runs once: a repeated step fails instead.
        RunCommand = "run_command",
        /// Wait until the server serves as it did before its update or its move.
        AwaitService = "await_service",
        /// After a failed update, wait for a moment without a call for the rollback.
        AwaitRollback = "await_rollback",
        /// Find out whether phones would reach the server, before a move stops it.
        CheckService = "check_service",
    }
}

/// Sets the steps of a task, replacing the default steps for its kind of work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskPlanned {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    /// All steps of the task, including those already done.
    #[field(with = list_steps)]
    pub steps: Vec<Step>,
    /// The failure that makes the task roll back. The task then gets a new epoch, so that the
    /// failed request can no longer take effect.
    pub cause: Option<Problem>,
}

fn list_steps(steps: &[Step], out: &mut Fields) {
    out.list("steps", steps.iter().map(|step| step.name()));
}

/// The result of a completed step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Output {
    /// The step succeeded and has no data to report.
    Done,
    /// The snapshot has arrived.
    Sent(Transfer),
    /// The server was stopped.
    Stopped(Stop),
    /// The former host did not answer, and its lease (its time-limited right to run the server) has
    /// expired.
    Lapsed,
    /// Whether the server answered SIP, if only from nearby: in a restore test, or in service just
    /// before its snapshot or its move.
    #[serde(rename = "Tried")]
    TestBooted(bool),
    /// The image is unpacked. The number is the size of its files in bytes.
    Unpacked(u64),
    /// The task's deadline came before a moment without a call.
    Overdue,
    /// The backup is in the repository. The number is the size of its files in bytes.
    Uploaded(u64),
    /// The machine runs at the target. It was paused for this many milliseconds; 0: unknown.
    Arrived(u32),
    /// This user has cancelled the task, which ends once it knows where its server runs.
    Cancelled(Actor),
    /// The step has made a volume or a snapshot of this many bytes.
    Measured(u64),
    /// Ceph refuses these clients, each given as address and nonce.
    Fenced(Vec<String>),
    /// The command of an update has ended.
    Ran(Box<CommandRun>),
    /// The image is unpacked, as with [`Self::Unpacked`], and turned out to be a server's export.
    UnpackedExport(u64),
    /// The server has passed its check on the route that phones use. [`Self::TestBooted`] only
    /// shows that it answers from nearby.
    Reached,
    /// The command of an update has failed, and was seen to have changed nothing.
    Unchanged(Box<CommandRun>),
}

impl Output {
    /// Whether the step's server has passed its check, if only from nearby.
    pub const fn has_answered(&self) -> bool {
        matches!(self, Self::TestBooted(true) | Self::Reached)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskStepDone {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    pub step: Step,
    #[field(with = list_output)]
    pub output: Output,
}

fn list_output(output: &Output, out: &mut Fields) {
    match output {
        Output::Done => {}
        Output::Sent(transfer) => {
            out.list("base", transfer.base.iter());
            transfer.rate.list_fields(out);
        }
        Output::Stopped(stop) => stop.list_fields(out),
        Output::Lapsed => out.word("lapsed", true),
        Output::TestBooted(answers_sip) => out.word("answers_sip", answers_sip),
        Output::Unpacked(bytes) | Output::UnpackedExport(bytes) | Output::Uploaded(bytes) => {
            out.word("bytes", bytes)
        }
        Output::Reached => out.word("reached", true),
        Output::Overdue => out.word("overdue", true),
        Output::Arrived(millis) => out.word("pause_millis", millis),
        Output::Measured(bytes) => out.word("bytes", bytes),
        Output::Cancelled(by) => out.actor(by),
        Output::Fenced(clients) => clients
            .iter()
            .for_each(|client| out.string("fenced", client)),
        Output::Ran(run) => out.list("exit_code", run.exit_code.iter()),
        Output::Unchanged(run) => {
            out.list("exit_code", run.exit_code.iter());
            out.word("unchanged", true);
        }
    }
}

/// An attempt at a step failed, and another one follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskStepFailed {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    pub step: Step,
    /// Why the attempt failed.
    pub problem: Problem,
}

/// A task that creates a server was handed to another host, under a new epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskHandedOver {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    /// The host and pool in which the server is now created.
    pub to: PoolRef,
}

/// How a task ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "JobOutcome")]
pub enum TaskOutcome {
    /// The task finished all its work.
    Completed,
    /// The task failed with this problem and was rolled back.
    Failed(Problem),
    /// This user cancelled the task, and it was rolled back.
    Cancelled(Actor),
}

impl TaskOutcome {
    /// The name in API, console and command line.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Completed => "completed",
            Self::Failed(_) => "failed",
            Self::Cancelled(_) => "cancelled",
        }
    }
}

/// A task ended. Other events in the same log entry record the consequences.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskEnded {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    /// The server that the task worked on; `None` if the task was to create a pool.
    pub subject: Option<Subject>,
    /// Whether the task completed, failed or was cancelled.
    #[field(with = list_ending)]
    pub ending: TaskOutcome,
}

fn list_ending(ending: &TaskOutcome, out: &mut Fields) {
    out.word("ending", ending.name());
    match ending {
        TaskOutcome::Completed => {}
        TaskOutcome::Failed(problem) => problem.list_fields(out),
        TaskOutcome::Cancelled(by) => out.actor(by),
    }
}

/// The kind of data that a host has to remove.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LeftoverKind {
    /// The server's volume that was created in this epoch.
    Volume(Epoch),
    /// The former host's volume after a takeover, with its epoch. It may hold newer data, so it is
    /// saved as the given snapshot before removal.
    Diverged(Epoch, RecoveryPointId),
    Snapshot(RecoveryPointId),
    /// The host's connection to the server's image in a shared pool. The data stays.
    Attachment(Epoch),
    /// The volume that a move of this epoch has left in another pool of the server's own host.
    SecondVolume(Epoch),
    /// An image in a shared pool whose host was removed, unless it is claimed in a later epoch. Its
    /// volume is removed, after this snapshot of it if there is one. Its snapshots stay.
    Image(Epoch, Option<RecoveryPointId>),
}

impl LeftoverKind {
    /// The snapshot in which the volume's data is kept for a user to inspect.
    pub const fn rescue_snapshot(self) -> Option<RecoveryPointId> {
        match self {
            Self::Diverged(_, point) => Some(point),
            Self::Image(_, point) => point,
            Self::Volume(_) | Self::Snapshot(_) | Self::Attachment(_) | Self::SecondVolume(_) => {
                None
            }
        }
    }
}

/// A volume or snapshot that a host has to remove if it exists. Hosts remove nothing else.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ListFields)]
pub struct Leftover {
    /// The host and pool that may hold the data.
    pub place: PoolRef,
    /// The server to which the data belongs.
    #[serde(rename = "vps")]
    #[field(name = "id")]
    pub server: ServerId,
    /// The volume or snapshot to remove.
    #[field(with = list_remains)]
    pub remains: LeftoverKind,
}

fn list_remains(remains: &LeftoverKind, out: &mut Fields) {
    match remains {
        LeftoverKind::Volume(epoch)
        | LeftoverKind::Diverged(epoch, _)
        | LeftoverKind::Attachment(epoch)
        | LeftoverKind::Image(epoch, _)
        | LeftoverKind::SecondVolume(epoch) => out.word("epoch", epoch),
        LeftoverKind::Snapshot(point) => out.word("point", point),
    }
}

/// Volumes or snapshots were marked for removal. A marked snapshot no longer counts as a recovery
/// point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LeftoversNoted {
    /// The task that left the data behind, if any.
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: Option<TaskId>,
    /// The volumes and snapshots to remove, at most [`Self::MAX`].
    pub leftovers: Vec<Leftover>,
}

impl LeftoversNoted {
    /// The most leftovers in one event. That many fill about half of an event's maximum size.
    pub const MAX: usize = 400;
}

/// A host has removed a volume or snapshot that was marked for removal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct LeftoverRemoved {
    pub leftover: Leftover,
}
