//! The dashboard's figures.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::protection::{Attack, Block, EnforcementMode};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Summary {
    /// Position in the cluster's log.
    pub as_of: u64,
    /// This host's clock. RFC 3339 in UTC.
    pub now: Time,
    /// Whether blocked addresses are dropped, by the cluster's settings.
    pub mode: EnforcementMode,
    pub attacks: AttackTotals,
    pub blocked_now: BlockedNow,
    /// The last sixty minutes, oldest first.
    #[cfg_attr(feature = "schemas", schemars(length(equal = 60)))]
    pub attacks_per_minute: Vec<u64>,
    /// Attacks of the last 24 hours by SIP method or protocol.
    #[cfg_attr(feature = "schemas", schemars(schema_with = "count_of_each_kind"))]
    pub by_type: BTreeMap<String, u64>,
    /// Newest first.
    #[cfg_attr(feature = "schemas", schemars(length(max = Summary::LATEST)))]
    pub latest_blocks: Vec<Block>,
    /// Newest first.
    #[cfg_attr(feature = "schemas", schemars(length(max = Summary::LATEST)))]
    pub latest_attacks: Vec<Attack>,
}

impl Summary {
    /// Rows of each short list.
    pub const LATEST: usize = 8;
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct AttackTotals {
    pub last_hour: u64,
    pub last_24_hours: u64,
    pub total: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct BlockedNow {
    /// Temporary, on all ports.
    pub dynamic: usize,
    /// For minutes, on the SIP ports only.
    pub soft: usize,
    /// Permanent, or until the entry expires.
    pub denied: usize,
    /// On this host alone, until the cluster has decided. null with at.
    pub provisional: Option<u32>,
}

#[cfg(feature = "schemas")]
fn count_of_each_kind(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
    use log_format::event::AttackKind;

    let kinds = AttackKind::ALL.map(AttackKind::name);
    let counts = BTreeMap::from(kinds.map(|kind| (kind, generator.subschema_for::<u64>())));
    schemars::json_schema!({ "type": "object", "properties": counts, "required": kinds })
}
