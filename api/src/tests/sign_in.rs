//! Users' passwords, links and second factors.

use std::time::Duration;

use projections::access::totp_step;
use serde_json::{Value, json};

use super::host::{Client, Host};
use super::people::PASSWORD;
use crate::auth::totp;
use crate::ports::Reads;

const ANA: &str = "ana@a.net";

/// Advances the clock by one time step, and returns that step's code.
fn next_code(host: &Host, seed: &totp::Seed) -> String {
    host.world.advance(Duration::from_secs(30));
    totp::code(seed, totp_step(host.world.now())).unwrap()
}

/// Sets up a second factor; returns the seed and the recovery codes.
async fn enrol_second_factor(host: &Host, client: &Client) -> (totp::Seed, Value) {
    let offer = client.post("/api/v1/me/totp", &json!({})).await.ok();
    assert!(
        offer["uri"]
            .as_str()
            .unwrap()
            .starts_with("otpauth://totp/Palisade:ana@a.net?")
    );
    let seed = totp::read_seed(offer["secret"].as_str().unwrap()).unwrap();
    let form =
        json!({ "password": PASSWORD, "secret": offer["secret"], "code": next_code(host, &seed) });
    (
        seed,
        client.put("/api/v1/me/totp", &form).await.ok()["recovery_codes"].take(),
    )
}

fn password_link_form(written: &Value, password: &str) -> Value {
    json!({ "link": written["link"]["path"].as_str().unwrap().split_once('#').unwrap().1, "password": password })
}

#[tokio::test]
async fn unknown_invited_and_suspended_users_get_the_answer_of_a_wrong_password() {
    let host = Host::with_customers().await;
    for form in [
        json!({ "email": "1@a.net", "role": "viewer", "password": "another long password" }),
        json!({ "email": "2@a.net", "role": "viewer", "password": PASSWORD, "status": "suspended" }),
        json!({ "email": "3@a.net", "role": "viewer" }),
    ] {
        host.local_client().post("/api/v1/users", &form).await.ok();
    }
    let mut answers = Vec::new();
    for number in 1..=4 {
        let form = json!({ "email": format!("{number}@a.net"), "password": PASSWORD });
        let mut answer = host
            .client()
            .on_machine(number)
            .post("/api/v1/session", &form)
            .await
            .json();
        answer["request_id"].take();
        answers.push(answer);
    }
    answers.dedup();
    assert_eq!(
        (answers.len(), &answers[0]["code"]),
        (1, &json!("wrong_password"))
    );
}

#[tokio::test]
async fn a_link_works_once_and_in_time_and_a_new_password_ends_other_sessions() {
    let host = Host::with_customers().await;
    let invited = host
        .local_client()
        .post("/api/v1/users", &json!({ "email": ANA, "role": "viewer" }))
        .await
        .ok();
    let anonymous = host.client();
    let form = password_link_form(&invited, PASSWORD);
    assert_eq!(
        anonymous.post("/api/v1/password", &form).await.ok()["email"],
        ANA
    );
    assert_eq!(
        anonymous.post("/api/v1/password", &form).await.code(),
        "link_void"
    );
    let reset = host
        .local_client()
        .post("/api/v1/users/ana@a.net/password-link", &json!({}))
        .await
        .ok();
    host.world.advance(Duration::from_secs(15 * 60));
    assert_eq!(
        anonymous
            .post("/api/v1/password", &password_link_form(&reset, PASSWORD))
            .await
            .code(),
        "link_void"
    );
    let own_session = host.session_of(&host.sign_in(ANA, PASSWORD, None).await);
    let other_session = host.session_of(&host.sign_in(ANA, PASSWORD, None).await);
    for (current, status) in [("a guess", 422), (PASSWORD, 200)] {
        let form = json!({ "current": current, "password": "five other words in here" });
        assert_eq!(
            own_session.put("/api/v1/me/password", &form).await.status,
            status
        );
    }
    own_session.get("/api/v1/me").await.ok();
    assert_eq!(
        other_session.get("/api/v1/me").await.code(),
        "unauthenticated"
    );
    assert_eq!(
        host.sign_in(ANA, PASSWORD, None).await.code(),
        "wrong_password"
    );
}

