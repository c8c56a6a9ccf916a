use std::path::{Path, PathBuf};

use log_format::disk::StdDisk;
use log_format::event::{Actor, ChapterCut, Text};
use log_format::ids::{
    ChapterNumber, ClusterId, CommandId, HostId, Incarnation, Origin, OriginSequence, Salt, Term,
};
use log_format::time::Timestamp;
use log_format::wal::{
    Batch, ConfState, Durability, FileStamp, HardState, LogEntry, Wal, WalIdentity, WalOptions,
    WalSetup,
};
use projections::model::{Command, CommandBody, Decision, decide};

use super::*;

const ENTRIES: u64 = 3_000;

#[test]
fn both_ways_of_folding_reach_the_state_of_one_entry_after_the_other() {
    let (data, expected) = log("same", |_| None);
    let history = data.history();
    let mut fast = ReadModels::default();
    let mut slow = ReadModels::default();
    let seen = fold_in_parallel(&history, &mut fast, LogIndex::new(ENTRIES), &|| false, drop)
        .expect("it is folded");
    assert_eq!(
        fold_on_this_thread(&history, &mut slow, LogIndex::new(ENTRIES), |_| {})
            .expect("it is folded"),
        seen
    );
    assert!(have_same_state(&fast, &expected) && have_same_state(&slow, &expected));
}

#[test]
fn a_fold_continues_from_any_entry() {
    let (data, expected) = log("different", |_| None);
    let history = data.history();
    let upto = |upto| {
        let mut folded = ReadModels::default();
        fold_on_this_thread(&history, &mut folded, LogIndex::new(upto), |_| {})
            .expect("it is folded");
        folded
    };
    for from in [0, 7, 2_999, ENTRIES] {
        let mut folded = upto(from);
        fold_in_parallel(
            &history,
            &mut folded,
            LogIndex::new(ENTRIES),
            &|| false,
            drop,
        )
        .expect("it is folded");
        assert!(have_same_state(&folded, &expected), "from {from}");
    }
}

#[test]
fn an_entry_that_does_not_decode_is_named() {
    let (data, _) = log("undecodable", |index| {
        (index == 2_000).then(|| b"no envelope".to_vec())
    });
    let error = fold_in_parallel(
        &data.history(),
        &mut ReadModels::default(),
        LogIndex::new(ENTRIES),
        &|| false,
        drop,
    )
    .unwrap_err();
    assert!(
        format!("{error:#}").starts_with("decode committed entry 2000: "),
        "{error:#}"
    );
}

#[test]
fn a_fold_counts_bytes_from_the_last_cut_on_and_may_stop_there() {
    let cut = |index| {
        let event = ChapterCut {
            chapter: ChapterNumber::new(index / 1_000),
            last: LogIndex::new(index - 1),
        };
        let event = Event::Chapter(ChapterEvent::Cut(event));
        let recorded = log_format::envelope::Recorded {
            observed_at: Timestamp::ZERO,
            salt: Salt::default(),
            event,
        };
        let envelope = Envelope {
            command: CommandId::new([9; 16]),
            origin: origin(),
            accepted_at: Timestamp::from_seconds(1_000),
            events: vec![recorded],
        };
        envelope.encode().expect("an envelope")
    };
    let (data, _) = log("cut", |index| {
        (index == 1_000 || index == 2_990).then(|| cut(index))
    });
    let bytes = |from: u64| -> u64 {
        let history = data.history();
        let entries = history.iter(LogIndex::new(from), LogIndex::new(ENTRIES + 1));
        entries
            .map(|entry| entry.expect("an entry").data.len() as u64)
            .sum()
    };
    let seen = fold_in_parallel(
        &data.history(),
        &mut ReadModels::default(),
        LogIndex::new(ENTRIES),
        &|| false,
        drop,
    )
    .expect("folded");
    assert_eq!(seen.open_bytes, bytes(2_990));
    let mut folded = ReadModels::default();
    fold_on_this_thread(&data.history(), &mut folded, LogIndex::new(2_995), |_| {})
        .expect("it is folded");
    let seen = fold_in_parallel(
        &data.history(),
        &mut folded,
        LogIndex::new(ENTRIES),
        &|| false,
        drop,
    )
    .expect("it is folded");
    assert_eq!(seen.open_bytes, bytes(2_996));

    let mut folded = ReadModels::default();
    let upto = LogIndex::new(ENTRIES);
    let stops = [(); 3].map(|()| {
        let seen = fold_in_parallel(&data.history(), &mut folded, upto, &|| true, drop)
            .expect("it is folded");
        (
            seen.stopped_at.map(|(_, last)| last.get()),
            folded.applied().get(),
        )
    });
    assert_eq!(
        stops,
        [(Some(999), 999), (Some(2_989), 2_989), (None, ENTRIES)]
    );
}

