//! Test cases for alerts about hosts: what the log knows of them, and what they report in their
//! pings.

use projections::cluster::SystemTest;
use projections::cluster::host_status::{Danger, DiskState, FirewallMode};

use super::*;

pub(super) const ROWS: &[Row] = &[
    (
        AlertKind::NoLeader,
        |fixture| fixture.view.leader = None,
        |fixture| fixture.view.leader = Some(TWO),
    ),
    (
        AlertKind::HostInactive,
        |fixture| fixture.cluster.silence_host(THREE),
        |fixture| fixture.cluster.revive(THREE),
    ),
    (
        AlertKind::EnginesDown,
        |fixture| {
            fixture.cluster.report(
                ONE,
                Report::Capabilities {
                    capabilities: None,
                    lease_seconds: 20,
                },
            );
        },
        |fixture| {
            fixture.cluster.report(
                ONE,
                Report::Capabilities {
                    capabilities: Some(capabilities()),
                    lease_seconds: 20,
                },
            );
        },
    ),
    (
        AlertKind::HostStalled,
        |fixture| report_fault(fixture, HostFault::Stalled, true),
        |fixture| report_fault(fixture, HostFault::Stalled, false),
    ),
    (
        AlertKind::UplinkDown,
        |fixture| report_fault(fixture, HostFault::Uplink("lan".to_owned()), true),
        |fixture| report_fault(fixture, HostFault::Uplink("lan".to_owned()), false),
    ),
    (
        AlertKind::TunnelDown,
        |fixture| report_fault(fixture, HostFault::Tunnel(TWO), true),
        |fixture| report_fault(fixture, HostFault::Tunnel(TWO), false),
    ),
    (
        AlertKind::TunnelExposed,
        |fixture| {
            fixture.cluster.report_bridges(&[BridgeState::Missing; 3]);
            fixture.cluster.report(
                ONE,
                crate::compute::networks::encryption::encryption_report(TWO, None),
            );
        },
        |fixture| {
            fixture.cluster.report(
                ONE,
                crate::compute::networks::encryption::encryption_report(TWO, Some(KeySlot::Odd)),
            );
            fixture.cluster.report(
                TWO,
                crate::compute::networks::encryption::encryption_report(ONE, Some(KeySlot::Odd)),
            );
        },
    ),
    (AlertKind::RouteMissing, lack_a_hook, |fixture| {
        report_fault(fixture, HostFault::Route("public".to_owned()), false)
    }),
    (AlertKind::AddressUnreachable, fail_a_hook, |fixture| {
        fixture.cluster.end_hook(ONE, None);
    }),
    (
        AlertKind::ForwardsLost,
        |fixture| fixture.cluster.restore_after_a_neighbour_took_the_port(),
        |fixture| {
            let command = RoutingCommand::MoveForwards {
                server: fixture.cluster.server("pbx").id,
                address: None,
            };
            fixture.cluster.grant(ComputeCommand::Routing(command));
        },
    ),
    (
        AlertKind::CertificateNameLost,
        |fixture| fixture.cluster.hand_over_with_a_name(),
        |fixture| {
            fixture
                .cluster
                .grant(ComputeCommand::Certificate(CertificateCommand::Add {
                    name: "pbx.example.com".to_owned(),
                    server: None,
                }));
        },
    ),
    (
        AlertKind::AuthorityEnding,
        |fixture| {
            fixture.facts.authority_expires_at = Some(
                fixture
                    .cluster
                    .world
                    .now
                    .after(projections::common::times::DAY * 364),
            )
        },
        |fixture| {
            fixture.facts.authority_expires_at = Some(
                fixture
                    .cluster
                    .world
                    .now
                    .after(projections::common::times::DAY * 400),
            )
        },
    ),
    (AlertKind::NetworkSplit, split_a_network, |fixture| {
        fixture
            .cluster
            .grant(crate::compute::networks::routing::span("lan", true));
    }),
    (
        AlertKind::CertificateFailing,
        |fixture| fixture.cluster.add_certificate_name().fail_order(None),
        |fixture| fixture.cluster.issue(90).install(None),
    ),
    (
        AlertKind::CertificateFailing,
        |fixture| {
            fixture
                .cluster
                .add_certificate_name()
                .issue(90)
                .install(Some("no space"))
        },
        |fixture| fixture.cluster.install(None),
    ),
    (
        AlertKind::CertificateExpired,
        |fixture| {
            fixture
                .cluster
                .add_certificate_name()
                .issue(0)
                .install(None)
        },
        |fixture| fixture.cluster.issue(90).install(None),
    ),
    (
        AlertKind::FailoverHeld,
        lose_an_uncopied_server,
        |fixture| fixture.cluster.revive(ONE),
    ),
    (
        AlertKind::ServerStranded,
        force_a_host_out,
        take_over_by_force,
    ),
    (AlertKind::DrainStuck, fail_a_drain, |fixture| {
        fixture.cluster.grant(ComputeCommand::Undrain {
            host: ONE,
            idle_seconds: 600,
        });
    }),
    (
        AlertKind::PoolNearlyFull,
        |fixture| {
            fixture.cluster.report_capacity(ONE, 8, 1);
        },
        |fixture| {
            fixture.cluster.report_capacity(ONE, 8, 50);
        },
    ),
    (
        AlertKind::HostDiskFull,
        |fixture| fixture.second_host_status().disk = DiskState::Low,
        |fixture| fixture.second_host_status().disk = DiskState::Ample,
    ),
    (
        AlertKind::HostDiskNearlyFull,
        |fixture| fixture.second_host_status().is_disk_filling = true,
        |fixture| fixture.second_host_status().is_disk_filling = false,
    ),
    (
        AlertKind::FirewallFailing,
        |fixture| fixture.second_host_status().firewall.mode = FirewallMode::Failing,
        enforce,
    ),
    (
        AlertKind::NotDropping,
        |fixture| fixture.second_host_status().firewall.mode = FirewallMode::WatchOnly,
        enforce,
    ),
    (
        AlertKind::NoSensor,
        |fixture| fixture.second_host_status().sensor.source = "off".to_owned(),
        |fixture| fixture.second_host_status().sensor.source = "eth0".to_owned(),
    ),
    (
        AlertKind::Countries,
        |fixture| fixture.second_host_status().geo.database = None,
        |fixture| {
            fixture.second_host_status().geo.database =
                Some((FileDigest::new([2; 32]), fixture.cluster.world.now))
        },
    ),
    (
        AlertKind::Unprotected,
        |fixture| end_test(fixture, TestOutcome::Unprotected),
        pass_test,
    ),
    (
        AlertKind::Untested,
        |fixture| end_test(fixture, TestOutcome::Unanswered),
        pass_test,
    ),
    (
        AlertKind::Twin,
        |fixture| report_danger(fixture, AlertKind::Twin),
        clear_dangers,
    ),
    (
        AlertKind::Secrets,
        |fixture| report_danger(fixture, AlertKind::Secrets),
        clear_dangers,
    ),
    (
        AlertKind::Clock,
        |fixture| report_danger(fixture, AlertKind::Clock),
        clear_dangers,
    ),
    (
        AlertKind::Webhook,
        |fixture| report_danger(fixture, AlertKind::Webhook),
        clear_dangers,
    ),
    (
        AlertKind::Reports,
        |fixture| report_danger(fixture, AlertKind::Reports),
        clear_dangers,
    ),
    (
        AlertKind::Tls,
        |fixture| report_danger(fixture, AlertKind::Tls),
        clear_dangers,
    ),
    (
        AlertKind::Ports,
        |fixture| report_danger(fixture, AlertKind::Ports),
        clear_dangers,
    ),
    (
        AlertKind::NoReports,
        |fixture| report_danger(fixture, AlertKind::NoReports),
        clear_dangers,
    ),
    (
        AlertKind::Version,
        |fixture| report_danger(fixture, AlertKind::Version),
        clear_dangers,
    ),
];

