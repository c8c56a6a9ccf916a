//! Sources with a recent success at a victim.
//!
//! They may send more, and forged packets in their name do not harm them. A source loses this when
//! many other accounts fail at once: a thief may try one stolen password on all of them.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use super::callers::Callers;
use super::meter::seconds;
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// How long a success counts.
const LASTS: Duration = Duration::from_secs(24 * 3_600);
/// Minimum time between two reports of the same source.
const REPORT_EVERY: Duration = Duration::from_secs(3_600);
/// Maximum number of sources that wait to be reported. Further ones are reported at their next
/// success.
const MAX_UNREPORTED: usize = 4_096;
/// Maximum number of pairs of source and victim.
const CAPACITY: usize = 65_536;

/// Accounts held for each source.
const ACCOUNTS: usize = 4;

/// Wrong passwords for each success up to which an address counts as shared by honest phones. New
/// phones with a wrong template retry again and again.
const FAILURES_A_SUCCESS: u32 = 20;

/// What a telephone system has accepted from one source.
#[derive(Debug, Clone, Copy, Default)]
struct Success {
    at: Timestamp,
    /// In seconds.
    reported_at: u32,
    account: u32,
    /// A 16-bit hash of each account that succeeded.
    accounts: [u16; ACCOUNTS],
    successes: u16,
    /// The port of the last success.
    port: u16,
    /// A port from which several accounts succeeded, as behind a border controller.
    shared_port: u16,
}

/// Honest phones behind an address, as seen from one of its ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Neighbours {
    accounts: u32,
    successes: u32,
    share_port: bool,
}

/// What an attacker shares with honest phones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// Nothing, or too few phones to count.
    Nothing,
    /// The address.
    Address,
    /// The address and the port, as behind a border controller.
    Port,
}

impl Neighbours {
    /// Compares successes with wrong passwords. A thief with a few hits among a thousand guesses is
    /// no office.
    pub(crate) const fn against(self, failures: u32) -> Sharing {
        let Self { accounts, successes, share_port } = self;
        if accounts < 2 || successes.saturating_mul(FAILURES_A_SUCCESS) < failures {
            Sharing::Nothing
        } else if share_port {
            Sharing::Port
        } else {
            Sharing::Address
        }
    }
}

pub(crate) struct Protected {
    table: Table<(Subject, Subject), Success>,
    unreported: Vec<IpAddr>,
    /// Trunks, which have answered calls instead of registrations.
    pub(crate) callers: Callers,
}

impl Protected {
    pub(crate) fn new(key: Key) -> Self {
        Self { table: Table::new(CAPACITY, key), unreported: Vec::new(), callers: Callers::new(key) }
    }

    /// Starts to load the entry that the response to a source's credentials will need.
    #[inline]
    pub(crate) fn prefetch(&mut self, source: IpAddr, victim: IpAddr) {
        self.table.prefetch(&(Subject::of(source), Subject::of(victim)));
    }

    /// Notes a success of the source at the victim. Returns whether it is the first one, or with
    /// another account than the last.
    pub(crate) fn succeeded(
        &mut self,
        (source, port): (IpAddr, u16),
        victim: IpAddr,
        account: u64,
        now: Timestamp,
    ) -> bool {
        let pair = (Subject::of(source), Subject::of(victim));
        let Some(last) = self.table.entry(pair) else { return true };
        let (account, second) = (account as u32, seconds(now));
        let is_new_day = LASTS <= now.since(last.at);
        let is_news = last.account != account || is_new_day;
        let is_reported = u64::from(second.saturating_sub(last.reported_at)) < REPORT_EVERY.as_secs()
            || MAX_UNREPORTED <= self.unreported.len();
        if !is_reported {
            self.unreported.push(source);
            last.reported_at = second;
        }
        if is_news {
            last.meet(account, port, is_new_day);
        }
        (last.at, last.account, last.port) = (now, account, port);
        last.successes = last.successes.saturating_add(1);
        is_news
    }

    /// Reports an address with other business here like a source that registered.
    pub(crate) fn report_address(&mut self, source: IpAddr) {
        if self.unreported.len() < MAX_UNREPORTED {
            self.unreported.push(source);
        }
    }

    /// The honest phones that share the source's address, as seen from one of its ports.
    pub(crate) fn neighbours(
        &self,
        (source, port): (IpAddr, u16),
        victim: IpAddr,
        now: Timestamp,
    ) -> Neighbours {
        let pair = (Subject::of(source), Subject::of(victim));
        let known = self.table.get(&pair).filter(|last| now.since(last.at) < LASTS);
        known.map_or(Neighbours::default(), |last| Neighbours {
            accounts: last.accounts.iter().map(|account| u32::from(*account != 0)).sum(),
            successes: u32::from(last.successes),
            share_port: last.shared_port == port,
        })
    }

    /// Sources with a success since the last call, each about once an hour.
    pub(crate) fn drain(&mut self) -> Vec<IpAddr> {
        std::mem::take(&mut self.unreported)
    }

    pub(crate) fn has(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        let pair = (Subject::of(source), Subject::of(victim));
        self.table.get(&pair).is_some_and(|last| now.since(last.at) < LASTS)
    }

    /// Whether the source succeeded at the victim, or is a trunk whose calls it answers.
    pub(crate) fn knows(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        self.has(source, victim, now) || self.callers.has(source, victim, now)
    }

    /// Fill level.
    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.table.evicted() + self.callers.lost()
    }
}

impl Success {
    /// Notes an account other than the last one.
    fn meet(&mut self, account: u32, port: u16, is_new_day: bool) {
        if is_new_day {
            (self.accounts, self.successes, self.shared_port) = ([0; ACCOUNTS], 0, 0);
        } else if self.port == port && self.account != account {
            self.shared_port = port;
        }
        let short = (account as u16).max(1);
        if let Some(place) = self.accounts.iter_mut().find(|known| **known == short || **known == 0) {
            *place = short;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VICTIM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));
    const OFFICE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(203, 0, 113, 7));

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn phones_behind_one_address_are_neighbours_and_those_of_a_border_controller_share_its_port() {
        let mut protected = Protected::new(Key::new([1; 16]));
        let sharing = |protected: &Protected, port, failures| {
            protected.neighbours((OFFICE, port), VICTIM, at(9)).against(failures)
        };
        protected.succeeded((OFFICE, 20_000), VICTIM, 1, at(0));
        assert_eq!(sharing(&protected, 30_000, 0), Sharing::Nothing, "a single phone has no neighbours");
        protected.succeeded((OFFICE, 20_001), VICTIM, 2, at(1));
        assert_eq!(sharing(&protected, 30_000, 0), Sharing::Address);
        assert_eq!(sharing(&protected, 20_001, 0), Sharing::Address);
        protected.succeeded((OFFICE, 20_001), VICTIM, 3, at(2));
        assert_eq!(sharing(&protected, 20_001, 60), Sharing::Port);
        assert_eq!(sharing(&protected, 20_001, 61), Sharing::Nothing, "a few successes among many guesses");
        assert_eq!(sharing(&protected, 30_000, 0), Sharing::Address);
    }
}
