//! Which events of the log are incidents, and their texts.

use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AddressDenied, AttackEvent, AttackKind, BlockReason, DenyReason, DenylistEvent, Event,
    Evidence, HostEvent, HostInactive, NoteKind, NoteObserved, ProtectionTested, Rule, TestOutcome,
    Text, Topic,
};
use log_format::ids::{CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt};

use super::world::{START, World};
use crate::incidents;
use crate::ports::Reads as _;

fn envelope(events: Vec<Event>) -> Envelope {
    let recorded = |event| Recorded {
        observed_at: START,
        salt: Salt::new([0; 16]),
        event,
    };
    Envelope {
        command: CommandId::new([1; 16]),
        origin: Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(1),
        },
        accepted_at: START,
        events: events.into_iter().map(recorded).collect(),
    }
}

fn noted(kind: NoteKind) -> Event {
    noted_by(kind, None)
}

fn noted_by(kind: NoteKind, rule: Option<Rule>) -> Event {
    Event::Attack(AttackEvent::Noted(NoteObserved {
        kind,
        source: "192.0.2.1".parse().unwrap(),
        source_port: 5_060,
        victim: "198.51.100.7".parse().unwrap(),
        victim_port: 5_060,
        attack: AttackKind::Register,
        rule,
        account: Text::new(b"1001"),
        user_agent: Text::default(),
        count: 9,
        line: Text::default(),
    }))
}

fn denied(reason: DenyReason) -> Event {
    let network = "192.0.2.2/32".parse().unwrap();
    Event::Denylist(DenylistEvent::AddressDenied(AddressDenied {
        network,
        reason,
        until: None,
    }))
}

fn tested(outcome: TestOutcome) -> Event {
    let host = HostId::new(1);
    let tester = HostId::new(2);
    let detail = Text::new(b"it only watches");
    let system = "198.51.100.7:5060".parse().unwrap();
    Event::Host(HostEvent::ProtectionTested(ProtectionTested {
        host,
        tester,
        system,
        outcome,
        detail,
    }))
}

#[test]
fn incidents_are_events_that_require_attention() {
    let last = BlockReason::Attack {
        rule: Rule::Decoy,
        attack: AttackKind::Register,
        evidence: Evidence::Proven,
        count: 1,
        victim: "198.51.100.7".parse().unwrap(),
        known_user_agent: false,
    };
    let by_hand = DenyReason::Manual {
        by: Actor::System,
        note: Text::default(),
    };
    let events = vec![
        noted(NoteKind::StaleCredential),
        noted(NoteKind::SpoofSuspected),
        denied(by_hand),
        denied(DenyReason::Threshold { blocks: 3, last }),
        Event::Host(HostEvent::Inactive(HostInactive {
            host: HostId::new(2),
            last_heard: START,
        })),
        tested(TestOutcome::Passed),
        tested(TestOutcome::Unprotected),
        noted(NoteKind::TargetUnderAttack),
        noted(NoteKind::BusinessPartner),
        noted_by(NoteKind::RuleObserved, Some(Rule::Decoy)),
        noted_by(NoteKind::RuleObserved, Some(Rule::AccountFraud)),
    ];
    let cluster = World::new().cluster();
    let entry = envelope(events);
    let incident_at = |ordinal| incidents::of_event(LogIndex::new(7), ordinal, &entry, &cluster);
    let found = Vec::from_iter((0..entry.events.len()).filter_map(incident_at));
    let short: Vec<_> = found
        .iter()
        .map(|incident| {
            (
                incident.kind.as_str(),
                incident.host.as_deref(),
                incident.address.as_deref(),
            )
        })
        .collect();
    assert_eq!(
        short,
        [
            ("spoof-suspected", None, Some("192.0.2.1")),
            ("blocked-for-good", None, Some("192.0.2.2")),
            ("host-inactive", Some("pbx-b"), None),
            ("unprotected", Some("pbx-a"), Some("198.51.100.7")),
            ("target-under-attack", None, Some("198.51.100.7")),
            ("account-fraud", None, Some("192.0.2.1")),
        ]
    );
    assert_eq!(found[0].id, format!("{}-7-1", "ab".repeat(16)));
    assert_eq!(
        found[3].text,
        "pbx-a does not protect 198.51.100.7:5060: it only watches"
    );
    assert_eq!(
        found[5].text,
        "198.51.100.7: 9 calls to countries that are new to it; begun by the account 1001 at 192.0.2.1"
    );
    assert_eq!(
        found[2].text,
        "pbx-b has not answered since 2026-01-01T00:00:00.000000Z"
    );
}

#[test]
fn a_failing_firewall_is_one_incident_until_it_recovers() {
    let cluster = World::new().cluster();
    let host = cluster.hosts[1].id;
    let reason = Text::new(b"no nft");
    let found = |enforced, at| {
        let topic = Topic::FirewallFailing {
            host,
            enforced: LogIndex::new(enforced),
            reason: reason.clone(),
        };
        incidents::of_failure(&topic, at, &cluster).unwrap()
    };
    let first = found(7, START);
    assert_eq!(
        (first.kind.as_str(), first.text.as_str()),
        ("firewall-failing", "the firewall of pbx-b fails: no nft")
    );
    assert_eq!(
        found(7, START.after(std::time::Duration::from_secs(9))).id,
        first.id
    );
    assert_ne!(found(8, START).id, first.id);
}
