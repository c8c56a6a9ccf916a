//! Rejected passwords: against which budget they count, and what follows when it is used up.

use std::net::SocketAddr;

use log_format::event::{AttackKind, Evidence, NoteKind, Rule, Sanction, Scope, Text};
use sip::{Message, StartLine};

use super::detection::Detection;
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::auth_failures::AuthFailure;
use crate::detect::bad_registrations::Outcome;
use crate::detect::budgets::{LENIENCE_FACTOR, SourceFacts, Triggered};
use crate::detect::office::PortUsage;
use crate::detect::protected::Exemption;
use crate::detect::reports::VerdictScope;
use crate::detect::targets::Level;
use crate::detect::{Ambiguity, Attempt, Strength, Subject, line};
use crate::keyed::Purpose;
use crate::observation::Finding;
use crate::transaction::Path;

/// The number of wrong passwords that an account's owner may need from an unknown address while
/// others guess at the same system.
const OWNER_TRIES_ALLOWED: u32 = 4;
/// The maximum length of an extension's name. Carriers use longer account names, such as a full
/// telephone number.
const MAX_EXTENSION_LENGTH: usize = 6;

/// An attempt that no success has followed.
#[derive(Clone, Copy)]
pub(super) struct Rejected<'a, 'b> {
    pub(super) path: Path,
    pub(super) seen: PacketContext,
    pub(super) attempt: &'a Attempt,
    /// The response, or else a request with the same account.
    pub(super) message: Option<&'a Message<'b>>,
}

impl<'a, 'b> Rejected<'a, 'b> {
    pub(super) const fn of(captured: &CapturedMessage<'a, 'b>, attempt: &'a Attempt) -> Self {
        Self {
            path: captured.path,
            seen: captured.seen,
            attempt,
            message: Some(captured.message),
        }
    }

    const fn flow(&self) -> (Path, u16) {
        (self.path, self.attempt.source_port)
    }

    /// Whether the response is one that systems also give to a right password that they cannot use.
    fn is_forbidden(&self) -> bool {
        self.message
            .is_some_and(|message| matches!(message.start, StartLine::Response { status: 403, .. }))
    }

    /// Whether the response has a nonce in the form of Asterisk's, which begins with the time.
    /// Asterisk answers a right password for an old nonce with `stale=true`.
    fn is_by_asterisk(&self) -> bool {
        let challenge = self
            .message
            .and_then(|message| message.all_challenges().next());
        let start = challenge.and_then(|challenge| challenge.nonce.first_chunk::<11>());
        matches!(start, Some([time @ .., b'/']) if time.iter().all(u8::is_ascii_digit))
    }

    /// The address whose password was tried: To in a REGISTER, From in any other request.
    fn account_uri(&self) -> sip::Uri<'b> {
        let is_registration = self.attempt.kind == AttackKind::Register;
        let owner = self.message.and_then(|message| {
            if is_registration {
                message.to()
            } else {
                message.from()
            }
        });
        owner.map(|owner| owner.parsed_uri()).unwrap_or_default()
    }
}

