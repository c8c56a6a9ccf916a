//! The rules that keep guests away from the hosts and from private networks, for the engine
//! service.

use std::collections::BTreeSet;

use engine_protocol::{Guard, GuardedNetwork};
use log_format::event::ServerNetwork;

use crate::decide::Compute;

/// Adds the guests to `hosts`, which says where the hosts are and what they serve. No guest is
/// added while any host runs a version that could not open exceptions.
pub fn guard(compute: &Compute, hosts: Guard) -> Guard {
    if !compute.guards_hosts() {
        return Guard::default();
    }
    let used_networks = Vec::from_iter(
        compute
            .networks()
            .filter(|network| compute.servers_on(network).next().is_some()),
    );
    let guarded = |network: &&ServerNetwork| GuardedNetwork {
        range: network.range,
        has_only_guests: compute.is_cluster_internal(network) == Some(true)
            && !compute.routing_of(network).is_routed,
        has_nat: compute.is_cluster_internal(network) == Some(true)
            && compute.services_of(network).has_nat,
        reaches: compute.reach_rules_of_network(network).to_vec(),
    };
    let name_servers = used_networks
        .iter()
        .flat_map(|network| compute.services_of(network).name_servers);
    let forwards = compute.forwards().filter_map(|(server, forwards)| {
        Some((compute.inside_address(server)?.1, forwards.outside.clone()))
    });
    Guard {
        name_servers: Vec::from_iter(BTreeSet::from_iter(name_servers)),
        networks: used_networks.iter().map(guarded).collect(),
        servers: compute
            .servers_with_address()
            .map(|(address, server)| (address, server.id))
            .collect(),
        macs: compute
            .servers()
            .flat_map(|server| &server.profile.nics)
            .map(|nic| nic.mac)
            .collect(),
        forwards: forwards.collect(),
        ..hosts
    }
}
