use std::net::Ipv4Addr;

use super::*;
use crate::detect::protected::Neighbours;

const SOURCE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const VICTIM: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1));
const UNKNOWN_SOURCE: SourceFacts = SourceFacts {
    is_known: false,
    is_only_caller: false,
    is_from_sip_port: false,
    is_registration: true,
    is_system_new: false,
    checks_old_nonces: false,
    may_have_valid_nonce: true,
    neighbours: Neighbours {
        port: PortUsage::Idle,
        accounts: 0,
        is_unsure: false,
    },
    is_account_attacked: false,
    may_be_own_system: false,
};

/// A known source, at a port with this use.
const fn known_source_at(port: PortUsage) -> SourceFacts {
    SourceFacts {
        is_known: true,
        neighbours: Neighbours {
            port,
            ..UNKNOWN_SOURCE.neighbours
        },
        ..UNKNOWN_SOURCE
    }
}

fn rule() -> BadRegistrations {
    BadRegistrations::new(&Policy::default(), Key::new([5; 16]))
}

fn at(milliseconds: u64) -> Timestamp {
    Timestamp::from_nanos(1_000_000_800_000_000_000 + milliseconds * 1_000_000)
}

/// A proven wrong password from port 5060.
fn wrong_password(account: u64, milliseconds: u64) -> AuthFailure {
    AuthFailure {
        at: at(milliseconds),
        account: account as u32,
        users: account as u32,
        message: (account * 1_000_003 + milliseconds) as u32,
        name: account as u32,
        port: 5060,
        strength: Strength::Proven,
        ambiguity: Ambiguity::None,
        is_connected: false,
        is_at_phone: false,
        is_in_use: false,
        earlier_failures: 0,
    }
}

fn outcome(rule: &mut BadRegistrations, auth_failure: AuthFailure, facts: SourceFacts) -> Outcome {
    rule.record_auth_failure((SOURCE, VICTIM), auth_failure, facts, |_| true)
        .unwrap()
}

/// Plays failed authentications. Returns each verdict that does not wait and differs from all
/// before it, with the number of its failed authentication from 1.
fn verdicts(
    facts: SourceFacts,
    auth_failures: impl IntoIterator<Item = AuthFailure>,
) -> Vec<(u32, Triggered)> {
    let mut rule = rule();
    let mut found_verdicts = Vec::<(u32, Triggered)>::new();
    for (auth_failure, number) in auth_failures.into_iter().zip(1..) {
        let outcome = outcome(&mut rule, auth_failure, facts);
        let kind =
            |triggered: &Triggered| (triggered.scope, triggered.evidence, triggered.max_sanction);
        let is_new = |new: &Triggered| {
            !outcome.awaits_success
                && found_verdicts
                    .iter()
                    .all(|(_, known)| kind(known) != kind(new))
        };
        found_verdicts.extend(
            outcome
                .triggered
                .filter(is_new)
                .map(|triggered| (number, triggered)),
        );
    }
    found_verdicts
}

/// Feeds in failed authentications and returns the scope of each drop; `None` if the attack is only
/// reported.
fn dropped_scopes(
    facts: SourceFacts,
    auth_failures: impl IntoIterator<Item = AuthFailure>,
) -> Vec<(u32, Option<Scope>)> {
    let dropped = |triggered: Triggered| {
        (triggered.max_sanction != Sanction::Observe).then_some(triggered.scope)
    };
    verdicts(facts, auth_failures)
        .into_iter()
        .map(|(number, triggered)| (number, dropped(triggered)))
        .collect()
}

/// The evidence of failed authentications of these strengths, a second apart.
fn evidences(strengths: &[Strength]) -> Vec<(u32, Evidence)> {
    let auth_failures = strengths
        .iter()
        .zip(0..)
        .map(|(kind, iteration)| AuthFailure {
            strength: *kind,
            ..wrong_password(1, iteration * 1_000)
        });
    verdicts(UNKNOWN_SOURCE, auth_failures)
        .into_iter()
        .map(|(number, triggered)| (number, triggered.evidence))
        .collect()
}

