//! Phones, calls and trunks, from frames through the engine to the tracker.

mod carriers;
mod host;
mod incoming;
mod moves;
mod offices;
mod runs;
mod system;
mod week;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use proptest::prelude::*;
use sensors::service::{Summary, Tracker, TrunkState};
use sip::builder::Response;

use crate::wire::PBX;
use host::{CARRIER, Host, SYSTEM, Sent, TLS, contact, desk_address};

#[test]
fn a_phone_counts_for_the_time_that_the_system_grants_and_is_then_lapsed_for_a_day() {
    let mut host = Host::new();
    assert_eq!(host.summary(), Summary::default());
    let sent = host.ask_to_register(7, 3_600);
    host.answer(
        &sent,
        200,
        &[("Contact", &format!("{};expires=60", contact(7)))],
    );
    let summary = host.summary_after(59);
    assert_eq!(
        (summary.phones, summary.addresses, summary.sources),
        (Some(1), Some(1), vec![desk_address(7).into()])
    );
    let phone = host.tracker.phones(&SYSTEM, host.wire.now).remove(0);
    assert_eq!(
        [phone.account.visible(), phone.user_agent.visible()],
        ["7", "Desk 1"]
    );
    let mut counts = |seconds| {
        Some(host.summary_after(seconds)).map(|summary| (summary.phones, summary.sources.len()))
    };
    assert_eq!(
        [counts(1), counts(86_380), counts(20)],
        [(Some(0), 1), (Some(0), 1), (Some(0), 0)].map(Some)
    );
}

#[test]
fn phones_calls_and_trunks_that_the_last_release_has_saved_go_on() {
    let mut host = Host::new();
    // Phone 1 has refreshed after 50 s, and has done so again during the upgrade. Phone 3 has
    // lapsed.
    host.wire.wait(Duration::from_secs(115));
    host.tracker = Tracker::restore(
        include_bytes!("../../../tests/data/phones-1"),
        host.wire.now,
    )
    .unwrap();
    host.place_server(1, false);
    let counts = |summary: &Summary| {
        (
            summary.phones,
            summary.sources.len(),
            summary.calls,
            summary.failed_percent,
        )
    };
    let before = host.summary();
    assert_eq!(counts(&before), (Some(2), 3, Some(1), Some(100)));
    assert!(
        before
            .trunks
            .iter()
            .any(|trunk| trunk.state == TrunkState::Registered)
    );

    host.register(2, 600);
    host.register_trunk(&[200]);
    let bye = host.in_call("lasting", "BYE", false);
    host.answer(&bye, 200, &[]);
    let after = host.summary();
    assert_eq!(counts(&after), (Some(2), 3, Some(0), Some(50)));
    assert_eq!(
        Vec::from_iter(
            after
                .trunks
                .iter()
                .map(|trunk| (trunk.account.visible(), trunk.state))
        ),
        [
            (String::new(), TrunkState::Refused(403)),
            ("0".to_owned(), TrunkState::Registered)
        ]
    );
}

#[test]
fn an_account_has_the_contacts_that_the_system_lists() {
    let mut host = Host::new();
    let mut register = |number, listed: &[u16]| {
        let sent = host.send_request(
            (desk_address(number), PBX),
            "REGISTER",
            &[("Contact", "<sip:0@192.168.1.5>")],
        );
        let listed = Vec::from_iter(
            listed
                .iter()
                .map(|number| format!("{};expires=60", contact(*number))),
        );
        host.answer(&sent, 200, &[("Contact", &listed.join(", "))]);
        host.summary().sources
    };
    assert_eq!(register(3, &[3]), [desk_address(3).into()]);
    assert_eq!(
        register(6, &[3, 6]),
        [desk_address(3).into(), desk_address(6).into()]
    );
    assert_eq!(
        register(9, &[9, 6]),
        [desk_address(6).into(), desk_address(9).into()]
    );
    let sent = host.send_request(
        (desk_address(3), PBX),
        "REGISTER",
        &[("Contact", "*"), ("Expires", "0")],
    );
    host.answer(&sent, 200, &[]);
    assert_eq!(host.summary().sources, []);
}

