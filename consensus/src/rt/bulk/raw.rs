//! A bulk connection that two host processes use for a protocol of their own.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsStream, server};

use super::ANSWER_TIMEOUT;
use crate::rt::frame::{self, Extra};
use crate::rt::proto::peer;

/// A future that serves a stream until the stream ends.
pub type Serving = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A byte stream to a member or a paired cluster, under mutual TLS. Writes need a flush, and there
/// are no timeouts. Its file descriptor is that of the TCP socket.
pub struct RawStream(pub(super) TlsStream<TcpStream>);

impl RawStream {
    pub(in crate::rt) const fn new(stream: TlsStream<TcpStream>) -> Self {
        Self(stream)
    }
}

/// A member's pending request to turn its connection into a raw stream.
pub struct StreamRequest(RawStream);

impl StreamRequest {
    pub(in crate::rt) fn new(stream: server::TlsStream<TcpStream>) -> Self {
        Self(RawStream(stream.into()))
    }

    pub async fn accept(self) -> io::Result<RawStream> {
        self.answer(peer::BulkResponse_oneof_body::stream(true))
            .await
    }

    /// Sends the reason, and closes the connection.
    pub async fn refuse(self, reason: &str) {
        // The error is ignored: a member that has disconnected needs no reason.
        let _ = self
            .answer(peer::BulkResponse_oneof_body::refusal(reason.to_owned()))
            .await;
    }

    async fn answer(self, body: peer::BulkResponse_oneof_body) -> io::Result<RawStream> {
        let Self(mut stream) = self;
        let mut response = peer::BulkResponse::new();
        response.body = Some(body);
        let bytes = frame::encode_extra(&Extra::BulkResponse(response))
            .ok_or(io::ErrorKind::InvalidInput)?;
        timeout(ANSWER_TIMEOUT, stream.write_all(&bytes)).await??;
        timeout(ANSWER_TIMEOUT, stream.flush()).await??;
        Ok(stream)
    }
}

impl AsFd for RawStream {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.get_ref().0.as_fd()
    }
}

impl AsyncRead for RawStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for RawStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
