//! Credentials, sessions and cross-site requests.

use api_types::routes::{PREFIX, Permission};
use http::{Method, StatusCode};
use serde_json::json;

use super::host::{Answer, Client, Host};
use crate::routes::{Binding, routes};

fn path_of(route: &Binding) -> String {
    [PREFIX, &route.path.replace("{address}", "192.0.2.1")].concat()
}

async fn call_route(client: &Client, route: &Binding) -> Answer {
    let client = client
        .clone()
        .with_header("content-type", "application/json");
    client
        .send(route.method.clone(), &path_of(route), "{}")
        .await
}

#[tokio::test]
async fn every_other_route_needs_credentials() {
    let host = Host::start();
    let before = host.world.applied();
    let anonymous = host.client();
    let strangers = [
        anonymous.clone(),
        anonymous.clone().with_header(
            "authorization",
            "Bearer AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        ),
        anonymous
            .clone()
            .with_header("authorization", &format!("Basic {}", host.local_token)),
        anonymous.clone().with_header(
            "cookie",
            "palisade-session=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        ),
        anonymous
            .clone()
            .with_header("cookie", &format!("__Host-session={}", host.local_token)),
    ];
    for route in routes().filter(|route| route.permission != Permission::Public) {
        for stranger in &strangers {
            let answer = call_route(stranger, route).await;
            assert_eq!(answer.status, StatusCode::UNAUTHORIZED, "{route:?}");
            assert_eq!(answer.code(), "unauthenticated");
        }
    }
    assert_eq!(host.world.applied(), before, "nothing was written");
}

#[tokio::test]
async fn only_signing_in_needs_no_credentials() {
    let open: Vec<_> = routes()
        .filter(|route| route.permission == Permission::Public)
        .map(|route| route.path)
        .collect();
    assert_eq!(open, ["/session", "/password"]);
}

#[tokio::test]
async fn unknown_cookies_ask_the_leader_only_a_few_at_a_time() {
    let host = Host::start();
    host.world.stall_reads();
    let client = host
        .client()
        .with_header("cookie", &format!("palisade-session={}", "A".repeat(43)));
    let answers =
        futures_util::future::join_all((0..20).map(|_| client.get("/api/v1/blocks"))).await;
    assert!(
        answers
            .iter()
            .all(|answer| answer.status == StatusCode::UNAUTHORIZED)
    );
    let peak = host.world.stall_reads();
    assert!(
        (1..=crate::auth::resume::MAX_UNKNOWN_COOKIES).contains(&peak),
        "{peak}"
    );
}

#[tokio::test]
async fn a_wrong_bearer_token_fails_despite_a_valid_cookie() {
    let host = Host::start();
    let client = host
        .signed_in()
        .await
        .with_header("authorization", "Bearer wrong");
    assert_eq!(
        client.get("/api/v1/summary").await.status,
        StatusCode::UNAUTHORIZED
    );
}

#[tokio::test]
async fn writes_by_cookie_require_the_csrf_token() {
    let host = Host::start();
    let signed_in = host.signed_in().await;
    let before = host.world.applied();
    let without_token = signed_in.clone().without_header("x-csrf-token");
    let wrong_token = without_token.clone().with_header(
        "x-csrf-token",
        "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
    );
    let guarded = routes().filter(|route| route.permission != Permission::Public);
    for route in guarded.filter(|route| !route.method.is_safe()) {
        for client in [&without_token, &wrong_token] {
            let answer = call_route(client, route).await;
            assert_eq!(
                (answer.status, answer.code().as_str()),
                (StatusCode::FORBIDDEN, "cross_site"),
                "{route:?}"
            );
        }
    }
    assert_eq!(host.world.applied(), before, "nothing was written");
    assert_eq!(
        without_token.get("/api/v1/summary").await.status,
        StatusCode::OK,
        "reading needs no token"
    );
}

#[tokio::test]
async fn writes_from_other_sites_are_refused() {
    let host = Host::start();
    let signed_in = host.signed_in().await;
    let origin = format!("http://{}", signed_in.address);
    let body = json!({ "address": "192.0.2.77" });
    for (name, value) in [
        ("origin", "https://evil.example"),
        ("origin", "null"),
        ("origin", "http://127.0.0.1:1"),
        ("sec-fetch-site", "cross-site"),
        ("sec-fetch-site", "same-site"),
    ] {
        let answer = signed_in
            .clone()
            .with_header(name, value)
            .post("/api/v1/blocks", &body)
            .await;
        assert_eq!(answer.code(), "cross_site", "{name}: {value}");
        let answer = host
            .client()
            .with_header(name, value)
            .post("/api/v1/session", &json!({ "password": "x" }))
            .await;
        assert_eq!(answer.code(), "cross_site", "signing in, {name}: {value}");
    }
    let twice = signed_in
        .clone()
        .with_header("origin", &origin)
        .with_header("origin", "https://evil.example");
    assert_eq!(
        twice.post("/api/v1/blocks", &body).await.code(),
        "cross_site"
    );
    let console = signed_in
        .with_header("origin", &origin)
        .with_header("sec-fetch-site", "same-origin");
    assert_eq!(
        console.post("/api/v1/blocks", &body).await.status,
        StatusCode::CREATED
    );
}

#[tokio::test]
async fn only_the_local_command_line_makes_one_time_passwords() {
    let host = Host::start();
    let path = "/api/v1/one-time-passwords";
    let answer = host.signed_in().await.send(Method::POST, path, "").await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::FORBIDDEN, "local_only")
    );
    let older = host.http_server.issue_one_time_password().unwrap();
    let answer = host.local_client().send(Method::POST, path, "").await;
    assert_eq!(answer.status, StatusCode::CREATED);
    let newer = answer.json()["password"].as_str().unwrap().to_owned();
    let sign_in = |password: String| {
        let client = host.client();
        async move {
            client
                .post("/api/v1/session", &json!({ "password": password }))
                .await
                .status
        }
    };
    assert_eq!(
        sign_in(older).await,
        StatusCode::OK,
        "a colleague's password does not replace it"
    );
    assert_eq!(sign_in(newer.clone()).await, StatusCode::OK);
    assert_eq!(
        sign_in(newer).await,
        StatusCode::UNAUTHORIZED,
        "it is spent"
    );
}

