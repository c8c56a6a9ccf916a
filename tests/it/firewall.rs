//! The firewall against the real kernel, each test in its own network namespaces.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read the environment"
)]

mod customers;
mod exempt;
mod fast_path;
mod feeds;
mod flows;
mod frames;
mod guests;
mod scopes;
mod short_lived;
mod world;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use actuators::firewall::{
    Change, Desired, Enforcement, Firewall, FirewallError, Layout, Notices, Refusal, TableName,
    TableState, WatchReason,
};
use ipnet::IpNet;
use log_format::event::PortRange;
use log_format::time::Timestamp;

use crate::support::{output_of, wait_until};
use world::{WIRE, World, drops, isolated, isolated_with, nft, on_devices, on_ports, set_elements};

const NOW: Timestamp = Timestamp::from_seconds(1_767_000_000);
const HOUR: Duration = Duration::from_secs(3_600);

/// A clock that starts at [`NOW`] and runs as the kernel's does. With a frozen clock, the timeouts
/// that a firewall reads back would be wrong after two seconds.
fn now() -> Timestamp {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    NOW.after(START.elapsed())
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn block(address: &str) -> Change {
    Change::Block {
        address: ip(address),
        lasts: HOUR,
    }
}

fn soft_block(address: &str) -> Change {
    Change::SoftBlock {
        address: ip(address),
        lasts: HOUR,
    }
}

fn provisional(address: &str) -> Change {
    Change::Provisional {
        address: ip(address),
        lasts: Duration::from_secs(60),
    }
}

fn deny(net: &str) -> Change {
    Change::Deny(net.parse().unwrap())
}

fn allow(net: &str) -> Change {
    Change::Allow(net.parse().unwrap())
}

fn unblock(address: &str) -> Change {
    Change::Unblock {
        address: ip(address),
    }
}

fn expiring_at(addresses: &[&str], end: Timestamp) -> BTreeMap<IpAddr, Timestamp> {
    addresses.iter().map(|address| (ip(address), end)).collect()
}

/// An address of 172.16.0.0/12 for each number.
fn numbered_address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0xac10_0000 + number).into()
}

fn open() -> Firewall {
    open_with(on_devices(&[WIRE]))
}

/// A firewall whose table is in the kernel and blocks nothing.
fn open_with(layout: Layout) -> Firewall {
    let mut firewall = Firewall::open(layout).unwrap();
    firewall.converge(&Desired::default(), NOW).unwrap();
    firewall
}

fn check_blocks(layout: Layout, world: &mut World) {
    let mut firewall = Firewall::open(layout).unwrap();
    for (source, other, family) in [("10.77.0.2", "10.77.0.3", '4'), ("fd77::2", "fd77::3", '6')] {
        world.assert_passes(source, 5060);
        firewall.apply(&[block(source)], NOW).unwrap();
        for port in [5060, 5090] {
            world.assert_dropped(&mut firewall, source, port, &format!("blocked{family}"));
        }
        world.assert_passes(other, 5060);
        firewall
            .apply(&[unblock(source), provisional(source)], NOW)
            .unwrap();
        world.assert_dropped(&mut firewall, source, 5090, &format!("provisional{family}"));
        firewall.apply(&[unblock(source)], NOW).unwrap();
        world.assert_passes(source, 5060);
    }
}

#[test]
fn a_blocked_address_is_dropped_on_its_device_and_counted() {
    const TEST: &str = "firewall::a_blocked_address_is_dropped_on_its_device_and_counted";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        check_blocks(on_devices(&[WIRE]), world);
    });
}

#[test]
fn a_blocked_address_is_dropped_when_no_device_is_configured() {
    const TEST: &str = "firewall::a_blocked_address_is_dropped_when_no_device_is_configured";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        check_blocks(Layout::default(), world);
    });
}

