//! Finds each server's problems, cheaply enough to sort all servers by them, and sums them up.

use std::collections::{BTreeMap, BTreeSet};

use api_types::compute::{Health, HealthState, ServerState, ServerTrouble, Service, ServiceState};
use log_format::event::{Alert, BackupExclusion, Severity, SnapshotPurpose, SubjectKind};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use projections::alerts::readiness_report::{BackupState, backup_state, forecast, gap_of_outcome};
use projections::common::AlertKind;
use projections::failover::Survival;
use projections::inventory::Server;

use super::ComputeView;
use crate::ports::ClusterView;

/// The values by which lists filter, sort and count a server.
pub(crate) struct ServerRow<'a> {
    pub(crate) server: &'a Server,
    pub(crate) state: ServerState,
    pub(crate) service: Option<&'a Service>,
    /// Sorted with the worst first.
    pub(crate) troubles: Vec<ServerTrouble>,
    /// The time of the newest data that another host or a site has.
    pub(crate) copied_at: Option<Timestamp>,
    alerts: Vec<&'a Alert>,
}

impl ServerRow<'_> {
    pub(crate) fn has_trouble(&self, trouble: &ServerTrouble) -> bool {
        self.troubles.contains(trouble)
    }

    pub(crate) fn phones(&self) -> Option<u32> {
        self.service
            .and_then(|service| service.phones.or(service.at_least_phones))
    }
}

impl<'a> ComputeView<'a> {
    pub(crate) fn server_rows(
        self,
        servers: impl Iterator<Item = &'a Server>,
    ) -> Vec<ServerRow<'a>> {
        let mut alerts_by_server =
            BTreeMap::from_iter(servers.map(|server| (server.id, (server, Vec::new()))));
        // These are the alerts that a customer sees, too.
        let is_relevant = |alert: &&Alert| {
            alert.severity == Severity::Critical
                || (alert.severity == Severity::Warning
                    && alert.subject.kind == SubjectKind::Server)
        };
        for alert in self
            .views
            .mail
            .alerts
            .open()
            .map(|open| &open.alert)
            .filter(is_relevant)
        {
            for server in &alert.servers {
                // While the server's host is inactive, skip the alerts that only a host can end,
                // since their cause may be over.
                if let Some((server, alerts)) = alerts_by_server.get_mut(&server.id)
                    && (alert.reporter.is_none() || self.is_active(server.place.host))
                {
                    alerts.push(alert);
                }
            }
        }
        alerts_by_server
            .into_values()
            .map(|(server, alerts)| self.server_row(server, alerts))
            .collect()
    }

    fn server_row(self, server: &'a Server, alerts: Vec<&'a Alert>) -> ServerRow<'a> {
        use ServerState::{Failed, KeepsEnding, Moving, NotAnswering, OffNetwork, Paused, Unknown};
        let state = self.displayed_state(server);
        let copied_at = self.copied_at(server);
        let service = self.health_if_on(server).map(|health| &health.service);
        let is_down = server.is_on
            && (matches!(
                state,
                Failed | KeepsEnding | NotAnswering | OffNetwork | Paused | Unknown
            ) || (state == Moving && !self.is_active(server.place.host)));
        let lacks_own_trouble_kind = |alert: &&Alert| {
            alert.subject.kind == SubjectKind::Server
                && !matches!(
                    AlertKind::of(alert),
                    Some(AlertKind::NoCopy | AlertKind::LateCopy)
                )
        };
        let is_here = self.compute.sites().taken_over_by(server.id).is_none();
        let needs_backups = is_here
            && server.profile.exclusion != BackupExclusion::Always
            && self.compute.sites().source_server(server.id).is_none();
        let backups = needs_backups.then(|| backup_state(self.hosting, server));
        let troubles = [
            (ServerTrouble::Down, is_down),
            (
                ServerTrouble::Failing,
                !is_down && service.is_some_and(|service| service.state == ServiceState::Failing),
            ),
            (
                ServerTrouble::Alert,
                alerts.iter().any(lacks_own_trouble_kind),
            ),
            (
                ServerTrouble::BadCalls,
                service
                    .and_then(|service| service.recent_calls.as_ref())
                    .is_some_and(|calls| calls.bad > 0),
            ),
            (ServerTrouble::NoCopy, is_here && copied_at.is_none()),
            (
                ServerTrouble::LateCopy,
                self.has_late_recovery_point(server),
            ),
            (ServerTrouble::NoBackup, backups == Some(BackupState::None)),
            (
                ServerTrouble::LateBackup,
                backups == Some(BackupState::Late),
            ),
        ];
        let troubles = troubles
            .into_iter()
            .filter_map(|(trouble, applies)| applies.then_some(trouble))
            .collect();
        ServerRow {
            server,
            state,
            service,
            troubles,
            copied_at,
            alerts,
        }
    }

    /// The time of the newest data outside the server's host. A shared pool is always up to date.
    fn copied_at(self, server: &Server) -> Option<Timestamp> {
        let newest = self
            .compute
            .inventory()
            .recoveries(server)
            .next()
            .map(|recovery| recovery.point.map_or(self.now, |point| point.taken_at));
        newest.or_else(|| {
            let mut points = self.compute.inventory().points_of(server.id).iter();
            Some(
                points
                    .rfind(|point| matches!(point.purpose, SnapshotPurpose::SentToSite(_)))?
                    .taken_at,
            )
        })
    }

    /// The servers on these rows' hosts that would fail over automatically and then be reachable.
    pub(crate) fn servers_that_would_fail_over(
        self,
        rows: &[ServerRow<'_>],
        cluster: &ClusterView,
    ) -> BTreeSet<ServerId> {
        let hosts = BTreeSet::from_iter(rows.iter().map(|row| row.server.place.host));
        let outcomes = hosts
            .into_iter()
            .flat_map(|host| forecast(self.hosting, cluster, host).outcomes);
        self.surviving_servers(outcomes, cluster)
    }

    /// The servers that fail over in these outcomes, and are reachable afterwards.
    pub(super) fn surviving_servers(
        self,
        outcomes: impl Iterator<Item = (&'a Server, Survival<'a>)>,
        cluster: &ClusterView,
    ) -> BTreeSet<ServerId> {
        let survivors = outcomes.filter(|(server, outcome)| {
            matches!(outcome, Survival::FailsOver(_))
                && gap_of_outcome(self.hosting, cluster, server, *outcome).is_none()
        });
        survivors.map(|(server, _)| server.id).collect()
    }
}

