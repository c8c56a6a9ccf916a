//! The lists of servers, customers and hosts, and the overview: what they find, count and hide.

use std::net::IpAddr;

use log_format::event::{
    AttackKind, Evidence, KnownSource, KnownSourcesSeen, NoteKind, NoteObserved, Rule, StoreKind,
    Text,
};
use projections::inventory::Report;
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::compute::capabilities;
use super::failover::{A, B, FailoverFixture};

fn column(list: &Value, member: &str) -> String {
    Vec::from_iter(
        list["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|row| row[member].as_str().unwrap()),
    )
    .join(" ")
}

#[track_caller]
fn assert_has(found: &Value, wanted: &Value) {
    for (member, value) in wanted.as_object().unwrap() {
        assert_eq!(&found[member], value, "{member} in {found}");
    }
}

impl FailoverFixture {
    async fn describe_bank(&self, form: Value) {
        self.host
            .local_client()
            .patch("/api/v1/partitions/bank", &form)
            .await
            .ok();
    }

    async fn address_of(&self, name: &str) -> IpAddr {
        self.get(&format!("vps/{name}")).await["address"]
            .as_str()
            .unwrap()
            .parse()
            .unwrap()
    }
}

#[tokio::test]
async fn servers_are_searched_filtered_sorted_and_counted() {
    let fixture = FailoverFixture::start().await;
    fixture
        .describe_bank(json!({ "display_name": "Zürich Savings" }))
        .await;
    // The fake health report says that this server keeps crashing.
    fixture.post(
        "vps",
        json!({ "name": "bank1", "host": "pbx-a", "partition": "bank", "memory_bytes": 1_u64 << 32 }),
    )
    .await;
    fixture.run_due_steps();
    let by_address = format!("q={}", fixture.address_of("slow").await);
    for (query, names) in [
        ("", "bank1 bank2 bare busy off slow"),
        ("sort=-name", "slow off busy bare bank2 bank1"),
        ("sort=trouble", "bank1 bare off bank2 busy slow"),
        ("sort=-calls", "busy bank1 bank2 bare off slow"),
        ("sort=memory", "bank2 bare busy off slow bank1"),
        ("sort=-host", "bank2 bare busy off slow bank1"),
        ("sort=partition", "bare busy off slow bank1 bank2"),
        ("sort=address", "busy slow bare off bank2 bank1"),
        ("sort=copy&partition=bank", "bank2 bank1"),
        ("only=down", "bank1"),
        ("only=no_copy&host=pbx-b", "bare off"),
        ("only=stopped&q=lan", "off"),
        ("state=keeps_ending", "bank1"),
        ("q=Z%C3%9CRICH+sav", "bank1 bank2"),
        (by_address.as_str(), "slow"),
    ] {
        for route in ["vps", "vps-names"] {
            assert_eq!(
                column(&fixture.get(&format!("{route}?{query}")).await, "name"),
                names,
                "{route}?{query}"
            );
        }
    }
    let page = fixture.get("vps?only=no_copy&per=2&page=2").await;
    assert_has(
        &page,
        &json!({ "total": 3, "counts": { "all": 6, "trouble": 1, "down": 1, "no_copy": 3, "no_backup": 6, "stopped": 1 } }),
    );
    assert_has(
        &page["items"][0],
        &json!({ "name": "off", "troubles": ["no_copy", "no_backup"] }),
    );
    for query in [
        "only=sick",
        "state=sick",
        "host=sick",
        "alert=sick",
        "sort=sick",
    ] {
        assert_eq!(
            fixture
                .host
                .local_client()
                .get(&format!("/api/v1/vps?{query}"))
                .await
                .code(),
            "invalid_parameter",
            "{query}"
        );
    }
    let customer = fixture.host.user("bo@bank.net", "viewer", &["bank"]).await;
    assert_eq!(
        customer.get("/api/v1/vps?q=b").await.ok()["counts"]["all"],
        2
    );
    assert_eq!(
        column(&customer.get("/api/v1/vps-names").await.ok(), "name"),
        "bank1 bank2"
    );
}

#[tokio::test]
async fn a_pool_that_another_host_shares_is_a_copy() {
    let fixture = FailoverFixture::start().await;
    let mut shared = capabilities();
    shared.pools[0].kind = StoreKind::Rbd;
    for (host, without) in [(B, "bare off"), (A, "")] {
        fixture.report(
            host,
            Report::Capabilities {
                capabilities: Some(shared.clone()),
                lease_seconds: 20,
            },
        );
        assert_eq!(
            column(&fixture.get("vps?only=no_copy").await, "name"),
            without
        );
    }
    assert!(fixture.get("vps/bare").await["safety"]["taken_over"].is_string());
}

#[tokio::test]
async fn overview_hosts_and_customers_agree_before_and_after_a_host_dies() {
    let mut fixture = FailoverFixture::start().await;
    let overview = fixture.get("overview").await;
    let hosts = fixture.get("host-usage").await;
    assert_has(
        &overview,
        &json!({ "survives": false, "customers": 2, "customers_down": 0 }),
    );
    assert_has(
        &overview["health"],
        &json!({ "state": "ok", "running": 4, "answering": 0, "stopped": 1, "calls": 2, "unknown": 4, "no_copy": 2, "safe": false }),
    );
    assert_has(
        &overview["backups"],
        &json!({ "ok": false, "no_backup": 5 }),
    );
    assert_has(
        &overview["hosts"][1],
        &json!({ "name": "pbx-b", "no_copy": 2 }),
    );
    assert_has(
        &hosts["items"][1],
        &json!({ "health": overview["health"], "if_it_dies": overview["hosts"][1], "cpu_percent": 12.5 }),
    );
    assert_eq!(hosts["items"][1]["pools"][0]["free_bytes"], 7_u64 << 30);

    fixture.lose_host(1);
    fixture.advance_and_count_mails(1);
    assert_eq!(fixture.get("overview").await["customers_down"], 1);
    assert_has(
        &fixture.get("host-usage").await["items"][1],
        &json!({ "active": false, "cpu_percent": null }),
    );
    let customers = fixture.get("partitions?sort=trouble").await;
    assert_eq!(column(&customers, "name"), "system bank shop");
    assert_eq!(
        customers["counts"],
        json!({ "all": 3, "trouble": 2, "unsafe": 2 })
    );
    assert_has(
        &customers["items"][1]["health"],
        &json!({ "state": "down", "down": 1, "alerts": 1 }),
    );
    assert_eq!(
        fixture.get("partitions/bank").await["health"],
        customers["items"][1]["health"]
    );
    assert_eq!(
        column(
            &fixture
                .get("partitions?only=trouble&sort=-servers&per=1&page=2")
                .await,
            "name"
        ),
        "bank"
    );
    let narrow = fixture.host.user("op@a.net", "operator", &["system"]).await;
    assert_has(
        &narrow.get("/api/v1/overview").await.ok(),
        &json!({ "customers": 0, "customers_down": 0 }),
    );
    assert_eq!(
        narrow.get("/api/v1/host-usage").await.ok()["items"][1]["health"]["servers"],
        4
    );
}

#[tokio::test]
async fn a_customer_has_texts_and_never_sees_the_note() {
    let fixture = FailoverFixture::start().await;
    let customer = fixture
        .host
        .user("bo@bank.net", "partition-admin", &["bank"])
        .await;
    fixture.describe_bank(
        json!({ "display_name": " First Bank ", "contact": "Ana", "note": "Pays late.\r\nCall first." }),
    )
    .await;
    fixture
        .describe_bank(json!({ "contact": "", "servers": 9 }))
        .await;
    assert_has(
        &fixture.get("partitions/bank").await,
        &json!({ "display_name": "First Bank", "contact": null, "note": "Pays late.\nCall first.", "set": ["servers"] }),
    );
    assert!(
        fixture
            .get("audit")
            .await
            .to_string()
            .contains("partition.describe")
    );
    for path in [
        "partitions",
        "partitions/bank",
        "vps",
        "audit",
        "audit/export",
    ] {
        let body = customer.get(&format!("/api/v1/{path}")).await.body;
        assert_eq!(
            body.contains("First Bank"),
            !path.starts_with("audit"),
            "{path}"
        );
        assert!(
            !body.contains("Pays late") && !body.contains("partition.describe"),
            "{path}"
        );
    }
    assert_eq!(
        customer.get("/api/v1/partitions?q=pays").await.ok()["total"],
        0
    );
    assert_eq!(
        customer
            .patch("/api/v1/partitions/bank", &json!({ "note": "" }))
            .await
            .status,
        404
    );
    for (field, text) in [
        ("display_name", "a\nb".to_owned()),
        ("contact", "x".repeat(201)),
        ("note", "x".repeat(300) + "\u{202e}"),
    ] {
        let detail = fixture
            .refusal_detail("partitions", json!({ "name": "City Bank", field: text }))
            .await;
        assert!(detail.starts_with(field), "{detail}");
    }
    fixture
        .post(
            "partitions",
            json!({ "name": "City Bank", "contact": "eve@city.example" }),
        )
        .await;
    for query in ["City+Bank", "EVE@"] {
        assert_eq!(
            column(&fixture.get(&format!("partitions?q={query}")).await, "name"),
            "city-bank"
        );
    }
    fixture
        .host
        .local_client()
        .delete("/api/v1/partitions/city-bank")
        .await
        .ok();
    fixture
        .post("partitions", json!({ "name": "city-bank" }))
        .await;
    assert_eq!(
        fixture.get("partitions/city-bank").await["contact"],
        Value::Null
    );
}

#[tokio::test]
async fn jobs_tasks_systems_and_blocks_are_filtered_by_the_host() {
    let fixture = FailoverFixture::start().await;
    fixture
        .host
        .local_client()
        .put("/api/v1/endpoints/192.0.2.9", &json!({ "name": "outside" }))
        .await
        .ok();
    let system = fixture.address_of("bank2").await;
    let world = &fixture.host.world;
    for source in ["192.0.2.31", "192.0.2.66"] {
        world.attack_at(system, source, b"phone", Evidence::Proven);
    }
    let office = KnownSource {
        source: [192, 0, 2, 31].into(),
        system,
        accounts: 1,
        shared_port: None,
        is_trunk: false,
    };
    world.observe(CommandBody::Observe(
        KnownSourcesSeen {
            pairs: vec![office],
        }
        .into(),
    ));
    for (path, member, expected) in [
        ("schedules?q=bank", "name", "fast"),
        ("schedules?kind=backup", "name", ""),
        ("schedules?kind=replication&per=1", "name", "daily"),
        (
            "vps-tasks?q=BANK&state=completed",
            "kind",
            "replicate create",
        ),
        ("vps-tasks?state=running", "kind", ""),
        ("endpoints?external=true", "name", "outside"),
        ("endpoints?per=2&page=2", "name", "busy off"),
        (
            "partitions/bank/blocks?offices=true",
            "address",
            "192.0.2.31",
        ),
        (
            "partitions/bank/blocks?offices=false",
            "address",
            "192.0.2.66",
        ),
    ] {
        assert_eq!(column(&fixture.get(path).await, member), expected, "{path}");
    }
    for (path, has_phones) in [
        ("bank/ip/192.0.2.31", true),
        ("bank/ip/192.0.2.66", false),
        ("shop/ip/192.0.2.31", false),
    ] {
        assert_eq!(
            fixture.get(&format!("partitions/{path}")).await["has_phones"],
            has_phones,
            "{path}"
        );
    }
}

#[tokio::test]
async fn toll_fraud_is_an_alert_without_a_second_mail_until_it_is_dismissed() {
    let mut fixture = FailoverFixture::start().await;
    super::mail::set_up(&fixture.host.local_client()).await;
    let noted = NoteObserved {
        kind: NoteKind::RuleObserved,
        source: [192, 0, 2, 33].into(),
        source_port: 5060,
        victim: fixture.address_of("bank2").await,
        victim_port: 5060,
        attack: AttackKind::Invite,
        rule: Some(Rule::AccountFraud),
        account: Text::new(b"stolen@pbx"),
        user_agent: Text::default(),
        count: 10,
        line: Text::default(),
    };
    let mails = fixture.advance_and_count_mails(0);
    fixture
        .host
        .world
        .observe(CommandBody::Observe(noted.clone().into()));
    assert_eq!(fixture.advance_and_count_mails(1), mails + 1);
    let alert = fixture.alert("toll-fraud").await;
    assert_has(
        &alert,
        &json!({ "partition": "bank", "severity": "critical", "dismissible": true }),
    );
    assert!(
        alert["text"]
            .as_str()
            .unwrap()
            .ends_with("begun by the account stolen@pbx at 192.0.2.33")
    );
    assert!(
        !fixture
            .get("log?kind=AlertsRaised")
            .await
            .to_string()
            .contains("stolen@pbx")
    );
    assert_eq!(
        column(
            &fixture.get("vps?alert=toll-fraud&only=trouble").await,
            "name"
        ),
        "bank2"
    );
    fixture
        .post(
            &format!("alerts/{}/dismissal", alert["id"].as_str().unwrap()),
            json!({}),
        )
        .await;
    fixture.advance_and_count_mails(7_200);
    assert_eq!(fixture.get("vps?alert=toll-fraud").await["total"], 0);
    fixture
        .host
        .world
        .observe(CommandBody::Observe(noted.into()));
    assert_eq!(fixture.get("vps?alert=toll-fraud").await["total"], 1);
}
