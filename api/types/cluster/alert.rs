//! Alerts and their silences.

#[cfg(feature = "schemas")]
use log_format::event::{Severity, SubjectKind};
use serde::{Deserialize, Serialize};

use super::HostName;
use crate::Time;
use crate::compute::VpsName;

/// A trouble that needs an administrator.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ClusterAlert {
    /// The same whenever this trouble of this subject comes back.
    pub id: String,
    /// A word such as server-silent. More kinds may be added.
    pub kind: String,
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = Severity::ALL.map(Severity::name))))]
    pub severity: String,
    pub subject: AlertSubject,
    /// The partition of the server that the alert is about.
    pub partition: Option<String>,
    pub host: Option<HostName>,
    /// The servers that the alert concerns, as far as the caller may see them; 256 at most.
    pub servers: Vec<VpsName>,
    /// Null while the beginning is not known.
    pub since: Option<Time>,
    pub ended_at: Option<Time>,
    /// What is wrong, in one sentence.
    pub text: String,
    /// What to do.
    pub remedy: String,
    /// Until then the alert causes no mail and no message to the webhook.
    pub silenced_until: Option<Time>,
}

/// What an alert is about.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AlertSubject {
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = SubjectKind::ALL.map(SubjectKind::name))))]
    pub kind: String,
    /// The id of a host or a server, the address of a system, KIND/NAME for a job, or else the name.
    pub id: String,
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutSilence {
    /// For how long from now, up to 30 days.
    pub seconds: u32,
}
