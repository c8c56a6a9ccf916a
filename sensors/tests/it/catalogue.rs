//! One test for each attack of the catalogue, and for honest traffic that looks like it.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::event::{AttackKind, Evidence, NoteKind, Rule, Sanction};
use sensors::{Mode, Policy};
use sip::builder::{Request, Response};

use crate::wire::{PASSWORD, PBX, Registrar, Wire, challenged, phone};

/// The address that a request goes to and the user that it names.
type Callee<'a> = (SocketAddrV4, &'a str);

const ATTACKER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, 66), 5060);

pub(crate) fn wire() -> Wire {
    Wire::new(Policy::default())
}

pub(crate) fn request(method: &str, from: SocketAddrV4, to: Callee<'_>, number: u64) -> Request {
    let (to, user) = to;
    Request::new(method, &format!("sip:{user}@{}", to.ip()))
        .header(
            "Via",
            format!("SIP/2.0/UDP {from};branch=z9hG4bK-{number};rport"),
        )
        .header("From", format!("<sip:caller@{}>;tag=t{number}", from.ip()))
        .header("Call-ID", format!("call-{number}"))
        .header("CSeq", format!("1 {method}"))
}

/// A request outside a dialog.
pub(crate) fn initial_request(
    method: &str,
    from: SocketAddrV4,
    to: Callee<'_>,
    number: u64,
) -> Vec<u8> {
    request(method, from, to, number)
        .header("To", format!("<sip:{}@{}>", to.1, to.0.ip()))
        .build()
}

/// A refused call. The ACK proves that the caller received the refusal.
pub(crate) fn refused_call(wire: &mut Wire, from: SocketAddrV4, user: &str, status: u16) {
    let number = wire.fresh_number();
    let invite = initial_request("INVITE", from, (PBX, user), number);
    wire.send(from, PBX, &invite);
    let answer = Response::to(&sip::parse(&invite).unwrap(), status, "No").build();
    wire.send(PBX, from, &answer);
    acknowledge(wire, from, user, number, &answer);
    wire.wait(Duration::from_millis(100));
}

/// The ACK of a response to a call.
pub(crate) fn acknowledge(
    wire: &mut Wire,
    from: SocketAddrV4,
    user: &str,
    number: u64,
    answer: &[u8],
) {
    let to = sip::parse(answer)
        .unwrap()
        .to()
        .and_then(|to| to.tag())
        .map(<[u8]>::to_vec);
    let tag = String::from_utf8(to.expect("an answer has a tag")).unwrap();
    let ack = request("ACK", from, (PBX, user), number)
        .header("To", format!("<sip:{user}@{}>;tag={tag}", PBX.ip()))
        .build();
    wire.send(from, PBX, &ack);
}

/// Rule, evidence and sanction of each verdict.
pub(crate) fn verdict_summaries(wire: &Wire) -> Vec<(Rule, Evidence, Sanction)> {
    wire.verdicts
        .iter()
        .map(|verdict| {
            (
                verdict.observed.rule,
                verdict.observed.evidence,
                verdict.observed.sanction,
            )
        })
        .collect()
}

#[test]
fn a4_calls_to_many_users_are_proven_by_the_acks() {
    let mut wire = wire();
    for user in 100..120 {
        refused_call(&mut wire, ATTACKER, &user.to_string(), 404);
    }
    assert_eq!(
        verdict_summaries(&wire)[..2],
        [
            (Rule::Enumeration, Evidence::Unproven, Sanction::SoftBlock),
            (Rule::Enumeration, Evidence::Proven, Sanction::Block),
        ]
    );
    assert_eq!(wire.verdicts[0].observed.attack, AttackKind::Invite);
}

#[test]
fn a3_registrations_that_never_send_credentials_are_enumeration() {
    let mut wire = wire();
    for user in 100..110 {
        let phone = phone(ATTACKER.ip().octets(), 5060, &user.to_string());
        let plain = wire.register(&phone, None);
        wire.exchange(phone.at, &plain, |request| challenged(request, "n", ""));
    }
    assert_eq!(wire.verdicts, [], "credentials may still come");
    wire.idle(Duration::from_secs(5));
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Enumeration, Evidence::Unproven, Sanction::SoftBlock)]
    );
    assert_eq!(
        wire.verdicts[0].observed.user_agent.as_bytes(),
        b"Yealink SIP-T46S 66.86.0.15"
    );
}

#[test]
fn a1_a_sweep_over_protected_addresses_is_seen_even_if_nothing_follows() {
    let mut wire = wire();
    for host in 10..14 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let options = initial_request("OPTIONS", ATTACKER, (victim, "100"), u64::from(host));
        wire.send(ATTACKER, victim, &options);
    }
    assert_eq!(wire.verdicts, []);
    wire.idle(Duration::from_secs(5));
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Sweep, Evidence::Unproven, Sanction::SoftBlock)]
    );
}

