//! Routes that take and remove the snapshots of a server, and roll the server back.

use api_types::compute::{PostServerRollback, PostServerSnapshot};
use http::StatusCode;
use log_format::event::Privilege;
use projections::decide::ComputeCommand;
use warp::reply::Response;

use super::find_point_of;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::post("/vps/{vps}/snapshots", |call| Box::pin(take_snapshot(call)))
        .may(Privilege::ServerEdit)
        .waits(),
    Route::delete("/vps/{vps}/snapshots/{label}", |call| {
        Box::pin(remove_snapshot(call))
    })
    .may(Privilege::ServerEdit),
    Route::post("/vps/{vps}/rollback", |call| Box::pin(roll_back(call)))
        .may(Privilege::ServerEdit)
        .waits(),
];

async fn take_snapshot(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let PostServerSnapshot { label } = call.json().await?;
    call.submit_task(ComputeCommand::Snapshot { server, label })
        .await
}

async fn remove_snapshot(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let label = call.path_value("label").to_owned();
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::RemoveSnapshot { server, label },
    )
    .await
}

async fn roll_back(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let PostServerRollback { to } = call.json().await?;
    let point = find_point_of(&call.app.ports.reads.views(), server, &to)?;
    call.submit_task(ComputeCommand::Rollback(point)).await
}
