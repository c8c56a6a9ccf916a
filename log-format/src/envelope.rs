//! The envelope: the events of one command, as one entry of the log.
//!
//! It has its own little-endian layout instead of bincode, so that kind, class and length can be
//! read without decoding a payload. `FORMAT.md` has the byte table.

use std::time::Duration;

use thiserror::Error;

use crate::codec::{self, CodecError, MAX_PAYLOAD};
use crate::event::{Class, Event, Feature, Kind};
use crate::ids::{CommandId, HostId, Incarnation, Level, Origin, OriginSequence, Salt};
use crate::time::Timestamp;

/// Version of the envelope's layout.
pub const VERSION: u8 = 1;
/// Bytes before the first event.
pub const HEADER_LENGTH: usize = 48;
/// Maximum events of one command: the count is a `u16`, and no command comes near it.
pub const MAX_EVENTS: usize = 1_024;

/// The events of one command. All of them take effect, or none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Envelope {
    /// The command's identity: submitted twice, it takes effect once.
    pub command: CommandId,
    /// Where the command entered the cluster.
    pub origin: Origin,
    /// The leader's time, strictly increasing in log order.
    pub accepted_at: Timestamp,
    pub events: Vec<Recorded>,
}

/// How far a sensor's clock may be ahead of the leader's before an event is marked as skewed: more
/// than clocks of one site usually differ.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(2);

/// An event with its metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded {
    /// When the observing host saw the event, by its own clock. For display and forensics only.
    pub observed_at: Timestamp,
    /// Zero unless the event is in the erasable class.
    pub salt: Salt,
    pub event: Event,
}

impl Recorded {
    /// The events of an entry as a log of this level stores them. `salt` is called for each
    /// erasable one.
    pub fn from_events(
        mut events: Vec<Event>,
        level: Level,
        observed_at: Timestamp,
        salt: &mut dyn FnMut() -> Salt,
    ) -> Vec<Self> {
        let has_expiry = Feature::Expiry.is_enabled_at(level);
        if has_expiry {
            // The copies go to the end, since events refer to each other by position.
            events.extend(Vec::from_iter(
                events.iter().filter_map(Event::lasting_copy),
            ));
        }
        let record = |event: Event| {
            let is_erasable = event.kind().class().is_erasable() || (has_expiry && event.expires());
            Self {
                observed_at,
                salt: if is_erasable { salt() } else { Salt::default() },
                event,
            }
        };
        events.into_iter().map(record).collect()
    }

    /// The class in which the event is stored: that of its kind, or the erasable one if it expires.
    pub fn class(&self) -> Class {
        let kind = self.event.kind();
        if kind.may_expire() && self.salt != Salt::default() {
            Class::Attack
        } else {
            kind.class()
        }
    }

    /// Whether the sensor's clock was wrong: it saw this after the leader had accepted it.
    pub fn is_skewed(&self, accepted_at: Timestamp) -> bool {
        self.observed_at.since(accepted_at) > MAX_CLOCK_SKEW
    }
}

/// Bytes that are not an envelope.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum EnvelopeError {
    /// Fewer bytes than the layout says.
    #[error("envelope ends at byte {at}, inside {field}")]
    Short {
        /// The offset in the envelope.
        at: usize,
        field: &'static str,
    },
    /// A layout of another version.
    #[error("envelope version {version} is unknown; a newer version of palisade wrote it")]
    UnknownVersion {
        /// The byte found.
        version: u8,
    },
    /// A reserved byte is not zero.
    #[error("envelope flags {flags:#04x} are unknown; a newer version of palisade wrote it")]
    UnknownFlags {
        /// The byte found.
        flags: u8,
    },
    /// The class byte does not match the kind.
    #[error("event {ordinal} has class {class}, which is not that of its kind")]
    Class {
        /// The event's position in the envelope.
        ordinal: u16,
        /// The byte found.
        class: u8,
    },
    /// A size exceeds the limit of the layout.
    #[error("{what} is {size}, the limit is {limit}")]
    Limit {
        /// The field that is too large.
        what: &'static str,
        size: usize,
        limit: usize,
    },
    /// Bytes after the last event.
    #[error("envelope has {left} bytes too many")]
    TrailingBytes { left: usize },
    /// An event's payload is wrong.
    #[error("event {ordinal}")]
    Event {
        /// The event's position in the envelope.
        ordinal: u16,
        #[source]
        source: CodecError,
    },
}

