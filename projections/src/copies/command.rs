//! The values in the commands about schedules and defaults.

use log_format::event::{
    BackupTarget, FailoverMode, FailoverPolicy, ReplicationInterval, Schedule,
};
use serde::{Deserialize, Serialize};

/// A schedule to be added or changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleDefinition {
    pub schedule: Schedule,
    /// Whether the schedule is added rather than changed.
    pub is_new: bool,
    /// Whether all runs until the schedule's start time are skipped.
    pub awaits_start_time: bool,
    /// The failover settings of a replication job; `None`: they stay as they are.
    pub failover: Option<FailoverPolicy>,
}

/// New defaults of the cluster. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DefaultsChange {
    /// How often servers are copied to another host.
    pub copy_every: Option<ReplicationInterval>,
    /// Whether a server is taken over automatically when its host is down.
    pub failover: Option<FailoverMode>,
    /// Where servers are backed up.
    pub backup: Option<BackupTarget>,
    /// How often the servers' backups get a restore test.
    #[serde(rename = "prove_every")]
    pub restore_test_every: Option<ReplicationInterval>,
}
