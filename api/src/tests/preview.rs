//! Previews of other settings.

use std::time::Duration;

use http::StatusCode;
use log_format::event::{AttackEvent, AuthFailureDelta, AuthFailuresCounted, Evidence, Rule};
use projections::model::CommandBody;
use serde_json::json;

use super::host::Host;
use super::world::REGISTERED;

#[tokio::test]
async fn a_preview_lists_affected_customers_first() {
    let host = Host::start();
    let auth_failures = |source| {
        let delta = AuthFailureDelta {
            source,
            rule: Rule::BadRegistrations,
            proven: 6,
            unproven: 0,
        };
        host.world
            .observe(CommandBody::Observe(AttackEvent::AuthFailuresCounted(
                AuthFailuresCounted {
                    deltas: vec![delta],
                },
            )));
    };
    auth_failures([192, 0, 2, 6].into());
    auth_failures(REGISTERED);
    host.world.attack("192.0.2.10", b"sipsak", Evidence::Proven);
    host.world.advance(Duration::from_secs(60));
    let client = host.signed_in().await;
    let mut settings = client.get("/api/v1/settings/firewall").await.json();
    let same = client
        .post("/api/v1/settings/firewall/preview", &settings)
        .await;
    assert_eq!(same.status, StatusCode::OK, "{}", same.body);
    assert_eq!(
        (&same.json()["items"], &same.json()["blocked_now"]),
        (&json!([]), &json!(1))
    );

    settings["bad_registrations_per_minute"] = json!(5);
    let before = host.world.applied();
    let preview = client
        .post("/api/v1/settings/firewall/preview", &settings)
        .await
        .json();
    assert_eq!(host.world.applied(), before, "nothing is changed");
    assert_eq!(
        preview["counts"],
        json!({ "blocked": 2, "spared": 0, "harder": 0, "milder": 0 })
    );
    assert_eq!(
        (&preview["registered"], &preview["blocked_then"]),
        (&json!(1), &json!(3))
    );
    let first = &preview["items"][0];
    assert_eq!(
        (&first["source"], &first["registered"]),
        (&json!(REGISTERED.to_string()), &json!(true))
    );
    assert_eq!(
        (&first["was"], &first["would"]["sanction"]),
        (&json!(null), &json!("block"))
    );

    settings["bad_registrations_per_minute"] = json!(0);
    let refused = client
        .post("/api/v1/settings/firewall/preview", &settings)
        .await;
    assert_eq!(
        (refused.status, refused.code().as_str()),
        (StatusCode::UNPROCESSABLE_ENTITY, "invalid_field")
    );

    settings["bad_registrations_per_minute"] = json!(5);
    settings["geo"] = json!({ "enabled": true, "policy": "deny", "countries": ["XX"] });
    let unknown = client
        .post("/api/v1/settings/firewall/preview", &settings)
        .await;
    assert_eq!(
        unknown.code(),
        "invalid_field",
        "a change with this country is refused as well"
    );
}
