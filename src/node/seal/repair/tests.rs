#![expect(
    clippy::disallowed_methods,
    reason = "damages files behind the log's back"
)]

use std::cell::RefCell;
use std::fs;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use consensus::rt::bulk::{BulkError, FilePart};
use log_format::chapter::ChapterReader;
use log_format::disk::StdDisk;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{ChapterSealed, HostActive, HostEvent};
use log_format::history::History;
use log_format::ids::{
    ClusterId, CommandId, HostId, Incarnation, Origin, OriginSequence, Salt, Term,
};
use log_format::state::Name;
use log_format::time::Timestamp;
use log_format::wal::{
    Batch, ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, Wal, WalIdentity,
    WalOptions, WalSetup,
};
use projections::model::ReadModels;

use super::*;
use crate::seal::fetch::{FetchOrder, Fetcher, read_file_part};
use crate::{Input, SealOrder};

const HOST: HostId = HostId::new(1);
const CLUSTER: ClusterId = ClusterId::new([7; 16]);
/// The number of entries in each of the three chapters.
const ENTRIES_PER_CHAPTER: u64 = 4;

/// Other hosts, represented by their data directories.
struct Others(Vec<PathBuf>);

struct Folder(PathBuf);

impl RepairSources for Others {
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_> {
        Box::new(
            self.0
                .iter()
                .map(|data| Box::new(Folder(data.clone())) as Box<dyn RepairSource>),
        )
    }
}

impl RepairSource for Folder {
    fn host(&self) -> HostId {
        HostId::new(2)
    }

    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        let refused = |reason| BulkError::Refused { host: HOST, reason };
        // A large file comes in parts.
        let max_bytes = if name.ends_with(".zst") { 50 } else { 1 << 20 };
        read_file_part(&StdDisk, &self.0, chapter, name, offset, max_bytes).map_err(refused)
    }
}

/// Another host that notes each chapter whose entries it is asked for.
#[derive(Clone)]
struct Watched {
    data: PathBuf,
    asked: Rc<RefCell<Vec<u64>>>,
}

impl RepairSources for Watched {
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_> {
        let repair_source: Box<dyn RepairSource> = Box::new(self.clone());
        Box::new(std::iter::once(repair_source))
    }
}

impl RepairSource for Watched {
    fn host(&self) -> HostId {
        HOST
    }

    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError> {
        if name == Part::Entries.file_name() && offset == 0 {
            self.asked.borrow_mut().push(chapter.get());
        }
        Folder(self.data.clone()).file(chapter, name, offset)
    }
}

#[test]
fn a_new_host_waits_only_for_the_chapters_after_the_saved_state_at_any_age() {
    for age in [2, 13] {
        let old = Host::aged(&format!("old-{age}"), age);
        old.save_state(age - 1);
        let mut source = old.watched();
        let mut new = Host::empty(&format!("new-{age}"));
        new.join(&old, &mut source);
        assert_eq!(source.asked.take(), [age]);

        let (mended, result) = mend(&new.history(), None, &mut source);
        result.unwrap();
        assert_eq!(mended.lacking, Some(Vec::new()));
        assert_eq!(source.asked.take(), Vec::from_iter((1..age).rev()));
        for seal in new.history().seals().unwrap() {
            chapter::verify(&StdDisk, &new.data, &seal).unwrap();
        }
    }
}

#[test]
fn a_new_host_starts_alone_before_it_has_the_old_chapters_and_does_not_read_them_as_empty() {
    let old = Host::aged("alone-old", 12);
    old.save_state(12);
    let mut new = Host::empty("alone-new");
    new.join(&old, &mut old.watched());
    let place = (&StdDisk, new.data.as_path());
    let commit = LogIndex::new(old.last);
    let no_host = &mut Others(Vec::new());
    repair(
        place,
        &new.wal.reader(),
        first_checked(place, commit),
        no_host,
    )
    .unwrap();
    assert!(new.history().entries(commit, commit.next(), 1).is_err());
    let (mended, _) = mend(&new.history(), None, no_host);
    let all = Vec::from_iter((1..=12).map(ChapterNumber::new));
    assert_eq!(mended.lacking, Some(all));

    mend(&new.history(), None, &mut old.watched()).1.unwrap();
    assert_eq!(first_checked(place, commit), ChapterNumber::new(5));
}

