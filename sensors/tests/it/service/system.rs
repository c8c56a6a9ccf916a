//! Whether the system itself responds, registers phones and takes calls.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::outcomes::Outcome::{Fails, Unknown, Works};
use log_format::outcomes::{Outcomes, Part};

use super::host::{CARRIER, CREDENTIALS, Device, Host, SYSTEM, office};
use crate::wire::PBX;

const DAY: u64 = 86_400;

fn unknown_source(number: u16) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from(0x6440_0000 + u32::from(number)), 5060)
}

/// These phones send three requests without a response, while something else happens.
pub(super) fn ask_unanswered(
    host: &mut Host,
    phones: &[Device],
    meanwhile: impl Fn(&mut Host),
) -> Outcomes {
    host.summary_after(1);
    for _ in 0..3 {
        meanwhile(host);
        for phone in phones.iter() {
            host.send_register(*phone, 600, &[]);
        }
        host.summary_after(2);
    }
    host.outcomes_after(0)
}

#[test]
fn only_repeated_requests_of_its_own_phones_show_that_a_system_does_not_respond() {
    let mut host = Host::with_two_sensors();
    let [phone] = office(1);
    host.register_phones(&[phone], 600);
    let others = [
        Device { user: 7, ..phone },
        Device {
            at: unknown_source(1),
            ..phone
        },
    ];
    assert_eq!(ask_unanswered(&mut host, &others, |_| {}).responses, Works);
    host.send_register(phone, 600, &[]);
    assert_eq!(host.outcomes_after(120).responses, Works);
    let asks_itself = |host: &mut Host| drop(host.send_from_system(phone.at, "OPTIONS", 100, &[]));
    assert_eq!(
        ask_unanswered(&mut host, &[phone], asks_itself).responses,
        Fails(())
    );
    host.dial((unknown_source(1), 1), 1, 401);
    host.tracker.restarted(&SYSTEM, host.wire.now);
    host.restart_palisade(600);
    assert_eq!(host.outcomes_after(2 * DAY).responses, Fails(()));
    host.refuse_registrations(&[phone], 401);
    assert_eq!(host.outcomes_after(0).responses, Works);
}

#[test]
fn an_office_that_the_system_drops_fails_until_that_office_gets_a_response() {
    let mut host = Host::new();
    let [dropped] = office(1);
    let [served] = office(2);
    host.register_phones(&[dropped, served], 600);
    assert_eq!(
        ask_unanswered(&mut host, &[dropped], |_| {}).responses,
        Fails(())
    );
    assert_eq!(
        ask_unanswered(&mut host, &[dropped], |host| host
            .register_phones(&[served], 600))
        .responses,
        Fails(())
    );
    host.register_phones(&[served], 600);
    assert_eq!(host.outcomes_after(300).responses, Fails(()));
    host.register_phones(&[dropped], 600);
    assert_eq!(host.outcomes_after(0).responses, Works);
}

#[test]
fn an_outage_of_all_ends_though_a_laptop_that_had_asked_is_shut() {
    let mut host = Host::new();
    let [desk] = office(1);
    let [laptop] = office(2);
    host.register_phones(&[desk, laptop], 600);
    assert_eq!(
        ask_unanswered(&mut host, &[desk, laptop], |_| {}).responses,
        Fails(())
    );
    host.register_phones(&[desk], 600);
    assert_eq!(host.outcomes_after(0).responses, Works);
}

#[test]
fn a_flood_of_unknown_sources_neither_raises_nor_hides_a_failure() {
    let mut host = Host::new();
    let [phone] = office(1);
    let known = crate::wire::phone(phone.at.ip().octets(), phone.at.port(), "100");
    host.wire.try_to_register(
        &known,
        crate::wire::PASSWORD,
        crate::wire::Registrar::Checks,
    );
    host.register_phones(&[phone], 600);
    let flood = |host: &mut Host| {
        for number in 0..300 {
            host.refuse_registrations(
                &[Device {
                    at: unknown_source(number),
                    ..phone
                }],
                503,
            );
            host.dial((unknown_source(number), number), number.into(), 503);
        }
    };
    flood(&mut host);
    let outcomes = host.outcomes_after(1);
    assert_eq!(
        (outcomes.responses, outcomes.registrations, outcomes.calls),
        (Works, Works, Unknown)
    );
    assert_eq!(
        ask_unanswered(&mut host, &[phone], flood).responses,
        Fails(())
    );
    flood(&mut host);
    host.refuse_registrations(&[phone; 3], 503);
    assert_eq!(host.outcomes_after(0).registrations, Fails(503));
}

