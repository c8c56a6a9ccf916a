//! Finds the distinct values among many, without sorting them all.

use std::hash::{BuildHasher, Hash};

use foldhash::fast::FixedState;

/// The maximum number of slots that a lookup probes. The hash has no secret, so an attacker can
/// choose texts that collide: without this bound each would be compared with all others.
const MAX_PROBES: usize = 12;
/// The minimum number of slots for each value.
const SLOTS_PER_VALUE: usize = 2;

/// Values in the order of their first occurrence. A value that finds no slot is listed each time
/// that it occurs; [`Distinct::into_sorted`] merges those.
pub(super) struct Distinct<T> {
    /// Each slot holds the index of a value plus one, or zero if it is free. The number of slots is
    /// a power of two.
    slots: Vec<u32>,
    values: Vec<T>,
}

impl<T: Hash + Ord + Copy> Distinct<T> {
    /// An empty list with capacity for this many values. It grows if there are more.
    pub(super) fn with_capacity(values: usize) -> Self {
        Self {
            slots: vec![0; (SLOTS_PER_VALUE * values).next_power_of_two()],
            values: Vec::with_capacity(values),
        }
    }

    /// The index of a value in the list. A new value is added at the end.
    #[inline(always)]
    pub(super) fn index_or_insert(&mut self, value: T) -> usize {
        if self.slots.len() <= SLOTS_PER_VALUE * self.values.len() {
            self.grow();
        }
        let next = self.values.len();
        self.find_or_claim(value, next).unwrap_or_else(|| {
            self.values.push(value);
            next
        })
    }

    /// The index of a known value. An unknown one gets a slot for `index`, if one is free.
    #[inline(always)]
    fn find_or_claim(&mut self, value: T, index: usize) -> Option<usize> {
        let first = first_slot(value);
        let mask = self.slots.len() - 1;
        for probe in 0..MAX_PROBES {
            let slot = self.slots.get_mut(first.wrapping_add(probe) & mask)?;
            let Some(known) = (*slot as usize).checked_sub(1) else {
                *slot = u32::try_from(index + 1).unwrap_or_default();
                return None;
            };
            if self.values.get(known) == Some(&value) {
                return Some(known);
            }
        }
        None
    }

    #[cold]
    fn grow(&mut self) {
        self.slots = vec![0; 4 * self.slots.len()];
        for index in 0..self.values.len() {
            self.values
                .get(index)
                .copied()
                .and_then(|value| self.find_or_claim(value, index));
        }
    }

    pub(super) fn into_values(self) -> Vec<T> {
        self.values
    }

    /// The distinct values in ascending order, and a map from each index of the list to its index
    /// among them.
    pub(super) fn into_sorted(self) -> (Vec<T>, Vec<usize>) {
        let mut listed: Vec<(T, usize)> = self.values.into_iter().zip(0..).collect();
        // Sorted dictionaries leave sorted runs, on which a stable sort is fastest.
        listed.sort_by_key(|(value, _)| *value);
        let mut sorted = Vec::with_capacity(listed.len());
        let mut sorted_indexes = vec![0; listed.len()];
        for (value, index) in listed {
            if sorted.last() != Some(&value) {
                sorted.push(value);
            }
            if let Some(new) = sorted_indexes.get_mut(index) {
                *new = sorted.len() - 1;
            }
        }
        (sorted, sorted_indexes)
    }
}

#[inline]
fn first_slot(value: impl Hash) -> usize {
    (FixedState::default().hash_one(value) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::hash::Hasher;

    use super::*;

    thread_local! {
        static COMPARED: Cell<usize> = const { Cell::new(0) };
    }

    #[test]
    fn values_keep_their_places_while_the_list_grows() {
        let values = (0..20_000_u32).map(|number| number * 7 % 3_000);
        let mut distinct = Distinct::with_capacity(0);
        let indexes: Vec<usize> = values
            .clone()
            .map(|value| distinct.index_or_insert(value))
            .collect();
        assert!(
            distinct.values.len() < 3_100,
            "{} listed",
            distinct.values.len()
        );
        assert!(
            indexes
                .iter()
                .map(|index| distinct.values[*index])
                .eq(values.clone())
        );
        let (sorted, sorted_indexes) = distinct.into_sorted();
        assert!(sorted.iter().copied().eq(0..3_000));
        assert!(
            indexes
                .iter()
                .map(|index| sorted[sorted_indexes[*index]])
                .eq(values)
        );
    }

    #[test]
    fn colliding_values_cost_few_comparisons_and_are_sorted_once_each() {
        let values = (0..4_000).map(|number| Colliding(number % 1_000));
        let mut distinct = Distinct::with_capacity(1_000);
        let indexes: Vec<usize> = values
            .clone()
            .map(|value| distinct.index_or_insert(value))
            .collect();
        assert!(
            COMPARED.get() <= 2 * MAX_PROBES * 4_000,
            "{} comparisons",
            COMPARED.get()
        );
        let (sorted, sorted_indexes) = distinct.into_sorted();
        assert!(sorted.iter().copied().eq((0..1_000).map(Colliding)));
        assert!(
            indexes
                .iter()
                .map(|index| sorted[sorted_indexes[*index]])
                .eq(values)
        );
    }

    /// A number whose hash collides with all others. It counts how often it is compared.
    #[derive(Clone, Copy, Eq, PartialOrd, Ord)]
    struct Colliding(u32);

    impl PartialEq for Colliding {
        fn eq(&self, other: &Self) -> bool {
            COMPARED.set(COMPARED.get() + 1);
            self.0 == other.0
        }
    }

    impl Hash for Colliding {
        fn hash<H: Hasher>(&self, _: &mut H) {}
    }
}
