//! A server's inbound ports. The fake engine service has answered 198.51.100.7 at port 22 and
//! 203.0.113.9 at 443, and has refused 203.0.113.66 at 3306.

use http::StatusCode;
use log_format::event::{KnownSource, KnownSourcesSeen};
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::failover::FailoverFixture;
use super::remotes::host;

const PORTS: &str = "/api/v1/vps/bank1/ports";

#[tokio::test]
async fn a_customer_sees_what_strangers_reach_and_restricts_it() {
    let host = host().await;
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let exposed = |answer: &Value| {
        let ports = answer["visits"]["ports"].as_array().unwrap().iter();
        Value::from_iter(
            ports
                .filter(|port| port["exposed"] == true)
                .map(|port| port["port"].clone()),
        )
    };
    let before = customer.get(PORTS).await.ok();
    assert_eq!(exposed(&before), json!(["22/tcp", "443/tcp"]));
    assert_eq!(
        before["visits"]["ports"][2]["refused"]["latest"][0]["address"],
        "203.0.113.66"
    );

    let ssh = json!({ "open": ["22"], "from": ["198.51.100.0/24"] });
    let provisioning = json!({ "open": ["69/UDP"], "from": ["phones"] });
    let (ssh_answer, provisioning_answer) = tokio::join!(
        customer.patch(PORTS, &ssh),
        customer.patch(PORTS, &provisioning)
    );
    ssh_answer.ok();
    provisioning_answer.ok();
    let after = customer.get(PORTS).await.ok();
    let rules = json!([{ "ports": "22", "from": ["198.51.100.0/24"] }, { "ports": "69/udp", "from": ["phones"] }]);
    assert_eq!(after["rules"], rules);
    assert_eq!(exposed(&after), json!(["443/tcp"]));
    let server = customer.get("/api/v1/vps/bank1").await.ok();
    assert_eq!(server["ports"], json!({ "rules": rules, "others": "open" }));
    assert!(
        host.local_client()
            .get("/api/v1/audit")
            .await
            .body
            .contains("22/tcp=198.51.100.0/24")
    );

    assert_eq!(
        customer.get("/api/v1/vps/pbx1/ports").await.status,
        StatusCode::NOT_FOUND
    );
    assert_eq!(
        customer.patch("/api/v1/vps/pbx1/ports", &ssh).await.status,
        StatusCode::NOT_FOUND
    );
}

#[tokio::test]
async fn closing_a_port_names_the_users_that_lose_it_and_no_others() {
    let host = host().await;
    let local = host.local_client();
    local.patch(PORTS, &json!({ "close": ["3306"] })).await.ok();
    let request_body = json!({ "open": ["22"], "from": ["198.51.100.0/24"], "others": "closed" });
    let refused = local.patch(PORTS, &request_body).await;
    assert_eq!(refused.code(), "would_harm");
    assert_eq!(
        refused.json()["harm"],
        "that would shut out users of bank1 at 443/tcp (used by 203.0.113.9)"
    );
    assert_eq!(local.get(PORTS).await.ok()["others"], "open");
    local
        .patch(&format!("{PORTS}?confirm=true"), &request_body)
        .await
        .ok();
    assert_eq!(local.get(PORTS).await.ok()["others"], "closed");
    // A client that is already refused is not named again.
    local.patch(PORTS, &json!({ "close": ["443"] })).await.ok();
}

#[tokio::test]
async fn a_user_with_a_phone_keeps_a_port_that_is_opened_to_phones() {
    let host = host().await;
    let local = host.local_client();
    let request_body = json!({ "open": ["443"], "from": ["phones"] });
    assert_eq!(local.patch(PORTS, &request_body).await.code(), "would_harm");
    let system = local.get("/api/v1/vps/bank1").await.ok()["address"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    let source = [203, 0, 113, 9].into();
    let pair = KnownSource {
        source,
        system,
        accounts: 1,
        shared_port: None,
        is_trunk: false,
    };
    host.world.observe(CommandBody::Observe(
        KnownSourcesSeen { pairs: vec![pair] }.into(),
    ));
    local.patch(PORTS, &request_body).await.ok();
}

#[tokio::test]
async fn unknown_users_are_shown_as_unknown_and_are_shut_out_only_with_a_confirmation() {
    let fixture = FailoverFixture::start().await;
    fixture.lose_host(1);
    let local = fixture.host.local_client();
    assert_eq!(fixture.get("vps/bare/ports").await["visits"], Value::Null);
    let closing = json!({ "others": "closed" });
    assert!(
        local
            .patch("/api/v1/vps/bare/ports", &closing)
            .await
            .body
            .contains("whose users are unknown")
    );
    local
        .patch("/api/v1/vps/bare/ports", &json!({ "open": ["80"] }))
        .await
        .ok();
    local.patch("/api/v1/vps/off/ports", &closing).await.ok();
}

#[tokio::test]
async fn wrong_ports_and_sources_are_refused_also_with_a_confirmation() {
    let host = host().await;
    for (form, expected) in [
        (json!({ "open": ["ssh"] }), "is no port or range"),
        (json!({ "open": ["65536"] }), "is no port or range"),
        (json!({ "close": ["22/sctp"] }), "is no port or range"),
        (json!({ "open": ["22"], "from": [] }), "is empty"),
        (
            json!({ "open": ["22"], "from": ["office"] }),
            "phones or everybody",
        ),
        (json!({ "others": "shut" }), "neither open nor closed"),
        (json!({ "close": ["5060"] }), "is for SIP"),
        (
            json!({ "open": ["5061/tcp"], "from": ["phones"] }),
            "is for SIP",
        ),
    ] {
        let refused = host
            .local_client()
            .patch(&format!("{PORTS}?confirm=true"), &form)
            .await;
        assert!(
            refused.status.is_client_error() && refused.body.contains(expected),
            "{form}: {}",
            refused.body
        );
    }
    assert_eq!(
        host.local_client().get(PORTS).await.ok()["rules"],
        json!([])
    );
}
