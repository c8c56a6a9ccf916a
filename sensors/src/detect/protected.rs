//! Sources from which accounts work at a victim.
//!
//! Their budget of wrong passwords is higher, and forged packets in their name do not harm them.
//! Both depend on how many different accounts work, never on how often one of them succeeds.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::Standing;
use log_format::time::Timestamp;

use super::callers::Callers;
use super::meter::seconds;
use super::{Name, Subject};
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// How long a success counts, in seconds.
const LASTS: u32 = 24 * 3_600;
/// Minimum seconds between two reports of the same source to the firewall.
const REPORT_EVERY: u32 = 3_600;
/// Seconds after which the cluster's log is told again of a standing that has not grown.
const RECORD_EVERY: u32 = 12 * 3_600;
/// Maximum number of sources that wait to be reported. Further ones are reported at their next
/// success.
const MAX_UNREPORTED: usize = 4_096;
/// Maximum number of pairs of source and victim.
const CAPACITY: usize = 65_536;
/// Accounts held for each source.
const ACCOUNTS: usize = Standing::MAX_ACCOUNTS as usize;
/// Seconds in the unit of [`Account::at`].
const QUARTER: u32 = 900;

/// What a telephone system has accepted from one source. Most have one account, which shares a
/// cache line with the rest.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C)]
struct Successes {
    /// The last one, in seconds, and its account.
    at: u32,
    account: u32,
    reported_at: u32,
    /// Since when the log knows `recorded` accounts.
    recorded_at: u32,
    /// Until when the `restored` accounts count, which others have seen.
    restored_until: u32,
    recorded: u8,
    restored: u8,
    /// A port from which several accounts succeeded, as behind a border controller; 0 if none.
    shared_port: u16,
    accounts: [Account; ACCOUNTS],
}

/// An account that works.
#[derive(Debug, Clone, Copy, Default)]
struct Account {
    user: u16,
    owner: u16,
    login: u16,
    /// Port and time of its last success, in quarters of an hour that wrap. Port 0: a free entry.
    port: u16,
    at: u16,
}

/// The phones that work behind an address, as seen from one of its ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Neighbours {
    /// Different accounts, at most [`Standing::MAX_ACCOUNTS`].
    pub(crate) accounts: u8,
    /// Several of them work from this very port.
    pub(crate) share_port: bool,
}

pub(crate) struct Protected {
    key: Key,
    table: Table<(Subject, Subject), Successes>,
    unreported: Vec<IpAddr>,
    /// Pairs of source and victim whose standing the log should learn.
    unrecorded: Vec<(IpAddr, IpAddr)>,
    /// Trunks, which have answered calls instead of registrations.
    pub(crate) callers: Callers,
}

