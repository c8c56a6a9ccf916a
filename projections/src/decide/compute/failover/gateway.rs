//! Which servers are fenced by their gateway, and whether they answer their standby hosts.
//! [`crate::plan::watch`] is the hosts' side. See docs/internals/fencing.md.

use log_format::event::{
    Event, Feature, FenceKeySet, FenceStage, FenceStageSet, HostFault, NetworkFence,
    NetworkFenceSet, Privilege, Sealed, ServerNetwork, ServersAsked,
};
use log_format::ids::{Epoch, HostId, ServerId};
use log_format::time::Timestamp;

use crate::decide::Refused;
use crate::decide::access::reach::forbid_unless;
use crate::decide::compute::command::FencingReport;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::fencing::GatewayFence;
use crate::decide::compute::state::{Compute, Server};

/// The most networks whose fence one log entry sets; an entry holds 1,024 events.
const MAX_FENCES_PER_ENTRY: usize = 512;

/// Why a server is not fenced by its gateway, and so leaves the network when its host loses the
/// majority.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceGap {
    /// The network's fence is set to `majority`.
    Chosen,
    /// The network has no single gateway outside the hosts, or one of the server's addresses is
    /// routed.
    NoSingleGateway,
    /// The server's host has no leases, or a kernel that cannot end them.
    Kernel,
    /// The gateway does not answer the probes of this host, which is the server's host or a
    /// standby.
    GatewaySilent(HostId),
    /// The server's host and this standby do not receive each other's broadcasts.
    Unheard(HostId),
    /// The hosts have not tested the path yet.
    Untested,
}

impl FenceGap {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Chosen => "chosen",
            Self::NoSingleGateway => "no_single_gateway",
            Self::Kernel => "kernel",
            Self::GatewaySilent(_) => "gateway_silent",
            Self::Unheard(_) => "unheard",
            Self::Untested => "untested",
        }
    }
}

impl Compute {
    /// How a network is to be fenced.
    pub fn network_fence(&self, network: &ServerNetwork) -> NetworkFence {
        self.fencing
            .networks
            .get(&network.name.to_ascii_lowercase())
            .map(|probed_network| probed_network.fence)
            .unwrap_or_default()
    }

    /// Whether a network has a gateway that could fence its servers: one that is neither a host nor
    /// a guest.
    pub fn has_single_gateway(&self, network: &ServerNetwork) -> bool {
        let fencing_state = self
            .fencing
            .networks
            .get(&network.name.to_ascii_lowercase());
        self.is_probed(network)
            && fencing_state.is_none_or(|probed_network| {
                probed_network.paths.values().all(|path| !path.is_gateway)
            })
    }

    /// The networks that are fenced by the majority only because they are older than fencing by
    /// gateways.
    pub(in crate::decide::compute) fn networks_awaiting_fence(
        &self,
    ) -> impl Iterator<Item = &ServerNetwork> {
        let is_due = self.has(Feature::ChosenSettings);
        self.networks.iter().filter_map(move |(key, network)| {
            let fencing_state = self.fencing.networks.get(key);
            let is_settled = fencing_state.is_some_and(|fencing_state| {
                fencing_state.is_chosen || fencing_state.fence == NetworkFence::Gateway
            });
            (is_due && !is_settled).then_some(network)
        })
    }

    /// The key with which hosts sign their frames.
    pub const fn fence_key(&self) -> Option<&Sealed> {
        self.fencing.key.as_ref()
    }

    /// How a server is fenced by its gateway; `None`: it has the majority's lease, or none.
    pub fn fence_of(&self, server: ServerId) -> Option<&GatewayFence> {
        self.fencing.servers.get(&server)
    }

    /// The name of the network of each server that its gateway fences.
    pub fn fenced_networks(&self) -> impl Iterator<Item = &str> {
        self.fencing
            .servers
            .values()
            .map(|fence| fence.network.as_str())
    }

    /// Whether a server stays on the network for as long as its gateway answers.
    pub fn is_gateway_fence_armed(&self, server: ServerId) -> bool {
        self.fence_of(server)
            .is_some_and(|fence| fence.stage == FenceStage::Armed)
    }

