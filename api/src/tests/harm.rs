//! Changes with harmful side effects are refused until they are confirmed.

use http::StatusCode;
use log_format::event::{KnownSource, KnownSourcesSeen};
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::failover::FailoverFixture;
use super::host::Host;

/// Lets accounts work from 192.0.2.`source` at a server.
async fn register_accounts_from(fixture: &FailoverFixture, source: u8, server: &str, accounts: u8) {
    let system = fixture.get(&format!("vps/{server}")).await["address"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    let source = [192, 0, 2, source].into();
    let pair = KnownSource {
        source,
        system,
        accounts,
        shared_port: None,
        is_trunk: false,
    };
    fixture.host.world.observe(CommandBody::Observe(
        KnownSourcesSeen { pairs: vec![pair] }.into(),
    ));
}

/// The harm that the host describes when it refuses a request.
async fn refused_harm(host: &Host, path: &str, form: Value) -> String {
    let refused = host
        .local_client()
        .post(&format!("/api/v1/{path}"), &form)
        .await;
    assert_eq!(
        (refused.status, refused.code().as_str()),
        (StatusCode::CONFLICT, "would_harm"),
        "{path}"
    );
    refused.json()["harm"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn an_office_or_a_trunk_is_cut_off_only_with_a_confirmation() {
    let host = Host::start();
    super::partners::report_known_sources(&host);
    let office = refused_harm(&host, "blocks", json!({ "address": "192.0.2.31" })).await;
    assert_eq!(
        office,
        "that would cut off 9 or more working phones at 192.0.2.31, emergency calls included"
    );
    let batch = json!({ "items": [{ "address": "192.0.2.66" }, { "address": "192.0.2.32" }] });
    assert!(
        refused_harm(&host, "blocks/batch", batch)
            .await
            .contains("a trunk at 192.0.2.32")
    );
    let entries = json!({ "items": [{ "network": "192.0.2.33" }] });
    assert!(
        refused_harm(&host, "lists/deny", entries.clone())
            .await
            .contains("a trunk at 192.0.2.33")
    );
    let local = host.local_client();
    assert_eq!(
        local
            .put("/api/v1/lists/deny/192.0.2.31", &json!({}))
            .await
            .code(),
        "would_harm"
    );
    assert_eq!(local.get("/api/v1/blocks").await.ok()["total"], 0);

    local
        .post("/api/v1/blocks", &json!({ "address": "192.0.2.66" }))
        .await
        .ok();
    local
        .post(
            "/api/v1/blocks",
            &json!({ "address": "192.0.2.31", "confirm": true }),
        )
        .await
        .ok();
    local
        .post(
            "/api/v1/blocks?confirm=true",
            &json!({ "address": "192.0.2.32" }),
        )
        .await
        .ok();
    local
        .post("/api/v1/lists/deny?confirm=true", &entries)
        .await
        .ok();
    local
        .post(
            "/api/v1/lists/deny",
            &json!({ "items": [{ "network": "192.0.2.0/25" }] }),
        )
        .await
        .ok();
}

#[tokio::test]
async fn one_account_is_blocked_at_once_by_its_address_but_not_among_others() {
    let fixture = FailoverFixture::start().await;
    register_accounts_from(&fixture, 31, "bank2", 1).await;
    let pasted = json!({ "items": [{ "network": "192.0.2.31" }, { "network": "192.0.2.66" }] });
    assert!(
        refused_harm(&fixture.host, "lists/deny", pasted)
            .await
            .contains("1 working phone at 192.0.2.31")
    );
    let items = json!([{ "address": "192.0.2.31" }, { "address": "192.0.2.66", "confirm": true }]);
    assert!(
        refused_harm(&fixture.host, "blocks/batch", json!({ "items": items }))
            .await
            .contains("1 working phone")
    );
    fixture
        .post("blocks", json!({ "address": "192.0.2.31" }))
        .await;
}

#[tokio::test]
async fn calls_are_kept_for_less_time_only_with_a_confirmation() {
    let host = Host::start();
    let local = host.local_client();
    let path = "/api/v1/calls/settings";
    local
        .patch(path, &json!({ "message_days": 10, "summary_days": 40 }))
        .await
        .ok();
    for (form, lost) in [
        (
            json!({ "message_days": 0 }),
            "erase all SIP messages, for every customer",
        ),
        (
            json!({ "summary_days": 20 }),
            "erase the call records that are older than 20 days, for",
        ),
        (
            json!({ "summary_days": 5 }),
            "and the SIP messages that are older than 5 days",
        ),
        (json!({ "size_bytes": 1 << 20 }), "the oldest calls"),
    ] {
        let refused = local.patch(path, &form).await;
        assert_eq!(refused.code(), "would_harm");
        assert!(refused.body.contains(lost), "{}", refused.body);
    }
    assert_eq!(local.get(path).await.ok()["message_days"], 10);
    let confirmed = local
        .patch(
            &format!("{path}?confirm=true"),
            &json!({ "summary_days": 5 }),
        )
        .await
        .ok();
    assert_eq!(confirmed["message_days"], 5);
}

#[tokio::test]
async fn a_customer_hears_of_his_own_offices_only_and_his_networks_spare_them() {
    let fixture = FailoverFixture::start().await;
    register_accounts_from(&fixture, 31, "bank2", 2).await;
    register_accounts_from(&fixture, 32, "busy", 2).await;
    let path = "partitions/bank/lists/deny";
    let denial = |network: &str| json!({ "networks": [network] });
    let outcome = async |address: &str| {
        fixture.get(&format!("partitions/bank/ip/{address}")).await["outcome"].clone()
    };
    fixture.post(path, denial("192.0.2.0/25")).await;
    assert_eq!(
        [outcome("192.0.2.31").await, outcome("192.0.2.32").await],
        ["open", "denied"]
    );
    fixture.post(path, denial("192.0.2.32")).await;
    assert!(
        refused_harm(&fixture.host, path, denial("192.0.2.31"))
            .await
            .contains("2 working phones")
    );
    fixture
        .post(&format!("{path}?confirm=true"), denial("192.0.2.31"))
        .await;
    assert_eq!(outcome("192.0.2.31").await, "denied");
}

#[tokio::test]
async fn a_suspension_names_the_phones_that_lose_emergency_calls() {
    let fixture = FailoverFixture::start().await;
    register_accounts_from(&fixture, 31, "bank2", 3).await;
    fixture.post("partitions/shop/suspend", json!({})).await;
    let description = refused_harm(&fixture.host, "partitions/bank/suspend", json!({})).await;
    assert_eq!(
        description,
        "that would cut off 3 working phones of bank2, emergency calls included"
    );
    assert_eq!(
        fixture
            .post("partitions/bank/suspend?confirm=true", json!({}))
            .await["state"],
        "suspended"
    );
}

#[tokio::test]
async fn sip_ports_that_leave_out_those_in_use_require_a_confirmation() {
    let host = Host::start();
    super::partners::report_known_sources(&host);
    let local = host.local_client();
    let path = "/api/v1/settings/firewall";
    let ports = |first: u16, last: u16| json!({ "sip_ports": [{ "first": first, "last": last }] });
    local.patch(path, &ports(5060, 5080)).await.ok();
    local.patch(path, &ports(5060, 5060)).await.ok();
    let refused = local.patch(path, &ports(5080, 5080)).await;
    assert_eq!(refused.code(), "would_harm");
    assert!(
        refused.body.contains("the system at 10.1.35.18"),
        "{}",
        refused.body
    );
    local
        .patch(&format!("{path}?confirm=true"), &ports(5080, 5080))
        .await
        .ok();
}

#[tokio::test]
async fn a_failback_of_a_host_names_the_servers_that_were_moved_on_purpose() {
    let fixture = FailoverFixture::start().await;
    fixture
        .post(
            "vps/bare/move",
            json!({ "to": "pbx-a", "when_idle": false }),
        )
        .await;
    fixture.run_due_steps();
    assert!(
        refused_harm(&fixture.host, "hosts/pbx-b/failback", json!({}))
            .await
            .contains("would move bare back")
    );
    let started = fixture
        .post("hosts/pbx-b/failback?confirm=true", json!({}))
        .await;
    assert_eq!(started["tasks"][0]["vps"]["name"], "bare");
}

#[tokio::test]
async fn a_lower_retention_counts_the_backups_that_it_erases() {
    let fixture = FailoverFixture::start().await;
    let dataset =
        json!({ "name": "cloud", "restic": "/srv/restic", "keep_last": 3, "with_state": false });
    fixture.post("datasets", dataset).await;
    fixture.run_due_steps();
    let job =
        json!({ "name": "nightly", "dataset": "cloud", "every_minutes": 1_440, "vps": ["bare"] });
    fixture.post("schedules", job).await;
    fixture.run_due_steps();
    for _ in 0..5 {
        fixture.post("schedules/nightly/runs", json!({})).await;
        fixture.run_due_steps();
    }
    let local = fixture.host.local_client();
    let path = "/api/v1/datasets/cloud";
    local.patch(path, &json!({ "keep_last": 4 })).await.ok();
    fixture.run_due_steps();
    let refused = local.patch(path, &json!({ "keep_last": 1 })).await;
    assert_eq!(refused.json()["harm"], "that would erase 2 backups of bare");
    local
        .patch(&format!("{path}?confirm=true"), &json!({ "keep_last": 1 }))
        .await
        .ok();
}
