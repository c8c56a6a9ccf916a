//! A task's record, and what follows from its kind and its finished steps.

use std::time::Duration;

use log_format::event::{
    Actor, Output, PhonesBack, PoolRef, Problem, Sealed, ServerSpec, Source, Step, Subject,
    TaskKind, TaskOutcome, Transfer,
};
use log_format::ids::{
    CommandId, Epoch, HostId, ImageId, RecoveryPointId, RunId, ServerId, TaskId,
};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A step that is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepResult {
    pub step: Step,
    /// When the step ended.
    pub at: Timestamp,
    pub output: Output,
}

/// Multi-step work on a server or a pool. The next step follows from this state alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Job")]
pub struct Task {
    pub id: TaskId,
    /// The command that started the task.
    pub command: CommandId,
    /// The server that the task works on; `None` if the task creates a pool.
    pub subject: Option<Subject>,
    /// The server's settings when the task started.
    pub profile: Option<ServerSpec>,
    /// The server's epoch (its counter of changes of host) during the task. For a move, it applies
    /// from the stop step on.
    pub epoch: Epoch,
    /// The pool that holds the server, is being created, or holds the snapshot to test-boot.
    pub at: PoolRef,
    pub work: TaskKind,
    /// The SSH keys, variables and SIP accounts of the server that the task creates, encrypted.
    pub setup: Option<Sealed>,
    /// The user or component that requested the task.
    pub by: Actor,
    pub started_at: Timestamp,
    /// The steps from a `TaskPlanned` event; `None`: the default steps for this kind of task.
    pub planned: Option<Vec<Step>>,
    /// The failure that makes a move roll back to its source host.
    pub cause: Option<Problem>,
    /// The steps that are done, in order.
    pub done: Vec<StepResult>,
    /// The number of failed attempts at the current step.
    pub failures: u8,
    /// Why the last attempt at the current step failed.
    pub problem: Option<Problem>,
    /// If a takeover had to assign a new MAC address: the name of the server that uses the old one.
    pub mac_held_by: Option<String>,
    /// When the task stops waiting for a moment without a call.
    pub deadline: Option<Timestamp>,
    /// The dataset whose repository the task uses.
    pub repository: Option<String>,
    /// The site that the task copies to, or that has taken its server over.
    pub site: Option<String>,
    /// Whether the server was switched off while the task was running.
    pub is_switched_off: bool,
    /// Whether the task's resources count towards the quotas of the customer who requested it.
    pub is_charged: bool,
    /// How many phones came back after the task had interrupted its server.
    pub phones: Option<PhonesBack>,
    /// When and how the task ended; `None`: it is still running.
    pub end: Option<(Timestamp, TaskOutcome)>,
}

impl Task {
    /// All steps of the task, in order.
    pub fn steps(&self) -> &[Step] {
        self.planned
            .as_deref()
            .unwrap_or_else(|| default_steps(&self.work, &self.at))
    }

    /// The task's current step; `None` once the task has ended.
    pub fn step(&self) -> Option<Step> {
        if self.end.is_some() {
            return None;
        }
        self.remaining_steps().next()
    }

    /// Whether `step` comes after the task's current step.
    pub fn is_before(&self, step: Step) -> bool {
        self.remaining_steps().skip(1).any(|later| later == step)
    }

    fn remaining_steps(&self) -> impl Iterator<Item = Step> {
        self.steps()
            .iter()
            .copied()
            .filter(|step| self.result_of(*step).is_none())
    }

    /// The record of a step, if that step is done.
    pub fn result_of(&self, step: Step) -> Option<&StepResult> {
        self.done.iter().find(|done| done.step == step)
    }

    /// The output of a step, if that step is done.
    pub fn output_of(&self, step: Step) -> Option<&Output> {
        self.result_of(step).map(|done| &done.output)
    }

    /// Whether the task is a move whose target host already owns the server.
    pub fn target_owns_server(&self) -> bool {
        matches!(self.work, TaskKind::Move { .. })
            && self.planned.is_some()
            && (self
                .output_of(if self.keeps_volume() {
                    Step::Attach
                } else {
                    Step::MakeVolume
                })
                .is_some()
                || self.pause_millis_on_arrival().is_some())
    }

