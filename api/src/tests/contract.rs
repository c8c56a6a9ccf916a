//! `golden/openapi.json` matches the code.

use std::collections::BTreeSet;

use http::StatusCode;
use log_format::event::Evidence;
use serde_json::{Value, json};

use super::host::Host;
use crate::error::Code;
use crate::routes::routes;

pub(super) fn document() -> Value {
    serde_json::from_str(include_str!("../../golden/openapi.json")).unwrap()
}

/// Every operation of the document: method, path, its object.
pub(super) fn operations(document: &Value) -> Vec<(String, String, &Value)> {
    let paths = document["paths"].as_object().unwrap().iter();
    let all = paths.flat_map(|(path, methods)| {
        let methods = methods.as_object().unwrap().iter();
        methods.map(move |(method, operation)| (method.to_uppercase(), path.clone(), operation))
    });
    all.collect()
}

#[test]
fn document_and_route_table_have_the_same_routes() {
    let document = document();
    let documented: BTreeSet<_> = operations(&document)
        .into_iter()
        .map(|(method, path, _)| (method, path))
        .collect();
    let routed: BTreeSet<_> = routes()
        .map(|route| (route.method.to_string(), route.path.to_owned()))
        .collect();
    assert_eq!(documented, routed);
    assert_eq!(routed.len(), routes().count(), "every route has one row");
    assert_eq!(document["servers"][0]["url"], api_types::routes::PREFIX);
}

#[test]
fn every_operation_documents_its_refusals() {
    let document = document();
    for (method, path, operation) in operations(&document) {
        let refuses = |status: &str| operation["responses"].get(status).is_some();
        assert!(refuses("401") && refuses("403"), "{method} {path}");
    }
}

#[test]
fn every_code_is_documented_and_every_reference_resolves() {
    let document = document();
    let codes = document["components"]["schemas"]["Problem"]["properties"]["code"]["enum"]
        .as_array()
        .unwrap();
    for code in Code::ALL {
        assert!(codes.contains(&json!(code.text())), "{}", code.text());
    }
    // The codes of the rules must be documented, too.
    let rejections = [
        include_str!("../../../projections/src/common/rejection.rs"),
        include_str!("../../../projections/src/common/refused.rs"),
        include_str!("../../../projections/src/common/license_refused.rs"),
    ];
    let rejections = rejections
        .iter()
        .flat_map(|source| source.split("=> \"").skip(1));
    for code in rejections.map(|rest| rest.split('"').next().unwrap()) {
        assert!(codes.contains(&json!(code)), "{code}");
    }
    // All other codes are those of rules, which `rejection` repeats.
    let rejected = &document["components"]["schemas"]["Problem"]["properties"]["rejection"]["enum"];
    let is_own = |code: &Value| {
        Code::ALL
            .iter()
            .any(|other_code| *code == other_code.text())
    };
    for code in codes.iter().filter(|code| !is_own(code)) {
        assert!(rejected.as_array().unwrap().contains(code), "{code}");
    }
    let text = document.to_string();
    for reference in text.split("\"$ref\":\"#").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "{pointer}");
    }
}

#[tokio::test]
async fn the_document_is_served_unchanged() {
    let host = Host::start();
    let answer = host.local_client().get("/api/v1/openapi.json").await;
    assert_eq!((answer.status, answer.json()), (StatusCode::OK, document()));
}