#[test]
fn a1_a_sweep_over_registrars_counts_for_any_user() {
    let mut wire = wire();
    for host in 10..14_u8 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let customer = phone([192, 0, 2, host], 5060, "1001");
        let authorization = wire.authorize(&customer, PASSWORD, "n");
        let signed = wire.register(&customer, Some(&authorization));
        wire.send(customer.at, victim, &signed);
        wire.send(
            victim,
            customer.at,
            &Response::to(&sip::parse(&signed).unwrap(), 200, "OK").build(),
        );
        let options = initial_request(
            "OPTIONS",
            ATTACKER,
            (victim, &format!("{host}")),
            u64::from(host),
        );
        wire.send(ATTACKER, victim, &options);
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Sweep, Evidence::Unproven, Sanction::SoftBlock)]
    );
}

#[test]
fn phones_with_accounts_at_several_systems_are_no_sweep() {
    let mut wire = wire();
    for host in 10..16 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let phone = phone([203, 0, 113, 7], 5060, "1001");
        let plain = wire.register(&phone, None);
        wire.send(phone.at, victim, &plain);
        let challenge = challenged(&sip::parse(&plain).unwrap(), "n", "");
        wire.send(victim, phone.at, &challenge);
        let authorization = wire.authorize(&phone, PASSWORD, "n");
        let signed = wire.register(&phone, Some(&authorization));
        wire.send(phone.at, victim, &signed);
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn phones_that_try_several_dead_systems_are_no_sweep() {
    let mut wire = wire();
    let systems = (10..14).map(|host| SocketAddrV4::new([198, 51, 100, host].into(), 5060));
    let office = phone([203, 0, 113, 7], 5060, "1001");
    let unknown_source = phone([203, 0, 113, 8], 5060, "2001");
    for system in systems.clone() {
        let plain = wire.register(&unknown_source, None);
        wire.send(unknown_source.at, system, &plain);
        wire.send(
            system,
            unknown_source.at,
            &challenged(&sip::parse(&plain).unwrap(), "n", ""),
        );
    }
    wire.wait(Duration::from_secs(120));
    // Many sources send requests without a response, and then the office does too.
    for number in 0..10 {
        for system in systems.clone() {
            let other = phone([203, 0, 113, 100 + number], 5060, "3001");
            let plain = wire.register(&other, None);
            wire.send(other.at, system, &plain);
        }
        wire.wait(Duration::from_secs(1));
    }
    for _ in 0..5 {
        for system in systems.clone() {
            let plain = wire.register(&office, None);
            wire.send(office.at, system, &plain);
        }
        wire.wait(Duration::from_secs(4));
    }
    let blamed = |address: [u8; 4]| {
        wire.verdicts
            .iter()
            .any(|verdict| verdict.observed.source == std::net::IpAddr::from(address))
    };
    assert!(!blamed([203, 0, 113, 7]), "{:?}", wire.verdicts);
}

#[test]
fn monitoring_of_many_systems_without_a_user_is_no_sweep() {
    let mut wire = wire();
    for host in 10..30 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let options = Request::new("OPTIONS", &format!("sip:{}", victim.ip()))
            .header(
                "Via",
                format!("SIP/2.0/UDP {ATTACKER};branch=z9hG4bK-{host}"),
            )
            .header("From", "<sip:monitor@203.0.113.66>;tag=t")
            .header("To", format!("<sip:{}>", victim.ip()))
            .header("Call-ID", format!("{host}"))
            .header("CSeq", "1 OPTIONS")
            .build();
        wire.send(ATTACKER, victim, &options);
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a10_a_prefix_walk_is_seen_at_a_slow_pace() {
    let mut wire = wire();
    for (number, prefix) in ["8248", "8258", "8268"].iter().enumerate() {
        refused_call(&mut wire, ATTACKER, &format!("{prefix}10441519471629"), 404);
        let _ = number;
        wire.wait(Duration::from_secs(600));
    }
    assert_eq!(
        verdict_summaries(&wire),
        [
            (Rule::PrefixWalk, Evidence::Unproven, Sanction::SoftBlock),
            (Rule::PrefixWalk, Evidence::Proven, Sanction::Block),
        ]
    );
}

#[test]
fn a9_refused_calls_to_foreign_numbers_add_up() {
    let mut wire = wire();
    for number in 0..6 {
        refused_call(&mut wire, ATTACKER, &format!("0044203996779{number}"), 403);
    }
    assert_eq!(
        verdict_summaries(&wire),
        [
            (Rule::TollFraud, Evidence::Unproven, Sanction::SoftBlock),
            (Rule::TollFraud, Evidence::Proven, Sanction::Block),
        ],
        "and the ACKs show that the caller has received the refusals"
    );
}

#[test]
fn a11_an_answered_foreign_call_by_a_unknown_source_is_reported() {
    let mut wire = wire();
    let invite = initial_request("INVITE", ATTACKER, (PBX, "00442039967796"), 1);
    wire.exchange(ATTACKER, &invite, |request| {
        Response::to(request, 200, "OK").build()
    });
    assert_eq!(
        wire.notes
            .iter()
            .map(|note| note.observed.kind)
            .collect::<Vec<_>>(),
        [NoteKind::CallFromUnknown]
    );
    assert_eq!(
        wire.notes[0].observed.line.as_bytes(),
        b"200 OK to INVITE sip:004420********@198.51.100.10"
    );
}

#[test]
fn a13_a_challenge_to_a_bye_is_a_digest_leak() {
    for is_gateway in [false, true] {
        let mut wire = wire();
        if is_gateway {
            // The PBX has an account at the peer.
            let trunk = phone(PBX.ip().octets(), 5060, "trunk");
            let plain = wire.register(&trunk, None);
            wire.send(trunk.at, ATTACKER, &plain);
            wire.send(
                ATTACKER,
                trunk.at,
                &challenged(&sip::parse(&plain).unwrap(), "n", ""),
            );
            let authorization = wire.authorize(&trunk, PASSWORD, "n");
            let signed = wire.register(&trunk, Some(&authorization));
            wire.send(trunk.at, ATTACKER, &signed);
            wire.send(
                ATTACKER,
                trunk.at,
                &Response::to(&sip::parse(&signed).unwrap(), 200, "OK").build(),
            );
        }
        let bye = request("BYE", PBX, (ATTACKER, "caller"), 7)
            .header("To", "<sip:caller@x>;tag=c")
            .build();
        wire.send(PBX, ATTACKER, &bye);
        let challenge = Response::to(
            &sip::parse(&bye).unwrap(),
            407,
            "Proxy Authentication Required",
        )
        .header(
            "Proxy-Authenticate",
            "Digest realm=\"pbx\", nonce=\"chosen\"",
        )
        .build();
        wire.send(ATTACKER, PBX, &challenge);
        let expected: &[_] = if is_gateway {
            &[]
        } else {
            &[(Rule::DigestLeak, Evidence::Proven, Sanction::Block)]
        };
        assert_eq!(verdict_summaries(&wire), expected);
    }
}

#[test]
fn a14_unknown_sources_have_two_tries_at_an_account_under_attack() {
    let mut wire = wire();
    for host in 1..=5 {
        wire.try_to_register(
            &phone([192, 0, 2, host], 5060, "1001"),
            "wrong",
            Registrar::Checks,
        );
    }
    assert_eq!(wire.verdicts, []);
    assert_eq!(
        wire.notes
            .iter()
            .map(|note| note.observed.kind)
            .collect::<Vec<_>>(),
        [NoteKind::TargetUnderAttack, NoteKind::AccountUnderAttack]
    );
    for _ in 0..2 {
        wire.try_to_register(
            &phone([192, 0, 2, 6], 5060, "1001"),
            "wrong",
            Registrar::Checks,
        );
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::DistributedGuessing, Evidence::Proven, Sanction::Block)]
    );
}

