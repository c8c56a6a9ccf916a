//! The disks of containers: a fixed size, and a share of the pool.

use std::fs;

use engine_protocol::session::{GuestPath, SessionRequest};
use engine_protocol::{Contents, EngineRequest, EngineResponse, Priority, RunConfig, Space};
use log_format::event::{PoolChange, PoolSite, ProblemCode, ServerOption, StoreKind};

use crate::host::{
    Host, POOL, block_on, epoch_token, epoch_token_in, make, make_template, point, require_root,
    server, wait_until,
};
use crate::rollback::transfer;
use crate::session::script_request;

const MIB: u64 = 1 << 20;

fn with_disk(host: &Host, number: u8, mib: u64) -> RunConfig {
    RunConfig {
        options: vec![ServerOption::Disk(mib * MIB)],
        ..host.definition(number)
    }
}

/// Whether a guest can add this many MiB to a file.
fn can_append(host: &Host, number: u8, file: &str, mib: u64) -> bool {
    let write = format!("dd if=/dev/urandom bs=1M count={mib} conv=fsync >>{file}");
    host.shell(number, &format!("({write}) && echo written; true")) == "written\n"
}

fn space(host: &Host) -> Space {
    let EngineResponse::Space(mut pools) = host.ok(EngineRequest::Space) else {
        panic!("another answer")
    };
    pools.remove(0)
}

fn a_disk_holds_its_size(kind: StoreKind) {
    let host = Host::new(kind);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Start(
        epoch_token(1),
        with_disk(&host, 1, 16),
    ));
    assert!(can_append(&host, 1, "/kept", 8) && !can_append(&host, 1, "/more", 32));
    wait_until("its size is shown", || {
        host.usage(1).provisioned_bytes == 16 * MIB
    });
    wait_until("it is shown as full", || {
        host.usage(1).referenced_bytes > Some(14 * MIB)
    });
    if kind == StoreKind::Zfs {
        let kib: u64 = host
            .shell(1, "df -P / | awk 'END {print $2}'")
            .trim()
            .parse()
            .unwrap();
        assert!((15 << 10..32 << 10).contains(&kib), "`df` shows {kib} KiB");
    }

    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    host.shell(1, "rm /more");
    wait_until(
        "a deleted file makes room, though a snapshot has it",
        || can_append(&host, 1, "/small", 1),
    );
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        with_disk(&host, 1, 40),
    ));
    assert!(can_append(&host, 1, "/more", 16));

    // The copy of a full disk starts, even with a limit below its use.
    host.ok(make(
        epoch_token(2),
        Contents::Point {
            of: server(1),
            point: point(1),
        },
        None,
    ));
    host.ok(EngineRequest::Start(epoch_token(2), with_disk(&host, 2, 4)));
    assert!(!can_append(&host, 2, "/new", 8));
    host.shell(2, "rm /more");
    host.ok(EngineRequest::Reconfigure(
        epoch_token(2),
        host.definition(2),
    ));
    assert!(can_append(&host, 2, "/new", 20));

    host.stop(1, 0);
    let epoch_token = epoch_token_in(1, 2);
    host.ok(EngineRequest::ReplaceVolume {
        epoch_token,
        pool: POOL.to_owned(),
        point: point(1),
    });
    host.ok(EngineRequest::Start(epoch_token, with_disk(&host, 1, 28)));
    assert!(can_append(&host, 1, "/new", 2) && !can_append(&host, 1, "/new", 32));
}

#[test]
fn a_disk_of_btrfs_holds_its_size_through_snapshot_clone_and_rollback() {
    require_root!();
    a_disk_holds_its_size(StoreKind::Btrfs);
}

#[test]
#[ignore = "zfs-fuse is slow"]
fn a_disk_of_zfs_holds_its_size_through_snapshot_clone_and_rollback() {
    require_root!();
    a_disk_holds_its_size(StoreKind::Zfs);
}

