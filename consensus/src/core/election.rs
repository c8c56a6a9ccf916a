//! Derives election timeouts from a seed.
//!
//! Raft 0.7 takes its timeouts from the thread's random number generator, so two runs with the same
//! inputs would differ. After every step and tick, this module overwrites raft's timeout with a
//! seeded one. That timeout changes only at moments that the inputs determine: with a new term,
//! role or leader, and when the last timeout has expired.

use raft::{Raft, SoftState, StateRole};

use super::log::Log;

pub(super) struct ElectionClock {
    random: SplitMix64,
    seen: (u64, SoftState),
    timeout: usize,
    min: usize,
    max: usize,
}

impl ElectionClock {
    /// Creates a source of timeouts in the range of `min..max` ticks.
    pub(super) fn new(seed: u64, min: usize, max: usize) -> Self {
        let mut clock = Self {
            random: SplitMix64::new(seed),
            seen: (0, SoftState::default()),
            timeout: min,
            min,
            max,
        };
        clock.draw_timeout();
        clock
    }

    /// Overwrites raft's timeout with the seeded one. Call this after everything that may have
    /// changed raft's state.
    pub(super) fn override_timeout(&mut self, raft: &mut Raft<Log>) {
        let current_state = (raft.term, raft.soft_state());
        if self.seen != current_state {
            self.seen = current_state;
            self.draw_timeout();
        }
        if raft.randomized_election_timeout() != self.timeout {
            raft.set_randomized_election_timeout(self.timeout);
        }
    }

    /// Calls [`Self::override_timeout`], after choosing a new timeout if the last one has expired.
    /// Call this after a tick.
    pub(super) fn override_timeout_after_tick(&mut self, raft: &mut Raft<Log>) {
        // A lost election changes neither term nor role. Without a new timeout, two hosts could
        // collide forever.
        if raft.state != StateRole::Leader && raft.election_elapsed == 0 {
            self.draw_timeout();
        }
        self.override_timeout(raft);
    }

    /// Whether term, role or leader changed since [`Self::override_timeout`].
    pub(super) fn role_changed(&self, raft: &Raft<Log>) -> bool {
        self.seen != (raft.term, raft.soft_state())
    }

    fn draw_timeout(&mut self) {
        let span = (self.max - self.min).max(1) as u64;
        let drawn = self.random.next() % span;
        self.timeout = self.min + usize::try_from(drawn).unwrap_or(0);
    }
}

/// Sebastiano Vigna's SplitMix64, which is small and good enough to spread timeouts.
pub(crate) struct SplitMix64(u64);

impl SplitMix64 {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Creates one of several numbered generators for a seed. The seed is mixed before the number
    /// is added, so no two generators are alike, even if the seeds equal the numbers or all hosts
    /// share a seed.
    pub(crate) fn of(seed: u64, number: u64) -> Self {
        let mixed = Self::new(seed).next();
        Self::new(Self::new(mixed ^ number).next())
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn similar_seeds_give_different_timeouts() {
        let draws = |seed: &dyn Fn(u64) -> u64| -> BTreeSet<Vec<usize>> {
            let first_ones = (1..=31).map(|host| {
                let mut clock = ElectionClock::new(SplitMix64::of(seed(host), host).next(), 10, 20);
                let mut draw = || {
                    clock.draw_timeout();
                    clock.timeout
                };
                (0..8).map(|_| draw()).collect()
            });
            first_ones.collect()
        };
        assert_eq!(draws(&|host| host).len(), 31);
        assert_eq!(draws(&|host| host ^ 7).len(), 31);
        assert_eq!(draws(&|_| 7).len(), 31);
    }
}
