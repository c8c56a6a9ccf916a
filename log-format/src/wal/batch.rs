//! A batch: a header in one sector, records, zeros up to the next block.

use super::BLOCK;
use super::record;
use super::types::{Batch, HardState};
use crate::bytes::{Fields, all_zero};
use crate::disk::SECTOR;
use crate::ids::{BatchNumber, HostId, LogIndex, Term};

/// First bytes of a batch.
pub(crate) const BATCH_MAGIC: [u8; 4] = *b"WBAT";
/// Bytes of a batch before its records. Far below a sector, so a header is written completely or
/// not at all.
pub(crate) const BATCH_HEADER: usize = 80;
/// Maximum bytes of a batch: bounds the memory of recovery, and keeps the count of zero sectors
/// within its field.
pub const MAX_BATCH: usize = 16 << 20;

/// Offset of the file's nonce in a header.
const NONCE_AT: usize = 8;
/// Offset of the header's checksum, which covers everything before it.
const HEADER_CRC_AT: usize = 76;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BatchHeader {
    pub(crate) body_length: u32,
    pub(crate) nonce: u64,
    pub(crate) number: BatchNumber,
    pub(crate) hard_state: HardState,
    /// First and last index; both zero if the batch has no entries.
    pub(crate) first: LogIndex,
    pub(crate) last: LogIndex,
    /// Records: the entries, then the members if they changed, then a filler if one was needed.
    pub(crate) count: u32,
    /// No flag is defined yet; a newer version may set one.
    pub(crate) flags: u16,
    /// Sectors of the whole batch, padding included, that were written as zeros.
    pub(crate) zero_sectors: u16,
    pub(crate) body_crc: u32,
    pub(crate) header_crc: u32,
}

impl BatchHeader {
    /// Reads a header; `None` if the bytes are something else or damaged.
    pub(crate) fn read(bytes: &[u8]) -> Option<Self> {
        let checked = bytes.get(..HEADER_CRC_AT)?;
        let mut fields = Fields::new(bytes);
        if fields.array()? != BATCH_MAGIC {
            return None;
        }
        let header = Self {
            body_length: fields.u32()?,
            nonce: fields.u64()?,
            number: BatchNumber::new(fields.u64()?),
            hard_state: HardState {
                term: Term::new(fields.u64()?),
                vote: Some(fields.u64()?)
                    .filter(|vote| *vote != 0)
                    .map(HostId::new),
                commit: LogIndex::new(fields.u64()?),
            },
            first: LogIndex::new(fields.u64()?),
            last: LogIndex::new(fields.u64()?),
            count: fields.u32()?,
            flags: fields.u16()?,
            zero_sectors: fields.u16()?,
            body_crc: fields.u32()?,
            header_crc: fields.u32()?,
        };
        (header.header_crc == crc32c::crc32c(checked)).then_some(header)
    }

    /// Whether these bytes begin like a header of a file with this nonce, except for at most one
    /// byte: a damaged header. Records cannot imitate it, because their authors do not know the
    /// nonce.
    pub(crate) fn looks_like_header(bytes: &[u8], nonce: u64) -> bool {
        let Some((magic, found)) = bytes
            .get(..BATCH_MAGIC.len())
            .zip(bytes.get(NONCE_AT..NONCE_AT + 8))
        else {
            return false;
        };
        let expected = BATCH_MAGIC.into_iter().chain(nonce.to_le_bytes());
        magic
            .iter()
            .chain(found)
            .zip(expected)
            .filter(|(found, expected)| *found != expected)
            .count()
            <= 1
    }

    fn append_to(&self, bytes: &mut Vec<u8>) {
        let Self {
            body_length,
            nonce,
            number,
            hard_state: HardState { term, vote, commit },
            first,
            last,
            count,
            flags,
            zero_sectors,
            body_crc,
            header_crc,
        } = self;
        bytes.extend(BATCH_MAGIC);
        bytes.extend(body_length.to_le_bytes());
        bytes.extend(nonce.to_le_bytes());
        bytes.extend(number.get().to_le_bytes());
        bytes.extend(term.get().to_le_bytes());
        bytes.extend(vote.map_or(0, HostId::get).to_le_bytes());
        bytes.extend(commit.get().to_le_bytes());
        bytes.extend(first.get().to_le_bytes());
        bytes.extend(last.get().to_le_bytes());
        bytes.extend(count.to_le_bytes());
        bytes.extend(flags.to_le_bytes());
        bytes.extend(zero_sectors.to_le_bytes());
        bytes.extend(body_crc.to_le_bytes());
        bytes.extend(header_crc.to_le_bytes());
    }

    /// Bytes of the batch on disk, padding included.
    pub(crate) fn padded_bytes(&self) -> u64 {
        padded(BATCH_HEADER as u64 + u64::from(self.body_length))
    }

