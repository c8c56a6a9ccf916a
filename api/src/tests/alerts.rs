//! Who sees which alerts, states of servers and phones. `tests/it/alerts` has real causes; here the
//! test plays the host's polling.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::StatusCode;
use log_format::event::{AlertsEnded, AlertsRaised, Condition, TaskKind};
use log_format::ids::HostId;
use projections::alerts::Tracker;
use projections::common::AlertKind;
use projections::inventory::{AlertTarget, Findings, Report, Task, with_servers};
use projections::model::{CommandBody, ComputeCommand};
use projections::servers::MAX_RESTARTS_WHEN_SILENT;
use serde_json::{Value, json};

use super::compute::{run_due_steps, set_up};
use super::host::{Client, Host};
use super::world::World;
use crate::dto::compute::{CallRecord, Phone, PhoneList, ServerEndings, ServerName, Service};
use crate::ports::{
    CallAnswer, CallQuery, Health, HostHealth, PhoneQuery, Reads, ServerCondition, ServerHealth,
};

/// Fake health reports: each server has one phone with the server's name, `bank1` keeps crashing,
/// and `busy` has two calls.
pub(super) struct FakeHealth(pub(super) Arc<World>);

impl Health for FakeHealth {
    fn own_report(&self) -> Arc<HostHealth> {
        let servers = self
            .0
            .views()
            .compute
            .inventory()
            .server_named("bank1")
            .map(|server| {
                let endings = ServerEndings {
                    count: 2,
                    cause: "exit code 1".to_owned(),
                    at: server.created_at.into(),
                    last_output: vec!["a secret".to_owned()],
                    ..ServerEndings::default()
                };
                let condition = Some(ServerCondition::KeepsEnding);
                let endings = Some(endings);
                (
                    server.id.to_string(),
                    ServerHealth {
                        peers: Vec::new(),
                        log_since: server.condition.1,
                        connection: None,
                        condition,
                        service: Default::default(),
                        endings,
                    },
                )
            });
        let busy = self
            .0
            .views()
            .compute
            .inventory()
            .server_named("busy")
            .map(|server| {
                let service = Service {
                    calls: Some(2),
                    ..Service::default()
                };
                (
                    server.id.to_string(),
                    ServerHealth {
                        peers: Vec::new(),
                        log_since: server.condition.1,
                        connection: None,
                        condition: None,
                        service,
                        endings: None,
                    },
                )
            });
        Arc::new(HostHealth {
            servers: servers.into_iter().chain(busy).collect(),
            ..HostHealth::default()
        })
    }

    fn report(&self, _: HostId) -> BoxFuture<'_, Option<Arc<HostHealth>>> {
        std::future::ready(Some(self.own_report())).boxed()
    }

    fn calls(&self, _: HostId, query: CallQuery) -> BoxFuture<'_, Option<CallAnswer>> {
        let call = |from| CallRecord {
            from,
            at: log_format::time::Timestamp::ZERO.into(),
            state: "completed".into(),
            ..CallRecord::default()
        };
        let calls = query
            .systems
            .into_iter()
            .map(|(system, customer)| (system, call(customer)))
            .collect();
        std::future::ready(Some(CallAnswer {
            calls,
            ..CallAnswer::default()
        }))
        .boxed()
    }

    fn phones(&self, _: HostId, query: PhoneQuery) -> BoxFuture<'_, Option<PhoneList>> {
        let views = self.0.views();
        let items = Vec::from_iter(
            query
                .servers
                .iter()
                .filter_map(|id| views.compute.inventory().server(*id))
                .map(|server| Phone {
                    account: server.profile.name.clone(),
                    until: server.created_at.into(),
                    server: Some(ServerName::new(server.id, &server.profile.name)),
                    ..Phone::default()
                }),
        );
        std::future::ready(Some(PhoneList {
            total: items.len(),
            items,
            complete: true,
            failing: Vec::new(),
        }))
        .boxed()
    }
}

/// A host that checks itself for problems, in a cluster that sends mail.
struct AlertFixture {
    host: Host,
    tracker: Tracker,
}

impl AlertFixture {
    async fn start() -> Self {
        let host = Host::with_customers().await;
        set_up(&host).await;
        super::mail::set_up(&host.local_client()).await;
        let this = host
            .world
            .views()
            .compute
            .inventory()
            .server_named("pbx1")
            .unwrap()
            .place
            .host;
        Self {
            host,
            tracker: Tracker::new(Some(this), Duration::ZERO),
        }
    }

