//! The standby's SIP health checks, which distinguish a hung server from one that drops unknown
//! sources.
//!
//! The checks are rare, since a PBX may ban an address that sends many, and a sensor may take it
//! for a scanner. A *round* is one OPTIONS request with its repetitions.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::ServerId;

use super::AgentAction;
use crate::fencing::SipTarget;

/// How often a request is repeated, and for how long while the server is not in doubt.
const REPEAT_INTERVAL: Duration = Duration::from_secs(2);
const ROUND_DURATION: Duration = Duration::from_secs(5);
/// The time between the beginnings of two rounds, for all servers together.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// How far rounds may run ahead of [`ROUND_INTERVAL`]. A sensor still takes that for monitoring.
const BURST: Duration = Duration::from_secs(10);
/// The pause between two rounds for a server that answers.
const QUIET_PAUSE: Duration = Duration::from_secs(300);
/// The first pauses for a server that is new, does not answer, or is in doubt. The second round
/// follows at once, since sensors recognise monitoring by its repetition.
const FIRST_PAUSES: [Duration; 4] = [
    Duration::ZERO,
    Duration::from_secs(10),
    Duration::from_secs(30),
    Duration::from_secs(90),
];

/// What a standby knows of a server apart from SIP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerStatus {
    /// The server's host is reachable.
    Healthy,
    /// Only the server's kernel answers.
    InDoubt,
    /// Either the agent of the server's host answers for it, or nothing does. A SIP check would add
    /// no information.
    Undisturbed,
}

#[derive(Debug, Clone, Copy)]
struct Round {
    began: Duration,
    sent_at: Duration,
}

#[derive(Debug, Clone)]
struct SipCheck {
    target: SipTarget,
    status: ServerStatus,
    /// Whether the server has answered, and has since missed no round while its host was healthy.
    has_answered: bool,
    /// The round that waits for its answer.
    round: Option<Round>,
    /// When the last round ended, and the index in [`FIRST_PAUSES`] of the pause that follows it.
    last_round: Option<(Duration, usize)>,
}

// Checks of a server in doubt that has answered before repeat until it answers again.
impl SipCheck {
    fn is_in_doubt_after_answering(&self) -> bool {
        self.status == ServerStatus::InDoubt && self.has_answered
    }

    fn is_due(&self, now: Duration) -> bool {
        if self.round.is_some()
            || !(self.status == ServerStatus::Healthy || self.is_in_doubt_after_answering())
        {
            return false;
        }
        let Some((ended_at, pause_index)) = self.last_round else {
            return true;
        };
        let uses_first_pauses =
            pause_index == 0 || !self.has_answered || self.is_in_doubt_after_answering();
        let pause = if uses_first_pauses {
            FIRST_PAUSES.get(pause_index).unwrap_or(&QUIET_PAUSE)
        } else {
            &QUIET_PAUSE
        };
        ended_at + *pause <= now
    }

    fn end_round(&mut self, now: Duration) {
        let pause_index = match self.last_round {
            None => 0,
            Some(_) if self.has_answered && self.status == ServerStatus::Healthy => 1,
            Some((_, pause_index)) => pause_index.saturating_add(1),
        };
        self.round = None;
        self.last_round = Some((now, pause_index));
    }
}

/// The state of the checks, with one entry for each [`SipTarget`].
#[derive(Debug, Clone, Default)]
pub(super) struct SipChecks {
    checks: BTreeMap<ServerId, SipCheck>,
    next_round: Duration,
}

impl SipChecks {
    pub(super) fn set_targets(&mut self, targets: &[SipTarget]) {
        let mut old_checks = std::mem::take(&mut self.checks);
        for target in targets {
            let existing = old_checks
                .remove(&target.server)
                .filter(|existing| existing.target == *target);
            let check = existing.unwrap_or_else(|| SipCheck {
                target: target.clone(),
                status: ServerStatus::Undisturbed,
                has_answered: false,
                round: None,
                last_round: None,
            });
            self.checks.insert(target.server, check);
        }
    }

    /// Repeats and ends the open rounds.
    pub(super) fn tick(
        &mut self,
        status_of: impl Fn(&SipTarget) -> ServerStatus,
        now: Duration,
        actions: &mut Vec<AgentAction>,
    ) {
        for check in self.checks.values_mut() {
            check.status = status_of(&check.target);
            let Some(round) = check.round else { continue };
            let is_healthy = check.status == ServerStatus::Healthy;
            if check.is_in_doubt_after_answering()
                || (is_healthy && now < round.began + ROUND_DURATION)
            {
                if round.sent_at + REPEAT_INTERVAL <= now {
                    check.round = Some(Round {
                        sent_at: now,
                        ..round
                    });
                    actions.push(AgentAction::AskSip(check.target.clone()));
                }
            } else {
                check.has_answered &= !is_healthy;
                check.end_round(now);
            }
        }
    }

    /// Begins a round that is due. The kernel may have to ask for the server's address first.
    pub(super) fn begin_due_round(&mut self, now: Duration) -> Option<AgentAction> {
        if now + BURST < self.next_round {
            return None;
        }
        let due = self.checks.values_mut().filter(|check| check.is_due(now));
        // New servers go first during a burst. Afterwards the second rounds must keep up with them.
        let prefers_new = self.next_round + ROUND_INTERVAL <= now + BURST;
        let check = due.max_by_key(|check| {
            (
                check.is_in_doubt_after_answering(),
                check.last_round.is_none() == prefers_new,
            )
        })?;
        check.round = Some(Round {
            began: now,
            sent_at: now,
        });
        self.next_round = self.next_round.max(now) + ROUND_INTERVAL;
        Some(AgentAction::AskSip(check.target.clone()))
    }

    pub(super) fn record_answer(&mut self, server: ServerId, now: Duration) -> Option<&SipTarget> {
        let check = self.checks.get_mut(&server)?;
        check.has_answered = true;
        if check.round.is_some() {
            check.end_round(now);
        }
        Some(&check.target)
    }

    /// Whether a server has answered this host before, and no longer does.
    pub(super) fn has_fallen_silent(&self, server: ServerId, now: Duration) -> bool {
        #[cfg(bug = "kernel_speaks_for_server")]
        if log_format::planted::is_on("kernel_speaks_for_server") {
            return false;
        }
        self.checks.get(&server).is_some_and(|check| {
            check.is_in_doubt_after_answering()
                && check
                    .round
                    .is_some_and(|round| round.began + ROUND_DURATION <= now)
        })
    }
}
