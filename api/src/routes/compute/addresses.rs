//! Routes that add, change and remove the IP addresses of a virtual server.

use std::net::IpAddr;

use api_types::compute::{PostVpsAddress, PutVpsAddress};
use http::StatusCode;
use log_format::event::Privilege;
use projections::decide::{CommandBody, ComputeCommand};
use warp::reply::Response;

use super::vps::parse_nic_request;
use super::{parse_field, probes};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::respond;
use crate::routes::route::Route;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::post("/vps/{vps}/addresses", |call| Box::pin(add_address(call))).may(Privilege::VpsEdit),
    Route::put("/vps/{vps}/addresses/{address}", |call| Box::pin(change_address(call)))
        .may(Privilege::VpsEdit),
    Route::delete("/vps/{vps}/addresses/{address}", |call| Box::pin(remove_address(call)))
        .may(Privilege::VpsEdit),
];

async fn add_address(mut call: Call) -> Result<Response, ApiError> {
    let vps = call.vps().await?;
    let PostVpsAddress { network, address, mac } = call.json().await?;
    let request = parse_nic_request(network, address.as_deref(), mac.as_deref())?;
    give_address(call, ComputeCommand::AddAddress(vps, request)).await
}

async fn change_address(mut call: Call) -> Result<Response, ApiError> {
    let (vps, old) = (call.vps().await?, address_from_path(&call)?);
    let PutVpsAddress { network, address } = call.json().await?;
    let request = parse_nic_request(network, address.as_deref(), None)?;
    give_address(call, ComputeCommand::ChangeAddress(vps, old, request)).await
}

async fn remove_address(mut call: Call) -> Result<Response, ApiError> {
    let (vps, address) = (call.vps().await?, address_from_path(&call)?);
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveAddress(vps, address)).await
}

async fn give_address(call: Call, command: ComputeCommand) -> Result<Response, ApiError> {
    let write = call.write()?;
    let app = call.app.clone();
    respond::written(StatusCode::OK, probes::submit(&app, &write, CommandBody::compute(command)).await?)
}

fn address_from_path(call: &Call) -> Result<IpAddr, ApiError> {
    parse_field("address", call.path_value("address"), "an address such as 10.1.0.5")
}
