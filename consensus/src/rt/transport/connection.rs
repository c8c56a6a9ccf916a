//! A connection: the handshake and greeting, then messages in both directions until it ends.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use log_format::ids::{ClusterId, HostId, Incarnation};
use rustls::server::{Acceptor, ClientHello};
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::client::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, StartHandshake, TlsConnector};

use super::datagrams::DatagramKeys;
use super::link::{Link, Remote};
use super::slots::Slot;
use super::{
    PeerInput, PeerMessage, Peers, Shared, TwinSign, has_other_incarnation_in, serve, twins,
};
use crate::rt::frame::{self, Channel, Frame, FrameError, Hello, MAX_FRAME, MAX_HELLO, PROTOCOL};
use crate::rt::tls::IdentityError;
use crate::rt::{self, pairing, tls};

/// Maximum time from the connection to the accepted greeting. A slow unauthenticated client
/// occupies a slot for that long.
const GREETING_TIME: Duration = Duration::from_secs(5);
/// Time without other messages after which a host sends a ping.
const IDLE_TIME: Duration = Duration::from_secs(1);
/// A peer that is silent for this long is disconnected, whatever TCP reports.
const SILENCE_TIME: Duration = Duration::from_secs(5);
/// Maximum time for a write. After that, the peer counts as disconnected.
const WRITE_TIME: Duration = Duration::from_secs(10);
/// Maximum size of a write.
const WRITE_BYTES: usize = 256 << 10;
/// Maximum number of bytes read and ignored from a rejected host.
const MAX_DISCARDED: u64 = 1 << 20;
/// Maximum time for closing a connection.
const CLOSE_TIME: Duration = Duration::from_millis(500);

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum Ended {
    #[error("no greeting in time")]
    Mute,
    #[error("TLS handshake")]
    Handshake(#[source] std::io::Error),
    #[error("check the peer's certificate")]
    Identity(#[source] IdentityError),
    #[error("host {host} is not a member")]
    NotMember { host: HostId },
    #[error("this host was removed from the cluster")]
    Removed,
    #[error(
        "the data directory of host {host} was recreated under its old id, so its acknowledged entries are lost; remove the id \
         from the cluster and let the host join again with an empty directory"
    )]
    IncarnationMismatch { host: HostId },
    #[error("peer reports that this host's data directory was recreated")]
    IncarnationRejected,
    #[error("a second machine shows the identity of host {host}")]
    Twin { host: HostId },
    #[error("peer takes this machine for a copy")]
    TwinRejected(#[source] TwinSign),
    #[error("host {found} answered in place of host {wanted}")]
    OtherHost { wanted: HostId, found: HostId },
    #[error("host {host} opened the connection, but has the lower id")]
    WrongDirection { host: HostId },
    #[error("greeting is from cluster {cluster}")]
    OtherCluster { cluster: ClusterId },
    #[error("greeting is from host {claimed}, certificate of host {host}")]
    ForgedGreeting { host: HostId, claimed: HostId },
    #[error("peer supports protocols {min} to {max}")]
    Protocol { min: u32, max: u32 },
    #[error("peer requests a service that this host does not have")]
    Channel,
    #[error("too many connections of this kind")]
    Busy,
    #[error("the request was answered")]
    Served,
    #[error("request is not signed by the key to be certified")]
    NotOwnKey,
    #[error("peer did not greet first")]
    NoGreeting,
    #[error("peer greeted twice")]
    SecondGreeting,
    #[error("message claims to be from host {claimed}, certificate is of host {host}")]
    ForgedSender { host: HostId, claimed: u64 },
    #[error("peer was silent")]
    Silent,
    #[error("peer reads too slowly")]
    Stuck,
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("write frames")]
    Write(#[source] std::io::Error),
    #[error("a newer connection replaced this one")]
    Replaced,
    #[error("transport stops")]
    Stopped,
}

impl Ended {
    /// Whether the peer presented a wrong or outdated identity, which is always worth a warning.
    fn is_suspicious(&self) -> bool {
        matches!(
            self,
            Self::ForgedGreeting { .. }
                | Self::ForgedSender { .. }
                | Self::OtherHost { .. }
                | Self::IncarnationMismatch { .. }
        )
    }
}

/// Serves an incoming connection.
pub(super) async fn accept(shared: Arc<Shared>, stream: TcpStream, source: IpAddr, slot: Slot) {
    let hello = async {
        stream.set_nodelay(true).map_err(Ended::Handshake)?;
        LazyConfigAcceptor::new(Acceptor::default(), stream)
            .await
            .map_err(Ended::Handshake)
    };
    let began = Instant::now();
    let start = match with_greeting_timeout(&shared, hello).await {
        Ok(start) => start,
        Err(ended) => return log_end(&ended, None),
    };
    let time_left = GREETING_TIME.saturating_sub(began.elapsed());
    if offers_protocol(&start.client_hello(), pairing::PAIRING_ALPN) {
        return log_end(
            &serve::serve_other_cluster(&shared, start, slot, time_left).await,
            None,
        );
    }
    accept_host(shared, start, source, slot, time_left).await;
}

/// Serves the connection of a member, or of a host that wants to join. The client must send its
/// greeting within `time_left`.
async fn accept_host(
    shared: Arc<Shared>,
    start: StartHandshake<TcpStream>,
    source: IpAddr,
    slot: Slot,
    time_left: Duration,
) {
    let greeting = async {
        let tls = shared.tls();
        let purpose = Purpose::of(&start.client_hello());
        let config = match purpose {
            Purpose::Peer => tls.server,
            Purpose::Join => tls.join_server,
            Purpose::Renew => tls.renew_server,
        };
        let mut stream = start.into_stream(config).await.map_err(Ended::Handshake)?;
        if purpose == Purpose::Join {
            return Ok((stream, AcceptedClient::Anonymous));
        }
        let host = match certified_member(&shared, stream.get_ref().1.peer_certificates()) {
            Err(Ended::NotMember { host }) if shared.was_removed(host) => {
                serve::notify_removed(&mut stream).await?;
                return Err(Ended::NotMember { host });
            }
            named => named?,
        };
        if purpose == Purpose::Renew {
            return Ok((stream, AcceptedClient::Late(host)));
        }
        let hello = greet(&shared, &mut stream, host).await?;
        Ok((stream, AcceptedClient::Peer(host, hello)))
    };
    let greeted = timeout(time_left, with_greeting_timeout(&shared, greeting))
        .await
        .unwrap_or(Err(Ended::Mute));
    // A joining host keeps its slot for unauthenticated connections.
    let _slot = matches!(greeted, Ok((_, AcceptedClient::Anonymous))).then_some(slot);
    match greeted {
        Ok((stream, AcceptedClient::Peer(host, hello))) => match hello.channel {
            Channel::Raft => serve_incoming_member(&shared, stream, source, hello).await,
            Channel::Bulk => {
                let ended = tokio::select! {
                    ended = serve::serve_bulk_requests(&shared, stream, host) => ended,
                    ended = wait_until_peer_rejected(&shared, host, Some(hello.identity.incarnation)) => ended,
                };
                log_end(&ended, Some(host));
            }
        },
        Ok((stream, AcceptedClient::Anonymous)) => {
            let ended = tokio::select! {
                ended = serve::serve_join(&shared, stream, source) => ended,
                () = shared.stopped() => Ended::Stopped,
            };
            log_end(&ended, None);
        }
        Ok((stream, AcceptedClient::Late(host))) => {
            let ended = tokio::select! {
                ended = serve::serve_renewal(&shared, stream, host) => ended,
                ended = wait_until_peer_rejected(&shared, host, None) => ended,
            };
            log_end(&ended, Some(host));
        }
        Err(ended) => log_end(&ended, None),
    }
}

/// Serves a member's incoming connection, unless it comes from a twin (a copy of that host) or the
/// member only checks that it still belongs to the cluster.
async fn serve_incoming_member(
    shared: &Arc<Shared>,
    mut stream: tokio_rustls::server::TlsStream<TcpStream>,
    source: IpAddr,
    hello: Hello,
) {
    let host = hello.identity.host;
    if let Some(sign) = twins::find_twin_evidence(shared, host, hello.instance).await {
        shared
            .deliver(host, PeerInput::TwinRefused { source })
            .await;
        reject_and_close(&mut stream, frame::encode_twin(sign)).await;
        return log_end(&Ended::Twin { host }, Some(host));
    }
    if host < shared.identity.host {
        // The source is recorded, because the member may have a new address, which it cannot report
        // until it is dialled. Within one machine, the source of a connection says nothing about
        // where the member listens.
        let known = shared.peers.borrow().get(&host).map(|peer| peer.address);
        if let Some(known) = known
            && super::is_routable(source.to_canonical())
        {
            shared
                .services
                .paths
                .note_incoming_address(host, SocketAddr::new(source.to_canonical(), known.port()));
        }
        return log_end(&Ended::WrongDirection { host }, Some(host));
    }
    let datagram_keys = DatagramKeys::of(stream.get_ref().1, shared.identity.host, host);
    let is_detour = stream
        .get_ref()
        .0
        .local_addr()
        .is_ok_and(|address| shared.services.paths.is_own(address.ip()));
    let remote = Remote {
        run: hello.instance.run,
        address: source,
        is_detour,
    };
    run_link(shared, stream, datagram_keys, remote, hello).await;
}

/// The service that a client asks for, before any authentication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Peer,
    Join,
    Renew,
}

