//! Flattens nested networks into ranges that do not overlap. Of the networks that contain an
//! address, the smallest one decides.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

/// An inclusive range of addresses of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AddressRange {
    pub first: IpAddr,
    pub last: IpAddr,
}

impl AddressRange {
    pub fn contains(&self, address: IpAddr) -> bool {
        (self.first..=self.last).contains(&address)
    }
}

/// The ranges of these networks in order, each with the value of the smallest network around it.
pub(crate) fn flatten<T: Copy>(networks: &BTreeMap<IpNet, T>) -> Vec<(AddressRange, T)> {
    let mut ranges = Vec::new();
    // The networks that contain the current one, and the first address that is in no range yet.
    let mut enclosing: Vec<(IpNet, T)> = Vec::new();
    let mut next: Option<IpAddr> = None;
    let mut push = |first: Option<IpAddr>, last: Option<IpAddr>, value: T| {
        let range = first
            .zip(last)
            .map(|(first, last)| AddressRange { first, last });
        ranges.extend(
            range
                .filter(|range| range.first <= range.last)
                .map(|range| (range, value)),
        );
    };
    for entry in networks.iter().map(Some).chain([None]) {
        let is_inside = |outer: &IpNet| entry.is_some_and(|(network, _)| outer.contains(network));
        while let Some((outer, value)) = enclosing.pop_if(|(outer, _)| !is_inside(outer)) {
            push(next, Some(outer.broadcast()), value);
            next = offset_address(outer.broadcast(), 1);
        }
        let Some((network, value)) = entry else { break };
        if let Some((_, outer)) = enclosing.last() {
            push(next, offset_address(network.network(), -1), *outer);
        }
        next = Some(network.network());
        enclosing.push((*network, *value));
    }
    ranges
}

/// The address at this offset; `None` beyond the ends of its family.
fn offset_address(address: IpAddr, offset: i8) -> Option<IpAddr> {
    Some(match address {
        IpAddr::V4(v4) => {
            Ipv4Addr::from_bits(v4.to_bits().checked_add_signed(offset.into())?).into()
        }
        IpAddr::V6(v6) => {
            Ipv6Addr::from_bits(v6.to_bits().checked_add_signed(offset.into())?).into()
        }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_address_is_in_one_range_with_the_value_of_its_smallest_network(
            given in prop::collection::vec((any::<bool>(), any::<u8>(), 24_u8..=32), 0..12),
        ) {
            let address = |is_top, last| IpAddr::from(if is_top { [255, 255, 255, last] } else { [0, 0, 0, last] });
            let networks: BTreeMap<IpNet, usize> = given
                .iter()
                .enumerate()
                .map(|(value, (is_top, last, length))| {
                    (IpNet::new(address(*is_top, *last), *length).unwrap().trunc(), value)
                })
                .collect();
            let ranges = flatten(&networks);
            for address in (0..=u8::MAX).flat_map(|last| [address(false, last), address(true, last)]) {
                let around = networks.iter().filter(|(network, _)| network.contains(&address));
                let wanted = around.max_by_key(|(network, _)| network.prefix_len()).map(|(_, value)| *value);
                let found = ranges.iter().filter(|(range, _)| range.contains(address)).map(|(_, value)| *value);
                prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(wanted), "{}", address);
            }
        }
    }
}
