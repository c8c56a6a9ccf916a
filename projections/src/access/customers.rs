//! The rules for customers.

use log_format::event::{CustomerCreated, CustomerRemoved, Privilege};

use super::roles::SYSTEM;
use super::rules::{Decided, Rules};
use crate::common::{RefusalText, Refused, check_name};

/// The maximum number of customers, enough for a large provider.
const MAX_CUSTOMERS: usize = 10_000;
/// The maximum number of customers in the list of one user or token.
const MAX_CUSTOMERS_PER_LIST: usize = 256;

impl Rules<'_> {
    pub(super) fn create_customer(&self, customer: String) -> Decided {
        self.rights.require(Privilege::CustomerEdit)?;
        check_name(&customer)?;
        if self.accounts.has_customer(&customer) {
            return Err(Refused::Exists("customer", customer));
        }
        if self.accounts.customers.len() >= MAX_CUSTOMERS {
            return Err(Refused::Full("customers", MAX_CUSTOMERS));
        }
        Ok(vec![CustomerCreated { customer }.into()])
    }

    pub(super) fn remove_customer(&self, customer: String) -> Decided {
        self.rights.require(Privilege::CustomerEdit)?;
        if customer == SYSTEM {
            return Err(Refused::BuiltIn(customer));
        }
        if self.check_customer("partition", &customer).is_err() {
            return Err(Refused::NotFound("customer", customer));
        }
        let uses = [
            (
                "users",
                self.accounts
                    .users()
                    .any(|user| user.profile.customers.contains(&customer)),
            ),
            (
                "roles",
                self.accounts.roles().any(|role| role.customer == customer),
            ),
            (
                "API tokens",
                self.accounts
                    .tokens_restricted_to(&customer, self.now)
                    .next()
                    .is_some(),
            ),
        ];
        match uses.into_iter().find(|(_, is_used)| *is_used) {
            Some((object_kind, _)) => Err(Refused::InUse(customer, object_kind)),
            None => Ok(vec![CustomerRemoved { customer }.into()]),
        }
    }

    /// Sorts a list of customers, and checks that the caller has access to all of them.
    pub(super) fn check_customers(&self, customers: &mut Vec<String>) -> Result<(), Refused> {
        customers.sort();
        customers.dedup();
        if let Some(extra) = customers.get(MAX_CUSTOMERS_PER_LIST) {
            return Err(Refused::invalid(
                "partitions",
                extra,
                format!("is too many; name {MAX_CUSTOMERS_PER_LIST} at most"),
            ));
        }
        customers
            .iter()
            .try_for_each(|name| self.check_customer("partitions", name))
    }

    pub(super) fn check_customer(&self, field: &'static str, name: &str) -> Result<(), Refused> {
        if self.accounts.has_customer(name) && self.rights.has_access_to(name) {
            return Ok(());
        }
        Err(Refused::invalid(
            field,
            name,
            RefusalText::advised(
                "is not one of your customers",
                "`palisade customer list` shows them",
            ),
        ))
    }
}
