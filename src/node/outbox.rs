//! Commands that entered the cluster at this host and wait for an outcome.
//!
//! A command waits until its deadline; an observation waits for ever, in order
//! ([`super::observations`]). Both are sent again with the same identity until an outcome comes, so
//! they take effect once. Commands go first.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use consensus::core::Ticket;
use log_format::event::AttackEvent;
use log_format::ids::{CommandId, HostId, LogIndex, Origin, OriginSequence};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::model::{Command, CommandBody};

use super::observations::{Observations, SEQUENCE_BITS, Spooled};
use super::{Identity, Now, Outcome, Output, Randomness};

/// How long a user's command waits: longer than two elections, and shorter than a browser's
/// timeout.
const DEADLINE: Duration = Duration::from_secs(5);
/// A command without an outcome is sent again after this time, which is many round trips and half
/// an election timeout.
const RESEND_AFTER: Duration = Duration::from_millis(500);
/// The maximum number of users' commands that wait. More are answered as busy.
const MAX_PENDING_COMMANDS: usize = 1_024;

/// What a sensor of this host saw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observation {
    /// The time by this host's clock.
    pub observed_at: Timestamp,
    pub fact: AttackEvent,
}

/// Whether a waiting command is on its way to a leader.
///
/// ```text
/// No ──take_unsent──> To ──outcome──> (answered)
/// ^                   │
/// └───────────────────┘ another leader, no outcome in time, or not accepted
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sent {
    No,
    /// The command was sent to this leader, at this monotonic time.
    To {
        host: HostId,
        at: Duration,
    },
}

#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) command: Command,
    pub(super) sent: Sent,
    /// The entry at which the command was committed. The command then waits until that entry is
    /// folded into this host's views.
    pub(super) committed: Option<LogIndex>,
}

impl Waiting {
    pub(super) fn new(command: Command) -> Self {
        Self {
            command,
            sent: Sent::No,
            committed: None,
        }
    }

    /// Whether the command was sent to another leader, or too long ago.
    pub(super) fn is_stale(&self, leader: Option<HostId>, now: Now) -> bool {
        match self.sent {
            Sent::No => false,
            Sent::To { host, at } => {
                self.committed.is_none()
                    && (Some(host) != leader || at + RESEND_AFTER <= now.monotonic)
            }
        }
    }

    /// Whether the command's effect is folded into this host's views.
    pub(super) fn is_settled(&self, applied: LogIndex) -> bool {
        self.committed.is_some_and(|index| index <= applied)
    }
}

#[derive(Debug)]
struct Person {
    /// The caller that receives the outcome; `None` for a command of the host itself.
    caller: Option<Ticket>,
    deadline: Duration,
    /// Whether a leader may have received the command. Then it may take effect, whatever answers
    /// arrive.
    was_sent: bool,
    waiting: Waiting,
}

impl Person {
    fn new(caller: Option<Ticket>, waiting: Waiting, now: Now) -> Self {
        Self {
            caller,
            deadline: now.monotonic + DEADLINE,
            was_sent: false,
            waiting,
        }
    }
}

/// Commands of this host that wait for an outcome.
pub(super) struct Outbox {
    people: BTreeMap<Ticket, Person>,
    observations: Observations,
    next_ticket: u64,
    refused: Vec<Ticket>,
}

impl Outbox {
    pub(super) fn new(identity: &Identity) -> Self {
        let first = u64::from(identity.start) << SEQUENCE_BITS;
        #[cfg(bug = "tickets_begin_anew")]
        let first = if log_format::planted::is_on("tickets_begin_anew") {
            0
        } else {
            first
        };
        Self {
            people: BTreeMap::new(),
            observations: Observations::new(identity, identity.spooled),
            // Each start uses other tickets, so that a late answer to a command of an earlier start
            // matches none of this start.
            next_ticket: first,
            refused: Vec::new(),
        }
    }

    /// The number of observations that were dropped because too many waited.
    pub(super) fn dropped(&self) -> u64 {
        self.observations.dropped()
    }

    /// Resumes after the last of this host's observations that the log has.
    pub(super) fn resume(&mut self, acknowledged: OriginSequence) {
        self.observations.resume(acknowledged);
    }

    pub(super) fn submit(
        &mut self,
        caller: Ticket,
        id: CommandId,
        by: Caller,
        body: CommandBody,
        now: Now,
    ) {
        if self.people.len() >= MAX_PENDING_COMMANDS {
            self.refused.push(caller);
            return;
        }
        let origin = Origin {
            sequence: OriginSequence::new(0),
            ..self.observations.origin()
        };
        let command = Command {
            id,
            origin,
            observed_at: now.wall,
            by,
            body,
        };
        let waiting = Waiting::new(command);
        let ticket = self.fresh_ticket();
        self.people
            .insert(ticket, Person::new(Some(caller), waiting, now));
    }

    /// Queues a command of the host itself. The host submits it again later if it does not enter
    /// the log.
    pub(super) fn submit_own(&mut self, id: CommandId, body: CommandBody, now: Now) {
        let origin = Origin {
            sequence: OriginSequence::new(0),
            ..self.observations.origin()
        };
        let waiting = Waiting::new(Command {
            id,
            origin,
            observed_at: now.wall,
            by: Caller::SYSTEM,
            body,
        });
        let ticket = self.fresh_ticket();
        self.people.insert(ticket, Person::new(None, waiting, now));
    }