#[test]
fn a_soft_block_closes_only_the_sip_ports() {
    const TEST: &str = "firewall::a_soft_block_closes_only_the_sip_ports";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        assert!(world.refuses_connection(5060));
        firewall
            .apply(&[soft_block("10.77.0.2"), soft_block("fd77::2")], NOW)
            .unwrap();
        for port in [5060, 5061] {
            world.assert_dropped(&mut firewall, "10.77.0.2", port, "soft4");
            world.assert_dropped(&mut firewall, "fd77::2", port, "soft6");
        }
        let before = drops(&mut firewall, "soft4");
        assert!(!world.refuses_connection(5060));
        assert!(before < drops(&mut firewall, "soft4"));
        for port in [5059, 5062] {
            world.assert_passes("10.77.0.2", port);
            world.assert_passes("fd77::2", port);
        }
        assert!(world.refuses_connection(5062));
        assert!(world.receives_icmp_from("10.77.0.2"));
    });
}

#[test]
fn the_more_specific_list_entry_overrides_every_block() {
    const TEST: &str = "firewall::the_more_specific_list_entry_overrides_every_block";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        firewall
            .apply(
                &[
                    block("10.77.0.2"),
                    deny("10.77.0.0/16"),
                    deny("fd77::/64"),
                    allow("fd77::2/127"),
                ],
                NOW,
            )
            .unwrap();
        world.assert_dropped(&mut firewall, "10.77.1.2", 5060, "denied_nets4");
        world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
        world.assert_dropped(&mut firewall, "fd77::4", 5060, "denied_nets6");
        world.assert_passes("fd77::3", 5060);
        firewall
            .apply(
                &[
                    allow("10.77.0.0/24"),
                    deny("10.77.0.3/32"),
                    deny("fd77::3/128"),
                ],
                NOW,
            )
            .unwrap();
        world.assert_passes("10.77.0.2", 5060);
        world.assert_passes("fd77::2", 5060);
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "denied4");
        world.assert_dropped(&mut firewall, "fd77::3", 5060, "denied6");
        world.assert_dropped(&mut firewall, "10.77.1.2", 5060, "denied_nets4");
        let disallow = Change::Disallow("10.77.0.0/24".parse().unwrap());
        let undeny = Change::Undeny("10.77.0.0/16".parse().unwrap());
        firewall
            .apply(&[disallow, undeny, unblock("10.77.0.3")], NOW)
            .unwrap();
        world.assert_passes("10.77.1.2", 5060);
        world.assert_passes("10.77.0.3", 5060);
        world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
    });
}

#[test]
fn exempt_addresses_stay_out_of_the_block_sets() {
    const TEST: &str = "firewall::exempt_addresses_stay_out_of_the_block_sets";
    isolated(TEST, |_| {
        let mut firewall = open();
        let desired = Desired {
            never_block: BTreeSet::from(["10.77.0.3/32".parse().unwrap()]),
            allowed: BTreeSet::from(["10.77.0.4/32".parse().unwrap()]),
            blocked: expiring_at(&["10.77.0.2", "10.77.0.3", "10.77.0.4"], NOW.after(HOUR)),
            denied: BTreeSet::from(["0.0.0.0/0".parse().unwrap()]),
            ..Desired::default()
        };
        firewall.converge(&desired, NOW).unwrap();
        assert_eq!(set_elements("blocked4"), ["10.77.0.2"]);
        let changes = ["127.0.0.1", "::1", "fe80::7", "10.77.0.3", "10.77.0.4"].map(block);
        let applied = firewall.apply(&changes, NOW).unwrap();
        assert_eq!(applied.added, 0);
        assert!(
            applied
                .refused
                .iter()
                .all(|refused| refused.cause == Refusal::Allowed)
        );
        assert_eq!(applied.refused.len(), changes.len());
        assert!(firewall.converge(&desired, NOW).unwrap().is_none());
    });
}

