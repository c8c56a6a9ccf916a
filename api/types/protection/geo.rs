//! The country database.

use serde::{Deserialize, Serialize};

use crate::Time;

/// The country database, and the publisher of its data.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Geo {
    /// The cluster's choice; null: each host uses the database that it was installed with.
    pub database: Option<GeoDatabase>,
    pub attribution: Attribution,
}

/// The publisher of the data.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct Attribution {
    /// Show it wherever countries are shown.
    pub text: String,
    #[cfg_attr(feature = "schemas", schemars(url))]
    pub url: String,
}

/// The selected database.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct GeoDatabase {
    /// SHA-256 of the file.
    pub digest: String,
    /// Bytes of the file.
    pub size: u64,
    /// When its publisher built it.
    pub built_at: Time,
    /// Who selected it.
    pub by: String,
}

/// The answer to selecting a database.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct GeoChosen {
    pub database: GeoDatabase,
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}
