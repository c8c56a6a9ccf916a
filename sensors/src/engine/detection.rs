//! From a detection to a verdict: which sources may be blamed, for what, and the highest sanction.
//!
//! ```text
//! detection ─ rule off? ─> nothing
//!           ─ rule observes? ─> note
//!           ─ allowlisted? ─> verdict without a sanction
//!           ─ unproven, and the address has a relationship with the victim? ─> note
//!           ─ phones work from the address? ─> at this system only, and around them
//!           ─ reported already? ─> nothing
//!           ─ otherwise ─> verdict, capped by its evidence
//! ```

use std::net::{IpAddr, SocketAddr};

use log_format::event::{
    AttackKind, AttackObserved, Evidence, NoteKind, NoteObserved, Rule, Sanction, Scope, Text,
};
use log_format::time::Timestamp;

use super::mitigation::Consequence;
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::reports::VerdictScope;
use crate::detect::{Subject, line};
use crate::observation::{Finding, Note, Verdict};
use crate::policy::Mode;
use crate::transaction::Path;

/// A note's kind and a number that identifies what it is about.
type NoteTopic = (NoteKind, u64);

/// A packet's path and its source port.
pub(super) type SourceFlow = (Path, u16);

/// An attack that cannot be dropped is reported again after half of this time.
const REPORT_SECONDS: u64 = 3_600;

/// What a rule has detected about a source, before the verdict is decided.
#[derive(Debug, Clone)]
pub(super) struct Detection {
    pub(super) rule: Rule,
    pub(super) attack: AttackKind,
    pub(super) evidence: Evidence,
    pub(super) count: u32,
    pub(super) scope: Scope,
    pub(super) agent: Text,
    pub(super) account: Text,
    pub(super) line: Text,
    /// The source has used up a budget that was already raised for known sources, so being known
    /// gives it no further exemption.
    pub(super) is_over_budget: bool,
    /// The highest sanction of the rule. Where the source address is often forged, that is
    /// rate-limiting the answers.
    pub(super) max_sanction: Sanction,
}

impl Detection {
    pub(super) fn new(rule: Rule, attack: AttackKind, is_proven: bool, count: u32) -> Self {
        let max_sanction = if rule == Rule::Dns
            || (!is_proven && matches!(rule, Rule::Tftp | Rule::RequestRate))
        {
            Sanction::Shape
        } else if rule == Rule::RequestRate {
            Sanction::SoftBlock
        } else {
            Sanction::Permanent
        };
        Self {
            rule,
            attack,
            evidence: if is_proven {
                Evidence::Proven
            } else {
                Evidence::Unproven
            },
            count,
            scope: Scope::Address,
            agent: Text::default(),
            account: Text::default(),
            line: Text::default(),
            is_over_budget: false,
            max_sanction,
        }
    }

    /// Adds the first line, account and user agent of the message that triggered the rule.
    pub(super) fn with_message_details(mut self, captured: &CapturedMessage<'_, '_>) -> Self {
        let message = captured.message;
        self.line = line::first_line(message);
        self.account = line::addressee(message);
        // The user agent of a response is the victim's.
        if message.method().is_some() {
            self.agent = Text::new(message.user_agents.first().unwrap_or_default());
        }
        self
    }
}

impl Engine {
    /// Raises a detection against the source of a message.
    pub(super) fn detect_in_message(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        detection: Detection,
        findings: &mut Vec<Finding>,
    ) {
        self.detect_with_agent(captured, detection, None, findings);
    }

