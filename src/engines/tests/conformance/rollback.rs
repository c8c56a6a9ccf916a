//! Replacing a volume by a snapshot, also by one that returns from a backup.

use std::fs;
use std::process::Command;

use engine_protocol::{EngineRequest, EngineResponse, GuestSetup, TransferRequest};
use log_format::event::{PoolSite, Problem, ProblemCode, StoreKind, Transfer};
use log_format::ids::{HostId, TaskId};

use crate::host::{
    Host, POOL, block_on, epoch_token, epoch_token_in, image, make_template, output_of, point,
    require_root, server,
};
use crate::machines;

const BACKUPS: &str = "backups";

fn replace(epoch: u64, number: u8) -> EngineRequest {
    EngineRequest::ReplaceVolume {
        epoch_token: epoch_token_in(1, epoch),
        pool: POOL.to_owned(),
        point: point(number),
    }
}

fn drop_snapshot(host: &Host, number: u8) {
    host.ok(EngineRequest::DropSnapshot {
        server: server(1),
        pool: POOL.to_owned(),
        point: point(number),
    });
}

fn copy(
    host: &Host,
    epoch: u64,
    number: u8,
    to_pool: &str,
    is_return: bool,
) -> Result<Transfer, Problem> {
    block_on(engines::streams::copy(
        &host.client,
        &transfer(epoch, number, to_pool, is_return),
        |_| {},
    ))
}

pub(crate) fn transfer(epoch: u64, number: u8, to_pool: &str, is_return: bool) -> TransferRequest {
    TransferRequest {
        task: TaskId::new([1; 16]),
        epoch_token: epoch_token_in(1, epoch),
        point: point(number),
        from_pool: if to_pool == POOL { BACKUPS } else { POOL }.to_owned(),
        to_host: HostId::default(),
        to_pool: to_pool.to_owned(),
        expected_base: None,
        limit_mbps: None,
        is_return,
    }
}

/// Adds a file to the folder /root of server 1, and takes the snapshot with the file's number.
fn change_and_snapshot(host: &Host, epoch: u64, number: u8) {
    fs::write(
        host.volume(1).join(format!("rootfs/root/{number}")),
        number.to_string(),
    )
    .unwrap();
    host.ok(EngineRequest::Snapshot(
        epoch_token_in(1, epoch),
        point(number),
    ));
}

/// The contents of all files in the folder /root of server 1.
fn contents(host: &Host) -> String {
    output_of(
        Command::new("sh")
            .args(["-c", "cat \"$0\"/rootfs/root/*"])
            .arg(host.volume(1)),
    )
}

#[test]
fn a_backup_returns_and_replaces_the_volume_on_btrfs() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    roll_back_to_a_backup(&host, StoreKind::Btrfs);

    host.ok(EngineRequest::Start(
        epoch_token_in(1, 6),
        host.definition(1),
    ));
    host.ok(replace(6, 4));
    host.refuses(replace(7, 4), ProblemCode::Invalid, "stop it first");
    host.ok(EngineRequest::Stop(epoch_token_in(1, 7), 0));
    host.refuses(replace(6, 4), ProblemCode::Fenced, "epoch 6 < 7");
    // A service that was killed after the wipe has left no volume.
    output_of(
        Command::new("mv")
            .arg(host.volume(1))
            .arg(host.volume(1).join(format!("../../drafts/{}", server(1)))),
    );
    host.ok(replace(7, 4));
    assert_eq!(contents(&host), "14");
}

#[test]
#[ignore = "zfs-fuse is slow"]
fn a_backup_returns_and_replaces_the_volume_on_zfs() {
    require_root!();
    let host = Host::new(StoreKind::Zfs);
    roll_back_to_a_backup(&host, StoreKind::Zfs);

    // A dropped snapshot that another program holds keeps its name and its guid, and returns too.
    let names = host.run("zfs list -H -t snapshot -o name");
    for name in names
        .lines()
        .filter(|name| name.ends_with(&format!("@{}", point(4))))
    {
        host.run(&format!("zfs hold other {name}"));
    }
    for epoch in [7, 8] {
        drop_snapshot(&host, 4);
        copy(&host, epoch, 4, POOL, true).unwrap();
        host.ok(replace(epoch, 4));
        assert_eq!(contents(&host), "14");
    }
    host.ok(EngineRequest::Start(
        epoch_token_in(1, 8),
        host.definition(1),
    ));
}