#[test]
fn every_damaged_file_of_every_chapter_comes_back_from_a_host_that_has_it() {
    let local = Host::new("back-own");
    let peer = Host::new("back-peer");
    for (chapter, name) in
        (1..=3).flat_map(|chapter| chapter::file_names().map(move |name| (chapter, name)))
    {
        let path = directory(&local, chapter).join(name);
        let original = fs::read(&path).unwrap();
        for damage in [Some(with_flipped_bit(&original)), None] {
            match &damage {
                Some(bytes) => fs::write(&path, bytes).unwrap(),
                None => fs::remove_file(&path).unwrap(),
            }
            local
                .repair(&mut Others(vec![
                    PathBuf::from("/nowhere"),
                    peer.data.clone(),
                ]))
                .unwrap();
            assert_eq!(
                fs::read(&path).unwrap(),
                original,
                "{name} of chapter {chapter}"
            );
            local.check();
        }
    }
}

#[test]
fn chapters_that_are_gone_come_back_by_what_the_log_names() {
    let local = Host::new("gone-own");
    let peer = Host::new("gone-peer");
    for gone in [vec![2], vec![1, 2], vec![1, 2, 3]] {
        for chapter in &gone {
            fs::remove_dir_all(directory(&local, *chapter)).unwrap();
        }
        local.repair(&mut Others(vec![peer.data.clone()])).unwrap();
        local.check();
    }
}

#[test]
fn a_chapter_that_no_host_has_stops_the_start_and_stays_as_it_is() {
    let local = Host::new("refused-own");
    let liar = Host::new("refused-liar");
    let path = directory(&local, 2).join("control.zst");
    let damaged = with_flipped_bit(&fs::read(&path).unwrap());
    fs::write(&path, &damaged).unwrap();
    fs::write(directory(&liar, 2).join("control.zst"), &damaged).unwrap();
    let text = local
        .repair(&mut Others(vec![liar.data.clone()]))
        .unwrap_err()
        .to_string();
    assert!(
        text.contains("control.zst of chapter 2 is damaged"),
        "{text}"
    );
    assert!(
        text.contains("start again when the others can be reached"),
        "{text}"
    );
    assert_eq!(fs::read(&path).unwrap(), damaged);
}

#[test]
fn a_file_counts_as_erased_only_if_the_other_host_noted_that() {
    let local = Host::new("erased-own");
    let peer = Host::new("erased-peer");
    let local_path = directory(&local, 1).join("attack.zst");
    let peer_path = directory(&peer, 1).join("attack.zst");
    fs::remove_file(&local_path).unwrap();
    let kept = fs::read(&peer_path).unwrap();
    fs::remove_file(&peer_path).unwrap();
    let error = local
        .repair(&mut Others(vec![peer.data.clone()]))
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("attack.zst of chapter 1 is missing"),
        "{error}"
    );
    fs::write(&peer_path, kept).unwrap();
    chapter::erase(&StdDisk, &peer.data, ChapterNumber::new(1)).unwrap();
    local.repair(&mut Others(vec![peer.data.clone()])).unwrap();
    assert!(!local_path.exists());
    local.check();
}

#[test]
fn what_is_erased_here_does_not_come_back() {
    let local = Host::new("kept-own");
    let peer = Host::new("kept-peer");
    chapter::erase(&StdDisk, &local.data, ChapterNumber::new(1)).unwrap();
    let path = directory(&local, 1).join("control.zst");
    fs::write(&path, with_flipped_bit(&fs::read(&path).unwrap())).unwrap();
    local.repair(&mut Others(vec![peer.data.clone()])).unwrap();
    local.check();
    let names: Vec<_> = fs::read_dir(directory(&local, 1))
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    assert!(
        names
            .iter()
            .all(|name| !name.to_str().unwrap().contains("attack")),
        "{names:?}"
    );
}

