//! The XDP program in the real kernel: which frames it drops, and what reaches nftables and a
//! capture.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;
use std::time::Duration;

use actuators::firewall::{Change, Desired, DeviceName, Firewall, Layout, Traffic, UseFastPath};
use actuators::xdp::{
    Attachment, Dropped, FastPath, FastPathState, Hold, Networks, Reason, Scope, Verdict,
};
use ipnet::IpNet;
use log_format::event::PortRange;
use sensors::LiveCapture;

use super::frames::{FRAGMENT, HOP_BY_HOP, ICMP, Packet, TCP};
use super::world::{WIRE, World, isolated, nft, on_devices};
use super::{HOUR, NOW, Prng, block, ip, open_with};
use crate::support::{not_run, output_of, wait_until};

/// Whether the binary contains the XDP program and this kernel loads it; prints the reason if not.
fn can_load_xdp(test: &str) -> bool {
    match FastPath::open().state() {
        FastPathState::Loaded { .. } => true,
        state @ (FastPathState::Off | FastPathState::Unavailable { .. }) => {
            not_run(test, state);
            false
        }
    }
}

/// Runs a test in its own namespace if the XDP program can be loaded.
fn with_wire(test: &'static str, body: fn(&mut World)) {
    if can_load_xdp(test) {
        isolated(test, body);
    }
}

fn open() -> Firewall {
    open_with(on_devices(&[WIRE]).with_fast_path(UseFastPath::Auto))
}

/// Packets that nftables itself has dropped for this set.
fn reached_nftables(set: &str) -> u64 {
    let counter = nft(&["list", "counter", "netdev", "palisade", set]);
    let mut words = counter
        .split_whitespace()
        .skip_while(|word| *word != "packets");
    words.nth(1).unwrap().parse().unwrap()
}

/// The IPv4 sources that the capture sees, up to the first packet of `last`.
fn captured(tap: &mut LiveCapture, last: &str) -> Vec<IpAddr> {
    let mut captured = Vec::new();
    wait_until(&format!("the capture sees {last}"), || {
        if let Some(frame) = tap.next().unwrap()
            && frame.bytes[12..14] == [8, 0]
        {
            captured.push(IpAddr::from(
                <[u8; 4]>::try_from(&frame.bytes[26..30]).unwrap(),
            ));
        }
        captured.last() == Some(&ip(last))
    });
    captured
}

#[test]
fn packets_dropped_by_xdp_reach_neither_nftables_nor_a_capture() {
    const TEST: &str =
        "firewall::fast_path::packets_dropped_by_xdp_reach_neither_nftables_nor_a_capture";
    with_wire(TEST, |world| {
        world.connect_peer(TEST);
        let ports = [PortRange {
            first: 5060,
            last: 5061,
        }];
        let mut tap = LiveCapture::open(WIRE, &ports).unwrap();
        let mut firewall = open();
        assert_eq!(
            firewall.fast_path().to_string(),
            format!("fast path: native on {WIRE}")
        );
        firewall
            .apply(&[block("10.77.0.2"), block("fd77::2")], NOW)
            .unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
        world.assert_dropped(&mut firewall, "fd77::2", 5060, "blocked6");
        world.assert_passes("10.77.0.3", 5060);
        assert_eq!(captured(&mut tap, "10.77.0.3"), [ip("10.77.0.3")]);
        assert_eq!(
            (reached_nftables("blocked4"), reached_nftables("blocked6")),
            (0, 0)
        );
        drop(firewall);
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
        assert_eq!(
            captured(&mut tap, "10.77.0.2"),
            [ip("10.77.0.2")],
            "nftables drops behind the capture"
        );
    });
}

/// Passes a packet through a tunnel device to the kernel, from 10.78.0.2 to port 5060 of 10.78.0.1.
const THROUGH_TUNNEL: &str = "
import fcntl, os, struct
tunnel = os.open('/dev/net/tun', os.O_RDWR)
fcntl.ioctl(tunnel, 0x400454ca, struct.pack('16sH22x', b'tun0', 0x1001))
head = struct.pack('!BBHHHBBH4s4s', 0x45, 0, 32, 0, 0, 64, 17, 0, bytes([10, 78, 0, 2]), bytes([10, 78, 0, 1]))
total = sum(struct.unpack('!10H', head))
total = (total & 0xffff) + (total >> 16)
head = head[:10] + struct.pack('!H', 0xffff - total) + head[12:]
os.write(tunnel, head + struct.pack('!HHHH', 5060, 5060, 12, 0) + b'ping')
";

