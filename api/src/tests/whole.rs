//! A request takes effect completely or not at all, and changes only what it names.

use api_types::routes::PREFIX;
use http::Method;
use log_format::event::Kind;
use log_format::ids::LogIndex;
use projections::model::{CommandBody, ComputeCommand};
use serde_json::{Value, json};

use super::host::{Answer, Host};
use super::remotes::host;

/// The events that a host writes about requests and their callers, whatever the outcome.
const BOOKKEEPING_KINDS: [Kind; 5] = [
    Kind::RequestNoted,
    Kind::ApiTokensUsed,
    Kind::SessionsUsed,
    Kind::SignInsFailed,
    Kind::TotpFailed,
];

#[tokio::test]
async fn a_change_that_is_overtaken_by_one_of_another_member_holds_too() {
    let changes = [
        (
            "PATCH",
            "schedules/nightly",
            json!({ "limit_mbps": 77 }),
            json!({ "enabled": false }),
        ),
        (
            "PUT",
            "users/bo@bank.net",
            json!({ "first_name": "Bo" }),
            json!({ "last_name": "Berg" }),
        ),
        (
            "PUT",
            "notifications",
            json!({ "daily_at": "05:05" }),
            json!({ "time_zone": "Europe/Oslo" }),
        ),
    ];
    for (method, path, first, second) in changes {
        let host = host_with_bank_user().await;
        let path = format!("{PREFIX}/{path}");
        host.world.hold_next_change();
        let (first_answer, second_answer) = tokio::join!(
            send(&host, method, &path, &first),
            send(&host, method, &path, &second)
        );
        first_answer.ok();
        second_answer.ok();
        let current = host.local_client().get(&path).await.ok();
        for (name, value) in [first, second]
            .iter()
            .flat_map(|change| change.as_object().unwrap())
        {
            assert_eq!(&current[name], value, "{path}");
        }
    }
}

#[tokio::test]
async fn the_settings_of_a_handover_are_decided_before_it() {
    let host = host_with_bank_user().await;
    host.local_client()
        .patch(
            "/api/v1/partitions/shop",
            &json!({ "memory_bytes": 300 << 20 }),
        )
        .await
        .ok();
    let handover = |memory: u64| json!({ "memory_bytes": memory << 20, "partition": "shop" });
    let before = host.world.applied();
    let refused = host
        .local_client()
        .patch("/api/v1/vps/bank1", &handover(301))
        .await;
    assert!(refused.status.is_client_error(), "{}", refused.body);
    assert_eq!(changes_since(&host, before), []);
    let former_owner = host.user("al@bank.net", "partition-admin", &["bank"]).await;
    host.local_client()
        .patch("/api/v1/vps/bank1", &handover(300))
        .await
        .ok();
    for path in ["audit", "audit/export"] {
        let body = former_owner.get(&format!("/api/v1/{path}")).await.body;
        assert!(!body.contains("shop"), "{body}");
    }
    let server = host.local_client().get("/api/v1/vps/bank1").await.ok();
    assert_eq!(
        (&server["partition"], &server["memory_bytes"]),
        (&json!("shop"), &json!(300 << 20))
    );
}

#[tokio::test]
async fn a_part_needs_the_rights_that_it_needs_alone() {
    let host = host_with_bank_user().await;
    let customer = host.user("al@bank.net", "partition-admin", &["bank"]).await;
    let before = host.world.applied();
    let change = json!({ "grace_seconds": 77, "partition": "shop" });
    assert!(
        customer
            .patch("/api/v1/vps/bank1", &change)
            .await
            .status
            .is_client_error()
    );
    assert_eq!(changes_since(&host, before), []);
}

#[test]
fn one_change_travels_as_the_command_that_it_is() {
    let change = CommandBody::compute(ComputeCommand::SetOverbooking { percent: 150 });
    assert_eq!(CommandBody::together([change.clone()]), change);
}

async fn host_with_bank_user() -> Host {
    let host = host().await;
    let user = json!({ "email": "bo@bank.net", "role": "viewer", "partitions": ["bank"] });
    host.local_client().post("/api/v1/users", &user).await.ok();
    host
}

async fn send(host: &Host, method: &str, path: &str, body: &Value) -> Answer {
    let client = host
        .local_client()
        .with_header("content-type", "application/json");
    client
        .send(method.parse::<Method>().unwrap(), path, body.to_string())
        .await
}

pub(super) fn changes_since(host: &Host, before: LogIndex) -> Vec<Kind> {
    let mut kinds = host.world.kinds_since(before);
    kinds.retain(|kind| !BOOKKEEPING_KINDS.contains(kind));
    kinds
}
