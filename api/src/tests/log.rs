//! Searching the log.

use http::StatusCode;
use log_format::event::Evidence;
use serde_json::{Value, json};

use super::host::{Client, Host};

async fn entries(client: &Client, query: &str) -> Value {
    let answer = client.get(&format!("/api/v1/log{query}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{query}: {}", answer.body);
    answer.json()
}

fn indexes(found: &Value) -> Vec<u64> {
    found["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["index"].as_u64().unwrap())
        .collect()
}

#[tokio::test]
async fn an_entry_has_a_sentence_and_its_fields() {
    let host = Host::start();
    host.world
        .attack("192.0.2.1", b"sipsak\x1b[2J", Evidence::Proven);
    let found = entries(&host.local_client(), "?per=1").await;
    let entry = &found["items"][0];
    assert_eq!(entry["host"], json!({ "id": "1", "name": "pbx-a" }));
    assert_eq!(
        entry["events"][0]["sentence"],
        "192.0.2.1 tried 10 wrong passwords within a minute on 10.1.35.18:5060 as \"sipsak\\u001b[2J\" (bad-registrations, proven)."
    );
    let blocked = &entry["events"][1];
    assert_eq!(
        (&blocked["kind"], &blocked["class"]),
        (&json!("AddressBlocked"), &json!("control"))
    );
    let fields = blocked["fields"].as_array().unwrap();
    assert!(
        fields.contains(&json!({ "name": "source", "value": "192.0.2.1" })),
        "{fields:?}"
    );
}

#[tokio::test]
async fn pages_continue_in_both_orders() {
    let host = Host::start();
    for number in 0..7 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    let client = host.local_client();
    let last = host.world.applied().get();
    for (sort, parameter) in [("-index", "until"), ("index", "since")] {
        let mut seen = Vec::new();
        let mut position = String::new();
        loop {
            let found = entries(&client, &format!("?per=2&sort={sort}{position}")).await;
            seen.extend(indexes(&found));
            let Some(next) = found["next"].as_u64() else {
                break;
            };
            position = format!("&{parameter}={next}");
        }
        if sort == "-index" {
            seen.reverse();
        }
        assert_eq!(seen, (1..=last).collect::<Vec<_>>(), "{sort}");
    }
}

#[tokio::test]
async fn entries_are_found_by_kind_source_host_and_command() {
    let host = Host::start();
    let first = host
        .world
        .attack("192.0.2.1", b"sipsak", Evidence::Proven)
        .get();
    let second = host
        .world
        .attack("198.51.100.1", b"sipsak", Evidence::Unproven)
        .get();
    let client = host.local_client();
    let command = entries(&client, "?per=1").await["items"][0]["command"]
        .as_str()
        .unwrap()
        .to_owned();
    for (query, expected) in [
        ("?source=192.0.2.0/24", vec![first]),
        ("?kind=AddressBlocked", vec![second, first]),
        ("?kind=AddressReleased,AddressDenied", vec![]),
        (&format!("?command={command}"), vec![second]),
        ("?host=2", vec![2]),
        (&format!("?until={first}&since={first}"), vec![first]),
        (&format!("?at={first}&source=198.51.100.1"), vec![]),
    ] {
        assert_eq!(indexes(&entries(&client, query).await), expected, "{query}");
    }
    for query in [
        "?kind=Nothing",
        "?source=x",
        "?host=pbx-a",
        "?command=12",
        "?since=yesterday",
        "?sort=at",
    ] {
        let answer = client.get(&format!("/api/v1/log{query}")).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::BAD_REQUEST, "invalid_parameter")
        );
    }
}

#[tokio::test]
async fn the_secret_of_a_token_is_never_shown() {
    let host = Host::start();
    let client = host.local_client();
    let issued = client
        .post(
            "/api/v1/join-tokens",
            &super::membership::join_token_form('a', 900),
        )
        .await;
    assert_eq!(issued.status, StatusCode::CREATED, "{}", issued.body);
    let found = entries(&client, "?kind=JoinTokenIssued").await;
    let fields = found["items"][0]["events"][0]["fields"].as_array().unwrap();
    let names: Vec<&str> = fields
        .iter()
        .map(|field| field["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["token", "role", "expires", "by"]);
}
