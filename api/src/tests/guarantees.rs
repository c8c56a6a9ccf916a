//! What holds for every resource: an edit undoes no other, and pages skip nothing.

use api_types::routes::PREFIX;
use http::{Method, StatusCode};
use serde_json::{Value, json};

use super::compute::{run_due_steps, set_up};
use super::contract::{document, operations};
use super::host::Host;
use crate::routes::routes;

/// The names of an operation's parameters, in lower case.
fn parameters(document: &Value, operation: &Value) -> Vec<String> {
    let name = |entry: &Value| {
        let parameter = entry["$ref"]
            .as_str()
            .map_or(entry, |path| document.pointer(&path[1..]).unwrap());
        parameter["name"].as_str().unwrap().to_lowercase()
    };
    operation["parameters"]
        .as_array()
        .into_iter()
        .flatten()
        .map(name)
        .collect()
}

#[tokio::test]
async fn every_list_takes_as_of_and_every_write_a_tag_and_a_key() {
    let host = Host::with_customers().await;
    let document = document();
    set_up(&host).await;
    host.user("bo@a.net", "viewer", &["bank"]).await;
    let client = host
        .signed_in()
        .await
        .with_header("content-type", "application/json")
        .with_header("if-match", "\"99999\"");
    let mut failures = Vec::new();
    for (method, path, operation) in operations(&document) {
        let has_parameter =
            |name: &str| parameters(&document, operation).contains(&name.to_owned());
        let route = routes()
            .find(|route| route.method.as_str() == method && route.path == path)
            .unwrap();
        let request_path = [PREFIX, &path]
            .concat()
            .replace("{vps}", "pbx1")
            .replace("{partition}", "bank");
        let request_path = request_path
            .replace("{list}", "deny")
            .replace("{schedule}", "nightly")
            .replace("{user}", "bo@a.net");
        // Phones are live data of the hosts, and are not derived from the log.
        if has_parameter("page") && !path.ends_with("/phones") {
            assert!(has_parameter("as_of"), "{path}");
            let answer = host
                .local_client()
                .get(&format!("{request_path}?as_of={}", host.world.applied()))
                .await;
            let lacks_object = request_path.contains('{') || path.starts_with("/me/");
            let is_taken = answer.status == 200 || (answer.status == 404 && lacks_object);
            if !is_taken {
                failures.push(format!("{path}: {}", answer.body));
            }
        }
        if has_parameter("idempotency-key") && route.takes_if_match() {
            assert!(has_parameter("if-match"), "{method} {path}");
            let answer = client.send(route.method.clone(), &request_path, "{}").await;
            // Rights and the object's existence are checked first.
            let is_early =
                answer.status == 403 || (answer.status == 404 && request_path.contains('{'));
            if answer.status != 412 && !is_early {
                failures.push(format!("{method} {path}: {}", answer.body));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// A route, and two bodies that both change something.
fn edits() -> Vec<(Method, &'static str, [Value; 2])> {
    let two = |member: &str, values: [Value; 2]| values.map(|value| json!({ member: value }));
    let numbers = |member: &str, first: u64| two(member, [json!(first), json!(first + 1)]);
    let texts = |member: &str, values: [&str; 2]| two(member, values.map(|text| json!(text)));
    let lists = |member: &str, values: [&str; 2]| two(member, values.map(|text| json!([text])));
    let mails = [true, false].map(|is_on| json!({ "each_attack": is_on, "daily_summary": !is_on }));
    vec![
        (
            Method::PATCH,
            "vps/pbx1",
            lists("allowed_addresses", ["10.1.0.77", "10.1.0.78"]),
        ),
        (
            Method::PUT,
            "vps/pbx1/mac",
            texts("mac", ["02:00:00:00:00:08", "02:00:00:00:00:09"]),
        ),
        (Method::PATCH, "partitions/bank", numbers("servers", 3)),
        (
            Method::PATCH,
            "partitions/shop",
            texts("note", ["one", "two"]),
        ),
        (
            Method::PUT,
            "partitions/bank/certificate-names",
            lists("names", ["a.bank.net", "b.bank.net"]),
        ),
        (
            Method::PUT,
            "users/bo@a.net",
            texts("first_name", ["Bo", "Bob"]),
        ),
        (Method::PUT, "users/bo@a.net/notifications", mails),
        (
            Method::PUT,
            "roles/desk",
            lists("privileges", ["vps.read", "sip.read"]),
        ),
        (
            Method::PUT,
            "usage/time-zone",
            texts("time_zone", ["Europe/Berlin", "Asia/Tokyo"]),
        ),
        (Method::PUT, "audit/retention", numbers("days", 400)),
        (
            Method::PUT,
            "lists/allow/192.0.2.7",
            texts("note", ["one", "two"]),
        ),
        (
            Method::PUT,
            "endpoints/192.0.2.8",
            texts("name", ["one", "two"]),
        ),
        (
            Method::PATCH,
            "calls/settings?confirm=true",
            numbers("message_days", 2),
        ),
        (
            Method::PATCH,
            "partitions/bank/calls?confirm=true",
            numbers("message_days", 1),
        ),
        (
            Method::PUT,
            "partitions/bank/tolls",
            texts("mode", ["enforce", "observe"]),
        ),
        (
            Method::PUT,
            "partitions/bank/home",
            texts("country", ["DE", "AT"]),
        ),
        (Method::PUT, "calls/home", texts("country", ["DE", "AT"])),
        (
            Method::PUT,
            "readiness/defaults",
            texts("failover", ["manual", "automatic"]),
        ),
        (Method::PUT, "capacity", numbers("memory_percent", 120)),
        (
            Method::PATCH,
            "tunnels",
            texts("encrypt", ["always", "never"]),
        ),
        (
            Method::PATCH,
            "networks/LAN",
            lists("dns", ["10.1.0.53", "10.1.0.54"]),
        ),
        (
            Method::PATCH,
            "schedules/nightly",
            texts("at", ["04:00", "05:00"]),
        ),
        (
            Method::PUT,
            "hosts/1/mode",
            texts("mode", ["watch", "block"]),
        ),
        (
            Method::PUT,
            "notifications",
            texts("daily_at", ["04:00", "05:00"]),
        ),
    ]
}

#[tokio::test]
async fn of_two_edits_of_the_same_reading_the_second_is_refused() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host.user("bo@a.net", "viewer", &["bank"]).await;
    let local = host
        .local_client()
        .with_header("content-type", "application/json");
    local
        .post(
            "/api/v1/roles",
            &json!({ "name": "desk", "privileges": ["log.read"] }),
        )
        .await
        .ok();
    let mut failures = Vec::new();
    for (method, path, [first, second]) in edits() {
        let read = async || {
            local
                .clone()
                .with_header("if-match", local.get("/api/v1/vps").await.header("etag"))
        };
        let path = format!("{PREFIX}/{path}");
        let editor = read().await;
        // An unrelated change in between causes no conflict.
        local
            .post("/api/v1/blocks", &json!({ "address": "192.0.2.9" }))
            .await;
        let answers = [
            editor.send(method.clone(), &path, first.to_string()).await,
            editor.send(method.clone(), &path, second.to_string()).await,
            read().await.send(method, &path, second.to_string()).await,
        ];
        let [first, second, third] = answers.each_ref().map(|answer| answer.status);
        if !first.is_success() || second != StatusCode::PRECONDITION_FAILED || !third.is_success() {
            failures.push((
                path,
                answers.map(|answer| format!("{} {:.200}", answer.status, answer.body)),
            ));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[tokio::test]
async fn a_server_that_is_removed_between_two_pages_hides_no_other() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let local = host.local_client();
    let first = local.get("/api/v1/vps?per=1").await.ok();
    let name = first["items"][0]["name"].as_str().unwrap();
    local.delete(&format!("/api/v1/vps/{name}")).await.ok();
    run_due_steps(&host);
    let second = local
        .get(&format!(
            "/api/v1/vps?per=1&page=2&as_of={}",
            first["as_of"]
        ))
        .await
        .ok();
    assert_eq!(
        [name, second["items"][0]["name"].as_str().unwrap()],
        ["bank1", "pbx1"]
    );
    assert_eq!(
        local.get("/api/v1/vps?per=1&page=2&as_of=1").await.code(),
        "list_changed"
    );
}
