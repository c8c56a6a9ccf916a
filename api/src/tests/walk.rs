//! Every writing route that takes a body gets good members beside one bad member, and changes
//! nothing when it refuses them.
//!
//! `walk.json` has a row for each route, and a route without one fails the test:
//!
//! | member | |
//! |---|---|
//! | `good` | a request that changes something; with a `file`, its query |
//! | `path` | the route's path with real names, if it has any in braces |
//! | `file` | the body, if that is no JSON: see `file_named` |
//! | `before` | what the request needs: `[method, path, body]`, or a name in `RouteFixture::arrange` |
//! | `caller` | `user` or `stranger`, in place of the command line |
//! | `if_match` | that header, if the route demands it |
//! | `writes_nothing` | why the good request leaves no event |
//! | `refused` | the code of the good request's refusal, if it cannot succeed here |
//!
//! A text such as `<</items/0/id>>` stands for that part of the last answer in `before`.

use std::time::Duration;

use api_types::routes::PREFIX;
use engine_protocol::{ImportResult, Manifest};
use http::{Method, StatusCode};
use log_format::event::{AlertsRaised, BridgeState, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};
use projections::access::totp_step;
use projections::inventory::Report;
use projections::model::{CommandBody, ComputeCommand, RemoteReport};
use projections::servers::FoundRecoveryPoint;
use serde_json::{Map, Value, json};

use super::failover::{A, B, FailoverFixture};
use super::host::{Answer, Client};
use super::remotes::{SECRET_HASH, archive, manifest_of};
use super::whole::changes_since;
use super::world::START;
use crate::auth::totp;
use crate::ports::Reads;

const JSON: &str = "application/json";
const BYTES: &str = "application/octet-stream";

/// Reads a file of this package when the test runs, so that a new row needs no build.
#[expect(
    clippy::disallowed_methods,
    reason = "reads the document and the requests"
)]
fn read_json(path: &str) -> Value {
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

#[tokio::test]
async fn no_route_changes_anything_when_one_member_is_refused() {
    let document = read_json("golden/openapi.json");
    let mut rows = read_json("src/tests/walk.json");
    let rows = rows.as_object_mut().unwrap();
    let mut faults = Vec::new();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let Some(content) = operation["requestBody"]["content"].as_object() else {
                continue;
            };
            let method = method.to_uppercase();
            let name = format!("{method} {path}");
            let Some(row) = rows.remove(&name) else {
                faults.push(format!("{name}: walk.json has no row for it"));
                continue;
            };
            let (media_type, schema) = match row.get("file") {
                Some(_) if content.contains_key(BYTES) => {
                    (BYTES, query_schema(&document, operation))
                }
                Some(_) => ("text/plain", query_schema(&document, operation)),
                None => (JSON, content[JSON]["schema"].clone()),
            };
            let route = Route {
                method: &method,
                path,
                media_type,
                row: &row,
            };
            faults.extend(
                route
                    .walk(&document, &schema)
                    .await
                    .err()
                    .map(|fault| format!("{name}: {fault}")),
            );
        }
    }
    faults.extend(
        rows.keys()
            .map(|name| format!("{name}: there is no such route")),
    );
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

struct Route<'a> {
    method: &'a str,
    path: &'a str,
    media_type: &'a str,
    row: &'a Value,
}

impl Route<'_> {
    async fn walk(&self, document: &Value, schema: &Value) -> Result<(), String> {
        let mut fixture = RouteFixture::of(self.row).await?;
        let mut refusals = 0;
        for members in invalid_variants(document, schema, &self.row["good"]) {
            let before = fixture.site.host.world.applied();
            let answer = self.send(&fixture, &members).await;
            let changes = changes_since(&fixture.site.host, before);
            if answer.status.is_success() {
                // The variant was valid, like any text as a note, and has changed the state. Start
                // again.
                fixture = RouteFixture::of(self.row).await?;
            } else if changes.is_empty() {
                refusals += 1;
            } else {
                return Err(format!(
                    "{members} has written {changes:?}, and was refused: {}",
                    answer.body
                ));
            }
        }
        if refusals == 0 {
            return Err("it refuses nothing".to_owned());
        }
        self.check_good_request(&fixture).await
    }

    async fn check_good_request(&self, fixture: &RouteFixture) -> Result<(), String> {
        let before = fixture.site.host.world.applied();
        let answer = self.send(fixture, &self.row["good"]).await;
        let is_as_expected = match self.row["refused"].as_str() {
            // These two are the answers to a mistake in the body.
            Some(_)
                if [StatusCode::BAD_REQUEST, StatusCode::UNPROCESSABLE_ENTITY]
                    .contains(&answer.status) =>
            {
                false
            }
            Some(code) => !answer.status.is_success() && answer.code() == code,
            None => {
                let is_unchanged = changes_since(&fixture.site.host, before).is_empty();
                answer.status.is_success()
                    && is_unchanged == self.row.get("writes_nothing").is_some()
            }
        };
        is_as_expected
            .then_some(())
            .ok_or_else(|| format!("the good request got {} {}", answer.status, answer.body))
    }

    async fn send(&self, fixture: &RouteFixture, members: &Value) -> Answer {
        let path = self.row["path"].as_str().unwrap_or(self.path);
        let mut client = fixture
            .caller
            .clone()
            .with_header("content-type", self.media_type);
        if let Some(tag) = self.row["if_match"].as_str() {
            client = client.with_header("if-match", tag);
        }
        match self.row["file"].as_str() {
            Some(name) => {
                let path = format!("{path}?{}", query_text(members));
                fixture
                    .send(&client, self.method, &path, fixture.file_named(name))
                    .await
            }
            None => {
                fixture
                    .send(
                        &client,
                        self.method,
                        path,
                        fixture.fill_placeholders(&members.to_string()).into_bytes(),
                    )
                    .await
            }
        }
    }
}