impl Purpose {
    fn of(hello: &ClientHello<'_>) -> Self {
        match (
            offers_protocol(hello, tls::JOIN_ALPN),
            offers_protocol(hello, tls::RENEW_ALPN),
        ) {
            (true, _) => Self::Join,
            (false, true) => Self::Renew,
            (false, false) => Self::Peer,
        }
    }
}

fn offers_protocol(hello: &ClientHello<'_>, wanted: &[u8]) -> bool {
    hello
        .alpn()
        .is_some_and(|mut offered| offered.any(|protocol| protocol == wanted))
}

/// The client after the handshake.
enum AcceptedClient {
    Peer(HostId, Hello),
    /// A host without a certificate, which wants to join.
    Anonymous,
    /// A member that renews its certificate, which may have expired.
    Late(HostId),
}

/// A connection that this host has opened, after the greetings.
pub(super) struct Opened {
    stream: TlsStream<TcpStream>,
    hello: Hello,
    address: SocketAddr,
}

impl Opened {
    /// Serves the connection until it ends. It replaces the host's earlier connection.
    pub(super) async fn serve(self, shared: &Arc<Shared>, is_detour: bool) {
        let Self {
            stream,
            hello,
            address,
        } = self;
        let datagram_keys = DatagramKeys::of(
            stream.get_ref().1,
            shared.identity.host,
            hello.identity.host,
        );
        let remote = Remote {
            run: hello.instance.run,
            address: address.ip(),
            is_detour,
        };
        run_link(shared, stream, datagram_keys, remote, hello).await;
    }
}