#[tokio::test]
async fn a_password_opens_one_session_despite_parallel_attempts() {
    let host = Host::start();
    let password = json!({ "password": host.http_server.issue_one_time_password().unwrap() });
    let client = host.client();
    let attempt = || client.post("/api/v1/session", &password);
    let (one, two, three) = tokio::join!(attempt(), attempt(), attempt());
    let opened = [one, two, three]
        .iter()
        .filter(|answer| answer.status == StatusCode::OK)
        .count();
    assert_eq!(opened, 1);
}

#[tokio::test]
async fn a_wrong_password_gets_the_same_answer_as_without_a_pending_one() {
    let host = Host::start();
    let attempt = json!({ "password": "00000-00000-00000-00000-00000" });
    let none_pending = host.client().post("/api/v1/session", &attempt).await;
    host.http_server.issue_one_time_password().unwrap();
    let one_pending = host.client().post("/api/v1/session", &attempt).await;
    assert_eq!(one_pending.code(), "wrong_password");
    let visible_parts = |answer: &Answer| {
        (
            answer.status,
            answer.json()["detail"].clone(),
            answer.json()["title"].clone(),
        )
    };
    assert_eq!(visible_parts(&one_pending), visible_parts(&none_pending));
}

#[tokio::test]
async fn guessing_is_slowed_down() {
    let host = Host::start();
    let password = host.http_server.issue_one_time_password().unwrap();
    let mut wrong_guesses = 0;
    // Each guess makes the next wait longer; a slow machine may hash through the first waits.
    while host
        .client()
        .post("/api/v1/session", &json!({ "password": "guess" }))
        .await
        .code()
        == "wrong_password"
    {
        wrong_guesses += 1;
        assert!(wrong_guesses < 10, "{wrong_guesses} guesses in a row");
    }
    assert!(wrong_guesses >= 3, "a person's slips cost nothing");
    let answer = host
        .client()
        .post("/api/v1/session", &json!({ "password": password }))
        .await;
    assert_eq!(
        (answer.status, answer.code().as_str()),
        (StatusCode::TOO_MANY_REQUESTS, "too_many_attempts")
    );
    assert!(
        answer
            .header("retry-after")
            .parse::<u64>()
            .is_ok_and(|seconds| seconds > 0)
    );
}

#[tokio::test]
async fn spaces_and_capitals_in_a_password_are_ignored() {
    let host = Host::start();
    let password = host.http_server.issue_one_time_password().unwrap();
    let entered = format!("  {} ", password.replace('-', " ").to_uppercase());
    let answer = host
        .client()
        .post("/api/v1/session", &json!({ "password": entered }))
        .await;
    assert_eq!(answer.status, StatusCode::OK);
}

#[tokio::test]
async fn a_session_can_be_shown_and_ended() {
    let host = Host::start();
    let client = host.signed_in().await;
    let session = client.get("/api/v1/session").await.json();
    assert_eq!(session["name"], "administrator");
    assert_eq!(session["host"], "pbx-a");
    assert_eq!(session["version"], "0.1.0");
    assert_eq!(
        session["expires_at"].as_str().map(|at| &at[..13]),
        Some("2026-01-01T11")
    );
    let ended = client.delete("/api/v1/session").await;
    assert_eq!(ended.status, StatusCode::NO_CONTENT);
    assert!(ended.header("set-cookie").contains("Max-Age=0"));
    assert_eq!(
        client.get("/api/v1/session").await.code(),
        "unauthenticated"
    );
    let local = host.local_client().get("/api/v1/session").await.json();
    assert_eq!(
        (&local["name"], &local["csrf_token"]),
        (&json!("local"), &json!(null))
    );
}

