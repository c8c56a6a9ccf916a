//! Batches: the order of their items, their limits, and whose rights they have.

use http::StatusCode;
use log_format::event::{BatchOrdered, Condition, Problem, ProblemCode};
use projections::inventory::Report;
use projections::tasks::MAX_BATCH_SERVERS;
use serde_json::{Value, json};

use super::contract::check_answer;
use super::failover::{A, B, FailoverFixture};
use crate::ports::Reads;

const PATH: &str = "/api/v1/vps-batches";

impl FailoverFixture {
    /// The leader does all that is due, while no host answers anything.
    fn run_leader(&self) {
        let revision = || self.host.world.views().compute.inventory().revision();
        let mut before = None;
        while before.replace(revision()) != Some(revision()) {
            self.report(A, Report::Due);
        }
    }

    fn run_until_done(&self) {
        for _ in 0..8 {
            self.run_leader();
            self.run_due_steps();
        }
    }

    fn report_condition(&self, name: &str, condition: Condition) {
        let server = self
            .host
            .world
            .views()
            .compute
            .inventory()
            .server_named(name)
            .unwrap()
            .clone();
        self.report(
            server.place.host,
            Report::Condition {
                server: server.id,
                generation: server.generation,
                condition,
            },
        );
    }

    async fn start_batch(&self, form: Value) -> Value {
        self.post("vps-batches", form).await
    }

    /// The batch's state, and then each row with the code of its failure.
    async fn progress_summary(&self, batch: &Value) -> String {
        self.run_leader();
        let batch = self
            .get(&format!("vps-batches/{}", batch["id"].as_str().unwrap()))
            .await;
        check_answer("Batch", &batch);
        let line = |row: &Value| {
            let columns = [
                &row["vps"]["name"],
                &row["state"],
                &row["refusal"]["code"],
                &row["problem"]["code"],
            ];
            Vec::from_iter(columns.into_iter().filter_map(Value::as_str)).join(" ")
        };
        let rows = Vec::from_iter(batch["rows"].as_array().unwrap().iter().map(line));
        format!("{}: {}", batch["state"].as_str().unwrap(), rows.join(", "))
    }
}

#[tokio::test]
async fn a_stop_or_a_start_is_done_only_when_the_host_says_so() {
    let fixture = FailoverFixture::start().await;
    let stop = fixture
        .start_batch(json!({ "action": "stop", "vps": ["slow", "bare", "busy", "slow"] }))
        .await;
    assert_eq!([&stop["total"], &stop["waiting"]], [3, 3]);
    assert_eq!(
        fixture.progress_summary(&stop).await,
        "running: slow running, bare running, busy running"
    );
    fixture.report_condition("slow", Condition::Stopped(None));
    fixture.report_condition("bare", Condition::Stopped(None));
    fixture.post("vps/busy/start", json!({})).await;
    assert_eq!(
        fixture.progress_summary(&stop).await,
        "cancelled: busy cancelled, slow done, bare done"
    );

    let start = fixture
        .start_batch(json!({ "action": "start", "vps": ["bank2", "slow", "bare"] }))
        .await;
    fixture.run_leader();
    fixture.report_condition(
        "slow",
        Condition::Failed(Problem::new(ProblemCode::EngineFailed, "no init")),
    );
    assert_eq!(
        fixture.progress_summary(&start).await,
        "running: slow failed engine_failed, bare running, bank2 done"
    );
    fixture.lose_host(1);
    assert_eq!(
        fixture.progress_summary(&start).await,
        "failed: slow failed engine_failed, bare failed host_inactive, bank2 done"
    );
}

