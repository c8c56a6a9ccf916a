//! Blocks that are narrower or wider than one address: single ports, signalling ports and
//! countries. Also rate limits.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use actuators::firewall::{Change, Desired, Firewall, Layout, RateLimited, TableState, Traffic};
use log_format::event::{PortRange, Scope};
use projections::protection::firewall::{AtSystem, Sparing};
use projections::protection::{Closed, Pair};

use super::world::{LOCAL_ADDRESSES, WIRE, World, drops, isolated, nft, on_devices, set_elements};
use super::{HOUR, NOW, allow, block, ip, open, open_with, provisional};

/// A port of the voice stream.
const RTP: u16 = 12_000;

fn layout_with(traffic: impl FnOnce(Traffic) -> Traffic) -> Layout {
    let layout = on_devices(&[WIRE]);
    let traffic = traffic(layout.traffic().clone());
    layout.with_traffic(traffic).unwrap()
}

fn all_drops(firewall: &mut Firewall) -> u64 {
    firewall
        .drop_counts()
        .unwrap()
        .into_iter()
        .map(|count| count.packets)
        .sum()
}

#[test]
fn a_port_block_spares_other_phones_behind_the_same_address() {
    const TEST: &str = "firewall::scopes::a_port_block_spares_other_phones_behind_the_same_address";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        for (address, stale, neighbour, set) in [
            ("10.77.0.2", "10.77.0.2:6001", "10.77.0.2:6002", "narrow4"),
            ("fd77::2", "[fd77::2]:6001", "[fd77::2]:6002", "narrow6"),
        ] {
            let address: IpAddr = address.parse().unwrap();
            let narrow = Change::BlockPort {
                address,
                port: 6001,
                lasts: HOUR,
            };
            assert_eq!(firewall.apply(&[narrow], NOW).unwrap().added, 1);
            world.assert_dropped(&mut firewall, stale, 5060, set);
            world.assert_passes(neighbour, 5060);
            world.assert_passes(stale, RTP);
            let desired = Desired {
                narrow: [((address, 6001), NOW.after(HOUR))].into(),
                ..Desired::default()
            };
            assert!(firewall.converge(&desired, NOW).unwrap().is_none());
            firewall
                .apply(&[Change::UnblockPorts { address }], NOW)
                .unwrap();
            world.assert_passes(stale, 5060);
        }
    });
}

#[test]
fn the_block_of_a_pair_drops_at_one_destination_and_outlasts_the_process() {
    const TEST: &str =
        "firewall::scopes::the_block_of_a_pair_drops_at_one_destination_and_outlasts_the_process";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        for (from, victim, other, family) in [
            ("10.77.0.2:6001", LOCAL_ADDRESSES[0], "10.77.0.9", 4),
            ("[fd77::2]:6001", LOCAL_ADDRESSES[1], "fd77::9", 6),
        ] {
            let source = from.parse::<std::net::SocketAddr>().unwrap().ip();
            for (closed, set) in [
                (Closed::BlockPorts, "pairs"),
                (Closed::SipPorts, "soft_pairs"),
                (Closed::SourcePort(6001), "narrow_pairs"),
            ] {
                let [pair, elsewhere] = [victim, other].map(|victim| Pair {
                    source,
                    victim: ip(victim),
                    closed,
                });
                firewall
                    .apply(
                        &[Change::BlockPair {
                            pair: elsewhere,
                            lasts: HOUR,
                        }],
                        NOW,
                    )
                    .unwrap();
                world.assert_passes(from, 5060);
                firewall
                    .apply(&[Change::BlockPair { pair, lasts: HOUR }], NOW)
                    .unwrap();
                drop(firewall);
                firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
                world.assert_dropped(&mut firewall, from, 5060, &format!("{set}{family}"));
                world.assert_passes(from, 53);
                let desired = Desired {
                    pairs: [(pair, NOW.after(HOUR))].into(),
                    ..Desired::default()
                };
                let drift = firewall.converge(&desired, NOW).unwrap();
                assert_eq!((drift.added, drift.removed), (0, 1));
                firewall.apply(&[Change::UnblockPair(pair)], NOW).unwrap();
                world.assert_passes(from, 5060);
            }
        }
    });
}

