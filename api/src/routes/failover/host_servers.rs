//! Routes that act on all servers of a host: drain, undrain, takeover and failback.

use std::cmp::Reverse;

use api_types::compute::{
    HostServers, HostTasksStarted, PostHostDrain, PostHostTakeover, PostWhenIdle,
};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{Privilege, Step, TaskKind};
use log_format::ids::{HostId, ServerId};
use projections::common::quoted;
use projections::inventory::{Inventory, Server, Task};
use projections::model::{CommandBody, ComputeCommand};
use projections::tasks::{DEFAULT_DEADLINE_SECONDS, IdleWork};

use super::switch::takeover_target;
use crate::dto::compute::{ComputeView, is_former_host};
use crate::error::{ApiError, Code};
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{find_host, request_missing_bridge_reports};
use crate::routes::harm;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::each_server::{ServerAction, TaskPerServer};
use crate::routes::tasks::idle::{command_for, fetch_health_for_waiting_tasks, idle_deadline};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::GET_HOST_SERVERS, show),
    bind!(routes::DRAIN_HOST, drain),
    bind!(routes::UNDRAIN_HOST, undrain),
    bind!(routes::TAKE_OVER_HOST, take_over),
    bind!(routes::FAIL_BACK_HOST, fail_back),
];

async fn drain(call: Call, body: JsonBody<PostHostDrain>) -> Result<Reply<HostServers>, ApiError> {
    set_drain(call, body, |host, idle_seconds| ComputeCommand::Drain {
        host,
        idle_seconds,
    })
    .await
}

async fn undrain(
    call: Call,
    body: JsonBody<PostHostDrain>,
) -> Result<Reply<HostServers>, ApiError> {
    set_drain(call, body, |host, idle_seconds| ComputeCommand::Undrain {
        host,
        idle_seconds,
    })
    .await
}

fn host_from_path(call: &Call) -> Result<HostId, ApiError> {
    let found = find_host(&call.app, "host", call.path_value("host"));
    let without_field = |text: &str| text.trim_start_matches("host: ").to_owned();
    found.map_err(|error| ApiError::new(Code::NotFound, error.text().map_text(without_field)))
}

/// Finds a removed host that still has servers, as a forced new cluster leaves behind.
fn removed_host_with_servers(call: &Call) -> Option<HostId> {
    let views = call.app.ports.reads.views();
    let name_or_id = call.path_value("host");
    let named = views.hosts.rows().filter(|row| {
        row.name.as_bytes() == name_or_id.as_bytes() || row.host.to_string() == name_or_id
    });
    named.map(|row| row.host).find(|host| {
        views
            .compute
            .inventory()
            .servers()
            .any(|server| server.place.host == *host)
    })
}

async fn show(mut call: Call) -> Result<Reply<HostServers>, ApiError> {
    let context = read_present(&mut call).await?;
    let host = host_from_path(&call)?;
    let rights = call.rights()?;
    let is_of_host =
        |task: &Task| task.at.host == host || task.work.target().is_some_and(|to| to.host == host);
    let health = fetch_health_for_waiting_tasks(&call.app, is_of_host).await;
    let now = context.now();
    context.json(&context.view(|views| {
        ComputeView {
            health: &health,
            ..ComputeView::new(views, now)
        }
        .host_servers(host, rights)
    }))
}

async fn set_drain(
    mut call: Call,
    body: JsonBody<PostHostDrain>,
    command: fn(HostId, u32) -> ComputeCommand,
) -> Result<Reply<HostServers>, ApiError> {
    call.catch_up_with_log().await;
    let host = host_from_path(&call)?;
    let PostHostDrain { deadline_seconds } = call.optional_json(body).await?;
    request_missing_bridge_reports(&call.app).await;
    let command = command(host, deadline_seconds.unwrap_or(DEFAULT_DEADLINE_SECONDS));
    call.submit(CommandBody::compute(command)).await?;
    let reads = &call.app.ports.reads;
    let now = call.app.ports.reads.now();
    let response = ComputeView::new(&reads.views(), now).host_servers(host, call.rights()?);
    respond::json(StatusCode::ACCEPTED, &response)
}

