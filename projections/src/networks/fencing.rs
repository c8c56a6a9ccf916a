//! The state of fencing by gateways, and what the hosts have found on the guests' paths.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{
    Event, FaultObserved, Feature, FenceKeySet, FenceStage, FenceStageSet, GuestPath, HostFault,
    NetworkFence, NetworkFenceSet, PathProbed, Sealed, ServerNetwork, ServersAsked,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Fold, Networks, Rules};

/// The most networks whose fence one log entry sets; an entry holds 1,024 events.
const MAX_FENCES_PER_ENTRY: usize = 512;

/// How a server is fenced by its gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ServerFence")]
pub struct GatewayFence {
    /// The stage, which is never `Off`.
    pub stage: FenceStage,
    /// When the server entered this stage on its current host.
    pub since: Timestamp,
    /// The network of the server's first address when the fencing began.
    pub network: String,
    pub address: IpAddr,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ProbedNetwork {
    pub(super) fence: NetworkFence,
    /// Whether an event has set the fence, which an upgrade then leaves as it is.
    pub(super) is_chosen: bool,
    /// Whether the gateway has ever answered a host. If not, it may simply ignore probes.
    pub(super) has_answered: bool,
    pub(super) paths: BTreeMap<HostId, GuestPath>,
}

/// The state of fencing by gateways. Each map has at most one entry per network or server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Fencing {
    pub(super) key: Option<Sealed>,
    /// By the network's name in lower case.
    pub(super) networks: BTreeMap<String, ProbedNetwork>,
    pub(super) servers: BTreeMap<ServerId, GatewayFence>,
    /// Whether a server answers each host that probes it, and since when.
    pub(super) answers: BTreeMap<ServerId, BTreeMap<HostId, (bool, Timestamp)>>,
    /// When a host last got a lost uplink back.
    pub(super) uplink_back_at: Timestamp,
}

impl Fencing {
    fn network_mut(&mut self, name: &str) -> &mut ProbedNetwork {
        self.networks.entry(name.to_ascii_lowercase()).or_default()
    }

    fn apply_choice(&mut self, NetworkFenceSet { name, fence }: &NetworkFenceSet) {
        let network = self.network_mut(name);
        network.fence = *fence;
        network.is_chosen = true;
    }

    fn apply_path(
        &mut self,
        PathProbed {
            host,
            network,
            path,
        }: &PathProbed,
    ) {
        let network = self.network_mut(network);
        network.has_answered |= path.gateway.is_some();
        network.paths.insert(*host, path.clone());
    }

    fn apply_asked(
        &mut self,
        ServersAsked {
            host,
            servers,
            answer,
        }: &ServersAsked,
        at: Timestamp,
    ) {
        for id in servers {
            let answers = self.answers.entry(*id).or_default();
            match answer {
                Some(answer) => answers.insert(*host, (*answer, at)),
                None => answers.remove(host),
            };
        }
        self.answers.retain(|_, answers| !answers.is_empty());
    }

    pub(crate) fn forget_server(&mut self, id: ServerId) {
        self.servers.remove(&id);
        self.answers.remove(&id);
    }

    pub(crate) fn forget_host(&mut self, host: HostId) {
        for network in self.networks.values_mut() {
            network.paths.remove(&host);
        }
        for answers in self.answers.values_mut() {
            answers.remove(&host);
        }
        self.answers.retain(|_, answers| !answers.is_empty());
    }
}