    /// The host that performs the current step.
    pub fn host(&self) -> HostId {
        use Step::{
            CheckArrival, CheckHardware, CheckTarget, MakeVolume, Migrate, RecheckTarget, Start,
            StopAtTarget,
        };
        if let (TaskKind::Rollback { from, .. }, Some(Step::Send)) = (&self.work, self.step()) {
            return from.host;
        }
        match (self.work.target(), self.step()) {
            (
                Some(to),
                Some(
                    CheckTarget
                    | RecheckTarget
                    | MakeVolume
                    | Start
                    | StopAtTarget
                    | CheckHardware
                    | Migrate
                    | CheckArrival
                    | Step::Fence
                    | Step::Attach
                    | Step::AwaitService,
                ),
            ) => to.host,
            _ => self.at.host,
        }
    }

    /// The id of the server that the task works on.
    pub fn server(&self) -> Option<ServerId> {
        self.subject.as_ref().map(|subject| subject.id)
    }

    /// The server whose volume or snapshots the task reads.
    pub fn server_read_from(&self) -> Option<ServerId> {
        if let TaskKind::Clone { original } | TaskKind::Restore { of: original, .. } = self.work {
            Some(original)
        } else {
            self.server()
        }
    }

    /// The recovery point or backup from which the task creates a volume.
    pub fn source_point(&self) -> Option<RecoveryPointId> {
        if let TaskKind::Takeover { point, .. }
        | TaskKind::Restore { point, .. }
        | TaskKind::RestoreTest { point }
        | TaskKind::Rollback { point, .. } = self.work
        {
            (!self.keeps_volume() && !self.has_sent_last_changes()).then_some(point)
        } else {
            None
        }
    }

    /// The id of the task's first snapshot.
    pub const fn point(&self) -> RecoveryPointId {
        RecoveryPointId::new(self.id.get())
    }

    /// The id of the snapshot that the step [`Step::Snapshot`] takes. A backup in a repository has
    /// another id than the snapshot that it is read from, which is removed afterwards.
    pub fn snapshot_point(&self) -> RecoveryPointId {
        if self.repository.is_some() {
            self.last_snapshot_id()
        } else {
            self.point()
        }
    }

    /// The id of a move's second snapshot, which proves that incremental transfers work.
    pub fn second_snapshot_id(&self) -> RecoveryPointId {
        RecoveryPointId::new(self.id.get().map(|byte| byte ^ 0x55))
    }

    /// The id of the snapshot that a move takes after it has stopped the server.
    pub fn last_snapshot_id(&self) -> RecoveryPointId {
        RecoveryPointId::new(self.id.get().map(|byte| !byte))
    }

    /// The server id of the temporary copy that a restore test boots.
    pub const fn restore_test_copy_id(&self) -> ServerId {
        ServerId::new(self.id.get())
    }

    /// The run of a schedule that started this task, if any.
    pub const fn run(&self) -> Option<RunId> {
        if let TaskKind::Copy { run, .. } = self.work {
            Some(run)
        } else {
            None
        }
    }

    /// Whether the task creates its server: a create, a clone, a restore or an import.
    pub const fn creates_server(&self) -> bool {
        matches!(
            self.work,
            TaskKind::Create { .. }
                | TaskKind::Clone { .. }
                | TaskKind::Restore { .. }
                | TaskKind::Import
        )
    }

    /// Whether the task is a move or a takeover, which give the server another host.
    pub const fn changes_host(&self) -> bool {
        matches!(self.work, TaskKind::Move { .. } | TaskKind::Takeover { .. })
    }

    /// Whether the task has yet to reach the step that stops its server, or that moves it live.
    pub fn is_before_interruption(&self) -> bool {
        self.is_before(Step::Stop) || self.is_before(Step::Migrate)
    }

    /// Whether only this task may start or stop its server now.
    pub fn controls_start_and_stop(&self) -> bool {
        let is_before_stop = matches!(
            self.work,
            TaskKind::Move { .. } | TaskKind::Rollback { .. } | TaskKind::Restart
        ) && self.is_before_interruption();
        self.creates_server()
            || self.work == TaskKind::Delete
            || ((self.has_own_epoch() || self.work == TaskKind::Restart) && !is_before_stop)
    }

    /// Whether the task is waiting for a moment at which its server has no call.
    pub fn awaits_idle(&self) -> bool {
        matches!(
            self.step(),
            Some(Step::AwaitIdle | Step::AwaitIdleAgain | Step::AwaitRollback)
        )
    }

