//! The audit log: lists, files, customers and retention.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt};
use http::{Method, StatusCode};
use http_body_util::BodyExt;
use log_format::event::{Evidence, LEVEL, LevelRaised};
use log_format::ids::LogIndex;
use log_format::seal::Seal;
use projections::audit::{Entry, Filter, Found, Index, Log, Query, Span};
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::host::{Client, Host};
use super::world::World;
use crate::audit::{Format, syslog};
use crate::ports::{AuditLog, ChunkStream, PastError, Reads, Tail};

const ADA: &str = "ada@example.net";

#[tokio::test]
async fn a_search_finds_who_unblocked_an_address() {
    let host = start();
    let ada = client_of_new_user(&host, ADA, "operator", &[]).await;
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    host.world.attack("192.0.2.10", b"sipsak", Evidence::Proven);
    host.world.advance(Duration::from_secs(60));
    ada.delete("/api/v1/blocks/192.0.2.1").await;
    let local = host.local_client();
    assert_eq!(
        audited_actions(&local, "q=192.0.2.1").await,
        ["address.unblock", "address.block"]
    );
    assert_eq!(
        audited_actions(&local, "q=192.0.2.1&until=2026-01-01T00:00:30Z").await,
        ["address.block"]
    );
    for query in [
        "q=192.0.2.0/24&automatic=false",
        "user=ADA%40example.net",
        "since=2026-01-01T00:00:30Z",
    ] {
        assert_eq!(
            audited_actions(&local, query).await,
            ["address.unblock"],
            "{query}"
        );
    }
    let record = &local.get("/api/v1/audit?q=unblock").await.json()["items"][0];
    for (pointer, expected) in [
        ("/actor/email", ADA),
        ("/actor/name", "Ada Lovelace"),
        ("/actor/token_name", "=night|shift"),
        ("/source", "127.0.0.1"),
        ("/host/name", "pbx-a"),
        ("/path", "/api/v1/blocks/192.0.2.1"),
    ] {
        assert_eq!(record.pointer(pointer).unwrap(), expected);
    }
}

#[tokio::test]
async fn a_reader_sees_only_its_customers_since_they_were_added() {
    let host = start();
    let local = host.local_client();
    for name in ["acme", "zeta"] {
        local
            .post("/api/v1/partitions", &json!({ "name": name }))
            .await;
    }
    assert!(
        local
            .delete("/api/v1/partitions/acme")
            .await
            .status
            .is_success()
    );
    local
        .post("/api/v1/partitions", &json!({ "name": "acme" }))
        .await;
    let ada = client_of_new_user(&host, ADA, "auditor", &["acme"]).await;
    client_of_new_user(&host, "both@example.net", "viewer", &["acme", "zeta"]).await;
    client_of_new_user(&host, "all@example.net", "viewer", &[]).await;
    local
        .post("/api/v1/blocks", &json!({ "address": "192.0.2.1" }))
        .await;
    assert_eq!(
        audited_actions(&ada, "").await,
        ["token.create", "user.add", "partition.add"]
    );
    assert_eq!(export(&ada, "").await.lines().count(), 3);
    assert_eq!(
        ada.get("/api/v1/audit/export?format=proof").await.code(),
        "forbidden"
    );
}

#[tokio::test]
async fn every_format_keeps_text_as_text_and_pseudonyms_hide_it() {
    let host = start();
    let ada = client_of_new_user(&host, ADA, "operator", &[]).await;
    let local = host.local_client();
    ada.post(
        "/api/v1/blocks",
        &json!({ "address": "192.0.2.1", "note": "Lovelace suser=eve\\" }),
    )
    .await;
    let csv = export(&local, "q=192.0.2.1&format=csv").await;
    assert!(
        csv.starts_with("seq,at,") && csv.contains(",\"'=night|shift\","),
        "{csv}"
    );
    let cef = export(&local, "q=192.0.2.1&format=cef").await;
    assert!(
        cef.starts_with("CEF:0|Palisade|") && cef.contains(" cs3=\\=night|shift "),
        "{cef}"
    );
    assert_eq!(cef.matches("suser=").count(), 1);
    let ocsf: Value =
        serde_json::from_str(&export(&local, "q=192.0.2.1&format=ocsf").await).unwrap();
    assert!(
        ocsf["type_uid"] == 600_301 && ocsf["actor"]["user"]["email_addr"] == ADA,
        "{ocsf}"
    );
    for format in Format::ALL.map(Format::name) {
        let file = export(&local, &format!("pseudonymise=true&format={format}")).await;
        for personal in ["example.net", "Lovelace", "192.0.2.1", "127.0.0.1", "night"] {
            assert!(
                file.contains("address.block") && !file.contains(personal),
                "{personal}: {file}"
            );
        }
    }
    let hidden = parse_json_lines(&export(&local, "pseudonymise=true").await);
    let record_of = |action: &str| {
        hidden
            .iter()
            .find(|record| record["action"] == action)
            .unwrap()
    };
    assert_eq!(
        record_of("user.add")["targets"][0]["name"],
        record_of("address.block")["actor"]["email"]
    );
}