impl<'a> Networks<'a> {
    /// The networks that are fenced by the majority only because they are older than fencing by
    /// gateways.
    pub(crate) fn networks_awaiting_fence(self) -> impl Iterator<Item = &'a ServerNetwork> {
        let is_due = self.inventory().has(Feature::ChosenSettings);
        self.state
            .networks
            .iter()
            .filter_map(move |(key, network)| {
                let fencing_state = self.state.fencing.networks.get(key);
                let is_settled = fencing_state.is_some_and(|fencing_state| {
                    fencing_state.is_chosen || fencing_state.fence == NetworkFence::Gateway
                });
                (is_due && !is_settled).then_some(network)
            })
    }

    /// Whether a server answers its standbys' probes, and since when. An answer to one standby
    /// outweighs silence towards the others.
    pub fn probe_answer_of(self, server: ServerId) -> Option<(bool, Timestamp)> {
        let answers = self
            .state
            .fencing
            .answers
            .get(&server)?
            .iter()
            .filter(|(host, _)| !self.inventory().is_away(**host));
        answers.map(|(_, answer)| *answer).max()
    }

    /// Whether a server is known to answer on its guest network.
    pub fn is_answering(self, server: ServerId) -> bool {
        self.probe_answer_of(server)
            .is_some_and(|(answers, _)| answers)
    }

    fn probed_network(self, network: &ServerNetwork) -> Option<&'a ProbedNetwork> {
        self.state
            .fencing
            .networks
            .get(&network.name.to_ascii_lowercase())
    }

    /// How a network is to be fenced.
    pub fn configured_fence(self, network: &ServerNetwork) -> NetworkFence {
        self.probed_network(network)
            .map(|probed| probed.fence)
            .unwrap_or_default()
    }

    /// A network's fence, if an event has set it.
    pub(crate) fn chosen_fence(self, network: &ServerNetwork) -> Option<NetworkFence> {
        self.probed_network(network)
            .filter(|probed| probed.is_chosen)
            .map(|probed| probed.fence)
    }

    /// Whether a host has reported that it is a network's gateway.
    pub(crate) fn is_gateway_a_host(self, network: &ServerNetwork) -> bool {
        self.probed_network(network)
            .is_some_and(|probed| probed.paths.values().any(|path| path.is_gateway))
    }

    /// Whether a gateway fences any server, or could begin to.
    pub(crate) fn uses_gateway_fencing(self) -> bool {
        let could_fence = |network: &ProbedNetwork| {
            network.has_answered && network.fence == NetworkFence::Gateway
        };
        !self.state.fencing.servers.is_empty()
            || self.state.fencing.networks.values().any(could_fence)
    }

    /// The key with which hosts sign their frames.
    pub const fn frame_key(self) -> Option<&'a Sealed> {
        self.state.fencing.key.as_ref()
    }

    /// How a server is fenced by its gateway; `None`: it has the majority's lease, or none.
    pub fn gateway_fence(self, server: ServerId) -> Option<&'a GatewayFence> {
        self.state.fencing.servers.get(&server)
    }

    pub(crate) fn gateway_fences(self) -> impl Iterator<Item = &'a GatewayFence> {
        self.state.fencing.servers.values()
    }

    /// The servers that any standby probes.
    pub(crate) fn probed_servers(self) -> impl Iterator<Item = ServerId> {
        self.state.fencing.answers.keys().copied()
    }

    /// Whether a server answers one standby; `None`: that host does not probe it.
    pub(crate) fn answer_to_standby(self, server: ServerId, standby: HostId) -> Option<bool> {
        let (answers, _) = self.state.fencing.answers.get(&server)?.get(&standby)?;
        Some(*answers)
    }

    /// When a host last got a lost uplink back.
    pub(crate) const fn last_uplink_return(self) -> Timestamp {
        self.state.fencing.uplink_back_at
    }
}

