//! The customers' rules for their own systems, in the form that the kernel and the sensors need.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    AccountEvent, AddressList, ComputeEvent, Event, GeoProtection, SettingsEvent,
};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::common::spans::{AddressRange, flatten};
use crate::customers::{CustomerLists, Customers};
use crate::protection::known_sources::KnownSources;
use crate::protection::owners::Owners;
use crate::protection::precedence::names_one_address;

/// The rules for the packets to one customer's systems. No two ranges of sources overlap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerRules {
    #[serde(rename = "partition")]
    pub customer: String,
    /// The addresses of the customer's systems.
    pub systems: Vec<AddressRange>,
    /// Sources that pass whatever they do, unless the provider denies them.
    pub allowed: Vec<AddressRange>,
    /// Sources that pass like the allowed ones until they attack again.
    pub unblocked: Vec<IpAddr>,
    /// Sources that are dropped.
    pub denied: Vec<AddressRange>,
    /// The countries that may connect.
    pub geo: GeoProtection,
}

impl CustomerRules {
    fn new(
        customer: &str,
        systems: Vec<AddressRange>,
        lists: &CustomerLists,
        known_sources: &KnownSources,
        now: Timestamp,
    ) -> Self {
        let mut entries: BTreeMap<IpNet, Option<AddressList>> = lists
            .entries(now)
            .map(|(network, entry)| (network, Some(entry.list)))
            .collect();
        entries.extend(
            spared_sources(&systems, lists, known_sources, now)
                .into_iter()
                .map(|source| (source.into(), None)),
        );
        let mut ranges = flatten(&entries);
        ranges.retain(|(_, list)| list.is_some());
        let ranges_on = |wanted| {
            ranges
                .iter()
                .filter(|(_, list)| *list == Some(wanted))
                .map(|(range, _)| *range)
                .collect()
        };
        let is_unlisted =
            |address: &IpAddr| ranges.iter().all(|(range, _)| !range.contains(*address));
        Self {
            customer: customer.to_owned(),
            systems,
            allowed: ranges_on(AddressList::Allow),
            unblocked: lists
                .unblocks(now)
                .map(|(address, _)| address)
                .filter(is_unlisted)
                .collect(),
            denied: ranges_on(AddressList::Deny),
            geo: lists.geo.clone(),
        }
    }

    /// The sources that pass, for either reason.
    pub fn passing_sources(&self) -> impl Iterator<Item = AddressRange> {
        let unblocked = self.unblocked.iter().map(|address| AddressRange {
            first: *address,
            last: *address,
        });
        self.allowed.iter().copied().chain(unblocked)
    }

    fn is_empty(&self) -> bool {
        self.passing_sources().next().is_none() && self.denied.is_empty() && !self.geo.is_on
    }
}

/// The known sources of these systems that are inside a denied network.
fn spared_sources(
    systems: &[AddressRange],
    lists: &CustomerLists,
    known_sources: &KnownSources,
    now: Timestamp,
) -> BTreeSet<IpAddr> {
    let mut spared = BTreeSet::new();
    for (network, entry) in lists.entries(now) {
        if entry.list == AddressList::Allow || names_one_address(&network) {
            continue;
        }
        for pair in known_sources.within(network, now) {
            let is_of_systems = systems.iter().any(|range| range.contains(pair.system));
            let deciding = || {
                lists
                    .entry_for(pair.source, now)
                    .map(|(deciding, _)| deciding)
            };
            if is_of_systems && deciding() == Some(network) {
                spared.insert(pair.source);
            }
        }
    }
    spared
}

/// The rules of all customers that have both rules and systems.
pub fn rules(
    owners: Owners<'_>,
    known_sources: &KnownSources,
    now: Timestamp,
) -> Vec<CustomerRules> {
    if !owners.customers.has_customer_lists() {
        return Vec::new();
    }
    let mut systems: BTreeMap<&str, Vec<AddressRange>> = BTreeMap::new();
    for (range, (customer, _)) in owners.all() {
        systems.entry(customer).or_default().push(range);
    }
    let rules = owners
        .customers
        .customer_lists()
        .filter_map(|(customer, lists)| {
            Some(CustomerRules::new(
                customer,
                systems.remove(customer)?,
                lists,
                known_sources,
                now,
            ))
        });
    rules.filter(|rules| !rules.is_empty()).collect()
}

/// How a log entry changes the customers' rules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CustomersChange {
    /// Whether the rules have to be planned again. Planning walks all systems, so it is left to the
    /// next whole plan.
    pub is_outdated: bool,
    /// Sources whose unblock has begun or ended. The sensors must treat them as new, since they
    /// report each source only once.
    pub forgotten: BTreeSet<IpAddr>,
}

impl CustomersChange {
    /// Adds an event's changes. `customers` must already have applied the event.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "few events are about lists or addresses"
    )]
    pub(in crate::protection) fn add_event(&mut self, event: &Event, customers: Customers<'_>) {
        let has_lists = customers.has_customer_lists();
        self.is_outdated |= match event {
            Event::Compute(event) => match &**event {
                ComputeEvent::CustomerUnblocked(event) => self.forget(event.source),
                ComputeEvent::UnblockEnded(event) => self.forget(event.source),
                ComputeEvent::CustomerListed(_)
                | ComputeEvent::CustomerDelisted(_)
                | ComputeEvent::CustomerCountriesSet(_) => true,
                ComputeEvent::ServerAdded(_)
                | ComputeEvent::ServerChanged(_)
                | ComputeEvent::ServerRemoved(_) => has_lists,
                _ => false,
            },
            Event::Settings(
                SettingsEvent::EndpointNamed(_) | SettingsEvent::EndpointUnnamed(_),
            ) => has_lists,
            Event::Account(event) => matches!(**event, AccountEvent::CustomerRemoved(_)),
            _ => false,
        };
    }

    fn forget(&mut self, source: IpAddr) -> bool {
        self.forgotten.insert(source);
        true
    }

    pub(in crate::protection) fn merge(&mut self, later: Self) {
        self.is_outdated |= later.is_outdated;
        self.forgotten.extend(later.forgotten);
    }
}
