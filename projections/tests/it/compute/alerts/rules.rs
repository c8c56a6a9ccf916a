//! What ends an alert and what does not, which side it blames, and what it says of servers.

use log_format::outcomes::{OfficesGone, Outcome};
use projections::alerts::readiness_report::AlertDelivery;
use projections::alerts::{Affected, ServerCondition, ServerFacts};
use projections::cluster::host_status::Danger;
use projections::failover::FailoverOutcome;
use projections::inventory::AlertTarget;
use projections::servers::{FaultySide, PhoneFacts};

use super::fixture::{filled, serving};
use super::own::refusal;
use super::*;

fn dismiss(fixture: &mut Fixture, kind: AlertKind) -> Result<Vec<Event>, Rejection> {
    let alert = fixture.recorded(kind).unwrap().id;
    fixture
        .cluster
        .world
        .submit(CommandBody::mail(AlertDismissed {
            alert,
            kind: String::new(),
        }))
}

#[test]
fn an_unknown_outcome_ends_no_alert() {
    let is_about_phones =
        |(kind, ..): &Row| kind.service_part().is_some() || *kind == AlertKind::PhonesBlocked;
    for (kind, cause, _) in rows().filter(is_about_phones) {
        let mut fixture = Fixture::new();
        cause(&mut fixture);
        fixture.settle();
        fixture.server().phones = PhoneFacts::default();
        (fixture.server().audio, fixture.facts.uplink_audio) = Default::default();
        fixture.settle();
        assert!(fixture.recorded(kind).is_some(), "{kind:?}");
    }
}

#[test]
fn an_office_is_not_blamed_until_its_unblocked_phones_have_had_time_to_return() {
    let mut fixture = Fixture::new();
    for passage in [Outcome::Fails(()), Outcome::Works] {
        fixture.server().phones.packets_pass = passage;
        fixture.poll();
        fixture.poll_after(10);
    }
    let mut sides_after = |seconds| {
        fixture.poll_after(seconds);
        let mut facts = PhoneFacts::default();
        let hosting = fixture.hosting();
        facts.outcomes.offices = Outcome::Fails(OfficesGone {
            offices: 1,
            phones: 3,
        });
        facts.ignore_offices_gone_after_block(
            &AlertTarget::server(fixture.cluster.server("pbx")),
            &hosting.views.mail.alerts,
            hosting.now,
        );
        facts.sides_at_fault()
    };
    assert_eq!(
        [sides_after(200), sides_after(200)],
        [vec![], vec![FaultySide::Office]]
    );
}

#[test]
fn the_alert_about_a_server_outlasts_its_move_until_the_new_host_sees_it_work() {
    let mut fixture = Fixture::new();
    let pbx = fixture.cluster.pbx;
    fixture.server().condition = Some(ServerCondition::Silent);
    fixture.poll();
    let alert = fixture.recorded(AlertKind::ServerSilent).unwrap();
    fixture.cluster.complete(ComputeCommand::Move {
        server: pbx,
        to: Some(TWO),
    });
    let after_seeing = |fixture: &mut Fixture, facts: Option<ServerFacts>| {
        fixture.facts.servers = Vec::from_iter(facts);
        fixture.settle();
        fixture.recorded(AlertKind::ServerSilent)
    };
    for facts in [None, Some(serving(pbx))] {
        assert_eq!(
            after_seeing(&mut fixture, facts).as_ref(),
            Some(&alert),
            "the old host has ended it"
        );
    }

    fixture.poll_from(TWO);
    let starting = ServerFacts {
        condition: Some(ServerCondition::Starting),
        ..serving(pbx)
    };
    for facts in [
        None,
        Some(starting),
        Some(ServerFacts {
            has_passed_check: false,
            ..serving(pbx)
        }),
    ] {
        assert_eq!(
            after_seeing(&mut fixture, facts.clone()).as_ref(),
            Some(&alert),
            "{facts:?}"
        );
    }
    assert_eq!(after_seeing(&mut fixture, Some(serving(pbx))), None);
}

#[test]
fn a_person_dismisses_a_remembered_failure_and_no_dead_host() {
    let mut fixture = Fixture::new();
    fixture.outcomes().trunks = refusal();
    fixture.cluster.silence_host(THREE);
    fixture.settle();
    let id = fixture.recorded(AlertKind::TrunkUnregistered).unwrap().id;
    dismiss(&mut fixture, AlertKind::TrunkUnregistered).unwrap();
    assert_eq!(fixture.recorded(AlertKind::TrunkUnregistered), None);
    let world = &fixture.cluster.world;
    assert!(
        world
            .views
            .mail
            .alerts
            .dismissed_at(&id, world.now)
            .is_some(),
        "its host has to forget it"
    );

    assert_eq!(
        dismiss(&mut fixture, AlertKind::HostInactive)
            .unwrap_err()
            .code(),
        "not_dismissible"
    );
    assert!(fixture.recorded(AlertKind::HostInactive).is_some());
}