#[test]
fn a_call_without_a_bye_ends_by_a_481_by_its_session_timer_or_after_four_hours() {
    let mut host = Host::new();
    host.call("forgotten", &[]);
    host.call("timed", &[("Session-Expires", "90;refresher=uac")]);
    host.call("endless", &[]);
    assert_eq!(host.summary_after(60).calls, Some(3));
    let probe = host.in_call("forgotten", "INVITE", true);
    let refresh = host.in_call("timed", "UPDATE", false);
    host.answer(&probe, 481, &[]);
    host.answer(&refresh, 200, &[("x", "90")]);
    assert_eq!(
        [0, 121, 1, 14_217, 1].map(|seconds| host.summary_after(seconds).calls),
        [2, 2, 1, 1, 0].map(Some)
    );
}

#[test]
fn a_ringing_call_counts_and_only_faults_of_the_system_are_failures() {
    let mut host = Host::new();
    for (call, status) in [("a", 486), ("b", 487), ("c", 503), ("d", 404)] {
        let sent = host.invite((desk_address(0), PBX), call);
        host.answer(&sent, 180, &[]);
        let update = host.in_call(call, "UPDATE", false);
        host.answer(&update, 200, &[]);
        assert_eq!(host.summary().calls, Some(1));
        host.answer(&sent, status, &[]);
        host.answer(&sent, status, &[]);
    }
    let unknown_source = host.invite((CARRIER, PBX), "e");
    host.answer(&unknown_source, 503, &[]);
    let summary = host.summary();
    assert_eq!((summary.calls, summary.failed_percent), (Some(0), Some(25)));
    assert_eq!(host.summary_after(900).failed_percent, None);
}

#[test]
fn two_legs_are_one_call_and_a_restart_of_the_system_ends_it() {
    for outgoing in ["first", "second"] {
        let mut host = Host::new();
        let first = host.invite((desk_address(0), PBX), "first");
        let second = host.invite((PBX, CARRIER), outgoing);
        host.answer(&second, 200, &[]);
        host.answer(&first, 200, &[]);
        assert_eq!(host.summary().calls, Some(1));
        host.tracker.restarted(&SYSTEM, host.wire.now);
        assert_eq!(host.summary().calls, Some(0));
    }
}

#[test]
fn a_trunk_is_refused_only_if_no_success_follows() {
    let mut host = Host::new();
    host.register_trunk(&[401]);
    assert_eq!(host.trunks_after(1), []);
    host.register_trunk(&[423, 200]);
    assert_eq!(host.trunks_after(60), [TrunkState::Registered]);
    host.register_trunk(&[401, 403]);
    assert_eq!(host.trunks_after(5), [TrunkState::Refused(403)]);
    let refused = host.summary().trunks;
    assert_eq!(refused[0].registrar.visible(), "192.0.2.9");
    host.register_trunk(&[401, 403]);
    let again = host.summary_after(3_600).trunks.remove(0);
    assert_eq!(
        (again.state, again.since),
        (refused[0].state, refused[0].since)
    );
    assert!(refused[0].tried_at < again.tried_at);
    host.send_register_to_carrier(&[]);
    assert_eq!(
        [19, 1].map(|seconds| host.trunks_after(seconds)),
        [[TrunkState::Refused(403)], [TrunkState::Unanswered]]
    );
    host.register_trunk(&[407, 200]);
    assert_eq!(host.trunks_after(0), [TrunkState::Registered]);
    host.send_register_to_carrier(&[("Expires", "0")]);
    assert_eq!(host.trunks_after(60), []);
}

#[test]
fn neither_a_relayed_register_nor_a_response_with_another_branch_is_about_a_trunk() {
    let mut host = Host::new();
    host.register_trunk(&[200]);
    let relayed = host.send_register_to_carrier(&[(
        "Via",
        "SIP/2.0/UDP a;branch=z9hG4bKa, SIP/2.0/UDP b;branch=z9hG4bKb",
    )]);
    host.answer(&relayed, 403, &[]);
    let sent = host.send_register_to_carrier(&[]);
    let guessed = String::from_utf8_lossy(&sent.bytes)
        .replace("z9hG4bK", "z9hG4bKx")
        .into_bytes();
    host.answer(
        &Sent {
            bytes: guessed,
            ..sent
        },
        403,
        &[],
    );
    host.answer(&sent, 200, &[]);
    assert_eq!(host.trunks_after(60), [TrunkState::Registered]);
}

