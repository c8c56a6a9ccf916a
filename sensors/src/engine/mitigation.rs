//! Reasons to soften a detection. The source may be one of our own systems, a business partner, or
//! an address that honest phones share. Its offences then cost less. Wrong passwords have a budget
//! instead, in [`crate::detect::bad_registrations`].

use std::net::IpAddr;

use log_format::event::{
    AttackKind, Evidence, NoteKind, NoteObserved, Rule, Sanction, Scope, Text,
};
use log_format::time::Timestamp;
use sip::Message;

use super::detection::{Detection, SourceFlow};
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::office::PortUsage;
use crate::detect::protected::{Neighbours, TRUNK_PORTS};
use crate::detect::{Subject, walks};
use crate::keyed::Purpose;
use crate::observation::{Finding, Note};
use crate::transaction::Path;

/// The outcome of a detection.
pub(super) enum Consequence {
    /// A verdict about this part of the source, limited by the evidence.
    Verdict(Scope),
    /// A note, which is a finding without a sanction.
    Note(NoteKind),
    /// Nothing, because another rule reports the attack.
    Nothing,
}

impl Engine {
    /// Decides what follows from a detection.
    pub(super) fn consequence(
        &mut self,
        path: Path,
        source_port: u16,
        detection: &Detection,
        seen: PacketContext,
    ) -> Consequence {
        let is_unproven = detection.evidence == Evidence::Unproven;
        if self.prepared.is_allowed(path.source) {
            // The allowlist takes effect later: the verdict is recorded without a sanction.
            return Consequence::Verdict(detection.scope);
        }
        if self.is_from_inside(path) {
            return Consequence::Note(NoteKind::RuleObserved);
        }
        if detection.is_over_budget {
            return Consequence::Verdict(detection.scope);
        }
        let may_hurt = detection.max_sanction > Sanction::Shape;
        if is_unproven
            && may_hurt
            && (self.has_relationship(path, seen)
                || self.may_be_forged_as_trunk(path, detection.rule, seen.now))
        {
            return Consequence::Note(NoteKind::SpoofSuspected);
        }
        if self.is_partner(path, seen.now) || self.is_carriers_call(path, detection, seen.now) {
            return Consequence::Note(NoteKind::RuleObserved);
        }
        if is_unproven && may_hurt && self.targets.is_flooded(path.victim, seen.now) {
            return Consequence::Nothing;
        }
        if !may_hurt || !self.has_relationship(path, seen) {
            Consequence::Verdict(detection.scope)
        } else if self.neighbours((path, source_port), seen).port == PortUsage::Shared {
            Consequence::Note(NoteKind::RuleObserved)
        } else {
            Consequence::Verdict(Scope::AddressPort(source_port))
        }
    }

    /// Whether forged packets may have triggered this rule in the name of a new trunk. A few are
    /// enough, so the trunk cannot wait for its third call.
    fn may_be_forged_as_trunk(&mut self, path: Path, rule: Rule, now: Timestamp) -> bool {
        let is_about_form = matches!(
            rule,
            Rule::BlockedUserAgent
                | Rule::ToolFingerprint
                | Rule::Decoy
                | Rule::UriInjection
                | Rule::Malformed
        );
        let checks_steadily = self
            .sources
            .get(path.source)
            .is_some_and(|source| source.is_steady() && !source.is_detected);
        is_about_form
            && (checks_steadily
                || self
                    .protected
                    .callers
                    .has_called(path.source, path.victim, now))
    }

    /// Returns what is known about a port of the source and the other phones at its address.
    pub(super) fn neighbours(&self, flow: SourceFlow, seen: PacketContext) -> Neighbours {
        let (path, port) = flow;
        let neighbours = self.protected.neighbours(path, port, seen.now);
        let is_trunk = neighbours.port == PortUsage::Idle
            && self.prepared.sip_udp_ports.contains(port)
            && self
                .trunk_ports(path, seen)
                .any(|trunk_port| trunk_port == port);
        if is_trunk {
            Neighbours {
                port: PortUsage::Trunk,
                ..neighbours
            }
        } else {
            neighbours
        }
    }

