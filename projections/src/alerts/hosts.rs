//! The problems of hosts: hosts that do not answer, and faults that hosts report about themselves.

use log_format::event::{Alert, EnforcementMode, LeaseAbsence, SubjectKind, TestOutcome};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::hosting::Hosting;
use crate::cluster::HostState;
use crate::cluster::cluster_view::{ClusterView, HostView};
use crate::cluster::host_status::{DiskState, FirewallMode, GeoStatus, HostStatus};
use crate::common::times::DAY;
use crate::common::{AlertKind, SELF_TEST_REMEDY, moment};
use crate::failover::with_outcomes;
use crate::inventory::{AlertTarget, Findings, Server, with_servers};

/// Hosts test themselves once a day.
const TEST_IS_OLD_DAYS: u32 = 2;
/// Publishers build a new country database each month.
const COUNTRIES_ARE_OLD_DAYS: u32 = 60;

pub(super) fn find(hosting: Hosting<'_>, cluster: &ClusterView, findings: &mut Findings) {
    let dangers = cluster.dangers();
    for host in &cluster.hosts {
        let target = AlertTarget::host(host.id, &host.name);
        if let Some(HostState::Inactive { last_heard }) =
            hosting.views.hosts.get(host.id).map(|row| row.state)
        {
            findings
                .found
                .push(host_down_alert(hosting, host, last_heard));
        }
        findings
            .found
            .extend(
                dangers
                    .iter()
                    .filter(|danger| danger.host == host.id)
                    .map(|danger| {
                        let remedy = if danger.remedy.is_empty() {
                            "see `palisade doctor`"
                        } else {
                            &danger.remedy
                        };
                        target.alert(
                            danger.kind,
                            &format!("{}: {}", host.name, danger.trouble),
                            remedy,
                        )
                    }),
            );
        let (Some(status), None) = (&host.status, host.unknown_since) else {
            findings
                .undecided
                .extend(undecidable_alerts(hosting, host.id));
            continue;
        };
        if hosting.views.settings.current().mode == EnforcementMode::Watch {
            findings.explained.insert(target.id(AlertKind::NotDropping));
        }
        let troubles = [
            firewall_alert(&target, status),
            sensor_alert(&target, status),
            country_database_alert(&target, &status.geo, hosting.now),
        ];
        let is_witness = hosting.views.hosts.is_witness(host.id);
        // A sensor's alert about the same host has the same id, and says more.
        let has_sensor_alert = |alert: &Alert| {
            dangers
                .iter()
                .any(|danger| danger.host == host.id && AlertKind::of(alert) == Some(danger.kind))
        };
        if !is_witness {
            findings.found.extend(troubles.into_iter().flatten());
        }
        findings.found.extend(
            self_test_alerts(&target, host, hosting.now).filter(|alert| !has_sensor_alert(alert)),
        );
        findings
            .found
            .extend(engines_down_alert(hosting, &target, host.id));
        find_disk_alerts(&target, status, findings);
    }
}

/// Alerts about the hosts that do not answer this one, but that the log still lists as active.
pub(super) fn unrecorded_host_down_alerts<'a>(
    hosting: Hosting<'a>,
    cluster: &'a ClusterView,
) -> impl Iterator<Item = Alert> {
    let is_unrecorded = move |host: &&HostView| {
        !matches!(
            hosting.views.hosts.get(host.id).map(|row| row.state),
            Some(HostState::Inactive { .. })
        )
    };
    cluster
        .hosts
        .iter()
        .filter(is_unrecorded)
        .filter_map(move |host| Some(host_down_alert(hosting, host, host.unknown_since?)))
}

/// The ids of the open alerts about a host that cannot be judged while the host does not answer.
fn undecidable_alerts(hosting: Hosting<'_>, host: HostId) -> impl Iterator<Item = String> {
    let alerts = hosting.views.mail.alerts.open().map(|open| &open.alert);
    let host_alerts = alerts
        .filter(move |alert| alert.subject.kind == SubjectKind::Host && alert.host == Some(host));
    let can_be_judged_from_log = |kind| {
        matches!(
            kind,
            Some(AlertKind::HostInactive | AlertKind::FailoverHeld | AlertKind::HostStalled)
        )
    };
    host_alerts
        .filter(move |alert| !can_be_judged_from_log(AlertKind::of(alert)))
        .map(|alert| alert.id.clone())
}

