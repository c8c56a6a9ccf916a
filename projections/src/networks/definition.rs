//! The rules for networks, and for their decoys: unused addresses that expose scanners.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    NetworkDefined, NetworkPolicy, NetworkRemoved, NetworkServices, NetworkServicesSet, Privilege,
    ServerNetwork, ServerSpec,
};

use super::command::{NetworkChange, NewRouting, PolicyChange};
use super::routing::check_gateway;
use super::{Networks, Rules};
use crate::common::{RefusalText, Refused, special_meaning};
use crate::inventory::{Decided, check_name};

/// The most networks of a cluster: as many as there are VLANs.
const MAX_NETWORKS: usize = 4_096;

/// The longest name that Linux allows for a network device, in bytes.
const MAX_BRIDGE_NAME_BYTES: usize = 15;

/// The most name servers that the C library reads from `resolv.conf`.
const MAX_NAME_SERVERS: usize = 3;

impl<'a> Networks<'a> {
    /// A network's name servers and NAT. A network on the administrator's bridge has no NAT, even
    /// if that was asked for before the hosts had found the bridge.
    pub fn services_of(self, network: &ServerNetwork) -> NetworkServices {
        let requested = self
            .state
            .services
            .get(&network.name.to_ascii_lowercase())
            .cloned()
            .unwrap_or_default();
        NetworkServices {
            has_nat: requested.has_nat && self.is_cluster_internal(network) != Some(false),
            ..requested
        }
    }

    /// The name servers of the first of a server's networks that has some.
    pub fn name_servers_of(self, spec: &ServerSpec) -> Vec<IpAddr> {
        let mut per_network = self
            .networks_of(spec)
            .map(|network| self.services_of(network).name_servers);
        per_network
            .find(|addresses| !addresses.is_empty())
            .unwrap_or_default()
    }

    /// The unused address ranges of all networks that have decoys on: no server, gateway or host is
    /// in them.
    pub fn decoys(self, hosts: &[IpAddr]) -> Vec<IpNet> {
        let mut taken: BTreeSet<IpAddr> = self.addresses().chain(hosts.iter().copied()).collect();
        taken.extend(&self.state.retired);
        taken.extend(self.holders().map(|(address, _)| address));
        let mut pending_ranges: Vec<IpNet> = Vec::new();
        for network in self.all().filter(|network| network.has_decoys) {
            taken.extend([
                network.gateway,
                network.range.network(),
                network.range.broadcast(),
            ]);
            pending_ranges.push(network.range);
        }
        let mut decoys = Vec::new();
        // The loop ends: each split lengthens a prefix, so a taken address causes at most 128
        // splits.
        while let Some(range) = pending_ranges.pop() {
            if taken
                .range(range.network()..=range.broadcast())
                .next()
                .is_none()
            {
                decoys.push(range);
            } else if let Ok(halves) = range.subnets(range.prefix_len() + 1) {
                pending_ranges.extend(halves);
            }
        }
        decoys.sort();
        decoys
    }

    /// The addresses of all servers.
    pub fn addresses(self) -> impl Iterator<Item = IpAddr> {
        self.inventory()
            .servers_with_address()
            .map(|(address, _)| address)
    }

    /// The network of each address of a server; networks that no longer exist are skipped.
    pub fn networks_of(self, spec: &ServerSpec) -> impl Iterator<Item = &'a ServerNetwork> {
        spec.addresses()
            .filter_map(move |address| self.network(&address.network))
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn add_network(
        self,
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
        routing: NewRouting,
    ) -> Decided {
        self.refuse_exposed_tunnel(self.define_network(network, services, policy, routing)?)
    }

    /// Defines a network. An undo may restore a network even if its tunnels cannot be encrypted.
    pub(crate) fn define_network(
        self,
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
        routing: NewRouting,
    ) -> Decided {
        self.base.rights.require(Privilege::StorageEdit)?;
        let ServerNetwork {
            name,
            customer,
            range,
            bridge,
            ..
        } = &network;
        check_name("name", &name.to_ascii_lowercase())?;
        self.base.check_customer(customer)?;
        if range.trunc() != *range {
            return Err(Refused::invalid(
                "range",
                &range.to_string(),
                format!("names a host; write {}", range.trunc()),
            ));
        }
        if range.prefix_len() < 8 || special_meaning(range.addr()).is_some() {
            return Err(Refused::invalid(
                "range",
                &range.to_string(),
                "is no range for servers, such as 10.1.0.0/24",
            ));
        }
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        let is_well_formed = bridge.starts_with(|first: char| first.is_ascii_alphabetic())
            && bridge.chars().all(is_plain);
        if !is_well_formed || bridge.len() > MAX_BRIDGE_NAME_BYTES {
            let advice = format!(
                "is not the name of a bridge: up to {MAX_BRIDGE_NAME_BYTES} letters and digits, as in br0"
            );
            return Err(Refused::invalid("bridge", bridge, advice));
        }
        check_gateway(&network, routing.is_routed)?;
        if self.networks().network(name).is_some() {
            return Err(Refused::Exists("network", name.clone()));
        }
        let overlaps =
            |other: &&ServerNetwork| other.range.contains(range) || range.contains(&other.range);
        if let Some(other) = self.networks().all().find(overlaps) {
            let detail = format!(
                "{range} overlaps {} of the network {}; choose another range",
                other.range, other.name
            );
            return Err(Refused::conflict("range_in_use", detail));
        }
        if self.networks().state.networks.len() >= MAX_NETWORKS {
            return Err(Refused::Full("networks", MAX_NETWORKS));
        }
        let services_set = self.services_set_events(&network, services, routing.is_routed)?;
        let policy_set = self.policy_set_events(&network, policy, routing.is_routed)?;
        let routing_set = self.initial_routing_events(&network, routing)?;
        Ok([
            vec![NetworkDefined { network }.into()],
            services_set,
            policy_set,
            routing_set,
        ]
        .concat())
    }

