//! The destinations that a host's guests must not reach, for the engine service.

use std::collections::BTreeSet;
use std::net::IpAddr;

use engine_protocol::{Inbound, Isolation, Reach, tunnel_address};
use log_format::event::{NetworkRouting, ServerNetwork, TaskKind};
use log_format::ids::HostId;

use crate::access::SYSTEM;
use crate::inventory::{Server, Task};
use crate::servers::Servers;

/// The addresses and ports at which the cluster's hosts listen.
#[derive(Debug, Clone, Default)]
pub struct ClusterPorts {
    /// The addresses of all hosts.
    pub addresses: BTreeSet<IpAddr>,
    /// The ports on which hosts talk to each other.
    pub peer_ports: BTreeSet<u16>,
    /// The ports of console and API.
    pub console_ports: BTreeSet<u16>,
}

/// The isolation of one host's guests, without what `protection::inbound` adds. Equal states
/// give equal values.
pub fn isolation(servers: Servers<'_>, host: HostId, cluster: ClusterPorts) -> Isolation {
    let own_networks = servers
        .networks()
        .all()
        .filter(|network| servers.networks().is_cluster_internal(network) == Some(true));
    let mut hosts = cluster.addresses;
    let mut peer_ports = cluster.peer_ports;
    if servers
        .networks()
        .all()
        .any(|network| servers.networks().has_tunnel(network))
    {
        peer_ports.insert(NetworkRouting::TUNNEL_PORT);
        hosts.extend(
            servers
                .inventory()
                .engine_hosts()
                .map(|host| IpAddr::from(tunnel_address(host))),
        );
    }
    hosts.extend(own_networks.map(|network| network.gateway));
    let private_networks: Vec<&ServerNetwork> = servers
        .networks()
        .all()
        .filter(|network| network.customer != SYSTEM)
        .collect();
    let is_moving_here = |task: &&Task| matches!(&task.work, TaskKind::Move { to } | TaskKind::Takeover { to, .. } if to.host == host);
    let incoming_servers: BTreeSet<_> = servers
        .inventory()
        .open_tasks()
        .filter(is_moving_here)
        .filter_map(Task::server)
        .collect();
    let reach = |server: &Server| {
        let customer = server.profile.customer.as_str();
        let open_networks = private_networks
            .iter()
            .filter(|network| servers.networks().is_open_to(network, customer));
        let networks =
            (customer != SYSTEM).then(|| open_networks.map(|network| network.range).collect());
        Reach {
            server: server.id,
            networks,
            console: servers.networks().reaches_console(server),
        }
    };
    let guests = || {
        servers
            .inventory()
            .servers()
            .filter(|server| server.place.host == host || incoming_servers.contains(&server.id))
    };
    Isolation {
        hosts: hosts.into_iter().collect(),
        peer_ports: peer_ports.into_iter().collect(),
        console_ports: cluster.console_ports.into_iter().collect(),
        private_networks: private_networks
            .iter()
            .map(|network| network.range)
            .collect(),
        servers: guests().map(reach).collect(),
        unplugged: guests()
            .filter(|server| servers.customers().is_suspended(server))
            .map(|server| server.id)
            .collect(),
        inbound: Inbound::default(),
    }
}
