//! Who owns historical records after a server has changed owner or a customer has been undeleted.
//!
//! Records name a customer. But a name can pass to another customer, and a customer can come back
//! under another name. So the state maps old names to today's customers.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{
    AccountEvent, CallRetention, ComputeEvent, CustomerUndeleted, Event, Feature,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::kept::CustomerStage;
use super::{Customers, Fold};
use crate::access::Accounts;

/// The most owners remembered per server, and names per customer. The oldest is dropped first.
const MAX_REMEMBERED: usize = 64;

/// The longest time for which any call is kept.
const CALLS_EXPIRE_WITHIN: Duration =
    Duration::from_secs(CallRetention::LONGEST.summary_days as u64 * 86_400);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Tenant {
    #[serde(rename = "Partition")]
    Customer(String),
    /// A removed customer that can come back, identified by the time of the removal.
    Removed(Timestamp),
}

/// The period in which one customer owned a server.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "Tenure")]
struct OwnershipPeriod {
    tenant: Tenant,
    /// The name of the hosts' folder for these calls. It stays when the owner's name changes.
    folder: String,
    /// When the owner gave the server away, and the server's name at that time.
    ended: Option<(Timestamp, String)>,
}

/// A name that a customer had before a removal.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct FormerName {
    name: String,
    from: Timestamp,
    until: Timestamp,
}

/// What ties a removed customer to its records.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct CustomerIdentity {
    /// The customer's number on bills.
    id: u32,
    /// The oldest first.
    names: Vec<FormerName>,
    /// How many customers were created under the same name since the removal.
    namesakes: u32,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Ownership {
    /// A server without an entry has had one owner, and its folder of calls has that owner's name.
    #[serde(rename = "tenures")]
    periods: BTreeMap<ServerId, Vec<OwnershipPeriod>>,
    /// Keyed by the customer's current name.
    former_names: BTreeMap<String, Vec<FormerName>>,
}

/// The calls that a server had before it went to another customer.
#[derive(Debug, Clone, Copy)]
pub struct FormerCalls<'a> {
    pub server: ServerId,
    /// The server's name when it was transferred.
    pub name: &'a str,
    /// The customer that has kept the calls.
    pub customer: &'a str,
}

impl<'a> Customers<'a> {
    /// The present name of the customer who had a name at some time, if it has come back since.
    pub fn returned_as(self, name: &str, at: Timestamp) -> Option<&'a str> {
        let fits =
            |former: &FormerName| former.name == name && (former.from..=former.until).contains(&at);
        let mut former_names = self.state.kept.owners.former_names.iter();
        former_names
            .find(|(_, names)| names.iter().any(fits))
            .map(|(current_name, _)| current_name.as_str())
    }

    /// The calls that have stayed with the former owners of servers.
    pub fn former_calls(self) -> impl Iterator<Item = FormerCalls<'a>> {
        self.state
            .kept
            .owners
            .periods
            .iter()
            .flat_map(|(server, periods)| {
                periods
                    .iter()
                    .filter_map(|period| match (&period.tenant, &period.ended) {
                        (Tenant::Customer(customer), Some((_, name))) => Some(FormerCalls {
                            server: *server,
                            name,
                            customer,
                        }),
                        (Tenant::Customer(_), None) | (Tenant::Removed(_), _) => None,
                    })
            })
    }

    /// Whether a server was ever deleted or given away, so that any host may have calls of it.
    pub fn has_changed_hands(self, server: ServerId) -> bool {
        self.state.kept.owners.periods.contains_key(&server)
    }

    /// The name of the hosts' folder with a customer's calls on a server; `None`: there is none.
    pub fn call_folder(self, server: ServerId, customer: &str) -> Option<&'a str> {
        let Some(periods) = self.state.kept.owners.periods.get(&server) else {
            let owner = self.inventory().server(server)?.profile.customer.as_str();
            return (owner == customer).then_some(owner);
        };
        let belongs_to_customer = |period: &&OwnershipPeriod| matches!(&period.tenant, Tenant::Customer(name) if name == customer);
        periods
            .iter()
            .find(belongs_to_customer)
            .map(|period| period.folder.as_str())
    }

    /// How long the calls in a folder are kept; `None`: no customer can read them any more.
    pub fn retention_in_folder(self, server: ServerId, folder: &str) -> Option<CallRetention> {
        let Some(periods) = self.state.kept.owners.periods.get(&server) else {
            return self
                .call_folder(server, folder)
                .map(|customer| self.call_retention(Some(customer)));
        };
        match &periods
            .iter()
            .find(|period| period.folder == folder)?
            .tenant
        {
            Tenant::Customer(customer) => Some(self.call_retention(Some(customer))),
            Tenant::Removed(removed_at) => {
                let customer = self
                    .kept_customers()
                    .find(|customer| customer.removed_at == *removed_at)?;
                let of_cluster = self.call_retention(None);
                Some(
                    customer
                        .call_retention()
                        .map_or(of_cluster, |chosen| chosen.capped_at(of_cluster)),
                )
            }
        }
    }

    /// The number on the bills of the customer that was removed at this time, until it returns.
    pub(crate) fn billing_id_of_removed(self, removed_at: Timestamp) -> Option<u32> {
        let customer = self
            .kept_customers()
            .find(|kept| kept.removed_at == removed_at)?;
        customer.identity.as_ref().map(|identity| identity.id)
    }
}

