//! A server's reports count only for clients that the wire has shown at its TLS port.

use std::net::{IpAddr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{Evidence, Rule, Sanction};
use sensors::hep::{Report, Transport};
use sensors::{Finding, Policy};

use crate::connections::{ACK, SYN, tcp_packet};
use crate::wire::{Wire, challenged, phone};

type End = ([u8; 4], u16);

const RST: u8 = 0x04;
const SERVER: End = ([198, 51, 100, 10], 5061);
const NEIGHBOUR: End = ([198, 51, 100, 11], 5061);
const CLIENT: End = ([203, 0, 113, 7], 40_000);
/// A client behind NAT may have a port that services have too.
const LOW_CLIENT: End = ([203, 0, 113, 7], 8443);

fn client_hello() -> Vec<u8> {
    [&[0x16, 3, 1, 0, 80, 1][..], &[7; 79]].concat()
}

fn connection(client: End, server: End, data: &[u8]) -> Vec<Vec<u8>> {
    vec![
        tcp_packet((client, server), (100, 0), SYN, b""),
        tcp_packet((server, client), (900, 101), SYN | ACK, b""),
        tcp_packet((client, server), (101, 901), ACK, data),
    ]
}

fn wire_with(packets: &[Vec<u8>]) -> Wire {
    let never = vec![SERVER.0.into(), NEIGHBOUR.0.into()];
    let mut wire = Wire::new(Policy {
        never,
        ..Policy::default()
    });
    for packet in packets.iter() {
        wire.frame(packet);
    }
    wire
}

/// Whether the client is blocked after [`SERVER`] has reported 30 wrong passwords of the client.
/// The reports name `server_end` as the server's end.
fn is_blocked_after_reports(
    mut wire: Wire,
    client: End,
    server_end: End,
    transport: Transport,
) -> bool {
    let guesser = phone(client.0, client.1, "100");
    let mut findings = Vec::new();
    let server_end = SocketAddrV4::new(server_end.0.into(), server_end.1);
    for number in 0..30 {
        let authorization = wire.authorize(
            &guesser,
            &format!("guess-{number}"),
            &format!("nonce-{number}"),
        );
        let request = wire.register(&guesser, Some(&authorization));
        let response = challenged(
            &sip::parse(&request).unwrap(),
            &format!("nonce-{}", number + 1),
            "",
        );
        for (from, to, payload) in [
            (guesser.at, server_end, &request),
            (server_end, guesser.at, &response),
        ] {
            let report = Report {
                source: (*from.ip()).into(),
                source_port: from.port(),
                destination: (*to.ip()).into(),
                destination_port: to.port(),
                transport,
                at: None,
                agent: 0,
                key: b"",
                correlation: b"",
                payload,
            };
            wire.engine
                .process_guest_report(&report, &[SERVER.0.into()], wire.now, &mut findings);
        }
    }
    let expected = (
        IpAddr::from(client.0),
        Rule::BadRegistrations,
        Evidence::Proven,
        Sanction::Block,
    );
    let is_block = |finding: &Finding| {
        let Finding::Attack(verdict) = finding else {
            return false;
        };
        let observed = &verdict.observed;
        (
            observed.source,
            observed.rule,
            observed.evidence,
            observed.sanction,
        ) == expected
    };
    let is_blocked = findings.iter().any(is_block);
    assert!(is_blocked || findings.is_empty(), "{findings:?}");
    is_blocked
}

#[test]
fn guesses_over_tls_are_blocked_whatever_the_server_reports_as_its_own_end() {
    for client in [CLIENT, LOW_CLIENT] {
        for server_end in [
            SERVER,
            ([0; 4], 5061),
            (SERVER.0, 51_234),
            ([127, 0, 1, 1], 0),
        ] {
            let wire = wire_with(&connection(client, SERVER, &client_hello()));
            assert!(
                is_blocked_after_reports(wire, client, server_end, Transport::Tcp),
                "{client:?} at {server_end:?}"
            );
        }
    }
}

#[test]
fn a_connection_counts_after_its_end_and_if_it_is_older_than_the_sensor() {
    let mut closed = connection(CLIENT, SERVER, &client_hello());
    closed.push(tcp_packet((CLIENT, SERVER), (186, 901), RST, b""));
    let record = [&[0x17, 3, 3, 0, 95][..], &[7; 95]].concat();
    let older = vec![
        tcp_packet((CLIENT, SERVER), (5_000, 9_000), ACK, &record),
        tcp_packet((SERVER, CLIENT), (9_000, 5_100), ACK, &record),
        tcp_packet((CLIENT, SERVER), (5_100, 9_100), ACK, b""),
    ];
    for packets in [closed, older] {
        assert!(is_blocked_after_reports(
            wire_with(&packets),
            CLIENT,
            SERVER,
            Transport::Tls
        ));
    }
}

#[test]
fn a_server_cannot_accuse_an_address_that_is_not_its_tls_client() {
    let full_connection = connection(CLIENT, SERVER, &client_hello());
    for (case, packets, accused) in [
        ("no connection", Vec::new(), CLIENT),
        ("no handshake", full_connection[..2].to_vec(), CLIENT),
        (
            "data that may be forged",
            full_connection[2..].to_vec(),
            CLIENT,
        ),
        (
            "another port of the client",
            full_connection.clone(),
            (CLIENT.0, 40_001),
        ),
        (
            "a neighbour's client",
            connection(CLIENT, NEIGHBOUR, &client_hello()),
            CLIENT,
        ),
        (
            "plain TCP",
            connection(CLIENT, (SERVER.0, 5060), b""),
            CLIENT,
        ),
        (
            "the server has connected",
            connection(SERVER, CLIENT, &client_hello()),
            CLIENT,
        ),
        (
            "a service that seems a client",
            connection(LOW_CLIENT, SERVER, b"")[1..].to_vec(),
            LOW_CLIENT,
        ),
    ] {
        for server_end in [SERVER, NEIGHBOUR] {
            assert!(
                !is_blocked_after_reports(wire_with(&packets), accused, server_end, Transport::Tls),
                "{case}"
            );
        }
    }
    assert!(
        !is_blocked_after_reports(wire_with(&full_connection), CLIENT, SERVER, Transport::Udp),
        "the wire shows UDP"
    );

    let mut wire = wire_with(&full_connection);
    wire.wait(Duration::from_secs(200));
    wire.frame(&tcp_packet((SERVER, CLIENT), (901, 186), ACK, b""));
    assert!(
        !is_blocked_after_reports(wire, CLIENT, SERVER, Transport::Tls),
        "only the client keeps its entry fresh"
    );
}
