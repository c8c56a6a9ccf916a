//! The network is probed before a server gets an address.

use log_format::event::BridgeState;
use projections::inventory::Report;
use serde_json::json;

use super::compute::{capabilities, run_due_steps, submit_report};
use super::host::Host;
use crate::ports::Reads;

async fn host_with_bridged_network(name: &str) -> Host {
    let host = Host::with_customers().await;
    submit_report(
        &host,
        Report::Capabilities {
            capabilities: Some(capabilities()),
            lease_seconds: 20,
        },
    );
    let form = json!({ "name": name, "range": "10.9.0.0/24", "bridge": "br0" });
    host.local_client()
        .post("/api/v1/networks", &form)
        .await
        .ok();
    let network = host
        .world
        .views()
        .compute
        .networks()
        .network(name)
        .unwrap()
        .clone();
    submit_report(&host, Report::Bridges(vec![(network, BridgeState::Other)]));
    host
}

fn has_address(host: &Host, server: &str, last: u8) -> bool {
    host.world
        .views()
        .compute
        .inventory()
        .server_named(server)
        .unwrap()
        .profile
        .has_address([10, 9, 0, last].into())
}

#[tokio::test]
async fn addresses_that_answer_are_skipped_or_refused() {
    let host = host_with_bridged_network("BUSY").await;
    host.local_client()
        .post("/api/v1/vps", &json!({ "name": "pbx1" }))
        .await
        .ok();
    run_due_steps(&host);
    assert!(has_address(&host, "pbx1", 31));

    let customer =
        json!({ "name": "acme", "server": { "template": "busybox", "network": "BUSY" } });
    host.local_client()
        .post("/api/v1/partitions", &customer)
        .await
        .ok();
    assert!(has_address(&host, "acme-pbx", 32));

    let refused = host
        .local_client()
        .post(
            "/api/v1/vps/pbx1/addresses",
            &json!({ "address": "10.9.0.20" }),
        )
        .await;
    assert_eq!(refused.code().as_str(), "address_in_use");
}

#[tokio::test]
async fn a_host_that_cannot_probe_holds_no_server_up() {
    let host = host_with_bridged_network("DEAF").await;
    host.local_client()
        .post("/api/v1/vps", &json!({ "name": "pbx1" }))
        .await
        .ok();
    assert!(has_address(&host, "pbx1", 2));
}
