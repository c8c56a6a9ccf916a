//! Copies snapshots between pools.
//!
//! The two engine services read and write the stream, and check it from end to end. The two host
//! processes carry it: [`send`] also measures and paces, and [`receive`] asks its caller whether
//! the log wants the snapshot. docs/internals/transfers.md has the protocol.

mod base;
mod frame;
mod local;
mod meter;
mod noise;
mod rate;
mod receiver;
mod sender;
mod service;
mod source;
mod target;
mod tcp;

use std::time::Duration;

use log_format::event::{Problem, ProblemCode, Transfer};
use projections::plan::orders::{Progress, Shipment};
use serde::{Deserialize, Serialize};

pub use self::noise::measure;
pub use self::receiver::receive;
pub use self::sender::send;
pub(crate) use self::service::serve;
use crate::Client;

/// A transfer fails after this long without progress. There is no limit on its whole time.
pub(crate) const COPY_TIMEOUT: Duration = Duration::from_secs(120);

/// The part of a service in a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Side {
    Source,
    Target,
}

/// Copies a snapshot into another pool of this host. Dropping the future cancels it.
pub async fn copy(
    client: &Client,
    shipment: &Shipment,
    report: impl FnMut(Progress),
) -> Result<Transfer, Problem> {
    let (near, far) = tokio::net::UnixStream::pair().map_err(local::unreachable)?;
    // The sender learns of every problem of the receiver.
    tokio::join!(send(client, near, shipment, report), receive(client, far, |_| async { Ok(()) })).0
}

fn timed_out(after: Duration) -> Problem {
    let detail = format!("replication copy timeout: no acknowledged progress for {} s", after.as_secs());
    Problem::new(ProblemCode::CopyTimeout, detail)
}
