//! Rejected passwords: against which budget they count, and what follows when it is used up.

use log_format::event::{AttackKind, Evidence, NoteKind, Rule, Sanction};

use super::charge::Charge;
use super::{Engine, Seen, Sighting};
use crate::detect::bad_registrations::{Outcome, SourceFacts, Strike, Triggered};
use crate::detect::reports::Place;
use crate::detect::targets::Level;
use crate::detect::{Attempt, Doubt, Strength, Subject, line};
use crate::keyed::Purpose;
use crate::observation::Finding;
use crate::transaction::Path;

/// Wrong passwords that an account's owner may need away from home while others guess at the same
/// system.
const TRIES_OF_OWNERS: u32 = 4;
/// The longest name of an extension. Carriers name their accounts by a whole number, or the like.
const EXTENSION: usize = 6;

impl Engine {
    /// Counts a rejected password. The message is the response, or the request if none is seen.
    #[inline(never)]
    pub(super) fn strike(
        &mut self,
        sighting: &Sighting<'_, '_>,
        attempt: &Attempt,
        (strength, doubt): (Strength, Doubt),
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, seen, .. } = *sighting;
        let (subject, place) = (Subject::of(path.source), (path, attempt.source_port));
        let mut facts = self.facts(sighting, attempt);
        // A phone has no need to guess its own password. Behind a proxy, others may guess it.
        let is_working = doubt != Doubt::None
            && self.protected.works((path.source, attempt.source_port), path.victim, attempt.name, seen.now);
        if is_working && !facts.is_port_shared {
            return;
        }
        let strength = if is_working { Strength::Weak } else { strength };
        let is_certain = strength == Strength::Proven && matches!(doubt, Doubt::None | Doubt::Call);
        let sources = self.setting.policy.limits.account_sources;
        if is_certain && self.accounts.rejected(attempt.account, subject, sources, seen.now) {
            let charge = self.charge_of(attempt, Rule::AccountUnderAttack, sighting);
            self.note(place, (NoteKind::AccountUnderAttack, attempt.account), (&charge, seen), findings);
        }
        facts.is_account_attacked = self.accounts.is_under_attack(attempt.account, sources, seen.now);
        let request = self.key.hash(Purpose::Attempt).long(attempt.fingerprint);
        let request = request.bytes(message.branch().unwrap_or_default());
        let strike = Strike {
            at: seen.now,
            account: attempt.account as u32,
            users: attempt.users,
            message: request.number(message.cseq().map_or(0, |cseq| cseq.number)).finish() as u32,
            name: attempt.name.user as u16,
            port: attempt.source_port,
            strength,
            doubt,
            is_connected: attempt.is_proven,
            is_own: self.accounts.is_of(attempt.account, subject, seen.now),
            is_repeated: false,
        };
        let policy = &self.setting.policy;
        let is_on = |rule| policy.is_on_for(rule, path.victim);
        self.bad_registrations.aim_at(policy.systems.get(&path.victim));
        let Some(outcome) = self.bad_registrations.strike((path.source, path.victim), (strike, facts), is_on)
        else {
            return;
        };
        self.statistics.strikes += 1;
        self.has_suspect |= outcome.is_near;
        if facts.is_known {
            self.bad_registrations.note_user(path.source, path.victim, owner_of(sighting, attempt).user);
        }
        let is_strangers = is_certain && !facts.is_known && !strike.is_own;
        self.act_on(sighting, (attempt, facts), (outcome, is_strangers), findings);
    }

    /// Reports what a strike has led to. `is_strangers`: it counts for distributed guessing.
    fn act_on(
        &mut self,
        sighting: &Sighting<'_, '_>,
        (attempt, facts): (&Attempt, SourceFacts),
        (outcome, is_strangers): (Outcome, bool),
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { path, seen, .. } = *sighting;
        let place = (path, attempt.source_port);
        if outcome.is_stale {
            let charge = self.charge_of(attempt, Rule::SlowGuessing, sighting);
            self.note(place, (NoteKind::StaleCredential, attempt.account), (&charge, seen), findings);
        }
        if outcome.may_be_forged {
            let charge = self.charge_of(attempt, Rule::BadRegistrations, sighting);
            self.note(place, (NoteKind::SpoofSuspected, charge.rule as u64), (&charge, seen), findings);
        }
        // In a flood most senders are forged, and each gets the budget of a day.
        let is_in_flood = self.targets.is_flooded(path.victim, seen.now)
            && outcome.failures < self.setting.policy.limits.very_slow.count;
        match outcome.triggered {
            Some(triggered) if is_in_flood && triggered.evidence == Evidence::Unproven => {}
            Some(triggered) if !self.is_news(path, triggered, seen) => {}
            Some(triggered) => {
                let charge = self.charge_for(triggered, attempt, sighting);
                if outcome.waits {
                    self.await_success(place, (charge, facts.accounts), seen, findings);
                } else {
                    let seen = self.stop_waiting(path, seen);
                    self.charge(place, charge, seen, findings);
                }
            }
            None if is_strangers => {
                self.strangers_failed(
                    sighting,
                    (attempt, facts.is_account_in_use),
                    outcome.failures,
                    findings,
                );
            }
            None => {}
        }
    }

    /// The standing of an attempt's source, and what is known of its account.
    fn facts(&self, sighting: &Sighting<'_, '_>, attempt: &Attempt) -> SourceFacts {
        let Sighting { path, seen, .. } = *sighting;
        let neighbours = self.protected.neighbours((path.source, attempt.source_port), path.victim, seen.now);
        let is_partner = self.is_partner(path, seen.now);
        SourceFacts {
            is_known: is_partner || self.protected.knows(path.source, path.victim, seen.now),
            accounts: neighbours.accounts.max(is_partner.into()),
            is_port_shared: neighbours.share_port || is_partner,
            is_account_attacked: false,
            is_account_in_use: self.accounts.is_in_use(attempt.account, seen.now),
            may_be_ours: self.setting.sip.has(attempt.source_port)
                && EXTENSION < owner_of(sighting, attempt).user.len()
                && self.visibility.has_one_client(path.victim)
                && !self.setting.is_protected(path.victim),
        }
    }

    /// Whether a verdict may be new. Further guesses of a reported attack must not cost a
    /// quotation.
    fn is_news(&self, path: Path, triggered: Triggered, seen: Seen) -> bool {
        let Triggered { rule, evidence, scope, most, count: _ } = triggered;
        let place = Place::of(scope, most == Sanction::Observe || self.is_excused(path));
        self.reports.is_news((Subject::of(path.source), place), rule, evidence, seen.now)
    }

    fn charge_for(&self, triggered: Triggered, attempt: &Attempt, sighting: &Sighting<'_, '_>) -> Charge {
        let Triggered { rule, evidence, count, scope, most } = triggered;
        let mut charge = self.charge_of(attempt, rule, sighting);
        if most == Sanction::Observe {
            charge.account = self.bad_registrations.users(sighting.path.source, sighting.path.victim);
        }
        Charge { evidence, count, scope, most, is_over_budget: true, ..charge }
    }

    /// An unknown source was rejected. If more of them fail than usual, each has only one try.
    fn strangers_failed(
        &mut self,
        sighting: &Sighting<'_, '_>,
        (attempt, is_in_use): (&Attempt, bool),
        failures: u32,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { path, seen, .. } = *sighting;
        let limit = self.setting.policy.limits.strangers;
        let Level::Raised { sources, is_news } =
            self.targets.failed(path.source, path.victim, limit, seen.now)
        else {
            return;
        };
        let place = (path, attempt.source_port);
        if is_news {
            let charge = self.charge_of(attempt, Rule::DistributedGuessing, sighting);
            self.alarm(place, &Charge { count: sources, ..charge }, seen, findings);
        }
        let tries = if is_in_use { TRIES_OF_OWNERS } else { 1 };
        if tries < failures && self.setting.policy.is_on_for(Rule::DistributedGuessing, path.victim) {
            let charge = self.charge_of(attempt, Rule::DistributedGuessing, sighting);
            let charge = Charge { evidence: Evidence::Proven, count: sources, ..charge };
            self.charge(place, charge, seen, findings);
        }
    }

    /// A charge for an earlier attempt.
    fn charge_of(&self, attempt: &Attempt, rule: Rule, sighting: &Sighting<'_, '_>) -> Charge {
        Charge {
            agent: self.agents.name(attempt.agent),
            account: line::account(owner_of(sighting, attempt)),
            ..Charge::new(rule, attempt.kind, false, 1).quoting(sighting)
        }
    }
}

/// The address whose password was tried: To in a REGISTER, From in any other request.
fn owner_of<'b>(sighting: &Sighting<'_, 'b>, attempt: &Attempt) -> sip::Uri<'b> {
    let owner =
        if attempt.kind == AttackKind::Register { sighting.message.to() } else { sighting.message.from() };
    owner.map(|owner| owner.parts()).unwrap_or_default()
}