    /// The first few SIP ports, which a trunk is assumed to use even before it is seen there.
    pub(super) fn trunk_ports(&self, path: Path, seen: PacketContext) -> impl Iterator<Item = u16> {
        let is_trunk = self.is_partner(path, seen.now)
            || self
                .protected
                .callers
                .is_trunk(path.source, path.victim, seen.now);
        let ports = self
            .prepared
            .policy
            .sip_ports
            .iter()
            .flat_map(|ports| ports.first..=ports.last);
        ports.take(if is_trunk { TRUNK_PORTS } else { 0 })
    }

    /// Reports a note if phones were evicted from the full list of phones.
    pub(super) fn report_evicted_phones(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        findings: &mut Vec<Finding>,
    ) {
        if let Some(victim) = self.protected.take_evicted_system() {
            let flow = (
                Path {
                    victim,
                    ..captured.path
                },
                0,
            );
            let detection = Detection::new(Rule::Volume, AttackKind::Register, false, 1);
            self.report_note(
                flow,
                (NoteKind::TooManyPhones, 0),
                &detection,
                captured.seen,
                findings,
            );
        }
    }

    /// Whether this is the address of one of our own telephone systems, as far as the sensor knows.
    pub(super) fn is_own_system(&self, address: IpAddr) -> bool {
        self.prepared.is_protected(address) || self.visibility.is_system(address)
    }

    /// Whether the address is configured as one of our systems, or serves several clients.
    fn is_surely_ours(&self, address: IpAddr) -> bool {
        self.prepared.is_protected(address) || self.visibility.has_clients(address)
    }

    /// Whether the source is one of our systems. An attacker passes as a registrar when a server
    /// that it rents registers with it, so that is not enough against a system that is surely ours.
    pub(super) fn is_from_inside(&self, path: Path) -> bool {
        self.is_surely_ours(path.source)
            || (self.visibility.is_system(path.source) && !self.is_surely_ours(path.victim))
    }

    /// Whether a protected system sends a request to an unprotected address. That does not make the
    /// address one of our systems.
    pub(super) fn goes_outside(&self, path: Path) -> bool {
        self.is_between_servers
            || (self.prepared.is_protected(path.source) && !self.prepared.is_protected(path.victim))
    }

    /// Whether the victim has a relationship with the source: it registers there, calls it, or
    /// sends it OPTIONS. A registrar with few clients, which may be ours, counts as a partner too.
    pub(super) fn is_partner(&self, path: Path, now: Timestamp) -> bool {
        let system = path.victim;
        let address = path.source;
        // Counters hold only the /64 of an IPv6 address, which source and victim may share.
        let are_apart = Subject::of(system) != Subject::of(address);
        let is_known = (are_apart && self.partners.is_partner(system, address, now))
            || self.prepared.is_partner(system, address)
            || self.visibility.is_system(address);
        // A system also calls its phones. Their registrations decide what they may do.
        is_known
            && !self.protected.has(address, system, now)
            && !self.prepared.policy.no_partners.contains(&address)
    }

    /// Whether the detection is about calls from the network of one of the victim's carriers.
    fn is_carriers_call(&self, path: Path, detection: &Detection, now: Timestamp) -> bool {
        detection.attack == AttackKind::Invite
            && matches!(
                detection.rule,
                Rule::Enumeration | Rule::PrefixWalk | Rule::TollFraud
            )
            && self
                .partners
                .has_carrier_in_network(path.victim, path.source, now)
            && !self.protected.has(path.source, path.victim, now)
            && !self.prepared.policy.no_partners.contains(&path.source)
    }

    /// Notes a request outside a dialog to an address that is not known as one of our systems. If a
    /// telephone system sent it, the receiver may become a partner. A new source may be such a
    /// system.
    pub(super) fn record_request_to_partner(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        is_new: bool,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let may_be_system = is_new
            || self.is_between_servers
            || self.visibility.has_responded(path.source)
            || self.prepared.is_protected(path.source);
        if may_be_system
            && kind != AttackKind::Other
            && !seen.is_tunnelled
            && !self.prepared.is_protected(path.victim)
        {
            self.partners.record_request(
                path.source,
                path.victim,
                self.branch_hash(message),
                seen.now,
            );
        }
    }

    /// Notes a final response of an address that is not known as one of our systems.
    pub(super) fn record_partner_response(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        // A system also sends OPTIONS to its phones.
        let is_checked =
            kind == AttackKind::Options && !self.protected.has(path.victim, path.source, seen.now);
        let branch = self.branch_hash(message);
        let is_carrier = kind == AttackKind::Register || is_checked;
        if !seen.is_tunnelled
            && self
                .partners
                .record_response(path.source, path.victim, branch, is_carrier, seen.now)
        {
            self.report_partner(captured, findings);
        }
    }