/// Opens a connection to a host that should have opened one, to learn whether this host is still a
/// member.
pub(super) async fn ask_if_still_member(shared: &Arc<Shared>, host: HostId, address: SocketAddr) {
    let Some(Opened { mut stream, .. }) = open(shared, host, TcpStream::connect(address)).await
    else {
        return;
    };
    // The other host closes the connection. If it rejects this host, it first sends the reason.
    let objection = with_greeting_timeout(shared, async {
        Ok(frame::read(&mut stream, MAX_HELLO).await?)
    });
    if let Ok(Frame::Twin(sign)) = objection.await {
        shared.deliver(host, PeerInput::Twin(sign)).await;
    }
}

/// Opens a connection to `host` and exchanges the greetings.
pub(super) async fn open(
    shared: &Arc<Shared>,
    host: HostId,
    connecting: impl Future<Output = std::io::Result<TcpStream>>,
) -> Option<Opened> {
    let connector = TlsConnector::from(shared.tls().client);
    let greeting = async {
        let stream = connecting.await.map_err(Ended::Handshake)?;
        let address = stream.peer_addr().map_err(Ended::Handshake)?;
        stream.set_nodelay(true).map_err(Ended::Handshake)?;
        // The name is neither sent nor checked, since the certificate names the host by its id.
        let name = ServerName::IpAddress(address.ip().into());
        let mut stream = connector
            .connect(name, stream)
            .await
            .map_err(Ended::Handshake)?;
        let found = certified_member(shared, stream.get_ref().1.peer_certificates())?;
        if found != host {
            return Err(Ended::OtherHost {
                wanted: host,
                found,
            });
        }
        let hello = greet(shared, &mut stream, host).await?;
        if hello.channel != Channel::Raft {
            return Err(Ended::Channel);
        }
        Ok(Opened {
            stream,
            hello,
            address,
        })
    };
    let opened = with_greeting_timeout(shared, greeting).await;
    match opened {
        Err(Ended::Removed) => shared.deliver(host, PeerInput::Removed).await,
        Err(Ended::IncarnationRejected) => {
            shared.deliver(host, PeerInput::IncarnationMismatch).await
        }
        Ok(_) | Err(_) => {}
    }
    opened.inspect_err(|ended| log_end(ended, Some(host))).ok()
}

async fn with_greeting_timeout<T>(
    shared: &Shared,
    greeting: impl Future<Output = Result<T, Ended>>,
) -> Result<T, Ended> {
    tokio::select! {
        () = shared.stopped() => Err(Ended::Stopped),
        greeted = timeout(GREETING_TIME, greeting) => greeted.unwrap_or(Err(Ended::Mute)),
    }
}

