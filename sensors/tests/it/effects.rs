//! A system that answers a blocked source is noticed, and one whose blocks work is not.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use sensors::{BlockChange, Coverage, Policy, Reach};
use sip::builder::{Request, Response};

use crate::connections::{ACK, SYN, tcp_packet};
use crate::wire::{PBX, Wire};

const GUESSER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, 66), 40_000);
const SOURCE: IpAddr = IpAddr::V4(*GUESSER.ip());
const SYSTEM: IpAddr = IpAddr::V4(*PBX.ip());
const HOUR: Duration = Duration::from_secs(3_600);

/// A new request of the guesser, and the system's challenge.
fn request_and_challenge(wire: &mut Wire, method: &str) -> [Vec<u8>; 2] {
    let number = wire.fresh_number();
    let request = Request::new(method, "sip:pbx")
        .header(
            "Via",
            format!("SIP/2.0/UDP {GUESSER};branch=z9hG4bK{number}"),
        )
        .header("From", "<sip:100@pbx>;tag=t")
        .header("To", "<sip:100@pbx>")
        .header("Call-ID", number.to_string())
        .header("CSeq", format!("1 {method}"))
        .build();
    let response = Response::to(&sip::parse(&request).unwrap(), 401, "Unauthorized").build();
    [request, response]
}

/// Only the responses are seen, as where the fast path drops the copies of the requests.
fn send_responses_only(wire: &mut Wire, count: usize) {
    for _ in 0..count {
        let [_, response] = request_and_challenge(wire, "REGISTER");
        wire.wait(Duration::from_millis(5));
        wire.send(PBX, GUESSER, &response);
    }
}

fn block(wire: &mut Wire, reach: Reach) {
    wire.engine
        .apply_block_changes(&[BlockChange::Began(SOURCE, reach, HOUR)], wire.now);
}

fn is_unprotected(wire: &mut Wire) -> bool {
    wire.idle(Duration::from_secs(4));
    wire.engine
        .drain_coverage()
        .iter()
        .any(|coverage_hint| matches!(coverage_hint, Coverage::AnswersBlocked(_)))
}

#[test]
fn answers_prove_the_failure_of_a_block_that_covers_their_receiver() {
    let elsewhere = IpAddr::from([198, 51, 100, 11]);
    for (reach, is_covered) in [
        (Reach::Signalling, true),
        (Reach::Denied, true),
        (Reach::Sip, true),
        (Reach::Port(GUESSER.port()), true),
        (Reach::Port(5_060), false),
        (Reach::PortAtSystem(GUESSER.port(), SYSTEM), true),
        (Reach::PortAtSystem(5_060, SYSTEM), false),
        (Reach::PortAtSystem(GUESSER.port(), elsewhere), false),
        (Reach::AroundPhones(SYSTEM), true),
        (Reach::AroundPhones(elsewhere), false),
    ] {
        let mut wire = Wire::new(Policy::default());
        block(&mut wire, reach);
        send_responses_only(&mut wire, 10);
        assert_eq!(is_unprotected(&mut wire), is_covered, "{reach:?}");
        assert_eq!(
            wire.engine.take_pause_of_fast_path(),
            is_covered.then_some(HOUR),
            "{reach:?}"
        );
    }
}

#[test]
fn answers_over_tcp_count_although_the_other_direction_is_hidden() {
    let mut wire = Wire::new(Policy::default());
    block(&mut wire, Reach::Signalling);
    let ends = (
        (PBX.ip().octets(), PBX.port()),
        (GUESSER.ip().octets(), GUESSER.port()),
    );
    wire.frame(&tcp_packet(ends, (900, 101), SYN | ACK, b""));
    let mut sequence = 901;
    for number in 1..10 {
        let [_, response] = request_and_challenge(&mut wire, "REGISTER");
        wire.frame(&tcp_packet(
            ends,
            (sequence, 101 + 300 * number),
            ACK,
            &response,
        ));
        sequence += u32::try_from(response.len()).unwrap();
    }
    assert!(is_unprotected(&mut wire));
}