    fn branch_hash(&self, message: &Message<'_>) -> u32 {
        self.key
            .hash(Purpose::Branch)
            .bytes(message.branch().unwrap_or_default())
            .finish() as u32
    }

    /// Counts a nonexistent user against a source whose refused requests are each exempt.
    #[cold]
    pub(super) fn count_unknown_user(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        user: u32,
        is_own: bool,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            path,
            source_port,
            is_proven,
            seen,
            ..
        } = *captured;
        // For a known source only registrations count, since a forger can have any server refuse
        // other requests. An unknown source's requests are exempt only if they are about its own
        // user.
        let has_relationship = self.has_relationship(path, seen);
        let is_individually_exempt = if kind == AttackKind::Register {
            has_relationship
        } else {
            is_own && !has_relationship
        };
        if !is_individually_exempt {
            return;
        }
        let Some(walked) =
            self.walks
                .record_unknown_user(path.source, source_port, path.victim, user, seen.now)
        else {
            return;
        };
        let mut detection = Detection::new(Rule::Enumeration, kind, is_proven, walks::USERS);
        let port = self.neighbours((path, source_port), seen).port;
        let is_shared = port == PortUsage::Shared;
        // A blind forger does not know what the phone at this port calls itself.
        let is_forged = !is_proven
            && port != PortUsage::Idle
            && self
                .sources
                .get(path.source)
                .is_some_and(|source| source.has_changed_agent);
        if walked.is_from_one_port && !is_shared && !is_forged {
            detection.scope = Scope::AddressPort(source_port);
        } else if is_shared || (!is_proven && has_relationship) {
            detection.max_sanction = Sanction::Observe;
        }
        let detection = Detection {
            is_over_budget: true,
            ..detection.with_message_details(captured)
        };
        self.handle_detection((path, source_port), detection, seen, findings);
    }

    /// Reports a new business partner to the cluster and exempts it from country blocks.
    #[cold]
    fn report_partner(&mut self, captured: &CapturedMessage<'_, '_>, findings: &mut Vec<Finding>) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        // An address that answers a server's scan is not a carrier.
        if self.is_own_system(path.victim)
            || self.prepared.policy.no_partners.contains(&path.victim)
            || self.outgoing.is_scanning(path.source, seen.now)
        {
            return;
        }
        self.protected.queue_address_report(path.victim);
        // A system also sends OPTIONS to its phones. They are known by their registrations.
        let is_phone = self.protected.has(path.victim, path.source, seen.now);
        let is_guest = self.is_between_servers
            || self
                .outbound
                .has_recent_request(path.source, path.victim, seen.now);
        if is_phone || !(is_guest || self.is_own_system(path.source)) {
            return;
        }
        self.protected
            .record_working_trunk(path.victim, path.victim_port, path.source, seen.now);
        self.partners
            .mark_reported(path.source, path.victim, seen.now);
        if !self.reports.record_note(
            Subject::of(path.victim),
            Subject::of(path.source).number(),
            NoteKind::BusinessPartner as u8,
            seen.now,
        ) {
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
                victim_port: captured.source_port,
                attack: super::attack_kind_of_method(method),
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
    pub(super) fn report_target_under_attack(
        &mut self,
        flow: SourceFlow,
        detection: &Detection,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        if self
            .prepared
            .policy
            .is_on_for(detection.rule, flow.0.victim)
        {
            let topic = (NoteKind::TargetUnderAttack, detection.rule as u64);
            self.report_note(flow, topic, detection, seen, findings);
        }
    }

    /// Counts a new source for the flood rule.
    #[cold]
    pub(super) fn count_new_source(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attack: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        if !self.prepared.policy.is_on_for(Rule::Flood, path.victim) {
            return;
        }
        let limit = self.prepared.policy.limits.flood;
        if let Some(count) = self.targets.record_new_source(path.victim, limit, seen.now) {
            let detection =
                Detection::new(Rule::Flood, attack, false, count).with_message_details(captured);
            self.report_target_under_attack(
                (path, captured.source_port),
                &detection,
                seen,
                findings,
            );
        }
    }
}
