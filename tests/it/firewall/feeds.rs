//! Addresses of blocklist feeds in the real kernel.

use std::sync::Arc;

use actuators::firewall::{Desired, Firewall, Traffic};
use log_format::event::PortRange;
use projections::lists::feeds::{Dropped, read, union};

use super::world::{WIRE, isolated, nft, on_devices, set_elements};
use super::{NOW, expiring_at, full_desired_state, open};

fn dropped_by_feeds(files: &[&str], quorum: usize) -> Option<Arc<Dropped>> {
    let feeds: Vec<_> = files
        .iter()
        .map(|file| read(file.as_bytes(), &[]).unwrap().named)
        .collect();
    Some(Arc::new(union(feeds.iter(), quorum)))
}

/// Brings the kernel to the desired state, feeds included.
fn converge(firewall: &mut Firewall, desired: &Desired) {
    firewall.converge(desired, NOW).unwrap();
    while firewall.load_feeds().unwrap() {}
}

/// Feeds may not list private addresses, but the test's peer has some: the address lists are built
/// by hand here.
#[test]
fn feed_addresses_are_dropped_on_blocked_ports_unless_allowed() {
    const TEST: &str =
        "firewall::feeds::feed_addresses_are_dropped_on_blocked_ports_unless_allowed";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let ports = vec![PortRange {
            first: 5060,
            last: 5060,
        }];
        let layout = on_devices(&[WIRE]);
        let traffic = Traffic {
            block_ports: ports,
            ..layout.traffic().clone()
        };
        let mut firewall = Firewall::open(layout.with_traffic(traffic).unwrap()).unwrap();
        let v4 = |last: u32| 0x0a4d_0000 + last;
        let named = |singles: Vec<u32>| {
            let spans = dropped_by_feeds(&["198.51.100.0/24"], 1)
                .map(|other| other.spans_v4.clone())
                .unwrap();
            Some(Arc::new(Dropped {
                v4: singles,
                spans_v4: spans,
                ..Dropped::default()
            }))
        };
        let mut desired = Desired {
            feeds: named(vec![v4(1), v4(2), v4(3)]),
            ..Desired::default()
        };
        desired.allowed.insert("10.77.0.2/32".parse().unwrap());
        desired.never_block.insert("10.77.0.1/32".parse().unwrap());
        converge(&mut firewall, &desired);
        world.assert_passes("10.77.0.2", 5060);
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "feeds4");
        world.assert_passes("10.77.0.3", 5090);
        assert_eq!(set_elements("feed_nets4").len(), 1);
        desired.feeds = named(vec![v4(4)]);
        converge(&mut firewall, &desired);
        world.assert_passes("10.77.0.3", 5060);
        world.assert_dropped(&mut firewall, "10.77.0.4", 5060, "feeds4");
        desired.blocked = expiring_at(&["10.77.0.4"], NOW.after(super::HOUR));
        converge(&mut firewall, &desired);
        world.assert_dropped(&mut firewall, "10.77.0.4", 5060, "blocked4");
    });
}

#[test]
fn foreign_changes_to_the_feed_sets_are_repaired() {
    const TEST: &str = "firewall::feeds::foreign_changes_to_the_feed_sets_are_repaired";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let feeds = dropped_by_feeds(
            &["198.51.100.7\n198.51.100.9\n2001:db8::7\n203.0.113.0/25\n2001:db8:1::/48"],
            1,
        );
        let desired = Desired {
            feeds,
            ..full_desired_state()
        };
        let sets = ["feeds4", "feeds6", "feed_nets4", "feed_nets6"];
        let all = || sets.map(|set| set_elements(set).len());
        converge(&mut firewall, &desired);
        assert_eq!(all(), [2, 1, 1, 1]);
        for disturb in [
            &["flush", "set", "netdev", "palisade", "feeds4"][..],
            &["flush", "set", "netdev", "palisade", "feed_nets4"],
            &["flush", "ruleset"],
            &["delete", "table", "netdev", "palisade"],
        ] {
            nft(disturb);
            converge(&mut firewall, &desired);
            assert_eq!(all(), [2, 1, 1, 1], "{disturb:?}");
        }
        drop(firewall);
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        converge(&mut firewall, &full_desired_state());
        assert_eq!(
            all(),
            [2, 1, 1, 1],
            "elements stay until the feeds are read again"
        );
        converge(
            &mut firewall,
            &Desired {
                feeds: dropped_by_feeds(&["198.51.100.8"], 1),
                ..full_desired_state()
            },
        );
        assert_eq!(
            (set_elements("feeds4"), set_elements("feeds6").len()),
            (vec!["198.51.100.8".to_owned()], 0)
        );
    });
}

#[test]
fn a_million_feed_addresses_are_loaded_in_batches() {
    const TEST: &str = "firewall::feeds::a_million_feed_addresses_are_loaded_in_batches";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let million = |step: u32| -> Vec<u32> {
            (0..1_000_000)
                .map(|index| 0x0a4e_0000 + index * step)
                .chain([u32::MAX])
                .collect()
        };
        let feeds = |v4| {
            Some(Arc::new(Dropped {
                v4,
                ..Dropped::default()
            }))
        };
        let mut desired = Desired {
            feeds: feeds(million(1)),
            ..full_desired_state()
        };
        let mut pieces = 0;
        firewall.converge(&desired, NOW).unwrap();
        while firewall.load_feeds().unwrap() {
            pieces += 1;
        }
        assert_eq!(pieces, 501);
        let drift = firewall.converge(&desired, NOW).unwrap();
        assert!(drift.is_none(), "{drift:?}");
        assert!(!firewall.load_feeds().unwrap());
        let mut other = million(1);
        other.remove(7);
        desired.feeds = feeds(other);
        firewall.converge(&desired, NOW).unwrap();
        assert!(firewall.load_feeds().unwrap());
        assert!(!firewall.load_feeds().unwrap());
        converge(
            &mut firewall,
            &Desired {
                feeds: feeds(vec![0x0a4d_0003]),
                ..Desired::default()
            },
        );
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "feeds4");
    });
}