#[test]
fn nftables_drops_on_devices_without_ethernet_headers() {
    const TEST: &str = "firewall::fast_path::nftables_drops_on_devices_without_ethernet_headers";
    if !std::path::Path::new("/dev/net/tun").exists() {
        return not_run(TEST, "there is no /dev/net/tun");
    }
    with_wire(TEST, |_| {
        let ip = |words: &str| output_of(Command::new("ip").args(words.split(' ')));
        ip("tuntap add dev tun0 mode tun");
        ip("address add 10.78.0.1/24 dev tun0");
        ip("link set tun0 up");
        let layout = on_devices(&["tun0"]).with_fast_path(UseFastPath::Auto);
        let mut firewall = open_with(layout);
        let state = firewall.fast_path().to_string();
        assert!(
            state.starts_with("fast path: none on tun0 (its frames have no Ethernet header"),
            "{state}"
        );
        firewall.apply(&[block("10.78.0.2")], NOW).unwrap();
        output_of(Command::new("python3").args(["-c", THROUGH_TUNNEL]));
        assert_eq!(reached_nftables("blocked4"), 1);
    });
}

fn hold(address: &str, reason: Reason, scope: Scope, lasts: Option<Duration>) -> Hold {
    Hold {
        address: ip(address),
        reason,
        scope,
        lasts,
    }
}

fn nets(text: &str) -> BTreeSet<IpNet> {
    text.split_whitespace()
        .map(|net| net.parse().unwrap())
        .collect()
}

/// The program's verdict on a frame.
fn verdict(fast_path: &mut FastPath, frame: &[u8]) -> Verdict {
    fast_path.test_run(frame, 1).unwrap().0
}

#[test]
fn xdp_reads_vlan_tags_fragments_and_extension_headers() {
    if !can_load_xdp("firewall::fast_path::xdp_reads_vlan_tags_fragments_and_extension_headers") {
        return;
    }
    let mut fast_path = FastPath::open();
    let closed = [
        PortRange {
            first: 5060,
            last: 5061,
        },
        PortRange {
            first: 65_535,
            last: 65_535,
        },
    ];
    fast_path.close_ports(&[(Reason::Blocked, &closed)]);
    for (whole, ports) in [("192.0.2.1", "192.0.2.2"), ("2001:db8::1", "2001:db8::2")] {
        fast_path.hold(hold(whole, Reason::Blocked, Scope::Everything, None));
        fast_path.hold(hold(ports, Reason::Blocked, Scope::ClosedPorts, None));
    }
    let mut check = |what: &str, packet: &Packet, [whole, ports]: [Verdict; 2]| {
        let v4 = packet.source.is_ipv4();
        let (first, second, other) = if v4 {
            ("192.0.2.1", "192.0.2.2", "192.0.2.3")
        } else {
            ("2001:db8::1", "2001:db8::2", "2001:db8::3")
        };
        for (source, expected) in [(first, whole), (second, ports), (other, Verdict::Pass)] {
            let packet = Packet {
                source: ip(source),
                ..packet.clone()
            };
            assert_eq!(
                verdict(&mut fast_path, &packet.frame()),
                expected,
                "{what}: {packet:?}"
            );
        }
    };
    let drop = Verdict::Drop;
    let pass = Verdict::Pass;
    for source in ["192.0.2.3", "2001:db8::3"] {
        let plain = Packet::new(source, 5060);
        check("plain", &plain, [drop, drop]);
        for (port, expected) in [
            (5059, pass),
            (5061, drop),
            (5062, pass),
            (65_535, drop),
            (0, pass),
        ] {
            check(
                "another port",
                &Packet {
                    port,
                    ..plain.clone()
                },
                [drop, expected],
            );
        }
        check(
            "TCP",
            &Packet {
                protocol: TCP,
                ..plain.clone()
            },
            [drop, drop],
        );
        check(
            "no ports",
            &Packet {
                protocol: ICMP,
                ..plain.clone()
            },
            [drop, pass],
        );
        for (tags, expected) in [
            (vec![0x8100], drop),
            (vec![0x88a8, 0x8100], drop),
            (vec![0x88a8, 0x8100, 0x8100], pass),
            (vec![0x9999], pass),
        ] {
            check(
                "tagged",
                &Packet {
                    tags,
                    ..plain.clone()
                },
                [expected, expected],
            );
        }
    }
    let v4 = Packet::new("192.0.2.3", 5060);
    check(
        "options",
        &Packet {
            options: 10,
            ..v4.clone()
        },
        [drop, drop],
    );
    check(
        "the first fragment",
        &Packet {
            offset: 0x2000,
            ..v4.clone()
        },
        [drop, drop],
    );
    check(
        "a later fragment",
        &Packet {
            offset: 0x2001,
            ..v4.clone()
        },
        [drop, pass],
    );
    let v6 = Packet::new("2001:db8::3", 5060);
    let first = (FRAGMENT, [0, 0, 1, 0, 0, 0, 1]);
    let later = (FRAGMENT, [0, 0, 8, 0, 0, 0, 1]);
    let hop = (HOP_BY_HOP, [0; 7]);
    for (what, extensions, expected) in [
        ("an extension", vec![hop], drop),
        ("the first fragment", vec![hop, first], drop),
        ("a later fragment", vec![hop, later], pass),
        ("six extensions", vec![hop; 6], drop),
        ("seven extensions", vec![hop; 7], pass),
    ] {
        check(
            what,
            &Packet {
                extensions,
                ..v6.clone()
            },
            [drop, expected],
        );
    }
    for (source, shortest) in [("192.0.2.1", 34), ("2001:db8::1", 54)] {
        let frame = Packet::new(source, 5060).frame();
        assert_eq!(
            verdict(&mut fast_path, &frame[..shortest]),
            drop,
            "the source address is complete"
        );
        assert_eq!(
            verdict(&mut fast_path, &frame[..shortest - 1]),
            pass,
            "truncated frames pass"
        );
    }
}

