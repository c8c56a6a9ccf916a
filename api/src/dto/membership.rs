//! Join tokens.

use api_types::cluster::JoinToken;
use log_format::ids::JoinTokenId;

pub(crate) fn join_token(token: JoinTokenId, open: projections::cluster::JoinToken) -> JoinToken {
    let projections::cluster::JoinToken {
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
