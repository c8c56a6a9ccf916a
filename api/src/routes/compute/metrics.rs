//! Routes that show the history of a server and the load and history of a host.

use api_types::compute::ServerHistory;
use log_format::event::Privilege;
use log_format::ids::HostId;
use projections::decide::Refused;
use serde::Deserialize;
use warp::reply::Response;

use super::phones::answering_hosts;
use super::{find_host, find_server};
use crate::error::ApiError;
use crate::ports::HistoryStep;
use crate::routes::call::Call;
use crate::routes::route::Route;
use crate::routes::users::read_present;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/vps/{vps}/history", |call| Box::pin(show_history(call)))
        .may(Privilege::ServerRead),
    Route::get("/hosts/{host}/load", |call| Box::pin(show_load(call))).may(Privilege::HostRead),
    Route::get("/hosts/{host}/history", |call| {
        Box::pin(show_host_history(call))
    })
    .may(Privilege::HostRead),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HistoryQuery {
    #[serde(default)]
    step: HistoryStep,
}

async fn show_history(mut call: Call) -> Result<Response, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let HistoryQuery { step } = call.query()?;
    let (id, host) = context.view(|views| {
        let id = find_server(views, rights, call.path_value("vps"))?;
        Ok::<_, ApiError>((id, views.compute.inventory().server(id).map(|server| server.place.host)))
    })?;
    let items = match host.filter(|host| answering_hosts(&call.app).contains(host)) {
        Some(host) => {
            call.app
                .ports
                .resource_metrics
                .history(host, id, step)
                .await
        }
        None => None,
    };
    let complete = items.is_some();
    context.json(&ServerHistory {
        step_seconds: step.seconds(),
        items: items.unwrap_or_default(),
        complete,
    })
}

fn host_from_path(call: &Call) -> Result<HostId, Refused> {
    let typed = call.path_value("host");
    find_host(&call.app, "host", typed).map_err(|_| Refused::NotFound("host", typed.to_owned()))
}

async fn show_load(mut call: Call) -> Result<Response, ApiError> {
    let context = read_present(&mut call).await?;
    let host = host_from_path(&call)?;
    context.json(&call.app.ports.resource_metrics.load(host).await)
}

async fn show_host_history(mut call: Call) -> Result<Response, ApiError> {
    let context = read_present(&mut call).await?;
    let host = host_from_path(&call)?;
    let HistoryQuery { step } = call.query()?;
    let is_answering = answering_hosts(&call.app).contains(&host);
    let items = if is_answering {
        call.app
            .ports
            .resource_metrics
            .host_history(host, step)
            .await
    } else {
        None
    };
    let complete = items.is_some();
    context.json(&ServerHistory {
        step_seconds: step.seconds(),
        items: items.unwrap_or_default(),
        complete,
    })
}
