//! Requests: what they show about their source before the victim answers.

use log_format::event::{AttackKind, NoteKind, Rule, Sanction};
use log_format::time::Timestamp;
use sip::{Message, NameAddr, StartLine, Uri};

use super::answer::FOREIGN_CALL_POINTS;
use super::detection::Detection;
use super::{CapturedMessage, Engine, PacketContext};
use crate::detect::prefix_walk::is_foreign;
use crate::detect::protected::Protected;
use crate::detect::sources::{Callee, PlainRequest, Source, ViolationCounter};
use crate::detect::tftp::TftpFinding;
use crate::detect::user_agents::AgentMatch;
use crate::detect::visibility::VictimState;
use crate::detect::{CredentialState, fingerprints, injection};
use crate::fragments::Fragment;
use crate::observation::Finding;
use crate::packet::{Datagram, UDP};
use crate::policy::{Limit, Limits, TFTP};
use crate::proof::TagOrigin;
use crate::transaction::Path;

/// The user name that carriers' SBCs put into keepalives. Other keepalives name no user.
const KEEPALIVE_USER: &[u8] = b"ping";
/// A blocked user agent that administrators also use to test a system.
const DIAGNOSTIC_AGENT: &[u8] = b"sipsak";
/// The offence points for an injection. A refused call to a foreign number has 2.
const INJECTION_POINTS: u16 = 3;

impl Engine {
    #[inline]
    pub(super) fn handle_request(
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
        if seen.leaves_guest && !self.is_own_system(path.victim) {
            self.outbound
                .record_request(path.source, path.victim, seen.now);
        }
        if self.is_never_blamed(path) {
            self.statistics.exempt += 1;
            if seen.nic.is_none() {
                self.report_spoofed_exempt_source(captured, kind, findings);
            }
            self.handle_server_request(captured, kind, findings);
            if is_opening_request(message) && !self.visibility.has_clients(path.victim) {
                self.record_request_to_partner(captured, kind, true);
            }
            return;
        }
        // The first nonce is hashed early, so that its bucket is loaded when the proof is checked.
        let mut other_credentials = message.all_credentials();
        let first = other_credentials.next();
        let first = first
            .as_ref()
            .map(|first| (first, self.echoed_nonce(captured, first)));
        let parties = Parties::of(message);
        let is_new = self.count_source(path.source);
        self.record_receiver(captured, kind, parties.to_tag.is_none(), is_new, findings);
        let attempt = message
            .has_credentials()
            .then(|| self.build_attempt(captured, &parties, kind, first, other_credentials));
        let is_echo = attempt.is_some_and(|attempt| attempt.credentials == CredentialState::Echoed);
        let is_proven = captured.is_proven || is_echo;
        self.check_single_message_rules(
            &CapturedMessage {
                is_proven,
                ..*captured
            },
            &parties,
            kind,
            findings,
        );
        if attempt.is_none() && captured.may_lack_headers() {
            return self.handle_truncated_request(path, seen);
        }
        // Invented credentials may be a guess, and do not make the request any better.
        let attempt = attempt.filter(|attempt| {
            let is_plain = attempt.has_invented_nonce()
                && self
                    .visibility
                    .directions_seen(path.victim, seen.now)
                    .answers;
            if is_plain {
                self.await_response(captured, attempt, findings);
                if let Some(source) = self.sources.entry_or_insert(path.source, seen.now) {
                    source.note_credentials();
                }
            }
            !is_plain
        });
        if let (AttackKind::Invite, Some(tag), false) = (kind, parties.to_tag, seen.is_tunnelled) {
            // The response will repeat this tag, which its sender has chosen or has shown already.
            self.proofs.record_sent_tag(
                path.source,
                path.victim,
                tag,
                TagOrigin::Predictable,
                seen.now,
            );
        }
        match (attempt, parties.to_tag) {
            (Some(attempt), _) => self.handle_credentials(captured, &parties, attempt, findings),
            (None, None) => {
                if is_new {
                    self.count_new_source(captured, kind, findings);
                }
                self.handle_plain_request(captured, &parties, kind, findings);
            }
            (None, Some(tag)) => self.handle_in_dialog_request(captured, &parties, tag, findings),
        }
    }

