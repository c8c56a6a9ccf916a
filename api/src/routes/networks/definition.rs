//! Routes that list, add, change and remove the IP networks of servers.

use std::net::IpAddr;

use api_types::List;
use api_types::access::Written;
use api_types::compute::{Fence, PatchServerNetwork, PatchTunnels, PostServerNetwork, Tunnels};
use api_types::routes::{self, JsonBody, PageQuery, UrlQuery};
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::ImageOffer;
use log_format::event::{
    AddressSpan, Encrypt, NetworkFence, NetworkPolicy, NetworkServices, ReachRule, ServerNetwork,
};
use projections::access::SYSTEM;
use projections::common::{RefusalText, quoted, short_name};
use projections::customers::NetworkOffer;
use projections::model::ComputeCommand;
use projections::networks::{NetworkChange, NewRouting, PolicyChange, RoutingCommand};

use crate::dto::compute::{ComputeView, hosts_for_servers};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{paginate, parse_field, request_bridge_reports, requested_page};
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_NETWORKS, list_networks),
    bind!(routes::ADD_NETWORK, add_network),
    bind!(routes::CHANGE_NETWORK, change_network),
    bind!(routes::REMOVE_NETWORK, remove_network),
    bind!(routes::SHOW_TUNNELS, show_tunnels),
    bind!(routes::CHANGE_TUNNELS, change_tunnels),
];

async fn list_networks(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<api_types::compute::ServerNetwork>>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let rights = call.rights()?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let is_offered = |network: &ServerNetwork| {
            network.customer == SYSTEM
                && views.accounts.customers().any(|name| {
                    rights.has_access_to(name) && views.compute.networks().is_offered(network, name)
                })
        };
        let visible = views
            .compute
            .networks()
            .all()
            .filter(|network| rights.has_access_to(&network.customer) || is_offered(network));
        let compute_view = ComputeView::new(views, now);
        paginate(
            &call.pages,
            compute_view,
            Vec::from_iter(visible),
            page,
            |network| network.name.clone(),
        )
        .map(|network| match rights.has_access_to(&network.customer) {
            true if rights.has_access_to(SYSTEM) => api_types::compute::ServerNetwork {
                hook_errors: compute_view.hook_errors(network),
                paths: compute_view.paths(network),
                ..compute_view.network(network)
            },
            true => compute_view.network(network),
            false => compute_view.offered_network(network, rights),
        })
    }))
}

/// Parses the range of addresses that a network assigns; an empty text means all.
fn parse_assignable_range(text: &str) -> Result<Option<AddressSpan>, ApiError> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let span = text.split_once(['-', '–']).and_then(|(first, last)| {
        Some(AddressSpan {
            first: first.trim().parse().ok()?,
            last: last.trim().parse().ok()?,
        })
    });
    let advice = || {
        format!(
            "{} is not a range such as 192.0.2.20-192.0.2.99",
            quoted(text)
        )
    };
    span.map(Some)
        .ok_or_else(|| ApiError::invalid_field("give", advice()))
}

fn customer_names(names: Vec<String>) -> Vec<String> {
    names.iter().map(|name| short_name(name)).collect()
}

fn parse_name_servers(typed: Vec<String>) -> Result<Vec<IpAddr>, ApiError> {
    typed
        .iter()
        .map(|typed| parse_field("dns", typed, "an address such as 9.9.9.9"))
        .collect()
}

/// Builds the command that offers a network to customers. It makes the leader's checks in advance,
/// so that no network is added without its offer.
fn offer_command(
    call: &Call,
    network: &ServerNetwork,
    customers: Vec<String>,
) -> Result<ComputeCommand, ApiError> {
    let offer = parse_offer(customers);
    let is_unknown = |name: &&String| !call.app.ports.reads.views().accounts.has_customer(name);
    if let ImageOffer::Customers(names) = &offer
        && let Some(unknown) = names.iter().find(is_unknown)
    {
        let advice = RefusalText::advised(
            format!("{} is no customer", quoted(unknown)),
            "`palisade customer list` shows them",
        );
        return Err(ApiError::invalid_field("offered_to", advice));
    }
    if network.customer != SYSTEM {
        return Err(ApiError::invalid_field(
            "offered_to",
            "only networks of the provider are offered",
        ));
    }
    Ok(ComputeCommand::OfferNetwork(NetworkOffer(
        network.name.clone(),
        offer,
    )))
}

