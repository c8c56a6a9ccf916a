//! What a host has to do so that its engines match the log. After a crash the same state gives the
//! same actions, and each of them can be repeated.

use std::time::Duration;

use log_format::event::{
    Condition, EngineKind, Leftover, LeftoverKind, Nic, NicAddress, Output, PoolSite, Problem,
    ProblemCode, Sealed, ServerOption, ServerSpec, Source, Step, TaskKind,
};
use log_format::ids::{Epoch, HostId, RecoveryPointId, RunId, ServerId, TaskId};

use super::checks::{probed_snapshot, test_boot};
use super::shared;
use crate::decide::{
    Compute, HOUSEKEEPING, Report, Routine, RoutineResult, Run, ScheduleState, Server, Task,
};
use engine_protocol::{
    ArchiveRequest, Contents, EngineRequest, EngineResponse, EpochToken, GuestSetup, HealthProbe,
    MigrationRequest, NicConfig, Password, Priority, RunConfig, Running, SharedRequest,
    TargetRequirements, TransferRequest,
};

/// Seconds before the second, third and fourth attempt at a step.
const RETRY_DELAYS_SECONDS: [u64; 3] = [2, 5, 10];
/// Seconds before each retry of a step of a scheduled copy. They are longer, since no user is
/// waiting.
const SCHEDULED_RETRY_DELAYS_SECONDS: [u64; 3] = [30, 120, 300];
/// How long a copy waits after its server has moved, so that the boot has the disk and the CPUs.
const HEAD_START_SECONDS: u64 = 5;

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
    fn new(name: ActionKey, action: Action) -> Self {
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

/// The actions that a host has to perform now. `running` lists the servers that its engines run, or
/// is `None` if that is unknown.
pub fn planned_actions(
    compute: &Compute,
    host: HostId,
    running: Option<&[Running]>,
) -> Vec<PlannedAction> {
    let steps = compute
        .open_tasks()
        .filter_map(|task| plan_task_step(compute, task, host));
    let servers = compute.servers_by_priority(host).into_iter();
    let power_actions = servers.filter_map(|server| {
        plan_power_action(
            compute,
            server,
            running?
                .iter()
                .find(|running_server| running_server.server == server.id),
        )
    });
    let leftovers = compute.leftovers().filter(|(leftover, _)| {
        leftover.place.host == host && !compute.awaits_pool(&leftover.place)
    });
    let routines = compute.routines().filter(|(server, routine)| {
        routine.from.host == host && !shared::is_volume_in_doubt(compute, *server)
    });
    steps
        .chain(power_actions)
        .chain(routines.map(|(server, routine)| plan_routine(server, routine)))
        .chain(
            leftovers.filter_map(|(leftover, _)| plan_leftover_removal(compute, leftover, running)),
        )
        .collect()
}

/// The actions of a host that was removed from the cluster. Its servers are deleted or run
/// elsewhere, so it kills those that it runs. Their data stays.
pub(super) fn actions_after_removal(
    compute: &Compute,
    running: Option<&[Running]>,
) -> Vec<PlannedAction> {
    let stop = |running_server: &Running| {
        let stop = EngineRequest::Stop(epoch_token(compute, running_server.server)?, 0);
        Some(PlannedAction::new(
            ActionKey::Power(running_server.server),
            Action::Request(stop, None),
        ))
    };
    running.into_iter().flatten().filter_map(stop).collect()
}

/// Whether the state of a renewal, or a later one, still allows an [`Action::StartLeased`]. If a
/// takeover has begun meanwhile, the server got no lease, and an engine that never had a lease for
/// it would run it with no time limit.
pub fn may_start(compute: &Compute, start: &EngineRequest) -> bool {
    let EngineRequest::Start(epoch_token, _) = start else {
        return false;
    };
    compute
        .server(epoch_token.server)
        .is_some_and(|server| server.is_on && server.epoch == epoch_token.epoch)
}

/// Whether the current state still asks a host for a start that was planned from an older state.
pub(super) fn is_still_wanted(compute: &Compute, host: HostId, start: &PlannedAction) -> bool {
    let ActionKey::Power(id) = start.name else {
        return true;
    };
    let server_here = compute
        .server(id)
        .filter(|server| server.place.host == host);
    server_here
        .and_then(|server| plan_power_action(compute, server, None))
        .is_some_and(|current_action| current_action.action == start.action)
}

/// How long the target of a takeover waits from the moment at which it sees the task. The leader
/// often knows sooner that the lease has ended: see [`super::lapses`].
pub fn takeover_wait(compute: &Compute, server: &Server) -> Duration {
    compute
        .wait_after_renewal(server)
        .max(compute.wait_after_stop(server))
}

/// The transfer that a host may send to another one now, under this task id.
pub fn expected_transfer(
    compute: &Compute,
    from: HostId,
    task: TaskId,
    server: ServerId,
) -> Option<TransferRequest> {
    let routine = compute
        .routine_of(server)
        .filter(|routine| routine.has_changed && routine.from.host == from);
    let routine = routine
        .map(|routine| routine_transfer(server, routine))
        .filter(|transfer| transfer.task == task);
    routine.or_else(|| {
        transfer_request(
            compute,
            compute.task(task).filter(|task| task.host() == from)?,
        )
    })
}

/// How urgent the heavy steps of a task are. A routine copy has no task.
pub fn priority_of(compute: &Compute, task: TaskId) -> Priority {
    let is_background_work = |task: &Task| {
        matches!(
            task.work,
            TaskKind::Copy { .. } | TaskKind::RestoreTest { .. } | TaskKind::Tidy(_)
        )
    };
    if compute.task(task).is_none_or(is_background_work) {
        Priority::Background
    } else {
        Priority::Usual
    }
}

fn routine_transfer(server: ServerId, routine: &Routine) -> TransferRequest {
    TransferRequest {
        task: TaskId::new(routine.point.get()),
        epoch_token: EpochToken {
            server,
            epoch: routine.epoch,
        },
        point: routine.point,
        from_pool: routine.from.pool.clone(),
        to_host: routine.to.host,
        to_pool: routine.to.pool.clone(),
        expected_base: Some(routine.base),
        limit_mbps: None,
        is_return: false,
    }
}

fn plan_routine(server: ServerId, routine: &Routine) -> PlannedAction {
    let transfer = routine_transfer(server, routine);
    if routine.has_changed {
        return PlannedAction::new(
            ActionKey::Routine(server, routine.run),
            Action::Routine(transfer),
        );
    }
    let question = EngineRequest::IsUnchanged(transfer.epoch_token, routine.base, routine.at);
    PlannedAction::new(
        ActionKey::DetectChanges(server, routine.run),
        Action::Request(question, None),
    )
}

/// The snapshot transfer that a task's current step needs.
pub fn transfer_request(compute: &Compute, task: &Task) -> Option<TransferRequest> {
    if matches!(task.work, TaskKind::Rollback { .. }) {
        return returning_transfer(compute, task);
    }
    let server = task.server()?;
    let to = task.work.target()?;
    if compute.host_with_blocking_leftover(task).is_some() {
        return None;
    }
    let common_base = || {
        let mut points_at_target = compute
            .points_of(server)
            .iter()
            .filter(|point| point.place == *to);
        points_at_target
            .rfind(|point| compute.point(server, point.id, &task.at).is_some())
            .map(|point| point.id)
    };
    let (point, expected_base) = if task.step()? == Step::LastSend && task.sends_last_changes() {
        (task.last_snapshot_id(), common_base())
    } else if task.step()? == Step::LastSend {
        let is_third_send = task.output_of(Step::SecondSend).is_some();
        (
            task.last_snapshot_id(),
            Some(if is_third_send {
                task.second_snapshot_id()
            } else {
                task.point()
            }),
        )
    } else if task.step()? == Step::SecondSend {
        (task.second_snapshot_id(), Some(task.point()))
    } else {
        (
            task.step()
                .filter(|step| *step == Step::Send)
                .map(|_| task.point())?,
            common_base(),
        )
    };
    Some(TransferRequest {
        task: task.id,
        epoch_token: epoch_token(compute, server)?,
        point,
        from_pool: task.at.pool.clone(),
        to_host: to.host,
        to_pool: to.pool.clone(),
        expected_base,
        limit_mbps: if let TaskKind::Copy { limit_mbps, .. } = task.work {
            limit_mbps
        } else {
            None
        },
        is_return: false,
    })
}

/// The transfer that copies a rollback's recovery point to the server's pool.
fn returning_transfer(compute: &Compute, task: &Task) -> Option<TransferRequest> {
    let (TaskKind::Rollback { point, from, .. }, Some(Step::Send)) = (&task.work, task.step())
    else {
        return None;
    };
    Some(TransferRequest {
        task: task.id,
        epoch_token: epoch_token(compute, task.server()?)?,
        point: *point,
        from_pool: from.pool.clone(),
        to_host: task.at.host,
        to_pool: task.at.pool.clone(),
        expected_base: None,
        limit_mbps: None,
        is_return: true,
    })
}

fn plan_task_step(compute: &Compute, task: &Task, host: HostId) -> Option<PlannedAction> {
    let step = task.step()?;
    if compute.host_with_blocking_leftover(task).is_some() {
        return None;
    }
    if (step != Step::Snapshot && compute.awaits_repository(task))
        || compute.awaits_empty_pool(task)
    {
        return None;
    }
    let name = ActionKey::Step(task.id, step, task.failures);
    if let TaskKind::Takeover { to, is_forced, .. } = &task.work
        && to.host == host
        && compute.may_proceed_at_lease_end(task)
    {
        // The watch reports when its claims have fenced the server.
        if !is_forced && compute.needs_claims(compute.server(task.server()?)?) {
            return None;
        }
        let after = if *is_forced {
            Duration::ZERO
        } else {
            takeover_wait(compute, compute.server(task.server()?)?)
        };
        #[cfg(bug = "lease_not_awaited")]
        let after = if log_format::planted::is_on("lease_not_awaited") {
            Duration::ZERO
        } else {
            after
        };
        let lapsed = Report::Step {
            task: task.id,
            step,
            failures: 0,
            result: Ok(Output::Lapsed),
        };
        return Some(PlannedAction {
            after,
            ..PlannedAction::new(name, Action::Report(lapsed))
        });
    }
    // A source host that is back keeps its server, and the leader cancels the failover.
    let gives_way = step == Step::Stop && compute.yields_to_source(task);
    #[cfg(bug = "returning_source_loses")]
    let gives_way = gives_way && !log_format::planted::is_on("returning_source_loses");
    if gives_way && compute.may_proceed_at_lease_end(task) {
        return None;
    }
    if task.host() != host && compute.may_outwait_target(task) {
        // The VM runs at the target under a lease there, which is not renewed from now on.
        let mut server_at_target = compute.server(task.server()?)?.clone();
        server_at_target.place = task.work.target()?.clone();
        server_at_target.is_on = true;
        let lapsed = Report::Step {
            task: task.id,
            step,
            failures: task.failures,
            result: Ok(Output::Lapsed),
        };
        return Some(PlannedAction {
            after: takeover_wait(compute, &server_at_target),
            ..PlannedAction::new(name, Action::Report(lapsed))
        });
    }
    let action = (task.host() == host && !shared::awaits_single_volume(compute, task, step))
        .then(|| {
            repository_step(task, step)
                .or_else(|| shared_step(compute, task, step))
                .or_else(|| action_for_step(compute, task, step))
        })??;
    let is_scheduled = |(plan, run): (&ScheduleState, &Run)| {
        run.slot.is_some() && plan.schedule.cycle_minutes >= 60
    };
    let has_long_retry_delays = task
        .run()
        .and_then(|run| compute.run(run))
        .is_some_and(is_scheduled);
    let pauses = if has_long_retry_delays {
        SCHEDULED_RETRY_DELAYS_SECONDS
    } else {
        RETRY_DELAYS_SECONDS
    };
    let pause = task
        .failures
        .checked_sub(1)
        .and_then(|index| pauses.get(usize::from(index)).copied());
    let pause = pause.or_else(|| would_delay_boot(compute, task).then_some(HEAD_START_SECONDS));
    Some(PlannedAction {
        after: Duration::from_secs(pause.unwrap_or(0)),
        ..PlannedAction::new(name, action)
    })
}

/// Whether a task is about to copy a telephone system that is booting on its new host. The boot
/// takes precedence, since phones wait for it.
fn would_delay_boot(compute: &Compute, task: &Task) -> bool {
    let is_automatic = task
        .run()
        .and_then(|run| compute.run(run))
        .is_some_and(|(_, run)| run.command == HOUSEKEEPING);
    let is_booting = |server: &Server| {
        server.is_on
            && server.former_place.is_some()
            && compute.is_telephone_system(server)
            && task.started_at.since(server.condition.1).as_secs() < HEAD_START_SECONDS
    };
    is_automatic
        && task.done.is_empty()
        && task
            .server()
            .and_then(|id| compute.server(id))
            .is_some_and(is_booting)
}

/// The action of a rollback's step that reads a backup in a repository.
fn repository_step(task: &Task, step: Step) -> Option<Action> {
    let reads_backup =
        task.repository.is_some() && matches!(step, Step::CheckTarget | Step::ReplaceVolume);
    reads_backup.then_some(Action::Remote(task.id))
}

/// The action of a step that only a shared pool has, or that differs there.
fn shared_step(compute: &Compute, task: &Task, step: Step) -> Option<Action> {
    let token = || epoch_token(compute, task.server()?);
    let server = || compute.server(task.server()?);
    let request = match (step, &task.work) {
        (
            Step::MakePool,
            TaskKind::MakePool {
                site: PoolSite::Ceph(ceph),
                ..
            },
        ) => {
            let make = SharedRequest::MakePool(
                task.at.pool.clone(),
                ceph.0.clone(),
                Password(String::new()),
            );
            return Some(Action::Request(
                EngineRequest::Shared(make),
                Some(ceph.1.clone()),
            ));
        }
        // A source host that answers needs no fence.
        (Step::Stop, TaskKind::Takeover { .. }) if task.keeps_volume() => {
            let stop = EngineRequest::Stop(token()?, stop_grace_seconds(compute, task, server()?));
            return Some(Action::Both(stop, shared::detach(token()?, &task.at)));
        }
        // A deletion that loses its host after this step leaves only a wipe, which attaches
        // nothing.
        (Step::Stop, TaskKind::Delete)
            if compute.is_shared(&task.at)
                && shared::is_unconfirmed(server()?)
                && compute.pool_broken_since(&task.at).is_none() =>
        {
            let stop = EngineRequest::Stop(token()?, stop_grace_seconds(compute, task, server()?));
            return Some(Action::Both(shared::attach_again(server()?), stop));
        }
        // A VM that is switched off during its live move gets no start that would attach its image.
        (Step::Start, _) if task.is_live() && task.keeps_volume() && !server()?.is_on => {
            shared::attach_again(server()?)
        }
        // This works even in a full Ceph, which accepts no claim and no write.
        (Step::Wipe, _) if compute.is_shared(&task.at) && compute.empties_image(task) => {
            return Some(Action::Both(
                shared::discard_image(token()?, &task.at),
                EngineRequest::Wipe(token()?),
            ));
        }
        (Step::Wipe, _) if compute.is_shared(&task.at) => {
            return Some(Action::Both(
                shared::attach_again(server()?),
                EngineRequest::Wipe(token()?),
            ));
        }
        (Step::Fence, work) => {
            EngineRequest::Shared(SharedRequest::Fence(token()?, work.target()?.pool.clone()))
        }
        (Step::Attach, TaskKind::RestoreTest { .. }) => {
            shared::attach_for(compute, task, restore_test_epoch_token(task))?
        }
        (Step::Attach, _) => shared::attach_for(compute, task, token()?)?,
        (Step::Detach, _) => shared::detach(token()?, &task.at),
        _ => return None,
    };
    Some(Action::Request(request, None))
}

fn action_for_step(compute: &Compute, task: &Task, step: Step) -> Option<Action> {
    let token = || epoch_token(compute, task.server()?);
    let server = || compute.server(task.server()?);
    let request = match (step, &task.work) {
        (Step::MakePool, TaskKind::MakePool { kind, site }) => EngineRequest::MakePool {
            name: task.at.pool.clone(),
            kind: *kind,
            site: site.clone(),
        },
        (Step::ChangePool, TaskKind::ChangePool(change)) => {
            EngineRequest::ChangePool(task.at.pool.clone(), change.clone())
        }
        (Step::Snapshot, TaskKind::Copy { .. }) => return probed_snapshot(compute, task),
        (Step::Snapshot, _) | (Step::LastSnapshot, TaskKind::Rollback { .. }) => {
            EngineRequest::Snapshot(
                epoch_token(compute, task.server_read_from()?)?,
                task.point(),
            )
        }
        (Step::SecondSnapshot, _) => EngineRequest::Snapshot(token()?, task.second_snapshot_id()),
        (Step::LastSnapshot, TaskKind::Takeover { .. }) => {
            return last_snapshot_of_takeover(compute, task);
        }
        (Step::LastSnapshot, _) => EngineRequest::Snapshot(token()?, task.last_snapshot_id()),
        (Step::Send | Step::SecondSend | Step::LastSend, _) => {
            return transfer_request(compute, task).map(Action::Transfer);
        }
        (Step::CheckTarget | Step::RecheckTarget, _) => {
            EngineRequest::CheckRequirements(target_requirements(compute, task, server()?))
        }
        (Step::Stop | Step::StopAtTarget, _) => {
            EngineRequest::Stop(token()?, stop_grace_seconds(compute, task, server()?))
        }
        // Use `StartLeased` even if the server needs no lease: the renewal releases a stale lease
        // from an earlier stay on this host.
        (Step::Start, _) if server()?.is_on => {
            return Some(Action::StartLeased(start_request(compute, server()?)));
        }
        (Step::AwaitIdle | Step::AwaitIdleAgain | Step::AwaitRollback, _)
            if server()?.is_on && matches!(server()?.condition.0, Condition::Running(_)) =>
        {
            return task.server().map(Action::AwaitIdle);
        }
        (Step::RunCommand, _) => return Some(Action::RunCommand(task.id)),
        (Step::CheckService, _) => return Some(Action::CheckService(task.id)),
        (Step::AwaitService, TaskKind::Update { .. }) => {
            return Some(Action::AwaitService(task.id));
        }
        (Step::AwaitService, _)
            if task
                .output_of(Step::CheckService)
                .is_some_and(Output::has_answered) =>
        {
            return Some(Action::AwaitArrival(task.id));
        }
        (
            Step::Start
            | Step::AwaitService
            | Step::AwaitIdle
            | Step::AwaitIdleAgain
            | Step::AwaitRollback,
            _,
        ) => {
            let result = Ok(Output::Done);
            return Some(Action::Report(Report::Step {
                task: task.id,
                step,
                failures: task.failures,
                result,
            }));
        }
        (Step::CheckHardware, _) => return live_move(compute, task).map(Action::CheckHardware),
        (Step::Migrate, _) => return live_move(compute, task).map(Action::Migrate),
        (Step::CheckArrival, _) => EngineRequest::Migration(MigrationRequest::Conclude(token()?)),
        (Step::Wipe, _) => EngineRequest::Wipe(token()?),
        (Step::MakeVolume, _) if task.repository.is_none() => {
            return make_volume_action(compute, task);
        }
        (
            Step::MakeVolume
            | Step::Upload
            | Step::Tidy
            | Step::SendToSite
            | Step::Fetch
            | Step::LastFetch,
            _,
        ) => {
            return Some(Action::Remote(task.id));
        }
        (Step::Receive, _) => EngineRequest::Archive(ArchiveRequest::AwaitImport(token()?)),
        (Step::AdoptPool, TaskKind::AdoptPool(path)) => {
            EngineRequest::Archive(ArchiveRequest::AdoptPool {
                name: task.at.pool.clone(),
                path: path.clone(),
            })
        }
        (Step::Try, _) => test_boot(compute, task)?,
        (Step::Unpack, TaskKind::AddImage { source, .. }) => EngineRequest::AddImage {
            image: task.added_image_id(),
            pool: task.at.pool.clone(),
            source: source.clone(),
        },
        (Step::ReplaceVolume | Step::RecoverVolume, _) => {
            let point = if step == Step::ReplaceVolume {
                task.source_point()?
            } else {
                task.point()
            };
            EngineRequest::ReplaceVolume {
                epoch_token: token()?,
                pool: task.at.pool.clone(),
                point,
            }
        }
        (Step::MakePool | Step::ChangePool | Step::Unpack | Step::AdoptPool, _)
        | (Step::Fence | Step::Attach | Step::Detach, _) => return None,
    };
    Some(Action::Request(request, None))
}

fn last_snapshot_of_takeover(compute: &Compute, task: &Task) -> Option<Action> {
    let server = compute.server(task.server()?)?;
    let epoch_token = epoch_token(compute, server.id)?;
    let snapshot = EngineRequest::Snapshot(epoch_token, task.last_snapshot_id());
    // If the lease has ended before the stop did, the server may still be shutting down.
    if task.output_of(Step::Stop) == Some(&Output::Lapsed) {
        return Some(Action::Both(
            EngineRequest::Stop(epoch_token, stop_grace_seconds(compute, task, server)),
            snapshot,
        ));
    }
    Some(Action::Request(snapshot, None))
}

/// The seconds that a task waits for its server to shut down. A stop that was requested in the
/// meantime may shorten them.
fn stop_grace_seconds(compute: &Compute, task: &Task, server: &Server) -> u32 {
    let is_for_owner = matches!(task.work, TaskKind::Restart | TaskKind::Rollback { .. });
    let default_grace = if is_for_owner {
        server.profile.grace_seconds
    } else {
        compute.provider_grace_seconds(server)
    };
    if task.is_switched_off {
        default_grace.min(server.stop_grace)
    } else {
        default_grace
    }
}

/// The data of a task's live move. The source host sends a VM only for such a move.
pub fn live_move(compute: &Compute, task: &Task) -> Option<LiveMove> {
    let server = compute.server(task.server()?)?;
    let to = task.work.target()?;
    let epoch_token = EpochToken {
        server: server.id,
        epoch: task.epoch,
    };
    Some(LiveMove {
        from: task.at.host,
        epoch_token,
        definition: run_config(compute, &server.profile, &to.pool),
    })
}

/// The requirements for the host on which a task starts its server. A takeover proceeds even with
/// too little memory, since the alternative may be no server at all.
fn target_requirements(compute: &Compute, task: &Task, server: &Server) -> TargetRequirements {
    TargetRequirements {
        server: server.id,
        definition: run_config(
            compute,
            &server.profile,
            &task.work.target().unwrap_or(&task.at).pool,
        ),
        point: task.source_point().or(task
            .output_of(Step::SecondSend)
            .map(|_| task.second_snapshot_id())),
        is_memory_checked: server.is_on && matches!(task.work, TaskKind::Move { .. }),
    }
}

fn start_request(compute: &Compute, server: &Server) -> EngineRequest {
    EngineRequest::Start(
        EpochToken {
            server: server.id,
            epoch: server.epoch,
        },
        run_config(compute, &server.profile, &server.place.pool),
    )
}

pub(super) fn epoch_token(compute: &Compute, server: ServerId) -> Option<EpochToken> {
    Some(EpochToken {
        server,
        epoch: compute.server(server)?.epoch,
    })
}

pub(super) const fn restore_test_epoch_token(task: &Task) -> EpochToken {
    EpochToken {
        server: task.restore_test_copy_id(),
        epoch: Epoch::new(1),
    }
}

fn make_volume_action(compute: &Compute, task: &Task) -> Option<Action> {
    let epoch_token = EpochToken {
        server: task.server()?,
        epoch: task.epoch,
    };
    let of = task.server_read_from()?;
    let contents_of = |point: RecoveryPointId| Contents::Point { of, point };
    let (epoch_token, contents, secret) = match &task.work {
        TaskKind::Create {
            source, password, ..
        } => {
            let contents = match source {
                Source::Template(name) => Contents::Template(name.clone()),
                Source::Image(path) => Contents::Image(path.clone()),
                Source::Added(image) => Contents::Added(*image),
            };
            (epoch_token, contents, password.clone())
        }
        TaskKind::Clone { .. } => (epoch_token, contents_of(task.point()), None),
        TaskKind::Move { .. } => (epoch_token, contents_of(task.last_snapshot_id()), None),
        TaskKind::Takeover { .. } if task.has_sent_last_changes() => {
            (epoch_token, contents_of(task.last_snapshot_id()), None)
        }
        TaskKind::Restore { point, .. } | TaskKind::Takeover { point, .. } => {
            (epoch_token, contents_of(*point), None)
        }
        TaskKind::RestoreTest { point } => {
            (restore_test_epoch_token(task), contents_of(*point), None)
        }
        TaskKind::MakePool { .. }
        | TaskKind::ChangePool(_)
        | TaskKind::Delete
        | TaskKind::Copy { .. }
        | TaskKind::AddImage { .. }
        | TaskKind::Snapshot { .. }
        | TaskKind::Rollback { .. }
        | TaskKind::Stop { .. }
        | TaskKind::Import
        | TaskKind::AdoptPool(_)
        | TaskKind::Tidy(_)
        | TaskKind::Update { .. }
        | TaskKind::Restart => return None,
    };
    let pool = task.work.target().unwrap_or(&task.at).pool.clone();
    let is_about_disk = |option: &&ServerOption| {
        matches!(
            option,
            ServerOption::Disk(_) | ServerOption::Uefi(_) | ServerOption::Iso(_)
        )
    };
    let machine = compute
        .server(epoch_token.server)
        .filter(|server| server.profile.engine == EngineKind::Qemu);
    let options = machine
        .iter()
        .flat_map(|server| &server.profile.options)
        .filter(is_about_disk)
        .cloned()
        .collect();
    let is_clone = matches!(task.work, TaskKind::Clone { .. });
    let restores_machine = machine.is_some() && matches!(task.work, TaskKind::Restore { .. });
    let source = if restores_machine {
        compute.source_server(epoch_token.server)
    } else {
        None
    };
    let id_at_source = source.and_then(|source| {
        Some(
            compute
                .site(&source.site)?
                .site
                .translate_server_id(epoch_token.server),
        )
    });
    let setup = GuestSetup {
        is_clone,
        has_new_owner: compute.restores_for_new_owner(task),
        is_second_volume: task.stays_on_host(),
        id_at_source,
        options,
        ..GuestSetup::default()
    };
    Some(Action::Request(
        EngineRequest::MakeVolume {
            epoch_token,
            pool,
            contents,
            password: None,
            setup,
        },
        secret,
    ))
}

/// The settings with which the engine service runs a server.
pub fn run_config(compute: &Compute, profile: &ServerSpec, pool: &str) -> RunConfig {
    let config = |nic: &Nic, NicAddress { network, address }: &NicAddress| {
        let network = compute.network(network)?;
        let address = compute.with_prefix(network, *address)?;
        let bridge = Some(network.bridge.clone());
        let awaits_bridge = compute.awaits_bridge(network);
        Some(NicConfig {
            bridge,
            awaits_bridge,
            address,
            gateway: network.gateway,
            mac: nic.mac,
            number: nic.number,
            has_nat: compute.services_of(network).has_nat,
            vlan: compute.policy_of(network).vlan,
        })
    };
    let mut addresses = profile.nics.iter().flat_map(|nic| {
        nic.addresses
            .iter()
            .filter_map(|address| config(nic, address))
    });
    RunConfig {
        name: profile.name.clone(),
        engine: profile.engine,
        pool: pool.to_owned(),
        memory_bytes: profile.memory_bytes,
        may_emulate: profile.may_emulate,
        nic: addresses.next(),
        more_addresses: addresses.collect(),
        options: profile
            .engine_options()
            .filter(|option| !option.is_about_toll_fraud())
            .cloned()
            .chain(compute.toll_options(profile))
            .collect(),
        name_servers: compute.name_servers_of(profile),
        expects_sip: false,
        test_health_check: None,
        test_call: None,
        outside: compute
            .forwards()
            .find(|(server, _)| server.profile.name == profile.name)
            .map(|(_, forwards)| forwards.outside.clone().into()),
    }
}

fn plan_power_action(
    compute: &Compute,
    server: &Server,
    running: Option<&Running>,
) -> Option<PlannedAction> {
    let mut tasks = compute
        .open_tasks()
        .filter(|task| task.server() == Some(server.id));
    if tasks.any(Task::controls_start_and_stop) {
        return None;
    }
    let epoch_token = EpochToken {
        server: server.id,
        epoch: server.epoch,
    };
    let logged_condition = &server.condition.0;
    let is_shared = compute.is_shared(&server.place);
    let report_condition = |condition| {
        Action::Report(Report::Condition {
            server: server.id,
            generation: server.generation,
            condition,
        })
    };
    let action = match (server.is_on, running, server.profile.nics.first()) {
        (true, Some(_), _) if server.is_outdated => Action::Request(
            EngineRequest::Reconfigure(
                epoch_token,
                run_config(compute, &server.profile, &server.place.pool),
            ),
            None,
        ),
        // The server already runs under its lease, so repairing it needs no majority.
        (true, Some(running), _) if running.is_impaired => {
            Action::Request(start_request(compute, server), None)
        }
        (true, Some(_), Some(nic)) if server.is_mac_live => {
            Action::Request(EngineRequest::SetMac(epoch_token, nic.mac), None)
        }
        (true, Some(running), _)
            if server.is_reconciled && *logged_condition == Condition::Running(running.mac) =>
        {
            return None;
        }
        // After a live move, or a takeover that was undone, the start claims the image for this
        // host.
        (true, Some(_), _) if is_shared && !server.is_reconciled => {
            Action::Request(start_request(compute, server), None)
        }
        (true, Some(running), _) => report_condition(Condition::Running(running.mac)),
        // The renewal also releases a lease from an earlier stay on this host, which would block
        // the start.
        (true, None, _) if compute.is_leased(server) || is_arriving(server) => {
            Action::StartLeased(start_request(compute, server))
        }
        (true, None, _) => Action::Request(start_request(compute, server), None),
        (false, None, _)
            if server.is_reconciled && matches!(logged_condition, Condition::Stopped(_)) =>
        {
            return None;
        }
        (false, ..)
            if is_shared && (running.is_none() || shared::may_run_unattached(compute, server)) =>
        {
            Action::Both(
                shared::attach_again(server),
                EngineRequest::Stop(epoch_token, server.stop_grace),
            )
        }
        (false, ..) => Action::Request(EngineRequest::Stop(epoch_token, server.stop_grace), None),
    };
    let is_restart =
        server.is_on && running.is_none() && matches!(logged_condition, Condition::Running(_));
    Some(PlannedAction {
        generation: server.generation,
        is_restart,
        is_start: server.is_on && running.is_none(),
        ..PlannedAction::new(ActionKey::Power(server.id), action)
    })
}

/// Whether a server may be about to start on this host for the first time since a takeover.
const fn is_arriving(server: &Server) -> bool {
    server.former_place.is_some() && !server.is_reconciled
}

fn plan_leftover_removal(
    compute: &Compute,
    leftover: &Leftover,
    running: Option<&[Running]>,
) -> Option<PlannedAction> {
    let Leftover {
        place,
        server,
        remains,
    } = leftover.clone();
    let is_running = || {
        running.map(|running_servers| {
            running_servers
                .iter()
                .any(|running_server| running_server.server == server)
        })
    };
    let has_second = || shared::has_second_volume(compute, server, place.host);
    let action = match remains {
        LeftoverKind::Attachment(_) if has_second() => return None,
        LeftoverKind::Diverged(..) if has_second() && !is_running()? => return None,
        // A move or a takeover that was undone may have taken the image from this host.
        LeftoverKind::Diverged(epoch, point)
            if compute.is_shared(&place)
                && !is_running()?
                && let Some(attach) =
                    shared::attach_abandoned(compute, EpochToken { server, epoch }, &place) =>
        {
            Action::Both(
                attach,
                EngineRequest::Snapshot(EpochToken { server, epoch }, point),
            )
        }
        LeftoverKind::Volume(epoch) => {
            Action::Request(EngineRequest::Wipe(EpochToken { server, epoch }), None)
        }
        LeftoverKind::Attachment(epoch) => {
            Action::Request(shared::detach(EpochToken { server, epoch }, &place), None)
        }
        LeftoverKind::SecondVolume(epoch) => Action::Request(
            EngineRequest::DropVolume(EpochToken { server, epoch }, place.pool),
            None,
        ),
        LeftoverKind::Image(epoch, _) => {
            Action::Request(shared::inherit_image(compute, leftover, epoch)?, None)
        }
        LeftoverKind::Snapshot(_) if shared::may_be_detached(compute, leftover) => return None,
        LeftoverKind::Diverged(epoch, point) => {
            // The server may already run on its new host, so this old instance is killed at once,
            // unless the kernel can keep it off the network while it stops.
            let unplugs = compute.leases_of(place.host).policy.unplugs;
            let grace = if unplugs {
                compute
                    .server(server)
                    .map_or(0, |server| server.profile.grace_seconds)
            } else {
                0
            };
            let epoch_token = EpochToken { server, epoch };
            Action::Both(
                EngineRequest::Stop(epoch_token, grace),
                EngineRequest::Snapshot(epoch_token, point),
            )
        }
        LeftoverKind::Snapshot(point) => {
            // Keep the snapshot while a task may use it as a transfer's base or to create a volume.
            let needs_snapshot = |task: &Task| {
                let is_reading = matches!(
                    task.step(),
                    Some(
                        Step::Send
                            | Step::SecondSend
                            | Step::LastSend
                            | Step::MakeVolume
                            | Step::SendToSite
                            | Step::Fetch
                            | Step::LastFetch
                    )
                );
                let is_rolled_back_to = matches!(task.work, TaskKind::Rollback { point: recovery_point, .. } if recovery_point == point);
                task.server_read_from() == Some(server) && (is_reading || is_rolled_back_to)
            };
            if compute.open_tasks().any(needs_snapshot)
                || compute
                    .routine_of(server)
                    .is_some_and(|routine| routine.has_changed)
            {
                return None;
            }
            Action::Request(
                EngineRequest::DropSnapshot {
                    server,
                    pool: place.pool,
                    point,
                },
                None,
            )
        }
    };
    let action_key = if compute.is_spent(leftover) {
        ActionKey::Spent
    } else {
        ActionKey::Clear
    };
    Some(PlannedAction::new(action_key(leftover.clone()), action))
}
