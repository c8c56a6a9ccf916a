//! Whether an address would follow its server to another host, and whether it reaches the server
//! now.

use std::net::IpAddr;

use log_format::event::{Forwards, HostFault, Nic, ServerNetwork};
use log_format::ids::HostId;

use super::Networks;
use crate::inventory::{Server, ServerPhase};

/// How an address follows its server to another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressFailover {
    /// The hosts share a switch, which receives the server's announcement.
    Switch,
    /// The hosts' bridges are joined by VXLAN.
    Tunnel,
    /// A routing daemon announces the address from the server's host.
    Bgp,
    /// The server's host runs the provider's hook.
    Hook,
    /// The address does not follow.
    No,
}

impl AddressFailover {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Switch => "switch",
            Self::Tunnel => "tunnel",
            Self::Bgp => "bgp",
            Self::Hook => "hook",
            Self::No => "no",
        }
    }
}

/// Why an address does not lead to its running server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unreachable {
    /// The hook has not ended yet.
    HookPending,
    /// The hook has failed, and is repeated.
    HookFailed,
    /// The server's host has no BGP session, while other hosts have one.
    NotAnnounced,
    /// The address is on another host, which does not answer.
    HostDown,
    /// The address is on another host, and the tunnel to that host is down.
    TunnelDown,
    /// A program on the host listens on a forwarded port.
    PortInUse,
    /// The server has left the network to which its forwards lead.
    NoNetwork,
}

impl Unreachable {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::HookPending => "hook_pending",
            Self::HookFailed => "hook_failed",
            Self::NotAnnounced => "not_announced",
            Self::HostDown => "host_down",
            Self::TunnelDown => "tunnel_down",
            Self::PortInUse => "port_in_use",
            Self::NoNetwork => "no_network",
        }
    }
}

/// Why a server's packets still pass a host that it has left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dependence {
    /// The server's forwards use that host's own address.
    ForwardAtHost,
    /// Another server shares the address of the forwards, and keeps it on that host.
    SharedAddress,
    /// The hook that moves the server's address has not ended yet.
    HookPending,
    /// The hook that moves the server's address has failed.
    HookFailed,
    /// Neither a hook nor BGP moves the route.
    RouteStays,
}

impl Dependence {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ForwardAtHost => "forward_at_host",
            Self::SharedAddress => "shared_address",
            Self::HookPending => "hook_pending",
            Self::HookFailed => "hook_failed",
            Self::RouteStays => "route_stays",
        }
    }
}

/// A consequence, for one of a server's networks, of starting the server on another host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveWarning {
    /// The server would no longer reach the servers that stay.
    PartsServers,
    /// The server's address would still lead to its current host.
    AddressStays,
    /// The tunnel to some host carries nothing.
    TunnelDown,
    /// The server's outbound traffic would come from another host's address.
    NatChanges,
}

impl MoveWarning {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::PartsServers => "parts_servers",
            Self::AddressStays => "address_stays",
            Self::TunnelDown => "tunnel_down",
            Self::NatChanges => "nat_changes",
        }
    }
}

impl<'a> Networks<'a> {
    /// How the addresses of a network follow their servers.
    pub fn address_failover_of(self, network: &ServerNetwork) -> AddressFailover {
        let routing = self.routing_of(network);
        let announces =
            |host| !self.inventory().is_removed(host) && !self.lacks_route(host, network);
        match routing.spans {
            _ if routing.on_move.is_some() => AddressFailover::Hook,
            _ if routing.is_routed && self.inventory().engine_hosts().any(announces) => {
                AddressFailover::Bgp
            }
            true if routing.is_routed => AddressFailover::No,
            true if self.has_tunnel(network) => AddressFailover::Tunnel,
            true => AddressFailover::Switch,
            false => AddressFailover::No,
        }
    }

    /// Whether a host lacks a network's hook, or a BGP session for its routes.
    pub fn lacks_route(self, host: HostId, network: &ServerNetwork) -> bool {
        self.inventory()
            .faults_of(host)
            .any(|(fault, _)| matches!(fault, HostFault::Route(name) if *name == network.name))
    }

    /// The hosts that are active, but unreachable through their tunnel to this host.
    pub fn unreachable_tunnel_peers(self, host: HostId) -> impl Iterator<Item = HostId> {
        self.inventory()
            .faults_of(host)
            .filter_map(move |(fault, _)| {
                let HostFault::Tunnel(peer) = *fault else {
                    return None;
                };
                (!self.inventory().is_away(peer) && !self.inventory().is_removed(peer))
                    .then_some(peer)
            })
    }

