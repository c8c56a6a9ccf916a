//! The fence of networks and servers, and what the hosts have found on a guest's path.

use log_format::event::{BridgeFilter, BridgeState, GuestPath, Mac};
use log_format::ids::HostId;
use projections::inventory::{FencingReport, Report};
use serde_json::{Value, json};

use super::contract::check_answer;
use super::failover::{A, B, FailoverFixture};
use crate::ports::Reads;

fn report_probed_path(fixture: &FailoverFixture, host: HostId, filter: Option<BridgeFilter>) {
    let gateway = Some(Mac([2, 0, 0, 0, 0, 9]));
    let peers = vec![(if host == A { B } else { A }, true)];
    let path = GuestPath {
        gateway,
        filter,
        peers,
        ..GuestPath::default()
    };
    fixture.report(
        host,
        Report::Fencing(FencingReport::Paths(vec![("LAN".to_owned(), path)])),
    );
}

async fn on_one_switch() -> FailoverFixture {
    let fixture = FailoverFixture::start().await;
    let lan = fixture
        .host
        .world
        .views()
        .compute
        .networks()
        .network("LAN")
        .unwrap()
        .clone();
    for host in [A, B] {
        fixture.report(
            host,
            Report::Bridges(vec![(lan.clone(), BridgeState::Other)]),
        );
    }
    fixture
}

fn arm_gateway_fence(fixture: &FailoverFixture) {
    for host in [A, B] {
        report_probed_path(fixture, host, None);
    }
    fixture.report(A, Report::Due);
    let stages = {
        let compute = &fixture.host.world.views().compute;
        Vec::from_iter(compute.inventory().servers().filter_map(|server| {
            Some((
                server.id,
                compute.networks().gateway_fence(server.id)?.since,
            ))
        }))
    };
    fixture.report(B, Report::Fencing(FencingReport::Staged(stages)));
}

async fn lan(fixture: &FailoverFixture) -> Value {
    let network = fixture.get("networks").await["items"][0].clone();
    check_answer("VpsNetwork", &network);
    network
}

async fn fence_of(fixture: &FailoverFixture, name: &str) -> Value {
    let server = fixture.get(&format!("vps/{name}")).await;
    json!([server["fence"], server["fence_reason"]])
}

#[tokio::test]
async fn an_edit_of_a_fence_conflicts_only_with_edits_of_its_own_network() {
    let fixture = on_one_switch().await;
    let client = fixture.host.local_client();
    let second = json!({ "name": "DMZ", "range": "10.9.0.0/24" });
    client.post("/api/v1/networks", &second).await.ok();
    let read = client.get("/api/v1/networks").await;
    let editor = client.clone().with_header("if-match", read.header("etag"));
    let majority = json!({ "fence": "majority" });
    editor.patch("/api/v1/networks/LAN", &majority).await.ok();
    editor.patch("/api/v1/networks/DMZ", &majority).await.ok();

    let gateway = json!({ "fence": "gateway" });
    let stale = editor.patch("/api/v1/networks/LAN", &gateway).await;
    assert_eq!(stale.status.as_u16(), 412);
}

#[tokio::test]
async fn a_network_and_its_servers_show_their_fence_and_a_person_changes_it() {
    let fixture = on_one_switch().await;
    assert_eq!(lan(&fixture).await["paths"][0]["reached"], Value::Null);
    assert_eq!(
        fence_of(&fixture, "busy").await,
        json!(["majority", "untested"])
    );
    assert_eq!(fence_of(&fixture, "bare").await, json!([null, null]));
    arm_gateway_fence(&fixture);
    let network = lan(&fixture).await;
    assert_eq!(
        json!([network["fence"], network["paths"][0]["reached"]]),
        json!(["gateway", true])
    );
    assert_eq!(fence_of(&fixture, "busy").await, json!(["gateway", null]));
    assert_eq!(
        fixture.get("readiness").await["left_to_majority"],
        json!([])
    );

    let client = fixture.host.local_client();
    let refused = client
        .patch("/api/v1/networks/LAN", &json!({ "fence": "router" }))
        .await;
    assert!(refused.status.is_client_error() && refused.body.contains("gateway or majority"));
    client
        .patch("/api/v1/networks/LAN", &json!({ "fence": "majority" }))
        .await
        .ok();
    fixture.report(A, Report::Due);
    assert_eq!(
        fence_of(&fixture, "busy").await,
        json!(["majority", "chosen"])
    );
    let left_to_majority = &fixture.get("readiness").await["left_to_majority"][0];
    assert_eq!(
        left_to_majority["command"],
        "palisade network set LAN --fence gateway"
    );

    report_probed_path(&fixture, A, Some(BridgeFilter::Docker));
    let path = &lan(&fixture).await["paths"][0];
    assert_eq!(
        json!([path["reached"], path["cause"]]),
        json!([false, "docker"])
    );
}

#[tokio::test]
async fn a_server_of_a_silent_host_is_shown_as_its_standby_finds_it() {
    let fixture = on_one_switch().await;
    arm_gateway_fence(&fixture);
    fixture.lose_host(1);
    let id = fixture
        .host
        .world
        .views()
        .compute
        .inventory()
        .server_named("busy")
        .unwrap()
        .id;
    for (answer, state, expected_start) in [
        (None, "unknown", Some("nobody knows yet")),
        (Some(true), "running", None),
        (
            Some(false),
            "unknown",
            Some("it is silent on the phones' network"),
        ),
    ] {
        fixture.report(
            A,
            Report::Fencing(FencingReport::Asked(vec![(id, B, answer)])),
        );
        let server = fixture.get("vps/busy").await;
        assert_eq!(
            json!([server["state"], server["answers_standbys"]]),
            json!([state, answer])
        );
        let detail = server["failover"]["detail"].as_str();
        assert_eq!(
            detail
                .zip(expected_start)
                .map(|(detail, expected_start)| detail.starts_with(expected_start)),
            expected_start.map(|_| true)
        );
        assert_eq!(detail.is_some(), expected_start.is_some());
    }
}