#[test]
fn a_block_at_a_system_goes_around_its_phones_and_needs_no_new_rule() {
    const TEST: &str =
        "firewall::scopes::a_block_at_a_system_goes_around_its_phones_and_needs_no_new_rule";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let system_ports = vec![PortRange {
            first: 5060,
            last: 5061,
        }];
        let layout = layout_with(|traffic| Traffic {
            system_ports,
            ..traffic
        });
        let mut firewall = open_with(layout.clone());
        let rules = nft(&[
            "--stateless",
            "list",
            "chain",
            "netdev",
            "palisade",
            "ingress",
        ]);
        for (working, guesser, system, other, family) in [
            (
                "10.77.0.2:6001",
                "10.77.0.2:6002",
                LOCAL_ADDRESSES[0],
                "10.77.0.9",
                4,
            ),
            (
                "[fd77::2]:6001",
                "[fd77::3]:6001",
                LOCAL_ADDRESSES[1],
                "fd77::9",
                6,
            ),
        ] {
            let phone: SocketAddr = working.parse().unwrap();
            let system = ip(system);
            let block = |system, scope| AtSystem::of(phone.ip(), system, scope).unwrap();
            let at = block(system, Scope::AroundPhones);
            let elsewhere = block(ip(other), Scope::AroundPhones);
            firewall
                .apply(
                    &[Change::BlockAtSystem {
                        at: elsewhere,
                        lasts: HOUR,
                    }],
                    NOW,
                )
                .unwrap();
            world.assert_passes(guesser, 5060);
            let around = [
                Change::Spare {
                    phone,
                    system,
                    lasts: HOUR,
                },
                Change::BlockAtSystem { at, lasts: HOUR },
            ];
            firewall.apply(&around, NOW).unwrap();
            assert_eq!(
                nft(&[
                    "--stateless",
                    "list",
                    "chain",
                    "netdev",
                    "palisade",
                    "ingress"
                ]),
                rules
            );
            drop(firewall);
            firewall = Firewall::open(layout.clone()).unwrap();
            let sparing = Sparing {
                until: NOW.after(HOUR),
                phones: vec![phone],
            };
            let desired = Desired {
                at_systems: [(at, sparing)].into(),
                ..Desired::default()
            };
            let drift = firewall.converge(&desired, NOW).unwrap();
            assert_eq!((drift.added, drift.removed), (0, 1));
            for port in [5060, 5061] {
                world.assert_dropped(
                    &mut firewall,
                    guesser,
                    port,
                    &format!("around_phones{family}"),
                );
                world.assert_passes(working, port);
            }
            for port in [53, 69, 80, RTP] {
                world.assert_passes(guesser, port);
            }

            let port = block(system, Scope::PortAtSystem(6001));
            firewall
                .apply(
                    &[Change::BlockAtSystem {
                        at: port,
                        lasts: HOUR,
                    }],
                    NOW,
                )
                .unwrap();
            world.assert_dropped(
                &mut firewall,
                working,
                5061,
                &format!("system_ports{family}"),
            );
            let ended = [
                Change::UnblockAtSystem(port),
                Change::EndSparing { phone, system },
                Change::UnblockAtSystem(at),
            ];
            assert_eq!(firewall.apply(&ended, NOW).unwrap().removed, 3);
            for source in [working, guesser] {
                world.assert_passes(source, 5060);
            }
        }
    });
}

