//! Requests: what they show about their source before the victim answers.

use log_format::event::{AttackKind, Evidence, NoteKind, Rule, Sanction};
use log_format::time::Timestamp;
use sip::{Credentials, Message, NameAddr, StartLine, Uri};

use super::answer::FOREIGN_CALL;
use super::charge::Charge;
use super::{Engine, Seen, Sighting};
use crate::detect::agents::AgentId;
use crate::detect::bad_registrations::SourceFacts;
use crate::detect::deltas::Struck;
use crate::detect::one_way::Sent;
use crate::detect::prefix_walk::is_foreign;
use crate::detect::protected::Protected;
use crate::detect::sources::{Callee, Count, PlainRequest, Source};
use crate::detect::targets::Level;
use crate::detect::tftp::TftpFinding;
use crate::detect::user_agents::Claim;
use crate::detect::visibility::VictimState;
use crate::detect::{Attempt, CredentialState, Strength, Subject, fingerprints, injection};
use crate::keyed::{Folded, Hash, Purpose};
use crate::observation::Finding;
use crate::packet::Datagram;
use crate::policy::{Limit, Limits, TFTP};
use crate::proof::{Repeated, TagOrigin};
use crate::transaction::Path;

/// The user that border controllers of carriers put into keepalives. Others name no user.
const KEEPALIVE: &[u8] = b"ping";
/// A blocked user agent that administrators also use to test a system.
const DIAGNOSTIC: &[u8] = b"sipsak";
/// Wrong passwords that an account's owner may need away from home while others guess at the same
/// system.
const TRIES_OF_OWNERS: u32 = 4;
/// Points of an injection. A refused call to a foreign number has [`FOREIGN_CALL`].
const INJECTION: u16 = 3;

