//! The whole log over both: chapters return entries that were retired from the write-ahead log, and
//! both are verified together.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use log_format::chapter::{self, ChapterPlan};
use log_format::disk::{Disk, DiskFile, Fault, MemoryDisk, Operation};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, ChapterEvent, ChapterSealed, Class, CustomerDescribed, Event, HostEvent,
    HostKeyAnnounced, OldEventsExpire, RetentionCut, SealWitnessed, SpentPointsRemoved,
};
use log_format::history::History;
use log_format::ids::{ChapterNumber, HostId, Level, LogIndex, Salt, Term};
use log_format::seal::Seal;
use log_format::state::{self, Header, Name, Reader};
use log_format::time::Timestamp;
use log_format::verify::{self, Problem};
use log_format::wal::{
    Batch, ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, Wal, WalOptions,
    WalSetup,
};

use crate::samples;

/// A host's log, one entry a batch, in files of a few batches.
struct Host {
    disk: Arc<MemoryDisk>,
    wal: Wal<MemoryDisk>,
    written: Vec<LogEntry>,
}

#[test]
fn retired_entries_come_from_chapters_and_the_rest_from_the_log() {
    let mut host = Host::with_entries();
    let seal = host.build_chapter(None, 12);
    assert!(host.wal.retire(seal.last.index.next()).unwrap() > 0);
    let history = host.history();
    assert!(history.wal().first_index() > LogIndex::new(1));
    let all: Vec<LogEntry> = history
        .iter(LogIndex::new(1), history.wal().last().index.next())
        .map(Result::unwrap)
        .collect();
    assert_eq!(all, host.written);
    // In pieces, and in any order.
    for from in (1..=all.len() as u64).rev() {
        let until = LogIndex::new((from + 3).min(all.len() as u64 + 1));
        let piece = history.entries(LogIndex::new(from), until, 1).unwrap();
        assert_eq!(
            piece.first().map(|entry| entry.index),
            Some(LogIndex::new(from))
        );
    }
    let report = host.verify();
    assert!(report.is_sound(), "{:?}", report.problems);
    assert_eq!(
        (report.chapters, report.sealed, report.entries),
        (1, seal.last.index, all.len() as u64)
    );
    assert_eq!(report.seal, Some(seal.hash()));
}

#[test]
fn behind_a_chapter_that_the_log_has_the_next_chapter_is_believed_and_not_the_log() {
    let ahead = Host::with_entries();
    let mut behind = Host::new();
    for entry in ahead.written.iter().take(8).cloned() {
        behind.append(entry);
    }
    // Entries of a deposed leader that no other host received.
    for entry in ahead.written.iter().skip(8).take(4) {
        let data = Vec::new();
        behind.append(LogEntry {
            data,
            term: entry.term,
            ..*entry
        });
    }
    let first = behind.build_chapter(None, 8);
    let plan = ChapterPlan {
        last: LogIndex::new(20),
        ..samples::chapter::plan(Some(&first))
    };
    let entries = ahead.history();
    chapter::build(
        &*behind.disk,
        data_dir(),
        &plan,
        entries.iter(plan.first, plan.last.next()),
    )
    .unwrap();
    let history = behind.history();
    let read: Vec<LogEntry> = history
        .iter(LogIndex::new(3), LogIndex::new(21))
        .map(Result::unwrap)
        .collect();
    assert_eq!(read, ahead.written[2..20]);
}

#[test]
fn missing_entries_are_a_problem() {
    let mut host = Host::with_entries();
    let seal = host.build_chapter(None, 12);
    host.wal.retire(seal.last.index.next()).unwrap();
    let file = chapter::directory_of(data_dir(), seal.chapter).join("seal");
    host.disk.remove(&file).unwrap();
    let report = host.verify();
    assert!(
        matches!(report.problems.as_slice(), [Problem::Gap { .. }, ..]),
        "{:?}",
        report.problems
    );
}

