//! Behaviour at the limits, which tests over the public API would reach only with a million
//! addresses.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    Actor, AddressList, AttackEvent, AttackKind, AttackObserved, AuthFailureDelta,
    AuthFailuresCounted, DenylistEvent, Event, Evidence, HostRole, Rule, Sanction, Scope,
    SpoolDropped, Text,
};
use log_format::ids::{CommandId, HostId, Incarnation, JoinTokenId, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;

use super::*;
use crate::access::Caller;
use crate::cluster::{MAX_JOIN_TOKEN_SECONDS, MAX_JOIN_TOKENS, MAX_MEMBERS, Preset};
use crate::protection::block_table::BlockTable;
use crate::protection::{BlockItem, ListItem, MAX_DENIED, MAX_RELEASES};

fn source(last: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, last])
}

fn command(number: u8, body: CommandBody) -> Command {
    let host = HostId::new(1);
    let incarnation = Incarnation::new(1);
    let origin = Origin {
        host,
        incarnation,
        sequence: OriginSequence::new(0),
    };
    let id = CommandId::new([number; 16]);
    let observed_at = Timestamp::from_seconds(1_000);
    Command {
        id,
        origin,
        observed_at,
        by: Caller::SYSTEM,
        body,
    }
}

fn attack(last: u8, evidence: Evidence) -> CommandBody {
    CommandBody::Observe(AttackEvent::Observed(AttackObserved {
        source: source(last),
        source_port: 5060,
        victim: source(250),
        victim_port: 5060,
        attack: AttackKind::Register,
        rule: Rule::BadRegistrations,
        evidence,
        sanction: Sanction::Block,
        user_agent: Text::default(),
        known_user_agent: false,
        count: 10,
        scope: Scope::Address,
        account: Text::default(),
        line: Text::default(),
        country: None,
    }))
}

fn submit(model: &mut Model, number: u8, body: CommandBody) -> Result<Vec<Event>, Rejection> {
    let command = command(number, body);
    let now = command
        .observed_at
        .after(std::time::Duration::from_millis(u64::from(number)));
    let Decision::Events(events) = decide(model, &command, now)? else {
        panic!("{command:?} took effect before");
    };
    let envelope = command.envelope(events.clone(), model, now, &mut Salt::default);
    model.evolve(model.applied().next(), &envelope);
    Ok(events)
}

#[test]
fn a_full_table_accepts_only_proven_attackers() {
    let mut model = Model::default();
    model.addresses.blocks = BlockTable::with_limit(2);
    submit(&mut model, 1, attack(1, Evidence::Unproven)).unwrap();
    submit(&mut model, 2, attack(2, Evidence::Proven)).unwrap();
    let flood = submit(&mut model, 3, attack(3, Evidence::Unproven)).unwrap();
    assert_eq!(flood.len(), 1, "only written down: {flood:?}");
    submit(&mut model, 4, attack(4, Evidence::Proven)).unwrap();
    assert!(!model.drops(source(1)) && model.drops(source(2)) && model.drops(source(4)));
    assert_eq!(model.overflows().blocks_evicted, 1);
    let proven = submit(&mut model, 5, attack(5, Evidence::Proven)).unwrap();
    assert_eq!(
        proven.len(),
        1,
        "no soft block is left to make room: {proven:?}"
    );
    let by_hand = CommandBody::BlockAddress {
        source: source(6),
        seconds: None,
        note: Text::default(),
    };
    assert_eq!(
        submit(&mut model, 6, by_hand),
        Err(Rejection::ListFull {
            list: "blocks",
            limit: 2
        })
    );
}

#[test]
fn blocks_of_one_batch_do_not_replace_each_other() {
    let mut model = Model::default();
    model.addresses.blocks = BlockTable::with_limit(3);
    submit(&mut model, 1, attack(1, Evidence::Proven)).unwrap();
    submit(&mut model, 2, attack(2, Evidence::Unproven)).unwrap();
    let item = |last| BlockItem {
        source: source(last),
        seconds: Some(60),
        note: Text::default(),
    };
    let batch = |items: Vec<BlockItem>| CommandBody::BlockAddresses { items };
    let full = Box::new(Rejection::ListFull {
        list: "blocks",
        limit: 3,
    });
    let refused = submit(&mut model, 3, batch([3, 4, 5].map(item).to_vec()));
    assert_eq!(
        refused,
        Err(Rejection::InBatch {
            place: 2,
            why: full
        })
    );
    submit(&mut model, 4, batch([3, 4].map(item).to_vec())).unwrap();
    assert!(
        [1, 3, 4].into_iter().all(|last| model.drops(source(last))),
        "of them only the soft block made room"
    );
    assert_eq!(model.overflows().blocks_evicted, 1);
}

