//! Whether carriers take calls and answer checks, and whether trunks register.

use log_format::event::Text;
use log_format::outcomes::CarrierFault::{Expired, Refuses, Silent};
use log_format::outcomes::Outcome::{Fails, Unknown, Works};
use log_format::outcomes::{CarrierFailure, CarrierFault, Outcome, Part};
use sensors::service::TrunkState;

use super::host::{CARRIER, Host, SYSTEM, Sent, office};
use crate::wire::PBX;

pub(super) fn carrier_fails(how: CarrierFault) -> Outcome<Vec<CarrierFailure>> {
    Fails(vec![CarrierFailure {
        carrier: Text::new(b"192.0.2.9"),
        how,
    }])
}

pub(super) fn register_trunk_account(host: &mut Host, account: &str, status: u16) {
    let sent = host.send_register_to_carrier(&[("To", &format!("<sip:{account}@carrier>"))]);
    host.answer(&sent, status, &[("Expires", "600")]);
}

fn repeat_unanswered(host: &mut Host, sent: &Sent) -> Outcome<Vec<CarrierFailure>> {
    host.summary_after(2);
    host.retransmit(sent);
    host.outcomes_after(8).carriers
}

#[test]
fn a_carrier_fails_if_it_refuses_four_numbers_or_eight_calls_in_a_row() {
    for (calls, expected) in [
        (&[(1, 403), (2, 403), (1, 403), (2, 403)][..], Unknown),
        (&[(1, 403), (2, 403), (3, 403)], Unknown),
        (
            &[(1, 403), (2, 503), (3, 404), (4, 403), (5, 402)],
            carrier_fails(Refuses(402)),
        ),
        (
            &[(1, 407), (2, 407), (3, 407), (4, 407)],
            carrier_fails(Refuses(407)),
        ),
        (&[(1, 503); 7], Unknown),
        (&[(1, 503); 8], carrier_fails(Refuses(503))),
        (&[(1, 403), (2, 403), (3, 486), (4, 403)], Works),
        (&[(1, 403), (2, 403), (3, 403), (4, 403), (5, 200)], Works),
        (&[(1, 404), (2, 484), (3, 480), (4, 487), (5, 603)], Unknown),
    ] {
        let mut host = Host::with_two_sensors();
        for (number, status) in calls.iter() {
            host.dial_out(*number, *status);
        }
        assert_eq!(host.outcomes_after(0).carriers, expected, "{calls:?}");
    }
}

#[test]
fn calls_that_a_carrier_refuses_count_as_failed_whatever_the_caller_hears() {
    let mut host = Host::with_two_sensors();
    let [phone] = office(1);
    host.register_phones(&[phone], 3_600);
    for (number, status) in [(1, 486), (2, 403), (3, 403), (4, 403), (5, 403)] {
        let challenged = host.send_from_system(CARRIER, "INVITE", number, &[]);
        host.answer(&challenged, 407, &[]);
        host.dial_out(number, status);
        host.dial((phone.at, phone.user), number, 480);
    }
    assert_eq!(host.summary().failed_percent, Some(80));
    host.restart_palisade(600);
    assert_eq!(
        host.outcomes_after(200_000).carriers,
        carrier_fails(Refuses(403))
    );
    host.dismiss(Part::Carriers);
    assert_eq!(host.outcomes_after(0).carriers, Works);
}

#[test]
fn neither_a_phone_nor_the_target_of_a_relayed_call_is_a_carrier() {
    let mut host = Host::new();
    let [phone] = office(1);
    host.register_phones(&[phone], 3_600);
    for number in 0..10 {
        let relayed = [(
            "Via",
            &*format!("SIP/2.0/UDP a;branch=z9hG4bK{number}, SIP/2.0/UDP b;branch=z9hG4bKb"),
        )];
        for sent in [
            host.send_from_system(phone.at, "INVITE", number, &[]),
            host.send_from_system(CARRIER, "INVITE", number, &relayed),
        ] {
            host.answer(&sent, 503, &[]);
        }
    }
    assert_eq!(host.outcomes_after(0).carriers, Unknown);
}

