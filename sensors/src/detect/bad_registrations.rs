//! Rules for rejected passwords: the budget of a source for a minute, an hour and a day.
//!
//! | source | budget | what is dropped then |
//! |---|---|---|
//! | a stranger, at all systems together | the limit | the address |
//! | one port of a source with standing | the limit | the port, unless phones share it |
//! | 1 to 4 working accounts, or a partner | limit x factor x accounts | the address |
//! | 5 or more | limit x factor | nothing: the attack is reported |
//!
//! Unproven strikes never drop a source with standing, because anybody can forge them. A success
//! clears the strikes of its own account only.
//!
//! The most common false positive is the stale phone, which has an old password. It tries one
//! account from one port, slowly and evenly, and must not get its whole office blocked.
//!
//! Sources with a proven address have their own table, which forged addresses cannot fill.

use std::net::IpAddr;

use log_format::event::{Evidence, Rule, Sanction, Scope, Text};
use log_format::time::Timestamp;

use super::deltas::{Deltas, Rejection};
pub(crate) use super::strikes::Strike;
use super::strikes::{NAMES, Span, Striker, Sum};
use super::{Doubt, Strength, Subject};
use crate::keyed::Key;
use crate::policy::{Policy, SystemRules};
use crate::table::{Fill, Table};

/// Maximum number of strangers with proven strikes, which cannot be forged.
const PROVEN_CAPACITY: usize = 16_384;
/// Maximum number of strangers with unproven strikes only. Forged addresses fill this table and no
/// other.
const UNPROVEN_CAPACITY: usize = 8_192;
/// Maximum number of pairs of a source with standing and its victim.
const KNOWN_CAPACITY: usize = 4_096;
/// Highest limit of the first rule.
const MAX_LIMIT: u32 = 1_000;
/// With this many working accounts, an address is never blocked for wrong passwords.
pub(crate) const CROWD: u8 = 5;
/// Phones that start together may wait for a success with this many times the limit.
const TOGETHER: u32 = 3;
/// Accounts that a report names, and the bytes of each.
const NAMED: (usize, usize) = (8, 28);

/// The rules and their counters.
pub(crate) struct BadRegistrations {
    limits: Limits,
    proven: Table<Subject, Striker>,
    unproven: Table<Subject, Striker>,
    known: Table<(Subject, Subject), Known>,
    deltas: Deltas,
    /// The limit of the next strike's system, if it has its own.
    own_limit: Option<u32>,
    /// Whether the next strike adds up with those of other hosts.
    is_shared: bool,
}

/// A source with standing and strikes at one victim.
#[derive(Default)]
struct Known {
    striker: Striker,
    /// The users of its last strikes, the newest last.
    users: Vec<Text>,
}

#[derive(Clone, Copy)]
struct Limits {
    minute: u32,
    hour: u32,
    day: u32,
    account_tries: u32,
    factor: u32,
}

/// Facts about the source and the account besides the strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SourceFacts {
    /// The source has standing at this victim.
    pub(crate) is_known: bool,
    /// The accounts that work from there. A partner counts as one.
    pub(crate) accounts: u8,
    /// Closing the strike's port would cut off others: several accounts, or a partner's calls.
    pub(crate) is_port_shared: bool,
    /// Many sources are rejected with this account.
    pub(crate) is_account_attacked: bool,
    /// Some source succeeded with this account lately.
    pub(crate) is_account_in_use: bool,
    /// The strike came from a SIP port with the name of a trunk, and the victim serves nobody else:
    /// the source may be one of our systems, and the victim its carrier.
    pub(crate) may_be_ours: bool,
}

/// A rule that was triggered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Triggered {
    pub(crate) rule: Rule,
    pub(crate) evidence: Evidence,
    /// Strikes within the rule's window.
    pub(crate) count: u32,
    pub(crate) scope: Scope,
    /// The highest sanction: none where it would hit working phones.
    pub(crate) most: Sanction,
}

/// Result of a strike.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Outcome {
    pub(crate) triggered: Option<Triggered>,
    /// The strikes may be those of phones that start together. The verdict should wait for a
    /// success beside them.
    pub(crate) waits: bool,
    /// A source with standing has as many unproven strikes as a stranger may have.
    pub(crate) may_be_forged: bool,
    /// The source looks like one phone with an old password.
    pub(crate) is_stale: bool,
    /// Rejected passwords of the source within a day.
    pub(crate) failures: u32,
    /// The source has a quarter of the strikes that a minute allows.
    pub(crate) is_near: bool,
}

