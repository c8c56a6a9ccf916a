//! Known sources, and the cluster's own servers as addresses.

use http::{Method, StatusCode};
use log_format::event::{
    AttackKind, AttackObserved, Evidence, KnownSource, KnownSourcesSeen, NoteKind, NoteObserved,
    Rule, Sanction, Scope, Text,
};
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::host::{Client, Host};
use crate::ports::Reads;

/// A proxy at 192.0.2.31, a trunk at .32 and a partner at .33. The proxy also has a phone at a
/// second system.
pub(super) fn report_known_sources(host: &Host) {
    let pair = |source: u8, system: u8, accounts| KnownSource {
        source: [192, 0, 2, source].into(),
        system: [10, 1, 35, system].into(),
        accounts,
        shared_port: (accounts > 1).then_some(5060),
        is_trunk: accounts == 0,
    };
    let pairs = vec![pair(32, 18, 0), pair(31, 18, 8), pair(31, 19, 1)];
    host.world
        .observe(CommandBody::Observe(KnownSourcesSeen { pairs }.into()));
    let noted = NoteObserved {
        kind: NoteKind::BusinessPartner,
        source: [192, 0, 2, 33].into(),
        source_port: 5060,
        victim: [10, 1, 35, 18].into(),
        victim_port: 5060,
        attack: AttackKind::Options,
        rule: None,
        account: Text::default(),
        user_agent: Text::default(),
        count: 1,
        line: Text::default(),
    };
    host.world.observe(CommandBody::Observe(noted.into()));
}

#[tokio::test]
async fn known_source_is_listed_with_its_reason_searched_and_paged() {
    let host = Host::with_customers().await;
    let client = host.signed_in().await;
    super::endpoints::name_office_and_rack(&client).await;
    report_known_sources(&host);
    let proxy = &get(&client, "partners").await["items"][0];
    assert_eq!(proxy["system_name"], "Office");
    assert_eq!(
        proxy["why"],
        "8 or more accounts work from it, several from port 5060"
    );
    for (query, total, first) in [
        ("per=1&page=3", 4, "192.0.2.32"),
        ("q=192.0.2.31", 2, "192.0.2.31"),
        ("q=10.1.35.19", 1, "192.0.2.31"),
        ("q=bank", 3, "192.0.2.31"),
        ("kind=trunk", 1, "192.0.2.32"),
        ("kind=partner", 1, "192.0.2.33"),
    ] {
        let list = get(&client, &format!("partners?{query}")).await;
        assert_eq!(
            (&list["total"], &list["items"][0]["source"]),
            (&json!(total), &json!(first)),
            "{query}"
        );
    }
    assert_eq!(
        client.get("/api/v1/partners?kind=friend").await.code(),
        "invalid_parameter"
    );
    assert_explanation_contains(
        &client,
        "192.0.2.31",
        "It is a known source at 2 telephone systems.",
    )
    .await;
    assert_explanation_contains(
        &client,
        "192.0.2.32",
        "It is a known source at 10.1.35.18 (a trunk whose calls the system answers).",
    )
    .await;
    assert_explanation_contains(
        &client,
        "10.1.35.18",
        "It belongs to the telephone system \"Office\".",
    )
    .await;
}

#[tokio::test]
async fn a_removed_partner_stays_removed_and_the_audit_log_has_it() {
    let host = Host::with_customers().await;
    let client = host.signed_in().await;
    report_known_sources(&host);
    client
        .delete("/api/v1/partners/::ffff:192.0.2.33")
        .await
        .ok();
    report_known_sources(&host);
    let list = get(&client, "partners?q=192.0.2.33").await;
    assert_eq!(
        (&list["total"], &list["items"][0]["removed_by"]),
        (&json!(1), &json!("administrator"))
    );
    assert_explanation_contains(
        &client,
        "192.0.2.33",
        "it cannot become a business partner until 2026-01-31",
    )
    .await;
    let record = &get(&client, "audit?q=192.0.2.33").await["items"][0];
    assert_eq!(record["action"], "partner.remove");
    let again = client.delete("/api/v1/partners/192.0.2.33").await;
    assert_eq!(
        (again.status, again.code().as_str()),
        (StatusCode::CONFLICT, "no_standing")
    );
    assert_eq!(
        client.delete("/api/v1/partners/192.0.2").await.code(),
        "invalid_field"
    );
}

