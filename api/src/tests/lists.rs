//! The allowlist and the denylist.

use http::StatusCode;
use serde_json::{Value, json};

use super::host::{Client, Host};

async fn add(client: &Client, list: &str, items: Value) -> super::host::Answer {
    client
        .post(&format!("/api/v1/lists/{list}"), &json!({ "items": items }))
        .await
}

async fn rows(client: &Client, path: &str) -> Vec<Value> {
    let answer = client.get(&format!("/api/v1/lists/{path}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{}", answer.json());
    answer.json()["items"].as_array().unwrap().clone()
}

fn networks(rows: &[Value]) -> Vec<&str> {
    rows.iter()
        .map(|row| row["network"].as_str().unwrap())
        .collect()
}

#[tokio::test]
async fn entries_can_be_added_changed_and_removed() {
    let host = Host::start();
    let client = host.signed_in().await;
    let items = json!([
        { "network": "203.0.113.9/24", "note": "noisy", "seconds": 600 },
        { "network": "2001:db8:bad::/48" },
        { "network": "::ffff:198.51.100.7" },
    ]);
    let added = add(&client, "deny", items).await;
    assert_eq!(added.status, StatusCode::CREATED);
    let listed = rows(&client, "deny?sort=network").await;
    assert_eq!(
        networks(&listed),
        ["198.51.100.7", "203.0.113.0/24", "2001:db8:bad::/48"]
    );
    let noisy = &listed[1];
    assert_eq!(
        (&noisy["addresses"], &noisy["note"], &noisy["by"]),
        (&json!(256), &json!("noisy"), &json!("administrator"))
    );
    assert_eq!(
        (&noisy["source"], &noisy["log_index"]),
        (&json!("manual"), &added.json()["log_index"])
    );
    assert_eq!(listed[2]["addresses"].as_f64(), Some(2_f64.powi(80)));
    assert_eq!(
        networks(&rows(&client, "deny?q=nois").await),
        ["203.0.113.0/24"]
    );
    assert_eq!(
        networks(&rows(&client, "deny?sort=expires&per=1").await),
        ["203.0.113.0/24"]
    );
    assert!(rows(&client, "allow").await.is_empty());

    let path = "/api/v1/lists/deny/203.0.113.0%2F24";
    let wanted = json!({ "note": "quiet", "expires": null });
    let changed = client.put(path, &wanted).await;
    let again = client.put(path, &wanted).await;
    assert_eq!(
        (changed.status, again.json()),
        (StatusCode::OK, changed.json()),
        "nothing is written twice"
    );
    let quiet = &rows(&client, "deny?q=quiet").await[0];
    assert_eq!(
        (&quiet["expires"], &quiet["since"]),
        (&json!(null), &noisy["since"])
    );

    assert_eq!(client.delete(path).await.status, StatusCode::OK);
    assert_eq!(
        client
            .delete("/api/v1/lists/deny/198.51.100.7")
            .await
            .status,
        StatusCode::OK
    );
    assert_eq!(
        networks(&rows(&client, "deny").await),
        ["2001:db8:bad::/48"]
    );
    let repeated_delete = client.delete(path).await;
    assert_eq!(
        (repeated_delete.status, repeated_delete.code().as_str()),
        (StatusCode::CONFLICT, "not_on_list")
    );
    assert_eq!(
        client.get("/api/v1/lists/grey").await.status,
        StatusCode::NOT_FOUND
    );
}

#[tokio::test]
async fn several_entries_are_removed_together_or_not_at_all() {
    let host = Host::start();
    let client = host.signed_in().await;
    let items = |networks: &[&str]| -> Value {
        let items = networks.iter().map(|network| json!({ "network": network }));
        items.collect()
    };
    let path = "/api/v1/lists/deny/remove";
    assert_eq!(
        add(
            &client,
            "deny",
            items(&["192.0.2.7", "203.0.113.0/24", "2001:db8::/32"])
        )
        .await
        .status,
        StatusCode::CREATED
    );
    let refused = client
        .post(
            path,
            &json!({ "items": items(&["192.0.2.7", "192.0.2.8"]) }),
        )
        .await;
    assert_eq!(
        (refused.status, refused.code().as_str()),
        (StatusCode::CONFLICT, "not_on_list")
    );
    assert!(refused.body.contains("items[1]"), "{}", refused.body);
    assert_eq!(rows(&client, "deny").await.len(), 3);

    let before = host.world.applied();
    let removed = client
        .post(
            path,
            &json!({ "items": items(&["192.0.2.7", "2001:db8::/32"]) }),
        )
        .await;
    assert_eq!(
        (removed.status, &removed.json()["log_index"]),
        (StatusCode::OK, &json!(before.next().get()))
    );
    assert_eq!(networks(&rows(&client, "deny").await), ["203.0.113.0/24"]);
    let many = client
        .post(path, &json!({ "items": items(&["192.0.2.7"; 65]) }))
        .await;
    assert_eq!(
        (many.status, many.code().as_str()),
        (StatusCode::UNPROCESSABLE_ENTITY, "invalid_field")
    );
}

#[tokio::test]
async fn an_entry_shows_which_entry_of_the_other_list_overrides_it() {
    let host = Host::start();
    let client = host.local_client();
    add(
        &client,
        "deny",
        json!([{ "network": "203.0.113.0/24" }, { "network": "192.0.2.0/25" }]),
    )
    .await;
    add(
        &client,
        "allow",
        json!([{ "network": "203.0.113.7" }, { "network": "192.0.2.0/24" }, { "network": "192.0.2.0/25" }]),
    )
    .await;
    let shadows = |rows: Vec<Value>| {
        rows.into_iter()
            .map(|mut row| row["shadowed_by"].take())
            .collect::<Vec<_>>()
    };
    let shadow = |network, extent| json!({ "network": network, "extent": extent });
    assert_eq!(
        shadows(rows(&client, "deny?sort=network").await),
        [
            shadow("192.0.2.0/25", "whole"),
            shadow("203.0.113.7", "part")
        ]
    );
    assert_eq!(
        shadows(rows(&client, "allow?sort=network").await),
        [shadow("192.0.2.0/25", "part"), json!(null), json!(null)]
    );
}

#[tokio::test]
async fn denying_your_own_address_needs_confirmation() {
    let host = Host::start();
    let client = host.local_client();
    for (network, status, code) in [
        (
            "10.0.0.0/7",
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid_field",
        ),
        (
            "0.0.0.0/0",
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid_field",
        ),
        ("127.0.0.1", StatusCode::CONFLICT, "never_blocked"),
        ("192.0.2", StatusCode::UNPROCESSABLE_ENTITY, "invalid_field"),
    ] {
        let refused = add(
            &client,
            "deny",
            json!([{ "network": "198.51.100.0/24" }, { "network": network }]),
        )
        .await;
        assert_eq!(
            (refused.status, refused.code().as_str()),
            (status, code),
            "{network}: {}",
            refused.json()
        );
    }
    assert!(rows(&client, "deny").await.is_empty(), "all or none");
    let many: Vec<Value> = (0..65)
        .map(|last| json!({ "network": format!("192.0.2.{last}") }))
        .collect();
    assert_eq!(
        add(&client, "deny", json!(many)).await.json()["field"],
        "items"
    );
}
