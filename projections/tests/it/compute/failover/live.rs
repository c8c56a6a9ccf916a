//! Virtual machines from an ISO, and their live moves.

use log_format::event::CpuModel;
use projections::alerts::readiness_report::GapKind;

use crate::compute::*;

/// A cluster whose hosts also have a pool of qcow2, and its running machine `vm` on the first.
fn cluster_with_vm() -> (Cluster, ServerId) {
    let mut cluster = Cluster::new();
    for host in [ONE, TWO, THREE] {
        report_kvm(&mut cluster, host, capabilities().virtualization);
    }
    let server = cluster.create(machine("vm", "/srv/disk.qcow2"));
    let generation = cluster.server("vm").generation;
    cluster.report(
        ONE,
        Report::Condition {
            server,
            generation,
            condition: Condition::Running(None),
        },
    );
    (cluster, server)
}

fn report_kvm(cluster: &mut Cluster, host: HostId, virtualization: Virtualization) {
    let mut capabilities = HostCapabilities {
        virtualization,
        ..capabilities()
    };
    capabilities.pools.push(Pool {
        name: "disks".to_owned(),
        kind: StoreKind::Qcow2,
        ..capabilities.pools[0].clone()
    });
    cluster.report(
        host,
        Report::Capabilities {
            capabilities: Some(capabilities),
            lease_seconds: 20,
        },
    );
}

fn machine(name: &str, path: &str) -> NewServer {
    let new = NewServer::named(name, Source::Image(path.to_owned()));
    NewServer {
        engine: Some(EngineKind::Qemu),
        may_emulate: true,
        host: Some(ONE),
        ..new
    }
}

fn migrating() -> (Cluster, ServerId) {
    let (mut cluster, server) = cluster_with_vm();
    cluster.grant(ComputeCommand::MoveLive { server, to: TWO });
    cluster.work_until(Some(Step::Migrate));
    (cluster, server)
}

fn cpu_mismatch() -> Result<Output, Problem> {
    Err(Problem::new(
        ProblemCode::Invalid,
        "its processor lacks avx2",
    ))
}

#[test]
fn an_iso_needs_a_machine_and_a_disk() {
    let (mut cluster, _) = cluster_with_vm();
    let new = machine("new", "/srv/pbx.ISO");
    let disk = vec![ServerOption::Disk(1 << 30)];
    cluster.refuse(create(new.clone()), "invalid_value", "--disk 20G");
    let container = ComputeCommand::Create {
        server: NewServer {
            engine: None,
            ..new.clone()
        },
        options: disk.clone(),
        setup: None,
    };
    cluster.refuse(container, "invalid_value", "--engine qemu");
    cluster.grant(ComputeCommand::Create {
        server: new,
        options: disk,
        setup: None,
    });
    assert_eq!(
        ServerOption::iso(&cluster.server("new").profile.options).unwrap(),
        "/srv/pbx.ISO"
    );
}

#[test]
fn a_host_that_lacks_a_machine_s_processor_model_does_not_get_it_and_is_a_gap() {
    let (mut cluster, server) = cluster_with_vm();
    let [v2, v3] =
        [CpuModel::V2, CpuModel::V3].map(|model| set_option(server, ServerOption::CpuModel(model)));
    report_kvm(&mut cluster, ONE, Virtualization::ActiveUpTo(CpuModel::V2));
    cluster.refuse(v3.clone(), "host_not_ready", "use --cpu-model x86-64-v2");
    report_kvm(&mut cluster, ONE, Virtualization::Active);
    cluster.grant(v3);
    cluster.choose_safe_defaults();
    assert_eq!(cluster.gaps(), []);
    for host in [TWO, THREE] {
        report_kvm(&mut cluster, host, Virtualization::ActiveUpTo(CpuModel::V2));
    }
    cluster.refuse(
        ComputeCommand::MoveLive { server, to: TWO },
        "host_not_ready",
        "lacks features of x86-64-v3",
    );
    cluster.expect_gap(GapKind::StandbyUnfit, "server set vm --cpu-model x86-64-v2");
    cluster.grant(v2);
    assert_eq!(cluster.gaps(), []);
}

#[test]
fn what_cannot_move_live_is_refused_with_the_way_that_works() {
    let (mut cluster, server) = cluster_with_vm();
    cluster.refuse(
        ComputeCommand::MoveLive {
            server: cluster.pbx,
            to: TWO,
        },
        "cannot_move_live",
        "is a container",
    );
    cluster.grant(ComputeCommand::MoveLive { server, to: TWO });
    cluster.work_until(Some(Step::CheckHardware));
    cluster.report_step_result(cpu_mismatch());
    let Some((_, TaskOutcome::Failed(problem))) = cluster.task().end else {
        panic!("it goes on")
    };
    assert!(
        problem.detail.contains("without --live") && problem.detail.contains("avx2"),
        "{problem}"
    );
}

