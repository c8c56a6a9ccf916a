//! Writes: blocks, settings and their refusals.

use std::time::Duration;

use http::StatusCode;
use log_format::event::{Evidence, SettingChange};
use log_format::ids::HostId;
use projections::model::CommandBody;
use serde_json::{Value, json};

use super::host::{Answer, Client, Host};
use crate::ports::SubmitError;

const SETTINGS: &str = "/api/v1/settings/firewall";

async fn block(client: &Client, body: Value) -> Answer {
    client.post("/api/v1/blocks", &body).await
}

#[tokio::test]
async fn a_manual_block_has_name_and_note() {
    let host = Host::start();
    let client = host.signed_in().await;
    let answer = block(
        &client,
        json!({ "address": "::ffff:203.0.113.9", "seconds": 600, "note": "called twice" }),
    )
    .await;
    assert_eq!(answer.status, StatusCode::CREATED);
    let listed = client
        .get(&format!(
            "/api/v1/blocks?min_index={}",
            answer.json()["log_index"]
        ))
        .await
        .json();
    let listed = &listed["items"][0];
    assert_eq!(listed["address"], "203.0.113.9");
    assert_eq!(listed["block_id"], answer.json()["block_id"]);
    assert_eq!(
        (&listed["by"], &listed["note"]),
        (&json!("administrator"), &json!("called twice"))
    );
    assert_eq!(
        (&listed["type"], &listed["count"], &listed["victim"]),
        (&json!(null), &json!(0), &json!(null))
    );
    assert_eq!(
        host.local_client()
            .delete("/api/v1/blocks/203.0.113.9")
            .await
            .status,
        StatusCode::OK
    );
    assert_eq!(client.get("/api/v1/blocks").await.json()["total"], 0);
}

#[tokio::test]
async fn the_same_idempotency_key_takes_effect_once() {
    let host = Host::start();
    let client = host.local_client().with_header("idempotency-key", "key-1");
    let first = block(&client, json!({ "address": "192.0.2.1" })).await;
    let applied = host.world.applied();
    let again = block(&client, json!({ "address": "192.0.2.1" })).await;
    assert_eq!(
        (again.status, again.json()),
        (StatusCode::CREATED, first.json())
    );
    assert_eq!(host.world.applied(), applied, "nothing new was written");
    let quoted = host
        .local_client()
        .with_header("idempotency-key", "\"key-1\"");
    assert_eq!(
        block(&quoted, json!({ "address": "192.0.2.1" }))
            .await
            .json(),
        first.json()
    );
    let other = block(&client, json!({ "address": "192.0.2.2" })).await;
    assert_eq!(
        (other.status.as_u16(), other.code().as_str()),
        (422, "idempotency_key_reused")
    );
    assert_eq!(host.world.applied(), applied);
    let second = host.local_client().with_header("idempotency-key", "key-2");
    assert_eq!(
        block(&second, json!({ "address": "192.0.2.1", "seconds": 60 }))
            .await
            .code(),
        "already_blocked"
    );
    let corrected = block(&second, json!({ "address": "192.0.2.2" })).await;
    assert_eq!(
        corrected.status,
        StatusCode::CREATED,
        "a refused request leaves its key free"
    );
    let unkeyed = block(
        &host.local_client(),
        json!({ "address": "192.0.2.1", "seconds": 60 }),
    )
    .await;
    assert_eq!(
        (unkeyed.status, unkeyed.code().as_str()),
        (StatusCode::CONFLICT, "already_blocked")
    );
}

