//! Servers that attack their neighbours or the outside, or that forge addresses.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{Evidence, NoteKind, Rule, Sanction, Scope};
use sensors::{GuestNic, Policy, VirtualServer};
use sip::builder::Response;

use crate::catalogue::{initial_request, refused_call};
use crate::situations::talk::{is_blocked, register_at};
use crate::wire::{PASSWORD, PBX, Phone, Wire, phone};

type Address = [u8; 4];

/// A server of the customer alpha. [`PBX`] belongs to bravo.
const ATTACKER: Address = [198, 51, 100, 20];
/// Another server of alpha.
const SAME_CUSTOMER_SERVER: SocketAddrV4 = sip_at([198, 51, 100, 21]);
const CARRIER: SocketAddrV4 = sip_at([192, 0, 2, 5]);
const UNKNOWN_SOURCE: Address = [203, 0, 113, 12];

const fn sip_at([a, b, c, d]: Address) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), 5060)
}

const fn mac_of([.., last]: Address) -> [u8; 6] {
    [2, 0, 0, 0, 0, last]
}

/// A wire with the three servers. `change` gets the policy, whose first server is the attacker.
fn wire_with(change: impl FnOnce(&mut Policy)) -> Wire {
    let guests = [
        (ATTACKER, "alpha"),
        (SAME_CUSTOMER_SERVER.ip().octets(), "alpha"),
        (PBX.ip().octets(), "bravo"),
    ];
    let server = |(address, customer): (Address, &str)| VirtualServer {
        customer: customer.to_owned(),
        addresses: vec![address.into()],
        allowed: Vec::new(),
        nics: vec![GuestNic {
            mac: mac_of(address),
            only_to: None,
        }],
    };
    let servers = guests.map(server).to_vec();
    let never = guests.map(|(address, _)| address.into()).to_vec();
    let mut policy = Policy {
        servers,
        never,
        ..Policy::default()
    };
    change(&mut policy);
    let mut wire = Wire::new(policy);
    wire.nics = guests
        .map(|(address, _)| (address, mac_of(address)))
        .to_vec();
    wire
}

fn wire() -> Wire {
    wire_with(|_| {})
}

/// Sends wrong passwords for three accounts.
fn send_guesses(wire: &mut Wire, from: Address, at: SocketAddrV4, count: u32) {
    for number in 0..count {
        let guesser = phone(from, 5060, &(100 + number % 3).to_string());
        let password = wire.fresh_number();
        register_at(wire, &guesser, at, &password.to_string());
    }
}

/// Sends OPTIONS for a user, which get a response if there is a status.
fn send_options(
    wire: &mut Wire,
    from: SocketAddrV4,
    to: SocketAddrV4,
    user: &str,
    status: Option<u16>,
) {
    let request = initial_request("OPTIONS", from, (to, user), wire.fresh_number());
    wire.send(from, to, &request);
    wire.wait(Duration::from_millis(5));
    if let Some(status) = status {
        wire.send(
            to,
            from,
            &Response::to(&sip::parse(&request).unwrap(), status, "Said").build(),
        );
    }
}

/// The verdicts once all checks are done: source, victim, rule, evidence and sanction.
fn final_verdicts(wire: &mut Wire) -> Vec<(IpAddr, IpAddr, Rule, Evidence, Sanction)> {
    wire.idle(Duration::from_secs(5));
    let observed = wire.verdicts.iter().map(|verdict| &verdict.observed);
    observed
        .map(|observed| {
            (
                observed.source,
                observed.victim,
                observed.rule,
                observed.evidence,
                observed.sanction,
            )
        })
        .collect()
}

fn guessing_verdict(
    victim: SocketAddrV4,
    sanction: Sanction,
) -> (IpAddr, IpAddr, Rule, Evidence, Sanction) {
    (
        ATTACKER.into(),
        (*victim.ip()).into(),
        Rule::BadRegistrations,
        Evidence::Proven,
        sanction,
    )
}

#[test]
fn a_server_has_the_budget_of_a_unknown_source_and_each_victim_its_own_verdict() {
    let mut wire = wire();
    // A server with many phones is one of our systems, and must still be blamed.
    for last in 1..=8 {
        register_at(
            &mut wire,
            &phone([203, 0, 113, last], 5060, "100"),
            sip_at(ATTACKER),
            PASSWORD,
        );
    }
    send_guesses(&mut wire, ATTACKER, PBX, 9);
    assert!(!is_blocked(&wire));
    send_guesses(&mut wire, ATTACKER, PBX, 1);
    send_guesses(&mut wire, ATTACKER, SAME_CUSTOMER_SERVER, 1);
    assert_eq!(
        final_verdicts(&mut wire),
        [guessing_verdict(PBX, Sanction::Block)]
    );
    send_guesses(&mut wire, ATTACKER, SAME_CUSTOMER_SERVER, 30);
    assert_eq!(
        final_verdicts(&mut wire),
        [
            guessing_verdict(PBX, Sanction::Block),
            guessing_verdict(SAME_CUSTOMER_SERVER, Sanction::Block)
        ]
    );
    assert!(
        wire.verdicts
            .iter()
            .all(|verdict| verdict.is_between_servers)
    );
    assert_eq!(
        wire.auth_failures(wire.now),
        [],
        "the leader's sum has no victim"
    );

    wire.engine.mark_unblocked(ATTACKER.into());
    send_guesses(&mut wire, ATTACKER, PBX, 10);
    assert_eq!(final_verdicts(&mut wire).len(), 3);
}

