//! Parameters and results of the log.

use std::fmt;
use std::path::PathBuf;

use super::batch::MAX_BATCH;
use crate::entry::{ConfState, LogEntry, LogPosition};
use crate::ids::{BatchNumber, ClusterId, HostId, Incarnation, LogIndex, Term, WalSequence};
use crate::time::Timestamp;

/// The owner of a log. Written into every file; a log with another identity is never opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalIdentity {
    pub cluster: ClusterId,
    pub host: HostId,
    pub incarnation: Incarnation,
}

impl fmt::Display for WalIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            cluster,
            host,
            incarnation,
        } = self;
        write!(
            f,
            "cluster {cluster}, host {host}, incarnation {incarnation}"
        )
    }
}

/// State that a Raft member must keep besides its entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct HardState {
    /// The newest term seen.
    pub term: Term,
    /// The host that this member voted for in that term.
    pub vote: Option<HostId>,
    /// The highest index known to be committed.
    pub commit: LogIndex,
}

/// What one write and one sync make durable together.
#[derive(Debug, Clone, Copy)]
pub struct Batch<'a> {
    /// The newest hard state.
    pub hard_state: HardState,
    /// Entries in order without gaps. The first may replace uncommitted ones from its index on.
    pub entries: &'a [LogEntry],
    /// The members, if they changed since the previous batch.
    pub conf_state: Option<&'a ConfState>,
    pub durability: Durability,
}

/// When a batch must be on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// When [`Wal::append`](super::Wal::append) returns.
    Sync,
    /// With the next batch, if only the commit index moved. That index is learned again after a
    /// crash, and an unsynced batch of its own would break the rule that at most one batch is not
    /// durable. Any other batch is written and synced regardless.
    Later,
}

/// The result of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appended {
    /// The batch is durable under this number.
    Durable(BatchNumber),
    /// Only the commit index moved: the next batch carries it.
    Waiting,
}

/// Sizes of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalOptions {
    /// Bytes of the largest file; a multiple of 4,096. Files begin at [`Self::first_file_bytes`]
    /// and grow to this as the log fills them.
    pub file_bytes: u64,
}

impl WalOptions {
    /// 64 MiB: some minutes of heavy traffic, zeroed in well under a second.
    pub const FILE_BYTES: u64 = 64 << 20;
    /// 8 MiB: little for a host that has nothing to write yet, and room for the largest entries.
    pub const FIRST_FILE_BYTES: u64 = 8 << 20;

    /// Bytes of a new log's files; no file is smaller.
    pub fn first_file_bytes(&self) -> u64 {
        self.file_bytes.min(Self::FIRST_FILE_BYTES)
    }

    /// Bytes of the largest batch: it must fit into any file.
    pub fn max_batch(&self) -> usize {
        let usable_bytes = self.first_file_bytes().saturating_sub(super::BLOCK_BYTES);
        usize::try_from(usable_bytes)
            .unwrap_or(usize::MAX)
            .min(MAX_BATCH)
    }
}

impl Default for WalOptions {
    fn default() -> Self {
        Self {
            file_bytes: Self::FILE_BYTES,
        }
    }
}

/// Identifies a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileStamp {
    /// A random number that every batch of the file repeats, so that stray bytes of another file
    /// are recognised.
    pub nonce: u64,
    /// The creation time, for administrators only.
    pub created_at: Timestamp,
}

/// Returns a stamp for each new file. The caller supplies randomness and time.
pub type Stamps = Box<dyn FnMut() -> FileStamp + Send>;

/// Everything that the log needs from its caller.
pub struct WalSetup {
    /// The log's owner.
    pub identity: WalIdentity,
    pub options: WalOptions,
    /// Supplies the nonce and time for each new file.
    pub stamps: Stamps,
}

/// The state of the log when it was opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovered {
    /// The hard state of the last sound batch.
    pub hard_state: HardState,
    /// The newest members.
    pub conf_state: ConfState,
    /// The position before the first entry that is held.
    pub base: LogPosition,
    /// The position of the last entry; the base if there is none.
    pub last: LogPosition,
    /// How the log ended.
    pub ended: TailEnd,
}

/// A range between or after batches that should be zero but is not: bit rot outside any batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stray {
    pub file: PathBuf,
    pub offset: u64,
    pub length: u64,
}

impl fmt::Display for Stray {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            file,
            offset,
            length,
        } = self;
        write!(
            f,
            "{}: {length} bytes at {offset} must be zero; the disk may be failing",
            file.display()
        )
    }
}

/// How a log ended that could be opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TailEnd {
    /// After a whole batch.
    Clean,
    /// In an unfinished batch that was never acknowledged. Its remains were zeroed.
    Torn {
        file: WalSequence,
        /// Where the batch began.
        offset: u64,
        /// The torn batch's number, which the next batch reuses.
        batch: BatchNumber,
        /// Nonzero bytes that were zeroed.
        zeroed_bytes: u64,
    },
}
