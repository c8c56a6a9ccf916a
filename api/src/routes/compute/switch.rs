//! Routes that list a server's recovery points, test-boot one, and move the server to another host.

use log_format::event::Privilege;
use projections::decide::ComputeCommand;
use serde::Deserialize;
use warp::reply::Response;

use super::{find_host, find_point, find_vps, paginate, requested_page};
use crate::dto::compute::ComputeView;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;
use crate::routes::users::present;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/vps/{vps}/points", |call| Box::pin(list_points(call))).may(Privilege::VpsRead),
    Route::post("/vps/{vps}/move", |call| Box::pin(move_to_host(call))).may(Privilege::VpsTakeover),
    Route::post("/vps/{vps}/failback", |call| Box::pin(fail_back(call))).may(Privilege::VpsTakeover),
    Route::post("/vps/{vps}/takeover", |call| Box::pin(take_over(call))).may(Privilege::VpsTakeover),
    Route::post("/vps/{vps}/drill", |call| Box::pin(test_boot_recovery_point(call)))
        .may(Privilege::VpsTakeover),
];

async fn list_points(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (page, now) = (requested_page(&call)?, context.now());
    context.json(&context.view(|views| {
        let (shown, vps) =
            (ComputeView::new(views, now), find_vps(views, call.rights()?, call.path_value("vps"))?);
        let points = views.compute.points_of(vps).iter().rev().collect();
        Ok::<_, ApiError>(paginate(shown, points, page, |point| shown.point(point)))
    })?)
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PostVpsTarget"))]
#[serde(deny_unknown_fields)]
pub(super) struct PostTarget {
    /// The target host, by name or id.
    to: String,
}

async fn move_to_host(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostTarget { to } = call.json().await?;
    let to = find_host(&call.app, "to", &to)?;
    call.submit_task(ComputeCommand::Move(vps, Some(to))).await
}

async fn fail_back(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    call.submit_task(ComputeCommand::Move(vps, None)).await
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PostVpsTakeover"))]
#[serde(deny_unknown_fields)]
pub(super) struct PostTakeover {
    /// The host with the recovery point.
    to: String,
    /// The id of the recovery point to start from. Defaults to the newest.
    point: Option<String>,
    /// Confirms that the server's current host is powered off, so the takeover does not wait for
    /// it. Needs the privilege vps.takeover.force.
    #[serde(default)]
    source_is_off: bool,
    #[serde(default)]
    reason: String,
}

async fn take_over(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostTakeover { to, point, source_is_off, reason } = call.json().await?;
    let to = find_host(&call.app, "to", &to)?;
    let point =
        point.map(|typed| find_point(&call.app.ports.reads.views(), call.rights()?, &typed)).transpose()?;
    call.submit_task(ComputeCommand::Takeover { vps, to, point, is_forced: source_is_off, reason }).await
}

async fn test_boot_recovery_point(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostTarget { to } = call.json().await?;
    let to = find_host(&call.app, "to", &to)?;
    call.submit_task(ComputeCommand::Drill(vps, to)).await
}
