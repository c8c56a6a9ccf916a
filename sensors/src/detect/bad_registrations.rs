//! Rules for rejected passwords: too many from one source within a minute, an hour or a day.
//!
//! ```text
//!              strike                       strikes reach a limit
//! (unknown) ──────────> striking ─────────────────────────────────────> triggered
//!                          │                          │
//!         all cleared by   │                          │ a source with business here,
//!         success, or old  v                          v or one stale phone
//!                      (unknown)                 triggered, for one port only
//! ```
//!
//! A success clears the strikes of its own account only. Otherwise an attacker with one account
//! could reset its counters at will. Once in ten minutes, a success also halves the other strikes,
//! because an office has more than one phone. This ends when many accounts fail.
//!
//! The most common false positive is the stale phone, which has an old password. It tries one
//! account from one port, slowly and evenly, and must not get its whole office blocked. After a
//! change of all passwords, or when a registrar loses its nonces, every phone of an office fails,
//! each with its usual account and from its own port. Such an office is judged port by port.
//!
//! Sources with a proven address have their own table, which forged addresses cannot fill.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::num::NonZeroU16;
use std::time::Duration;

use log_format::event::{Evidence, Rule, Scope, StrikeDelta};
use log_format::time::Timestamp;

use super::deltas::{Deltas, Struck};
use super::meter::Sliding;
use super::{Strength, Subject};
use crate::keyed::Key;
use crate::policy::{Limit, Policy, SystemRules};
use crate::table::{Fill, Table};

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);
/// Window of the first rule.
const WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of sources with proven strikes, which cannot be forged.
const PROVEN_CAPACITY: usize = 16_384;
/// Maximum number of sources with unproven strikes only. Forged addresses fill this table and no
/// other.
const UNPROVEN_CAPACITY: usize = 8_192;
/// Highest limit of the first rule. A source keeps twice as many strikes, because weak ones count
/// half.
const MAX_LIMIT: u32 = 1_000;
/// Initial room for strikes, enough for a mistyped password.
const FEW_STRIKES: usize = 4;
/// Accounts counted separately for each source. Further ones are counted together.
const ACCOUNTS: usize = 5;
/// With this many accounts failing at once, a source loses the protection of an office.
const PIVOT: usize = 5;
/// Number of addresses of an IPv6 /64 with strikes from which on the whole /64 is charged.
const HOSTS: usize = 4;
/// Minimum time between two successes that halve the strikes of other accounts.
const HALVED_EVERY: Duration = Duration::from_secs(600);
/// Most tries of a stale phone within a minute.
const STALE_PER_MINUTE: usize = 6;
/// Mean gap of a stale phone: 10 s for six tries a minute, less a little for network jitter.
const STALE_GAP_MILLIS: u64 = 9_500;
/// Gaps needed to judge how even they are.
const STALE_GAPS: u32 = 4;
/// Maximum number of gaps, and the longest of them. Their sum fits into 32 bits.
const MOST_GAPS: u32 = 1_000;
const LONGEST_GAP_MILLIS: u32 = 3_600_000;
const _: () = assert!(MOST_GAPS as u64 * LONGEST_GAP_MILLIS as u64 <= u32::MAX as u64);

/// The rules and their counters.
pub(crate) struct BadRegistrations {
    limit: u32,
    slow: Limit,
    very_slow: Limit,
    account_tries: u32,
    protected_factor: u32,
    proven: Table<Subject, Striker>,
    unproven: Table<Subject, Striker>,
    deltas: Deltas,
    /// The limit of the next strike's system, if it has its own.
    own_limit: Option<u32>,
    /// Whether the next strike adds up with those of other hosts.
    is_shared: bool,
}

/// Facts about the source and the account besides the strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SourceFacts {
    /// The source had a recent success at this victim.
    pub(crate) is_protected: bool,
    /// Many sources are rejected with this account.
    pub(crate) is_account_attacked: bool,
    /// Some source succeeded with this account lately.
    pub(crate) is_account_in_use: bool,
    /// The strike came over a connection. A phone may open a new one, from another port, for each
    /// try.
    pub(crate) is_connected: bool,
    /// This source succeeded with the account before.
    pub(crate) is_own: bool,
}

/// A source with strikes.
#[derive(Default)]
struct Striker {
    /// Strikes within the window, oldest first.
    strikes: VecDeque<Strike>,
    /// At most [`ACCOUNTS`]. The last one also counts further accounts, except those of the
    /// source's own phones.
    accounts: Vec<Account>,
    hosts: Vec<u64>,
    halved_at: Timestamp,
}

