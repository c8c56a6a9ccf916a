//! Slows down password guessing: for each address, for each account, and for all together. It
//! delays but never locks, so that an attacker cannot lock the administrator out; for the same
//! reason loopback has an allowance of its own.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use projections::common::normalise_email;
use tokio::time::Instant;

use super::digest;
use crate::connections::SourcePrefix;

/// Attempts of one address before it has to wait: enough for a few typing errors.
const FREE_ATTEMPTS: u32 = 3;
/// The longest wait of one address.
const LONGEST_WAIT: Duration = Duration::from_secs(60);
/// The longest wait for one account. It is shorter than an address's, so that one address cannot
/// use up all of the account's attempts.
const LONGEST_WAIT_OF_ACCOUNT: Duration = Duration::from_secs(8);
/// After this long without an attempt an address starts from zero.
const FORGET_AFTER: Duration = Duration::from_secs(15 * 60);
/// The maximum number of tracked addresses; the oldest is dropped first. [`SHARED_ATTEMPTS`] limits
/// the dropped ones as well.
const MAX_TRACKED_ADDRESSES: usize = 1_024;
/// The burst of attempts that all addresses except loopback share.
const SHARED_ATTEMPTS: u32 = 60;
/// The shared allowance grows by one attempt this often: five hashes a second keep a core free.
const REFILL_INTERVAL: Duration = Duration::from_millis(200);

/// The number of attempts, and the time of the last one.
#[derive(Debug, Clone, Copy)]
struct Attempts {
    count: u32,
    last: Instant,
}

