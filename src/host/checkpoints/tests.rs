use std::net::IpAddr;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AttackEvent, AttackKind, AttackObserved, ChapterEvent, Event, Evidence, RetentionCut,
    Rule, Sanction, Scope, Text,
};
use log_format::ids::{
    ChapterNumber, CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt,
};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::model::{Command, CommandBody, Decision, decide};

use super::*;

/// Builds projections with this many blocked addresses.
fn state_with_blocks(blocks: u32) -> ReadModels {
    let mut folded = ReadModels::default();
    for number in 1..=blocks {
        let source = IpAddr::from((0x5000_0000 + number).to_be_bytes());
        let body = CommandBody::BlockAddress {
            source,
            seconds: Some(3_600),
            note: Text::default(),
        };
        let sequence = OriginSequence::new(0);
        let origin = Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence,
        };
        let mut id = [0; 16];
        id[..4].copy_from_slice(&number.to_be_bytes());
        let at = Timestamp::from_seconds(1_000);
        let command = Command {
            id: CommandId::new(id),
            origin,
            observed_at: at,
            by: Caller::SYSTEM,
            body,
        };
        let Ok(Decision::Events(events)) = decide(&folded.model, &command, at) else {
            panic!("refused")
        };
        let envelope = command.envelope(events, &folded.model, at, &mut Salt::default);
        folded.evolve(folded.model.applied().next(), &envelope);
    }
    folded
}

fn have_same_state(one: &ReadModels, other: &ReadModels) -> bool {
    one.whole_hash() == other.whole_hash()
}

#[test]
fn a_saved_state_is_restored_and_a_shorter_one_replaces_a_longer_one() {
    let data = Scratch::new("replaced");
    let long = state_with_blocks(20_000);
    let short = state_with_blocks(3);
    for state in [&long, &short] {
        let (mut checkpoints, _) = Checkpoints::open(&data.0);
        checkpoints.save(state).expect("it is written");
        drop(checkpoints);
        let (_, restored) = Checkpoints::open(&data.0);
        assert!(have_same_state(&restored, state));
    }
}

#[test]
fn a_lock_that_is_held_for_a_moment_is_retried() {
    let data = Scratch::new("locked");
    let state = state_with_blocks(3);
    let (mut open_checkpoints, _) = Checkpoints::open(&data.0);
    open_checkpoints.save(&state).expect("it is written");
    let (closing, opening) = std::sync::mpsc::channel();
    let holder = std::thread::spawn(move || {
        closing.send(()).expect("the receiver waits");
        drop(open_checkpoints);
    });
    opening.recv().expect("it is about to be closed");
    assert!(have_same_state(&Checkpoints::open(&data.0).1, &state));
    holder.join().expect("it is closed");
}

#[test]
fn a_missing_or_damaged_directory_is_replaced_by_an_empty_one() {
    let data = Scratch::new("damaged");
    let path = data.0.join(DIRECTORY);
    let state = state_with_blocks(3);
    let save = || {
        Checkpoints::open(&data.0)
            .0
            .save(&state)
            .expect("it is written")
    };
    save();
    fs::remove_dir_all(&path).expect("it is deleted");
    assert!(have_same_state(
        &Checkpoints::open(&data.0).1,
        &ReadModels::default()
    ));
    save();
    let length = fs::metadata(path.join("db")).expect("sled's file").len();
    fs::write(
        path.join("db"),
        vec![0x5a; usize::try_from(length).expect("a small file")],
    )
    .expect("it is damaged");
    assert!(have_same_state(
        &Checkpoints::open(&data.0).1,
        &ReadModels::default()
    ));
    save();
    fs::remove_dir_all(&path).expect("it is deleted");
    fs::write(&path, b"a file").expect("a file stands there");
    let (mut checkpoints, restored) = Checkpoints::open(&data.0);
    assert!(have_same_state(&restored, &ReadModels::default()));
    checkpoints.save(&state).expect("it is written");
}

#[test]
fn a_start_that_died_while_opening_is_not_repeated() {
    let data = Scratch::new("died");
    let state = state_with_blocks(3);
    Checkpoints::open(&data.0)
        .0
        .save(&state)
        .expect("it is written");
    fs::write(data.0.join(OPENING_MARKER), b"").expect("the mark stands");
    assert!(have_same_state(
        &Checkpoints::open(&data.0).1,
        &ReadModels::default()
    ));
    assert!(!data.0.join(OPENING_MARKER).exists());
}

#[test]
fn a_new_directory_holds_nothing_of_the_old_one() {
    let data = Scratch::new("renewed");
    let (mut checkpoints, _) = Checkpoints::open(&data.0);
    checkpoints
        .save(&state_with_blocks(2_000))
        .expect("it is written");
    assert!(contains_block(&data.0, 1_500));
    // Simulate the leftover of an interrupted attempt.
    fs::create_dir(data.0.join(NEW_DIRECTORY)).expect("a directory");
    fs::write(data.0.join(NEW_DIRECTORY).join("db"), b"half").expect("a file");
    checkpoints
        .save(&state_with_blocks(3))
        .expect("it is written");
    assert!(have_same_state(
        &checkpoints.read(&[]),
        &state_with_blocks(3)
    ));
    assert!(!contains_block(&data.0, 1_500));
    assert!(!data.0.join(DISCARDED_DIRECTORY).exists() && !data.0.join(NEW_DIRECTORY).exists());
    checkpoints
        .save(&state_with_blocks(4))
        .expect("the new one is open");
    drop(checkpoints);
    assert!(have_same_state(
        &Checkpoints::open(&data.0).1,
        &state_with_blocks(4)
    ));
}