#[derive(Clone, Copy)]
struct Strike {
    at: Timestamp,
    account: u32,
    port: u16,
    is_connected: bool,
    strength: Strength,
}

/// A source may have hundreds of them.
const _: () = assert!(size_of::<Strike>() == 16);

/// Strikes with one account over hours. Counted in halves, because a weak strike is half a strike.
#[derive(Debug, Clone, Copy, Default)]
struct Account {
    name: u32,
    /// The port of all strikes, if it is always the same.
    port: Option<NonZeroU16>,
    /// All strikes came over connections.
    is_connected: bool,
    is_own: bool,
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

/// A rule that was triggered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Triggered {
    pub(crate) rule: Rule,
    pub(crate) evidence: Evidence,
    /// Strikes within the rule's window.
    pub(crate) count: u32,
    pub(crate) scope: Scope,
    /// The source is one stale phone without a port of its own, so its address is only
    /// soft-blocked.
    pub(crate) is_soft: bool,
}

/// Result of a strike.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Outcome {
    pub(crate) triggered: Option<Triggered>,
    /// The source looks like one phone with an old password.
    pub(crate) is_stale: bool,
    /// Rejected passwords of the source within a day.
    pub(crate) failures: u32,
    /// Many of the failing accounts do not belong to the source.
    pub(crate) guesses_at_many: bool,
    /// The source has a quarter of the strikes that a minute allows.
    pub(crate) is_near: bool,
}

impl BadRegistrations {
    pub(crate) fn new(policy: &Policy, key: Key) -> Self {
        let mut rule = Self {
            limit: 1,
            slow: policy.limits.slow,
            very_slow: policy.limits.very_slow,
            account_tries: 1,
            protected_factor: 1,
            proven: Table::new(PROVEN_CAPACITY, key),
            unproven: Table::new(UNPROVEN_CAPACITY, key),
            deltas: Deltas::default(),
            own_limit: None,
            is_shared: true,
        };
        rule.set_policy(policy);
        rule
    }

    pub(crate) fn set_policy(&mut self, policy: &Policy) {
        self.limit = policy.bad_registrations_per_minute.clamp(1, MAX_LIMIT);
        self.slow = policy.limits.slow;
        self.very_slow = policy.limits.very_slow;
        self.account_tries = policy.limits.account_tries.clamp(1, MAX_LIMIT);
        self.protected_factor = policy.limits.protected_factor.max(1);
    }

    /// Takes the rules of the system at which the next strike happens. The cluster sums strikes by
    /// its own limit, so those at a system that judges them otherwise stay on this host.
    pub(crate) fn aim_at(&mut self, system: Option<&SystemRules>) {
        self.own_limit =
            system.and_then(|own| own.bad_registrations_per_minute).map(|limit| limit.clamp(1, MAX_LIMIT));
        let has_mode =
            system.is_some_and(|own| own.modes.iter().any(|(rule, _)| *rule == Rule::BadRegistrations));
        self.is_shared = self.own_limit.is_none() && !has_mode;
    }

    /// Counts a strike.
    pub(crate) fn strike(
        &mut self,
        struck: Struck,
        (port, facts): (u16, SourceFacts),
        is_on: impl Fn(Rule) -> bool,
        now: Timestamp,
    ) -> Outcome {
        let minute = self.own_limit.unwrap_or(self.limit);
        let limits = Limits {
            minute,
            slow: self.slow,
            very_slow: self.very_slow,
            account_tries: self.account_tries.min(minute),
            factor: self.protected_factor,
        };
        let Some(striker) = self.striker(struck) else { return Outcome::default() };
        let Struck { source: _, account, strength } = struck;
        let SourceFacts { is_connected, is_own, .. } = facts;
        let strike = Strike { at: now, account: account as u32, port, is_connected, strength };
        striker.add((strike, is_own), limits.minute.saturating_mul(limits.factor));
        striker.note_host(struck.source);
        let is_stale = striker.is_stale(strike, facts);
        let has_business = striker.has_business(facts);
        let triggered = striker.weigh(strike, &limits, facts, is_on);
        let (failures, guesses_at_many) = (striker.failures(now), PIVOT <= striker.strangers());
        let is_near = minute as usize <= 4 * striker.strikes.len();
        // Strikes that are excused here must not add up on other hosts.
        if self.is_shared && !is_stale && !has_business {
            self.deltas.push(struck, now);
        }
        Outcome { triggered, is_stale, failures, guesses_at_many, is_near }
    }

