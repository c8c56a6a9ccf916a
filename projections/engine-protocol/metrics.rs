//! The measurements from which a host makes the history of its servers, and its busiest processes.

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::Process;

/// What a server has used so far. The counters begin again with each run. A server that does not
/// run has only its disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// The processor time of all its processes.
    pub cpu_micros: Option<u64>,
    /// The memory that it uses now.
    pub memory_bytes: Option<u64>,
    /// The data in its volume at the last count, which may be hours ago.
    pub disk_bytes: Option<u64>,
    /// The volume at that count, as [`crate::EngineRequest::MeasureVolume`] gives it.
    #[serde(default)]
    pub volume_bytes: Option<u64>,
    /// What its NICs have received.
    pub received_bytes: Option<u64>,
    /// What its NICs have sent.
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