impl BadRegistrations {
    pub(crate) fn new(policy: &Policy, key: Key) -> Self {
        Self {
            limits: Limits::of(policy),
            proven: Table::new(PROVEN_CAPACITY, key),
            unproven: Table::new(UNPROVEN_CAPACITY, key),
            known: Table::new(KNOWN_CAPACITY, key),
            deltas: Deltas::default(),
            own_limit: None,
            is_shared: true,
        }
    }

    pub(crate) fn set_policy(&mut self, policy: &Policy) {
        self.limits = Limits::of(policy);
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

    /// Counts a strike of a source at a victim; `None` if it was counted before.
    pub(crate) fn strike(
        &mut self,
        (source, victim): (IpAddr, IpAddr),
        (strike, facts): (Strike, SourceFacts),
        is_on: impl Fn(Rule) -> bool,
    ) -> Option<Outcome> {
        let limits = Limits { minute: self.own_limit.unwrap_or(self.limits.minute), ..self.limits };
        let room = limits.minute.saturating_mul((limits.factor_for(facts.accounts) + 1).max(TOGETHER));
        let striker = if facts.is_known {
            &mut self.known_at(source, victim)?.striker
        } else {
            self.stranger(source, strike.strength)?
        };
        let strike = striker.add(strike, (room as usize, facts.is_known))?;
        striker.note_host(source);
        let is_stale = striker.is_stale(facts.is_account_in_use);
        let is_one_device = is_stale || (facts.may_be_ours && striker.is_like_trunk());
        let weighing = Weighing { striker, strike, limits, facts, is_stale, is_one_device };
        let triggered = weighing.weigh(is_on);
        let outcome = Outcome {
            triggered,
            waits: triggered.is_some_and(|triggered| weighing.may_wait(triggered.rule)),
            may_be_forged: facts.is_known && weighing.may_be_forged(),
            is_stale,
            failures: striker.failures(strike.at),
            is_near: limits.minute as usize <= 4 * striker.recent().count(),
        };
        // The leader's sum blocks the whole address, so it gets only strikes that could here.
        if self.is_shared && !facts.is_known && !is_one_device && !outcome.waits {
            let is_doubtful = strike.doubt != Doubt::None && !strike.is_repeated;
            let strength = if is_doubtful { Strength::Weak } else { strike.strength };
            self.deltas.push(Rejection { source, message: strike.message, strength }, victim, strike.at);
        }
        Some(outcome)
    }

    /// Notes the user of a strike of a source with standing.
    pub(crate) fn note_user(&mut self, source: IpAddr, victim: IpAddr, user: &[u8]) {
        let Some(known) = self.known.get_mut(&(Subject::of(source), Subject::of(victim))) else { return };
        let user = Text::new(user.get(..NAMED.1).unwrap_or(user));
        known.users.retain(|other| *other != user);
        if NAMED.0 <= known.users.len() {
            known.users.remove(0);
        }
        known.users.push(user);
    }

    /// The last users that a source with standing has tried, as a list.
    pub(crate) fn users(&self, source: IpAddr, victim: IpAddr) -> Text {
        let known = self.known.get(&(Subject::of(source), Subject::of(victim)));
        let users: Vec<&[u8]> = known.iter().flat_map(|known| &known.users).map(Text::as_bytes).collect();
        Text::new(&users.join(&b", "[..]))
    }

    /// Clears strikes as [`Striker::clear`] does. Returns whether there were any.
    pub(crate) fn clear(
        &mut self,
        (source, victim): (IpAddr, IpAddr),
        request: (u32, u32),
        is_registered: bool,
    ) -> bool {
        let mut is_cleared = false;
        let (subject, pair) = (Subject::of(source), (Subject::of(source), Subject::of(victim)));
        for table in [&mut self.proven, &mut self.unproven] {
            let Some(striker) = table.get_mut(&subject) else { continue };
            is_cleared |= striker.clear(request, is_registered);
            if striker.is_empty() {
                table.remove(&subject);
            }
        }
        if let Some(Known { striker, .. }) = self.known.get_mut(&pair) {
            is_cleared |= striker.clear(request, is_registered);
            if striker.is_empty() {
                self.known.remove(&pair);
            }
        }
        is_cleared
    }

    /// Forgets an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        let subject = Subject::of(address);
        self.proven.remove(&subject);
        self.unproven.remove(&subject);
        let pairs: Vec<_> = self.known.keys().filter(|(source, _)| *source == subject).collect();
        for pair in pairs {
            self.known.remove(&pair);
        }
        self.deltas.forget(address);
    }

    /// New strikes of strangers since the last call, each with its victim.
    pub(crate) fn drain(&mut self, now: Timestamp) -> Vec<(Rejection, IpAddr)> {
        self.deltas.drain(now)
    }

    /// Number of sources with strikes.
    pub(crate) fn sources(&self) -> usize {
        self.proven.len() + self.unproven.len() + self.known.len()
    }

