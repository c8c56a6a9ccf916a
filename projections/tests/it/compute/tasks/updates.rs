//! Batches that run a command in each server.

use crate::compute::*;

pub(in crate::compute) fn update_batch_command(
    program: &str,
    at_once: u16,
    servers: Vec<ServerId>,
) -> BatchCommand {
    let arguments = Sealed {
        key: SecretId::new([7; 16]),
        bytes: Vec::new(),
    };
    BatchCommand::Update {
        command: UpdateCommand {
            program: program.to_owned(),
            words: arguments,
            at_once,
            timeout_seconds: 60,
        },
        idle_seconds: 600,
        servers,
    }
}

pub(in crate::compute) fn exited_with(code: u8) -> Result<Output, Problem> {
    let output = Some(Sealed {
        key: SecretId::new([8; 16]),
        bytes: Vec::new(),
    });
    Ok(Output::Ran(Box::new(CommandRun {
        exit_code: Some(code),
        output,
        before: ServiceBeforeUpdate::default(),
        silent_at: None,
    })))
}

impl Cluster {
    /// Begins an update of `pbx` and of `further` other servers, two at a time.
    pub(in crate::compute) fn begin_update(&mut self, further: usize) {
        let mut servers = vec![self.pbx];
        self.observe("pbx", Condition::Running(None));
        for name in (0..further).map(|number| format!("other{number}")) {
            servers.push(self.create(new(&name)));
            self.observe(&name, Condition::Running(None));
        }
        self.grant(ComputeCommand::Batch(update_batch_command(
            "apt-get", 2, servers,
        )));
        self.start_due();
    }

    /// Makes the command of `pbx` fail, and runs the rollback to its end.
    pub(in crate::compute) fn fail_update(&mut self) {
        self.work_until(Some(Step::RunCommand));
        self.report_step_result(exited_with(100));
        self.report_step_result(Ok(Output::Done));
        self.finish_rollback();
    }

    pub(in crate::compute) fn finish_rollback(&mut self) {
        self.start_due();
        assert!(
            matches!(self.task().work, TaskKind::Rollback { .. }),
            "{:?}",
            self.task()
        );
        self.work_until(None);
        self.observe("pbx", Condition::Running(None));
        self.start_due();
    }

    fn batch(&self) -> &Batch {
        self.state().inventory().batches().next_back().unwrap()
    }

    fn failure_of_item(&self) -> &str {
        let BatchItemState::Failed(problem) = &self.batch().items[&self.pbx].state else {
            panic!("{:?}", self.batch())
        };
        &problem.detail
    }

    fn has_key(&self, byte: u8) -> bool {
        self.state()
            .secret_keys()
            .contains(&SecretId::new([byte; 16]))
    }
}

#[test]
fn one_server_goes_first_and_its_snapshot_expires_with_its_output() {
    let mut cluster = Cluster::new();
    cluster.begin_update(3);
    assert_eq!(
        (
            cluster.state().inventory().open_tasks().count(),
            cluster.has_key(7)
        ),
        (1, true)
    );
    cluster.work_until(Some(Step::RunCommand));
    cluster.report_step_result(exited_with(0));
    assert_eq!(
        (cluster.run_due_work(), cluster.task().step()),
        (vec![], Some(Step::AwaitService))
    );
    cluster.report_step_result(Ok(Output::Done));
    cluster.start_due();
    assert_eq!(cluster.state().inventory().open_tasks().count(), 2);

    cluster.grant(ComputeCommand::Batch(BatchCommand::Cancel(
        cluster.batch().order.batch,
    )));
    cluster.complete(ComputeCommand::Snapshot {
        server: cluster.pbx,
        label: "before-update-9".to_owned(),
    });
    let has_snapshots = |cluster: &Cluster| {
        [1, 9].map(|number| {
            cluster
                .state()
                .copies()
                .snapshot_by_label(cluster.pbx, &format!("before-update-{number}"))
                .is_some()
        })
    };
    cluster.world.advance_seconds(7 * 86_400 - 60);
    cluster.start_due();
    assert_eq!(
        (
            has_snapshots(&cluster),
            cluster.has_key(7),
            cluster.has_key(8)
        ),
        ([true, true], false, true)
    );
    cluster.world.advance_seconds(120);
    cluster.start_due();
    assert_eq!(
        (has_snapshots(&cluster), cluster.has_key(8)),
        ([false, true], false)
    );
}

