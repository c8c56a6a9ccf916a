//! Routes that add, move and remove the forwards of a server.

use api_types::access::Written;
use api_types::compute::{PostForwardsMove, PostServerForward};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{Forward, PortRange, Protocol};
use projections::access::SYSTEM;
use projections::common::{RefusalText, quoted};
use projections::model::ComputeCommand;
use projections::networks::RoutingCommand;

use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::parse_field;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::ADD_SERVER_FORWARD, add_forward),
    bind!(routes::MOVE_SERVER_FORWARDS, move_forwards),
    bind!(routes::REMOVE_SERVER_FORWARD, remove_forward),
];

async fn add_forward(
    mut call: Call,
    body: JsonBody<PostServerForward>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let PostServerForward {
        protocol,
        ports,
        to_port,
        at,
    } = call.json(body).await?;
    let protocol = parse_protocol(protocol.as_str())?;
    let ports = parse_ports(&ports)?;
    let at = at
        .map(|typed| parse_field("at", &typed, "an address such as 203.0.113.7"))
        .transpose()?;
    // Check this host's ports, since hosts are mostly alike. The host with the address checks its
    // own too.
    if call.rights()?.has_access_to(SYSTEM)
        && let Some(port) = call.app.ports.reads.listening_port(protocol, ports)
    {
        let advice = RefusalText::advised(
            format!("'{ports}' cannot be forwarded, since this host listens on port {port}"),
            "choose another, with --to-port",
        );
        return Err(ApiError::invalid_field("ports", advice));
    }
    let forward = Forward {
        protocol,
        ports,
        to_port: to_port.unwrap_or(ports.first),
    };
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Routing(RoutingCommand::AddForward {
            server,
            forward,
            address: at,
        }),
    )
    .await
}

async fn move_forwards(
    mut call: Call,
    body: JsonBody<PostForwardsMove>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let PostForwardsMove { at } = call.json(body).await?;
    let at = at
        .map(|typed| parse_field("at", &typed, "an address such as 203.0.113.7"))
        .transpose()?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Routing(RoutingCommand::MoveForwards {
            server,
            address: at,
        }),
    )
    .await
}

async fn remove_forward(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let name = call.path_value("name");
    let (protocol, ports) = name.split_once(':').ok_or_else(|| {
        ApiError::invalid_parameter(
            "name",
            format!("{} names no forward, such as udp:5060", quoted(name)),
        )
    })?;
    let protocol = parse_protocol(protocol)?;
    let ports = parse_ports(ports)?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Routing(RoutingCommand::RemoveForward {
            server,
            protocol,
            ports,
        }),
    )
    .await
}

fn parse_protocol(text: &str) -> Result<Protocol, ApiError> {
    let found = [Protocol::Udp, Protocol::Tcp]
        .into_iter()
        .find(|protocol| protocol.name().eq_ignore_ascii_case(text));
    found.ok_or_else(|| {
        ApiError::invalid_field(
            "protocol",
            format!("{} is neither udp nor tcp", quoted(text)),
        )
    })
}

fn parse_ports(text: &str) -> Result<PortRange, ApiError> {
    let (first, last) = text.split_once(['-', '–']).unwrap_or((text, text));
    let ports = first.trim().parse().ok().zip(last.trim().parse().ok());
    ports
        .map(|(first, last)| PortRange { first, last })
        .ok_or_else(|| {
            ApiError::invalid_field(
                "ports",
                format!(
                    "{} is no port or range, such as 5060 or 10000-10199",
                    quoted(text)
                ),
            )
        })
}