#[test]
fn a_soft_block_closes_up_to_64_port_ranges() {
    const TEST: &str = "firewall::a_soft_block_closes_up_to_64_port_ranges";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let range = |at: u16| PortRange {
            first: 20_000 + 10 * at,
            last: 20_005 + 10 * at,
        };
        let ranges: Vec<PortRange> = (0..64).map(range).collect();
        let mut firewall =
            Firewall::open(on_ports(&on_devices(&[WIRE]), &ranges).unwrap()).unwrap();
        firewall.converge(&Desired::default(), NOW).unwrap();
        firewall.apply(&[soft_block("10.77.0.2")], NOW).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2", 20_635, "soft4");
        world.assert_passes("10.77.0.2", 20_636);
        let soft_blocked = expiring_at(&["10.77.0.2"], NOW.after(HOUR));
        assert!(
            firewall
                .converge(
                    &Desired {
                        soft_blocked,
                        ..Desired::default()
                    },
                    NOW
                )
                .unwrap()
                .is_none(),
            "the kernel's table is recognised as intact"
        );
    });
}

#[test]
fn a_block_expires_in_the_kernel() {
    const TEST: &str = "firewall::a_block_expires_in_the_kernel";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let short = |address| Change::Block {
            address,
            lasts: Duration::from_millis(400),
        };
        firewall
            .apply(&[short(ip("10.77.0.2")), short(ip("fd77::2"))], NOW)
            .unwrap();
        wait_until("both blocks end", || {
            set_elements("blocked4").is_empty() && set_elements("blocked6").is_empty()
        });
        world.assert_passes("10.77.0.2", 5060);
        world.assert_passes("fd77::2", 5060);
        let over = Change::Block {
            address: ip("10.77.0.3"),
            lasts: Duration::ZERO,
        };
        assert_eq!(firewall.apply(&[over], NOW).unwrap().added, 0);
    });
}

#[test]
fn a_second_block_replaces_the_expiry() {
    const TEST: &str = "firewall::a_second_block_replaces_the_expiry";
    isolated(TEST, |_| {
        let mut firewall = open();
        let lasting = |lasts| Change::Block {
            address: ip("10.77.0.2"),
            lasts,
        };
        firewall.apply(&[lasting(HOUR)], NOW).unwrap();
        let applied = firewall.apply(&[lasting(HOUR * 4)], NOW).unwrap();
        assert_eq!((applied.added, applied.renewed), (0, 1));
        let listed = nft(&["list", "set", "netdev", "palisade", "blocked4"]);
        assert!(listed.contains("timeout 4h"), "{listed}");
        firewall
            .apply(&[lasting(Duration::from_secs(90))], NOW)
            .unwrap();
        let listed = nft(&["list", "set", "netdev", "palisade", "blocked4"]);
        assert!(listed.contains("timeout 1m30s"), "{listed}");
    });
}

#[test]
fn unblocking_removes_an_address_from_every_set() {
    const TEST: &str = "firewall::unblocking_removes_an_address_from_every_set";
    isolated(TEST, |_| {
        let mut firewall = open();
        let all = [
            block("10.77.0.2"),
            soft_block("10.77.0.2"),
            provisional("10.77.0.2"),
            deny("10.77.0.2/32"),
        ];
        assert_eq!(firewall.apply(&all, NOW).unwrap().added, 4);
        assert_eq!(
            firewall
                .apply(&[unblock("::ffff:10.77.0.2")], NOW)
                .unwrap()
                .removed,
            4
        );
        for set in ["blocked4", "soft4", "provisional4", "denied4"] {
            assert!(set_elements(set).is_empty(), "{set}");
        }
        let again = firewall
            .apply(&[unblock("10.77.0.2"), unblock("fd77::9")], NOW)
            .unwrap();
        assert_eq!(again.removed, 0);
    });
}

#[test]
fn a_confirmed_block_replaces_the_provisional_one() {
    const TEST: &str = "firewall::a_confirmed_block_replaces_the_provisional_one";
    isolated(TEST, |_| {
        let mut firewall = open();
        firewall
            .apply(&[provisional("10.77.0.2"), provisional("10.77.0.3")], NOW)
            .unwrap();
        let desired = Desired {
            soft_blocked: expiring_at(&["10.77.0.2"], NOW.after(HOUR)),
            ..Desired::default()
        };
        firewall.apply(&[soft_block("10.77.0.2")], NOW).unwrap();
        assert_eq!(
            (set_elements("soft4"), set_elements("provisional4")),
            (vec!["10.77.0.2".into()], vec!["10.77.0.3".into()])
        );
        assert!(firewall.converge(&desired, NOW).unwrap().is_none());
        nft(&["flush", "set", "netdev", "palisade", "provisional4"]);
        firewall.converge(&desired, NOW).unwrap();
        assert_eq!(set_elements("provisional4"), ["10.77.0.3"]);
    });
}

