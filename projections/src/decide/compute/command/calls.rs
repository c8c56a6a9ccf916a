//! Commands about the records of calls.

use ipnet::IpNet;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// A telephone system whose calls are recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordedSystem {
    Server(ServerId),
    /// A named telephone system.
    Named(IpNet),
}

/// A change of how long calls are kept. What is `None` stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionChange {
    /// The customer; `None`: the cluster.
    pub customer: Option<String>,
    /// The days for SIP messages.
    pub message_days: Option<u16>,
    /// The days for the summaries of calls.
    pub summary_days: Option<u16>,
    /// The maximum size of the call records on each host.
    pub size_bytes: Option<u64>,
}
