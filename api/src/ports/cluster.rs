//! The state of hosts and projections as one host knows it. None of it is in the log.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::{RuleMode, Text};
use log_format::ids::{ClusterId, HostId, LogIndex, Term};
use log_format::time::Timestamp;
use projections::decide::Exclusion;
use projections::host_status::{Alert, FirewallMode, HostStatus, Presence};
use projections::projection::Progress;
use projections::read::SystemTest;

/// A feed that lists an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedBy {
    /// The feed.
    pub feed: Text,
    /// Its entry: the address, or a network that contains it.
    pub network: IpNet,
    /// What happens to the addresses that it lists.
    pub mode: RuleMode,
}

/// A network that one host never blocks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExemptNetwork {
    /// The network.
    pub network: IpNet,
    /// Why.
    pub by: ExemptBecause,
}

/// Why a host never blocks a network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExemptBecause {
    /// Its configuration names it.
    Configuration,
    /// It is an address of a host name in its configuration.
    Name(String),
    /// It is a gateway or resolver of the host.
    System,
    /// A user is signed in from there.
    SignIn,
}

impl fmt::Display for ExemptBecause {
    /// What follows "because".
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
    /// The index at which it was taken.
    pub index: LogIndex,
    /// The hash.
    pub hash: [u8; 32],
}

/// One projection of this host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProjectionView {
    /// Name, version, applied index and state hash.
    pub progress: Progress,
    /// Entries that the cluster has committed and this host has not applied.
    pub lag: u64,
    /// The last entry of its last checkpoint.
    pub checkpoint: Option<LogIndex>,
    /// The running rebuild.
    pub rebuild: Option<RebuildView>,
    /// Number and end of the last rebuild since the host's start.
    pub last_rebuild: Option<(u64, RebuildEnd)>,
    /// The entry at which it last differed from the log, since the host's start.
    pub diverged_at: Option<LogIndex>,
}

/// A running rebuild.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RebuildView {
    /// Its number since the host's start.
    pub number: u64,
    /// The last entry that it has read.
    pub folded: LogIndex,
}

/// How a rebuild ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RebuildEnd {
    /// It replaced an equal state.
    Equal {
        /// The entry at which it replaced the old state.
        index: LogIndex,
    },
    /// It replaced a state that differed from the log.
    Differed {
        /// The entry at which it replaced the old state.
        index: LogIndex,
    },
    /// The old state stays.
    Failed {
        /// Why.
        detail: String,
    },
}

/// The cluster as one host sees it. Soft state: none of it is in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterView {
    /// Whether this is made of the log alone, which does not say what hosts did at a moment.
    pub is_from_log: bool,
    /// Which cluster.
    pub cluster: ClusterId,
    /// The host that answers.
    pub this: HostId,
    /// The leader, if one is known.
    pub leader: Option<HostId>,
    /// The current term.
    pub term: Term,
    /// What the cluster has committed, as far as this host knows.
    pub commit: LogIndex,
    /// What this host has applied.
    pub applied: LogIndex,
    /// How old what this host shows may be: the time since a leader last spoke to it; zero for the
    /// leader itself.
    pub staleness: Duration,
    /// Whether the host that answers was removed from the cluster: then it knows no leader, and
    /// never will.
    pub is_removed: bool,
    /// Hashes of the keys of the authorities that this host trusts, the oldest first; empty before
    /// it has looked.
    pub authorities: Vec<[u8; 32]>,
    /// Provisional blocks in force on this host alone: its sensor acted, the cluster has not
    /// decided yet.
    pub provisional_blocks: u32,
    /// Every enrolled host, in order of its id.
    pub hosts: Vec<HostView>,
}

impl ClusterView {
    /// The alerts of all hosts that answer, one for each host and kind.
    pub fn alerts(&self) -> Vec<Alert> {
        let heard = self.hosts.iter().filter(|host| host.unknown_since.is_none());
        let mut alerts: Vec<Alert> =
            heard.flat_map(|host| &host.status).flat_map(|status| status.alerts.clone()).collect();
        alerts.sort();
        alerts.dedup_by(|one, other| (one.host, &one.kind) == (other.host, &other.kind));
        alerts
    }
}

/// One host's soft state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostView {
    /// The host.
    pub id: HostId,
    /// The name that people see.
    pub name: String,
    /// Where its peers reach it.
    pub address: Option<SocketAddr>,
    /// Its part in consensus.
    pub role: Role,
    /// Whether it answers.
    pub presence: Presence,
    /// How long ago it was last heard, by this host's monotonic clock; `None`: never since this
    /// host's start.
    pub last_heard: Option<Duration>,
    /// Since when the host that answers does not know what this one does: when it was last heard,
    /// or the start of the host that answers. `None`: it is heard, and what follows is true now.
    pub unknown_since: Option<Timestamp>,
    /// What it has applied.
    pub applied: Option<LogIndex>,
    /// What it knows to be committed.
    pub commit: Option<LogIndex>,
    /// What it reports about itself; `None`: it has not reported yet.
    pub status: Option<HostStatus>,
    /// Its wall clock minus this host's, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// The telephone systems that it protects, as tests found.
    pub tests: BTreeMap<SocketAddr, SystemTest>,
    /// The order that excludes it from protection.
    pub exclusion: Option<Exclusion>,
}

impl HostView {
    /// What its firewall does, once it has reported.
    pub fn firewall(&self) -> Option<FirewallMode> {
        self.status.as_ref().map(|status| status.firewall.mode)
    }
}

/// A host's part in consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the terms are Raft's own")]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    PreCandidate,
    Learner,
    /// It has not told.
    Unknown,
}

impl Role {
    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::PreCandidate => "pre-candidate",
            Self::Learner => "learner",
            Self::Unknown => "unknown",
        }
    }
}
