//! `GET /metrics`: this host's counters, in the Prometheus text format 0.0.4.
//!
//! Labels are names of rules, tables, sets, hosts and servers, never text from the network, so the
//! number of series is bounded. Counters start with the process, as Prometheus expects.

mod alerts;
mod servers;

use std::fmt::{Display, Write};
use std::sync::atomic::Ordering;
use std::time::Duration;

use http::header::{CONTENT_TYPE, HeaderValue};
use log_format::event::{Capacity, PoolRef, PoolRoom};
use log_format::time::Timestamp;
use projections::cluster::host_status::{FirewallMode, HostStatus, Presence};
use warp::reply::Response;

use crate::app::App;
use crate::ports::{ClusterView, DropDelays, HostView, MonitoringCounters};

/// The usual path for monitoring systems.
pub(crate) const PATH: &str = "/metrics";
const TEXT_FORMAT: HeaderValue =
    HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

/// Builds the response. The caller's permission has already been checked.
pub(crate) fn show(app: &App) -> Response {
    let reads = &app.ports.reads;
    let text = exposition(
        &reads.cluster(),
        &reads.monitoring_counters(),
        &app.version,
        reads.now(),
    ) + &access_metrics(app)
        + &alerts::exposition(app)
        + &servers::exposition(app)
        + &capacity_metrics(app);
    let mut response = Response::new(text.into());
    response.headers_mut().insert(CONTENT_TYPE, TEXT_FORMAT);
    response
}

/// The HTTP server's own counters.
fn access_metrics(app: &App) -> String {
    let mut out = Exposition::default();
    let sign_ins = app.sign_ins();
    out.family(
        Kind::Counter,
        "palisade_sign_ins_total",
        "Attempts to sign in at this host, by outcome.",
    )
    .labelled("outcome", "accepted", sign_ins.accepted)
    .labelled("outcome", "refused", sign_ins.refused);
    out.family(
        Kind::Counter,
        "palisade_api_connections_refused_total",
        "Connections closed because too many were open.",
    )
    .value(app.refused_connections.load(Ordering::Relaxed));
    out.text
}

/// What this host has last reported of its memory and its pools. Empty if it has made no such
/// report, as on a host that is not set up for servers.
fn capacity_metrics(app: &App) -> String {
    let host = app.ports.reads.cluster().this_host;
    let mut out = Exposition::default();
    let views = app.ports.reads.views();
    let Some(Capacity { pools, .. }) = views.compute.inventory().capacity_of(host) else {
        return out.text;
    };
    let is_nearly_full = |space: &PoolRoom| {
        views.compute.inventory().is_nearly_full(&PoolRef {
            host,
            pool: space.pool.clone(),
        })
    };
    out.family(
        Kind::Gauge,
        "palisade_pool_size_bytes",
        "The size of a pool of this host.",
    )
    .labelled_series(
        "pool",
        pools
            .iter()
            .map(|space| (space.pool.as_str(), space.total_bytes)),
    );
    out.family(
        Kind::Gauge,
        "palisade_pool_free_bytes",
        "The free space of a pool, to within 5 % of its size.",
    )
    .labelled_series(
        "pool",
        pools
            .iter()
            .map(|space| (space.pool.as_str(), space.free_bytes)),
    );
    out.family(
        Kind::Gauge,
        "palisade_pool_nearly_full",
        "Whether a pool of this host is nearly full.",
    )
    .labelled_series(
        "pool",
        pools
            .iter()
            .map(|space| (space.pool.as_str(), u8::from(is_nearly_full(space)))),
    );
    out.family(
        Kind::Gauge,
        "palisade_memory_booked_bytes",
        "The memory of this host's virtual servers.",
    )
    .value(views.compute.inventory().booked_memory(host));
    out.text
}

#[derive(Clone, Copy)]
enum Kind {
    Counter,
    Gauge,
    Histogram,
}

#[derive(Default)]
struct Exposition {
    text: String,
}

impl Exposition {
    /// Starts a metric family. Its series must be written before the next family starts.
    fn family(&mut self, kind: Kind, name: &'static str, help: &str) -> Series<'_> {
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        };
        self.line(format_args!("# HELP {name} {help}\n# TYPE {name} {kind}"));
        Series {
            exposition: self,
            name,
        }
    }

    fn line(&mut self, line: impl Display) {
        // Writing into a string cannot fail.
        let _ = writeln!(self.text, "{line}");
    }
}

/// The series of one metric.
struct Series<'a> {
    exposition: &'a mut Exposition,
    name: &'static str,
}

