//! Servers in a shared pool.

use engine_protocol::{EngineRequest, SharedRequest};
use projections::alerts::Hosting;
use projections::alerts::readiness_report::{GapKind, Readiness};
use projections::cluster::cluster_view::ClusterView;

use crate::compute::*;

fn shared_pool(host: HostId) -> PoolRef {
    PoolRef {
        host,
        pool: "shared".to_owned(),
    }
}

fn make_pool(kind: StoreKind) -> ComputeCommand {
    let [name, monitors, pool, user] =
        ["shared", "192.0.2.1", "pbx", "palisade"].map(str::to_owned);
    let site = PoolSite::Ceph(Box::new((
        CephPool {
            monitors,
            pool,
            user,
        },
        sealed(),
    )));
    ComputeCommand::MakePool {
        host: ONE,
        name,
        kind,
        site,
    }
}

impl Cluster {
    /// `pbx` is in a pool that all hosts share, has the snapshot `before`, and fails over by
    /// itself.
    fn on_ceph() -> Self {
        let mut cluster = Self::new();
        for host in [ONE, TWO, THREE] {
            cluster.report_shared_pool(host, "fsid/pbx");
            cluster.log_lease_policy(host, None);
        }
        cluster.complete(ComputeCommand::MoveToPool {
            server: cluster.pbx,
            to: shared_pool(ONE),
            idle_seconds: None,
        });
        cluster.remove_leftovers(ONE);
        cluster.complete(ComputeCommand::Snapshot {
            server: cluster.pbx,
            label: "before".to_owned(),
        });
        cluster.grant(set_option(
            cluster.pbx,
            ServerOption::Failover(OwnFailover::Automatic),
        ));
        cluster
    }

    /// `pbx` has left its snapshot `before` in a pool that only the first host had, and that host
    /// is removed.
    pub(in crate::compute) fn with_an_orphan() -> Self {
        let mut cluster = Self::new();
        cluster.report_shared_pool(ONE, "fsid/pbx");
        cluster.complete(ComputeCommand::MoveToPool {
            server: cluster.pbx,
            to: shared_pool(ONE),
            idle_seconds: None,
        });
        cluster.remove_leftovers(ONE);
        cluster.complete(ComputeCommand::Snapshot {
            server: cluster.pbx,
            label: "before".to_owned(),
        });
        cluster.complete(ComputeCommand::MoveToPool {
            server: cluster.pbx,
            to: main_pool(THREE),
            idle_seconds: None,
        });
        cluster.remove_leftovers(THREE);
        cluster.silence_host(ONE);
        cluster.order(CommandBody::RemoveHost { host: ONE });
        cluster
    }

    pub(in crate::compute) fn report_shared_pool(&mut self, host: HostId, location: &str) {
        let mut capabilities = capabilities();
        let location = location.to_owned();
        capabilities.pools.push(Pool {
            name: shared_pool(host).pool,
            kind: StoreKind::Rbd,
            location,
            missing_prerequisite: None,
        });
        self.report(
            host,
            Report::Capabilities {
                capabilities: Some(capabilities),
                lease_seconds: 20,
            },
        );
    }

    /// Checks where `pbx` and its snapshot are, and that the first host only has to detach.
    #[track_caller]
    fn expect_image_on(&self, host: HostId) {
        assert_eq!(self.server("pbx").place, shared_pool(host));
        assert_eq!(
            self.state()
                .copies()
                .snapshot_by_label(self.pbx, "before")
                .unwrap()
                .place,
            shared_pool(host)
        );
        let leftovers = Vec::from_iter(
            self.state()
                .inventory()
                .leftovers()
                .map(|(leftover, _)| (leftover.place.host, leftover.remains)),
        );
        assert_eq!(
            leftovers,
            [(ONE, LeftoverKind::Attachment(self.task().epoch))]
        );
    }
}

#[test]
fn the_fenced_clients_are_in_the_log_before_a_failover_gives_the_server_away() {
    let mut cluster = Cluster::on_ceph();
    let fenced = Output::Fenced(vec!["10.1.0.101:0/7".to_owned()]);
    cluster.silence_host(ONE);
    cluster.report(THREE, Report::FailOver(cluster.pbx));
    assert_eq!(
        cluster.task().steps(),
        [Step::CheckTarget, Step::Stop, Step::Fence, Step::Attach]
    );
    cluster.work_until(Some(Step::Stop));
    cluster.report(THREE, Report::Lapsed(cluster.task().id));
    cluster.report_step_result(Ok(fenced.clone()));
    assert_eq!(
        (
            cluster.task().output_of(Step::Fence),
            cluster.server("pbx").place.host
        ),
        (Some(&fenced), ONE)
    );
    cluster.work_until(None);
    cluster.expect_image_on(TWO);
}

