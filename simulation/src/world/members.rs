//! Membership. The administrator lets machines join, removes hosts and replaces lost ones. Also
//! decides which hosts accept each other, like the transport.
//!
//! ```text
//!  Join ──IssueJoinToken──> token ──JoinHost, at the leader──> admitted: new id ──> starts
//!  removal, or lost ──RemoveHost──> removed: disconnected; its machine may join as another host
//! ```

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::PoisonError;
use std::time::Duration;

use consensus::core::Role;
use log_format::event::{HostRole, Text};
use log_format::ids::{HostId, JoinTokenId, LogIndex};
use log_format::wal::ConfState;
use node::{Input, Members, Node, Outcome, PeerMessage};
use projections::cluster::{HostRow, HostState};
use projections::model::CommandBody;

use super::{Event, World};
use crate::check::{Checker, Violation, ensure};
use crate::disk::End;
use crate::host::{Health, Host};
use crate::network::SendOutcome;
use crate::workload::Submission;

/// Maximum number of machines that join in a run.
const MAX_MACHINES: u8 = 8;
/// Minimum number of remaining hosts.
const MIN_HOSTS: usize = 2;
/// Maximum time between two checks by the administrator.
const LOST_HOST_CHECK: Duration = Duration::from_secs(3);
/// Maximum time between the admission and the start of a machine.
const STARTS_WITHIN: Duration = Duration::from_secs(8);
/// Maximum time before the first machines want to join.
const JOIN_WITHIN: Duration = Duration::from_secs(10);
/// The port of joining hosts, which is not used in this world.
const PORT: u16 = 7_400;

/// An action of the administrator.
#[derive(Debug)]
pub(super) enum AdminAction {
    /// Another machine is to join.
    Join,
    /// The administrator searches for lost hosts.
    ReplaceLostHosts,
    /// A host informs another one that it was removed.
    Farewell { by: HostId, to: HostId },
}

/// The state of the simulated administrator.
#[derive(Default)]
pub(super) struct Administrator {
    /// Number of machines so far. Each has its own name and address.
    machines: u8,
    /// Hosts that are to be removed.
    leaving: BTreeSet<HostId>,
    /// Tokens of machines that were refused and have given up. An earlier copy of the request may
    /// still be in transit, and would create a host without a machine.
    given_up: BTreeSet<JoinTokenId>,
    /// Hosts that joined with a sensor-only token.
    sensor_only: BTreeSet<HostId>,
    /// The voters at the last check.
    voters: Vec<HostId>,
}

impl World {
    /// Starts the administrator, if the run has one.
    pub(super) fn begin_to_administer(&mut self) {
        for _ in 0..self.faults.draw_joiner_count() {
            let after = self.prng.between(Duration::ZERO, JOIN_WITHIN);
            self.schedule(after, Event::AdminAction(AdminAction::Join));
        }
        if self.faults.has_administrator() {
            self.schedule(
                LOST_HOST_CHECK,
                Event::AdminAction(AdminAction::ReplaceLostHosts),
            );
        }
    }

    pub(super) fn run_admin_action(&mut self, admin_action: AdminAction) {
        match admin_action {
            AdminAction::Join => self.let_join(),
            AdminAction::ReplaceLostHosts => self.replace_lost_hosts(),
            AdminAction::Farewell { by, to } => self.push_input(to, Input::Removed { by }),
        }
    }

    /// Lets a machine join. It needs a token first.
    pub(super) fn let_join(&mut self) {
        if self.administrator.machines == MAX_MACHINES {
            return;
        }
        self.administrator.machines += 1;
        let token = JoinTokenId::new(self.prng.bytes());
        let verifier = self.prng.bytes();
        let role = if self.prng.chance_per_mille(150) {
            HostRole::SensorOnly
        } else {
            HostRole::VoterCapable
        };
        let issue = CommandBody::IssueJoinToken {
            token,
            verifier,
            role,
            seconds: None,
        };
        let submission = self.workload.admin_submission(self.now, issue);
        self.send_submission(submission);
    }

