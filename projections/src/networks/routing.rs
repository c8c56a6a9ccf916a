//! The rules by which a network spans the hosts, is routed, or has a hook.

use std::collections::BTreeSet;
use std::net::IpAddr;

use engine_protocol::is_hook_name;
use ipnet::IpNet;
use log_format::event::{NetworkRouting, NetworkRoutingSet, Privilege, ServerNetwork};

use super::command::NewRouting;
use super::{Networks, Rules};
use crate::access::forbid_unless;
use crate::common::{RefusalText, Refused, special_meaning};
use crate::inventory::Decided;

/// Whether an address of a network may be assigned to a server. The first and last addresses are
/// excluded only in a subnet that contains its gateway.
pub(super) fn is_assignable(network: &ServerNetwork, is_routed: bool, address: IpAddr) -> bool {
    let range = network.range;
    let are_ends_assignable = range.max_prefix_len() - 1 <= range.prefix_len()
        || (address.is_ipv4() && (is_routed || !range.contains(&network.gateway)));
    range.contains(&address)
        && (are_ends_assignable || ![range.network(), range.broadcast()].contains(&address))
}

const fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

pub(super) const HOOK_ADVICE: &str = "is not the name of a hook, such as my-provider; as root, put the program \
    into /var/lib/palisade-engines/hooks on each host, and give its name there";

impl<'a> Networks<'a> {
    /// How a network's addresses reach their hosts. A network from version 0.1.0 spans the hosts if
    /// it is on an administrator's bridge.
    pub fn routing_of(self, network: &ServerNetwork) -> NetworkRouting {
        let legacy_routing = || NetworkRouting {
            spans: self.is_cluster_internal(network) != Some(true),
            ..NetworkRouting::default()
        };
        self.state
            .routes
            .networks
            .get(&network.name.to_ascii_lowercase())
            .cloned()
            .unwrap_or_else(legacy_routing)
    }

    /// Whether the hosts join a network's bridges by a tunnel.
    pub fn has_tunnel(self, network: &ServerNetwork) -> bool {
        self.is_cluster_internal(network) == Some(true) && self.routing_of(network).spans
    }

    /// The network whose range has this address.
    pub fn network_with(self, address: IpAddr) -> Option<&'a ServerNetwork> {
        self.all().find(|network| network.range.contains(&address))
    }

    /// An address with the prefix length that its guest gets: a full-length prefix if the range is
    /// not a subnet.
    pub fn with_prefix(self, network: &ServerNetwork, address: IpAddr) -> Option<IpNet> {
        let is_host_route = self.routing_of(network).is_routed
            || (address.is_ipv4() && !network.range.contains(&network.gateway));
        if is_host_route {
            Some(address.into())
        } else {
            IpNet::new(address, network.range.prefix_len()).ok()
        }
    }

    fn networks_on(self, bridge: &'a str) -> impl Iterator<Item = &'a ServerNetwork> {
        self.all().filter(move |network| network.bridge == bridge)
    }

    /// The number of a bridge's tunnel, or a free one.
    fn tunnel_for(self, bridge: &str) -> u16 {
        let taken = BTreeSet::from_iter(
            self.state
                .routes
                .networks
                .values()
                .map(|routing| routing.tunnel),
        );
        let known = self
            .networks_on(bridge)
            .map(|network| self.routing_of(network).tunnel)
            .find(|tunnel| *tunnel != 0);
        known
            .or_else(|| (1..u16::MAX).find(|number| !taken.contains(number)))
            .unwrap_or(u16::MAX)
    }
}

pub(super) fn check_gateway(network: &ServerNetwork, is_routed: bool) -> Result<(), Refused> {
    let ServerNetwork { range, gateway, .. } = *network;
    let is_unusable = gateway.is_ipv4() != range.addr().is_ipv4()
        || (special_meaning(gateway).is_some() && !is_link_local(gateway));
    let advice = if range == gateway.into() {
        RefusalText::advised(
            "is the only address of the range",
            "add --routed, or name the provider's --gateway and your --bridge",
        )
    } else if is_assignable(network, is_routed, gateway) {
        return Ok(());
    } else if is_unusable || range.contains(&gateway) {
        format!("is no address of a host in {range}").into()
    } else if is_routed && !is_link_local(gateway) {
        "is not needed, since each host is the gateway of a routed network; leave it out".into()
    } else if !is_routed && network.bridge == ServerNetwork::default_bridge(&network.name) {
        RefusalText::advised(
            format!("is no address of a host in {range}"),
            "for a gateway outside, name the bridge that leads to it, as in --bridge br0",
        )
    } else {
        return Ok(());
    };
    Err(Refused::invalid("gateway", &gateway.to_string(), advice))
}