/// A desired state that uses every kind of entry, for the tests that disturb the kernel's copy.
fn full_desired_state() -> Desired {
    Desired {
        customers: Vec::new(),
        spared: BTreeSet::new(),
        blocked: expiring_at(&["10.77.0.2", "fd77::2"], NOW.after(HOUR)),
        soft_blocked: expiring_at(&["10.77.0.3"], NOW.after(HOUR)),
        narrow: BTreeMap::new(),
        pairs: BTreeMap::new(),
        at_systems: BTreeMap::new(),
        provisional: expiring_at(&["10.77.0.4"], NOW.after(Duration::from_secs(60))),
        blocked_nets: BTreeSet::from(["2001:db8:0:1::/64".parse().unwrap()]),
        denied: ["198.51.100.0/24", "2001:db8::/32", "192.0.2.9/32"]
            .map(|net| net.parse().unwrap())
            .into(),
        allowed: BTreeSet::from(["192.0.2.0/25".parse().unwrap()]),
        never_block: BTreeSet::from(["10.77.0.1/32".parse().unwrap()]),
        flooded: expiring_at(&["10.77.0.1"], NOW.after(HOUR)),
        feeds: None,
    }
}

#[test]
fn converging_repairs_foreign_changes_to_the_sets() {
    const TEST: &str = "firewall::converging_repairs_foreign_changes_to_the_sets";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let desired = full_desired_state();
        let drift = firewall.converge(&desired, now()).unwrap();
        assert!(
            drift.added > 0 && drift.removed == 0 && drift.table == TableState::Intact,
            "{drift:?}"
        );
        assert!(firewall.converge(&desired, now()).unwrap().is_none());
        for disturbance in [
            "flush set netdev palisade blocked4",
            "flush set netdev palisade denied_nets4",
            "flush set netdev palisade blocked_nets6",
            "flush set netdev palisade allowed_nets4",
            "add element netdev palisade blocked4 { 203.0.113.1 timeout 1h }",
            "add element netdev palisade blocked4 { 203.0.113.2 }",
            "add element netdev palisade provisional4 { 203.0.113.3 }",
            "add element netdev palisade provisional4 { 203.0.113.5 timeout 1h }",
            "add element netdev palisade denied4 { 203.0.113.4 }",
            "add element netdev palisade denied_nets4 { 203.0.113.0/24 }",
            "delete element netdev palisade denied4 { 192.0.2.9 }",
            "add element netdev palisade allowed_nets6 { 2001:db8:1::/48 }",
        ] {
            nft(&disturbance.split_whitespace().collect::<Vec<_>>());
            let drift = firewall.converge(&desired, now()).unwrap();
            assert!(
                !drift.is_none() && drift.table == TableState::Intact,
                "{disturbance}: {drift:?}"
            );
            let again = firewall.converge(&desired, now()).unwrap();
            assert!(again.is_none(), "{disturbance}: {again:?}");
        }
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "soft4");
        world.assert_dropped(&mut firewall, "10.77.0.4", 5060, "provisional4");
    });
}

#[test]
fn converging_corrects_a_wrong_expiry() {
    const TEST: &str = "firewall::converging_corrects_a_wrong_expiry";
    isolated(TEST, |_| {
        let mut firewall = open();
        let mut desired = full_desired_state();
        firewall.converge(&desired, NOW).unwrap();
        desired.blocked.insert(ip("10.77.0.2"), NOW.after(HOUR * 4));
        let drift = firewall.converge(&desired, NOW).unwrap();
        assert_eq!((drift.added, drift.renewed, drift.removed), (0, 1, 0));
        assert!(
            firewall
                .converge(&desired, NOW.after(HOUR))
                .unwrap()
                .is_none()
        );
        // The process restarts an hour later, so the timeouts left in the kernel end an hour too
        // late.
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        let drift = firewall.converge(&desired, NOW.after(HOUR)).unwrap();
        assert_eq!(
            (drift.added, drift.renewed, drift.removed),
            (0, 1, 3),
            "{drift:?}"
        );
        assert_eq!(set_elements("blocked4"), ["10.77.0.2"]);
        assert!(set_elements("blocked6").is_empty() && set_elements("soft4").is_empty());
        assert_eq!(set_elements("provisional4"), ["10.77.0.4"]);
    });
}

