//! Judges one running server from its liveness, its traffic and its health checks. This module
//! reads no clock; the times that it gets are monotonic.

use std::time::Duration;

use api::ports::ServerCondition;
use api_types::compute::Reach;
use engine_protocol::{HealthCheckResult, ServerLiveness};
use sensors::service::{Summary, TrunkState};

/// How long after its last answer, or the last health check, a server is checked again.
const CHECK_INTERVAL: Duration = Duration::from_millis(3_900);
/// The interval of checks while the first answer of a run is awaited.
const CHECK_INTERVAL_WHILE_STARTING: Duration = Duration::from_millis(900);
/// The interval for a server that is not required to answer, and has ignored a check.
const CHECK_INTERVAL_WHILE_IGNORED: Duration = Duration::from_secs(60);
/// The interval for a server whose traffic already shows that it works. It is still checked,
/// because the answer names its PBX.
const CHECK_INTERVAL_WHILE_BUSY: Duration = Duration::from_secs(300);
/// A server is silent once its unanswered checks span this time. A program that is restarted inside
/// the server is mostly back sooner.
const SILENT_AFTER: Duration = Duration::from_secs(10);
/// How much longer a silent server gets before it may be restarted.
const RESTART_AFTER: Duration = Duration::from_secs(15);
/// How long after an answer a server counts as answering.
const ANSWER_LASTS: Duration = Duration::from_secs(60);
/// Two measured start times belong to the same run if they differ by less than this.
const SAME_RUN_TOLERANCE: Duration = Duration::from_secs(5);
/// A server is in a crash loop once it has ended this often within this time.
const REPEATED_ENDINGS: (usize, Duration) = (2, Duration::from_secs(600));
/// A server has left a crash loop once it has run at least this long, and twice as long as its
/// previous run.
const STABLE_RUN: Duration = Duration::from_secs(45);

/// What is known of a server's phones. This decides the state of a PBX that ignores unknown
/// sources.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phones {
    #[default]
    Unknown,
    /// Phones or trunks are registered, and the server ignores none of them.
    Registered,
    /// The server leaves its phones' requests unanswered.
    Ignored,
    /// The server is known to be off the network, which is not the fault of its PBX.
    CutOff,
}

impl Phones {
    pub(super) fn of(summary: &Summary) -> Self {
        let has_trunk = summary
            .trunks
            .iter()
            .any(|trunk| trunk.state == TrunkState::Registered);
        if summary.outcomes.responses.failure().is_some() {
            Self::Ignored
        } else if has_trunk || summary.unreachable < summary.known_phones {
            Self::Registered
        } else {
            Self::Unknown
        }
    }
}

/// What a host remembers of a server's present run.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The length of the run at the last poll, and the time of that poll.
    run: Option<(Duration, Duration)>,
    answered_at: Option<Duration>,
    asked_at: Option<Duration>,
    /// The times of the first and the last unanswered check since the last answer.
    unanswered_checks: Option<(Duration, Duration)>,
    /// Whether the last check could not be sent.
    was_check_unsendable: bool,
    /// Whether the server has answered a check from outside in this run.
    has_answered_unknown_sources: bool,
    /// Since when the server has answered checks only from nearby (its own network).
    nearby_since: Option<Duration>,
    lacks_gateway: bool,
    /// When the server last answered a phone or a trunk.
    served_at: Option<Duration>,
    phones: Phones,
}

impl Watch {
    /// Records the length of the server's current run. Returns whether the run seen at the last
    /// poll has ended.
    pub(super) fn record_run_length(&mut self, length: Option<Duration>, now: Duration) -> bool {
        let has_ended = self.run.is_some_and(|(last_length, at)| {
            length.is_none_or(|length| {
                length < last_length
                    || length + SAME_RUN_TOLERANCE < last_length + now.saturating_sub(at)
            })
        });
        if has_ended {
            *self = Self::default();
        }
        // Answers that the former host has handed over do not count for this run.
        for answer in [&mut self.answered_at, &mut self.served_at] {
            answer.take_if(|at| {
                self.run.is_none() && length.is_some_and(|length| *at + length < now)
            });
        }
        self.run = length.map(|length| (length, now));
        has_ended
    }

