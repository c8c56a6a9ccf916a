//! Properties of every sequence of commands.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    AddressList, AttackEvent, AttackKind, AttackObserved, ChapterSealed, DenyReason, DenylistEvent,
    Event, Evidence, NoteKind, NoteObserved, Sanction, Scope, SettingChange, Text,
};
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::time::Timestamp;
use projections::common::Page;
use projections::model::projection::{Checkpoint, CheckpointError, Projection};
use projections::model::{CommandBody, Decision, Model, ReadModels, decide, state_hash};
use projections::protection::firewall::{FirewallPlan, desired_plan, difference};
use projections::protection::precedence::{AddressRules, Verdict};
use projections::protection::{
    BlockItem, BlockSearch, DenylistQuery, DenylistSort, Expiry, ListItem, ListQuery, ListSearch,
    ListSort, SOFT_BLOCK_SECONDS, SortOrder, page_of, precedence,
};
use proptest::prelude::*;

use crate::world::{THIS_HOST, World, attack, auth_failures, replay};

/// The addresses are few, so that commands collide. Some are never blocked, some belong to the
/// hosts, and one comes in three spellings.
const ADDRESSES: [&str; 10] = [
    "192.0.2.1",
    "192.0.2.2",
    "::ffff:192.0.2.2",
    "192.0.3.1",
    "2001:db8::1",
    "2001:db8::2",
    "10.0.0.1",
    "10.0.0.2",
    "127.0.0.1",
    "fe80::1",
];

const NETWORKS: [&str; 8] = [
    "192.0.2.0/24",
    "192.0.2.1/32",
    "192.0.0.0/16",
    "192.0.3.0/24",
    "2001:db8::/32",
    "2001:db8::1/128",
    "10.0.0.0/24",
    "::ffff:192.0.2.0/120",
];

#[derive(Debug, Clone)]
enum Step {
    Pass(u64),
    Submit(CommandBody),
    Observe(u64, CommandBody),
}

fn an_address() -> impl Strategy<Value = IpAddr> + Clone {
    prop::sample::select(ADDRESSES.to_vec()).prop_map(|text| text.parse().unwrap())
}

fn a_network() -> impl Strategy<Value = IpNet> {
    prop::sample::select(NETWORKS.to_vec()).prop_map(|text| text.parse().unwrap())
}

fn a_list() -> impl Strategy<Value = AddressList> {
    prop::sample::select(AddressList::ALL.to_vec())
}

fn an_attack() -> impl Strategy<Value = CommandBody> {
    let evidence = prop::sample::select(vec![
        Evidence::Unproven,
        Evidence::Proven,
        Evidence::Corroborated,
    ]);
    let sanction = prop::sample::select(vec![
        Sanction::Observe,
        Sanction::Shape,
        Sanction::SoftBlock,
        Sanction::Block,
        Sanction::Permanent,
    ]);
    let scope = prop_oneof![
        4 => Just(Scope::Address),
        1 => (5060..5063_u16).prop_map(Scope::AddressPort),
        1 => (40..=128_u8).prop_map(Scope::Prefix),
    ];
    (an_address(), evidence, sanction, scope).prop_map(|(source, evidence, sanction, scope)| {
        let CommandBody::Observe(AttackEvent::Observed(observed)) =
            attack(source, evidence, sanction)
        else {
            unreachable!("an attack is reported");
        };
        CommandBody::Observe(AttackEvent::Observed(AttackObserved { scope, ..observed }))
    })
}

fn a_note() -> impl Strategy<Value = CommandBody> {
    (an_address(), prop::sample::select(NoteKind::ALL.to_vec())).prop_map(|(source, kind)| {
        CommandBody::Observe(AttackEvent::Noted(NoteObserved {
            kind,
            source,
            source_port: 5071,
            victim: source,
            victim_port: 5060,
            attack: AttackKind::Register,
            rule: None,
            account: Text::new(b"1001@pbx"),
            user_agent: Text::default(),
            count: 1,
            line: Text::default(),
        }))
    })
}

