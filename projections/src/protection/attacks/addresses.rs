//! The distinct addresses of a segment in order, so that each network is one range.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::codes::to_u16;
use super::column::Dictionary;
use crate::common::TextFilter;

/// The sorted addresses. IPv4 addresses come first, and take four bytes each.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Addresses {
    #[serde(with = "super::packed")]
    v4: Vec<u32>,
    #[serde(with = "super::packed")]
    v6: Vec<u128>,
}

impl Dictionary for Addresses {
    type Item<'a> = IpAddr;

    fn of<'a>(items: &[IpAddr]) -> Self
    where
        Self: 'a,
    {
        let mut addresses = Self::default();
        for item in items {
            match item {
                IpAddr::V4(address) => addresses.v4.push(address.to_bits()),
                IpAddr::V6(address) => addresses.v6.push(address.to_bits()),
            }
        }
        addresses.v4.shrink_to_fit();
        addresses.v6.shrink_to_fit();
        addresses
    }

    #[inline]
    fn item(&self, code: usize) -> Option<IpAddr> {
        if let Some(address) = self.v4.get(code) {
            return Some(Ipv4Addr::from_bits(*address).into());
        }
        let address = self.v6.get(code.checked_sub(self.v4.len())?)?;
        Some(Ipv6Addr::from_bits(*address).into())
    }

    fn bytes(&self) -> usize {
        size_of_val(self.v4.as_slice()) + size_of_val(self.v6.as_slice())
    }
}

impl Addresses {
    /// Indexes of the matching addresses.
    pub(super) fn codes_matching(&self, filter: &TextFilter) -> Vec<u16> {
        let v4_count = self.v4.len();
        let indexes = match filter.network() {
            Some(IpNet::V4(network)) => {
                let first = network.network().to_bits();
                let last = network.broadcast().to_bits();
                let end = self.v4.partition_point(|address| *address <= last);
                self.v4.partition_point(|address| *address < first)..end
            }
            Some(IpNet::V6(network)) => {
                let first = network.network().to_bits();
                let last = network.broadcast().to_bits();
                let end = self.v6.partition_point(|address| *address <= last);
                v4_count + self.v6.partition_point(|address| *address < first)..v4_count + end
            }
            None if !filter.can_be_in_an_address() => return Vec::new(),
            None => {
                let all = 0..v4_count + self.v6.len();
                let fits = |index: &usize| {
                    self.item(*index)
                        .is_some_and(|address| filter.matches_address(address))
                };
                return all.filter(fits).map(to_u16).collect();
            }
        };
        indexes.map(to_u16).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_and_parts_of_addresses_are_found() {
        let addresses = [
            "10.0.0.1",
            "192.0.2.9",
            "192.0.2.77",
            "192.0.3.1",
            "2001:db8::1",
            "2001:db8:1::1",
        ];
        let parsed: Vec<IpAddr> = addresses
            .iter()
            .map(|address| address.parse().unwrap())
            .collect();
        let dictionary = Addresses::of(&parsed);
        for search_text in [
            "192.0.2.0/24",
            "0.0.0.0/0",
            "::/0",
            "2001:db8::/48",
            "0.2.",
            "9",
            "db8",
            "192.0.2.9/32",
            "x",
        ] {
            let filter = TextFilter::new(search_text).unwrap();
            let expected = (0..)
                .zip(&parsed)
                .filter(|(_, address)| filter.matches_address(**address));
            let expected: Vec<u16> = expected.map(|(index, _)| index).collect();
            assert_eq!(
                dictionary.codes_matching(&filter),
                expected,
                "{search_text}"
            );
        }
    }
}
