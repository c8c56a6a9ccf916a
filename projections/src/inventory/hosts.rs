//! The hosts: their engine services, their leases, and whether they are away.

use std::cmp::Reverse;
use std::time::Duration;

use log_format::event::{
    Actor, HostCapabilities, HostCapabilitiesReported, LeaseAbsence, LeasePolicy, LeasePolicySet,
    Pool, TaskKind,
};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::server::Server;
use super::task::Task;

/// How long after a cold start a failover waits for a host that is late.
pub const COLD_START_WAIT: Duration = Duration::from_secs(180);

/// No host starts faster than this.
const SHORTEST_START: Duration = Duration::from_secs(1);

/// The reason that the log records for an automatic takeover.
pub(crate) const FAILOVER_REASON: &str = "automatic failover";

/// A host's lease policy, as the log has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostLeases {
    #[serde(rename = "terms")]
    pub policy: LeasePolicy,
    /// When this policy was recorded.
    pub since: Timestamp,
}

/// A host that has, or had, an engine service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EngineHost {
    /// The engine service's capabilities when it last answered.
    #[serde(rename = "survey")]
    pub capabilities: HostCapabilities,
    /// Whether the engine service answers.
    pub is_answering: bool,
    /// When the log last recorded that the engine service does not answer.
    pub failed_at: Timestamp,
    /// The seconds for which the host keeps replicated servers running after it loses contact with
    /// the cluster's majority; 0: no limit.
    pub lease_seconds: u32,
}

impl Server {
    pub(crate) fn has_failed_over_to(&self, host: HostId, since: Timestamp) -> bool {
        self.failovers
            .iter()
            .any(|(at, tried_host)| *tried_host == host && since <= *at)
    }
}

impl Task {
    /// Whether the task is a takeover that the cluster has started by itself.
    pub fn is_failover(&self) -> bool {
        self.by == Actor::System
            && matches!(&self.work, TaskKind::Takeover { reason, .. } if reason == FAILOVER_REASON)
    }
}

impl HostLeases {
    /// The lease that the host took when Palisade stopped cleanly; zero if it took none.
    pub fn long_lease(&self) -> Duration {
        match self.policy.absence {
            Some(LeaseAbsence::Stopped(seconds)) => Duration::from_secs(seconds.into()),
            Some(LeaseAbsence::ShutDown) | None => Duration::ZERO,
        }
    }
}

impl Inventory {
    /// Whether the log already records these capabilities and this lease time for the host.
    pub fn has_capabilities(
        &self,
        host: HostId,
        capabilities: Option<&HostCapabilities>,
        lease_seconds: u32,
    ) -> bool {
        let known = self.host(host).filter(|known| known.is_answering);
        known.map(|known| (&known.capabilities, known.lease_seconds))
            == capabilities.map(|capabilities| (capabilities, lease_seconds))
    }

    /// Until when a failover waits for a silent host, if all active hosts started after its last
    /// contact. After such a cold start, the host may only be slow to boot.
    pub fn cold_start_wait_until(&self, host: HostId) -> Option<Timestamp> {
        let last_heard = self.silent.get(&host)?;
        // Each host's process begins by setting its lease policy, so that time shows when it
        // started.
        let others = self
            .leases
            .iter()
            .filter(|(other, _)| !self.silent.contains_key(other));
        let first_start = others.map(|(_, leases)| leases.since).min()?;
        (first_start.since(*last_heard) > SHORTEST_START)
            .then(|| first_start.after(COLD_START_WAIT))
    }

    /// The servers of a host in the order of a failover: the highest priority first.
    pub fn servers_by_priority(&self, host: HostId) -> Vec<&Server> {
        let mut servers = Vec::from_iter(self.servers_at(host));
        servers.sort_by_key(|server| (Reverse(server.profile.priority()), &server.profile.name));
        #[cfg(bug = "priority_ignored")]
        if log_format::planted::is_on("priority_ignored") {
            servers.sort_by_key(|server| server.id);
        }
        servers
    }

    /// Whether the cluster has started this task because a server's host does not serve it.
    pub fn is_failover(&self, task: &Task) -> bool {
        let has_no_uplink = |server: &Server| {
            self.lost_uplink(task.at.host, &server.profile.nics)
                .is_some()
        };
        let is_own_move = task.by == Actor::System && matches!(task.work, TaskKind::Move { .. });
        task.is_failover()
            || (is_own_move
                && task
                    .server()
                    .and_then(|id| self.server(id))
                    .is_some_and(has_no_uplink))
    }

