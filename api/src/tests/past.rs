//! Reads of the past (`at`).

use std::time::Duration;

use http::StatusCode;
use log_format::event::{Evidence, FileDigest, GeoDatabaseChosen, SharedFile};
use log_format::ids::HostId;
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::host::{Client, Host};
use super::world::{START, administrator};

/// Every path that can show the past.
const PATHS_WITH_HISTORY: [&str; 19] = [
    "summary",
    "blocks?sort=address",
    "blocks/countries",
    "attacks?per=2&page=2",
    "attacks/sources",
    "stats/endpoints",
    "stats/customers",
    "endpoints",
    "stats/countries",
    "stats/rate?seconds=60",
    "lists/deny",
    "lists/allow",
    "ip/192.0.2.1",
    "ip/192.0.2.3?port=5060",
    "feeds",
    "join-tokens",
    "settings/firewall",
    "geo",
    "hosts",
];

/// An answer without the state that hosts report, which is not in the log.
async fn logged_state_at(client: &Client, path: &str, at: &str) -> Value {
    let join = if path.contains('?') { '&' } else { '?' };
    let at = if at.is_empty() {
        String::new()
    } else {
        format!("{join}at={at}")
    };
    let answer = client.get(&format!("/api/v1/{path}{at}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{path}{at}: {}", answer.body);
    let mut answer = answer.json();
    remove_reported_state(&mut answer);
    answer
}

fn remove_reported_state(value: &mut Value) {
    /// The only members of a host that come from the log.
    const LOGGED_HOST_MEMBERS: [&str; 3] = ["id", "name", "status"];
    match value {
        Value::Object(members) => {
            let is_host = members.contains_key("firewall");
            let is_explanation = members.contains_key("sentence");
            let is_soft = |name: &str| match name {
                "enforced_on" | "provisional" => true,
                "country" => is_explanation,
                _ => is_host && !LOGGED_HOST_MEMBERS.contains(&name),
            };
            members.retain(|name, _| !is_soft(name));
            for value in members.values_mut() {
                remove_reported_state(value);
            }
        }
        Value::Array(items) => {
            for value in items.iter_mut() {
                remove_reported_state(value);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[tokio::test]
async fn reads_of_the_past_equal_the_answers_of_that_time() {
    let host = Host::start();
    let client = host.local_client();
    for number in 1..=3 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    client
        .post(
            "/api/v1/lists/allow",
            &json!({ "items": [{ "network": "203.0.113.0/24" }] }),
        )
        .await;
    host.world.advance(Duration::from_secs(60));
    let index = host.world.applied().to_string();
    let mut earlier = Vec::new();
    for path in PATHS_WITH_HISTORY {
        earlier.push(logged_state_at(&client, path, "").await);
    }
    let time = earlier[0]["now"].as_str().unwrap().to_owned();

    host.world.advance(Duration::from_secs(1));
    for number in 4..=9 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    client
        .post(
            "/api/v1/lists/deny",
            &json!({ "items": [{ "network": "198.18.0.0/16" }] }),
        )
        .await;
    let tag = client
        .get("/api/v1/settings/firewall")
        .await
        .header("etag")
        .to_owned();
    let put = client
        .clone()
        .with_header("if-match", &tag)
        .with_header("content-type", "application/json");
    let changed = put
        .send(
            http::Method::PUT,
            "/api/v1/settings/firewall/preset",
            r#"{"preset":"sipprot-compat"}"#,
        )
        .await;
    assert_eq!(changed.status, StatusCode::OK, "{}", changed.body);
    client
        .post(
            "/api/v1/join-tokens",
            &super::membership::join_token_form('a', 900),
        )
        .await;
    super::feeds::subscribe_to_failing_feed(&host).await;
    super::endpoints::name_office_and_rack(&client).await;
    let file = SharedFile {
        digest: FileDigest::new([7; 32]),
        size: 700,
    };
    let chosen = GeoDatabaseChosen {
        file,
        built_at: START,
        by: administrator(),
    };
    host.world
        .submit_command(CommandBody::ChooseGeoDatabase(chosen));
    host.world.submit_command(CommandBody::RemoveHost {
        host: HostId::new(2),
    });
    host.world.advance(Duration::from_secs(600));

    for (path, earlier) in PATHS_WITH_HISTORY.into_iter().zip(&earlier) {
        assert_eq!(
            logged_state_at(&client, path, &time).await,
            *earlier,
            "{path} at that time"
        );
        assert_ne!(
            logged_state_at(&client, path, "").await,
            *earlier,
            "{path} is another now, or the test shows nothing"
        );
        let mut by_index = logged_state_at(&client, path, &index).await;
        // The time of an entry is when it was accepted, a little earlier.
        if let Some(now) = by_index.get_mut("now") {
            *now = earlier["now"].clone();
        }
        if path != "summary" {
            assert_eq!(by_index, *earlier, "{path} at that entry");
        }
    }
    let file = client
        .get(&format!("/api/v1/lists/deny/export?format=text&at={index}"))
        .await;
    assert_eq!(
        (file.status, file.body.contains("198.18")),
        (StatusCode::OK, false),
        "{}",
        file.body
    );
    assert!(
        client
            .get("/api/v1/lists/deny/export?format=text")
            .await
            .body
            .contains("198.18")
    );
    let exported = client
        .get(&format!("/api/v1/attacks/export?at={index}"))
        .await;
    assert_eq!(
        exported.body.lines().count(),
        4,
        "a heading and three attacks"
    );
    let answer = client.get(&format!("/api/v1/blocks?at={index}")).await;
    assert_eq!(
        (answer.header("x-log-index"), answer.header("x-leader")),
        (index.as_str(), "")
    );
    assert_eq!(
        answer.json()["items"][0]["enforced_on"],
        Value::Null,
        "no log says it"
    );
}

#[tokio::test]
async fn invalid_times_are_refused_with_the_valid_range() {
    let host = Host::start();
    let client = host.local_client();
    for (query, expected) in [
        ("blocks?at=99", "this host has applied entry 2"),
        (
            "blocks?at=2100-01-01T00:00:00Z",
            "this host has applied entry 2",
        ),
        ("blocks?at=0", "first command is entry 1"),
        ("blocks?at=1999-01-01T00:00:00Z", "first command is entry 1"),
        (
            "blocks?at=yesterday",
            "'yesterday' is neither the number of an entry nor a time",
        ),
        ("cluster?at=1", "GET /hosts?at="),
        ("projections?at=1", "palisade replay"),
    ] {
        let answer = client.get(&format!("/api/v1/{query}")).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::BAD_REQUEST, "invalid_parameter"),
            "{query}"
        );
        assert!(answer.body.contains(expected), "{query}: {}", answer.body);
    }
}
