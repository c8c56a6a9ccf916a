//! What is known of snapshots, of repositories, and of the copies that a server has had.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{DataShare, Integrity, Problem, Repository};
use log_format::ids::RecoveryPointId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::inventory::{History, TestTimes};

/// The result of the last restore test of a recovery point or backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Check")]
pub struct RestoreTestResult {
    pub at: Timestamp,
    /// Why the restore test failed; `None`: it passed.
    pub problem: Option<Problem>,
}

/// Further details of a recovery point or backup: its order, size and last check.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "PointFacts")]
pub struct RecoveryPointFacts {
    /// A sequence number that is higher for newer snapshots, even if a clock was wrong.
    pub order: u64,
    /// Whether the server answered SIP when the snapshot was taken.
    pub answered_sip: bool,
    /// The snapshot's size in bytes, once it has been measured.
    pub bytes: Option<u64>,
    #[serde(rename = "check")]
    pub restore_test: Option<RestoreTestResult>,
    /// When a source's recovery point arrived, and the bytes that it counts against the quota.
    pub arrival: Option<(Timestamp, u64)>,
    /// Whether the server's data has been replaced since, so that the snapshot is not an earlier
    /// state of it.
    pub is_outdated: bool,
    /// Whether the snapshot holds data left behind, for example on a former host, that no user has
    /// examined yet.
    pub is_unseen: bool,
    /// Whether the snapshot's settings come from a manifest rather than from this cluster's log.
    pub is_found: bool,
    /// Whether an update has taken the snapshot, so that it expires.
    #[serde(default)]
    pub is_before_update: bool,
    /// Whether the snapshot is kept because its server's disk may have gone back to an earlier
    /// time.
    #[serde(default)]
    pub is_newer_than_disk: bool,
    /// When a source sent a point that does not build on this one, which was its newest until then.
    #[serde(default)]
    pub bypassed_at: Option<Timestamp>,
    /// Whether the server answered on the route that phones use when the snapshot was taken.
    #[serde(default)]
    pub was_reached: bool,
}

/// A deleted server whose backups remain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Deleted {
    /// The server's name when it was deleted.
    pub(crate) name: String,
    /// The names of the schedules that listed the server, until a restored server replaces it
    /// there.
    #[serde(rename = "jobs")]
    pub(super) schedules: Vec<String>,
    pub(crate) history: History,
    /// Whether a site had taken the server over, and so may still have it.
    pub(super) is_at_site: bool,
    /// When the server was deleted; `None`: its backups do not expire.
    #[serde(default)]
    pub(super) deleted_at: Option<Timestamp>,
}

/// A repository, and what the cluster knows of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepositoryState {
    /// The repository's address and secrets.
    pub repository: Repository,
    /// Whether the repository was ever opened. Until then it is created if it does not exist.
    pub is_open: bool,
    /// The backups that are to be removed from the repository, each with the time at which it
    /// expired.
    pub expired: BTreeMap<RecoveryPointId, Timestamp>,
    /// Whether the backups have changed since the repository was last tidied.
    pub(super) needs_tidying: bool,
    /// Why the last tidying failed.
    pub problem: Option<Problem>,
    /// When the last tidying began.
    pub tidied_at: Option<Timestamp>,
    /// When the cluster's state was last backed up to this repository.
    pub state_at: Option<Timestamp>,
    /// When the next backup of the cluster's state is due, if this repository keeps it.
    pub(super) state_due_at: Option<Timestamp>,
    /// Whether an administrator has left the removal of backups to another machine.
    pub never_deletes: bool,
    /// Whether the storage server has refused a removal since the settings were last saved.
    pub refuses_removal: bool,
    pub checks: RepositoryChecks,
    /// The hosts that have mounted the repository's folder from another machine.
    pub mounted_at: Vec<log_format::ids::HostId>,
}

impl RepositoryState {
    /// Whether backups in this repository never expire.
    pub const fn keeps_all(&self) -> bool {
        self.never_deletes || self.refuses_removal
    }

    /// For how long a backup of the cluster's state has been due, if one is.
    pub fn state_overdue(&self, now: Timestamp) -> Option<Duration> {
        self.state_due_at
            .filter(|at| self.repository.keeps_state && *at <= now)
            .map(|at| now.since(at))
    }
}

/// What the checks of a repository have read and found.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RepositoryChecks {
    /// The times of the checks that have read data.
    #[serde(rename = "proofs")]
    pub times: TestTimes,
    /// The share that the running task reads.
    pub reading: Option<DataShare>,
    /// A share that has damaged files, or may have. It is read again until it has none.
    pub(super) suspect: Option<DataShare>,
    /// The number of the last share that the daily checks have read.
    pub(super) last_share: u8,
    /// The result of the last check; `None`: the repository was never checked.
    pub integrity: Option<Integrity>,
}

impl RepositoryChecks {
    pub fn damage(&self) -> Option<&Problem> {
        self.integrity.as_ref()?.problem()
    }
}

impl RepositoryState {
    /// The repository's folder; `None` if it is reached over the network.
    pub fn folder(&self) -> Option<&str> {
        Some(self.repository.location.as_str()).filter(|location| location.starts_with('/'))
    }

    /// Whether data that this host writes to the repository is stored outside the host.
    pub fn is_outside_of(&self, host: log_format::ids::HostId) -> bool {
        self.folder().is_none() || self.mounted_at.contains(&host)
    }
}
