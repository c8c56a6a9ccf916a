//! Protection tests.

use http::StatusCode;
use serde_json::json;

use super::host::Host;

const PATH: &str = "/api/v1/selftest";

#[tokio::test]
async fn one_protection_test_runs_at_a_time() {
    let host = Host::start();
    let stranger = host.client().post(PATH, &json!({})).await;
    assert_eq!(stranger.status, StatusCode::UNAUTHORIZED);
    let client = host.signed_in().await;
    let begun = client.post(PATH, &json!({ "host": "2" })).await;
    assert_eq!(
        (begun.status, begun.json()["host"].as_str()),
        (StatusCode::ACCEPTED, Some("2"))
    );
    let second = client.post(PATH, &json!({})).await;
    assert_eq!(
        (second.status, second.code()),
        (StatusCode::CONFLICT, "selftest_running".to_owned())
    );
    assert_eq!(
        client.get(&format!("{PATH}?host=2")).await.json()["running"],
        json!(false)
    );
    assert_eq!(
        client.post(PATH, &json!({ "host": "zagreb" })).await.status,
        StatusCode::UNPROCESSABLE_ENTITY
    );
}
