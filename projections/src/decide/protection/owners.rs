//! Which partition a telephone system belongs to.
//!
//! The address of a virtual server belongs to the server's partition. Any other named system
//! belongs to the partition that its customer names. Each has the time since which that holds: what
//! happened at the address before is another customer's.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::time::Timestamp;

use super::endpoints::{Endpoint, Endpoints};
use crate::address::canonical;
use crate::decide::{Accounts, Compute, SYSTEM};
use crate::spans::{AddressRange, flatten};

/// The parts of the state that say who has an address.
#[derive(Debug, Clone, Copy)]
pub struct Owners<'a> {
    pub(crate) compute: &'a Compute,
    pub(crate) endpoints: &'a Endpoints,
    pub(crate) accounts: &'a Accounts,
}

/// A customer's partition, and since when it has an address.
type Owner<'a> = (&'a str, Timestamp);

/// The addresses of some partitions' systems, in order, each with the time since which they have
/// it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Systems(Vec<(AddressRange, Timestamp)>);

impl Systems {
    /// Since when the address is theirs; `None` if it is not.
    pub fn since(&self, address: IpAddr) -> Option<Timestamp> {
        let behind = self.0.partition_point(|(range, _)| range.first <= address);
        let (range, since) = self.0.get(behind.checked_sub(1)?)?;
        range.contains(address).then_some(*since)
    }

    /// Whether the address is theirs, and was so at this time.
    pub fn had(&self, address: IpAddr, at: Timestamp) -> bool {
        self.since(address).is_some_and(|since| since <= at)
    }
}

impl<'a> Owners<'a> {
    /// The customer's partition that has an address.
    pub fn of(self, address: IpAddr) -> Option<&'a str> {
        self.since_when(address).map(|(customer, _)| customer)
    }

    /// The same, and since when it has it.
    pub(crate) fn since_when(self, address: IpAddr) -> Option<Owner<'a>> {
        match self.compute.holder_of_address(canonical(address)) {
            Some(holder) => Some(holder).filter(|(customer, _)| *customer != SYSTEM),
            None => self.endpoints.of(address).and_then(|endpoint| self.of_endpoint(endpoint)),
        }
    }

    /// The systems of the partitions that are meant.
    pub fn systems(self, is_meant: impl Fn(&str) -> bool) -> Systems {
        let own = self.all().filter(|(_, (customer, _))| is_meant(customer));
        Systems(own.map(|(range, (_, since))| (range, since)).collect())
    }

    /// The names of their systems, and no others.
    pub fn endpoints(self, is_meant: impl Fn(&str) -> bool) -> Endpoints {
        self.endpoints.only(|network, endpoint| {
            let is_single = network.prefix_len() == network.max_prefix_len();
            let holder = self.compute.holder_of_address(network.addr()).filter(|_| is_single);
            holder.or_else(|| self.of_endpoint(endpoint)).is_some_and(|(customer, _)| is_meant(customer))
        })
    }

    /// All addresses of customers, in order.
    pub(crate) fn all(self) -> impl Iterator<Item = (AddressRange, Owner<'a>)> {
        let named = self.endpoints.iter().map(|(network, endpoint)| (network, self.of_endpoint(endpoint)));
        let of_servers = self.compute.held_addresses().map(|(address, holder)| {
            (IpNet::from(address), Some(holder).filter(|(customer, _)| *customer != SYSTEM))
        });
        let mut networks = BTreeMap::from_iter(named);
        networks.extend(of_servers);
        flatten(&networks).into_iter().filter_map(|(range, owner)| Some((range, owner?)))
    }

    fn of_endpoint(self, endpoint: &'a Endpoint) -> Option<Owner<'a>> {
        let customer = endpoint.customer.as_str();
        let since = endpoint.customer_since;
        (customer != SYSTEM && self.accounts.has_customer(customer))
            .then(|| (customer, since.max(self.accounts.customer_since(customer))))
    }
}
