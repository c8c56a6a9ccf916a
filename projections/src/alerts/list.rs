//! The one list of alerts, which `status`, the dashboard, the metrics, mail and the webhook show.
//!
//! Every host can see most problems, in the log and in the hosts' pings. Those are listed as soon
//! as they are found, and the leader records them once they have lasted. Problems that only one
//! host can see, such as a silent server, are listed once that host has recorded them.

use std::collections::BTreeSet;

use log_format::event::Alert;
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::hosting::Hosting;
use super::own::{FailingBackgroundTask, background_task_alerts};
use super::{cluster, hosts, readiness, remotes, responsible_host, servers};
use crate::cluster::HostState;
use crate::cluster::cluster_view::ClusterView;
use crate::common::AlertKind;
use crate::failover::alerts::{faults, fencing, hosts_away, returns};
use crate::inventory::Findings;
use crate::model::ReadModels;
use crate::networks::alerts::{certificates, routes};
use crate::servers::alerts::{reachability, test_calls};
use crate::{copies, protection, tasks};

/// The problems that every host can see. The leader turns them into alerts.
pub fn shared_findings(views: &ReadModels, cluster: &ClusterView, now: Timestamp) -> Findings {
    findings_about(views, cluster, None, now)
}

fn findings_about(
    views: &ReadModels,
    cluster: &ClusterView,
    only_servers: Option<&[ServerId]>,
    now: Timestamp,
) -> Findings {
    let hosting = Hosting::new(views, now);
    let context = hosting.context();
    let compute = hosting.compute;
    let mut findings = Findings::default();
    findings.found.extend(cluster::cluster_alerts(views, now));
    hosts::find(hosting, cluster, &mut findings);
    hosts_away::find(context, compute.failover(), &mut findings);
    servers::find(hosting, &mut findings);
    remotes::find(hosting, &mut findings);
    copies::alerts::find(
        context,
        compute.copies(),
        cluster,
        only_servers,
        &mut findings,
    );
    faults::find(context, compute.failover(), &mut findings);
    fencing::find(context, compute.failover(), &mut findings);
    protection::alerts::find(context, hosting.fraud_facts(), &mut findings);
    returns::find(context, compute.failover(), &mut findings);
    tasks::alerts::find(context, &mut findings);
    test_calls::find(context, compute.servers(), &mut findings);
    routes::find(context, compute.networks(), &mut findings);
    reachability::find(context, compute.networks(), &mut findings);
    certificates::find_alerts(context, compute.networks(), &mut findings);
    if only_servers.is_none() {
        readiness::find(hosting, cluster, &mut findings);
    }
    findings
}

/// Whether no host can end an alert: its server is deleted, or its reporter was removed.
pub fn is_orphan(views: &ReadModels, alert: &Alert) -> bool {
    let is_member = |host| {
        views
            .hosts
            .get(host)
            .is_some_and(|row| row.state != HostState::Removed)
    };
    alert.reporter.is_some() && !responsible_host(views, alert).is_some_and(is_member)
}

/// The open alerts, the most severe first. An alert with an unknown start has the time zero.
pub fn open_alerts(
    views: &ReadModels,
    cluster: &ClusterView,
    background_tasks: &[FailingBackgroundTask],
    now: Timestamp,
) -> Vec<Alert> {
    open_alerts_about(views, cluster, background_tasks, None, now)
}

/// All open alerts. Passing `only_servers` is faster, but the result is then complete only for
/// hosts, pools and the given servers.
pub fn open_alerts_about(
    views: &ReadModels,
    cluster: &ClusterView,
    background_tasks: &[FailingBackgroundTask],
    only_servers: Option<&[ServerId]>,
    now: Timestamp,
) -> Vec<Alert> {
    let hosting = Hosting::new(views, now);
    let log = &views.mail.alerts;
    let mut alerts = findings_about(views, cluster, only_servers, now).found;
    alerts.extend(cluster::no_leader(cluster));
    alerts.extend(hosts::unrecorded_host_down_alerts(hosting, cluster));
    alerts.extend(background_task_alerts(cluster, background_tasks));
    for alert in &mut alerts {
        alert.since = log
            .get(&alert.id)
            .map_or(alert.since, |open| open.alert.since);
    }
    // A problem that a dead host has reported may be over. The alert about that host covers it.
    let is_current =
        |alert: &&Alert| responsible_host(views, alert).is_some_and(|host| hosting.is_active(host));
    alerts.extend(
        log.open()
            .map(|open| &open.alert)
            .filter(is_current)
            .cloned(),
    );
    let mut ids = BTreeSet::new();
    alerts.retain(|alert| ids.insert(alert.id.clone()));
    alerts.sort_by_cached_key(|alert| (AlertKind::sort_key(alert), alert.subject.name.clone()));
    alerts
}

/// The open alerts in the log, the most severe first. A view of the past has only these.
pub fn recorded_alerts(views: &ReadModels) -> Vec<Alert> {
    let mut alerts = Vec::from_iter(views.mail.alerts.open().map(|open| open.alert.clone()));
    alerts.sort_by_cached_key(|alert| (AlertKind::sort_key(alert), alert.subject.name.clone()));
    alerts
}