    /// Removes a host, if enough others remain.
    pub(super) fn remove(&mut self, id: HostId) {
        let leaving = &self.administrator.leaving;
        let staying = self
            .members
            .iter()
            .filter(|host| **host != id && !leaving.contains(host))
            .count();
        let is_new = !leaving.contains(&id) && self.members.contains(&id);
        if is_new && staying >= MIN_HOSTS && self.can_lose(id) {
            self.request_removal(id);
        }
    }

    fn request_removal(&mut self, host: HostId) {
        self.administrator.leaving.insert(host);
        let submission = self
            .workload
            .admin_submission(self.now, CommandBody::RemoveHost { host });
        self.send_submission(submission);
    }

    /// Replaces hosts that do not return.
    fn replace_lost_hosts(&mut self) {
        let after = self
            .prng
            .between(Duration::from_millis(200), LOST_HOST_CHECK);
        self.schedule(after, Event::AdminAction(AdminAction::ReplaceLostHosts));
        let is_lost = |id: &HostId| {
            self.hosts
                .get(id)
                .is_some_and(|host| host.health == Health::Lost)
        };
        let is_new = |id: &HostId| !self.administrator.leaving.contains(id);
        let lost: Vec<HostId> = self
            .members
            .iter()
            .copied()
            .filter(is_lost)
            .filter(is_new)
            .take(self.removable_host_count())
            .collect();
        for host in lost {
            self.request_removal(host);
            self.let_join();
        }
        for host in self.hosts_without_machine() {
            self.request_removal(host);
        }
    }

    /// Hosts that have no machine, and will never get one.
    fn hosts_without_machine(&self) -> Vec<HostId> {
        if self.administrator.given_up.is_empty() {
            return Vec::new();
        }
        let has_no_machine = |row: &&HostRow| {
            let was_refused = row
                .token
                .is_some_and(|token| self.administrator.given_up.contains(&token));
            was_refused && row.state != HostState::Removed && !self.hosts.contains_key(&row.host)
        };
        let hosts_without_machine_of = |node: &Node| -> Vec<HostId> {
            let views = node.views();
            let views = views.read().unwrap_or_else(PoisonError::into_inner);
            views
                .hosts
                .rows()
                .filter(has_no_machine)
                .map(|row| row.host)
                .collect()
        };
        let leads = |node: &&Node| node.consensus().role == Role::Leader;
        let mut hosts_without_machine = self
            .hosts
            .values()
            .filter_map(Host::node)
            .find(leads)
            .map(hosts_without_machine_of)
            .unwrap_or_default();
        hosts_without_machine.retain(|host| !self.administrator.leaving.contains(host));
        hosts_without_machine
    }

    /// Number of hosts that can be removed at once.
    fn removable_host_count(&self) -> usize {
        let leaving = self
            .members
            .iter()
            .filter(|host| self.administrator.leaving.contains(host))
            .count();
        self.members.len().saturating_sub(leaving + 1)
    }

    /// Erases a host's data directory, if the others can do without it.
    pub(super) fn wipe(&mut self, id: HostId) {
        let is_sound = self
            .hosts
            .get(&id)
            .is_some_and(|host| host.health == Health::Sound);
        if !is_sound || !self.members.contains(&id) || !self.can_lose(id) {
            return;
        }
        self.crash(id, End::PowerCut, Duration::ZERO);
        if let Some(host) = self.hosts.get_mut(&id) {
            host.wipe();
            self.counters.wiped += 1;
        }
    }

    /// Whether the others are a majority without this host, whatever membership change is in
    /// progress. Lost, damaged and leaving hosts together with this one must be fewer than half of
    /// all possible voters, by the most advanced host and by each single one. The remaining hosts
    /// do not know a change that only lost ones have applied.
    pub(super) fn can_lose(&self, id: HostId) -> bool {
        let sound = self
            .hosts
            .values()
            .filter(|host| host.health == Health::Sound);
        let known = sound.filter_map(Host::consensus_members);
        known
            .chain([self.checks.consensus_members().clone()])
            .all(|members| self.can_do_without(id, &members))
    }

