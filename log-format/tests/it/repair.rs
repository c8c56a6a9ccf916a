//! Every byte of a log is corrupted in turn: each is noticed, and repaired to the same bytes from
//! another host's entries.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use log_format::disk::{Disk, MemoryDisk};
use log_format::ids::{ClusterId, HostId, Incarnation, LogIndex, Term};
use log_format::recover::RecoverError;
use log_format::repair::{self, Members, RepairError, RepairInput, RepairRequest};
use log_format::time::Timestamp;
use log_format::verify;
use log_format::wal::{
    Batch, ConfState, Durability, EntryKind, FileStamp, HardState, LogEntry, Recovered, TailEnd,
    Wal, WalIdentity, WalOptions, WalReader, WalSetup,
};

const DATA: &str = "/data";
const BLOCK: u64 = 4_096;
const FILE_BYTES: u64 = 3 * BLOCK;
/// Entries of the log.
const LAST: u64 = 12;

#[test]
fn every_byte_of_a_log_is_noticed_and_repaired_from_a_peer() {
    let log = Log::new();
    let mut repaired = 0;
    let mut scrubbed = 0;
    let mut torn = 0;
    for file in &log.files {
        for byte in 0..FILE_BYTES {
            // All bits of it, or two.
            let mask = if byte % 2 == 0 { 0xff } else { 0x24 };
            match log.corrupt_and_recover(file, byte, mask) {
                Outcome::Repaired => repaired += 1,
                Outcome::Scrubbed => scrubbed += 1,
                Outcome::Torn => torn += 1,
            }
        }
    }
    assert_eq!(
        repaired + scrubbed + torn,
        FILE_BYTES * log.files.len() as u64
    );
    println!("{repaired} repaired, {scrubbed} made zero again, {torn} taken for a torn tail");
    assert!(
        [repaired, scrubbed, torn]
            .iter()
            .all(|count| *count > 1_000)
    );
}

#[test]
fn every_bit_of_one_batch_is_noticed_and_repaired_from_a_peer() {
    let log = Log::new();
    for byte in BLOCK..2 * BLOCK {
        for bit in 0..8 {
            log.corrupt_and_recover(&log.files[1], byte, 1 << bit);
        }
    }
}

#[test]
fn several_damaged_batches_and_headers_are_repaired_one_after_another() {
    let log = Log::new();
    for file in &log.files {
        for offset in [70, BLOCK + 10, BLOCK + 90] {
            assert!(log.disk.flip_bit(file, offset * 8 + 3));
        }
    }
    let mut repairs = 0;
    while let Some(order) = log.find() {
        log.repair_from_peer(&order).expect("repair the log");
        repairs += 1;
    }
    assert!(log.files.len() * 2 <= repairs, "{repairs} repairs");
    log.assert_fully_restored();
}

#[test]
fn members_are_repaired_from_a_list_that_is_handed_in() {
    let log = Log::new();
    // The batch that holds nothing but members lies in the second file; no other place has this
    // list.
    let (file, at) =
        log.find_batch(|bytes| bytes[64..68] == 1_u32.to_le_bytes() && bytes[48..56] == [0; 8]);
    log.disk.flip_bit(&file, (at + 110) * 8);
    let order = log.find().expect("an order");
    let RepairInput::Records(need) = order.need else {
        panic!("{order:?}")
    };
    assert_eq!(
        (need.entries, need.members, need.count),
        (None, Members::Possible, 1)
    );
    let apply = |members: &[ConfState]| {
        repair::apply(&*log.disk, data_dir(), &identity(), &order, &[], members)
    };
    assert!(matches!(apply(&[]), Err(RepairError::NotReproduced { .. })));
    assert!(matches!(
        apply(&[members(8)]),
        Err(RepairError::NotReproduced { .. })
    ));
    apply(&[members(8), members(9)]).expect("repair the log");
    log.assert_fully_restored();
}

