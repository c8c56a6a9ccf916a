//! A time limit for writes. hyper limits how long it waits for a client's bytes, but not how long a
//! client may take to read: without this, a client that sends a request and never reads could hold
//! its connection for ever.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

/// Fails a write that has waited for too long.
pub(crate) struct StallGuard<S> {
    inner: S,
    timeout: Duration,
    /// Runs only while a write waits.
    timer: Pin<Box<Sleep>>,
    is_waiting: bool,
    exemption: StallExemption,
}

/// Lifts a connection's write timeout while it carries a session inside a server, whose reader may
/// be a pager. Such sessions are limited in number, and end with their credential.
#[derive(Debug, Clone, Default)]
pub(crate) struct StallExemption(Arc<AtomicBool>);

impl StallExemption {
    pub(crate) fn set(&self, is_exempt: bool) {
        self.0.store(is_exempt, Ordering::Relaxed);
    }
}

impl<S> StallGuard<S> {
    pub(crate) fn new(inner: S, timeout: Duration) -> Self {
        Self {
            inner,
            timeout,
            timer: Box::pin(sleep_until(Instant::now())),
            is_waiting: false,
            exemption: StallExemption::default(),
        }
    }

    /// Lets this exemption lift the guard's time limit.
    pub(crate) fn with_exemption(self, exemption: StallExemption) -> Self {
        Self { exemption, ..self }
    }

    fn apply_timeout<T>(
        &mut self,
        poll_result: Poll<io::Result<T>>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if poll_result.is_ready() {
            self.is_waiting = false;
            return poll_result;
        }
        if !self.is_waiting {
            self.is_waiting = true;
            self.timer.as_mut().reset(Instant::now() + self.timeout);
        }
        ready!(self.timer.as_mut().poll(cx));
        if self.exemption.0.load(Ordering::Relaxed) {
            // Restart the timer, so that the timeout applies once the exemption has ended.
            self.is_waiting = false;
            return self.apply_timeout(Poll::Pending, cx);
        }
        Poll::Ready(Err(io::Error::new(
            io::ErrorKind::TimedOut,
            "the client reads nothing",
        )))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for StallGuard<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for StallGuard<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write(cx, bytes);
        self.apply_timeout(written, cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write_vectored(cx, bytes);
        self.apply_timeout(written, cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.inner).poll_flush(cx);
        self.apply_timeout(flushed, cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shut = Pin::new(&mut self.inner).poll_shutdown(cx);
        self.apply_timeout(shut, cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_write_fails_if_the_client_never_reads() {
        let (near, _far) = tokio::io::duplex(8);
        let mut guarded = StallGuard::new(near, Duration::from_secs(15));
        let written =
            tokio::time::timeout(Duration::from_secs(16), guarded.write_all(&[0; 64])).await;
        let error = written.expect("the guard fires first").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_but_steady_reader_keeps_its_connection() {
        let (near, mut far) = tokio::io::duplex(8);
        let mut guarded = StallGuard::new(near, Duration::from_secs(15));
        let reader = async {
            let mut byte = [0; 8];
            for _ in 0..8 {
                tokio::time::advance(Duration::from_secs(10)).await;
                far.read_exact(&mut byte).await.unwrap();
            }
        };
        let (written, ()) = tokio::join!(guarded.write_all(&[0; 64]), reader);
        assert!(written.is_ok());
    }
}
