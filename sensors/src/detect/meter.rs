//! Counters of a few bytes each: a rate limit, and a count over a sliding window.

use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A rate limit by the generic cell rate algorithm: a burst, then one event each interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    /// Interval of the sustained rate.
    pub every: Duration,
    /// Events that may come at once.
    pub burst: u32,
}

/// Tracks how much of a [`Rate`] is used up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Meter {
    /// When the full burst is available again.
    refilled_at: Timestamp,
}

impl Meter {
    /// Counts an event. Returns false, and counts nothing, if it is over the limit.
    #[inline]
    pub(crate) fn try_consume(&mut self, rate: Rate, now: Timestamp) -> bool {
        let from = self.refilled_at.max(now);
        if from.since(now) > rate.every.saturating_mul(rate.burst.saturating_sub(1)) {
            return false;
        }
        self.refilled_at = from.after(rate.every);
        true
    }

    /// Refunds an event that turned out not to count.
    pub(crate) fn refund(&mut self, rate: Rate) {
        self.refilled_at = self.refilled_at.before(rate.every);
    }
}

/// A count over a sliding window, made of two buckets. It is exact at bucket borders; in between,
/// the older bucket counts in proportion.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SlidingCount {
    /// Number of the newer bucket.
    bucket: u32,
    newer: u16,
    older: u16,
}

impl SlidingCount {
    pub(crate) fn add(&mut self, amount: u16, window: Duration, now: Timestamp) {
        self.rotate(window, now);
        self.newer = self.newer.saturating_add(amount);
    }

    /// Subtracts events that turned out not to count.
    pub(crate) fn take_back(&mut self, amount: u16) {
        let left = amount.saturating_sub(self.newer);
        self.newer = self.newer.saturating_sub(amount);
        self.older = self.older.saturating_sub(left);
    }

    /// The count within the window that ends now.
    pub(crate) fn sum(&self, window: Duration, now: Timestamp) -> u32 {
        let mut rotated = *self;
        rotated.rotate(window, now);
        if rotated.older == 0 {
            return u32::from(rotated.newer);
        }
        let length = window.as_nanos().max(1);
        let elapsed_in_bucket = u128::from(now.nanos()) % length;
        let older = u128::from(rotated.older) * (length - elapsed_in_bucket) / length;
        u32::from(rotated.newer) + u32::try_from(older).unwrap_or(u32::MAX)
    }

    fn rotate(&mut self, window: Duration, now: Timestamp) {
        let length = u64::try_from(window.as_nanos()).unwrap_or(u64::MAX).max(1);
        // With one-second buckets, a u32 overflows only after more than a hundred years.
        let bucket = u32::try_from(now.nanos() / length).unwrap_or(u32::MAX);
        match bucket.wrapping_sub(self.bucket) {
            0 => {}
            1 => (self.older, self.newer) = (self.newer, 0),
            _ => (self.older, self.newer) = (0, 0),
        }
        self.bucket = bucket;
    }
}

/// A time in whole seconds, which keeps table entries small. It overflows in 2106.
pub(super) fn whole_seconds(at: Timestamp) -> u32 {
    u32::try_from(at.nanos() / 1_000_000_000).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000_800 + seconds)
    }

    #[test]
    fn a_meter_lets_a_burst_through_and_then_the_rate() {
        let rate = Rate {
            every: Duration::from_secs(6),
            burst: 10,
        };
        let mut meter = Meter::default();
        let passed: u32 = (0..20)
            .map(|_| u32::from(meter.try_consume(rate, at(0))))
            .sum();
        assert_eq!(passed, 10);
        assert!(!meter.try_consume(rate, at(5)));
        assert!(meter.try_consume(rate, at(6)));
        assert!(!meter.try_consume(rate, at(6)));
        let passed = (0..600)
            .filter(|second| meter.try_consume(rate, at(1_000 + second)))
            .count();
        assert_eq!(passed, 109);
    }

    #[test]
    fn a_sliding_count_forgets_within_two_windows() {
        let window = Duration::from_secs(3_600);
        let mut count = SlidingCount::default();
        for minute in 0..60 {
            count.add(1, window, at(minute * 60));
        }
        assert_eq!(count.sum(window, at(3_599)), 60);
        let sums: Vec<u32> = [3_600, 5_400, 7_199, 7_200]
            .map(|second| count.sum(window, at(second)))
            .to_vec();
        assert_eq!(sums, [60, 30, 0, 0]);
    }
}