#[tokio::test]
async fn a_code_works_once_and_after_eight_wrong_ones_only_a_recovery_code_does() {
    let host = Host::with_customers().await;
    let (seed, recovery) = enrol_second_factor(&host, &host.user(ANA, "viewer", &[]).await).await;
    let without_code = host.sign_in(ANA, PASSWORD, None).await;
    assert_eq!(
        (
            without_code.code().as_str(),
            without_code.header("set-cookie")
        ),
        ("second_factor_required", "")
    );
    let form = json!({ "email": ANA, "password": PASSWORD, "code": next_code(&host, &seed) });
    for status in [200, 401] {
        assert_eq!(
            host.client()
                .with_header("idempotency-key", "1")
                .post("/api/v1/session", &form)
                .await
                .status,
            status
        );
    }
    for _ in 0..8 {
        assert_eq!(
            host.sign_in(ANA, PASSWORD, Some("000000")).await.code(),
            "wrong_code"
        );
    }
    let code = next_code(&host, &seed);
    let right = Some(code.as_str());
    let recovery_code = recovery[0].as_str();
    for (code, status) in [
        (right, 401),
        (recovery_code, 200),
        (recovery_code, 401),
        (right, 200),
    ] {
        assert_eq!(host.sign_in(ANA, PASSWORD, code).await.status, status);
    }
    let reset = host
        .local_client()
        .post("/api/v1/users/ana@a.net/password-link", &json!({}))
        .await
        .ok();
    assert_eq!(
        host.client()
            .post("/api/v1/password", &password_link_form(&reset, PASSWORD))
            .await
            .code(),
        "second_factor_required"
    );
    host.local_client()
        .delete("/api/v1/users/ana@a.net/totp")
        .await
        .ok();
    host.sign_in(ANA, PASSWORD, None).await.ok();
}

#[tokio::test]
async fn a_role_that_needs_a_second_factor_opens_nothing_before_it() {
    let host = Host::with_customers().await;
    let role =
        json!({ "name": "careful", "privileges": ["sip.read"], "needs_second_factor": true });
    host.local_client().post("/api/v1/roles", &role).await.ok();
    let ana = host.user(ANA, "careful", &["system"]).await;
    assert_eq!(
        ana.get("/api/v1/blocks").await.code(),
        "second_factor_missing"
    );
    assert_eq!(
        ana.post("/api/v1/me/tokens", &json!({ "name": "a" }))
            .await
            .code(),
        "forbidden"
    );
    enrol_second_factor(&host, &ana).await;
    ana.get("/api/v1/blocks").await.ok();
}

#[tokio::test]
async fn a_link_does_not_survive_a_promotion() {
    let host = Host::with_customers().await;
    let invited = host
        .local_client()
        .post("/api/v1/users", &json!({ "email": ANA, "role": "viewer" }))
        .await
        .ok();
    host.local_client()
        .put(
            "/api/v1/users/ana@a.net",
            &json!({ "role": "administrator" }),
        )
        .await
        .ok();
    assert_eq!(
        host.client()
            .post("/api/v1/password", &password_link_form(&invited, PASSWORD))
            .await
            .code(),
        "link_void"
    );
}

#[tokio::test]
async fn a_user_who_needs_a_second_factor_finds_no_way_to_work_without_one() {
    let host = Host::with_customers().await;
    let local = host.local_client();
    let own_path = "/api/v1/users/ana@a.net";
    let ana = host.user(ANA, "partition-admin", &["bank"]).await;
    let token = host.token(&ana, json!({})).await;
    let user = |email, role| json!({ "email": email, "role": role, "partitions": ["bank"] });
    local
        .post("/api/v1/users", &user("ben@a.net", "viewer"))
        .await
        .ok();
    let privileges = local.get("/api/v1/roles/partition-admin").await.ok()["privileges"].take();
    let role = |name, is_strict| json!({ "name": name, "partition": "bank", "privileges": privileges, "needs_second_factor": is_strict });
    local
        .post("/api/v1/roles", &role("strict", true))
        .await
        .ok();
    local.put(own_path, &json!({ "role": "strict" })).await.ok();
    enrol_second_factor(&host, &ana).await;
    for client in [&ana, &token] {
        let relaxed = json!({ "privileges": privileges, "needs_second_factor": false });
        for answer in [
            client
                .put(own_path, &json!({ "role": "partition-admin" }))
                .await,
            client.put("/api/v1/roles/strict", &relaxed).await,
            client.post("/api/v1/roles", &role("lax", false)).await,
            client
                .post("/api/v1/users", &user("twin@a.net", "partition-admin"))
                .await,
            client
                .put(
                    "/api/v1/users/ben@a.net",
                    &json!({ "role": "partition-admin" }),
                )
                .await,
            client
                .post("/api/v1/users/ben@a.net/password-link", &json!({}))
                .await,
        ] {
            assert_eq!(answer.code(), "forbidden");
        }
    }
    token
        .post("/api/v1/users", &user("cy@a.net", "strict"))
        .await
        .ok();
    token
        .put("/api/v1/users/ben@a.net", &json!({ "status": "suspended" }))
        .await
        .ok();
}

#[tokio::test]
async fn a_token_does_not_move_its_owners_security_mails() {
    let host = Host::with_customers().await;
    let ana = host.user(ANA, "partition-admin", &["bank"]).await;
    let own_path = "/api/v1/users/ana@a.net";
    let token = host.token(&ana, json!({})).await;
    let moved = json!({ "email": "thief@b.net" });
    assert_eq!(token.put(own_path, &moved).await.code(), "forbidden");
    token
        .put(own_path, &json!({ "email": ANA, "phone": "4711" }))
        .await
        .ok();
    ana.put(own_path, &moved).await.ok();
}
