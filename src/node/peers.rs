//! Which hosts answer, and what each reports about itself. Soft state: sent with pings, never
//! written down. Only the change from active to inactive and back is an event, proposed by the
//! leader.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use consensus::core::Role;
use log_format::event::Text;
use log_format::ids::{ClusterId, HostId, Level, LogIndex, Term};
use log_format::time::Timestamp;
use projections::cluster::HostState;
use projections::cluster::host_status::{DiskState, HostStatus, Presence};
use projections::failover::plan::stalls::Progress;
use projections::failover::plan::watch::VANISHED_AFTER;
use projections::model::{CommandBody, Model};

use crate::panic_open::Switch;

use super::{Identity, Members, Node, Now, Output, PeerMessage, wire};

/// How often every host pings every other.
const PING_EVERY: Duration = Duration::from_secs(1);
/// A host that has been silent for this long is inactive (FEATURES P19).
const INACTIVE_AFTER: Duration = Duration::from_secs(15);
/// A host is active again after this many pings within [`RECOVERY_WINDOW`]: one lucky packet is no
/// recovery.
const RECOVERY_PINGS: u32 = 3;
/// The time within which [`RECOVERY_PINGS`] pings must arrive.
const RECOVERY_WINDOW: Duration = Duration::from_secs(5);
/// A host that has been silent for this long is shown as unknown, well before it counts as
/// inactive.
const QUIET_AFTER: Duration = Duration::from_secs(4);

/// The cluster as this host sees it now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterOverview {
    pub cluster: ClusterId,
    pub host: HostId,
    /// The leader, if known.
    pub leader: Option<HostId>,
    /// This host's Raft term.
    pub term: Term,
    /// The last committed entry.
    pub commit: LogIndex,
    /// The last entry that is folded here.
    pub applied: LogIndex,
    /// How old the data on this host may be: the time since the last message of a leader; zero for
    /// the leader itself.
    pub staleness: Duration,
    /// Whether this host was removed from the cluster.
    pub is_removed: bool,
    /// Hosts with a vote.
    pub voters: Vec<HostId>,
    pub hosts: Vec<HostOverview>,
    /// Observations that this host could not hand to a leader and dropped.
    pub observations_dropped: u64,
    /// This host's panic-open switch.
    pub panic_open: Option<Switch>,
}

/// One host as another sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostOverview {
    pub host: HostId,
    pub role: Option<Role>,
    pub presence: Presence,
    /// The time since the host's last ping; zero for this host.
    pub last_heard: Option<Duration>,
    /// Since when the host's state is unknown: its last ping, or this host's start. `None` while it
    /// answers.
    pub unknown_since: Option<Timestamp>,
    /// The last entry that the host has folded.
    pub applied: LogIndex,
    /// The last entry that the host knows to be committed.
    pub commit: LogIndex,
    /// The host's clock minus the local one, in milliseconds.
    pub clock_offset_ms: i64,
    /// The status that the host reports about itself.
    pub status: HostStatus,
}

#[derive(Debug, Clone, Default)]
struct Peer {
    /// When this host learnt of the peer. Until the peer's first ping, its silence counts from
    /// here.
    known_since: Duration,
    last_heard: Option<Duration>,
    pings: u32,
    counted_from: Duration,
    said: wire::Ping,
    clock_offset_ms: i64,
}

/// The other hosts, and what this one reports about itself.
pub(super) struct Peers {
    this_host: HostId,
    started: Duration,
    next_ping: Duration,
    own_status: HostStatus,
    panic_open: Option<Switch>,
    peers: BTreeMap<HostId, Peer>,
}

impl Peers {
    pub(super) fn new(identity: &Identity, now: Now) -> Self {
        let others = identity
            .hosts
            .iter()
            .filter(|known| known.host != identity.host);
        let peers = others
            .map(|known| {
                (
                    known.host,
                    Peer {
                        known_since: now.monotonic,
                        ..Peer::default()
                    },
                )
            })
            .collect();
        Self {
            this_host: identity.host,
            started: now.monotonic,
            next_ping: now.monotonic,
            own_status: HostStatus::default(),
            panic_open: None,
            peers,
        }
    }

    /// Tracks these hosts from now on, and no others.
    pub(super) fn set_members(&mut self, members: &Members) {
        self.peers.retain(|host, _| members.contains_key(host));
        for host in members.keys().filter(|host| **host != self.this_host) {
            // The next ping is within a second of now.
            self.peers.entry(*host).or_insert(Peer {
                known_since: self.next_ping,
                ..Peer::default()
            });
        }
    }