/// The two hosts of [`FailoverFixture`], with what one row needs.
struct RouteFixture {
    site: FailoverFixture,
    caller: Client,
    last_answer: Value,
}

impl RouteFixture {
    async fn of(row: &Value) -> Result<Self, String> {
        let site = FailoverFixture::start().await;
        let caller = match row["caller"].as_str() {
            Some("user") => site.host.user("ana@a.net", "administrator", &[]).await,
            _ => site.host.local_client(),
        };
        let mut fixture = Self {
            site,
            caller,
            last_answer: Value::Null,
        };
        for step in row["before"].as_array().into_iter().flatten() {
            match step.as_str() {
                Some(name) => fixture.arrange(name).await,
                None => fixture.request(step).await?,
            }
        }
        if row["caller"] == "stranger" {
            fixture.caller = fixture.site.host.client();
        }
        Ok(fixture)
    }

    async fn request(&mut self, step: &Value) -> Result<(), String> {
        let (media_type, body) = match &step[2] {
            Value::Null => (JSON, Vec::new()),
            Value::String(name) => (BYTES, self.file_named(name)),
            form @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
                (JSON, self.fill_placeholders(&form.to_string()).into_bytes())
            }
        };
        let client = self.caller.clone().with_header("content-type", media_type);
        let answer = self
            .send(
                &client,
                step[0].as_str().unwrap(),
                step[1].as_str().unwrap(),
                body,
            )
            .await;
        if !answer.status.is_success() {
            return Err(format!("{step} got {}", answer.body));
        }
        self.last_answer = serde_json::from_str(&answer.body).unwrap_or_default();
        self.site.run_due_steps();
        Ok(())
    }

    /// Sets up a state that no request can produce.
    async fn arrange(&mut self, name: &str) {
        let world = &self.site.host.world;
        match name {
            "pbx-b is lost" => self.site.lose_host(60),
            "alerts are raised" => {
                let findings = projections::alerts::shared_findings(
                    &world.views(),
                    &Reads::cluster(&**world),
                    world.now(),
                );
                world.submit_as(
                    A,
                    CommandBody::mail(AlertsRaised {
                        alerts: findings.found,
                        is_silenced: false,
                    }),
                );
            }
            "a licence is issued" => {
                self.last_answer =
                    json!({ "file": super::license::signed_license_file("D14D7D0E", START) })
            }
            "an app shows a code" => {
                let offer = self.caller.post("/api/v1/me/totp", &json!({})).await.ok();
                let seed = totp::read_seed(offer["secret"].as_str().unwrap()).unwrap();
                world.advance(Duration::from_secs(30));
                let code = totp::code(&seed, totp_step(world.now())).unwrap();
                self.last_answer = json!({ "secret": offer["secret"], "code": code });
            }
            "the hosts make the bridge of inner" => {
                let network = world
                    .views()
                    .compute
                    .networks()
                    .network("inner")
                    .unwrap()
                    .clone();
                for host in [A, B] {
                    self.site.report(
                        host,
                        Report::Bridges(vec![(network.clone(), BridgeState::Own)]),
                    );
                }
            }
            "main sends a server" => self.receive_server(),
            "offsite takes bare over" => {
                let taken_over = Ok(vec![
                    world
                        .views()
                        .compute
                        .inventory()
                        .server_named("bare")
                        .unwrap()
                        .id,
                ]);
                self.submit_remote_report(RemoteReport::SiteAnswered {
                    site: "offsite".to_owned(),
                    reported: Vec::new(),
                    taken_over,
                });
            }
            other => panic!("nothing arranges that {other}"),
        }
    }

    /// The source `main` accepts its invitation, and sends a twin of `bare`.
    fn receive_server(&self) {
        let site = || "main".to_owned();
        let world = &self.site.host.world;
        self.submit_remote_report(RemoteReport::Paired {
            site: site(),
            secret_hash: SECRET_HASH,
            pin: [8; 32],
        });
        let spec = world
            .views()
            .compute
            .inventory()
            .server_named("bare")
            .unwrap()
            .profile
            .clone();
        let copy = Box::new(FoundRecoveryPoint {
            server: ServerId::new([0xcd; 16]),
            point: RecoveryPointId::new([0xef; 16]),
            taken_at: world.now(),
            label: None,
            spec,
            bytes: Some(1 << 20),
        });
        self.submit_remote_report(RemoteReport::Offered {
            site: site(),
            copy: copy.clone(),
            store: StoreKind::Btrfs,
            keep: 2,
        });
        self.submit_remote_report(RemoteReport::Received {
            site: site(),
            copy,
            answers_sip: false,
            keep: 2,
        });
    }

    fn submit_remote_report(&self, report: RemoteReport) {
        self.site.host.world.submit_as(
            A,
            CommandBody::compute(ComputeCommand::RemoteReport(report)),
        );
    }

    /// The content of a named test file. An unknown name is used as the content itself.
    fn file_named(&self, name: &str) -> Vec<u8> {
        match name {
            "export" => archive(Manifest::FILE, &manifest_of(&self.site.host, "bare")),
            // The import of a root itself would wait for the hosts before it answers.
            "export of a server that has moved in" => {
                let mut manifest = manifest_of(&self.site.host, "bare");
                manifest["origin"] = json!(ImportResult::ORIGIN);
                archive(Manifest::FILE, &manifest)
            }
            "root" => archive("etc/hosts", &json!({})),
            text => text.into(),
        }
    }

    /// Replaces each `<<POINTER>>`. For a link, only its secret is inserted.
    fn fill_placeholders(&self, text: &str) -> String {
        let Some((start, rest)) = text.split_once("<<") else {
            return text.to_owned();
        };
        let (pointer, end) = rest.split_once(">>").unwrap();
        let found = self
            .last_answer
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or(pointer);
        let quoted = json!(found.trim_start_matches("/set-password#")).to_string();
        format!(
            "{start}{}{}",
            quoted.trim_matches('"'),
            self.fill_placeholders(end)
        )
    }

    async fn send(&self, client: &Client, method: &str, path: &str, body: Vec<u8>) -> Answer {
        client
            .send(
                method.parse::<Method>().unwrap(),
                &format!("{PREFIX}{}", self.fill_placeholders(path)),
                body,
            )
            .await
    }
}