    /// Records that the server answered a phone or a trunk this long ago.
    pub(super) fn record_served(&mut self, ago: Duration, now: Duration) {
        if let Some(at) = now.checked_sub(ago)
            && self.run.is_none_or(|(length, _)| ago <= length)
        {
            self.served_at = Some(at);
            self.record_answer(at);
        }
    }

    pub(super) const fn set_phones(&mut self, phones: Phones) {
        self.phones = phones;
    }

    fn record_answer(&mut self, at: Duration) {
        self.answered_at = self.answered_at.max(Some(at));
        self.unanswered_checks = self.unanswered_checks.filter(|(first, _)| at < *first);
    }

    /// Records that a check is sent now, if one is due. Traffic replaces the checks of a server
    /// that is required to answer. Any other server is checked until it has also answered a check.
    pub(super) fn start_check_if_due(&mut self, is_required: bool, now: Duration) -> bool {
        let (last, interval) = match (is_required, self.answered_at) {
            (false, _) => (self.asked_at, CHECK_INTERVAL_WHILE_IGNORED),
            (true, None) if !self.was_check_unsendable => {
                (self.asked_at, CHECK_INTERVAL_WHILE_STARTING)
            }
            (true, answered_at) => (self.asked_at.max(answered_at), CHECK_INTERVAL),
        };
        let is_pbx_name_due = self
            .asked_at
            .is_none_or(|at| at + CHECK_INTERVAL_WHILE_BUSY <= now);
        let is_due = self.run.is_some()
            && (is_pbx_name_due || last.is_none_or(|last| last + interval <= now));
        if is_due {
            self.asked_at = Some(now);
        }
        is_due
    }

    /// Records the reply to the last check, unless that check was sent to an earlier run.
    pub(super) fn record_reply(&mut self, reply: HealthCheckResult) {
        let Some(asked_at) = self.asked_at else {
            return;
        };
        self.was_check_unsendable = reply == HealthCheckResult::Unknown;
        self.lacks_gateway = reply == HealthCheckResult::WithoutGateway;
        self.has_answered_unknown_sources |= reply == HealthCheckResult::Answered;
        self.nearby_since = reply
            .is_only_nearby()
            .then(|| self.nearby_since.unwrap_or(asked_at));
        match reply {
            HealthCheckResult::Answered => self.record_answer(asked_at),
            HealthCheckResult::Nearby | HealthCheckResult::WithoutGateway
                if self.may_drop_unknown_sources(asked_at) =>
            {
                self.record_answer(asked_at)
            }
            HealthCheckResult::Silent
            | HealthCheckResult::Nearby
            | HealthCheckResult::WithoutGateway
                if self.answered_at.is_none_or(|at| at < asked_at) =>
            {
                self.unanswered_checks = Some((
                    self.unanswered_checks.map_or(asked_at, |(first, _)| first),
                    asked_at,
                ));
            }
            HealthCheckResult::Silent
            | HealthCheckResult::Nearby
            | HealthCheckResult::WithoutGateway => {}
            HealthCheckResult::Unknown => self.unanswered_checks = None,
        }
    }

    /// Whether an answer from nearby (the server's own network) is enough. It is not enough for a
    /// server that ignores its phones, nor for one that has stopped answering unknown sources and
    /// has no working phone.
    fn may_drop_unknown_sources(&self, now: Duration) -> bool {
        match self.phones {
            Phones::Registered | Phones::CutOff => true,
            Phones::Ignored => self.has_served_lately(now),
            Phones::Unknown => {
                !self.has_answered_unknown_sources || self.nearby_since <= self.served_at
            }
        }
    }

    fn has_served_lately(&self, now: Duration) -> bool {
        self.served_at.is_some_and(|at| now < at + ANSWER_LASTS)
    }

    /// Whether there is evidence that phones get answers. An answer from nearby is no evidence,
    /// except on a network without a gateway, which cannot be reached from outside.
    pub(super) fn is_answering(&self, now: Duration) -> bool {
        let has_no_outside = self.lacks_gateway && !self.has_answered_unknown_sources;
        let has_working_phones = self.phones == Phones::Registered || self.has_served_lately(now);
        self.has_answered_lately(now)
            && (self.nearby_since.is_none() || has_working_phones || has_no_outside)
    }

