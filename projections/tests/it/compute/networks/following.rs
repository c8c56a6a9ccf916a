//! A replication job keeps copying a server that has failed over or moved.

use FailoverMode::Automatic;
use projections::tasks::plan::transfers::transfer_request;

use crate::compute::*;

impl Cluster {
    /// The hosts from whose points `pbx` could be taken over.
    fn replica_hosts(&self) -> Vec<HostId> {
        let mut hosts = Vec::from_iter(
            self.state()
                .inventory()
                .replicas(self.server("pbx"))
                .map(|point| point.place.host),
        );
        hosts.sort();
        hosts.dedup();
        hosts
    }

    /// Starts the one copy that is due before the job's next scheduled run. Returns its target and
    /// base.
    #[track_caller]
    fn start_copy(&mut self) -> (HostId, Option<RecoveryPointId>) {
        assert!(self.state().tasks().may_be_due(self.world.now));
        assert_eq!(self.start_due().len(), 1);
        self.work_until(Some(Step::Send));
        let transfer = transfer_request(self.state().tasks(), &self.task()).unwrap();
        (transfer.to_host, transfer.expected_base)
    }

    /// The kinds of snapshots on a host, the oldest first.
    fn purposes(&self, host: HostId) -> Vec<SnapshotPurpose> {
        let points_on_host = self
            .state()
            .inventory()
            .points()
            .filter(|point| point.place.host == host);
        points_on_host.map(|point| point.purpose.clone()).collect()
    }
}

fn replica() -> SnapshotPurpose {
    SnapshotPurpose::Replica("geo".to_owned())
}

fn base_for(host: HostId) -> SnapshotPurpose {
    SnapshotPurpose::Base(PoolRef {
        host,
        pool: "main".to_owned(),
    })
}

#[test]
fn another_host_stands_in_until_the_former_one_returns_and_gets_only_the_changes() {
    let mut cluster = Cluster::protected(Automatic);
    let common = cluster.task().point();
    cluster.fail_over();
    assert_eq!(cluster.start_copy(), (THREE, None));
    cluster.work_until(None);
    assert_eq!(
        (cluster.replica_hosts(), cluster.protection_gap_of("pbx")),
        (vec![THREE], None)
    );
    assert!(!cluster.state().tasks().may_be_due(cluster.world.now));

    cluster.revive(ONE);
    assert_eq!(cluster.start_copy(), (ONE, Some(common)));
    assert_eq!(
        cluster.replica_hosts(),
        [THREE],
        "the only copy stays until the new one is whole"
    );
    cluster.work_until(None);
    assert_eq!(
        cluster.purposes(ONE),
        [SnapshotPurpose::Diverged, replica()]
    );
    assert_eq!(cluster.purposes(TWO), [replica(), base_for(ONE)]);
    assert_eq!(cluster.purposes(THREE), []);
}

#[test]
fn after_a_failback_the_job_copies_to_its_target_at_once_and_leaves_nothing_stale() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.fail_over();
    cluster.revive(ONE);
    cluster.finish_runs();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: None,
    });
    let common = cluster.task().last_snapshot_id();
    cluster.remove_leftovers(TWO);
    assert_eq!(cluster.start_copy(), (TWO, Some(common)));
    cluster.work_until(None);
    assert_eq!(
        cluster.purposes(ONE),
        [SnapshotPurpose::Diverged, base_for(TWO), base_for(TWO)]
    );
    assert_eq!(cluster.purposes(TWO), [replica(), replica()]);
}

#[test]
fn a_failed_copy_to_the_former_host_keeps_the_stand_in_and_waits_for_the_next_run() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.fail_over();
    cluster.finish_runs();
    cluster.revive(ONE);
    cluster.start_copy();
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    assert_eq!(
        (cluster.run_due_work(), cluster.replica_hosts()),
        (vec![], vec![THREE])
    );
    cluster.run("geo");
    assert_eq!(cluster.replica_hosts(), [ONE]);
}

#[test]
fn a_restart_of_the_host_with_the_copies_causes_no_full_copy_elsewhere() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.remove_leftovers(ONE);
    cluster.finish_runs();
    cluster.log_lease_policy(ONE, Some(LeaseAbsence::Stopped(3_600)));
    cluster.silence_host(ONE);
    assert_eq!(
        (cluster.run_due_work(), cluster.replica_hosts()),
        (vec![], vec![ONE])
    );
}

#[test]
fn a_server_fails_over_again_to_the_host_that_stands_in() {
    let mut cluster = Cluster::protected(Automatic);
    for number in [4, 5, 6] {
        cluster.add_host(number);
    }
    cluster.fail_over();
    cluster.finish_runs();
    cluster.fail_over();
    cluster.finish_runs();
    assert_eq!(
        (cluster.server("pbx").place.host, cluster.replica_hosts()),
        (THREE, vec![TWO, HostId::new(4)])
    );
}

#[test]
fn with_two_hosts_the_server_is_shown_as_unprotected_until_the_other_returns() {
    let mut cluster = Cluster::protected(Automatic);
    cluster.order(CommandBody::RemoveHost { host: THREE });
    cluster.silence_host(ONE);
    cluster.take_over(false);
    cluster.work_until(None);
    assert_eq!(
        (cluster.run_due_work(), cluster.protection_gap_of("pbx")),
        (vec![], Some("on_target"))
    );
    cluster.revive(ONE);
    cluster.finish_runs();
    assert_eq!(
        (cluster.replica_hosts(), cluster.protection_gap_of("pbx")),
        (vec![ONE], None)
    );
}

#[test]
fn a_paused_job_follows_only_when_it_is_run() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    assert_eq!(
        (cluster.run_due_work(), cluster.protection_gap_of("pbx")),
        (vec![], None),
        "the move has left a recovery point"
    );
    cluster.run("geo");
    assert_eq!(
        cluster
            .state()
            .failover()
            .best_recovery(cluster.server("pbx"))
            .and_then(|at| at.point)
            .map(|point| point.id),
        Some(cluster.task().point())
    );
    assert_eq!(cluster.replica_hosts(), [ONE]);
}
