//! Traffic that the rules cannot judge is noticed, for our own systems only.

use std::net::SocketAddr;

use log_format::event::PortRange;
use log_format::time::Timestamp;
use pcap::{Capture, Linktype};
use sensors::hep::{Report, Transport};
use sensors::{Coverage, Engine, Frame, LinkType, LocalNetworks, Policy};

use crate::connections::{ACK, SYN, tcp_packet};
use crate::wire::ipv4;

type End = ([u8; 4], u16);

const MACHINE: [u8; 4] = [198, 51, 100, 10];
const GUEST: [u8; 4] = [198, 51, 100, 20];
const NEIGHBOUR: [u8; 4] = [198, 51, 100, 30];
const OUTSIDE: [u8; 4] = [203, 0, 113, 7];
const RESPONSE: &[u8] = b"SIP/2.0 401 Unauthorized\r\nVia: SIP/2.0/UDP a;branch=z9hG4bK-1\r\n\
    From: <sip:1@a>;tag=1\r\nTo: <sip:1@a>\r\nCall-ID: 1\r\nCSeq: 1 REGISTER\r\n\r\n";

fn engine() -> Engine {
    let local_networks = LocalNetworks {
        addresses: vec![MACHINE.into()],
        networks: vec!["198.51.100.0/24".parse().unwrap()],
    };
    let protected = vec![std::net::IpAddr::from(GUEST).into()];
    Engine::new(
        Policy {
            local_networks,
            protected,
            ..Policy::default()
        },
        [7; 16],
    )
}

fn coverage_hints(packets: &[Vec<u8>]) -> Vec<Coverage> {
    let mut engine = engine();
    for (bytes, number) in packets.iter().zip(1..) {
        let at = Timestamp::from_seconds(1_000);
        let original_length = u32::try_from(bytes.len()).unwrap();
        engine.process_frame(
            &Frame {
                at,
                link: LinkType::RawIp,
                bytes,
                original_length,
                number,
            },
            &mut Vec::new(),
        );
    }
    let coverage_hints = engine.drain_coverage();
    assert_eq!(engine.drain_coverage(), []);
    coverage_hints
}

fn udp(from: End, to: End, payload: &[u8]) -> Vec<u8> {
    let end = |(address, port): End| std::net::SocketAddrV4::new(address.into(), port);
    ipv4(end(from), end(to), payload)
}

fn tcp(from: End, to: End, payload: &[u8]) -> Vec<u8> {
    tcp_packet((from, to), (1, 1), ACK, payload)
}

#[test]
fn responses_from_unwatched_ports_count_if_our_system_sends_them_outside() {
    for (from, to, over_udp, over_tcp) in [
        ((MACHINE, 5160), (OUTSIDE, 40_000), true, true),
        ((GUEST, 5160), (OUTSIDE, 5060), true, true),
        ((MACHINE, 5060), (OUTSIDE, 40_000), false, false),
        // Watched for WebSocket only.
        ((MACHINE, 8088), (OUTSIDE, 40_000), true, false),
        // Over TCP this is a connection that the system opened.
        ((MACHINE, 45_000), (OUTSIDE, 5080), true, false),
        ((OUTSIDE, 5160), (MACHINE, 5060), false, false),
        ((NEIGHBOUR, 5160), (OUTSIDE, 40_000), false, false),
        // Forged outside, or an answer to our own proxy.
        ((GUEST, 5160), (MACHINE, 5060), false, false),
    ] {
        let expected = [
            over_udp.then_some(Coverage::UnwatchedUdp(from.into())),
            over_tcp.then_some(Coverage::UnwatchedTcp(from.into())),
        ];
        let found = coverage_hints(&[
            udp(from, to, RESPONSE),
            tcp(from, to, RESPONSE),
            udp(from, to, RESPONSE),
        ]);
        assert_eq!(
            found,
            Vec::from_iter(expected.into_iter().flatten()),
            "{from:?} to {to:?}"
        );
    }
    let many: Vec<_> = (10_000..11_000)
        .map(|port| udp((MACHINE, port), (OUTSIDE, 9), RESPONSE))
        .collect();
    assert_eq!(coverage_hints(&many).len(), Coverage::MAX_PER_DRAIN);
}

