//! The lists of servers and of customers, with the number of rows that each of their filters
//! leaves.

use serde::{Deserialize, Serialize};

use super::{Customer, Server};
use crate::Time;

/// One page of servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsList", default)]
pub struct ServerList {
    pub items: Vec<Server>,
    /// Rows on all pages.
    pub total: usize,
    /// The log index at which this is true.
    pub as_of: u64,
    /// This host's clock, for counting down. RFC 3339 in UTC.
    pub now: Time,
    pub counts: ServerCounts,
}

/// How many servers each value of `only` leaves of those that match the other parameters.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ServerCounts {
    pub all: usize,
    pub trouble: usize,
    pub down: usize,
    pub no_copy: usize,
    pub no_backup: usize,
    pub stopped: usize,
}

/// One page of partitions.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionList", default)]
pub struct CustomerList {
    pub items: Vec<Customer>,
    /// Rows on all pages.
    pub total: usize,
    /// The log index at which this is true.
    pub as_of: u64,
    /// This host's clock, for counting down. RFC 3339 in UTC.
    pub now: Time,
    /// Null while the rows have no health.
    pub counts: Option<CustomerCounts>,
}

/// How many partitions each value of `only` leaves of those that match the other parameters.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PartitionCounts", default)]
pub struct CustomerCounts {
    pub all: usize,
    pub trouble: usize,
    #[serde(rename = "unsafe")]
    pub not_safe: usize,
}

words! {
    /// What is wrong with a server, the worst first.
    ServerTrouble {
        Down = "down",
        Failing = "failing",
        Alert = "alert",
        BadCalls = "bad_calls",
        NoCopy = "no_copy",
        LateCopy = "late_copy",
        NoBackup = "no_backup",
        LateBackup = "late_backup",
    }
}