#[test]
fn a_seal_that_the_log_does_not_say_and_a_false_witness_are_problems() {
    let mut host = Host::with_entries();
    let seal = host.build_chapter(None, 12);
    let chapter = seal.chapter;
    let hash = seal.hash();
    let one = HostId::new(1);
    host.append_event(Event::Host(HostEvent::KeyAnnounced(HostKeyAnnounced {
        host: one,
        key: [7; 32],
    })));
    host.append_event(Event::Chapter(ChapterEvent::Sealed(ChapterSealed {
        chapter,
        seal: hash,
    })));
    let witnessed = |signature| SealWitnessed {
        chapter,
        host: one,
        signature,
    };
    host.append_event(Event::Chapter(ChapterEvent::Witnessed(witnessed(
        fake_signature(&[7; 32], &hash),
    ))));
    let report = host.verify();
    assert!(report.is_sound(), "{:?}", report.problems);
    assert_eq!(report.witnessed, 1);

    host.append_event(Event::Chapter(ChapterEvent::Witnessed(witnessed(vec![
        0;
        64
    ]))));
    host.append_event(Event::Chapter(ChapterEvent::Sealed(ChapterSealed {
        chapter,
        seal: [0; 32],
    })));
    let problems = host.verify().problems;
    assert!(
        matches!(
            problems.as_slice(),
            [Problem::Witness { .. }, Problem::Differs { .. }]
        ),
        "{problems:?}"
    );
}

#[test]
fn erased_events_disappear_for_open_readers_and_exhausted_readers_hold_no_file() {
    let mut host = Host::with_entries();
    let seal = host.build_chapter(None, 12);
    host.wal.retire(seal.last.index.next()).unwrap();
    let read = |history: &History<MemoryDisk>, from: u64, until: u64| {
        history
            .entries(LogIndex::new(from), LogIndex::new(until), u64::MAX)
            .unwrap()
    };
    let attack = chapter::directory_of(data_dir(), seal.chapter).join("attack.zst");
    let length = host.disk.contents(&attack).unwrap().len() as u64;
    let free = || host.disk.space(data_dir()).unwrap().free;
    // One reader stops in the middle of the chapter, the other at its end.
    let middle = host.history();
    let end = host.history();
    assert_eq!(read(&middle, 1, 2), host.written[..1]);
    assert_eq!(read(&end, 1, 13), host.written[..12]);
    let before = free();
    chapter::erase(&*host.disk, data_dir(), seal.chapter).unwrap();
    let erased = read(&host.history(), 2, 13);
    assert_ne!(erased, host.written[1..12]);
    assert_eq!(read(&middle, 2, 13), erased);
    assert_eq!(free(), before + length);
}

#[test]
fn one_damaged_chapter_keeps_no_other_from_being_erased() {
    let host = Host::with_entries();
    let one = host.build_chapter(None, 6);
    let two = host.build_chapter(Some(&one), 12);
    let [files, attack] = [(&one, "files"), (&two, "attack.zst")]
        .map(|(seal, name)| chapter::directory_of(data_dir(), seal.chapter).join(name));
    assert!(host.disk.flip_bit(&files, 100));
    let error = chapter::erase(&*host.disk, data_dir(), two.chapter).unwrap_err();
    assert!(error.is_damage(), "{error}");
    assert!(host.disk.contents(&attack).is_none());
}

#[test]
fn chapters_are_erased_as_the_log_says() {
    let mut host = Host::with_entries();
    let one = host.build_chapter(None, 6);
    let two = host.build_chapter(Some(&one), 12);
    let problems = host.verify().problems;
    assert!(problems.is_empty(), "{problems:?}");
    // The log has no order to erase the chapter.
    chapter::erase(&*host.disk, data_dir(), one.chapter).unwrap();
    let problems = host.verify().problems;
    assert!(
        matches!(problems[..], [Problem::ErasedUnordered { chapter }] if chapter == one.chapter),
        "{problems:?}"
    );
    // The log orders this chapter's erasure. The order for the next one was not carried out.
    let cut = RetentionCut {
        chapter: two.chapter,
        last: two.last.index,
        by: Actor::System,
    };
    host.append_event(Event::Chapter(ChapterEvent::Erased(cut)));
    let problems = host.verify().problems;
    assert!(
        matches!(problems[..], [Problem::NotErased { chapter }] if chapter == two.chapter),
        "{problems:?}"
    );
    chapter::erase(&*host.disk, data_dir(), two.chapter).unwrap();
    let problems = host.verify().problems;
    assert!(problems.is_empty(), "{problems:?}");
}

/// A chapter as version 0.2.0 wrote it: runs of routine, and between them events that stay.
fn with_old_routine() -> (Host, Seal) {
    let mut host = Host::new();
    for number in 1..=40_u64 {
        let host_id = HostId::new(number);
        host.append_event(match number {
            3 | 4 | 30 => HostKeyAnnounced {
                host: host_id,
                key: [7; 32],
            }
            .into(),
            _ => SpentPointsRemoved {
                host: host_id,
                servers: Vec::new(),
            }
            .into(),
        });
    }
    let seal = host.build_chapter(None, 40);
    (host, seal)
}

