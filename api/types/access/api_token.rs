//! API tokens.

use serde::{Deserialize, Serialize};

use crate::{List, Time};

#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("required" = ["name"]), transform = super::never_null))]
#[serde(default, deny_unknown_fields)]
pub struct PostApiToken {
    /// What it is for.
    pub name: String,
    pub read_only: bool,
    /// Empty: all of the owner's.
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    /// Addresses or networks from which it works. Empty: all.
    pub networks: Vec<String>,
    /// Its life; without it, until it is revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(range(min = 1)))]
    pub seconds: Option<u64>,
}

/// A token, without its secret.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ApiToken {
    pub id: String,
    pub name: String,
    /// The owner's e-mail address.
    pub user: String,
    pub read_only: bool,
    /// Empty: all of the owner's.
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    /// Addresses or networks from which it works. Empty: all.
    pub networks: Vec<String>,
    pub created_at: Time,
    pub expires_at: Option<Time>,
    pub last_used: Option<TokenUse>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TokenUse {
    /// Up to a minute behind.
    pub at: Time,
    pub address: String,
    /// The first word of the User-Agent.
    pub client: String,
}

/// A page of tokens, and how many one user may have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ApiTokenList {
    #[serde(flatten)]
    pub list: List<ApiToken>,
    /// Active tokens that one user may have.
    #[serde(default)]
    pub limit: usize,
}

/// The only answer that has a token's secret.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ApiTokenCreated {
    /// The secret, shown once.
    pub token: String,
    #[serde(flatten)]
    pub shown: ApiToken,
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}