#[test]
fn servers_that_write_without_end_leave_a_neighbour_its_room_also_without_the_service() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(EngineRequest::ChangePool(
        POOL.to_owned(),
        PoolChange::Remove,
    ));
    let site = PoolSite::Loop(300 * MIB);
    host.ok(EngineRequest::MakePool {
        name: POOL.to_owned(),
        kind: StoreKind::Btrfs,
        site,
    });
    for number in 1..=3 {
        host.ok(make_template(epoch_token(number), "busybox"));
        host.start(number);
    }
    host.kill_service();
    assert!(!can_append(&host, 1, "/all", 300) && !can_append(&host, 2, "/all", 300));
    assert!(can_append(&host, 3, "/calls", 5));

    host.shell(2, "rm /all; sync -f /");
    host.start_engine_service(&[]);
    let size = || fs::metadata(host.inside(1, "all")).unwrap().len();
    wait_until(
        "one server gets all but the reserve and two cushions",
        || !can_append(&host, 1, "/all", 300) && size() > 100 * MIB,
    );
    assert!(can_append(&host, 2, "/calls", 5) && can_append(&host, 3, "/calls", 5));
    assert!(space(&host).free_bytes > 32 * MIB, "{:?}", space(&host));
    let upload = GuestPath {
        server: server(1),
        path: "/upload".to_owned(),
        is_archive: false,
    };
    let refused = host.run_session(SessionRequest::Upload(upload), &vec![1; 20 << 20]);
    refused.assert_failed(ProblemCode::NoSpace, "does not fit into the server's disk");
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));

    host.ok(EngineRequest::ChangePool(
        POOL.to_owned(),
        PoolChange::Grow(600 * MIB),
    ));
    assert!(can_append(&host, 1, "/all", 20));
}

#[test]
fn a_guest_makes_no_subvolume_and_those_that_it_has_count_against_its_disk() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let tool = "tool=$(PATH=$PATH:/sbin:/usr/sbin; command -v btrfs); cp $tool bin/btrfs; umask 022
        cp --parents --dereference $(ldd $tool | grep -o '/[^ ]*') .; chmod a+rx bin/btrfs";
    host.run_in_volume(1, tool);
    let start = || {
        host.ok(EngineRequest::Start(
            epoch_token(1),
            with_disk(&host, 1, 32),
        ))
    };
    let create = |name| {
        host.run_session(
            script_request(1, &format!("btrfs subvolume create /root/{name}")),
            b"",
        )
    };
    start();
    let refusal = String::from_utf8(create("first").errors).unwrap();
    assert!(refusal.contains("Inappropriate ioctl"), "{refusal}");

    // As in a server of an earlier version.
    host.shell(1, "btrfs subvolume create /root/first");
    host.stop(1, 0);
    start();
    assert_eq!(create("first/second").end, Ok(0));
    start();
    for file in ["/root/first/second/all", "/root/first/all", "/root/all"] {
        assert!(!can_append(&host, 1, file, 32), "{file}");
    }
    let bytes: u64 = host
        .shell(1, "cd /root; cat all first/all first/second/all | wc -c")
        .trim()
        .parse()
        .unwrap();
    assert!((8 * MIB..32 * MIB).contains(&bytes), "{bytes}");
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        with_disk(&host, 1, 4),
    ));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    assert!(!can_append(&host, 1, "/root/more", 4));
    host.ok(EngineRequest::Wipe(epoch_token(1)));
}

#[test]
fn a_spare_copy_leaves_a_server_the_room_of_its_disk() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let pool = "other".to_owned();
    host.ok(EngineRequest::MakePool {
        name: pool.clone(),
        kind: StoreKind::Btrfs,
        site: PoolSite::Loop(1 << 30),
    });
    let contents = Contents::Template("busybox".to_owned());
    let setup = Default::default();
    host.ok(EngineRequest::MakeVolume {
        epoch_token: epoch_token(2),
        pool: pool.clone(),
        contents,
        password: None,
        setup,
    });
    let neighbour = |mib| RunConfig {
        pool: pool.clone(),
        ..with_disk(&host, 2, mib)
    };
    host.ok(EngineRequest::Start(epoch_token(2), neighbour(950)));
    host.ok(make_template(epoch_token(1), "busybox"));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));

    let client = host.client.with_priority(Priority::Background);
    let request = transfer(1, 1, &pool, false);
    let copy = || block_on(engines::streams::copy(&client, &request, |_| {}));
    let problem = copy().unwrap_err();
    assert!(
        problem.code == ProblemCode::NoSpace && problem.detail.contains("may still write"),
        "{problem}"
    );
    host.ok(EngineRequest::Reconfigure(epoch_token(2), neighbour(500)));
    copy().unwrap();
}