#[test]
fn a15_a_flood_of_requests_without_credentials_is_shaped_and_with_a_proof_softly_blocked() {
    let mut wire = wire();
    for _ in 0..150 {
        let plain = wire.register(&phone(ATTACKER.ip().octets(), 5060, "1001"), None);
        wire.send(ATTACKER, PBX, &plain);
        wire.wait(Duration::from_millis(10));
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::RequestRate, Evidence::Unproven, Sanction::Shape)]
    );
}

#[test]
fn a18_unreadable_messages_count_and_valid_ones_of_rfc_4475_do_not() {
    let mut wire = wire();
    for number in 0..30_u64 {
        let broken = format!("INVITE sip:{number}@pbx SIP/2.0\r\nUser-Agent: x\r\n\r\n");
        wire.send(ATTACKER, PBX, broken.as_bytes());
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Malformed, Evidence::Unproven, Sanction::SoftBlock)]
    );
    assert_eq!(wire.verdicts[0].packet, 25);
    // An RFC 2543 request, whose Via has no branch (RFC 4475, 3.4).
    let mut wire = self::wire();
    for number in 0..100_u64 {
        let old = Request::new("MESSAGE", "sip:100@198.51.100.10")
            .header("Via", "SIP/2.0/UDP iftgw.example.com")
            .header("From", "<sip:+19725552222@gw1.example.net>;user=phone")
            .header("To", "<sip:100@198.51.100.10>")
            .header("Call-ID", format!("{number}"))
            .header("CSeq", format!("{number} MESSAGE"))
            .build();
        wire.send(ATTACKER, PBX, &old);
    }
    assert_eq!(
        wire.verdicts
            .iter()
            .filter(|verdict| verdict.observed.rule == Rule::Malformed)
            .count(),
        0
    );
}