#[test]
fn a_chapter_whose_entries_are_in_the_log_is_sealed_again() {
    let mut local = Host::new("held");
    local.seal(4);
    let path = directory(&local, 4).join("entries.zst");
    fs::write(&path, with_flipped_bit(&fs::read(&path).unwrap())).unwrap();
    local.repair(&mut Others(Vec::new())).unwrap();
    assert_eq!(chapter::read_seals(&StdDisk, &local.data).unwrap().len(), 3);
    let again = local.seal(4);
    assert!(
        chapter::find_damage(&StdDisk, &local.data, &again)
            .unwrap()
            .is_none()
    );
}

#[test]
fn damage_behind_a_chapter_that_is_sealed_again_does_not_come_back() {
    let mut local = Host::aged("behind", 3);
    for chapter in [1, 3] {
        let path = directory(&local, chapter).join("entries.zst");
        fs::write(&path, with_flipped_bit(&fs::read(&path).unwrap())).unwrap();
    }
    local.repair(&mut Others(Vec::new())).unwrap();
    for chapter in 1..=3 {
        local.seal(chapter);
        let seals = chapter::read_seals(&StdDisk, &local.data).unwrap();
        assert_eq!(seals.len() as u64, chapter);
    }
    local.check();
}

#[test]
fn a_running_host_writes_a_damaged_seal_again() {
    let local = Host::new("running");
    let history = local.history();
    let no_host = &mut Others(Vec::new());
    assert!(!mend(&history, None, no_host).0.has_changed);

    let path = directory(&local, 2).join(chapter::SEAL);
    let original = fs::read(&path).unwrap();
    fs::write(&path, with_flipped_bit(&original)).unwrap();
    let (mended, result) = mend(&history, None, no_host);
    result.unwrap();
    assert!(mended.has_changed);
    assert_eq!(fs::read(&path).unwrap(), original);
}

struct Host {
    data: PathBuf,
    wal: Wal<StdDisk>,
    last: u64,
}

impl Host {
    fn empty(name: &str) -> Self {
        let data =
            std::env::temp_dir().join(format!("palisade-mend-{}-{name}", std::process::id()));
        let _ = fs::remove_dir_all(&data); // It is mostly not there.
        let wal = Wal::create(
            Arc::new(StdDisk),
            &data,
            setup(),
            ConfState::new([HOST], []),
        )
        .unwrap();
        Self { data, wal, last: 0 }
    }

    /// A host with so many chapters, and no entry after them.
    fn aged(name: &str, chapters: u64) -> Self {
        let mut host = Self::empty(name);
        for chapter in 1..=chapters {
            for _ in 0..ENTRIES_PER_CHAPTER {
                host.append(Event::Host(HostEvent::Active(HostActive { host: HOST })));
            }
            host.seal(chapter);
        }
        host
    }

    /// A host with three chapters, whose log begins after them.
    fn new(name: &str) -> Self {
        let mut host = Self::empty(name);
        for _ in 0..3 * ENTRIES_PER_CHAPTER {
            host.append(Event::Host(HostEvent::Active(HostActive { host: HOST })));
        }
        for chapter in 1..=3 {
            let seal = host.seal(chapter).hash();
            let sealed = ChapterSealed {
                chapter: ChapterNumber::new(chapter),
                seal,
            };
            host.append(Event::Chapter(ChapterEvent::Sealed(sealed)));
        }
        host.append(Event::Host(HostEvent::Active(HostActive { host: HOST })));
        host.wal
            .retire(LogIndex::new(3 * ENTRIES_PER_CHAPTER + 1))
            .unwrap();
        assert_eq!(
            host.wal.reader().base().index,
            LogIndex::new(3 * ENTRIES_PER_CHAPTER)
        );
        host
    }