    /// Notes what a request shows of its receiver: a partner, a system with one more client, or one
    /// that has fallen silent.
    #[inline]
    fn record_receiver(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        is_outside_dialog: bool,
        is_new: bool,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        let has_clients = self.visibility.has_clients(path.victim);
        let is_opening = is_outside_dialog && !seen.is_tunnelled;
        if is_opening && !has_clients {
            self.record_request_to_partner(captured, kind, is_new);
        }
        // Systems that send requests to the same carrier or office are not its clients.
        let is_client = is_opening
            && !has_clients
            && !self.goes_outside(path)
            && !self.visibility.has_clients(path.source);
        if self
            .visibility
            .asked(path.victim, is_client.then_some(path.source), seen.now)
        {
            let detection = Detection::new(Rule::Volume, kind, false, 0);
            let topic = (NoteKind::VictimSilent, 0);
            self.report_note(
                (path, captured.source_port),
                topic,
                &detection,
                seen,
                findings,
            );
        }
    }

    /// Handles a request whose credentials may have been cut off, so that its response does not
    /// count either.
    #[cold]
    fn handle_truncated_request(&mut self, path: Path, seen: PacketContext) {
        if let Some(source) = self.sources.entry_or_insert(path.source, seen.now) {
            source.is_truncated = true;
        }
    }

    /// Handles the first fragment of a packet. The capture may lack all later ones, since a filter
    /// by port drops them. Credentials in the fragment answer a challenge, although they cannot be
    /// judged.
    #[cold]
    pub(super) fn handle_first_fragment(&mut self, fragment: &Fragment<'_>) {
        let Some(([_, _, high, low, ..], payload)) = fragment.bytes.split_first_chunk::<8>() else {
            return;
        };
        if fragment.protocol != UDP
            || !self
                .prepared
                .sip_udp_ports
                .contains(u16::from_be_bytes([*high, *low]))
        {
            return;
        }
        let Ok(message) = &sip::parse(payload) else {
            return;
        };
        let to_user = Parties::of(message).to_user;
        let user = self.sources.user_hash(to_user);
        if message.has_credentials()
            && let Some(source) = self.sources.get(fragment.source)
            && source.take_challenge(user)
            && is_foreign(to_user)
        {
            source.refund_points(FOREIGN_CALL_POINTS);
        }
    }

