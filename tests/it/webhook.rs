//! Webhook messages reach a real HTTP server: signed, repeated until accepted, and continued by a
//! new leader.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "a test's server listens and has a thread"
)]

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::thread;

use palisade::runtime::notify::webhook::signature;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::support::wait_until;

const KEY: &str = "a-key-that-two-know";

/// A received POST request.
#[derive(Debug, Clone)]
struct ReceivedPost {
    key: String,
    signature: String,
    body: String,
}

/// A server that asks for a pause at the first message, and accepts all others.
pub(crate) struct WebhookServer {
    address: SocketAddr,
    received: Arc<Mutex<Vec<ReceivedPost>>>,
}

impl WebhookServer {
    /// A server at an address of the calling thread's namespace.
    pub(crate) fn start_at(address: &str) -> Self {
        let listener = TcpListener::bind((address, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let received = Arc::new(Mutex::new(Vec::new()));
        let messages = Arc::clone(&received);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = BufReader::new(stream.unwrap());
                let posted = read_request(&mut stream);
                let mut messages = messages.lock().unwrap();
                let status = if messages.is_empty() {
                    "429 Busy\r\nretry-after: 1"
                } else {
                    "204 Taken"
                };
                messages.push(posted);
                let answer =
                    format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
                stream.get_mut().write_all(answer.as_bytes()).unwrap();
            }
        });
        Self { address, received }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}/incidents?room=7", self.address)
    }

    /// The bodies of all requests so far, oldest first.
    pub(crate) fn bodies(&self) -> Vec<Value> {
        self.received
            .lock()
            .unwrap()
            .iter()
            .map(|posted| serde_json::from_str(&posted.body).unwrap())
            .collect()
    }

    /// Messages of this type about a host.
    fn messages(&self, kind: &str, host: &str) -> Vec<ReceivedPost> {
        let is_match = |posted: &ReceivedPost| {
            let body: Value = serde_json::from_str(&posted.body).unwrap();
            body["type"] == kind && body["host"] == host && body["id"] == posted.key
        };
        self.received
            .lock()
            .unwrap()
            .iter()
            .filter(|posted| is_match(posted))
            .cloned()
            .collect()
    }
}

fn read_request(stream: &mut impl BufRead) -> ReceivedPost {
    let mut fields = std::collections::BTreeMap::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).unwrap();
        let Some((name, value)) = line.trim_end().split_once(": ") else {
            if line.trim_end().is_empty() {
                break;
            }
            assert_eq!(line, "POST /incidents?room=7 HTTP/1.1\r\n");
            continue;
        };
        fields.insert(name.to_lowercase(), value.to_owned());
    }
    let mut body = vec![0; fields["content-length"].parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    let field = |name: &str| fields.get(name).cloned().unwrap_or_default();
    ReceivedPost {
        key: field("idempotency-key"),
        signature: field("x-palisade-signature"),
        body: String::from_utf8(body).unwrap(),
    }
}

#[test]
fn incidents_are_sent_signed_and_repeated_until_accepted() {
    let server = WebhookServer::start_at("127.0.0.1");
    let mut cluster = Cluster::make(3);
    for host in 0..3 {
        let outside = format!("[outside]\nallow = [\"127.0.0.1\"]\nwebhook_key = \"{KEY}\"\n");
        cluster.configure(host, |text| text + &outside);
        cluster.restart(host);
    }
    cluster.wait_until_all_active();
    let refused = cluster.palisade(0, &["settings", "webhook", "example.net"]);
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("is not a URL"),
        "{refused:?}"
    );
    assert!(
        cluster
            .palisade(0, &["settings", "webhook", &server.url()])
            .status
            .success()
    );

    let leader = cluster.leader(0).unwrap();
    let follower = (leader + 1) % 3;
    let name = |host: usize| format!("host{}", host + 1);
    cluster.kill9(follower);
    wait_until(
        "the incident is sent twice, because the server refused the first message",
        || server.messages("host-inactive", &name(follower)).len() > 1,
    );
    let sent = server.messages("host-inactive", &name(follower));
    assert_eq!(
        (&sent[0].key, &sent[0].body),
        (&sent[1].key, &sent[1].body),
        "the repeated message is equal"
    );
    assert_eq!(
        sent[1].signature,
        signature(KEY.as_bytes(), sent[1].body.as_bytes())
    );
    assert!(
        cluster.dump(leader).contains("MessageDeferred"),
        "the server's pause is in the log"
    );
    cluster.restart(follower);
    wait_until("the host's return is sent", || {
        !server.messages("host-active", &name(follower)).is_empty()
    });

    let before = server.received.lock().unwrap().len();
    cluster.kill9(leader);
    wait_until("the new leader reports the old one", || {
        !server.messages("host-inactive", &name(leader)).is_empty()
    });
    let again = server.received.lock().unwrap()[before..]
        .iter()
        .filter(|posted| posted.key == sent[0].key)
        .count();
    assert_eq!(
        again, 0,
        "the new leader does not repeat delivered incidents"
    );
    let written = cluster.dump(follower) + &cluster.log(follower);
    assert!(written.contains("UrlSealed") && !written.contains("room=7"));
}
