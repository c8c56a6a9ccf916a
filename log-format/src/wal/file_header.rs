//! The first block of a file.

use super::record;
use super::types::WalIdentity;
use super::{BLOCK, FORMAT};
use crate::bytes::{Fields, all_zero};
use crate::entry::{ConfState, LogPosition};
use crate::ids::{BatchNumber, ClusterId, HostId, Incarnation, LogIndex, Term, WalSequence};
use crate::time::Timestamp;

/// First bytes of a file.
pub(crate) const FILE_MAGIC: [u8; 8] = *b"ELOGWAL\0";
/// Bytes of a header without the member list.
const FIXED_BYTES: usize = 110;
/// Offset of the header's length.
const LENGTH_AT: usize = 10;
/// Offset of the nonce.
const NONCE_AT: usize = 52;
/// Offset of the time, counted from the end of the header: time, file bytes and checksum.
const CREATED_AT_BEFORE_END: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FileHeader {
    pub(crate) identity: WalIdentity,
    pub(crate) sequence: WalSequence,
    pub(crate) nonce: u64,
    /// The number that the first batch of the file has, or will have.
    pub(crate) first_batch: BatchNumber,
    /// The log's last entry when the file was begun. A different position means that the log
    /// restarts after this one.
    pub(crate) base: LogPosition,
    /// The members when the file was begun.
    pub(crate) conf_state: ConfState,
    /// Header checksum of the last batch before the file; zero if there is none.
    pub(crate) previous_crc: u32,
    pub(crate) created_at: Timestamp,
    /// The file's original length; a shorter file was truncated.
    pub(crate) file_bytes: u64,
}

/// Why a first block is no valid header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HeaderError {
    /// Damaged, or not a log at all.
    Damaged,
    /// Of a newer version.
    Version(u16),
}

impl FileHeader {
    /// The header of a log file as one block.
    pub(crate) fn encode(&self) -> Vec<u8> {
        self.encode_as(FILE_MAGIC)
    }

    /// Encodes the header as one block, with the magic of the log or of the spool.
    pub(crate) fn encode_as(&self, magic: [u8; 8]) -> Vec<u8> {
        let Self {
            identity,
            sequence,
            nonce,
            first_batch,
            base,
            conf_state,
            previous_crc,
            created_at,
            file_bytes,
        } = self;
        let members_bytes = record::conf_state_bytes(conf_state);
        let mut bytes = Vec::with_capacity(BLOCK);
        bytes.extend(magic);
        bytes.extend(FORMAT.to_le_bytes());
        bytes.extend(to_u16_bytes(FIXED_BYTES + members_bytes));
        bytes.extend(identity.cluster.get());
        bytes.extend(identity.host.get().to_le_bytes());
        bytes.extend(u64::from(identity.incarnation.get()).to_le_bytes());
        bytes.extend(sequence.get().to_le_bytes());
        bytes.extend(nonce.to_le_bytes());
        bytes.extend(first_batch.get().to_le_bytes());
        bytes.extend(base.index.get().to_le_bytes());
        bytes.extend(base.term.get().to_le_bytes());
        bytes.extend(to_u16_bytes(members_bytes));
        conf_state.append_to(&mut bytes);
        bytes.extend(previous_crc.to_le_bytes());
        bytes.extend(created_at.nanos().to_le_bytes());
        bytes.extend(file_bytes.to_le_bytes());
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes.resize(BLOCK, 0);
        bytes
    }

    /// Reads a log file's first block.
    pub(crate) fn read(block: &[u8]) -> Result<Self, HeaderError> {
        Self::read_as(block, FILE_MAGIC)
    }

    /// Reads the first block of a file with this magic.
    pub(crate) fn read_as(block: &[u8], magic: [u8; 8]) -> Result<Self, HeaderError> {
        let header = Self::read_ignoring_padding_as(block, magic)?;
        let used = FIXED_BYTES + record::conf_state_bytes(&header.conf_state);
        let rest = block.get(used..).unwrap_or_default();
        if all_zero(rest) {
            Ok(header)
        } else {
            Err(HeaderError::Damaged)
        }
    }

