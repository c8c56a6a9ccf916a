//! A bounded map whose entries expire.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// How long and how many entries are kept.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bound {
    pub(super) kept_for: Duration,
    pub(crate) most: usize,
}

/// A value for each key, with its time. The oldest entry is dropped first.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "Aged")]
pub(crate) struct ExpiringMap<K: Ord, V> {
    entries: BTreeMap<K, (Timestamp, V)>,
    /// Derived from `entries`.
    ages: BTreeSet<(Timestamp, K)>,
}

impl<K: Ord, V> Default for ExpiringMap<K, V> {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            ages: BTreeSet::new(),
        }
    }
}

impl<K: Ord + Copy, V> ExpiringMap<K, V> {
    /// The last value and its time, unless it has expired at `now`.
    pub(crate) fn get(&self, key: &K, bound: Bound, now: Timestamp) -> Option<(Timestamp, &V)> {
        let (at, value) = self.entries.get(key)?;
        (now < at.after(bound.kept_for)).then_some((*at, value))
    }

    /// Stores a value, and drops entries that are too old or too many.
    pub(crate) fn insert(&mut self, key: K, value: V, bound: Bound, at: Timestamp) {
        if let Some((before, _)) = self.entries.insert(key, (at, value)) {
            self.ages.remove(&(before, key));
        }
        self.ages.insert((at, key));
        while let Some((oldest, key)) = self.ages.first().copied() {
            if at < oldest.after(bound.kept_for) && self.entries.len() <= bound.most {
                break;
            }
            self.ages.remove(&(oldest, key));
            self.entries.remove(&key);
        }
    }

    /// Removes the values that were stored by this time.
    pub(crate) fn forget_upto(&mut self, until: Timestamp) {
        self.entries.retain(|_, (at, _)| until < *at);
        self.ages.retain(|(at, _)| until < *at);
    }

    /// Removes the values of these keys.
    pub(crate) fn forget(&mut self, keys: RangeInclusive<K>) {
        let removed: Vec<(Timestamp, K)> = self
            .entries
            .range(keys)
            .map(|(key, (at, _))| (*at, *key))
            .collect();
        for (at, key) in removed {
            self.ages.remove(&(at, key));
            self.entries.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUND: Bound = Bound {
        kept_for: Duration::from_secs(10),
        most: 2,
    };

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(seconds)
    }

    #[test]
    fn values_are_forgotten_when_they_are_old_or_too_many() {
        let mut expiring_map = ExpiringMap::default();
        expiring_map.insert(1, 'a', BOUND, at(100));
        expiring_map.insert(2, 'b', BOUND, at(101));
        expiring_map.insert(1, 'c', BOUND, at(102));
        assert_eq!(expiring_map.get(&1, BOUND, at(111)), Some((at(102), &'c')));
        assert_eq!(expiring_map.get(&2, BOUND, at(111)), None, "it is over");
        expiring_map.insert(3, 'd', BOUND, at(103));
        assert_eq!(
            expiring_map.get(&2, BOUND, at(103)),
            None,
            "the oldest makes room"
        );
        expiring_map.forget(1..=2);
        assert_eq!(
            (expiring_map.entries.len(), expiring_map.ages.len()),
            (1, 1)
        );
        expiring_map.insert(4, 'e', BOUND, at(200));
        assert_eq!(
            (expiring_map.entries.len(), expiring_map.ages.len()),
            (1, 1)
        );
    }
}
