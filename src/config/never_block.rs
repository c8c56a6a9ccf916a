//! Validates the items of `firewall.never_block`: networks, addresses and host names.

use std::net::IpAddr;

use ipnet::IpNet;
use projections::common::{SHORTEST_V4_PREFIX, SHORTEST_V6_PREFIX};

/// The maximum number of networks. Each is a range in a kernel set that is checked before all
/// others.
pub const MAX_NETWORKS: usize = 256;
/// The maximum number of host names. Each is resolved every minute.
pub const MAX_NAMES: usize = 64;

/// Parses a network or a single address. The error says what is wrong with the text.
pub fn parse_network(text: &str) -> Result<IpNet, String> {
    let address = || text.parse::<IpAddr>().map(IpNet::from);
    let network = text.parse().or_else(|_| address());
    let network = network.map_err(|_| {
        format!(
            "{text:?} is no network; write it like 192.0.2.0/24, or a name like trunk.example.net"
        )
    })?;
    let network = projections::common::canonical_network(network);
    let shortest = match network {
        IpNet::V4(_) => SHORTEST_V4_PREFIX,
        IpNet::V6(_) => SHORTEST_V6_PREFIX,
    };
    if network.prefix_len() < shortest {
        return Err(format!(
            "{network} is wider than a /{shortest}; name what must be reached"
        ));
    }
    Ok(network)
}

/// Whether this is a host name (RFC 1123, 2.1): labels of letters, digits and hyphens, joined by
/// dots. The last label must not be a number, so that a mistyped address is not taken for a name.
pub fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let last = text.rsplit('.').next().unwrap_or_default();
    text.len() <= 253
        && text.contains('.')
        && text.split('.').all(is_label)
        && last.bytes().any(|byte| byte.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_and_addresses_are_understood_and_slips_are_not() {
        let text = |given: &str| parse_network(given).map(|network| network.to_string());
        assert_eq!(text("10.1.2.3/8").as_deref(), Ok("10.0.0.0/8"));
        assert_eq!(text("192.0.2.1").as_deref(), Ok("192.0.2.1/32"));
        assert_eq!(text("::ffff:192.0.2.0/120").as_deref(), Ok("192.0.2.0/24"));
        assert!(text("0.0.0.0/0").unwrap_err().contains("wider than a /8"));
        assert!(text("2000::/3").unwrap_err().contains("wider than a /16"));
        assert!(text("pbx").unwrap_err().contains("is no network"));
    }

    #[test]
    fn slips_in_addresses_are_no_names() {
        for name in [
            "trunk.example.net",
            "a-1.b",
            "xn--bcher-kva.example",
            "1.2.3.4x",
        ] {
            assert!(is_dns_name(name), "{name}");
        }
        let long = format!("{}.net", "a".repeat(64));
        for text in [
            "",
            "trunk",
            "192.0.2.300",
            "192.0.2.0/33",
            "a..b",
            "-a.net",
            "a-.net",
            "a b.net",
            "2001:db8::g",
            &long,
        ] {
            assert!(!is_dns_name(text), "{text}");
        }
    }
}
