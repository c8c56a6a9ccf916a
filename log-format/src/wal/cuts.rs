//! Deletes copies of data that was cut off a damaged log, once the same entries are erased.

use std::path::Path;

use super::batch::BatchHeader;
use super::{BLOCK_BYTES, names};
use crate::disk::{Access, Disk, DiskError, DiskFile, Operation, SECTOR};
use crate::ids::LogIndex;

/// Deletes the copies that hold no entry above an index, and returns how many.
pub(super) fn delete_copies_upto<D: Disk>(
    disk: &D,
    directory: &Path,
    upto: LogIndex,
) -> Result<u64, DiskError> {
    let mut deleted = 0;
    for name in disk
        .list(directory)?
        .iter()
        .filter(|name| names::is_cut_file(name))
    {
        let path = directory.join(name);
        if last_entry_in_headers(&disk.open(&path, Access::Read)?)? <= upto {
            disk.remove(&path)?;
            deleted += 1;
        }
    }
    if deleted > 0 {
        disk.sync_dir(directory)?;
    }
    Ok(deleted)
}

/// The last entry named by an intact header. Unreadable ones are ignored.
fn last_entry_in_headers<F: DiskFile>(file: &F) -> Result<LogIndex, DiskError> {
    let length = file.length()?;
    let mut offset = 0_u64;
    let mut last = LogIndex::default();
    let mut sector = [0; SECTOR];
    while offset.saturating_add(BLOCK_BYTES) <= length {
        match file.read_at(offset, &mut sector) {
            Err(error) if error.operation == Operation::Read => {}
            read => {
                read?;
                let header = BatchHeader::read(&sector).filter(|header| header.entry_count() > 0);
                last = last.max(header.map_or(LogIndex::default(), |header| header.last));
            }
        }
        offset = offset.saturating_add(BLOCK_BYTES);
    }
    Ok(last)
}