/// Variants of the good value with one mistake each, for every member of the schema. A mistake has
/// the right type where possible, so that a rule refuses it and not the parser.
fn invalid_variants(document: &Value, schema: &Value, good: &Value) -> Vec<Value> {
    let schema = resolve_schema(document, schema);
    if let Some(members) = schema["properties"].as_object() {
        let with = |name: &str, bad: Value| {
            let mut object = good.as_object().cloned().unwrap_or_default();
            object.insert(name.to_owned(), bad);
            Value::Object(object)
        };
        let mut variants = vec![with("no_such_member", json!(1))];
        for (name, member) in members {
            variants.extend(
                invalid_variants(document, member, &good[name])
                    .into_iter()
                    .map(|bad| with(name, bad)),
            );
        }
        return variants;
    }
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("integer" | "number") => vec![json!(60_000), json!(4_000_000_000_u64)],
        Some("array") => {
            let items = good.as_array().cloned().unwrap_or_default();
            let after_the_good = |bad| Value::Array([items.clone(), vec![bad]].concat());
            invalid_variants(document, &schema["items"], &good[0])
                .into_iter()
                .map(after_the_good)
                .collect()
        }
        _ => vec![json!("no such\u{1}thing!")],
    }
}

fn resolve_schema<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    if let Some(reference) = schema["$ref"].as_str() {
        return resolve_schema(
            document,
            document.pointer(reference.trim_start_matches('#')).unwrap(),
        );
    }
    let choices = schema
        .get("anyOf")
        .or(schema.get("oneOf"))
        .and_then(Value::as_array);
    let chosen = choices
        .into_iter()
        .flatten()
        .find(|choice| choice["type"] != "null");
    chosen.map_or(schema, |choice| resolve_schema(document, choice))
}

/// The parameters in an operation's query, as the schema of an object.
fn query_schema(document: &Value, operation: &Value) -> Value {
    let all = operation["parameters"]
        .as_array()
        .unwrap()
        .iter()
        .map(|parameter| resolve_schema(document, parameter));
    let in_query = all.filter(|parameter| parameter["in"] == "query");
    let member = |parameter: &Value| {
        (
            parameter["name"].as_str().unwrap().to_owned(),
            parameter["schema"].clone(),
        )
    };
    json!({ "properties": Map::from_iter(in_query.map(member)) })
}

fn query_text(members: &Value) -> String {
    let pairs = members.as_object().unwrap().iter().map(|(name, value)| {
        let text = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        format!(
            "{name}={}",
            String::from_iter(text.bytes().map(|byte| format!("%{byte:02x}")))
        )
    });
    Vec::from_iter(pairs).join("&")
}