fn any_command_body() -> impl Strategy<Value = CommandBody> {
    let seconds = || prop::option::of(prop::sample::select(vec![0, 1, 60, 5_000, u64::MAX]));
    let expiry = prop_oneof![
        2 => Just(Expiry::Never),
        3 => prop::sample::select(vec![0, 1, 60, 5_000, u64::MAX]).prop_map(Expiry::After),
        1 => prop::sample::select(vec![0, 2_000, 100_000]).prop_map(|at| Expiry::At(Timestamp::from_seconds(at))),
    ];
    let items = prop::collection::vec((a_network(), expiry), 1..3);
    let host = || (1..4_u64).prop_map(HostId::new);
    let host_addresses = prop::collection::vec(an_address(), 0..3);
    prop_oneof![
        (an_address(), seconds()).prop_map(|(source, seconds)| CommandBody::BlockAddress {
            source,
            seconds,
            note: Text::default(),
        }),
        (a_list(), items).prop_map(|(list, items)| {
            let item = |(network, expiry)| ListItem {
                network,
                expiry,
                note: Text::default(),
            };
            CommandBody::ListNetworks {
                list,
                items: items.into_iter().map(item).collect(),
            }
        }),
        (a_list(), prop::collection::vec(a_network(), 1..3))
            .prop_map(|(list, networks)| { CommandBody::DelistNetworks { list, networks } }),
        prop::collection::vec((an_address(), seconds()), 0..4).prop_map(|items| {
            let item = |(source, seconds)| BlockItem {
                source,
                seconds,
                note: Text::default(),
            };
            CommandBody::BlockAddresses {
                items: items.into_iter().map(item).collect(),
            }
        }),
        (an_address(), seconds()).prop_map(|(source, allow_seconds)| CommandBody::UnblockAddress {
            source,
            allow_seconds
        }),
        prop::collection::vec(
            prop_oneof![a_network(), an_address().prop_map(IpNet::from)],
            0..4
        )
        .prop_map(|networks| CommandBody::UnblockAddresses { networks }),
        (0..3_u64, 0..4_u32).prop_map(|(expected_version, threshold)| {
            CommandBody::ChangeSettings {
                expected_version,
                changes: vec![SettingChange::BlockThreshold(threshold)],
            }
        }),
        (host(), host_addresses).prop_map(|(host, addresses)| CommandBody::EnrolHost {
            host,
            name: Text::default(),
            addresses,
            peer: None
        }),
        host().prop_map(|host| CommandBody::MarkHostActive { host }),
        host().prop_map(|host| CommandBody::MarkHostInactive {
            host,
            last_heard: Timestamp::ZERO
        }),
        host().prop_map(|host| CommandBody::RemoveHost { host }),
        Just(CommandBody::ExpireBlocks),
    ]
}

fn a_step() -> impl Strategy<Value = Step> {
    let report = (an_address(), 0..12_u32, 0..25_u32);
    prop_oneof![
        2 => prop::sample::select(vec![1, 30, 300, 5_000, 100_000, 2_700_000]).prop_map(Step::Pass),
        3 => any_command_body().prop_map(Step::Submit),
        3 => (1..4_u64, an_attack()).prop_map(|(host, body)| Step::Observe(host, body)),
        1 => (1..4_u64, a_note()).prop_map(|(host, body)| Step::Observe(host, body)),
        2 => (1..4_u64, report).prop_map(|(host, (source, proven, unproven))| {
            Step::Observe(host, auth_failures(source, proven, unproven))
        }),
    ]
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(a_step(), 1..60)
}

fn apply_step(world: &mut World, step: &Step) {
    match step {
        Step::Pass(seconds) => world.advance_seconds(*seconds),
        Step::Submit(body) => drop(world.submit(body.clone())),
        Step::Observe(host, body) => drop(world.observe(*host, body.clone())),
    }
}

/// Decides about an address as a kernel does, from the plan alone.
fn plan_drops(plan: &FirewallPlan, address: IpAddr, now: Timestamp) -> bool {
    let longest = |list: &BTreeSet<IpNet>| {
        list.iter()
            .filter(|network| network.contains(&address))
            .map(|network| network.prefix_len())
            .max()
    };
    if plan
        .never_block
        .iter()
        .any(|network| network.contains(&address))
    {
        return false;
    }
    let is_spared = plan.spared.contains(&address) && !plan.denied.contains(&IpNet::from(address));
    let denied = if is_spared {
        None
    } else {
        longest(&plan.denied)
    };
    match (longest(&plan.allowed), denied) {
        (Some(allowed), denied) if denied.is_none_or(|denied| denied <= allowed) => false,
        (_, Some(_)) => true,
        (_, None) => {
            let sets = [&plan.blocked, &plan.soft_blocked];
            longest(&plan.blocked_nets).is_some()
                || sets
                    .iter()
                    .any(|set| set.get(&address).is_some_and(|until| now < *until))
        }
    }
}

