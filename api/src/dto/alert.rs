//! API responses about alerts. The command line reads them.

#![expect(missing_docs, reason = "a member whose name says all has no description")]

use log_format::event::{self, Privilege, Severity, SubjectKind};
use log_format::time::Timestamp;
use projections::alerts::sentence;
use projections::decide::Rights;
use serde::{Deserialize, Serialize};

use super::compute::{ComputeView, HostName, Time, VpsName, escape_for_display};

/// A trouble that needs an administrator.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ClusterAlert"))]
#[serde(default)]
pub struct Alert {
    /// The same whenever this trouble of this subject comes back.
    pub id: String,
    /// A word such as server-silent. More kinds may be added.
    pub kind: String,
    #[cfg_attr(test, schemars(extend("enum" = Severity::ALL.map(Severity::name))))]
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AlertSubject {
    #[serde(rename = "type")]
    #[cfg_attr(test, schemars(extend("enum" = SubjectKind::ALL.map(SubjectKind::name))))]
    pub kind: String,
    /// The id of a host or a server, the address of a system, KIND/NAME for a job, or else the name.
    pub id: String,
    pub name: String,
}

impl Alert {
    /// An alert for a reader who sees these partitions.
    pub(crate) fn new(
        alert: &event::Alert,
        host: Option<HostName>,
        ended_at: Option<Timestamp>,
        sees: impl Fn(&str) -> bool,
    ) -> Self {
        let event::AlertSubject { kind, id, name } = &alert.subject;
        let own = alert.servers.first().filter(|_| *kind == SubjectKind::Server);
        let servers = alert.servers.iter().filter(|server| sees(&server.partition));
        Self {
            id: escape_for_display(&alert.id),
            kind: escape_for_display(&alert.kind),
            severity: alert.severity.name().to_owned(),
            subject: AlertSubject {
                kind: kind.name().to_owned(),
                id: escape_for_display(id),
                name: escape_for_display(name),
            },
            partition: own.map(|server| server.partition.clone()),
            host,
            servers: servers.map(|server| VpsName::new(server.id, &server.name)).collect(),
            since: (alert.since != Timestamp::ZERO).then(|| alert.since.into()),
            ended_at: ended_at.map(Time::from),
            text: escape_for_display(&sentence(alert, &sees)),
            remedy: escape_for_display(&alert.remedy),
            silenced_until: None,
        }
    }
}

impl ComputeView<'_> {
    /// An alert as this caller may see it; `None` if the caller may not. A customer sees those
    /// about his servers, and the critical ones that concern them, such as that of a dead host.
    pub(crate) fn alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        rights: &Rights,
    ) -> Option<Alert> {
        // What is older than a partition belongs to a removed one of the same name.
        let is_own = |name: &str| {
            rights.reaches(name)
                && ended_at.is_none_or(|end| self.views.accounts.partition_since(name) <= end)
        };
        let sees = |name: &str| rights.has(Privilege::VpsRead) && (rights.reaches_all() || is_own(name));
        let is_concerned = alert.servers.iter().any(|server| sees(&server.partition));
        let is_of_provider = match alert.subject.kind {
            SubjectKind::Server => return is_concerned.then(|| self.shown_alert(alert, ended_at, sees)),
            SubjectKind::Cluster | SubjectKind::System | SubjectKind::Feed => rights.has(Privilege::SipRead),
            SubjectKind::Host | SubjectKind::Pool | SubjectKind::Job => rights.has(Privilege::HostRead),
        };
        let shown = || self.shown_alert(alert, ended_at, sees);
        if is_of_provider {
            return Some(shown());
        }
        let remedy = "your provider has to mend this".to_owned();
        (is_concerned && alert.severity == Severity::Critical).then(|| Alert { remedy, ..shown() })
    }

    fn shown_alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        sees: impl Fn(&str) -> bool,
    ) -> Alert {
        let until = self.views.mail.alerts.silenced_until(&alert.id, self.now).filter(|_| ended_at.is_none());
        let host = alert.host.map(|host| self.host(host));
        Alert { silenced_until: until.map(Time::from), ..Alert::new(alert, host, ended_at, sees) }
    }
}