#[tokio::test]
async fn a_batch_is_blocked_together_and_names_a_refused_item() {
    let host = Host::start();
    let client = host.local_client().with_header("idempotency-key", "key-1");
    let batch = |items: Value| json!({ "items": items });
    let posted = batch(
        json!([{ "address": "192.0.2.1", "note": "one" }, { "address": "192.0.2.2", "seconds": 60 }]),
    );
    let first = client.post("/api/v1/blocks/batch", &posted).await;
    assert_eq!(first.status, StatusCode::CREATED, "{}", first.body);
    let applied = host.world.applied();
    assert_eq!(first.json()["log_index"], applied.get());
    let again = client.post("/api/v1/blocks/batch", &posted).await;
    assert_eq!(
        (again.json(), host.world.applied()),
        (first.json(), applied),
        "nothing new was written"
    );
    let listed = client.get("/api/v1/blocks?sort=address").await.json();
    for (position, address) in ["192.0.2.1", "192.0.2.2"].into_iter().enumerate() {
        let row = &listed["items"][position];
        assert_eq!(
            (&row["address"], &row["block_id"]),
            (&json!(address), &first.json()["block_ids"][position])
        );
    }
    let client = host.local_client();
    for (items, status, code, field) in [
        (
            json!([{ "address": "192.0.2.3" }, { "address": "192.0.2" }]),
            422,
            "invalid_field",
            "items[1].address",
        ),
        (
            json!([{ "address": "192.0.2.3", "seconds": 0 }]),
            422,
            "invalid_field",
            "items[0].seconds",
        ),
        (
            json!([{ "address": "192.0.2.3" }, { "address": "192.0.2.3" }]),
            422,
            "invalid_field",
            "items[1].address",
        ),
        (json!([]), 422, "invalid_field", "items"),
    ] {
        let answer = client.post("/api/v1/blocks/batch", &batch(items)).await;
        assert_eq!(
            (answer.status.as_u16(), answer.code().as_str()),
            (status, code),
            "{}",
            answer.body
        );
        assert_eq!(answer.json()["field"], field);
    }
    let itself = batch(json!([{ "address": "192.0.2.3" }, { "address": "127.0.0.1" }]));
    assert_eq!(
        client.post("/api/v1/blocks/batch", &itself).await.code(),
        "never_blocked"
    );
    let with_blocked_address =
        batch(json!([{ "address": "192.0.2.3" }, { "address": "192.0.2.2", "seconds": 1 }]));
    let answer = client
        .post("/api/v1/blocks/batch", &with_blocked_address)
        .await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::CONFLICT, "already_blocked")
    );
    assert_eq!(host.world.applied(), applied, "all or none");
}

#[tokio::test]
async fn refusals_have_the_rules_code_and_text() {
    let host = Host::start();
    let client = host.local_client();
    for (answer, status, code) in [
        (
            client.delete("/api/v1/blocks/192.0.2.1").await,
            StatusCode::CONFLICT,
            "not_listed",
        ),
        (
            block(&client, json!({ "address": "224.0.0.1" })).await,
            StatusCode::CONFLICT,
            "never_blocked",
        ),
        (
            client.delete("/api/v1/blocks/nonsense").await,
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid_field",
        ),
        (
            block(
                &client,
                json!({ "address": "192.0.2.1", "note": "\u{202e}" }),
            )
            .await,
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid_field",
        ),
    ] {
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (status, code),
            "{}",
            answer.body
        );
    }
    let answer = block(&client, json!({ "address": "192.0.2.1", "seconds": 0 })).await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::UNPROCESSABLE_ENTITY, "invalid_field")
    );
    assert_eq!(
        (&answer.json()["field"], &answer.json()["rejection"]),
        (&json!("seconds"), &json!("out_of_range"))
    );
}

#[tokio::test]
async fn blocking_your_own_exempt_address_is_refused_without_asking_to_confirm() {
    let host = Host::start();
    let client = host.local_client();
    for body in [
        json!({ "address": "127.0.0.1" }),
        json!({ "address": "::ffff:127.0.0.1", "confirm": true }),
    ] {
        let answer = block(&client, body).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::CONFLICT, "never_blocked")
        );
        assert!(
            answer.json()["detail"]
                .as_str()
                .unwrap()
                .starts_with("address: 127.0.0.1 is "),
            "{}",
            answer.body
        );
    }
}

#[tokio::test]
async fn an_unblocked_address_can_be_allowed_temporarily() {
    let host = Host::start();
    host.world
        .attack("2001:db8::5", b"sipsak", Evidence::Proven);
    let client = host.local_client();
    let answer = client
        .delete("/api/v1/blocks/2001%3Adb8%3A%3A5?allow_seconds=600")
        .await;
    assert_eq!(
        (answer.status, &answer.json()["log_index"]),
        (StatusCode::OK, &json!(host.world.applied().get()))
    );
    let refused = block(&client, json!({ "address": "2001:db8::5" })).await;
    assert_eq!(refused.code(), "allowlisted");
    let detail = refused.json()["detail"].as_str().unwrap().to_owned();
    assert!(
        detail.starts_with("address: 2001:db8::5 is ") && detail.contains("palisade allow remove"),
        "{detail}"
    );
    // The allowance is taken back by replacing it with a short one.
    assert_eq!(
        client
            .delete("/api/v1/blocks/2001:db8::5?allow_seconds=1")
            .await
            .status,
        StatusCode::OK
    );
    host.world.advance(Duration::from_secs(2));
    assert_eq!(
        block(&client, json!({ "address": "2001:db8::5" }))
            .await
            .status,
        StatusCode::CREATED
    );
}

