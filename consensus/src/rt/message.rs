//! The messages between hosts.

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use log_format::time::Timestamp;
use raft::eraftpb::{Message, MessageType};

/// A message between hosts. `status`, `payload` and `outcome` are opaque here.
#[derive(Debug, Clone, PartialEq)]
pub enum PeerMessage {
    /// A raft message. Its `from` is checked against the certificate.
    Raft(Box<Message>),
    /// Checks whether the peer is alive.
    Ping {
        /// The sender's clock.
        sent_at: Timestamp,
        /// The sender's status.
        status: Bytes,
    },
    /// Answers a ping.
    Pong {
        /// The `sent_at` of the ping.
        echo_sent_at: Timestamp,
        /// The answering host's clock.
        received_at: Timestamp,
    },
    /// A command for the leader.
    Forward {
        /// The sender's id for the command.
        ticket: u64,
        /// The encoded command.
        payload: Bytes,
    },
    /// The outcome of a forwarded command.
    Forwarded {
        /// The id from [`PeerMessage::Forward`].
        ticket: u64,
        outcome: Bytes,
    },
}

impl PeerMessage {
    /// Whether only a leader or a candidate sends this kind of message.
    pub fn is_sent_only_by_voters(&self) -> bool {
        use MessageType::{MsgAppendResponse, MsgHeartbeatResponse, MsgReadIndex};
        match self {
            Self::Raft(message) => !matches!(
                message.msg_type,
                MsgAppendResponse | MsgHeartbeatResponse | MsgReadIndex
            ),
            Self::Forwarded { .. } => true,
            Self::Ping { .. } | Self::Pong { .. } | Self::Forward { .. } => false,
        }
    }

    /// Whether this message supersedes an earlier one to the same host: the earlier one only
    /// announces a commit, and this one appends at the same position.
    pub fn supersedes(&self, earlier: &Self) -> bool {
        let (Self::Raft(later), Self::Raft(earlier)) = (self, earlier) else {
            return false;
        };
        let position = |message: &Message| {
            (
                message.msg_type,
                message.term,
                message.index,
                message.log_term,
            )
        };
        earlier.msg_type == MessageType::MsgAppend
            && earlier.entries.is_empty()
            && position(earlier) == position(later)
            && earlier.commit <= later.commit
    }
}

/// Distinguishes a host's process from that of a copied machine with the same certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Instance {
    /// A random number that is generated at each start; 0 from versions that generate none.
    pub run: u64,
    /// The host's address, if its data directory first ran at another one.
    pub moved_to: Option<SocketAddr>,
}

/// Why a machine is considered a copy (a twin) of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TwinSign {
    /// Its data directory has moved, and the cluster knows the host at another address.
    #[error(
        "the cluster knows the host at {0}, and this data directory was copied or moved to another address"
    )]
    KnownAt(SocketAddr),
    /// Another process with the same host id is connected, and keeps sending.
    #[error("the host is connected already, from {0}")]
    ConnectedFrom(IpAddr),
}
