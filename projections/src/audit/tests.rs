use std::cell::Cell;
use std::convert::Infallible;

use log_format::entry::{ConfState, LogPosition};
use log_format::envelope::{Envelope, Recorded};
use log_format::event::*;
use log_format::ids::{
    ChapterNumber, ClusterId, CommandId, LogIndex, Origin, Salt, SecretId, UserId,
};
use log_format::seal::{PartSummary, Seal};
use log_format::time::Timestamp;

use super::*;
use crate::access::{Accounts, User};
use crate::cluster::HostsView;
use crate::protection::SortOrder;

/// The number of entries in a full chapter.
const ENTRIES_PER_CHAPTER: u64 = 16_384;

#[test]
fn a_fence_has_its_network_as_target_except_in_earlier_exports() {
    let fenced = NetworkFenceSet {
        name: "lan".into(),
        fence: NetworkFence::Gateway,
    };
    let record = last_record(vec![vec![fenced.clone().into()]]);
    let network = Target {
        kind: "network",
        name: "lan".into(),
    };
    assert_eq!(record.targets, [network]);
    let fence = Change::set_to("fence", "gateway".into());
    assert_eq!(record.changes, std::slice::from_ref(&fence));

    let entry = envelope(1, vec![fenced.into()]);
    let earlier = Record::of_earlier_versions(LogIndex::new(1), &entry, &SettingHistory::default());
    let expected = Record {
        targets: Vec::new(),
        changes: vec![Change::set_to("name", "lan".into()), fence],
        ..record
    };
    assert_eq!(earlier, [expected.clone(), expected]);
}

#[test]
fn the_undo_of_a_removal_belongs_to_its_customer_except_in_earlier_exports() {
    let undeleted = CustomerUndeleted {
        customer: "acme".into(),
        removed_at: Timestamp::default(),
        is_complete: true,
    };
    let record = last_record(vec![vec![undeleted.clone().into()]]);
    assert_eq!(record.customers, ["acme"]);

    let entry = envelope(1, vec![undeleted.into()]);
    let earlier = Record::of_earlier_versions(LogIndex::new(1), &entry, &SettingHistory::default());
    assert_eq!(earlier[0].customers, ["system"]);
}

#[test]
fn an_unblock_by_token_names_the_token_and_its_owner() {
    let token = ApiTokenId::parse("Ab12Cd34").unwrap();
    let credential = Credential {
        kind: CredentialKind::ApiToken,
        id: token.credential(),
        address: [10, 0, 0, 7].into(),
    };
    let caller = CallerIdentified {
        user: Some(person()),
        token_name: Some("night\nshift".into()),
        request: None,
    };
    let request_events = vec![
        ChangeRequested {
            by: ada(),
            credential,
        }
        .into(),
        caller.into(),
    ];
    let record = last_record(vec![[vec![unblocked(1)], request_events.clone()].concat()]);
    let expected = Who {
        kind: WhoKind::Token,
        user_id: Some(person().id.to_string()),
        name: "Ada Lovelace".into(),
        email: Some("ada@example.net".into()),
        token_id: Some("Ab12Cd34".into()),
        token_name: Some("night\\u000ashift".into()),
    };
    assert_eq!((record.action, record.actor), ("address.unblock", expected));
    assert_eq!(
        (record.source.unwrap(), record.customers),
        ("10.0.0.7".into(), vec!["system".into()])
    );
    assert_eq!(
        record.targets,
        [Target {
            kind: "address",
            name: "198.18.0.1".into()
        }]
    );
    let idle = last_record(vec![request_events]);
    assert_eq!(
        (idle.action, idle.customers),
        ("request.no-change", person().customers)
    );
}

#[test]
fn old_entries_have_a_name_and_automatic_ones_the_system() {
    let old = last_record(vec![vec![unblocked(1)]]).actor;
    assert_eq!(
        (old.kind, old.name.as_str(), old.email),
        (WhoKind::Named, "ada@example.net", None)
    );
    assert_eq!(
        last_record(vec![vec![expired(1)]]).actor.kind,
        WhoKind::System
    );
    let attack = envelope(1, vec![AuthFailuresCounted { deltas: Vec::new() }.into()]);
    assert_eq!(
        Record::of(
            LogIndex::new(1),
            &attack,
            &SettingHistory::default(),
            &HostsView::default()
        ),
        None
    );
}