    fn can_do_without(&self, id: HostId, members: &ConfState) -> bool {
        let is_unavailable = |host: &HostId| {
            let is_unsound = self
                .hosts
                .get(host)
                .is_some_and(|host| host.health != Health::Sound);
            *host == id || is_unsound || self.administrator.leaving.contains(host)
        };
        let all = members
            .voters
            .iter()
            .chain(&members.learners)
            .chain(std::iter::once(&id));
        let unavailable: BTreeSet<HostId> = all.copied().filter(is_unavailable).collect();
        let possible_voters: BTreeSet<HostId> = members
            .voters
            .iter()
            .copied()
            .chain(unavailable.iter().copied())
            .collect();
        2 * unavailable.len() < possible_voters.len()
    }

    /// The host that gets a request. Requests to join go to the leader, and the administrator
    /// changes members only at a host that may do so.
    pub(super) fn host_for(&mut self, submission: &Submission) -> Option<HostId> {
        if let CommandBody::JoinHost { token, .. } = submission.body {
            return self.join_leader(token);
        }
        let host = self.workload.choose_host()?;
        let changes_members = matches!(
            submission.body,
            CommandBody::RemoveHost { .. } | CommandBody::IssueJoinToken { .. }
        );
        let is_refused = changes_members && self.administrator.sensor_only.contains(&host);
        (!is_refused).then_some(host)
    }

    /// The leader, if it knows the token.
    fn join_leader(&self, token: JoinTokenId) -> Option<HostId> {
        let is_join_leader = |node: &Node| {
            node.consensus().role == Role::Leader && node.model().join_token(token).is_some()
        };
        let join_leader = self
            .hosts
            .iter()
            .find(|(_, host)| host.node().is_some_and(is_join_leader));
        join_leader.map(|(id, _)| *id)
    }

    /// Takes the administrator's or a joining machine's next step after a host has answered.
    pub(super) fn continue_administering(
        &mut self,
        at: HostId,
        submission: &Submission,
        outcome: &Outcome,
    ) -> Result<(), Violation> {
        if let (CommandBody::JoinHost { token, .. }, Outcome::Rejected(_)) =
            (&submission.body, outcome)
        {
            self.administrator.given_up.insert(*token);
        }
        if let (CommandBody::RemoveHost { host }, Outcome::Rejected(refusal)) =
            (&submission.body, outcome)
            && refusal.code == "host_lags"
        {
            self.administrator.leaving.remove(host);
        }
        if !matches!(outcome, Outcome::Committed { .. }) {
            return Ok(());
        }
        if let CommandBody::IssueJoinToken { token, .. } = submission.body {
            let number = self.administrator.machines;
            let address = IpAddr::from([10, 0, 1, number]);
            let name = Text::new(format!("machine-{token}").as_bytes());
            let peer = SocketAddr::new(address, PORT);
            let join = CommandBody::JoinHost {
                token,
                name,
                addresses: vec![address],
                peer,
                is_witness: false,
            };
            let submission = self.workload.admin_submission(self.now, join);
            self.send_submission(submission);
        }
        if let CommandBody::JoinHost { token, .. } = submission.body {
            self.admit(at, token)?;
        }
        Ok(())
    }

    /// A machine learns its host id and the other members. Some machines never start.
    fn admit(&mut self, at: HostId, token: JoinTokenId) -> Result<(), Violation> {
        let Some(node) = self.hosts.get(&at).and_then(Host::node) else {
            return Ok(());
        };
        let views = node.views();
        let views = views.read().unwrap_or_else(PoisonError::into_inner);
        let row = views.hosts.rows().find(|row| row.token == Some(token));
        let Some(id) = row
            .filter(|row| row.state != HostState::Removed)
            .map(|row| row.host)
        else {
            return Ok(()); // Removed again before it was informed.
        };
        if node.model().is_sensor_only(id) {
            self.administrator.sensor_only.insert(id);
        }
        let known = node.model().members().map(|member| member.host).collect();
        ensure(!self.hosts.contains_key(&id), Checker::Members, || {
            format!("host {at} admits a machine as host {id}, whose id was used before")
        })?;
        let mut host = Host::new(id, self.setup, self.faults.draw_joiner_skew(), known);
        if self.prng.chance_per_mille(100) {
            host.wipe();
        }
        self.trace.line(
            self.now,
            format_args!("host {id}: joins, {:?}", host.health),
        );
        self.hosts.insert(id, host);
        self.counters.joined += 1;
        let after = self.prng.log_uniform_up_to(STARTS_WITHIN);
        self.schedule(after, Event::Restart(id));
        self.schedule(after, Event::Sense(id));
        self.update_members();
        Ok(())
    }