#[test]
fn a19_injections_in_the_user_part_add_up_and_parameters_do_not_count() {
    let mut wire = wire();
    for number in 0..4 {
        wire.send(
            ATTACKER,
            PBX,
            &initial_request("OPTIONS", ATTACKER, (PBX, "100'%20or%20'1'='1"), number),
        );
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::UriInjection, Evidence::Unproven, Sanction::SoftBlock)]
    );
    assert_eq!(wire.verdicts[0].observed.count, 12);
}

#[test]
fn one_packet_to_a_decoy_triggers_and_corroborates_proven_evidence() {
    let policy = Policy {
        decoys: vec!["198.51.100.128/25".parse().unwrap()],
        canary_users: vec![log_format::event::Text::new(b"9999")],
        ..Policy::default()
    };
    let decoy = SocketAddrV4::new([198, 51, 100, 200].into(), 5060);
    let mut wire = Wire::new(policy.clone());
    wire.send(
        ATTACKER,
        decoy,
        &initial_request("OPTIONS", ATTACKER, (decoy, "100"), 1),
    );
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Decoy, Evidence::Unproven, Sanction::SoftBlock)]
    );
    for guess in 0..10 {
        wire.try_to_register(
            &phone(ATTACKER.ip().octets(), 5060, "1001"),
            &guess.to_string(),
            Registrar::Checks,
        );
    }
    assert_eq!(
        verdict_summaries(&wire)[1],
        (
            Rule::BadRegistrations,
            Evidence::Corroborated,
            Sanction::Block
        )
    );
    let mut wire = Wire::new(policy);
    wire.send(
        ATTACKER,
        PBX,
        &initial_request("INVITE", ATTACKER, (PBX, "9999"), 1),
    );
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Decoy, Evidence::Unproven, Sanction::SoftBlock)]
    );
}

#[test]
fn where_only_requests_are_seen_repeated_challenges_are_inferred() {
    let mut wire = wire();
    for guess in 0..40 {
        let attacker = phone(ATTACKER.ip().octets(), 5060, "1001");
        let authorization = wire.authorize(&attacker, &guess.to_string(), &format!("nonce{guess}"));
        let signed = wire.register(&attacker, Some(&authorization));
        wire.send(attacker.at, PBX, &signed);
        wire.wait(Duration::from_millis(500));
    }
    let rules: Vec<Rule> = verdict_summaries(&wire)
        .iter()
        .map(|(rule, ..)| *rule)
        .collect();
    assert!(rules.contains(&Rule::BadRegistrations), "{rules:?}");
    assert!(
        verdict_summaries(&wire)
            .iter()
            .all(|(_, evidence, sanction)| {
                (*evidence, *sanction) == (Evidence::Unproven, Sanction::SoftBlock)
            })
    );
}

#[test]
fn where_only_requests_are_seen_an_office_that_renews_each_minute_is_no_flood() {
    let mut wire = wire();
    for minute in 0..10 {
        for number in 0..40_u16 {
            let phone = phone([203, 0, 113, 7], 20_000 + number, &number.to_string());
            let plain = wire.register(&phone, None);
            wire.send(phone.at, PBX, &plain);
            let authorization = wire.authorize(&phone, PASSWORD, &format!("{minute}-{number}"));
            let signed = wire.register(&phone, Some(&authorization));
            wire.send(phone.at, PBX, &signed);
        }
        wire.wait(Duration::from_secs(60));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn where_only_responses_are_seen_their_receiver_is_charged() {
    let mut wire = wire();
    for guess in 0..12 {
        let attacker = phone(ATTACKER.ip().octets(), 5060, "1001");
        let request = wire.register(&attacker, None);
        let forbidden = Response::to(&sip::parse(&request).unwrap(), 403, "Forbidden").build();
        wire.send(PBX, attacker.at, &forbidden);
        wire.wait(Duration::from_millis(100 + guess));
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(
            Rule::BadRegistrations,
            Evidence::Unproven,
            Sanction::SoftBlock
        )]
    );
}

#[test]
fn guesses_over_tls_are_seen_where_the_telephone_system_reports_them() {
    let mut wire = wire();
    for guess in 0..10 {
        let attacker = phone(ATTACKER.ip().octets(), 40_000, "1001");
        let nonce = format!("n{guess}");
        let authorization = wire.authorize(&attacker, &guess.to_string(), &nonce);
        let plain = wire.register(&attacker, None);
        let signed = wire.register(&attacker, Some(&authorization));
        for request in [plain, signed] {
            let answer = challenged(&sip::parse(&request).unwrap(), &nonce, "");
            send_hep_report(&mut wire, attacker.at, true, &request);
            send_hep_report(&mut wire, attacker.at, false, &answer);
        }
    }
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::BadRegistrations, Evidence::Proven, Sanction::Block)]
    );
}