    /// Whether the task is a takeover that has reached its stop. Its server's lease is not renewed
    /// from then on, so a failed check of the target leaves the server running.
    pub fn ends_lease(&self) -> bool {
        matches!(self.work, TaskKind::Takeover { .. }) && !self.is_before(Step::Stop)
    }

    /// Whether the task gives its server another volume. Such a task stops the server in a new
    /// epoch, so that no late request can start it on the former volume.
    pub const fn has_own_epoch(&self) -> bool {
        self.changes_host() || matches!(self.work, TaskKind::Rollback { .. })
    }

    /// Whether the task is a rollback that may have removed its server's volume. Such a task cannot
    /// be cancelled, since that would leave the server without a volume.
    pub fn is_replacing_volume(&self) -> bool {
        matches!(self.step(), Some(Step::ReplaceVolume | Step::RecoverVolume))
            && !self.is_failback_to_another_host()
    }

    /// The label under which the task keeps its snapshot.
    pub fn label(&self) -> Option<&str> {
        if let TaskKind::Snapshot { label }
        | TaskKind::Rollback { label, .. }
        | TaskKind::Update { label, .. } = &self.work
        {
            Some(label)
        } else {
            None
        }
    }

    /// The name of the image that the task adds.
    pub fn image_name(&self) -> Option<&str> {
        if let TaskKind::AddImage { name, .. } = &self.work {
            Some(name)
        } else {
            None
        }
    }

    /// The id that the task's image gets, if the task adds one.
    pub const fn added_image_id(&self) -> ImageId {
        ImageId::new(self.id.get())
    }

    /// The added image from which the task creates its server.
    pub const fn source_image(&self) -> Option<ImageId> {
        if let TaskKind::Create {
            source: Source::Added(image),
            ..
        } = self.work
        {
            Some(image)
        } else {
            None
        }
    }

    /// The task's completed transfers.
    pub fn transfers(&self) -> impl Iterator<Item = &Transfer> {
        self.done.iter().filter_map(|done| {
            if let Output::Sent(sent) = &done.output {
                Some(sent)
            } else {
                None
            }
        })
    }

    /// How long the task took, or has taken until now.
    pub fn duration(&self, now: Timestamp) -> Duration {
        self.end
            .as_ref()
            .map_or(now, |(at, _)| *at)
            .since(self.started_at)
    }
}

/// The steps of a task whose log has no `TaskPlanned`. These lists are part of the log's format,
/// and never change.
pub(super) fn default_steps(work: &TaskKind, at: &PoolRef) -> &'static [Step] {
    use Step::{LastSend, LastSnapshot, MakePool, MakeVolume, Send, Snapshot, Stop, Try, Wipe};
    match work {
        TaskKind::MakePool { .. } => &[MakePool],
        TaskKind::ChangePool(_) => &[Step::ChangePool],
        TaskKind::Create { .. } | TaskKind::Restore { .. } => &[MakeVolume],
        TaskKind::Clone { .. } => &[Snapshot, MakeVolume],
        TaskKind::Delete => &[Stop, Wipe],
        // A backup into the server's own pool is just a snapshot, so nothing is sent.
        TaskKind::Copy { to, .. } if to == at => &[Snapshot],
        TaskKind::Copy { .. } => &[Snapshot, Send],
        TaskKind::Move { .. } => &[Snapshot, Send, Stop, LastSnapshot, LastSend, MakeVolume],
        TaskKind::Takeover { .. } => &[Stop, MakeVolume],
        TaskKind::RestoreTest { .. } => &[MakeVolume, Try],
        TaskKind::AddImage { .. } => &[Step::Unpack],
        TaskKind::Snapshot { .. } => &[Snapshot],
        TaskKind::Rollback { from, .. } if from == at => &[Stop, LastSnapshot, Step::ReplaceVolume],
        TaskKind::Rollback { .. } => &[Send, Stop, LastSnapshot, Step::ReplaceVolume],
        TaskKind::Restart => &[Stop],
        TaskKind::Update { .. } => &[
            Step::AwaitIdle,
            Snapshot,
            Step::AwaitIdleAgain,
            Step::RunCommand,
            Step::AwaitService,
        ],
        TaskKind::Stop { .. } => &[Step::AwaitIdle],
        TaskKind::Import => &[Step::Receive],
        TaskKind::AdoptPool(_) => &[Step::AdoptPool],
        TaskKind::Tidy(_) => &[Step::Tidy],
    }
}
