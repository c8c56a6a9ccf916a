//! From a command to an entry: a command finds the leader; the leader decides; the decision is
//! proposed.

use std::mem;
use std::time::Duration;

use bytes::Bytes;
use consensus::core::{Input as CoreInput, Proposal, Refusal, Ticket};
use log_format::envelope::Envelope;
use log_format::event::{Event, LogRanAhead, TOO_OLD};
use log_format::ids::{HostId, LogIndex, Origin, OriginSequence, Term};
use log_format::time::Timestamp;
use log_format::wal::LogPosition;
use projections::access::{Caller, HOUSEKEEPING};
use projections::cluster::Times;
use projections::cluster::host_status::DiskState;
use projections::failover::plan::lapses::Leader;
use projections::inventory::Report;
use projections::model::{Command, CommandBody, CommandPriority, ComputeCommand, Decision, Model};

use super::observations::Observations;
use super::{Node, Now, Outcome, Output, PeerMessage, wire};

/// The maximum number of uncommitted commands in the leader's log, a second's worth at full speed.
/// More are answered as busy.
const MAX_IN_FLIGHT: usize = 65_536;
/// The part of [`MAX_IN_FLIGHT`] that observations may not use, so that users' commands get through
/// however heavy an attack is.
const RESERVED_FOR_USERS: usize = 4_096;

/// The party that waits for a command's outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Requester {
    /// This host's outbox, under this ticket.
    Own(Ticket),
    /// A peer's outbox, under its ticket.
    Peer { host: HostId, ticket: Ticket },
    /// No requester: the leader's own housekeeping, issued again while it is due.
    Nobody,
}

/// The model that the leader decides against: the committed one, with everything that it has
/// proposed folded in.
pub(super) struct Speculation {
    term: Term,
    /// The log's time when this host began to lead, and the monotonic time of that moment.
    began: (Timestamp, Duration),
    model: Model,
    next: LogIndex,
}

/// A decided command on its way into the log.
#[derive(Debug)]
pub(super) struct Decided {
    envelope: Envelope,
    expected: LogIndex,
    requester: Requester,
}

impl Node {
    /// Sends what waits in the outbox to the leader, which may be this host.
    pub(super) fn dispatch_outbox(&mut self, now: Now, outputs: &mut Vec<Output>) {
        self.outbox.refill(outputs);
        if self.outbox.is_empty() {
            return;
        }
        let leader = self.core.leader();
        self.outbox.recall(leader, now);
        let Some(leader) = leader else { return };
        let is_here = leader == self.identity.host;
        if is_here && self.speculation.is_none() {
            return;
        }
        for (ticket, command) in self.outbox.take_unsent(leader, now) {
            if is_here {
                self.decide(&command, Requester::Own(ticket), now, outputs);
            } else {
                let payload = Bytes::from(wire::encode_command(&command));
                let message = PeerMessage::Forward {
                    ticket: ticket.get(),
                    payload,
                };
                outputs.push(Output::Send {
                    to: leader,
                    message,
                });
            }
        }
    }

    /// Handles a command that a peer has forwarded because it believes that this host leads.
    pub(super) fn handle_forwarded_command(
        &mut self,
        host: HostId,
        ticket: Ticket,
        command: &[u8],
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let requester = Requester::Peer { host, ticket };
        if self.is_too_old(host) {
            return self.answer(requester, refuse("older_host", TOO_OLD.to_owned()), outputs);
        }
        match wire::decode_command(command) {
            Ok(command) if command.origin.host == host => {
                self.decide(&command, requester, now, outputs)
            }
            Ok(command) => {
                let detail = format!(
                    "host {host} forwards a command of host {}",
                    command.origin.host
                );
                self.answer(requester, refuse("forged_origin", detail), outputs);
            }
            Err(error) => {
                self.answer(requester, refuse("malformed", error.to_string()), outputs);
            }
        }
    }