#[tokio::test]
async fn an_export_resumes_follows_and_breaks_with_its_token() {
    let host = start();
    let ada = client_of_new_user(&host, ADA, "auditor", &[]).await;
    let [first, second] =
        ["192.0.2.1", "192.0.2.2"].map(|source| host.world.attack(source, b"", Evidence::Proven));
    let resumed = ada.clone().with_header("last-event-id", &first.to_string());
    let rest = export(&ada, &format!("q=block&from={second}")).await;
    assert_eq!(
        (rest.lines().count(), &rest),
        (1, &export(&resumed, "q=block&from=1").await)
    );
    let mut body = resumed
        .open(Method::GET, "/api/v1/audit/export?q=block&follow=true", "")
        .await
        .into_body();
    assert_eq!(
        body.frame().await.unwrap().unwrap().into_data().unwrap(),
        rest
    );
    let third = host.world.attack("192.0.2.3", b"", Evidence::Proven);
    let chunk = body.frame().await.unwrap().unwrap().into_data().unwrap();
    assert_eq!(
        serde_json::from_slice::<Value>(&chunk).unwrap()["seq"],
        third.get()
    );
    assert!(
        host.local_client()
            .delete(&format!("/api/v1/users/{ADA}"))
            .await
            .status
            .is_success()
    );
    host.world.attack("192.0.2.4", b"", Evidence::Proven);
    assert!(body.frame().await.unwrap().is_err());
}

#[tokio::test]
async fn retention_hides_older_records_until_it_is_lifted() {
    let host = start();
    let local = host.local_client();
    let set = async |body| {
        local
            .put("/api/v1/audit/retention", &body)
            .await
            .status
            .as_u16()
    };
    host.world.attack("192.0.2.1", b"", Evidence::Proven);
    assert_eq!(
        [set(json!({})).await, set(json!({ "days": 89 })).await],
        [400, 422]
    );
    for (wait, days, records) in [(89, json!(90), 1), (2, json!(90), 0), (0, Value::Null, 1)] {
        host.world.advance(Duration::from_secs(wait * 86_400));
        assert_eq!(set(json!({ "days": days })).await, 200);
        assert_eq!(
            local.get("/api/v1/audit/retention").await.json()["days"],
            days
        );
        assert_eq!(
            audited_actions(&local, "q=192.0.2.1&since=2020-01-01T00:00:00Z")
                .await
                .len(),
            records
        );
        assert_eq!(export(&local, "q=192.0.2.1").await.lines().count(), records);
    }
}

#[tokio::test]
async fn wrong_parameters_are_refused() {
    let host = start();
    for query in [
        "since=sunday",
        "result=ok",
        "per=0",
        "usr=a",
        "format=xml",
        "format=proof&q=a",
        "follow=true&until=3",
    ] {
        for path in ["audit", "audit/export"] {
            assert_eq!(
                host.local_client()
                    .get(&format!("/api/v1/{path}?{query}"))
                    .await
                    .code(),
                "invalid_parameter"
            );
        }
    }
    assert_eq!(
        export(&host.local_client(), &format!("from={}", u64::MAX)).await,
        ""
    );
}

