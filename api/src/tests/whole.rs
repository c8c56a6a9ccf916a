//! A request holds wholly or not at all, and changes only what it names.

use http::Method;
use log_format::event::Kind;
use log_format::ids::LogIndex;
use projections::decide::{CommandBody, ComputeCommand};
use serde_json::{Map, Value, json};

use super::host::{Answer, Host};
use super::remotes::host;
use crate::routes::PREFIX;

const OPENAPI: &str = include_str!("../../golden/openapi.json");

/// What a host writes about requests and their callers, whatever became of them.
const RECORDS: [Kind; 5] =
    [Kind::RequestNoted, Kind::ApiTokensUsed, Kind::SessionsUsed, Kind::SignInsFailed, Kind::TotpFailed];

#[tokio::test]
async fn no_route_changes_anything_when_one_member_is_refused() {
    let document: Value = serde_json::from_str(OPENAPI).unwrap();
    let mut walked = 0;
    for (route, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
            if let Some(members) = resolved(&document, schema)["properties"].as_object() {
                try_bad_members(&document, &method.to_uppercase(), route, members).await;
                walked += 1;
            }
        }
    }
    assert!(70 < walked, "{walked}");
}

#[tokio::test]
async fn a_change_that_is_overtaken_by_one_of_another_member_holds_too() {
    let changes = [
        ("PATCH", "schedules/nightly", json!({ "limit_mbps": 77 }), json!({ "enabled": false })),
        ("PUT", "users/bo@bank.net", json!({ "first_name": "Bo" }), json!({ "last_name": "Berg" })),
        ("PUT", "notifications", json!({ "daily_at": "05:05" }), json!({ "time_zone": "Europe/Oslo" })),
    ];
    for (method, path, first, second) in changes {
        let host = cluster().await;
        let path = format!("{PREFIX}/{path}");
        host.world.hold_next_change();
        let (one, other) =
            tokio::join!(send(&host, method, &path, &first), send(&host, method, &path, &second));
        one.ok();
        other.ok();
        let shown = host.local().get(&path).await.ok();
        for (name, value) in [first, second].iter().flat_map(|change| change.as_object().unwrap()) {
            assert_eq!(&shown[name], value, "{path}");
        }
    }
}

#[tokio::test]
async fn the_settings_of_a_handover_are_decided_before_it() {
    let host = cluster().await;
    host.local().patch("/api/v1/partitions/shop", &json!({ "memory_bytes": 300 << 20 })).await.ok();
    let handover = |memory: u64| json!({ "memory_bytes": memory << 20, "partition": "shop" });
    let before = host.world.applied();
    let refused = host.local().patch("/api/v1/vps/bank1", &handover(301)).await;
    assert!(refused.status.is_client_error(), "{}", refused.body);
    assert_eq!(changes_since(&host, before), []);
    let former_owner = host.user("al@bank.net", "partition-admin", &["bank"]).await;
    host.local().patch("/api/v1/vps/bank1", &handover(300)).await.ok();
    for path in ["audit", "audit/export"] {
        let seen = former_owner.get(&format!("/api/v1/{path}")).await.body;
        assert!(!seen.contains("shop"), "{seen}");
    }
    let server = host.local().get("/api/v1/vps/bank1").await.ok();
    assert_eq!((&server["partition"], &server["memory_bytes"]), (&json!("shop"), &json!(300 << 20)));
}

#[tokio::test]
async fn a_part_needs_the_rights_that_it_needs_alone() {
    let host = cluster().await;
    let customer = host.user("al@bank.net", "partition-admin", &["bank"]).await;
    let before = host.world.applied();
    let change = json!({ "grace_seconds": 77, "partition": "shop" });
    assert!(customer.patch("/api/v1/vps/bank1", &change).await.status.is_client_error());
    assert_eq!(changes_since(&host, before), []);
}

#[test]
fn one_change_travels_as_the_command_that_it_is() {
    let change = CommandBody::compute(ComputeCommand::SetOverbooking(150));
    assert_eq!(CommandBody::together([change.clone()]), change);
}

async fn cluster() -> Host {
    let host = host().await;
    let user = json!({ "email": "bo@bank.net", "role": "viewer", "partitions": ["bank"] });
    host.local().post("/api/v1/users", &user).await.ok();
    host.local().post("/api/v1/partitions", &json!({ "name": "shop" })).await;
    host.local().post("/api/v1/networks", &json!({ "name": "walk", "range": "10.88.0.0/24" })).await.ok();
    host
}