fn host_down_alert(hosting: Hosting<'_>, host: &HostView, since: Timestamp) -> Alert {
    let name = &host.name;
    let long_lease = hosting.long_lease_until(host.id);
    let alert = |text: &str, remedy: &str| Alert {
        since,
        ..AlertTarget::host(host.id, name).alert(
            AlertKind::HostInactive,
            &format!("{name} does not answer{text}"),
            remedy,
        )
    };
    let running_servers = || {
        hosting
            .compute
            .inventory()
            .servers()
            .filter(|server| server.is_on && server.place.host == host.id)
    };
    let start_remedy = "run `systemctl start palisade` there";
    let check_remedy = "check its power and its network, and `systemctl status palisade` there";
    let alert = match (
        hosting
            .compute
            .inventory()
            .leases_of(host.id)
            .policy
            .absence,
        long_lease,
    ) {
        (None, _) => alert("", check_remedy),
        (Some(LeaseAbsence::ShutDown), _) => alert(", since it was shut down", "start the host"),
        (Some(LeaseAbsence::Stopped(_)), until) => {
            let text = ", since Palisade was stopped there";
            match until.filter(|until| hosting.now < *until) {
                // No server is affected yet, so no customer sees this alert.
                Some(_) if running_servers().next().is_none() => return alert(text, start_remedy),
                Some(until)
                    if !running_servers().any(|server| hosting.has_fallen_silent(server)) =>
                {
                    let servers = Vec::from_iter(running_servers());
                    return alert(
                        &format!(
                            "{text}; {}",
                            servers_run_until_text(hosting, &servers, until)
                        ),
                        start_remedy,
                    );
                }
                Some(_) | None => alert(text, start_remedy),
            }
        }
    };
    let long_lease = long_lease.filter(|until| *until <= hosting.now);
    match hosting.compute.inventory().down_since(host.id) {
        Some(_) => with_outcomes(
            hosting.context(),
            hosting.compute.failover(),
            alert,
            host.id,
            since.max(long_lease.unwrap_or(since)),
        ),
        // No failover is planned until the log records the host as inactive.
        None => with_servers(alert, running_servers()),
    }
}

fn servers_run_until_text(
    Hosting { compute, .. }: Hosting<'_>,
    servers: &[&Server],
    end: Timestamp,
) -> String {
    let (gateway_fenced, others): (Vec<&Server>, Vec<&Server>) = servers
        .iter()
        .partition(|server| compute.failover().is_kept_by_gateway(server));
    let until = format!(
        "until {}, when they are self-fenced and automatic failovers begin",
        moment(end)
    );
    if gateway_fenced.is_empty() {
        format!("its servers run on, the replicated ones {until}")
    } else if others
        .iter()
        .any(|server| compute.failover().is_leased(server) && compute.failover().has_lease(server))
    {
        format!("its servers run on, the replicated ones that no gateway fences {until}")
    } else if gateway_fenced
        .iter()
        .all(|server| compute.networks().is_answering(server.id))
    {
        "its servers answer and run on".to_owned()
    } else {
        "its servers run on while their gateway reaches it".to_owned()
    }
}

fn engines_down_alert(hosting: Hosting<'_>, target: &AlertTarget, host: HostId) -> Option<Alert> {
    let since = hosting
        .compute
        .inventory()
        .host(host)
        .filter(|engine_host| !engine_host.is_answering)?
        .failed_at;
    let is_leased = |server: &&Server| {
        server.place.host == host
            && server.is_on
            && hosting.compute.failover().is_leased(server)
            && hosting.compute.failover().has_lease(server)
    };
    let (still_connected, unplugged): (Vec<&Server>, Vec<&Server>) =
        (hosting.compute.inventory().servers().filter(is_leased)).partition(|server| {
            hosting.compute.failover().is_kept_by_gateway(server)
                || hosting.compute.networks().is_answering(server.id)
        });
    let text = format!("the engine service of {} does not answer", target.name());
    let alert = |text: &str| {
        target.alert(
            AlertKind::EnginesDown,
            text,
            "run `systemctl restart palisade-engines` there",
        )
    };
    let alert = if hosting.compute.inventory().down_since(host).is_none() {
        with_servers(
            alert(&text),
            hosting
                .compute
                .inventory()
                .servers()
                .filter(|server| server.is_on && server.place.host == host),
        )
    } else if !unplugged.is_empty() {
        let quantifier = if still_connected.is_empty() {
            "its replicated"
        } else {
            "some of its"
        };
        with_outcomes(
            hosting.context(),
            hosting.compute.failover(),
            alert(&format!("{text}, so {quantifier} servers are self-fenced")),
            host,
            since,
        )
    } else {
        with_outcomes(
            hosting.context(),
            hosting.compute.failover(),
            alert(&text),
            host,
            since,
        )
    };
    Some(alert).filter(|alert| !alert.servers.is_empty())
}

