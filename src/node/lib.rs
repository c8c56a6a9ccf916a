//! One host as a pure object: consensus, decision model, read models and outbox, without any IO.
//!
//! The runtime (or the simulator) passes in what happened, with the time, and carries out the
//! outputs:
//!
//! ```text
//! Input ──> handle ──> Output        submit.rs   a command finds the leader, is decided, becomes an entry
//! (exchange.rs)                      groups.rs   which decisions are proposed together
//!                                    apply.rs    a committed entry is folded, on every host
//!                                    peers.rs    which hosts answer, and their status
//!                                    membership.rs  which hosts are members
//!                                    transfer.rs transfers of leadership
//!                                    frame.rs    rebuilt projections replace the served ones
//!                                    chapters.rs sealing, signing, erasing and truncating the log
//!                                    saving.rs   when the state is saved, and whether hosts agree on it
//!                                    wire.rs     the encoding of messages between hosts
//! ```
//!
//! The main type is [`Node`]. The *shell* is the code that drives it, and an *iteration* is one
//! round of the shell's loop. To *fold* an entry is to apply its events to the models. An
//! *observation* is a sensor's report on its way into the log, and the *spool* keeps it on disk
//! until then. A *chapter* is a finished range of the log, and its *seal* holds the hashes that
//! prove its contents.
//!
//! Only the leader proposes; only [`apply`] evolves the committed models. The leader decides
//! against `speculation`: the committed model plus everything that it has proposed and that is not
//! committed yet. It exists exactly while this host leads and an entry of its own term is
//! committed; losing leadership drops it.

mod apply;
pub mod chapters;
mod committed;
mod exchange;
mod frame;
mod groups;
mod level;
mod membership;
mod observations;
mod outbox;
pub mod panic_open;
mod peers;
mod reads;
mod saving;
pub mod seal;
pub mod spool_worker;
pub mod state;
mod submit;
#[cfg(test)]
mod tests;
mod transfer;
pub mod wire;
pub mod witness;

use std::collections::BTreeMap;
use std::sync::{Arc, RwLock, RwLockReadGuard};
use std::time::Duration;

use consensus::core::{Core, CoreError, Effect, Input as CoreInput, Proposal, Ticket};
pub use consensus::rt::transport::{PeerMessage, TwinSign};
use log_format::envelope::Envelope;
use log_format::ids::{
    ClusterId, CommandId, HostId, Incarnation, LogIndex, OriginSequence, Salt, Term,
};
use log_format::time::Timestamp;
use projections::failover::plan::lapses::Lapses;
use projections::failover::plan::stalls::Stalls;
use projections::model::ReadModels;
use sha2::{Digest, Sha256};
use thiserror::Error;

use chapters::ChapterTracker;
pub use chapters::{ChapterSettings, CountOrder, EraseOrder, SealOrder};
pub use exchange::{HaltReason, Input, Outcome, Output};
pub use frame::Handover;
use membership::Membership;
pub use membership::{Contact, Members, REMOVED, Trust};
pub use observations::{Spooled, sequence_before_start};
pub use outbox::Observation;
use outbox::Outbox;
use peers::Peers;
pub use peers::{ClusterOverview, HostOverview};
use reads::Reads;
use saving::Saving;
use submit::{Decided, Requester, Speculation};
use transfer::Transfer;

/// The identity of a host, and what it knows at its start.
#[derive(Debug, Clone)]
pub struct Identity {
    pub cluster: ClusterId,
    pub host: HostId,
    /// A random number from the creation of the data directory. Another directory under the same
    /// host id is another incarnation.
    pub incarnation: Incarnation,
    /// The number of the last observation that earlier starts left in the spool, if there is any.
    pub spooled: Option<OriginSequence>,
    /// How often the process was started on this data directory, from 1. This keeps the numbers of
    /// observations rising.
    pub start: u32,
    /// The hosts of the cluster, to be enrolled once.
    pub hosts: Vec<KnownHost>,
}

/// A host of the start-up configuration.
#[derive(Debug, Clone)]
pub struct KnownHost {
    pub host: HostId,
    pub name: String,
    /// The host's own addresses.
    pub addresses: Vec<std::net::IpAddr>,
}

