//! Snapshots that users take, rollbacks, and restarts.

use engine_protocol::EngineRequest;

use crate::compute::*;

impl Cluster {
    fn snapshot(&mut self, label: &str) -> RecoveryPointId {
        self.complete(ComputeCommand::Snapshot {
            server: self.pbx,
            label: label.to_owned(),
        });
        self.state()
            .copies()
            .snapshot_by_label(self.pbx, label)
            .unwrap()
            .id
    }

    /// The point and the epoch with which the first host is to replace the volume.
    fn pending_replacement(&self) -> (RecoveryPointId, Epoch) {
        let found = self.actions(ONE).into_iter().find_map(|action| {
            let Action::Request(
                EngineRequest::ReplaceVolume {
                    epoch_token, point, ..
                },
                _,
            ) = action
            else {
                return None;
            };
            Some((point, epoch_token.epoch))
        });
        found.unwrap()
    }
}

#[test]
fn a_rollback_has_the_replaced_data_in_the_log_before_it_touches_the_volume() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    let monday = cluster.snapshot("monday");
    let before = cluster.server("pbx").clone();
    cluster.grant(ComputeCommand::Rollback(monday));
    assert_eq!(
        cluster.state().inventory().state_of(cluster.server("pbx")),
        ServerPhase::Stopping
    );
    cluster.work_until(Some(Step::ReplaceVolume));
    assert!(
        cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before-rollback-1")
            .is_some()
    );
    assert_eq!(cluster.pending_replacement(), (monday, before.epoch.next()));

    cluster.refuse(
        ComputeCommand::Cancel(cluster.task().id),
        "cannot_cancel",
        "replacing the data",
    );
    for label in ["monday", "before-rollback-1"] {
        cluster.refuse(
            ComputeCommand::RemoveSnapshot {
                server: cluster.pbx,
                label: label.to_owned(),
            },
            "still_in_use",
            "tasks at work",
        );
    }
    cluster.work_until(None);
    let after = cluster.server("pbx");
    assert_eq!((after.id, &after.profile), (before.id, &before.profile));
    assert_eq!(
        cluster.state().inventory().state_of(after),
        ServerPhase::Starting,
        "it does not run yet"
    );
    assert_eq!(
        (
            cluster.state().inventory().points().count(),
            cluster.state().inventory().leftovers().count()
        ),
        (2, 0)
    );
}

#[test]
fn a_failed_replacement_brings_the_replaced_data_back_and_is_mailed() {
    for (recovery, expected_text) in [
        (Ok(Output::Done), "pbx goes on with the data that it had"),
        (
            step_failure(ProblemCode::NoSpace),
            "run `palisade server rollback pbx before-rollback-1`",
        ),
    ] {
        let mut cluster = Cluster::with_mail_and_webhook();
        let monday = cluster.snapshot("monday");
        cluster.grant(ComputeCommand::Rollback(monday));
        cluster.work_until(Some(Step::ReplaceVolume));
        let (_, failed_epoch) = cluster.pending_replacement();
        cluster.report_step_result(step_failure(ProblemCode::EngineFailed));
        let kept = cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before-rollback-1")
            .unwrap()
            .id;
        assert_eq!(cluster.pending_replacement(), (kept, failed_epoch.next()));
        cluster.report_step_result(recovery);
        assert!(
            cluster.why_failed().contains(expected_text),
            "{}",
            cluster.why_failed()
        );
        expect_mails(&cluster.new_mails(), &["The rollback of pbx has failed"]);
    }
}

#[test]
fn a_server_that_has_lost_its_volume_can_be_rolled_back() {
    let mut cluster = Cluster::new();
    let monday = cluster.snapshot("monday");
    cluster.grant(ComputeCommand::Rollback(monday));
    cluster.work_until(Some(Step::LastSnapshot));
    cluster.report_step_result(step_failure(ProblemCode::Missing));
    assert_eq!(cluster.pending_replacement().0, monday);
    cluster.work_until(None);
    assert!(matches!(
        cluster.task().end,
        Some((_, TaskOutcome::Completed))
    ));
    assert_eq!(cluster.state().inventory().points().count(), 1);
}

#[test]
fn a_replacement_waits_for_its_silent_host_and_gives_way_only_then() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    let monday = cluster.snapshot("monday");
    cluster.grant(ComputeCommand::Rollback(monday));
    cluster.work_until(Some(Step::ReplaceVolume));
    cluster.refuse(cluster.takeover(false), "vps_busy", "rollback");
    cluster.silence_host(ONE);
    assert_eq!(cluster.report(TWO, Report::Due), []);
    cluster.grant(cluster.takeover(true));
    assert!(
        cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before-rollback-1")
            .is_some()
    );
}

