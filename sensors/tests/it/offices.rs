//! A working phone is not dropped for what others do, in an office of any size.

use std::net::{SocketAddr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{NoteKind, Sanction, Scope, Text};
use sensors::service::Registered;

use crate::pjsip::{RequestSpec, WHO, ask, dropped, line, serve};
use crate::wire::{PBX, Wire};

const SIZES: [u16; 5] = [1, 8, 9, 50, 500];
const OTHER: SocketAddrV4 = SocketAddrV4::new(std::net::Ipv4Addr::new(198, 51, 100, 11), 5060);

/// What happens in an office of this many phones.
type Scenario = fn(&mut Wire, u16);

fn phone(method: &'static str, index: u16) -> RequestSpec {
    ask(method, 3_000 + index, 100 + index)
}

fn office(size: u16) -> Wire {
    let mut wire = line();
    serve(&mut wire, OTHER);
    for index in 0..size {
        phone("REGISTER", index).attempt(&mut wire, 200);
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

fn guess(wire: &mut Wire, to: SocketAddrV4, guesses: u16) {
    for iteration in 0..guesses {
        RequestSpec {
            to,
            ..ask("REGISTER", 10_000 + iteration, 31)
        }
        .attempt(wire, 401);
    }
}

/// The phones that some verdict drops at their system.
fn cut_off(wire: &Wire, size: u16) -> Vec<u16> {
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
        .filter(|index| is_dropped(phone("", *index).from.into()))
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
                    ..phone(method, index)
                };
                for key in 0..12 {
                    refused(key).attempt(wire, [403, 403, 503, 603][usize::from(index % 4)]);
                }
            }
        },
    ),
    ("every phone has a dead second line", |wire, size| {
        repeat(wire, 40, 45, |wire, _| {
            for index in 0..size {
                ask("REGISTER", 3_000 + index, 5_000 + index).attempt(wire, 401);
            }
        });
    }),
    ("one phone has six dead lines", |wire, _| {
        repeat(wire, 200, 20, |wire, _| {
            for line in 0..6 {
                ask("REGISTER", 3_000, 5_000 + line).attempt(wire, 401);
            }
        });
    }),
    ("all passwords are changed", |wire, size| {
        repeat(wire, 40, 30, |wire, _| {
            for index in 0..size {
                phone("REGISTER", index).attempt(wire, 401);
                RequestSpec {
                    from: "192.0.2.1:6000".parse().unwrap(),
                    ..ask("REGISTER", 0, 1)
                }
                .attempt(wire, 200);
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
                        ..ask("REGISTER", 0, last)
                    }
                    .attempt(wire, 401);
                }
                for index in 0..size {
                    phone("REGISTER", index).attempt(wire, 401);
                }
            });
        },
    ),
    ("the system answers no credentials", |wire, size| {
        repeat(wire, 20, 5, |wire, _| {
            for index in 0..size {
                let credentials = phone("REGISTER", index).challenged(wire);
                let branch = wire.fresh();
                credentials.request(wire, branch);
            }
        });
    }),
    (
        "the phones come from new ports, and an overloaded system refuses most",
        |wire, size| {
            let moved = |index| ask("REGISTER", 20_000 + index, 100 + index);
            for index in 0..size {
                moved(index).attempt(wire, if index % 5 == 0 { 200 } else { 503 });
            }
            assert_eq!(wire.verdicts, []);
        },
    ),
    ("a phone's own port guesses at another system", |wire, _| {
        for _ in 0..100 {
            RequestSpec {
                to: OTHER,
                ..ask("REGISTER", 3_000, 31)
            }
            .attempt(wire, 401);
        }
    }),
    ("others guess at another system", |wire, _| {
        guess(wire, OTHER, 100)
    }),
    (
        "others guess at this system beside dead lines at a phone",
        |wire, _| {
            repeat(wire, 5, 20, |wire, _| {
                for iteration in 0..100 {
                    ask("REGISTER", 10_000 + iteration, 31 + iteration % 10).attempt(wire, 401);
                }
                for line in 0..8 {
                    ask("REGISTER", 3_000, 5_000 + line).attempt(wire, 401);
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
                to: OTHER,
                ..ask("OPTIONS", 3_000, 100)
            }
            .gets(wire, 200);
        },
    ),
];

#[test]
fn no_working_phone_is_cut_off() {
    for ((name, scenario), size) in SCENARIOS
        .into_iter()
        .flat_map(|scenario| SIZES.map(|size| (scenario, size)))
    {
        let mut wire = office(size);
        scenario(&mut wire, size);
        wire.idle(Duration::from_secs(10));
        assert_eq!(cut_off(&wire, size), [0_u16; 0], "{size} phones: {name}");
        let summed = wire
            .auth_failures(wire.now)
            .into_iter()
            .filter(|delta| delta.source == std::net::IpAddr::from(WHO));
        assert_eq!(
            summed.count(),
            0,
            "{size} phones: {name}: the leader would block the address"
        );
    }
}

#[test]
fn a_guesser_in_an_office_has_fifty_guesses_there_and_ten_at_another_system() {
    for (size, (system, budget)) in SIZES
        .into_iter()
        .flat_map(|size| [(size, (PBX, 50)), (size, (OTHER, 10))])
    {
        let mut wire = office(size);
        guess(&mut wire, system, budget - 1);
        assert_eq!(dropped(&wire), [], "{size}");
        guess(&mut wire, system, 1);
        assert_eq!(
            dropped(&wire),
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
    let mut wire = line();
    for index in 0..16 {
        ask("REGISTER", 3_000 + index, "trial").attempt(&mut wire, 200);
    }
    guess(&mut wire, PBX, 50);
    let mut guesses = 50;
    for port in 3_000..3_016 {
        while !dropped(&wire).contains(&(Scope::PortAtSystem(port), Sanction::Block)) {
            ask("REGISTER", port, 31).attempt(&mut wire, 401);
            guesses += 1;
        }
    }
    assert_eq!(guesses, 54);
}

#[test]
fn past_the_budget_a_phones_port_buys_no_guess_for_each_of_many_accounts() {
    let mut wire = line();
    ask("REGISTER", 3_000, "trial").attempt(&mut wire, 200);
    guess(&mut wire, PBX, 50);
    let is_dropped = |account: &u16| {
        ask("REGISTER", 3_000, account).attempt(&mut wire, 401);
        dropped(&wire).contains(&(Scope::PortAtSystem(3_000), Sanction::Block))
    };
    assert_eq!(
        (5_001..5_020).find(is_dropped),
        Some(5_009),
        "the sixtieth password may be on its way"
    );
}

#[test]
fn past_the_budget_accounts_from_other_ports_are_no_forgotten_lines_of_a_phone() {
    let mut wire = office(1);
    for iteration in 0..50 {
        ask("REGISTER", 10_000 + iteration, 500 + iteration % 20).attempt(&mut wire, 401);
    }
    for account in [510, 511] {
        assert!(cut_off(&wire, 1).is_empty(), "{account}");
        ask("REGISTER", 3_000, account).attempt(&mut wire, 401);
    }
    assert_eq!(cut_off(&wire, 1), [0]);
}

#[test]
fn slow_guesses_from_new_ports_end_with_the_budget_of_an_hour() {
    let mut wire = office(1);
    repeat(&mut wire, 170, 10, |wire, iteration| {
        ask("REGISTER", 10_000 + iteration, 31).attempt(wire, 401)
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
    let mut wire = office(1);
    repeat(&mut wire, 10, 300, |wire, _| {
        repeat(wire, 20, 10, |wire, line| {
            ask("REGISTER", 3_000, 5_000 + line).attempt(wire, 401)
        });
    });
    assert_eq!(cut_off(&wire, 1), [0]);
}

#[test]
fn each_forgotten_line_is_reported_by_its_account() {
    let mut wire = office(2);
    let lines = [(3_000, 880), (3_000, 881), (3_001, 101), (7_000, 882)];
    repeat(&mut wire, 10, 30, |wire, _| {
        for (port, user) in lines.iter() {
            ask("REGISTER", *port, user).attempt(wire, 401);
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
    let mut wire = line();
    repeat(&mut wire, 4, 10, |wire, _| {
        for line in 0..3 {
            ask("REGISTER", 7_000 + line, 880 + line).attempt(wire, 401);
        }
    });
    let mut closed = dropped(&wire);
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
    ask("REGISTER", 3_000, 100).attempt(&mut wire, 503);
    assert_eq!(dropped(&wire).len(), 3, "the first phone may still succeed");
    ask("REGISTER", 7_003, 880).attempt(&mut wire, 401);
    assert_eq!(
        dropped(&wire).last(),
        Some(&(Scope::Address, Sanction::Block))
    );
}

#[test]
fn a_late_answer_and_a_drop_of_ours_turn_no_dead_line_into_a_guesser() {
    let mut wire = line();
    let lines = |wire: &mut Wire, _| {
        for line in 0..4 {
            ask("REGISTER", 7_000 + line, 880 + line).attempt(wire, 401);
        }
    };
    repeat(&mut wire, 1, 8, lines);
    repeat(&mut wire, 2, 11, lines);
    wire.idle(Duration::from_secs(280));
    repeat(&mut wire, 4, 11, lines);
    let scopes = Vec::from_iter(dropped(&wire).into_iter().map(|(scope, _)| scope));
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
    let mut first_run = office(9);
    let known_sources = first_run.engine.drain_known_sources(first_run.now);
    let phones = Vec::from_iter((0..9).map(|index| phone("", index)).map(
        |RequestSpec { from, user, .. }| Registered {
            system: (*PBX.ip()).into(),
            address: from.into(),
            account: Text::new(user.as_bytes()),
        },
    ));
    for (phones, expected) in [(&phones[..], Some(Scope::AroundPhones)), (&[], None)] {
        let mut wire = line();
        let until = wire.now.after(Duration::from_secs(7_200));
        for known_source in known_sources.iter() {
            wire.engine
                .restore_known_sources(known_source, wire.now, until);
        }
        wire.engine.restore_phones(phones, wire.now);
        if !phones.is_empty() {
            SCENARIOS[0].1(&mut wire, 9);
        }
        guess(&mut wire, PBX, 100);
        assert_eq!(dropped(&wire).first().map(|(scope, _)| *scope), expected);
        assert_eq!((cut_off(&wire, 9).len(), wire.verdicts.len()), (0, 1));
    }
}

#[test]
fn a_trunk_keeps_its_port_whatever_the_others_do() {
    let mut wire = line();
    let trunk = SocketAddrV4::new(WHO.into(), 5060);
    wire.engine.set_policy(sensors::Policy {
        partners: vec![((*PBX.ip()).into(), WHO.into())],
        ..Default::default()
    });
    guess(&mut wire, PBX, 100);
    assert_eq!(dropped(&wire), [(Scope::AroundPhones, Sanction::Block)]);
    assert!(wire.verdicts[0].spared.contains(&trunk.into()));
}
