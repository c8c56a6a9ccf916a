//! The strikes of one source: each of the last minute, and their sums by account over a day.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::num::NonZeroU16;
use std::time::Duration;

use log_format::event::Scope;
use log_format::time::Timestamp;

use super::meter::Sliding;
use super::{Doubt, Strength, Subject};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);
/// Initial room for strikes, enough for a mistyped password.
const FEW_STRIKES: usize = 4;
/// Accounts counted separately for each source. Further ones are counted together.
const ACCOUNTS: usize = 5;
/// Different accounts of an hour that are told apart.
pub(super) const NAMES: usize = 32;
/// Number of addresses of an IPv6 /64 with strikes from which on the whole /64 is charged.
const HOSTS: usize = 4;
/// Most tries of a stale phone within a minute.
const STALE_PER_MINUTE: usize = 6;
/// Mean gap of a stale phone: 10 s for six tries a minute, less a little for network jitter.
const STALE_GAP_MILLIS: u64 = 9_500;
/// Mean gap of a telephone system that registers again after each rejection.
const TRUNK_GAP_MILLIS: u64 = 1_900;
/// Gaps needed to judge how even they are.
const STALE_GAPS: u32 = 4;
/// Maximum number of gaps, and the longest of them. Their sum fits into 32 bits.
const MOST_GAPS: u32 = 1_000;
const LONGEST_GAP_MILLIS: u32 = 3_600_000;
const _: () = assert!(MOST_GAPS as u64 * LONGEST_GAP_MILLIS as u64 <= u32::MAX as u64);

/// A source with strikes.
#[derive(Default, Clone)]
pub(super) struct Striker {
    /// Strikes within the minute, oldest first.
    strikes: VecDeque<Strike>,
    /// At most [`ACCOUNTS`]. The last one also counts further accounts, except those of the
    /// source's own phones.
    accounts: Vec<Account>,
    /// The different accounts whose password was wrong since `named_at`, at most [`NAMES`].
    names: Vec<u16>,
    named_at: Timestamp,
    hosts: Vec<u64>,
}

/// A rejected password. Its numbers are hashes, as in [`super::Attempt`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Strike {
    pub(crate) at: Timestamp,
    pub(crate) account: u32,
    pub(crate) users: u32,
    /// Of the request. It stays the same when the destination is translated.
    pub(crate) message: u32,
    pub(crate) name: u16,
    pub(crate) port: u16,
    pub(crate) strength: Strength,
    pub(crate) doubt: Doubt,
    /// It came over a connection. A phone may open a new one, from another port, for each try.
    pub(crate) is_connected: bool,
    /// This source succeeded with the account before.
    pub(crate) is_own: bool,
    /// The account had another strike within the minute; set when the strike is added.
    pub(crate) is_repeated: bool,
}

/// A source may have hundreds of them.
const _: () = assert!(size_of::<Strike>() == 32);

/// The time over which a rule counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Span {
    Minute,
    Hour,
    Day,
}

/// A number of strikes, in halves.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sum {
    halves: u32,
    proven_halves: u32,
}

/// Strikes with one account over hours.
#[derive(Debug, Clone, Copy, Default)]
struct Account {
    name: u32,
    /// The port of all strikes, if it is always the same.
    port: Option<NonZeroU16>,
    /// All strikes came over connections.
    is_connected: bool,
    is_own: bool,
    /// It also counts further accounts.
    has_others: bool,
    hour: Sliding,
    hour_proven: Sliding,
    day: Sliding,
    day_proven: Sliding,
    last: Timestamp,
    gaps: Gaps,
}

/// Statistics of the times between tries, in milliseconds.
#[derive(Debug, Clone, Copy, Default)]
struct Gaps {
    count: u32,
    sum: u32,
    squares: u64,
}

impl Strike {
    /// Whether it is what an honest phone gets on its way to a success.
    pub(super) const fn is_step(&self) -> bool {
        matches!(self.doubt, Doubt::OldNonce | Doubt::OtherRealm) && !self.is_repeated
    }

    /// Its weight. An old nonce counts half while it may be such a step.
    fn weight(&self, may_be_step: bool) -> Sum {
        match self.strength {
            Strength::Proven => Sum { halves: 2, proven_halves: 2 },
            Strength::Unproven if !(may_be_step && self.is_step()) => Sum { halves: 2, proven_halves: 0 },
            Strength::Unproven | Strength::Weak => Sum { halves: 1, proven_halves: 0 },
        }
    }
}

impl Sum {
    pub(super) const fn all(self) -> u32 {
        self.halves / 2
    }

    pub(super) const fn proven(self) -> u32 {
        self.proven_halves / 2
    }

    const fn and(self, other: Self) -> Self {
        Self { halves: self.halves + other.halves, proven_halves: self.proven_halves + other.proven_halves }
    }
}

