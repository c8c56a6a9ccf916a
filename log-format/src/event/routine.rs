//! Routine copies: the replication by jobs that follow the defaults. It needs no tasks as long as
//! nothing goes wrong.
//!
//! A large cluster makes millions, so these events hold little but the ids of many servers, which
//! compress well. Ids of runs and snapshots are derived from them; FORMAT.md says how.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields};
use crate::ids::{HostId, RunId, ServerId};
use crate::time::Timestamp;

/// The jobs that follow the defaults each begin a run, with those of these servers that they copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RoundClaimed {
    /// The value from which the ids of the runs are derived.
    pub round: RunId,
    /// The time on the leader's clock.
    pub at: Timestamp,
    /// The servers that are due.
    #[field(count)]
    pub servers: Vec<ServerId>,
}

/// Servers that wait in the newest run of their job are copied without a task, each to the pool of
/// its newest recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RoutinesBegun {
    /// The time on the leader's clock. The copies hold all that was written before it.
    pub at: Timestamp,
    #[field(count)]
    pub servers: Vec<ServerId>,
}

/// Routine copies have made progress.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct RoutinesAdvanced {
    /// These servers have not changed since their newest recovery points, which therefore count as
    /// up to date.
    #[field(count)]
    pub unchanged: Vec<ServerId>,
    /// These servers may have changed, so their hosts take snapshots and send them.
    #[field(count)]
    pub changed: Vec<ServerId>,
    /// These servers have a new recovery point. The points that it displaces are *spent*, and wait
    /// for removal.
    #[field(count)]
    pub copied: Vec<ServerId>,
    /// The bytes that were sent for each server in `copied`.
    #[field(with = list_bytes)]
    pub bytes: Vec<u32>,
    /// The routine copies of these servers are abandoned. Their runs copy them with tasks instead.
    #[field(count)]
    pub dropped: Vec<ServerId>,
}

fn list_bytes(bytes: &[u32], out: &mut Fields) {
    out.word("bytes", bytes.iter().copied().map(u64::from).sum::<u64>());
}

/// A host has removed snapshots that routine copies had displaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SpentPointsRemoved {
    pub host: HostId,
    /// For each of these servers, the host has removed the spent snapshot that is first by pool and
    /// id.
    #[field(count)]
    pub servers: Vec<ServerId>,
}
