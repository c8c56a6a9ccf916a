//! What a host has to do so that its engines match the log. After a crash the same state gives the
//! same actions, and each of them can be repeated.

use engine_protocol::{EngineRequest, EpochToken, Running};
use log_format::event::{Condition, Leftover, LeftoverKind, Step, TaskKind};
use log_format::ids::{HostId, ServerId};

use super::shared;
use super::steps::{plan_task_step, start_request};
use super::transfers::routine_transfer;
use crate::copies::Routine;
use crate::inventory::{Report, Server, Task};
use crate::servers::plan::actions::{Action, ActionKey, PlannedAction, epoch_token};
use crate::servers::plan::run_config::run_config;
use crate::tasks::Tasks;

/// The actions that a host has to perform now. `running` lists the servers that its engines run, or
/// is `None` if that is unknown.
pub fn planned_actions(
    tasks: Tasks<'_>,
    host: HostId,
    running: Option<&[Running]>,
) -> Vec<PlannedAction> {
    let steps = tasks
        .inventory()
        .open_tasks()
        .filter_map(|task| plan_task_step(tasks, task, host));
    let servers = tasks.inventory().servers_by_priority(host).into_iter();
    let power_actions = servers.filter_map(|server| {
        plan_power_action(
            tasks,
            server,
            running?
                .iter()
                .find(|running_server| running_server.server == server.id),
        )
    });
    let leftovers = tasks.inventory().leftovers().filter(|(leftover, _)| {
        leftover.place.host == host && !tasks.failover().awaits_pool(&leftover.place)
    });
    let routines = tasks.copies().routines().filter(|(server, routine)| {
        routine.from.host == host && !shared::is_volume_in_doubt(tasks, *server)
    });
    steps
        .chain(power_actions)
        .chain(routines.map(|(server, routine)| plan_routine(server, routine)))
        .chain(
            leftovers.filter_map(|(leftover, _)| plan_leftover_removal(tasks, leftover, running)),
        )
        .collect()
}

/// The actions of a host that was removed from the cluster. Its servers are deleted or run
/// elsewhere, so it kills those that it runs. Their data stays.
pub(super) fn actions_after_removal(
    tasks: Tasks<'_>,
    running: Option<&[Running]>,
) -> Vec<PlannedAction> {
    let stop = |running_server: &Running| {
        let stop = EngineRequest::Stop(epoch_token(tasks.inventory(), running_server.server)?, 0);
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
pub fn may_start(tasks: Tasks<'_>, start: &EngineRequest) -> bool {
    let EngineRequest::Start(epoch_token, _) = start else {
        return false;
    };
    tasks
        .inventory()
        .server(epoch_token.server)
        .is_some_and(|server| server.is_on && server.epoch == epoch_token.epoch)
}

/// Whether the current state still asks a host for a start that was planned from an older state.
pub(super) fn is_still_wanted(tasks: Tasks<'_>, host: HostId, start: &PlannedAction) -> bool {
    let ActionKey::Power(id) = start.name else {
        return true;
    };
    let server_here = tasks
        .inventory()
        .server(id)
        .filter(|server| server.place.host == host);
    server_here
        .and_then(|server| plan_power_action(tasks, server, None))
        .is_some_and(|current_action| current_action.action == start.action)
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

fn plan_power_action(
    tasks: Tasks<'_>,
    server: &Server,
    running: Option<&Running>,
) -> Option<PlannedAction> {
    let mut own_tasks = tasks
        .inventory()
        .open_tasks()
        .filter(|task| task.server() == Some(server.id));
    if own_tasks.any(Task::controls_start_and_stop) {
        return None;
    }
    let epoch_token = EpochToken {
        server: server.id,
        epoch: server.epoch,
    };
    let logged_condition = &server.condition.0;
    let is_shared = tasks.inventory().is_shared(&server.place);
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
                run_config(tasks.servers(), &server.profile, &server.place.pool),
            ),
            None,
        ),
        // The server already runs under its lease, so repairing it needs no majority.
        (true, Some(running), _) if running.is_impaired => {
            Action::Request(start_request(tasks, server), None)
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
            Action::Request(start_request(tasks, server), None)
        }
        (true, Some(running), _) => report_condition(Condition::Running(running.mac)),
        // The renewal also releases a lease from an earlier stay on this host, which would block
        // the start.
        (true, None, _) if tasks.failover().is_leased(server) || is_arriving(server) => {
            Action::StartLeased(start_request(tasks, server))
        }
        (true, None, _) => Action::Request(start_request(tasks, server), None),
        (false, None, _)
            if server.is_reconciled && matches!(logged_condition, Condition::Stopped(_)) =>
        {
            return None;
        }
        (false, ..)
            if is_shared && (running.is_none() || shared::may_run_unattached(tasks, server)) =>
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
    tasks: Tasks<'_>,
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
    let has_second = || shared::has_second_volume(tasks, server, place.host);
    let action = match remains {
        LeftoverKind::Attachment(_) if has_second() => return None,
        LeftoverKind::Diverged(..) if has_second() && !is_running()? => return None,
        // A move or a takeover that was undone may have taken the image from this host.
        LeftoverKind::Diverged(epoch, point)
            if tasks.inventory().is_shared(&place)
                && !is_running()?
                && let Some(attach) =
                    shared::attach_abandoned(tasks, EpochToken { server, epoch }, &place) =>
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
            Action::Request(shared::inherit_image(tasks, leftover, epoch)?, None)
        }
        LeftoverKind::Snapshot(_) if shared::may_be_detached(tasks, leftover) => return None,
        LeftoverKind::Diverged(epoch, point) => {
            // The server may already run on its new host, so this old instance is killed at once,
            // unless the kernel can keep it off the network while it stops.
            let unplugs = tasks.inventory().leases_of(place.host).policy.unplugs;
            let grace = if unplugs {
                tasks
                    .inventory()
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
            if tasks.inventory().open_tasks().any(needs_snapshot)
                || tasks
                    .copies()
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
    let action_key = if tasks.copies().is_spent(leftover) {
        ActionKey::Spent
    } else {
        ActionKey::Clear
    };
    Some(PlannedAction::new(action_key(leftover.clone()), action))
}
