//! What becomes of a server's tasks while its failover is uncertain.

use crate::compute::*;

impl Cluster {
    /// Begins the failover of `pbx`, and advances it until it waits for the lease to end.
    fn suspect_its_host(&mut self) -> TaskId {
        self.order(CommandBody::MarkHostInactive {
            host: ONE,
            last_heard: self.world.now,
        });
        self.world.advance_seconds(5);
        assert_ne!(self.report(THREE, Report::FailOver(self.pbx)), []);
        self.work_until(Some(Step::Stop));
        self.task().id
    }

    fn hear_its_host_again(&mut self) {
        self.order(CommandBody::MarkHostActive { host: ONE });
        self.run_due_work();
        self.remove_leftovers(TWO);
        assert!(
            self.state()
                .failover()
                .takeover_of(self.server("pbx"))
                .is_none()
        );
    }

    fn outcome_of(&self, task: TaskId) -> Option<&str> {
        self.state()
            .inventory()
            .task(task)
            .unwrap()
            .end
            .as_ref()
            .map(|(_, outcome)| outcome.name())
    }
}

fn running() -> Cluster {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.observe("pbx", Condition::Running(None));
    cluster
}

/// A cluster for each kind of task, with that task in progress.
fn with_each_task() -> impl Iterator<Item = (Cluster, TaskId)> {
    let commands: [fn(ServerId) -> ComputeCommand; 6] = [
        ComputeCommand::Replicate,
        ComputeCommand::Restart,
        |server| ComputeCommand::Snapshot {
            server,
            label: "before".to_owned(),
        },
        |server| clone_of(server, "twin"),
        |server| ComputeCommand::WhenIdle {
            server,
            work: IdleWork::Stop(None),
            idle_seconds: 600,
        },
        |server| ComputeCommand::WhenIdle {
            server,
            work: IdleWork::Move(Some(TWO)),
            idle_seconds: 600,
        },
    ];
    commands.into_iter().map(|command| {
        let mut cluster = running();
        cluster.grant(command(cluster.pbx));
        let task = cluster.start_due()[0].id;
        (cluster, task)
    })
}

#[test]
fn a_task_stands_still_during_a_failover_and_goes_on_if_that_is_cancelled() {
    for (mut cluster, task) in with_each_task() {
        cluster.suspect_its_host();
        assert_eq!(cluster.report_step_result_of(task, Ok(Output::Done)), []);
        cluster.hear_its_host_again();
        cluster.work_on(task, None);
        assert_eq!(
            cluster.outcome_of(task),
            Some("completed"),
            "{:?}",
            cluster.state().inventory().task(task)
        );
    }
}

#[test]
fn a_task_ends_when_the_failover_is_certain_and_leaves_its_epoch_and_volume_alone() {
    for (mut cluster, task) in with_each_task() {
        let failover = cluster.suspect_its_host();
        let epoch = cluster.server("pbx").epoch;
        cluster.report(THREE, Report::Lapsed(failover));
        assert_eq!(cluster.outcome_of(task), Some("cancelled"));
        assert_eq!(cluster.server("pbx").epoch, epoch);
        assert_eq!(
            cluster
                .state()
                .inventory()
                .host_with_blocking_leftover(cluster.state().inventory().task(failover).unwrap()),
            None
        );
        cluster.work_on(failover, None);
        assert_eq!(cluster.server("pbx").place.host, TWO);
    }
}

#[test]
fn a_move_keeps_its_deadline_for_later_and_stops_in_a_new_epoch() {
    let mut cluster = running();
    cluster.grant(ComputeCommand::WhenIdle {
        server: cluster.pbx,
        work: IdleWork::Move(Some(TWO)),
        idle_seconds: 1,
    });
    cluster.work_until(Some(Step::AwaitIdle));
    let task = cluster.task().id;
    cluster.suspect_its_host();
    assert_eq!(cluster.start_due()[0].step(), Some(Step::AwaitIdle));
    cluster.hear_its_host_again();
    let epoch = cluster.server("pbx").epoch;
    cluster.work_on(task, Some(Step::Stop));
    assert!(epoch < cluster.server("pbx").epoch);
}

#[test]
fn a_rollback_that_is_fetching_its_data_waits_too() {
    for is_cancelled in [true, false] {
        let mut cluster = running();
        cluster.world.advance_seconds(60);
        cluster.run("geo");
        assert_eq!(
            cluster
                .state()
                .inventory()
                .replicas(cluster.server("pbx"))
                .count(),
            2
        );
        let point = cluster
            .state()
            .inventory()
            .replicas(cluster.server("pbx"))
            .next()
            .unwrap()
            .id;
        let place = cluster.server("pbx").place.clone();
        cluster.report(
            ONE,
            Report::Lost {
                server: cluster.pbx,
                pool: place.pool,
                points: vec![point],
            },
        );
        cluster.grant(ComputeCommand::Rollback(point));
        let task = cluster.task().id;
        assert_eq!(cluster.task().step(), Some(Step::Send));
        let failover = cluster.suspect_its_host();
        assert_eq!(cluster.report_step_result_of(task, Ok(Output::Done)), []);
        if is_cancelled {
            cluster.hear_its_host_again();
            let epoch = cluster.server("pbx").epoch;
            cluster.work_on(task, Some(Step::Stop));
            assert!(epoch < cluster.server("pbx").epoch);
            cluster.work_on(task, None);
            assert_eq!(cluster.outcome_of(task), Some("completed"));
        } else {
            let epoch = cluster.server("pbx").epoch;
            cluster.report(THREE, Report::Lapsed(failover));
            assert_eq!(cluster.outcome_of(task), Some("cancelled"));
            assert_eq!(cluster.server("pbx").epoch, epoch);
        }
    }
}

#[test]
fn an_update_keeps_the_result_of_its_command_and_is_not_rolled_back() {
    let mut cluster = running();
    cluster.begin_update(0);
    cluster.work_until(Some(Step::RunCommand));
    let task = cluster.task().id;
    cluster.suspect_its_host();
    let run = CommandRun {
        exit_code: Some(0),
        output: None,
        before: ServiceBeforeUpdate::default(),
        silent_at: None,
    };
    assert_ne!(
        cluster.report_step_result_of(task, Ok(Output::Ran(Box::new(run)))),
        []
    );
    cluster.hear_its_host_again();
    cluster.work_on(task, None);
    assert!(cluster.start_due().iter().all(|task| task.run().is_some()));
    assert_eq!(cluster.outcome_of(task), Some("completed"));
}

#[test]
fn a_step_is_repeated_that_was_sent_in_the_epoch_before_the_failover() {
    for (has_failover, outcome) in [(true, None), (false, Some("failed"))] {
        let mut cluster = running();
        cluster.grant(ComputeCommand::Snapshot {
            server: cluster.pbx,
            label: "before".to_owned(),
        });
        let task = cluster.task().id;
        if has_failover {
            cluster.suspect_its_host();
            cluster.hear_its_host_again();
        }
        cluster.report_step_result_of(task, step_failure(ProblemCode::Fenced));
        assert_eq!(cluster.outcome_of(task), outcome);
    }
}
