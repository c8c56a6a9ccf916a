//! The rules that keep guests away from the hosts and from private networks, for the engine
//! service.

use std::collections::BTreeSet;

use engine_protocol::{Guard, GuardedNetwork};
use log_format::event::ServerNetwork;

use crate::networks::Networks;

/// Adds the guests to `hosts`, which says where the hosts are and what they serve. No guest is
/// added while any host runs a version that could not open exceptions.
pub fn guard(networks: Networks<'_>, hosts: Guard) -> Guard {
    if !networks.guards_hosts() {
        return Guard::default();
    }
    let used_networks = Vec::from_iter(
        networks
            .all()
            .filter(|network| networks.servers_on(network).next().is_some()),
    );
    let guarded = |network: &&ServerNetwork| GuardedNetwork {
        range: network.range,
        has_only_guests: networks.is_cluster_internal(network) == Some(true)
            && !networks.routing_of(network).is_routed,
        has_nat: networks.is_cluster_internal(network) == Some(true)
            && networks.services_of(network).has_nat,
        reaches: networks.reach_rules_of_network(network).to_vec(),
    };
    let name_servers = used_networks
        .iter()
        .flat_map(|network| networks.services_of(network).name_servers);
    let forwards = networks
        .inventory()
        .forwards()
        .filter_map(|(server, forwards)| {
            Some((networks.inside_address(server)?.1, forwards.outside.clone()))
        });
    Guard {
        name_servers: Vec::from_iter(BTreeSet::from_iter(name_servers)),
        networks: used_networks.iter().map(guarded).collect(),
        servers: networks
            .inventory()
            .servers_with_address()
            .map(|(address, server)| (address, server.id))
            .collect(),
        macs: networks
            .inventory()
            .servers()
            .flat_map(|server| &server.profile.nics)
            .map(|nic| nic.mac)
            .collect(),
        forwards: forwards.collect(),
        ..hosts
    }
}
