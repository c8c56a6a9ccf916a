//! Phones that load their configuration, and an attacker that wants the configuration of others.

use std::net::SocketAddrV4;

use super::packets::tftp_fetch;
use super::talk::rest;
use super::{Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::Wire;

const OFFICE: Address = [203, 0, 113, 160];
const HARVESTER: Address = [203, 0, 113, 195];

pub(super) const SITUATIONS: [Situation; 1] = [Situation {
    name: "phones-load-their-files-and-one-loads-all",
    about: "Twenty-six phones of two makers start after a power cut. Each requests its own files, \
            half of which were never created. Elsewhere, an attacker tries a hundred and fifty \
            serial numbers.",
    honest: &[OFFICE],
    attacks: &[Attack::By(HARVESTER)],
    play: phones_load_their_files,
    ..DEFAULT_SITUATION
}];

fn phones_load_their_files(wire: &mut Wire) {
    for number in 0..26_u16 {
        let at = |file: u16| SocketAddrV4::new(OFFICE.into(), 20_000 + number * 10 + file);
        if number % 2 == 0 {
            let mac = format!("00156500A{number:03X}");
            tftp_fetch(wire, at(0), "y000000000066.boot", false);
            tftp_fetch(wire, at(1), &format!("{mac}.boot"), false);
            tftp_fetch(wire, at(2), "y000000000066.cfg", true);
            tftp_fetch(wire, at(3), &format!("{mac}.cfg"), true);
        } else {
            let mac = format!("001B540C7{number:03X}");
            tftp_fetch(wire, at(0), &format!("CTLSEP{mac}.tlv"), false);
            tftp_fetch(wire, at(1), &format!("ITLSEP{mac}.tlv"), false);
            tftp_fetch(wire, at(2), &format!("SEP{mac}.cnf.xml"), true);
            tftp_fetch(wire, at(3), "Poland/g4-tones.xml", false);
            tftp_fetch(wire, at(4), "RINGLIST.XML", true);
        }
        rest(wire, 1);
    }
    for number in 0..150_u16 {
        let from = SocketAddrV4::new(HARVESTER.into(), 30_000 + number);
        tftp_fetch(
            wire,
            from,
            &format!("SEP001B540C8{number:03X}.cnf.xml"),
            number % 50 == 7,
        );
        rest(wire, 2);
    }
}