#[test]
fn converging_repairs_foreign_changes_to_the_table() {
    const TEST: &str = "firewall::converging_repairs_foreign_changes_to_the_table";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let desired = full_desired_state();
        firewall.converge(&desired, now()).unwrap();
        for disturbance in [
            "delete table netdev palisade",
            "flush ruleset",
            "flush chain netdev palisade ingress",
            "insert rule netdev palisade ingress accept",
            "add rule netdev palisade ingress drop comment \"drop blocked4\"",
            "add chain netdev palisade foreign",
            "add set netdev palisade foreign { type ipv4_addr; }",
        ] {
            assert!(firewall.is_intact().unwrap(), "before {disturbance}");
            let notices = Notices::open(TableName::default()).unwrap();
            output_of(Command::new("nft").arg(disturbance));
            let waiting = std::thread::spawn(move || notices.wait_for_change().unwrap());
            wait_until("the kernel's notice comes", || waiting.is_finished());
            waiting.join().unwrap();
            assert!(!firewall.is_intact().unwrap(), "{disturbance}");
            let drift = firewall.converge(&desired, now()).unwrap();
            assert_eq!(drift.table, TableState::Rebuilt, "{disturbance}");
            let again = firewall.converge(&desired, now()).unwrap();
            assert!(again.is_none(), "{disturbance}: {again:?}");
            world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
            world.assert_dropped(&mut firewall, "fd77::2", 5090, "blocked6");
            world.assert_passes("10.77.1.2", 5060);
        }
    });
}

#[test]
fn a_new_block_rebuilds_a_deleted_table() {
    const TEST: &str = "firewall::a_new_block_rebuilds_a_deleted_table";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        nft(&["delete", "table", "netdev", "palisade"]);
        let applied = firewall.apply(&[block("10.77.0.2")], NOW).unwrap();
        assert_eq!((applied.added, applied.table), (1, TableState::Rebuilt));
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
    });
}

#[test]
fn a_restart_keeps_elements_and_counters() {
    const TEST: &str = "firewall::a_restart_keeps_elements_and_counters";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut old_firewall = open();
        old_firewall.converge(&full_desired_state(), now()).unwrap();
        world.assert_dropped(&mut old_firewall, "10.77.0.2", 5090, "blocked4");
        let before = nft(&["-s", "-t", "list", "ruleset"]);
        drop(old_firewall);
        world.assert_passes("10.77.1.2", 5090);
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        assert_eq!(nft(&["-s", "-t", "list", "ruleset"]), before);
        assert_eq!(drops(&mut firewall, "blocked4"), 1);
        assert_eq!(set_elements("blocked4"), ["10.77.0.2"]);
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
        assert!(
            firewall
                .converge(&full_desired_state(), now())
                .unwrap()
                .is_none()
        );
    });
}

#[test]
fn changed_ports_or_devices_keep_elements_and_counters() {
    const TEST: &str = "firewall::changed_ports_or_devices_keep_elements_and_counters";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        firewall.converge(&full_desired_state(), now()).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "soft4");
        let layout = on_devices(&[WIRE]);
        let ports = PortRange {
            first: 5080,
            last: 5090,
        };
        assert_eq!(
            firewall
                .relayout(on_ports(&layout, &[ports]).unwrap())
                .unwrap(),
            TableState::Rebuilt
        );
        assert_eq!(
            firewall
                .relayout(on_ports(&layout, &[ports]).unwrap())
                .unwrap(),
            TableState::Intact
        );
        assert!(on_ports(&layout, &[]).is_err());
        world.assert_passes("10.77.0.3", 5060);
        world.assert_dropped(&mut firewall, "10.77.0.3", 5085, "soft4");
        assert_eq!(drops(&mut firewall, "soft4"), 2);
        drop(firewall);
        let mut firewall = Firewall::open(on_devices(&["lo"])).unwrap();
        world.assert_passes("10.77.0.3", 5060);
        assert!(
            firewall
                .converge(&full_desired_state(), now())
                .unwrap()
                .is_none()
        );
        drop(firewall);
        let mut firewall = Firewall::open(on_devices(&["lo", WIRE])).unwrap();
        assert_eq!(
            firewall.mode().to_string(),
            format!("enforcing on lo, {WIRE}")
        );
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "soft4");
    });
}

