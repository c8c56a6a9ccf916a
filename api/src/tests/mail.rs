//! The mail server, notifications and the outbox.

use std::pin::Pin;

use http::{Method, StatusCode};
use log_format::event::{Evidence, MailServer};
use projections::alerts::{EXAMPLES, RenderedMail};
use projections::mail::Message;
use serde_json::{Value, json};

use super::host::{Answer, Client, Host};
use crate::ports::{Delivery, DeliveryTest};

/// A host without a network; `tests/it/mail.rs` has the real server.
pub(super) struct FakeDelivery;

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

impl Delivery for FakeDelivery {
    fn own_console(&self) -> String {
        "https://192.0.2.1:8443".to_owned()
    }

    fn letter(&self, _: Message) -> BoxFuture<Result<RenderedMail, String>> {
        Box::pin(async { Err("offline".to_owned()) })
    }

    fn try_mail(&self, _: MailServer, _: String, _: RenderedMail) -> BoxFuture<DeliveryTest> {
        Box::pin(async { offline_delivery_test() })
    }

    fn try_webhook(&self) -> BoxFuture<DeliveryTest> {
        Box::pin(async { offline_delivery_test() })
    }
}

fn offline_delivery_test() -> DeliveryTest {
    DeliveryTest {
        dialogue: Vec::new(),
        error: Some("offline".to_owned()),
    }
}

async fn put(client: &Client, path: &str, body: &Value) -> Answer {
    let client = client
        .clone()
        .with_header("content-type", "application/json");
    client
        .send(Method::PUT, &format!("/api/v1{path}"), &body.to_string())
        .await
}

fn mail_server_form() -> Value {
    json!({ "host": "Mail.Example.net", "port": 465, "encryption": "tls", "user": "pbx", "from": "pbx@example.net" })
}

fn with_member(mut body: Value, key: &str, value: Value) -> Value {
    body[key] = value;
    body
}

/// Sets a server and a recipient.
pub(super) async fn set_up(client: &Client) {
    put(
        client,
        "/mail/server",
        &with_member(mail_server_form(), "password", json!("canary-4711")),
    )
    .await
    .ok();
    put(
        client,
        "/notifications",
        &json!({ "recipients": ["NOC@example.net"] }),
    )
    .await
    .ok();
}

#[tokio::test]
async fn the_password_can_be_set_and_neither_read_nor_sent_elsewhere() {
    let host = Host::with_customers().await;
    set_up(&host.local_client()).await;
    for path in ["/mail/server", "/log", "/audit"] {
        let body = host
            .local_client()
            .get(&format!("/api/v1{path}"))
            .await
            .ok()
            .to_string();
        assert!(
            body.contains("mail.example.net") && !body.contains("canary"),
            "{path}: {body}"
        );
    }
    put(
        &host.local_client(),
        "/mail/server",
        &with_member(mail_server_form(), "from", json!("other@example.net")),
    )
    .await
    .ok();
    assert_eq!(
        host.local_client().get("/api/v1/mail/server").await.ok()["server"]["has_password"],
        true
    );
    for (key, value) in [
        ("host", json!("thief.example")),
        ("port", json!(2465)),
        ("encryption", json!("none")),
    ] {
        let refused = put(
            &host.local_client(),
            "/mail/server",
            &with_member(mail_server_form(), key, value),
        )
        .await;
        assert_eq!(
            (refused.status, &refused.json()["field"]),
            (StatusCode::UNPROCESSABLE_ENTITY, &json!("password"))
        );
    }
    let records = host
        .local_client()
        .get("/api/v1/audit?q=mail.set-server")
        .await
        .ok();
    let fields = |record: &Value| record.to_string();
    assert!(
        fields(&records["items"][1]).contains("***")
            && !fields(&records["items"][0]).contains("***"),
        "{records}"
    );
}

#[tokio::test]
async fn wrong_values_are_quoted_with_a_right_form() {
    let host = Host::with_customers().await;
    let server = with_member(mail_server_form(), "password", json!("secret"));
    for (path, body, expected) in [
        (
            "/mail/server",
            with_member(server.clone(), "host", json!("smtp://a.net")),
            "'smtp://a.net' is not a name",
        ),
        (
            "/mail/server",
            with_member(server.clone(), "from", json!("a@b\r\nBcc: c@d")),
            "is not an e-mail address",
        ),
        (
            "/mail/server",
            with_member(server.clone(), "encryption", json!("ssl")),
            "'ssl' is not tls, starttls or none",
        ),
        (
            "/mail/server",
            with_member(server, "user", json!("")),
            "give user and password, or neither",
        ),
        (
            "/notifications",
            json!({ "recipients": ["noc"] }),
            "'noc' is not an e-mail address",
        ),
        (
            "/notifications",
            json!({ "daily_at": "24:00" }),
            "'24:00' is not a time of day such as 07:00",
        ),
        (
            "/notifications",
            json!({ "time_zone": "Sarajevo" }),
            "use a name such as Europe/Sarajevo",
        ),
        (
            "/notifications",
            json!({ "console_url": "javascript:alert(1)" }),
            "is not the address of a console",
        ),
    ] {
        let refused = put(&host.local_client(), path, &body).await;
        assert!(
            refused.status == 422 && refused.body.contains(expected),
            "{body}: {}",
            refused.body
        );
    }
}

