//! A customer's attacks, blocks and lists, and what stays hidden of the neighbour `shop`.

use std::collections::BTreeMap;
use std::time::Duration;

use api_types::routes::PREFIX;
use log_format::event::{
    AttackKind, Evidence, KnownSource, KnownSourcesSeen, NoteKind, NoteObserved, Text,
};
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::compute::{run_due_steps, set_up};
use super::host::{Client, Host};
use crate::ports::Reads;
use crate::routes::routes;

const OFFICE: &str = "203.0.113.7";
/// The attacker of the neighbour.
const STRANGER: &str = "198.51.100.66";
/// Texts that must not leak: the neighbour's data, and its attacker's user agent.
const CANARIES: [&str; 8] = [
    "shop",
    "10.1.7.7",
    "10.9.0.",
    STRANGER,
    "192.0.2.200",
    "canary",
    "pbx1",
    "Till",
];

/// A host with servers, and a user of `bank`.
async fn start() -> (Host, Client) {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let customer = host.user("bo@bank.net", "partition-admin", &["bank"]).await;
    (host, customer)
}

fn guess_passwords(host: &Host, source: &str, server: &str) {
    host.world.advance(Duration::from_secs(1));
    let victim = host
        .world
        .views()
        .compute
        .inventory()
        .server_named(server)
        .unwrap()
        .profile
        .addresses()
        .next()
        .unwrap()
        .address;
    let agent: &[u8] = if source == STRANGER {
        b"canary"
    } else {
        b"phone"
    };
    host.world
        .attack_at(victim, source, agent, Evidence::Proven);
}

async fn post(client: &Client, path: &str, form: Value) -> Value {
    client.post(&format!("{PREFIX}/{path}"), &form).await.ok()
}

async fn outcome(host: &Host, customer: &str, address: &str) -> Value {
    host.local_client()
        .get(&format!("{PREFIX}/partitions/{customer}/ip/{address}"))
        .await
        .ok()["outcome"]
        .take()
}

/// Gives `shop` something of every kind.
async fn add_neighbour(host: &Host) {
    let local = host.local_client();
    for (path, form) in [
        (
            "vps",
            json!({ "name": "shop1", "partition": "shop", "network": "LAN", "address": "10.1.7.7" }),
        ),
        (
            "networks",
            json!({ "name": "shop-lan", "range": "10.9.0.0/24", "partition": "shop" }),
        ),
        ("schedules/nightly/runs", json!({})),
        (
            "partitions/shop/lists/deny",
            json!({ "networks": ["192.0.2.200"], "note": "canary" }),
        ),
        (
            "partitions/shop/lists/allow",
            json!({ "networks": [OFFICE], "note": "canary" }),
        ),
        (
            "roles",
            json!({ "name": "shop-role", "partition": "shop", "privileges": [] }),
        ),
    ] {
        post(&local, path, form).await;
        run_due_steps(host);
    }
    local
        .put(
            "/api/v1/endpoints/10.9.0.5",
            &json!({ "name": "Till", "customer": "Shop" }),
        )
        .await
        .ok();
    local
        .patch(
            "/api/v1/networks/LAN",
            &json!({ "offered_to": ["bank", "shop"] }),
        )
        .await
        .ok();
    let neighbour = host.user("al@shop.net", "partition-admin", &["shop"]).await;
    host.token(&neighbour, json!({})).await;
    guess_passwords(host, STRANGER, "shop1");
    guess_passwords(host, STRANGER, "pbx1");
    post(
        &neighbour,
        "partitions/shop/blocks/remove",
        json!({ "addresses": [STRANGER] }),
    )
    .await;
    assert_eq!(neighbour.get("/api/v1/attacks").await.ok()["total"], 1);
    post(
        &local,
        "partitions/shop/suspend",
        json!({ "reason": "canary" }),
    )
    .await;
}

