//! The state of a host's drain and of its leases.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{LeaseAbsence, LeasePolicy};
use log_format::ids::{HostId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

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
    pub(in crate::decide::compute) moved: BTreeMap<ServerId, HostId>,
    /// Each server's move since the last request. A failed move is not retried.
    pub(in crate::decide::compute) attempts: BTreeMap<ServerId, TaskId>,
}

impl Drain {
    pub(super) fn forget_server(&mut self, id: ServerId) {
        self.moved.remove(&id);
        self.attempts.remove(&id);
    }
}

/// A host's lease policy, as the log has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostLeases {
    #[serde(rename = "terms")]
    pub policy: LeasePolicy,
    /// When this policy was recorded.
    pub since: Timestamp,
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
