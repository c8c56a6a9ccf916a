//! The lists, unblocks and countries of each customer.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    AddressList, CustomerCountriesSet, CustomerDelisted, CustomerListed, CustomerUnblocked,
    GeoPolicy, GeoProtection, Text, UnblockEnded,
};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Customers, Fold};

/// The most entries on the two lists of a customer, and the most unblocks.
pub const MAX_CUSTOMER_ENTRIES: usize = 256;

pub(super) static NO_LISTS: CustomerLists = CustomerLists {
    entries: BTreeMap::new(),
    unblocks: BTreeMap::new(),
    geo: GeoProtection {
        is_on: false,
        policy: GeoPolicy::Deny,
        countries: Vec::new(),
    },
};

/// An entry on one of a customer's lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PartitionEntry")]
pub struct CustomerEntry {
    pub list: AddressList,
    pub since: Timestamp,
    /// When the entry expires; `None`: it stays until a user removes it.
    pub until: Option<Timestamp>,
    /// A user's note; may be empty.
    pub note: Text,
}

/// The time in which an address's blocks do not apply at a customer's systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unblock {
    pub since: Timestamp,
    /// When the unblock ends at the latest.
    pub until: Timestamp,
}

/// A customer's own lists, unblocks and countries. Expired entries stay until the next change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PartitionLists")]
pub struct CustomerLists {
    pub(crate) entries: BTreeMap<IpNet, CustomerEntry>,
    pub(super) unblocks: BTreeMap<IpAddr, Unblock>,
    /// The countries that may reach the customer's systems.
    pub geo: GeoProtection,
}

impl CustomerLists {
    /// The entries of both lists at `now`, in order of their networks.
    pub fn entries(&self, now: Timestamp) -> impl Iterator<Item = (IpNet, &CustomerEntry)> {
        let live = self
            .entries
            .iter()
            .filter(move |(_, entry)| entry.until.is_none_or(|until| now < until));
        live.map(|(network, entry)| (*network, entry))
    }

    /// The entry that applies to an address: that of the smallest network which contains it.
    pub fn entry_for(&self, address: IpAddr, now: Timestamp) -> Option<(IpNet, &CustomerEntry)> {
        let containing = self
            .entries(now)
            .filter(|(network, _)| network.contains(&address));
        containing.max_by_key(|(network, _)| network.prefix_len())
    }

    /// The unblocks at `now`, in order of their addresses.
    pub fn unblocks(&self, now: Timestamp) -> impl Iterator<Item = (IpAddr, Unblock)> {
        let live = self
            .unblocks
            .iter()
            .filter(move |(_, unblock)| now < unblock.until);
        live.map(|(address, unblock)| (*address, *unblock))
    }

    /// The unblock of one address at `now`.
    pub fn unblock(&self, address: IpAddr, now: Timestamp) -> Option<Unblock> {
        self.unblocks
            .get(&address)
            .copied()
            .filter(|unblock| now < unblock.until)
    }

    pub(crate) fn allows(&self, address: IpAddr, now: Timestamp) -> bool {
        self.entry_for(address, now)
            .is_some_and(|(_, entry)| entry.list == AddressList::Allow)
    }
}

/// The lists of all customers that have any.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct AllLists {
    #[serde(rename = "by_partition")]
    pub(super) by_customer: BTreeMap<String, CustomerLists>,
    /// The customers that have unblocked each address; derived from the lists.
    pub(super) by_address: BTreeMap<IpAddr, Vec<String>>,
}

impl AllLists {
    /// Changes a customer's lists, and drops their expired entries.
    pub(crate) fn change(
        &mut self,
        customer: &str,
        at: Timestamp,
        change: impl FnOnce(&mut CustomerLists),
    ) {
        let mut lists = self.remove_customer(customer);
        change(&mut lists);
        lists
            .entries
            .retain(|_, entry| entry.until.is_none_or(|until| at < until));
        lists.unblocks.retain(|_, unblock| at < unblock.until);
        for address in lists.unblocks.keys() {
            self.by_address
                .entry(*address)
                .or_default()
                .push(customer.to_owned());
        }
        if lists != NO_LISTS {
            self.by_customer.insert(customer.to_owned(), lists);
        }
    }

