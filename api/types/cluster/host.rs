//! Hosts and the cluster.

use serde::{Deserialize, Serialize};

use crate::Time;

/// A host's id and name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostName {
    /// Its id.
    pub id: String,
    /// Its name; empty if it is no longer known.
    pub name: String,
}

/// How far the host that answers is behind the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Behind {
    /// Committed entries that this host has not applied; null: it hears no leader.
    pub entries: Option<u64>,
    /// Milliseconds since it last heard a leader.
    pub staleness_ms: u64,
}

/// An order at this host's shell to block nothing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OpenedHere {
    /// When the order was given; null: an older version did not store it. RFC 3339 in UTC.
    pub since: Option<Time>,
    /// The user who gave it, on that machine.
    pub by: String,
    pub note: String,
}
