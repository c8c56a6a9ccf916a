//! Signing in.

use log_format::event::SignedIn;
use log_format::ids::CredentialId;
use projections::read::HostsView;
use serde::{Deserialize, Serialize};

use super::attack::HostName;
use super::block::actor_name;
use super::shown;
use super::user::Me;

/// `POST /session`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostSession {
    /// The user; `None` with a one-time password.
    pub(crate) email: Option<String>,
    /// The second factor.
    pub(crate) code: Option<String>,
    pub(crate) password: String,
}

/// Who is signed in, and where.
#[derive(Serialize)]
pub(crate) struct Session {
    /// The name in the log.
    pub(crate) name: String,
    /// What writes repeat in `x-csrf-token`; none for a program with a token.
    pub(crate) csrf_token: Option<String>,
    /// When the session ends at the latest; never for a program with a token.
    pub(crate) expires_at: Option<String>,
    /// The host that answers.
    pub(crate) host: String,
    /// Its version.
    pub(crate) version: String,
    pub(crate) me: Me,
}

/// `POST /one-time-passwords`.
#[derive(Serialize)]
pub(crate) struct OneTimePassword {
    /// Good for one sign-in on this host.
    pub(crate) password: String,
}

/// A row of `GET /sessions`.
#[derive(Serialize)]
pub(crate) struct OpenSession {
    id: String,
    name: String,
    host: HostName,
    address: String,
    since: String,
    /// Whether it is the caller's own.
    this: bool,
}

impl OpenSession {
    pub(crate) fn new(began: &SignedIn, own: Option<CredentialId>, hosts: &HostsView) -> Self {
        let SignedIn { session, host, address, at, by } = began;
        let name = hosts.get(*host).map(|row| shown(&row.name)).unwrap_or_default();
        Self {
            id: session.to_string(),
            name: actor_name(by),
            host: HostName { id: host.to_string(), name },
            address: address.to_string(),
            since: at.to_string(),
            this: Some(*session) == own,
        }
    }
}

/// `DELETE /sessions`.
#[derive(Serialize)]
pub(crate) struct Ended {
    /// How many sessions were ended.
    pub(crate) ended: usize,
}