#[test]
fn other_entries_are_refused_and_nothing_is_written() {
    let log = Log::new();
    let (file, at) = log.find_batch(|bytes| bytes[48..56] == 3_u64.to_le_bytes());
    log.disk.flip_bit(&file, (at + 300) * 8);
    let order = log.find().expect("an order");
    let writes = log.disk.writes();
    let good = log
        .peer
        .entries(LogIndex::new(3), LogIndex::new(4), u64::MAX)
        .expect("the peer's entries");
    let apply = |order: &RepairRequest, entries: &[LogEntry]| {
        repair::apply(&*log.disk, data_dir(), &identity(), order, entries, &[])
    };
    let mut other = good.clone();
    other[0].data[5] ^= 1;
    assert!(matches!(
        apply(&order, &other),
        Err(RepairError::NotReproduced { .. })
    ));
    other[0] = LogEntry {
        term: Term::new(9),
        ..good[0].clone()
    };
    let refused = apply(&order, &other).expect_err("another term").to_string();
    assert_eq!(
        refused,
        "the entries and members do not restore batch 4: ask another host"
    );
    assert!(matches!(
        apply(&order, &[]),
        Err(RepairError::Entries { .. })
    ));
    assert_eq!(log.disk.writes(), writes);
    apply(&order, &good).expect("repair the log");
    assert!(matches!(
        apply(&order, &good),
        Err(RepairError::Stale { .. })
    ));
    log.assert_fully_restored();
}

#[test]
fn an_unproven_repair_is_refused_with_a_reason() {
    let log = Log::new();
    // Of a header sector nothing is left, and later batches show that it was there.
    let (file, at) = log.find_batch(|bytes| bytes[48..56] == 3_u64.to_le_bytes());
    log.disk.overwrite(&file, at, &[0; 512]);
    let refused = repair::next_repair(&*log.disk, data_dir(), &identity())
        .expect_err("no order")
        .to_string();
    assert!(
        refused.contains("acknowledged entries are damaged and nothing was changed"),
        "{refused}"
    );
    assert!(refused.contains("let it join as a new host"), "{refused}");

    // Damage two bytes of the oldest file's header, whose members are recorded nowhere else.
    let log = Log::new();
    log.disk.overwrite(&log.files[0], 90, &[0xaa, 0xbb]);
    assert!(matches!(
        repair::next_repair(&*log.disk, data_dir(), &identity()),
        Err(RecoverError::Corrupt(_))
    ));
    // A later file's header is known from the files before it, except when it was made.
    let log = Log::new();
    log.disk.overwrite(&log.files[1], 0, &[0xaa; 96]);
    let order = log.find().expect("an order");
    assert_eq!(order.need, RepairInput::Nothing);
    log.repair_from_peer(&order).expect("repair the log");
    log.assert_fully_restored();
}

#[test]
fn a_log_of_another_host_is_not_repaired() {
    let log = Log::new();
    let other = WalIdentity {
        host: HostId::new(9),
        ..identity()
    };
    let found = repair::next_repair(&*log.disk, data_dir(), &other);
    assert!(matches!(found, Err(RecoverError::WrongIdentity { .. })));
    log.disk.flip_bit(&log.files[0], 8 * 60);
    assert!(matches!(
        repair::next_repair(&*log.disk, data_dir(), &other),
        Err(RecoverError::Corrupt(_))
    ));
}

