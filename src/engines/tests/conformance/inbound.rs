//! Who reaches which port of a server, what always passes, and who is noted as a visitor.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use engine_protocol::{
    Admitted, EngineRequest, EngineResponse, Inbound, Isolation, PortVisits, RunConfig,
};
use log_format::event::{
    AddressFilter, InboundPorts, PortRange, PortRule, Protocol, ServerOption, StoreKind,
};

use crate::host::{Host, epoch_token, output_of, require_root, server, wait_until};
use crate::liveness::liveness;
use crate::ports::{
    definition_with_filter_mode, in_guest, isolate_and_read_filtered, reboot, reconfigure,
};

/// How long one attempt waits. A packet that must arrive gets many attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(60);
const REBOOTING_INIT: &str =
    "trap 'busybox reboot -f -n' TERM; echo >>/boots; while :; do sleep 999 & wait; done";
/// The last parts of addresses, after one of [`NETWORKS`].
const SERVER: u8 = 1;
const OFFICE: u8 = 50;
const PHONE: u8 = 51;
const STRANGER: u8 = 52;
const NETWORKS: [&str; 2] = ["10.9.0.", "fd09::"];
/// A port of SIP that only this server has.
const OWN_SIP: u16 = 15_060;
/// The first bytes of RTP, RTCP, STUN, ZRTP, DTLS, T.38 and SIP.
const CALL_PACKET_STARTS: [&[u8]; 7] = [
    b"\x80\x00\x00\x01",
    b"\x81\xc8\x00\x0c",
    b"\x00\x01\x00\x00\x21\x12\xa4\x42",
    b"\x10\x00\x00\x01ZRTP",
    b"\x16\xfe\xfd\x00",
    b"\x00\x00\x01\x02\x00\x00",
    b"REGISTER sip:pbx SIP/2.0",
];
/// Sends the server a datagram from the unknown source, behind tags of VLAN 0. Its arguments are
/// PORT and TAGS.
const SEND_TAGGED: &str = "import socket, struct, sys
port, tags = map(int, sys.argv[1:])
words = [0x4500, 33, 0, 0, 0x4011, 0, 0x0a09, 52, 0x0a09, 1]
words[5] = 0xffff - sum(words)
card = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
card.bind(('wire', 0))
header = bytes.fromhex('020000000901 020000000952' + '81000000' * tags + '0800')
card.send(header + struct.pack('!14H', *words, 40000, port, 13, 0) + b'hello')";

/// One of the host's addresses, from which the server is reached.
#[derive(Clone, Copy)]
struct Visitor<'a> {
    host: &'a Host,
    address: IpAddr,
    server: IpAddr,
}

impl<'a> Visitor<'a> {
    fn new(host: &'a Host, network: &str, number: u8) -> Self {
        let address = |number| format!("{network}{number}").parse().unwrap();
        Self {
            host,
            address: address(number),
            server: address(SERVER),
        }
    }

    fn connect(self, port: u16) -> Option<TcpStream> {
        self.host.run(&format!(
            "ip route replace {} dev br9 src {}",
            self.server, self.address
        ));
        self.host.as_user(|| {
            TcpStream::connect_timeout(&SocketAddr::new(self.server, port), ATTEMPT_TIMEOUT).ok()
        })
    }

    fn connects(self, port: u16) -> bool {
        let _listener = in_guest(self.host, SERVER, || {
            TcpListener::bind(("::", port)).unwrap()
        });
        self.connect(port).is_some()
    }

    fn socket(self) -> UdpSocket {
        self.socket_at(0)
    }

    fn socket_at(self, port: u16) -> UdpSocket {
        with_read_timeout(
            self.host
                .as_user(|| UdpSocket::bind((self.address, port)).unwrap()),
        )
    }

    /// Whether a datagram arrives. The server does not answer.
    fn delivers(self, port: u16, data: &[u8]) -> bool {
        let service = server_socket(self.host, port);
        self.socket().send_to(data, (self.server, port)).unwrap();
        service.recv(&mut [0; 8]).is_ok()
    }

