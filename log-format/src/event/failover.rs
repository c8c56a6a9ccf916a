//! Events about what happens to the servers of a host that fails, or that is emptied for
//! maintenance.

use serde::{Deserialize, Serialize};

use super::ListFields;
use super::named::named;
use crate::ids::{HostId, TaskId};

named! {
    /// How the servers of a replication job are taken over when their host is silent.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum FailoverMode {
        /// A user starts the takeover, which waits until the server's lease has ended.
        #[default]
        Manual = "manual",
        /// The cluster starts the takeover.
        Automatic = "automatic",
        /// The server runs without a lease, so a user has to force the takeover.
        Forced = "forced",
    }
}

/// The failover settings of a replication job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct FailoverPolicy {
    /// Who starts a takeover.
    #[field(name = "failover")]
    pub mode: FailoverMode,
    /// The age of a recovery point above which a takeover must be started manually; `None`: the
    /// limit follows from the job's interval.
    #[field(list)]
    pub max_age_seconds: Option<u32>,
}

/// The failover settings of a replication job changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FailoverSet {
    pub schedule: String,
    pub policy: FailoverPolicy,
}

/// A task waits for a moment without a call until a deadline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TaskDeadlineSet {
    #[serde(rename = "job")]
    #[field(name = "job")]
    pub task: TaskId,
    /// The seconds from this event until the deadline.
    pub seconds: u32,
}

/// A host is to be emptied of its servers, or to get them back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct DrainSet {
    pub host: HostId,
    /// Whether the host is being emptied, and accepts no new servers.
    #[field(name = "draining")]
    pub is_draining: bool,
    /// The seconds from this event until the servers move even if they have calls.
    pub deadline_seconds: u32,
}
