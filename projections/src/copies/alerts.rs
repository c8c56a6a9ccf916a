//! The problems of replication and backups: jobs that fail, and servers without a fresh copy.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{
    Alert, BackupExclusion, Destination, RecoveryPoint, SnapshotPurpose, SubjectKind, TaskOutcome,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::Copies;
use super::freshness::{is_late, site_of};
use super::gap_words::gap_text;
use super::protection::ProtectionGap;
use super::rate::SLOW_LINK_MBPS;
use super::schedule_state::ScheduleState;
use crate::cluster::cluster_view::ClusterView;
use crate::common::AlertKind;
use crate::common::times::DAY;
use crate::inventory::{
    AlertContext, AlertTarget, Findings, Server, Task, with_error, with_servers,
};

/// How long a new server may be without any copy, so that there is time to set a job up.
const TIME_FOR_A_FIRST_COPY: Duration = DAY;
/// How long after a host's return a failed copy is still attributed to that host's outage.
const OUTAGE_GRACE_PERIOD: Duration = Duration::from_secs(60);

pub(crate) fn find(
    context: AlertContext<'_>,
    copies: Copies<'_>,
    cluster: &ClusterView,
    only_servers: Option<&[ServerId]>,
    findings: &mut Findings,
) {
    for plan in copies
        .plans()
        .filter(|plan| plan.schedule.is_enabled || !plan.failing.is_empty())
    {
        let name = &plan.schedule.name;
        let kind = if plan.is_replication() {
            "replication"
        } else {
            "backup"
        };
        let target = AlertTarget::named(SubjectKind::Schedule, &format!("{kind}/{name}"), name);
        let command = if plan.is_replication() {
            "replication"
        } else {
            "backup job"
        };
        let remedy = format!("`palisade {command} show {name}` has its runs");
        let alert =
            |kind, trouble: &str| target.alert(kind, &format!("job {name}: {trouble}"), &remedy);
        add_failed_run_alert(
            context,
            copies,
            cluster,
            plan,
            alert(AlertKind::RunFailed, "its last run has errors"),
            findings,
        );
        let troubles = [
            (
                plan.is_slow,
                AlertKind::SlowLink,
                format!("its link is under {SLOW_LINK_MBPS} Mbps"),
            ),
            (
                plan.is_cycle_too_short(),
                AlertKind::CycleTooShort,
                "its interval is shorter than a run".to_owned(),
            ),
            (
                copies.is_without_servers(plan),
                AlertKind::ScheduleEmpty,
                "it has no servers".to_owned(),
            ),
        ];
        // A default job may have no servers yet. Its transfer rate means nothing until it has some.
        let is_empty_default_job = plan.follows_defaults && copies.is_without_servers(plan);
        let troubles = troubles
            .into_iter()
            .filter(|(applies, ..)| *applies && !is_empty_default_job);
        for (_, kind, trouble) in troubles {
            let is_displaced = |server: &Server| {
                plan.selects(server) && awaits_copy_after_takeover(context, server)
            };
            let is_explained =
                kind == AlertKind::ScheduleEmpty && context.inventory.servers().any(is_displaced);
            // If a site runs the job's servers, the alert about that site covers these problems.
            let mut selected = context
                .inventory
                .servers()
                .filter(|server| plan.selects(server))
                .peekable();
            if selected.peek().is_none() || !selected.all(|server| is_at_site(copies, server)) {
                findings.add(alert(kind, &trouble), is_explained);
            }
        }
    }
    let unseen_points = context
        .inventory
        .points()
        .filter(|point| copies.is_unexamined(point));
    let newest = BTreeMap::from_iter(unseen_points.map(|point| (point.server, point)));
    findings.found.extend(
        newest
            .into_values()
            .map(|point| left_behind_alert(context, copies, point)),
    );
    findings.found.extend(orphaned_images_alert(copies));
    let is_selected = |server: &Server| only_servers.is_none_or(|ids| ids.contains(&server.id));
    for server in context
        .inventory
        .servers()
        .filter(|server| is_selected(server) && !is_at_site(copies, server))
    {
        find_for_server(context, copies, server, findings);
    }
}

