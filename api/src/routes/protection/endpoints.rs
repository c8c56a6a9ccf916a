//! The names of telephone systems.

use std::collections::BTreeSet;

use api_types::access::Written;
use api_types::compute::ServiceState;
use api_types::protection::{Endpoint, PutEndpoint};
use api_types::routes::{self, EndpointListQuery, JsonBody, UrlQuery};
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{EndpointNamed, EndpointUnnamed};
use log_format::ids::LogIndex;
use projections::common::TextFilter;
use projections::model::CommandBody;
use projections::protection::{EndpointQuery, EndpointSort, find_endpoints};

use crate::dto::endpoint::endpoint;
use crate::dto::list_entry::parse_network;
use crate::dto::page::{self, List};
use crate::dto::settings::parse_text;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::servers::phones::fetch_health;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_ENDPOINTS, list),
    bind!(routes::NAME_ENDPOINT, set_name),
    bind!(routes::UNNAME_ENDPOINT, remove_name),
];

const SORTS: [(&str, EndpointSort); 4] = [
    ("name", EndpointSort::Name),
    ("customer", EndpointSort::Customer),
    ("network", EndpointSort::Network),
    ("since", EndpointSort::Since),
];

async fn list(
    mut call: Call,
    query: UrlQuery<EndpointListQuery>,
) -> Result<Reply<List<Endpoint>>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let EndpointListQuery {
        q,
        external,
        sort,
        page,
        per,
        as_of,
    } = call.query(query)?;
    let page = page::parse(page, per)?;
    let text = q.as_deref().and_then(TextFilter::new);
    let (sort, order) = page::parse_sort(sort.as_deref(), "name", &SORTS)?;
    context.catch_up(as_of.map(LogIndex::new)).await?;
    let now = context.now();
    let is_present = context.past().is_none();
    let health = fetch_health(&call.app, |_| is_present).await;
    context.json(&context.view(|views| {
        let as_of = as_of.map_or_else(|| views.applied(), LogIndex::new);
        let mut found = find_endpoints(
            &views.endpoints,
            &EndpointQuery {
                text: text.as_ref(),
                sort,
                order,
                as_of,
                page: page::ALL,
            },
        )
        .items;
        if external {
            let hosted = BTreeSet::from_iter(
                views
                    .compute
                    .inventory()
                    .servers_with_address()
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
            let is_shown = is_present
                && views
                    .compute
                    .networks()
                    .server_sending_from(network.addr())
                    .is_none();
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
async fn set_name(mut call: Call, body: JsonBody<PutEndpoint>) -> Result<Reply<Written>, ApiError> {
    let network = parse_network("network", call.path_value("network"))?;
    let PutEndpoint { name, customer } = call.json(body).await?;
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

async fn remove_name(call: Call) -> Result<Reply<Written>, ApiError> {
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