    /// Decides one command against everything that is in the log or on its way there.
    pub(super) fn decide(
        &mut self,
        command: &Command,
        requester: Requester,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let span =
            tracing::debug_span!("decide", host = %self.identity.host, command_id = %command.id);
        let _entered = span.enter();
        let awaits_level = self
            .speculation
            .as_ref()
            .is_some_and(|speculation| self.awaits_due_level(&speculation.model, &command.body));
        let Some(speculation) = &mut self.speculation else {
            return self.answer(requester, Outcome::Unknown, outputs);
        };
        // The command was sent again. The new decision holds, even if a refusal was pending.
        self.reads.cancel_refusal(requester);
        let clock = now.wall;
        let now = speculation.decision_time(now);
        let priority = command.body.priority();
        let limit = match priority {
            CommandPriority::Observation => MAX_IN_FLIGHT - RESERVED_FOR_USERS,
            CommandPriority::Ordinary | CommandPriority::Necessary => MAX_IN_FLIGHT,
        };
        let must_wait = speculation.has_gap_before(command) || awaits_level;
        if limit <= self.waiting.len() || must_wait {
            return self.answer(requester, Outcome::Busy, outputs);
        }
        // This is the last entry that the decision is based on.
        let based_on = speculation.model.applied();
        let decision = match projections::model::decide_at(
            &speculation.model,
            command,
            Times {
                log: now.wall,
                clock,
            },
        ) {
            // Only new events go through `check_as_leader`: a command that is already in the log
            // needs no disk space.
            Ok(Decision::Events(events)) if !events.is_empty() => {
                self.check_as_leader(command, events, now)
            }
            decided => decided.map_err(|rejection| Outcome::Rejected((&rejection).into())),
        };
        match decision {
            Ok(Decision::Events(events)) if events.is_empty() => {
                if let CommandBody::TransferLeadership { to } = command.body {
                    return self.handle_transfer_request(to, requester, now, outputs);
                }
                self.answer_once_committed(based_on, requester, outputs);
            }
            Ok(Decision::Events(events)) => self.append(command, events, requester, now, outputs),
            Ok(Decision::AlreadyApplied { index }) => {
                self.answer_once_committed(index, requester, outputs)
            }
            Err(Outcome::Busy) => self.answer(requester, Outcome::Busy, outputs),
            Err(refused) => self.refuse_once_confirmed(requester, refused, based_on, now, outputs),
        }
    }

    /// Applies the leader's own checks to events that the rules have accepted.
    fn check_as_leader(
        &self,
        command: &Command,
        events: Vec<Event>,
        now: Now,
    ) -> Result<Decision, Outcome> {
        match (self.peers.disk(), command.body.priority()) {
            (DiskState::Ample, _) | (DiskState::Low, CommandPriority::Necessary) => {}
            // The observation waits in the spool of the host that saw it, whose size is limited.
            (DiskState::Low, CommandPriority::Observation) => return Err(Outcome::Busy),
            (DiskState::Low, CommandPriority::Ordinary) => {
                let detail = "the leader's disk is nearly full: make room there; until then only unblocking, retention \
                              and membership are written"
                    .to_owned();
                return Err(refuse("disk_low", detail));
            }
        }
        let body = &command.body;
        if let Some(refused) = self
            .refuse_if_authority_in_use(body)
            .or_else(|| self.refuse_removal_of_chapter_source(body, now))
        {
            return Err(refused);
        }
        let model = self
            .speculation
            .as_ref()
            .map(|speculation| &speculation.model);
        if let Some(refused) = model.and_then(|model| self.refuse_too_new_events(model, &events)) {
            return Err(refused);
        }
        if model.is_some_and(|model| Self::has_wrong_signature(model, &command.body)) {
            let detail = "the signature is not by the key that the host announced".to_owned();
            return Err(refuse("bad_signature", detail));
        }
        Ok(Decision::Events(events))
    }

    /// Answers a requester once the log is committed up to `index`, which holds the command's
    /// effect.
    fn answer_once_committed(
        &mut self,
        index: LogIndex,
        requester: Requester,
        outputs: &mut Vec<Output>,
    ) {
        if self
            .decided
            .first()
            .is_some_and(|(_, decided)| decided.expected <= index)
        {
            return self.following.push((index, requester));
        }
        match &self.speculation {
            Some(speculation) if self.applied < index => {
                let term = speculation.term;
                self.waiting
                    .entry(index)
                    .or_default()
                    .push((term, requester));
            }
            Some(_) | None => self.answer(requester, Outcome::Committed { index }, outputs),
        }
    }

