//! A table with a fixed capacity. When it is full, a new key evicts the oldest one in constant
//! time.

use std::hash::{BuildHasher, Hash};

use hashbrown::HashTable;

use crate::keyed::Key;
use crate::prefetch;

/// The index that means "no slot".
const NO_SLOT: u32 = u32::MAX;

/// Fill level of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fill {
    /// Number of entries.
    pub held: usize,
    /// Maximum number of entries.
    pub capacity: usize,
}

/// Entries in the order of their insertion or last refresh. Memory is allocated as the table fills,
/// and kept.
pub(crate) struct Table<K, V, S = Key> {
    /// The slot of each key. The keys themselves are in the slots, which keeps this map small.
    indexes: HashTable<u32>,
    hasher: S,
    slots: Vec<Slot<K, V>>,
    free: Vec<u32>,
    newest: u32,
    oldest: u32,
    /// The last slot used, since one message looks up the same key several times.
    last_used: u32,
    capacity: usize,
    evicted: u64,
}

/// An entry. The key is stored next to the first fields of the value, so that a lookup loads both
/// at once.
#[repr(C)]
struct Slot<K, V> {
    older: u32,
    newer: u32,
    key: K,
    /// The entry was used since it was last moved, so it may stay for another round.
    is_used: bool,
    /// `None` only while the slot is free.
    value: Option<V>,
}

impl<K: Copy + Eq + Hash, V, S: BuildHasher> Table<K, V, S> {
    /// An empty table for up to `capacity` keys.
    pub(crate) fn new(capacity: usize, hasher: S) -> Self {
        Self {
            indexes: HashTable::new(),
            hasher,
            slots: Vec::new(),
            free: Vec::new(),
            newest: NO_SLOT,
            oldest: NO_SLOT,
            last_used: NO_SLOT,
            capacity: capacity.clamp(1, NO_SLOT as usize - 1),
            evicted: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.indexes.len()
    }

    pub(crate) fn fill(&self) -> Fill {
        Fill {
            held: self.len(),
            capacity: self.capacity,
        }
    }

    /// The keys, oldest first.
    pub(crate) fn keys(&self) -> impl Iterator<Item = K> + '_ {
        let first = self.slot(self.oldest);
        std::iter::successors(first, |slot| self.slot(slot.newer)).map(|slot| slot.key)
    }

    /// Entries evicted because the table was full.
    pub(crate) const fn evicted(&self) -> u64 {
        self.evicted
    }

