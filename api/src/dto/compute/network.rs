//! API responses about the IP networks of servers.

use api_types::compute::{
    Fence, MissingBridge, MoveWarning, NetworkPath, ServerForward, ServerNetwork, Tunnel,
    TunnelKey, Tunnels, Unreachable,
};
use log_format::event;
use log_format::ids::HostId;
use projections::inventory::Server;
use projections::networks::{TunnelState, unreachable_text};
use projections::servers::{forwards_lost_text, names_lost_text};

use super::{ComputeView, escape_for_display, hosts_for_servers};

impl ComputeView<'_> {
    /// A network of the provider as a customer sees it, without anything that reveals other
    /// customers.
    pub(crate) fn offered_network(
        self,
        network: &log_format::event::ServerNetwork,
        rights: &projections::access::Rights,
    ) -> ServerNetwork {
        let is_own = |server: &&Server| {
            rights.has_access_to(&server.profile.customer)
                && server
                    .profile
                    .addresses()
                    .any(|address| network.range.contains(&address.address))
        };
        let mut response = self.network(network);
        response
            .offered_to
            .retain(|name| name == "all" || rights.has_access_to(name));
        let servers = self.compute.inventory().servers().filter(is_own).count();
        ServerNetwork {
            servers,
            open_to: Vec::new(),
            reaches: Vec::new(),
            give: None,
            decoys: false,
            next_free_address: None,
            ..response
        }
    }

    pub(crate) fn tunnels(self) -> Tunnels {
        let compute = self.compute;
        let tunnel = |(pair, state): ([HostId; 2], TunnelState)| Tunnel {
            hosts: pair.map(|host| self.host(host)).into(),
            state: state.name().into(),
            detail: (state == TunnelState::Exposed).then(|| {
                let (_, cause, remedy) = self.exposure_text(pair);
                format!("{cause}; {remedy}")
            }),
        };
        let key = |host| {
            let generation = compute.networks().encryption_of(host)?.generation()?;
            Some(TunnelKey {
                host: self.host(host),
                generation,
                since: compute.networks().key_since(host)?.into(),
            })
        };
        Tunnels {
            encrypt: compute.networks().encryption_mode().name().into(),
            tunnels: compute
                .networks()
                .tunnels()
                .into_iter()
                .map(tunnel)
                .collect(),
            keys: compute.networks().tunnel_hosts().filter_map(key).collect(),
            generation: compute.networks().key_generation(),
        }
    }

    pub(crate) fn hook_errors(self, network: &event::ServerNetwork) -> Vec<String> {
        let holders = self
            .compute
            .networks()
            .holders()
            .filter(|(address, _)| network.range.contains(address));
        holders
            .filter_map(|(address, holder)| {
                let error = escape_for_display(holder.hook.as_ref()?.as_ref().err()?);
                Some(format!(
                    "{address} has not come to {}: {error}",
                    self.host_name(holder.host)
                ))
            })
            .collect()
    }

    /// Whether each host reaches the network's gateway, and which peers it does not hear there.
    pub(crate) fn paths(self, network: &event::ServerNetwork) -> Vec<NetworkPath> {
        if !self.compute.networks().is_probed(network) {
            return Vec::new();
        }
        let compute = self.compute;
        let fault = event::HostFault::Uplink(network.name.clone());
        let path_from_host = |host| {
            let is_up = compute.inventory().down_since(host).is_none();
            let path = if is_up {
                compute.networks().path_of(host, &network.name)
            } else {
                None
            };
            let trouble = if is_up {
                compute.networks().path_trouble(host, network)
            } else {
                None
            };
            let is_lost = trouble.is_some()
                || (is_up && compute.inventory().fault_since(host, &fault).is_some());
            let peers = path.into_iter().flat_map(|path| &path.peers);
            let unheard =
                peers.filter(|(peer, is_up)| !is_up && !compute.inventory().is_away(*peer));
            NetworkPath {
                host: self.host(host),
                reached: if is_lost {
                    Some(false)
                } else {
                    path.and_then(|path| path.gateway).map(|_| true)
                },
                cause: trouble.map(|trouble| trouble.name().into()),
                detail: is_lost.then(|| compute.networks().uplink_advice(host, network)),
                unheard: unheard.map(|(peer, _)| self.host(*peer)).collect(),
            }
        };
        hosts_for_servers(self.views).map(path_from_host).collect()
    }

    /// How a network is fenced. Until all hosts have reported on its bridge, the network may still
    /// turn out to have a gateway.
    fn network_fence(self, network: &event::ServerNetwork) -> Fence {
        match self
            .compute
            .networks()
            .is_cluster_internal(network)
            .is_none()
            || self.compute.failover().has_single_gateway(network)
        {
            true => self
                .compute
                .networks()
                .configured_fence(network)
                .name()
                .into(),
            false => Fence::Majority,
        }
    }

    pub(super) fn forwards(self, server: &Server) -> Vec<ServerForward> {
        let Some(forwarding) = self.compute.networks().forwards_of(server.id) else {
            return Vec::new();
        };
        let to_response = |forward: &event::Forward| ServerForward {
            protocol: forward.protocol.name().into(),
            ports: forward.ports.to_string(),
            to_ports: forward.to_ports().to_string(),
            at: forwarding.outside.address.to_string(),
            host: self
                .compute
                .networks()
                .forwarding_host(forwarding)
                .map(|host| self.host(host)),
            follows: forwarding.host.is_none(),
            closed: self.leads_to_closed_port(server, *forward),
        };
        forwarding
            .outside
            .forwards
            .iter()
            .map(to_response)
            .collect()
    }

    pub(super) fn unreachable(self, server: &Server) -> Option<Unreachable> {
        let (address, cause) = self.compute.networks().unreachable_address(server)?;
        let detail = unreachable_text(server, address, cause);
        Some(Unreachable {
            code: cause.name().into(),
            address: address.to_string(),
            detail,
        })
    }

    pub(super) fn move_warnings(self, server: &Server) -> Vec<MoveWarning> {
        self.compute
            .networks()
            .move_warnings(server)
            .into_iter()
            .map(|(warning, network)| MoveWarning {
                code: warning.name().into(),
                network: network.name.clone(),
                detail: self.move_warning_text(server, warning, network),
            })
            .collect()
    }

    pub(crate) fn network(self, network: &event::ServerNetwork) -> ServerNetwork {
        let missing_bridges = hosts_for_servers(self.views).filter_map(|host| {
            let trouble = self.compute.networks().bridge_trouble(network, host)?;
            let detail = format!("host {} {trouble}", self.host_name(host));
            Some(MissingBridge {
                host: self.host(host),
                detail,
            })
        });
        let fault = event::HostFault::Uplink(network.name.clone());
        let cut_off = hosts_for_servers(self.views).filter(|host| {
            self.compute
                .inventory()
                .fault_since(*host, &fault)
                .is_some()
        });
        let hosts = self
            .views
            .hosts
            .rows()
            .flat_map(|row| row.addresses.iter().copied());
        let services = self.compute.networks().services_of(network);
        let policy = self.compute.networks().policy_of(network);
        let next_free = self
            .compute
            .networks()
            .free_address(network, hosts, &self.views.endpoints);
        let routing = self.compute.networks().routing_of(network);
        let not_routing = hosts_for_servers(self.views)
            .filter(|host| self.compute.networks().lacks_route(*host, network));
        ServerNetwork {
            name: network.name.clone(),
            customer: network.customer.clone(),
            range: network.range.to_string(),
            bridge: network.bridge.clone(),
            own: self.compute.networks().is_cluster_internal(network),
            bridge_missing: missing_bridges.collect(),
            without_uplink: cut_off.map(|host| self.host(host)).collect(),
            gateway: network.gateway.to_string(),
            decoys: network.has_decoys,
            dns: services
                .name_servers
                .iter()
                .map(ToString::to_string)
                .collect(),
            nat: services.has_nat,
            vlan: policy.vlan,
            give: policy.give.map(|give| give.to_string()),
            open_to: policy.open_to,
            reaches_console: policy.reaches_console,
            reaches: self
                .compute
                .networks()
                .reach_rules_of_network(network)
                .iter()
                .map(ToString::to_string)
                .collect(),
            offered_to: match self.compute.networks().offer_of(network) {
                log_format::event::ImageOffer::All => vec!["all".to_owned()],
                log_format::event::ImageOffer::Customers(names) => names,
            },
            routed: routing.is_routed,
            span: routing.spans,
            on_move: routing.on_move,
            follows: self
                .compute
                .networks()
                .address_failover_of(network)
                .name()
                .into(),
            not_routing: not_routing.map(|host| self.host(host)).collect(),
            hook_errors: Vec::new(),
            fence: self.network_fence(network),
            single_gateway: self.compute.failover().has_single_gateway(network),
            paths: Vec::new(),
            servers: self.compute.networks().servers_on(network).count(),
            next_free_address: next_free.map(|address| address.to_string()),
        }
    }
}

/// The ways of reaching a server that it lost when it came here; `None` if it lost none.
pub(crate) fn lost_reachability(server: &Server) -> Option<api_types::compute::LostReachability> {
    let explanations = [
        forwards_lost_text(server),
        names_lost_text(server, &server.lost.names),
    ]
    .into_iter()
    .flatten();
    (!server.lost.is_empty()).then(|| api_types::compute::LostReachability {
        forwards: server.lost.outside().map(ToString::to_string),
        names: server.lost.names.clone(),
        details: explanations
            .map(|(text, command)| format!("{text}; {command}"))
            .collect(),
    })
}
