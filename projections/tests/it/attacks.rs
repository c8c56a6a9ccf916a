//! Compares queries of the attack log with a naive filter over the same events.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AttackEvent, AttackKind, AttackObserved, ChapterEvent, Country, EndpointNamed, Event,
    Evidence, RetentionCut, Rule, Sanction, Scope, Text,
};
use log_format::ids::{
    ChapterNumber, CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Position, Salt,
};
use log_format::time::Timestamp;
use projections::common::Page;
use projections::model::ReadModels;
use projections::model::projection::{Checkpoint, Projection};
use projections::protection::{
    ATTACKS_KEPT_FOR, AttackFilter, AttackOrder, AttackRow, Dimension, GroupValue, KnownNames,
    SourceRow,
};
use proptest::prelude::*;

const AGENTS: [&str; 6] = [
    "friendly-scanner",
    "Elite PBX",
    "sipsak 0.9",
    "",
    "\u{202e}x",
    "VaxSIPUserAgent/3.5",
];
const START: u64 = 1_700_000_000;

/// Pseudorandom numbers (SplitMix64).
struct Prng(u64);

impl Prng {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[usize::try_from(self.below(items.len() as u64)).unwrap()]
    }

    fn attack(&mut self) -> AttackObserved {
        let source = match self.below(10) {
            0 => IpAddr::from([
                0x2001,
                0xdb8,
                0,
                0,
                0,
                0,
                0,
                u16::try_from(self.below(50)).unwrap(),
            ]),
            _ => IpAddr::from([
                192,
                0,
                u8::try_from(self.below(4)).unwrap(),
                u8::try_from(self.below(200)).unwrap(),
            ]),
        };
        // There are more than 256 victims, and a few of them get most attacks.
        let [third, last] = match self.below(3) {
            0 => (36 * 256 + u16::try_from(self.below(1_500)).unwrap()).to_be_bytes(),
            _ => [35, u8::try_from(self.below(9)).unwrap()],
        };
        AttackObserved {
            source,
            source_port: u16::try_from(self.below(65_536)).unwrap(),
            victim: IpAddr::from([10, 1, third, last]),
            victim_port: self.pick(&[5_060, 5_061]),
            attack: self.pick(&AttackKind::ALL),
            rule: self.pick(&Rule::ALL),
            evidence: self.pick(&[Evidence::Unproven, Evidence::Proven]),
            sanction: self.pick(&[Sanction::Observe, Sanction::Block]),
            user_agent: Text::new(self.pick(&AGENTS).as_bytes()),
            known_user_agent: self.below(2) == 0,
            count: u32::try_from(self.below(20)).unwrap(),
            scope: self.pick(&[Scope::Address, Scope::AddressPort(5_071), Scope::Prefix(24)]),
            account: Text::new(format!("{}", 1_000 + self.below(300)).as_bytes()),
            line: Text::new(format!("REGISTER sip:{} SIP/2.0", self.below(1_000)).as_bytes()),
            country: self.pick(&[
                None,
                Country::read("PL"),
                Country::read("DE"),
                Country::read("US"),
            ]),
        }
    }
}

/// A folded log of attacks, and the attacks that it must contain.
struct Fixture {
    views: ReadModels,
    rows: Vec<AttackRow>,
    now: Timestamp,
    entries: Vec<(LogIndex, Envelope)>,
}

fn envelope(host: u64, at: Timestamp, events: Vec<Recorded>) -> Envelope {
    let origin = Origin {
        host: HostId::new(host),
        incarnation: Incarnation::new(1),
        sequence: OriginSequence::new(0),
    };
    Envelope {
        command: CommandId::new([1; 16]),
        origin,
        accepted_at: at,
        events,
    }
}

fn recorded(observed_at: Timestamp, event: Event) -> Recorded {
    Recorded {
        observed_at,
        salt: Salt::default(),
        event,
    }
}