#[test]
fn each_reason_closes_its_own_ports() {
    if !can_load_xdp("firewall::fast_path::each_reason_closes_its_own_ports") {
        return;
    }
    let mut fast_path = FastPath::open();
    let ports = |first, last| [PortRange { first, last }];
    fast_path.close_ports(&[
        (Reason::Blocked, &ports(5060, 5061)),
        (Reason::Provisional, &ports(5061, 5062)),
    ]);
    let blocked = [Reason::Blocked].as_slice();
    let provisional = [Reason::Provisional].as_slice();
    let both = [Reason::Blocked, Reason::Provisional];
    for (source, reasons, expected) in [
        ("192.0.2.1", blocked, "xx--"),
        ("192.0.2.2", provisional, "-xx-"),
        ("2001:db8::3", &both, "xxx-"),
    ] {
        for reason in reasons {
            fast_path.hold(hold(source, *reason, Scope::ClosedPorts, None));
        }
        assert_eq!(verdicts(&mut fast_path, source), expected, "{reasons:?}");
    }
    fast_path.hold(hold("192.0.2.1", Reason::Denied, Scope::Everything, None));
    assert_eq!(
        verdicts(&mut fast_path, "192.0.2.1"),
        "xxxx",
        "the widest reason decides"
    );
    fast_path.release(ip("192.0.2.1"), Reason::Denied);
    fast_path.close_ports(&[(Reason::Provisional, &ports(5060, 5063))]);
    assert_eq!(verdicts(&mut fast_path, "192.0.2.1"), "----");
    assert_eq!(verdicts(&mut fast_path, "192.0.2.2"), "xxxx");
}

/// The verdicts on a source's packets to ports 5060 to 5063: `x` is dropped, `-` passes.
fn verdicts(fast_path: &mut FastPath, source: &str) -> String {
    (5060..5064)
        .map(|port| verdict_letter(fast_path, &Packet::new(source, port).frame()))
        .collect()
}

fn verdict_letter(fast_path: &mut FastPath, frame: &[u8]) -> char {
    match verdict(fast_path, frame) {
        Verdict::Drop => 'x',
        Verdict::Pass => '-',
    }
}