pub(crate) fn health_of_rows<'a>(
    rows: impl IntoIterator<Item = &'a ServerRow<'a>>,
    failing_over: &BTreeSet<ServerId>,
) -> Health {
    let mut sum = Health {
        safe: true,
        ..Health::default()
    };
    let mut alerts = BTreeSet::new();
    for row in rows {
        let is_on = row.server.is_on;
        let is_down = row.has_trouble(&ServerTrouble::Down);
        let stays_down = is_on && !failing_over.contains(&row.server.id);
        sum.servers += 1;
        sum.running += usize::from(is_on && !is_down);
        sum.down += usize::from(is_down);
        sum.failing += usize::from(row.has_trouble(&ServerTrouble::Failing));
        sum.stopped += usize::from(!is_on);
        sum.unknown +=
            usize::from(is_on && row.service.is_none_or(|service| service.phones.is_none()));
        sum.no_copy += usize::from(row.has_trouble(&ServerTrouble::NoCopy));
        sum.no_backup += usize::from(row.has_trouble(&ServerTrouble::NoBackup));
        sum.not_failing_over += usize::from(stays_down);
        sum.safe &= !stays_down
            && row
                .troubles
                .iter()
                .all(|trouble| *trouble < ServerTrouble::NoCopy);
        alerts.extend(row.alerts.iter().map(|alert| &alert.id));
        let Some(service) = row.service else { continue };
        sum.answering += usize::from(!is_down && service.state == ServiceState::Answering);
        if !is_down {
            sum.phones += row.phones().map_or(0, u64::from);
            sum.calls += service.calls.map_or(0, u64::from);
        }
        sum.failing_accounts += u64::from(service.failing_accounts);
        sum.failed_calls += service
            .recent_calls
            .as_ref()
            .map_or(0, |recent| u64::from(recent.failed));
        sum.bad_calls += service
            .recent_calls
            .as_ref()
            .map_or(0, |recent| u64::from(recent.bad));
        sum.recent_calls += service
            .recent_calls
            .as_ref()
            .map_or(0, |recent| u64::from(recent.calls));
    }
    let state = match sum {
        Health { down: 1.., .. } => HealthState::Down,
        Health { failing: 1.., .. } => HealthState::Failing,
        Health { running: 1.., .. } => HealthState::Ok,
        Health { stopped: 1.., .. } => HealthState::Stopped,
        Health { .. } => HealthState::Empty,
    };
    Health {
        state,
        alerts: alerts.len(),
        ..sum
    }
}
