//! Reads: blocks, attacks, hosts and their freshness.

use std::time::Duration;

use http::StatusCode;
use log_format::event::Evidence;
use log_format::ids::LogIndex;
use serde_json::json;

use super::host::Host;
use super::world::{START, World};
use crate::dto::block::enforced_on;
use crate::ports::{ClusterView, Reads as _};

#[tokio::test]
async fn a_blocked_address_shows_reason_end_and_hosts() {
    let host = Host::start();
    let index = host
        .world
        .attack("45.143.9.131", b"friendly-scanner", Evidence::Proven);
    host.world.enforce(1, index);
    host.world.enforce(2, index);
    let list = host.local_client().get("/api/v1/blocks").await.json();
    assert_eq!(
        (&list["total"], &list["as_of"]),
        (&json!(1), &json!(index.get()))
    );
    assert_eq!(list["now"], "2026-01-01T00:00:00.000000Z");
    let mut block = list["items"][0].clone();
    let id = block["block_id"].take();
    let until = block["until"].take();
    let since = block["since"].take();
    assert_eq!(id.as_str().map(str::len), Some(32));
    assert!(since.as_str() < until.as_str(), "{since} {until}");
    assert_eq!(
        block,
        json!({
            "address": "45.143.9.131", "country": null, "block_id": null, "since": null, "until": null, "sanction": "block",
            "scope": "address", "port": null, "type": "REGISTER", "rule": "bad-registrations", "evidence": "proven",
            "user_agent": "friendly-scanner", "known_user_agent": true, "count": 10, "victim": "10.1.35.18",
            "strikes": 1, "threshold": 3, "by": null, "note": null, "log_index": index.get(),
            "enforced_on": ["1"],
        }),
        "host 2 only watches, so it does not drop it"
    );
}

#[tokio::test]
async fn blocks_are_found_sorted_and_paged() {
    let host = Host::start();
    for number in 1..=5 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
        host.world.advance(Duration::from_secs(1));
    }
    host.world
        .attack("203.0.113.9", b"Friendly-Scanner 1.0", Evidence::Proven);
    let client = host.local_client();
    for (query, total, first) in [
        ("", 6, "203.0.113.9"),
        ("?sort=since", 6, "192.0.2.1"),
        ("?sort=-address", 6, "203.0.113.9"),
        ("?sort=address&page=2&per=2", 6, "192.0.2.3"),
        ("?q=192.0.2.0/24&sort=address", 5, "192.0.2.1"),
        ("?q=friendly", 1, "203.0.113.9"),
        ("?type=REGISTER&sort=address", 6, "192.0.2.1"),
    ] {
        let list = client.get(&format!("/api/v1/blocks{query}")).await.json();
        assert_eq!(
            (&list["total"], &list["items"][0]["address"]),
            (&json!(total), &json!(first)),
            "{query}"
        );
    }
    assert_eq!(
        client.get("/api/v1/blocks?type=OPTIONS").await.json()["total"],
        0
    );
}

#[tokio::test]
async fn an_expired_block_disappears_before_its_release_event() {
    let host = Host::start();
    host.world
        .attack("45.143.9.131", b"sipsak", Evidence::Proven);
    host.world.advance(Duration::from_secs(7_200));
    assert_eq!(
        host.local_client().get("/api/v1/blocks").await.json()["total"],
        0
    );
}

