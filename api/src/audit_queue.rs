//! Queues audit notes (requests and uses of tokens) until the log takes them. Refused requests are
//! rate-limited, so that a client cannot fill the log; those beyond the limit are only counted.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::event::{ApiTokenId, ApiTokensUsed, RequestNoted, TokenUse};
use projections::access::rate_limited_customers;
use projections::model::CommandBody;
use tokio::time::Instant;

use crate::rate_limit::{LimitedAction, RateLimitKey, RateLimiter};

/// The maximum number of queued notes.
const MAX_QUEUED_NOTES: usize = 4_096;
/// How often the overflow count and the uses of tokens are submitted to the log.
const MINUTE: Duration = Duration::from_secs(60);

/// The audit notes that have not been submitted to the log yet.
#[derive(Debug, Default)]
pub(crate) struct AuditQueue {
    waiting: VecDeque<RequestNoted>,
    rate_limiter: RateLimiter,
    /// The last note beyond the rate limit, with the count of the others, and when it is due.
    overflow: Option<(RequestNoted, Instant)>,
    /// At most one use of each token.
    uses: BTreeMap<ApiTokenId, TokenUse>,
    uses_due: Option<Instant>,
}

impl AuditQueue {
    /// Queues a note. A refusal (a note with an error code) is queued only within the rate limit.
    pub(crate) fn push(&mut self, note: RequestNoted, now: Instant) {
        if self.waiting.len() < MAX_QUEUED_NOTES
            && (note.code.is_empty() || self.try_acquire(&note, now))
        {
            return self.waiting.push_back(note);
        }
        let (left_out, due) = self
            .overflow
            .take()
            .map_or((0, now + MINUTE), |(last, due)| (last.left_out + 1, due));
        self.overflow = Some((RequestNoted { left_out, ..note }, due));
    }

    /// Requeues a note that the log cannot accept yet.
    pub(crate) fn requeue(&mut self, note: RequestNoted) {
        self.waiting.push_front(note);
    }

    pub(crate) fn record_token_use(&mut self, token_use: TokenUse) {
        self.uses.insert(token_use.token, token_use);
    }

    /// Takes the next command that is due.
    pub(crate) fn take_due_command(&mut self, now: Instant) -> Option<CommandBody> {
        if !self.uses.is_empty() && self.uses_due.is_none_or(|due| due <= now) {
            let uses = std::iter::from_fn(|| self.uses.pop_first().map(|(_, used)| used));
            let uses = uses.take(ApiTokensUsed::MAX_USES).collect();
            self.uses_due = self.uses.is_empty().then_some(now + MINUTE);
            return Some(CommandBody::account(ApiTokensUsed { uses }));
        }
        let overflow_note = self
            .overflow
            .take_if(|(_, due)| *due <= now)
            .map(|(note, _)| note);
        overflow_note
            .or_else(|| self.waiting.pop_front())
            .map(CommandBody::account)
    }

    fn try_acquire(&mut self, note: &RequestNoted, now: Instant) -> bool {
        let user = note.caller.user.as_ref();
        if note.requested.is_none() {
            return self.rate_limiter.try_acquire(
                user.map_or(RateLimitKey::Anonymous, |_| RateLimitKey::NamedUsers),
                now,
            );
        }
        let customers = user
            .map(|user| rate_limited_customers(&user.customers))
            .unwrap_or_default();
        self.rate_limiter.try_acquire_for_user(
            LimitedAction::Refusal,
            user.map(|user| user.id),
            customers,
            now,
        )
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{AccountEvent, Text};

    use super::*;

    #[test]
    fn an_hour_of_refusals_makes_few_entries_that_count_them_all() {
        let mut audit_queue = AuditQueue::default();
        let start = Instant::now();
        let mut counts = Vec::new();
        for second in 0..4_000_u32 {
            let now = start + Duration::from_secs(second.into());
            let (at, requested, caller, left_out) = Default::default();
            let address = second.to_be_bytes().into();
            let code = Text::new(b"unauthenticated");
            if second < 3_600 {
                audit_queue.push(
                    RequestNoted {
                        at,
                        address,
                        requested,
                        caller,
                        status: 401,
                        code,
                        left_out,
                    },
                    now,
                );
            }
            while let Some(CommandBody::Account(event)) = audit_queue.take_due_command(now) {
                let AccountEvent::RequestNoted(note) = *event else {
                    panic!("{event:?}")
                };
                counts.push(1 + note.left_out);
            }
        }
        assert_eq!(counts.iter().sum::<u64>(), 3_600);
        assert!(counts.len() <= 20 + 2 * 60, "{}", counts.len());
    }
}
