//! Requests with credentials: which account they try, and what their nonce proves.

use log_format::event::{AttackKind, Rule};
use log_format::time::Timestamp;
use sip::{Credentials, Message};

use super::answer::FOREIGN_CALL_POINTS;
use super::auth_failure::Rejected;
use super::detection::Detection;
use super::request::Parties;
use super::{CapturedMessage, Engine};
use crate::detect::one_way::Sent;
use crate::detect::prefix_walk::is_foreign;
use crate::detect::sources::{Callee, ViolationCounter};
use crate::detect::{AccountName, Ambiguity, Attempt, CredentialState, Masking, Realms, Strength};
use crate::keyed::{Folded, Hash, Purpose};
use crate::observation::Finding;
use crate::proof::EchoHashes;
use crate::transaction::Path;

impl Engine {
    /// Handles a request with credentials, which is judged by its response.
    pub(super) fn handle_credentials(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        parties: &Parties<'_>,
        attempt: Attempt,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        self.protected.prefetch(path.source, path.victim);
        let Callee {
            user,
            victim,
            port: _,
        } = self.callee(captured, parties.to_user);
        let sees_responses = self
            .visibility
            .directions_seen(path.victim, seen.now)
            .answers;
        let mut previous_key = 0;
        if let Some(source) = self.sources.get(path.source) {
            previous_key = source.attempt;
            // Invented credentials do not count as a relationship. They can be recognised only
            // where responses are seen.
            let has_relationship =
                !sees_responses || attempt.credentials != CredentialState::Unknown;
            source.note_credentials();
            source.clear_open_request(user, has_relationship.then_some(victim));
            let is_echo = attempt.credentials == CredentialState::Echoed;
            if is_echo && !std::mem::replace(&mut source.has_proved, true) {
                self.targets.record_proven_source(
                    path.victim,
                    self.prepared.policy.limits.flood,
                    seen.now,
                );
            }
            if attempt.calls_abroad {
                source.refund_points(FOREIGN_CALL_POINTS);
            }
        }
        if sees_responses && attempt.credentials == CredentialState::Unknown {
            let limits = &self.prepared.policy.limits;
            let source = self.sources.entry_or_insert(path.source, seen.now);
            let needs_check = source.is_some_and(|source| {
                source.note_invented_credentials(victim, limits, seen.now);
                source.claim_check(limits)
            });
            if needs_check {
                self.schedule_check(captured, attempt.kind);
            }
        }
        let attempt = Attempt {
            is_presumed_rejected: sees_responses && self.start_watching(captured, &attempt),
            ..attempt
        };
        let unanswered = if previous_key == 0 {
            None
        } else {
            self.transactions.unanswered_attempt(previous_key)
        };
        let Some(key) = self.await_response(captured, &attempt, findings) else {
            return;
        };
        if let Some(source) = self.sources.get(path.source) {
            source.attempt = key;
        }
        if let Some(unanswered) = unanswered {
            self.handle_next_attempt(
                captured,
                &attempt,
                unanswered,
                previous_key,
                previous_key == key,
                findings,
            );
        }
        if attempt.kind == AttackKind::Register && !sees_responses {
            self.handle_request_without_responses(captured, &attempt, findings);
        }
    }

    /// Keeps an attempt for its response, and returns its key; `None` for a retransmission.
    #[inline]
    pub(super) fn await_response(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attempt: &Attempt,
        findings: &mut Vec<Finding>,
    ) -> Option<u64> {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        let branch = message.checked_branch();
        let attempt = &Attempt {
            masking: if branch.is_odd {
                Masking::Counted
            } else {
                Masking::None
            },
            ..*attempt
        };
        let key =
            self.transactions
                .record_request(path, (message, branch.value), *attempt, seen.now)?;
        // If the victim's successes are not seen, nothing could clear the failed authentication. An
        // ACK has no response.
        if branch.is_odd
            && self.visibility.has_responded(path.victim)
            && !matches!(message.method(), Some(b"ACK" | b"CANCEL"))
        {
            self.handle_auth_failure(
                &Rejected::of(captured, attempt),
                attempt.strength(),
                Ambiguity::None,
                findings,
            );
        }
        Some(key)
    }

