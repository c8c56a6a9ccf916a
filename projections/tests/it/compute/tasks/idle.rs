//! Moves, stops and restarts that wait for a moment without a call.

use crate::compute::*;

const ALL_WORK: [IdleWork; 3] = [
    IdleWork::Move(Some(TWO)),
    IdleWork::Stop(Some(5)),
    IdleWork::Restart,
];

impl Cluster {
    /// Starts `pbx`, and advances this work until it waits for a moment without a call, with a
    /// deadline of ten minutes.
    fn wait_for_idle(&mut self, work: IdleWork) {
        self.observe("pbx", Condition::Running(None));
        self.grant(ComputeCommand::WhenIdle {
            server: self.pbx,
            work,
            idle_seconds: 600,
        });
        self.work_until(Some(Step::AwaitIdle));
    }

    fn awaiting(work: IdleWork) -> Self {
        let mut cluster = Self::new();
        cluster.wait_for_idle(work);
        cluster
    }
}

#[test]
fn a_server_runs_on_while_its_task_waits_and_is_started_again_if_it_crashes() {
    for work in ALL_WORK {
        let mut cluster = Cluster::awaiting(work);
        cluster.remove_leftovers(ONE);
        assert_eq!(
            cluster.state().inventory().state_of(cluster.server("pbx")),
            ServerPhase::Running,
            "{work:?}"
        );
        let running = Running {
            server: cluster.pbx,
            mac: None,
            is_impaired: false,
        };
        let actions = Vec::from_iter(
            cluster
                .planned(ONE, &[running])
                .into_iter()
                .map(|planned| planned.action),
        );
        assert_eq!(actions, [Action::AwaitIdle(cluster.pbx)], "{work:?}");
        assert!(
            cluster
                .planned(ONE, &[])
                .iter()
                .any(|planned| planned.is_restart),
            "{work:?}"
        );
    }
}

#[test]
fn a_move_copies_ahead_and_stops_the_server_right_after_the_wait() {
    let mut cluster = Cluster::awaiting(IdleWork::Move(Some(TWO)));
    assert_eq!(cluster.task().transfers().count(), 2);
    let epoch = cluster.server("pbx").epoch;
    cluster.report_step_result(Ok(Output::Done));
    assert_eq!(
        (cluster.task().step(), cluster.server("pbx").epoch),
        (Some(Step::Stop), epoch.next())
    );
    cluster.work_until(None);
    assert_eq!(cluster.server("pbx").place.host, TWO);
}

#[test]
fn a_stop_switches_the_server_off_with_its_grace_period_and_a_restart_leaves_it_on() {
    let mut cluster = Cluster::awaiting(IdleWork::Stop(Some(5)));
    assert!(cluster.server("pbx").is_on);
    cluster.report_step_result(Ok(Output::Done));
    assert_eq!(
        (
            cluster.server("pbx").is_on,
            cluster.server("pbx").stop_grace
        ),
        (false, 5)
    );

    let mut cluster = Cluster::awaiting(IdleWork::Restart);
    cluster.report_step_result(Ok(Output::Done));
    assert_eq!(cluster.task().step(), Some(Step::Stop));
    cluster.refuse(
        ComputeCommand::Cancel(cluster.task().id),
        "cannot_cancel",
        "is stopping the server already",
    );
    cluster.work_until(None);
    assert!(cluster.server("pbx").is_on);
}

#[test]
fn the_work_goes_on_at_its_deadline_and_not_before() {
    for work in ALL_WORK {
        let mut cluster = Cluster::awaiting(work);
        cluster.world.advance_seconds(599);
        assert_eq!(cluster.run_due_work(), [], "{work:?}");
        cluster.world.advance_seconds(2);
        cluster.run_due_work();
        assert_eq!(
            cluster.task().output_of(Step::AwaitIdle),
            Some(&Output::Overdue),
            "{work:?}"
        );
    }
}

#[test]
fn a_cancelled_wait_leaves_the_server_as_it_was() {
    for work in ALL_WORK {
        let mut cluster = Cluster::awaiting(work);
        cluster.grant(ComputeCommand::Cancel(cluster.task().id));
        cluster.world.advance_seconds(601);
        assert_eq!(cluster.run_due_work(), [], "{work:?}");
        assert!(
            cluster.server("pbx").is_on && cluster.server("pbx").place.host == ONE,
            "{work:?}"
        );
    }
}

#[test]
fn a_server_that_does_not_run_is_not_waited_for() {
    let mut cluster = Cluster::awaiting(IdleWork::Move(Some(TWO)));
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: None,
    });
    assert!(matches!(
        cluster.actions(ONE)[0],
        Action::Report(Report::Step {
            step: Step::AwaitIdle,
            ..
        })
    ));

    let mut cluster = Cluster::new();
    let events = cluster.grant(ComputeCommand::WhenIdle {
        server: cluster.pbx,
        work: IdleWork::Stop(None),
        idle_seconds: 600,
    });
    assert_eq!(
        Vec::from_iter(events.iter().map(Event::kind)),
        [Kind::ServerPowerSet]
    );
}

