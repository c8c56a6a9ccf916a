//! Health checks of running containers, by SIP and by a command.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::thread;

use engine_protocol::HealthCheckResult::{Answered, Nearby, Silent, Unknown, WithoutGateway};
use engine_protocol::{
    EngineRequest, EngineResponse, HealthCheck, HealthCheckResult, HealthProbe, NicConfig,
};
use log_format::event::{AddressFilter, InboundPorts, ServerOption, StoreKind};

use crate::host::{Host, epoch_token, mac, make_template, require_root, server, wait_until};
use crate::liveness::{set_frozen, wait_for_liveness};
use crate::ports::{definition_with_filter_mode, filtered, in_guest};

pub(crate) fn check_health(
    host: &Host,
    health_checks: &[(u8, HealthProbe)],
) -> Vec<HealthCheckResult> {
    let to_check = |(number, probe): &(u8, HealthProbe)| HealthCheck {
        server: server(*number),
        probe: probe.clone(),
    };
    let EngineResponse::HealthCheckResults(replies) = host.ok(EngineRequest::CheckHealth(
        health_checks.iter().map(to_check).collect(),
    )) else {
        panic!("another answer")
    };
    assert!(
        replies
            .iter()
            .map(|(id, _)| *id)
            .eq(health_checks.iter().map(|(number, _)| server(*number)))
    );
    replies.into_iter().map(|(_, reply)| reply).collect()
}

pub(crate) fn sip(nic: &NicConfig, port: u16) -> HealthProbe {
    HealthProbe::Sip {
        nic: Some(nic.clone()),
        port,
    }
}

/// Counts the packets from and to the ports 5060 to 5079 that cross a bridge, where a sensor is.
pub(crate) fn count_on_bridge(host: &Host) {
    host.run("nft add table bridge seen");
    for hook in ["prerouting", "postrouting"] {
        host.run(&format!(
            "nft add chain bridge seen on_{hook} {{ type filter hook {hook} priority 0 ; }}"
        ));
        for port in ["sport", "dport"] {
            host.run(&format!(
                "nft add rule bridge seen on_{hook} meta l4proto {{ 6, 17 }} th {port} 5060-5079 counter"
            ));
        }
    }
}

pub(crate) fn is_bridge_quiet(host: &Host) -> bool {
    host.run("nft list table bridge seen")
        .matches("counter packets 0 ")
        .count()
        == 4
}

/// Ignores the first request, and challenges the same one when it is sent again.
fn answer_the_second_datagram(socket: &UdpSocket) {
    let mut first = [0; 1_024];
    let mut second = [0; 1_024];
    let (_, from) = socket.recv_from(&mut first).unwrap();
    while socket.recv_from(&mut second).unwrap().1 != from {
        second.fill(0);
    }
    socket
        .send_to(b"SIP/2.0 401 Unauthorized\r\n\r\n", from)
        .unwrap();
    assert!(
        first == second
            && first.starts_with(b"OPTIONS sip:[fd09::1]:5070 SIP/2.0\r\nVia: SIP/2.0/UDP")
    );
}

/// Answers the first connection that is not the container's own.
fn answer_one_connection(listener: &TcpListener, answer: &[u8]) {
    let is_stranger =
        |stream: &TcpStream| stream.peer_addr().unwrap().ip() != stream.local_addr().unwrap().ip();
    let mut stream = listener
        .incoming()
        .map(Result::unwrap)
        .find(is_stranger)
        .unwrap();
    let lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    stream.write_all(answer).unwrap();
    assert!(request[1].starts_with("Via: SIP/2.0/TCP"), "{request:?}");
}