#[tokio::test]
async fn outages_say_what_to_do() {
    let host = Host::start();
    let client = host.local_client();
    for (error, code) in [
        (
            SubmitError::NoLeader {
                hint: Some(HostId::new(2)),
            },
            "no_leader",
        ),
        (SubmitError::Busy, "busy"),
        (SubmitError::Unknown, "outcome_unknown"),
    ] {
        host.world.fail(error);
        let answer = block(&client, json!({ "address": "192.0.2.1" })).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::SERVICE_UNAVAILABLE, code)
        );
        assert_eq!(answer.header("retry-after"), "1");
        let problem = answer.json();
        assert_eq!(
            problem["leader"].as_str(),
            (code == "no_leader").then_some("2")
        );
        assert_eq!(
            problem["idempotency_key"].is_string(),
            code == "outcome_unknown"
        );
    }
}

#[tokio::test]
async fn settings_only_change_from_the_current_version() {
    let host = Host::start();
    let client = host.signed_in().await;
    let current = client.get(SETTINGS).await;
    assert_eq!(current.header("etag"), "\"0\"");
    let mut wanted = current.json();
    wanted["bad_registrations_per_minute"] = json!(5);
    wanted["sip_ports"] = json!([{ "first": 5060, "last": 5062 }]);
    assert_eq!(
        client.put(SETTINGS, &wanted).await.status,
        StatusCode::PRECONDITION_REQUIRED
    );
    for tag in ["0", "*", "W/\"0\"", "\"x\""] {
        assert_eq!(
            client
                .clone()
                .with_header("if-match", tag)
                .put(SETTINGS, &wanted)
                .await
                .code(),
            "invalid_parameter",
            "{tag}"
        );
    }
    let keyed = client
        .clone()
        .with_header("if-match", "\"0\"")
        .with_header("idempotency-key", "key-1");
    let first = keyed.put(SETTINGS, &wanted).await;
    assert_eq!(
        (first.status, first.header("etag")),
        (StatusCode::OK, "\"1\"")
    );
    assert_eq!(
        first.json(),
        json!({ "version": 1, "log_index": host.world.applied().get() })
    );
    let again = keyed.put(SETTINGS, &wanted).await;
    assert_eq!(
        (again.status, again.json()),
        (StatusCode::OK, first.json()),
        "a client that missed the answer repeats the request"
    );
    let late = client
        .clone()
        .with_header("if-match", "\"0\"")
        .with_header("idempotency-key", "another")
        .put(SETTINGS, &wanted)
        .await;
    assert_eq!(
        (late.status, late.code().as_str()),
        (StatusCode::PRECONDITION_FAILED, "changed_meanwhile")
    );
    let early = client.clone().with_header("if-match", "\"9\"");
    wanted["version"] = json!(9);
    assert_eq!(early.put(SETTINGS, &wanted).await.code(), "not_caught_up");
    let now = client.get(SETTINGS).await.json();
    assert_eq!(
        (&now["bad_registrations_per_minute"], &now["version"]),
        (&json!(5), &json!(1))
    );
    let same = client
        .clone()
        .with_header("if-match", "\"1\"")
        .put(SETTINGS, &now)
        .await;
    assert_eq!(
        same.json(),
        json!({ "version": 1, "log_index": host.world.applied().get() }),
        "nothing was different"
    );
}

#[tokio::test]
async fn presets_and_single_rules_can_be_changed() {
    let host = Host::start();
    let client = host.signed_in().await;
    let preset = format!("{SETTINGS}/preset");
    assert_eq!(client.get(SETTINGS).await.json()["preset"], "standard");
    let unknown = client
        .clone()
        .with_header("if-match", "\"0\"")
        .put(&preset, &json!({ "preset": "strict" }))
        .await;
    assert_eq!(unknown.code(), "invalid_field");
    let body = json!({ "preset": "sipprot-compat" });
    let chosen = client
        .clone()
        .with_header("if-match", "\"0\"")
        .put(&preset, &body)
        .await;
    assert_eq!(
        (chosen.status, chosen.header("etag")),
        (StatusCode::OK, "\"1\"")
    );
    let mut now = client.get(SETTINGS).await.json();
    assert_eq!(
        (&now["preset"], &now["block_seconds"]),
        (&json!("sipprot-compat"), &json!([3600]))
    );
    assert_eq!(
        (&now["rules"]["tftp"], &now["rules"]["sweep"]),
        (&json!("enforce"), &json!("observe"))
    );
    now["rules"] = json!({ "sweep": "off" });
    let changed = client
        .clone()
        .with_header("if-match", "\"1\"")
        .put(SETTINGS, &now)
        .await;
    assert_eq!(changed.status, StatusCode::OK);
    let now = client.get(SETTINGS).await.json();
    assert_eq!(
        (&now["preset"], &now["rules"]["sweep"]),
        (&json!(null), &json!("off"))
    );
    assert_eq!(
        now["rules"]["decoy"], "observe",
        "a rule that is not named keeps its mode"
    );
}

