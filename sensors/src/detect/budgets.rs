//! The budgets of wrong passwords for a minute, an hour and a day, and what follows when one is
//! used up.
//!
//! | source | budget | what is dropped then |
//! |---|---|---|
//! | an unknown source, at all systems together | the limit | the address; of stale devices, their ports |
//! | one port of a known source | the limit | the port |
//! | all its ports | limit x factor | the port; after a minute's, all at which nothing works |
//! | a port that several accounts share | the limit | nothing: the attack is reported |
//!
//! Unproven failed authentications never drop a known source, because anybody can forge them.

use std::num::NonZeroU16;

use log_format::event::{Evidence, Rule, Sanction, Scope};

use super::auth_failures::{
    AuthFailure, FailingSource, FailureSum, MAX_DISTINCT_ACCOUNTS, Pace, Span,
};
use super::office::PortUsage;
use super::protected::Neighbours;
use super::{Ambiguity, Strength};
use crate::policy::Policy;

/// The upper bound on the configured limit per minute, on the tries at an attacked account, and on
/// the factor for known sources.
pub(super) const MAX_LIMIT: u32 = 1_000;
/// The factor on the budget of a source whose address is proven, but which cannot be distinguished
/// from a guesser yet.
pub(crate) const LENIENCE_FACTOR: u32 = 2;
/// Once the shared budget is used up, this many accounts may still begin to fail at the port of a
/// working phone, besides its second line.
const FEW_NEW_ACCOUNTS: usize = 7;
/// Selects the failures of every port and account.
pub(super) const ALL_FAILURES: (Option<u16>, Pace) = (None, Pace::Steady);

#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) minute: u32,
    pub(super) hour: u32,
    pub(super) day: u32,
    pub(super) account_tries: u32,
    /// The factor on the limits of a known source.
    pub(super) factor: u32,
}

impl Limits {
    pub(super) fn of(policy: &Policy) -> Self {
        Self {
            minute: policy.bad_registrations_per_minute.clamp(1, MAX_LIMIT),
            hour: policy.limits.slow.count.max(1),
            day: policy.limits.very_slow.count.max(1),
            account_tries: policy.limits.account_tries.clamp(1, MAX_LIMIT),
            factor: policy.limits.protected_factor.clamp(1, MAX_LIMIT),
        }
    }

    /// The hourly limit on different failing accounts. It is half the limit on failed
    /// authentications, because phones do not try one account after another.
    pub(super) fn max_accounts_per_hour(self) -> u32 {
        self.hour.div_ceil(2).clamp(2, MAX_DISTINCT_ACCOUNTS as u32)
    }

    pub(super) const fn rules(self) -> [(Rule, Span, u32); 3] {
        [
            (Rule::BadRegistrations, Span::Minute, self.minute),
            (Rule::SlowGuessing, Span::Hour, self.hour),
            (Rule::VerySlowGuessing, Span::Day, self.day),
        ]
    }
}

/// Facts about the source and the account besides the failed authentications.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SourceFacts {
    /// The source is known at this victim.
    pub(crate) is_known: bool,
    /// The source is known only from answered calls, which anybody can make. That raises no budget.
    pub(crate) is_only_caller: bool,
    pub(crate) neighbours: Neighbours,
    /// Many sources are rejected with this account.
    pub(crate) is_account_attacked: bool,
    /// The failed authentication came from a SIP port with the name of a trunk, and the victim
    /// serves no other source: this may be one of our systems, and the victim its carrier.
    pub(crate) may_be_own_system: bool,
    /// The failed authentication came from a SIP port, as those of a gateway do.
    pub(crate) is_from_sip_port: bool,
    pub(crate) is_registration: bool,
    /// The sensor has seen no phone work at the victim yet.
    pub(crate) is_system_new: bool,
    /// The victim would have marked its challenge as stale if only the nonce had been wrong.
    pub(crate) checks_old_nonces: bool,
    /// The victim may have accepted the nonce, and so checked the password.
    pub(crate) may_have_valid_nonce: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Triggered {
    pub(crate) rule: Rule,
    pub(crate) evidence: Evidence,
    /// Failed authentications within the rule's window.
    pub(crate) count: u32,
    pub(crate) scope: Scope,
    /// The highest permitted sanction. It is only a report where a drop would hit working phones.
    pub(crate) max_sanction: Sanction,
}

