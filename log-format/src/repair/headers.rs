//! Restores a damaged header: by changing one byte so that its checksum matches, or from all that
//! is known about it. A result that contradicts the neighbouring files is rejected.

use crate::disk::{Access, Disk, DiskError, DiskFile};
use crate::recover::Damage;
use crate::wal::batch::{BATCH_HEADER, BatchHeader};
use crate::wal::file_header::FileHeader;
use crate::wal::walk::Tail;
use crate::wal::{BLOCK, BLOCK_BYTES, ConfState, WalIdentity, Walk, names};

/// Restores a batch header's 80 bytes from its damaged sector.
pub(super) fn restore_batch_header<F: DiskFile>(
    tail: &Tail<F>,
    sector: &[u8],
) -> Result<Option<Vec<u8>>, DiskError> {
    let Some(bytes) = sector.get(..BATCH_HEADER) else {
        return Ok(None);
    };
    let bytes_left = tail.header.file_bytes.saturating_sub(tail.offset);
    let fits = |header: &BatchHeader| {
        header.nonce == tail.header.nonce
            && header.number == tail.next
            && header.padded_bytes() <= bytes_left
            && header.flags == 0
    };
    let variants = single_byte_variants(bytes, bytes.len());
    let candidates: Vec<(Vec<u8>, BatchHeader)> = variants
        .filter_map(|bytes| Some((BatchHeader::read(&bytes).filter(fits)?, bytes)))
        .map(|(header, bytes)| (bytes, header))
        .collect();
    for (bytes, header) in &candidates {
        let mut body = vec![0; header.body_bytes()];
        tail.file
            .read_at(tail.offset.saturating_add(BATCH_HEADER as u64), &mut body)?;
        if crc32c::crc32c(&body) == header.body_crc {
            return Ok(Some(bytes.clone()));
        }
    }
    // The records may be damaged too; then the header is the only one that its checksum allows.
    match candidates.as_slice() {
        [(bytes, _)] => Ok(Some(bytes.clone())),
        _ => Ok(None),
    }
}

/// Restores a file's first block. `walk` covers the files before it, if there are any.
pub(super) fn restore_file_header<D: Disk>(
    disk: &D,
    damage: &Damage,
    identity: &WalIdentity,
    walk: Option<&Walk<D::File>>,
) -> Result<Option<Vec<u8>>, DiskError> {
    let file = disk.open(&damage.file, Access::Read)?;
    let file_bytes = file.length()?;
    if file_bytes < 2 * BLOCK_BYTES {
        return Ok(None);
    }
    let mut blocks = vec![0; 2 * BLOCK];
    file.read_at(0, &mut blocks)?;
    let (block, second_block) = blocks.split_at(BLOCK);
    let first_batch = BatchHeader::read(second_block);
    let is_valid = |header: &FileHeader| {
        let is_own = header.identity == *identity
            && header.file_bytes == file_bytes
            && names::log_file(
                damage.file.parent().unwrap_or(&damage.file),
                header.sequence,
            ) == damage.file;
        // The place of the first batch may hold stray data, but not with the right number.
        let has_nonce = first_batch.as_ref().is_none_or(|first_batch| {
            first_batch.number != header.first_batch || first_batch.nonce == header.nonce
        });
        is_own && has_nonce && walk.is_none_or(|walk| can_follow(walk, header))
    };
    let front = block.get(..max_header_length()).unwrap_or(block);
    let claimed_length = FileHeader::claimed_length(front);
    let derived_header = walk.and_then(|walk| derive_header(walk, block, first_batch, file_bytes));
    let unchanged = FileHeader::read_ignoring_padding(front).ok();
    let one_byte_variants = single_byte_variants(front, claimed_length.max(12))
        .filter_map(|bytes| FileHeader::read_ignoring_padding(&bytes).ok());
    let mut candidates = unchanged
        .into_iter()
        .chain(derived_header)
        .chain(one_byte_variants);
    Ok(candidates.find(is_valid).map(|header| header.encode()))
}

/// Whether a file with this header can follow the files before it, as they were without the damage.
fn can_follow<F>(walk: &Walk<F>, header: &FileHeader) -> bool {
    match header.first_batch.cmp(&walk.tail.next) {
        std::cmp::Ordering::Less => false,
        std::cmp::Ordering::Equal => header.previous_crc == walk.tail.last_crc,
        std::cmp::Ordering::Greater => true,
    }
}

/// Derives the header that the file must have, and returns it if the stored checksum matches. The
/// time, and without a batch the nonce, can only be read from the damaged block.
fn derive_header<F>(
    walk: &Walk<F>,
    block: &[u8],
    first_batch: Option<BatchHeader>,
    file_bytes: u64,
) -> Option<FileHeader> {
    let (nonce, created_at) = FileHeader::unchecked_nonce_and_time(block, &walk.conf_state)?;
    let first_batch = first_batch.filter(|first_batch| first_batch.number == walk.tail.next);
    let header = FileHeader {
        identity: walk.identity,
        sequence: crate::ids::WalSequence::new(walk.tail.header.sequence.get().saturating_add(1)),
        nonce: first_batch.map_or(nonce, |first_batch| first_batch.nonce),
        first_batch: walk.tail.next,
        base: walk.index.last(),
        conf_state: walk.conf_state.clone(),
        previous_crc: walk.tail.last_crc,
        created_at,
        file_bytes,
    };
    let end = FileHeader::length(&header.conf_state);
    let checksum = end.checked_sub(4)?..end;
    (header.encode().get(checksum.clone()) == block.get(checksum)).then_some(header)
}

/// The length of the longest header in bytes.
fn max_header_length() -> usize {
    let hosts = (0..ConfState::MAX_MEMBERS as u64).map(crate::ids::HostId::new);
    FileHeader::length(&ConfState::new(hosts, []))
}

/// All variants with one of the first bytes changed.
fn single_byte_variants(bytes: &[u8], prefix_length: usize) -> impl Iterator<Item = Vec<u8>> + '_ {
    let positions = 0..prefix_length.min(bytes.len());
    positions.flat_map(move |position| {
        (1..=u8::MAX).filter_map(move |xor_mask| {
            let mut changed = bytes.to_vec();
            *changed.get_mut(position)? ^= xor_mask;
            Some(changed)
        })
    })
}
