//! Time limits while the log is ahead of the clock.
//!
//! The log's time never goes back. After one start with a clock that was a day ahead, it advances
//! at half speed until the clock has caught up, two days later. An hour on the clock is then half
//! an hour in the log, so that is what a block for an hour gets.

use std::time::Duration;

use log_format::event::{DenylistEvent, Event, MembershipEvent, SettingChange, SettingsEvent};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// How far the log may be ahead of a clock before one of them counts as wrong.
pub const CLOCK_TOLERANCE: Duration = Duration::from_secs(120);
/// The factor by which the log's time slows down while it is ahead. It is small so that the clock
/// catches up soon, because reports of failed authentications count as late until then.
const SLOWDOWN_FACTOR: u32 = 2;

/// One moment, as the log's time and as a host's clock time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    pub log: Timestamp,
    pub clock: Timestamp,
}

impl Times {
    /// Whether the log is ahead by more than [`CLOCK_TOLERANCE`].
    pub fn is_log_ahead(self) -> bool {
        self.log.since(self.clock) > CLOCK_TOLERANCE
    }

    /// The time of a log that is ahead, after `passed` of real time.
    pub fn advance_slowed(log: Timestamp, passed: Duration) -> Timestamp {
        log.after(passed / SLOWDOWN_FACTOR)
    }

    /// The log's time when the clock shows `clock`.
    fn log_time_at(self, clock: Timestamp) -> Timestamp {
        clock.max(Self::advance_slowed(self.log, clock.since(self.clock)))
    }
}

/// The last moment at which a leader found the log ahead. It lets the log also count time that
/// passes without a leader.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct LogTime {
    ahead: Option<Times>,
}

impl LogTime {
    pub(crate) fn evolve(&mut self, event: &MembershipEvent, log: Timestamp) {
        if let MembershipEvent::LogRanAhead(ahead) = event {
            self.ahead = Some(Times {
                log,
                clock: ahead.clock,
            });
        }
    }

    /// The log's time, computed from the time of its last entry and the clock. A clock that has
    /// reached the last entry needs no conversion: it may be the clock that was wrong.
    pub(crate) fn now(self, last: Times) -> Timestamp {
        if last.is_log_ahead()
            && let Some(ahead) = self.ahead
        {
            ahead.log_time_at(last.clock)
        } else {
            last.clock
        }
    }

    /// Adjusts the end times in a decision's events, so that the requested durations hold in real
    /// time.
    pub(crate) fn adjust_end_times(
        self,
        events: &mut [Event],
        is_absolute_date: impl Fn(Timestamp) -> bool,
        now: Times,
    ) {
        if self.ahead.is_none() || !now.is_log_ahead() {
            return;
        }
        for end in events
            .iter_mut()
            .filter_map(end_time_mut)
            .filter(|end| now.log < **end && !is_absolute_date(**end))
        {
            *end = now.log_time_at(now.clock.after(end.since(now.log)));
        }
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most events set no time limit"
)]
fn end_time_mut(event: &mut Event) -> Option<&mut Timestamp> {
    match event {
        Event::Denylist(DenylistEvent::AddressBlocked(blocked)) => Some(&mut blocked.until),
        Event::Denylist(DenylistEvent::AddressDenied(denied)) => denied.until.as_mut(),
        Event::Denylist(DenylistEvent::AddressAllowed(allowed)) => allowed.until.as_mut(),
        Event::Compute(event) => match &mut **event {
            log_format::event::ComputeEvent::CustomerListed(listed) => listed.until.as_mut(),
            log_format::event::ComputeEvent::CustomerUnblocked(unblocked) => {
                Some(&mut unblocked.until)
            }
            _ => None,
        },
        Event::Settings(SettingsEvent::Changed(changed)) => {
            changed.changes.iter_mut().find_map(|change| match change {
                SettingChange::GeoTrial { until, .. } => Some(until),
                _ => None,
            })
        }
        _ => None,
    }
}