#[test]
fn a_carrier_that_had_answered_checks_is_silent_after_ten_seconds_and_two_packets() {
    let mut host = Host::with_two_sensors();
    host.register_trunk(&[200]);
    let ignored = host.send_request((PBX, CARRIER), "OPTIONS", &[]);
    assert_eq!(repeat_unanswered(&mut host, &ignored), Unknown);
    host.answer(&ignored, 404, &[]);
    let sent = host.send_request((PBX, CARRIER), "OPTIONS", &[]);
    assert_eq!(host.outcomes_after(30).carriers, Works);
    assert_eq!(repeat_unanswered(&mut host, &sent), carrier_fails(Silent));
    host.restart_palisade(600);
    assert_eq!(host.outcomes_after(60).carriers, carrier_fails(Silent));
    host.answer(&sent, 200, &[]);
    assert_eq!(host.outcomes_after(0).carriers, Works);
}

#[test]
fn a_call_without_any_response_fails_while_one_that_is_tried_does_not() {
    let mut host = Host::with_two_sensors();
    host.dial_out(1, 200);
    let tried = host.send_from_system(CARRIER, "INVITE", 2, &[]);
    host.answer(&tried, 100, &[]);
    assert_eq!(repeat_unanswered(&mut host, &tried), Works);
    let lost = host.send_from_system(CARRIER, "INVITE", 3, &[]);
    assert_eq!(repeat_unanswered(&mut host, &lost), carrier_fails(Silent));
    assert_eq!(host.summary().failed_percent, Some(50));
    host.dial_out(4, 486);
    assert_eq!(host.outcomes_after(0).carriers, Works);
}

#[test]
fn a_refused_trunk_outlasts_other_accounts_a_full_table_restarts_and_days() {
    let mut host = Host::new();
    register_trunk_account(&mut host, "line1", 403);
    assert_eq!(host.outcomes_after(10).trunks, carrier_fails(Refuses(403)));
    for number in 2..200 {
        register_trunk_account(&mut host, &format!("line{number}"), 200);
    }
    host.summary();
    host.tracker.restarted(&SYSTEM, host.wire.now);
    host.restart_palisade(600);
    let summary = host.summary_after(200_000);
    assert_eq!(
        (summary.outcomes.trunks, summary.trunks.len()),
        (carrier_fails(Refuses(403)), 64)
    );
    assert_eq!(summary.trunks[0].account.visible(), "line1");
    register_trunk_account(&mut host, "line1", 200);
    assert_eq!(host.outcomes_after(0).trunks, Works);
}

#[test]
fn a_trunk_that_runs_out_is_expired_until_it_signs_off() {
    let mut host = Host::new();
    host.register_trunk(&[200]);
    assert_eq!(
        [609, 1].map(|seconds| host.trunks_after(seconds)),
        [[TrunkState::Registered], [TrunkState::Expired]]
    );
    assert_eq!(host.outcomes_after(200_000).trunks, carrier_fails(Expired));
    host.send_register_to_carrier(&[("Expires", "0")]);
    assert_eq!(host.outcomes_after(0).trunks, Works);
}

#[test]
fn a_registration_lasts_from_the_answer_that_the_system_has_got() {
    let mut host = Host::new();
    let sent = host.send_register_to_carrier(&[]);
    for _ in 0..2 {
        host.send((sent.from, sent.to), &sent.bytes);
        host.answer(&sent, 200, &[("Contact", "<sip:s@pbx>;expires=600")]);
        host.summary_after(30);
    }
    assert_eq!(
        [570, 20].map(|seconds| host.outcomes_after(seconds).trunks),
        [Works, carrier_fails(Expired)]
    );
}

#[test]
fn a_trunk_whose_renewal_may_have_been_missed_gets_its_time_again() {
    let mut host = Host::new();
    host.register_trunk(&[200]);
    host.summary_after(580);
    host.restart_palisade(10);
    assert_eq!(
        [600, 10].map(|seconds| host.outcomes_after(seconds).trunks),
        [Works, carrier_fails(Expired)]
    );
}

#[test]
fn a_dismissed_trunk_is_forgotten_until_it_is_refused_again() {
    let mut host = Host::new();
    register_trunk_account(&mut host, "line1", 403);
    register_trunk_account(&mut host, "line2", 200);
    host.summary_after(10);
    let at = host.wire.now;
    host.dismiss(Part::Trunks);
    assert_eq!(host.trunks_after(10), [TrunkState::Registered]);
    register_trunk_account(&mut host, "line1", 403);
    host.summary_after(10);
    host.tracker.dismiss(&SYSTEM, Part::Trunks, at);
    assert_eq!(host.outcomes_after(0).trunks, carrier_fails(Refuses(403)));
}
