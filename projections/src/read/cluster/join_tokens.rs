//! The join tokens, to list them and to admit hosts.

use log_format::event::MembershipEvent;
use log_format::ids::{HostId, JoinTokenId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::decide::{JoinToken, JoinTokenState, JoinTokens, Times};

/// Folds the events of join tokens; bounded by [`crate::decide::MAX_JOIN_TOKENS`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct JoinTokensView {
    tokens: JoinTokens,
}

impl JoinTokensView {
    /// Looks up a token, even a used, revoked or expired one.
    pub fn get(&self, token: JoinTokenId) -> Option<JoinToken> {
        self.tokens.get(token)
    }

    /// The tokens that are valid at `now`, in order of their names.
    pub fn valid_at(&self, now: Timestamp) -> impl Iterator<Item = (JoinTokenId, JoinToken)> {
        self.tokens.iter().filter(move |(_, token)| {
            token.state == JoinTokenState::Open
                && !token.has_expired(Times {
                    log: now,
                    clock: now,
                })
        })
    }

    pub(in crate::read) fn evolve(&mut self, event: &MembershipEvent, at: Timestamp) {
        match event {
            MembershipEvent::JoinTokenIssued(event) => self.tokens.issue(event, at),
            MembershipEvent::JoinTokenRevoked(event) => self.tokens.revoke(event),
            MembershipEvent::AuthorityAdded(_)
            | MembershipEvent::AuthorityRetired(_)
            | MembershipEvent::ClusterForced(_)
            | MembershipEvent::TailLossAccepted(_)
            | MembershipEvent::LevelRaised(_)
            | MembershipEvent::LogRanAhead(_) => {}
        }
    }

    /// Records that a host has joined with a token.
    pub(in crate::read) fn mark_used(&mut self, token: JoinTokenId, host: HostId) {
        self.tokens.consume(token, host);
    }
}
