//! Linearizable reads: the leader confirms with a quorum how far the log was committed when the
//! read arrived, and the read waits until this host has folded that far.
//!
//! ```text
//!           end of iteration            quorum            folded
//!  asked ───────────────────> confirming ──────> folding ───────> ReadReady
//!    ^                            │ dropped         │
//!    └──────── next tick ─────────┘                 │
//!    └─────────────────────────────┴── deadline ────┴───────────> ReadRefused
//! ```
//!
//! Raft drops reads silently while it knows no leader, or leads without an entry of its own term;
//! so a dropped read is asked again, until its deadline.
//!
//! A refusal is a read, too: it reveals what the log contains. A host that has lost leadership and
//! does not know it yet may refuse the repeat of a command that took effect elsewhere. So a leader
//! that refuses lets a quorum confirm that it still leads, and waits until the entries behind the
//! refusal are committed. If that fails, the command has no outcome.

use std::collections::BTreeMap;
use std::time::Duration;

use consensus::core::{Input as CoreInput, Ticket};
use log_format::ids::LogIndex;

use super::submit::Requester;
use super::{Node, Now, Outcome, Output};

/// How long a reader waits: longer than an election, but short enough for a user.
const DEADLINE: Duration = Duration::from_secs(2);
/// The maximum number of waiting readers; more are refused. That is far more than the connections
/// that a host accepts.
const MAX_READS: usize = 16_384;

/// The stage of a read. The documentation at the top of this file draws the transitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Consensus has yet to be asked.
    Asked,
    /// Consensus was asked.
    Confirming,
    /// Consensus has answered, and the entries up to this index must be folded.
    Folding(LogIndex),
}

/// The party that waits for a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reader {
    /// A caller of this host, under its own ticket.
    Caller(Ticket),
    /// This leader, which must confirm that it still leads before it refuses a command.
    Refusal {
        /// The requester that receives the refusal.
        requester: Requester,
        /// The refusal to send.
        outcome: Outcome,
        /// The last entry that the leader decided on, which may not be committed yet.
        rests_on: LogIndex,
    },
}

#[derive(Debug)]
struct Read {
    reader: Reader,
    stage: Stage,
    deadline: Duration,
}

/// A reader was not added, since [`MAX_READS`] wait already.
#[derive(Debug, PartialEq, Eq)]
struct TooManyReaders;

/// Reads and refusals that wait for a quorum. The tickets are this host's own, fresh for each read.
#[derive(Debug, Default)]
pub(super) struct Reads {
    waiting: BTreeMap<Ticket, Read>,
    /// The ticket of each requester's pending refusal.
    refused: BTreeMap<Requester, Ticket>,
}

impl Reads {
    /// Adds a reader, unless too many wait.
    fn add_reader(
        &mut self,
        ticket: Ticket,
        reader: Reader,
        now: Now,
    ) -> Result<(), TooManyReaders> {
        if self.waiting.len() >= MAX_READS {
            return Err(TooManyReaders);
        }
        let deadline = now.monotonic + DEADLINE;
        if let Reader::Refusal { requester, .. } = reader {
            self.refused.insert(requester, ticket);
        }
        self.waiting.insert(
            ticket,
            Read {
                reader,
                stage: Stage::Asked,
                deadline,
            },
        );
        Ok(())
    }

    /// Takes the tickets of the reads that consensus must now be asked to confirm.
    fn take_asked(&mut self) -> Vec<Ticket> {
        let asked = self
            .waiting
            .iter_mut()
            .filter(|(_, read)| read.stage == Stage::Asked);
        asked
            .map(|(ticket, read)| {
                read.stage = Stage::Confirming;
                *ticket
            })
            .collect()
    }

    fn set_stage(&mut self, ticket: Ticket, stage: Stage) {
        if let Some(read) = self.waiting.get_mut(&ticket) {
            read.stage = stage;
        }
    }

    /// Removes and returns the readers whose index is folded.
    fn take_folded(&mut self, applied: LogIndex) -> Vec<Reader> {
        self.take(|read| matches!(read.stage, Stage::Folding(index) if read.reader.required_index(index) <= applied))
    }

    /// Removes and returns the readers whose deadline has passed.
    fn take_late(&mut self, now: Now) -> Vec<Reader> {
        self.take(|read| read.deadline <= now.monotonic)
    }