async fn take_over(
    mut call: Call,
    body: JsonBody<PostHostTakeover>,
) -> Result<Reply<HostTasksStarted>, ApiError> {
    call.catch_up_with_log().await;
    let host =
        host_from_path(&call).or_else(|error| removed_host_with_servers(&call).ok_or(error))?;
    let PostHostTakeover {
        to: target_name,
        force,
        reason,
    } = call.optional_json(body).await?;
    let to = target_name
        .as_deref()
        .map(|target_name| find_host(&call.app, "to", target_name))
        .transpose()?;
    if let Some(target_name) = target_name
        && to == Some(host)
    {
        let advice = format!(
            "{} is the host whose servers are taken over; choose another one",
            quoted(&target_name)
        );
        return Err(ApiError::invalid_field("to", advice));
    }
    if force {
        call.rights()?.require(Privilege::ServerTakeoverForce)?;
    }
    let is_chosen = |server: &Server| server.place.host == host;
    start_for_each(call, is_chosen, |compute_view, server| {
        // A forced takeover replaces one that waits for the lease of a silent host.
        let is_past_wait = |task: &Task| is_forced(task) || task.result_of(Step::Stop).is_some();
        let makes_new_task_needless =
            |task: &&Task| !force || compute_view.is_active(host) || is_past_wait(task);
        if let Some(task) = compute_view
            .compute
            .failover()
            .takeover_of(server)
            .filter(makes_new_task_needless)
        {
            return Ok(ServerAction::Follow(task.id));
        }
        if !server.is_on {
            return Ok(ServerAction::LeftOut("it is switched off".to_owned()));
        }
        let to = to.map_or_else(|| takeover_target(compute_view.compute, server, None), Ok)?;
        let server = server.id;
        let reason = reason.clone();
        Ok(ServerAction::Submit(Box::new(ComputeCommand::Takeover {
            server,
            to,
            point: None,
            is_forced: force,
            reason,
        })))
    })
    .await
}

const fn is_forced(task: &Task) -> bool {
    matches!(
        task.work,
        TaskKind::Takeover {
            is_forced: true,
            ..
        }
    )
}

async fn fail_back(
    mut call: Call,
    body: JsonBody<PostWhenIdle>,
) -> Result<Reply<HostTasksStarted>, ApiError> {
    call.catch_up_with_log().await;
    let host = host_from_path(&call)?;
    let deadline = idle_deadline(call.optional_json(body).await?)?;
    check_failback(&call, host)?;
    let is_confirmed = call.is_confirmed;
    let is_chosen = |server: &Server| is_former_host(server, host);
    start_for_each(call, is_chosen, |compute_view, server| {
        let compute = compute_view.compute;
        if let Some(task) = task_that_brings(compute.inventory(), server, host) {
            return Ok(ServerAction::Follow(task.id));
        }
        // Among these is each server that has failed back from this host to its own.
        if !is_confirmed && compute.failover().was_moved_on_purpose(server) {
            let reason = "no recent takeover or drain has moved it away".to_owned();
            return Err(ApiError::new(Code::WouldHarm, reason));
        }
        let command = command_for(server.id, IdleWork::Move(Some(host)), deadline);
        Ok(ServerAction::Submit(Box::new(command)))
    })
    .await
}

/// The open move or takeover that brings a server to a host.
fn task_that_brings<'a>(
    inventory: &'a Inventory,
    server: &Server,
    host: HostId,
) -> Option<&'a Task> {
    inventory.open_tasks().find(|task| {
        task.server() == Some(server.id)
            && task.changes_host()
            && task.work.target().is_some_and(|to| to.host == host)
    })
}

/// Refuses a failback that could only undo manual moves. A server that is already moving back does
/// not count as one, so that a request can be repeated.
fn check_failback(call: &Call, host: HostId) -> Result<(), ApiError> {
    let rights = call.rights()?;
    let views = call.app.ports.reads.views();
    let inventory = views.compute.inventory();
    let away = Vec::from_iter(inventory.servers().filter(|server| {
        is_former_host(server, host) && rights.has_access_to(&server.profile.customer)
    }));
    let goes_back = |server: &&Server| {
        task_that_brings(inventory, server, host).is_some()
            || !views.compute.failover().was_moved_on_purpose(server)
    };
    if away.iter().any(goes_back) {
        return Ok(());
    }
    harm::check(harm::of_failback(&away), call.is_confirmed)
}

/// Starts a task for each chosen server that the caller may access, the highest priority first.
/// Each is planned once the one before is in the log, so that it sees the memory as reserved.
async fn start_for_each(
    call: Call,
    is_chosen: impl Fn(&Server) -> bool,
    action_for: impl Fn(ComputeView<'_>, &Server) -> Result<ServerAction, ApiError>,
) -> Result<Reply<HostTasksStarted>, ApiError> {
    let write = call.idempotent_write()?;
    let app = call.app.clone();
    let rights = call.rights()?.clone();
    let mut tasks = TaskPerServer::begin(app.clone(), write).await;
    let mut servers: Vec<(Reverse<u32>, String, ServerId)> = {
        let views = app.ports.reads.views();
        let chosen =
            views.compute.inventory().servers().filter(|server| {
                rights.has_access_to(&server.profile.customer) && is_chosen(server)
            });
        chosen
            .map(|server| {
                (
                    Reverse(server.profile.priority()),
                    server.profile.name.clone(),
                    server.id,
                )
            })
            .collect()
    };
    servers.sort();
    for (_, name, id) in servers {
        let action = {
            let now = app.ports.reads.now();
            let views = app.ports.reads.views();
            let Some(server) = views
                .compute
                .inventory()
                .server(id)
                .filter(|server| is_chosen(server))
            else {
                continue;
            };
            action_for(ComputeView::new(&views, now), server)
        };
        tasks.start_or_skip(id, &name, action).await?;
    }
    respond::json(StatusCode::ACCEPTED, &tasks.finish())
}
