//! A command takes effect once.

use std::collections::BTreeSet;
use std::net::IpAddr;

use log_format::event::{AddressList, Evidence, HostKeyAnnounced, Sanction, Text};
use log_format::ids::{HostId, Incarnation, LogIndex, OriginSequence};
use log_format::time::Timestamp;
use projections::access::HOUSEKEEPING;
use projections::common::{Refusal, Rejection};
use projections::model::{Command, CommandBody, Decision, MAX_REMEMBERED, decide};
use projections::protection::{BlockItem, MAX_BATCH, MAX_UNBLOCKED, block_id};

use crate::world::{World, attack, auth_failures, list, replay};

fn source(last: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, last])
}

fn block_command(last: u8) -> CommandBody {
    CommandBody::BlockAddress {
        source: source(last),
        seconds: None,
        note: Default::default(),
    }
}

#[test]
fn a_repeated_command_is_answered_with_the_index_of_the_first() {
    let mut world = World::new();
    world.submit(block_command(1)).unwrap();
    world.submit(block_command(2)).unwrap();
    let first = world.commands[0].clone();
    let unblock = CommandBody::UnblockAddress {
        source: source(1),
        allow_seconds: None,
    };
    world.submit(unblock).unwrap();
    let index = LogIndex::new(1);
    assert_eq!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { index })
    );
    world.advance_seconds(86_300);
    world.submit(CommandBody::ExpireBlocks).unwrap();
    assert_eq!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { index })
    );
    world.advance_seconds(101);
    world.submit(CommandBody::ExpireBlocks).unwrap();
    let later = decide(&world.model, &first, world.now);
    assert!(
        matches!(later, Ok(Decision::Events(_))),
        "after a day the same id is a new wish: {later:?}"
    );
}

fn batch_block_command(addresses: &[u8]) -> CommandBody {
    let item = |last: &u8| BlockItem {
        source: source(*last),
        seconds: Some(60),
        note: Default::default(),
    };
    CommandBody::BlockAddresses {
        items: addresses.iter().map(item).collect(),
    }
}

#[test]
fn a_batch_is_one_entry_of_blocks_with_identities_of_their_own() {
    let mut world = World::new();
    let full_batch: Vec<u8> = (1..=64).collect();
    assert_eq!(full_batch.len(), MAX_BATCH);
    assert_eq!(
        world
            .submit(batch_block_command(&full_batch))
            .unwrap()
            .len(),
        MAX_BATCH
    );
    let rows: Vec<_> = world
        .views
        .denylist
        .rows(world.now)
        .map(|row| (row.log_index, row.block))
        .collect();
    assert!(rows.len() == MAX_BATCH && rows.iter().all(|(index, _)| *index == LogIndex::new(1)));
    let first = world.commands[0].clone();
    let of_command: BTreeSet<_> = (0..64).map(|index| block_id(first.id, index)).collect();
    assert_eq!(
        rows.iter()
            .map(|(_, block)| *block)
            .collect::<BTreeSet<_>>(),
        of_command
    );
    assert_eq!(of_command.len(), MAX_BATCH, "no two are the same");
    let index = LogIndex::new(1);
    assert_eq!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { index })
    );
}

#[test]
fn a_batch_is_applied_whole_or_not_and_names_the_refused_item() {
    let mut world = World::new();
    world.submit(block_command(9)).unwrap();
    let mut far_too_long = batch_block_command(&[1, 2]);
    if let CommandBody::BlockAddresses { items, .. } = &mut far_too_long {
        items[1].seconds = Some(u64::MAX);
    }
    let many: Vec<u8> = (10..=74).collect();
    for (command, code, field, detail) in [
        (
            batch_block_command(&[]),
            "empty_list",
            Some("items"),
            "items: the list is empty",
        ),
        (
            batch_block_command(&many),
            "too_many",
            Some("items"),
            "items: 65 entries are more than 64",
        ),
        (
            batch_block_command(&[1, 2, 1]),
            "repeated",
            Some("items[2].source"),
            "items[2].source: given twice",
        ),
        (
            batch_block_command(&[1, 9]),
            "already_blocked",
            None,
            "items[1].source: 192.0.2.9 is already blocked",
        ),
        (
            far_too_long,
            "out_of_range",
            Some("items[1].seconds"),
            "items[1].seconds: 18446744073709551615",
        ),
    ] {
        let refusal = Refusal::from(&world.submit(command).unwrap_err());
        assert_eq!(
            (refusal.code.as_str(), refusal.field.as_deref()),
            (code, field)
        );
        assert!(refusal.detail.starts_with(detail), "{}", refusal.detail);
    }
    assert_eq!(
        world.views.denylist.rows(world.now).count(),
        1,
        "nothing of a refused batch is done"
    );
}

