//! Signing in, and the open sessions.

use serde::{Deserialize, Serialize};

use super::Me;
use crate::Time;
use crate::cluster::HostName;

#[derive(Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(transform = super::never_null))]
#[serde(deny_unknown_fields)]
pub struct PostSession {
    /// The user's e-mail address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// The authenticator's six digits, or a recovery code. Needed after second_factor_required.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The user's password. Without email: a one-time password as the host printed it; hyphens,
    /// white space and capitals do not matter.
    #[cfg_attr(feature = "schemas", schemars(extend("format" = "password")))]
    pub password: String,
}

/// Who is signed in, and where.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Session {
    /// The user's name in the log.
    pub name: String,
    /// Every write by cookie must repeat it in x-csrf-token. Null for a bearer token.
    pub csrf_token: Option<String>,
    /// When the session ends even if it is in use. RFC 3339 in UTC.
    pub expires_at: Option<Time>,
    /// The name of this host.
    pub host: String,
    pub version: String,
    pub me: Me,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OneTimePassword {
    /// Valid for one sign-in on this host.
    pub password: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OpenSession {
    /// Its public name, which opens nothing.
    pub id: String,
    /// The user.
    pub name: String,
    pub host: HostName,
    /// The address from which the user signed in.
    pub address: String,
    /// RFC 3339 in UTC.
    pub since: Time,
    /// Whether it is the caller's own.
    pub this: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SessionsEnded {
    /// How many sessions were ended.
    pub ended: usize,
}