#[tokio::test]
async fn pages_do_not_shift_when_blocks_are_added() {
    let host = Host::start();
    let mut seen = host.world.applied();
    for number in 1..=4 {
        seen = host
            .world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    for number in 5..=9 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    let client = host.local_client();
    for (list, field) in [("attacks", "source"), ("blocks", "address")] {
        let page = |query: &str| {
            let path = format!("/api/v1/{list}?as_of={seen}&per=3&{query}");
            let client = client.clone();
            async move { client.get(&path).await.json() }
        };
        let first = page("page=1").await;
        let second = page("page=2").await;
        assert_eq!(
            (&first["total"], &first["as_of"]),
            (&json!(4), &json!(seen.get())),
            "{list}"
        );
        let addresses_in = |list: &serde_json::Value| -> Vec<String> {
            let items = list["items"].as_array().unwrap().iter();
            items
                .map(|item| item[field].as_str().unwrap().to_owned())
                .collect()
        };
        assert_eq!(
            addresses_in(&first),
            ["192.0.2.4", "192.0.2.3", "192.0.2.2"],
            "{list}"
        );
        assert_eq!(addresses_in(&second), ["192.0.2.1"], "{list}");
        assert_eq!(page("q=sipsak").await["total"], 4, "{list}");
    }
}

#[tokio::test]
async fn an_attack_shows_its_evidence_and_host() {
    let host = Host::start();
    let index = host
        .world
        .attack("45.143.9.131", b"friendly-scanner", Evidence::Unproven);
    let list = host.local_client().get("/api/v1/attacks").await.json();
    let mut attack = list["items"][0].clone();
    attack["accepted_at"].take();
    assert_eq!(
        attack,
        json!({
            "id": format!("{index}-0"), "at": "2026-01-01T00:00:00.000000Z", "accepted_at": null,
            "source": "45.143.9.131", "source_port": 5071, "victim": "10.1.35.18", "victim_port": 5060,
            "type": "REGISTER", "rule": "bad-registrations", "evidence": "unproven", "sanction": "block",
            "user_agent": "friendly-scanner", "known_user_agent": true, "count": 10, "scope": "address", "account": "", "line": "", "country": null,
            "host": { "id": "1", "name": "pbx-a" }, "log_index": index.get(),
            "victim_name": null, "victim_customer": null, "geo_protection": false, "host_version": null, "host_kernel": null,
        })
    );
}

#[tokio::test]
async fn attacks_can_be_searched_by_text_field_and_time() {
    let host = Host::start();
    for number in 1..=4 {
        host.world.attack(
            &format!("192.0.2.{number}"),
            b"sipsak 0.9",
            Evidence::Proven,
        );
        host.world.advance(Duration::from_secs(60));
    }
    host.world
        .attack("203.0.113.9", b"Elite", Evidence::Unproven);
    let client = host.local_client();
    for (query, total, first) in [
        ("sort=at", 5, json!("192.0.2.1")),
        ("sort=at&page=2&per=2", 5, json!("192.0.2.3")),
        ("q=0.9+sipsak+-192.0.2.4", 3, json!("192.0.2.3")),
        (
            "q=type:REGISTER+from:203.0.113.0/24",
            1,
            json!("203.0.113.9"),
        ),
        ("q=host:pbx-b", 0, json!(null)),
        ("q=pbx-a&until=2026-01-01T00:02:00Z", 2, json!("192.0.2.2")),
        ("since=2026-01-01T00:03:00Z", 2, json!("203.0.113.9")),
    ] {
        let list = client.get(&format!("/api/v1/attacks?{query}")).await.json();
        assert_eq!(
            (&list["total"], &list["items"][0]["source"]),
            (&json!(total), &first),
            "{query}"
        );
    }
    for (query, expected) in [
        ("q=type:PING", "type:PING: choose one of REGISTER, OPTIONS"),
        (
            "since=yesterday",
            "'yesterday' is not a time such as 2026-01-02T03:04:05Z",
        ),
        ("sort=size", "choose at, or -at"),
    ] {
        let answer = client.get(&format!("/api/v1/attacks?{query}")).await;
        assert_eq!(answer.status, StatusCode::BAD_REQUEST, "{query}");
        assert!(answer.body.contains(expected), "{}", answer.body);
    }
}

#[tokio::test]
async fn attacks_are_counted_by_source_endpoint_country_and_time() {
    let host = Host::start();
    for source in ["192.0.2.1", "192.0.2.2", "192.0.2.1"] {
        host.world.attack(source, b"sipsak", Evidence::Proven);
        host.world.advance(Duration::from_secs(3_600));
    }
    let client = host.local_client();
    let sources = client.get("/api/v1/attacks/sources?per=1").await.json();
    let first = &sources["items"][0];
    assert_eq!(
        (&sources["total"], &first["source"], &first["attacks"]),
        (&json!(2), &json!("192.0.2.1"), &json!(2))
    );
    assert_eq!(first["types"], json!(["REGISTER"]));
    assert!(first["first_at"].as_str() < first["last_at"].as_str());
    let endpoints = client
        .get("/api/v1/stats/endpoints?q=192.0.2.1")
        .await
        .json();
    assert_eq!(
        endpoints["items"],
        json!([{ "endpoint": "10.1.35.18", "attacks": 2, "name": null, "customer": null }])
    );
    let countries = client.get("/api/v1/stats/countries").await.json();
    assert_eq!(
        (&countries["total"], &countries["items"][0]["attacks"]),
        (&json!(1), &json!(3))
    );
    let rate = client.get("/api/v1/stats/rate?seconds=7200").await.json();
    let rate = rate["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|bucket| bucket["attacks"].as_u64().unwrap());
    assert_eq!(rate.collect::<Vec<_>>(), [2, 1]);
    for invalid_path in [
        "/attacks/sources?sort=at",
        "/stats/rate?seconds=0",
        "/stats/countries?q=a&q=b",
    ] {
        let answer = client.get(&format!("/api/v1{invalid_path}")).await;
        assert_eq!(answer.status, StatusCode::BAD_REQUEST, "{invalid_path}");
    }
}

#[tokio::test]
async fn an_export_equals_the_search_and_has_no_formulas() {
    let host = Host::start();
    for number in 0..1_200 {
        let agent: &[u8] = if number % 3 == 0 {
            b"=cmd|'/c calc'!A1"
        } else {
            b"Elite, \"PBX\""
        };
        host.world.attack(
            &format!("192.0.{}.{}", number / 250, number % 250),
            agent,
            Evidence::Proven,
        );
    }
    let client = host.local_client();
    let csv = client
        .get("/api/v1/attacks/export?q=calc&sort=at")
        .await
        .body;
    let lines: Vec<&str> = csv.lines().collect();
    assert_eq!(lines.len(), 401);
    assert!(lines[0].starts_with("at,accepted_at,source,") && lines[1].contains(",192.0.0.0,"));
    assert!(
        lines[1..]
            .iter()
            .all(|line| line.contains(",\"'=cmd|'/c calc'!A1\","))
    );
    let quoted = client.get("/api/v1/attacks/export?q=elite").await.body;
    assert!(quoted.contains(",\"Elite, \"\"PBX\"\"\","));
    for (search, expected) in [("", 1_200), ("q=elite", 800), ("q=nobody", 0)] {
        let exported = client
            .get(&format!("/api/v1/attacks/export?format=json&{search}"))
            .await
            .json();
        assert_eq!(exported.as_array().unwrap().len(), expected, "{search}");
        let listed = client
            .get(&format!("/api/v1/attacks?per=200&{search}"))
            .await
            .json();
        let listed = listed["items"].as_array().unwrap();
        assert_eq!(
            exported.as_array().unwrap()[..listed.len()],
            listed[..],
            "{search}"
        );
    }
}

#[tokio::test]
async fn hostile_text_is_escaped_and_cut() {
    let host = Host::start();
    let hostile = b"<script>alert(1)</script>\"\r\nX: y\0\x1b[2J\xe2\x80\xae\xff";
    host.world.attack(
        "192.0.2.1",
        &[hostile.as_slice(), &[b'A'; 250]].concat(),
        Evidence::Proven,
    );
    for (path, field) in [("attacks", "user_agent"), ("blocks", "user_agent")] {
        let answer = host.local_client().get(&format!("/api/v1/{path}")).await;
        assert_eq!(answer.header("content-type"), "application/json");
        assert_eq!(answer.header("x-content-type-options"), "nosniff");
        let text = answer.json()["items"][0][field]
            .as_str()
            .unwrap()
            .to_owned();
        let visible =
            "<script>alert(1)</script>\"\\u000d\\u000aX: y\\u0000\\u001b[2J\\u202e\u{fffd}AAA";
        assert!(text.starts_with(visible), "{text}");
        assert_eq!(text.chars().count(), 201);
        assert!(text.ends_with('…'));
        assert!(
            answer.body.bytes().all(|byte| byte >= b' '),
            "no control character travels"
        );
    }
}

#[tokio::test]
async fn the_summary_counts() {
    let host = Host::start();
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    host.world
        .attack("192.0.2.2", b"sipsak", Evidence::Unproven);
    let summary = host.local_client().get("/api/v1/summary").await.json();
    assert_eq!(summary["mode"], "block");
    assert_eq!(
        summary["attacks"],
        json!({ "last_hour": 2, "last_24_hours": 2, "total": 2 })
    );
    assert_eq!(
        summary["blocked_now"],
        json!({ "dynamic": 1, "soft": 1, "denied": 0, "provisional": 4 })
    );
    let pulse = summary["attacks_per_minute"].as_array().unwrap();
    assert_eq!(
        (pulse.len(), &pulse[59], &pulse[0]),
        (60, &json!(2), &json!(0))
    );
    assert_eq!(summary["by_type"]["REGISTER"], 2);
    assert_eq!(summary["by_type"].as_object().unwrap().len(), 6);
    assert_eq!(summary["latest_blocks"][0]["address"], "192.0.2.2");
    assert_eq!(summary["latest_attacks"][1]["source"], "192.0.2.1");
    assert_eq!(summary["as_of"], host.world.applied().get());
}

#[tokio::test]
async fn hosts_and_cluster_show_reported_state() {
    let host = Host::start();
    let client = host.local_client();
    let hosts = client.get("/api/v1/hosts").await.json();
    assert_eq!(hosts["total"], 2);
    assert_eq!(
        hosts["items"][0],
        json!({
            "id": "1", "name": "pbx-a", "address": "198.51.100.7:7400", "role": "leader", "status": "active",
            "draining": false, "long_lease_until": null, "unplugs": null,
            "last_heard_ms": 120, "unknown_since": null, "applied": 2, "commit": 2, "lag": 0, "enforced": 0,
            "firewall": { "mode": "enforcing", "reason": "" }, "excluded": null, "alerts": [],
            "sensor": { "source": "eth0", "packets": 12, "sip_messages": 11, "malformed": 1, "dropped": 0 },
            "reports": { "listen": "127.0.0.1:9060", "received": 3, "last_at": "2026-01-15T00:00:00.000000Z" },
            "drop_delay": { "p50_us": 500, "p99_us": 2_000 },
            "version": "0.1.0", "kernel": "6.1.0", "clock_offset_ms": -2, "authority": "01".repeat(32), "this": true,
            "witness": false,
            "geo": { "digest": "03".repeat(32), "built_at": "2026-01-15T00:00:00.000000Z", "problem": "" },
            "protection": [{
                "system": "203.0.113.10:5060", "outcome": "unprotected", "detail": "it only watches", "tester": "2",
                "tested_at": "2026-01-15T00:00:00.000000Z", "passed_at": "2026-01-14T00:00:00.000000Z",
            }],
        })
    );
    // Hashing is slow, so regular reads get no hash.
    for path in ["/api/v1/cluster", "/api/v1/cluster?state_hash=false"] {
        assert_eq!(client.get(path).await.json()["state_hash"], json!(null));
    }
    let cluster = client.get("/api/v1/cluster?state_hash=true").await.json();
    assert_eq!(cluster["cluster_id"], "ab".repeat(16));
    assert_eq!(
        (&cluster["leader"], &cluster["term"]),
        (&json!("1"), &json!(3))
    );
    assert_eq!(cluster["state_hash"]["index"], 2);
    assert_eq!(
        cluster["state_hash"]["hash"].as_str().map(str::len),
        Some(64)
    );
    assert_eq!(cluster["hosts"], hosts["items"]);
}

#[test]
fn a_silent_host_is_not_listed_as_enforcing() {
    let mut view = World::new().cluster();
    let enforcing_hosts = |view: &ClusterView| enforced_on(view, LogIndex::default()).unwrap();
    assert_eq!(enforcing_hosts(&view), ["1"]);
    view.hosts[0].unknown_since = Some(START);
    assert!(enforcing_hosts(&view).is_empty());
}

#[tokio::test]
async fn a_read_waits_for_min_index() {
    let host = Host::start();
    let next = host.world.applied().next();
    let client = host.local_client();
    let path = format!("/api/v1/blocks?min_index={next}");
    let (answer, _) = tokio::join!(client.get(&path), async {
        tokio::task::yield_now().await;
        host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven)
    });
    assert_eq!(
        (answer.status, &answer.json()["total"]),
        (StatusCode::OK, &json!(1))
    );
}

#[tokio::test]
async fn a_read_for_min_index_times_out() {
    let limits = crate::Limits {
        catch_up_time: Duration::from_millis(20),
        ..crate::Limits::default()
    };
    let host = Host::start_with(crate::Transport::PlainOnLoopback, limits, vec![]);
    let answer = host
        .local_client()
        .get("/api/v1/attacks?min_index=99")
        .await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::SERVICE_UNAVAILABLE, "not_caught_up")
    );
    assert_eq!(answer.header("retry-after"), "1");
}

