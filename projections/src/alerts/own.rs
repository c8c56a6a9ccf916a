//! The problems that only one host can see: those of its servers, pools, background tasks and named
//! telephone systems.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use engine_protocol::{
    Connection, Gauges, LimitUsage, MemoryKills, PauseReason, PoolFault, PoolLiveness,
    SnapshotTrouble,
};
use log_format::event::{
    Alert, HealthCheckSetting, Mac, PoolRef, ServerOption, StoreKind, SubjectKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::outcomes::{AudioOutcomes, Outcome};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::hosting::Hosting;
use super::responsible_host;
use super::tracker::AT_LIMIT_PERCENT;
use crate::cluster::cluster_view::ClusterView;
use crate::common::AlertKind;
use crate::common::times::DAY;
use crate::inventory::alerts::disks;
use crate::inventory::{AlertTarget, Findings, Server, ServerPhase, with_servers};
use crate::model::Compute;
use crate::servers::alerts::{audio, phones};
use crate::servers::{PhoneFacts, System};

/// A disk with less free space cannot store a voicemail, since the file system needs some of it.
const MIN_FREE_BYTES: u64 = 4 << 20;
/// The alert about the cluster's CA begins this many days before the CA expires.
const AUTHORITY_NOTICE_DAYS: u32 = 365;
/// The kinds of alerts that mean that a server is out of service.
const OUTAGE_KINDS: [AlertKind; 3] = [
    AlertKind::ServerSilent,
    AlertKind::ServerPaused,
    AlertKind::ServerKeepsEnding,
];

/// What a host has observed in one poll.
#[derive(Debug, Clone, Default)]
pub struct OwnFacts {
    pub background_tasks: Vec<FailingBackgroundTask>,
    /// `None` if the engine service does not answer.
    pub pools: Option<Vec<PoolLiveness>>,
    /// The host's servers that are switched on.
    pub servers: Vec<ServerFacts>,
    /// The named telephone systems whose traffic the host sees.
    pub systems: Vec<SystemFacts>,
    /// Whether audio arrives well through the host's uplink.
    pub uplink_audio: Outcome<u32>,
    /// When the newest CA that the host trusts expires.
    pub authority_expires_at: Option<Timestamp>,
    /// The machines outside the cluster that answer for addresses of its servers.
    pub foreign_machines: BTreeMap<IpAddr, Mac>,
}

#[derive(Debug, Clone)]
pub struct FailingBackgroundTask {
    pub name: &'static str,
    /// The task's last error.
    pub problem: String,
}

/// What a host has observed of a server that is switched on.
#[derive(Debug, Clone, Default)]
pub struct ServerFacts {
    pub id: ServerId,
    /// `None` if the engine service does not answer.
    pub condition: Option<ServerCondition>,
    pub pause: Option<PauseReason>,
    /// The cause of the server's last exit.
    pub last_exit_cause: String,
    /// Whether the server has passed a health check since it last failed one.
    pub has_passed_check: bool,
    /// The state of the server's port, and its usage of its limits.
    pub gauges: Gauges,
    pub memory_kills: Option<MemoryKills>,
    pub audio: AudioOutcomes,
    pub phones: PhoneFacts,
}

/// What a host has seen of a named telephone system.
#[derive(Debug, Clone)]
pub struct SystemFacts {
    pub target: AlertTarget,
    pub phones: PhoneFacts,
}

/// Whether a server that is switched on is in service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerCondition {
    /// The server has no process, or has not answered since its start.
    Starting,
    /// The server answers its health check, or is not expected to.
    Running,
    /// The server runs, but does not answer its health check.
    Silent,
    /// The server is paused or frozen.
    Paused,
    /// The server exits soon after each start.
    KeepsEnding,
}

/// Why a server that runs is off the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffNetwork {
    LeaseEnded,
    /// A port is out of its bridge, or its interface is down.
    PortUnplugged,
    /// The server's NIC lacks its address.
    AddressMissing,
    /// The host does not reach the server's network.
    UplinkDown,
    /// The server's address is not routed to its host.
    NotRouted,
}

