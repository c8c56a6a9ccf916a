//! Sessions inside a server, and images: who may use them, and what the audit log records.

use engine_protocol::session::Frame;
use futures_util::{SinkExt, StreamExt};
use http::{Method, StatusCode};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Message, Role};

use super::compute::{run_due_steps, set_up};
use super::host::{Client, Host};

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// Opens a terminal and types into it. The error is the status of a refusal.
async fn open_terminal(client: &Client, server: &str, first: Value) -> Result<Socket, u16> {
    let client = client
        .clone()
        .with_header("connection", "upgrade")
        .with_header("upgrade", "websocket");
    let client = client
        .with_header("sec-websocket-version", "13")
        .with_header("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==");
    let response = client
        .open(Method::GET, &format!("/api/v1/vps/{server}/exec"), "")
        .await;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Err(response.status().as_u16());
    }
    let upgraded = TokioIo::new(hyper::upgrade::on(response).await.unwrap());
    let mut socket = Socket::from_raw_socket(upgraded, Role::Client, None).await;
    socket.send(Message::text(first.to_string())).await.unwrap();
    socket
        .send(Message::binary(
            Frame::Data(b"typed".to_vec()).into_message(),
        ))
        .await
        .unwrap();
    Ok(socket)
}

/// The next message, with its kind as a digit.
async fn next_message(socket: &mut Socket) -> String {
    let bytes = socket.next().await.unwrap().unwrap().into_data();
    format!("{} {}", bytes[0], String::from_utf8_lossy(&bytes[1..]))
}

async fn with_servers() -> Host {
    let host = Host::with_customers().await;
    set_up(&host).await;
    host
}

#[tokio::test]
async fn a_customer_enters_only_its_own_servers_and_their_backups() {
    let host = with_servers().await;
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let operator = host.user("op@a.net", "partition-operator", &["bank"]).await;
    let read_only = host.token(&customer, json!({ "read_only": true })).await;
    let foreign_page = customer
        .clone()
        .with_header("origin", "https://other.example");
    let backup = async |server: &str| {
        let found = host
            .local_client()
            .get(&format!("/api/v1/backups?vps={server}"))
            .await
            .ok();
        found["items"][0]["id"].as_str().unwrap().to_owned()
    };
    for (client, server, refusal) in [
        (&customer, "bank1", None),
        (&customer, "pbx1", Some(404)),
        (&operator, "bank1", Some(403)),
        (&read_only, "bank1", Some(403)),
        (&foreign_page, "bank1", Some(403)),
    ] {
        assert_eq!(
            open_terminal(client, server, json!({})).await.err(),
            refusal,
            "{server}"
        );
        let from_backup = format!("files?path=/a&from={}", backup(server).await);
        for (method, path) in [
            (Method::GET, "logs"),
            (Method::GET, "files?path=/a"),
            (Method::PUT, "files?path=/a"),
            (Method::GET, &from_backup),
        ] {
            let status = client
                .send(method, &format!("/api/v1/vps/{server}/{path}"), "")
                .await
                .status;
            assert_eq!(
                (!status.is_success()).then_some(status.as_u16()),
                refusal,
                "{server} {path}"
            );
        }
    }
    let neighbours_backup = backup("pbx1").await;
    let read = customer
        .get(&format!(
            "/api/v1/vps/bank1/files?path=/a&from={neighbours_backup}"
        ))
        .await;
    let replaced = customer
        .post(
            "/api/v1/vps/bank1/rollback",
            &json!({ "to": neighbours_backup }),
        )
        .await;
    assert_eq!([read.status, replaced.status], [StatusCode::NOT_FOUND; 2]);

    let own_backup = backup("bank1").await;
    customer.delete("/api/v1/vps/bank1").await.ok();
    run_due_steps(&host);
    let file = customer
        .get(&format!(
            "/api/v1/vps/bank1/files?path=/%22%0A%3Cb%3E&from={own_backup}"
        ))
        .await;
    assert_eq!(
        (file.body.as_str(), file.header("content-type")),
        ("data", "application/octet-stream")
    );
    assert_eq!(
        file.header("content-disposition"),
        "attachment; filename*=UTF-8''%22%0A%3Cb%3E"
    );
}

