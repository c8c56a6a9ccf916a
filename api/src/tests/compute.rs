//! Servers: what tenants see of them, and what the answers hold. `tests/it/servers` has
//! real engines; here the test reports for the host.

use std::net::IpAddr;

use engine_protocol::session::{Frame, SessionRequest};
use engine_protocol::{ArchiveSession, PortVisit, PortVisits, Process, Progress, Space, Usage};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::StatusCode;
use log_format::event::Problem;
use log_format::event::*;
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};
use projections::inventory::Report;
use projections::model::{CommandBody, ComputeCommand};
use serde_json::json;
use tokio::sync::mpsc;

use super::host::Host;
use crate::dto::compute::{ServerWithUsage, transfer_rate};
use crate::ports::{Engines, GuestSession, Reads};

const SLOW_RATE: Rate = Rate {
    bytes: 16_000_000,
    millis: 6_720,
    busy_millis: 6_700,
    limiter: Limiter::Link,
};

/// Hosts whose metrics never change.
pub(super) struct FixedMetrics;

impl Engines for FixedMetrics {
    /// A guest that sends back its input. Its files and its output are the word `data`.
    #[expect(
        clippy::disallowed_methods,
        reason = "the guest runs beside its caller"
    )]
    fn open_session(
        &self,
        _: HostId,
        request: SessionRequest,
        _: bool,
    ) -> BoxFuture<'_, Result<GuestSession, Problem>> {
        let (input, mut inputs) = mpsc::channel(1);
        let (outputs, output) = mpsc::channel(4);
        tokio::spawn(async move {
            if matches!(
                request,
                SessionRequest::Exec(..)
                    | SessionRequest::Upload(_)
                    | SessionRequest::Archive(
                        ArchiveSession::Import(..)
                            | ArchiveSession::ImportWithin(..)
                            | ArchiveSession::MoveIn(..)
                            | ArchiveSession::Pass { .. }
                    )
            ) {
                while let Some(frame @ Frame::Data(_)) = inputs.recv().await {
                    if matches!(request, SessionRequest::Exec(..)) {
                        outputs.send(frame).await?;
                    }
                }
            } else {
                outputs.send(Frame::Data(b"data".to_vec())).await?;
            }
            outputs.send(Frame::Exit(0)).await
        });
        async { Ok(GuestSession { input, output }) }.boxed()
    }

    fn progress(&self, _: HostId) -> BoxFuture<'_, Vec<(TaskId, Progress)>> {
        async { Vec::new() }.boxed()
    }

    fn space(&self, _: HostId) -> BoxFuture<'_, Vec<Space>> {
        async {
            vec![Space {
                pool: "btrfs".to_owned(),
                total_bytes: 8 << 30,
                free_bytes: 7 << 30,
            }]
        }
        .boxed()
    }

    fn usage(&self, _: HostId, _: ServerId) -> BoxFuture<'_, Option<Usage>> {
        let process = Process {
            id: 1,
            name: "\u{1b}[2Jinit".to_owned(),
            cpu_permille: 15,
            memory_bytes: 1 << 20,
        };
        let usage = Usage {
            referenced_bytes: Some(40_000_000_000),
            processes: vec![process],
            ..Usage::default()
        };
        async { Some(usage) }.boxed()
    }

    fn port_visits(&self, _: HostId, _: ServerId) -> BoxFuture<'_, Option<PortVisits>> {
        let visit = |port, from: [u8; 4], is_refused, seconds_ago| PortVisit {
            port,
            is_udp: false,
            from: from.into(),
            is_refused,
            seconds_ago,
        };
        let visits = vec![
            visit(22, [198, 51, 100, 7], false, 60),
            visit(443, [203, 0, 113, 9], false, 120),
            visit(3_306, [203, 0, 113, 66], true, 5),
        ];
        async {
            Some(PortVisits {
                visits,
                watched_seconds: 3_600,
                ..PortVisits::default()
            })
        }
        .boxed()
    }

    fn test_call(&self, _: HostId, _: ServerId) -> BoxFuture<'_, Result<TestCall, Problem>> {
        let audio = TestCall {
            sent: 100,
            received: 98,
            echoed: 98,
            mos: Some(421),
            ..TestCall::default()
        };
        async move {
            Ok(TestCall {
                setup_millis: Some(12),
                ..audio
            })
        }
        .boxed()
    }

    fn refresh(&self, _: HostId) -> BoxFuture<'_, ()> {
        async {}.boxed()
    }

    fn report_bridges(&self, _: HostId) -> BoxFuture<'_, ()> {
        async {}.boxed()
    }

    /// In the network `BUSY`, the addresses up to 10.9.0.30 are in use. No other network can be
    /// probed.
    fn find_foreign_machines(
        &self,
        _: HostId,
        network: String,
        mut addresses: Vec<IpAddr>,
    ) -> BoxFuture<'_, Option<Vec<(IpAddr, Mac)>>> {
        addresses.retain(|address| *address <= IpAddr::from([10, 9, 0, 30]));
        let found = Vec::from_iter(
            addresses
                .into_iter()
                .map(|address| (address, Mac([2, 9, 9, 9, 9, 9]))),
        );
        async move { (network == "BUSY").then_some(found) }.boxed()
    }

    fn measure(&self, _: HostId, _: HostId) -> BoxFuture<'_, Result<Rate, String>> {
        async {
            Ok(Rate {
                bytes: 25_000_000,
                millis: 8_000,
                busy_millis: 8_000,
                ..SLOW_RATE
            })
        }
        .boxed()
    }
}