#[test]
fn a_tls_session_counts_from_its_first_data_if_its_server_is_ours() {
    let hello = [&[0x16, 3, 1, 0, 80, 1][..], &[7; 79]].concat();
    let record = [&[0x17, 3, 3, 0, 100][..], &[7; 100]].concat();
    let session = |client: End, server: End, records: usize| {
        let sent = [hello.clone(), record.repeat(records)].concat();
        vec![
            tcp_packet((client, server), (100, 0), SYN, b""),
            tcp_packet((server, client), (900, 101), SYN | ACK, b""),
            tcp_packet((client, server), (101, 901), ACK, &sent),
        ]
    };
    let phone = (OUTSIDE, 40_000);
    let system = (MACHINE, 5061);
    assert_eq!(
        coverage_hints(&session(phone, system, 2)),
        [Coverage::Encrypted(SocketAddr::from(system))]
    );
    assert_eq!(
        coverage_hints(&session(phone, system, 1)),
        [],
        "the first record ends the handshake"
    );
    assert_eq!(
        coverage_hints(&session(phone, system, 2)[2..]),
        [],
        "without a handshake it may be forged"
    );
    assert_eq!(
        coverage_hints(&session((MACHINE, 40_000), (OUTSIDE, 5061), 2)),
        [],
        "a carrier"
    );
}

#[test]
fn a_report_covers_the_system_that_received_a_request_over_a_connection() {
    let request = &b"OPTIONS sip:a SIP/2.0\r\n\r\n"[..];
    for (transport, payload, counts) in [
        (Transport::Tcp, request, true),
        (Transport::Udp, request, false),
        (Transport::Tls, RESPONSE, false),
    ] {
        let report = Report {
            source: OUTSIDE.into(),
            source_port: 40_000,
            destination: MACHINE.into(),
            destination_port: 5061,
            transport,
            at: None,
            agent: 0,
            key: b"",
            correlation: b"",
            payload,
        };
        let mut engine = engine();
        engine.process_hep_report(&report, Timestamp::from_seconds(1_000), &mut Vec::new());
        let expected = counts.then_some(Coverage::Reported(MACHINE.into()));
        assert_eq!(
            engine.drain_coverage(),
            Vec::from_iter(expected),
            "{transport:?}"
        );
    }
}

#[test]
fn the_capture_filter_accepts_responses_on_any_port() {
    let filter = sensors::filter_expression(
        LinkType::Ethernet,
        &[PortRange {
            first: 5060,
            last: 5060,
        }],
    );
    let program = Capture::dead(Linktype::ETHERNET)
        .unwrap()
        .compile(&filter, true)
        .unwrap();
    let from = (MACHINE, 5160);
    let to = (OUTSIDE, 40_000);
    for (payload, is_wanted) in [
        (RESPONSE, true),
        (b"INVITE sip:a SIP/2.0", false),
        (b"", false),
    ] {
        let mut with_options = tcp(from, to, &[&[1; 12], payload].concat());
        with_options[32] = 0x80;
        for v4 in [udp(from, to, payload), tcp(from, to, payload), with_options] {
            let v6 = [&[0x60, 0, 0, 0, 0, 0, v4[9], 64][..], &[2; 32], &v4[20..]].concat();
            for tags in [&[][..], &[0x81, 0, 0, 1]] {
                for (kind, ip) in [([8, 0], &v4), ([0x86, 0xdd], &v6)] {
                    let frame = [&[2; 12][..], tags, &kind, ip].concat();
                    assert_eq!(program.filter(&frame), is_wanted, "{frame:?}");
                }
            }
        }
    }
}