    pub(super) fn observe(
        &mut self,
        observation: Observation,
        randomness: &mut Randomness,
        outputs: &mut Vec<Output>,
    ) {
        let ticket = self.fresh_ticket();
        self.observations
            .observe(observation, ticket, randomness, outputs);
    }

    /// Handles an answer of the spool.
    pub(super) fn spooled(&mut self, answer: Spooled, now: Now, randomness: &mut Randomness) {
        let next = &mut self.next_ticket;
        self.observations
            .handle_spool_answer(answer, now, randomness, &mut || {
                *next += 1;
                Ticket::new(*next)
            });
    }

    /// Reads more observations from the spool if there is space in memory.
    pub(super) fn refill(&mut self, outputs: &mut Vec<Output>) {
        self.observations.refill(outputs);
    }

    /// Takes the commands that can be sent to this leader now, users' first, and marks them as
    /// sent.
    pub(super) fn take_unsent(&mut self, leader: HostId, now: Now) -> Vec<(Ticket, Command)> {
        let sent = Sent::To {
            host: leader,
            at: now.monotonic,
        };
        let mut unsent = Vec::new();
        for (ticket, pending) in &mut self.people {
            let waiting = &mut pending.waiting;
            if waiting.sent == Sent::No && waiting.committed.is_none() {
                waiting.sent = sent;
                pending.was_sent = true;
                unsent.push((*ticket, waiting.command.clone()));
            }
        }
        self.observations.take_unsent(sent, &mut unsent);
        unsent
    }

    /// Marks commands for resending if they went to another leader or were sent too long ago. For
    /// an observation, all later ones are marked too, to keep the order.
    pub(super) fn recall(&mut self, leader: Option<HostId>, now: Now) {
        for pending in self
            .people
            .values_mut()
            .filter(|pending| pending.waiting.is_stale(leader, now))
        {
            pending.waiting.sent = Sent::No;
            #[cfg(bug = "dup_on_retry")]
            if log_format::planted::is_on("dup_on_retry") {
                let id = pending
                    .waiting
                    .command
                    .id
                    .get()
                    .map(|byte| byte.wrapping_add(1));
                pending.waiting.command.id = CommandId::new(id);
            }
        }
        self.observations.mark_stale_for_resend(leader, now);
    }

    /// Marks a command that the leader did not accept, to be sent again at the next opportunity.
    pub(super) fn mark_unsent(&mut self, ticket: Ticket) {
        if let Some(pending) = self.people.get_mut(&ticket) {
            pending.waiting.sent = Sent::No;
        } else {
            self.observations.mark_unsent(ticket);
        }
    }

    /// Records the entry at which a command was committed.
    pub(super) fn committed(&mut self, ticket: Ticket, index: LogIndex) {
        if let Some(pending) = self.people.get_mut(&ticket) {
            pending.waiting.committed = Some(index);
        } else {
            self.observations.record_commit(ticket, index);
        }
    }

    /// Handles a command that the leader has refused.
    pub(super) fn handle_rejection(
        &mut self,
        ticket: Ticket,
        outcome: Outcome,
        outputs: &mut Vec<Output>,
    ) {
        if let Some(pending) = self.people.remove(&ticket) {
            outputs.extend(
                pending
                    .caller
                    .map(|ticket| Output::Reply { ticket, outcome }),
            );
        } else {
            self.observations.replace_rejected(ticket);
        }
    }

    /// Answers commands that are folded into this host's views. Returns the sources of observed
    /// attacks whose provisional blocks the log has now decided on.
    pub(super) fn answer_folded(
        &mut self,
        applied: LogIndex,
        outputs: &mut Vec<Output>,
    ) -> Vec<IpAddr> {
        self.people.retain(|_, pending| {
            let settled = pending.waiting.is_settled(applied);
            if let (true, Some(index)) = (settled, pending.waiting.committed) {
                let outcome = Outcome::Committed { index };
                outputs.extend(
                    pending
                        .caller
                        .map(|ticket| Output::Reply { ticket, outcome }),
                );
            }
            !settled
        });
        self.observations.remove_folded(applied, outputs)
    }

    /// Answers the commands that have waited too long, and those that came when too many waited. A
    /// command that was never sent is known to have no effect.
    pub(super) fn expire(&mut self, now: Now, outputs: &mut Vec<Output>) {
        self.people.retain(|_, pending| {
            let is_late = pending.deadline <= now.monotonic;
            if is_late {
                let outcome = if pending.was_sent {
                    Outcome::Unknown
                } else {
                    Outcome::Busy
                };
                outputs.extend(
                    pending
                        .caller
                        .map(|ticket| Output::Reply { ticket, outcome }),
                );
            }
            !is_late
        });
        outputs.extend(self.refused.drain(..).map(|ticket| Output::Reply {
            ticket,
            outcome: Outcome::Busy,
        }));
    }

    /// Whether nothing waits to be sent.
    pub(super) fn is_empty(&self) -> bool {
        self.people.is_empty() && self.observations.is_empty()
    }

    fn fresh_ticket(&mut self) -> Ticket {
        self.next_ticket += 1;
        Ticket::new(self.next_ticket)
    }
}
