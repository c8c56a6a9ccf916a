mod proof;

use std::path::Path;
use std::sync::Arc;

use log_format::chapter::{self, ChapterPlan};
use log_format::disk::MemoryDisk;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AddressReleased, AttackEvent, AuthFailuresCounted, ChapterEvent, ChapterSealed, Class,
    ClusterForced, EnforcementMode, Event, HostEvent, HostKeyAnnounced, MembershipEvent,
    ReleaseCause, SealWitnessed, SettingChange, SettingsChanged, SettingsEvent, Text,
};
use log_format::ids::{
    ChapterNumber, ClusterId, CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence,
    Salt, Term,
};
use log_format::seal::Seal;
use log_format::time::Timestamp;
use log_format::verify as log;
use log_format::wal::{
    Batch, ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, Wal, WalIdentity,
    WalOptions, WalSetup,
};
use node::witness::{self, WitnessKey};

use super::*;

const DATA: &str = "/data";
const HOST: HostId = HostId::new(1);
const OUR_CLUSTER: ClusterId = ClusterId::new([7; 16]);

#[test]
fn an_export_is_valid_and_each_changed_byte_is_detected() {
    let disk = disk();
    let file = exported(&disk, Class::Audit, 1);
    let verified = verify(file.as_slice(), &witness::is_signed).unwrap();
    assert_eq!(
        (verified.chapters, verified.events, verified.witnessed),
        (2, 6, 1)
    );
    assert_eq!((verified.seals.len(), verified.sealed), (2, 12));
    // Nothing proves the requested range, nor which host a key belongs to. Everything else is
    // proven.
    let proven = file.iter().position(|byte| *byte == b'\n').unwrap();
    let host = b"\"host\":";
    let host = file
        .windows(host.len())
        .position(|bytes| bytes == host)
        .unwrap()
        + host.len();
    for offset in (proven..file.len() - 1).filter(|offset| *offset != host) {
        let mut changed = file.clone();
        changed[offset] ^= 1;
        assert!(
            verify(changed.as_slice(), &witness::is_signed).is_err(),
            "byte {offset}"
        );
    }
}

#[test]
fn no_line_can_be_removed_or_repeated() {
    let file = String::from_utf8(exported(&disk(), Class::Audit, 1)).unwrap();
    let lines: Vec<&str> = file.lines().collect();
    for index in 0..lines.len() {
        let is_witness = lines[index].contains("\"witness\"");
        let without: Vec<&str> = (0..lines.len())
            .filter(|line| *line != index)
            .map(|line| lines[line])
            .collect();
        let without = verify(without.join("\n").as_bytes(), &witness::is_signed);
        assert_eq!(without.is_err(), !is_witness, "without line {index}");
        let mut twice = lines.clone();
        twice.insert(index, lines[index]);
        let twice = verify(twice.join("\n").as_bytes(), &witness::is_signed);
        assert_eq!(twice.is_err(), !is_witness, "line {index} twice");
    }
}

#[test]
fn a_range_has_whole_chapters_and_the_chain_of_seals() {
    let verified = verify(
        exported(&disk(), Class::Audit, 7).as_slice(),
        &witness::is_signed,
    )
    .unwrap();
    assert_eq!((verified.chapters, verified.events), (2, 3));
}

#[test]
fn erased_attack_data_is_marked_and_the_audit_export_stays_valid() {
    let disk = disk();
    chapter::erase(&disk, Path::new(DATA), ChapterNumber::new(1)).unwrap();
    let attack = verify(
        exported(&disk, Class::Attack, 1).as_slice(),
        &witness::is_signed,
    )
    .unwrap();
    assert_eq!((attack.events, attack.erased), (3, 1));
    let audit = verify(
        exported(&disk, Class::Audit, 1).as_slice(),
        &witness::is_signed,
    )
    .unwrap();
    assert_eq!((audit.events, audit.erased), (6, 0));
}

