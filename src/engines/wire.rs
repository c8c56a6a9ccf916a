//! The messages on the service's socket: one JSON line each. A connection carries one request, any
//! number of reports of progress, and one result. Closing it early cancels a long order.

use std::path::{Path, PathBuf};

use log_format::event::Problem;
use projections::plan::orders::{Answer, Order, Progress, Shipment};
use serde::{Deserialize, Serialize};

use crate::streams::Side;

/// Maximum bytes of a line: the leases of a full host fit several times.
pub(crate) const MAX_LINE: u64 = 1 << 20;

/// The service's socket in its folder.
pub(crate) fn socket(directory: &Path) -> PathBuf {
    directory.join("orders.sock")
}

/// The first line of a connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Order(Order),
    /// After a result without a problem, the connection carries the frames of [`crate::streams`].
    Stream(Side, Shipment),
}

/// A line from the service.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Progress(Progress),
    Result(Result<Answer, Problem>),
}