#[test]
fn changes_have_the_value_before() {
    let flood = SettingChange::RuleMode {
        rule: Rule::Flood,
        mode: RuleMode::Off,
    };
    let network = "10.0.0.0/24".parse().unwrap();
    let name = Text::new(b"pbx");
    let customer = Text::new(b"acme");
    let named = Event::from(EndpointNamed {
        network,
        name,
        customer,
        by: ada(),
    });
    let unnamed = Event::from(EndpointUnnamed { network, by: ada() });
    let role = |privilege: &str| Role {
        name: "desk".into(),
        customer: "acme".into(),
        privileges: vec![privilege.into()],
        needs_second_factor: false,
    };
    let defined = RoleDefined {
        role: role("sip.block"),
        before: Some(role("sip.read")),
    };
    for (events, expected) in [
        (vec![threshold_changed(5)], "block_threshold 3>5"),
        (
            vec![
                threshold_changed(5),
                settings_changed(flood.clone()),
                threshold_changed(7),
            ],
            "block_threshold 5>7",
        ),
        (vec![settings_changed(flood)], "rules.flood enforce>off"),
        (
            vec![named.clone(), unnamed.clone()],
            "customer acme>-; name pbx>-",
        ),
        (
            vec![named.clone(), unnamed, named],
            "name ->pbx; customer ->acme",
        ),
        (vec![defined.into()], "privileges sip.read>sip.block"),
        (
            vec![
                AuditRetentionSet {
                    days: Some(90),
                    before: None,
                }
                .into(),
            ],
            "days for-ever>90",
        ),
    ] {
        assert_eq!(
            changes_text(&last_record(
                events.into_iter().map(|event| vec![event]).collect()
            )),
            expected
        );
    }
}

#[test]
fn a_suspension_names_its_record_and_a_move_needs_both_customers() {
    let after = Profile {
        status: UserStatus::Suspended,
        customers: vec!["zeta".into()],
        ..profile()
    };
    let changed = UserChanged {
        user: person().id,
        before: Box::new(profile()),
        after: Box::new(after),
    };
    let revoked = ApiTokensRevoked {
        user: person(),
        tokens: vec![ApiTokenId::parse("Ab12Cd34").unwrap()],
    };
    let record = last_record(vec![vec![revoked.into(), changed.into()]]);
    assert_eq!(
        (record.action, record.customers.join(" ")),
        ("user.suspend", "acme zeta".into())
    );
    assert_eq!(
        changes_text(&record),
        "status active>suspended; partitions acme>zeta"
    );
    let targets: Vec<&str> = record
        .targets
        .iter()
        .map(|target| target.name.as_str())
        .collect();
    assert_eq!(targets, ["ada@example.net", "Ab12Cd34"]);
}

#[test]
fn an_unblock_that_also_allows_is_an_unblock() {
    let network = "198.18.0.1/32".parse().unwrap();
    let allowed = AddressAllowed {
        network,
        until: None,
        by: ada(),
        note: Text::default(),
    };
    let record = last_record(vec![vec![unblocked(1), allowed.into()]]);
    assert_eq!(
        (record.action, record.targets.len(), record.changes.len()),
        ("address.unblock", 1, 4)
    );
    assert!(
        record
            .changes
            .iter()
            .all(|change| change.target_name.is_none())
    );
}

#[test]
fn no_record_has_a_secret() {
    let password = Sealed {
        key: SecretId::new([1; 16]),
        bytes: b"canary".to_vec(),
    };
    let hook = |url: &str| settings_changed(SettingChange::Webhook(Text::new(url.as_bytes())));
    let url = Text::new(b"https://me:canary@example.net/list?key=canary");
    let feed = FeedSubscribed {
        feed: Text::new(b"f"),
        url,
        lasts_seconds: 1,
        mode: RuleMode::Off,
        by: ada(),
    };
    for event in [
        PasswordSet {
            user: person(),
            password,
            link: None,
            factor: Factor::None,
        }
        .into(),
        hook("https://hooks.example.net/canary"),
        hook("https://example.net?key=a@canary"),
        feed.into(),
    ] {
        let record = format!("{:?}", last_record(vec![vec![event.clone()], vec![event]]));
        assert!(
            record.contains("***") && !record.contains("canary"),
            "{record}"
        );
    }
}

#[test]
fn pages_have_every_record_once_in_both_orders_also_in_one_long_chapter() {
    let mut log = SparseLog::of(20);
    check_pages(&log);
    let newest = log.seals.pop().unwrap();
    log.seals = vec![Seal {
        last: newest.last,
        last_accepted: newest.last_accepted,
        ..log.seals.remove(0)
    }];
    check_pages(&log);
}

