//! What lies outside the cluster: exports, adopted pools and repositories. `tests/it/servers` has
//! real ones; here the test answers for them.

use engine_protocol::{Manifest, RepositoryAccess, StoredCopy, StoredServer};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use http::{Method, StatusCode};
use log_format::event::{
    EngineKind, LEVEL, LevelRaised, Limiter, PoolRef, Problem, ProblemCode, Rate, Sealed, Step,
};
use log_format::ids::{ClusterId, Epoch, HostId, PairingId, RecoveryPointId, SecretId, ServerId};
use log_format::time::Timestamp;
use projections::inventory::Report;
use projections::model::CommandBody;
use projections::servers::plan::manifests::Manifests;
use projections::sites::Pairing;
use serde_json::{Value, json};

use super::compute::{FixedMetrics, run_due_steps, set_up, submit_report};
use super::contract::check_answer;
use super::host::{Answer, Client, Host};
use crate::ports::{DraftInvitation, PointAtSite, Reads, Remotes, SiteInventory};

/// The only invitation that the other cluster accepts.
pub(super) const INVITATION: &str = "S1.valid";
pub(super) const SECRET_HASH: [u8; 32] = [5; 32];
/// The server of which the pool `second` has data, without a manifest.
const ADOPTABLE_SERVER: ServerId = ServerId::new([0xab; 16]);

fn answer<T: Send + 'static>(result: Result<T, Problem>) -> BoxFuture<'static, Result<T, Problem>> {
    ready(result).boxed()
}

fn unreachable_problem() -> Problem {
    Problem::new(ProblemCode::TargetUnreachable, "it does not answer")
}

fn sealed_key() -> Sealed {
    Sealed {
        key: SecretId::new([9; 16]),
        bytes: Vec::new(),
    }
}

/// Only a site that is called `offsite` answers.
impl Remotes for FixedMetrics {
    fn cluster(&self) -> ClusterId {
        ClusterId::new([7; 16])
    }

    fn draft_invitation(
        &self,
        id: Option<PairingId>,
        _: HostId,
        _: Option<String>,
    ) -> BoxFuture<'_, Result<DraftInvitation, Problem>> {
        let id = id.unwrap_or(PairingId::new([1; 16]));
        answer(Ok(DraftInvitation {
            text: "S1.secret".to_owned(),
            id,
            key: sealed_key(),
            secret_hash: SECRET_HASH,
        }))
    }

    fn pair(
        &self,
        invitation: String,
        _: Option<PairingId>,
    ) -> BoxFuture<'_, Result<Pairing, Problem>> {
        let id = PairingId::new([2; 16]);
        let address = "192.0.2.9:7700".to_owned();
        answer(
            (invitation == INVITATION)
                .then(|| Pairing {
                    id,
                    key: sealed_key(),
                    pin: [3; 32],
                    address,
                })
                .ok_or_else(unreachable_problem),
        )
    }

    fn inventory(&self, site: String) -> BoxFuture<'_, Result<SiteInventory, Problem>> {
        let id = RecoveryPointId::new([4; 16]);
        let name = "\u{1b}[2Jpbx".to_owned();
        let at = Timestamp::ZERO;
        let points = vec![PointAtSite {
            server: ADOPTABLE_SERVER,
            name,
            id,
            taken_at: at,
            held_until: at,
            has_passed: None,
        }];
        answer(
            (site == "offsite")
                .then_some(SiteInventory {
                    quota_bytes: Some(9),
                    used_bytes: 7,
                    points,
                })
                .ok_or_else(unreachable_problem),
        )
    }

    fn refresh_site(&self, site: String) -> BoxFuture<'_, Result<(), Problem>> {
        answer(
            (site == "offsite")
                .then_some(())
                .ok_or_else(unreachable_problem),
        )
    }

    fn measure_site(&self, site: String) -> BoxFuture<'_, Result<Rate, Problem>> {
        let rate = Rate {
            bytes: 20_000_000,
            millis: 8_000,
            busy_millis: 8_000,
            limiter: Limiter::Link,
        };
        answer(
            (site == "offsite")
                .then_some(rate)
                .ok_or_else(unreachable_problem),
        )
    }

    fn register_acme(
        &self,
        _: log_format::event::AcmeSettings,
        _: Option<(String, String)>,
    ) -> BoxFuture<'_, Result<Sealed, String>> {
        Box::pin(async {
            Ok(Sealed {
                key: SecretId::new([1; 16]),
                bytes: Vec::new(),
            })
        })
    }

    fn check_repository(&self, _: String) -> BoxFuture<'_, Result<(), Problem>> {
        answer(Ok(()))
    }

    fn repository_access(&self, _: String) -> BoxFuture<'_, Result<RepositoryAccess, Problem>> {
        answer(Err(unreachable_problem()))
    }

    fn stored_servers(
        &self,
        pool_ref: PoolRef,
    ) -> BoxFuture<'_, Result<Vec<StoredServer>, Problem>> {
        let copy = |point| StoredCopy {
            point,
            made_at: Timestamp::ZERO,
            manifest: None,
        };
        let copies = [Some(RecoveryPointId::new([6; 16])), None].map(copy).into();
        let host_name = Some("Old.example.com\n".to_owned());
        let stored = StoredServer {
            server: ADOPTABLE_SERVER,
            engine: EngineKind::Lxc,
            epoch: Epoch::new(3),
            copies,
            host_name,
        };
        answer(Ok(Vec::from_iter(
            (pool_ref.pool == "second").then_some(stored),
        )))
    }
}