    #[track_caller]
    fn wait_until_reaches_tcp(self, port: u16) {
        wait_until(&format!("{} reaches TCP {port}", self.address), || {
            self.connects(port)
        });
    }

    #[track_caller]
    fn wait_until_reaches_udp(self, port: u16, data: &[u8]) {
        wait_until(&format!("{} reaches UDP {port}", self.address), || {
            self.delivers(port, data)
        });
    }

    /// Whether this address is recorded as a visitor that the server has served, or that its filter
    /// has refused.
    fn is_recorded_as_visitor(self, port: u16, is_udp: bool, is_refused: bool) -> bool {
        let wanted = (self.address, port, is_udp, is_refused);
        let visits = visits(self.host).unwrap().visits;
        visits
            .iter()
            .any(|visit| (visit.from, visit.port, visit.is_udp, visit.is_refused) == wanted)
    }
}

fn with_read_timeout(socket: UdpSocket) -> UdpSocket {
    socket.set_read_timeout(Some(ATTEMPT_TIMEOUT)).unwrap();
    socket
}

fn server_socket(host: &Host, port: u16) -> UdpSocket {
    with_read_timeout(in_guest(host, SERVER, || {
        UdpSocket::bind(("::", port)).unwrap()
    }))
}

/// Waits until a request has arrived, and then until its answer has.
#[track_caller]
fn exchange(asker: &UdpSocket, answerer: &UdpSocket, at: SocketAddr, question: &[u8]) {
    wait_until(&format!("{at} answers"), || {
        asker.send_to(question, at).unwrap();
        let Ok((_, from)) = answerer.recv_from(&mut [0; 8]) else {
            return false;
        };
        // The answer is too large for one frame.
        answerer.send_to(&[b'a'; 2_000], from).unwrap();
        asker.recv(&mut [0; 8]).is_ok()
    });
}

fn visits(host: &Host) -> Option<PortVisits> {
    let EngineResponse::Visits(visits) = host.ok(EngineRequest::Visits(server(SERVER))) else {
        panic!("another answer")
    };
    visits
}

fn with_rules(host: &Host, closes_others: bool) -> RunConfig {
    let rule = |protocol, port, from: &[&str]| PortRule {
        protocol,
        ports: PortRange::single(port),
        from: from.iter().map(|source| source.parse().unwrap()).collect(),
    };
    let office = [
        "10.9.0.50",
        "fd09::50",
        "192.0.2.0/24",
        "192.0.2.7",
        "::ffff:192.0.2.0/120",
    ];
    let rules = vec![
        rule(Protocol::Udp, 161, &office),
        rule(Protocol::Tcp, 22, &office),
        rule(Protocol::Tcp, 443, &["everybody"]),
        rule(Protocol::Tcp, 444, &["0.0.0.0/0", "::/0"]),
        rule(Protocol::Tcp, 5_060, &[]),
        rule(Protocol::Tcp, 8_089, &["phones"]),
    ];
    let mut definition = definition_with_filter_mode(host, SERVER, AddressFilter::On);
    definition.options.push(ServerOption::Ports(InboundPorts {
        rules,
        closes_others,
    }));
    definition
}

fn admit_phones(host: &Host, phones: Vec<IpAddr>) {
    let server = Admitted {
        server: server(SERVER),
        sip_ports: vec![PortRange::single(OWN_SIP)],
        phones,
    };
    let inbound = Inbound {
        sip_ports: Vec::new(),
        servers: vec![server],
    };
    isolate_and_read_filtered(
        host,
        &Isolation {
            inbound,
            ..Isolation::default()
        },
        SERVER,
    );
}

