use log_format::event::{AttackKind, NoteObserved, RetentionCut, Text};
use log_format::ids::ChapterNumber;

use super::*;
use crate::common::hash_of_encoding;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

#[test]
fn accounts_end_after_25_hours_and_a_partner_after_30_days() {
    let known_sources = fold(&[
        (1, phones(1, 1, 3)),
        (2, partner(1, 1)),
        (3, partner(1, 2)),
        (4, phones(0, 2, 1)),
    ]);
    assert_eq!(
        rows(&known_sources, 5),
        [(0, 2, 1, false), (1, 1, 3, true), (1, 2, 0, true)]
    );
    assert_eq!(
        rows(&known_sources, 25 * HOUR + 1),
        [(0, 2, 1, false), (1, 1, 0, true), (1, 2, 0, true)]
    );
    assert_eq!(rows(&known_sources, 30 * DAY + 2), [(1, 2, 0, true)]);
    assert_eq!(known_sources.of(source(1), at(5)).count(), 2);
}

#[test]
fn a_report_replaces_the_last_one_and_an_empty_one_ends_the_pair() {
    let mut log = vec![(1, phones(1, 1, 3)), (12 * HOUR, phones(1, 1, 2))];
    assert_eq!(rows(&fold(&log), 36 * HOUR), [(1, 1, 2, false)]);
    log.push((13 * HOUR, phones(1, 1, 0)));
    assert_eq!(rows(&fold(&log), 14 * HOUR), []);
}

#[test]
fn a_removed_address_is_no_partner_for_30_days_but_its_phones_count_again() {
    let mut log = vec![
        (1, phones(1, 1, 3)),
        (2, partner(1, 2)),
        (3, partner(2, 2)),
        (4, removed(1).into()),
    ];
    log.push((5, partner(1, 2)));
    let known_sources = fold(&log);
    assert_eq!(rows(&known_sources, 6), [(2, 2, 0, true)]);
    assert_eq!(
        known_sources.revision(),
        LogIndex::new(4),
        "the ignored note changes nothing"
    );
    assert_eq!(
        known_sources
            .removals(at(6))
            .map(|removal| removal.until)
            .collect::<Vec<_>>(),
        [at(30 * DAY + 4)]
    );
    log.push((6, phones(1, 1, 1)));
    assert_eq!(rows(&fold(&log), 7), [(1, 1, 1, false), (2, 2, 0, true)]);
    log.push((30 * DAY + 4, partner(1, 2)));
    assert_eq!(rows(&fold(&log), 30 * DAY + 5), [(1, 2, 0, true)]);
    assert_eq!(fold(&log).removals(at(30 * DAY + 5)).count(), 0);
}

#[test]
fn only_an_address_with_known_source_can_be_removed() {
    let known_sources = fold(&[(1, phones(1, 1, 3))]);
    assert_eq!(
        remove(&known_sources, removed(1), at(2)),
        Ok(vec![removed(1).into()])
    );
    for (number, now) in [(2, 2), (1, 2 * DAY)] {
        let refused = Rejection::NotAKnownSource {
            address: source(number),
        };
        assert_eq!(
            remove(&known_sources, removed(number), at(now)),
            Err(refused)
        );
    }
}

#[test]
fn a_report_is_cut_to_its_bounds() {
    let mapped = KnownSource {
        source: "::ffff:10.0.0.1".parse().unwrap(),
        ..pair(1, 1, 200)
    };
    let recorded = seen_event(KnownSourcesSeen {
        pairs: vec![mapped; KnownSourcesSeen::MAX_PAIRS + 1],
    });
    assert_eq!(
        recorded,
        KnownSourcesSeen {
            pairs: vec![pair(1, 1, 8); KnownSourcesSeen::MAX_PAIRS]
        }
        .into()
    );
}

#[test]
fn the_oldest_make_room_and_erasure_leaves_the_state_of_a_log_without_them() {
    let many = (0..MAX_KNOWN_SOURCE_PAIRS as u32)
        .map(|number| pair(number, 1, 1))
        .collect();
    let mut log = vec![
        (1, KnownSourcesSeen { pairs: many }.into()),
        (2, phones(0, 1, 2)),
        (3, phones(0, 2, 1)),
    ];
    log.extend((0..=MAX_PARTNERS as u32).map(|number| (4 + u64::from(number), partner(number, 3))));
    let full = fold(&log);
    let now = 2 * HOUR;
    assert_eq!(
        full.pairs(at(now)).count(),
        MAX_KNOWN_SOURCE_PAIRS + MAX_PARTNERS
    );
    assert_eq!(
        rows(&full, now)[..3],
        [(0, 1, 2, false), (0, 2, 1, false), (1, 3, 0, true)]
    );
    let cut = RetentionCut {
        chapter: ChapterNumber::new(1),
        last: LogIndex::new(2),
        by: Actor::System,
    };
    log.push((now, cut.into()));
    let hash = |known_sources: KnownSources| hash_of_encoding(&known_sources);
    assert_eq!(hash(fold(&log)), hash(fold(&log[2..])));
}

/// Folds events; each one's second is also its log index.
fn fold(log: &[(u64, Event)]) -> KnownSources {
    let mut known_sources = KnownSources::default();
    for (second, event) in log {
        known_sources.evolve(event, LogIndex::new(*second), at(*second));
    }
    known_sources
}

/// Source, system, accounts and partnership of each pair.
fn rows(known_sources: &KnownSources, now: u64) -> Vec<(u8, u8, u8, bool)> {
    let last_octet = |address| {
        if let IpAddr::V4(address) = address {
            address.octets()[3]
        } else {
            0
        }
    };
    let row = |pair: KnownSourceState| {
        (
            last_octet(pair.source),
            last_octet(pair.system),
            pair.accounts,
            pair.is_partner,
        )
    };
    known_sources.pairs(at(now)).map(row).collect()
}

fn at(second: u64) -> Timestamp {
    Timestamp::from_seconds(second)
}

fn source(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0x0a00_0000 + number).into()
}

fn pair(number: u32, system: u8, accounts: u8) -> KnownSource {
    let system = [192, 0, 2, system].into();
    KnownSource {
        source: source(number),
        system,
        accounts,
        shared_port: None,
        is_trunk: false,
    }
}

fn phones(number: u32, system: u8, accounts: u8) -> Event {
    KnownSourcesSeen {
        pairs: vec![pair(number, system, accounts)],
    }
    .into()
}

fn partner(number: u32, system: u8) -> Event {
    Event::from(NoteObserved {
        kind: NoteKind::BusinessPartner,
        source: source(number),
        source_port: 5060,
        victim: [192, 0, 2, system].into(),
        victim_port: 5060,
        attack: AttackKind::Options,
        rule: None,
        account: Text::default(),
        user_agent: Text::default(),
        count: 1,
        line: Text::default(),
    })
}

fn removed(number: u32) -> KnownSourceRemoved {
    KnownSourceRemoved {
        source: source(number),
        by: Actor::System,
    }
}
