//! The troubles that only this host can see, as alerts: those of its servers, pools and phones.

use api::ports::{ServerCondition, ServerHealth};
use api_types::compute::{Service, ServiceState, TrunkState};
use engine_protocol::{Pause, PoolFault};
use log_format::event::{Alert, PoolRef, ServiceCheck};
use projections::alerts::{About, AlertKind, Findings, with_servers};
use projections::decide::{Alerts, Vps};
use projections::read::ReadModels;
use sensors::service::Summary;

/// Fewer lapsed phones than this are no sign of a common cause.
const MIN_PHONES_GONE: u32 = 2;
/// The most trunks that a sentence names.
const MAX_NAMED_TRUNKS: usize = 3;
/// The kinds that stand for a server that does not serve.
const OUTAGES: [AlertKind; 3] =
    [AlertKind::ServerSilent, AlertKind::ServerPaused, AlertKind::ServerKeepsEnding];

/// What the host has seen of a server that is to run.
pub(super) struct Seen<'a> {
    pub(super) vps: &'a Vps,
    pub(super) health: &'a ServerHealth,
    pub(super) check: Option<&'a ServiceCheck>,
    pub(super) pause: Option<Pause>,
    /// Whether it has passed its check since it last missed one.
    pub(super) is_proven: bool,
    pub(super) has_pool_fault: bool,
}

pub(super) fn of_pool(views: &ReadModels, place: &PoolRef, fault: PoolFault) -> Alert {
    let (kind, trouble, remedy) = match fault {
        PoolFault::Gone => (AlertKind::PoolGone, "is gone", "mount its disk, or import its zpool"),
        PoolFault::ReadOnly => (
            AlertKind::PoolReadOnly,
            "is read-only",
            "`dmesg` there says why; make room on its disk or replace it, and reboot the host",
        ),
    };
    let host = views.hosts.get(place.host).map(|row| row.name.visible()).unwrap_or_default();
    let text = format!("{host}: the pool {} {trouble}", place.pool);
    let servers = views.compute.servers().filter(|vps| vps.is_on && vps.place == *place);
    with_servers(About::pool(place.host, &place.pool).alert(kind, &text, remedy), servers)
}

/// The ids of all alerts that a server can have; none unless a task works on it.
pub(super) fn ids_during_task(views: &ReadModels, vps: &Vps) -> Vec<String> {
    if !views.compute.open_jobs().any(|job| job.vps() == Some(vps.id)) {
        return Vec::new();
    }
    let about = About::server(vps);
    AlertKind::ALL.iter().map(|kind| about.id(*kind)).collect()
}

pub(super) fn of_server(seen: &Seen<'_>, summary: &Summary, log: &Alerts, findings: &mut Findings) {
    let (about, name) = (About::server(seen.vps), &seen.vps.profile.name);
    let output = format!("`palisade vps logs {name}` shows its output");
    let outage = seen.health.condition.and_then(|condition| match condition {
        ServerCondition::Starting | ServerCondition::Running => None,
        ServerCondition::Silent => {
            let text = match seen.check {
                Some(ServiceCheck::Sip(port)) => format!("{name} does not answer SIP on port {port}"),
                Some(_) | None => format!("{name} fails the command of its check"),
            };
            Some((
                AlertKind::ServerSilent,
                text,
                format!("{output}, and `palisade vps restart {name}` restarts it"),
            ))
        }
        ServerCondition::Paused if seen.pause == Some(Pause::PoolFull) => {
            let pool = &seen.vps.place.pool;
            let remedy =
                "it goes on once the pool has room: delete snapshots, or move another machine".to_owned();
            Some((
                AlertKind::ServerPaused,
                format!("{name} is paused, since its pool {pool} is full"),
                remedy,
            ))
        }
        ServerCondition::Paused => {
            let remedy = format!("`palisade vps restart {name}` restarts it");
            Some((AlertKind::ServerPaused, format!("{name} is paused"), remedy))
        }
        ServerCondition::KeepsEnding => {
            let cause = seen.health.endings.as_ref().map_or("", |endings| &endings.cause);
            Some((AlertKind::ServerKeepsEnding, format!("{name} keeps ending: {cause}"), output))
        }
    });
    let is_well =
        seen.health.condition == Some(ServerCondition::Running) && (seen.check.is_none() || seen.is_proven);
    if !is_well {
        // An outage is over once the server serves, not when it merely starts again or fails in
        // another way.
        findings.undecided.extend(OUTAGES.map(|kind| about.id(kind)));
    }
    if let Some((kind, text, remedy)) = &outage {
        findings.add(about.alert(*kind, text, remedy), seen.has_pool_fault);
    }
    let is_out = outage.is_some() || seen.health.condition == Some(ServerCondition::Starting);
    let listing = &format!("`palisade vps phones {name}` lists the phones");
    of_phones(
        System { about: &about, listing, service: &seen.health.service, summary, is_out },
        log,
        findings,
    );
}