fn reach_command(network: &str, input: &[String]) -> Result<ComputeCommand, ApiError> {
    let parse = |input: &String| {
        input.parse::<ReachRule>().map_err(|advice| {
            ApiError::invalid_field(
                "reaches",
                format!("{} cannot be opened; {advice}", quoted(input)),
            )
        })
    };
    let reaches = input.iter().map(parse).collect::<Result<_, _>>()?;
    Ok(ComputeCommand::Routing(RoutingCommand::SetReach {
        network: network.to_owned(),
        rules: reaches,
    }))
}

fn parse_offer(customers: Vec<String>) -> ImageOffer {
    let names = customer_names(customers);
    if names == ["all"] {
        ImageOffer::All
    } else {
        ImageOffer::Customers(names)
    }
}

/// The default gateway. For a routed network it is link-local, so that it uses no address of the
/// range.
fn default_gateway(range: IpNet, is_routed: bool) -> IpAddr {
    match range {
        IpNet::V4(_) if is_routed => [169, 254, 1, 1].into(),
        IpNet::V6(_) if is_routed => [0xfe80, 0, 0, 0, 0, 0, 0, 1].into(),
        IpNet::V4(_) | IpNet::V6(_) => range
            .hosts()
            .find(|address| *address != range.network())
            .unwrap_or(range.addr()),
    }
}

async fn add_network(
    mut call: Call,
    body: JsonBody<PostServerNetwork>,
) -> Result<Reply<Written>, ApiError> {
    let PostServerNetwork {
        name,
        range,
        bridge,
        gateway,
        customer,
        decoys,
        dns,
        nat,
        vlan,
        give,
        open_to,
        reaches_console,
        reaches,
        offered_to,
        routed,
        on_move,
    } = call.json(body).await?;
    let give = parse_assignable_range(give.as_deref().unwrap_or_default())?;
    let policy = NetworkPolicy {
        vlan,
        give,
        open_to: customer_names(open_to),
        reaches_console,
    };
    let services = NetworkServices {
        name_servers: parse_name_servers(dns)?,
        has_nat: nat,
    };
    let range: IpNet = parse_field("range", &range, "a range such as 10.1.0.0/24")?;
    let gateway = gateway
        .map(|typed| parse_field("gateway", &typed, "an address such as 10.1.0.1"))
        .transpose()?;
    let routing = NewRouting {
        is_routed: routed || (on_move.is_some() && bridge.is_none()),
        on_move,
    };
    let network = ServerNetwork {
        bridge: bridge.unwrap_or_else(|| ServerNetwork::default_bridge(&name)),
        gateway: gateway.unwrap_or_else(|| default_gateway(range, routing.is_routed)),
        customer: short_name(customer.as_deref().unwrap_or(SYSTEM)),
        name,
        range,
        has_decoys: decoys,
    };
    let app = call.app.clone();
    let offer = (!offered_to.is_empty())
        .then(|| offer_command(&call, &network, offered_to))
        .transpose()?;
    let reach = (!reaches.is_empty())
        .then(|| reach_command(&network.name, &reaches))
        .transpose()?;
    let command = match routing == NewRouting::default() {
        true => ComputeCommand::AddNetwork {
            network,
            services,
            policy,
        },
        false => ComputeCommand::Routing(RoutingCommand::AddNetwork {
            network,
            services,
            policy,
            routing,
        }),
    };
    let changes = [command].into_iter().chain(offer).chain(reach).collect();
    let added = call.submit_together(StatusCode::CREATED, changes).await?;
    // Have the hosts report now: their existing bridges and routes decide whether they create the
    // network's bridge themselves.
    let hosts = Vec::from_iter(hosts_for_servers(&app.ports.reads.views()));
    request_bridge_reports(&app, hosts).await;
    app.ports.reads.confirm().await;
    Ok(added)
}