fn check_pages(log: &SparseLog) {
    let mut all: Vec<u64> = log.entries.iter().map(|(index, _)| index.get()).collect();
    for order in [SortOrder::Ascending, SortOrder::Descending] {
        for max_records in [1, 7, 200] {
            let query = Query {
                order,
                max_records,
                ..Query::oldest_first_from(LogIndex::new(0), Filter::default())
            };
            let found = log.search(&mut Index::default(), query);
            assert_eq!(
                found
                    .iter()
                    .map(|record| record.seq.get())
                    .collect::<Vec<_>>(),
                all
            );
            let newest = found.iter().max_by_key(|record| record.seq).unwrap();
            assert_eq!(
                changes_text(newest),
                "block_threshold 5>7",
                "set 20 chapters earlier"
            );
        }
        all.reverse();
    }
    let early = Filter {
        until: Some(Timestamp::from_seconds(2)),
        ..Filter::default()
    };
    let query = Query {
        order: SortOrder::Descending,
        ..Query::oldest_first_from(LogIndex::new(1), early)
    };
    assert_eq!(log.search(&mut Index::default(), query).len(), 2);
}

#[test]
fn a_search_among_ten_million_entries_reads_few_chapters() {
    let log = SparseLog::of(611);
    let mut index = Index::default();
    let mut check = |filter: Filter, records: usize, max_reads: usize| {
        log.reads.set(0);
        assert_eq!(
            log.search(
                &mut index,
                Query::oldest_first_from(LogIndex::new(1), filter)
            )
            .len(),
            records
        );
        assert!(
            log.reads.get() <= max_reads,
            "{} spans were read",
            log.reads.get()
        );
    };
    let filter_for = |text| Filter {
        search_term: Some(SearchTerm::parse(text)),
        ..Filter::default()
    };
    let since = Timestamp::from_seconds(8 * ENTRIES_PER_CHAPTER + 1);
    let until = Timestamp::from_seconds(15 * ENTRIES_PER_CHAPTER);
    check(
        Filter {
            since,
            until: Some(until),
            ..filter_for("198.18.0.9")
        },
        2,
        8,
    );
    check(filter_for("198.18.0.9"), 2, 612);
    check(filter_for("198.18.1.9"), 1, 8);
    check(filter_for("192.0.2.77"), 1, 8);
    check(
        Filter {
            user: Some("ada@example.net".into()),
            ..Filter::default()
        },
        4,
        8,
    );
    check(
        Filter {
            is_without_automatic: true,
            ..filter_for("UNBLOCK")
        },
        1,
        8,
    );
    check(
        Filter {
            result: Some(Outcome::Denied),
            ..Filter::default()
        },
        0,
        8,
    );
    check(filter_for("198.18.1.0/24"), 256, 612);
}

#[test]
fn a_quiet_customer_reads_no_chapter_of_others() {
    let mut log = SparseLog::of(40);
    let mut index = Index::default();
    let created = CustomerCreated {
        customer: "acme".into(),
    };
    let mut accounts = Accounts::default();
    accounts.evolve(&AccountEvent::from(created.clone()), Timestamp::ZERO);
    let credential = Credential {
        kind: CredentialKind::LocalToken,
        id: Default::default(),
        address: [10, 0, 0, 7].into(),
    };
    for (at, entry) in &mut log.entries {
        let event = if at.get() == 2 {
            created.clone().into()
        } else {
            unblocked(1)
        };
        *entry = envelope(
            at.get(),
            vec![
                event,
                ChangeRequested {
                    by: ada(),
                    credential,
                }
                .into(),
            ],
        );
    }
    let mut user = User::default();
    user.profile = profile();
    let filter = Filter {
        reader: Reader::subject(&accounts.rights_of(&user, None), &accounts),
        ..Filter::default()
    };
    for max_reads in [41, 4] {
        log.reads.set(0);
        assert_eq!(
            log.search(
                &mut index,
                Query::oldest_first_from(LogIndex::new(1), filter.clone())
            )
            .len(),
            1
        );
        assert!(
            log.reads.get() <= max_reads,
            "{} spans were read",
            log.reads.get()
        );
    }
}

/// Full chapters whose attacks are left out, and one unsealed entry.
struct SparseLog {
    seals: Vec<Seal>,
    entries: Vec<Entry>,
    reads: Cell<usize>,
}