/// Quick guesses at one account, each from a new port.
fn from_new_ports(count: u16) -> impl Iterator<Item = AuthFailure> {
    (0..count).map(|iteration| AuthFailure {
        port: 30_000 + iteration,
        ..wrong_password(1, iteration.into())
    })
}

#[test]
fn the_tenth_auth_failure_triggers_and_weak_ones_count_half() {
    assert_eq!(evidences(&[Strength::Proven; 30]), [(10, Evidence::Proven)]);
    assert_eq!(evidences(&[Strength::Weak; 25]), [(20, Evidence::Unproven)]);
}

#[test]
fn proof_upgrades_an_unproven_verdict() {
    let strengths = [[Strength::Unproven; 10], [Strength::Proven; 10]].concat();
    assert_eq!(
        evidences(&strengths),
        [(10, Evidence::Unproven), (20, Evidence::Proven)]
    );
}

#[test]
fn a_few_replayed_proofs_among_forged_auth_failures_prove_nothing() {
    let strengths = [Strength::Unproven, Strength::Unproven, Strength::Proven].repeat(20);
    assert_eq!(evidences(&strengths), [(10, Evidence::Unproven)]);
}

#[test]
fn auth_failures_older_than_a_minute_do_not_count() {
    for (gap, expected) in [(6_667, None), (6_666, Some(Rule::BadRegistrations))] {
        let triggered = verdicts(
            UNKNOWN_SOURCE,
            (0..29).map(|number| wrong_password(1, number * gap)),
        );
        assert_eq!(
            triggered.first().map(|(_, triggered)| triggered.rule),
            expected,
            "every {gap} ms"
        );
    }
}

#[test]
fn a_success_clears_its_own_account_only() {
    for (account, is_registered, left) in [(1, true, 0), (1, false, 0), (2, true, 9), (2, false, 9)]
    {
        let mut rule = rule();
        for number in 0..9 {
            let _ = outcome(&mut rule, wrong_password(1, number), UNKNOWN_SOURCE);
        }
        rule.clear((SOURCE, VICTIM), account, account, is_registered);
        assert_eq!(
            outcome(&mut rule, wrong_password(1, 10), UNKNOWN_SOURCE).failures_in_day,
            left + 1,
            "{account} {is_registered}"
        );
    }
}

#[test]
fn forged_sources_evict_no_proven_one() {
    let mut rule = rule();
    for number in 0..9 {
        let _ = outcome(&mut rule, wrong_password(1, number), UNKNOWN_SOURCE);
    }
    for number in 0..(UNPROVEN_CAPACITY as u32 + 1_000) {
        let forged = AuthFailure {
            strength: Strength::Unproven,
            ..wrong_password(1, 20)
        };
        rule.record_auth_failure(
            (Ipv4Addr::from_bits(number).into(), VICTIM),
            forged,
            UNKNOWN_SOURCE,
            |_| true,
        );
    }
    assert_eq!(
        (rule.source_count(), rule.evicted()),
        (UNPROVEN_CAPACITY + 1, 1_000)
    );
    assert!(
        outcome(&mut rule, wrong_password(1, 21), UNKNOWN_SOURCE)
            .triggered
            .is_some()
    );
}

/// Plays 200 failed authentications with this gap in seconds. Returns the first that triggers a
/// rule.
fn first_trigger_with_gap(gap: u64, accounts: u64, is_in_use: bool) -> Option<(u32, Rule, Scope)> {
    // The gaps are uneven, like the pauses of an attack tool.
    let auth_failures = (0..200).map(|number| {
        wrong_password(
            number % accounts,
            number * gap * 1_000 + number % 2 * gap * 700,
        )
    });
    let auth_failures = auth_failures.map(|auth_failure| AuthFailure {
        is_in_use,
        ..auth_failure
    });
    verdicts(UNKNOWN_SOURCE, auth_failures)
        .first()
        .map(|(number, triggered)| (*number, triggered.rule, triggered.scope))
}