/// A host with the servers of [`set_up`], in a cluster whose hosts all know sites.
pub(super) async fn host() -> Host {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host.world
        .submit_command(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
    host
}

/// The status and the code of a refusal.
pub(super) fn status_and_code(answer: &Answer) -> String {
    format!("{} {}", answer.status.as_u16(), answer.code())
}

pub(super) fn alerts_of_kind(host: &Host, kind: &str) -> usize {
    let cluster = Reads::cluster(&*host.world);
    let now = host.world.now();
    let findings = projections::alerts::shared_findings(&host.world.views(), &cluster, now);
    findings
        .found
        .iter()
        .filter(|alert| alert.kind == kind)
        .count()
}

pub(super) fn manifest_of(host: &Host, name: &str) -> Value {
    let compute = &host.world.views().compute;
    let manifest: Manifest = Manifests {
        servers: compute.servers(),
        cluster: FixedMetrics.cluster(),
    }
    .of_server(compute.inventory().server_named(name).unwrap());
    json!(manifest)
}

pub(super) fn archive(first_entry: &str, content: &Value) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    let bytes = content.to_string();
    header.set_size(bytes.len() as u64);
    tar.append_data(&mut header, first_entry, bytes.as_bytes())
        .unwrap();
    zstd::encode_all(tar.into_inner().unwrap().as_slice(), 1).unwrap()
}

async fn import(client: &Client, query: &str, file: &[u8]) -> Answer {
    client
        .send(Method::POST, &format!("/api/v1/vps-imports?{query}"), file)
        .await
}

#[tokio::test]
async fn only_a_caller_who_may_enter_a_server_exports_it_or_its_backups() {
    let host = host().await;
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let viewer = host.user("cy@a.net", "viewer", &[]).await;
    for (name, status) in [("bank1", StatusCode::OK), ("pbx1", StatusCode::NOT_FOUND)] {
        let backups = host
            .local_client()
            .get(&format!("/api/v1/backups?vps={name}"))
            .await
            .ok();
        let id = backups["items"][0]["id"].as_str().unwrap();
        for path in [
            format!("vps/{name}/export"),
            format!("vps/{name}/export?point={id}"),
            format!("points/{id}/export"),
        ] {
            let path = format!("/api/v1/{path}");
            assert_eq!(
                [
                    tenant.get(&path).await.status,
                    viewer.get(&path).await.status
                ],
                [status, StatusCode::FORBIDDEN],
                "{path}"
            );
        }
    }
    let export = tenant.get("/api/v1/vps/bank1/export").await;
    assert_eq!(
        [&export.body, export.header("content-disposition")],
        ["data", "attachment; filename*=UTF-8''bank1.tar.zst"]
    );
}