/// Builds entries of one to three attacks. One entry erases the attack data of older entries.
/// Sometimes one attack is repeated for so long that whole segments have one value in a column.
fn fixture(seed: u64, entries: u64, interval: Duration, erasing_entry: Option<u64>) -> Fixture {
    let mut prng = Prng(seed);
    let mut fixture = Fixture {
        views: ReadModels::default(),
        rows: Vec::new(),
        now: Timestamp::from_seconds(START),
        entries: Vec::new(),
    };
    let mut repeated = None;
    for entry in 1..=entries {
        if entry % 300 == 1 {
            repeated = (prng.below(4) == 0).then(|| prng.attack());
        }
        fixture.now = fixture
            .now
            .after(interval + Duration::from_nanos(1 + prng.below(1_000_000)));
        let index = LogIndex::new(entry);
        let at = fixture.now;
        let observed_at = Timestamp::from_nanos(at.nanos() + 500_000 - prng.below(1_000_000));
        let mut events = Vec::new();
        if erasing_entry == Some(entry) {
            let last = LogIndex::new(entry / 3);
            let cut = RetentionCut {
                chapter: ChapterNumber::new(1),
                last,
                by: Actor::System,
            };
            events.push(recorded(at, Event::Chapter(ChapterEvent::Erased(cut))));
            fixture.rows.retain(|row| last < row.id.index);
        }
        let host = 1 + prng.below(3);
        for _ in 0..=prng.below(3) {
            let attack = repeated.clone().unwrap_or_else(|| prng.attack());
            let id = Position {
                index,
                ordinal: u16::try_from(events.len()).unwrap(),
            };
            fixture.rows.push(AttackRow::new(
                id,
                at,
                observed_at,
                HostId::new(host),
                &attack,
            ));
            events.push(recorded(
                observed_at,
                Event::Attack(AttackEvent::Observed(attack)),
            ));
        }
        let envelope = envelope(host, at, events);
        fixture.views.evolve(index, &envelope);
        fixture.entries.push((index, envelope));
    }
    let now = fixture.now;
    fixture
        .rows
        .retain(|row| now < row.at.after(ATTACKS_KEPT_FOR));
    fixture
}

/// Four of the victims have names. All but the second of them belong to a bank.
fn names() -> KnownNames {
    let mut views = ReadModels::default();
    for (index, network, customer) in [(1, "10.1.35.4/30", "Bank"), (2, "10.1.35.5/32", "")] {
        let name = Text::new(b"PBX");
        let customer = Text::new(customer.as_bytes());
        let by = Actor::System;
        let named = EndpointNamed {
            network: network.parse().unwrap(),
            name,
            customer,
            by,
        };
        let at = Timestamp::from_seconds(index);
        views.evolve(
            LogIndex::new(index),
            &envelope(1, at, vec![recorded(at, named.into())]),
        );
    }
    KnownNames {
        hosts: Vec::new(),
        endpoints: views.model.endpoints,
    }
}

/// Whether an attack's victim is one of these.
fn has_victim_among(row: &AttackRow, last: &[u8]) -> bool {
    last.iter()
        .any(|last| row.victim == IpAddr::from([10, 1, 35, *last]))
}

type Plain = fn(&AttackRow) -> bool;

fn contains_lowercase(text: &Text, part: &str) -> bool {
    text.visible().to_lowercase().contains(part)
}

/// Search terms and their meaning.
const TERMS: [(&str, Plain); 23] = [
    ("customer:bank", |row| has_victim_among(row, &[4, 6, 7])),
    ("-endpoint:pbx", |row| !has_victim_among(row, &[4, 5, 6, 7])),
    ("customer:none", |row| !has_victim_among(row, &[4, 6, 7])),
    ("", |_| true),
    ("type:OPTIONS", |row| row.attack == AttackKind::Options),
    ("-type:options", |row| row.attack != AttackKind::Options),
    ("country:PL", |row| row.country == Country::read("PL")),
    ("country:none", |row| row.country.is_none()),
    ("-country:US", |row| row.country != Country::read("US")),
    ("agent:scanner", |row| {
        contains_lowercase(&row.user_agent, "scanner")
    }),
    ("-ua:E", |row| !contains_lowercase(&row.user_agent, "e")),
    ("ua:\\u202e", |row| {
        row.user_agent.as_bytes() == "\u{202e}x".as_bytes()
    }),
    ("account:12", |row| contains_lowercase(&row.account, "12")),
    ("\"elite pbx\"", |row| {
        contains_lowercase(&row.user_agent, "elite pbx")
    }),
    ("nobody", |_| false),
    ("-nobody", |_| true),
    ("from:192.0.2.0/24", |row| {
        row.source.to_string().starts_with("192.0.2.")
    }),
    ("from:2001:db8::/64", |row| row.source.is_ipv6()),
    ("from:0.1.7", |row| row.source.to_string().contains("0.1.7")),
    ("-to:10.1.35.3", |row| row.victim.to_string() != "10.1.35.3"),
    ("host:2", |row| row.host == HostId::new(2)),
    ("rule:sweep", |row| row.rule == Rule::Sweep),
    ("19", |row| {
        [row.source, row.victim]
            .iter()
            .any(|address| address.to_string().contains("19"))
            || contains_lowercase(&row.user_agent, "19")
            || contains_lowercase(&row.account, "19")
    }),
];

