//! The state of fencing by gateways, and what the hosts have found on the guests' paths.

use std::collections::BTreeMap;
use std::net::IpAddr;

use log_format::event::{
    Feature, FenceStage, FenceStageSet, GuestPath, NetworkFence, NetworkFenceSet, PathProbed,
    Sealed, ServersAsked,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Compute;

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
pub(in crate::decide::compute) struct ProbedNetwork {
    pub(in crate::decide::compute) fence: NetworkFence,
    /// Whether an event has set the fence, which an upgrade then leaves as it is.
    pub(in crate::decide::compute) is_chosen: bool,
    /// Whether the gateway has ever answered a host. If not, it may simply ignore probes.
    pub(in crate::decide::compute) has_answered: bool,
    pub(in crate::decide::compute) paths: BTreeMap<HostId, GuestPath>,
}

/// The state of fencing by gateways. Each map has at most one entry per network or server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Fencing {
    pub(in crate::decide::compute) key: Option<Sealed>,
    /// By the network's name in lower case.
    pub(in crate::decide::compute) networks: BTreeMap<String, ProbedNetwork>,
    pub(in crate::decide::compute) servers: BTreeMap<ServerId, GatewayFence>,
    /// Whether a server answers each host that probes it, and since when.
    pub(in crate::decide::compute) answers: BTreeMap<ServerId, BTreeMap<HostId, (bool, Timestamp)>>,
    /// When a host last got a lost uplink back.
    pub(in crate::decide::compute) uplink_back_at: Timestamp,
}

impl Fencing {
    pub(super) fn network_mut(&mut self, name: &str) -> &mut ProbedNetwork {
        self.networks.entry(name.to_ascii_lowercase()).or_default()
    }

    pub(super) fn apply_choice(&mut self, NetworkFenceSet { name, fence }: &NetworkFenceSet) {
        let network = self.network_mut(name);
        network.fence = *fence;
        network.is_chosen = true;
    }

    pub(super) fn apply_path(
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

    pub(super) fn apply_asked(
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

    pub(in crate::decide::compute) fn forget_server(&mut self, id: ServerId) {
        self.servers.remove(&id);
        self.answers.remove(&id);
    }

    pub(in crate::decide::compute) fn forget_host(&mut self, host: HostId) {
        for network in self.networks.values_mut() {
            network.paths.remove(&host);
        }
        for answers in self.answers.values_mut() {
            answers.remove(&host);
        }
        self.answers.retain(|_, answers| !answers.is_empty());
    }
}

impl Compute {
    /// Sets a new network to fencing by its gateway. Until all hosts support that, a new network
    /// keeps fencing by the majority.
    pub(super) fn set_fence_of_new_network(&mut self, name: &str) {
        if self.has(Feature::GatewayFencing) && self.network(name).is_none() {
            self.fencing.network_mut(name).fence = NetworkFence::Gateway;
        }
    }

    /// Sets the fence of networks that a new cluster got before its log level was raised. A cluster
    /// founded by version 0.2.0 has passed through that version's level.
    pub(super) fn fence_first_networks(&mut self, has_had_level_16: bool) {
        if self.has(Feature::GatewayFencing) && self.is_new == Some(true) && !has_had_level_16 {
            for name in self.networks.keys() {
                self.fencing.network_mut(name).fence = NetworkFence::Gateway;
            }
        }
    }

    pub(super) fn apply_fence_stage(
        &mut self,
        FenceStageSet { servers, stage }: &FenceStageSet,
        at: Timestamp,
    ) {
        for id in servers {
            let first = self
                .server(*id)
                .and_then(|server| server.profile.addresses().next());
            let first = first.map(|address| (address.network.clone(), address.address));
            match (stage, first) {
                (FenceStage::Off, _) => self.fencing.forget_server(*id),
                (FenceStage::Arming, Some((network, address))) => {
                    self.fencing.servers.insert(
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
                    self.fencing
                        .servers
                        .entry(*id)
                        .and_modify(|fence| (fence.stage, fence.since) = (*stage, at));
                }
            }
        }
    }

    /// Restarts the fence stage on a server's new host, which may have either kind of lease for it,
    /// as when a move turns back.
    pub(super) fn move_fence(&mut self, id: ServerId, to: HostId, at: Timestamp) {
        self.fencing.answers.remove(&id);
        let Some(fence) = self.fencing.servers.get(&id) else {
            return;
        };
        let stays_armed = fence.stage != FenceStage::Disarming
            && self
                .path_of(to, &fence.network)
                .is_some_and(|path| path.gateway.is_some());
        let stage = if stays_armed {
            FenceStage::Arming
        } else {
            FenceStage::Disarming
        };
        self.fencing
            .servers
            .entry(id)
            .and_modify(|fence| (fence.stage, fence.since) = (stage, at));
    }
}
