//! What alerts and `readiness` say of servers that their gateway fences, and of those that it does
//! not.

use projections::alerts::{FailoverOutcome, off_network};
use projections::decide::ProbeVerdict;
use projections::readiness::{GapKind, Readiness, left_to_majority};

use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::FenceUnheard, isolate_ports, |scene| probe(&mut scene.cluster, TWO, good_path(TWO))),
    (AlertKind::FenceUnheard, isolate_ports, |scene| choose(&mut scene.cluster, NetworkFence::Majority)),
];

fn good_path(host: HostId) -> GuestPath {
    let peers = [ONE, TWO, THREE].into_iter().filter(|peer| *peer != host).map(|peer| (peer, true));
    GuestPath { gateway: Some(mac(9)), has_address: true, peers: peers.collect(), ..GuestPath::default() }
}

fn probe(cluster: &mut Cluster, host: HostId, path: GuestPath) {
    cluster.report(host, Report::Fencing(FencingReport::Paths(vec![("lan".to_owned(), path)])));
}

fn share_a_switch(cluster: &mut Cluster) {
    cluster.see(&[BridgeState::Other; 3]);
    [ONE, TWO, THREE].into_iter().for_each(|host| probe(cluster, host, good_path(host)));
}

fn choose(cluster: &mut Cluster, fence: NetworkFence) {
    cluster.grant(ComputeCommand::Routing(RoutingCommand::SetFence("lan".to_owned(), fence)));
}

/// The gateway fences `pbx`, and the second host stands by.
fn armed() -> Scene {
    let mut scene = Scene::of(Cluster::protected(FailoverMode::Automatic));
    let cluster = &mut scene.cluster;
    share_a_switch(cluster);
    cluster.due();
    let since = cluster.state().fence_of(cluster.pbx).expect("it is not arming").since;
    cluster.report(ONE, Report::Fencing(FencingReport::Staged(vec![(cluster.pbx, since)])));
    assert!(cluster.state().is_armed(cluster.pbx));
    scene
}

fn isolate_ports(scene: &mut Scene) {
    *scene = armed();
    probe(&mut scene.cluster, TWO, GuestPath { peers: vec![(ONE, false)], ..good_path(TWO) });
}

fn ask(scene: &mut Scene, answers: bool) {
    let asked = FencingReport::Asked(vec![(scene.cluster.pbx, ONE, Some(answers))]);
    assert_ne!(scene.cluster.report(TWO, Report::Fencing(asked)), []);
}

fn stop_palisade(scene: &mut Scene) {
    scene.cluster.promise(ONE, Some(LeaseAbsence::Stopped(3_600)));
    scene.cluster.lose(ONE);
}

fn outcomes(scene: &Scene, alert: &Alert) -> Vec<FailoverOutcome> {
    affected(scene.shown(), alert, true).iter().filter_map(|row| row.outcome).collect()
}

#[test]
fn a_fenced_server_of_a_failed_host_is_shown_as_unknown_as_answering_or_as_failing_over() {
    type Failure = (AlertKind, fn(&mut Scene));
    let failures: [Failure; 4] = [
        (AlertKind::HostInactive, |scene| scene.cluster.lose(ONE)),
        (AlertKind::HostInactive, |scene| {
            scene.cluster.promise(ONE, Some(LeaseAbsence::Stopped(10)));
            scene.cluster.lose(ONE);
        }),
        (AlertKind::EnginesDown, |scene| _ = scene.cluster.report(ONE, Report::Capabilities(None, 20))),
        (AlertKind::HostStalled, |scene| scene.cluster.note_fault(ONE, HostFault::Stalled, true)),
    ];
    for (kind, fail) in failures {
        let mut scene = armed();
        fail(&mut scene);
        assert_eq!(outcomes(&scene, &scene.listed(kind).unwrap()), [FailoverOutcome::Unknown], "{kind:?}");

        ask(&mut scene, true);
        let alert = scene.listed(kind).unwrap();
        assert_eq!(outcomes(&scene, &alert), [FailoverOutcome::StaysPluggedIn], "{kind:?}");
        assert_eq!(alert.error, "pbx answers and runs on");
        assert!(!alert.text.contains("self-fenced") && !alert.remedy.contains("takeover"), "{alert:?}");
        assert_eq!(off_network(scene.cluster.state(), scene.cluster.vps("pbx"), None), None);

        ask(&mut scene, false);
        let alert = scene.listed(kind).unwrap();
        assert_eq!((alert.severity, outcomes(&scene, &alert)), (Severity::Critical, vec![FailoverOutcome::FailsOver(TWO)]));
    }
}

