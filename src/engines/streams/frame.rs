//! Encodes and decodes the frames in which a transfer's messages and data are sent.
//!
//! A frame has a kind (1 byte), a length (4), the same length inverted (4), a BLAKE3 hash (32) and
//! its body. A message is JSON, and the hash covers that body. In a data frame the hash covers the
//! whole stream so far, so no changed byte reaches a store.

use std::io;

use engine_protocol::TransferRequest;
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::RecoveryPointId;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::stores::Guid;

pub(super) const HEAD_BYTES: usize = 41;
pub(super) const MAX_BODY: usize = 1 << 20;

pub(super) type Hash = [u8; 32];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Message = 1,
    Data = 2,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) kind: Kind,
    pub(super) length: usize,
    pub(super) hash: Hash,
}

/// What the source is going to send.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) guid: Guid,
    /// The base of an incremental stream. It is the snapshot itself if the target has that already.
    pub(super) base: Option<(RecoveryPointId, Guid)>,
    pub(super) fallback: Option<String>,
    pub(super) estimate: u64,
}

/// The messages, in the order in which they are sent. A side refuses one that it does not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Message {
    /// Opens a transfer.
    Ship(TransferRequest),
    /// Opens a measurement of the link; random data follows.
    Measure,
    /// The target's store, and its snapshots of the server.
    Inventory(StoreKind, Vec<(RecoveryPointId, Guid)>),
    Plan(Plan),
    /// The length and the hash of the bytes that the target has from an earlier attempt.
    Resume(u64, Hash),
    /// The offset at which the data starts: after those bytes if the source's stream begins with
    /// them, or else zero.
    Start(u64),
    /// The number of bytes that the target's store has read so far.
    Ack(u64),
    /// The length and the hash of the whole stream.
    End(u64, Hash),
    Committed,
    /// A keep-alive, allowed at any time: this side is making progress with a long step.
    Busy,
    /// Ends the transfer with an error. Allowed at any time.
    Failed(Problem),
}

/// An error that holds a [`Problem`] with the code `corrupt_stream`.
pub(super) fn corrupt_stream_error(detail: impl std::fmt::Display) -> io::Error {
    io::Error::other(Problem::new(ProblemCode::CorruptStream, detail))
}

pub(super) fn hash_mismatch_error(offset: u64) -> io::Error {
    corrupt_stream_error(format_args!(
        "stream hash mismatch at {offset}; discarded, will restart"
    ))
}

pub(super) fn unexpected_message() -> io::Error {
    corrupt_stream_error("the other side sent a message out of turn")
}

impl Head {
    pub(super) fn encode(self) -> Vec<u8> {
        let length = self.length as u32;
        [
            &[self.kind as u8][..],
            &length.to_le_bytes(),
            &(!length).to_le_bytes(),
            &self.hash,
        ]
        .concat()
    }

    pub(super) fn decode(bytes: [u8; HEAD_BYTES]) -> io::Result<Self> {
        let [kind, a, b, c, d, e, f, g, h, hash @ ..] = bytes;
        let length = u32::from_le_bytes([a, b, c, d]);
        let is_valid = length == !u32::from_le_bytes([e, f, g, h]) && length as usize <= MAX_BODY;
        let kind = [Kind::Message, Kind::Data]
            .into_iter()
            .find(|known| is_valid && *known as u8 == kind);
        Ok(Self {
            kind: kind.ok_or_else(damaged_frame_error)?,
            length: length as usize,
            hash,
        })
    }

    /// Verifies and parses the message in a frame's body; `None` for a data frame.
    pub(super) fn parse_message(self, body: &[u8]) -> io::Result<Option<Message>> {
        if self.kind == Kind::Data {
            return Ok(None);
        }
        if blake3::hash(body) != self.hash {
            return Err(damaged_frame_error());
        }
        match serde_json::from_slice(body) {
            // The text comes from another host, so it goes through the constructor that cleans it.
            Ok(Message::Failed(Problem { code, detail })) => {
                Ok(Some(Message::Failed(Problem::new(code, detail))))
            }
            Ok(message) => Ok(Some(message)),
            Err(error) => {
                let detail =
                    format!("the two hosts do not understand each other; upgrade both ({error})");
                Err(io::Error::other(Problem::new(ProblemCode::Invalid, detail)))
            }
        }
    }
}

fn damaged_frame_error() -> io::Error {
    corrupt_stream_error(
        "stream hash mismatch in a frame's head or a message; discarded, will restart",
    )
}

impl Message {
    pub(super) fn encode(&self) -> io::Result<Vec<u8>> {
        let body = serde_json::to_vec(self)?;
        let head = Head {
            kind: Kind::Message,
            length: body.len(),
            hash: blake3::hash(&body).into(),
        };
        Ok([head.encode(), body].concat())
    }

    pub(super) async fn write(&self, out: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        write(out, &self.encode()?).await
    }
}

/// Reads a whole frame into `bytes`, and returns its message; `None` for a data frame.
pub(super) async fn read(
    input: &mut (impl AsyncRead + Unpin),
    bytes: &mut Vec<u8>,
) -> io::Result<Option<Message>> {
    let mut start = [0; HEAD_BYTES];
    input.read_exact(&mut start).await?;
    let head = Head::decode(start)?;
    bytes.clear();
    bytes.reserve(HEAD_BYTES + head.length);
    bytes.extend(start);
    let mut body = input.take(head.length as u64);
    while body.limit() > 0 {
        if body.read_buf(bytes).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    head.parse_message(bytes.split_at(HEAD_BYTES).1)
}

pub(super) async fn write(out: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    out.write_all(bytes).await?;
    out.flush().await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_changed_bit_and_no_cut_of_a_message_is_read_as_a_message() {
        let frame = Message::End(7, [9; 32]).encode().unwrap();
        assert_eq!(
            read(&mut &frame[..], &mut Vec::new()).await.unwrap(),
            Some(Message::End(7, [9; 32]))
        );
        for bit in 0..frame.len() * 8 {
            let mut changed = frame.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(
                read(&mut &changed[..], &mut Vec::new()).await.is_err(),
                "bit {bit}"
            );
            assert!(read(&mut &frame[..bit / 8], &mut Vec::new()).await.is_err());
        }
    }
}
