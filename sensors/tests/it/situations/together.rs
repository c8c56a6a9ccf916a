//! Many addresses that each do little, and together a lot.

use super::talk::{consecutive_addresses, guess, office, register_at, register_phones, rest};
use super::{About, Address, Attack, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::wire::{PASSWORD, PBX, Phone, Wire, phone};

const OFFICE: Address = [192, 0, 2, 20];
const INFECTED: [Address; 60] = consecutive_addresses([203, 0, 113, 100]);
const RENTED: [Address; 50] = consecutive_addresses([203, 0, 113, 180]);
const WORKERS: [Address; 6] = consecutive_addresses([192, 0, 2, 180]);

pub(super) const SITUATIONS: [Situation; 2] = [
    Situation {
        name: "sixty-addresses-with-two-guesses-each",
        about: "A botnet tries leaked passwords. Within twenty minutes, sixty addresses try two \
                accounts each, at a system where a user mistypes once a day.",
        honest: &[OFFICE],
        attacks: &[
            Attack::Crowd {
                addresses: &INFECTED,
                enough: 30,
            },
            Attack::Reported {
                about: About::Victim(SYSTEM),
                what: "many addresses guess passwords at this system",
            },
        ],
        play: sixty_addresses,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "a-rented-network-guesses-slowly",
        about: "Fifty servers of one network guess once in twenty minutes each, for two hours. \
                Meanwhile, six people who work from home mistype twice, as on every day.",
        honest: &WORKERS,
        attacks: &[
            Attack::Crowd {
                addresses: &RENTED,
                enough: 40,
            },
            Attack::Reported {
                about: About::Victim(SYSTEM),
                what: "a network guesses passwords at this system",
            },
        ],
        play: rented_network,
        ..DEFAULT_SITUATION
    },
];

fn sixty_addresses(wire: &mut Wire) {
    let phones = office(OFFICE, 20_000, 100, 20);
    for _renewal in 0..6 {
        register_phones(wire, &phones);
        rest(wire, 600);
    }
    for (number, address) in INFECTED.into_iter().enumerate() {
        for account in [number, number + 60] {
            guess(wire, address, &(1_000 + account).to_string());
            rest(wire, 4);
        }
        rest(wire, 12);
    }
    register_phones(wire, &phones);
}

fn rented_network(wire: &mut Wire) {
    let workers: Vec<Phone> = WORKERS
        .iter()
        .map(|home| phone(*home, 50_000, &home[3].to_string()))
        .collect();
    for _renewal in 0..6 {
        register_phones(wire, &workers);
        rest(wire, 600);
    }
    for (iteration, worker) in workers.iter().enumerate() {
        for (number, address) in RENTED.into_iter().enumerate() {
            guess(
                wire,
                address,
                &(100 + (iteration * 50 + number) % 80).to_string(),
            );
            rest(wire, 24);
        }
        for password in ["rigth", "Right", PASSWORD] {
            register_at(wire, worker, PBX, password);
            rest(wire, 10);
        }
    }
}
