//! A request: its parts, the client's address, and a body that is only read on demand, within
//! limits of size and time.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::stream::{BoxStream, Stream};
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING};
use http::{HeaderMap, Method};
use hyper::upgrade::OnUpgrade;
use serde::de::DeserializeOwned;
use tokio::sync::Notify;

use crate::error::{ApiError, Code};
use crate::limits::Limits;
use crate::spare_slot::SpareSlot;
use crate::stall::StallExemption;

/// The connection of a request; the accept loop adds it as an extension.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub(crate) remote: SocketAddr,
    /// Whether the client is on this machine.
    pub(crate) is_local: bool,
    /// Notified to close the connection at once, if its client reads an event stream too slowly.
    pub(crate) disconnect: Arc<Notify>,
    /// The connection's slot, if it is one of the spare ones.
    pub(crate) spare_slot: Option<Arc<SpareSlot>>,
    /// Lifts the connection's time limit for writes.
    pub(crate) stall_exemption: StallExemption,
}

/// Whether the headers show that a proxy forwarded the request.
pub(crate) fn is_proxied(headers: &HeaderMap) -> bool {
    ["forwarded", "x-forwarded-for", "x-real-ip", "via"]
        .iter()
        .any(|name| headers.contains_key(*name))
}

/// The id of a request in this host's log and in the answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RequestId(String);

impl RequestId {
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Numbers requests; a random prefix makes ids unique across restarts.
#[derive(Debug)]
pub(crate) struct RequestIds {
    prefix: u32,
    next: AtomicU64,
}

impl RequestIds {
    /// The first request gets the number 1.
    pub(crate) const fn new(prefix: u32) -> Self {
        Self {
            prefix,
            next: AtomicU64::new(1),
        }
    }

    pub(crate) fn next(&self) -> RequestId {
        RequestId(format!(
            "{:08x}-{}",
            self.prefix,
            self.next.fetch_add(1, Ordering::Relaxed)
        ))
    }
}

/// A body that was not read yet. It is in memory only if the handler reads it.
pub(crate) struct Body {
    stream: BoxStream<'static, Result<Bytes, warp::Error>>,
    max_bytes: usize,
    time_limit: Duration,
}

impl Body {
    /// Wraps the connection's stream.
    pub(crate) fn new<S, B>(stream: S, limits: &Limits) -> Self
    where
        S: Stream<Item = Result<B, warp::Error>> + Send + 'static,
        B: Buf,
    {
        let stream = stream
            .map(|part| part.map(|mut bytes| bytes.copy_to_bytes(bytes.remaining())))
            .boxed();
        Self {
            stream,
            max_bytes: limits.body_bytes,
            time_limit: limits.body_time,
        }
    }

    /// Sets the maximum size of the body.
    pub(crate) const fn set_max_bytes(&mut self, bytes: usize) {
        self.max_bytes = bytes;
    }

    /// Raises the limits of size and time to those for a file.
    pub(crate) fn expect_file(&mut self, limits: &Limits) {
        self.max_bytes = limits.file_bytes;
        self.time_limit = limits.file_time;
    }

    /// Takes the body's parts as they arrive, without a limit for size or time.
    pub(crate) fn take_chunks(&mut self) -> BoxStream<'static, Result<Bytes, warp::Error>> {
        std::mem::replace(&mut self.stream, futures_util::stream::empty().boxed())
    }

    async fn read(&mut self) -> Result<Bytes, ApiError> {
        let mut buffer = BytesMut::new();
        self.for_each_chunk(|part| {
            buffer.extend_from_slice(part);
            Ok(())
        })
        .await?;
        Ok(buffer.freeze())
    }

    /// Passes each chunk of the body to `take` without buffering. Stops at the first error of
    /// `take`.
    pub(crate) async fn for_each_chunk(
        &mut self,
        take: impl FnMut(&[u8]) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let max_bytes = self.max_bytes;
        let time_limit = self.time_limit;
        match tokio::time::timeout(time_limit, self.read_chunks(take)).await {
            Ok(read) => read,
            Err(_) => Err(ApiError::new(
                Code::IncompleteBody,
                format!(
                    "the body must arrive within {} seconds",
                    time_limit.as_secs()
                ),
            )
            .with_connection_close()),
        }
        .inspect_err(|_| tracing::debug!(largest = max_bytes, "request body refused"))
    }

