//! Spreads servers and their copies, so that the other hosts can absorb the failure of any one
//! host.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{ServerSpec, SnapshotPurpose, TaskKind};
use log_format::ids::{HostId, ServerId};

use super::Networks;
use crate::inventory::{Server, paired_with};

/// Where servers and their copies are or are going, and the memory that they take there.
#[derive(Debug, Clone, Default)]
pub(crate) struct Loads {
    pub(crate) hosts: BTreeMap<ServerId, HostId>,
    pub(crate) targets: BTreeMap<ServerId, HostId>,
    booked: BTreeMap<HostId, u64>,
    /// The memory of the first host's servers whose copies are on the second.
    standby: BTreeMap<(HostId, HostId), u64>,
    /// `apart` and `together` hold each pair in both orders, whichever server has named the other.
    pub(crate) apart: BTreeSet<(ServerId, ServerId)>,
    together: BTreeSet<(ServerId, ServerId)>,
}

impl Loads {
    /// Computes the current loads. The servers of a host-local network are treated as if they were
    /// set to stay together.
    pub(crate) fn of(networks: Networks<'_>) -> Self {
        let mut loads = Self::with_explicit_affinity(networks);
        for network in networks
            .all()
            .filter(|network| networks.is_host_local(network))
        {
            let mut servers = networks.servers_on(network).map(|server| server.id);
            let Some(first) = servers.next() else {
                continue;
            };
            loads
                .together
                .extend(servers.flat_map(|other| [(first, other), (other, first)]));
        }
        loads
    }

    pub(crate) fn with_explicit_affinity(networks: Networks<'_>) -> Self {
        let mut loads = Self::default();
        for task in networks.inventory().open_tasks() {
            let Some((id, to)) = task.server().zip(task.work.target()) else {
                continue;
            };
            if task.changes_host() {
                loads.hosts.insert(id, to.host);
            } else if matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            ) {
                loads.targets.insert(id, to.host);
            }
        }
        for server in networks.inventory().servers() {
            let host = *loads.hosts.entry(server.id).or_insert(server.place.host);
            *loads.booked.entry(host).or_default() += server.profile.memory_bytes;
            let newest = networks
                .inventory()
                .replicas(server)
                .next_back()
                .map(|point| point.place.host);
            if let Some(target) = loads.targets.get(&server.id).copied().or(newest) {
                loads.targets.insert(server.id, target);
                *loads
                    .standby
                    .entry((server.place.host, target))
                    .or_default() += server.profile.memory_bytes;
            }
            loads.add_affinities(server.id, &server.profile);
        }
        loads
    }

    pub(crate) fn add_affinities(&mut self, id: ServerId, spec: &ServerSpec) {
        self.apart.extend(
            spec.apart_from()
                .iter()
                .flat_map(|other| [(id, *other), (*other, id)]),
        );
        self.together.extend(
            spec.together_with()
                .iter()
                .flat_map(|other| [(id, *other), (*other, id)]),
        );
    }

    pub(crate) fn booked(&self, host: HostId) -> u64 {
        self.booked.get(&host).copied().unwrap_or_default()
    }

    /// The memory booked on `host` after a failover of this server's host, including this server.
    pub(crate) fn booked_after_failover(&self, server: &Server, host: HostId) -> u64 {
        let standby = self
            .standby
            .get(&(server.place.host, host))
            .copied()
            .unwrap_or_default();
        let is_counted = self.targets.get(&server.id) == Some(&host);
        self.booked(host)
            + standby
            + if is_counted {
                0
            } else {
                server.profile.memory_bytes
            }
    }

    /// How many servers are on a host although they are to stay apart from this one, and how many
    /// are elsewhere although they are to stay with it.
    pub(crate) fn affinity_violations(&self, id: ServerId, host: HostId) -> (usize, usize) {
        let hosts = |pairs| paired_with(pairs, id).filter_map(|other| self.hosts.get(&other));
        (
            hosts(&self.apart)
                .filter(|host_id| **host_id == host)
                .count(),
            hosts(&self.together)
                .filter(|host_id| **host_id != host)
                .count(),
        )
    }

    /// The affinity violations after a failover to this host. Among servers that stay together, the
    /// first one chooses the host.
    pub(crate) fn affinity_violations_of_copy(
        &self,
        server: &Server,
        host: HostId,
    ) -> (usize, usize) {
        let earlier_partners =
            paired_with(&self.together, server.id).filter(|other| *other < server.id);
        let on_same_host =
            earlier_partners.filter(|other| self.hosts.get(other) == Some(&server.place.host));
        let elsewhere = on_same_host.filter(|other| {
            self.targets
                .get(other)
                .is_some_and(|host_id| *host_id != host)
        });
        (
            self.affinity_violations(server.id, host).0,
            elsewhere.count(),
        )
    }

    pub(crate) fn move_booking(&mut self, server: &Server, to: HostId) {
        if let Some(from) = self.hosts.insert(server.id, to) {
            self.booked
                .entry(from)
                .and_modify(|bytes| *bytes -= server.profile.memory_bytes);
        }
        *self.booked.entry(to).or_default() += server.profile.memory_bytes;
    }
}