/// Every path that can be read, with the caller's own objects or with the neighbour's.
fn readable_paths(customer: &str, server: &str, address: &str) -> Vec<String> {
    let reads = routes().filter(|route| {
        route.method.is_safe() && !["/openapi.json", "/events"].contains(&route.path)
    });
    let filled = reads.map(|route| {
        let path = route
            .path
            .replace("{partition}", customer)
            .replace("{vps}", server);
        [PREFIX, &path.replace("{address}", address)].concat()
    });
    filled
        .flat_map(|path| ["allow", "deny"].map(|list| path.replace("{list}", list)))
        .collect()
}

/// A response without the members that change with the log and the clock.
fn without_volatile_members(mut value: Value) -> Value {
    if let Some(members) = value.as_object_mut() {
        members.retain(|name, _| {
            !["log_index", "as_of", "now", "instance", "request_id"].contains(&name.as_str())
        });
        for member in members.values_mut() {
            *member = without_volatile_members(member.take());
        }
    }
    value
}

async fn all_answers(customer: &Client) -> BTreeMap<String, Value> {
    let mut answers = BTreeMap::new();
    for path in readable_paths("bank", "bank1", OFFICE) {
        let body = customer.get(&path).await.body;
        answers.insert(
            path,
            serde_json::from_str(&body).map_or(Value::String(body), without_volatile_members),
        );
    }
    answers
}

#[tokio::test]
async fn no_route_shows_a_customer_anything_of_a_neighbour() {
    let (host, customer) = start().await;
    host.local_client()
        .patch("/api/v1/networks/LAN", &json!({ "offered_to": ["bank"] }))
        .await
        .ok();
    guess_passwords(&host, OFFICE, "bank1");
    let before = all_answers(&customer).await;
    assert_eq!(before["/api/v1/attacks"]["total"], 1);
    add_neighbour(&host).await;

    // The run of the backup job is the customer's too, as are this walk's exports; some show the
    // time.
    let changing = [
        "/audit",
        "/log",
        "/backups",
        "/vps",
        "/session",
        "/stats/rate",
    ];
    for (path, answer) in all_answers(&customer).await {
        let may_change = changing
            .iter()
            .any(|start| path.starts_with(&[PREFIX, start].concat()));
        assert!(
            may_change || answer == before[&path],
            "{path}:\n{}\n{answer}",
            before[&path]
        );
    }
    let past = format!("at={}", host.world.applied());
    let queries = [
        "",
        &past,
        "partition=shop",
        "format=json",
        "format=csv",
        "q=customer:shop",
        "q=-customer:bank",
    ];
    let token = host.token(&customer, json!({})).await;
    for path in [
        readable_paths("bank", "bank1", OFFICE),
        readable_paths("shop", "shop1", STRANGER),
    ]
    .concat()
    {
        for (client, query) in [&customer, &token]
            .into_iter()
            .flat_map(|client| queries.map(|query| (client, query)))
        {
            let request = format!("{path}?{query}");
            let answer = client.get(&format!("{path}?{query}")).await;
            let is_foreign = path.contains("shop") || path.contains(STRANGER);
            assert!(
                !(is_foreign && answer.status.is_success()),
                "{request}: {}",
                answer.body
            );
            // A refusal may quote the request.
            let forbidden_texts = CANARIES
                .iter()
                .filter(|canary| answer.status.is_success() || !request.contains(**canary));
            assert_eq!(
                forbidden_texts
                    .copied()
                    .find(|canary| answer.body.contains(canary)),
                None,
                "{request}: {}",
                answer.body
            );
        }
    }
    let request = customer
        .get(&format!("/api/v1/partitions/bank/ip/{STRANGER}"))
        .await
        .ok();
    assert_eq!(
        [&request["outcome"], &request["cause"]["kind"]],
        ["blocked", "passwords-elsewhere"]
    );
    assert!(request["cause"]["victim"].is_null() && request["cause"]["count"].is_null());
}

