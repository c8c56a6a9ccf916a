//! Frames: `length u32 | type u8 | flags u8 | message`, little-endian. The length is that of the
//! message alone.

use std::net::SocketAddr;

use bytes::{BufMut, Bytes, BytesMut};
use log_format::ids::{ClusterId, HostId, Incarnation};
use log_format::time::Timestamp;
use log_format::wal::WalIdentity;
use protobuf::{Message as _, ProtobufError};
use raft::eraftpb;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::message::{Instance, PeerMessage, TwinSign};
use super::proto::peer;

/// The largest message. Appends are limited to 1 MiB or one entry, and commands are smaller.
pub(super) const MAX_FRAME: usize = 8 << 20;
/// The maximum size of a greeting. It is small, since the sender has only presented a certificate
/// so far.
pub(super) const MAX_HELLO: usize = 1 << 10;
/// The only protocol version so far.
pub(super) const PROTOCOL: u32 = 1;

const HEADER_BYTES: usize = 6;

/// Type of a frame. The numbers must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Hello = 1,
    Raft = 2,
    Ping = 3,
    Pong = 4,
    Forward = 5,
    Forwarded = 6,
    Idle = 7,
    BulkRequest = 8,
    BulkResponse = 9,
    Join = 10,
    Renew = 11,
    Certified = 12,
    Removed = 13,
    IncarnationMismatch = 14,
    Twin = 15,
}

impl Kind {
    fn from_code(code: u8) -> Option<Self> {
        [
            Self::Hello,
            Self::Raft,
            Self::Ping,
            Self::Pong,
            Self::Forward,
            Self::Forwarded,
            Self::Idle,
            Self::BulkRequest,
            Self::BulkResponse,
            Self::Join,
            Self::Renew,
            Self::Certified,
            Self::Removed,
            Self::IncarnationMismatch,
            Self::Twin,
        ]
        .into_iter()
        .find(|kind| *kind as u8 == code)
    }
}

#[derive(Debug)]
pub(super) enum Frame {
    Hello(Hello),
    Message(PeerMessage),
    /// A keepalive, with the sender's further (fallback) addresses if they have changed.
    Idle(Option<Vec<SocketAddr>>),
    /// The receiver was removed from the cluster.
    Removed,
    /// The receiver's data directory was recreated.
    IncarnationMismatch,
    /// Another machine has the receiver's identity.
    Twin(TwinSign),
    /// A message that travels on a connection other than raft's.
    Extra(Extra),
}

/// Requests and responses outside the message stream.
#[derive(Debug)]
pub(super) enum Extra {
    BulkRequest(peer::BulkRequest),
    BulkResponse(peer::BulkResponse),
    Join(peer::Join),
    Renew(peer::Renew),
    Certified(peer::Certified),
}

/// The first message of each host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Hello {
    pub(super) identity: WalIdentity,
    pub(super) protocol_min: u32,
    pub(super) protocol_max: u32,
    pub(super) build: String,
    pub(super) channel: Channel,
    pub(super) instance: Instance,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Channel {
    Raft,
    Bulk,
}

/// Why a frame was rejected. The connection is closed.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    #[error("read frame")]
    Read(#[source] std::io::Error),
    #[error("frame of {length} bytes exceeds the limit of {limit}")]
    TooLong { length: usize, limit: usize },
    #[error("unknown frame type {code} or flags {flags:#04x}")]
    Unknown { code: u8, flags: u8 },
    #[error("decode {what}")]
    Decode {
        what: &'static str,
        #[source]
        source: ProtobufError,
    },
    #[error("hello names no cluster")]
    NoCluster,
    #[error("frame names no address")]
    NoAddress,
}

/// Reads one frame. Checks its length before allocating memory.
pub(super) async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> Result<Frame, FrameError> {
    let length = stream.read_u32_le().await.map_err(FrameError::Read)?;
    let code = stream.read_u8().await.map_err(FrameError::Read)?;
    let flags = stream.read_u8().await.map_err(FrameError::Read)?;
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    if limit < length {
        return Err(FrameError::TooLong { length, limit });
    }
    let kind = if flags == 0 {
        Kind::from_code(code)
    } else {
        None
    };
    let kind = kind.ok_or(FrameError::Unknown { code, flags })?;
    let mut body = BytesMut::zeroed(length);
    stream
        .read_exact(&mut body)
        .await
        .map_err(FrameError::Read)?;
    decode(kind, &body.freeze())
}

