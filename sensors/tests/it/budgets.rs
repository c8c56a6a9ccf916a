//! Every guesser eventually uses up its budget of wrong passwords, even as a known source.

use std::net::SocketAddrV4;
use std::time::Duration;

use log_format::event::{KnownSource, Rule, Sanction, Scope};

use crate::pjsip::{
    RequestSpec, Scenario, TESTED_SOURCE, drops_of_source, request_spec, wire_with_customers,
};
use crate::wire::{PBX, Wire};

/// Makes the guess with this number.
type Guess = fn(&mut Wire, u16);

/// The guesses until the whole address is dropped; 200 at most.
fn guesses_until_dropped(wire: &mut Wire, guess: impl Fn(&mut Wire, u16)) -> u16 {
    let is_stopped = |wire: &Wire| {
        drops_of_source(wire)
            .iter()
            .any(|(scope, _)| matches!(scope, Scope::Address | Scope::AroundPhones))
    };
    let mut numbers = 1..200;
    let stopped = numbers.find(|number| {
        guess(wire, *number);
        is_stopped(wire)
    });
    stopped.unwrap_or(200)
}

fn guess_from_new_port(wire: &mut Wire, number: u16) {
    request_spec("REGISTER", 10_000 + number, 31).authenticate(wire, 401);
}

#[test]
fn a_unknown_source_has_ten_guesses_in_every_form() {
    let forms: [(&str, Guess); 8] = [
        ("from the port of DNS", |wire, _| {
            request_spec("REGISTER", 53, 31).authenticate(wire, 401)
        }),
        ("by calls that get 403", |wire, _| {
            request_spec("INVITE", 7_000, 31).authenticate(wire, 403)
        }),
        ("with a nonce count", |wire, number| {
            let nonce = request_spec("OPTIONS", 7_000, 31).exchange(wire, 401);
            request_spec("OPTIONS", 7_000, 31)
                .with_credentials(wire, "pbx", &nonce, 1 + u32::from(number))
                .exchange(wire, 401);
        }),
        ("behind another realm", |wire, _| {
            let nonce = request_spec("MESSAGE", 7_000, 31).exchange(wire, 401);
            request_spec("MESSAGE", 7_000, 31)
                .with_credentials(wire, "x", &nonce, 1)
                .with_credentials(wire, "PBX", &nonce, 1)
                .exchange(wire, 401);
        }),
        ("with a nonce of his own", |wire, _| {
            _ = request_spec("INVITE", 7_000, 31)
                .with_credentials(wire, "pbx", "x", 1)
                .exchange(wire, 401)
        }),
        ("with the response sent elsewhere", |wire, number| {
            let guess = request_spec("REGISTER", 7_000, 31).answering_challenge(wire);
            RequestSpec {
                via: ";maddr=192.0.2.99",
                ..guess
            }
            .send_request(wire, 900_000 + u64::from(number));
        }),
        (
            "after a request with the same branch that is refused as bad",
            |wire, number| {
                let guess = request_spec("REGISTER", 7_000, 31).answering_challenge(wire);
                let branch = 900_000 + u64::from(number);
                for status in [400, 401] {
                    guess.send_request(wire, branch);
                    guess.respond(wire, branch, status);
                }
            },
        ),
        ("after an answer that nobody asked for", |wire, number| {
            RequestSpec {
                from: PBX,
                to: SocketAddrV4::new(TESTED_SOURCE.into(), 5060),
                ..request_spec("REGISTER", 0, 1)
            }
            .respond(wire, 7, 200);
            guess_from_new_port(wire, number);
        }),
    ];
    for (name, form) in forms {
        assert_eq!(
            guesses_until_dropped(&mut wire_with_customers(), form),
            10,
            "{name}"
        );
    }
}

#[test]
fn a_unknown_source_has_ten_guesses_whatever_the_system_says_to_them() {
    for (method, status) in ["REGISTER", "INVITE", "SUBSCRIBE"]
        .into_iter()
        .flat_map(|method| [400, 500, 503, 603].map(|status| (method, status)))
    {
        assert_eq!(
            guesses_until_dropped(&mut wire_with_customers(), |wire, _| request_spec(
                method, 7_000, 31
            )
            .authenticate(wire, status)),
            10,
            "{method} {status}"
        );
    }
}

