//! The cluster's defaults, the jobs that follow them, and their routine copies.

use projections::tasks::plan::transfers::transfer_request;

use crate::compute::*;

/// Defaults with everything explicitly off. An omitted setting would get its safe value.
pub(in crate::compute) fn all_off() -> DefaultsChange {
    DefaultsChange {
        copy_every: Some(ReplicationInterval::Off),
        failover: Some(FailoverMode::Manual),
        backup: None,
        restore_test_every: Some(ReplicationInterval::Off),
    }
}

impl Cluster {
    /// Sets the copies and the failover of a new cluster, and makes the first copies.
    pub(in crate::compute) fn choose_safe_defaults(&mut self) {
        for host in [ONE, TWO, THREE] {
            self.log_lease_policy(host, None);
        }
        let copy_every = Some(ReplicationInterval::Default);
        let failover = Some(FailoverMode::Automatic);
        self.grant(ComputeCommand::SetDefaults(DefaultsChange {
            copy_every,
            failover,
            ..all_off()
        }));
        self.settle_copies();
    }

    pub(in crate::compute) fn with_safe_defaults() -> Self {
        let mut cluster = Self::new();
        cluster.choose_safe_defaults();
        cluster
    }

    /// Lets every server start, and makes all copies that are due.
    pub(in crate::compute) fn settle_copies(&mut self) {
        for name in Vec::from_iter(
            self.state()
                .inventory()
                .servers()
                .map(|server| server.profile.name.clone()),
        ) {
            self.observe(&name, Condition::Running(None));
        }
        while let Some(task) = self.start_due().first() {
            self.work_on(task.id, None);
        }
        self.finish_routines(RoutineResult::Unchanged);
    }

    pub(in crate::compute) fn finish_routines(&mut self, result: RoutineResult) {
        let open = Vec::from_iter(
            self.state()
                .copies()
                .routines()
                .map(|(id, routine)| (routine.from.host, id, routine.run)),
        );
        for (host, id, run) in open {
            self.report(host, Report::Routines(vec![(id, run, result)]));
        }
    }

    fn next_round(&mut self) {
        self.world.advance_seconds(300);
        assert_eq!(self.start_due(), [], "a routine copy needs no task");
        assert_eq!(self.state().copies().routines().count(), 1);
    }

    fn replicas_of(&self, name: &str) -> Vec<RecoveryPoint> {
        self.state()
            .inventory()
            .replicas(self.server(name))
            .cloned()
            .collect()
    }
}

#[test]
fn a_server_that_has_not_changed_keeps_its_point_which_counts_as_new() {
    let mut cluster = Cluster::with_safe_defaults();
    let before = cluster.replicas_of("pbx").remove(0);
    cluster.next_round();
    cluster.finish_routines(RoutineResult::Unchanged);
    let after = cluster.replicas_of("pbx");
    assert_eq!((after.len(), after[0].id), (1, before.id));
    assert!(after[0].taken_at.since(before.taken_at).as_secs() >= 299);
}

#[test]
fn routine_copies_keep_two_points_and_mark_the_older_ones_for_removal() {
    let mut cluster = Cluster::with_safe_defaults();
    for _ in 0..4 {
        cluster.next_round();
        cluster.finish_routines(RoutineResult::Changed);
        cluster.finish_routines(RoutineResult::Copied(9));
    }
    assert_eq!(
        (
            cluster.replicas_of("pbx").len(),
            cluster.state().inventory().leftovers().count()
        ),
        (2, 6)
    );
    for host in [ONE, TWO, THREE] {
        let leftovers = cluster
            .state()
            .inventory()
            .leftovers()
            .map(|(leftover, _)| leftover.clone())
            .filter(|leftover| leftover.place.host == host);
        cluster.report(host, Report::SpentRemoved(leftovers.collect()));
    }
    assert_eq!(cluster.state().inventory().leftovers().count(), 0);
}

#[test]
fn a_routine_copy_that_fails_is_repeated_by_a_task() {
    let mut cluster = Cluster::with_safe_defaults();
    cluster.next_round();
    cluster.finish_routines(RoutineResult::Changed);
    cluster.finish_routines(RoutineResult::Failed);
    assert_eq!(
        (cluster.start_due().len(), cluster.replicas_of("pbx").len()),
        (1, 1)
    );
}

#[test]
fn a_silent_target_is_replaced_after_five_minutes_unless_it_returns_before_the_copy_is_whole() {
    for returns in [false, true] {
        let mut cluster = Cluster::with_safe_defaults();
        let silent = cluster.replicas_of("pbx")[0].place.host;
        cluster.silence_host(silent);
        cluster.world.advance_seconds(260);
        assert_eq!(cluster.start_due(), []);
        cluster.world.advance_seconds(10);
        assert_ne!(cluster.start_due()[0].work.target().unwrap().host, silent);
        assert_eq!(
            cluster.replicas_of("pbx")[0].place.host,
            silent,
            "the old copy stays meanwhile"
        );
        if returns {
            cluster.revive(silent);
            assert_eq!(cluster.start_due(), []);
            cluster.world.advance_seconds(300);
        }
        cluster.settle_copies();
        let newest = cluster.replicas_of("pbx").pop().unwrap();
        assert_eq!(newest.place.host == silent, returns);
        assert!(cluster.world.now.since(newest.taken_at).as_secs() < 60);
    }
}

#[test]
fn full_copies_that_last_for_hours_hold_up_no_routine_copy() {
    let mut cluster = Cluster::with_safe_defaults();
    for number in 0..20 {
        cluster.create(NewServer {
            host: Some(ONE),
            ..new(&format!("big{number}"))
        });
        cluster.observe(&format!("big{number}"), Condition::Running(None));
        cluster.world.advance_seconds(300);
        assert!((1..=4).contains(&cluster.start_due().len()));
        assert_eq!(
            cluster.state().copies().routines().count(),
            1,
            "with {number} large servers"
        );
        cluster.finish_routines(RoutineResult::Unchanged);
    }
}

