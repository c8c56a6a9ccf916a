//! Alerts: problems that need an administrator, each with a beginning and an end.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Subject};
use crate::ids::HostId;
use crate::time::Timestamp;

named! {
    /// How urgent an alert is, the most severe first.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Severity {
        /// Phones do not work, or something is not protected.
        Critical = "critical",
        /// Phones or data are at risk.
        Warning = "warning",
        /// The set-up is incomplete, perhaps on purpose.
        Notice = "notice",
    }
}

named! {
    /// The kind of thing that an alert is about.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum SubjectKind {
        /// The whole cluster.
        Cluster = "cluster",
        Host = "host",
        Server = "server",
        /// A named telephone system that is not one of the cluster's servers.
        System = "system",
        /// A pool of a host.
        Pool = "pool",
        /// A replication job or a backup job.
        #[serde(rename = "Job")]
        Schedule = "job",
        /// A blocklist that the cluster follows.
        Feed = "feed",
    }
}

/// What an alert is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertSubject {
    pub kind: SubjectKind,
    /// The id of a host or a server, the address of a system, or else the name.
    pub id: String,
    /// The display name.
    pub name: String,
}

/// An alert. It never contains the account or the address of a phone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Stays the same whenever this problem of this subject comes back.
    pub id: String,
    /// A machine-readable name, such as `server-silent`. It is text, so that a new kind needs no
    /// new format level.
    pub kind: String,
    pub severity: Severity,
    pub subject: AlertSubject,
    /// The subject's host, if it has one.
    pub host: Option<HostId>,
    /// The only host that can see the problem, and so ends the alert; `None`: the leader does.
    pub reporter: Option<HostId>,
    /// The affected servers, at most [`Self::MAX_SERVERS`].
    pub servers: Vec<Subject>,
    /// When the problem began.
    pub since: Timestamp,
    /// What is wrong, in one sentence without a full stop.
    pub text: String,
    /// An error message that may quote something of its servers; empty if there is none.
    pub error: String,
    /// What an administrator should do.
    pub remedy: String,
}

impl Alert {
    /// The most servers that an alert lists, so that it fits into an event.
    pub const MAX_SERVERS: usize = 256;
}

fn list_alerts(alerts: &[Alert], out: &mut Fields) {
    let column = |part: fn(&Alert) -> &String| Vec::from_iter(alerts.iter().map(part).cloned());
    out.strings("alerts", &column(|alert| &alert.id));
    out.strings("kinds", &column(|alert| &alert.kind));
    out.strings("subjects", &column(|alert| &alert.subject.name));
}

/// Alerts have begun, or are still open when their silence ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AlertsRaised {
    #[field(with = list_alerts)]
    pub alerts: Vec<Alert>,
    /// Whether they are silenced, so that no message goes out.
    #[field(name = "silenced")]
    pub is_silenced: bool,
}

/// Alerts are over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AlertsEnded {
    /// The alerts, as they were raised.
    #[field(with = list_alerts)]
    pub alerts: Vec<Alert>,
    /// Whether they are silenced, so that no message goes out.
    #[field(name = "silenced")]
    pub is_silenced: bool,
}

/// An administrator wants no messages about an alert for a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AlertSilenced {
    /// The alert's id.
    pub alert: String,
    /// The alert's kind.
    pub kind: String,
    /// The duration of the silence from now on; 0 ends a silence.
    pub seconds: u32,
}

/// An administrator has ended an alert whose subject will not come back, such as a removed trunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AlertDismissed {
    /// The alert's id.
    pub alert: String,
    /// The alert's kind.
    pub kind: String,
}