    /// Checks what a single message shows: user agent, format, decoys and injections.
    fn check_single_message_rules(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        parties: &Parties<'_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            is_proven,
            seen,
            ..
        } = *captured;
        match self.user_agents.find(message.user_agents.iter()) {
            Some(AgentMatch::Blocked(agent)) => {
                let mut detection = Detection::new(Rule::BlockedUserAgent, kind, is_proven, 1);
                let may_be_monitoring = self.prepared.policy.limits.spares_monitoring
                    && agent.starts_with(DIAGNOSTIC_AGENT);
                if may_be_monitoring && self.is_only_probing(captured, kind) {
                    detection.max_sanction = Sanction::Observe;
                }
                self.detect_with_agent(captured, detection, Some(agent), findings);
            }
            None if !fingerprints::is_from_attack_tool(parties.from_tag, message) => {}
            Some(AgentMatch::Known(_)) | None => {
                let detection = Detection::new(Rule::ToolFingerprint, kind, is_proven, 1);
                self.detect_in_message(captured, detection, findings);
            }
        }
        let Parties {
            request_uri_user: called,
            to_user,
            from_user: sender,
            ..
        } = *parties;
        if self.prepared.is_decoy(
            path.victim,
            if called.is_empty() { to_user } else { called },
        ) {
            if let Some(source) = self.sources.entry_or_insert(path.source, seen.now) {
                source.is_decoyed = true;
            }
            self.detect_in_message(
                captured,
                Detection::new(Rule::Decoy, kind, is_proven, 1),
                findings,
            );
        }
        if [called, to_user, sender]
            .into_iter()
            .any(injection::is_injection)
        {
            let limit = self.prepared.policy.limits.points;
            let Some(source) = self.sources.entry_or_insert(path.source, seen.now) else {
                return;
            };
            let is_proven = source.record_and_check_proof(is_proven, seen.now);
            if let Some(count) =
                source.count_violation(ViolationCounter::Points, INJECTION_POINTS, limit, seen.now)
            {
                self.detect_in_message(
                    captured,
                    Detection::new(Rule::UriInjection, kind, is_proven, count),
                    findings,
                );
            }
        }
    }

    /// Whether the source sends only OPTIONS at the pace of monitoring.
    fn is_only_probing(&mut self, captured: &CapturedMessage<'_, '_>, kind: AttackKind) -> bool {
        let CapturedMessage { path, seen, .. } = *captured;
        let victim = self.sources.victim_hash(path.victim);
        self.sources
            .entry_or_insert(path.source, seen.now)
            .is_some_and(|source| {
                // The request itself is noted later.
                let mut after = *source;
                after.record_probe(kind, victim, seen.now);
                after.is_only_probing()
            })
    }

    /// Handles a request outside a dialog without credentials.
    fn handle_plain_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        parties: &Parties<'_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        match message.method() {
            Some(b"ACK") => {
                return self.count_unknown_dialog(captured, AttackKind::Invite, findings);
            }
            Some(b"CANCEL" | b"BYE" | b"PRACK" | b"UPDATE" | b"INFO") => return,
            Some(_) | None => {}
        }
        let to_user = parties.to_user;
        let callee = self.callee(captured, to_user);
        let victim = self.visibility.state_of(path.victim, seen.now);
        let limits = &self.prepared.policy.limits;
        let Some(source) = self.sources.entry_or_insert(path.source, seen.now) else {
            return;
        };
        if source.agent.is_none() {
            source.agent = self.agents.intern(message.user_agents.first());
        }
        let captured = &CapturedMessage {
            is_proven: source.record_and_check_proof(captured.is_proven, seen.now),
            ..*captured
        };
        source.record_probe(kind, callee.victim, seen.now);
        let is_steady = source.has_called && kind == AttackKind::Options && source.is_steady();
        source.has_called &= !is_steady;
        let is_within_limit = consume_request_rate(source, limits, &self.protected, path, seen.now);
        let is_for_nobody =
            to_user.is_empty() || (kind == AttackKind::Options && to_user == KEEPALIVE_USER);
        if !is_for_nobody {
            let VictimState {
                has_responded,
                is_down,
                is_registrar,
            } = victim;
            source.record_plain_request(
                PlainRequest {
                    callee,
                    is_heard: has_responded,
                    is_down,
                    is_registrar,
                },
                limits,
                seen.now,
            );
        }
        let needs_check = source.claim_check(limits);
        let has_enough_to_judge = source.has_enough_to_judge(limits);
        if has_enough_to_judge && kind == AttackKind::Register {
            source.has_changed_agent |=
                self.agents.intern(message.user_agents.first()) != source.agent;
        }
        if is_steady
            && self
                .protected
                .callers
                .record_steady_checks(path.source, path.victim, seen.now)
        {
            self.protected.queue_trunk_report(path.source, path.victim);
            self.protected.record_working_trunk(
                path.source,
                captured.source_port,
                path.victim,
                seen.now,
            );
        }
        if !is_within_limit {
            let detection = Detection::new(
                Rule::RequestRate,
                kind,
                captured.is_proven,
                limits.requests.burst,
            );
            self.detect_in_message(captured, detection, findings);
        }
        if needs_check {
            self.schedule_check(captured, kind);
        }
        if has_enough_to_judge {
            self.judge_requests(captured, kind, findings);
        }
    }

    /// The user and address that a request is for.
    #[inline]
    pub(super) fn callee(&mut self, captured: &CapturedMessage<'_, '_>, user: &[u8]) -> Callee {
        let CapturedMessage {
            path,
            source_port: port,
            ..
        } = *captured;
        Callee {
            user: self.sources.user_hash(user),
            victim: self.sources.victim_hash(path.victim),
            port,
        }
    }

    /// Detects enumeration or a sweep if the source's unsuccessful requests reach a limit.
    #[cold]
    pub(super) fn judge_requests(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let triggered = self.unsuccessful_requests(captured.path, captured.seen.now);
        for (rule, count, has_received_responses) in triggered.into_iter().flatten() {
            let is_proven = has_received_responses
                || (captured.is_proven && self.has_needed_responses(rule, captured.path));
            self.detect_in_message(
                captured,
                Detection::new(rule, kind, is_proven, count),
                findings,
            );
        }
    }

    /// Whether the rule can rely on this victim: enumeration needs a victim whose responses are
    /// seen.
    pub(super) fn has_needed_responses(&self, rule: Rule, path: Path) -> bool {
        rule != Rule::Enumeration || self.visibility.has_responded(path.victim)
    }

    /// Handles a request with the victim's tag: within a dialog, or the ACK of a refusal. Knowing
    /// the tag proves that the source received the response.
    fn handle_in_dialog_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        parties: &Parties<'_>,
        tag: &[u8],
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if message.method() != Some(b"ACK") || seen.is_tunnelled {
            return;
        }
        let Some(origin) = self
            .proofs
            .tag_echo(path.source, path.victim, tag, seen.now)
        else {
            return self.count_unknown_dialog(captured, AttackKind::Invite, findings);
        };
        if origin == TagOrigin::Predictable {
            return;
        }
        let to_user = parties.to_user;
        let user = self.sources.user_hash(to_user);
        let mut is_detected = false;
        let mut was_unsuccessful = false;
        if let Some(source) = self.sources.get(path.source) {
            was_unsuccessful = source.record_receipt(user);
            is_detected = source.is_detected;
            source.has_called |= origin == TagOrigin::Answered;
        }
        let is_registered = self.protected.has(path.source, path.victim, seen.now);
        let is_trunk = origin == TagOrigin::Answered
            && !is_detected
            && !is_registered
            && self
                .protected
                .callers
                .record_answered_call(path.source, path.victim, seen.now);
        if is_trunk {
            self.protected.queue_trunk_report(path.source, path.victim);
        }
        if origin == TagOrigin::Answered
            && self
                .protected
                .callers
                .is_trunk(path.source, path.victim, seen.now)
        {
            self.protected.record_working_trunk(
                path.source,
                captured.source_port,
                path.victim,
                seen.now,
            );
        }
        self.judge_requests(captured, AttackKind::Invite, findings);
        let captured = &CapturedMessage {
            is_proven: true,
            ..*captured
        };
        self.check_prefix_walk(captured, to_user, false, findings);
        // A call to a busy user, or one with credentials, does not count.
        if origin == TagOrigin::Refused
            && was_unsuccessful
            && is_foreign(to_user)
            && !self.has_relationship(path, seen)
        {
            self.count_refused_foreign_call(captured, ViolationCounter::PointsProven, findings);
        }
    }

    /// Checks a refused call, or the ACK of a refusal, for a prefix walk.
    pub(super) fn check_prefix_walk(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        user: &[u8],
        is_forbidden: bool,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            path,
            seen,
            is_proven,
            ..
        } = *captured;
        let Limit { count, within } = self.prepared.policy.limits.prefixes;
        // Registered users who may call abroad try a prefix or two.
        let is_known = self.protected.has(path.source, path.victim, seen.now);
        let limit = Limit {
            count: if is_known {
                count.saturating_mul(2)
            } else {
                count
            },
            within,
        };
        if let Some(walked) = self.prefix_walk.record_refused_call(
            path.source,
            user,
            is_proven,
            is_forbidden,
            limit,
            seen.now,
        ) {
            let detection = Detection::new(
                Rule::PrefixWalk,
                AttackKind::Invite,
                walked.is_proven,
                walked.prefixes,
            );
            self.detect_in_message(captured, detection, findings);
        }
    }

    /// Reports a scanner's packet with the address of an exempt source, which is an attempt to get
    /// that address blocked.
    #[cold]
    fn report_spoofed_exempt_source(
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
        if !self.prepared.is_never_blamed(path.source)
            || self.user_agents.find(message.user_agents.iter()).is_none()
        {
            return;
        }
        let detection = Detection::new(Rule::BlockedUserAgent, kind, captured.is_proven, 1)
            .with_message_details(captured);
        let topic = (NoteKind::SpoofSuspected, detection.rule as u64);
        self.report_note(
            (path, captured.source_port),
            topic,
            &detection,
            seen,
            findings,
        );
    }

    /// Handles a datagram to a TFTP server, or between the ports of a transfer.
    pub(super) fn handle_tftp(
        &mut self,
        datagram: &Datagram<'_>,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        if !self.prepared.watches_tftp {
            return;
        }
        let limits = &self.prepared.policy.limits;
        let Datagram {
            source_port,
            destination_port,
            payload,
            ..
        } = *datagram;
        let path = datagram.path();
        let back = datagram.path_back();
        let (path, port, finding) = if destination_port == TFTP {
            if self.is_never_blamed(path) {
                return;
            }
            (
                path,
                source_port,
                self.tftp
                    .on_request((path.source, source_port), payload, limits, seen.now),
            )
        } else {
            // DATA and ERROR have four bytes of header. An ACK has nothing else.
            let [0, 3..=5, _, _, ..] = payload else {
                return;
            };
            let source_end = (path.source, source_port);
            let destination_end = (back.source, destination_port);
            let from_client = (source_end, destination_end);
            let to_client = (destination_end, source_end);
            let finding = self
                .tftp
                .on_transfer_packet(from_client, true, payload, limits, seen.now)
                .or_else(|| {
                    self.tftp
                        .on_transfer_packet(to_client, false, payload, limits, seen.now)
                });
            (back, destination_port, finding)
        };
        let detection =
            |is_proven, count| Detection::new(Rule::Tftp, AttackKind::Tftp, is_proven, count);
        match finding {
            None => {}
            // Registered phones identify an office whose phones all start at once.
            Some(TftpFinding::Proven { count }) if !self.has_phones(path, seen.now) => {
                self.handle_detection((path, port), detection(true, count), seen, findings);
            }
            Some(TftpFinding::TooMany | TftpFinding::Proven { .. }) => {
                self.handle_detection(
                    (path, port),
                    detection(false, limits.tftp.burst),
                    seen,
                    findings,
                );
            }
            Some(TftpFinding::Unsuccessful { phones }) => {
                let topic = (NoteKind::RuleObserved, Rule::Tftp as u64);
                self.report_note(
                    (path, port),
                    topic,
                    &detection(false, phones),
                    seen,
                    findings,
                );
            }
        }
    }
}