#[test]
fn blocks_move_from_the_inet_table_to_the_netdev_table() {
    const TEST: &str = "firewall::blocks_move_from_the_inet_table_to_the_netdev_table";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut old_firewall = Firewall::open(Layout::default()).unwrap();
        old_firewall.converge(&full_desired_state(), now()).unwrap();
        drop(old_firewall);
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
        assert!(!nft(&["list", "tables"]).contains("inet"));
        let drift = firewall.converge(&full_desired_state(), now()).unwrap();
        assert!(drift.is_none(), "{drift:?}");
    });
}

#[test]
fn a_resized_set_keeps_its_elements() {
    const TEST: &str = "firewall::a_resized_set_keeps_its_elements";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut old_firewall = open();
        old_firewall.converge(&full_desired_state(), now()).unwrap();
        drop(old_firewall);
        let listed = nft(&["list", "table", "netdev", "palisade"]);
        let smaller = listed.replace("size 262144", "size 4096");
        assert_ne!(listed, smaller);
        let script = format!("delete table netdev palisade\n{smaller}");
        let file = std::env::temp_dir().join(format!("palisade-firewall-{}", std::process::id()));
        std::fs::write(&file, script).unwrap();
        let loaded = Command::new("nft").arg("-f").arg(&file).status().unwrap();
        std::fs::remove_file(&file).unwrap();
        assert!(loaded.success());
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        assert!(!nft(&["list", "table", "netdev", "palisade"]).contains("size 4096"));
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
        let drift = firewall.converge(&full_desired_state(), now()).unwrap();
        assert!(drift.is_none(), "{drift:?}");
    });
}

#[test]
fn ten_thousand_blocks_are_added_and_renewed() {
    const TEST: &str = "firewall::ten_thousand_blocks_are_added_and_renewed";
    isolated(TEST, |_| {
        let mut firewall = open();
        let blocks: Vec<Change> = (0..10_000)
            .map(|number| Change::Block {
                address: numbered_address(number),
                lasts: HOUR,
            })
            .collect();
        let applied = firewall.apply(&blocks, NOW).unwrap();
        assert_eq!(
            (applied.added, applied.renewed, applied.refused.len()),
            (10_000, 0, 0)
        );
        let again = firewall.apply(&blocks, NOW).unwrap();
        assert_eq!(
            (again.added, again.renewed, again.refused.len()),
            (0, 10_000, 0)
        );
        let desired = Desired {
            blocked: (0..10_000)
                .map(|number| (numbered_address(number), NOW.after(HOUR)))
                .collect(),
            ..Desired::default()
        };
        assert!(firewall.converge(&desired, NOW).unwrap().is_none());
        assert_eq!(
            firewall.converge(&Desired::default(), NOW).unwrap().removed,
            10_000
        );
        assert!(set_elements("blocked4").is_empty());
    });
}

#[test]
fn many_networks_reach_a_table_with_the_longest_name() {
    isolated(
        "firewall::many_networks_reach_a_table_with_the_longest_name",
        |_| {
            let table = actuators::firewall::TableName::try_new(&"t".repeat(31)).unwrap();
            let mut firewall = open_with(
                Layout::try_new(
                    &[WIRE],
                    table,
                    &[PortRange {
                        first: 5060,
                        last: 5060,
                    }],
                )
                .unwrap(),
            );
            let networks: Vec<Change> = (0..1_600)
                .map(|number| deny(&format!("2001:db8:{:x}::/48", 2 * number)))
                .collect();
            assert!(firewall.apply(&networks, NOW).unwrap().refused.is_empty());
            assert_eq!(
                nft(&["list", "ruleset"]).matches("2001:db8:").count(),
                1_600
            );
        },
    );
}