#[test]
fn a_full_denylist_takes_no_permanent_block_but_the_entries_of_people() {
    use log_format::event::{Actor, AddressDenied, BlockReason, DenyReason};
    let mut model = Model::default();
    model.settings.block_threshold = 1;
    model.settings.block_seconds = vec![60];
    submit(&mut model, 1, attack(1, Evidence::Proven)).unwrap();
    model.addresses.blocks.release(source(1));
    let denied = |number: u32| IpNet::from(IpAddr::from((0x0b00_0000 + number).to_be_bytes()));
    let last = BlockReason::Manual {
        by: Actor::System,
        note: Text::default(),
    };
    let reason = DenyReason::Threshold { blocks: 1, last };
    let began = model.last_accepted_at();
    for number in 0..u32::try_from(MAX_DENIED).unwrap() {
        let network = denied(number);
        let reason = reason.clone();
        let at = began.after(std::time::Duration::from_nanos(number.into()));
        model.addresses.deny(
            &AddressDenied {
                network,
                reason,
                until: None,
            },
            at,
        );
    }
    let events = submit(&mut model, 2, attack(1, Evidence::Proven)).unwrap();
    assert!(
        matches!(
            events.last(),
            Some(Event::Denylist(DenylistEvent::AddressBlocked(_)))
        ),
        "{events:?}"
    );

    // Manual entries evict the oldest automatic ones, which also end after a year.
    let item = |network| ListItem {
        network,
        expiry: Expiry::Never,
        note: Text::default(),
    };
    let items = vec![item(IpNet::from(source(9))), item(denied(0))];
    submit(
        &mut model,
        3,
        CommandBody::ListNetworks {
            list: AddressList::Deny,
            items,
        },
    )
    .unwrap();
    assert_eq!(model.addresses.denied.len(), MAX_DENIED);
    assert_eq!(model.addresses.automatic_denials().next(), Some(denied(2)));
    model.addresses.blocks.release(source(1));
    let end = began
        .after(crate::protection::addresses::DENIED_AT_LEAST + std::time::Duration::from_nanos(2));
    assert_eq!(model.next_expiry(), Some(end));
    assert_eq!(expired_events(&model, end).len(), 1);
}

#[test]
fn a_report_of_too_many_auth_failures_is_cut_and_expiry_goes_in_steps() {
    let mut model = Model::default();
    let delta = |number: u16| {
        let [high, low] = number.to_be_bytes();
        let source = IpAddr::from([10, 9, high, low]);
        AuthFailureDelta {
            source,
            rule: Rule::BadRegistrations,
            proven: 10,
            unproven: 0,
        }
    };
    let report = |range: std::ops::Range<u16>| {
        CommandBody::Observe(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
            deltas: range.map(delta).collect(),
        }))
    };
    let events = submit(&mut model, 1, report(0..600)).unwrap();
    let Some(Event::Attack(AttackEvent::AuthFailuresCounted(counted))) = events.first() else {
        panic!("the fact comes first");
    };
    assert_eq!(counted.deltas.len(), AuthFailuresCounted::MAX_DELTAS);
    assert_eq!(
        events.len(),
        1 + AuthFailuresCounted::MAX_DELTAS,
        "and a block for each"
    );
    submit(&mut model, 2, report(1_000..1_100)).unwrap();
    let far = Timestamp::from_seconds(1_000_000);
    let expire = |model: &Model| decide(model, &command(9, CommandBody::ExpireBlocks), far);
    let Ok(Decision::Events(first)) = expire(&model) else {
        panic!("expiry is never refused")
    };
    assert_eq!(first.len(), MAX_RELEASES);
    let envelope =
        command(8, CommandBody::ExpireBlocks).envelope(first, &model, far, &mut Salt::default);
    assert!(envelope.encode().is_ok());
    model.evolve(model.applied().next(), &envelope);
    let Ok(Decision::Events(rest)) = expire(&model) else {
        panic!("expiry is never refused")
    };
    assert_eq!(rest.len(), 100);
}