    fn append(
        &mut self,
        command: &Command,
        events: Vec<Event>,
        requester: Requester,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let ticket = self.fresh_ticket();
        #[cfg(bug = "ack_before_commit")]
        let requester = match self
            .speculation
            .as_ref()
            .map(|speculation| speculation.next)
        {
            Some(index) if log_format::planted::is_on("ack_before_commit") => {
                self.answer(requester, Outcome::Committed { index }, outputs);
                Requester::Nobody
            }
            Some(_) | None => requester,
        };
        let Some(speculation) = &mut self.speculation else {
            return;
        };
        let randomness = &mut self.randomness;
        let envelope = command.envelope(events, &speculation.model, now.wall, &mut || {
            randomness.salt()
        });
        match envelope.encode() {
            Ok(bytes) => {
                let expected = speculation.next;
                speculation.fold(&envelope);
                let proposal = Proposal {
                    ticket,
                    data: Bytes::from(bytes),
                };
                self.decided.push((
                    proposal,
                    Decided {
                        envelope,
                        expected,
                        requester,
                    },
                ));
            }
            Err(error) => {
                self.answer(requester, refuse("too_large", error.to_string()), outputs);
            }
        }
    }

    /// Hands all decisions to consensus, even while the log is still writing.
    pub(super) fn propose_all(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if self.decided.is_empty() {
            return;
        }
        self.proposed_at = now.monotonic;
        let mut inputs = Vec::with_capacity(self.decided.len());
        for (proposal, decided) in mem::take(&mut self.decided) {
            self.proposed.insert(proposal.ticket, decided);
            inputs.push(CoreInput::Propose(proposal));
        }
        let mut effects = Vec::new();
        self.core.handle_all(inputs.into_iter(), &mut effects);
        self.carry_out_effects(effects, now, outputs);
        let is_stale = mem::take(&mut self.is_speculation_stale);
        #[cfg(bug = "stale_speculation")]
        let is_stale = is_stale && !log_format::planted::is_on("stale_speculation");
        if is_stale {
            self.rebuild_speculation();
            self.forget_refusals(outputs);
        }
        for (index, requester) in mem::take(&mut self.following) {
            if is_stale {
                // The decision that the requester waits for may not be in the log, and another
                // entry may take its index.
                self.answer(requester, Outcome::Unknown, outputs);
            } else {
                self.answer_once_committed(index, requester, outputs);
            }
        }
    }

    /// Records that consensus has put a proposal into this leader's log.
    pub(super) fn handle_proposed(&mut self, ticket: Ticket, at: LogPosition) {
        let Some(Decided {
            envelope,
            expected,
            requester,
        }) = self.proposed.remove(&ticket)
        else {
            return;
        };
        self.waiting
            .entry(at.index)
            .or_default()
            .push((at.term, requester));
        self.in_flight.insert(at.index, envelope);
        self.is_speculation_stale |= at.index != expected;
    }

    /// Skips an entry that consensus itself may have appended, so that the next decision comes
    /// after it. Call this only while no decision is on its way to the log.
    pub(super) fn skip_consensus_entry(&mut self) {
        debug_assert!(self.decided.is_empty());
        if let Some(speculation) = &mut self.speculation {
            speculation.next = self.core.status().last.next();
        }
    }

    /// Handles a proposal that consensus has refused.
    pub(super) fn handle_refused_proposal(
        &mut self,
        ticket: Ticket,
        reason: Refusal,
        outputs: &mut Vec<Output>,
    ) {
        let Some(Decided { requester, .. }) = self.proposed.remove(&ticket) else {
            return;
        };
        self.is_speculation_stale = true;
        let outcome = match reason {
            Refusal::NotLeader { .. } | Refusal::Transferring { .. } => Outcome::Unknown,
            // The last two refusals occur only for membership changes.
            Refusal::Busy | Refusal::ChangePending | Refusal::ChangeInapplicable => Outcome::Busy,
            Refusal::Size { bytes } => {
                let detail = format!("the command needs {bytes} bytes in the log; make it smaller");
                refuse("too_large", detail)
            }
        };
        self.answer(requester, outcome, outputs);
    }