    /// Clears the strikes of an account after a success. Returns whether there were any.
    pub(crate) fn success(&mut self, address: IpAddr, account: u64, now: Timestamp) -> bool {
        let mut is_cleared = false;
        let subject = Subject::of(address);
        for table in [&mut self.proven, &mut self.unproven] {
            let Some(striker) = table.get_mut(&subject) else { continue };
            is_cleared |= striker.succeed(account as u32, now);
            if striker.strikes.is_empty() && striker.accounts.is_empty() {
                table.remove(&subject);
            }
        }
        if is_cleared {
            self.deltas.clear(address, account, now);
        }
        is_cleared
    }

    /// Forgets an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        let subject = Subject::of(address);
        self.proven.remove(&subject);
        self.unproven.remove(&subject);
        self.deltas.forget(address);
    }

    /// New strikes of each source since the last call.
    pub(crate) fn drain(&mut self, now: Timestamp) -> Vec<StrikeDelta> {
        self.deltas.drain(Rule::BadRegistrations, now)
    }

    /// Number of sources with strikes.
    pub(crate) fn sources(&self) -> usize {
        self.proven.len() + self.unproven.len()
    }

    /// Fill levels: sources with proven strikes, sources without, and strikes that wait to be sent.
    pub(crate) fn fill(&self) -> [Fill; 3] {
        [self.proven.fill(), self.unproven.fill(), self.deltas.fill()]
    }

    /// Sources evicted by newer ones.
    pub(crate) const fn evicted(&self) -> u64 {
        self.proven.evicted() + self.unproven.evicted()
    }

    /// Strikes that were dropped before they were sent.
    pub(crate) const fn unreported(&self) -> u64 {
        self.deltas.dropped()
    }

    /// Returns the entry of the source, new if need be. The first proven strike moves it to the
    /// proven sources.
    fn striker(&mut self, struck: Struck) -> Option<&mut Striker> {
        let subject = Subject::of(struck.source);
        if self.proven.get(&subject).is_some() {
            return self.proven.entry(subject);
        }
        if struck.strength != Strength::Proven {
            return self.unproven.entry(subject);
        }
        let striker = self.unproven.remove(&subject).unwrap_or_default();
        self.proven.insert(subject, striker);
        self.proven.get_mut(&subject)
    }
}

struct Limits {
    minute: u32,
    slow: Limit,
    very_slow: Limit,
    account_tries: u32,
    factor: u32,
}

impl Striker {
    fn add(&mut self, (strike, is_own): (Strike, bool), limit: u32) {
        while self.strikes.front().is_some_and(|oldest| WINDOW <= strike.at.since(oldest.at)) {
            self.strikes.pop_front();
        }
        while limit as usize * 2 <= self.strikes.len() {
            self.strikes.pop_front();
        }
        if self.strikes.len() == self.strikes.capacity() {
            // Doubles the room, up to the maximum.
            let room = (limit as usize * 2).saturating_sub(self.strikes.len());
            self.strikes.reserve_exact(self.strikes.len().max(FEW_STRIKES).min(room));
        }
        self.strikes.push_back(strike);
        if let Some(account) = self.account_of(strike, is_own) {
            account.add(strike);
        }
    }

    /// Returns the account that a strike counts for, new if need be. Other accounts replace those
    /// of the source's own phones.
    fn account_of(&mut self, strike: Strike, is_own: bool) -> Option<&mut Account> {
        if let Some(place) = self.accounts.iter().position(|known| known.name == strike.account) {
            return self.accounts.get_mut(place);
        }
        if self.accounts.len() < ACCOUNTS {
            self.accounts.reserve_exact(1);
            self.accounts.push(Account::new(strike, is_own));
        } else if is_own {
            return None;
        } else if let Some(place) = self.accounts.iter().position(Account::is_own_phone) {
            self.accounts.swap_remove(place);
            self.accounts.push(Account::new(strike, is_own));
        }
        self.accounts.last_mut()
    }

    /// Rejected passwords within a day; two weak ones count as one.
    fn failures(&self, now: Timestamp) -> u32 {
        let halves: u32 = self.accounts.iter().map(|account| account.sums(false, DAY, now).0).sum();
        halves / 2
    }