#[test]
fn a_container_is_asked_for_sip_through_its_port_without_a_packet_on_the_bridge() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "registrar"));
    let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    definition.options.push(ServerOption::Ports(InboundPorts {
        rules: Vec::new(),
        closes_others: true,
    }));
    let v4 = definition.nic.clone().unwrap();
    let v6 = definition.more_addresses[0].clone();
    assert_eq!(check_health(&host, &[(1, sip(&v4, 5_060))]), [Unknown]);
    host.ok(EngineRequest::Start(epoch_token(1), definition));
    count_on_bridge(&host);
    wait_until("the registrar answers", || {
        check_health(&host, &[(1, sip(&v4, 5_060))]) == [Answered]
    });
    let neighbour_search =
        || check_health(&host, &[(1, HealthProbe::Gateway(v6.clone()))]) == [Answered];
    wait_until("IPv6 is ready", || {
        in_guest(&host, 1, || UdpSocket::bind("[fd09::1]:0").is_ok()) && neighbour_search()
    });

    let udp = |port: u16| in_guest(&host, 1, || UdpSocket::bind(("::", port)).unwrap());
    let tcp = |port: u16| in_guest(&host, 1, || TcpListener::bind(("::", port)).unwrap());
    let slow = udp(5_070);
    let only_tcp = tcp(5_071);
    let web = tcp(5_072);
    let _deaf = [udp(5_073), udp(5_074)];
    let behind_deaf_udp = tcp(5_074);
    let foreign = NicConfig {
        address: "10.9.0.77/24".parse().unwrap(),
        ..v4.clone()
    };
    let health_checks = [
        ((1, sip(&v6, 5_070)), Answered),
        ((1, sip(&v4, 5_071)), Answered),
        ((1, sip(&v6, 5_072)), Silent),
        ((1, sip(&v4, 5_073)), Silent),
        ((1, sip(&v6, 5_074)), Answered),
        ((1, sip(&v4, 5_075)), Silent),
        ((1, sip(&foreign, 5_060)), Silent),
        (
            (
                1,
                HealthProbe::Sip {
                    nic: None,
                    port: 5_060,
                },
            ),
            Answered,
        ),
        ((1, sip(&v4, 0)), Unknown),
        ((2, sip(&v4, 5_060)), Unknown),
    ];
    let (health_checks, expected): (Vec<_>, Vec<_>) = health_checks.into_iter().unzip();
    let servers = [
        thread::spawn(move || answer_the_second_datagram(&slow)),
        thread::spawn(move || answer_one_connection(&only_tcp, b"SIP/2.0 200 OK\r\n\r\n")),
        thread::spawn(move || answer_one_connection(&web, b"HTTP/1.1 400 Bad Request\r\n\r\n")),
        thread::spawn(move || answer_one_connection(&behind_deaf_udp, b"SIP/2.0 503 Busy\r\n\r\n")),
    ];
    assert_eq!(check_health(&host, &health_checks), expected);
    for server in servers {
        server.join().unwrap();
    }
    assert!(is_bridge_quiet(&host));
    assert_eq!(filtered(&host, 1), []);

    no_customer_pays_for_health_checks(&host, &v4);
    the_sources_take_turns(&host, &v4);
    a_firewall_or_a_missing_gateway_leaves_the_answer_from_nearby(&host, &v4);
    a_new_mac_address_is_followed(&host, &v4);
}

fn no_customer_pays_for_health_checks(host: &Host, nic: &NicConfig) {
    let billed_bytes = || {
        let EngineResponse::Counters(counters) = host.ok(EngineRequest::Counters(vec![server(1)]))
        else {
            panic!("another answer")
        };
        counters[0].1.received_bytes.unwrap() + counters[0].1.sent_bytes.unwrap()
    };
    let before = billed_bytes();
    assert_eq!(
        check_health(host, &vec![(1, sip(nic, 5_060)); 100]),
        [Answered; 100]
    );
    // The checks have some 50,000 bytes. The guest's own ARP and IPv6 go on meanwhile.
    assert!(billed_bytes() - before < 3_000);
    host.run("busybox ping -c 1 -s 5000 10.9.0.1");
    assert!(billed_bytes() - before > 10_000);
}

/// The source addresses must rotate, since fail2ban counts the requests of each address.
fn the_sources_take_turns(host: &Host, nic: &NicConfig) {
    let socket = in_guest(host, 1, || UdpSocket::bind("0.0.0.0:5076").unwrap());
    let server = thread::spawn(move || {
        let mut sources = BTreeSet::new();
        while sources.len() < 20 {
            let (_, from) = socket.recv_from(&mut [0; 1_024]).unwrap();
            if from.to_string().starts_with("192.0.0.") {
                socket.send_to(b"SIP/2.0 200 OK\r\n\r\n", from).unwrap();
                sources.insert(from.ip());
            }
        }
    });
    assert_eq!(
        check_health(host, &vec![(1, sip(nic, 5_076)); 20]),
        [Answered; 20]
    );
    wait_until("twenty sources have asked", || server.is_finished());
}

