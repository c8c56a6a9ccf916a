//! The exempt networks, from which a host must never cut itself off: those in its configuration,
//! its gateways and its resolvers.
//!
//! The exemptions are local to this host, and are in none of the cluster's lists. The host's
//! sensors never accuse an exempt address, and its kernel never drops one, whatever the log says.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: reads what the kernel and the resolver's file say, once"
)]

pub(crate) mod hostnames;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use api::ports::ExemptReason;
use ipnet::IpNet;
use projections::common::SHORTEST_V4_PREFIX;

/// The maximum number of gateways and resolvers that are exempted. A host has a few.
const MAX_DISCOVERED: usize = 32;

/// Networks that this host never drops, each with the reason.
pub(crate) type ExemptNetworks = BTreeMap<IpNet, ExemptReason>;

/// The configured networks, and this machine's current gateways and resolvers.
pub(crate) fn exempt_networks(configured: &BTreeSet<IpNet>) -> ExemptNetworks {
    let files = [
        "/proc/net/route",
        "/proc/net/ipv6_route",
        "/etc/resolv.conf",
    ]
    .map(read_lossy);
    let [routes4, routes6, resolver] = &files;
    let discovered = gateways4(routes4)
        .chain(gateways6(routes6))
        .chain(resolvers(resolver))
        .take(MAX_DISCOVERED)
        .map(|address| {
            (
                IpNet::from(projections::common::canonical(address)),
                ExemptReason::System,
            )
        });
    let configured = configured
        .iter()
        .map(|network| (*network, ExemptReason::Configuration));
    discovered.chain(configured).collect()
}

/// Reads a file lossily: invalid UTF-8 in the name of an interface or in a comment must not hide
/// the other lines.
fn read_lossy(path: &str) -> String {
    config::text_file::decode(&std::fs::read(path).unwrap_or_default())
        .text
        .into_owned()
}

/// The exempt networks without their reasons.
pub(crate) fn networks(exempt: &ExemptNetworks) -> BTreeSet<IpNet> {
    exempt.keys().copied().collect()
}

/// Finds the smallest exempt network that contains an address. An exemption for a session is
/// temporary, so any other reason takes precedence.
pub(crate) fn exemption_of(
    exempt: &ExemptNetworks,
    address: IpAddr,
) -> Option<(IpNet, &ExemptReason)> {
    let containing = exempt
        .iter()
        .filter(|(network, _)| network.contains(&address));
    let order = |(network, reason): &(&IpNet, &ExemptReason)| {
        (**reason != ExemptReason::SignIn, network.prefix_len())
    };
    containing
        .max_by_key(order)
        .map(|(network, reason)| (*network, reason))
}

/// The default gateways in `/proc/net/route`, which has hexadecimal numbers in native byte order.
fn gateways4(table: &str) -> impl Iterator<Item = IpAddr> {
    table.lines().skip(1).filter_map(|line| {
        let mut fields = line.split_whitespace().skip(1);
        let destination = fields.next()?;
        let gateway = fields.next()?;
        let gateway = u32::from_str_radix(gateway, 16)
            .ok()
            .filter(|gateway| *gateway != 0)?;
        (destination == "00000000").then(|| IpAddr::V4(Ipv4Addr::from(gateway.to_ne_bytes())))
    })
}

/// Networks that this machine reaches without a gateway, such as those of the guests on its
/// bridges.
pub(crate) fn connected_networks() -> BTreeSet<IpNet> {
    let table = read_lossy("/proc/net/route");
    connected4(&table).take(MAX_DISCOVERED).collect()
}

/// Parses the routes without a gateway from `/proc/net/route`. It reads the destination, the
/// gateway, and the mask in the eighth column.
fn connected4(table: &str) -> impl Iterator<Item = IpNet> {
    table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().take(8).collect();
        let [_, destination, "00000000", _, _, _, _, mask] = fields.as_slice() else {
            return None;
        };
        let address = |hex: &str| {
            u32::from_str_radix(hex, 16)
                .ok()
                .map(|bits| Ipv4Addr::from(bits.to_ne_bytes()))
        };
        let length = u8::try_from(address(mask)?.to_bits().leading_ones()).ok()?;
        let network = ipnet::Ipv4Net::new(address(destination)?, length).ok()?;
        (length >= SHORTEST_V4_PREFIX).then_some(IpNet::V4(network))
    })
}

