//! Failovers, waits for calls and drains: what is shown, and to which user. `tests/it/servers` has
//! real engines; here the test reports for both hosts.

use std::time::Duration;

use http::{Method, StatusCode};
use log_format::event::{
    AlertsEnded, AlertsRaised, Condition, LeaseAbsence, LeasePolicy, Output, Problem, ProblemCode,
    Step,
};
use log_format::ids::HostId;
use projections::alerts::Tracker;
use projections::inventory::Report;
use projections::mail::Channel;
use projections::model::{CommandBody, ComputeCommand};
use serde_json::{Value, json};

use super::compute::{capabilities, output_of};
use super::contract::check_answer;
use super::host::{Client, Host};
use crate::ports::Reads;

pub(super) const A: HostId = HostId::new(1);
pub(super) const B: HostId = HostId::new(2);
const MAX_STEPS: usize = 500;
const UNPLUGGING_POLICY: LeasePolicy = LeasePolicy {
    seconds: 20,
    unplugs: true,
    absence: None,
};

/// On `pbx-b`: `busy` and `bank2` (in `bank`), which fail over to `pbx-a`; `slow`, which a person
/// takes over; `bare`, which has no copy; and `off`, which is switched off.
pub(super) struct FailoverFixture {
    pub(super) host: Host,
    tracker: Tracker,
}

impl FailoverFixture {
    pub(super) async fn start() -> Self {
        let fixture = Self {
            host: Host::with_customers().await,
            tracker: Tracker::new(None, Duration::from_secs(2)),
        };
        for host in [A, B] {
            fixture.report(
                host,
                Report::Capabilities {
                    capabilities: Some(capabilities()),
                    lease_seconds: 20,
                },
            );
            fixture.set_policy(host, UNPLUGGING_POLICY);
        }
        let server = |name: &str, priority: u32| json!({ "name": name, "host": "pbx-b", "priority": priority });
        let job = |name: &str, servers: Value, failover: &str| json!({ "name": name, "to": "pbx-a", "every_minutes": 1_440, "vps": servers, "failover": failover });
        for (path, form) in [
            ("networks", json!({ "name": "LAN", "range": "10.1.0.0/16" })),
            ("vps", server("busy", 9)),
            ("vps", server("slow", 5)),
            ("vps", server("bare", 0)),
            (
                "vps",
                json!({ "name": "off", "host": "pbx-b", "start": false }),
            ),
            (
                "vps",
                json!({ "name": "bank2", "host": "pbx-b", "partition": "bank" }),
            ),
            (
                "schedules",
                job("fast", json!(["busy", "bank2"]), "automatic"),
            ),
            ("schedules", job("daily", json!(["slow"]), "manual")),
            ("schedules/fast/runs", json!({})),
            ("schedules/daily/runs", json!({})),
        ] {
            fixture.post(path, form).await;
            fixture.run_due_steps();
        }
        fixture
    }

    pub(super) fn report(&self, host: HostId, report: Report) {
        self.host
            .world
            .submit_as(host, CommandBody::compute(ComputeCommand::Report(report)));
    }

    fn set_policy(&self, host: HostId, policy: LeasePolicy) {
        let replaced = self
            .host
            .world
            .views()
            .compute
            .inventory()
            .leases_of(host)
            .since;
        self.report(
            host,
            Report::LeasePolicy {
                replaces_since: replaced,
                policy,
            },
        );
    }

