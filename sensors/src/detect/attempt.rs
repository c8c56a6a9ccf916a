//! Decides which response to which request is a failed authentication.

use log_format::event::AttackKind;
use serde::{Deserialize, Serialize};

use super::agents::AgentId;
use crate::keyed::{Key, Purpose};
use crate::proof::Echo;

/// A request with credentials that waits for its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) kind: AttackKind,
    pub(crate) credentials: CredentialState,
    pub(crate) realms: Realms,
    /// Hash of the address of record and the digest user name, which is the account whose password
    /// is tried.
    pub(crate) account: u64,
    /// The account in a form that ignores its spelling.
    pub(crate) name: AccountName,
    /// Hash of the users that the request names. The victim treats requests for the same users
    /// alike, so if one such request succeeds, the others were legitimate too.
    pub(crate) users_hash: u32,
    /// Hash of the first nonce; 0 if the victim's responses are visible, because they are better
    /// evidence.
    pub(crate) nonce: u32,
    /// Hash that differs between attempts and is the same for retransmissions.
    pub(crate) fingerprint: u64,
    pub(crate) source_port: u16,
    /// The connection proves the source's address.
    pub(crate) is_proven: bool,
    /// The request came through a tunnel and may be forged.
    pub(crate) is_tunnelled: bool,
    /// The nonce count shows that the nonce was used before (RFC 7616, 3.4).
    pub(crate) is_nonce_reused: bool,
    /// The victim may have sent the nonce lately, to this source or to another.
    pub(crate) may_have_valid_nonce: bool,
    /// The victim has challenged such a request from this sender before, so it checks credentials.
    pub(crate) is_challenged: bool,
    /// The request counts as rejected unless the victim shows that it passed authentication.
    pub(crate) is_presumed_rejected: bool,
    /// What the sender has done to hide the response.
    pub(crate) masking: Masking,
    /// The request is a call from a named user to a foreign number.
    pub(crate) calls_abroad: bool,
    pub(crate) agent: AgentId,
}

/// Why the response to an attempt may not reveal its outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Masking {
    None,
    /// The attempt counts as rejected until it succeeds, because its response is overdue or its Via
    /// may keep the response from being matched.
    Counted,
    /// A request for another account is pending with the same branch, so a success may belong to
    /// that request.
    SameBranch,
}

/// An account as servers compare it: hashes of the letters and digits of its two names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct AccountName {
    /// Hash of the digest user name; 0 if the request has several.
    pub(crate) user: u32,
    /// Hash of the user in the address of record.
    pub(crate) owner: u32,
    /// Hash of the exact user name with its realm; 0 if the request has several credentials.
    pub(crate) login: u16,
}

/// Hashes of the realms of a request's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Realms {
    /// Two realms. A single realm is stored twice.
    Few([u32; 2]),
    /// More than two realms, which may be any.
    Many,
}

impl Attempt {
    /// The weight of this attempt's rejection. A datagram can be forged; a message over a
    /// connection cannot.
    pub(crate) fn strength(&self) -> Strength {
        let is_proven = self.is_proven || self.credentials == CredentialState::Echoed;
        if is_proven {
            Strength::Proven
        } else {
            Strength::Unproven
        }
    }

    /// Merges this attempt with an earlier one that has the same branch. A response may belong to
    /// either, so nothing that would exempt one of them is kept: a guesser would send its own valid
    /// registration last.
    #[cold]
    pub(crate) fn merged_with(self, earlier: &Self, key: Key) -> Self {
        let account = key
            .hash(Purpose::Account)
            .add_u64(self.account)
            .add_u64(earlier.account)
            .finish();
        Self {
            credentials: self.credentials.max(earlier.credentials),
            realms: Realms::Many,
            account,
            name: AccountName {
                user: 0,
                login: 0,
                ..self.name
            },
            is_nonce_reused: false,
            may_have_valid_nonce: true,
            masking: Masking::SameBranch,
            ..self
        }
    }

    /// Whether this is a request other than REGISTER with a nonce that the victim did not issue.
    pub(crate) fn has_invented_nonce(&self) -> bool {
        self.kind != AttackKind::Register && self.credentials == CredentialState::Unknown
    }
}

impl Realms {
    pub(crate) const fn of(realm: u32) -> Self {
        Self::Few([realm; 2])
    }

    pub(crate) const fn with_realm(self, realm: u32) -> Self {
        match self {
            Self::Few([first, second]) if first == second || second == realm => {
                Self::Few([first, realm])
            }
            Self::Few([first, _]) if first == realm => self,
            Self::Few(_) | Self::Many => Self::Many,
        }
    }

