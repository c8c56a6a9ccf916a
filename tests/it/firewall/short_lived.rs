//! Short-lived rules: probes of the self-test and rate limits at a flooded telephone system. Also
//! an upgrade of the first release's table.

use std::time::Duration;

use actuators::firewall::{Change, Desired, Firewall, MAX_PROBE_DURATION, TableState};

use super::world::{LOCAL_ADDRESSES, WIRE, World, drops, isolated, nft, on_devices, set_elements};
use super::{HOUR, NOW, allow, ip, open};

#[test]
fn a_probe_drops_one_port_even_if_allowed_and_leaves_no_trace() {
    const TEST: &str =
        "firewall::short_lived::a_probe_drops_one_port_even_if_allowed_and_leaves_no_trace";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let allowed = ["10.77.0.2/32", "fd77::2/128"]
            .map(|net| net.parse().unwrap())
            .into();
        let desired = Desired {
            allowed,
            ..Desired::default()
        };
        firewall.converge(&desired, NOW).unwrap();
        for (address, probe, neighbour, set) in [
            ("10.77.0.2", "10.77.0.2:6001", "10.77.0.2:6002", "probe4"),
            ("fd77::2", "[fd77::2]:6001", "[fd77::2]:6002", "probe6"),
        ] {
            let address = ip(address);
            let port = 6001;
            world.assert_passes(probe, 5060);
            firewall
                .apply(
                    &[Change::Probe {
                        address,
                        port,
                        lasts: HOUR,
                    }],
                    NOW,
                )
                .unwrap();
            for target in [5060, 12_000] {
                world.assert_dropped_uncounted(probe, neighbour, target);
            }
            let listed = nft(&["-j", "list", "set", "netdev", "palisade", set]);
            let timeout = format!("\"timeout\": {}", MAX_PROBE_DURATION.as_secs());
            assert!(
                listed.contains(&timeout),
                "limited to the longest probe: {listed}"
            );
            assert!(
                firewall.converge(&desired, NOW).unwrap().is_none(),
                "a probe is not drift"
            );
            world.assert_dropped_uncounted(probe, neighbour, 5060);
            firewall
                .apply(&[Change::EndProbe { address, port }], NOW)
                .unwrap();
            world.assert_passes(probe, 5060);
            assert!(set_elements(set).is_empty());
        }
        let has_probe_rule =
            || nft(&["list", "chain", "netdev", "palisade", "ingress"]).contains("@probe");
        assert!(has_probe_rule());
        assert!(firewall.converge(&desired, NOW).unwrap().is_none());
        assert!(
            !has_probe_rule(),
            "the rule exists only while there is a probe"
        );
        assert!(
            firewall
                .fill_levels(NOW)
                .iter()
                .all(|fill| !fill.set.starts_with("probe")),
            "not counted as a block"
        );
    });
}

/// Sends packets until the rate limit drops one. The limit admits packets all the time, but fewer
/// than are sent.
fn assert_hits_rate_limit(world: &mut World, firewall: &mut Firewall, source: &str, set: &str) {
    let before = drops(firewall, set);
    let is_dropped = (0..10_000).any(|_| !world.receives(firewall, source, 5060));
    assert!(is_dropped && before < drops(firewall, set));
}

#[test]
fn a_flooded_system_limits_unknown_sources_and_admits_known_phones() {
    const TEST: &str =
        "firewall::short_lived::a_flooded_system_limits_unknown_sources_and_admits_known_phones";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let sources = [
            ["10.77.0.2", "10.77.0.3", "10.77.0.4"],
            ["fd77::2", "fd77::3", "fd77::4"],
        ];
        for (system, [stranger, phone, carrier], set) in [
            (LOCAL_ADDRESSES[0], sources[0], "strangers4"),
            (LOCAL_ADDRESSES[1], sources[1], "strangers6"),
        ] {
            let address = ip(system);
            let lasts = HOUR;
            let exempt_phone = Change::ExemptRegistered {
                address: ip(phone),
                lasts,
            };
            let carrier_net = format!("{carrier}/{}", if carrier.contains(':') { 128 } else { 32 });
            let changes = [
                Change::RateLimit { address, lasts },
                exempt_phone,
                allow(&carrier_net),
            ];
            firewall.apply(&changes, NOW).unwrap();
            assert_hits_rate_limit(world, &mut firewall, stranger, set);
            let before = drops(&mut firewall, set);
            for _ in 0..150 {
                world.assert_passes(phone, 5060);
                world.assert_passes(carrier, 5060);
                world.assert_passes(stranger, 12_000);
            }
            assert_eq!(drops(&mut firewall, set), before);
        }
        let flooded = LOCAL_ADDRESSES
            .map(|system| (ip(system), NOW.after(HOUR)))
            .into();
        let allowed = ["10.77.0.4/32", "fd77::4/128"]
            .map(|net| net.parse().unwrap())
            .into();
        let desired = Desired {
            flooded,
            allowed,
            ..Desired::default()
        };
        assert!(firewall.converge(&desired, NOW).unwrap().is_none());
        firewall.converge(&Desired::default(), NOW).unwrap();
        for _ in 0..150 {
            world.assert_passes("10.77.0.2", 5060);
        }
    });
}

/// The first release's table has no sets for probes and rate limits.
#[test]
fn an_upgrade_rebuilds_the_table_and_keeps_its_blocks() {
    const TEST: &str = "firewall::short_lived::an_upgrade_rebuilds_the_table_and_keeps_its_blocks";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let table = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/it/firewall/released_table.nft"
        );
        nft(&["-f", table]);
        for element in [
            "blocked4 { 10.77.0.2 timeout 1h }",
            "narrow4 { 10.77.0.3 . 6001 timeout 1h }",
        ] {
            let element = format!("add element netdev palisade {element}");
            nft(&element.split_whitespace().collect::<Vec<_>>());
        }
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2", 5060, "blocked4");
        world.assert_dropped(&mut firewall, "10.77.0.3:6001", 5060, "narrow4");
        let probe = Change::Probe {
            address: ip("10.77.0.4"),
            port: 6001,
            lasts: Duration::from_secs(10),
        };
        assert_eq!(
            firewall.apply(&[probe], NOW).unwrap().table,
            TableState::Intact
        );
        world.assert_dropped_uncounted("10.77.0.4:6001", "10.77.0.4:6002", 5060);
    });
}
