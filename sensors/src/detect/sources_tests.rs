use std::net::Ipv4Addr;

use super::*;

const VICTIM: u32 = 7;

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_seconds(1_000_000 + seconds)
}

fn limits() -> Limits {
    Limits::default()
}

fn plain_request(user: u32, victim: u32) -> PlainRequest {
    PlainRequest {
        callee: Callee {
            user,
            victim,
            port: 5060,
        },
        is_heard: true,
        is_down: false,
        is_registrar: false,
    }
}

fn callee_from_port(user: u32, port: u16) -> Callee {
    Callee {
        user,
        victim: VICTIM,
        port,
    }
}

fn unsuccessful_user_count(source: &Source, now: u64) -> Option<u32> {
    source
        .unsuccessful_users(VICTIM, limits().users, false, |_| false, at(now))
        .map(|amount| amount.count)
}

#[test]
fn users_that_were_refused_count_at_once() {
    let mut source = Source::default();
    for user in 1..=7 {
        source.record_refusal(callee_from_port(user, 5060), false, &limits(), at(0));
        source.record_refusal(callee_from_port(user, 5060), false, &limits(), at(0));
    }
    assert_eq!(unsuccessful_user_count(&source, 0), None);
    source.record_refusal(callee_from_port(8, 5060), false, &limits(), at(0));
    assert_eq!(unsuccessful_user_count(&source, 0), Some(8));
    assert_eq!(
        unsuccessful_user_count(&source, 60),
        None,
        "the requests expire after a minute"
    );
}

#[test]
fn a_phone_has_time_to_answer_its_challenge() {
    let mut source = Source::default();
    for user in 1..=10 {
        source.record_plain_request(plain_request(user, VICTIM), &limits(), at(0));
        source.record_challenge(user, false, at(0));
    }
    assert_eq!(unsuccessful_user_count(&source, 2), None);
    assert_eq!(unsuccessful_user_count(&source, 3), Some(10));
    for user in 1..=5 {
        source.clear_open_request(user, Some(VICTIM));
    }
    assert_eq!(unsuccessful_user_count(&source, 3), None);
}

#[test]
fn a_phones_time_begins_with_the_challenge() {
    let mut office = Source::default();
    for user in 1..=10 {
        office.record_plain_request(plain_request(user, VICTIM), &limits(), at(0));
    }
    // After an outage, the registrar has many phones to answer.
    for user in 1..=10 {
        office.record_challenge(user, false, at(6));
    }
    assert_eq!(unsuccessful_user_count(&office, 6), None);
    assert_eq!(unsuccessful_user_count(&office, 8), None);
    assert_eq!(unsuccessful_user_count(&office, 9), Some(10));
}

#[test]
fn a_fast_scanner_is_late_too() {
    for each_second in [3, 10, 100] {
        let mut source = Source::default();
        let triggered = (0..10).find(|second| {
            for number in 0..each_second {
                let user = *second as u32 * each_second + number + 1;
                source.record_plain_request(plain_request(user, VICTIM), &limits(), at(*second));
                source.record_challenge(user, false, at(*second));
            }
            unsuccessful_user_count(&source, *second).is_some()
        });
        assert!(
            triggered.is_some_and(|second| second <= 6),
            "{each_second} a second: {triggered:?}"
        );
    }
}

#[test]
fn refusals_are_not_evicted_by_challenges_or_requests() {
    let mut source = Source::default();
    for user in 1..=7 {
        source.record_refusal(callee_from_port(user, 5060), false, &limits(), at(0));
    }
    for user in 100..=130 {
        source.record_plain_request(plain_request(user, VICTIM), &limits(), at(1));
        source.record_challenge(user, false, at(1));
    }
    assert_eq!(unsuccessful_user_count(&source, 1), None);
    source.record_plain_request(plain_request(8, VICTIM), &limits(), at(1));
    source.record_refusal(callee_from_port(8, 5060), false, &limits(), at(1));
    assert_eq!(unsuccessful_user_count(&source, 1), Some(8));
}

#[test]
fn requests_without_a_response_keep_no_entry() {
    let mut source = Source::default();
    for user in 1..=20 {
        source.record_plain_request(plain_request(user, VICTIM), &limits(), at(0));
        source.record_unchallenged_response(
            callee_from_port(100 + user, 20_000 + user as u16),
            &limits(),
            at(0),
        );
    }
    for user in 200..=208 {
        source.record_plain_request(plain_request(user, VICTIM), &limits(), at(1));
        source.record_challenge(user, false, at(1));
    }
    assert_eq!(unsuccessful_user_count(&source, 4), Some(9));
}

