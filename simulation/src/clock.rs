//! The two clocks of a host as functions of the world's time.

use std::time::Duration;

use log_format::time::Timestamp;
use node::Now;

/// The correct wall-clock time when the world begins: 2026-01-01T00:00:00Z.
const EPOCH: Timestamp = Timestamp::from_seconds(1_767_225_600);
const MILLION: u64 = 1_000_000;

/// The error of a clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Skew {
    /// Drift in parts per million: above 500 the clock is fast, below it is slow.
    pub(crate) drift: u64,
    /// Offset from one hour before the correct time.
    pub(crate) offset: Duration,
}

impl Skew {
    /// The drift of a correct clock.
    pub(crate) const NO_DRIFT: u64 = 500;
    /// The offset of a correct clock.
    pub(crate) const NO_OFFSET: Duration = Duration::from_secs(3_600);
    /// A correct clock.
    pub(crate) const NONE: Self = Self {
        drift: Self::NO_DRIFT,
        offset: Self::NO_OFFSET,
    };
}

#[derive(Debug, Clone)]
pub(crate) struct HostClock {
    skew: Skew,
    /// Start time of the process.
    started: Duration,
}

impl HostClock {
    pub(crate) fn new(skew: Skew) -> Self {
        Self {
            skew,
            started: Duration::ZERO,
        }
    }

    /// Restarts the monotonic clock at zero, because the process started.
    pub(crate) fn restart(&mut self, at: Duration) {
        self.started = at;
    }

    /// Sets the wall clock.
    pub(crate) fn set_offset(&mut self, offset: Duration) {
        self.skew.offset = offset;
    }

    pub(crate) fn read(&self, at: Duration) -> Now {
        let wall = EPOCH
            .before(Skew::NO_OFFSET)
            .after(self.skew.offset)
            .after(self.apply_drift(at));
        Now {
            wall,
            monotonic: self.apply_drift(at.saturating_sub(self.started)),
        }
    }

    /// The world's time that passes while this clock counts `counted`.
    pub(crate) fn true_time(&self, counted: Duration) -> Duration {
        scale(counted, MILLION, MILLION + self.skew.drift - Skew::NO_DRIFT)
    }

    fn apply_drift(&self, elapsed: Duration) -> Duration {
        scale(elapsed, MILLION + self.skew.drift - Skew::NO_DRIFT, MILLION)
    }
}

fn scale(time: Duration, numerator: u64, denominator: u64) -> Duration {
    let nanos = time.as_nanos() * u128::from(numerator) / u128::from(denominator.max(1));
    Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}
