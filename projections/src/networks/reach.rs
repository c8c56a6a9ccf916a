//! What the servers of a network may reach of the hosts and of private networks.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use log_format::event::{
    Event, Feature, NetworkReachSet, OpenPorts, OpenTarget, Privilege, PublicAddressesFound,
    ReachRule, ServerNetwork,
};
use log_format::ids::HostId;

use super::{Fold, Networks, Rules};
use crate::access::forbid_unless;
use crate::common::Refused;
use crate::inventory::{Decided, Server};

impl<'a> Networks<'a> {
    /// Whether all hosts run a version that blocks guests' access to the hosts.
    pub fn guards_hosts(self) -> bool {
        self.inventory().has(Feature::GuardedHosts)
    }

    /// The rules for what a network's servers may reach.
    pub fn reach_rules_of_network(self, network: &ServerNetwork) -> &'a [ReachRule] {
        self.state
            .reaches
            .get(&network.name.to_ascii_lowercase())
            .map_or(&[], Vec::as_slice)
    }

    /// The rules for what a server may reach from any of its addresses.
    pub(super) fn reach_rules_of_server(
        self,
        server: &'a Server,
    ) -> impl Iterator<Item = &'a ReachRule> {
        self.networks_of(&server.profile)
            .flat_map(move |network| self.reach_rules_of_network(network))
    }

    /// The public addresses that a host has found on its machine; `None` until it has reported
    /// them.
    pub fn public_addresses(self, host: HostId) -> Option<&'a [IpAddr]> {
        self.state.public_addresses.get(&host).map(Vec::as_slice)
    }

    /// Whether a host does not filter its guests' traffic yet, because it has not reported which
    /// host services are in use.
    pub fn is_unguarded(self, host: HostId) -> bool {
        self.state.unguarded.contains(&host)
    }

    /// Whether a host should report the services in use now. It must know all addresses of the
    /// other hosts to find them.
    pub fn awaits_services_in_use(self, host: HostId) -> bool {
        let is_answering = |id: &HostId| {
            self.inventory()
                .host(*id)
                .is_some_and(|known| known.is_answering)
                && !self.inventory().is_silent(*id)
        };
        let mut answering = self.inventory().engine_hosts().filter(is_answering);
        self.is_unguarded(host)
            && answering.all(|other| self.state.public_addresses.contains_key(&other))
    }

    /// Whether guests can get a host's address, so that the hosts must know all of each other's.
    pub fn needs_public_addresses(self) -> bool {
        let has_nat = || {
            self.all()
                .any(|network| self.has_address_translation(network))
        };
        self.guards_hosts() && (!self.state.unguarded.is_empty() || has_nat())
    }

    /// Whether servers of a network send under another address than their own.
    fn has_address_translation(self, network: &ServerNetwork) -> bool {
        let inside = |server| self.inside_address(server).map(|(_, address)| address);
        let mut forwarded = self
            .inventory()
            .forwards()
            .filter_map(|(server, _)| inside(server));
        self.services_of(network).has_nat
            || forwarded.any(|address| network.range.contains(&address))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_public_addresses(&mut self, found: &PublicAddressesFound) {
        self.state
            .public_addresses
            .insert(found.host, found.addresses.clone());
        if found.is_guarded {
            self.state.unguarded.remove(&found.host);
        }
    }

    /// Lets the networks in use keep reaching what their trunks and phones may depend on. In a
    /// private network that can be anything, such as the database with the accounts.
    pub(crate) fn keep_paths_of_calls(&mut self) {
        let calls = ReachRule {
            target: OpenTarget::Hosts,
            ports: OpenPorts::Calls,
        };
        let private = ReachRule {
            target: OpenTarget::Private,
            ports: OpenPorts::All,
        };
        let rules_needed_by = |network: &ServerNetwork| {
            self.networks().servers_on(network).next()?;
            let is_translated = self.networks().has_address_translation(network);
            is_translated.then(|| (network.name.to_ascii_lowercase(), vec![calls, private]))
        };
        let kept_rules = Vec::from_iter(self.networks().all().filter_map(rules_needed_by));
        self.state.reaches.extend(kept_rules);
        if self.inventory().servers().next().is_some() {
            self.state.unguarded = self.inventory().engine_hosts().collect();
        }
    }

    pub(crate) fn apply_network_reach(&mut self, set: &NetworkReachSet) {
        self.state
            .reaches
            .insert(set.name.to_ascii_lowercase(), set.reaches.clone());
    }
}

