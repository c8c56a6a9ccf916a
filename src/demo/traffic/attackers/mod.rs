//! Attackers that behave on the wire like the tools: guessing, enumerating, scanning.
//!
//! Each sends at a chosen pace, listens meanwhile and reports how much was answered: a blocked
//! attacker sees its answers stop. Message layouts, with the marks that survive a change of the
//! user agent, are in [`layout`]; [`guess`], [`enumerate`] and [`scan`] decide what comes next;
//! `exchange` has the socket and the counters.
//!
//! They exist to be caught: they send only to the targets in their options, and find only what the
//! registrar beside them hands out.

pub mod enumerate;
mod exchange;
pub mod guess;
pub mod layout;
pub mod scan;

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How an attacker sends.
#[derive(Debug, Clone)]
pub struct AttackOptions {
    /// The source address; port 0 takes a free one. The tools use 5060.
    pub source: SocketAddr,
    /// Shortest time from one request to the next; without a challenge at hand a guesser waits for
    /// one. svcrack manages 171 requests a second, svwar 134.
    pub pace: Duration,
    /// The maximum number of requests.
    pub requests: u64,
    /// Silence after which the attacker gives up; svcrack waits for 10 s.
    pub give_up_after: Duration,
}

/// Why an attack ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ended {
    /// All that was to be sent was sent.
    Done,
    /// The password was found.
    Found,
    /// No more answers came.
    Silence,
    /// The server's responses do not reveal which accounts exist.
    Hopeless,
    /// The attacker was asked to stop.
    Stopped,
}

/// What an attack achieved. One JSON line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttackStats {
    /// Requests sent.
    pub sent: u64,
    /// Requests that were answered.
    pub answered: u64,
    /// Requests without a response.
    pub unanswered: u64,
    /// Credentials that were refused.
    pub rejected: u64,
    /// What was found: passwords, accounts or servers. At most [`MAX_FINDINGS`].
    pub found: Vec<String>,
    pub ended: Ended,
    pub milliseconds: u64,
}

/// The maximum number of findings that are kept: more than a demo has accounts.
pub const MAX_FINDINGS: usize = 1_000;

/// An error of an attacker.
#[derive(Debug, thiserror::Error)]
pub enum AttackError {
    /// The source address cannot be bound.
    #[error("attack from {0}")]
    Bind(SocketAddr, #[source] io::Error),
    /// The random number generator cannot be seeded.
    #[error("draw the attacker's seed")]
    Seed(#[source] io::Error),
    /// Receiving from the socket failed.
    #[error("listen for answers")]
    Receive(#[source] io::Error),
}
