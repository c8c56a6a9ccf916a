//! The state of hosts and projections as one host knows it. None of it is in the log.

use std::fmt;

use ipnet::IpNet;
use log_format::event::{RuleMode, Text};
use log_format::ids::{HostId, LogIndex};
use projections::model::ReadModels;
use projections::model::projection::Progress;
use projections::protection::LocalFacts;

/// A feed that lists an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeedListing {
    pub feed: Text,
    /// The feed's entry: the address, or a network that contains it.
    pub network: IpNet,
    /// What happens to the addresses that the feed lists.
    pub mode: RuleMode,
}

/// A network that one host never blocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExemptNetwork {
    pub network: IpNet,
    pub by: ExemptReason,
}

/// Why a host never blocks a network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExemptReason {
    /// The host's configuration names the network.
    Configuration,
    /// A DNS name in the host's configuration resolves to this address.
    Name(String),
    /// The address is a gateway or DNS resolver of the host.
    System,
    /// A user is signed in from this address.
    SignIn,
}

impl fmt::Display for ExemptReason {
    /// Writes a clause that can follow "because".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Configuration => f.write_str("its configuration says so (firewall.never_block)"),
            Self::Name(name) => write!(f, "it is an address of {name} (firewall.never_block)"),
            Self::System => f.write_str("it is one of its gateways or resolvers"),
            Self::SignIn => f.write_str("a user is signed in from there"),
        }
    }
}

/// The hash of a host's whole state: equal on all hosts at the same index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StateHash {
    pub index: LogIndex,
    pub hash: [u8; 32],
}

/// One projection of this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProjectionView {
    /// Name, version, applied index and state hash.
    pub progress: Progress,
    /// The number of entries that the cluster has committed and this host has not applied.
    pub lag: u64,
    /// The last entry in the projection's latest checkpoint.
    pub checkpoint: Option<LogIndex>,
    pub rebuild: Option<RebuildView>,
    /// The number and outcome of the last rebuild since the host's start.
    pub last_rebuild: Option<(u64, RebuildEnd)>,
    /// The entry at which the projection last differed from the log, since the host's start.
    pub diverged_at: Option<LogIndex>,
}

/// A running rebuild.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RebuildView {
    /// The rebuild's sequence number since the host's start.
    pub number: u64,
    /// The last entry that the rebuild has read.
    pub folded: LogIndex,
}

/// How a rebuild ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RebuildEnd {
    /// The rebuilt state was equal to the old one.
    Equal {
        /// The entry at which the rebuilt state replaced the old one.
        index: LogIndex,
    },
    /// The old state differed from the log, and was replaced.
    Differed {
        /// The entry at which the rebuilt state replaced the old one.
        index: LogIndex,
    },
    /// The rebuild failed, and the old state is kept.
    Failed { detail: String },
}

/// What a host knows of an address from its own row in the log, and from the feeds that name it.
pub fn local_facts(views: &ReadModels, this_host: HostId, listings: &[FeedListing]) -> LocalFacts {
    let enforced_listings = Vec::from_iter(
        listings
            .iter()
            .filter(|listings| listings.mode == RuleMode::Enforce),
    );
    let quorum = usize::try_from(views.settings.current().feed_quorum).unwrap_or(usize::MAX);
    let feeds = if quorum <= enforced_listings.len() {
        enforced_listings.first().map(|listings| listings.network)
    } else {
        None
    };
    let exclusion = views
        .hosts
        .get(this_host)
        .and_then(|row| row.exclusion.clone());
    LocalFacts {
        feeds,
        exclusion,
        ..LocalFacts::default()
    }
}
