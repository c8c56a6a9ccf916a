//! Responses: what the victim's answer says about the source of the request.

use log_format::event::{AttackKind, NoteKind, Rule};
use sip::{Branch, Message};

use super::auth_failure::Rejected;
use super::detection::Detection;
use super::request::consume_request_rate;
use super::{CapturedMessage, Engine, attack_kind_of_method};
use crate::detect::agents::AgentId;
use crate::detect::one_way::Inferred;
use crate::detect::prefix_walk::{country_called, is_foreign, is_whole_number};
use crate::detect::sources::ViolationCounter;
use crate::detect::{
    AccountName, Ambiguity, Answer, Attempt, AttemptOutcome, CredentialState, Masking, Realms,
    Strength, Subject, judge,
};
use crate::keyed::{Key, Purpose};
use crate::observation::Finding;
use crate::proof::{self, Echo, TagOrigin};
use crate::transaction::Answered;

/// The maximum number of challenges that are read from one response. Servers send one for each
/// algorithm.
const MAX_CHALLENGES: usize = 4;
/// The offence points for a refused call to a foreign number.
pub(super) const FOREIGN_CALL_POINTS: u16 = 2;
/// Response to a request of an unknown dialog (RFC 3261, 21.4.19).
const NO_SUCH_CALL: u16 = 481;
/// The offence points that an answered call refunds.
const ANSWERED_CALL_REFUND: u16 = 2 * FOREIGN_CALL_POINTS;

/// The fields of a response's challenges, each read once.
#[derive(Default)]
struct Challenges<'a> {
    /// The realm of the first challenge.
    realm: Option<&'a [u8]>,
    is_stale: bool,
    /// The nonce of each challenge; empty if it has none.
    nonces: [&'a [u8]; MAX_CHALLENGES],
}

impl<'a> Challenges<'a> {
    fn of(message: &Message<'a>) -> Self {
        let mut challenges = Self::default();
        for (challenge, index) in message.all_challenges().zip(0..MAX_CHALLENGES) {
            challenges.realm = challenges.realm.or(Some(challenge.realm));
            challenges.is_stale |= challenge.stale;
            if let Some(slot) = challenges.nonces.get_mut(index) {
                *slot = challenge.nonce;
            }
        }
        challenges
    }
}

impl Engine {
    /// Handles a final response of a victim.
    pub(super) fn handle_response(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        status: u16,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        self.visibility
            .answered(path.victim, path.victim_port, path.source, seen.now);
        let kind = attack_kind_of_method(method_of(message));
        let has_clients = self.visibility.has_clients(path.victim);
        if !has_clients {
            self.record_partner_response(captured, kind, findings);
        }
        let is_challenge = matches!(status, 401 | 407);
        // Most responses to OPTIONS need no branch.
        let needs_branch =
            is_challenge || kind == AttackKind::Invite || self.transactions.may_have_pending(kind);
        let branch = if needs_branch {
            message.checked_branch()
        } else {
            Branch::default()
        };
        if kind == AttackKind::Invite && !seen.is_tunnelled {
            self.record_response_tag(captured, branch, status);
        }
        let challenges = if is_challenge {
            Challenges::of(message)
        } else {
            Challenges::default()
        };
        if is_challenge && challenges.realm.is_none() && captured.may_lack_headers() {
            // The missing part may have said that only the nonce was too old.
            return;
        }
        let answer = Answer {
            status,
            is_stale: challenges.is_stale,
        };
        match self.transactions.match_response(
            path,
            kind,
            (message, branch.value),
            status,
            seen.now,
        ) {
            Answered::Attempt(attempt, key) => {
                let is_registrar = kind == AttackKind::Register && !attempt.is_tunnelled;
                if is_registrar && (has_clients || !self.goes_outside(path)) {
                    self.visibility.mark_as_registrar(path.victim);
                }
                let mut attempt_outcome = judge(&attempt, answer, || {
                    self.realm_hash(challenges.realm.unwrap_or_default())
                });
                // The response may be to another sender's request with the same branch.
                let sender = || {
                    self.user_name_hash(message.from().map(|from| from.user()).unwrap_or_default())
                };
                let has_passed = matches!(
                    attempt_outcome,
                    AttemptOutcome::Success | AttemptOutcome::Passed
                );
                if has_passed && kind != AttackKind::Register && sender() != attempt.name.owner {
                    attempt_outcome = AttemptOutcome::Neutral;
                }
                self.transactions.record_outcome(kind, key, attempt_outcome);
                if let Some(source) = self
                    .sources
                    .get(path.source)
                    .filter(|source| source.attempt == key)
                {
                    source.attempt = 0;
                }
                self.apply_outcome(captured, &attempt, attempt_outcome, findings);
                if attempt.has_invented_nonce() {
                    self.answer_to_plain_request(captured, kind, answer, findings);
                }
            }
            Answered::Unknown
                if self.is_never_blamed(path)
                    || self
                        .forged
                        .has_recent_request(path.source, path.victim, seen.now) =>
            {
                self.handle_response_to_server(captured, answer, findings);
            }
            Answered::Unknown => self.answer_to_plain_request(captured, kind, answer, findings),
            Answered::Again => {}
        }
        // The nonce is recorded only after the attempt is judged, since the source did not have it
        // yet when it sent the request.
        if is_challenge && !seen.is_tunnelled {
            self.record_challenges(captured, kind, branch, has_clients, &challenges);
        }
    }