fn decode(kind: Kind, body: &Bytes) -> Result<Frame, FrameError> {
    Ok(Frame::Message(match kind {
        Kind::Hello => return hello_from_wire(parse(body, "hello")?).map(Frame::Hello),
        Kind::Idle => {
            let further = parse::<peer::Idle>(body, "idle frame")?
                .further
                .into_option();
            let read = |list: peer::FurtherAddresses| {
                list.address
                    .iter()
                    .filter_map(|address| address.parse().ok())
                    .collect()
            };
            return Ok(Frame::Idle(further.map(read)));
        }
        Kind::Removed => return Ok(Frame::Removed),
        Kind::IncarnationMismatch => return Ok(Frame::IncarnationMismatch),
        Kind::Twin => {
            let twin: peer::Twin = parse(body, "twin")?;
            let connected = |_| twin.connected_from.parse().map(TwinSign::ConnectedFrom);
            let sign = twin
                .known_at
                .parse()
                .map(TwinSign::KnownAt)
                .or_else(connected);
            return sign.map(Frame::Twin).map_err(|_| FrameError::NoAddress);
        }
        Kind::BulkRequest => {
            return parse(body, "bulk request")
                .map(Extra::BulkRequest)
                .map(Frame::Extra);
        }
        Kind::BulkResponse => {
            return parse(body, "bulk response")
                .map(Extra::BulkResponse)
                .map(Frame::Extra);
        }
        Kind::Join => {
            return parse(body, "join request")
                .map(Extra::Join)
                .map(Frame::Extra);
        }
        Kind::Renew => return parse(body, "renewal").map(Extra::Renew).map(Frame::Extra),
        Kind::Certified => {
            return parse(body, "certificate")
                .map(Extra::Certified)
                .map(Frame::Extra);
        }
        Kind::Raft => {
            let outer: peer::Raft = parse(body, "raft frame")?;
            let message: eraftpb::Message = parse(&outer.message, "raft message")?;
            PeerMessage::Raft(Box::new(message))
        }
        Kind::Ping => {
            let peer::Ping {
                sent_at, status, ..
            } = parse(body, "ping")?;
            PeerMessage::Ping {
                sent_at: Timestamp::from_nanos(sent_at),
                status,
            }
        }
        Kind::Pong => {
            let pong: peer::Pong = parse(body, "pong")?;
            PeerMessage::Pong {
                echo_sent_at: Timestamp::from_nanos(pong.echo_sent_at),
                received_at: Timestamp::from_nanos(pong.received_at),
            }
        }
        Kind::Forward => {
            let peer::Forward {
                ticket, payload, ..
            } = parse(body, "forwarded command")?;
            PeerMessage::Forward { ticket, payload }
        }
        Kind::Forwarded => {
            let peer::Forwarded {
                ticket, outcome, ..
            } = parse(body, "outcome")?;
            PeerMessage::Forwarded { ticket, outcome }
        }
    }))
}

fn parse<M: protobuf::Message>(body: &Bytes, what: &'static str) -> Result<M, FrameError> {
    M::parse_from_carllerche_bytes(body).map_err(|source| FrameError::Decode { what, source })
}

/// Encodes a message as a whole frame; `None` if it exceeds the limit.
pub(super) fn encode(message: &PeerMessage) -> Option<Bytes> {
    match message {
        PeerMessage::Raft(message) => {
            let mut raft = peer::Raft::new();
            raft.message = message.write_to_bytes().ok()?.into();
            encode_frame(Kind::Raft, &raft)
        }
        PeerMessage::Ping { sent_at, status } => {
            let mut ping = peer::Ping::new();
            ping.sent_at = sent_at.nanos();
            ping.status = status.clone();
            encode_frame(Kind::Ping, &ping)
        }
        PeerMessage::Pong {
            echo_sent_at,
            received_at,
        } => {
            let mut pong = peer::Pong::new();
            pong.echo_sent_at = echo_sent_at.nanos();
            pong.received_at = received_at.nanos();
            encode_frame(Kind::Pong, &pong)
        }
        PeerMessage::Forward { ticket, payload } => {
            let mut forward = peer::Forward::new();
            forward.ticket = *ticket;
            forward.payload = payload.clone();
            encode_frame(Kind::Forward, &forward)
        }
        PeerMessage::Forwarded { ticket, outcome } => {
            let mut forwarded = peer::Forwarded::new();
            forwarded.ticket = *ticket;
            forwarded.outcome = outcome.clone();
            encode_frame(Kind::Forwarded, &forwarded)
        }
    }
}

