use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::time::Instant;

use log_format::disk::{Fault, MemoryDisk, Operation};
use log_format::ids::{ClusterId, Incarnation, LogIndex, Term};
use log_format::time::Timestamp;
use log_format::wal::LogPosition;
use log_format::wal::{
    AppendError, ConfState, Durability, EntryKind, FileStamp, LogEntry, WalIdentity, WalOptions,
    WalSetup,
};

use super::*;
use crate::core::PersistRequest;

const DATA: &str = "/data";
/// The number of syncs that opening a log causes.
const SYNCS_TO_OPEN: u64 = 1;
/// Much longer than any test takes.
const DEADLINE: Duration = Duration::from_secs(30);

#[test]
fn queued_requests_share_one_sync() {
    let run = Run::new();
    let before = run.disk.syncs();
    let requests = (1..=100).map(|index| request(index, &[(index, 1)]));
    let outcome = run.run_all(requests).unwrap();
    assert_eq!(outcome.persisted, 100);
    assert_eq!(outcome.sent, (1..=100).collect::<Vec<_>>());
    assert_eq!(run.disk.syncs() - before, SYNCS_TO_OPEN + 1);
    assert_eq!(run.crash_and_recover().last.index, LogIndex::new(100));
}

#[test]
fn entries_of_a_newer_leader_replace_queued_ones() {
    let run = Run::new();
    let requests = [
        request(1, &[(1, 1), (2, 1), (3, 1)]),
        request(2, &[(2, 2), (3, 2)]),
        request(3, &[(3, 3)]),
    ];
    run.run_all(requests).unwrap();
    let (wal, recovered) = run.open();
    assert_eq!(recovered.last.index, LogIndex::new(3));
    let terms = [1, 2, 3].map(|index| wal.reader().term(LogIndex::new(index)).unwrap());
    assert_eq!(terms, [1, 2, 3].map(Term::new));
}

#[test]
fn large_requests_become_several_batches() {
    let run = Run::new();
    let mut large = request(1, &[]);
    large.entries = (1..=40).map(|index| entry(index, 1, 500_000)).collect();
    run.run_all([large]).unwrap();
    assert_eq!(run.crash_and_recover().last.index, LogIndex::new(40));
}

#[test]
fn a_snapshot_resets_the_log_after_all_earlier_requests() {
    let run = Run::new();
    let at = LogPosition {
        term: Term::new(2),
        index: LogIndex::new(9),
    };
    let members = ConfState::new([1, 2, 3].map(HostId::new), [HostId::new(4)]);
    let at_commit = |commit| {
        Some(HardState {
            term: Term::new(3),
            vote: None,
            commit: LogIndex::new(commit),
        })
    };
    let reset = PersistRequest {
        reset: Some((at, members.clone())),
        hard_state: at_commit(9),
        ..request(2, &[])
    };
    let after_reset = PersistRequest {
        hard_state: at_commit(10),
        ..request(3, &[(10, 3)])
    };
    let outcome = run
        .run_all([request(1, &[(1, 1), (2, 1)]), reset, after_reset])
        .unwrap();
    assert_eq!((outcome.persisted, outcome.sent), (3, vec![1, 2, 3]));
    let (wal, recovered) = run.open();
    assert_eq!((recovered.base, recovered.conf_state), (at, members));
    assert_eq!(recovered.last.index, LogIndex::new(10));
    assert_eq!(wal.durable_hard_state().commit, LogIndex::new(10));
}

#[test]
fn a_failed_sync_releases_no_message() {
    let run = Run::new();
    run.inject_fault(Operation::SyncData);
    let (outcome, result) = run.run([request(1, &[(1, 1)])]);
    assert!(matches!(
        result,
        Err(WriterError::Append {
            source: AppendError::Disk { .. },
            ..
        })
    ));
    assert_eq!(outcome.persisted, 0);
    assert_eq!(outcome.sent, []);
}

#[test]
fn a_failed_write_releases_no_message() {
    let run = Run::new();
    let mut writing = run.writing();
    run.inject_fault(Operation::Write);
    let mut gathered = Gathered::default();
    gathered.add(request(1, &[(1, 1)]));
    assert!(writing.write(gathered).is_err());
    assert_eq!(writing.durable.number.load(Ordering::Acquire), 0);
}

#[test]
fn a_busy_writer_never_syncs_for_a_commit_index_alone() {
    let run = Run::new();
    run.run_all([request(1, &[(1, 1)])]).unwrap();
    let before = run.disk.syncs();
    let mut writing = run.writing();
    writing.write(commit_only_request(2, 1)).unwrap();
    assert_eq!(run.disk.syncs() - before, SYNCS_TO_OPEN);
    assert_eq!(writing.durable.number.load(Ordering::Acquire), 2);
    assert_eq!(writing.durable.commit.load(Ordering::Acquire), 0);
    writing.write_commit().unwrap();
    assert_eq!(writing.durable.commit.load(Ordering::Acquire), 1);
}

#[test]
fn an_idle_writer_writes_the_commit_index() {
    let disk = Arc::new(MemoryDisk::new());
    let wal = create(&disk);
    let writer = Writer::start(wal, |_, _| {}, || {}).unwrap();
    writer.submit(request(1, &[(1, 1)]));
    let mut later = request(2, &[]);
    later.hard_state = Some(hard_state(1));
    later.durability = Durability::Later;
    writer.submit(later);
    let began = Instant::now();
    while writer.durable_commit().get() != LogIndex::new(1) {
        assert!(began.elapsed() < DEADLINE);
        std::thread::yield_now();
    }
    assert_eq!(writer.persisted(), 2);
}

