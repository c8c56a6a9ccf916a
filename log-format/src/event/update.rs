//! Updates: a command that a batch runs in each of its servers, between a snapshot and a check.

use serde::{Deserialize, Serialize};

use super::{Fields, Sealed};
use crate::ids::BatchId;
use crate::time::Timestamp;

/// What an update runs, and how.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateCommand {
    /// The command's first word.
    pub program: String,
    /// All its words as a list in JSON, encrypted, since they may hold passwords.
    pub words: Sealed,
    /// The most servers that are updated at once, after the first one.
    pub at_once: u16,
    /// The seconds after which the command is ended.
    pub timeout_seconds: u32,
}

/// The batch that the same entry begins runs this command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateDefined {
    pub batch: BatchId,
    pub command: UpdateCommand,
}

impl UpdateDefined {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("batch", self.batch);
        out.string("program", &self.command.program);
        out.word("at_once", self.command.at_once);
        out.word("timeout_seconds", self.command.timeout_seconds);
    }
}

/// What a server served before an update, and so has to serve afterwards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Serving")]
pub struct ServiceBeforeUpdate {
    /// Whether it passed its check.
    pub answers: bool,
    /// Its registered trunks.
    pub trunks: u32,
    /// Its registered phones that answer it.
    pub phones: u32,
    /// Whether it failed its phones' registrations or calls.
    pub fails: bool,
}

/// How the command of an update has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandRun {
    /// `None`: it was ended at its time limit.
    pub exit_code: Option<u8>,
    /// The end of what it has printed, encrypted; `None`: nothing, or it could not be kept.
    pub output: Option<Sealed>,
    /// What the server served before.
    pub before: ServiceBeforeUpdate,
    /// When the server first missed its check meanwhile, by its host's clock.
    pub silent_at: Option<Timestamp>,
}
