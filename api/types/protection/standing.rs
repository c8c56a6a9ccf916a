//! The standing of sources at telephone systems.

use serde::{Deserialize, Serialize};

use crate::Time;

/// A source's standing at one telephone system, or the removal of its standing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Standing {
    /// The address that has the standing.
    pub source: String,
    /// The telephone system; null for a removal, which is about all systems.
    pub system: Option<String>,
    /// The system's name; null: it has none.
    pub system_name: Option<String>,
    /// The system's customer; null: it has none.
    pub customer: Option<String>,
    /// Different accounts that work from the source; 8 means 8 or more.
    #[cfg_attr(feature = "schemas", schemars(range(max = 8)))]
    pub accounts: u8,
    /// A port of the source from which several accounts work.
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "Option<u32>", range(max = 65_535))
    )]
    pub shared_port: Option<u16>,
    /// Whether the system answers the source's calls as those of a trunk.
    pub trunk: bool,
    /// Whether the system registers at the source, calls it or sends it OPTIONS.
    pub partner: bool,
    /// Who removed the standing; null: the row is no removal.
    pub removed_by: Option<String>,
    /// The reason in plain words.
    pub why: String,
    /// A sensor's last report, or the removal. RFC 3339 in UTC.
    pub since: Time,
    /// When the standing ends without a further report, or when the removal ends. RFC 3339 in UTC.
    pub until: Time,
}
