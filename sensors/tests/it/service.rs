//! Phones, calls and trunks, from frames through the engine to the tracker.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::ids::VpsId;
use proptest::prelude::*;
use sensors::service::{Server, Summary, Tracker, TrunkState};
use sensors::{Coverage, Policy, Vicinity};
use sip::builder::{Request, Response};

use crate::wire::{PBX, Wire};

const SYSTEM: [IpAddr; 1] = [IpAddr::V4(*PBX.ip())];
const CARRIER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, 9), 5060);

/// A request, and the way on which it went.
struct Sent {
    bytes: Vec<u8>,
    from: SocketAddrV4,
    to: SocketAddrV4,
}

/// A host with one sensor and one server.
struct Host {
    wire: Wire,
    tracker: Tracker,
}

fn desk(number: u16) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, 1 + (number % 3) as u8), 10_000 + number)
}

fn contact(number: u16) -> String {
    format!("<sip:{number}@{}>", desk(number))
}

impl Host {
    /// The server has just been created.
    fn new() -> Self {
        let vicinity = Vicinity { addresses: Vec::new(), networks: vec!["198.51.100.0/24".parse().unwrap()] };
        let wire = Wire::new(Policy { followed: vec![SYSTEM[0].into()], vicinity, ..Policy::default() });
        let mut host = Self { tracker: Tracker::new(wire.now), wire };
        host.place(1, true);
        host
    }

    fn place(&mut self, id: u8, is_new: bool) {
        let created_here = is_new.then_some(self.wire.now);
        let server = Server {
            id: VpsId::new([id; 16]),
            partition: "acme".to_owned(),
            addresses: SYSTEM.to_vec(),
            created_here,
        };
        self.tracker.follow(&[server], &[], self.wire.now);
    }

    fn summary(&mut self) -> Summary {
        self.tracker.hear(self.wire.engine.drain_activity(), self.wire.now);
        self.tracker.summary(&SYSTEM, self.wire.now)
    }

    fn after(&mut self, seconds: u64) -> Summary {
        self.summary();
        for step in (0..seconds).step_by(60) {
            self.wire.wait(Duration::from_secs(60.min(seconds - step)));
            self.summary();
        }
        self.summary()
    }

    fn restart_palisade(&mut self, seconds: u64) {
        self.summary();
        let saved = self.tracker.save().unwrap();
        self.wire.wait(Duration::from_secs(seconds));
        self.tracker = Tracker::restore(&saved, self.wire.now).unwrap();
        self.place(1, false);
    }

    /// Sends a request with these headers, and the usual ones for those that are missing.
    fn ask(
        &mut self,
        (from, to): (SocketAddrV4, SocketAddrV4),
        method: &str,
        headers: &[(&str, &str)],
    ) -> Sent {
        let fresh = self.wire.fresh();
        let usual = [
            ("Via", format!("SIP/2.0/UDP {from};branch=z9hG4bK{fresh}")),
            ("From", "<sip:0@pbx>;tag=caller".to_owned()),
            ("To", "<sip:0@pbx>".to_owned()),
            ("Call-ID", format!("id{fresh}")),
            ("CSeq", format!("1 {method}")),
            ("Max-Forwards", "70".to_owned()),
        ];
        let usual = usual.iter().filter(|(name, _)| headers.iter().all(|(given, _)| given != name));
        let all = usual.map(|(name, value)| (*name, value.as_str())).chain(headers.iter().copied());
        let request = Request::new(method, &format!("sip:{}", to.ip()));
        let bytes = all.fold(request, |request, (name, value)| request.header(name, value)).build();
        self.wire.send(from, to, &bytes);
        Sent { bytes, from, to }
    }

    fn answer(&mut self, sent: &Sent, status: u16, headers: &[(&str, &str)]) {
        let response = Response::to(&sip::parse(&sent.bytes).unwrap(), status, "So");
        let response = headers.iter().fold(response, |response, (name, value)| response.header(name, value));
        self.wire.send(sent.to, sent.from, &response.build());
    }

    fn ask_to_register(&mut self, number: u16, seconds: u32) -> Sent {
        let (record, seconds) = (format!("<sip:{number}@pbx>"), seconds.to_string());
        let (from, contact) = (format!("{record};tag=t"), contact(number));
        let headers = [
            ("From", &*from),
            ("To", &record),
            ("Contact", &contact),
            ("Expires", &seconds),
            ("User-Agent", "Desk 1"),
        ];
        self.ask((desk(number), PBX), "REGISTER", &headers)
    }

