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

/// A change of how long calls are kept. Fields that are `None` stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionChange {
    /// The customer; `None`: the cluster.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// How many days SIP messages are kept.
    pub message_days: Option<u16>,
    /// How many days call summaries are kept.
    pub summary_days: Option<u16>,
    /// The maximum size of the call records on each host.
    pub size_bytes: Option<u64>,
}