#[test]
fn slow_guessing_is_seen_in_an_hour_and_very_slow_guessing_in_a_day() {
    assert_eq!(
        first_trigger_with_gap(60, 1, false),
        Some((30, Rule::SlowGuessing, Scope::Address))
    );
    assert_eq!(
        first_trigger_with_gap(60, 20, false),
        Some((15, Rule::SlowGuessing, Scope::Address)),
        "many accounts"
    );
    assert_eq!(
        first_trigger_with_gap(300, 1, false),
        Some((60, Rule::VerySlowGuessing, Scope::Address))
    );
    assert_eq!(
        first_trigger_with_gap(300, 1, true),
        None,
        "one known account"
    );
    assert_eq!(first_trigger_with_gap(2_400, 3, false), None);
}

#[test]
fn a_stale_phone_is_blocked_by_port_and_not_reported_to_the_cluster() {
    let auth_failures = || (0..60).map(|number| wrong_password(1, number * 30_000));
    assert_eq!(
        dropped_scopes(UNKNOWN_SOURCE, auth_failures()),
        [(30, Some(Scope::AddressPort(5060)))]
    );
    let mut rule = rule();
    assert_eq!(
        auth_failures()
            .position(|auth_failure| outcome(&mut rule, auth_failure, UNKNOWN_SOURCE).is_stale),
        Some(4)
    );
    assert_eq!(rule.drain(at(10_000_000)).len(), 1);
}

#[test]
fn a_source_with_known_source_loses_a_port_first_unless_phones_share_it() {
    let port = |port| Some(Scope::AddressPort(port));
    let ten_each = (0..50).map(|iteration| AuthFailure {
        port: 1 + iteration / 10,
        ..wrong_password(1, iteration.into())
    });
    let expected = [
        (10, port(1)),
        (20, port(2)),
        (30, port(3)),
        (40, port(4)),
        (50, Some(Scope::Address)),
    ];
    assert_eq!(
        dropped_scopes(known_source_at(PortUsage::Idle), ten_each),
        expected
    );
    let at_one = |port| {
        dropped_scopes(
            known_source_at(port),
            (0..400).map(|iteration| wrong_password(1, iteration)),
        )
    };
    assert_eq!(at_one(PortUsage::Phone), [(10, port(5060))]);
    assert_eq!(at_one(PortUsage::Trunk), [(10, None), (50, port(5060))]);
    assert_eq!(at_one(PortUsage::Shared), [(10, None)]);
}

#[test]
fn the_networks_of_one_customer_share_larger_budgets() {
    let first = |network: fn(u16) -> u16| {
        let mut rule = rule();
        (1..600).find_map(|iteration| {
            let source =
                std::net::Ipv6Addr::new(0x2001, 0xdb8, 1, network(iteration), 0, 0, 0, 1).into();
            let outcome = rule.record_auth_failure(
                (source, VICTIM),
                wrong_password(1, iteration.into()),
                UNKNOWN_SOURCE,
                |_| true,
            );
            outcome
                .unwrap()
                .triggered
                .map(|triggered| (iteration, triggered.scope))
        })
    };
    assert_eq!(
        first(|iteration| iteration / 3),
        Some((30, Scope::Prefix(56)))
    );
    assert_eq!(
        first(|iteration| iteration << 8),
        Some((100, Scope::Prefix(48)))
    );
}

#[test]
fn unproven_auth_failures_drop_no_source_with_known_source_and_hide_no_proven_ones() {
    let forged = |auth_failure| AuthFailure {
        strength: Strength::Unproven,
        ..auth_failure
    };
    assert_eq!(
        dropped_scopes(
            known_source_at(PortUsage::Idle),
            from_new_ports(400).map(forged)
        ),
        [(50, None)]
    );
    let mixed = from_new_ports(2_000).map(|auth_failure| {
        if auth_failure.port % 20 == 19 {
            auth_failure
        } else {
            forged(auth_failure)
        }
    });
    assert_eq!(
        dropped_scopes(known_source_at(PortUsage::Idle), mixed).last(),
        Some(&(1_000, Some(Scope::Address)))
    );
}

