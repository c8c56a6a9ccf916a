//! A move checks its target before it stops a server, and is reverted if the start fails.

use engine_protocol::EngineRequest;

use crate::compute::*;

impl Cluster {
    fn move_until(&mut self, step: Step) {
        self.grant(ComputeCommand::Move {
            server: self.pbx,
            to: Some(TWO),
        });
        self.work_until(Some(step));
    }

    /// The volumes that hosts have to remove or to keep as a snapshot.
    fn leftover_volumes(&self) -> Vec<(HostId, bool)> {
        let leftover = self
            .state()
            .inventory()
            .leftovers()
            .filter(|(leftover, _)| !matches!(leftover.remains, LeftoverKind::Snapshot(_)));
        leftover
            .map(|(leftover, _)| {
                (
                    leftover.place.host,
                    matches!(leftover.remains, LeftoverKind::Diverged(..)),
                )
            })
            .collect()
    }
}

#[test]
fn a_target_that_fails_its_check_stops_nothing() {
    for step in [Step::CheckTarget, Step::RecheckTarget] {
        let mut cluster = Cluster::new();
        cluster.move_until(step);
        let [
            Action::Request(EngineRequest::CheckRequirements(needs), _),
            ..,
        ] = &cluster.actions(TWO)[..]
        else {
            panic!()
        };
        assert!(needs.is_memory_checked && needs.point.is_some() == (step == Step::RecheckTarget));
        cluster.report_step_result(step_failure(ProblemCode::NoSpace));
        assert_eq!(
            cluster.why_failed(),
            "host host2 cannot run pbx, so nothing was stopped: it broke"
        );
        assert!(cluster.task().output_of(Step::Stop).is_none());
    }
}

#[test]
fn a_running_server_is_not_stopped_for_a_target_that_takes_no_incremental_copy() {
    let full_transfer = || {
        let fallback = Some("the target refused the changes".to_owned());
        Ok(Output::Sent(Transfer {
            base: None,
            fallback,
            resumed_from: 0,
            rate: FAST,
        }))
    };
    let mut cluster = Cluster::new();
    cluster.move_until(Step::SecondSend);
    cluster.report_step_result(full_transfer());
    assert!(
        cluster
            .why_failed()
            .contains("stop it first. The cause: the target refused the changes")
    );

    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: None,
    });
    cluster.move_until(Step::SecondSend);
    cluster.report_step_result(full_transfer());
    cluster.work_until(Some(Step::Start));
    assert!(
        matches!(cluster.actions(TWO)[0], Action::Report(_)),
        "a stopped server is not started"
    );
}

#[test]
fn a_server_that_does_not_start_at_the_target_goes_on_at_its_source() {
    let mut cluster = Cluster::new();
    cluster.move_until(Step::Start);
    assert_eq!(
        (cluster.server("pbx").place.host, cluster.leftover_volumes()),
        (TWO, vec![])
    );
    cluster.refuse(
        ComputeCommand::Cancel(cluster.task().id),
        "cannot_cancel",
        "to its new host",
    );
    let Action::StartLeased(EngineRequest::Start(start, _)) = cluster.actions(TWO)[0] else {
        panic!()
    };
    cluster.report_step_result(step_failure(ProblemCode::EngineFailed));
    let Action::Request(EngineRequest::Stop(stop, _), _) = cluster.actions(TWO)[0] else {
        panic!()
    };
    assert!(
        start.epoch < stop.epoch,
        "a start that is still on its way is fenced"
    );
    cluster.report_step_result(Ok(Output::Done));
    assert_eq!(
        cluster.why_failed(),
        "pbx does not start on host2, so it goes on at host1: it broke"
    );
    assert_eq!(
        (cluster.server("pbx").place.host, cluster.leftover_volumes()),
        (ONE, vec![(TWO, true)])
    );
    let sent_points = [
        Task::point,
        Task::second_snapshot_id,
        Task::last_snapshot_id,
    ]
    .map(|id| id(&cluster.task()));
    let is_reused = |leftover: &Leftover| matches!(leftover.remains, LeftoverKind::Diverged(_, id) if sent_points.contains(&id));
    assert!(
        !cluster
            .state()
            .inventory()
            .leftovers()
            .any(|(leftover, _)| is_reused(leftover)),
        "the target's data needs a new snapshot"
    );
    assert!(matches!(
        cluster.actions(ONE)[0],
        Action::StartLeased(EngineRequest::Start(..))
    ));
}

/// A move of a telephone system that has started at its target, and had this result before.
fn move_started_after_check(before: Output) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.report(
        ONE,
        Report::SipAnswered {
            server: cluster.pbx,
            port: 5060,
        },
    );
    cluster.move_until(Step::CheckService);
    assert_eq!(
        cluster.actions(ONE)[0],
        Action::CheckService(cluster.task().id)
    );
    cluster.report_step_result(Ok(before));
    cluster.work_until(Some(Step::AwaitService));
    cluster
}

