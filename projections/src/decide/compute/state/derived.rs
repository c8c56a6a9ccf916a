//! Indexes for queries that run once per server, and would otherwise each scan the whole state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use log_format::event::{FenceStage, Forwards, LeaseAbsence, ServerNetwork, TaskOutcome};
use log_format::ids::{HostId, ServerId, TaskId};
use log_format::time::Timestamp;

use super::task::Task;
use super::{Compute, Server};

/// Cached indexes. Each is built on first use and dropped after the next event, so code that
/// applies events must not use them.
#[derive(Debug, Clone, Default)]
pub(super) struct Derived {
    booked: OnceLock<BTreeMap<HostId, u64>>,
    failed_failovers: OnceLock<BTreeMap<ServerId, TaskId>>,
    by_host: OnceLock<BTreeMap<HostId, Vec<ServerId>>>,
    fallen_silent: OnceLock<Vec<(HostId, Timestamp)>>,
    by_network: OnceLock<BTreeMap<String, BTreeSet<ServerId>>>,
    stages_due: OnceLock<Vec<(ServerId, FenceStage)>>,
    forwarded: OnceLock<Vec<ServerId>>,
}

impl Compute {
    /// The bytes of memory of a host's servers, running or not, and of those on their way there.
    pub fn booked_memory(&self, host: HostId) -> u64 {
        let booked = self.derived.booked.get_or_init(|| {
            let moves = self.open_tasks().filter(|task| task.changes_host());
            let incoming = moves
                .filter_map(|task| Some((task.work.target()?.host, self.server(task.server()?)?)));
            let resident = self.servers().map(|server| (server.place.host, server));
            let mut booked = BTreeMap::<HostId, u64>::new();
            for (host, server) in
                resident.chain(incoming.filter(|(to, server)| server.place.host != *to))
            {
                *booked.entry(host).or_default() += server.profile.memory_bytes;
            }
            booked
        });
        booked.get(&host).copied().unwrap_or_default()
    }

    /// A server's newest failed failover.
    pub(crate) fn failed_failover(&self, server: ServerId) -> Option<&Task> {
        let failed = self.derived.failed_failovers.get_or_init(|| {
            let ended = self.ended.iter().filter_map(|id| self.task(*id));
            ended
                .filter(|task| {
                    matches!(task.end, Some((_, TaskOutcome::Failed(_)))) && self.is_failover(task)
                })
                .filter_map(|task| Some((task.server()?, task.id)))
                .collect()
        });
        self.task(*failed.get(&server)?)
    }

    /// Whether a host can run servers, and Palisade has not stopped there cleanly.
    pub(in crate::decide::compute) fn should_answer(&self, host: HostId) -> bool {
        self.host(host).is_some()
            && !matches!(
                self.leases_of(host).policy.absence,
                Some(LeaseAbsence::Stopped(_))
            )
    }

    /// The hosts that should answer and do not, each with the time of its last contact.
    pub(in crate::decide::compute) fn fallen_silent(&self) -> &[(HostId, Timestamp)] {
        let silent = self
            .silent
            .iter()
            .map(|(host, last_heard)| (*host, *last_heard));
        self.derived.fallen_silent.get_or_init(|| {
            silent
                .filter(|(host, _)| self.should_answer(*host))
                .collect()
        })
    }

    /// The servers whose fencing by their gateway should begin or end now.
    pub(in crate::decide::compute) fn stages_due(&self) -> &[(ServerId, FenceStage)] {
        self.derived.stages_due.get_or_init(|| self.next_stages())
    }

    /// The servers that have forwards.
    pub fn forwards(&self) -> impl Iterator<Item = (&Server, &Forwards)> {
        let with_forwards = || {
            self.servers()
                .filter(|server| server.forwards().is_some())
                .map(|server| server.id)
                .collect()
        };
        let servers = self
            .derived
            .forwarded
            .get_or_init(with_forwards)
            .iter()
            .filter_map(|id| self.server(*id));
        servers.filter_map(|server| Some((server, server.forwards()?)))
    }

    /// The servers of a host.
    pub fn servers_at(&self, host: HostId) -> impl Iterator<Item = &Server> {
        let by_host = self.derived.by_host.get_or_init(|| {
            let mut by_host = BTreeMap::<_, Vec<_>>::new();
            for server in self.servers() {
                by_host
                    .entry(server.place.host)
                    .or_default()
                    .push(server.id);
            }
            by_host
        });
        by_host
            .get(&host)
            .into_iter()
            .flatten()
            .filter_map(|id| self.server(*id))
    }

    /// The servers with an address in one of the cluster's networks.
    pub fn servers_on<'a>(
        &'a self,
        network: &'a ServerNetwork,
    ) -> impl Iterator<Item = &'a Server> {
        let by_network = self.derived.by_network.get_or_init(|| {
            let addresses = self.servers().flat_map(|server| {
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
            self.networks.values().map(servers_in_network).collect()
        });
        by_network
            .get(&network.name)
            .into_iter()
            .flatten()
            .filter_map(|id| self.server(*id))
    }
}