#[test]
fn a_closed_server_takes_calls_and_answers_and_its_named_visitors() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.make_script(SERVER, REBOOTING_INIT, "KILL");
    assert_eq!(visits(&host), None);
    host.ok(EngineRequest::Start(
        epoch_token(SERVER),
        definition_with_filter_mode(&host, SERVER, AddressFilter::On),
    ));
    for number in [OFFICE, PHONE, STRANGER] {
        host.run(&format!("ip address add 10.9.0.{number}/24 dev br9"));
        host.run(&format!("ip address add fd09::{number}/64 dev br9 nodad"));
    }
    host.run("busybox sysctl -w net.ipv4.ip_unprivileged_port_start=0");
    // The kernel takes the first tag out of a frame that it receives, as from a real wire.
    host.run("ip link add uplink up master br9 type veth peer name wire");
    host.run("ip link set wire arp off up");
    let everywhere = |number| NETWORKS.map(|network| Visitor::new(&host, network, number));
    for visitor in everywhere(STRANGER) {
        an_open_server_notes_its_visitors(visitor);
    }
    wait_until("two tags are stripped", || arrives_tagged(&host, 161, 2));
    closing_cuts_nothing_that_is_under_way(&host);

    let phones = everywhere(PHONE).map(|phone| phone.address).to_vec();
    admit_phones(&host, phones.clone());
    for network in NETWORKS {
        only_the_named_reach_a_port(&host, network);
        calls_and_answers_pass(Visitor::new(&host, network, STRANGER));
    }
    assert_eq!(visits(&host).unwrap().phones, phones);
    admit_phones(&host, Vec::new());
    assert!(everywhere(PHONE).iter().all(|phone| !phone.connects(8_089)));
    wait_until("a tag does no harm", || arrives_tagged(&host, 5_060, 1));
    assert!(!arrives_tagged(&host, 161, 1) && !arrives_tagged(&host, 161, 2));
    answers_pass_when_the_flows_are_too_many(Visitor::new(&host, NETWORKS[0], STRANGER));
    a_flood_of_visitors_hides_no_other_port(&host);

    host.kill_service();
    host.run("nft flush ruleset netdev");
    reboot(&host);
    assert_closed(Visitor::new(&host, NETWORKS[0], STRANGER));
    host.start_engine_service(&[]);
    rules_that_fail_are_reported_and_cut_no_call(&host);
}

fn an_open_server_notes_its_visitors(stranger: Visitor<'_>) {
    let host = stranger.host;
    stranger.wait_until_reaches_tcp(3_306);
    stranger.wait_until_reaches_tcp(5_060);
    stranger.wait_until_reaches_udp(162, b"hello");
    exchange(
        &stranger.socket(),
        &server_socket(host, 161),
        SocketAddr::new(stranger.server, 161),
        b"hello",
    );
    let peer = stranger.socket_at(123);
    exchange(
        &server_socket(host, 123),
        &peer,
        peer.local_addr().unwrap(),
        b"hello",
    );
    let peer = stranger.socket();
    exchange(
        &server_socket(host, 40_001),
        &peer,
        peer.local_addr().unwrap(),
        b"hello",
    );
    for start in CALL_PACKET_STARTS {
        server_socket(host, 4_000)
            .send_to(start, peer.local_addr().unwrap())
            .unwrap();
    }
    server_socket(host, 0)
        .send_to(b"\x00\x03\x00\x01file", peer.local_addr().unwrap())
        .unwrap();
    assert!(stranger.connect(23).is_none());
    let mut recorded = visits(host).unwrap().visits;
    recorded.retain(|visit| visit.from == stranger.address);
    let recorded = Vec::from_iter(
        recorded
            .iter()
            .map(|visit| (visit.port, visit.is_udp, visit.is_refused)),
    );
    assert_eq!(
        recorded,
        [(69, true, false), (161, true, false), (3_306, false, false)]
    );
}

fn arrives_tagged(host: &Host, port: u16, tags: usize) -> bool {
    let service = server_socket(host, port);
    output_of(host.command("python3").args([
        "-c",
        SEND_TAGGED,
        &port.to_string(),
        &tags.to_string(),
    ]));
    service.recv(&mut [0; 8]).is_ok()
}

