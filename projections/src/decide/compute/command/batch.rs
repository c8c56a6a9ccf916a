//! The commands about batches. Variants are only ever added at the end.

use log_format::event::{BatchWork, UpdateCommand};
use log_format::ids::{BatchId, ServerId};
use serde::{Deserialize, Serialize};

/// A command about a batch: one operation on many servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchCommand {
    /// Do this work for these servers, in this order.
    Order {
        work: BatchWork,
        servers: Vec<ServerId>,
    },
    /// Skip the servers that are still waiting.
    Cancel(BatchId),
    /// Run this command in these servers. Each waits up to `idle_seconds` for a moment without a
    /// call.
    Update {
        command: UpdateCommand,
        idle_seconds: u32,
        servers: Vec<ServerId>,
    },
}
