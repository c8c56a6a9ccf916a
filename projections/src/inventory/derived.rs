//! Indexes for queries that run once per server, and would otherwise each scan the whole state.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use log_format::event::{Forwards, TaskOutcome};
use log_format::ids::{HostId, ServerId, TaskId};
use log_format::time::Timestamp;

use super::Inventory;
use super::server::Server;
use super::task::Task;

/// Cached indexes. Each is built on first use and dropped after the next event, so code that
/// applies events must not use them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Derived {
    pub(super) booked: OnceLock<BTreeMap<HostId, u64>>,
    failed_failovers: OnceLock<BTreeMap<ServerId, TaskId>>,
    by_host: OnceLock<BTreeMap<HostId, Vec<ServerId>>>,
    fallen_silent: OnceLock<Vec<(HostId, Timestamp)>>,
    forwarded: OnceLock<Vec<ServerId>>,
}

impl Inventory {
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

    /// The silent hosts that should answer, each with the time of its last contact. The result is
    /// kept until the next event, so every caller must pass the same test.
    pub(crate) fn cached_fallen_silent(
        &self,
        should_answer: impl Fn(HostId) -> bool,
    ) -> &[(HostId, Timestamp)] {
        self.derived.fallen_silent.get_or_init(|| {
            let silent = self
                .silent
                .iter()
                .map(|(host, last_heard)| (*host, *last_heard));
            silent.filter(|(host, _)| should_answer(*host)).collect()
        })
    }

    pub(crate) fn drop_indexes(&mut self) {
        self.derived = Derived::default();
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
}