impl OffNetwork {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::LeaseEnded => "lease_ended",
            Self::PortUnplugged => "port_unplugged",
            Self::AddressMissing => "address_missing",
            Self::UplinkDown => "uplink_down",
            Self::NotRouted => "not_routed",
        }
    }
}

/// Why a server is off the network, according to the log and to the host's view of its port.
pub fn off_network_cause(
    compute: &Compute,
    server: &Server,
    connection: Option<Connection>,
) -> Option<OffNetwork> {
    let may_be_connected = || {
        compute
            .networks()
            .probe_answer_of(server.id)
            .map_or(compute.failover().is_kept_by_gateway(server), |entry| {
                entry.0
            })
    };
    let has_no_lease = compute.inventory().down_since(server.place.host).is_some()
        && compute.failover().is_leased(server)
        && compute.failover().has_lease(server)
        && !may_be_connected();
    let cause = match connection {
        Some(Connection::LeaseEnded) => OffNetwork::LeaseEnded,
        None if has_no_lease => OffNetwork::LeaseEnded,
        Some(Connection::PortUnplugged) => OffNetwork::PortUnplugged,
        Some(Connection::AddressMissing) => OffNetwork::AddressMissing,
        Some(Connection::Connected) | None => {
            let uplink = compute
                .inventory()
                .lost_uplink(server.place.host, &server.profile.nics)
                .map(|_| OffNetwork::UplinkDown);
            uplink.or_else(|| {
                compute
                    .networks()
                    .unreachable_address(server)
                    .map(|_| OffNetwork::NotRouted)
            })?
        }
    };
    (compute.inventory().state_of(server) == ServerPhase::Running).then_some(cause)
}

/// The problems that only this host can see. An open alert that it cannot judge now stays open.
pub fn own_findings(hosting: Hosting<'_>, cluster: &ClusterView, facts: &OwnFacts) -> Findings {
    let this_host = cluster.this_host;
    let mut findings = Findings::default();
    findings
        .found
        .extend(background_task_alerts(cluster, &facts.background_tasks));
    findings.found.extend(
        facts
            .authority_expires_at
            .and_then(|ends| authority_expiry_alert(hosting, cluster, ends)),
    );
    audio::find_uplink_alert(
        &AlertTarget::host(this_host, &hosting.host_name(this_host)),
        &facts.uplink_audio,
        &mut findings,
    );
    for liveness in facts.pools.iter().flatten() {
        let place = PoolRef {
            host: this_host,
            pool: liveness.pool.clone(),
        };
        findings.found.extend(
            liveness
                .fault
                .map(|fault| pool_fault_alert(hosting, &place, fault)),
        );
        disks::find_alerts(hosting.context(), &place, liveness, &mut findings);
    }
    for server_facts in &facts.servers {
        let Some(server) = hosting.compute.inventory().server(server_facts.id) else {
            continue;
        };
        let is_broken =
            |pool: &PoolLiveness| pool.pool == server.place.pool && pool.fault.is_some();
        find_for_server(
            hosting,
            server,
            server_facts,
            facts.pools.iter().flatten().any(is_broken),
            &mut findings,
        );
        findings
            .found
            .extend(address_conflict_alert(server, &facts.foreign_machines));
    }
    for SystemFacts { target, phones } in &facts.systems {
        let listing = "the page Telephone systems lists the phones";
        let advice = "check that telephone system";
        phones::find(
            System {
                about: target,
                listing_hint: listing,
                advice,
                is_out_of_service: false,
            },
            phones,
            &mut findings,
        );
    }
    for alert in hosting.views.mail.alerts.open().map(|open| &open.alert) {
        if responsible_host(hosting.views, alert) == Some(this_host) {
            findings.adopted.insert(alert.id.clone());
        }
        if lacks_facts_about(hosting, this_host, facts, alert) {
            findings.undecided.insert(alert.id.clone());
        }
    }
    findings
}

