//! The canonical form of addresses, and the addresses that are never blocked.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use log_format::ids::HostId;

/// Prefix length from which an IPv6 network can be inside `::ffff:0:0/96`, the IPv4-mapped
/// addresses.
const MAPPED_PREFIX: u8 = 96;

/// Addresses with a special meaning on every network. A forged packet can carry any of them.
/// Blocking them would be meaningless, or cut the host off from itself (loopback) or from its
/// neighbours and gateway (link-local, multicast and broadcast carry ARP and neighbour discovery).
const SPECIAL_NETWORKS: [(IpNet, NeverBlocked); 9] = [
    (v4([0, 0, 0, 0], 8), NeverBlocked::Unspecified),
    (v4([127, 0, 0, 0], 8), NeverBlocked::Loopback),
    (v4([169, 254, 0, 0], 16), NeverBlocked::LinkLocal),
    (v4([224, 0, 0, 0], 4), NeverBlocked::Multicast),
    (v4([255, 255, 255, 255], 32), NeverBlocked::Broadcast),
    (v6([0, 0, 0, 0, 0, 0, 0, 0], 128), NeverBlocked::Unspecified),
    (v6([0, 0, 0, 0, 0, 0, 0, 1], 128), NeverBlocked::Loopback),
    (
        v6([0xfe80, 0, 0, 0, 0, 0, 0, 0], 10),
        NeverBlocked::LinkLocal,
    ),
    (
        v6([0xff00, 0, 0, 0, 0, 0, 0, 0], 8),
        NeverBlocked::Multicast,
    ),
];

/// Why an address is never blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NeverBlocked {
    /// The host itself.
    Loopback,
    /// Not a valid address.
    Unspecified,
    /// Many hosts at once.
    Multicast,
    /// Every host of the network.
    Broadcast,
    /// A neighbour on the same link, often the gateway.
    LinkLocal,
    /// A host of this cluster.
    Host(HostId),
}

impl fmt::Display for NeverBlocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Loopback => f.write_str("a loopback address"),
            Self::Unspecified => f.write_str("an unspecified address"),
            Self::Multicast => f.write_str("a multicast address"),
            Self::Broadcast => f.write_str("a broadcast address"),
            Self::LinkLocal => f.write_str("a link-local address"),
            Self::Host(host) => write!(f, "an address of host {host}"),
        }
    }
}

/// The canonical form of an address in the log, the models and the kernel: IPv4-mapped IPv6 becomes
/// IPv4.
pub fn canonical(address: IpAddr) -> IpAddr {
    address.to_canonical()
}

/// The canonical form of a network: host bits zero, IPv4-mapped IPv6 as IPv4.
pub fn canonical_network(network: IpNet) -> IpNet {
    let network = network.trunc();
    match (
        network.addr().to_canonical(),
        network.prefix_len().checked_sub(MAPPED_PREFIX),
    ) {
        (IpAddr::V4(address), Some(length)) if matches!(network, IpNet::V6(_)) => {
            Ipv4Net::new(address, length).map_or(network, IpNet::V4)
        }
        _ => network,
    }
}

/// Formats a network. A single address is written without its prefix length.
pub(crate) fn format_network(network: &IpNet) -> String {
    if network.prefix_len() == network.max_prefix_len() {
        network.addr().to_string()
    } else {
        network.to_string()
    }
}

/// The special meaning of an address, if it has one.
pub(crate) fn special_meaning(address: IpAddr) -> Option<NeverBlocked> {
    SPECIAL_NETWORKS
        .iter()
        .find(|(network, _)| network.contains(&address))
        .map(|(_, why)| *why)
}

/// The special meaning of some address of a network, if there is one.
pub(crate) fn special_meaning_within(network: &IpNet) -> Option<NeverBlocked> {
    SPECIAL_NETWORKS
        .iter()
        .find(|(special, _)| special.contains(network) || network.contains(special))
        .map(|(_, why)| *why)
}

const fn v4(octets: [u8; 4], length: u8) -> IpNet {
    let [a, b, c, d] = octets;
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(a, b, c, d), length))
}

const fn v6(segments: [u16; 8], length: u8) -> IpNet {
    let [a, b, c, d, e, f, g, h] = segments;
    IpNet::V6(Ipv6Net::new_assert(
        Ipv6Addr::new(a, b, c, d, e, f, g, h),
        length,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn mapped_addresses_become_ipv4() {
        assert_eq!(canonical(address("::ffff:192.0.2.1")), address("192.0.2.1"));
        assert_eq!(canonical(address("2001:db8::1")), address("2001:db8::1"));
    }

    #[test]
    fn mapped_networks_become_ipv4_and_lose_their_host_bits() {
        for (given, expected) in [
            ("::ffff:192.0.2.1/120", "192.0.2.0/24"),
            ("::ffff:192.0.2.1/128", "192.0.2.1/32"),
            ("192.0.2.77/24", "192.0.2.0/24"),
            ("2001:db8::1/32", "2001:db8::/32"),
            ("::/0", "::/0"),
        ] {
            let network: IpNet = given.parse().unwrap();
            assert_eq!(canonical_network(network).to_string(), expected, "{given}");
        }
    }

    #[test]
    fn special_addresses_are_known() {
        for (given, expected) in [
            ("127.8.8.8", Some(NeverBlocked::Loopback)),
            ("0.0.0.0", Some(NeverBlocked::Unspecified)),
            ("169.254.169.254", Some(NeverBlocked::LinkLocal)),
            ("239.1.1.1", Some(NeverBlocked::Multicast)),
            ("255.255.255.255", Some(NeverBlocked::Broadcast)),
            ("::", Some(NeverBlocked::Unspecified)),
            ("::1", Some(NeverBlocked::Loopback)),
            ("fe80::1", Some(NeverBlocked::LinkLocal)),
            ("ff02::1", Some(NeverBlocked::Multicast)),
            ("10.0.0.1", None),
            ("2001:db8::1", None),
        ] {
            assert_eq!(special_meaning(address(given)), expected, "{given}");
        }
    }

    #[test]
    fn a_network_that_holds_a_special_address_is_found() {
        let within = |text: &str| special_meaning_within(&text.parse().unwrap());
        assert_eq!(within("127.0.0.1/32"), Some(NeverBlocked::Loopback));
        assert_eq!(within("168.0.0.0/7"), Some(NeverBlocked::LinkLocal));
        assert_eq!(within("192.0.2.0/24"), None);
    }
}