    /// Whether a network is local to each host, so that no packet passes between hosts.
    pub fn is_host_local(self, network: &ServerNetwork) -> bool {
        let routing = self.routing_of(network);
        !routing.spans && routing.on_move.is_none()
    }

    /// The networks of these NICs, and that of their server's outside address.
    fn networks_reaching(self, nics: &[Nic]) -> impl Iterator<Item = &'a ServerNetwork> {
        let outside = self
            .inventory()
            .forwards()
            .filter(move |(server, forwards)| {
                forwards.host.is_none() && server.profile.nics == nics
            });
        let inside = nics
            .iter()
            .flat_map(|nic| &nic.addresses)
            .filter_map(move |nic| self.network(&nic.network));
        inside.chain(
            outside.filter_map(move |(_, forwards)| self.network_with(forwards.outside.address)),
        )
    }

    /// A network whose addresses would follow these NICs to other hosts, but not to this one.
    pub(super) fn missing_route(self, host: HostId, nics: &[Nic]) -> Option<&'a ServerNetwork> {
        self.inventory().faults_of(host).next()?;
        self.networks_reaching(nics).find(|network| {
            self.lacks_route(host, network)
                && self.address_failover_of(network) != AddressFailover::No
        })
    }

    /// The warnings about starting a server on another host, each with its network.
    pub fn move_warnings(self, server: &Server) -> Vec<(MoveWarning, &'a ServerNetwork)> {
        let host = server.place.host;
        let forwards = self.forwards_of(server.id);
        let warning = |network: &ServerNetwork| match self.address_failover_of(network) {
            AddressFailover::No if self.neighbours(server, network).next().is_some() => {
                Some(MoveWarning::PartsServers)
            }
            AddressFailover::No => Some(MoveWarning::AddressStays),
            AddressFailover::Tunnel if self.unreachable_tunnel_peers(host).next().is_some() => {
                Some(MoveWarning::TunnelDown)
            }
            AddressFailover::Tunnel => (self.services_of(network).has_nat && forwards.is_none())
                .then_some(MoveWarning::NatChanges),
            AddressFailover::Switch | AddressFailover::Bgp | AddressFailover::Hook => None,
        };
        let outside = forwards
            .filter(|forwards| forwards.host.is_none())
            .and_then(|forwards| self.network_with(forwards.outside.address));
        let networks = self.networks_of(&server.profile).chain(outside);
        let mut warnings =
            Vec::from_iter(networks.filter_map(|network| Some((warning(network)?, network))));
        warnings.dedup();
        warnings
    }

    /// The other running servers that this one reaches in a cluster-internal network only while it
    /// shares their host.
    fn neighbours(
        self,
        server: &'a Server,
        network: &'a ServerNetwork,
    ) -> impl Iterator<Item = &'a Server> {
        let is_local =
            self.is_cluster_internal(network) == Some(true) && self.is_host_local(network);
        let servers = is_local
            .then(|| self.servers_on(network))
            .into_iter()
            .flatten();
        servers.filter(|other| {
            other.id != server.id && other.is_on && other.place.host == server.place.host
        })
    }

    /// Whether a server could not serve its phones from any other host, wherever its copies are.
    pub(crate) fn is_tied_to_host(self, server: &Server) -> bool {
        let networks = Vec::from_iter(self.networks_of(&server.profile));
        if networks
            .iter()
            .any(|network| self.is_host_local(network) && self.awaits_bridge(network))
        {
            return true;
        }
        let has_fixed_route = |network: &ServerNetwork| {
            self.routing_of(network).is_routed
                && self.address_failover_of(network) == AddressFailover::No
        };
        let has_fixed_forwards = |forwards: &Forwards| match forwards.host {
            Some(host) => host == server.place.host,
            None => self
                .network_with(forwards.outside.address)
                .is_some_and(has_fixed_route),
        };
        // Phones reach a server in one of the hosts' private networks only through its forwards.
        let mut direct_networks = networks
            .iter()
            .filter(|network| self.routing_of(network).is_routed || self.awaits_bridge(network));
        let is_reachable = server.forwards().is_some() || direct_networks.clone().next().is_some();
        is_reachable
            && server.forwards().is_none_or(has_fixed_forwards)
            && direct_networks.all(|network| has_fixed_route(network))
    }

    /// Whether a failover to this host would leave the server's address or its neighbours behind.
    pub(crate) fn would_be_cut_off(self, server: &Server, to: HostId) -> bool {
        let stays = |other: &Server| {
            self.inventory()
                .recoveries(other)
                .all(|recovery| recovery.host != to)
        };
        let mut host_local_networks = self
            .networks_of(&server.profile)
            .filter(|network| self.is_host_local(network));
        host_local_networks.any(|network| {
            self.awaits_bridge(network) || self.neighbours(server, network).any(stays)
        })
    }

    /// An address that does not reach its running server, and the reason.
    pub fn unreachable_address(self, server: &Server) -> Option<(IpAddr, Unreachable)> {
        if self.inventory().state_of(server) != ServerPhase::Running {
            return None;
        }
        let outside = self
            .forwards_of(server.id)
            .map(|forwards| forwards.outside.address);
        let mut addresses = server
            .profile
            .addresses()
            .map(|address| address.address)
            .chain(outside);
        (outside.zip(self.trouble_of_forwards(server))).or_else(|| {
            addresses.find_map(|address| Some((address, self.trouble_of_route(address)?)))
        })
    }

    /// The servers on other hosts that would become unreachable if this host failed, each with the
    /// address and the reason.
    pub fn dependents_of(self, host: HostId) -> Vec<(&'a Server, IpAddr, Dependence)> {
        #[cfg(bug = "drain_forgets_forwards")]
        if log_format::planted::is_on("drain_forgets_forwards") {
            return Vec::new();
        }
        let others = self
            .inventory()
            .servers()
            .filter(|server| server.is_on && server.place.host != host);
        others
            .filter_map(|server| {
                self.dependence(server, host)
                    .map(|(address, why)| (server, address, why))
            })
            .collect()
    }

    /// An address of a server whose packets still pass `host`, and the reason.
    fn dependence(self, server: &Server, host: HostId) -> Option<(IpAddr, Dependence)> {
        if let Some(forwards) = server
            .forwards()
            .filter(|forwards| self.forwarding_host(forwards) == Some(host))
        {
            let why = if forwards.host.is_some() {
                Dependence::ForwardAtHost
            } else {
                Dependence::SharedAddress
            };
            return Some((forwards.outside.address, why));
        }
        server
            .former_place
            .as_ref()
            .filter(|former| former.host == host)?;
        let outside = server.forwards().map(|forwards| forwards.outside.address);
        server
            .profile
            .addresses()
            .map(|address| address.address)
            .chain(outside)
            .find_map(|address| {
                let why = match (
                    self.address_failover_of(self.network_with(address)?),
                    &self.state.routes.holders.get(&address)?.hook,
                ) {
                    (AddressFailover::Hook, None) => Dependence::HookPending,
                    (AddressFailover::Hook, Some(Err(_))) => Dependence::HookFailed,
                    (AddressFailover::No, _) => Dependence::RouteStays,
                    _ => return None,
                };
                Some((address, why))
            })
    }

    fn trouble_of_route(self, address: IpAddr) -> Option<Unreachable> {
        let holder = self.state.routes.holders.get(&address)?;
        let network = self.network_with(address)?;
        match (self.address_failover_of(network), &holder.hook) {
            (AddressFailover::Hook, None) => Some(Unreachable::HookPending),
            (AddressFailover::Hook, Some(Err(_))) => Some(Unreachable::HookFailed),
            (AddressFailover::Bgp, _) => self
                .lacks_route(holder.host, network)
                .then_some(Unreachable::NotAnnounced),
            _ => None,
        }
    }

    fn trouble_of_forwards(self, server: &Server) -> Option<Unreachable> {
        let forwards = self.forwards_of(server.id)?;
        let holder = self.forwarding_host(forwards)?;
        // Only a movable address is withdrawn when the leases end. A host's own address works as
        // long as its machine does.
        let is_down = if forwards.host.is_some() {
            self.inventory().is_silent(holder)
        } else {
            self.inventory().down_since(holder).is_some()
        };
        let is_taken = |(fault, _): (&HostFault, _)| matches!(*fault, HostFault::Port(protocol, port) if forwards.outside.forwards.iter().any(|forward| forward.protocol == protocol && forward.ports.contains(port)));
        if self.inside_address(server).is_none() {
            Some(Unreachable::NoNetwork)
        } else if holder != server.place.host && (is_down || self.inventory().is_removed(holder)) {
            Some(Unreachable::HostDown)
        } else if self
            .unreachable_tunnel_peers(server.place.host)
            .any(|peer| peer == holder)
        {
            Some(Unreachable::TunnelDown)
        } else {
            (forwards.host.is_some() && self.inventory().faults_of(holder).any(is_taken))
                .then_some(Unreachable::PortInUse)
        }
    }
}