    /// The hosts that answer do every step that is due, but end no wait for calls.
    pub(super) fn run_due_steps(&self) {
        for _ in 0..MAX_STEPS {
            let task_count = || self.host.world.views().compute.inventory().tasks().count();
            let before = task_count();
            self.report(A, Report::Due);
            let due = {
                let compute = &self.host.world.views().compute;
                let mut tasks = compute.inventory().open_tasks().filter(|task| {
                    !task.awaits_idle() && compute.inventory().down_since(task.host()).is_none()
                });
                let step = tasks.find_map(|task| Some((task.host(), task.id, task.step()?)));
                let step = step.map(|(host, task, step)| {
                    (
                        host,
                        Report::Step {
                            task,
                            step,
                            failures: 0,
                            result: Ok(output_of(step)),
                        },
                    )
                });
                let mut started = compute.inventory().servers().filter(|server| {
                    server.is_on
                        && !matches!(server.condition.0, Condition::Running(_))
                        && compute.inventory().down_since(server.place.host).is_none()
                });
                let condition = Condition::Running(None);
                let is_quiet = compute.inventory().open_tasks().next().is_none();
                let start = if is_quiet { started.next() } else { None };
                step.or(start.map(|server| {
                    (
                        server.place.host,
                        Report::Condition {
                            server: server.id,
                            generation: server.generation,
                            condition,
                        },
                    )
                }))
            };
            match due {
                Some((host, report)) => self.report(host, report),
                None if task_count() == before => return,
                None => {}
            }
        }
        panic!("the work does not end");
    }

    /// Ends the current step of a server's task.
    pub(super) fn end_step(&self, name: &str, result: Result<Output, Problem>) {
        let (host, task, step) = {
            let compute = &self.host.world.views().compute;
            let task = compute
                .inventory()
                .open_tasks()
                .find(|task| {
                    task.server()
                        == compute
                            .inventory()
                            .server_named(name)
                            .map(|server| server.id)
                })
                .unwrap();
            (task.host(), task.id, task.step().unwrap())
        };
        self.report(
            host,
            Report::Step {
                task,
                step,
                failures: 0,
                result,
            },
        );
    }

    /// `pbx-b` stops answering after `seconds`, and the log records that 15 s later.
    pub(super) fn lose_host(&self, seconds: u64) {
        let world = &self.host.world;
        world.advance(Duration::from_secs(seconds));
        let last_heard = world.now();
        world.advance(Duration::from_secs(15));
        world.submit_command(CommandBody::MarkHostInactive {
            host: B,
            last_heard,
        });
    }

    fn fail_over(&self, name: &str) {
        let id = self
            .host
            .world
            .views()
            .compute
            .inventory()
            .server_named(name)
            .unwrap()
            .id;
        self.report(A, Report::FailOver(id));
    }

    /// The leader finds that the leases have ended, and the takeovers complete.
    fn end_leases(&self) {
        self.run_due_steps();
        let waiting = Vec::from_iter(
            self.host
                .world
                .views()
                .compute
                .inventory()
                .open_tasks()
                .map(|task| task.id),
        );
        for task in waiting {
            self.report(A, Report::Lapsed(task));
        }
        self.run_due_steps();
    }

    /// After some seconds, the leader records the alerts. Returns the number of mails so far.
    pub(super) fn advance_and_count_mails(&mut self, seconds: u64) -> usize {
        let world = &self.host.world;
        world.advance(Duration::from_secs(seconds));
        let cluster = world.cluster();
        let now = world.now();
        let findings = projections::alerts::shared_findings(&world.views(), &cluster, now);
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
            .queue(Channel::Mail)
            .waiting()
            .len()
    }

    pub(super) async fn get(&self, path: &str) -> Value {
        self.host
            .local_client()
            .get(&format!("/api/v1/{path}"))
            .await
            .ok()
    }

    pub(super) async fn post(&self, path: &str, form: Value) -> Value {
        self.host
            .local_client()
            .post(&format!("/api/v1/{path}"), &form)
            .await
            .ok()
    }

    pub(super) async fn refusal_detail(&self, path: &str, form: Value) -> String {
        let answer = self
            .host
            .local_client()
            .post(&format!("/api/v1/{path}"), &form)
            .await;
        assert!(answer.status.is_client_error(), "{path}: {}", answer.body);
        text(&answer.json()["detail"]).to_owned()
    }

    async fn task(&self, started: &Value) -> Value {
        let task = self
            .get(&format!("vps-tasks/{}", text(&started["task"])))
            .await;
        check_answer("VpsTask", &task);
        task
    }

