//! Judges whether a server is as reachable after its move as it was before. This module reads no
//! clock.

use std::time::Duration;

/// How long a server that is not booting may stay unreachable. A lost route is restored sooner.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The result of one round of health checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// The server passes its check on the route that phones take.
    Outside,
    /// The server reaches its gateway and answers SIP, but not to unknown sources.
    Nearby,
    /// The server fails its check, as it does while it boots.
    Silent,
    NoGateway,
    Ended,
    /// The host cannot run the check.
    Unknown,
}

pub(super) struct Arrival {
    answered_unknown_sources: bool,
    boot_limit: Duration,
    timeout: Duration,
    /// The current result, and how long the wait had lasted when that result first appeared.
    last_result: Option<(Reach, Duration)>,
}

impl Arrival {
    /// Starts the wait. With `is_moved_by_hook`, a provider's hook moves the address, and the
    /// gateway may take minutes to learn it.
    pub(super) fn new(
        answered_unknown_sources: bool,
        boot_limit: Duration,
        is_moved_by_hook: bool,
    ) -> Self {
        let timeout = if is_moved_by_hook {
            boot_limit
        } else {
            TIMEOUT
        };
        Self {
            answered_unknown_sources,
            boot_limit,
            timeout,
            last_result: None,
        }
    }

    /// Records one round of health checks, and returns the verdict once there is one. `has_served`
    /// says whether the server has answered a phone on this host.
    pub(super) fn record_check(
        &mut self,
        reach: Reach,
        has_served: bool,
        waited: Duration,
    ) -> Option<Result<(), String>> {
        let since = self
            .last_result
            .filter(|(last, _)| *last == reach)
            .map_or(waited, |(_, since)| since);
        self.last_result = Some((reach, since));
        let has_timed_out =
            since + self.timeout <= waited || self.boot_limit + self.timeout <= waited;
        let (reason, is_over) = match reach {
            Reach::Outside => return Some(Ok(())),
            Reach::Nearby | Reach::Silent if has_served => return Some(Ok(())),
            Reach::Nearby if !self.answered_unknown_sources => return Some(Ok(())),
            // A move is never rolled back on a guess.
            Reach::Unknown => return has_timed_out.then_some(Ok(())),
            Reach::Nearby => ("it answers no SIP from outside its subnet", has_timed_out),
            Reach::NoGateway => ("its gateway does not answer it", has_timed_out),
            Reach::Ended => ("it no longer runs", has_timed_out),
            Reach::Silent => ("it fails its check", self.boot_limit <= waited),
        };
        is_over.then(|| {
            Err(format!(
                "{} s after its arrival, {reason}",
                waited.as_secs()
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Reach::{Ended, Nearby, NoGateway, Outside, Silent, Unknown};
    use super::*;

    const BOOT_LIMIT: Duration = Duration::from_secs(120);

    #[test]
    fn a_server_must_be_reached_as_before_once_it_has_booted() {
        let after_boot = |reach| {
            verdict(Arrival::new(true, BOOT_LIMIT, false), |second| {
                (if second < 50 { Silent } else { reach }, false)
            })
        };
        assert_eq!(after_boot(Outside), Ok(50));
        assert_eq!(after_boot(Unknown), Ok(70));
        assert_eq!(
            after_boot(Nearby),
            fails("70 s after its arrival, it answers no SIP from outside its subnet")
        );
        assert_eq!(
            after_boot(NoGateway),
            fails("70 s after its arrival, its gateway does not answer it")
        );
        assert_eq!(
            after_boot(Ended),
            fails("70 s after its arrival, it no longer runs")
        );
        assert_eq!(
            after_boot(Silent),
            fails("120 s after its arrival, it fails its check")
        );
    }

    #[test]
    fn a_server_may_drop_unknown_sources_if_it_did_before_or_answers_its_phones() {
        assert_eq!(
            verdict(Arrival::new(false, BOOT_LIMIT, false), |_| (Nearby, false)),
            Ok(0)
        );
        assert_eq!(
            verdict(Arrival::new(true, BOOT_LIMIT, false), |second| (
                Nearby,
                second >= 9
            )),
            Ok(9)
        );
        assert_eq!(
            verdict(Arrival::new(true, BOOT_LIMIT, false), |second| (
                Silent,
                second >= 9
            )),
            Ok(9)
        );
        assert!(
            verdict(Arrival::new(false, BOOT_LIMIT, false), |_| (
                NoGateway, true
            ))
            .is_err()
        );
    }

    #[test]
    fn a_hook_gets_its_time_and_changing_findings_end_the_wait_too() {
        let late_gateway = |second| (if second < 90 { NoGateway } else { Outside }, false);
        assert_eq!(
            verdict(Arrival::new(true, BOOT_LIMIT, true), late_gateway),
            Ok(90)
        );
        assert!(verdict(Arrival::new(true, BOOT_LIMIT, false), late_gateway).is_err());
        let changing = |second| (if second % 2 == 0 { NoGateway } else { Nearby }, false);
        let ended = verdict(Arrival::new(true, BOOT_LIMIT, false), changing);
        assert_eq!(
            ended,
            fails("140 s after its arrival, its gateway does not answer it")
        );
    }

    /// The second at which the move is done, or why it is rolled back.
    fn verdict(
        mut arrival: Arrival,
        check_at: impl Fn(u64) -> (Reach, bool),
    ) -> Result<u64, String> {
        let poll = |second| {
            let (reach, has_served) = check_at(second);
            Some(
                arrival
                    .record_check(reach, has_served, Duration::from_secs(second))?
                    .map(|()| second),
            )
        };
        (0..1_000).find_map(poll).unwrap()
    }

    fn fails(why: &str) -> Result<u64, String> {
        Err(why.to_owned())
    }
}