pub(super) fn submit_report(host: &Host, report: Report) {
    host.world
        .submit_command(CommandBody::compute(ComputeCommand::Report(report)));
}

/// Does every step that is due.
pub(super) fn run_due_steps(host: &Host) {
    loop {
        submit_report(host, Report::Due);
        let due = host
            .world
            .views()
            .compute
            .inventory()
            .open_tasks()
            .find_map(|task| Some((task.id, task.step()?)));
        let Some((task, step)) = due else { return };
        submit_report(
            host,
            Report::Step {
                task,
                step,
                failures: 0,
                result: Ok(output_of(step)),
            },
        );
    }
}

pub(super) fn output_of(step: Step) -> Output {
    if matches!(
        step,
        Step::Send | Step::SecondSend | Step::LastSend | Step::SendToSite
    ) {
        let base = (step != Step::Send).then_some(RecoveryPointId::new([1; 16]));
        Output::Sent(Transfer {
            base,
            fallback: None,
            resumed_from: 0,
            rate: SLOW_RATE,
        })
    } else if step == Step::Unpack {
        Output::Unpacked(1 << 20)
    } else {
        Output::Done
    }
}

/// A host with containers and two pools.
pub(super) fn capabilities() -> HostCapabilities {
    let [name, about, location] = ["busybox", "A shell.", "/srv/pool"].map(str::to_owned);
    let pool = |name: &str| Pool {
        name: name.to_owned(),
        kind: StoreKind::Btrfs,
        location: location.clone(),
        missing_prerequisite: None,
    };
    HostCapabilities {
        engines: vec![(EngineKind::Lxc, None)],
        stores: vec![(StoreKind::Btrfs, None)],
        virtualization: Virtualization::CpuFlagMissing,
        templates: [name, "asterisk".to_owned()]
            .map(|name| Template {
                name,
                engine: EngineKind::Lxc,
                about: about.clone(),
                missing_prerequisite: None,
            })
            .into(),
        pools: ["btrfs", "second"].map(pool).into(),
    }
}

/// `pbx1` in `system` and `bank1` in `bank`, each with a backup.
pub(super) async fn set_up(host: &Host) {
    submit_report(
        host,
        Report::Capabilities {
            capabilities: Some(capabilities()),
            lease_seconds: 20,
        },
    );
    for (path, form) in [
        ("networks", json!({ "name": "LAN", "range": "10.1.0.0/16" })),
        ("vps", json!({ "name": "pbx1", "mac": "02:00:00:00:00:07" })),
        ("vps", json!({ "name": "bank1", "partition": "bank" })),
        ("datasets", json!({ "name": "vault", "pool": "second" })),
        (
            "schedules",
            json!({ "name": "nightly", "dataset": "vault", "every_minutes": 240, "at": "03:15" }),
        ),
        (
            "schedules",
            json!({ "name": "other", "dataset": "vault", "every_minutes": 1_440, "at": "03:15" }),
        ),
        ("schedules/nightly/runs", json!({})),
    ] {
        host.local_client()
            .post(&format!("/api/v1/{path}"), &form)
            .await
            .ok();
        run_due_steps(host);
    }
}

