//! Routes for signing in, and for users, roles, API tokens and sessions.

pub(super) mod api_tokens;
pub(super) mod me;
pub(super) mod roles;
pub(super) mod session;
pub(super) mod sessions;
pub(super) mod users;