    #[inline]
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.slot(self.index_of(key)?)?.value.as_ref()
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let index = self.index_of(key)?;
        self.last_used = index;
        self.slot_mut(index)?.value.as_mut()
    }

    /// Starts to load the entry of a key that is needed soon. Keys are not compared, since that
    /// would wait for the load.
    #[inline]
    pub(crate) fn prefetch(&mut self, key: &K) {
        let Some(index) = self.indexes.find(self.hasher.hash_one(key), |_| true) else {
            return;
        };
        self.last_used = *index;
        if let Some(slot) = self.slot(*index) {
            prefetch::value(&slot.key);
            prefetch::value(&slot.value);
        }
    }

    #[inline]
    fn index_of(&self, key: &K) -> Option<u32> {
        if self.slot_has_key(self.last_used, key) {
            return Some(self.last_used);
        }
        self.search(key)
    }

    #[inline(never)]
    fn search(&self, key: &K) -> Option<u32> {
        if self.indexes.is_empty() {
            return None;
        }
        self.indexes
            .find(self.hasher.hash_one(key), |index| {
                self.slot_has_key(*index, key)
            })
            .copied()
    }

    #[inline]
    fn slot_has_key(&self, index: u32, key: &K) -> bool {
        self.slot(index)
            .is_some_and(|slot| slot.key == *key && slot.value.is_some())
    }

    /// Inserts a key as the newest entry and replaces its old value. May evict the oldest entry.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        self.remove(&key);
        self.insert_new(key, value);
    }

    /// Inserts a key that is not in the table.
    fn insert_new(&mut self, key: K, value: V) {
        if self.slots.capacity() == 0 {
            // This reserves address space, not memory, and prevents moves later. The map of indexes
            // grows as needed, because a sparse one would cost a cache miss for each lookup.
            self.slots.reserve_exact(self.capacity);
        }
        if self.indexes.len() >= self.capacity && self.pop_unused().is_some() {
            self.evicted += 1;
        }
        let slot = Slot {
            key,
            value: Some(value),
            older: NO_SLOT,
            newer: NO_SLOT,
            is_used: false,
        };
        let index = match self.free.pop() {
            Some(index) => {
                if let Some(free) = self.slot_mut(index) {
                    *free = slot;
                }
                index
            }
            None => {
                self.slots.push(slot);
                u32::try_from(self.slots.len() - 1).unwrap_or(NO_SLOT)
            }
        };
        self.link_newest(index);
        let hasher = &self.hasher;
        let slots = &self.slots;
        self.indexes
            .insert_unique(hasher.hash_one(key), index, |index| {
                slots
                    .get(*index as usize)
                    .map_or(0, |slot| hasher.hash_one(slot.key))
            });
    }

    /// Makes an entry the newest.
    pub(crate) fn refresh(&mut self, key: &K) {
        if let Some(index) = self.index_of(key)
            && index != self.newest
        {
            self.unlink(index);
            self.link_newest(index);
        }
    }

    /// The value of a key, created if necessary. A full table evicts the entry that was unused for
    /// longest. Using an entry only sets a mark and does not move it.
    pub(crate) fn entry(&mut self, key: K) -> Option<&mut V>
    where
        V: Default,
    {
        let index = self.index_of(&key).unwrap_or_else(|| {
            self.insert_new(key, V::default());
            self.newest
        });
        self.last_used = index;
        let slot = self.slot_mut(index)?;
        slot.is_used = true;
        slot.value.as_mut()
    }

    /// Removes the oldest unmarked entry. Marked entries before it lose their mark and become the
    /// newest, so the total work is bounded by the number of uses.
    fn pop_unused(&mut self) -> Option<(K, V)> {
        while self.slot(self.oldest).is_some_and(|slot| slot.is_used) {
            let index = self.oldest;
            self.unlink(index);
            self.link_newest(index);
            if let Some(slot) = self.slot_mut(index) {
                slot.is_used = false;
            }
        }
        self.pop_oldest()
    }

    pub(crate) fn oldest(&self) -> Option<(&K, &V)> {
        let slot = self.slot(self.oldest)?;
        Some((&slot.key, slot.value.as_ref()?))
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let slots = &self.slots;
        let has_key = |index: &u32| {
            slots
                .get(*index as usize)
                .is_some_and(|slot| slot.key == *key)
        };
        let entry = self
            .indexes
            .find_entry(self.hasher.hash_one(key), has_key)
            .ok()?;
        let (index, _) = entry.remove();
        self.unlink(index);
        self.free.push(index);
        self.slot_mut(index)?.value.take()
    }

    pub(crate) fn pop_oldest(&mut self) -> Option<(K, V)> {
        let key = *self.oldest()?.0;
        self.remove(&key).map(|value| (key, value))
    }

    fn slot(&self, index: u32) -> Option<&Slot<K, V>> {
        self.slots.get(index as usize)
    }

    fn slot_mut(&mut self, index: u32) -> Option<&mut Slot<K, V>> {
        self.slots.get_mut(index as usize)
    }

    fn link_newest(&mut self, index: u32) {
        let previous_newest = self.newest;
        if let Some(slot) = self.slot_mut(index) {
            slot.older = previous_newest;
            slot.newer = NO_SLOT;
        }
        match self.slot_mut(previous_newest) {
            Some(slot) => slot.newer = index,
            None => self.oldest = index,
        }
        self.newest = index;
    }

    fn unlink(&mut self, index: u32) {
        let Some((older, newer)) = self.slot(index).map(|slot| (slot.older, slot.newer)) else {
            return;
        };
        match self.slot_mut(older) {
            Some(slot) => slot.newer = newer,
            None => self.oldest = newer,
        }
        match self.slot_mut(newer) {
            Some(slot) => slot.older = older,
            None => self.newest = older,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Debug, Clone)]
    enum Step {
        Insert(u8),
        Refresh(u8),
        Remove(u8),
        Pop,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (0_u8..20).prop_map(Step::Insert),
            (0_u8..20).prop_map(Step::Refresh),
            (0_u8..20).prop_map(Step::Remove),
            Just(Step::Pop),
        ]
    }

    proptest! {
        #[test]
        fn the_table_agrees_with_a_list_in_order(steps in proptest::collection::vec(step(), 0..200)) {
            let mut table = Table::new(8, Key::new([7; 16]));
            let mut list: Vec<(u8, usize)> = Vec::new();
            for (number, step) in steps.into_iter().enumerate() {
                match step {
                    Step::Insert(key) => {
                        table.insert(key, number);
                        list.retain(|(known, _)| *known != key);
                        if list.len() == 8 {
                            list.remove(0);
                        }
                        list.push((key, number));
                    }
                    Step::Refresh(key) => {
                        table.refresh(&key);
                        if let Some(at) = list.iter().position(|(known, _)| *known == key) {
                            let entry = list.remove(at);
                            list.push(entry);
                        }
                    }
                    Step::Remove(key) => {
                        table.remove(&key);
                        list.retain(|(known, _)| *known != key);
                    }
                    Step::Pop => {
                        let expected = (!list.is_empty()).then(|| list.remove(0));
                        prop_assert_eq!(table.pop_oldest(), expected);
                    }
                }
                prop_assert_eq!(table.len(), list.len());
                prop_assert_eq!(table.oldest().map(|(key, value)| (*key, *value)), list.first().copied());
                for (key, value) in &list {
                    prop_assert_eq!(table.get(key), Some(value));
                }
            }
        }
    }

    #[test]
    fn slots_are_used_again() {
        let mut table = Table::new(4, Key::new([7; 16]));
        for key in 0..1_000_u32 {
            table.insert(key, key);
        }
        assert_eq!(
            (table.len(), table.slots.len(), table.evicted()),
            (4, 4, 996)
        );
    }
}
