//! The only place that knows how a payload is encoded: bincode 2.0.1, standard configuration, with
//! a limit, from slices only. `FORMAT.md` documents the bytes, so another implementation could
//! replace this module.

use serde::{Serialize, de::DeserializeOwned};
use thiserror::Error;

use crate::event::{Event, Kind};
use crate::upcast;

pub(crate) mod attack;

/// Maximum bytes of one payload: bounds what a decoder may allocate.
pub const MAX_PAYLOAD: usize = 65_536;

/// The decoder's limit. It counts a number at its full width, up to 16 bytes, where the encoder
/// wrote one byte. With this limit it reads whatever fits into a payload.
const DECODER_LIMIT: usize = 16 * MAX_PAYLOAD;

/// Maximum bytes of one projection's state: several times the largest state at its own bounds.
pub const MAX_STATE: usize = 1 << 30;

/// A projection's state could not be written or read.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum StateError {
    /// The state is too large to be written.
    #[error("state does not fit into {MAX_STATE} bytes: {detail}")]
    TooLarge { detail: String },
    /// The bytes do not decode.
    #[error("state does not decode: {detail}")]
    Damaged { detail: String },
    /// Bytes are left over.
    #[error("state has {left} bytes too many")]
    TrailingBytes { left: usize },
}

/// Encodes a projection's state for a checkpoint. Unlike a payload, its format may change: raise
/// the projection's version then, and hosts begin at a saved state.
pub fn encode_state<T: Serialize>(state: &T) -> Result<Vec<u8>, StateError> {
    let bytes = bincode::serde::encode_to_vec(state, state_configuration()).map_err(|error| {
        StateError::TooLarge {
            detail: error.to_string(),
        }
    })?;
    // The encoder ignores the limit.
    if bytes.len() > MAX_STATE {
        return Err(StateError::TooLarge {
            detail: format!("it has {}", bytes.len()),
        });
    }
    Ok(bytes)
}

/// Decodes a projection's state; the whole slice must be used.
pub fn decode_state<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, StateError> {
    let (state, used) =
        bincode::serde::decode_from_slice(bytes, state_configuration()).map_err(|error| {
            StateError::Damaged {
                detail: error.to_string(),
            }
        })?;
    match bytes.len().checked_sub(used) {
        Some(0) => Ok(state),
        left => Err(StateError::TrailingBytes {
            left: left.unwrap_or(0),
        }),
    }
}

/// Encodes a part of a saved state: MessagePack with the names of fields and variants, so that a
/// later release can read it although its types have changed.
pub fn encode_named<T: Serialize>(state: &T) -> Result<Vec<u8>, StateError> {
    let bytes = rmp_serde::to_vec_named(state).map_err(|error| StateError::TooLarge {
        detail: error.to_string(),
    })?;
    if bytes.len() > MAX_STATE {
        return Err(StateError::TooLarge {
            detail: format!("it has {}", bytes.len()),
        });
    }
    Ok(bytes)
}

/// Decodes the output of [`encode_named`].
pub fn decode_named<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, StateError> {
    rmp_serde::from_slice(bytes).map_err(|error| StateError::Damaged {
        detail: error.to_string(),
    })
}

/// Encodes a command for another host, within the limit of a payload.
pub fn encode_command<T: Serialize>(command: &T) -> Option<Vec<u8>> {
    encode_state(command)
        .ok()
        .filter(|bytes| bytes.len() <= MAX_PAYLOAD)
}

/// Decodes a command of another host; the whole slice must be used.
pub fn decode_command<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (command, used) = bincode::serde::decode_from_slice(bytes, configuration()).ok()?;
    (used == bytes.len()).then_some(command)
}

const fn state_configuration() -> bincode::config::Configuration<
    bincode::config::LittleEndian,
    bincode::config::Varint,
    bincode::config::Limit<MAX_STATE>,
> {
    bincode::config::standard().with_limit::<MAX_STATE>()
}