fn report_fault(fixture: &mut Fixture, fault: HostFault, is_present: bool) {
    let report = fixture
        .cluster
        .state()
        .inventory()
        .fault_report(ONE, fault, is_present)
        .unwrap();
    fixture.cluster.report(ONE, report);
}

fn lack_a_hook(fixture: &mut Fixture) {
    fixture
        .cluster
        .grant(crate::compute::networks::routing::add_public(Some(
            "switch",
        )));
    report_fault(fixture, HostFault::Route("public".to_owned()), true);
}

fn fail_a_hook(fixture: &mut Fixture) {
    fixture.cluster.forward_pbx(Some("switch"));
    fixture.cluster.end_hook(ONE, Some("no answer"));
}

fn split_a_network(fixture: &mut Fixture) {
    fixture.cluster.report_bridges(&[BridgeState::Missing; 3]);
    fixture
        .cluster
        .grant(crate::compute::networks::routing::span("lan", false));
    fixture.cluster.create(NewServer {
        host: Some(TWO),
        ..new("db")
    });
}

fn lose_an_uncopied_server(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::protected(FailoverMode::Automatic));
    fixture.cluster.create(NewServer {
        host: Some(ONE),
        ..new("uncopied")
    });
    fixture.cluster.silence_host(ONE);
}

