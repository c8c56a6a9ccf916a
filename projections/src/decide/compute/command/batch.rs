//! The commands about batches. Variants are only ever added at the end.

use log_format::event::BatchWork;
use log_format::ids::{BatchId, VpsId};
use serde::{Deserialize, Serialize};

/// A command about the same work for many servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BatchCommand {
    /// Do this work for these servers, in this order.
    Order(BatchWork, Vec<VpsId>),
    /// Leave the servers alone that still wait.
    Cancel(BatchId),
}
