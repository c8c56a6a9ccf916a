//! The commands about batches. Variants are only ever added at the end.

use log_format::event::{BatchWork, UpdateCommand};
use log_format::ids::{BatchId, HostId, ServerId};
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

/// Work that interrupts a server, and so may wait for a moment without a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdleWork {
    /// Move the server to this host; `None`: back to its previous host.
    Move(Option<HostId>),
    /// Stop the server, with this grace period in seconds or else its configured one.
    Stop(Option<u32>),
    /// Stop the server and start it again.
    Restart,
}