#[tokio::test]
async fn every_read_has_freshness_headers() {
    let host = Host::start();
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    let applied = host.world.applied().get().to_string();
    for path in [
        "summary",
        "blocks",
        "attacks",
        "hosts",
        "cluster",
        "settings/firewall",
    ] {
        let answer = host
            .local_client()
            .get(&format!("/api/v1/{path}?consistency=linearizable"))
            .await;
        assert_eq!(answer.status, StatusCode::OK, "{path}");
        let stamps = ["x-log-index", "x-staleness-ms", "x-leader"].map(|name| answer.header(name));
        assert_eq!(stamps, [applied.as_str(), "40", "1"], "{path}");
    }
}

#[tokio::test]
async fn a_linearizable_read_is_refused_without_a_quorum() {
    let host = Host::start();
    host.world
        .fail(crate::ports::SubmitError::NoLeader { hint: None });
    let answer = host
        .local_client()
        .get("/api/v1/blocks?consistency=linearizable")
        .await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::SERVICE_UNAVAILABLE, "not_confirmed")
    );
    assert_eq!(
        host.local_client()
            .get("/api/v1/blocks?consistency=local")
            .await
            .status,
        StatusCode::OK
    );
    let answer = host
        .local_client()
        .get("/api/v1/blocks?consistency=eventual")
        .await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::BAD_REQUEST, "invalid_parameter")
    );
}
