//! Guests reach no host, and no private network under their host's address, unless that is opened.

use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use engine_protocol::{
    EngineRequest, EngineResponse, Guard, GuardedNetwork, NicConfig, OutsideAddress,
};
use log_format::event::{AddressFilter, Filtered, Forward, PortRange, Protocol, StoreKind};

use crate::host::{
    Host, PROGRAM, epoch_token, mac, make_template, output_of, require_root, server, wait_until,
};
use crate::ports::{definition_with_filter_mode, in_guest};

/// How long one attempt waits. A packet that must arrive gets many attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(100);
const TEXT: &[u8] = b"anything else";
const SIP: &[u8] = b"OPTIONS sip:phone SIP/2.0\r\n\r\n";
const RTP: &[u8] = b"\x80\x08\x00\x01\x00\x00\x00\xa0\x12\x34\x56\x78";
/// The first packet of a fax by T.38, which has no signal yet.
const FAX: &[u8] = b"\x00\x00\x01\x00\x00\x00";
/// A call of ONC RPC whose id looks like RTP.
const RPC: &[u8] = b"\x80\x08\x00\x01\x00\x00\x00\x00\x00\x00\x00\x02";
/// Services at the guest's own host, and behind it: at another host and in a private network.
const AT_HOST: [&str; 3] = ["10.9.0.254:2222", "198.51.100.1:2222", "[fd09::fe]:2222"];
const BEHIND_HOST: [&str; 4] = [
    "198.51.100.2:2222",
    "[2001:db8::2]:2222",
    "192.168.7.2:2222",
    "[fd07::2]:2222",
];

/// Server 1 behind NAT, and one machine that has all addresses outside its host.
struct Lab {
    host: Host,
    outside: Host,
}

impl Lab {
    fn new() -> Self {
        let [host, outside] = [(); 2].map(|()| Host::new(StoreKind::Btrfs));
        host.run(&format!(
            "ip link add wan up type veth peer name wan netns {}",
            outside.namespace_holder_id()
        ));
        outside.run("ip link set wan up");
        outside.run("busybox sysctl -w net.ipv4.ip_unprivileged_port_start=53");
        for (machine, address_suffix) in [(&host, 1), (&outside, 2), (&outside, 3)] {
            for network in ["198.51.100.", "192.168.7."] {
                machine.run(&format!(
                    "ip address add {network}{address_suffix}/24 dev wan"
                ));
            }
            for network in ["2001:db8::", "fd07::"] {
                machine.run(&format!(
                    "ip address add {network}{address_suffix}/64 dev wan nodad"
                ));
            }
        }
        outside.run("ip route add 10.9.0.0/24 via 192.168.7.1");
        let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
        for address in definition
            .nic
            .iter_mut()
            .chain(&mut definition.more_addresses)
        {
            *address = NicConfig {
                has_nat: true,
                ..address.clone()
            };
        }
        host.ok(make_template(epoch_token(1), "busybox"));
        host.ok(EngineRequest::Start(epoch_token(1), definition));
        Self { host, outside }
    }

    /// Whether a datagram of the guest arrives at a machine.
    fn carries(&self, machine: &Host, to: &str, bytes: &[u8]) -> bool {
        let to: SocketAddr = to.parse().unwrap();
        let receiver = machine.as_user(|| UdpSocket::bind(to).unwrap());
        receiver.set_read_timeout(Some(ATTEMPT_TIMEOUT)).unwrap();
        in_guest(&self.host, 1, || {
            UdpSocket::bind("[::]:0")
                .unwrap()
                .send_to(bytes, to)
                .unwrap()
        });
        receiver.recv(&mut [0; 64]).is_ok()
    }

    /// Whether the guest reaches an address of a machine by UDP, and by TCP.
    fn reaches(&self, machine: &Host, to: &str) -> [bool; 2] {
        let _listener = machine.as_user(|| TcpListener::bind(to).unwrap());
        let connects = || TcpStream::connect_timeout(&to.parse().unwrap(), ATTEMPT_TIMEOUT).is_ok();
        [
            self.carries(machine, to, TEXT),
            in_guest(&self.host, 1, connects),
        ]
    }