fn address_conflict_alert(
    server: &Server,
    foreign_machines: &BTreeMap<IpAddr, Mac>,
) -> Option<Alert> {
    let (address, mac) = server
        .profile
        .addresses()
        .find_map(|nic_address| foreign_machines.get_key_value(&nic_address.address))?;
    let name = &server.profile.name;
    let text = format!(
        "{name}: another machine, with the MAC address {mac}, answers for its address {address}"
    );
    let remedy = format!(
        "give that machine another address, or run `palisade server address set {name} {address}`"
    );
    Some(AlertTarget::server(server).alert(AlertKind::AddressConflict, &text, &remedy))
}

/// All hosts trust the same CA, so only the first host that answers reports its expiry.
fn authority_expiry_alert(
    hosting: Hosting<'_>,
    cluster: &ClusterView,
    expires_at: Timestamp,
) -> Option<Alert> {
    let first_host = cluster
        .hosts
        .iter()
        .find(|host| host.unknown_since.is_none())
        .filter(|host| host.id == cluster.this_host)?;
    let text = format!(
        "the cluster's CA expires on {:.10}; its hosts then cannot talk to each other",
        expires_at.to_string()
    );
    let remedy = "`palisade cluster authority rotate` replaces it";
    let is_near = expires_at <= hosting.now.after(DAY * AUTHORITY_NOTICE_DAYS);
    is_near.then(|| {
        AlertTarget::host(first_host.id, &first_host.name).alert(
            AlertKind::AuthorityEnding,
            &text,
            remedy,
        )
    })
}

/// Whether this host has no facts about an alert's subject, although the problem may persist.
fn lacks_facts_about(
    hosting: Hosting<'_>,
    this_host: HostId,
    facts: &OwnFacts,
    alert: &Alert,
) -> bool {
    match alert.subject.kind {
        SubjectKind::Pool => facts.pools.is_none(),
        SubjectKind::Server => {
            alert
                .servers
                .first()
                .and_then(|subject| hosting.compute.inventory().server(subject.id))
                .is_some_and(|server| {
                    // A task may start the server again, with the same problems.
                    let may_run = server.is_on
                        || hosting
                            .compute
                            .inventory()
                            .open_tasks()
                            .any(|task| task.server() == Some(server.id));
                    server.place.host != this_host
                        || (may_run
                            && facts
                                .servers
                                .iter()
                                .all(|server_facts| server_facts.id != server.id))
                })
        }
        SubjectKind::System => {
            let is_subject = |id: String| id == alert.subject.id;
            let is_named = hosting.views.endpoints.iter().any(|(network, _)| {
                is_subject(network.to_string()) || is_subject(network.addr().to_string())
            });
            is_named
                && facts
                    .systems
                    .iter()
                    .all(|system| system.target.subject_id() != alert.subject.id)
        }
        SubjectKind::Cluster | SubjectKind::Host | SubjectKind::Schedule | SubjectKind::Feed => {
            false
        }
    }
}

/// The alerts about this host's failing background tasks.
pub(super) fn background_task_alerts(
    cluster: &ClusterView,
    background_tasks: &[FailingBackgroundTask],
) -> Vec<Alert> {
    let name = cluster
        .hosts
        .iter()
        .find(|host| host.id == cluster.this_host)
        .map_or("", |host| &host.name);
    // Feeds, countries and the outbox have alerts of their own, and a single host has no peer that
    // could test it.
    let has_own_alert = |task| {
        matches!(task, "geoip" | "feed_downloads" | "mail" | "webhook")
            || (task == "selftest" && cluster.hosts.len() == 1)
    };
    let failing = background_tasks
        .iter()
        .filter(|task| !has_own_alert(task.name));
    let failing = failing.map(|task| format!("task {}: {}", task.name, task.problem));
    let text = Some(Vec::from_iter(failing).join("; ")).filter(|text| !text.is_empty());
    let remedy = "the page Health shows the host's tasks";
    let alert = |text| {
        AlertTarget::host(cluster.this_host, name).alert(
            AlertKind::BackgroundTaskFailing,
            &format!("{name}: {text}"),
            remedy,
        )
    };
    Vec::from_iter(text.map(alert))
}

