//! Join tokens, authorities and leadership transfers.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    /// The role that a host may take in the cluster.
    HostRole { VoterCapable = "voter-capable", SensorOnly = "sensor-only" }
}

/// An open join token. Hosts never see its secret.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct JoinToken {
    /// 32 hexadecimal digits.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{32}$")))]
    pub id: String,
    /// The role that the host may get.
    pub role: HostRole,
    /// When it expires. RFC 3339 in UTC.
    pub expires: Time,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostJoinToken {
    /// 32 hexadecimal digits.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{32}$")))]
    pub id: String,
    /// 64 hexadecimal digits: the Ed25519 public key of the token's secret.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{64}$")))]
    pub verifier: String,
    /// The role that the host may get.
    pub role: HostRole,
    /// Seconds for which it is valid.
    #[cfg_attr(feature = "schemas", schemars(range(min = 1, max = 900)))]
    pub seconds: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostTransfer {
    /// The id of the next leader.
    pub to: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Transferred {
    /// The id of the new leader.
    pub leader: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Rotated {
    /// Hash of the new authority's key.
    #[cfg_attr(feature = "schemas", schemars(extend("pattern" = "^[0-9a-f]{64}$")))]
    pub authority: String,
}