fn check_plans(world: &World) {
    let whole = desired_plan(&world.model.protection(), THIS_HOST, world.now);
    let mut caught_up = world.plan.clone();
    caught_up.apply(&difference(&world.plan, &whole));
    assert_eq!(caught_up, whole);
    assert!(difference(&whole, &whole).is_empty());
    for text in ADDRESSES {
        let address = projections::common::canonical(text.parse().unwrap());
        let verdict = world.model.verdict(address, world.now);
        let should_drop = match verdict {
            Verdict::NeverBlocked(_) | Verdict::Allowed { .. } | Verdict::Free => false,
            Verdict::Denied { .. } | Verdict::Blocked { .. } | Verdict::SoftBlocked { .. } => true,
        };
        assert_eq!(
            plan_drops(&whole, address, world.now),
            should_drop,
            "{address}: {verdict:?}"
        );
        for port in [None, Some(5060), Some(5061)] {
            let decided_rules = world.model.address_rules(address, port, world.now);
            let shown_rules = world.views.rules_for(address, port, world.now);
            // If two hosts have the same address, either may be named.
            let never = if shown_rules.never.is_some() {
                decided_rules.never
            } else {
                None
            };
            let shown_rules = AddressRules {
                never,
                ..shown_rules
            };
            assert_eq!(
                shown_rules, decided_rules,
                "what is shown is what is decided"
            );
            let is_narrow = precedence::ruling(&decided_rules).step == precedence::Step::PortBlock;
            let ports = whole.port_blocks.get(&address);
            let is_planned =
                ports.is_some_and(|ports| port.is_some_and(|port| ports.contains_key(&port)));
            let at_systems = whole.at_systems.get(&address);
            let is_planned_at_system =
                at_systems.is_some_and(|blocks| blocks.keys().any(|block| block.port == port));
            assert!(
                !is_narrow || is_planned || is_planned_at_system,
                "{address} port {port:?}"
            );
        }
        let is_safe = matches!(verdict, Verdict::NeverBlocked(_) | Verdict::Allowed { .. });
        assert!(
            !is_safe || !whole.port_blocks.contains_key(&address),
            "{address}"
        );
        if matches!(verdict, Verdict::NeverBlocked(_)) {
            assert!(
                !whole.blocked.contains_key(&address) && !whole.soft_blocked.contains_key(&address)
            );
        }
        let rows = world.views.denylist.rows_of(address, world.now).count();
        assert!(
            !should_drop || rows > 0,
            "{address} is dropped and not shown"
        );
    }
    let (denied, blocked): (Vec<_>, Vec<_>) = world
        .views
        .denylist
        .rows(world.now)
        .partition(|row| row.sanction == Sanction::Permanent);
    let blocked: BTreeSet<IpAddr> = blocked.iter().map(|row| row.address).collect();
    let counts = world.views.denylist.counts(world.now);
    assert_eq!(
        (counts.soft_blocked + counts.blocked, counts.denied),
        (blocked.len(), denied.len())
    );
    check_pages(world);
}

/// Checks that a list in its default order, which is cached, has the same rows as a search.
fn check_pages(world: &World) {
    let view = &world.views.denylist;
    let applied = world.views.applied();
    // The log's time may be ahead of the clock, and rows that have ended by the log's time are no
    // longer in order.
    let now = world.now.max(world.views.last_accepted_at());
    let page = Page { skip: 1, take: 3 };
    let order = SortOrder::Descending;
    let text = None;
    for as_of in [applied, LogIndex::new(applied.get() / 2)] {
        let sort = DenylistSort::Since;
        let query = DenylistQuery {
            text,
            attack: None,
            sanction: None,
            as_of,
            sort,
            order,
            page,
        };
        let mut search = BlockSearch::default();
        while view.search_next_chunk(&query, &mut search, now) {}
        let searched = page_of(&search.hits.sorted(order), page);
        assert_eq!(view.find_newest(&query, now), Some(searched));
        for list in AddressList::ALL {
            let query = ListQuery {
                text,
                sort: ListSort::Since,
                order,
                as_of,
                page,
            };
            let mut search = ListSearch::default();
            while view.search_next_list_chunk(list, &query, &mut search, now) {}
            let searched = page_of(&search.hits.sorted(order), page);
            assert_eq!(view.find_newest_listed(list, &query, now), Some(searched));
        }
    }
}