/// Paths with the schemas of their answers.
const READS: [(&str, &str); 86] = [
    ("/outages", "OutageList"),
    ("/vps", "VpsList"),
    ("/vps-names", "VpsNameList"),
    ("/vps-batches", "BatchList"),
    ("/overview", "Overview"),
    ("/host-usage", "HostUsageList"),
    ("/hosts/pbx-a/history", "VpsHistory"),
    ("/partitions?health=true", "PartitionList"),
    ("/partitions/bank", "PartitionQuotas"),
    ("/vps/pbx1", "VpsWithUsage"),
    ("/vps/pbx1/points", "PointList"),
    ("/vps/pbx1/history", "VpsHistory"),
    ("/hosts/pbx-b/load", "HostLoad"),
    ("/hosts/pbx-a/servers", "HostServers"),
    ("/vps-tasks", "VpsTaskList"),
    ("/storage", "HostStorageList"),
    ("/templates", "TemplateList"),
    ("/networks", "VpsNetworkList"),
    ("/tunnels", "Tunnels"),
    ("/schedules", "ScheduleList"),
    ("/schedules/nightly", "Schedule"),
    ("/schedules/nightly/runs", "RunList"),
    ("/datasets", "DatasetList"),
    ("/backups", "PointList"),
    ("/mail/server", "MailSettings"),
    ("/mail/examples/test", "Letter"),
    ("/notifications", "Notifications"),
    ("/users/ana@a.net/notifications", "MailChoiceShown"),
    ("/outbox", "Outbox"),
    ("/alerts?all=true", "ClusterAlertList"),
    ("/phones?q=10", "PhoneList"),
    ("/vps/pbx1/phones", "PhoneList"),
    ("/vps/pbx1/ports", "VpsPorts"),
    ("/vps/pbx1/test-call", "VpsTestCalls"),
    ("/calls?vps=pbx1", "CallList"),
    ("/calls/trace?vps=pbx1&account=101", "CallTrace"),
    ("/calls/quality?vps=pbx1", "CallQuality"),
    ("/acme", "Acme"),
    ("/certificates", "CertificateList"),
    ("/partitions/system/certificate-names", "CertificateNames"),
    ("/calls/settings", "CallSettings"),
    ("/partitions/system/calls", "CallSettings"),
    ("/partitions/system/tolls", "TollSettings"),
    ("/partitions/system/home", "Home"),
    ("/calls/home", "Home"),
    ("/me", "Me"),
    ("/users", "UserList"),
    ("/tokens", "ApiTokenList"),
    ("/roles", "RoleList"),
    ("/partitions", "PartitionList"),
    (
        "/access/explain?user=ana@a.net&action=sip.read",
        "AccessExplained",
    ),
    ("/audit", "AuditRecordList"),
    ("/audit/retention", "AuditRetention"),
    ("/audit/old-events", "OldEvents"),
    ("/session", "Session"),
    ("/sessions", "OpenSessionList"),
    ("/summary", "Summary"),
    ("/blocks", "BlockList"),
    ("/blocks/countries", "BlockedCountryList"),
    ("/lists/deny", "AddressListPage"),
    ("/lists/allow", "AddressListPage"),
    ("/attacks", "AttackList"),
    ("/attacks/sources", "AttackSourceList"),
    ("/stats/endpoints", "EndpointCountList"),
    ("/stats/customers", "CustomerCountList"),
    ("/stats/countries", "CountryCountList"),
    ("/endpoints", "EndpointList"),
    ("/partners", "StandingList"),
    ("/ip/192.0.2.31", "Explanation"),
    ("/ip/10.1.0.2", "Explanation"),
    ("/stats/rate", "RateBucketList"),
    ("/ip/192.0.2.1", "Explanation"),
    ("/ip/192.0.2.200?port=5060", "Explanation"),
    ("/ip/198.18.7.7", "Explanation"),
    ("/feeds", "FeedList"),
    ("/log", "EntryList"),
    ("/hosts", "HostList"),
    ("/cluster", "Cluster"),
    ("/projections", "ProjectionList"),
    ("/tasks", "TaskList"),
    ("/processes", "ProcessList"),
    ("/setup", "Setup"),
    ("/geo", "Geo"),
    ("/license", "Licensing"),
    ("/selftest", "SelfTest"),
    ("/settings/firewall", "FirewallSettings"),
];

