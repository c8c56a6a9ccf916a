//! What is known of snapshots, of repositories, and of the copies that a server has had.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{DataShare, Integrity, Problem, Repository};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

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

/// The server from which a server was restored, and whether it ever had schedules and copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::decide::compute) struct History {
    /// The id that the server had before any restore.
    pub(in crate::decide::compute) original: ServerId,
    /// The first server that had this one's data, before any restore or import.
    pub(in crate::decide::compute) ancestor: ServerId,
    /// The server from whose backup this one was restored, if this one can replace it.
    pub(in crate::decide::compute) restored_from: Option<ServerId>,
    #[serde(rename = "had_job")]
    pub(in crate::decide::compute) had_schedule: bool,
    pub(in crate::decide::compute) had_replica: bool,
    pub(in crate::decide::compute) had_backup: bool,
}

impl History {
    pub(in crate::decide::compute) const fn new(id: ServerId) -> Self {
        Self {
            original: id,
            ancestor: id,
            restored_from: None,
            had_schedule: false,
            had_replica: false,
            had_backup: false,
        }
    }

    pub(in crate::decide::compute) fn inherit_protection_from(&mut self, predecessor: Self) {
        self.had_schedule |= predecessor.had_schedule;
        self.had_replica |= predecessor.had_replica;
    }
}

/// A deleted server whose backups remain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Deleted {
    /// The server's name when it was deleted.
    pub(in crate::decide::compute) name: String,
    /// The names of the schedules that listed the server, until a restored server replaces it
    /// there.
    #[serde(rename = "jobs")]
    pub(in crate::decide::compute) schedules: Vec<String>,
    pub(in crate::decide::compute) history: History,
    /// Whether a site had taken the server over, and so may still have it.
    pub(in crate::decide::compute) is_at_site: bool,
    /// When the server was deleted; `None`: its backups do not expire.
    #[serde(default)]
    pub(in crate::decide::compute) deleted_at: Option<Timestamp>,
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
    pub(in crate::decide::compute) needs_tidying: bool,
    /// Why the last tidying failed.
    pub problem: Option<Problem>,
    /// When the last tidying began.
    pub tidied_at: Option<Timestamp>,
    /// When the cluster's state was last backed up to this repository.
    pub state_at: Option<Timestamp>,
    /// When the next backup of the cluster's state is due, if this repository keeps it.
    pub(in crate::decide::compute) state_due_at: Option<Timestamp>,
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

/// When a server's backups in one dataset, or a repository, were last tested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename = "Proofs")]
pub struct TestTimes {
    /// Since when there has been something to test.
    pub(in crate::decide::compute) since: Timestamp,
    pub(in crate::decide::compute) tried_at: Option<Timestamp>,
    #[serde(rename = "proven_at")]
    pub passed_at: Option<Timestamp>,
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
    pub(in crate::decide::compute) suspect: Option<DataShare>,
    /// The number of the last share that the daily checks have read.
    pub(in crate::decide::compute) last_share: u8,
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