#[tokio::test]
async fn limits_quotas_and_what_a_filter_drops_are_set_and_shown() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let provider = host.local_client();
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let limits = json!({ "disk_bytes": 1_u64 << 36, "swap_bytes": 0, "allowed_addresses": ["10.1.9.0/24", "10.1.0.77"] });
    provider.patch("/api/v1/vps/bank1", &limits).await.ok();
    let invalid = provider
        .patch(
            "/api/v1/vps/bank1",
            &json!({ "allowed_addresses": ["floating"] }),
        )
        .await;
    assert!(
        invalid.json()["detail"]
            .as_str()
            .unwrap()
            .contains("such as 192.0.2.50")
    );
    let id = ServerId::parse(
        provider.get("/api/v1/vps/bank1").await.ok()["id"]
            .as_str()
            .unwrap(),
    )
    .unwrap();
    submit_report(
        &host,
        Report::Filtered(vec![(id, vec![Filtered::Address([10, 1, 0, 78].into())])]),
    );
    let response = tenant.get("/api/v1/vps/bank1").await.ok();
    assert_eq!(
        [&response["processes"], &response["swap_bytes"]],
        [4_096, 0]
    );
    assert_eq!(
        response["allowed_addresses"],
        json!(["10.1.0.77", "10.1.9.0/24"])
    );
    assert_eq!(
        response["filtered"][0]["remedy"],
        "palisade server set bank1 --allow-address 10.1.0.78"
    );

    provider
        .patch(
            "/api/v1/partitions/bank",
            &json!({ "servers": 1, "cpus": 1.5 }),
        )
        .await
        .ok();
    provider
        .patch("/api/v1/partitions/bank", &json!({ "cpus": null }))
        .await
        .ok();
    let response = tenant.get("/api/v1/partitions/bank").await.ok();
    assert_eq!(
        [
            &response["quota"]["servers"],
            &response["used"]["disk_bytes"]
        ],
        [1, 1_u64 << 36]
    );
    assert_eq!(response["set"], json!(["servers"]));
    let refused = tenant
        .post("/api/v1/vps/bank1/clone", &json!({ "name": "bank2" }))
        .await;
    assert_eq!(
        (refused.status, refused.code().as_str()),
        (StatusCode::CONFLICT, "quota_exceeded")
    );
}

#[tokio::test]
async fn a_tenant_sees_and_changes_only_the_servers_of_its_customer() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    for (list, name) in [
        ("vps", "/name"),
        ("vps-tasks", "/vps/name"),
        ("backups", "/vps/name"),
    ] {
        let rows = tenant.get(&format!("/api/v1/{list}")).await.ok()["items"]
            .as_array()
            .unwrap()
            .clone();
        assert!(
            !rows.is_empty() && rows.iter().all(|row| row.pointer(name).unwrap() == "bank1"),
            "{list}"
        );
    }
    let backup = host
        .local_client()
        .get("/api/v1/backups?vps=pbx1")
        .await
        .ok()["items"][0]["id"]
        .clone();
    for path in [
        "vps/pbx1/stop".to_owned(),
        format!("points/{}/restore", backup.as_str().unwrap()),
    ] {
        assert_eq!(
            tenant
                .post(&format!("/api/v1/{path}"), &json!({}))
                .await
                .status,
            StatusCode::NOT_FOUND
        );
    }
    let taken = tenant
        .put(
            "/api/v1/vps/bank1/mac",
            &json!({ "mac": "02:00:00:00:00:07" }),
        )
        .await;
    assert!(taken.code() == "forbidden" && !taken.json().to_string().contains("pbx1"));
    let image = json!({ "name": "bank2", "image": "/root", "root_password": "a long password" });
    assert_eq!(
        tenant.post("/api/v1/vps", &image).await.status,
        StatusCode::NOT_FOUND
    );
    assert_eq!(
        tenant
            .post("/api/v1/vps/bank1/clone", &json!({ "name": "bank2" }))
            .await
            .status,
        StatusCode::ACCEPTED
    );
}

