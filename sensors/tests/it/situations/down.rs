//! Systems that are down, and a certificate that phones reject.

use super::packets::{UNKNOWN_AUTHORITY, Unreachable, begin_tls, send_undelivered};
use super::talk::{consecutive_addresses, office, register_phones, rest, sip_at};
use super::{About, Address, Attack, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::catalogue::initial_request;
use crate::wire::{PBX, Phone, Wire};

const HOTEL: Address = [203, 0, 113, 30];
const NEW_SHOP: Address = [203, 0, 113, 31];
const SITES: [Address; 2] = consecutive_addresses([203, 0, 113, 35]);
const ROUTER: Address = [198, 51, 100, 1];
const RACK: [Address; 3] = consecutive_addresses([198, 51, 100, 10]);
const CLINIC: Address = [203, 0, 113, 40];
const AT_HOME: [Address; 4] = consecutive_addresses([192, 0, 2, 200]);

pub(super) const SITUATIONS: [Situation; 3] = [
    Situation {
        name: "system-restarts-at-noon",
        about: "The telephone service is updated and refuses all packets for a minute and a half. \
                A hotel waits for it, and so does a shop that is just installing its phones.",
        honest: &[HOTEL, NEW_SHOP],
        play: system_restarts,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "rack-without-power",
        about: "Three redundant systems have been without power since before the sensor started. \
                The phones of two sites try one after the other, and the router reports that the \
                hosts are unreachable.",
        honest: &SITES,
        play: rack_without_power,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "certificate-of-a-new-authority",
        about: "The system has a certificate from an authority that its phones do not know. The \
                phones of a clinic and of four homes refuse it and retry.",
        honest: &[CLINIC, AT_HOME[0], AT_HOME[1], AT_HOME[2], AT_HOME[3]],
        attacks: &[Attack::Reported {
            about: About::Faulty(SYSTEM),
            what: "phones refuse the certificate",
        }],
        play: certificate_of_a_new_authority,
        ..DEFAULT_SITUATION
    },
];

fn system_restarts(wire: &mut Wire) {
    let hotel = office(HOTEL, 20_000, 100, 28);
    let shop = office(NEW_SHOP, 30_000, 500, 24);
    for _hour in 0..2 {
        register_phones(wire, &hotel);
        rest(wire, 1_800);
    }
    for second in 0..90 {
        for phones in [&hotel, &shop] {
            let due = phones
                .iter()
                .enumerate()
                .filter(|(number, _)| number % 15 == second % 15);
            for (iteration, (_, phone)) in due.enumerate() {
                let plain = wire.register(phone, None);
                // Linux reports a closed port to the same address only once a second.
                if iteration == 0 {
                    send_undelivered(wire, (phone.at, PBX), &plain, SYSTEM, Unreachable::Port);
                } else {
                    wire.send(phone.at, PBX, &plain);
                }
            }
        }
        rest(wire, 1);
    }
    register_phones(wire, &hotel);
    register_phones(wire, &shop);
}

fn rack_without_power(wire: &mut Wire) {
    let phones: Vec<Phone> = SITES
        .iter()
        .flat_map(|site| office(*site, 20_000, 400, 20))
        .collect();
    for _round in 0..8 {
        for system in RACK {
            for (number, phone) in phones.iter().enumerate() {
                let ends = (phone.at, sip_at(system));
                let plain = wire.register(phone, None);
                let lamp =
                    initial_request("SUBSCRIBE", ends.0, (ends.1, "400"), wire.fresh_number());
                if number % 20 == 0 {
                    send_undelivered(wire, ends, &plain, ROUTER, Unreachable::Host);
                } else {
                    wire.send(ends.0, ends.1, &plain);
                }
                wire.send(ends.0, ends.1, &lamp);
            }
            rest(wire, 12);
        }
    }
    register_phones(wire, &phones);
}

fn certificate_of_a_new_authority(wire: &mut Wire) {
    for round in 0..30_u16 {
        for phone in 0..18 {
            begin_tls(
                wire,
                (CLINIC, 20_000 + 18 * round + phone),
                SYSTEM,
                &UNKNOWN_AUTHORITY,
            );
            rest(wire, 1);
        }
        for home in AT_HOME {
            begin_tls(wire, (home, 50_000 + round), SYSTEM, &UNKNOWN_AUTHORITY);
        }
        rest(wire, 12);
    }
}
