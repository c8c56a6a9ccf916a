//! A sorted set that finds its items by position, so that a page in the middle of a long list costs
//! as little as the first one.

use std::fmt;

/// The maximum number of items in a chunk. Inserting moves a few kilobytes, and finding a position
/// in a list of a million items adds up a few thousand lengths.
const MAX_CHUNK: usize = 512;

/// A sorted set, stored in non-empty chunks.
#[derive(Clone)]
pub(crate) struct Ranked<T> {
    chunks: Vec<Vec<T>>,
    len: usize,
}

impl<T> Default for Ranked<T> {
    fn default() -> Self {
        Self {
            chunks: Vec::new(),
            len: 0,
        }
    }
}

impl<T: Ord + Copy> Ranked<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Adds an item, unless it is there already.
    pub(crate) fn insert(&mut self, item: T) {
        let chunk_index = self.chunk_index_of(&item);
        let Some(chunk) = self.chunks.get_mut(chunk_index) else {
            self.chunks.push(vec![item]);
            self.len += 1;
            return;
        };
        let Err(offset) = chunk.binary_search(&item) else {
            return;
        };
        chunk.insert(offset, item);
        self.len += 1;
        if chunk.len() > MAX_CHUNK {
            let upper = chunk.split_off(MAX_CHUNK / 2);
            self.chunks.insert(chunk_index + 1, upper);
        }
    }

    pub(crate) fn remove(&mut self, item: &T) {
        let chunk_index = self.chunk_index_of(item);
        let Some(chunk) = self.chunks.get_mut(chunk_index) else {
            return;
        };
        let Ok(offset) = chunk.binary_search(item) else {
            return;
        };
        chunk.remove(offset);
        self.len -= 1;
        if chunk.is_empty() {
            self.chunks.remove(chunk_index);
        } else {
            // Many removals would otherwise leave a chunk for each item.
            self.merge(chunk_index);
            self.merge(chunk_index.saturating_sub(1));
        }
    }

    /// Joins a chunk with the next one if both are small.
    fn merge(&mut self, chunk_index: usize) {
        let len = |chunk_index: usize| self.chunks.get(chunk_index).map_or(MAX_CHUNK, Vec::len);
        if len(chunk_index) + len(chunk_index + 1) <= MAX_CHUNK / 2 {
            let next = self.chunks.remove(chunk_index + 1);
            if let Some(chunk) = self.chunks.get_mut(chunk_index) {
                chunk.extend(&next);
            }
        }
    }

    /// The number of smaller items; `None` if this one is not in the set.
    pub(crate) fn position(&self, item: &T) -> Option<usize> {
        let chunk_index = self.chunk_index_of(item);
        let offset = self.chunks.get(chunk_index)?.binary_search(item).ok()?;
        Some(
            self.chunks
                .iter()
                .take(chunk_index)
                .map(Vec::len)
                .sum::<usize>()
                + offset,
        )
    }

    /// The items from a position on, in order.
    pub(crate) fn iter_from(&self, position: usize) -> impl Iterator<Item = T> {
        let mut chunk_index = 0;
        let mut skip = position;
        while let Some(chunk) = self
            .chunks
            .get(chunk_index)
            .filter(|chunk| chunk.len() <= skip)
        {
            skip -= chunk.len();
            chunk_index += 1;
        }
        self.chunks
            .iter()
            .skip(chunk_index)
            .flatten()
            .skip(skip)
            .copied()
    }

    /// The chunk that has the item, or into which it belongs.
    fn chunk_index_of(&self, item: &T) -> usize {
        let smaller = self
            .chunks
            .partition_point(|chunk| chunk.last().is_some_and(|last| last < item));
        smaller.min(self.chunks.len().saturating_sub(1))
    }
}

impl<T: Ord + Copy> FromIterator<T> for Ranked<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut items: Vec<T> = items.into_iter().collect();
        items.sort_unstable();
        items.dedup();
        Self {
            chunks: items.chunks(MAX_CHUNK / 2).map(<[T]>::to_vec).collect(),
            len: items.len(),
        }
    }
}

/// Shows only the items, since their division into chunks depends on their history.
impl<T: fmt::Debug> fmt::Debug for Ranked<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.chunks.iter().flatten()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn check(ranked: &Ranked<u32>, expected: &BTreeSet<u32>) {
        assert_eq!(ranked.len(), expected.len());
        assert!(
            ranked
                .chunks
                .iter()
                .all(|chunk| (1..=MAX_CHUNK).contains(&chunk.len()))
        );
        assert!(ranked.iter_from(0).eq(expected.iter().copied()));
        for (position, item) in expected.iter().enumerate().step_by(97) {
            assert_eq!(ranked.position(item), Some(position));
            assert_eq!(ranked.iter_from(position).next(), Some(*item));
        }
        assert_eq!(ranked.iter_from(expected.len()).next(), None);
    }

    #[test]
    fn items_are_found_by_position_after_any_changes() {
        let mut ranked = Ranked::default();
        let mut expected = BTreeSet::new();
        let scattered = |number: u32| number.wrapping_mul(2_654_435_761) % 20_000;
        for number in 0..20_000 {
            ranked.insert(scattered(number));
            expected.insert(scattered(number));
        }
        check(&ranked, &expected);
        check(&expected.iter().copied().collect(), &expected);
        for number in (0..20_000).filter(|number| number % 50 != 0) {
            ranked.remove(&scattered(number));
            expected.remove(&scattered(number));
        }
        check(&ranked, &expected);
        assert!(
            ranked.chunks.len() <= 1 + 4 * expected.len() / MAX_CHUNK,
            "{}",
            ranked.chunks.len()
        );
        assert_eq!(ranked.position(&20_001), None);
    }
}