    fn may_contain(self, realm: u32) -> bool {
        match self {
            Self::Few(realms) => realms.contains(&realm),
            Self::Many => true,
        }
    }
}

/// What the nonce of a request proves, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CredentialState {
    /// The nonce is unreadable, or the victim did not send it to this source lately.
    Unknown,
    /// The victim sent the nonce to this source and to others.
    Shared,
    /// The victim sent the nonce to this source only.
    Echoed,
}

impl From<Echo> for CredentialState {
    fn from(echo: Echo) -> Self {
        match echo {
            Echo::Nothing => Self::Unknown,
            Echo::Shared => Self::Shared,
            Echo::Own => Self::Echoed,
        }
    }
}

/// The fields of a final response that decide an attempt's outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    /// The challenge says that only the nonce was too old.
    pub(crate) is_stale: bool,
}

/// What a response means for the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    /// The response counts neither for nor against the source.
    Neutral,
    /// The victim checked the credentials, and they were right.
    Success,
    /// The request got past the victim's check, if there was one.
    Passed,
    /// The credentials were rejected.
    AuthFailure(Strength, Ambiguity),
}

/// Weight of a failed authentication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Strength {
    /// The source echoed the victim's nonce.
    Proven,
    /// The source address may be forged.
    Unproven,
    /// Half a failed authentication: the rejection was inferred and not seen.
    Weak,
}

/// Why a rejection may not have been about the password. The sender controls most of these, so none
/// of them exempts a guess: they only delay the verdict, or exempt a working account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    None,
    /// The victim did not send the nonce lately. Asterisk checks the password all the same.
    OldNonce,
    /// The challenge is for a realm for which the request had no credentials.
    OtherRealm,
    /// The response may be about the called number, or about a nonce that was used up.
    Call,
    /// The rejection is ambiguous as for [`Self::Call`], and the source's earlier failures look
    /// like the barred calls of one person.
    Barred,
    /// The victim has answered with an error or not at all, so it may be out of order.
    Unsaid,
}

/// Judges an attempt by its response. A plain challenge is never a failed authentication, because
/// every honest registration begins with one. `realm` gives the hash of the first challenge's
/// realm.
///
/// Outside REGISTER, only a request that the victim challenged can succeed. A PBX answers any
/// OPTIONS, and calls to its public numbers, with 200 whatever the credentials are.
pub(crate) fn judge(attempt: &Attempt, answer: Answer, realm: impl Fn() -> u32) -> AttemptOutcome {
    let is_registration = attempt.kind == AttackKind::Register;
    let is_unknown = attempt.credentials == CredentialState::Unknown;
    let is_checked = attempt.is_challenged && !is_unknown && attempt.kind != AttackKind::Options;
    let ambiguity = match answer.status {
        status if attempt.masking == Masking::SameBranch && !matches!(status, 401 | 403 | 407) => {
            return AttemptOutcome::Neutral;
        }
        200..=299 if is_registration || is_checked => return AttemptOutcome::Success,
        401 | 407 if answer.is_stale => return AttemptOutcome::Neutral,
        401 | 407 if !attempt.realms.may_contain(realm()) => Ambiguity::OtherRealm,
        401 | 407 if is_unknown => Ambiguity::OldNonce,
        401 | 407 if attempt.is_nonce_reused && !is_registration => Ambiguity::Call,
        401 | 407 => Ambiguity::None,
        403 | 404 | 604 if is_registration => Ambiguity::None,
        403 => Ambiguity::Call,
        // These responses follow a correct password: they ask for another registrar or a longer
        // interval.
        300..=399 | 423 if is_registration => return AttemptOutcome::Neutral,
        400.. if is_registration && attempt.is_presumed_rejected => Ambiguity::Unsaid,
        400 | 500..=599 | 603 if attempt.is_presumed_rejected => Ambiguity::Unsaid,
        // A server sends these only after authentication. Other errors may come before it.
        200..=399 | 404 | 408 | 410 | 480 | 484..=489 | 503 | 600..=606 if !is_registration => {
            return AttemptOutcome::Passed;
        }
        _ => return AttemptOutcome::Neutral,
    };
    AttemptOutcome::AuthFailure(attempt.strength(), ambiguity)
}

#[cfg(test)]
mod tests {
    use AttackKind::{Invite, Options, Other, Register};
    use AttemptOutcome::{AuthFailure, Neutral, Passed, Success};
    use CredentialState::{Echoed, Shared, Unknown};
    use Strength::{Proven, Unproven};

    use super::*;

