//! Membership. The log says which hosts belong to the cluster, and the leader changes Raft's
//! members to match, one step at a time. Every host talks only to those hosts.
//!
//! A host of the start-up configuration that the log does not know yet counts as a member, since
//! the first leader is about to enrol it. Once the log knows a host, the log alone decides.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use consensus::core::Input as CoreInput;
use consensus::core::membership::{
    CatchUp, Change, Desired, Eligibility, PlannerInput, Step, next_step,
};
use log_format::event::HostRole;
use log_format::ids::{HostId, Incarnation};
use projections::cluster::host_status::DiskState;
use projections::cluster::{HostState, Member};
use projections::model::CommandBody;

use super::submit::refuse;
use super::{Node, Now, Outcome, Output};

/// Shown to the administrator of a removed host.
pub const REMOVED: &str = "this host was removed from the cluster: no host speaks with it any more, and it protects itself alone, with what it \
                          knew. Stop it; to use the machine again, let it join again into an empty folder (`palisade cluster join`)";

/// The hosts to connect to.
pub type Members = BTreeMap<HostId, Contact>;

/// The address and incarnation by which the other hosts know a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Contact {
    /// The host's address; `None`: the one in the start-up configuration.
    pub peer: Option<SocketAddr>,
    /// The host's incarnation; `None` if the log does not have it yet.
    pub incarnation: Option<Incarnation>,
}

/// The CAs that the log names, in addition to the one that the cluster was created with.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Trust {
    /// The certificates (DER) of the trusted CAs, in the order in which they were added. The last
    /// one signs new certificates.
    pub added: Vec<Vec<u8>>,
    /// The key hashes of the CAs that are no longer trusted.
    pub retired: BTreeSet<[u8; 32]>,
}

/// The state about members that a host keeps outside the log.
#[derive(Default)]
pub(super) struct Membership {
    catch_up: CatchUp,
    /// The host to which this departing leader last tried to hand over.
    last_successor: Option<HostId>,
    told: Members,
    /// The value of [`projections::model::Model::authority_changes`] at the last
    /// [`Output::Trust`].
    reported_authorities: usize,
    /// A peer that has reported this host's removal. A message of a leader clears it.
    removed_by: Option<HostId>,
    /// Whether the removal has been written to this host's text log.
    is_removal_logged: bool,
}

impl Membership {
    /// Records that a peer has reported this host's removal.
    pub(super) fn removed_by(&mut self, peer: HostId) {
        self.removed_by = Some(peer);
    }

    /// Records a message of a leader, which proves that this host is a member, whatever a peer has
    /// said.
    pub(super) fn confirm_membership(&mut self) {
        self.removed_by = None;
    }
}

impl Node {
    /// The hosts to connect to, including this one, as far as this host has folded the log. These
    /// are the members, and removed hosts that consensus still counts. Consensus counts a removed
    /// host only briefly, while a removed leader hands over.
    pub fn members(&self) -> Members {
        let status = self.core.status();
        let raft_members = status.voters.into_iter().chain(status.learners);
        let leaving = raft_members
            .filter(|host| self.state.read().host_state(*host) == Some(HostState::Removed));
        let last_contact =
            |host: &HostId| self.membership.told.get(host).copied().unwrap_or_default();
        let configured = self.identity.hosts.iter().map(|known| known.host);
        let unknown = configured.filter(|host| self.state.read().host_state(*host).is_none());
        unknown
            .map(|host| (host, Contact::default()))
            .chain(leaving.map(|host| (host, last_contact(&host))))
            .chain(self.state.read().members().map(
                |Member {
                     host,
                     peer,
                     incarnation,
                     ..
                 }| (host, Contact { peer, incarnation }),
            ))
            .collect()
    }

    /// Whether this host was removed from the cluster, according to its own log or a peer.
    pub(super) fn is_removed(&self) -> bool {
        self.membership.removed_by.is_some()
            || self.state.read().host_state(self.identity.host) == Some(HostState::Removed)
    }

    /// Logs once that this host was removed: its administrator would not learn it otherwise.
    pub(super) fn log_removal(&mut self) {
        let is_removed = self.is_removed();
        if is_removed && !self.membership.is_removal_logged {
            let by = self.membership.removed_by.map(tracing::field::display);
            tracing::error!(host = %self.identity.host, said_by = by, "{REMOVED}");
        }
        self.membership.is_removal_logged = is_removed;
    }

    /// Outputs the members if they changed. While this host folds a snapshot, it knows only earlier
    /// members.
    pub(super) fn report_members(&mut self, outputs: &mut Vec<Output>) {
        if self.behind.is_some() {
            return;
        }
        let members = self.members();
        if members != self.membership.told {
            self.peers.set_members(&members);
            self.membership.told.clone_from(&members);
            outputs.push(Output::Members(members));
        }
        let changes = self.state.read().authority_changes();
        if changes != self.membership.reported_authorities {
            self.membership.reported_authorities = changes;
            outputs.push(Output::Trust(self.trust()));
        }
    }

    /// The CAs that the log names, as far as this host has folded it.
    pub fn trust(&self) -> Trust {
        Trust {
            added: self
                .state
                .read()
                .authorities()
                .map(|authority| authority.certificate.to_vec())
                .collect(),
            retired: self.state.read().retired_authorities().collect(),
        }
    }

