//! Routes that take and remove the snapshots of a server, and roll the server back.

use api_types::access::Written;
use api_types::compute::{PostServerRollback, PostServerSnapshot, StartedTask};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use projections::model::ComputeCommand;

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::find_point_of;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::TAKE_SERVER_SNAPSHOT, take_snapshot),
    bind!(routes::REMOVE_SERVER_SNAPSHOT, remove_snapshot),
    bind!(routes::ROLL_SERVER_BACK, roll_back),
];

async fn take_snapshot(
    mut call: Call,
    body: JsonBody<PostServerSnapshot>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let PostServerSnapshot { label } = call.json(body).await?;
    call.submit_task(ComputeCommand::Snapshot { server, label })
        .await
}

async fn remove_snapshot(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let label = call.path_value("label").to_owned();
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::RemoveSnapshot { server, label },
    )
    .await
}

async fn roll_back(
    mut call: Call,
    body: JsonBody<PostServerRollback>,
) -> Result<Reply<StartedTask>, ApiError> {
    let server = call.server().await?;
    let PostServerRollback { to } = call.json(body).await?;
    let point = find_point_of(&call.app.ports.reads.views(), server, &to)?;
    call.submit_task(ComputeCommand::Rollback(point)).await
}