    /// Whether its gateway may keep a server on the network, whatever becomes of its lease.
    pub fn is_kept_by_gateway(&self, server: &Server) -> bool {
        self.needs_claims(server)
            && self
                .fence_of(server.id)
                .is_some_and(|fence| fence.stage != FenceStage::Disarming)
    }

    /// Why its gateway should not fence a server.
    pub fn fence_gap(&self, server: &Server) -> Option<FenceGap> {
        let primary_network = server
            .profile
            .addresses()
            .next()
            .and_then(|address| self.network(&address.network));
        let is_plain = |network: &ServerNetwork| {
            let routing = self.routing_of(network);
            !routing.is_routed && routing.on_move.is_none()
        };
        let is_switched = || {
            self.forwards_of(server.id).is_none() && self.networks_of(&server.profile).all(is_plain)
        };
        let Some(network) = primary_network
            .filter(|server_network| self.has_single_gateway(server_network) && is_switched())
        else {
            return Some(FenceGap::NoSingleGateway);
        };
        let host = server.place.host;
        let name = network.name.as_str();
        if self.network_fence(network) == NetworkFence::Majority {
            return Some(FenceGap::Chosen);
        }
        if !self.has_leases(host) || !self.leases_of(host).policy.unplugs {
            return Some(FenceGap::Kernel);
        }
        let Some(path) = self.path_of(host, name) else {
            return Some(FenceGap::Untested);
        };
        if path.gateway.is_none() {
            return Some(FenceGap::GatewaySilent(host));
        }
        // A standby that phones cannot reach takes nothing over, so its broadcasts need not arrive.
        let standbys = self
            .standbys(server)
            .filter(|host_id| self.path_trouble(*host_id, network).is_none());
        let gap = |host_id| match [
            self.receives_broadcasts_of(host, host_id, name),
            self.receives_broadcasts_of(host_id, host, name),
        ] {
            // Without the gateway's answers, the standby could not claim the server.
            _ if self.is_probe_unanswered(host_id, name) && self.down_since(host_id).is_none() => {
                Some(FenceGap::GatewaySilent(host_id))
            }
            // The silence of a host that is down says nothing about the network.
            [Some(false), _] | [_, Some(false)] if self.down_since(host_id).is_none() => {
                Some(FenceGap::Unheard(host_id))
            }
            [Some(true), Some(true)] => None,
            _ => Some(FenceGap::Untested),
        };
        standbys
            .filter_map(gap)
            .min_by_key(|gap| *gap == FenceGap::Untested)
    }

    /// The next stage of gateway fencing that a server should enter now.
    fn next_stage(&self, server: &Server) -> Option<FenceStage> {
        let is_moving = || {
            self.open_tasks()
                .any(|task| task.server() == Some(server.id) && task.changes_host())
        };
        let primary_address = server
            .profile
            .addresses()
            .next()
            .map(|address| (&address.network, address.address));
        let next = match self.fence_of(server.id) {
            None => (self.is_leased(server) && self.fence_gap(server).is_none())
                .then_some(FenceStage::Arming),
            Some(fence) if fence.stage == FenceStage::Disarming => None,
            // A server that was just taken over has no standby until its first copy, and must keep
            // its fence meanwhile.
            Some(fence) => (primary_address != Some((&fence.network, fence.address))
                || self
                    .fence_gap(server)
                    .is_some_and(|gap| gap != FenceGap::Untested))
            .then_some(FenceStage::Disarming),
        };
        let next = next?;
        let host = server.place.host;
        if self.is_away(host) || self.down_since(host).is_some() || is_moving() {
            return None;
        }
        Some(next)
    }

    /// The servers that should begin another stage, with that stage.
    pub(in crate::decide::compute) fn next_stages(&self) -> Vec<(ServerId, FenceStage)> {
        let is_gateway_fencing_used = !self.fencing.servers.is_empty()
            || self
                .fencing
                .networks
                .values()
                .any(|network| network.has_answered && network.fence == NetworkFence::Gateway);
        if !is_gateway_fencing_used {
            return Vec::new();
        }
        self.servers()
            .filter_map(|server| Some((server.id, self.next_stage(server)?)))
            .collect()
    }

