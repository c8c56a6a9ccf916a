//! Repairs a damaged log before a host starts on it: to exactly the bytes that were written, or not
//! at all.
//!
//! ```text
//!  find ──> None: the log opens
//!    │ order
//!    ├─ a header is damaged ─────> its right bytes follow from what it must say and from its checksum
//!    └─ a batch's records are ───> fetch the entries that the order names from any host
//!                                          │
//!                    apply ──> encode them again ──> same checksum? ──no──> refused, nothing changed
//!                                                          │ yes
//!                                                          v
//!                                          same bytes written back, synced; find again
//! ```
//!
//! An entry encodes to the same bytes on every host. So entries of another host restore the damaged
//! records, and their checksum proves it; nothing unproven is written. [`accept_tail_loss`] is the
//! alternative for a host that is alone in its cluster: on an administrator's order it cuts off the
//! damage and everything after it.

mod cut;
mod headers;

use std::path::{Path, PathBuf};

use thiserror::Error;

pub use cut::{TailLoss, accept_tail_loss};

use crate::disk::{Access, Disk, DiskError, DiskFile, SECTOR};
use crate::ids::{BatchNumber, LogIndex};
use crate::recover::{Damage, Ending, Evidence, RecoverError};
use crate::wal::batch::{self, BATCH_HEADER, BatchHeader};
use crate::wal::file_header::FileHeader;
use crate::wal::names;
use crate::wal::{self, Batch, ConfState, Durability, LogEntry, WalIdentity, Walk};

/// The next repair: where the damage is, and what its repair needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairRequest {
    pub damage: Damage,
    /// What to pass to [`apply`].
    pub need: RepairInput,
}

/// What a repair needs from other hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairInput {
    /// Nothing: a header is damaged, and its right bytes are known.
    Nothing,
    /// The records of a batch.
    Records(NeededRecords),
}

/// The records of a batch whose header is sound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NeededRecords {
    /// First and last index of the entries; `None` if the batch has none.
    pub entries: Option<(LogIndex, LogIndex)>,
    /// Whether the members as of this batch are needed besides those in the log.
    pub members: Members,
    /// The number of records.
    pub count: u32,
    /// Bytes of the records.
    pub body_bytes: u32,
    /// CRC32C of the records, which proves a repair.
    pub body_crc: u32,
}

/// Whether a list of members is among the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Members {
    Absent,
    /// The records may include a list of members; [`apply`] finds out.
    Possible,
    Present,
}

