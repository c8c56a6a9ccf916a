//! The state of networks on the hosts: bridges, forwards, and who holds an address.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{
    AllowedAddress, BridgeState, Condition, EncryptionSet, EngineKind, Feature, HostEncryption,
    LeaseAbsence, Mac, NetworkRouting, NetworkServicesSet, ServerNetwork, ServerSpec,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Fold, Networks};
use crate::inventory::Server;

/// The most former server addresses that the state keeps.
const MAX_RETIRED_ADDRESSES: usize = 4_096;

/// What is known of the bridge of one network.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Bridges {
    /// Whether the network is cluster-internal, so hosts create its bridge; `None`: not all hosts
    /// have reported.
    pub(super) is_own: Option<bool>,
    pub(super) states: BTreeMap<HostId, BridgeState>,
}

/// How addresses reach their servers.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Routes {
    /// By the network's name in lower case. The networks of 0.1.0 have no entry.
    pub(super) networks: BTreeMap<String, NetworkRouting>,
    /// The rate limit of each hook, in requests an hour, as each host declares it.
    #[serde(default)]
    pub(super) limits: BTreeMap<String, BTreeMap<HostId, u32>>,
    /// The host of each address in use on networks that are routed or have a hook.
    pub(super) holders: BTreeMap<IpAddr, Holder>,
    #[serde(default)]
    pub(super) encryption: EncryptionSet,
    /// What each host has reported of its encryption, and since when it has these keys.
    #[serde(default)]
    pub(super) encrypting: BTreeMap<HostId, (HostEncryption, Timestamp)>,
}

/// The host to which an address should lead.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Holder {
    pub host: HostId,
    /// The server on that host that has the address, or has forwards at it.
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// Distinguishes this assignment to the host from earlier ones.
    #[serde(rename = "turn")]
    pub generation: u64,
    /// The hook's result on that host; `None`: it has not finished.
    pub hook: Option<Result<(), String>>,
}

impl<'a> Networks<'a> {
    /// Every network, in order of name.
    pub fn all(self) -> impl Iterator<Item = &'a ServerNetwork> {
        self.state.networks.values()
    }

    /// Finds a network by its name, ignoring case.
    pub fn network(self, name: &str) -> Option<&'a ServerNetwork> {
        self.state.networks.get(&name.to_ascii_lowercase())
    }

    /// The server that has a MAC address.
    pub fn server_with_mac(self, mac: Mac) -> Option<&'a Server> {
        self.other_server_with_mac(mac, None)
    }

    /// The server other than `except` that has this MAC address, in its settings or because it
    /// still runs with it.
    pub(crate) fn other_server_with_mac(
        self,
        mac: Mac,
        except: Option<ServerId>,
    ) -> Option<&'a Server> {
        self.inventory()
            .servers()
            .filter(|server| Some(server.id) != except)
            .find(|server| {
                server.profile.nics.iter().any(|nic| nic.mac == mac)
                    || server.condition.0 == Condition::Running(Some(mac))
                    || self
                        .further_addresses(server)
                        .any(|address| address == AllowedAddress::Mac(mac))
            })
    }

    /// Whether a host can run servers, and Palisade has not stopped there cleanly.
    pub(crate) fn should_answer(self, host: HostId) -> bool {
        self.inventory().host(host).is_some()
            && !matches!(
                self.inventory().leases_of(host).policy.absence,
                Some(LeaseAbsence::Stopped(_))
            )
    }

    /// The hosts that should answer and do not, each with the time of its last contact.
    pub(crate) fn fallen_silent(self) -> &'a [(HostId, Timestamp)] {
        self.inventory()
            .cached_fallen_silent(|host| self.should_answer(host))
    }

    /// The servers with an address in one of the cluster's networks.
    pub fn servers_on(self, network: &'a ServerNetwork) -> impl Iterator<Item = &'a Server> {
        let by_network = self.state.by_network.get_or_init(|| {
            let addresses = self.inventory().servers().flat_map(|server| {
                server
                    .profile
                    .addresses()
                    .map(|address| (address.address, server.id))
            });
            let addresses = BTreeSet::from_iter(addresses);
            let servers_in_network = |ServerNetwork { name, range, .. }: &ServerNetwork| {
                let from_first = addresses.range((range.network(), ServerId::new([0; 16]))..);
                let in_range = from_first.take_while(|(address, _)| range.contains(address));
                (name.clone(), in_range.map(|(_, id)| *id).collect())
            };
            self.state
                .networks
                .values()
                .map(servers_in_network)
                .collect()
        });
        by_network
            .get(&network.name)
            .into_iter()
            .flatten()
            .filter_map(move |id| self.inventory().server(*id))
    }
}

