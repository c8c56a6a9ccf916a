//! The requests with which hosts exchange keys over the bulk connection.

use bytes::Bytes;
use log_format::ids::SecretId;

use super::cipher::Key;

const KEEP: &[u8] = b"keep-secret-key:";
const SEND: &[u8] = b"send-secret-key:";

pub(super) enum Request {
    /// Asks the host to store this new key. The empty answer comes once the key is durable.
    Keep(SecretId, Key),
    /// Asks the host for this key. The answer is empty if the host does not have it.
    Send(SecretId),
}

impl Request {
    pub(super) fn encode(&self) -> Bytes {
        match self {
            Self::Keep(id, key) => [KEEP, &id.get(), &key.0].concat().into(),
            Self::Send(id) => [SEND, &id.get()].concat().into(),
        }
    }

    /// Decodes a request; `None` if the bytes are not a request about keys.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        if let Some(id) = bytes.strip_prefix(SEND) {
            return Some(Self::Send(SecretId::new(id.try_into().ok()?)));
        }
        let (id, key) = bytes.strip_prefix(KEEP)?.split_first_chunk()?;
        Some(Self::Keep(SecretId::new(*id), Key(key.try_into().ok()?)))
    }
}
