//! The log: its entries, and the read models at an earlier entry.

use std::sync::Arc;
use std::time::Duration;

use log_format::envelope::Envelope;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::audit::EntryFilter;
use projections::model::ReadModels;
use projections::model::backtest::Backtest;
use projections::protection::SortOrder;
use thiserror::Error;

/// A position in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexOrTime {
    /// After this entry.
    Index(LogIndex),
    /// After everything that was accepted by this time.
    Time(Timestamp),
}

/// Which entries of the log to return.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryQuery {
    /// From this entry on, or from the first that was accepted at this time.
    pub since: Option<IndexOrTime>,
    /// Up to this entry, or to the last that was accepted by this time.
    pub until: Option<IndexOrTime>,
    /// A second upper bound, which must not be in the future.
    pub at: Option<IndexOrTime>,
    pub order: SortOrder,
    /// The maximum number of entries to return.
    pub limit: usize,
    pub filter: EntryFilter,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntriesFound {
    /// In the order of the query.
    pub entries: Vec<(LogIndex, Envelope)>,
    /// The first entry of the next page; `None`: this was the last.
    pub next: Option<LogIndex>,
    /// The last entry of the log.
    pub as_of: LogIndex,
}

/// Finished back-tests.
#[derive(Debug, Clone)]
pub struct Backtested {
    /// In the order of the call.
    pub tests: [Backtest; 2],
    /// When the first entry that they read was accepted.
    pub since: Timestamp,
    /// When the last entry that they read was accepted.
    pub until: Timestamp,
}

/// The read models at an earlier entry.
#[derive(Debug, Clone)]
pub struct Past {
    pub views: Arc<ReadModels>,
    /// The last entry that the read models contain.
    pub index: LogIndex,
    /// The time that counts as "now" when the read models are shown.
    pub now: Timestamp,
}

/// Why the past cannot be shown.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PastError {
    /// The log has not reached the requested position yet.
    #[error("not reached: this host has applied entry {last}, and it is {now}")]
    Ahead {
        /// The last entry that this host has applied.
        last: LogIndex,
        /// This host's clock.
        now: Timestamp,
    },
    /// The requested position is before the log's first command.
    #[error("the first command is entry {index}, accepted at {at}")]
    Before {
        /// The log's first entry with a command.
        index: LogIndex,
        /// When that entry was accepted.
        at: Timestamp,
    },
    /// Events before the requested position have expired, and no saved state replaces them.
    #[error("the nearest moment that can be shown is entry {nearest}")]
    Expired {
        /// The nearest entry whose state is known.
        nearest: LogIndex,
    },
    /// The host is still replaying the log up to the requested position.
    #[error("folded {folded} of {upto} entries")]
    Folding {
        /// The last entry that has been read.
        folded: LogIndex,
        /// The entry that was requested.
        upto: LogIndex,
        /// The estimated remaining time, extrapolated from the time so far.
        left: Duration,
    },
    /// The host is reading the past for too many other requests.
    #[error("busy")]
    Busy,
    /// The log cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

/// A piece of the applied log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tail {
    /// Entries after the index asked for.
    Entries {
        /// In order of their index. Entries without an envelope (a leader's no-op) are left out.
        entries: Vec<(LogIndex, Arc<Envelope>)>,
        /// The last entry that was read: the next `after`.
        upto: LogIndex,
    },
    /// The index is older than the entries that this host has cached, so the client must reload its
    /// lists.
    TooOld,
}
