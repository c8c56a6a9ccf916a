//! Whether offices are there.

use std::net::SocketAddrV4;

use log_format::outcomes::Outcome::{Fails, Unknown, Works};
use log_format::outcomes::{OfficesGone, Outcome, Part};

use super::host::{Device, Host, SYSTEM, TLS, office};
use crate::connections::ACK;
use crate::wire::PBX;

const FIN: u8 = 0x01;
const RST: u8 = 0x04;
const WEEK: u32 = 7 * 86_400;

pub(super) const fn offices_gone(offices: u32, phones: u32) -> Outcome<OfficesGone> {
    Fails(OfficesGone { offices, phones })
}

/// A host with a phone elsewhere that stays.
fn host() -> Host {
    let mut host = Host::with_two_sensors();
    host.register_phones(&office::<1>(9), WEEK);
    host
}

#[test]
fn an_office_that_no_longer_answers_is_gone_until_one_of_its_phones_is_back() {
    let mut host = host();
    let phones = office::<3>(1);
    host.register_phones(&phones, 3_600);
    assert_eq!(
        host.check_unanswered(&phones).unreachable,
        0,
        "they have never answered"
    );
    host.check_phones(&phones);
    let summary = host.check_unanswered(&phones[1..]);
    assert_eq!((summary.unreachable, summary.outcomes.offices), (2, Works));
    let summary = host.check_unanswered(&phones);
    assert_eq!(
        (
            summary.phones,
            summary.unreachable,
            summary.outcomes.offices
        ),
        (Some(4), 3, offices_gone(1, 3))
    );
    let listed = host.tracker.phones(&SYSTEM, host.wire.now);
    assert_eq!(
        listed.iter().filter(|phone| phone.is_unreachable).count(),
        3
    );
    host.restart_palisade(600);
    let summary = host.summary_after(200_000);
    assert_eq!(
        (summary.sources.len(), summary.outcomes.offices),
        (4, offices_gone(1, 3))
    );
    host.register_phones(&phones[..1], 3_600);
    assert_eq!(host.outcomes_after(10).offices, Works);
}

#[test]
fn one_unanswered_packet_makes_no_phone_unreachable() {
    let mut host = host();
    let [phone] = office(1);
    host.register_phones(&[phone], 3_600);
    host.check_phones(&[phone]);
    host.send_from_system(phone.at, "OPTIONS", 100, &[]);
    assert_eq!(host.summary_after(60).unreachable, 0);
}

#[test]
fn only_the_system_closes_the_connection_that_a_phone_has_kept() {
    let mut host = host();
    let phones = office::<3>(1);
    for phone in phones.iter() {
        host.connect(phone.at, PBX);
    }
    host.register_phones(&phones, 3_600);
    host.summary_after(60);
    for phone in phones {
        host.segment((phone.at, PBX), RST, b"");
        host.segment((TLS, phone.at), RST, b"");
    }
    assert_eq!(host.summary_after(60).unreachable, 0);
    for phone in phones.iter() {
        host.segment((PBX, phone.at), FIN | ACK, b"");
    }
    assert_eq!(
        [8, 2].map(|seconds| host.outcomes_after(seconds).offices),
        [Works, offices_gone(1, 3)]
    );
}

#[test]
fn a_connection_that_ends_at_once_or_with_the_system_says_nothing_of_its_phone() {
    for (open_seconds, restarts) in [(1, false), (60, true)] {
        let mut host = host();
        let [phone] = office(1);
        host.connect(phone.at, PBX);
        host.register_phones(&[phone], 3_600);
        host.summary_after(open_seconds);
        host.segment((PBX, phone.at), FIN | ACK, b"");
        host.summary_after(1);
        if restarts {
            host.tracker.restarted(&SYSTEM, host.wire.now);
        }
        let summary = host.summary_after(60);
        assert_eq!((summary.known_phones, summary.unreachable), (2, 0));
    }
}

#[test]
fn two_phones_are_missed_if_they_had_been_there_for_a_night() {
    for (hours, expected) in [(15, Works), (17, offices_gone(1, 2))] {
        let mut host = host();
        let phones = office::<2>(1);
        for _ in 0..hours {
            host.register_phones(&phones, 3_700);
            host.summary_after(3_600);
        }
        assert_eq!(host.outcomes_after(200).offices, expected);
    }
}

#[test]
fn an_evening_is_no_outage() {
    let mut host = host();
    let mixed = office::<5>(1);
    let laptops = office::<3>(2);
    let polite = office::<3>(3);
    host.register_phones(&mixed[..2], WEEK);
    host.register_phones(&mixed[2..], 60);
    host.register_phones(&polite, 60);
    host.register_phones(&polite, 0);
    for laptop in laptops {
        host.register_phones(&[laptop], 60);
        host.summary_after(100);
    }
    // After a night and after a weekend they are known to come and go, and may leave together.
    for away in [50_000, 220_000] {
        assert_eq!(host.outcomes_after(away).offices, Works);
        host.register_phones(&laptops, 60);
    }
    assert_eq!(host.outcomes_after(600).offices, Works);
}

#[test]
fn all_phones_of_a_system_are_judged_together_too() {
    let [one] = office(1);
    let [two] = office(2);
    let [three] = office(3);
    for (phones, expected) in [
        (&[one][..], Unknown),
        (&[one, two], offices_gone(2, 2)),
        (&[one, two, three], offices_gone(3, 3)),
    ] {
        let mut host = Host::new();
        host.register_phones(phones, 60);
        assert_eq!(host.outcomes_after(70).offices, expected);
        host.register_phones(&[one], 60);
        assert_eq!(host.outcomes_after(10).offices, Works);
    }
}

#[test]
fn an_office_is_back_when_one_of_its_phones_registers_from_a_new_address() {
    let mut host = host();
    let phones = office::<4>(1);
    host.register_phones(&phones, 60);
    assert_eq!(host.outcomes_after(70).offices, offices_gone(1, 4));
    let at = |address: &str| address.parse::<SocketAddrV4>().unwrap();
    host.register_phones(
        &[Device {
            at: at("192.0.2.70:5060"),
            agent: "App 2",
            ..phones[0]
        }],
        600,
    );
    assert_eq!(
        host.outcomes_after(10).offices,
        offices_gone(1, 4),
        "that is another device of the account"
    );
    host.register_phones(
        &[Device {
            at: at("192.0.2.71:5060"),
            ..phones[0]
        }],
        600,
    );
    assert_eq!(host.outcomes_after(10).offices, Works);
}

#[test]
fn a_dismissed_office_is_missed_again_only_after_it_was_back() {
    let mut host = host();
    let phones = office::<3>(1);
    for _ in 0..2 {
        host.register_phones(&phones, 600);
        host.check_phones(&phones);
        assert_eq!(
            host.check_unanswered(&phones).outcomes.offices,
            offices_gone(1, 3)
        );
        host.dismiss(Part::Offices);
        assert_eq!(host.check_unanswered(&phones).outcomes.offices, Works);
    }
    assert_eq!(host.outcomes_after(3_600).offices, Works);
}

#[test]
fn phones_that_lapse_while_the_server_is_stopped_or_unwatched_are_not_missed() {
    for is_stopped in [false, true] {
        let mut host = host();
        host.register_phones(&office::<3>(1), 600);
        host.summary();
        if is_stopped {
            host.tracker.restarted(&SYSTEM, host.wire.now);
        } else {
            host.restart_palisade(500);
        }
        assert_eq!(host.outcomes_after(900).offices, Works);
    }
}
