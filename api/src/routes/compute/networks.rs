//! Routes that list, add, change and remove the IP networks of virtual servers.

use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{Privilege, VpsNetwork};
use projections::decide::{ComputeCommand, SYSTEM};
use serde::Deserialize;
use warp::reply::Response;

use super::{ask_for_bridges, listed, page_of, parsed};
use crate::dto::compute::{ComputeView, members};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::route::Route;
use crate::routes::users::present;

pub(in crate::routes) const ROUTES: &[Route] = &[
    Route::get("/networks", |call| Box::pin(list(call))).may(Privilege::VpsRead),
    Route::post("/networks", |call| Box::pin(add(call))).may(Privilege::StorageEdit),
    Route::patch("/networks/{name}", |call| Box::pin(change(call))).may(Privilege::StorageEdit),
    Route::delete("/networks/{name}", |call| Box::pin(remove(call))).may(Privilege::StorageEdit),
];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (rights, page, now) = (call.rights()?, page_of(&call)?, context.now());
    context.json(&context.view(|views| {
        let own = views.compute.networks().filter(|network| rights.reaches(&network.partition));
        let shown = ComputeView::new(views, now);
        listed(shown, own.collect(), page, |network| shown.network(network))
    }))
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PostVpsNetwork"))]
#[serde(deny_unknown_fields)]
pub(super) struct PostNetwork {
    name: String,
    range: String,
    bridge: Option<String>,
    gateway: Option<String>,
    partition: Option<String>,
    #[serde(default)]
    decoys: bool,
}

async fn add(mut call: Call) -> Result<Response, ApiError> {
    let PostNetwork { name, range, bridge, gateway, partition, decoys } = call.json().await?;
    let range: IpNet = parsed("range", &range, "a range such as 10.1.0.0/24")?;
    let gateway =
        gateway.map(|typed| parsed("gateway", &typed, "an address such as 10.1.0.1")).transpose()?;
    let first = range.hosts().find(|address| *address != range.network());
    let network = VpsNetwork {
        bridge: bridge.unwrap_or_else(|| VpsNetwork::default_bridge(&name)),
        gateway: gateway.or(first).unwrap_or(range.addr()),
        partition: partition.unwrap_or_else(|| SYSTEM.to_owned()),
        name,
        range,
        has_decoys: decoys,
    };
    let app = call.app.clone();
    let added = call.submit_compute(StatusCode::CREATED, ComputeCommand::AddNetwork(network)).await?;
    // Have the hosts report now: their existing bridges and routes decide whether they create the
    // network's bridge themselves.
    let hosts = Vec::from_iter(members(&app.ports.reads.views()));
    ask_for_bridges(&app, hosts).await;
    app.ports.reads.confirm().await;
    Ok(added)
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PatchVpsNetwork"))]
#[serde(deny_unknown_fields)]
pub(super) struct PatchNetwork {
    decoys: bool,
}

async fn change(mut call: Call) -> Result<Response, ApiError> {
    let PatchNetwork { decoys } = call.json().await?;
    let name = call.path_value("name").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::SetDecoys(name, decoys)).await
}

async fn remove(call: Call) -> Result<Response, ApiError> {
    let name = call.path_value("name").to_owned();
    call.submit_compute(StatusCode::OK, ComputeCommand::RemoveNetwork(name)).await
}
