//! Infers rejections where a tap sees only requests or only responses.
//!
//! Requests only: a source that repeatedly sends credentials for one account, each time with
//! another nonce, was challenged each time. The first two in a row are free, because the first
//! nonce may have been too old. Responses only: a 401 to a later CSeq of the same call answers
//! credentials, and 403 or 404 to a REGISTER is a rejection. Tools that keep one CSeq stand out by
//! the number of 401 responses in one call.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// How long a challenge may be repeated: Timer F (RFC 3261, 17.1.2.2).
const CHALLENGE_REPEAT_WINDOW: Duration = Duration::from_secs(32);
/// Credentials that are repeated within this time are not a refresh. The shortest registration that
/// registrars grant lasts a minute and is refreshed after half of it.
const CONSECUTIVE_WINDOW: Duration = Duration::from_secs(20);
/// The number of consecutive credentials that a legitimate phone sends: with its old nonce, and
/// with the new one.
const MAX_HONEST_CONSECUTIVE: u16 = 2;
/// Maximum number of 401 responses that a client needs in one call.
const MAX_CHALLENGES_PER_CALL: u16 = 6;
/// Maximum number of accounts, and of calls.
const CAPACITY: usize = 16_384;

#[derive(Debug, Clone, Copy, Default)]
struct Account {
    nonce: u64,
    at: Timestamp,
    consecutive: u16,
}

#[derive(Debug, Clone, Copy, Default)]
struct Call {
    challenged: u32,
    challenge_count: u16,
    at: Timestamp,
}

/// What credentials show if the victim's responses are not seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sent {
    /// The credentials are not repeated more often than any phone repeats them.
    Once,
    /// The credentials are repeated.
    Again,
    /// The credentials are repeated with another nonce, so the previous ones were rejected.
    Rejected,
}

/// What a response without a known request shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inferred {
    Nothing,
    Rejected,
    Accepted,
}

pub(crate) struct OneWay {
    accounts: Table<(Subject, u64), Account>,
    calls: Table<(IpAddr, u64), Call>,
}

impl OneWay {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            accounts: Table::new(CAPACITY, key),
            calls: Table::new(CAPACITY, key),
        }
    }

    /// Notes credentials for an account at a victim whose responses are not seen.
    pub(crate) fn record_credentials(
        &mut self,
        source: IpAddr,
        account: u64,
        nonce: u64,
        now: Timestamp,
    ) -> Sent {
        let Some(entry) = self.accounts.entry((Subject::of(source), account)) else {
            return Sent::Once;
        };
        let is_consecutive =
            entry.at != Timestamp::ZERO && now.since(entry.at) < CONSECUTIVE_WINDOW;
        let is_new_nonce = entry.nonce != nonce;
        let consecutive = if is_consecutive {
            entry.consecutive.saturating_add(1)
        } else {
            1
        };
        *entry = Account {
            nonce,
            at: now,
            consecutive,
        };
        match (consecutive > MAX_HONEST_CONSECUTIVE, is_new_nonce) {
            (false, _) => Sent::Once,
            (true, false) => Sent::Again,
            (true, true) => Sent::Rejected,
        }
    }

    /// Notes a final response to a REGISTER of a source whose requests are not seen.
    pub(crate) fn record_response(
        &mut self,
        source: IpAddr,
        call: u64,
        cseq: u32,
        status: u16,
        is_stale: bool,
        now: Timestamp,
    ) -> Inferred {
        match status {
            200..=299 => {
                self.calls.remove(&(source, call));
                Inferred::Accepted
            }
            403 | 404 | 604 => Inferred::Rejected,
            401 | 407 if !is_stale => self.record_challenge(source, call, cseq, now),
            _ => Inferred::Nothing,
        }
    }

    fn record_challenge(
        &mut self,
        source: IpAddr,
        call: u64,
        cseq: u32,
        now: Timestamp,
    ) -> Inferred {
        let Some(entry) = self.calls.entry((source, call)) else {
            return Inferred::Nothing;
        };
        if now.since(entry.at) > CHALLENGE_REPEAT_WINDOW {
            *entry = Call::default();
        }
        let is_later = entry.challenged != 0 && entry.challenged < cseq;
        entry.at = now;
        entry.challenged = cseq;
        entry.challenge_count = entry.challenge_count.saturating_add(1);
        if is_later {
            // The next challenge is the plain one of a new attempt.
            entry.challenged = 0;
            return Inferred::Rejected;
        }
        if entry.challenge_count > MAX_CHALLENGES_PER_CALL {
            Inferred::Rejected
        } else {
            Inferred::Nothing
        }
    }

    /// Fill levels of the accounts and the calls.
    pub(crate) fn fill(&self) -> [Fill; 2] {
        [self.accounts.fill(), self.calls.fill()]
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.accounts.evicted() + self.calls.evicted()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn credentials_with_ever_new_nonces_were_rejected_save_for_the_first_two() {
        use Sent::{Again, Once, Rejected};
        let mut one_way = OneWay::new(Key::new([1; 16]));
        let mut sent =
            |account, nonce, second| one_way.record_credentials(SOURCE, account, nonce, at(second));
        let in_a_row: Vec<Sent> = (0..5).map(|number| sent(7, number, number * 2)).collect();
        assert_eq!(in_a_row, [Once, Once, Rejected, Rejected, Rejected]);
        assert_eq!(
            sent(7, 4, 11),
            Again,
            "the same nonce: nothing is known of an answer"
        );
        assert_eq!(sent(7, 5, 60), Once, "a refresh a minute later");
        assert_eq!(sent(8, 6, 61), Once, "another account");
    }

    #[test]
    fn refreshing_a_short_registration_with_a_nonce_that_is_always_too_old_is_honest() {
        let mut one_way = OneWay::new(Key::new([1; 16]));
        let refreshes =
            (0..20).flat_map(|number| [(number, number * 28), (number + 1, number * 28)]);
        let sent: Vec<Sent> = refreshes
            .map(|(nonce, second)| one_way.record_credentials(SOURCE, 7, nonce, at(second)))
            .collect();
        assert_eq!(sent, [Sent::Once; 40]);
    }

    #[test]
    fn responses_alone_show_rejections_and_challenges() {
        let mut one_way = OneWay::new(Key::new([1; 16]));
        let mut answer = |call, cseq, status, stale| {
            one_way.record_response(SOURCE, call, cseq, status, stale, at(0))
        };
        assert_eq!(answer(1, 1, 401, false), Inferred::Nothing);
        assert_eq!(answer(1, 2, 401, false), Inferred::Rejected);
        assert_eq!(answer(1, 3, 401, false), Inferred::Nothing);
        assert_eq!(
            answer(1, 4, 401, true),
            Inferred::Nothing,
            "only the nonce was too old"
        );
        assert_eq!(answer(1, 4, 200, false), Inferred::Accepted);
        assert_eq!(answer(2, 1, 403, false), Inferred::Rejected);
        let same_cseq: Vec<Inferred> = (0..8).map(|_| answer(3, 2, 401, false)).collect();
        assert_eq!(
            same_cseq
                .iter()
                .filter(|one| **one == Inferred::Rejected)
                .count(),
            2
        );
    }
}
