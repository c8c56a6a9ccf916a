//! Everything that a customer has, and that is removed together with it.

use log_format::event::{RecoveryPoint, Role, Selection, ServerNetwork};
use log_format::time::Timestamp;

use super::Customers;
use crate::access::{Accounts, ApiToken, User};
use crate::copies::ScheduleState;
use crate::inventory::Server;

/// What is removed together with a customer.
#[derive(Debug, Clone)]
pub struct Contents<'a> {
    pub servers: Vec<&'a Server>,
    /// The snapshots, recovery points and backups of the customer's servers, including deleted
    /// servers.
    pub copies: Vec<&'a RecoveryPoint>,
    /// The replication and backup jobs that select the customer.
    pub schedules: Vec<&'a ScheduleState>,
    pub networks: Vec<&'a ServerNetwork>,
    /// A user who also belongs to other customers stays, and only loses access to this one.
    pub users: Vec<&'a User>,
    pub roles: Vec<&'a Role>,
    /// The API tokens that are restricted to the customer.
    pub tokens: Vec<&'a ApiToken>,
}

impl<'a> Customers<'a> {
    /// Collects what is removed together with a customer.
    pub fn customer_contents(
        self,
        accounts: &'a Accounts,
        customer: &'a str,
        now: Timestamp,
    ) -> Contents<'a> {
        let selects_customer = |plan: &&ScheduleState| matches!(&plan.schedule.selection, Selection::Customer(name) if name == customer);
        let is_member = |user: &&User| user.profile.customers.iter().any(|name| name == customer);
        Contents {
            servers: self
                .inventory()
                .servers()
                .filter(|server| server.profile.customer == customer)
                .collect(),
            copies: self
                .inventory()
                .points()
                .filter(|point| point.profile.customer == customer)
                .collect(),
            schedules: self.copies().plans().filter(selects_customer).collect(),
            networks: self
                .networks()
                .all()
                .filter(|network| network.customer == customer)
                .collect(),
            users: accounts.users().filter(is_member).collect(),
            roles: accounts
                .roles()
                .filter(|role| role.customer == customer)
                .collect(),
            tokens: accounts.tokens_restricted_to(customer, now).collect(),
        }
    }
}