    fn register(&mut self, number: u16, seconds: u32) {
        let sent = self.ask_to_register(number, seconds);
        self.answer(&sent, 200, &[("Contact", &format!("{};expires={seconds}", contact(number)))]);
    }

    fn invite(&mut self, ends: (SocketAddrV4, SocketAddrV4), call: &str) -> Sent {
        self.ask(ends, "INVITE", &[("Call-ID", call)])
    }

    fn call(&mut self, call: &str, headers: &[(&str, &str)]) -> Sent {
        let sent = self.invite((desk(0), PBX), call);
        self.answer(&sent, 200, headers);
        sent
    }

    /// A request in a call of a phone, from the system or to it.
    fn in_call(&mut self, call: &str, method: &str, is_from_system: bool) -> Sent {
        let (caller, callee) = ("<sip:0@pbx>;tag=caller", "<sip:0@pbx>;tag=callee");
        if is_from_system {
            self.ask((PBX, desk(0)), method, &[("Call-ID", call), ("From", callee), ("To", caller)])
        } else {
            self.ask((desk(0), PBX), method, &[("Call-ID", call), ("From", caller), ("To", callee)])
        }
    }

    fn register_trunk(&mut self, statuses: &[u16]) {
        for status in statuses {
            let sent = self.ask_carrier(&[]);
            self.answer(&sent, *status, &[("Contact", "<sip:s@pbx>;expires=600")]);
        }
    }

    fn ask_carrier(&mut self, headers: &[(&str, &str)]) -> Sent {
        self.ask((PBX, CARRIER), "REGISTER", &[&[("Contact", "<sip:s@pbx>")], headers].concat())
    }

    fn trunks_after(&mut self, seconds: u64) -> Vec<TrunkState> {
        self.after(seconds).trunks.iter().map(|trunk| trunk.state).collect()
    }
}

#[test]
fn a_phone_counts_for_the_time_that_the_system_grants_and_is_then_lapsed_for_a_day() {
    let mut host = Host::new();
    assert_eq!(host.summary(), Summary::default());
    let sent = host.ask_to_register(7, 3_600);
    host.answer(&sent, 200, &[("Contact", &format!("{};expires=60", contact(7)))]);
    let summary = host.after(59);
    assert_eq!(
        (summary.phones, summary.addresses, summary.sources),
        (Some(1), Some(1), vec![desk(7).into()])
    );
    let phone = host.tracker.phones(&SYSTEM, host.wire.now).remove(0);
    assert_eq!([phone.account.visible(), phone.user_agent.visible()], ["7", "Desk 1"]);
    let mut counts =
        |seconds| Some(host.after(seconds)).map(|it| (it.phones, it.lapsed_last_hour, it.lapsed));
    assert_eq!(
        [counts(1), counts(3_600), counts(82_800)],
        [(Some(0), 1, 1), (Some(0), 0, 1), (Some(0), 0, 0)].map(Some)
    );
}

#[test]
fn an_account_has_the_contacts_that_the_system_lists() {
    let mut host = Host::new();
    let mut register = |number, listed: &[u16]| {
        let sent = host.ask((desk(number), PBX), "REGISTER", &[("Contact", "<sip:0@192.168.1.5>")]);
        let listed = Vec::from_iter(listed.iter().map(|number| format!("{};expires=60", contact(*number))));
        host.answer(&sent, 200, &[("Contact", &listed.join(", "))]);
        host.summary().sources
    };
    assert_eq!(register(3, &[3]), [desk(3).into()]);
    assert_eq!(register(6, &[3, 6]), [desk(3).into(), desk(6).into()]);
    assert_eq!(register(9, &[9, 6]), [desk(6).into(), desk(9).into()]);
    let sent = host.ask((desk(3), PBX), "REGISTER", &[("Contact", "*"), ("Expires", "0")]);
    host.answer(&sent, 200, &[]);
    assert_eq!(host.summary().sources, []);
}

#[test]
fn a_call_without_a_bye_ends_by_a_481_by_its_session_timer_or_after_four_hours() {
    let mut host = Host::new();
    host.call("forgotten", &[]);
    host.call("timed", &[("Session-Expires", "90;refresher=uac")]);
    host.call("endless", &[]);
    assert_eq!(host.after(60).calls, Some(3));
    let (probe, refresh) =
        (host.in_call("forgotten", "INVITE", true), host.in_call("timed", "UPDATE", false));
    host.answer(&probe, 481, &[]);
    host.answer(&refresh, 200, &[("x", "90")]);
    assert_eq!([0, 121, 1, 14_217, 1].map(|seconds| host.after(seconds).calls), [2, 2, 1, 1, 0].map(Some));
}