#[test]
fn within_a_customer_only_proven_guessing_is_blocked() {
    let scanner = Phone {
        agent: "friendly-scanner",
        ..phone(ATTACKER, 5060, "100")
    };
    for (victim, expected) in [
        (SAME_CUSTOMER_SERVER, Sanction::Observe),
        (PBX, Sanction::SoftBlock),
    ] {
        let mut wire = wire();
        let request = wire.register(&scanner, None);
        wire.send(scanner.at, victim, &request);
        let sanctions: Vec<Sanction> = final_verdicts(&mut wire)
            .iter()
            .map(|verdict| verdict.4)
            .collect();
        assert_eq!(
            (sanctions, wire.notes.len()),
            (vec![expected], 0),
            "{victim}"
        );
    }
}

#[test]
fn honest_servers_cost_no_more_than_honest_unknown_sources() {
    let mut proxy = wire();
    for user in 200..206 {
        register_at(
            &mut proxy,
            &phone(ATTACKER, 5060, &user.to_string()),
            PBX,
            PASSWORD,
        );
    }
    send_guesses(&mut proxy, ATTACKER, PBX, 100);
    assert!(!is_blocked(&proxy), "phones work through it");
    let known_sources = proxy.engine.drain_known_sources(proxy.now);
    assert_eq!(
        Vec::from_iter(
            known_sources
                .iter()
                .map(|pair| (pair.source, pair.accounts))
        ),
        [(ATTACKER.into(), 6)]
    );

    let mut carrier = wire();
    send_options(&mut carrier, PBX, sip_at(ATTACKER), "ping", Some(200));
    for number in 0..50 {
        refused_call(
            &mut carrier,
            sip_at(ATTACKER),
            &format!("5550{number}"),
            404,
        );
    }
    assert_eq!(final_verdicts(&mut carrier), []);
    assert!(
        carrier
            .notes
            .iter()
            .any(|note| note.observed.kind == NoteKind::BusinessPartner)
    );

    let mut stale = wire();
    for _ in 0..40 {
        register_at(&mut stale, &phone(ATTACKER, 5060, "trunk-0815"), PBX, "old");
        stale.idle(Duration::from_secs(60));
    }
    let scopes: Vec<Scope> = stale
        .verdicts
        .iter()
        .map(|verdict| verdict.observed.scope)
        .collect();
    assert!(
        !scopes.is_empty()
            && scopes
                .iter()
                .all(|scope| *scope == Scope::AddressPort(5060)),
        "{scopes:?}"
    );
}

#[test]
fn a_server_that_attacks_the_outside_is_named_and_not_blocked() {
    let mut guesser = wire();
    send_guesses(&mut guesser, ATTACKER, CARRIER, 200);
    assert_eq!(
        final_verdicts(&mut guesser),
        [guessing_verdict(CARRIER, Sanction::Observe)]
    );
    assert_eq!(guesser.engine.systems(guesser.now), []);

    let mut walker = wire();
    let mut scanner = wire();
    for number in 0..=u8::MAX {
        send_options(
            &mut walker,
            sip_at(ATTACKER),
            CARRIER,
            &number.to_string(),
            Some(404),
        );
        send_options(
            &mut scanner,
            sip_at(ATTACKER),
            sip_at([192, 0, 2, number]),
            "100",
            None,
        );
    }
    for (mut wire, rule) in [(walker, Rule::Enumeration), (scanner, Rule::Sweep)] {
        let found: Vec<_> = final_verdicts(&mut wire)
            .iter()
            .map(|verdict| (verdict.0, verdict.2, verdict.3, verdict.4))
            .collect();
        assert_eq!(
            found,
            [(ATTACKER.into(), rule, Evidence::Proven, Sanction::Observe)]
        );
    }
}

