//! Routes for the overview: the cluster's condition and each host's load.

use api_types::compute::{HostUsage, Overview};
use api_types::routes;
use futures_util::future::{join, join_all};
use log_format::ids::HostId;
use projections::cluster::HostState;

use super::phones::{FetchedHealth, answering_hosts};
use crate::dto::compute::may_see_server;
use crate::dto::page::List;
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::failover::readiness::fetch_memory;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::GET_OVERVIEW, show_overview),
    bind!(routes::LIST_HOST_USAGE, list_hosts),
];

async fn show_overview(mut call: Call) -> Result<Reply<Overview>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let cluster = context.cluster();
    let (health, memory) = join(FetchedHealth::fetch_all(&call.app), fetch_memory(&call.app)).await;
    context.json(&health.view(&context, |compute_view| {
        compute_view.overview(&cluster, &memory, rights)
    }))
}

async fn list_hosts(mut call: Call) -> Result<Reply<List<HostUsage>>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let cluster = context.cluster();
    let answering = answering_hosts(&call.app);
    let ports = &call.app.ports;
    let hosts: Vec<(HostId, bool)> = context.view(|views| {
        let members = views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed);
        members
            .map(|row| {
                (
                    row.host,
                    views.compute.inventory().capabilities_of(row.host).is_ok(),
                )
            })
            .collect()
    });
    let measure = |(host, has_engines): (HostId, bool)| {
        let is_answering = answering.contains(&host);
        async move {
            let load = async {
                if is_answering {
                    ports.resource_metrics.recent_load(host).await
                } else {
                    None
                }
            };
            let spaces = async {
                if is_answering && has_engines {
                    ports.engines.space(host).await
                } else {
                    Vec::new()
                }
            };
            let (load, spaces) = join(load, spaces).await;
            (host, load.unwrap_or_default(), spaces)
        }
    };
    let health = FetchedHealth::fetch_for_servers(&call.app, &context, |server| {
        may_see_server(rights, server)
    });
    let (health, measured) = join(health, join_all(hosts.into_iter().map(measure))).await;
    context.json(&health.view(&context, |compute_view| {
        let mut rows = Vec::from_iter(measured.into_iter().map(|(host, load, spaces)| {
            compute_view.host_usage(host, load, spaces, &cluster, rights)
        }));
        rows.sort_by(|one, other| one.host.name.cmp(&other.host.name));
        List::whole(rows, compute_view.views.applied(), compute_view.now)
    }))
}
