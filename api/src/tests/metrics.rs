//! `GET /metrics` and its token.

use http::{Method, StatusCode};

use super::host::Host;
use super::world::METRICS_TOKEN;

#[tokio::test]
async fn the_metrics_token_only_reads_metrics() {
    let host = Host::start();
    let monitoring = host
        .client()
        .with_header("authorization", &format!("Bearer {METRICS_TOKEN}"));
    let answer = monitoring.get("/metrics").await;
    assert_eq!(answer.status, StatusCode::OK);
    assert_eq!(
        answer.headers["content-type"],
        "text/plain; version=0.0.4; charset=utf-8"
    );
    assert_eq!(answer.headers["cache-control"], "no-store");
    assert_eq!(
        monitoring.get("/api/v1/summary").await.status,
        StatusCode::UNAUTHORIZED
    );
    assert_eq!(
        monitoring.send(Method::POST, "/metrics", "").await.status,
        StatusCode::METHOD_NOT_ALLOWED
    );
    for other in [host.local_client(), host.signed_in().await] {
        assert_eq!(
            other.get("/metrics").await.status,
            StatusCode::OK,
            "who may read everything"
        );
    }
    for stranger in [
        host.client(),
        host.client().with_header("authorization", "Bearer wrong"),
    ] {
        assert_eq!(stranger.get("/metrics").await.code(), "unauthenticated");
    }
}

#[tokio::test]
async fn metrics_have_the_hosts_counters() {
    let host = Host::start();
    let text = host.local_client().get("/metrics").await.body;
    for line in [
        "palisade_sensor_packets_total 12",
        "palisade_rule_verdicts_total{rule=\"sweep\"} 2",
        "palisade_rule_idle_seconds{rule=\"sweep\"} 60",
        "palisade_rule_idle_seconds{rule=\"decoy\"} +Inf",
        "palisade_sensor_table_entries{table=\"sources\"} 7",
        "palisade_drop_delay_seconds_bucket{le=\"0.001\"} 3",
        "palisade_drop_delay_seconds_bucket{le=\"0.01\"} 5",
        "palisade_drop_delay_seconds_bucket{le=\"+Inf\"} 6",
        "palisade_drop_delay_seconds_sum 1.5",
        "palisade_drop_delay_seconds_count 6",
        "palisade_leader 1",
        "palisade_host_active{host=\"pbx-b\"} 1",
    ] {
        assert!(
            text.lines().any(|written| written == line),
            "{line} is not in\n{text}"
        );
    }
}
