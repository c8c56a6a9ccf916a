//! The drain of a host, and the return of its servers.

use std::collections::BTreeMap;

use log_format::ids::{HostId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;

/// The last drain of a host, or the return of its servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// Whether the host is being emptied, and takes no new servers. If not, it gets its servers
    /// back.
    pub is_draining: bool,
    /// When a user last requested the drain or the return.
    pub since: Timestamp,
    /// When the servers move even if they have calls.
    pub deadline: Timestamp,
    /// The servers that have left during the drain and have not moved since, with their hosts.
    pub(crate) moved: BTreeMap<ServerId, HostId>,
    /// Each server's move since the last request. A failed move is not retried.
    pub(crate) attempts: BTreeMap<ServerId, TaskId>,
}

impl Drain {
    pub(crate) fn forget_server(&mut self, id: ServerId) {
        self.moved.remove(&id);
        self.attempts.remove(&id);
    }
}

impl Inventory {
    /// The last drain of a host, or the return of its servers.
    pub fn drain_of(&self, host: HostId) -> Option<&Drain> {
        self.drains.get(&host)
    }

    /// Whether a host is being emptied, and takes no new servers.
    pub fn is_draining(&self, host: HostId) -> bool {
        #[cfg(bug = "drained_host_takes_servers")]
        if log_format::planted::is_on("drained_host_takes_servers") {
            return false;
        }
        self.drain_of(host).is_some_and(|drain| drain.is_draining)
    }

    /// The last drain of each host, or the return of its servers.
    pub(crate) fn drains(&self) -> impl Iterator<Item = (HostId, &Drain)> {
        self.drains.iter().map(|(host, drain)| (*host, drain))
    }

    pub(crate) fn drains_mut(&mut self) -> impl Iterator<Item = (HostId, &mut Drain)> {
        self.drains.iter_mut().map(|(host, drain)| (*host, drain))
    }

    pub(crate) fn set_drain(&mut self, host: HostId, drain: Drain) {
        self.drains.insert(host, drain);
    }
}
