//! Join tokens.

use api_types::cluster::JoinToken;
use log_format::ids::JoinTokenId;
use projections::decide;

pub(crate) fn join_token(token: JoinTokenId, open: decide::JoinToken) -> JoinToken {
    let decide::JoinToken {
        verifier: _,
        role,
        expires,
        ..
    } = open;
    JoinToken {
        id: token.to_string(),
        role: role.name().into(),
        expires: expires.into(),
    }
}
