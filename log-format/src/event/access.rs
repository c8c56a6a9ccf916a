//! Sign-ins, sessions, and the credential behind a change.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Actor, Fields};
use crate::ids::{CredentialId, HostId};
use crate::time::Timestamp;

/// A user signed in at a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedIn {
    /// The new session.
    pub session: CredentialId,
    /// The host that opened the session.
    pub host: HostId,
    /// The user's address.
    pub address: IpAddr,
    /// The time by the host's clock. Without a leader, the entry is written later.
    pub at: Timestamp,
    pub by: Actor,
}

impl SignedIn {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            session,
            host,
            address,
            at,
            by,
        } = self;
        out.word("session", session);
        out.word("host", host);
        out.word("address", address);
        out.word("at", at);
        out.actor(by);
    }
}

/// Failed sign-ins at a host since its last such report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignInsFailed {
    pub host: HostId,
    /// The time of the first failure, by the host's clock.
    pub since: Timestamp,
    pub count: u64,
    /// The first [`Self::MAX_ADDRESSES`] source addresses of the failures.
    pub addresses: Vec<IpAddr>,
}

impl SignInsFailed {
    /// Maximum addresses of one report, which is kept for ever.
    pub const MAX_ADDRESSES: usize = 16;

    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            host,
            since,
            count,
            addresses,
        } = self;
        out.word("host", host);
        out.word("since", since);
        out.word("count", count);
        out.list("addresses", addresses.iter());
    }
}

/// A host has accepted these sessions in the last minutes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionsUsed {
    pub sessions: Vec<CredentialId>,
    /// The time of use, by the host's clock.
    pub at: Timestamp,
}

impl SessionsUsed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { sessions, at } = self;
        out.list("sessions", sessions.iter());
        out.word("at", at);
    }
}

/// These sessions are invalid from this entry on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionsEnded {
    pub sessions: Vec<CredentialId>,
    pub cause: SessionEnd,
    pub by: Actor,
}

impl SessionsEnded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            sessions,
            cause,
            by,
        } = self;
        out.list("sessions", sessions.iter());
        out.word("cause", cause.name());
        out.actor(by);
    }
}

named! {
    /// Why a session ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SessionEnd {
        /// The user signed out.
        SignedOut = "signed-out",
        /// An administrator ended the session.
        Revoked = "revoked",
        /// The session has timed out, or newer sessions have displaced it.
        Expired = "expired",
    }
}

/// Names the caller who asked for the other events of its entry. The entry names the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRequested {
    pub by: Actor,
    /// The credential that the caller presented.
    pub credential: Credential,
}

impl ChangeRequested {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self {
            by,
            credential: Credential { kind, id, address },
        } = self;
        out.actor(by);
        out.word("credential", kind.name());
        out.word("id", id);
        out.word("address", address);
    }
}

/// One use of a credential, without its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    pub kind: CredentialKind,
    /// The credential's public id.
    pub id: CredentialId,
    /// The client's address.
    pub address: IpAddr,
}

named! {
    /// How a caller is authenticated.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum CredentialKind {
        /// By the cookie of a session that a one-time password opened.
        Session = "session",
        /// By the token of a host's command line, which each start replaces.
        LocalToken = "local-token",
        /// By the cookie of a user's session; from level 2 on.
        UserSession = "user-session",
        /// By an API token; from level 2 on.
        ApiToken = "api-token",
    }
}