    /// Number of failing accounts that do not belong to the source's phones.
    fn strangers(&self) -> usize {
        self.accounts.iter().filter(|account| !account.is_own_phone()).count()
    }

    fn note_host(&mut self, source: IpAddr) {
        if let Some(host) = Subject::host(source)
            && self.hosts.len() < HOSTS
            && !self.hosts.contains(&host)
        {
            self.hosts.push(host);
        }
    }

    /// Clears what a success excuses. Returns whether the account had strikes.
    fn succeed(&mut self, account: u32, now: Timestamp) -> bool {
        let before = self.strikes.len();
        self.strikes.retain(|strike| strike.account != account);
        self.accounts.retain(|known| known.name != account);
        let is_cleared = self.strikes.len() < before;
        if self.strangers() < PIVOT && HALVED_EVERY <= now.since(self.halved_at) {
            self.halved_at = now;
            let half = self.strikes.len() / 2;
            self.strikes.drain(..half);
        }
        is_cleared
    }

    /// The first rule whose limit the strikes reach.
    fn weigh(
        &self,
        strike: Strike,
        limits: &Limits,
        facts: SourceFacts,
        is_on: impl Fn(Rule) -> bool,
    ) -> Option<Triggered> {
        let factor = if self.has_business(facts) { limits.factor } else { 1 };
        let whole = self.whole();
        let port = Scope::AddressPort(strike.port);
        let minute = |limit: u32, scope, rule, is_wanted: &dyn Fn(&Strike) -> bool| {
            let weighed = weigh_minute(self.strikes.iter().filter(|strike| is_wanted(strike)), limit);
            weighed.filter(|_| is_on(rule)).map(|(evidence, count)| Triggered {
                rule,
                evidence,
                count,
                scope,
                is_soft: false,
            })
        };
        let of_account = |other: &Strike| other.account == strike.account;
        let of_port = |other: &Strike| other.port == strike.port;
        let attacked = || {
            (facts.is_account_attacked && !facts.is_protected)
                .then(|| minute(limits.account_tries, whole, Rule::AccountUnderAttack, &of_account))
                .flatten()
        };
        let narrow =
            || (1 < factor).then(|| minute(limits.minute, port, Rule::BadRegistrations, &of_port)).flatten();
        minute(limits.minute.saturating_mul(factor), whole, Rule::BadRegistrations, &|_| true)
            .or_else(narrow)
            .or_else(attacked)
            .or_else(|| {
                self.weigh_slow(strike, limits, (factor, facts)).filter(|triggered| is_on(triggered.rule))
            })
    }

    /// The same for the rules of the hour and of the day.
    fn weigh_slow(
        &self,
        strike: Strike,
        limits: &Limits,
        (factor, facts): (u32, SourceFacts),
    ) -> Option<Triggered> {
        let now = strike.at;
        // An account without an entry of its own was counted in the last one.
        let own = self.accounts.iter().find(|account| account.name == strike.account);
        let own = own.or(self.accounts.last())?;
        let is_stale = self.is_stale(strike, facts);
        let port = own.port.filter(|_| 1 < factor || is_stale);
        let is_soft = is_stale && own.port.is_none();
        let whole = self.whole();
        let over = |limit: Limit, rule, hour: bool| {
            let sums = |account: &Account| account.sums(hour, limit.within, now);
            let others = self.accounts.iter().filter(|account| !account.is_own_phone());
            let all = others.map(sums).fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
            let triggered = |(halves, proven): (u32, u32), limit: u32, scope| {
                let evidence = if limit <= proven / 2 && halves <= proven.saturating_mul(2) {
                    Evidence::Proven
                } else {
                    Evidence::Unproven
                };
                let count = halves / 2;
                (limit.max(1) <= count).then_some(Triggered { rule, evidence, count, scope, is_soft })
            };
            if let Some(port) = port {
                let one_port = || triggered(sums(own), limit.count, Scope::AddressPort(port.get()));
                let is_alone = self.accounts.len() == 1;
                let many =
                    if is_alone { None } else { triggered(all, limit.count.saturating_mul(factor), whole) };
                return many.or_else(one_port);
            }
            triggered(all, limit.count.saturating_mul(factor), whole)
        };
        let is_guessing = 1 < self.accounts.len() || !facts.is_account_in_use;
        over(limits.slow, Rule::SlowGuessing, true)
            .or_else(|| is_guessing.then(|| over(limits.very_slow, Rule::VerySlowGuessing, false)).flatten())
    }