#[test]
fn a_source_whose_phones_find_no_room_is_not_dropped() {
    const TEST: &str = "firewall::scopes::a_source_whose_phones_find_no_room_is_not_dropped";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let system = ip(LOCAL_ADDRESSES[0]);
        let spare = |source, port| Change::Spare {
            phone: SocketAddr::new(ip(source), port),
            system,
            lasts: HOUR,
        };
        let at = AtSystem::of(ip("10.77.0.2"), system, Scope::AroundPhones).unwrap();
        let block = Change::BlockAtSystem { at, lasts: HOUR };
        firewall
            .apply(&[spare("10.77.0.2", 6001), block], NOW)
            .unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.2:6002", 5060, "around_phones4");
        let others =
            (0..=u16::MAX).flat_map(|port| [spare("192.0.2.1", port), spare("192.0.2.2", port)]);
        assert_eq!(
            firewall
                .apply(&Vec::from_iter(others.skip(2)), NOW)
                .unwrap()
                .refused,
            []
        );
        // One slot is left.
        let longer = [spare("10.77.0.2", 6002), spare("10.77.0.2", 6003), block];
        assert_eq!(firewall.apply(&longer, NOW).unwrap().refused.len(), 1);
        for phone in ["10.77.0.2:6002", "10.77.0.2:6003"] {
            world.assert_passes(phone, 5060);
        }
    });
}

#[test]
fn a_signalling_block_leaves_voice_open() {
    const TEST: &str = "firewall::scopes::a_signalling_block_leaves_voice_open";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let port = |port| PortRange {
            first: port,
            last: port,
        };
        let with_signalling_ports = |traffic| Traffic {
            block_ports: vec![port(69), port(5060)],
            ..traffic
        };
        let mut firewall = open_with(layout_with(with_signalling_ports));
        let network = "fd77::/64".parse().unwrap();
        let changes = [
            block("10.77.0.2"),
            provisional("fd77::2"),
            Change::BlockNet(network),
        ];
        firewall.apply(&changes, NOW).unwrap();
        for (source, set) in [
            ("10.77.0.2", "blocked4"),
            ("fd77::2", "provisional6"),
            ("fd77::3", "blocked_nets6"),
        ] {
            world.assert_dropped(&mut firewall, source, 5060, set);
            world.assert_dropped(&mut firewall, source, 69, set);
            world.assert_passes(source, RTP);
        }
        let with_closed_servers = |traffic| Traffic {
            closes_servers: true,
            ..with_signalling_ports(traffic)
        };
        firewall.relayout(layout_with(with_closed_servers)).unwrap();
        for (source, server) in [("10.77.0.2", "10.77.0.9"), ("fd77::2", "fd77::9")] {
            let before = all_drops(&mut firewall);
            world.send(source, SocketAddr::new(ip(server), 22), "02:00:00:00:00:09");
            // This later packet shows that the first one was handled.
            world.assert_passes(source, 22);
            assert_eq!(all_drops(&mut firewall), before + 1, "{source}");
        }
        assert_eq!(
            firewall.relayout(on_devices(&[WIRE])).unwrap(),
            TableState::Rebuilt
        );
        world.assert_dropped(&mut firewall, "10.77.0.2", RTP, "blocked4");
        world.assert_dropped(&mut firewall, "fd77::3", RTP, "blocked_nets6");
        firewall.apply(&[allow("fd77::3/128")], NOW).unwrap();
        world.assert_passes("fd77::3", 5060);
        firewall.apply(&[Change::UnblockNet(network)], NOW).unwrap();
        world.assert_passes("fd77::4", 5060);
    });
}

#[test]
fn tftp_and_dns_are_rate_limited_per_source() {
    const TEST: &str = "firewall::scopes::tftp_and_dns_are_rate_limited_per_source";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open_with(layout_with(|traffic| Traffic {
            rate_limited: RateLimited {
                tftp: true,
                dns: true,
            },
            ..traffic
        }));
        for (source, other, port, set) in [
            ("10.77.0.2", Some("10.77.0.3"), 69, "tftp4"),
            // An IPv6 /64 shares one limit, and all peers are in the same one.
            ("fd77::2", None, 69, "tftp6"),
            ("10.77.0.2", Some("10.77.1.2"), 53, "dns4"),
        ] {
            let mut passed: u32 = 0;
            while world.receives(&mut firewall, source, port) {
                passed += 1;
                assert!(passed < 1_000, "{set} limits nothing");
            }
            assert!(
                passed > 50,
                "{set} passes too few packets of a burst: {passed}"
            );
            assert_ne!(drops(&mut firewall, set), 0);
            if let Some(other) = other {
                world.assert_passes(other, port);
            }
            world.assert_passes(source, 5060);
        }
    });
}

