//! Sign-ins, sessions, and the credential behind a change.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Actor, ListFields};
use crate::ids::{CredentialId, HostId};
use crate::time::Timestamp;

/// A user signed in at a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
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

/// Failed sign-ins at a host since its last such report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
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
}

/// A host has accepted these sessions in the last minutes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SessionsUsed {
    pub sessions: Vec<CredentialId>,
    /// The time of use, by the host's clock.
    pub at: Timestamp,
}

/// These sessions are invalid from this entry on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SessionsEnded {
    pub sessions: Vec<CredentialId>,
    pub cause: SessionEnd,
    pub by: Actor,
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ChangeRequested {
    pub by: Actor,
    /// The credential that the caller presented.
    pub credential: Credential,
}

/// One use of a credential, without its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Credential {
    #[field(name = "credential")]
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