#[tokio::test]
async fn the_cookie_has_strict_attributes() {
    let host = Host::start();
    let password = host.http_server.issue_one_time_password().unwrap();
    let answer = host
        .client()
        .post("/api/v1/session", &json!({ "password": password }))
        .await;
    let cookie = answer.header("set-cookie");
    assert!(cookie.starts_with("palisade-session="), "{cookie}");
    assert!(
        cookie.ends_with("; Path=/; HttpOnly; SameSite=Strict; Max-Age=43200"),
        "{cookie}"
    );
    assert_eq!(answer.header("cache-control"), "no-store");
}

#[tokio::test]
async fn only_configured_host_names_are_answered() {
    let names = vec!["pbx.example".to_owned()];
    let host = Host::start_with(
        crate::Transport::PlainOnLoopback,
        crate::Limits::default(),
        names,
    );
    for name in [
        "PBX.example:8443",
        "pbx.example.",
        "localhost:9",
        "192.0.2.1",
        "[2001:db8::1]:8443",
    ] {
        assert_eq!(
            host.local_client()
                .with_header("host", name)
                .get("/api/v1/summary")
                .await
                .status,
            StatusCode::OK,
            "{name}"
        );
    }
    for host in [host, Host::start()] {
        for name in ["evil.example", "pbx.example.evil.example", ""] {
            let answer = host
                .local_client()
                .with_header("host", name)
                .get("/api/v1/summary")
                .await;
            assert_eq!(
                (answer.status, answer.code().as_str()),
                (StatusCode::MISDIRECTED_REQUEST, "unknown_host")
            );
        }
        let twice = host
            .client()
            .with_header("host", "localhost")
            .with_header("host", "localhost");
        assert_eq!(twice.get("/").await.code(), "unknown_host");
    }
}

#[tokio::test]
async fn the_local_token_opens_nothing_from_another_machine() {
    let host = Host::start();
    for thief in [
        host.local_client().on_machine(2),
        host.local_client()
            .with_header("x-forwarded-for", "192.0.2.1"),
    ] {
        for route in routes().filter(|route| route.permission != Permission::Public) {
            assert_eq!(
                call_route(&thief, route).await.code(),
                "unauthenticated",
                "{route:?}"
            );
        }
    }
    assert_eq!(
        host.signed_in()
            .await
            .on_machine(2)
            .get("/api/v1/summary")
            .await
            .status,
        StatusCode::OK
    );
}

#[tokio::test]
async fn strangers_who_take_every_place_do_not_hold_up_the_command_line() {
    let header_time = std::time::Duration::from_secs(3_600);
    let limits = crate::Limits {
        connections: 4,
        header_time,
        ..crate::Limits::default()
    };
    let host = Host::start_with(crate::Transport::PlainOnLoopback, limits, vec![]);
    let mut silent = Vec::new();
    for machine in 2..8 {
        silent.push(host.client().on_machine(machine).connect().await);
    }
    let answered =
        tokio::time::timeout(header_time / 60, host.local_client().get("/metrics")).await;
    assert!(answered.unwrap().body.contains(
        "
palisade_api_connections_refused_total 2
"
    ));
}

#[tokio::test]
async fn a_sign_in_without_a_leader_reaches_the_log_later() {
    let host = Host::start();
    let reporter = host.http_server.sign_in_reporter();
    let this = log_format::ids::HostId::new(1);
    host.world
        .fail(crate::ports::SubmitError::NoLeader { hint: None });
    let one = host.signed_in().await;
    let other = host.signed_in().await;
    assert_eq!(one.delete("/api/v1/sessions").await.json()["ended"], 1);
    assert_eq!(other.get("/api/v1/session").await.code(), "unauthenticated");
    assert_eq!(
        one.get("/api/v1/sessions").await.json()["items"][0]["this"],
        true
    );
    reporter.run_once(this).await.unwrap_err();
    host.world.recover();
    reporter.run_once(this).await.unwrap();
    let log = one.get("/api/v1/log").await.body;
    // The address appears in both sign-ins, and in the request that ends a session.
    assert_eq!(
        ["from 127.0.0.1.", "ended 1 session."].map(|text| log.matches(text).count()),
        [3, 1],
        "{log}"
    );
}

#[tokio::test]
async fn session_sources_are_known_until_sign_out() {
    let host = Host::start();
    let sources = host.http_server.session_sources();
    assert!(
        host.local_client()
            .get("/api/v1/summary")
            .await
            .status
            .is_success()
    );
    assert!(
        sources.addresses().is_empty(),
        "the command line is no session"
    );
    let client = host.signed_in().await;
    client.get("/api/v1/summary").await;
    assert!(
        sources
            .addresses()
            .contains(&std::net::IpAddr::from([127, 0, 0, 1]))
    );
    client.delete("/api/v1/session").await;
    assert!(sources.addresses().is_empty());
}