pub(super) fn of_system(
    about: &About,
    service: &Service,
    summary: &Summary,
    log: &Alerts,
    findings: &mut Findings,
) {
    let is_silent = service.state == ServiceState::Silent;
    if is_silent {
        let text = format!("{} does not answer its phones", about.name());
        findings.found.push(about.alert(AlertKind::SystemSilent, &text, "look at that system's machine"));
    }
    let listing = "the page Endpoints lists the phones";
    of_phones(System { about, listing, service, summary, is_out: is_silent }, log, findings);
}

/// A server or a named system, with its phones.
#[derive(Clone, Copy)]
struct System<'a> {
    about: &'a About,
    /// Says where its phones are listed.
    listing: &'a str,
    service: &'a Service,
    summary: &'a Summary,
    /// Whether it does not serve, which explains lapsed phones and trunks.
    is_out: bool,
}

fn of_phones(system: System<'_>, log: &Alerts, findings: &mut Findings) {
    let System { about, listing, service, summary, is_out } = system;
    let (name, blocked) = (about.name(), service.blocked_addresses.unwrap_or(0));
    if 0 < blocked {
        let text = format!("{name}: an address from which its phones work is blocked");
        let remedy = format!("{listing}, and `palisade unblock ADDRESS` lets them back in");
        findings.found.push(about.alert(AlertKind::PhonesBlocked, &text, &remedy));
    }
    if 0 < summary.lapsed {
        let id = about.id(AlertKind::PhonesGone);
        // The alert begins with a sudden loss, and lasts until most of the phones are back.
        let gone = if log.get(&id).is_some() { summary.lapsed } else { summary.lapsed_last_hour };
        if summary.phones.is_none() {
            findings.undecided.insert(id);
        } else if MIN_PHONES_GONE <= gone && summary.phones < Some(gone) {
            let text = format!("{name}: most of its phones are gone");
            let remedy = format!("{listing}; ask whether their office has power and internet");
            findings.add(about.alert(AlertKind::PhonesGone, &text, &remedy), is_out || 0 < blocked);
        }
    }
    let failing =
        service.trunks.iter().filter(|trunk| trunk.state != TrunkState::Registered).take(MAX_NAMED_TRUNKS);
    let failing = Vec::from_iter(failing.map(|trunk| match trunk.status {
        Some(status) => format!("{} refuses it with {status}", trunk.registrar),
        None => format!("{} does not answer", trunk.registrar),
    }));
    if !failing.is_empty() {
        let text = format!("{name}: a trunk does not register: {}", failing.join(", "));
        let remedy = "check the trunk's account and password, or ask the carrier";
        findings.add(about.alert(AlertKind::TrunkUnregistered, &text, remedy), is_out);
    } else if is_out {
        findings.undecided.insert(about.id(AlertKind::TrunkUnregistered));
    }
}
