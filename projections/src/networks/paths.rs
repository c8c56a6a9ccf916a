//! Evaluates the probes that hosts send along the network path of their guests.

use log_format::event::{
    BridgeFilter, BridgeState, Event, GuestPath, HostFault, PathProbed, ServerNetwork,
};
use log_format::ids::HostId;

use super::following::AddressFailover;
use super::{Networks, Rules};
use crate::inventory::Report;

/// A fence agent's verdict on the gateway of a network. The log has only its effect, the fault of
/// the uplink.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeVerdict {
    /// The gateway answers.
    Answered,
    /// The gateway is not probed, or it is silent while traffic or the other hosts show that the
    /// uplink works.
    Outvoted,
    /// The gateway is silent, and nothing shows that the uplink works.
    Lost,
}

/// Why phones would not reach a guest on a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathTrouble {
    /// Neither the gateway's answers nor its traffic arrive there, as when the VLAN is missing at
    /// the switch.
    GatewaySilent,
    /// The bridge leads to another router, and to none of the hosts that are in the network.
    OtherSubnet,
    /// The host's firewall drops what the bridge forwards.
    Filtered(BridgeFilter),
}

impl PathTrouble {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::GatewaySilent => "gateway_silent",
            Self::OtherSubnet => "other_subnet",
            Self::Filtered(BridgeFilter::Docker) => "docker",
            Self::Filtered(BridgeFilter::Ufw) => "ufw",
            Self::Filtered(BridgeFilter::Other) => "firewall",
        }
    }
}

impl<'a> Networks<'a> {
    /// Whether the hosts probe a network: it is a shared switched network, not a cluster-internal
    /// one.
    pub fn is_probed(self, network: &ServerNetwork) -> bool {
        self.is_cluster_internal(network) == Some(false)
            && self.address_failover_of(network) == AddressFailover::Switch
    }

    /// Whether another host could take a server over from this one on a network.
    pub fn is_shared_by_others(self, host: HostId, network: &ServerNetwork) -> bool {
        let may_have_bridge = |other| {
            self.bridge_state(network, other)
                .is_none_or(|state| state == BridgeState::Other)
        };
        self.inventory().engine_hosts().any(|other| {
            other != host && !self.inventory().is_removed(other) && may_have_bridge(other)
        })
    }

    /// Whether a verdict means that a host has lost a network. A gateway that has never answered
    /// any host may only ignore probes.
    pub fn means_uplink_lost(self, network: &ServerNetwork, verdict: ProbeVerdict) -> bool {
        verdict == ProbeVerdict::Lost && self.has_gateway_answered(network)
    }

    fn has_gateway_answered(self, network: &ServerNetwork) -> bool {
        let known = self
            .state
            .fencing
            .networks
            .get(&network.name.to_ascii_lowercase());
        self.is_probed(network) && known.is_some_and(|known| known.has_answered)
    }

    /// Whether a host's last probe of the network with this name has got no answer from the
    /// gateway.
    pub fn is_probe_unanswered(self, host: HostId, network: &str) -> bool {
        self.path_of(host, network)
            .is_some_and(|path| path.gateway.is_none())
    }