    /// Fill levels: strangers with proven strikes and without, sources with standing, and strikes
    /// that wait to be sent.
    pub(crate) fn fill(&self) -> [Fill; 4] {
        [self.proven.fill(), self.unproven.fill(), self.known.fill(), self.deltas.fill()]
    }

    /// Sources evicted by newer ones.
    pub(crate) const fn evicted(&self) -> u64 {
        self.proven.evicted() + self.unproven.evicted() + self.known.evicted()
    }

    /// Strikes that were dropped before they were sent.
    pub(crate) const fn unreported(&self) -> u64 {
        self.deltas.dropped()
    }

    /// Returns the entry of a stranger, new if need be. The first proven strike moves it to the
    /// proven sources.
    fn stranger(&mut self, source: IpAddr, strength: Strength) -> Option<&mut Striker> {
        let subject = Subject::of(source);
        if self.proven.get(&subject).is_some() {
            return self.proven.entry(subject);
        }
        if strength != Strength::Proven {
            return self.unproven.entry(subject);
        }
        let striker = self.unproven.remove(&subject).unwrap_or_default();
        self.proven.insert(subject, striker);
        self.proven.get_mut(&subject)
    }

    /// Returns the entry of a source with standing. A new one starts with the strikes that the
    /// source got as a stranger.
    fn known_at(&mut self, source: IpAddr, victim: IpAddr) -> Option<&mut Known> {
        let pair = (Subject::of(source), Subject::of(victim));
        if self.known.get(&pair).is_none() {
            let striker = self.proven.get(&pair.0).cloned().unwrap_or_default();
            self.known.insert(pair, Known { striker, users: Vec::new() });
        }
        self.known.entry(pair)
    }
}

impl Limits {
    fn of(policy: &Policy) -> Self {
        Self {
            minute: policy.bad_registrations_per_minute.clamp(1, MAX_LIMIT),
            hour: policy.limits.slow.count.max(1),
            day: policy.limits.very_slow.count.max(1),
            account_tries: policy.limits.account_tries.clamp(1, MAX_LIMIT),
            factor: policy.limits.protected_factor.clamp(1, MAX_LIMIT),
        }
    }

    /// The factor on the limits of an address with so many working accounts.
    fn factor_for(&self, accounts: u8) -> u32 {
        match accounts {
            0 => 1,
            CROWD.. => self.factor,
            accounts => self.factor * u32::from(accounts),
        }
    }
}

/// The strikes of a source after a new one, against its budget.
struct Weighing<'a> {
    striker: &'a Striker,
    strike: Strike,
    limits: Limits,
    facts: SourceFacts,
    is_stale: bool,
    /// All strikes seem to come from one device with a wrong password.
    is_one_device: bool,
}

