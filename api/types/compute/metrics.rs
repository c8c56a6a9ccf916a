//! Measurements: the history of a server, and the load of a host.

use serde::{Deserialize, Serialize};

use super::ServerName;
use crate::Time;

/// The history of a virtual server, or of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsHistory", default)]
pub struct ServerHistory {
    pub step_seconds: u32,
    /// The oldest first. Steps in which nothing was measured are left out.
    pub items: Vec<ServerFigures>,
    /// False if the server's host does not answer, or is of a version without a history.
    pub complete: bool,
}

/// What a server used and served in one minute or hour. A figure is null where it is unknown.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsFigures", default)]
pub struct ServerFigures {
    /// The beginning of the minute or hour.
    pub at: Time,
    /// 100 is one processor; in a host's history, all of them.
    pub cpu_percent: Option<f64>,
    pub memory_bytes: Option<u64>,
    /// The data in its volume.
    pub disk_bytes: Option<u64>,
    pub received_bits_per_second: Option<u64>,
    pub sent_bits_per_second: Option<u64>,
    /// The registered phones.
    pub phones: Option<u64>,
    /// The calls in progress at the end of a minute; for an hour, the most of its minutes.
    pub calls: Option<u64>,
}

/// What a host's machine is doing. A figure is null where it is unknown.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostLoad {
    pub processors: Option<u32>,
    /// 100 is all processors.
    pub cpu_percent: Option<f64>,
    /// Over 1, 5 and 15 minutes.
    pub load_average: Option<[f64; 3]>,
    pub memory_bytes: Option<u64>,
    /// The memory that is not available to new programs.
    pub memory_used_bytes: Option<u64>,
    /// The five busiest. Empty if they are unknown, as on a host without an engine service.
    pub processes: Vec<HostProcess>,
    /// When the oldest of these figures were sampled. Set only if no new sample came in time.
    pub stale_since: Option<Time>,
}

/// One of the busiest processes of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostProcess {
    /// Its PID on the host.
    pub id: u32,
    /// The process chooses its name.
    pub name: String,
    /// 100 is one processor.
    pub cpu_percent: f64,
    pub memory_bytes: u64,
    /// Null for a process of the host itself.
    pub server: Option<ServerName>,
}

/// The resolution of a history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HistoryStep {
    /// One sample a minute, for a day.
    #[default]
    Minute,
    /// One sample an hour, for 90 days.
    Hour,
}

impl HistoryStep {
    /// The length of one step.
    pub const fn seconds(self) -> u32 {
        match self {
            Self::Minute => 60,
            Self::Hour => 3_600,
        }
    }
}