#[test]
fn join_tokens_are_bounded_and_forgotten_an_hour_after_they_expire() {
    let mut model = Model::default();
    let issue = |id: [u8; 16]| CommandBody::IssueJoinToken {
        token: JoinTokenId::new(id),
        verifier: [0; 32],
        role: HostRole::SensorOnly,
        seconds: None,
    };
    let id = |number: usize| {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&number.to_be_bytes());
        id
    };
    let decided = |model: &Model, number: usize, now| {
        let command = Command {
            id: CommandId::new(id(number)),
            ..command(0, issue(id(number)))
        };
        decide(model, &command, now).map(|decision| (command, decision))
    };
    let start = Timestamp::from_seconds(1_000);
    for number in 0..MAX_JOIN_TOKENS {
        let Ok((command, Decision::Events(events))) = decided(&model, number, start) else {
            panic!()
        };
        let envelope = command.envelope(events, &model, start, &mut Salt::default);
        model.evolve(model.applied().next(), &envelope);
    }
    let full = Rejection::ListFull {
        list: "join tokens",
        limit: MAX_JOIN_TOKENS,
    };
    assert_eq!(decided(&model, MAX_JOIN_TOKENS, start), Err(full));
    let later = start.after(std::time::Duration::from_secs(
        MAX_JOIN_TOKEN_SECONDS + 3_600 + 1,
    ));
    let Ok((command, Decision::Events(events))) = decided(&model, MAX_JOIN_TOKENS, later) else {
        panic!()
    };
    let envelope = command.envelope(events, &model, later, &mut Salt::default);
    model.evolve(model.applied().next(), &envelope);
    assert_eq!(model.join_tokens().count(), 1);
}

#[test]
fn a_cluster_has_as_many_hosts_as_its_configuration_may_name() {
    let mut model = Model::default();
    let enrol = |number: usize| CommandBody::EnrolHost {
        host: HostId::new(number as u64),
        name: Text::new(format!("host{number}").as_bytes()),
        addresses: Vec::new(),
        peer: None,
    };
    for number in 1..=MAX_MEMBERS {
        submit(&mut model, number as u8, enrol(number)).unwrap();
    }
    let full = Rejection::ListFull {
        list: "hosts",
        limit: MAX_MEMBERS,
    };
    assert_eq!(submit(&mut model, 40, enrol(MAX_MEMBERS + 1)), Err(full));
    submit(
        &mut model,
        41,
        CommandBody::RemoveHost {
            host: HostId::new(1),
        },
    )
    .unwrap();
    submit(&mut model, 42, enrol(MAX_MEMBERS + 1)).unwrap();
}

#[test]
fn a_loss_of_unknown_size_is_recorded() {
    let mut model = Model::default();
    let host = HostId::new(1);
    let name = Text::new(b"sensor");
    let enrolled = CommandBody::EnrolHost {
        host,
        name,
        addresses: vec![source(250)],
        peer: None,
    };
    submit(&mut model, 1, enrolled).unwrap();
    let lost = |from, to| {
        let from = OriginSequence::new(from);
        let to = OriginSequence::new(to);
        CommandBody::DropSpool(SpoolDropped {
            host,
            from,
            to,
            count: 0,
        })
    };
    assert_eq!(submit(&mut model, 2, lost(3, 7)).unwrap().len(), 1);
    assert!(
        submit(&mut model, 3, lost(9, 8)).is_err(),
        "a range that ends before it begins"
    );
}

/// How long an unproven attack by this rule is blocked, in seconds.
fn soft_block_of(model: &mut Model, number: u8, rule: Rule) -> u64 {
    let CommandBody::Observe(AttackEvent::Observed(observed)) = attack(number, Evidence::Unproven)
    else {
        panic!("not an attack");
    };
    let body = CommandBody::Observe(AttackEvent::Observed(AttackObserved { rule, ..observed }));
    let events = submit(model, number, body).unwrap();
    let Some(Event::Denylist(DenylistEvent::AddressBlocked(blocked))) = events.last() else {
        panic!("{events:?}");
    };
    assert_eq!(
        (blocked.sanction, blocked.block_count),
        (Sanction::SoftBlock, 0)
    );
    blocked.until.since(model.last_accepted_at()).as_secs()
}

#[test]
fn a_blocked_user_agent_is_blocked_longer_in_the_classic_preset() {
    let mut model = Model::default();
    assert!(soft_block_of(&mut model, 1, Rule::BlockedUserAgent) < 300);
    let changes = Preset::SipprotCompat.changes(&model.settings);
    let changed = log_format::event::SettingsChanged {
        by: Actor::System,
        changes,
    };
    model
        .settings
        .evolve(&log_format::event::SettingsEvent::Changed(changed));
    assert_eq!(soft_block_of(&mut model, 2, Rule::BlockedUserAgent), 3_600);
    assert!(soft_block_of(&mut model, 3, Rule::BadRegistrations) < 300);
}