impl Fold<'_> {
    fn record_first_owner(&mut self, server: ServerId, customer: &str) {
        let tenant = Tenant::Customer(customer.to_owned());
        let first = OwnershipPeriod {
            tenant,
            folder: customer.to_owned(),
            ended: None,
        };
        self.state
            .kept
            .owners
            .periods
            .entry(server)
            .or_insert_with(|| vec![first]);
    }

    /// Starts a new owner's period for a server's calls. A previous owner reuses its old folder. A
    /// new folder has the time in its name, since a host that was away may still have the folder of
    /// an earlier customer of this name.
    fn begin_ownership_period(
        &mut self,
        server: ServerId,
        name: &str,
        customer: &str,
        at: Timestamp,
    ) {
        let tenant = Tenant::Customer(customer.to_owned());
        let periods = self.state.kept.owners.periods.entry(server).or_default();
        let earlier = periods
            .extract_if(.., |period| period.tenant == tenant)
            .next();
        let folder = earlier.map_or_else(
            || format!("{customer}~{}", at.nanos()),
            |period| period.folder,
        );
        for period in periods.iter_mut() {
            period.ended.get_or_insert_with(|| (at, name.to_owned()));
        }
        periods.push(OwnershipPeriod {
            tenant,
            folder,
            ended: None,
        });
        periods.drain(..periods.len().saturating_sub(MAX_REMEMBERED));
    }

    fn forget_old_periods(&mut self, now: Timestamp) {
        let mut periods_by_server = std::mem::take(&mut self.state.kept.owners.periods);
        let can_return = |removed_at: Timestamp| {
            self.customers()
                .kept_customers()
                .any(|kept| kept.removed_at == removed_at && kept.stage == CustomerStage::Removed)
        };
        periods_by_server.retain(|server, periods| {
            let has_server = self.inventory().server(*server).is_some()
                || self.copies().kept_record(*server).is_some();
            periods.retain(|period| match (&period.tenant, &period.ended) {
                (Tenant::Removed(removed_at), _) => can_return(*removed_at),
                (Tenant::Customer(_), Some((ended_at, _))) => {
                    now.since(*ended_at) < CALLS_EXPIRE_WITHIN
                }
                (Tenant::Customer(_), None) => has_server,
            });
            !periods.is_empty()
        });
        self.state.kept.owners.periods = periods_by_server;
    }

    fn change_tenant(&mut self, from: &Tenant, to: &Tenant) {
        let periods = self.state.kept.owners.periods.values_mut().flatten();
        for period in periods.filter(|period| period.tenant == *from) {
            period.tenant = to.clone();
        }
    }

    /// Detaches a customer's records from its name, so that no later customer of that name gets
    /// them.
    fn detach_records(&mut self, customer_name: &str, accounts: &Accounts, at: Timestamp) {
        let from = accounts.customer_since(customer_name);
        let mut names = self
            .state
            .kept
            .owners
            .former_names
            .remove(customer_name)
            .unwrap_or_default();
        names.push(FormerName {
            name: customer_name.to_owned(),
            from,
            until: at,
        });
        names.drain(..names.len().saturating_sub(MAX_REMEMBERED));
        let id = self
            .state
            .usage
            .customer_named(customer_name)
            .map_or(0, |customer| customer.id);
        let named = self
            .state
            .kept
            .customers
            .iter_mut()
            .filter(|kept| kept.name == customer_name);
        // Times alone cannot distinguish customers of the same name: a recovery writes many events
        // at one time.
        let mut unclaimed =
            named.filter(|kept| kept.stage == CustomerStage::Removed && kept.identity.is_none());
        let customer = unclaimed.rfind(|kept| from <= kept.removed_at);
        let current_tenant = Tenant::Customer(customer_name.to_owned());
        if let Some(customer) = customer {
            customer.identity = Some(CustomerIdentity {
                id,
                names,
                namesakes: 0,
            });
            let removed = Tenant::Removed(customer.removed_at);
            self.change_tenant(&current_tenant, &removed);
        } else {
            self.state.kept.owners.periods.retain(|_, periods| {
                periods.retain(|period| period.tenant != current_tenant);
                !periods.is_empty()
            });
        }
    }

    /// Updates the owners for an event that was applied to this state, but not yet to `accounts`.
    pub(crate) fn update_owners(&mut self, event: &Event, accounts: &mut Accounts, at: Timestamp) {
        if !self.inventory().has(Feature::WholeUndo) {
            return;
        }
        if let Event::Compute(event) = event {
            self.update_owners_of_servers(event, accounts, at);
        } else if let Event::Account(event) = event {
            if let AccountEvent::CustomerCreated(created) = &**event {
                let named = self
                    .state
                    .kept
                    .customers
                    .iter_mut()
                    .filter(|kept| kept.name == created.customer);
                for identity in named.filter_map(|kept| kept.identity.as_mut()) {
                    identity.namesakes = identity.namesakes.saturating_add(1);
                }
            } else if let AccountEvent::CustomerRemoved(removed) = &**event {
                self.detach_records(&removed.customer, accounts, at);
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "few events change an owner")]
    fn update_owners_of_servers(
        &mut self,
        event: &ComputeEvent,
        accounts: &mut Accounts,
        at: Timestamp,
    ) {
        match event {
            ComputeEvent::ServerKept(kept) => {
                self.record_first_owner(kept.subject.id, &kept.subject.customer)
            }
            ComputeEvent::ServerAdded(added)
                if self.customers().has_changed_hands(added.server) =>
            {
                self.begin_ownership_period(
                    added.server,
                    &added.profile.name,
                    &added.profile.customer,
                    at,
                );
            }
            ComputeEvent::ServerChanged(changed)
                if changed.before.customer != changed.after.customer =>
            {
                self.record_first_owner(changed.server, &changed.before.customer);
                self.begin_ownership_period(
                    changed.server,
                    &changed.before.name,
                    &changed.after.customer,
                    at,
                );
            }
            ComputeEvent::ServerRemoved(_)
            | ComputeEvent::ServerPurged(_)
            | ComputeEvent::CustomerPurged(_) => {
                self.forget_old_periods(at);
            }
            ComputeEvent::CustomerKept(kept) => {
                let reason = accounts
                    .suspension(&kept.customer)
                    .map(|suspension| suspension.reason.clone());
                if let Some(customer) = self.state.kept.customers.last_mut() {
                    customer.suspension = reason;
                }
            }
            ComputeEvent::CustomerUndeleted(undeleted) if !undeleted.is_complete => {
                self.reattach_records(undeleted, accounts, at);
            }
            _ => {}
        }
    }

    fn reattach_records(
        &mut self,
        undeleted: &CustomerUndeleted,
        accounts: &mut Accounts,
        at: Timestamp,
    ) {
        let customer_name = &undeleted.customer;
        let customer = self
            .state
            .kept
            .customers
            .iter_mut()
            .find(|kept| kept.removed_at == undeleted.removed_at);
        let identity = customer.and_then(|customer| customer.identity.take());
        let Some(CustomerIdentity {
            id,
            mut names,
            namesakes,
        }) = identity
        else {
            return;
        };
        self.change_tenant(
            &Tenant::Removed(undeleted.removed_at),
            &Tenant::Customer(customer_name.clone()),
        );

        self.state.usage.continue_customer(id, customer_name, at);
        // If only this customer's return has taken the name, all records with that name since the
        // customer began are its own.
        if let Some(last) = names.pop_if(|last| last.name == *customer_name && namesakes == 1) {
            accounts.backdate_customer(customer_name, last.from);
        }
        if !names.is_empty() {
            self.state
                .kept
                .owners
                .former_names
                .insert(customer_name.clone(), names);
        }
    }
}
