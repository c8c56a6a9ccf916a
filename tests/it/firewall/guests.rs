//! Protection of servers behind a bridge or a route of the host. Bridged packets never
//! reach the host's own IP stack.

use std::net::SocketAddr;
use std::process::Command;

use actuators::firewall::{Change, Desired, Firewall, adapt_layout};
use log_format::event::Scope;
use projections::protection::firewall::AtSystem;

use super::world::{MAC, WIRE, World, isolated, nft, on_devices};
use super::{HOUR, NOW, block, open, open_with, unblock};
use crate::support::{output_of, wait_until};

const GUEST_MAC: &str = "02:00:00:00:77:09";
/// For each address family: a sender, the guest's address, and the set that blocks the sender.
const GUESTS: [(&str, &str, &str); 2] = [
    ("10.77.0.2", "10.77.0.9:5060", "blocked4"),
    ("fd77::2", "[fd77::9]:5060", "blocked6"),
];

fn run_ip(words: &str) {
    output_of(Command::new("ip").args(words.split(' ')));
}

/// Packets from a source that arrived at the guest's end of its wire.
fn received_count(source: &str) -> u64 {
    let rules = nft(&["list", "chain", "netdev", "guest", "arrivals"]);
    let line = rules
        .lines()
        .find(|line| line.contains(&format!("saddr {source} ")))
        .unwrap();
    line.split("packets ")
        .nth(1)
        .unwrap()
        .split(' ')
        .next()
        .unwrap()
        .parse()
        .unwrap()
}

/// Connects a guest and counts what arrives there. The guest's end is in the same namespace, so its
/// packets are dropped after counting.
fn connect_guest() {
    run_ip(&format!(
        "link add vps0 type veth peer name vps1 address {GUEST_MAC}"
    ));
    run_ip("link set vps0 up");
    run_ip("link set vps1 up");
    nft(&["add", "table", "netdev", "guest"]);
    nft(&[
        "add",
        "chain",
        "netdev",
        "guest",
        "arrivals",
        "{ type filter hook ingress device \"vps1\" priority 0; }",
    ]);
    for (source, ..) in GUESTS {
        let family = if source.contains(':') { "ip6" } else { "ip" };
        nft(&[
            "add", "rule", "netdev", "guest", "arrivals", family, "saddr", source, "udp", "dport",
            "5060", "counter", "drop",
        ]);
    }
}

/// Sends packets to the guest before, during and after a block.
fn check_protection(world: &mut World, mac: &str, mut firewall: Firewall) {
    for (source, guest, set) in GUESTS {
        let guest: SocketAddr = guest.parse().unwrap();
        let arrives = |world: &mut World, expected| {
            world.send(source, guest, mac);
            wait_until(
                &format!("the guest has {expected} packets of {source}"),
                || received_count(source) == expected,
            );
        };
        arrives(world, 1);
        firewall.apply(&[block(source)], NOW).unwrap();
        let before = super::drops(&mut firewall, set);
        world.send(source, guest, mac);
        wait_until("the host drops the packet", || {
            before < super::drops(&mut firewall, set)
        });
        firewall.apply(&[unblock(source)], NOW).unwrap();
        arrives(world, 2);
    }
}

#[test]
fn a_guest_is_protected_when_a_bridge_port_is_configured() {
    const TEST: &str = "firewall::guests::a_guest_is_protected_when_a_bridge_port_is_configured";
    isolated(TEST, |world| {
        create_bridge(world, TEST, &[WIRE, "vps0"]);
        check_protection(world, GUEST_MAC, open());
    });
}

/// A bridge with these ports, and a guest connected to `vps0`.
fn create_bridge(world: &mut World, test: &str, ports: &[&str]) {
    world.connect_peer(test);
    connect_guest();
    run_ip("link add br0 type bridge");
    run_ip("link set br0 up");
    for port in ports.iter() {
        run_ip(&format!("link set {port} master br0"));
    }
}

#[test]
fn a_guest_is_protected_when_its_bridge_is_configured() {
    const TEST: &str = "firewall::guests::a_guest_is_protected_when_its_bridge_is_configured";
    isolated(TEST, |world| {
        create_bridge(world, TEST, &[WIRE, "vps0"]);
        let firewall = open_with(on_devices(&["br0"]));
        assert_eq!(
            firewall.mode().to_string(),
            format!("enforcing on br0 and its ports vps0, {WIRE}")
        );
        check_protection(world, GUEST_MAC, firewall);
    });
}

#[test]
fn a_guest_is_protected_when_no_device_is_configured() {
    const TEST: &str = "firewall::guests::a_guest_is_protected_when_no_device_is_configured";
    isolated(TEST, |world| {
        create_bridge(world, TEST, &[WIRE, "vps0"]);
        let layout = adapt_layout(on_devices(&[]), &["br0".to_owned()]).unwrap();
        check_protection(world, GUEST_MAC, open_with(layout.clone()));
        Firewall::remove_table(&on_devices(&[])).unwrap();
        assert!(
            !nft(&["list", "tables"]).contains("palisade"),
            "removed on all devices"
        );
    });
}

