//! Why a user may do something, or may not.

use serde::{Deserialize, Serialize};

words! {
    AccessCondition {
        Status = "status",
        Customer = "partition",
        Role = "role",
        Token = "token",
    }
}

words! {
    AccessCode {
        UserActive = "user_active",
        UserSuspended = "user_suspended",
        CustomerSuspended = "partition_suspended",
        SecondFactorMissing = "second_factor_missing",
        OnlyInSystem = "only_in_system",
        InCustomer = "in_partition",
        NotInCustomer = "not_in_partition",
        RoleHas = "role_has",
        RoleLacks = "role_lacks",
        TokenExpired = "token_expired",
        TokenReadOnly = "token_read_only",
        TokenForOtherCustomers = "token_for_other_partitions",
        TokenAllows = "token_allows",
        TokenNetwork = "token_network",
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AccessExplained {
    pub allowed: bool,
    pub steps: Vec<AccessStep>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AccessStep {
    pub step: AccessCondition,
    pub passed: bool,
    pub sentence: String,
    /// What the sentence says, for programs.
    pub code: AccessCode,
    pub values: AccessValues,
}

/// What the sentence of a step may name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AccessValues {
    /// The user's e-mail address.
    pub user: String,
    /// The name of the user's role.
    pub role: String,
    /// The privilege that was asked for.
    pub action: String,
    /// The partition that was asked for.
    #[serde(rename = "partition")]
    pub customer: String,
    /// The id of the token that was asked for.
    pub token: Option<String>,
    /// token_network: one of the networks from which the token works.
    pub network: Option<String>,
}
