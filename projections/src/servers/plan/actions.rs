//! The actions that a host carries out on servers, and the reports that follow from their results.

use std::time::Duration;

use engine_protocol::{
    EngineRequest, EngineResponse, EpochToken, HealthProbe, RunConfig, TransferRequest,
};
use log_format::event::{Condition, Leftover, Output, Problem, ProblemCode, Sealed, Step};
use log_format::ids::{Epoch, HostId, RunId, ServerId, TaskId};

use crate::inventory::{Inventory, Report, RoutineResult, Task};

/// Identifies an action. A running action is cancelled once its key is no longer planned.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ActionKey {
    /// An attempt at a step of a task, with the number of earlier failed attempts.
    Step(TaskId, Step, u8),
    /// Starting, stopping or reconfiguring a server. The engine's answer says how a stop went, so
    /// only a stop with a shorter grace period cancels this action.
    Power(ServerId),
    /// Removing a volume or snapshot that is marked for removal.
    Clear(Leftover),
    /// Finding out whether a server has changed, for the routine copy of this run.
    DetectChanges(ServerId, RunId),
    /// The routine copy itself.
    Routine(ServerId, RunId),
    /// Removing a snapshot that a routine copy has displaced.
    Spent(Leftover),
}

impl ActionKey {
    /// Whether the reconciler submits the action's report in a batch. The runtime submits the other
    /// reports.
    pub const fn is_batched(&self) -> bool {
        matches!(
            self,
            Self::DetectChanges(..) | Self::Routine(..) | Self::Spent(_)
        )
    }
}

/// How an action is done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Send a request to the engine service. The secret is the root password for
    /// [`EngineRequest::MakeVolume`], or Ceph's key.
    Request(EngineRequest, Option<Sealed>),
    /// Send [`EngineRequest::Start`], once a majority has confirmed the host's state, the lease is
    /// renewed, and that state still allows the start: see [`may_start`].
    StartLeased(EngineRequest),
    /// Send two requests in order; the second is sent even if the first fails.
    Both(EngineRequest, EngineRequest),
    /// Run the server's health check, if it has one, and send [`EngineRequest::Snapshot`]. The
    /// step's result says whether the server has answered.
    Probed(ServerId, Option<HealthProbe>, EngineRequest),
    /// Transfer a snapshot, once the lease is renewed.
    Transfer(TransferRequest),
    /// Take the snapshot of a routine copy, and transfer it.
    Routine(TransferRequest),
    /// Wait until this server has no call.
    AwaitIdle(ServerId),
    /// Run the command of this update.
    RunCommand(TaskId),
    /// Wait until the server of this update serves as it did before.
    AwaitService(TaskId),
    /// Find out whether phones would reach the server of this move.
    CheckService(TaskId),
    /// Wait until the server of this move is reached as it was before.
    AwaitArrival(TaskId),
    /// Submit this report to the cluster, without a request to the engine service.
    Report(Report),
    /// Carry out this task's step with a repository or a site, which needs their secrets.
    Remote(TaskId),
    /// Fetch the description of a running VM, and check whether this host could continue running
    /// it.
    CheckHardware(LiveMove),
    /// Migrate a running VM to this host, once its lease here is renewed.
    Migrate(LiveMove),
}

/// What the target of a live move needs to know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveMove {
    /// The host that runs the VM.
    pub from: HostId,
    /// The VM, and the epoch of its move.
    pub epoch_token: EpochToken,
    /// The VM's settings, with its pool at the target.
    pub definition: RunConfig,
}

/// Something that a host has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedAction {
    pub name: ActionKey,
    /// How long to wait before starting the action, by the host's own clock.
    pub after: Duration,
    pub action: Action,
    /// For [`ActionKey::Power`]: the server's generation for which the action was planned.
    pub generation: u64,
    /// Whether the action restarts a server that stopped by itself while the log shows it running.
    pub is_restart: bool,
    /// Whether the action starts a server that does not run.
    pub is_start: bool,
}

impl PlannedAction {
    pub(crate) fn new(name: ActionKey, action: Action) -> Self {
        Self {
            name,
            after: Duration::ZERO,
            action,
            generation: 0,
            is_restart: false,
            is_start: false,
        }
    }

