//! The monotonic clock and the wall clock of the process.
//!
//! The wall clock starts with the system's time and continues with the monotonic clock: if an
//! administrator or a time server sets the system's clock, blocks must not end early or late. It
//! follows the system's clock slowly. Ordinary corrections take minutes; a wrong one does little
//! harm before the skew between hosts is noticed.

#![expect(clippy::disallowed_methods, reason = "this shell reads the clocks")]
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use log_format::time::Timestamp;
use node::Now;

/// How much faster or slower the wall clock may run to follow the system's: one hundredth, so that
/// a block of an hour is wrong by 36 seconds at most.
const SLEW_DIVISOR: i128 = 100;

/// The clocks; clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Clocks {
    started: Instant,
    wall: Arc<Mutex<Wall>>,
}

impl Clocks {
    /// Starts both clocks at the system's time.
    pub(crate) fn start() -> Self {
        Self::start_at(Timestamp::from_nanos(
            u64::try_from(system_nanos()).unwrap_or_default(),
        ))
    }

    /// Starts both clocks, with the wall clock set to that of another process.
    pub(crate) fn start_at(now: Timestamp) -> Self {
        let wall = Arc::new(Mutex::new(Wall {
            read_at: Duration::ZERO,
            nanos: now.nanos().into(),
        }));
        Self {
            started: Instant::now(),
            wall,
        }
    }

    pub(crate) fn now(&self) -> Now {
        // Ignore poisoning: the value stays valid even if another thread has panicked.
        let mut wall = self.wall.lock().unwrap_or_else(PoisonError::into_inner);
        let monotonic = self.started.elapsed();
        let nanos = wall.read(monotonic, system_nanos());
        Now {
            wall: Timestamp::from_nanos(u64::try_from(nanos).unwrap_or_default()),
            monotonic,
        }
    }
}

impl Clocks {
    /// Reads the system's clock, against which hosts check certificates.
    pub(crate) fn system(&self) -> Timestamp {
        Timestamp::from_nanos(u64::try_from(system_nanos()).unwrap_or_default())
    }

    /// Reads the wall clock and the system's clock, and returns the earlier time first. Either may
    /// be wrong, so a new certificate must be valid at both.
    pub(crate) fn earlier_and_later_now(&self) -> (Timestamp, Timestamp) {
        let system = self.system();
        let followed = self.now().wall;
        (system.min(followed), system.max(followed))
    }

    /// The monotonic time of a packet's time stamp, which the kernel takes from the system's clock.
    pub(crate) fn monotonic_of(&self, stamp: Timestamp) -> Duration {
        let age_nanos = system_nanos() - i128::from(stamp.nanos());
        self.started.elapsed().saturating_sub(Duration::from_nanos(
            u64::try_from(age_nanos).unwrap_or_default(),
        ))
    }
}

fn system_nanos() -> i128 {
    let since = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    i128::try_from(since.as_nanos()).unwrap_or_default()
}

/// The last reading of the wall clock.
#[derive(Debug)]
struct Wall {
    read_at: Duration,
    nanos: i128,
}

impl Wall {
    fn read(&mut self, monotonic: Duration, system: i128) -> i128 {
        let elapsed =
            i128::try_from(monotonic.saturating_sub(self.read_at).as_nanos()).unwrap_or_default();
        let extrapolated = self.nanos + elapsed;
        let max_correction = elapsed / SLEW_DIVISOR;
        self.read_at = self.read_at.max(monotonic);
        self.nanos = extrapolated + (system - extrapolated).clamp(-max_correction, max_correction);
        self.nanos
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i128 = 1_000_000_000;

    /// Reads the wall clock every tenth of a second, while the system's clock is wrong by `offset`.
    fn run(wall: &mut Wall, from: u64, seconds: u64, offset: i128) -> i128 {
        let mut read = wall.nanos;
        for tenth in 1..=seconds * 10 {
            let monotonic = Duration::from_secs(from) + Duration::from_millis(100 * tenth);
            let truth = i128::try_from(monotonic.as_nanos()).unwrap();
            read = wall.read(monotonic, truth + offset);
        }
        read
    }

    #[test]
    fn a_step_of_the_systems_clock_is_followed_slowly() {
        for step in [86_400, -3_600] {
            let mut wall = Wall {
                read_at: Duration::ZERO,
                nanos: 0,
            };
            assert_eq!(run(&mut wall, 0, 60, 0), 60 * SECOND);
            let after = run(&mut wall, 60, 100, step * SECOND);
            assert_eq!(
                after,
                (160 + step.signum()) * SECOND,
                "one second in a hundred"
            );
        }
    }

    #[test]
    fn a_small_correction_is_taken_over_and_the_clock_never_goes_back() {
        let mut wall = Wall {
            read_at: Duration::ZERO,
            nanos: 0,
        };
        let corrected = run(&mut wall, 0, 20, -SECOND / 10);
        assert_eq!(corrected, 20 * SECOND - SECOND / 10);
        // Simulate a thread that read the monotonic clock earlier, but got the lock later.
        assert_eq!(wall.read(Duration::from_secs(19), 0), corrected);
    }
}