#[test]
fn allowed_networks_override_every_drop() {
    if !can_load_xdp("firewall::fast_path::allowed_networks_override_every_drop") {
        return;
    }
    let mut fast_path = FastPath::open();
    let frames = [
        "192.0.2.1",
        "192.0.2.2",
        "2001:db8::1",
        "2001:db8::2",
        "198.51.100.1",
    ]
    .map(|source| Packet::new(source, 5060).frame());
    for address in ["192.0.2.1", "2001:db8::1"] {
        fast_path.hold(hold(address, Reason::Denied, Scope::Everything, None));
    }
    let mut check = |allowed: &str, denied: &str, expected: &str| {
        fast_path.set_networks(Networks::Allowed, nets(allowed));
        fast_path.set_networks(Networks::Denied, nets(denied));
        let verdicts: String = frames
            .iter()
            .map(|frame| verdict_letter(&mut fast_path, frame))
            .collect();
        assert_eq!(verdicts, expected, "{allowed} | {denied}");
    };
    check("", "", "x-x--");
    check("", "192.0.2.0/24 2001:db8::/32", "xxxx-");
    check(
        "192.0.2.1/32 2001:db8::/64",
        "192.0.2.0/24 2001:db8::/32",
        "-x---",
    );
    check("192.0.0.0/8", "0.0.0.0/0 ::/0", "--xxx");
    check("0.0.0.0/0 ::/0", "0.0.0.0/0 ::/0", "-----");
    check("", "", "x-x--");
    fast_path.set_networks(Networks::Allowed, nets("192.0.2.0/25"));
    fast_path.hold(hold("192.0.2.1", Reason::Blocked, Scope::Everything, None));
    assert_eq!(
        verdict(&mut fast_path, &frames[0]),
        Verdict::Pass,
        "blocked while allowed"
    );
    fast_path.set_networks(Networks::Allowed, nets("192.0.2.2/31"));
    assert_eq!(
        verdict(&mut fast_path, &frames[0]),
        Verdict::Drop,
        "no longer allowed"
    );
    let many = |number: u32| IpNet::from(IpAddr::from(Ipv4Addr::from_bits(0x0a00_0000 + number)));
    fast_path.set_networks(Networks::Allowed, (0..65_537).map(many).collect());
    assert!(
        !fast_path.is_loaded(),
        "it must not drop allowed addresses: {}",
        fast_path.state()
    );
}

#[test]
fn each_reason_for_a_block_expires_on_its_own() {
    if !can_load_xdp("firewall::fast_path::each_reason_for_a_block_expires_on_its_own") {
        return;
    }
    let mut fast_path = FastPath::open();
    let [short, long] = ["192.0.2.1", "192.0.2.2"].map(|source| Packet::new(source, 9).frame());
    let moment = Some(Duration::from_millis(50));
    fast_path.hold(hold(
        "192.0.2.2",
        Reason::Provisional,
        Scope::Everything,
        moment,
    ));
    fast_path.hold(hold(
        "192.0.2.2",
        Reason::Blocked,
        Scope::Everything,
        Some(HOUR),
    ));
    fast_path.hold(hold(
        "192.0.2.1",
        Reason::Provisional,
        Scope::Everything,
        moment,
    ));
    wait_until("the last provisional block expires", || {
        verdict(&mut fast_path, &short) == Verdict::Pass
    });
    assert_eq!(verdict(&mut fast_path, &long), Verdict::Drop);
    assert_eq!(
        fast_path
            .drop_counts(ip("0.0.0.0"), Some(Reason::Blocked))
            .packets,
        1
    );
    fast_path.release(ip("192.0.2.2"), Reason::Blocked);
    assert_eq!(verdict(&mut fast_path, &long), Verdict::Pass);
    assert_eq!(
        fast_path.drop_counts(ip("::"), Some(Reason::Blocked)),
        Dropped::default()
    );
}

