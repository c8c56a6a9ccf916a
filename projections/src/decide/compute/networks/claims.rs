//! The addresses that a server reserves besides those of its NICs: its additional allowed
//! addresses, and former ones that it may still be using. No other server gets one, unless the
//! provider shares it.

use ipnet::IpNet;
use log_format::event::{AllowedAddress, AllowedAddresses, Condition, ServerOption, ServerSpec};

use crate::decide::Refused;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::{Compute, Server};

/// The most former addresses that stay reserved for one server.
const MAX_FORMER_ADDRESSES: usize = 256;

fn overlap(one: AllowedAddress, other: AllowedAddress) -> bool {
    match (one, other) {
        (AllowedAddress::Range(one), AllowedAddress::Range(other)) => {
            one.contains(&other) || other.contains(&one)
        }
        _ => one == other,
    }
}

fn ip_addresses(spec: &ServerSpec) -> impl Iterator<Item = AllowedAddress> {
    spec.addresses()
        .map(|address| AllowedAddress::Range(address.address.into()))
}

impl Server {
    /// Remembers the addresses that the new settings lack, until the host has applied them. Call
    /// this before the server gets these settings.
    pub(in crate::decide::compute) fn remember_former_addresses(&mut self, after: &ServerSpec) {
        let all_addresses = |spec: &ServerSpec| {
            Vec::from_iter(ip_addresses(spec).chain(spec.allowed_addresses().iter().copied()))
        };
        let new_addresses = all_addresses(after);
        let former = &mut self.former_addresses;
        if self.is_on || !matches!(self.condition.0, Condition::Stopped(_)) {
            former.extend(all_addresses(&self.profile));
        }
        former.retain(|address| !new_addresses.contains(address));
        former.drain(..former.len().saturating_sub(MAX_FORMER_ADDRESSES));
    }
}

impl Compute {
    /// A server's allowed addresses, and former ones that it may still be using. A range that
    /// covers a whole network is left out: it only lets a router forward, and reserves nothing.
    pub(in crate::decide::compute) fn further_addresses<'a>(
        &'a self,
        server: &'a Server,
    ) -> impl Iterator<Item = AllowedAddress> {
        let addresses = server
            .profile
            .allowed_addresses()
            .iter()
            .chain(&server.former_addresses)
            .copied();
        #[cfg(bug = "allowed_address_given_away")]
        let addresses = addresses.take(
            if log_format::planted::is_on("allowed_address_given_away") {
                0
            } else {
                usize::MAX
            },
        );
        addresses.filter(|address| !self.covers_a_network(*address))
    }

    fn covers_a_network(&self, address: AllowedAddress) -> bool {
        matches!(address, AllowedAddress::Range(range) if self.networks().any(|network| range.contains(&network.range)))
    }

    /// The allowed and former addresses of all servers within a network's range.
    pub(super) fn extra_reserved_ranges_in(&self, network: IpNet) -> Vec<IpNet> {
        let addresses = self
            .servers()
            .flat_map(|server| self.further_addresses(server));
        let ranges = addresses.filter_map(|address| {
            if let AllowedAddress::Range(range) = address {
                Some(range)
            } else {
                None
            }
        });
        IpNet::aggregate(&ranges.filter(|range| network.contains(range)).collect())
    }

    /// A server that holds an address or a part of a range, apart from the one with this name.
    pub(super) fn other_holder(&self, address: AllowedAddress, name: &str) -> Option<&Server> {
        if self.covers_a_network(address) {
            return None;
        }
        let mut others = self.servers().filter(|server| server.profile.name != name);
        others.find(|server| {
            let macs = server
                .profile
                .nics
                .iter()
                .map(|nic| AllowedAddress::Mac(nic.mac));
            ip_addresses(&server.profile)
                .chain(macs)
                .chain(self.further_addresses(server))
                .any(|allowed_address| overlap(allowed_address, address))
        })
    }

    /// Removes from a copy's settings the allowed addresses that another server has.
    pub(in crate::decide::compute) fn drop_held_addresses(&self, spec: &mut ServerSpec) {
        let mut allowed = spec.allowed_addresses().to_vec();
        allowed.retain(|address| self.other_holder(*address, &spec.name).is_none());
        spec.set(ServerOption::AllowedAddresses(AllowedAddresses(allowed)));
    }
}

impl Rules<'_> {
    /// Refuses to let a customer's server share a newly allowed address with another one. `before`
    /// has the server's settings until now, unless it is new.
    pub(in crate::decide::compute) fn check_allowed_addresses(
        &self,
        before: Option<&ServerSpec>,
        after: &ServerSpec,
    ) -> Result<(), Refused> {
        if self.is_provider() {
            return Ok(());
        }
        let is_new = |address: &&AllowedAddress| {
            before.is_none_or(|spec| !spec.allowed_addresses().contains(address))
        };
        let mut added_addresses = after.allowed_addresses().iter().filter(is_new);
        let name = &before.unwrap_or(after).name;
        let shared = added_addresses
            .find_map(|address| Some((address, self.compute.other_holder(*address, name)?)));
        shared.map_or(Ok(()), |(address, holder)| {
            let holder = self.describe_server_for_caller(holder);
            let detail =
                format!("{address} is in use by {holder}; only the provider can share an address");
            Err(Refused::conflict("address_in_use", detail))
        })
    }
}
