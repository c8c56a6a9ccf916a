//! Routes that list a server's recovery points, test one, and move the server to another host.

use api_types::List;
use api_types::compute::{
    Point, PostServerMove, PostServerTakeover, PostServerTarget, PostWhenIdle, StartedTask,
};
use api_types::routes::{self, JsonBody, PageQuery, UrlQuery};
use log_format::event::{PoolRef, RecoveryPoint, SnapshotPurpose};
use log_format::ids::{HostId, RecoveryPointId};
use projections::common::{RefusalText, Refused};
use projections::inventory::Server;
use projections::model::{Compute, ComputeCommand};
use projections::tasks::IdleWork;

use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{find_host, find_point, find_server, paginate, requested_page};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::tasks::idle::{command_for, idle_deadline};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SERVER_POINTS, list_points),
    bind!(routes::MOVE_SERVER, move_to_host),
    bind!(routes::FAIL_BACK_SERVER, fail_back),
    bind!(routes::TAKE_OVER_SERVER, take_over),
    bind!(routes::DRILL_SERVER, test_boot_recovery_point),
];

async fn list_points(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<Point>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let compute_view = ComputeView::new(views, now);
        let server = find_server(views, call.rights()?, call.path_value("vps"))?;
        // The points that a deleted server has left behind are listed under the server restored
        // from it.
        let current = views.compute.inventory().server(server);
        let is_inherited = |point: &&RecoveryPoint| {
            point.server != server
                && point.purpose == SnapshotPurpose::Diverged
                && current.is_some_and(|current| {
                    views.compute.copies().is_point_of_server(point, current)
                })
        };
        let points = views
            .compute
            .inventory()
            .points_of(server)
            .iter()
            .rev()
            .chain(views.compute.inventory().points().filter(is_inherited))
            .collect();
        Ok::<_, ApiError>(
            paginate(
                &call.pages,
                compute_view,
                points,
                page,
                |point: &&log_format::event::RecoveryPoint| {
                    (
                        point.server,
                        point.id,
                        point.place.host,
                        point.place.pool.clone(),
                    )
                },
            )
            .map(|point| compute_view.point(point)),
        )
    })?)
}

async fn move_to_host(
    mut call: Call,
    body: JsonBody<PostServerMove>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let PostServerMove {
        to,
        pool,
        live,
        when_idle,
        deadline_seconds,
    } = call.json(body).await?;
    let current_host = call
        .app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .server(server)
        .map(|server| server.place.host);
    let is_within_host = to.is_empty() && pool.is_some();
    let to = match current_host {
        Some(host) if is_within_host => host,
        Some(_) | None => find_host(&call.app, "to", &to)?,
    };
    let when_idle = when_idle.or(Some(!live));
    let deadline = idle_deadline(PostWhenIdle {
        when_idle,
        deadline_seconds,
    })?;
    let command = match (live, deadline) {
        (true, _) if pool.is_some() => {
            return Err(ApiError::invalid_field(
                "pool",
                "a live move chooses its pool itself; leave it out",
            ));
        }
        (false, _) if let Some(pool) = pool => ComputeCommand::MoveToPool {
            server,
            to: PoolRef { host: to, pool },
            idle_seconds: deadline,
        },
        (false, _) => command_for(server, IdleWork::Move(Some(to)), deadline),
        (true, None) => ComputeCommand::MoveLive { server, to },
        (true, Some(_)) => {
            return Err(ApiError::invalid_field(
                "when_idle",
                "a live move cuts no call; leave it out",
            ));
        }
    };
    call.submit_task(command).await
}

async fn fail_back(
    mut call: Call,
    body: JsonBody<PostWhenIdle>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let deadline = idle_deadline(call.optional_json(body).await?)?;
    call.submit_task(command_for(server, IdleWork::Move(None), deadline))
        .await
}

async fn take_over(
    mut call: Call,
    body: JsonBody<PostServerTakeover>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let PostServerTakeover {
        to,
        point,
        source_is_off,
        reason,
    } = call.json(body).await?;
    let to = to
        .map(|typed| find_host(&call.app, "to", &typed))
        .transpose()?;
    let point = point
        .map(|typed| find_point(&call.app.ports.reads.views(), call.rights()?, &typed))
        .transpose()?;
    let to = to.map_or_else(
        || {
            let compute = &call.app.ports.reads.views().compute;
            let not_found = || Refused::NotFound("virtual server", server.to_string());
            takeover_target(
                compute,
                compute.inventory().server(server).ok_or_else(not_found)?,
                point,
            )
        },
        Ok,
    )?;
    call.submit_task(ComputeCommand::Takeover {
        server,
        to,
        point,
        is_forced: source_is_off,
        reason,
    })
    .await
}

/// The host that takes a server over if the request names none. If no host could, it is the one
/// with the newest recovery point, so that the refusal says what that host lacks.
pub(super) fn takeover_target(
    compute: &Compute,
    server: &Server,
    point: Option<RecoveryPointId>,
) -> Result<HostId, ApiError> {
    let chosen = match point {
        Some(id) => compute
            .inventory()
            .replicas(server)
            .find(|point| point.id == id)
            .map(Into::into),
        None => compute
            .failover()
            .best_recovery(server)
            .or_else(|| compute.inventory().recoveries(server).next()),
    };
    let name = &server.profile.name;
    let article = if point.is_some() { "this" } else { "a" };
    let detail = || {
        RefusalText::advised(
            format!("no other host has {article} recovery point of {name}"),
            format!("see `palisade server points {name}`"),
        )
    };
    Ok(chosen
        .ok_or_else(|| Refused::conflict("no_recovery_point", detail()))?
        .host)
}

async fn test_boot_recovery_point(
    mut call: Call,
    body: JsonBody<PostServerTarget>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let PostServerTarget { to } = call.json(body).await?;
    let to = find_host(&call.app, "to", &to)?;
    call.submit_task(ComputeCommand::RestoreTestOnHost { server, host: to })
        .await
}
