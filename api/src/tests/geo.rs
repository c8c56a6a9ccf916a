//! Country databases are uploaded and selected for every host.

use http::{Method, StatusCode};
use serde_json::{Value, json};

use super::host::Host;

#[tokio::test]
async fn an_uploaded_database_is_selected_and_attributed() {
    let host = Host::start();
    let client = host.signed_in().await;
    assert_eq!(
        client.get("/api/v1/geo").await.json()["database"],
        Value::Null
    );
    let file = client
        .clone()
        .with_header("content-type", "application/octet-stream");
    let chosen = file
        .send(Method::POST, "/api/v1/geo/database", "a database")
        .await;
    assert_eq!(chosen.status, StatusCode::OK);
    let geo = client.get("/api/v1/geo").await.json();
    assert_eq!(geo["database"], chosen.json()["database"]);
    assert_eq!(
        (&geo["database"]["size"], &geo["database"]["by"]),
        (&json!(10), &json!("administrator"))
    );
    assert_eq!(geo["attribution"]["text"], "IP Geolocation by DB-IP");
    assert_eq!(
        client.get("/api/v1/settings/firewall").await.json()["version"],
        0,
        "the settings stay the same"
    );
}

#[tokio::test]
async fn a_suspicious_database_needs_confirmation() {
    let host = Host::start();
    let client = host.signed_in().await;
    let refused = client.send(Method::POST, "/api/v1/geo/fetch", "").await;
    assert_eq!(
        (refused.status, &refused.json()["code"]),
        (StatusCode::CONFLICT, &json!("countries_change"))
    );
    assert_eq!(
        client.get("/api/v1/geo").await.json()["database"],
        Value::Null
    );
    let confirmed = client
        .send(Method::POST, "/api/v1/geo/fetch?confirm=true", "")
        .await;
    assert_eq!(confirmed.status, StatusCode::OK);
}
