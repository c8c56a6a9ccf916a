//! The reference log, with each entry as the first host applied it, and the state that results from
//! it.

use std::collections::BTreeMap;

use consensus::core::members_after;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AttackEvent, BlockReason, ChapterEvent, Class, DenyReason, DenylistEvent, Event,
    HostEvent, MembershipEvent, ReleaseCause,
};
use log_format::ids::{ChapterNumber, CommandId, HostId, LogIndex, Term};
use log_format::time::Timestamp;
use log_format::wal::{ConfState, LogEntry, LogPosition};
use projections::access::HOUSEKEEPING;
use projections::cluster::HostState;
use projections::model::ReadModels;

use super::observations::Observations;
use super::{Checker, Violation, decode_envelope, ensure};
use crate::workload::{ObservationNumber, WishNumber};

/// Hosts' states are compared when their applied index is a multiple of this, and at the end, where
/// a difference is still visible. Hashing after every fourth entry would take a third of a run's
/// time.
const COMPARED_EVERY: u64 = 16;

#[derive(Default)]
pub(super) struct Ledger {
    entries: Vec<LogEntry>,
    /// The state hash after some of the entries.
    hashes: BTreeMap<LogIndex, [u8; 32]>,
    views: ReadModels,
    /// The state at the end of the last chapter.
    chapter_end: ReadModels,
    /// The hash of the saved state that each chapter must have.
    expected_state_hashes: BTreeMap<ChapterNumber, [u8; 32]>,
    last_accepted_at: Timestamp,
    /// The entry that last erased attacks.
    erased_at: LogIndex,
    commands: BTreeMap<CommandId, LogIndex>,
    submissions: BTreeMap<WishNumber, LogIndex>,
    /// The members of consensus.
    members: ConfState,
}

impl Ledger {
    /// An empty log with these members.
    pub(super) fn new(members: ConfState) -> Self {
        Self {
            members,
            ..Self::default()
        }
    }

    /// The members of consensus after the last entry.
    pub(super) fn members(&self) -> &ConfState {
        &self.members
    }

    /// Whether the log has removed a host.
    pub(super) fn is_removed(&self, host: HostId) -> bool {
        self.views.model.host_state(host) == Some(HostState::Removed)
    }

    pub(super) fn last(&self) -> LogIndex {
        LogIndex::new(self.entries.len() as u64)
    }

    pub(super) fn last_position(&self) -> LogPosition {
        let term = self
            .entries
            .last()
            .map_or(Term::default(), |entry| entry.term);
        LogPosition {
            term,
            index: self.last(),
        }
    }

    /// The state hash after an entry, if hosts are compared there. The first host to stop there
    /// sets it.
    pub(super) fn hash_at(&mut self, index: LogIndex) -> Option<[u8; 32]> {
        if index == self.last() && index.get().is_multiple_of(COMPARED_EVERY) {
            let views = &self.views;
            self.hashes
                .entry(index)
                .or_insert_with(|| views.whole_hash());
        }
        self.hashes.get(&index).copied()
    }

    /// The index of a command.
    pub(super) fn index_of_command(&self, id: CommandId) -> Option<LogIndex> {
        self.commands.get(&id).copied()
    }

    /// Checks an entry that a host has applied. It must equal the known entry at this index, or be
    /// the next new entry.
    pub(super) fn check_or_append(
        &mut self,
        host: HostId,
        entry: LogEntry,
        observations: &mut Observations,
    ) -> Result<Option<Envelope>, Violation> {
        let envelope = decode_envelope(&entry)?;
        if let Some(known_entry) =
            offset_of(entry.index).and_then(|offset| self.entries.get(offset))
        {
            ensure(
                *known_entry == entry || self.is_erased_form(known_entry, &entry)?,
                Checker::Log,
                || {
                    format!(
                        "host {host} applied another entry {} than others",
                        entry.index
                    )
                },
            )?;
            return Ok(envelope);
        }
        ensure(entry.index == self.last().next(), Checker::Log, || {
            format!("host {host} applied {} after {}", entry.index, self.last())
        })?;
        if let Some(envelope) = &envelope {
            self.fold(entry.index, envelope, observations)?;
        }
        self.members = members_after(std::mem::take(&mut self.members), &entry);
        self.entries.push(entry);
        Ok(envelope)
    }