#[test]
fn phones_of_a_silent_registrar_are_no_attackers() {
    let mut source = Source::default();
    for user in 1..=16 {
        source.record_plain_request(plain_request(user, VICTIM), &limits(), at(0));
    }
    assert_eq!(unsuccessful_user_count(&source, 10), None);
    let unseen = source.unsuccessful_users(VICTIM, limits().users, true, |_| false, at(10));
    assert_eq!(
        unseen.map(|amount| amount.count),
        Some(16),
        "but not where its responses are never seen"
    );
}

#[test]
fn phones_that_ask_for_themselves_differ_from_a_scanner() {
    let mut office = Source::default();
    let mut scanner = Source::default();
    for user in 1..=10 {
        office.record_unchallenged_response(
            callee_from_port(user, 20_000 + user as u16),
            &limits(),
            at(0),
        );
        scanner.record_unchallenged_response(callee_from_port(user, 5060), &limits(), at(0));
    }
    assert_eq!(unsuccessful_user_count(&office, 0), None);
    assert_eq!(unsuccessful_user_count(&scanner, 0), Some(10));
}

#[test]
fn answers_that_were_received_are_proof() {
    let mut source = Source::default();
    for user in 1..=8 {
        source.record_refusal(callee_from_port(user, 5060), false, &limits(), at(0));
        source.record_receipt(user);
    }
    let amount = source.unsuccessful_users(VICTIM, limits().users, false, |_| false, at(0));
    assert_eq!(
        amount,
        Some(UnsuccessfulUsers {
            count: 8,
            is_proven: true
        })
    );
}

#[test]
fn a_sweep_is_several_victims_where_the_source_has_no_business() {
    let mut source = Source::default();
    for victim in 1..=3 {
        source.record_plain_request(plain_request(1, victim), &limits(), at(0));
    }
    assert_eq!(
        source.unsuccessful_victims(&limits(), at(2)),
        None,
        "credentials may come"
    );
    assert_eq!(source.unsuccessful_victims(&limits(), at(3)), Some(3));
    assert_eq!(source.unsuccessful_victims(&limits(), at(61)), None);
    let mut slow = Source::default();
    for victim in 1..=5 {
        slow.record_plain_request(
            plain_request(1, victim),
            &limits(),
            at(u64::from(victim) * 600),
        );
    }
    assert_eq!(slow.unsuccessful_victims(&limits(), at(3_010)), Some(5));
    source.clear_open_request(1, Some(2));
    assert_eq!(source.unsuccessful_victims(&limits(), at(4)), None);
}

#[test]
fn a_system_that_asks_each_phone_for_its_user_is_no_scanner() {
    let mut source = Source::default();
    for phone in 1..=12 {
        source.record_plain_request(plain_request(100 + phone, phone), &limits(), at(0));
        source.record_refusal(
            Callee {
                user: 100 + phone,
                victim: phone,
                port: 5060,
            },
            false,
            &limits(),
            at(0),
        );
    }
    for phone in 1..=12 {
        assert_eq!(
            source.unsuccessful_users(phone, limits().users, false, |_| false, at(5)),
            None
        );
    }
    assert_eq!(source.unsuccessful_victims(&limits(), at(5)), None);
}

#[test]
fn offences_are_counted_within_their_window() {
    let mut source = Source::default();
    let limit = Limit {
        count: 25,
        within: Duration::from_secs(30),
    };
    let mut count_violation =
        |second| source.count_violation(ViolationCounter::Malformed, 1, limit, at(second));
    assert_eq!(
        (0..25)
            .filter_map(|_| count_violation(0))
            .collect::<Vec<_>>(),
        [25]
    );
    assert_eq!(count_violation(29), Some(26));
    assert_eq!(count_violation(30), None);
}

#[test]
fn one_source_is_looked_at_once() {
    let mut source = Source::default();
    for victim in 1..=3 {
        source.record_plain_request(plain_request(1, victim), &limits(), at(0));
    }
    assert!(source.claim_check(&limits()));
    assert!(!source.claim_check(&limits()));
    source.mark_check_done();
    assert!(source.claim_check(&limits()));
}

#[test]
fn a_full_table_admits_only_returning_sources() {
    let mut sources = Sources::new(Key::new([1; 16]));
    let address = |number: u32| IpAddr::V4(Ipv4Addr::from_bits(number));
    let capacity = u32::try_from(CAPACITY).unwrap();
    for number in 0..capacity {
        assert!(sources.entry_or_insert(address(number), at(0)).is_some());
    }
    for number in capacity..capacity * 2 {
        assert!(sources.entry_or_insert(address(number), at(0)).is_none());
    }
    assert!(
        sources.get(address(0)).is_some(),
        "strangers evict no known source"
    );
    assert!(sources.entry_or_insert(address(capacity), at(1)).is_some());
    assert!(sources.get(address(0)).is_none());
}
