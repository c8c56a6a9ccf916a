//! Pairs of operations that the sequence judge has shown to need a rule.

use crate::compute::*;

impl Cluster {
    fn hosts_with_unseen_points(&self) -> Vec<HostId> {
        let state = self.state();
        state
            .inventory()
            .points()
            .filter(|point| state.copies().is_unexamined(point))
            .map(|point| point.place.host)
            .collect()
    }
}

#[test]
fn a_dead_host_keeps_the_data_of_a_deleted_server_until_a_person_has_looked() {
    let mut cluster = Cluster::new();
    cluster.silence_host(ONE);
    cluster.grant(ComputeCommand::Delete(cluster.pbx));
    cluster.world.advance_seconds(31);
    assert_eq!(cluster.start_due(), []);
    assert!(cluster.state().inventory().server_named("pbx").is_none());
    assert_eq!(cluster.state().failover().ties_of(ONE).abandoned.len(), 1);

    cluster.revive(ONE);
    assert_eq!(cluster.hosts_with_unseen_points(), [ONE]);
    let point = cluster.state().inventory().points().next().unwrap().id;
    cluster.complete(ComputeCommand::Restore {
        point,
        name: None,
        nic: None,
        with_trunks: false,
    });
    assert_eq!(cluster.hosts_with_unseen_points(), []);
    assert_eq!(
        cluster.server("pbx").profile.trunks(),
        Trunks::On,
        "its original is gone"
    );
}

#[test]
fn a_clone_has_neither_the_trunks_nor_the_allowed_addresses_of_its_original() {
    let mut cluster = Cluster::new();
    let floating = "10.1.0.3/32".parse::<ipnet::IpNet>().unwrap();
    let allowed = AllowedAddresses(vec![AllowedAddress::Range(floating)]);
    cluster.grant(set_option(
        cluster.pbx,
        ServerOption::AllowedAddresses(allowed),
    ));
    cluster.complete(clone_of(cluster.pbx, "trial"));
    let trial = &cluster.server("trial").profile;
    assert_eq!(
        (trial.trunks(), trial.allowed_addresses()),
        (Trunks::Off, &[][..])
    );
    assert!(
        trial
            .addresses()
            .all(|address| !floating.contains(&address.address))
    );

    let ComputeCommand::Clone(new) = clone_of(cluster.pbx, "twin") else {
        unreachable!()
    };
    cluster.complete(ComputeCommand::Clone(NewClone {
        with_trunks: true,
        ..new
    }));
    assert_eq!(cluster.server("twin").profile.trunks(), Trunks::On);
}

#[test]
fn after_a_rollback_the_recovery_points_are_outdated_and_the_job_copies_at_once() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.complete(ComputeCommand::Snapshot {
        server: cluster.pbx,
        label: "before".to_owned(),
    });
    let snapshot = cluster
        .state()
        .copies()
        .snapshot_by_label(cluster.pbx, "before")
        .unwrap()
        .id;
    cluster.complete(ComputeCommand::Rollback(snapshot));
    assert_eq!(cluster.protection_gap_of("pbx"), Some("outdated"));
    cluster.run_due_work();
    cluster.finish_runs();
    assert_eq!(cluster.protection_gap_of("pbx"), None);
}

#[test]
fn a_move_to_the_host_with_the_recovery_points_leaves_one_on_the_former_host() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.remove_leftovers(ONE);
    let point = cluster
        .state()
        .failover()
        .best_recovery(cluster.server("pbx"))
        .and_then(|at| at.point);
    assert_eq!(point.map(|point| point.place.host), Some(ONE));
}
