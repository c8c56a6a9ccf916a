//! The messages of the live stream that are not also answers of other routes.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    /// Why a block or an entry of a list has ended.
    EndCause { Expired = "expired", Manual = "manual" }
}

/// The first message of a stream.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hello {
    pub build: String,
    pub as_of: u64,
    pub now: Time,
}

/// The client has missed messages, and must reload its lists.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Resync {
    pub as_of: u64,
}

/// An address is no longer blocked.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Released {
    pub address: String,
    pub cause: EndCause,
    pub by: Option<String>,
    pub log_index: u64,
}

/// An address or network was added to the allowlist.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Allowed {
    pub network: String,
    pub until: Option<Time>,
    pub by: String,
    pub note: String,
    pub log_index: u64,
}

/// An address or network was removed from a list.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Delisted {
    pub list: String,
    pub network: String,
    pub cause: EndCause,
    pub by: Option<String>,
    pub log_index: u64,
}

/// The settings were changed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingsChanged {
    pub by: String,
    pub log_index: u64,
}