/// Parses the default gateways from `/proc/net/ipv6_route`, where an address has 32 hexadecimal
/// digits.
fn gateways6(table: &str) -> impl Iterator<Item = IpAddr> {
    table.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().take(5).collect();
        let [destination, length, _, _, gateway] = fields.as_slice() else {
            return None;
        };
        let is_default = *length == "00" && destination.bytes().all(|digit| digit == b'0');
        let gateway = u128::from_str_radix(gateway, 16)
            .ok()
            .filter(|gateway| *gateway != 0)?;
        is_default.then(|| IpAddr::V6(Ipv6Addr::from_bits(gateway)))
    })
}

/// The name servers in `/etc/resolv.conf` (resolv.conf(5)). A zone after `%` is ignored.
fn resolvers(file: &str) -> impl Iterator<Item = IpAddr> {
    file.lines().filter_map(|line| {
        let address = line
            .trim()
            .strip_prefix("nameserver")?
            .split_whitespace()
            .next()?;
        address.split('%').next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(addresses: impl Iterator<Item = IpAddr>) -> Vec<String> {
        addresses.map(|address| address.to_string()).collect()
    }

    #[test]
    fn default_gateways_are_read_from_the_kernels_tables() {
        let gateway = format!("{:08X}", u32::from_ne_bytes([192, 0, 2, 1]));
        let table = format!(
            "Iface\tDestination\tGateway \tFlags\nwan0\t00000000\t{gateway}\t0003\nlan0\t0002000A\t{gateway}\t0001\nwan1\t00000000\t00000000\t0001\nbroken\n"
        );
        assert_eq!(texts(gateways4(&table)), ["192.0.2.1"]);
        let zero = "0".repeat(32);
        let gateway = format!("20010db8{}1", "0".repeat(23));
        let table = format!(
            "{zero} 00 {zero} 00 {gateway} 00000400 1 0 3 wan0\n{zero} 00 {zero} 00 {zero} ffffffff 1 0 0 lo\n{gateway} 40 {zero} 00 {gateway} 0 1 0 3 wan0\nx\n"
        );
        assert_eq!(texts(gateways6(&table)), ["2001:db8::1"]);
    }

    #[test]
    fn connected_networks_are_those_without_a_gateway() {
        let hex = |address: [u8; 4]| format!("{:08X}", u32::from_ne_bytes(address));
        let line = |to, gateway, mask| {
            format!(
                "vmbr0\t{}\t{}\t0001\t0\t0\t0\t{}\t0\t0\t0\n",
                hex(to),
                hex(gateway),
                hex(mask)
            )
        };
        let table = [
            "Iface\tDestination\n".to_owned(),
            line([203, 0, 113, 0], [0; 4], [255, 255, 255, 0]),
            line([0; 4], [203, 0, 113, 1], [0; 4]),
            line([0; 4], [0; 4], [0; 4]),
            "broken\n".to_owned(),
        ];
        let networks: Vec<String> = connected4(&table.concat())
            .map(|network| network.to_string())
            .collect();
        assert_eq!(networks, ["203.0.113.0/24"]);
    }

    #[test]
    fn resolvers_are_read_and_what_is_none_is_passed_over() {
        let file = "# nameserver 10.0.0.9\nnameserver 127.0.0.53\n nameserver fe80::1%eth0\nnameserver nobody\nsearch a\n";
        assert_eq!(texts(resolvers(file)), ["127.0.0.53", "fe80::1"]);
    }

    #[test]
    fn what_is_named_is_always_there_and_the_smallest_network_says_why() {
        let network = |text: &str| text.parse::<IpNet>().unwrap();
        let mut exempt = exempt_networks(&BTreeSet::from([network("10.0.0.0/8")]));
        exempt.insert(
            network("10.9.8.7/32"),
            ExemptReason::Name("trunk.example.net".to_owned()),
        );
        let reason_for = |address: [u8; 4]| {
            exemption_of(&exempt, address.into()).map(|(_, reason)| reason.clone())
        };
        assert_eq!(
            reason_for([10, 9, 8, 7]),
            Some(ExemptReason::Name("trunk.example.net".to_owned()))
        );
        assert_eq!(reason_for([10, 9, 8, 8]), Some(ExemptReason::Configuration));
        assert_eq!(reason_for([203, 0, 113, 1]), None);
        for signed_in in [[10, 9, 8, 9], [203, 0, 113, 1]] {
            exempt.insert(IpNet::from(IpAddr::from(signed_in)), ExemptReason::SignIn);
        }
        let reason_for = |address: [u8; 4]| {
            exemption_of(&exempt, address.into()).map(|(_, reason)| reason.clone())
        };
        assert_eq!(reason_for([10, 9, 8, 9]), Some(ExemptReason::Configuration));
        assert_eq!(reason_for([203, 0, 113, 1]), Some(ExemptReason::SignIn));
        assert!(networks(&exempt).contains(&network("10.0.0.0/8")));
    }
}