impl Attempts {
    fn required_delay(&self) -> Duration {
        match self.count.checked_sub(FREE_ATTEMPTS) {
            None => Duration::ZERO,
            Some(excess) => Duration::from_secs(1 << excess.min(16)).min(LONGEST_WAIT),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct BackOff {
    by_address: BTreeMap<SourcePrefix, Attempts>,
    /// Keyed by the hash of what was typed, so that an unknown account behaves like a known one.
    /// The token buckets bound the map's size: ten attempts a second within [`FORGET_AFTER`].
    by_account: BTreeMap<[u8; 32], Attempts>,
    non_loopback: TokenBucket,
    loopback: TokenBucket,
}

impl BackOff {
    /// Counts an attempt, or returns how long to wait. The attempt is counted before its outcome is
    /// known, so that parallel attempts cannot bypass the limit.
    pub(super) fn admit(&mut self, from: IpAddr, now: Instant) -> Result<(), Duration> {
        let source_prefix = SourcePrefix::of(from);
        self.by_address
            .retain(|_, attempts| now.saturating_duration_since(attempts.last) < FORGET_AFTER);
        let previous_attempts = self.by_address.get(&source_prefix).copied();
        if let Some(attempts) = previous_attempts {
            let due = attempts.last + attempts.required_delay();
            if now < due {
                return Err(due - now);
            }
        }
        let allowance = if from.is_loopback() {
            &mut self.loopback
        } else {
            &mut self.non_loopback
        };
        allowance.try_acquire(now)?;
        self.evict_oldest_if_full();
        let count = previous_attempts
            .map_or(0, |attempts| attempts.count)
            .saturating_add(1);
        self.by_address
            .insert(source_prefix, Attempts { count, last: now });
        Ok(())
    }

    /// Counts an attempt at an account whose address was admitted, or returns how long to wait.
    pub(super) fn admit_account(&mut self, account: &str, now: Instant) -> Result<(), Duration> {
        self.by_account
            .retain(|_, attempts| now.saturating_duration_since(attempts.last) < FORGET_AFTER);
        let attempts = self
            .by_account
            .entry(account_key(account))
            .or_insert(Attempts {
                count: 0,
                last: now,
            });
        let due = attempts.last + attempts.required_delay().min(LONGEST_WAIT_OF_ACCOUNT);
        if now < due {
            return Err(due - now);
        }
        *attempts = Attempts {
            count: attempts.count.saturating_add(1),
            last: now,
        };
        Ok(())
    }

    /// Forgets the attempts of an address that has signed in, and those at its account.
    pub(super) fn reset(&mut self, address: IpAddr, account: Option<&str>) {
        account.map(|account| self.by_account.remove(&account_key(account)));
        self.by_address.remove(&SourcePrefix::of(address));
    }

    fn evict_oldest_if_full(&mut self) {
        if self.by_address.len() >= MAX_TRACKED_ADDRESSES {
            let oldest = self
                .by_address
                .iter()
                .min_by_key(|(_, attempts)| attempts.last)
                .map(|(key, _)| *key);
            oldest.map(|key| self.by_address.remove(&key));
        }
    }
}

fn account_key(account: &str) -> [u8; 32] {
    digest(&[normalise_email(account).as_bytes()])
}

/// A token bucket of attempts.
#[derive(Debug, Default)]
struct TokenBucket {
    /// When the bucket would be full again; `None`: nothing was taken yet.
    full_at: Option<Instant>,
}

impl TokenBucket {
    fn try_acquire(&mut self, now: Instant) -> Result<(), Duration> {
        let full_at = self.full_at.map_or(now, |at| at.max(now)) + REFILL_INTERVAL;
        let time_until_full = full_at - now;
        match time_until_full.checked_sub(REFILL_INTERVAL * SHARED_ATTEMPTS) {
            Some(wait) if !wait.is_zero() => Err(wait),
            Some(_) | None => {
                self.full_at = Some(full_at);
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: u8) -> IpAddr {
        IpAddr::from([198, 51, 100, number])
    }

    #[test]
    fn an_account_waits_however_it_is_typed() {
        let mut back_off = BackOff::default();
        let now = Instant::now();
        let tries = [
            "ana@a.net",
            "ANA@a.net",
            " ana@a.net",
            "ana@A.net",
            "ben@a.net",
        ];
        assert_eq!(
            tries.map(|typed| back_off.admit_account(typed, now).is_ok()),
            [true, true, true, false, true]
        );
        back_off.reset(address(1), Some("ana@a.net"));
        assert_eq!(back_off.admit_account("ana@a.net", now), Ok(()));
    }

    #[test]
    fn the_fourth_attempt_waits_and_each_further_one_longer() {
        let mut back_off = BackOff::default();
        let start = Instant::now();
        for _ in 0..FREE_ATTEMPTS {
            assert_eq!(back_off.admit(address(1), start), Ok(()));
        }
        assert_eq!(
            back_off.admit(address(1), start),
            Err(Duration::from_secs(1))
        );
        let mut now = start;
        for wait in [1, 2, 4, 8, 16, 32, 60, 60] {
            now += Duration::from_secs(wait);
            assert_eq!(back_off.admit(address(1), now), Ok(()), "after {wait} s");
        }
        assert_eq!(
            back_off.admit(address(2), now),
            Ok(()),
            "another address does not wait"
        );
        assert_eq!(back_off.admit(address(1), now + FORGET_AFTER), Ok(()));
    }

    #[test]
    fn the_shared_allowance_does_not_delay_loopback() {
        let mut back_off = BackOff::default();
        let start = Instant::now();
        for number in 0..u8::try_from(SHARED_ATTEMPTS).unwrap() {
            assert_eq!(back_off.admit(address(number), start), Ok(()));
        }
        assert_eq!(back_off.admit(address(200), start), Err(REFILL_INTERVAL));
        assert_eq!(back_off.admit(IpAddr::from([127, 0, 0, 1]), start), Ok(()));
        assert_eq!(
            back_off.admit(address(200), start + REFILL_INTERVAL),
            Ok(())
        );
    }

    #[test]
    fn addresses_of_one_ipv6_network_count_as_one() {
        let mut back_off = BackOff::default();
        let start = Instant::now();
        for host in 0..3 {
            let address = IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, host]);
            assert_eq!(back_off.admit(address, start), Ok(()));
        }
        assert!(
            back_off
                .admit(IpAddr::from([0x2001, 0xdb8, 0, 0, 9, 9, 9, 9]), start)
                .is_err()
        );
    }

    #[test]
    fn the_table_of_addresses_is_bounded() {
        let mut back_off = BackOff::default();
        let mut now = Instant::now();
        for number in 0..u32::try_from(MAX_TRACKED_ADDRESSES).unwrap() + 100 {
            now += REFILL_INTERVAL;
            assert_eq!(
                back_off.admit(IpAddr::from(number.to_be_bytes()), now),
                Ok(())
            );
        }
        assert_eq!(back_off.by_address.len(), MAX_TRACKED_ADDRESSES);
    }
}
