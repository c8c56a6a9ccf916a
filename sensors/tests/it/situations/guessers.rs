//! Password guessers and how they try to hide.

use sip::builder::Request;

use super::talk::{answer, ask, consecutive_addresses, guess, office, register_at, rest, sip_at};
use super::{Address, Attack, DEFAULT_SITUATION, Situation};
use crate::wire::{PASSWORD, PBX, Phone, Wire, challenged, phone};

const MANY_HEADERS: Address = [203, 0, 113, 170];
const LONG_HEADER: Address = [203, 0, 113, 171];
const HOSTED: Address = [192, 0, 2, 140];
const ASKER: Address = [203, 0, 113, 172];
const READER: Address = [203, 0, 113, 173];
const TRAVELLER: Address = [203, 0, 113, 174];
const SYSTEMS: [Address; 5] = consecutive_addresses([198, 51, 100, 10]);

pub(super) const SITUATIONS: [Situation; 5] = [
    Situation {
        name: "guesses-behind-a-hundred-headers",
        about: "One attacker puts a hundred short headers before the credentials, another one a \
                subject of twelve kilobytes. The telephone system reads both.",
        attacks: &[Attack::By(MANY_HEADERS), Attack::By(LONG_HEADER)],
        play: guesses_behind_headers,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "phones-behind-talkative-proxies",
        about: "Forty phones register through proxies that add eighty headers and nine kilobytes. \
                All passwords are right.",
        honest: &[HOSTED],
        play: talkative_proxies,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "invented-credentials-are-no-success",
        about: "An attacker guesses seven times a minute for an hour. After each seven guesses, he \
                sends an OPTIONS request with credentials that the system never checks, and gets \
                200 OK.",
        attacks: &[Attack::By(ASKER)],
        play: invented_credentials,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "four-guesses-a-minute-at-sixty-names",
        about: "An attacker has read the company's web page and tries its sixty names in turn, \
                four a minute, for two hours. His program uses a new port for each name.",
        attacks: &[Attack::By(READER)],
        play: sixty_names,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "one-guess-a-minute-at-five-systems",
        about: "An attacker visits the systems of five customers in turn. Each sees one guess a \
                minute, always at another account.",
        attacks: &[Attack::By(TRAVELLER)],
        play: five_systems,
        ..DEFAULT_SITUATION
    },
];

/// A REGISTER with other headers before all that a registrar needs.
fn register_after_headers(
    wire: &mut Wire,
    phone: &Phone,
    headers: &[(String, String)],
    authorization: Option<&str>,
) -> Vec<u8> {
    let number = wire.fresh_number();
    let mut request = Request::new("REGISTER", "sip:pbx.example.net");
    for (name, value) in headers {
        request = request.header(name, value);
    }
    request = request
        .header(
            "Via",
            format!("SIP/2.0/UDP {};branch=z9hG4bK-{number};rport", phone.at),
        )
        .header(
            "From",
            format!("<sip:{}@pbx.example.net>;tag=t{number}", phone.user),
        )
        .header("To", format!("<sip:{}@pbx.example.net>", phone.user))
        .header("Call-ID", format!("{number}@{}", phone.at.ip()))
        .header("CSeq", format!("{number} REGISTER"));
    if let Some(authorization) = authorization {
        request = request.header("Authorization", authorization);
    }
    request.build()
}

/// A registration with such headers, in fragments if it is too long.
fn register_behind(wire: &mut Wire, phone: &Phone, headers: &[(String, String)], password: &str) {
    let nonce = format!("behind-{}", wire.fresh_number());
    let authorization = wire.authorize(phone, password, &nonce);
    for credentials in [None, Some(authorization.as_str())] {
        let request_bytes = register_after_headers(wire, phone, headers, credentials);
        if request_bytes.len() < 1_400 {
            wire.send(phone.at, PBX, &request_bytes);
        } else {
            wire.send_in_fragments(phone.at, PBX, &request_bytes);
        }
        let is_accepted = credentials.is_some() && password == PASSWORD;
        let response = if is_accepted {
            answer(&request_bytes, 200)
        } else {
            challenged(&sip::parse(&request_bytes).unwrap(), &nonce, "")
        };
        wire.send(PBX, phone.at, &response);
    }
}

fn guesses_behind_headers(wire: &mut Wire) {
    let short: Vec<(String, String)> = (0..100)
        .map(|number| ("X".to_owned(), number.to_string()))
        .collect();
    let long = [("Subject".to_owned(), "quarterly figures ".repeat(700))];
    for number in 0..40 {
        let password = format!("winter{number}");
        register_behind(wire, &phone(MANY_HEADERS, 5060, "101"), &short, &password);
        register_behind(wire, &phone(LONG_HEADER, 5060, "102"), &long, &password);
        rest(wire, 3);
    }
}

fn talkative_proxies(wire: &mut Wire) {
    let headers: Vec<(String, String)> = (0..80)
        .map(|hop| {
            (
                "X-Proxy-Trace".to_owned(),
                format!("hop={hop}; {}", "seen=yes; ".repeat(10)),
            )
        })
        .collect();
    let phones = office(HOSTED, 20_000, 100, 40);
    for _round in 0..5 {
        for phone in &phones {
            register_behind(wire, phone, &headers, PASSWORD);
        }
        rest(wire, 25);
    }
}

fn invented_credentials(wire: &mut Wire) {
    let from = sip_at(ASKER);
    for _minute in 0..60 {
        for _guess in 0..7 {
            guess(wire, ASKER, "103");
            rest(wire, 2);
        }
        let nonce = format!("last-{}", wire.fresh_number());
        let asker = phone(ASKER, 5060, "103");
        let plain = wire.register(&asker, None);
        ask(
            wire,
            (from, PBX),
            &plain,
            &challenged(&sip::parse(&plain).unwrap(), &nonce, ""),
        );
        let made_up = wire.authorize(&asker, "x", &nonce);
        let number = wire.fresh_number();
        let options = Request::new("OPTIONS", "sip:pbx.example.net")
            .header("Via", format!("SIP/2.0/UDP {from};branch=z9hG4bK-{number}"))
            .header("From", format!("<sip:103@pbx.example.net>;tag=t{number}"))
            .header("To", "<sip:103@pbx.example.net>")
            .header("Call-ID", format!("{number}@{}", from.ip()))
            .header("CSeq", "1 OPTIONS")
            .header("Authorization", made_up)
            .build();
        ask(wire, (from, PBX), &options, &answer(&options, 200));
        rest(wire, 46);
    }
}

fn sixty_names(wire: &mut Wire) {
    let first = ["anna", "jan", "piotr", "maria", "ewa", "adam"];
    let last = [
        "nowak", "lis", "zajac", "wrona", "sikora", "dudek", "bocian", "kania", "sowa", "jelen",
    ];
    for iteration in 0..480 {
        let name = format!("{}.{}", first[iteration % 6], last[iteration / 6 % 10]);
        let port = 30_000 + u16::try_from(iteration % 60).unwrap();
        register_at(
            wire,
            &phone(READER, port, &name),
            PBX,
            &format!("Summer{iteration}"),
        );
        rest(wire, 15);
    }
}

fn five_systems(wire: &mut Wire) {
    for iteration in 0..600_u64 {
        let system = SYSTEMS[usize::try_from(iteration % 5).unwrap()];
        let account = phone(TRAVELLER, 5060, &(100 + iteration).to_string());
        register_at(
            wire,
            &account,
            sip_at(system),
            &format!("secret{iteration}"),
        );
        rest(wire, 12);
    }
}