/// A HEP report of a message over TLS.
pub(crate) fn send_hep_report(
    wire: &mut Wire,
    client: SocketAddrV4,
    is_request: bool,
    payload: &[u8],
) {
    let server = SocketAddrV4::new(*PBX.ip(), 5061);
    let (from, to) = if is_request {
        (client, server)
    } else {
        (server, client)
    };
    wire.report_tls(None, (from, to), payload);
}

#[test]
fn a_rule_that_is_off_is_silent_and_one_that_observes_writes_notes() {
    let scan = |policy: Policy| {
        let mut wire = Wire::new(policy);
        let options = request("OPTIONS", ATTACKER, (PBX, "100"), 1)
            .header("To", "<sip:100@198.51.100.10>")
            .header("User-Agent", "friendly-scanner")
            .build();
        wire.send(ATTACKER, PBX, &options);
        (
            wire.verdicts.len(),
            wire.notes
                .iter()
                .map(|note| (note.observed.kind, note.observed.rule))
                .collect::<Vec<_>>(),
        )
    };
    let mut policy = Policy::default();
    policy.modes.set(Rule::BlockedUserAgent, Mode::Observe);
    assert_eq!(
        scan(policy.clone()),
        (
            0,
            vec![(NoteKind::RuleObserved, Some(Rule::BlockedUserAgent))]
        )
    );
    policy.modes.set(Rule::BlockedUserAgent, Mode::Off);
    assert_eq!(scan(policy), (0, Vec::new()));
    assert_eq!(scan(Policy::default()).0, 1);
}

#[test]
fn the_classic_preset_blocks_an_agent_for_an_hour_and_has_no_other_rule() {
    let mut wire = Wire::new(Policy::sipprot_compat());
    let options = request("OPTIONS", ATTACKER, (PBX, "100"), 1)
        .header("To", "<sip:100@198.51.100.10>")
        .header("User-Agent", "sipsak 0.9.8")
        .build();
    wire.send(ATTACKER, PBX, &options);
    assert_eq!(
        wire.verdicts
            .iter()
            .map(|verdict| verdict.seconds)
            .collect::<Vec<_>>(),
        [3_600]
    );
    for user in 100..120 {
        refused_call(
            &mut wire,
            SocketAddrV4::new([203, 0, 113, 67].into(), 5060),
            &user.to_string(),
            404,
        );
    }
    assert_eq!(wire.verdicts.len(), 1);
}

#[test]
fn a_victim_that_stops_responding_is_reported() {
    let mut wire = wire();
    let caller = phone([203, 0, 113, 7], 20_001, "1001");
    wire.try_to_register(&caller, PASSWORD, Registrar::Checks);
    for _ in 0..40 {
        let plain = wire.register(&caller, None);
        wire.send(caller.at, PBX, &plain);
        wire.wait(Duration::from_secs(1));
    }
    assert_eq!(
        wire.notes
            .iter()
            .map(|note| note.observed.kind)
            .collect::<Vec<_>>(),
        [NoteKind::VictimSilent]
    );
    assert_eq!(wire.verdicts, []);
}

#[test]
fn packets_of_blocked_sources_are_skipped_and_the_source_is_reported_again() {
    let mut wire = wire();
    wire.engine.set_enforcing(true);
    let attacker = phone(ATTACKER.ip().octets(), 5060, "1001");
    for guess in 0..20 {
        wire.try_to_register(&attacker, &guess.to_string(), Registrar::Checks);
    }
    assert_eq!(wire.verdicts.len(), 1);
    let statistics = wire.engine.statistics();
    assert_eq!(
        (statistics.passed_over, statistics.auth_failures),
        (20, 10),
        "half of what came after the verdict is the registrar's"
    );
    for _ in 0..4_000 {
        wire.wait(Duration::from_secs(1));
        let plain = wire.register(&attacker, None);
        wire.send(attacker.at, PBX, &plain);
    }
    let counts: Vec<u32> = wire
        .verdicts
        .iter()
        .skip(1)
        .map(|verdict| verdict.observed.count)
        .collect();
    assert_eq!(
        counts,
        [1_820, 1_800],
        "the block slides twice in 4,000 seconds"
    );
    wire.engine
        .mark_unblocked(std::net::IpAddr::V4(*ATTACKER.ip()));
    let before = wire.engine.statistics().passed_over;
    wire.try_to_register(&attacker, PASSWORD, Registrar::Checks);
    assert_eq!(
        wire.engine.statistics().passed_over,
        before,
        "an administrator unblocked it"
    );
}

