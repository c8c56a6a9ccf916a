//! The second connection between two hosts, for old entries and chapters, so that catching up never
//! delays a heartbeat.
//!
//! There is one request and one limited response at a time, so the client sets the pace. An
//! interrupted transfer continues after the last received byte. Any member may ask any other, even
//! before its own log is open: a damaged log is repaired from its peers.

mod raw;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use log_format::ids::{HostId, LogIndex};
use log_format::wal::{LogEntry, WalIdentity};
use protobuf::Message as _;
use raft::eraftpb;
use rustls_pki_types::ServerName;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub use self::raw::{RawStream, Serving, StreamRequest};
use super::frame::{self, Channel, Extra, Frame, Hello, MAX_FRAME, MAX_HELLO, PROTOCOL};
use super::message::Instance;
use super::proto::peer;
use super::tls::{self, PeerTls, TlsSetup, TlsSetupError};
use crate::core::entry;

/// Maximum size of a response, except for a single larger entry.
pub const MAX_PART: usize = 1 << 20;
/// Maximum time from the connection to the accepted greeting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time for a response.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason with which every version refuses a request that it does not know.
const EMPTY_REQUEST: &str = "an empty request";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilePart {
    /// The bytes from the offset on; empty at the end.
    pub data: Bytes,
    /// Length of the whole file.
    pub length: u64,
}

/// Provides entries and chapters to other hosts. Called on threads that may block. The text of an
/// error is sent to the client.
pub trait BulkSource: Send + Sync + 'static {
    /// Durable entries in `from..until`, in order: as many as fit in `max_bytes`, but at least one.
    fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, String>;

    /// At most `max_bytes` of a sealed chapter's file. The name comes from a peer, so only accept
    /// names of files in the chapter.
    fn chapter_file(
        &self,
        chapter: u64,
        name: &str,
        offset: u64,
        max_bytes: usize,
    ) -> Result<FilePart, String>;

    /// Handles a request of the host process on `from`.
    fn owner(&self, from: HostId, request: Bytes) -> Result<Bytes, String>;

    /// Serves a connection that the host process on `from` wants to use as a raw stream. Must not
    /// block. The future is dropped when that host is removed or the transport stops.
    fn stream(&self, _from: HostId, request: StreamRequest) -> Serving {
        Box::pin(request.refuse("this host takes no streams"))
    }
}

