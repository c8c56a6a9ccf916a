//! Judges whether a server works as well after an update as it did before. This module reads no
//! clock.

use std::time::Duration;

use engine_protocol::HealthCheckResult;
use log_format::event::{CommandRun, ServiceBeforeUpdate};
use log_format::time::Timestamp;
use sensors::service::{Summary, Trunk, TrunkState};

/// How long all checks must pass without interruption. A PBX that crashes at its start mostly does
/// so by then.
const STEADY_FOR: Duration = Duration::from_secs(10);
/// The time limit for the health check is the boot limit divided by this, since the server need not
/// boot.
const BOOT_LIMIT_DIVISOR: u32 = 2;
/// The extra time for trunks and phones. Asterisk repeats a failed REGISTER after a minute.
const EXTRA_TIME_FOR_PEERS: Duration = Duration::from_secs(60);

pub(super) fn service_state(answers: bool, summary: &Summary) -> ServiceBeforeUpdate {
    let outcomes = &summary.outcomes;
    ServiceBeforeUpdate {
        answers,
        trunks: count_registered_trunks(summary, None),
        phones: summary.known_phones.saturating_sub(summary.unreachable),
        fails: outcomes.responses.failure().is_some()
            || outcomes.registrations.failure().is_some()
            || outcomes.calls.failure().is_some(),
    }
}

/// Counts the registered trunks. With `since`, only registrations after that time count.
fn count_registered_trunks(summary: &Summary, since: Option<Timestamp>) -> u32 {
    let is_up = |trunk: &&Trunk| trunk.state == TrunkState::Registered && since <= trunk.tried_at;
    u32::try_from(summary.trunks.iter().filter(is_up).count()).unwrap_or(u32::MAX)
}

/// The state of waiting for one server to work again after its update.
pub(super) struct Wait {
    before: ServiceBeforeUpdate,
    check_limit: Duration,
    /// When the PBX first failed to answer. A registration from before that time proves nothing.
    silent_at: Option<Timestamp>,
    /// How long the wait had lasted when a check last failed.
    failed_at: Duration,
}

impl Wait {
    pub(super) fn new(run: &CommandRun, boot_limit: Duration) -> Self {
        let check_limit = boot_limit / BOOT_LIMIT_DIVISOR;
        Self {
            before: run.before,
            check_limit,
            silent_at: run.silent_at,
            failed_at: Duration::ZERO,
        }
    }

    /// Records the reply to a health check with its time. Returns the verdict once there is one.
    pub(super) fn record_check(
        &mut self,
        reply: HealthCheckResult,
        asked_at: Timestamp,
        summary: &Summary,
        waited: Duration,
    ) -> Option<Result<(), String>> {
        let before = self.before;
        let current = service_state(reply == HealthCheckResult::Answered, summary);
        self.silent_at = self
            .silent_at
            .or((reply == HealthCheckResult::Silent).then_some(asked_at));
        let trunks = count_registered_trunks(summary, self.silent_at);
        let peers_limit = self.check_limit + EXTRA_TIME_FOR_PEERS;
        let (reason, limit) = if before.answers && !current.answers {
            ("it fails its check".to_owned(), self.check_limit)
        } else if trunks < before.trunks {
            (
                format!("{trunks} of its {} trunks have registered", before.trunks),
                peers_limit,
            )
        } else if current.fails && !before.fails {
            (
                "it fails the requests of its phones".to_owned(),
                peers_limit,
            )
        } else if current.phones.saturating_mul(2) < before.phones {
            (
                format!(
                    "{} of its {} phones are back",
                    current.phones, before.phones
                ),
                peers_limit,
            )
        } else {
            return (self.failed_at + STEADY_FOR <= waited).then_some(Ok(()));
        };
        self.failed_at = waited;
        (limit <= waited).then(|| {
            Err(format!(
                "{} s after the command, {reason}",
                waited.as_secs()
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Timestamp {
        Timestamp::ZERO.after(Duration::from_secs(1_000 + second))
    }

    fn office(tried_at: Timestamp, phones: u32) -> Summary {
        let state = TrunkState::Registered;
        let since = Timestamp::ZERO;
        let tried_at = Some(tried_at);
        let name = log_format::event::Text::new(b"carrier");
        let trunk = Trunk {
            registrar: name.clone(),
            account: name,
            state,
            since,
            tried_at,
        };
        Summary {
            trunks: vec![trunk],
            known_phones: phones,
            ..Summary::default()
        }
    }

    /// Returns the second at which the verdict is reached, and what has not recovered.
    fn verdict(check_at: impl Fn(u64) -> (bool, Summary)) -> (u64, Option<String>) {
        let before = service_state(true, &office(Timestamp::ZERO, 10));
        let run = CommandRun {
            exit_code: Some(0),
            output: None,
            before,
            silent_at: None,
        };
        let mut wait = Wait::new(&run, Duration::from_secs(120));
        let poll = |second| {
            let (answers, summary) = check_at(second);
            let reply = if answers {
                HealthCheckResult::Answered
            } else {
                HealthCheckResult::Silent
            };
            Some((
                second,
                wait.record_check(reply, at(second), &summary, Duration::from_secs(second))?
                    .err(),
            ))
        };
        (0..1_000).find_map(poll).unwrap()
    }

    #[test]
    fn a_server_must_serve_steadily_as_before() {
        let old = Timestamp::ZERO;
        let failure = |second, what| {
            (
                second,
                Some(format!("{second} s after the command, {what}")),
            )
        };
        assert_eq!(verdict(|_| (true, office(old, 9))), (10, None));
        assert_eq!(
            verdict(|second| (
                second > 5,
                office(if second < 20 { old } else { at(20) }, 10)
            )),
            (29, None)
        );
        assert_eq!(
            verdict(|_| (false, office(old, 10))),
            failure(60, "it fails its check")
        );
        assert_eq!(
            verdict(|second| (second % 7 != 0, office(at(second), 10))),
            failure(63, "it fails its check")
        );
        assert_eq!(
            verdict(|second| (second > 5, office(old, 10))),
            failure(120, "0 of its 1 trunks have registered")
        );
        assert_eq!(
            verdict(|_| (true, office(old, 4))),
            failure(120, "4 of its 10 phones are back")
        );
    }
}