impl Engine {
    #[inline]
    pub(super) fn request(
        &mut self,
        sighting: &Sighting<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, seen, .. } = *sighting;
        if self.is_exempt(path) {
            self.statistics.exempt += 1;
            self.note_forged(sighting, kind, findings);
            if opens(message) && !self.visibility.is_system(path.victim) {
                self.note_partner((path, true), seen);
            }
            return;
        }
        // The first nonce is hashed early, so that its bucket is loaded when the proof is checked.
        let mut others = message.all_credentials();
        let first = others.next();
        let first = first.as_ref().map(|first| (first, self.repeated_nonce(sighting, first)));
        let parties = Parties::of(message);
        let is_new = self.count_source(path.source);
        let is_client = parties.tag.is_none() && !seen.is_tunnelled;
        if self.visibility.asked(path.victim, is_client.then_some(path.source), seen.now) {
            let charge = Charge::new(Rule::Volume, kind, false, 0);
            let about = (NoteKind::VictimSilent, 0);
            self.note((path, sighting.source_port), about, (&charge, seen), findings);
        }
        let attempt =
            message.has_credentials().then(|| self.attempt(sighting, (&parties, kind), first, others));
        let is_echo = attempt.is_some_and(|attempt| attempt.credentials == CredentialState::Echoed);
        let is_proven = sighting.is_proven || is_echo;
        self.check_marks(&Sighting { is_proven, ..*sighting }, &parties, kind, findings);
        if attempt.is_none() && sighting.is_in_part() {
            return self.truncated_request(path, seen);
        }
        // Where responses are seen, invented credentials outside a REGISTER count as none.
        let attempt = attempt.filter(|attempt| {
            let is_invented = kind != AttackKind::Register && attempt.credentials == CredentialState::Unknown;
            !is_invented || !self.visibility.seen(path.victim, seen.now).answers
        });
        match (attempt, parties.tag) {
            (Some(attempt), _) => self.credentials(sighting, &parties, attempt, findings),
            (None, None) => {
                if is_new {
                    self.new_source(sighting, kind, findings);
                }
                self.plain_request(sighting, (&parties, is_new), kind, findings);
            }
            (None, Some(tag)) => self.within_call(sighting, &parties, tag, findings),
        }
    }

    /// A request whose credentials may have been cut off, so that its response does not count
    /// either.
    #[cold]
    fn truncated_request(&mut self, path: Path, seen: Seen) {
        if let Some(source) = self.sources.enter(path.source, seen.now) {
            source.is_truncated = true;
        }
    }

    /// Checks what a single message shows: user agent, format, decoys and injections.
    fn check_marks(
        &mut self,
        sighting: &Sighting<'_, '_>,
        parties: &Parties<'_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, is_proven, seen, .. } = *sighting;
        match self.user_agents.find(message.user_agents.iter()) {
            Some(Claim::Blocked(agent)) => {
                let mut charge = Charge::new(Rule::BlockedUserAgent, kind, is_proven, 1);
                let may_be_monitoring =
                    self.setting.policy.limits.spares_monitoring && agent.starts_with(DIAGNOSTIC);
                if may_be_monitoring && self.is_only_probing(sighting, kind) {
                    charge.most = Sanction::Observe;
                }
                self.charge_quoting(sighting, (charge, Some(agent)), findings);
            }
            None if !fingerprints::is_tool(parties.sender_tag, message) => {}
            Some(Claim::Known(_)) | None => {
                let charge = Charge::new(Rule::ToolFingerprint, kind, is_proven, 1);
                self.charge_message(sighting, charge, findings);
            }
        }
        let Parties { called, asked, sender, .. } = *parties;
        if self.setting.is_decoy(path.victim, if called.is_empty() { asked } else { called }) {
            if let Some(source) = self.sources.enter(path.source, seen.now) {
                source.is_decoyed = true;
            }
            self.charge_message(sighting, Charge::new(Rule::Decoy, kind, is_proven, 1), findings);
        }
        if [called, asked, sender].into_iter().any(injection::is_injection) {
            let limit = self.setting.policy.limits.points;
            let source = self.sources.enter(path.source, seen.now);
            let count = source.and_then(|source| source.offend(Count::Points, INJECTION, limit, seen.now));
            if let Some(count) = count {
                self.charge_message(
                    sighting,
                    Charge::new(Rule::UriInjection, kind, is_proven, count),
                    findings,
                );
            }
        }
    }

    /// Whether the source sends only OPTIONS at the pace of monitoring.
    fn is_only_probing(&mut self, sighting: &Sighting<'_, '_>, kind: AttackKind) -> bool {
        let Sighting { path, seen, .. } = *sighting;
        let source = self.sources.enter(path.source, seen.now);
        source.is_some_and(|source| source.is_only_probing(kind == AttackKind::Options, seen.now))
    }

    /// A request outside a dialog without credentials.
    fn plain_request(
        &mut self,
        sighting: &Sighting<'_, '_>,
        (parties, is_new): (&Parties<'_>, bool),
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, seen, .. } = *sighting;
        match message.method() {
            Some(b"ACK") => return self.unknown_dialog(sighting, AttackKind::Invite, findings),
            Some(b"CANCEL" | b"BYE" | b"PRACK" | b"UPDATE" | b"INFO") => return,
            Some(_) | None => {}
        }
        let asked = parties.asked;
        let callee = self.callee(sighting, asked);
        let victim = self.visibility.standing(path.victim, seen.now);
        if !victim.is_system {
            self.note_partner((path, is_new), seen);
        }
        let limits = &self.setting.policy.limits;
        let Some(source) = self.sources.enter(path.source, seen.now) else { return };
        if source.agent.is_none() {
            source.agent = self.agents.id(message.user_agents.first());
        }
        source.is_only_probing(kind == AttackKind::Options, seen.now);
        let is_within = is_within_rate(source, (limits, &self.protected), path, seen.now);
        let is_for_nobody = asked.is_empty() || (kind == AttackKind::Options && asked == KEEPALIVE);
        if !is_for_nobody {
            let VictimState { has_responded: is_heard, is_down, is_registrar, is_system: _ } = victim;
            source.ask(PlainRequest { callee, is_heard, is_down, is_registrar }, limits, seen.now);
        }
        let needs_check = source.needs_check(limits);
        let has_enough_to_judge = source.has_enough_to_judge(limits);
        if !is_within {
            let charge = Charge::new(Rule::RequestRate, kind, sighting.is_proven, limits.requests.burst);
            self.charge_message(sighting, charge, findings);
        }
        if needs_check {
            self.schedule_check(sighting, kind);
        }
        if has_enough_to_judge {
            self.judge_requests(sighting, kind, findings);
        }
    }

    /// The user and address that a request is for.
    #[inline]
    pub(super) fn callee(&mut self, sighting: &Sighting<'_, '_>, user: &[u8]) -> Callee {
        let Sighting { path, source_port: port, .. } = *sighting;
        Callee { user: self.sources.user_hash(user), victim: self.sources.victim_hash(path.victim), port }
    }

    /// Charges the source with enumeration or a sweep if its unsuccessful requests reach a limit.
    #[cold]
    pub(super) fn judge_requests(
        &mut self,
        sighting: &Sighting<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let triggered = self.unsuccessful_requests(sighting.path, sighting.seen.now);
        for (rule, count, has_responded) in triggered.into_iter().flatten() {
            let is_proven = has_responded || (sighting.is_proven && self.is_answered(rule, sighting.path));
            self.charge_message(sighting, Charge::new(rule, kind, is_proven, count), findings);
        }
    }

    /// Whether the rule can rely on this victim: enumeration needs a victim whose responses are
    /// seen.
    pub(super) fn is_answered(&self, rule: Rule, path: Path) -> bool {
        rule != Rule::Enumeration || self.visibility.has_responded(path.victim)
    }

    /// A request with the victim's tag: within a dialog, or the ACK of a refusal. Knowing the tag
    /// proves that the source received the response.
    fn within_call(
        &mut self,
        sighting: &Sighting<'_, '_>,
        parties: &Parties<'_>,
        tag: &[u8],
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, seen, .. } = *sighting;
        if message.method() != Some(b"ACK") || seen.is_tunnelled {
            return;
        }
        let Some(origin) = self.proofs.tag_echo(path.source, path.victim, tag, seen.now) else {
            return self.unknown_dialog(sighting, AttackKind::Invite, findings);
        };
        if origin == TagOrigin::Predictable {
            return;
        }
        let asked = parties.asked;
        let user = self.sources.user_hash(asked);
        let (mut is_charged, mut was_in_vain) = (false, false);
        if let Some(source) = self.sources.get(path.source) {
            was_in_vain = source.received(user);
            is_charged = source.is_charged;
        }
        let is_registered = self.protected.has(path.source, path.victim, seen.now);
        let is_trunk = origin == TagOrigin::Answered
            && !is_charged
            && !is_registered
            && self.protected.callers.answered(path.source, path.victim, seen.now);
        if is_trunk {
            self.protected.report_address(path.source);
        }
        self.judge_requests(sighting, AttackKind::Invite, findings);
        let sighting = &Sighting { is_proven: true, ..*sighting };
        self.check_prefix_walk(sighting, asked, findings);
        // A call to a busy user, or one with credentials, does not count.
        if origin == TagOrigin::Refused && was_in_vain && is_foreign(asked) && !self.has_business(path, seen)
        {
            self.foreign_call_refused(sighting, Count::PointsProven, findings);
        }
    }

    /// Checks a refused call, or the ACK of a refusal, for a prefix walk.
    pub(super) fn check_prefix_walk(
        &mut self,
        sighting: &Sighting<'_, '_>,
        user: &[u8],
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { path, seen, is_proven, .. } = *sighting;
        let Limit { count, within } = self.setting.policy.limits.prefixes;
        // Registered users who may call abroad try a prefix or two.
        let is_known = self.protected.has(path.source, path.victim, seen.now);
        let limit = Limit { count: if is_known { count.saturating_mul(2) } else { count }, within };
        if let Some(walked) = self.prefix_walk.called(path.source, (user, is_proven), limit, seen.now) {
            let charge = Charge::new(Rule::PrefixWalk, AttackKind::Invite, walked.is_proven, walked.prefixes);
            self.charge_message(sighting, charge, findings);
        }
    }

    /// A request with credentials, to be judged by its response.
    fn credentials(
        &mut self,
        sighting: &Sighting<'_, '_>,
        parties: &Parties<'_>,
        mut attempt: Attempt,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { message, path, seen, .. } = *sighting;
        self.protected.prefetch(path.source, path.victim);
        let Callee { user, victim, port: _ } = self.callee(sighting, parties.asked);
        let is_heard = self.visibility.seen(path.victim, seen.now).answers;
        attempt.is_challenged = parties.tag.is_some();
        if let Some(source) = self.sources.get(path.source) {
            // Invented credentials do not count as business. They can be recognised only where
            // responses are seen.
            let has_business = !is_heard || attempt.credentials != CredentialState::Unknown;
            source.is_only_probing(false, seen.now);
            attempt.is_challenged |= source.answer_challenge(user, has_business.then_some(victim));
            let is_echo = attempt.credentials == CredentialState::Echoed;
            if is_echo && !std::mem::replace(&mut source.has_proved, true) {
                self.targets.proved(path.victim, self.setting.policy.limits.flood, seen.now);
            }
            if !attempt.caller.is_none() {
                source.forgive(FOREIGN_CALL);
            }
        }
        if is_heard && attempt.credentials == CredentialState::Unknown {
            let limits = &self.setting.policy.limits;
            let source = self.sources.enter(path.source, seen.now);
            let needs_check = source.is_some_and(|source| {
                source.approach(victim, limits, seen.now);
                source.needs_check(limits)
            });
            if needs_check {
                self.schedule_check(sighting, attempt.kind);
            }
        }
        let is_new = self.transactions.asked(path, message, attempt, seen.now);
        if is_new && attempt.kind == AttackKind::Register && !is_heard {
            self.request_only(sighting, &attempt, findings);
        }
    }

    /// Credentials for a victim whose responses are not seen.
    #[cold]
    fn request_only(&mut self, sighting: &Sighting<'_, '_>, attempt: &Attempt, findings: &mut Vec<Finding>) {
        let Sighting { path, seen, .. } = *sighting;
        match self.one_way.sent(path.source, attempt.account, attempt.nonce, seen.now) {
            Sent::Once => return,
            Sent::Again => {}
            Sent::Rejected => {
                self.statistics.strikes += 1;
                self.strike(sighting, attempt, Strength::Weak, findings);
            }
        }
        let limit = self.setting.policy.limits.volume;
        let source = self.sources.enter(path.source, seen.now);
        let count = source.and_then(|source| source.offend(Count::Unanswered, 1, limit, seen.now));
        if let Some(count) = count {
            let charge = Charge::new(Rule::Volume, attempt.kind, sighting.is_proven, count);
            self.charge_message(sighting, charge, findings);
        }
    }

    /// Counts a rejected password.
    pub(super) fn strike(
        &mut self,
        sighting: &Sighting<'_, '_>,
        attempt: &Attempt,
        strength: Strength,
        findings: &mut Vec<Finding>,
    ) {
        let Sighting { path, seen, .. } = *sighting;
        let sources = self.setting.policy.limits.account_sources;
        let subject = Subject::of(path.source);
        let is_protected = self.protected.has(path.source, path.victim, seen.now);
        let place = (path, attempt.source_port);
        if strength == Strength::Proven && self.accounts.rejected(attempt.account, subject, sources, seen.now)
        {
            let charge = self.charge_of(attempt, Rule::AccountUnderAttack, sighting);
            let about = (NoteKind::AccountUnderAttack, attempt.account);
            self.note(place, about, (&charge, seen), findings);
        }
        let is_partner = self.is_partner(path, seen.now);
        let is_own = self.accounts.is_of(attempt.account, subject, seen.now);
        let is_stranger = strength == Strength::Proven && !is_protected && !is_partner && !is_own;
        let standing = SourceFacts {
            is_protected: is_protected || is_partner,
            is_account_attacked: self.accounts.is_under_attack(attempt.account, sources, seen.now),
            is_account_in_use: self.accounts.is_in_use(attempt.account, seen.now),
            is_connected: attempt.is_proven,
            is_own,
        };
        let struck = Struck { source: path.source, account: attempt.account, strength };
        let policy = &self.setting.policy;
        let is_on = |rule| policy.is_on_for(rule, path.victim);
        self.bad_registrations.aim_at(policy.systems.get(&path.victim));
        let outcome = self.bad_registrations.strike(struck, (attempt.source_port, standing), is_on, seen.now);
        self.has_suspect |= outcome.is_near;
        if outcome.is_stale {
            let charge = self.charge_of(attempt, Rule::SlowGuessing, sighting);
            let about = (NoteKind::StaleCredential, attempt.account);
            self.note(place, about, (&charge, seen), findings);
        }
        if let Some(triggered) = outcome.triggered {
            let charge = self.charge_of(attempt, triggered.rule, sighting);
            let most = if triggered.is_soft { Sanction::SoftBlock } else { charge.most };
            let charge = Charge {
                evidence: triggered.evidence,
                count: triggered.count,
                scope: triggered.scope,
                failures: outcome.failures,
                guesses_at_many: outcome.guesses_at_many,
                most,
                ..charge
            };
            self.charge(place, charge, seen, findings);
        } else if is_stranger {
            let account = (attempt, standing.is_account_in_use);
            self.strangers_failed(sighting, account, outcome.failures, findings);
        }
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
            let charge = Charge { evidence: Evidence::Proven, count: sources, failures, ..charge };
            self.charge(place, charge, seen, findings);
        }
    }

    /// A charge for an earlier attempt.
    fn charge_of(&self, attempt: &Attempt, rule: Rule, sighting: &Sighting<'_, '_>) -> Charge {
        Charge {
            agent: self.agents.name(attempt.agent),
            ..Charge::new(rule, attempt.kind, false, 1).quoting(sighting)
        }
    }

    /// The nonce of credentials, if it can prove anything.
    fn repeated_nonce(&self, sighting: &Sighting<'_, '_>, credentials: &Credentials<'_>) -> Option<Repeated> {
        let Sighting { path, seen, .. } = *sighting;
        let nonce = credentials.nonce.filter(|nonce| !nonce.is_empty() && !seen.is_tunnelled)?;
        Some(self.proofs.repeated(path.source, path.victim, nonce))
    }

    /// What a nonce proves.
    fn state_of(&mut self, nonce: Option<Repeated>, now: Timestamp) -> CredentialState {
        nonce.map_or(CredentialState::Unknown, |nonce| self.proofs.proves(nonce, now).into())
    }

    fn attempt<'a>(
        &mut self,
        sighting: &Sighting<'_, '_>,
        (parties, kind): (&Parties<'_>, AttackKind),
        first: Option<(&Credentials<'a>, Option<Repeated>)>,
        others: impl Iterator<Item = Credentials<'a>>,
    ) -> Attempt {
        let Sighting { message, path, source_port, is_proven, seen } = *sighting;
        let is_heard = self.visibility.seen(path.victim, seen.now).answers;
        let agent = self.agents.id(message.user_agents.first());
        let mut fingerprint = self.key.hash(Purpose::Attempt);
        let (mut credentials, mut state) = (Credentials::default(), CredentialState::Unknown);
        if let Some((first, nonce)) = first {
            fingerprint = with_credentials(fingerprint, first);
            (credentials, state) = (*first, self.state_of(nonce, seen.now));
        }
        for other in others {
            let shown = self.state_of(self.repeated_nonce(sighting, &other), seen.now);
            // Invented credentials at the front must not hide the ones that the victim checks.
            if state < shown {
                (credentials, state) = (other, shown);
            }
            fingerprint = with_credentials(fingerprint, &other);
        }
        if credentials.response.is_none() {
            fingerprint = fingerprint
                .bytes(message.call_id().unwrap_or_default())
                .number(message.cseq().map_or(0, |cseq| cseq.number));
        }
        Attempt {
            kind,
            credentials: state,
            realm: if kind == AttackKind::Register {
                0
            } else {
                self.realm(credentials.realm.unwrap_or_default())
            },
            account: self.account(parties, path, credentials.username.unwrap_or_default()),
            nonce: if is_heard { 0 } else { self.realm(credentials.nonce.unwrap_or_default()) },
            fingerprint: fingerprint.finish(),
            source_port,
            is_proven,
            is_tunnelled: seen.is_tunnelled,
            is_reused: credentials.nc.is_some_and(|count| 1 < count),
            is_challenged: false,
            caller: if kind == AttackKind::Invite && is_foreign(parties.asked) {
                self.callers.id(credentials.username)
            } else {
                AgentId::default()
            },
            agent,
        }
    }

    /// Hash of the account whose password is tried at this victim.
    fn account(&self, parties: &Parties<'_>, path: Path, username: &[u8]) -> u64 {
        let owner = parties.owner.map(|owner| owner.parts());
        self.key
            .hash(Purpose::Account)
            .address(path.victim)
            .bytes(owner.map_or(&[], |owner| owner.user))
            .lower_case(owner.map_or(&[], |owner| owner.host))
            .bytes(username)
            .finish()
    }

    pub(super) fn realm(&self, realm: &[u8]) -> u64 {
        self.key.hash(Purpose::Account).bytes(realm).finish()
    }

    /// A scanner's packet with the address of an exempt source: an attempt to get that address
    /// blocked.
    #[cold]
    fn note_forged(&mut self, sighting: &Sighting<'_, '_>, kind: AttackKind, findings: &mut Vec<Finding>) {
        let Sighting { message, path, seen, .. } = *sighting;
        if !self.setting.is_never(path.source) || self.user_agents.find(message.user_agents.iter()).is_none()
        {
            return;
        }
        let charge = Charge::new(Rule::BlockedUserAgent, kind, sighting.is_proven, 1).quoting(sighting);
        let about = (NoteKind::SpoofSuspected, charge.rule as u64);
        self.note((path, sighting.source_port), about, (&charge, seen), findings);
    }

    /// A datagram to a TFTP server, or between the ports of a transfer.
    pub(super) fn tftp(&mut self, datagram: &Datagram<'_>, seen: Seen, findings: &mut Vec<Finding>) {
        if !self.setting.watches_tftp {
            return;
        }
        let limits = &self.setting.policy.limits;
        let Datagram { source_port, destination_port, payload, .. } = *datagram;
        let (path, back) = (datagram.path(), datagram.path_back());
        let (path, port, finding) = if destination_port == TFTP {
            if self.is_exempt(path) {
                return;
            }
            (path, source_port, self.tftp.asked((path.source, source_port), payload, limits, seen.now))
        } else {
            // DATA and ERROR have four bytes of header. An ACK has nothing else.
            let [0, 3..=5, _, _, ..] = payload else { return };
            let (one, other) = ((path.source, source_port), (back.source, destination_port));
            let (from_client, to_client) = ((one, other), (other, one));
            let finding = self
                .tftp
                .transferred(from_client, (true, payload), limits, seen.now)
                .or_else(|| self.tftp.transferred(to_client, (false, payload), limits, seen.now));
            (back, destination_port, finding)
        };
        let charge = |is_proven, count| Charge::new(Rule::Tftp, AttackKind::Tftp, is_proven, count);
        match finding {
            None => {}
            // Registered phones identify an office whose phones all start at once.
            Some(TftpFinding::Proven { count })
                if !self.protected.has(path.source, path.victim, seen.now) =>
            {
                self.charge((path, port), charge(true, count), seen, findings);
            }
            Some(TftpFinding::TooMany | TftpFinding::Proven { .. }) => {
                self.charge((path, port), charge(false, limits.tftp.burst), seen, findings);
            }
            Some(TftpFinding::InVain { phones }) => {
                let about = (NoteKind::RuleObserved, Rule::Tftp as u64);
                self.note((path, port), about, (&charge(false, phones), seen), findings);
            }
        }
    }
}