    /// Raises a detection against the source of a message, quoting `agent` if the message has
    /// several user agents.
    #[cold]
    pub(super) fn detect_with_agent(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        mut detection: Detection,
        agent: Option<&[u8]>,
        findings: &mut Vec<Finding>,
    ) {
        self.corroborate(captured.path.source, &mut detection);
        // Do not build a quotation for each further packet of an attack that is already reported.
        let source = captured.path.source;
        let is_exempted =
            detection.max_sanction == Sanction::Observe || self.is_unsanctioned(captured.path);
        let scope = if is_exempted {
            VerdictScope::Exempted
        } else {
            VerdictScope::Whole
        };
        let subject = Subject::of(source);
        let should_report = || {
            self.reports.should_report(
                subject,
                scope,
                detection.rule,
                detection.evidence,
                captured.seen.now,
            )
        };
        if self
            .prepared
            .policy
            .is_on_for(detection.rule, captured.path.victim)
            && should_report()
        {
            let mut detection = detection.with_message_details(captured);
            if let Some(agent) = agent {
                detection.agent = Text::new(agent);
            }
            if detection.agent.is_empty()
                && let Some(source) = self.sources.get(captured.path.source)
            {
                detection.agent = self.agents.name(source.agent);
            }
            self.handle_detection(
                (captured.path, captured.source_port),
                detection,
                captured.seen,
                findings,
            );
        }
    }

    /// Handles a detection. It is delayed if the source may be a gateway that is starting up.
    #[cold]
    pub(super) fn handle_detection(
        &mut self,
        flow: SourceFlow,
        detection: Detection,
        mut seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        if detection.rule == Rule::Enumeration {
            if self.may_be_removed_accounts(flow.0, &detection, seen) {
                return self.defer_until_success(flow, detection, seen, findings);
            }
            seen = self.stop_waiting(flow.0, Rule::Enumeration, seen);
        }
        self.apply_without_waiting(flow, detection, seen, findings);
    }

    /// Handles a detection at once, according to the rule's mode.
    pub(super) fn apply_without_waiting(
        &mut self,
        flow: SourceFlow,
        detection: Detection,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let (path, source_port) = flow;
        match self.prepared.policy.mode_for(detection.rule, path.victim) {
            Mode::Off => return,
            Mode::Observe => {
                let topic = (NoteKind::RuleObserved, detection.rule as u64);
                return self.report_note((path, source_port), topic, &detection, seen, findings);
            }
            Mode::Enforce => {}
        }
        if detection.rule == Rule::Sweep
            && self.excuse_as_monitoring((path, source_port), &detection, seen)
        {
            if !self
                .sources
                .get(path.source)
                .is_some_and(|source| source.seeks_registrar())
            {
                self.report_note(
                    (path, source_port),
                    (NoteKind::Monitoring, 0),
                    &detection,
                    seen,
                    findings,
                );
            }
            return;
        }
        self.apply_detection((path, source_port), detection, seen, findings);
    }

    /// Turns a detection into a verdict or a note, depending on what is known about the source.
    pub(super) fn apply_detection(
        &mut self,
        flow: SourceFlow,
        mut detection: Detection,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let (path, source_port) = flow;
        match self.consequence(path, source_port, &detection, seen) {
            Consequence::Verdict(scope) => detection.scope = scope,
            Consequence::Note(kind) => {
                let topic = (kind, detection.rule as u64);
                return self.report_note(flow, topic, &detection, seen, findings);
            }
            Consequence::Nothing => return,
        }
        self.corroborate(path.source, &mut detection);
        let spared = self.narrow_scope(path, &mut detection, seen);
        let (sanction, seconds) = self.sanction_for(path, &detection);
        let scope = VerdictScope::of(detection.scope, path.victim, sanction == Sanction::Observe);
        let subject = Subject::around(
            path.source,
            if let VerdictScope::Network(length) = scope {
                length
            } else {
                Subject::PREFIX_LENGTH
            },
        );
        let Some(seconds) = self.reports.record_verdict(
            subject,
            scope,
            detection.rule,
            detection.evidence,
            seconds,
            seen.now,
        ) else {
            return;
        };
        self.statistics.attacks += 1;
        if let Some(source) = self.sources.entry_or_insert(path.source, seen.now) {
            source.is_detected = true;
        }
        let wider = self.record_closed_port(path, &detection, seen);
        let verdict = Verdict {
            spared,
            ..self.build_verdict(flow, detection, sanction, seconds, seen)
        };
        self.blocked.block_for(&verdict, seen.now);
        findings.push(Finding::Attack(verdict));
        if let Some(wider) = wider {
            self.apply_detection(flow, wider, seen, findings);
        }
    }

