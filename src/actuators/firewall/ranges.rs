//! Networks as the kernel's interval sets hold them: ranges that neither overlap nor touch.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net};
use projections::lists::feeds::Span;

use super::sets::Family;

/// Leading bits of an IPv4 address inside IPv6.
const MAPPED_PREFIX: u8 = 96;

/// A range of addresses of one family, both ends included; or one address, or one port of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Range {
    /// The lowest address as a number.
    pub(super) first: u128,
    /// The highest address as a number.
    pub(super) last: u128,
    /// The port, in sets of ports; elsewhere 0.
    pub(super) port: u16,
    /// The destination as a number, in sets of pairs; elsewhere 0.
    pub(super) to: u128,
}

/// An element of a set that holds single addresses, ports or pairs instead of ranges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Single {
    /// The address as a number.
    pub(super) at: u128,
    /// The port, in sets of ports; elsewhere 0.
    pub(super) port: u16,
    /// The destination as a number, in sets of pairs; elsewhere 0.
    pub(super) to: u128,
}

impl Single {
    /// One port of an address.
    pub(super) fn new(address: IpAddr, port: u16) -> Self {
        Self {
            at: address_to_number(address),
            port,
            to: 0,
        }
    }

    /// This element, restricted to one destination.
    pub(super) fn to(self, destination: IpAddr) -> Self {
        Self {
            to: address_to_number(destination),
            ..self
        }
    }
}

impl From<Single> for Range {
    fn from(Single { at, port, to }: Single) -> Self {
        Self {
            first: at,
            last: at,
            port,
            to,
        }
    }
}

/// One end of a range, as the kernel stores it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RangeEnd {
    /// The address.
    pub(super) at: u128,
    /// Which end. At the same address an end comes before a beginning.
    pub(super) side: Side,
}

/// Which end of a range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    /// The first address that is no longer inside.
    Closing,
    /// The first address inside.
    Opening,
}

impl Range {
    /// The range of a network.
    fn of(net: &IpNet) -> Self {
        Self::between(
            address_to_number(net.network()),
            address_to_number(net.broadcast()),
        )
    }

    /// The addresses between two of one family, both included.
    pub(super) fn spanning(first: IpAddr, last: IpAddr) -> Self {
        Self::between(address_to_number(first), address_to_number(last))
    }

    /// The range between two addresses that are given as numbers, both included.
    pub(super) const fn between(first: u128, last: u128) -> Self {
        Self {
            first,
            last,
            port: 0,
            to: 0,
        }
    }

    /// The range of one address.
    pub(super) fn single(address: IpAddr) -> Self {
        Single::new(address, 0).into()
    }

    /// Converts a range of one address into a single element.
    pub(super) const fn to_single(self) -> Single {
        Single {
            at: self.first,
            port: self.port,
            to: self.to,
        }
    }

    /// The ends, opening first. A range up to the family's last address has no closing end.
    pub(super) fn ends(self, family: Family) -> impl Iterator<Item = RangeEnd> {
        let opening = RangeEnd {
            at: self.first,
            side: Side::Opening,
        };
        let closing = (self.last < family.last()).then(|| RangeEnd {
            at: self.last.saturating_add(1),
            side: Side::Closing,
        });
        std::iter::once(opening).chain(closing)
    }
}

/// An address as a number.
fn address_to_number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(v4) => u128::from(v4.to_bits()),
        IpAddr::V6(v6) => v6.to_bits(),
    }
}

/// Converts a number to an address. For IPv4, larger numbers saturate at the last address.
pub(super) fn number_to_address(family: Family, number: u128) -> IpAddr {
    match family {
        Family::V4 => Ipv4Addr::from_bits(u32::try_from(number).unwrap_or(u32::MAX)).into(),
        Family::V6 => Ipv6Addr::from_bits(number).into(),
    }
}