#[test]
fn a_backup_is_sent_back_while_the_server_runs_and_its_copy_is_removed_afterwards() {
    let mut cluster = Cluster::new();
    for command in backups(keep_last(3), false) {
        cluster.grant(command);
    }
    for _ in 0..3 {
        cluster.run("nightly");
    }
    let backup_points = cluster.points_on(THREE);
    cluster.grant(ComputeCommand::Rollback(backup_points[2]));
    assert_eq!(
        cluster.task().step(),
        Some(Step::Stop),
        "the server's pool has the newest one as a base"
    );
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));

    cluster.grant(ComputeCommand::Rollback(backup_points[0]));
    let [Action::Transfer(sent)] = &cluster.actions(THREE)[..] else {
        panic!("{:?}", cluster.actions(THREE))
    };
    assert_eq!(
        (sent.point, sent.to_host, sent.is_return),
        (backup_points[0], ONE, true)
    );
    assert!(!cluster.task().controls_start_and_stop());
    let drops_snapshot = |cluster: &Cluster| {
        let is_drop = |action| matches!(action, Action::Request(EngineRequest::DropSnapshot { point, .. }, _) if point == backup_points[0]);
        cluster.actions(ONE).into_iter().any(is_drop)
    };
    cluster.work_until(Some(Step::ReplaceVolume));
    assert!(
        !drops_snapshot(&cluster),
        "the removal of the old base waits"
    );
    cluster.work_until(None);
    assert!(drops_snapshot(&cluster));
    assert_eq!(cluster.points_on(THREE), backup_points);

    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    assert_eq!(cluster.points_on(ONE), [], "snapshots go with their server");
    cluster.refuse(
        ComputeCommand::Rollback(backup_points[0]),
        "vps_deleted",
        "restore it as a new server",
    );
}

#[test]
fn labels_are_names_and_unique_and_snapshots_are_bounded() {
    let mut cluster = Cluster::new();
    let snapshot_command = |cluster: &Cluster, label: &str| ComputeCommand::Snapshot {
        server: cluster.pbx,
        label: label.to_owned(),
    };
    cluster.refuse(
        snapshot_command(&cluster, "Before Upgrade"),
        "invalid_value",
        "as in pbx-1",
    );
    cluster.grant(snapshot_command(&cluster, "s0"));
    cluster.refuse(
        snapshot_command(&cluster, "s0"),
        "already_exists",
        "snapshot",
    );
    cluster.work_until(None);
    let points: Vec<_> = (1..50)
        .map(|number| cluster.snapshot(&format!("s{number}")))
        .collect();
    cluster.refuse(
        snapshot_command(&cluster, "s50"),
        "too_many_snapshots",
        "--remove",
    );
    for _ in 0..14 {
        cluster.complete(ComputeCommand::Rollback(points[0]));
    }
    cluster.refuse(
        ComputeCommand::Rollback(points[0]),
        "too_many_snapshots",
        "pbx has 64 snapshots",
    );
}

#[test]
fn a_restart_stops_the_server_and_leaves_its_start_to_the_host() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    cluster.complete(ComputeCommand::Restart(cluster.pbx));
    assert_eq!(
        cluster.state().inventory().state_of(cluster.server("pbx")),
        ServerPhase::Starting
    );
    assert!(matches!(
        cluster.actions(ONE)[..],
        [Action::Request(EngineRequest::Start(..), _)]
    ));
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: None,
    });
    cluster.grant(ComputeCommand::Restart(cluster.pbx));
    assert!(
        cluster.server("pbx").is_on && cluster.state().inventory().open_tasks().next().is_none()
    );
}

#[test]
fn a_former_host_sends_a_snapshot_back_only_after_it_has_removed_its_old_volume() {
    let mut cluster = Cluster::new();
    let monday = cluster.snapshot("monday");
    cluster.replicate();
    cluster.complete(cluster.takeover_from_point());
    cluster.grant(ComputeCommand::Rollback(monday));
    cluster.work_until(Some(Step::Send));
    let is_waiting = |cluster: &Cluster| {
        cluster
            .state()
            .inventory()
            .host_with_blocking_leftover(&cluster.task())
            .is_some()
    };
    // The old volume is first saved as a snapshot, and then removed.
    for _ in 0..2 {
        assert!(is_waiting(&cluster));
        let leftovers: Vec<_> = cluster
            .state()
            .inventory()
            .leftovers()
            .map(|(leftover, _)| leftover.clone())
            .collect();
        for leftover in leftovers {
            cluster.report(
                leftover.place.host,
                Report::Cleared {
                    leftover,
                    is_kept: true,
                },
            );
        }
    }
    assert!(!is_waiting(&cluster));
}
