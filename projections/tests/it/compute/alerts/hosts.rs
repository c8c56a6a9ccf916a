//! The rows about hosts: what the log knows of them, and what they say in their pings.

use projections::host_status::{Danger, DiskState, FirewallMode};
use projections::read::SystemTest;

use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::NoLeader, |scene| scene.view.leader = None, |scene| scene.view.leader = Some(TWO)),
    (AlertKind::HostInactive, |scene| scene.cluster.lose(THREE), |scene| scene.cluster.revive(THREE)),
    (
        AlertKind::EnginesDown,
        |scene| _ = scene.cluster.report(ONE, Report::Capabilities(None, 20)),
        |scene| _ = scene.cluster.report(ONE, Report::Capabilities(Some(capabilities()), 20)),
    ),
    (
        AlertKind::HostStalled,
        |scene| report_fault(scene, HostFault::Stalled, true),
        |scene| report_fault(scene, HostFault::Stalled, false),
    ),
    (
        AlertKind::UplinkDown,
        |scene| report_fault(scene, HostFault::Uplink("lan".to_owned()), true),
        |scene| report_fault(scene, HostFault::Uplink("lan".to_owned()), false),
    ),
    (
        AlertKind::TunnelDown,
        |scene| report_fault(scene, HostFault::Tunnel(TWO), true),
        |scene| report_fault(scene, HostFault::Tunnel(TWO), false),
    ),
    (
        AlertKind::TunnelExposed,
        |scene| {
            scene.cluster.see(&[BridgeState::Missing; 3]);
            scene.cluster.report(ONE, encryption::sending(TWO, None));
        },
        |scene| {
            scene.cluster.report(ONE, encryption::sending(TWO, Some(Lane::Odd)));
            scene.cluster.report(TWO, encryption::sending(ONE, Some(Lane::Odd)));
        },
    ),
    (AlertKind::RouteMissing, lack_a_hook, |scene| {
        report_fault(scene, HostFault::Route("public".to_owned()), false)
    }),
    (AlertKind::AddressUnreachable, fail_a_hook, |scene| _ = scene.cluster.end_hook(ONE, None)),
    (
        AlertKind::ForwardsLost,
        |scene| scene.cluster.restore_after_a_neighbour_took_the_port(),
        |scene| {
            let command = RoutingCommand::MoveForwards(scene.cluster.vps("pbx").id, None);
            scene.cluster.grant(ComputeCommand::Routing(command));
        },
    ),
    (
        AlertKind::CertificateNameLost,
        |scene| scene.cluster.hand_over_with_a_name(),
        |scene| {
            scene.cluster.grant(ComputeCommand::Certificate(CertificateCommand::Add(
                "pbx.example.com".to_owned(),
                None,
            )));
        },
    ),
    (
        AlertKind::AuthorityEnding,
        |scene| {
            scene.facts.authority_ends = Some(scene.cluster.world.now.after(projections::times::DAY * 364))
        },
        |scene| {
            scene.facts.authority_ends = Some(scene.cluster.world.now.after(projections::times::DAY * 400))
        },
    ),
    (AlertKind::NetworkSplit, split_a_network, |scene| _ = scene.cluster.grant(routing::span("lan", true))),
    (
        AlertKind::CertificateFailing,
        |scene| scene.cluster.certify().fail_order(None),
        |scene| scene.cluster.issue(90).install(None),
    ),
    (
        AlertKind::CertificateFailing,
        |scene| scene.cluster.certify().issue(90).install(Some("no space")),
        |scene| scene.cluster.install(None),
    ),
    (
        AlertKind::CertificateExpired,
        |scene| scene.cluster.certify().issue(0).install(None),
        |scene| scene.cluster.issue(90).install(None),
    ),
    (AlertKind::FailoverHeld, lose_an_uncopied_server, |scene| scene.cluster.revive(ONE)),
    (AlertKind::ServerStranded, force_a_host_out, take_over_by_force),
    (AlertKind::DrainStuck, fail_a_drain, |scene| _ = scene.cluster.grant(ComputeCommand::Undrain(ONE, 600))),
    (
        AlertKind::PoolNearlyFull,
        |scene| _ = scene.cluster.measure(ONE, 8, 1),
        |scene| _ = scene.cluster.measure(ONE, 8, 50),
    ),
    (
        AlertKind::HostDiskFull,
        |scene| scene.status().disk = DiskState::Low,
        |scene| scene.status().disk = DiskState::Ample,
    ),
    (
        AlertKind::HostDiskNearlyFull,
        |scene| scene.status().is_disk_filling = true,
        |scene| scene.status().is_disk_filling = false,
    ),
    (AlertKind::FirewallFailing, |scene| scene.status().firewall.mode = FirewallMode::Failing, enforce),
    (AlertKind::NotDropping, |scene| scene.status().firewall.mode = FirewallMode::WatchOnly, enforce),
    (
        AlertKind::NoSensor,
        |scene| scene.status().sensor.source = "off".to_owned(),
        |scene| scene.status().sensor.source = "eth0".to_owned(),
    ),
    (
        AlertKind::Countries,
        |scene| scene.status().geo.database = None,
        |scene| scene.status().geo.database = Some((FileDigest::new([2; 32]), scene.cluster.world.now)),
    ),
    (AlertKind::Unprotected, |scene| end_test(scene, TestOutcome::Unprotected), pass_test),
    (AlertKind::Untested, |scene| end_test(scene, TestOutcome::Unanswered), pass_test),
    (AlertKind::Twin, |scene| notice(scene, AlertKind::Twin), notice_nothing),
    (AlertKind::Secrets, |scene| notice(scene, AlertKind::Secrets), notice_nothing),
    (AlertKind::Clock, |scene| notice(scene, AlertKind::Clock), notice_nothing),
    (AlertKind::Webhook, |scene| notice(scene, AlertKind::Webhook), notice_nothing),
    (AlertKind::Reports, |scene| notice(scene, AlertKind::Reports), notice_nothing),
    (AlertKind::Tls, |scene| notice(scene, AlertKind::Tls), notice_nothing),
    (AlertKind::Ports, |scene| notice(scene, AlertKind::Ports), notice_nothing),
    (AlertKind::NoReports, |scene| notice(scene, AlertKind::NoReports), notice_nothing),
    (AlertKind::Version, |scene| notice(scene, AlertKind::Version), notice_nothing),
];

