//! The problems of sites and repositories, which are outside the cluster.

use std::time::Duration;

use engine_protocol::LimitUsage;
use log_format::event::{Alert, Integrity, SubjectKind};
use log_format::time::format_seconds;

use super::hosting::Hosting;
use super::tracker::AT_LIMIT_PERCENT;
use crate::common::AlertKind;
use crate::copies::RepositoryState;
use crate::inventory::{AlertTarget, Findings, Server, with_error, with_servers};
use crate::sites::SiteState;

/// Twice the longest interval of a job, plus two hours for the transfer.
const MAX_SILENCE_OF_SOURCE: Duration = Duration::from_secs(50 * 3_600);
/// How long a backup of the cluster's state may be overdue. The backup has to wait for the other
/// tasks of its dataset.
const MAX_DELAY_OF_STATE: Duration = Duration::from_secs(3_600);

pub(super) fn find(hosting: Hosting<'_>, findings: &mut Findings) {
    for state in hosting.compute.sites().all() {
        let name = &state.site.name;
        let target = AlertTarget::named(SubjectKind::Cluster, &format!("site/{name}"), name);
        findings
            .found
            .extend(site_unreachable_alert(state, &target));
        findings
            .found
            .extend(site_took_over_alert(hosting, name, &target));
        find_quota_alerts(hosting, state, &target, findings);
        if let Some((alert, policy)) =
            late_source_alert(hosting, state, &target).zip(state.site.policy())
        {
            findings.add(alert, !hosting.context().is_host_working(policy.host));
        }
    }
    for (name, state) in hosting.compute.copies().repositories() {
        let Some(alert) = repository_alert(hosting, name, state) else {
            continue;
        };
        let is_explained = hosting
            .compute
            .copies()
            .dataset(name)
            .is_some_and(|dataset| !hosting.context().is_host_working(dataset.place.host));
        findings.add(alert, is_explained);
    }
}

fn repository_alert(hosting: Hosting<'_>, name: &str, state: &RepositoryState) -> Option<Alert> {
    let target = AlertTarget::named(SubjectKind::Cluster, &format!("dataset/{name}"), name);
    if let Some(problem) = state.checks.damage() {
        let (text, remedy) = if matches!(state.checks.integrity, Some(Integrity::LacksData(_))) {
            ("backups in its repository lack data", "run its jobs, which store that data again; then remove the backups that still fail `palisade backup check`".to_owned())
        } else {
            let first_step = if state.keeps_all() {
                "repair it where it is pruned, then "
            } else {
                ""
            };
            (
                "its repository is damaged, which can spoil new backups",
                format!("{first_step}run `palisade backup dataset check {name}`"),
            )
        };
        return Some(with_error(
            target.alert(
                AlertKind::RepositoryFailing,
                &format!("dataset {name}: {text}"),
                &remedy,
            ),
            &problem.detail,
        ));
    }
    if let Some(problem) = &state.problem {
        let text = format!("dataset {name}: old backups cannot be pruned from its repository");
        let remedy =
            format!("`palisade backup dataset set {name}` tries again, and takes new keys");
        return Some(with_error(
            target.alert(AlertKind::RepositoryFailing, &text, &remedy),
            &problem.detail,
        ));
    }
    let is_late = state.state_overdue(hosting.now)? > MAX_DELAY_OF_STATE
        && !hosting.compute.copies().is_repository_busy(name);
    let text = format!("dataset {name}: the cluster's state is not backed up");
    let remedy = "`palisade doctor` on the dataset's host shows the error of the task state_backup";
    is_late.then(|| target.alert(AlertKind::RepositoryFailing, &text, remedy))
}

fn find_quota_alerts(
    hosting: Hosting<'_>,
    state: &SiteState,
    target: &AlertTarget,
    findings: &mut Findings,
) {
    let name = &state.site.name;
    let Some(limit) = state.site.policy().and_then(|policy| policy.quota_bytes) else {
        return;
    };
    let usage = LimitUsage {
        used: hosting.compute.copies().bytes_of_source(name),
        limit,
    };
    let kinds = (AlertKind::SiteNearlyFull, AlertKind::SiteFull);
    let alert = |kind| {
        let amount = if kind == kinds.1 {
            "its quota, so new recovery points are refused"
        } else {
            "most of its quota"
        };
        let remedy = format!(
            "raise it with `palisade site set {name} --quota SIZE`, or keep fewer recovery points"
        );
        target.alert(
            kind,
            &format!("the source {name} has used up {amount}"),
            &remedy,
        )
    };
    findings.add_limit(
        &hosting.views.mail.alerts,
        usage,
        usage.is_at_least_percent(AT_LIMIT_PERCENT),
        alert(kinds.0),
        alert(kinds.1),
    );
}

fn site_unreachable_alert(state: &SiteState, target: &AlertTarget) -> Option<Alert> {
    let (since, problem) = state.problem.as_ref()?;
    let text = format!("the site {} does not answer", state.site.name);
    let alert = target.alert(
        AlertKind::SiteUnreachable,
        &text,
        "`palisade site list` has its address",
    );
    Some(Alert {
        since: *since,
        ..with_error(alert, &problem.detail)
    })
}

fn site_took_over_alert(hosting: Hosting<'_>, site: &str, target: &AlertTarget) -> Option<Alert> {
    let takeover = |server: &Server| {
        hosting
            .compute
            .sites()
            .taken_over_by(server.id)
            .filter(|takeover| takeover.site == site)
    };
    let since = hosting
        .compute
        .inventory()
        .servers()
        .filter_map(takeover)
        .map(|takeover| takeover.since)
        .min()?;
    let text = format!("the site {site} runs servers of this cluster");
    let remedy = format!("`palisade site failback {site} --all` fetches them back");
    let servers = hosting
        .compute
        .inventory()
        .servers()
        .filter(|server| takeover(server).is_some());
    Some(Alert {
        since,
        ..with_servers(
            target.alert(AlertKind::SiteTookOver, &text, &remedy),
            servers,
        )
    })
}

/// The alert about a source cluster that sends no recovery points. A source whose servers run here
/// is exempt, since it has nothing to send.
fn late_source_alert(
    hosting: Hosting<'_>,
    state: &SiteState,
    target: &AlertTarget,
) -> Option<Alert> {
    let name = &state.site.name;
    let newest = hosting
        .newest_points_of(name)
        .map(|point| point.taken_at)
        .max()?;
    let is_expected = state.site.pin.is_some()
        && hosting
            .compute
            .failover()
            .servers_taken_over_from(name)
            .next()
            .is_none();
    (is_expected && hosting.now.since(newest) > MAX_SILENCE_OF_SOURCE).then(|| {
        let limit = format_seconds(MAX_SILENCE_OF_SOURCE.as_secs());
        let text = format!("the source {name} has sent no recovery point for more than {limit}");
        target.alert(
            AlertKind::SiteLate,
            &text,
            &format!("`palisade replication list` at {name} shows its jobs"),
        )
    })
}