    fn attempt(kind: AttackKind, credentials: CredentialState) -> Attempt {
        Attempt {
            kind,
            credentials,
            realms: Realms::of(1),
            account: 1,
            name: AccountName::default(),
            users_hash: 1,
            nonce: 1,
            fingerprint: 1,
            source_port: 5060,
            is_proven: false,
            is_tunnelled: false,
            is_nonce_reused: false,
            may_have_valid_nonce: true,
            is_challenged: true,
            is_presumed_rejected: false,
            masking: Masking::None,
            calls_abroad: false,
            agent: AgentId::default(),
        }
    }

    fn judged(attempt: Attempt, status: u16) -> AttemptOutcome {
        judge(
            &attempt,
            Answer {
                status,
                is_stale: false,
            },
            || 1,
        )
    }

    #[test]
    fn responses_are_judged_as_the_truth_table_says() {
        for (kind, credentials, statuses, expected) in [
            (
                Register,
                Echoed,
                &[401, 407, 403, 404, 604][..],
                AuthFailure(Proven, Ambiguity::None),
            ),
            (
                Register,
                Shared,
                &[401, 407, 403],
                AuthFailure(Unproven, Ambiguity::None),
            ),
            (
                Register,
                Unknown,
                &[401, 407],
                AuthFailure(Unproven, Ambiguity::OldNonce),
            ),
            (
                Register,
                Unknown,
                &[403, 404, 604],
                AuthFailure(Unproven, Ambiguity::None),
            ),
            (Register, Unknown, &[200, 202], Success),
            (
                Register,
                Echoed,
                &[302, 400, 420, 423, 480, 486, 500, 503, 603],
                Neutral,
            ),
            (
                Invite,
                Echoed,
                &[401, 407],
                AuthFailure(Proven, Ambiguity::None),
            ),
            (Invite, Echoed, &[403], AuthFailure(Proven, Ambiguity::Call)),
            (Invite, Echoed, &[200], Success),
            (Invite, Echoed, &[302, 404, 480, 486, 487, 603], Passed),
            (Invite, Echoed, &[400, 405, 420, 481, 483, 500], Neutral),
            (Invite, Unknown, &[200], Passed),
            (
                Other,
                Unknown,
                &[401],
                AuthFailure(Unproven, Ambiguity::OldNonce),
            ),
            (Options, Echoed, &[200], Passed),
        ] {
            for status in statuses {
                assert_eq!(
                    judged(attempt(kind, credentials), *status),
                    expected,
                    "{kind:?} {status}"
                );
            }
        }
    }

    #[test]
    fn nothing_that_the_sender_chooses_makes_a_rejection_neutral() {
        let call = attempt(Invite, Echoed);
        assert_eq!(
            judged(
                Attempt {
                    is_nonce_reused: true,
                    ..call
                },
                407
            ),
            AuthFailure(Proven, Ambiguity::Call)
        );
        let judged_with = |realms| judged(Attempt { realms, ..call }, 407);
        assert_eq!(
            judged_with(Realms::of(2)),
            AuthFailure(Proven, Ambiguity::OtherRealm)
        );
        assert_eq!(
            judged_with(Realms::of(2).with_realm(1)),
            AuthFailure(Proven, Ambiguity::None)
        );
        assert_eq!(
            judged_with(Realms::of(1).with_realm(2).with_realm(1)),
            AuthFailure(Proven, Ambiguity::None)
        );
        assert_eq!(
            judged_with(Realms::of(2).with_realm(3).with_realm(4)),
            AuthFailure(Proven, Ambiguity::None)
        );
        assert_eq!(
            judge(
                &call,
                Answer {
                    status: 407,
                    is_stale: true
                },
                || 1
            ),
            Neutral,
            "the server says so"
        );
    }

    #[test]
    fn an_error_counts_unless_it_follows_a_right_password() {
        let watched = |kind, status| {
            judged(
                Attempt {
                    is_presumed_rejected: true,
                    ..attempt(kind, Echoed)
                },
                status,
            )
        };
        for status in [400, 500, 503, 603] {
            assert_eq!(
                [Register, Invite].map(|kind| watched(kind, status)),
                [AuthFailure(Proven, Ambiguity::Unsaid); 2]
            );
        }
        assert_eq!(
            [302, 423].map(|status| watched(Register, status)),
            [Neutral; 2]
        );
        assert_eq!(
            [404, 486].map(|status| watched(Invite, status)),
            [Passed; 2]
        );
    }

    #[test]
    fn credentials_that_the_victim_never_asked_for_are_no_success() {
        assert_eq!(
            judged(
                Attempt {
                    is_challenged: false,
                    ..attempt(Invite, Echoed)
                },
                200
            ),
            Passed
        );
    }
}