#[tokio::test]
async fn an_unblock_holds_for_one_customer_and_yields_to_the_provider_and_to_new_guesses() {
    let (host, customer) = start().await;
    let unblock = json!({ "addresses": [OFFICE] });
    guess_passwords(&host, OFFICE, "bank1");
    let blocks = customer.get("/api/v1/partitions/bank/blocks").await.ok();
    assert_eq!(
        (
            &blocks["items"][0]["cause"]["count"],
            &blocks["items"][0]["can_unblock"]
        ),
        (&json!(10), &json!(true))
    );
    post(&customer, "partitions/bank/blocks/remove", unblock.clone()).await;
    assert_eq!(
        [
            outcome(&host, "bank", OFFICE).await,
            outcome(&host, "shop", OFFICE).await
        ],
        ["unblocked", "blocked"]
    );
    let explained = host
        .local_client()
        .get(&format!("/api/v1/ip/{OFFICE}"))
        .await
        .ok();
    assert_eq!(explained["partitions"][0]["outcome"], "unblocked");

    guess_passwords(&host, OFFICE, "pbx1");
    assert_eq!(outcome(&host, "bank", OFFICE).await, "unblocked");
    guess_passwords(&host, OFFICE, "bank1");
    assert_eq!(outcome(&host, "bank", OFFICE).await, "blocked");

    post(
        &customer,
        "partitions/bank/lists/allow",
        json!({ "networks": [OFFICE] }),
    )
    .await;
    assert_eq!(outcome(&host, "bank", OFFICE).await, "allowed");
    post(
        &host.local_client(),
        "lists/deny",
        json!({ "items": [{ "network": OFFICE }] }),
    )
    .await;
    assert_eq!(outcome(&host, "bank", OFFICE).await, "provider-denied");
    let refused = customer
        .post("/api/v1/partitions/bank/blocks/remove", &unblock)
        .await;
    assert!(
        refused.status.is_client_error() && refused.body.contains("provider"),
        "{}",
        refused.body
    );
}

#[tokio::test]
async fn own_lists_have_bounds_and_ends_and_an_allowed_address_is_not_blocked() {
    let (host, customer) = start().await;
    for (list, form, expected) in [
        ("allow", json!({ "networks": ["0.0.0.0/0"] }), "0.0.0.0/0"),
        (
            "deny",
            json!({ "networks": ["office"] }),
            "such as 203.0.113.0/24",
        ),
        ("deny", json!({ "networks": [] }), "networks"),
    ] {
        let refused = customer
            .post(&format!("/api/v1/partitions/bank/lists/{list}"), &form)
            .await;
        assert!(
            refused.status == 422 && refused.body.contains(expected),
            "{form}: {}",
            refused.body
        );
    }
    post(
        &customer,
        "partitions/bank/lists/allow",
        json!({ "networks": ["203.0.113.0/24"], "seconds": 600 }),
    )
    .await;
    post(
        &customer,
        "partitions/bank/lists/deny",
        json!({ "networks": ["203.0.113.9"] }),
    )
    .await;
    guess_passwords(&host, OFFICE, "bank1");
    assert_eq!(
        host.local_client().get("/api/v1/blocks").await.ok()["total"],
        0
    );
    assert_eq!(outcome(&host, "bank", "203.0.113.9").await, "denied");
    assert_eq!(outcome(&host, "shop", "203.0.113.9").await, "open");
    host.world.advance(Duration::from_secs(600));
    assert_eq!(outcome(&host, "bank", OFFICE).await, "open");

    let many = |third: u8| json!({ "networks": Vec::from_iter((0..200).map(|last| format!("192.0.{third}.{last}"))) });
    post(&customer, "partitions/bank/lists/deny", many(2)).await;
    assert_eq!(
        customer
            .post("/api/v1/partitions/bank/lists/deny", &many(3))
            .await
            .code(),
        "list_full"
    );
    let countries = json!({ "policy": "allow", "countries": ["de", "AT"] });
    customer
        .put("/api/v1/partitions/bank/countries", &countries)
        .await
        .ok();
    assert_eq!(
        customer.get("/api/v1/partitions/bank/countries").await.ok()["countries"],
        json!(["AT", "DE"])
    );
}