#[tokio::test]
async fn a_long_record_is_split_into_syslog_messages_without_loss() {
    let host = start();
    let items: Value = (1..=64)
        .map(|number| json!({ "network": format!("203.0.113.{number}"), "note": format!("ž{number}") }))
        .collect();
    assert!(
        host.local_client()
            .post("/api/v1/lists/deny", &json!({ "items": items }))
            .await
            .status
            .is_success()
    );
    let found = host
        .world
        .records(Query::oldest_first_from(
            host.world.applied(),
            Filter::default(),
        ))
        .await
        .unwrap();
    let frames = syslog::frames(&found.records[0], LogIndex::new(0), Format::Jsonl, "pbx-a");
    let mut rest = frames.as_str();
    let mut parts = Vec::new();
    while let Some((length, more)) = rest.split_once(' ') {
        let message;
        (message, rest) = more.split_at(length.parse().unwrap());
        assert!(
            message.len() < 8_000
                && message.is_ascii()
                && message.starts_with("<109>1 2026-01-01T00:00:00"),
            "{message}"
        );
        parts.extend(parse_json_lines(
            message
                .split_once(" pbx-a palisade - address.deny - ")
                .unwrap()
                .1,
        ));
    }
    assert!(parts.len() > 1 && Value::from(parts.clone()).to_string().contains("ž64"));
    let cef = syslog::frames(&found.records[0], LogIndex::new(0), Format::Cef, "pbx-a");
    assert!(
        cef.contains(" - \u{feff}CEF:0|")
            && cef.split("<109>").all(|message| message.len() < 4_100),
        "{cef}"
    );
    for (list, count) in [("targets", 64), ("changes", 128)] {
        assert_eq!(
            parts
                .iter()
                .flat_map(|part| part[list].as_array().unwrap())
                .count(),
            count
        );
    }
}

fn start() -> Host {
    let host = Host::start();
    host.world
        .submit_command(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
    host
}

/// A client with the token of a new user.
async fn client_of_new_user(host: &Host, email: &str, role: &str, customers: &[&str]) -> Client {
    let user = json!({ "email": email, "role": role, "partitions": customers, "first_name": "Ada", "last_name": "Lovelace" });
    let added = host.local_client().post("/api/v1/users", &user).await;
    assert!(added.status.is_success(), "{}", added.body);
    let created = host
        .local_client()
        .post(
            &format!("/api/v1/users/{email}/tokens"),
            &json!({ "name": "=night|shift" }),
        )
        .await;
    host.client().with_header(
        "authorization",
        &format!("Bearer {}", created.json()["token"].as_str().unwrap()),
    )
}

async fn audited_actions(client: &Client, query: &str) -> Vec<Value> {
    let page = client.get(&format!("/api/v1/audit?{query}")).await.json();
    page["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|record| record["action"].clone())
        .collect()
}

async fn export(client: &Client, query: &str) -> String {
    let answer = client.get(&format!("/api/v1/audit/export?{query}")).await;
    assert_eq!(answer.status, StatusCode::OK, "{}", answer.body);
    answer.body
}

fn parse_json_lines(file: &str) -> Vec<Value> {
    file.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

impl AuditLog for World {
    fn records(&self, query: Query) -> BoxFuture<'_, Result<Found, PastError>> {
        let hosts = self.views().hosts.clone();
        let Ok(found) = Index::default().find(self, &query, &hosts);
        std::future::ready(Ok(found)).boxed()
    }

    /// Proofs are tested with real hosts.
    fn proof(&self, _: Query) -> Result<ChunkStream, PastError> {
        Err(PastError::Unreadable("this host has no files".to_owned()))
    }
}

impl Log for World {
    type Error = Infallible;

    fn seals(&self) -> &[Seal] {
        &[]
    }

    fn last(&self) -> LogIndex {
        self.applied()
    }

    fn read(&self, span: &Span<'_>) -> Result<Vec<Entry>, Infallible> {
        let before = span.first.get() - 1;
        let last = span.last.get();
        let Tail::Entries { entries, .. } =
            self.events_after(LogIndex::new(before), (last - before) as usize)
        else {
            return Ok(Vec::new());
        };
        Ok(entries
            .into_iter()
            .map(|(index, envelope)| (index, (*envelope).clone()))
            .collect())
    }
}
