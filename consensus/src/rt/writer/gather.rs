//! Combines queued requests into batches. This is the pure part of the writer, which the simulator
//! also runs.

use log_format::disk::Disk;
use log_format::ids::{HostId, LogIndex};
use log_format::wal::{
    AppendError, Batch, ConfState, Durability, HardState, LogEntry, LogPosition, Wal,
};
use raft::eraftpb::Message;

use crate::core::PersistRequest;

/// The target size of a batch: a good part of what a disk writes in a second, and half of the
/// largest possible batch.
const GATHER_BYTES: usize = 8 << 20;
/// Size of an entry in a batch besides its data, rounded up.
const ENTRY_OVERHEAD: usize = 64;

/// Why the log could not be written.
#[derive(Debug, thiserror::Error)]
pub enum WriterError {
    /// The batch is not durable, or its state is unknown.
    #[error("persist entries up to {upto}")]
    Append {
        /// The last entry of the batch, or the last one before it.
        upto: LogIndex,
        source: AppendError,
    },
    /// The log was not restarted, or its state is unknown.
    #[error("restart the log after {position}")]
    Reset {
        /// The snapshot's last entry.
        position: LogPosition,
        source: AppendError,
    },
    /// Entries that are kept elsewhere could not be removed.
    #[error("retire entries before {below}")]
    Retire {
        /// The first remaining entry.
        below: LogIndex,
        source: AppendError,
    },
}

/// Several requests that are written together.
#[derive(Debug, Default)]
pub struct Gathered {
    number: u64,
    /// The reset of the log, which is done before the other writes.
    reset: Option<(LogPosition, ConfState)>,
    entries: Vec<LogEntry>,
    bytes: usize,
    hard_state: Option<HardState>,
    conf_state: Option<ConfState>,
    must_sync: bool,
    then: Vec<(HostId, Box<Message>)>,
}

impl Gathered {
    /// Whether this request may be added to the batch. A reset starts a batch of its own, so that
    /// requests acknowledged before it are also written before it.
    pub fn can_add(&self, request: &PersistRequest) -> bool {
        self.number == 0 || request.reset.is_none()
    }

    /// Adds the next request.
    pub fn add(&mut self, request: PersistRequest) {
        let PersistRequest {
            number,
            reset,
            entries,
            hard_state,
            conf_state,
            durability,
            then,
        } = request;
        self.reset = reset.or_else(|| self.reset.take());
        self.number = self.number.max(number);
        if let Some(first) = entries.first() {
            self.truncate_from(first.index);
            self.bytes = self
                .bytes
                .saturating_add(entries.iter().map(stored_size).sum());
            self.entries.extend(entries);
        }
        self.hard_state = hard_state.or(self.hard_state);
        self.conf_state = conf_state.or_else(|| self.conf_state.take());
        self.must_sync |= durability == Durability::Sync;
        self.then.extend(then);
    }

    /// Drops the unwritten entries from this index on, because those of a newer leader replace
    /// them.
    fn truncate_from(&mut self, from: LogIndex) {
        #[cfg(bug = "overridden_entries_kept")]
        if log_format::planted::is_on("overridden_entries_kept") {
            return;
        }
        let kept_count = self.entries.partition_point(|entry| entry.index < from);
        self.entries.truncate(kept_count);
    }

    /// Approximate size of the entries in the log.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether no more requests should be added.
    pub fn is_full(&self) -> bool {
        self.bytes >= GATHER_BYTES
    }

    /// The newest hard state among the requests.
    pub fn hard_state(&self) -> Option<HardState> {
        self.hard_state
    }

    /// Makes all requests durable with the newest hard state, which may be that of an earlier
    /// request.
    pub fn write<D: Disk>(
        &self,
        wal: &mut Wal<D>,
        hard_state: HardState,
    ) -> Result<(), WriterError> {
        if let Some((position, members)) = &self.reset {
            let hard_state = HardState {
                commit: position.index,
                ..hard_state
            };
            let position = *position;
            wal.reset(position, members, hard_state)
                .map_err(|source| WriterError::Reset { position, source })?;
        }
        let changed =
            self.hard_state.is_some() || self.conf_state.is_some() || !self.entries.is_empty();
        let durability = if self.must_sync {
            Durability::Sync
        } else {
            Durability::Later
        };
        let max_bytes = (wal.max_batch() / 2).min(GATHER_BYTES);
        let (head, last) = split_last_batch(&self.entries, max_bytes);
        for entries in batches(head, max_bytes) {
            // Only the last batch has the new commit index, so that the log never claims more
            // entries than it holds.
            let commit = wal.durable_hard_state().commit;
            let hard_state = HardState {
                commit,
                ..hard_state
            };
            append(
                wal,
                &Batch {
                    hard_state,
                    entries,
                    conf_state: None,
                    durability: Durability::Sync,
                },
            )?;
        }
        if changed {
            let conf_state = self.conf_state.as_ref();
            append(
                wal,
                &Batch {
                    hard_state,
                    entries: last,
                    conf_state,
                    durability,
                },
            )?;
        }
        Ok(())
    }

    /// The last request's number and the messages that may leave, once all requests are durable.
    pub fn into_released(self) -> (u64, Vec<(HostId, Box<Message>)>) {
        (self.number, self.then)
    }
}

/// Makes a hard state durable without a batch.
pub fn write_hard_state<D: Disk>(
    wal: &mut Wal<D>,
    hard_state: HardState,
) -> Result<(), WriterError> {
    let durability = Durability::Sync;
    append(
        wal,
        &Batch {
            hard_state,
            entries: &[],
            conf_state: None,
            durability,
        },
    )
}

fn append<D: Disk>(wal: &mut Wal<D>, batch: &Batch<'_>) -> Result<(), WriterError> {
    let appended = wal.append(batch).map(drop);
    appended.map_err(|source| WriterError::Append {
        upto: batch
            .entries
            .last()
            .map_or(batch.hard_state.commit, |entry| entry.index),
        source,
    })
}

/// Splits off the entries of the last batch.
fn split_last_batch(entries: &[LogEntry], max_bytes: usize) -> (&[LogEntry], &[LogEntry]) {
    let last = batches(entries, max_bytes).last().map_or(0, <[_]>::len);
    entries
        .split_at_checked(entries.len().saturating_sub(last))
        .unwrap_or((&[], entries))
}

/// The entries in groups of about `max_bytes`, with at least one entry each.
fn batches(entries: &[LogEntry], max_bytes: usize) -> impl Iterator<Item = &[LogEntry]> {
    let mut rest = entries;
    std::iter::from_fn(move || {
        let mut bytes = 0_usize;
        let first_excess = rest.iter().position(|entry| {
            bytes = bytes.saturating_add(stored_size(entry));
            max_bytes < bytes
        });
        let (batch, remaining) =
            rest.split_at_checked(first_excess.unwrap_or(rest.len()).max(1))?;
        rest = remaining;
        Some(batch)
    })
}

fn stored_size(entry: &LogEntry) -> usize {
    entry.data.len().saturating_add(ENTRY_OVERHEAD)
}
