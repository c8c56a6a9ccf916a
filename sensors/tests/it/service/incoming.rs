//! Whether a system takes the calls of its carriers, and which refused calls are recorded.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use log_format::outcomes::Outcome::{self, Fails, Unknown, Works};
use sensors::Policy;

use super::host::{CARRIER, CREDENTIALS, Host, SYSTEM, office};
use crate::wire::PBX;

const OWN_NUMBER: &str = "+49305550100";
const UNKNOWN_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(100, 64, 0, 1), 5060);

fn call(host: &mut Host, source: SocketAddrV4, caller: u32, callee: &str, status: u16) {
    let from = format!("<sip:+4940777{caller:04}@carrier>;tag=t");
    let sent = host.send_request(
        (source, PBX),
        "INVITE",
        &[("From", &from), ("To", &format!("<sip:{callee}@pbx>"))],
    );
    host.answer(&sent, status, &[]);
    host.summary_after(1);
}

/// A host whose system is registered at its carrier, and has taken a call to its number.
fn host_with_working_trunk() -> Host {
    let mut host = Host::with_two_sensors();
    host.register_trunk(&[200]);
    call(&mut host, CARRIER, 0, OWN_NUMBER, 200);
    host
}

fn calls_outcome(host: &mut Host) -> Outcome<u16> {
    host.outcomes_after(5).calls
}

#[test]
fn refusals_of_a_carrier_fail_until_a_call_is_taken_while_busy_and_unanswered_calls_do_not() {
    let refusals = [400, 401, 403, 404, 407, 415, 484, 488, 503, 604, 606]
        .map(|status| (status, Fails(status)));
    let others = [302, 422, 480, 486, 487, 600, 603].map(|status| (status, Works));
    for (status, expected) in refusals.into_iter().chain(others) {
        let mut host = host_with_working_trunk();
        for caller in 1..5 {
            call(&mut host, CARRIER, caller, OWN_NUMBER, status);
        }
        assert_eq!(calls_outcome(&mut host), Works, "four calls get {status}");
        call(&mut host, CARRIER, 5, OWN_NUMBER, status);
        assert_eq!(
            calls_outcome(&mut host),
            expected,
            "five calls get {status}"
        );
        call(&mut host, CARRIER, 6, OWN_NUMBER, 180);
        assert_eq!(calls_outcome(&mut host), Works);
    }
}

#[test]
fn a_misdialled_number_is_no_failure_while_a_new_format_of_the_own_ones_is() {
    type Dial = fn(u32) -> (u32, String);
    let rows: [(Dial, _); 4] = [
        (|number| (number, "+49305550199".to_owned()), Works),
        (|number| (1, format!("+493055502{number:02}")), Works),
        (|number| (number, "0305550100".to_owned()), Fails(404)),
        (
            |number| (number, format!("03055502{number:02}")),
            Fails(404),
        ),
    ];
    for (dial, expected) in rows {
        let mut host = host_with_working_trunk();
        for (caller, callee) in (1..20).map(dial) {
            call(&mut host, CARRIER, caller, &callee, 404);
        }
        assert_eq!(calls_outcome(&mut host), expected, "{:?}", dial(2));
    }
}

#[test]
fn a_new_trunk_whose_only_number_is_not_found_fails_unless_its_phones_are_away() {
    for (seconds, expected) in [(3_600, Fails(404)), (60, Unknown)] {
        let mut host = Host::new();
        host.register_trunk(&[200]);
        host.register_phones(&office::<1>(1), seconds);
        host.summary_after(120);
        for caller in 1..9 {
            call(&mut host, CARRIER, caller, OWN_NUMBER, 404);
        }
        assert_eq!(calls_outcome(&mut host), expected);
    }
}

#[test]
fn a_challenge_is_a_refusal_unless_the_call_comes_again_with_credentials() {
    for (last, expected) in [
        (None, Fails(401)),
        (Some(401), Fails(401)),
        (Some(100), Works),
        (Some(480), Works),
    ] {
        let mut host = host_with_working_trunk();
        for number in 0..6 {
            let id = number.to_string();
            let first = host.invite((CARRIER, PBX), &id);
            host.answer(&first, 401, &[]);
            if let Some(status) = last {
                let again = host.send_request(
                    (CARRIER, PBX),
                    "INVITE",
                    &[("Call-ID", &id), ("CSeq", "2 INVITE"), CREDENTIALS],
                );
                host.answer(&again, status, &[]);
            }
        }
        assert_eq!(calls_outcome(&mut host), expected, "{last:?}");
    }
}

#[test]
fn an_address_is_a_carrier_once_it_is_on_the_allowlist() {
    let listed = vec![IpAddr::V4(*UNKNOWN_ADDRESS.ip()).into()];
    for (allowlist, expected) in [(Vec::new(), Works), (listed, Fails(401))] {
        let mut host = host_with_working_trunk();
        host.wire.engine.set_policy(Policy {
            followed: vec![SYSTEM[0].into()],
            allowlist,
            ..Policy::default()
        });
        for caller in 1..9 {
            call(&mut host, UNKNOWN_ADDRESS, caller, OWN_NUMBER, 401);
        }
        assert_eq!(calls_outcome(&mut host), expected);
    }
}

#[test]
fn refused_calls_from_an_unknown_address_are_recorded_and_excused_if_they_are_to_an_own_number() {
    for (callee, is_own) in [
        (OWN_NUMBER, true),
        ("0049305550100", true),
        ("+442079460000", false),
    ] {
        let mut host = host_with_working_trunk();
        host.wire.engine.drain_signals(0);
        for caller in 1..9 {
            call(&mut host, UNKNOWN_ADDRESS, caller, callee, 401);
        }
        let recorded = host
            .wire
            .engine
            .drain_signals(0)
            .map_or(0, |all| all.signals.len());
        assert_eq!(recorded, if is_own { 16 } else { 0 }, "{callee}");
        assert_eq!(
            host.wire.verdicts.is_empty(),
            is_own,
            "{callee}: {:?}",
            host.wire.verdicts
        );
    }
}

#[test]
fn the_share_of_failed_calls_moves_with_its_server() {
    let mut host = host_with_working_trunk();
    for status in [503, 486, 486, 486] {
        let sent = host.invite((CARRIER, PBX), &format!("{status}-{}", host.messages));
        host.answer(&sent, 180, &[]);
        host.answer(&sent, status, &[]);
    }
    assert_eq!(host.move_to_new_host(10).summary().failed_percent, Some(25));
}
