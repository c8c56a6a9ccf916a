//! The first rules of a port, which are the only ones that the packets of a call pass through.
//!
//! The kernel compares raw fields of up to four bytes without a function call, and masks those of
//! exactly four. A lookup among ranges costs as much as the rest of the filter. So these rules
//! first compare with a few coarse prefixes, which cover all private networks.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;

use super::{anonymous_set, raw_mac};
use crate::network::filter::access::Access;
use crate::network::filter::settings::FilteredNic;

/// The maximum number of addresses per NIC and IP family that get fast-path rules. Packets of
/// further addresses go through the full checks.
const MAX_ADDRESSES: usize = 4;
/// The maximum number of prefixes, and of ports, that are compared one by one instead of being
/// looked up.
const MAX_COMPARISONS: usize = 6;
/// Ports below 1,024 are left to the full checks, since they include the DHCP ports.
const LOW_PORTS: u16 = 0x3ff;
/// Tests that the next header of IPv6 is from 1 to 7 or from 16 to 23. That holds for TCP and UDP,
/// and for neither ICMPv6 nor an extension header.
const NO_EXTENSION: &str = "@nh,32,32 & 0xe800 == 0 @nh,48,8 != 0";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub(super) const BOTH: [Self; 2] = [Self::V4, Self::V6];

    pub(super) fn includes(self, network: IpNet) -> bool {
        network.addr().is_ipv4() == (self == Self::V4)
    }

    /// The names in nftables of the header, and of the set of private networks.
    const fn nft_names(self) -> (&'static str, &'static str) {
        match self {
            Self::V4 => ("ip", "@private4"),
            Self::V6 => ("ip6", "@private6"),
        }
    }

    /// The offsets of source and destination in the header, in bits.
    const fn offsets(self) -> (u32, u32) {
        match self {
            Self::V4 => (96, 128),
            Self::V6 => (64, 192),
        }
    }

    /// Tests whether `field`, which is `saddr` or `daddr`, is in a closed network; `None` if no
    /// network of this family is closed.
    pub(super) fn closed_network_match(self, field: &str, access: &Access<'_>) -> Option<String> {
        access
            .closed_networks()
            .find(|network| self.includes(**network))?;
        let (header, private) = self.nft_names();
        let open = anonymous_set(
            access
                .open
                .iter()
                .filter(|network| self.includes(**network)),
        );
        let not_open = open
            .map(|open| format!("{header} {field} != {open} "))
            .unwrap_or_default();
        Some(format!("{not_open}{header} {field} {private}"))
    }

    /// The coarse prefixes that cover the private networks; `None` if too many are needed. Most new
    /// networks fall into one of them, and so change no rule.
    fn covering_prefixes(self, access: &Access<'_>) -> Option<BTreeSet<IpNet>> {
        let cover = |network: &IpNet| {
            let length = match network.addr() {
                IpAddr::V4(address) if u32::from(address) >> 24 == 10 => 8,
                IpAddr::V4(address) if u32::from(address) >> 24 == 172 => 12,
                IpAddr::V4(_) => 16,
                IpAddr::V6(address) if address.is_unique_local() => 7,
                IpAddr::V6(_) => 32,
            };
            IpNet::new(network.addr(), network.prefix_len().min(length))
                .unwrap_or(*network)
                .trunc()
        };
        let covers: BTreeSet<_> = access
            .private
            .iter()
            .filter(|network| self.includes(**network))
            .map(cover)
            .collect();
        (covers.len() <= MAX_COMPARISONS).then_some(covers)
    }
}

/// The rules that pass a NIC's ordinary packets. Each one tests the frame's MAC address and type
/// last, since that is the most expensive comparison.
pub(super) fn rules_for_sent(nic: &FilteredNic, access: &Access<'_>) -> Vec<String> {
    let high_ports: Vec<_> = access
        .closed_ports()
        .into_iter()
        .filter(|port| *port > LOW_PORTS)
        .collect();
    let mut ports = format!("@th,0,32 & {:#x} != 0", !LOW_PORTS);
    if high_ports.len() <= MAX_COMPARISONS {
        ports.extend(
            high_ports
                .iter()
                .map(|port| format!(" @th,16,16 != {port}")),
        );
    } else {
        ports += " th dport != @watched_ports";
    }
    let mut rules = Vec::new();
    for family in Family::BOTH {
        let (ether_type, protocol) = if family == Family::V4 {
            ("0800", "")
        } else {
            ("86dd", NO_EXTENSION)
        };
        let frame = format!("@ll,48,64 0x{}{ether_type}", raw_mac(nic.mac));
        for network in nic
            .addresses
            .iter()
            .filter(|network| family.includes(**network))
            .take(MAX_ADDRESSES)
        {
            let source = prefix_match(family.offsets().0, "==", network.addr().into());
            for target in open_targets(family, *network, access) {
                rules.push(format!(
                    "{protocol} {source} {target} {ports} {frame} $PASS"
                ));
            }
        }
    }
    rules
}

/// Matches on a packet's destination. Each one proves that the destination is in no closed network.
fn open_targets(family: Family, own_network: IpNet, access: &Access<'_>) -> Vec<String> {
    if family.closed_network_match("daddr", access).is_none() {
        return vec![String::new()];
    }
    let (_, offset) = family.offsets();
    let (header, private) = family.nft_names();
    let outside = |covers: BTreeSet<IpNet>| {
        Vec::from_iter(
            covers
                .into_iter()
                .map(|cover| prefix_match(offset, "!=", cover)),
        )
        .join(" ")
    };
    let mut tests = Vec::from_iter(family.covering_prefixes(access).map(outside));
    tests.extend([
        prefix_match(offset, "==", own_network),
        format!("{header} daddr != {private}"),
    ]);
    tests
}

/// The rules that find the packets from closed networks among those that a guest receives.
pub(super) fn rules_for_received(family: Family, access: &Access<'_>) -> Vec<String> {
    let Some(closed) = family.closed_network_match("saddr", access) else {
        return Vec::new();
    };
    let rule = format!("{closed} jump $ID_called");
    let within = |cover| format!("{} {rule}", prefix_match(family.offsets().0, "==", cover));
    match family.covering_prefixes(access) {
        Some(covers) => covers.into_iter().map(within).collect(),
        None => vec![rule],
    }
}

/// Compares the address at an offset of the IP header with a prefix, four bytes at a time. Even a
/// full mask is written, or `nft` would join the pieces. `!=` suits only a prefix of one piece.
fn prefix_match(offset: u32, operator: &str, prefix: IpNet) -> String {
    let piece = |start: u32| {
        let bits_after = u32::from(prefix.max_prefix_len()) - start - 32;
        let [mask, value] = [prefix.netmask(), prefix.network()]
            .map(|bits| (address_bits(bits) >> bits_after) as u32);
        format!(
            "@nh,{},32 & {mask:#x} {operator} {value:#x}",
            offset + start
        )
    };
    Vec::from_iter((0..u32::from(prefix.prefix_len())).step_by(32).map(piece)).join(" ")
}

pub(super) fn address_bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}
