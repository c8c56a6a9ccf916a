//! Guests reach no port of the cluster, and no network that is closed to them.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use engine_protocol::{EngineRequest, Isolation, Reach, RunConfig};
use log_format::event::{AddressFilter, Filtered, StoreKind};

use crate::host::{Host, epoch_token, make_template, require_root, server, wait_until};
use crate::ports::{definition_with_filter_mode, in_guest, isolate_and_read_filtered, reconfigure};

/// The numbers of the machine that connects and of the machine that listens.
type Ends = (u8, u8);

/// How long one attempt waits. A packet that must arrive gets many attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(100);
const PEER_PORT: u16 = 7_100;
const CONSOLE_PORT: u16 = 8_443;
/// The number that stands for the host among the numbers of its servers.
const HOST: u8 = 0;

/// Server 1 is in 10.9.0.0/24 and fd09::/64, and server 2 in 10.8.0.0/24 and fd08::/64.
fn definition(host: &Host, number: u8, mode: AddressFilter) -> RunConfig {
    let text = serde_json::to_string(&definition_with_filter_mode(host, number, mode)).unwrap();
    let moved = text
        .replace("10.9.", "10.8.")
        .replace("fd09:", "fd08:")
        .replace("br9", "br8");
    serde_json::from_str(if number == 1 { &text } else { &moved }).unwrap()
}

fn in_network_of<T: Send>(host: &Host, machine: u8, work: impl FnOnce() -> T + Send) -> T {
    if machine == HOST {
        host.as_user(work)
    } else {
        in_guest(host, machine, work)
    }
}

fn socket(host: &Host, machine: u8, port: u16) -> UdpSocket {
    let socket = in_network_of(host, machine, || UdpSocket::bind(("::", port)).unwrap());
    socket.set_read_timeout(Some(ATTEMPT_TIMEOUT)).unwrap();
    socket
}

fn address(text: &str, port: u16) -> SocketAddr {
    let host = if text.contains(':') {
        format!("[{text}]")
    } else {
        text.to_owned()
    };
    format!("{host}:{port}").parse().unwrap()
}

/// Whether a datagram that is too large for one frame arrives.
fn delivers_large_datagram(from: &UdpSocket, to: &UdpSocket, address: SocketAddr) -> bool {
    from.send_to(&[0; 2_000], address).unwrap();
    to.recv(&mut [0; 8]).is_ok()
}

/// Whether a server reaches an address by UDP, and by TCP. `to` listens there.
fn reaches(host: &Host, ends: Ends, address: SocketAddr) -> [bool; 2] {
    let (from, to) = ends;
    let _listener = in_network_of(host, to, || {
        TcpListener::bind(("::", address.port())).unwrap()
    });
    [
        delivers_large_datagram(
            &socket(host, from, 0),
            &socket(host, to, address.port()),
            address,
        ),
        in_network_of(host, from, || {
            TcpStream::connect_timeout(&address, ATTEMPT_TIMEOUT).is_ok()
        }),
    ]
}

#[track_caller]
fn assert_open(host: &Host, ends: Ends, address: SocketAddr) {
    wait_until(&format!("{address} is reached"), || {
        reaches(host, ends, address) == [true; 2]
    });
}

#[track_caller]
fn assert_closed(host: &Host, ends: Ends, address: SocketAddr) {
    assert_eq!(reaches(host, ends, address), [false; 2], "{address}");
}

fn two_customers(reach: Option<Reach>) -> Isolation {
    let networks = ["10.9.0.0/24", "fd09::/64", "10.8.0.0/24", "fd08::/64"];
    Isolation {
        unplugged: Vec::new(),
        inbound: Default::default(),
        hosts: vec!["10.9.0.254".parse().unwrap()],
        peer_ports: vec![PEER_PORT],
        console_ports: vec![CONSOLE_PORT],
        private_networks: networks.map(|network| network.parse().unwrap()).to_vec(),
        servers: Vec::from_iter(reach),
    }
}