#[test]
fn sources_blocked_by_other_hosts_are_skipped_until_the_end_of_the_block() {
    let mut wire = wire();
    wire.engine.set_enforcing(true);
    let attacker = phone(ATTACKER.ip().octets(), 5060, "1001");
    let now = wire.now;
    let until = wire.now.after(Duration::from_secs(60));
    wire.engine
        .mark_blocked(std::net::IpAddr::V4(*ATTACKER.ip()), now, until);
    for _ in 0..90 {
        let plain = wire.register(&attacker, None);
        wire.send(attacker.at, PBX, &plain);
        wire.wait(Duration::from_secs(1));
    }
    assert_eq!(wire.engine.statistics().passed_over, 60);
    assert_eq!(wire.verdicts, []);
}

#[test]
fn invented_credentials_hide_no_enumeration() {
    for method in ["INVITE", "OPTIONS"] {
        let mut wire = wire();
        wire.try_to_register(
            &phone([192, 0, 2, 9], 5060, "1001"),
            PASSWORD,
            Registrar::Checks,
        );
        for user in 100..112 {
            let number = wire.fresh_number();
            let made_up = wire.authorize(&phone(ATTACKER.ip().octets(), 5060, "x"), "x", "made up");
            let probe = request(method, ATTACKER, (PBX, &user.to_string()), number)
                .header("To", format!("<sip:{user}@{}>", PBX.ip()))
                .header("Authorization", made_up)
                .build();
            wire.exchange(ATTACKER, &probe, |request| {
                Response::to(request, 404, "Not Found").build()
            });
        }
        assert_eq!(
            verdict_summaries(&wire),
            [(Rule::Enumeration, Evidence::Unproven, Sanction::SoftBlock)],
            "{method}"
        );
    }
}

#[test]
fn invented_credentials_at_one_system_excuse_no_sweep() {
    let mut wire = wire();
    for (iteration, host) in [10, 10, 11, 12, 13, 14].into_iter().enumerate() {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let number = wire.fresh_number();
        let mut options = request("OPTIONS", ATTACKER, (victim, "100"), number)
            .header("To", format!("<sip:100@{}>", victim.ip()));
        if iteration == 1 {
            let made_up = wire.authorize(&phone(ATTACKER.ip().octets(), 5060, "x"), "x", "made up");
            options = options.header("Authorization", made_up);
        }
        let options = options.build();
        wire.send(ATTACKER, victim, &options);
        let answer = Response::to(&sip::parse(&options).unwrap(), 200, "OK").build();
        wire.send(victim, ATTACKER, &answer);
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Sweep, Evidence::Unproven, Sanction::SoftBlock)]
    );
}

#[test]
fn the_method_in_cseq_must_be_the_requests() {
    let mut wire = wire();
    for number in 0..30 {
        let options = initial_request("OPTIONS", ATTACKER, (PBX, "100"), number);
        let text = String::from_utf8(options)
            .unwrap()
            .replace("CSeq: 1 OPTIONS", "CSeq: 1 INVITE");
        wire.send(ATTACKER, PBX, text.as_bytes());
    }
    assert!(verdict_summaries(&wire).contains(&(
        Rule::Malformed,
        Evidence::Unproven,
        Sanction::SoftBlock
    )));
}

#[test]
fn an_enumeration_is_found_without_seeing_answers() {
    let mut wire = wire();
    for number in 0..200 {
        let register = initial_request(
            "REGISTER",
            ATTACKER,
            (PBX, &format!("{}", 100 + number)),
            number,
        );
        wire.send(ATTACKER, PBX, &register);
        wire.wait(Duration::from_millis(100));
    }
    assert_eq!(wire.verdicts[0].observed.rule, Rule::Enumeration);
    assert!(wire.verdicts[0].packet < 100, "{}", wire.verdicts[0].packet);
}