impl Protected {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            table: Table::new(CAPACITY, key),
            unreported: Vec::new(),
            unrecorded: Vec::new(),
            callers: Callers::new(key),
        }
    }

    /// Starts to load the entry that the response to a source's credentials will need.
    #[inline]
    pub(crate) fn prefetch(&mut self, source: IpAddr, victim: IpAddr) {
        self.table.prefetch(&pair(source, victim, self.key));
    }

    /// Notes a success of the source at the victim. Only one that cannot be forged goes into the
    /// log. Returns whether it is the first one, or with another account than the last.
    pub(crate) fn succeeded(
        &mut self,
        (source, port, is_proven): (IpAddr, u16, bool),
        victim: IpAddr,
        (account, name): (u64, Name),
        now: Timestamp,
    ) -> bool {
        let Some(known) = self.table.entry(pair(source, victim, self.key)) else { return true };
        let (account, now) = (account as u32, seconds(now));
        let is_news = known.account != account || LASTS <= now.saturating_sub(known.at);
        if REPORT_EVERY <= now.saturating_sub(known.reported_at) && self.unreported.len() < MAX_UNREPORTED {
            self.unreported.push(source);
            known.reported_at = now;
        }
        let is_changed = known.meet(name, port, now);
        (known.at, known.account) = (now, account);
        let is_due = RECORD_EVERY <= now.saturating_sub(known.recorded_at);
        if (is_changed || is_due) && is_proven && self.unrecorded.len() < MAX_UNREPORTED {
            (known.recorded, known.recorded_at) = (known.working(now), now);
            self.unrecorded.push((source, victim));
        }
        is_news
    }

    /// Reports an address with other business here like a source that registered.
    pub(crate) fn report_address(&mut self, source: IpAddr) {
        if self.unreported.len() < MAX_UNREPORTED {
            self.unreported.push(source);
        }
    }

    /// Reports a trunk to the firewall and to the log.
    pub(crate) fn report_trunk(&mut self, source: IpAddr, victim: IpAddr) {
        self.report_address(source);
        if self.unrecorded.len() < MAX_UNREPORTED {
            self.unrecorded.push((source, victim));
        }
    }

    /// Takes over a standing that another sensor saw, or this one before a restart.
    pub(crate) fn restore(&mut self, standing: &Standing, lasts: Duration, now: Timestamp) {
        let Standing { source, system, accounts, shared_port, is_trunk } = *standing;
        let until = now.after(lasts);
        if is_trunk {
            self.callers.restore(source, system, until);
        }
        let Some(known) = (0 < accounts).then(|| self.table.entry(pair(source, system, self.key))).flatten()
        else {
            return;
        };
        let now = seconds(now);
        if known.restored(now) <= accounts {
            (known.restored, known.restored_until) = (accounts, seconds(until));
            (known.recorded, known.recorded_at) = (accounts, seconds(until.before(Standing::LASTS)));
        }
        if known.shared_port == 0 {
            known.shared_port = shared_port.unwrap_or_default();
        }
    }

    /// Forgets the standing of a source at all victims.
    pub(crate) fn withdraw(&mut self, source: IpAddr) {
        let subject = Subject::of(source);
        let pairs: Vec<_> = self.table.keys().filter(|(known, _)| *known == subject).collect();
        for pair in pairs {
            self.table.remove(&pair);
        }
        self.callers.withdraw(subject);
    }

    /// The phones that work behind the source's address, as seen from one of its ports.
    pub(crate) fn neighbours(
        &self,
        (source, port): (IpAddr, u16),
        victim: IpAddr,
        now: Timestamp,
    ) -> Neighbours {
        self.table.get(&pair(source, victim, self.key)).map_or(Neighbours::default(), |known| {
            let accounts = known.working(seconds(now)).max(known.restored(seconds(now)));
            Neighbours { accounts, share_port: 1 < accounts && known.shared_port == port }
        })
    }

    /// Whether the account works from this port of the source.
    pub(crate) fn works(
        &self,
        (source, port): (IpAddr, u16),
        victim: IpAddr,
        name: Name,
        now: Timestamp,
    ) -> bool {
        let is_it =
            |known: &Account| (known.login, known.port) == (name.login, port) && known.works(seconds(now));
        let known = self.table.get(&pair(source, victim, self.key));
        name.login != 0 && known.is_some_and(|known| known.accounts.iter().any(is_it))
    }

    /// Sources with a success since the last call, each about once an hour.
    pub(crate) fn drain(&mut self) -> Vec<IpAddr> {
        std::mem::take(&mut self.unreported)
    }

    /// Standings that have grown since the last call, or that are due again.
    pub(crate) fn drain_standing(&mut self, now: Timestamp) -> Vec<Standing> {
        let mut pairs = std::mem::take(&mut self.unrecorded);
        pairs.sort_unstable();
        pairs.dedup();
        let standing = |(source, system)| {
            let known = self.table.get(&pair(source, system, self.key));
            let accounts = known.map_or(0, |known| known.working(seconds(now)));
            let shared_port = known.map(|known| known.shared_port).filter(|port| *port != 0 && 1 < accounts);
            Standing {
                source,
                system,
                accounts,
                shared_port,
                is_trunk: self.callers.has(source, system, now),
            }
        };
        pairs.into_iter().map(standing).collect()
    }

    /// Whether an account works from the source.
    pub(crate) fn has(&self, source: IpAddr, victim: IpAddr, now: Timestamp) -> bool {
        let now = seconds(now);
        let known = self.table.get(&pair(source, victim, self.key));
        known.is_some_and(|known| now.saturating_sub(known.at) < LASTS || 0 < known.restored(now))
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

fn pair(source: IpAddr, victim: IpAddr, key: Key) -> (Subject, Subject) {
    (Subject::of(source), Subject::of_system(victim, key))
}

impl Successes {
    /// Notes the success of an account. Returns whether the standing is more than the log knows.
    ///
    /// Accounts differ only if both of their names do: a server may check one and ignore the other.
    #[inline]
    fn meet(&mut self, name: Name, port: u16, now: u32) -> bool {
        let (user, owner, at) = (name.user as u16, name.owner as u16, (now / QUARTER) as u16);
        let is_same = |known: &Account| (known.user == user || known.owner == owner) && known.works(now);
        match self.accounts.iter_mut().find(|known| is_same(known)) {
            Some(known) if known.port == port => {
                (known.login, known.at) = (name.login, at);
                return false;
            }
            Some(known) => (known.login, known.port, known.at) = (name.login, port, at),
            None => {
                let oldest =
                    self.accounts.iter_mut().rev().max_by_key(|known| (!known.works(now), known.age(now)));
                oldest
                    .into_iter()
                    .for_each(|known| *known = Account { user, owner, login: name.login, port, at });
            }
        }
        let beside = self.accounts.iter().filter(|known| known.port == port && known.works(now)).count();
        let is_first_shared = 1 < beside && std::mem::replace(&mut self.shared_port, port) == 0;
        let working = self.working(now);
        self.recorded < working || (is_first_shared && self.recorded == working)
    }

    fn working(&self, now: u32) -> u8 {
        self.accounts.iter().map(|account| u8::from(account.works(now))).sum()
    }

    fn restored(&self, now: u32) -> u8 {
        if now < self.restored_until { self.restored } else { 0 }
    }
}

impl Account {
    fn age(self, now: u32) -> u32 {
        u32::from(((now / QUARTER) as u16).wrapping_sub(self.at)) * QUARTER
    }

    fn works(self, now: u32) -> bool {
        self.port != 0 && self.age(now) <= LASTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VICTIM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));
    const OFFICE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(203, 0, 113, 7));

    fn at(hours: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + hours * 3_600)
    }

    fn succeed(protected: &mut Protected, port: u16, (user, owner): (u32, u32), hour: u64) {
        let account = (u64::from(user * 100 + owner), Name { user, owner, login: 1 });
        protected.succeeded((OFFICE, port, true), VICTIM, account, at(hour));
    }

    fn seen(protected: &Protected, port: u16, hour: u64) -> (u8, bool) {
        let Neighbours { accounts, share_port } = protected.neighbours((OFFICE, port), VICTIM, at(hour));
        (accounts, share_port)
    }

    #[test]
    fn accounts_count_once_and_for_a_day_and_those_of_a_proxy_share_its_port() {
        let mut protected = Protected::new(Key::new([1; 16]));
        for names in [(1, 1), (1, 2), (3, 1)] {
            succeed(&mut protected, 20_000, names, 0);
        }
        assert_eq!(seen(&protected, 20_000, 0), (1, false), "one account under other names");
        succeed(&mut protected, 20_001, (4, 4), 10);
        assert_eq!(seen(&protected, 20_001, 10), (2, false));
        succeed(&mut protected, 20_001, (5, 5), 10);
        assert_eq!([20_000, 20_001].map(|port| seen(&protected, port, 10)), [(3, false), (3, true)]);
        assert_eq!([25, 35].map(|hour| seen(&protected, 20_001, hour)), [(2, true), (0, false)]);
    }

    #[test]
    fn a_standing_is_recorded_when_it_grows_and_twice_a_day() {
        let mut protected = Protected::new(Key::new([1; 16]));
        let recorded = (0..30).filter_map(|hour| {
            let user = 1 + u32::from(hour == 3);
            succeed(&mut protected, 5060, (user, user), hour);
            protected.drain_standing(at(hour)).pop().map(|standing| (hour, standing.accounts))
        });
        assert_eq!(recorded.collect::<Vec<_>>(), [(0, 1), (3, 2), (15, 2), (27, 2)]);
    }

    #[test]
    fn a_restored_standing_holds_until_its_end_and_is_not_recorded_again() {
        let mut protected = Protected::new(Key::new([1; 16]));
        let proxy = Standing {
            source: OFFICE,
            system: VICTIM,
            accounts: 8,
            shared_port: Some(5060),
            is_trunk: false,
        };
        protected.restore(&proxy, Duration::from_secs(20 * 3_600), at(0));
        succeed(&mut protected, 5060, (1, 1), 1);
        assert_eq!(protected.drain_standing(at(1)), []);
        assert_eq!([1, 21].map(|hour| seen(&protected, 5060, hour)), [(8, true), (1, false)]);
        protected.withdraw(OFFICE);
        assert!(!protected.knows(OFFICE, VICTIM, at(2)));
    }
}
