//! Honest users and equipment whose traffic looks like an attack.

use std::net::SocketAddrV4;
use std::time::Duration;

use log_format::event::{AttackKind, NoteKind, Rule, Sanction, Scope};
use sip::builder::{Request, Response};

use crate::catalogue::{
    acknowledge, initial_request, refused_call, request, send_hep_report, verdict_summaries, wire,
};
use crate::wire::{PASSWORD, PBX, Phone, Registrar, Wire, challenged, phone};

pub(crate) const TRUNK: SocketAddrV4 =
    SocketAddrV4::new(std::net::Ipv4Addr::new(192, 0, 2, 60), 5060);

/// An answered and acknowledged call.
pub(crate) fn answered_call(wire: &mut Wire, from: SocketAddrV4, user: &str) {
    let number = wire.fresh_number();
    let invite = initial_request("INVITE", from, (PBX, user), number);
    wire.send(from, PBX, &invite);
    let answer = Response::to(&sip::parse(&invite).unwrap(), 200, "OK").build();
    wire.send(PBX, from, &answer);
    acknowledge(wire, from, user, number, &answer);
}

/// A call with credentials. It fails, and the response comes twice.
fn failed_call_with_credentials(wire: &mut Wire, caller: &Phone, user: &str, status: u16) {
    let number = wire.fresh_number();
    let invite = initial_request("INVITE", caller.at, (PBX, user), number);
    wire.send(caller.at, PBX, &invite);
    let nonce = format!("n{number}");
    let challenge = Response::to(
        &sip::parse(&invite).unwrap(),
        407,
        "Proxy Authentication Required",
    )
    .header(
        "Proxy-Authenticate",
        format!("Digest realm=\"pbx.example.net\", nonce=\"{nonce}\""),
    )
    .build();
    wire.send(PBX, caller.at, &challenge);
    acknowledge(wire, caller.at, user, number, &challenge);
    let number = wire.fresh_number();
    let signed = request("INVITE", caller.at, (PBX, user), number)
        .header("To", format!("<sip:{user}@{}>", PBX.ip()))
        .header(
            "Proxy-Authorization",
            wire.authorize(caller, PASSWORD, &nonce),
        )
        .build();
    wire.send(caller.at, PBX, &signed);
    let answer = Response::to(&sip::parse(&signed).unwrap(), status, "No").build();
    for _ in 0..2 {
        wire.send(PBX, caller.at, &answer);
        acknowledge(wire, caller.at, user, number, &answer);
        wire.wait(Duration::from_millis(500));
    }
}

/// A packet of friendly-scanner, forged in the name of an address.
fn forged_scanner_packet(from: SocketAddrV4) -> Vec<u8> {
    request("OPTIONS", from, (PBX, "100"), 9_999)
        .header("To", "<sip:100@1.1.1.1>")
        .header("User-Agent", "friendly-scanner")
        .build()
}

