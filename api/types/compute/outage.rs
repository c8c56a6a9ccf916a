//! The times in which servers did not serve.

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::cluster::HostName;

words! {
    /// What began an outage. unknown: its host was not heard, and no other host saw the server.
    OutageCause {
        HostDown = "host_down",
        PoolFailed = "pool_failed",
        Network = "network",
        Crash = "crash",
        Silent = "silent",
        SiteTakeover = "site_takeover",
        Move = "move",
        Takeover = "takeover",
        Restart = "restart",
        Rollback = "rollback",
        Stopped = "stopped",
        Unknown = "unknown",
    }
}

/// A time in which a server did not serve, or was not seen.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Outage {
    /// The server's name at that time.
    pub server: String,
    pub server_id: String,
    pub customer: String,
    /// Its host at the beginning.
    pub host: HostName,
    pub from: Time,
    /// When the server answered again; null while it lasts.
    pub until: Option<Time>,
    /// Its length, so far.
    pub seconds: u64,
    pub cause: OutageCause,
    /// Whether a person has asked for it.
    pub planned: bool,
    /// The last task that has stopped the server in it, or has taken it over.
    pub task: Option<String>,
    /// The time of the data with which the server went on; null if no write was lost.
    pub lost_since: Option<Time>,
    /// The span of the writes that were lost.
    pub lost_seconds: Option<u64>,
    /// The calls that were in progress at its beginning; null if that is not known.
    pub calls_cut: Option<u32>,
    /// The phones that the server had before; null if they were not counted.
    pub phones: Option<u32>,
    /// Those of them that are back.
    pub phones_back: Option<u32>,
    /// Those of them that should have been heard by now. The others have had no reason to send.
    pub phones_missing: Option<u32>,
}
