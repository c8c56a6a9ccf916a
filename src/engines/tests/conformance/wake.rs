//! A peer on TCP learns that its connection is dead when the host says so, and not before.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::time::Duration;

use engine_protocol::{DeadConnection, EngineRequest, HiddenResets, RunConfig};
use log_format::event::{AddressFilter, ProblemCode, StoreKind};

use crate::host::{Host, epoch_token, mac, make_template, require_root, server, wait_until};
use crate::ports::{definition_with_filter_mode, filtered, in_guest};

fn wake_request(definition: &RunConfig, local: SocketAddr, peer: SocketAddr) -> EngineRequest {
    EngineRequest::Wake(
        server(1),
        definition.clone(),
        vec![DeadConnection {
            own: local,
            peer,
            sequence: 0,
            acknowledged: 0,
        }],
    )
}

fn hide_resets(closing_ports: &[u16], seconds: u32) -> EngineRequest {
    EngineRequest::HideResets(HiddenResets {
        macs: vec![mac(1)],
        closing_ports: closing_ports.to_vec(),
        seconds,
    })
}

fn connect(host: &Host, to: &str) -> TcpStream {
    let network = File::open(format!("/proc/{}/ns/net", host.namespace_holder_id())).unwrap();
    let inside = || {
        rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
        TcpStream::connect(to).unwrap()
    };
    let stream = std::thread::scope(|scope| scope.spawn(inside).join().unwrap());
    stream.set_nonblocking(true).unwrap();
    stream
}

fn try_read(mut peer: &TcpStream) -> Result<usize, ErrorKind> {
    peer.read(&mut [0]).map_err(|error| error.kind())
}

/// An ACK for each address of a machine reaches the bridge, addressed to the gateway's NIC.
pub(crate) fn a_machine_s_peers_are_woken(host: &Host, definition: &RunConfig) {
    host.run("nft add table bridge woken");
    host.run("nft add chain bridge woken acks { type filter hook prerouting priority 0 ; }");
    for protocol in ["ip", "ip6"] {
        let from = format!("ether saddr {} ether type {protocol}", mac(1));
        host.run(&format!(
            "nft add rule bridge woken acks {from} tcp sport 5999 tcp flags ack counter"
        ));
    }
    wait_until("both ACKs have passed the machine's filter", || {
        for config in definition.addresses() {
            host.ok(wake_request(
                definition,
                (config.address.addr(), 5_999).into(),
                (config.gateway, 40_000).into(),
            ));
        }
        !host
            .run("nft list table bridge woken")
            .contains("packets 0 ")
    });
}

#[test]
fn a_peer_notices_a_restart_only_when_it_is_woken() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    host.ok(EngineRequest::Start(epoch_token(1), definition.clone()));
    wait_until("it is on the network", || host.reaches("10.9.0.1"));
    let listeners = [5_060, 22]
        .map(|port| in_guest(&host, 1, || TcpListener::bind(("10.9.0.1", port)).unwrap()));
    let phone = connect(&host, "10.9.0.1:5060");
    let other = connect(&host, "10.9.0.1:22");
    let [to_phone, to_other] = listeners.map(|listener| listener.accept().unwrap().0);

    host.ok(hide_resets(&[5_060], 300));
    rustix::net::shutdown(&to_phone, rustix::net::Shutdown::Write).unwrap();
    rustix::net::sockopt::set_socket_linger(&to_phone, Some(Duration::ZERO)).unwrap();
    drop((to_phone, to_other));
    wait_until("another port's close passes", || try_read(&other) == Ok(0));
    assert_eq!(try_read(&phone), Err(ErrorKind::WouldBlock));

    host.ok(hide_resets(&[], 0));
    let local = phone.peer_addr().unwrap();
    let peer = phone.local_addr().unwrap();
    host.refuses(
        wake_request(&definition, "10.9.0.77:5060".parse().unwrap(), peer),
        ProblemCode::Invalid,
        "is no address of",
    );
    host.refuses(hide_resets(&[], 601), ProblemCode::Invalid, "600 s");
    wait_until("the phone's connection is reset", || {
        host.ok(wake_request(&definition, local, peer));
        try_read(&phone) == Err(ErrorKind::ConnectionReset)
    });
    assert_eq!(filtered(&host, 1), []);
}