fn closing_cuts_nothing_that_is_under_way(host: &Host) {
    let stranger = Visitor::new(host, NETWORKS[0], STRANGER);
    let listener = in_guest(host, SERVER, || TcpListener::bind(("::", 22)).unwrap());
    let mut stream = None;
    wait_until("it connects", || {
        stream = stranger.connect(22);
        stream.is_some()
    });
    let tunnel = server_socket(host, 1_194);
    let peer = stranger.socket_at(1_194);
    exchange(&tunnel, &peer, peer.local_addr().unwrap(), b"hello");

    reconfigure(host, SERVER, with_rules(host, false));
    assert!(stranger.connect(22).is_none());
    stranger.wait_until_reaches_tcp(3_306);
    reconfigure(host, SERVER, with_rules(host, true));
    stream.unwrap().write_all(b"hello").unwrap();
    // An abandoned attempt may be ahead of this connection in the queue.
    assert!(
        listener
            .incoming()
            .any(|accepted| accepted.unwrap().read_exact(&mut [0; 5]).is_ok())
    );
    wait_until("the peer of its own tunnel gets through", || {
        peer.send_to(b"hello", (stranger.server, 1_194)).unwrap();
        tunnel.recv(&mut [0; 8]).is_ok()
    });
}

fn only_the_named_reach_a_port(host: &Host, network: &str) {
    let [office, phone, stranger] =
        [OFFICE, PHONE, STRANGER].map(|number| Visitor::new(host, network, number));
    office.wait_until_reaches_tcp(22);
    office.wait_until_reaches_udp(161, &[b'a'; 2_000]);
    assert!(
        !office.is_recorded_as_visitor(161, true, false),
        "the server has not answered"
    );
    exchange(
        &office.socket(),
        &server_socket(host, 161),
        SocketAddr::new(office.server, 161),
        b"hello",
    );
    assert!(office.is_recorded_as_visitor(161, true, false));
    phone.wait_until_reaches_tcp(8_089);
    stranger.wait_until_reaches_tcp(443);
    stranger.wait_until_reaches_tcp(444);
    assert!(!office.connects(8_089) && !phone.connects(22) && !office.connects(161));
    assert!(!stranger.connects(8_089) && !stranger.connects(3_306));
    assert!(!stranger.delivers(161, &[b'a'; 2_000]) && !stranger.delivers(10_000, b"hello"));
    assert!(
        office.is_recorded_as_visitor(22, false, false)
            && !office.is_recorded_as_visitor(22, false, true)
    );
    assert!(
        stranger.is_recorded_as_visitor(8_089, false, true)
            && stranger.is_recorded_as_visitor(161, true, true)
    );
}

fn calls_and_answers_pass(stranger: Visitor<'_>) {
    let host = stranger.host;
    for port in [5_060, 5_061, 5_160, OWN_SIP] {
        stranger.wait_until_reaches_tcp(port);
        stranger.wait_until_reaches_udp(port, &[b'a'; 2_000]);
    }
    for start in CALL_PACKET_STARTS {
        stranger.wait_until_reaches_udp(4_000, start);
        stranger.wait_until_reaches_udp(40_000, start);
    }
    assert!(
        !stranger.delivers(53, CALL_PACKET_STARTS[0])
            && !stranger.delivers(4_569, CALL_PACKET_STARTS[0])
    );
    wait_until("a ping is answered", || {
        host.reaches(&stranger.server.to_string())
    });

    let listener = host.as_user(|| TcpListener::bind((stranger.address, 0)).unwrap());
    let web = listener.local_addr().unwrap();
    wait_until("it connects", || {
        in_guest(host, SERVER, || {
            TcpStream::connect_timeout(&web, ATTEMPT_TIMEOUT).is_ok()
        })
    });
    // A trunk of IAX2, and a DNS query, which both begin like RTP.
    let carrier = stranger.socket();
    exchange(
        &server_socket(host, 4_569),
        &carrier,
        carrier.local_addr().unwrap(),
        CALL_PACKET_STARTS[0],
    );
    assert!(
        !stranger.delivers(4_569, b"hello"),
        "only the port that was asked may answer"
    );
    let resolver = stranger.socket_at(53);
    exchange(
        &server_socket(host, 0),
        &resolver,
        resolver.local_addr().unwrap(),
        CALL_PACKET_STARTS[0],
    );
}