#[test]
fn the_auth_failures_of_a_known_source_never_reach_the_leader() {
    let mut rule = rule();
    for number in 0..40 {
        let _ = outcome(
            &mut rule,
            wrong_password(number, number),
            known_source_at(PortUsage::Idle),
        );
    }
    assert_eq!(rule.drain(at(10_000)), []);
}

#[test]
fn the_first_failures_of_many_accounts_wait_within_a_bound() {
    let crowd = |ambiguity, accounts| {
        let strength = if ambiguity == Ambiguity::OldNonce {
            Strength::Unproven
        } else {
            Strength::Proven
        };
        let auth_failures = (0..100).map(|iteration| AuthFailure {
            ambiguity,
            strength,
            ..wrong_password(iteration % accounts, iteration * 50)
        });
        verdicts(
            SourceFacts {
                is_registration: ambiguity != Ambiguity::Call,
                ..UNKNOWN_SOURCE
            },
            auth_failures,
        )[0]
        .0
    };
    assert_eq!(
        [4, 5, 10, 100].map(|accounts| crowd(Ambiguity::None, accounts)),
        [10, 11, 21, 21]
    );
    assert_eq!(
        [1, 4, 11, 100].map(|accounts| crowd(Ambiguity::OldNonce, accounts)),
        [10, 10, 12, 30]
    );
    assert_eq!(
        [4, 100].map(|accounts| crowd(Ambiguity::Call, accounts)),
        [10, 11]
    );
}

#[test]
fn a_message_counts_once_before_and_after_its_destination_is_translated() {
    let mut rule = rule();
    let mut counted = |account| {
        rule.record_auth_failure(
            (SOURCE, VICTIM),
            AuthFailure {
                account,
                ..wrong_password(1, 0)
            },
            UNKNOWN_SOURCE,
            |_| true,
        )
    };
    assert_eq!(
        [1, 2, 3].map(|account| counted(account).unwrap().is_new),
        [true, false, true]
    );
}

#[test]
fn unknown_sources_have_few_tries_at_an_account_under_attack() {
    // The owner may mistype too, and unknown sources always try such accounts.
    let auth_failures = || {
        [1, 1, 1, 1, 2, 1]
            .into_iter()
            .zip(0..)
            .map(|(account, iteration)| wrong_password(account, iteration))
    };
    let triggered = verdicts(
        SourceFacts {
            is_account_attacked: true,
            ..UNKNOWN_SOURCE
        },
        auth_failures(),
    );
    let first = triggered
        .first()
        .map(|(number, triggered)| (*number, triggered.rule, triggered.count));
    assert_eq!(first, Some((6, Rule::AccountUnderAttack, 5)));
    assert_eq!(
        verdicts(
            SourceFacts {
                is_account_attacked: true,
                ..known_source_at(PortUsage::Idle)
            },
            auth_failures()
        ),
        []
    );
}

#[test]
fn many_addresses_of_one_64_are_one_attacker() {
    let mut rule = rule();
    let scopes = (1..=10_u16).map(|number| {
        let source = IpAddr::V6(std::net::Ipv6Addr::new(
            0x2001, 0xdb8, 0, 1, 0, 0, 0, number,
        ));
        let outcome = rule.record_auth_failure(
            (source, VICTIM),
            wrong_password(1, number.into()),
            UNKNOWN_SOURCE,
            |_| true,
        );
        outcome.unwrap().triggered.map(|triggered| triggered.scope)
    });
    assert_eq!(
        scopes.skip_while(Option::is_none).collect::<Vec<_>>(),
        [Some(Scope::Prefix(64))]
    );
}

#[test]
fn if_a_rule_is_off_the_next_one_applies() {
    let mut rule = rule();
    let triggered = (0..40).find_map(|number| {
        let is_on = |rule| rule != Rule::BadRegistrations;
        let outcome = rule.record_auth_failure(
            (SOURCE, VICTIM),
            wrong_password(number % 2, number * 100),
            UNKNOWN_SOURCE,
            is_on,
        );
        outcome
            .unwrap()
            .triggered
            .map(|triggered| (number, triggered.rule))
    });
    assert_eq!(triggered, Some((29, Rule::SlowGuessing)));
}