/// The alert about the newest data that a server has left behind, for example on its former host
/// after a takeover. The server may have been deleted since.
fn left_behind_alert(
    context: AlertContext<'_>,
    copies: Copies<'_>,
    point: &RecoveryPoint,
) -> Alert {
    let subject = copies.subject_of(point);
    let id = format!("{:.8}", point.id.to_string());
    let name = &subject.name;
    let host = context.host_name(point.place.host);
    let removal = match context.inventory.server(point.server) {
        Some(_) => format!("server points {name} --remove {id}"),
        None => format!("backup remove {id}"),
    };
    let mut text =
        format!("{host} still has the old disk of {name}, which may hold its last writes there");
    let mut remedy = format!(
        "`palisade backup restore {id} --as {name}-old --isolated` lets you look at it, and `palisade {removal}` removes it"
    );
    if copies.is_newer_than_disk(point) && context.inventory.server(point.server).is_some() {
        text = format!(
            "the disk of {name} may have gone back in time, since it lacks the snapshot that was last \
             replicated; {host} keeps that data"
        );
        remedy = format!(
            "{remedy}. `palisade backup restore {id} --replace` gives {name} that data back"
        );
    }
    let alert = AlertTarget::named(SubjectKind::Server, &subject.id.to_string(), name).alert(
        AlertKind::LeftBehind,
        &text,
        &remedy,
    );
    Alert {
        host: Some(point.place.host),
        servers: vec![subject],
        ..alert
    }
}

/// The one alert about all images in shared pools that no host has any more.
fn orphaned_images_alert(copies: Copies<'_>) -> Option<Alert> {
    let orphans = copies.orphans();
    let pools = Vec::from_iter(BTreeSet::from_iter(
        orphans.iter().map(|(_, place)| place.pool.as_str()),
    ));
    let name = pools.first()?;
    let servers = BTreeSet::from_iter(orphans.iter().map(|(server, _)| server)).len();
    let servers_text = if servers == 1 {
        "a server".to_owned()
    } else {
        format!("{servers} servers")
    };
    let text = format!(
        "Ceph keeps earlier data of {servers_text}, but no host has its pool: {}",
        pools.join(", ")
    );
    let target = AlertTarget::cluster();
    let kind = AlertKind::CephOrphans;
    let remedy = format!(
        "`palisade storage init --kind rbd --name {name}` with Ceph's files lets a host clean it up, and brings \
         the snapshots back. `palisade alerts dismiss {}` gives the data up, and leaves it in Ceph",
        target.id(kind)
    );
    Some(target.alert(kind, &text, &remedy))
}

fn is_at_site(copies: Copies<'_>, server: &Server) -> bool {
    copies.sites().taken_over_by(server.id).is_some()
}

/// Whether a job copies to a site that does not answer. The alert about that site covers the job.
fn has_silent_site(copies: Copies<'_>, plan: &ScheduleState) -> bool {
    site_of(plan)
        .and_then(|site| copies.sites().site(site))
        .is_some_and(|state| state.problem.is_some())
}

/// Whether a server's former host is down, and no other host has received a recovery point since.
/// The alert about that host covers the missing replica.
fn awaits_copy_after_takeover(context: AlertContext<'_>, server: &Server) -> bool {
    server
        .former_place
        .as_ref()
        .is_some_and(|place| context.inventory.down_since(place.host).is_some())
        && !context
            .inventory
            .replicas(server)
            .any(|point| context.is_host_working(point.place.host))
}

/// The host that gets a job's copies of a server.
fn copy_target_host(copies: Copies<'_>, plan: &ScheduleState, server: &Server) -> Option<HostId> {
    match &plan.schedule.destination {
        Destination::Host(..) | Destination::AnyHost(_) => copies.copy_host(plan, server),
        Destination::Site(..) => None,
        // A server's own host uploads its backups.
        Destination::Dataset(name) if copies.repository(name).is_some() => None,
        Destination::Dataset(name) => copies.dataset(name).map(|dataset| dataset.place.host),
    }
}

/// Adds one alert for all servers of a job whose last copy has failed.
fn add_failed_run_alert(
    context: AlertContext<'_>,
    copies: Copies<'_>,
    cluster: &ClusterView,
    plan: &ScheduleState,
    alert: Alert,
    findings: &mut Findings,
) {
    let failing_servers = || {
        plan.failing
            .iter()
            .filter_map(|id| context.inventory.server(*id))
            .filter(|server| copies.schedule_copies(plan, server) && !is_at_site(copies, server))
    };
    if failing_servers().next().is_none() {
        return;
    }
    let tasks = plan
        .runs
        .iter()
        .rev()
        .flat_map(|run| run.tasks.iter().rev());
    let mut ends = tasks.filter_map(|task| context.inventory.task(*task)?.end.as_ref());
    let failure = ends.find_map(|(at, end)| {
        if let TaskOutcome::Failed(problem) = end {
            Some((*at, problem))
        } else {
            None
        }
    });
    let is_unavailable = |host: HostId| {
        !context.is_host_working(host)
            || context.inventory.is_away(host)
            || cluster
                .hosts
                .iter()
                .any(|host_view| host_view.id == host && host_view.unknown_since.is_some())
            || failure.is_some_and(|(at, _)| was_down_at(context, host, at))
    };
    // The failure was on a host that the server has left since, or at a target that was replaced.
    let is_outdated = |server: &Server| {
        let tasks = plan
            .runs
            .iter()
            .rev()
            .flat_map(|run| run.tasks.iter().rev());
        let is_failed = |task: &&Task| {
            task.server() == Some(server.id)
                && matches!(task.end, Some((_, TaskOutcome::Failed(_))))
        };
        tasks
            .filter_map(|id| context.inventory.task(*id))
            .find(is_failed)
            .is_some_and(|task| {
                (server.former_place.is_some() && task.at.host != server.place.host)
                    || task.work.target().is_some_and(|to| is_unavailable(to.host))
            })
    };
    let is_explained = failing_servers().all(|server| {
        copy_target_host(copies, plan, server).is_some_and(is_unavailable)
            || has_silent_site(copies, plan)
            || is_unavailable(server.place.host)
            || context.has_pool_fault(&server.place)
            || is_outdated(server)
    });
    let alert = with_error(alert, failure.map_or("", |(_, problem)| &problem.detail));
    findings.add(with_servers(alert, failing_servers()), is_explained);
}