impl Striker {
    /// Adds a strike and returns it; `None` if it is the last one again, seen at the address to
    /// which it was translated. At most `room` strikes are held. If `keeps_proven`, unproven ones
    /// cannot push the others out.
    pub(super) fn add(&mut self, mut strike: Strike, (room, keeps_proven): (usize, bool)) -> Option<Strike> {
        let is_seen =
            |known: &&mut Strike| known.message == strike.message && known.account != strike.account;
        if let Some(known) = self.strikes.iter_mut().rev().take(FEW_STRIKES).find(is_seen) {
            known.message = !known.message;
            return None;
        }
        while self.strikes.front().is_some_and(|oldest| MINUTE <= strike.at.since(oldest.at)) {
            self.strikes.pop_front();
        }
        while room <= self.strikes.len() {
            let is_spare = |known: &Strike| !keeps_proven || known.strength != Strength::Proven;
            self.strikes.remove(self.strikes.iter().position(is_spare).unwrap_or(0))?;
        }
        if self.strikes.len() == self.strikes.capacity() {
            // Doubles the room, up to the maximum.
            self.strikes.reserve_exact(self.strikes.len().max(FEW_STRIKES).min(room - self.strikes.len()));
        }
        // A phone with an old nonce behind a proxy with a realm of its own takes both steps.
        let step = |strike: &Strike| (strike.name, strike.doubt == Doubt::OtherRealm);
        strike.is_repeated = self.strikes.iter().any(|known| step(known) == step(&strike));
        if let Some(account) = self.account_of(strike) {
            account.add(strike);
            strike.is_own = account.is_own_phone();
        }
        self.note_name(strike);
        self.strikes.push_back(strike);
        Some(strike)
    }

    /// Returns the account that a strike counts for, new if need be. Other accounts replace those
    /// of the source's own phones.
    fn account_of(&mut self, strike: Strike) -> Option<&mut Account> {
        if let Some(place) = self.accounts.iter().position(|known| known.name == strike.account) {
            return self.accounts.get_mut(place);
        }
        if self.accounts.len() < ACCOUNTS {
            self.accounts.reserve_exact(1);
            self.accounts.push(Account::new(strike));
        } else if strike.is_own {
            return None;
        } else if let Some(place) = self.accounts.iter().position(Account::is_own_phone) {
            self.accounts.swap_remove(place);
            self.accounts.push(Account::new(strike));
        }
        self.accounts.last_mut()
    }

    fn note_name(&mut self, strike: Strike) {
        if HOUR <= strike.at.since(self.named_at) {
            (self.names, self.named_at) = (Vec::new(), strike.at);
        }
        let is_new = self.names.len() < NAMES && !self.names.contains(&strike.name);
        if is_new && !strike.is_step() && !strike.is_own {
            self.names.push(strike.name);
        }
    }

    pub(super) fn note_host(&mut self, source: IpAddr) {
        if let Some(host) = Subject::host(source)
            && self.hosts.len() < HOSTS
            && !self.hosts.contains(&host)
        {
            self.hosts.push(host);
        }
    }

    /// Clears the strikes of requests for these users after one of them got through; after a
    /// registration also all others of its account. Returns whether there were any.
    pub(super) fn clear(&mut self, (account, users): (u32, u32), is_registered: bool) -> bool {
        let (before, accounts) = (self.strikes.len(), &mut self.accounts);
        self.strikes.retain(|strike| {
            let is_of_account = strike.account == account;
            let is_cleared = (strike.users == users && (is_of_account || strike.doubt == Doubt::OtherRealm))
                || (is_registered && is_of_account);
            if is_cleared {
                let place = accounts.iter().position(|known| known.name == strike.account);
                let place = place.or(accounts.len().checked_sub(1).filter(|_| !strike.is_own));
                place
                    .and_then(|place| accounts.get_mut(place))
                    .into_iter()
                    .for_each(|of| of.take_back(strike));
            }
            !is_cleared
        });
        self.accounts.retain(|known| !is_registered || known.name != account || known.has_others);
        self.strikes.len() < before
    }

    pub(super) fn is_empty(&self) -> bool {
        self.strikes.is_empty() && self.accounts.is_empty()
    }

    /// The strikes of the last minute.
    pub(super) fn recent(&self) -> impl Iterator<Item = &Strike> + Clone {
        self.strikes.iter()
    }

    /// Whether each strike of the last minute is the first of its account, as when phones start
    /// together.
    pub(super) fn are_first(&self) -> bool {
        self.strikes.iter().all(|strike| !strike.is_repeated)
    }

    /// The strikes of the last minute that `is_wanted`.
    pub(super) fn sum_of(&self, is_wanted: impl Fn(&Strike) -> bool) -> Sum {
        let are_steps = self.strikes.iter().all(Strike::is_step);
        let wanted = self.strikes.iter().filter(|strike| is_wanted(strike));
        wanted.fold(Sum::default(), |sum, strike| sum.and(strike.weight(are_steps)))
    }

    /// The strikes, without those of the source's own phones: after a change of all passwords,
    /// each of them fails with its usual account from its own port.
    pub(super) fn sum(&self, span: Span, now: Timestamp) -> Sum {
        if span == Span::Minute {
            return self.sum_of(|strike| !strike.is_own);
        }
        let others = self.accounts.iter().filter(|account| !account.is_own_phone());
        others.fold(Sum::default(), |sum, account| sum.and(account.sum(span, now)))
    }

