//! Batches: the same work for many servers, which the leader begins for a few at a time.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Actor, ApiTokenId, ListFields, Problem};
use crate::ids::{BatchId, HostId, RunId, ServerId, TaskId, UserId};

named! {
    /// What a batch does with each of its servers.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum BatchAction {
        Start = "start",
        Stop = "stop",
        Restart = "restart",
        /// Moves the server to another host.
        Move = "move",
        /// Runs each of the server's replication jobs for it.
        Replicate = "replicate",
        /// Runs each of the server's backup jobs for it.
        Backup = "backup",
        /// Runs a command in the server, and rolls the server back if it no longer serves.
        Update = "update",
    }
}

/// An action with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BatchWork {
    #[field(name = "work")]
    pub action: BatchAction,
    /// The target of a move; `None`: the cluster chooses one for each server.
    pub to: Option<HostId>,
    /// How long each server may wait for a moment without a call; `None` means no waiting.
    #[field(name = "deadline_seconds")]
    pub idle_seconds: Option<u32>,
}

/// A user has requested the same work on many servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BatchOrdered {
    pub batch: BatchId,
    pub work: BatchWork,
    /// The servers, in the order in which their work begins.
    #[field(count)]
    pub servers: Vec<ServerId>,
    pub by: Actor,
    /// The user with whose rights each item is done; `None`: a host's own administrator.
    #[field(skip)]
    pub user: Option<UserId>,
    /// The token that narrows these rights.
    #[field(skip)]
    pub token: Option<ApiTokenId>,
}

/// The state of the work on one server of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "TurnState")]
pub enum BatchItemState {
    /// The work has begun. A replication or backup is done in these runs of its jobs.
    Running(Vec<RunId>),
    Done,
    /// A rule has refused the work, with this code and this message.
    Refused(String, String),
    Failed(Problem),
    /// The work was cancelled, or a later command has overruled it.
    Cancelled,
}

/// The work on one server in a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Turn")]
pub struct BatchItem {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The task that does the work, if there is one.
    #[serde(rename = "job")]
    pub task: Option<TaskId>,
    pub state: BatchItemState,
}

/// Items of a batch have begun or ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BatchAdvanced {
    pub batch: BatchId,
    /// The items in their new states.
    #[serde(rename = "turns")]
    #[field(name = "servers", count)]
    pub items: Vec<BatchItem>,
    /// The user who requested the batch, and so is the author of the entry's other events.
    pub by: Actor,
}

/// The servers that still wait in a batch are skipped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BatchCancelled {
    pub batch: BatchId,
}