    /// Handles credentials for a victim whose responses are not seen.
    #[cold]
    fn handle_request_without_responses(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        attempt: &Attempt,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage { path, seen, .. } = *captured;
        match self.one_way.record_credentials(
            path.source,
            attempt.account,
            attempt.nonce.into(),
            seen.now,
        ) {
            Sent::Once => return,
            Sent::Again => {}
            Sent::Rejected => self.handle_auth_failure(
                &Rejected::of(captured, attempt),
                Strength::Weak,
                Ambiguity::None,
                findings,
            ),
        }
        let limit = self.prepared.policy.limits.volume;
        let source = self.sources.entry_or_insert(path.source, seen.now);
        let count = source.and_then(|source| {
            source.count_violation(ViolationCounter::Unanswered, 1, limit, seen.now)
        });
        if let Some(count) = count {
            let detection = Detection::new(Rule::Volume, attempt.kind, captured.is_proven, count);
            self.detect_in_message(captured, detection, findings);
        }
    }

    /// The nonce of credentials, if it can prove anything.
    pub(super) fn echoed_nonce(
        &self,
        captured: &CapturedMessage<'_, '_>,
        credentials: &Credentials<'_>,
    ) -> Option<EchoHashes> {
        let CapturedMessage { path, seen, .. } = *captured;
        let nonce = credentials
            .nonce
            .filter(|nonce| !nonce.is_empty() && !seen.is_tunnelled)?;
        Some(self.proofs.hash_echo(path.source, path.victim, nonce))
    }

    /// What a nonce proves.
    fn credential_state(&mut self, nonce: Option<EchoHashes>, now: Timestamp) -> CredentialState {
        nonce.map_or(CredentialState::Unknown, |nonce| {
            self.proofs.check_echo(nonce, now).into()
        })
    }

    pub(super) fn build_attempt<'a>(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        parties: &Parties<'_>,
        kind: AttackKind,
        first: Option<(&Credentials<'a>, Option<EchoHashes>)>,
        others: impl Iterator<Item = Credentials<'a>>,
    ) -> Attempt {
        let CapturedMessage {
            message,
            path,
            source_port,
            is_proven,
            seen,
        } = *captured;
        let sees_responses = self
            .visibility
            .directions_seen(path.victim, seen.now)
            .answers;
        let mut credentials = first.map(|(first, _)| *first).unwrap_or_default();
        let first_nonce = first.and_then(|(_, nonce)| nonce);
        let mut state = self.credential_state(first_nonce, seen.now);
        let mut may_have_valid_nonce =
            first_nonce.is_none_or(|nonce| self.proofs.may_be_valid(nonce));
        let mut fingerprint = with_credentials(self.key.hash(Purpose::Attempt), &credentials);
        let username = credentials.username.unwrap_or_default();
        let first_realm = self.realm_hash(credentials.realm.unwrap_or_default());
        let owner = if kind == AttackKind::Register {
            parties.to_user
        } else {
            parties.from_user
        };
        let address = parties.owner.map(|owner| owner.uri).unwrap_or_default();
        let mut account = self
            .key
            .hash(Purpose::Account)
            .address(path.victim)
            .bytes(address)
            .bytes(username);
        let login = (self
            .key
            .hash(Purpose::Name)
            .add_u32(first_realm)
            .bytes(username)
            .finish() as u16)
            .max(1);
        let user = self.user_name_hash(username);
        let mut name = AccountName {
            user,
            owner: if owner == username {
                user
            } else {
                self.user_name_hash(owner)
            },
            login,
        };
        let mut realms = Realms::of(first_realm);
        let mut is_reused = credentials.nc.is_some_and(|count| count > 1);
        for other in others {
            let other_state = self.credential_state(self.echoed_nonce(captured, &other), seen.now);
            let realm = self.realm_hash(other.realm.unwrap_or_default());
            // It is unknown which of several names the victim checks, so together they are another
            // account: the success of one must not clear the guesses at the other.
            if other.username.unwrap_or_default() != username {
                account = account
                    .add_u32(first_realm)
                    .add_u32(realm)
                    .bytes(other.username.unwrap_or_default());
                name.user = 0;
            }
            // Invented credentials at the front must not hide the ones that the victim checks.
            if state < other_state {
                credentials = other;
                state = other_state;
            }
            name.login = 0;
            may_have_valid_nonce = true;
            is_reused |= other.nc.is_some_and(|count| count > 1);
            fingerprint = with_credentials(fingerprint, &other);
            realms = realms.with_realm(realm);
        }
        if credentials.response.is_none_or(<[u8]>::is_empty) {
            fingerprint = fingerprint
                .bytes(message.call_id().unwrap_or_default())
                .add_u32(message.cseq().map_or(0, |cseq| cseq.number));
        }
        Attempt {
            kind,
            credentials: state,
            realms,
            account: account.finish(),
            name,
            users_hash: self.users_hash(message, parties, kind),
            nonce: if sees_responses {
                0
            } else {
                self.nonce_hash(credentials.nonce.unwrap_or_default())
            },
            fingerprint: fingerprint.finish(),
            source_port,
            is_proven,
            is_tunnelled: seen.is_tunnelled,
            is_nonce_reused: is_reused,
            may_have_valid_nonce,
            is_challenged: matches!(kind, AttackKind::Invite | AttackKind::Other)
                && self
                    .challenged
                    .contains(self.challenge_hash(message, path, kind)),
            is_presumed_rejected: false,
            masking: Masking::None,
            calls_abroad: kind == AttackKind::Invite
                && is_foreign(parties.to_user)
                && credentials.username.is_some(),
            agent: self.agents.intern(message.user_agents.first()),
        }
    }

