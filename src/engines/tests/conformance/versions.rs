//! A host and an engine service of different versions.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};

use engine_protocol::{EngineRequest, EngineResponse, RunConfig, VERSION};
use engines::Client;
use log_format::event::{Cpus, EngineKind, StoreKind, VpsOption};
use serde_json::json;

use crate::host::{Host, Scratch, block_on, fence, need_root};

/// A start of a plain server, as version 1 wrote it.
fn plain_start() -> serde_json::Value {
    let card = json!({"bridge": "br9", "awaits_bridge": false, "address": "10.9.0.1/24", "gateway": "10.9.0.254", "mac": crate::host::mac(1)});
    let config = json!({"name": "pbx", "engine": EngineKind::Lxc, "pool": "main", "memory_bytes": 1 << 26, "may_emulate": false, "card": card, "expects_sip": false});
    json!({"Start": [fence(1), config]})
}

#[test]
fn a_service_of_version_1_gets_only_what_it_knows_and_its_restart_is_named() {
    let scratch = Scratch::new();
    let listener = UnixListener::bind(scratch.0.join("orders.sock")).unwrap();
    let EngineRequest::Start(_, plain) = serde_json::from_value(plain_start()).unwrap() else { panic!() };
    let limited = RunConfig { options: vec![VpsOption::Cpus(Cpus(150))], ..plain.clone() };
    // The two answers of such a service: it accepts every start, whatever members it has.
    let serve = || {
        let (mut stream, mut line) = (listener.accept().unwrap().0, String::new());
        BufReader::new(&stream).read_line(&mut line).unwrap();
        let unknown = json!({"Err": {"code": "Invalid", "detail": "the engine service cannot read the order: unknown variant"}});
        writeln!(
            stream,
            "{}",
            json!({"Result": if line.contains("Start") { json!({"Ok": "Done"}) } else { unknown }})
        )
        .unwrap();
        serde_json::from_str::<serde_json::Value>(&line).unwrap()["Order"].take()
    };
    let ask = |request| {
        std::thread::scope(|scope| {
            let got = scope.spawn(serve);
            (block_on(Client::at(scratch.0.clone()).order(request)), got.join().unwrap())
        })
    };
    assert_eq!(ask(EngineRequest::Start(fence(1), plain.clone())), (Ok(EngineResponse::Done), plain_start()));
    for request in [
        EngineRequest::Start(fence(1), limited),
        EngineRequest::Reconfigure(fence(1), plain),
        EngineRequest::Space,
    ] {
        let problem = ask(request).0.unwrap_err();
        assert!(problem.detail.contains("systemctl restart palisade-engines"), "{problem}");
    }
}

#[test]
fn the_service_reports_its_version_and_refuses_a_member_that_it_does_not_know() {
    need_root!();
    let host = Host::new(StoreKind::Qcow2);
    assert_eq!(block_on(host.client.version()), Ok(VERSION));
    let folder = std::fs::File::open(host.client.directory()).unwrap();
    for pointer in ["/Start/0", "/Start/1", "/Start/1/card"] {
        let (mut request, mut answer) = (plain_start(), String::new());
        request.pointer_mut(pointer).unwrap()["later"] = json!(1);
        let socket = format!("/proc/self/fd/{}/orders.sock", std::os::fd::AsRawFd::as_raw_fd(&folder));
        let mut stream = UnixStream::connect(socket).unwrap();
        writeln!(stream, "{}", json!({"Order": request})).unwrap();
        BufReader::new(stream).read_line(&mut answer).unwrap();
        assert!(answer.contains("cannot read the order: unknown field `later`"), "{answer}");
    }
}
