//! Copies snapshots between pools.
//!
//! The two engine services read and write the stream, and check it from end to end. The two host
//! processes carry it: [`ship`] also measures and paces, and [`receive`] asks its caller whether
//! the log wants the snapshot. docs/internals/transfers.md has the protocol.

mod base;
mod fallback;
mod frame;
mod link_test;
mod local;
mod meter;
mod rate;
mod receiver;
mod sender;
mod service;
mod source;
mod target;
mod tcp;

use std::time::Duration;

use engine_protocol::{Progress, TransferRequest};
use log_format::event::{Problem, ProblemCode, Transfer};

pub use self::link_test::measure;
pub use self::receiver::{Admission, Arrival, receive, receive_admitted};
pub use self::sender::{send, ship};
pub(crate) use self::service::{TransferOptions, serve};
use crate::client::Client;

/// A transfer has at most an incremental stream and a full one.
const MAX_STREAMS: usize = 2;

/// Copies a snapshot into another pool of this host. Dropping the future cancels it.
pub async fn copy(
    client: &Client,
    request: &TransferRequest,
    report: impl FnMut(Progress),
) -> Result<Transfer, Problem> {
    let (connection_sender, mut connection_receiver) = tokio::sync::mpsc::channel(MAX_STREAMS);
    let connect = move || {
        let pair = tokio::net::UnixStream::pair().map_err(local::engines_unreachable);
        std::future::ready(pair.map(|(sender_end, receiver_end)| {
            // If this send fails, the far end is dropped, and the sender sees a closed connection.
            let _ = connection_sender.try_send(receiver_end);
            sender_end
        }))
    };
    let receiving = async {
        while let Some(receiver_end) = connection_receiver.recv().await {
            // The result is ignored, since the receiver reports every problem to the sender.
            let _ = receive(client, receiver_end, |_| async { Ok(client.priority) }).await;
        }
    };
    tokio::join!(ship(client, connect, request, report), receiving).0
}

fn timed_out(after: Duration) -> Problem {
    let detail = format!(
        "replication copy timeout: no acknowledged progress for {} s",
        after.as_secs()
    );
    Problem::new(ProblemCode::CopyTimeout, detail)
}
