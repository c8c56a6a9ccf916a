//! What alerts and `readiness` say of servers that their gateway fences, and of those that it does
//! not.

use projections::alerts::off_network_cause;
use projections::alerts::readiness_report::{GapKind, Readiness, servers_fenced_by_majority};
use projections::failover::FailoverOutcome;
use projections::networks::ProbeVerdict;

use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::FenceUnheard, isolate_ports, |fixture| {
        report_path(&mut fixture.cluster, TWO, good_path(TWO))
    }),
    (AlertKind::FenceUnheard, isolate_ports, |fixture| {
        choose_fence(&mut fixture.cluster, NetworkFence::Majority)
    }),
];

fn good_path(host: HostId) -> GuestPath {
    let peers = [ONE, TWO, THREE]
        .into_iter()
        .filter(|peer| *peer != host)
        .map(|peer| (peer, true));
    GuestPath {
        gateway: Some(mac(9)),
        has_address: true,
        peers: peers.collect(),
        ..GuestPath::default()
    }
}

fn report_path(cluster: &mut Cluster, host: HostId, path: GuestPath) {
    cluster.report(
        host,
        Report::Fencing(FencingReport::Paths(vec![("lan".to_owned(), path)])),
    );
}

fn share_a_switch(cluster: &mut Cluster) {
    cluster.report_bridges(&[BridgeState::Other; 3]);
    for host in [ONE, TWO, THREE] {
        report_path(cluster, host, good_path(host));
    }
}

fn choose_fence(cluster: &mut Cluster, fence: NetworkFence) {
    cluster.grant(ComputeCommand::Routing(RoutingCommand::SetFence {
        network: "lan".to_owned(),
        fence,
    }));
}

/// The gateway fences `pbx`, and the second host stands by.
fn armed_fixture() -> Fixture {
    let mut fixture = Fixture::of(Cluster::protected(FailoverMode::Automatic));
    let cluster = &mut fixture.cluster;
    share_a_switch(cluster);
    cluster.run_due_work();
    let since = cluster
        .state()
        .networks()
        .gateway_fence(cluster.pbx)
        .expect("it is not arming")
        .since;
    cluster.report(
        ONE,
        Report::Fencing(FencingReport::Staged(vec![(cluster.pbx, since)])),
    );
    assert!(
        cluster
            .state()
            .failover()
            .is_gateway_fence_armed(cluster.pbx)
    );
    fixture
}

fn isolate_ports(fixture: &mut Fixture) {
    *fixture = armed_fixture();
    report_path(
        &mut fixture.cluster,
        TWO,
        GuestPath {
            peers: vec![(ONE, false)],
            ..good_path(TWO)
        },
    );
}

fn report_server_answers(fixture: &mut Fixture, answers: bool) {
    let report = FencingReport::Asked(vec![(fixture.cluster.pbx, ONE, Some(answers))]);
    assert_ne!(fixture.cluster.report(TWO, Report::Fencing(report)), []);
}

fn stop_palisade(fixture: &mut Fixture) {
    fixture
        .cluster
        .log_lease_policy(ONE, Some(LeaseAbsence::Stopped(3_600)));
    fixture.cluster.silence_host(ONE);
}

fn outcomes(fixture: &Fixture, alert: &Alert) -> Vec<FailoverOutcome> {
    affected_servers(fixture.hosting(), alert, true)
        .iter()
        .filter_map(|row| row.outcome)
        .collect()
}

#[test]
fn a_fenced_server_of_a_failed_host_is_shown_as_unknown_as_answering_or_as_failing_over() {
    type Failure = (AlertKind, fn(&mut Fixture));
    let failures: [Failure; 4] = [
        (AlertKind::HostInactive, |fixture| {
            fixture.cluster.silence_host(ONE)
        }),
        (AlertKind::HostInactive, |fixture| {
            fixture
                .cluster
                .log_lease_policy(ONE, Some(LeaseAbsence::Stopped(10)));
            fixture.cluster.silence_host(ONE);
        }),
        (AlertKind::EnginesDown, |fixture| {
            fixture.cluster.report(
                ONE,
                Report::Capabilities {
                    capabilities: None,
                    lease_seconds: 20,
                },
            );
        }),
        (AlertKind::HostStalled, |fixture| {
            fixture.cluster.report_fault(ONE, HostFault::Stalled, true)
        }),
    ];
    for (kind, fail) in failures {
        let mut fixture = armed_fixture();
        fail(&mut fixture);
        assert_eq!(
            outcomes(&fixture, &fixture.listed(kind).unwrap()),
            [FailoverOutcome::Unknown],
            "{kind:?}"
        );

        report_server_answers(&mut fixture, true);
        let alert = fixture.listed(kind).unwrap();
        assert_eq!(
            outcomes(&fixture, &alert),
            [FailoverOutcome::StaysPluggedIn],
            "{kind:?}"
        );
        assert_eq!(alert.error, "pbx answers and runs on");
        assert!(
            !alert.text.contains("self-fenced") && !alert.remedy.contains("takeover"),
            "{alert:?}"
        );
        assert_eq!(
            off_network_cause(fixture.cluster.state(), fixture.cluster.server("pbx"), None),
            None
        );

        report_server_answers(&mut fixture, false);
        let alert = fixture.listed(kind).unwrap();
        assert_eq!(
            (alert.severity, outcomes(&fixture, &alert)),
            (Severity::Critical, vec![FailoverOutcome::FailsOver(TWO)])
        );
    }
}