    /// After some seconds, finds these servers silent and records what follows. Returns the number
    /// of mails so far.
    fn advance_and_count_mails(
        &mut self,
        seconds: u64,
        silent: &[&str],
        is_explained: bool,
    ) -> usize {
        let world = &self.host.world;
        let mut findings = Findings::default();
        world.advance(Duration::from_secs(seconds));
        for name in silent {
            let about = AlertTarget::server(
                world
                    .views()
                    .compute
                    .inventory()
                    .server_named(name)
                    .unwrap(),
            );
            findings.add(
                about.alert(
                    AlertKind::ServerSilent,
                    &format!("{name} is silent"),
                    "restart it",
                ),
                is_explained,
            );
        }
        let now = world.now();
        let changes = self
            .tracker
            .changes(&findings, &world.views().mail.alerts, now);
        world.submit_command(CommandBody::mail(AlertsRaised {
            alerts: changes.raised,
            is_silenced: false,
        }));
        world.submit_command(CommandBody::mail(AlertsEnded {
            alerts: changes.ended,
            is_silenced: false,
        }));
        world
            .views()
            .mail
            .outbox
            .queue(projections::mail::Channel::Mail)
            .waiting()
            .len()
    }
}

async fn alerts_of(client: &Client, kind: &str) -> Vec<Value> {
    let all = client.get("/api/v1/alerts?all=true").await.ok();
    all["items"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|alert| alert["kind"] == kind)
        .cloned()
        .collect()
}

#[tokio::test]
async fn troubles_that_begin_together_share_one_mail_and_one_when_they_are_over() {
    let mut fixture = AlertFixture::start().await;
    let both_servers = ["pbx1", "bank1"];
    assert_eq!(
        [
            fixture.advance_and_count_mails(0, &both_servers, false),
            fixture.advance_and_count_mails(600, &both_servers, false)
        ],
        [1, 1]
    );
    assert_eq!(
        [
            fixture.advance_and_count_mails(2, &[], false),
            fixture.advance_and_count_mails(2, &[], false)
        ],
        [2, 2]
    );
    let ended = alerts_of(&fixture.host.local_client(), "server-silent").await;
    assert!(
        ended.len() == 2
            && ended
                .iter()
                .all(|alert| alert["since"].as_str() < alert["ended_at"].as_str())
    );
}