/// The canonical form of a network: IPv4-mapped addresses become IPv4, and host bits are cleared.
pub(super) fn canonical(net: IpNet) -> IpNet {
    let net = net.trunc();
    let IpNet::V6(v6) = net else { return net };
    let (Some(inner), Some(prefix)) = (
        v6.network().to_ipv4_mapped(),
        v6.prefix_len().checked_sub(MAPPED_PREFIX),
    ) else {
        return net;
    };
    Ipv4Net::new(inner, prefix).map_or(net, IpNet::V4)
}

/// The address of a network that contains only one; otherwise `None`.
pub(super) fn single(net: &IpNet) -> Option<IpAddr> {
    (net.prefix_len() == net.max_prefix_len()).then(|| net.addr())
}

/// The family of a network.
pub(super) fn family(net: &IpNet) -> Family {
    Family::of(net.addr())
}

/// Ranges of one family that neither overlap nor touch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Ranges {
    /// Maps the first address of each range to its last.
    last: BTreeMap<u128, u128>,
}

impl Ranges {
    pub(super) fn insert(&mut self, net: &IpNet) {
        self.insert_range(Range::of(net));
    }

    pub(super) fn insert_range(&mut self, mut merged: Range) {
        while let Some(neighbour) = self.highest_starting_at_or_below(merged.last.saturating_add(1))
            && merged.first <= neighbour.last.saturating_add(1)
        {
            self.last.remove(&neighbour.first);
            merged.first = merged.first.min(neighbour.first);
            merged.last = merged.last.max(neighbour.last);
        }
        self.last.insert(merged.first, merged.last);
    }

    /// The ranges of a feed, which neither overlap nor touch already.
    pub(super) fn of_spans(spans: &[Span]) -> Self {
        Self {
            last: spans.iter().map(|span| (span.first, span.last)).collect(),
        }
    }

    /// Removes a network's addresses from the ranges.
    pub(super) fn remove(&mut self, net: &IpNet) {
        let hole = Range::of(net);
        while let Some(overlapping) = self.highest_starting_at_or_below(hole.last)
            && hole.first <= overlapping.last
        {
            self.last.remove(&overlapping.first);
            if overlapping.first < hole.first {
                self.last
                    .insert(overlapping.first, hole.first.saturating_sub(1));
            }
            if hole.last < overlapping.last {
                self.last
                    .insert(hole.last.saturating_add(1), overlapping.last);
            }
        }
    }

    /// Whether one of the ranges contains the address.
    pub(super) fn hold(&self, address: IpAddr) -> bool {
        let number = address_to_number(address);
        self.highest_starting_at_or_below(number)
            .is_some_and(|range| number <= range.last)
    }

    /// The ranges in order.
    pub(super) fn iter(&self) -> impl Iterator<Item = Range> {
        self.last
            .iter()
            .map(|(&first, &last)| Range::between(first, last))
    }

    /// The highest range that begins at or below a number.
    fn highest_starting_at_or_below(&self, number: u128) -> Option<Range> {
        let (&first, &last) = self.last.range(..=number).next_back()?;
        Some(Range::between(first, last))
    }
}

