//! The list of blocked addresses: countries, sanctions, and unblocking several.

use std::time::Duration;

use http::StatusCode;
use log_format::event::{AddressList, Evidence};
use projections::model::CommandBody;
use projections::protection::{Expiry, ListItem};
use serde_json::{Value, json};

use super::host::Host;

/// Two attackers from PL, one of them unproven, one from CN, and a denied network of no country.
fn host_with_blocks() -> Host {
    let host = Host::start();
    for (source, evidence) in [
        ("192.0.2.1", Evidence::Proven),
        ("192.0.2.2", Evidence::Unproven),
        ("203.0.113.9", Evidence::Proven),
    ] {
        host.world.attack(source, b"sipsak", evidence);
        host.world.advance(Duration::from_secs(1));
    }
    let network = "198.51.100.0/24".parse().unwrap();
    let expiry = Expiry::Never;
    let items = vec![ListItem {
        network,
        expiry,
        note: Default::default(),
    }];
    host.world.submit_command(CommandBody::ListNetworks {
        list: AddressList::Deny,
        items,
    });
    host
}

fn column(list: &Value, field: &str) -> Vec<Value> {
    list["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| item[field].clone())
        .collect()
}

#[tokio::test]
async fn blocks_have_a_country_and_are_found_by_it_and_by_sanction() {
    let host = host_with_blocks();
    let client = host.local_client();
    let all = client.get("/api/v1/blocks").await.json();
    assert_eq!(
        column(&all, "country"),
        [json!(null), json!("CN"), json!("PL"), json!("PL")]
    );
    for (query, expected) in [
        ("country=PL", vec!["192.0.2.2", "192.0.2.1"]),
        ("country=PL&sort=address", vec!["192.0.2.1", "192.0.2.2"]),
        ("country=PL&sanction=soft-block", vec!["192.0.2.2"]),
        ("sanction=block", vec!["203.0.113.9", "192.0.2.1"]),
        ("sanction=permanent", vec!["198.51.100.0/24"]),
        (
            "sanction=&country=&type=REGISTER&per=1&page=2",
            vec!["192.0.2.2"],
        ),
        ("country=DE", vec![]),
    ] {
        let list = client.get(&format!("/api/v1/blocks?{query}")).await.json();
        assert_eq!(column(&list, "address"), expected, "{query}");
    }
    for (query, parameter) in [
        ("country=Poland", "country"),
        ("sanction=shape", "sanction"),
    ] {
        let answer = client.get(&format!("/api/v1/blocks?{query}")).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::BAD_REQUEST, "invalid_parameter")
        );
        let problem = answer.json();
        assert_eq!(problem["parameter"], parameter);
        assert_eq!(
            problem["detail"],
            format!("{parameter}: {}", problem["reason"].as_str().unwrap())
        );
    }
}

#[tokio::test]
async fn a_page_looks_up_the_countries_that_it_shows() {
    let host = Host::start();
    for number in 1..=60 {
        host.world
            .attack(&format!("192.0.2.{number}"), b"sipsak", Evidence::Proven);
    }
    let list = host
        .local_client()
        .get("/api/v1/blocks?per=5&page=3")
        .await
        .json();
    assert_eq!(
        (&list["total"], list["items"].as_array().unwrap().len()),
        (&json!(60), 5)
    );
    assert_eq!(host.world.country_lookups(), 5);
}

#[tokio::test]
async fn blocked_addresses_are_counted_by_country() {
    let host = host_with_blocks();
    let client = host.local_client();
    let counts = client.get("/api/v1/blocks/countries").await.json();
    let expected = json!([
        { "country": "PL", "addresses": 2 },
        { "country": null, "addresses": 1 },
        { "country": "CN", "addresses": 1 },
    ]);
    assert_eq!((&counts["items"], &counts["total"]), (&expected, &json!(3)));
    let located = host.world.country_lookups();
    let second = client
        .get("/api/v1/blocks/countries?per=1&page=3")
        .await
        .json();
    assert_eq!(
        second["items"],
        json!([{ "country": "CN", "addresses": 1 }])
    );
    assert_eq!(
        host.world.country_lookups(),
        located,
        "counted once for each entry of the log"
    );
    client.delete("/api/v1/blocks/203.0.113.9").await;
    assert_eq!(
        client.get("/api/v1/blocks/countries").await.json()["total"],
        2
    );
}

#[tokio::test]
async fn several_addresses_are_unblocked_in_one_entry() {
    let host = host_with_blocks();
    let client = host
        .local_client()
        .with_header("idempotency-key", "several");
    let request_body = json!({ "addresses": ["192.0.2.1", "192.0.2.77", "::ffff:203.0.113.9", "198.51.100.0/24"] });
    let answer = client.post("/api/v1/blocks/remove", &request_body).await;
    let expected = json!({ "log_index": host.world.applied().get(), "missing": ["192.0.2.77"] });
    assert_eq!(
        (answer.status, answer.json()),
        (StatusCode::OK, expected.clone())
    );
    assert_eq!(
        column(&client.get("/api/v1/blocks").await.json(), "address"),
        ["192.0.2.2"]
    );
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    assert_eq!(
        client
            .post("/api/v1/blocks/remove", &request_body)
            .await
            .json(),
        expected,
        "a repeated request"
    );

    let client = host.local_client();
    let not_blocked = json!({ "addresses": ["192.0.2.77"] });
    let answer = client.post("/api/v1/blocks/remove", &not_blocked).await;
    let nothing_unblocked = json!({ "log_index": null, "missing": ["192.0.2.77"] });
    assert_eq!(
        (answer.status, answer.json()),
        (StatusCode::OK, nothing_unblocked)
    );
    for (addresses, field) in [
        (vec!["192.0.2.1", "nonsense"], "addresses[1]"),
        (vec![], "addresses"),
        (vec!["192.0.2.1"; 201], "addresses"),
    ] {
        let answer = client
            .post("/api/v1/blocks/remove", &json!({ "addresses": addresses }))
            .await;
        assert_eq!(
            (answer.code().as_str(), &answer.json()["field"]),
            ("invalid_field", &json!(field))
        );
    }
}