#[test]
fn both_ends_forged_through_the_router_make_nothing_while_a_phone_next_door_counts() {
    let mut host = Host::new();
    let near = SocketAddrV4::new(Ipv4Addr::new(198, 51, 100, 77), 5060);
    let converse = |host: &mut Host| {
        for (ends, method) in [
            ((near, PBX), "REGISTER"),
            ((near, PBX), "INVITE"),
            ((PBX, near), "REGISTER"),
        ] {
            let sent = host.send_request(ends, method, &[("Contact", "<sip:0@near>")]);
            host.answer(&sent, 200, &[]);
        }
        host.summary_after(60)
    };
    host.wire.nics = vec![([0; 4], [2; 6])];
    assert_eq!(converse(&mut host), Summary::default());
    host.wire.nics = vec![(PBX.ip().octets(), [2; 6])];
    let genuine = converse(&mut host);
    assert_eq!(
        (genuine.phones, genuine.calls, genuine.trunks.len()),
        (Some(1), Some(1), 1)
    );
}

#[test]
fn after_a_move_the_counts_are_unknown_until_every_phone_has_had_to_refresh() {
    let mut host = Host::new();
    host.register(1, 3_600);
    host.summary();
    host.tracker.set_followed(&[], &[], host.wire.now);
    host.place_server(1, false);
    host.register(2, 60);
    let summary = host.summary_after(50);
    assert_eq!(
        (summary.phones, summary.addresses, summary.calls),
        (None, None, None)
    );
    host.register(2, 60);
    assert_eq!(host.summary_after(10).phones, Some(1));
    let slow = host.send_request(
        (desk_address(1), PBX),
        "REGISTER",
        &[("Contact", &contact(1)), ("CSeq", "40 REGISTER")],
    );
    host.answer(&slow, 200, &[("Expires", "600")]);
    assert_eq!(
        [0, 540].map(|seconds| host.summary_after(seconds).phones),
        [None, Some(1)]
    );
}

#[test]
fn a_server_that_gets_the_address_of_another_gets_none_of_its_phones() {
    let mut host = Host::new();
    host.register(1, 3_600);
    assert_eq!(host.summary().phones, Some(1));
    host.place_server(2, true);
    assert_eq!(host.summary(), Summary::default());
}

#[test]
fn tls_makes_the_counts_unknown_unless_the_system_reports() {
    for reports in [false, true] {
        let mut host = Host::new();
        host.register(1, 3_600);
        host.visit(desk_address(5));
        host.summary_after(10);
        host.send_record(desk_address(5), 21);
        assert_eq!(host.summary().phones, None);
        if reports {
            let request = host.ask_to_register(2, 60).bytes;
            let response = Response::to(&sip::parse(&request).unwrap(), 200, "OK").build();
            host.wire.report_tls(None, (desk_address(2), TLS), &request);
            host.wire
                .report_tls(None, (TLS, desk_address(2)), &response);
        }
        assert_eq!(host.summary().phones, reports.then_some(2));
    }
}

#[test]
fn a_visitor_over_tls_makes_the_counts_unknown_only_if_it_returns() {
    let mut host = Host::new();
    let visitor = |port| SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, 66), port);
    host.register(1, 3_600);
    host.visit(visitor(1));
    host.summary_after(20);
    // The alert that ends the session.
    host.send_record(visitor(1), 19);
    for port in 2..9 {
        host.visit(visitor(port));
        assert_eq!(host.summary_after(5).phones, Some(1));
    }
    host.summary_after(10);
    host.visit(visitor(9));
    let summary = host.summary();
    assert_eq!((summary.phones, summary.known_phones), (None, 1));
    assert_eq!(
        summary.outcomes.registrations,
        log_format::outcomes::Outcome::Works
    );
}

#[test]
fn a_short_restart_keeps_the_counts_and_a_long_one_makes_them_unknown() {
    let mut host = Host::new();
    host.call("call", &[]);
    host.register(1, 60);
    host.summary_after(50);
    host.register(1, 60);
    host.summary_after(45);
    // The phone's next refresh is missed.
    host.restart_palisade(10);
    let summary = host.summary_after(40);
    assert_eq!((summary.phones, summary.calls), (Some(1), Some(1)));
    assert_eq!(host.summary_after(1_760).calls, Some(0));
    host.restart_palisade(121);
    let summary = host.summary();
    assert_eq!((summary.phones, summary.calls), (None, None));
}

#[test]
fn without_a_sensor_the_counts_are_unknown() {
    let mut host = Host::new();
    host.register(1, 3_600);
    assert_eq!(host.summary().phones, Some(1));
    assert_eq!(
        host.tracker
            .summary(&SYSTEM, host.wire.now.after(Duration::from_secs(121)))
            .phones,
        None
    );
}

