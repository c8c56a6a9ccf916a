//! Messages over TLS that only the telephone system can read, with faulty reports.

use sip::builder::Request;

use super::talk::{Way, answer, office, proxy_challenge, rest, sip_at};
use super::{Address, Attack, DEFAULT_SITUATION, SYSTEM, Situation};
use crate::wire::{PASSWORD, Phone, Wire, challenged, phone};

const WORKER: Address = [203, 0, 113, 110];
const CALL_CENTRE: Address = [203, 0, 113, 112];
const GUESSER: Address = [203, 0, 113, 166];

pub(super) const SITUATIONS: [Situation; 2] = [
    Situation {
        name: "last-minute-is-reported-again",
        about: "A worker at home mistypes his password six times within a minute. The reporter \
                loses its connection and sends that minute again with the original timestamps.",
        honest: &[WORKER],
        play: minute_is_reported_again,
        ..DEFAULT_SITUATION
    },
    Situation {
        name: "reports-in-pieces-of-a-kilobyte",
        about: "The reporter has room for 1,024 bytes. A call centre's calls are longer and arrive \
                in two pieces, cut within the headers. An attacker guesses passwords with short \
                messages.",
        honest: &[CALL_CENTRE],
        attacks: &[Attack::By(GUESSER)],
        play: reports_in_pieces,
        ..DEFAULT_SITUATION
    },
];

/// The messages of a registration over TLS, alternating between phone and server.
fn registration(wire: &mut Wire, phone: &Phone, password: &str) -> [Vec<u8>; 4] {
    let nonce = format!("tls-{}", wire.fresh_number());
    let plain = wire.register(phone, None);
    let challenge = challenged(&sip::parse(&plain).unwrap(), &nonce, "");
    let signed = wire.register(phone, Some(&wire.authorize(phone, password, &nonce)));
    let last = answer(&signed, if password == PASSWORD { 200 } else { 403 });
    [plain, challenge, signed, last]
}

fn directions(phone: &Phone) -> [Way; 2] {
    let server = std::net::SocketAddrV4::new(*sip_at(SYSTEM).ip(), 5061);
    [(phone.at, server), (server, phone.at)]
}

fn minute_is_reported_again(wire: &mut Wire) {
    let worker = phone(WORKER, 51_000, "240");
    let mut minute = Vec::new();
    for password in ["tulip", "Tulip", "tulip1", "Tulip1", "tulip!", "Tulip!"] {
        for (message, ends) in registration(wire, &worker, password)
            .into_iter()
            .zip(directions(&worker).iter().cycle())
        {
            wire.report_tls(Some(wire.now), *ends, &message);
            minute.push((wire.now, *ends, message));
        }
        rest(wire, 8);
    }
    for (at, ends, message) in minute {
        wire.report_tls(Some(at), ends, &message);
    }
    rest(wire, 600);
    for (message, ends) in registration(wire, &worker, PASSWORD)
        .iter()
        .zip(directions(&worker).into_iter().cycle())
    {
        wire.report_tls(Some(wire.now), ends, message);
    }
}

/// An INVITE whose important headers come after the first kilobyte.
fn long_invite(wire: &mut Wire, caller: &Phone, authorization: Option<&str>) -> Vec<u8> {
    let number = wire.fresh_number();
    let mut request = Request::new("INVITE", "sip:4822555010@pbx.example.net")
        .header(
            "Via",
            format!("SIP/2.0/TLS {};branch=z9hG4bK-{number};rport", caller.at),
        )
        .header(
            "Allow",
            "INVITE, ACK, BYE, CANCEL, OPTIONS, INFO, REFER, NOTIFY, SUBSCRIBE, UPDATE, PRACK",
        )
        .header(
            "History-Info",
            ["<sip:campaign@pbx.example.net>;index=1"; 20].join(", "),
        )
        .header(
            "From",
            format!("<sip:{}@pbx.example.net>;tag=t{number}", caller.user),
        )
        .header("To", "<sip:4822555010@pbx.example.net>")
        .header("Call-ID", format!("{number}@{}", caller.at.ip()))
        .header("CSeq", format!("{number} INVITE"));
    if let Some(authorization) = authorization {
        request = request.header("Proxy-Authorization", authorization);
    }
    request.build()
}

fn reports_in_pieces(wire: &mut Wire) {
    let callers = office(CALL_CENTRE, 42_000, 700, 25);
    for _call in 0..4 {
        for caller in &callers {
            let [there, back] = directions(caller);
            let plain = long_invite(wire, caller, None);
            let nonce = format!("call-{}", wire.fresh_number());
            let challenge = proxy_challenge(&plain, &nonce);
            let signed = long_invite(
                wire,
                caller,
                Some(&wire.authorize(caller, PASSWORD, &nonce)),
            );
            let last = answer(&signed, 200);
            for (ends, message) in [
                (there, plain),
                (back, challenge),
                (there, signed),
                (back, last),
            ] {
                for piece in message.chunks(1_024) {
                    wire.report_tls(Some(wire.now), ends, piece);
                }
            }
        }
        rest(wire, 20);
    }
    let guesser = phone(GUESSER, 52_000, "701");
    for guess in 0..15 {
        let messages = registration(wire, &guesser, &format!("summer{guess}"));
        for (message, ends) in messages
            .iter()
            .zip(directions(&guesser).into_iter().cycle())
        {
            wire.report_tls(Some(wire.now), ends, message);
        }
        rest(wire, 2);
    }
}
