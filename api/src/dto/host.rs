//! Hosts and the cluster.

use std::net::SocketAddr;

use log_format::ids::{HostId, LogIndex};
use projections::decide::Exclusion;
use projections::host_status::{self, FirewallStatus, GeoStatus, HostStatus, ReportsStatus, SensorStatus};
use projections::read::SystemTest;
use serde::{Deserialize, Serialize};

use super::block::actor_name;
use super::compute::ComputeView;
use super::shown;
use crate::ports::{ClusterView, HostView};

/// A host.
#[derive(Debug, Serialize)]
pub(crate) struct Host {
    /// Text, like every host id on the wire: JavaScript's numbers would round large ones.
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) address: Option<String>,
    pub(crate) role: &'static str,
    pub(crate) status: &'static str,
    /// Milliseconds since it was last heard.
    pub(crate) last_heard_ms: Option<u64>,
    pub(crate) unknown_since: Option<String>,
    pub(crate) applied: Option<u64>,
    pub(crate) commit: Option<u64>,
    /// Entries that the cluster has committed and this host has not applied.
    pub(crate) lag: Option<u64>,
    pub(crate) enforced: Option<u64>,
    pub(crate) firewall: Firewall,
    /// The order that excludes it from protection.
    pub(crate) excluded: Option<Excluded>,
    pub(crate) sensor: Option<Sensor>,
    pub(crate) reports: Option<Reports>,
    pub(crate) drop_delay: Option<DropDelay>,
    pub(crate) version: String,
    pub(crate) kernel: String,
    pub(crate) clock_offset_ms: Option<i64>,
    /// Where its countries come from.
    pub(crate) geo: Option<Geo>,
    /// Hash of the key of its certificate's authority.
    pub(crate) authority: Option<String>,
    /// The telephone systems that it protects, as tests found.
    pub(crate) protection: Vec<Protection>,
    /// Dangers that it or other hosts have noticed about it.
    pub(crate) alerts: Vec<Alert>,
    /// Whether it is being emptied of its servers, or is empty, and takes no new ones.
    pub(crate) draining: bool,
    /// The end of the long lease that it took when Palisade stopped there in order.
    pub(crate) long_lease_until: Option<String>,
    /// Whether its kernel unplugs a server whose lease has ended; `None`: it has no leases.
    pub(crate) unplugs: Option<bool>,
    /// Whether it is the host that answers.
    pub(crate) this: bool,
}

/// A danger that needs an administrator.
#[derive(Debug, Serialize)]
pub(crate) struct Alert {
    kind: String,
    detail: String,
}

/// An administrator's order that a host drops nothing.
#[derive(Debug, Serialize)]
pub(crate) struct Excluded {
    pub(crate) since: String,
    /// Who gave the newest such order.
    pub(crate) by: String,
    pub(crate) note: String,
}

impl Excluded {
    pub(crate) fn new(Exclusion { since, by, note }: &Exclusion) -> Self {
        Self { since: since.to_string(), by: actor_name(by), note: shown(note) }
    }
}

/// `PUT /hosts/{host}/mode`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PutMode {
    /// `watch` excludes the host from protection.
    pub(crate) mode: String,
    #[serde(default)]
    pub(crate) note: String,
}

/// The last test of whether a host protects a telephone system.
#[derive(Debug, Serialize)]
pub(crate) struct Protection {
    pub(crate) system: String,
    pub(crate) outcome: &'static str,
    pub(crate) detail: String,
    /// The host that asked.
    pub(crate) tester: String,
    pub(crate) tested_at: String,
    /// When a test of this system last passed.
    pub(crate) passed_at: Option<String>,
}

/// What a firewall does.
#[derive(Debug, Serialize)]
pub(crate) struct Firewall {
    pub(crate) mode: &'static str,
    pub(crate) reason: String,
}

/// What a sensor counted.
#[derive(Debug, Serialize)]
pub(crate) struct Sensor {
    pub(crate) source: String,
    pub(crate) packets: u64,
    pub(crate) sip_messages: u64,
    pub(crate) malformed: u64,
    pub(crate) dropped: u64,
}

/// Reports of telephone systems since a host's start.
#[derive(Debug, Serialize)]
pub(crate) struct Reports {
    listen: String,
    received: u64,
    last_at: Option<String>,
}

/// Where a host's countries come from.
#[derive(Debug, Serialize)]
pub(crate) struct Geo {
    pub(crate) digest: Option<String>,
    pub(crate) built_at: Option<String>,
    /// Why it is not the database that it should be; empty if it is.
    pub(crate) problem: String,
}

/// How soon a host drops attackers that it sees itself, in microseconds.
#[derive(Debug, Serialize)]
pub(crate) struct DropDelay {
    pub(crate) p50_us: u64,
    pub(crate) p99_us: u64,
}

/// `GET /cluster`.
#[derive(Debug, Serialize)]
pub(crate) struct Cluster {
    pub(crate) cluster_id: String,
    pub(crate) leader: Option<String>,
    /// Whether the host that answers was removed from the cluster.
    pub(crate) removed: bool,
    /// Hashes of the keys of the trusted authorities, the oldest first.
    pub(crate) authorities: Vec<String>,
    pub(crate) term: u64,
    pub(crate) commit: u64,
    pub(crate) applied: u64,
    /// Only on request.
    pub(crate) state_hash: Option<StateHash>,
    /// Projections of the host that answers which were found not to be the fold of the log, since
    /// its start.
    pub(crate) diverged: Vec<String>,
    pub(crate) as_of: u64,
    pub(crate) now: String,
    pub(crate) hosts: Vec<Host>,
}