#[test]
fn a_system_with_more_phones_than_fit_has_an_unknown_count() {
    let mut host = Host::new();
    for number in 0..=16_384 {
        host.register(number, 3_600);
        if number % 4_096 == 4_095 {
            assert_eq!(host.summary().phones, Some(u32::from(number) + 1));
        }
    }
    assert_eq!(host.summary().phones, None);
    assert_eq!(host.tracker.phones(&SYSTEM, host.wire.now).len(), 16_384);
}

#[test]
fn a_flood_of_refused_requests_displaces_nothing() {
    let mut host = Host::new();
    host.call("call", &[]);
    for number in 0..9_000 {
        let sent = host.in_call(&number.to_string(), "BYE", false);
        host.answer(&sent, 481, &[]);
        host.ask_to_register(number, 60);
    }
    host.register(1, 60);
    let summary = host.summary();
    assert_eq!(
        (summary.phones, summary.calls, summary.failed_percent),
        (Some(1), Some(1), None)
    );
}

#[derive(Debug, Clone)]
enum Step {
    Register(u16, u32),
    Refused(u16, u16),
    Call,
    HangUp { is_by_system: bool },
    UnansweredBye,
    Wait(u64),
    RestartPalisade,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0..6_u16, prop::sample::select(vec![0, 5, 30, 600])).prop_map(|(phone, time)| Step::Register(phone, time)),
        1 => (0..6_u16, 300..700_u16).prop_map(|(phone, status)| Step::Refused(phone, status)),
        2 => Just(Step::Call),
        1 => any::<bool>().prop_map(|is_by_system| Step::HangUp { is_by_system }),
        1 => Just(Step::UnansweredBye),
        2 => (1..25_u64).prop_map(Step::Wait),
    ]
}

proptest! {
    #[test]
    fn the_counts_are_those_of_the_system_also_with_a_second_sensor(
        mut steps in prop::collection::vec(step(), 0..60),
        has_twin: bool,
    ) {
        let mut host = Host::new();
        let mut phones = BTreeMap::new();
        let mut calls = Vec::new();
        steps.splice(0..0, [Step::Refused(0, 401), Step::RestartPalisade]);
        for (name, step) in steps.into_iter().enumerate().map(|(index, step)| (index.to_string(), step)) {
            match step {
                Step::Register(phone, seconds) => {
                    host.register(phone, seconds);
                    phones.insert(phone, host.wire.now.after(Duration::from_secs(seconds.into())));
                }
                Step::Refused(phone, status) => {
                    for sent in [host.ask_to_register(phone, 60), host.invite((desk_address(phone), PBX), &name)] {
                        host.answer(&sent, status, &[("Contact", &contact(phone))]);
                    }
                }
                Step::Call => calls.push((host.call(&name, &[]), name)),
                Step::HangUp { is_by_system } => {
                    let Some((invite, call)) = calls.pop() else { continue };
                    let bye = host.in_call(&call, "BYE", is_by_system);
                    if !is_by_system {
                        host.answer(&bye, 200, &[]);
                    }
                    host.answer(&invite, 200, &[]);
                }
                Step::UnansweredBye => drop(calls.last().map(|(_, call)| host.in_call(call, "BYE", false))),
                Step::Wait(seconds) => host.wire.wait(Duration::from_secs(seconds)),
                Step::RestartPalisade => host.restart_palisade(1),
            }
            let activities = host.wire.engine.drain_activity();
            for _ in 0..=u8::from(has_twin) {
                host.tracker.ingest(activities.clone(), host.wire.now);
            }
            let summary = host.summary();
            let now = host.wire.now;
            let registered = phones.values().filter(|until| now < **until).count();
            prop_assert_eq!((summary.phones, summary.calls), (Some(registered as u32), Some(calls.len() as u32)));
            prop_assert_eq!((summary.known_phones, summary.unreachable), (registered as u32, 0));
        }
    }

    #[test]
    fn a_damaged_file_is_not_restored(place: prop::sample::Index, change in 1..=u8::MAX) {
        let mut host = Host::new();
        host.register(1, 60);
        host.summary();
        let mut saved = host.tracker.save().unwrap();
        let place = place.index(saved.len());
        prop_assert_eq!(Tracker::restore(&saved[..place], host.wire.now), None);
        saved[place] ^= change;
        prop_assert_eq!(Tracker::restore(&saved, host.wire.now), None);
    }
}
