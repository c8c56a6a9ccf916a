//! The licence is applied, shown, audited and removed.

use std::time::Duration;

use http::StatusCode;
use log_format::event::LicenseTerms;
use log_format::time::Timestamp;
use projections::cluster::license_file::LicenseFile;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};

use super::host::Host;
use super::world::START;
use crate::ports::LicenseFetchError;

const PATH: &str = "/api/v1/license";
const FETCH: &str = "/api/v1/license/fetch";
const DAY: Duration = Duration::from_secs(86_400);

#[tokio::test]
async fn a_licence_is_applied_audited_and_removed() {
    let host = Host::with_customers().await;
    let client = host.user("ana@a.net", "administrator", &[]).await;
    assert_eq!(client.get(PATH).await.ok()["license"], Value::Null);
    let body = json!({ "file": signed_license_file("D14D7D0E", START) });
    let applied = client.put(PATH, &body).await.ok();
    let current = client.get(PATH).await.ok();
    assert_eq!(
        (&applied["license"], &applied["changed"]),
        (&current["license"], &json!(true))
    );
    assert_eq!(
        (&current["license"]["host_limit"], &current["license"]["by"]),
        (&json!(4), &json!("ana@a.net"))
    );
    assert_eq!(client.put(PATH, &body).await.ok()["changed"], false);
    client.delete(PATH).await.ok();
    assert_eq!(client.delete(PATH).await.code(), "no_license");
    host.world.advance(DAY);
    let past = client
        .get(&format!("{PATH}?at={}", applied["log_index"]))
        .await
        .ok();
    assert_eq!(past["license"], current["license"]);
    let records = client.get("/api/v1/audit").await.ok();
    let sentence = |action: &str| {
        let found = records["items"]
            .as_array()
            .unwrap()
            .iter()
            .find(|record| record["action"] == action);
        found.unwrap()["sentence"].as_str().unwrap().to_owned()
    };
    let expected_start =
        r#"User "ana@a.net" applied licence "D14D7D0E" of "Example" for 4 hosts until "#;
    assert!(
        sentence("license.apply").starts_with(expected_start),
        "{records}"
    );
    assert_eq!(
        sentence("license.remove"),
        r#"User "ana@a.net" removed licence "D14D7D0E"."#
    );
}

#[tokio::test]
async fn the_state_follows_the_clock() {
    let host = Host::start();
    host.local_client()
        .put(
            PATH,
            &json!({ "file": signed_license_file("D14D7D0E", START) }),
        )
        .await
        .ok();
    for (days, state) in [
        (0, "valid"),
        (11, "expiring"),
        (30, "grace"),
        (14, "expired"),
    ] {
        host.world.advance(DAY * days);
        assert_eq!(
            host.local_client().get(PATH).await.ok()["license"]["state"],
            state
        );
    }
}

#[tokio::test]
async fn each_refusal_has_its_code_and_writes_nothing() {
    let host = Host::start();
    let client = host.local_client();
    assert_eq!(client.post(FETCH, &json!({})).await.code(), "no_license");
    let good = signed_license_file("D14D7D0E", START);
    client.put(PATH, &json!({ "file": good })).await.ok();
    let before = host.world.applied();
    let older = signed_license_file("D14D7D0E", START.before(DAY));
    for (body, status, code) in [
        (json!({ "file": "hello" }), 422, "invalid_field"),
        (json!({ "file": good, "key": "../x" }), 422, "invalid_field"),
        (
            json!({ "file": good, "key": "0000aaaa" }),
            409,
            "license_other_key",
        ),
        (
            json!({ "file": good.replace(":4,", ":40,") }),
            409,
            "license_signature",
        ),
        (json!({ "file": older }), 409, "license_older"),
    ] {
        let answer = client.put(PATH, &body).await;
        assert_eq!(
            (answer.status.as_u16(), answer.code().as_str()),
            (status, code)
        );
    }
    for (key, status, code) in [
        ("00000001", StatusCode::CONFLICT, "no_license_server"),
        ("00000002", StatusCode::BAD_GATEWAY, "license_not_fetched"),
        ("00000003", StatusCode::BAD_GATEWAY, "license_not_fetched"),
        ("00000004", StatusCode::CONFLICT, "license_other_key"),
    ] {
        let answer = client.post(FETCH, &json!({ "key": key })).await;
        assert_eq!((answer.status, answer.code().as_str()), (status, code));
    }
    assert_eq!(host.world.applied(), before);
    assert_eq!(
        client
            .put(PATH, &json!({ "file": older, "force": true }))
            .await
            .ok()["changed"],
        true
    );
    let refreshed = client.post(FETCH, &json!({})).await.ok();
    assert_eq!(refreshed["license"]["issued_at"], START.to_string());
}

/// The licence server of the tests: the key chooses its answer.
pub(super) fn license_server_answer(key: &str) -> Result<Vec<u8>, LicenseFetchError> {
    match key {
        "00000001" => Err(LicenseFetchError::NoServer),
        "00000002" => Err(LicenseFetchError::Failed(
            "the licence server does not answer".to_owned(),
        )),
        "00000003" => Ok(b"<html>".to_vec()),
        _ => Ok(signed_license_file("D14D7D0E", START).into_bytes()),
    }
}

/// A licence for four hosts that ends 40 days after the tests' start.
pub(super) fn signed_license_file(key: &str, issued_at: Timestamp) -> String {
    let authority = Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap();
    let terms = LicenseTerms {
        key: key.to_owned(),
        authority: authority.public_key().as_ref().try_into().unwrap(),
        customer: "Example".to_owned(),
        host_limit: 4,
        issued_at,
        not_before: None,
        expires_at: START.after(DAY * 40),
    };
    LicenseFile::sign(&terms, &authority).to_string()
}
