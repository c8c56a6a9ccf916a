//! Join tokens, authorities and leadership transfers.

use log_format::ids::JoinTokenId;
use projections::decide;
use serde::{Deserialize, Serialize};

/// An open join token. Hosts never see its secret.
#[derive(Debug, Serialize)]
pub(crate) struct JoinToken {
    pub(crate) id: String,
    pub(crate) role: &'static str,
    pub(crate) expires: String,
}

/// `POST /join-tokens`. The client draws the secret and sends only its verifier.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostJoinToken {
    /// 32 hexadecimal digits, drawn at random.
    pub(crate) id: String,
    /// 64 hexadecimal digits: the public key of the secret.
    pub(crate) verifier: String,
    /// `voter-capable` or `sensor-only`.
    pub(crate) role: String,
    /// How long it is valid.
    pub(crate) seconds: u64,
}

/// `POST /cluster/transfer`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostTransfer {
    /// The next leader.
    pub(crate) to: String,
}

/// A new authority.
#[derive(Debug, Serialize)]
pub(crate) struct Rotated {
    /// Hash of its key.
    pub(crate) authority: String,
}

/// The answer to a leadership transfer.
#[derive(Debug, Serialize)]
pub(crate) struct Transferred {
    pub(crate) leader: String,
}

impl JoinToken {
    pub(crate) fn new(token: JoinTokenId, open: decide::JoinToken) -> Self {
        let decide::JoinToken { verifier: _, role, expires, .. } = open;
        Self { id: token.to_string(), role: role.name(), expires: expires.to_string() }
    }
}