#[test]
fn registrations_fail_by_three_faults_or_by_refusals_of_several_phones() {
    let phones = office::<6>(1);
    for (known, refused, status, expected) in [
        (6, &[0, 0][..], 503, Works),
        (6, &[0, 0, 0], 503, Fails(503)),
        (6, &[0, 1, 0, 1], 403, Works),
        (4, &[0, 1, 0], 403, Fails(403)),
        (1, &[0, 0, 0, 0], 403, Works),
        (6, &[0, 1, 2], 603, Fails(603)),
        (6, &[0, 1, 2], 401, Works),
        (6, &[0, 1, 2, 0, 1, 2], 401, Fails(401)),
        (6, &[0, 1, 2], 423, Works),
        (3, &[3, 4, 5], 503, Works),
    ] {
        let mut host = Host::with_two_sensors();
        host.register_phones(&phones[..known], 600);
        host.summary();
        for index in refused.iter() {
            host.refuse_registrations(&[phones[*index]], status);
        }
        assert_eq!(
            host.outcomes_after(0).registrations,
            expected,
            "{refused:?} of {known} get {status}"
        );
    }
}

#[test]
fn a_challenge_is_no_refusal_unless_it_is_for_credentials_with_a_good_nonce() {
    let mut host = Host::new();
    let phones = office::<3>(1);
    host.register_phones(&phones, 600);
    for phone in phones.repeat(3) {
        let plain = host.send_register(phone, 600, &[]);
        let signed = host.send_register(phone, 600, &[CREDENTIALS]);
        host.answer(&plain, 401, &[]);
        host.answer(
            &signed,
            401,
            &[(
                "WWW-Authenticate",
                r#"Digest realm="pbx", nonce="m", stale=true"#,
            )],
        );
    }
    assert_eq!(host.outcomes_after(0).registrations, Works);
}

#[test]
fn phones_that_fail_while_another_succeeds_count_no_more_until_they_succeed() {
    let mut host = Host::new();
    let phones = office::<4>(1);
    host.register_phones(&phones, 600);
    host.refuse_registrations(&phones[1..], 403);
    host.restart_palisade(600);
    assert_eq!(host.outcomes_after(2 * DAY).registrations, Fails(403));
    host.register_phones(&phones, 600);
    host.refuse_registrations(&phones[1..], 403);
    host.register_phones(&phones[..1], 600);
    host.refuse_registrations(&phones[1..].repeat(3), 403);
    assert_eq!(host.outcomes_after(0).registrations, Works);
    host.register_phones(&phones, 600);
    host.refuse_registrations(&phones[1..], 403);
    assert_eq!(host.outcomes_after(0).registrations, Fails(403));
}

#[test]
fn phones_that_lapse_because_the_system_refuses_them_are_no_gone_office() {
    let mut host = Host::new();
    let phones = office::<3>(1);
    let [other] = office(2);
    host.register_phones(&phones, 60);
    host.summary_after(40);
    host.refuse_registrations(&phones, 503);
    assert_eq!(host.outcomes_after(60).offices, Unknown);
    host.register_phones(&[other], 600);
    assert_eq!(host.outcomes_after(60).offices, Works);
}

#[test]
fn calls_fail_by_five_refusals_in_ten_minutes_or_eight_in_a_row() {
    let [phone] = office(1);
    for (callees, gap_seconds, status, expected) in [
        (&[1, 2, 3, 1][..], 1, 503, Unknown),
        (&[1, 2, 3, 1, 1], 1, 503, Fails(503)),
        (&[1, 2, 3, 1, 1], 200, 503, Unknown),
        (&[1, 2, 1, 2, 1, 2, 1], 1, 408, Unknown),
        (&[1, 2, 1, 2, 1, 2, 1, 2], 200, 408, Fails(408)),
        (&[1; 20], 1, 503, Unknown),
        (&[1, 2, 3, 4, 5], 1, 403, Unknown),
        (&[1, 2, 3, 4, 5], 1, 486, Unknown),
    ] {
        let mut host = Host::with_two_sensors();
        host.register_phones(&[phone], 3_600);
        for callee in callees {
            host.dial((phone.at, phone.user), *callee, status);
            host.summary_after(gap_seconds);
        }
        assert_eq!(
            host.outcomes_after(0).calls,
            expected,
            "{callees:?}, {gap_seconds} s apart, get {status}"
        );
    }
}