/// Writes the event by which a forced new cluster removes a host. No command removes a host that
/// has servers.
fn force_a_host_out(fixture: &mut Fixture) {
    fixture.cluster.create(NewServer {
        host: Some(THREE),
        ..new("far")
    });
    fixture.cluster.replicate();
    let world = &mut fixture.cluster.world;
    let command = world.command(1, 0, CommandBody::RemoveHost { host: THREE });
    let events = vec![
        HostRemoved {
            host: THREE,
            by: Actor::System,
        }
        .into(),
    ];
    let entry = command.envelope(events, &world.model, world.now, &mut Salt::default);
    let index = world.model.applied().next();
    world.model.evolve(index, &entry);
    world.views.evolve(index, &entry);
    world.commands.push(command);
    fixture.view.hosts.retain(|host| host.id != THREE);
}

fn take_over_by_force(fixture: &mut Fixture) {
    let server = fixture.cluster.server("far").id;
    let reason = "test".to_owned();
    fixture.cluster.complete(ComputeCommand::Takeover {
        server,
        to: TWO,
        point: None,
        is_forced: true,
        reason,
    });
}

fn fail_a_drain(fixture: &mut Fixture) {
    fixture.cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    fixture.cluster.run_due_work();
    fixture
        .cluster
        .report_step_result(step_failure(ProblemCode::NoSpace));
}

fn enforce(fixture: &mut Fixture) {
    fixture.second_host_status().firewall.mode = FirewallMode::Enforcing;
}

fn end_test(fixture: &mut Fixture, outcome: TestOutcome) {
    let at = fixture.cluster.world.now;
    let test = SystemTest {
        tester: ONE,
        outcome,
        detail: Text::default(),
        at,
        passed: None,
    };
    fixture.view.hosts[1]
        .tests
        .insert(([10, 1, 0, 7], 5060).into(), test);
}

fn pass_test(fixture: &mut Fixture) {
    end_test(fixture, TestOutcome::Passed);
}

/// Makes a host report a danger of this kind, with a long text and no remedy.
fn report_danger(fixture: &mut Fixture, kind: AlertKind) {
    let trouble = ["something is wrong"; 6].join(" and ");
    fixture.second_host_status().dangers.push(Danger {
        host: TWO,
        kind,
        trouble,
        remedy: String::new(),
    });
}

fn clear_dangers(fixture: &mut Fixture) {
    fixture.second_host_status().dangers.clear();
}
