//! Tunnels, forwards, announced routes and hooks, between hosts in network namespaces.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use engine_protocol::{
    Claim, EngineRequest, EngineResponse, ForwardedServer, NicConfig, OutsideAddress, Routing,
    RoutingReport, RunConfig, TunnelledNetwork,
};
use log_format::event::{Forward, PortRange, ProblemCode, Protocol, StoreKind};
use log_format::ids::HostId;

use crate::host::{
    Host, PROGRAM, epoch_token, make_template, output_of, require_root, server, wait_until,
};
use crate::leases::{HOUR, renew};
use crate::ports::in_guest;

const ONE: HostId = HostId::new(1);
const TWO: HostId = HostId::new(2);
const PUBLIC: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 0));

/// Server 1 is on the first host, and server 2 on the second.
fn spanning_routing(host: HostId) -> Routing {
    let servers = vec![([10, 9, 0, 1].into(), ONE), ([10, 9, 0, 2].into(), TWO)];
    let bridge = "br9".to_owned();
    let range = "10.9.0.0/24".parse().unwrap();
    Routing {
        host,
        host_name: format!("h{host}"),
        peers: vec![(ONE, [192, 0, 2, 1].into()), (TWO, [192, 0, 2, 2].into())],
        networks: vec![TunnelledNetwork {
            bridge,
            tunnel: 1,
            range,
            is_routed: false,
            servers,
        }],
        masqueraded: vec![range],
        forwarded: Vec::new(),
        claims: Vec::new(),
        hooks: Vec::new(),
        failing_hosts: 0,
        encryption: None,
    }
}

#[track_caller]
fn apply_routing(host: &Host, routing: &Routing) -> RoutingReport {
    let EngineResponse::Routed(report) = host.ok(EngineRequest::Route(routing.clone())) else {
        panic!()
    };
    assert_eq!(report.problem, None);
    *report
}

/// Gives `one` the address `NET.1`, and `other` the address `NET.2`.
fn connect(one: &Host, other: &Host, name: &str, net: &str) {
    one.run(&format!(
        "ip link add {name} type veth peer name {name} netns {}",
        other.namespace_holder_id()
    ));
    for (host, end) in [(one, 1), (other, 2)] {
        host.run(&format!("ip address add {net}.{end}/24 dev {name}"));
        host.run(&format!("ip link set {name} up"));
    }
}

/// Sends until a datagram of this length arrives, and returns its source.
fn send_until_received(from: &UdpSocket, to: &str, receiver: &UdpSocket, length: usize) -> String {
    let mut source = None;
    receiver
        .set_read_timeout(Some(Duration::from_millis(200)))
        .unwrap();
    wait_until(&format!("{length} bytes reach {to}"), || {
        from.send_to(&vec![7; length], to).unwrap();
        source = std::iter::from_fn(|| receiver.recv_from(&mut [0; 4_096]).ok())
            .find(|datagram| datagram.0 == length);
        source.is_some()
    });
    source.unwrap().1.to_string()
}

/// Each end closes a port, and the other end learns that by ICMP. Linux verifies the error's
/// checksum and the quoted packet.
fn assert_icmp_errors_pass(outside: &Host, phone: &UdpSocket, pbx: &UdpSocket) {
    let is_refused = |socket: &UdpSocket| {
        let result = socket.send(b"?").and_then(|_| socket.recv(&mut [0; 4_096]));
        result.is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionRefused)
    };
    let asking = outside.as_user(|| UdpSocket::bind("0.0.0.0:0").unwrap());
    asking
        .set_read_timeout(phone.read_timeout().unwrap())
        .unwrap();
    asking.connect("198.51.100.1:5070").unwrap();
    // A connected socket takes no datagram of another port.
    pbx.connect("198.51.100.2:5099").unwrap();
    wait_until("the phone hears of the closed port", || is_refused(&asking));
    wait_until("the server hears of the closed port", || is_refused(pbx));
    pbx.connect("198.51.100.2:5060").unwrap();
    while pbx.take_error().unwrap().is_some() {}
}

