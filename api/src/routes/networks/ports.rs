//! Routes that show and change who may reach which port of a server.

use api_types::access::Written;
use api_types::compute::{OtherPorts, PatchServerPorts, ServerPorts};
use api_types::routes::{self, JsonBody};
use engine_protocol::PortVisits;
use http::StatusCode;
use log_format::event::{OpenTo, PortRange, Protocol};
use log_format::ids::ServerId;
use projections::common::{Refused, quoted};
use projections::model::ComputeCommand;
use projections::networks::{PortsChange, RoutingCommand};
use projections::protection::inbound::sip_ports;

use crate::app::App;
use crate::dto::compute::server_ports;
use crate::error::ApiError;
use crate::routes::access::users::read_present;
use crate::routes::call::Call;
use crate::routes::compute::{find_server, parse_field};
use crate::routes::harm;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::servers::phones::answering_hosts;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_SERVER_PORTS, show),
    bind!(routes::CHANGE_SERVER_PORTS, change),
];

const A_SOURCE: &str = "an address, a network such as 198.51.100.0/24, phones or everybody";

async fn fetch_visits(app: &App, id: ServerId) -> Option<PortVisits> {
    let host = app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .server(id)
        .filter(|server| server.is_on)?
        .place
        .host;
    if !answering_hosts(app).contains(&host) {
        return None;
    }
    app.ports.engines.port_visits(host, id).await
}

async fn show(mut call: Call) -> Result<Reply<ServerPorts>, ApiError> {
    let context = read_present(&mut call).await?;
    let rights = call.rights()?;
    let id = context.view(|views| find_server(views, rights, call.path_value("vps")))?;
    let visits = fetch_visits(&call.app, id).await;
    let response = context.view(|views| {
        views
            .compute
            .inventory()
            .server(id)
            .map(|server| server_ports(server.profile.ports(), visits.as_ref()))
    });
    context.json(&response.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?)
}

async fn change(
    mut call: Call,
    body: JsonBody<PatchServerPorts>,
) -> Result<Reply<Written>, ApiError> {
    let id = call.server().await?;
    let change = parse_change(call.json(body).await?)?;
    let visits = if call.is_confirmed {
        None
    } else {
        fetch_visits(&call.app, id).await
    };
    harm::check(
        validate_and_describe_harm(&call.app, id, &change, visits.as_ref())?,
        call.is_confirmed,
    )?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Routing(RoutingCommand::ChangePorts { server: id, change }),
    )
    .await
}

/// Refuses an invalid change, and describes the harm that a valid one would do.
fn validate_and_describe_harm(
    app: &App,
    id: ServerId,
    change: &PortsChange,
    visits: Option<&PortVisits>,
) -> Result<Option<String>, ApiError> {
    let now = app.ports.reads.now();
    let views = app.ports.reads.views();
    let Some(server) = views.compute.inventory().server(id) else {
        return Ok(None);
    };
    let wanted = change.applied_to(server.profile.ports())?;
    change.refuse_restricted_sip(&sip_ports(
        &views.settings.current().sip_ports,
        &server.profile,
    ))?;
    Ok(harm::of_closed_ports(&views, server, &wanted, visits, now))
}

fn parse_change(form: PatchServerPorts) -> Result<PortsChange, ApiError> {
    // A script's empty variable must not open a port to everybody.
    if form.from.as_ref().is_some_and(Vec::is_empty) {
        return Err(ApiError::invalid_field(
            "from",
            format!("is empty; name {A_SOURCE}"),
        ));
    }
    let sources = form
        .from
        .iter()
        .flatten()
        .map(|typed| parse_field::<OpenTo>("from", typed, A_SOURCE));
    let closes_others = match form.others {
        None => None,
        Some(OtherPorts::Open) => Some(false),
        Some(OtherPorts::Closed) => Some(true),
        Some(OtherPorts::Other(typed)) => {
            let advice = format!("{} is neither open nor closed", quoted(&typed));
            return Err(ApiError::invalid_field("others", advice));
        }
    };
    Ok(PortsChange {
        open: parse_ports("open", &form.open)?,
        close: parse_ports("close", &form.close)?,
        forget: parse_ports("forget", &form.forget)?,
        from: sources.collect::<Result<_, _>>()?,
        closes_others,
    })
}

fn parse_ports(field: &str, list: &[String]) -> Result<Vec<(Protocol, PortRange)>, ApiError> {
    let mut ports = Vec::new();
    for text in list {
        ports.extend(read_ports(text).ok_or_else(|| {
            let advice = format!(
                "{} is no port or range, such as 22, 69/udp or 8000-8099/tcp",
                quoted(text)
            );
            ApiError::invalid_field(field, advice)
        })?);
    }
    Ok(ports)
}

fn read_ports(text: &str) -> Option<Vec<(Protocol, PortRange)>> {
    let mut protocols = vec![Protocol::Udp, Protocol::Tcp];
    let mut numbers = text;
    if let Some((front, name)) = text.split_once('/') {
        protocols.retain(|protocol| protocol.name().eq_ignore_ascii_case(name.trim()));
        numbers = front;
    }
    let (first, last) = numbers.split_once(['-', '–']).unwrap_or((numbers, numbers));
    let range = PortRange {
        first: first.trim().parse().ok()?,
        last: last.trim().parse().ok()?,
    };
    (!protocols.is_empty()).then(|| {
        protocols
            .iter()
            .map(|protocol| (*protocol, range))
            .collect()
    })
}