#[test]
fn shutting_down_writes_queued_requests() {
    let disk = Arc::new(MemoryDisk::new());
    let writer = Writer::start(create(&disk), |_, _| {}, || {}).unwrap();
    writer.submit(request(1, &[(1, 1)]));
    let mut later = request(2, &[]);
    later.hard_state = Some(hard_state(1));
    later.durability = Durability::Later;
    writer.submit(later);
    writer.shutdown();
    disk.crash(1);
    let (_, recovered) = Wal::open(disk, Path::new(DATA), setup()).unwrap();
    assert_eq!(recovered.last.index, LogIndex::new(1));
    assert_eq!(recovered.hard_state.commit, LogIndex::new(1));
}

#[test]
fn the_number_rises_before_the_messages_leave() {
    let disk = Arc::new(MemoryDisk::new());
    let (requests, waiting) = sync_channel(MAX_REQUESTS);
    let durable = Arc::new(Durable::default());
    let durable_view = Arc::clone(&durable);
    let output = move |_, _| assert_eq!(durable_view.number.load(Ordering::Acquire), 7);
    let writing = Writing::new(
        create(&disk),
        waiting,
        Spares::none(),
        durable,
        output,
        || {},
    );
    requests.send(request(7, &[(1, 1)])).unwrap();
    drop(requests);
    writing.run().unwrap();
}

/// What a writer did, as seen from outside.
#[derive(Debug)]
struct Outcome {
    persisted: u64,
    /// The `index` of each sent message.
    sent: Vec<u64>,
}

struct Run {
    disk: Arc<MemoryDisk>,
}

type BoxedWriting = Writing<MemoryDisk, Box<dyn FnMut(HostId, Box<Message>)>, fn()>;

impl Run {
    fn new() -> Self {
        let disk = Arc::new(MemoryDisk::new());
        drop(create(&disk));
        Self { disk }
    }

    fn inject_fault(&self, operation: Operation) {
        // The first operation of each kind opens the log.
        let after = u32::from(operation == Operation::SyncData);
        self.disk.inject(Fault {
            operation,
            after,
            kind: io::ErrorKind::Other,
        });
    }

    fn run_all(
        &self,
        requests: impl IntoIterator<Item = PersistRequest>,
    ) -> Result<Outcome, WriterError> {
        let (outcome, result) = self.run(requests);
        result.map(|()| outcome)
    }

    /// Runs a writer with requests that are all queued when it starts.
    fn run(
        &self,
        requests: impl IntoIterator<Item = PersistRequest>,
    ) -> (Outcome, Result<(), WriterError>) {
        let (queue_sender, queue) = sync_channel(MAX_REQUESTS);
        let (sent, messages) = channel();
        let mut writing = self.writing_to(sent);
        writing.requests = queue;
        let durable = Arc::clone(&writing.durable);
        for request in requests {
            queue_sender.send(request).unwrap();
        }
        drop(queue_sender);
        let result = writing.run();
        let outcome = Outcome {
            persisted: durable.number.load(Ordering::Acquire),
            sent: messages.into_iter().collect(),
        };
        (outcome, result)
    }

    fn writing(&self) -> BoxedWriting {
        self.writing_to(channel().0)
    }

    fn writing_to(&self, sent: Sender<u64>) -> BoxedWriting {
        let (wal, _) = self.open();
        let output = move |_, message: Box<Message>| sent.send(message.index).unwrap();
        let durable = Arc::new(Durable::default());
        Writing::new(
            wal,
            sync_channel(1).1,
            Spares::none(),
            durable,
            Box::new(output),
            || {},
        )
    }

    fn crash_and_recover(&self) -> log_format::wal::Recovered {
        self.disk.crash(5);
        self.open().1
    }

    fn open(&self) -> (Wal<MemoryDisk>, log_format::wal::Recovered) {
        Wal::open(Arc::clone(&self.disk), Path::new(DATA), setup()).unwrap()
    }
}

fn create(disk: &Arc<MemoryDisk>) -> Wal<MemoryDisk> {
    let members = ConfState::new([HostId::new(1)], []);
    Wal::create(Arc::clone(disk), Path::new(DATA), setup(), members).unwrap()
}

fn setup() -> WalSetup {
    WalSetup {
        identity: WalIdentity {
            cluster: ClusterId::new([7; 16]),
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
        },
        options: WalOptions {
            file_bytes: 12 << 20,
        },
        stamps: Box::new(|| FileStamp {
            nonce: 77,
            created_at: Timestamp::from_seconds(1),
        }),
    }
}

/// A request with one message that contains the request's number.
fn request(number: u64, entries: &[(u64, u64)]) -> PersistRequest {
    let term = entries.iter().map(|(_, term)| *term).max();
    PersistRequest {
        number,
        reset: None,
        entries: entries
            .iter()
            .map(|(index, term)| entry(*index, *term, 10))
            .collect(),
        hard_state: term.map(|term| HardState {
            term: Term::new(term),
            ..HardState::default()
        }),
        conf_state: None,
        durability: Durability::Sync,
        then: vec![(
            HostId::new(2),
            Box::new(Message {
                index: number,
                ..Message::default()
            }),
        )],
    }
}

fn commit_only_request(number: u64, commit: u64) -> Gathered {
    let mut gathered = Gathered::default();
    let hard_state = Some(hard_state(commit));
    gathered.add(PersistRequest {
        hard_state,
        durability: Durability::Later,
        then: Vec::new(),
        ..request(number, &[])
    });
    gathered
}

fn hard_state(commit: u64) -> HardState {
    HardState {
        term: Term::new(1),
        vote: None,
        commit: LogIndex::new(commit),
    }
}

fn entry(index: u64, term: u64, bytes: usize) -> LogEntry {
    LogEntry {
        index: LogIndex::new(index),
        term: Term::new(term),
        kind: EntryKind::Normal,
        data: vec![1; bytes],
    }
}