    /// The strikes that are known to have come from this port.
    pub(super) fn sum_at(&self, port: u16, span: Span, now: Timestamp) -> Sum {
        if span == Span::Minute {
            return self.sum_of(|strike| strike.port == port);
        }
        let there = self.accounts.iter().filter(|account| account.port == NonZeroU16::new(port));
        there.fold(Sum::default(), |sum, account| sum.and(account.sum(span, now)))
    }

    /// Rejected passwords within a day.
    pub(super) fn failures(&self, now: Timestamp) -> u32 {
        self.accounts.iter().fold(Sum::default(), |sum, account| sum.and(account.sum(Span::Day, now))).all()
    }

    /// Different accounts whose password was wrong within the hour.
    pub(super) fn names(&self) -> u32 {
        u32::try_from(self.names.len()).unwrap_or(u32::MAX)
    }

    pub(super) fn has_several_accounts(&self) -> bool {
        1 < self.accounts.len()
    }

    /// Whether this looks like a stale phone: one account, one port or a connection for each try,
    /// slow, and either evenly spaced or with an account in use.
    pub(super) fn is_stale(&self, is_account_in_use: bool) -> bool {
        let [account] = self.accounts.as_slice() else { return false };
        (account.port.is_some() || account.is_connected)
            && self.strikes.len() <= STALE_PER_MINUTE
            && account.gaps.are_over(STALE_GAP_MILLIS)
            && (account.gaps.are_even() || is_account_in_use)
    }

    /// Whether this looks like a telephone system with a wrong password for its trunk: one account
    /// and one port, evenly spaced, seconds apart.
    pub(super) fn is_like_trunk(&self) -> bool {
        let [account] = self.accounts.as_slice() else { return false };
        account.port.is_some() && account.gaps.are_over(TRUNK_GAP_MILLIS) && account.gaps.are_even()
    }

    /// The scope of the whole source: its address, or the /64 if it uses many addresses.
    pub(super) fn whole(&self) -> Scope {
        if HOSTS <= self.hosts.len() { Scope::Prefix(64) } else { Scope::Address }
    }
}

impl Account {
    fn new(strike: Strike) -> Self {
        let Strike { account: name, port, is_connected, is_own, .. } = strike;
        Self { name, port: NonZeroU16::new(port), is_connected, is_own, ..Self::default() }
    }

    /// Whether the account belongs to a phone of this source: it succeeded here before and uses one
    /// port.
    const fn is_own_phone(&self) -> bool {
        self.is_own && self.port.is_some() && !self.has_others
    }

    fn add(&mut self, strike: Strike) {
        let Sum { halves, proven_halves } = strike.weight(true);
        for (sliding, halves, span) in self.counters(halves, proven_halves) {
            sliding.add(halves, span, strike.at);
        }
        self.has_others |= self.name != strike.account;
        self.port = self.port.filter(|port| port.get() == strike.port);
        self.is_connected &= strike.is_connected;
        if self.last != Timestamp::ZERO {
            self.gaps.add(strike.at.since(self.last));
        }
        self.last = strike.at;
    }

    fn take_back(&mut self, strike: &Strike) {
        let Sum { halves, proven_halves } = strike.weight(true);
        for (sliding, halves, _) in self.counters(halves, proven_halves) {
            sliding.take_back(halves);
        }
    }

    fn counters(&mut self, halves: u32, proven: u32) -> [(&mut Sliding, u16, Duration); 4] {
        let (halves, proven) = (halves as u16, proven as u16);
        let Self { hour, hour_proven, day, day_proven, .. } = self;
        [(hour, halves, HOUR), (hour_proven, proven, HOUR), (day, halves, DAY), (day_proven, proven, DAY)]
    }

    fn sum(&self, span: Span, now: Timestamp) -> Sum {
        let (all, proven, within) = match span {
            Span::Minute | Span::Hour => (self.hour, self.hour_proven, HOUR),
            Span::Day => (self.day, self.day_proven, DAY),
        };
        Sum { halves: all.sum(within, now), proven_halves: proven.sum(within, now) }
    }
}

impl Gaps {
    fn add(&mut self, gap: Duration) {
        // A longer gap says nothing about the rhythm.
        let millis = u32::try_from(gap.as_millis()).unwrap_or(u32::MAX).min(LONGEST_GAP_MILLIS);
        if MOST_GAPS <= self.count {
            return;
        }
        self.count += 1;
        self.sum += millis;
        self.squares += u64::from(millis) * u64::from(millis);
    }

    /// Whether there are enough gaps to judge, and their mean is at least this long.
    const fn are_over(&self, millis: u64) -> bool {
        STALE_GAPS <= self.count && millis * self.count as u64 <= self.sum as u64
    }

    /// Whether the coefficient of variation is below 0.35.
    fn are_even(&self) -> bool {
        let (count, sum, squares) = (u128::from(self.count), u128::from(self.sum), u128::from(self.squares));
        let square = sum * sum;
        0 < sum && (count * squares).saturating_sub(square) * 10_000 < square * 1_225
    }
}
