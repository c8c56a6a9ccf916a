//! Limits that several subjects apply, or that refusals quote.

use ipnet::IpNet;

/// The maximum number of active tokens of one user.
pub const MAX_API_TOKENS: usize = 10;

/// The maximum number of bytes of a feed's name, which appears in tables, URLs and commands.
pub const MAX_FEED_NAME: usize = 32;

/// Shortest prefixes that an administrator may list: a /8 is the largest block ever given to one
/// owner, so wider ones are typing mistakes.
pub const SHORTEST_V4_PREFIX: u8 = 8;

/// The shortest IPv6 prefix that may be listed. Registries get a /12, and their members a /20 or
/// longer.
pub const SHORTEST_V6_PREFIX: u8 = 16;

/// The shortest allowed prefix, if the network's prefix is shorter.
pub fn shortest_prefix_if_too_wide(network: &IpNet) -> Option<u8> {
    let shortest = match network {
        IpNet::V4(_) => SHORTEST_V4_PREFIX,
        IpNet::V6(_) => SHORTEST_V6_PREFIX,
    };
    (network.prefix_len() < shortest).then_some(shortest)
}

/// The maximum number of feeds: each may take some megabytes on every host, and administrators
/// cannot watch more.
pub const MAX_FEEDS: usize = 16;
