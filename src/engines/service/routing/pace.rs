//! Decides when the next hook may call its provider, whose rate limit counts for the whole account.
//! It does no IO.

use std::time::Duration;

/// While nothing fails, hooks start this far apart. A provider that refuses thus gets only one
/// request.
const SPACING: Duration = Duration::from_millis(250);
/// The bounds of the pause after a failure, which is half as long as the hooks have been failing.
const MIN_AND_MAX_PAUSE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(180));
/// The longest pause before an address that has not been tried yet, since the failure may be
/// specific to another address.
const PAUSE_FOR_UNTRIED: Duration = Duration::from_secs(30);

/// The pacing state of one hook on this host. Times are measured from the boot.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Pace {
    started_at: Option<Duration>,
    /// The first and the last failure since the last success.
    failed: Option<(Duration, Duration)>,
}

impl Pace {
    /// Whether another run may start. `hosts` is the number of hosts that retry the hook, including
    /// this one.
    pub(super) fn allows_start(
        self,
        now: Duration,
        running: usize,
        hosts: u32,
        is_untried: bool,
    ) -> bool {
        let Some((first, last)) = self.failed else {
            return self.started_at.is_none_or(|at| at + SPACING <= now);
        };
        let pause =
            (last.saturating_sub(first) / 2).clamp(MIN_AND_MAX_PAUSE.0, MIN_AND_MAX_PAUSE.1);
        let pause = if is_untried {
            pause.min(PAUSE_FOR_UNTRIED)
        } else {
            pause
        };
        running == 0 && pause.saturating_mul(hosts) <= now.saturating_sub(last)
    }

    pub(super) const fn record_start(&mut self, now: Duration) {
        self.started_at = Some(now);
    }

    pub(super) fn record_end(&mut self, now: Duration, has_succeeded: bool) {
        self.failed = (!has_succeeded).then(|| (self.failed.map_or(now, |(first, _)| first), now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a provider that fails for the first `fault` seconds. Returns the number of
    /// requests that one host makes, and the time at which its last address is switched.
    fn requests(addresses: usize, hosts: u32, fault: u64) -> (usize, u64) {
        let mut pace = Pace::default();
        let mut count = 0;
        let mut remaining = addresses;
        let mut now = Duration::ZERO;
        while remaining > 0 {
            if pace.allows_start(now, 0, hosts, count < addresses) {
                let has_succeeded = fault <= now.as_secs();
                pace.record_start(now);
                pace.record_end(now, has_succeeded);
                count += 1;
                remaining -= usize::from(has_succeeded);
            }
            now += Duration::from_millis(50);
        }
        (count, now.as_secs())
    }

    #[test]
    fn a_fault_of_the_provider_leaves_most_of_its_50_requests_an_hour() {
        assert_eq!(requests(40, 1, 0), (40, 9));
        let (count, seconds) = requests(40, 1, 60);
        assert!(count <= 50 && seconds <= 100, "{count} in {seconds} s");
        let (count, seconds) = requests(4, 5, 60);
        assert!(
            5 * count <= 50 && seconds <= 200,
            "{count} of each host in {seconds} s"
        );
        assert!(requests(1, 1, 3_600).0 <= 35);
    }
}