#[test]
fn a_drain_moves_a_machine_that_does_not_fit_at_a_moment_without_a_call() {
    let (mut cluster, server) = cluster_with_vm();
    cluster.grant(ComputeCommand::Drain {
        host: ONE,
        idle_seconds: 600,
    });
    let task = cluster
        .start_due()
        .into_iter()
        .find(|task| task.server() == Some(server))
        .unwrap()
        .id;
    cluster.work_on(task, Some(Step::CheckHardware));
    cluster.report_step_result_of(task, cpu_mismatch());
    cluster.work_on(task, Some(Step::AwaitIdle));
    assert!(
        cluster
            .state()
            .inventory()
            .task(task)
            .unwrap()
            .awaits_idle()
    );
    cluster.work_on(task, None);
    assert_ne!(cluster.server("vm").place.host, ONE);
}

#[test]
fn a_move_that_spares_calls_is_live_for_a_machine_and_waits_if_the_target_does_not_fit() {
    let (mut cluster, server) = cluster_with_vm();
    cluster.grant(ComputeCommand::WhenIdle {
        server,
        work: IdleWork::Move(Some(TWO)),
        idle_seconds: 600,
    });
    assert!(cluster.task().is_live());
    cluster.work_until(Some(Step::CheckHardware));
    cluster.report_step_result(cpu_mismatch());
    cluster.work_until(Some(Step::AwaitIdle));
    assert!(cluster.task().awaits_idle());
}

#[test]
fn a_cancelled_move_ends_as_its_target_says() {
    for (answer, host, outcome) in [
        (Output::Done, ONE, "cancelled"),
        (Output::Arrived(30), TWO, "completed"),
    ] {
        let (mut cluster, _) = migrating();
        cluster.grant(ComputeCommand::Cancel(cluster.task().id));
        assert_eq!(cluster.task().step(), Some(Step::CheckArrival));
        cluster.report_step_result(Ok(answer));
        cluster.work_until(None);
        assert_eq!(
            (
                cluster.server("vm").place.host,
                cluster.task().end.unwrap().1.name()
            ),
            (host, outcome)
        );
    }
}

#[test]
fn a_machine_that_was_reached_and_is_not_after_its_live_move_goes_on_at_its_source() {
    let arrived = || {
        let (mut cluster, server) = cluster_with_vm();
        cluster.report(ONE, Report::SipAnswered { server, port: 5060 });
        cluster.grant(ComputeCommand::MoveLive { server, to: TWO });
        cluster.work_until(Some(Step::CheckService));
        cluster.report_step_result(Ok(Output::Reached));
        cluster.report_step_result(Ok(Output::Arrived(30)));
        cluster.work_until(Some(Step::AwaitService));
        assert_eq!(
            cluster.actions(TWO)[0],
            Action::AwaitArrival(cluster.task().id)
        );
        cluster
    };
    let mut reached = arrived();
    reached.report_step_result(Ok(Output::Done));
    assert_eq!(
        (
            reached.server("vm").place.host,
            reached.task().end.unwrap().1.name()
        ),
        (TWO, "completed")
    );

    let mut cluster = arrived();
    cluster.report_step_result(Err(Problem::new(
        ProblemCode::EngineFailed,
        "its gateway does not answer it",
    )));
    assert_eq!(cluster.task().step(), Some(Step::StopAtTarget));
    assert_eq!(
        cluster.server("vm").place.host,
        TWO,
        "it must not run twice"
    );
    cluster.report_step_result(Ok(Output::Done));
    assert!(
        cluster
            .why_failed()
            .starts_with("vm is not reached on host2, so it goes on at host1")
    );
    assert_eq!(cluster.server("vm").place.host, ONE);
    assert!(
        cluster.task().epoch < cluster.server("vm").epoch,
        "only a later epoch continues the machine"
    );
    let leftover = Vec::from_iter(
        cluster
            .state()
            .inventory()
            .leftovers()
            .map(|(leftover, _)| (leftover.place.host, leftover.remains)),
    );
    assert!(
        matches!(leftover[..], [(TWO, LeftoverKind::Diverged(..))]),
        "{leftover:?}"
    );
}

#[test]
fn a_silent_target_is_outwaited_and_keeps_what_the_machine_may_have_written() {
    let (mut cluster, server) = migrating();
    cluster.report_step_result(Err(Problem::new(ProblemCode::EnginesUnreachable, "gone")));
    assert_eq!(
        cluster.report_step_result(Err(Problem::new(ProblemCode::EnginesUnreachable, "gone"))),
        []
    );
    let planned = planned_actions(cluster.state().tasks(), THREE, Some(&[])).remove(0);
    let Action::Report(lapsed) = planned.action else {
        panic!("{planned:?}")
    };
    assert!(planned.after.as_secs() > 20);
    cluster.report(THREE, lapsed);
    let leftover = Vec::from_iter(
        cluster
            .state()
            .inventory()
            .leftovers()
            .map(|(leftover, _)| (leftover.server, leftover.place.host, leftover.remains)),
    );
    assert!(
        matches!(leftover[..], [(id, TWO, LeftoverKind::Diverged(..))] if id == server),
        "{leftover:?}"
    );
    assert_eq!(cluster.server("vm").place.host, ONE);
}