#[test]
fn the_calls_of_phones_and_of_carriers_are_judged_apart() {
    let mut host = Host::new();
    let [phone] = office(1);
    host.register_phones(&[phone], 3_600);
    host.register_trunk(&[200]);
    for caller in 1..=5 {
        host.dial((CARRIER, caller), 600, 403);
    }
    host.dial((phone.at, phone.user), 600, 200);
    host.dial((unknown_source(1), 1), 600, 200);
    assert_eq!(host.outcomes_after(60).calls, Fails(403));
    host.dial((CARRIER, 1), 600, 180);
    assert_eq!(host.outcomes_after(0).calls, Works);
}

#[test]
fn neither_shut_laptops_nor_a_carrier_make_the_calls_of_a_system_fail() {
    let mut host = Host::new();
    let [desk] = office(1);
    let laptops = office::<4>(2);
    host.register_phones(&[desk], 3_600);
    host.register_phones(&laptops, 60);
    host.summary_after(60);
    for laptop in laptops.repeat(3) {
        host.dial((desk.at, desk.user), laptop.user.into(), 503);
    }
    for number in 0..10 {
        host.dial_out(number, 503);
        host.dial((desk.at, desk.user), number, 503);
    }
    assert_eq!(host.outcomes_after(0).calls, Unknown);
}

#[test]
fn calls_to_phones_that_have_left_for_the_weekend_are_no_failure() {
    let mut host = Host::new();
    let [desk] = office(1);
    let [shut, signed_off] = office(2);
    host.register_trunk(&[200]);
    host.register_phones(&[shut, signed_off], 60);
    host.register_phones(&[signed_off], 0);
    host.summary_after(2 * DAY);
    for caller in 1..=8 {
        host.dial((CARRIER, caller), 1_632_960_000, 503);
    }
    host.register_phones(&[desk], 600);
    for callee in [shut, signed_off] {
        for caller in 1..=8 {
            host.dial((CARRIER, caller), callee.user.into(), 503);
        }
    }
    assert_eq!(host.outcomes_after(0).calls, Unknown);
    for caller in 1..=5 {
        host.dial((CARRIER, caller), desk.user.into(), 503);
    }
    assert_eq!(host.outcomes_after(0).calls, Fails(503));
}

#[test]
fn a_dismissed_failure_of_the_system_comes_back_only_by_new_evidence() {
    let mut host = Host::new();
    let phones = office::<3>(1);
    host.register_phones(&phones, 3_600);
    let fail = |host: &mut Host| {
        host.summary_after(1);
        host.refuse_registrations(&phones, 503);
        for callee in 1..=5 {
            host.dial((phones[0].at, 100), callee, 500);
        }
        ask_unanswered(host, &phones, |_| {});
    };
    let fails_after = |host: &mut Host, at| {
        for part in [Part::Responses, Part::Registrations, Part::Calls] {
            host.tracker.dismiss(&SYSTEM, part, at);
        }
        let Outcomes {
            responses,
            registrations,
            calls,
            ..
        } = host.outcomes_after(0);
        [
            responses == Fails(()),
            registrations == Fails(503),
            calls == Fails(500),
        ]
    };
    let before = host.wire.now;
    fail(&mut host);
    let at = host.wire.now;
    assert_eq!(
        [before, at, at].map(|at| fails_after(&mut host, at)),
        [[true; 3], [false; 3], [false; 3]]
    );
    fail(&mut host);
    assert_eq!(fails_after(&mut host, at), [true; 3]);
}

#[test]
fn without_a_sensor_the_outcomes_are_unknown() {
    let mut host = Host::new();
    let phones = office::<3>(1);
    host.register_phones(&phones, 3_600);
    host.refuse_registrations(&phones, 503);
    assert_eq!(host.summary().served, Some((host.wire.now, PBX.port())));
    let later = host
        .tracker
        .summary(&SYSTEM, host.wire.now.after(Duration::from_secs(121)));
    assert_eq!(
        (later.outcomes, later.known_phones),
        (Outcomes::default(), 3)
    );
}
