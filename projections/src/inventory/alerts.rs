//! What every subject needs to find its problems, and to describe them as alerts.

pub(crate) mod disks;

use std::collections::BTreeSet;

use engine_protocol::LimitUsage;
use log_format::event::{Alert, AlertSubject, HostFault, PoolRef, Subject, SubjectKind};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::Inventory;
use super::server::Server;
use crate::cluster::{HostState, HostsView};
use crate::common::AlertKind;
use crate::mail::Alerts;

/// The maximum length of each text of an alert.
const MAX_TEXT_CHARACTERS: usize = 600;
/// The usage of a limit, in percent, at which the warning begins, and below which it ends.
const NEAR_LIMIT_PERCENT: (u8, u8) = (90, 85);
const POOL_FAULTS: [AlertKind; 3] = [
    AlertKind::CephDown,
    AlertKind::PoolGone,
    AlertKind::PoolReadOnly,
];

/// What every subject reads besides its own state when it looks for problems.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AlertContext<'a> {
    pub(crate) hosts: &'a HostsView,
    pub(crate) inventory: &'a Inventory,
    /// The alerts that the log has recorded.
    pub(crate) alerts: &'a Alerts,
    pub(crate) now: Timestamp,
}

impl AlertContext<'_> {
    /// A host's name; empty if the log does not know it.
    pub(crate) fn host_name(self, host: HostId) -> String {
        self.hosts
            .get(host)
            .map(|row| row.name.visible())
            .unwrap_or_default()
    }

    /// Whether the log lists a host as active.
    pub(crate) fn is_active(self, host: HostId) -> bool {
        self.hosts
            .get(host)
            .is_some_and(|row| row.state == HostState::Active)
    }

    /// Whether a host and its engine service answer, as far as the log knows.
    pub(crate) fn is_host_working(self, host: HostId) -> bool {
        self.is_active(host)
            && self
                .inventory
                .host(host)
                .is_none_or(|engine_host| engine_host.is_answering)
            && self
                .inventory
                .fault_since(host, &HostFault::Stalled)
                .is_none()
    }

    /// Whether the log has an open alert of one of these kinds about a subject.
    pub(crate) fn has_open_alert(self, target: &AlertTarget, kinds: &[AlertKind]) -> bool {
        kinds
            .iter()
            .any(|kind| self.alerts.get(&target.id(*kind)).is_some())
    }

    /// Whether the log has an open alert about a fault of this pool.
    pub(crate) fn has_pool_fault(self, place: &PoolRef) -> bool {
        self.has_open_alert(&AlertTarget::pool(place.host, &place.pool), &POOL_FAULTS)
    }
}

/// The problems that a host has found in one poll.
#[derive(Debug, Clone, Default)]
pub struct Findings {
    pub found: Vec<Alert>,
    /// The ids of the problems that follow from another alert. They get no messages of their own.
    pub explained: BTreeSet<String>,
    /// The ids of the problems that the host cannot judge now. Their alerts neither begin nor end.
    pub undecided: BTreeSet<String>,
    /// The ids of the alerts that another host has raised, and that this one has to end.
    pub adopted: BTreeSet<String>,
}

impl Findings {
    /// Adds a problem, which may follow from another alert.
    pub fn add(&mut self, alert: Alert, is_explained: bool) {
        if is_explained {
            self.explained.insert(alert.id.clone());
        }
        self.found.push(alert);
    }

    /// Adds `warning` if the usage is near a limit, or `alert` if it is at the limit. An open
    /// warning stays open while the alert lasts.
    pub(crate) fn add_limit(
        &mut self,
        log: &Alerts,
        usage: LimitUsage,
        is_at_limit: bool,
        warning: Alert,
        alert: Alert,
    ) {
        let near_percent = if log.get(&warning.id).is_some() {
            NEAR_LIMIT_PERCENT.1
        } else {
            NEAR_LIMIT_PERCENT.0
        };
        if is_at_limit {
            self.undecided.insert(warning.id);
            self.found.push(alert);
        } else if usage.is_at_least_percent(near_percent) {
            self.found.push(warning);
        }
    }
}

/// What an alert is about, with the host and the server that belong to it.
#[derive(Debug, Clone)]
pub struct AlertTarget {
    subject: AlertSubject,
    host: Option<HostId>,
    server: Option<Subject>,
}

impl AlertTarget {
    /// A target that belongs to no single host.
    pub fn named(kind: SubjectKind, id: &str, name: &str) -> Self {
        Self {
            subject: AlertSubject {
                kind,
                id: id.to_owned(),
                name: truncate_text(name),
            },
            host: None,
            server: None,
        }
    }

    pub fn cluster() -> Self {
        Self::named(SubjectKind::Cluster, "cluster", "cluster")
    }

    pub fn host(id: HostId, name: &str) -> Self {
        Self {
            host: Some(id),
            ..Self::named(SubjectKind::Host, &id.to_string(), name)
        }
    }

    pub fn pool(host: HostId, name: &str) -> Self {
        Self {
            host: Some(host),
            ..Self::named(SubjectKind::Pool, name, name)
        }
    }

    pub fn server(server: &Server) -> Self {
        let target = Self::named(
            SubjectKind::Server,
            &server.id.to_string(),
            &server.profile.name,
        );
        Self {
            host: Some(server.place.host),
            server: Some(server.subject()),
            ..target
        }
    }

    /// The name that people see.
    pub fn name(&self) -> &str {
        &self.subject.name
    }

    /// The id of the subject itself.
    pub(crate) fn subject_id(&self) -> &str {
        &self.subject.id
    }

    /// The id that an alert of this kind about this subject has.
    pub fn id(&self, kind: AlertKind) -> String {
        // A server keeps its alerts when it moves, but two hosts may each have a pool of one name.
        let is_pool = self.subject.kind == SubjectKind::Pool;
        let host = if is_pool {
            self.host.unwrap_or_default()
        } else {
            HostId::default()
        };
        kind.id(self.subject.kind, host, &self.subject.id)
    }

    /// Creates an alert about this subject. Its start time is unknown until the caller sets it or
    /// the alert is raised.
    pub fn alert(&self, kind: AlertKind, text: &str, remedy: &str) -> Alert {
        Alert {
            id: self.id(kind),
            kind: kind.name().to_owned(),
            severity: kind.severity(),
            subject: self.subject.clone(),
            host: self.host,
            reporter: None,
            servers: self.server.iter().cloned().collect(),
            since: Timestamp::ZERO,
            text: truncate_text(text),
            error: String::new(),
            remedy: truncate_text(remedy),
        }
    }
}

/// Adds the servers that an alert about a host, a pool or a job concerns.
pub fn with_servers<'a>(alert: Alert, servers: impl Iterator<Item = &'a Server>) -> Alert {
    Alert {
        servers: servers
            .take(Alert::MAX_SERVERS)
            .map(Server::subject)
            .collect(),
        ..alert
    }
}

/// Adds the error message that has caused an alert.
pub fn with_error(alert: Alert, error: &str) -> Alert {
    Alert {
        error: truncate_text(error),
        ..alert
    }
}

pub(crate) fn truncate_text(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARACTERS).collect()
}