impl SparseLog {
    fn of(chapters: u64) -> Self {
        let network = "192.0.2.0/24".parse().unwrap();
        let mut events: Vec<_> = (0..chapters)
            .map(|at| (at * ENTRIES_PER_CHAPTER + 1, expired(at as u16)))
            .collect();
        events.extend([
            (2, threshold_changed(5)),
            (10 * ENTRIES_PER_CHAPTER, unblocked(9)),
            (chapters * ENTRIES_PER_CHAPTER + 1, threshold_changed(7)),
        ]);
        events.push((
            3,
            AddressAllowed {
                network,
                until: None,
                by: ada(),
                note: Text::default(),
            }
            .into(),
        ));
        events.sort_by_key(|(index, _)| *index);
        let entries = events
            .into_iter()
            .map(|(at, event)| (LogIndex::new(at), envelope(at, vec![event])));
        let position = |index| LogPosition {
            index: LogIndex::new(index),
            ..LogPosition::default()
        };
        let seals = (1..=chapters).map(|number| Seal {
            cluster: ClusterId::default(),
            chapter: ChapterNumber::new(number),
            first: position((number - 1) * ENTRIES_PER_CHAPTER + 1),
            last: position(number * ENTRIES_PER_CHAPTER),
            first_accepted: Timestamp::from_seconds((number - 1) * ENTRIES_PER_CHAPTER + 1),
            last_accepted: Timestamp::from_seconds(number * ENTRIES_PER_CHAPTER),
            parts: [PartSummary {
                leaves: number % 2,
                ..PartSummary::default()
            }; 4],
            previous: [0; 32],
            members: ConfState::default(),
        });
        Self {
            seals: seals.collect(),
            entries: entries.collect(),
            reads: Cell::new(0),
        }
    }

    fn search(&self, index: &mut Index, mut query: Query) -> Vec<Record> {
        let mut records = Vec::new();
        loop {
            let before = self.reads.get();
            let Ok(found) = index.find(self, &query, &HostsView::default());
            assert!(self.reads.get() - before <= 16 && found.records.len() <= query.max_records);
            records.extend(found.records);
            match (found.next, query.order) {
                (None, _) => return records,
                (Some(next), SortOrder::Ascending) => query.from = next,
                (Some(next), SortOrder::Descending) => {
                    (query.upto, query.filter.until) = (next, None)
                }
            }
        }
    }
}

impl Log for SparseLog {
    type Error = Infallible;

    fn seals(&self) -> &[Seal] {
        &self.seals
    }

    fn last(&self) -> LogIndex {
        self.entries.last().unwrap().0
    }

    fn read(&self, span: &Span<'_>) -> Result<Vec<Entry>, Infallible> {
        self.reads.set(self.reads.get() + 1);
        Ok(self
            .entries
            .iter()
            .filter(|(index, _)| (span.first..=span.last).contains(index))
            .cloned()
            .collect())
    }
}

fn last_record(entries: Vec<Vec<Event>>) -> Record {
    let mut values = SettingHistory::of_new_cluster();
    let mut last = None;
    for (index, events) in (1..).zip(entries) {
        let mut envelope = envelope(index, events);
        Filter::default().hide_texts(&mut envelope);
        values.record_entry(LogIndex::new(index), &envelope);
        last = Record::of(
            LogIndex::new(index),
            &envelope,
            &values,
            &HostsView::default(),
        );
    }
    last.unwrap()
}

fn changes_text(record: &Record) -> String {
    let shown = |value: &Option<String>| value.clone().unwrap_or("-".into());
    let lines = record.changes.iter().map(|change| {
        format!(
            "{} {}>{}",
            change.field,
            shown(&change.before),
            shown(&change.after)
        )
    });
    lines.collect::<Vec<_>>().join("; ")
}

fn envelope(second: u64, events: Vec<Event>) -> Envelope {
    let accepted_at = Timestamp::from_seconds(second);
    let (host, incarnation, sequence) = Default::default();
    let events = events.into_iter().map(|event| Recorded {
        observed_at: accepted_at,
        salt: Salt::default(),
        event,
    });
    let origin = Origin {
        host,
        incarnation,
        sequence,
    };
    Envelope {
        command: CommandId::default(),
        origin,
        accepted_at,
        events: events.collect(),
    }
}

fn ada() -> Actor {
    Actor::Administrator(Text::new(b"ada@example.net"))
}

fn profile() -> Profile {
    let email = "ada@example.net".into();
    let first_name = "Ada".into();
    let last_name = "Lovelace".into();
    Profile {
        email,
        first_name,
        last_name,
        customers: vec!["acme".into()],
        ..Profile::default()
    }
}

fn person() -> Person {
    profile().person(UserId::new([1; 16]))
}

fn unblocked(number: u8) -> Event {
    AddressReleased {
        source: [198, 18, 0, number].into(),
        cause: ReleaseCause::Manual { by: ada() },
    }
    .into()
}

fn expired(number: u16) -> Event {
    let [high, low] = number.to_be_bytes();
    AddressReleased {
        source: [198, 18, high, low].into(),
        cause: ReleaseCause::Expired,
    }
    .into()
}

fn settings_changed(change: SettingChange) -> Event {
    SettingsChanged {
        by: ada(),
        changes: vec![change],
    }
    .into()
}

fn threshold_changed(blocks: u32) -> Event {
    settings_changed(SettingChange::BlockThreshold(blocks))
}
