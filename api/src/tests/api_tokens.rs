//! API tokens: their limit, their narrowing and their records.

use std::time::Duration;

use log_format::ids::HostId;
use serde_json::json;

use super::host::Host;

const TOKENS: &str = "/api/v1/me/tokens";

#[tokio::test]
async fn ten_tokens_are_active_at_most_and_expired_ones_do_not_count() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "viewer", &[]).await;
    let short = host.token(&ana, json!({ "seconds": 60 })).await;
    for _ in 1..10 {
        host.token(&ana, json!({ "seconds": 600 })).await;
    }
    let refused = ana.post(TOKENS, &json!({ "name": "more" })).await;
    assert_eq!(
        (refused.status.as_u16(), refused.code().as_str()),
        (409, "token_limit_reached")
    );
    short.get("/api/v1/blocks").await.ok();
    host.world.advance(Duration::from_secs(60));
    assert_eq!(short.get("/api/v1/blocks").await.code(), "unauthenticated");
    let last = host.token(&ana, json!({})).await;
    assert_eq!(last.get(TOKENS).await.ok()["total"], 10);
    ana.delete(TOKENS).await.ok();
    assert_eq!(last.get(TOKENS).await.code(), "unauthenticated");
    assert_eq!(
        host.token(&ana, json!({})).await.get(TOKENS).await.ok()["total"],
        1
    );
}

#[tokio::test]
async fn a_repeated_request_gets_no_second_secret() {
    let host = Host::with_customers().await;
    let ana = host
        .user("ana@a.net", "viewer", &[])
        .await
        .with_header("idempotency-key", "1");
    let first = ana.post(TOKENS, &json!({ "name": "a" })).await.ok();
    let again = ana.post(TOKENS, &json!({ "name": "a" })).await;
    assert_eq!(again.code(), "already_created_secret_not_recoverable");
    assert_eq!(again.json()["token"], first["id"]);
    let token = first["token"].as_str().unwrap();
    assert_eq!(
        ana.delete(&format!("{TOKENS}/{token}")).await.code(),
        "not_found"
    );
    host.http_server
        .sign_in_reporter()
        .run_once(HostId::new(1))
        .await
        .unwrap();
    assert!(
        !host
            .local_client()
            .get("/api/v1/log")
            .await
            .body
            .contains(token)
    );
}

#[tokio::test]
async fn a_token_has_no_customer_that_its_owner_has_lost() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "viewer", &["system", "bank"]).await;
    let token = host.token(&ana, json!({ "partitions": ["system"] })).await;
    token.get("/api/v1/blocks").await.ok();
    host.local_client()
        .put(
            "/api/v1/users/ana@a.net",
            &json!({ "partitions": ["bank"] }),
        )
        .await
        .ok();
    assert_eq!(token.get("/api/v1/me").await.ok()["partitions"], json!([]));
    assert_eq!(token.get("/metrics").await.code(), "not_found");
}

#[tokio::test]
async fn use_and_refusals_are_recorded_with_the_owner_and_a_stale_host_shows_no_people() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "auditor", &[]).await;
    let token = host
        .token(&ana, json!({ "networks": ["127.0.0.2"] }))
        .await
        .with_header("user-agent", "curl/8.1");
    assert_eq!(token.get("/api/v1/blocks").await.code(), "unauthenticated");
    let token = token.on_machine(2);
    assert_eq!(
        token.delete("/api/v1/blocks/192.0.2.1").await.code(),
        "forbidden"
    );
    host.http_server
        .sign_in_reporter()
        .run_once(HostId::new(1))
        .await
        .unwrap();
    let used = &ana.get(TOKENS).await.ok()["items"][0]["last_used"];
    assert_eq!([&used["address"], &used["client"]], ["127.0.0.2", "curl"]);
    let denied = &token.get("/api/v1/audit?result=denied").await.ok()["items"];
    assert_eq!(
        [&denied[0]["http_status"], &denied[1]["http_status"]],
        [403, 401]
    );
    assert_eq!(
        [
            &denied[0]["actor"]["email"],
            &denied[0]["actor"]["token_name"]
        ],
        ["ana@a.net", "script"]
    );
    host.world.set_staleness(Duration::from_secs(5));
    for list in [
        "users",
        "roles",
        "partitions",
        "sessions",
        "vps",
        "vps-tasks",
        "backups",
        "schedules",
    ] {
        assert_eq!(
            token.get(&format!("/api/v1/{list}")).await.code(),
            "no_leader",
            "{list}"
        );
    }
    assert_eq!(
        token.get("/api/v1/hosts").await.header("x-behind"),
        "unknown"
    );
}

#[tokio::test]
async fn a_token_for_one_customer_rules_no_other_credential_of_its_owner() {
    let host = Host::with_customers().await;
    let ana = host.user("ana@a.net", "administrator", &[]).await;
    host.token(&ana, json!({})).await;
    let narrow = host.token(&ana, json!({ "partitions": ["bank"] })).await;
    assert_eq!(narrow.delete("/api/v1/sessions").await.ok()["ended"], 0);
    let listed = narrow.get(TOKENS).await.ok();
    assert_eq!(listed["total"], 1);
    narrow
        .delete(&format!(
            "{TOKENS}/{}",
            listed["items"][0]["id"].as_str().unwrap()
        ))
        .await
        .ok();
}