    #[inline]
    fn record_challenges(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        branch: Branch<'_>,
        has_clients: bool,
        challenges: &Challenges<'_>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if matches!(kind, AttackKind::Invite | AttackKind::Other) {
            self.challenged
                .insert(self.challenge_hash(message, path, kind));
        }
        let fields = [
            branch.value.unwrap_or_default(),
            message.call_id().unwrap_or_default(),
        ];
        // An outsider's challenges answer no request, or one of our systems.
        let is_ours = has_clients
            || self.prepared.is_protected(path.victim)
            || (self
                .visibility
                .directions_seen(path.victim, seen.now)
                .requests
                && !self.is_own_system(path.source));
        // A forger can divert the nonce for another address to its own.
        let is_diverted = is_ours && branch.is_odd;
        for nonce in challenges.nonces.iter().filter(|nonce| !nonce.is_empty()) {
            // A guesser may also repeat a nonce that it has received, to make that nonce useless as
            // proof.
            let is_predictable = proof::is_nonce_derived_from(nonce, fields)
                && self.proofs.check_echo(
                    self.proofs.hash_echo(path.source, path.victim, nonce),
                    seen.now,
                ) == Echo::Nothing;
            if is_diverted || (is_predictable && is_ours) {
                self.proofs.mark_shared(nonce, seen.now);
            }
            self.proofs
                .sent(path.source, path.victim, is_ours, nonce, seen.now);
        }
    }

    /// Notes the tag of a response to an INVITE.
    fn record_response_tag(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        branch: Branch<'_>,
        status: u16,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let Some(tag) = message.to().and_then(|to| to.tag()) else {
            return;
        };
        let fields = || {
            [
                branch.value,
                message.call_id(),
                message.from().and_then(|from| from.tag()),
            ]
        };
        let origin = match status {
            401 | 407 => TagOrigin::Predictable,
            _ if branch.is_odd => TagOrigin::Predictable,
            _ if proof::is_tag_derived_from(tag, fields().map(Option::unwrap_or_default)) => {
                TagOrigin::Predictable
            }
            200..=299 => TagOrigin::Answered,
            // A server may compute the tag of a refusal in a way that is unknown here. That must
            // never cost a working phone.
            _ if self.protected.has(path.source, path.victim, seen.now) => TagOrigin::Predictable,
            _ => TagOrigin::Refused,
        };
        self.proofs
            .record_sent_tag(path.source, path.victim, tag, origin, seen.now);
    }

    fn apply_outcome(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attempt: &Attempt,
        attempt_outcome: AttemptOutcome,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let pair = (path.source, path.victim);
        let account = attempt.account as u32;
        let is_registration = attempt.kind == AttackKind::Register;
        match attempt_outcome {
            AttemptOutcome::Neutral => {}
            AttemptOutcome::AuthFailure(..) if attempt.masking == Masking::Counted => {}
            AttemptOutcome::Success | AttemptOutcome::Passed
                if seen.is_tunnelled || attempt.is_tunnelled => {}
            AttemptOutcome::Passed => {
                self.bad_registrations
                    .clear(pair, account, attempt.users_hash, false);
            }
            AttemptOutcome::Success => {
                let had_failed = self.bad_registrations.clear(
                    pair,
                    account,
                    attempt.users_hash,
                    is_registration,
                );
                let is_unknown = attempt.credentials == CredentialState::Unknown;
                if self.protected.record_success(path, attempt, seen.now) || had_failed {
                    self.accounts
                        .succeeded(attempt.account, Subject::of(path.source), seen.now);
                    self.report_evicted_phones(captured, findings);
                }
                let victim = self.sources.victim_hash(path.victim);
                self.sources.succeed(path.source, victim);
                if is_registration && is_unknown {
                    // A router with two lines may have received the challenge by the other one.
                    let user = self
                        .sources
                        .user_hash(message.to().map(|to| to.user()).unwrap_or_default());
                    self.proofs
                        .mark(registration_hash(self.key, victim, user), seen.now);
                }
            }
            AttemptOutcome::AuthFailure(strength, ambiguity) => {
                self.handle_auth_failure(
                    &Rejected::of(captured, attempt),
                    strength,
                    ambiguity,
                    findings,
                );
            }
        }
    }

    /// Handles a response to a request without credentials or with an invented nonce, or to one
    /// that was not captured.
    fn answer_to_plain_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        answer: Answer,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        if kind == AttackKind::Register
            && !self
                .visibility
                .directions_seen(path.victim, seen.now)
                .requests
        {
            // Anybody can send one of our systems a response that it never asked for.
            let is_ours = self.prepared.is_protected(path.source)
                || self.visibility.has_responded(path.source);
            // A server's host sees its requests, and its root can make it send responses anywhere.
            if !is_ours && !self.is_between_servers && !self.servers.has_address(path.victim) {
                self.handle_response_without_request(captured, answer, findings);
            }
            return;
        }
        // In a tunnel, a success may be forged to hide an enumeration.
        if seen.is_tunnelled && matches!(answer.status, 200..=299 | 480 | 486 | 487 | 600 | 603) {
            return;
        }
        if answer.status == NO_SUCH_CALL {
            return self.count_unknown_dialog(captured, kind, findings);
        }
        self.handle_response_about_user(captured, kind, answer, findings);
    }

    /// Handles a response that reveals whether the requested user exists.
    #[inline(always)]
    fn handle_response_about_user(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        answer: Answer,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let to_user = message.to().map(|to| to.user()).unwrap_or_default();
        let callee = self.callee(captured, to_user);
        let is_misdialled = kind == AttackKind::Invite
            && matches!(answer.status, 404 | 484 | 604)
            && self.allow_as_misdialled(captured, to_user, callee.user);
        let limits = &self.prepared.policy.limits;
        // Only the methods without a kind of their own matter below.
        let method = if kind == AttackKind::Other {
            method_of(message)
        } else {
            &[]
        };
        // A phone subscribes for its own user. A MESSAGE goes to another one.
        let is_about_own_user =
            || method != b"MESSAGE" && message.from().is_some_and(|from| from.user() == to_user);
        let is_addressed_to_user = matches!(method, b"SUBSCRIBE" | b"MESSAGE" | b"PUBLISH");
        let is_known = || {
            self.protected
                .is_known_source(path.source, path.victim, seen.now)
        };
        let is_trunk = || {
            self.protected
                .callers
                .is_trunk(path.source, path.victim, seen.now)
        };
        let Some(source) = self
            .sources
            .get(path.source)
            .filter(|source| !source.is_truncated)
        else {
            return;
        };
        source.record_victim_response(callee.victim);
        let is_connected = captured.is_proven;
        let is_proven = source.record_and_check_proof(captured.is_proven, seen.now);
        let captured = &CapturedMessage {
            is_proven,
            ..*captured
        };
        match (answer.status, kind) {
            (401 | 407, AttackKind::Register | AttackKind::Invite | AttackKind::Other) => {
                source.record_challenge(
                    callee.user,
                    kind == AttackKind::Other && is_about_own_user(),
                    seen.now,
                );
            }
            // A trunk always delivers some calls to numbers that are not in use.
            (403 | 404 | 484 | 604, AttackKind::Invite) if is_trunk() => {}
            _ if is_misdialled => {
                return self.check_prefix_walk(captured, to_user, false, findings);
            }
            (403 | 404 | 604, AttackKind::Register)
            | (403 | 404 | 484 | 604, AttackKind::Invite | AttackKind::Options)
                if kind != AttackKind::Options || !is_about_own_user() =>
            {
                source.record_refusal(callee, is_connected, limits, seen.now);
                self.statistics.enumerations += 1;
            }
            // Phones watch extensions that were removed, and trunks deliver messages to numbers not
            // in use.
            (403 | 404 | 604, AttackKind::Other) if is_addressed_to_user && !is_known() => {
                if is_about_own_user() {
                    source.record_unchallenged_response(callee, limits, seen.now);
                } else {
                    source.record_refusal(callee, is_connected, limits, seen.now);
                }
                self.statistics.enumerations += 1;
            }
            // The user exists, so this is no enumeration.
            (200..=299, AttackKind::Options) => return source.count_existing_user(),
            (_, AttackKind::Options) => {
                source.record_unchallenged_response(callee, limits, seen.now)
            }
            (200..=299, AttackKind::Register | AttackKind::Invite) => {
                return self.handle_accepted_request(captured, kind, answer.status, findings);
            }
            (200..=299, AttackKind::Other) if is_addressed_to_user => {
                return self.handle_accepted_request(captured, kind, answer.status, findings);
            }
            // The callee is busy or declined, so the victim lets this source call.
            (480 | 486 | 487 | 600 | 603, AttackKind::Invite) => {
                return source.refund_points(ANSWERED_CALL_REFUND);
            }
            _ => return,
        }
        let has_enough_to_judge = source.has_enough_to_judge(limits);
        if kind == AttackKind::Invite {
            self.check_foreign_call(captured, to_user, answer.status, findings);
        } else if matches!(answer.status, 403 | 404 | 604) {
            self.count_unknown_user(captured, kind, callee.user, is_about_own_user(), findings);
        }
        if has_enough_to_judge {
            self.judge_requests(captured, kind, findings);
        }
    }

    /// Whether a call to an unknown number may be one that a new trunk delivers: both numbers are
    /// written as carriers do, and the source has not used up its allowance of such calls.
    #[cold]
    fn allow_as_misdialled(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        to_user: &[u8],
        user: u32,
    ) -> bool {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let caller = message.from().map(|from| from.user()).unwrap_or_default();
        is_whole_number(to_user)
            && (is_whole_number(caller) || caller.eq_ignore_ascii_case(b"anonymous"))
            && !self
                .protected
                .is_known_source(path.source, path.victim, seen.now)
            && self.walks.record_unknown_number(
                (path.source, path.victim),
                user,
                country_called(to_user),
                seen.now,
            )
    }

    /// Handles a request that the victim accepted without credentials, which shows that the source
    /// has a relationship with it.
    fn handle_accepted_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        status: u16,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { message, path, .. } = *captured;
        let victim = self.sources.victim_hash(path.victim);
        self.sources.succeed(path.source, victim);
        if kind == AttackKind::Invite {
            // A source whose calls are mostly answered is a trunk, and some of its numbers are
            // always wrong.
            if let Some(source) = self.sources.get(path.source) {
                source.refund_points(ANSWERED_CALL_REFUND);
            }
            let to_user = message.to().map(|to| to.user()).unwrap_or_default();
            self.check_foreign_call(captured, to_user, status, findings);
        }
    }

    /// Counts a request of a dialog that the victim does not know. A few come late; many are a
    /// flood of invented dialogs. If the victim's responses are not seen, its dialogs are unknown.
    pub(super) fn count_unknown_dialog(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            path,
            is_proven,
            seen,
            ..
        } = *captured;
        let limits = &self.prepared.policy.limits;
        let sees_responses = self
            .visibility
            .directions_seen(path.victim, seen.now)
            .answers;
        let Some(source) = self.sources.entry_or_insert(path.source, seen.now) else {
            return;
        };
        let is_proven = source.record_and_check_proof(is_proven, seen.now);
        let is_within_limit = if sees_responses {
            consume_request_rate(source, limits, &self.protected, path, seen.now)
        } else {
            source.count_unknown_dialog_request(limits.protected_requests, seen.now)
        };
        if !is_within_limit {
            let detection =
                Detection::new(Rule::RequestRate, kind, is_proven, limits.requests.burst);
            self.detect_in_message(captured, detection, findings);
        }
    }

    /// Rates a call without credentials to a foreign number.
    fn check_foreign_call(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        user: &[u8],
        status: u16,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        let is_refused = matches!(status, 401 | 403 | 404 | 407 | 484);
        if is_refused {
            self.check_prefix_walk(captured, user, !matches!(status, 404 | 484), findings);
        }
        if !is_foreign(user)
            || self.protected.has(path.source, path.victim, seen.now)
            || self.protected.has(path.victim, path.source, seen.now)
            // A carrier writes the system's own number with its country code, too.
            || (is_refused && self.service.is_own_number(path.victim, user))
        {
            return;
        }
        if !is_refused {
            let detection = Detection::new(Rule::TollFraud, AttackKind::Invite, false, 1)
                .with_message_details(captured);
            let topic = (NoteKind::CallFromUnknown, 0);
            return self.report_note(
                (path, captured.source_port),
                topic,
                &detection,
                seen,
                findings,
            );
        }
        self.count_refused_foreign_call(captured, ViolationCounter::Points, findings);
    }

    /// Counts a refused call to a foreign number.
    pub(super) fn count_refused_foreign_call(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        count: ViolationCounter,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            path,
            is_proven,
            seen,
            ..
        } = *captured;
        let limit = self.prepared.policy.limits.points;
        let source = self.sources.entry_or_insert(path.source, seen.now);
        let count = source
            .and_then(|source| source.count_violation(count, FOREIGN_CALL_POINTS, limit, seen.now));
        if let Some(count) = count {
            let detection = Detection::new(Rule::TollFraud, AttackKind::Invite, is_proven, count);
            self.detect_in_message(captured, detection, findings);
        }
    }

    /// Handles a response to a REGISTER where requests are not captured. The source is the receiver
    /// of the response, and its address may be forged.
    fn handle_response_without_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        answer: Answer,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let call = self
            .key
            .hash(Purpose::Transaction)
            .bytes(message.call_id().unwrap_or_default())
            .finish();
        let cseq = message.cseq().map_or(0, |cseq| cseq.number);
        let inferred = self.one_way.record_response(
            path.source,
            call,
            cseq,
            answer.status,
            answer.is_stale,
            seen.now,
        );
        let attempt = self.attempt_from_response(captured);
        match inferred {
            Inferred::Nothing => {}
            Inferred::Accepted => {
                self.apply_outcome(captured, &attempt, AttemptOutcome::Success, findings)
            }
            Inferred::Rejected => {
                self.apply_outcome(
                    captured,
                    &attempt,
                    AttemptOutcome::AuthFailure(Strength::Unproven, Ambiguity::None),
                    findings,
                );
            }
        }
    }

    /// Reconstructs an attempt from its response, because the request was not captured.
    fn attempt_from_response(&self, captured: &CapturedMessage<'_, '_>) -> Attempt {
        let CapturedMessage {
            message,
            path,
            source_port,
            is_proven,
            seen,
        } = *captured;
        let owner = message.to().map(|to| to.parsed_uri()).unwrap_or_default();
        let account = self
            .key
            .hash(Purpose::Account)
            .address(path.victim)
            .bytes(owner.user);
        let account = account.lower_case(owner.host).finish();
        let name = self.user_name_hash(owner.user);
        Attempt {
            kind: AttackKind::Register,
            credentials: CredentialState::Unknown,
            realms: Realms::Many,
            account,
            name: AccountName {
                user: name,
                owner: name,
                login: 0,
            },
            users_hash: name,
            nonce: 0,
            fingerprint: name.into(),
            source_port,
            is_proven,
            is_tunnelled: seen.is_tunnelled,
            is_nonce_reused: false,
            may_have_valid_nonce: true,
            is_challenged: false,
            is_presumed_rejected: false,
            masking: Masking::None,
            calls_abroad: false,
            agent: AgentId::default(),
        }
    }

    /// Handles a peer's challenge to a request of the victim, which may be an attempt to get a hash
    /// of its password.
    pub(super) fn handle_peer_challenge(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let is_bye = message.cseq().is_some_and(|cseq| cseq.method == b"BYE");
        let branch = message.branch().unwrap_or_default();
        if !is_bye
            || self.is_never_blamed(path)
            || self.protected.has(path.victim, path.source, seen.now)
        {
            return;
        }
        if !seen.is_tunnelled
            && self
                .leaks
                .is_leak(path.victim, path.source, branch, seen.now)
        {
            // The challenge repeats the branch of a request that went to this address only.
            let detection = Detection::new(Rule::DigestLeak, AttackKind::Other, true, 1);
            self.detect_in_message(captured, detection, findings);
        }
    }
}

/// The method of the request that a response answers.
#[inline]
fn method_of<'a>(response: &Message<'a>) -> &'a [u8] {
    response.cseq().map_or(&[], |cseq| cseq.method)
}

/// Hash of the fact that this user has registered at this victim with a nonce from elsewhere.
pub(super) fn registration_hash(key: Key, victim: u32, user: u32) -> u64 {
    key.hash(Purpose::Registered)
        .add_u32(victim)
        .add_u32(user)
        .finish()
}
