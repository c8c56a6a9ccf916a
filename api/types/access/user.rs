//! Users.

use serde::{Deserialize, Serialize};

use crate::Time;

words! {
    UserStatus {
        Active = "active",
        Suspended = "suspended",
    }
}

words! {
    SecondFactor {
        Off = "off",
        On = "on",
        Locked = "locked",
    }
}

/// A user, without secrets.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct User {
    pub id: String,
    /// First and last name; may be empty.
    pub name: String,
    pub email: String,
    pub status: UserStatus,
    /// A role's name.
    pub role: String,
    /// Where the role applies. Empty: in all partitions, which only a global role allows. An
    /// administrator always has all.
    #[serde(rename = "partitions")]
    pub customers: Vec<String>,
    pub first_name: String,
    pub last_name: String,
    pub phone: String,
    pub fax: String,
    /// False until an invited user has set one.
    pub has_password: bool,
    /// locked: after 8 wrong codes only a recovery code works.
    pub second_factor: SecondFactor,
    /// Active API tokens.
    pub tokens: usize,
    pub created_at: Time,
    /// The last sign-in.
    pub signed_in_at: Option<Time>,
}

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(extend("required" = ["email", "role"]), transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PostUser {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<UserStatus>,
    /// A role's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Where the role applies. Empty: in all partitions, which only a global role allows. An
    /// administrator always has all.
    #[serde(rename = "partitions", skip_serializing_if = "Option::is_none")]
    pub customers: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fax: Option<String>,
    /// 12 to 256 characters. Without it the answer has a link to set one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: Option<String>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PutUser {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<UserStatus>,
    /// A role's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Where the role applies. Empty: in all partitions, which only a global role allows. An
    /// administrator always has all.
    #[serde(rename = "partitions", skip_serializing_if = "Option::is_none")]
    pub customers: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fax: Option<String>,
    /// Read only to refuse it with advice.
    #[serde(skip_serializing)]
    #[cfg_attr(feature = "schemas", schemars(skip))]
    pub password: Option<String>,
}

impl From<PutUser> for PostUser {
    fn from(form: PutUser) -> Self {
        let PutUser {
            email,
            status,
            role,
            customers,
            first_name,
            last_name,
            phone,
            fax,
            password,
        } = form;
        Self {
            email,
            status,
            role,
            customers,
            first_name,
            last_name,
            phone,
            fax,
            password,
        }
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct UserWritten {
    pub user: User,
    pub link: Option<PasswordLink>,
    /// The entry with the events of the write, which this host has applied.
    pub log_index: u64,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PasswordLink {
    /// Put the console's address in front. It is shown once, and works once.
    pub path: String,
    pub expires_at: Time,
}