#[tokio::test]
async fn a_server_shows_its_limit_and_all_nics_and_the_old_members_mean_the_first() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host.world
        .submit_command(CommandBody::RaiseLevel(log_format::event::LevelRaised {
            level: log_format::event::LEVEL,
        }));
    let local = host.local_client();
    let path = "/api/v1/vps/pbx1";
    local
        .post(
            "/api/v1/networks",
            &json!({ "name": "WAN", "range": "2001:db8::/64" }),
        )
        .await
        .ok();
    local.patch(path, &json!({ "cpus": 1.5 })).await.ok();
    local
        .post(
            &format!("{path}/addresses"),
            &json!({ "network": "wan", "mac": "02:00:00:00:00:08" }),
        )
        .await
        .ok();
    local
        .post(&format!("{path}/addresses"), &json!({}))
        .await
        .ok();
    local
        .put(
            &format!("{path}/addresses/2001:db8::2"),
            &json!({ "address": "2001:db8::9" }),
        )
        .await
        .ok();
    let server = local.get(path).await.ok();
    assert_eq!(
        json!([
            server["cpus"],
            server["network"],
            server["address"],
            server["mac"]
        ]),
        json!([1.5, "LAN", "10.1.0.2", "02:00:00:00:00:07"])
    );
    let addresses = json!([{ "network": "WAN", "address": "2001:db8::9" }]);
    assert_eq!(
        server["nics"][1],
        json!({ "name": "eth1", "mac": "02:00:00:00:00:08", "bridge": "pal-wan", "addresses": addresses })
    );
    local
        .post("/api/v1/schedules/nightly/runs", &json!({}))
        .await
        .ok();
    run_due_steps(&host);
    let tasks = local.get("/api/v1/vps-tasks?vps=pbx1").await.ok();
    assert_eq!(
        tasks["items"][0]["addresses"],
        json!(["10.1.0.2", "10.1.0.4", "2001:db8::9"])
    );

    for invalid_cpus in [-1.0, 0.001, 1e300] {
        let refused = local.patch(path, &json!({ "cpus": invalid_cpus })).await;
        assert!(
            refused.json().to_string().contains("such as 2 or 1.5"),
            "{invalid_cpus}"
        );
    }
    local.patch(path, &json!({ "cpus": 0 })).await.ok();
    local
        .delete(&format!("{path}/addresses/2001%3Adb8%3A%3A9"))
        .await
        .ok();
    let server = local.get(path).await.ok();
    assert_eq!(
        (
            server["cpus"].as_f64(),
            server["nics"].as_array().unwrap().len()
        ),
        (None, 1)
    );
}

#[tokio::test]
async fn a_run_under_25_mbps_has_the_warning_and_its_cause() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let job = host
        .local_client()
        .get("/api/v1/schedules/nightly")
        .await
        .ok();
    let rate = &job["last_run"]["rate"];
    assert_eq!(
        [&rate["warning"], &rate["cause"]],
        [
            "Replication transfer rate low.",
            "The link carries 19.1 Mbps."
        ]
    );
    let slots = job["next_24_hours"].as_array().unwrap();
    let overlapping: Vec<_> = slots
        .iter()
        .filter(|slot| slot["overlaps"] == json!(["other"]))
        .collect();
    assert!(slots.len() == 6 && overlapping.len() == 1, "{job}");
    assert!(overlapping[0]["at"].as_str().unwrap().contains("T03:15"));
}

#[tokio::test]
async fn the_provider_sees_the_past_of_servers_runs_and_users_and_a_customer_does_not() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let local = host.local_client();
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    host.token(&tenant, json!({})).await;
    host.world.advance(std::time::Duration::from_secs(1));
    let past_index = host.world.applied();
    let views = crate::ports::Reads::views(&*host.world).clone();
    let paths = [
        "vps",
        "vps/pbx1",
        "schedules/nightly/runs",
        "users",
        "users/bo@a.net",
        "users/bo@a.net/tokens",
        "tokens",
    ];
    let mut answers = Vec::new();
    for path in paths {
        answers.push(
            local
                .get(&format!("/api/v1/{path}?at={past_index}"))
                .await
                .ok(),
        );
        let refusal = if path.starts_with("schedules") {
            "not_found"
        } else {
            "invalid_parameter"
        };
        assert_eq!(
            tenant
                .get(&format!("/api/v1/{path}?at={past_index}"))
                .await
                .code(),
            refusal,
            "{path}"
        );
    }
    assert_eq!(
        answers[2]["items"][0]["rate"]["warning"],
        "Replication transfer rate low."
    );

    local
        .patch("/api/v1/vps/pbx1", &json!({ "name": "renamed" }))
        .await
        .ok();
    local.delete("/api/v1/schedules/nightly").await.ok();
    local.delete("/api/v1/users/bo@a.net").await.ok();
    for (path, answer) in paths.into_iter().zip(answers) {
        assert_eq!(
            local
                .get(&format!("/api/v1/{path}?at={past_index}"))
                .await
                .ok(),
            answer,
            "{path}"
        );
    }
    let current_views = crate::ports::Reads::views(&*host.world).clone();
    let changes = crate::offline::changes(
        (&views, views.last_accepted_at()),
        (&current_views, current_views.last_accepted_at()),
    )
    .unwrap();
    let changes = json!(changes);
    let renamed = changes["servers"]["changed"]
        .as_array()
        .unwrap()
        .iter()
        .find(|server| server["name"] == "renamed");
    assert_eq!(
        renamed.unwrap()["changes"]["name"],
        json!({ "before": "pbx1", "after": "renamed" })
    );
    for list in ["jobs", "runs", "users", "tokens"] {
        assert_eq!(
            changes[list]["removed"].as_array().unwrap().len(),
            1,
            "{list}"
        );
    }
}