#[tokio::test]
async fn a_file_that_is_no_export_is_refused_with_the_reason_and_changes_nothing() {
    let host = host().await;
    let before = host.world.applied();
    let complete = archive(Manifest::FILE, &manifest_of(&host, "pbx1"));
    for (file, reason) in [
        (Vec::new(), "it is empty"),
        (b"just some text".to_vec(), "it holds no tar archive"),
        (complete[..complete.len() / 2].to_vec(), "it ends too early"),
        (b"\x89LZO\0".to_vec(), "`lzop -d`"),
        (
            archive(Manifest::FILE, &json!({ "format": 1 })),
            "manifest.json cannot be read",
        ),
        (
            archive(Manifest::FILE, &json!({ "format": 99 })),
            "upgrade Palisade first",
        ),
        (
            archive(Manifest::FILE, &json!("x".repeat(Manifest::MAX_BYTES))),
            "has more than",
        ),
    ] {
        let refused = import(&host.local_client(), "name=new", &file).await;
        assert_eq!(status_and_code(&refused), "422 invalid_field");
        assert!(
            refused.json()["detail"].as_str().unwrap().contains(reason),
            "{}",
            refused.body
        );
    }
    assert_eq!(
        status_and_code(&import(&host.local_client(), "", &complete).await),
        "409 already_exists"
    );
    assert_eq!(
        status_and_code(
            &import(
                &host.local_client(),
                "name=new&isolated=true&network=LAN",
                &complete
            )
            .await
        ),
        "422 invalid_field"
    );
    assert_eq!(host.world.applied(), before);
}

#[tokio::test]
async fn only_a_server_that_has_moved_in_takes_a_second_pass() {
    let host = host().await;
    let root = archive("etc/hosts", &json!({}));
    let before = host.world.applied();
    let local = host.local_client();
    assert!(import(&local, "", &root).await.body.contains("--as pbx1"));
    for method in [Method::GET, Method::PUT] {
        let refused = local.send(method, "/api/v1/vps/pbx1/import", &root).await;
        assert!(
            refused.body.contains("has not moved in"),
            "{}",
            refused.body
        );
    }
    assert_eq!(host.world.applied(), before);
}

#[tokio::test]
async fn a_dry_run_refuses_what_the_import_of_a_machine_would_and_makes_no_server() {
    let host = host().await;
    let root = archive("etc/hosts", &json!({}));
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let viewer = host.user("cy@a.net", "viewer", &[]).await;
    for (client, query) in [
        (&tenant, "name=new&memory_bytes=1099511627776"),
        (&tenant, "name=new&partition=system"),
        (&tenant, "name=no%20name"),
        (&tenant, "name=bank1"),
        (&viewer, "name=new"),
    ] {
        let dry_run = import(client, &format!("{query}&dry_run=true"), &[]).await;
        assert!(dry_run.status.is_client_error(), "{query}");
        assert_eq!(
            dry_run.json()["detail"],
            import(client, query, &root).await.json()["detail"]
        );
    }
    assert_eq!(
        import(&tenant, "name=new&dry_run=true", &[]).await.status,
        StatusCode::OK
    );
    assert_eq!(
        tenant.get("/api/v1/vps/new").await.status,
        StatusCode::NOT_FOUND
    );
    assert_eq!(
        import(&tenant, "name=new&dry_run=true", &[]).await.status,
        StatusCode::OK,
        "the name is free"
    );
}

#[tokio::test]
async fn an_import_belongs_to_its_caller_and_takes_no_address_that_is_in_use() {
    let host = host().await;
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let file = archive(Manifest::FILE, &manifest_of(&host, "pbx1"));
    assert!(
        import(&tenant, "name=new&partition=system", &file)
            .await
            .status
            .is_client_error()
    );
    check_answer(
        "VpsTaskStarted",
        &import(&tenant, "name=bank2&isolated=true", &file)
            .await
            .ok(),
    );
    import(&host.local_client(), "name=pbx2&start=false", &file)
        .await
        .ok();
    run_due_steps(&host);
    let server = tenant.get("/api/v1/vps/bank2").await.ok();
    assert_eq!(
        json!([server["partition"], server["address"], server["wanted"]]),
        json!(["bank", null, "running"])
    );
    let copy = host.local_client().get("/api/v1/vps/pbx2").await.ok();
    assert_eq!([&copy["address"], &copy["wanted"]], ["10.1.0.4", "stopped"]);
    assert_ne!(copy["mac"], "02:00:00:00:00:07");
}

