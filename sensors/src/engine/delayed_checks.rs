//! Delayed checks: requests are judged when the time for their credentials is over, even if the
//! source sends nothing more.

use std::time::Duration;

use log_format::event::{AttackKind, Rule, Text};
use log_format::time::Timestamp;

use super::answer::registration_hash;
use super::detection::Detection;
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::line;
use crate::detect::sources::GRACE;
use crate::observation::Finding;
use crate::transaction::Path;

/// The maximum number of sources that wait for a check. More at once are a flood, which other rules
/// detect.
pub(super) const MAX_CHECKS: usize = 4_096;
/// Part of the grace time that is waived at the end of a recording: phones answer within a second,
/// and a recording of a tool often ends with its run.
const GRACE_WAIVED_AT_END: Duration = Duration::from_secs(1);
/// Time for the victim's response.
const RESPONSE_MARGIN: Duration = Duration::from_millis(1_100);

/// A source to check, and the message that caused the check.
pub(super) struct DelayedCheck {
    due: Timestamp,
    path: Path,
    source_port: u16,
    attack: AttackKind,
    is_proven: bool,
    agent: Text,
    account: Text,
    line: Text,
    at: Timestamp,
    packet: u64,
}

impl DelayedCheck {
    pub(super) fn is_about(&self, source: std::net::IpAddr) -> bool {
        self.path.source == source
    }
}

/// A rule, its count, and whether the source is proven to have received the responses.
type RuleCount = (Rule, u32, bool);

impl Engine {
    pub(super) fn schedule_check(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attack: AttackKind,
    ) {
        let CapturedMessage {
            message,
            path,
            source_port,
            is_proven,
            seen,
        } = *captured;
        if self.checks.len() >= MAX_CHECKS {
            // The source's next request may schedule a check again.
            if let Some(source) = self.sources.get(path.source) {
                source.mark_check_done();
            }
            return;
        }
        self.checks.push_back(DelayedCheck {
            due: seen.now.after(GRACE + RESPONSE_MARGIN),
            path,
            source_port,
            attack,
            is_proven,
            agent: Text::new(message.user_agents.first().unwrap_or_default()),
            account: line::addressee(message),
            line: line::first_line(message),
            at: seen.at,
            packet: seen.packet,
        });
    }

    #[inline(always)]
    pub(super) fn run_due_checks(&mut self, now: Timestamp, findings: &mut Vec<Finding>) {
        if self.waiting.has_due(now) {
            self.judge_deferred_detections(now, now, findings);
        }
        if self.silence.has_due(now) || !self.transactions.expired.is_empty() {
            self.count_overdue(now, findings);
        }
        if self.checks.front().is_some_and(|check| check.due <= now) {
            self.run_checks(now, findings);
        }
    }

    #[inline(never)]
    fn run_checks(&mut self, now: Timestamp, findings: &mut Vec<Finding>) {
        while let Some(check) = self.checks.pop_front_if(|check| check.due <= now) {
            let [users, victims] = self.unsuccessful_requests(check.path, now);
            self.run_check(check, now, [users, victims], findings);
        }
    }

    /// Checks a source when its recording ends.
    pub(super) fn run_last_check(
        &mut self,
        check: DelayedCheck,
        now: Timestamp,
        findings: &mut Vec<Finding>,
    ) {
        let [users, _] = self.unsuccessful_requests(check.path, now.after(GRACE_WAIVED_AT_END));
        let [_, victims] =
            self.unsuccessful_requests(check.path, now.after(GRACE + RESPONSE_MARGIN));
        self.run_check(check, now, [users, victims], findings);
    }

    fn run_check(
        &mut self,
        check: DelayedCheck,
        now: Timestamp,
        triggered: [Option<RuleCount>; 2],
        findings: &mut Vec<Finding>,
    ) {
        let DelayedCheck {
            due: _,
            path,
            source_port,
            attack,
            is_proven,
            agent,
            account,
            line,
            at,
            packet,
        } = check;
        let seen = PacketContext::without_frame(now, at, packet);
        if let Some(source) = self.sources.get(path.source) {
            source.mark_check_done();
        }
        for (rule, count, has_received_responses) in triggered.into_iter().flatten() {
            let detection = Detection {
                agent: agent.clone(),
                account: account.clone(),
                line: line.clone(),
                ..Detection::new(
                    rule,
                    attack,
                    has_received_responses || (is_proven && self.has_needed_responses(rule, path)),
                    count,
                )
            };
            self.handle_detection((path, source_port), detection, seen, findings);
        }
    }

    /// The enumeration and sweep rules, each with its count and whether the source is proven to
    /// have received the responses.
    pub(super) fn unsuccessful_requests(
        &mut self,
        path: Path,
        now: Timestamp,
    ) -> [Option<RuleCount>; 2] {
        let limits = &self.prepared.policy.limits;
        let victim = self.sources.victim_hash(path.victim);
        let Some(source) = self
            .sources
            .get(path.source)
            .filter(|source| source.has_enough_to_judge(limits))
        else {
            return [None; 2];
        };
        // A victim that answered before and is silent now has failed. Its clients are not to blame.
        let is_unseen = !self.visibility.has_responded(path.victim)
            && !self.visibility.is_down(path.victim, now);
        let has_registered = |user| {
            self.proofs
                .is_marked(registration_hash(self.key, victim, user))
        };
        let users = source.unsuccessful_users(victim, limits.users, is_unseen, has_registered, now);
        let victims = source.unsuccessful_victims(limits, now);
        [
            users.map(|amount| (Rule::Enumeration, amount.count, amount.is_proven)),
            victims.map(|count| (Rule::Sweep, count, false)),
        ]
    }
}
