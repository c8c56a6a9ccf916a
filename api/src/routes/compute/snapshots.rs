//! Routes that take and remove the snapshots of a virtual server, and roll the server back.

use http::StatusCode;
use log_format::event::Privilege;
use projections::decide::ComputeCommand;
use serde::Deserialize;
use warp::reply::Response;

use super::find_point_of;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::post("/vps/{vps}/snapshots", |call| Box::pin(take_snapshot(call))).may(Privilege::VpsEdit).waits(),
    Route::delete("/vps/{vps}/snapshots/{label}", |call| Box::pin(remove_snapshot(call)))
        .may(Privilege::VpsEdit),
    Route::post("/vps/{vps}/rollback", |call| Box::pin(roll_back(call))).may(Privilege::VpsEdit).waits(),
];

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PostVpsSnapshot"))]
#[serde(deny_unknown_fields)]
pub(super) struct PostSnapshot {
    /// The snapshot's name among those of its server: up to 31 of a-z, 0-9 and hyphens.
    label: String,
}

async fn take_snapshot(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostSnapshot { label } = call.json().await?;
    call.submit_task(ComputeCommand::Snapshot(vps, label)).await
}

async fn remove_snapshot(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let label = call.path_value("label").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveSnapshot(vps, label)).await
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PostVpsRollback"))]
#[serde(deny_unknown_fields)]
pub(super) struct PostRollback {
    /// The label of a snapshot, or the id of a recovery point or a backup of this server.
    to: String,
}

async fn roll_back(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostRollback { to } = call.json().await?;
    let point = find_point_of(&call.app.ports.reads.views(), vps, &to)?;
    call.submit_task(ComputeCommand::Rollback(point)).await
}