    /// The scope that a block may have. A block of an address with phones applies at the victim
    /// only.
    pub(super) fn scope_for(
        &self,
        path: Path,
        scope: Scope,
        max_sanction: Sanction,
        seen: PacketContext,
    ) -> Scope {
        let drops = Sanction::SoftBlock <= max_sanction
            && !self.is_unsanctioned(path)
            && !self.is_between_servers;
        // A system's report may name an address that no packet on the wire has.
        let has_address = !path.victim.is_unspecified() && !path.victim.is_loopback();
        match scope {
            _ if !drops || !has_address || !self.has_phones(path, seen.now) => scope,
            Scope::AddressPort(port) | Scope::PortAtSystem(port) => Scope::PortAtSystem(port),
            Scope::Address | Scope::Prefix(_) | Scope::AroundPhones => Scope::AroundPhones,
        }
    }

    /// Narrows the scope of a detection with [`Self::scope_for`]. Returns the phones that its block
    /// spares.
    fn narrow_scope(
        &self,
        path: Path,
        detection: &mut Detection,
        seen: PacketContext,
    ) -> Vec<SocketAddr> {
        detection.scope = self.scope_for(path, detection.scope, detection.max_sanction, seen);
        if detection.scope != Scope::AroundPhones {
            return Vec::new();
        }
        let is_unsure =
            self.has_relationship(path, seen) && self.neighbours((path, 0), seen).is_unsure;
        let spared = if is_unsure {
            None
        } else {
            self.protected.phones_to_spare(path, seen.now)
        };
        let Some(mut spared) = spared else {
            detection.scope = Scope::Address;
            detection.max_sanction = Sanction::Observe;
            detection.is_over_budget = true;
            return Vec::new();
        };
        spared.extend(
            self.trunk_ports(path, seen)
                .map(|port| SocketAddr::new(path.source, port)),
        );
        spared.sort_unstable();
        spared.dedup();
        spared
    }

    /// Records the port that a verdict closes. If too many of the source's ports are closed,
    /// returns a detection against all its ports without a working phone.
    fn record_closed_port(
        &mut self,
        path: Path,
        detection: &Detection,
        seen: PacketContext,
    ) -> Option<Detection> {
        let (Scope::PortAtSystem(port) | Scope::AddressPort(port)) = detection.scope else {
            return None;
        };
        if detection.evidence == Evidence::Unproven || !self.has_relationship(path, seen) {
            return None;
        }
        // The counts of the other rules are those of the address, and must not hit its next port.
        self.sources.forget(path.source);
        self.prefix_walk.forget(path.source, seen.now);
        let wider = Detection {
            scope: Scope::Address,
            is_over_budget: true,
            ..detection.clone()
        };
        self.protected.close(path, port, seen.now).then_some(wider)
    }

    pub(super) fn build_verdict(
        &self,
        flow: SourceFlow,
        detection: Detection,
        sanction: Sanction,
        seconds: u64,
        seen: PacketContext,
    ) -> Verdict {
        let (path, source_port) = flow;
        let Detection {
            rule,
            attack,
            evidence,
            count,
            scope,
            agent,
            account,
            line,
            max_sanction: _,
            is_over_budget: _,
        } = detection;
        Verdict {
            observed: AttackObserved {
                source: path.source,
                source_port,
                victim: path.victim,
                victim_port: path.victim_port,
                attack,
                rule,
                evidence,
                sanction,
                known_user_agent: self.user_agents.is_known_tool(agent.as_bytes()),
                user_agent: agent,
                count,
                scope,
                account,
                line,
                country: None,
            },
            seconds: if sanction == Sanction::Observe {
                0
            } else {
                seconds
            },
            is_between_servers: false,
            spared: Vec::new(),
            packet: seen.packet,
            at: seen.at,
        }
    }

