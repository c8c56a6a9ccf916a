//! The list of recovery points is accurate, and protection follows a server.

use std::time::Duration;

use engine_protocol::EngineRequest;

use crate::compute::*;

impl Cluster {
    /// A cluster whose dataset runs a restore test of each backup, and keeps `keep` of them.
    fn with_tested_backups(keep: u16) -> Self {
        let mut cluster = Self::new();
        for command in backups(keep_last(keep), true) {
            cluster.grant(command);
        }
        cluster
    }

    /// Makes a backup while the server answers SIP or not, and checks it.
    pub(in crate::compute) fn back_up(
        &mut self,
        answers_sip: bool,
        check: Result<Output, Problem>,
    ) {
        self.back_up_after(Output::TestBooted(answers_sip), check);
    }

    fn back_up_after(&mut self, original_result: Output, check: Result<Output, Problem>) {
        self.grant(ComputeCommand::Run("nightly".to_owned()));
        self.run_due_work();
        self.report_step_result(Ok(original_result));
        self.work_until(None);
        self.work_until(Some(Step::Try));
        self.report_step_result(check);
    }

    /// Whether each backup has passed its restore test, oldest first.
    fn restore_test_results(&self) -> Vec<bool> {
        let checks = self
            .state()
            .inventory()
            .points()
            .filter_map(|point| self.state().copies().restore_test_of(point));
        checks.map(|check| check.problem.is_none()).collect()
    }

    fn lose_points(&mut self, host: HostId, points: &[RecoveryPointId]) -> Vec<Event> {
        self.report(
            host,
            Report::Lost {
                server: self.pbx,
                pool: "main".to_owned(),
                points: points.to_vec(),
            },
        )
    }

    /// The jobs `geo` and `nightly` list `pbx` alone, and have run. Returns the backup.
    fn run_jobs_listing_pbx(&mut self) -> RecoveryPointId {
        let selection = Selection::Listed(vec![self.pbx]);
        let [
            dataset,
            ComputeCommand::DefineSchedule(ScheduleDefinition {
                schedule: nightly, ..
            }),
        ] = backups(keep_last(3), false)
        else {
            panic!()
        };
        self.grant(dataset);
        for schedule in [geo_schedule(2), nightly] {
            self.grant(ComputeCommand::add_schedule(Schedule {
                selection: selection.clone(),
                ..schedule.clone()
            }));
            self.run(&schedule.name);
        }
        self.task().point()
    }

    fn restore_as(&mut self, point: RecoveryPointId, name: &str, nic: Option<NicRequest>) {
        self.complete(ComputeCommand::Restore {
            with_trunks: false,
            point,
            name: Some(name.to_owned()),
            nic,
        });
    }

    fn job_count_of(&self, name: &str) -> usize {
        self.state()
            .copies()
            .plans()
            .filter(|plan| plan.selects(self.server(name)))
            .count()
    }
}

#[test]
fn a_copy_fails_its_check_if_it_has_lost_the_sip_of_its_server() {
    let mut cluster = Cluster::with_tested_backups(5);
    cluster.back_up(false, Ok(Output::TestBooted(false)));
    cluster.back_up(true, Ok(Output::TestBooted(true)));
    cluster.back_up(true, Ok(Output::TestBooted(false)));
    assert!(
        cluster
            .why_failed()
            .contains("no SIP on port 5060, which pbx did when it was copied")
    );
    assert_eq!(
        cluster.last_run("nightly").state(),
        RunState::CompletedWithErrors
    );
    cluster.back_up(false, Ok(Output::TestBooted(false)));
    assert!(cluster.why_failed().contains("at an earlier copy"));
    assert_eq!(cluster.protection_gap_of("pbx"), Some("check_failed"));
    cluster.back_up(true, Ok(Output::TestBooted(true)));
    assert_eq!(
        (
            cluster.restore_test_results(),
            cluster.protection_gap_of("pbx")
        ),
        (vec![true, true, false, false, true], None)
    );
    cluster.grant(ComputeCommand::RestoreTest(cluster.points_on(THREE)[4]));
    cluster.work_until(Some(Step::Try));
    let expects_sip = |action: &Action| matches!(action, Action::Request(EngineRequest::TestBoot(_, test_boot), _) if test_boot.expects_sip);
    assert!(cluster.actions(THREE).iter().any(expects_sip));
}

#[test]
fn a_copy_must_answer_strangers_only_if_its_server_did() {
    let mut cluster = Cluster::with_tested_backups(5);
    cluster.back_up_after(Output::Reached, Ok(Output::Reached));
    cluster.back_up_after(Output::Reached, Ok(Output::TestBooted(true)));
    assert!(
        cluster
            .why_failed()
            .contains("no SIP from outside its subnet, which pbx did")
    );
    cluster.back_up_after(Output::TestBooted(true), Ok(Output::TestBooted(true)));
    cluster.back_up_after(Output::Reached, Ok(Output::TestBooted(false)));
    assert_eq!(cluster.restore_test_results(), [true, false, true, false]);
}

