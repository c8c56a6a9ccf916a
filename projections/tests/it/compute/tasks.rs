//! Steps, epochs, leases, and what becomes of a task whose host is gone.

mod idle;
mod reconciler;
mod second_steps;
pub(super) mod updates;

use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse};
use projections::tasks::plan::servers::may_start;

use super::*;

impl Cluster {
    /// Why the newest task failed.
    fn failure_code(&self) -> Option<ProblemCode> {
        if let (_, TaskOutcome::Failed(problem)) = self.task().end? {
            Some(problem.code)
        } else {
            None
        }
    }

    fn renewed_and_released_leases(&self, host: HostId) -> (usize, usize) {
        let grant = self.first_grant(host);
        (grant.renewed.len(), grant.released.len())
    }
}

#[test]
fn a_late_repeated_or_foreign_report_changes_nothing() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    let task = cluster.task().id;
    let steps = cluster.task().steps().to_vec();
    for due_step in &steps {
        let host = cluster.task().host();
        for (step, result) in steps.iter().flat_map(|step| {
            [
                (*step, Ok(Output::Done)),
                (*step, step_failure(ProblemCode::NoSpace)),
            ]
        }) {
            let report = |failures| Report::Step {
                task,
                step,
                failures,
                result: result.clone(),
            };
            assert_eq!(
                [
                    cluster.report(THREE, report(0)),
                    cluster.report(host, report(1))
                ],
                [[], []]
            );
            assert!(step == *due_step || cluster.report(host, report(0)).is_empty());
        }
        let lapsed = Report::Step {
            task,
            step: *due_step,
            failures: 0,
            result: Ok(Output::Lapsed),
        };
        assert_eq!(cluster.report(TWO, lapsed), []);
        assert_eq!(
            cluster.server("pbx").place.host,
            if *due_step == Step::Start { TWO } else { ONE }
        );
        cluster.report_step_result(Ok(Output::Done));
    }
    assert_eq!(cluster.server("pbx").place.host, TWO);
    cluster.refuse(
        ComputeCommand::Cancel(task),
        "cannot_cancel",
        "has completed already",
    );
    let (model, views) = crate::world::replay(&cluster.world.log);
    assert_eq!(
        projections::model::state_hash(&model, &views),
        cluster.world.hash()
    );
}

#[test]
fn trouble_that_may_pass_gets_three_more_attempts() {
    let mut cluster = Cluster::new();
    cluster.grant(create(new("other")));
    for seconds in [0, 2, 5, 10] {
        assert_eq!(
            cluster.planned(ONE, &[])[0].after,
            Duration::from_secs(seconds)
        );
        cluster.report_step_result(step_failure(ProblemCode::EnginesUnreachable));
    }
    assert_eq!(
        (
            cluster.failure_code(),
            cluster.state().inventory().server_named("other")
        ),
        (Some(ProblemCode::EnginesUnreachable), None)
    );
}

#[test]
fn the_stop_of_a_move_fences_a_start_that_is_still_on_its_way() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.work_until(Some(Step::Send));
    let [
        Action::Transfer(sent),
        Action::Request(EngineRequest::Start(start, _), _),
    ] = &cluster.actions(ONE)[..]
    else {
        panic!()
    };
    assert_eq!(
        sent.epoch_token, *start,
        "the transfer does not keep the server from starting"
    );
    cluster.work_until(Some(Step::Stop));
    let [Action::Request(EngineRequest::Stop(stop, 60), _), ..] = cluster.actions(ONE)[..] else {
        panic!()
    };
    assert!(start.epoch < stop.epoch);
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    assert!(stop.epoch < cluster.server("pbx").epoch);
}

#[test]
fn a_takeover_ends_the_lease_and_waits_for_it_and_for_the_grace_period() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.renewed_and_released_leases(ONE), (0, 1));
    cluster.refuse(
        cluster.takeover(false),
        "no_recovery_point",
        "palisade server points pbx",
    );
    cluster.replicate();
    let [Action::StartLeased(start)] = &cluster.actions(ONE)[..] else {
        panic!()
    };
    assert!(
        may_start(cluster.state().tasks(), start)
            && cluster.renewed_and_released_leases(ONE) == (1, 0)
    );
    cluster.grant(ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange {
            grace_seconds: Some(5),
            ..ServerChange::default()
        },
        options: Vec::new(),
    });
    cluster.take_over(true);
    assert!(
        !may_start(cluster.state().tasks(), start)
            && cluster.renewed_and_released_leases(ONE) == (0, 0)
    );
    let wait_seconds = |cluster: &Cluster| cluster.planned(TWO, &[])[0].after.as_secs();
    assert_eq!(
        wait_seconds(&cluster),
        20 + 60 + 10,
        "a host that answers is not forced"
    );
    cluster.refuse(cluster.takeover(false), "vps_busy", "(takeover)");
    cluster.silence_host(ONE);
    assert_eq!(cluster.run_due_work(), []);
    cluster.grant(cluster.takeover(true));
    let wipe = cluster.planned(TWO, &[]).remove(0);
    cluster.report(
        TWO,
        wipe.report_of_answer(Ok(EngineResponse::Done)).unwrap(),
    );
    cluster.work_until(Some(Step::Stop));
    assert_eq!(wait_seconds(&cluster), 0);
}

