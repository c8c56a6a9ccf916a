//! What becomes known of a recovery point or a backup after it was made.

use serde::{Deserialize, Serialize};

use super::{Fields, PoolRef, Problem, SnapshotPurpose, Subject};
use crate::ids::{HostId, PointId};
use crate::time::Timestamp;

/// A pool lacks a snapshot that the log names. The log forgets it, and no host deletes anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointLost {
    /// Its virtual server.
    pub subject: Subject,
    /// The snapshot.
    pub point: PointId,
    /// Where it was.
    pub place: PoolRef,
    /// Why it was kept.
    pub keeper: SnapshotPurpose,
    /// When it was taken.
    pub taken_at: Timestamp,
}

impl PointLost {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { subject, point, place, keeper, taken_at } = self;
        subject.list_fields(out);
        out.word("point", point);
        place.list_fields(out);
        out.word("kept_as", keeper.name());
        out.word("taken_at", taken_at);
    }
}

/// A host has counted the data of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointMeasured {
    /// The snapshot.
    pub point: PointId,
    /// All its data, also what it shares with other snapshots.
    pub bytes: u64,
}

impl PointMeasured {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("point", self.point);
        out.word("bytes", self.bytes);
    }
}

/// A snapshot has passed or failed its start in isolation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PointChecked {
    /// Its virtual server.
    pub subject: Subject,
    /// The snapshot.
    pub point: PointId,
    /// The host that has it.
    pub host: HostId,
    /// Why it is kept.
    pub keeper: SnapshotPurpose,
    /// Why it failed; `None`: it passed.
    pub problem: Option<Problem>,
}

impl PointChecked {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let Self { subject, point, host, keeper, problem } = self;
        subject.list_fields(out);
        out.word("point", point);
        out.word("host", host);
        out.word("kept_as", keeper.name());
        out.word("passed", problem.is_none());
        problem.iter().for_each(|problem| problem.list_fields(out));
    }
}