fn report_fault(scene: &mut Scene, fault: HostFault, is_there: bool) {
    let report = scene.cluster.state().fault_report(ONE, fault, is_there).unwrap();
    scene.cluster.report(ONE, report);
}

fn lack_a_hook(scene: &mut Scene) {
    scene.cluster.grant(routing::add_public(Some("switch")));
    report_fault(scene, HostFault::Route("public".to_owned()), true);
}

fn fail_a_hook(scene: &mut Scene) {
    scene.cluster.forward_pbx(Some("switch"));
    scene.cluster.end_hook(ONE, Some("no answer"));
}

fn split_a_network(scene: &mut Scene) {
    scene.cluster.see(&[BridgeState::Missing; 3]);
    scene.cluster.grant(routing::span("lan", false));
    scene.cluster.create(NewVps { host: Some(TWO), ..new("db") });
}

fn lose_an_uncopied_server(scene: &mut Scene) {
    *scene = Scene::of(Cluster::protected(FailoverMode::Automatic));
    scene.cluster.create(NewVps { host: Some(ONE), ..new("uncopied") });
    scene.cluster.lose(ONE);
}

/// No command removes a host that has servers. A forced new cluster writes this event itself.
fn force_a_host_out(scene: &mut Scene) {
    scene.cluster.create(NewVps { host: Some(THREE), ..new("far") });
    scene.cluster.replicate();
    let world = &mut scene.cluster.world;
    let command = world.command(1, 0, CommandBody::RemoveHost { host: THREE });
    let events = vec![HostRemoved { host: THREE, by: Actor::System }.into()];
    let entry = command.envelope(events, (&world.model, world.now), &mut Salt::default);
    let index = world.model.applied().next();
    world.model.evolve(index, &entry);
    world.views.evolve(index, &entry);
    world.commands.push(command);
    scene.view.hosts.retain(|host| host.id != THREE);
}

fn take_over_by_force(scene: &mut Scene) {
    let (vps, reason) = (scene.cluster.vps("far").id, "test".to_owned());
    scene.cluster.complete(ComputeCommand::Takeover { vps, to: TWO, point: None, is_forced: true, reason });
}

fn fail_a_drain(scene: &mut Scene) {
    scene.cluster.grant(ComputeCommand::Drain(ONE, 600));
    scene.cluster.due();
    scene.cluster.answer(trouble(ProblemCode::NoSpace));
}

fn enforce(scene: &mut Scene) {
    scene.status().firewall.mode = FirewallMode::Enforcing;
}

fn end_test(scene: &mut Scene, outcome: TestOutcome) {
    let at = scene.cluster.world.now;
    let test = SystemTest { tester: ONE, outcome, detail: Text::default(), at, passed: None };
    scene.view.hosts[1].tests.insert(([10, 1, 0, 7], 5060).into(), test);
}

fn pass_test(scene: &mut Scene) {
    end_test(scene, TestOutcome::Passed);
}

/// A host names the kind of a danger itself. This one has no remedy, and a long text.
fn notice(scene: &mut Scene, kind: AlertKind) {
    let trouble = ["something is wrong"; 6].join(" and ");
    scene.status().dangers.push(Danger { host: TWO, kind, trouble, remedy: String::new() });
}

fn notice_nothing(scene: &mut Scene) {
    scene.status().dangers.clear();
}
