//! Decides when to check the table after the kernel has reported a change. The first repair comes
//! at once. If another program keeps flushing the table, the pauses grow, so that the two do not
//! fight in a busy loop.

use std::time::Duration;

/// The pause after a check, and after the first repair.
const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause between repairs. The pause doubles with each further repair.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// After this time without a repair, the pause is reset to `SHORTEST_PAUSE`.
const PAUSE_RESET_AFTER: Duration = Duration::from_secs(30);

/// The schedule of checks and repairs. All times are by the monotonic clock.
#[derive(Default)]
pub(super) struct Repairs {
    is_check_pending: bool,
    not_before: Duration,
    /// The last repair, and the pause after it.
    last_repair: Option<(Duration, Duration)>,
}

impl Repairs {
    /// Records that the table may have changed.
    pub(super) const fn record_change_notice(&mut self) {
        self.is_check_pending = true;
    }

    /// When the next check is due; `Duration::MAX` if no check is pending.
    pub(super) const fn next_check_at(&self) -> Duration {
        if self.is_check_pending {
            self.not_before
        } else {
            Duration::MAX
        }
    }

    /// Whether to check now.
    pub(super) fn take_due(&mut self, now: Duration) -> bool {
        let is_due = self.next_check_at() <= now;
        if is_due {
            self.is_check_pending = false;
            self.not_before = now + SHORTEST_PAUSE;
        }
        is_due
    }

    /// Records that a check found damage and a repair begins. Returns whether it is the first of a
    /// series.
    pub(super) fn record_repair(&mut self, now: Duration) -> bool {
        let recent = self
            .last_repair
            .filter(|(at, _)| now < *at + PAUSE_RESET_AFTER);
        let pause = recent.map_or(SHORTEST_PAUSE, |(_, pause)| LONGEST_PAUSE.min(pause * 2));
        self.last_repair = Some((now, pause));
        self.not_before = now + pause;
        recent.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_keeps_flushing_gets_ever_slower_repairs() {
        let mut repairs = Repairs::default();
        let mut times = Vec::new();
        assert!(
            !repairs.take_due(Duration::from_secs(1)),
            "nothing was noticed"
        );
        for millis in (0..20_000).chain(50_000..50_200) {
            let now = Duration::from_millis(millis);
            repairs.record_change_notice();
            if repairs.take_due(now) {
                assert_eq!(repairs.record_repair(now), millis == 0 || millis == 50_000);
                times.push(millis);
            }
        }
        assert_eq!(
            times,
            [
                0, 100, 300, 700, 1_500, 3_100, 6_300, 11_300, 16_300, 50_000, 50_100
            ]
        );
    }

    #[test]
    fn our_own_changes_cause_one_check_and_no_longer_pauses() {
        let mut repairs = Repairs::default();
        for tenth in 0..100 {
            repairs.record_change_notice();
            assert!(repairs.take_due(SHORTEST_PAUSE * tenth));
            assert_eq!(repairs.next_check_at(), Duration::MAX);
        }
    }
}