#[test]
fn the_newest_backup_that_passed_stays_until_another_one_passes() {
    let mut cluster = Cluster::with_tested_backups(1);
    cluster.back_up(false, Ok(Output::TestBooted(false)));
    cluster.back_up(false, step_failure(ProblemCode::EngineFailed));
    cluster.back_up(false, step_failure(ProblemCode::EngineFailed));
    assert_eq!(cluster.restore_test_results(), [true, false]);
    cluster.back_up(false, Ok(Output::TestBooted(false)));
    assert_eq!(cluster.restore_test_results(), [true]);
    cluster.grant(ComputeCommand::RestoreTest(cluster.points_on(THREE)[0]));
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    assert_eq!(
        cluster.restore_test_results(),
        [true],
        "a check without room says nothing about the backup"
    );
}

#[test]
fn failed_backups_do_not_displace_the_last_one_that_was_never_checked() {
    let mut cluster = Cluster::with_tested_backups(1);
    cluster.run("nightly");
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    let unchecked = cluster.points_on(THREE)[0];
    for _ in 0..2 {
        cluster.back_up(false, step_failure(ProblemCode::EngineFailed));
    }
    assert_eq!(
        (cluster.points_on(THREE)[0], cluster.restore_test_results()),
        (unchecked, vec![false])
    );
}

#[test]
fn a_lost_point_is_struck_and_ends_its_takeover_before_the_stop() {
    let mut cluster = Cluster::with_mail_and_webhook();
    cluster.grant(ComputeCommand::change_schedule(geo_schedule(2)));
    for _ in 0..2 {
        cluster.run("geo");
    }
    let [older, newest] = cluster.points_on(TWO)[..] else {
        panic!()
    };
    assert_eq!(cluster.lose_points(THREE, &[newest]), []);
    cluster.grant(cluster.takeover(false));
    cluster.lose_points(TWO, &[newest]);
    expect_mails(
        &cluster.new_mails(),
        &["A recovery point of pbx is gone from its pool on host2"],
    );
    assert!(
        cluster
            .why_failed()
            .contains(&format!("the newest one left is {:.8}", older.to_string()))
    );
    assert!(cluster.task().done.is_empty());
    assert!(
        cluster
            .state()
            .inventory()
            .leftovers()
            .all(|(left, _)| left.remains != LeftoverKind::Snapshot(newest))
    );
    cluster.run("geo");
    assert_eq!(
        cluster.points_on(TWO)[0],
        older,
        "the lost point displaces no whole one"
    );
}

#[test]
fn a_server_needs_attention_when_it_loses_its_last_job_or_copy() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.protection_gap_of("pbx"), None);
    let backup = cluster.run_jobs_listing_pbx();
    assert_eq!(cluster.protection_gap_of("pbx"), None);
    cluster.lose_points(THREE, &[backup]);
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_backup"));
    cluster.run("nightly");
    cluster.lose_points(TWO, &cluster.points_on(TWO));
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_recovery_point"));
    cluster.run("geo");
    cluster.complete(cluster.takeover_from_point());
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_recovery_point"));
    for host in [ONE, THREE] {
        cluster.silence_host(host);
    }
    assert_eq!(cluster.protection_gap_of("pbx"), Some("on_target"));
    assert!(
        cluster
            .state()
            .copies()
            .is_without_servers(cluster.state().copies().plan("geo").unwrap())
    );
    cluster.grant(ComputeCommand::RemoveSchedule("geo".to_owned()));
    assert_eq!(cluster.protection_gap_of("pbx"), None);
    cluster.grant(ComputeCommand::RemoveSchedule("nightly".to_owned()));
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_job"));
    let exclusion = Some(BackupExclusion::Always);
    cluster.grant(ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange {
            exclusion,
            ..ServerChange::default()
        },
        options: Vec::new(),
    });
    assert_eq!(cluster.protection_gap_of("pbx"), None);
}

#[test]
fn a_restored_server_takes_the_place_of_its_deleted_original_in_its_jobs() {
    let mut cluster = Cluster::new();
    let backup = cluster.run_jobs_listing_pbx();
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    cluster.restore_as(backup, "look", None);
    cluster.restore_as(backup, "pbx", Some(NicRequest::default()));
    cluster.restore_as(backup, "second", Some(NicRequest::default()));
    assert_eq!(
        ["look", "pbx", "second"].map(|name| cluster.job_count_of(name)),
        [0, 2, 0]
    );
    assert_eq!(cluster.protection_gap_of("pbx"), Some("no_recovery_point"));
    let backup = cluster
        .state()
        .inventory()
        .points()
        .find(|point| point.id == backup)
        .unwrap();
    assert_eq!(
        ["pbx", "second"].map(|name| cluster
            .state()
            .copies()
            .is_point_of_server(backup, cluster.server(name))),
        [true, false]
    );
}

