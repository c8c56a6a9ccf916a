//! Observations of this host's sensors on their way into the log: each exactly once, in order,
//! however long there is no leader and however often the process ends.
//!
//! ```text
//!  observe ──> number ──> spool (Output::Spool) ──durable──> window ──> leader ──> committed, folded ──> spool may forget
//!                            │ more than the window holds       ^                          (Output::SpoolTaken)
//!                            └──────── read back ───────────────┘
//!                              (Output::ReadSpool, Input::Spooled)
//! ```
//!
//! An observation is sent once it is durable here, so that its number is never used twice. Numbers
//! rise by one within a start of the process; the leader takes none before its predecessor. A loss
//! in a full or damaged spool is reported in its place, under the last missing number, and the
//! numbers go on.

use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;

use consensus::core::Ticket;
use log_format::event::{AttackEvent, AuthFailuresCounted, Sanction, SpoolDropped};
use log_format::ids::{CommandId, HostId, LogIndex, Origin, OriginSequence};
use log_format::spool::{Priority, SpoolItem, SpoolRecord};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::model::{Command, CommandBody};

use super::outbox::{Observation, Sent, Waiting};
use super::{Identity, Now, Output, Randomness, wire};

/// The maximum number of observations in memory, which is a minute of a heavy, aggregated attack.
/// Later ones are read back from the spool.
const MAX_IN_MEMORY: usize = 16_384;
/// The maximum number of observations that are not durable yet. More are counted and dropped before
/// they get a number.
const MAX_NOT_DURABLE: u64 = 16_384;
/// The number of observations that are read back at once, which takes the spool's thread some
/// milliseconds.
const READ_AT_ONCE: usize = 4_096;
/// The maximum number of observations in flight. Later ones wait, so that one lost message is cheap
/// to repeat.
const WINDOW: usize = 256;
/// How many low bits of an observation's number count within one start of the process. The higher
/// bits hold the number of the start.
pub(super) const SEQUENCE_BITS: u32 = 40;

/// Whether the spool holds observations after those in memory.
///
/// ```text
/// Nothing ──memory is full──> Unread ──space in memory: ReadSpool──> Reading
///    ^                          ^──────────── more is left ─────────────┤
///    └──────────────────────────────────────── all is read ─────────────┘
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Behind {
    Nothing,
    Unread,
    Reading,
}

/// Observations of this host that the log does not have yet.
pub(super) struct Observations {
    /// The host, its incarnation and the number of the newest observation.
    origin: Origin,
    window: VecDeque<(Ticket, Waiting)>,
    behind: Behind,
    /// The highest number that has entered the window.
    last: OriginSequence,
    /// All observations up to this number are on the disk.
    durable: OriginSequence,
    /// All observations up to this number are folded here, and the spool has been notified.
    taken: OriginSequence,
    /// The number of observations that are not durable yet.
    unconfirmed: u64,
    dropped: u64,
}

/// An answer of the spool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Spooled {
    /// All records up to this number are durable.
    Durable {
        upto: OriginSequence,
        /// The number of records that have become durable since the last answer.
        count: u64,
    },
    /// Answers [`Output::ReadSpool`].
    Read {
        /// The records and gaps, in order.
        items: Vec<SpoolItem>,
        /// Whether the spool ends after these items.
        is_end: bool,
    },
}

impl Observations {
    /// `spooled` is the last number that the spool holds from earlier starts, if any.
    pub(super) fn new(identity: &Identity, spooled: Option<OriginSequence>) -> Self {
        let start = identity.start;
        #[cfg(bug = "reuse_sequence")]
        let start = if log_format::planted::is_on("reuse_sequence") {
            1
        } else {
            start
        };
        let sequence = sequence_before_start(start);
        let none = OriginSequence::new(0);
        Self {
            origin: Origin {
                host: identity.host,
                incarnation: identity.incarnation,
                sequence,
            },
            window: VecDeque::new(),
            behind: if spooled.is_some() {
                Behind::Unread
            } else {
                Behind::Nothing
            },
            last: none,
            durable: spooled.unwrap_or(none),
            taken: none,
            unconfirmed: 0,
            dropped: 0,
        }
    }

    /// Whether this is the first observation since its host's process started. The leader accepts
    /// it without a predecessor.
    pub(super) fn is_first_of_a_start(sequence: OriginSequence) -> bool {
        sequence.get() & ((1 << SEQUENCE_BITS) - 1) == 1
    }

