//! Shared by sender and receiver: the connection to the local engine service, and a stall watchdog.

use std::io;
use std::time::Duration;

use engine_protocol::TransferRequest;
use log_format::event::{Problem, ProblemCode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::Notify;

use super::{Side, timed_out};
use crate::Client;
use crate::wire::{MAX_LINE, Reply, Request};

/// The buffer size of a socket between a host process and its service, if the system allows it.
pub(super) const SOCKET_BYTES: usize = 1 << 20;

pub(super) fn unreachable(error: io::Error) -> Problem {
    error.downcast().unwrap_or_else(|error| {
        Problem::new(
            ProblemCode::EnginesUnreachable,
            format!("the engine service does not answer: {}", describe_error(&error)),
        )
    })
}

/// Turns an error on the connection to another host into a [`Problem`].
pub(super) fn connection_lost(host: impl std::fmt::Display, error: io::Error) -> Problem {
    error.downcast().unwrap_or_else(|error| {
        Problem::new(
            ProblemCode::TargetUnreachable,
            format!("{host} is unreachable: {}", describe_error(&error)),
        )
    })
}

fn describe_error(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        "the connection was closed".to_owned()
    } else {
        error.to_string()
    }
}

/// Opens a connection on which this host's service has accepted its side of a transfer.
pub(super) async fn open(
    client: &Client,
    side: Side,
    request: &TransferRequest,
) -> Result<UnixStream, Problem> {
    let opening = async {
        let mut stream = client.connect().await?;
        rustix::net::sockopt::set_socket_send_buffer_size(&stream, SOCKET_BYTES)?;
        let mut line = serde_json::to_vec(&Request::Stream(side, request.clone()))?;
        line.push(b'\n');
        stream.write_all(&line).await?;
        line.clear();
        // The reply is read byte by byte, so that none of the frames after it is consumed.
        while line.last() != Some(&b'\n') && (line.len() as u64) < MAX_LINE {
            line.push(stream.read_u8().await?);
        }
        match serde_json::from_slice(&line)? {
            Reply::Result(result) => result.map(|_| stream).map_err(io::Error::other),
            Reply::Progress(_) => Err(io::ErrorKind::InvalidData.into()),
        }
    };
    opening.await.map_err(unreachable)
}

/// Notices a transfer that has stalled.
#[derive(Default)]
pub(super) struct Watchdog(Notify);

impl Watchdog {
    pub(super) fn progress(&self) {
        self.0.notify_one();
    }

    /// Runs a transfer, and fails it if it makes no progress for `limit`.
    pub(super) async fn guard<T>(
        &self,
        limit: Duration,
        transfer: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        let stalled = async { while tokio::time::timeout(limit, self.0.notified()).await.is_ok() {} };
        tokio::select! {
            biased;
            result = transfer => result,
            () = stalled => Err(timed_out(limit)),
        }
    }
}
