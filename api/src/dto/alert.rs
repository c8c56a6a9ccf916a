//! Alerts as a caller may see them.

use api_types::Time;
use api_types::cluster::{AffectedServer, AlertSubject, ClusterAlert, HostName};
use api_types::compute::VpsName;
use log_format::event::{self, Privilege, Severity, SubjectKind};
use log_format::time::Timestamp;
use projections::alerts::{Affected, AlertKind, Fate, affected, headline, sentence};
use projections::decide::Rights;

use super::compute::{ComputeView, escape_for_display};

/// An alert for a reader who sees these partitions.
pub(crate) fn for_reader(
    alert: &event::Alert,
    host: Option<HostName>,
    ended_at: Option<Timestamp>,
    sees: impl Fn(&str) -> bool,
) -> ClusterAlert {
    let event::AlertSubject { kind, id, name } = &alert.subject;
    let own = alert.servers.first().filter(|_| *kind == SubjectKind::Server);
    let servers = alert.servers.iter().filter(|server| sees(&server.partition));
    ClusterAlert {
        headline: escape_for_display(&headline(alert, &[])),
        affected: Vec::new(),
        dismissible: false,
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

impl ComputeView<'_> {
    /// An alert as this caller may see it; `None` if the caller may not. A customer sees those
    /// about his servers, and the critical ones that concern them, such as that of a dead host.
    pub(crate) fn alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        rights: &Rights,
    ) -> Option<ClusterAlert> {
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
        let remedy = "your provider has to fix this".to_owned();
        (is_concerned && alert.severity == Severity::Critical).then(|| ClusterAlert { remedy, ..shown() })
    }

    fn shown_alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        sees: impl Fn(&str) -> bool,
    ) -> ClusterAlert {
        let until = self.views.mail.alerts.silenced_until(&alert.id, self.now).filter(|_| ended_at.is_none());
        let host = alert.host.map(|host| self.host(host));
        let mut rows = affected(self.hosting, alert, ended_at.is_none());
        rows.retain(|row| sees(&row.server.partition));
        let is_recorded = ended_at.is_none() && self.views.mail.alerts.get(&alert.id).is_some();
        ClusterAlert {
            silenced_until: until.map(Time::from),
            headline: escape_for_display(&headline(alert, &rows)),
            affected: rows.iter().map(|row| self.affected_server(row)).collect(),
            dismissible: is_recorded && AlertKind::of(alert).is_some_and(AlertKind::is_dismissible),
            ..for_reader(alert, host, ended_at, sees)
        }
    }

    fn affected_server(self, row: &Affected<'_>) -> AffectedServer {
        AffectedServer {
            server: VpsName::new(row.server.id, &row.server.name),
            partition: row.server.partition.clone(),
            fate: row.fate.map(|fate| fate.name().into()),
            to: row.fate.and_then(Fate::target).map(|host| self.host(host)),
            point_age_seconds: row.point_age.map(|age| age.as_secs()),
            hold: row.hold.map(|hold| hold.name().into()),
        }
    }
}
