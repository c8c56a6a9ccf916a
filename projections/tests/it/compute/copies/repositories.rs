//! Datasets whose backups are in a restic repository.

use engine_protocol::RepositoryRequest;
use log_format::ids::ClusterId;
use projections::servers::plan::manifests::Manifests;
use projections::servers::plan::remote::{RemoteStep, remote_step};

use crate::compute::*;

fn add_vault_command() -> RemoteCommand {
    vault_at(main_pool(THREE))
}

pub(in crate::compute) fn vault_at(place: PoolRef) -> RemoteCommand {
    let dataset = Dataset {
        name: "vault".to_owned(),
        place,
        retention: keep_last(1),
        tests_each_backup: false,
    };
    let repository = Repository {
        location: "/srv/restic".to_owned(),
        secrets: sealed(),
        keeps_state: false,
    };
    RemoteCommand::AddRepository {
        dataset,
        repository,
    }
}

fn with_repository() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.complete(ComputeCommand::Remote(add_vault_command()));
    let [_, job] = backups(keep_last(1), false);
    cluster.grant(job);
    cluster
}

#[test]
fn a_dataset_whose_repository_does_not_open_is_gone_again() {
    let mut cluster = Cluster::new();
    cluster.try_remote_command(add_vault_command()).unwrap();
    cluster.report_step_result(step_failure(ProblemCode::Invalid));
    assert!(
        cluster.state().copies().dataset("vault").is_none()
            && cluster.state().copies().repository("vault").is_none()
    );
}

#[test]
fn an_expired_backup_is_removed_by_a_task_of_its_own_and_is_not_found_again_meanwhile() {
    let mut cluster = with_repository();
    cluster.run("nightly");
    let first = cluster.state().inventory().points().next().unwrap().clone();
    assert_eq!(cluster.state().copies().points_in_pools().count(), 0);
    cluster.world.advance_seconds(60);
    cluster.grant(ComputeCommand::Run("nightly".to_owned()));
    cluster.run_due_work();
    cluster.work_until(None);
    assert!(
        cluster
            .state()
            .copies()
            .repository("vault")
            .unwrap()
            .expired
            .contains_key(&first.id)
    );
    let copy = FoundRecoveryPoint {
        server: first.server,
        point: first.id,
        ..found_point(0, 0, &first.profile)
    };
    assert_eq!(
        cluster
            .learn(RemoteReport::Found {
                dataset: "vault".to_owned(),
                backups: vec![copy]
            })
            .unwrap(),
        []
    );

    cluster.pass_until(179);
    cluster.finish_runs();
    assert_ne!(cluster.task().work, TaskKind::Tidy("vault".to_owned()));
    cluster.world.advance_seconds(60);
    cluster.finish_runs();
    assert_eq!(cluster.task().work, TaskKind::Tidy("vault".to_owned()));
    assert!(
        cluster
            .state()
            .copies()
            .repository("vault")
            .unwrap()
            .expired
            .is_empty()
    );
    assert_eq!(cluster.state().inventory().points().count(), 1);
}

/// A cluster that has begun to replace `pbx` by its backup in the repository.
fn replacing_from_repository() -> Cluster {
    let mut cluster = with_repository();
    cluster.run("nightly");
    let backup = cluster.state().inventory().points().next().unwrap().id;
    cluster.grant(ComputeCommand::Rollback(backup));
    cluster
}

#[test]
fn a_backup_in_a_repository_replaces_the_data_of_its_server_which_is_kept_first() {
    let mut cluster = replacing_from_repository();
    assert_eq!(
        cluster.task().steps(),
        [
            Step::CheckTarget,
            Step::Stop,
            Step::LastSnapshot,
            Step::ReplaceVolume
        ]
    );
    cluster.work_until(Some(Step::ReplaceVolume));
    assert!(
        cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before-rollback-1")
            .is_some()
    );
    let manifests = Manifests {
        servers: cluster.state().servers(),
        cluster: ClusterId::new([7; 16]),
    };
    let Some(RemoteStep::InRepository(_, RepositoryRequest::Replace { epoch_token, .. })) =
        remote_step(manifests, &cluster.task())
    else {
        panic!("the backup is not fetched");
    };
    assert_eq!(epoch_token.epoch, cluster.task().epoch);
    assert_eq!(cluster.task().host(), cluster.server("pbx").place.host);
    let leftovers = cluster.state().inventory().leftovers().count();
    cluster.work_until(None);
    assert_eq!(
        (
            cluster.state().inventory().points().count(),
            cluster.state().inventory().leftovers().count()
        ),
        (2, leftovers)
    );
}