#[tokio::test]
async fn guessing_among_working_phones_is_explained() {
    let host = Host::start();
    let client = host.signed_in().await;
    let attack = AttackObserved {
        source: [192, 0, 2, 31].into(),
        source_port: 5060,
        victim: [10, 1, 35, 18].into(),
        victim_port: 5060,
        attack: AttackKind::Register,
        rule: Rule::SlowGuessing,
        evidence: Evidence::Unproven,
        sanction: Sanction::Observe,
        user_agent: Text::default(),
        known_user_agent: false,
        count: 60,
        scope: Scope::Address,
        account: Text::new(b"100, 101"),
        line: Text::default(),
        country: None,
    };
    host.world.observe(CommandBody::Observe(attack.into()));
    assert_explanation_contains(
        &client,
        "192.0.2.31",
        "Nothing was blocked: the packets may be forged",
    )
    .await;
    let log = get(&client, "log?source=192.0.2.31").await.to_string();
    assert!(
        log.contains("for accounts") && log.contains("has working phones"),
        "{log}"
    );
}

#[tokio::test]
async fn a_virtual_server_is_named_and_blocked_only_with_confirm() {
    let host = Host::with_customers().await;
    super::compute::set_up(&host).await;
    let client = host.signed_in().await;
    let address = host
        .world
        .views()
        .compute
        .inventory()
        .server_named("pbx1")
        .unwrap()
        .profile
        .nics[0]
        .addresses[0]
        .address
        .to_string();
    assert_explanation_contains(
        &client,
        &address,
        "It is the address of this cluster's virtual server \"pbx1\".",
    )
    .await;
    let enclosing_network = json!({ "items": [{ "network": "10.1.0.0/23" }] });
    let block = json!({ "address": address });
    let file = client.clone().with_header("content-type", "text/plain");
    for refused in [
        client.post("/api/v1/blocks", &block).await,
        client
            .post(
                "/api/v1/blocks/batch",
                &json!({ "items": [{ "address": "192.0.2.9" }, block] }),
            )
            .await,
        client
            .put(&format!("/api/v1/lists/deny/{address}"), &json!({}))
            .await,
        client.post("/api/v1/lists/deny", &enclosing_network).await,
        file.send(
            Method::POST,
            "/api/v1/lists/deny/import?dry_run=false&doubtful=true",
            "192.0.2.9\n10.1.0.0/23",
        )
        .await,
    ] {
        assert_eq!(
            (refused.code().as_str(), &refused.json()["server"]),
            ("would_lock_out", &json!("pbx1"))
        );
    }
    client
        .put("/api/v1/lists/deny/10.1.200.0%2F24", &json!({}))
        .await
        .ok();
    client
        .post(
            "/api/v1/blocks",
            &json!({ "address": address, "confirm": true }),
        )
        .await
        .ok();

    // An allowance keeps the server in service, so its removal is the change that needs confirm.
    let allowance = "/api/v1/lists/allow/10.1.0.0%2F24";
    client.put(allowance, &json!({})).await.ok();
    client
        .post("/api/v1/lists/deny", &enclosing_network)
        .await
        .ok();
    assert_eq!(client.delete(allowance).await.code(), "would_lock_out");
    client
        .delete(&format!("{allowance}?confirm=true"))
        .await
        .ok();
}

async fn get(client: &Client, path: &str) -> Value {
    client.get(&format!("/api/v1/{path}")).await.ok()
}

async fn assert_explanation_contains(client: &Client, address: &str, part: &str) {
    let explained = get(client, &format!("ip/{address}")).await;
    assert!(
        explained["sentence"].as_str().unwrap().contains(part),
        "{}",
        explained["sentence"]
    );
}

#[tokio::test]
async fn an_import_leaves_known_sources_out_even_if_it_is_confirmed() {
    let host = Host::start();
    report_known_sources(&host);
    let client = host.signed_in().await;
    let file = client.clone().with_header("content-type", "text/plain");
    let path = "/api/v1/lists/deny/import?dry_run=false&confirm=true";
    let imported = file
        .send(
            Method::POST,
            path,
            "192.0.2.31\n192.0.2.32\n192.0.2.66\n192.0.2.0/25",
        )
        .await
        .ok();
    assert_eq!([&imported["new"], &imported["never_block"]], [2, 2]);
    let now = host.world.now();
    let drops = |last: u8| {
        let entries = host
            .world
            .views()
            .rules_for([192, 0, 2, last].into(), None, now);
        projections::protection::precedence::verdict(&entries).drops()
    };
    assert_eq!(
        [31, 32, 33, 34, 66].map(drops),
        [false, false, false, true, true]
    );
}