    /// Removes the lists of a customer.
    pub(super) fn remove_customer(&mut self, customer: &str) -> CustomerLists {
        let lists = self.by_customer.remove(customer).unwrap_or_default();
        for address in lists.unblocks.keys() {
            let mut others = self.by_address.remove(address).unwrap_or_default();
            others.retain(|other| other != customer);
            if !others.is_empty() {
                self.by_address.insert(*address, others);
            }
        }
        lists
    }

    /// Restores an undeleted customer's lists and countries. Its unblocks are decided again.
    pub(super) fn give_back(&mut self, customer: &str, old: CustomerLists) {
        self.change(customer, Timestamp::ZERO, |lists| {
            (lists.entries, lists.geo) = (old.entries, old.geo)
        });
    }
}

impl<'a> Customers<'a> {
    /// A customer's own lists, unblocks and countries.
    pub fn lists_of(self, customer: &str) -> &'a CustomerLists {
        self.state
            .lists
            .by_customer
            .get(customer)
            .unwrap_or(&NO_LISTS)
    }

    /// The customers that have their own lists, unblocks or countries.
    pub fn customer_lists(self) -> impl Iterator<Item = (&'a str, &'a CustomerLists)> {
        self.state
            .lists
            .by_customer
            .iter()
            .map(|(customer, lists)| (customer.as_str(), lists))
    }

    pub(crate) fn has_customer_lists(self) -> bool {
        !self.state.lists.by_customer.is_empty()
    }

    /// The customers that have unblocked an address. Some of these unblocks may have ended.
    pub(crate) fn unblocks_of(self, address: IpAddr) -> impl Iterator<Item = (&'a str, Unblock)> {
        let customers = self
            .state
            .lists
            .by_address
            .get(&address)
            .into_iter()
            .flatten();
        customers.filter_map(move |name| {
            Some((name.as_str(), *self.lists_of(name).unblocks.get(&address)?))
        })
    }
}

impl Fold<'_> {
    pub(crate) fn apply_listed(&mut self, event: &CustomerListed, at: Timestamp) {
        let entry = CustomerEntry {
            list: event.list,
            since: at,
            until: event.until,
            note: event.note.clone(),
        };
        self.state.lists.change(&event.customer, at, |lists| {
            lists.entries.insert(event.network, entry);
        });
    }

    pub(crate) fn apply_delisted(&mut self, event: &CustomerDelisted, at: Timestamp) {
        self.state.lists.change(&event.customer, at, |lists| {
            lists.entries.remove(&event.network);
        });
    }

    pub(crate) fn apply_unblocked(&mut self, event: &CustomerUnblocked, at: Timestamp) {
        let unblock = Unblock {
            since: at,
            until: event.until,
        };
        self.state.lists.change(&event.customer, at, |lists| {
            lists.unblocks.insert(event.source, unblock);
        });
    }

    pub(crate) fn apply_unblock_ended(
        &mut self,
        UnblockEnded { source, customer }: &UnblockEnded,
        at: Timestamp,
    ) {
        let customers = self
            .state
            .lists
            .by_address
            .get(source)
            .cloned()
            .unwrap_or_default();
        for name in customers.iter().filter(|name| {
            customer
                .as_ref()
                .is_none_or(|named_customer| named_customer == *name)
        }) {
            self.state.lists.change(name, at, |lists| {
                lists.unblocks.remove(source);
            });
        }
    }

    pub(crate) fn apply_countries(&mut self, event: &CustomerCountriesSet, at: Timestamp) {
        self.state.lists.change(&event.customer, at, |lists| {
            lists.geo.clone_from(&event.geo)
        });
    }
}