    /// Starts this host's leadership, once its log holds everything that was ever acknowledged.
    pub(super) fn begin_leading(&mut self, term: Term, now: Now, outputs: &mut Vec<Output>) {
        tracing::info!(%term, "leads the cluster");
        let began = (
            self.state
                .read()
                .last_accepted_at()
                .max(self.state.read().log_time(now.wall)),
            now.monotonic,
        );
        let next = self.core.status().last.next();
        self.speculation = Some(Speculation {
            term,
            began,
            model: self.state.read().model.clone(),
            next,
        });
        self.issue_own_commands(now, outputs);
        self.dispatch_outbox(now, outputs);
    }

    /// Ends this host's leadership. Another leader decides whether the waiting entries are
    /// committed.
    pub(super) fn stop_leading(&mut self, term: Term, outputs: &mut Vec<Output>) {
        tracing::info!(%term, "no longer leads the cluster");
        #[cfg(bug = "keep_speculation_after_loss")]
        let kept = self.speculation.take();
        #[cfg(bug = "keep_speculation_after_loss")]
        let kept = if log_format::planted::is_on("keep_speculation_after_loss") {
            kept
        } else {
            None
        };
        self.speculation = None;
        #[cfg(bug = "keep_speculation_after_loss")]
        {
            self.speculation = kept;
        }
        self.in_flight.clear();
        let undecided = mem::take(&mut self.decided)
            .into_iter()
            .map(|(_, decided)| decided.requester);
        let proposed = mem::take(&mut self.proposed)
            .into_values()
            .map(|decided| decided.requester);
        let waiting = mem::take(&mut self.waiting)
            .into_values()
            .flatten()
            .map(|(_, requester)| requester);
        let following = mem::take(&mut self.following)
            .into_iter()
            .map(|(_, requester)| requester);
        self.end_transfer(&Outcome::Unknown, outputs);
        for requester in undecided
            .chain(proposed)
            .chain(waiting)
            .chain(following)
            .collect::<Vec<_>>()
        {
            self.answer(requester, Outcome::Unknown, outputs);
        }
        self.forget_refusals(outputs);
    }

    /// Rebuilds the speculative model from the committed one and the entries that are not folded
    /// yet.
    fn rebuild_speculation(&mut self) {
        let Some(Speculation { term, began, .. }) = self.speculation else {
            return;
        };
        let next = self.core.status().last.next();
        let mut rebuilt = Speculation {
            term,
            began,
            model: self.state.read().model.clone(),
            next,
        };
        for (&index, envelope) in &self.in_flight {
            rebuilt.model.evolve(index, envelope);
        }
        self.speculation = Some(rebuilt);
    }

    /// Returns the outcome of a command to its requester.
    pub(super) fn answer(
        &mut self,
        requester: Requester,
        outcome: Outcome,
        outputs: &mut Vec<Output>,
    ) {
        match requester {
            Requester::Own(ticket) => self.handle_outcome(ticket, outcome, outputs),
            Requester::Peer { host, ticket } => {
                let outcome = Bytes::from(wire::encode_outcome(&outcome));
                let message = PeerMessage::Forwarded {
                    ticket: ticket.get(),
                    outcome,
                };
                outputs.push(Output::Send { to: host, message });
            }
            Requester::Nobody => {}
        }
    }

    /// Passes an outcome to this host's outbox.
    pub(super) fn handle_outcome(
        &mut self,
        ticket: Ticket,
        outcome: Outcome,
        outputs: &mut Vec<Output>,
    ) {
        match outcome {
            Outcome::Committed { index } => {
                self.outbox.committed(ticket, index);
                self.is_settling_due |= index <= self.applied;
            }
            Outcome::Rejected(_) => self.outbox.handle_rejection(ticket, outcome, outputs),
            Outcome::Unknown | Outcome::Busy => self.outbox.mark_unsent(ticket),
        }
    }

