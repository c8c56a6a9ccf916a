//! A host and an engine service of different versions.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};

use engine_protocol::{EngineRequest, EngineResponse, VERSION};
use engines::Client;
use log_format::event::{EngineKind, StoreKind};
use serde_json::json;

use crate::host::{Host, Scratch, block_on, epoch_token, require_root};

/// A start of a plain server, as a host of 0.3.0 writes it.
fn plain_start() -> serde_json::Value {
    let nic = json!({"bridge": "br9", "awaits_bridge": false, "address": "10.9.0.1/24", "gateway": "10.9.0.254", "mac": crate::host::mac(1)});
    let config = json!({"name": "pbx", "engine": EngineKind::Lxc, "pool": "main", "memory_bytes": 1 << 26, "may_emulate": false, "card": nic, "expects_sip": false});
    json!({"Start": [epoch_token(1), config]})
}

#[test]
fn a_service_that_cannot_read_a_request_is_to_be_restarted() {
    let scratch = Scratch::new();
    let listener = UnixListener::bind(scratch.0.join("orders.sock")).unwrap();
    let refuse = || {
        let mut stream = listener.accept().unwrap().0;
        BufReader::new(&stream)
            .read_line(&mut String::new())
            .unwrap();
        let detail = "the engine service cannot read the order: unknown variant";
        writeln!(
            stream,
            "{}",
            json!({"Result": {"Err": {"code": "Invalid", "detail": detail}}})
        )
        .unwrap();
    };
    let answer = std::thread::scope(|scope| {
        scope.spawn(refuse);
        block_on(Client::at(scratch.0.clone()).execute(EngineRequest::Space))
    });
    let problem = answer.unwrap_err();
    assert!(
        problem
            .detail
            .contains("systemctl restart palisade-engines"),
        "{problem}"
    );
}

#[test]
fn the_service_reports_its_version_and_refuses_a_member_that_it_does_not_know() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    assert_eq!(
        host.ok(EngineRequest::Version),
        EngineResponse::Version(VERSION)
    );
    let folder = std::fs::File::open(host.client.directory()).unwrap();
    for pointer in ["/Start/0", "/Start/1", "/Start/1/card"] {
        let mut request = plain_start();
        let mut answer = String::new();
        request.pointer_mut(pointer).unwrap()["later"] = json!(1);
        let socket = format!(
            "/proc/self/fd/{}/orders.sock",
            std::os::fd::AsRawFd::as_raw_fd(&folder)
        );
        let mut stream = UnixStream::connect(socket).unwrap();
        writeln!(stream, "{}", json!({"Order": request})).unwrap();
        BufReader::new(stream).read_line(&mut answer).unwrap();
        assert!(
            answer.contains("cannot read the order: unknown field `later`"),
            "{answer}"
        );
    }
}