impl Engine {
    /// Counts a rejected password, unless an exemption applies.
    #[inline(never)]
    pub(super) fn handle_auth_failure(
        &mut self,
        rejected: &Rejected<'_, '_>,
        mut strength: Strength,
        ambiguity: Ambiguity,
        findings: &mut Vec<Finding>,
    ) {
        let Rejected {
            path,
            seen,
            attempt,
            ..
        } = *rejected;
        let mut facts = self.source_facts(rejected);
        let may_be_returning_phone = facts.neighbours.port == PortUsage::Idle
            && (ambiguity == Ambiguity::Unsaid || rejected.is_forbidden());
        match self.protected.record_rejection(
            path,
            facts.neighbours.port,
            attempt,
            ambiguity,
            seen.now,
        ) {
            Some(Exemption::Slow { is_steady: true }) => {
                return self.report_stale_device(rejected, findings);
            }
            Some(Exemption::NotThePassword | Exemption::Slow { is_steady: false }) => return,
            Some(Exemption::Perhaps) => strength = Strength::Weak,
            None if may_be_returning_phone
                && self
                    .protected
                    .record_refused_return(path, attempt, seen.now) =>
            {
                return;
            }
            // The failure may be a refused call of a phone that is missing from the list of phones.
            None if facts.is_known
                && facts.neighbours.is_unsure
                && ambiguity != Ambiguity::None =>
            {
                strength = Strength::Weak
            }
            None => {}
        }
        let is_certain =
            strength == Strength::Proven && matches!(ambiguity, Ambiguity::None | Ambiguity::Call);
        let source_limit = self.prepared.policy.limits.account_sources;
        if is_certain
            && self.accounts.record_rejection(
                attempt.account,
                Subject::of(path.source),
                source_limit,
                seen.now,
            )
        {
            let detection = self.detection_of(rejected, Rule::AccountUnderAttack);
            self.report_note(
                rejected.flow(),
                (NoteKind::AccountUnderAttack, attempt.account),
                &detection,
                seen,
                findings,
            );
        }
        facts.is_account_attacked =
            self.accounts
                .is_under_attack(attempt.account, source_limit, seen.now);
        let auth_failure =
            self.auth_failure_of(rejected, strength, ambiguity, facts.neighbours.port);
        let policy = &self.prepared.policy;
        let ends = (path.source, path.victim);
        let is_on = |rule| policy.is_on_for(rule, path.victim);
        self.bad_registrations
            .use_rules_of(policy.systems.get(&path.victim));
        let Some(outcome) =
            self.bad_registrations
                .record_auth_failure(ends, auth_failure, facts, is_on)
        else {
            return;
        };
        self.statistics.auth_failures += u64::from(outcome.is_new);
        self.has_source_near_limit |= outcome.is_near_limit;
        if facts.is_known {
            self.bad_registrations
                .record_failed_user(ends, facts, rejected.account_uri().user);
        }
        if outcome.is_stale {
            self.report_stale_device(rejected, findings);
        }
        if outcome.may_be_forged {
            let detection = self.detection_of(rejected, Rule::BadRegistrations);
            self.report_note(
                rejected.flow(),
                (NoteKind::SpoofSuspected, detection.rule as u64),
                &detection,
                seen,
                findings,
            );
        }
        if let Some(triggered) = outcome.triggered {
            self.act_on_triggered_rule(rejected, facts, triggered, &outcome, findings);
        } else if is_certain && !facts.is_known && outcome.is_new {
            self.check_distributed_guessing(rejected, &outcome, auth_failure.is_in_use, findings);
        }
    }

    fn auth_failure_of(
        &self,
        rejected: &Rejected<'_, '_>,
        strength: Strength,
        ambiguity: Ambiguity,
        port: PortUsage,
    ) -> AuthFailure {
        let Rejected {
            seen,
            attempt,
            message,
            ..
        } = *rejected;
        let request = self.key.hash(Purpose::Attempt).add_u64(attempt.fingerprint);
        let request = request.bytes(message.and_then(Message::branch).unwrap_or_default());
        AuthFailure {
            at: seen.now,
            account: attempt.account as u32,
            users: attempt.users_hash,
            message: request
                .add_u32(
                    message
                        .and_then(Message::cseq)
                        .map_or(0, |cseq| cseq.number),
                )
                .finish() as u32,
            name: attempt.name.user,
            port: attempt.source_port,
            strength,
            ambiguity,
            is_connected: attempt.is_proven,
            is_at_phone: port != PortUsage::Idle,
            is_in_use: self.accounts.is_in_use(attempt.account, seen.now),
            earlier_failures: 0,
        }
    }

    /// Reports a device with stale credentials by its account.
    fn report_stale_device(&mut self, rejected: &Rejected<'_, '_>, findings: &mut Vec<Finding>) {
        if rejected.message.is_some() {
            let detection = self.detection_of(rejected, Rule::SlowGuessing);
            let topic = (NoteKind::StaleCredential, rejected.attempt.account);
            self.report_note(rejected.flow(), topic, &detection, rejected.seen, findings);
        }
    }

