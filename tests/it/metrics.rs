//! Metrics of a host that drops an attacker, checked by Prometheus' own parser.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use palisade::runtime::storage::data_dir::METRICS_TOKEN;
use traffic::namespaces::DemoNamespace;

use crate::latency;
use crate::support::{may_make_namespaces, not_run, thread_in, wait_until};
use crate::wire_cluster::WireCluster;

const TEST: &str = "prometheus_accepts_the_metrics_of_an_attack";
const RULES: &str = include_str!("../../docs/integrations/prometheus-rules.yml");
const VERDICTS: &str = "palisade_rule_verdicts_total{rule=\"bad-registrations\"}";

#[test]
fn prometheus_accepts_the_metrics_of_an_attack() {
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let attacker = IpAddr::from([10, 77, 0, 100]);
    cluster
        .network
        .add_addresses(DemoNamespace::Attacker, [attacker])
        .unwrap();
    latency::measure(&cluster, 0, attacker);

    let mut text = String::new();
    wait_until(
        "the host has counted packets, drops and its verdict",
        || {
            text = scrape_first_host(&cluster);
            // Sensor and firewall publish their figures at different times.
            [
                "palisade_firewall_dropped_packets_total",
                "palisade_sensor_packets_total",
                VERDICTS,
            ]
            .iter()
            .all(|family| sum(&text, family) > 0.0)
        },
    );
    assert_eq!(value(&text, VERDICTS), 1.0, "{text}");
    assert!(
        value(
            &text,
            "palisade_rule_idle_seconds{rule=\"bad-registrations\"}"
        ) < 3_600.0
    );
    assert!(value(&text, "palisade_rule_idle_seconds{rule=\"decoy\"}").is_infinite());
    assert_eq!(value(&text, "palisade_drop_delay_seconds_count"), 1.0);
    assert!(value(&text, "palisade_log_index{upto=\"enforced\"}") > 0.0);
    assert_eq!(sum(&text, "palisade_host_active"), 3.0);
    check_with_promtool(&text);
}

#[test]
fn each_rule_for_prometheus_fires_for_its_cause() {
    const CASES: &str = include_str!("../prometheus/rules-test.yml");
    for name in RULES
        .lines()
        .filter_map(|line| line.trim().strip_prefix("- alert: "))
    {
        assert!(CASES.contains(name), "{name} has no test");
    }
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/prometheus/rules-test.yml");
    let Ok(output) = Command::new("promtool")
        .args(["test", "rules", cases])
        .output()
    else {
        return not_run(
            "each_rule_for_prometheus_fires_for_its_cause",
            "the package prometheus is not installed",
        );
    };
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
}

/// How often the sensor of the first host has found a password guesser.
pub(crate) fn verdicts_on_guesses(cluster: &WireCluster) -> f64 {
    sum(&scrape_first_host(cluster), VERDICTS)
}

/// The sum of a metric of the first host.
pub(crate) fn first_host_sum(cluster: &WireCluster, name: &str) -> f64 {
    sum(&scrape_first_host(cluster), name)
}

/// The metrics of the first host. Checks that `promtool` accepts them, and that they include all
/// that the Prometheus rules use.
pub(crate) fn scrape_and_check(cluster: &WireCluster) -> String {
    let text = scrape_first_host(cluster);
    check_with_promtool(&text);
    let words = RULES.split(|letter: char| !letter.is_ascii_lowercase() && letter != '_');
    for name in words.filter(|word| word.starts_with("palisade_")) {
        assert!(
            text.contains(&format!("# TYPE {} ", name.trim_end_matches("_bucket"))),
            "no metric {name}"
        );
    }
    text
}

/// All metrics of the first host.
pub(crate) fn scrape_first_host(cluster: &WireCluster) -> String {
    let data = cluster.data(DemoNamespace::Host1);
    thread_in(&cluster.network, DemoNamespace::Host1, move || {
        scrape(&data)
    })
    .join()
    .unwrap()
}

/// Reads the metrics with the host's token for monitoring.
fn scrape(data: &Path) -> String {
    let token = std::fs::read_to_string(data.join(METRICS_TOKEN)).unwrap();
    let mut stream = TcpStream::connect(SocketAddr::from(([127, 0, 0, 1], 8443))).unwrap();
    let request = format!(
        "GET /metrics HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("HTTP/1.1 200 "), "{answer}");
    body.to_owned()
}

/// The series of a family and their values.
fn values<'a>(text: &'a str, family: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
    let series = text.lines().filter(move |line| line.starts_with(family));
    series
        .map(|line| line.rsplit_once(' ').unwrap())
        .map(|(series, value)| (series, value.parse().unwrap()))
}

fn sum(text: &str, family: &str) -> f64 {
    values(text, family).map(|(_, value)| value).sum()
}

fn value(text: &str, series: &str) -> f64 {
    let found = values(text, series).find(|(name, _)| *name == series);
    found
        .unwrap_or_else(|| panic!("{series} is not in\n{text}"))
        .1
}

/// Checks the text with `promtool`, which also checks the names of metrics.
fn check_with_promtool(text: &str) {
    let promtool = Command::new("promtool")
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let Ok(mut promtool) = promtool else {
        return not_run(TEST, "the package prometheus is not installed");
    };
    promtool
        .stdin
        .take()
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
    let output = promtool.wait_with_output().unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success() && printed.is_empty(),
        "{}\n{text}",
        String::from_utf8_lossy(&printed)
    );
}
