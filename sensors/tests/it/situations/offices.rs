//! An infected computer among the phones of an office.

use sip::builder::Request;

use super::talk::{call, office, register_phones, rest};
use super::{About, Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::{PBX, Wire, phone};

const AGENCY: Address = [203, 0, 113, 150];
const LAWYERS: Address = [203, 0, 113, 151];

pub(super) const SITUATIONS: [Situation; 2] = [
    Situation {
        name: "office-computer-tries-prefixes",
        about: "An agency has ten working phones. An infected computer in the same office tries \
                every prefix before one foreign number, without an account.",
        honest: &[AGENCY],
        attacks: &[Attack::Reported {
            about: About::Source(AGENCY),
            what: "a computer there tries to call abroad",
        }],
        ports: &[(AGENCY, 51_000..=51_000)],
        play: computer_tries_prefixes,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "office-computer-sends-rubbish",
        about: "A law firm has eight working phones. An infected computer in the same office sends \
                malformed requests and SQL injections, from another port each time.",
        honest: &[LAWYERS],
        attacks: &[Attack::Reported {
            about: About::Source(LAWYERS),
            what: "a computer there sends malformed requests",
        }],
        ports: &[(LAWYERS, 52_000..=52_999)],
        play: computer_sends_rubbish,
        ..DEFAULT_SITUATION
    },
];

fn computer_tries_prefixes(wire: &mut Wire) {
    let phones = office(AGENCY, 20_000, 100, 10);
    let computer = phone(AGENCY, 51_000, "x").at;
    for _round in 0..3 {
        register_phones(wire, &phones);
        for prefix in [
            "00", "000", "9", "90", "900", "9011", "011", "810", "8810", "+",
        ] {
            call(
                wire,
                (computer, PBX),
                &format!("{prefix}37190012345"),
                0,
                403,
            );
            rest(wire, 20);
        }
        rest(wire, 300);
    }
    register_phones(wire, &phones);
}

fn computer_sends_rubbish(wire: &mut Wire) {
    let phones = office(LAWYERS, 20_000, 100, 8);
    register_phones(wire, &phones);
    for number in 0..400_u16 {
        let computer = phone(LAWYERS, 52_000 + number, "x").at;
        let rubbish = if number % 4 == 0 {
            Request::new("OPTIONS", "sip:100'%20union%20select%201--@198.51.100.10")
                .header(
                    "Via",
                    format!("SIP/2.0/UDP {computer};branch=z9hG4bK-{number}"),
                )
                .header("From", "<sip:100@198.51.100.10>;tag=t")
                .header("To", "<sip:100'%20union%20select%201--@198.51.100.10>")
                .header("Call-ID", format!("rubbish-{number}"))
                .header("CSeq", "1 OPTIONS")
                .build()
        } else {
            format!("INVITE sip:{number}@198.51.100.10 SIP/2.0\r\nVia: \r\nCSeq: x\r\n\r\n")
                .into_bytes()
        };
        wire.send(computer, PBX, &rubbish);
        if number % 5 == 4 {
            rest(wire, 1);
        }
    }
    register_phones(wire, &phones);
}