/// Checks that, right after an entry, the incrementally updated plan blocks the same addresses as
/// the whole plan.
fn check_incremental(world: &World) {
    let now = world.model.last_accepted_at();
    let whole = desired_plan(&world.model.protection(), THIS_HOST, now);
    for text in ADDRESSES {
        let address = projections::common::canonical(text.parse().unwrap());
        // Expired denials leave the kernel once their end is in the log, or with the next
        // convergence.
        let denied = world.plan.denied.difference(&whole.denied);
        let blocked = world.plan.blocked_nets.difference(&whole.blocked_nets);
        let ended = denied
            .chain(blocked)
            .any(|network| network.contains(&address));
        let is_written_down = world.model.next_expiry().is_none_or(|end| now < end);
        // A known source that appears or ends in a denied network reaches the kernel with a full
        // plan.
        if world.plan.spared.contains(&address) || whole.spared.contains(&address) {
            continue;
        }
        if is_written_down || (world.plan.allowed == whole.allowed && !ended) {
            assert_eq!(
                plan_drops(&world.plan, address, now),
                plan_drops(&whole, address, now),
                "{address}"
            );
        }
    }
}

fn check_facts(world: &World) {
    for (_, envelope) in &world.log {
        for recorded in &envelope.events {
            if let Event::Denylist(DenylistEvent::AddressBlocked(blocked)) = &recorded.event {
                let duration = blocked.until.since(envelope.accepted_at);
                assert!(duration > Duration::ZERO);
                if blocked.sanction == Sanction::SoftBlock {
                    assert_eq!(blocked.block_count, 0);
                    assert!(duration <= Duration::from_secs(SOFT_BLOCK_SECONDS * 11 / 10));
                    assert!(duration <= Duration::from_secs(300));
                }
                if blocked.block_count > 0 {
                    let steps = [3_600, 14_400, 86_400];
                    let step = steps[usize::try_from(blocked.block_count - 1).unwrap().min(2)];
                    let tenth = Duration::from_secs(step / 10);
                    assert!(
                        duration.abs_diff(Duration::from_secs(step)) <= tenth,
                        "{blocked:?}"
                    );
                }
            }
        }
    }
}

/// The log as seen by a host that fetched it after the erasure.
fn without_attacks(log: &[(LogIndex, Envelope)], last: LogIndex) -> Vec<(LogIndex, Envelope)> {
    let erased = |(index, envelope): &(LogIndex, Envelope)| {
        let mut envelope = envelope.clone();
        if last < *index {
            return (*index, envelope);
        }
        for recorded in &mut envelope.events {
            let kind = recorded.event.kind();
            if kind.class().is_erasable() {
                recorded.event = Event::Erased(kind);
            }
        }
        (*index, envelope)
    };
    log.iter().map(erased).collect()
}

fn restored_from_checkpoint<P: Projection>(state: &P) -> P {
    let bytes = Checkpoint::of(state).unwrap().to_bytes().unwrap();
    let checkpoint = Checkpoint::from_bytes(&bytes).unwrap();
    assert_eq!(checkpoint.applied, state.applied());
    assert_eq!(checkpoint.state_hash, state.state_hash());
    let parts = state.parts();
    checkpoint
        .open(&mut |name| parts.iter().find(|part| part.name() == name).cloned())
        .unwrap()
}

fn submit(world: &mut World, body: CommandBody) {
    world.submit(body).unwrap();
}

