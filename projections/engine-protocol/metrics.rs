//! The measurements from which a host makes the history of its servers, and its busiest processes.

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::Process;

/// What a server has used so far. The counters restart with each run. For a stopped server, only
/// the disk usage is known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// The CPU time of all the server's processes.
    pub cpu_micros: Option<u64>,
    /// The current memory use.
    pub memory_bytes: Option<u64>,
    /// The data in the volume at the last count, which may be hours old.
    pub disk_bytes: Option<u64>,
    /// The volume at that count, as [`crate::EngineRequest::MeasureVolume`] gives it.
    #[serde(default)]
    pub volume_bytes: Option<u64>,
    /// The bytes received on all NICs.
    pub received_bytes: Option<u64>,
    /// The bytes sent on all NICs.
    pub sent_bytes: Option<u64>,
}

/// The five busiest processes of the whole machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BusiestProcesses {
    /// Each process, with its PID on the host and the server that it belongs to.
    pub processes: Vec<(Process, Option<ServerId>)>,
    /// The age of the list in milliseconds, if a new one has missed its deadline.
    pub stale_millis: Option<u64>,
}