#[test]
fn old_routine_is_erased_on_order_alone_and_the_seal_still_verifies() {
    let (mut host, seal) = with_old_routine();
    chapter::erase(&*host.disk, data_dir(), seal.chapter).unwrap();
    host.append_event(
        RetentionCut {
            chapter: seal.chapter,
            last: seal.last.index,
            by: Actor::System,
        }
        .into(),
    );
    chapter::prune(&*host.disk, data_dir(), seal.chapter).unwrap();
    let problems = host.verify().problems;
    assert!(
        matches!(problems[..], [Problem::ErasedUnordered { .. }]),
        "{problems:?}"
    );
    host.append_event(OldEventsExpire { by: Actor::System }.into());
    assert!(host.verify().is_sound());
    let entries = chapter::ChapterReader::open(&*host.disk, data_dir(), &seal)
        .unwrap()
        .map(Result::unwrap);
    let stays = |entry: &LogEntry| {
        !verify::decode(entry).unwrap().unwrap().events[0]
            .event
            .is_erased_but_needed()
    };
    assert_eq!(
        Vec::from_iter(entries.filter(stays).map(|entry| entry.index.get())),
        [3, 4, 30]
    );
}

#[test]
fn a_failure_anywhere_in_erasing_old_routine_leaves_a_sound_chapter() {
    for (operation, after) in [Operation::Write, Operation::Rename]
        .into_iter()
        .flat_map(|operation| [(operation, 0), (operation, 1)])
    {
        let (host, seal) = with_old_routine();
        host.disk.inject(Fault {
            operation,
            after,
            kind: ErrorKind::Other,
        });
        chapter::prune(&*host.disk, data_dir(), seal.chapter).unwrap_err();
        chapter::verify(&*host.disk, data_dir(), &seal).unwrap();
        chapter::prune(&*host.disk, data_dir(), seal.chapter).unwrap();
        assert_eq!(
            chapter::verify(&*host.disk, data_dir(), &seal)
                .unwrap()
                .erased,
            37,
            "{operation:?} {after}"
        );
    }
}

#[test]
fn a_contact_expires_from_level_17_on_and_only_its_length_stays() {
    let described = CustomerDescribed {
        contact: "Ana Ruiz".to_owned(),
        ..CustomerDescribed::default()
    };
    let stored = |level| {
        let events = Recorded::from_events(
            vec![described.clone().into()],
            Level::new(level),
            Timestamp::ZERO,
            &mut || Salt::new([7; 16]),
        );
        let envelope = Envelope::decode(
            &Envelope {
                events,
                ..samples::envelope()
            }
            .encode()
            .unwrap(),
        )
        .unwrap();
        assert!(
            envelope
                .events
                .iter()
                .all(|recorded| recorded.event.fields() == Event::from(described.clone()).fields())
        );
        Vec::from_iter(
            envelope
                .events
                .iter()
                .map(|recorded| (recorded.class(), format!("{recorded:?}").contains("Ana"))),
        )
    };
    assert_eq!(stored(16), [(Class::Audit, true)]);
    assert_eq!(stored(17), [(Class::Attack, true), (Class::Audit, false)]);
}

#[test]
fn no_changed_or_cut_file_passes_for_another_saved_state() {
    let disk = MemoryDisk::new();
    let name = Name {
        chapter: ChapterNumber::new(3),
        is_past: false,
    };
    let frames = [b"model".to_vec(), b"views".to_vec()];
    let attacks = b"attacks".to_vec();
    let last = LogIndex::new(9);
    let erased = LogIndex::new(2);
    let hash = state::hash(&frames);
    let header = Header {
        name,
        form: 1,
        level: Level::new(17),
        last,
        at: Timestamp::ZERO,
        erased,
        hash,
    };
    state::write(
        &disk,
        data_dir(),
        &header,
        frames.iter().chain([&attacks]).cloned().map(Ok),
    )
    .unwrap();
    state::install(&disk, data_dir(), name).unwrap();
    let bytes = disk.contents(&name.path(data_dir())).unwrap();
    let read = |bytes: &[u8]| {
        state::create_staged(&disk, data_dir())
            .unwrap()
            .write_at(0, bytes)
            .unwrap();
        let mut reader = Reader::open_staged(&disk, data_dir(), name).ok()?;
        Some((
            reader.read_hashed_frames().ok()?,
            reader.read_frame().ok()?,
            reader.finish().ok()?,
        ))
    };
    let whole = Some((frames, attacks, header));
    assert_eq!(read(&bytes), whole);
    for at in 0..bytes.len() {
        assert_eq!(read(&bytes[..at]), None, "cut at {at}");
        let mut changed = bytes.clone();
        changed[at] ^= 0x10;
        assert!([&None, &whole].contains(&&read(&changed)), "byte {at}");
    }
}

