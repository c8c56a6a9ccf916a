//! The last requests other than REGISTER that victims have challenged. Credentials follow their
//! challenge at once, so a small table that stays in the processor's cache is enough.

use crate::paged::Paged;

/// The number of buckets, and of hashes in each. A new hash evicts the oldest of its bucket, whose
/// request can then no longer count as a success.
const BUCKETS: usize = 1_024;
const HASHES_PER_BUCKET: usize = 16;

pub(crate) struct Challenged(Paged<[u32; HASHES_PER_BUCKET], 64>);

impl Challenged {
    pub(crate) fn new() -> Self {
        Self(Paged::new(BUCKETS))
    }

    /// Moves the request's hash to the front of its bucket. The high half selects the bucket, and
    /// the low half is stored.
    pub(crate) fn insert(&mut self, request: u64) {
        if let Some(bucket) = self.0.get_mut((request >> 32) as usize % BUCKETS) {
            let index = bucket
                .iter()
                .position(|known| *known == request as u32)
                .unwrap_or(HASHES_PER_BUCKET - 1);
            bucket.copy_within(..index, 1);
            bucket[0] = request as u32;
        }
    }

    pub(crate) fn contains(&self, request: u64) -> bool {
        self.0
            .get((request >> 32) as usize % BUCKETS)
            .contains(&(request as u32))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keyed::{Key, Purpose};

    #[test]
    fn two_thousand_challenges_at_once_are_all_kept() {
        let hash = |number| {
            Key::new([1; 16])
                .hash(Purpose::Challenged)
                .add_u32(number)
                .finish()
        };
        let mut challenged = Challenged::new();
        for number in (0..2_000).chain([7; 100]) {
            challenged.insert(hash(number));
        }
        assert!((0..4_000).all(|number| challenged.contains(hash(number)) == (number < 2_000)));
    }
}