#[tokio::test]
async fn a_later_order_overrules_a_turn_that_waits() {
    let fixture = FailoverFixture::start().await;
    fixture.report_condition("off", Condition::Stopped(None));
    let start = fixture
        .start_batch(json!({ "action": "start", "vps": ["off", "bare", "slow", "busy", "bank2"] }))
        .await;
    for name in ["off", "bare"] {
        fixture.post(&format!("vps/{name}/stop"), json!({})).await;
    }
    fixture
        .post("vps/busy/stop", json!({ "when_idle": true }))
        .await;
    fixture
        .start_batch(json!({ "action": "stop", "vps": ["slow"] }))
        .await;
    assert_eq!(
        fixture.progress_summary(&start).await,
        "cancelled: off cancelled, bare cancelled, slow cancelled, busy cancelled, bank2 done"
    );
    assert_eq!(fixture.get("vps").await["counts"]["stopped"], 3);
}

#[tokio::test]
async fn four_servers_move_at_once_and_a_cancelled_batch_leaves_the_rest() {
    let fixture = FailoverFixture::start().await;
    let batch = fixture
        .start_batch(
            json!({ "action": "move", "when_idle": false, "vps": ["busy", "slow", "bare", "off", "bank2"] }),
        )
        .await;
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "running: busy running, slow running, bare running, off running, bank2 waiting"
    );
    fixture
        .post(
            &format!("vps-batches/{}/cancel", batch["id"].as_str().unwrap()),
            json!({}),
        )
        .await;
    fixture.run_until_done();
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "cancelled: bank2 cancelled, busy done, slow done, bare done, off done"
    );
    let host_of = |name| {
        fixture
            .host
            .world
            .views()
            .compute
            .inventory()
            .server_named(name)
            .unwrap()
            .place
            .host
    };
    assert_eq!(["busy", "off", "bank2"].map(host_of), [A, A, B]);
    let again = fixture
        .start_batch(json!({ "action": "move", "to": "pbx-a", "when_idle": false, "vps": ["busy", "bank2"] }))
        .await;
    fixture.run_until_done();
    assert_eq!(
        fixture.progress_summary(&again).await,
        "completed: busy done, bank2 done"
    );
    assert_eq!(["busy", "bank2"].map(host_of), [A, A]);
}

#[tokio::test]
async fn a_move_that_waits_for_a_call_holds_up_no_other() {
    let fixture = FailoverFixture::start().await;
    fixture
        .start_batch(json!({ "action": "move", "vps": ["busy", "slow", "bare", "off", "bank2"] }))
        .await;
    fixture.run_until_done();
    assert_eq!(
        fixture
            .host
            .world
            .views()
            .compute
            .inventory()
            .open_tasks()
            .filter(|task| task.awaits_idle())
            .count(),
        5
    );
}

#[tokio::test]
async fn copies_share_a_run_and_each_server_has_its_own_result() {
    let fixture = FailoverFixture::start().await;
    let runs = || {
        fixture
            .host
            .world
            .views()
            .compute
            .copies()
            .plan("fast")
            .unwrap()
            .runs
            .len()
    };
    let before = runs();
    let batch = fixture
        .start_batch(json!({ "action": "replicate", "vps": ["busy", "bank2", "slow", "bare"] }))
        .await;
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "running: bare failed no_job, busy running, bank2 running, slow running"
    );
    fixture.end_step("slow", Err(Problem::new(ProblemCode::Missing, "no volume")));
    fixture.run_until_done();
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "failed: slow failed missing, bare failed no_job, busy done, bank2 done"
    );
    assert_eq!(runs(), before + 1);

    fixture
        .post("datasets", json!({ "name": "vault", "pool": "second" }))
        .await;
    fixture
        .post(
            "schedules",
            json!({ "name": "nightly", "dataset": "vault", "every_minutes": 1_440 }),
        )
        .await;
    let backup = fixture
        .start_batch(json!({ "action": "backup", "vps": ["busy", "bare"] }))
        .await;
    fixture.run_until_done();
    assert_eq!(
        fixture.progress_summary(&backup).await,
        "completed: busy done, bare done"
    );
    assert_eq!(fixture.get("vps").await["counts"]["no_backup"], 3);
}