    pub(super) async fn alert(&self, kind: &str) -> Value {
        alert_for(&self.host.local_client(), kind).await
    }
}

async fn alert_for(client: &Client, kind: &str) -> Value {
    let all = client.get("/api/v1/alerts").await.ok();
    all["items"]
        .as_array()
        .unwrap()
        .iter()
        .find(|alert| alert["kind"] == kind)
        .cloned()
        .unwrap_or_default()
}

fn text(value: &Value) -> &str {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is no text"))
}

fn column(rows: &Value, pointer: &str) -> Value {
    rows.as_array()
        .unwrap()
        .iter()
        .map(|row| row.pointer(pointer).unwrap().clone())
        .collect()
}

#[tokio::test]
async fn a_job_keeps_its_failover_settings_until_they_are_changed() {
    let fixture = FailoverFixture::start().await;
    let change = async |form: Value| {
        fixture
            .host
            .local_client()
            .patch("/api/v1/schedules/fast", &form)
            .await
            .ok();
        let job = fixture.get("schedules/fast").await;
        json!([
            job["failover"],
            job["max_age_seconds"],
            job["effective_max_age_seconds"]
        ])
    };
    assert_eq!(
        change(json!({ "max_age_seconds": 600 })).await,
        json!(["automatic", 600, 600])
    );
    assert_eq!(
        change(json!({ "every_minutes": 5 })).await,
        json!(["automatic", 600, 600])
    );
    let forced = json!({ "failover": "forced", "max_age_seconds": null });
    assert_eq!(change(forced).await, json!(["forced", null, 4_200]));
    fixture
        .post("datasets", json!({ "name": "vault", "pool": "second" }))
        .await;
    for (mut form, expected) in [
        (
            json!({ "to": "pbx-a", "failover": "auto" }),
            "manual, automatic, forced",
        ),
        (json!({ "to": "pbx-a", "max_age_seconds": 5 }), "60"),
        (
            json!({ "dataset": "vault", "failover": "manual" }),
            "a backup job takes no server over",
        ),
    ] {
        form["name"] = json!("new");
        form["every_minutes"] = json!(60);
        let refusal = fixture.refusal_detail("schedules", form).await;
        assert!(refusal.contains(expected), "{refusal}");
    }
}

#[tokio::test]
async fn a_customer_may_lower_a_priority_but_not_raise_it() {
    let fixture = FailoverFixture::start().await;
    fixture
        .host
        .local_client()
        .patch("/api/v1/vps/bank2", &json!({ "priority": 7 }))
        .await
        .ok();
    let customer = fixture
        .host
        .user("bo@a.net", "partition-admin", &["bank"])
        .await;
    let set = async |priority: u32| {
        customer
            .patch("/api/v1/vps/bank2", &json!({ "priority": priority }))
            .await
            .status
    };
    assert_eq!(
        [set(8).await, set(3).await],
        [StatusCode::FORBIDDEN, StatusCode::OK]
    );
    assert_eq!(fixture.get("vps/bank2").await["priority"], 3);
}