#[tokio::test]
async fn answers_have_exactly_the_documented_members() {
    let host = Host::with_customers().await;
    super::mail::set_up(&host.local_client()).await;
    super::compute::set_up(&host).await;
    host.token(
        &host.user("ana@a.net", "viewer", &[]).await,
        json!({ "seconds": 60 }),
    )
    .await;
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    let client = host.signed_in().await;
    for list in ["deny", "allow"] {
        let listed = json!({ "items": [{ "network": "192.0.2.128/25", "seconds": 60 }] });
        let written = client
            .post(&format!("/api/v1/lists/{list}"), &listed)
            .await
            .json();
        check_against_schema(
            &document(),
            &document()["components"]["schemas"]["Written"],
            &written,
            "POST /lists",
        );
    }
    super::feeds::subscribe_to_failing_feed(&host).await;
    super::endpoints::name_office_and_rack(&client).await;
    super::partners::report_known_sources(&host);
    client.delete("/api/v1/partners/192.0.2.33").await.ok();
    let document = document();
    let applied = client
        .post("/api/v1/license/fetch", &json!({ "key": "D14D7D0E" }))
        .await
        .ok();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["LicenseApplied"],
        &applied,
        "POST /license/fetch",
    );
    for (path, schema) in READS {
        let answer = client.get(&format!("/api/v1{path}")).await.json();
        check_against_schema(
            &document,
            &document["components"]["schemas"][schema],
            &answer,
            path,
        );
    }
    let file = client.clone().with_header("content-type", "text/plain");
    let imported = file
        .send(
            http::Method::POST,
            "/api/v1/lists/deny/import?dry_run=true",
            "1.2.3\n192.0.2.7",
        )
        .await;
    check_against_schema(
        &document,
        &document["components"]["schemas"]["Imported"],
        &imported.json(),
        "POST /lists/deny/import",
    );
    let problem = client.get("/api/v1/nothing").await.json();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["Problem"],
        &problem,
        "a problem",
    );
    let written = client
        .post("/api/v1/blocks", &json!({ "address": "192.0.2.9" }))
        .await
        .json();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["Blocked"],
        &written,
        "POST /blocks",
    );
    let settings = client.get("/api/v1/settings/firewall").await.json();
    let preview = client
        .post("/api/v1/settings/firewall/preview", &settings)
        .await
        .json();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["Backtested"],
        &preview,
        "POST /settings/firewall/preview",
    );
    let batch = json!({ "items": [{ "address": "192.0.2.10" }, { "address": "192.0.2.11" }] });
    let written = client.post("/api/v1/blocks/batch", &batch).await.json();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["BatchBlocked"],
        &written,
        "POST /blocks/batch",
    );
    let max_items =
        &document["components"]["schemas"]["PostBatch"]["properties"]["items"]["maxItems"];
    assert_eq!(*max_items, json!(projections::protection::MAX_BATCH));
    let several = json!({ "addresses": ["192.0.2.10", "192.0.2.77"] });
    let written = client.post("/api/v1/blocks/remove", &several).await.json();
    check_against_schema(
        &document,
        &document["components"]["schemas"]["Unblocked"],
        &written,
        "POST /blocks/remove",
    );
    let max_items =
        &document["components"]["schemas"]["PostUnblocked"]["properties"]["addresses"]["maxItems"];
    assert_eq!(*max_items, json!(projections::protection::MAX_UNBLOCKED));
}

/// Validates an answer against the schema of this name.
pub(super) fn check_answer(schema: &str, answer: &Value) {
    let document = document();
    check_against_schema(
        &document,
        &document["components"]["schemas"][schema],
        answer,
        schema,
    );
}

/// Validates a value against the parts of JSON Schema that the document uses.
fn check_against_schema(document: &Value, schema: &Value, value: &Value, at: &str) {
    if let Some(reference) = schema["$ref"].as_str() {
        return check_against_schema(
            document,
            document.pointer(&reference[1..]).unwrap(),
            value,
            at,
        );
    }
    if let Some(choices) = schema["oneOf"].as_array() {
        let chosen = choices
            .iter()
            .find(|choice| (choice["type"] == "null") == value.is_null());
        return check_against_schema(document, chosen.unwrap(), value, at);
    }
    assert!(
        types(schema).any(|name| has_json_type(value, name)),
        "{at}: {value} is not {}",
        schema["type"]
    );
    if let Some(allowed) = schema["enum"].as_array() {
        assert!(
            allowed.contains(value),
            "{at}: {value} is none of {allowed:?}"
        );
    }
    if let (Some(items), Some(values)) = (schema.get("items"), value.as_array()) {
        for value in values.iter() {
            check_against_schema(document, items, value, &format!("{at}[]"));
        }
    }
    let (Some(properties), Some(members)) = (schema["properties"].as_object(), value.as_object())
    else {
        return;
    };
    for (name, value) in members {
        let known = properties
            .get(name)
            .unwrap_or_else(|| panic!("{at}: {name} is not documented"));
        check_against_schema(document, known, value, &format!("{at}.{name}"));
    }
    for name in schema["required"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        assert!(members.contains_key(name), "{at}: {name} is missing");
    }
}

fn types(schema: &Value) -> impl Iterator<Item = &str> {
    let one = schema["type"].as_str().into_iter();
    one.chain(
        schema["type"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str),
    )
}

fn has_json_type(value: &Value, name: &str) -> bool {
    match name {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "null" => value.is_null(),
        other => panic!("the document uses type {other}"),
    }
}