#[test]
fn a_small_run_that_ends_at_once_has_no_warning() {
    let warning = |bytes, millis, limiter| {
        transfer_rate(Rate {
            bytes,
            millis,
            busy_millis: 0,
            limiter,
        })
        .warning
    };
    assert_eq!(warning(164_270, 90, Limiter::TooLittleData), None);
    assert_eq!(warning(164_270, 130, Limiter::Limit), None);
    assert_eq!(
        warning(164_270, 421_000, Limiter::Target).unwrap(),
        "Replication transfer rate low."
    );
}

#[tokio::test]
async fn the_start_time_is_that_of_the_first_run() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let late = json!({ "name": "late", "dataset": "vault", "every_minutes": 240, "at": "23:15" });
    host.local_client()
        .post("/api/v1/schedules", &late)
        .await
        .ok();
    host.local_client()
        .patch("/api/v1/schedules/nightly", &json!({ "at": "22:00" }))
        .await
        .ok();
    for (name, first) in [("late", "T23:15"), ("nightly", "T22:00")] {
        let job = host
            .local_client()
            .get(&format!("/api/v1/schedules/{name}"))
            .await
            .ok();
        assert!(
            job["next_run_at"].as_str().unwrap().contains(first),
            "{job}"
        );
        assert_eq!(job["next_24_hours"][0]["at"], job["next_run_at"]);
    }
}

#[tokio::test]
async fn a_name_finds_the_backups_of_the_living_server_of_that_name() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let successor = host.local_client().get("/api/v1/vps/bank1").await.ok()["id"].clone();
    for (old, new) in [("pbx1", "old"), ("bank1", "pbx1")] {
        host.local_client()
            .patch(&format!("/api/v1/vps/{old}"), &json!({ "name": new }))
            .await
            .ok();
    }
    let found = host
        .local_client()
        .get("/api/v1/backups?vps=pbx1")
        .await
        .ok();
    assert!(
        found["total"] == 1 && found["items"][0]["vps"]["id"] == successor,
        "{found}"
    );
}

#[tokio::test]
async fn the_first_copy_is_foretold_from_the_link_and_the_data() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let link = host
        .local_client()
        .post(
            "/api/v1/links/measure",
            &json!({ "to": "2", "vps": ["pbx1"] }),
        )
        .await
        .ok();
    assert_eq!(link["first_copy_seconds"], 12_800, "40 GB at 25 Mbps");
}

#[tokio::test]
async fn the_name_of_a_process_stays_text() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let server = host.local_client().get("/api/v1/vps/pbx1").await.ok();
    assert_eq!(server["load"]["processes"][0]["name"], "\\u001b[2Jinit");
}

#[tokio::test]
async fn a_client_reads_the_answer_of_an_older_or_a_newer_host() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let mut answer = host.local_client().get("/api/v1/vps/pbx1").await.ok();
    let read = |answer: &serde_json::Value| {
        serde_json::from_value::<ServerWithUsage>(answer.clone()).unwrap()
    };
    let mut expected = read(&answer);
    assert_eq!(json!(expected), answer);

    answer["colour"] = json!("red");
    answer["host"]["rack"] = json!(7);
    answer["state"] = json!("frozen");
    answer
        .as_object_mut()
        .unwrap()
        .retain(|name, _| name != "backup_jobs" && name != "load");
    expected.server.state = "frozen".into();
    expected.server.backup_jobs = Vec::new();
    expected.load = None;
    assert_eq!(read(&answer), expected);
}
