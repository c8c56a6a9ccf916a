//! The pure core. It owns raft and does no I/O: inputs go in, effects come out. The same inputs and
//! the same seed give the same effects.
//!
//! ```text
//!            Input                       Effect
//!  ticks ──┐                        ┌──> Send ────────────────────> transport
//!  peers ──┤   ┌──────┐             ├──> Persist ─> writer ─ then ─> transport
//!  writer ─┼──>│ Core │─────────────┤                  └─ Input::Persisted
//!  propose ┤   └──────┘             ├──> Committed ─> entries() ─> projections
//!  read ───┘                        └──> Proposed / Refused / ReadReady / Leader… ─> caller
//! ```

mod admit;
mod change;
mod config;
mod drain;
mod election;
pub(crate) mod entry;
mod io;
mod log;
pub mod membership;
mod promise;
mod proven;
mod reads;
mod ready;
mod snapshot;
mod split;
mod stall;
#[cfg(test)]
mod tests;

use log_format::ids::{HostId, LogIndex, Term};
use log_format::wal::{ConfState, LogEntry, LogPosition};
use raft::eraftpb::{Entry, Message, MessageType};
use raft::{RawNode, SnapshotStatus, StateRole};

use self::election::ElectionClock;
pub(crate) use self::election::SplitMix64;
use self::log::Log;
use self::proven::Changes;
use self::reads::Reads;
use self::ready::Progress;
use self::snapshot::{Outstanding, Parked};
use self::stall::Stall;

pub use self::config::{CoreConfig, CoreError, MAX_PROPOSAL_BYTES, Restored};
pub use self::entry::members_after;
pub use self::io::{Effect, Halt, Input, PersistRequest, Proposal, Refusal, Role, Status, Ticket};
pub use self::log::EntryReader;
pub use self::promise::Promise;
pub use self::snapshot::{MAX_MANIFEST_BYTES, SNAPSHOT_TICKS, SnapshotPoint};

/// A learner forgets a silent leader after this many election timeouts. By then the voters have
/// elected the next one, if they can.
const ELECTIONS_WAITED: usize = 3;

/// One host's replica of the log.
pub struct Core {
    node: RawNode<Log>,
    host: HostId,
    election: ElectionClock,
    progress: Progress,
    /// Membership changes that are not known to be committed.
    changes: Changes,
    reads: Reads,
    parked: Parked,
    outstanding: Outstanding,
    /// Ticks after which a read is dropped.
    read_ticks: usize,
    stall: Stall,
    /// Ticks after which a leader with a stalled disk transfers leadership.
    stall_ticks: usize,
    max_uncommitted: usize,
    leadership: Leadership,
    halted: bool,
}

/// ```text
///   None ──elected──> Elected ──own entry committed──> Ready
///    ^                   │                               │
///    └───────────────────┴────────────── lost ───────────┘
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leadership {
    None,
    Elected { term: Term },
    Ready { term: Term },
}

impl Core {
    /// Creates a core that continues from `restored`. `log` reads the entries on disk.
    /// `election_seed` must differ between hosts and between any two starts of one host.
    ///
    /// Entries up to [`Status::commit`] are committed already. The caller replays them with
    /// [`Self::entries`].
    pub fn new(
        config: &CoreConfig,
        restored: Restored,
        log: Box<dyn EntryReader>,
        election_seed: u64,
    ) -> Result<Self, CoreError> {
        let restored = restored.checked()?;
        let raft = config.to_raft(restored.hard_state.commit);
        let min = raft.min_election_tick();
        let max = raft.max_election_tick();
        let progress = Progress::new(restored.hard_state);
        let log = Log::new(log, restored, config.max_tail_bytes);
        let changes = membership_changes_after(&log, progress.committed())?;
        let mut node = RawNode::new(&raft, log, &drain::logger())
            .map_err(|source| CoreError::Start { source })?;
        let mut seeds = SplitMix64::of(election_seed, config.host.get());
        let mut election = ElectionClock::new(seeds.next(), min, max);
        election.override_timeout(&mut node.raft);
        Ok(Self {
            node,
            host: config.host,
            election,
            progress,
            changes,
            reads: Reads::new(config.host, seeds.next()),
            parked: Parked::default(),
            outstanding: Outstanding::default(),
            read_ticks: config.election_ticks,
            stall: Stall::default(),
            // A stalled disk gets as much time as the followers would give a silent leader.
            stall_ticks: config.election_ticks.saturating_mul(2),
            max_uncommitted: config.max_uncommitted_bytes,
            leadership: Leadership::None,
            halted: false,
        })
    }