#[test]
fn sensors_still_see_samples_of_a_soft_blocked_source() {
    if !can_load_xdp("firewall::fast_path::sensors_still_see_samples_of_a_soft_blocked_source") {
        return;
    }
    let mut fast_path = FastPath::open();
    fast_path.close_ports(&[(
        Reason::Soft,
        &[PortRange {
            first: 5060,
            last: 5060,
        }],
    )]);
    fast_path.hold(hold("192.0.2.1", Reason::Soft, Scope::ClosedPorts, None));
    let frame = Packet::new("192.0.2.1", 5060).frame();
    assert_eq!(
        verdict(&mut fast_path, &frame),
        Verdict::Pass,
        "the first packet may be the proof"
    );
    wait_until("a packet is dropped", || {
        verdict(&mut fast_path, &frame) == Verdict::Drop
    });
    wait_until("another packet passes", || {
        verdict(&mut fast_path, &frame) == Verdict::Pass
    });
}

#[test]
fn a_full_map_is_reported_and_keeps_its_entries() {
    if !can_load_xdp("firewall::fast_path::a_full_map_is_reported_and_keeps_its_entries") {
        return;
    }
    let mut fast_path = FastPath::open();
    let address =
        |number: u32| IpNet::from(IpAddr::from(Ipv4Addr::from_bits(0x0a00_0000 + number)));
    fast_path.set_networks(Networks::Denied, (0..65_539).map(address).collect());
    assert_eq!(
        fast_path.state(),
        FastPathState::Loaded {
            devices: Vec::new(),
            without_room: 3
        }
    );
    assert_eq!(
        verdict(&mut fast_path, &Packet::new("10.0.0.7", 9).frame()),
        Verdict::Drop
    );
    assert_eq!(
        verdict(&mut fast_path, &Packet::new("10.1.0.2", 9).frame()),
        Verdict::Pass
    );
    fast_path.set_networks(Networks::Denied, BTreeSet::from([address(0x1_0002)]));
    assert_eq!(
        fast_path.state(),
        FastPathState::Loaded {
            devices: Vec::new(),
            without_room: 0
        }
    );
    assert_eq!(
        verdict(&mut fast_path, &Packet::new("10.1.0.2", 9).frame()),
        Verdict::Drop
    );
}

/// What `ip` reports about the protected device.
fn link_details() -> String {
    output_of(Command::new("ip").args(["-details", "link", "show", WIRE]))
}

#[test]
fn the_xdp_program_follows_its_device_and_goes_with_the_table() {
    const TEST: &str =
        "firewall::fast_path::the_xdp_program_follows_its_device_and_goes_with_the_table";
    with_wire(TEST, |world| {
        let mut firewall = open();
        let on = |devices: &[&str]| {
            let devices = devices
                .iter()
                .map(|name| (DeviceName::try_new(name).unwrap(), Attachment::Native));
            FastPathState::Loaded {
                devices: devices.collect(),
                without_room: 0,
            }
        };
        assert_eq!(firewall.fast_path(), on(&[]));
        for _ in 0..2 {
            world.connect_peer(TEST);
            firewall.converge(&Desired::default(), NOW).unwrap();
            assert_eq!(firewall.fast_path(), on(&[WIRE]));
            assert!(link_details().contains("xdp"), "{}", link_details());
            firewall.apply(&[block("10.77.0.2")], NOW).unwrap();
            world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
            if firewall.fast_path_drops() == 1 {
                output_of(Command::new("ip").args(["link", "delete", WIRE]));
            }
        }
        assert_eq!(firewall.fast_path_drops(), 2);
        firewall.remove().unwrap();
        assert!(!link_details().contains("xdp"), "{}", link_details());
        world.assert_passes("10.77.0.2", 5060);
    });
}

#[test]
fn a_device_with_a_foreign_xdp_program_is_left_alone() {
    const TEST: &str = "firewall::fast_path::a_device_with_a_foreign_xdp_program_is_left_alone";
    with_wire(TEST, |world| {
        world.connect_peer(TEST);
        let first = open();
        let second = open();
        let FastPathState::Loaded { devices, .. } = second.fast_path() else {
            panic!("{second:?}")
        };
        assert!(
            matches!(devices.as_slice(), [(_, Attachment::Refused { .. })]),
            "{devices:?}"
        );
        drop(first);
        let mut second = second;
        second.converge(&Desired::default(), NOW).unwrap();
        assert_eq!(
            second.fast_path().to_string(),
            format!("fast path: native on {WIRE}"),
            "the device is free"
        );
    });
}

