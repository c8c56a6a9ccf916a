//! Accounts that many sources attack, each with few tries.
//!
//! The account itself is never locked: attackers would use that to lock out its owner. Instead, a
//! source that never succeeded here gets fewer tries. Only proven failed authentications count, so
//! that forged packets cannot make suspects of others.

use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::AlreadyHashed;
use crate::policy::Limit;
use crate::table::{Fill, Table};

/// Maximum number of accounts.
const CAPACITY: usize = 49_152;
/// The number of failed sources that are stored for each account.
const MAX_SOURCES: usize = 8;
/// How long after a success an account counts as in use.
const IN_USE_FOR: Duration = Duration::from_secs(30 * 86_400);

/// An account at a victim. The key is a hash of both.
#[derive(Debug, Clone, Copy, Default)]
struct Account {
    /// Failed sources, each as a 32-bit hash.
    sources: [u32; MAX_SOURCES],
    count: u8,
    window_start: Timestamp,
    succeeded: Timestamp,
}

pub(crate) struct Accounts {
    table: Table<u64, Account, AlreadyHashed>,
}

impl Accounts {
    pub(crate) fn new() -> Self {
        Self {
            table: Table::new(CAPACITY, AlreadyHashed),
        }
    }

    /// Notes a source that was rejected with this account. Returns whether the account has just
    /// come under attack.
    pub(crate) fn record_rejection(
        &mut self,
        account: u64,
        source: Subject,
        limit: Limit,
        now: Timestamp,
    ) -> bool {
        let Some(entry) = self.table.entry(account) else {
            return false;
        };
        if limit.within <= now.since(entry.window_start) {
            *entry = Account {
                window_start: now,
                sources: [0; MAX_SOURCES],
                count: 0,
                ..*entry
            };
        }
        let count = usize::from(entry.count);
        let is_listed = entry
            .sources
            .iter()
            .take(count)
            .any(|other| *other == source_hash(source));
        let Some(slot) = entry.sources.get_mut(count) else {
            return false;
        };
        if is_listed {
            return false;
        }
        *slot = source_hash(source);
        entry.count += 1;
        u32::from(entry.count) == limit.count.clamp(1, MAX_SOURCES as u32)
    }

    /// Notes a success. The source no longer counts as an attacker of this account.
    pub(crate) fn succeeded(&mut self, account: u64, source: Subject, now: Timestamp) {
        let Some(entry) = self.table.entry(account) else {
            return;
        };
        entry.succeeded = now;
        let mut updated = Account {
            sources: [0; MAX_SOURCES],
            count: 0,
            ..*entry
        };
        let others = entry.sources.iter().take(usize::from(entry.count));
        for (slot, other) in updated
            .sources
            .iter_mut()
            .zip(others.filter(|other| **other != source_hash(source)))
        {
            *slot = *other;
            updated.count += 1;
        }
        *entry = updated;
    }

    /// Whether many sources are rejected with this account.
    pub(crate) fn is_under_attack(&self, account: u64, limit: Limit, now: Timestamp) -> bool {
        let entry = self.table.get(&account);
        entry.is_some_and(|entry| {
            now.since(entry.window_start) < limit.within
                && limit.count.clamp(1, MAX_SOURCES as u32) <= u32::from(entry.count)
        })
    }

    /// Whether any source has recently authenticated with this account.
    pub(crate) fn is_in_use(&self, account: u64, now: Timestamp) -> bool {
        let entry = self.table.get(&account);
        entry.is_some_and(|entry| {
            entry.succeeded != Timestamp::ZERO && now.since(entry.succeeded) < IN_USE_FOR
        })
    }

    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }

    pub(crate) const fn evicted(&self) -> u64 {
        self.table.evicted()
    }
}

/// A full IPv4 address, or a 32-bit hash of a /64.
const fn source_hash(source: Subject) -> u32 {
    let number = source.number();
    (number ^ number >> 32) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Limit = Limit {
        count: 5,
        within: Duration::from_secs(86_400),
    };

    fn source(number: u32) -> Subject {
        Subject::of(std::net::Ipv4Addr::from_bits(number).into())
    }

    #[test]
    fn an_account_is_under_attack_when_many_sources_fail_with_it() {
        let mut accounts = Accounts::new();
        let at = |hours: u64| Timestamp::from_seconds(1_000_000 + hours * 3_600);
        for number in 1..=4 {
            assert!(!accounts.record_rejection(7, source(number), LIMIT, at(0)));
            assert!(
                !accounts.record_rejection(7, source(number), LIMIT, at(0)),
                "the same source again"
            );
        }
        assert!(!accounts.is_under_attack(7, LIMIT, at(1)));
        assert!(accounts.record_rejection(7, source(5), LIMIT, at(1)));
        assert!(accounts.is_under_attack(7, LIMIT, at(1)));
        assert!(!accounts.is_under_attack(8, LIMIT, at(1)));
        assert!(
            !accounts.is_under_attack(7, LIMIT, at(25)),
            "a day later it is over"
        );
    }

    #[test]
    fn a_success_clears_the_source_and_marks_the_account_as_used() {
        let mut accounts = Accounts::new();
        let at = Timestamp::from_seconds(1_000_000);
        for number in 1..=5 {
            accounts.record_rejection(7, source(number), LIMIT, at);
        }
        assert!(!accounts.is_in_use(7, at));
        accounts.succeeded(7, source(3), at);
        assert!(!accounts.is_under_attack(7, LIMIT, at));
        assert!(accounts.is_in_use(7, at));
    }
}
