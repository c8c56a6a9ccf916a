//! What `firewall.never_block` may name.

use std::net::IpAddr;

use ipnet::IpNet;
use projections::decide::{SHORTEST_V4_PREFIX, SHORTEST_V6_PREFIX};

/// Networks that a configuration may name: each is a range in a kernel set that is asked first.
pub const MAX_NAMED: usize = 256;
/// Names that a configuration may have: each is asked for every minute.
pub const MAX_NAMES: usize = 64;

/// A network, or an address on its own, as a configuration names it; else what is wrong with it.
pub fn network(text: &str) -> Result<IpNet, String> {
    let address = || text.parse::<IpAddr>().map(IpNet::from);
    let network = text.parse().or_else(|_| address());
    let network = network.map_err(|_| {
        format!("{text:?} is no network; write it like 192.0.2.0/24, or a name like trunk.example.net")
    })?;
    let network = projections::canonical_network(network);
    let shortest = match network {
        IpNet::V4(_) => SHORTEST_V4_PREFIX,
        IpNet::V6(_) => SHORTEST_V6_PREFIX,
    };
    if network.prefix_len() < shortest {
        return Err(format!("{network} is wider than a /{shortest}; name what must be reached"));
    }
    Ok(network)
}

/// Whether this is a name of a host (RFC 1123, 2.1): labels of letters, digits and hyphens, joined
/// by dots, the last of them no number, so that no slip in an address is taken for a name.
pub fn is_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let last = text.rsplit('.').next().unwrap_or_default();
    text.len() <= 253
        && text.contains('.')
        && text.split('.').all(is_label)
        && last.bytes().any(|byte| byte.is_ascii_alphabetic())
}