#[test]
fn a_server_that_was_reached_and_is_not_at_the_target_goes_on_at_its_source() {
    for before in [Output::Reached, Output::TestBooted(true)] {
        let mut cluster = move_started_after_check(before);
        assert_eq!(
            cluster.actions(TWO)[0],
            Action::AwaitArrival(cluster.task().id)
        );
        assert_eq!(
            (cluster.server("pbx").place.host, cluster.leftover_volumes()),
            (TWO, vec![])
        );
        cluster.report_step_result(step_failure(ProblemCode::EngineFailed));
        assert!(matches!(
            cluster.actions(TWO)[0],
            Action::Request(EngineRequest::Stop(..), _)
        ));
        let is_start = |action: &Action| matches!(action, Action::StartLeased(_));
        assert!(
            !cluster.actions(ONE).iter().any(is_start),
            "it must not run twice"
        );
        cluster.report_step_result(Ok(Output::Stopped(Stop {
            is_graceful: true,
            grace_seconds: 1,
            took_millis: 1,
        })));
        assert_eq!(
            cluster.why_failed(),
            "pbx is not reached on host2, so it goes on at host1: it broke"
        );
        assert_eq!(
            (cluster.server("pbx").place.host, cluster.leftover_volumes()),
            (ONE, vec![(TWO, true)])
        );
        assert!(matches!(
            cluster.actions(ONE)[0],
            Action::StartLeased(EngineRequest::Start(..))
        ));
    }
}

#[test]
fn a_move_stands_if_its_server_is_reached_or_was_not_or_has_no_way_back() {
    let mut reached = move_started_after_check(Output::Reached);
    reached.report_step_result(Ok(Output::Done));

    let mut never_reached = move_started_after_check(Output::TestBooted(false));
    assert!(matches!(never_reached.actions(TWO)[0], Action::Report(_)));
    never_reached.report_step_result(Ok(Output::Done));

    let mut switched_off = move_started_after_check(Output::Reached);
    switched_off.grant(ComputeCommand::Stop {
        server: switched_off.pbx,
        grace_seconds: None,
    });
    switched_off.run_due_work();
    switched_off.report_step_result(Ok(Output::Done));

    let mut without_source = move_started_after_check(Output::Reached);
    without_source.silence_host(ONE);
    without_source.report_step_result(step_failure(ProblemCode::EngineFailed));

    for cluster in [reached, never_reached, switched_off, without_source] {
        assert!(matches!(
            cluster.task().end,
            Some((_, TaskOutcome::Completed))
        ));
        let pbx = cluster.server("pbx");
        assert_eq!(
            (
                pbx.place.host,
                pbx.former_place.as_ref().map(|place| place.host)
            ),
            (TWO, Some(ONE))
        );
    }
}

#[test]
fn the_source_keeps_its_data_until_the_target_has_confirmed_the_start() {
    let mut cluster = Cluster::new();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    assert_eq!(cluster.leftover_volumes(), [(ONE, false)]);

    let was_running = Output::Stopped(Stop {
        is_graceful: true,
        grace_seconds: 1,
        took_millis: 1,
    });
    let uncertain_starts: [&dyn Fn(&mut Cluster); 3] = [
        &|cluster| {
            for _ in 0..4 {
                cluster.report_step_result(step_failure(ProblemCode::EnginesUnreachable));
            }
        },
        &|cluster| {
            cluster.silence_host(TWO);
            cluster.run_due_work();
        },
        &|cluster| {
            cluster.report_step_result(step_failure(ProblemCode::EngineFailed));
            cluster.report_step_result(Ok(was_running.clone()));
        },
    ];
    for make_start_uncertain in uncertain_starts {
        let mut cluster = Cluster::new();
        cluster.move_until(Step::Start);
        make_start_uncertain(&mut cluster);
        assert_eq!(
            (cluster.server("pbx").place.host, cluster.leftover_volumes()),
            (TWO, vec![(ONE, true)])
        );
    }
}

#[test]
fn a_server_keeps_its_lease_while_a_takeover_checks_its_target() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.grant(cluster.takeover(false));
    assert_eq!(cluster.first_grant(ONE).renewed, [(cluster.pbx, 60)]);
    assert_eq!(cluster.actions(ONE), []);
}

#[test]
fn a_move_and_a_takeover_that_an_old_log_has_left_at_work_end_with_their_fixed_steps() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let mut finish = |command: fn(&Cluster) -> ComputeCommand| {
        let command = cluster
            .world
            .command(1, 0, CommandBody::compute(command(&cluster)));
        cluster.world.carry_out_without(command, Kind::TaskPlanned);
        cluster.work_until(None);
        assert!(matches!(
            cluster.task().end,
            Some((_, TaskOutcome::Completed))
        ));
        (
            cluster.task().steps().len(),
            cluster.server("pbx").place.host,
        )
    };
    assert_eq!(
        finish(|cluster| ComputeCommand::Move {
            server: cluster.pbx,
            to: Some(THREE)
        }),
        (6, THREE)
    );
    assert_eq!(finish(|cluster| cluster.takeover(false)), (2, TWO));
}
