//! What streams carry besides SIP over TCP.

use proptest::prelude::*;

use super::*;

const PHONE: (IpAddr, u16) = (IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)), 40_000);
const UPGRADE_REQUEST: &[u8] =
    b"GET /ws HTTP/1.1\r\nHost: pbx\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: sip\r\n\r\n";
const UPGRADE_RESPONSE: &[u8] =
    b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
    Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\nSec-WebSocket-Protocol: sip\r\n\r\n";

/// A proven connection to this port.
struct TestConnection {
    streams: Streams,
    client_port: u16,
    port: u16,
    next_sequences: [u32; 2],
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Speaker {
    Client = 0,
    Server = 1,
}
use Speaker::{Client, Server};

impl TestConnection {
    fn new(port: u16) -> Self {
        Self::between(PHONE.1, port)
    }

    fn between(client_port: u16, port: u16) -> Self {
        let mut streams = Streams::new(Key::new([7; 16]));
        streams.set_websocket_ports(vec![PortRange {
            first: 8_080,
            last: 8_089,
        }]);
        let mut talk = Self {
            streams,
            client_port,
            port,
            next_sequences: [101, 5_001],
        };
        for (from, back, flags) in [(Client, 0, SYN), (Server, 0, SYN | ACK), (Client, 1, ACK)] {
            talk.next_sequences[from as usize] -= 1 - back;
            let segment = talk.segment(from, flags, b"");
            talk.next_sequences[from as usize] += 1 - back;
            talk.streams.add(&segment);
        }
        assert_eq!(talk.streams.settled.len(), 1);
        talk
    }

    fn segment<'a>(&self, from: Speaker, flags: u8, payload: &'a [u8]) -> Segment<'a> {
        let server = (IpAddr::from([198, 51, 100, 10]), self.port);
        let client = (PHONE.0, self.client_port);
        let (one, other) = if from == Client {
            (client, server)
        } else {
            (server, client)
        };
        Segment {
            source: one.0,
            source_port: one.1,
            destination: other.0,
            destination_port: other.1,
            sequence: self.next_sequences[from as usize],
            acknowledged: self.next_sequences[1 - from as usize],
            flags,
            payload,
            is_tunnelled: false,
        }
    }

    fn send_with_flags(&mut self, from: Speaker, flags: u8, payload: &[u8]) -> Vec<StreamItem> {
        let segment = self.segment(from, flags, payload);
        self.next_sequences[from as usize] += length_of(payload) + u32::from(flags & FIN);
        self.streams.add(&segment);
        std::iter::from_fn(|| self.streams.next_item(&segment.direction())).collect()
    }

    fn send(&mut self, from: Speaker, payload: &[u8]) -> Vec<StreamItem> {
        self.send_with_flags(from, ACK, payload)
    }
}

fn frame(payload: &[u8]) -> Vec<u8> {
    let mask = [0x37, 0xfa, 0x21, 0x3d];
    let length = u16::try_from(payload.len()).unwrap().to_be_bytes();
    let masked = payload
        .iter()
        .zip(mask.iter().cycle())
        .map(|(byte, mask)| byte ^ mask);
    [0x81, 0xfe]
        .into_iter()
        .chain(length)
        .chain(mask)
        .chain(masked)
        .collect()
}

fn message_over(transport: Transport, bytes: &[u8]) -> StreamItem {
    StreamItem::Message {
        bytes: bytes.to_vec(),
        is_proven: true,
        transport,
    }
}

fn not_sip(line: &[u8]) -> StreamItem {
    StreamItem::NotSip {
        line: line.to_vec(),
        is_proven: true,
    }
}

const REGISTER: &[u8] = b"REGISTER sip:pbx SIP/2.0\r\nContent-Length: 0\r\n\r\n";
const CHALLENGE: &[u8] = b"SIP/2.0 401 Unauthorized\r\nContent-Length: 0\r\n\r\n";

#[test]
fn sip_over_websocket_is_read_in_both_directions_on_any_port() {
    for port in [5_060, 8_088] {
        let mut talk = TestConnection::new(port);
        assert_eq!(talk.send(Client, UPGRADE_REQUEST), []);
        assert_eq!(
            talk.send(Server, &[UPGRADE_RESPONSE, &[0x89, 0]].concat()),
            []
        );
        let twice = [
            frame(REGISTER),
            vec![0x8a, 0x80, 1, 2, 3, 4],
            frame(REGISTER),
        ]
        .concat();
        let (one, two) = twice.split_at(30);
        assert_eq!(talk.send(Client, one), []);
        let register = message_over(Transport::WebSocket, REGISTER);
        assert_eq!(talk.send(Client, two), [register.clone(), register]);
        let length = u8::try_from(CHALLENGE.len()).unwrap();
        let answer = [&[0x82, length][..], CHALLENGE].concat();
        assert_eq!(
            talk.send(Server, &answer),
            [message_over(Transport::WebSocket, CHALLENGE)]
        );
        assert_eq!(talk.streams.settled_bytes, 0);
        // Invalid frames end the reading without an accusation.
        assert_eq!(talk.send(Client, REGISTER), []);
        assert_eq!(talk.send(Client, &frame(REGISTER)), []);
    }
}

