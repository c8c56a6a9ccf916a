//! Who owns a network, and what that means for a host that lacks the network's bridge.

use engine_protocol::EngineRequest;
use log_format::event::BridgeState::{Missing, NotABridge, Other, Own, RangeReached};

use crate::compute::*;

impl Cluster {
    fn lan(&self) -> ServerNetwork {
        self.state().networks().network("lan").unwrap().clone()
    }

    pub(in crate::compute) fn report_bridges(&mut self, states: &[BridgeState]) {
        for (host, state) in [ONE, TWO, THREE].into_iter().zip(states) {
            self.report(host, Report::Bridges(vec![(self.lan(), *state)]));
        }
    }

    fn awaits_bridge(&self) -> bool {
        let [Action::Request(EngineRequest::Start(_, definition), _)] = &self.actions(ONE)[..]
        else {
            panic!()
        };
        definition.nic.as_ref().unwrap().awaits_bridge
    }
}

#[test]
fn a_bridge_is_made_only_if_no_host_had_it_or_reached_its_range() {
    for (states, is_own) in [
        (&[Missing, Missing, Missing][..], Some(true)),
        (&[Missing, Missing], None),
        (&[Missing, Other], Some(false)),
        (&[Missing, NotABridge], Some(false)),
        (&[Missing, Missing, RangeReached], Some(false)),
        (&[Own, Other], Some(false)),
        (&[Own, RangeReached, Missing], Some(true)),
    ] {
        let mut cluster = Cluster::new();
        cluster.report_bridges(states);
        assert_eq!(
            cluster
                .state()
                .networks()
                .is_cluster_internal(&cluster.lan()),
            is_own,
            "{states:?}"
        );
        assert_eq!(cluster.awaits_bridge(), is_own != Some(true), "{states:?}");
    }
}

#[test]
fn a_network_stays_the_administrators_when_its_bridge_is_late_on_every_host() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[Other; 3]);
    cluster.report_bridges(&[Missing; 3]);
    assert!(cluster.awaits_bridge());
}

#[test]
fn a_silent_host_may_have_a_bridge_that_was_named() {
    let mut cluster = Cluster::new();
    cluster.silence_host(THREE);
    let plain = ServerNetwork {
        bridge: "pal-new".to_owned(),
        ..network("new", "10.2.0.0/24", SYSTEM)
    };
    cluster.grant(ComputeCommand::add_plain_network(plain.clone()));
    for host in [ONE, TWO] {
        cluster.report(
            host,
            Report::Bridges(vec![(cluster.lan(), Missing), (plain.clone(), Missing)]),
        );
    }
    assert_eq!(
        [&cluster.lan(), &plain]
            .map(|network| cluster.state().networks().is_cluster_internal(network)),
        [None, Some(true)]
    );
}

#[test]
fn a_host_without_the_bridge_takes_copies_and_no_server() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[Other, Missing, Other]);
    cluster.replicate();
    let point = cluster.task().point();
    let restore = |nic| ComputeCommand::Restore {
        with_trunks: false,
        point,
        name: Some("copy".to_owned()),
        nic,
    };
    for command in [
        ComputeCommand::Move {
            server: cluster.pbx,
            to: Some(TWO),
        },
        cluster.takeover(false),
        create(NewServer {
            host: Some(TWO),
            ..new("other")
        }),
        restore(Some(NicRequest::default())),
    ] {
        cluster.refuse(
            command,
            "bridge_missing",
            "host host2 has no bridge br0 for the network lan",
        );
    }
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_bridge"));
    cluster.complete(restore(None));
    cluster.complete(ComputeCommand::RestoreTestOnHost {
        server: cluster.pbx,
        host: TWO,
    });
    cluster.report_bridges(&[Other, Own, Other]);
    cluster.refuse(
        cluster.takeover(false),
        "bridge_missing",
        "that Palisade made",
    );
    cluster.report_bridges(&[Other; 3]);
    assert_eq!(cluster.protection_gap_of("pbx"), None);
    cluster.grant(cluster.takeover(false));
}

#[test]
fn a_server_that_has_lost_its_bridge_gets_a_start_that_is_no_restart() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    let running = |is_impaired| {
        [Running {
            server: cluster.pbx,
            mac: None,
            is_impaired,
        }]
    };
    assert_eq!(cluster.planned(ONE, &running(false)), []);
    let [planned] = &cluster.planned(ONE, &running(true))[..] else {
        panic!()
    };
    assert!(
        matches!(planned.action, Action::Request(EngineRequest::Start(..), _))
            && !planned.is_restart
    );
    assert!(cluster.planned(ONE, &[])[0].is_restart);
}
