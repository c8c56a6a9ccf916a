//! Facts for the first run.

use serde_json::json;

use super::host::Host;

#[tokio::test]
async fn devices_and_sip_ports_of_the_machine_are_shown() {
    let host = Host::start();
    let setup = host.signed_in().await.get("/api/v1/setup").await.json();
    let devices = json!([
        { "name": "eth0", "addresses": ["203.0.113.10"], "watched": true, "seen_on": [] },
        { "name": "wg0", "addresses": [], "watched": false, "seen_on": [] },
    ]);
    let listeners = json!([{ "port": 5_060, "protocol": "udp", "program": "asterisk" }]);
    assert_eq!(
        (&setup["devices"], &setup["listeners"]),
        (&devices, &listeners)
    );
    // The test is connected over loopback, which is never blocked.
    assert_eq!(
        (&setup["caller"], &setup["caller_spared"]),
        (&json!(null), &json!(true))
    );
}