#[test]
fn a_spared_phone_is_answered_until_it_is_no_longer_spared() {
    let mut wire = Wire::new(Policy::default());
    let changes = [
        BlockChange::Began(SOURCE, Reach::AroundPhones(SYSTEM), HOUR),
        BlockChange::Spared(GUESSER.into(), SYSTEM),
    ];
    wire.engine.replace_blocks(&changes, wire.now);
    send_responses_only(&mut wire, 100);
    assert!(!is_unprotected(&mut wire));
    wire.engine.replace_blocks(&changes[..1], wire.now);
    send_responses_only(&mut wire, 10);
    assert!(is_unprotected(&mut wire));
}

#[test]
fn late_and_repeated_responses_to_earlier_requests_prove_nothing() {
    for method in ["REGISTER", "INVITE"] {
        let mut wire = Wire::new(Policy::default());
        let exchanges = Vec::from_iter((0..200).map(|_| request_and_challenge(&mut wire, method)));
        for [request, _] in exchanges.iter() {
            wire.send(GUESSER, PBX, request);
        }
        wire.idle(Duration::from_millis(1));
        block(&mut wire, Reach::Signalling);
        for _ in 0..8 {
            for [_, response] in exchanges.iter() {
                wire.send(PBX, GUESSER, response);
            }
            for [request, _] in exchanges.iter() {
                wire.send(GUESSER, PBX, request);
            }
            assert!(!is_unprotected(&mut wire), "{method}");
        }
        // A convergence does not make the block new, so two answers are enough by now.
        wire.idle(Duration::from_secs(30));
        wire.engine.replace_blocks(
            &[BlockChange::Began(SOURCE, Reach::Signalling, HOUR)],
            wire.now,
        );
        send_responses_only(&mut wire, 2);
        assert!(is_unprotected(&mut wire), "{method}");
    }
}

#[test]
fn a_release_or_an_allowance_of_which_the_sensor_learns_late_voids_the_proof() {
    let changes: [fn(&mut Wire); 3] = [
        |wire| {
            wire.engine
                .apply_block_changes(&[BlockChange::Ended(SOURCE, Reach::Sip)], wire.now)
        },
        |wire| wire.engine.replace_blocks(&[], wire.now),
        |wire| {
            wire.engine.set_policy(Policy {
                allowlist: vec![SOURCE.into()],
                ..Policy::default()
            })
        },
    ];
    for change in changes {
        let mut wire = Wire::new(Policy::default());
        block(&mut wire, Reach::Sip);
        send_responses_only(&mut wire, 10);
        wire.idle(Duration::from_secs(1));
        change(&mut wire);
        send_responses_only(&mut wire, 10);
        assert!(!is_unprotected(&mut wire));
        assert!(wire.engine.take_pause_of_fast_path() < Some(HOUR));
    }
}

#[test]
fn reports_are_proof_once_the_system_has_had_time_to_read_what_had_arrived() {
    let mut wire = Wire::new(Policy::default());
    let tls = SocketAddrV4::new(*PBX.ip(), 5_061);
    let guess = |wire: &mut Wire| {
        for _ in 0..50 {
            let [request, response] = request_and_challenge(wire, "REGISTER");
            wire.report_tls(None, (GUESSER, tls), &request);
            wire.report_tls(None, (tls, GUESSER), &response);
        }
        is_unprotected(wire)
    };
    block(&mut wire, Reach::Sip);
    block(&mut wire, Reach::AroundPhones(SYSTEM));
    assert!(!guess(&mut wire));
    assert!(guess(&mut wire));
    wire.engine.apply_block_changes(
        &[BlockChange::Ended(SOURCE, Reach::AroundPhones(SYSTEM))],
        wire.now,
    );
    assert!(
        !guess(&mut wire),
        "a soft block leaves the port of TLS open"
    );
}

#[test]
fn the_sensor_reads_a_blocked_source_that_reaches_a_system() {
    let mut wire = Wire::new(Policy::default());
    let is_read = |wire: &mut Wire| {
        let before = wire.engine.statistics().sip_messages;
        let [request, _] = request_and_challenge(wire, "INVITE");
        wire.send(GUESSER, PBX, &request);
        before < wire.engine.statistics().sip_messages
    };
    wire.engine.set_enforcing(true);
    wire.engine
        .mark_blocked(SOURCE, wire.now, wire.now.after(HOUR));
    block(&mut wire, Reach::Signalling);
    assert!(!is_read(&mut wire));
    send_responses_only(&mut wire, 10);
    assert!(is_read(&mut wire));
}
