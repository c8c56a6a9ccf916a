//! Pools grow, show the free space of the disk under them, and are removed.

use std::fs::File;
use std::path::Path;

use engines::stores::{CallContext, Pools};
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{Host, MIB, POOL, SERVER, point};
use crate::machine::{isolated, isolated_with_zfs, sh};

for_every_store!(a_pool_in_a_file_is_removed_only_when_it_holds_nothing);

const SIZE: u64 = 256 << 20;

fn make(folder: &str, kind: StoreKind, site: &PoolSite) -> Pools {
    let pools = Pools::open(Path::new(folder)).unwrap();
    pools
        .make(POOL, kind, site, &CallContext::default())
        .unwrap();
    pools
}

#[track_caller]
fn assert_removal_refused(pools: &Pools, expected: &str) {
    let problem = pools.remove(POOL).unwrap_err();
    assert!(
        problem.code == ProblemCode::Invalid && problem.detail.contains(expected),
        "{problem}"
    );
}

#[test]
fn a_pool_in_a_file_grows_while_it_is_used_and_never_shrinks() {
    isolated_with_zfs(async {
        for (name, kind, grown_file) in [
            ("a", StoreKind::Btrfs, "pool.img"),
            ("b", StoreKind::Zfs, "pool-2.img"),
        ] {
            let host = Host::new(name, kind, &PoolSite::Loop(SIZE));
            let data = host.create_volume(MIB);
            let folder = host.client.directory();
            let _in_use = File::open(host.volume().join("data")).unwrap();
            let pools = Pools::open(folder).unwrap();
            let grow = |bytes| pools.grow(POOL, bytes, &CallContext::default());
            let free = || pools.space()[0].free_bytes;
            let before = free();
            // Imitate a service that is killed after the first step.
            sh(&format!(
                "truncate -s 400M {}/pools/main/{grown_file}",
                folder.display()
            ));
            for bytes in [2 * SIZE, 2 * SIZE, 3 * SIZE] {
                grow(bytes).unwrap();
                assert!(
                    (bytes - SIZE).abs_diff(free() - before) < SIZE / 2,
                    "{kind:?}: {before}, {}",
                    free()
                );
            }
            assert!(
                grow(2 * SIZE)
                    .unwrap_err()
                    .detail
                    .contains("cannot shrink to 512 MiB")
            );
            assert!(grow(u64::MAX).unwrap_err().detail.contains("at most 64T"));
            assert!(host.read(&host.volume()) == data);
        }
        for (folder, site, advice) in [
            ("/mnt/c", PoolSite::Default, "resize2fs"),
            ("/mnt/d", PoolSite::Loop(SIZE), "storage init"),
        ] {
            let refused =
                make(folder, StoreKind::Qcow2, &site).grow(POOL, 2 * SIZE, &CallContext::default());
            assert!(refused.unwrap_err().detail.contains(advice));
        }
    });
}

#[test]
fn a_pool_in_a_file_has_no_more_room_than_its_disk() {
    isolated(async {
        sh("mkdir /mnt/disk; mount -t tmpfs -o size=100M,mode=755 disk /mnt/disk");
        let space = make(
            "/mnt/disk/service",
            StoreKind::Btrfs,
            &PoolSite::Loop(4 * SIZE),
        )
        .space()
        .remove(0);
        assert!(
            (50 << 20..100 << 20).contains(&space.free_bytes) && space.total_bytes < SIZE,
            "{space:?}"
        );
    });
}

async fn a_pool_in_a_file_is_removed_only_when_it_holds_nothing(kind: StoreKind) {
    let site = PoolSite::Loop(SIZE);
    let context = CallContext::default();
    let pools = make("/mnt/service", kind, &site);
    let store = pools.get(POOL).unwrap();
    store
        .draft(SERVER, None, &context)
        .and_then(|_| store.finish(SERVER))
        .unwrap();
    store.snapshot(SERVER, point(1), None, &context).unwrap();
    assert_removal_refused(&pools, &format!("the disk of the server {SERVER}"));
    store.wipe(SERVER).unwrap();
    assert_removal_refused(&pools, &format!("the recovery point {}", point(1)));
    store.drop_snapshot(SERVER, point(1)).unwrap();
    sh("echo theirs >/mnt/service/pools/main/mount/notes");
    assert_removal_refused(&pools, "mount/notes', which Palisade did not make");
    sh("rm /mnt/service/pools/main/mount/notes");

    store.draft(SERVER, None, &context).unwrap();
    drop(store);
    for _ in 0..2 {
        pools.remove(POOL).unwrap();
        assert_eq!(
            (sh("ls /mnt/service/pools"), pools.describe_all()),
            (String::new(), vec![])
        );
    }

    // Imitate a service that is killed after it has marked the pool.
    pools.make(POOL, kind, &site, &context).unwrap();
    sh(r#"cd /mnt/service; umount pools/main/mount
        sed -i 's/"is_made":true/"is_made":false,"is_removed":true/' pools.json"#);
    Pools::open(Path::new("/mnt/service")).unwrap();
    assert_eq!(
        sh("ls /mnt/service/pools; cat /mnt/service/pools.json"),
        "[]"
    );
}

#[test]
fn the_folder_or_dataset_of_the_administrator_stays() {
    isolated_with_zfs(async {
        sh("cd /mnt; mkdir theirs; truncate -s 128M tank; zpool create -m none tank /mnt/tank");
        let folder = make(
            "/mnt/a",
            StoreKind::Qcow2,
            &PoolSite::Existing("/mnt/theirs".to_owned()),
        );
        sh("echo kept >/mnt/theirs/notes");
        folder.remove(POOL).unwrap();
        assert_eq!(sh("ls /mnt/theirs"), "notes");

        let dataset = make(
            "/mnt/b",
            StoreKind::Zfs,
            &PoolSite::Existing("tank".to_owned()),
        );
        sh("zfs create tank/other; zfs snapshot tank/palisade@daily");
        assert_removal_refused(&dataset, "'tank/palisade@daily'");
        sh("zfs destroy tank/palisade@daily");
        dataset.remove(POOL).unwrap();
        assert_eq!(sh("zfs list -H -o name"), "tank\ntank/other");
    });
}
