//! The tunnels, routes, forwards and hooks that a host should have, and what it reports of them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use engine_protocol::{
    Claim, EncryptedPeer, Encryption, ForwardedServer, Routing, RoutingReport, TunnelledNetwork,
};
use ipnet::IpNet;
use log_format::event::{Encrypt, Feature, Forwards, HostFault, ServerNetwork};
use log_format::ids::HostId;

use crate::inventory::{Report, Server};
use crate::networks::Networks;
use crate::networks::state::Holder;

/// The ranges that the internet does not route: private ones, those of carriers' NAT, of one link
/// or machine, and those for documentation and benchmarks.
const UNROUTED: [&str; 16] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "192.0.2.0/24",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "198.18.0.0/15",
    "0.0.0.0/8",
    "fc00::/7",
    "fe80::/10",
    "::/127",
    "2001:db8::/32",
    "3fff::/20",
];

/// The routing of one host. `peers` has the hosts' addresses in the cluster.
pub fn routing(
    networks: Networks<'_>,
    host: HostId,
    host_name: String,
    mut peers: Vec<(HostId, IpAddr)>,
) -> Routing {
    peers.retain(|(peer, _)| {
        networks.inventory().host(*peer).is_some() && !networks.inventory().is_removed(*peer)
    });
    let tunnelled = Vec::from_iter(
        networks
            .all()
            .filter(|network| networks.has_tunnel(network)),
    );
    let hosts = if tunnelled.is_empty() {
        BTreeMap::new()
    } else {
        BTreeMap::from_iter(
            networks
                .inventory()
                .servers_with_address()
                .map(|(address, server)| (address, server.place.host)),
        )
    };
    let network = |network: &ServerNetwork| {
        let routing = networks.routing_of(network);
        let range = network.range;
        let servers = hosts
            .range(range.network()..=range.broadcast())
            .map(|(address, host)| (*address, *host))
            .collect();
        TunnelledNetwork {
            bridge: network.bridge.clone(),
            tunnel: routing.tunnel,
            range,
            is_routed: routing.is_routed,
            servers,
        }
    };
    let forwarded = |(server, forwards): (&Server, &Forwards)| {
        let holder = networks
            .forwarding_host(forwards)
            .filter(|holder| [*holder, server.place.host].contains(&host))?;
        let (_, address) = networks.inside_address(server)?;
        Some(ForwardedServer {
            address,
            outside: forwards.outside.clone(),
            holder,
            is_at_host: forwards.host.is_some(),
        })
    };
    let with_nat = networks
        .all()
        .filter(|network| networks.services_of(network).has_nat);
    let hooks = BTreeSet::from_iter(
        networks
            .all()
            .filter_map(|network| networks.routing_of(network).on_move),
    );
    Routing {
        host,
        host_name,
        encryption: encryption_plan(networks, host, &peers),
        peers,
        networks: tunnelled.into_iter().map(network).collect(),
        masqueraded: with_nat.map(|network| network.range).collect(),
        forwarded: networks
            .inventory()
            .forwards()
            .filter_map(forwarded)
            .collect(),
        claims: claims(networks, host),
        hooks: hooks.into_iter().collect(),
        failing_hosts: networks.others_with_failing_hooks(host),
    }
}

fn is_public(address: IpAddr) -> bool {
    let mut ranges = UNROUTED
        .iter()
        .filter_map(|range| range.parse::<IpNet>().ok());
    !ranges.any(|range| range.contains(&address.to_canonical()))
}

/// The plan for encrypting tunnels. It is made before any network needs a tunnel, so that the log
/// knows what a host lacks.
fn encryption_plan(
    networks: Networks<'_>,
    host: HostId,
    hosts: &[(HostId, IpAddr)],
) -> Option<Encryption> {
    if !networks.inventory().has(Feature::EncryptedTunnels) {
        return None;
    }
    let is_here_public = hosts
        .iter()
        .any(|(other, address)| *other == host && is_public(*address));
    let is_wanted = |address: IpAddr| match networks.encryption_mode() {
        Encrypt::Public => is_here_public || is_public(address),
        Encrypt::Always => true,
        Encrypt::Never => false,
    };
    let peer = |other: HostId| {
        let key_slot = networks.key_slot_between(other, host);
        EncryptedPeer {
            host: other,
            keys: networks
                .encryption_of(other)
                .map(|seen| seen.keys.clone())
                .unwrap_or_default(),
            key_slot,
            refuses_clear: key_slot.is_some() && networks.key_slot_between(host, other).is_some(),
        }
    };
    let wanted = hosts
        .iter()
        .filter(|(other, address)| *other != host && is_wanted(*address));
    let peers = Vec::from_iter(wanted.map(|(other, _)| peer(*other)));
    (!peers.is_empty()).then(|| Encryption {
        generation: networks.key_generation(),
        peers,
    })
}