/// The two clocks, read by the shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// The wall clock, for times that are recorded.
    pub wall: Timestamp,
    /// The time since the process started, for timeouts.
    pub monotonic: Duration,
}

/// Random bytes for ids and salts, derived from one secret that the shell has generated.
pub(crate) struct Randomness {
    secret: [u8; 32],
    drawn: u64,
}

impl Randomness {
    fn draw(&mut self) -> [u8; 16] {
        self.drawn += 1;
        let digest = Sha256::new()
            .chain_update(self.secret)
            .chain_update(self.drawn.to_le_bytes())
            .finalize();
        let mut bytes = [0; 16];
        for (to, from) in bytes.iter_mut().zip(digest) {
            *to = from;
        }
        bytes
    }

    fn salt(&mut self) -> Salt {
        Salt::new(self.draw())
    }

    fn command_id(&mut self) -> CommandId {
        CommandId::new(self.draw())
    }
}

/// The state machine of one host. It takes [`Input`]s, returns [`Output`]s, and leaves all sending
/// and writing to its shell.
pub struct Node {
    identity: Identity,
    core: Core,
    state: committed::CommittedState,
    applied: LogIndex,
    /// The last state hash and its index: many callers may ask, and computing it reads the whole
    /// state.
    hashed: Option<(LogIndex, [u8; 32])>,
    /// The index up to which a snapshot is being folded, one piece in each iteration. Entries that
    /// are committed meanwhile wait for it.
    behind: Option<LogIndex>,
    /// The index that was committed in this iteration. It is folded once the next group has been
    /// proposed.
    unfolded: Option<LogIndex>,
    speculation: Option<Speculation>,
    /// The requesters that wait for each uncommitted entry in this leader's log, with the entry's
    /// term.
    waiting: BTreeMap<LogIndex, Vec<(Term, Requester)>>,
    /// Decisions that go to consensus at the end of this iteration, or with the next group.
    decided: Vec<(Proposal, Decided)>,
    /// When the last group was proposed, by the monotonic clock.
    proposed_at: Duration,
    /// Decisions that consensus has received, but not yet given a position.
    proposed: BTreeMap<Ticket, Decided>,
    /// Requesters that wait for the effect of a decision of this iteration. That decision may still
    /// fail to enter the log.
    following: Vec<(LogIndex, Requester)>,
    /// The entries in this leader's log that are not folded yet. They are the difference between
    /// `speculation` and the committed model.
    in_flight: BTreeMap<LogIndex, Envelope>,
    /// Whether `speculation` has to be rebuilt, because a decision did not enter the log, or not at
    /// the expected index.
    is_speculation_stale: bool,
    outbox: Outbox,
    /// Whether an outcome has arrived for an entry that is already folded here.
    is_settling_due: bool,
    /// When the last message of the leader arrived, by the monotonic clock.
    leader_heard: Duration,
    reads: Reads,
    /// Reads that consensus lost since the last tick.
    dropped_reads: Vec<Ticket>,
    peers: Peers,
    lapses: Lapses,
    stalls: Stalls,
    membership: Membership,
    /// The leadership transfer that is under way.
    transfer: Option<Transfer>,
    tracker: ChapterTracker,
    saving: Saving,
    randomness: Randomness,
    next_ticket: u64,
    is_halted: bool,
}

impl Node {
    /// Creates a node. [`Node::start`] then folds what is already committed. `secret` must be
    /// random and known only to this host.
    pub fn new(identity: Identity, core: Core, secret: [u8; 32], now: Now) -> Self {
        let peers = Peers::new(&identity, now);
        let outbox = Outbox::new(&identity);
        Self {
            identity,
            core,
            state: committed::CommittedState::default(),
            applied: LogIndex::new(0),
            hashed: None,
            behind: None,
            unfolded: None,
            speculation: None,
            waiting: BTreeMap::new(),
            decided: Vec::new(),
            proposed_at: now.monotonic,
            proposed: BTreeMap::new(),
            following: Vec::new(),
            in_flight: BTreeMap::new(),
            is_speculation_stale: false,
            outbox,
            is_settling_due: false,
            leader_heard: now.monotonic,
            reads: Reads::default(),
            dropped_reads: Vec::new(),
            peers,
            lapses: Lapses::default(),
            stalls: Stalls::default(),
            membership: Membership::default(),
            transfer: None,
            tracker: ChapterTracker::default(),
            saving: Saving::default(),
            randomness: Randomness { secret, drawn: 0 },
            next_ticket: 0,
            is_halted: false,
        }
    }