    /// Turns the engine's answer into a report to the cluster. `None` means that the action is
    /// retried later.
    pub fn report_of_answer(&self, answer: Result<EngineResponse, Problem>) -> Option<Report> {
        match &self.name {
            ActionKey::Step(..) => self.report_step(answer.map(|answer| {
                if let EngineResponse::Stopped(Some(stop)) = answer {
                    Output::Stopped(stop)
                } else if let EngineResponse::TestBooted { answers_sip } = answer {
                    Output::TestBooted(answers_sip)
                } else if answer == EngineResponse::Reached {
                    Output::Reached
                } else if let EngineResponse::Bytes(bytes) = answer {
                    Output::Unpacked(bytes)
                } else if let EngineResponse::BytesOfExport(bytes) = answer {
                    Output::UnpackedExport(bytes)
                } else if let EngineResponse::Arrived(Some(millis)) = answer {
                    Output::Arrived(millis)
                } else if let EngineResponse::Fenced(clients) = answer {
                    Output::Fenced(clients)
                } else {
                    Output::Done
                }
            })),
            ActionKey::Power(server) => {
                let condition = match answer {
                    Ok(EngineResponse::Started(running)) => Condition::Running(running.mac),
                    Ok(EngineResponse::Stopped(stop)) => Condition::Stopped(stop),
                    Err(problem) if problem.code != ProblemCode::EnginesUnreachable => {
                        Condition::Failed(problem)
                    }
                    Ok(_) | Err(_) => return None,
                };
                Some(Report::Condition {
                    server: *server,
                    generation: self.generation,
                    condition,
                })
            }
            ActionKey::DetectChanges(server, run) => {
                let is_unchanged = answer == Ok(EngineResponse::Unchanged(true));
                let result = if is_unchanged {
                    RoutineResult::Unchanged
                } else {
                    RoutineResult::Changed
                };
                Some(Report::Routines(vec![(*server, *run, result)]))
            }
            ActionKey::Routine(..) => self.report_step(answer.map(|_| Output::Done)),
            ActionKey::Spent(leftover) => answer
                .is_ok()
                .then(|| Report::SpentRemoved(vec![leftover.clone()])),
            ActionKey::Clear(leftover) => {
                let is_absent = |problem: &Problem| {
                    problem.code == ProblemCode::Missing
                        && leftover.remains.rescue_snapshot().is_some()
                };
                let is_cleared = answer.as_ref().err().is_none_or(is_absent);
                is_cleared.then(|| Report::Cleared {
                    leftover: leftover.clone(),
                    is_kept: answer.is_ok(),
                })
            }
        }
    }

    /// The server that the action starts or takes a snapshot of. Its host first reports the
    /// snapshots that its pool lacks, since the pool may have gone back in time.
    pub const fn server_whose_volume_is_used(&self) -> Option<ServerId> {
        if let Action::Routine(TransferRequest { epoch_token, .. })
        | Action::Request(EngineRequest::Snapshot(epoch_token, _), _)
        | Action::Probed(.., EngineRequest::Snapshot(epoch_token, _))
        | Action::Both(_, EngineRequest::Snapshot(epoch_token, _)) = &self.action
        {
            Some(epoch_token.server)
        } else if let (ActionKey::Power(server), true) = (&self.name, self.is_start) {
            Some(*server)
        } else {
            None
        }
    }

    /// The report on the result of a step.
    pub fn report_step(&self, result: Result<Output, Problem>) -> Option<Report> {
        if let ActionKey::Routine(server, run) = self.name {
            let result = if let Ok(Output::Sent(sent)) = result {
                RoutineResult::Copied(sent.rate.bytes)
            } else {
                RoutineResult::Failed
            };
            return Some(Report::Routines(vec![(server, run, result)]));
        }
        let ActionKey::Step(task, step, failures) = self.name else {
            return None;
        };
        Some(Report::Step {
            task,
            step,
            failures,
            result,
        })
    }
}

pub(crate) fn epoch_token(inventory: &Inventory, server: ServerId) -> Option<EpochToken> {
    Some(EpochToken {
        server,
        epoch: inventory.server(server)?.epoch,
    })
}

pub(crate) const fn restore_test_epoch_token(task: &Task) -> EpochToken {
    EpochToken {
        server: task.restore_test_copy_id(),
        epoch: Epoch::new(1),
    }
}