    /// Updates the list of members.
    pub(super) fn update_members(&mut self) {
        let members: Vec<HostId> = self
            .hosts
            .keys()
            .copied()
            .filter(|host| !self.checks.is_removed(*host))
            .collect();
        if members != self.members {
            self.counters.removed += self
                .members
                .iter()
                .filter(|host| !members.contains(host))
                .count() as u64;
            self.workload.set_hosts(&members);
            self.members = members;
        }
    }

    /// Checks that a new voter has entries of the log.
    pub(super) fn check_votes(&mut self) -> Result<(), Violation> {
        let voters = &self.checks.consensus_members().voters;
        if *voters == self.administrator.voters {
            return Ok(());
        }
        let former_voters = std::mem::replace(&mut self.administrator.voters, voters.clone());
        if former_voters.is_empty() {
            return Ok(());
        }
        let new = self
            .administrator
            .voters
            .iter()
            .filter(|voter| !former_voters.contains(voter));
        for (id, host) in new.filter_map(|id| Some((id, self.hosts.get(id)?))) {
            let has_entries =
                host.health == Health::Lost || host.drive.held().last.index > LogIndex::new(0);
            ensure(has_entries, Checker::Members, || {
                format!("host {id} has a vote without entries of the log")
            })?;
        }
        Ok(())
    }

    /// Makes a host's transport accept these members from now on.
    pub(super) fn set_transport_members(&mut self, id: HostId, members: &Members) {
        if let Some(host) = self.hosts.get_mut(&id) {
            host.set_peers(members);
        }
    }

    /// A message arrives at a host's transport.
    pub(super) fn deliver_message(&mut self, from: HostId, to: HostId, message: PeerMessage) {
        if self.accepts_message(to, from, &message) {
            self.push_input(to, Input::Peer { from, message });
        }
    }

    /// Whether a host's transport accepts a message. A removed sender is informed.
    fn accepts_message(&mut self, to: HostId, from: HostId, message: &PeerMessage) -> bool {
        let Some(host) = self.hosts.get(&to) else {
            return false;
        };
        if host.accepts_peer(from) {
            return true;
        }
        let was_removed = host
            .node()
            .is_some_and(|node| node.model().host_state(from) == Some(HostState::Removed));
        match message {
            PeerMessage::Ping { .. } if was_removed => self.send_removal_notice(to, from),
            PeerMessage::Raft(_) => {
                if let Some(sender) = self.hosts.get_mut(&from) {
                    sender.note_unreachable(to);
                }
            }
            PeerMessage::Ping { .. }
            | PeerMessage::Pong { .. }
            | PeerMessage::Forward { .. }
            | PeerMessage::Forwarded { .. } => {}
        }
        false
    }

    fn send_removal_notice(&mut self, by: HostId, to: HostId) {
        if let SendOutcome::Arrives(after) = self.network.send(self.now, by, to) {
            for after in after {
                self.schedule(after, Event::AdminAction(AdminAction::Farewell { by, to }));
            }
        }
    }

    /// Whether all lost hosts have been replaced.
    pub(super) fn are_lost_hosts_replaced(&self) -> bool {
        let is_lost = |id: &HostId| {
            self.hosts
                .get(id)
                .is_some_and(|host| host.health == Health::Lost)
        };
        !self.faults.has_administrator() || !self.members.iter().any(is_lost)
    }

    /// Whether every removed host that could be informed knows that it was removed.
    pub(super) fn do_removed_hosts_know(&self) -> bool {
        self.hosts
            .iter()
            .filter(|(id, _)| !self.members.contains(id))
            .all(|(_, host)| {
                let Some(node) = host.node() else { return true };
                let hears = host.peers().any(|peer| self.members.contains(&peer));
                !hears || node.overview(host.now(self.now)).is_removed
            })
    }
}