#[tokio::test]
async fn only_the_privilege_for_mail_moves_the_links() {
    let host = Host::with_customers().await;
    let role = json!({ "name": "tuner", "privileges": ["sip.read", "settings.edit"] });
    host.local_client().post("/api/v1/roles", &role).await.ok();
    let tuner = host.user("ana@a.net", "tuner", &["system"]).await;
    let mut settings = tuner.get("/api/v1/notifications").await.ok();
    settings["daily_at"] = json!("6:30");
    put(&tuner, "/notifications", &settings).await.ok();
    assert_eq!(
        tuner.get("/api/v1/notifications").await.ok()["daily_at"],
        "06:30"
    );
    assert_eq!(
        put(
            &tuner,
            "/notifications",
            &json!({ "console_url": "https://thief.example" })
        )
        .await
        .status,
        403
    );
}

#[tokio::test]
async fn an_attack_goes_to_recipients_and_to_users_who_want_it_and_may_know() {
    let host = Host::with_customers().await;
    let request_body = |each_attack| json!({ "each_attack": each_attack, "daily_summary": false });
    put(
        &host.user("ana@a.net", "viewer", &[]).await,
        "/me/notifications",
        &request_body(true),
    )
    .await
    .ok();
    put(
        &host.user("ben@a.net", "viewer", &[]).await,
        "/me/notifications",
        &request_body(false),
    )
    .await
    .ok();
    let tenant = host.user("cy@a.net", "partition-admin", &["bank"]).await;
    put(&tenant, "/me/notifications", &request_body(true))
        .await
        .ok();
    set_up(&host.local_client()).await;
    put(
        &host.local_client(),
        "/notifications",
        &json!({ "recipients": ["noc@a.net", "ben@a.net"] }),
    )
    .await
    .ok();
    host.world.attack("192.0.2.1", b"sipsak", Evidence::Proven);
    let outbox = host.local_client().get("/api/v1/outbox").await.ok();
    let to: Vec<&Value> = outbox["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|message| &message["to"])
        .collect();
    assert_eq!(
        (json!(to), &outbox["mail"]["waiting"]),
        (json!(["noc@a.net", "ana@a.net"]), &json!(2))
    );
    let summary = host
        .local_client()
        .get("/api/v1/mail/summaries/today")
        .await
        .ok();
    assert!(
        summary["text"].as_str().unwrap().contains("192.0.2.1 "),
        "{summary}"
    );
}

#[tokio::test]
async fn log_in_details_require_a_server_and_the_users_own_link() {
    let host = Host::with_customers().await;
    let added = host
        .local_client()
        .post(
            "/api/v1/users",
            &json!({ "email": "ana@a.net", "role": "viewer" }),
        )
        .await
        .ok();
    let path = "/api/v1/users/ana@a.net/login-mail";
    let link = json!({ "link": added["link"]["path"] });
    assert_eq!(
        host.local_client().post(path, &link).await.json()["code"],
        "no_mail_server"
    );
    set_up(&host.local_client()).await;
    assert_eq!(
        host.local_client()
            .post(path, &json!({ "link": "/set-password#other" }))
            .await
            .status,
        422
    );
    host.local_client().post(path, &link).await.ok();
    assert_eq!(
        host.local_client().get("/api/v1/outbox").await.ok()["items"][0]["kind"],
        "login-details"
    );
}

#[tokio::test]
async fn every_example_can_be_looked_at_without_a_server() {
    let host = Host::start();
    for name in EXAMPLES {
        let letter = host
            .local_client()
            .get(&format!("/api/v1/mail/examples/{name}"))
            .await
            .ok();
        assert!(
            letter["html"]
                .as_str()
                .unwrap()
                .contains("href=\"https://192.0.2.1:8443/"),
            "{name}"
        );
    }
    assert!(
        host.local_client()
            .get("/api/v1/mail/examples/spam")
            .await
            .body
            .contains("use one of test, sip-attack")
    );
}