#[test]
fn dead_trunks_diallers_and_checks_of_peers_are_no_attacks_on_the_outside() {
    let mut wire = wire();
    for _ in 0..20 {
        for trunk in 0..40 {
            register_at(
                &mut wire,
                &phone(ATTACKER, 5060, &format!("trunk{trunk}")),
                CARRIER,
                "old",
            )
        }
        wire.idle(Duration::from_secs(20));
    }
    for number in 0..500 {
        let invite = initial_request(
            "INVITE",
            sip_at(ATTACKER),
            (CARRIER, &format!("0049{number}")),
            wire.fresh_number(),
        );
        wire.send(sip_at(ATTACKER), CARRIER, &invite);
        wire.send(
            CARRIER,
            sip_at(ATTACKER),
            &Response::to(&sip::parse(&invite).unwrap(), 404, "No").build(),
        );
    }
    let checks = (0..=u8::MAX).map(|last| sip_at([203, 0, 113, last]));
    let checks: Vec<_> = checks
        .map(|to| {
            (
                to,
                initial_request(
                    "OPTIONS",
                    sip_at(ATTACKER),
                    (to, "ping"),
                    wire.fresh_number(),
                ),
            )
        })
        .collect();
    for (to, request) in checks.iter() {
        wire.send(sip_at(ATTACKER), *to, request);
    }
    for (to, request) in &checks {
        wire.send(
            *to,
            sip_at(ATTACKER),
            &Response::to(&sip::parse(request).unwrap(), 200, "OK").build(),
        );
    }
    let registrar = sip_at([192, 0, 2, 6]);
    register_at(
        &mut wire,
        &phone(ATTACKER, 5060, "200"),
        registrar,
        PASSWORD,
    );
    send_guesses(&mut wire, ATTACKER, registrar, 100);
    assert_eq!(final_verdicts(&mut wire), []);
}

#[test]
fn a_forged_address_gives_no_proof_known_source_decoy_hit_or_block() {
    let decoy = sip_at([198, 51, 100, 99]);
    for is_marked in [false, true] {
        let mut wire = wire_with(|policy| policy.decoys = vec![IpAddr::from(*decoy.ip()).into()]);
        if is_marked {
            wire.marked = Some(UNKNOWN_SOURCE);
        } else {
            wire.nics.push((UNKNOWN_SOURCE, mac_of(ATTACKER)));
        }
        register_at(
            &mut wire,
            &phone(UNKNOWN_SOURCE, 5060, "100"),
            PBX,
            PASSWORD,
        );
        send_options(&mut wire, sip_at(UNKNOWN_SOURCE), decoy, "100", None);
        send_guesses(&mut wire, UNKNOWN_SOURCE, SAME_CUSTOMER_SERVER, 100);
        let blamed: Vec<_> = final_verdicts(&mut wire)
            .iter()
            .map(|verdict| (verdict.0, verdict.3, verdict.4))
            .collect();
        // The NIC shows which server has relayed or forged the guesses.
        let server = (!is_marked).then_some((
            IpAddr::from(ATTACKER),
            Evidence::Unproven,
            Sanction::Observe,
        ));
        assert_eq!(blamed, Vec::from_iter(server));
        assert_eq!(wire.auth_failures(wire.now), []);
        assert_eq!(wire.engine.drain_known_sources(wire.now), []);
        assert!(wire.engine.drain_registered().is_empty());

        // The forgery does not exempt the address either.
        wire.marked = None;
        wire.nics = wire.nics[..3].to_vec();
        send_guesses(&mut wire, UNKNOWN_SOURCE, SAME_CUSTOMER_SERVER, 10);
        assert!(is_blocked(&wire));
    }
}

#[test]
fn a_server_cannot_have_its_neighbour_blamed() {
    let mut wire = wire();
    wire.nics[1].1 = mac_of(ATTACKER);
    send_guesses(&mut wire, SAME_CUSTOMER_SERVER.ip().octets(), PBX, 100);
    assert!(
        final_verdicts(&mut wire)
            .iter()
            .all(|verdict| (verdict.0, verdict.4) == (ATTACKER.into(), Sanction::Observe))
    );
    assert_eq!(wire.verdicts.len(), 1);
}

#[test]
fn attacks_through_a_router_are_blocked_if_its_range_is_allowed_or_a_customer_has_copied_its_mac() {
    let allowed =
        wire_with(|policy| policy.servers[0].allowed = vec!["203.0.113.0/24".parse().unwrap()]);
    let copied = wire_with(|policy| {
        policy.servers[0].nics[0].only_to = Some(vec!["10.9.0.0/24".parse().unwrap()])
    });
    for mut wire in [allowed, copied] {
        wire.nics.push((UNKNOWN_SOURCE, mac_of(ATTACKER)));
        send_guesses(&mut wire, UNKNOWN_SOURCE, PBX, 10);
        let blocked: Vec<_> = final_verdicts(&mut wire)
            .iter()
            .map(|verdict| (verdict.0, verdict.3, verdict.4))
            .collect();
        assert_eq!(
            blocked,
            [(UNKNOWN_SOURCE.into(), Evidence::Proven, Sanction::Block)]
        );
    }
}

#[test]
fn the_partner_of_one_server_is_a_unknown_source_at_another() {
    let mut wire = wire();
    send_options(
        &mut wire,
        sip_at(ATTACKER),
        sip_at(UNKNOWN_SOURCE),
        "100",
        Some(200),
    );
    assert!(
        wire.notes
            .iter()
            .any(|note| note.observed.kind == NoteKind::BusinessPartner)
    );
    send_guesses(&mut wire, UNKNOWN_SOURCE, PBX, 10);
    assert!(is_blocked(&wire));
}