pub(super) fn encode_hello(hello: &Hello) -> Option<Bytes> {
    let Hello {
        identity,
        protocol_min,
        protocol_max,
        build,
        channel,
        instance,
    } = hello;
    let mut wire = peer::Hello::new();
    wire.cluster_id = Bytes::copy_from_slice(&identity.cluster.get());
    wire.host_id = identity.host.get();
    wire.incarnation = identity.incarnation.get();
    wire.protocol_min = *protocol_min;
    wire.protocol_max = *protocol_max;
    wire.build.clone_from(build);
    wire.run = instance.run;
    wire.moved_to = instance
        .moved_to
        .map(|address| address.to_string())
        .unwrap_or_default();
    wire.channel = match channel {
        Channel::Raft => peer::Channel::RAFT,
        Channel::Bulk => peer::Channel::BULK,
    };
    encode_frame(Kind::Hello, &wire)
}

pub(super) fn encode_extra(extra: &Extra) -> Option<Bytes> {
    match extra {
        Extra::BulkRequest(request) => encode_frame(Kind::BulkRequest, request),
        Extra::BulkResponse(response) => encode_frame(Kind::BulkResponse, response),
        Extra::Join(join) => encode_frame(Kind::Join, join),
        Extra::Renew(renew) => encode_frame(Kind::Renew, renew),
        Extra::Certified(certified) => encode_frame(Kind::Certified, certified),
    }
}

pub(super) fn encode_idle() -> Option<Bytes> {
    encode_frame(Kind::Idle, &peer::Idle::new())
}

pub(super) fn encode_fallback_addresses(addresses: &[SocketAddr]) -> Option<Bytes> {
    let mut idle = peer::Idle::new();
    idle.mut_further().address = addresses.iter().map(ToString::to_string).collect();
    encode_frame(Kind::Idle, &idle)
}

pub(super) fn encode_removed() -> Option<Bytes> {
    encode_frame(Kind::Removed, &peer::Removed::new())
}

pub(super) fn encode_incarnation_mismatch() -> Option<Bytes> {
    encode_frame(Kind::IncarnationMismatch, &peer::IncarnationMismatch::new())
}

pub(super) fn encode_twin(sign: TwinSign) -> Option<Bytes> {
    let mut wire = peer::Twin::new();
    match sign {
        TwinSign::KnownAt(address) => wire.known_at = address.to_string(),
        TwinSign::ConnectedFrom(address) => wire.connected_from = address.to_string(),
    }
    encode_frame(Kind::Twin, &wire)
}

fn encode_frame(kind: Kind, message: &impl protobuf::Message) -> Option<Bytes> {
    let length = usize::try_from(message.compute_size()).ok()?;
    if length > MAX_FRAME {
        return None;
    }
    let mut bytes = BytesMut::with_capacity(HEADER_BYTES + length).writer();
    bytes.get_mut().put_u32_le(u32::try_from(length).ok()?);
    bytes.get_mut().put_u8(kind as u8);
    bytes.get_mut().put_u8(0);
    message.write_to_writer(&mut bytes).ok()?;
    Some(bytes.into_inner().freeze())
}

fn hello_from_wire(wire: peer::Hello) -> Result<Hello, FrameError> {
    let cluster = wire
        .cluster_id
        .as_ref()
        .try_into()
        .map_err(|_| FrameError::NoCluster)?;
    Ok(Hello {
        identity: WalIdentity {
            cluster: ClusterId::new(cluster),
            host: HostId::new(wire.host_id),
            incarnation: Incarnation::new(wire.incarnation),
        },
        protocol_min: wire.protocol_min,
        protocol_max: wire.protocol_max,
        build: wire.build,
        instance: Instance {
            run: wire.run,
            moved_to: wire.moved_to.parse().ok(),
        },
        channel: match wire.channel {
            peer::Channel::RAFT => Channel::Raft,
            peer::Channel::BULK => Channel::Bulk,
        },
    })
}