    /// From where the server has recently been reachable.
    pub(super) fn reach(&self, now: Duration) -> Option<Reach> {
        if self.lacks_gateway {
            Some(Reach::NoGateway)
        } else if self.has_answered_unknown_sources
            && self.nearby_since.is_none()
            && self.is_known_to_answer(now)
        {
            Some(Reach::Outside)
        } else if self.has_served_lately(now) {
            Some(Reach::Phones)
        } else {
            self.nearby_since.map(|_| Reach::Nearby)
        }
    }

    /// Forgets the replies, because the server's health check has changed.
    pub(super) fn reset_checks(&mut self) {
        self.asked_at = None;
        self.unanswered_checks = None;
        self.was_check_unsendable = false;
        self.has_answered_unknown_sources = false;
        self.nearby_since = None;
    }

    /// Whether the server has answered recently, and has missed no check since.
    pub(super) fn is_known_to_answer(&self, now: Duration) -> bool {
        self.unanswered_checks.is_none() && self.has_answered_lately(now)
    }

    pub(super) fn has_answered_lately(&self, now: Duration) -> bool {
        self.answered_at.is_some_and(|at| now < at + ANSWER_LASTS)
    }

    /// When the server last answered, unless it has missed a check since.
    pub(super) fn last_answer_at(&self, now: Duration) -> Option<Duration> {
        if self.is_known_to_answer(now) {
            self.answered_at
        } else {
            None
        }
    }

    /// Whether the last check could not be sent.
    pub(super) const fn cannot_be_checked(&self) -> bool {
        self.was_check_unsendable
    }

    /// The time of the last poll that saw the server running.
    pub(super) fn seen_running_at(&self) -> Duration {
        self.run.map(|(_, at)| at).unwrap_or_default()
    }

    /// When the first unanswered check was sent.
    pub(super) fn silent_since(&self) -> Option<Duration> {
        self.unanswered_checks.map(|(first, _)| first)
    }

    /// Whether a silent server has had enough time to recover by itself. A PBX that answers from
    /// nearby does not hang, and is not restarted.
    pub(super) fn is_restart_due(&self) -> bool {
        self.nearby_since.is_none()
            && self
                .unanswered_checks
                .is_some_and(|(first, last)| first + SILENT_AFTER + RESTART_AFTER <= last)
    }

    /// Judges the server's condition. `boot_limit` is how long it may take until its first answer;
    /// `None` if it need not answer.
    pub(super) fn condition(
        &self,
        liveness: Option<&ServerLiveness>,
        boot_limit: Option<Duration>,
    ) -> ServerCondition {
        let (Some(liveness), Some((length, _))) = (liveness, self.run) else {
            return if liveness.is_some_and(is_in_crash_loop) {
                ServerCondition::KeepsEnding
            } else {
                ServerCondition::Starting
            };
        };
        let is_silent = self
            .unanswered_checks
            .is_some_and(|(first, last)| first + SILENT_AFTER <= last);
        match boot_limit {
            _ if is_in_crash_loop(liveness) => ServerCondition::KeepsEnding,
            _ if liveness.pause.is_some() => ServerCondition::Paused,
            Some(limit)
                if self.answered_at.is_none() && !self.was_check_unsendable && length < limit =>
            {
                ServerCondition::Starting
            }
            Some(_) if is_silent => ServerCondition::Silent,
            Some(_) | None => ServerCondition::Running,
        }
    }
}

fn is_in_crash_loop(liveness: &ServerLiveness) -> bool {
    let (count, window) = REPEATED_ENDINGS;
    let recent = liveness
        .endings
        .iter()
        .filter(|ending| Duration::from_millis(ending.ago_millis) < window);
    let last_run = Duration::from_millis(
        liveness
            .endings
            .last()
            .map_or(0, |ending| ending.ran_millis),
    );
    let is_stable = |run| STABLE_RUN.max(last_run.saturating_mul(2)) <= Duration::from_millis(run);
    count <= recent.count() && !liveness.run_millis.is_some_and(is_stable)
}