#[test]
fn the_control_export_lists_automatic_blocks_without_proof_until_they_are_erased() {
    let ended = AddressReleased {
        source: [192, 0, 2, 7].into(),
        cause: ReleaseCause::Expired,
    };
    let disk = disk_of([OUR_CLUSTER, OUR_CLUSTER], ended.into());
    let file = String::from_utf8(exported(&disk, Class::Control, 1)).unwrap();
    let verified = verify(file.as_bytes(), &witness::is_signed).unwrap();
    assert_eq!((verified.events, verified.unproven), (0, 1));
    assert!(file.contains("192.0.2.7"), "{file}");
    assert!(
        verify(
            file.replace(r#","sealed":false"#, "").as_bytes(),
            &witness::is_signed
        )
        .is_err()
    );
    chapter::erase(&disk, Path::new(DATA), ChapterNumber::new(2)).unwrap();
    let verified = verify(
        exported(&disk, Class::Control, 1).as_slice(),
        &witness::is_signed,
    )
    .unwrap();
    assert_eq!(verified.unproven, 0);
}

#[test]
fn another_cluster_continues_only_after_a_forced_recovery() {
    let other = ClusterId::new([8; 16]);
    let forced_recovery = |previous| {
        let members = vec![HOST];
        let last = LogIndex::new(6);
        let by = Actor::System;
        Event::Membership(MembershipEvent::ClusterForced(ClusterForced {
            host: HOST,
            previous,
            members,
            last,
            by,
        }))
    };
    let sound = disk_of([OUR_CLUSTER, other], forced_recovery(OUR_CLUSTER));
    let verified = verify(
        exported(&sound, Class::Audit, 1).as_slice(),
        &witness::is_signed,
    )
    .unwrap();
    assert_eq!(
        (verified.cluster, verified.earlier_clusters),
        (other.to_string(), vec![OUR_CLUSTER.to_string()])
    );
    assert!(
        log::verify(&sound, Path::new(DATA), &witness::is_signed)
            .unwrap()
            .is_sound()
    );
    for event in [settings_changed(), forced_recovery(other)] {
        let disk = disk_of([OUR_CLUSTER, other], event);
        let error = verify(
            exported(&disk, Class::Audit, 1).as_slice(),
            &witness::is_signed,
        )
        .unwrap_err();
        assert!(
            error.to_string().contains("without a forced recovery"),
            "{error}"
        );
        let report = log::verify(&disk, Path::new(DATA), &witness::is_signed).unwrap();
        assert!(
            matches!(report.problems.as_slice(), [log::Problem::Foreign { .. }]),
            "{:?}",
            report.problems
        );
    }
}

fn exported(disk: &MemoryDisk, class: Class, from: u64) -> Vec<u8> {
    let mut file = Vec::new();
    let options = ExportOptions {
        class,
        from: LogIndex::new(from),
        until: LogIndex::new(u64::MAX),
    };
    export(disk, Path::new(DATA), options, &mut file).unwrap();
    file
}

/// Two chapters of six entries, a host's signature of the first, and two unsealed changes.
fn disk() -> MemoryDisk {
    disk_of([OUR_CLUSTER, OUR_CLUSTER], settings_changed())
}

/// Builds the same log as [`disk`], but with a cluster id for each chapter's seal, and with
/// `second` as the first event of the second chapter.
fn disk_of(clusters: [ClusterId; 2], second: Event) -> MemoryDisk {
    let disk = MemoryDisk::new();
    let identity = WalIdentity {
        cluster: clusters[1],
        host: HOST,
        incarnation: Incarnation::new(1),
    };
    let setup = WalSetup {
        identity,
        options: WalOptions {
            file_bytes: 1 << 20,
        },
        stamps: Box::new(|| FileStamp {
            nonce: 9,
            created_at: Timestamp::ZERO,
        }),
    };
    let members = ConfState::new([HOST], []);
    let mut wal = Wal::create(
        Arc::new(disk.clone()),
        Path::new(DATA),
        setup,
        members.clone(),
    )
    .unwrap();
    // Changes by users alternate with reports of sensors.
    let event = |index| match index {
        7 => second.clone(),
        _ if index % 2 == 0 => auth_failures(),
        _ => settings_changed(),
    };
    let entries: Vec<LogEntry> = (1..=12).map(|index| entry(index, event(index))).collect();
    let mut seals: Vec<Seal> = Vec::new();
    for ((number, cluster), part) in (1..).zip(clusters).zip(entries.chunks(6)) {
        append(&mut wal, part);
        let plan = ChapterPlan {
            cluster,
            chapter: ChapterNumber::new(number),
            first: part[0].index,
            last: part[5].index,
            previous: seals.last().map_or([0; 32], Seal::hash),
            members: members.clone(),
        };
        let part = part.iter().cloned().map(Ok::<_, std::convert::Infallible>);
        seals.push(chapter::build(&disk, Path::new(DATA), &plan, part).unwrap());
    }
    let key = WitnessKey::from_seed(&[3; 32]).unwrap();
    let chapter = ChapterNumber::new(1);
    let seal = seals[0].hash();
    let unsealed = [
        Event::Host(HostEvent::KeyAnnounced(HostKeyAnnounced {
            host: HOST,
            key: key.public(),
        })),
        Event::Chapter(ChapterEvent::Sealed(ChapterSealed { chapter, seal })),
        Event::Chapter(ChapterEvent::Witnessed(SealWitnessed {
            chapter,
            host: HOST,
            signature: key.sign(&seal),
        })),
        unblocked("eve"),
        settings_changed(),
    ];
    let unsealed: Vec<LogEntry> = (13..)
        .zip(unsealed)
        .map(|(index, event)| entry(index, event))
        .collect();
    append(&mut wal, &unsealed);
    disk
}

fn append(wal: &mut Wal<MemoryDisk>, entries: &[LogEntry]) {
    let commit = entries.last().unwrap().index;
    let hard_state = HardState {
        term: Term::new(1),
        vote: None,
        commit,
    };
    wal.append(&Batch {
        hard_state,
        entries,
        conf_state: None,
        durability: Durability::Sync,
    })
    .unwrap();
}

fn entry(index: u64, event: Event) -> LogEntry {
    let is_erasable = event.kind().class().is_erasable() || event.expires();
    let salt = if is_erasable {
        Salt::new([5; 16])
    } else {
        Salt::default()
    };
    let envelope = Envelope {
        command: CommandId::new([1; 16]),
        origin: Origin {
            host: HOST,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        },
        accepted_at: Timestamp::from_nanos(1_767_323_045_000_000_000 + index),
        events: vec![Recorded {
            observed_at: Timestamp::from_seconds(1),
            salt,
            event,
        }],
    };
    let data = envelope.encode().unwrap();
    LogEntry {
        index: LogIndex::new(index),
        term: Term::new(1),
        kind: EntryKind::Normal,
        data,
    }
}

fn settings_changed() -> Event {
    let by = Actor::Administrator(Text::new(b"admin"));
    let changes = vec![SettingChange::Mode(EnforcementMode::Watch)];
    Event::Settings(SettingsEvent::Changed(SettingsChanged { by, changes }))
}

fn unblocked(name: &str) -> Event {
    let by = Actor::Administrator(Text::new(name.as_bytes()));
    AddressReleased {
        source: [192, 0, 2, 1].into(),
        cause: ReleaseCause::Manual { by },
    }
    .into()
}

fn auth_failures() -> Event {
    Event::Attack(AttackEvent::AuthFailuresCounted(AuthFailuresCounted {
        deltas: Vec::new(),
    }))
}