/// Fingerprint of everything folded, for comparing hosts.
#[derive(Debug, Serialize)]
pub(crate) struct StateHash {
    pub(crate) index: u64,
    pub(crate) hash: String,
}

impl From<crate::ports::StateHash> for StateHash {
    fn from(crate::ports::StateHash { index, hash }: crate::ports::StateHash) -> Self {
        Self { index: index.get(), hash: hex(&hash) }
    }
}

/// A hash as people write it.
pub(crate) fn hex(hash: &[u8; 32]) -> String {
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}

impl From<FirewallStatus> for Firewall {
    fn from(FirewallStatus { mode, reason, provisional: _ }: FirewallStatus) -> Self {
        Self { mode: mode.name(), reason }
    }
}

impl From<GeoStatus> for Geo {
    fn from(GeoStatus { database, problem, registered: _ }: GeoStatus) -> Self {
        let (digest, built_at) = database.unzip();
        let (digest, built_at) = (digest.map(|digest| digest.to_string()), built_at.map(|at| at.to_string()));
        Self { digest, built_at, problem }
    }
}

impl From<SensorStatus> for Sensor {
    fn from(SensorStatus { source, packets, sip_messages, malformed, dropped }: SensorStatus) -> Self {
        Self { source, packets, sip_messages, malformed, dropped }
    }
}

impl From<ReportsStatus> for Reports {
    fn from(ReportsStatus { listen, received, last_at, systems: _ }: ReportsStatus) -> Self {
        Self { listen: listen.to_string(), received, last_at: last_at.map(|at| at.to_string()) }
    }
}

impl From<host_status::DropDelay> for DropDelay {
    fn from(host_status::DropDelay { p50, p99 }: host_status::DropDelay) -> Self {
        let [p50_us, p99_us] = [p50, p99].map(|delay| u64::try_from(delay.as_micros()).unwrap_or(u64::MAX));
        Self { p50_us, p99_us }
    }
}

/// Every host of the view, in its order.
pub(crate) fn hosts(view: ClusterView, servers: ComputeView<'_>) -> Vec<Host> {
    let alerts = view.alerts();
    let ClusterView {
        is_from_log: _,
        cluster: _,
        this,
        leader: _,
        term: _,
        commit,
        applied: _,
        staleness: _,
        is_removed: _,
        authorities: _,
        provisional_blocks: _,
        hosts,
    } = view;
    hosts.into_iter().map(|host| convert(host, this, commit, &alerts, servers)).collect()
}

fn protection((system, test): (&SocketAddr, &SystemTest)) -> Protection {
    let SystemTest { tester, outcome, detail, at, passed } = test;
    Protection {
        system: system.to_string(),
        outcome: outcome.name(),
        detail: shown(detail),
        tester: tester.to_string(),
        tested_at: at.to_string(),
        passed_at: passed.map(|passed| passed.to_string()),
    }
}

fn convert(
    host: HostView,
    this: HostId,
    committed: LogIndex,
    alerts: &[host_status::Alert],
    servers: ComputeView<'_>,
) -> Host {
    let HostView { id, name, applied, status, .. } = host;
    let has_reported = status.is_some();
    let HostStatus {
        version, kernel, enforced, firewall, sensor, reports, drop_delay, geo, authority, ..
    } = status.unwrap_or_default();
    Host {
        id: id.to_string(),
        name,
        address: host.address.map(|address| address.to_string()),
        role: host.role.name(),
        status: host.presence.name(),
        last_heard_ms: host.last_heard.map(|ago| u64::try_from(ago.as_millis()).unwrap_or(u64::MAX)),
        unknown_since: host.unknown_since.map(|since| since.to_string()),
        applied: applied.map(LogIndex::get),
        commit: host.commit.map(LogIndex::get),
        lag: applied.map(|applied| committed.get().saturating_sub(applied.get())),
        enforced: has_reported.then(|| enforced.get()),
        firewall: match has_reported {
            true => firewall.into(),
            false => Firewall { mode: "unknown", reason: String::new() },
        },
        excluded: host.exclusion.as_ref().map(Excluded::new),
        sensor: has_reported.then(|| sensor.into()),
        reports: reports.map(Reports::from),
        drop_delay: drop_delay.map(DropDelay::from),
        version,
        kernel,
        clock_offset_ms: host.clock_offset_ms,
        geo: has_reported.then(|| geo.into()),
        authority: authority.as_ref().map(hex),
        protection: host.tests.iter().map(protection).collect(),
        alerts: alerts
            .iter()
            .filter(|alert| alert.host == id)
            .map(|alert| Alert { kind: alert.kind.clone(), detail: alert.detail.clone() })
            .collect(),
        draining: servers.compute.is_draining(id),
        long_lease_until: servers.long_lease_until(id).map(|until| until.to_string()),
        unplugs: servers.compute.has_leases(id).then(|| servers.compute.leases_of(id).terms.unplugs),
        this: id == this,
    }
}