    /// How long a host has been silent; `None` if it has sent a ping within [`QUIET_AFTER`].
    pub(super) fn silence_of(&self, host: HostId, now: Now) -> Option<Duration> {
        let heard = self.peers.get(&host).and_then(|peer| peer.last_heard);
        let silence = now.monotonic.saturating_sub(heard.unwrap_or(self.started));
        (heard.is_none() || silence >= QUIET_AFTER).then_some(silence)
    }

    /// The level of events that a host can read; `None` until it has reported its version.
    pub(super) fn level_of(&self, host: HostId) -> Option<Level> {
        let status = if host == self.this_host {
            &self.own_status
        } else {
            &self.peers.get(&host)?.said.status
        };
        (!status.version.is_empty()).then_some(status.level)
    }

    /// The state of this host's disk.
    pub(super) fn disk(&self) -> DiskState {
        self.own_status.disk
    }

    /// The state of another host's disk, as it last reported it.
    pub(super) fn disk_of(&self, host: HostId) -> Option<DiskState> {
        Some(self.peers.get(&host)?.said.status.disk)
    }

    /// Whether another host lacks old chapters of the log; `None` if it does not answer.
    pub(super) fn lacks_chapters(&self, host: HostId, now: Now) -> Option<bool> {
        let peer = self.peers.get(&host)?;
        if self.silence_of(host, now).is_some() {
            return None;
        }
        Some(peer.said.lacks_chapters)
    }

    /// This host's panic-open switch.
    pub(super) fn panic_open(&self) -> Option<&Switch> {
        self.panic_open.as_ref()
    }

    pub(super) fn set_own_status(&mut self, status: HostStatus, panic_open: Option<Switch>) {
        self.own_status = status;
        self.panic_open = panic_open;
    }

    /// Handles a ping. A status that does not decode comes from a newer host, and still counts as a
    /// sign of life.
    pub(super) fn handle_ping(&mut self, from: HostId, ping: &[u8], now: Now) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        peer.last_heard = Some(now.monotonic);
        if now.monotonic.saturating_sub(peer.counted_from) > RECOVERY_WINDOW {
            peer.counted_from = now.monotonic;
            peer.pings = 0;
        }
        peer.pings = peer.pings.saturating_add(1);
        if let Some(ping) = wire::Ping::decode(ping) {
            peer.said = ping;
        }
    }

    /// Handles a pong. The offset of the peer's clock is estimated with half the round-trip time.
    pub(super) fn handle_pong(
        &mut self,
        from: HostId,
        sent_at: Timestamp,
        received_at: Timestamp,
        now: Now,
    ) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        let middle = i128::from(sent_at.nanos()).midpoint(i128::from(now.wall.nanos()));
        let offset = (i128::from(received_at.nanos()) - middle) / 1_000_000;
        peer.clock_offset_ms = i64::try_from(offset).unwrap_or(i64::MAX);
    }

    /// The progress of the hosts that answer, including this one.
    pub(super) fn progress(
        &self,
        applied: LogIndex,
        commit: LogIndex,
        now: Now,
    ) -> impl Iterator<Item = (HostId, Progress)> {
        let answering = self
            .peers
            .iter()
            .filter(move |(host, _)| self.silence_of(**host, now).is_none());
        let reports = answering.map(|(host, peer)| (*host, peer.said.applied, &peer.said.status));
        reports
            .chain([(self.this_host, applied, &self.own_status)])
            .map(move |(host, applied, status)| {
                (
                    host,
                    Progress {
                        applied,
                        is_behind: applied < commit,
                        misses_renewals: status.misses_renewals,
                    },
                )
            })
    }

    /// The commands that mark hosts as active or inactive where the log says otherwise.
    pub(super) fn presence_commands(&self, model: &Model, now: Now) -> Vec<CommandBody> {
        let mut due = Vec::new();
        #[cfg(bug = "host_stays_inactive")]
        let now = match log_format::planted::is_on("host_stays_inactive") {
            true => Now {
                monotonic: now.monotonic + RECOVERY_WINDOW,
                ..now
            },
            false => now,
        };
        if matches!(
            model.host_state(self.this_host),
            Some(HostState::Inactive { .. })
        ) {
            due.push(CommandBody::MarkHostActive {
                host: self.this_host,
            });
        }
        for (&host, peer) in &self.peers {
            let is_active = match model.host_state(host) {
                Some(HostState::Active) => true,
                Some(HostState::Inactive { .. }) => false,
                Some(HostState::Removed) | None => continue,
            };
            let silence = now
                .monotonic
                .saturating_sub(peer.last_heard.unwrap_or(peer.known_since));
            let has_vanished =
                silence >= VANISHED_AFTER && model.compute().failover().are_servers_silent(host);
            if is_active && (silence >= INACTIVE_AFTER || has_vanished) {
                due.push(CommandBody::MarkHostInactive {
                    host,
                    last_heard: now.wall.before(silence),
                });
            }
            if !is_active
                && !has_vanished
                && silence < RECOVERY_WINDOW
                && peer.pings >= RECOVERY_PINGS
            {
                due.push(CommandBody::MarkHostActive { host });
            }
        }
        due
    }
}