    /// Reads a header and ignores the bytes after its checksum.
    pub(crate) fn read_ignoring_padding(block: &[u8]) -> Result<Self, HeaderError> {
        Self::read_ignoring_padding_as(block, FILE_MAGIC)
    }

    fn read_ignoring_padding_as(block: &[u8], magic: [u8; 8]) -> Result<Self, HeaderError> {
        let mut fields = Fields::new(block);
        if fields.array() != Some(magic) {
            return Err(HeaderError::Damaged);
        }
        let format = fields.u16().ok_or(HeaderError::Damaged)?;
        let length = usize::from(fields.u16().ok_or(HeaderError::Damaged)?);
        let (checked, crc) = split_checksum(block, length).ok_or(HeaderError::Damaged)?;
        if crc32c::crc32c(checked) != crc {
            return Err(HeaderError::Damaged);
        }
        if format != FORMAT {
            return Err(HeaderError::Version(format));
        }
        Self::read_fields(&mut fields, length).ok_or(HeaderError::Damaged)
    }

    fn read_fields(fields: &mut Fields<'_>, length: usize) -> Option<Self> {
        let identity = WalIdentity {
            cluster: ClusterId::new(fields.array()?),
            host: HostId::new(fields.u64()?),
            incarnation: Incarnation::new(u32::try_from(fields.u64()?).ok()?),
        };
        let sequence = WalSequence::new(fields.u64()?);
        let nonce = fields.u64()?;
        let first_batch = BatchNumber::new(fields.u64()?);
        let index = LogIndex::new(fields.u64()?);
        let term = Term::new(fields.u64()?);
        let members_bytes = usize::from(fields.u16()?);
        if length != FIXED_BYTES + members_bytes {
            return None;
        }
        let conf_state = ConfState::read(fields.slice(members_bytes)?)?;
        Some(Self {
            identity,
            sequence,
            nonce,
            first_batch,
            base: LogPosition { term, index },
            conf_state,
            previous_crc: fields.u32()?,
            created_at: Timestamp::from_nanos(fields.u64()?),
            file_bytes: fields.u64()?,
        })
    }
}

impl FileHeader {
    /// Bytes of a header with these members, including the checksum in its last four.
    pub(crate) fn length(conf_state: &ConfState) -> usize {
        FIXED_BYTES + record::conf_state_bytes(conf_state)
    }

    /// The length field of a header, which may be damaged.
    pub(crate) fn claimed_length(block: &[u8]) -> usize {
        let field = block
            .get(LENGTH_AT..)
            .and_then(|rest| Fields::new(rest).u16());
        field.map_or(0, usize::from)
    }

    /// Nonce and time of a block with this many members, whose checksum may be wrong.
    pub(crate) fn unchecked_nonce_and_time(
        block: &[u8],
        conf_state: &ConfState,
    ) -> Option<(u64, Timestamp)> {
        let mut fields = Fields::new(block.get(NONCE_AT..)?);
        let nonce = fields.u64()?;
        let created_at = Self::length(conf_state).checked_sub(CREATED_AT_BEFORE_END)?;
        let mut fields = Fields::new(block.get(created_at..)?);
        Some((nonce, Timestamp::from_nanos(fields.u64()?)))
    }
}

/// Splits a block into the part that the checksum covers, and the checksum.
fn split_checksum(block: &[u8], header_length: usize) -> Option<(&[u8], u32)> {
    let (checked, rest) = block.split_at_checked(header_length.checked_sub(4)?)?;
    Some((checked, Fields::new(rest).u32()?))
}

fn to_u16_bytes(length: usize) -> [u8; 2] {
    u16::try_from(length).unwrap_or(u16::MAX).to_le_bytes()
}