impl Rules<'_> {
    pub(crate) fn set_reach(self, name: &str, reaches: Vec<ReachRule>) -> Decided {
        let network = self.network(name)?;
        self.base.rights.require(Privilege::StorageEdit)?;
        forbid_unless(
            self.base.is_provider(),
            "only the provider opens the hosts and private networks",
        )?;
        let reaches = Vec::from_iter(BTreeSet::from_iter(reaches));
        if let Some(extra) = reaches.get(ReachRule::MAX) {
            let advice = format!(
                "is one too many; name up to {}, or a wider range",
                ReachRule::MAX
            );
            return Err(Refused::invalid("reaches", &extra.to_string(), advice));
        }
        let is_new = reaches != self.networks().reach_rules_of_network(network);
        Ok(Vec::from_iter(is_new.then(|| {
            NetworkReachSet {
                name: network.name.clone(),
                reaches,
            }
            .into()
        })))
    }

    pub(crate) fn record_public_addresses(
        self,
        mut addresses: Vec<IpAddr>,
        in_use: Option<Vec<(IpAddr, SocketAddr)>>,
    ) -> Option<Vec<Event>> {
        let host = self.base.origin;
        addresses.truncate(PublicAddressesFound::MAX);
        let was_guarded = !self.networks().is_unguarded(host);
        // Only an upgrade opens what guests use: later, a guest could open anything by trying it.
        let in_use = if was_guarded { None } else { in_use };
        let has_changed = in_use.is_some()
            || self.networks().public_addresses(host) != Some(addresses.as_slice());
        if !has_changed || !self.networks().guards_hosts() {
            return None;
        }
        let is_guarded = was_guarded || in_use.is_some();
        let mut events = self.open_services(&in_use.unwrap_or_default());
        events.push(
            PublicAddressesFound {
                host,
                addresses,
                is_guarded,
            }
            .into(),
        );
        Some(events)
    }

    /// The events that open each service to the network of its guest. A network that would get too
    /// many openings gets one for all hosts, so that no service is cut.
    fn open_services(self, in_use: &[(IpAddr, SocketAddr)]) -> Vec<Event> {
        let mut wanted = BTreeMap::<&str, (&ServerNetwork, BTreeSet<ReachRule>)>::new();
        for (guest, service) in in_use {
            let Some(network) = self.networks().network_with(*guest) else {
                continue;
            };
            let (_, added) = wanted
                .entry(&network.name)
                .or_insert_with(|| (network, BTreeSet::new()));
            added.insert(ReachRule::for_address_and_port(
                service.ip(),
                service.port(),
            ));
        }
        let event = |(network, mut reaches): (&ServerNetwork, BTreeSet<ReachRule>)| {
            let before = self.networks().reach_rules_of_network(network);
            reaches.extend(before);
            if reaches.len() > ReachRule::MAX {
                reaches = BTreeSet::from_iter(before.iter().copied().take(ReachRule::MAX - 1));
                reaches.insert(ReachRule {
                    target: OpenTarget::Hosts,
                    ports: OpenPorts::All,
                });
            }
            let reaches = Vec::from_iter(reaches);
            (reaches != before).then(|| {
                NetworkReachSet {
                    name: network.name.clone(),
                    reaches,
                }
                .into()
            })
        };
        wanted.into_values().filter_map(event).collect()
    }
}
