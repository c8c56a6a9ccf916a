//! Alerts as a caller may see them.

use api_types::Time;
use api_types::cluster::{AffectedServer, AlertSubject, ClusterAlert, HostName};
use api_types::compute::ServerName;
use log_format::event::{self, Privilege, Severity, SubjectKind};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use projections::access::Rights;
use projections::alerts::{Affected, affected_servers, alert_sentence, headline};
use projections::common::AlertKind;
use projections::failover::FailoverOutcome;

use super::compute::{ComputeView, escape_for_display};

/// Converts an alert for a reader who may see only the customers that `sees` accepts.
pub(crate) fn for_reader(
    alert: &event::Alert,
    host: Option<HostName>,
    ended_at: Option<Timestamp>,
    sees: impl Fn(&str) -> bool,
) -> ClusterAlert {
    let event::AlertSubject { kind, id, name } = &alert.subject;
    let subject_server = if *kind == SubjectKind::Server {
        alert.servers.first()
    } else {
        None
    };
    let servers = alert.servers.iter().filter(|server| sees(&server.customer));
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
        customer: subject_server.map(|server| server.customer.clone()),
        host,
        servers: servers
            .map(|server| ServerName::new(server.id, &server.name))
            .collect(),
        since: (alert.since != Timestamp::ZERO).then(|| alert.since.into()),
        ended_at: ended_at.map(Time::from),
        text: escape_for_display(&log_format::readers::without_secrets(&alert_sentence(
            alert, &sees,
        ))),
        remedy: escape_for_display(&alert.remedy),
        silenced_until: None,
    }
}

/// The privilege that a provider's user needs to see an alert; `None` if it is about a server.
const fn required_provider_privilege(alert: &event::Alert) -> Option<Privilege> {
    match alert.subject.kind {
        SubjectKind::Server => None,
        SubjectKind::Cluster | SubjectKind::System | SubjectKind::Feed => Some(Privilege::SipRead),
        SubjectKind::Host | SubjectKind::Pool | SubjectKind::Schedule => Some(Privilege::HostRead),
    }
}

impl ComputeView<'_> {
    /// Whether a caller may see a customer's servers in an alert that ended at `ended_at`.
    fn sees_servers_of(self, customer: &str, ended_at: Option<Timestamp>, rights: &Rights) -> bool {
        // An alert that is older than the customer belongs to a removed customer of the same name.
        let is_own = || {
            rights.has_access_to(customer)
                && ended_at.is_none_or(|end| self.views.accounts.customer_since(customer) <= end)
        };
        rights.has(Privilege::ServerRead) && (rights.has_access_to_all() || is_own())
    }

    /// A customer sees the alerts about its servers, and the critical ones that concern them, such
    /// as that of a dead host.
    pub(crate) fn sees_alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        rights: &Rights,
    ) -> bool {
        let is_concerned = || {
            alert
                .servers
                .iter()
                .any(|subject| self.sees_servers_of(&subject.customer, ended_at, rights))
        };
        match required_provider_privilege(alert) {
            Some(privilege) => {
                rights.has(privilege) || (alert.severity == Severity::Critical && is_concerned())
            }
            None => is_concerned(),
        }
    }

    /// Converts an alert that the caller [may see](Self::sees_alert), listing only the requested
    /// servers.
    pub(crate) fn alert(
        self,
        alert: &event::Alert,
        ended_at: Option<Timestamp>,
        rights: &Rights,
        is_requested: impl Fn(ServerId) -> bool,
    ) -> ClusterAlert {
        let sees = |customer: &str| self.sees_servers_of(customer, ended_at, rights);
        let silenced_until = if ended_at.is_none() {
            self.views.mail.alerts.silenced_until(&alert.id, self.now)
        } else {
            None
        };
        let mut listed = alert.clone();
        listed
            .servers
            .retain(|subject| is_requested(subject.id) && sees(&subject.customer));
        let rows = affected_servers(self.hosting, &listed, ended_at.is_none());
        let is_recorded = ended_at.is_none() && self.views.mail.alerts.get(&alert.id).is_some();
        // Pass the unfiltered alert, since its text has details only for a reader who sees all its
        // servers.
        let mut response = for_reader(
            alert,
            alert.host.map(|host| self.host(host)),
            ended_at,
            sees,
        );
        if required_provider_privilege(alert).is_some_and(|privilege| !rights.has(privilege)) {
            "your provider has to fix this".clone_into(&mut response.remedy);
        }
        if ended_at.is_none() && rights.has(Privilege::CallsRead) {
            response.text.extend(
                self.hosting
                    .fraud_origin_text(alert)
                    .as_deref()
                    .map(escape_for_display),
            );
        }
        ClusterAlert {
            silenced_until: silenced_until.map(Time::from),
            headline: escape_for_display(&headline(alert, &rows)),
            servers: listed
                .servers
                .iter()
                .map(|subject| ServerName::new(subject.id, &subject.name))
                .collect(),
            affected: rows.iter().map(|row| self.affected_server(row)).collect(),
            dismissible: is_recorded && AlertKind::of(alert).is_some_and(AlertKind::is_dismissible),
            ..response
        }
    }

    fn affected_server(self, row: &Affected<'_>) -> AffectedServer {
        AffectedServer {
            server: ServerName::new(row.server.id, &row.server.name),
            customer: row.server.customer.clone(),
            customer_display_name: self.display_name(&row.server.customer),
            fate: row.outcome.map(|outcome| outcome.name().into()),
            to: row
                .outcome
                .and_then(FailoverOutcome::target)
                .map(|host| self.host(host)),
            point_age_seconds: row.point_age.map(|age| age.as_secs()),
            hold: row.hold.map(|hold| hold.name().into()),
        }
    }
}