fn pool_fault_alert(hosting: Hosting<'_>, place: &PoolRef, fault: PoolFault) -> Alert {
    let (kind, trouble, remedy) = match fault {
        PoolFault::Gone => (
            AlertKind::PoolGone,
            "is gone",
            "mount its disk, or import its zpool; if the disk is lost, take its servers over on another host",
        ),
        PoolFault::CephStalled => (
            AlertKind::CephDown,
            "waits for Ceph, which does not complete its writes",
            "see `ceph health detail`, and this host's network to Ceph; the servers stay, and resume when Ceph does",
        ),
        PoolFault::CephFull => (
            AlertKind::CephDown,
            "takes no writes, since Ceph is full",
            "see `ceph df`, and add disks or raise the pool's quota; the servers stay, and resume when Ceph does",
        ),
        PoolFault::ReadOnly => (
            AlertKind::PoolReadOnly,
            "is read-only",
            "`dmesg` there says why; make room on its disk or replace it, and reboot the host",
        ),
    };
    let text = format!(
        "{}: the pool {} {trouble}",
        hosting.host_name(place.host),
        place.pool
    );
    let servers = hosting
        .compute
        .inventory()
        .servers()
        .filter(|server| server.is_on && server.place == *place);
    with_servers(
        AlertTarget::pool(place.host, &place.pool).alert(kind, &text, remedy),
        servers,
    )
}

fn find_for_server(
    hosting: Hosting<'_>,
    server: &Server,
    facts: &ServerFacts,
    has_pool_fault: bool,
    findings: &mut Findings,
) {
    let target = AlertTarget::server(server);
    let name = &server.profile.name;
    let check = hosting.compute.inventory().required_check(server);
    let offline_cause = off_network_cause(hosting.compute, server, facts.gauges.connection);
    if facts.condition != Some(ServerCondition::Running)
        || (check.is_some() && !facts.has_passed_check)
    {
        // An outage is over once the server serves, not when it merely starts again or fails in
        // another way.
        findings
            .undecided
            .extend(OUTAGE_KINDS.map(|kind| target.id(kind)));
    }
    let outage = outage_alert(&target, server, facts, check.as_ref());
    // A server that has failed a health check is about to get a more specific alert.
    let is_out_of_service = outage.is_some()
        || (check.is_some() && !facts.has_passed_check)
        || offline_cause.is_some()
        || facts.condition != Some(ServerCondition::Running)
        || hosting.compute.inventory().state_of(server) != ServerPhase::Running;
    if let Some(alert) = outage {
        findings.add(
            alert,
            has_pool_fault || offline_cause.is_some() || facts.gauges.is_in_emergency == Some(true),
        );
    }
    // Other alerts cover an ended lease, a lost uplink and a missing route.
    let trouble = match offline_cause {
        Some(OffNetwork::PortUnplugged) => Some("its port is detached, or its interface is down"),
        Some(OffNetwork::AddressMissing) => Some("its interface has lost its address"),
        Some(OffNetwork::LeaseEnded | OffNetwork::UplinkDown | OffNetwork::NotRouted) | None => {
            None
        }
    };
    let remedy = format!(
        "`palisade server restart {name}` fixes that; look for a DHCP client or a network manager inside"
    );
    let alert = |trouble| {
        target.alert(
            AlertKind::ServerOffNetwork,
            &format!("{name} is off the network: {trouble}"),
            &remedy,
        )
    };
    findings.found.extend(trouble.map(alert));
    if facts.gauges.connection != Some(Connection::Connected) {
        findings
            .undecided
            .insert(target.id(AlertKind::ServerOffNetwork));
    }
    find_snapshot_problems(&target, facts, findings);
    find_port_problems(&target, facts.gauges, findings);
    find_guest_problems(hosting, &target, facts, findings);
    audio::find_server_alerts(&target, &facts.audio, findings);
    find_limit_problems(hosting, server, &target, facts.gauges, findings);
    let listing = &format!("`palisade server phones {name}` lists the phones");
    let advice = &format!("`palisade server logs {name}` shows its output");
    phones::find(
        System {
            about: &target,
            listing_hint: listing,
            advice,
            is_out_of_service,
        },
        &facts.phones,
        findings,
    );
}

