//! The names of telephone systems.

use std::collections::BTreeSet;

use api_types::compute::ServiceState;
use api_types::protection::PutEndpoint;
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{EndpointNamed, EndpointUnnamed, Privilege};
use log_format::ids::LogIndex;
use projections::decide::CommandBody;
use projections::read::{EndpointQuery, EndpointSort, TextFilter};
use serde::Deserialize;
use warp::reply::Response;

use super::call::Call;
use super::compute::phones::fetch_health;
use super::read_context::ReadContext;
use super::respond;
use super::route::Route;
use crate::dto::endpoint::endpoint;
use crate::dto::list_entry::parse_network;
use crate::dto::page::{self, List};
use crate::dto::settings::parse_text;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] = &[
    Route::get("/endpoints", |call| Box::pin(list(call))).may(Privilege::SipRead),
    Route::put("/endpoints/{network}", |call| Box::pin(set_name(call)))
        .may(Privilege::SettingsEdit),
    Route::delete("/endpoints/{network}", |call| Box::pin(remove_name(call)))
        .may(Privilege::SettingsEdit),
];

const SORTS: [(&str, EndpointSort); 4] = [
    ("name", EndpointSort::Name),
    ("customer", EndpointSort::Customer),
    ("network", EndpointSort::Network),
    ("since", EndpointSort::Since),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    q: Option<String>,
    #[serde(default)]
    external: bool,
    sort: Option<String>,
    page: Option<usize>,
    per: Option<usize>,
    as_of: Option<u64>,
}

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let Query {
        q,
        external,
        sort,
        page,
        per,
        as_of,
    } = call.query()?;
    let page = page::parse(page, per)?;
    let text = q.as_deref().and_then(TextFilter::new);
    let (sort, order) = page::parse_sort(sort.as_deref(), "name", &SORTS)?;
    context.catch_up(as_of.map(LogIndex::new)).await?;
    let now = context.now();
    let is_present = context.past().is_none();
    let health = fetch_health(&call.app, |_| is_present).await;
    context.json(&context.view(|views| {
        let as_of = as_of.map_or_else(|| views.applied(), LogIndex::new);
        let mut found = views
            .endpoints
            .find(&EndpointQuery {
                text: text.as_ref(),
                sort,
                order,
                as_of,
                page: page::ALL,
            })
            .items;
        if external {
            let hosted = BTreeSet::from_iter(
                views
                    .compute
                    .inventory().servers_with_address()
                    .map(|(address, _)| IpNet::from(address)),
            );
            found.retain(|(network, _)| !hosted.contains(network));
        }
        let row = |(network, named): (IpNet, _)| {
            let mut row = endpoint((network, named));
            let reported = health
                .iter()
                .filter_map(|(_, report)| report.systems.get(&network));
            let best = reported.max_by_key(|service| {
                (
                    service.state == ServiceState::Failing,
                    service.state == ServiceState::Answering,
                    service.phones,
                )
            });
            let is_shown =
                is_present && views.compute.networks().server_sending_from(network.addr()).is_none();
            row.service = is_shown.then(|| best.cloned().unwrap_or_default());
            row
        };
        List {
            total: found.len(),
            items: found
                .into_iter()
                .skip(page.skip)
                .take(page.take)
                .map(row)
                .collect(),
            as_of: as_of.get(),
            now: now.to_string(),
        }
    }))
}

/// Names a system, or renames it.
async fn set_name(mut call: Call) -> Result<Response, ApiError> {
    let network = parse_network("network", call.path_value("network"))?;
    let PutEndpoint { name, customer } = call.json().await?;
    let name = parse_text("name", name.trim())?;
    let customer = parse_text("customer", customer.trim())?;
    let named = EndpointNamed {
        network,
        name,
        customer,
        by: call.actor()?,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::NameEndpoint(named)).await?,
    )
}

async fn remove_name(call: Call) -> Result<Response, ApiError> {
    let network = parse_network("network", call.path_value("network"))?;
    let unnamed = EndpointUnnamed {
        network,
        by: call.actor()?,
    };
    respond::written(
        StatusCode::OK,
        call.submit(CommandBody::UnnameEndpoint(unnamed)).await?,
    )
}
