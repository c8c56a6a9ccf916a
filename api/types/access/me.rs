//! The caller's own account: rights, password and second factor.

use serde::{Deserialize, Serialize};

use super::{Privilege, User};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Me {
    /// The name in the log.
    pub name: String,
    pub user: Option<User>,
    /// What the caller can use: role, partitions and token together.
    pub privileges: Vec<Privilege>,
    /// The partitions that the caller reaches.
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    #[serde(rename = "all_partitions")]
    pub all_customers: bool,
    /// The privileges of protection that the caller has for the systems of these partitions.
    #[serde(rename = "partition_privileges")]
    pub customer_privileges: Vec<Privilege>,
    /// The role needs one; until then only /me and /session work.
    pub must_set_up_second_factor: bool,
    pub recovery_codes_left: usize,
    /// Whether the cluster has an active user with the role administrator.
    pub has_administrator: bool,
}

impl Me {
    pub fn has(&self, privilege: log_format::event::Privilege) -> bool {
        self.privileges.contains(&privilege.into())
    }
}

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutPassword {
    /// The password until now.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub current: String,
    /// 12 to 256 characters.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: String,
}

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PostPassword {
    /// The link's secret: the text behind #.
    pub link: String,
    /// 12 to 256 characters.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: String,
    /// The authenticator's six digits, or a recovery code. Needed after second_factor_required.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PasswordChosen {
    /// The address to sign in with.
    pub email: String,
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TotpOffer {
    /// The seed in base 32.
    pub secret: String,
    /// otpauth://, for a QR code. Its label has the e-mail address.
    pub uri: String,
}

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutTotp {
    /// The user's password.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: String,
    /// From POST /me/totp.
    pub secret: String,
    /// The authenticator's six digits.
    pub code: String,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RecoveryCodes {
    /// Shown once; each works once.
    pub recovery_codes: Vec<String>,
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostTotpRemoval {
    /// The user's password.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: String,
}
