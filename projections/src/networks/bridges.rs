//! Which hosts have the bridge of a network, and whether hosts may make it.
//!
//! A host that creates a bridge gives it the gateway's address. On an existing network that address
//! belongs to the real router, so hosts create bridges only for cluster-internal networks.

use std::collections::BTreeMap;

use log_format::event::{
    BridgeObserved, BridgeState, Event, HostRole, NetworkClassified, ServerNetwork,
};
use log_format::ids::HostId;

use super::state::Bridges;
use super::{Fold, Networks, Rules};
use crate::cluster::Member;
use crate::common::RefusalText;

impl<'a> Networks<'a> {
    /// The most networks in one report of a host. Each causes up to two events, and a log entry
    /// holds 1,024 events.
    pub const MAX_BRIDGES_REPORTED: usize = 256;

    /// Whether a network is cluster-internal, so hosts create its bridge; `None`: not all hosts
    /// have reported on it.
    pub fn is_cluster_internal(self, network: &ServerNetwork) -> Option<bool> {
        self.bridges_of(network)?.is_own
    }

    /// Whether hosts must wait for a network's bridge instead of creating it.
    pub fn awaits_bridge(self, network: &ServerNetwork) -> bool {
        self.is_cluster_internal(network) != Some(true)
    }

    /// What a host last reported of a network's bridge.
    pub fn bridge_state(self, network: &ServerNetwork, host: HostId) -> Option<BridgeState> {
        self.bridges_of(network)?.states.get(&host).copied()
    }

    /// Why a host cannot connect a server to a network. The text continues a sentence that begins
    /// with the host's name.
    pub fn bridge_trouble(self, network: &ServerNetwork, host: HostId) -> Option<RefusalText> {
        let ServerNetwork {
            name,
            bridge,
            range,
            ..
        } = network;
        let is_routed = || self.routing_of(network).is_routed;
        match (self.bridge_state(network, host)?, self.is_cluster_internal(network)) {
            (BridgeState::RangeReached, _) if is_routed() => None,
            (BridgeState::Other, _) if is_routed() => Some(RefusalText::advised(
                format!("has a bridge {bridge} that Palisade did not make"),
                format!("add the routed network {name} without --bridge"),
            )),
            (BridgeState::Other, _) | (BridgeState::Own | BridgeState::Missing, Some(true) | None) => None,
            (BridgeState::Own, Some(false)) => Some(format!(
                "has only a bridge {bridge} that Palisade made, which does not lead to the network {name}; \
                 delete it there, and set the real one up"
            ).into()),
            (BridgeState::NotABridge, _) => Some(format!(
                "has an interface {bridge} that is not a bridge; the network {name} needs a bridge of that name"
            ).into()),
            (BridgeState::RangeReached, _) => Some(RefusalText::advised(
                format!(
                    "has no bridge {bridge} for the network {name}, and makes none since it \
                     reaches {range} already"
                ),
                "set that bridge up there, or add the network with the right --bridge",
            )),
            (BridgeState::Missing, Some(false)) => {
                Some(format!("has no bridge {bridge} for the network {name}; set that bridge up there").into())
            }
        }
    }

    /// The hosts with an engine service that cannot plug a server into some network.
    pub fn hosts_without_a_bridge(self) -> impl Iterator<Item = HostId> {
        let lacks_a_bridge = move |host: &HostId| {
            self.all()
                .any(|network| self.bridge_trouble(network, *host).is_some())
        };
        self.inventory().engine_hosts().filter(lacks_a_bridge)
    }

    fn bridges_of(self, network: &ServerNetwork) -> Option<&'a Bridges> {
        self.state.bridges.get(&network.name.to_ascii_lowercase())
    }
}

impl Fold<'_> {
    pub(super) fn bridges_mut(&mut self, network: &str) -> &mut Bridges {
        self.state
            .bridges
            .entry(network.to_ascii_lowercase())
            .or_default()
    }

    pub(crate) fn apply_bridge_observed(&mut self, observed: &BridgeObserved) {
        self.bridges_mut(&observed.network)
            .states
            .insert(observed.host, observed.state);
    }

    pub(crate) fn apply_network_classified(&mut self, found: &NetworkClassified) {
        self.bridges_mut(&found.network).is_own = Some(found.is_own);
    }
}

impl Rules<'_> {
    /// Records the bridges that a host reports. A host repeats its report until the network is
    /// classified, so a network also gets classified after a host that never reported is removed.
    pub(crate) fn observe_bridges(self, observed: Vec<(ServerNetwork, BridgeState)>) -> Vec<Event> {
        let host = self.base.origin;
        let mut events = Vec::new();
        for (network, state) in observed.into_iter().take(Networks::MAX_BRIDGES_REPORTED) {
            // The network may have been added again with another bridge since the host made its
            // report.
            if self.networks().network(&network.name) != Some(&network) {
                continue;
            }
            let mut known = self
                .networks()
                .bridges_of(&network)
                .cloned()
                .unwrap_or_default();
            if known.states.insert(host, state) != Some(state) {
                events.push(
                    BridgeObserved {
                        host,
                        network: network.name.clone(),
                        state,
                    }
                    .into(),
                );
            }
            if let (None, Some(is_own)) = (known.is_own, self.classify(&network, &known.states)) {
                events.push(
                    NetworkClassified {
                        network: network.name,
                        is_own,
                    }
                    .into(),
                );
            }
        }
        events
    }

    /// Whether a network is cluster-internal; `None`: a host that could disprove that has not
    /// reported yet.
    fn classify(
        self,
        network: &ServerNetwork,
        states: &BTreeMap<HostId, BridgeState>,
    ) -> Option<bool> {
        let any_host_reports = |wanted: BridgeState| states.values().any(|state| *state == wanted);
        let has_vlan = self.networks().policy_of(network).vlan.is_some();
        if has_vlan
            || !network.range.contains(&network.gateway)
            || any_host_reports(BridgeState::Other)
            || any_host_reports(BridgeState::NotABridge)
        {
            return Some(false);
        }
        // An inactive host may have a bridge that the administrator named, but hardly one with the
        // default name `pal-…`, so only a named bridge makes us wait for inactive hosts.
        let is_named = network.bridge != ServerNetwork::default_bridge(&network.name);
        let is_awaited = |member: &Member| {
            member.role == HostRole::VoterCapable
                && (member.is_active || (is_named && self.inventory().host(member.host).is_some()))
        };
        let have_all_reported = self
            .base
            .hosts
            .members()
            .filter(is_awaited)
            .all(|member| states.contains_key(&member.host));
        // A route to the range may lead to a bridge that an earlier version made on another host.
        have_all_reported.then(|| {
            any_host_reports(BridgeState::Own) || !any_host_reports(BridgeState::RangeReached)
        })
    }
}