    /// The host, its incarnation and the number of the newest observation.
    pub(super) fn origin(&self) -> Origin {
        self.origin
    }

    /// The number of observations that were dropped before they reached the spool.
    pub(super) fn dropped(&self) -> u64 {
        self.dropped
    }

    pub(super) fn is_empty(&self) -> bool {
        self.window.is_empty()
    }

    /// Resumes after the last observation that the restored states have. The spool is read from
    /// there.
    pub(super) fn resume(&mut self, acknowledged: OriginSequence) {
        self.last = acknowledged;
    }

    /// Numbers an observation and sends it to the spool.
    pub(super) fn observe(
        &mut self,
        observation: Observation,
        ticket: Ticket,
        randomness: &mut Randomness,
        outputs: &mut Vec<Output>,
    ) {
        if self.unconfirmed >= MAX_NOT_DURABLE {
            self.dropped += 1;
            return;
        }
        self.origin.sequence = OriginSequence::new(self.origin.sequence.get() + 1);
        let priority = match observation.fact {
            // The host acts on this attack, and without the report its block would have no reason
            // in the log.
            AttackEvent::Observed(_) | AttackEvent::PhonesSpared(_) => Priority::Action,
            // The host took no action on these, so a full spool may drop them.
            AttackEvent::Noted(_)
            | AttackEvent::AuthFailuresCounted(_)
            | AttackEvent::KnownSourcesSeen(_) => Priority::Observation,
        };
        let id = randomness.command_id();
        let observed_at = observation.observed_at;
        let body = CommandBody::Observe(observation.fact);
        let command = Command {
            id,
            origin: self.origin,
            observed_at,
            by: Caller::SYSTEM,
            body,
        };
        let bytes = wire::encode_command(&command);
        let sequence = self.origin.sequence;
        self.unconfirmed += 1;
        outputs.push(Output::Spool(SpoolRecord {
            sequence,
            observed_at,
            priority,
            bytes,
        }));
        if self.behind == Behind::Nothing && self.window.len() < MAX_IN_MEMORY {
            self.last = sequence;
            self.window.push_back((ticket, Waiting::new(command)));
        } else if self.behind == Behind::Nothing {
            self.behind = Behind::Unread;
        }
    }

    /// Handles an answer of the spool.
    pub(super) fn handle_spool_answer(
        &mut self,
        answer: Spooled,
        now: Now,
        randomness: &mut Randomness,
        fresh_ticket: &mut dyn FnMut() -> Ticket,
    ) {
        match answer {
            Spooled::Durable { upto, count } => {
                self.durable = self.durable.max(upto);
                self.unconfirmed = self.unconfirmed.saturating_sub(count);
            }
            Spooled::Read { items, is_end } => {
                for item in items {
                    self.requeue_from_spool(item, now.wall, randomness.command_id(), fresh_ticket);
                }
                if is_end {
                    // `durable` was in the spool before it was read, so the next number cannot be
                    // there.
                    let next = next_sequence(self.durable);
                    self.fill_gap_before(next, now.wall, randomness.command_id(), fresh_ticket);
                }
                // Observations that were numbered since the read come after its items.
                let is_fully_read = is_end && self.unconfirmed == 0;
                self.behind = if is_fully_read {
                    Behind::Nothing
                } else {
                    Behind::Unread
                };
            }
        }
    }

    fn requeue_from_spool(
        &mut self,
        item: SpoolItem,
        at: Timestamp,
        id: CommandId,
        fresh_ticket: &mut dyn FnMut() -> Ticket,
    ) {
        match item {
            SpoolItem::Record(record) if record.sequence <= self.last => {}
            SpoolItem::Record(record) => match wire::decode_command(&record.bytes) {
                Ok(command) => {
                    self.fill_gap_before(record.sequence, at, id, fresh_ticket);
                    self.push(command, fresh_ticket());
                }
                Err(error) => {
                    tracing::error!(%error, sequence = %record.sequence, "an observation in the spool is not one");
                    self.push_loss(record.sequence, record.sequence, 1, at, id, fresh_ticket);
                }
            },
            SpoolItem::Dropped(gap) if gap.to <= self.last => {}
            SpoolItem::Dropped(gap) => {
                let from = gap.from.max(next_sequence(self.last));
                let count = gap.count.unwrap_or(0);
                self.push_loss(from, gap.to, count, at, id, fresh_ticket);
            }
        }
    }

