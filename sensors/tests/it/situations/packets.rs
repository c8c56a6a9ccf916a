//! Packets other than SIP: ICMP, TCP, TLS, DNS and TFTP.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::Address;
use super::talk::Way;
use crate::connections::{ACK, SYN, tcp_packet};
use crate::wire::{Wire, ipv4};

/// An address and a port.
type End = (Address, u16);

const FIN: u8 = 0x01;

/// Codes of "destination unreachable" (RFC 792).
#[derive(Clone, Copy)]
pub(super) enum Unreachable {
    Host = 1,
    Port = 3,
}

/// Sends a datagram that cannot be delivered, and the ICMP error about it.
pub(super) fn send_undelivered(
    wire: &mut Wire,
    ends: Way,
    payload: &[u8],
    reporter: Address,
    code: Unreachable,
) {
    wire.send(ends.0, ends.1, payload);
    let lost = ipv4(ends.0, ends.1, payload);
    let mut message = vec![3, code as u8, 0, 0, 0, 0, 0, 0];
    // Linux and most routers return as much as fits into 576 bytes.
    message.extend_from_slice(&lost[..lost.len().min(548)]);
    let sum = message
        .chunks(2)
        .map(|pair| (u32::from(pair[0]) << 8) + pair.get(1).map_or(0, |low| u32::from(*low)));
    let sum: u32 = sum.sum();
    let folded = (sum & 0xffff) + (sum >> 16);
    let checksum = !u16::try_from((folded & 0xffff) + (folded >> 16)).unwrap();
    message[2..4].copy_from_slice(&checksum.to_be_bytes());
    let length = u16::try_from(20 + message.len()).unwrap().to_be_bytes();
    let header = [0x45, 0xc0, length[0], length[1], 0, 1, 0, 0, 64, 1, 0, 0];
    wire.frame(&[&header, &reporter[..], &ends.0.ip().octets(), &message].concat());
}

/// A TCP connection, segment by segment.
pub(super) struct Connection {
    client: (Address, u16),
    server: (Address, u16),
    client_sequence: u32,
    server_sequence: u32,
}

impl Connection {
    pub(super) fn open(wire: &mut Wire, client: End, server: End) -> Self {
        wire.frame(&tcp_packet((client, server), (1_000, 0), SYN, &[]));
        wire.frame(&tcp_packet(
            (server, client),
            (7_000, 1_001),
            SYN | ACK,
            &[],
        ));
        wire.frame(&tcp_packet((client, server), (1_001, 7_001), ACK, &[]));
        Self {
            client,
            server,
            client_sequence: 1_001,
            server_sequence: 7_001,
        }
    }

    pub(super) fn send_from_client(&mut self, wire: &mut Wire, bytes: &[u8]) {
        wire.frame(&tcp_packet(
            (self.client, self.server),
            (self.client_sequence, self.server_sequence),
            ACK,
            bytes,
        ));
        self.client_sequence += u32::try_from(bytes.len()).unwrap();
    }

    pub(super) fn send_from_server(&mut self, wire: &mut Wire, bytes: &[u8]) {
        wire.frame(&tcp_packet(
            (self.server, self.client),
            (self.server_sequence, self.client_sequence),
            ACK,
            bytes,
        ));
        self.server_sequence += u32::try_from(bytes.len()).unwrap();
    }

    pub(super) fn close(self, wire: &mut Wire) {
        let there = (self.client, self.server);
        let back = (self.server, self.client);
        wire.frame(&tcp_packet(
            there,
            (self.client_sequence, self.server_sequence),
            ACK | FIN,
            &[],
        ));
        wire.frame(&tcp_packet(
            back,
            (self.server_sequence, self.client_sequence + 1),
            ACK | FIN,
            &[],
        ));
        wire.frame(&tcp_packet(
            there,
            (self.client_sequence + 1, self.server_sequence + 1),
            ACK,
            &[],
        ));
    }
}

/// Alerts with which a client ends a handshake (RFC 5246, 7.2).
pub(super) const CLOSE_NOTIFY: [u8; 7] = [21, 3, 3, 0, 2, 1, 0];
pub(super) const UNKNOWN_AUTHORITY: [u8; 7] = [21, 3, 3, 0, 2, 2, 48];

/// A TLS 1.2 handshake up to the server's certificate, and the client's last record.
pub(super) fn begin_tls(wire: &mut Wire, client: End, server: Address, last: &[u8]) {
    let mut connection = Connection::open(wire, client, (server, 5061));
    let hello = [
        &[22, 3, 1, 0, 45, 1, 0, 0, 41, 3, 3][..],
        &[5; 32],
        &[0, 0, 2, 0xc0, 0x2f, 1, 0],
    ]
    .concat();
    connection.send_from_client(wire, &hello);
    let server_hello = [
        &[22, 3, 3, 0, 42, 2, 0, 0, 38, 3, 3][..],
        &[6; 32],
        &[0, 0xc0, 0x2f, 0],
    ]
    .concat();
    let certificate = [
        &[22, 3, 3, 3, 0xf0, 11, 0, 3, 0xec, 0, 3, 0xe9, 0, 3, 0xe6][..],
        &[9; 998],
    ]
    .concat();
    connection.send_from_server(
        wire,
        &[server_hello, certificate, vec![22, 3, 3, 0, 4, 14, 0, 0, 0]].concat(),
    );
    connection.send_from_client(wire, last);
    connection.close(wire);
}

/// A DNS answer with this many text records.
pub(super) fn dns_answer(id: u16, records: u16) -> Vec<u8> {
    let mut bytes = [id, 0x8180, 1, records, 0, 0]
        .map(u16::to_be_bytes)
        .concat();
    bytes.extend_from_slice(b"\x07example\x03net\0\0\x10\0\x01");
    for _ in 0..records {
        bytes.extend_from_slice(&[0xc0, 12, 0, 16, 0, 1, 0, 0, 14, 16, 0, 201, 200]);
        bytes.extend_from_slice(&[b'v'; 200]);
    }
    bytes
}

/// A DNS query of type ANY that allows a large answer (RFC 6891).
pub(super) fn dns_query(id: u16) -> Vec<u8> {
    let mut bytes = [id, 0x0100, 1, 0, 0, 1].map(u16::to_be_bytes).concat();
    bytes.extend_from_slice(b"\x07example\x03net\0\0\xff\0\x01");
    bytes.extend_from_slice(&[0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0]);
    bytes
}

/// A TFTP request. The server answers from a port of its own (RFC 1350, 4).
pub(super) fn tftp_fetch(wire: &mut Wire, client: SocketAddrV4, name: &str, file_exists: bool) {
    let server = Ipv4Addr::from(super::SYSTEM);
    let read_request = [b"\0\x01", name.as_bytes(), b"\0octet\0"].concat();
    wire.send(client, SocketAddrV4::new(server, 69), &read_request);
    let port = 40_000 + u16::try_from(wire.fresh_number() % 20_000).unwrap();
    let server_end = SocketAddrV4::new(server, port);
    if file_exists {
        wire.send(
            server_end,
            client,
            &[b"\0\x03\0\x01", &[b'#'; 300][..]].concat(),
        );
        wire.send(client, server_end, b"\0\x04\0\x01");
    } else {
        wire.send(server_end, client, b"\0\x05\0\x01File not found\0");
    }
}
