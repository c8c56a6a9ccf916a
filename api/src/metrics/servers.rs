//! The metrics of this host's servers and of its machine. An unknown value has no series.

use api_types::compute::{
    HostLoad, QualityPoint, ServerFigures, ServerState, Service, ServiceState, TrunkState,
};
use log_format::time::Timestamp;

use super::{Exposition, Kind, escaped};
use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::ports::ServerHealth;

struct ServerMetrics<'a> {
    labels: String,
    state: ServerState,
    should_run: bool,
    memory_limit: u64,
    health: Option<&'a ServerHealth>,
    metrics: Option<&'a ServerFigures>,
    /// The ages of the server's newest replica and newest backup, in seconds.
    copy_age: Option<u64>,
    backup_age: Option<u64>,
    is_copy_late: Option<bool>,
    /// This month's downtime, and the time for which the server has been in service.
    month: (projections::servers::Downtime, std::time::Duration),
}

impl ServerMetrics<'_> {
    fn service(&self) -> Option<&Service> {
        self.health.map(|health| &health.service)
    }
}

/// The name of a gauge, its help, and its value for a server.
type Gauge = (
    &'static str,
    &'static str,
    fn(&ServerMetrics<'_>) -> Option<f64>,
);

const GAUGES: &[Gauge] = &[
    ("palisade_vps_wanted", "Whether a server is to run.", |of| {
        Some(of.should_run.into())
    }),
    (
        "palisade_vps_answering",
        "Whether a server answers; no series if that is unknown.",
        |of| {
            let state = &of.service()?.state;
            (*state != ServiceState::Unknown).then(|| (*state != ServiceState::Silent).into())
        },
    ),
    (
        "palisade_vps_phones",
        "The phones that are registered at a server.",
        |of| of.service()?.phones.map(f64::from),
    ),
    (
        "palisade_vps_calls",
        "The calls in progress at a server.",
        |of| of.service()?.calls.map(f64::from),
    ),
    (
        "palisade_vps_failed_calls_ratio",
        "The share of the last 15 minutes' calls that failed.",
        |of| Some(f64::from(of.service()?.failed_percent?) / 100.0),
    ),
    (
        "palisade_vps_failing_accounts",
        "A server's accounts that cannot register.",
        |of| Some(of.service()?.failing_accounts.into()),
    ),
    (
        "palisade_vps_recent_calls",
        "A server's calls that ended in the last hour.",
        |of| Some(of.service()?.recent_calls.as_ref()?.calls.into()),
    ),
    (
        "palisade_vps_recent_bad_calls",
        "A server's calls of the last hour that sounded bad.",
        |of| Some(of.service()?.recent_calls.as_ref()?.bad.into()),
    ),
    (
        "palisade_vps_mos",
        "The mean estimated MOS of the last hour's calls.",
        |of| of.service()?.recent_calls.as_ref()?.mos,
    ),
    (
        "palisade_vps_blocked_addresses",
        "Blocked addresses from which a server's phones work.",
        |of| of.service()?.blocked_addresses.map(f64::from),
    ),
    (
        "palisade_vps_unregistered_trunks",
        "A server's trunks that are refused or get no answer.",
        |of| {
            let trunks = &of.service()?.trunks;
            (!trunks.is_empty()).then(|| {
                trunks
                    .iter()
                    .filter(|trunk| trunk.state != TrunkState::Registered)
                    .count() as f64
            })
        },
    ),
    (
        "palisade_vps_endings",
        "How often a server has ended by itself since it was last stopped.",
        |of| {
            let health = of.health.filter(|health| health.condition.is_some())?;
            Some(
                health
                    .endings
                    .as_ref()
                    .map_or(0, |endings| endings.count)
                    .into(),
            )
        },
    ),
    (
        "palisade_vps_cpu_ratio",
        "A server's CPU use in the last minute; 1 is one processor.",
        |of| of.metrics?.cpu_percent.map(percent_to_ratio),
    ),
    (
        "palisade_vps_memory_bytes",
        "The memory that a server uses.",
        |of| Some(of.metrics?.memory_bytes? as f64),
    ),
    (
        "palisade_vps_memory_limit_bytes",
        "The memory that a server may use.",
        |of| Some(of.memory_limit as f64),
    ),
    (
        "palisade_vps_disk_bytes",
        "The data in a server's volume.",
        |of| Some(of.metrics?.disk_bytes? as f64),
    ),
    (
        "palisade_vps_received_bytes_per_second",
        "The traffic to a server in the last minute.",
        |of| Some(of.metrics?.received_bits_per_second? as f64 / 8.0),
    ),
    (
        "palisade_vps_sent_bytes_per_second",
        "The traffic from a server in the last minute.",
        |of| Some(of.metrics?.sent_bits_per_second? as f64 / 8.0),
    ),
    (
        "palisade_vps_copy_age_seconds",
        "The age of a server's newest recovery point.",
        |of| Some(of.copy_age? as f64),
    ),
    (
        "palisade_vps_copy_late",
        "Whether the newest recovery point is older than its job allows.",
        |of| of.is_copy_late.map(f64::from),
    ),
    (
        "palisade_vps_month_down_seconds",
        "The time of a server's unplanned outages in this month.",
        |of| Some(of.month.0.unplanned.as_secs_f64()),
    ),
    (
        "palisade_vps_month_availability_ratio",
        "The share of this month in which a server answered while it was meant to.",
        |of| of.month.0.availability(of.month.1),
    ),
    (
        "palisade_vps_backup_age_seconds",
        "The age of a server's newest backup.",
        |of| Some(of.backup_age? as f64),
    ),
];

pub(super) fn exposition(app: &App) -> String {
    let reads = &app.ports.reads;
    let mut out = Exposition::default();
    let this_host = reads.cluster().this_host;
    let now = reads.now();
    let latest = app.ports.resource_metrics.latest();
    let health = [(this_host, app.ports.health.own_report())];
    let views = reads.views();
    let compute_view = ComputeView {
        health: &health,
        ..ComputeView::new(&views, now)
    };
    let age = |taken_at: Timestamp| now.since(taken_at).as_secs();
    let servers = Vec::from_iter(
        views
            .compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == this_host)
            .map(|server| {
                let [name, customer] =
                    [&server.profile.name, &server.profile.customer].map(|label| escaped(label));
                let copy = compute_view
                    .recovery_status(server)
                    .filter(|copy| copy.age_seconds.is_some());
                let month = views.compute.customers().usage().month_at(now);
                let downtime = views.compute.servers().downtime(
                    month,
                    &server.profile.customer,
                    server.id,
                    now,
                );
                let lifetime_in_month =
                    views
                        .compute
                        .customers()
                        .usage()
                        .part_in(month, server.created_at, now);
                ServerMetrics {
                    month: (
                        downtime,
                        lifetime_in_month.saturating_sub(
                            downtime.unplanned
                                + downtime.planned
                                + downtime.stopped
                                + downtime.unknown,
                        ),
                    ),
                    labels: format!(r#"server="{name}",partition="{customer}""#),
                    state: compute_view.displayed_state(server),
                    should_run: server.is_on,
                    memory_limit: server.profile.memory_bytes,
                    health: compute_view.health_if_on(server),
                    metrics: latest.servers.get(&server.id),
                    copy_age: copy.as_ref().and_then(|copy| copy.age_seconds),
                    backup_age: compute_view
                        .backups(server)
                        .next_back()
                        .map(|newest| age(newest.taken_at)),
                    is_copy_late: copy.map(|copy| copy.late),
                }
            }),
    );
    out.family(
        Kind::Gauge,
        "palisade_vps_state",
        "Always 1, with a server's state as a label.",
    );
    for ServerMetrics { labels, state, .. } in &servers {
        out.line(format_args!(
            r#"palisade_vps_state{{{labels},state="{state}"}} 1"#
        ));
    }
    for (name, help, value_of) in GAUGES {
        out.family(Kind::Gauge, name, help);
        for (labels, value) in servers
            .iter()
            .filter_map(|server| Some((&server.labels, value_of(server)?)))
        {
            out.line(format_args!("{name}{{{labels}}} {value}"));
        }
    }
    write_peer_metrics(&mut out, &servers);
    write_machine_metrics(&mut out, &latest.host);
    out.text
}

fn write_peer_metrics(out: &mut Exposition, servers: &[ServerMetrics<'_>]) {
    type PeerGauge = (&'static str, &'static str, fn(&QualityPoint) -> Option<f64>);
    let gauges: [PeerGauge; 3] = [
        (
            "palisade_vps_peer_recent_calls",
            "The last hour's calls by side and address, for the worst 99 offices and trunks.",
            |point| Some(point.calls.into()),
        ),
        (
            "palisade_vps_peer_recent_bad_calls",
            "The last hour's calls that sounded bad because of that office or trunk.",
            |point| Some(point.bad.into()),
        ),
        (
            "palisade_vps_peer_mos",
            "The mean estimated MOS of an office or a trunk.",
            |point| point.mos,
        ),
    ];
    for (name, help, value_of) in gauges {
        out.family(Kind::Gauge, name, help);
        for ServerMetrics { labels, health, .. } in servers {
            for peer in health.iter().flat_map(|health| &health.peers) {
                if let Some((side, value)) = peer
                    .side
                    .as_ref()
                    .zip(peer.points.first().and_then(value_of))
                {
                    out.line(format_args!(
                        r#"{name}{{{labels},side="{side}",address="{}"}} {value}"#,
                        peer.address
                    ));
                }
            }
        }
    }
}

fn write_machine_metrics(out: &mut Exposition, load: &HostLoad) {
    let bytes = |count: Option<u64>| count.map(|count| count as f64);
    for (name, help, value) in [
        (
            "palisade_host_processors",
            "The processors of this host.",
            load.processors.map(f64::from),
        ),
        (
            "palisade_host_cpu_ratio",
            "This host's CPU use in the last minute; 1 is all processors.",
            load.cpu_percent.map(percent_to_ratio),
        ),
        (
            "palisade_host_memory_bytes",
            "The memory of this host.",
            bytes(load.memory_bytes),
        ),
        (
            "palisade_host_memory_used_bytes",
            "This host's memory that is not available to new programs.",
            bytes(load.memory_used_bytes),
        ),
    ] {
        let mut series = out.family(Kind::Gauge, name, help);
        if let Some(value) = value {
            series.value(value);
        }
    }
    out.family(
        Kind::Gauge,
        "palisade_host_load_average",
        "This host's load average, by the label over.",
    )
    .labelled_series(
        "over",
        ["1m", "5m", "15m"]
            .into_iter()
            .zip(load.load_average.into_iter().flatten()),
    );
}

/// Converts a percentage with at most two decimals to a ratio from 0 to 1.
fn percent_to_ratio(percent: f64) -> f64 {
    (percent * 100.0).round() / 10_000.0
}