#[test]
fn a_damaged_tail_is_cut_off_on_order_and_kept_beside() {
    let log = Log::new();
    let (file, at) = log.find_batch(|bytes| bytes[48..56] == 3_u64.to_le_bytes());
    log.disk.flip_bit(&file, (at + 300) * 8);
    let before = log.disk.contents(&file).expect("a log file");
    let loss = repair::accept_tail_loss(&*log.disk, data_dir(), &identity()).expect("cut the log");
    assert_eq!(
        (loss.last.index, loss.commit),
        (LogIndex::new(2), LogIndex::new(2))
    );
    assert_eq!(
        loss.damage.entries,
        Some((LogIndex::new(3), LogIndex::new(3)))
    );
    assert!(
        loss.lost_upto > LogIndex::new(3) && loss.bytes > 4_096,
        "{loss:?}"
    );
    assert_eq!(loss.copies.len(), log.files.len() - 1);
    let cut = loss.copies.last().expect("a copy");
    assert!(
        cut.ends_with("0000000000000002.wal.1.cut"),
        "{}",
        cut.display()
    );
    let at = usize::try_from(at).expect("small");
    let kept = log.disk.contents(cut).expect("a copy");
    assert!(before[at..].starts_with(&kept) && !kept.is_empty());
    let (mut wal, recovered) = log.open().expect("open the log");
    assert_eq!(
        (recovered.last.index, recovered.hard_state.commit),
        (LogIndex::new(2), LogIndex::new(2))
    );
    // The copy stays until all entries that it names are erased.
    let is_there = |copy: &PathBuf| log.disk.contents(copy).is_some();
    wal.start_new_file_after(LogIndex::new(2))
        .expect("leave behind");
    assert!(is_there(cut));
    wal.start_new_file_after(loss.lost_upto)
        .expect("leave behind");
    assert!(!loss.copies.iter().any(is_there));
    drop(wal);
    let again = repair::accept_tail_loss(&*log.disk, data_dir(), &identity());
    assert!(matches!(again, Err(RepairError::Sound)));
}

#[test]
fn a_power_cut_while_a_tail_is_cut_off_leaves_the_damage_or_the_truncated_log() {
    let log = Log::new();
    let (file, at) = log.find_batch(|bytes| bytes[48..56] == 3_u64.to_le_bytes());
    log.disk.flip_bit(&file, (at + 300) * 8);
    for changes in 0..60 {
        for seed in 0..6 {
            let disk = Arc::new(log.disk.fork());
            disk.fail_after_changes(changes);
            let is_done = repair::accept_tail_loss(&*disk, data_dir(), &identity()).is_ok();
            disk.crash(seed);
            if !is_done {
                match repair::accept_tail_loss(&*disk, data_dir(), &identity()) {
                    Ok(_) | Err(RepairError::Sound) => {}
                    Err(error) => panic!("{changes} changes, seed {seed}: {error}"),
                }
            }
            let (_, recovered) = Wal::open(disk, data_dir(), setup()).expect("open the log");
            assert_eq!(
                recovered.last.index,
                LogIndex::new(2),
                "{changes} changes, seed {seed}"
            );
            assert_eq!(recovered.hard_state.commit, LogIndex::new(2));
        }
    }
}

#[test]
fn a_power_cut_during_a_repair_leaves_a_log_that_can_be_repaired() {
    let log = Log::new();
    let (file, at) = log.find_batch(|bytes| bytes[48..56] == 3_u64.to_le_bytes());
    log.disk.flip_bit(&file, (at + 300) * 8);
    log.disk.flip_bit(&file, (at + 1_500) * 8);
    for seed in 0..50 {
        let mut log = Log {
            disk: Arc::new(log.disk.fork()),
            ..log.clone()
        };
        let order = log.find().expect("an order");
        log.disk.fail_after_changes(1);
        log.repair_from_peer(&order).expect_err("no power");
        log.disk.crash(seed);
        log.disk = Arc::new(log.disk.fork());
        while let Some(order) = log.find() {
            log.repair_from_peer(&order).expect("repair the log");
        }
        log.assert_fully_restored();
    }
}

/// A log in several files, with batches of every shape, and what another host has.
#[derive(Clone)]
struct Log {
    disk: Arc<MemoryDisk>,
    files: Vec<PathBuf>,
    contents: Vec<Vec<u8>>,
    peer: WalReader<MemoryDisk>,
}

enum Outcome {
    Repaired,
    Scrubbed,
    Torn,
}

