//! Counts rejected passwords by source, and weighs them against the [budgets](super::budgets).
//!
//! A success clears the failed authentications of its own account only. Sources with a proven
//! address have their own table, which forged addresses cannot fill.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{Evidence, Rule, Sanction, Scope, Text};
use log_format::time::Timestamp;

use super::auth_failures::{AuthFailure, FailingSource, Pace, Span};
use super::budgets::{ALL_FAILURES, BudgetCheck, Limits, MAX_LIMIT, SourceFacts, Triggered};
use super::crowds::CROWD_LIMIT_FACTOR;
use super::deltas::{PendingRejections, Rejection};
use super::meter::SlidingCount;
use super::office::PortUsage;
use super::{Ambiguity, Strength, Subject};
use crate::keyed::Key;
use crate::packet::AddressPair;
use crate::policy::{Policy, SystemRules};
use crate::table::{Fill, Table};

/// Maximum number of unknown sources with proven failed authentications, which cannot be forged.
const PROVEN_CAPACITY: usize = 16_384;
/// Maximum number of unknown sources with unproven failed authentications only. Forged addresses
/// fill this table and no other.
const UNPROVEN_CAPACITY: usize = 8_192;
/// Maximum number of pairs of a known source and its victim.
const KNOWN_CAPACITY: usize = 4_096;
/// Maximum number of IPv6 networks with proven failed authentications.
const NETWORK_CAPACITY: usize = 16_384;
/// The IPv6 networks that have a budget: their prefix length, and their budget as a multiple of an
/// unknown source's.
const NETWORKS: [(u8, u32); 2] = [(56, 3), (48, 10)];
/// The maximum number of accounts in a report, and the maximum length of each in bytes.
const REPORTED_USER_LIMITS: (usize, usize) = (8, 28);

/// The rules and their counters.
pub(crate) struct BadRegistrations {
    limits: Limits,
    proven: Table<Subject, FailingSource>,
    unproven: Table<Subject, FailingSource>,
    /// The failures of known sources. The key is the source, the victim, and whether several
    /// accounts share the port.
    known: Table<(Subject, Subject, bool), KnownSourceFailures>,
    networks: Table<(Subject, u8), [SlidingCount; 3]>,
    deltas: PendingRejections,
    /// The limit of the system selected by [`Self::use_rules_of`], if that system has its own.
    own_limit: Option<u32>,
    /// Whether failures at the selected system count towards the cluster's sum over all hosts.
    counts_for_cluster: bool,
}

/// The failed authentications of a known source at one victim.
#[derive(Default)]
struct KnownSourceFailures {
    failing_source: FailingSource,
    /// The users of the last failures, the newest last.
    users: Vec<Text>,
}

/// Result of a failed authentication.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Outcome {
    pub(crate) triggered: Option<Triggered>,
    /// The ports of the other stale devices that have used up an unknown source's budget.
    pub(crate) other_ports: BTreeSet<u16>,
    /// The failure was not already counted on the other side of an address translation.
    pub(crate) is_new: bool,
    /// The failed authentications may be those of phones that start together, so the verdict should
    /// wait for a success from the same source.
    pub(crate) awaits_success: bool,
    /// A known source has as many unproven failed authentications as an unknown source may have.
    pub(crate) may_be_forged: bool,
    /// The account is a stale device.
    pub(crate) is_stale: bool,
    /// Rejected passwords of the source within a day.
    pub(crate) failures_in_day: u32,
    /// No account has failed twice within the minute.
    pub(crate) has_only_first_failures: bool,
    /// The source has used a quarter of its per-minute budget.
    pub(crate) is_near_limit: bool,
}

impl BadRegistrations {
    pub(crate) fn new(policy: &Policy, key: Key) -> Self {
        Self {
            limits: Limits::of(policy),
            proven: Table::new(PROVEN_CAPACITY, key),
            unproven: Table::new(UNPROVEN_CAPACITY, key),
            known: Table::new(KNOWN_CAPACITY, key),
            networks: Table::new(NETWORK_CAPACITY, key),
            deltas: PendingRejections::default(),
            own_limit: None,
            counts_for_cluster: true,
        }
    }

    pub(crate) fn set_policy(&mut self, policy: &Policy) {
        self.limits = Limits::of(policy);
    }

    /// Selects the rules of the system at which the next failure happens. The cluster sums failures
    /// by its own limit, so those at a system with other rules stay on this host.
    pub(crate) fn use_rules_of(&mut self, system: Option<&SystemRules>) {
        self.own_limit = system
            .and_then(|rules| rules.bad_registrations_per_minute)
            .map(|limit| limit.clamp(1, MAX_LIMIT));
        let has_mode = system.is_some_and(|rules| {
            rules
                .modes
                .iter()
                .any(|(rule, _)| *rule == Rule::BadRegistrations)
        });
        self.counts_for_cluster = self.own_limit.is_none() && !has_mode;
    }