/// A log was not repaired. Nothing was changed, unless the disk failed.
#[derive(Debug, Error)]
pub enum RepairError {
    /// The log cannot be repaired, or is in use.
    #[error(transparent)]
    Recover(#[from] RecoverError),
    /// The damage is not the one that the [`RepairRequest`] describes.
    #[error("the repair order for batch {batch} is out of date: check the log again")]
    Stale {
        /// The batch of the request.
        batch: BatchNumber,
    },
    /// The entries are not those that the request needs.
    #[error("these are not the entries that the repair of batch {batch} needs")]
    Entries { batch: BatchNumber },
    /// The data passed in does not restore the original bytes.
    #[error("the entries and members do not restore batch {batch}: ask another host")]
    NotReproduced { batch: BatchNumber },
    /// There is no damage to cut off.
    #[error("the log is not damaged: nothing was cut")]
    Sound,
    /// The log's beginning is damaged.
    #[error("{0}; nothing would remain: start again with an empty data directory")]
    NothingLeft(Box<Damage>),
    /// There are too many copies of earlier cuts.
    #[error("{} and all earlier copies exist already: move them away", path.display())]
    TooManyCopies {
        /// The last name that was tried.
        path: PathBuf,
    },
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// A repair request with the details that carry it out.
struct Plan {
    order: RepairRequest,
    fix: Fix,
    /// Member lists in the log itself.
    members: Vec<ConfState>,
}

enum Fix {
    /// Write these bytes.
    Bytes(Vec<u8>),
    /// Find the records of this batch.
    Records(Box<BatchHeader>),
}

/// Examines a log: `None` if it opens, the next repair if it is damaged, an error if it can be
/// neither opened nor repaired. Changes nothing and takes no lock.
pub fn next_repair<D: Disk>(
    disk: &D,
    data: &Path,
    identity: &WalIdentity,
) -> Result<Option<RepairRequest>, RecoverError> {
    plan_repair(disk, data, identity).map(|plan| plan.map(|plan| plan.order))
}

/// Makes one repair, durably. `entries` are those that the request needs, from any host. `members`
/// are lists of members that may be among the records; those in the log itself can be omitted. Call
/// [`next_repair`] afterwards for further damage.
pub fn apply<D: Disk>(
    disk: &D,
    data: &Path,
    identity: &WalIdentity,
    request: &RepairRequest,
    entries: &[LogEntry],
    members: &[ConfState],
) -> Result<(), RepairError> {
    let _lock = wal::lock(disk, data)?;
    let batch = request.damage.batch;
    let plan = plan_repair(disk, data, identity)?.filter(|plan| plan.order == *request);
    let plan = plan.ok_or(RepairError::Stale { batch })?;
    let bytes = match plan.fix {
        Fix::Bytes(bytes) => bytes,
        Fix::Records(header) => {
            check_entries(request, entries)?;
            let member_lists = plan.members.iter().chain(members);
            reencode_batch(&header, entries, member_lists)
                .ok_or(RepairError::NotReproduced { batch })?
        }
    };
    let file = disk.open(&request.damage.file, Access::ReadWrite)?;
    file.write_at(request.damage.offset, &bytes)?;
    file.sync_data()?;
    Ok(())
}

fn check_entries(request: &RepairRequest, entries: &[LogEntry]) -> Result<(), RepairError> {
    let batch = request.damage.batch;
    let given_range = entries
        .first()
        .zip(entries.last())
        .map(|(first, last)| (first.index, last.index));
    let is_consecutive =
        |pair: &[LogEntry]| matches!(pair, [previous, next] if previous.index.next() == next.index);
    match request.need {
        RepairInput::Records(need)
            if need.entries == given_range && entries.windows(2).all(is_consecutive) =>
        {
            Ok(())
        }
        RepairInput::Records(_) | RepairInput::Nothing => Err(RepairError::Entries { batch }),
    }
}

/// Encodes a batch again, without members or with one of these lists; `None` if none of them
/// matches the checksums of its header.
fn reencode_batch<'a>(
    header: &BatchHeader,
    entries: &[LogEntry],
    members: impl Iterator<Item = &'a ConfState>,
) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let hard_state = header.hard_state;
    for conf_state in std::iter::once(None).chain(members.map(Some)) {
        let batch = Batch {
            hard_state,
            entries,
            conf_state,
            durability: Durability::Sync,
        };
        let mut new_header = batch::encode(&mut bytes, &batch);
        batch::write_header(&mut bytes, &mut new_header, header.nonce, header.number);
        if new_header == *header {
            return Some(bytes);
        }
    }
    None
}

fn plan_repair<D: Disk>(
    disk: &D,
    data: &Path,
    identity: &WalIdentity,
) -> Result<Option<Plan>, RecoverError> {
    let directory = wal::wal_directory(data);
    let walk = match wal::walk(disk, &directory, Access::Read) {
        Ok(walk) => walk,
        Err(RecoverError::Corrupt(damage)) => {
            let fix = headers::restore_file_header(disk, &damage, identity, None)?;
            let fix = fix.ok_or_else(|| RecoverError::Corrupt(damage.clone()))?;
            let request = RepairRequest {
                damage: *damage,
                need: RepairInput::Nothing,
            };
            return Ok(Some(Plan {
                order: request,
                fix: Fix::Bytes(fix),
                members: Vec::new(),
            }));
        }
        Err(error) => return Err(error),
    };
    if walk.identity != *identity {
        return Err(RecoverError::WrongIdentity {
            file: walk.tail.path,
            expected: Box::new(*identity),
            found: Box::new(walk.identity),
        });
    }
    let (damage, error) = match &walk.ending {
        Ending::Clean | Ending::Torn(_) => return Ok(None),
        Ending::Corrupt(damage) => (damage.clone(), RecoverError::Corrupt(damage.clone())),
        Ending::Suspect(damage) => (damage.clone(), RecoverError::Suspect(damage.clone())),
    };
    let Some(fix) = fix(disk, &walk, &damage, identity)? else {
        return Err(error);
    };
    let need = match &fix {
        Fix::Bytes(_) => RepairInput::Nothing,
        Fix::Records(header) => RepairInput::Records(need(header)),
    };
    let members = members(disk, &directory, walk.conf_state)?;
    Ok(Some(Plan {
        order: RepairRequest {
            damage: *damage,
            need,
        },
        fix,
        members,
    }))
}

