//! A small registrar with real digest authentication (RFC 3261, 10 and 22; RFC 2617 with MD5 and
//! `qop=auth`).
//!
//! ```text
//! socket ─┐                       ┌─> answers
//! socket ─┼─> core::Registrar ────┼─> bindings, nonces      (one core behind a lock, one thread per socket)
//! socket ─┘    decides            └─> Incident: who was rejected, when, and how often so far
//! ```
//! It answers REGISTER, OPTIONS and INVITE, ignores ACK, and can ask its phones whether they are
//! alive. It connects calls between them. [`core`] decides and knows no clock and no socket;
//! [`server`] is the loop around it.

pub mod core;
mod nonces;
pub mod server;
mod switchboard;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The maximum number of accounts; a demo has a few hundred.
pub const MAX_ACCOUNTS: usize = 10_000;

/// The response to a wrong password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WrongPassword {
    /// 401 and a fresh challenge, as Kamailio and Asterisk do.
    Challenge,
    /// 403, as FreeSWITCH does.
    Forbid,
}

/// The response to a request for an account that does not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownUser {
    /// The same as a wrong password, so that the answer does not reveal which accounts exist.
    AsWrongPassword,
    /// 404 before any challenge, which makes enumeration possible.
    NotFound,
}

/// How a registrar behaves.
#[derive(Debug, Clone)]
pub struct RegistrarOptions {
    /// The realm of its challenges.
    pub realm: String,
    /// User names and passwords; those beyond [`MAX_ACCOUNTS`] do not exist.
    pub accounts: BTreeMap<String, String>,
    pub wrong_password: WrongPassword,
    pub unknown_user: UnknownUser,
    /// How long a challenge can be answered. Kamailio's default is 300 s.
    pub nonce_lifetime: Duration,
    /// How often each bound contact is sent an OPTIONS request, if at all.
    pub qualify: Option<Duration>,
}

impl Default for RegistrarOptions {
    fn default() -> Self {
        Self {
            realm: "pbx.example.net".to_owned(),
            accounts: BTreeMap::new(),
            wrong_password: WrongPassword::Challenge,
            unknown_user: UnknownUser::AsWrongPassword,
            nonce_lifetime: Duration::from_secs(300),
            qualify: None,
        }
    }
}

/// The accounts `first`, `first + 1`, … with the passwords of [`password_of`].
pub fn numbered_accounts(first: u32, count: u32) -> BTreeMap<String, String> {
    (first..first.saturating_add(count))
        .map(|number| (number.to_string(), password_of(&number.to_string())))
        .collect()
}

/// The password of a numbered account: no word list has it.
pub fn password_of(account: &str) -> String {
    format!("Kx7-{account}-vQ")
}

/// Something to report while the registrar runs, as one JSON line each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Incident {
    /// A request with credentials was answered negatively, and not because its nonce was old.
    Rejected {
        source: IpAddr,
        account: String,
        /// The status of the response.
        status: u16,
        /// The number of this rejection among those of its source, from 1. The tenth triggers a
        /// rule with a limit of ten.
        count: u64,
        /// When the answer was handed to the kernel.
        at: Timestamp,
    },
    /// A phone registered, or renewed.
    Registered {
        source: IpAddr,
        account: String,
        at: Timestamp,
    },
}

impl Incident {
    /// This incident, dated at the time at which its answer was sent.
    fn with_time(mut self, sent: Timestamp) -> Self {
        match &mut self {
            Self::Rejected { at, .. } | Self::Registered { at, .. } => *at = sent,
        }
        self
    }
}

/// Statistics since the start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RegistrarStats {
    /// Datagrams received, probes excepted.
    pub received: u64,
    /// REGISTER requests answered with 200.
    pub registered: u64,
    /// Challenges to requests without credentials.
    pub challenged: u64,
    /// Credentials that were wrong.
    pub rejected: u64,
    /// Correct credentials with an expired nonce.
    pub stale: u64,
    /// 404 responses.
    pub not_found: u64,
    /// OPTIONS answered.
    pub options: u64,
    /// CRLF keepalives.
    pub keep_alives: u64,
    /// Own OPTIONS requests that were answered.
    pub alive: u64,
    /// Datagrams that are no SIP message, or are too broken to answer.
    pub unreadable: u64,
}