    /// A host's lease policy. A host that has set none stops its servers when their leases end.
    pub fn leases_of(&self, host: HostId) -> HostLeases {
        let unset = HostLeases {
            policy: LeasePolicy::default(),
            since: Timestamp::ZERO,
        };
        self.leases.get(&host).copied().unwrap_or(unset)
    }

    /// The end of the long lease that a host took when Palisade was stopped there in an orderly
    /// way.
    pub fn long_lease_until(&self, host: HostId) -> Option<Timestamp> {
        let leases = self.leases_of(host);
        matches!(leases.policy.absence, Some(LeaseAbsence::Stopped(1..)))
            .then(|| leases.since.after(leases.long_lease()))
    }

    /// Whether a host is silent, or has announced its stop.
    pub fn is_away(&self, host: HostId) -> bool {
        self.silent.contains_key(&host) || self.leases_of(host).policy.absence.is_some()
    }

    /// Whether a host was removed from the cluster.
    pub fn is_removed(&self, host: HostId) -> bool {
        self.removed.contains(&host)
    }

    /// Whether a host does not answer the leader.
    pub(crate) fn is_silent(&self, host: HostId) -> bool {
        self.silent.contains_key(&host)
    }

    /// The hosts that were removed from the cluster.
    pub(crate) fn removed_hosts(&self) -> impl Iterator<Item = HostId> {
        self.removed.iter().copied()
    }

    /// The hosts that have, or had, an engine service.
    pub fn engine_hosts(&self) -> impl Iterator<Item = HostId> {
        self.hosts.keys().copied()
    }

    /// The engine service of a host.
    pub fn host(&self, host: HostId) -> Option<&EngineHost> {
        self.hosts.get(&host)
    }

    /// Whether a host takes its replicated servers off the network when it loses contact with the
    /// majority. If not, its servers may still be running while it is unreachable.
    pub fn has_leases(&self, host: HostId) -> bool {
        self.host(host).is_some_and(|known| known.lease_seconds > 0)
    }

    /// The last contact with a host, if that host is silent.
    pub(crate) fn last_contact_with(&self, host: HostId) -> Option<Timestamp> {
        self.silent.get(&host).copied()
    }

    pub(crate) fn mark_silent(&mut self, host: HostId, last_heard: Timestamp) {
        self.silent.insert(host, last_heard);
    }

    pub(crate) fn mark_active(&mut self, host: HostId) {
        self.silent.remove(&host);
    }

    /// The number of hosts that have set a lease policy.
    pub(crate) fn lease_policy_count(&self) -> usize {
        self.leases.len()
    }

    pub(crate) fn apply_host_capabilities(
        &mut self,
        reported: &HostCapabilitiesReported,
        at: Timestamp,
    ) {
        let HostCapabilitiesReported {
            host,
            capabilities,
            lease_seconds,
        } = reported.clone();
        if let Some(capabilities) = capabilities {
            let is_missing = |awaited: &Pool| {
                capabilities
                    .pools
                    .iter()
                    .all(|pool| pool.name != awaited.name)
            };
            self.awaited_pools
                .entry(host)
                .and_modify(|awaited| awaited.retain(is_missing));
            let known = EngineHost {
                capabilities,
                is_answering: true,
                failed_at: Timestamp::ZERO,
                lease_seconds,
            };
            self.hosts.insert(host, known);
        } else if let Some(known) = self.hosts.get_mut(&host) {
            known.is_answering = false;
            known.failed_at = at;
        }
    }

    /// Applies the removal of a host. Its snapshots and leftovers are forgotten with the copies.
    pub(crate) fn forget_host(&mut self, host: HostId) {
        self.removed.insert(host);
        self.capacities.forget_host(host);
        self.leases.remove(&host);
        self.awaited_pools.remove(&host);
        self.silent.remove(&host);
        self.drains.remove(&host);
        self.faults.remove(&host);
        for added in self.images.values_mut() {
            added.places.retain(|place| place.host != host);
        }
        self.hosts
            .entry(host)
            .and_modify(|known| known.is_answering = false);
    }

    pub(crate) fn apply_lease_policy(&mut self, set: &LeasePolicySet, at: Timestamp) {
        self.leases.insert(
            set.host,
            HostLeases {
                policy: set.policy,
                since: at,
            },
        );
    }
}