#[test]
fn troubles_that_coincide_name_the_side_from_which_the_others_follow() {
    use AlertKind::{
        CallsFailing, CarrierFailing, PhonesBlocked, PhonesGone, RegistrationsFailing,
        SystemSilent, TrunkUnregistered,
    };
    let cases: [([AlertKind; 2], &[FaultySide], &[AlertKind]); 9] = [
        (
            [SystemSilent, PhonesBlocked],
            &[FaultySide::Block],
            &[PhonesBlocked],
        ),
        (
            [PhonesGone, PhonesBlocked],
            &[FaultySide::Block],
            &[PhonesBlocked],
        ),
        (
            [CallsFailing, CarrierFailing],
            &[FaultySide::Carrier],
            &[CarrierFailing],
        ),
        (
            [CallsFailing, TrunkUnregistered],
            &[FaultySide::Carrier],
            &[TrunkUnregistered],
        ),
        (
            [CallsFailing, PhonesGone],
            &[FaultySide::Office],
            &[PhonesGone],
        ),
        (
            [SystemSilent, TrunkUnregistered],
            &[FaultySide::System],
            &[SystemSilent],
        ),
        (
            [RegistrationsFailing, PhonesGone],
            &[FaultySide::System],
            &[RegistrationsFailing],
        ),
        (
            [CarrierFailing, PhonesGone],
            &[FaultySide::Carrier, FaultySide::Office],
            &[CarrierFailing, PhonesGone],
        ),
        (
            [RegistrationsFailing, CarrierFailing],
            &[FaultySide::System, FaultySide::Carrier],
            &[RegistrationsFailing, CarrierFailing],
        ),
    ];
    for (troubles, sides, alerts) in cases {
        let mut fixture = Fixture::new();
        for (_, cause, _) in rows().filter(|(kind, ..)| troubles.contains(kind)) {
            cause(&mut fixture);
        }
        assert_eq!(
            fixture.server().phones.sides_at_fault(),
            sides,
            "{troubles:?}"
        );
        fixture.settle();
        let raised = troubles
            .into_iter()
            .filter(|kind| fixture.recorded(*kind).is_some());
        assert_eq!(Vec::from_iter(raised), alerts, "{troubles:?}");
    }
}

#[test]
fn refused_calls_of_a_carrier_name_their_likely_cause() {
    for (status, expected_text) in [
        (
            401,
            "with 401; probably no trunk matches the carrier's address",
        ),
        (403, "an access list denies it"),
        (404, "its dial plan lacks the number"),
        (488, "no codec or encryption in common"),
        (503, "fails its calls with 503"),
    ] {
        let mut fixture = Fixture::new();
        fixture.outcomes().calls = Outcome::Fails(status);
        fixture.settle();
        let alert = fixture.recorded(AlertKind::CallsFailing).unwrap();
        assert!(alert.text.contains(expected_text), "{}", alert.text);
    }
}

#[test]
fn a_block_without_effect_is_posted_to_the_webhook_although_no_test_has_failed() {
    let mut fixture = Fixture::of(Cluster::with_mail_and_webhook());
    fixture.settle();
    let posts = |fixture: &Fixture| {
        fixture
            .cluster
            .world
            .views
            .mail
            .outbox
            .queue(Channel::Webhook)
            .waiting()
            .len()
    };
    let before = posts(&fixture);
    let trouble = "blocks have no effect at 10.1.0.7:5060".to_owned();
    let danger = Danger {
        host: TWO,
        kind: AlertKind::Unprotected,
        trouble,
        remedy: String::new(),
    };
    fixture.second_host_status().dangers.push(danger);
    fixture.poll();
    assert!(fixture.recorded(AlertKind::Unprotected).is_some());
    assert_eq!(posts(&fixture), before + 1);
}

