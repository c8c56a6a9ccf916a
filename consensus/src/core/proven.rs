//! Finds entries that must be committed because of later ones in the log.
//!
//! Raft counts a majority of the members that it has *applied*. This is safe as long as a leader
//! has at most one membership change that it has not applied. Every leader ensures that: it
//! proposes the next change only after it has applied the last one. But a host that has missed
//! commit messages can hold two such changes. Elected by the members before the first change, it
//! would commit both with a majority unknown to the members in between. After the second change,
//! there might be no host left that can lead.
//!
//! The second change proves more. The leader that proposed it had applied the first one. So the
//! first one is committed, and the log up to it is the leader's log. With this information, raft
//! applies the first change, and the host cannot become a candidate before.

use std::collections::VecDeque;

use raft::eraftpb::{Entry, EntryType};

/// Indices of the membership changes after the commit index.
#[derive(Debug, Default)]
pub(super) struct Changes(VecDeque<u64>);

impl Changes {
    /// Records the membership changes among new entries, which overwrite the log from the first
    /// one's index on.
    pub(super) fn on_appended(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        while self
            .0
            .pop_back_if(|change| first.index <= *change)
            .is_some()
        {}
        let changes = entries
            .iter()
            .filter(|entry| entry.entry_type != EntryType::EntryNormal);
        self.0.extend(changes.map(|entry| entry.index));
    }

    /// Forgets the changes up to this index, which are now committed.
    pub(super) fn on_committed(&mut self, upto: u64) {
        while self.0.pop_front_if(|change| *change <= upto).is_some() {}
    }

    /// The index up to which later entries prove the log to be committed.
    pub(super) fn proven_commit_index(&self) -> Option<u64> {
        self.0.iter().rev().nth(1).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, entry_type: EntryType) -> Entry {
        Entry {
            index,
            entry_type,
            ..Entry::default()
        }
    }

    #[test]
    fn a_later_change_proves_the_earlier_one() {
        use EntryType::{EntryConfChange as Change, EntryNormal as Normal};
        let mut changes = Changes::default();
        changes.on_appended(&[entry(5, Normal), entry(6, Change), entry(7, Normal)]);
        assert_eq!(changes.proven_commit_index(), None);
        changes.on_appended(&[entry(8, Change), entry(9, Normal)]);
        assert_eq!(changes.proven_commit_index(), Some(6));
        changes.on_appended(&[entry(8, Normal)]);
        assert_eq!(changes.proven_commit_index(), None);
        changes.on_appended(&[entry(9, Change), entry(10, Change)]);
        assert_eq!(changes.proven_commit_index(), Some(9));
        changes.on_committed(9);
        assert_eq!(changes.proven_commit_index(), None);
    }
}