    /// Whether `entry` is what remains of an entry after its attacks were erased.
    fn is_erased_form(&self, known_entry: &LogEntry, entry: &LogEntry) -> Result<bool, Violation> {
        let is_due = self
            .erased_upto()
            .is_some_and(|(_, last)| known_entry.index <= last);
        let (Some(original), Some(remaining)) =
            (decode_envelope(known_entry)?, decode_envelope(entry)?)
        else {
            return Ok(false);
        };
        let is_same_or_erased = |(original, remaining): (&Recorded, &Recorded)| {
            if let Event::Erased(kind) = remaining.event {
                return original.event.kind() == kind && original.class() == Class::Attack;
            }
            original == remaining
        };
        let header_of =
            |envelope: &Envelope| (envelope.command, envelope.origin, envelope.accepted_at);
        Ok(is_due
            && (known_entry.index, known_entry.term) == (entry.index, entry.term)
            && header_of(&original) == header_of(&remaining)
            && original.events.len() == remaining.events.len()
            && original
                .events
                .iter()
                .zip(&remaining.events)
                .all(is_same_or_erased))
    }

    /// The newest chapter whose attacks were erased, and its last entry.
    pub(super) fn erased_upto(&self) -> Option<(ChapterNumber, LogIndex)> {
        self.views.model.chapters().erased_upto()
    }

    /// The entry that last erased attacks.
    pub(super) fn erased_at(&self) -> LogIndex {
        self.erased_at
    }

    /// The envelopes up to an entry, including data that was erased later.
    pub(super) fn envelopes_upto(&self, last: LogIndex) -> impl Iterator<Item = Envelope> {
        let entries = self
            .entries
            .iter()
            .take_while(move |entry| entry.index <= last);
        entries.filter_map(|entry| decode_envelope(entry).ok().flatten())
    }

    /// The envelope of an entry, including data that was erased later.
    pub(super) fn envelope_at(&self, index: LogIndex) -> Option<Envelope> {
        decode_envelope(self.entries.get(offset_of(index)?)?).ok()?
    }

    /// Checks that each host's saved state equals the result of replaying the whole log up to the
    /// end of its chapter.
    fn check_states(&mut self, event: &ChapterEvent) -> Result<(), Violation> {
        if let ChapterEvent::Cut(cut) = event {
            let mut folded = std::mem::take(&mut self.chapter_end);
            let entries = self
                .envelopes_after(folded.applied())
                .take_while(|(index, _)| *index <= cut.last);
            for (index, envelope) in entries {
                folded.evolve(index, &envelope);
            }
            let frames = folded
                .hashed_frames()
                .map_err(|error| Violation::new(Checker::State, error))?;
            self.expected_state_hashes
                .insert(cut.chapter, log_format::state::hash(&frames));
            self.chapter_end = folded;
        }
        let ChapterEvent::StateSaved(saved) = event else {
            return Ok(());
        };
        ensure(
            self.expected_state_hashes.get(&saved.chapter) == Some(&saved.hash),
            Checker::State,
            || {
                format!(
                    "host {}'s saved state of chapter {} is not the fold of the log",
                    saved.host, saved.chapter
                )
            },
        )
    }

    /// The envelopes after an entry.
    pub(super) fn envelopes_after(
        &self,
        index: LogIndex,
    ) -> impl Iterator<Item = (LogIndex, Envelope)> {
        let entries = self
            .entries
            .iter()
            .skip(offset_of(index.next()).unwrap_or(0));
        entries.filter_map(|entry| Some((entry.index, decode_envelope(entry).ok()??)))
    }

