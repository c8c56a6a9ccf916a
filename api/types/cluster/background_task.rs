//! Background tasks.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    RunsOn { EveryHost = "every_host", Leader = "leader" }
}

words! {
    BackgroundTaskActivity { Running = "running", Waiting = "waiting", Standby = "standby" }
}

/// A background task of this host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "Task", default)]
pub struct BackgroundTaskStatus {
    /// The task, for example webhook.
    pub name: String,
    /// Where the task runs.
    pub runs_on: RunsOn,
    /// standby: another host leads, and runs this task.
    pub activity: BackgroundTaskActivity,
    /// Finished runs since the host's start.
    pub runs: u64,
    /// When the last run ended. RFC 3339 in UTC.
    pub last_run: Option<Time>,
    /// What went wrong in the last run; null if nothing did.
    pub problem: Option<String>,
    /// What long work remains, such as the old chapters that a new host fetches; null if none does.
    pub progress: Option<String>,
}
