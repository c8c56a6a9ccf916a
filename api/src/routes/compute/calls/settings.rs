//! How long calls are kept: in the cluster, or for the partition in the path.

use api_types::compute::{CallSettings, PatchCallSettings};
use http::StatusCode;
use log_format::event::CallRetention;
use projections::decide::{CommandBody, ComputeCommand, Refused, RetentionChange, plain_name};
use warp::reply::Response;

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;

fn shown(call: &Call) -> Result<CallSettings, ApiError> {
    let (views, rights) = (call.app.ports.reads.views(), call.rights()?);
    let partition = Some(call.path_value("partition")).filter(|typed| !typed.is_empty()).map(plain_name);
    let most = match &partition {
        None => CallRetention::LONGEST,
        Some(name) if views.accounts.has_partition(name) && rights.reaches(name) => {
            views.compute.call_retention(None)
        }
        Some(name) => return Err(Refused::NotFound("customer", name.clone()).into()),
    };
    let CallRetention { message_days, summary_days } = views.compute.call_retention(partition.as_deref());
    Ok(CallSettings {
        size_bytes: partition.is_none().then(|| views.compute.call_store_bytes()),
        partition,
        message_days,
        summary_days,
        max_message_days: most.message_days,
        max_summary_days: most.summary_days,
    })
}

pub(super) async fn show(mut call: Call) -> Result<Response, ApiError> {
    crate::routes::users::present(&mut call).await?.json(&shown(&call)?)
}

pub(super) async fn change(mut call: Call) -> Result<Response, ApiError> {
    let PatchCallSettings { message_days, summary_days, size_bytes } = call.json().await?;
    call.catch_up_with_log().await;
    let change =
        RetentionChange { partition: shown(&call)?.partition, message_days, summary_days, size_bytes };
    call.submit(CommandBody::compute(ComputeCommand::KeepCalls(change))).await?;
    respond::json(StatusCode::OK, &shown(&call)?)
}
