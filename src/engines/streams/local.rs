//! Shared by sender and receiver: the connection to the local engine service, and a stall watchdog.

use std::io;
use std::time::Duration;

use engine_protocol::{Priority, TransferRequest};
use log_format::event::{Problem, ProblemCode};
use tokio::net::UnixStream;
use tokio::sync::Notify;

use super::timed_out;
use crate::client::{Client, with_restart_advice};
use crate::wire::{Request, Side};

pub(super) fn engines_unreachable(error: io::Error) -> Problem {
    error.downcast().unwrap_or_else(|error| {
        Problem::new(
            ProblemCode::EnginesUnreachable,
            format!(
                "the engine service does not answer: {}",
                describe_error(&error)
            ),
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
    let request = match client.priority {
        Priority::Usual => Request::Stream(side, request.clone()),
        Priority::Background => Request::BackgroundStream(side, request.clone()),
    };
    client
        .open_stream(&request)
        .await
        .map_err(engines_unreachable)?
        .map_err(with_restart_advice)
}

/// Notices a transfer that has stalled.
#[derive(Default)]
pub(super) struct Watchdog(Notify);

impl Watchdog {
    pub(super) fn record_progress(&self) {
        self.0.notify_one();
    }

    /// Runs a transfer, and fails it if it makes no progress for `limit`.
    pub(super) async fn run_unless_stalled<T>(
        &self,
        limit: Duration,
        transfer: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        let stalled =
            async { while tokio::time::timeout(limit, self.0.notified()).await.is_ok() {} };
        tokio::select! {
            biased;
            result = transfer => result,
            () = stalled => Err(timed_out(limit)),
        }
    }
}