#[tokio::test]
async fn the_host_picks_the_alerts_that_a_page_needs() {
    let mut fixture = AlertFixture::start().await;
    let provider = fixture.host.local_client();
    fixture.advance_and_count_mails(0, &["pbx1", "bank1"], false);
    fixture.advance_and_count_mails(600, &["pbx1"], false);
    for (query, expected) in [
        ("per=5000", &["pbx1"][..]),
        ("ended=true", &["bank1"]),
        ("all=true&vps=bank1,pbx1", &["pbx1", "bank1"]),
        ("all=true&vps=bank1,gone", &["bank1"]),
        ("vps=gone", &[]),
        ("host=1", &[]),
    ] {
        let found = provider
            .get(&format!("/api/v1/alerts?kind=server-silent&{query}"))
            .await
            .ok();
        let names = found["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|alert| alert["subject"]["name"].as_str().unwrap());
        assert_eq!(Vec::from_iter(names), expected, "{query}");
    }
    let refused = provider.get("/api/v1/alerts?kind=silent").await;
    assert!(
        refused.body.contains("'silent' is no kind of alert"),
        "{}",
        refused.body
    );
}

#[tokio::test]
async fn a_trouble_with_a_known_cause_is_mailed_only_if_it_outlasts_that_cause() {
    let mut fixture = AlertFixture::start().await;
    let mails = [(0, true), (3_600, true), (60, false), (60, false)];
    assert_eq!(
        mails.map(|(seconds, is_explained)| fixture.advance_and_count_mails(
            seconds,
            &["pbx1"],
            is_explained
        )),
        [0, 0, 0, 1]
    );
}

#[tokio::test]
async fn an_alert_that_flaps_stays_open_until_it_is_calm() {
    let mut fixture = AlertFixture::start().await;
    for _ in 0..50 {
        fixture.advance_and_count_mails(10, &["pbx1"], false);
        fixture.advance_and_count_mails(10, &[], false);
    }
    assert_eq!(
        [
            fixture.advance_and_count_mails(880, &[], false),
            fixture.advance_and_count_mails(30, &[], false)
        ],
        [9, 10]
    );
}

#[tokio::test]
async fn a_silence_holds_back_mails_and_an_alert_that_outlasts_it_is_mailed() {
    let mut fixture = AlertFixture::start().await;
    let provider = fixture.host.local_client();
    assert_eq!(fixture.advance_and_count_mails(0, &["pbx1"], false), 1);
    let id = alerts_of(&provider, "server-silent").await[0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let path = format!("/api/v1/alerts/{id:.4}/silence");
    let too_long = provider
        .put(&path, &json!({ "seconds": 31 * 86_400 }))
        .await;
    assert!(too_long.body.contains("30 days"), "{}", too_long.body);
    provider.put(&path, &json!({ "seconds": 7_200 })).await.ok();
    assert!(alerts_of(&provider, "server-silent").await[0]["silenced_until"].is_string());
    assert!(
        provider
            .get("/metrics")
            .await
            .body
            .contains(r#"subject="pbx1",silenced="true"} 1"#)
    );
    assert!(
        provider
            .get("/api/v1/audit")
            .await
            .body
            .contains("alert.silence")
    );
    assert_eq!(
        [
            fixture.advance_and_count_mails(60, &[], false),
            fixture.advance_and_count_mails(60, &["pbx1"], false)
        ],
        [1, 1]
    );
    assert_eq!(
        [
            fixture.advance_and_count_mails(7_200, &["pbx1"], false),
            fixture.advance_and_count_mails(2, &["pbx1"], false)
        ],
        [2, 2]
    );
    assert_eq!(
        provider
            .delete("/api/v1/alerts/ffffffff/silence")
            .await
            .status,
        StatusCode::NOT_FOUND
    );
}

#[tokio::test]
async fn a_customer_sees_the_alerts_and_phones_of_his_own_servers_only() {
    let mut fixture = AlertFixture::start().await;
    fixture.advance_and_count_mails(0, &["pbx1", "bank1"], false);
    let host = &fixture.host;
    let pool_gone_alert = {
        let compute = &host.world.views().compute;
        let place = &compute.inventory().server_named("pbx1").unwrap().place;
        let alert = AlertTarget::pool(place.host, &place.pool).alert(
            AlertKind::PoolGone,
            "the pool is gone",
            "mount it",
        );
        log_format::event::Alert {
            reporter: Some(place.host),
            ..with_servers(alert, compute.inventory().servers())
        }
    };
    host.world.submit_command(CommandBody::mail(AlertsRaised {
        alerts: vec![pool_gone_alert],
        is_silenced: false,
    }));
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let viewer = host.user("noc@a.net", "viewer", &["system"]).await;
    for path in ["alerts?all=true", "phones", "phones?q=1"] {
        let [for_customer, for_viewer] = [&customer, &viewer]
            .map(async |client| client.get(&format!("/api/v1/{path}")).await.body);
        let for_customer = for_customer.await;
        let for_viewer = for_viewer.await;
        assert!(
            for_customer.contains("bank1") && !for_customer.contains("pbx1"),
            "{path}: {for_customer}"
        );
        assert!(
            for_viewer.contains("pbx1") && !for_viewer.contains("bank"),
            "{path}: {for_viewer}"
        );
    }
    assert_eq!(customer.get("/api/v1/alerts").await.ok()["total"], 2);
    assert_eq!(
        alerts_of(&customer, "pool-gone").await[0]["remedy"],
        "your provider has to fix this"
    );
    assert_eq!(
        customer.get("/api/v1/vps/pbx1/phones").await.status,
        StatusCode::NOT_FOUND
    );
    assert_eq!(
        customer.get("/api/v1/vps/bank1/phones").await.ok()["items"][0]["account"],
        "bank1"
    );
    for path in ["log?per=200", "outbox"] {
        assert!(
            !viewer
                .get(&format!("/api/v1/{path}"))
                .await
                .body
                .contains("bank"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn calls_require_their_privilege_and_each_reader_is_audited_once() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let auditor = host.user("au@a.net", "auditor", &["bank"]).await;
    host.local_client()
        .patch(
            "/api/v1/calls/settings",
            &json!({ "message_days": 7, "summary_days": 30 }),
        )
        .await
        .ok();
    assert_eq!(
        auditor.get("/api/v1/calls").await.status,
        StatusCode::FORBIDDEN
    );
    for path in [
        "calls?vps=pbx1",
        "calls/trace?vps=pbx1&account=1",
        "calls/quality?vps=pbx1",
        "partitions/system/calls",
    ] {
        assert_eq!(
            customer.get(&format!("/api/v1/{path}")).await.status,
            StatusCode::NOT_FOUND,
            "{path}"
        );
    }
    for path in ["calls", "calls?vps=bank1", "calls/trace?vps=bank1&call=1"] {
        let body = customer.get(&format!("/api/v1/{path}")).await.body;
        assert!(
            body.contains("bank1") && !body.contains("pbx1"),
            "{path}: {body}"
        );
    }
    assert!(
        customer
            .get("/api/v1/calls?until=noon")
            .await
            .body
            .contains("is not a time")
    );
    let records = auditor.get("/api/v1/audit").await.ok()["items"]
        .as_array()
        .unwrap()
        .clone();
    let is_reading = |record: &&Value| {
        record["action"] == "calls.read" && record.to_string().contains("bo@a.net")
    };
    assert_eq!(
        records.iter().filter(is_reading).count(),
        2,
        "one for the lists, and one for the messages"
    );
    let keep = async |days: u16| {
        customer
            .patch(
                "/api/v1/partitions/bank/calls?confirm=true",
                &json!({ "summary_days": days }),
            )
            .await
    };
    assert!(keep(31).await.body.contains("0 to 30 days"));
    assert_eq!(keep(0).await.ok()["message_days"], 0);
    assert_eq!(
        customer.get("/api/v1/calls?vps=bank1").await.ok()["gaps"][0]["code"],
        "off"
    );
}

#[tokio::test]
async fn a_servers_output_and_a_command_as_its_check_require_the_right_to_enter_it() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let role = json!({ "name": "editor", "privileges": ["vps.read", "vps.edit"] });
    host.local_client().post("/api/v1/roles", &role).await.ok();
    let editor = host.user("ed@a.net", "editor", &["bank"]).await;
    let server = editor.get("/api/v1/vps/bank1").await.ok();
    assert_eq!(
        [&server["state"], &server["endings"]["last_output"]],
        [&json!("keeps_ending"), &json!([])]
    );
    assert_eq!(server["service"]["phones"], Value::Null);
    assert_eq!(
        host.local_client().get("/api/v1/vps/bank1").await.ok()["endings"]["last_output"][0],
        "a secret"
    );
    assert!(
        !host
            .local_client()
            .get("/api/v1/vps")
            .await
            .body
            .contains("a secret")
    );
    let check = async |check: &str| {
        editor
            .patch("/api/v1/vps/bank1", &json!({ "check": check }))
            .await
    };
    assert_eq!(check("command:id").await.status, StatusCode::FORBIDDEN);
    assert!(check("sip:x").await.body.contains("sip:5080"));
    check("sip").await.ok();
    assert_eq!(
        editor.get("/api/v1/vps/bank1").await.ok()["check"],
        "sip:5060"
    );
}

#[tokio::test]
async fn a_silent_server_is_restarted_three_times_a_day_at_most() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let report = |report| {
        host.world
            .observe(CommandBody::compute(ComputeCommand::Report(report)))
    };
    let restarts_after = |reports: usize| {
        let server = || {
            host.world
                .views()
                .compute
                .inventory()
                .server_named("pbx1")
                .unwrap()
                .clone()
        };
        let mut restarts = 0;
        for _ in 0..reports {
            report(Report::Condition {
                server: server().id,
                generation: server().generation,
                condition: Condition::Running(None),
            });
            report(Report::Silent {
                server: server().id,
                since: server().condition.1,
            });
            let is_restart = |task: &&Task| task.work == TaskKind::Restart && task.end.is_none();
            restarts += host
                .world
                .views()
                .compute
                .inventory()
                .tasks()
                .filter(is_restart)
                .count();
            run_due_steps(&host);
        }
        restarts
    };
    assert_eq!(restarts_after(1), 0);
    host.local_client()
        .patch(
            "/api/v1/vps/pbx1",
            &json!({ "check": "sip", "restart_when_silent": true }),
        )
        .await
        .ok();
    assert_eq!(restarts_after(10), MAX_RESTARTS_WHEN_SILENT);
    host.world.advance(Duration::from_secs(25 * 3_600));
    assert_eq!(restarts_after(10), MAX_RESTARTS_WHEN_SILENT);
}
