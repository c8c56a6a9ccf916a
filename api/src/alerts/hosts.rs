//! The troubles of hosts: those that do not answer, and what the others report of themselves.

use log_format::event::{Alert, EnforcementMode, SubjectKind, TestOutcome};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::alerts::{About, AlertKind, Findings, with_servers};
use projections::decide::HostState;
use projections::host_status::{FirewallMode, GeoStatus, HostStatus};
use projections::times::DAY;

use crate::dto::compute::ComputeView;
use crate::ports::{ClusterView, HostView};

/// Hosts test themselves once a day.
const TEST_IS_OLD_DAYS: u32 = 2;
/// Publishers build a new country database each month.
const COUNTRIES_ARE_OLD_DAYS: u32 = 60;

pub(super) fn find(shown: ComputeView<'_>, cluster: &ClusterView, findings: &mut Findings) {
    let noticed = cluster.alerts();
    for host in &cluster.hosts {
        let about = About::host(host.id, &host.name);
        if let Some(HostState::Inactive { last_heard }) = shown.views.hosts.get(host.id).map(|row| row.state)
        {
            findings.found.push(down(shown, host, last_heard));
        }
        findings.found.extend(noticed.iter().filter(|alert| alert.host == host.id).map(|alert| {
            let (trouble, remedy) =
                alert.detail.split_once(". ").unwrap_or((&alert.detail, "see `palisade doctor`"));
            about.alert_of_word(&alert.kind, &format!("{}: {trouble}", host.name), remedy)
        }));
        let Some(status) = host.status.as_ref().filter(|_| host.unknown_since.is_none()) else {
            findings.undecided.extend(own_alerts(shown, host.id));
            continue;
        };
        if shown.views.settings.current().mode == EnforcementMode::Watch {
            findings.explained.insert(about.id(AlertKind::NotDropping));
        }
        let troubles =
            [firewall(&about, status), sensor(&about, status), countries(&about, &status.geo, shown.now)];
        findings.found.extend(troubles.into_iter().flatten().chain(tests(&about, host, shown.now)));
        findings.found.extend(engines(shown, &about, host.id));
    }
}

/// The hosts that this one does not hear, although the log may not say so yet.
pub(super) fn unheard<'a>(shown: ComputeView<'a>, cluster: &'a ClusterView) -> impl Iterator<Item = Alert> {
    cluster.hosts.iter().filter_map(move |host| Some(down(shown, host, host.unknown_since?)))
}

/// The ids of the open alerts about a host, which cannot be judged while it is not heard.
fn own_alerts(shown: ComputeView<'_>, host: HostId) -> impl Iterator<Item = String> {
    let alerts = shown.views.mail.alerts.open().map(|open| &open.alert);
    let own = alerts.filter(move |alert| alert.subject.kind == SubjectKind::Host && alert.host == Some(host));
    own.filter(|alert| AlertKind::of(alert) != Some(AlertKind::HostInactive)).map(|alert| alert.id.clone())
}

fn with_running_servers(shown: ComputeView<'_>, alert: Alert, host: HostId) -> Alert {
    with_servers(alert, shown.compute.servers().filter(|vps| vps.is_on && vps.place.host == host))
}

fn down(shown: ComputeView<'_>, host: &HostView, since: Timestamp) -> Alert {
    let text = format!("{} does not answer", host.name);
    let remedy = "check its power and its network, and `systemctl status palisade` there";
    let alert = About::host(host.id, &host.name).alert(AlertKind::HostInactive, &text, remedy);
    let mut alert = Alert { since, ..with_running_servers(shown, alert, host.id) };
    if !alert.servers.is_empty() {
        alert.remedy += "; `palisade vps takeover NAME --to HOST` starts a server from its newest copy";
    }
    alert
}

fn engines(shown: ComputeView<'_>, about: &About, host: HostId) -> Option<Alert> {
    shown.compute.host(host).filter(|known| !known.is_answering)?;
    let text = format!("the engine service of {} does not answer", about.name());
    let alert = about.alert(AlertKind::EnginesDown, &text, "run `systemctl restart palisade-engines` there");
    Some(with_running_servers(shown, alert, host)).filter(|alert| !alert.servers.is_empty())
}

fn firewall(about: &About, status: &HostStatus) -> Option<Alert> {
    let (kind, text) = match status.firewall.mode {
        FirewallMode::Enforcing => return None,
        FirewallMode::Failing => {
            (AlertKind::FirewallFailing, format!("the firewall of {} fails", about.name()))
        }
        FirewallMode::Off | FirewallMode::WatchOnly => {
            (AlertKind::NotDropping, format!("{}: nothing is dropped", about.name()))
        }
    };
    let reason = &status.firewall.reason;
    let text = if reason.is_empty() { text } else { format!("{text}: {reason}") };
    Some(about.alert(kind, &text, "see `palisade doctor`"))
}

fn sensor(about: &About, status: &HostStatus) -> Option<Alert> {
    let text = format!("{}: no sensor runs, so attacks are not seen", about.name());
    matches!(status.sensor.source.as_str(), "" | "off")
        .then(|| about.alert(AlertKind::NoSensor, &text, "see `palisade doctor`"))
}

fn countries(about: &About, geo: &GeoStatus, now: Timestamp) -> Option<Alert> {
    let trouble = match geo.database {
        None => "no country database".to_owned(),
        Some(_) if !geo.problem.is_empty() => geo.problem.clone(),
        Some((_, built)) if now.since(built) <= COUNTRIES_ARE_OLD_DAYS * DAY => return None,
        Some((_, built)) => format!("the country database is of {:.10}", built.to_string()),
    };
    let text = format!("{}: {trouble}", about.name());
    Some(about.alert(AlertKind::Countries, &text, "`palisade geo update` fetches one"))
}

/// One alert for the systems that a host does not protect, and one for those without a good test.
fn tests(about: &About, host: &HostView, now: Timestamp) -> impl Iterator<Item = Alert> {
    let (mut unprotected, mut untested) = (Vec::new(), Vec::new());
    for (system, test) in &host.tests {
        let ended = format!("the test of {system} ended as {}", test.outcome.name());
        if test.outcome == TestOutcome::Unprotected {
            unprotected.push(ended);
        } else if test.outcome != TestOutcome::Passed {
            untested.push(ended);
        } else if TEST_IS_OLD_DAYS * DAY < now.since(test.at) {
            untested.push(format!("{system} was last tested on {:.10}", test.at.to_string()));
        }
    }
    let groups = [(AlertKind::Unprotected, unprotected), (AlertKind::Untested, untested)];
    groups.into_iter().filter(|(_, troubles)| !troubles.is_empty()).map(|(kind, troubles)| {
        about.alert(
            kind,
            &format!("{}: {}", about.name(), troubles.join(", ")),
            "`palisade selftest` tests again",
        )
    })
}
