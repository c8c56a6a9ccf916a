//! Sites: who pairs and sees them, and what each side may do. The test reports for the other
//! cluster.

use std::time::Duration;

use http::StatusCode;
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use projections::model::{CommandBody, ComputeCommand, RemoteReport};
use projections::servers::FoundRecoveryPoint;
use serde_json::{Value, json};

use super::compute::run_due_steps;
use super::contract::check_answer;
use super::host::Host;
use super::remotes::{INVITATION, SECRET_HASH, alerts_of_kind, host, status_and_code};
use crate::ports::Reads;

const SOURCE: &str = "/api/v1/sites/main";
const TARGET: &str = "/api/v1/sites/offsite";

fn report(host: &Host, report: RemoteReport) {
    host.world.submit_as(
        HostId::new(1),
        CommandBody::compute(ComputeCommand::RemoteReport(report)),
    );
}

/// A site of the source `main`, which has sent a server with the name and addresses of its `pbx1`.
async fn host_as_target_site() -> Host {
    let host = host().await;
    let site = || "main".to_owned();
    let form = json!({ "name": "main", "quota_bytes": 1 << 30 });
    check_answer(
        "SiteInvitation",
        &host
            .local_client()
            .post("/api/v1/site-invitations", &form)
            .await
            .ok(),
    );
    assert_eq!(
        host.local_client().get(SOURCE).await.ok()["state"],
        "invited"
    );
    report(
        &host,
        RemoteReport::Paired {
            site: site(),
            secret_hash: SECRET_HASH,
            pin: [8; 32],
        },
    );
    let spec = host
        .world
        .views()
        .compute
        .inventory()
        .server_named("pbx1")
        .unwrap()
        .profile
        .clone();
    let server = ServerId::new([0xcd; 16]);
    let point = RecoveryPointId::new([0xef; 16]);
    let taken_at = host.world.now();
    let copy = Box::new(FoundRecoveryPoint {
        server,
        point,
        taken_at,
        label: None,
        spec,
        bytes: Some(1 << 20),
    });
    report(
        &host,
        RemoteReport::Offered {
            site: site(),
            copy: copy.clone(),
            store: StoreKind::Btrfs,
            keep: 2,
        },
    );
    report(
        &host,
        RemoteReport::Received {
            site: site(),
            copy,
            answers_sip: false,
            keep: 2,
        },
    );
    host
}

/// A source whose job `geo` copies `pbx1` to the site `offsite`.
async fn host_as_source_site() -> Host {
    let host = host().await;
    for (path, form) in [
        (
            "sites",
            json!({ "name": "offsite", "invitation": format!("{INVITATION}\n") }),
        ),
        (
            "schedules",
            json!({ "name": "geo", "to_site": "offsite", "every_minutes": 240, "vps": ["pbx1"] }),
        ),
        ("schedules/geo/runs", json!({})),
    ] {
        host.local_client()
            .post(&format!("/api/v1/{path}"), &form)
            .await
            .ok();
    }
    run_due_steps(&host);
    host
}

fn report_answer(host: &Host, taken_over: Result<Vec<ServerId>, Problem>) {
    report(
        host,
        RemoteReport::SiteAnswered {
            site: "offsite".to_owned(),
            reported: Vec::new(),
            taken_over,
        },
    );
}

fn full_takeover_form() -> Value {
    json!({ "all": true, "source_is_off": true })
}

#[tokio::test]
async fn a_tenant_neither_sees_nor_uses_a_site() {
    let host = host_as_target_site().await;
    let tenant = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let before = host.world.applied();
    assert!(!tenant.get("/api/v1/sites").await.body.contains("main"));
    for answer in [
        tenant.get(SOURCE).await,
        tenant.get(&format!("{SOURCE}/points")).await,
        tenant.delete(SOURCE).await,
        tenant.patch(SOURCE, &json!({ "keep_days": 0 })).await,
        tenant
            .put(&format!("{SOURCE}/networks/lan"), &json!({ "to": "LAN" }))
            .await,
        tenant
            .post(&format!("{SOURCE}/drill"), &json!({ "all": true }))
            .await,
        tenant
            .post(&format!("{SOURCE}/takeover"), &full_takeover_form())
            .await,
        tenant
            .post(&format!("{SOURCE}/failback"), &json!({ "all": true }))
            .await,
        tenant
            .post("/api/v1/site-invitations", &json!({ "name": "mine" }))
            .await,
        tenant
            .post(
                "/api/v1/sites",
                &json!({ "name": "mine", "invitation": INVITATION }),
            )
            .await,
    ] {
        assert!(
            [StatusCode::FORBIDDEN, StatusCode::NOT_FOUND].contains(&answer.status),
            "{}",
            answer.body
        );
    }
    assert_eq!(host.world.applied(), before);
}