#[test]
fn several_addresses_are_unblocked_in_one_entry() {
    let mut world = World::new();
    world.submit(batch_block_command(&[1, 2, 3])).unwrap();
    let [network, wide] =
        ["198.51.100.0/24", "203.0.113.0/24"].map(|network| network.parse().unwrap());
    world
        .submit(list(AddressList::Deny, network, None, b""))
        .unwrap();
    world
        .submit(list(AddressList::Deny, wide, None, b""))
        .unwrap();
    let unblock = |networks: &[&str]| {
        let networks = networks
            .iter()
            .map(|network| network.parse().unwrap())
            .collect();
        CommandBody::UnblockAddresses { networks }
    };
    for (command, code) in [
        (unblock(&[]), "empty_list"),
        (unblock(&["192.0.2.9/32"]), "not_listed"),
        (
            unblock(&["192.0.2.1/32", "203.0.113.7/32"]),
            "denied_by_network",
        ),
        (
            CommandBody::UnblockAddresses {
                networks: vec![network; MAX_UNBLOCKED + 1],
            },
            "too_many",
        ),
    ] {
        assert_eq!(world.submit(command).unwrap_err().code(), code);
    }
    assert_eq!(
        world.views.denylist.rows(world.now).count(),
        5,
        "nothing of a refused command is done"
    );
    let command = [
        "192.0.2.1/32",
        "192.0.2.2/32",
        "192.0.2.9/32",
        "192.0.2.1/32",
        "198.51.100.0/24",
    ];
    assert_eq!(
        world.submit(unblock(&command)).unwrap().len(),
        3,
        "one for each that was blocked"
    );
    let left: Vec<_> = world
        .views
        .denylist
        .rows(world.now)
        .map(|row| row.network().to_string())
        .collect();
    assert_eq!(left, ["192.0.2.3/32", "203.0.113.0/24"]);
}

#[test]
fn a_refused_command_may_be_repeated() {
    let mut world = World::new();
    world
        .submit(list(AddressList::Allow, source(1).into(), Some(10), b""))
        .unwrap();
    world.submit(block_command(1)).unwrap_err();
    let refused = world.commands.last().unwrap().clone();
    world.advance_seconds(11);
    assert!(matches!(
        decide(&world.model, &refused, world.now),
        Ok(Decision::Events(_))
    ));
}

#[test]
fn a_command_that_changed_nothing_is_remembered_too() {
    let mut world = World::new();
    assert_eq!(world.submit(CommandBody::ExpireBlocks), Ok(Vec::new()));
    let command = world.commands[0].clone();
    let index = LogIndex::new(1);
    assert_eq!(
        decide(&world.model, &command, world.now),
        Ok(Decision::AlreadyApplied { index })
    );
}

#[test]
fn observations_are_remembered_by_one_number_per_incarnation() {
    let mut world = World::new();
    for _ in 0..3 {
        world.observe(7, auth_failures(source(1), 4, 0));
    }
    assert_eq!(
        world
            .model
            .acknowledged_sequence(HostId::new(7), Incarnation::new(1)),
        OriginSequence::new(3)
    );
    for command in &world.commands {
        let index = LogIndex::new(3);
        assert_eq!(
            decide(&world.model, command, world.now),
            Ok(Decision::AlreadyApplied { index })
        );
    }
    let mut other = world.command(7, 1, auth_failures(source(1), 1, 0));
    other.origin.incarnation = Incarnation::new(2);
    assert!(matches!(
        decide(&world.model, &other, world.now),
        Ok(Decision::Events(_))
    ));
}