/// Ends in epoch 6, with the snapshots 3, 4 and 5 in the pool of the volume.
fn roll_back_to_a_backup(host: &Host, kind: StoreKind) {
    host.ok(EngineRequest::MakePool {
        name: BACKUPS.to_owned(),
        kind,
        site: PoolSite::Loop(1 << 30),
    });
    host.ok(make_template(epoch_token(1), "busybox"));
    for number in 1..=3 {
        change_and_snapshot(host, 1, number);
        copy(host, 1, number, BACKUPS, false).unwrap();
        drop_snapshot(host, number - 1);
    }
    fs::remove_file(host.volume(1).join("launch.json")).unwrap();
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(9)));
    host.refuses(replace(2, 1), ProblemCode::Missing, "has no recovery point");
    host.refuses(
        replace(2, 9),
        ProblemCode::Invalid,
        "holds no usable server",
    );
    assert_eq!(contents(host), "123");

    assert!(
        copy(host, 2, 1, POOL, false)
            .unwrap_err()
            .detail
            .contains("is not taken again")
    );
    copy(host, 2, 1, POOL, true).unwrap();
    host.ok(replace(2, 1));
    change_and_snapshot(host, 2, 4);
    host.ok(replace(2, 1));
    assert_eq!(contents(host), "14", "a late repetition discards nothing");
    assert!(copy(host, 2, 4, BACKUPS, false).unwrap().base.is_some());

    // A newer snapshot is still usable, and the returned one can be dropped and return again.
    drop_snapshot(host, 1);
    host.ok(replace(3, 3));
    assert_eq!(contents(host), "123");
    change_and_snapshot(host, 3, 5);
    assert!(copy(host, 3, 5, BACKUPS, false).unwrap().base.is_some());
    for number in [4, 5, 9] {
        drop_snapshot(host, number);
    }
    for (epoch, number, expected) in [(4, 1, "1"), (5, 4, "14"), (6, 5, "1235")] {
        copy(host, epoch, number, POOL, true).unwrap();
        host.ok(replace(epoch, number));
        assert_eq!(contents(host), expected);
    }
    drop_snapshot(host, 1);
    let points = host.ok(EngineRequest::Points {
        server: server(1),
        pool: POOL.to_owned(),
    });
    assert_eq!(points, EngineResponse::Points([3, 4, 5].map(point).into()));
}

#[test]
fn a_machine_goes_back_to_a_snapshot_and_takes_no_setup_from_outside() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let contents = image(&machines::empty_disk(&host.scratch.0, "disk.qcow2", &[]));
    let make_with_setup = |setup| EngineRequest::MakeVolume {
        epoch_token: epoch_token(1),
        pool: POOL.to_owned(),
        contents: contents.clone(),
        password: None,
        setup,
    };
    let environment = vec!["A=b".to_owned()];
    host.refuses(
        make_with_setup(GuestSetup {
            environment,
            ..GuestSetup::default()
        }),
        ProblemCode::Invalid,
        "given variables",
    );
    host.ok(make_with_setup(GuestSetup {
        is_clone: true,
        ..GuestSetup::default()
    }));
    let on_disk = |verb: &str, byte: u8| {
        let command = format!("{verb} -P {byte} 0 1");
        output_of(
            Command::new("qemu-io")
                .args(["-c", &command])
                .arg(machines::disk_of(&host, 1)),
        );
    };
    for number in [1, 2] {
        on_disk("write", number);
        host.ok(EngineRequest::Snapshot(epoch_token(1), point(number)));
    }
    for (epoch, number) in [(2, 1), (3, 2)] {
        host.ok(replace(epoch, number));
        on_disk("read", number);
    }
}