#[test]
fn a_ringing_call_counts_and_only_faults_of_the_system_are_failures() {
    let mut host = Host::new();
    for (call, status) in [("a", 486), ("b", 487), ("c", 503), ("d", 404)] {
        let sent = host.invite((desk(0), PBX), call);
        host.answer(&sent, 180, &[]);
        let update = host.in_call(call, "UPDATE", false);
        host.answer(&update, 200, &[]);
        assert_eq!(host.summary().calls, Some(1));
        host.answer(&sent, status, &[]);
        host.answer(&sent, status, &[]);
    }
    let stranger = host.invite((CARRIER, PBX), "e");
    host.answer(&stranger, 503, &[]);
    let summary = host.summary();
    assert_eq!((summary.calls, summary.failed_percent), (Some(0), Some(25)));
    assert_eq!(host.after(900).failed_percent, None);
}

#[test]
fn two_legs_are_one_call_and_a_restart_of_the_system_ends_it() {
    for outgoing in ["first", "second"] {
        let mut host = Host::new();
        let (first, second) = (host.invite((desk(0), PBX), "first"), host.invite((PBX, CARRIER), outgoing));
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
    assert_eq!(host.after(3_600).trunks, refused);
    host.ask_carrier(&[]);
    assert_eq!(
        [19, 1].map(|seconds| host.trunks_after(seconds)),
        [[TrunkState::Refused(403)], [TrunkState::Unanswered]]
    );
    host.register_trunk(&[407, 200]);
    assert_eq!(host.trunks_after(0), [TrunkState::Registered]);
    host.ask_carrier(&[("Expires", "0")]);
    assert_eq!(host.trunks_after(60), []);
}

#[test]
fn a_failing_trunk_goes_when_it_is_corrected_or_not_tried_after_a_restart() {
    let mut host = Host::new();
    host.register_trunk(&[403]);
    assert_eq!(host.trunks_after(10), [TrunkState::Refused(403)]);
    host.tracker.restarted(&SYSTEM, host.wire.now);
    assert_eq!(host.trunks_after(120), []);
    host.register_trunk(&[403]);
    host.after(10);
    let corrected = host.ask_carrier(&[("To", "<sip:other@pbx>")]);
    host.answer(&corrected, 200, &[]);
    assert_eq!(host.trunks_after(0), [TrunkState::Registered]);
}

#[test]
fn neither_a_relayed_register_nor_a_response_with_another_branch_is_about_a_trunk() {
    let mut host = Host::new();
    host.register_trunk(&[200]);
    let relayed =
        host.ask_carrier(&[("Via", "SIP/2.0/UDP a;branch=z9hG4bKa, SIP/2.0/UDP b;branch=z9hG4bKb")]);
    host.answer(&relayed, 403, &[]);
    let sent = host.ask_carrier(&[]);
    let guessed = String::from_utf8_lossy(&sent.bytes).replace("z9hG4bK", "z9hG4bKx").into_bytes();
    host.answer(&Sent { bytes: guessed, ..sent }, 403, &[]);
    host.answer(&sent, 200, &[]);
    assert_eq!(host.trunks_after(60), [TrunkState::Registered]);
}

#[test]
fn both_ends_forged_through_the_router_make_nothing_while_a_phone_next_door_counts() {
    let (mut host, near) = (Host::new(), SocketAddrV4::new(Ipv4Addr::new(198, 51, 100, 77), 5060));
    let converse = |host: &mut Host| {
        for (ends, method) in [((near, PBX), "REGISTER"), ((near, PBX), "INVITE"), ((PBX, near), "REGISTER")]
        {
            let sent = host.ask(ends, method, &[("Contact", "<sip:0@near>")]);
            host.answer(&sent, 200, &[]);
        }
        host.after(60)
    };
    host.wire.cards = vec![([0; 4], [2; 6])];
    assert_eq!(converse(&mut host), Summary::default());
    host.wire.cards = vec![(PBX.ip().octets(), [2; 6])];
    let genuine = converse(&mut host);
    assert_eq!((genuine.phones, genuine.calls, genuine.trunks.len()), (Some(1), Some(1), 1));
}

#[test]
fn only_repeated_requests_of_its_own_phones_make_a_system_silent() {
    let mut host = Host::new();
    host.register(1, 600);
    host.after(1);
    for _ in 0..3 {
        host.ask_to_register(2, 600);
        host.ask((desk(1), PBX), "OPTIONS", &[]);
        assert_eq!(host.after(1).unanswered_since, None);
    }
    let first = host.wire.now;
    host.ask_to_register(1, 600);
    assert_eq!(host.after(1).unanswered_since, None);
    let sent = host.ask_to_register(1, 600);
    assert_eq!(host.after(1).unanswered_since, Some(first));
    host.answer(&sent, 401, &[]);
    let summary = host.summary();
    assert_eq!((summary.unanswered_since, summary.served), (None, Some((host.wire.now, 5060))));
}

#[test]
fn after_a_move_the_counts_are_unknown_until_every_phone_has_had_to_refresh() {
    let mut host = Host::new();
    host.register(1, 3_600);
    host.summary();
    host.tracker.follow(&[], &[], host.wire.now);
    host.place(1, false);
    host.register(2, 60);
    let summary = host.after(50);
    assert_eq!((summary.phones, summary.addresses, summary.calls), (None, None, None));
    host.register(2, 60);
    assert_eq!(host.after(10).phones, Some(1));
    let slow = host.ask((desk(1), PBX), "REGISTER", &[("Contact", &contact(1)), ("CSeq", "40 REGISTER")]);
    host.answer(&slow, 200, &[("Expires", "600")]);
    assert_eq!([0, 540].map(|seconds| host.after(seconds).phones), [None, Some(1)]);
}

#[test]
fn a_server_that_gets_the_address_of_another_gets_none_of_its_phones() {
    let mut host = Host::new();
    host.register(1, 3_600);
    assert_eq!(host.summary().phones, Some(1));
    host.place(2, true);
    assert_eq!(host.summary(), Summary::default());
}

#[test]
fn tls_makes_the_counts_unknown_unless_the_system_reports() {
    for reports in [false, true] {
        let mut host = Host::new();
        host.register(1, 3_600);
        let tls = SocketAddrV4::new(*PBX.ip(), 5061);
        host.tracker.note_coverage(&[Coverage::Encrypted(tls.into())], host.wire.now);
        if reports {
            let request = host.ask_to_register(2, 60).bytes;
            let response = Response::to(&sip::parse(&request).unwrap(), 200, "OK").build();
            host.wire.report_tls(None, (desk(2), tls), &request);
            host.wire.report_tls(None, (tls, desk(2)), &response);
        }
        assert_eq!(host.summary().phones, reports.then_some(2));
    }
}

#[test]
fn a_short_restart_keeps_the_counts_and_a_long_one_makes_them_unknown() {
    let mut host = Host::new();
    host.call("call", &[]);
    host.register(1, 60);
    host.after(50);
    host.register(1, 60);
    host.after(45);
    // The phone's next refresh is missed.
    host.restart_palisade(10);
    let summary = host.after(40);
    assert_eq!((summary.phones, summary.calls), (Some(1), Some(1)));
    assert_eq!(host.after(1_760).calls, Some(0));
    host.restart_palisade(121);
    let summary = host.summary();
    assert_eq!((summary.phones, summary.calls), (None, None));
}

#[test]
fn without_a_sensor_the_counts_are_unknown() {
    let mut host = Host::new();
    host.register(1, 3_600);
    assert_eq!(host.summary().phones, Some(1));
    assert_eq!(host.tracker.summary(&SYSTEM, host.wire.now.after(Duration::from_secs(121))).phones, None);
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
    assert_eq!((summary.phones, summary.calls, summary.failed_percent), (Some(1), Some(1), None));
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
        3 => (0..6_u16, prop::sample::select(vec![0, 5, 30, 600])).prop_map(|(it, time)| Step::Register(it, time)),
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
        let (mut host, mut phones, mut calls) = (Host::new(), BTreeMap::new(), Vec::new());
        steps.splice(0..0, [Step::Refused(0, 401), Step::RestartPalisade]);
        for (name, step) in steps.into_iter().enumerate().map(|(index, step)| (index.to_string(), step)) {
            match step {
                Step::Register(phone, seconds) => {
                    host.register(phone, seconds);
                    phones.insert(phone, host.wire.now.after(Duration::from_secs(seconds.into())));
                }
                Step::Refused(phone, status) => {
                    for sent in [host.ask_to_register(phone, 60), host.invite((desk(phone), PBX), &name)] {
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
                host.tracker.hear(activities.clone(), host.wire.now);
            }
            let (summary, now) = (host.summary(), host.wire.now);
            let registered = phones.values().filter(|until| now < **until).count();
            prop_assert_eq!((summary.phones, summary.calls), (Some(registered as u32), Some(calls.len() as u32)));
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