    /// Counts a failed authentication of a source at a victim.
    pub(crate) fn record_auth_failure(
        &mut self,
        addresses: AddressPair,
        auth_failure: AuthFailure,
        facts: SourceFacts,
        is_rule_on: impl Fn(Rule) -> bool,
    ) -> Option<Outcome> {
        let (source, victim) = addresses;
        let limits = Limits {
            minute: self.own_limit.unwrap_or(self.limits.minute),
            ..self.limits
        };
        let capacity = limits.minute.saturating_mul(
            if facts.is_known { limits.factor + 1 } else { 0 }.max(CROWD_LIMIT_FACTOR),
        );
        let failing_source = if facts.is_known {
            &mut self.known_source_entry(addresses, facts)?.failing_source
        } else {
            self.unknown_source_entry(source, auth_failure.strength)?
        };
        let added = failing_source.add(auth_failure, capacity as usize, facts.is_known);
        let auth_failure = added.unwrap_or(auth_failure);
        let is_new = added.is_some();
        failing_source.record_ipv6_address(source);
        if is_new && facts.may_have_valid_nonce {
            failing_source.count_valid_nonce();
        }
        let budget_check = BudgetCheck {
            failing_source,
            auth_failure,
            limits,
            facts,
        };
        let triggered = budget_check.triggered_rule(&is_rule_on);
        let pace = failing_source.pace(auth_failure.account);
        let recent = facts.is_known.then(|| failing_source.sum_of(|_| true));
        let closes_stale_ports = !facts.is_known
            && triggered.is_some_and(|triggered| matches!(triggered.scope, Scope::AddressPort(_)));
        let others = failing_source.recent().filter(|other| {
            closes_stale_ports && other.port != auth_failure.port && !other.may_still_succeed()
        });
        let mut outcome = Outcome {
            triggered,
            other_ports: others.map(|other| other.port).collect(),
            is_new,
            awaits_success: triggered
                .is_some_and(|triggered| budget_check.should_await_success(triggered.rule)),
            may_be_forged: recent
                .is_some_and(|recent| limits.minute <= recent.all() - recent.proven()),
            is_stale: pace == Pace::Steady,
            failures_in_day: failing_source
                .sum(ALL_FAILURES, Span::Day, auth_failure.at)
                .all(),
            has_only_first_failures: failing_source
                .recent()
                .all(|auth_failure| !auth_failure.is_repeated()),
            is_near_limit: limits.minute as usize <= 4 * failing_source.recent().count(),
        };
        // The leader's sum and the budgets of networks block whole addresses, so they only get
        // failures that could block the whole address here too.
        if facts.is_known
            || !is_new
            || outcome.awaits_success
            || budget_check.are_stale_devices(Span::Minute)
        {
            return Some(outcome);
        }
        let is_doubtful = matches!(
            auth_failure.ambiguity,
            Ambiguity::Unsaid | Ambiguity::Barred
        ) || (auth_failure.ambiguity != Ambiguity::None
            && !auth_failure.is_repeated());
        let strength = if is_doubtful {
            Strength::Weak
        } else {
            auth_failure.strength
        };
        if self.counts_for_cluster {
            self.deltas.push(
                Rejection {
                    source,
                    message: auth_failure.message,
                    strength,
                },
                victim,
                auth_failure.at,
            );
        }
        if source.is_ipv6()
            && triggered.is_none()
            && auth_failure.strength == Strength::Proven
            && !auth_failure.may_precede_success()
        {
            outcome.triggered = self
                .count_for_networks(source, limits, auth_failure.at)
                .filter(|triggered| is_rule_on(triggered.rule));
        }
        Some(outcome)
    }

    /// Counts a failed authentication for the networks around its source, up to the first whose
    /// budget is used up.
    fn count_for_networks(
        &mut self,
        source: IpAddr,
        limits: Limits,
        now: Timestamp,
    ) -> Option<Triggered> {
        NETWORKS.into_iter().find_map(|(length, factor)| {
            let sums = self
                .networks
                .entry((Subject::around(source, length), length))?;
            let counts =
                sums.iter_mut()
                    .zip(limits.rules())
                    .filter_map(|(sum, (rule, span, limit))| {
                        sum.add(1, span.length(), now);
                        Some((rule, sum.sum(span.length(), now)))
                            .filter(|(_, count)| limit.saturating_mul(factor) <= *count)
                    });
            // The iterator is consumed to its end, so that every window counts the failure; the
            // first rule that is triggered wins.
            let (rule, count) = counts.reduce(|first, _| first)?;
            let scope = Scope::Prefix(length);
            let max_sanction = Sanction::Permanent;
            Some(Triggered {
                rule,
                evidence: Evidence::Proven,
                count,
                scope,
                max_sanction,
            })
        })
    }