fn outage_alert(
    target: &AlertTarget,
    server: &Server,
    facts: &ServerFacts,
    check: Option<&HealthCheckSetting>,
) -> Option<Alert> {
    let name = target.name();
    let output = format!("`palisade server logs {name}` shows its output");
    let restart = format!("`palisade server restart {name}` restarts it");
    Some(match facts.condition? {
        ServerCondition::Starting | ServerCondition::Running => return None,
        ServerCondition::Silent => {
            let text = match check {
                Some(HealthCheckSetting::Sip(port)) => format!("{name} does not answer SIP on port {port}"),
                Some(_) | None => format!("{name} fails its health check command"),
            };
            let remedy = format!(
                "{output}, and {restart}; if its phones work, choose another health check with \
                 `palisade server set {name} --check CHECK`"
            );
            target.alert(AlertKind::ServerSilent, &text, &remedy)
        }
        ServerCondition::Paused if facts.pause == Some(PauseReason::PoolFull) => {
            let text = format!("{name} is paused, since its pool {} is full", server.place.pool);
            let remedy = "it resumes once the pool has space: delete snapshots, or move another VM";
            target.alert(AlertKind::ServerPaused, &text, remedy)
        }
        ServerCondition::Paused if facts.gauges.snapshot == Some(SnapshotTrouble::StillFrozen) => {
            let text =
                format!("{name} can write nothing, since its file systems are still frozen for a snapshot");
            target.alert(
                AlertKind::ServerPaused,
                &text,
                &format!("its host keeps trying to thaw them, and {restart}"),
            )
        }
        ServerCondition::Paused => {
            target.alert(AlertKind::ServerPaused, &format!("{name} is paused"), &restart)
        }
        ServerCondition::KeepsEnding => target.alert(
            AlertKind::ServerKeepsEnding,
            &format!("{name} keeps crashing: {}", facts.last_exit_cause),
            &format!(
                "{output}; if it lacks memory, run `palisade server set {name} --memory SIZE`; if an \
                 upgrade inside has broken it, run `palisade server rollback {name} SNAPSHOT`"
            ),
        ),
    })
}

/// Finds the problems inside a guest that do not end its first process.
fn find_guest_problems(
    hosting: Hosting<'_>,
    target: &AlertTarget,
    facts: &ServerFacts,
    findings: &mut Findings,
) {
    let name = target.name();
    match facts.gauges.is_in_emergency {
        Some(true) => findings.found.push(target.alert(
            AlertKind::ServerInEmergency,
            &format!("{name} has stopped its boot in emergency mode, so its services do not run"),
            &format!(
                "`palisade server logs {name}` shows what has failed; often that is a line of /etc/fstab"
            ),
        )),
        Some(false) => {}
        None => _ = findings.undecided.insert(target.id(AlertKind::ServerInEmergency)),
    }
    if facts.condition.is_none() {
        findings.undecided.insert(target.id(AlertKind::OutOfMemory));
    }
    let is_recent = |kills: &&MemoryKills| {
        let ago = Duration::from_millis(kills.ago_millis);
        let id = target.id(AlertKind::OutOfMemory);
        ago < DAY
            && !hosting
                .views
                .mail
                .alerts
                .is_dismissed_since(&id, hosting.now.before(ago))
    };
    findings.found.extend(facts.memory_kills.as_ref().filter(is_recent).map(|kills| {
        target.alert(
            AlertKind::OutOfMemory,
            &format!("{name}: the kernel has killed {} for lack of memory", kills.program),
            &format!(
                "make sure that the program runs again; `palisade server set {name} --memory SIZE` raises \
                 the limit"
            ),
        )
    }));
}