#[tokio::test]
async fn a_takeover_needs_a_confirmation_and_a_mapped_network_and_says_what_it_has_changed() {
    let host = host_as_target_site().await;
    let local = host.local_client();
    let path = format!("{SOURCE}/takeover");
    for (form, expected) in [
        (json!({ "all": true }), "422 invalid_field"),
        (json!({ "source_is_off": true }), "422 invalid_field"),
        (
            json!({ "all": true, "source_is_off": true, "point": "efef" }),
            "422 invalid_field",
        ),
        (
            json!({ "vps": ["bank1"], "source_is_off": true }),
            "409 not_at_site",
        ),
        (
            json!({ "vps": ["pbx1"], "source_is_off": true }),
            "409 network_missing",
        ),
    ] {
        assert_eq!(
            status_and_code(&local.post(&path, &form).await),
            expected,
            "{form}"
        );
    }
    assert_eq!(
        local.post(&path, &full_takeover_form()).await.ok()["skipped"][0]["code"],
        "network_missing"
    );
    assert_eq!(
        local.get(SOURCE).await.ok()["networks"],
        json!([{ "network": "LAN", "to": null }])
    );
    assert_eq!(
        status_and_code(
            &local
                .post(&format!("{SOURCE}/failback"), &json!({ "all": true }))
                .await
        ),
        "409 wrong_side"
    );

    local
        .post(
            "/api/v1/networks",
            &json!({ "name": "DR", "range": "10.9.0.0/16" }),
        )
        .await
        .ok();
    local
        .put(&format!("{SOURCE}/networks/LAN"), &json!({ "to": "DR" }))
        .await
        .ok();
    let started = local.post(&path, &full_takeover_form()).await.ok();
    check_answer("SiteTasksStarted", &started);
    let change = &started["changes"][0];
    assert_eq!(
        json!([change["former_name"], change["former_addresses"]]),
        json!(["pbx1", ["10.1.0.2"]])
    );
    assert_eq!(
        local.post(&path, &full_takeover_form()).await.ok()["tasks"][0]["id"],
        started["tasks"][0]["id"]
    );
    run_due_steps(&host);
    let server = local.get("/api/v1/vps/pbx1-main").await.ok();
    assert_eq!(
        [&server["address"], &server["from_site"]],
        ["10.9.0.2", "main"]
    );
    assert_eq!(
        local.get(SOURCE).await.ok()["servers"][0]["running_as"],
        "pbx1-main"
    );
}

