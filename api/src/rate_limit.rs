//! Rate limits as token buckets: each allows a burst, and then a steady rate.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::UserId;
use tokio::time::Instant;

/// The tokens that one action costs its customer while the bucket of all customers is empty. This
/// slows busy customers down, while a quiet one still has enough.
const CROWDED_COST: u32 = 30;

/// An action that is limited for each user, for each customer, and for all customers together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LimitedAction {
    /// A record of a refused request.
    Refusal,
    /// A change, an export or an access to a server, each of which stays in the log for ever.
    Record,
    /// A correct password or link that resets a back-off. Without a limit, one customer could use
    /// up all sign-in attempts that the host allows.
    BackOffReset,
}

/// Identifies one token bucket of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RateLimitKey {
    /// Records of the refused requests of all anonymous clients.
    Anonymous,
    /// Records of the refused requests of anonymous clients that name a user, by a sign-in or an
    /// old token.
    NamedUsers,
    /// Lines in the host's log about refused connections.
    ConnectionWarnings,
    /// The actions of one user; `None` stands for the host's own administrators.
    User(LimitedAction, Option<UserId>),
    /// The actions of all users of one customer.
    Customer(LimitedAction, String),
    AllCustomers(LimitedAction),
}

impl RateLimitKey {
    /// The size of the bucket, and the time in which it regains one token.
    const fn burst_and_refill_interval(&self) -> (u32, Duration) {
        let (burst, millis) = match self {
            Self::Anonymous | Self::NamedUsers => (20, 60_000),
            Self::ConnectionWarnings => (1, 60_000),
            Self::User(LimitedAction::Refusal, _) => (20, 1_000),
            Self::Customer(LimitedAction::Refusal, _) => (100, 500),
            Self::AllCustomers(LimitedAction::Refusal) => (500, 100),
            Self::User(LimitedAction::Record, _) => (1_000, 1_000),
            Self::Customer(LimitedAction::Record, _) => (5_000, 250),
            Self::AllCustomers(LimitedAction::Record) => (20_000, 20),
            Self::User(LimitedAction::BackOffReset, _) => (60, 1_000),
            Self::Customer(LimitedAction::BackOffReset, _) => (300, 1_000),
            Self::AllCustomers(LimitedAction::BackOffReset) => (1_000, 500),
        };
        (burst, Duration::from_millis(millis))
    }
}

/// Maps each bucket in use to the time when it is full again. Each user and each customer has at
/// most three buckets.
#[derive(Debug, Default)]
pub(crate) struct RateLimiter(BTreeMap<RateLimitKey, Instant>);

impl RateLimiter {
    /// Takes a token, if one is left.
    pub(crate) fn try_acquire(&mut self, key: RateLimitKey, now: Instant) -> bool {
        self.forget_full_buckets(now);
        self.try_spend(key, 1, now)
    }

    /// Takes a token for a user's action, if one is left. Of `customers`, which is empty for the
    /// provider, the one with the most tokens is charged too. A refused action costs nothing.
    pub(crate) fn try_acquire_for_user(
        &mut self,
        action: LimitedAction,
        user: Option<UserId>,
        customers: &[String],
        now: Instant,
    ) -> bool {
        self.forget_full_buckets(now);
        let user_key = RateLimitKey::User(action, user);
        let all_customers_key = RateLimitKey::AllCustomers(action);
        if self.full_after(&user_key, 1, now).is_none() {
            return false;
        }
        let payers = customers
            .iter()
            .map(|name| RateLimitKey::Customer(action, name.clone()));
        if let Some(payer) = payers.min_by_key(|key| self.0.get(key).copied()) {
            let cost = if self.full_after(&all_customers_key, 1, now).is_some() {
                1
            } else {
                CROWDED_COST
            };
            if !self.try_spend(payer, cost, now) {
                return false;
            }
            self.try_spend(all_customers_key, 1, now);
        }
        self.try_spend(user_key, 1, now)
    }

    fn forget_full_buckets(&mut self, now: Instant) {
        self.0.retain(|_, full_at| now < *full_at);
    }

    fn try_spend(&mut self, key: RateLimitKey, cost: u32, now: Instant) -> bool {
        let Some(full_at) = self.full_after(&key, cost, now) else {
            return false;
        };
        self.0.insert(key, full_at);
        true
    }

    /// When a bucket would be full again after this cost; `None` if it has too few tokens.
    fn full_after(&self, key: &RateLimitKey, cost: u32, now: Instant) -> Option<Instant> {
        let (burst, refill_interval) = key.burst_and_refill_interval();
        let full_at = self.0.get(key).copied().unwrap_or(now) + refill_interval * cost;
        (full_at <= now + refill_interval * burst).then_some(full_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the changes that a user can make in one burst.
    fn changes(
        rate_limiter: &mut RateLimiter,
        user: u8,
        customers: &[&str],
        now: Instant,
    ) -> usize {
        let customers: Vec<String> = customers.iter().map(|name| (*name).to_owned()).collect();
        let user = Some(UserId::new([user; 16]));
        let mut count = 0;
        while count < 2_000
            && rate_limiter.try_acquire_for_user(LimitedAction::Record, user, &customers, now)
        {
            count += 1;
        }
        count
    }

    #[test]
    fn a_user_uses_up_no_rate_limit_of_another() {
        let mut rate_limiter = RateLimiter::default();
        let now = Instant::now();
        let mut taken = |user, at| changes(&mut rate_limiter, user, &[], at);
        assert_eq!(
            [
                taken(1, now),
                taken(2, now),
                taken(1, now + Duration::from_secs(3))
            ],
            [1_000, 1_000, 3]
        );
    }

    #[test]
    fn more_users_and_more_customers_give_no_more_changes() {
        let mut rate_limiter = RateLimiter::default();
        let now = Instant::now();
        let mut taken = |user, customers: &[&str]| changes(&mut rate_limiter, user, customers, now);
        assert_eq!(
            (0..20).map(|user| taken(user, &["bank"])).sum::<usize>(),
            5_000
        );
        assert_eq!(taken(20, &["bank", "shop"]), 1_000);
        assert_eq!(
            (21..40).map(|user| taken(user, &["shop"])).sum::<usize>(),
            4_000
        );
        assert_eq!(taken(40, &["bank", "shop"]), 0);
    }

    #[test]
    fn many_busy_customers_slow_each_other_and_leave_the_others_their_changes() {
        let mut rate_limiter = RateLimiter::default();
        let now = Instant::now();
        let mut taken = |user, customers: &[&str]| changes(&mut rate_limiter, user, customers, now);
        let busy: usize = (0..50)
            .map(|user| taken(user, &[&format!("loud-{}", user / 5)]))
            .sum();
        assert_eq!(busy, 20_000 + 6 * 166);
        assert_eq!([taken(50, &["quiet"]), taken(51, &[])], [166, 1_000]);
    }
}