#[cfg(test)]
mod tests {
    use engine_protocol::{ExitCause, RunExit};
    use log_format::ids::ServerId;

    use super::*;

    const BOOT_LIMIT: Duration = Duration::from_secs(120);
    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    fn liveness(run_seconds: u64) -> ServerLiveness {
        let endings = Vec::new();
        let last_output = Vec::new();
        let run_millis = Some(run_seconds * 1_000);
        ServerLiveness {
            pbx: None,
            memory_kills: None,
            server: ServerId::default(),
            run_millis,
            pause: None,
            endings,
            ending_count: 0,
            last_output,
            gauges: Default::default(),
        }
    }

    /// The condition at each poll, two seconds apart, of a server that answers at these times.
    fn conditions(
        until: u64,
        answers: impl Fn(u64) -> bool,
        serves: bool,
    ) -> Vec<(u64, ServerCondition)> {
        let mut watch = Watch::default();
        let poll = |at| {
            watch.record_run_length(Some(seconds(at)), seconds(at));
            if serves {
                watch.record_served(Duration::ZERO, seconds(at));
            }
            if watch.start_check_if_due(true, seconds(at)) {
                watch.record_reply(if answers(at) {
                    HealthCheckResult::Answered
                } else {
                    HealthCheckResult::Silent
                });
            }
            (at, watch.condition(Some(&liveness(at)), Some(BOOT_LIMIT)))
        };
        let mut changes = Vec::from_iter((0..until).step_by(2).map(poll));
        changes.dedup_by_key(|(_, condition)| *condition);
        changes
    }

    #[test]
    fn a_server_is_starting_until_it_answers_and_silent_soon_after_it_stops() {
        use ServerCondition::{Running, Silent, Starting};
        let frozen = conditions(200, |at| (30..50).contains(&at) || at >= 100, false);
        assert_eq!(
            frozen,
            [(0, Starting), (30, Running), (62, Silent), (102, Running)]
        );
        assert_eq!(
            conditions(200, |_| false, false),
            [(0, Starting), (120, Silent)]
        );
    }

    #[test]
    fn a_short_gap_is_no_silence_and_traffic_counts_as_an_answer() {
        let running = [(0, ServerCondition::Running)];
        assert_eq!(
            conditions(200, |at| !(50..60).contains(&at), false),
            running
        );
        assert_eq!(conditions(200, |_| false, true), running);
    }

    /// A server that answers unknown sources until the given second, and then only from nearby.
    /// Returns its watch and condition after ten minutes.
    fn behind_firewall(
        open_until: u64,
        phones: Phones,
        serves_at: Option<u64>,
    ) -> (Watch, ServerCondition) {
        let mut watch = Watch::default();
        for at in (0..=600).step_by(2) {
            watch.record_run_length(Some(seconds(at)), seconds(at));
            watch.set_phones(phones);
            if serves_at == Some(at) {
                watch.record_served(Duration::ZERO, seconds(at));
            }
            if watch.start_check_if_due(true, seconds(at)) {
                watch.record_reply(if at < open_until {
                    HealthCheckResult::Answered
                } else {
                    HealthCheckResult::Nearby
                });
            }
        }
        let condition = watch.condition(Some(&liveness(600)), Some(BOOT_LIMIT));
        (watch, condition)
    }

    #[test]
    fn the_reach_is_that_of_the_last_answer() {
        let reach = |open_until, serves_at| {
            behind_firewall(open_until, Phones::Unknown, serves_at)
                .0
                .reach(seconds(600))
        };
        assert_eq!(reach(700, None), Some(Reach::Outside));
        assert_eq!(reach(100, None), Some(Reach::Nearby));
        assert_eq!(reach(0, Some(590)), Some(Reach::Phones));
        assert_eq!(Watch::default().reach(seconds(600)), None);
    }