#[test]
fn mail_is_not_proven_after_a_refused_test_or_while_it_waits_for_its_server() {
    let mut fixture = Fixture::of(Cluster::with_mail_and_webhook());
    let server = || "mail.example.net".to_owned();
    let reach = |fixture: &Fixture| {
        let reach = AlertDelivery::of(fixture.hosting());
        (
            reach.accepted_at.is_some(),
            reach.waiting != 0,
            fixture.listed(AlertKind::MessagesFailed).is_some(),
        )
    };
    fixture.submit(ONE, MailTested { server: server() });
    assert_eq!(reach(&fixture), (true, false, false));
    fixture.submit(ONE, MailTestRefused { server: server() });
    assert_eq!(reach(&fixture), (false, false, false));
    fixture.submit(ONE, MailTested { server: server() });
    fixture.cluster.silence_host(THREE);
    fixture.poll();
    assert_eq!(
        reach(&fixture),
        (true, false, false),
        "a mail that is not tried yet is no trouble"
    );

    let message = fixture
        .cluster
        .world
        .views
        .mail
        .outbox
        .queue(Channel::Mail)
        .waiting()
        .next()
        .unwrap()
        .number;
    let attempt = Attempt {
        message,
        number: 1,
        host: ONE,
    };
    let reason = Text::new(b"connection refused");
    fixture.submit(ONE, MessageClaimed { attempt });
    fixture.submit(
        ONE,
        MessageFailed {
            attempt,
            scope: FailureScope::Server,
            reason,
        },
    );
    assert_eq!(reach(&fixture), (false, true, true));
    fixture.cluster.world.advance_seconds(60);
    let attempt = Attempt {
        number: 2,
        ..attempt
    };
    fixture.submit(ONE, MessageClaimed { attempt });
    fixture.submit(ONE, MessageSent { attempt });
    assert_eq!(reach(&fixture), (true, false, false));
}

#[test]
fn the_headline_of_a_dead_host_counts_the_outcomes_of_its_servers() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    let manual = cluster.create(NewServer {
        host: Some(ONE),
        ..new("manual")
    });
    let job_for = |server| Schedule {
        selection: Selection::Listed(vec![server]),
        ..geo_schedule(2)
    };
    cluster.grant(ComputeCommand::change_schedule(job_for(cluster.pbx)));
    let by_hand = Schedule {
        name: "by-hand".to_owned(),
        ..job_for(manual)
    };
    cluster.grant(replication(by_hand, true, FailoverMode::Manual, None));
    cluster.run("by-hand");
    let mut fixture = Fixture::of(cluster);
    fixture.cluster.create(NewServer {
        host: Some(ONE),
        ..new("bare")
    });
    fixture.cluster.silence_host(ONE);
    fixture.poll();

    let alert = fixture.recorded(AlertKind::HostInactive).unwrap();
    let servers = affected_servers(fixture.hosting(), &alert, true);
    // Entries of one moment are nanoseconds apart, so ages are rounded.
    let seconds = |row: &Affected<'_>| row.point_age.map(|age| age.as_secs_f64().round());
    let outcomes = servers
        .iter()
        .map(|row| (row.server.name.as_str(), row.outcome.unwrap(), seconds(row)));
    let age = Some(SET_UP_PATIENCE.as_secs_f64());
    assert_eq!(
        Vec::from_iter(outcomes),
        [
            ("pbx", FailoverOutcome::FailsOver(TWO), age),
            ("manual", FailoverOutcome::NeedsPerson, age),
            ("bare", FailoverOutcome::NoPoint, None)
        ]
    );
    assert_eq!(
        headline(&alert, &servers),
        "host1 does not answer. 1 server fails over, 1 waits for you, 1 has no replica"
    );
    assert_eq!(
        headline(&alert, &affected_servers(fixture.hosting(), &alert, false)),
        "host1 does not answer"
    );

    fixture.cluster.fail_over();
    let servers = affected_servers(fixture.hosting(), &alert, true);
    assert_eq!(servers[0].outcome, Some(FailoverOutcome::HasLeft(TWO)));
}

#[test]
fn the_warning_of_a_limit_begins_at_90_percent_and_ends_below_85() {
    let mut fixture = Fixture::new();
    for (percent, expected) in [
        (89, [false, false]),
        (90, [true, false]),
        (85, [true, false]),
        (98, [true, true]),
        (97, [true, false]),
        (84, [false, false]),
        (89, [false, false]),
    ] {
        fixture.server().gauges.processes = filled(percent);
        fixture.settle();
        let kinds = [AlertKind::ProcessesNearLimit, AlertKind::ProcessesAtLimit];
        assert_eq!(
            kinds.map(|kind| fixture.recorded(kind).is_some()),
            expected,
            "{percent}"
        );
    }
}

#[test]
fn a_person_gives_up_the_images_in_a_ceph_that_is_gone() {
    let mut fixture = Fixture::new();
    fixture.cluster = Cluster::with_an_orphan();
    fixture.settle();
    dismiss(&mut fixture, AlertKind::CephOrphans).unwrap();
    fixture.settle();
    let state = fixture.cluster.state();
    assert_eq!(fixture.listed(AlertKind::CephOrphans), None);
    assert_eq!(
        (
            state
                .copies()
                .snapshot_by_label(fixture.cluster.pbx, "before"),
            state.inventory().leftovers().count()
        ),
        (None, 0)
    );
}
