//! Routes that add, change and remove the IP addresses of a server.

use std::net::IpAddr;

use api_types::compute::{PostServerAddress, PutServerAddress};
use http::StatusCode;
use log_format::event::Privilege;
use projections::decide::{CommandBody, ComputeCommand};
use warp::reply::Response;

use super::server::parse_nic_request;
use super::{parse_field, probes};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::route::Route;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::post("/vps/{vps}/addresses", |call| Box::pin(add_address(call)))
        .may(Privilege::ServerEdit),
    Route::put("/vps/{vps}/addresses/{address}", |call| {
        Box::pin(change_address(call))
    })
    .may(Privilege::ServerEdit),
    Route::delete("/vps/{vps}/addresses/{address}", |call| {
        Box::pin(remove_address(call))
    })
    .may(Privilege::ServerEdit),
];

async fn add_address(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let PostServerAddress {
        network,
        address,
        mac,
    } = call.json().await?;
    let request = parse_nic_request(network, address.as_deref(), mac.as_deref())?;
    submit_address_change(call, ComputeCommand::AddAddress { server, request }).await
}

async fn change_address(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let old = address_from_path(&call)?;
    let PutServerAddress { network, address } = call.json().await?;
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

async fn remove_address(mut call: Call) -> Result<Response, ApiError> {
    let server = call.server().await?;
    let address = address_from_path(&call)?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::RemoveAddress { server, address },
    )
    .await
}

async fn submit_address_change(call: Call, command: ComputeCommand) -> Result<Response, ApiError> {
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