#[test]
fn a_client_cannot_hide_its_messages_by_calling_from_a_port_of_the_web() {
    let mut talk = TestConnection::between(8_080, 5_060);
    assert_eq!(talk.send(Client, b"EHLO a\r\n"), [not_sip(b"EHLO a")]);
    assert_eq!(
        talk.send(Client, &[b"\r\n", REGISTER].concat()),
        [message_over(Transport::Tcp, REGISTER)]
    );
}

#[test]
fn messages_whose_lines_end_without_a_carriage_return_are_read() {
    let bare = b"REGISTER sip:pbx SIP/2.0\nContent-Length: 0\n\n";
    let items = TestConnection::new(5_060).send(Client, &[&bare[..], REGISTER].concat());
    assert_eq!(
        items,
        [
            message_over(Transport::Tcp, bare),
            message_over(Transport::Tcp, REGISTER)
        ]
    );
}

#[test]
fn a_refused_upgrade_is_reported_and_may_be_repeated() {
    for refusal in [
        "HTTP/1.1 403 Forbidden\r\n",
        "HTTP/1.1 101 Other\r\nSec-WebSocket-Protocol: chat\r\n",
    ] {
        let status = refusal[9..12].parse().unwrap();
        let refusal = format!("{refusal}Content-Length: 4\r\n\r\nnope");
        let mut talk = TestConnection::new(5_060);
        assert_eq!(talk.send(Client, UPGRADE_REQUEST), []);
        let refused = StreamItem::UpgradeRefused {
            status,
            is_proven: true,
        };
        assert_eq!(talk.send(Server, refusal.as_bytes()), [refused]);
        assert_eq!(talk.send(Client, UPGRADE_REQUEST), []);
        assert_eq!(
            talk.send(
                Server,
                &[b"HTTP/1.1 100 Continue\r\n\r\n", UPGRADE_RESPONSE].concat()
            ),
            []
        );
        assert_eq!(
            talk.send(Client, &frame(REGISTER)),
            [message_over(Transport::WebSocket, REGISTER)]
        );
    }
}

#[test]
fn other_protocols_are_reported_once_and_only_for_clients_on_sip_ports() {
    let long = [b"x".repeat(5_000), b"\r\n".to_vec()].concat();
    let other = String::from_utf8(UPGRADE_REQUEST.to_vec())
        .unwrap()
        .replace("Protocol: sip", "Protocol: chat");
    for (bytes, line) in [
        (
            &b"GET /phpinfo.php HTTP/1.1\r\nHost: a\r\n\r\n"[..],
            &b"GET /phpinfo.php HTTP/1.1"[..],
        ),
        (other.as_bytes(), b"GET /ws HTTP/1.1"),
        (b"SSH-2.0-Go\r\n", b"SSH-2.0-Go"),
        (b"\r\n\r\nEHLO a\r\n", b"EHLO a"),
        (b"\x03\0\0\x13\x0e\xe0\0\0", b"\x03\0\0\x13\x0e\xe0\0\0"),
        (&long, &long[..128]),
    ] {
        let mut talk = TestConnection::new(5_060);
        assert_eq!(
            talk.send(Client, bytes),
            [not_sip(line)],
            "{}",
            bytes.escape_ascii()
        );
        assert_eq!(talk.send(Client, bytes), []);
        assert_eq!(talk.send(Server, b"HTTP/1.1 400 Bad Request\r\n\r\n"), []);
        let next = [b"\r\n", REGISTER].concat();
        assert_eq!(
            talk.send(Client, &next),
            [message_over(Transport::Tcp, REGISTER)],
            "and goes on"
        );
        assert_eq!(TestConnection::new(8_080).send(Client, bytes), []);
        assert_eq!(TestConnection::new(5_060).send(Server, bytes), []);
    }
    // A FIN in the middle of a line.
    let mut talk = TestConnection::new(5_060);
    assert_eq!(talk.send(Client, b"HELP"), []);
    assert_eq!(
        talk.send_with_flags(Client, FIN | ACK, b""),
        [not_sip(b"HELP")]
    );
    // Keepalives and malformed messages are not reported.
    for bytes in [
        &b"\r\n\r\n"[..],
        b"INVITE sip:a SIP/7.0\r\n",
        b"invite sip:a sip/2.0\r\n",
        b"REGISTER sip:a",
    ] {
        assert_eq!(TestConnection::new(5_060).send(Client, bytes), []);
    }
    assert_eq!(
        TestConnection::new(5_060).send_with_flags(Client, FIN | ACK, b"\r\n"),
        []
    );
}