    fn append(&mut self, event: Event) {
        let at = Timestamp::from_seconds(self.last + 1);
        let origin = Origin {
            host: HOST,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        let recorded = Recorded {
            observed_at: at,
            salt: Salt::default(),
            event,
        };
        let envelope = Envelope {
            command: CommandId::new([9; 16]),
            origin,
            accepted_at: at,
            events: vec![recorded],
        };
        let index = LogIndex::new(self.last + 1);
        let term = Term::new(1);
        let entry = LogEntry {
            index,
            term,
            kind: EntryKind::Normal,
            data: envelope.encode().unwrap(),
        };
        self.wal
            .append(&Batch {
                hard_state: HardState {
                    term,
                    vote: None,
                    commit: index,
                },
                entries: &[entry],
                conf_state: None,
                durability: Durability::Sync,
            })
            .unwrap();
        self.last += 1;
    }

    fn history(&self) -> History<StdDisk> {
        History::new(Arc::new(StdDisk), &self.data, self.wal.reader())
    }

    fn watched(&self) -> Watched {
        Watched {
            data: self.data.clone(),
            asked: Rc::default(),
        }
    }

    fn save_state(&self, chapter: u64) {
        let history = self.history();
        let last = LogIndex::new(chapter * ENTRIES_PER_CHAPTER);
        let mut folded = ReadModels::default();
        crate::state::fold(&history, &mut folded, last, &mut |_| {}).unwrap();
        let name = Name {
            chapter: ChapterNumber::new(chapter),
            is_past: false,
        };
        crate::state::write(&history, &folded, name, last).unwrap();
    }

    /// Fetches the snapshot of all chapters of `old`, and lets the log begin after it.
    fn join(&mut self, old: &Self, source: &mut Watched) {
        let seals = old.history().seals().unwrap();
        let newest = seals.last().unwrap();
        let order = FetchOrder {
            from: HOST,
            at: newest.last,
            seals: seals.iter().map(Seal::hash).collect(),
            applied: LogIndex::default(),
            last: LogIndex::default(),
        };
        let history = self.history();
        let mut fetcher = Fetcher::default();
        let mut steps = std::iter::repeat_with(|| fetcher.step(&history, &order, source).unwrap());
        let fetched = steps.find_map(|answer| answer);
        assert!(matches!(
            fetched,
            Some(Input::Fetched { state: Some(_), .. })
        ));
        let hard_state = HardState {
            term: newest.last.term,
            vote: None,
            commit: newest.last.index,
        };
        self.wal
            .reset(newest.last, &newest.members, hard_state)
            .unwrap();
    }

    fn seal(&mut self, chapter: u64) -> Seal {
        let history = self.history();
        let order = SealOrder {
            chapter: ChapterNumber::new(chapter),
            first: LogIndex::new((chapter - 1) * ENTRIES_PER_CHAPTER + 1),
            last: LogIndex::new(chapter * ENTRIES_PER_CHAPTER),
            previous: chapter::read_seals(&StdDisk, &self.data).unwrap().pop(),
        };
        crate::seal::seal(&StdDisk, &self.data, CLUSTER, &history, &order, &mut || {}).unwrap()
    }

    fn repair(&self, repair_sources: &mut Others) -> anyhow::Result<()> {
        repair(
            (&StdDisk, &self.data),
            &self.wal.reader(),
            ChapterNumber::default(),
            repair_sources,
        )
    }

    /// Asserts that every chapter is intact and can be read.
    fn check(&self) {
        let seals = chapter::read_seals(&StdDisk, &self.data).unwrap();
        assert_eq!(seals.len(), 3);
        for seal in &seals {
            chapter::verify(&StdDisk, &self.data, seal).unwrap();
            let entries = ChapterReader::open(&StdDisk, &self.data, seal).unwrap();
            assert_eq!(
                entries.map(Result::unwrap).count() as u64,
                ENTRIES_PER_CHAPTER
            );
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.data);
    }
}

fn directory(host: &Host, chapter: u64) -> PathBuf {
    chapter::directory_of(&host.data, ChapterNumber::new(chapter))
}

fn with_flipped_bit(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x10;
    bytes
}

fn setup() -> WalSetup {
    WalSetup {
        identity: WalIdentity {
            cluster: CLUSTER,
            host: HOST,
            incarnation: Incarnation::new(1),
        },
        options: WalOptions { file_bytes: 16_384 },
        stamps: Box::new(|| FileStamp {
            nonce: 7,
            created_at: Timestamp::ZERO,
        }),
    }
}