#[tokio::test]
async fn invalid_settings_name_their_field() {
    let host = Host::start();
    let client = host.local_client().with_header("if-match", "\"0\"");
    let current = client.get(SETTINGS).await.json();
    for (field, value, rejection) in [
        ("sip_ports", json!([]), "empty_list"),
        (
            "sip_ports",
            json!([{ "first": 5062, "last": 5060 }]),
            "port_range",
        ),
        ("bad_registrations_per_minute", json!(0), "out_of_range"),
        ("block_seconds", json!([1]), "out_of_range"),
        ("block_threshold", json!(33), "out_of_range"),
        ("blocked_user_agents", json!([" "]), "blank_entry"),
    ] {
        let mut wanted = current.clone();
        wanted[field] = value;
        let answer = client.put(SETTINGS, &wanted).await;
        assert_eq!(
            (answer.status, answer.code().as_str()),
            (StatusCode::UNPROCESSABLE_ENTITY, "invalid_field"),
            "{field}"
        );
        assert_eq!(
            (&answer.json()["field"], &answer.json()["rejection"]),
            (&json!(field), &json!(rejection))
        );
    }
    let mut wanted = current;
    wanted["version"] = json!(3);
    assert_eq!(
        client.put(SETTINGS, &wanted).await.json()["field"],
        "version"
    );
    assert_eq!(client.get(SETTINGS).await.json()["version"], 0);
}

#[tokio::test]
async fn countries_that_lock_out_known_addresses_require_two_confirmations() {
    let host = Host::start();
    let client = host.signed_in().await;
    let current = client.get(SETTINGS).await.json();
    let with = |enabled: bool, policy: &str, countries: Value| {
        let mut wanted = current.clone();
        wanted["geo"] = json!({ "enabled": enabled, "policy": policy, "countries": countries });
        wanted.as_object_mut().unwrap().remove("version");
        wanted
    };
    let at_version = |version: u64| {
        client
            .clone()
            .with_header("if-match", &format!("\"{version}\""))
    };

    let refused = at_version(0)
        .put(SETTINGS, &with(true, "deny", json!(["DE", "PL"])))
        .await;
    assert_eq!(
        (refused.status, refused.code().as_str()),
        (StatusCode::CONFLICT, "would_lock_out")
    );
    let problem = refused.json();
    assert_eq!(
        (&problem["address"], &problem["registered_sources"]),
        (&json!("127.0.0.1"), &json!(17))
    );
    assert!(
        problem["detail"]
            .as_str()
            .unwrap()
            .contains("your own address 127.0.0.1 (DE), 17 phones"),
        "{problem}"
    );
    let phones = at_version(0)
        .put(SETTINGS, &with(true, "allow", json!(["DE"])))
        .await;
    assert_eq!(phones.code(), "would_lock_out", "telephones are in PL");
    assert_eq!(
        at_version(0)
            .put(SETTINGS, &with(true, "deny", json!(["DE", "x"])))
            .await
            .code(),
        "invalid_field"
    );

    let confirmed = format!("{SETTINGS}?confirm=true");
    assert_eq!(
        at_version(0)
            .put(&confirmed, &with(true, "deny", json!(["DE"])))
            .await
            .status,
        StatusCode::OK
    );
    let geo = client.get(SETTINGS).await.json()["geo"].clone();
    assert_eq!(
        (&geo["enabled"], &geo["countries"]),
        (&json!(true), &json!(["DE"]))
    );
    assert!(geo["confirm_until"].is_string(), "{geo}");
    assert!(
        (119..=120).contains(&geo["confirm_seconds"].as_u64().unwrap()),
        "{geo}"
    );
    let confirm = format!("{SETTINGS}/confirm");
    assert_eq!(
        client.post(&confirm, &json!({})).await.status,
        StatusCode::OK
    );
    assert_eq!(
        client.get(SETTINGS).await.json()["geo"]["confirm_until"],
        json!(null)
    );
    assert_eq!(
        client.post(&confirm, &json!({})).await.json()["version"],
        2,
        "nothing is on trial any more"
    );

    // No known address is locked out by less protection, or by a country without known addresses.
    assert_eq!(
        at_version(2)
            .put(SETTINGS, &with(false, "deny", json!(["DE"])))
            .await
            .status,
        StatusCode::OK
    );
    assert_eq!(
        at_version(3)
            .put(SETTINGS, &with(true, "deny", json!(["CN"])))
            .await
            .status,
        StatusCode::OK
    );
    let geo = client.get(SETTINGS).await.json()["geo"].clone();
    assert_eq!(
        (&geo["countries"], &geo["confirm_until"]),
        (&json!(["CN"]), &json!(null)),
        "so it stays"
    );
    let unknown = at_version(4)
        .put(SETTINGS, &with(true, "deny", json!(["CN", "XX"])))
        .await;
    assert_eq!(unknown.code(), "invalid_field");
    assert!(
        unknown.json()["detail"]
            .as_str()
            .unwrap()
            .contains("'XX' is not a country code; use two letters, such as CN")
    );
}