#[test]
fn a_guest_reaches_no_port_of_the_cluster_and_only_answers_a_closed_network() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.run("busybox sysctl -w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1");
    host.run("ip link set lo up");
    host.run("ip address add 192.0.2.7/32 dev lo");
    let isolation = two_customers(Some(Reach {
        server: server(2),
        networks: None,
        console: true,
    }));
    host.ok(EngineRequest::Isolate(isolation.clone()));
    // The next service must have the isolation without a new request.
    host.start_engine_service(&[]);
    for number in [1, 2] {
        host.ok(make_template(epoch_token(number), "busybox"));
        host.ok(EngineRequest::Start(
            epoch_token(number),
            definition(&host, number, AddressFilter::On),
        ));
    }
    the_ports_of_the_host_are_closed(&host);
    a_closed_network_is_only_answered(&host);
    let closed = |text: &str| Filtered::ClosedNetwork(text.parse().unwrap());
    let caught = [
        Filtered::PeerPort(PEER_PORT),
        Filtered::ConsolePort(CONSOLE_PORT),
        closed("10.8.0.2"),
        closed("fd08::2"),
    ];
    assert_eq!(isolate_and_read_filtered(&host, &isolation, 1), caught);

    reconfigure(&host, 1, definition(&host, 1, AddressFilter::Off));
    assert_closed(&host, (1, HOST), address("10.9.0.254", CONSOLE_PORT));
    assert_closed(&host, (1, 2), address("10.8.0.2", 5_060));
    reconfigure(&host, 1, definition(&host, 1, AddressFilter::Observe));
    assert_open(&host, (1, HOST), address("10.9.0.254", CONSOLE_PORT));
    assert_open(&host, (1, 2), address("10.8.0.2", 5_060));
    assert_closed(&host, (1, HOST), address("10.9.0.254", PEER_PORT));
    assert_eq!(isolate_and_read_filtered(&host, &isolation, 1), caught);

    reconfigure(&host, 1, definition(&host, 1, AddressFilter::On));
    let networks = Some(vec!["10.8.0.0/24".parse().unwrap()]);
    let mut opened = two_customers(Some(Reach {
        server: server(1),
        networks,
        console: true,
    }));
    // So many networks and ports that they are looked up, not compared.
    opened
        .private_networks
        .extend((1..9).map(|n| format!("100.{n}.0.0/24").parse::<ipnet::IpNet>().unwrap()));
    opened.peer_ports.extend(7_101..7_110);
    assert_eq!(
        isolate_and_read_filtered(&host, &opened, 1),
        [caught[0], caught[3]]
    );
    assert_open(&host, (1, 2), address("10.8.0.2", 5_061));
    assert_open(&host, (1, HOST), address("10.9.0.254", CONSOLE_PORT));
    assert_closed(&host, (1, 2), address("fd08::2", 5_061));
    assert_closed(&host, (1, HOST), address("192.0.2.7", 7_105));
}

fn the_ports_of_the_host_are_closed(host: &Host) {
    host.run("ip address add fe80::7/64 dev br9 nodad");
    let nic = host.shell(1, "cat /sys/class/net/eth0/ifindex");
    for host_address in [
        "10.9.0.254",
        "192.0.2.7",
        "fd09::fe",
        &format!("fe80::7%{}", nic.trim()),
    ] {
        assert_open(host, (1, HOST), address(host_address, 5_060));
        assert_closed(host, (1, HOST), address(host_address, PEER_PORT));
        assert_closed(host, (1, HOST), address(host_address, CONSOLE_PORT));
    }
    assert_open(host, (2, HOST), address("10.8.0.254", CONSOLE_PORT));
    assert_closed(host, (2, HOST), address("10.8.0.254", PEER_PORT));
}

fn a_closed_network_is_only_answered(host: &Host) {
    for (customer, caller) in [("10.9.0.1", "10.8.0.2"), ("fd09::1", "fd08::2")] {
        assert_closed(host, (1, 2), address(caller, 5_060));
        // A guest's own port may have the number of one of the hosts'.
        assert_open(host, (2, 1), address(customer, PEER_PORT));
        let caller_socket = socket(host, 2, 6_000);
        let customer_socket = socket(host, 1, 5_060);
        wait_until("a question comes", || {
            delivers_large_datagram(&caller_socket, &customer_socket, address(customer, 5_060))
        });
        wait_until("its answer comes", || {
            delivers_large_datagram(&customer_socket, &caller_socket, address(caller, 6_000))
        });
        drop((caller_socket, customer_socket));

        let listener = in_network_of(host, 1, || {
            TcpListener::bind(address(customer, 22)).unwrap()
        });
        let mut stream = in_network_of(host, 2, || {
            TcpStream::connect(address(customer, 22)).unwrap()
        });
        listener.accept().unwrap().0.write_all(b"hello").unwrap();
        stream.read_exact(&mut [0; 5]).unwrap();
        wait_until("a ping is answered", || {
            host.shell(2, &format!("ping -c 1 -W 1 {customer} >/dev/null; echo $?")) == "0\n"
        });
        // None of this lets the customer's server open a connection.
        assert_closed(host, (1, 2), address(caller, 5_060));
    }
}