#[test]
fn a_carrier_whose_border_controller_pings_many_systems_is_no_sweep() {
    let mut wire = wire();
    for host in 10..30 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let ping = initial_request("OPTIONS", TRUNK, (victim, "ping"), u64::from(host));
        wire.send(TRUNK, victim, &ping);
        wire.send(
            victim,
            TRUNK,
            &Response::to(&sip::parse(&ping).unwrap(), 200, "OK").build(),
        );
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn forged_packets_do_not_harm_a_trunk_with_answered_calls() {
    for (calls, is_known) in [(0, false), (1, true), (3, true)] {
        let mut wire = wire();
        for call in 0..calls {
            answered_call(&mut wire, TRUNK, &format!("+4930123450{call}"));
            wire.wait(Duration::from_secs(60));
        }
        wire.send(TRUNK, PBX, &forged_scanner_packet(TRUNK));
        let kinds: Vec<NoteKind> = wire.notes.iter().map(|note| note.observed.kind).collect();
        assert_eq!(
            wire.verdicts.is_empty(),
            is_known,
            "{calls} calls: {:?}",
            wire.verdicts
        );
        assert_eq!(
            kinds.contains(&NoteKind::SpoofSuspected),
            is_known,
            "{calls} calls"
        );
    }
}

#[test]
fn answered_calls_do_not_protect_a_charged_source() {
    let mut wire = wire();
    wire.send(TRUNK, PBX, &forged_scanner_packet(TRUNK));
    assert_eq!(wire.verdicts.len(), 1);
    for call in 0..5 {
        answered_call(&mut wire, TRUNK, &format!("10{call}"));
    }
    wire.wait(Duration::from_secs(600));
    wire.send(TRUNK, PBX, &forged_scanner_packet(TRUNK));
    assert_eq!(
        wire.verdicts.len(),
        2,
        "the calls must not have made it a trunk"
    );
}

#[test]
fn a_busy_trunk_known_by_its_answered_calls_is_not_shaped() {
    let mut wire = wire();
    for call in 0..1_000 {
        answered_call(&mut wire, TRUNK, &format!("+4930123{call:05}"));
        wire.wait(Duration::from_millis(50));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn wrong_numbers_of_a_known_trunk_are_no_fraud() {
    let mut wire = wire();
    for call in 0..3 {
        answered_call(&mut wire, TRUNK, &format!("+4930123450{call}"));
    }
    wire.wait(Duration::from_secs(300));
    for call in 0..6 {
        refused_call(&mut wire, TRUNK, &format!("+4930987650{call}"), 404);
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn an_office_is_not_blamed_when_its_registrar_loses_its_nonces() {
    let mut wire = wire();
    let phones: Vec<Phone> = (0..30_u16)
        .map(|number| {
            phone(
                [203, 0, 113, 7],
                20_000 + number,
                &format!("{}", 200 + number),
            )
        })
        .collect();
    for phone in &phones {
        wire.try_to_register(phone, PASSWORD, Registrar::Checks);
    }
    let nonces: Vec<String> = phones
        .iter()
        .map(|phone| format!("old-{}", phone.user))
        .collect();
    for (phone, nonce) in phones.iter().zip(&nonces) {
        let plain = wire.register(phone, None);
        wire.exchange(phone.at, &plain, |request| challenged(request, nonce, ""));
    }
    wire.wait(Duration::from_secs(60));
    // The registrar restarted: all phones are challenged again before the first one answers.
    for (phone, nonce) in phones.iter().zip(&nonces) {
        let authorization = wire.authorize(phone, PASSWORD, nonce);
        let signed = wire.register(phone, Some(&authorization));
        wire.exchange(phone.at, &signed, |request| challenged(request, "new", ""));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a_truncated_capture_blames_no_source_for_missing_headers() {
    for snap_length in [96, 200, 300, 400, 500] {
        let mut wire = wire();
        wire.snap_length = snap_length;
        for iteration in 0..3 {
            for number in 0..30_u16 {
                let phone = phone(
                    [203, 0, 113, 7],
                    20_000 + number,
                    &format!("{}", 200 + number),
                );
                wire.try_to_register(&phone, PASSWORD, Registrar::Checks);
                failed_call_with_credentials(
                    &mut wire,
                    &phone,
                    &format!("00442079460{number:03}"),
                    404,
                );
            }
            wire.idle(Duration::from_secs(20 + iteration));
        }
        assert_eq!(wire.verdicts, [], "{snap_length}");
    }
}

#[test]
fn calls_with_the_nonce_of_the_last_call_are_no_guesses() {
    let mut wire = wire();
    let caller = phone([203, 0, 113, 9], 5060, "200");
    let mut last_nonce = "n0".to_owned();
    let plain = wire.register(&caller, None);
    wire.exchange(caller.at, &plain, |request| {
        challenged(request, &last_nonce, "")
    });
    for call in 1..30_u64 {
        let next_nonce = format!("n{call}");
        for (nonce, count, status) in [(&last_nonce, 2, 407), (&next_nonce, 1, 486)] {
            let authorization = wire.authorize(&caller, PASSWORD, nonce);
            let invite = request("INVITE", caller.at, (PBX, "300"), wire.fresh_number())
                .header("To", format!("<sip:300@{}>", PBX.ip()))
                .header(
                    "Proxy-Authorization",
                    authorization.replace("nc=00000001", &format!("nc={count:08}")),
                )
                .build();
            let value = format!("Digest realm=\"pbx.example.net\", nonce=\"{next_nonce}\"");
            wire.exchange(caller.at, &invite, |request| {
                Response::to(request, status, "No")
                    .header("Proxy-Authenticate", &value)
                    .build()
            });
        }
        last_nonce = next_nonce;
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn many_wrong_numbers_of_a_known_trunk_enumerate_nothing() {
    let mut wire = wire();
    for call in 0..3 {
        answered_call(&mut wire, TRUNK, &format!("555{call}"));
    }
    for call in 0..20 {
        refused_call(&mut wire, TRUNK, &format!("777{call}"), 404);
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn foreign_calls_with_credentials_may_fail() {
    for status in [403, 404, 484, 486, 503] {
        let mut wire = wire();
        let caller = phone([203, 0, 113, 9], 5060, "200");
        // Some servers refuse a wrong password with 403, too.
        if status == 403 {
            wire.try_to_register(&caller, PASSWORD, Registrar::Checks);
        }
        for call in 0..20 {
            failed_call_with_credentials(
                &mut wire,
                &caller,
                &format!("00442079460{call:03}"),
                status,
            );
        }
        assert_eq!(wire.verdicts, [], "{status}");
    }
}

#[test]
fn busy_foreign_numbers_count_as_reached() {
    for status in [480, 486, 603] {
        let mut wire = wire();
        for call in 0..20 {
            refused_call(&mut wire, TRUNK, &format!("+49301234500{call}"), status);
        }
        assert_eq!(wire.verdicts, [], "{status}");
    }
}

#[test]
fn a_system_that_checks_its_phones_is_no_scanner() {
    let mut wire = wire();
    for method in ["OPTIONS", "INVITE"] {
        for number in 1..=20_u8 {
            let phone = SocketAddrV4::new([192, 168, 1, number].into(), 5060);
            let probe = initial_request(
                method,
                PBX,
                (phone, &format!("{}", 100 + u16::from(number))),
                wire.fresh_number(),
            );
            wire.send(PBX, phone, &probe);
            let status = if number % 2 == 0 { 404 } else { 486 };
            wire.send(
                phone,
                PBX,
                &Response::to(&sip::parse(&probe).unwrap(), status, "No").build(),
            );
        }
        wire.idle(Duration::from_secs(5));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn where_only_requests_are_seen_an_office_may_renew_each_half_minute_with_an_old_nonce_first() {
    let mut wire = wire();
    for iteration in 0..20 {
        for number in 0..40_u16 {
            let phone = phone([203, 0, 113, 7], 20_000 + number, &number.to_string());
            for nonce in [iteration, iteration + 1] {
                let authorization = wire.authorize(&phone, PASSWORD, &format!("{nonce}-{number}"));
                let signed = wire.register(&phone, Some(&authorization));
                wire.send(phone.at, PBX, &signed);
            }
        }
        wire.wait(Duration::from_secs(28));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn acks_of_calls_that_kamailio_refuses_are_no_flood() {
    let mut wire = wire();
    for call in 0..150_u64 {
        let user = format!("{}", 100 + call % 5);
        let invite = initial_request("INVITE", TRUNK, (PBX, &user), call);
        // A tag like Kamailio's, which is predictable and proves nothing.
        let tag = format!("028c63d1fdf1b1daa5c0338e3910468e.{call:08x}");
        let answer =
            String::from_utf8(Response::to(&sip::parse(&invite).unwrap(), 486, "Busy").build());
        let system_tag = sip::parse(answer.as_ref().unwrap().as_bytes())
            .unwrap()
            .to()
            .unwrap()
            .tag()
            .unwrap()
            .to_vec();
        let answer = answer
            .clone()
            .unwrap()
            .replace(std::str::from_utf8(&system_tag).unwrap(), &tag);
        wire.send(TRUNK, PBX, &invite);
        wire.send(PBX, TRUNK, answer.as_bytes());
        let ack = request("ACK", TRUNK, (PBX, &user), call)
            .header("To", format!("<sip:{user}@{}>;tag={tag}", PBX.ip()))
            .build();
        wire.send(TRUNK, PBX, &ack);
        wire.wait(Duration::from_millis(250));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn phones_that_watch_removed_extensions_enumerate_nothing() {
    let mut wire = wire();
    let phone = phone([203, 0, 113, 9], 5060, "100");
    wire.try_to_register(
        &phone,
        crate::wire::PASSWORD,
        crate::wire::Registrar::Checks,
    );
    for user in 200..230 {
        let watch = Request::new("SUBSCRIBE", &format!("sip:{user}@{}", PBX.ip()))
            .header(
                "Via",
                format!("SIP/2.0/UDP {};branch=z9hG4bK-w{user}", phone.at),
            )
            .header("From", "<sip:100@pbx.example.net>;tag=t")
            .header("To", format!("<sip:{user}@pbx.example.net>"))
            .header("Call-ID", format!("w{user}"))
            .header("CSeq", "1 SUBSCRIBE")
            .build();
        wire.exchange(phone.at, &watch, |request| {
            Response::to(request, 404, "Not Found").build()
        });
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a_stale_phone_with_new_connections_is_noted_and_only_soft_blocked() {
    let mut wire = wire();
    for number in 0..120_u16 {
        let stale = phone([203, 0, 113, 9], 40_000 + number, "1001");
        let nonce = format!("n{number}");
        let authorization = wire.authorize(&stale, "old", &nonce);
        let plain = wire.register(&stale, None);
        let signed = wire.register(&stale, Some(&authorization));
        for request in [plain, signed] {
            let answer = challenged(&sip::parse(&request).unwrap(), &nonce, "");
            send_hep_report(&mut wire, stale.at, true, &request);
            send_hep_report(&mut wire, stale.at, false, &answer);
        }
        wire.wait(Duration::from_secs(30));
    }
    let kinds: Vec<NoteKind> = wire.notes.iter().map(|note| note.observed.kind).collect();
    assert_eq!(kinds, [NoteKind::StaleCredential]);
    assert!(!wire.verdicts.is_empty(), "this many are too many anyway");
    for verdict in &wire.verdicts {
        let observed = &verdict.observed;
        assert_eq!(
            (
                observed.rule,
                observed.attack,
                observed.sanction,
                observed.scope
            ),
            (
                Rule::SlowGuessing,
                AttackKind::Register,
                Sanction::SoftBlock,
                Scope::Address
            ),
            "{:?}",
            verdict_summaries(&wire)
        );
    }
}