#[test]
fn a_hosts_first_key_fixes_its_incarnation() {
    let mut world = World::new();
    let name = Text::new(b"seven");
    let addresses = Vec::new();
    let host = HostId::new(7);
    world
        .submit(CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer: None,
        })
        .unwrap();
    let incarnation = |world: &World| world.model.members().last().unwrap().incarnation;
    assert_eq!(incarnation(&world), None);
    let key = |key| {
        CommandBody::AnnounceKey(HostKeyAnnounced {
            host,
            key: [key; 32],
        })
    };
    let command_from = |world: &World, incarnation, body| {
        let mut command = world.command(7, 0, body);
        command.origin.incarnation = Incarnation::new(incarnation);
        command
    };
    world.carry_out(command_from(&world, 41, key(1))).unwrap();
    assert_eq!(incarnation(&world), Some(Incarnation::new(41)));
    let other_directory = command_from(&world, 42, key(2));
    assert_eq!(
        world.carry_out(other_directory),
        Err(Rejection::IncarnationMismatch { host })
    );
    world.carry_out(command_from(&world, 41, key(3))).unwrap();
    world
        .submit(CommandBody::EnrolHost {
            host,
            name: Text::new(b"other"),
            addresses: Vec::new(),
            peer: None,
        })
        .unwrap();
    assert_eq!(incarnation(&world), Some(Incarnation::new(41)));
}

#[test]
fn a_gap_in_observation_numbers_is_accepted_and_counted() {
    let mut world = World::new();
    let host = HostId::new(7);
    let incarnation = Incarnation::new(1);
    for sequence in [1, 2, 9] {
        let command = world.command(
            7,
            sequence,
            attack(source(1), Evidence::Proven, Sanction::Block),
        );
        world.carry_out(command).unwrap();
    }
    assert_eq!(
        world.model.acknowledged_sequence(host, incarnation),
        OriginSequence::new(9)
    );
    assert_eq!(world.model.gaps(host, incarnation), 1);
    let late = world.command(7, 5, attack(source(2), Evidence::Proven, Sanction::Block));
    assert!(matches!(
        decide(&world.model, &late, world.now),
        Ok(Decision::AlreadyApplied { .. })
    ));
}

#[test]
fn remembered_ids_are_bounded() {
    let mut world = World::new();
    world.submit(block_command(1)).unwrap();
    let first = world.commands[0].clone();
    for _ in 0..MAX_REMEMBERED - 1 {
        world.submit(CommandBody::ExpireBlocks).unwrap();
    }
    assert!(matches!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { .. })
    ));
    world.submit(CommandBody::ExpireBlocks).unwrap();
    assert!(!matches!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { .. })
    ));
}

#[test]
fn commands_of_the_leader_displace_no_remembered_ids() {
    let mut world = World::new();
    world.submit(block_command(1)).unwrap();
    let first = world.commands[0].clone();
    for _ in 0..MAX_REMEMBERED + 1 {
        let expiry = Command {
            id: HOUSEKEEPING,
            ..world.command(1, 0, CommandBody::ExpireBlocks)
        };
        world.carry_out(expiry).unwrap();
    }
    assert!(matches!(
        decide(&world.model, &first, world.now),
        Ok(Decision::AlreadyApplied { .. })
    ));
}

#[test]
fn log_time_increases_also_when_the_clock_goes_back() {
    let mut world = World::new();
    world.submit(block_command(1)).unwrap();
    let last = world.model.last_accepted_at();
    world.now = Timestamp::from_seconds(1);
    world.submit(block_command(2)).unwrap();
    assert_eq!(world.model.last_accepted_at().nanos(), last.nanos() + 1);
}

#[test]
fn the_state_hash_differs_for_every_entry() {
    let mut world = World::new();
    let mut hashes = std::collections::BTreeSet::from([world.hash()]);
    for last in 1..20 {
        world.observe(3, attack(source(last), Evidence::Proven, Sanction::Block));
        assert!(
            hashes.insert(world.hash()),
            "entry {last} changed the state"
        );
    }
    let (model, views) = replay(&world.log);
    assert_eq!(projections::model::state_hash(&model, &views), world.hash());
    let (_, shorter) = replay(&world.log[..18]);
    assert_ne!(
        projections::model::state_hash(&model, &shorter),
        world.hash()
    );
}
