//! Every kind of alert begins with its cause and ends with its cure, in simulated time.

mod fencing;
mod fixture;
mod hosts;
mod own;
mod rules;
mod safety;
mod servers;
mod settings;

use projections::alerts::{affected_servers, headline};
use projections::common::AlertKind;

use self::fixture::{Fixture, SET_UP_PATIENCE};
use super::*;

/// An alert kind, a function that causes the alert, and one that ends it.
type Row = (AlertKind, fn(&mut Fixture), fn(&mut Fixture));

fn rows() -> impl Iterator<Item = Row> {
    [
        fencing::ROWS,
        hosts::ROWS,
        own::ROWS,
        safety::ROWS,
        servers::ROWS,
        settings::ROWS,
    ]
    .into_iter()
    .flatten()
    .copied()
}

fn check_cause_and_cure(row: Row) {
    let (kind, cause, cure) = row;
    let mut fixture = Fixture::new();
    cause(&mut fixture);
    let alert = if kind == AlertKind::NoLeader {
        fixture.settle();
        assert_eq!(
            fixture.recorded(kind),
            None,
            "only a leader could record it"
        );
        fixture.listed(kind).expect("it is not listed")
    } else {
        await_record(&mut fixture, kind)
    };
    assert_eq!(
        fixture.listed(kind).map(|listed| listed.id),
        Some(alert.id.clone())
    );

    let trouble = headline(&alert, &[]);
    let servers = affected_servers(fixture.hosting(), &alert, true);
    assert!(
        (1..=16).contains(&trouble.split_whitespace().count()),
        "{trouble}"
    );
    assert!(headline(&alert, &servers).starts_with(&trouble));
    assert_ne!(alert.remedy, "");

    fixture.poll_after(1);
    assert!(
        fixture.listed(kind).is_some(),
        "it has ended without its cure"
    );
    cure(&mut fixture);
    fixture.poll();
    assert_eq!(
        (fixture.recorded(kind), fixture.listed(kind)),
        (None, None),
        "it outlasts its cure"
    );
    let has_ended = fixture
        .cluster
        .world
        .views
        .mail
        .alerts
        .ended()
        .any(|(ended, _)| ended.id == alert.id);
    assert_eq!(has_ended, kind != AlertKind::NoLeader);
}

/// Checks that the log gets an alert when its delay has passed, and not a second sooner.
fn await_record(fixture: &mut Fixture, kind: AlertKind) -> Alert {
    fixture.poll();
    if let Some(seconds) = kind
        .patience()
        .unwrap_or(SET_UP_PATIENCE)
        .as_secs()
        .checked_sub(1)
    {
        fixture.poll_after(seconds);
        assert_eq!(fixture.recorded(kind), None, "it is recorded too soon");
        fixture.poll_after(1);
    }
    fixture.recorded(kind).expect("it is not recorded")
}

#[test]
fn every_kind_has_a_row() {
    let missing = AlertKind::ALL
        .iter()
        .filter(|kind| rows().all(|row| row.0 != **kind));
    assert_eq!(Vec::from_iter(missing.map(|kind| kind.name())), [""; 0]);
}

#[test]
fn every_kind_is_raised_by_its_cause_and_ended_by_its_cure() {
    let failed =
        rows().filter(|row| std::panic::catch_unwind(|| check_cause_and_cure(*row)).is_err());
    assert_eq!(
        Vec::from_iter(failed.map(|(kind, ..)| kind.name())),
        [""; 0],
        "see their panics above"
    );
}
