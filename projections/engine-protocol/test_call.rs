//! The parameters of a test call.

use serde::{Deserialize, Serialize};

use crate::Password;

/// The port and the account of a test call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestCallOrder {
    /// The server's port for SIP over UDP.
    pub port: u16,
    /// `None` selects the account that the templates create. For a server without it, the answer is
    /// `Missing`.
    pub account: Option<EchoAccount>,
}

/// A SIP account, and the number of its echo test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EchoAccount {
    /// The user name, perhaps with `@` and a domain.
    pub name: String,
    pub password: Password,
    /// The number to dial.
    pub echo_number: String,
}
