//! The ports that this host's own programs use.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use log_format::event::Protocol;
use plumbing::proc::{self, Socket};

const BGP_PORT: u16 = 179;

/// The ports on which this machine's programs listen at an address other than loopback.
pub fn listening_ports(protocol: Protocol) -> BTreeSet<u16> {
    non_loopback_sockets(protocol)
        .filter(|socket| socket.is_listening)
        .map(|socket| socket.local.port())
        .collect()
}

pub(crate) fn has_bgp_session() -> bool {
    connections().any(|socket| [socket.local.port(), socket.remote.port()].contains(&BGP_PORT))
}

/// The established TCP connections to programs of this machine, each with its source and its
/// destination.
pub(super) fn accepted_connections() -> Vec<(IpAddr, SocketAddr)> {
    let listening = listening_ports(Protocol::Tcp);
    let accepted = connections().filter(|socket| listening.contains(&socket.local.port()));
    accepted
        .map(|socket| (socket.remote.ip(), socket.local))
        .collect()
}

fn connections() -> impl Iterator<Item = Socket> {
    non_loopback_sockets(Protocol::Tcp).filter(|socket| socket.is_established)
}

fn non_loopback_sockets(protocol: Protocol) -> impl Iterator<Item = Socket> {
    proc::sockets(protocol).filter(|socket| !socket.local.ip().is_loopback())
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_port_of_the_loopback_is_not_in_the_way() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let end = listener.local_addr().unwrap();
        assert!(non_loopback_sockets(Protocol::Tcp).all(|socket| socket.local != end));
    }
}