#[tokio::test]
async fn a_terminal_ends_with_its_session_or_token_and_its_arguments_are_in_no_record() {
    let host = with_servers().await;
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    let token = host.token(&customer, json!({})).await;
    for (client, ending) in [(&token, "me/tokens"), (&customer, "session")] {
        let command = json!({ "command": ["mysql", "-phunter2"], "env": ["A=hunter2"] });
        let mut socket = open_terminal(client, "bank1", command).await.unwrap();
        assert_eq!(next_message(&mut socket).await, "0 typed");
        assert!(
            customer
                .delete(&format!("/api/v1/{ending}"))
                .await
                .status
                .is_success()
        );
        assert!(
            next_message(&mut socket)
                .await
                .starts_with("5 unauthenticated your session or token has ended")
        );
    }
    let auditor = host.user("au@a.net", "auditor", &["bank"]).await;
    let records = auditor.get("/api/v1/audit").await.ok()["items"]
        .as_array()
        .unwrap()
        .clone();
    let entered: Vec<_> = records
        .iter()
        .filter(|record| record["action"] == "vps.enter")
        .map(Value::to_string)
        .collect();
    let is_whole = |record: &String| {
        record.contains("bo@a.net") && record.contains("mysql") && !record.contains("hunter2")
    };
    assert!(
        entered.len() == 2 && entered.iter().all(is_whole),
        "{entered:?}"
    );
}

#[tokio::test]
async fn a_first_message_that_is_no_command_gets_an_example() {
    let host = with_servers().await;
    let mut socket = open_terminal(&host.local_client(), "pbx1", json!({ "command": "ls" }))
        .await
        .unwrap();
    assert!(
        next_message(&mut socket)
            .await
            .ends_with(r#"such as {"command": ["ls", "/"]}"#)
    );
}

#[tokio::test]
async fn a_customer_sees_and_uses_only_the_images_that_are_offered_to_it() {
    let host = with_servers().await;
    let provider = host.local_client();
    let customer = host.user("bo@a.net", "partition-admin", &["bank"]).await;
    for (name, offered_to) in [("own", json!([])), ("shared", json!(["bank", "shop"]))] {
        provider
            .post(
                "/api/v1/images",
                &json!({ "name": name, "source": "/srv/a", "offered_to": offered_to }),
            )
            .await
            .ok();
        run_due_steps(&host);
    }
    let images = customer.get("/api/v1/images").await.ok()["items"].clone();
    assert_eq!(
        json!([
            images[0]["name"],
            images[0]["offered_to"],
            images[0]["source"],
            images[1]
        ]),
        json!(["shared", ["bank"], null, null])
    );
    let network = json!({ "name": "BANK", "range": "10.2.0.0/24", "partition": "bank" });
    provider.post("/api/v1/networks", &network).await.ok();
    for (image, status) in [
        ("own", StatusCode::NOT_FOUND),
        ("shared", StatusCode::ACCEPTED),
    ] {
        let form = json!({ "name": "bank2", "image": image, "root_password": "a long password" });
        assert_eq!(
            customer.post("/api/v1/vps", &form).await.status,
            status,
            "{image}"
        );
    }
    provider.delete("/api/v1/partitions/shop").await.ok();
    assert_eq!(
        provider.get("/api/v1/images").await.ok()["items"][1]["offered_to"],
        json!(["bank"])
    );
}

#[tokio::test]
async fn each_telephone_system_gets_passwords_of_its_own_which_only_its_creation_shows() {
    let host = with_servers().await;
    let mut passwords = Vec::new();
    for name in ["one", "two"] {
        let created = host
            .local_client()
            .post(
                "/api/v1/vps",
                &json!({ "name": name, "template": "asterisk" }),
            )
            .await
            .ok();
        assert_eq!(
            [&created["accounts"][1]["number"], &created["echo_number"]],
            ["101", "600"]
        );
        passwords.extend([0, 1].map(|index| {
            created["accounts"][index]["password"]
                .as_str()
                .unwrap()
                .to_owned()
        }));
    }
    assert_eq!(std::collections::BTreeSet::from_iter(&passwords).len(), 4);
    for path in ["vps/one", "vps-tasks", "audit", "log"] {
        let answer = host.local_client().get(&format!("/api/v1/{path}")).await;
        assert!(
            answer.status.is_success()
                && passwords
                    .iter()
                    .all(|password| !answer.body.contains(password)),
            "{path}"
        );
    }
}