    /// Raises a detection against a source whose budget is used up.
    fn act_on_triggered_rule(
        &mut self,
        rejected: &Rejected<'_, '_>,
        facts: SourceFacts,
        triggered: Triggered,
        outcome: &Outcome,
        findings: &mut Vec<Finding>,
    ) {
        let Rejected { path, seen, .. } = *rejected;
        let flow = rejected.flow();
        let Triggered {
            rule,
            evidence,
            count,
            mut scope,
            max_sanction,
        } = triggered;
        // In a flood most senders are forged, and each gets the budget of a day.
        let is_in_flood = self.targets.is_flooded(path.victim, seen.now)
            && outcome.failures_in_day < self.prepared.policy.limits.very_slow.count;
        if let Scope::Prefix(length @ ..Subject::PREFIX_LENGTH) = scope
            && self
                .protected
                .has_phones_within(path.source, length, seen.now)
        {
            // A network with phones stays open, but its unknown sources have only one try.
            scope = if outcome.failures_in_day > 1 {
                Scope::Prefix(Subject::PREFIX_LENGTH)
            } else {
                return;
            };
        }
        // Do not build a quotation for each further guess of an attack that is already reported.
        let is_exempted = max_sanction == Sanction::Observe || self.is_unsanctioned(path);
        let verdict_scope = VerdictScope::of(
            self.scope_for(path, scope, max_sanction, seen),
            path.victim,
            is_exempted,
        );
        let should_report = self.reports.should_report(
            Subject::of(path.source),
            verdict_scope,
            rule,
            evidence,
            seen.now,
        );
        if !should_report || (is_in_flood && evidence == Evidence::Unproven) {
            return;
        }
        let mut detection = Detection {
            evidence,
            count,
            scope,
            max_sanction,
            is_over_budget: true,
            ..self.detection_of(rejected, rule)
        };
        if max_sanction == Sanction::Observe {
            let users =
                self.bad_registrations
                    .record_failed_user((path.source, path.victim), facts, &[]);
            detection.account =
                Text::new(&Vec::from_iter(users.iter().map(Text::as_bytes)).join(&b", "[..]));
        }
        if outcome.awaits_success {
            return self.defer_until_success(flow, detection, seen, findings);
        }
        let seen = self.stop_waiting(path, rule, seen);
        let mut further_ports = Vec::from_iter(
            outcome
                .other_ports
                .iter()
                .map(|port| SocketAddr::new(path.source, *port)),
        );
        if facts.neighbours.port == PortUsage::Phone && scope == Scope::AddressPort(flow.1) {
            further_ports.extend(self.protected.close_phone(path, flow.1, seen.now));
        }
        self.handle_detection(flow, detection.clone(), seen, findings);
        for other in further_ports {
            let detection = Detection {
                scope: Scope::AddressPort(other.port()),
                account: Text::default(),
                ..detection.clone()
            };
            self.handle_detection(
                (
                    Path {
                        source: other.ip(),
                        ..path
                    },
                    other.port(),
                ),
                detection,
                seen,
                findings,
            );
        }
    }

    /// Collects what is known about an attempt's source.
    fn source_facts(&self, rejected: &Rejected<'_, '_>) -> SourceFacts {
        let Rejected {
            path,
            seen,
            attempt,
            ..
        } = *rejected;
        let is_known = self.has_relationship(path, seen);
        let neighbours = self.neighbours(rejected.flow(), seen);
        SourceFacts {
            is_known,
            is_only_caller: is_known
                && !self.protected.has(path.source, path.victim, seen.now)
                && !self.is_partner(path, seen.now),
            neighbours,
            is_account_attacked: false,
            is_from_sip_port: self.prepared.sip_udp_ports.contains(attempt.source_port),
            is_registration: attempt.kind == AttackKind::Register,
            is_system_new: !self.protected.has_system(path.victim),
            checks_old_nonces: rejected.is_by_asterisk(),
            may_have_valid_nonce: attempt.may_have_valid_nonce,
            may_be_own_system: self.prepared.sip_udp_ports.contains(attempt.source_port)
                && self.visibility.has_one_client(path.victim)
                && rejected.account_uri().user.len() > MAX_EXTENSION_LENGTH
                && !self.prepared.is_protected(path.victim),
        }
    }

    /// Handles the rejection of an unknown source. If more of them fail than usual, each has only
    /// one try. An office's stale devices may come just before its working phones, so a few
    /// verdicts wait for a success.
    fn check_distributed_guessing(
        &mut self,
        rejected: &Rejected<'_, '_>,
        outcome: &Outcome,
        is_in_use: bool,
        findings: &mut Vec<Finding>,
    ) {
        let Rejected { path, seen, .. } = *rejected;
        let limit = self.prepared.policy.limits.unknown_sources;
        let Level::Raised {
            sources,
            is_first_report,
        } = self
            .targets
            .record_failure(path.source, path.victim, limit, seen.now)
        else {
            return;
        };
        let detection = Detection {
            count: sources,
            ..self.detection_of(rejected, Rule::DistributedGuessing)
        };
        if is_first_report {
            self.report_target_under_attack(rejected.flow(), &detection, seen, findings);
        }
        let limit = 1 + if is_in_use { OWNER_TRIES_ALLOWED } else { 1 };
        if outcome.failures_in_day < limit {
            return;
        }
        let detection = Detection {
            evidence: Evidence::Proven,
            ..detection
        };
        let may_be_start =
            outcome.has_only_first_failures && rejected.attempt.kind == AttackKind::Register;
        if may_be_start && outcome.failures_in_day < limit * LENIENCE_FACTOR {
            return self.defer_until_success(rejected.flow(), detection, seen, findings);
        }
        let seen = self.stop_waiting(path, detection.rule, seen);
        self.handle_detection(rejected.flow(), detection, seen, findings);
    }

    fn detection_of(&self, rejected: &Rejected<'_, '_>, rule: Rule) -> Detection {
        Detection {
            agent: self.agents.name(rejected.attempt.agent),
            account: line::account_text(rejected.account_uri()),
            line: rejected.message.map(line::first_line).unwrap_or_default(),
            ..Detection::new(rule, rejected.attempt.kind, false, 1)
        }
    }
}