fn answers_pass_when_the_flows_are_too_many(stranger: Visitor<'_>) {
    let flood = server_socket(stranger.host, 0);
    for port in 20_000..22_100 {
        flood.send_to(b"hello", (stranger.address, port)).unwrap();
    }
    let peer = stranger.socket();
    exchange(
        &server_socket(stranger.host, 0),
        &peer,
        peer.local_addr().unwrap(),
        b"hello",
    );
    assert!(!stranger.delivers(161, b"hello"));
}

fn a_flood_of_visitors_hides_no_other_port(host: &Host) {
    let before = visits(host).unwrap();
    assert!(
        !before.is_partial && before.watched_seconds < PortVisits::KEPT_SECONDS,
        "{before:?}"
    );
    host.run("ip link set lo up");
    host.run("ip route add local 198.18.0.0/16 dev lo");
    let stranger = Visitor::new(host, NETWORKS[0], STRANGER);
    let _listener = in_guest(host, SERVER, || TcpListener::bind(("::", 443)).unwrap());
    let flood = "import socket
for number in range(2000):
    with socket.socket() as visitor:
        visitor.bind((f'198.18.{number // 250}.{1 + number % 250}', 0))
        visitor.setblocking(False)
        visitor.connect_ex(('10.9.0.1', 443))";
    output_of(host.command("python3").args(["-c", flood]));
    assert!(visits(host).unwrap().is_partial);
    let office = Visitor {
        address: [10, 9, 0, OFFICE].into(),
        ..stranger
    };
    office.wait_until_reaches_tcp(444);
    assert!(office.is_recorded_as_visitor(444, false, false));
}

#[track_caller]
fn assert_closed(stranger: Visitor<'_>) {
    stranger.wait_until_reaches_tcp(443);
    assert!(!stranger.connects(22));
}

fn rules_that_fail_are_reported_and_cut_no_call(host: &Host) {
    let stranger = Visitor::new(host, NETWORKS[0], STRANGER);
    let wait_for_gauge = |lacks| {
        let gauge = || liveness(host, SERVER).and_then(|liveness| liveness.gauges.lacks_port_rules);
        wait_until("the gauge follows", || gauge() == Some(lacks));
    };
    wait_for_gauge(false);
    let ruleset_text = host.run("nft list ruleset netdev");
    let find_word = |test: fn(&&str) -> bool| ruleset_text.split_whitespace().find(test).unwrap();
    let table = find_word(|find_word| find_word.starts_with("palisade_ports_"));
    let set = find_word(|find_word| find_word.ends_with("_pace"));
    // The kernel refuses the inbound rules, since one of their sets has another type.
    let clash = format!("table netdev {table} {{ set {set} {{ type mark; }}; }}");
    output_of(
        host.command("nft")
            .arg(format!("flush ruleset netdev; {clash}")),
    );
    reboot(host);
    wait_for_gauge(true);
    stranger.wait_until_reaches_udp(5_060, b"hello");
    stranger.wait_until_reaches_tcp(22);
    assert_eq!(visits(host), None);
    assert!(
        host.run("nft list chains netdev").contains("hook ingress"),
        "its other rules stand"
    );

    host.run(&format!("nft delete set netdev {table} {set}"));
    reconfigure(host, SERVER, with_rules(host, true));
    assert_closed(stranger);
    assert!(visits(host).is_some());
}