/// Adds credentials to the fingerprint of an attempt. The response differs with everything it is
/// computed from (RFC 7616, 3.4.1), so it identifies an attempt.
fn with_credentials(fingerprint: Hash<Folded>, credentials: &Credentials<'_>) -> Hash<Folded> {
    let Credentials { response, nonce, username, .. } = *credentials;
    match response {
        Some(response) => fingerprint.bytes(response),
        None => fingerprint.bytes(nonce.unwrap_or_default()).bytes(username.unwrap_or_default()),
    }
}

/// Whether a request starts something new outside a dialog.
fn opens(message: &Message<'_>) -> bool {
    let is_in_call = message.to().is_some_and(|to| to.tag().is_some());
    !is_in_call && !matches!(message.method(), Some(b"ACK" | b"CANCEL" | b"BYE"))
}

/// Counts a request without credentials or of an unknown dialog; false if there are too many.
pub(super) fn is_within_rate(
    source: &mut Source,
    (limits, protected): (&Limits, &Protected),
    path: Path,
    now: Timestamp,
) -> bool {
    let rates = (limits.requests, limits.protected_requests);
    source.may_ask(rates, || protected.knows(path.source, path.victim, now), now)
}

/// The users and tags of a request, read once.
#[derive(Clone, Copy)]
struct Parties<'a> {
    /// The user in the Request-URI.
    called: &'a [u8],
    /// The user in To.
    asked: &'a [u8],
    /// The victim's tag, within a dialog.
    tag: Option<&'a [u8]>,
    /// The user in From.
    sender: &'a [u8],
    sender_tag: &'a [u8],
    /// The owner of the password that would be tried: To in a REGISTER, From in any other request.
    owner: Option<NameAddr<'a>>,
}

impl<'a> Parties<'a> {
    fn of(message: &Message<'a>) -> Self {
        let (to, from) = (message.to(), message.from());
        let (called, is_registration) = match message.start {
            StartLine::Request { uri, method, .. } => (Uri::user_of(uri), method == b"REGISTER"),
            StartLine::Response { .. } => (&[][..], false),
        };
        Self {
            called,
            asked: to.map(|to| to.user()).unwrap_or_default(),
            tag: to.and_then(|to| to.tag()),
            sender: from.map(|from| from.user()).unwrap_or_default(),
            sender_tag: from.and_then(|from| from.tag()).unwrap_or_default(),
            owner: if is_registration { to } else { from },
        }
    }
}
