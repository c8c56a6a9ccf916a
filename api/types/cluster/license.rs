//! The cluster's licence.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    LicenseState { Valid = "valid", Expiring = "expiring", Grace = "grace", Expired = "expired" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Licensing {
    /// Without one, the cluster has no limit.
    pub license: Option<License>,
    /// The hosts that count against the limit.
    pub hosts: usize,
}

/// The licence in force.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct License {
    /// Eight hexadecimal digits.
    pub key: String,
    pub customer: String,
    /// The first 16 hexadecimal digits of the public key that signed it.
    pub authority: String,
    pub host_limit: u32,
    /// expiring: it ends within 30 days; grace: it has ended, and hosts may still join; expired: no
    /// host may join. Protection goes on in every state.
    pub state: LicenseState,
    pub issued_at: Time,
    pub expires_at: Time,
    /// From then on no host may join.
    pub grace_until: Time,
    pub applied_at: Time,
    pub by: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutLicense {
    /// The text of the licence file.
    pub file: String,
    /// The key that the file must have.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9A-Fa-f]{8}$")))]
    pub key: Option<String>,
    /// Apply it even if it was issued before the licence in force.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FetchLicense {
    /// Without one, that of the licence in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9A-Fa-f]{8}$")))]
    pub key: Option<String>,
    /// Apply it even if it was issued before the licence in force.
    #[serde(default)]
    pub force: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LicenseApplied {
    #[serde(flatten)]
    pub licensing: Licensing,
    /// False if this licence was in force already.
    pub changed: bool,
    /// The name of the host that answers.
    pub host: String,
    /// The names of the hosts that load it now; the others do when they are back.
    pub active_hosts: Vec<String>,
    pub log_index: u64,
}