    /// Removes all pending refusals, since none of them may be sent any more.
    fn take_refusals(&mut self) -> Vec<Reader> {
        self.take(|read| matches!(read.reader, Reader::Refusal { .. }))
    }

    fn take(&mut self, is_selected: impl Fn(&Read) -> bool) -> Vec<Reader> {
        let taken = self
            .waiting
            .extract_if(.., |_, read| is_selected(read))
            .map(|(_, read)| read.reader);
        let taken: Vec<Reader> = taken.collect();
        for reader in &taken {
            if let Reader::Refusal { requester, .. } = reader {
                self.refused.remove(requester);
            }
        }
        taken
    }

    /// Cancels a pending refusal: the command came again, and is decided again.
    pub(super) fn cancel_refusal(&mut self, requester: Requester) {
        if let Some(ticket) = self.refused.remove(&requester) {
            self.waiting.remove(&ticket);
        }
    }
}

impl Reader {
    /// The index that must be folded, once a quorum has confirmed `confirmed`.
    fn required_index(&self, confirmed: LogIndex) -> LogIndex {
        match self {
            Reader::Caller(_) => confirmed,
            Reader::Refusal { rests_on, .. } => confirmed.max(*rests_on),
        }
    }
}

impl Node {
    /// Starts a read of everything that was acknowledged, anywhere in the cluster, before now.
    pub(super) fn start_read(&mut self, ticket: Ticket, now: Now, outputs: &mut Vec<Output>) {
        #[cfg(bug = "read_index_ignored")]
        if log_format::planted::is_on("read_index_ignored") {
            return outputs.push(Output::ReadReady {
                ticket,
                index: self.applied,
            });
        }
        let read_ticket = self.fresh_ticket();
        if self
            .reads
            .add_reader(read_ticket, Reader::Caller(ticket), now)
            .is_err()
        {
            outputs.push(Output::ReadRefused { ticket });
        }
    }

    /// Refuses a command once a quorum has confirmed that this host leads. A caller without an
    /// answer in time asks again.
    pub(super) fn refuse_once_confirmed(
        &mut self,
        requester: Requester,
        outcome: Outcome,
        rests_on: LogIndex,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let read_ticket = self.fresh_ticket();
        if self
            .reads
            .add_reader(
                read_ticket,
                Reader::Refusal {
                    requester,
                    outcome,
                    rests_on,
                },
                now,
            )
            .is_err()
        {
            self.answer(requester, Outcome::Busy, outputs);
        }
    }

    /// Drops the pending refusals, because the entries that they are based on will not be in the
    /// log, or another leader decides on those entries.
    pub(super) fn forget_refusals(&mut self, outputs: &mut Vec<Output>) {
        let refusals = self.reads.take_refusals();
        self.fail_readers(refusals, outputs);
    }

    fn fail_readers(&mut self, readers: Vec<Reader>, outputs: &mut Vec<Output>) {
        for reader in readers {
            match reader {
                Reader::Caller(ticket) => outputs.push(Output::ReadRefused { ticket }),
                Reader::Refusal { requester, .. } => {
                    self.answer(requester, Outcome::Unknown, outputs)
                }
            }
        }
    }

    /// Asks consensus once for all readers of this iteration.
    pub(super) fn confirm_reads(&mut self, now: Now, outputs: &mut Vec<Output>) {
        let asked = self.reads.take_asked();
        if asked.is_empty() {
            return;
        }
        let mut effects = Vec::new();
        self.core.handle_all(
            asked.into_iter().map(|ticket| CoreInput::Read { ticket }),
            &mut effects,
        );
        self.carry_out_effects(effects, now, outputs);
    }

    /// Records the index that consensus has confirmed for a reader.
    pub(super) fn read_confirmed(
        &mut self,
        ticket: Ticket,
        index: LogIndex,
        outputs: &mut Vec<Output>,
    ) {
        self.reads.set_stage(ticket, Stage::Folding(index));
        self.finish_reads(outputs);
    }

    /// Records that consensus has dropped a read. The read is retried at the next tick, so that a
    /// host without a leader does not spin.
    pub(super) fn read_dropped(&mut self, ticket: Ticket) {
        self.dropped_reads.push(ticket);
    }

