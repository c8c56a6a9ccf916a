//! The rules of customers in the real kernel.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use actuators::firewall::{Desired, Firewall, UseFastPath};
use log_format::event::{GeoPolicy, GeoProtection};
use projections::common::spans::AddressRange;
use projections::protection::customers::plan::CustomerRules;

use super::world::{LOCAL_ADDRESSES, WIRE, isolated, nft, on_devices};
use super::{HOUR, NOW, ip, open, open_with};

const fn single_address(address: IpAddr) -> AddressRange {
    AddressRange {
        first: address,
        last: address,
    }
}

fn rules(customer: &str, systems: &[&str]) -> CustomerRules {
    CustomerRules {
        customer: customer.to_owned(),
        systems: systems
            .iter()
            .map(|system| single_address(ip(system)))
            .collect(),
        allowed: Vec::new(),
        unblocked: Vec::new(),
        denied: Vec::new(),
        geo: GeoProtection::default(),
    }
}

fn load(firewall: &mut Firewall, desired: &Desired) {
    firewall.converge(desired, NOW).unwrap();
    while firewall.load_more_countries().unwrap() != 0 {}
}

#[test]
fn own_lists_hold_at_own_systems_only_and_yield_to_the_provider() {
    const TEST: &str =
        "firewall::customers::own_lists_hold_at_own_systems_only_and_yield_to_the_provider";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open_with(on_devices(&[WIRE]).with_fast_path(UseFastPath::Auto));
        for (blocked, denied, family) in [("10.77.0.2", "10.77.0.3", 4), ("fd77::2", "fd77::3", 6)]
        {
            let with_systems = |systems: &[&str]| Desired {
                blocked: [(ip(blocked), NOW.after(HOUR))].into(),
                customers: vec![CustomerRules {
                    unblocked: vec![ip(blocked)],
                    denied: vec![single_address(ip(denied))],
                    ..rules("city-bank", systems)
                }],
                ..Desired::default()
            };
            load(&mut firewall, &with_systems(&["10.77.0.9", "fd77::9"]));
            world.assert_dropped(
                &mut firewall,
                blocked,
                5060,
                &format!("partly_blocked{family}"),
            );
            world.assert_passes(denied, 5060);

            let mut desired = with_systems(&LOCAL_ADDRESSES);
            load(&mut firewall, &desired);
            nft(&[
                "flush",
                "chain",
                "netdev",
                "palisade",
                "partition_city_bank",
            ]);
            load(&mut firewall, &desired);
            world.assert_passes(blocked, 5060);
            world.assert_dropped(
                &mut firewall,
                denied,
                12_000,
                &format!("partition_denied{family}"),
            );

            desired.denied.insert(ip(blocked).into());
            load(&mut firewall, &desired);
            world.assert_dropped(&mut firewall, blocked, 5060, &format!("denied{family}"));
            load(
                &mut firewall,
                &Desired {
                    blocked: desired.blocked,
                    ..Desired::default()
                },
            );
            world.assert_dropped(&mut firewall, blocked, 5060, &format!("blocked{family}"));
            world.assert_passes(denied, 5060);
        }
    });
}

#[test]
fn own_countries_spare_the_own_allowlist_and_unknown_addresses() {
    const TEST: &str =
        "firewall::customers::own_countries_spare_the_own_allowlist_and_unknown_addresses";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = open();
        let home = projections::common::parse_country("DE").unwrap();
        let networks = [(Some(home), "10.77.0.2"), (None, "10.77.0.4")];
        let networks = networks.map(|(country, last)| (country, vec![(ip("10.77.0.2"), ip(last))]));
        firewall.set_customer_countries(networks.into()).unwrap();
        for (policy, passing, dropped) in [
            (GeoPolicy::Allow, "10.77.0.2", "10.77.0.3"),
            (GeoPolicy::Deny, "10.77.0.3", "10.77.0.2"),
        ] {
            let geo = GeoProtection {
                is_on: true,
                policy,
                countries: [home].into(),
            };
            let acme = CustomerRules {
                geo,
                allowed: vec![single_address(ip("10.77.0.4"))],
                ..rules("acme", &LOCAL_ADDRESSES)
            };
            load(
                &mut firewall,
                &Desired {
                    customers: vec![acme],
                    ..Desired::default()
                },
            );
            world.assert_dropped(&mut firewall, dropped, 5060, "partition_countries4");
            for source in [passing, "10.77.0.4", "10.77.1.2"] {
                world.assert_passes(source, 5060);
            }
        }
    });
}

/// With `PALISADE_RULE_SETS`, this test writes the rule sets that `make bench` compares into that
/// folder.
#[test]
fn a_thousand_customers_are_loaded_and_then_left_alone() {
    const TEST: &str = "firewall::customers::a_thousand_customers_are_loaded_and_then_left_alone";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let address = |first: u32, number: u32| IpAddr::from(Ipv4Addr::from_bits(first + number));
        let sources = |number| address(0xac10_0000, number);
        let ten = |first, number: u32| {
            Vec::from_iter(
                (0..10).map(|index| single_address(address(first, 20 * number + 2 * index))),
            )
        };
        let thousand = Vec::from_iter((0..1_000).map(|number| CustomerRules {
            systems: vec![single_address(address(0x0a00_0001, 2 * number))],
            allowed: ten(0xc612_0000, number),
            denied: ten(0xc613_0000, number),
            ..rules(&format!("customer-{number}"), &[])
        }));
        let none = Desired {
            blocked: (0..10_000)
                .map(|number| (sources(number), NOW.after(HOUR)))
                .collect(),
            ..Desired::default()
        };
        let lists = Desired {
            customers: thousand,
            ..none.clone()
        };
        let mut elsewhere = lists.clone();
        let mut own_denylist = Desired {
            blocked: [].into(),
            ..lists.clone()
        };
        let all = AddressRange {
            first: sources(0),
            last: sources(9_999),
        };
        elsewhere.customers[1].allowed.push(all);
        own_denylist.customers[0].denied.push(all);

        let mut firewall = open();
        for (name, desired) in [
            ("none", none),
            ("lists", lists),
            ("allowed-elsewhere", elsewhere),
            ("own-denylist", own_denylist),
        ] {
            load(&mut firewall, &desired);
            let handles = || nft(&["--terse", "--handle", "--stateless", "list", "ruleset"]);
            let loaded = handles();
            assert_eq!(
                loaded.matches("chain partition_customer_").count(),
                desired.customers.len()
            );
            assert!(
                firewall.converge(&desired, NOW).unwrap().is_none() && handles() == loaded,
                "{name}"
            );
            if let Some(folder) = std::env::var_os("PALISADE_RULE_SETS") {
                std::fs::write(Path::new(&folder).join(name), nft(&["list", "ruleset"])).unwrap();
            }
        }
    });
}