#[tokio::test]
async fn a_pool_without_manifests_is_adopted_with_what_its_caller_says_and_only_once() {
    let host = host().await;
    let local = host.local_client();
    let list = "/api/v1/storage/pools/second/holdings";
    let known = local
        .post(
            "/api/v1/storage/adoptions",
            &json!({ "path": "/srv/pool/" }),
        )
        .await
        .ok();
    assert_eq!(
        json!([known["pool"], known["task"]]),
        json!(["btrfs", null])
    );
    let new = local
        .post("/api/v1/storage/adoptions", &json!({ "path": "/mnt/old" }))
        .await
        .ok();
    check_answer("PoolAdoption", &new);
    assert!(new["pool"] == "adopted" && new["task"].is_string(), "{new}");

    let holdings = local.get(list).await.ok();
    check_answer("HoldingList", &holdings);
    assert_eq!(
        json!([
            holdings["items"][0]["name"],
            holdings["items"][0]["described"]
        ]),
        json!(["old", false])
    );
    let path = format!("{list}/{ADOPTABLE_SERVER}");
    let form = json!({ "name": "pbx9", "network": "LAN", "memory_bytes": 1 << 30 });
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    assert_eq!(
        [
            tenant.get(list).await.status,
            tenant.post(&path, &form).await.status
        ],
        [StatusCode::NOT_FOUND; 2]
    );
    for expected in [json!([true, 1, "from-second"]), json!([false, 0, null])] {
        let adopted = local.post(&path, &form).await.ok();
        check_answer("HoldingAdopted", &adopted);
        assert_eq!(
            json!([adopted["server"], adopted["backups"], adopted["dataset"]]),
            expected
        );
    }
    let server = local.get("/api/v1/vps/pbx9").await.ok();
    assert_eq!(
        json!([server["id"], server["network"], server["memory_bytes"]]),
        json!([ADOPTABLE_SERVER.to_string(), "LAN", 1 << 30])
    );
}

#[tokio::test]
async fn the_secrets_of_a_repository_are_in_no_later_answer_and_tenants_do_not_see_it() {
    let host = host().await;
    let local = host.local_client();
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let form = json!({ "name": "cloud", "restic": "s3:https://s3.example.com/b", "variables": { "KEY": "k3y-of-s3" } });
    assert_eq!(
        tenant.post("/api/v1/datasets", &form).await.status,
        StatusCode::NOT_FOUND
    );
    let added = local.post("/api/v1/datasets", &form).await.ok();
    check_answer("DatasetWritten", &added);
    run_due_steps(&host);
    let changed = local
        .patch(
            "/api/v1/datasets/cloud",
            &json!({ "keep_daily": 3, "password": "an0ther-one" }),
        )
        .await
        .ok();
    assert!(
        changed["password"].is_null() && changed["task"].is_string(),
        "{changed}"
    );
    for path in ["datasets", "audit", "log", "vps-tasks"] {
        let body = local.get(&format!("/api/v1/{path}")).await.ok().to_string();
        let secrets = [
            "k3y-of-s3",
            "an0ther-one",
            added["password"].as_str().unwrap(),
        ];
        assert!(
            body.contains("cloud") && !secrets.iter().any(|secret| body.contains(secret)),
            "{path}"
        );
    }
    let all = local.get("/api/v1/datasets").await.ok();
    check_answer("DatasetList", &all);
    let cloud = &all["items"][0];
    assert_eq!(
        json!([
            cloud["keep_recent"],
            cloud["keep_last"],
            cloud["keep_daily"],
            cloud["keep_weekly"]
        ]),
        json!([true, 0, 3, 8])
    );
    assert_eq!(
        json!([
            cloud["repository"]["open"],
            cloud["repository"]["with_state"]
        ]),
        json!([true, true])
    );
    assert!(!tenant.get("/api/v1/datasets").await.body.contains("cloud"));

    assert_eq!(alerts_of_kind(&host, "repository-failing"), 0);
    let task = host
        .world
        .views()
        .compute
        .inventory()
        .open_tasks()
        .next()
        .unwrap()
        .id;
    let result = Err(Problem::new(ProblemCode::Invalid, "wrong password"));
    submit_report(
        &host,
        Report::Step {
            task,
            step: Step::Tidy,
            failures: 0,
            result,
        },
    );
    assert_eq!(alerts_of_kind(&host, "repository-failing"), 1);
}