    fn services(&self) -> impl Iterator<Item = (&Host, &'static str)> {
        AT_HOST
            .map(|to| (&self.host, to))
            .into_iter()
            .chain(BEHIND_HOST.map(|to| (&self.outside, to)))
    }

    #[track_caller]
    fn assert_open(&self, machine: &Host, to: &str) {
        wait_until(&format!("{to} is reached"), || {
            self.reaches(machine, to) == [true; 2]
        });
    }

    #[track_caller]
    fn assert_closed(&self, machine: &Host, to: &str) {
        assert_eq!(self.reaches(machine, to), [false; 2], "{to}");
    }

    /// Sets a guard, and returns what it has dropped.
    fn apply_guard(&self, guard: Guard) -> Vec<Filtered> {
        let EngineResponse::Filtered(reports) = self.host.ok(EngineRequest::Guard(guard)) else {
            panic!()
        };
        reports
            .into_iter()
            .flat_map(|report| report.packets)
            .collect()
    }
}

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

/// The outside addresses that end in 2 are a host's if they are public.
fn guard_allowing(reaches: &[&str]) -> Guard {
    let network = |range: &str| GuardedNetwork {
        range: range.parse().unwrap(),
        has_only_guests: true,
        has_nat: true,
        reaches: reaches.iter().map(|text| text.parse().unwrap()).collect(),
    };
    Guard {
        hosts: ["10.9.0.254", "fd09::fe", "198.51.100.2", "2001:db8::2"]
            .map(address)
            .into(),
        console_ports: vec![8_443],
        hep_port: Some(9_060),
        sip_ports: vec![PortRange::single(5_060)],
        name_servers: vec![address("192.168.7.3")],
        networks: ["10.9.0.0/24", "fd09::/64"].map(network).into(),
        servers: ["10.9.0.1", "fd09::1"]
            .map(|text| (address(text), server(1)))
            .into(),
        macs: vec![mac(1)],
        forwards: Vec::new(),
    }
}

#[test]
fn a_guest_reaches_hosts_and_private_networks_only_where_they_are_opened() {
    require_root!();
    let mut lab = Lab::new();
    for (machine, to) in lab.services() {
        lab.assert_open(machine, to);
    }
    services_in_use_are_found(&lab);

    lab.apply_guard(guard_allowing(&[]));
    for (machine, to) in lab.services() {
        lab.assert_closed(machine, to);
    }
    let dropped = lab.apply_guard(guard_allowing(&[]));
    assert!(
        dropped.contains(&Filtered::Host(address("198.51.100.2"), 2_222)),
        "{dropped:?}"
    );
    assert!(
        dropped.contains(&Filtered::PrivateNetwork(address("fd07::2"), 2_222)),
        "{dropped:?}"
    );
    for to in ["198.51.100.3:2222", "[2001:db8::3]:2222", "192.168.7.3:53"] {
        lab.assert_open(&lab.outside, to);
    }
    lab.assert_closed(&lab.outside, "192.168.7.2:53");
    wait_until("mirrored SIP arrives", || {
        lab.carries(&lab.host, "10.9.0.254:9060", TEXT)
    });
    calls_pass_only_where_they_must(&lab);

    lab.apply_guard(guard_allowing(&[
        "192.168.7.0/24",
        "198.51.100.0/24",
        "[2001:db8::2]:2222",
    ]));
    lab.assert_open(&lab.outside, "192.168.7.2:2222");
    lab.assert_open(&lab.outside, "[2001:db8::2]:2222");
    lab.assert_closed(&lab.outside, "[2001:db8::2]:2223");
    lab.assert_closed(&lab.outside, "198.51.100.2:2222");

    // Restart the service, as an upgrade does. The next one must have the guard without a new
    // request.
    lab.apply_guard(guard_allowing(&["hosts:calls", "private"]));
    lab.host.run("nft flush ruleset");
    lab.host.start_engine_service(&[]);
    wait_until("the rules are back", || {
        lab.host.run("nft list tables").contains("palisade_guard")
    });
    lab.assert_open(&lab.outside, "[fd07::2]:2222");
    wait_until("a trunk at a host goes on", || {
        lab.carries(&lab.outside, "198.51.100.2:5060", SIP)
    });
    lab.assert_closed(&lab.outside, "198.51.100.2:2222");

    let mut stop = lab.host.command(PROGRAM);
    output_of(
        stop.args(["engines", "--stop-servers", "--directory"])
            .arg(lab.host.client.directory()),
    );
    assert_eq!(lab.host.run("nft list tables"), "");
}