#[tokio::test]
async fn a_customer_orders_and_sees_only_what_is_his() {
    let fixture = FailoverFixture::start().await;
    let customer = fixture
        .host
        .user("bo@bank.net", "partition-admin", &["bank"])
        .await;
    let viewer = fixture.host.user("vi@bank.net", "viewer", &[]).await;
    for (client, action, name, status) in [
        (&customer, "stop", "busy", 404),
        (&customer, "move", "bank2", 404),
        (&customer, "backup", "bank2", 404),
        (&viewer, "stop", "bank2", 403),
        (&viewer, "move", "bank2", 403),
        (&viewer, "replicate", "bank2", 403),
    ] {
        assert_eq!(
            client
                .post(PATH, &json!({ "action": action, "vps": ["bank2", name] }))
                .await
                .status,
            status,
            "{action} {name}"
        );
    }
    let stop = json!({ "action": "stop", "vps": ["bank2"] });
    let repeating = customer.clone().with_header("idempotency-key", "once");
    let batch = repeating.post(PATH, &stop).await.ok();
    assert_eq!(repeating.post(PATH, &stop).await.ok()["id"], batch["id"]);
    fixture.run_leader();
    let record = &customer.get("/api/v1/audit").await.ok()["items"][0];
    assert_eq!(
        [&record["action"], &record["actor"]["name"]],
        [&json!("vps.stop"), &batch["by"]]
    );

    let other = format!(
        "{PATH}/{}",
        fixture.start_batch(stop.clone()).await["id"]
            .as_str()
            .unwrap()
    );
    assert_eq!(customer.post(PATH, &stop).await.code(), "list_full");
    assert_eq!(
        [
            &customer.get(PATH).await.ok()["total"],
            &viewer.get(PATH).await.ok()["total"]
        ],
        [1, 2]
    );
    assert_eq!(customer.get(&other).await.status, StatusCode::NOT_FOUND);
    for (client, status) in [(&customer, 404), (&viewer, 403)] {
        assert_eq!(
            client
                .post(&format!("{other}/cancel"), &json!({}))
                .await
                .status,
            status
        );
    }
}

#[tokio::test]
async fn an_update_keeps_its_arguments_out_of_the_log_and_its_output_from_viewers() {
    let fixture = FailoverFixture::start().await;
    let viewer = fixture.host.user("vi@bank.net", "viewer", &[]).await;
    let operator = fixture.host.user("op@bank.net", "operator", &[]).await;
    let form = json!({ "action": "update", "vps": ["bank2"], "command": ["upgrade", "--password=hunter22"] });
    assert_eq!(
        operator.post(PATH, &form).await.status,
        StatusCode::FORBIDDEN
    );
    for (field, value, expected) in [
        ("command", json!([]), "needs a command"),
        ("command", json!(["x".repeat(20_000)]), "16 KiB"),
        ("packages", json!(true), "leave one out"),
        ("at_once", json!(17), "1 to 16"),
        ("action", json!("stop"), "only for an update"),
    ] {
        let mut invalid_form = form.clone();
        invalid_form[field] = value;
        let refusal = fixture
            .host
            .local_client()
            .post(PATH, &invalid_form)
            .await
            .json()
            .to_string();
        assert!(refusal.contains(expected), "{refusal}");
    }
    let batch = fixture.start_batch(form).await;
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "running: bank2 running"
    );
    let path = format!("{PATH}/{}", batch["id"].as_str().unwrap());
    let response = viewer.get(&path).await.ok();
    assert_eq!(
        [&response["program"], &response["rows"][0]["update"]["step"]],
        ["upgrade", "await_idle"]
    );
    let output = format!("{path}/outputs/bank2");
    assert_eq!(
        [
            viewer.get(&output).await.status,
            fixture.host.local_client().get(&output).await.status
        ],
        [403, 404]
    );
    for list in ["log", "audit"] {
        assert!(
            !fixture.get(list).await.to_string().contains("hunter22"),
            "{list}"
        );
    }
}