    /// Hash of the users that a request names, and outside REGISTER of what it wants from them.
    #[inline]
    fn users_hash(&self, message: &Message<'_>, parties: &Parties<'_>, kind: AttackKind) -> u32 {
        let users = self
            .key
            .hash(Purpose::User)
            .bytes(parties.from_user)
            .bytes(parties.to_user);
        if kind == AttackKind::Register {
            return users.finish() as u32;
        }
        let method = message.method().unwrap_or_default();
        users
            .bytes(parties.request_uri_user)
            .bytes(method)
            .add_u32(parties.to_tag.is_some().into())
            .finish() as u32
    }

    /// Hash of the fact that the victim challenges such requests of this sender. Servers decide by
    /// From and To whether they want a password. They may write From differently in their response:
    /// Asterisk leaves the port out.
    pub(super) fn challenge_hash(
        &self,
        message: &Message<'_>,
        path: Path,
        kind: AttackKind,
    ) -> u64 {
        let from = message
            .from()
            .map(|from| from.parsed_uri())
            .unwrap_or_default();
        let hash = self
            .key
            .hash(Purpose::Challenged)
            .address(path.source)
            .address(path.victim);
        let method = if kind == AttackKind::Other {
            message.cseq().map(|cseq| cseq.method)
        } else {
            None
        };
        let hash = hash.bytes(message.to().map(|to| to.user()).unwrap_or_default());
        hash.add_u32(kind as u32)
            .bytes(method.unwrap_or_default())
            .bytes(from.user)
            .lower_case(from.host)
            .finish()
    }

    /// Hash of a realm. Servers ignore its case.
    pub(super) fn realm_hash(&self, realm: &[u8]) -> u32 {
        self.key.hash(Purpose::Account).lower_case(realm).finish() as u32
    }

    fn nonce_hash(&self, nonce: &[u8]) -> u32 {
        self.key.hash(Purpose::Nonce).bytes(nonce).finish() as u32
    }

    /// Hash of a user name without what servers may ignore: case, a domain, blanks and escapes.
    #[inline]
    pub(super) fn user_name_hash(&self, name: &[u8]) -> u32 {
        let hash = self.key.hash(Purpose::Name);
        let hash = if name.iter().all(u8::is_ascii_alphanumeric) {
            hash.lower_case(name)
        } else {
            let user = name.iter().copied().take_while(|byte| *byte != b'@');
            hash.lower_case(&user.filter(u8::is_ascii_alphanumeric).collect::<Vec<u8>>())
        };
        (hash.finish() as u32).max(1)
    }
}

/// Adds credentials to the fingerprint of an attempt. The response differs with everything it is
/// computed from (RFC 7616, 3.4.1), so it identifies an attempt.
fn with_credentials(fingerprint: Hash<Folded>, credentials: &Credentials<'_>) -> Hash<Folded> {
    let Credentials {
        response,
        nonce,
        username,
        ..
    } = *credentials;
    match response {
        Some(response) => fingerprint.bytes(response),
        None => fingerprint
            .bytes(nonce.unwrap_or_default())
            .bytes(username.unwrap_or_default()),
    }
}