impl Log {
    fn new() -> Self {
        let disk = Arc::new(MemoryDisk::new());
        let mut wal = Wal::create(Arc::clone(&disk), data_dir(), setup(), members(7))
            .expect("create the log");
        write(&mut wal, 1, &[1, 2], Some(&members(7)), 0);
        write(&mut wal, 1, &[], None, 2); // Nothing but a commit index.
        write(&mut wal, 2, &[], Some(&members(9)), 2); // Nothing but members, which no file begins with.
        write(&mut wal, 2, &[3], Some(&members(7)), 2);
        write(&mut wal, 2, &[4, 5], None, 3);
        write(&mut wal, 3, &[6, 7, 8, 9], None, 5);
        write(&mut wal, 3, &[10], None, 9);
        write(&mut wal, 3, &[11, 12], None, 10);
        write(&mut wal, 3, &[], None, 12);
        drop(wal);
        let (wal, _) = Wal::open(Arc::clone(&disk), data_dir(), setup()).expect("open the log");
        drop(wal);
        let names = disk.list(Path::new("/data/wal")).expect("list the log");
        let files: Vec<PathBuf> = names
            .iter()
            .filter(|name| name.ends_with(".wal"))
            .map(|name| Path::new("/data/wal").join(name))
            .collect();
        assert!(files.len() >= 4);
        let contents = files
            .iter()
            .map(|file| disk.contents(file).expect("a log file"))
            .collect();
        Self {
            disk,
            files,
            contents,
            peer: peer(),
        }
    }

    /// Flips bits of one byte, and demands that this is noticed and that the same bytes are there
    /// in the end.
    fn corrupt_and_recover(&self, file: &Path, byte: u64, mask: u8) -> Outcome {
        let case = format!("{} byte {byte} mask {mask:#04x}", file.display());
        for bit in (0..8).filter(|bit| mask >> bit & 1 == 1) {
            assert!(self.disk.flip_bit(file, byte * 8 + bit));
        }
        let mut repairs = 0;
        while let Some(order) = repair::next_repair(&*self.disk, data_dir(), &identity())
            .unwrap_or_else(|error| panic!("{case}: {error}"))
        {
            assert!(self.open().is_err(), "{case}: opened unrepaired");
            self.repair_from_peer(&order)
                .unwrap_or_else(|error| panic!("{case}: {error}"));
            repairs += 1;
            assert!(repairs < 3, "{case}: no end of repairs");
        }
        let report =
            verify::verify(&*self.disk, data_dir(), &|_, _, _| false).expect("look at the log");
        let (wal, recovered) = self
            .open()
            .unwrap_or_else(|error| panic!("{case}: {error}"));
        let outcome = match (repairs, recovered.ended, wal.scrubbed()) {
            (1, TailEnd::Clean, []) => Outcome::Repaired,
            (0, TailEnd::Clean, [stray]) => {
                assert!(
                    (stray.offset..stray.offset + stray.length).contains(&byte),
                    "{case}: {stray}"
                );
                assert!(!report.is_sound(), "{case}");
                Outcome::Scrubbed
            }
            (0, TailEnd::Torn { zeroed_bytes, .. }, []) if zeroed_bytes > 0 => Outcome::Torn,
            other => panic!("{case}: {other:?}"),
        };
        drop(wal);
        self.assert_same_bytes(&case);
        outcome
    }

    fn find(&self) -> Option<RepairRequest> {
        repair::next_repair(&*self.disk, data_dir(), &identity()).expect("an order or none")
    }

    /// Repairs with what the peer has.
    fn repair_from_peer(&self, order: &RepairRequest) -> Result<(), RepairError> {
        let entries = match order.need {
            RepairInput::Records(need) => need.entries.map_or(Vec::new(), |(first, last)| {
                self.peer
                    .entries(first, last.next(), u64::MAX)
                    .expect("the peer's entries")
            }),
            RepairInput::Nothing => Vec::new(),
        };
        repair::apply(
            &*self.disk,
            data_dir(),
            &identity(),
            order,
            &entries,
            &[members(9)],
        )
    }

    fn open(&self) -> Result<(Wal<MemoryDisk>, Recovered), RecoverError> {
        Wal::open(Arc::clone(&self.disk), data_dir(), setup())
    }

    fn assert_same_bytes(&self, case: &str) {
        for (file, expected) in self.files.iter().zip(&self.contents) {
            assert!(
                self.disk.contents(file).as_ref() == Some(expected),
                "{case}: {}",
                file.display()
            );
        }
    }