impl Envelope {
    /// Encodes the envelope; the same envelope gives the same bytes.
    pub fn encode(&self) -> Result<Vec<u8>, EnvelopeError> {
        if self.events.len() > MAX_EVENTS {
            let size = self.events.len();
            let limit = MAX_EVENTS;
            return Err(EnvelopeError::Limit {
                what: "number of events",
                size,
                limit,
            });
        }
        let count = u16::try_from(self.events.len()).unwrap_or(u16::MAX);
        let mut bytes = Vec::with_capacity(HEADER_LENGTH + 64 * self.events.len());
        bytes.push(VERSION);
        bytes.push(0);
        bytes.extend(self.command.get());
        bytes.extend(self.origin.host.get().to_le_bytes());
        bytes.extend(self.origin.incarnation.get().to_le_bytes());
        bytes.extend(self.origin.sequence.get().to_le_bytes());
        bytes.extend(self.accepted_at.nanos().to_le_bytes());
        bytes.extend(count.to_le_bytes()); // Zero is valid: a command that changes nothing can still be remembered.
        for (ordinal, recorded) in (0..count).zip(&self.events) {
            recorded
                .append_to(&mut bytes)
                .map_err(|source| EnvelopeError::Event { ordinal, source })?;
        }
        Ok(bytes)
    }

    /// Decodes an envelope; every byte must be accounted for.
    pub fn decode(bytes: &[u8]) -> Result<Self, EnvelopeError> {
        let mut reader = Reader { bytes, at: 0 };
        let [version] = reader.take("version")?;
        if version != VERSION {
            return Err(EnvelopeError::UnknownVersion { version });
        }
        let [flags] = reader.take("flags")?;
        if flags != 0 {
            return Err(EnvelopeError::UnknownFlags { flags });
        }
        let command = CommandId::new(reader.take("command id")?);
        let origin = Origin {
            host: HostId::new(u64::from_le_bytes(reader.take("origin host")?)),
            incarnation: Incarnation::new(u32::from_le_bytes(reader.take("origin incarnation")?)),
            sequence: OriginSequence::new(u64::from_le_bytes(reader.take("origin sequence")?)),
        };
        let accepted_at = Timestamp::from_nanos(u64::from_le_bytes(reader.take("accepted-at")?));
        let count = u16::from_le_bytes(reader.take("event count")?);
        if usize::from(count) > MAX_EVENTS {
            let size = usize::from(count);
            let limit = MAX_EVENTS;
            return Err(EnvelopeError::Limit {
                what: "number of events",
                size,
                limit,
            });
        }
        let mut events = Vec::with_capacity(usize::from(count));
        for ordinal in 0..count {
            events.push(Recorded::read(&mut reader, ordinal)?);
        }
        match bytes.len() - reader.at {
            0 => Ok(Self {
                command,
                origin,
                accepted_at,
                events,
            }),
            left => Err(EnvelopeError::TrailingBytes { left }),
        }
    }
}

impl Recorded {
    fn append_to(&self, bytes: &mut Vec<u8>) -> Result<(), CodecError> {
        let kind = self.event.kind();
        let class = self.class();
        let payload = codec::encode(&self.event)?;
        bytes.extend(kind.code().to_le_bytes());
        bytes.extend(self.event.schema().to_le_bytes());
        bytes.push(class.code());
        bytes.extend(self.observed_at.nanos().to_le_bytes());
        if class.is_erasable() {
            bytes.extend(self.salt.get());
        }
        bytes.extend(
            u32::try_from(payload.len())
                .unwrap_or(u32::MAX)
                .to_le_bytes(),
        );
        bytes.extend(payload);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>, ordinal: u16) -> Result<Self, EnvelopeError> {
        let code = u16::from_le_bytes(reader.take("event kind")?);
        let kind = Kind::from_code(code).ok_or(EnvelopeError::Event {
            ordinal,
            source: CodecError::UnknownKind { code },
        })?;
        let schema = u16::from_le_bytes(reader.take("event schema")?);
        let [class] = reader.take("event class")?;
        let is_erasable = class == Class::Attack.code();
        if class != kind.class().code() && !(is_erasable && kind.may_expire()) {
            return Err(EnvelopeError::Class { ordinal, class });
        }
        let observed_at = Timestamp::from_nanos(u64::from_le_bytes(reader.take("observed-at")?));
        let salt = if is_erasable {
            Salt::new(reader.take("salt")?)
        } else {
            Salt::default()
        };
        let length = u32::from_le_bytes(reader.take("payload length")?);
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        if length > MAX_PAYLOAD {
            return Err(EnvelopeError::Limit {
                what: "payload",
                size: length,
                limit: MAX_PAYLOAD,
            });
        }
        let payload = reader.slice(length, "payload")?;
        let event = codec::decode(kind, schema, payload)
            .map_err(|source| EnvelopeError::Event { ordinal, source })?;
        Ok(Self {
            observed_at,
            salt,
            event,
        })
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn slice(&mut self, length: usize, field: &'static str) -> Result<&'a [u8], EnvelopeError> {
        let end = self.at.saturating_add(length);
        let slice = self.bytes.get(self.at..end).ok_or(EnvelopeError::Short {
            at: self.bytes.len(),
            field,
        })?;
        self.at = end;
        Ok(slice)
    }

    fn take<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], EnvelopeError> {
        let slice = self.slice(N, field)?;
        slice
            .try_into()
            .map_err(|_| EnvelopeError::Short { at: self.at, field })
    }
}
