//! Alerts and their silences.

#[cfg(feature = "schemas")]
use log_format::event::{Severity, SubjectKind};
use serde::{Deserialize, Serialize};

use super::HostName;
use crate::Time;
use crate::compute::{HoldReason, ServerName};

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
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    pub host: Option<HostName>,
    /// The servers that the alert concerns, as far as the caller may see them; 256 at most.
    pub servers: Vec<ServerName>,
    /// Null while the beginning is not known.
    pub since: Option<Time>,
    pub ended_at: Option<Time>,
    /// What is wrong, in about a dozen words.
    pub headline: String,
    /// A row for each of `servers`, in the order of their fates.
    pub affected: Vec<AffectedServer>,
    /// Whether a person can end the alert, since it rests on what a host remembers.
    pub dismissible: bool,
    /// What is wrong, in one sentence.
    pub text: String,
    /// What to do.
    pub remedy: String,
    /// Until then the alert causes no mail and no message to the webhook.
    pub silenced_until: Option<Time>,
}

/// A server that an alert affects.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AffectedServer {
    pub server: ServerName,
    #[serde(rename = "partition")]
    pub customer: String,
    /// The display name of its customer.
    #[serde(rename = "partition_display_name")]
    pub customer_display_name: Option<String>,
    /// Null unless the alert is open, and is about a host or a pool that does not serve.
    pub fate: Option<Fate>,
    /// The host to which the server goes, or has gone.
    pub to: Option<HostName>,
    /// How old the recovery point for its takeover was when the trouble began.
    pub point_age_seconds: Option<u64>,
    /// Why its automatic failover waits for a person.
    pub hold: Option<HoldReason>,
}

words! {
    /// What becomes of a server whose host does not serve it.
    Fate {
        FailingOver = "failing_over",
        BeingTakenOver = "being_taken_over",
        Moved = "moved",
        NeedsPerson = "needs_person",
        NoPoint = "no_point",
        Unknown = "unknown",
        StaysPluggedIn = "stays_plugged_in",
    }
}

/// What an alert is about.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AlertSubject {
    #[serde(rename = "type")]
    #[cfg_attr(feature = "schemas", schemars(extend("enum" = SubjectKind::ALL.map(SubjectKind::name))))]
    pub kind: String,
    /// The id of a host or a server, the address of a system, KIND/NAME for a job, or else the
    /// name.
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