/// Runs a program of the host in the container's network.
fn in_network(host: &Host, line: &str) -> String {
    host.run(&format!(
        "nsenter --net=/proc/{}/ns/net {line}",
        host.init(1)
    ))
}

fn a_firewall_or_a_missing_gateway_leaves_the_answer_from_nearby(host: &Host, nic: &NicConfig) {
    let health_checks = [
        (1, sip(nic, 5_060)),
        (1, sip(nic, 5_075)),
        (1, HealthProbe::Gateway(nic.clone())),
    ];
    assert_eq!(
        check_health(host, &health_checks),
        [Answered, Silent, Answered]
    );
    in_network(
        host,
        "nft add table ip guest { chain in { type filter hook input priority 0 ; iifname eth0 drop ; } ; }",
    );
    assert_eq!(
        check_health(host, &health_checks),
        [Nearby, Silent, Answered]
    );
    in_network(host, "nft delete table ip guest");

    host.run("ip address delete 10.9.0.254/24 dev br9");
    in_network(host, "ip neighbour flush dev eth0");
    assert_eq!(
        check_health(host, &health_checks),
        [WithoutGateway, Silent, Silent]
    );
    host.run("ip address add 10.9.0.254/24 dev br9");
    wait_until("it has its gateway again", || {
        check_health(host, &health_checks) == [Answered, Silent, Answered]
    });
}

fn a_new_mac_address_is_followed(host: &Host, nic: &NicConfig) {
    host.ok(EngineRequest::SetMac(epoch_token(1), mac(7)));
    let changed = NicConfig {
        mac: mac(7),
        ..nic.clone()
    };
    wait_until("it answers at its new MAC address", || {
        check_health(host, &[(1, sip(&changed, 5_060))]) == [Answered]
    });
}

#[test]
fn a_container_gets_its_addresses_and_routes_back_but_keeps_a_route_of_its_own() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "registrar"));
    let definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    let health_checks = Vec::from_iter(definition.addresses().map(|nic| (1, sip(nic, 5_060))));
    host.ok(EngineRequest::Start(epoch_token(1), definition));
    wait_until("the registrar answers", || {
        check_health(&host, &health_checks[..1]) == [Answered]
    });
    let routes = || {
        in_network(&host, "ip route show default") + &in_network(&host, "ip -6 route show default")
    };

    host.shell(
        1,
        "ip link set eth0 down; ip address flush dev eth0; ip link set eth0 up",
    );
    wait_until("it has both routes", || {
        routes().contains("10.9.0.254") && routes().contains("fd09::fe")
    });
    wait_until("it answers again", || {
        check_health(&host, &health_checks[..1]) == [Answered]
    });
    assert!(host.reaches("fd09::1"));

    host.shell(
        1,
        "ip route replace default via 10.9.0.99; ip -6 route del default",
    );
    wait_until("it has the route of IPv6 again", || {
        routes().contains("fd09::fe")
    });
    assert!(routes().contains("10.9.0.99") && !routes().contains("10.9.0.254"));
    assert_eq!(check_health(&host, &health_checks[..1]), [Nearby]);
}

#[test]
fn a_command_answers_by_its_exit_code_and_is_killed_when_it_is_late() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    for number in 1..=3 {
        host.ok(make_template(epoch_token(number), "busybox"));
        host.start(number);
    }
    let command = |number, line: &str| (number, HealthProbe::Command(line.to_owned()));
    let talkative = "dd if=/dev/zero bs=64k count=64 && test $(hostname) = pbx1";
    let health_checks = [
        command(1, talkative),
        command(2, "exit 1"),
        command(3, "sleep 777"),
        command(4, "true"),
    ];
    assert_eq!(
        check_health(&host, &health_checks),
        [Answered, Silent, Silent, Unknown]
    );
    wait_until("the late command is killed", || {
        !host.shell(3, "ps").contains("sleep 777")
    });
    wait_until("it is asked again", || {
        check_health(&host, &[command(3, "true")]) == [Answered]
    });

    set_frozen(&host, 3, true);
    wait_for_liveness(&host, 3, |server| server.pause.is_some());
    let health_checks = [
        command(1, "true\0"),
        command(2, "no-such-program"),
        command(3, "true"),
    ];
    assert_eq!(
        check_health(&host, &health_checks),
        [Unknown, Silent, Silent]
    );
}
