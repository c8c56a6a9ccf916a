//! The thread that owns the node. It passes inputs to the node and distributes the node's outputs.
//! It does no input or output itself, and waits only for its inbox and its timers.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use consensus::core::Ticket;
use consensus::rt::transport::{Delivery, PeerEvent, PeerInput, PeerSender};
use consensus::rt::writer::{HeldCommit, Writer};
use log_format::ids::{HostId, LogIndex};
use node::{HaltReason, Input, Node, Now, Outcome, Output, PeerMessage};

use super::firewall::commands::FirewallHandle;
use super::handle::HostHandle;
use super::inbox::{Commands, Message, Receiver};
use super::state::SharedState;
use super::storage::chapters::{self, ChapterRequest};
use super::storage::checkpoints;
use super::storage::spool::SpoolHandle;

/// The maximum number of inputs in one iteration, so that outputs are not delayed.
const MAX_INPUTS_PER_ITERATION: usize = 4_096;
/// Raft's tick: elections after 1 s to 2 s of silence, heartbeats every 200 ms
/// (`consensus::core::CoreConfig`).
const TICK: Duration = Duration::from_millis(100);
/// The maximum number of missed ticks that are made up after a pause. The rest is skipped.
const CATCH_UP_TICKS: u32 = 2;

/// Where the node's outputs go.
pub(crate) struct OutputSinks {
    pub(crate) writer: Writer,
    pub(crate) spool: SpoolHandle,
    pub(crate) peers: PeerSender,
    pub(crate) actuator: FirewallHandle,
    pub(crate) chapters: chapters::ChapterHandle,
    pub(crate) checkpoints: checkpoints::CheckpointHandle,
    pub(crate) host: Arc<HostHandle>,
    pub(crate) tokio: tokio::runtime::Handle,
}

struct Driver {
    node: Node,
    inbox: Receiver,
    sinks: OutputSinks,
    tick: Duration,
    next_tick: Duration,
    persisted: u64,
    held_commit: HeldCommit,
    /// The outcomes of commands that this iteration has yet to deliver.
    replies: Vec<(Ticket, Outcome)>,
    /// Until this time, commands wait in the inbox, so that the leader can handle them as one
    /// group.
    batch_commands_until: Option<Duration>,
    /// The last applied entry.
    applied: LogIndex,
    /// Peers for which Raft messages were lost in the last iteration.
    unreachable: BTreeSet<HostId>,
}

/// Starts the thread. If it ends with an error, this host must not continue.
pub(crate) fn start(
    node: Node,
    inbox: Receiver,
    sinks: OutputSinks,
) -> std::io::Result<JoinHandle<Result<(), HaltReason>>> {
    let tick = TICK;
    let applied = node.applied();
    let next_tick = sinks.host.clocks.now().monotonic + tick;
    let driver = Driver {
        node,
        inbox,
        sinks,
        tick,
        next_tick,
        persisted: 0,
        held_commit: HeldCommit::default(),
        replies: Vec::new(),
        batch_commands_until: None,
        applied,
        unreachable: BTreeSet::new(),
    };
    std::thread::Builder::new()
        .name("driver".to_owned())
        .spawn(move || driver.run())
}

impl Driver {
    fn run(mut self) -> Result<(), HaltReason> {
        loop {
            let (mut inputs, must_stop) = self.wait_for_inputs();
            // Give the node the WAL writer's progress before the peers' answers to those entries
            // (`consensus::rt`).
            let persisted = self.sinks.writer.persisted();
            if self.persisted < persisted {
                self.persisted = persisted;
                inputs.insert(0, Input::Persisted { number: persisted });
            }
            let now = self.sinks.host.clocks.now();
            let mut outputs = Vec::new();
            inputs.extend(
                std::mem::take(&mut self.unreachable)
                    .into_iter()
                    .map(|host| Input::Unreachable { host }),
            );
            self.add_ticks(now, &mut inputs);
            self.node.begin_iteration(inputs, now, &mut outputs);
            outputs
                .drain(..)
                .try_for_each(|output| self.execute(output, now))?;
            self.node.end_iteration(now, &mut outputs);
            outputs
                .drain(..)
                .try_for_each(|output| self.execute(output, now))?;
            self.batch_commands_until = self.node.batch_deadline(now);
            if let Some(request) = self.held_commit.take_due(if must_stop {
                Duration::MAX
            } else {
                now.monotonic
            }) {
                self.sinks.writer.submit(request);
            }
            // Publish the applied index last, so that woken tasks already see the members and CAs
            // of these entries.
            let applied = self.applied;
            let publish_if_changed =
                |published: &mut LogIndex| std::mem::replace(published, applied) != applied;
            self.sinks
                .host
                .state
                .applied
                .send_if_modified(publish_if_changed);
            self.deliver_replies();
            self.sinks
                .host
                .state
                .has_iterated
                .store(true, Ordering::Relaxed);
            if must_stop {
                return Ok(());
            }
        }
    }

    /// Delivers the iteration's outcomes. Several outcomes go through one Tokio task: if this
    /// thread sent them, each would wake a Tokio worker for just one request.
    fn deliver_replies(&mut self) {
        let replies = std::mem::take(&mut self.replies);
        let host = Arc::clone(&self.sinks.host);
        let is_group = replies.len() > 1;
        let deliver = move || {
            for (ticket, outcome) in replies {
                SharedState::deliver(&host.state.replies, ticket, outcome);
            }
        };
        if is_group {
            self.sinks.tokio.spawn(async move { deliver() });
        } else {
            deliver();
        }
    }