    /// A host's latest probe results for the named network.
    pub fn path_of(self, host: HostId, network: &str) -> Option<&'a GuestPath> {
        self.state
            .fencing
            .networks
            .get(&network.to_ascii_lowercase())?
            .paths
            .get(&host)
    }

    /// Whether the broadcasts of `peer` reach `host` on a network; `None`: that is untested.
    pub fn receives_broadcasts_of(self, host: HostId, peer: HostId, network: &str) -> Option<bool> {
        self.path_of(host, network)?
            .peers
            .iter()
            .find(|(host_id, _)| *host_id == peer)
            .map(|(_, is_heard)| *is_heard)
    }

    /// Why phones would not reach a guest of a network on a host.
    pub fn path_trouble(self, host: HostId, network: &ServerNetwork) -> Option<PathTrouble> {
        #[cfg(bug = "reachability_inferred")]
        if log_format::planted::is_on("reachability_inferred") {
            return None;
        }
        let known = self
            .state
            .fencing
            .networks
            .get(&network.name.to_ascii_lowercase())?;
        if !self.is_probed(network) {
            return None;
        }
        let path = known.paths.get(&host)?;
        // The hosts that have an address in the network, or else those that run its servers, serve
        // as the reference for where the network is.
        let has_addresses = known
            .paths
            .values()
            .any(|guest_path| guest_path.has_address);
        let is_inside = |host: HostId, guest_path: &GuestPath| match has_addresses {
            true => guest_path.has_address,
            false => self
                .servers_on(network)
                .any(|server| server.place.host == host),
        };
        let is_peer_in_other_subnet = |(peer, peer_path): (&HostId, &GuestPath)| {
            peer_path
                .gateway
                .is_some_and(|mac| Some(mac) != path.gateway)
                && self.receives_broadcasts_of(host, *peer, &network.name) == Some(false)
                && is_inside(*peer, peer_path)
        };
        match (path.filter, path.gateway) {
            (Some(filter), _) => Some(PathTrouble::Filtered(filter)),
            (None, None) => {
                let fault = self
                    .inventory()
                    .fault_since(host, &HostFault::Uplink(network.name.clone()));
                (known.has_answered && fault.is_some()).then_some(PathTrouble::GatewaySilent)
            }
            (None, Some(_)) => (known.paths.iter().any(is_peer_in_other_subnet)
                && !is_inside(host, path))
            .then_some(PathTrouble::OtherSubnet),
        }
    }

    /// Why a host does not reach a network, and what to do about it.
    pub fn uplink_advice(self, host: HostId, network: &ServerNetwork) -> String {
        let ServerNetwork {
            bridge, gateway, ..
        } = network;
        match (
            self.path_trouble(host, network),
            self.policy_of(network).vlan,
        ) {
            (None, _) => format!("check the cable and the switch at its bridge {bridge}"),
            (Some(PathTrouble::GatewaySilent), Some(vlan)) => format!(
                "the gateway {gateway} does not answer in VLAN {vlan}; allow that VLAN on the uplink of its bridge {bridge}, and at the switch"
            ),
            (Some(PathTrouble::GatewaySilent), None) => format!(
                "the gateway {gateway} does not answer; check the cable, the switch and the VLAN at its bridge {bridge}"
            ),
            (Some(PathTrouble::OtherSubnet), _) => format!(
                "its bridge {bridge} is in another subnet than the other hosts; put them on one switch, or route the network"
            ),
            (Some(PathTrouble::Filtered(BridgeFilter::Docker)), _) => format!(
                "the rules of Docker drop what its bridge forwards; run `iptables -I DOCKER-USER -i {bridge} -o {bridge} -j ACCEPT` there"
            ),
            (Some(PathTrouble::Filtered(BridgeFilter::Ufw)), _) => format!(
                "the rules of ufw drop what its bridge forwards; run `ufw route allow in on {bridge} out on {bridge}` there"
            ),
            (Some(PathTrouble::Filtered(BridgeFilter::Other)), _) => format!(
                "its firewall drops what the bridge {bridge} forwards; accept that in the chain FORWARD there"
            ),
        }
    }

    /// The report that a host has lost or regained a network, based on its probes and its bridge's
    /// carrier. `None`: the log is up to date, or both signals are inconclusive.
    pub fn uplink_report(
        self,
        host: HostId,
        network: &ServerNetwork,
        lacks_carrier: Option<bool>,
        verdict: Option<ProbeVerdict>,
    ) -> Option<Report> {
        let is_blocked = self
            .path_trouble(host, network)
            .is_some_and(|trouble| trouble != PathTrouble::GatewaySilent);
        let is_silent = verdict.is_some_and(|verdict| self.means_uplink_lost(network, verdict));
        let awaits_agent = self.has_gateway_answered(network)
            && self.is_probe_unanswered(host, &network.name)
            && self.is_shared_by_others(host, network);
        let is_lost = if is_blocked || is_silent || lacks_carrier == Some(true) {
            true
        } else if verdict == Some(ProbeVerdict::Outvoted) {
            false
        } else if awaits_agent {
            // The agent has no verdict yet, or the log has yet to learn that the gateway is back.
            return None;
        } else {
            let is_reached = self
                .path_of(host, &network.name)
                .is_some_and(|path| path.gateway.is_some());
            lacks_carrier.or(is_reached.then_some(false))?
        };
        self.inventory()
            .fault_report(host, HostFault::Uplink(network.name.clone()), is_lost)
    }
}

impl Rules<'_> {
    pub(crate) fn record_paths(self, paths: Vec<(String, GuestPath)>) -> Vec<Event> {
        let host = self.base.origin;
        let event = |(network, mut path): (String, GuestPath)| {
            self.networks()
                .network(&network)
                .filter(|known| known.name == network)?;
            path.peers
                .retain(|(peer, _)| self.inventory().host(*peer).is_some());
            path.peers.sort();
            path.peers.dedup_by_key(|(peer, _)| *peer);
            (self.networks().path_of(host, &network) != Some(&path)).then(|| {
                PathProbed {
                    host,
                    network,
                    path,
                }
                .into()
            })
        };
        paths
            .into_iter()
            .take(Networks::MAX_BRIDGES_REPORTED)
            .filter_map(event)
            .collect()
    }
}