    pub fn handle(&mut self, input: Input, effects: &mut Vec<Effect>) {
        self.handle_all(std::iter::once(input), effects);
    }

    /// Handles all inputs of one iteration. Its proposals leave as one message and its reads as one
    /// request, both after the other inputs. The caller limits the size of an iteration.
    pub fn handle_all(&mut self, inputs: impl Iterator<Item = Input>, effects: &mut Vec<Effect>) {
        let mut proposals = Vec::new();
        let mut reads = Vec::new();
        for input in inputs {
            if self.halted {
                return;
            }
            match input {
                Input::Tick => self.tick(effects),
                Input::Peer { from, message } => self.step(from, *message, effects),
                Input::Propose(proposal) => proposals.push(proposal),
                Input::Read { ticket } => reads.push(ticket),
                Input::Persisted { number } => self.on_persisted(number),
                Input::Unreachable { host } => self.node.report_unreachable(host.get()),
                Input::Transfer { to } => self.transfer(to),
                Input::Campaign => self.campaign(),
                Input::ChangeMembers { ticket, change } => {
                    self.change_members(ticket, change, effects)
                }
                Input::Retired { base, snapshot } => self.drop_log_prefix(base, snapshot),
                Input::Fetched { index } => self.install_fetched_snapshot(index, effects),
                Input::FetchFailed { index } => drop(self.parked.take(index)),
            }
        }
        if self.halted {
            return;
        }
        self.process_role_change(effects);
        self.propose(proposals, effects);
        self.read(reads, effects);
        self.process_raft_output(effects);
    }

    /// Committed entries in `from..until` in order: as many as fit in `max_bytes`, but at least
    /// one. Returns nothing past the commit watermark. May block on the disk for old entries.
    pub fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, CoreError> {
        let until = until.min(self.progress.committed().next());
        let entries = self.node.store().read(from.get(), until.get(), max_bytes);
        let entries = entries.map_err(|source| CoreError::Read {
            from,
            until,
            source,
        })?;
        Ok(entries.into_iter().map(entry::from_raft).collect())
    }

    /// The leader that this host knows. A host without a vote never starts an election, so its raft
    /// would remember the last leader forever. This function returns `None` once the voters have
    /// had time to elect the next leader.
    pub fn leader(&self) -> Option<HostId> {
        let raft = &self.node.raft;
        let has_no_vote = raft.state == StateRole::Follower && !raft.promotable();
        let is_lost =
            has_no_vote && ELECTIONS_WAITED * raft.election_timeout() <= raft.election_elapsed;
        if is_lost {
            None
        } else {
            entry::host(raft.leader_id)
        }
    }

    /// Whether entries of this host's log are still being written. New proposals wait for them.
    pub fn is_writing(&self) -> bool {
        !self.progress.entries_durable()
    }

    /// The durable commit index. After a power cut, this host restarts with at least this one.
    pub fn durable_commit(&self) -> LogIndex {
        self.progress.durable_commit()
    }