#[test]
fn a_stream_captured_from_the_middle_accuses_no_source() {
    let mut talk = TestConnection::new(5_060);
    talk.port = 5_062;
    for bytes in [
        &b"n the middle\r\nVia: a\r\n\r\n"[..],
        b"\x17\x03\x03",
        b"PUT / HTTP/1.1\r\n\r\n",
    ] {
        assert_eq!(talk.send(Client, bytes), []);
    }
    let items = talk.send(Client, REGISTER);
    assert!(
        matches!(&items[..], [StreamItem::Message { bytes, is_proven: false, .. }] if bytes == REGISTER)
    );
    // Segments that begin with a frame.
    talk.port = 8_081;
    let items = talk.send(Client, &frame(REGISTER));
    let is_frame = |item: &StreamItem| {
        matches!(
            item,
            StreamItem::Message {
                transport: Transport::WebSocket,
                ..
            }
        )
    };
    assert!(items.len() == 1 && is_frame(&items[0]), "{items:?}");
}

fn record(kind: u8, first: u8, length: u16) -> Vec<u8> {
    let [high, low] = length.to_be_bytes();
    [
        &[kind, 3, 3, high, low, first][..],
        &vec![0; usize::from(length) - 1],
    ]
    .concat()
}

#[test]
fn a_tls_session_is_reported_when_it_begins_and_ends() {
    let hello = record(22, 1, 300);
    let begins = StreamItem::TlsClientHello { is_proven: true };
    let ended = |has_data, has_failed| {
        let server = (IpAddr::from([198, 51, 100, 10]), 5_061);
        StreamItem::TlsEnded(TlsEnded {
            client: PHONE,
            server,
            is_proven: true,
            has_data,
            has_failed,
            is_refused_by_client: false,
        })
    };
    let opened = || {
        let mut talk = TestConnection::new(5_061);
        let (one, two) = hello.split_at(4);
        assert_eq!(talk.send(Client, one), []);
        assert_eq!(talk.send(Client, two), std::slice::from_ref(&begins));
        talk
    };
    // Used, and closed by both ends.
    let mut talk = opened();
    assert_eq!(
        talk.send(Server, &[record(22, 2, 90), record(23, 7, 2_000)].concat()),
        []
    );
    assert_eq!(
        talk.send(
            Client,
            &[record(20, 1, 1), record(23, 9, 53), record(23, 8, 600)].concat()
        ),
        []
    );
    assert_eq!(talk.streams.settled_bytes, 0);
    assert_eq!(
        talk.send_with_flags(Client, FIN | ACK, b""),
        [ended(true, false)]
    );
    assert_eq!(talk.send_with_flags(Server, FIN | ACK, b""), []);
    assert_eq!(talk.streams.settled.len(), 0);
    // Opened only, and reset by the client.
    assert_eq!(
        opened().send_with_flags(Client, RST, b""),
        [ended(false, false)]
    );
    // Aborted by the server.
    let mut talk = opened();
    assert_eq!(
        talk.send_with_flags(Server, FIN | ACK, &record(21, 2, 2)),
        [ended(false, true)]
    );
    assert_eq!(talk.send_with_flags(Client, RST, b""), []);
}

fn piece() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        Just(REGISTER.to_vec()),
        Just(CHALLENGE.to_vec()),
        Just(UPGRADE_REQUEST.to_vec()),
        Just(UPGRADE_RESPONSE.to_vec()),
        Just(frame(REGISTER)),
        Just(record(22, 1, 100)),
        Just(b"\r\n".to_vec()),
        Just(b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        proptest::collection::vec(any::<u8>(), 0..40),
        "[A-Z ]{0,9}SIP/2.0\r\n(Content-Length: [0-9]{1,3}\r\n)?\r\n?".prop_map(String::into_bytes),
    ]
}

proptest! {
    /// The result does not depend on how a stream is cut. Only the received part of a binary line
    /// may differ.
    #[test]
    fn random_splits_give_the_same_items(
        pieces in proptest::collection::vec(piece(), 0..8),
        cut_points in proptest::collection::vec(any::<proptest::sample::Index>(), 0..12),
        is_server in any::<bool>(),
        is_web in any::<bool>(),
    ) {
        let bytes = pieces.concat();
        let mut ends: Vec<usize> = cut_points.iter().map(|cut_point| cut_point.index(bytes.len() + 1)).collect();
        ends.extend([0, bytes.len()]);
        ends.sort_unstable();
        let from = if is_server { Server } else { Client };
        let talk = || TestConnection::new(if is_web { 8_080 } else { 5_060 });
        let mut whole = talk();
        let mut split = talk();
        let expected = [whole.send(from, &bytes), whole.send_with_flags(from, FIN | ACK, b"")].concat();
        let mut items = Vec::new();
        for pair in ends.windows(2) {
            items.extend(split.send(from, &bytes[pair[0]..pair[1]]));
        }
        items.extend(split.send_with_flags(from, FIN | ACK, b""));
        let reported = |mut items: Vec<StreamItem>| {
            for item in &mut items {
                if let StreamItem::NotSip { line, .. } = item {
                    line.clear();
                }
            }
            items
        };
        prop_assert_eq!(reported(items), reported(expected));
    }
}
