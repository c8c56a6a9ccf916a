//! Replication jobs, backup jobs and their runs.

use serde::{Deserialize, Serialize};

use super::{FailoverMode, ServerName, Task, TransferRate, given_or_null};
use crate::Time;
use crate::cluster::HostName;

/// A replication job or a backup job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Schedule {
    pub name: String,
    pub kind: ScheduleKind,
    /// With `to_auto`: the host that gets the copies of all its servers, if there is only one.
    pub to: Option<HostName>,
    /// Whether the cluster chooses the host for each server.
    pub to_auto: bool,
    /// Whether its cycle, failover and dataset are the cluster's defaults, and it copies the
    /// servers that get those.
    pub follows_defaults: bool,
    /// Whether the cluster has made it for its defaults. It cannot be removed, and its cycle,
    /// target, failover and servers cannot be changed.
    pub of_cluster: bool,
    /// The site that a replication job copies to, in place of a host.
    pub to_site: Option<String>,
    pub keep: Option<u16>,
    /// How a server is taken over when its host is down: by the cluster, by a person, or by a
    /// person with force, since it runs without a lease. Null for a backup job, and for a job
    /// to a site.
    pub failover: Option<FailoverMode>,
    /// The age of a recovery point above which a failover needs a person, if one is set.
    pub max_age_seconds: Option<u32>,
    /// The age that applies: the set one, or else two cycles and an hour. Null if `failover` is.
    pub effective_max_age_seconds: Option<u64>,
    pub dataset: Option<String>,
    pub selection: SelectionKind,
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    #[serde(rename = "vps")]
    pub servers: Vec<ServerName>,
    pub enabled: bool,
    pub every_minutes: u16,
    /// The time of day of the job's first run, as HH:MM. Set only for intervals of two hours or
    /// more.
    pub at: Option<String>,
    pub time_zone: String,
    pub limit_mbps: Option<u32>,
    pub next_run_at: Option<Time>,
    /// The runs due in the next 24 hours. Empty if the job's interval is under 30 minutes.
    pub next_24_hours: Vec<Slot>,
    pub usual_duration_ms: Option<u64>,
    pub slow_link: bool,
    /// Whether the last two runs were skipped because an earlier run had not finished.
    pub cycle_too_short: bool,
    /// Whether the job has no server to copy.
    pub without_servers: bool,
    pub last_run: Option<Run>,
    /// The names of the servers that it leaves out, since a site runs them.
    pub at_site: Vec<String>,
}

/// A time at which a job will run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Slot {
    pub at: Time,
    /// The names of other jobs that are expected to run at the same time.
    pub overlaps: Vec<String>,
}

/// One run of a replication job or a backup job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Run {
    pub id: String,
    pub state: RunState,
    /// The time for which the run was scheduled. Null if the run was started manually.
    pub scheduled_at: Option<Time>,
    pub missed: u32,
    pub skipped_because: Option<SkipReason>,
    pub started_at: Time,
    pub ended_at: Option<Time>,
    pub duration_ms: u64,
    pub bytes: u64,
    pub rate: Option<TransferRate>,
    /// The number of virtual servers that were copied successfully.
    pub completed: usize,
    /// The number of virtual servers whose copy failed.
    pub failed: usize,
    /// The number of virtual servers that still wait to be copied.
    pub waiting: usize,
    /// The number of this run's backups whose test boot is in progress.
    pub checking: usize,
    /// The number of this run's recovery points or backups that failed their first test boot.
    pub failed_checks: usize,
}

/// A run of a job, with the copy task of each server that the caller may see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunWithTasks {
    pub run: Run,
    pub tasks: Vec<Task>,
}

/// The response to a request that starts a run of a job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunStarted {
    pub log_index: u64,
    pub run: Option<String>,
}

/// The measured transfer rate between two hosts, and an estimate for the first full copy.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LinkMeasured {
    pub from: HostName,
    /// For a site: its name, and an empty id.
    pub to: HostName,
    pub to_site: Option<String>,
    pub rate: TransferRate,
    pub first_copy_bytes: Option<u64>,
    pub first_copy_seconds: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostLinkMeasure {
    /// The host that would keep the copies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The site that would keep them, in place of a host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to_site: Option<String>,
    #[serde(rename = "vps", skip_serializing_if = "Option::is_none")]
    pub servers: Option<Vec<String>>,
    #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
}

// The required members are options too, so that the host can answer their lack with an example.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("required" = ["name", "every_minutes"])))]
#[serde(deny_unknown_fields)]
pub struct PostSchedule {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub name: Option<String>,
    /// The host of a replication job, or auto: the cluster chooses one for each server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub to: Option<String>,
    /// The site of a replication job, in place of a host. Such a job has no failover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub to_site: Option<String>,
    /// The dataset of a backup job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub dataset: Option<String>,
    /// Recovery points of each server, 1 to 64; 2 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u16"))]
    pub keep: Option<u16>,
    /// Names or ids; empty: all.
    #[serde(rename = "vps", default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "Vec<String>"))]
    pub servers: Option<Vec<String>>,
    #[serde(rename = "partition", default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub customer: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "bool"))]
    pub enabled: Option<bool>,
    /// 1, 5, 15, 30, 60, 120, 240, 360, 480, 720 or 1440.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u16"))]
    pub every_minutes: Option<u16>,
    /// HH:MM of its first run, for cycles of two hours and more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub at: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub time_zone: Option<String>,
    /// 0: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "u32"))]
    pub limit_mbps: Option<u32>,
    /// For a replication job: who takes a server over when its host is down. A new job has manual.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "FailoverMode"))]
    pub failover: Option<FailoverMode>,
    /// The age of a recovery point above which a failover needs a person, from 60 s to 31 days.
    /// Null: two cycles and an hour.
    #[serde(
        default,
        deserialize_with = "given_or_null",
        skip_serializing_if = "Option::is_none"
    )]
    pub max_age_seconds: Option<Option<u32>>,
}

/// The change of a job. The host refuses a name and a target; members that are left out stay.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PatchSchedule(pub PostSchedule);

#[cfg(feature = "schemas")]
impl schemars::JsonSchema for PatchSchedule {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "PatchSchedule".into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        let mut schema = PostSchedule::json_schema(generator);
        schema.remove("required");
        if let Some(serde_json::Value::Object(members)) = schema.get_mut("properties") {
            members
                .retain(|name, _| !["name", "to", "to_site", "dataset"].contains(&name.as_str()));
        }
        schema
    }
}

words! {
    /// What a job makes: recovery points or backups.
    ScheduleKind { Replication = "replication", Backup = "backup" }
}

words! {
    /// How a job selects its servers.
    SelectionKind { All = "all", Customer = "partition", Listed = "listed" }
}

words! {
    /// Whether a run is at work, or how it has ended.
    RunState {
        Running = "running",
        Completed = "completed",
        CompletedWithErrors = "completed_with_errors",
        Failed = "failed",
        Cancelled = "cancelled",
        Skipped = "skipped",
    }
}

words! {
    /// Why a run was skipped.
    SkipReason { PreviousStillRunning = "previous_still_running", TooLate = "too_late" }
}
