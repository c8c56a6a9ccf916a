//! Updates: a command that a batch runs in each of its servers, between a snapshot and a check.

use serde::{Deserialize, Serialize};

use super::{ListFields, Sealed};
use crate::ids::BatchId;
use crate::time::Timestamp;

/// What an update runs, and how.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UpdateCommand {
    /// The program, which is the command's first word.
    pub program: String,
    /// The whole command as a JSON list of words, encrypted, since they may hold passwords.
    #[field(skip)]
    pub words: Sealed,
    /// The maximum number of servers that are updated at once, after the first one.
    pub at_once: u16,
    /// The seconds after which the command is killed.
    pub timeout_seconds: u32,
}

/// The batch that the same entry begins runs this command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UpdateDefined {
    pub batch: BatchId,
    pub command: UpdateCommand,
}

/// The state of a server's service before an update, which it has to reach again afterwards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Serving")]
pub struct ServiceBeforeUpdate {
    /// Whether the server passed its health check.
    pub answers: bool,
    /// The number of registered trunks.
    pub trunks: u32,
    /// The number of registered phones that answer the server.
    pub phones: u32,
    /// Whether registrations or calls of the server's phones were failing.
    pub fails: bool,
}

/// How the command of an update has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandRun {
    /// `None` if the command was killed at its timeout.
    pub exit_code: Option<u8>,
    /// The end of the command's output, encrypted; `None` if there was none or it could not be
    /// kept.
    pub output: Option<Sealed>,
    pub before: ServiceBeforeUpdate,
    /// When the server first failed its health check during the command, by its host's clock.
    pub silent_at: Option<Timestamp>,
}