    fn assert_fully_restored(&self) {
        let (wal, recovered) = self.open().expect("open the log");
        self.assert_same_bytes("after repair");
        assert_eq!(
            (recovered.ended, recovered.last.index),
            (TailEnd::Clean, LogIndex::new(LAST))
        );
        let all = |reader: &WalReader<MemoryDisk>| {
            reader
                .entries(LogIndex::new(1), LogIndex::new(LAST + 1), u64::MAX)
                .expect("read the entries")
        };
        assert_eq!(all(&wal.reader()), all(&self.peer));
    }

    /// The file and offset of the batch whose bytes match.
    fn find_batch(&self, is_match: impl Fn(&[u8]) -> bool) -> (PathBuf, u64) {
        for (file, contents) in self.files.iter().zip(&self.contents) {
            for (block, bytes) in contents.chunks(4_096).enumerate() {
                if bytes.starts_with(b"WBAT") && is_match(bytes) {
                    return (file.clone(), block as u64 * BLOCK);
                }
            }
        }
        panic!("no such batch");
    }
}

/// The same entries in other batches, as another host has them.
fn peer() -> WalReader<MemoryDisk> {
    let disk = Arc::new(MemoryDisk::new());
    let mut wal = Wal::create(disk, data_dir(), setup(), members(7)).expect("create the log");
    for index in 1..=LAST {
        write(&mut wal, entry(index).term.get(), &[index], None, index - 1);
    }
    wal.reader()
}

fn write(
    wal: &mut Wal<MemoryDisk>,
    term: u64,
    indexes: &[u64],
    conf_state: Option<&ConfState>,
    commit: u64,
) {
    let entries: Vec<LogEntry> = indexes.iter().map(|index| entry(*index)).collect();
    let hard_state = HardState {
        term: Term::new(term),
        vote: Some(HostId::new(2)),
        commit: LogIndex::new(commit),
    };
    wal.append(&Batch {
        hard_state,
        entries: &entries,
        conf_state,
        durability: Durability::Sync,
    })
    .expect("append a batch");
}

/// Entries of all kinds, with runs of zeros; the tenth needs a filler behind it.
fn entry(index: u64) -> LogEntry {
    let term = Term::new(match index {
        1..=2 => 1,
        3..=5 => 2,
        _ => 3,
    });
    let kind = [
        EntryKind::Normal,
        EntryKind::ConfChange,
        EntryKind::ConfChangeV2,
    ][usize::try_from(index % 3).expect("small")];
    let length = match index {
        3 => 2_600,
        10 => 512 - 80 - 24 + 1,
        index => usize::try_from(index * 41 % 500).expect("small"),
    };
    let byte = |at: usize| match at {
        at if index == 10 => {
            if at + 1 == length {
                0x40
            } else {
                0x55
            }
        }
        at if at / 300 % 2 == 1 => 0,
        at => u8::try_from((at as u64 * 7 + index * 13) % 251).expect("small") | 0x11,
    };
    LogEntry {
        index: LogIndex::new(index),
        term,
        kind,
        data: (0..length).map(byte).collect(),
    }
}

fn members(learner: u64) -> ConfState {
    ConfState::new([1, 2, 3].map(HostId::new), [HostId::new(learner)])
}

fn data_dir() -> &'static Path {
    Path::new(DATA)
}

fn identity() -> WalIdentity {
    WalIdentity {
        cluster: ClusterId::new([7; 16]),
        host: HostId::new(1),
        incarnation: Incarnation::new(1),
    }
}

fn setup() -> WalSetup {
    let mut nonce = 0x0bad_5eed_0bad_5eed_u64;
    WalSetup {
        identity: identity(),
        options: WalOptions {
            file_bytes: FILE_BYTES,
        },
        stamps: Box::new(move || {
            nonce = nonce.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            FileStamp {
                nonce,
                created_at: Timestamp::from_seconds(1_767_323_045),
            }
        }),
    }
}
