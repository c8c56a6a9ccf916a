//! Join tokens, excluded hosts, authorities and leadership transfers.

use http::StatusCode;
use log_format::event::Evidence;
use serde_json::json;

use super::host::Host;
use super::world::START;

pub(super) fn join_token_form(id: char, seconds: u64) -> serde_json::Value {
    let id = id.to_string().repeat(32);
    let verifier = "0f".repeat(32);
    json!({ "id": id, "verifier": verifier, "role": "sensor-only", "seconds": seconds })
}

#[tokio::test]
async fn a_token_can_be_issued_listed_and_revoked() {
    let host = Host::start();
    let client = host.signed_in().await;
    let issued = client
        .post("/api/v1/join-tokens", &join_token_form('a', 900))
        .await;
    assert_eq!(issued.status, StatusCode::CREATED);
    let listed = client.get("/api/v1/join-tokens").await.json();
    assert_eq!(listed["items"][0]["id"], "a".repeat(32));
    assert_eq!(listed["items"][0]["role"], "sensor-only");
    let path = format!("/api/v1/join-tokens/{}", "a".repeat(32));
    assert_eq!(client.delete(&path).await.status, StatusCode::OK);
    assert_eq!(client.get("/api/v1/join-tokens").await.json()["total"], 0);
    assert_eq!(
        client.delete(&path).await.status,
        StatusCode::OK,
        "it is void already"
    );
}

#[tokio::test]
async fn invalid_fields_are_named() {
    let host = Host::start();
    let client = host.signed_in().await;
    let mut short_verifier = join_token_form('a', 900);
    short_verifier["verifier"] = json!("0f");
    for (body, field) in [
        (join_token_form('x', 900), "id"),
        (join_token_form('a', 901), "seconds"),
        (short_verifier, "verifier"),
    ] {
        let refused = client.post("/api/v1/join-tokens", &body).await;
        assert_eq!(
            (refused.status, &refused.json()["field"]),
            (StatusCode::UNPROCESSABLE_ENTITY, &json!(field))
        );
    }
    assert_eq!(
        client.delete("/api/v1/hosts/x").await.json()["field"],
        "host"
    );
    assert_eq!(
        client.delete("/api/v1/hosts/9").await.json()["code"],
        "unknown_host"
    );
}

#[tokio::test]
async fn any_host_can_be_excluded_from_protection_and_included_again() {
    let host = Host::start();
    host.world.attack("203.0.113.7", b"x", Evidence::Proven);
    let client = host.signed_in().await;
    let excluded = async |id: usize| {
        client.get("/api/v1/hosts").await.json()["items"][id - 1]["excluded"].clone()
    };
    for id in [2, 1] {
        let path = format!("/api/v1/hosts/{id}/mode");
        let done = client
            .put(&path, &json!({ "mode": "watch", "note": "repairs" }))
            .await;
        assert_eq!(
            (done.status, &done.json()["log_index"]),
            (StatusCode::OK, &json!(host.world.applied()))
        );
        let since = START.to_string();
        assert_eq!(
            excluded(id).await,
            json!({ "since": since, "by": "administrator", "note": "repairs" })
        );
    }
    let explained = client.get("/api/v1/ip/203.0.113.7").await.json();
    let expected_start = "This host drops nothing since 2026-01-01 00:00:00 UTC: administrator \"administrator\" excluded it \
                 from protection (\"repairs\"). 203.0.113.7 would be blocked";
    assert!(
        explained["sentence"]
            .as_str()
            .unwrap()
            .starts_with(expected_start),
        "{explained}"
    );
    assert_eq!(
        client
            .put("/api/v1/hosts/1/mode", &json!({ "mode": "block" }))
            .await
            .status,
        StatusCode::OK
    );
    assert_eq!(
        (excluded(1).await, excluded(2).await.is_null()),
        (json!(null), false)
    );
}

#[tokio::test]
async fn a_mode_that_cannot_be_set_is_refused() {
    let host = Host::start();
    let client = host.signed_in().await;
    let refused = client
        .put("/api/v1/hosts/1/mode", &json!({ "mode": "off" }))
        .await
        .json();
    assert_eq!(
        (&refused["field"], &refused["detail"]),
        (
            &json!("mode"),
            &json!("mode: 'off' is not a mode; use block or watch")
        )
    );
    let watch = json!({ "mode": "watch", "note": "" });
    assert_eq!(
        client.put("/api/v1/hosts/x/mode", &watch).await.json()["field"],
        "host"
    );
    assert_eq!(
        client.put("/api/v1/hosts/9/mode", &watch).await.json()["code"],
        "unknown_host"
    );
}

#[tokio::test]
async fn authorities_can_be_made_listed_and_retired() {
    let host = Host::start();
    let client = host.signed_in().await;
    let created = client.post("/api/v1/authorities", &json!({})).await;
    assert_eq!(
        (created.status, &created.json()["authority"]),
        (StatusCode::CREATED, &json!("02".repeat(32)))
    );
    let cluster = client.get("/api/v1/cluster").await.json();
    assert_eq!(
        cluster["authorities"],
        json!(["01".repeat(32), "02".repeat(32)])
    );
    assert_eq!(cluster["hosts"][0]["authority"], "01".repeat(32));
    let unknown = client
        .delete(&format!("/api/v1/authorities/{}", "03".repeat(32)))
        .await;
    assert_eq!(unknown.json()["field"], "authority");
    let last = client
        .delete(&format!("/api/v1/authorities/{}", "01".repeat(32)))
        .await;
    assert_eq!(
        (last.status, &last.json()["code"]),
        (StatusCode::CONFLICT, &json!("last_authority"))
    );
}

#[tokio::test]
async fn leadership_can_be_transferred_to_another_host() {
    let host = Host::start();
    let client = host.signed_in().await;
    let transfer = |to: &str| json!({ "to": to });
    let path = "/api/v1/cluster/transfer";
    let done = client.post(path, &transfer("2")).await;
    assert_eq!(
        (done.status, &done.json()["leader"]),
        (StatusCode::OK, &json!("2"))
    );
    let unknown = client.post(path, &transfer("4")).await;
    assert_eq!(
        (unknown.status, &unknown.json()["code"]),
        (StatusCode::CONFLICT, &json!("unknown_host"))
    );
    assert_eq!(
        client.post(path, &transfer("x")).await.json()["field"],
        "to"
    );
}
