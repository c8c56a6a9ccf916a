//! The ports that this host's own programs use.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};

use log_format::event::Protocol;

/// The most lines that are read of one table of sockets. Those that listen come first.
const MAX_SOCKETS: usize = 65_536;
const BGP_PORT: u16 = 179;
// The states of sockets, as proc(5) shows them.
const ESTABLISHED: &str = "01";
const UNCONNECTED: &str = "07";
const LISTENING: &str = "0A";

/// The ports on which programs of this machine listen to more than its loopback.
pub fn listening_ports(protocol: Protocol) -> BTreeSet<u16> {
    sockets(protocol, if protocol == Protocol::Udp { UNCONNECTED } else { LISTENING })
        .map(|[own, _]| own.port())
        .collect()
}

pub(crate) fn has_bgp_session() -> bool {
    sockets(Protocol::Tcp, ESTABLISHED).any(|ends| ends.iter().any(|end| end.port() == BGP_PORT))
}

/// The open connections of TCP to programs of this machine: who has begun each, and where it leads.
pub(super) fn accepted_connections() -> Vec<(IpAddr, SocketAddr)> {
    let listening = listening_ports(Protocol::Tcp);
    let accepted = sockets(Protocol::Tcp, ESTABLISHED).filter(|[local, _]| listening.contains(&local.port()));
    accepted.map(|[local, remote]| (remote.ip(), local)).collect()
}

fn sockets(protocol: Protocol, state: &str) -> impl Iterator<Item = [SocketAddr; 2]> {
    let tables = ["", "6"].map(|family| File::open(format!("/proc/net/{}{family}", protocol.name())));
    let lines = tables
        .into_iter()
        .flatten()
        .flat_map(|table| BufReader::new(table).lines().map_while(Result::ok).take(MAX_SOCKETS));
    lines.filter_map(move |line| ends_in(&line, state))
}

/// Both ends, unless the socket is in another state or on the loopback.
fn ends_in(line: &str, state: &str) -> Option<[SocketAddr; 2]> {
    let mut columns = line.split_whitespace().skip(1);
    let local = end_in(columns.next()?)?;
    let remote = end_in(columns.next()?)?;
    (columns.next()? == state && !local.ip().is_loopback()).then_some([local, remote])
}

fn end_in(column: &str) -> Option<SocketAddr> {
    let (address, port) = column.split_once(':')?;
    // An address is printed as numbers of four bytes, in the machine's order.
    let numbers = (0..4).filter_map(|at| u32::from_str_radix(address.get(8 * at..8 * at + 8)?, 16).ok());
    let bytes = Vec::from_iter(numbers.flat_map(u32::to_ne_bytes));
    let address = bytes
        .first_chunk::<16>()
        .map(|v6| IpAddr::from(*v6))
        .or(bytes.first_chunk::<4>().map(|v4| IpAddr::from(*v4)))?;
    Some(SocketAddr::new(address.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_of_the_loopback_is_not_in_the_way() {
        let ports = |address| {
            let ends = ends_in(&format!(" 0: {address}:13C4 00000000:0000 0A 0"), LISTENING)?;
            Some(ends.map(|end| end.port()))
        };
        assert_eq!(["00000000", "0100000A", "0100007F"].map(ports), [Some([5060, 0]), Some([5060, 0]), None]);
        assert_eq!(ports("00000000000000000000000001000000"), None);
    }
}