    #[test]
    fn a_server_that_drops_unknown_sources_is_judged_by_its_phones_and_never_restarted() {
        use ServerCondition::{Running, Silent};
        let cases = [
            // This case occurs after an upgrade, or if the server had a firewall from the start.
            (0, Phones::Unknown, None, Running, false),
            (0, Phones::Registered, None, Running, true),
            (0, Phones::Ignored, Some(100), Silent, false),
            (0, Phones::Ignored, Some(580), Running, true),
            // The server's firewall has closed meanwhile.
            (100, Phones::Unknown, None, Silent, false),
            (100, Phones::Unknown, Some(50), Silent, false),
            (100, Phones::Unknown, Some(200), Running, false),
            (100, Phones::Registered, None, Running, true),
            (100, Phones::CutOff, None, Running, false),
            (999, Phones::Unknown, None, Running, true),
        ];
        for (open_until, phones, serves_at, expected, is_answering) in cases {
            let (watch, condition) = behind_firewall(open_until, phones, serves_at);
            let found = (
                condition,
                watch.is_answering(seconds(600)),
                watch.is_restart_due(),
            );
            assert_eq!(
                found,
                (expected, is_answering, false),
                "{open_until} {phones:?} {serves_at:?}"
            );
        }
    }

    #[test]
    fn an_answer_from_nearby_is_evidence_only_on_a_network_without_a_gateway() {
        let is_answering = |replies: &[HealthCheckResult]| {
            let mut watch = Watch::default();
            for (reply, at) in replies.iter().zip((0..).step_by(4)) {
                watch.record_run_length(Some(seconds(at)), seconds(at));
                assert!(watch.start_check_if_due(true, seconds(at)));
                watch.record_reply(*reply);
            }
            watch.is_answering(seconds(10))
        };
        assert!(is_answering(&[HealthCheckResult::WithoutGateway]));
        assert!(!is_answering(&[HealthCheckResult::Nearby]));
        assert!(!is_answering(&[
            HealthCheckResult::Answered,
            HealthCheckResult::WithoutGateway
        ]));
    }

    #[test]
    fn a_new_run_owes_its_own_answer() {
        let mut watch = Watch::default();
        assert!(!watch.record_run_length(Some(seconds(500)), seconds(10)));
        assert!(watch.start_check_if_due(true, seconds(10)));
        assert!(watch.record_run_length(Some(seconds(1)), seconds(12)));
        watch.record_reply(HealthCheckResult::Answered);
        watch.record_served(seconds(2), seconds(12));
        assert_eq!(
            watch.condition(Some(&liveness(1)), Some(BOOT_LIMIT)),
            ServerCondition::Starting
        );
        assert_eq!(
            watch.condition(Some(&liveness(1)), None),
            ServerCondition::Running
        );
    }

    #[test]
    fn an_answer_on_its_former_host_is_none_of_a_new_run() {
        let mut watch = Watch::default();
        watch.record_served(seconds(3), seconds(10));
        watch.record_run_length(Some(seconds(1)), seconds(12));
        assert_eq!(
            watch.condition(Some(&liveness(1)), Some(BOOT_LIMIT)),
            ServerCondition::Starting
        );
        assert!(watch.start_check_if_due(true, seconds(12)));
        watch.record_reply(HealthCheckResult::Nearby);
        assert!(!watch.is_answering(seconds(12)));
    }

    #[test]
    fn a_server_keeps_ending_from_its_second_end_until_it_outlives_its_last_run_twice() {
        let keeps_ending_with = |run, endings: &[(u64, u64)]| {
            let ending = |(ago, ran): &(u64, u64)| RunExit {
                ago_millis: ago * 1_000,
                ran_millis: ran * 1_000,
                cause: ExitCause::Exit(1),
            };
            is_in_crash_loop(&ServerLiveness {
                endings: endings.iter().map(ending).collect(),
                ..liveness(run)
            })
        };
        assert!(!keeps_ending_with(1, &[(2, 1)]) && !keeps_ending_with(1, &[(700, 1), (2, 1)]));
        assert!(
            keeps_ending_with(1, &[(17, 1), (2, 1)]) && !keeps_ending_with(45, &[(61, 1), (46, 1)])
        );
        assert!(
            keeps_ending_with(170, &[(270, 90), (171, 90)])
                && !keeps_ending_with(180, &[(280, 90), (181, 90)])
        );
    }
}
