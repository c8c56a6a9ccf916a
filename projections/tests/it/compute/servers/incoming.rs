//! Servers that come in an archive, or in the pool of another cluster.

use crate::compute::*;

const STRANGER: ServerId = ServerId::new([9; 16]);

/// The settings of `pbx` as another cluster's server, in a network of another name.
fn incoming_server(cluster: &Cluster, address: &str) -> IncomingServer {
    let mut spec = ServerSpec {
        name: "theirs".to_owned(),
        ..cluster.server("pbx").profile.clone()
    };
    spec.nics[0].mac = mac(7);
    spec.nics[0].addresses = vec![NicAddress {
        network: "voice".to_owned(),
        address: address.parse().unwrap(),
    }];
    IncomingServer {
        spec,
        name: None,
        customer: None,
        nic: Some(NicRequest::default()),
        is_on: true,
    }
}

fn import(new: IncomingServer) -> ComputeCommand {
    let import = NewImport {
        new,
        host: None,
        pool: None,
        original: None,
        with_trunks: false,
    };
    ComputeCommand::Remote(RemoteCommand::ImportCopy(Box::new(import)))
}

#[test]
fn an_imported_server_keeps_its_address_and_mac_address_if_they_are_free() {
    let mut cluster = Cluster::new();
    let new = incoming_server(&cluster, "10.1.0.77");
    cluster.complete(import(new.clone()));
    let first = cluster.nic("theirs");
    assert_eq!(
        (
            first.mac,
            &first.addresses[0].network[..],
            first.addresses[0].address.to_string()
        ),
        (mac(7), "lan", "10.1.0.77".to_owned())
    );
    cluster.refuse(import(new.clone()), "already_exists", "theirs");
    cluster.complete(import(IncomingServer {
        name: Some("twin".to_owned()),
        ..new
    }));
    let second = cluster.nic("twin");
    assert!(second.mac != first.mac && second.addresses != first.addresses);
}

#[test]
fn an_import_names_a_missing_network_and_checks_the_settings_like_a_users() {
    let mut cluster = Cluster::new();
    let new = incoming_server(&cluster, "192.0.2.7");
    cluster.refuse(
        import(new.clone()),
        "network_missing",
        "192.0.2.7 in the network voice",
    );
    let isolated = IncomingServer { nic: None, ..new };
    let changes: [fn(&mut ServerSpec); 3] = [
        |spec| spec.name = "../etc".to_owned(),
        |spec| spec.memory_bytes = 1,
        |spec| spec.grace_seconds = u32::MAX,
    ];
    for change in changes {
        let mut bad = isolated.clone();
        change(&mut bad.spec);
        assert!(cluster.try_command(import(bad)).is_err());
    }
    cluster.complete(import(isolated));
    assert_eq!(cluster.server("theirs").profile.nics, []);
}

#[test]
fn an_import_whose_upload_fails_leaves_no_server() {
    let mut cluster = Cluster::new();
    cluster.grant(import(incoming_server(&cluster, "10.1.0.77")));
    cluster.work_until(Some(Step::Receive));
    cluster.report_step_result(step_failure(ProblemCode::Invalid));
    assert_eq!(cluster.why_failed(), "it broke");
    assert!(cluster.state().inventory().server_named("theirs").is_none());
}

#[test]
fn an_adopted_server_gets_its_labelled_snapshots_back_and_its_other_copies_as_backups() {
    let mut cluster = Cluster::new();
    let new = incoming_server(&cluster, "10.1.0.77");
    let adopt = RemoteCommand::AdoptServer {
        pool: main_pool(TWO),
        id: STRANGER,
        epoch: Epoch::new(5),
        server: Box::new(new.clone()),
    };
    cluster.try_remote_command(adopt.clone()).unwrap();
    assert_eq!(
        (cluster.server("theirs").id, cluster.server("theirs").epoch),
        (STRANGER, Epoch::new(5))
    );
    assert_eq!(
        cluster.try_remote_command(adopt).unwrap_err().code(),
        "already_exists"
    );

    let labelled = |point| FoundRecoveryPoint {
        label: Some("before".to_owned()),
        ..found_point(9, point, &new.spec)
    };
    let adopt_points = RemoteCommand::AdoptPoints {
        pool: main_pool(TWO),
        points: vec![labelled(1), labelled(2), found_point(8, 3, &new.spec)],
    };
    cluster.try_remote_command(adopt_points.clone()).unwrap();
    let purposes = Vec::from_iter(
        cluster
            .state()
            .inventory()
            .points()
            .map(|point| point.purpose.clone()),
    );
    let backup = SnapshotPurpose::Backup("from-main".to_owned());
    assert_eq!(
        purposes,
        [
            backup.clone(),
            SnapshotPurpose::Labelled("before".to_owned()),
            backup
        ]
    );
    assert_eq!(cluster.try_remote_command(adopt_points).unwrap(), []);
}
