//! What the log has erased, and so every state must forget.

use std::collections::{BTreeMap, BTreeSet};

use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The extent of erased attack data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// The last entry.
    pub(crate) last: LogIndex,
    /// The latest possible time of its entries.
    pub(crate) until: Timestamp,
}

impl Erasure {
    /// All attack data that there is.
    pub(crate) const ALL: Self = Self { last: LogIndex::new(u64::MAX), until: Timestamp::MAX };

    /// The last entry.
    pub const fn last(self) -> LogIndex {
        self.last
    }
}

/// What the present has erased, and an older state must not show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forgotten {
    /// The last erasure of attack data.
    pub erasure: Option<Erasure>,
    /// Whether the routine of earlier versions expires too.
    pub covers_old_events: bool,
    /// The only customers whose contacts stay, each with the time at which he was added.
    pub(crate) customers: BTreeMap<String, Timestamp>,
    /// The same for removed customers who can come back, by the time of their removal.
    pub(crate) kept: BTreeSet<Timestamp>,
}

impl Forgotten {
    /// The last entry whose attack data is erased.
    pub fn upto(&self) -> LogIndex {
        self.erasure.map(Erasure::last).unwrap_or_default()
    }
}
