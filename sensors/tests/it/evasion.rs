//! An attacker cannot make itself exempt by what it sends before its attack.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{Rule, Sanction};
use sensors::Policy;
use sip::builder::Response;

use crate::catalogue::initial_request;
use crate::wire::{PBX, Registrar, Wire, ipv4, phone};

const ATTACKER: [u8; 4] = [203, 0, 113, 66];

fn sip_endpoint(address: [u8; 4]) -> SocketAddrV4 {
    SocketAddrV4::new(address.into(), 5060)
}

/// A conversation in which `to` accepts what `from` asks.
fn accepted_options_packets(from: SocketAddrV4, to: SocketAddrV4, number: u64) -> [Vec<u8>; 2] {
    let request = initial_request("OPTIONS", from, (to, "desk"), number);
    let answer = Response::to(&sip::parse(&request).unwrap(), 200, "OK").build();
    [ipv4(from, to, &request), ipv4(to, from, &answer)]
}

/// A packet inside an IPv4 tunnel from the attacker to the PBX (RFC 2003).
fn tunnelled(packet: &[u8]) -> Vec<u8> {
    let length = u16::try_from(packet.len() + 20).unwrap().to_be_bytes();
    let header = [0x45, 0, length[0], length[1], 0, 1, 0x40, 0, 64, 4, 0, 0];
    [&header, &ATTACKER[..], &PBX.ip().octets(), packet].concat()
}

/// Whether the attacker is blocked for the passwords that it guesses next.
fn is_blocked_for_guessing(wire: &mut Wire) -> bool {
    for number in 0..20 {
        wire.try_to_register(
            &phone(ATTACKER, 5060, "101"),
            &format!("guess{number}"),
            Registrar::Checks,
        );
    }
    wire.verdicts.iter().any(|verdict| {
        verdict.observed.rule == Rule::BadRegistrations
            && verdict.observed.sanction == Sanction::Block
    })
}

#[test]
fn answers_to_requests_that_were_never_sent_make_no_telephone_system() {
    let mut wire = Wire::new(Policy::default());
    for host in 1..=20_u8 {
        let [_, answer] = accepted_options_packets(
            sip_endpoint([198, 51, 100, host]),
            sip_endpoint(ATTACKER),
            u64::from(host),
        );
        wire.frame(&answer);
    }
    assert!(is_blocked_for_guessing(&mut wire));
}

#[test]
fn a_conversation_in_a_tunnel_makes_no_telephone_system() {
    let mut wire = Wire::new(Policy::default());
    for host in 1..=20_u8 {
        let client = SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, host), 5060);
        for packet in accepted_options_packets(client, sip_endpoint(ATTACKER), u64::from(host)) {
            wire.frame(&tunnelled(&packet));
        }
    }
    assert!(is_blocked_for_guessing(&mut wire));
}

#[test]
fn a_conversation_in_a_tunnel_makes_no_business_partner() {
    let mut wire = Wire::new(Policy::default());
    for packet in accepted_options_packets(PBX, sip_endpoint(ATTACKER), 1) {
        wire.frame(&tunnelled(&packet));
    }
    assert!(is_blocked_for_guessing(&mut wire));
}

#[test]
fn forged_sources_push_out_no_business_partner() {
    let mut wire = Wire::new(Policy::default());
    for packet in accepted_options_packets(PBX, sip_endpoint(ATTACKER), 1) {
        wire.frame(&packet);
    }
    // An address that answers nothing.
    let idle = sip_endpoint([198, 51, 100, 99]);
    for number in 0..40_000_u32 {
        let forged = SocketAddrV4::new(Ipv4Addr::from_bits(0x0a00_0000 + number), 5060);
        wire.frame(&ipv4(
            forged,
            idle,
            &initial_request("OPTIONS", forged, (idle, "100"), u64::from(number) + 2),
        ));
    }
    assert!(
        !is_blocked_for_guessing(&mut wire),
        "the PBX itself calls this address"
    );
}

#[test]
fn a_registration_in_a_tunnel_makes_no_business_partner() {
    let mut wire = Wire::new(Policy::default());
    let pbx = phone(PBX.ip().octets(), 5060, "trunk");
    let authorization = wire.authorize(&pbx, "any", "invented");
    let register = wire.register(&pbx, Some(&authorization));
    let accepted = Response::to(&sip::parse(&register).unwrap(), 200, "OK").build();
    wire.frame(&tunnelled(&ipv4(PBX, sip_endpoint(ATTACKER), &register)));
    wire.send(sip_endpoint(ATTACKER), PBX, &accepted);
    assert!(is_blocked_for_guessing(&mut wire));
}

#[test]
fn answers_in_a_tunnel_hide_no_enumeration() {
    let mut wire = Wire::new(Policy::default());
    for number in 0..20_u64 {
        let user = (100 + number).to_string();
        let invite = initial_request("INVITE", sip_endpoint(ATTACKER), (PBX, &user), number);
        wire.send(sip_endpoint(ATTACKER), PBX, &invite);
        let request = sip::parse(&invite).unwrap();
        wire.send(
            PBX,
            sip_endpoint(ATTACKER),
            &Response::to(&request, 404, "Not Found").build(),
        );
        let accepted = Response::to(&request, 200, "OK").build();
        wire.frame(&tunnelled(&ipv4(PBX, sip_endpoint(ATTACKER), &accepted)));
    }
    assert!(
        wire.verdicts
            .iter()
            .any(|verdict| verdict.observed.rule == Rule::Enumeration)
    );
}

#[test]
fn forged_errors_hide_no_sweep() {
    let mut wire = Wire::new(Policy::default());
    for host in 1..=10_u8 {
        let system = sip_endpoint([198, 51, 100, host]);
        let request = initial_request(
            "INVITE",
            sip_endpoint(ATTACKER),
            (system, "100"),
            u64::from(host),
        );
        wire.send(sip_endpoint(ATTACKER), system, &request);
        // "Host unreachable" about this request, but sent to the system instead of the attacker.
        let quoted = [
            &[3, 1, 0, 0, 0, 0, 0, 0],
            &ipv4(sip_endpoint(ATTACKER), system, &request)[..],
        ]
        .concat();
        let length = u16::try_from(quoted.len() + 20).unwrap().to_be_bytes();
        let header = [0x45, 0, length[0], length[1], 0, 1, 0x40, 0, 64, 1, 0, 0];
        wire.frame(&[&header, &ATTACKER[..], &system.ip().octets(), &quoted].concat());
        wire.idle(Duration::from_secs(1));
    }
    wire.idle(Duration::from_secs(10));
    assert!(
        wire.verdicts
            .iter()
            .any(|verdict| verdict.observed.rule == Rule::Sweep)
    );
}