impl Identity {
    /// Commands that enrol the configured hosts which the log does not know.
    pub(super) fn enrolment_commands(&self, model: &Model) -> Vec<CommandBody> {
        let unknown = self
            .hosts
            .iter()
            .filter(|known| model.host_state(known.host).is_none());
        unknown
            .map(|known| CommandBody::EnrolHost {
                host: known.host,
                name: Text::new(known.name.as_bytes()),
                addresses: known.addresses.clone(),
                peer: None,
            })
            .collect()
    }
}

impl Node {
    /// Pings every peer, once a second.
    pub(super) fn ping(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if now.monotonic < self.peers.next_ping {
            return;
        }
        self.peers.next_ping = now.monotonic + PING_EVERY;
        let applied = self.applied;
        let commit = self.core.status().commit;
        let lacks_chapters = self.lacks_chapters();
        let status = self.peers.own_status.clone();
        let status = Bytes::from(
            wire::Ping {
                applied,
                commit,
                lacks_chapters,
                status,
            }
            .encode(),
        );
        for &to in self.peers.peers.keys() {
            let message = PeerMessage::Ping {
                sent_at: now.wall,
                status: status.clone(),
            };
            outputs.push(Output::Send { to, message });
        }
    }

    /// The key hash of the CA that signed each host's certificate, as the host last reported it.
    pub(super) fn authorities_in_use(&self) -> BTreeMap<HostId, Option<[u8; 32]>> {
        let of_this_host = (self.identity.host, self.peers.own_status.authority);
        let others = self
            .peers
            .peers
            .iter()
            .map(|(host, peer)| (*host, peer.said.status.authority));
        others.chain([of_this_host]).collect()
    }

    /// The cluster as this host sees it now.
    pub fn overview(&self, now: Now) -> ClusterOverview {
        let status = self.core.status();
        let this_host = HostOverview {
            host: self.identity.host,
            role: Some(status.role),
            presence: Presence::Active,
            last_heard: Some(Duration::ZERO),
            unknown_since: None,
            applied: self.applied,
            commit: status.commit,
            clock_offset_ms: 0,
            status: self.peers.own_status.clone(),
        };
        let others = self
            .peers
            .peers
            .iter()
            .map(|(&host, peer)| self.overview_of(host, peer, now));
        let mut hosts: Vec<HostOverview> = others.chain([this_host]).collect();
        hosts.sort_by_key(|overview| overview.host);
        ClusterOverview {
            cluster: self.identity.cluster,
            host: self.identity.host,
            leader: status.leader,
            term: status.term,
            commit: status.commit,
            applied: self.applied,
            staleness: match status.role {
                Role::Leader => Duration::ZERO,
                Role::Follower | Role::Candidate | Role::PreCandidate | Role::Learner => {
                    now.monotonic.saturating_sub(self.leader_heard)
                }
            },
            is_removed: self.is_removed(),
            voters: status.voters,
            hosts,
            observations_dropped: self.outbox.dropped(),
            panic_open: self.peers.panic_open.clone(),
        }
    }

    fn overview_of(&self, host: HostId, peer: &Peer, now: Now) -> HostOverview {
        let status = self.core.status();
        let last_heard = peer
            .last_heard
            .map(|heard| now.monotonic.saturating_sub(heard));
        let silence = last_heard.unwrap_or_else(|| now.monotonic.saturating_sub(peer.known_since));
        let is_marked_inactive = matches!(
            self.state.read().host_state(host),
            Some(HostState::Inactive { .. })
        );
        let presence = if silence < QUIET_AFTER && last_heard.is_some() {
            Presence::Active
        } else if status.leader.is_some() && (is_marked_inactive || silence >= INACTIVE_AFTER) {
            Presence::Inactive
        } else {
            Presence::Unknown
        };
        let role = match presence {
            Presence::Active if status.leader == Some(host) => Some(Role::Leader),
            Presence::Active if status.learners.contains(&host) => Some(Role::Learner),
            Presence::Active => Some(Role::Follower),
            Presence::Inactive | Presence::Unknown => None,
        };
        HostOverview {
            host,
            role,
            presence,
            last_heard,
            unknown_since: (presence != Presence::Active).then(|| now.wall.before(silence)),
            applied: peer.said.applied,
            commit: peer.said.commit,
            clock_offset_ms: peer.clock_offset_ms,
            status: peer.said.status.clone(),
        }
    }
}
