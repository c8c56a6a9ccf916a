//! The receiving host's side of a transfer: checks that the snapshot is wanted, and forwards the
//! stream to the engine service.

use std::future::pending;
use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use engine_protocol::{Priority, TransferRequest};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::RecoveryPointId;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::unix::{ReadHalf, WriteHalf};

use super::frame::{self, Message};
use super::link_test;
use super::local::{self, Watchdog};
use crate::client::Client;
use crate::wire::Side;

/// How long the source has to read the last message and close. If the target closed first, a TCP
/// reset could discard that message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The size of the buffer in which received bytes are forwarded to the engine service.
const CHUNK_BYTES: usize = 256 << 10;

/// The conditions under which a snapshot of another cluster is received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    /// The transfer as this host's engine service knows it. The sender's must name the same point.
    pub request: TransferRequest,
    /// The maximum length of the stream, with the problem to report for a longer one.
    pub limit: Option<(u64, Problem)>,
    /// The transfer's priority. A background copy must also leave free the space that is promised
    /// to this host's servers.
    pub priority: Priority,
}

/// What the receiver knows of a snapshot that has arrived.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Arrival {
    /// The length of the stream; 0 if the pool already had the snapshot.
    pub bytes: u64,
    /// The snapshot on which the stream was based; `None` if it was a full one.
    pub base: Option<RecoveryPointId>,
}

/// Answers [`super::send`] or [`super::measure`] at the other end of the stream. A snapshot is
/// accepted only if `admit` succeeds. Every problem is reported to the sender.
pub async fn receive<F: Future<Output = Result<Priority, Problem>>>(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    admit: impl FnOnce(&TransferRequest) -> F,
) -> Result<(), Problem> {
    let admit = |request: TransferRequest| {
        let admitted = admit(&request);
        async {
            admitted.await.map(|priority| Admission {
                request,
                limit: None,
                priority,
            })
        }
    };
    receive_snapshot(client, stream, admit, |_| async { Ok(()) })
        .await
        .map(drop)
}

/// Receives a snapshot from a sender in another cluster. Unlike with [`receive`], the sender cannot
/// choose any parameter. Success is reported to it only once `keep` has succeeded.
pub async fn receive_admitted<K: Future<Output = Result<(), Problem>>>(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    admission: Admission,
    keep: impl FnOnce(Arrival) -> K,
) -> Result<Arrival, Problem> {
    let admit = |offered: TransferRequest| async move {
        let wrong_snapshot = || {
            Problem::new(
                ProblemCode::Invalid,
                "another snapshot was announced than the one that came",
            )
        };
        (offered.point == admission.request.point)
            .then_some(admission)
            .ok_or_else(wrong_snapshot)
    };
    receive_snapshot(client, stream, admit, keep)
        .await?
        .ok_or_else(|| connection_lost(frame::unexpected_message()))
}

/// Returns `None` if the sender has only measured the link.
async fn receive_snapshot<A, K>(
    client: &Client,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    admit: impl FnOnce(TransferRequest) -> A,
    keep: impl FnOnce(Arrival) -> K,
) -> Result<Option<Arrival>, Problem>
where
    A: Future<Output = Result<Admission, Problem>>,
    K: Future<Output = Result<(), Problem>>,
{
    let (mut input, mut output) = tokio::io::split(stream);
    let watchdog = Watchdog::default();
    let transfer = async {
        let offered = match frame::read(&mut input, &mut Vec::new())
            .await
            .map_err(connection_lost)?
        {
            Some(Message::Ship(request)) => request,
            Some(Message::Measure) => {
                let measured = link_test::acknowledge_test_data(&mut input, &mut output).await;
                return measured.map(|()| None).map_err(connection_lost);
            }
            Some(_) | None => return Err(connection_lost(frame::unexpected_message())),
        };
        let Admission {
            request,
            limit,
            priority,
        } = admit(offered).await?;
        let mut service =
            local::open(&client.with_priority(priority), Side::Target, &request).await?;
        let (from_service, to_service) = service.split();
        let base = OnceLock::new();
        let bytes = tokio::select! {
            biased;
            result = forward_to_source(from_service, &mut output, &watchdog, limit) => result,
            error = forward_to_service(&mut input, to_service, &watchdog, &base) => Err(connection_lost(error)),
        }?;
        let arrival = Arrival {
            bytes,
            base: base.get().copied().flatten(),
        };
        keep(arrival.clone()).await.map(|()| Some(arrival))
    };
    let result = watchdog
        .run_unless_stalled(client.copy_timeout, transfer)
        .await;
    let close_connection = async {
        result
            .clone()
            .map_or_else(Message::Failed, |_| Message::Committed)
            .write(&mut output)
            .await?;
        tokio::io::copy(&mut input, &mut tokio::io::sink()).await
    };
    // An error is ignored: a source that misses the last message repeats the transfer.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, close_connection).await;
    result
}

fn connection_lost(error: io::Error) -> Problem {
    local::connection_lost("the source", error)
}

/// Forwards the engine service's messages to the source, and returns the length of the stream.
async fn forward_to_source(
    mut service: ReadHalf<'_>,
    source: &mut (impl AsyncWrite + Unpin),
    watchdog: &Watchdog,
    limit: Option<(u64, Problem)>,
) -> Result<u64, Problem> {
    let mut bytes = Vec::new();
    let mut length = 0;
    loop {
        let message = frame::read(&mut service, &mut bytes)
            .await
            .map_err(local::engines_unreachable)?;
        if let Some(Message::Ack(offset)) = message {
            length = offset;
        }
        if let Some((_, problem)) = limit.as_ref().filter(|(max_bytes, _)| *max_bytes < length) {
            return Err(problem.clone());
        }
        match message {
            Some(Message::Committed) => return Ok(length),
            Some(Message::Failed(problem)) => return Err(problem),
            Some(_) | None => frame::write(source, &bytes)
                .await
                .map_err(connection_lost)?,
        }
        watchdog.record_progress();
    }
}

/// Passes the source's bytes to the service, until the source closes the connection. Notes the base
/// that the source's plan names.
async fn forward_to_service(
    source: &mut (impl AsyncRead + Unpin),
    mut service: WriteHalf<'_>,
    watchdog: &Watchdog,
    base: &OnceLock<Option<RecoveryPointId>>,
) -> io::Error {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    while base.get().is_none() {
        match frame::read(source, &mut chunk).await {
            Ok(Some(Message::Busy)) => {}
            Ok(Some(Message::Plan(plan))) => drop(base.set(plan.base.map(|(point, _)| point))),
            Ok(_) => drop(base.set(None)),
            Err(error) => return error,
        }
        if service.write_all(&chunk).await.is_err() {
            return pending().await;
        }
        watchdog.record_progress();
    }
    loop {
        chunk.clear();
        match source.read_buf(&mut chunk).await {
            Ok(0) => return io::ErrorKind::UnexpectedEof.into(),
            Ok(_) => {}
            Err(error) => return error,
        }
        // TLS gives one record at a time, so gather those that are ready. An error here is returned
        // again by the next read.
        while chunk.len() < CHUNK_BYTES {
            tokio::select! {
                biased;
                read = source.read_buf(&mut chunk) => if !matches!(read, Ok(1..)) { break },
                () = std::future::ready(()) => break,
            }
        }
        if service.write_all(&chunk).await.is_err() {
            // The service has stopped reading. The other direction reads its error and ends the
            // transfer.
            return pending().await;
        }
        watchdog.record_progress();
    }
}
