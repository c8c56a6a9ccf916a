//! Which customer a telephone system belongs to.
//!
//! The address of a server belongs to the server's customer. Any other named system belongs to the
//! customer that its label names. Each ownership has a start time, since what happened at the
//! address before that concerns another customer.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::time::Timestamp;

use crate::access::{Accounts, SYSTEM};
use crate::common::canonical;
use crate::common::spans::{AddressRange, flatten};
use crate::customers::Customers;
use crate::inventory::{Endpoint, Endpoints};

/// The parts of the state that say who owns an address.
#[derive(Debug, Clone, Copy)]
pub struct Owners<'a> {
    pub(crate) customers: Customers<'a>,
    pub(crate) endpoints: &'a Endpoints,
    pub(crate) accounts: &'a Accounts,
}

/// A customer, and since when it has owned an address.
type Owner<'a> = (&'a str, Timestamp);

/// The addresses of some customers' systems, in order, each with the start of its ownership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Systems(Vec<(AddressRange, Timestamp)>);

impl Systems {
    /// Since when these customers have owned the address; `None` if they do not own it.
    pub fn owned_since(&self, address: IpAddr) -> Option<Timestamp> {
        let next_index = self.0.partition_point(|(range, _)| range.first <= address);
        let (range, since) = self.0.get(next_index.checked_sub(1)?)?;
        range.contains(address).then_some(*since)
    }

    /// Whether these customers own the address, and already owned it at this time.
    pub fn owned_at(&self, address: IpAddr, at: Timestamp) -> bool {
        self.owned_since(address).is_some_and(|since| since <= at)
    }
}

impl<'a> Owners<'a> {
    /// The customer that owns an address.
    pub fn of(self, address: IpAddr) -> Option<&'a str> {
        self.owner_and_since(address).map(|(customer, _)| customer)
    }

    /// The customer that owns an address, and since when.
    pub(crate) fn owner_and_since(self, address: IpAddr) -> Option<Owner<'a>> {
        match self.customers.holder_of_address(canonical(address)) {
            Some(holder) => Some(holder).filter(|(customer, _)| *customer != SYSTEM),
            None => self
                .endpoints
                .of(address)
                .and_then(|endpoint| self.of_endpoint(endpoint)),
        }
    }

    /// The systems of the customers that `is_selected` selects.
    pub fn systems(self, is_selected: impl Fn(&str) -> bool) -> Systems {
        let selected = self
            .all()
            .filter(|(_, (customer, _))| is_selected(customer));
        Systems(selected.map(|(range, (_, since))| (range, since)).collect())
    }

    /// The names of the systems of the customers that `is_selected` selects.
    pub fn endpoints(self, is_selected: impl Fn(&str) -> bool) -> Endpoints {
        self.endpoints.filtered(|network, endpoint| {
            let is_single = network.prefix_len() == network.max_prefix_len();
            let holder = if is_single {
                self.customers.holder_of_address(network.addr())
            } else {
                None
            };
            holder
                .or_else(|| self.of_endpoint(endpoint))
                .is_some_and(|(customer, _)| is_selected(customer))
        })
    }

    /// All addresses of customers, in order.
    pub(crate) fn all(self) -> impl Iterator<Item = (AddressRange, Owner<'a>)> {
        let named = self
            .endpoints
            .iter()
            .map(|(network, endpoint)| (network, self.of_endpoint(endpoint)));
        let of_servers = self.customers.held_addresses().map(|(address, holder)| {
            (
                IpNet::from(address),
                Some(holder).filter(|(customer, _)| *customer != SYSTEM),
            )
        });
        let mut networks = BTreeMap::from_iter(named);
        networks.extend(of_servers);
        flatten(&networks)
            .into_iter()
            .filter_map(|(range, owner)| Some((range, owner?)))
    }

    fn of_endpoint(self, endpoint: &'a Endpoint) -> Option<Owner<'a>> {
        let customer = endpoint.customer.as_str();
        let since = endpoint.customer_since;
        (customer != SYSTEM && self.accounts.has_customer(customer))
            .then(|| (customer, since.max(self.accounts.customer_since(customer))))
    }
}