#[test]
fn a_guess_without_a_response_counts_when_he_goes_on() {
    let unanswered = |method, accounts: u16, millis| {
        guesses_until_dropped(&mut wire_with_customers(), |wire, number| {
            request_spec(method, 7_000, 31 + number % accounts)
                .answering_challenge(wire)
                .send_request(wire, 900_000 + u64::from(number));
            wire.idle(Duration::from_millis(millis));
        })
    };
    assert_eq!(
        ["REGISTER", "INVITE", "OPTIONS"].map(|method| unanswered(method, 1, 0)),
        [11; 3]
    );
    assert_eq!(
        unanswered("REGISTER", 100, 100),
        22,
        "he looks like a gateway with dead lines"
    );
    assert_eq!(
        unanswered("REGISTER", 100, 40),
        43,
        "these wait for a second"
    );
    assert_eq!(
        unanswered("REGISTER", 100, 40_000),
        16,
        "these count when they expire"
    );
}

#[test]
fn calls_that_the_system_has_tried_are_no_guesses() {
    let count = guesses_until_dropped(&mut wire_with_customers(), |wire, number| {
        let call = request_spec("INVITE", 7_000, 31).answering_challenge(wire);
        let branch = 900_000 + u64::from(number);
        call.send_request(wire, branch);
        wire.send(
            call.to,
            call.from,
            &call.message_bytes("SIP/2.0 100 Trying", branch, "", &[]),
        );
        if number % 2 == 0 {
            call.respond(wire, branch, 503);
        }
        wire.idle(Duration::from_secs(1));
    });
    assert_eq!(count, 200);
}

#[test]
fn known_source_that_he_gets_himself_buys_fifty() {
    fn asked_by(wire: &mut Wire, from: SocketAddrV4, method: &'static str) -> RequestSpec {
        wire.wait(Duration::from_secs(1));
        RequestSpec {
            from,
            to: SocketAddrV4::new(TESTED_SOURCE.into(), 5060),
            ..request_spec(method, 0, "trial")
        }
    }
    let scenarios: [(&str, Scenario); 4] = [
        ("one account", |wire| {
            request_spec("REGISTER", 7_000, "trial").authenticate(wire, 200)
        }),
        ("one account in five spellings", |wire| {
            for (user, host) in [
                ("trial", "a"),
                ("Trial", "b"),
                ("trial@c", "c"),
                ("trial ", "d"),
                ("tri\\al", "e"),
            ] {
                RequestSpec {
                    host,
                    ..request_spec("REGISTER", 7_000, user)
                }
                .authenticate(wire, 200);
            }
        }),
        ("the system checks him", |wire| {
            asked_by(wire, PBX, "OPTIONS").exchange(wire, 200);
        }),
        ("a rented server registers with him", |wire| {
            asked_by(wire, "198.51.100.99:5060".parse().unwrap(), "REGISTER")
                .authenticate(wire, 200);
        }),
    ];
    for (name, scenario) in scenarios {
        let mut wire = wire_with_customers();
        scenario(&mut wire);
        assert_eq!(
            guesses_until_dropped(&mut wire, guess_from_new_port),
            50,
            "{name}"
        );
    }
}

/// Registers the guesser's own account at a port and guesses there. The ports descend, so that each
/// one replaces the last once the list of the account's ports is full.
fn guess_from_new_phone(wire: &mut Wire, number: u16) {
    request_spec("REGISTER", 20_000 - number, "trial").authenticate(wire, 200);
    request_spec("NOTIFY", 20_000 - number, 31).authenticate(wire, 401);
}

/// A wire on which the guesser's account works from as many ports as the list holds.
fn wire_with_full_port_list() -> Wire {
    let mut wire = wire_with_customers();
    for port in 30_000..30_016 {
        request_spec("REGISTER", port, "trial").authenticate(&mut wire, 200);
    }
    wire
}

#[test]
fn a_port_that_replaces_another_brings_no_new_second_line() {
    let mut wire = wire_with_full_port_list();
    let first_drop = (1..200).find(|number| {
        guess_from_new_phone(&mut wire, *number);
        !drops_of_source(&wire).is_empty()
    });
    assert_eq!(first_drop, Some(52), "a second line has two tries");
}