#[tokio::test]
async fn an_update_of_the_packages_needs_no_command_and_is_named_in_the_audit_log() {
    let fixture = FailoverFixture::start().await;
    let batch = fixture
        .start_batch(json!({ "action": "update", "vps": ["bank2"], "packages": true }))
        .await;
    assert_eq!(batch["program"], "apt-get upgrade");
    assert_eq!(
        fixture.progress_summary(&batch).await,
        "running: bank2 running"
    );
    assert!(
        fixture
            .get("audit")
            .await
            .to_string()
            .contains("apt-get upgrade")
    );
}

#[tokio::test]
async fn a_turn_has_the_rights_of_its_own_time() {
    let fixture = FailoverFixture::start().await;
    let customer = fixture
        .host
        .user("bo@bank.net", "partition-admin", &["bank"])
        .await;
    let stop = json!({ "action": "stop", "vps": ["bank2"] });
    let by_token = fixture
        .host
        .token(&customer, json!({}))
        .await
        .post(PATH, &stop)
        .await
        .ok();
    customer.delete("/api/v1/me/tokens").await.ok();
    assert_eq!(
        fixture.progress_summary(&by_token).await,
        "cancelled: bank2 cancelled"
    );
    let late = customer.post(PATH, &stop).await.ok();
    fixture
        .host
        .local_client()
        .patch("/api/v1/vps/bank2", &json!({ "partition": "shop" }))
        .await
        .ok();
    assert_eq!(
        fixture.progress_summary(&late).await,
        "failed: bank2 failed not_found"
    );
    assert_eq!(fixture.get("vps/bank2").await["wanted"], "running");
    fixture.post("partitions/shop/suspend", json!({})).await;
    let start = fixture
        .start_batch(json!({ "action": "start", "vps": ["bank2"] }))
        .await;
    assert_eq!(
        fixture.progress_summary(&start).await,
        "failed: bank2 failed partition_suspended"
    );
}

#[tokio::test]
async fn wrong_orders_are_refused_and_the_largest_fits_a_request_and_an_event() {
    let fixture = FailoverFixture::start().await;
    let id = fixture.get("vps/busy").await["id"].take();
    for (form, expected) in [
        (
            json!({ "action": "explode", "vps": ["busy"] }),
            "'explode' is not known; use one of start",
        ),
        (json!({ "action": "stop", "vps": [] }), "name 1 to 3000"),
        (
            json!({ "action": "stop", "vps": vec![&id; MAX_BATCH_SERVERS + 1] }),
            "it has 3001 servers",
        ),
        (
            json!({ "action": "stop", "vps": ["busy", "nobody"] }),
            "'nobody'",
        ),
        (
            json!({ "action": "stop", "vps": ["busy"], "to": "pbx-a" }),
            "only for a move",
        ),
        (
            json!({ "action": "backup", "vps": ["busy"], "when_idle": true }),
            "cuts no call",
        ),
    ] {
        let refusal = fixture.refusal_detail("vps-batches", form).await;
        assert!(refusal.contains(expected), "{refusal}");
    }
    fixture
        .start_batch(json!({ "action": "start", "vps": vec![&id; MAX_BATCH_SERVERS] }))
        .await;
    let order = fixture
        .host
        .world
        .views()
        .compute
        .inventory()
        .batches()
        .next()
        .unwrap()
        .order
        .clone();
    log_format::codec::encode(
        &BatchOrdered {
            servers: order.servers.repeat(MAX_BATCH_SERVERS),
            ..order
        }
        .into(),
    )
    .unwrap();
    for _ in 0..70 {
        fixture
            .start_batch(json!({ "action": "start", "vps": ["busy"] }))
            .await;
        fixture.run_leader();
    }
    assert_eq!(fixture.get("vps-batches").await["total"], 64);
}