#[tokio::test]
async fn a_site_lists_and_drills_the_points_of_a_source_and_keeps_them_after_the_pairing() {
    let host = host_as_target_site().await;
    let local = host.local_client();
    check_answer("SiteList", &local.get("/api/v1/sites").await.ok());
    let drill = local
        .post(&format!("{SOURCE}/drill"), &json!({ "vps": ["pbx1"] }))
        .await
        .ok();
    assert_eq!(drill["tasks"][0]["kind"], "drill");
    run_due_steps(&host);
    local.patch(SOURCE, &json!({ "quota_bytes": 0 })).await.ok();
    let points = local.get(&format!("{SOURCE}/points")).await.ok();
    check_answer("SitePoints", &points);
    assert_eq!(
        json!([
            points["quota_bytes"],
            points["used_bytes"],
            points["items"][0]["check"]
        ]),
        json!([null, 1 << 20, "passed"])
    );

    assert_eq!(alerts_of_kind(&host, "site-late"), 0);
    host.world.advance(Duration::from_secs(51 * 3_600));
    assert_eq!(alerts_of_kind(&host, "site-late"), 1);
    assert_eq!(local.delete(SOURCE).await.ok()["points_kept"], 1);
    assert_eq!(
        (
            local.get(SOURCE).await.ok()["state"].as_str(),
            alerts_of_kind(&host, "site-late")
        ),
        (Some("unpaired"), 0)
    );
    assert_eq!(
        local
            .delete(&format!("{SOURCE}?with_points=true"))
            .await
            .ok()["points_kept"],
        0
    );
    assert_eq!(local.get(SOURCE).await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn a_job_to_a_site_has_a_measured_link_takes_clones_and_has_no_failover() {
    let host = host_as_source_site().await;
    let local = host.local_client();
    let link = local
        .post("/api/v1/links/measure", &json!({ "to_site": "offsite" }))
        .await
        .ok();
    assert_eq!(
        [&link["to_site"], &link["rate"]["warning"]],
        ["offsite", "Replication transfer rate low."]
    );
    assert_eq!(
        status_and_code(
            &local
                .patch("/api/v1/schedules/geo", &json!({ "failover": "automatic" }))
                .await
        ),
        "422 invalid_field"
    );
    let job = local.get("/api/v1/schedules/geo").await.ok();
    assert_eq!(
        json!([job["kind"], job["to"], job["to_site"], job["failover"]]),
        json!(["replication", null, "offsite", null])
    );
    assert_eq!(
        local.get("/api/v1/vps/pbx1").await.ok()["recovery"]["site"],
        "offsite"
    );
    local
        .post(
            "/api/v1/vps/pbx1/clone",
            &json!({ "name": "pbx2", "replicate": "geo" }),
        )
        .await
        .ok();
    run_due_steps(&host);
    assert_eq!(
        local.get("/api/v1/vps/pbx2").await.ok()["recovery"]["copied_to_sites"],
        json!(["offsite"])
    );
    assert_eq!(
        status_and_code(&local.delete(TARGET).await),
        "409 still_in_use"
    );
    let points = local.get(&format!("{TARGET}/points")).await.ok();
    assert_eq!(
        points["items"][0]["vps"]["name"], "\\u001b[2Jpbx",
        "a site's text stays text"
    );
}

#[tokio::test]
async fn a_source_learns_of_a_silent_site_and_of_a_takeover_and_fails_back() {
    let host = host_as_source_site().await;
    let local = host.local_client();
    let all = json!({ "all": true });
    let alerts = || ["site-unreachable", "site-took-over"].map(|kind| alerts_of_kind(&host, kind));
    assert_eq!(alerts(), [0, 0]);
    assert_eq!(
        local.post(&format!("{TARGET}/failback"), &all).await.ok()["tasks"],
        json!([])
    );
    assert_eq!(
        status_and_code(
            &local
                .post(&format!("{TARGET}/takeover"), &full_takeover_form())
                .await
        ),
        "409 wrong_side"
    );
    report_answer(
        &host,
        Err(Problem::new(
            ProblemCode::TargetUnreachable,
            "no \u{1b}[2Jroute",
        )),
    );
    let site = local.get(TARGET).await.ok();
    assert_eq!(
        [&site["state"], &site["problem"]["detail"]],
        ["unreachable", "no  [2Jroute"]
    );
    assert_eq!(alerts(), [1, 0]);

    let id = host
        .world
        .views()
        .compute
        .inventory()
        .server_named("pbx1")
        .unwrap()
        .id;
    report_answer(&host, Ok(vec![id]));
    assert_eq!(alerts(), [0, 1]);
    assert_eq!(
        local.get("/api/v1/vps/pbx1").await.ok()["taken_over_by"],
        "offsite"
    );
    let started = local.post(&format!("{TARGET}/failback"), &all).await.ok();
    check_answer("SiteTasksStarted", &started);
    assert_eq!(
        [&started["tasks"][0]["kind"], &started["tasks"][0]["site"]],
        ["site_failback", "offsite"]
    );
}

#[tokio::test]
async fn a_pairing_that_fails_adds_nothing_and_no_record_has_an_invitation() {
    let host = host_as_target_site().await;
    for (name, invitation, expected) in [
        ("far", "S1.secret", "502 site_unreachable"),
        ("Far away", INVITATION, "422 invalid_field"),
        ("main", INVITATION, "409 already_exists"),
    ] {
        let form = json!({ "name": name, "invitation": invitation });
        assert_eq!(
            status_and_code(&host.local_client().post("/api/v1/sites", &form).await),
            expected
        );
    }
    assert_eq!(
        host.local_client().get("/api/v1/sites").await.ok()["total"],
        1
    );
    for path in ["sites", "audit", "log"] {
        assert!(
            !host
                .local_client()
                .get(&format!("/api/v1/{path}"))
                .await
                .ok()
                .to_string()
                .contains("S1."),
            "{path}"
        );
    }
}