#[test]
fn a_closed_port_counts_for_its_account_after_another_has_replaced_it() {
    let mut wire = wire_with_full_port_list();
    // The second line stays at a port that is not replaced.
    request_spec("NOTIFY", 30_015, 31).authenticate(&mut wire, 401);
    for number in 1..=50 {
        guess_from_new_phone(&mut wire, number);
    }
    assert_eq!(drops_of_source(&wire).len(), 1);
    guess_from_new_phone(&mut wire, 51);
    assert_eq!(
        drops_of_source(&wire).len(),
        17,
        "the second closed port closes all of the account"
    );
}

#[test]
fn the_second_line_of_a_replaced_port_is_spared_at_any_port_of_its_account() {
    let mut wire = wire_with_full_port_list();
    request_spec("REGISTER", 30_000, 31).authenticate(&mut wire, 401);
    request_spec("REGISTER", 40_000, "trial").authenticate(&mut wire, 200);
    for _ in 0..12 {
        wire.idle(Duration::from_secs(10));
        request_spec("REGISTER", 30_015, 31).authenticate(&mut wire, 401);
    }
    assert_eq!(wire.engine.statistics().auth_failures, 0);
}

#[test]
fn his_own_success_with_the_same_branch_clears_no_guess() {
    let mut wire = wire_with_customers();
    request_spec("REGISTER", 7_000, "trial").authenticate(&mut wire, 200);
    let count = guesses_until_dropped(&mut wire, |wire, number| {
        let attempts = [(31.to_string(), 401), ("trial".to_owned(), 200)].map(|(user, status)| {
            (
                request_spec("REGISTER", 10_000 + number, user).answering_challenge(wire),
                status,
            )
        });
        let branch = 900_000 + u64::from(number);
        for (request, _) in &attempts {
            request.send_request(wire, branch);
        }
        for (request, status) in &attempts {
            request.respond(wire, branch, *status);
        }
    });
    assert_eq!(count, 50);
}

#[test]
fn a_success_that_the_server_repeats_for_a_guess_clears_none() {
    for pause in [0, 33] {
        let mut wire = wire_with_customers();
        request_spec("REGISTER", 7_000, "trial").authenticate(&mut wire, 200);
        let count = guesses_until_dropped(&mut wire, |wire, number| {
            if number == 40 {
                let valid = request_spec("REGISTER", 7_000, "trial").answering_challenge(wire);
                valid.send_request(wire, 900_000);
                valid.respond(wire, 900_000, 200);
                wire.wait(Duration::from_secs(pause));
                request_spec("REGISTER", 7_000, 31)
                    .answering_challenge(wire)
                    .send_request(wire, 900_000);
                valid.respond(wire, 900_000, 200);
            }
            guess_from_new_port(wire, number);
        });
        assert_eq!(count, 50, "after {pause} s");
    }
}

#[test]
fn his_working_account_excuses_no_guess_with_the_same_branch() {
    let mut wire = wire_with_customers();
    request_spec("REGISTER", 7_000, "trial").authenticate(&mut wire, 200);
    for number in 0..12 {
        let wire = &mut wire;
        let guess = RequestSpec {
            realm: "other",
            ..request_spec("REGISTER", 7_000, 31)
        };
        let nonce = guess.exchange(wire, 401);
        let guess = guess.with_credentials(wire, "other", &nonce, 1);
        let valid = request_spec("REGISTER", 7_000, "trial").answering_challenge(wire);
        let branch = 900_000 + number;
        guess.send_request(wire, branch);
        valid.send_request(wire, branch);
        guess.respond(wire, branch, 401);
        valid.respond(wire, branch, 200);
    }
    assert_eq!(
        drops_of_source(&wire).first().map(|(scope, _)| *scope),
        Some(Scope::PortAtSystem(7_000))
    );
}

