//! Newer data wins: in a takeover from a host that answers, and over a disk that has reverted to an
//! older state.

use engine_protocol::{Contents, EngineRequest};

use crate::compute::*;

impl Cluster {
    /// The snapshot from which the second host makes its volume.
    fn origin_of_volume(&self) -> Option<RecoveryPointId> {
        self.actions(TWO).into_iter().find_map(|action| {
            let Action::Request(EngineRequest::MakeVolume { contents, .. }, _) = action else {
                return None;
            };
            let Contents::Point { point, .. } = contents else {
                return None;
            };
            Some(point)
        })
    }

    fn unseen_points(&self) -> Vec<RecoveryPointId> {
        self.state()
            .inventory()
            .points()
            .filter(|point| self.state().copies().is_unexamined(point))
            .map(|point| point.id)
            .collect()
    }

    fn lose_bases(&mut self, points: &[RecoveryPointId]) {
        self.report(
            ONE,
            Report::Lost {
                server: self.pbx,
                pool: "main".to_owned(),
                points: points.to_vec(),
            },
        );
    }

    fn copied_twice() -> (Self, [RecoveryPointId; 2]) {
        let mut cluster = Self::new();
        cluster.replicate();
        cluster.run("geo");
        let points = cluster.points_on(TWO).try_into().unwrap();
        (cluster, points)
    }
}

#[test]
fn a_takeover_from_a_host_that_answers_brings_the_last_changes() {
    let (mut cluster, [_, newest]) = Cluster::copied_twice();
    cluster.grant(cluster.takeover(false));
    cluster.work_until(Some(Step::LastSend));
    let is_incremental = |action: &Action| matches!(action, Action::Transfer(sent) if sent.expected_base == Some(newest));
    assert!(cluster.actions(ONE).iter().any(is_incremental));
    cluster.work_until(Some(Step::MakeVolume));
    let last = cluster.task().last_snapshot_id();
    assert_eq!(cluster.origin_of_volume(), Some(last));
    cluster.work_until(None);
    cluster.remove_leftovers(ONE);
    assert_eq!(cluster.unseen_points(), []);
    assert!(
        cluster
            .state()
            .inventory()
            .replicas(cluster.server("pbx"))
            .any(|point| point.id == last)
    );
}

#[test]
fn a_takeover_from_a_named_point_sends_nothing() {
    let (mut cluster, [older, _]) = Cluster::copied_twice();
    cluster.grant(cluster.takeover_from(Some(older), false));
    cluster.work_until(Some(Step::MakeVolume));
    assert_eq!(cluster.origin_of_volume(), Some(older));
}

#[test]
fn a_takeover_goes_on_from_its_point_if_the_source_is_lost_while_it_sends() {
    let (mut cluster, [_, newest]) = Cluster::copied_twice();
    cluster.grant(cluster.takeover(false));
    cluster.work_until(Some(Step::LastSend));
    cluster.silence_host(ONE);
    cluster.report(THREE, Report::Due);
    assert_eq!(cluster.origin_of_volume(), Some(newest));
    cluster.work_until(None);
    cluster.revive(ONE);
    assert_eq!(cluster.unseen_points().len(), 1);
}

#[test]
fn a_server_stays_with_its_data_if_a_source_that_works_cannot_send() {
    let (mut cluster, [_, newest]) = Cluster::copied_twice();
    cluster.grant(cluster.takeover(false));
    cluster.work_until(Some(Step::LastSend));
    cluster.report_step_result(Err(Problem::new(ProblemCode::NoSpace, "full")));
    assert!(
        cluster
            .why_failed()
            .contains(&format!("--point {:.8}", newest.to_string()))
    );
    assert_eq!(cluster.server("pbx").place.host, ONE);
}

#[test]
fn the_copies_of_an_old_disk_do_not_displace_the_newer_point() {
    let (mut cluster, [older, newest]) = Cluster::copied_twice();
    cluster.lose_bases(&[older, newest]);
    for _ in 0..3 {
        cluster.run("geo");
    }
    assert_eq!(cluster.unseen_points(), [newest]);
    assert_eq!(
        cluster
            .state()
            .inventory()
            .replicas(cluster.server("pbx"))
            .count(),
        2
    );
}

#[test]
fn the_loss_of_an_older_base_alone_is_no_old_disk() {
    let (mut cluster, [older, _]) = Cluster::copied_twice();
    cluster.lose_bases(&[older]);
    assert_eq!(cluster.unseen_points(), []);
}

#[test]
fn a_takeover_prefers_its_point_to_an_old_disk() {
    let (mut cluster, [_, newest]) = Cluster::copied_twice();
    cluster.grant(cluster.takeover(false));
    cluster.work_until(Some(Step::LastSnapshot));
    cluster.lose_bases(&[newest]);
    assert_eq!(cluster.origin_of_volume(), Some(newest));
    cluster.work_until(None);
    assert_eq!(cluster.unseen_points(), []);
}
