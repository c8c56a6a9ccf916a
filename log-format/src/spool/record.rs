//! The records of a spool's batches.

use super::{Priority, SpoolRecord};
use crate::bytes::Fields;
use crate::ids::{BatchNumber, LogIndex, OriginSequence, Term};
use crate::time::Timestamp;
use crate::wal::HardState;
use crate::wal::batch::{self, BATCH_HEADER, BatchHeader};

/// Bytes of a record before its payload.
pub(crate) const RECORD_HEADER: usize = 32;

const ACTION: u8 = 1;
const OBSERVATION: u8 = 2;
const FILLER: u8 = 3;
/// The contents of a filler record. It has many set bits, so that one flipped bit cannot make a
/// sector look unwritten.
const FILLER_BYTES: [u8; 8] = [0xff; 8];

/// A record and its ordinal among all records ever spooled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Numbered {
    pub(super) record: SpoolRecord,
    /// From 1, without gaps: a gap shows how many records are missing.
    pub(super) ordinal: u64,
}

/// Bytes of a record in a batch.
pub(super) fn record_bytes(record: &SpoolRecord) -> usize {
    RECORD_HEADER.saturating_add(record.bytes.len())
}

/// Maximum bytes of a batch besides its records, without padding.
pub(super) const BATCH_OVERHEAD: usize = BATCH_HEADER + RECORD_HEADER + FILLER_BYTES.len();

/// Encodes a nonempty batch into the cleared buffer, which still needs its seal.
pub(super) fn encode(bytes: &mut Vec<u8>, records: &[Numbered]) -> BatchHeader {
    let sequence = |numbered: Option<&Numbered>| {
        LogIndex::new(numbered.map_or(0, |numbered| numbered.record.sequence.get()))
    };
    // The header is that of the write-ahead log: its `term` holds the first ordinal here, and its
    // `commit` the last.
    let mut header = BatchHeader {
        body_length: 0,
        nonce: 0,
        number: BatchNumber::default(),
        hard_state: HardState {
            term: Term::new(records.first().map_or(0, |numbered| numbered.ordinal)),
            vote: None,
            commit: LogIndex::new(records.last().map_or(0, |numbered| numbered.ordinal)),
        },
        first: sequence(records.first()),
        last: sequence(records.last()),
        count: u32::try_from(records.len()).unwrap_or(u32::MAX),
        flags: 0,
        zero_sectors: 0,
        body_crc: 0,
        header_crc: 0,
    };
    bytes.clear();
    bytes.resize(BATCH_HEADER, 0);
    for Numbered { record, ordinal } in records {
        let SpoolRecord {
            sequence,
            observed_at,
            priority,
            bytes: payload,
        } = record;
        let numbers = [sequence.get(), *ordinal, observed_at.nanos()];
        push_record(bytes, priority.code(), numbers, payload);
    }
    if batch::needs_filler(bytes) {
        push_record(bytes, FILLER, [0; 3], &FILLER_BYTES);
        header.count = header.count.saturating_add(1);
    }
    batch::pad_and_checksum(bytes, &mut header);
    header
}

fn push_record(bytes: &mut Vec<u8>, kind: u8, numbers: [u64; 3], payload: &[u8]) {
    bytes.extend(
        u32::try_from(payload.len())
            .unwrap_or(u32::MAX)
            .to_le_bytes(),
    );
    bytes.extend([kind, 0, 0, 0]);
    for number in numbers.iter() {
        bytes.extend(number.to_le_bytes());
    }
    bytes.extend_from_slice(payload);
}

/// Reads a body whose checksum is right; `None` if its contents are invalid.
pub(super) fn decode(header: &BatchHeader, body: &[u8]) -> Option<Vec<Numbered>> {
    let mut fields = Fields::new(body);
    let mut records = Vec::new();
    for _ in 0..header.count {
        let length = usize::try_from(fields.u32()?).ok()?;
        let kind = fields.u8()?;
        fields.slice(3)?;
        let sequence = OriginSequence::new(fields.u64()?);
        let ordinal = fields.u64()?;
        let observed_at = Timestamp::from_nanos(fields.u64()?);
        let bytes = fields.slice(length)?.to_vec();
        let priority = match kind {
            ACTION => Priority::Action,
            OBSERVATION => Priority::Observation,
            FILLER => continue,
            _ => return None,
        };
        records.push(Numbered {
            record: SpoolRecord {
                sequence,
                observed_at,
                priority,
                bytes,
            },
            ordinal,
        });
    }
    (fields.remaining() == 0).then_some(records)
}

impl Priority {
    const fn code(self) -> u8 {
        match self {
            Self::Action => ACTION,
            Self::Observation => OBSERVATION,
        }
    }
}