impl Rules<'_> {
    /// The event that says how a new network's addresses reach their hosts.
    pub(super) fn initial_routing_events(
        self,
        network: &ServerNetwork,
        new: NewRouting,
    ) -> Decided {
        let is_subnet = network.range.contains(&network.gateway);
        let NewRouting { is_routed, on_move } = new;
        forbid_unless(
            !is_routed || self.base.is_provider(),
            "only the provider adds a routed network",
        )?;
        on_move.iter().try_for_each(|name| self.check_hook(name))?;
        let bridge_neighbour = self
            .networks()
            .networks_on(&network.bridge)
            .find(|other| self.networks().is_cluster_internal(other).is_some());
        if let Some(other) =
            bridge_neighbour.filter(|other| is_routed && !self.networks().has_tunnel(other))
        {
            let advice = format!(
                "is that of {}; the hosts make the bridge of a routed network, so leave it out",
                other.name
            );
            return Err(Refused::invalid("bridge", &network.bridge, advice));
        }
        let is_bridge_host_local = bridge_neighbour.is_some_and(|other| {
            self.networks().is_cluster_internal(other) == Some(true)
                && !self.networks().has_tunnel(other)
        });
        // A hosting provider that names a gateway outside the range usually ties the address to one
        // machine.
        let spans = is_routed || (is_subnet && !is_bridge_host_local);
        let routing = NetworkRouting {
            spans,
            tunnel: self.networks().tunnel_for(&network.bridge),
            is_routed,
            on_move,
        };
        Ok(vec![
            NetworkRoutingSet {
                name: network.name.clone(),
                routing,
            }
            .into(),
        ])
    }

    pub(crate) fn change_routing(
        self,
        name: &str,
        spans: Option<bool>,
        on_move: Option<Option<String>>,
    ) -> Decided {
        let network = self.network(name)?;
        self.base.rights.require(Privilege::StorageEdit)?;
        forbid_unless(
            self.base.is_provider(),
            "only the provider changes how addresses follow their servers",
        )?;
        let is_own = self.networks().is_cluster_internal(network) == Some(true);
        if let Some(Some(hook)) = &on_move {
            self.check_hook(hook)?;
            if is_own && !self.networks().routing_of(network).is_routed {
                return Err(Refused::invalid(
                    "on_move",
                    hook,
                    "is for routed networks, and for those on your own bridge",
                ));
            }
        }
        let mut events = Vec::new();
        // A tunnel joins a bridge with all its networks.
        for other in self
            .networks()
            .networks_on(&network.bridge)
            .filter(|other| is_own || *other == network)
        {
            let before = self.networks().routing_of(other);
            if spans == Some(false) {
                self.check_may_stop_spanning(other)?;
            }
            let routing = NetworkRouting {
                spans: spans.unwrap_or(before.spans),
                on_move: match &on_move {
                    Some(hook) if other == network => hook.clone(),
                    _ => before.on_move.clone(),
                },
                ..before
            };
            if routing != self.networks().routing_of(other) {
                let routing = NetworkRouting {
                    tunnel: self.networks().tunnel_for(&other.bridge),
                    ..routing
                };
                events.push(
                    NetworkRoutingSet {
                        name: other.name.clone(),
                        routing,
                    }
                    .into(),
                );
            }
        }
        self.refuse_exposed_tunnel(events)
    }

    fn check_may_stop_spanning(self, network: &ServerNetwork) -> Result<(), Refused> {
        if self.networks().routing_of(network).is_routed {
            return Err(Refused::invalid(
                "span",
                &network.name,
                "is routed, and so always spans the hosts",
            ));
        }
        let mut inside = self
            .inventory()
            .forwards()
            .filter_map(|(server, _)| self.networks().inside_address(server));
        match inside.any(|(server_network, _)| server_network == network) {
            true => Err(Refused::InUse(network.name.clone(), "forwards")),
            false => Ok(()),
        }
    }

    fn check_hook(self, name: &str) -> Result<(), Refused> {
        forbid_unless(self.base.is_provider(), "only the provider names a hook")?;
        is_hook_name(name)
            .then_some(())
            .ok_or_else(|| Refused::invalid("on_move", name, HOOK_ADVICE))
    }
}