    /// The read models; a query holds the lock while it runs.
    pub fn views(&self) -> Arc<RwLock<ReadModels>> {
        self.state.share()
    }

    /// The committed model, with its views.
    pub fn model(&self) -> RwLockReadGuard<'_, ReadModels> {
        self.state.read()
    }

    /// The last entry folded.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    pub fn consensus(&self) -> consensus::core::Status {
        self.core.status()
    }

    /// Restores states that were folded up to a committed entry. `open_bytes` is the size of the
    /// entries after the last cut of a chapter, as far as that is known. A shell calls this before
    /// [`Node::start`].
    pub fn restore(&mut self, folded: ReadModels, open_bytes: u64) {
        self.applied = folded.applied();
        *self.state.write() = folded;
        self.tracker.set_open_bytes(open_bytes);
    }

    /// Folds what was committed before the last stop; to be called once, before the first input.
    pub fn start(&mut self, outputs: &mut Vec<Output>) {
        let commit = self.core.status().commit;
        self.apply_upto(commit, outputs);
        self.report_members(outputs); // States that were taken up may leave nothing to fold.
        let Identity {
            host, incarnation, ..
        } = self.identity;
        self.outbox
            .resume(self.state.read().acknowledged_sequence(host, incarnation));
        #[cfg(bug = "apply_twice_after_restart")]
        if log_format::planted::is_on("apply_twice_after_restart") {
            self.applied = LogIndex::new(self.applied.get().saturating_sub(1));
        }
    }

    /// Handles all inputs of one iteration. Commands that are decided in one iteration are proposed
    /// together.
    pub fn handle_all(
        &mut self,
        inputs: impl IntoIterator<Item = Input>,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        self.begin_iteration(inputs, now, outputs);
        self.end_iteration(now, outputs);
    }

    /// The first half of [`Node::handle_all`]. If a shell carries out these outputs before
    /// [`Node::end_iteration`], disks and peers work on the next group while the last one is
    /// folded.
    pub fn begin_iteration(
        &mut self,
        inputs: impl IntoIterator<Item = Input>,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        // A command that the leader did not accept is sent again with the next command or tick, not
        // at once. Otherwise a busy leader would be asked without end.
        let mut should_dispatch = false;
        for input in inputs {
            if self.is_halted {
                return;
            }
            should_dispatch |= matches!(
                input,
                Input::Submit { .. } | Input::Observe(_) | Input::Spooled(_) | Input::Tick
            );
            self.handle(input, now, outputs);
        }
        if should_dispatch {
            self.dispatch_outbox(now, outputs);
        }
        if self.unfolded.is_some() {
            self.propose_decided(now, outputs);
            groups::drop_redundant_commits(outputs);
        }
    }

    /// The second half of [`Node::handle_all`]; it must follow each [`Node::begin_iteration`].
    pub fn end_iteration(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if self.is_halted {
            return;
        }
        self.fold_deferred_commit(outputs);
        self.fold_snapshot_chunk(outputs);
        self.maintain_chapters(now, outputs);
        self.propose_decided(now, outputs);
        self.confirm_reads(now, outputs);
        if self.is_settling_due {
            self.answer_folded_commands(outputs);
        }
    }

    fn handle(&mut self, input: Input, now: Now, outputs: &mut Vec<Output>) {
        let is_raft = matches!(
            input,
            Input::Peer {
                message: PeerMessage::Raft(_),
                ..
            }
        );
        if !is_raft && !matches!(input, Input::Submit { .. } | Input::Persisted { .. }) {
            self.fold_deferred_commit(outputs);
            if self.is_halted {
                return;
            }
        }
        match input {
            Input::Tick => self.tick(now, outputs),
            Input::Peer { from, message } => self.handle_peer_message(from, message, now, outputs),
            Input::Unreachable { host } => {
                self.drive_consensus(CoreInput::Unreachable { host }, now, outputs)
            }
            // A sensor-only host has no say in which hosts belong to the cluster.
            Input::Removed { by } | Input::IncarnationMismatch { by } | Input::Twin { by, .. }
                if self.state.read().is_sensor_only(by) => {}
            Input::Twin { by, sign } => self.halt(HaltReason::Twin { by, sign }, outputs),
            Input::Removed { by } => self.membership.removed_by(by),
            Input::IncarnationMismatch { by } => {
                self.halt(HaltReason::IncarnationMismatch { by }, outputs)
            }
            Input::Submit {
                ticket,
                id,
                by,
                body,
            } => self.outbox.submit(ticket, id, by, body, now),
            Input::Observe(observation) if self.is_too_new(&observation.fact) => {}
            Input::Observe(observation) => {
                self.outbox
                    .observe(observation, &mut self.randomness, outputs);
            }
            Input::Spooled(spooled) => self.outbox.spooled(spooled, now, &mut self.randomness),
            Input::Persisted { number } => {
                self.drive_deferring_commit(CoreInput::Persisted { number }, now, outputs)
            }
            Input::Status { status, panic_open } => self.peers.set_own_status(*status, panic_open),
            Input::Plan => {
                let plan = projections::protection::firewall::desired_plan(
                    &self.state.read().protection(),
                    self.identity.host,
                    now.wall,
                );
                outputs.push(Output::Plan {
                    plan,
                    upto: self.applied,
                });
            }
            Input::StateHash { ticket } => self.state_hash(ticket, outputs),
            Input::Progress { ticket } => self.report_progress(ticket, outputs),
            Input::Folded(rebuilt) => self.swap_in_rebuilt(rebuilt, outputs),
            Input::Read { ticket } => self.start_read(ticket, now, outputs),
            Input::Sealed { seal } => self.handle_sealed(*seal),
            Input::Counted { chapter, counts } => self.handle_counted(chapter, counts, now),
            Input::Fetched {
                index,
                seals,
                state,
            } => {
                self.keep_fetched_state(state);
                self.handle_fetched(index, seals, now, outputs);
            }
            Input::Saved(header) => self.handle_saved(header, now),
            Input::Mended(mended) => self.handle_mended(mended, now),
            Input::FetchFailed { index } => {
                self.drive_consensus(CoreInput::FetchFailed { index }, now, outputs)
            }
            Input::Transfer { to } => {
                self.drive_consensus(CoreInput::Transfer { to }, now, outputs)
            }
        }
    }

    fn tick(&mut self, now: Now, outputs: &mut Vec<Output>) {
        self.drive_consensus(CoreInput::Tick, now, outputs);
        self.ping(now, outputs);
        self.lapses
            .record_lease_policies(self.state.read().compute().failover(), now.monotonic);
        self.stalls.record_progress(
            self.peers
                .progress(self.applied, self.core.status().commit, now),
            now.monotonic,
        );
        self.issue_own_commands(now, outputs);
        self.reconcile_members(now, outputs);
        self.log_removal();
        self.request_housekeeping(now, outputs);
        self.submit_own_attestations(now);
        self.outbox.expire(now, outputs);
        self.tick_reads(now, outputs);
        self.tick_transfer(outputs);
        self.dispatch_outbox(now, outputs);
        outputs.push(Output::Cluster(self.overview(now)));
    }

    fn handle_peer_message(
        &mut self,
        from: HostId,
        message: PeerMessage,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        match message {
            // A sensor-only host never leads, so it must not pass for a leader or a candidate.
            _ if message.is_sent_only_by_voters() && self.state.read().is_sensor_only(from) => {}
            PeerMessage::Raft(_) if self.is_too_old(from) => {}
            PeerMessage::Raft(message) => {
                self.lapses.record_heard(from, now.monotonic);
                self.drive_deferring_commit(CoreInput::Peer { from, message }, now, outputs);
                if self.core.leader() == Some(from) {
                    self.leader_heard = now.monotonic;
                    self.membership.confirm_membership();
                }
            }
            PeerMessage::Ping { sent_at, status } => {
                self.peers.handle_ping(from, &status, now);
                let message = PeerMessage::Pong {
                    echo_sent_at: sent_at,
                    received_at: now.wall,
                };
                outputs.push(Output::Send { to: from, message });
            }
            PeerMessage::Pong {
                echo_sent_at,
                received_at,
            } => {
                self.peers.handle_pong(from, echo_sent_at, received_at, now);
            }
            PeerMessage::Forward { ticket, payload } => {
                self.handle_forwarded_command(from, Ticket::new(ticket), &payload, now, outputs);
            }
            PeerMessage::Forwarded { ticket, outcome } => {
                self.handle_outcome(Ticket::new(ticket), wire::decode_outcome(&outcome), outputs);
            }
        }
    }

    /// Gives consensus one input and carries out its effects.
    fn drive_consensus(&mut self, input: CoreInput, now: Now, outputs: &mut Vec<Output>) {
        self.fold_deferred_commit(outputs);
        let mut effects = Vec::new();
        self.core.handle(input, &mut effects);
        self.carry_out_effects(effects, now, outputs);
    }

    /// Gives consensus one input as [`Self::drive_consensus`] does, but defers folding a commit if
    /// consensus only replicates entries.
    fn drive_deferring_commit(&mut self, input: CoreInput, now: Now, outputs: &mut Vec<Output>) {
        let mut effects = Vec::new();
        self.core.handle(input, &mut effects);
        let only_replicates = |effect: &Effect| {
            matches!(
                effect,
                Effect::Send { .. } | Effect::Persist(_) | Effect::Committed { .. }
            )
        };
        if effects.iter().all(only_replicates) {
            effects.retain(|effect| {
                let Effect::Committed { upto } = effect else {
                    return true;
                };
                self.unfolded = Some(*upto);
                false
            });
        } else {
            self.fold_deferred_commit(outputs);
        }
        self.carry_out_effects(effects, now, outputs);
    }

    fn carry_out_effects(&mut self, effects: Vec<Effect>, now: Now, outputs: &mut Vec<Output>) {
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    outputs.push(Output::Send {
                        to,
                        message: PeerMessage::Raft(message),
                    });
                }
                Effect::Persist(request) => outputs.push(Output::Persist(request)),
                Effect::Committed { upto } => self.handle_commit(upto, outputs),
                Effect::Proposed { ticket, at } => self.handle_proposed(ticket, at),
                Effect::Refused { ticket, reason } => {
                    self.handle_refused_proposal(ticket, reason, outputs)
                }
                Effect::LeaderReady { term } => {
                    self.fold_rest_of_snapshot(outputs);
                    self.begin_leading(term, now, outputs);
                }
                Effect::LeaderLost { term } => self.stop_leading(term, outputs),
                Effect::ReadReady { ticket, index } => self.read_confirmed(ticket, index, outputs),
                Effect::ReadDropped { ticket } => self.read_dropped(ticket),
                Effect::MembersChanged { .. } => self.report_members(outputs),
                Effect::Fetch { from, at, manifest } => {
                    self.request_chapter_fetch(from, at, &manifest, now, outputs)
                }
                Effect::SnapshotInstalled { at, .. } => {
                    self.continue_after_snapshot(at);
                    self.restore_fetched_state(at.index, now, outputs);
                }
                Effect::Halt(halt) => self.halt(HaltReason::Consensus(halt), outputs),
            }
        }
    }

    fn state_hash(&mut self, ticket: Ticket, outputs: &mut Vec<Output>) {
        let cached = self.hashed.filter(|(index, _)| *index == self.applied);
        let (index, hash) =
            cached.unwrap_or_else(|| (self.applied, self.state.read().whole_hash()));
        self.hashed = Some((index, hash));
        outputs.push(Output::StateHash {
            ticket,
            index,
            hash,
        });
    }

    fn halt(&mut self, reason: HaltReason, outputs: &mut Vec<Output>) {
        self.is_halted = true;
        outputs.push(Output::Halt(reason));
    }

    fn fresh_ticket(&mut self) -> Ticket {
        self.next_ticket += 1;
        Ticket::new(self.next_ticket)
    }
}

/// Why a node could not be created.
#[derive(Debug, Error)]
#[error("restore consensus from the log")]
pub struct NodeError(#[from] CoreError);