    pub fn status(&self) -> Status {
        let raft = &self.node.raft;
        let conf = entry::conf_state_from_raft(&raft.prs().conf().to_conf_state());
        Status {
            role: self.role(&conf),
            term: Term::new(raft.term),
            leader: self.leader(),
            commit: self.progress.committed(),
            last: LogIndex::new(raft.raft_log.last_index()),
            voters: conf.voters,
            learners: conf.learners,
            progress: self.follower_progress(),
            answering: self.answering_hosts(),
        }
    }

    fn role(&self, conf: &ConfState) -> Role {
        match self.node.raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Candidate => Role::Candidate,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Follower if conf.voters.contains(&self.host) => Role::Follower,
            StateRole::Follower => Role::Learner,
        }
    }

    fn follower_progress(&self) -> Vec<(HostId, LogIndex)> {
        if !self.leads() {
            return Vec::new();
        }
        let progress = self.node.raft.prs().iter();
        let mut followers: Vec<_> = progress
            .map(|(&id, progress)| (HostId::new(id), LogIndex::new(progress.matched)))
            .filter(|(host, _)| *host != self.host)
            .collect();
        followers.sort_unstable();
        followers
    }

    /// The hosts that have answered recently. Raft resets this list after each quorum check, and
    /// the hosts respond again within a heartbeat.
    fn answering_hosts(&self) -> Vec<HostId> {
        let progress = self
            .node
            .raft
            .prs()
            .iter()
            .filter(|(_, progress)| self.leads() && progress.recent_active);
        progress
            .map(|(&id, _)| HostId::new(id))
            .filter(|host| *host != self.host)
            .collect()
    }

    fn tick(&mut self, effects: &mut Vec<Effect>) {
        let expired = self.reads.tick();
        effects.extend(
            expired
                .into_iter()
                .map(|ticket| Effect::ReadDropped { ticket }),
        );
        for host in self.outstanding.tick() {
            self.node
                .report_snapshot(host.get(), SnapshotStatus::Failure);
        }
        if self.is_only_voter() && self.node.raft.state == StateRole::Follower {
            // No other host could lead, so there is no reason to wait.
            self.campaign();
        }
        self.hand_over_if_disk_stalls();
        // A host whose own log is not durable yet could not stand for election. While its disk is
        // behind, its election timeout does not advance.
        if self.leads() || self.progress.entries_durable() {
            self.node.tick();
            self.election
                .override_timeout_after_tick(&mut self.node.raft);
        }
        self.process_role_change(effects);
    }

    /// Whether this host is the only voter.
    fn is_only_voter(&self) -> bool {
        let members = self.node.raft.prs().conf().to_conf_state();
        members.voters == [self.host.get()] && members.voters_outgoing.is_empty()
    }

    fn step(&mut self, from: HostId, message: Message, effects: &mut Vec<Effect>) {
        if let Err(reason) = admit::check(self, from, &message) {
            tracing::debug!(%from, kind = ?message.msg_type, %reason, "peer message ignored");
            return;
        }
        let kind = message.msg_type;
        let commit = message.commit;
        let last = self.node.raft.raft_log.last_index();
        if kind == MessageType::MsgHeartbeat && self.node.raft.term <= message.term && last < commit
        {
            self.halt(
                Halt::ForgotEntries {
                    leader: from,
                    acknowledged: LogIndex::new(commit),
                    last: LogIndex::new(last),
                },
                effects,
            );
            return;
        }
        if kind == MessageType::MsgSnapshot && self.must_fetch(&message) {
            self.park_snapshot(from, message, effects);
            return;
        }
        if let Err(error) = self.node.step(message) {
            tracing::debug!(%from, ?kind, %error, "raft ignored a peer message");
        }
        self.process_role_change(effects);
    }

    /// Transfers leadership if this host is the leader. On another host, raft would forward the
    /// request to the leader in the name of the intended successor.
    fn transfer(&mut self, to: HostId) {
        if self.leads() {
            self.node.transfer_leader(to.get());
        }
    }

    fn campaign(&mut self) {
        // A candidate advertises its last entry, so its log must be durable.
        if self.progress.entries_durable() {
            // A host that has no vote or leads already ignores this. Raft logs why.
            drop(self.node.campaign());
        }
    }

    fn on_persisted(&mut self, number: u64) {
        let number = self.progress.persisted(number);
        self.node.on_persist_ready(number);
        self.node.mut_store().evict(number);
        ready::advance_applied(self);
    }

    fn propose(&mut self, proposals: Vec<Proposal>, effects: &mut Vec<Effect>) {
        if proposals.is_empty() {
            return;
        }
        // Once a proposal is refused as busy, later ones are refused too, which keeps their order.
        let mut refusal_for_all = self.proposal_refusal();
        let mut free_bytes = self.free_uncommitted_bytes();
        let mut tickets = Vec::new();
        let mut entries = Vec::new();
        for Proposal { ticket, data } in proposals {
            let bytes = data.len();
            let reason = if bytes == 0 || bytes > MAX_PROPOSAL_BYTES {
                Some(Refusal::Size { bytes })
            } else {
                refusal_for_all = refusal_for_all.or((free_bytes < bytes).then_some(Refusal::Busy));
                refusal_for_all
            };
            if let Some(reason) = reason {
                effects.push(Effect::Refused { ticket, reason });
                continue;
            }
            free_bytes -= bytes;
            entries.push(Entry {
                data,
                ..Entry::default()
            });
            tickets.push(ticket);
        }
        self.append(tickets, entries, effects);
    }

    /// Passes all proposals to raft as one message, so that raft sends one append to each follower.
    fn append(&mut self, tickets: Vec<Ticket>, entries: Vec<Entry>, effects: &mut Vec<Effect>) {
        if entries.is_empty() {
            return;
        }
        let term = self.node.raft.term;
        let last = self.node.raft.raft_log.last_index();
        let message = Message {
            msg_type: MessageType::MsgPropose,
            from: self.host.get(),
            entries: entries.into(),
            ..Message::default()
        };
        match self.node.raft.step(message) {
            Ok(()) => effects.extend((last + 1..).zip(tickets).map(|(index, ticket)| {
                let term = Term::new(term);
                let index = LogIndex::new(index);
                Effect::Proposed {
                    ticket,
                    at: LogPosition { term, index },
                }
            })),
            Err(error) => {
                tracing::debug!(%error, "raft refused proposals");
                let refused = |ticket| Effect::Refused {
                    ticket,
                    reason: Refusal::Busy,
                };
                effects.extend(tickets.into_iter().map(refused));
            }
        }
    }

    /// Why this host cannot accept proposals now; `None` if it can. A follower must refuse, because
    /// raft would forward the proposal and the proposer would lose track of it.
    fn proposal_refusal(&self) -> Option<Refusal> {
        let raft = &self.node.raft;
        if !self.leads() || raft.prs().get(self.host.get()).is_none() {
            let hint = entry::host(raft.leader_id).filter(|leader| *leader != self.host);
            return Some(Refusal::NotLeader { hint });
        }
        let to = HostId::new(raft.lead_transferee?);
        Some(Refusal::Transferring { to })
    }

    fn free_uncommitted_bytes(&self) -> usize {
        self.max_uncommitted
            .saturating_sub(self.node.raft.uncommitted_size())
    }

    /// Sends one read index request for all reads.
    fn read(&mut self, tickets: Vec<Ticket>, effects: &mut Vec<Effect>) {
        if tickets.is_empty() {
            return;
        }
        let before = self.count_accepted_reads();
        if !self.reads.is_full() {
            self.node.read_index(self.reads.next_context());
        }
        if before == self.count_accepted_reads() {
            // Without a known leader, or as a leader without a committed entry of its term, raft
            // drops a read and returns no error.
            effects.extend(
                tickets
                    .into_iter()
                    .map(|ticket| Effect::ReadDropped { ticket }),
            );
            return;
        }
        self.reads.record_sent(tickets, self.read_ticks);
    }

    /// Counts the accepted reads in all their stages: waiting, answered, or on their way to the
    /// leader.
    fn count_accepted_reads(&self) -> usize {
        let raft = &self.node.raft;
        raft.pending_read_count() + raft.ready_read_count() + raft.msgs.len()
    }

    /// Processes raft's output as soon as its role has changed, so that the output of one role
    /// never leaves under the rules of another.
    fn process_role_change(&mut self, effects: &mut Vec<Effect>) {
        if self.election.role_changed(&self.node.raft) {
            self.process_raft_output(effects);
        }
    }

    /// Processes all pending output of raft, and reports changes of leadership.
    fn process_raft_output(&mut self, effects: &mut Vec<Effect>) {
        self.commit_proven_entries();
        if self.election.role_changed(&self.node.raft) {
            let dropped = self.reads.drop_all();
            effects.extend(
                dropped
                    .into_iter()
                    .map(|ticket| Effect::ReadDropped { ticket }),
            );
        }
        self.election.override_timeout(&mut self.node.raft);
        self.update_leadership(effects);
        ready::process_all_ready(self, effects);
        self.update_leadership(effects);
        self.report_leader_ready(effects);
    }

    /// Informs raft about entries that the log proves to be committed.
    fn commit_proven_entries(&mut self) {
        let log = &mut self.node.raft.raft_log;
        if let Some(index) = self
            .changes
            .proven_commit_index()
            .filter(|index| *index <= log.last_index())
        {
            log.commit_to(index);
        }
    }

    /// Updates `leadership`, and emits [`Effect::LeaderLost`] if a leadership of this host has
    /// ended.
    fn update_leadership(&mut self, effects: &mut Vec<Effect>) {
        let current_term = self.leads().then(|| Term::new(self.node.raft.term));
        let previous_term = match self.leadership {
            Leadership::None => None,
            Leadership::Elected { term } | Leadership::Ready { term } => Some(term),
        };
        if previous_term == current_term {
            return;
        }
        self.outstanding.clear();
        if let Some(term) = previous_term {
            tracing::info!(host = %self.host, %term, "leadership lost");
            effects.push(Effect::LeaderLost { term });
        }
        self.leadership =
            current_term.map_or(Leadership::None, |term| Leadership::Elected { term });
    }

    /// Emits [`Effect::LeaderReady`] once an entry of this leader's own term is committed.
    fn report_leader_ready(&mut self, effects: &mut Vec<Effect>) {
        let Leadership::Elected { term } = self.leadership else {
            return;
        };
        #[cfg(bug = "decide_before_own_entry")]
        if log_format::planted::is_on("decide_before_own_entry") {
            effects.push(Effect::LeaderReady { term });
            self.leadership = Leadership::Ready { term };
            return;
        }
        if self.node.raft.apply_to_current_term() {
            tracing::info!(host = %self.host, %term, "leader");
            effects.push(Effect::LeaderReady { term });
            self.leadership = Leadership::Ready { term };
        }
    }

    fn halt(&mut self, halt: Halt, effects: &mut Vec<Effect>) {
        self.halted = true;
        effects.push(Effect::Halt(halt));
    }

    fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }
}

/// Finds the membership changes in the log after the index `committed`.
fn membership_changes_after(log: &Log, committed: LogIndex) -> Result<Changes, CoreError> {
    /// Maximum number of bytes in one read.
    const MAX_READ_BYTES: usize = 1 << 20;
    let mut changes = Changes::default();
    let mut from = committed.next();
    let until = LogIndex::new(log.last()).next();
    while from < until {
        let entries = log
            .read(from.get(), until.get(), MAX_READ_BYTES)
            .map_err(|source| CoreError::Read {
                from,
                until,
                source,
            })?;
        let Some(last) = entries.last() else { break };
        from = LogIndex::new(last.index).next();
        changes.on_appended(&entries);
    }
    Ok(changes)
}