/// The ranges that the ends of a set enclose, in any order. A closing end without a beginning is
/// ignored, and a beginning without a closing end reaches to the next beginning or the family's
/// last address.
pub(super) fn ranges_from_ends(mut ends: Vec<RangeEnd>, family: Family) -> BTreeSet<Range> {
    ends.sort();
    let mut ranges = BTreeSet::new();
    let mut open: Option<u128> = None;
    for end in ends {
        if let Some(first) = open
            && first < end.at
        {
            ranges.insert(Range::between(first, end.at.saturating_sub(1)));
        }
        open = match end.side {
            Side::Opening => Some(end.at),
            Side::Closing => None,
        };
    }
    ranges.extend(open.map(|first| Range::between(first, family.last())));
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nets(text: &str) -> Vec<IpNet> {
        text.split_whitespace()
            .map(|net| net.parse().unwrap())
            .collect()
    }

    fn v4(first: &str, last: &str) -> Range {
        Range::between(
            address_to_number(first.parse().unwrap()),
            address_to_number(last.parse().unwrap()),
        )
    }

    fn ranges(text: &str) -> Ranges {
        let mut ranges = Ranges::default();
        for net in nets(text) {
            ranges.insert(&net);
        }
        ranges
    }

    #[test]
    fn networks_that_overlap_or_touch_become_one_range() {
        let ranges = ranges("10.1.0.0/16 11.0.0.0/8 10.0.0.0/8 192.0.2.0/25 10.2.0.0/16");
        let expected = [
            v4("10.0.0.0", "11.255.255.255"),
            v4("192.0.2.0", "192.0.2.127"),
        ];
        assert!(ranges.iter().eq(expected), "{ranges:?}");
    }

    #[test]
    fn what_is_taken_out_leaves_the_rest() {
        let mut ranges = ranges("10.0.0.0/8 12.0.0.0/8 ");
        ranges.remove(&"10.1.0.0/16".parse().unwrap());
        ranges.remove(&"12.0.0.0/9".parse().unwrap());
        ranges.remove(&"11.0.0.0/8".parse().unwrap());
        let expected = [
            v4("10.0.0.0", "10.0.255.255"),
            v4("10.2.0.0", "10.255.255.255"),
            v4("12.128.0.0", "12.255.255.255"),
        ];
        assert!(ranges.iter().eq(expected), "{ranges:?}");
        ranges.remove(&"0.0.0.0/0".parse().unwrap());
        assert_eq!(ranges, Ranges::default());
    }

    #[test]
    fn ends_enclose_what_they_came_from() {
        for text in [
            "0.0.0.0/0",
            "10.0.0.0/8 12.0.0.0/8 12.0.0.0/9",
            "255.0.0.0/8 0.0.0.0/8",
            "",
        ] {
            let ranges = ranges(text);
            let ends = ranges
                .iter()
                .flat_map(|range| range.ends(Family::V4))
                .collect();
            assert!(
                ranges.iter().eq(ranges_from_ends(ends, Family::V4)),
                "{text}"
            );
        }
        let all = ranges("::/0");
        assert_eq!(
            all.iter().flat_map(|range| range.ends(Family::V6)).count(),
            1
        );
    }

    #[test]
    fn a_closing_end_alone_says_nothing() {
        let ends = vec![RangeEnd {
            at: 0,
            side: Side::Closing,
        }];
        assert!(ranges_from_ends(ends, Family::V4).is_empty());
    }

    #[test]
    fn ranges_that_touch_in_the_kernel_stay_two() {
        let touching = [v4("10.0.0.0", "10.0.0.255"), v4("10.0.1.0", "10.0.1.255")];
        let ends = touching
            .iter()
            .flat_map(|range| range.ends(Family::V4))
            .collect();
        assert_eq!(ranges_from_ends(ends, Family::V4), BTreeSet::from(touching));
    }

    #[test]
    fn holding_is_exact_at_both_ends() {
        let ranges = ranges("10.0.0.0/8 192.0.2.7/32");
        let held = |text: &str| ranges.hold(text.parse().unwrap());
        assert!(held("10.0.0.0") && held("10.255.255.255") && held("192.0.2.7"));
        assert!(
            !held("9.255.255.255") && !held("11.0.0.0") && !held("192.0.2.6") && !held("192.0.2.8")
        );
    }

    #[test]
    fn hidden_ipv4_networks_come_out() {
        let canonical = |text: &str| canonical(text.parse().unwrap()).to_string();
        assert_eq!(canonical("::ffff:10.1.2.3/104"), "10.0.0.0/8");
        assert_eq!(canonical("::ffff:10.1.2.3/128"), "10.1.2.3/32");
        assert_eq!(canonical("::ffff:0:0/95"), "::fffe:0:0/95");
        assert_eq!(canonical("10.1.2.3/8"), "10.0.0.0/8");
    }
}