    /// Bytes of the records.
    pub(crate) fn body_bytes(&self) -> usize {
        usize::try_from(self.body_length).unwrap_or(usize::MAX)
    }

    /// The number of entries among the records.
    pub(crate) fn entry_count(&self) -> u64 {
        match self.first.get() {
            0 => 0,
            first => self.last.get().saturating_sub(first).saturating_add(1),
        }
    }
}

/// Rounds up to whole blocks.
pub(crate) fn padded(bytes: u64) -> u64 {
    bytes.next_multiple_of(super::BLOCK_BYTES)
}

/// Maximum bytes of a batch on disk, padding included.
pub(crate) fn batch_bytes(batch: &Batch<'_>) -> usize {
    let entries = batch.entries.iter().map(record::entry_bytes);
    let conf_state = batch.conf_state.map(record::conf_state_record_bytes);
    let body = entries
        .chain(conf_state)
        .fold(record::FILLER_BYTES, usize::saturating_add);
    body.saturating_add(BATCH_HEADER)
        .div_ceil(BLOCK)
        .saturating_mul(BLOCK)
}

/// The number of zero sectors.
pub(crate) fn count_zero_sectors(bytes: &[u8]) -> u64 {
    let count = bytes
        .chunks(SECTOR)
        .filter(|sector| all_zero(sector))
        .count();
    u64::try_from(count).unwrap_or(u64::MAX)
}

/// Encodes a batch, padding included, into the cleared buffer, which still needs its
/// [`write_header`]. The same batch gives the same bytes. The batch must not be larger than
/// [`MAX_BATCH`].
pub(crate) fn encode(bytes: &mut Vec<u8>, batch: &Batch<'_>) -> BatchHeader {
    let mut header = header_of(batch);
    bytes.clear();
    bytes.reserve(batch_bytes(batch));
    bytes.resize(BATCH_HEADER, 0);
    for entry in batch.entries {
        record::push_entry(bytes, entry);
    }
    if let Some(conf_state) = batch.conf_state {
        record::push_conf_state_record(bytes, conf_state);
    }
    if needs_filler(bytes) {
        record::push_filler(bytes);
        header.count = header.count.saturating_add(1);
    }
    pad_and_checksum(bytes, &mut header);
    header
}

/// Pads a complete batch and fills in the header fields that follow from its bytes.
pub(crate) fn pad_and_checksum(bytes: &mut Vec<u8>, header: &mut BatchHeader) {
    let body = bytes.get(BATCH_HEADER..).unwrap_or_default();
    header.body_length = u32::try_from(body.len()).unwrap_or(u32::MAX);
    header.body_crc = crc32c::crc32c(body);
    bytes.resize(bytes.len().next_multiple_of(BLOCK), 0);
    // The header's own sector is never zero.
    let zero_count = count_zero_sectors(bytes.get(SECTOR..).unwrap_or_default());
    header.zero_sectors = u16::try_from(zero_count).unwrap_or(u16::MAX);
}

/// Whether the last sector has only one set bit. If that bit flipped, the sector would look
/// unwritten, and an acknowledged batch would look torn.
pub(crate) fn needs_filler(bytes: &[u8]) -> bool {
    let start = bytes.len().saturating_sub(1) / SECTOR * SECTOR;
    let last_sector = bytes.get(start..).unwrap_or_default();
    start > 0
        && last_sector
            .iter()
            .map(|byte| byte.count_ones())
            .sum::<u32>()
            == 1
}

/// Writes the header of an encoded batch, once its file and number are known.
pub(crate) fn write_header(
    bytes: &mut [u8],
    header: &mut BatchHeader,
    nonce: u64,
    number: BatchNumber,
) {
    header.nonce = nonce;
    header.number = number;
    let mut sealed = Vec::with_capacity(BATCH_HEADER);
    header.append_to(&mut sealed);
    header.header_crc = crc32c::crc32c(sealed.get(..HEADER_CRC_AT).unwrap_or_default());
    sealed.clear();
    header.append_to(&mut sealed);
    if let Some(header_bytes) = bytes.get_mut(..BATCH_HEADER) {
        header_bytes.copy_from_slice(&sealed);
    }
}

/// A batch's header, without the fields that follow from its bytes and place.
fn header_of(batch: &Batch<'_>) -> BatchHeader {
    let (first, last) = match batch.entries {
        [] => (LogIndex::default(), LogIndex::default()),
        [first, ..] => (first.index, batch.entries.last().unwrap_or(first).index),
    };
    let count = batch.entries.len() + usize::from(batch.conf_state.is_some());
    BatchHeader {
        body_length: 0,
        nonce: 0,
        number: BatchNumber::default(),
        hard_state: batch.hard_state,
        first,
        last,
        count: u32::try_from(count).unwrap_or(u32::MAX),
        flags: 0,
        zero_sectors: 0,
        body_crc: 0,
        header_crc: 0,
    }
}
