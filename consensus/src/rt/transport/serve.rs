//! Serves connections other than raft's: bulk transfers, joins, renewals and paired clusters.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use log_format::ids::HostId;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::StartHandshake;
use tokio_rustls::server::TlsStream;

use super::Shared;
use super::connection::Ended;
use super::slots::Slot;
use crate::rt::frame::{self, Extra, Frame};
use crate::rt::{bulk, join, pairing};

/// A connection without a request for this long is closed.
const IDLE_TIME: Duration = Duration::from_secs(60);
/// Maximum size of a peer's request.
const MAX_REQUEST: usize = 1 << 20;
/// Maximum time for the request of an unauthenticated client.
const REQUEST_TIME: Duration = Duration::from_secs(5);
/// Maximum time for sending a response.
const WRITE_TIME: Duration = Duration::from_secs(30);

/// Answers a member's requests, one after the other.
pub(super) async fn serve_bulk_requests(
    shared: &Shared,
    mut stream: TlsStream<TcpStream>,
    host: HostId,
) -> Ended {
    let Some(source) = &shared.services.bulk else {
        return Ended::Channel;
    };
    let Ok(slot) = Arc::clone(&shared.fetching).try_acquire_owned() else {
        return Ended::Busy;
    };
    loop {
        let request = match timeout(IDLE_TIME, frame::read(&mut stream, MAX_REQUEST)).await {
            Err(_) => return Ended::Silent,
            Ok(Err(error)) => return Ended::Frame(error),
            Ok(Ok(Frame::Extra(Extra::BulkRequest(request)))) => request,
            Ok(Ok(_)) => return Ended::Channel,
        };
        if request.has_stream() {
            // Streams last for hours, so they have slots of their own.
            drop(slot);
            let request = bulk::StreamRequest::new(stream);
            match Arc::clone(&shared.streaming).try_acquire_owned() {
                Ok(_slot) => source.stream(host, request).await,
                Err(_) => request.refuse("it has too many streams at once").await,
            }
            return Ended::Served;
        }
        let source = Arc::clone(source);
        let answer =
            tokio::task::spawn_blocking(move || bulk::answer_request(&*source, host, request));
        // An error means that the source has panicked, which the panic hook has reported.
        let Ok(answer) = answer.await else {
            return Ended::Channel;
        };
        if let Err(ended) = write(&mut stream, &answer).await {
            return ended;
        }
    }
}

/// Answers one request of a host without a certificate.
pub(super) async fn serve_join(
    shared: &Shared,
    mut stream: TlsStream<TcpStream>,
    source: IpAddr,
) -> Ended {
    let Some(handler) = &shared.services.join_handler else {
        return Ended::Channel;
    };
    let Ok(_slot) = Arc::clone(&shared.joining).try_acquire_owned() else {
        return Ended::Busy;
    };
    let request = match timeout(REQUEST_TIME, frame::read(&mut stream, join::MAX_REQUEST)).await {
        Err(_) => return Ended::Silent,
        Ok(Err(error)) => return Ended::Frame(error),
        Ok(Ok(Frame::Extra(Extra::Join(request)))) => request,
        Ok(Ok(_)) => return Ended::Channel,
    };
    let exporter = join::export_tls_secret(stream.get_ref().1);
    let Some(request) = exporter.and_then(|exporter| join::check_join(request, &exporter, source))
    else {
        return Ended::NotOwnKey;
    };
    send_answer(&mut stream, handler.join(request)).await
}

/// Serves another cluster, whose handshake must end within `time_left`. A cluster that is not
/// paired yet keeps its slot for unauthenticated connections.
pub(super) async fn serve_other_cluster(
    shared: &Shared,
    start: StartHandshake<TcpStream>,
    slot: Slot,
    time_left: Duration,
) -> Ended {
    let Some(handler) = &shared.services.pairings else {
        return Ended::Channel;
    };
    let serving = async {
        let accepted = timeout(time_left, pairing::accept(&**handler, start))
            .await
            .map_err(|_| Ended::Mute)?;
        let (client, stream) = accepted.map_err(Ended::Handshake)?;
        let _slot = (!handler.is_paired(client)).then_some(slot);
        Arc::clone(handler).serve(client, stream).await;
        Ok(Ended::Served)
    };
    tokio::select! {
        served = serving => served.unwrap_or_else(|ended| ended),
        () = shared.stopped() => Ended::Stopped,
    }
}

/// Answers one request of a member whose certificate may have expired.
pub(super) async fn serve_renewal(
    shared: &Shared,
    mut stream: TlsStream<TcpStream>,
    host: HostId,
) -> Ended {
    let Some(handler) = &shared.services.join_handler else {
        return Ended::Channel;
    };
    let Ok(_slot) = Arc::clone(&shared.renewing).try_acquire_owned() else {
        return Ended::Busy;
    };
    let request = match timeout(REQUEST_TIME, frame::read(&mut stream, join::MAX_REQUEST)).await {
        Err(_) => return Ended::Silent,
        Ok(Err(error)) => return Ended::Frame(error),
        Ok(Ok(Frame::Extra(Extra::Renew(request)))) => request,
        Ok(Ok(_)) => return Ended::Channel,
    };
    let exporter = join::export_tls_secret(stream.get_ref().1);
    let Some(key) = exporter.and_then(|exporter| join::check_renewal(request, &exporter)) else {
        return Ended::NotOwnKey;
    };
    let has_expired = shared
        .tls()
        .has_expired(stream.get_ref().1.peer_certificates().unwrap_or_default());
    send_answer(
        &mut stream,
        if has_expired {
            handler.renew_expired(host, key)
        } else {
            handler.renew(host, key)
        },
    )
    .await
}

/// Informs a removed host that it was removed, whatever its first message is.
pub(super) async fn notify_removed(stream: &mut TlsStream<TcpStream>) -> Result<(), Ended> {
    // The host's message is read first, so that closing does not discard the answer.
    drop(frame::read(stream, join::MAX_REQUEST).await?);
    let bytes = frame::encode_removed().ok_or(Ended::Channel)?;
    stream.write_all(&bytes).await.map_err(Ended::Write)?;
    stream.shutdown().await.map_err(Ended::Write)
}

async fn send_answer(stream: &mut TlsStream<TcpStream>, answer: join::Answer<'_>) -> Ended {
    let Ok(answer) = timeout(join::ANSWER_TIME, answer).await else {
        return Ended::Silent;
    };
    match write(stream, &join::to_wire(answer)).await {
        Ok(()) => {
            // The answer is on its way, whether closing succeeds or not.
            let _ = timeout(REQUEST_TIME, stream.shutdown()).await;
            Ended::Served
        }
        Err(ended) => ended,
    }
}

async fn write(stream: &mut TlsStream<TcpStream>, extra: &Extra) -> Result<(), Ended> {
    let bytes = frame::encode_extra(extra).ok_or(Ended::Channel)?;
    let written = async {
        stream.write_all(&bytes).await?;
        stream.flush().await
    };
    timeout(WRITE_TIME, written)
        .await
        .map_err(|_| Ended::Stuck)?
        .map_err(Ended::Write)
}