#[tokio::test]
async fn a_task_that_waits_for_calls_shows_them_and_whether_its_deadline_came_first() {
    let fixture = FailoverFixture::start().await;
    let counted = fixture
        .post(
            "vps/busy/stop",
            json!({ "when_idle": true, "deadline_seconds": 60 }),
        )
        .await;
    let unknown = fixture
        .post("vps/slow/restart", json!({ "when_idle": true }))
        .await;
    fixture.end_step("slow", Ok(Output::Done));
    let [idle, other] = [
        fixture.task(&counted).await["idle"].take(),
        fixture.task(&unknown).await["idle"].take(),
    ];
    assert_eq!([&idle["calls"], &other["calls"]], [&json!(2), &Value::Null]);
    assert!(
        text(&idle["deadline"]).contains("T00:01:00")
            && text(&other["deadline"]).contains("T00:30:00")
    );
    fixture.end_step("slow", Ok(Output::Done));
    fixture.host.world.advance(Duration::from_secs(61));
    fixture.run_due_steps();
    for (started, is_overdue) in [(counted, true), (unknown, false)] {
        let task = fixture.task(&started).await;
        assert_eq!(
            json!([task["state"], task["idle"], task["overdue"]]),
            json!(["completed", null, is_overdue])
        );
    }
    let stopped = fixture
        .host
        .local_client()
        .post("/api/v1/vps/off/stop", &json!({ "when_idle": true }))
        .await;
    assert_eq!(stopped.status, StatusCode::OK);
    let needless = json!({ "when_idle": false, "deadline_seconds": 5 });
    assert!(
        fixture
            .refusal_detail("vps/slow/restart", needless)
            .await
            .contains("when_idle")
    );
    let late = json!({ "to": "pbx-a", "when_idle": true, "deadline_seconds": 90_000 });
    assert!(
        fixture
            .refusal_detail("vps/slow/move", late)
            .await
            .contains("86400")
    );
    let without_body = fixture
        .host
        .local_client()
        .send(Method::POST, "/api/v1/vps/slow/restart", "")
        .await;
    assert_eq!(without_body.status, StatusCode::ACCEPTED);
}

#[tokio::test]
async fn a_restart_and_a_move_of_a_server_that_never_has_a_gap_wait_for_half_an_hour_unless_told_not_to()
 {
    for (path, mut form) in [
        ("vps/busy/restart", json!({})),
        ("vps/busy/move", json!({ "to": "pbx-a" })),
    ] {
        let fixture = FailoverFixture::start().await;
        let waiting = fixture.post(path, form.clone()).await;
        fixture.run_due_steps();
        assert_eq!(fixture.task(&waiting).await["idle"]["calls"], 2, "{path}");
        fixture.host.world.advance(Duration::from_secs(1_801));
        fixture.run_due_steps();
        let task = fixture.task(&waiting).await;
        assert_eq!(
            json!([task["state"], task["overdue"]]),
            json!(["completed", true]),
            "{path}"
        );

        let fixture = FailoverFixture::start().await;
        form["when_idle"] = json!(false);
        let at_once = fixture.post(path, form).await;
        fixture.run_due_steps();
        assert_eq!(fixture.task(&at_once).await["state"], "completed", "{path}");
    }
}

#[tokio::test]
async fn a_whole_host_is_taken_over_by_priority_and_failed_back() {
    let fixture = FailoverFixture::start().await;
    fixture.lose_host(40);
    fixture.fail_over("busy");
    assert!(
        fixture
            .refusal_detail("hosts/pbx-b/takeover", json!({ "to": "pbx-b" }))
            .await
            .contains("another one")
    );
    assert!(
        fixture
            .refusal_detail("hosts/nowhere/takeover", json!({}))
            .await
            .contains("'nowhere' is no host")
    );
    let started = fixture
        .post("hosts/pbx-b/takeover", json!({ "reason": "smoke" }))
        .await;
    check_answer("HostTasksStarted", &started);
    assert_eq!(
        column(&started["tasks"], "/vps/name"),
        json!(["busy", "slow", "bank2"])
    );
    assert_eq!(
        column(&started["tasks"], "/automatic"),
        json!([true, false, false])
    );
    assert_eq!(
        column(&started["skipped"], "/code"),
        json!(["no_recovery_point", "switched_off"])
    );
    let wait = text(&started["tasks"][1]["waits_for"]);
    assert!(
        wait.contains("waits 7 s"),
        "the lease and its margin count from the last renewal: {wait}"
    );
    fixture.end_leases();
    assert!(fixture.get("audit").await.to_string().contains("smoke"));
    let host = fixture.get("hosts/pbx-b/servers").await;
    assert_eq!([&host["here"], &host["moved_away"]], [2, 3]);

    let early = fixture.post("hosts/pbx-b/failback", json!({})).await;
    assert_eq!(
        column(&early["skipped"], "/name"),
        json!(["busy", "slow", "bank2"])
    );
    fixture
        .host
        .world
        .submit_command(CommandBody::MarkHostActive { host: B });
    assert_eq!(
        column(
            &fixture.get("vps/busy").await["recovery"]["copied_to"],
            "/name"
        ),
        json!(["pbx-b"])
    );
    let back = fixture
        .post("hosts/pbx-b/failback", json!({ "when_idle": true }))
        .await;
    assert_eq!(
        column(&back["tasks"], "/to/name"),
        json!(["pbx-b", "pbx-b", "pbx-b"])
    );
    let again = fixture.post("hosts/pbx-b/failback", json!({})).await;
    assert_eq!(
        column(&again["tasks"], "/id"),
        column(&back["tasks"], "/id")
    );
}