impl Series<'_> {
    fn value(&mut self, value: impl Display) -> &mut Self {
        self.exposition.line(format_args!("{} {value}", self.name));
        self
    }

    fn labelled(&mut self, label: &str, label_value: &str, value: impl Display) -> &mut Self {
        self.exposition.line(format_args!(
            "{}{{{label}=\"{}\"}} {value}",
            self.name,
            escaped(label_value)
        ));
        self
    }

    fn labelled_series<'b, V: Display>(
        &mut self,
        label: &str,
        series: impl Iterator<Item = (&'b str, V)>,
    ) {
        for (label_value, value) in series {
            self.labelled(label, label_value, value);
        }
    }
}

/// Escapes a label's value for use between quotation marks.
fn escaped(value: &str) -> String {
    value
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n")
}

fn exposition(
    cluster: &ClusterView,
    monitoring: &MonitoringCounters,
    version: &str,
    now: Timestamp,
) -> String {
    use Kind::Gauge;
    let mut out = Exposition::default();
    out.family(
        Gauge,
        "palisade_build_info",
        "Always 1, with the version as a label.",
    )
    .labelled("version", version, 1);
    out.family(
        Gauge,
        "process_start_time_seconds",
        "When the process started, in seconds since 1970.",
    )
    .value(monitoring.started.nanos() / 1_000_000_000);
    if let Some(view) = cluster
        .hosts
        .iter()
        .find(|host| host.id == cluster.this_host)
    {
        write_host_metrics(&mut out, view);
    }
    out.family(
        Gauge,
        "palisade_alerts",
        "The number of host problems that cluster status lists.",
    )
    .value(cluster.dangers().len());
    write_sensor_metrics(&mut out, monitoring);
    write_firewall_metrics(&mut out, monitoring);
    write_drop_delays(&mut out, &monitoring.drop_delays);
    write_consensus_metrics(&mut out, cluster, now);
    out.text
}

/// The metrics that the host also reports to the other hosts.
fn write_host_metrics(out: &mut Exposition, this_host: &HostView) {
    use Kind::{Counter, Gauge};
    let is_enforcing = this_host.firewall_mode() == Some(FirewallMode::Enforcing);
    out.family(
        Gauge,
        "palisade_firewall_enforcing",
        "Whether blocks reach the kernel of this host.",
    )
    .value(u8::from(is_enforcing));
    let Some(HostStatus { sensor, .. }) = &this_host.status else {
        return;
    };
    for (name, help, count) in [
        (
            "palisade_sensor_packets_total",
            "Packets that the sensor saw.",
            sensor.packets,
        ),
        (
            "palisade_sensor_sip_messages_total",
            "SIP messages that the sensor saw.",
            sensor.sip_messages,
        ),
        (
            "palisade_sensor_malformed_total",
            "Messages that looked like SIP and could not be read.",
            sensor.malformed,
        ),
        (
            "palisade_sensor_lost_total",
            "Packets and observations lost to overload.",
            sensor.dropped,
        ),
    ] {
        out.family(Counter, name, help).value(count);
    }
}

fn write_sensor_metrics(out: &mut Exposition, monitoring: &MonitoringCounters) {
    use Kind::{Counter, Gauge};
    let MonitoringCounters {
        rules,
        tables,
        evicted,
        panics,
        ..
    } = monitoring;
    out.family(
        Counter,
        "palisade_rule_verdicts_total",
        "Verdicts of this host's sensor, by rule.",
    )
    .labelled_series("rule", rules.iter().map(|rule| (rule.name, rule.verdicts)));
    let idle = |since: Option<Duration>| {
        since.map_or("+Inf".to_owned(), |since| since.as_secs().to_string())
    };
    out.family(
        Gauge,
        "palisade_rule_idle_seconds",
        "Time since a rule last triggered here; +Inf: not since the start.",
    )
    .labelled_series(
        "rule",
        rules.iter().map(|rule| (rule.name, idle(rule.idle))),
    );
    out.family(
        Gauge,
        "palisade_sensor_table_entries",
        "Entries in the sensor's tables, by table; bytes where its name says so.",
    )
    .labelled_series(
        "table",
        tables
            .iter()
            .map(|table| (table.name.as_str(), table.entries)),
    );
    out.family(
        Gauge,
        "palisade_sensor_table_capacity",
        "Capacity of the sensor's tables.",
    )
    .labelled_series(
        "table",
        tables
            .iter()
            .map(|table| (table.name.as_str(), table.capacity)),
    );
    out.family(
        Counter,
        "palisade_sensor_evicted_total",
        "Entries evicted from full tables of the sensor.",
    )
    .value(evicted);
    out.family(
        Counter,
        "palisade_sensor_panics_total",
        "Packets that were skipped since a reader panicked.",
    )
    .value(panics);
}

