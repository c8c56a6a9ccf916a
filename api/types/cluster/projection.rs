//! Projections and their rebuilds.

use serde::{Deserialize, Serialize};

words! {
    RebuildOutcome { Equal = "equal", Differed = "differed", Failed = "failed" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Projection {
    /// decisions: the state that rules use; views: what the API shows.
    pub name: String,
    /// The version of the projection's code and state.
    pub version: u32,
    /// The last entry that it has applied; entries without events do not count.
    pub applied: u64,
    /// Entries that the cluster has committed and this host has not applied.
    pub lag: u64,
    /// Equal on all hosts at the same applied index.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{64}$")))]
    pub state_hash: String,
    /// The last entry of its last checkpoint; null: a restart reads the whole log.
    pub checkpoint: Option<u64>,
    pub rebuild: Option<Rebuild>,
    pub last_rebuild: Option<RebuildEnded>,
    /// The entry at which it last differed from the log, since the host's start.
    pub diverged_at: Option<u64>,
}

/// A running rebuild.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Rebuild {
    /// The number of the rebuild since the host's start.
    pub number: u64,
    /// The last entry that it has read.
    pub folded: u64,
}

/// A finished rebuild.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RebuildEnded {
    /// The number of the rebuild since the host's start.
    pub number: u64,
    /// equal: the old state was right; differed: it was wrong and was replaced; failed: the old
    /// state stays.
    pub outcome: RebuildOutcome,
    /// The entry at which it replaced the old state; null if it failed.
    pub index: Option<u64>,
    /// Why it failed; empty otherwise.
    pub detail: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Rebuilding {
    /// The running rebuild; last_rebuild has this number once it is finished.
    pub number: u64,
}
