//! Snapshots, recovery points and backups, and warnings about servers that lack them.

use serde::{Deserialize, Serialize};

use super::{EngineKind, ServerName, ServerProblem, is_false};
use crate::Time;
use crate::cluster::HostName;

/// A recovery point or a backup.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Point {
    pub id: String,
    #[serde(rename = "vps")]
    pub server: ServerName,
    #[serde(rename = "vps_exists")]
    pub server_exists: bool,
    /// The id of the original server, if this point's server was restored from a backup; otherwise
    /// the server's own id.
    #[serde(rename = "original_vps_id")]
    pub original_server_id: String,
    pub engine: EngineKind,
    /// Why the snapshot is kept. `base`: the source host needs it for the next incremental copy.
    /// `diverged`: it has the data that the former host wrote after the recovery point of a
    /// takeover. `snapshot`: a user or a rollback has taken it. `sent_to_site`: a site has got
    /// it, and it is the base of the next copy there. `from_site`: a source has sent it.
    pub kind: PointKind,
    /// The name of the replication job or the backup dataset that keeps this point, the label of
    /// a snapshot, or the name of the other cluster.
    pub keeper: Option<String>,
    /// The dataset whose restic repository holds this backup. Its pool only restores it.
    pub repository: Option<String>,
    pub host: HostName,
    pub pool: String,
    pub taken_at: Time,
    pub age_seconds: u64,
    /// Whether the age is unknown: `taken_at` lies in the future, because a host's clock was ahead.
    pub age_unknown: bool,
    /// The size of the snapshot, including data shared with other snapshots. Null if not measured.
    pub size_bytes: Option<u64>,
    /// The result of the last test boot of this snapshot, without a network.
    pub check: Option<PointCheck>,
    /// Whether its server has got other data since, as by a rollback. A failover to it needs a
    /// person.
    pub outdated: bool,
    /// Whether it is data left behind at which nobody has looked, which is an alert.
    pub unseen: bool,
}

/// The result of the last test boot of a recovery point or backup, without a network.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PointCheck {
    pub state: CheckState,
    /// When the last test boot ended.
    pub at: Option<Time>,
    pub problem: Option<ServerProblem>,
}

/// A warning that a server is not fully covered by replication or backups, with the reason.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsExposure", default)]
pub struct ServerExposure {
    pub code: ExposureCode,
    pub detail: String,
}

/// A server's newest backup, and the newest check of any of its backups.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsBackup", default)]
pub struct ServerBackup {
    pub taken_at: Time,
    pub checked_at: Option<Time>,
    pub passed: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostRestore {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Whether to restore the server without a network card.
    #[serde(default, skip_serializing_if = "is_false")]
    pub isolated: bool,
    /// Whether the point's own server gets this data in place of its present data, which is kept as
    /// a snapshot. No new server is made.
    #[serde(default, skip_serializing_if = "is_false")]
    pub replace: bool,
    /// Whether it may use its trunks although its original exists. If not, it begins no SIP with
    /// others than its own phones until `trunks` is set to `on`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub with_trunks: bool,
    /// Whether the server also gets the settings of its manifest that loosen a guard. Only for the
    /// provider.
    #[serde(default, skip_serializing_if = "is_false")]
    pub keep_settings: bool,
    /// The server's partition. Defaults to that of the point; only the provider chooses another.
    #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsSnapshot", deny_unknown_fields)]
pub struct PostServerSnapshot {
    /// The snapshot's name among those of its server: up to 31 of a-z, 0-9 and hyphens.
    pub label: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsRollback", deny_unknown_fields)]
pub struct PostServerRollback {
    /// The label of a snapshot, or the id of a recovery point or a backup of this server.
    pub to: String,
}

words! {
    /// Why a snapshot is kept.
    PointKind {
        Replica = "replica",
        Backup = "backup",
        Base = "base",
        Diverged = "diverged",
        Snapshot = "snapshot",
        SentToSite = "sent_to_site",
        FromSite = "from_site",
        Deleted = "deleted",
    }
}

words! {
    /// The state of a test boot.
    CheckState { Running = "running", Passed = "passed", Failed = "failed" }
}

words! {
    /// Why a server is not fully covered by replication or backups.
    ExposureCode {
        NoJob = "no_job",
        OnTarget = "on_target",
        NoRecoveryPoint = "no_recovery_point",
        Outdated = "outdated",
        NoBackup = "no_backup",
        NoBridge = "no_bridge",
        CheckFailed = "check_failed",
    }
}