fn have_same_state(one: &ReadModels, other: &ReadModels) -> bool {
    one.whole_hash() == other.whole_hash()
}

struct TemporaryLog(PathBuf, Option<Wal<StdDisk>>);

impl TemporaryLog {
    fn history(&self) -> History<StdDisk> {
        History::new(
            Arc::new(StdDisk),
            &self.0,
            self.1.as_ref().expect("a log").reader(),
        )
    }
}

impl Drop for TemporaryLog {
    fn drop(&mut self) {
        self.1 = None;
        let _ = std::fs::remove_dir_all(&self.0); // What is left behind is in a folder for that.
    }
}

/// A log of blocked addresses in which `replacement` may replace entries, and the result of folding
/// the unchanged log on one thread.
fn log(name: &str, replacement: impl Fn(u64) -> Option<Vec<u8>>) -> (TemporaryLog, ReadModels) {
    let data = std::env::temp_dir().join(format!("palisade-fold-{}-{name}", std::process::id()));
    let _ = std::fs::remove_dir_all(&data); // It is mostly not there.
    let mut wal = create_wal(&data);
    let mut folded = ReadModels::default();
    let mut entries = Vec::new();
    for index in 1..=ENTRIES {
        let envelope = block_envelope(index, &folded);
        folded.evolve(LogIndex::new(index), &envelope);
        let bytes = replacement(index).unwrap_or_else(|| envelope.encode().expect("an envelope"));
        let index = LogIndex::new(index);
        let term = Term::new(1);
        entries.push(LogEntry {
            index,
            term,
            kind: log_format::wal::EntryKind::Normal,
            data: bytes,
        });
    }
    for entries in entries.chunks(100) {
        let hard_state = HardState {
            term: Term::new(1),
            vote: None,
            commit: LogIndex::default(),
        };
        let batch = Batch {
            hard_state,
            entries,
            conf_state: None,
            durability: Durability::Sync,
        };
        wal.append(&batch).expect("it is written");
    }
    (TemporaryLog(data, Some(wal)), folded)
}

fn create_wal(data: &Path) -> Wal<StdDisk> {
    let identity = WalIdentity {
        cluster: ClusterId::new([7; 16]),
        host: HostId::new(1),
        incarnation: Incarnation::new(1),
    };
    let setup = WalSetup {
        identity,
        options: WalOptions {
            file_bytes: 1 << 20,
        },
        stamps: Box::new(|| FileStamp {
            nonce: 7,
            created_at: Timestamp::ZERO,
        }),
    };
    Wal::create(
        Arc::new(StdDisk),
        data,
        setup,
        ConfState::new([HostId::new(1)], []),
    )
    .expect("a log")
}

fn block_envelope(index: u64, folded: &ReadModels) -> Envelope {
    let number = u32::try_from(index).expect("a small index");
    let source = std::net::IpAddr::from((0x5000_0000 + number).to_be_bytes());
    let body = CommandBody::BlockAddress {
        source,
        seconds: Some(3_600),
        note: Text::default(),
    };
    let mut id = [0; 16];
    id[..4].copy_from_slice(&number.to_be_bytes());
    let at = Timestamp::from_seconds(1_000);
    let id = CommandId::new(id);
    let by = Actor::System;
    let command = Command {
        id,
        origin: origin(),
        observed_at: at,
        by: by.into(),
        body,
    };
    let Ok(Decision::Events(events)) = decide(&folded.model, &command, at) else {
        panic!("refused")
    };
    command.envelope(events, &folded.model, at, &mut Salt::default)
}

fn origin() -> Origin {
    Origin {
        host: HostId::new(1),
        incarnation: Incarnation::new(1),
        sequence: OriginSequence::new(0),
    }
}