    async fn read_chunks(
        &mut self,
        mut take: impl FnMut(&[u8]) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let mut length = 0_usize;
        while let Some(part) = self.stream.next().await {
            let part = part.map_err(|_| {
                ApiError::new(
                    Code::IncompleteBody,
                    "the connection ended within the body; send the request again",
                )
                .with_connection_close()
            })?;
            length = length.saturating_add(part.len());
            if self.max_bytes < length {
                return Err(too_large_error(self.max_bytes));
            }
            take(&part)?;
        }
        Ok(())
    }

    /// Checks a body's headers before it is read, and returns which of `kinds` is its content type.
    /// Bodies are never decompressed.
    pub(crate) fn check_content_type<'a>(
        &self,
        headers: &HeaderMap,
        kinds: &[&'a str],
    ) -> Result<&'a str, ApiError> {
        let text = |name| {
            headers
                .get(name)
                .and_then(|value: &http::HeaderValue| value.to_str().ok())
        };
        self.check_declared_length(headers)?;
        let kind = text(CONTENT_TYPE)
            .and_then(|kind| kind.split(';').next())
            .map(str::trim);
        let known = kinds
            .iter()
            .find(|known| kind.is_some_and(|kind| kind.eq_ignore_ascii_case(known)));
        let accepted = if headers.contains_key(CONTENT_ENCODING) {
            None
        } else {
            known.copied()
        };
        accepted.ok_or_else(|| {
            let kinds = kinds.join(" or ");
            let advice = format!("send the body as content-type {kinds}, without content-encoding");
            ApiError::new(Code::UnsupportedMediaType, advice).with_connection_close()
        })
    }

    fn check_declared_length(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        let length = headers
            .get(CONTENT_LENGTH)
            .and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
        if length.is_some_and(|length| self.max_bytes < length) {
            return Err(too_large_error(self.max_bytes));
        }
        Ok(())
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Body")
            .field("largest", &self.max_bytes)
            .finish_non_exhaustive()
    }
}

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) id: RequestId,
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) query: String,
    pub(crate) headers: HeaderMap,
    pub(crate) connection: Connection,
    pub(crate) body: Body,
    /// Yields the raw connection after a 101 response, if the client asks for another protocol.
    pub(crate) upgrade: Option<OnUpgrade>,
}

impl Request {
    /// Buffers the body, so that the handler can run more than once.
    pub(crate) async fn whole_body(&mut self) -> Result<Bytes, ApiError> {
        self.body.check_declared_length(&self.headers)?;
        self.body.read().await
    }

    /// A copy of a request whose body was read.
    pub(crate) fn clone_with_body(&self, body: Bytes, limits: &Limits) -> Self {
        Self {
            id: self.id.clone(),
            method: self.method.clone(),
            path: self.path.clone(),
            query: self.query.clone(),
            headers: self.headers.clone(),
            connection: self.connection.clone(),
            body: Body::new(futures_util::stream::iter([Ok(body)]), limits),
            upgrade: None,
        }
    }

    /// The peer's address, in canonical form (never IPv4-mapped IPv6).
    pub(crate) fn address(&self) -> IpAddr {
        self.connection.remote.ip().to_canonical()
    }

    /// A header as text; `None` if it is absent or not visible ASCII.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Reads the query string; unknown and repeated parameters are errors.
    pub(crate) fn query<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        serde_urlencoded::from_str(&self.query).map_err(|error| {
            ApiError::new(
                Code::InvalidParameter,
                format!("the query cannot be read: {error}"),
            )
        })
    }

    /// Whether the headers announce a body that is not empty.
    pub(crate) fn has_body(&self) -> bool {
        self.headers.contains_key(TRANSFER_ENCODING)
            || self
                .headers
                .get(CONTENT_LENGTH)
                .is_some_and(|length| length != "0")
    }

    /// Reads the body: its bytes, and the JSON in them.
    pub(crate) async fn json<T: DeserializeOwned>(&mut self) -> Result<(Bytes, T), ApiError> {
        let kinds: &[&str] = match self.method {
            Method::PATCH => &["application/json", "application/merge-patch+json"],
            _ => &["application/json"],
        };
        self.body.check_content_type(&self.headers, kinds)?;
        let bytes = self.body.read().await?;
        let parsed = serde_json::from_slice(&bytes).map_err(|error| {
            ApiError::new(
                Code::InvalidJson,
                format!("the body cannot be read: {error}"),
            )
        })?;
        Ok((bytes, parsed))
    }
}

fn too_large_error(max_bytes: usize) -> ApiError {
    ApiError::new(
        Code::BodyTooLarge,
        format!("a body may have {max_bytes} bytes at most"),
    )
    .with_connection_close()
}
