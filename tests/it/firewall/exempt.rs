//! Exempt addresses get through after any sequence of changes, in the real kernel.

use std::collections::BTreeSet;
use std::net::IpAddr;

use actuators::firewall::{Change, Desired, Firewall};
use ipnet::IpNet;
use traffic::prng::Prng;

use super::world::{PEER_ADDRESSES, WIRE, isolated, on_devices};
use super::{HOUR, NOW, allow, deny};

/// How many random histories are tried, and changes in each.
const HISTORIES: u64 = 40;
const CHANGES: usize = 40;

fn one_of<'a>(prng: &mut Prng, choices: &[&'a str]) -> &'a str {
    choices[prng.next_u64() as usize % choices.len()]
}

fn random_change(prng: &mut Prng) -> Change {
    let networks = [
        "10.77.0.0/16",
        "10.77.0.0/30",
        "0.0.0.0/0",
        "fd77::/64",
        "fd77::2/127",
        "::/0",
    ];
    let address: IpAddr = one_of(prng, &PEER_ADDRESSES).parse().unwrap();
    let network = one_of(prng, &networks);
    let lasts = HOUR;
    match prng.next_u64() % 12 {
        0 => Change::Block { address, lasts },
        1 => Change::SoftBlock { address, lasts },
        2 => Change::Provisional { address, lasts },
        3 => Change::BlockPort {
            address,
            port: 5060,
            lasts,
        },
        4 => Change::Deny(IpNet::from(address)),
        5 => deny(network),
        6 => Change::Undeny(network.parse().unwrap()),
        7 => allow(network),
        8 => Change::Disallow(network.parse().unwrap()),
        9 => Change::Unblock { address },
        10 => Change::BlockNet(network.parse().unwrap()),
        _ => Change::ExemptRegistered { address, lasts },
    }
}

#[test]
fn exempt_addresses_get_through_after_any_changes() {
    const TEST: &str = "firewall::exempt::exempt_addresses_get_through_after_any_changes";
    isolated(TEST, |world| {
        world.connect_peer(TEST);
        let mut firewall = Firewall::open(on_devices(&[WIRE])).unwrap();
        let everywhere = [
            ("0.0.0.0", "255.255.255.255"),
            ("::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"),
        ];
        firewall.set_countries(
            everywhere
                .iter()
                .map(|(first, last)| (first.parse().unwrap(), last.parse().unwrap())),
        );
        for seed in 0..HISTORIES {
            let mut prng = Prng::new(seed);
            let exempt = [
                one_of(&mut prng, &PEER_ADDRESSES),
                one_of(&mut prng, &PEER_ADDRESSES),
            ];
            let never_block: BTreeSet<IpNet> = exempt
                .map(|address| IpNet::from(address.parse::<IpAddr>().unwrap()))
                .into();
            firewall
                .converge(
                    &Desired {
                        never_block,
                        ..Desired::default()
                    },
                    NOW,
                )
                .unwrap();
            while firewall.load_more_countries().unwrap() != 0 {}
            let changes: Vec<Change> = (0..CHANGES).map(|_| random_change(&mut prng)).collect();
            for batch in changes.chunks(1 + prng.next_u64() as usize % CHANGES) {
                firewall.apply(batch, NOW).unwrap();
            }
            for address in exempt {
                assert!(
                    world.receives(&mut firewall, address, 5060),
                    "history {seed}: {address} of {changes:?}"
                );
            }
        }
    });
}