/// Sends the good members of a route together with a bad value of each member in turn.
async fn try_bad_members(document: &Value, method: &str, route: &str, members: &Map<String, Value>) {
    let host = cluster().await;
    let path = path_of(route);
    let good = good_members(method, route);
    let mut refusals = 0;
    let bad_members = members.iter().map(|(name, schema)| (name.as_str(), bad_value(document, schema)));
    for (name, bad) in bad_members.chain([("no_such_member", json!(1))]) {
        let mut body = good.clone().unwrap_or(json!({}));
        body[name] = bad;
        // A value that is no mistake, such as this text as a note, changes the cluster.
        let before = host.world.applied();
        let answer = send(&host, method, &path, &body).await;
        if !answer.status.is_success() {
            assert_eq!(changes_since(&host, before), [], "{method} {route} {body}: {}", answer.body);
            refusals += 1;
        }
    }
    assert!(0 < refusals, "{method} {route} refuses nothing");
    if let Some(good) = good {
        let untouched = cluster().await;
        let before = untouched.world.applied();
        let answer = send(&untouched, method, &path, &good).await;
        assert!(answer.status.is_success(), "{method} {route}: {}", answer.body);
        assert_ne!(changes_since(&untouched, before), [], "{method} {route}");
    }
}

/// Members that change something, for the routes that ask for several changes.
fn good_members(method: &str, route: &str) -> Option<Value> {
    Some(match (method, route) {
        ("PATCH", "/vps/{vps}") => json!({ "grace_seconds": 77, "partition": "shop" }),
        ("PATCH", "/partitions/{partition}") => json!({ "processes": 500, "note": "a", "servers": 9 }),
        ("PATCH", "/networks/{name}") => {
            json!({ "fence": "majority", "offered_to": ["bank"], "decoys": true })
        }
        ("PATCH", "/schedules/{schedule}") => json!({ "limit_mbps": 77 }),
        ("PUT", "/users/{user}") => json!({ "first_name": "Bo" }),
        ("PUT", "/users/{user}/notifications") => {
            json!({ "each_attack": true, "daily_summary": true, "alerts": false })
        }
        ("PUT", "/notifications") => json!({ "daily_at": "05:05" }),
        ("POST", "/networks") => json!({ "name": "new", "range": "10.89.0.0/24", "offered_to": ["bank"] }),
        ("POST", "/partitions") => json!({
            "name": "acme",
            "quota": { "servers": 2 },
            "admin": { "email": "ana@acme.net" },
            "server": { "template": "asterisk", "network": "LAN" },
        }),
        _ => return None,
    })
}

/// A value of the right type, so that a rule refuses it and not the parser.
fn bad_value(document: &Value, schema: &Value) -> Value {
    let schema = resolved(document, schema);
    let kind = schema["type"].as_str().or(schema["type"][0].as_str());
    match kind {
        Some("integer" | "number") => json!(4_000_000_000_u64),
        Some("array") => json!([bad_value(document, &schema["items"])]),
        Some("object") => {
            let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let bad = |name: &str| (name.to_owned(), bad_value(document, &schema["properties"][name]));
            Value::Object(required.map(bad).collect())
        }
        _ => json!("no such\u{1}thing!"),
    }
}

fn resolved<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    if let Some(reference) = schema["$ref"].as_str() {
        return resolved(document, document.pointer(reference.trim_start_matches('#')).unwrap());
    }
    schema["anyOf"].get(0).map_or(schema, |first| resolved(document, first))
}

fn path_of(route: &str) -> String {
    let names = [
        ("{vps}", "bank1"),
        ("{partition}", "bank"),
        ("{user}", "bo@bank.net"),
        ("{schedule}", "nightly"),
        ("{list}", "deny"),
        ("{network}", "192.0.2.1"),
        ("{name}", "walk"),
        ("{host}", "1"),
    ];
    let path = names.into_iter().fold(route.to_owned(), |path, (brace, name)| path.replace(brace, name));
    format!("{PREFIX}{}", path.replace(['{', '}'], ""))
}

async fn send(host: &Host, method: &str, path: &str, body: &Value) -> Answer {
    let client = host.local().with("content-type", "application/json");
    client.send(method.parse::<Method>().unwrap(), path, body.to_string()).await
}

fn changes_since(host: &Host, before: LogIndex) -> Vec<Kind> {
    let mut kinds = host.world.kinds_since(before);
    kinds.retain(|kind| !RECORDS.contains(kind));
    kinds
}