#[test]
fn a_server_that_was_restored_beside_its_original_gets_the_jobs_when_that_is_deleted() {
    let mut cluster = Cluster::new();
    let backup = cluster.run_jobs_listing_pbx();
    cluster.restore_as(backup, "new", Some(NicRequest::default()));
    assert_eq!(cluster.job_count_of("new"), 0);
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    assert_eq!(cluster.job_count_of("new"), 2);
}

#[test]
fn only_the_host_with_a_point_gives_its_size() {
    let mut cluster = Cluster::new();
    let backup = cluster.run_jobs_listing_pbx();
    assert_eq!(
        [ONE, TWO, THREE].map(|host| cluster.state().copies().unmeasured_points(host).count()),
        [0, 1, 1]
    );
    assert_eq!(
        cluster.report(
            TWO,
            Report::Measured {
                server: cluster.pbx,
                point: backup,
                bytes: 1
            }
        ),
        []
    );
    cluster.report(
        THREE,
        Report::Measured {
            server: cluster.pbx,
            point: backup,
            bytes: 7,
        },
    );
    assert_eq!(cluster.state().copies().unmeasured_points(THREE).count(), 0);
}

#[test]
fn the_first_run_is_at_the_start_time_also_after_other_changes() {
    expect_first_run_at_start_time(geo_schedule(2));
}

#[test]
fn a_job_whose_target_the_cluster_chooses_waits_for_its_start_time_too() {
    expect_first_run_at_start_time(Schedule {
        destination: Destination::AnyHost(2),
        ..geo_schedule(2)
    });
}

fn expect_first_run_at_start_time(job: Schedule) {
    let next_run_time = |cluster: &Cluster| {
        cluster
            .state()
            .copies()
            .plan("geo")
            .unwrap()
            .next_slot()
            .unwrap()
            .to_string()[11..16]
            .to_owned()
    };
    let mut cluster = Cluster::new();
    cluster.world.advance_seconds(9 * 3_600 + 38 * 60);
    let schedule = Schedule {
        is_enabled: true,
        start_minute: 23 * 60 + 15,
        ..job
    };
    cluster.grant(ComputeCommand::DefineSchedule(ScheduleDefinition {
        schedule: schedule.clone(),
        is_new: true,
        awaits_start_time: true,
        failover: None,
    }));
    assert_eq!(next_run_time(&cluster), "23:15");
    cluster.grant(ComputeCommand::change_schedule(Schedule {
        limit_mbps: Some(9),
        ..schedule
    }));
    cluster.world.advance_seconds(13 * 3_600);
    assert_eq!(
        (cluster.run_due_work(), next_run_time(&cluster)),
        (vec![], "23:15".to_owned())
    );
    cluster.world.advance_seconds(3_600);
    cluster.finish_runs();
    assert_eq!(
        (cluster.last_run("geo").missed, next_run_time(&cluster)),
        (0, "03:15".to_owned())
    );
}

#[test]
fn a_schedule_and_its_points_follow_the_clock_again_after_one_that_was_ahead() {
    let mut cluster = Cluster::new();
    let often = Schedule {
        is_enabled: true,
        cycle_minutes: 1,
        ..geo_schedule(3)
    };
    cluster.grant(ComputeCommand::add_schedule(often.clone()));
    let true_time = cluster.world.now;
    cluster.world.advance_seconds(20 * 86_400);
    cluster.finish_runs();
    cluster.world.now = true_time;
    assert!(cluster.state().tasks().may_be_due(true_time));
    for (minute, keep) in [(1, 4), (2, 5)] {
        cluster.run_due_work();
        cluster.world.advance_seconds(60);
        cluster.finish_runs();
        let newest = cluster
            .state()
            .inventory()
            .replicas(cluster.server("pbx"))
            .next_back()
            .unwrap()
            .taken_at;
        assert_eq!(cluster.points_on(TWO).len(), 1 + minute);
        assert!(
            newest <= cluster.world.now && cluster.world.now.since(newest) < Duration::from_secs(1)
        );
        cluster.grant(ComputeCommand::change_schedule(Schedule {
            destination: Destination::Host(TWO, keep),
            ..often.clone()
        }));
    }
}

#[test]
fn a_cycle_of_minutes_gets_the_hour_of_autumn_only_when_the_clocks_change() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::add_schedule(Schedule {
        cycle_minutes: 1,
        time_zone: "Europe/Berlin".to_owned(),
        ..geo_schedule(1)
    }));
    let goal = |at| {
        cluster.state().copies().plan("geo").unwrap().max_fresh_age(
            cluster.server("pbx"),
            log_format::time::Timestamp::parse(at).unwrap(),
        )
    };
    assert_eq!(
        ["2026-10-24T01:30:00Z", "2026-10-25T01:30:00Z"].map(|at| goal(at).as_secs()),
        [420, 3_720]
    );
}
