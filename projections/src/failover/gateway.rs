//! Which servers are fenced by their gateway, and whether they answer their standby hosts.
//! [`super::plan::watch`] is the hosts' side. See docs/internals/fencing.md.

use log_format::event::{
    Event, FenceKeySet, FenceStage, FenceStageSet, HostFault, NetworkFence, NetworkFenceSet,
    Privilege, ServerNetwork, ServersAsked,
};
use log_format::ids::{Epoch, HostId, ServerId};
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::access::forbid_unless;
use crate::common::Refused;
use crate::inventory::{Decided, FencingReport, Server};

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

impl<'a> Failover<'a> {
    /// Whether a network has a gateway that could fence its servers: one that is neither a host nor
    /// a guest.
    pub fn has_single_gateway(self, network: &ServerNetwork) -> bool {
        self.networks().is_probed(network) && !self.networks().is_gateway_a_host(network)
    }

    /// The name of the network of each server that its gateway fences.
    pub fn fenced_networks(self) -> impl Iterator<Item = &'a str> {
        self.networks()
            .gateway_fences()
            .map(|fence| fence.network.as_str())
    }

    /// Whether a server stays on the network for as long as its gateway answers.
    pub fn is_gateway_fence_armed(self, server: ServerId) -> bool {
        self.networks()
            .gateway_fence(server)
            .is_some_and(|fence| fence.stage == FenceStage::Armed)
    }

    /// Whether its gateway may keep a server on the network, whatever becomes of its lease.
    pub fn is_kept_by_gateway(self, server: &Server) -> bool {
        self.needs_claims(server)
            && self
                .networks()
                .gateway_fence(server.id)
                .is_some_and(|fence| fence.stage != FenceStage::Disarming)
    }

    /// Why its gateway should not fence a server.
    pub fn fence_gap(self, server: &Server) -> Option<FenceGap> {
        let primary_network = server
            .profile
            .addresses()
            .next()
            .and_then(|address| self.networks().network(&address.network));
        let is_plain = |network: &ServerNetwork| {
            let routing = self.networks().routing_of(network);
            !routing.is_routed && routing.on_move.is_none()
        };
        let is_switched = || {
            self.networks().forwards_of(server.id).is_none()
                && self.networks().networks_of(&server.profile).all(is_plain)
        };
        let Some(network) = primary_network
            .filter(|server_network| self.has_single_gateway(server_network) && is_switched())
        else {
            return Some(FenceGap::NoSingleGateway);
        };
        let host = server.place.host;
        let name = network.name.as_str();
        if self.networks().configured_fence(network) == NetworkFence::Majority {
            return Some(FenceGap::Chosen);
        }
        if !self.inventory().has_leases(host) || !self.inventory().leases_of(host).policy.unplugs {
            return Some(FenceGap::Kernel);
        }
        let Some(path) = self.networks().path_of(host, name) else {
            return Some(FenceGap::Untested);
        };
        if path.gateway.is_none() {
            return Some(FenceGap::GatewaySilent(host));
        }
        // A standby that phones cannot reach takes nothing over, so its broadcasts need not arrive.
        let standbys = self
            .standbys(server)
            .filter(|host_id| self.networks().path_trouble(*host_id, network).is_none());
        let gap = |host_id| match [
            self.networks().receives_broadcasts_of(host, host_id, name),
            self.networks().receives_broadcasts_of(host_id, host, name),
        ] {
            // Without the gateway's answers, the standby could not claim the server.
            _ if self.networks().is_probe_unanswered(host_id, name)
                && self.inventory().down_since(host_id).is_none() =>
            {
                Some(FenceGap::GatewaySilent(host_id))
            }
            // The silence of a host that is down says nothing about the network.
            [Some(false), _] | [_, Some(false)]
                if self.inventory().down_since(host_id).is_none() =>
            {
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
    fn next_stage(self, server: &Server) -> Option<FenceStage> {
        let is_moving = || {
            self.inventory()
                .open_tasks()
                .any(|task| task.server() == Some(server.id) && task.changes_host())
        };
        let primary_address = server
            .profile
            .addresses()
            .next()
            .map(|address| (&address.network, address.address));
        let next = match self.networks().gateway_fence(server.id) {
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
        if self.inventory().is_away(host)
            || self.inventory().down_since(host).is_some()
            || is_moving()
        {
            return None;
        }
        Some(next)
    }

    /// The servers that should begin another stage, with that stage.
    fn next_stages(self) -> Vec<(ServerId, FenceStage)> {
        if !self.networks().uses_gateway_fencing() {
            return Vec::new();
        }
        self.inventory()
            .servers()
            .filter_map(|server| Some((server.id, self.next_stage(server)?)))
            .collect()
    }

    /// Since when a server is known not to answer on its guest network.
    pub fn unanswered_since(self, server: ServerId) -> Option<Timestamp> {
        self.networks()
            .probe_answer_of(server)
            .filter(|(answers, _)| !answers)
            .map(|(_, since)| since)
    }

    /// The servers that a standby probes, each with whether it answers, as the log has it.
    pub fn probe_answers_to(self, host: HostId) -> impl Iterator<Item = (ServerId, bool)> {
        self.networks()
            .probed_servers()
            .filter_map(move |id| Some((id, self.networks().answer_to_standby(id, host)?)))
    }

    /// Whether at least one of a host's servers is known to be silent on its guest network, and
    /// none answers.
    pub fn are_servers_silent(self, host: HostId) -> bool {
        let servers = self.networks().probed_servers().filter(|id| {
            self.inventory()
                .server(*id)
                .is_some_and(|server| server.place.host == host)
        });
        servers
            .filter_map(|id| Some(self.networks().probe_answer_of(id)?.0))
            .max()
            == Some(false)
    }

    /// The last epoch in which a server certainly belongs to its host. A takeover claims the next
    /// one.
    pub fn settled_epoch(self, server: &Server) -> Epoch {
        self.takeover_of(server).map_or(server.epoch, |task| {
            Epoch::new(task.epoch.get().saturating_sub(1))
        })
    }

    /// Whether a standby could detect that a server is silent, and claim it. That requires the
    /// gateway to answer.
    pub(super) fn could_probe_server(self, server: &Server, standby: HostId) -> bool {
        let fence = if self.needs_claims(server) {
            self.networks().gateway_fence(server.id)
        } else {
            None
        };
        fence.is_none_or(|fence| {
            self.inventory()
                .fault_since(standby, &HostFault::Uplink(fence.network.clone()))
                .is_none()
                && !self.networks().is_probe_unanswered(standby, &fence.network)
        })
    }

    /// Whether a server's host is known not to receive the claims of a standby.
    pub(super) fn misses_claims_of(self, server: &Server, standby: HostId) -> bool {
        self.networks()
            .gateway_fence(server.id)
            .is_some_and(|fence| {
                self.networks()
                    .receives_broadcasts_of(server.place.host, standby, &fence.network)
                    == Some(false)
            })
    }

    /// The servers whose fencing by their gateway should begin or end now.
    pub(crate) fn stages_due(self) -> &'a [(ServerId, FenceStage)] {
        self.state.stages_due.get_or_init(|| self.next_stages())
    }
}

impl Fold<'_> {
    /// Drops the stages that were found to be due, since an event may have changed them.
    pub(crate) fn drop_stages_due(&mut self) {
        self.state.stages_due.take();
    }
}

impl Rules<'_> {
    pub(crate) fn set_fence(self, name: &str, fence: NetworkFence) -> Decided {
        let network = self.network_rules().network(name)?;
        self.base.rights.require(Privilege::StorageEdit)?;
        forbid_unless(
            self.base.is_provider(),
            "only the provider chooses how a network is fenced",
        )?;
        if fence == NetworkFence::Gateway
            && self.networks().is_cluster_internal(network).is_some()
            && !self.failover().has_single_gateway(network)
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
        let is_change = self.networks().chosen_fence(network) != Some(fence);
        Ok(Vec::from_iter(is_change.then(|| set.into())))
    }

    pub(crate) fn record_fencing(self, report: FencingReport) -> Option<Vec<Event>> {
        match report {
            FencingReport::Key(key) => self
                .networks()
                .frame_key()
                .is_none()
                .then(|| vec![FenceKeySet { key }.into()]),
            FencingReport::Paths(paths) => Some(self.network_rules().record_paths(paths)),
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

    pub(crate) fn begin_stages(self) -> Option<Vec<Event>> {
        Some(stage_events(self.failover().stages_due())).filter(|events| !events.is_empty())
    }

    /// Completes the fence stages that a host has confirmed. A late report names an earlier stage,
    /// and so changes nothing.
    fn complete_stages(self, servers: &[(ServerId, Timestamp)]) -> Vec<Event> {
        let next = |(id, since): &(ServerId, Timestamp)| {
            self.server_rules().server_of_reporter(*id)?;
            match self
                .networks()
                .gateway_fence(*id)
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
    fn record_answers(self, answers: &[(ServerId, HostId, Option<bool>)]) -> Vec<Event> {
        let host = self.base.origin;
        let is_change = |(id, holder, answer): &&(ServerId, HostId, Option<bool>)| {
            let recorded_answer = self.networks().answer_to_standby(*id, host);
            let is_on_holder = self
                .inventory()
                .server(*id)
                .is_some_and(|server| server.place.host == *holder && *holder != host);
            recorded_answer != *answer
                && is_on_holder
                && self.failover().networks().gateway_fence(*id).is_some()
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
