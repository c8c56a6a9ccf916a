use super::*;

/// A distinct attack for each number.
pub(super) fn row(number: u64) -> AttackRow {
    let at = Timestamp::from_seconds(1_000 + number);
    let last = u8::try_from(number % 256).unwrap();
    AttackRow {
        id: Position {
            index: LogIndex::new(number),
            ordinal: 0,
        },
        at,
        observed_at: at,
        host: HostId::new(1),
        source: IpAddr::from([192, 0, 2, last]),
        source_port: 5_071,
        victim: IpAddr::from([10, 1, 35, 18]),
        victim_port: 5_060,
        attack: if number.is_multiple_of(2) {
            AttackKind::Register
        } else {
            AttackKind::Options
        },
        rule: Rule::BlockedUserAgent,
        evidence: Evidence::Proven,
        sanction: Sanction::Block,
        user_agent: Text::new(format!("Elite PBX {number}").as_bytes()),
        known_user_agent: true,
        count: 1,
        scope: Scope::Address,
        account: Text::new(format!("{}@pbx", 1_000 + number).as_bytes()),
        line: Text::default(),
        country: Country::read("PL"),
    }
}

#[test]
fn texts_count_as_long_as_they_are_shown() {
    let hostile = AttackRow {
        user_agent: Text::new(&[1; 100]),
        account: Text::default(),
        ..row(1)
    };
    let plain = AttackRow {
        user_agent: Text::new(&[b'a'; 100]),
        ..hostile.clone()
    };
    assert_eq!(
        (hostile.text_bytes(), plain.text_bytes()),
        (700, 100),
        "\\u0001 has six letters"
    );
    let mut log = AttackLog::with_limit(Limit {
        rows: usize::MAX,
        text_bytes: 7_000,
    });
    (0..2 * TAIL_ROWS).for_each(|_| log.push(hostile.clone()));
    assert_eq!((log.len(), log.text_bytes), (10, 7_000));
}

#[test]
fn the_oldest_attacks_make_room_and_are_counted() {
    let mut log = AttackLog::with_limit(Limit {
        rows: 3,
        text_bytes: u64::MAX,
    });
    (1..=5).for_each(|number| log.push(row(number)));
    let filter = AttackFilter::kept_at(row(5).at);
    let kept = log.find(&filter, AttackOrder::Newest, crate::common::Page::ALL);
    let kept: Vec<u64> = kept.iter().map(|row| row.id.index.get()).collect();
    assert_eq!((kept, log.dropped()), (vec![5, 4, 3], 2));
}

#[test]
fn the_attacks_up_to_an_entry_equal_the_log_of_that_time() {
    let mut log = AttackLog::default();
    let mut earlier = Vec::new();
    for number in 1..=5_000 {
        log.push(row(number));
        if [1, 256, 300, 4_096, 4_500, 4_999].contains(&number) {
            earlier.push((row(number).id.index, log.clone()));
        }
    }
    for (last, earlier_log) in earlier {
        let truncated = log.copy_until(last);
        assert_eq!(
            (
                truncated.len(),
                truncated.text_bytes,
                truncated.fingerprint()
            ),
            (
                earlier_log.len(),
                earlier_log.text_bytes,
                earlier_log.fingerprint()
            ),
            "{last}"
        );
    }
    let mut closed = AttackLog::disabled();
    closed.push(row(1));
    assert!(closed.is_empty() && log.copy_until(LogIndex::default()).is_empty());
}
