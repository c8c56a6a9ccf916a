//! Combines feeds: an address is blocked if enough of them list it.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::FeedEntries;
use super::named::{MAX_ADDRESSES, MAX_NETWORKS};

/// A range of addresses as numbers, first and last included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Span {
    pub first: u128,
    pub last: u128,
}

/// The addresses that feeds block, sorted and without overlaps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// Single IPv4 addresses.
    pub v4: Vec<u32>,
    /// Single IPv6 addresses.
    pub v6: Vec<u128>,
    pub spans_v4: Vec<Span>,
    pub spans_v6: Vec<Span>,
    /// The number of addresses and ranges that exceeded the limits.
    pub left_out: usize,
}

impl Dropped {
    /// Whether an address is blocked.
    pub fn contains(&self, address: IpAddr) -> bool {
        let (is_single, spans, number) = match address.to_canonical() {
            IpAddr::V4(address) => {
                let number = address.to_bits();
                (
                    self.v4.binary_search(&number).is_ok(),
                    &self.spans_v4,
                    u128::from(number),
                )
            }
            IpAddr::V6(address) => {
                let number = address.to_bits();
                (
                    self.v6.binary_search(&number).is_ok(),
                    &self.spans_v6,
                    number,
                )
            }
        };
        is_single
            || spans
                .iter()
                .any(|span| (span.first..=span.last).contains(&number))
    }
}

/// The addresses that at least `quorum` feeds list, alone or within a network.
pub fn union<'a>(feeds: impl Iterator<Item = &'a FeedEntries> + Clone, quorum: usize) -> Dropped {
    let networks = || feeds.clone().flat_map(|feed| &feed.networks);
    let depths_v4 = Depths::of(networks().filter(|network| matches!(network, IpNet::V4(_))));
    let depths_v6 = Depths::of(networks().filter(|network| matches!(network, IpNet::V6(_))));
    let mut dropped = Dropped {
        v4: singles(
            feeds.clone().map(|feed| feed.v4.as_slice()),
            &depths_v4,
            quorum,
        ),
        v6: singles(feeds.map(|feed| feed.v6.as_slice()), &depths_v6, quorum),
        spans_v4: depths_v4.spans(quorum),
        spans_v6: depths_v6.spans(quorum),
        left_out: 0,
    };
    let Dropped {
        v4,
        v6,
        spans_v4,
        spans_v6,
        left_out,
    } = &mut dropped;
    *left_out = truncate_counting(v4, MAX_ADDRESSES)
        + truncate_counting(v6, MAX_ADDRESSES)
        + truncate_counting(spans_v4, MAX_NETWORKS)
        + truncate_counting(spans_v6, MAX_NETWORKS);
    dropped
}

/// Shortens a list; returns how many items were cut.
fn truncate_counting<T>(list: &mut Vec<T>, max_length: usize) -> usize {
    let excess = list.len().saturating_sub(max_length);
    list.truncate(max_length);
    excess
}

/// Single addresses that enough feeds list, outside of all spans.
fn singles<'a, N: Copy + Ord + Into<u128> + 'a>(
    feeds: impl Iterator<Item = &'a [N]>,
    depths: &Depths,
    quorum: usize,
) -> Vec<N> {
    let mut addresses: Vec<N> = Vec::new();
    for feed in feeds {
        addresses.extend_from_slice(feed);
    }
    addresses.sort_unstable();
    let mut steps = depths.0.iter().peekable();
    let mut depth = 0;
    let mut blocked = Vec::new();
    for occurrences in addresses.chunk_by(|one, other| one == other) {
        let Some(address) = occurrences.first().copied() else {
            continue;
        };
        while let Some((_, next)) = steps.next_if(|(from, _)| **from <= address.into()) {
            depth = *next;
        }
        if depth < quorum && quorum <= depth + occurrences.len() {
            blocked.push(address);
        }
    }
    blocked
}

/// For each start of a range, how many feeds' networks cover it.
struct Depths(BTreeMap<u128, usize>);

impl Depths {
    fn of<'a>(networks: impl Iterator<Item = &'a IpNet>) -> Self {
        let mut changes: BTreeMap<u128, (usize, usize)> = BTreeMap::new();
        for network in networks {
            changes
                .entry(address_as_number(network.network()))
                .or_default()
                .0 += 1;
            changes
                .entry(address_as_number(network.broadcast()).saturating_add(1))
                .or_default()
                .1 += 1;
        }
        let mut depth = 0_usize;
        let depths = changes.into_iter().map(|(from, (begun, ended))| {
            depth = (depth + begun).saturating_sub(ended);
            (from, depth)
        });
        Self(depths.collect())
    }

    fn spans(&self, quorum: usize) -> Vec<Span> {
        let mut spans = Vec::new();
        let mut span_start = None;
        for (from, depth) in &self.0 {
            match (span_start, quorum <= *depth) {
                (None, true) => span_start = Some(*from),
                (Some(first), false) => {
                    spans.push(Span {
                        first,
                        last: from.saturating_sub(1),
                    });
                    span_start = None;
                }
                (None, false) | (Some(_), true) => {}
            }
        }
        spans
    }
}

fn address_as_number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(Ipv4Addr::to_bits(address)),
        IpAddr::V6(address) => Ipv6Addr::to_bits(address),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::read;
    use super::*;

    fn feed(networks: &[(u8, u8)]) -> FeedEntries {
        let file: String = networks
            .iter()
            .map(|(last, length)| format!("198.51.100.{last}/{length}\n"))
            .collect();
        read(file.as_bytes(), &[])
            .map(|read| read.named)
            .unwrap_or_default()
    }

    #[test]
    fn a_million_single_addresses_stay_single() {
        let named = feed(&[(4, 32), (5, 32), (6, 32), (8, 31)]);
        let dropped = union([&named].into_iter(), 1);
        assert_eq!((dropped.v4.len(), dropped.spans_v4.len()), (3, 1));
    }

    proptest! {
        #[test]
        fn an_address_is_blocked_if_enough_feeds_list_it(
            feeds in prop::collection::vec(prop::collection::vec((any::<u8>(), 24..=32_u8), 0..12), 1..5),
            quorum in 1..4_usize,
        ) {
            let feeds: Vec<FeedEntries> = feeds.iter().map(|feed| self::feed(feed)).collect();
            let dropped = union(feeds.iter(), quorum);
            for last in 0..=255_u8 {
                let address = IpAddr::from([198, 51, 100, last]);
                let naming = feeds.iter().filter(|feed| feed.entry_for(address).is_some()).count();
                prop_assert_eq!(dropped.contains(address), quorum <= naming, "{} is named by {}", address, naming);
                let number = address_as_number(address);
                let spans = dropped.spans_v4.iter().filter(|span| (span.first..=span.last).contains(&number)).count();
                let singles = dropped.v4.iter().filter(|single| u128::from(**single) == number).count();
                prop_assert!(spans + singles <= 1, "the kernel takes nothing twice");
            }
        }
    }
}