#[test]
fn proven_and_forgeable_guesses_together_are_reported_at_the_budget() {
    let mut wire = wire_with_customers();
    request_spec("REGISTER", 7_000, "trial").authenticate(&mut wire, 200);
    for number in 0..25 {
        assert_eq!(wire.verdicts.len(), 0, "{number}");
        guess_from_new_port(&mut wire, number);
        request_spec("REGISTER", 20_000 + number, 31)
            .with_credentials(&mut wire, "pbx", "x", 1)
            .exchange(&mut wire, 401);
    }
    assert_eq!(
        (wire.verdicts.len(), drops_of_source(&wire)),
        (1, Vec::new())
    );
}

#[test]
fn calls_that_need_no_password_make_no_account_work() {
    let mut wire = wire_with_customers();
    for user in 0..8 {
        let nonce = RequestSpec {
            called: "menu".to_owned(),
            ..request_spec("INVITE", 7_000, 31)
        }
        .exchange(&mut wire, 401);
        let public = RequestSpec {
            called: "menu".to_owned(),
            ..request_spec("INVITE", 7_000, format!("guest{user}"))
        };
        public
            .with_credentials(&mut wire, "pbx", &nonce, 1)
            .exchange(&mut wire, 200);
    }
    assert_eq!(guesses_until_dropped(&mut wire, guess_from_new_port), 10);
}

#[test]
fn a_partner_of_one_system_is_a_unknown_source_at_another() {
    let other = "198.51.100.77".parse().unwrap();
    let mut wire = wire_with_customers();
    wire.engine.set_policy(sensors::Policy {
        partners: vec![(other, TESTED_SOURCE.into())],
        ..Default::default()
    });
    assert_eq!(guesses_until_dropped(&mut wire, guess_from_new_port), 10);
}

#[test]
fn a_guesser_behind_a_proxy_is_reported_with_his_accounts_also_after_a_restart() {
    let mut before = wire_with_customers();
    for user in 50..56 {
        request_spec("REGISTER", 5060, user).authenticate(&mut before, 200);
    }
    let known_sources: Vec<KnownSource> = before.engine.drain_known_sources(before.now);
    let mut after = wire_with_customers();
    for known_source in &known_sources {
        after.engine.restore_known_sources(
            known_source,
            after.now,
            after.now.after(Duration::from_secs(3_600)),
        );
    }
    for mut wire in [before, after] {
        assert_eq!(
            guesses_until_dropped(&mut wire, |wire, number| request_spec(
                "REGISTER",
                5060,
                900 + number % 2
            )
            .authenticate(wire, 401)),
            200
        );
        let reported: Vec<_> = wire
            .verdicts
            .iter()
            .map(|verdict| &verdict.observed)
            .collect();
        assert_eq!(
            reported
                .iter()
                .map(|seen| seen.sanction)
                .collect::<Vec<_>>(),
            [Sanction::Observe]
        );
        assert_eq!(reported[0].account.as_bytes(), b"901, 900");
        assert_eq!(
            wire.auth_failures(wire.now.after(Duration::from_secs(5))),
            [],
            "the leader would block the address"
        );
    }
}

#[test]
fn a_registered_source_that_walks_the_users_loses_its_port() {
    let mut wire = wire_with_customers();
    request_spec("REGISTER", 7_000, "trial").authenticate(&mut wire, 200);
    for user in 0..60 {
        request_spec("REGISTER", 7_000, 500 + user).exchange(&mut wire, 404);
    }
    assert_eq!(drops_of_source(&wire), []);
    for user in 60..200 {
        request_spec("REGISTER", 7_000, 500 + user).exchange(&mut wire, 404);
    }
    assert_eq!(
        drops_of_source(&wire),
        [(Scope::PortAtSystem(7_000), Sanction::SoftBlock)]
    );
}

#[test]
fn a_slow_scan_is_no_monitoring() {
    let mut wire = wire_with_customers();
    for last_octet in 100..112 {
        let number = wire.fresh_number();
        RequestSpec {
            to: SocketAddrV4::new([198, 51, 100, last_octet].into(), 5060),
            ..request_spec("OPTIONS", 7_000, "x")
        }
        .send_request(&mut wire, number);
        wire.idle(Duration::from_secs(2));
    }
    assert_eq!(
        wire.verdicts
            .iter()
            .map(|verdict| verdict.observed.rule)
            .collect::<Vec<_>>(),
        [Rule::Sweep]
    );
}
