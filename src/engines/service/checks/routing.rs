//! Validates what goes into tunnels, routes, forwards and the environment of hooks.

use engine_protocol::{Routing, is_hook_name};
use log_format::event::Problem;

use super::{MAX_HOST_NAME, MAX_INTERFACE_NAME, is_valid_name};
use crate::problem::{invalid, quoted};

/// Validates a routing. Its lists need no limits, since the length of a request bounds them.
pub(super) fn check(routing: &Routing) -> Result<(), Problem> {
    let Routing {
        host_name,
        networks,
        claims,
        hooks,
        forwarded,
        ..
    } = routing;
    let mut bridges = networks
        .iter()
        .map(|network| &network.bridge)
        .chain(claims.iter().flat_map(|claim| &claim.bridge));
    let invalid_value = (bridges.find(|name| !is_valid_name(name, MAX_INTERFACE_NAME, "-_.")))
        .or(hooks
            .iter()
            .chain(claims.iter().flat_map(|claim| &claim.hook))
            .find(|name| !is_hook_name(name)))
        .or(claims
            .iter()
            .map(|claim| &claim.server_name)
            .find(|name| !is_valid_name(name, MAX_HOST_NAME, "-")))
        .or(Some(host_name).filter(|name| name.contains(char::is_control)));
    if let Some(name) = invalid_value {
        return Err(invalid(format!(
            "{} is no name of a bridge, a hook, a server or a host; use letters and digits",
            quoted(name)
        )));
    }
    let mut addresses = forwarded
        .iter()
        .flat_map(|server| [server.address, server.outside.address]);
    match addresses.find(|address| !address.is_ipv4() || address.is_loopback()) {
        Some(invalid_value) => Err(invalid(format!(
            "'{invalid_value}' is no address for a forward, such as 203.0.113.7"
        ))),
        None => Ok(()),
    }
}