impl Weighing<'_> {
    /// The rule with the hardest consequence; of equal ones, the first.
    fn weigh(&self, is_on: impl Fn(Rule) -> bool) -> Option<Triggered> {
        let Limits { minute, hour, day, .. } = self.limits;
        // One account in use that fails all day long is a phone with an old password.
        let is_guessing = self.striker.has_several_accounts() || !self.facts.is_account_in_use;
        let rules = [
            (Rule::BadRegistrations, Span::Minute, minute),
            (Rule::SlowGuessing, Span::Hour, hour),
            (Rule::VerySlowGuessing, Span::Day, day),
        ];
        let rules =
            rules.into_iter().filter(|(rule, span, _)| is_on(*rule) && (*span != Span::Day || is_guessing));
        if self.facts.is_known {
            let cost = |triggered: &Triggered| match triggered.scope {
                _ if triggered.most == Sanction::Observe => (0, triggered.evidence),
                Scope::AddressPort(_) | Scope::PortAtSystem(_) => (1, triggered.evidence),
                Scope::Address | Scope::Prefix(_) | Scope::AroundPhones => (2, triggered.evidence),
            };
            return rules.filter_map(|rule| self.weigh_known(rule)).rev().max_by_key(cost);
        }
        let mut triggered = rules.filter_map(|rule| self.weigh_stranger(rule)).peekable();
        let attacked = || is_on(Rule::AccountUnderAttack).then(|| self.weigh_attacked()).flatten();
        triggered
            .next_if(|first| first.rule == Rule::BadRegistrations)
            .or_else(attacked)
            .or_else(|| triggered.next())
    }

    fn weigh_stranger(&self, (rule, span, limit): (Rule, Span, u32)) -> Option<Triggered> {
        let Self { striker, strike, .. } = *self;
        let sum = if span == Span::Minute { striker.sum_of(|_| true) } else { striker.sum(span, strike.at) };
        let of_port = self.is_one_device.then(|| striker.sum_at(strike.port, span, strike.at));
        let of_port = of_port.filter(|of_port| sum.all() <= of_port.all());
        let (is_port, sum) = (of_port.is_some(), of_port.unwrap_or(sum));
        // Phones do not try one account after the other, so half as many accounts are enough.
        let names = limit.div_ceil(2).clamp(2, NAMES as u32);
        let limit = if span == Span::Hour && names <= striker.names() { names } else { limit };
        Some(Triggered {
            rule,
            evidence: evidence(sum, limit)?,
            count: sum.all(),
            scope: if is_port { Scope::AddressPort(strike.port) } else { striker.whole() },
            most: if self.is_stale && !is_port { Sanction::SoftBlock } else { Sanction::Permanent },
        })
    }

    /// A stranger has few tries at an account that many others have failed with.
    fn weigh_attacked(&self) -> Option<Triggered> {
        let sum = self.striker.sum_of(|other| other.account == self.strike.account);
        let limit = self.limits.account_tries.min(self.limits.minute);
        let evidence = evidence(sum, limit).filter(|_| self.facts.is_account_attacked)?;
        let (scope, most) = (self.striker.whole(), Sanction::Permanent);
        Some(Triggered { rule: Rule::AccountUnderAttack, evidence, count: sum.all(), scope, most })
    }

    fn weigh_known(&self, (rule, span, limit): (Rule, Span, u32)) -> Option<Triggered> {
        let Self { striker, strike, limits, facts, .. } = *self;
        let (all, of_port) = (striker.sum(span, strike.at), striker.sum_at(strike.port, span, strike.at));
        let budget = limit.saturating_mul(limits.factor_for(facts.accounts));
        let is_used_up = budget <= all.proven().max(of_port.proven());
        let may_drop = is_used_up && facts.accounts < CROWD;
        let is_port_due = limit <= of_port.proven();
        let proven = |sum: Sum, scope, most| Triggered {
            rule,
            evidence: Evidence::Proven,
            count: sum.proven(),
            scope,
            most,
        };
        if may_drop && of_port.proven() < all.proven() {
            let most = if self.is_stale { Sanction::SoftBlock } else { Sanction::Permanent };
            Some(proven(all, striker.whole(), most))
        } else if may_drop || (is_port_due && !facts.is_port_shared) {
            Some(proven(of_port, Scope::AddressPort(strike.port), Sanction::Permanent))
        } else if is_used_up || is_port_due {
            Some(proven(
                if is_used_up && !is_port_due { all } else { of_port },
                Scope::Address,
                Sanction::Observe,
            ))
        } else {
            let count = all.all().max(of_port.all());
            let unproven = Triggered {
                evidence: Evidence::Unproven,
                count,
                ..proven(all, Scope::Address, Sanction::Observe)
            };
            let forgeable = (all.all() - all.proven()).max(of_port.all() - of_port.proven());
            let budget_of = |accounts| limit.saturating_mul(limits.factor_for(accounts));
            // Proven and unproven guesses share the budget, or mixing them would double it.
            let is_due =
                budget_of(facts.accounts.min(1)) <= forgeable || budget_of(facts.accounts.max(1)) <= count;
            is_due.then_some(unproven)
        }
    }

    fn may_be_forged(&self) -> bool {
        let sum = self.striker.sum_of(|_| true);
        self.limits.minute <= sum.all() - sum.proven()
    }

    /// Whether the strikes may be those of phones that start together: the first of each of many
    /// accounts. A stranger gets one password more than the limit that way.
    fn may_wait(&self, rule: Rule) -> bool {
        let (limit, strikes) = (self.limits.minute as usize, self.striker.recent());
        let (all, steps) = (strikes.clone().count(), strikes.filter(|strike| strike.is_step()).count());
        rule == Rule::BadRegistrations
            && self.striker.are_first()
            && (usize::from(CROWD)..limit * TOGETHER as usize).contains(&all)
            && (self.facts.is_known || all - steps <= limit)
    }
}

/// The evidence with which a stranger's strikes reach a limit. For proof, proven strikes must
/// nearly reach it and be at least half of all. Otherwise a forger could convict an address with
/// unproven or a few replayed ones. Tools often invent the nonce of their first guesses, so three
/// strikes of ten may be unproven.
fn evidence(sum: Sum, limit: u32) -> Option<Evidence> {
    let is_proven =
        limit.saturating_mul(7) <= sum.proven().saturating_mul(10) && sum.all() <= sum.proven() * 2;
    (limit <= sum.all()).then_some(if is_proven { Evidence::Proven } else { Evidence::Unproven })
}

#[cfg(test)]
#[path = "bad_registrations_tests.rs"]
mod tests;