#[test]
fn a_long_lease_neither_ends_a_fenced_server_nor_hides_its_silence() {
    let mut fixture = armed_fixture();
    stop_palisade(&mut fixture);
    report_server_answers(&mut fixture, true);
    let alert = fixture.listed(AlertKind::HostInactive).unwrap();
    assert!(
        alert.text.ends_with("; its servers answer and run on") && alert.servers.is_empty(),
        "{alert:?}"
    );
    report_server_answers(&mut fixture, false);
    assert_eq!(
        outcomes(&fixture, &fixture.listed(AlertKind::HostInactive).unwrap()),
        [FailoverOutcome::FailsOver(TWO)]
    );
    fixture.cluster.report_fault(TWO, HostFault::Stalled, true);
    assert!(fixture.listed(AlertKind::FailoverHeld).is_some());
}

#[test]
fn the_alert_and_the_gap_about_a_standby_that_phones_do_not_reach_name_the_cause() {
    let elsewhere = GuestPath {
        gateway: Some(mac(8)),
        peers: vec![(ONE, false)],
        ..GuestPath::default()
    };
    for (path, cause) in [
        (
            GuestPath {
                filter: Some(BridgeFilter::Docker),
                ..good_path(TWO)
            },
            "DOCKER-USER",
        ),
        (
            GuestPath {
                filter: Some(BridgeFilter::Ufw),
                ..good_path(TWO)
            },
            "ufw route allow",
        ),
        (GuestPath::default(), "VLAN"),
        (elsewhere, "another subnet"),
    ] {
        let mut fixture = armed_fixture();
        report_path(&mut fixture.cluster, TWO, path);
        fixture
            .cluster
            .report_fault(TWO, HostFault::Uplink("lan".to_owned()), true);
        let alert = fixture.listed(AlertKind::UplinkDown).unwrap();
        assert!(alert.remedy.contains(cause), "{alert:?}");
        assert_eq!(fixture.listed(AlertKind::FenceUnheard), None);
        fixture
            .cluster
            .expect_gap(GapKind::StandbyUnreached, "network list");
        let reason = Readiness::of(fixture.hosting(), &fixture.view, |_| true).gaps[0]
            .reason(fixture.hosting());
        assert!(
            reason.contains("at host2, ") && reason.contains(cause),
            "{reason}"
        );
    }
}

#[test]
fn a_failed_probe_alone_is_no_fault_and_leaves_the_server_to_the_majority() {
    for host in [ONE, TWO] {
        let mut fixture = armed_fixture();
        report_path(&mut fixture.cluster, host, GuestPath::default());
        let state = fixture.cluster.state();
        let lan = state.networks().network("lan").unwrap();
        let is_lost = |lacks_carrier, verdict| {
            state
                .networks()
                .uplink_report(host, lan, Some(lacks_carrier), verdict)
                .is_some()
        };
        assert!(!is_lost(false, Some(ProbeVerdict::Outvoted)) && !is_lost(false, None));
        assert!(
            is_lost(false, Some(ProbeVerdict::Lost)) && is_lost(true, Some(ProbeVerdict::Outvoted))
        );
        assert_eq!(state.networks().path_trouble(host, lan), None);

        fixture.cluster.run_due_work();
        let reasons =
            Vec::from_iter(servers_fenced_by_majority(fixture.hosting(), |_| true).into_keys());
        assert_eq!(reasons[0].name, "gateway_silent");
        assert!(
            reasons[0].detail.ends_with(&format!("host{host}")),
            "{reasons:?}"
        );
        assert_eq!(fixture.listed(AlertKind::UplinkDown), None);
    }
}

#[test]
fn a_server_that_is_left_to_the_majority_is_named_without_a_gap_or_an_alert() {
    let reasons = |fixture: &Fixture| {
        Vec::from_iter(
            servers_fenced_by_majority(fixture.hosting(), |_| true)
                .into_keys()
                .map(|reason| reason.name),
        )
    };
    assert_eq!(
        reasons(&Fixture::new()),
        [""; 0],
        "a server without copies has no lease"
    );
    assert_eq!(reasons(&armed_fixture()), [""; 0]);
    let mut fixture = Fixture::of(Cluster::protected(FailoverMode::Automatic));
    fixture.cluster.report_bridges(&[BridgeState::Missing; 3]);
    assert_eq!(
        (reasons(&fixture), fixture.cluster.gaps()),
        (vec!["no_single_gateway"], vec![])
    );

    let mut fixture = armed_fixture();
    choose_fence(&mut fixture.cluster, NetworkFence::Majority);
    fixture.cluster.run_due_work();
    assert_eq!(
        (reasons(&fixture), fixture.cluster.gaps()),
        (vec!["chosen"], vec![])
    );
}