    /// Answers the readers whose index is folded.
    pub(super) fn finish_reads(&mut self, outputs: &mut Vec<Output>) {
        let index = self.applied;
        for reader in self.reads.take_folded(index) {
            match reader {
                Reader::Caller(ticket) => outputs.push(Output::ReadReady { ticket, index }),
                Reader::Refusal {
                    requester, outcome, ..
                } => self.answer(requester, outcome, outputs),
            }
        }
    }

    /// Retries the lost reads, and gives up on the late ones.
    pub(super) fn tick_reads(&mut self, now: Now, outputs: &mut Vec<Output>) {
        let late = self.reads.take_late(now);
        self.fail_readers(late, outputs);
        for ticket in std::mem::take(&mut self.dropped_reads) {
            self.reads.set_stage(ticket, Stage::Asked);
        }
    }
}

#[cfg(test)]
mod tests {
    use log_format::time::Timestamp;

    use super::*;

    fn at(seconds: u64) -> Now {
        Now {
            wall: Timestamp::ZERO,
            monotonic: Duration::from_secs(seconds),
        }
    }

    /// A reader whose own ticket differs from that of the read.
    fn reader(ticket: Ticket) -> Reader {
        Reader::Caller(Ticket::new(ticket.get() + 1_000))
    }

    #[test]
    fn a_reader_is_answered_once_its_index_is_folded() {
        let mut reads = Reads::default();
        let ticket = Ticket::new(1);
        assert_eq!(reads.add_reader(ticket, reader(ticket), at(0)), Ok(()));
        assert_eq!(reads.take_asked(), [ticket]);
        assert_eq!(reads.take_asked(), [], "it is asked once");
        reads.set_stage(ticket, Stage::Folding(LogIndex::new(5)));
        assert_eq!(reads.take_folded(LogIndex::new(4)), []);
        assert_eq!(reads.take_folded(LogIndex::new(5)), [reader(ticket)]);
        assert_eq!(reads.take_late(at(9)), [], "and answered once");
    }

    #[test]
    fn a_reader_is_refused_at_its_deadline_and_not_before() {
        let mut reads = Reads::default();
        let ticket = Ticket::new(1);
        assert_eq!(reads.add_reader(ticket, reader(ticket), at(0)), Ok(()));
        assert_eq!(reads.take_late(at(1)), []);
        assert_eq!(reads.take_late(at(2)), [reader(ticket)]);
        reads.set_stage(ticket, Stage::Folding(LogIndex::new(0)));
        assert_eq!(
            reads.take_folded(LogIndex::new(9)),
            [],
            "what comes too late is nobody's"
        );
    }

    #[test]
    fn too_many_readers_are_refused_at_once() {
        let mut reads = Reads::default();
        let tickets = (0..=MAX_READS as u64).map(Ticket::new);
        let taken = tickets
            .filter(|ticket| reads.add_reader(*ticket, reader(*ticket), at(0)).is_ok())
            .count();
        assert_eq!(taken, MAX_READS);
    }

    #[test]
    fn a_refusal_waits_for_the_entries_that_it_rests_on() {
        let mut reads = Reads::default();
        let ticket = Ticket::new(1);
        let requester = Requester::Nobody;
        let outcome = Outcome::Busy;
        let refusal = Reader::Refusal {
            requester,
            outcome,
            rests_on: LogIndex::new(7),
        };
        assert_eq!(reads.add_reader(ticket, refusal.clone(), at(0)), Ok(()));
        assert_eq!(
            reads.take_folded(LogIndex::new(9)),
            [],
            "nobody has confirmed it"
        );
        reads.set_stage(ticket, Stage::Folding(LogIndex::new(5)));
        assert_eq!(reads.take_folded(LogIndex::new(6)), []);
        assert_eq!(reads.take_folded(LogIndex::new(7)), [refusal]);
    }

    #[test]
    fn a_refusal_is_not_told_once_the_command_has_come_again() {
        let mut reads = Reads::default();
        let ticket = Ticket::new(1);
        let requester = Requester::Own(Ticket::new(9));
        let refusal = Reader::Refusal {
            requester,
            outcome: Outcome::Busy,
            rests_on: LogIndex::new(7),
        };
        assert_eq!(reads.add_reader(ticket, refusal, at(0)), Ok(()));
        reads.cancel_refusal(requester);
        reads.set_stage(ticket, Stage::Folding(LogIndex::new(5)));
        assert_eq!(reads.take_folded(LogIndex::new(7)), []);
        assert!(reads.refused.is_empty());
    }
}