#[test]
fn an_office_is_not_blamed_when_its_system_hangs() {
    let mut wire = wire();
    wire.try_to_register(
        &phone([192, 0, 2, 9], 5060, "9999"),
        PASSWORD,
        Registrar::Checks,
    );
    wire.wait(Duration::from_secs(90));
    for round in 0..4 {
        for user in 100..120_u16 {
            let plain = wire.register(
                &phone([203, 0, 113, 9], 20_000 + user, &user.to_string()),
                None,
            );
            wire.send(
                SocketAddrV4::new([203, 0, 113, 9].into(), 20_000 + user),
                PBX,
                &plain,
            );
        }
        wire.wait(Duration::from_secs(5 + round));
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a_registrar_that_fails_to_register_elsewhere_is_only_noted() {
    let mut wire = wire();
    wire.try_to_register(
        &phone([192, 0, 2, 9], 5060, "1001"),
        PASSWORD,
        Registrar::Checks,
    );
    let provider = SocketAddrV4::new([198, 51, 100, 200].into(), 5060);
    for guess in 0..15 {
        let nonce = format!("n{guess}");
        let trunk = crate::wire::Phone {
            at: PBX,
            user: "trunk".to_owned(),
            agent: "Asterisk PBX 18.9.0",
        };
        let plain = wire.register(&trunk, None);
        wire.send(PBX, provider, &plain);
        wire.send(
            provider,
            PBX,
            &challenged(&sip::parse(&plain).unwrap(), &nonce, ""),
        );
        let authorization = wire.authorize(&trunk, "expired", &nonce);
        let signed = wire.register(&trunk, Some(&authorization));
        wire.send(PBX, provider, &signed);
        let answer = Response::to(&sip::parse(&signed).unwrap(), 403, "Forbidden").build();
        wire.send(provider, PBX, &answer);
        wire.wait(Duration::from_secs(3));
    }
    assert_eq!(verdict_summaries(&wire), []);
    let rules: Vec<_> = wire
        .notes
        .iter()
        .filter_map(|note| note.observed.rule)
        .collect();
    assert_eq!(rules, [Rule::BadRegistrations]);
    assert!(
        wire.auth_failures(wire.now).is_empty(),
        "the cluster gets no strikes either"
    );
}

#[test]
fn foreign_calls_with_credentials_are_no_fraud() {
    let mut wire = wire();
    for call in 0..20_u64 {
        let caller = phone(
            [203, 0, 113, 9],
            20_000 + call as u16,
            &format!("{}", 200 + call),
        );
        let user = format!("00442079460{call:03}");
        let nonce = format!("call-{call}");
        let plain = initial_request("INVITE", caller.at, (PBX, &user), call);
        wire.exchange(caller.at, &plain, |request| {
            let value = format!("Digest realm=\"pbx\", nonce=\"{nonce}\"");
            Response::to(request, 407, "Proxy Authentication Required")
                .header("Proxy-Authenticate", value)
                .build()
        });
        let signed = request("INVITE", caller.at, (PBX, &user), 1_000 + call)
            .header("To", format!("<sip:{user}@{}>", PBX.ip()))
            .header(
                "Proxy-Authorization",
                wire.authorize(&caller, PASSWORD, &nonce),
            )
            .build();
        wire.send(caller.at, PBX, &signed);
        wire.wait(Duration::from_secs(1));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a_trunk_with_mostly_answered_calls_may_have_wrong_numbers() {
    let mut wire = wire();
    let trunk = SocketAddrV4::new([192, 0, 2, 60].into(), 5060);
    for call in 0..40_u64 {
        let user = format!("+493012345{call:03}");
        let invite = initial_request("INVITE", trunk, (PBX, &user), call);
        let status = if call % 4 == 3 { 404 } else { 200 };
        wire.exchange(trunk, &invite, |request| {
            Response::to(request, status, "x").build()
        });
        wire.wait(Duration::from_secs(1));
    }
    assert_eq!(wire.verdicts, []);
}

#[test]
fn phones_that_ask_for_themselves_enumerate_nothing() {
    let mut wire = wire();
    for user in 100..120_u16 {
        let at = SocketAddrV4::new([203, 0, 113, 9].into(), 20_000 + user);
        let options = Request::new("OPTIONS", "sip:pbx.example.net")
            .header("Via", format!("SIP/2.0/UDP {at};branch=z9hG4bK-{user}"))
            .header("From", format!("<sip:{user}@pbx.example.net>;tag=t"))
            .header("To", format!("<sip:{user}@pbx.example.net>"))
            .header("Call-ID", format!("{user}"))
            .header("CSeq", "1 OPTIONS")
            .build();
        wire.exchange(at, &options, |request| {
            Response::to(request, 404, "Not Found").build()
        });
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(wire.verdicts, []);
}

#[test]
fn a32_requests_of_unknown_dialogs_are_a_flood() {
    for method in ["BYE", "INFO", "INVITE"] {
        let mut wire = wire();
        for number in 0..400 {
            let stray = request(method, ATTACKER, (PBX, "100"), number)
                .header("To", format!("<sip:100@{}>;tag=made-up", PBX.ip()))
                .build();
            wire.send(ATTACKER, PBX, &stray);
            let answer =
                Response::to(&sip::parse(&stray).unwrap(), 481, "Call Does Not Exist").build();
            wire.send(PBX, ATTACKER, &answer);
            wire.wait(Duration::from_millis(5));
        }
        assert_eq!(
            verdict_summaries(&wire),
            [(Rule::RequestRate, Evidence::Unproven, Sanction::Shape)],
            "{method}"
        );
    }
}

#[test]
fn a32_acks_of_unknown_calls_are_a_flood_even_without_answers() {
    let ack = |from: SocketAddrV4, number: u64| {
        request("ACK", from, (PBX, "100"), number)
            .header("To", format!("<sip:100@{}>;tag=made-up", PBX.ip()))
            .build()
    };
    for (are_responses_seen, ack_count) in [(true, 150), (false, 1_100)] {
        let mut wire = wire();
        if are_responses_seen {
            let options = initial_request("OPTIONS", PBX, (PBX, "100"), 1);
            wire.exchange(PBX, &options, |request| {
                Response::to(request, 200, "OK").build()
            });
        }
        for number in 0..ack_count {
            wire.send(ATTACKER, PBX, &ack(ATTACKER, number));
            wire.wait(Duration::from_millis(1));
        }
        assert_eq!(
            verdict_summaries(&wire),
            [(Rule::RequestRate, Evidence::Unproven, Sanction::Shape)],
            "{are_responses_seen}"
        );
    }
}

#[test]
fn messages_and_subscriptions_for_many_unknown_users_are_enumeration() {
    for method in ["SUBSCRIBE", "MESSAGE", "PUBLISH"] {
        let mut wire = wire();
        for user in 100..110 {
            let probe = initial_request(method, ATTACKER, (PBX, &user.to_string()), user);
            wire.exchange(ATTACKER, &probe, |request| {
                Response::to(request, 404, "Not Found").build()
            });
        }
        assert_eq!(
            verdict_summaries(&wire),
            [(Rule::Enumeration, Evidence::Unproven, Sanction::SoftBlock)],
            "{method}"
        );
    }
}

#[test]
fn asking_for_each_extension_in_its_own_name_from_one_port_is_enumeration() {
    let enumeration = &[(Rule::Enumeration, Evidence::Unproven, Sanction::SoftBlock)][..];
    // Phones subscribe to their own mailbox, but no phone sends a MESSAGE to itself.
    for (method, is_one_port, expected) in [
        ("SUBSCRIBE", true, enumeration),
        ("SUBSCRIBE", false, &[]),
        ("MESSAGE", false, enumeration),
    ] {
        let mut wire = wire();
        for user in 100..112_u16 {
            let port = if is_one_port { 5060 } else { 20_000 + user };
            let at = SocketAddrV4::new(*ATTACKER.ip(), port);
            let watch = Request::new(method, &format!("sip:{user}@{}", PBX.ip()))
                .header("Via", format!("SIP/2.0/UDP {at};branch=z9hG4bK-{user}"))
                .header("From", format!("<sip:{user}@{}>;tag=t", PBX.ip()))
                .header("To", format!("<sip:{user}@{}>", PBX.ip()))
                .header("Call-ID", format!("{user}"))
                .header("CSeq", format!("1 {method}"))
                .build();
            wire.exchange(at, &watch, |request| {
                Response::to(request, 404, "Not Found").build()
            });
        }
        assert_eq!(
            verdict_summaries(&wire),
            expected,
            "{method}, one port: {is_one_port}"
        );
    }
}

#[test]
fn an_enumeration_is_found_at_the_end_of_a_recording_and_new_phones_are_not() {
    for (seconds, is_seen) in [(0, false), (1, false), (2, true)] {
        let mut wire = wire();
        for user in 100..112 {
            let plain = wire.register(
                &phone(ATTACKER.ip().octets(), 5060, &user.to_string()),
                None,
            );
            wire.exchange(ATTACKER, &plain, |request| challenged(request, "n", ""));
        }
        wire.wait(Duration::from_secs(seconds));
        wire.send(PBX, ATTACKER, b"\r\n\r\n");
        wire.end();
        assert_eq!(
            verdict_summaries(&wire).len(),
            usize::from(is_seen),
            "{seconds} s later"
        );
    }
}

#[test]
fn registrations_with_invented_credentials_at_many_systems_are_a_sweep() {
    let mut wire = wire();
    for host in 10..16 {
        let victim = SocketAddrV4::new([198, 51, 100, host].into(), 5060);
        let register = |wire: &mut Wire, from: [u8; 4]| {
            let phone = phone(from, 5060, "100");
            let made_up = wire.authorize(&phone, "x", "made up");
            let signed = wire.register(&phone, Some(&made_up));
            wire.send(phone.at, victim, &signed);
            let answer = challenged(&sip::parse(&signed).unwrap(), "n", "");
            wire.send(victim, phone.at, &answer);
        };
        // The victim's responses are seen.
        register(&mut wire, [192, 0, 2, host]);
        register(&mut wire, ATTACKER.ip().octets());
    }
    wire.idle(Duration::from_secs(5));
    assert_eq!(
        verdict_summaries(&wire),
        [(Rule::Sweep, Evidence::Unproven, Sanction::SoftBlock)]
    );
}