#[tokio::test]
async fn a_failback_of_a_host_leaves_out_a_server_that_was_moved_on_purpose() {
    let fixture = FailoverFixture::start().await;
    let at_once = json!({ "to": "pbx-a", "when_idle": false });
    fixture.post("vps/bare/move", at_once).await;
    fixture.run_due_steps();
    fixture.lose_host(60);
    fixture.post("hosts/pbx-b/takeover", json!({})).await;
    fixture.end_leases();
    fixture
        .host
        .world
        .submit_command(CommandBody::MarkHostActive { host: B });

    let back = fixture.post("hosts/pbx-b/failback", json!({})).await;
    assert_eq!(
        column(&back["tasks"], "/vps/name"),
        json!(["busy", "slow", "bank2"])
    );
    assert_eq!(column(&back["skipped"], "/name"), json!(["bare"]));
    assert_eq!(column(&back["skipped"], "/code"), json!(["would_harm"]));

    let confirmed = fixture
        .post("hosts/pbx-b/failback?confirm=true", json!({}))
        .await;
    assert_eq!(confirmed["skipped"], json!([]));
    assert_eq!(confirmed["tasks"].as_array().unwrap().len(), 4);
}

#[tokio::test]
async fn a_token_for_one_customer_neither_sees_nor_moves_the_servers_of_another() {
    let fixture = FailoverFixture::start().await;
    let administrator = fixture.host.user("ad@a.net", "administrator", &[]).await;
    let narrow = fixture
        .host
        .token(&administrator, json!({ "partitions": ["system"] }))
        .await;
    assert_eq!(
        narrow
            .post("/api/v1/hosts/pbx-b/drain", &json!({}))
            .await
            .status,
        StatusCode::FORBIDDEN
    );
    fixture.post("hosts/pbx-b/drain", json!({})).await;
    let host_servers = narrow.get("/api/v1/hosts/pbx-b/servers").await.ok();
    assert!(
        host_servers["here"] == 4 && !host_servers.to_string().contains("bank"),
        "{host_servers}"
    );
    fixture.lose_host(0);
    let started = narrow
        .post("/api/v1/hosts/pbx-b/takeover", &json!({}))
        .await
        .ok();
    assert!(!started.to_string().contains("bank"), "{started}");
    assert_eq!(fixture.get("vps/bank2").await["task"], Value::Null);
}