/// Whether an ended alert shows that a host or its engine service was down at this time.
fn was_down_at(context: AlertContext<'_>, host: HostId, at: Timestamp) -> bool {
    let mut ended = context
        .alerts
        .ended()
        .rev()
        .take_while(|(_, end)| at <= end.after(OUTAGE_GRACE_PERIOD));
    ended.any(|(alert, _)| {
        matches!(
            AlertKind::of(alert),
            Some(AlertKind::HostInactive | AlertKind::EnginesDown | AlertKind::HostStalled)
        ) && alert.host == Some(host)
            && alert.since <= at
    })
}

fn find_for_server(
    context: AlertContext<'_>,
    copies: Copies<'_>,
    server: &Server,
    findings: &mut Findings,
) {
    let target = AlertTarget::server(server);
    let name = &server.profile.name;
    let remedy = format!("`palisade server show {name}` lists its jobs, replicas and backups");
    let alert = |kind, trouble: &str| target.alert(kind, &format!("{name}: {trouble}"), &remedy);
    let is_job_blocked = |plan: &ScheduleState| {
        plan.failing.contains(&server.id)
            || has_silent_site(copies, plan)
            || copy_target_host(copies, plan, server)
                .is_some_and(|host| !context.is_host_working(host))
    };
    let is_explained = !context.is_host_working(server.place.host)
        || awaits_copy_after_takeover(context, server)
        || copies
            .plans_of(server)
            .filter(|plan| copies.schedule_copies(plan, server))
            .any(is_job_blocked);
    let gap = copies.protection_gap(server);
    if let Some(test_gap @ ProtectionGap::RestoreTestFailed(..)) =
        copies.failed_restore_test(server)
    {
        findings
            .found
            .push(alert(AlertKind::CheckFailed, &gap_text(context, &test_gap)));
    }
    match gap {
        Some(ProtectionGap::RestoreTestFailed(..)) => {}
        Some(gap) => findings.add(
            alert(AlertKind::NoCopy, &gap_text(context, &gap)),
            is_explained,
        ),
        None if has_never_been_copied(context, server) => {
            let trouble =
                "it has no replica or backup; add it to a job, or set --exclude-from-backup always";
            findings.add(alert(AlertKind::NoCopy, trouble), is_explained);
        }
        None => {}
    }
    if copies.has_late_recovery_point(server, context.now) {
        findings.add(
            alert(AlertKind::LateCopy, "its newest recovery point is too old"),
            is_explained,
        );
    } else if let Some(site) = site_with_late_copy(context, copies, server) {
        let trouble = format!("its newest recovery point at the site {site} is too old");
        findings.add(alert(AlertKind::LateCopy, &trouble), is_explained);
    } else if copies.has_late_backup(server, context.now) {
        findings.add(
            alert(AlertKind::LateCopy, "its newest backup is too old"),
            is_explained,
        );
    }
}

fn has_never_been_copied(context: AlertContext<'_>, server: &Server) -> bool {
    let is_copy = |point: &RecoveryPoint| {
        matches!(
            point.purpose,
            SnapshotPurpose::Replica(_)
                | SnapshotPurpose::Backup(_)
                | SnapshotPurpose::SentToSite(_)
        )
    };
    server.profile.exclusion != BackupExclusion::Always
        && context.now.since(server.created_at) > TIME_FOR_A_FIRST_COPY
        && !context.inventory.points_of(server.id).iter().any(is_copy)
}

fn site_with_late_copy<'a>(
    context: AlertContext<'a>,
    copies: Copies<'a>,
    server: &Server,
) -> Option<&'a String> {
    copies
        .plans_of(server)
        .filter(|plan| copies.schedule_copies(plan, server))
        .find_map(|plan| {
            let site = site_of(plan)?;
            is_late(
                copies.sites().last_sent_to(site, server.id)?,
                plan.max_fresh_age(server, context.now),
                context.now,
            )
            .then_some(site)
        })
}