    /// Whether a server answers its standbys' probes, and since when. An answer to one standby
    /// outweighs silence towards the others.
    pub fn probe_answer_of(&self, server: ServerId) -> Option<(bool, Timestamp)> {
        let answers = self
            .fencing
            .answers
            .get(&server)?
            .iter()
            .filter(|(host, _)| !self.is_away(**host));
        answers.map(|(_, answer)| *answer).max()
    }

    /// Whether a server is known to answer on its guest network.
    pub fn is_answering(&self, server: ServerId) -> bool {
        self.probe_answer_of(server)
            .is_some_and(|(answers, _)| answers)
    }

    /// Since when a server is known not to answer on its guest network.
    pub fn unanswered_since(&self, server: ServerId) -> Option<Timestamp> {
        self.probe_answer_of(server)
            .filter(|(answers, _)| !answers)
            .map(|(_, since)| since)
    }

    /// The servers that a standby probes, each with whether it answers, as the log has it.
    pub fn probe_answers_to(&self, host: HostId) -> impl Iterator<Item = (ServerId, bool)> {
        self.fencing
            .answers
            .iter()
            .filter_map(move |(id, answers)| Some((*id, answers.get(&host)?.0)))
    }

    /// Whether at least one of a host's servers is known to be silent on its guest network, and
    /// none answers.
    pub fn are_servers_silent(&self, host: HostId) -> bool {
        let servers = self.fencing.answers.keys().filter(|id| {
            self.server(**id)
                .is_some_and(|server| server.place.host == host)
        });
        servers
            .filter_map(|id| Some(self.probe_answer_of(*id)?.0))
            .max()
            == Some(false)
    }

    /// The last epoch in which a server certainly belongs to its host. A takeover claims the next
    /// one.
    pub fn settled_epoch(&self, server: &Server) -> Epoch {
        self.takeover_of(server).map_or(server.epoch, |task| {
            Epoch::new(task.epoch.get().saturating_sub(1))
        })
    }

    /// Whether a standby could detect that a server is silent, and claim it. That requires the
    /// gateway to answer.
    pub(super) fn could_probe_server(&self, server: &Server, standby: HostId) -> bool {
        let fence = if self.needs_claims(server) {
            self.fence_of(server.id)
        } else {
            None
        };
        fence.is_none_or(|fence| {
            self.fault_since(standby, &HostFault::Uplink(fence.network.clone()))
                .is_none()
                && !self.is_probe_unanswered(standby, &fence.network)
        })
    }

