//! The parts of the state that the protection reads, and what they say about an address.

use std::net::IpAddr;

use log_format::time::Timestamp;

use super::addresses::{Addresses, DeniedBy};
use super::auth_failures::AuthFailures;
use super::known_sources::KnownSources;
use super::owners::Owners;
use super::precedence::{self, AddressRules, CountryAccess, Verdict};
use crate::access::Accounts;
use crate::cluster::{Hosts, Settings};
use crate::common::{NeverBlocked, canonical, special_meaning};
use crate::customers::Customers;
use crate::inventory::Endpoints;
use crate::lists::Feeds;
use crate::networks::Networks;

/// Answers questions from the protection's state, and from the subjects that it builds on.
///
/// Functions take it by reference, since a plan passes it on for each of a million blocks.
#[derive(Debug, Clone, Copy)]
pub struct Protection<'a> {
    pub(crate) addresses: &'a Addresses,
    pub(crate) auth_failures: &'a AuthFailures,
    pub(crate) settings: &'a Settings,
    pub(crate) known_sources: &'a KnownSources,
    pub(crate) feeds: &'a Feeds,
    pub(crate) hosts: &'a Hosts,
    pub(crate) endpoints: &'a Endpoints,
    pub(crate) accounts: &'a Accounts,
    pub(crate) customers: Customers<'a>,
}

impl<'a> Protection<'a> {
    pub(crate) fn networks(&self) -> Networks<'a> {
        self.customers.networks()
    }

    /// The customer that owns each telephone system.
    pub const fn owners(&self) -> Owners<'a> {
        Owners {
            customers: self.customers,
            endpoints: self.endpoints,
            accounts: self.accounts,
        }
    }

    /// What applies to an address now. A block of a single port does not count.
    pub fn verdict(&self, address: IpAddr, now: Timestamp) -> Verdict {
        precedence::verdict(&self.address_rules(address, None, now))
    }

    /// All rules about an address, and about one of its ports if `port` is set.
    pub fn address_rules(
        &self,
        address: IpAddr,
        port: Option<u16>,
        now: Timestamp,
    ) -> AddressRules {
        let address = canonical(address);
        let owner = self.hosts.owner(address).map(NeverBlocked::Host);
        #[cfg(bug = "untouchable_blocked")]
        let owner = if log_format::planted::is_on("untouchable_blocked") {
            None
        } else {
            owner
        };
        let never_blocked = special_meaning(address).or(owner);
        if never_blocked.is_some() {
            return AddressRules {
                never: never_blocked,
                ..AddressRules::default()
            };
        }
        let allowed = self.addresses.allowance(address, now);
        #[cfg(bug = "allowance_ignored")]
        let allowed = if log_format::planted::is_on("allowance_ignored") {
            None
        } else {
            allowed
        };
        AddressRules {
            never: never_blocked,
            allowed,
            denied: self.addresses.denial(address, DeniedBy::Person, now),
            ports: self.addresses.blocks.blocked_ports(address, port, now),
            block: self.addresses.blocks.held(address, now),
            permanent: self
                .addresses
                .denial(address, DeniedBy::Threshold, now)
                .map(|(network, _)| network),
            feeds: None,
            country_access: CountryAccess::Open,
            is_known_source: self.known_sources.has(address, now),
            is_known_here: false,
        }
    }
}
