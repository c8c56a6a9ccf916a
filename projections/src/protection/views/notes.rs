//! The sensors' notes of the last three months, newest first.

use std::collections::VecDeque;
use std::net::IpAddr;

use log_format::event::NoteObserved;
use log_format::ids::{HostId, LogIndex, Position};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::protection::attacks::ATTACKS_KEPT_FOR;

/// The maximum number of notes, in some ten megabytes. Sensors aggregate them, so this lasts a
/// large cluster for months. The oldest are dropped first, and counted.
pub const MAX_NOTES: usize = 32_768;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteRow {
    /// The note's position in the log, which identifies it.
    pub id: Position,
    /// When the leader accepted the entry.
    pub at: Timestamp,
    /// When the host made the observation, by its own clock.
    pub observed_at: Timestamp,
    /// The host that made the observation.
    pub host: HostId,
    pub noted: NoteObserved,
}

/// Folds notes: at most [`MAX_NOTES`], kept as long as attacks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct NoteLog {
    /// The notes, oldest first.
    rows: VecDeque<NoteRow>,
    /// The number of notes that were evicted early since attack data was last erased.
    dropped: u64,
}

impl NoteLog {
    pub(crate) fn add(&mut self, row: NoteRow) {
        self.forget_before(row.at);
        while self.rows.len() >= MAX_NOTES {
            self.rows.pop_front();
            self.dropped = self.dropped.saturating_add(1);
        }
        self.rows.push_back(row);
    }

    /// Deletes all notes up to an entry, and resets the number of dropped ones.
    pub(crate) fn erase_upto(&mut self, last: LogIndex) {
        while self.rows.front().is_some_and(|row| row.id.index <= last) {
            self.rows.pop_front();
        }
        self.dropped = 0;
    }

    /// Drops notes that are too old at log time `at`.
    pub(crate) fn forget_before(&mut self, at: Timestamp) {
        while self.rows.front().is_some_and(|row| !is_kept(row, at)) {
            self.rows.pop_front();
        }
    }

    /// The notes kept at `now`, newest first.
    pub fn newest_first(&self, now: Timestamp) -> impl Iterator<Item = &NoteRow> {
        self.rows
            .iter()
            .rev()
            .take_while(move |row| is_kept(row, now))
    }

    /// The notes about an address at `now`, newest first. It walks all notes, so it is only for
    /// administrators' requests.
    pub fn about(&self, source: IpAddr, now: Timestamp) -> impl Iterator<Item = &NoteRow> {
        self.newest_first(now)
            .filter(move |row| row.noted.source == source)
    }

    /// The number of notes that were evicted early since attack data was last erased.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }
}

fn is_kept(row: &NoteRow, now: Timestamp) -> bool {
    now < row.at.after(ATTACKS_KEPT_FOR)
}

#[cfg(test)]
mod tests {
    use log_format::event::{AttackKind, NoteKind, Text};

    use super::*;

    fn note(index: u64, last: u8) -> NoteRow {
        let source = IpAddr::from([192, 0, 2, last]);
        NoteRow {
            id: Position {
                index: LogIndex::new(index),
                ordinal: 0,
            },
            at: Timestamp::from_seconds(index),
            observed_at: Timestamp::from_seconds(index),
            host: HostId::new(1),
            noted: NoteObserved {
                kind: NoteKind::StaleCredential,
                source,
                source_port: 5060,
                victim: source,
                victim_port: 5060,
                attack: AttackKind::Register,
                rule: None,
                account: Text::default(),
                user_agent: Text::default(),
                count: 1,
                line: Text::default(),
            },
        }
    }

    #[test]
    fn notes_are_bounded_and_the_oldest_make_room() {
        let mut log = NoteLog::default();
        let max_notes = u64::try_from(MAX_NOTES).unwrap();
        for index in 1..=max_notes + 2 {
            log.add(note(index, 1));
        }
        let now = Timestamp::from_seconds(max_notes + 3);
        assert_eq!(
            (log.newest_first(now).count(), log.dropped()),
            (MAX_NOTES, 2)
        );
    }

    #[test]
    fn erasure_takes_the_notes_of_its_entries_and_no_others() {
        let mut log = NoteLog::default();
        for index in 1..=4 {
            log.add(note(index, u8::try_from(index % 2).unwrap()));
        }
        log.erase_upto(LogIndex::new(2));
        let now = Timestamp::from_seconds(10);
        let left: Vec<u64> = log
            .newest_first(now)
            .map(|row| row.id.index.get())
            .collect();
        assert_eq!(left, [4, 3]);
        assert_eq!(log.about(IpAddr::from([192, 0, 2, 1]), now).count(), 1);
    }
}
