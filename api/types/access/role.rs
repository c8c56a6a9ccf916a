//! Roles and their privileges.

use serde::{Deserialize, Serialize};

/// One thing that a role allows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("enum" = privileges())))]
pub struct Privilege(pub String);

impl From<log_format::event::Privilege> for Privilege {
    fn from(privilege: log_format::event::Privilege) -> Self {
        Self(privilege.name().to_owned())
    }
}

#[cfg(feature = "schemas")]
fn privileges() -> Vec<&'static str> {
    log_format::event::Privilege::ALL
        .map(log_format::event::Privilege::name)
        .to_vec()
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Role {
    pub name: String,
    /// Its owner. A role of system can be given in every partition.
    #[serde(rename = "partition")]
    pub customer: String,
    pub privileges: Vec<Privilege>,
    pub needs_second_factor: bool,
    pub built_in: bool,
    /// Whether a user may have it in all partitions at once.
    pub global: bool,
    /// Users that the caller sees with it.
    pub users: usize,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PostRole {
    pub name: String,
    /// Default: system.
    #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    pub privileges: Vec<Privilege>,
    #[serde(default)]
    pub needs_second_factor: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PutRole {
    pub privileges: Vec<Privilege>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needs_second_factor: Option<bool>,
}