/// Folds entries of a thousand attacks each. Each attack's line contains the number of its entry.
fn fold_attacks(folded: &mut ReadModels, entries: u32) {
    for _ in 0..entries {
        let index = folded.applied().next();
        let attack = AttackObserved {
            source: IpAddr::from([192, 0, 2, 1]),
            source_port: 5_071,
            victim: IpAddr::from([10, 1, 35, 18]),
            victim_port: 5_060,
            attack: AttackKind::Register,
            rule: Rule::Decoy,
            evidence: Evidence::Proven,
            sanction: Sanction::Observe,
            user_agent: Text::new(b"sipsak"),
            known_user_agent: true,
            count: 1,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::new(format!("canary {index};").as_bytes()),
            country: None,
        };
        fold_events(
            folded,
            vec![Event::Attack(AttackEvent::Observed(attack)); 1_000],
        );
    }
}

fn fold_events(folded: &mut ReadModels, events: Vec<Event>) {
    let index = folded.applied().next();
    let at = Timestamp::from_seconds(1_000 + index.get());
    let recorded = |event| Recorded {
        observed_at: at,
        salt: Salt::default(),
        event,
    };
    let envelope = Envelope {
        command: CommandId::new([7; 16]),
        origin: Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        },
        accepted_at: at,
        events: events.into_iter().map(recorded).collect(),
    };
    folded.evolve(index, &envelope);
}

fn part_files(data: &Path) -> Vec<PathBuf> {
    let parts = data
        .join(DIRECTORY)
        .join("parts")
        .join(tree_name(ReadModels::NAME, ReadModels::VERSION));
    let mut files: Vec<PathBuf> = fs::read_dir(parts)
        .expect("parts")
        .map(|file| file.expect("a file").path())
        .collect();
    files.sort();
    files
}

#[test]
fn most_attacks_are_written_once_and_read_again() {
    let data = Scratch::new("parts");
    let (mut checkpoints, mut folded) = Checkpoints::open(&data.0);
    fold_attacks(&mut folded, 66);
    checkpoints.save(&folded).expect("it is written");
    let files = part_files(&data.0);
    let modified_at = |file: &PathBuf| {
        fs::metadata(file)
            .and_then(|file| file.modified())
            .expect("a file")
    };
    let first = files.first().expect("a part");
    let at = files.first().map(modified_at);
    fold_attacks(&mut folded, 66);
    checkpoints.save(&folded).expect("it is written");
    assert_eq!(
        (part_files(&data.0).len(), Some(modified_at(first))),
        (2, at)
    );
    assert!(have_same_state(&checkpoints.read(&folded.parts()), &folded));
    drop(checkpoints);
    assert!(have_same_state(&Checkpoints::open(&data.0).1, &folded));
    fs::write(first, b"damaged").expect("it is damaged");
    let (mut checkpoints, restored) = Checkpoints::open(&data.0);
    assert_eq!(
        restored.applied(),
        LogIndex::default(),
        "replayed from the log instead"
    );
    checkpoints.save(&folded).expect("it is written");
    drop(checkpoints);
    assert!(
        have_same_state(&Checkpoints::open(&data.0).1, &folded),
        "damaged parts are written again"
    );
}

#[test]
fn erased_attacks_are_in_no_file() {
    let data = Scratch::new("erased");
    let (mut checkpoints, mut folded) = Checkpoints::open(&data.0);
    fold_attacks(&mut folded, 70);
    checkpoints.save(&folded).expect("it is written");
    assert!(contains_text(&data.0, "canary 20;") && contains_text(&data.0, "canary 60;"));
    let cut = RetentionCut {
        chapter: ChapterNumber::new(1),
        last: LogIndex::new(20),
        by: Actor::System,
    };
    fold_events(&mut folded, vec![Event::Chapter(ChapterEvent::Erased(cut))]);
    checkpoints.save(&folded).expect("it is written");
    assert!(!contains_text(&data.0, "canary 20;") && contains_text(&data.0, "canary 60;"));
    drop(checkpoints);
    assert!(have_same_state(&Checkpoints::open(&data.0).1, &folded));
}

/// Whether any file below the directory contains this text.
fn contains_text(directory: &Path, text: &str) -> bool {
    fs::read_dir(directory)
        .expect("a directory")
        .map(|file| file.expect("a file").path())
        .any(|path| {
            if path.is_dir() {
                return contains_text(&path, text);
            }
            memchr::memmem::find(&fs::read(path).expect("a file"), text.as_bytes()).is_some()
        })
}

/// Whether the checkpoints' file names the address of this block.
fn contains_block(data: &Path, block: u32) -> bool {
    let address = (0x5000_0000 + block).to_be_bytes();
    let directory = data.join(DIRECTORY);
    let mut files = vec![directory.join("db")];
    // sled keeps each large value in a file of its own.
    for blob in fs::read_dir(directory.join("blobs")).expect("sled's folder") {
        files.push(blob.expect("an entry").path());
    }
    files.iter().any(|file| {
        let bytes = fs::read(file).expect("sled's file");
        bytes.windows(address.len()).any(|window| window == address)
    })
}

/// A temporary directory that is removed when the test ends.
struct Scratch(PathBuf);

impl Scratch {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!(
            "palisade-checkpoints-{}-{name}",
            std::process::id()
        ));
        fs::create_dir_all(&path).expect("a directory");
        Self(path)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}
