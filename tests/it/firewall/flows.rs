//! Ends open connections of blocked sources.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::process::Command;

use actuators::firewall::Flows;
use log_format::event::PortRange;

use super::world::{isolated, nft};
use crate::support::output_of;

/// A connection from one address of this host to a port of another; returns both ends.
fn connect(from: &str, to: &str) -> (TcpStream, TcpStream) {
    let from: IpAddr = from.parse().unwrap();
    let to: SocketAddr = to.parse().unwrap();
    let listener = TcpListener::bind(to).unwrap();
    // `TcpStream` cannot bind its source address: the route selects it.
    let route = format!("{}/{}", to.ip(), if to.is_ipv4() { 32 } else { 128 });
    output_of(Command::new("ip").args([
        "route",
        "replace",
        "local",
        &route,
        "dev",
        "lo",
        "src",
        &from.to_string(),
    ]));
    let outgoing = TcpStream::connect(to).unwrap();
    let (incoming, peer) = listener.accept().unwrap();
    assert_eq!(peer.ip(), from);
    (outgoing, incoming)
}

#[test]
fn blocking_a_source_ends_its_connections_to_the_closed_ports() {
    const TEST: &str =
        "firewall::flows::blocking_a_source_ends_its_connections_to_the_closed_ports";
    isolated(TEST, |_| {
        output_of(Command::new("ip").args(["link", "set", "lo", "up"]));
        for address in [
            "10.77.0.1/32",
            "10.77.0.2/32",
            "10.77.0.3/32",
            "10.77.0.4/32",
            "fd77::2/128",
        ] {
            output_of(Command::new("ip").args(["address", "add", address, "dev", "lo", "nodad"]));
        }
        nft(&["add", "table", "inet", "others"]);
        nft(&[
            "add",
            "chain",
            "inet",
            "others",
            "input",
            "{ type filter hook input priority 0; }",
        ]);
        nft(&[
            "add", "rule", "inet", "others", "input", "ct", "state", "new", "accept",
        ]);
        let mut signalling = connect("10.77.0.2", "10.77.0.1:5060");
        let mut of_another = connect("10.77.0.3", "10.77.0.4:5060");
        let mut v6 = connect("fd77::2", "[fd77::2]:5060");

        let sources: BTreeSet<IpAddr> = ["10.77.0.2", "fd77::2"]
            .map(|text| text.parse().unwrap())
            .into();
        let port = |port| PortRange {
            first: port,
            last: port,
        };
        let mut flows = Flows::open().unwrap();
        assert_eq!(
            flows.end(&sources, &[port(5061)]).unwrap(),
            0,
            "no connections to this port"
        );
        assert_eq!(flows.end(&sources, &[port(5060), port(69)]).unwrap(), 2);
        for (_, server) in [&mut signalling, &mut v6] {
            assert_eq!(
                server.read(&mut [0; 8]).unwrap_err().kind(),
                ErrorKind::ConnectionAborted
            );
        }
        let (client, server) = &mut of_another;
        std::io::Write::write_all(client, b"hello").unwrap();
        assert_eq!(
            server.read(&mut [0; 8]).unwrap(),
            5,
            "connections of other sources stay open"
        );
        assert_eq!(
            flows.end(&sources, &[]).unwrap(),
            0,
            "no connections are left"
        );
    });
}