/// An error of a request to a peer.
#[derive(Debug, thiserror::Error)]
pub enum BulkError {
    #[error("set up TLS")]
    Tls(#[from] TlsSetupError),
    /// The host cannot be reached, or its certificate is wrong.
    #[error("connect to host {host} at {address}")]
    Connect {
        host: HostId,
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    /// The connection was lost. Received data is valid, and another connection can continue from
    /// there.
    #[error("lost the connection to host {host}")]
    Broken { host: HostId },
    /// The peer refused the request.
    #[error("host {host} refused the request: {reason}")]
    Refused {
        host: HostId,
        /// The peer's reason, which is untrusted text.
        reason: String,
    },
}

/// A connection to one peer for one request at a time.
pub struct BulkClient {
    stream: TlsStream<TcpStream>,
    host: HostId,
}

impl BulkClient {
    pub const fn host(&self) -> HostId {
        self.host
    }

    /// Connects to `host` with the certificates of this host. Works without a running transport.
    pub async fn connect(
        tls: &PeerTls,
        identity: WalIdentity,
        host: HostId,
        address: SocketAddr,
    ) -> Result<Self, BulkError> {
        let setup = TlsSetup::new(tls, identity.cluster, identity.host)?;
        let connecting = async {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            let name = ServerName::IpAddress(address.ip().into());
            TlsConnector::from(Arc::clone(&setup.client))
                .connect(name, stream)
                .await
        };
        let connected = timeout(CONNECT_TIMEOUT, connecting)
            .await
            .map_err(|_| BulkError::Broken { host })?;
        let stream = connected.map_err(|source| BulkError::Connect {
            host,
            address,
            source,
        })?;
        let certificate = stream
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::first);
        let certified_host =
            certificate.and_then(|certificate| tls::host_of(certificate, identity.cluster).ok());
        if certified_host != Some(host) {
            return Err(BulkError::Broken { host });
        }
        let mut client = Self { stream, host };
        timeout(CONNECT_TIMEOUT, client.greet(identity))
            .await
            .map_err(|_| BulkError::Broken { host })??;
        Ok(client)
    }

    /// Fetches the first entries in `from..until`. The caller asks again for the rest.
    pub async fn entries(
        &mut self,
        from: LogIndex,
        until: LogIndex,
    ) -> Result<Vec<LogEntry>, BulkError> {
        let mut request = peer::FetchEntries::new();
        request.from = from.get();
        request.until = until.get();
        let mut wire = peer::BulkRequest::new();
        wire.set_entries(request);
        let Some(peer::BulkResponse_oneof_body::entries(found)) = self.request(wire).await? else {
            return Err(self.broken_error());
        };
        let mut expected = from;
        let mut entries = Vec::with_capacity(found.entry.len());
        for bytes in &found.entry {
            let entry = eraftpb::Entry::parse_from_carllerche_bytes(bytes)
                .map_err(|_| self.broken_error())?;
            if entry.index != expected.get() || until <= expected {
                return Err(self.broken_error());
            }
            expected = expected.next();
            entries.push(entry::from_raft(entry));
        }
        Ok(entries)
    }

    /// Fetches a part of a chapter's file, beginning at an offset.
    pub async fn chapter_file(
        &mut self,
        chapter: u64,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        let mut request = peer::FetchChapterFile::new();
        request.chapter = chapter;
        request.offset = offset;
        request.name = name.to_owned();
        let mut wire = peer::BulkRequest::new();
        wire.set_file(request);
        match self.request(wire).await? {
            Some(peer::BulkResponse_oneof_body::part(peer::FilePart { data, length, .. })) => {
                Ok(FilePart { data, length })
            }
            Some(_) | None => Err(self.broken_error()),
        }
    }

    /// Sends an opaque request to the peer's host process, and returns the response.
    pub async fn owner(&mut self, request: Bytes) -> Result<Bytes, BulkError> {
        let mut wire = peer::BulkRequest::new();
        wire.set_owner(request);
        match self.request(wire).await? {
            Some(peer::BulkResponse_oneof_body::owner(answer)) => Ok(answer),
            Some(_) | None => Err(self.broken_error()),
        }
    }

    /// Turns the connection into a raw stream to the host process of the peer.
    pub async fn into_stream(mut self) -> Result<RawStream, BulkError> {
        let mut wire = peer::BulkRequest::new();
        wire.set_stream(true);
        match self.request(wire).await {
            Ok(Some(peer::BulkResponse_oneof_body::stream(_))) => Ok(RawStream(self.stream.into())),
            Ok(Some(_) | None) => Err(self.broken_error()),
            Err(BulkError::Refused { host, reason }) if reason == EMPTY_REQUEST => {
                Err(BulkError::Refused {
                    host,
                    reason: "its version takes no streams; upgrade it".to_owned(),
                })
            }
            Err(error) => Err(error),
        }
    }

    async fn greet(&mut self, identity: WalIdentity) -> Result<(), BulkError> {
        let hello = Hello {
            instance: Instance::default(),
            identity,
            protocol_min: PROTOCOL,
            protocol_max: PROTOCOL,
            build: String::new(),
            channel: Channel::Bulk,
        };
        let hello = frame::encode_hello(&hello).ok_or_else(|| self.broken_error())?;
        self.write(&hello).await?;
        match frame::read(&mut self.stream, MAX_HELLO).await {
            Ok(Frame::Hello(_)) => Ok(()),
            Ok(
                Frame::Message(_)
                | Frame::Idle(_)
                | Frame::Extra(_)
                | Frame::Removed
                | Frame::IncarnationMismatch
                | Frame::Twin(_),
            )
            | Err(_) => Err(self.broken_error()),
        }
    }

    async fn request(
        &mut self,
        request: peer::BulkRequest,
    ) -> Result<Option<peer::BulkResponse_oneof_body>, BulkError> {
        let request =
            frame::encode_extra(&Extra::BulkRequest(request)).ok_or_else(|| self.broken_error())?;
        self.write(&request).await?;
        let answer = timeout(ANSWER_TIMEOUT, frame::read(&mut self.stream, MAX_FRAME)).await;
        let Ok(Ok(Frame::Extra(Extra::BulkResponse(response)))) = answer else {
            return Err(self.broken_error());
        };
        match response.body {
            Some(peer::BulkResponse_oneof_body::refusal(reason)) => Err(BulkError::Refused {
                host: self.host,
                reason,
            }),
            body => Ok(body),
        }
    }

    async fn write(&mut self, bytes: &[u8]) -> Result<(), BulkError> {
        let written = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        written
            .await
            .map_err(|_| BulkError::Broken { host: self.host })
    }

    fn broken_error(&self) -> BulkError {
        BulkError::Broken { host: self.host }
    }
}

/// Answers one request. May block.
pub(super) fn answer_request(
    source: &dyn BulkSource,
    from: HostId,
    request: peer::BulkRequest,
) -> Extra {
    let mut response = peer::BulkResponse::new();
    match response_body(source, from, request) {
        Ok(body) => response.body = Some(body),
        Err(reason) => response.set_refusal(reason),
    }
    Extra::BulkResponse(response)
}

fn response_body(
    source: &dyn BulkSource,
    from: HostId,
    request: peer::BulkRequest,
) -> Result<peer::BulkResponse_oneof_body, String> {
    use peer::{BulkRequest_oneof_body as Request, BulkResponse_oneof_body as Response};
    match request.body {
        Some(Request::entries(peer::FetchEntries { from, until, .. })) => {
            let found = source.entries(LogIndex::new(from), LogIndex::new(until), MAX_PART)?;
            let mut entries = peer::Entries::new();
            for entry in found {
                let bytes = entry::to_raft(entry)
                    .write_to_bytes()
                    .map_err(|error| error.to_string())?;
                entries.entry.push(bytes.into());
            }
            Ok(Response::entries(entries))
        }
        Some(Request::file(peer::FetchChapterFile {
            chapter,
            name,
            offset,
            ..
        })) => {
            let found = source.chapter_file(chapter, &name, offset, MAX_PART)?;
            let mut part = peer::FilePart::new();
            part.data = found.data;
            part.length = found.length;
            Ok(Response::part(part))
        }
        Some(Request::owner(request)) => source.owner(from, request).map(Response::owner),
        Some(Request::stream(_)) | None => Err(EMPTY_REQUEST.to_owned()),
    }
}