#[test]
fn a_repository_that_fails_costs_a_server_no_data() {
    for (step, expected_text) in [
        (
            Step::CheckTarget,
            "cannot restore pbx, so nothing was stopped",
        ),
        (Step::ReplaceVolume, "pbx goes on with the data that it had"),
    ] {
        let mut cluster = replacing_from_repository();
        cluster.work_until(Some(step));
        cluster.report_step_result(step_failure(ProblemCode::Invalid));
        cluster.work_until(None);
        assert!(
            cluster.why_failed().contains(expected_text),
            "{}",
            cluster.why_failed()
        );
    }
}

#[test]
fn the_backups_of_a_deleted_server_expire_unless_they_were_found_or_the_repository_never_deletes() {
    for never_deletes in [false, true] {
        let mut cluster = Cluster::new();
        let RemoteCommand::AddRepository {
            mut dataset,
            repository,
        } = add_vault_command()
        else {
            panic!()
        };
        dataset.retention = Retention {
            daily: 14,
            ..keep_last(Retention::RECENT)
        };
        let define = RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new: true,
            never_deletes,
        };
        cluster.complete(ComputeCommand::Remote(define));
        let [_, job] = backups(keep_last(1), false);
        cluster.grant(job);
        cluster.run("nightly");
        let spec = cluster.server("pbx").profile.clone();
        cluster
            .learn(RemoteReport::Found {
                dataset: "vault".to_owned(),
                backups: vec![found_point(9, 1, &spec)],
            })
            .unwrap();
        cluster.complete(ComputeCommand::Delete(cluster.pbx));
        let counts = [15, 2].map(|days| {
            cluster.world.advance_seconds(days * DAY);
            for _ in 0..8 {
                cluster.run_due_work();
            }
            let state = cluster.state();
            state
                .inventory()
                .points()
                .filter(|point| state.copies().repository_of(point).is_some())
                .count()
        });
        assert_eq!(counts, [2, if never_deletes { 2 } else { 1 }]);
    }
}

#[test]
fn the_list_of_backups_follows_the_repository() {
    let mut cluster = with_repository();
    let spec = cluster.server("pbx").profile.clone();
    let unusable = ServerSpec {
        memory_bytes: 0,
        ..spec.clone()
    };
    cluster
        .learn(RemoteReport::Found {
            dataset: "vault".to_owned(),
            backups: vec![found_point(9, 1, &spec), found_point(9, 2, &unusable)],
        })
        .unwrap();
    assert_eq!(
        Vec::from_iter(cluster.state().inventory().points().map(|point| point.id)),
        [RecoveryPointId::new([1; 16])]
    );
    cluster
        .learn(RemoteReport::Missing {
            dataset: "vault".to_owned(),
            backups: vec![RecoveryPointId::new([1; 16])],
        })
        .unwrap();
    assert_eq!(cluster.state().inventory().points().count(), 0);
}

#[test]
fn an_address_with_a_password_is_refused_without_being_quoted() {
    let refusal =
        check_repository_location("rest:https://ann:secret@backup.example.net/").unwrap_err();
    assert!(!format!("{refusal:?}").contains("secret@"), "{refusal:?}");
    assert!(check_repository_location("rclone:any:").is_err());
    assert!(check_repository_location("sftp:ann@backup.example.net:/srv").is_ok());
}

#[test]
fn the_state_is_due_after_each_run_and_after_a_day() {
    let mut cluster = Cluster::new();
    let mut command = add_vault_command();
    let RemoteCommand::AddRepository { repository, .. } = &mut command else {
        panic!()
    };
    repository.keeps_state = true;
    cluster.complete(ComputeCommand::Remote(command));
    let [_, job] = backups(keep_last(1), false);
    cluster.grant(job);
    let is_due_then_saved = |cluster: &mut Cluster, seconds| {
        cluster.world.advance_seconds(seconds);
        let is_due = cluster
            .state()
            .copies()
            .repository("vault")
            .unwrap()
            .state_overdue(cluster.world.now)
            .is_some();
        cluster
            .learn(RemoteReport::StateBackedUp("vault".to_owned()))
            .unwrap();
        is_due
    };
    assert_eq!(
        [1, 86_000, 86_401].map(|seconds| is_due_then_saved(&mut cluster, seconds)),
        [true, false, true]
    );
    cluster.run("nightly");
    cluster.finish_runs();
    assert!(is_due_then_saved(&mut cluster, 1));
}