    /// Refuses to retire a CA while hosts present a certificate from it, or have not reported which
    /// CA they use. Those reports are not in the log, so the leader checks them and the rules do
    /// not.
    pub(super) fn refuse_if_authority_in_use(&self, body: &CommandBody) -> Option<Outcome> {
        let CommandBody::RetireAuthority { key_hash } = body else {
            return None;
        };
        let authority_of_host = self.authorities_in_use();
        let uses_other_authority = |host: &HostId| {
            authority_of_host
                .get(host)
                .copied()
                .flatten()
                .is_some_and(|authority_of_host| authority_of_host != *key_hash)
        };
        let views = self.state.read();
        let host_label = |host: HostId| match views.hosts.get(host) {
            Some(row) => format!("{host} ({})", row.name.visible()),
            None => host.to_string(),
        };
        let users: Vec<String> = views
            .members()
            .filter(|member| !uses_other_authority(&member.host))
            .map(|member| host_label(member.host))
            .collect();
        let detail = format!(
            "these hosts still have a certificate of it, or have not said which one they have: {}; wait until they have renewed it, \
             or remove them",
            users.join(", ")
        );
        (!users.is_empty()).then(|| refuse("authority_in_use", detail))
    }

    /// On each tick, a leader takes the next step towards the members that the log names.
    pub(super) fn reconcile_members(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if self.speculation.is_none() {
            return self.membership.catch_up.clear();
        }
        let status = self.core.status();
        self.membership
            .catch_up
            .tick(&status.learners, &status.progress, status.commit);
        let members = log_format::wal::ConfState::new(status.voters, status.learners);
        let successors = self.successors(&status.answering, now);
        if let Some(to) = self
            .successor_with_disk_space(&successors)
            .or_else(|| self.successor_of_witness(&successors))
        {
            return self.step_down_to(to, now, outputs);
        }
        let input = PlannerInput {
            leader: self.identity.host,
            members: &members,
            caught_up: &self.membership.catch_up.caught_up(),
            active: &self.active_hosts(),
            successors: &successors,
        };
        match next_step(&self.desired_members(&members), &input) {
            None | Some(Step::Wait) => {}
            Some(Step::Transfer { to }) => self.step_down_to(to, now, outputs),
            // A witness that demoted the last other voter could never hand the leadership on.
            Some(Step::Change(Change::Demote(_)))
                if self.state.read().is_witness(self.identity.host) => {}
            Some(Step::Change(change)) => {
                // Pending decisions must get their positions in the log before the change.
                self.propose_all(now, outputs);
                let ticket = self.fresh_ticket();
                tracing::debug!(?change, "next step towards the members that the log names");
                // A refusal (an earlier change is not in force yet) needs no log line: the next
                // tick plans again.
                self.drive_consensus(CoreInput::ChangeMembers { ticket, change }, now, outputs);
                self.skip_consensus_entry();
            }
        }
    }

    fn step_down_to(&mut self, to: HostId, now: Now, outputs: &mut Vec<Output>) {
        if self.start_transfer(to, now, outputs) {
            self.membership.last_successor = Some(to);
        }
    }

    /// A successor with free disk space. A leader whose disk is nearly full refuses the commands
    /// and observations of all hosts, so another host should lead.
    fn successor_with_disk_space(&self, successors: &[HostId]) -> Option<HostId> {
        let is_low = self.peers.disk() == DiskState::Low;
        successors
            .iter()
            .copied()
            .find(|host| is_low && self.peers.disk_of(*host) == Some(DiskState::Ample))
    }

    /// The host to which this leader should hand over because it is a witness. A witness cannot
    /// sign certificates and may be far away, so it leads only while no other host can. A host
    /// whose disk is nearly full is skipped, since it would hand the leadership back.
    fn successor_of_witness(&self, successors: &[HostId]) -> Option<HostId> {
        let is_eligible = |host: &HostId| {
            self.state.read().host_state(*host) != Some(HostState::Removed)
                && self.peers.disk_of(*host) != Some(DiskState::Low)
        };
        if self.state.read().is_witness(self.identity.host) {
            successors.iter().copied().find(is_eligible)
        } else {
            None
        }
    }

    /// The voters that could lead within moments, the best first. The host that was tried last
    /// ranks behind the others, and witnesses rank behind all.
    fn successors(&self, answering: &[HostId], now: Now) -> Vec<HostId> {
        let can_lead = |host: &HostId| self.check_can_take_over(*host, now).is_ok();
        let mut successors: Vec<_> = answering.iter().copied().filter(can_lead).collect();
        let was_tried = |host: HostId| Some(host) <= self.membership.last_successor;
        successors
            .sort_by_key(|host| (self.state.read().is_witness(*host), was_tried(*host), *host));
        successors
    }

    fn desired_members(&self, members: &log_format::wal::ConfState) -> Desired {
        let raft_members = members.voters.iter().chain(&members.learners).copied();
        let unknown = raft_members.filter(|host| self.state.read().host_state(*host).is_none());
        let eligibility = |role| match role {
            HostRole::VoterCapable | HostRole::Witness => Eligibility::VoterCapable,
            HostRole::SensorOnly => Eligibility::SensorOnly,
        };
        unknown
            .map(|host| (host, Eligibility::VoterCapable))
            .chain(
                self.state
                    .read()
                    .members()
                    .map(|member| (member.host, eligibility(member.role))),
            )
            .collect()
    }

    fn active_hosts(&self) -> BTreeSet<HostId> {
        let state = self.state.read();
        let active = state
            .members()
            .filter(|member| member.is_active)
            .map(|member| member.host);
        active.chain([self.identity.host]).collect()
    }
}
