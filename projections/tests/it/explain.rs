//! Explanations must be understandable without knowledge of the product.

use std::net::IpAddr;

use log_format::event::{
    AddressList, AttackEvent, AttackKind, Evidence, NoteKind, NoteObserved, Sanction, Scope,
    SettingChange, Text,
};
use log_format::ids::HostId;
use projections::model::CommandBody;
use projections::protection::precedence::Step;

use crate::world::{World, attack, list};

const ATTACKER: &str = "203.0.113.7";

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn explanation_of(world: &World, text: &str) -> String {
    world
        .views
        .explain(address(text), None, world.now)
        .sentence()
}

fn note_command(kind: NoteKind, source: &str) -> CommandBody {
    CommandBody::Observe(AttackEvent::Noted(NoteObserved {
        kind,
        source: address(source),
        source_port: 5060,
        victim: address("10.1.35.18"),
        victim_port: 5060,
        attack: AttackKind::Register,
        rule: None,
        account: Text::new(b"1001@pbx"),
        user_agent: Text::new(b"x"),
        count: 4,
        line: Text::new(b"REGISTER sip:pbx SIP/2.0"),
    }))
}

#[test]
fn an_explanation_names_attack_victim_and_evidence() {
    let mut world = World::new();
    world.observe(
        1,
        attack(address(ATTACKER), Evidence::Proven, Sanction::Block),
    );
    world.observe(
        2,
        attack(address(ATTACKER), Evidence::Proven, Sanction::Block),
    );
    let text = explanation_of(&world, ATTACKER);
    assert!(
        text.starts_with("203.0.113.7 is blocked until 2026-01-02 0"),
        "{text}"
    );
    let why = "because it tried 10 wrong passwords within a minute on 10.1.35.18 (bad-registrations, proven, seen by 2 hosts).";
    assert!(text.ends_with(why), "{text}");
    let explanation = world.views.explain(address(ATTACKER), None, world.now);
    assert_eq!(
        (explanation.ruling.step, explanation.attacks_total),
        (Step::Block, 2)
    );
    assert_eq!(explanation.blocks.len(), 1);
}

#[test]
fn an_explanation_of_a_soft_block_mentions_forgery() {
    let mut world = World::new();
    world.observe(
        1,
        attack(address(ATTACKER), Evidence::Unproven, Sanction::SoftBlock),
    );
    let text = explanation_of(&world, ATTACKER);
    assert!(
        text.starts_with("203.0.113.7 is blocked on SIP ports until "),
        "{text}"
    );
    assert!(
        text.ends_with("; that could be forged, so the block is short."),
        "{text}"
    );
}

#[test]
fn an_explanation_names_administrators_and_their_notes() {
    let mut world = World::new();
    let network = "198.51.100.0/24".parse().unwrap();
    world
        .submit(list(
            AddressList::Allow,
            network,
            None,
            b"the \"carrier\"\x1b",
        ))
        .unwrap();
    assert_eq!(
        explanation_of(&world, "198.51.100.9"),
        "198.51.100.9 is allowed because administrator \"ada\" allowed 198.51.100.0/24 (\"the 'carrier'\\u001b\"); attacks from it are only recorded."
    );
    let network = "192.0.2.0/24".parse().unwrap();
    world
        .submit(list(AddressList::Deny, network, None, b""))
        .unwrap();
    assert_eq!(
        explanation_of(&world, "192.0.2.200"),
        "192.0.2.200 is blocked with its network 192.0.2.0/24 until an administrator unblocks it because administrator \"ada\" denied it."
    );
    let source = address(ATTACKER);
    let note = Text::default();
    world
        .submit(CommandBody::BlockAddress {
            source,
            seconds: Some(60),
            note,
        })
        .unwrap();
    assert_eq!(
        explanation_of(&world, ATTACKER),
        "203.0.113.7 is blocked until 2026-01-02 00:01:00 UTC because administrator \"ada\" blocked it."
    );
}

#[test]
fn an_explanation_names_why_an_address_is_never_blocked() {
    let mut world = World::new();
    let host = HostId::new(7);
    let addresses = vec![address("10.0.0.7")];
    let name = Text::new(b"alpha");
    world
        .submit(CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer: None,
        })
        .unwrap();
    assert_eq!(
        explanation_of(&world, "10.0.0.7"),
        "10.0.0.7 is never blocked because it is an address of host 7 \"alpha\"."
    );
    assert_eq!(
        explanation_of(&world, "127.0.0.1"),
        "127.0.0.1 is never blocked because it is a loopback address."
    );
}

#[test]
fn an_explanation_mentions_forged_packets() {
    let mut world = World::new();
    world.observe(1, note_command(NoteKind::SpoofSuspected, ATTACKER));
    assert_eq!(
        explanation_of(&world, ATTACKER),
        "203.0.113.7 is not blocked: no attack is known, only notes of sensors. Other senders seem to forge packets with this address."
    );
}

#[test]
fn an_unknown_address_is_explained_as_free() {
    let world = World::new();
    assert_eq!(
        explanation_of(&world, "8.8.8.8"),
        "8.8.8.8 is not blocked: no block is in force, it is on no list, and no attack is known."
    );
}

#[test]
fn an_explanation_names_the_blocked_port() {
    let mut world = World::new();
    let mut block = |port| {
        let CommandBody::Observe(AttackEvent::Observed(mut observed)) =
            attack(address(ATTACKER), Evidence::Proven, Sanction::Block)
        else {
            unreachable!("an attack is reported");
        };
        observed.scope = Scope::AddressPort(port);
        world.observe(1, CommandBody::Observe(AttackEvent::Observed(observed)));
        let port_explanation = world
            .views
            .explain(address(ATTACKER), Some(port), world.now)
            .sentence();
        (port_explanation, explanation_of(&world, ATTACKER))
    };
    let because = "blocked until 2026-01-02 00:05:00 UTC because it tried 10 wrong passwords within a minute on 10.1.35.18 (bad-registrations, proven, seen by 1 host).";
    let (port, whole) = block(5071);
    assert_eq!(port, format!("Port 5071 of 203.0.113.7 is {because}"));
    assert_eq!(
        whole,
        format!("203.0.113.7 is not blocked, but its port 5071 is {because}")
    );
    let (_, whole) = block(5062);
    assert_eq!(
        whole,
        format!("203.0.113.7 is not blocked, but its ports 5062, 5071 are {because}")
    );
}

#[test]
fn an_explanation_names_earlier_blocks_and_the_watch_mode() {
    let mut world = World::new();
    let changes = vec![
        SettingChange::BlockThreshold(1),
        SettingChange::Mode(log_format::event::EnforcementMode::Watch),
    ];
    world
        .submit(CommandBody::ChangeSettings {
            expected_version: 0,
            changes,
        })
        .unwrap();
    world.observe(
        1,
        attack(address(ATTACKER), Evidence::Proven, Sanction::Block),
    );
    world.advance_seconds(5_000);
    world.observe(
        1,
        attack(address(ATTACKER), Evidence::Proven, Sanction::Block),
    );
    let text = explanation_of(&world, ATTACKER);
    let begin = "The cluster only watches: nothing is dropped since 2026-01-02 00:00:00 UTC, set by administrator \"ada\". 203.0.113.7 would be blocked until an administrator unblocks it because it was blocked once within 30 days; the last time it tried 10 wrong passwords";
    assert!(text.starts_with(begin), "{text}");
}
