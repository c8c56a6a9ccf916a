//! Sums over servers: of a customer, of a host, and of the cluster.

use serde::{Deserialize, Serialize};

use super::{AlertReadiness, GapKind, Pool, SafetyDefaults};
use crate::cluster::HostName;

/// How some servers are, in one line.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Health {
    /// That of the worst server. It is stopped if all are, and empty without a server.
    pub state: HealthState,
    /// The sum of running, down and stopped.
    pub servers: usize,
    /// They run, or are starting or moving.
    pub running: usize,
    /// They should run and do not serve, or their host does not answer.
    pub down: usize,
    /// Those of the running ones whose service is checked, and answers.
    pub answering: usize,
    /// Those of the running ones at which registrations or calls fail.
    pub failing: usize,
    pub stopped: usize,
    /// The registered phones that are known, at the running servers.
    pub phones: u64,
    /// The calls in progress that are known.
    pub calls: u64,
    /// The servers that should run, and whose phones are not all known.
    pub unknown: usize,
    /// The accounts that cannot register.
    pub failing_accounts: u64,
    /// The calls of the last hour that have failed.
    pub failed_calls: u64,
    /// The calls of the last hour that sounded bad.
    pub bad_calls: u64,
    /// The calls that ended in the last hour.
    pub recent_calls: u64,
    /// The servers of which no other host and no site has the data.
    pub no_copy: usize,
    /// The servers without a backup, but for those that are always left out.
    pub no_backup: usize,
    /// The servers that should run, and would not be back by themselves after their host's death.
    pub not_failing_over: usize,
    /// Whether all would fail over, and no copy or backup is missing or late.
    pub safe: bool,
    /// The recorded warnings and critical alerts about them, and the critical ones that affect
    /// them.
    pub alerts: usize,
}

/// Whether phones work, servers would survive, backups are good, and alerts reach somebody.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Overview {
    pub answers: OverviewAnswers,
    pub health: Health,
    pub customers: usize,
    /// The customers with a server that is down.
    pub customers_down: usize,
    pub hosts: Vec<HostOutlook>,
    /// Whether no gap is about the death of a host.
    pub survives: bool,
    pub backups: BackupCounts,
    pub alerts: AlertReadiness,
    pub gaps: Vec<GapCount>,
    pub defaults: SafetyDefaults,
}

/// What would happen if a host died now, in numbers of servers. /readiness has their names.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostOutlook {
    pub id: String,
    pub name: String,
    /// Whether the other hosts could still decide.
    pub keeps_majority: bool,
    pub fail_over: usize,
    #[serde(rename = "need_a_person")]
    pub require_person: usize,
    pub no_copy: usize,
    pub switched_off: usize,
    /// The age of the oldest among the copies from which its servers would start.
    pub loss_seconds: Option<u64>,
}

/// The backups, in numbers of servers. /readiness has their names.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BackupCounts {
    pub ok: bool,
    pub fresh: usize,
    pub late: usize,
    pub no_backup: usize,
    pub outside: usize,
    /// One of their backups was restored and booted.
    pub proven: usize,
}

/// A gap, and the number of servers that it concerns.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct GapCount {
    pub kind: GapKind,
    pub servers: usize,
}

/// What a host carries, and how much room it has. A figure is null where it is unknown.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostUsage {
    pub host: HostName,
    pub active: bool,
    pub draining: bool,
    pub health: Health,
    pub processors: Option<u32>,
    /// Over the last minute. 100 is all processors.
    pub cpu_percent: Option<f64>,
    pub memory_bytes: Option<u64>,
    /// The memory that is not available to new programs.
    pub memory_used_bytes: Option<u64>,
    /// The memory of the host's servers, running or not.
    pub booked_memory_bytes: u64,
    /// The memory that the host's servers may have together.
    pub bookable_memory_bytes: Option<u64>,
    pub pools: Vec<Pool>,
    pub if_it_dies: HostOutlook,
}

words! {
    /// How some servers are, the worst first.
    HealthState { Down = "down", Failing = "failing", Ok = "ok", Stopped = "stopped", Empty = "empty" }
}

words! {
    /// yes needs evidence; without it the answer is unknown. nothing: there is nothing to judge.
    OverviewAnswer { Yes = "yes", No = "no", NotAll = "not_all", NotYet = "not_yet", Unknown = "unknown", Nothing = "nothing" }
}

/// The host's answers to the four questions of the overview.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OverviewAnswers {
    /// Do the phones work?
    pub phones: OverviewAnswer,
    /// Would all servers survive the death of each host?
    pub hosts: OverviewAnswer,
    /// Are the backups good?
    pub backups: OverviewAnswer,
    /// Do alerts reach somebody?
    pub alerts: OverviewAnswer,
}
