//! The data that was erased from the log, and that every state must therefore forget.

use std::collections::{BTreeMap, BTreeSet};

use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The extent of erased attack data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// The last entry whose attack data is erased.
    pub(crate) last: LogIndex,
    /// The latest possible time of the erased entries.
    pub(crate) until: Timestamp,
}

impl Erasure {
    /// An erasure of all attack data.
    pub(crate) const ALL: Self = Self {
        last: LogIndex::new(u64::MAX),
        until: Timestamp::MAX,
    };

    pub const fn last(self) -> LogIndex {
        self.last
    }
}

/// The data that has been erased by now, and that an older state must therefore not show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forgotten {
    /// The last erasure of attack data.
    pub erasure: Option<Erasure>,
    /// Whether the routine events that earlier versions wrote expire too.
    pub covers_old_events: bool,
    /// The only customers whose contacts are kept, each with the time at which it was added.
    pub(crate) customers: BTreeMap<String, Timestamp>,
    /// The removal times of the customers that can still be restored. Their contacts are kept too.
    pub(crate) kept: BTreeSet<Timestamp>,
}

impl Forgotten {
    /// The last entry whose attack data is erased.
    pub fn upto(&self) -> LogIndex {
        self.erasure.map(Erasure::last).unwrap_or_default()
    }
}