/// Returns the member that the certificate names. The handshake has already checked the signature.
fn certified_member(
    shared: &Shared,
    chain: Option<&[CertificateDer<'_>]>,
) -> Result<HostId, Ended> {
    let certificate = chain.and_then(<[_]>::first);
    let certificate = certificate.ok_or(Ended::Identity(IdentityError::Unreadable))?;
    let host = tls::host_of(certificate, shared.identity.cluster).map_err(Ended::Identity)?;
    if host == shared.identity.host || !shared.is_member_or_may_be_new(host) {
        return Err(Ended::NotMember { host });
    }
    Ok(host)
}

async fn greet(
    shared: &Shared,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    host: HostId,
) -> Result<Hello, Ended> {
    let our_hello = Hello {
        identity: shared.identity,
        protocol_min: PROTOCOL,
        protocol_max: PROTOCOL,
        build: shared.build.clone(),
        channel: Channel::Raft,
        instance: shared.instance,
    };
    let our_hello = frame::encode_hello(&our_hello).unwrap_or_default();
    stream.write_all(&our_hello).await.map_err(Ended::Write)?;
    stream.flush().await.map_err(Ended::Write)?;
    let their_hello = match frame::read(stream, MAX_HELLO).await? {
        Frame::Hello(their_hello) => their_hello,
        Frame::Removed => return Err(Ended::Removed),
        Frame::IncarnationMismatch => return Err(Ended::IncarnationRejected),
        Frame::Message(_) | Frame::Idle(_) | Frame::Extra(_) | Frame::Twin(_) => {
            return Err(Ended::NoGreeting);
        }
    };
    check_hello(shared, &their_hello, host)?;
    if shared.has_other_incarnation(host, their_hello.identity.incarnation) {
        reject_and_close(stream, frame::encode_incarnation_mismatch()).await;
        return Err(Ended::IncarnationMismatch { host });
    }
    Ok(their_hello)
}

/// Sends a host the reason why it is rejected, and closes the connection.
async fn reject_and_close(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    reason: Option<Bytes>,
) {
    let bytes = reason.unwrap_or_default();
    let send_and_drain = async {
        stream.write_all(&bytes).await?;
        stream.shutdown().await?;
        // Reads the remaining data, so that closing does not discard the outgoing message.
        tokio::io::copy(&mut stream.take(MAX_DISCARDED), &mut tokio::io::sink()).await
    };
    // The connection ends, whether the host received the message or not.
    let _ = timeout(CLOSE_TIME, send_and_drain).await;
}

fn check_hello(shared: &Shared, their_hello: &Hello, host: HostId) -> Result<(), Ended> {
    let Hello {
        identity,
        protocol_min: min,
        protocol_max: max,
        build: _,
        channel,
        instance: _,
    } = their_hello;
    if identity.cluster != shared.identity.cluster {
        let cluster = identity.cluster;
        return Err(Ended::OtherCluster { cluster });
    }
    if identity.host != host {
        let claimed = identity.host;
        return Err(Ended::ForgedGreeting { host, claimed });
    }
    if !(*min..=*max).contains(&PROTOCOL) {
        return Err(Ended::Protocol {
            min: *min,
            max: *max,
        });
    }
    match channel {
        Channel::Raft => Ok(()),
        // A host that may have joined recently can send messages, so that this host learns of it,
        // but gets no data.
        Channel::Bulk if shared.services.bulk.is_some() && shared.is_known_member(host) => Ok(()),
        Channel::Bulk => Err(Ended::Channel),
    }
}

async fn run_link(
    shared: &Arc<Shared>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    datagram_keys: Option<DatagramKeys>,
    remote: Remote,
    hello: Hello,
) {
    let host = hello.identity.host;
    let link = shared.register(host, Link::new(datagram_keys, remote));
    if remote.is_detour {
        tracing::warn!(peer = %host, address = %remote.address, "reaching a host at a further address; check the network of its configured one");
    }
    tracing::info!(peer = %host, build = ?hello.build, "peer connected");
    let incarnation = hello.identity.incarnation;
    let connected = PeerInput::Connected {
        incarnation,
        build: hello.build,
    };
    shared.deliver(host, connected).await;
    let (reader, mut writer) = tokio::io::split(stream);
    let ended = tokio::select! {
        ended = receive(shared, reader, host, &link) => ended,
        ended = transmit(shared, &link, &mut writer) => ended,
        ended = wait_until_peer_rejected(shared, host, Some(incarnation)) => ended,
    };
    let was_current = shared.unregister(host, &link);
    link.close();
    // The connection ends, whether closing succeeds or not.
    let _ = timeout(CLOSE_TIME, writer.shutdown()).await;
    log_end(&ended, Some(host));
    if matches!(ended, Ended::IncarnationRejected) {
        shared.deliver(host, PeerInput::IncarnationMismatch).await;
    }
    if let Ended::TwinRejected(sign) = ended {
        shared.deliver(host, PeerInput::Twin(sign)).await;
    }
    // A connection over another path may have come while this one was closing.
    if was_current && !shared.lock_links().contains_key(&host) {
        shared.deliver(host, PeerInput::Disconnected).await;
    }
}

async fn receive(
    shared: &Shared,
    reader: impl AsyncRead + Unpin,
    host: HostId,
    link: &Link,
) -> Ended {
    let mut reader = BufReader::with_capacity(WRITE_BYTES, reader);
    loop {
        let read = timeout(SILENCE_TIME, frame::read(&mut reader, MAX_FRAME)).await;
        link.heard.fetch_add(1, Ordering::Relaxed);
        let message = match read {
            Err(_) => return Ended::Silent,
            Ok(Err(error)) => return Ended::Frame(error),
            Ok(Ok(Frame::Idle(None))) => continue,
            Ok(Ok(Frame::Idle(Some(further)))) => {
                shared
                    .services
                    .paths
                    .store_announced_addresses(host, further);
                continue;
            }
            Ok(Ok(Frame::Hello(_))) => return Ended::SecondGreeting,
            Ok(Ok(Frame::IncarnationMismatch)) => return Ended::IncarnationRejected,
            Ok(Ok(Frame::Twin(sign))) => return Ended::TwinRejected(sign),
            Ok(Ok(Frame::Extra(_) | Frame::Removed)) => return Ended::Channel,
            Ok(Ok(Frame::Message(message))) => message,
        };
        if let PeerMessage::Raft(message) = &message
            && message.from != host.get()
        {
            let claimed = message.from;
            return Ended::ForgedSender { host, claimed };
        }
        // A host that joined recently cannot be one that was removed.
        if !shared.is_member_or_may_be_new(host) {
            return Ended::NotMember { host };
        }
        shared.deliver(host, PeerInput::Message(message)).await;
    }
}

async fn transmit(shared: &Shared, link: &Link, writer: &mut (impl AsyncWrite + Unpin)) -> Ended {
    let mut buffer = BytesMut::new();
    let mut further = shared.services.paths.listening.subscribe();
    further.mark_changed();
    loop {
        buffer.clear();
        if further.has_changed().unwrap_or_default() {
            buffer.extend(frame::encode_fallback_addresses(
                &further.borrow_and_update(),
            ));
        }
        match timeout(IDLE_TIME, link.next_batch(WRITE_BYTES)).await {
            Err(_) => buffer.extend(frame::encode_idle()),
            Ok(None) => return Ended::Replaced,
            Ok(Some(messages)) => {
                for message in messages {
                    match frame::encode(&message) {
                        Some(frame) => buffer.extend_from_slice(&frame),
                        None => {
                            tracing::warn!("dropped a message that exceeds the limit of a frame")
                        }
                    }
                }
            }
        }
        // All queued messages leave in one write and one flush.
        let write = async {
            writer.write_all(&buffer).await?;
            writer.flush().await
        };
        match timeout(WRITE_TIME, write).await {
            Err(_) => return Ended::Stuck,
            Ok(Err(error)) => return Ended::Write(error),
            Ok(Ok(())) => {}
        }
    }
}

/// Returns when the transport stops, the peer is no longer a member, or the log has an incarnation
/// of the peer that differs from `presented`.
async fn wait_until_peer_rejected(
    shared: &Shared,
    host: HostId,
    presented: Option<Incarnation>,
) -> Ended {
    let mut peers = shared.peers.clone();
    let is_another = |peers: &Peers| {
        presented.is_some_and(|presented| has_other_incarnation_in(peers, host, presented))
    };
    tokio::select! {
        () = shared.stopped() => return Ended::Stopped,
        // An error means that the transport has ended, and the connection with it.
        _ = peers.wait_for(|peers| !shared.is_accepted_given(peers, host) || is_another(peers)) => {}
    }
    if is_another(&peers.borrow()) {
        Ended::IncarnationMismatch { host }
    } else {
        Ended::NotMember { host }
    }
}

fn log_end(ended: &Ended, peer: Option<HostId>) {
    let peer = peer.map(tracing::field::display);
    let reason = rt::format_error_chain(ended);
    if ended.is_suspicious() {
        tracing::warn!(peer, %reason, "peer connection refused");
    } else {
        tracing::debug!(peer, %reason, "peer connection ended");
    }
}
