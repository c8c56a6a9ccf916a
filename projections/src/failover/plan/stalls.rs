//! How the leader detects a stalled host: one that answers, but does not apply the log or renews no
//! leases.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{FaultObserved, HostFault};
use log_format::ids::{HostId, LogIndex};

use super::leases::MISSED_AFTER;
use crate::failover::Failover;
use crate::inventory::Report;

/// A host counts as stalled after this time, which is the length of the usual lease.
const STALLED_AFTER: Duration = Duration::from_secs(15);
/// A host that is behind still counts as working if it has applied an entry within this time.
const KEEPS_UP_WITHIN: Duration = Duration::from_secs(2);

/// What a host's last ping says of its progress.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    /// The last entry that the host has applied.
    pub applied: LogIndex,
    /// Whether the cluster has committed entries that the host has not applied.
    pub is_behind: bool,
    /// Whether the renewal of the host's leases has been overdue for some seconds.
    pub misses_renewals: bool,
}

#[derive(Debug, Clone, Copy)]
struct Seen {
    applied: LogIndex,
    /// Since when the host has been behind without applying anything.
    stuck_since: Option<Duration>,
    /// Whether the host's applied index was seen to rise.
    has_risen: bool,
    missing_since: Option<Duration>,
}

impl Seen {
    fn stalled_for(&self, now: Duration) -> Duration {
        let missing = self
            .missing_since
            .map(|since| now.saturating_sub(since) + MISSED_AFTER);
        self.stuck_since
            .map(|since| now.saturating_sub(since))
            .max(missing)
            .unwrap_or_default()
    }

    fn is_keeping_up(&self, now: Duration) -> bool {
        self.missing_since.is_none()
            && self
                .stuck_since
                .is_none_or(|since| self.has_risen && now < since + KEEPS_UP_WITHIN)
    }
}

/// The progress of the hosts whose pings arrive. The durations are times of the monotonic clock.
#[derive(Debug, Clone, Default)]
pub struct Stalls(BTreeMap<HostId, Seen>);

impl Stalls {
    /// Records the progress of all hosts whose pings arrive now. A silence restarts the count,
    /// since a host that returns needs a moment to renew its leases.
    pub fn record_progress(
        &mut self,
        pings: impl Iterator<Item = (HostId, Progress)>,
        now: Duration,
    ) {
        let seen = |(
            host,
            Progress {
                applied,
                is_behind,
                misses_renewals,
            },
        )| {
            let before = self.0.get(&host);
            let before_if_unchanged = before.filter(|before| before.applied == applied);
            let seen = Seen {
                applied,
                stuck_since: is_behind.then(|| {
                    before_if_unchanged
                        .and_then(|before_if_unchanged| before_if_unchanged.stuck_since)
                        .unwrap_or(now)
                }),
                has_risen: before_if_unchanged.map_or(before.is_some(), |before_if_unchanged| {
                    before_if_unchanged.has_risen
                }),
                missing_since: misses_renewals.then(|| {
                    before
                        .and_then(|before| before.missing_since)
                        .unwrap_or(now)
                }),
            };
            (host, seen)
        };
        self.0 = pings.map(seen).collect();
    }

    /// The stalls that have begun or ended. Nothing counts from before the leader's election, since
    /// no host could renew a lease without a leader.
    pub fn due(&self, failover: Failover<'_>, elected_at: Duration, now: Duration) -> Vec<Report> {
        let report = |(host, seen): (&HostId, &Seen)| {
            let stalled_for = seen.stalled_for(now).min(now.saturating_sub(elected_at));
            let is_expected = failover.inventory().capabilities_of(*host).is_ok()
                && !failover.inventory().is_away(*host);
            #[cfg(bug = "stall_untold")]
            let is_expected = is_expected && !log_format::planted::is_on("stall_untold");
            let seconds = match failover.inventory().fault_since(*host, &HostFault::Stalled) {
                Some(_) => seen.is_keeping_up(now).then_some(None)?,
                None if stalled_for >= STALLED_AFTER && is_expected => {
                    u32::try_from(stalled_for.as_secs()).ok()
                }
                None => return None,
            };
            Some(Report::Fault(FaultObserved {
                host: *host,
                fault: HostFault::Stalled,
                seconds,
            }))
        };
        self.0.iter().filter_map(report).collect()
    }
}