#[test]
fn a_problem_that_disappears_on_the_second_look_is_no_damage() {
    let host = Host::with_entries();
    host.build_chapter(None, 4);
    // Simulates a running host: one operation fails once.
    for operation in [Operation::Open, Operation::Read] {
        for after in 0..30 {
            host.disk.inject(Fault {
                operation,
                after,
                kind: ErrorKind::Other,
            });
            let report = host.verify();
            assert!(
                report.is_sound(),
                "{operation:?} {after}: {:?}",
                report.problems
            );
            host.disk.clear_faults();
        }
    }
}

impl Host {
    fn new() -> Self {
        let disk = Arc::new(MemoryDisk::new());
        let setup = WalSetup {
            identity: samples::identity(),
            options: WalOptions { file_bytes: 16_384 },
            stamps: Box::new(|| FileStamp {
                nonce: 9,
                created_at: Timestamp::ZERO,
            }),
        };
        let wal = Wal::create(Arc::clone(&disk), data_dir(), setup, members()).unwrap();
        Self {
            disk,
            wal,
            written: Vec::new(),
        }
    }

    /// Two rounds of the sample entries.
    fn with_entries() -> Self {
        let mut host = Self::new();
        for _ in 0..2 {
            let first = host.written.len() as u64 + 1;
            for entry in samples::chapter::entries(first)
                .into_iter()
                .map(without_chapters)
            {
                host.append(entry);
            }
        }
        host
    }

    fn append(&mut self, entry: LogEntry) {
        let commit = entry.index;
        let hard_state = HardState {
            term: entry.term,
            vote: None,
            commit,
        };
        let entries = std::slice::from_ref(&entry);
        self.wal
            .append(&Batch {
                hard_state,
                entries,
                conf_state: None,
                durability: Durability::Sync,
            })
            .unwrap();
        self.written.push(entry);
    }

    fn append_event(&mut self, event: Event) {
        let mut envelope = samples::envelope();
        let salt = Salt::default();
        envelope.events = vec![Recorded {
            observed_at: Timestamp::ZERO,
            salt,
            event,
        }];
        let index = LogIndex::new(self.written.len() as u64 + 1);
        let data = envelope.encode().unwrap();
        self.append(LogEntry {
            index,
            term: Term::new(3),
            kind: EntryKind::Normal,
            data,
        });
    }

    fn history(&self) -> History<MemoryDisk> {
        History::new(Arc::clone(&self.disk), data_dir(), self.wal.reader())
    }

    fn build_chapter(&self, before: Option<&Seal>, last: u64) -> Seal {
        let plan = ChapterPlan {
            last: LogIndex::new(last),
            ..samples::chapter::plan(before)
        };
        let entries = self.history();
        chapter::build(
            &*self.disk,
            data_dir(),
            &plan,
            entries.iter(plan.first, plan.last.next()),
        )
        .unwrap()
    }

    fn verify(&self) -> verify::Report {
        let check =
            |key: &[u8; 32], seal: &[u8; 32], signed: &[u8]| fake_signature(key, seal) == signed;
        verify::verify(&*self.disk, data_dir(), &check).unwrap()
    }
}

/// A fake signature: signing is not tested here.
fn fake_signature(key: &[u8; 32], seal: &[u8; 32]) -> Vec<u8> {
    [*key, *seal].concat()
}

/// The entry, or an empty one if it is about chapters, which differ in the tests.
fn without_chapters(entry: LogEntry) -> LogEntry {
    let envelope = verify::decode(&entry).unwrap();
    let is_of_chapters = |event: &Event| matches!(event, Event::Chapter(_));
    let is_about_chapters = envelope.is_some_and(|envelope| {
        envelope
            .events
            .iter()
            .any(|recorded| is_of_chapters(&recorded.event))
    });
    if is_about_chapters {
        LogEntry {
            data: Vec::new(),
            ..entry
        }
    } else {
        entry
    }
}

fn members() -> ConfState {
    ConfState::new([1, 2, 3].map(HostId::new), [])
}

fn data_dir() -> &'static Path {
    Path::new(samples::DATA_DIR)
}