/// Sources on the other end of the wire, and networks that contain some of them.
const SOURCES: [&str; 4] = ["10.77.0.2", "10.77.0.3", "10.77.1.2", "fd77::2"];
const NETWORKS: [&str; 6] = [
    "10.77.0.0/16",
    "10.77.0.2/31",
    "10.77.0.3/32",
    "10.77.1.0/24",
    "fd77::/64",
    "fd77::2/128",
];

/// A pseudo-random change, which is also made to the desired state.
fn random_change(prng: &mut Prng, desired: &mut Desired) -> Change {
    let address = ip(SOURCES[prng.below(4) as usize]);
    let net: IpNet = NETWORKS[prng.below(6) as usize].parse().unwrap();
    let until = NOW.after(HOUR);
    match prng.below(8) {
        0 => {
            desired.blocked.insert(address, until);
            Change::Block {
                address,
                lasts: HOUR,
            }
        }
        1 => {
            desired.soft_blocked.insert(address, until);
            Change::SoftBlock {
                address,
                lasts: HOUR,
            }
        }
        2 => {
            desired.provisional.insert(address, until);
            Change::Provisional {
                address,
                lasts: HOUR,
            }
        }
        3 => {
            desired.denied.insert(net);
            Change::Deny(net)
        }
        4 => {
            desired.denied.remove(&net);
            Change::Undeny(net)
        }
        5 => {
            desired.allowed.insert(net);
            Change::Allow(net)
        }
        6 => {
            desired.allowed.remove(&net);
            Change::Disallow(net)
        }
        _ => {
            for list in [
                &mut desired.blocked,
                &mut desired.soft_blocked,
                &mut desired.provisional,
            ] {
                list.remove(&address);
            }
            desired.denied.remove(&IpNet::from(address));
            Change::Unblock { address }
        }
    }
}

/// Which packets arrive: one of each source to a closed port, and one to an open port.
fn arrivals(world: &mut World, firewall: &mut Firewall) -> Vec<bool> {
    let packets = SOURCES
        .into_iter()
        .flat_map(|source| [(source, 5060), (source, 5090)]);
    packets
        .map(|(source, port)| world.receives(firewall, source, port))
        .collect()
}

/// The layout of a cluster whose blocks close ports only.
fn port_blocking_layout() -> Layout {
    let layout = on_devices(&[WIRE]);
    let traffic = layout.traffic().clone();
    layout
        .with_traffic(Traffic {
            block_ports: traffic.sip_ports.clone(),
            ..traffic
        })
        .unwrap()
}

#[test]
fn nftables_and_xdp_drop_the_same_packets_after_random_changes() {
    const TEST: &str =
        "firewall::fast_path::nftables_and_xdp_drop_the_same_packets_after_random_changes";
    with_wire(TEST, |world| {
        world.connect_peer(TEST);
        let mut desired = Desired::default();
        let mut prng = Prng(0x2545_f491_4f6c_dd1d);
        let mut dropped = 0;
        for round in 0..30 {
            let layout = if round % 3 == 0 {
                on_devices(&[WIRE])
            } else {
                port_blocking_layout()
            };
            let mut firewall =
                Firewall::open(layout.clone().with_fast_path(UseFastPath::Auto)).unwrap();
            firewall.converge(&desired, NOW).unwrap();
            let changes: Vec<Change> = (0..=prng.below(4))
                .map(|_| random_change(&mut prng, &mut desired))
                .collect();
            firewall.apply(&changes, NOW).unwrap();
            let block_sets = [
                "denied4",
                "denied6",
                "denied_nets4",
                "blocked4",
                "blocked6",
                "provisional4",
            ];
            let before = block_sets.map(reached_nftables);
            let with_xdp = arrivals(world, &mut firewall);
            assert_eq!(
                block_sets.map(reached_nftables),
                before,
                "round {round}: {changes:?}: XDP drops first"
            );
            dropped += firewall.fast_path_drops();
            drop(firewall);
            let mut firewall = Firewall::open(layout).unwrap();
            assert_eq!(
                arrivals(world, &mut firewall),
                with_xdp,
                "round {round}: {changes:?}, {desired:?}"
            );
        }
        assert!(
            (50..150).contains(&dropped),
            "{dropped} of 240 dropped: too few or too many for a comparison"
        );
    });
}