    /// Reports numbers that the spool never got (its disk was full) as missing; otherwise the
    /// leader would wait for them.
    fn fill_gap_before(
        &mut self,
        next: OriginSequence,
        at: Timestamp,
        id: CommandId,
        fresh_ticket: &mut dyn FnMut() -> Ticket,
    ) {
        if next_sequence(self.last) < next && !Self::is_first_of_a_start(next) {
            let to = OriginSequence::new(next.get() - 1);
            // Numbers begin again with each start of the process. The missing ones belong to the
            // same start as `next`.
            let start = OriginSequence::new((next.get() >> SEQUENCE_BITS << SEQUENCE_BITS) + 1);
            let from = next_sequence(self.last).max(start);
            let count = to.get().saturating_add(1).saturating_sub(from.get());
            self.push_loss(from, to, count, at, id, fresh_ticket);
        }
    }

    fn push_loss(
        &mut self,
        from: OriginSequence,
        to: OriginSequence,
        count: u64,
        observed_at: Timestamp,
        id: CommandId,
        fresh_ticket: &mut dyn FnMut() -> Ticket,
    ) {
        // No start uses the number zero. A loss under that number would belong to the following
        // start. The leader accepts that start's first observation whatever came before it, and
        // would then skip the loss.
        let zero = sequence_before_start(u32::try_from(start_of(to)).unwrap_or(u32::MAX));
        #[cfg(bug = "loss_in_later_start")]
        let zero = if log_format::planted::is_on("loss_in_later_start") {
            OriginSequence::new(0)
        } else {
            zero
        };
        let to = if to == zero {
            OriginSequence::new(to.get().saturating_sub(1))
        } else {
            to
        };
        if to < from {
            return;
        }
        // The count is capped: the leader refuses a loss of more observations than there are
        // numbers, and would then wait for them for ever.
        let numbers = to.get().saturating_sub(from.get()).saturating_add(1);
        let count = if numbers < count { 0 } else { count };
        let origin = Origin {
            sequence: to,
            ..self.origin
        };
        let dropped = SpoolDropped {
            host: origin.host,
            from,
            to,
            count,
        };
        let by = Caller::SYSTEM;
        let body = CommandBody::DropSpool(dropped);
        self.push(
            Command {
                id,
                origin,
                observed_at,
                by,
                body,
            },
            fresh_ticket(),
        );
    }

    fn push(&mut self, command: Command, ticket: Ticket) {
        self.last = command.origin.sequence;
        self.window.push_back((ticket, Waiting::new(command)));
    }

    /// Reads more from the spool if there is space in memory. Also reports to the spool which
    /// observations the log has, which the spool does not know after a start. Otherwise a quiet
    /// host would keep its old records until its next observation.
    pub(super) fn refill(&mut self, outputs: &mut Vec<Output>) {
        if self.window.is_empty() {
            self.report_taken(self.last, outputs);
        }
        if self.behind == Behind::Unread && self.window.len() + READ_AT_ONCE <= MAX_IN_MEMORY {
            self.behind = Behind::Reading;
            outputs.push(Output::ReadSpool {
                from: next_sequence(self.last),
                most: READ_AT_ONCE,
            });
        }
    }

    /// Takes the observations that can be sent now, and marks them as sent. The leader accepts the
    /// first observation of a process start whatever came before it. So that observation is held
    /// back until the log has all those of earlier starts.
    pub(super) fn take_unsent(&mut self, sent: Sent, unsent: &mut Vec<(Ticket, Command)>) {
        let durable = self.durable;
        let start = self
            .window
            .front()
            .map(|(_, waiting)| start_of(waiting.command.origin.sequence));
        #[cfg(bug = "later_start_overtakes")]
        let start = match log_format::planted::is_on("later_start_overtakes") {
            true => None,
            false => start,
        };
        for (ticket, waiting) in self.window.iter_mut().take(WINDOW) {
            let sequence = waiting.command.origin.sequence;
            if durable < sequence || start.is_some_and(|start| start != start_of(sequence)) {
                return;
            }
            if waiting.sent == Sent::No && waiting.committed.is_none() {
                waiting.sent = sent;
                unsent.push((*ticket, waiting.command.clone()));
            }
        }
    }