fn counts_by_key<K: Ord>(rows: &[&AttackRow], key: impl Fn(&AttackRow) -> K) -> Vec<(K, usize)> {
    let mut counts = BTreeMap::new();
    for row in rows.iter() {
        *counts.entry(key(row)).or_insert(0) += 1;
    }
    let mut counts: Vec<(K, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    counts
}

fn sources(rows: &[&AttackRow]) -> Vec<SourceRow> {
    let source_row = |source: IpAddr, attacks: usize| {
        let rows: Vec<_> = rows.iter().filter(|row| row.source == source).collect();
        let first = rows[0].at;
        let last = rows[rows.len() - 1];
        let kinds = rows.iter().map(|row| row.attack).collect();
        SourceRow {
            source,
            country: last.country,
            attacks,
            first,
            last: last.at,
            kinds,
        }
    };
    counts_by_key(rows, |row| row.source)
        .into_iter()
        .map(|(source, attacks)| source_row(source, attacks))
        .collect()
}

fn check_queries(fixture: &Fixture, filter: &AttackFilter, expected: &[&AttackRow], page: Page) {
    let log = &fixture.views.attacks;
    assert_eq!(log.count(filter), expected.len());
    let oldest: Vec<AttackRow> = expected.iter().copied().cloned().collect();
    let newest: Vec<AttackRow> = oldest.iter().rev().cloned().collect();
    for (order, rows) in [
        (AttackOrder::Oldest, &oldest),
        (AttackOrder::Newest, &newest),
    ] {
        let part: Vec<AttackRow> = rows
            .iter()
            .skip(page.skip)
            .take(page.take)
            .cloned()
            .collect();
        assert_eq!(log.find(filter, order, page), part);
        assert!(
            log.clone()
                .into_rows(filter.clone(), order)
                .eq(rows.iter().cloned()),
            "all rows, {order:?}"
        );
    }
    let count_by = |dimension| log.count_by(filter, dimension, usize::MAX);
    let shared = |counts: Vec<(GroupValue, usize)>| counts;
    assert_eq!(
        count_by(Dimension::Country),
        shared(counts_by_key(expected, |row| GroupValue::Country(
            row.country
        )))
    );
    assert_eq!(
        count_by(Dimension::Endpoint),
        shared(counts_by_key(expected, |row| GroupValue::Endpoint(
            row.victim
        )))
    );
    assert_eq!(
        count_by(Dimension::Kind),
        shared(counts_by_key(expected, |row| GroupValue::Kind(row.attack)))
    );
    assert_eq!(
        count_by(Dimension::Host),
        shared(counts_by_key(expected, |row| GroupValue::Host(row.host)))
    );
    assert_eq!(
        count_by(Dimension::Rule),
        shared(counts_by_key(expected, |row| GroupValue::Rule(row.rule)))
    );
    assert_eq!(
        count_by(Dimension::UserAgent),
        shared(counts_by_key(expected, |row| GroupValue::UserAgent(
            row.user_agent.clone()
        )))
    );
    let found = log.by_source(filter, page);
    let all_sources = sources(expected);
    assert_eq!(found.total, all_sources.len());
    assert_eq!(
        found.items,
        all_sources
            .into_iter()
            .skip(page.skip)
            .take(page.take)
            .collect::<Vec<_>>()
    );
    let hour = Duration::from_secs(3_600);
    let rate = log.count_per_bucket(filter, hour);
    let mut hours = counts_by_key(expected, |row| row.at.nanos() / 3_600_000_000_000);
    hours.sort_unstable();
    let non_empty_buckets: Vec<(u64, usize)> = rate
        .iter()
        .filter(|bucket| bucket.attacks > 0)
        .map(|bucket| (bucket.since.nanos() / 3_600_000_000_000, bucket.attacks))
        .collect();
    if rate
        .windows(2)
        .all(|pair| pair[1].since == pair[0].since.after(hour))
    {
        assert_eq!(non_empty_buckets, hours);
    }
    assert_eq!(
        rate.iter().map(|bucket| bucket.attacks).sum::<usize>(),
        expected.len()
    );
}

fn restored_from_checkpoint(views: &ReadModels) -> ReadModels {
    let bytes = Checkpoint::of(views).unwrap().to_bytes().unwrap();
    let parts = views.parts();
    let mut find = |name| parts.iter().find(|part| part.name() == name).cloned();
    Checkpoint::from_bytes(&bytes)
        .unwrap()
        .open(&mut find)
        .unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_query_agrees_with_a_naive_search(
        seed in any::<u64>(),
        entries in 0..4_000_u64,
        minutes in 0..60_u64,
        erased in prop::option::of(1..4_000_u64),
        terms in prop::collection::vec(prop::sample::select(&TERMS[..]), 0..3),
        range in prop::option::of((0..4_000_u64, 0..4_000_u64)),
        as_of in prop::option::of(0..4_000_u64),
        skip in 0..200_usize,
    ) {
        let fixture = fixture(seed, entries, Duration::from_secs(60 * minutes), erased);
        let text = terms.iter().map(|(text, _)| *text).collect::<Vec<_>>().join(" ");
        let mut filter = AttackFilter::kept_at(fixture.now).matching(&text, &names()).unwrap();
        let mut expected: Vec<&AttackRow> =
            fixture.rows.iter().filter(|row| terms.iter().all(|(_, fits)| fits(row))).collect();
        let time = |entry: u64| fixture.entries.get(usize::try_from(entry).unwrap()).map(|(_, entry)| entry.accepted_at);
        if let Some((since, until)) = range.map(|(since, until)| (time(since), time(until))) {
            filter = filter.within(since, until);
            expected.retain(|row| since.is_none_or(|since| since <= row.at) && until.is_none_or(|until| row.at < until));
        }
        if let Some(last) = as_of.map(LogIndex::new) {
            filter = filter.as_of(last);
            expected.retain(|row| row.id.index <= last);
        }
        check_queries(&fixture, &filter, &expected, Page { skip, take: 15 });
        for row in fixture.rows.iter().step_by(97) {
            prop_assert_eq!(fixture.views.attacks.get(row.id, fixture.now), Some(row.clone()));
        }
    }

    #[test]
    fn a_restored_attack_log_folds_on_to_the_same_state(
        seed in any::<u64>(),
        minutes in 0..60_u64,
        erased in prop::option::of(1..5_000_u64),
        cut in 0..5_000_usize,
    ) {
        let fixture = fixture(seed, 5_000, Duration::from_secs(60 * minutes), erased);
        let (before, after) = fixture.entries.split_at(cut);
        let mut views = ReadModels::default();
        for (index, envelope) in before.iter() {
            views.evolve(*index, envelope);
        }
        let mut views = restored_from_checkpoint(&views);
        for (index, envelope) in after.iter() {
            views.evolve(*index, envelope);
        }
        prop_assert_eq!(views.state_hash(), fixture.views.state_hash());
        let all = |views: &ReadModels| views.attacks.clone().into_rows(AttackFilter::default(), AttackOrder::Oldest);
        prop_assert_eq!((views.attacks.len(), views.attacks.bytes()), (fixture.rows.len(), fixture.views.attacks.bytes()));
        prop_assert!(all(&views).eq(fixture.rows.iter().cloned()));
    }
}
