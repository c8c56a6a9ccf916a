//! Telephone systems and their names.

use serde::{Deserialize, Serialize};

use crate::Time;
use crate::compute::Service;

/// A named telephone system.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Endpoint {
    /// Its address, or a network with its prefix length.
    pub network: String,
    /// The name that people see.
    pub name: String,
    /// Its customer; may be empty.
    pub customer: String,
    /// Who named it last.
    pub by: String,
    /// When it was first named. RFC 3339 in UTC.
    pub since: Time,
    /// The entry that named it last.
    pub log_index: u64,
    /// Null for the past, and for a virtual server, which shows its own.
    pub service: Option<Service>,
}

/// The name of a telephone system.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutEndpoint {
    /// The name that people see.
    #[cfg_attr(feature = "schemas", schemars(length(min = 1, max = 100)))]
    pub name: String,
    /// Its customer; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[cfg_attr(feature = "schemas", schemars(length(max = 100)))]
    pub customer: String,
}

/// One of the cluster's virtual servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OwnServer {
    /// Its name.
    pub name: String,
    /// Its address.
    pub address: String,
}
