//! Routes that add, change and remove the IP addresses of a server.

use std::net::IpAddr;

use api_types::access::Written;
use api_types::compute::{PostServerAddress, PutServerAddress};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use projections::model::{CommandBody, ComputeCommand};

use super::probes;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::parse_field;
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};
use crate::routes::servers::server::parse_nic_request;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::ADD_SERVER_ADDRESS, add_address),
    bind!(routes::CHANGE_SERVER_ADDRESS, change_address),
    bind!(routes::REMOVE_SERVER_ADDRESS, remove_address),
];

async fn add_address(
    mut call: Call,
    body: JsonBody<PostServerAddress>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let PostServerAddress {
        network,
        address,
        mac,
    } = call.json(body).await?;
    let request = parse_nic_request(network, address.as_deref(), mac.as_deref())?;
    submit_address_change(call, ComputeCommand::AddAddress { server, request }).await
}

async fn change_address(
    mut call: Call,
    body: JsonBody<PutServerAddress>,
) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let old = address_from_path(&call)?;
    let PutServerAddress { network, address } = call.json(body).await?;
    let request = parse_nic_request(network, address.as_deref(), None)?;
    submit_address_change(
        call,
        ComputeCommand::ChangeAddress {
            server,
            address: old,
            request,
        },
    )
    .await
}

async fn remove_address(mut call: Call) -> Result<Reply<Written>, ApiError> {
    let server = call.server().await?;
    let address = address_from_path(&call)?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::RemoveAddress { server, address },
    )
    .await
}

async fn submit_address_change(
    call: Call,
    command: ComputeCommand,
) -> Result<Reply<Written>, ApiError> {
    let write = call.idempotent_write()?;
    let app = call.app.clone();
    respond::written(
        StatusCode::OK,
        probes::submit_after_probing(&app, &write, CommandBody::compute(command)).await?,
    )
}

fn address_from_path(call: &Call) -> Result<IpAddr, ApiError> {
    parse_field(
        "address",
        call.path_value("address"),
        "an address such as 10.1.0.5",
    )
}