    /// Reports something without blocking, once an hour for each source and topic.
    #[cold]
    pub(super) fn report_note(
        &mut self,
        flow: SourceFlow,
        topic: NoteTopic,
        detection: &Detection,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let (path, source_port) = flow;
        let (kind, about) = topic;
        let is_of_victim = matches!(
            kind,
            NoteKind::VictimSilent
                | NoteKind::TargetUnderAttack
                | NoteKind::CertificateRefused
                | NoteKind::TooManyPhones
        );
        let subject = Subject::of(if is_of_victim {
            path.victim
        } else {
            path.source
        });
        if !self
            .reports
            .record_note(subject, about, kind as u8, seen.now)
        {
            return;
        }
        self.statistics.notes += 1;
        let has_rule = matches!(
            kind,
            NoteKind::RuleObserved | NoteKind::SpoofSuspected | NoteKind::TargetUnderAttack
        );
        let observed = NoteObserved {
            kind,
            source: path.source,
            source_port,
            victim: path.victim,
            victim_port: path.victim_port,
            attack: detection.attack,
            rule: has_rule.then_some(detection.rule),
            account: detection.account.clone(),
            user_agent: detection.agent.clone(),
            count: detection.count,
            line: detection.line.clone(),
        };
        findings.push(Finding::Note(Note {
            observed,
            packet: seen.packet,
            at: seen.at,
        }));
    }

    /// Whether source and victim have a legitimate relationship. Unproven evidence against such a
    /// source may be forged.
    pub(super) fn has_relationship(&self, path: Path, seen: PacketContext) -> bool {
        self.protected
            .is_known_source(path.source, path.victim, seen.now)
            || self.is_partner(path, seen.now)
    }

    /// Whether phones or a trunk work from the source, at this system or another.
    pub(super) fn has_phones(&self, path: Path, now: Timestamp) -> bool {
        let is_listed = self
            .protected
            .has_phones_within(path.source, Subject::PREFIX_LENGTH, now)
            || self.prepared.is_any_partner(path.source);
        is_listed
            || self
                .protected
                .is_known_source(path.source, path.victim, now)
            || self.is_partner(path, now)
    }

    /// Whether offences on this path are reported but never sanctioned.
    pub(super) fn is_unsanctioned(&self, path: Path) -> bool {
        self.prepared.is_allowed(path.source)
            || self.is_from_inside(path)
            || self
                .prepared
                .policy
                .customers
                .is_allowlisted(path.source, path.victim)
    }

    /// A decoy corroborates the evidence: no customer with a proven address asks for what does not
    /// exist.
    fn corroborate(&mut self, source: IpAddr, detection: &mut Detection) {
        if detection.evidence == Evidence::Proven
            && self
                .sources
                .get(source)
                .is_some_and(|source| source.is_decoyed)
        {
            detection.evidence = Evidence::Corroborated;
        }
    }

    /// The sanction for a detection, and its duration in seconds.
    fn sanction_for(&self, path: Path, detection: &Detection) -> (Sanction, u64) {
        let policy = &self.prepared.policy;
        let (sanction, seconds) = match (detection.evidence, detection.rule) {
            (Evidence::Unproven, Rule::BlockedUserAgent) => {
                (Sanction::SoftBlock, policy.agent_soft_block_seconds)
            }
            (Evidence::Unproven, _) => (Sanction::SoftBlock, policy.soft_block_seconds),
            (Evidence::Proven | Evidence::Corroborated, _) => match detection.scope {
                // The cluster prolongs the block for repeated offences.
                Scope::AddressPort(_) | Scope::PortAtSystem(_) | Scope::AroundPhones => {
                    (Sanction::Block, policy.soft_block_seconds)
                }
                Scope::Address | Scope::Prefix(_) => (Sanction::Block, policy.block_seconds),
            },
        };
        if self.is_unsanctioned(path) {
            return (Sanction::Observe, policy.soft_block_seconds);
        }
        if detection.is_over_budget && detection.max_sanction == Sanction::Observe {
            return (Sanction::Observe, REPORT_SECONDS);
        }
        if detection.max_sanction < sanction {
            (detection.max_sanction, policy.soft_block_seconds)
        } else {
            (sanction, seconds)
        }
    }
}