#[test]
fn a_failover_and_its_failback_cost_one_full_copy() {
    for waits_for_a_round in [false, true] {
        let mut cluster = Cluster::with_safe_defaults();
        let expect_changes_for = |cluster: &mut Cluster, host| {
            cluster.work_until(Some(Step::Send));
            let transfer = transfer_request(cluster.state().tasks(), &cluster.task()).unwrap();
            assert_eq!(
                (transfer.to_host, transfer.expected_base.is_some()),
                (host, true)
            );
            cluster.work_until(None);
        };
        cluster.fail_over();
        cluster.settle_copies();
        cluster.revive(ONE);
        if waits_for_a_round {
            cluster.world.advance_seconds(300);
            cluster.start_due();
            expect_changes_for(&mut cluster, ONE);
        }
        cluster.grant(ComputeCommand::Move {
            server: cluster.pbx,
            to: None,
        });
        expect_changes_for(&mut cluster, ONE);
        cluster.remove_leftovers(TWO);
        cluster.observe("pbx", Condition::Running(None));
        cluster.start_due();
        expect_changes_for(&mut cluster, TWO);
        assert!(
            cluster
                .state()
                .inventory()
                .points()
                .all(|point| point.place.host != THREE)
        );
    }
}

#[test]
fn a_job_adds_its_points_and_only_the_servers_own_setting_takes_the_defaults_away() {
    let mut cluster = Cluster::with_safe_defaults();
    cluster.grant(replication(
        geo_schedule(1),
        true,
        FailoverMode::Manual,
        None,
    ));
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.settle_copies();
    assert_eq!(cluster.replicas_of("pbx").len(), 2);
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::CopyEvery(ReplicationInterval::Off),
    ));
    cluster.settle_copies();
    let purposes = Vec::from_iter(
        cluster
            .replicas_of("pbx")
            .into_iter()
            .map(|point| point.purpose),
    );
    assert_eq!(purposes, [SnapshotPurpose::Replica("geo".to_owned())]);
    cluster.silence_host(ONE);
    assert_eq!(cluster.failover_target_of("pbx"), Some(Ok(TWO)));
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::Failover(OwnFailover::Manual),
    ));
    assert_eq!(cluster.failover_target_of("pbx"), None);
}

#[test]
fn an_upgrade_gives_back_what_a_job_had_displaced_but_keeps_the_choice_of_a_forced_one() {
    for (mode, expected) in [
        (FailoverMode::Manual, Some(Ok(TWO))),
        (FailoverMode::Forced, None),
    ] {
        let mut cluster = Cluster::at_level(Level::new(17));
        cluster.grant(replication(geo_schedule(1), true, mode, None));
        cluster.run("geo");
        cluster.choose_safe_defaults();
        assert_eq!(cluster.server("pbx").safety.copies, None);
        cluster.order(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
        assert!(cluster.server("pbx").safety.copies.is_some());
        cluster.silence_host(ONE);
        assert_eq!(cluster.failover_target_of("pbx"), expected, "{mode:?}");
    }
}

#[test]
fn a_dataset_in_the_defaults_gets_a_backup_at_once_and_cannot_be_removed() {
    let mut cluster = Cluster::with_safe_defaults();
    let change = DefaultsChange {
        backup: Some(BackupTarget::Dataset("vault".to_owned())),
        ..DefaultsChange::default()
    };
    cluster.refuse(
        ComputeCommand::SetDefaults(change.clone()),
        "invalid_value",
        "is no dataset",
    );
    cluster.refuse(
        ComputeCommand::BackUp(cluster.pbx),
        "no_job",
        "--backup DATASET",
    );
    cluster.grant(backups(keep_last(2), false)[0].clone());
    cluster.grant(ComputeCommand::SetDefaults(change));
    cluster.settle_copies();
    assert!(
        cluster
            .state()
            .inventory()
            .points()
            .any(|point| point.purpose == SnapshotPurpose::Backup("vault".to_owned()))
    );
    cluster.refuse(
        ComputeCommand::RemoveDataset {
            name: "vault".to_owned(),
            with_backups: true,
        },
        "still_in_use",
        "defaults name vault",
    );
    cluster.refuse(
        ComputeCommand::RemoveSchedule(DEFAULT_BACKUPS.to_owned()),
        "target_fixed",
        "readiness defaults",
    );
}

#[test]
fn a_host_that_shuts_down_waits_for_the_last_copies_of_its_servers() {
    let mut cluster = Cluster::with_safe_defaults();
    cluster.report(ONE, Report::LastCopies);
    assert!(cluster.state().copies().awaits_last_copies(ONE));
    cluster.settle_copies();
    assert_eq!(
        (
            cluster.state().copies().awaits_last_copies(ONE),
            cluster.replicas_of("pbx").len()
        ),
        (false, 2)
    );
}

#[test]
fn a_host_is_awaited_only_if_all_others_have_started_since_it_fell_silent() {
    let mut cluster = Cluster::with_safe_defaults();
    cluster.world.advance_seconds(5);
    cluster.silence_host(ONE);
    for (host, is_awaited) in [(TWO, false), (THREE, true)] {
        cluster.log_lease_policy(host, None);
        assert_eq!(
            cluster
                .state()
                .inventory()
                .cold_start_wait_until(ONE)
                .is_some(),
            is_awaited
        );
    }
    assert!(
        cluster.state().inventory().cold_start_wait_until(ONE)
            <= Some(cluster.world.now.after(COLD_START_WAIT))
    );
}