const DAY: u64 = 86_400;

impl Cluster {
    /// Nightly backups in a repository, and a restore test every week.
    pub(in crate::compute) fn with_restore_tests() -> Self {
        let mut cluster = with_repository();
        cluster.run("nightly");

        let prove_every = ReplicationInterval::parse("7d");
        cluster.grant(ComputeCommand::SetDefaults(DefaultsChange {
            restore_test_every: prove_every,
            ..super::defaults::all_off()
        }));
        cluster
    }

    /// Lets time pass until this minute of a day in UTC.
    fn pass_until(&mut self, minute: u64) {
        self.world.advance_seconds(
            (DAY + 60 * minute - self.world.now.since(Timestamp::ZERO).as_secs() % DAY) % DAY,
        );
    }

    fn report_examined(&mut self, refuses_removal: bool, integrity: Option<Integrity>) {
        let examined = RepositoryExamined {
            dataset: "vault".to_owned(),
            refuses_removal,
            integrity,
        };
        self.learn(RemoteReport::Examined(examined)).unwrap();
    }

    /// Returns the share that each task has read, or `boot`.
    pub(in crate::compute) fn run_due_tasks(&mut self, integrity: &Integrity) -> Vec<String> {
        let mut done = Vec::new();
        loop {
            self.run_due_work();
            let Some(work) = self
                .state()
                .inventory()
                .open_tasks()
                .next()
                .map(|task| task.work.clone())
            else {
                return done;
            };
            if matches!(work, TaskKind::Tidy(_)) {
                done.extend(
                    self.state()
                        .copies()
                        .repository("vault")
                        .unwrap()
                        .checks
                        .reading
                        .map(|share| share.to_string()),
                );
                self.report_examined(false, Some(integrity.clone()));
            }
            if matches!(work, TaskKind::RestoreTest { .. }) {
                done.push("boot".to_owned());
            }
            self.work_until(None);
        }
    }
}

#[test]
fn another_share_is_read_each_night_and_a_backup_is_booted_each_cycle() {
    let mut cluster = Cluster::with_restore_tests();
    cluster.pass_until(120);
    let days = [0, 3_600, 3_600, DAY - 3_600, 43_200, 6 * DAY - 43_200 + 9].map(|seconds| {
        cluster.world.advance_seconds(seconds);
        cluster.run_due_tasks(&Integrity::Whole).join(" ")
    });
    assert_eq!(days, ["boot", "1/64", "", "2/64", "", "3/64 boot"]);
    assert!(
        cluster
            .world
            .now
            .since(cluster.server("pbx").backup_tested_at().unwrap())
            .as_secs()
            < 60
    );
}

#[test]
fn a_check_gives_way_to_a_restore_and_begins_again_afterwards() {
    let mut cluster = Cluster::with_restore_tests();
    let point = cluster.state().inventory().points().next().unwrap().id;
    cluster
        .try_remote_command(RemoteCommand::CheckRepository("vault".to_owned()))
        .unwrap();
    let name = Some("back".to_owned());
    cluster.grant(ComputeCommand::Restore {
        point,
        name,
        nic: Some(NicRequest::default()),
        with_trunks: false,
    });
    let [restore] = &cluster.start_due()[..] else {
        panic!("the check goes on")
    };
    assert!(
        matches!(restore.work, TaskKind::Restore { .. })
            && !cluster.state().copies().awaits_repository(restore)
    );
    cluster.work_on(restore.id, None);
    assert_eq!(
        cluster.run_due_tasks(&Integrity::Whole),
        [DataShare::WHOLE.to_string()]
    );
}

#[test]
fn backups_and_the_tidying_follow_the_time_zone_of_the_cluster() {
    let mut cluster = Cluster::new();
    cluster.complete(ComputeCommand::Remote(add_vault_command()));
    let backup = Some(BackupTarget::Dataset("vault".to_owned()));
    cluster.grant(ComputeCommand::SetDefaults(DefaultsChange {
        backup,
        ..super::defaults::all_off()
    }));
    cluster.settle_copies();
    let after = Notifications {
        time_zone: "Asia/Tokyo".to_owned(),
        ..Notifications::default()
    };
    cluster.order(CommandBody::mail(NotificationsSet {
        after,
        before: Notifications::default(),
    }));
    // In local time, these are 02:29, 02:30 and 03:00.
    let started = [1_049, 1_050, 1_080].map(|minute| {
        cluster.pass_until(minute);
        let first = cluster.start_due().first().map(|task| task.work.name());
        cluster.settle_copies();
        first
    });
    assert_eq!(
        started.map(|name| name.is_some()),
        [false, true, true],
        "{started:?}"
    );
    assert_eq!(cluster.task().work, TaskKind::Tidy("vault".to_owned()));
}

