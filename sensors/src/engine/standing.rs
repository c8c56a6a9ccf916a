//! Mitigating circumstances of a charge. The source may be one of our own systems, a business
//! partner, or an address that honest phones share. Its offences then cost less, or nothing.

use std::net::IpAddr;

use log_format::event::{Evidence, NoteKind, NoteObserved, Rule, Sanction, Scope, Text};
use log_format::time::Timestamp;

use super::charge::Charge;
use super::{Engine, Seen, Sighting};
use crate::detect::Subject;
use crate::detect::protected::Sharing;
use crate::observation::{Finding, Note};
use crate::transaction::Path;

/// What follows from a charge.
pub(super) enum Consequence {
    /// A verdict about this part of the source, limited by the evidence.
    Verdict(Scope),
    /// Only a note.
    Note(NoteKind),
    /// Nothing, because another rule reports the attack.
    Nothing,
}

impl Engine {
    /// Decides what follows from a charge.
    pub(super) fn consequence(
        &self,
        (path, source_port): (Path, u16),
        charge: &Charge,
        seen: Seen,
    ) -> Consequence {
        let is_unproven = charge.evidence == Evidence::Unproven;
        if self.setting.is_allowed(path.source) {
            // The allowlist takes effect later: the verdict is recorded without a sanction.
            return Consequence::Verdict(charge.scope);
        }
        if self.is_own_system(path.source) {
            return Consequence::Note(NoteKind::RuleObserved);
        }
        let may_hurt = charge.most > Sanction::Shape;
        if is_unproven && may_hurt && self.has_business(path, seen) {
            return Consequence::Note(NoteKind::SpoofSuspected);
        }
        if self.is_partner(path, seen.now) && !charge.guesses_at_many {
            return Consequence::Note(NoteKind::RuleObserved);
        }
        if is_unproven && may_hurt && self.targets.is_flooded(path.victim, seen.now) {
            return Consequence::Nothing;
        }
        let neighbours = self.protected.neighbours((path.source, source_port), path.victim, seen.now);
        match neighbours.against(charge.failures) {
            Sharing::Port if may_hurt => Consequence::Note(NoteKind::RuleObserved),
            Sharing::Address if charge.scope == Scope::Address && may_hurt => {
                Consequence::Verdict(Scope::AddressPort(source_port))
            }
            Sharing::Nothing | Sharing::Address | Sharing::Port => Consequence::Verdict(charge.scope),
        }
    }

    /// Whether the source sends only OPTIONS, at a steady pace.
    pub(super) fn is_monitoring(&mut self, source: IpAddr) -> bool {
        self.setting.policy.limits.spares_monitoring
            && self.sources.get(source).is_some_and(|source| source.is_monitoring())
    }

    /// Whether this is the address of one of our own telephone systems.
    pub(super) fn is_own_system(&self, address: IpAddr) -> bool {
        self.setting.is_protected(address) || self.visibility.is_system(address)
    }

    /// Whether the victim has business with the source: it registers there, calls it, or sends it
    /// OPTIONS.
    pub(super) fn is_partner(&self, path: Path, now: Timestamp) -> bool {
        let (system, address) = (path.victim, path.source);
        // Counters hold only the /64 of an IPv6 address, which source and victim may share.
        let are_apart = Subject::of(system) != Subject::of(address);
        let is_known =
            || self.partners.has(system, address, now) || self.protected.knows(system, address, now);
        // A system also calls its phones. Their registrations decide what they may do.
        let is_phone = || self.protected.has(address, system, now);
        (are_apart && is_known() || self.setting.is_partner(address)) && !is_phone()
    }

    /// Notes a request outside a dialog to an address that is not known as one of our systems. If a
    /// telephone system sent it, the receiver may become a partner. A new source may be such a
    /// system.
    pub(super) fn note_partner(&mut self, (path, is_new): (Path, bool), seen: Seen) {
        let may_be_system =
            is_new || self.visibility.has_responded(path.source) || self.setting.is_protected(path.source);
        if may_be_system && !seen.is_tunnelled && !self.setting.is_protected(path.victim) {
            self.partners.asked(path.source, path.victim, seen.now);
        }
    }

    /// Reports a new business partner to the cluster and exempts it from country blocks.
    #[cold]
    pub(super) fn report_partner(&mut self, sighting: &Sighting<'_, '_>, findings: &mut Vec<Finding>) {
        let Sighting { message, path, seen, .. } = *sighting;
        if self.is_own_system(path.victim) {
            return;
        }
        self.protected.report_address(path.victim);
        // A system also sends OPTIONS to its phones. They are known by their registrations.
        let is_phone = self.protected.has(path.victim, path.source, seen.now);
        if is_phone || !self.is_own_system(path.source) {
            return;
        }
        self.partners.reported(path.source, path.victim, seen.now);
        if !self.reports.note(Subject::of(path.victim), 0, NoteKind::BusinessPartner as u8, seen.now) {
            return;
        }
        self.statistics.notes += 1;
        let method = message.cseq().map_or(&[][..], |cseq| cseq.method);
        findings.push(Finding::Note(Note {
            observed: NoteObserved {
                kind: NoteKind::BusinessPartner,
                source: path.victim,
                source_port: path.victim_port,
                victim: path.source,
                victim_port: sighting.source_port,
                attack: super::kind_of(method),
                rule: None,
                account: Text::default(),
                user_agent: Text::default(),
                count: 1,
                line: Text::default(),
            },
            packet: seen.packet,
            at: seen.at,
        }));
    }

    /// Reports once an hour that many sources attack a system. No source is blocked for this alone.
    #[cold]
    pub(super) fn alarm(
        &mut self,
        place: (Path, u16),
        charge: &Charge,
        seen: Seen,
        findings: &mut Vec<Finding>,
    ) {
        if self.setting.policy.is_on_for(charge.rule, place.0.victim) {
            let about = (NoteKind::TargetUnderAttack, charge.rule as u64);
            self.note(place, about, (charge, seen), findings);
        }
    }

    /// Counts a new source for the flood rule.
    #[cold]
    pub(super) fn new_source(
        &mut self,
        sighting: &Sighting<'_, '_>,
        attack: log_format::event::AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { path, seen, .. } = *sighting;
        let limit = self.setting.policy.limits.flood;
        if let Some(count) = self.targets.new_source(path.victim, limit, seen.now) {
            let charge = Charge::new(Rule::Flood, attack, false, count).quoting(sighting);
            self.alarm((path, sighting.source_port), &charge, seen, findings);
        }
    }
}
