//! The receiving host's side of a transfer: checks that the snapshot is wanted, and forwards the
//! stream to the engine service.

use std::future::pending;
use std::io;
use std::time::Duration;

use engine_protocol::TransferRequest;
use log_format::event::Problem;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::unix::{ReadHalf, WriteHalf};

use super::frame::{self, Message};
use super::local::{self, Watchdog};
use super::{Side, noise};
use crate::Client;

/// How long the source has to read the last message and close. If the target closed first, a TCP
/// reset could discard that message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The size of the buffer in which received bytes are forwarded to the engine service.
const PIECE_BYTES: usize = 256 << 10;

/// Answers [`super::send`] or [`super::measure`] at the other end of the stream. A snapshot is
/// accepted only if `admit` succeeds. Every problem is reported to the sender.
pub async fn receive<F: Future<Output = Result<(), Problem>>>(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    admit: impl FnOnce(&TransferRequest) -> F,
) -> Result<(), Problem> {
    let (mut input, mut output) = tokio::io::split(stream);
    let watchdog = Watchdog::default();
    let transfer = async {
        let request = match frame::read(&mut input, &mut Vec::new()).await.map_err(connection_lost)? {
            Some(Message::Ship(request)) => request,
            Some(Message::Measure) => {
                return noise::acknowledge_test_data(&mut input, &mut output).await.map_err(connection_lost);
            }
            Some(_) | None => return Err(connection_lost(frame::out_of_turn())),
        };
        admit(&request).await?;
        let mut service = local::open(client, Side::Target, &request).await?;
        let (from_service, to_service) = service.split();
        tokio::select! {
            biased;
            result = forward_to_source(from_service, &mut output, &watchdog) => result,
            error = forward_to_service(&mut input, to_service, &watchdog) => Err(connection_lost(error)),
        }
    };
    let result = watchdog.guard(client.copy_timeout, transfer).await;
    let farewell = async {
        result.clone().map_or_else(Message::Failed, |()| Message::Committed).write(&mut output).await?;
        tokio::io::copy(&mut input, &mut tokio::io::sink()).await
    };
    // An error is ignored: a source that misses the last message repeats the transfer.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, farewell).await;
    result
}

fn connection_lost(error: io::Error) -> Problem {
    local::connection_lost("the source", error)
}

/// Forwards the engine service's messages to the source, and returns the final one as the result.
async fn forward_to_source(
    mut service: ReadHalf<'_>,
    source: &mut (impl AsyncWrite + Unpin),
    watchdog: &Watchdog,
) -> Result<(), Problem> {
    let mut bytes = Vec::new();
    loop {
        match frame::read(&mut service, &mut bytes).await.map_err(local::unreachable)? {
            Some(Message::Committed) => return Ok(()),
            Some(Message::Failed(problem)) => return Err(problem),
            Some(_) | None => frame::write(source, &bytes).await.map_err(connection_lost)?,
        }
        watchdog.progress();
    }
}

/// Passes the source's bytes to the service, until the source closes the connection.
async fn forward_to_service(
    source: &mut (impl AsyncRead + Unpin),
    mut service: WriteHalf<'_>,
    watchdog: &Watchdog,
) -> io::Error {
    let mut piece = Vec::with_capacity(PIECE_BYTES);
    loop {
        piece.clear();
        match source.read_buf(&mut piece).await {
            Ok(0) => return io::ErrorKind::UnexpectedEof.into(),
            Ok(_) => {}
            Err(error) => return error,
        }
        // TLS gives one record at a time, so gather those that are ready. An error here is returned
        // again by the next read.
        while piece.len() < PIECE_BYTES {
            tokio::select! {
                biased;
                read = source.read_buf(&mut piece) => if !matches!(read, Ok(1..)) { break },
                () = std::future::ready(()) => break,
            }
        }
        if service.write_all(&piece).await.is_err() {
            // The service has stopped reading. The other direction reads its error and ends the
            // transfer.
            return pending().await;
        }
        watchdog.progress();
    }
}
