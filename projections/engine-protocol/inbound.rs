//! What servers' inbound rules admit besides named networks, and which addresses have reached the
//! servers' ports.

use std::net::IpAddr;

use log_format::event::PortRange;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// The ports that count as SIP without any setting. FreePBX uses the second range.
pub const USUAL_SIP_PORTS: [PortRange; 2] = [
    PortRange {
        first: 5_060,
        last: 5_099,
    },
    PortRange {
        first: 5_160,
        last: 5_161,
    },
];

/// These ports and [`USUAL_SIP_PORTS`], sorted. No two ranges overlap.
pub fn with_usual_sip_ports(extra_ranges: impl IntoIterator<Item = PortRange>) -> Vec<PortRange> {
    let mut ranges = Vec::from_iter(extra_ranges.into_iter().chain(USUAL_SIP_PORTS));
    ranges.sort_by_key(|range| range.first);
    ranges.dedup_by(|later, earlier| {
        let overlaps = later.first <= earlier.last;
        if overlaps {
            earlier.last = earlier.last.max(later.last);
        }
        overlaps
    });
    ranges
}

/// The inputs of inbound rules that change independently of a server's definition. The rules
/// themselves are in the definition, so that they are installed before the server's first packet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inbound {
    /// The SIP ports of all servers, in addition to [`USUAL_SIP_PORTS`].
    pub sip_ports: Vec<PortRange>,
    /// The servers that admit additional ports or addresses.
    pub servers: Vec<Admitted>,
}

impl Inbound {
    /// The maximum number of phone addresses across all servers, which bounds the size of a
    /// request.
    pub const MAX_PHONES: usize = 16_384;
}

/// What one server admits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Admitted {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The server's additional SIP ports.
    pub sip_ports: Vec<PortRange>,
    /// The addresses of the server's phones, if a rule names `phones`.
    pub phones: Vec<IpAddr>,
}

/// One address that has sent to one port of a server. Calls and pings do not count as visits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PortVisit {
    /// The server's port.
    pub port: u16,
    /// Whether the port is UDP rather than TCP.
    pub is_udp: bool,
    /// The source address. It can be spoofed in a refused packet and in any datagram.
    pub from: IpAddr,
    /// Whether the filter has dropped the packet. Otherwise the server has answered it.
    pub is_refused: bool,
    /// The age of the last such visit.
    pub seconds_ago: u32,
}

/// The visits that a running server's filter has recorded since the server started on this host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortVisits {
    /// Sorted by port.
    pub visits: Vec<PortVisit>,
    /// For how long the filter has watched, up to [`Self::KEPT_SECONDS`].
    pub watched_seconds: u32,
    /// Whether some visits are missing because there were too many.
    pub is_partial: bool,
    /// The addresses that count as `phones` now; empty unless a rule names `phones`.
    pub phones: Vec<IpAddr>,
}

impl PortVisits {
    /// How long an answered visit is kept. A refused one is kept for an hour.
    pub const KEPT_SECONDS: u32 = 7 * 24 * 3_600;
}
