//! What a server takes along to another host.

use log_format::ids::ServerId;
use log_format::outcomes::CarrierFault::Refuses;
use log_format::outcomes::Outcome::{Fails, Works};
use log_format::outcomes::Outcomes;
use sensors::service::{Arrival, Summary};

use super::carriers::{carrier_fails, register_trunk_account};
use super::host::{Host, SYSTEM, office};
use super::offices::offices_gone;
use super::system::ask_unanswered;
use crate::wire::PBX;

/// A host at whose server every part fails.
fn failing_host() -> (Host, Outcomes) {
    let mut host = Host::new();
    let phones = office::<3>(1);
    host.register_phones(&phones, 3_600);
    host.register_phones(&office::<3>(2), 60);
    register_trunk_account(&mut host, "line1", 403);
    host.summary_after(70);
    host.refuse_registrations(&phones, 503);
    for callee in 1..=5 {
        host.dial((phones[0].at, 100), callee, 500);
    }
    for number in 1..=4 {
        host.dial_out(number, 402);
    }
    let outcomes = Outcomes {
        responses: Fails(()),
        registrations: Fails(503),
        calls: Fails(500),
        carriers: carrier_fails(Refuses(402)),
        trunks: carrier_fails(Refuses(403)),
        offices: offices_gone(1, 3),
    };
    assert_eq!(ask_unanswered(&mut host, &phones, |_| {}), outcomes);
    (host, outcomes)
}

#[test]
fn all_failures_move_along_and_the_counts_stay_known_after_a_short_gap() {
    for (gap, phones) in [(15, Some(3)), (300, None)] {
        let (mut host, outcomes) = failing_host();
        let summary = host.move_to_new_host(gap).summary_after(60);
        assert_eq!(
            (summary.phones, summary.known_phones, summary.outcomes),
            (phones, 3, outcomes)
        );
    }
}

#[test]
fn a_late_packet_in_a_named_network_does_not_hide_the_phones_of_a_server_that_has_left() {
    let mut host = Host::new();
    host.register_phones(&office::<3>(1), 600);
    host.summary();
    host.tracker
        .set_followed(&[], &[SYSTEM[0].into()], host.wire.now);
    host.register_phones(&office::<1>(1), 600);
    assert_eq!(host.move_to_new_host(1).summary().known_phones, 3);
}

#[test]
fn what_the_new_host_has_seen_itself_wins() {
    let (mut next, bytes) = failing_host().0.successor(15);
    let [one] = office(1);
    let [two] = office(2);
    next.register_phones(&[one, two], 600);
    next.dial((one.at, one.user), 1, 200);
    next.dial_out(1, 200);
    register_trunk_account(&mut next, "line1", 200);
    next.import(&bytes);
    let all_work = Outcomes {
        responses: Works,
        registrations: Works,
        calls: Works,
        carriers: Works,
        trunks: Works,
        offices: Works,
    };
    let summary = next.summary_after(10);
    assert_eq!((summary.phones, summary.outcomes), (Some(4), all_work));
}

#[test]
fn the_outage_of_a_move_is_blamed_on_no_office_and_no_carrier() {
    for gap in [15, 300] {
        let mut host = Host::new();
        let phones = office::<3>(1);
        host.register_phones(&phones, 60);
        host.check_phones(&phones);
        host.register_trunk(&[200]);
        let check = host.send_request((PBX, super::host::CARRIER), "OPTIONS", &[]);
        host.answer(&check, 200, &[]);
        host.call("call", &[]);
        host.summary_after(40);
        let mut next = host.move_to_new_host(gap);
        for _ in 0..2 {
            next.retransmit(&check);
            next.check_unanswered(&phones);
        }
        let Summary {
            outcomes, calls, ..
        } = next.summary_after(120);
        assert_eq!(
            (
                outcomes.offices.failure(),
                &outcomes.carriers,
                &outcomes.trunks
            ),
            (None, &Works, &Works)
        );
        assert_eq!(calls.unwrap_or(0), 0);
    }
}

#[test]
fn an_office_that_goes_after_a_move_is_missed() {
    let mut host = Host::new();
    let phones = office::<3>(1);
    host.register_phones(&phones, 3_600);
    host.check_phones(&phones);
    let mut next = host.move_to_new_host(15);
    next.summary_after(30);
    assert_eq!(
        next.check_unanswered(&phones).outcomes.offices,
        offices_gone(1, 3)
    );
}

#[test]
fn damaged_bytes_and_those_of_another_server_are_ignored() {
    let mut host = failing_host().0;
    let (mut next, bytes) = host.successor(15);
    for index in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[index] ^= 1;
        next.import(&damaged);
        next.import(&bytes[..index]);
    }
    next.import(&host.tracker.save().unwrap());
    next.place_server(2, false);
    next.import(&bytes);
    next.tracker
        .import(ServerId::new([2; 16]), Arrival::Cold, &bytes, next.wire.now);
    assert_eq!(next.summary(), Summary::default());
    next.tracker.set_followed(&[], &[], next.wire.now);
    assert!(
        next.tracker.export(&SYSTEM).is_some(),
        "its next host asks once more"
    );
    next.summary_after(60);
    assert_eq!(next.tracker.export(&SYSTEM), None);
}