    /// Waits for a message or the next timer, then collects the queued messages. It does not wait
    /// while the node folds a snapshot.
    fn wait_for_inputs(&mut self) -> (Vec<Input>, bool) {
        let due = self
            .batch_commands_until
            .into_iter()
            .chain(self.held_commit.due())
            .fold(self.next_tick, Duration::min);
        let commands = if self.batch_commands_until.is_some() {
            Commands::Wait
        } else {
            Commands::Wake
        };
        let timeout = match self.node.is_folding() {
            true => Duration::ZERO,
            false => due.saturating_sub(self.sinks.host.clocks.now().monotonic),
        };
        let mut inputs = Vec::new();
        for message in self.inbox.take(timeout, commands, MAX_INPUTS_PER_ITERATION) {
            match message {
                Message::Input(input) => inputs.push(input),
                Message::Peer(event) => inputs.extend(peer_event_to_input(event, &self.sinks.host)),
                Message::Stop => return (inputs, true),
            }
        }
        (inputs, false)
    }

    fn add_ticks(&mut self, now: Now, inputs: &mut Vec<Input>) {
        for _ in 0..CATCH_UP_TICKS {
            if now.monotonic < self.next_tick {
                return;
            }
            self.next_tick += self.tick;
            inputs.push(Input::Tick);
        }
        if self.next_tick <= now.monotonic {
            self.next_tick = now.monotonic + self.tick;
        }
    }

    fn execute(&mut self, output: Output, now: Now) -> Result<(), HaltReason> {
        let shared = &self.sinks.host.state;
        match output {
            Output::Send { to, message } => self.send(to, message),
            Output::Spool(record) => self.sinks.spool.append(record),
            Output::SpoolTaken { upto } => self.sinks.spool.remove_upto(upto),
            Output::ReadSpool {
                from,
                most: max_records,
            } => self.sinks.spool.read(from, max_records),
            Output::Persist(request) => {
                if let Some(request) = self.held_commit.pass_or_hold(request, now.monotonic) {
                    self.sinks.writer.submit(request);
                }
            }
            Output::Reply { ticket, outcome } => self.replies.push((ticket, outcome)),
            Output::Applied { index } => self.applied = index,
            Output::Firewall { changes, upto } => self.sinks.actuator.apply_change(changes, upto),
            Output::LiftProvisional { source } => self.sinks.actuator.lift(source),
            Output::Plan { plan, upto } => self.sinks.actuator.apply_plan(plan, upto),
            Output::Cluster(overview) => {
                *shared
                    .cluster
                    .write()
                    .unwrap_or_else(PoisonError::into_inner) = Some(overview);
            }
            Output::StateHash {
                ticket,
                index,
                hash,
            } => SharedState::deliver(&shared.hashes, ticket, (index, hash)),
            Output::Progress { ticket, progress } => {
                SharedState::deliver(&shared.progress, ticket, progress)
            }
            Output::Handover(handover) => self.sinks.checkpoints.hand_back(handover),
            Output::ReadReady { ticket, index } => {
                SharedState::deliver(&shared.reads, ticket, index)
            }
            Output::ReadRefused { ticket } => shared.cancel_ticket(ticket),
            Output::Members(members) => {
                self.sinks
                    .peers
                    .set_peers(self.sinks.host.addresses.peers(&members));
                shared.members.send_replace(members);
            }
            Output::Trust(trust) => drop(shared.trust.send_replace(trust)),
            Output::Seal(order) => self
                .sinks
                .chapters
                .submit(ChapterRequest::Seal(Box::new(order))),
            Output::Count(order) => self.sinks.chapters.submit(ChapterRequest::Count(order)),
            Output::Erase(order) => {
                shared.erased.send_replace(self.applied);
                self.sinks.spool.purge_logged_records();
                self.sinks.chapters.submit(ChapterRequest::Erase(order));
            }
            Output::Fetch(order) => self.sinks.chapters.submit(ChapterRequest::Fetch(order)),
            Output::Housekeeping(housekeeping) => self
                .sinks
                .chapters
                .submit(ChapterRequest::Housekeeping(housekeeping)),
            Output::Disputed(chapter) => shared.set_disputed_chapter(chapter),
            Output::Retire { below, erased } => {
                self.sinks.writer.leave_behind(erased);
                self.sinks.writer.retire_below(below);
            }
            Output::Halt(reason) => return Err(reason),
        }
        Ok(())
    }

    fn send(&mut self, to: HostId, message: PeerMessage) {
        let is_raft = matches!(message, PeerMessage::Raft(_));
        let delivery = self.sinks.peers.send(to, message);
        if is_raft && delivery != Delivery::Queued {
            self.unreachable.insert(to);
        }
    }
}

fn peer_event_to_input(event: PeerEvent, host: &HostHandle) -> Option<Input> {
    let from = event.from;
    match event.input {
        PeerInput::Message(message) => Some(Input::Peer { from, message }),
        PeerInput::Connected { incarnation, build } => {
            tracing::info!(%from, %incarnation, build = build.escape_debug().to_string(), "peer connected");
            None
        }
        PeerInput::Removed => Some(Input::Removed { by: from }),
        PeerInput::IncarnationMismatch => Some(Input::IncarnationMismatch { by: from }),
        PeerInput::Twin(sign) => Some(Input::Twin { by: from, sign }),
        PeerInput::TwinRefused { source } => {
            let sighting = (source, host.clocks.now().monotonic);
            host.state
                .refused_clones
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(from, sighting);
            None
        }
        PeerInput::Disconnected => {
            tracing::info!(%from, "peer disconnected");
            Some(Input::Unreachable { host: from })
        }
    }
}