#[test]
fn a_cluster_without_defaults_proves_nothing() {
    let mut cluster = with_repository();
    cluster.run("nightly");
    cluster.world.advance_seconds(40 * DAY);
    assert_eq!(cluster.run_due_tasks(&Integrity::Whole), [""; 0]);
    assert!(
        !cluster
            .state()
            .copies()
            .has_late_restore_test(cluster.server("pbx"), cluster.world.now)
    );
}

#[test]
fn a_host_rests_three_times_as_long_as_its_test_boot_took() {
    let mut cluster = Cluster::with_restore_tests();
    let prove_every = ReplicationInterval::parse("1m");
    cluster.grant(ComputeCommand::SetDefaults(DefaultsChange {
        restore_test_every: prove_every,
        ..Default::default()
    }));
    let backup = cluster.state().inventory().points().next().unwrap().id;
    cluster.grant(ComputeCommand::RestoreTest(backup));
    cluster.world.advance_seconds(100);
    cluster.work_until(None);
    for (seconds, boots) in [(290, 0), (30, 1)] {
        cluster.world.advance_seconds(seconds);
        assert_eq!(cluster.run_due_tasks(&Integrity::Whole).len(), boots);
    }
}

#[test]
fn a_restore_that_meets_damage_has_all_data_read_and_only_such_a_check_clears_it() {
    let mut cluster = Cluster::with_restore_tests();
    let damage = Problem::new(ProblemCode::EngineFailed, engine_protocol::DAMAGE_PREFIX);
    let is_damaged = |cluster: &Cluster| {
        cluster
            .state()
            .copies()
            .repository("vault")
            .unwrap()
            .checks
            .damage()
            .is_some()
    };
    let backup = cluster.state().inventory().points().next().unwrap().id;
    cluster.grant(ComputeCommand::RestoreTest(backup));
    cluster.report_step_result(Err(damage.clone()));
    assert_eq!(cluster.run_due_tasks(&Integrity::Damaged(damage)), ["1/1"]);
    let RemoteCommand::AddRepository {
        dataset,
        repository,
    } = add_vault_command()
    else {
        panic!()
    };
    cluster
        .try_remote_command(RemoteCommand::ChangeRepository {
            dataset,
            repository,
        })
        .unwrap();
    cluster.run_due_tasks(&Integrity::Whole);
    assert!(is_damaged(&cluster));
    cluster
        .try_remote_command(RemoteCommand::CheckRepository("vault".to_owned()))
        .unwrap();
    cluster.run_due_tasks(&Integrity::Whole);
    assert!(!is_damaged(&cluster));
}

#[test]
fn what_an_append_only_repository_keeps_is_listed_in_its_order_until_another_machine_prunes_it() {
    let mut cluster = with_repository();
    let run = |cluster: &mut Cluster| {
        cluster.world.advance_seconds(60);
        cluster.run("nightly");
        cluster.state().inventory().points().last().unwrap().clone()
    };
    let first = run(&mut cluster);
    let second = run(&mut cluster);
    cluster.report_examined(true, None);
    let copy = FoundRecoveryPoint {
        server: first.server,
        point: first.id,
        taken_at: first.taken_at,
        ..found_point(0, 0, &first.profile)
    };
    cluster
        .learn(RemoteReport::Found {
            dataset: "vault".to_owned(),
            backups: vec![copy],
        })
        .unwrap();
    let third = run(&mut cluster);
    assert_eq!(
        Vec::from_iter(cluster.state().inventory().points().map(|point| point.id)),
        [first.id, second.id, third.id]
    );
    cluster.refuse(
        ComputeCommand::RemovePoint(first.id),
        "still_in_use",
        "removes nothing",
    );
    for (missing, is_loss) in [(first, false), (third, true)] {
        let events = cluster
            .learn(RemoteReport::Missing {
                dataset: "vault".to_owned(),
                backups: vec![missing.id],
            })
            .unwrap();
        assert_eq!(format!("{events:?}").contains("PointLost"), is_loss);
    }
    assert_eq!(cluster.state().inventory().points().count(), 1);
}