    /// Marks observations for resending if they went to another leader or were sent too long ago.
    /// All later ones are marked too, to keep the order.
    pub(super) fn mark_stale_for_resend(&mut self, leader: Option<HostId>, now: Now) {
        if let Some(first) = self
            .window
            .iter()
            .position(|(_, waiting)| waiting.is_stale(leader, now))
        {
            self.mark_unsent_from(first);
        }
    }

    /// Marks an observation that the leader did not accept for resending. Later ones get answers of
    /// their own, so one that arrived out of order does not repeat the whole window.
    pub(super) fn mark_unsent(&mut self, ticket: Ticket) {
        if let Some((_, waiting)) = self
            .window
            .iter_mut()
            .find(|(queued_ticket, _)| *queued_ticket == ticket)
            && waiting.committed.is_none()
        {
            waiting.sent = Sent::No;
        }
    }

    fn mark_unsent_from(&mut self, first: usize) {
        for (_, waiting) in self.window.iter_mut().skip(first) {
            if waiting.committed.is_none() {
                waiting.sent = Sent::No;
            }
        }
    }

    /// Records the entry at which an observation was committed.
    pub(super) fn record_commit(&mut self, ticket: Ticket, index: LogIndex) {
        if let Some((_, waiting)) = self
            .window
            .iter_mut()
            .find(|(queued_ticket, _)| *queued_ticket == ticket)
        {
            waiting.committed = Some(index);
        }
    }

    /// Handles an observation that the leader has refused, which happens only if it cannot be
    /// written, for example because of its size. An empty observation replaces it, since later ones
    /// would wait for ever for a missing number.
    pub(super) fn replace_rejected(&mut self, ticket: Ticket) {
        if let Some((_, waiting)) = self
            .window
            .iter_mut()
            .find(|(queued_ticket, _)| *queued_ticket == ticket)
        {
            self.dropped += 1;
            waiting.command.body =
                CommandBody::Observe(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
                    deltas: Vec::new(),
                }));
            waiting.sent = Sent::No;
        }
    }

    /// Removes the observations that this host has folded. Returns the sources whose provisional
    /// blocks the log has now decided on, except those that a pending observation has blocked as
    /// well.
    pub(super) fn remove_folded(
        &mut self,
        applied: LogIndex,
        outputs: &mut Vec<Output>,
    ) -> Vec<IpAddr> {
        let mut decided_sources = Vec::new();
        let length_before = self.window.len();
        self.window.retain(|(_, waiting)| {
            let is_settled = waiting.is_settled(applied);
            if is_settled {
                decided_sources.extend(provisionally_blocked_source(&waiting.command.body));
            }
            !is_settled
        });
        if !decided_sources.is_empty() {
            let blocked_source = |(_, waiting): &(Ticket, Waiting)| {
                provisionally_blocked_source(&waiting.command.body)
            };
            let still_pending: BTreeSet<IpAddr> =
                self.window.iter().filter_map(blocked_source).collect();
            decided_sources.retain(|source| !still_pending.contains(source));
        }
        let upto = match self.window.front() {
            Some((_, waiting)) => OriginSequence::new(waiting.command.origin.sequence.get() - 1),
            None => self.last,
        };
        if self.window.len() < length_before {
            self.report_taken(upto, outputs);
        }
        decided_sources
    }

    fn report_taken(&mut self, upto: OriginSequence, outputs: &mut Vec<Output>) {
        if self.taken < upto {
            self.taken = upto;
            outputs.push(Output::SpoolTaken { upto });
        }
    }
}

/// The source that the sensor blocked provisionally for this observation; `None` if it blocked
/// none, so that there is no block to lift.
fn provisionally_blocked_source(body: &CommandBody) -> Option<IpAddr> {
    let CommandBody::Observe(AttackEvent::Observed(attack)) = body else {
        return None;
    };
    (Sanction::SoftBlock <= attack.sanction).then_some(attack.source)
}

/// The number just before the first observation of this start of the process. It is above all
/// numbers of earlier starts. Starts are counted from 1.
pub fn sequence_before_start(start: u32) -> OriginSequence {
    OriginSequence::new(u64::from(start) << SEQUENCE_BITS)
}

/// The start of the process in which this number was assigned.
fn start_of(sequence: OriginSequence) -> u64 {
    sequence.get() >> SEQUENCE_BITS
}

fn next_sequence(sequence: OriginSequence) -> OriginSequence {
    OriginSequence::new(sequence.get().saturating_add(1))
}

#[cfg(test)]
#[path = "observations_tests.rs"]
mod tests;
