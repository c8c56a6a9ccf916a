//! Requests and uses of tokens that wait for the log. Refusals are rationed, so that a client
//! cannot fill the log with them; those beyond the ration are counted.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use log_format::event::{ApiTokenId, ApiTokensUsed, RequestNoted, TokenUse};
use log_format::ids::UserId;
use projections::decide::CommandBody;
use tokio::time::Instant;

/// Notes that wait.
const MOST_WAITING: usize = 4_096;
/// Refusals of one caller that are noted without a pause.
const PROMPT: u32 = 20;
/// After those, one is noted this often for a caller with a credential.
const KNOWN_EVERY: Duration = Duration::from_secs(1);
/// The same for all callers without one, together. Counts and uses are reported as often.
const MINUTE: Duration = Duration::from_secs(60);

/// Who shares a ration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    Strangers,
    /// Strangers who name a user, by a sign-in or an old token.
    Guessers,
    Caller(Option<UserId>),
}

/// What the log does not have yet.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    waiting: VecDeque<RequestNoted>,
    /// When each ration is whole again. There is one for each user at most.
    rested_at: BTreeMap<Share, Instant>,
    /// The last note beyond a ration with the count of the others, and when it is due.
    beyond: Option<(RequestNoted, Instant)>,
    /// One for each token at most.
    uses: BTreeMap<ApiTokenId, TokenUse>,
    uses_due: Option<Instant>,
}

impl Notes {
    pub(crate) fn push(&mut self, note: RequestNoted, now: Instant) {
        if self.waiting.len() < MOST_WAITING && (note.code.is_empty() || self.take_ration(&note, now)) {
            return self.waiting.push_back(note);
        }
        let (left_out, due) =
            self.beyond.take().map_or((0, now + MINUTE), |(last, due)| (last.left_out + 1, due));
        self.beyond = Some((RequestNoted { left_out, ..note }, due));
    }

    pub(crate) fn note_use(&mut self, used: TokenUse) {
        self.uses.insert(used.token, used);
    }

    /// Takes the next command that is due.
    pub(crate) fn take(&mut self, now: Instant) -> Option<CommandBody> {
        self.rested_at.retain(|_, at| now < *at);
        if !self.uses.is_empty() && self.uses_due.is_none_or(|due| due <= now) {
            let uses = std::iter::from_fn(|| self.uses.pop_first().map(|(_, used)| used));
            let uses = uses.take(ApiTokensUsed::MAX_USES).collect();
            self.uses_due = self.uses.is_empty().then_some(now + MINUTE);
            return Some(CommandBody::account(ApiTokensUsed { uses }));
        }
        let counted = self.beyond.take_if(|(_, due)| *due <= now).map(|(note, _)| note);
        counted.or_else(|| self.waiting.pop_front()).map(CommandBody::account)
    }

    fn take_ration(&mut self, note: &RequestNoted, now: Instant) -> bool {
        let (share, every) = match (&note.requested, note.caller.user.as_ref().map(|user| user.id)) {
            (Some(_), user) => (Share::Caller(user), KNOWN_EVERY),
            (None, Some(_)) => (Share::Guessers, MINUTE),
            (None, None) => (Share::Strangers, MINUTE),
        };
        let rested_at = self.rested_at.entry(share).or_insert(now);
        let next = now.max(*rested_at) + every;
        let is_within = next <= now + every * PROMPT;
        if is_within {
            *rested_at = next;
        }
        is_within
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{AccountEvent, Text};

    use super::*;

    #[test]
    fn an_hour_of_refusals_makes_few_entries_that_count_them_all() {
        let (mut notes, start, mut counts) = (Notes::default(), Instant::now(), Vec::new());
        for second in 0..4_000_u32 {
            let now = start + Duration::from_secs(second.into());
            let (at, requested, caller, left_out) = Default::default();
            let (address, code) = (second.to_be_bytes().into(), Text::new(b"unauthenticated"));
            if second < 3_600 {
                notes.push(RequestNoted { at, address, requested, caller, status: 401, code, left_out }, now);
            }
            while let Some(CommandBody::Account(event)) = notes.take(now) {
                let AccountEvent::RequestNoted(note) = *event else { panic!("{event:?}") };
                counts.push(1 + note.left_out);
            }
        }
        assert_eq!(counts.iter().sum::<u64>(), 3_600);
        assert!(counts.len() <= 20 + 2 * 60, "{}", counts.len());
    }
}
