//! Credentials without a response. Some servers do not respond to a wrong password.
//!
//! A guesser cannot wait for a timeout, so an attempt counts as failed as soon as its source sends
//! the next one. If a success arrives after all, it clears the failed authentication.

use std::collections::VecDeque;
use std::time::Duration;

use log_format::event::AttackKind;
use log_format::time::Timestamp;

use super::auth_failure::Rejected;
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::{Ambiguity, Attempt, CredentialState, Masking};
use crate::observation::Finding;
use crate::packet::Datagram;
use crate::transaction::Unanswered;

/// Attempts that are closer together may be those of phones that start at once.
const MIN_ATTEMPT_GAP: Duration = Duration::from_millis(80);
/// How long attempts that are closer together than that wait for their response: normally, and at a
/// system that answers no client. At an overloaded system they wait until they expire.
const WAIT: Duration = Duration::from_secs(1);
const LONGEST_WAIT: Duration = Duration::from_secs(8);
/// Maximum number of attempts that wait. Further ones count when their transaction expires.
const MAX_WAITING: usize = 4_096;

#[derive(Default)]
pub(super) struct Silence {
    /// The transactions to check again, soonest first.
    waiting: VecDeque<(Timestamp, u64)>,
    /// Until when provisional responses are read, because a watched call may wait for one.
    reads_provisional_until: Timestamp,
}

impl Silence {
    #[inline]
    pub(super) fn has_due(&self, now: Timestamp) -> bool {
        self.waiting.front().is_some_and(|(due, _)| *due <= now)
    }

    fn schedule_recheck(&mut self, key: u64, now: Timestamp) {
        if self.waiting.len() < MAX_WAITING {
            self.waiting.push_back((now.after(WAIT), key));
        }
    }
}

impl Engine {
    /// Whether the victim would check this attempt and answer a right password.
    #[inline]
    pub(super) fn start_watching(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attempt: &Attempt,
    ) -> bool {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        match attempt.kind {
            _ if attempt.credentials == CredentialState::Unknown => false,
            AttackKind::Invite
                if self
                    .protected
                    .has_succeeded_from_port(path, attempt, seen.now) =>
            {
                false
            }
            AttackKind::Invite => {
                self.silence.reads_provisional_until = seen.now.after(LONGEST_WAIT);
                true
            }
            AttackKind::Other => !matches!(message.method(), Some(b"ACK" | b"CANCEL")),
            AttackKind::Register | AttackKind::Options | AttackKind::Tftp | AttackKind::Dns => true,
        }
    }

    /// Notes a provisional response. A server proceeds with a call only after a right password.
    #[inline]
    pub(super) fn note_provisional(&mut self, datagram: &Datagram<'_>, seen: PacketContext) {
        let path = datagram.path_back();
        if seen.now < self.silence.reads_provisional_until
            && !seen.is_tunnelled
            && let Ok(message) = &sip::parse(datagram.payload)
        {
            self.transactions
                .record_provisional(path, (message, message.checked_branch().value));
        }
    }

    /// Handles new credentials of a source whose last ones have no response yet. `is_replaced`
    /// means that the new attempt has replaced the last one in its transaction.
    #[inline(never)]
    pub(super) fn handle_next_attempt(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        next: &Attempt,
        last: Unanswered,
        key: u64,
        is_replaced: bool,
        findings: &mut Vec<Finding>,
    ) {
        let Unanswered {
            path,
            attempt,
            since,
        } = last;
        let seen = captured.seen;
        // No phone repeats a request with another password before it has an answer.
        let is_same_account =
            (attempt.account, attempt.users_hash) == (next.account, next.users_hash);
        let is_overdue = seen.now.since(since) >= MIN_ATTEMPT_GAP
            && self.has_victim_answered_others(&last, seen.now);
        let is_third = is_replaced && attempt.masking == Masking::SameBranch;
        if !self.protected.is_serving_phones(path.victim) {
            return;
        }
        if !(is_same_account || is_overdue || is_third) {
            return self.silence.schedule_recheck(key, seen.now);
        }
        self.transactions.mark_counted_as_rejected(key, is_replaced);
        let ambiguity = if is_same_account && attempt.kind == AttackKind::Register {
            Ambiguity::None
        } else {
            Ambiguity::Unsaid
        };
        let rejected = Rejected {
            path,
            seen,
            attempt: &attempt,
            message: is_same_account.then_some(captured.message),
        };
        self.handle_auth_failure(&rejected, attempt.strength(), ambiguity, findings);
    }

    /// Whether the victim has promptly answered other requests since this attempt.
    fn has_victim_answered_others(&self, last: &Unanswered, now: Timestamp) -> bool {
        self.visibility
            .has_answered_since(last.path.victim, last.since)
            && !self.transactions.is_overloaded(now)
    }

    /// Counts the attempts that have waited long enough.
    #[cold]
    pub(super) fn count_overdue(&mut self, now: Timestamp, findings: &mut Vec<Finding>) {
        let mut overdue = std::mem::take(&mut self.transactions.expired);
        while let Some((_, key)) = self.silence.waiting.pop_front_if(|(due, _)| *due <= now) {
            let last = self.transactions.unanswered_attempt(key);
            let Some(last) = last.filter(|last| self.protected.is_serving_phones(last.path.victim))
            else {
                continue;
            };
            if self.transactions.is_overloaded(now) {
                continue;
            }
            if self.has_victim_answered_others(&last, now) || now.since(last.since) >= LONGEST_WAIT
            {
                self.transactions.mark_counted_as_rejected(key, false);
                overdue.push(last);
            } else {
                self.silence.schedule_recheck(key, now);
            }
        }
        let seen = PacketContext::without_frame(
            now,
            self.timeline.frame_time(now),
            self.statistics.packets,
        );
        for Unanswered { path, attempt, .. } in overdue {
            let rejected = Rejected {
                path,
                seen,
                attempt: &attempt,
                message: None,
            };
            self.handle_auth_failure(&rejected, attempt.strength(), Ambiguity::Unsaid, findings);
        }
    }
}
