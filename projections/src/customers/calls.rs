//! A customer's settings for calls: how long they are kept, who reads them, and the response to
//! toll fraud.

use log_format::event::{
    CallRecordsSet, CallRetention, CallsRead, CustomerTollFraudSet, Privilege,
};

use super::command::{RecordedSystem, RetentionChange};
use super::{Customers, Fold, Rules};
use crate::access::SYSTEM;
use crate::common::Refused;
use crate::inventory::Decided;

/// The smallest size that can be set for a host's call records.
const MIN_BYTES: u64 = 1 << 20;

/// The most systems in one request to read calls. It equals the most calls in one listing.
const MAX_SYSTEMS: usize = 200;

/// The most audit events for one request to read calls, with each former owner of a system counted
/// separately. A log entry holds 1,024 events.
const MAX_READINGS: usize = 1_000;

impl<'a> Customers<'a> {
    /// How long a customer's calls are kept. With `None`, returns the cluster's setting.
    pub fn call_retention(self, customer: Option<&str>) -> CallRetention {
        let retention_set_for = |name: Option<&str>| {
            Some(
                self.state
                    .call_records
                    .get(&name.map(str::to_owned))?
                    .retention,
            )
        };
        let of_cluster = retention_set_for(None).unwrap_or_else(|| self.initial_call_retention());
        retention_set_for(customer).map_or(of_cluster, |retention| retention.capped_at(of_cluster))
    }

    /// The maximum size of the call records on each host, in bytes.
    pub fn call_store_bytes(self) -> u64 {
        self.state
            .call_records
            .get(&None)
            .and_then(|set| set.size_bytes)
            .unwrap_or(CallRetention::DEFAULT_STORE_BYTES)
    }

    /// The retention that applies until a user chooses one. Calls are personal data, so an upgrade
    /// does not start recording them in a cluster that predates call records.
    fn initial_call_retention(self) -> CallRetention {
        if self.inventory().is_new_log() {
            CallRetention::USUAL
        } else {
            CallRetention::default()
        }
    }

    /// The events that reproduce the current call retention settings in a new cluster.
    pub fn call_retention_events(self) -> impl Iterator<Item = CallRecordsSet> {
        let retention = self.initial_call_retention();
        let is_implicit =
            retention != CallRetention::USUAL && !self.state.call_records.contains_key(&None);
        let initial_setting = is_implicit.then_some(CallRecordsSet {
            customer: None,
            retention,
            size_bytes: None,
        });
        initial_setting
            .into_iter()
            .chain(self.state.call_records.values().cloned())
    }

    /// What the provider has set for a customer as the response to toll fraud.
    pub fn toll_fraud_response(self, customer: &str) -> Option<&'a CustomerTollFraudSet> {
        self.state.toll_fraud_settings.get(customer)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_call_records_set(&mut self, set: &CallRecordsSet) {
        self.state
            .call_records
            .insert(set.customer.clone(), set.clone());
    }

    pub(crate) fn set_toll_fraud_response(&mut self, set: &CustomerTollFraudSet) {
        self.state
            .toll_fraud_settings
            .insert(set.customer.clone(), set.clone());
    }
}

impl Rules<'_> {
    pub(crate) fn set_call_retention(self, change: RetentionChange) -> Decided {
        let RetentionChange {
            customer,
            message_days,
            summary_days,
            size_bytes,
        } = change;
        let limit = if let Some(customer) = &customer {
            self.base
                .rights
                .require_in(customer, Privilege::ServerEdit)?;
            self.base.check_customer(customer)?;
            self.customers().call_retention(None)
        } else {
            self.base.rights.require(Privilege::SettingsEdit)?;
            self.site_rules().require_all_customers()?;
            CallRetention::LONGEST
        };
        if let Some(bytes) = size_bytes.filter(|bytes| customer.is_some() || *bytes < MIN_BYTES) {
            let advice = if customer.is_some() {
                "is for the whole cluster; leave it out"
            } else {
                "is too small; use at least 1 MiB"
            };
            return Err(Refused::invalid("size_bytes", &bytes.to_string(), advice));
        }
        let checked_days =
            |field, requested: Option<u16>, before: u16, max_days: u16| match requested {
                Some(days) if max_days < days => Err(Refused::invalid(
                    field,
                    &days.to_string(),
                    format!("is too long; use 0 to {max_days} days"),
                )),
                _ => Ok(requested.unwrap_or(before).min(max_days)),
            };
        let before = self.customers().call_retention(customer.as_deref());
        let default_summary_days = before.summary_days.max(message_days.unwrap_or(0));
        let summary_days = checked_days(
            "summary_days",
            summary_days,
            default_summary_days,
            limit.summary_days,
        )?;
        let max_days = limit.message_days.min(summary_days);
        let message_days =
            checked_days("message_days", message_days, before.message_days, max_days)?;
        let size_bytes = customer
            .is_none()
            .then(|| size_bytes.unwrap_or(self.customers().call_store_bytes()));
        let set = CallRecordsSet {
            customer,
            retention: CallRetention {
                message_days,
                summary_days,
            },
            size_bytes,
        };
        Ok(Vec::from_iter(
            (self.customers().state.call_records.get(&set.customer) != Some(&set))
                .then(|| set.into()),
        ))
    }

    /// Records in the audit log that the caller reads calls. The API answers only after that.
    pub(crate) fn record_calls_read(
        self,
        systems: &[RecordedSystem],
        has_messages: bool,
    ) -> Decided {
        if systems.len() > MAX_SYSTEMS {
            return Err(Refused::Full("systems in one reading", MAX_SYSTEMS));
        }
        let mut events = Vec::new();
        for system in systems {
            for (system, customer) in self.owners_of_calls(*system)? {
                self.base
                    .rights
                    .require_in(&customer, Privilege::CallsRead)?;
                events.push(
                    CallsRead {
                        system,
                        customer,
                        has_messages,
                    }
                    .into(),
                );
            }
        }
        if events.len() > MAX_READINGS {
            return Err(Refused::Full(
                "owners of systems in one reading",
                MAX_READINGS,
            ));
        }
        Ok(events)
    }

    /// The customers whose calls on this system the caller may read, each with that customer's name
    /// for the system.
    fn owners_of_calls(self, system: RecordedSystem) -> Result<Vec<(String, String)>, Refused> {
        let id = match system {
            RecordedSystem::Server(id) => id,
            RecordedSystem::Named(network) => {
                return Ok(vec![(network.to_string(), SYSTEM.to_owned())]);
            }
        };
        let former = self
            .customers()
            .former_calls()
            .filter(|calls| calls.server == id && self.base.rights.has_access_to(calls.customer));
        let mut owners =
            Vec::from_iter(former.map(|calls| (calls.name.to_owned(), calls.customer.to_owned())));
        match self.base.server(id, Privilege::CallsRead) {
            Ok(server) => {
                owners.push((server.profile.name.clone(), server.profile.customer.clone()))
            }
            Err(refused) if owners.is_empty() => return Err(refused),
            Err(_) => {}
        }
        Ok(owners)
    }
}