fn write_firewall_metrics(out: &mut Exposition, monitoring: &MonitoringCounters) {
    use Kind::{Counter, Gauge};
    let MonitoringCounters {
        drops, sets, drift, ..
    } = monitoring;
    out.family(
        Counter,
        "palisade_firewall_dropped_packets_total",
        "Packets that the firewall dropped, by set.",
    )
    .labelled_series("set", drops.iter().map(|drop| (drop.set, drop.packets)));
    out.family(
        Counter,
        "palisade_firewall_dropped_bytes_total",
        "Bytes that the firewall dropped, by set.",
    )
    .labelled_series("set", drops.iter().map(|drop| (drop.set, drop.bytes)));
    out.family(
        Gauge,
        "palisade_firewall_set_entries",
        "Entries in the firewall's sets of single addresses.",
    )
    .labelled_series(
        "set",
        sets.iter().map(|set| (set.name.as_str(), set.entries)),
    );
    out.family(
        Gauge,
        "palisade_firewall_set_capacity",
        "Capacity of the firewall's sets.",
    )
    .labelled_series(
        "set",
        sets.iter().map(|set| (set.name.as_str(), set.capacity)),
    );
    out.family(
        Counter,
        "palisade_firewall_drift_total",
        "Firewall entries that differed between the kernel and the log, by kind.",
    )
    .labelled_series(
        "kind",
        [
            ("missing", drift.missing),
            ("surplus", drift.surplus),
            ("end", drift.wrong_end),
        ]
        .into_iter(),
    );
    out.family(
        Counter,
        "palisade_firewall_table_rebuilt_total",
        "How often another program had changed the firewall's table.",
    )
    .value(drift.tables);
}

fn write_drop_delays(out: &mut Exposition, delays: &DropDelays) {
    const NAME: &str = "palisade_drop_delay_seconds";
    let help =
        "Time from the packet that triggered a rule to the block in the kernel, on this host.";
    out.family(Kind::Histogram, NAME, help);
    let mut cumulative = 0_u64;
    for (bound, count) in &delays.buckets {
        cumulative = cumulative.saturating_add(*count);
        out.line(format_args!(
            "{NAME}_bucket{{le=\"{}\"}} {cumulative}",
            bound.as_secs_f64()
        ));
    }
    let total = cumulative.saturating_add(delays.overflow_count);
    out.line(format_args!("{NAME}_bucket{{le=\"+Inf\"}} {total}"));
    out.line(format_args!(
        "{NAME}_sum {}\n{NAME}_count {total}",
        delays.sum.as_secs_f64()
    ));
}

fn write_consensus_metrics(out: &mut Exposition, cluster: &ClusterView, now: Timestamp) {
    use Kind::Gauge;
    let this_host = cluster
        .hosts
        .iter()
        .find(|host| host.id == cluster.this_host);
    let enforced = this_host
        .and_then(|view| view.status.as_ref())
        .map(|status| status.enforced)
        .unwrap_or_default();
    out.family(
        Gauge,
        "palisade_log_index",
        "The last log entry that is committed, applied or enforced here, by the label upto.",
    )
    .labelled_series(
        "upto",
        [
            ("committed", cluster.commit),
            ("applied", cluster.applied),
            ("enforced", enforced),
        ]
        .into_iter(),
    );
    out.family(
        Gauge,
        "palisade_term",
        "The term of Raft, which grows with each election.",
    )
    .value(cluster.term);
    out.family(
        Gauge,
        "palisade_leader_known",
        "Whether this host knows a leader.",
    )
    .value(u8::from(cluster.leader.is_some()));
    out.family(Gauge, "palisade_leader", "Whether this host is the leader.")
        .value(u8::from(cluster.leader == Some(cluster.this_host)));
    out.family(
        Gauge,
        "palisade_staleness_seconds",
        "Time since this host last heard a leader.",
    )
    .value(cluster.staleness.as_secs_f64());
    let answers = |host: &HostView| match host.presence {
        Presence::Active => 1,
        Presence::Inactive | Presence::Unknown => 0,
    };
    out.family(
        Gauge,
        "palisade_host_active",
        "Whether a host answers this one, by host.",
    )
    .labelled_series(
        "host",
        cluster
            .hosts
            .iter()
            .map(|host| (host.name.as_str(), answers(host))),
    );
    let silent_seconds = |host: &HostView| {
        host.unknown_since
            .map_or(0, |since| now.since(since).as_secs())
    };
    out.family(
        Gauge,
        "palisade_host_unknown_seconds",
        "How long a host has not answered this one; 0: it answers.",
    )
    .labelled_series(
        "host",
        cluster
            .hosts
            .iter()
            .map(|host| (host.name.as_str(), silent_seconds(host))),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_values_are_escaped() {
        let mut out = Exposition::default();
        out.family(Kind::Gauge, "x", "X.")
            .labelled("host", "a\"} 1\nb\\", 2);
        assert_eq!(
            out.text,
            "# HELP x X.\n# TYPE x gauge\nx{host=\"a\\\"} 1\\nb\\\\\"} 2\n"
        );
    }
}