/// Closed connections do not count, nor do connections to machines other than hosts.
fn services_in_use_are_found(lab: &Lab) {
    let at_hosts = ["10.9.0.254:3306", "198.51.100.2:3306", "[2001:db8::2]:3306"];
    let _listeners = [&lab.host, &lab.outside]
        .map(|machine| machine.as_user(|| TcpListener::bind("[::]:3306").unwrap()));
    let connect = |to: &&str| in_guest(&lab.host, 1, || TcpStream::connect(*to).unwrap());
    let _open = Vec::from_iter(at_hosts.iter().chain(&["198.51.100.3:3306"]).map(connect));
    wait_until("the open connections to hosts are found", || {
        let answer = lab
            .host
            .ok(EngineRequest::ServicesInUse(guard_allowing(&[])));
        let EngineResponse::ServicesInUse(found) = answer else {
            panic!()
        };
        Vec::from_iter(found.iter().map(|(_, service)| service.to_string())) == at_hosts
    });
}

fn calls_pass_only_where_they_must(lab: &Lab) {
    let outside = &lab.outside;
    wait_until("its own host is called", || {
        lab.carries(&lab.host, "10.9.0.254:5060", SIP)
    });
    assert!(!lab.carries(&lab.host, "10.9.0.254:2049", RPC));
    assert!(!lab.carries(outside, "198.51.100.2:5060", SIP));
    assert!(!lab.carries(outside, "192.168.7.2:20000", RTP));
    assert!(!lab.carries(outside, "192.168.7.2:4000", FAX));

    let pbx = in_guest(&lab.host, 1, || UdpSocket::bind("0.0.0.0:5060").unwrap());
    let phone = outside.as_user(|| UdpSocket::bind("192.168.7.2:5062").unwrap());
    phone.send_to(SIP, "10.9.0.1:5060").unwrap();
    drop((pbx, phone));
    wait_until("a phone is answered", || {
        lab.carries(outside, "192.168.7.2:5062", TEXT)
    });
    wait_until("its audio may be sent first", || {
        lab.carries(outside, "192.168.7.2:20000", RTP)
    });
    wait_until("and so may its fax", || {
        lab.carries(outside, "192.168.7.2:4000", FAX)
    });
    lab.assert_closed(outside, "192.168.7.2:2222");

    // As after a failover, no phone at this address has sent anything yet.
    assert!(!lab.carries(outside, "192.168.7.3:5060", SIP));
    let forwards = vec![Forward {
        protocol: Protocol::Udp,
        ports: PortRange::single(5_070),
        to_port: 5_060,
    }];
    let forwards = vec![(
        address("10.9.0.1"),
        OutsideAddress {
            address: address("198.51.100.2"),
            forwards,
        },
    )];
    lab.apply_guard(Guard {
        forwards,
        ..guard_allowing(&[])
    });
    wait_until("a phone behind a forward is called", || {
        lab.carries(outside, "192.168.7.3:5060", SIP)
    });
    wait_until("a forward at a host is reached", || {
        lab.carries(outside, "198.51.100.2:5070", TEXT)
    });
    assert!(!lab.carries(outside, "192.168.7.3:2049", RPC));
}