    /// Whether a server's host is known not to receive the claims of a standby.
    pub(super) fn misses_claims_of(&self, server: &Server, standby: HostId) -> bool {
        self.fence_of(server.id).is_some_and(|fence| {
            self.receives_broadcasts_of(server.place.host, standby, &fence.network) == Some(false)
        })
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn set_fence(&self, name: &str, fence: NetworkFence) -> Decided {
        let network = self.network(name)?;
        let compute = self.compute;
        self.rights.require(Privilege::StorageEdit)?;
        forbid_unless(
            self.is_provider(),
            "only the provider chooses how a network is fenced",
        )?;
        if fence == NetworkFence::Gateway
            && compute.is_cluster_internal(network).is_some()
            && !compute.has_single_gateway(network)
        {
            let advice = format!(
                "needs one router on a switch that all hosts share, which {} has not; keep `majority`",
                network.name
            );
            return Err(Refused::invalid("fence", fence.name(), advice));
        }
        let set = NetworkFenceSet {
            name: network.name.clone(),
            fence,
        };
        // The first choice is recorded even if it changes nothing, so that an upgrade does not
        // override it.
        let fencing_state = compute
            .fencing
            .networks
            .get(&network.name.to_ascii_lowercase());
        let is_change =
            fencing_state.is_none_or(|network| !network.is_chosen || network.fence != fence);
        Ok(Vec::from_iter(is_change.then(|| set.into())))
    }

    /// Gives older networks the fence of a new network. As on a new network, a server keeps the
    /// majority's lease until the hosts have found that its gateway can fence it.
    pub(in crate::decide::compute) fn fence_older_networks(&self) -> Option<Vec<Event>> {
        let networks = self
            .compute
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

    pub(in crate::decide::compute) fn record_fencing(
        &self,
        report: FencingReport,
    ) -> Option<Vec<Event>> {
        match report {
            FencingReport::Key(key) => self
                .compute
                .fence_key()
                .is_none()
                .then(|| vec![FenceKeySet { key }.into()]),
            FencingReport::Paths(paths) => Some(self.record_paths(paths)),
            FencingReport::Staged(servers) => Some(self.complete_stages(&servers)),
            FencingReport::Asked(answers) => Some(self.record_answers(&answers)),
            FencingReport::RanAlone {
                server,
                pool,
                holder,
            } => self.record_isolated_start(server, pool, holder),
            FencingReport::RanDeleted {
                server,
                pool,
                spec: profile,
            } => self.record_isolated_start_of_deleted(server, pool, *profile),
        }
    }

    pub(in crate::decide::compute) fn begin_stages(&self) -> Option<Vec<Event>> {
        Some(stage_events(self.compute.stages_due())).filter(|events| !events.is_empty())
    }

    /// Completes the fence stages that a host has confirmed. A late report names an earlier stage,
    /// and so changes nothing.
    fn complete_stages(&self, servers: &[(ServerId, Timestamp)]) -> Vec<Event> {
        let next = |(id, since): &(ServerId, Timestamp)| {
            self.server_of_reporter(*id)?;
            match self
                .compute
                .fence_of(*id)
                .filter(|fence| fence.since == *since)?
                .stage
            {
                FenceStage::Arming => Some((*id, FenceStage::Armed)),
                FenceStage::Disarming => Some((*id, FenceStage::Off)),
                FenceStage::Armed | FenceStage::Off => None,
            }
        };
        stage_events(&Vec::from_iter(servers.iter().filter_map(next)))
    }

    /// Records whether servers answer a standby. A result about a server's former host changes
    /// nothing.
    fn record_answers(&self, answers: &[(ServerId, HostId, Option<bool>)]) -> Vec<Event> {
        let host = self.command.origin.host;
        let compute = self.compute;
        let is_change = |(id, holder, answer): &&(ServerId, HostId, Option<bool>)| {
            let recorded_answer = compute
                .fencing
                .answers
                .get(id)
                .and_then(|entries| entries.get(&host))
                .map(|entry| entry.0);
            let is_on_holder = compute
                .server(*id)
                .is_some_and(|server| server.place.host == *holder && *holder != host);
            recorded_answer != *answer && is_on_holder && compute.fence_of(*id).is_some()
        };
        let events = |answer| {
            let entries = answers
                .iter()
                .take(FenceStageSet::MAX)
                .filter(is_change)
                .filter(|entry| entry.2 == answer);
            let servers = Vec::from_iter(entries.map(|entry| entry.0));
            (!servers.is_empty()).then(|| {
                ServersAsked {
                    host,
                    servers,
                    answer,
                }
                .into()
            })
        };
        [Some(true), Some(false), None]
            .into_iter()
            .filter_map(events)
            .collect()
    }
}

fn stage_events(next_stages: &[(ServerId, FenceStage)]) -> Vec<Event> {
    let events = |stage| {
        let ids = Vec::from_iter(
            next_stages
                .iter()
                .filter(|entry| entry.1 == stage)
                .map(|entry| entry.0),
        );
        Vec::from_iter(ids.chunks(FenceStageSet::MAX).map(|chunk| {
            FenceStageSet {
                servers: chunk.to_vec(),
                stage,
            }
            .into()
        }))
    };
    FenceStage::ALL.into_iter().flat_map(events).collect()
}
