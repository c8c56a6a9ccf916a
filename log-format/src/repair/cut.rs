//! Truncates a damaged log on an administrator's order.

use std::path::{Path, PathBuf};

use super::RepairError;
use crate::bytes;
use crate::disk::{Access, Disk, DiskError, DiskFile, SECTOR};
use crate::ids::{LogIndex, WalSequence};
use crate::recover::{Damage, Ending, RecoverError};
use crate::wal::batch::BatchHeader;
use crate::wal::{self, LogPosition, WalIdentity, Walk, names};

/// Maximum copies of cut data that are kept for one file; an administrator must move them away.
const MAX_COPIES: u32 = 100;
/// Bytes copied at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// The result of a cut.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TailLoss {
    /// The damage that was removed with everything after it.
    pub damage: Damage,
    /// The last remaining entry.
    pub last: LogPosition,
    /// The remaining commit index.
    pub commit: LogIndex,
    /// The last entry named by a header in the removed part: entries after `last` up to here are
    /// lost. Equal to `last` if no header names one.
    pub lost_upto: LogIndex,
    /// Removed bytes, without trailing zeros.
    pub bytes: u64,
    /// Copies of the removed bytes.
    pub copies: Vec<PathBuf>,
}

/// Cuts off damage and everything after it, and keeps the removed bytes in files beside the log.
/// Acknowledged entries are lost. This is only for a host that is alone in its cluster, on an
/// administrator's explicit order, which the caller records.
///
/// After a crash the log is either still damaged or already truncated.
pub fn accept_tail_loss<D: Disk>(
    disk: &D,
    data: &Path,
    identity: &WalIdentity,
) -> Result<TailLoss, RepairError> {
    let _lock = wal::lock(disk, data)?;
    let directory = wal::wal_directory(data);
    let walk = match wal::walk(disk, &directory, Access::ReadWrite) {
        Ok(walk) => walk,
        Err(RecoverError::Corrupt(damage)) => return Err(RepairError::NothingLeft(damage)),
        Err(error) => return Err(error.into()),
    };
    if walk.identity != *identity {
        return Err(RepairError::Recover(RecoverError::WrongIdentity {
            file: walk.tail.path,
            expected: Box::new(*identity),
            found: Box::new(walk.identity),
        }));
    }
    let damage = match &walk.ending {
        Ending::Clean | Ending::Torn(_) => return Err(RepairError::Sound),
        Ending::Corrupt(damage) | Ending::Suspect(damage) => damage.as_ref().clone(),
    };
    let lost = Lost::measure_after_damage(disk, &directory, &walk)?;
    let mut copies = move_later_files(disk, &directory, walk.tail.header.sequence)?;
    copies.extend(cut_tail(disk, &directory, &walk)?);
    let last = walk.index.last();
    let commit = walk.hard_state.commit;
    Ok(TailLoss {
        damage,
        last,
        commit,
        lost_upto: lost.upto.max(last.index),
        bytes: lost.bytes,
        copies,
    })
}

/// The part that is about to be removed.
#[derive(Default)]
struct Lost {
    upto: LogIndex,
    bytes: u64,
}

impl Lost {
    fn measure_after_damage<D: Disk>(
        disk: &D,
        directory: &Path,
        walk: &Walk<D::File>,
    ) -> Result<Self, DiskError> {
        let mut lost = Self::default();
        let tail = &walk.tail;
        lost.add_file(&*tail.file, tail.offset)?;
        let files = names::log_files(disk, directory)?;
        for sequence in files
            .into_iter()
            .filter(|sequence| tail.header.sequence < *sequence)
        {
            let file = disk.open(&names::log_file(directory, sequence), Access::Read)?;
            lost.add_file(&file, wal::BLOCK_BYTES)?;
        }
        Ok(lost)
    }

    /// Counts a file's bytes from offset `from` on, and reads the intact headers there.
    fn add_file<F: DiskFile>(&mut self, file: &F, from: u64) -> Result<(), DiskError> {
        let end = end_of_nonzero_blocks(file, from)?;
        self.bytes = self.bytes.saturating_add(end.saturating_sub(from));
        let mut sector = vec![0; SECTOR];
        let mut offset = from;
        while offset < end {
            file.read_at(offset, &mut sector)?;
            if let Some(header) =
                BatchHeader::read(&sector).filter(|header| header.entry_count() > 0)
            {
                self.upto = self.upto.max(header.last);
            }
            offset = offset.saturating_add(wal::BLOCK_BYTES);
        }
        Ok(())
    }
}

/// Renames the files after the last sound one, the newest first.
fn move_later_files<D: Disk>(
    disk: &D,
    directory: &Path,
    last: WalSequence,
) -> Result<Vec<PathBuf>, RepairError> {
    let mut copies = Vec::new();
    let files = names::log_files(disk, directory)?;
    for sequence in files
        .into_iter()
        .rev()
        .take_while(|sequence| last < *sequence)
    {
        let copy = unused_copy_path(disk, directory, sequence)?;
        disk.rename(&names::log_file(directory, sequence), &copy)?;
        disk.sync_dir(directory)?;
        copies.push(copy);
    }
    Ok(copies)
}

/// Copies everything after the last sound batch, then zeroes it.
fn cut_tail<D: Disk>(
    disk: &D,
    directory: &Path,
    walk: &Walk<D::File>,
) -> Result<Option<PathBuf>, RepairError> {
    let tail = &walk.tail;
    let end = end_of_nonzero_blocks(&*tail.file, tail.offset)?;
    if end <= tail.offset {
        return Ok(None);
    }
    let copy = unused_copy_path(disk, directory, tail.header.sequence)?;
    let file = disk.create(&copy)?;
    let mut offset = tail.offset;
    while offset < end {
        let mut chunk = vec![
            0;
            usize::try_from(end.saturating_sub(offset).min(CHUNK_BYTES))
                .unwrap_or(wal::BLOCK)
        ];
        tail.file.read_at(offset, &mut chunk)?;
        file.write_at(offset.saturating_sub(tail.offset), &chunk)?;
        offset = offset.saturating_add(chunk.len() as u64);
    }
    file.sync_data()?;
    disk.sync_dir(directory)?;
    wal::zero_from(&*tail.file, tail.offset)?;
    tail.file.sync_data()?;
    Ok(Some(copy))
}

/// The end of the last nonzero block.
fn end_of_nonzero_blocks<F: DiskFile>(file: &F, from: u64) -> Result<u64, DiskError> {
    let length = file.length()?;
    let mut offset = from;
    let mut end = from;
    let mut block = vec![0; wal::BLOCK];
    while offset < length {
        file.read_at(offset, &mut block)?;
        offset = offset.saturating_add(wal::BLOCK_BYTES);
        if !bytes::all_zero(&block) {
            end = offset;
        }
    }
    Ok(end)
}

/// An unused name for data cut from a file.
fn unused_copy_path<D: Disk>(
    disk: &D,
    directory: &Path,
    sequence: WalSequence,
) -> Result<PathBuf, RepairError> {
    let existing_names = disk.list(directory)?;
    let names = (1..=MAX_COPIES).map(|copy| names::cut_file(sequence, copy));
    let mut last_name = String::new();
    for name in names {
        if !existing_names.contains(&name) {
            return Ok(directory.join(name));
        }
        last_name = name;
    }
    Err(RepairError::TooManyCopies {
        path: directory.join(last_name),
    })
}