fn load_countries(firewall: &mut Firewall) {
    while firewall.load_more_countries().unwrap() != 0 {}
}

fn check_country_block(world: &mut World, firewall: &mut Firewall) {
    let ranges = [("10.77.0.3", "10.77.255.255"), ("fd77::3", "fd77::ffff")];
    firewall.set_countries(ranges.iter().map(|(first, last)| (ip(first), ip(last))));
    load_countries(firewall);
    world.assert_passes("10.77.0.2", 5060);
    world.assert_dropped(firewall, "10.77.0.3", 5060, "countries4");
    world.assert_dropped(firewall, "10.77.1.2", 5060, "countries4");
    world.assert_dropped(firewall, "fd77::3", 5060, "countries6");
}

#[test]
fn a_country_block_spares_registered_and_allowed_addresses() {
    const TEST: &str = "firewall::scopes::a_country_block_spares_registered_and_allowed_addresses";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        check_country_block(world, &mut firewall);
        let exempt_registered = |text| Change::ExemptRegistered {
            address: ip(text),
            lasts: HOUR,
        };
        firewall
            .apply(
                &[
                    exempt_registered("10.77.0.3"),
                    exempt_registered("fd77::3"),
                    allow("10.77.0.4/32"),
                ],
                NOW,
            )
            .unwrap();
        world.assert_passes("10.77.0.3", 5060);
        world.assert_passes("fd77::3", 5060);
        world.assert_passes("10.77.0.4", 5060);
        firewall.apply(&[block("10.77.0.3")], NOW).unwrap();
        world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "blocked4");

        let allowed = BTreeSet::from(["10.77.0.4/32".parse().unwrap()]);
        let desired = Desired {
            allowed,
            ..Desired::default()
        };
        firewall.converge(&desired, NOW).unwrap();
        world.assert_passes("10.77.0.3", 5060);
        firewall.set_countries(std::iter::empty());
        load_countries(&mut firewall);
        world.assert_passes("10.77.1.2", 5060);
        assert!(set_elements("countries4").is_empty() && set_elements("countries6").is_empty());
    });
}

#[test]
fn country_blocks_are_restored_after_a_foreign_flush() {
    const TEST: &str = "firewall::scopes::country_blocks_are_restored_after_a_foreign_flush";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        check_country_block(world, &mut firewall);
        for damage in [
            &["flush", "set", "netdev", "palisade", "countries4"][..],
            &["flush", "ruleset"],
        ] {
            nft(damage);
            firewall.converge(&Desired::default(), NOW).unwrap();
            load_countries(&mut firewall);
            world.assert_dropped(&mut firewall, "10.77.0.3", 5060, "countries4");
        }
    });
}

/// Loads enough ranges for all but the largest countries, and then replaces half of them.
#[test]
fn fifty_thousand_country_ranges_are_loaded_and_replaced() {
    const TEST: &str = "firewall::scopes::fifty_thousand_country_ranges_are_loaded_and_replaced";
    isolated(TEST, |_| {
        let mut firewall = open();
        let range = |number: u32| -> (IpAddr, IpAddr) {
            let first = 0x1400_0000 + number * 0x200;
            (
                Ipv4Addr::from_bits(first).into(),
                Ipv4Addr::from_bits(first + 0xff).into(),
            )
        };
        for numbers in [0..50_000, 25_000..75_000] {
            let started = std::time::Instant::now();
            firewall.set_countries(numbers.clone().map(range));
            let mut longest = Duration::ZERO;
            loop {
                let step = std::time::Instant::now();
                let remaining = firewall.load_more_countries().unwrap();
                longest = longest.max(step.elapsed());
                if remaining == 0 {
                    break;
                }
            }
            println!(
                "{} ranges in {:?}, the longest step {longest:?}",
                numbers.len(),
                started.elapsed()
            );
            let listed = nft(&["-j", "list", "set", "netdev", "palisade", "countries4"]);
            assert_eq!(
                listed.matches("\"range\"").count() + listed.matches("\"prefix\"").count(),
                50_000
            );
        }
        let drift = firewall.converge(&Desired::default(), NOW).unwrap();
        assert!(drift.is_none(), "{drift:?}");
    });
}