#[test]
fn running_servers_are_joined_and_a_forward_reaches_one_through_the_other_host() {
    require_root!();
    let [one, two, outside] = [(); 3].map(|()| Host::new(StoreKind::Btrfs));
    connect(&one, &two, "cluster", "192.0.2");
    connect(&one, &outside, "public", "198.51.100");
    let forwards = vec![Forward {
        protocol: Protocol::Udp,
        ports: PortRange::single(5070),
        to_port: 5060,
    }];
    let server = ForwardedServer {
        address: [10, 9, 0, 2].into(),
        outside: OutsideAddress {
            address: [198, 51, 100, 1].into(),
            forwards,
        },
        holder: ONE,
        is_at_host: true,
    };
    let forwarding = |host| Routing {
        forwarded: vec![server.clone()],
        ..spanning_routing(host)
    };
    for (host, number, id) in [(&one, 1, ONE), (&two, 2, TWO)] {
        let nic = host.definition(number).nic.map(|nic| NicConfig {
            has_nat: true,
            ..nic
        });
        host.ok(make_template(epoch_token(number), "busybox"));
        host.ok(EngineRequest::Start(
            epoch_token(number),
            RunConfig {
                nic,
                ..host.definition(number)
            },
        ));
        apply_routing(host, &spanning_routing(id));
        wait_until("the card has its MTU", || {
            host.shell(number, "ip link show eth0").contains("mtu 1450")
        });
    }
    wait_until("the other host answers", || {
        apply_routing(&one, &spanning_routing(ONE))
            .silent
            .is_empty()
    });
    let bind = |address: &'static str| move || UdpSocket::bind(address).unwrap();
    let neighbour = in_guest(&one, 1, bind("0.0.0.0:5070"));
    let pbx = in_guest(&two, 2, bind("0.0.0.0:5060"));
    let phone = outside.as_user(bind("0.0.0.0:5060"));
    let to_phone = "198.51.100.2:5060";
    assert_eq!(
        send_until_received(&neighbour, "10.9.0.2:5060", &pbx, 3_001),
        "10.9.0.1:5070"
    );
    assert_eq!(
        send_until_received(&neighbour, to_phone, &phone, 1),
        "198.51.100.1:5070"
    );

    apply_routing(&one, &forwarding(ONE));
    apply_routing(&two, &forwarding(TWO));
    for length in [100, 1_470, 3_000] {
        assert_eq!(
            send_until_received(&phone, "198.51.100.1:5070", &pbx, length),
            to_phone
        );
        assert_eq!(
            send_until_received(&pbx, to_phone, &phone, length),
            "198.51.100.1:5070"
        );
    }
    assert_icmp_errors_pass(&outside, &phone, &pbx);
    assert!(
        send_until_received(&neighbour, to_phone, &phone, 2).starts_with("198.51.100.1:6"),
        "it has lost the port"
    );
    one.run("nft flush ruleset");
    assert_eq!(
        send_until_received(&phone, "198.51.100.1:5070", &pbx, 3),
        to_phone
    );

    let host_socket = one.as_user(bind("0.0.0.0:5070"));
    assert_eq!(
        apply_routing(&one, &forwarding(ONE)).taken_ports,
        [(Protocol::Udp, 5070)]
    );
    assert_eq!(
        send_until_received(&phone, "198.51.100.1:5070", &host_socket, 4),
        to_phone
    );
    output_of(
        two.command(PROGRAM)
            .args(["engines", "--stop-servers", "--directory"])
            .arg(two.client.directory()),
    );
    assert_eq!(
        two.run("nft list tables") + &two.run("ip link show type vxlan"),
        ""
    );
    assert!(!two.run("ip rule").contains("710"));
}

#[test]
fn a_hook_is_repeated_and_a_route_ends_with_its_lease_also_without_a_service() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    let name = "switch".to_owned();
    let claim = Claim {
        address: PUBLIC,
        servers: vec![server(1)],
        server_name: "pbx1".to_owned(),
        bridge: Some("br9".to_owned()),
        hook: Some(name.clone()),
        generation: 1,
    };
    let network = TunnelledNetwork {
        bridge: "br9".to_owned(),
        tunnel: 1,
        range: PUBLIC.into(),
        is_routed: true,
        servers: vec![(PUBLIC, ONE)],
    };
    let routing = Routing {
        peers: Vec::new(),
        networks: vec![network],
        claims: vec![claim],
        hooks: vec![name],
        ..spanning_routing(ONE)
    };
    host.refuses(
        EngineRequest::Route(Routing {
            hooks: vec!["../sh".to_owned()],
            ..routing.clone()
        }),
        ProblemCode::Invalid,
        "../sh",
    );
    let hook = host.client.directory().join("hooks/switch");
    fs::write(
        &hook,
        "#!/bin/sh\necho $PALISADE_ADDRESS $PALISADE_HOST $PALISADE_SERVER >>runs\n[ $(wc -l <runs) = 2 ]",
    )
    .unwrap();
    for (mode, missing) in [(0o777, 1), (0o600, 1), (0o700, 0)] {
        fs::set_permissions(&hook, fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(apply_routing(&host, &routing).missing_hooks.len(), missing);
    }
    let is_announced = |host: &Host| {
        host.run("ip -4 route show table all")
            .contains("table 7100")
    };
    assert!(!is_announced(&host), "the server does not run");

    let nic = host.definition(1).nic.map(|nic| NicConfig {
        address: PUBLIC.into(),
        gateway: [169, 254, 1, 1].into(),
        ..nic
    });
    host.ok(make_template(epoch_token(1), "busybox"));
    renew(&host, HOUR, &[1]);
    host.ok(EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            nic,
            ..host.definition(1)
        },
    ));
    wait_until("the hook succeeds", || {
        apply_routing(&host, &routing)
            .results
            .iter()
            .any(|result| result.problem.is_none())
    });
    assert_eq!(
        fs::read_to_string(hook.with_file_name("runs")).unwrap(),
        "203.0.113.0 h1 pbx1\n".repeat(2)
    );
    wait_until("the server is reached", || {
        is_announced(&host) && host.reaches("203.0.113.0")
    });
    wait_until("the route has the shorter lease", || {
        renew(&host, Duration::from_secs(5), &[1]);
        let address = host.run("ip -4 address show palisade-lease");
        (1..=5).any(|seconds_left| address.contains(&format!("valid_lft {seconds_left}sec")))
    });
    host.kill_service();
    wait_until("the route has ended", || !is_announced(&host));
}