#[test]
fn the_silence_of_a_host_without_leases_lets_only_a_forced_takeover_go_on() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: Some(capabilities()),
            lease_seconds: 0,
        },
    );
    cluster.silence_host(ONE);
    cluster.refuse(
        cluster.takeover(false),
        "host_inactive",
        "--i-know-the-source-is-off",
    );
    cluster.order(CommandBody::MarkHostActive { host: ONE });
    cluster.take_over(false);
    let task = cluster.task().id;
    let step = Step::Stop;
    let result = Ok(Output::Lapsed);
    assert_eq!(cluster.actions(TWO), []);
    assert_eq!(
        cluster.report(
            TWO,
            Report::Step {
                task,
                step,
                failures: 0,
                result
            }
        ),
        []
    );
    cluster.silence_host(ONE);
    cluster.grant(cluster.takeover(true));
    let wipe = cluster.planned(TWO, &[]).remove(0);
    cluster.report(
        TWO,
        wipe.report_of_answer(Ok(EngineResponse::Done)).unwrap(),
    );
    cluster.work_until(Some(Step::Stop));
    assert!(matches!(cluster.actions(TWO)[..], [Action::Report(_)]));
}

#[test]
fn a_takeover_starts_a_stopped_server_without_waiting() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: None,
    });
    let server = cluster.pbx;
    let generation = cluster.server("pbx").generation;
    cluster.report(
        ONE,
        Report::Condition {
            server,
            generation,
            condition: Condition::Stopped(None),
        },
    );
    cluster.take_over(false);
    assert!(cluster.planned(TWO, &[])[0].after.is_zero());
    cluster.work_until(None);
    assert!(cluster.server("pbx").is_on && cluster.server("pbx").place.host == TWO);
}

#[test]
fn a_takeover_fails_if_its_source_has_trouble_with_the_stop_and_then_falls_silent() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.take_over(false);
    cluster.report_step_result(step_failure(ProblemCode::EnginesUnreachable));
    assert_eq!(cluster.actions(TWO), []);
    cluster.silence_host(ONE);
    cluster.run_due_work();
    assert_eq!(cluster.failure_code(), Some(ProblemCode::HostInactive));
}

#[test]
fn a_new_server_goes_to_another_host_but_not_back_to_one_with_its_remains() {
    let mut cluster = Cluster::new();
    cluster.grant(create(new("other")));
    for (lost, next) in [(ONE, TWO), (TWO, THREE)] {
        cluster.silence_host(lost);
        cluster.run_due_work();
        assert_eq!(cluster.task().host(), next);
        cluster.order(CommandBody::MarkHostActive { host: lost });
    }
    cluster.silence_host(THREE);
    cluster.run_due_work();
    assert_eq!(
        (
            cluster.failure_code(),
            cluster.state().inventory().leftovers().count()
        ),
        (Some(ProblemCode::HostInactive), 3)
    );
}

#[test]
fn a_removed_host_gets_no_server() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.work_until(Some(Step::MakeVolume));
    assert!(
        cluster
            .world
            .submit(CommandBody::RemoveHost { host: ONE })
            .is_err()
    );
    cluster.order(CommandBody::RemoveHost { host: TWO });
    assert_eq!(cluster.report_step_result(Ok(Output::Done)), []);
    cluster.run_due_work();
    assert_eq!(
        (cluster.failure_code(), cluster.server("pbx").place.host),
        (Some(ProblemCode::HostInactive), ONE)
    );
}

#[test]
fn a_task_does_not_wait_for_ever_for_an_old_volume_behind_a_dead_engine_service() {
    let mut cluster = Cluster::new();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: None,
    });
    assert_eq!(
        cluster
            .state()
            .inventory()
            .host_with_blocking_leftover(&cluster.task()),
        Some(ONE)
    );
    cluster.world.advance_seconds(31);
    assert_eq!(cluster.run_due_work(), []);
    cluster.report(
        ONE,
        Report::Capabilities {
            capabilities: None,
            lease_seconds: 20,
        },
    );
    cluster.run_due_work();
    assert_eq!(
        cluster.failure_code(),
        Some(ProblemCode::EnginesUnreachable)
    );
}

#[test]
fn a_restore_test_goes_on_when_its_server_is_deleted() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.grant(ComputeCommand::RestoreTestOnHost {
        server: cluster.pbx,
        host: TWO,
    });
    cluster.work_until(Some(Step::Try));
    cluster.grant(ComputeCommand::Delete(cluster.pbx));
    cluster.report_step_result(Ok(Output::Done));
    cluster.report_step_result(Ok(Output::Done));
    let Action::Request(EngineRequest::TestBoot(_, definition), _) = &cluster.actions(TWO)[0]
    else {
        panic!()
    };
    assert_eq!(definition.nic.as_ref().unwrap().bridge, None);
}

#[test]
fn a_start_that_fails_again_is_written_down_once() {
    let mut cluster = Cluster::new();
    let failed = |text| Condition::Failed(Problem::new(ProblemCode::EngineFailed, text));
    assert_eq!(cluster.observe("pbx", failed("process 7 ended")).len(), 1);
    assert_eq!(cluster.observe("pbx", failed("process 8 ended")), []);
    assert_eq!(
        cluster.state().inventory().state_of(cluster.server("pbx")),
        ServerPhase::Failed
    );
    cluster.grant(ComputeCommand::Start(cluster.pbx));
    assert_eq!(cluster.observe("pbx", failed("process 9 ended")).len(), 1);
}

#[test]
fn a_former_host_keeps_the_lease_until_it_has_removed_the_volume() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.complete(cluster.takeover_from_point());
    while let Some(planned) = cluster.planned(ONE, &[]).pop() {
        assert_eq!(cluster.renewed_and_released_leases(ONE), (0, 0));
        cluster.report(
            ONE,
            planned.report_of_answer(Ok(EngineResponse::Done)).unwrap(),
        );
    }
    assert_eq!(cluster.renewed_and_released_leases(ONE), (0, 1));
    assert!(
        cluster
            .state()
            .inventory()
            .points()
            .any(|point| point.purpose == SnapshotPurpose::Diverged)
    );
}
