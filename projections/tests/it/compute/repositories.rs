//! Datasets whose backups are in a restic repository.

use super::*;

fn vault() -> RemoteCommand {
    let dataset =
        Dataset { name: "vault".to_owned(), place: main_pool(THREE), retention: last(1), is_checked: false };
    let repository = Repository { location: "/srv/restic".to_owned(), secrets: sealed(), keeps_state: false };
    RemoteCommand::AddRepository(dataset, repository)
}

fn with_repository() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.complete(ComputeCommand::Remote(vault()));
    let [_, job] = backups(last(1), false);
    cluster.grant(job);
    cluster
}

#[test]
fn a_dataset_whose_repository_does_not_open_is_gone_again() {
    let mut cluster = Cluster::new();
    cluster.ask_remote(vault()).unwrap();
    cluster.answer(trouble(ProblemCode::Invalid));
    assert!(cluster.state().dataset("vault").is_none() && cluster.state().repository("vault").is_none());
}

#[test]
fn an_expired_backup_is_removed_by_a_task_of_its_own_and_is_not_found_again_meanwhile() {
    let mut cluster = with_repository();
    cluster.run("nightly");
    let first = cluster.state().points().next().unwrap().clone();
    assert_eq!(cluster.state().points_in_pools().count(), 0);
    cluster.world.pass(60);
    cluster.grant(ComputeCommand::Run("nightly".to_owned()));
    cluster.due();
    cluster.work_until(None);
    assert!(cluster.state().repository("vault").unwrap().expired.contains_key(&first.id));
    let copy = FoundCopy { vps: first.vps, point: first.id, ..found(0, 0, &first.profile) };
    assert_eq!(cluster.learn(RemoteReport::Found("vault".to_owned(), vec![copy])).unwrap(), []);

    cluster.world.pass(1);
    cluster.finish_runs();
    assert_eq!(cluster.job().work, JobKind::Tidy("vault".to_owned()));
    assert!(cluster.state().repository("vault").unwrap().expired.is_empty());
    assert_eq!(cluster.state().points().count(), 1);
}

#[test]
fn the_list_of_backups_follows_the_repository() {
    let mut cluster = with_repository();
    let spec = cluster.vps("pbx").profile.clone();
    let unusable = VpsSpec { memory_bytes: 0, ..spec.clone() };
    cluster
        .learn(RemoteReport::Found("vault".to_owned(), vec![found(9, 1, &spec), found(9, 2, &unusable)]))
        .unwrap();
    assert_eq!(Vec::from_iter(cluster.state().points().map(|point| point.id)), [PointId::new([1; 16])]);
    cluster.learn(RemoteReport::Missing("vault".to_owned(), vec![PointId::new([1; 16])])).unwrap();
    assert_eq!(cluster.state().points().count(), 0);
}

#[test]
fn an_address_with_a_password_is_refused_without_being_quoted() {
    let refusal = check_repository_location("rest:https://ann:secret@backup.example.net/").unwrap_err();
    assert!(!format!("{refusal:?}").contains("secret@"), "{refusal:?}");
    assert!(check_repository_location("rclone:any:").is_err());
    assert!(check_repository_location("sftp:ann@backup.example.net:/srv").is_ok());
}

#[test]
fn the_state_is_due_after_each_run_and_after_a_day() {
    let (mut cluster, mut command) = (Cluster::new(), vault());
    let RemoteCommand::AddRepository(_, repository) = &mut command else { panic!() };
    repository.keeps_state = true;
    cluster.complete(ComputeCommand::Remote(command));
    let [_, job] = backups(last(1), false);
    cluster.grant(job);
    let is_due_then_saved = |cluster: &mut Cluster, seconds| {
        cluster.world.pass(seconds);
        let is_due = cluster.state().repository("vault").unwrap().state_overdue(cluster.world.now).is_some();
        cluster.learn(RemoteReport::StateBackedUp("vault".to_owned())).unwrap();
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
