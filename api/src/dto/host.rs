//! Hosts and the cluster.

use std::net::SocketAddr;

use api_types::Time;
use api_types::cluster::{
    Alert, DropDelay, Excluded, FirewallMode, Host, HostFirewall, HostGeo, Reports, Sensor,
    StateHash,
};
use api_types::protection::Protection;
use log_format::ids::{HostId, LogIndex};
use projections::cluster::host_status::{
    FirewallStatus, GeoStatus, HostStatus, ReportsStatus, SensorStatus,
};
use projections::cluster::{Exclusion, SystemTest, host_status};

use super::block::actor_name;
use super::compute::ComputeView;
use super::shown;
use crate::ports::{self, ClusterView, HostView};

/// A protected system's address and its test.
type SystemTestEntry<'a> = (&'a SocketAddr, &'a SystemTest);

pub(crate) fn excluded(Exclusion { since, by, note }: &Exclusion) -> Excluded {
    Excluded {
        since: (*since).into(),
        by: actor_name(by),
        note: shown(note),
    }
}

pub(crate) fn state_hash(ports::StateHash { index, hash }: ports::StateHash) -> StateHash {
    StateHash {
        index: index.get(),
        hash: hex(&hash),
    }
}

pub(crate) fn hex(hash: &[u8; 32]) -> String {
    data_encoding::HEXLOWER.encode(hash)
}

fn firewall_of(
    FirewallStatus {
        mode,
        reason,
        provisional: _,
    }: FirewallStatus,
) -> HostFirewall {
    HostFirewall {
        mode: mode.name().into(),
        reason,
    }
}

fn geo_of(
    GeoStatus {
        database,
        problem,
        registered: _,
    }: GeoStatus,
) -> HostGeo {
    let (digest, built_at) = database.unzip();
    HostGeo {
        digest: digest.map(|digest| digest.to_string()),
        built_at: built_at.map(Time::from),
        problem,
    }
}

fn sensor_of(
    SensorStatus {
        source,
        packets,
        sip_messages,
        malformed,
        dropped,
    }: SensorStatus,
) -> Sensor {
    Sensor {
        source,
        packets,
        sip_messages,
        malformed,
        dropped,
    }
}

fn reports_of(
    ReportsStatus {
        listen,
        received,
        last_at,
        systems: _,
    }: ReportsStatus,
) -> Reports {
    Reports {
        listen: listen.to_string(),
        received,
        last_at: last_at.map(Time::from),
    }
}

fn drop_delay_of(host_status::DropDelay { p50, p99 }: host_status::DropDelay) -> DropDelay {
    let [p50_us, p99_us] =
        [p50, p99].map(|delay| u64::try_from(delay.as_micros()).unwrap_or(u64::MAX));
    DropDelay { p50_us, p99_us }
}

/// Every host of the view, in its order.
pub(crate) fn hosts(view: ClusterView, servers: ComputeView<'_>) -> Vec<Host> {
    let alerts = view.dangers();
    let ClusterView {
        is_from_log: _,
        cluster: _,
        this_host,
        leader: _,
        term: _,
        commit,
        applied: _,
        staleness: _,
        voters: _,
        is_removed: _,
        authorities: _,
        provisional_blocks: _,
        hosts,
    } = view;
    hosts
        .into_iter()
        .map(|host| host_response(host, this_host, commit, &alerts, servers))
        .collect()
}

fn protection_response(entry: SystemTestEntry<'_>) -> Protection {
    let (system, test) = entry;
    let SystemTest {
        tester,
        outcome,
        detail,
        at,
        passed,
    } = test;
    Protection {
        system: system.to_string(),
        outcome: outcome.name().into(),
        detail: shown(detail),
        tester: tester.to_string(),
        tested_at: (*at).into(),
        passed_at: passed.map(Time::from),
    }
}

fn host_response(
    host: HostView,
    this_host: HostId,
    committed: LogIndex,
    alerts: &[host_status::Danger],
    servers: ComputeView<'_>,
) -> Host {
    let HostView {
        id,
        name,
        applied,
        status,
        ..
    } = host;
    let has_reported = status.is_some();
    let HostStatus {
        version,
        kernel,
        enforced,
        firewall,
        sensor,
        reports,
        drop_delay,
        geo,
        authority,
        ..
    } = status.unwrap_or_default();
    Host {
        id: id.to_string(),
        name,
        address: host.address.map(|address| address.to_string()),
        role: host.role.name().into(),
        witness: servers.views.hosts.is_witness(id),
        status: host.presence.name().into(),
        last_heard_ms: host
            .last_heard
            .map(|ago| u64::try_from(ago.as_millis()).unwrap_or(u64::MAX)),
        unknown_since: host.unknown_since.map(Time::from),
        applied: applied.map(LogIndex::get),
        commit: host.commit.map(LogIndex::get),
        lag: applied.map(|applied| committed.get().saturating_sub(applied.get())),
        enforced: has_reported.then(|| enforced.get()),
        firewall: match has_reported {
            true => firewall_of(firewall),
            false => HostFirewall {
                mode: FirewallMode::Unknown,
                reason: String::new(),
            },
        },
        excluded: host.exclusion.as_ref().map(excluded),
        sensor: has_reported.then(|| sensor_of(sensor)),
        reports: reports.map(reports_of),
        drop_delay: drop_delay.map(drop_delay_of),
        version,
        kernel,
        clock_offset_ms: host.clock_offset_ms,
        geo: has_reported.then(|| geo_of(geo)),
        authority: authority.as_ref().map(hex),
        protection: host.tests.iter().map(protection_response).collect(),
        alerts: alerts
            .iter()
            .filter(|alert| alert.host == id)
            .map(|alert| Alert {
                kind: alert.kind.name().to_owned(),
                detail: alert.detail(),
            })
            .collect(),
        draining: servers.compute.inventory().is_draining(id),
        long_lease_until: servers.long_lease_until(id).map(Time::from),
        unplugs: servers
            .compute
            .inventory()
            .has_leases(id)
            .then(|| servers.compute.inventory().leases_of(id).policy.unplugs),
        this: id == this_host,
    }
}
