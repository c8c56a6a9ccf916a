//! Phones that start together: when the verdict on a used-up budget waits for a success.
//!
//! The first lines of a gateway may be dead, and a whole office may bring old nonces. Until a right
//! password comes, that looks like a guesser who tries many accounts. So each account has a small
//! allowance, and the source a bound:
//!
//! | failed authentications | of one account in a minute | of the source |
//! |---|---|---|
//! | proven registrations | 2 | twice the limit |
//! | steps to a success, such as an old nonce | 1 | three times the limit; more in one round trip |
//! | others | 1 | the limit |

use std::time::Duration;

use log_format::event::Rule;

use super::auth_failures::{AuthFailure, MAX_DISTINCT_ACCOUNTS, Pace, Span};
use super::budgets::{ALL_FAILURES, BudgetCheck, LENIENCE_FACTOR};
use super::{Ambiguity, Strength};

/// This many failures of different accounts may come from phones that start together.
const MIN_CROWD_FAILURES: usize = 5;
/// While the verdict waits for a success, such phones may fail this many times the limit.
pub(super) const CROWD_LIMIT_FACTOR: u32 = 3;
/// The longest time from a challenge to a phone's answer, also over a satellite.
const ROUND_TRIP: Duration = Duration::from_secs(1);
/// The factor on the limit for steps (harmless rejections before a success) within one
/// [`ROUND_TRIP`].
const ROUND_TRIP_FACTOR: u32 = CROWD_LIMIT_FACTOR * LENIENCE_FACTOR;
/// Replaces [`ROUND_TRIP_FACTOR`] where the accounts are in use, or the sensor cannot know that
/// yet. It applies only to expired nonces: a system refuses those whatever the password is, so a
/// guesser learns nothing from them.
const OFFICE_ROUND_TRIP_FACTOR: u32 = 50;

impl BudgetCheck<'_> {
    /// Whether the verdict of this rule should wait for a success.
    pub(super) fn should_await_success(&self, rule: Rule) -> bool {
        let is_unknown_source = !self.facts.is_known;
        // A gateway that starts its lines slowly reaches the accounts of an hour first.
        let may_be_start =
            rule == Rule::BadRegistrations || (rule == Rule::SlowGuessing && is_unknown_source);
        let count = self.failing_source.recent().count();
        let is_few = count < (self.limits.minute * CROWD_LIMIT_FACTOR) as usize;
        may_be_start
            && count >= MIN_CROWD_FAILURES
            && self.is_within_allowances()
            && (!is_unknown_source || self.has_few_failures())
            && (self.is_within_first_round_trip()
                || (is_few && self.is_within_hour_and_day_budgets()))
    }

    /// Whether no account has failed more often than a phone does at its start.
    fn is_within_allowances(&self) -> bool {
        let mut auth_failures = self.failing_source.recent();
        // Recognised stale devices lose only their own ports, so there is no need to wait.
        if !self.facts.is_registration || self.are_stale_devices(Span::Minute) {
            return auth_failures.all(|auth_failure| !auth_failure.is_repeated());
        }
        auth_failures.all(|auth_failure| {
            auth_failure.earlier_failures <= u8::from(auth_failure.strength == Strength::Proven)
        })
    }

    /// Whether an unknown source's failed authentications, apart from steps to a success, are
    /// within their bound.
    fn has_few_failures(&self) -> bool {
        let limit = self.limits.minute as usize;
        let failures = self
            .failing_source
            .recent()
            .filter(|auth_failure| !auth_failure.may_precede_success());
        let is_unproven = |auth_failure: &&AuthFailure| auth_failure.strength != Strength::Proven;
        let factor = if self.facts.is_registration {
            LENIENCE_FACTOR as usize
        } else {
            1
        };
        failures.clone().count() <= limit * factor && failures.filter(is_unproven).count() <= limit
    }

    /// Whether this is a step (a harmless rejection before a success) that came before the first
    /// phone could answer its challenge.
    fn is_within_first_round_trip(&self) -> bool {
        let Self {
            auth_failure,
            facts,
            ..
        } = *self;
        let (since, count) = self.failing_source.run();
        let factor = if auth_failure.is_in_use || facts.is_system_new {
            OFFICE_ROUND_TRIP_FACTOR
        } else {
            ROUND_TRIP_FACTOR
        };
        let is_wrong_password =
            auth_failure.ambiguity == Ambiguity::OldNonce && facts.checks_old_nonces;
        auth_failure.may_precede_success()
            && !is_wrong_password
            && auth_failure.at.since(since) < ROUND_TRIP
            && count <= self.limits.minute * factor
            && self.failing_source.valid_nonces() <= self.limits.minute * ROUND_TRIP_FACTOR
    }

    /// Whether the hourly and daily budgets still allow the verdict to wait. Without this check, a
    /// guesser could delay it for ever by trying a new account each time.
    fn is_within_hour_and_day_budgets(&self) -> bool {
        let Self {
            failing_source,
            auth_failure,
            limits,
            facts,
        } = *self;
        let is_within_budget = |(span, limit): (Span, u32)| {
            let sum = |selection| failing_source.sum(selection, span, auth_failure.at);
            let doubled = limit.saturating_mul(LENIENCE_FACTOR);
            if facts.is_known {
                sum((Some(auth_failure.port), Pace::Guessing)).proven() < doubled
                    && sum((None, Pace::Slow)).proven() < self.shared_budget(limit)
            } else {
                sum(ALL_FAILURES).all() < doubled
            }
        };
        let has_few_accounts = facts.is_known
            || failing_source.names()
                < (limits.max_accounts_per_hour() * LENIENCE_FACTOR)
                    .min(MAX_DISTINCT_ACCOUNTS as u32);
        has_few_accounts
            && [(Span::Hour, limits.hour), (Span::Day, limits.day)]
                .into_iter()
                .all(is_within_budget)
    }
}
