//! Join tokens: each admits one host without a start-up configuration.
//!
//! ```text
//!           issued            a host joins with it
//!  (none) ─────────> Open ────────────────────────> Used
//!                     │ \
//!             revoked │  \ its time is over
//!                     v   v
//!                Revoked (expired)          each is forgotten an hour after its time
//! ```
//!
//! The log holds a verifier of the token's secret, never the secret. The host that admits the new
//! one checks the proof.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Actor, Event, HostRole, JoinTokenIssued, JoinTokenRevoked};
use log_format::ids::{HostId, JoinTokenId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::log_time::{CLOCK_TOLERANCE, Times};
use crate::common::Rejection;

/// The maximum and default lifetime of a token: long enough to type it on another machine.
pub const MAX_JOIN_TOKEN_SECONDS: u64 = 900;
const MAX_LIFETIME: Duration = Duration::from_secs(MAX_JOIN_TOKEN_SECONDS);
/// The maximum number of tokens, including used, revoked and expired ones that are still
/// remembered. Fewer hosts than this join within an hour.
pub const MAX_JOIN_TOKENS: usize = 256;
/// How long a token is kept after it expires. A late host then gets the reason for its refusal, and
/// a host that missed the response can still learn its id.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);

/// A join token in the decision model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    /// The value against which the secret is verified. It does not reveal the secret.
    pub verifier: [u8; 32],
    /// The role that the joining host is allowed to have.
    pub role: HostRole,
    /// When the token expires by the clock.
    pub expires: Timestamp,
    /// When the token expires by the log's time; later than `expires` if the log was ahead.
    void_at: Timestamp,
    pub state: JoinTokenState,
}

impl JoinToken {
    /// Whether the token has expired by the log's time or by the clock. A token with more than the
    /// maximum lifetime left was issued with a wrong clock, and counts as expired.
    pub fn has_expired(&self, now: Times) -> bool {
        let time_left = self.expires.since(now.clock);
        self.void_at <= now.log || time_left.is_zero() || time_left > MAX_LIFETIME + CLOCK_TOLERANCE
    }
}

/// The state of a token. It does not change with time: an open token may have expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinTokenState {
    Open,
    /// A host has joined with the token.
    Used {
        host: HostId,
    },
    Revoked,
}

/// All tokens that are not forgotten yet.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct JoinTokens {
    by_id: BTreeMap<JoinTokenId, JoinToken>,
}

impl JoinTokens {
    /// Looks up a token, even a used, revoked or expired one.
    pub fn get(&self, token: JoinTokenId) -> Option<JoinToken> {
        self.by_id.get(&token).copied()
    }

    /// The tokens that are valid at `now`, in order of their names.
    pub fn valid_at(&self, now: Timestamp) -> impl Iterator<Item = (JoinTokenId, JoinToken)> {
        let now = Times {
            log: now,
            clock: now,
        };
        self.iter().filter(move |(_, token)| {
            token.state == JoinTokenState::Open && !token.has_expired(now)
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (JoinTokenId, JoinToken)> {
        self.by_id.iter().map(|(id, token)| (*id, *token))
    }

    pub(crate) fn issue(&mut self, issued: &JoinTokenIssued, at: Timestamp) {
        self.by_id.retain(|_, token| is_remembered(token, at));
        let JoinTokenIssued {
            token,
            verifier,
            role,
            expires,
            by: _,
        } = issued;
        let verifier = *verifier;
        let role = *role;
        let expires = *expires;
        let state = JoinTokenState::Open;
        let void_at = if at < expires {
            expires
        } else {
            at.after(MAX_LIFETIME)
        };
        self.by_id.insert(
            *token,
            JoinToken {
                verifier,
                role,
                expires,
                void_at,
                state,
            },
        );
    }

    pub(crate) fn revoke(&mut self, JoinTokenRevoked { token, by: _ }: &JoinTokenRevoked) {
        self.set_state(*token, JoinTokenState::Revoked);
    }

    pub(crate) fn consume(&mut self, token: JoinTokenId, host: HostId) {
        self.set_state(token, JoinTokenState::Used { host });
    }

    fn set_state(&mut self, token: JoinTokenId, state: JoinTokenState) {
        if let Some(token) = self.by_id.get_mut(&token) {
            token.state = state;
        }
    }

    /// The token, if a host may join with it at that time.
    pub(crate) fn require_usable(
        &self,
        token: JoinTokenId,
        now: Times,
    ) -> Result<JoinToken, Rejection> {
        let join_token = self
            .get(token)
            .ok_or(Rejection::UnknownJoinToken { token })?;
        match join_token.state {
            JoinTokenState::Used { host } => Err(Rejection::JoinTokenUsed { token, host }),
            JoinTokenState::Revoked => Err(Rejection::JoinTokenRevoked { token }),
            JoinTokenState::Open if join_token.has_expired(now) => {
                Err(Rejection::JoinTokenExpired {
                    token,
                    expires: join_token.expires,
                })
            }
            JoinTokenState::Open => Ok(join_token),
        }
    }
}

fn is_remembered(token: &JoinToken, at: Timestamp) -> bool {
    at < token.void_at.after(REMEMBERED_FOR)
}

/// Decides on a new token that is valid for `seconds`.
pub(crate) fn issue(
    join_tokens: &JoinTokens,
    token: JoinTokenId,
    verifier: [u8; 32],
    role: HostRole,
    seconds: Option<u64>,
    by: Actor,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let seconds = seconds.unwrap_or(MAX_JOIN_TOKEN_SECONDS);
    if !(1..=MAX_JOIN_TOKEN_SECONDS).contains(&seconds) {
        return Err(Rejection::OutOfRange {
            field: "seconds",
            value: seconds,
            least: 1,
            most: MAX_JOIN_TOKEN_SECONDS,
        });
    }
    if join_tokens.get(token).is_some() {
        return Err(Rejection::JoinTokenExists { token });
    }
    if join_tokens
        .by_id
        .values()
        .filter(|token| is_remembered(token, now.log))
        .count()
        >= MAX_JOIN_TOKENS
    {
        return Err(Rejection::ListFull {
            list: "join tokens",
            limit: MAX_JOIN_TOKENS,
        });
    }
    let valid_from = if now.is_log_ahead() {
        now.clock
    } else {
        now.log
    };
    let expires = valid_from.after(Duration::from_secs(seconds));
    let issued = JoinTokenIssued {
        token,
        verifier,
        role,
        expires,
        by,
    };
    Ok(vec![issued.into()])
}

/// Decides on a revocation. A used token cannot be revoked; remove its host instead.
pub(crate) fn revoke(
    join_tokens: &JoinTokens,
    revoked: JoinTokenRevoked,
) -> Result<Vec<Event>, Rejection> {
    let token = revoked.token;
    match join_tokens.get(token).map(|join_token| join_token.state) {
        None => Err(Rejection::UnknownJoinToken { token }),
        Some(JoinTokenState::Used { host }) => Err(Rejection::JoinTokenUsed { token, host }),
        Some(JoinTokenState::Revoked) => Ok(Vec::new()),
        Some(JoinTokenState::Open) => Ok(vec![revoked.into()]),
    }
}