/// A payload that does not follow `FORMAT.md`.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum CodecError {
    /// Written by a newer version, or damaged.
    #[error("event kind {code:#06x} is unknown; a newer version of palisade wrote it")]
    UnknownKind {
        /// The number on disk.
        code: u16,
    },
    /// Written by a newer version.
    #[error("schema {schema} of {} is unknown; a newer version of palisade wrote it", kind.name())]
    UnknownSchema {
        kind: Kind,
        /// The number on disk.
        schema: u16,
    },
    /// The bytes do not decode.
    #[error("payload of {} does not decode: {detail}", kind.name())]
    Payload { kind: Kind, detail: String },
    /// Bytes are left over.
    #[error("payload of {} has {left} bytes too many", kind.name())]
    TrailingBytes { kind: Kind, left: usize },
    /// The event is too large to be written.
    #[error("payload of {} does not fit into {MAX_PAYLOAD} bytes: {detail}", kind.name())]
    TooLarge { kind: Kind, detail: String },
}

const fn configuration() -> bincode::config::Configuration<
    bincode::config::LittleEndian,
    bincode::config::Varint,
    bincode::config::Limit<DECODER_LIMIT>,
> {
    bincode::config::standard().with_limit::<DECODER_LIMIT>()
}

/// The schema number of an erased payload, which has nothing to decode.
pub(crate) const ERASED: u16 = 0;

/// Encodes an event's payload in [`Event::schema`]; an erased one has no payload.
pub fn encode(event: &Event) -> Result<Vec<u8>, CodecError> {
    event.encode()
}

/// Decodes a payload of any schema into the newest event.
pub fn decode(kind: Kind, schema: u16, payload: &[u8]) -> Result<Event, CodecError> {
    upcast::decode(kind, schema, payload)
}

/// Encodes one struct of one schema.
pub(crate) fn pack<T: Serialize>(kind: Kind, value: &T) -> Result<Vec<u8>, CodecError> {
    let bytes = bincode::serde::encode_to_vec(value, configuration()).map_err(|error| {
        CodecError::TooLarge {
            kind,
            detail: error.to_string(),
        }
    })?;
    if bytes.len() > MAX_PAYLOAD {
        return Err(CodecError::TooLarge {
            kind,
            detail: format!("it has {}", bytes.len()),
        });
    }
    Ok(bytes)
}

/// Decodes one struct of one schema; the whole slice must be used.
pub(crate) fn unpack<T: DeserializeOwned>(kind: Kind, payload: &[u8]) -> Result<T, CodecError> {
    if payload.len() > MAX_PAYLOAD {
        return Err(CodecError::TooLarge {
            kind,
            detail: format!("it has {}", payload.len()),
        });
    }
    let (value, used) =
        bincode::serde::decode_from_slice(payload, configuration()).map_err(|error| {
            CodecError::Payload {
                kind,
                detail: error.to_string(),
            }
        })?;
    match payload.len().checked_sub(used) {
        Some(0) => Ok(value),
        left => Err(CodecError::TrailingBytes {
            kind,
            left: left.unwrap_or(0),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_payload_is_read_again_and_a_larger_one_is_not_written() {
        const KIND: Kind = Kind::AuthFailuresCounted;
        // Three bytes for the length, and one for each of the widest numbers.
        let mut numbers = vec![1_u128; MAX_PAYLOAD - 3];
        let mut bytes = pack(KIND, &numbers).unwrap();
        assert_eq!(bytes.len(), MAX_PAYLOAD);
        assert_eq!(unpack(KIND, &bytes).as_ref(), Ok(&numbers));
        numbers.push(1);
        bytes.push(1);
        assert!(matches!(
            pack(KIND, &numbers),
            Err(CodecError::TooLarge { .. })
        ));
        assert!(matches!(
            unpack::<Vec<u128>>(KIND, &bytes),
            Err(CodecError::TooLarge { .. })
        ));
    }
}
