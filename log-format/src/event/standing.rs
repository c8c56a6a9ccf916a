//! Standing: what a source has at one telephone system, such as accounts that work from there.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Actor, Fields};

/// The standing of sources, as one sensor sees it; at most [`StandingSeen::MAX_PAIRS`] pairs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingSeen {
    /// Each replaces the last report of its source and system.
    pub pairs: Vec<Standing>,
}

impl StandingSeen {
    /// Maximum pairs of one event: keeps the payload far below the codec's limit.
    pub const MAX_PAIRS: usize = 512;

    pub(super) fn list_fields(&self, out: &mut Fields) {
        for Standing { source, system, accounts, shared_port, is_trunk } in &self.pairs {
            let port = shared_port.map(|port| format!("/port:{port}")).unwrap_or_default();
            let trunk = if *is_trunk { "/trunk" } else { "" };
            out.word("pairs", format_args!("{source}/{system}/{accounts}{port}{trunk}"));
        }
    }
}

/// What one source has at one telephone system. Without accounts and trunk, it has no standing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Standing {
    /// The address of the phones, the proxy or the trunk.
    pub source: IpAddr,
    /// The telephone system.
    pub system: IpAddr,
    /// Different accounts that work from the source, up to [`Standing::MAX_ACCOUNTS`].
    pub accounts: u8,
    /// A port of the source from which several accounts work, as those behind a proxy do.
    pub shared_port: Option<u16>,
    /// Whether the system answers the source's calls as those of a trunk.
    pub is_trunk: bool,
}

impl Standing {
    /// The highest count of accounts: it means this many or more.
    pub const MAX_ACCOUNTS: u8 = 8;
    /// How long a report counts. Sensors repeat it every 12 hours, so one repeat may be lost.
    pub const LASTS: Duration = Duration::from_secs(25 * 3_600);
}

/// An administrator removed an address's standing at all telephone systems.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingRemoved {
    /// The address, canonical (no IPv4-mapped IPv6).
    pub source: IpAddr,
    /// Who removed it.
    pub by: Actor,
}

impl StandingRemoved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { source, by } = self;
        out.word("source", source);
        out.actor(by);
    }
}
