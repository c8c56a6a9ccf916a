//! Honest sources that do many doubtful things at once, before the sensor knows them.

use std::net::SocketAddrV4;
use std::time::Duration;

use log_format::event::{Rule, Scope};

use crate::pjsip::{
    RequestSpec, Scenario, TESTED_SOURCE, drops_of_source, register_customers, request_spec,
    wire_with_customers,
};
use crate::wire::{PBX, Wire};

fn phones(count: u16) -> impl Iterator<Item = RequestSpec> {
    (0..count).map(|index| request_spec("REGISTER", 3_000 + index, 50 + index))
}

fn call(number: impl ToString) -> RequestSpec {
    RequestSpec {
        called: number.to_string(),
        ..request_spec("INVITE", 5060, "+14155550123")
    }
}

/// Four systems with customers.
fn start_four_systems(wire: &mut Wire) -> [SocketAddrV4; 4] {
    let systems = [20, 21, 22, 23]
        .map(|last_octet| SocketAddrV4::new([198, 51, 100, last_octet].into(), 5060));
    for system in systems.iter() {
        register_customers(wire, *system);
    }
    systems
}

fn poll_four_systems(wire: &mut Wire, method: &'static str, status: u16, rounds: u32) {
    let systems = start_four_systems(wire);
    for _ in 0..rounds {
        for to in &systems {
            RequestSpec {
                to: *to,
                ..request_spec(method, 7_000, "watch")
            }
            .exchange(wire, status);
        }
        for _ in 0..120 {
            wire.idle(Duration::from_secs(1));
        }
    }
}

const CROWDS: [(&str, Scenario); 11] = [
    (
        "phones answer a proxy's realm and then the registrar's",
        |wire| {
            let first: Vec<RequestSpec> = phones(20)
                .map(|phone| {
                    RequestSpec {
                        realm: "edge",
                        ..phone
                    }
                    .answering_challenge(wire)
                })
                .collect();
            let second: Vec<RequestSpec> = first
                .into_iter()
                .map(|phone| {
                    RequestSpec {
                        realm: "pbx",
                        ..phone
                    }
                    .answering_challenge(wire)
                })
                .collect();
            for phone in &second {
                phone.exchange(wire, 200);
            }
        },
    ),
    ("phones bring old nonces", |wire| {
        let nonces: Vec<String> = phones(25)
            .map(|phone| {
                phone
                    .with_credentials(wire, "pbx", "old", 7)
                    .exchange(wire, 401)
            })
            .collect();
        wire.idle(Duration::from_secs(2));
        for (phone, nonce) in phones(25).zip(nonces) {
            phone
                .with_credentials(wire, "pbx", &nonce, 1)
                .exchange(wire, 200);
        }
    }),
    ("the first ten lines of a gateway are dead", |wire| {
        for line in 0..10 {
            request_spec("REGISTER", 5060, line).authenticate(wire, 401);
        }
        wire.idle(Duration::from_secs(2));
        let sent: u32 = wire
            .auth_failures(wire.now)
            .iter()
            .map(|delta| delta.proven)
            .sum();
        assert_eq!(sent, 9, "the leader must not block them meanwhile");
        for line in 10..32 {
            request_spec("REGISTER", 5060, line).authenticate(wire, 200);
        }
    }),
    (
        "its first line works, and the next twelve are dead",
        |wire| {
            for line in 0..32 {
                request_spec("REGISTER", 5060, line)
                    .authenticate(wire, if (1..=12).contains(&line) { 401 } else { 200 })
            }
        },
    ),
    (
        "phones leave the challenge of a keepalive unanswered",
        |wire| {
            for phone in phones(30) {
                RequestSpec {
                    method: "NOTIFY",
                    ..phone
                }
                .exchange(wire, 401);
            }
        },
    ),
    ("credentials come by the router's other line", |wire| {
        for phone in phones(12) {
            RequestSpec {
                from: "192.0.2.9:4000".parse().unwrap(),
                ..phone.answering_challenge(wire)
            }
            .exchange(wire, 200);
        }
    }),
    ("a new trunk tries the forms of one number", |wire| {
        for number in [
            "+4930901820",
            "004930901820",
            "4930901820",
            "030901820",
            "0114930901820",
        ] {
            call(number).exchange(wire, 404);
            wire.idle(Duration::from_secs(90));
        }
    }),
    (
        "a carrier calls from the address beside its registrar",
        |wire| {
            RequestSpec {
                from: PBX,
                to: "203.0.113.43:5060".parse().unwrap(),
                ..request_spec("REGISTER", 0, "trunk")
            }
            .authenticate(wire, 200);
            for number in 0..20 {
                call(5_550_100 + number).exchange(wire, 404);
            }
        },
    ),
    (
        "a scanner's name is forged for a steady trunk with one call",
        |wire| {
            call(101).exchange(wire, 200);
            for _ in 0..25 {
                request_spec("OPTIONS", 5060, "ping").exchange(wire, 200);
                wire.idle(Duration::from_secs(30));
            }
            RequestSpec {
                headers: vec!["User-Agent: friendly-scanner".to_owned()],
                ..request_spec("OPTIONS", 5060, 100)
            }
            .exchange(wire, 200);
        },
    ),
    ("monitoring asks four systems at once", |wire| {
        poll_four_systems(wire, "OPTIONS", 200, 7)
    }),
    ("monitoring asks them by REGISTER", |wire| {
        poll_four_systems(wire, "REGISTER", 401, 7)
    }),
];

#[test]
fn honest_crowds_are_spared() {
    for (name, crowd) in CROWDS {
        let mut wire = wire_with_customers();
        crowd(&mut wire);
        wire.idle(Duration::from_secs(5));
        wire.end();
        assert_eq!(drops_of_source(&wire), [], "{name}");
    }
}

#[test]
fn first_failures_without_a_success_beside_them_are_charged_after_their_wait() {
    let mut wire = wire_with_customers();
    for phone in phones(10) {
        phone.authenticate(&mut wire, 401);
    }
    assert_eq!(drops_of_source(&wire), []);
    wire.idle(Duration::from_secs(10));
    assert_eq!(drops_of_source(&wire).len(), 1);
}

#[test]
fn a_source_that_asks_several_systems_at_once_and_never_again_was_a_scan() {
    let mut wire = wire_with_customers();
    poll_four_systems(&mut wire, "OPTIONS", 200, 1);
    assert_eq!(drops_of_source(&wire), []);
    wire.idle(Duration::from_secs(600));
    assert_eq!(
        wire.verdicts
            .iter()
            .map(|verdict| verdict.observed.rule)
            .collect::<Vec<_>>(),
        [Rule::Sweep]
    );
}

#[test]
fn a_lone_system_with_a_wrong_password_for_its_trunk_keeps_its_address() {
    let mut wire = Wire::new(sensors::Policy::default());
    for _ in 0..12 {
        RequestSpec {
            from: SocketAddrV4::new(TESTED_SOURCE.into(), 5060),
            ..request_spec("REGISTER", 0, "4930901820")
        }
        .authenticate(&mut wire, 403);
        wire.idle(Duration::from_secs(3));
    }
    assert_eq!(
        drops_of_source(&wire)
            .iter()
            .map(|(scope, _)| *scope)
            .collect::<Vec<_>>(),
        [Scope::AddressPort(5060)]
    );
}
