//! What becomes of old chapters.

use super::*;

const CHAPTER: ChapterNumber = ChapterNumber::new(1);

#[test]
fn a_leader_has_old_attacks_counted_elsewhere_and_asks_once() {
    let mut host = host_with_an_old_chapter();
    let mut now = Duration::ZERO;
    let mut asked = 0;
    // Runs until long after the host has become leader.
    for _ in 0..50 {
        now += TICK;
        asked += run_iteration(&mut host, Input::Tick, now)
            .iter()
            .filter(|output| is_count(output))
            .count();
    }
    assert_eq!(asked, 1);
    assert_eq!(rolled_up(&host), Some(false));
    // A chapter that could not be read is requested again later.
    run_iteration(
        &mut host,
        Input::Counted {
            chapter: CHAPTER,
            counts: None,
        },
        now,
    );
    let mut again = |seconds: u64| {
        let end = now + Duration::from_secs(seconds);
        let mut asked = 0;
        while now < end {
            now += TICK;
            asked += run_iteration(&mut host, Input::Tick, now)
                .iter()
                .filter(|output| is_count(output))
                .count();
        }
        asked
    };
    assert_eq!((again(5), again(10)), (0, 1));
    run_iteration(
        &mut host,
        Input::Counted {
            chapter: CHAPTER,
            counts: Some(Vec::new()),
        },
        now,
    );
    run_iteration(&mut host, Input::Tick, now + TICK);
    let erased = host.node.model().chapters().erased_upto();
    assert!(rolled_up(&host) == Some(true) || erased.is_some());
}

#[test]
fn a_snapshots_entries_are_folded_one_piece_per_iteration() {
    const ENTRIES: u64 = 3 * (apply::READ_BYTES as u64) / DATA;
    const DATA: u64 = 1 << 16;
    let host = Host::new(ONE, &[ONE], |wal| {
        let note = Text::new(&[b'x'; 32]);
        let enrolled = (0..DATA / 64).map(|_| note.clone());
        let changed = log_format::event::SettingsChanged {
            by: Actor::System,
            changes: vec![log_format::event::SettingChange::BlockedUserAgents(
                enrolled.collect(),
            )],
        };
        let event = Event::Settings(log_format::event::SettingsEvent::Changed(changed));
        for index in 1..=ENTRIES {
            let entry = LogEntry {
                index: LogIndex::new(index),
                term: Term::new(1),
                kind: EntryKind::Normal,
                data: envelope(1, event.clone()),
            };
            let hard_state = HardState {
                term: Term::new(1),
                vote: Some(ONE),
                commit: entry.index,
            };
            append(wal, hard_state, &[entry]);
        }
    });
    let mut node = host.node;
    let at_end = LogPosition {
        index: LogIndex::new(ENTRIES),
        term: Term::new(1),
    };
    node.continue_after_snapshot(at_end);
    let mut iterations = 0;
    while node.applied() < at_end.index {
        let before = node.applied();
        assert!(node.is_folding());
        let mut outputs = Vec::new();
        node.handle_all([Input::Plan], at(Duration::ZERO), &mut outputs);
        assert!(before < node.applied(), "every turn folds");
        let reports_members = outputs
            .iter()
            .any(|output| matches!(output, Output::Members(_)));
        assert_eq!(
            reports_members,
            node.applied() == at_end.index,
            "who once were members is told to nobody"
        );
        iterations += 1;
    }
    assert!(1 < iterations && iterations < 10, "{iterations} turns");
    assert!(!node.is_folding());
}

fn is_count(output: &Output) -> bool {
    let first = LogIndex::new(1);
    matches!(output, Output::Count(order) if *order == CountOrder { chapter: CHAPTER, first, last: first })
}

fn rolled_up(host: &Host) -> Option<bool> {
    host.node
        .model()
        .chapters()
        .get(CHAPTER)
        .map(|held| held.is_rolled_up)
}

/// Handles an input and the writer's answers to it, and returns the outputs that remain.
fn run_iteration(host: &mut Host, input: Input, now: Duration) -> Vec<Output> {
    let mut inputs = std::collections::VecDeque::from([input]);
    let mut remaining = Vec::new();
    while let Some(input) = inputs.pop_front() {
        let mut outputs = Vec::new();
        host.node.handle_all([input], at(now), &mut outputs);
        for output in outputs {
            let Output::Persist(request) = output else {
                remaining.push(output);
                continue;
            };
            host.hard_state = request.hard_state.unwrap_or(host.hard_state);
            append(&mut host.wal, host.hard_state, &request.entries);
            inputs.push_back(Input::Persisted {
                number: request.number,
            });
        }
    }
    remaining
}

/// A single host whose log has sealed a chapter in 1970.
fn host_with_an_old_chapter() -> Host {
    let seal = seal_of_one_entry();
    let logged_hash = seal.hash();
    let mut host = host_with_a_chapter(seal, logged_hash);
    host.node.start(&mut Vec::new());
    host
}