fn find_disk_alerts(target: &AlertTarget, status: &HostStatus, findings: &mut Findings) {
    let name = target.name();
    let remedy = "make room on the disk of its data directory, or shorten the log's retention";
    if status.disk == DiskState::Low {
        let text = format!(
            "the disk of {name} is full; while it is the leader, the cluster refuses most changes"
        );
        findings
            .found
            .push(target.alert(AlertKind::HostDiskFull, &text, remedy));
        findings
            .undecided
            .insert(target.id(AlertKind::HostDiskNearlyFull));
    } else if status.is_disk_filling {
        let text = format!("the disk of {name} is nearly full");
        findings
            .found
            .push(target.alert(AlertKind::HostDiskNearlyFull, &text, remedy));
    }
}

fn firewall_alert(target: &AlertTarget, status: &HostStatus) -> Option<Alert> {
    let (kind, text) = match status.firewall.mode {
        FirewallMode::Enforcing => return None,
        FirewallMode::Failing => (
            AlertKind::FirewallFailing,
            format!("the firewall of {} fails", target.name()),
        ),
        FirewallMode::Off | FirewallMode::WatchOnly => (
            AlertKind::NotDropping,
            format!("{}: nothing is dropped", target.name()),
        ),
    };
    let reason = &status.firewall.reason;
    let text = if reason.is_empty() {
        text
    } else {
        format!("{text}: {reason}")
    };
    Some(target.alert(kind, &text, "see `palisade doctor`"))
}

fn sensor_alert(target: &AlertTarget, status: &HostStatus) -> Option<Alert> {
    let text = format!("{}: no sensor runs, so attacks are not seen", target.name());
    let remedy = "name the devices on which SIP arrives in sensor.devices of palisade.toml, and restart the \
                  service; `palisade doctor` shows other causes";
    matches!(status.sensor.source.as_str(), "" | "off")
        .then(|| target.alert(AlertKind::NoSensor, &text, remedy))
}

fn country_database_alert(target: &AlertTarget, geo: &GeoStatus, now: Timestamp) -> Option<Alert> {
    let trouble = match geo.database {
        None => "no country database".to_owned(),
        Some(_) if !geo.problem.is_empty() => geo.problem.clone(),
        Some((_, built)) if now.since(built) <= COUNTRIES_ARE_OLD_DAYS * DAY => return None,
        Some((_, built)) => format!("the country database dates from {:.10}", built.to_string()),
    };
    let text = format!("{}: {trouble}", target.name());
    Some(target.alert(
        AlertKind::Countries,
        &text,
        "`palisade geo update` fetches one",
    ))
}

/// One alert for the systems that a host does not protect, and one for the systems without a recent
/// passed self-test.
fn self_test_alerts(
    target: &AlertTarget,
    host: &HostView,
    now: Timestamp,
) -> impl Iterator<Item = Alert> {
    let mut unprotected = Vec::new();
    let mut untested = Vec::new();
    for (system, test) in &host.tests {
        let result_text = format!("the test of {system} ended as {}", test.outcome.name());
        if test.outcome == TestOutcome::Unprotected {
            unprotected.push(result_text);
        } else if test.outcome != TestOutcome::Passed {
            untested.push(result_text);
        } else if now.since(test.at) > TEST_IS_OLD_DAYS * DAY {
            untested.push(format!(
                "{system} was last tested on {:.10}",
                test.at.to_string()
            ));
        }
    }
    let groups = [
        (AlertKind::Unprotected, unprotected),
        (AlertKind::Untested, untested),
    ];
    groups
        .into_iter()
        .filter(|(_, troubles)| !troubles.is_empty())
        .map(|(kind, troubles)| {
            target.alert(
                kind,
                &format!("{}: {}", target.name(), troubles.join(", ")),
                SELF_TEST_REMEDY,
            )
        })
}
