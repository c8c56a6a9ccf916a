//! Suspended customers, and the users that a suspension locks out.

use log_format::event::CustomerSuspended;
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::accounts::{Accounts, User};
use super::reach::rate_limited_customers;
use crate::common::Refused;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspension {
    pub since: Timestamp,
    /// The provider's reason; may be empty.
    pub reason: String,
    /// The servers to start when the suspension ends.
    pub running: Vec<ServerId>,
    /// Whether the cluster is removing the customer and everything that it owns.
    pub is_removed: bool,
}

impl Accounts {
    pub fn suspension(&self, customer: &str) -> Option<&Suspension> {
        self.suspended.get(customer)
    }

    /// Refuses a user all of whose customers are suspended.
    pub fn require_unsuspended(&self, user: &User) -> Result<(), Refused> {
        let customers = rate_limited_customers(&user.profile.customers);
        let are_all_suspended = customers
            .iter()
            .all(|name| self.suspended.contains_key(name));
        match customers.first() {
            Some(customer) if are_all_suspended => {
                Err(Refused::CustomerSuspended(customer.clone()))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn suspend(&mut self, event: CustomerSuspended, at: Timestamp) {
        let CustomerSuspended {
            customer,
            reason,
            running,
            is_removed,
        } = event;
        let since = self.suspension(&customer).map_or(at, |before| before.since);
        self.suspended.insert(
            customer,
            Suspension {
                since,
                reason,
                running,
                is_removed,
            },
        );
    }
}
