//! Networks that span the hosts or are routed, their hooks, and forwards.

use std::net::{IpAddr, Ipv4Addr};

use engine_protocol::HookResult;
use projections::alerts::readiness_report::GapKind;
use projections::networks::plan::routing::claims;
use projections::servers::plan::run_config::run_config;

use crate::compute::*;

/// The first and the last port of a range.
type FirstAndLastPort = (u16, u16);

pub(in crate::compute) const PUBLIC: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 0));

fn public_network(range: &str, gateway: &str, bridge: &str) -> ServerNetwork {
    let range = range.parse().unwrap();
    let gateway = gateway.parse().unwrap();
    ServerNetwork {
        range,
        gateway,
        bridge: bridge.to_owned(),
        ..network("public", "10.9.0.0/24", SYSTEM)
    }
}

fn add_routed(network: ServerNetwork, hook: Option<&str>) -> ComputeCommand {
    let routing = NewRouting {
        is_routed: true,
        on_move: hook.map(str::to_owned),
    };
    ComputeCommand::Routing(RoutingCommand::AddNetwork {
        network,
        services: Default::default(),
        policy: Default::default(),
        routing,
    })
}

pub(in crate::compute) fn add_public(hook: Option<&str>) -> ComputeCommand {
    add_routed(
        public_network("203.0.113.0/30", "169.254.1.1", "pal-public"),
        hook,
    )
}

pub(in crate::compute) fn span(name: &str, spans: bool) -> ComputeCommand {
    ComputeCommand::Routing(RoutingCommand::Change {
        name: name.to_owned(),
        spans: Some(spans),
        on_move: None,
    })
}

pub(in crate::compute) fn forward(
    server: ServerId,
    range: FirstAndLastPort,
    to_port: u16,
    at: Option<IpAddr>,
) -> ComputeCommand {
    let (first, last) = range;
    let forward = Forward {
        protocol: Protocol::Udp,
        ports: PortRange { first, last },
        to_port,
    };
    ComputeCommand::Routing(RoutingCommand::AddForward {
        server,
        forward,
        address: at,
    })
}

pub(in crate::compute) fn new_on(network: &str, name: &str, host: HostId) -> NewServer {
    NewServer {
        host: Some(host),
        nic: NicRequest {
            network: Some(network.to_owned()),
            ..Default::default()
        },
        ..new(name)
    }
}

impl Cluster {
    pub(in crate::compute) fn forward_pbx(&mut self, hook: Option<&str>) {
        self.report_bridges(&[BridgeState::Missing; 3]);
        self.grant(add_public(hook));
        self.grant(forward(self.pbx, (5060, 5060), 5060, Some(PUBLIC)));
        self.observe("pbx", Condition::Running(None));
    }

    pub(in crate::compute) fn end_hook(
        &mut self,
        host: HostId,
        problem: Option<&str>,
    ) -> Vec<Event> {
        let generation = claims(self.state().networks(), host)[0].generation;
        self.report(
            host,
            Report::Hook(HookResult {
                address: PUBLIC,
                generation,
                problem: problem.map(str::to_owned),
            }),
        )
    }

    fn claims_per_host(&self) -> [usize; 3] {
        [ONE, TWO, THREE].map(|host| claims(self.state().networks(), host).len())
    }

    fn why_unreachable(&self, name: &str) -> Option<Unreachable> {
        self.state()
            .networks()
            .unreachable_address(self.server(name))
            .map(|(_, cause)| cause)
    }

    pub(in crate::compute) fn move_pbx(&mut self, to: HostId) {
        self.remove_leftovers(to);
        self.complete(ComputeCommand::Move {
            server: self.pbx,
            to: Some(to),
        });
        self.observe("pbx", Condition::Running(None));
    }
}

#[test]
fn every_address_of_a_routed_range_is_given_but_that_of_forwards() {
    let mut cluster = Cluster::new();
    cluster.forward_pbx(None);
    for last in 1..=3 {
        cluster.create(new_on("public", &format!("p{last}"), TWO));
        let nic = run_config(
            cluster.state().servers(),
            &cluster.server(&format!("p{last}")).profile,
            "main",
        )
        .nic
        .unwrap();
        assert_eq!(
            (nic.address.to_string(), nic.awaits_bridge),
            (format!("203.0.113.{last}/32"), false)
        );
    }
    cluster.refuse(
        create(new_on("public", "more", ONE)),
        "network_full",
        "public",
    );
    assert_eq!(cluster.claims_per_host(), [1, 3, 0]);
}

#[test]
fn no_host_takes_the_address_of_a_providers_gateway() {
    let mut cluster = Cluster::new();
    let single = |bridge| public_network("203.0.113.7/32", "198.51.100.1", bridge);
    for (command, expected_text) in [
        (
            ComputeCommand::add_plain_network(single("pal-public")),
            "--bridge br0",
        ),
        (
            add_routed(single("pal-public"), None),
            "each host is the gateway",
        ),
        (add_public(Some("/bin/sh")), "is not the name of a hook"),
    ] {
        assert!(
            cluster
                .try_command(command)
                .unwrap_err()
                .to_string()
                .contains(expected_text),
            "{expected_text}"
        );
    }
    cluster.grant(ComputeCommand::add_plain_network(single("br7")));
    cluster.report(
        ONE,
        Report::Bridges(vec![(single("br7"), BridgeState::Missing)]),
    );
    assert_eq!(
        (
            cluster
                .state()
                .networks()
                .is_cluster_internal(&single("br7")),
            cluster
                .state()
                .networks()
                .address_failover_of(&single("br7"))
        ),
        (Some(false), AddressFailover::No)
    );
}