/// Whether a request starts something new outside a dialog.
pub(super) fn is_opening_request(message: &Message<'_>) -> bool {
    let is_in_call = message.to().is_some_and(|to| to.tag().is_some());
    !is_in_call && !matches!(message.method(), Some(b"ACK" | b"CANCEL" | b"BYE"))
}

/// Counts a request without credentials or of an unknown dialog; false if there are too many.
pub(super) fn consume_request_rate(
    source: &mut Source,
    limits: &Limits,
    protected: &Protected,
    path: Path,
    now: Timestamp,
) -> bool {
    source.count_plain_request(
        limits.requests,
        limits.protected_requests,
        || protected.is_known_source(path.source, path.victim, now),
        now,
    )
}

/// The users and tags of a request, read once.
#[derive(Clone, Copy)]
pub(super) struct Parties<'a> {
    /// The user in the Request-URI.
    pub(super) request_uri_user: &'a [u8],
    /// The user in To.
    pub(super) to_user: &'a [u8],
    /// The victim's tag, within a dialog.
    pub(super) to_tag: Option<&'a [u8]>,
    /// The user in From.
    pub(super) from_user: &'a [u8],
    from_tag: &'a [u8],
    /// The owner of the password that would be tried: To in a REGISTER, From in any other request.
    pub(super) owner: Option<NameAddr<'a>>,
}

impl<'a> Parties<'a> {
    fn of(message: &Message<'a>) -> Self {
        let to = message.to();
        let from = message.from();
        let (called, is_registration) = match message.start {
            StartLine::Request { uri, method, .. } => (Uri::user_of(uri), method == b"REGISTER"),
            StartLine::Response { .. } => (&[][..], false),
        };
        Self {
            request_uri_user: called,
            to_user: to.map(|to| to.user()).unwrap_or_default(),
            to_tag: to.and_then(|to| to.tag()),
            from_user: from.map(|from| from.user()).unwrap_or_default(),
            from_tag: from.and_then(|from| from.tag()).unwrap_or_default(),
            owner: if is_registration { to } else { from },
        }
    }
}