#[test]
fn a_failed_command_stops_the_batch_and_is_rolled_back_between_calls() {
    let mut cluster = Cluster::new();
    cluster.begin_update(2);
    cluster.work_until(Some(Step::RunCommand));
    cluster.report_step_result(exited_with(100));
    cluster.start_due();
    assert_eq!(
        (cluster.batch().is_cancelled, cluster.task().step()),
        (true, Some(Step::AwaitRollback))
    );
    cluster.report_step_result(Ok(Output::Done));
    cluster.finish_rollback();
    assert_eq!(
        cluster.failure_of_item(),
        "the command has ended with code 100; pbx was rolled back, and the snapshot before-rollback-1 keeps its newer data"
    );
    assert_eq!(
        (
            cluster.batch().items.len(),
            cluster.batch().ended_at.is_some()
        ),
        (1, true)
    );
}

#[test]
fn a_failed_command_that_has_changed_nothing_is_rolled_back_only_if_its_server_fails_the_check() {
    let after_check = |result| {
        let mut cluster = Cluster::new();
        cluster.begin_update(2);
        cluster.work_until(Some(Step::RunCommand));
        let run = CommandRun {
            exit_code: Some(75),
            output: None,
            before: ServiceBeforeUpdate::default(),
            silent_at: None,
        };
        cluster.report_step_result(Ok(Output::Unchanged(Box::new(run))));
        cluster.start_due();
        assert_eq!(
            (cluster.batch().is_cancelled, cluster.task().step()),
            (true, Some(Step::AwaitService))
        );
        cluster.report_step_result(result);
        cluster
    };
    let mut serving = after_check(Ok(Output::Done));
    serving.start_due();
    assert_eq!(
        serving.failure_of_item(),
        "the command has ended with code 75; it has changed nothing, so pbx runs on as it was"
    );
    assert_eq!(
        (
            serving.state().inventory().open_tasks().count(),
            serving.batch().ended_at.is_some()
        ),
        (0, true)
    );

    let mut silent = after_check(Err(Problem::new(
        ProblemCode::EngineFailed,
        "it fails its check",
    )));
    silent.report_step_result(Ok(Output::Done));
    silent.finish_rollback();
    assert!(
        silent
            .failure_of_item()
            .starts_with("it fails its check; pbx was rolled back")
    );
}

#[test]
fn a_command_is_never_repeated_and_a_cancelled_one_is_rolled_back() {
    let cut = |cluster: &mut Cluster| {
        cluster.report_step_result(Err(Problem::new(ProblemCode::EnginesUnreachable, "cut")))
    };
    let cancel = |cluster: &mut Cluster| cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    for interrupt in [cut, cancel] {
        let mut cluster = Cluster::new();
        cluster.begin_update(0);
        cluster.work_until(Some(Step::RunCommand));
        interrupt(&mut cluster);
        assert_eq!(cluster.task().step(), Some(Step::AwaitRollback));
        cluster.report_step_result(Ok(Output::Done));
        cluster.finish_rollback();
    }
}

#[test]
fn a_server_with_calls_until_the_deadline_is_left_out_and_the_next_goes_first() {
    for step in [Step::AwaitIdle, Step::AwaitIdleAgain] {
        let mut cluster = Cluster::new();
        cluster.begin_update(2);
        cluster.work_until(Some(step));
        cluster.world.advance_seconds(601);
        cluster.start_due();
        assert_eq!(
            cluster.failure_of_item(),
            "pbx had calls until the deadline, and was left as it is"
        );
        let open = Vec::from_iter(
            cluster
                .state()
                .inventory()
                .open_tasks()
                .map(|task| task.server()),
        );
        assert_eq!(open, [Some(cluster.server("other0").id)]);
    }
}

#[test]
fn a_failover_during_the_command_starts_a_copy_from_before_it() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.begin_update(1);
    cluster.work_until(Some(Step::RunCommand));
    cluster.grant(ComputeCommand::Replicate(cluster.pbx));
    cluster.start_due();
    assert_eq!(
        cluster.state().inventory().open_tasks().count(),
        1,
        "no copy holds half an update"
    );
    cluster.refuse(cluster.takeover(false), "vps_busy", "is being updated");
    cluster.silence_host(ONE);
    cluster.complete(cluster.takeover(true));
    cluster.start_due();
    assert!(
        cluster
            .failure_of_item()
            .ends_with("pbx has been taken over, with a copy from before the update")
    );
    assert!(cluster.batch().is_cancelled);
}