#[test]
fn a_full_set_keeps_its_elements_and_refuses_new_ones() {
    const TEST: &str = "firewall::a_full_set_keeps_its_elements_and_refuses_new_ones";
    isolated(TEST, |_| {
        let mut firewall = open();
        let lasts = Duration::from_secs(600);
        let many: Vec<Change> = (0..16_390)
            .map(|number| Change::Provisional {
                address: numbered_address(number),
                lasts,
            })
            .collect();
        let applied = firewall.apply(&many, NOW).unwrap();
        assert_eq!((applied.added, applied.refused.len()), (16_384, 6));
        let causes = applied.refused.iter().map(|refused| refused.cause);
        assert!(
            causes
                .into_iter()
                .all(|cause| cause == Refusal::Full("provisional4"))
        );
        let proven = firewall.apply(&[block("10.77.0.2")], NOW).unwrap();
        assert_eq!(proven.added, 1);
        let freed = Change::Unblock {
            address: numbered_address(7),
        };
        assert_eq!(firewall.apply(&[freed], NOW).unwrap().removed, 1);
        assert_eq!(
            firewall
                .apply(&[provisional("10.77.0.3")], NOW)
                .unwrap()
                .added,
            1
        );
        let too_many: BTreeMap<IpAddr, Timestamp> = (0..16_390)
            .map(|number| (numbered_address(number), NOW.after(lasts)))
            .collect();
        let desired = Desired {
            provisional: too_many,
            ..Desired::default()
        };
        assert_eq!(firewall.converge(&desired, NOW).unwrap().refused.len(), 7);
        assert_eq!(firewall.converge(&desired, NOW).unwrap().refused.len(), 7);
        // A new process does not know the set's content and cannot probe for it: the set is full.
        let mut restarted = Firewall::open(on_devices(&["lo"])).unwrap();
        restarted
            .apply(&[freed, unblock("10.77.0.9")], NOW)
            .unwrap();
        assert_eq!(
            restarted
                .apply(&[provisional("10.77.0.4")], NOW)
                .unwrap()
                .refused
                .len(),
            1
        );
    });
}

#[test]
fn foreign_tables_are_left_alone() {
    const TEST: &str = "firewall::foreign_tables_are_left_alone";
    isolated(TEST, |_| {
        nft(&["add", "table", "netdev", "palisade"]);
        let refused = Firewall::open(on_devices(&["lo"])).unwrap_err();
        assert!(
            matches!(refused, FirewallError::NotOurs { .. }),
            "{refused}"
        );
        nft(&["delete", "table", "netdev", "palisade"]);

        output_of(Command::new("nft").arg(
            "add table inet other; add set inet other kept { type ipv4_addr; elements = { 192.0.2.1 }; }; \
             add chain inet other input { type filter hook input priority 0; }; \
             add rule inet other input ip saddr @kept counter drop; add table inet palisade",
        ));
        let before = nft(&["list", "ruleset"]);
        let mut firewall = Firewall::open(on_devices(&["lo"])).unwrap();
        firewall
            .apply(&[block("10.77.0.2"), deny("10.0.0.0/8")], NOW)
            .unwrap();
        firewall.converge(&Desired::default(), NOW).unwrap();
        assert!(nft(&["list", "ruleset"]).starts_with(&before));
        firewall.remove().unwrap();
        assert_eq!(nft(&["list", "ruleset"]), before);
    });
}

