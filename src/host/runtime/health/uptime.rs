//! Tracks when one server is in service, for the records of its outages. This module reads no
//! clock; its times are those of the log.

use std::time::Duration;

use log_format::event::OutageCause;
use log_format::time::Timestamp;
use projections::inventory::ServiceReport;

/// The shortest time off the network that counts as an outage. A shorter one is a change of
/// addresses or routes.
const SHORTEST_ABSENCE: Duration = Duration::from_secs(5);

/// What a poll has shown of a server that should run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServiceSample {
    /// The server answered at this time, and phones can reach it.
    Serves(Timestamp),
    /// The server has not served since this time.
    Down(Timestamp, OutageCause),
    /// There is no evidence either way.
    Unclear,
}

/// The availability of one server since its last outage.
#[derive(Debug, Default)]
pub(super) struct Uptime {
    /// Since when the server has served without a break.
    since: Option<Timestamp>,
    /// The beginning of an outage that the log may lack.
    outage_start: Option<(Timestamp, OutageCause)>,
    /// When the server was last seen to be down.
    last_down: Timestamp,
}

impl Uptime {
    /// Records that the server's run has ended, so that it must prove its service again.
    pub(super) const fn end_run(&mut self) {
        self.since = None;
    }

    /// Whether the server has served in this run, or is known to be down.
    pub(super) const fn has_served(&self) -> bool {
        self.since.is_some() || self.outage_start.is_some()
    }

    pub(super) fn record_sample(&mut self, sample: ServiceSample, now: Timestamp) {
        match sample {
            ServiceSample::Serves(at) => {
                let since = *self.since.get_or_insert(at.max(self.last_down));
                self.outage_start.take_if(|(from, cause)| {
                    *cause == OutageCause::Network && since.since(*from) < SHORTEST_ABSENCE
                });
            }
            ServiceSample::Down(from, cause) => {
                self.since = None;
                self.last_down = now;
                self.outage_start.get_or_insert((from, cause));
            }
            ServiceSample::Unclear => {}
        }
    }

    /// Returns the report that the log still lacks. `is_open` says whether the log has an open
    /// outage, and `last_end` is the end of the previous outage.
    pub(super) fn unrecorded_report(
        &mut self,
        is_open: bool,
        last_end: Timestamp,
        run_began: Timestamp,
    ) -> Option<ServiceReport> {
        let since = self.since?;
        self.outage_start
            .take_if(|(from, _)| *from <= last_end || since <= *from);
        (is_open || self.outage_start.is_some()).then_some(ServiceReport {
            since,
            run_began,
            down: self.outage_start,
            calls_cut: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(seconds)
    }

    #[test]
    fn a_silence_is_reported_until_the_log_has_it() {
        let mut uptime = Uptime::default();
        uptime.record_sample(ServiceSample::Serves(at(10)), at(11));
        assert_eq!(uptime.unrecorded_report(false, at(0), at(1)), None);
        uptime.record_sample(ServiceSample::Down(at(20), OutageCause::Silent), at(31));
        assert_eq!(uptime.unrecorded_report(true, at(0), at(1)), None);
        uptime.record_sample(ServiceSample::Serves(at(40)), at(41));
        uptime.record_sample(ServiceSample::Serves(at(44)), at(45));
        let report = uptime.unrecorded_report(false, at(0), at(1)).unwrap();
        assert_eq!(
            (report.since, report.down),
            (at(40), Some((at(20), OutageCause::Silent)))
        );
        assert_eq!(uptime.unrecorded_report(false, at(40), at(1)), None);
    }

    #[test]
    fn a_moment_off_the_network_is_no_outage() {
        let mut uptime = Uptime::default();
        uptime.record_sample(ServiceSample::Down(at(20), OutageCause::Network), at(20));
        uptime.record_sample(ServiceSample::Serves(at(21)), at(22));
        assert_eq!(uptime.unrecorded_report(false, at(0), at(1)), None);
    }
}