#[test]
fn a_long_lease_neither_ends_a_fenced_server_nor_hides_its_silence() {
    let mut scene = armed();
    stop_palisade(&mut scene);
    ask(&mut scene, true);
    let alert = scene.listed(AlertKind::HostInactive).unwrap();
    assert!(alert.text.ends_with("; its servers answer and run on") && alert.servers.is_empty(), "{alert:?}");
    ask(&mut scene, false);
    assert_eq!(outcomes(&scene, &scene.listed(AlertKind::HostInactive).unwrap()), [FailoverOutcome::FailsOver(TWO)]);
    scene.cluster.note_fault(TWO, HostFault::Stalled, true);
    assert!(scene.listed(AlertKind::FailoverHeld).is_some());
}

#[test]
fn the_alert_and_the_gap_about_a_standby_that_phones_do_not_reach_name_the_cause() {
    let elsewhere = GuestPath { gateway: Some(mac(8)), peers: vec![(ONE, false)], ..GuestPath::default() };
    for (path, cause) in [
        (GuestPath { filter: Some(BridgeFilter::Docker), ..good_path(TWO) }, "DOCKER-USER"),
        (GuestPath { filter: Some(BridgeFilter::Ufw), ..good_path(TWO) }, "ufw route allow"),
        (GuestPath::default(), "VLAN"),
        (elsewhere, "another subnet"),
    ] {
        let mut scene = armed();
        probe(&mut scene.cluster, TWO, path);
        scene.cluster.note_fault(TWO, HostFault::Uplink("lan".to_owned()), true);
        let alert = scene.listed(AlertKind::UplinkDown).unwrap();
        assert!(alert.remedy.contains(cause), "{alert:?}");
        assert_eq!(scene.listed(AlertKind::FenceUnheard), None);
        scene.cluster.expect_gap(GapKind::StandbyUnreached, "network list");
        let reason = Readiness::of(scene.shown(), &scene.view, |_| true).gaps[0].reason(scene.shown());
        assert!(reason.contains("at host2, ") && reason.contains(cause), "{reason}");
    }
}

#[test]
fn a_failed_probe_alone_is_no_fault_and_leaves_the_server_to_the_majority() {
    for host in [ONE, TWO] {
        let mut scene = armed();
        probe(&mut scene.cluster, host, GuestPath::default());
        let state = scene.cluster.state();
        let lan = state.network("lan").unwrap();
        let is_lost =
            |lacks_carrier, verdict| state.uplink_report(host, lan, Some(lacks_carrier), verdict).is_some();
        assert!(!is_lost(false, Some(ProbeVerdict::Outvoted)) && !is_lost(false, None));
        assert!(is_lost(false, Some(ProbeVerdict::Lost)) && is_lost(true, Some(ProbeVerdict::Outvoted)));
        assert_eq!(state.path_trouble(host, lan), None);

        scene.cluster.due();
        let reasons = Vec::from_iter(left_to_majority(scene.shown(), |_| true).into_keys());
        assert_eq!(reasons[0].name, "gateway_silent");
        assert!(reasons[0].detail.ends_with(&format!("host{host}")), "{reasons:?}");
        assert_eq!(scene.listed(AlertKind::UplinkDown), None);
    }
}

#[test]
fn a_server_that_is_left_to_the_majority_is_named_without_a_gap_or_an_alert() {
    let reasons = |scene: &Scene| {
        Vec::from_iter(left_to_majority(scene.shown(), |_| true).into_keys().map(|reason| reason.name))
    };
    assert_eq!(reasons(&Scene::new()), [""; 0], "a server without copies has no lease");
    assert_eq!(reasons(&armed()), [""; 0]);
    let mut scene = Scene::of(Cluster::protected(FailoverMode::Automatic));
    scene.cluster.see(&[BridgeState::Missing; 3]);
    assert_eq!((reasons(&scene), scene.cluster.gaps()), (vec!["no_single_gateway"], vec![]));

    let mut scene = armed();
    choose(&mut scene.cluster, NetworkFence::Majority);
    scene.cluster.due();
    assert_eq!((reasons(&scene), scene.cluster.gaps()), (vec!["chosen"], vec![]));
}