/// Finds a repair, if there is one.
fn fix<D: Disk>(
    disk: &D,
    walk: &Walk<D::File>,
    damage: &Damage,
    identity: &WalIdentity,
) -> Result<Option<Fix>, DiskError> {
    match &damage.evidence {
        Evidence::FileHeader => {
            let bytes = headers::restore_file_header(disk, damage, identity, Some(walk))?;
            Ok(bytes.map(Fix::Bytes))
        }
        Evidence::BatchHeader
        | Evidence::BatchBody
        | Evidence::LaterBatch { .. }
        | Evidence::LaterHeader { .. }
        | Evidence::LaterFile { .. } => find_batch_fix(walk),
        Evidence::FileNumber { .. }
        | Evidence::MissingFile { .. }
        | Evidence::Chain { .. }
        | Evidence::Length { .. }
        | Evidence::StrayHeader { .. }
        | Evidence::Content(_)
        | Evidence::Gap { .. } => Ok(None),
    }
}

/// Finds a repair for the damaged batch, which is the one expected where the walk ended.
fn find_batch_fix<F: DiskFile>(walk: &Walk<F>) -> Result<Option<Fix>, DiskError> {
    let nonce = walk.tail.header.nonce;
    let expected_number = walk.tail.next;
    let mut sector = vec![0; SECTOR];
    walk.tail.file.read_at(walk.tail.offset, &mut sector)?;
    match BatchHeader::read(&sector) {
        Some(header) if header.nonce == nonce && header.number == expected_number => {
            let batch_end = walk.tail.offset.saturating_add(header.padded_bytes());
            let is_inside = batch_end <= walk.tail.header.file_bytes;
            Ok((is_inside && header.flags == 0).then(|| Fix::Records(Box::new(header))))
        }
        Some(_) => Ok(None),
        None => Ok(headers::restore_batch_header(&walk.tail, &sector)?.map(Fix::Bytes)),
    }
}

fn need(header: &BatchHeader) -> NeededRecords {
    let entries = header.entry_count();
    let members = match u64::from(header.count).saturating_sub(entries) {
        0 => Members::Absent,
        1 => Members::Possible, // Or a filler.
        _ => Members::Present,
    };
    NeededRecords {
        entries: (entries > 0).then_some((header.first, header.last)),
        members,
        count: header.count,
        body_bytes: header.body_length,
        body_crc: header.body_crc,
    }
}

/// The member lists in file headers, and the newest one before the damage.
fn members<D: Disk>(
    disk: &D,
    directory: &Path,
    newest: ConfState,
) -> Result<Vec<ConfState>, DiskError> {
    let mut members = vec![newest];
    for sequence in names::log_files(disk, directory)? {
        let file = disk.open(&names::log_file(directory, sequence), Access::Read)?;
        let mut block = vec![0; wal::BLOCK];
        if file.length()? < wal::BLOCK_BYTES {
            continue;
        }
        file.read_at(0, &mut block)?;
        if let Ok(header) = FileHeader::read(&block)
            && !members.contains(&header.conf_state)
        {
            members.push(header.conf_state);
        }
    }
    Ok(members)
}

const _: () = assert!(BATCH_HEADER < SECTOR);
