//! The names of telephone systems, and where they are shown.

use std::time::Duration;

use http::StatusCode;
use log_format::event::Evidence;
use serde_json::{Value, json};

use super::host::{Client, Host};

const OFFICE: &str = "/api/v1/endpoints/10.1.35.18";
const RACK: &str = "/api/v1/endpoints/10.1.35.0%2F24";

/// Names the attacked system of [`super::world::World::attack`], and the network around it.
pub(super) async fn name_office_and_rack(client: &Client) {
    for (path, name, customer) in [(OFFICE, " Office ", "City Bank"), (RACK, "=Rack 35", "")] {
        let named = client
            .put(path, &json!({ "name": name, "customer": customer }))
            .await;
        assert_eq!(named.status, StatusCode::OK, "{}", named.body);
    }
}

async fn items(client: &Client, path: &str) -> Vec<Value> {
    let answer = client.get(&format!("/api/v1/{path}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{}", answer.body);
    answer.json()["items"].as_array().unwrap().clone()
}

#[tokio::test]
async fn systems_can_be_named_found_renamed_and_unnamed() {
    let host = Host::start();
    let client = host.signed_in().await;
    name_office_and_rack(&client).await;
    host.world.advance(Duration::from_secs(1)); // No entry is of the future.
    let index = host.world.applied().get();
    let mut rack = items(&client, "endpoints").await.remove(0);
    rack["since"].take();
    assert_eq!(rack["service"].take()["state"], "unknown");
    assert_eq!(
        rack,
        json!({
            "network": "10.1.35.0/24", "name": "=Rack 35", "customer": "", "by": "administrator", "since": null,
            "log_index": index, "service": null,
        })
    );
    for (query, total, first) in [
        ("?sort=-name", 2, "10.1.35.18"),
        ("?sort=-customer&per=1", 2, "10.1.35.18"),
        ("?sort=network&page=2&per=1", 2, "10.1.35.18"),
        ("?q=bank", 1, "10.1.35.18"),
        ("?q=rack", 1, "10.1.35.0/24"),
        ("?q=10.1.35.77", 1, "10.1.35.0/24"),
        (&format!("?as_of={}", index - 1), 1, "10.1.35.18"),
        (&format!("?at={}", index - 1), 1, "10.1.35.18"),
    ] {
        let list = client
            .get(&format!("/api/v1/endpoints{query}"))
            .await
            .json();
        assert_eq!(
            (&list["total"], &list["items"][0]["network"]),
            (&json!(total), &json!(first)),
            "{query}"
        );
    }
    client.put(OFFICE, &json!({ "name": "Head office" })).await;
    let office = items(&client, "endpoints?q=office").await.remove(0);
    assert_eq!(
        (&office["name"], &office["customer"]),
        (&json!("Head office"), &json!(""))
    );
    assert_eq!(client.delete(OFFICE).await.status, StatusCode::OK);
    assert_eq!(items(&client, "endpoints").await.len(), 1);
    let repeated_delete = client.delete(OFFICE).await;
    assert_eq!(
        (repeated_delete.status, repeated_delete.code().as_str()),
        (StatusCode::CONFLICT, "not_named")
    );
    let problem = repeated_delete.json();
    let remedy = "`palisade settings endpoints` lists all names";
    assert_eq!(problem["remedy"], remedy);
    assert_eq!(
        problem["detail"],
        format!("{}; {remedy}", problem["brief"].as_str().unwrap())
    );
}

#[tokio::test]
async fn invalid_names_are_refused_with_their_field() {
    let host = Host::start();
    let client = host.signed_in().await;
    let long = "ž".repeat(101);
    for (path, body, field) in [
        (OFFICE, json!({ "name": " " }), "name"),
        (OFFICE, json!({ "name": long }), "name"),
        (OFFICE, json!({ "name": "a\u{202e}b" }), "name"),
        (OFFICE, json!({ "name": "a", "customer": long }), "customer"),
        (
            "/api/v1/endpoints/office",
            json!({ "name": "a" }),
            "network",
        ),
        (
            "/api/v1/endpoints/0.0.0.0%2F0",
            json!({ "name": "a" }),
            "network",
        ),
    ] {
        let refused = client.put(path, &body).await;
        assert_eq!(
            refused.status,
            StatusCode::UNPROCESSABLE_ENTITY,
            "{}",
            refused.body
        );
        assert_eq!(refused.json()["field"], field, "{}", refused.body);
    }
    assert!(items(&client, "endpoints").await.is_empty());
}

#[tokio::test]
async fn an_attack_has_the_name_of_its_victim_wherever_it_is_shown() {
    let host = Host::start();
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    let client = host.signed_in().await;
    let victim_labels = |attack: &Value| {
        (
            attack["victim_name"].clone(),
            attack["victim_customer"].clone(),
        )
    };
    let unnamed = items(&client, "attacks").await;
    assert_eq!(victim_labels(&unnamed[0]), (Value::Null, Value::Null));
    name_office_and_rack(&client).await;

    let office = (json!("Office"), json!("City Bank"));
    assert_eq!(victim_labels(&items(&client, "attacks").await[0]), office);
    assert_eq!(
        victim_labels(&client.get("/api/v1/summary").await.json()["latest_attacks"][0]),
        office
    );
    assert_eq!(
        victim_labels(&client.get("/api/v1/ip/192.0.2.1").await.json()["attacks"][0]),
        office
    );
    let exported = client
        .get("/api/v1/attacks/export?format=json")
        .await
        .json();
    assert_eq!(victim_labels(&exported[0]), office);
    let csv = client.get("/api/v1/attacks/export").await.body;
    let lines: Vec<&str> = csv.lines().collect();
    assert!(
        lines[0].ends_with(",log_index,victim_name,victim_customer"),
        "{csv}"
    );
    assert!(lines[1].ends_with(",\"Office\",\"City Bank\""), "{csv}");

    // Without the office's own name, the network around it names it.
    client.delete(OFFICE).await;
    assert_eq!(
        victim_labels(&items(&client, "attacks").await[0]),
        (json!("=Rack 35"), Value::Null)
    );
    let csv = client.get("/api/v1/attacks/export").await.body;
    assert!(csv.ends_with(",\"'=Rack 35\",\"\"\n"), "{csv}");
}

#[tokio::test]
async fn attacks_are_counted_and_searched_by_name_and_customer() {
    let host = Host::start();
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    host.world.attack("192.0.2.2", b"sipsak", Evidence::Proven);
    let client = host.signed_in().await;
    assert_eq!(
        items(&client, "stats/customers").await,
        [json!({ "customer": null, "attacks": 2 })],
        "no system has a name yet"
    );
    name_office_and_rack(&client).await;
    assert_eq!(
        items(&client, "stats/endpoints").await,
        [
            json!({ "endpoint": "10.1.35.18", "attacks": 2, "name": "Office", "customer": "City Bank" })
        ]
    );
    assert_eq!(
        items(&client, "stats/customers?q=192.0.2.1").await,
        [json!({ "customer": "City Bank", "attacks": 1 })]
    );
    for (search, count) in [
        ("customer:%22city+bank%22", 2),
        ("-customer:bank", 0),
        ("endpoint:office+192.0.2.2", 1),
        ("endpoint:rack", 0),
        ("customer:none", 0),
    ] {
        assert_eq!(
            items(&client, &format!("attacks?q={search}")).await.len(),
            count,
            "{search}"
        );
    }
}