    /// Issues the leader's own commands, which raise the level, enrol configured hosts, record
    /// which hosts answer, and end expired blocks.
    pub(super) fn issue_own_commands(&mut self, now: Now, outputs: &mut Vec<Output>) {
        let Some(speculation) = &self.speculation else {
            return;
        };
        let clocks = now;
        let now = speculation.decision_time(now);
        let mut bodies = Vec::from_iter(self.level_to_raise(&speculation.model));
        bodies.extend(self.identity.enrolment_commands(&speculation.model));
        bodies.extend(speculation.clock_to_record(clocks));
        bodies.extend(self.peers.presence_commands(&speculation.model, now));
        // The log's time is used, since a leader whose clock went back would otherwise keep listing
        // blocks that have ended.
        let at = speculation.model.next_accepted_at(now.wall);
        if speculation
            .model
            .next_expiry()
            .is_some_and(|expiry| expiry <= at)
        {
            bodies.push(CommandBody::ExpireBlocks);
        }
        let leader = Leader {
            host: self.identity.host,
            since: speculation.began.1,
            now: now.monotonic,
            log_now: at,
        };
        let stalled = self.stalls.due(
            self.state.read().compute().failover(),
            leader.since,
            leader.now,
        );
        let first_defaults = speculation
            .model
            .lacks_safe_defaults()
            .then_some(Report::FirstDefaults);
        let lapsed = self
            .lapses
            .due_reports(self.state.read().compute().failover(), leader)
            .into_iter()
            .chain(stalled)
            .chain(first_defaults);
        bodies.extend(lapsed.map(|report| CommandBody::compute(ComputeCommand::Report(report))));
        let settings = speculation.model.settings();
        bodies.extend(
            settings
                .geo_to_restore(at)
                .map(|geo| CommandBody::ChangeSettings {
                    expected_version: settings.version,
                    changes: vec![geo],
                }),
        );
        bodies.extend(self.chapter_commands(&speculation.model, now));
        let due_count = self.due_count(&speculation.model, now);
        #[cfg(bug = "expired_block_kept")]
        if log_format::planted::is_on("expired_block_kept") {
            bodies.retain(|body| *body != CommandBody::ExpireBlocks);
        }
        let sequence = OriginSequence::new(0);
        let origin = Origin {
            host: self.identity.host,
            incarnation: self.identity.incarnation,
            sequence,
        };
        for body in bodies {
            let command = Command {
                id: HOUSEKEEPING,
                origin,
                observed_at: now.wall,
                by: Caller::SYSTEM,
                body,
            };
            self.decide(&command, Requester::Nobody, clocks, outputs);
        }
        if let Some(order) = due_count {
            self.request_attack_count(order, outputs);
        }
    }
}

/// Builds a refusal that comes from the leader itself, not from the rules.
pub(super) fn refuse(code: &str, detail: impl Into<projections::common::RefusalText>) -> Outcome {
    Outcome::Rejected(projections::common::Refusal::new(code, detail))
}

impl Speculation {
    /// The term in which this host leads.
    pub(super) fn term(&self) -> Term {
        self.term
    }

    /// The time that this leader uses for decisions. It is the clock's time, unless the log's time
    /// is ahead; then it is the log's time, advancing at half speed. If it stood still until the
    /// clock catches up, no block would end, and the events of hours would count as one moment.
    fn decision_time(&self, now: Now) -> Now {
        let (accepted_at, at) = self.began;
        let time_as_leader = now.monotonic.saturating_sub(at);
        Now {
            wall: now
                .wall
                .max(Times::advance_slowed(accepted_at, time_as_leader)),
            ..now
        }
    }

    /// The command that records how far the log's time is ahead of the clock, unless the log says
    /// so already.
    fn clock_to_record(&self, now: Now) -> Option<CommandBody> {
        let unexplained = Times {
            log: self.decision_time(now).wall,
            clock: self.model.log_time(now.wall),
        };
        unexplained
            .is_log_ahead()
            .then_some(CommandBody::RecordClock(LogRanAhead { clock: now.wall }))
    }

    fn fold(&mut self, envelope: &Envelope) {
        self.model.evolve(self.next, envelope);
        self.next = self.next.next();
    }

    /// Whether an earlier observation of the same start has not arrived. Accepting this one would
    /// lose the earlier one.
    fn has_gap_before(&self, command: &Command) -> bool {
        #[cfg(bug = "observation_gap_accepted")]
        if log_format::planted::is_on("observation_gap_accepted") {
            return false;
        }
        let Command { origin, body, .. } = command;
        let mut first = origin.sequence;
        if let CommandBody::DropSpool(dropped) = body {
            first = first.min(dropped.from); // It stands for all the numbers that it names.
        }
        let acknowledged = self
            .model
            .acknowledged_sequence(origin.host, origin.incarnation)
            .get();
        acknowledged + 1 < first.get() && !Observations::is_first_of_a_start(first)
    }
}
