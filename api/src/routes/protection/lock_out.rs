//! The guard against lock-outs: a change that would block the caller, or one of the cluster's
//! servers, needs `confirm`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use api_types::protection::OwnServer;
use ipnet::IpNet;
use log_format::event::AddressList;
use log_format::time::Timestamp;
use projections::model::ReadModels;

use crate::dto::endpoint::own_server;
use crate::error::{ApiError, Code};

/// A server that would be dropped with these networks denied, or no longer allowed.
pub(in crate::routes) fn dropped_server(
    views: &ReadModels,
    list: AddressList,
    networks: &[IpNet],
    now: Timestamp,
) -> Option<OwnServer> {
    let servers: BTreeMap<_, _> = views.compute.inventory().servers_with_address().collect();
    let mut contained_servers = networks
        .iter()
        .flat_map(|network| servers.range(network.network()..=network.broadcast()));
    let (address, server) =
        contained_servers.find(|(address, _)| views.would_drop(**address, list, networks, now))?;
    Some(own_server(*address, server))
}

/// Refuses a change that would block the caller or a server. `caller` has the caller's address and
/// the text that describes the lock-out. `action` ends the advice, as in `block it anyway`.
pub(in crate::routes) fn check(
    caller: Option<(IpAddr, String)>,
    server: Option<OwnServer>,
    action: &str,
) -> Result<(), ApiError> {
    let refusal = |address: String, harm: String| {
        let advice = format!("{harm}; repeat with confirm to {action}");
        ApiError::new(Code::WouldLockOut, advice)
            .with(|problem| problem.address = Some(address))
            .with(|problem| problem.harm = Some(harm))
    };
    let cut_off = |OwnServer { name, address }: &OwnServer| {
        format!("cut off this cluster's virtual server {name} at {address} from its phones")
    };
    match (caller, server) {
        (None, None) => Ok(()),
        (Some((address, harm)), None) => Err(refusal(address.to_string(), harm)),
        // One confirmation covers both, so the refusal names both.
        (Some((address, harm)), Some(server)) => Err(refusal(
            address.to_string(),
            format!("{harm}, and it would {}", cut_off(&server)),
        )),
        (None, Some(server)) => Err(refusal(
            server.address.clone(),
            format!("that would {}", cut_off(&server)),
        )
        .with(|problem| problem.server = Some(server.name))),
    }
}
