//! Suspended partitions, and which users that shuts out.

use log_format::event::PartitionSuspended;
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::accounts::{Accounts, User};
use super::reach::customer_partitions;
use super::refused::Refused;

/// The suspension of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspension {
    /// When it began.
    pub since: Timestamp,
    /// The provider's reason; may be empty.
    pub reason: String,
    /// The servers that start when it ends.
    pub running: Vec<ServerId>,
    /// Whether the cluster is removing the partition with all that it has.
    pub is_removed: bool,
}

impl Accounts {
    /// The suspension of a partition.
    pub fn suspension(&self, partition: &str) -> Option<&Suspension> {
        self.suspended.get(partition)
    }

    /// Refuses a customer's user, all of whose partitions are suspended.
    pub fn require_unsuspended(&self, user: &User) -> Result<(), Refused> {
        let own = customer_partitions(&user.profile.partitions);
        match own.first().filter(|_| own.iter().all(|name| self.suspended.contains_key(name))) {
            Some(partition) => Err(Refused::PartitionSuspended(partition.clone())),
            None => Ok(()),
        }
    }

    pub(super) fn suspend(&mut self, event: PartitionSuspended, at: Timestamp) {
        let PartitionSuspended { partition, reason, running, is_removed } = event;
        let since = self.suspension(&partition).map_or(at, |before| before.since);
        self.suspended.insert(partition, Suspension { since, reason, running, is_removed });
    }
}