#[tokio::test]
async fn a_drain_shows_the_calls_that_it_waits_for_and_alerts_if_a_move_fails() {
    let mut fixture = FailoverFixture::start().await;
    assert_eq!(
        fixture
            .post("hosts/pbx-b/drain", json!({ "deadline_seconds": 600 }))
            .await["draining"],
        true
    );
    assert_eq!(
        column(&fixture.get("hosts").await["items"], "/draining"),
        json!([false, true])
    );
    fixture.report(A, Report::Due);
    fixture.end_step(
        "busy",
        Err(Problem::new(ProblemCode::Invalid, "no such bridge")),
    );
    fixture.run_due_steps();
    fixture.advance_and_count_mails(0);
    fixture.advance_and_count_mails(30);
    let stuck = fixture.alert("drain-stuck").await;
    assert!(
        text(&stuck["text"]).contains("busy (its move failed: host pbx-a cannot run busy"),
        "{stuck}"
    );

    fixture.post("hosts/pbx-b/drain", json!({})).await;
    fixture.run_due_steps();
    fixture.end_step("slow", Ok(Output::Done));
    fixture.run_due_steps();
    let host_servers = fixture.get("hosts/pbx-b/servers").await;
    check_answer("HostServers", &host_servers);
    let row = |row: &Value| json!([row["name"], row["state"], row["to"], row["calls"]]);
    assert_eq!(
        row(&host_servers["drain"][0]),
        json!(["busy", "waiting_for_calls", "pbx-a", 2])
    );
    assert_eq!(
        row(&host_servers["drain"][1]),
        json!(["slow", "done", "pbx-a", null])
    );
    assert_eq!(fixture.alert("drain-stuck").await, Value::Null);
    let back = fixture.post("hosts/pbx-b/undrain", json!({})).await;
    let audit = fixture.get("audit").await.to_string();
    assert!(
        audit.contains("host.drain") && audit.contains("host.undrain"),
        "{audit}"
    );
    assert_eq!(
        (&back["draining"], column(&back["drain"], "/name")),
        (&json!(false), json!(["slow"]))
    );
}

#[tokio::test]
async fn one_mail_says_what_becomes_of_each_server_of_a_dead_host() {
    let mut fixture = FailoverFixture::start().await;
    fixture.advance_and_count_mails(0);
    fixture.advance_and_count_mails(60);
    super::mail::set_up(&fixture.host.local_client()).await;
    fixture.post("schedules/fast/runs", json!({})).await;
    fixture.report(A, Report::Due);
    fixture.lose_host(30);
    assert_eq!(fixture.advance_and_count_mails(0), 1);
    let alert = fixture.alert("host-inactive").await;
    let fates = "pbx-b does not answer: busy (recovery point 1 min 29 s old), bank2 (recovery point 1 min 29 s old) \
                 fail over to pbx-a automatically; slow (recovery point 1 min 29 s old) waits for a manual takeover; \
                 bare has no";
    assert!(text(&alert["text"]).starts_with(fates), "{alert}");
    assert!(
        text(&alert["remedy"]).contains("`palisade server takeover --all-of pbx-b`"),
        "{alert}"
    );
    let server = fixture.get("vps/busy").await;
    check_answer("VpsWithUsage", &server);
    assert_eq!(server["failover"]["state"], "waiting");
    let customer = fixture
        .host
        .user("bo@a.net", "partition-admin", &["bank"])
        .await;
    let alert = alert_for(&customer, "host-inactive").await.to_string();
    assert!(
        alert.contains("bank2") && !alert.contains("busy") && !alert.contains("slow"),
        "{alert}"
    );

    let mails = fixture.advance_and_count_mails(2);
    for name in ["busy", "bank2"] {
        fixture.fail_over(name);
    }
    fixture.end_leases();
    assert_eq!(
        [2, 100, 100, 3_600].map(|seconds| fixture.advance_and_count_mails(seconds)),
        [mails; 4]
    );
    let alert = fixture.alert("host-inactive").await;
    assert!(
        text(&alert["text"]).contains(" were taken over by pbx-a; slow"),
        "{alert}"
    );
    assert!(
        text(&alert["remedy"]).contains("`palisade server failback --all-of pbx-b`"),
        "{alert}"
    );
}