    /// Notes the user of a failed authentication of a known source. Returns the last users that it
    /// has tried.
    pub(crate) fn record_failed_user(
        &mut self,
        ends: AddressPair,
        facts: SourceFacts,
        user: &[u8],
    ) -> &[Text] {
        let Some(KnownSourceFailures { users, .. }) = self.known_source_entry(ends, facts) else {
            return &[];
        };
        let user = Text::new(user.get(..REPORTED_USER_LIMITS.1).unwrap_or(user));
        users.retain(|other| *other != user);
        if !user.is_empty() {
            users.push(user);
        }
        users.drain(..users.len().saturating_sub(REPORTED_USER_LIMITS.0));
        users
    }

    /// Clears the failed authentications that a success of this account explains. Returns whether
    /// there were any.
    pub(crate) fn clear(
        &mut self,
        ends: AddressPair,
        account: u32,
        users: u32,
        is_registered: bool,
    ) -> bool {
        let (source, victim) = ends;
        let mut is_cleared = false;
        let subject = Subject::of(source);
        for table in [&mut self.proven, &mut self.unproven] {
            let Some(failing_source) = table.get_mut(&subject) else {
                continue;
            };
            is_cleared |= failing_source.clear_after_success(account, users, is_registered);
            if failing_source.is_empty() {
                table.remove(&subject);
            }
        }
        for pair in [false, true].map(|is_shared| (subject, Subject::of(victim), is_shared)) {
            let Some(KnownSourceFailures { failing_source, .. }) = self.known.get_mut(&pair) else {
                continue;
            };
            is_cleared |= failing_source.clear_after_success(account, users, is_registered);
            if failing_source.is_empty() {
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
        let pairs: Vec<_> = self
            .known
            .keys()
            .filter(|(source, ..)| *source == subject)
            .collect();
        for pair in pairs {
            self.known.remove(&pair);
        }
        for (length, _) in NETWORKS {
            self.networks
                .remove(&(Subject::around(address, length), length));
        }
        self.deltas.forget(address);
    }

    /// New failed authentications of unknown sources since the last call, each with its victim.
    pub(crate) fn drain(&mut self, now: Timestamp) -> Vec<(Rejection, IpAddr)> {
        self.deltas.drain_due(now)
    }

    /// Number of sources with failed authentications.
    pub(crate) fn source_count(&self) -> usize {
        self.proven.len() + self.unproven.len() + self.known.len()
    }

    /// Fill levels: unknown sources with proven failed authentications and without, known sources,
    /// and failed authentications that wait to be sent.
    pub(crate) fn fill(&self) -> [Fill; 4] {
        [
            self.proven.fill(),
            self.unproven.fill(),
            self.known.fill(),
            self.deltas.fill(),
        ]
    }

    /// Sources evicted by newer ones.
    pub(crate) const fn evicted(&self) -> u64 {
        self.proven.evicted() + self.unproven.evicted() + self.known.evicted()
    }

    /// Failed authentications that were dropped before they were sent.
    pub(crate) const fn unreported(&self) -> u64 {
        self.deltas.dropped()
    }

    /// Returns the entry of an unknown source, created if necessary. The first proven failed
    /// authentication moves it to the proven sources.
    fn unknown_source_entry(
        &mut self,
        source: IpAddr,
        strength: Strength,
    ) -> Option<&mut FailingSource> {
        let subject = Subject::of(source);
        if self.proven.get(&subject).is_some() {
            return self.proven.entry(subject);
        }
        if strength != Strength::Proven {
            return self.unproven.entry(subject);
        }
        let failing_source = self.unproven.remove(&subject).unwrap_or_default();
        self.proven.insert(subject, failing_source);
        self.proven.get_mut(&subject)
    }

    /// Returns the entry of a known source. A new one starts with a copy of the source's entry in
    /// the table of proven unknown sources, if it has one.
    fn known_source_entry(
        &mut self,
        ends: AddressPair,
        facts: SourceFacts,
    ) -> Option<&mut KnownSourceFailures> {
        let (source, victim) = ends;
        let pair = (
            Subject::of(source),
            Subject::of(victim),
            facts.neighbours.port == PortUsage::Shared,
        );
        if self.known.get(&pair).is_none() {
            let failing_source = self.proven.get(&pair.0).cloned().unwrap_or_default();
            self.known.insert(
                pair,
                KnownSourceFailures {
                    failing_source,
                    users: Vec::new(),
                },
            );
        }
        self.known.entry(pair)
    }
}

#[cfg(test)]
#[path = "bad_registrations_tests.rs"]
mod tests;
