//! Routes that show the history of a server and the load and history of a host.

use api_types::compute::{HostLoad, ServerHistory};
use api_types::routes::{self, HistoryQuery, UrlQuery};
use log_format::ids::HostId;
use projections::common::Refused;

use super::phones::answering_hosts;
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{find_host, find_server};
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::GET_SERVER_HISTORY, show_history),
    bind!(routes::GET_HOST_LOAD, show_load),
    bind!(routes::GET_HOST_HISTORY, show_host_history),
];

async fn show_history(
    mut call: Call,
    query: UrlQuery<HistoryQuery>,
) -> Result<Reply<ServerHistory>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let HistoryQuery { step } = call.query(query)?;
    let (id, host) = context.view(|views| {
        let id = find_server(views, rights, call.path_value("vps"))?;
        Ok::<_, ApiError>((
            id,
            views
                .compute
                .inventory()
                .server(id)
                .map(|server| server.place.host),
        ))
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

async fn show_load(mut call: Call) -> Result<Reply<HostLoad>, ApiError> {
    let context = read_present(&mut call).await?;
    let host = host_from_path(&call)?;
    context.json(&call.app.ports.resource_metrics.load(host).await)
}

async fn show_host_history(
    mut call: Call,
    query: UrlQuery<HistoryQuery>,
) -> Result<Reply<ServerHistory>, ApiError> {
    let context = read_present(&mut call).await?;
    let host = host_from_path(&call)?;
    let HistoryQuery { step } = call.query(query)?;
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