#[tokio::test]
async fn a_failover_that_is_held_says_why_in_the_same_mail() {
    let mut fixture = FailoverFixture::start().await;
    fixture
        .host
        .local_client()
        .patch("/api/v1/schedules/fast", &json!({ "max_age_seconds": 60 }))
        .await
        .ok();
    fixture.advance_and_count_mails(0);
    fixture.advance_and_count_mails(60);
    super::mail::set_up(&fixture.host.local_client()).await;
    fixture.lose_host(600);
    assert_eq!(
        [
            fixture.advance_and_count_mails(0),
            fixture.advance_and_count_mails(2)
        ],
        [1, 1]
    );
    let alert = fixture.alert("failover-held").await;
    assert!(
        text(&alert["text"]).contains("busy, bank2 (its recovery point was 10 min"),
        "{alert}"
    );
    assert_eq!(
        fixture.get("vps/busy").await["failover"]["reason"],
        "too_old"
    );

    fixture
        .host
        .local_client()
        .patch(
            "/api/v1/schedules/fast",
            &json!({ "max_age_seconds": null }),
        )
        .await
        .ok();
    for _ in 0..projections::failover::MAX_FAILOVERS_AN_HOUR {
        fixture.fail_over("busy");
        fixture.end_step(
            "busy",
            Err(Problem::new(ProblemCode::Invalid, "no such bridge")),
        );
    }
    let alert = fixture.alert("failover-held").await;
    assert!(
        text(&alert["text"]).contains("the last failover failed: host pbx-a cannot run busy"),
        "{alert}"
    );
    assert_eq!(
        fixture
            .task(&fixture.post("vps/busy/takeover", json!({})).await)
            .await["to"]["name"],
        "pbx-a"
    );
    assert_eq!(fixture.alert("failover-held").await, Value::Null);
}

#[tokio::test]
async fn a_host_that_has_stopped_in_order_shows_its_long_lease_everywhere() {
    let fixture = FailoverFixture::start().await;
    fixture.set_policy(
        B,
        LeasePolicy {
            absence: Some(LeaseAbsence::Stopped(3_600)),
            ..UNPLUGGING_POLICY
        },
    );
    fixture.lose_host(0);
    assert!(
        text(&fixture.get("hosts").await["items"][1]["long_lease_until"]).contains("T01:00:00")
    );
    assert_eq!(
        fixture.get("hosts/pbx-b/servers").await["lease"]["state"],
        "stopped"
    );
    let alert = fixture.alert("host-inactive").await;
    let runs_on = "its servers run on, the replicated ones until 2026-01-01 01:00:00 UTC";
    assert!(
        text(&alert["text"]).contains(runs_on) && alert["servers"] == json!([]),
        "{alert}"
    );
    let task = fixture
        .task(&fixture.post("vps/slow/takeover", json!({})).await)
        .await;
    assert!(
        text(&task["waits_for"]).contains("the takeover waits 59 min 54 s"),
        "{task}"
    );
    fixture.host.world.advance(Duration::from_secs(3_600));
    assert!(text(&fixture.alert("host-inactive").await["text"]).contains("fail over to pbx-a"));
}

#[tokio::test]
async fn the_alert_about_an_engine_service_outlasts_the_failover_of_its_servers() {
    let mut fixture = FailoverFixture::start().await;
    fixture.report(
        B,
        Report::Capabilities {
            capabilities: None,
            lease_seconds: 20,
        },
    );
    fixture.advance_and_count_mails(0);
    fixture.advance_and_count_mails(20);
    let alert = fixture.alert("engines-down").await;
    assert!(
        text(&alert["text"]).contains("so its replicated servers are self-fenced: busy"),
        "{alert}"
    );
    assert!(
        text(&alert["text"]).contains("bare is not self-fenced"),
        "{alert}"
    );
    fixture.fail_over("busy");
    fixture.end_step("busy", Ok(Output::Done));
    let task = fixture.task(&fixture.get("vps/busy").await).await;
    assert_eq!(task["steps"][1], Step::Stop.name());
    assert!(
        text(&task["waits_for"]).contains("the takeover waits up to 22 s"),
        "{task}"
    );
    fixture.end_leases();
    assert!(
        text(&fixture.alert("engines-down").await["text"]).contains("busy was taken over by pbx-a")
    );
}
