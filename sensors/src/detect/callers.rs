//! Trunks that are identified by their address. They never register, but their calls are answered.
//!
//! Answered calls prove less than a password ([`super::protected`]): unproven evidence against such
//! a source is ignored, and it may send more requests. A caller is added when it acknowledges an
//! answered call, which a forger cannot do, and only if no rule has detected it before.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// How long an answered call counts. A successful authentication counts just as long.
const CALL_VALID_FOR: Duration = Duration::from_secs(24 * 3_600);
/// The number of answered calls that make a source a trunk. Reaching one or two extensions is not
/// enough.
const MIN_TRUNK_CALLS: u8 = 3;
/// Maximum number of pairs of caller and victim. A victim has few trunks.
const CAPACITY: usize = 8_192;

#[derive(Debug, Clone, Copy, Default)]
struct Caller {
    /// When the source's answered calls stop counting.
    until: Timestamp,
    /// When to report the source again.
    next_report_at: Timestamp,
    calls: u8,
}

pub(crate) struct Callers {
    key: Key,
    table: Table<(Subject, Subject), Caller>,
}

impl Callers {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            table: Table::new(CAPACITY, key),
        }
    }

    /// Notes that the source acknowledged an answered call. Returns whether to report it as a
    /// trunk.
    pub(crate) fn record_answered_call(
        &mut self,
        source: IpAddr,
        victim: IpAddr,
        now: Timestamp,
    ) -> bool {
        let Some(caller) = self
            .table
            .entry((Subject::of(source), Subject::of_system(victim, self.key)))
        else {
            return false;
        };
        let calls = if caller.until <= now {
            1
        } else {
            caller.calls.saturating_add(1)
        };
        caller.until = now.after(CALL_VALID_FOR);
        caller.calls = calls;
        caller.take_due_report(now)
    }

    /// Records that the source has long sent OPTIONS to the victim at a steady pace, as trunks do,
    /// so that one answered call is enough. Returns whether to report it as a trunk.
    pub(crate) fn record_steady_checks(
        &mut self,
        source: IpAddr,
        victim: IpAddr,
        now: Timestamp,
    ) -> bool {
        let caller = self
            .table
            .get_mut(&(Subject::of(source), Subject::of_system(victim, self.key)));
        caller
            .filter(|caller| now < caller.until)
            .is_some_and(|caller| {
                caller.calls = caller.calls.max(MIN_TRUNK_CALLS);
                caller.take_due_report(now)
            })
    }

    /// Restores a trunk that another sensor saw, or this one before a restart.
    pub(crate) fn restore(&mut self, source: IpAddr, victim: IpAddr, until: Timestamp) {
        if let Some(caller) = self
            .table
            .entry((Subject::of(source), Subject::of_system(victim, self.key)))
        {
            caller.until = caller.until.max(until);
            caller.calls = caller.calls.max(MIN_TRUNK_CALLS);
        }
    }

    /// Forgets the calls of a source at all victims.
    pub(crate) fn forget_source(&mut self, source: Subject) {
        let pairs: Vec<_> = self
            .table
            .keys()
            .filter(|(known, _)| *known == source)
            .collect();
        for pair in pairs {
            self.table.remove(&pair);
        }
    }

    /// Whether the victim answered enough calls of the source lately.
    pub(crate) fn is_trunk(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        let known = self
            .table
            .get(&(Subject::of(source), Subject::of_system(victim, self.key)));
        known.is_some_and(|caller| caller.calls >= MIN_TRUNK_CALLS && now < caller.until)
    }

    /// Whether the victim answered any call of the source lately.
    pub(crate) fn has_called(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        let known = self
            .table
            .get(&(Subject::of(source), Subject::of_system(victim, self.key)));
        known.is_some_and(|caller| now < caller.until)
    }

    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }

    pub(crate) const fn evicted(&self) -> u64 {
        self.table.evicted()
    }
}

impl Caller {
    /// Whether the caller should be reported as a trunk now. If so, the next report is scheduled.
    fn take_due_report(&mut self, now: Timestamp) -> bool {
        let is_due = self.calls >= MIN_TRUNK_CALLS && self.next_report_at <= now;
        if is_due {
            self.next_report_at = now.after(CALL_VALID_FOR / 2);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_answered_calls_within_a_day_make_a_trunk() {
        let address = |last: u8| IpAddr::from([192, 0, 2, last]);
        let at = |hours: u64| Timestamp::from_seconds(1_000_000 + hours * 3_600);
        let mut callers = Callers::new(Key::new([1; 16]));
        for hour in [0, 1, 30, 31] {
            callers.record_answered_call(address(1), address(2), at(hour));
        }
        assert!(
            !callers.is_trunk(address(1), address(2), at(31)),
            "the first two were too long ago"
        );
        callers.record_answered_call(address(1), address(2), at(32));
        assert!(callers.is_trunk(address(1), address(2), at(32)));
        assert!(
            !callers.is_trunk(address(1), address(3), at(32)),
            "another victim does not count"
        );
        assert!(
            !callers.is_trunk(address(1), address(2), at(57)),
            "the calls expire after a day"
        );
    }
}