    /// Whether the source has business here, and behaves like it.
    fn has_business(&self, facts: SourceFacts) -> bool {
        facts.is_protected && self.strangers() < PIVOT
    }

    /// Whether this looks like a stale phone: one account, one port or a connection for each try,
    /// slow, and either evenly spaced or with an account in use.
    fn is_stale(&self, strike: Strike, facts: SourceFacts) -> bool {
        let [account] = self.accounts.as_slice() else { return false };
        account.name == strike.account
            && (account.port.is_some() || account.is_connected)
            && self.strikes.len() <= STALE_PER_MINUTE
            && STALE_GAPS <= account.gaps.count
            && account.gaps.are_long()
            && (account.gaps.are_even() || facts.is_account_in_use)
    }

    /// The scope of the whole source: its address, or the /64 if it uses many addresses.
    fn whole(&self) -> Scope {
        if HOSTS <= self.hosts.len() { Scope::Prefix(64) } else { Scope::Address }
    }
}

impl Account {
    fn new(strike: Strike, is_own: bool) -> Self {
        let Strike { account: name, port, is_connected, .. } = strike;
        Self { name, port: NonZeroU16::new(port), is_connected, is_own, ..Self::default() }
    }

    /// Whether the account belongs to a phone of this source: it succeeded here before and uses one
    /// port.
    const fn is_own_phone(&self) -> bool {
        self.is_own && self.port.is_some()
    }

    fn add(&mut self, strike: Strike) {
        let (halves, proven) = match strike.strength {
            Strength::Proven => (2, 2),
            Strength::Unproven => (2, 0),
            Strength::Weak => (1, 0),
        };
        self.hour.add(halves, HOUR, strike.at);
        self.hour_proven.add(proven, HOUR, strike.at);
        self.day.add(halves, DAY, strike.at);
        self.day_proven.add(proven, DAY, strike.at);
        let is_same = self.name == strike.account;
        self.port = self.port.filter(|port| port.get() == strike.port && is_same);
        self.is_connected &= strike.is_connected && is_same;
        if self.last != Timestamp::ZERO {
            self.gaps.add(strike.at.since(self.last));
        }
        self.last = strike.at;
    }

    /// Half-strikes of the hour or the day: all, and the proven ones.
    fn sums(&self, hour: bool, within: Duration, now: Timestamp) -> (u32, u32) {
        let (all, proven) = if hour { (self.hour, self.hour_proven) } else { (self.day, self.day_proven) };
        (all.sum(within, now), proven.sum(within, now))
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

    /// Whether the mean gap is that of a phone, not of a tool.
    const fn are_long(&self) -> bool {
        STALE_GAP_MILLIS * self.count as u64 <= self.sum as u64
    }

    /// Whether the coefficient of variation is below 0.35.
    fn are_even(&self) -> bool {
        let (count, sum, squares) = (u128::from(self.count), u128::from(self.sum), u128::from(self.squares));
        let square = sum * sum;
        0 < sum && (count * squares).saturating_sub(square) * 10_000 < square * 1_225
    }
}

/// Weighs the strikes of a minute. For proven evidence, proven strikes must nearly reach the limit
/// and be at least half of all strikes. Otherwise a forger could convict an address with unproven
/// or a few replayed ones.
fn weigh_minute<'a>(strikes: impl Iterator<Item = &'a Strike>, limit: u32) -> Option<(Evidence, u32)> {
    let (mut proven, mut whole, mut all) = (0_u32, 0_u32, 0_u32);
    for strike in strikes {
        all += 1;
        match strike.strength {
            Strength::Proven => (proven, whole) = (proven + 1, whole + 1),
            Strength::Unproven => whole += 1,
            Strength::Weak => {}
        }
    }
    // Tools often invent the nonce of their first guesses, so three strikes of ten may be unproven.
    let are_enough = |strikes: u32| {
        limit <= all && limit.saturating_mul(7) <= strikes.saturating_mul(10) && all <= strikes * 2
    };
    if are_enough(proven) {
        Some((Evidence::Proven, all))
    } else if are_enough(whole) || limit.saturating_mul(2) <= all + whole {
        // Weak strikes count half.
        Some((Evidence::Unproven, all))
    } else {
        None
    }
}

#[cfg(test)]
#[path = "bad_registrations_tests.rs"]
mod tests;