#[tokio::test]
async fn a_patch_changes_only_what_it_names() {
    let host = Host::start();
    let client = host
        .local_client()
        .with_header("content-type", "application/merge-patch+json");
    let patch = async |client: &Client, body: Value| {
        client
            .send(http::Method::PATCH, SETTINGS, &body.to_string())
            .await
    };
    let mut expected = client.get(SETTINGS).await.json();
    let wanted = json!({ "block_threshold": 5, "rules": { "sweep": "observe" }, "geo": { "countries": ["PL"] } });
    assert_eq!(patch(&client, wanted.clone()).await.header("etag"), "\"1\"");
    assert_eq!(
        patch(&client, wanted).await.header("etag"),
        "\"1\"",
        "repeating it changes nothing"
    );
    expected["block_threshold"] = json!(5);
    expected["rules"]["sweep"] = json!("observe");
    expected["geo"]["countries"] = json!(["PL"]);
    expected["version"] = json!(1);
    expected["preset"] = Value::Null;
    assert_eq!(expected["chosen"], false);
    expected["chosen"] = json!(true);
    for (invalid_patch, code) in [
        (json!([]), "invalid_json"),
        (json!({ "treshold": 5 }), "invalid_json"),
        (json!({ "block_threshold": "5" }), "invalid_json"),
        (json!({ "block_threshold": 33 }), "invalid_field"),
        (json!({ "webhook": null }), "invalid_field"),
        (json!({ "preset": "standard" }), "invalid_field"),
    ] {
        assert_eq!(
            patch(&client, invalid_patch.clone()).await.code(),
            code,
            "{invalid_patch}"
        );
    }
    let late = client.clone().with_header("if-match", "\"0\"");
    assert_eq!(
        patch(&late, json!({ "mode": "watch" })).await.code(),
        "changed_meanwhile"
    );
    assert_eq!(client.get(SETTINGS).await.json(), expected);
}

#[tokio::test]
async fn a_patch_without_a_version_is_applied_after_changes_that_overtake_it() {
    let host = Host::start();
    let client = host
        .local_client()
        .with_header("content-type", "application/json");
    let other = |expected_version| CommandBody::ChangeSettings {
        expected_version,
        changes: vec![SettingChange::FeedQuorum(2)],
    };
    let patch = async |client: &Client, threshold: u32| {
        client
            .send(
                http::Method::PATCH,
                SETTINGS,
                &json!({ "block_threshold": threshold }).to_string(),
            )
            .await
    };
    host.world.overtake_with((0..2).map(other));
    assert_eq!(patch(&client, 5).await.json()["version"], 3);
    let settings = client.get(SETTINGS).await.json();
    assert_eq!(
        (&settings["block_threshold"], &settings["feed_quorum"]),
        (&json!(5), &json!(2))
    );

    host.world.overtake_with([other(3)]);
    assert_eq!(
        patch(&client.clone().with_header("if-match", "\"3\""), 6)
            .await
            .code(),
        "changed_meanwhile"
    );
    host.world.overtake_with((4..100).map(other));
    assert_eq!(
        patch(&client, 6).await.code(),
        "changed_meanwhile",
        "the tries have a bound"
    );
    assert_eq!(client.get(SETTINGS).await.json()["block_threshold"], 5);
}
