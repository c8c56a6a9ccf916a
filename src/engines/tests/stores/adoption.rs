//! An engine service adopts the pool of a service that no longer exists.

use std::fs;
use std::path::Path;

use engines::Client;
use engines::stores::{CallContext, Pools};
use log_format::event::{PoolSite, StoreKind};

use crate::host::{Host, MIB, POOL, SERVER, point};
use crate::machine::{isolated, isolated_with_zfs, sh};

for_every_store!(a_pool_in_a_file_is_adopted_where_it_is_with_all_its_data);

const SIZE: u64 = 256 << 20;

fn new_service() -> Pools {
    Pools::open(Client::for_data_folder(Path::new("/mnt/new")).directory()).unwrap()
}

#[track_caller]
fn assert_refused(pools: &Pools, path: &str, expected: &str) {
    let problem = pools
        .adopt("found", path, &CallContext::default())
        .unwrap_err();
    assert!(problem.detail.contains(expected), "{problem}");
    assert_eq!(pools.describe_all(), []);
}

/// Gives a pool a volume and a snapshot, and returns the data of both.
fn fill(host: &Host) -> [Vec<u8>; 2] {
    let old = host.create_volume(MIB);
    host.snapshot(1);
    host.write(&host.volume(), 0, b"newer");
    [old, host.read(&host.volume())]
}

/// Adopts a pool twice, and checks its data after a restart of the service.
fn adopt_and_check(mut host: Host, path: &str, [old, new]: [Vec<u8>; 2]) {
    let kind = host.store.kind();
    for _ in 0..2 {
        new_service()
            .adopt("found", path, &CallContext::default())
            .unwrap();
    }
    let again = new_service().adopt("twice", path, &CallContext::default());
    assert!(again.unwrap_err().detail.contains("pool found already"));
    host.store = new_service().get("found").unwrap();
    assert_eq!(
        (
            host.store.kind(),
            Vec::from_iter(host.store.servers().unwrap())
        ),
        (kind, vec![SERVER])
    );
    assert!(host.store.made_at(SERVER, point(1)).unwrap().nanos() > 1_700_000_000_000_000_000);
    assert!(host.read(&host.volume()) == new);
    host.assert_holds(1, &old);
}

async fn a_pool_in_a_file_is_adopted_where_it_is_with_all_its_data(kind: StoreKind) {
    let host = Host::new("old", kind, &PoolSite::Loop(SIZE));
    let data = fill(&host);
    let folder = host.client.directory().join("pools").join(POOL);
    let folder = folder.to_str().unwrap();
    let pools = new_service();
    if kind == StoreKind::Zfs {
        Pools::open(host.client.directory())
            .unwrap()
            .grow(POOL, 2 * SIZE, &CallContext::default())
            .unwrap();
        assert_refused(&pools, folder, "zpool export");
        sh("until zpool export $(zpool list -Ho name); do :; done");
    } else {
        assert_refused(&pools, folder, "is in use");
        sh(&format!(
            "umount {folder}/mount; while losetup -j {folder}/pool.img | grep -q .; do :; done"
        ));
    }
    sh(&format!("chmod o+w {folder}/pool.img"));
    assert_refused(&pools, folder, "can be changed by other users");
    sh(&format!("chmod o-w {folder}/pool.img"));
    adopt_and_check(host, &format!("{folder}/pool.img"), data);
    assert_eq!(
        new_service().describe_all()[0].location,
        format!("{folder}/pool.img")
    );
}

#[test]
fn a_pool_in_a_folder_is_adopted_and_what_is_no_pool_is_left_as_it_is() {
    isolated(async {
        sh(
            "mkdir -m 755 /mnt/vps /mnt/empty; truncate -s 200M /mnt/other.img; mkfs.ext4 -q /mnt/other.img",
        );
        let pools = new_service();
        for path in [
            "/mnt/empty",
            "/mnt/other.img",
            "/mnt/none",
            "tank/vps",
            "-x",
        ] {
            assert_refused(&pools, path, "holds no pool of Palisade");
        }
        assert_eq!(fs::read_dir("/mnt/new-engines/pools").unwrap().count(), 0);
        let host = Host::new(
            "old",
            StoreKind::Qcow2,
            &PoolSite::Existing("/mnt/vps".to_owned()),
        );
        let data = fill(&host);
        adopt_and_check(host, "/mnt/vps/palisade/", data);
    });
}

#[test]
fn a_dataset_is_adopted_once_it_is_no_longer_mounted() {
    isolated_with_zfs(async {
        sh(
            "truncate -s 256M /mnt/tank.img; zpool create -m none tank /mnt/tank.img; zfs create tank/vps",
        );
        let host = Host::new(
            "old",
            StoreKind::Zfs,
            &PoolSite::Existing("tank/vps".to_owned()),
        );
        let data = fill(&host);
        assert_refused(&new_service(), "tank/vps", "zfs unmount");
        sh("until zpool export tank; do :; done; zpool import -d /mnt tank");
        adopt_and_check(host, "tank/vps", data);
    });
}