#[test]
fn a_move_copies_nothing_and_takes_the_snapshots_along() {
    let mut cluster = Cluster::on_ceph();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(THREE),
    });
    assert_eq!(
        cluster.task().steps(),
        [
            Step::CheckTarget,
            Step::Stop,
            Step::Detach,
            Step::Attach,
            Step::Start
        ]
    );
    cluster.expect_image_on(THREE);
}

#[test]
fn a_trouble_of_ceph_moves_no_server() {
    let mut cluster = Cluster::on_ceph();
    cluster.report(
        ONE,
        cluster
            .state()
            .inventory()
            .fault_report(ONE, HostFault::Pool(shared_pool(ONE).pool), true)
            .unwrap(),
    );
    cluster.world.advance_seconds(600);
    assert_eq!(cluster.report(THREE, Report::FailOver(cluster.pbx)), []);
}

#[test]
fn what_a_shared_pool_cannot_do_is_refused() {
    let mut cluster = Cluster::on_ceph();
    let pbx = cluster.pbx;
    let name = "vault".to_owned();
    cluster.report_shared_pool(THREE, "other/pbx");
    for (command, expected_text) in [
        (
            ComputeCommand::MoveToPool {
                server: pbx,
                to: shared_pool(ONE),
                idle_seconds: None,
            },
            "has pbx already",
        ),
        (
            ComputeCommand::Move {
                server: pbx,
                to: Some(THREE),
            },
            "--kind rbd",
        ),
        (make_pool(StoreKind::Btrfs), "only rbd"),
        (
            ComputeCommand::AddDataset(Dataset {
                name,
                place: shared_pool(TWO),
                retention: keep_last(1),
                tests_each_backup: false,
            }),
            "holds only servers",
        ),
    ] {
        let refusal = cluster.try_command(command).unwrap_err().to_string();
        assert!(refusal.contains(expected_text), "{refusal}");
    }
    cluster.complete(ComputeCommand::MoveToPool {
        server: pbx,
        to: main_pool(ONE),
        idle_seconds: None,
    });
    cluster.remove_leftovers(ONE);
    cluster.refuse(
        ComputeCommand::MoveToPool {
            server: pbx,
            to: shared_pool(TWO),
            idle_seconds: None,
        },
        "still_in_use",
        "--to host1",
    );
}

#[test]
fn a_server_is_safe_from_its_host_and_still_needs_a_backup() {
    let mut cluster = Cluster::on_ceph();
    let views = &cluster.world.views;
    let now = cluster.world.now;
    let gaps = Readiness::of(
        Hosting::new(views, now),
        &ClusterView::from_log(&views.hosts, views.applied()),
        |_| true,
    )
    .gaps;
    assert_eq!(
        gaps.iter().map(|gap| gap.kind).min(),
        Some(GapKind::NotBackedUp)
    );
    for host in [TWO, THREE] {
        cluster.report_shared_pool(host, "other/pbx");
    }
    cluster.expect_gap(GapKind::PoolNotShared, "storage list");
}

#[test]
fn the_defaults_copy_a_server_only_while_its_pool_is_local() {
    let mut cluster = Cluster::on_ceph();
    cluster.choose_safe_defaults();
    assert!(cluster.server("pbx").safety.copies.is_none());
    cluster.complete(ComputeCommand::MoveToPool {
        server: cluster.pbx,
        to: main_pool(ONE),
        idle_seconds: None,
    });
    cluster.remove_leftovers(ONE);
    cluster.settle_copies();
    assert_eq!(cluster.gaps(), []);
}

#[test]
fn the_key_is_kept_only_until_the_end_of_its_task() {
    for result in [Ok(Output::Done), step_failure(ProblemCode::Invalid)] {
        let mut cluster = Cluster::new();
        cluster.grant(make_pool(StoreKind::Rbd));
        assert_eq!(cluster.state().secret_keys(), [sealed().key].into());
        cluster.report_step_result(result);
        assert_eq!(cluster.state().secret_keys(), [].into());
    }
}