#[test]
fn without_cap_net_admin_the_firewall_only_watches() {
    const TEST: &str = "firewall::without_cap_net_admin_the_firewall_only_watches";
    let without = [
        "setpriv",
        "--bounding-set=-net_admin",
        "--inh-caps=-net_admin",
        "--",
    ];
    isolated_with(TEST, &without, |_| {
        let mut firewall = Firewall::open(on_devices(&["lo"])).unwrap();
        let reason = WatchReason::NoCapability;
        assert_eq!(firewall.mode(), Enforcement::WatchOnly { reason });
        assert_eq!(firewall.apply(&[block("10.77.0.2")], NOW).unwrap().added, 0);
        assert!(
            firewall
                .converge(&full_desired_state(), NOW)
                .unwrap()
                .is_none()
        );
        assert!(firewall.drop_counts().unwrap().is_empty());
        firewall.remove().unwrap();
    });
}

#[test]
fn cap_net_admin_of_another_user_namespace_is_not_enough() {
    const TEST: &str = "firewall::cap_net_admin_of_another_user_namespace_is_not_enough";
    isolated_with(
        TEST,
        &["unshare", "--user", "--map-root-user", "--"],
        |_| {
            let firewall = Firewall::open(on_devices(&["lo"])).unwrap();
            let reason = WatchReason::Forbidden;
            assert_eq!(firewall.mode(), Enforcement::WatchOnly { reason });
        },
    );
}

#[test]
fn a_device_that_appears_later_is_protected_by_the_next_convergence() {
    const TEST: &str = "firewall::a_device_that_appears_later_is_protected_by_the_next_convergence";
    isolated(TEST, |world| {
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        assert_eq!(
            firewall.mode().to_string(),
            format!("not enforcing: no such device: {WIRE}")
        );
        let desired = full_desired_state();
        firewall.converge(&desired, now()).unwrap();
        assert!(firewall.converge(&desired, now()).unwrap().is_none());
        world.connect_peer(TEST);
        let drift = firewall.converge(&desired, now()).unwrap();
        assert_eq!((drift.added, drift.table), (0, TableState::Rebuilt));
        assert_eq!(firewall.mode().to_string(), format!("enforcing on {WIRE}"));
        world.assert_dropped(&mut firewall, "10.77.0.2", 5090, "blocked4");
    });
}

/// A reproducible pseudo-random sequence (xorshift).
struct Prng(u64);

impl Prng {
    fn below(&mut self, end: u32) -> u32 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        u32::try_from(self.0 % u64::from(end)).unwrap()
    }

    /// One of a few overlapping networks in 10.0.0.0/20, from /22 to single addresses.
    fn net(&mut self) -> IpNet {
        let prefix = [22, 23, 24, 25, 31, 32][self.below(6) as usize];
        let address = Ipv4Addr::from_bits(0x0a00_0000 + self.below(32) * 128 + self.below(4));
        IpNet::new(address.into(), prefix).unwrap().trunc()
    }

    /// A change of the lists, which is also made to the desired state.
    fn change(&mut self, desired: &mut Desired) -> Change {
        let net = self.net();
        match self.below(6) {
            0 => {
                desired.denied.insert(net);
                Change::Deny(net)
            }
            1 | 2 => {
                let listed = desired.denied.first().copied().unwrap_or(net);
                desired.denied.remove(&listed);
                Change::Undeny(listed)
            }
            3 => {
                desired.allowed.insert(net);
                Change::Allow(net)
            }
            _ => {
                let listed = desired.allowed.last().copied().unwrap_or(net);
                desired.allowed.remove(&listed);
                Change::Disallow(listed)
            }
        }
    }
}

#[test]
fn single_changes_and_converging_lead_to_the_same_sets() {
    const TEST: &str = "firewall::single_changes_and_converging_lead_to_the_same_sets";
    isolated(TEST, |_| {
        let mut firewall = open();
        let mut desired = Desired::default();
        let mut prng = Prng(0x2545_f491_4f6c_dd1d);
        let mut moved = 0;
        for round in 0..100 {
            let count = prng.below(8) + 1;
            let changes: Vec<Change> = (0..count).map(|_| prng.change(&mut desired)).collect();
            let applied = firewall.apply(&changes, NOW).unwrap();
            moved += applied.added + applied.removed;
            let drift = firewall.converge(&desired, NOW).unwrap();
            assert!(drift.is_none(), "round {round}: {changes:?}: {drift:?}");
        }
        assert!(moved > 200, "{moved}");
    });
}
