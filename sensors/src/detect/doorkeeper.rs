//! Admits only returning sources to a crowded table.
//!
//! A flood from forged addresses uses each address once. A Bloom filter with two generations
//! remembers them at a few bits each. A false positive costs an entry in a table and blames no
//! source.

use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::{Key, Purpose};
use crate::paged::Paged;

/// How long a generation collects sources.
const GENERATION: Duration = Duration::from_secs(60);
/// The size of a generation in bits (4 MiB). A full one has one false positive in two hundred.
const BITS: usize = 1 << 25;
/// Bits set for each source.
const HASHES: u32 = 3;
/// Number of sources that ends a generation early.
const MAX_SOURCES_PER_GENERATION: usize = 2_000_000;

/// The bits of a generation, 64 in a word.
type Bits = Paged<u64, 512>;

pub(crate) struct Doorkeeper {
    key: Key,
    current: Bits,
    previous: Bits,
    started: Timestamp,
    sources_in_generation: usize,
}

impl Doorkeeper {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            current: Bits::new(BITS / 64),
            previous: Bits::new(BITS / 64),
            started: Timestamp::ZERO,
            sources_in_generation: 0,
        }
    }

    /// Records the source, and returns whether it was already seen within the last minutes.
    pub(crate) fn check_and_record(&mut self, subject: Subject, now: Timestamp) -> bool {
        if now.since(self.started) >= GENERATION
            || self.sources_in_generation >= MAX_SOURCES_PER_GENERATION
        {
            self.rotate(now);
        }
        let hash = self
            .key
            .hash(Purpose::Source)
            .add_u64(subject.number())
            .finish();
        let step = (hash >> 32) | 1;
        let mut position = hash;
        let mut is_new = false;
        let mut was_known = true;
        for _ in 0..HASHES {
            let bit = position as usize % BITS;
            let mask = 1_u64 << (bit % 64);
            if let Some(word) = self.current.get_mut(bit / 64) {
                is_new |= *word & mask == 0;
                *word |= mask;
            }
            was_known &= self.previous.get(bit / 64) & mask != 0;
            position = position.wrapping_add(step);
        }
        self.sources_in_generation += usize::from(is_new);
        !is_new || was_known
    }

    fn rotate(&mut self, now: Timestamp) {
        let is_recent = now.since(self.started) < GENERATION * 2;
        let ended = std::mem::replace(&mut self.current, Bits::new(BITS / 64));
        self.previous = if is_recent {
            ended
        } else {
            Bits::new(BITS / 64)
        };
        self.started = now;
        self.sources_in_generation = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(number: u32) -> Subject {
        Subject::of(std::net::Ipv4Addr::from_bits(number).into())
    }

    #[test]
    fn a_source_is_known_when_it_comes_again_and_forgotten_after_minutes() {
        let mut doorkeeper = Doorkeeper::new(Key::new([1; 16]));
        let at = Timestamp::from_seconds;
        assert!(!doorkeeper.check_and_record(subject(1), at(1_000)));
        assert!(doorkeeper.check_and_record(subject(1), at(1_000)));
        assert!(
            doorkeeper.check_and_record(subject(1), at(1_065)),
            "the previous generation counts too"
        );
        assert!(!doorkeeper.check_and_record(subject(1), at(2_000)));
    }

    #[test]
    fn the_first_source_takes_three_pages_of_memory_at_most() {
        let mut doorkeeper = Doorkeeper::new(Key::new([1; 16]));
        doorkeeper.check_and_record(subject(1), Timestamp::from_seconds(1_000));
        assert!(doorkeeper.current.allocated_pages() <= HASHES as usize);
    }

    #[test]
    fn few_unknown_sources_are_taken_for_known() {
        let mut doorkeeper = Doorkeeper::new(Key::new([1; 16]));
        let at = Timestamp::from_seconds(1_000);
        let false_positives = (0..1_000_000)
            .filter(|number| doorkeeper.check_and_record(subject(*number), at))
            .count();
        assert!(
            false_positives < 1_000_000 / 200,
            "{false_positives}: not even a full generation may err so often"
        );
    }
}