impl Fold<'_> {
    /// Sets a new network to fencing by its gateway. Until all hosts support that, a new network
    /// keeps fencing by the majority.
    pub(super) fn set_fence_of_new_network(&mut self, name: &str) {
        if self.inventory().has(Feature::GatewayFencing) && self.networks().network(name).is_none()
        {
            self.state.fencing.network_mut(name).fence = NetworkFence::Gateway;
        }
    }

    /// Sets the fence of networks that a new cluster got before its log level was raised. A cluster
    /// founded by version 0.2.0 has passed through that version's level.
    pub(crate) fn fence_first_networks(&mut self, has_had_level_16: bool) {
        if self.inventory().has(Feature::GatewayFencing)
            && self.inventory().is_new_log()
            && !has_had_level_16
        {
            for name in self.state.networks.keys() {
                self.state.fencing.network_mut(name).fence = NetworkFence::Gateway;
            }
        }
    }

    pub(crate) fn apply_fence_stage(
        &mut self,
        FenceStageSet { servers, stage }: &FenceStageSet,
        at: Timestamp,
    ) {
        for id in servers {
            let first = self
                .inventory()
                .server(*id)
                .and_then(|server| server.profile.addresses().next());
            let first = first.map(|address| (address.network.clone(), address.address));
            match (stage, first) {
                (FenceStage::Off, _) => self.state.fencing.forget_server(*id),
                (FenceStage::Arming, Some((network, address))) => {
                    self.state.fencing.servers.insert(
                        *id,
                        GatewayFence {
                            stage: *stage,
                            since: at,
                            network,
                            address,
                        },
                    );
                }
                (FenceStage::Arming | FenceStage::Armed | FenceStage::Disarming, _) => {
                    self.state
                        .fencing
                        .servers
                        .entry(*id)
                        .and_modify(|fence| (fence.stage, fence.since) = (*stage, at));
                }
            }
        }
    }

    /// Restarts the fence stage on a server's new host, which may have either kind of lease for it,
    /// as when a move turns back.
    pub(crate) fn move_fence(&mut self, id: ServerId, to: HostId, at: Timestamp) {
        self.state.fencing.answers.remove(&id);
        let Some(fence) = self.state.fencing.servers.get(&id) else {
            return;
        };
        let stays_armed = fence.stage != FenceStage::Disarming
            && self
                .networks()
                .path_of(to, &fence.network)
                .is_some_and(|path| path.gateway.is_some());
        let stage = if stays_armed {
            FenceStage::Arming
        } else {
            FenceStage::Disarming
        };
        self.state
            .fencing
            .servers
            .entry(id)
            .and_modify(|fence| (fence.stage, fence.since) = (stage, at));
    }

    pub(crate) fn apply_fault(&mut self, observed: &FaultObserved, at: Timestamp) {
        if observed.seconds.is_none() && matches!(observed.fault, HostFault::Uplink(_)) {
            self.state.fencing.uplink_back_at = at;
        }
        self.inventory_mut().apply_fault(observed, at);
    }

    pub(crate) fn forget_fence(&mut self, id: ServerId) {
        self.state.fencing.forget_server(id);
    }

    pub(crate) fn apply_network_fence(&mut self, set: &NetworkFenceSet) {
        self.state.fencing.apply_choice(set);
    }

    pub(crate) fn apply_fence_key(&mut self, set: &FenceKeySet) {
        self.state.fencing.key = Some(set.key.clone());
    }

    pub(crate) fn apply_path_probed(&mut self, probed: &PathProbed) {
        self.state.fencing.apply_path(probed);
    }

    pub(crate) fn apply_servers_asked(&mut self, asked: &ServersAsked, at: Timestamp) {
        self.state.fencing.apply_asked(asked, at);
    }
}

impl Rules<'_> {
    /// Gives older networks the fence of a new network. As on a new network, a server keeps the
    /// majority's lease until the hosts have found that its gateway can fence it.
    pub(crate) fn fence_older_networks(self) -> Option<Vec<Event>> {
        let networks = self
            .networks()
            .networks_awaiting_fence()
            .take(MAX_FENCES_PER_ENTRY);
        let events: Vec<Event> = networks
            .map(|network| {
                NetworkFenceSet {
                    name: network.name.clone(),
                    fence: NetworkFence::Gateway,
                }
                .into()
            })
            .collect();
        (!events.is_empty()).then_some(events)
    }
}