#[test]
fn a_hook_runs_after_each_move_and_a_late_success_counts_for_nothing() {
    let mut cluster = Cluster::new();
    cluster.forward_pbx(Some("switch"));
    let late_success = Report::Hook(HookResult {
        address: PUBLIC,
        generation: claims(cluster.state().networks(), ONE)[0].generation,
        problem: None,
    });
    assert_eq!(
        [1, 2].map(|_| cluster.end_hook(ONE, Some("no answer")).len()),
        [1, 0]
    );
    assert_eq!(
        cluster.why_unreachable("pbx"),
        Some(Unreachable::HookFailed)
    );
    cluster.end_hook(ONE, None);
    assert_eq!(
        (
            cluster.why_unreachable("pbx"),
            &claims(cluster.state().networks(), ONE)[0].hook
        ),
        (None, &None)
    );
    cluster.move_pbx(TWO);
    assert_eq!(cluster.claims_per_host(), [0, 1, 0]);
    cluster.move_pbx(ONE);
    assert_eq!(cluster.report(ONE, late_success), []);
    assert_eq!(
        cluster.why_unreachable("pbx"),
        Some(Unreachable::HookPending)
    );
    cluster.report_fault(THREE, HostFault::Route("public".to_owned()), true);
    cluster.refuse(
        ComputeCommand::Move {
            server: cluster.pbx,
            to: Some(THREE),
        },
        "host_not_ready",
        "lacks the hook switch",
    );
}

#[test]
fn a_shared_address_leaves_its_host_with_the_last_of_its_servers() {
    let mut cluster = Cluster::new();
    cluster.forward_pbx(None);
    let other = cluster.create(new_on("lan", "other", ONE));
    cluster.grant(forward(other, (5070, 5070), 5060, Some(PUBLIC)));
    cluster.observe("other", Condition::Running(None));
    cluster.move_pbx(TWO);
    cluster.grant(ComputeCommand::Stop {
        server: other,
        grace_seconds: None,
    });
    cluster.silence_host(ONE);
    assert_eq!(
        (cluster.claims_per_host(), cluster.why_unreachable("pbx")),
        ([1, 0, 0], Some(Unreachable::HostDown))
    );
    cluster.revive(ONE);
    cluster.observe("other", Condition::Stopped(None));
    assert_eq!(
        (cluster.claims_per_host(), cluster.why_unreachable("pbx")),
        ([0, 1, 0], None)
    );
}

#[test]
fn an_address_stays_until_its_host_has_heard_that_the_last_forward_there_is_gone() {
    let mut cluster = Cluster::new();
    cluster.forward_pbx(None);
    let other = cluster.create(new_on("lan", "other", TWO));
    cluster.grant(forward(other, (5070, 5070), 5060, Some(PUBLIC)));
    cluster.grant(ComputeCommand::Routing(RoutingCommand::RemoveForward {
        server: cluster.pbx,
        protocol: Protocol::Udp,
        ports: PortRange::single(5060),
    }));
    assert_eq!(cluster.claims_per_host(), [0, 0, 0]);
    cluster.observe("pbx", Condition::Running(None));
    assert_eq!(cluster.claims_per_host(), [0, 1, 0]);
}

#[test]
fn a_forward_takes_no_port_that_is_in_use_and_at_a_host_it_is_a_gap() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    cluster.grant(forward(cluster.pbx, (10_000, 10_199), 10_000, None));
    for (ports, to_port, expected_text) in [
        ((4_000, 5_000), 4_000, "use port 4789"),
        ((40_000, 40_000), 5_060, "from 32768 on"),
        (
            (10_199, 10_300),
            10_199,
            "overlaps udp 10000-10199 of 10.1.0.101",
        ),
        ((5_060, 5_060), 10_000, "overlaps"),
        ((6_000, 6_010), 7_000, "single port"),
        ((6_000, 5_000), 6_000, "is no port or range"),
    ] {
        let refusal = cluster
            .try_command(forward(cluster.pbx, ports, to_port, None))
            .unwrap_err()
            .to_string();
        assert!(refusal.contains(expected_text), "{refusal}");
    }
    assert!(
        cluster
            .try_command(span("lan", false))
            .unwrap_err()
            .to_string()
            .contains("forwards")
    );
    cluster.expect_gap(
        GapKind::ForwardAtHost,
        "network add PUBLIC ADDRESS/32 --routed --on-move HOOK",
    );
    cluster.complete(clone_of(cluster.pbx, "copy"));
    let has_outside = |name| {
        run_config(
            cluster.state().servers(),
            &cluster.server(name).profile,
            "main",
        )
        .outside
        .is_some()
    };
    assert_eq!(["pbx", "copy"].map(has_outside), [true, false]);
}

#[test]
fn the_servers_of_a_network_that_ends_at_each_host_stay_together() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    cluster.grant(span("lan", false));
    cluster.expect_gap(GapKind::AddressStays, "network set lan --span on");
    cluster.complete(
        create(NewServer {
            host: None,
            ..new("db")
        })
        .on_any_host(),
    );
    assert_eq!(
        (
            cluster.server("db").place.host,
            cluster.state().failover().balancing_moves().len()
        ),
        (ONE, 0)
    );
    assert_eq!(
        cluster
            .state()
            .networks()
            .move_warnings(cluster.server("pbx"))[0]
            .0,
        MoveWarning::PartsServers
    );
    cluster.silence_host(ONE);
    let hold = |cluster: &Cluster| {
        cluster
            .state()
            .failover()
            .failover_decision(cluster.server("pbx"), cluster.world.now)
            .unwrap()
            .err()
    };
    assert_eq!(hold(&cluster), Some(FailoverHold::AddressStays));
    cluster.grant(span("lan", true));
    assert_eq!(hold(&cluster), None);
}