fn find_port_problems(target: &AlertTarget, gauges: Gauges, findings: &mut Findings) {
    match gauges.lacks_port_rules {
        Some(true) => findings.found.push(target.alert(
            AlertKind::PortsUnguarded,
            &format!("{}: its host cannot apply its inbound rules, so its ports may be open", target.name()),
            "the host needs nftables and Linux 5.16; `journalctl -u palisade-engines` there shows other causes",
        )),
        Some(false) => {}
        None => _ = findings.undecided.insert(target.id(AlertKind::PortsUnguarded)),
    }
}

fn find_snapshot_problems(target: &AlertTarget, facts: &ServerFacts, findings: &mut Findings) {
    let name = target.name();
    let (text, remedy) = match facts.gauges.snapshot {
        Some(SnapshotTrouble::HookFails) => (
            "its snapshot hook fails with `after`, so what `before` has locked may still be locked",
            format!(
                "its host keeps trying; `palisade server logs {name}` shows what the hook has printed"
            ),
        ),
        Some(SnapshotTrouble::NotFrozen) => (
            "its guest agent has not frozen it in time, so its last snapshot is only crash-consistent",
            "look at the log of qemu-guest-agent inside, and at its limit --io-mbps".to_owned(),
        ),
        None if facts.condition.is_some() => return,
        Some(SnapshotTrouble::StillFrozen) | None => {
            findings
                .undecided
                .insert(target.id(AlertKind::SnapshotUnclean));
            return;
        }
    };
    findings.found.push(target.alert(
        AlertKind::SnapshotUnclean,
        &format!("{name}: {text}"),
        &remedy,
    ));
}

fn find_limit_problems(
    hosting: Hosting<'_>,
    server: &Server,
    target: &AlertTarget,
    gauges: Gauges,
    findings: &mut Findings,
) {
    let name = target.name();
    let log = &hosting.views.mail.alerts;
    let mut add_limit_alerts = |measured: Option<(LimitUsage, bool)>,
                                [near_limit, at_limit]: [(AlertKind, &str); 2],
                                remedy: &str| {
        let [near_limit, at_limit] = [near_limit, at_limit]
            .map(|(kind, text)| target.alert(kind, &format!("{name}: {text}"), remedy));
        match measured {
            Some((usage, is_at_limit)) => {
                findings.add_limit(log, usage, is_at_limit, near_limit, at_limit)
            }
            None => findings.undecided.extend([near_limit.id, at_limit.id]),
        }
    };
    // Without a size of its own, a disk has a share of its pool, and the pool has the warning.
    let size = ServerOption::disk_bytes(&server.profile.options).copied();
    let disk = gauges.disk.map(|measured| {
        let is_full = measured.limit.saturating_sub(measured.used) < MIN_FREE_BYTES;
        (
            LimitUsage {
                limit: size.unwrap_or(u64::MAX),
                ..measured
            },
            is_full,
        )
    });
    let texts = [
        (AlertKind::ServerDiskNearlyFull, "its disk is nearly full"),
        (
            AlertKind::ServerDiskFull,
            "its disk is full, so it can store no voicemail",
        ),
    ];
    let remedy = match size {
        Some(_) if hosting.views.compute.inventory().store_of(server) == Some(StoreKind::Btrfs) => {
            format!(
                "delete files in it, or run `palisade server set {name} --disk SIZE`. A database that rewrites its pages \
             can count twice its size, until its files are rebuilt, as by `OPTIMIZE TABLE` or `VACUUM`"
            )
        }
        Some(_) => format!("delete files in it, or run `palisade server set {name} --disk SIZE`"),
        None => format!(
            "delete files in it, or make room in its pool {}",
            server.place.pool
        ),
    };
    add_limit_alerts(disk, texts, &remedy);
    let texts = [
        (
            AlertKind::ProcessesNearLimit,
            "it is near its limit of processes",
        ),
        (
            AlertKind::ProcessesAtLimit,
            "it can start no further process or thread",
        ),
    ];
    let remedy = format!(
        "`palisade server show {name}` has its busiest processes, and `palisade server set {name} --processes COUNT` raises the limit"
    );
    add_limit_alerts(
        gauges
            .processes
            .map(|measured| (measured, measured.is_at_least_percent(AT_LIMIT_PERCENT))),
        texts,
        &remedy,
    );
}