    pub(crate) fn change_network(
        self,
        name: &str,
        change: NetworkChange,
        policy: PolicyChange,
    ) -> Decided {
        let before = self.network(name)?;
        self.base.rights.require(Privilege::StorageEdit)?;
        let network = ServerNetwork {
            has_decoys: change.has_decoys.unwrap_or(before.has_decoys),
            ..before.clone()
        };
        let current = self.networks().services_of(before);
        let services = NetworkServices {
            name_servers: change.name_servers.unwrap_or(current.name_servers),
            has_nat: change.has_nat.unwrap_or(current.has_nat),
        };
        let defined = (network != *before).then(|| NetworkDefined { network }.into());
        let current = self.networks().policy_of(before);
        let policy = NetworkPolicy {
            vlan: current.vlan,
            give: policy.give.unwrap_or(current.give),
            open_to: policy.open_to.unwrap_or(current.open_to),
            reaches_console: policy.reaches_console.unwrap_or(current.reaches_console),
        };
        let is_routed = self.networks().routing_of(before).is_routed;
        let changes = [
            self.services_set_events(before, services, is_routed)?,
            self.policy_set_events(before, policy, is_routed)?,
        ]
        .concat();
        Ok(defined.into_iter().chain(changes).collect())
    }

    /// The event that sets a network's name servers and NAT; no event if nothing would change.
    fn services_set_events(
        self,
        network: &ServerNetwork,
        services: NetworkServices,
        is_routed: bool,
    ) -> Decided {
        if services.has_nat && is_routed {
            return Err(Refused::invalid(
                "nat",
                &network.name,
                RefusalText::advised(
                    "is routed, so its servers keep their own addresses",
                    "leave --nat out",
                ),
            ));
        }
        if let Some(extra) = services.name_servers.get(MAX_NAME_SERVERS) {
            let advice =
                format!("is one too many; guests use at most {MAX_NAME_SERVERS} name servers");
            return Err(Refused::invalid("dns", &extra.to_string(), advice));
        }
        let is_unusable = |address: &&IpAddr| address.is_unspecified() || address.is_multicast();
        if let Some(address) = services.name_servers.iter().find(is_unusable) {
            let advice = "is not the address of a name server, such as 9.9.9.9";
            return Err(Refused::invalid("dns", &address.to_string(), advice));
        }
        if services.has_nat && self.networks().is_cluster_internal(network) == Some(false) {
            let advice = format!(
                "is on your own bridge {}, so NAT is the work of its router",
                network.bridge
            );
            return Err(Refused::invalid("nat", &network.name, advice));
        }
        let is_new = services != self.networks().services_of(network);
        Ok(Vec::from_iter(is_new.then(|| {
            NetworkServicesSet {
                name: network.name.clone(),
                services,
            }
            .into()
        })))
    }

    pub(crate) fn remove_network(self, name: &str) -> Decided {
        let ServerNetwork { name, range, .. } = self.network(name)?.clone();
        self.base.rights.require(Privilege::StorageEdit)?;
        if self.inventory().servers().any(|server| {
            server
                .profile
                .addresses()
                .any(|address| address.network == name)
        }) {
            return Err(Refused::InUse(name, "virtual servers"));
        }
        if self
            .networks()
            .holders()
            .any(|(address, _)| range.contains(&address))
        {
            return Err(Refused::InUse(name, "forwards"));
        }
        Ok(vec![NetworkRemoved { name }.into()])
    }

    /// Finds a network by name, among those of the customers that the caller may access.
    pub(crate) fn network(self, name: &str) -> Result<&'a ServerNetwork, Refused> {
        let network = self
            .networks()
            .network(name)
            .filter(|network| self.base.rights.has_access_to(&network.customer));
        network.ok_or_else(|| Refused::NotFound("network", name.to_owned()))
    }
}
