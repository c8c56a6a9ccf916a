//! A working phone is not dropped for what others do, in an office of any size.

use std::net::{SocketAddr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{NoteKind, Sanction, Scope, Text};
use sensors::service::Registered;

use crate::pjsip::{
    RequestSpec, TESTED_SOURCE, drops_of_source, register_customers, request_spec,
    wire_with_customers,
};
use crate::wire::{PBX, Wire};

const OFFICE_SIZES: [u16; 5] = [1, 8, 9, 50, 500];
const OTHER_SYSTEM: SocketAddrV4 =
    SocketAddrV4::new(std::net::Ipv4Addr::new(198, 51, 100, 11), 5060);

/// What happens in an office of this many phones.
type Scenario = fn(&mut Wire, u16);

fn phone_request(method: &'static str, index: u16) -> RequestSpec {
    request_spec(method, 3_000 + index, 100 + index)
}

fn wire_with_office(size: u16) -> Wire {
    let mut wire = wire_with_customers();
    register_customers(&mut wire, OTHER_SYSTEM);
    for index in 0..size {
        phone_request("REGISTER", index).authenticate(&mut wire, 200);
    }
    wire
}

/// Calls `action` this many times, this many seconds apart.
fn repeat(wire: &mut Wire, times: u16, seconds: u64, action: impl Fn(&mut Wire, u16)) {
    for iteration in 0..times {
        let next = wire.now.after(Duration::from_secs(seconds));
        action(wire, iteration);
        wire.idle(next.since(wire.now));
    }
}

fn send_guesses(wire: &mut Wire, to: SocketAddrV4, guesses: u16) {
    for iteration in 0..guesses {
        RequestSpec {
            to,
            ..request_spec("REGISTER", 10_000 + iteration, 31)
        }
        .authenticate(wire, 401);
    }
}

/// The phones that some verdict drops at their system.
fn cut_off_phones(wire: &Wire, size: u16) -> Vec<u16> {
    let is_dropped = |phone: SocketAddr| {
        let drops = wire
            .verdicts
            .iter()
            .filter(|verdict| Sanction::SoftBlock <= verdict.observed.sanction);
        drops
            .filter(|verdict| verdict.observed.source == phone.ip())
            .any(|verdict| match verdict.observed.scope {
                Scope::Address | Scope::Prefix(_) => true,
                Scope::AddressPort(port) => port == phone.port(),
                _ if verdict.observed.victim != *PBX.ip() => false,
                Scope::PortAtSystem(port) => port == phone.port(),
                Scope::AroundPhones => !verdict.spared.contains(&phone),
            })
    };
    (0..size)
        .filter(|index| is_dropped(phone_request("", *index).from.into()))
        .collect()
}

const SCENARIOS: [(&str, Scenario); 11] = [
    (
        "calls and lamps are refused after the right password",
        |wire, size| {
            for (index, method) in
                (0..size).flat_map(|index| [(index, "INVITE"), (index, "SUBSCRIBE")])
            {
                let refused = |key: u16| RequestSpec {
                    called: format!("7{key}"),
                    ..phone_request(method, index)
                };
                for key in 0..12 {
                    refused(key).authenticate(wire, [403, 403, 503, 603][usize::from(index % 4)]);
                }
            }
        },
    ),
    ("every phone has a dead second line", |wire, size| {
        repeat(wire, 40, 45, |wire, _| {
            for index in 0..size {
                request_spec("REGISTER", 3_000 + index, 5_000 + index).authenticate(wire, 401);
            }
        });
    }),
    ("one phone has six dead lines", |wire, _| {
        repeat(wire, 200, 20, |wire, _| {
            for line in 0..6 {
                request_spec("REGISTER", 3_000, 5_000 + line).authenticate(wire, 401);
            }
        });
    }),
    ("all passwords are changed", |wire, size| {
        repeat(wire, 40, 30, |wire, _| {
            for index in 0..size {
                phone_request("REGISTER", index).authenticate(wire, 401);
                RequestSpec {
                    from: "192.0.2.1:6000".parse().unwrap(),
                    ..request_spec("REGISTER", 0, 1)
                }
                .authenticate(wire, 200);
            }
        });
    }),
    (
        "the system refuses everybody, and the phones try again at once",
        |wire, size| {
            repeat(wire, 30, 1, |wire, _| {
                for last in 1..=5 {
                    RequestSpec {
                        from: SocketAddrV4::new([192, 0, 2, last].into(), 6_000),
                        ..request_spec("REGISTER", 0, last)
                    }
                    .authenticate(wire, 401);
                }
                for index in 0..size {
                    phone_request("REGISTER", index).authenticate(wire, 401);
                }
            });
        },
    ),
    ("the system answers no credentials", |wire, size| {
        repeat(wire, 20, 5, |wire, _| {
            for index in 0..size {
                let credentials = phone_request("REGISTER", index).answering_challenge(wire);
                let branch = wire.fresh_number();
                credentials.send_request(wire, branch);
            }
        });
    }),
    (
        "the phones come from new ports, and an overloaded system refuses most",
        |wire, size| {
            let moved = |index| request_spec("REGISTER", 20_000 + index, 100 + index);
            for index in 0..size {
                moved(index).authenticate(wire, if index % 5 == 0 { 200 } else { 503 });
            }
            assert_eq!(wire.verdicts, []);
        },
    ),
    ("a phone's own port guesses at another system", |wire, _| {
        for _ in 0..100 {
            RequestSpec {
                to: OTHER_SYSTEM,
                ..request_spec("REGISTER", 3_000, 31)
            }
            .authenticate(wire, 401);
        }
    }),
    ("others guess at another system", |wire, _| {
        send_guesses(wire, OTHER_SYSTEM, 100)
    }),
    (
        "others guess at this system beside dead lines at a phone",
        |wire, _| {
            repeat(wire, 5, 20, |wire, _| {
                for iteration in 0..100 {
                    request_spec("REGISTER", 10_000 + iteration, 31 + iteration % 10)
                        .authenticate(wire, 401);
                }
                for line in 0..8 {
                    request_spec("REGISTER", 3_000, 5_000 + line).authenticate(wire, 401);
                }
            });
        },
    ),
    (
        "a scanner's name is forged for the office at another system",
        |wire, _| {
            let headers = vec!["User-Agent: friendly-scanner".to_owned()];
            RequestSpec {
                headers,
                to: OTHER_SYSTEM,
                ..request_spec("OPTIONS", 3_000, 100)
            }
            .exchange(wire, 200);
        },
    ),
];

#[test]
fn no_working_phone_is_cut_off() {
    for ((name, scenario), size) in SCENARIOS
        .into_iter()
        .flat_map(|scenario| OFFICE_SIZES.map(|size| (scenario, size)))
    {
        let mut wire = wire_with_office(size);
        scenario(&mut wire, size);
        wire.idle(Duration::from_secs(10));
        assert_eq!(
            cut_off_phones(&wire, size),
            [0_u16; 0],
            "{size} phones: {name}"
        );
        let summed = wire
            .auth_failures(wire.now)
            .into_iter()
            .filter(|delta| delta.source == std::net::IpAddr::from(TESTED_SOURCE));
        assert_eq!(
            summed.count(),
            0,
            "{size} phones: {name}: the leader would block the address"
        );
    }
}

#[test]
fn a_guesser_in_an_office_has_fifty_guesses_there_and_ten_at_another_system() {
    for (size, (system, budget)) in OFFICE_SIZES
        .into_iter()
        .flat_map(|size| [(size, (PBX, 50)), (size, (OTHER_SYSTEM, 10))])
    {
        let mut wire = wire_with_office(size);
        send_guesses(&mut wire, system, budget - 1);
        assert_eq!(drops_of_source(&wire), [], "{size}");
        send_guesses(&mut wire, system, 1);
        assert_eq!(
            drops_of_source(&wire),
            [(Scope::AroundPhones, Sanction::Block)],
            "{size}"
        );
        assert_eq!(
            wire.verdicts[0].spared.len(),
            if system == PBX { size.into() } else { 0 }
        );
    }
}

#[test]
fn past_the_budget_one_account_buys_no_guess_for_each_of_its_ports() {
    let mut wire = wire_with_customers();
    for index in 0..16 {
        request_spec("REGISTER", 3_000 + index, "trial").authenticate(&mut wire, 200);
    }
    send_guesses(&mut wire, PBX, 50);
    let mut guesses = 50;
    for port in 3_000..3_016 {
        while !drops_of_source(&wire).contains(&(Scope::PortAtSystem(port), Sanction::Block)) {
            request_spec("REGISTER", port, 31).authenticate(&mut wire, 401);
            guesses += 1;
        }
    }
    assert_eq!(guesses, 54);
}

#[test]
fn past_the_budget_a_phones_port_buys_no_guess_for_each_of_many_accounts() {
    let mut wire = wire_with_customers();
    request_spec("REGISTER", 3_000, "trial").authenticate(&mut wire, 200);
    send_guesses(&mut wire, PBX, 50);
    let is_dropped = |account: &u16| {
        request_spec("REGISTER", 3_000, account).authenticate(&mut wire, 401);
        drops_of_source(&wire).contains(&(Scope::PortAtSystem(3_000), Sanction::Block))
    };
    assert_eq!(
        (5_001..5_020).find(is_dropped),
        Some(5_009),
        "the sixtieth password may be on its way"
    );
}

#[test]
fn past_the_budget_accounts_from_other_ports_are_no_forgotten_lines_of_a_phone() {
    let mut wire = wire_with_office(1);
    for iteration in 0..50 {
        request_spec("REGISTER", 10_000 + iteration, 500 + iteration % 20)
            .authenticate(&mut wire, 401);
    }
    for account in [510, 511] {
        assert!(cut_off_phones(&wire, 1).is_empty(), "{account}");
        request_spec("REGISTER", 3_000, account).authenticate(&mut wire, 401);
    }
    assert_eq!(cut_off_phones(&wire, 1), [0]);
}

#[test]
fn slow_guesses_from_new_ports_end_with_the_budget_of_an_hour() {
    let mut wire = wire_with_office(1);
    repeat(&mut wire, 170, 10, |wire, iteration| {
        request_spec("REGISTER", 10_000 + iteration, 31).authenticate(wire, 401)
    });
    let first = wire
        .verdicts
        .iter()
        .find(|verdict| verdict.observed.scope == Scope::AroundPhones);
    assert_eq!(
        first.map(|verdict| verdict.observed.source_port - 10_000),
        Some(158)
    );
}

#[test]
fn only_a_few_steady_accounts_are_spared_at_a_phone_s_port() {
    let mut wire = wire_with_office(1);
    repeat(&mut wire, 10, 300, |wire, _| {
        repeat(wire, 20, 10, |wire, line| {
            request_spec("REGISTER", 3_000, 5_000 + line).authenticate(wire, 401)
        });
    });
    assert_eq!(cut_off_phones(&wire, 1), [0]);
}

#[test]
fn each_forgotten_line_is_reported_by_its_account() {
    let mut wire = wire_with_office(2);
    let lines = [(3_000, 880), (3_000, 881), (3_001, 101), (7_000, 882)];
    repeat(&mut wire, 10, 30, |wire, _| {
        for (port, user) in lines.iter() {
            request_spec("REGISTER", *port, user).authenticate(wire, 401);
        }
    });
    let notes = wire
        .notes
        .iter()
        .filter(|note| note.observed.kind == NoteKind::StaleCredential);
    let expected = lines.map(|(_, user)| Text::new(format!("{user}@pbx.example.net").as_bytes()));
    assert_eq!(
        Vec::from_iter(notes.map(|note| note.observed.account.clone())),
        expected
    );
    assert_eq!(wire.verdicts, []);
}

#[test]
fn at_a_new_address_dead_lines_lose_their_own_ports_and_a_guesser_gains_one_try() {
    let mut wire = wire_with_customers();
    repeat(&mut wire, 4, 10, |wire, _| {
        for line in 0..3 {
            request_spec("REGISTER", 7_000 + line, 880 + line).authenticate(wire, 401);
        }
    });
    let mut closed = drops_of_source(&wire);
    closed.sort_unstable();
    assert_eq!(
        closed,
        [7_000, 7_001, 7_002].map(|port| (Scope::AddressPort(port), Sanction::Block))
    );
    assert_eq!(
        wire.auth_failures(wire.now)
            .iter()
            .map(|delta| delta.proven)
            .sum::<u32>(),
        3
    );
    request_spec("REGISTER", 3_000, 100).authenticate(&mut wire, 503);
    assert_eq!(
        drops_of_source(&wire).len(),
        3,
        "the first phone may still succeed"
    );
    request_spec("REGISTER", 7_003, 880).authenticate(&mut wire, 401);
    assert_eq!(
        drops_of_source(&wire).last(),
        Some(&(Scope::Address, Sanction::Block))
    );
}

#[test]
fn a_late_answer_and_a_drop_of_ours_turn_no_dead_line_into_a_guesser() {
    let mut wire = wire_with_customers();
    let lines = |wire: &mut Wire, _| {
        for line in 0..4 {
            request_spec("REGISTER", 7_000 + line, 880 + line).authenticate(wire, 401);
        }
    };
    repeat(&mut wire, 1, 8, lines);
    repeat(&mut wire, 2, 11, lines);
    wire.idle(Duration::from_secs(280));
    repeat(&mut wire, 4, 11, lines);
    let scopes = Vec::from_iter(drops_of_source(&wire).into_iter().map(|(scope, _)| scope));
    assert!(
        scopes
            .iter()
            .all(|scope| matches!(scope, Scope::AddressPort(_))),
        "{scopes:?}"
    );
    assert!(scopes.len() >= 4, "{scopes:?}");
}

#[test]
fn after_a_restart_the_host_s_phones_are_spared_and_without_them_only_single_ports_are_closed() {
    let mut first_run = wire_with_office(9);
    let known_sources = first_run.engine.drain_known_sources(first_run.now);
    let phones = Vec::from_iter((0..9).map(|index| phone_request("", index)).map(
        |RequestSpec { from, user, .. }| Registered {
            system: (*PBX.ip()).into(),
            address: from.into(),
            account: Text::new(user.as_bytes()),
        },
    ));
    for (phones, expected) in [(&phones[..], Some(Scope::AroundPhones)), (&[], None)] {
        let mut wire = wire_with_customers();
        let until = wire.now.after(Duration::from_secs(7_200));
        for known_source in known_sources.iter() {
            wire.engine
                .restore_known_sources(known_source, wire.now, until);
        }
        wire.engine.restore_phones(phones, wire.now);
        if !phones.is_empty() {
            SCENARIOS[0].1(&mut wire, 9);
        }
        send_guesses(&mut wire, PBX, 100);
        assert_eq!(
            drops_of_source(&wire).first().map(|(scope, _)| *scope),
            expected
        );
        assert_eq!(
            (cut_off_phones(&wire, 9).len(), wire.verdicts.len()),
            (0, 1)
        );
    }
}

#[test]
fn a_trunk_keeps_its_port_whatever_the_others_do() {
    let mut wire = wire_with_customers();
    let trunk = SocketAddrV4::new(TESTED_SOURCE.into(), 5060);
    wire.engine.set_policy(sensors::Policy {
        partners: vec![((*PBX.ip()).into(), TESTED_SOURCE.into())],
        ..Default::default()
    });
    send_guesses(&mut wire, PBX, 100);
    assert_eq!(
        drops_of_source(&wire),
        [(Scope::AroundPhones, Sanction::Block)]
    );
    assert!(wire.verdicts[0].spared.contains(&trunk.into()));
}
