//! Floods from forged senders, and floods of answers to forged queries.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use super::packets::{dns_answer, dns_query};
use super::talk::{answer, call, consecutive_addresses, office, register_phones, rest, sip_at};
use super::{About, Address, Attack, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::catalogue::{initial_request, request};
use crate::wire::{PBX, Wire, challenged, phone};

const OFFICE: Address = [203, 0, 113, 20];
const CARRIER: Address = [192, 0, 2, 40];
const RESOLVER: Address = [192, 0, 2, 53];
const GUEST: Address = [198, 51, 100, 30];
const SHOP: Address = [203, 0, 113, 140];
const HOMES: [Address; 20] = consecutive_addresses([192, 0, 2, 200]);

pub(super) const SITUATIONS: [Situation; 4] = [
    Situation {
        name: "flood-of-calls-from-forged-addresses",
        about: "Twelve thousand calls arrive within forty seconds from forged addresses, including \
                those of the office and the carrier. Most called extensions do not exist.",
        honest: &[OFFICE, CARRIER],
        attacks: &[Attack::Reported {
            about: About::Victim(SYSTEM),
            what: "calls flood this system",
        }],
        play: forged_calls,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "forged-subscriptions-with-invented-credentials",
        about: "An attacker wants the customers locked out. With the forged addresses of two \
                hundred sources, including twenty homes, he subscribes to mailboxes with invented \
                credentials.",
        honest: &HOMES,
        attacks: &[Attack::Reported {
            about: About::Victim(SYSTEM),
            what: "forged requests flood this system",
        }],
        play: forged_subscriptions,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "unrequested-dns-answers",
        about: "Sixty name servers send large answers to the telephone system, which only asked \
                one other resolver. An attacker sends the queries with the system's forged \
                address.",
        honest: &[SYSTEM, RESOLVER],
        attacks: &[Attack::Reported {
            about: About::Victim(SYSTEM),
            what: "answers of name servers flood it",
        }],
        play: unrequested_dns_answers,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "name-server-misused-against-a-shop",
        about: "A guest runs an open name server. An attacker makes it send large answers to a \
                shop by forging the shop's address in queries.",
        honest: &[SHOP, GUEST],
        attacks: &[Attack::Reported {
            about: About::Victim(GUEST),
            what: "this name server is misused",
        }],
        play: name_server_is_misused,
        ..DEFAULT_SITUATION
    },
];

/// A forged address, another one each time.
fn forged_address(number: u32) -> SocketAddrV4 {
    // The documentation networks stand for the whole Internet.
    let network = if number.is_multiple_of(2) {
        0xc000_0200
    } else {
        0xcb00_7100
    };
    let host = number / 2 * 37 % 254 + 1;
    SocketAddrV4::new(
        Ipv4Addr::from_bits(network + host),
        1_024 + u16::try_from(number % 60_000).unwrap(),
    )
}

fn forged_calls(wire: &mut Wire) {
    let phones = office(OFFICE, 20_000, 100, 6);
    register_phones(wire, &phones);
    call(wire, (PBX, sip_at(CARRIER)), "+4822555010", 5, 200);
    rest(wire, 300);
    for number in 0..12_000_u32 {
        let ends = (forged_address(number), PBX);
        let user = (100 + number * 7 % 900).to_string();
        let invite = initial_request(
            "INVITE",
            ends.0,
            (PBX, &user),
            u64::from(number) + 1_000_000,
        );
        wire.send(ends.0, PBX, &invite);
        // The system answers half of the calls.
        if number % 4 < 2 {
            wire.send(
                PBX,
                ends.0,
                &answer(&invite, if number % 10 == 0 { 480 } else { 404 }),
            );
        }
        if number % 30 == 29 {
            wire.idle(Duration::from_millis(100));
        }
    }
    register_phones(wire, &phones);
    call(wire, (sip_at(CARRIER), PBX), "+4822555011", 5, 200);
}

fn forged_subscriptions(wire: &mut Wire) {
    let homes: Vec<_> = HOMES
        .iter()
        .map(|home| phone(*home, 50_000, &home[3].to_string()))
        .collect();
    register_phones(wire, &homes);
    rest(wire, 300);
    let forged_sources: Vec<SocketAddrV4> = (0..180)
        .map(forged_address)
        .chain(homes.iter().map(|phone| phone.at))
        .collect();
    for iteration in 0..25 {
        for source in &forged_sources {
            let owner = phone(
                source.ip().octets(),
                source.port(),
                &(100 + iteration).to_string(),
            );
            let made_up = wire.authorize(&owner, "x", &format!("made-up-{iteration}"));
            let number = wire.fresh_number();
            let subscribe = request("SUBSCRIBE", *source, (PBX, &owner.user), number)
                .header("To", format!("<sip:{}@{}>", owner.user, PBX.ip()))
                .header("Event", "message-summary")
                .header("Authorization", made_up)
                .build();
            wire.send(*source, PBX, &subscribe);
            wire.send(
                PBX,
                *source,
                &challenged(&sip::parse(&subscribe).unwrap(), "fresh", ""),
            );
        }
        rest(wire, 2);
    }
}

fn unrequested_dns_answers(wire: &mut Wire) {
    let at = |address: Address, port| SocketAddrV4::new(address.into(), port);
    let resolver = at(RESOLVER, 53);
    for iteration in 0..3_000_u16 {
        if iteration % 100 == 0 {
            let client = at(SYSTEM, 40_000 + iteration);
            wire.send(client, resolver, &dns_query(iteration));
            wire.send(resolver, client, &dns_answer(iteration, 1));
        }
        let server = at(
            [203, 0, 113, 60 + u8::try_from(iteration % 60).unwrap()],
            53,
        );
        let port = if iteration % 2 == 0 {
            5060
        } else {
            40_000 + iteration
        };
        wire.send(server, at(SYSTEM, port), &dns_answer(iteration, 6));
        if iteration % 10 == 9 {
            wire.idle(Duration::from_millis(100));
        }
    }
}

fn name_server_is_misused(wire: &mut Wire) {
    let server = SocketAddrV4::new(GUEST.into(), 53);
    let shop = SocketAddrV4::new(SHOP.into(), 443);
    for iteration in 0..6_000_u16 {
        wire.send(shop, server, &dns_query(iteration));
        wire.send(server, shop, &dns_answer(iteration, 6));
        if iteration % 10 == 9 {
            wire.idle(Duration::from_millis(100));
        }
    }
}
