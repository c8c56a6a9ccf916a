//! Judges whether a server that has just started serves the phones of its old machine. It reads no
//! clock.

use std::time::Duration;

use api_types::compute::{Reach, Server, ServerState};

/// How long the start may take. The old machine waits longer for the server to appear.
pub(super) const START_LIMIT: Duration = Duration::from_secs(30);
/// How long a server may be off the network, or without its gateway.
const MAX_TIME_OFF_NETWORK: Duration = Duration::from_secs(20);
/// How long a server that drops unknown sources may take to get its first phone.
const PHONE_WAIT: Duration = Duration::from_secs(60);
/// How long a server without a check must run.
const STEADY_RUN: Duration = Duration::from_secs(5);
/// The overall time limit, for a trial whose findings keep changing.
const OVERALL_LIMIT: Duration = Duration::from_secs(200);

/// The server's state according to its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Finding {
    /// The server has not booted, or its host reports nothing.
    Absent,
    Down,
    Silent,
    NoGateway,
    /// The server answers from its own subnet, but not from outside it.
    Nearby,
    Reached,
}

impl Finding {
    pub(super) fn of(server: &Server) -> Self {
        let is_up = [
            ServerState::Starting,
            ServerState::Running,
            ServerState::NotAnswering,
        ]
        .contains(&server.state);
        match &server.service.reach {
            _ if !server.booted => Self::Absent,
            _ if !is_up => Self::Down,
            Some(Reach::Outside | Reach::Phones) => Self::Reached,
            Some(Reach::Nearby) => Self::Nearby,
            Some(Reach::NoGateway) => Self::NoGateway,
            Some(Reach::Other(_)) | None => Self::Silent,
        }
    }
}

pub(super) struct Trial {
    /// How long the server may take until its first answer; `None` if it has no health check.
    boot_limit: Option<Duration>,
    /// Whether the old machine had a gateway.
    needs_gateway: bool,
    has_booted: bool,
    /// The present finding, and how long the trial had lasted when it began.
    finding: (Finding, Duration),
}

impl Trial {
    pub(super) const fn new(boot_limit: Option<Duration>, needs_gateway: bool) -> Self {
        Self {
            boot_limit,
            needs_gateway,
            has_booted: false,
            finding: (Finding::Absent, Duration::ZERO),
        }
    }

    /// Records the latest finding, and returns the verdict once there is one.
    pub(super) fn record_finding(
        &mut self,
        finding: Finding,
        waited: Duration,
    ) -> Option<Result<(), &'static str>> {
        if self.finding.0 != finding {
            self.finding = (finding, waited);
        }
        self.has_booted |= finding != Finding::Absent;
        let lasted = waited.saturating_sub(self.finding.1);
        let (failure, limit) = match (finding, self.boot_limit) {
            (Finding::Reached, _) => return Some(Ok(())),
            (Finding::NoGateway, _) if !self.needs_gateway => return Some(Ok(())),
            (Finding::Silent | Finding::Nearby, None) if lasted >= STEADY_RUN => {
                return Some(Ok(()));
            }
            (Finding::Absent, _) if !self.has_booted => ("has not started", START_LIMIT),
            (Finding::Absent | Finding::Down, _) => {
                ("does not keep running on the network", MAX_TIME_OFF_NETWORK)
            }
            (Finding::NoGateway, _) => ("does not reach its gateway", MAX_TIME_OFF_NETWORK),
            (Finding::Nearby, _) => (
                "answers no SIP from outside its subnet, and no phone",
                PHONE_WAIT,
            ),
            (Finding::Silent, limit) => ("fails its health check", limit.unwrap_or(OVERALL_LIMIT)),
        };
        (limit <= lasted || waited >= OVERALL_LIMIT).then_some(Err(failure))
    }
}

#[cfg(test)]
mod tests {
    use super::Finding::{Absent, Down, Nearby, NoGateway, Reached, Silent};
    use super::*;

    const BOOT_LIMIT: Option<Duration> = Some(Duration::from_secs(50));

    #[test]
    fn only_an_answer_from_outside_or_to_a_phone_passes() {
        let after_boot = |last| {
            verdict(Trial::new(BOOT_LIMIT, true), |second| {
                if second < 10 { Silent } else { last }
            })
        };
        assert_eq!(after_boot(Reached), (10, Ok(())));
        assert_eq!(after_boot(Silent), (50, Err("fails its health check")));
        assert_eq!(
            after_boot(NoGateway),
            (30, Err("does not reach its gateway"))
        );
        assert_eq!(
            after_boot(Nearby),
            (
                70,
                Err("answers no SIP from outside its subnet, and no phone")
            )
        );
        assert_eq!(after_boot(Down), after_boot(Absent));
        assert_eq!(
            verdict(Trial::new(BOOT_LIMIT, true), |_| Absent),
            (30, Err("has not started"))
        );
    }

    #[test]
    fn a_server_needs_no_more_than_its_machine_had() {
        assert_eq!(
            verdict(Trial::new(BOOT_LIMIT, false), |_| NoGateway),
            (0, Ok(()))
        );
        assert_eq!(verdict(Trial::new(None, true), |_| Silent), (5, Ok(())));
        assert!(verdict(Trial::new(None, true), |_| Down).1.is_err());
    }

    #[test]
    fn a_trial_ends_before_the_old_machine_returns_by_itself() {
        use crate::servers::archives::guard::{SERVER_START_TIMEOUT, TIMEOUT_WITHOUT_ARP};
        let changing = |second| if second % 2 == 0 { NoGateway } else { Nearby };
        let (second, result) = verdict(Trial::new(BOOT_LIMIT, true), changing);
        assert!(result.is_err() && second + 60 < TIMEOUT_WITHOUT_ARP.as_secs());
        assert!(START_LIMIT + Duration::from_secs(10) < SERVER_START_TIMEOUT);
    }

    fn verdict(
        mut trial: Trial,
        found: impl Fn(u64) -> Finding,
    ) -> (u64, Result<(), &'static str>) {
        let verdict_at = |second| {
            Some((
                second,
                trial.record_finding(found(second), Duration::from_secs(second))?,
            ))
        };
        (0..1_000).find_map(verdict_at).unwrap()
    }
}