#[test]
fn the_second_volume_goes_before_a_snapshot_and_before_a_detach() {
    let mut cluster = Cluster::on_ceph();
    cluster.grant(ComputeCommand::MoveToPool {
        server: cluster.pbx,
        to: main_pool(ONE),
        idle_seconds: None,
    });
    cluster.work_until(Some(Step::MakeVolume));
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    let only_drops = |cluster: &Cluster| {
        cluster.actions(ONE).iter().all(|action| {
            !matches!(
                action,
                Action::Request(EngineRequest::Snapshot(..) | EngineRequest::Shared(_), _)
            )
        })
    };
    cluster.grant(ComputeCommand::Snapshot {
        server: cluster.pbx,
        label: "after".to_owned(),
    });
    assert!(only_drops(&cluster));
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    cluster.fail_over();
    assert!(only_drops(&cluster));
    let is_second =
        |leftover: &&Leftover| matches!(leftover.remains, LeftoverKind::SecondVolume(_));
    let leftover = cluster
        .state()
        .inventory()
        .leftovers()
        .map(|(leftover, _)| leftover)
        .find(is_second)
        .unwrap()
        .clone();
    cluster.report(
        ONE,
        Report::Cleared {
            leftover,
            is_kept: true,
        },
    );
    assert!(!only_drops(&cluster));
}

#[test]
fn a_deletion_after_an_undone_move_attaches_the_image_first() {
    let mut cluster = Cluster::on_ceph();
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.work_until(Some(Step::Attach));
    cluster.grant(ComputeCommand::Cancel(cluster.task().id));
    cluster.grant(ComputeCommand::Delete(cluster.pbx));
    let attaches = |cluster: &Cluster| {
        matches!(
            cluster.actions(ONE)[..],
            [Action::Both(
                EngineRequest::Shared(SharedRequest::Attach(_)),
                _
            )]
        )
    };
    assert!(attaches(&cluster));
    cluster.silence_host(ONE);
    cluster.start_due();
    assert!(cluster.state().inventory().server(cluster.pbx).is_none() && attaches(&cluster));
}

#[test]
fn another_host_inherits_the_snapshots_that_a_removed_host_had_in_ceph() {
    let mut cluster = Cluster::on_ceph();
    let local = PoolRef {
        host: THREE,
        pool: capabilities().pools[0].name.clone(),
    };
    cluster.complete(ComputeCommand::MoveToPool {
        server: cluster.pbx,
        to: local,
        idle_seconds: None,
    });
    cluster.remove_leftovers(THREE);
    cluster.silence_host(ONE);
    assert!(cluster.state().failover().ties_of(ONE).copies.is_empty());
    cluster.order(CommandBody::RemoveHost { host: ONE });
    assert_eq!(
        cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before")
            .unwrap()
            .place,
        shared_pool(TWO)
    );
    let image = cluster
        .state()
        .inventory()
        .image_to_inherit(cluster.pbx, &shared_pool(TWO))
        .unwrap();
    assert_eq!(
        (image.place.host, image.remains),
        (TWO, LeftoverKind::Image(cluster.server("pbx").epoch, None))
    );
}

#[test]
fn backups_in_a_repository_outlive_the_image_at_the_place_of_their_dataset() {
    let mut cluster = Cluster::on_ceph();
    cluster.complete(ComputeCommand::Remote(
        crate::compute::copies::repositories::vault_at(shared_pool(ONE)),
    ));
    let [_, job] = backups(keep_last(1), false);
    cluster.grant(job);
    cluster.run("nightly");
    cluster.complete(ComputeCommand::MoveToPool {
        server: cluster.pbx,
        to: main_pool(THREE),
        idle_seconds: None,
    });
    cluster.remove_leftovers(THREE);
    cluster.silence_host(ONE);
    cluster.order(CommandBody::RemoveHost { host: ONE });
    let kept = cluster
        .state()
        .inventory()
        .points()
        .filter(|point| cluster.state().copies().repository_of(point).is_some());
    assert_eq!(Vec::from_iter(kept.map(|point| point.place.host)), [TWO]);
}

#[test]
fn an_image_waits_for_the_next_host_that_gets_its_pool() {
    let mut cluster = Cluster::with_an_orphan();
    cluster.report_shared_pool(THREE, "fsid/another");
    assert_eq!(
        cluster.state().copies().orphans(),
        [(cluster.pbx, shared_pool(ONE))].into()
    );
    cluster.report_shared_pool(TWO, "fsid/pbx");
    assert_eq!(
        cluster
            .state()
            .copies()
            .snapshot_by_label(cluster.pbx, "before")
            .unwrap()
            .place,
        shared_pool(TWO)
    );
    assert!(matches!(
        cluster.actions(TWO)[..],
        [
            Action::Request(EngineRequest::Shared(SharedRequest::Inherit(_)), _),
            ..
        ]
    ));
}
