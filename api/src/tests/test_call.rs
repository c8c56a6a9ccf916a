//! Test calls. The fake engine service receives 98 of 100 packets.

use http::StatusCode;
use log_format::event::Condition;
use projections::inventory::Report;
use serde_json::{Value, json};

use super::compute::submit_report;
use super::remotes::host;
use crate::ports::Reads;

const CALL: &str = "/api/v1/vps/bank1/test-call";

#[tokio::test]
async fn a_customer_calls_his_own_server_and_no_answer_shows_the_password() {
    let host = host().await;
    let server = host
        .world
        .views()
        .compute
        .inventory()
        .server_named("bank1")
        .unwrap()
        .clone();
    submit_report(
        &host,
        Report::Condition {
            server: server.id,
            generation: server.generation,
            condition: Condition::Running(None),
        },
    );
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let viewer = host.user("cy@a.net", "viewer", &["bank"]).await;
    let account = json!({ "mode": "account", "account": "199", "password": "Kx7-199-vQ", "echo_number": "*43" });
    customer.put(CALL, &account).await.ok();
    let call = customer.post(CALL, &json!({})).await.ok();
    assert_eq!(
        (&call["works"], &call["packets_echoed"], &call["mos"]),
        (&json!(true), &json!(98), &json!(4.21))
    );
    let viewed = viewer.get(CALL).await;
    assert_eq!(
        (
            &viewed.json()["account"],
            &viewed.json()["last"]["setup_ms"]
        ),
        (&json!("199"), &json!(12))
    );
    let audit = host.local_client().get("/api/v1/audit").await.body;
    assert!(
        audit.contains("\"vps.test-call\"") && audit.contains("\"vps.set-test-call\""),
        "{audit}"
    );
    assert!(!audit.contains("Kx7") && !viewed.body.contains("Kx7"));

    assert_eq!(
        viewer.post(CALL, &json!({})).await.status,
        StatusCode::FORBIDDEN
    );
    assert_eq!(
        customer
            .post("/api/v1/vps/pbx1/test-call", &json!({}))
            .await
            .status,
        StatusCode::NOT_FOUND
    );
    let without_password = json!({ "mode": "account", "account": "199", "echo_number": "0900" });
    assert_eq!(
        customer.put(CALL, &without_password).await.code(),
        "invalid_field"
    );
    customer.put(CALL, &json!({ "mode": "off" })).await.ok();
    assert_eq!(customer.post(CALL, &json!({})).await.code(), "no_test_call");
    assert_eq!(customer.get(CALL).await.ok()["last"], Value::Null);
}
