//! Validates a server's inbound ports and forwards.

use ipnet::IpNet;
use log_format::event::{Forward, InboundPorts, OpenTo, PortRange, PortRule};

pub(crate) const TOO_MANY_RULES: &str = "are too many; a server has up to 64 rules, TCP and UDP counted apart, so use ranges, or 443/tcp";

pub(crate) const TOO_MANY_SOURCES: &str = "exceed a limit; all rules of a server name up to 256 sources, so use wider networks, or 443/tcp";

/// Whether two forwards at one address share a port: outside, or at the server that has both.
pub(crate) fn collides(one: Forward, other: Forward, is_same_server: bool) -> bool {
    one.protocol == other.protocol
        && (one.ports.overlaps(other.ports)
            || (is_same_server && one.to_ports().overlaps(other.to_ports())))
}

pub(crate) fn normalized_sources(mut sources: Vec<OpenTo>) -> Vec<OpenTo> {
    if sources.contains(&OpenTo::Everybody) {
        return vec![OpenTo::Everybody];
    }
    sources.sort();
    sources.dedup();
    sources
}

pub(crate) const fn is_valid_port_range(range: PortRange) -> bool {
    0 < range.first && range.first <= range.last
}

pub(crate) fn source_error(source: OpenTo) -> Option<&'static str> {
    match source {
        OpenTo::Network(range) if range.trunc() != range => {
            Some("names a host with a prefix; write 198.51.100.7 or 198.51.100.0/24")
        }
        OpenTo::Network(IpNet::V6(range)) if range.addr().to_ipv4_mapped().is_some() => {
            Some("is IPv4 in the form of IPv6, which no packet has; write it as 198.51.100.7")
        }
        OpenTo::Everybody | OpenTo::Phones | OpenTo::Network(_) => None,
    }
}

pub(crate) fn exceeded_limit(ports: &InboundPorts) -> Option<&'static str> {
    let sources: usize = ports.rules.iter().map(|rule| rule.from.len()).sum();
    if ports.rules.len() > InboundPorts::MAX_RULES {
        Some(TOO_MANY_RULES)
    } else {
        (sources > InboundPorts::MAX_SOURCES).then_some(TOO_MANY_SOURCES)
    }
}

/// Why a complete set of rules, such as that of a manifest, is invalid.
pub(super) fn ports_error(ports: &InboundPorts) -> Option<&'static str> {
    let is_sound = |rule: &PortRule| {
        is_valid_port_range(rule.ports)
            && rule.from == normalized_sources(rule.from.clone())
            && rule
                .from
                .iter()
                .all(|source| source_error(*source).is_none())
    };
    let is_in_order = |one: &PortRule, next: &PortRule| {
        (one.protocol, one.ports.last) < (next.protocol, next.ports.first)
    };
    exceeded_limit(ports).or_else(|| {
        let is_valid = ports.rules.iter().all(is_sound) && ports.rules.is_sorted_by(is_in_order);
        (!is_valid).then_some(
            "cannot be used; rules and their sources are sorted, and no two rules share a port",
        )
    })
}