#[tokio::test]
async fn a_chosen_retention_stays_as_it_is_and_the_state_can_be_left_out() {
    let host = host().await;
    let local = host.local_client();
    for form in [
        json!({ "name": "a", "keep_last": 65_535 }),
        json!({ "name": "a", "keep_last": 65, "keep_recent": true }),
    ] {
        assert!(
            local
                .post("/api/v1/datasets", &form)
                .await
                .status
                .is_client_error(),
            "{form}"
        );
    }
    let form =
        json!({ "name": "cloud", "restic": "/srv/restic", "keep_daily": 3, "with_state": false });
    local.post("/api/v1/datasets", &form).await.ok();
    for (change, expected) in [
        (json!({ "check": true }), json!([false, 0, 3, 0, false])),
        (
            json!({ "keep_recent": true }),
            json!([true, 0, 3, 0, false]),
        ),
        (json!({ "keep_last": 5 }), json!([false, 5, 3, 0, false])),
        (
            json!({ "keep_recent": true, "keep_last": 7 }),
            json!([true, 7, 3, 0, false]),
        ),
        (json!({ "keep_weekly": 2 }), json!([true, 7, 3, 2, false])),
    ] {
        run_due_steps(&host);
        local.patch("/api/v1/datasets/cloud", &change).await.ok();
        let all = local.get("/api/v1/datasets").await.ok();
        let cloud = &all["items"][0];
        let actual = [
            &cloud["keep_recent"],
            &cloud["keep_last"],
            &cloud["keep_daily"],
            &cloud["keep_weekly"],
            &cloud["repository"]["with_state"],
        ];
        assert_eq!(json!(actual), expected);
    }
}

#[tokio::test]
async fn wrong_settings_of_a_repository_are_refused_without_quoting_a_secret() {
    let host = host().await;
    for form in [
        json!({ "name": "a", "password": "s3cret" }),
        json!({ "name": "a", "restic": "relative/folder" }),
        json!({ "name": "a", "restic": "rest:https://me:s3cret@backup.example.com/" }),
        json!({ "name": "a", "restic": "/srv/restic", "password": " s3cret" }),
        json!({ "name": "a", "restic": "/srv/restic", "variables": { "s3cret/+": "" } }),
    ] {
        let refused = host.local_client().post("/api/v1/datasets", &form).await;
        assert!(
            refused.status.as_u16() == 422 && !refused.body.contains("s3cret"),
            "{form}: {}",
            refused.body
        );
    }
    let of_pool = host
        .local_client()
        .patch("/api/v1/datasets/vault", &json!({ "password": "s3cret" }))
        .await;
    assert_eq!(status_and_code(&of_pool), "409 no_repository");
}

#[tokio::test]
async fn a_dataset_in_a_pool_gets_another_retention_and_keeps_its_pool() {
    let host = host().await;
    let local = host.local_client();
    let path = "/api/v1/datasets/vault";
    let moved = local
        .patch(path, &json!({ "keep_weekly": 9, "pool": "other" }))
        .await;
    assert_eq!(status_and_code(&moved), "409 target_fixed");
    local.patch(path, &json!({ "keep_monthly": 11 })).await.ok();
    let vault = &local.get("/api/v1/datasets").await.ok()["items"][0];
    assert_eq!(vault["keep_monthly"], 11);
    assert_ne!(vault["keep_weekly"], 9);
}
