//! Errors of an open log.

use thiserror::Error;

use super::record::ContentError;
use crate::chapter::ChapterError;
use crate::disk::DiskError;
use crate::entry::LogPosition;
use crate::ids::{BatchNumber, LogIndex};

/// A batch was not appended.
#[derive(Debug, Error)]
pub enum AppendError {
    /// The disk failed, so its contents are unknown: the process must end, and recovery checks the
    /// log.
    #[error("append to the log")]
    Disk {
        #[source]
        source: DiskError,
    },
    /// An earlier append failed; the log accepts no more writes.
    #[error("append to the log after an earlier failure")]
    Poisoned,
    /// The batch is too large. Nothing was written.
    #[error("a batch of {size} bytes, the limit is {limit}")]
    TooLarge { size: usize, limit: usize },
    /// The entries do not follow those of the log, or each other. Nothing was written.
    #[error("entries from {first} cannot follow entry {last}, or have gaps")]
    Gap {
        /// The first entry's index.
        first: LogIndex,
        last: LogIndex,
    },
    /// The entries would replace committed ones. Nothing was written.
    #[error("entries from {first} would replace entries up to {commit}, which are committed")]
    Committed {
        /// The first entry's index.
        first: LogIndex,
        commit: LogIndex,
    },
    /// Term or commit index is less than before. Nothing was written.
    #[error("a hard state that goes backwards")]
    Backwards,
    /// The commit index is beyond the last entry. Nothing was written.
    #[error("commit index {commit} is beyond the last entry {last}")]
    CommitBeyond {
        commit: LogIndex,
        /// The last entry's index.
        last: LogIndex,
    },
    /// A snapshot's position and the commit index that comes with it differ. Nothing was written.
    #[error("a snapshot at {position} with commit index {commit}")]
    Snapshot {
        position: LogPosition,
        commit: LogIndex,
    },
    /// The member list is not sorted, or too long. Nothing was written.
    #[error("members that are not sorted, are repeated, or are too many")]
    Members,
}

/// Entries could not be read.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The entries were retired: they are older than the log's first entry.
    #[error("entry {index} was retired from the log, which begins with {first} or later")]
    Compacted {
        /// The entry asked for.
        index: LogIndex,
        /// The first entry that the log still has.
        first: LogIndex,
    },
    /// The entries are not written yet.
    #[error("entry {index} is not in the log, which ends with {last}")]
    Unavailable {
        /// The entry asked for.
        index: LogIndex,
        /// The log's last entry.
        last: LogIndex,
    },
    /// The disk returned other bytes than were written.
    #[error("batch {batch} at byte {offset} was damaged after the log was opened")]
    Damaged {
        batch: BatchNumber,
        /// The batch's offset in its file.
        offset: u64,
    },
    /// The checksum is right, but the contents are invalid.
    #[error("batch {batch} has invalid contents")]
    Content {
        batch: BatchNumber,
        #[source]
        source: ContentError,
    },
    /// The chapter with the entries cannot be read.
    #[error("read entries of a chapter")]
    Chapter {
        #[source]
        source: Box<ChapterError>,
    },
    #[error("read entries of the log")]
    Disk {
        #[source]
        source: DiskError,
    },
}
