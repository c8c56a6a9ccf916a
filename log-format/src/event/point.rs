//! Events about an existing recovery point or backup: it was lost, measured or test-booted.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, PoolRef, Problem, SnapshotPurpose, Subject};
use crate::ids::{HostId, RecoveryPointId};
use crate::time::Timestamp;

/// A snapshot that the log lists is missing from its pool. It is dropped from the list; no host
/// deletes anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RecoveryPointLost {
    /// The server from which the snapshot was taken.
    pub subject: Subject,
    pub point: RecoveryPointId,
    /// The host and pool that held the snapshot.
    pub place: PoolRef,
    /// Why the snapshot was kept.
    #[serde(rename = "keeper")]
    #[field(name = "kept_as")]
    pub purpose: SnapshotPurpose,
    /// When the snapshot was taken.
    pub taken_at: Timestamp,
}

/// A host has measured the size of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RecoveryPointMeasured {
    pub point: RecoveryPointId,
    /// The snapshot's size in bytes, including data that it shares with other snapshots.
    pub bytes: u64,
}

/// A snapshot has passed or failed its restore test, a boot without a network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RecoveryPointTested {
    /// The server from which the snapshot was taken.
    pub subject: Subject,
    pub point: RecoveryPointId,
    /// The host that holds the snapshot.
    pub host: HostId,
    /// Why the snapshot is kept.
    #[serde(rename = "keeper")]
    #[field(name = "kept_as")]
    pub purpose: SnapshotPurpose,
    /// Why the test failed; `None`: it passed.
    #[field(with = list_problem)]
    pub problem: Option<Problem>,
}

fn list_problem(problem: &Option<Problem>, out: &mut Fields) {
    out.word("passed", problem.is_none());
    if let Some(problem) = problem {
        problem.list_fields(out);
    }
}

/// A user removed a labelled snapshot of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct SnapshotRemoved {
    pub subject: Subject,
    pub point: RecoveryPointId,
    pub label: String,
}
