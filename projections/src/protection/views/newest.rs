//! Rows by their start, newest first, which is the order in which people read lists. The cost of a
//! page depends on its size, not on the length of the list.

use std::cmp::Reverse;
use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use log_format::ids::LogIndex;
use log_format::time::Timestamp;

use crate::common::{Found, Page, Ranked};

/// The maximum number of hidden rows that a page skips. If there are more, a search through the
/// list is cheaper.
const MAX_HIDDEN: usize = 4_096;

/// The rows, newest first. Rows with the same start time are in order of their key.
#[derive(Clone)]
pub(in crate::protection) struct Newest<K> {
    rows: Ranked<(Reverse<Timestamp>, K)>,
    /// The latest additions in order of their entries, at most [`MAX_HIDDEN`].
    added: VecDeque<(LogIndex, Timestamp, K)>,
    /// Additions up to this entry may be missing in `added`.
    forgotten: LogIndex,
}

impl<K> Default for Newest<K> {
    fn default() -> Self {
        Self {
            rows: Ranked::default(),
            added: VecDeque::new(),
            forgotten: LogIndex::default(),
        }
    }
}

impl<K: Ord + Copy> Newest<K> {
    /// Builds the order of these rows, as of the entry `applied`.
    pub(in crate::protection) fn of(
        rows: impl Iterator<Item = (Timestamp, K)>,
        applied: LogIndex,
    ) -> Self {
        let rows = rows.map(|(since, key)| (Reverse(since), key)).collect();
        Self {
            rows,
            added: VecDeque::new(),
            forgotten: applied,
        }
    }

    /// Adds a row with the entry of its event.
    pub(in crate::protection) fn add(&mut self, since: Timestamp, key: K, index: LogIndex) {
        self.rows.insert((Reverse(since), key));
        if self.added.back().is_none_or(|(last, ..)| *last <= index) {
            self.added.push_back((index, since, key));
        }
        while self.added.len() > MAX_HIDDEN {
            let first = self.added.pop_front();
            self.forgotten = first.map_or(self.forgotten, |(index, ..)| self.forgotten.max(index));
        }
    }

    pub(in crate::protection) fn remove(&mut self, since: Timestamp, key: K) {
        self.rows.remove(&(Reverse(since), key));
    }

    /// The rows that were added after an entry; `None` if that entry is too old.
    pub(super) fn added_after(
        &self,
        index: LogIndex,
    ) -> Option<impl Iterator<Item = (Timestamp, K)>> {
        let added = self
            .added
            .iter()
            .rev()
            .take_while(move |(added, ..)| index < *added);
        (self.forgotten <= index).then(|| added.map(|(_, since, key)| (*since, *key)))
    }

    /// A page without the hidden rows; `None` if too many are hidden.
    pub(in crate::protection) fn page(
        &self,
        hidden: impl Iterator<Item = (Timestamp, K)>,
        page: Page,
    ) -> Option<Found<K>> {
        let mut positions = BTreeSet::new();
        for (count, (since, key)) in hidden.enumerate() {
            if count >= MAX_HIDDEN {
                return None;
            }
            positions.extend(self.rows.position(&(Reverse(since), key)));
        }
        let mut first = page.skip;
        for position in &positions {
            if first < *position {
                break;
            }
            first = first.saturating_add(1);
        }
        let rows = self.rows.iter_from(first).zip(first..);
        let visible_keys = rows
            .filter(|(_, position)| !positions.contains(position))
            .map(|((_, key), _)| key);
        Some(Found {
            items: visible_keys.take(page.take).collect(),
            total: self.rows.len() - positions.len(),
        })
    }
}

/// Shows only the rows, since the latest additions are just a cache.
impl<K: fmt::Debug> fmt::Debug for Newest<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::cmp::Ordering;

    use super::*;

    thread_local! {
        static COMPARED: Cell<usize> = const { Cell::new(0) };
    }

    /// A key that counts how often it is compared.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    struct Counted(u32);

    impl Ord for Counted {
        fn cmp(&self, other: &Self) -> Ordering {
            COMPARED.set(COMPARED.get() + 1);
            self.0.cmp(&other.0)
        }
    }

    impl PartialOrd for Counted {
        fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
            Some(self.cmp(other))
        }
    }

    /// Rows with the same start time, as after the import of a file.
    fn list(rows: u32) -> Newest<Counted> {
        Newest::of(
            (0..rows).map(|row| (Timestamp::ZERO, Counted(row))),
            LogIndex::new(1),
        )
    }

    /// The number of comparisons for reading the whole list, and for its last page.
    fn cost(rows: u32, page_size: usize) -> (usize, usize) {
        let list = list(rows);
        let hidden = || (0..4).map(|row| (Timestamp::ZERO, Counted(row * rows / 4)));
        let all = usize::try_from(rows).unwrap() - 4;
        let mut read = 0;
        let mut last = 0;
        COMPARED.set(0);
        for skip in (0..all).step_by(page_size) {
            let before = COMPARED.get();
            let found = list
                .page(
                    hidden(),
                    Page {
                        skip,
                        take: page_size,
                    },
                )
                .unwrap();
            assert_eq!(
                (found.items.len(), found.total),
                (page_size.min(all - skip), all)
            );
            read += found.items.len();
            last = COMPARED.get() - before;
        }
        assert_eq!(read, all);
        (COMPARED.get(), last)
    }

    #[test]
    fn a_page_costs_the_same_in_a_long_list_and_all_pages_twice_as_much_in_twice_the_list() {
        let (all, page) = cost(100_000, 200);
        let (all_of_double, page_of_double) = cost(200_000, 200);
        assert!(
            page > 0 && page_of_double <= page + 8,
            "{page} and {page_of_double} comparisons"
        );
        assert!(
            10 * all_of_double <= 22 * all,
            "{all} and {all_of_double} comparisons"
        );
    }

    #[test]
    fn later_rows_are_known_for_a_while() {
        let mut list = list(10);
        assert_eq!(
            list.added_after(LogIndex::default()).map(Iterator::count),
            None,
            "before the restart"
        );
        let max_hidden = u32::try_from(MAX_HIDDEN).unwrap();
        for row in 0..=max_hidden {
            list.add(
                Timestamp::from_seconds(1),
                Counted(row),
                LogIndex::new(2 + u64::from(row)),
            );
        }
        assert_eq!(
            list.added_after(LogIndex::new(1)).map(Iterator::count),
            None
        );
        assert_eq!(
            list.added_after(LogIndex::new(2)).map(Iterator::count),
            Some(MAX_HIDDEN)
        );
        assert_eq!(
            list.added_after(LogIndex::new(1 + u64::from(max_hidden)))
                .map(Iterator::count),
            Some(1)
        );
        let too_many = (0..=max_hidden).map(|row| (Timestamp::from_seconds(1), Counted(row)));
        assert_eq!(list.page(too_many, Page::ALL), None, "a search is cheaper");
    }
}
