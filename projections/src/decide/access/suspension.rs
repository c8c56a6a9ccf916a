//! Suspended partitions, and which users that shuts out.

use log_format::event::CustomerSuspended;
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::accounts::{Accounts, User};
use super::reach::rate_limited_customers;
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
    pub fn suspension(&self, customer: &str) -> Option<&Suspension> {
        self.suspended.get(customer)
    }

    /// Refuses a customer's user, all of whose partitions are suspended.
    pub fn require_unsuspended(&self, user: &User) -> Result<(), Refused> {
        let own = rate_limited_customers(&user.profile.customers);
        match own.first().filter(|_| own.iter().all(|name| self.suspended.contains_key(name))) {
            Some(customer) => Err(Refused::CustomerSuspended(customer.clone())),
            None => Ok(()),
        }
    }

    pub(super) fn suspend(&mut self, event: CustomerSuspended, at: Timestamp) {
        let CustomerSuspended { customer, reason, running, is_removed } = event;
        let since = self.suspension(&customer).map_or(at, |before| before.since);
        self.suspended.insert(customer, Suspension { since, reason, running, is_removed });
    }
}