#[test]
fn a_second_wait_for_the_same_server_and_a_bad_deadline_are_refused() {
    for (first, second) in ALL_WORK
        .into_iter()
        .flat_map(|first| ALL_WORK.map(|second| (first, second)))
    {
        let mut cluster = Cluster::awaiting(first);
        cluster.refuse(
            ComputeCommand::WhenIdle {
                server: cluster.pbx,
                work: second,
                idle_seconds: 600,
            },
            "vps_busy",
            "pbx",
        );
    }
    let mut cluster = Cluster::new();
    let too_long = ComputeCommand::WhenIdle {
        server: cluster.pbx,
        work: IdleWork::Restart,
        idle_seconds: MAX_DEADLINE_SECONDS + 1,
    };
    cluster.refuse(too_long, "invalid_value", "deadline_seconds: '86401'");
}

#[test]
fn a_restart_cancels_a_stop_or_a_restart_that_waits() {
    for work in [IdleWork::Stop(None), IdleWork::Restart] {
        let mut cluster = Cluster::awaiting(work);
        cluster.grant(ComputeCommand::Restart(cluster.pbx));
        assert_eq!(
            Vec::from_iter(
                cluster
                    .state()
                    .inventory()
                    .open_tasks()
                    .map(|task| &task.work)
            ),
            [&TaskKind::Restart]
        );
        assert_eq!(cluster.task().deadline, None);
    }
}

#[test]
fn a_wait_does_not_hold_up_a_failover() {
    for work in ALL_WORK {
        let mut cluster = Cluster::protected(FailoverMode::Automatic);
        cluster.wait_for_idle(work);
        cluster.fail_over();
        assert_eq!(
            (
                cluster.server("pbx").place.host,
                cluster.state().inventory().open_tasks().count()
            ),
            (TWO, 0),
            "{work:?}"
        );
    }
}

#[test]
fn a_move_that_waits_does_not_hold_up_the_copies_of_other_servers() {
    let mut cluster = Cluster::protected(FailoverMode::Manual);
    cluster.create(new("other"));
    // The first run has the server in its list already.
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.wait_for_idle(IdleWork::Move(Some(THREE)));
    for state in [RunState::CompletedWithErrors, RunState::Completed] {
        let [_, copy] = &cluster.start_due()[..] else {
            panic!()
        };
        cluster.work_on(copy.id, None);
        assert_eq!(
            (
                cluster.last_run("geo").state(),
                cluster.last_run("geo").tally.completed
            ),
            (state, 1)
        );
        cluster.grant(ComputeCommand::Run("geo".to_owned()));
    }
}

#[test]
fn a_telephone_system_from_a_template_is_restarted_when_it_hangs_unless_that_was_declined() {
    let declined = vec![ServerOption::RestartWhenSilent(false)];
    for (template, options, restarts) in [
        ("asterisk", Vec::new(), true),
        ("asterisk", declined, false),
        ("busybox", Vec::new(), false),
    ] {
        let mut cluster = Cluster::new();
        let mut host_capabilities = capabilities();
        host_capabilities.templates[0].name = template.to_owned();
        cluster.report(
            ONE,
            Report::Capabilities {
                capabilities: Some(host_capabilities),
                lease_seconds: 20,
            },
        );
        let new = NewServer::named("hung", Source::Template(template.to_owned()));
        cluster.complete(ComputeCommand::Create {
            server: new,
            options,
            setup: None,
        });
        cluster.observe("hung", Condition::Running(None));
        let silent = Report::Silent {
            server: cluster.server("hung").id,
            since: cluster.server("hung").condition.1,
        };
        assert_eq!(
            !cluster.report(ONE, silent).is_empty(),
            restarts,
            "{template}"
        );
    }
}

#[test]
fn a_move_at_once_replaces_one_that_waits_and_a_second_waiting_one_is_refused() {
    let mut cluster = Cluster::awaiting(IdleWork::Move(Some(TWO)));
    let waiting = cluster.task().clone();
    cluster.refuse(
        ComputeCommand::WhenIdle {
            server: cluster.pbx,
            work: IdleWork::Move(Some(TWO)),
            idle_seconds: 60,
        },
        "vps_busy",
        "pbx",
    );
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    let task = cluster.task().clone();
    assert_eq!(cluster.state().inventory().open_tasks().count(), 1);
    assert!(waiting.epoch < task.epoch && !task.steps().contains(&Step::AwaitIdle));
    cluster.remove_leftovers(TWO);
    cluster.work_on(task.id, None);
    assert_eq!(cluster.server("pbx").place.host, TWO);
}
