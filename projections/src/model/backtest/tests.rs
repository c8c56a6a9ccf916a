use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{
    AttackEvent, AttackKind, AuthFailureDelta, AuthFailuresCounted, SettingChange,
};
use log_format::ids::{HostId, Incarnation, OriginSequence};

use super::*;
use crate::access::Caller;
use crate::model::decide::{Decision, decide};
use crate::protection::{Expiry, ListItem};

const START: Timestamp = Timestamp::from_seconds(1_767_225_600);

/// A log as the leader writes it, with the cluster's settings.
#[derive(Default)]
struct Log {
    model: Model,
    views: ReadModels,
    entries: Vec<Envelope>,
    seconds: u64,
}

impl Log {
    fn submit(&mut self, body: CommandBody) {
        self.seconds += 1;
        let number = self.seconds;
        let now = START.after(Duration::from_secs(self.seconds));
        let is_observed = matches!(body, CommandBody::Observe(_));
        let sequence = OriginSequence::new(if is_observed { number } else { 0 });
        let origin = Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence,
        };
        let id = CommandId::new((u128::from(number) << 64).to_be_bytes());
        let command = Command {
            id,
            origin,
            observed_at: now,
            by: Caller::SYSTEM,
            body,
        };
        let Ok(Decision::Events(events)) = decide(&self.model, &command, now) else {
            panic!("refused")
        };
        let envelope = command.envelope(events, &self.model, now, &mut || Salt::new([7; 16]));
        self.model.evolve(LogIndex::new(number), &envelope);
        self.views.evolve(LogIndex::new(number), &envelope);
        self.entries.push(envelope);
    }

    fn fail_logins(&mut self, source: &str, count: u32) {
        let source: IpAddr = source.parse().unwrap();
        let delta = AuthFailureDelta {
            source,
            rule: Rule::BadRegistrations,
            proven: count,
            unproven: 0,
        };
        self.submit(CommandBody::Observe(AttackEvent::AuthFailuresCounted(
            AuthFailuresCounted {
                deltas: vec![delta],
            },
        )));
    }

    fn attack(&mut self, source: &str, rule: Rule, count: u32) {
        let observed = AttackObserved {
            source: source.parse().unwrap(),
            source_port: 5_071,
            victim: [10, 1, 35, 18].into(),
            victim_port: 5_060,
            attack: AttackKind::Register,
            rule,
            evidence: Evidence::Proven,
            sanction: Sanction::Block,
            user_agent: Text::new(b"sipsak"),
            known_user_agent: false,
            count,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::default(),
            country: None,
        };
        self.submit(CommandBody::Observe(AttackEvent::Observed(observed)));
    }

    fn penalties(&self) -> Penalties {
        let mut penalties = Penalties::default();
        self.entries
            .iter()
            .for_each(|entry| penalties.record_blocks(entry));
        penalties
    }

    fn differences_with(&self, changes: Vec<SettingChange>) -> Vec<(String, Change)> {
        let settings = Settings::default().with_changes(changes, START).unwrap();
        let mut backtest = Backtest::new(Model::default(), settings);
        for (index, entry) in (1..).zip(&self.entries) {
            backtest.fold(LogIndex::new(index), entry);
        }
        let differences = self.penalties().compare(backtest.penalties());
        differences
            .into_iter()
            .map(|found| (found.source.addr().to_string(), found.change))
            .collect()
    }
}

fn sample_log() -> Log {
    let mut log = Log::default();
    log.fail_logins("192.0.2.6", 6); // Too few to be an attack.
    log.attack("192.0.2.10", Rule::BadRegistrations, 10);
    log.attack("192.0.2.11", Rule::Sweep, 7);
    log.fail_logins("192.0.2.30", 30);
    let network = "192.0.2.64/26".parse().unwrap();
    let expiry = Expiry::Never;
    let items = vec![ListItem {
        network,
        expiry,
        note: Text::default(),
    }];
    log.submit(CommandBody::ListNetworks {
        list: AddressList::Allow,
        items,
    });
    log.attack("192.0.2.65", Rule::BadRegistrations, 10);
    log
}

#[test]
fn the_same_settings_give_the_same_blocks() {
    let log = sample_log();
    assert_eq!(log.penalties().len(), 3);
    assert_eq!(log.differences_with(Vec::new()), []);
}

#[test]
fn a_stricter_limit_blocks_more_sources_but_no_allowed_one() {
    let found = sample_log().differences_with(vec![SettingChange::BadRegistrationsPerMinute(5)]);
    assert_eq!(found, [("192.0.2.6".to_owned(), Change::Blocked)]);
}

#[test]
fn a_milder_policy_spares_sources_that_it_would_not_have_blocked() {
    let found = sample_log().differences_with(vec![
        SettingChange::BadRegistrationsPerMinute(20),
        SettingChange::RuleMode {
            rule: Rule::Sweep,
            mode: RuleMode::Observe,
        },
    ]);
    let spared = ["192.0.2.10", "192.0.2.11"].map(|source| (source.to_owned(), Change::Spared));
    assert_eq!(found, spared);
}

#[test]
fn observed_rules_count_as_attacks_where_they_are_enforced() {
    let mut log = sample_log();
    let noted = NoteObserved {
        kind: NoteKind::RuleObserved,
        source: [192, 0, 2, 9].into(),
        source_port: 5_060,
        victim: [10, 1, 35, 18].into(),
        victim_port: 5_060,
        attack: AttackKind::Invite,
        rule: Some(Rule::TollFraud),
        account: Text::default(),
        user_agent: Text::new(b"Caller 2"),
        count: 1,
        line: Text::default(),
    };
    log.submit(CommandBody::Observe(AttackEvent::Noted(noted)));
    let enforced = SettingChange::RuleMode {
        rule: Rule::TollFraud,
        mode: RuleMode::Enforce,
    };
    let blocked = [("192.0.2.9".to_owned(), Change::Blocked)];
    assert_eq!(log.differences_with(vec![enforced]), blocked);
    let agents = SettingChange::BlockedUserAgents(vec![Text::new(b"Caller"), Text::new(b"sipsak")]);
    assert_eq!(log.differences_with(vec![agents]), blocked);
}

#[test]
fn a_lower_threshold_makes_more_blocks_permanent() {
    let mut log = sample_log();
    for _ in 0..2 {
        log.seconds += 90_000; // The block before is over.
        log.attack("192.0.2.10", Rule::BadRegistrations, 10);
    }
    let found = log.differences_with(vec![SettingChange::BlockThreshold(1)]);
    assert_eq!(found, [("192.0.2.10".to_owned(), Change::Harder)]);
}

#[test]
fn two_settings_can_be_compared_with_the_lists_of_today() {
    let log = sample_log();
    let now = START.after(Duration::from_secs(log.seconds));
    let run = |limit| {
        let changes = vec![SettingChange::BadRegistrationsPerMinute(limit)];
        let settings = Settings::default().with_changes(changes, START).unwrap();
        let mut backtest = Backtest::new(
            model_from_events(hosts_and_lists(&log.views, now)),
            settings,
        );
        for (index, entry) in (1..).zip(&log.entries) {
            backtest.fold(LogIndex::new(index), entry);
        }
        assert_eq!((backtest.observations(), backtest.erased()), (5, 0));
        backtest
    };
    let found = run(10).penalties().compare(run(5).penalties());
    assert_eq!(
        found.iter().map(|found| found.change).collect::<Vec<_>>(),
        [Change::Blocked]
    );
}
