//! The hosts as one host knows them from their pings. None of this state is in the log.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use log_format::event::HostRole;
use log_format::ids::{ClusterId, HostId, LogIndex, Term};
use log_format::time::Timestamp;

use super::host_list::{HostRow, HostsView, SystemTest};
use super::host_status::{Danger, FirewallMode, HostStatus, Presence};
use super::hosts::{Exclusion, HostState};

/// The cluster as one host sees it. Soft state: none of it is in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterView {
    /// Whether this view was built from the log alone, and so lacks the live state that hosts
    /// report.
    pub is_from_log: bool,
    pub cluster: ClusterId,
    /// The host whose view this is.
    pub this_host: HostId,
    pub leader: Option<HostId>,
    /// The current Raft term.
    pub term: Term,
    /// The last entry that the cluster has committed, as far as this host knows.
    pub commit: LogIndex,
    /// The last entry that this host has applied.
    pub applied: LogIndex,
    /// How stale this host's data may be: the time since its last message from a leader, or zero on
    /// the leader.
    pub staleness: Duration,
    /// Whether this host was removed from the cluster. If so, it knows no leader and never will.
    pub is_removed: bool,
    /// The key hashes of the CAs that this host trusts, the oldest first. The list is empty before
    /// the first poll.
    pub authorities: Vec<[u8; 32]>,
    /// The number of provisional blocks on this host: blocks by its sensor on which the cluster has
    /// not decided yet.
    pub provisional_blocks: u32,
    pub voters: Vec<HostId>,
    /// Every enrolled host, in order of its id.
    pub hosts: Vec<HostView>,
}

impl ClusterView {
    /// Builds a view from the log alone. It includes removed hosts, and lacks the state that hosts
    /// report.
    pub fn from_log(hosts: &HostsView, applied: LogIndex) -> Self {
        let host = |row: &HostRow| HostView {
            id: row.host,
            name: row.name.visible(),
            address: row.peer,
            role: Role::Unknown,
            presence: match row.state {
                HostState::Active => Presence::Active,
                HostState::Inactive { .. } => Presence::Inactive,
                HostState::Removed => Presence::Unknown,
            },
            last_heard: None,
            unknown_since: None,
            applied: None,
            commit: None,
            status: None,
            clock_offset_ms: None,
            tests: row.tests.clone(),
            exclusion: row.exclusion.clone(),
        };
        // The log does not record which hosts vote. With fewer than three hosts only one does.
        let capable = hosts
            .rows()
            .filter(|row| row.state != HostState::Removed && row.role != HostRole::SensorOnly);
        let mut voters = Vec::from_iter(capable.map(|row| row.host));
        voters.truncate(if voters.len() < 3 { 1 } else { voters.len() });
        Self {
            is_from_log: true,
            cluster: ClusterId::new([0; 16]),
            this_host: HostId::new(0),
            leader: None,
            is_removed: false,
            term: Term::new(0),
            commit: LogIndex::default(),
            applied,
            staleness: Duration::ZERO,
            authorities: Vec::new(),
            provisional_blocks: 0,
            voters,
            hosts: hosts.rows().map(host).collect(),
        }
    }

    /// Whether the voters that answer would be a majority without some hosts.
    pub fn keeps_majority_without(&self, is_out: impl Fn(HostId) -> bool) -> bool {
        let answers = |view: &&HostView| {
            !is_out(view.id)
                && view.presence != Presence::Inactive
                && self.voters.contains(&view.id)
        };
        self.voters.len() < 2 * self.hosts.iter().filter(answers).count()
    }

    /// The dangers that the hosts which answer have noticed, one for each host and kind.
    pub fn dangers(&self) -> Vec<Danger> {
        let answering_hosts = self
            .hosts
            .iter()
            .filter(|host| host.unknown_since.is_none());
        let mut dangers = Vec::from_iter(
            answering_hosts
                .flat_map(|host| &host.status)
                .flat_map(|status| status.dangers.clone()),
        );
        dangers.sort_by_cached_key(|danger| (danger.host, danger.kind.name(), danger.detail()));
        dangers.dedup_by_key(|danger| (danger.host, danger.kind));
        dangers
    }
}

/// One host's soft state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostView {
    pub id: HostId,
    /// The display name.
    pub name: String,
    /// The address at which its peers reach the host.
    pub address: Option<SocketAddr>,
    pub role: Role,
    pub presence: Presence,
    /// The time since the host's last message, by the viewing host's monotonic clock. `None` if
    /// none has arrived since the viewing host's start.
    pub last_heard: Option<Duration>,
    /// Since when the host's state is unknown: the time of its last message, or the start of the
    /// viewing host. `None` if the host answers, so that the following fields are current.
    pub unknown_since: Option<Timestamp>,
    /// The last entry that the host has applied.
    pub applied: Option<LogIndex>,
    /// The last entry that the host knows to be committed.
    pub commit: Option<LogIndex>,
    /// The host's report about itself; `None` before its first one.
    pub status: Option<HostStatus>,
    /// The host's wall clock minus the viewing host's, in milliseconds.
    pub clock_offset_ms: Option<i64>,
    /// The test results for the telephone systems that the host protects.
    pub tests: BTreeMap<SocketAddr, SystemTest>,
    /// The administrator's order that excludes the host from protection.
    pub exclusion: Option<Exclusion>,
}

impl HostView {
    /// The mode of the host's firewall, once the host has reported it.
    pub fn firewall_mode(&self) -> Option<FirewallMode> {
        self.status.as_ref().map(|status| status.firewall.mode)
    }
}

/// A host's role in consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    PreCandidate,
    Learner,
    /// The host has not reported its role.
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
