//! The addresses that a server reserves besides those of its NICs: its additional allowed
//! addresses, and former ones that it may still be using. No other server gets one, unless the
//! provider shares it.

use ipnet::IpNet;
use log_format::event::{AllowedAddress, AllowedAddresses, ServerOption, ServerSpec};

use super::{Networks, Rules};
use crate::common::Refused;
use crate::inventory::{Server, ip_addresses};

fn overlap(one: AllowedAddress, other: AllowedAddress) -> bool {
    match (one, other) {
        (AllowedAddress::Range(one), AllowedAddress::Range(other)) => {
            one.contains(&other) || other.contains(&one)
        }
        _ => one == other,
    }
}

impl<'a> Networks<'a> {
    /// A server's allowed addresses, and former ones that it may still be using. A range that
    /// covers a whole network is left out: it only lets a router forward, and reserves nothing.
    pub(super) fn further_addresses(
        self,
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
        addresses.filter(move |address| !self.covers_a_network(*address))
    }

    fn covers_a_network(self, address: AllowedAddress) -> bool {
        matches!(address, AllowedAddress::Range(range) if self.all().any(|network| range.contains(&network.range)))
    }

    /// The allowed and former addresses of all servers within a network's range.
    pub(super) fn extra_reserved_ranges_in(self, network: IpNet) -> Vec<IpNet> {
        let addresses = self
            .inventory()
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
    pub(super) fn other_holder(self, address: AllowedAddress, name: &str) -> Option<&'a Server> {
        if self.covers_a_network(address) {
            return None;
        }
        let mut others = self
            .inventory()
            .servers()
            .filter(|server| server.profile.name != name);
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
    pub(crate) fn drop_held_addresses(self, spec: &mut ServerSpec) {
        let mut allowed = spec.allowed_addresses().to_vec();
        allowed.retain(|address| self.other_holder(*address, &spec.name).is_none());
        spec.set(ServerOption::AllowedAddresses(AllowedAddresses(allowed)));
    }
}

impl Rules<'_> {
    /// Refuses to let a customer's server share a newly allowed address with another one. `before`
    /// has the server's settings until now, unless it is new.
    pub(crate) fn check_allowed_addresses(
        self,
        before: Option<&ServerSpec>,
        after: &ServerSpec,
    ) -> Result<(), Refused> {
        if self.base.is_provider() {
            return Ok(());
        }
        let is_new = |address: &&AllowedAddress| {
            before.is_none_or(|spec| !spec.allowed_addresses().contains(address))
        };
        let mut added_addresses = after.allowed_addresses().iter().filter(is_new);
        let name = &before.unwrap_or(after).name;
        let shared = added_addresses
            .find_map(|address| Some((address, self.networks().other_holder(*address, name)?)));
        shared.map_or(Ok(()), |(address, holder)| {
            let holder = self.describe_server_for_caller(holder);
            let detail =
                format!("{address} is in use by {holder}; only the provider can share an address");
            Err(Refused::conflict("address_in_use", detail))
        })
    }
}