fn parse_fence(typed: &Fence) -> Result<NetworkFence, ApiError> {
    let advice = || format!("{} is not gateway or majority", quoted(typed.as_str()));
    NetworkFence::from_name(typed.as_str())
        .ok_or_else(|| ApiError::invalid_field("fence", advice()))
}

async fn change_network(
    mut call: Call,
    body: JsonBody<PatchServerNetwork>,
) -> Result<Reply<Written>, ApiError> {
    let PatchServerNetwork {
        decoys,
        dns,
        nat,
        give,
        open_to,
        reaches_console,
        reaches,
        offered_to,
        span,
        on_move,
        fence,
    } = call.json(body).await?;
    let give = give.as_deref().map(parse_assignable_range).transpose()?;
    let policy = PolicyChange {
        give,
        open_to: open_to.map(customer_names),
        reaches_console,
    };
    let change = NetworkChange {
        has_decoys: decoys,
        name_servers: dns.map(parse_name_servers).transpose()?,
        has_nat: nat,
    };
    let name = call.path_value("name").to_owned();
    let on_move = on_move.map(|hook| Some(hook).filter(|hook| !hook.is_empty()));
    let routing = (span.is_some() || on_move.is_some()).then(|| {
        ComputeCommand::Routing(RoutingCommand::Change {
            name: name.clone(),
            spans: span,
            on_move,
        })
    });
    let offer = offered_to
        .map(|typed| ComputeCommand::OfferNetwork(NetworkOffer(name.clone(), parse_offer(typed))));
    let fence = fence.as_ref().map(parse_fence).transpose()?;
    let fence = fence.map(|fence| {
        ComputeCommand::Routing(RoutingCommand::SetFence {
            network: name.clone(),
            fence,
        })
    });
    let reach = reaches
        .map(|typed| reach_command(&name, &typed))
        .transpose()?;
    let mut changes = Vec::from_iter(offer.into_iter().chain(routing).chain(fence).chain(reach));
    if changes.is_empty() || change != NetworkChange::default() || policy != PolicyChange::default()
    {
        changes.push(ComputeCommand::ChangeNetwork {
            name,
            change,
            policy,
        });
    }
    call.submit_together(StatusCode::OK, changes).await
}

async fn remove_network(call: Call) -> Result<Reply<Written>, ApiError> {
    let name = call.path_value("name").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveNetwork(name))
        .await
}

async fn show_tunnels(mut call: Call) -> Result<Reply<Tunnels>, ApiError> {
    let context = ReadContext::begin_with_past_for_provider(&mut call).await?;
    let now = context.now();
    context.json(&context.view(|views| ComputeView::new(views, now).tunnels()))
}

fn parse_encrypt(typed: &str) -> Result<Encrypt, ApiError> {
    let advice = || format!("{} is not public, always or never", quoted(typed));
    Encrypt::from_name(typed).ok_or_else(|| ApiError::invalid_field("encrypt", advice()))
}

async fn change_tunnels(
    mut call: Call,
    body: JsonBody<PatchTunnels>,
) -> Result<Reply<Written>, ApiError> {
    let PatchTunnels { encrypt, rotate } = call.json(body).await?;
    let encrypt = encrypt
        .map(|typed| parse_encrypt(typed.as_str()))
        .transpose()?;
    let command = RoutingCommand::SetEncryption {
        encrypt,
        rotates: rotate,
    };
    call.submit_compute(StatusCode::OK, ComputeCommand::Routing(command))
        .await
}