#[tokio::test]
async fn a_server_takes_its_copies_to_another_customer_and_leaves_its_attacks() {
    let (host, customer) = start().await;
    guess_passwords(&host, OFFICE, "bank1");
    host.world.advance(Duration::from_secs(1));
    let successor = host.user("al@shop.net", "viewer", &["shop"]).await;
    let moved = json!({ "partition": "shop" });
    assert!(
        customer
            .patch("/api/v1/vps/bank1", &moved)
            .await
            .status
            .is_client_error()
    );
    host.local_client()
        .patch("/api/v1/vps/bank1", &moved)
        .await
        .ok();
    for (list, totals) in [("vps", [0, 1]), ("backups", [0, 1]), ("attacks", [0, 0])] {
        let path = format!("/api/v1/{list}");
        assert_eq!(
            [
                &customer.get(&path).await.ok()["total"],
                &successor.get(&path).await.ok()["total"]
            ],
            totals,
            "{list}"
        );
    }
    guess_passwords(&host, STRANGER, "bank1");
    assert_eq!(successor.get("/api/v1/attacks").await.ok()["total"], 1);
}

#[tokio::test]
async fn a_customer_is_mailed_about_own_systems_only() {
    let (host, customer) = start().await;
    super::mail::set_up(&host.local_client()).await;
    customer
        .put(
            "/api/v1/me/notifications",
            &json!({ "each_attack": true, "daily_summary": true }),
        )
        .await
        .ok();
    let mails = async || {
        host.local_client()
            .get("/api/v1/outbox")
            .await
            .body
            .matches("bo@bank.net")
            .count()
    };
    let before = mails().await;
    guess_passwords(&host, STRANGER, "pbx1");
    assert_eq!(mails().await, before);
    for number in 1..=9 {
        guess_passwords(&host, &format!("203.0.{number}.7"), "bank1");
    }
    assert_eq!(mails().await, before + 5);
}

#[tokio::test]
async fn a_customer_sees_the_forgotten_lines_and_the_blocks_at_its_own_systems_only() {
    let (host, customer) = start().await;
    for server in ["bank1", "pbx1"] {
        let victim = host
            .world
            .views()
            .compute
            .inventory()
            .server_named(server)
            .unwrap()
            .profile
            .addresses()
            .next()
            .unwrap()
            .address;
        let source = OFFICE.parse().unwrap();
        let account = Text::new(format!("1001@{server}").as_bytes());
        let attack = AttackKind::Register;
        let user_agent = Text::default();
        let line = Text::default();
        let noted = NoteObserved {
            kind: NoteKind::StaleCredential,
            source,
            source_port: 5071,
            victim,
            victim_port: 5060,
            attack,
            rule: None,
            account,
            user_agent,
            count: 7,
            line,
        };
        host.world.advance(Duration::from_secs(1));
        host.world.observe(CommandBody::Observe(noted.into()));
        let pair = KnownSource {
            source,
            system: [10, 9, 9, 9].into(),
            accounts: 2,
            shared_port: None,
            is_trunk: false,
        };
        host.world.observe(CommandBody::Observe(
            KnownSourcesSeen { pairs: vec![pair] }.into(),
        ));
        guess_passwords(&host, OFFICE, server);
    }
    let lines = customer
        .get("/api/v1/partitions/bank/forgotten-lines")
        .await
        .ok();
    assert_eq!(
        (&lines["total"], &lines["items"][0]["account"]),
        (&json!(1), &json!("1001@bank1"))
    );
    let blocks = customer.get("/api/v1/partitions/bank/blocks").await.ok();
    assert_eq!(
        (&blocks["total"], &blocks["items"][0]["system"]),
        (&json!(1), &lines["items"][0]["system"])
    );
    let all = host.local_client().get("/api/v1/blocks").await.ok();
    assert_eq!(
        (&all["total"], &all["items"][0]["scope"]),
        (&json!(2), &json!("around-phones"))
    );
    assert_eq!(all["items"][0]["system"], all["items"][0]["victim"]);

    assert_eq!(
        [
            outcome(&host, "bank", OFFICE).await,
            outcome(&host, "shop", OFFICE).await
        ],
        ["port-blocked", "open"]
    );
    post(
        &customer,
        "partitions/bank/blocks/remove",
        json!({ "addresses": [OFFICE] }),
    )
    .await;
    assert_eq!(outcome(&host, "bank", OFFICE).await, "unblocked");
}