    fn fold(
        &mut self,
        index: LogIndex,
        envelope: &Envelope,
        observations: &mut Observations,
    ) -> Result<(), Violation> {
        ensure(
            self.last_accepted_at < envelope.accepted_at,
            Checker::Time,
            || {
                format!(
                    "entry {index} at {} after {}",
                    envelope.accepted_at, self.last_accepted_at
                )
            },
        )?;
        self.last_accepted_at = envelope.accepted_at;
        if envelope.command != HOUSEKEEPING {
            ensure_once(&mut self.commands, envelope.command, index, || {
                format!("command {}", envelope.command)
            })?;
        }
        if let Some(submission) = envelope
            .events
            .first()
            .and_then(|recorded| submission_of(&recorded.event))
        {
            ensure_once(&mut self.submissions, submission, index, || {
                format!("wish {}", submission.0)
            })?;
        }
        for recorded in &envelope.events {
            if let Some(number) = observation_of(&recorded.event) {
                observations.recorded(envelope.origin.host, number, index)?;
            }
            if let Event::Host(HostEvent::SpoolDropped(dropped)) = &recorded.event {
                observations.lost(dropped);
            }
            if let Event::Chapter(event) = &recorded.event {
                self.check_states(event)?;
            }
            if let Event::Chapter(ChapterEvent::Erased(_)) = &recorded.event {
                self.erased_at = index;
            }
        }
        self.views.evolve(index, envelope);
        Ok(())
    }

    /// The state hash of models that are rebuilt from the whole log.
    pub(super) fn rebuilt_state_hash(&self) -> [u8; 32] {
        let mut views = ReadModels::default();
        for entry in &self.entries {
            if let Ok(Some(envelope)) = decode_envelope(entry) {
                views.evolve(entry.index, &envelope);
            }
        }
        views.whole_hash()
    }
}

fn ensure_once<K: Ord>(
    seen: &mut BTreeMap<K, LogIndex>,
    key: K,
    index: LogIndex,
    what: impl FnOnce() -> String,
) -> Result<(), Violation> {
    match seen.insert(key, index) {
        None => Ok(()),
        Some(first) => Err(Violation::new(
            Checker::Once,
            format!("{} took effect at {first} and {index}", what()),
        )),
    }
}

fn offset_of(index: LogIndex) -> Option<usize> {
    index
        .get()
        .checked_sub(1)
        .and_then(|offset| usize::try_from(offset).ok())
}

/// The number of the request in the name of an event's actor.
fn submission_of(event: &Event) -> Option<WishNumber> {
    let by = match event {
        Event::Denylist(event) => match event {
            DenylistEvent::AddressBlocked(blocked) => match &blocked.reason {
                BlockReason::Manual { by, note: _ } => by,
                BlockReason::Attack { .. } => return None,
            },
            DenylistEvent::AddressReleased(released) => match &released.cause {
                ReleaseCause::Manual { by } => by,
                ReleaseCause::Expired => return None,
            },
            DenylistEvent::AddressDenied(denied) => match &denied.reason {
                DenyReason::Manual { by, note: _ } => by,
                DenyReason::Threshold { .. } => return None,
            },
            DenylistEvent::AddressAllowed(allowed) => &allowed.by,
            DenylistEvent::AddressDelisted(delisted) => match &delisted.cause {
                ReleaseCause::Manual { by } => by,
                ReleaseCause::Expired => return None,
            },
        },
        Event::Settings(event) => event.by(),
        Event::Host(HostEvent::Removed(removed)) => &removed.by,
        Event::Membership(MembershipEvent::JoinTokenIssued(issued)) => &issued.by,
        Event::Attack(_) | Event::Host(_) => return None,
        Event::Membership(_)
        | Event::Chapter(_)
        | Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => {
            return None;
        }
    };
    match by {
        Actor::System => None,
        Actor::Administrator(name) => name
            .visible()
            .strip_prefix("wish-")?
            .parse()
            .ok()
            .map(WishNumber),
    }
}

/// The number of the observation in an event: see [`crate::workload`].
fn observation_of(event: &Event) -> Option<ObservationNumber> {
    match event {
        Event::Attack(AttackEvent::Observed(attack)) => ObservationNumber::of_attack(attack),
        Event::Attack(AttackEvent::Noted(noted)) => {
            ObservationNumber::of_text(&noted.user_agent.visible())
        }
        Event::Attack(AttackEvent::AuthFailuresCounted(counted)) => {
            ObservationNumber::of_auth_failures(counted)
        }
        Event::Attack(AttackEvent::KnownSourcesSeen(_) | AttackEvent::PhonesSpared(_)) => None,
        Event::Denylist(_) | Event::Settings(_) | Event::Host(_) => None,
        Event::Membership(_)
        | Event::Chapter(_)
        | Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => None,
    }
}