#[test]
fn a_port_added_to_the_bridge_later_is_protected() {
    const TEST: &str = "firewall::guests::a_port_added_to_the_bridge_later_is_protected";
    isolated(TEST, |world| {
        create_bridge(world, TEST, &["vps0"]);
        let mut firewall = open_with(on_devices(&["br0"]));
        assert!(!firewall.hook_new_devices().unwrap());
        run_ip(&format!("link set {WIRE} master br0"));
        assert!(firewall.hook_new_devices().unwrap() && !firewall.hook_new_devices().unwrap());
        check_protection(world, GUEST_MAC, firewall);
        // A port that leaves the bridge is no longer filtered.
        let mut firewall = open_with(on_devices(&["br0"]));
        run_ip("link set vps0 nomaster");
        assert!(firewall.hook_new_devices().unwrap());
        assert!(!nft(&["list", "chain", "netdev", "palisade", "ingress"]).contains("vps0"));
    });
}

/// The attacker's frames carry a VLAN tag. If the kernel supports it, the bridge filters by VLAN.
#[test]
fn a_guest_in_a_vlan_is_protected() {
    const TEST: &str = "firewall::guests::a_guest_in_a_vlan_is_protected";
    isolated(TEST, |world| {
        create_bridge(world, TEST, &[WIRE, "vps0"]);
        let filters = [
            "link",
            "set",
            "br0",
            "type",
            "bridge",
            "vlan_filtering",
            "1",
        ];
        if Command::new("ip")
            .args(filters)
            .output()
            .unwrap()
            .status
            .success()
        {
            for port in [WIRE, "vps0"] {
                output_of(Command::new("bridge").args(["vlan", "add", "dev", port, "vid", "7"]));
            }
        } else {
            println!("this kernel's bridges do not filter VLANs");
        }
        let mut firewall = open_with(on_devices(&["br0"]));
        let source = "10.77.0.2";
        world.send_tagged(source);
        wait_until("the packet reaches the guest", || {
            received_count(source) == 1
        });
        firewall.apply(&[block(source)], NOW).unwrap();
        let before = super::drops(&mut firewall, "blocked4");
        world.send_tagged(source);
        wait_until("the host drops the packet", || {
            before < super::drops(&mut firewall, "blocked4")
        });
        assert_eq!(received_count(source), 1);
    });
}

#[test]
fn a_routed_guest_is_protected() {
    const TEST: &str = "firewall::guests::a_routed_guest_is_protected";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        connect_guest();
        for (key, value) in [("ipv4/ip_forward", "1"), ("ipv6/conf/all/forwarding", "1")] {
            std::fs::write(format!("/proc/sys/net/{key}"), value).unwrap();
        }
        for (family, guest) in [("-4", "10.77.0.9"), ("-6", "fd77::9")] {
            run_ip(&format!("{family} route add {guest} dev vps0"));
            run_ip(&format!(
                "neighbour replace {guest} lladdr {GUEST_MAC} dev vps0 nud permanent"
            ));
        }
        check_protection(world, MAC, open());
    });
}

/// Puts the guest on a bridge without an uplink, to which the host routes.
fn route_to_inner_bridge(world: &mut World, test: &str) {
    create_bridge(world, test, &["vps0"]);
    for key in ["ipv4/ip_forward", "ipv6/conf/all/forwarding"] {
        std::fs::write(format!("/proc/sys/net/{key}"), "1").unwrap();
    }
    for (family, guest) in [("-4", "10.77.0.9"), ("-6", "fd77::9")] {
        run_ip(&format!("{family} route add {guest} dev br0"));
        run_ip(&format!(
            "neighbour replace {guest} lladdr {GUEST_MAC} dev br0 nud permanent"
        ));
    }
}

#[test]
fn a_guest_behind_an_inner_bridge_and_nat_is_protected() {
    const TEST: &str = "firewall::guests::a_guest_behind_an_inner_bridge_and_nat_is_protected";
    isolated(TEST, |world| {
        route_to_inner_bridge(world, TEST);
        check_protection(world, MAC, open_with(on_devices(&["br0"])));

        // A block at the guest names its inner address, which no packet on the wire has.
        nft(&["add", "table", "ip", "nat"]);
        nft(&[
            "add",
            "chain",
            "ip",
            "nat",
            "before",
            "{ type nat hook prerouting priority dstnat; }",
        ]);
        nft(&[
            "add",
            "rule",
            "ip",
            "nat",
            "before",
            "udp",
            "dport",
            "5060",
            "dnat",
            "to",
            "10.77.0.9",
        ]);
        let mut firewall = open();
        let phone: SocketAddr = "10.77.0.2:6001".parse().unwrap();
        let outer: SocketAddr = "10.77.0.1:5060".parse().unwrap();
        let system = "10.77.0.9".parse().unwrap();
        let at = AtSystem::of(phone.ip(), system, Scope::AroundPhones).unwrap();
        let around = [
            Change::Spare {
                phone,
                system,
                lasts: HOUR,
            },
            Change::BlockAtSystem { at, lasts: HOUR },
        ];
        firewall.apply(&around, NOW).unwrap();
        world.send("10.77.0.2:6002", outer, MAC);
        wait_until("the guesser is dropped", || {
            super::drops(&mut firewall, "around_phones4") == 1
        });
        world.send("10.77.0.2:6001", outer, MAC);
        wait_until("the phone passes", || received_count("10.77.0.2") == 3);

        firewall.converge(&Desired::default(), NOW).unwrap();
        assert!(
            !nft(&["list", "chains"]).contains("translated"),
            "without such a block it costs nothing"
        );
        world.send("10.77.0.2:6002", outer, MAC);
        wait_until("the released port passes", || {
            received_count("10.77.0.2") == 4
        });
    });
}