/// Compares the failures of a source with its budget, after a new one was added.
pub(super) struct BudgetCheck<'a> {
    pub(super) failing_source: &'a FailingSource,
    pub(super) auth_failure: AuthFailure,
    pub(super) limits: Limits,
    pub(super) facts: SourceFacts,
}

impl BudgetCheck<'_> {
    /// Returns the triggered rule with the most severe consequence; in a tie, the first one.
    pub(super) fn triggered_rule(&self, is_on: impl Fn(Rule) -> bool) -> Option<Triggered> {
        // One account in use that fails all day long is a phone with an old password.
        let is_guessing =
            self.failing_source.has_several_accounts() || !self.auth_failure.is_in_use;
        let rules = self.limits.rules().into_iter();
        let rules =
            rules.filter(|(rule, span, _)| is_on(*rule) && (*span != Span::Day || is_guessing));
        if self.facts.is_known {
            let severity = |triggered: &Triggered| {
                (
                    triggered.max_sanction,
                    !matches!(triggered.scope, Scope::AddressPort(_)),
                    triggered.evidence,
                )
            };
            return rules
                .filter_map(|(rule, span, limit)| self.check_known_source(rule, span, limit))
                .rev()
                .max_by_key(severity);
        }
        let mut triggered = rules
            .filter_map(|(rule, span, limit)| self.check_unknown_source(rule, span, limit))
            .peekable();
        let attacked = || {
            if is_on(Rule::AccountUnderAttack) {
                self.check_attacked_account()
            } else {
                None
            }
        };
        triggered
            .next_if(|first| first.rule == Rule::BadRegistrations)
            .or_else(attacked)
            .or_else(|| triggered.next())
    }

    /// Whether all failed authentications within this time seem to come from a few devices with old
    /// passwords.
    pub(super) fn are_stale_devices(&self, span: Span) -> bool {
        let paces = self
            .failing_source
            .by_account(span, self.auth_failure.at)
            .map(|tracked| tracked.pace);
        (Some(Pace::First) <= paces.clone().min() && Some(Pace::Slow) <= paces.max())
            || (self.facts.may_be_own_system && self.failing_source.is_like_trunk())
    }

    fn check_unknown_source(&self, rule: Rule, span: Span, limit: u32) -> Option<Triggered> {
        let Self {
            failing_source,
            auth_failure,
            ..
        } = *self;
        let sum = failing_source.sum(ALL_FAILURES, span, auth_failure.at);
        let max_accounts = self.limits.max_accounts_per_hour();
        let limit = if span == Span::Hour && max_accounts <= failing_source.names() {
            max_accounts
        } else {
            limit
        };
        let evidence = evidence_at_limit(sum, limit)?;
        let count = sum.all();
        let is_lenient =
            evidence == Evidence::Proven && count < limit.saturating_mul(LENIENCE_FACTOR);
        let (scope, max_sanction) = match self.are_stale_devices(span) {
            true if auth_failure.may_still_succeed() => return None,
            true if failing_source
                .by_account(span, auth_failure.at)
                .all(|tracked| tracked.port.is_some()) =>
            {
                (Scope::AddressPort(auth_failure.port), Sanction::Permanent)
            }
            // Devices that use a new connection for each try have no port to close, and the address
            // may be that of an office whose phones have yet to register.
            true if is_lenient => return None,
            true => (failing_source.whole_source_scope(), Sanction::SoftBlock),
            false
                if span == Span::Minute
                    && (auth_failure.ambiguity == Ambiguity::Unsaid || self.may_be_gateway()) =>
            {
                (failing_source.whole_source_scope(), Sanction::SoftBlock)
            }
            false => (failing_source.whole_source_scope(), Sanction::Permanent),
        };
        Some(Triggered {
            rule,
            evidence,
            count,
            scope,
            max_sanction,
        })
    }

    /// Whether the failed authentications are the first ones of many registrations at one SIP port.
    fn may_be_gateway(&self) -> bool {
        let is_first_here = |auth_failure: &AuthFailure| {
            !auth_failure.is_repeated()
                && auth_failure.port == self.auth_failure.port
                && auth_failure.ambiguity == Ambiguity::None
        };
        self.facts.is_from_sip_port && self.failing_source.recent().all(is_first_here)
    }

    /// An unknown source gets few tries at an account with which many other sources have failed.
    fn check_attacked_account(&self) -> Option<Triggered> {
        let sum = self
            .failing_source
            .sum_of(|other| other.account == self.auth_failure.account);
        let limit = self.limits.account_tries.min(self.limits.minute);
        let evidence = evidence_at_limit(sum, limit)?;
        if !self.facts.is_account_attacked {
            return None;
        }
        let scope = self.failing_source.whole_source_scope();
        let max_sanction = Sanction::Permanent;
        Some(Triggered {
            rule: Rule::AccountUnderAttack,
            evidence,
            count: sum.all(),
            scope,
            max_sanction,
        })
    }

    fn check_known_source(&self, rule: Rule, span: Span, limit: u32) -> Option<Triggered> {
        let Self {
            failing_source,
            auth_failure,
            facts,
            ..
        } = *self;
        let Neighbours {
            port, is_unsure, ..
        } = facts.neighbours;
        let is_minute = span == Span::Minute;
        // Stale devices count for the shared budget of a minute, and at ports where nothing works.
        let source_sum = failing_source.sum(
            (None, if is_minute { Pace::Steady } else { Pace::Slow }),
            span,
            auth_failure.at,
        );
        let is_idle = port == PortUsage::Idle && (is_minute || !is_unsure);
        let counted_pace = if is_idle {
            Pace::Steady
        } else {
            Pace::Guessing
        };
        let port_sum = failing_source.sum(
            (Some(auth_failure.port), counted_pace),
            span,
            auth_failure.at,
        );
        let budget = self.shared_budget(limit);
        let pace = failing_source.pace(auth_failure.account);
        let new_accounts = failing_source
            .by_account(Span::Minute, auth_failure.at)
            .filter(|tracked| tracked.pace != Pace::Steady);
        let is_crowded = || {
            new_accounts
                .filter(|tracked| tracked.port == NonZeroU16::new(auth_failure.port))
                .count()
                > FEW_NEW_ACCOUNTS
        };
        let is_guess = pace == Pace::Guessing
            || (pace != Pace::Steady && (is_idle || (is_minute && is_crowded())));
        let is_shared_budget_used_up = is_guess && budget <= source_sum.proven();
        let is_port_over_limit = limit <= port_sum.proven();
        let proven_trigger = |sum: FailureSum, scope, max_sanction| Triggered {
            rule,
            evidence: Evidence::Proven,
            count: sum.proven(),
            scope,
            max_sanction,
        };
        if auth_failure.strength != Strength::Proven
            || !(is_shared_budget_used_up || is_port_over_limit)
        {
            // Proven and unproven guesses share the budget, or mixing them would double it.
            let report = Triggered {
                evidence: Evidence::Unproven,
                count: source_sum.all(),
                ..proven_trigger(source_sum, Scope::Address, Sanction::Observe)
            };
            return (is_guess && budget <= source_sum.all()).then_some(report);
        }
        let sum = if is_port_over_limit && !is_shared_budget_used_up {
            port_sum
        } else {
            source_sum
        };
        Some(match port {
            PortUsage::Shared => proven_trigger(sum, Scope::Address, Sanction::Observe),
            PortUsage::Trunk if !is_shared_budget_used_up => {
                proven_trigger(sum, Scope::Address, Sanction::Observe)
            }
            PortUsage::Idle if is_shared_budget_used_up && is_minute && !is_unsure => {
                proven_trigger(
                    source_sum,
                    failing_source.whole_source_scope(),
                    Sanction::Permanent,
                )
            }
            PortUsage::Idle if is_unsure && !is_port_over_limit => {
                proven_trigger(source_sum, Scope::Address, Sanction::Observe)
            }
            PortUsage::Idle | PortUsage::Phone | PortUsage::Trunk => proven_trigger(
                sum,
                Scope::AddressPort(auth_failure.port),
                Sanction::Permanent,
            ),
        })
    }

    /// The budget of all ports of a known source.
    pub(super) const fn shared_budget(&self, limit: u32) -> u32 {
        if self.facts.is_only_caller {
            limit
        } else {
            limit.saturating_mul(self.limits.factor)
        }
    }
}

/// The evidence with which an unknown source's failed authentications reach a limit. It is proven
/// only if the proven failures nearly reach the limit and are at least half of all. Otherwise a
/// forger could get an address blocked with unproven failures or a few replayed ones. Tools often
/// invent the nonce of their first guesses, so three failures in ten may be unproven.
fn evidence_at_limit(sum: FailureSum, limit: u32) -> Option<Evidence> {
    let is_proven =
        limit.saturating_mul(7) <= sum.proven().saturating_mul(10) && sum.all() <= sum.proven() * 2;
    (limit <= sum.all()).then_some(if is_proven {
        Evidence::Proven
    } else {
        Evidence::Unproven
    })
}
