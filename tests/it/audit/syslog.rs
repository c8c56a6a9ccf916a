//! A real host sends its audit log to a TLS listener.

use std::fs;
use std::io::{self, Read};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};
use serde_json::Value;

use super::run;
use crate::cluster::Cluster;
use crate::support::{DEADLINE, Scratch, wait_until};

#[test]
fn every_record_arrives_in_order_through_failures_and_a_restart() {
    let folder = Scratch::new("syslog");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let untrusted_tls = new_tls_server_config(folder.path());
    let tls = new_tls_server_config(folder.path());
    let address = listener.local_addr().unwrap();
    let pem = folder.path().join("both.pem");
    let mut cluster = Cluster::make(1);
    let section = format!(
        "\n[syslog]\nserver = \"{address}\"\nca = {pem:?}\ncertificate = {pem:?}\nkey = {pem:?}\n"
    );
    cluster.configure(0, |text| text + &section);
    cluster.restart(0);
    cluster.wait_until_all_active();
    assert!(
        read_batch(&mut accept(&listener, &untrusted_tls)).is_err(),
        "an unknown server gets nothing"
    );
    wait_until("the host says why", || {
        cluster.log(0).contains("invalid peer certificate")
    });

    let mut received = Vec::new();
    let mut receive = |address: &str| {
        while !received
            .iter()
            .any(|record: &Value| record["targets"][0]["name"] == address)
        {
            received.extend(read_batch(&mut accept(&listener, &tls)).unwrap());
        }
    };
    cluster.block(0, 1);
    receive("203.0.113.1");
    // The server dies before it has read a batch.
    cluster.block(0, 2);
    let mut dying = accept(&listener, &tls);
    while dying.conn.is_handshaking() {
        dying.conn.read_tls(&mut (&dying.sock).take(1)).unwrap();
        dying.conn.process_new_packets().unwrap();
        dying.conn.write_tls(&mut dying.sock).unwrap();
    }
    assert_eq!(dying.sock.peek(&mut [0]).unwrap(), 1);
    drop(dying);
    receive("203.0.113.2");
    // The host dies before the server has confirmed a batch.
    cluster.block(0, 3);
    let mut unconfirmed = accept(&listener, &tls);
    read_batch(&mut unconfirmed).unwrap();
    cluster.kill9(0);
    cluster.restart(0);
    cluster.wait_until_all_active();
    cluster.block(0, 4);
    receive("203.0.113.4");

    let sent: Vec<Value> = received
        .iter()
        .map(|record| record["seq"].clone())
        .collect();
    let exported = run(
        &cluster,
        &format!("audit export --records --until {}", sent.last().unwrap()),
    );
    let exported = exported
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["seq"].clone());
    assert_eq!(sent, exported.collect::<Vec<_>>());
}

/// Makes one certificate for both sides, and a server that asks clients for it.
fn new_tls_server_config(folder: &Path) -> Arc<ServerConfig> {
    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(
        folder.join("both.pem"),
        certified.cert.pem() + &certified.signing_key.serialize_pem(),
    )
    .unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(certified.cert.der().clone()).unwrap();
    let server = ServerConfig::builder()
        .with_client_cert_verifier(WebPkiClientVerifier::builder(roots.into()).build().unwrap());
    let key = PrivateKeyDer::Pkcs8(certified.signing_key.serialize_der().into());
    Arc::new(
        server
            .with_single_cert(vec![certified.cert.der().clone()], key)
            .unwrap(),
    )
}

fn accept(
    listener: &TcpListener,
    tls: &Arc<ServerConfig>,
) -> StreamOwned<ServerConnection, TcpStream> {
    let mut accepted = None;
    wait_until("the host connects", || {
        accepted = listener.accept().ok();
        accepted.is_some()
    });
    let (socket, _) = accepted.unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    StreamOwned::new(ServerConnection::new(Arc::clone(tls)).unwrap(), socket)
}

/// Reads the records of one connection.
fn read_batch(stream: &mut impl Read) -> io::Result<Vec<Value>> {
    let text = io::read_to_string(stream)?;
    let mut rest = text.as_str();
    let mut records = Vec::new();
    while let Some((length, after_length)) = rest.split_once(' ') {
        let message;
        (message, rest) = after_length.split_at(length.parse().unwrap());
        let fields: Vec<&str> = message.splitn(8, ' ').collect();
        let record: Value = serde_json::from_str(fields[7]).unwrap();
        let [at, action] = ["at", "action"].map(|key| record[key].as_str().unwrap());
        let priority = if record["result"] == "success" {
            "<109>1"
        } else {
            "<108>1"
        };
        assert_eq!(
            fields[..7],
            [priority, at, "host1", "palisade", "-", action, "-"]
        );
        records.push(record);
    }
    Ok(records)
}