impl Fold<'_> {
    /// Applies a network's name servers and NAT. Running containers get the new name servers
    /// immediately. VMs are marked as changed too, since a host updates its NAT only when it starts
    /// or reconfigures a server.
    pub(crate) fn apply_network_services(
        &mut self,
        NetworkServicesSet { name, services }: &NetworkServicesSet,
    ) {
        self.state
            .services
            .insert(name.to_ascii_lowercase(), services.clone());
        let is_affected = |server: &&Server| {
            server.is_on
                && (server.profile.engine == EngineKind::Lxc
                    || self.inventory().has(Feature::LiveNat))
                && server
                    .profile
                    .addresses()
                    .any(|address| address.network == *name)
        };
        for id in Vec::from_iter(
            self.inventory()
                .servers()
                .filter(is_affected)
                .map(|server| server.id),
        ) {
            self.inventory_mut()
                .change_desired_state(id, |server| server.is_outdated = true);
        }
    }

    pub(crate) fn retire_addresses(&mut self, addresses: impl Iterator<Item = IpAddr>) {
        self.state.retired.extend(addresses);
        self.state.retired.drain(
            ..self
                .state
                .retired
                .len()
                .saturating_sub(MAX_RETIRED_ADDRESSES),
        );
    }

    pub(crate) fn drop_indexes(&mut self) {
        self.state.by_network.take();
    }

    pub(crate) fn apply_network_defined(&mut self, network: &ServerNetwork) {
        self.set_fence_of_new_network(&network.name);
        self.state
            .networks
            .insert(network.name.to_ascii_lowercase(), network.clone());
    }

    pub(crate) fn apply_network_removed(&mut self, name: &str) {
        let key = name.to_ascii_lowercase();
        self.state.networks.remove(&key);
        self.state.bridges.remove(&key);
        self.state.services.remove(&key);
        self.state.policies.remove(&key);
        self.state.reaches.remove(&key);
        self.state.offers.remove(&key);
        self.state.routes.networks.remove(&key);
        self.state.fencing.networks.remove(&key);
        self.inventory_mut().forget_uplinks(name);
    }

    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.state.public_addresses.remove(&host);
        self.state.unguarded.remove(&host);
        for by_host in self.state.routes.limits.values_mut() {
            by_host.remove(&host);
        }
        self.state.fencing.forget_host(host);
        for bridges in self.state.bridges.values_mut() {
            bridges.states.remove(&host);
        }
    }

    pub(crate) fn forget_server(&mut self, id: ServerId) {
        self.forget_fence(id);
        self.state.filtered.remove(&id);
    }

    /// Takes the addresses of a server off the list of retired ones.
    pub(crate) fn reuse_addresses(&mut self, spec: &ServerSpec) {
        self.state
            .retired
            .retain(|address| !spec.has_address(*address));
    }

    /// Withdraws a removed customer's certificate names, and its access to networks.
    pub(crate) fn forget_customer(&mut self, customer: &str) {
        self.state.certificates.forget_customer(customer);
        for policy in self.state.policies.values_mut() {
            policy.open_to.retain(|name| name != customer);
        }
        for offers in self.state.offers.values_mut() {
            offers.remove(&Some(customer.to_owned()));
        }
    }
}