/// The addresses that should lead to a host, by the priority of their servers.
pub fn claims(networks: Networks<'_>, host: HostId) -> Vec<Claim> {
    let claim = |(address, holder): (IpAddr, &Holder)| {
        let server = networks.inventory().server(holder.server)?;
        let network = networks.network_with(address)?;
        let forwarded_servers = networks
            .servers_behind(address)
            .filter(|other| other.place.host == host);
        let server_network = if server.profile.has_address(address) {
            network
        } else {
            networks
                .servers_behind(address)
                .filter(|other_server| other_server.place.host == host)
                .find_map(|other_server| networks.inside_address(other_server))?
                .0
        };
        let routing = networks.routing_of(network);
        Some(Claim {
            address,
            servers: server
                .profile
                .has_address(address)
                .then_some(server)
                .into_iter()
                .chain(forwarded_servers)
                .map(|server| server.id)
                .collect(),
            server_name: server.profile.name.clone(),
            bridge: routing.is_routed.then(|| server_network.bridge.clone()),
            hook: if holder.hook == Some(Ok(())) {
                None
            } else {
                routing.on_move
            },
            generation: holder.generation,
        })
    };
    let mut claims = Vec::from_iter(
        networks
            .holders()
            .filter(|(_, holder)| holder.host == host)
            .filter_map(claim),
    );
    let priority = |id: &_| {
        networks
            .inventory()
            .server(*id)
            .map(|server| server.profile.priority())
    };
    claims.sort_by_cached_key(|claim| Reverse(claim.servers.iter().filter_map(priority).max()));
    claims
}

/// The reports about what a host's engine service has seen and the log does not record yet.
pub fn unrecorded_reports(
    networks: Networks<'_>,
    host: HostId,
    observed: RoutingReport,
) -> Vec<Report> {
    let lacks_route = |network: &&ServerNetwork| {
        let routing = networks.routing_of(network);
        routing
            .on_move
            .map_or(routing.is_routed && !observed.has_bgp, |hook| {
                observed.missing_hooks.contains(&hook)
            })
    };
    let mut current_faults =
        BTreeSet::from_iter(observed.silent.iter().copied().map(HostFault::Tunnel));
    current_faults.extend(
        networks
            .all()
            .filter(lacks_route)
            .map(|network| HostFault::Route(network.name.clone())),
    );
    current_faults.extend(
        observed
            .taken_ports
            .iter()
            .map(|(protocol, port)| HostFault::Port(*protocol, *port)),
    );
    let logged_faults = networks.inventory().faults_of(host).map(|(fault, _)| fault);
    let logged_faults = logged_faults.filter(|fault| {
        matches!(
            fault,
            HostFault::Route(_) | HostFault::Tunnel(_) | HostFault::Port(..)
        )
    });
    let faults = logged_faults.chain(&current_faults).filter_map(|fault| {
        networks
            .inventory()
            .fault_report(host, fault.clone(), current_faults.contains(fault))
    });
    let hooks = BTreeSet::from_iter(
        networks
            .all()
            .filter_map(|network| networks.routing_of(network).on_move),
    );
    let limits = hooks.into_iter().filter_map(|hook| {
        let limit = observed
            .hook_limits
            .iter()
            .find(|(name, _)| *name == hook)
            .map(|(_, limit)| *limit);
        networks
            .is_hook_limit_unrecorded(host, &hook, limit)
            .then_some(Report::HookLimit {
                hook,
                requests_per_hour: limit,
            })
    });
    let encryption = observed
        .encryption
        .filter(|encryption| networks.is_encryption_unrecorded(host, encryption));
    observed
        .results
        .into_iter()
        .filter(|result| networks.is_hook_result_unrecorded(host, result))
        .map(Report::Hook)
        .chain(faults)
        .chain(limits)
        .chain(encryption.map(Report::Encryption))
        .collect()
}