/// Cuts, seals and, once allowed, erases a chapter after some of the steps.
fn live_through_an_erasure(steps: &[Step], cut_at: usize, idle_seconds: u64) -> (World, LogIndex) {
    let mut world = World::new();
    let (before, after) = steps.split_at(cut_at.min(steps.len()));
    submit(
        &mut world,
        CommandBody::EnrolHost {
            host: HostId::new(9),
            name: Text::default(),
            addresses: vec![],
            peer: None,
        },
    );
    for step in before.iter() {
        apply_step(&mut world, step);
    }
    let last = world.model.applied();
    submit(&mut world, CommandBody::CutChapter { last });
    let chapter = ChapterNumber::new(1);
    submit(
        &mut world,
        CommandBody::SealChapter(ChapterSealed {
            chapter,
            seal: [1; 32],
        }),
    );
    let (meanwhile, after) = after.split_at(after.len() / 2);
    for step in meanwhile.iter() {
        apply_step(&mut world, step);
    }
    world.advance_seconds(idle_seconds);
    for step in meanwhile.iter() {
        apply_step(&mut world, step);
    }
    submit(&mut world, CommandBody::CutRetention { chapter });
    for step in after.iter() {
        apply_step(&mut world, step);
    }
    (world, last)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_decision_can_be_written_folded_planned_and_shown(steps in steps()) {
        let mut world = World::new();
        for step in &steps {
            apply_step(&mut world, step);
            check_plans(&world);
            check_incremental(&world);
        }
        check_facts(&world);
        let (model, views) = replay(&world.log);
        prop_assert_eq!(state_hash(&model, &views), world.hash());
    }

    #[test]
    fn a_log_without_its_erased_attacks_folds_to_the_same(steps in steps(), cut_at in 0..60_usize, rest in 181..400_u64) {
        let (world, last) = live_through_an_erasure(&steps, cut_at, rest);
        let (model, views) = replay(&without_attacks(&world.log, last));
        prop_assert_eq!(state_hash(&model, &views), world.hash());
        // Derived data, which is in no hash, must be equal too.
        prop_assert_eq!(format!("{model:?}"), format!("{:?}", world.model));
        prop_assert_eq!(format!("{views:?}"), format!("{:?}", world.views));
    }

    #[test]
    fn a_state_put_aside_and_taken_up_folds_on_to_the_same(steps in steps(), at in 0..60_usize) {
        let mut world = World::new();
        for step in steps.iter() {
            apply_step(&mut world, step);
        }
        let (before, after) = world.log.split_at(at.min(world.log.len()));
        let (model, views) = replay(before);
        let mut model: Model = restored_from_checkpoint(&model);
        let mut views: ReadModels = restored_from_checkpoint(&views);
        for (index, envelope) in after {
            model.evolve(*index, envelope);
            views.evolve(*index, envelope);
        }
        prop_assert_eq!(format!("{model:?}"), format!("{:?}", world.model));
        prop_assert_eq!(format!("{views:?}"), format!("{:?}", world.views));
        prop_assert_eq!(state_hash(&model, &views), world.hash());
    }

    #[test]
    fn a_damaged_checkpoint_is_refused(steps in steps(), position in any::<prop::sample::Index>(), bit in 0..8_u32) {
        let mut world = World::new();
        for step in steps.iter() {
            apply_step(&mut world, step);
        }
        let whole = Checkpoint::of(&world.views).unwrap().to_bytes().unwrap();
        let mut flipped = whole.clone();
        flipped[position.index(whole.len())] ^= 1 << bit;
        prop_assert_eq!(Checkpoint::from_bytes(&flipped), Err(CheckpointError::Damaged));
        prop_assert_eq!(Checkpoint::from_bytes(&whole[..position.index(whole.len())]), Err(CheckpointError::Damaged));
        // Any bytes give an error or a state, never a panic, even without the checksum.
        let mut state = world.model.encode().unwrap();
        let position = position.index(state.len());
        state[position] ^= 1 << bit;
        drop(Model::decode(&state, &mut |_| None));
        drop(<ReadModels as Projection>::decode(&state, &mut |_| None));
    }

    #[test]
    fn no_observation_takes_effect_twice(steps in steps()) {
        let mut world = World::new();
        for step in steps.iter() {
            apply_step(&mut world, step);
        }
        for command in world.commands.iter().filter(|command| command.origin.sequence.get() != 0) {
            let again = decide(&world.model, command, world.now);
            prop_assert!(matches!(again, Ok(Decision::AlreadyApplied { .. })), "{:?}", again);
        }
    }

    #[test]
    fn unproven_evidence_never_denies(steps in steps()) {
        let mut world = World::new();
        for step in steps {
            let step = match step {
                Step::Observe(host, CommandBody::Observe(AttackEvent::Observed(observed))) => {
                    let evidence = Evidence::Unproven;
                    Step::Observe(host, CommandBody::Observe(AttackEvent::Observed(AttackObserved { evidence, ..observed })))
                }
                Step::Observe(host, CommandBody::Observe(AttackEvent::AuthFailuresCounted(mut counted))) => {
                    for delta in counted.deltas.iter_mut() {
                        delta.proven = 0;
                    }
                    Step::Observe(host, CommandBody::Observe(AttackEvent::AuthFailuresCounted(counted)))
                }
                step @ (Step::Pass(_) | Step::Submit(_) | Step::Observe(..)) => step,
            };
            apply_step(&mut world, &step);
        }
        for event in world.log.iter().flat_map(|(_, envelope)| &envelope.events).map(|recorded| &recorded.event) {
            if let Event::Denylist(DenylistEvent::AddressDenied(denied)) = event {
                let is_manual = matches!(denied.reason, DenyReason::Manual { .. });
                prop_assert!(is_manual, "{:?}", denied);
            }
        }
    }
}
