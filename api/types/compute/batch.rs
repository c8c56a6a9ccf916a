//! Batches: the same work for many servers.

use serde::{Deserialize, Serialize};

use super::{ServerName, ServerProblem, TaskKind, TaskState, TaskStep};
use crate::Time;
use crate::cluster::HostName;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsBatch", deny_unknown_fields)]
pub struct PostServerBatch {
    pub action: BatchAction,
    /// The names or ids of 1 to 3,000 servers, in the order of their turns.
    #[serde(rename = "vps")]
    pub servers: Vec<String>,
    /// The target of a move. Without it the cluster chooses another host for each server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Whether each move, stop or restart waits for a moment without a call. Defaults to true for a
    /// move and a restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_idle: Option<bool>,
    /// The seconds after which each goes on even if its server has calls. An update always waits,
    /// and leaves such a server out. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
    /// The program that an update runs as root, and its arguments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// In place of `command`: upgrade the packages with apt, and keep edited settings files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub packages: bool,
    /// How many servers are updated at once after the first: 1 to 16. Defaults to 4.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_once: Option<u16>,
    /// The seconds after which the command is ended: up to 21600. Defaults to 1800.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u32>,
}

/// The same work for many servers, which the cluster does for a few at a time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Batch {
    pub id: String,
    pub action: BatchAction,
    pub to: Option<HostName>,
    /// The first word of the command of an update; `apt-get upgrade` for one of the packages.
    pub program: Option<String>,
    /// Once it has ended: failed if any server has, or else cancelled if any was.
    pub state: TaskState,
    pub by: String,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    /// Its servers: the sum of the next five.
    pub total: usize,
    pub waiting: usize,
    pub running: usize,
    pub done: usize,
    pub failed: usize,
    pub cancelled: usize,
    /// One page of its servers: failed, running, waiting, cancelled, done. Empty in a list of
    /// batches.
    pub rows: Vec<BatchRow>,
    /// Position in the cluster's log.
    pub as_of: u64,
}

/// One server of a batch.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BatchRow {
    #[serde(rename = "vps")]
    pub server: ServerName,
    pub state: BatchRowState,
    /// The id of its task. That of a copy is known once it has ended.
    pub task: Option<String>,
    pub refusal: Option<BatchRefusal>,
    /// Why its task, its start or its stop has failed.
    pub problem: Option<ServerProblem>,
    /// Set once its update has begun.
    pub update: Option<BatchRowUpdate>,
}

/// How far the update of one server is.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BatchRowUpdate {
    /// The task that is at work: the update, or the rollback after it.
    pub task_kind: Option<TaskKind>,
    pub step: Option<TaskStep>,
    /// Null until the command has ended by itself.
    pub exit_code: Option<u8>,
    /// Whether the command has failed without changing anything.
    pub changed_nothing: bool,
    /// Whether the command has printed something that is still kept.
    pub has_output: bool,
    /// The label of the snapshot from before the command, while that is kept.
    pub snapshot: Option<String>,
}

/// What the command of an update has printed in one server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UpdateOutput {
    /// The lines of the last 4 KiB of both its outputs. The guest has written them.
    pub lines: Vec<String>,
}

/// The error that a request for this server alone would have got.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BatchRefusal {
    pub code: String,
    pub detail: String,
    /// `detail` without its advice for the command line; absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub brief: Option<String>,
    /// The advice for the command line that `brief` leaves out; absent if `detail` has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub remedy: Option<String>,
}

words! {
    /// What a batch does with each server.
    BatchAction {
        Start = "start",
        Stop = "stop",
        Restart = "restart",
        Move = "move",
        Replicate = "replicate",
        Backup = "backup",
        Update = "update",
    }
}

words! {
    /// How far a batch is with one server, in the order of its rows.
    BatchRowState { Failed = "failed", Running = "running", Waiting = "waiting", Cancelled = "cancelled", Done = "done" }
}
