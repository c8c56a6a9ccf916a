//! Where pools can be made, and how they are found again.

use std::path::Path;

use engines::stores::{Pools, Work};
use log_format::event::{PoolSite, ProblemCode, StoreKind};
use projections::plan::orders::{Answer, Order};

use crate::host::{Host, POOL};
use crate::machine::{isolated, isolated_with_zfs, sh};

fn existing(place: &str) -> PoolSite {
    PoolSite::Existing(place.to_owned())
}

#[test]
fn a_pool_is_refused_where_it_could_do_harm() {
    isolated_with_zfs(async {
        sh("cd /mnt; mkdir -p good full/a open theirs/a /run/empty; chmod 777 open; chown 1000 theirs; ln -s good link
            truncate -s 128M tank; zpool create -m none tank /mnt/tank");
        let pools = Pools::open(Path::new("/mnt/service")).unwrap();
        let make = |name: &str, kind, site: &PoolSite| pools.make(name, kind, site, &Work::default());
        let refuse = |name: &str, kind, site: PoolSite, reason: &str| {
            let problem = make(name, kind, &site).unwrap_err();
            assert!(
                problem.code == ProblemCode::Invalid && problem.detail.contains(reason),
                "{site:?}: {problem}"
            );
        };
        for name in ["", "../a", "-a", "A", &"a".repeat(32)] {
            refuse(name, StoreKind::Qcow2, PoolSite::Default, "no name for a pool");
        }
        refuse("a", StoreKind::Btrfs, PoolSite::Default, "--loop 8G");
        refuse("a", StoreKind::Btrfs, existing("/mnt/good"), "not on btrfs");
        refuse("a", StoreKind::Btrfs, PoolSite::Loop(4_096), "128M to 64T");
        refuse("a", StoreKind::Zfs, PoolSite::Default, "--loop 8G");
        for _ in 0..2 {
            make("folder", StoreKind::Qcow2, &existing("/mnt/good")).unwrap();
            make("dataset", StoreKind::Zfs, &existing("tank")).unwrap();
        }
        refuse("folder", StoreKind::Qcow2, PoolSite::Default, "already");
        for (place, reason) in [
            ("good", "absolute"),
            ("/mnt/none", "not a folder"),
            ("/mnt/link", "link"),
            ("/mnt/full/../full/a", "link"),
            ("/mnt/full", "not empty"),
            ("/mnt/open", "other users"),
            ("/mnt/theirs/a", "other users"),
            ("/run/empty", "system"),
            ("/mnt/good/palisade/drafts", "to a pool"),
            ("/mnt/service/pools/folder", "to a pool"),
        ] {
            refuse("a", StoreKind::Qcow2, existing(place), reason);
        }
        for (place, reason) in [
            ("-r", "no dataset"),
            ("tank@a", "no dataset"),
            ("tank/none", "no dataset"),
            ("tank", "already"),
            ("tank/palisade", "already"),
        ] {
            refuse("a", StoreKind::Zfs, existing(place), reason);
        }
        let survey: Vec<_> =
            pools.survey().into_iter().map(|pool| (pool.name, pool.location, pool.lack)).collect();
        assert_eq!(
            survey,
            [("folder".into(), "/mnt/good".into(), None), ("dataset".into(), "tank".into(), None)]
        );
    });
}

#[test]
fn a_pool_whose_disk_is_missing_says_so_and_returns_with_it() {
    isolated(async {
        sh("mkdir /mnt/disk");
        let host = Host::new("a", StoreKind::Qcow2, &existing("/mnt/disk"));
        sh("mount -t tmpfs other /mnt/disk");
        let pools = Pools::open(host.client.directory()).unwrap();
        assert_eq!(pools.survey()[0].lack.as_ref().unwrap().remedy, "mount -a");
        assert_eq!(pools.get(POOL).err().unwrap().code, ProblemCode::Missing);
        assert_eq!(sh("ls /mnt/disk; umount /mnt/disk"), "");
        assert_eq!(pools.survey()[0].lack, None);
    });
}

#[test]
fn a_service_in_a_new_namespace_uses_the_loop_device_that_is_there() {
    isolated(async {
        let mut host = Host::new("a", StoreKind::Btrfs, &PoolSite::Loop(256 << 20));
        let folder = host.client.directory().join("pools").join(POOL).display().to_string();
        let devices =
            || sh(&format!("losetup --noheadings --output name,autoclear --associated {folder}/pool.img"));
        let before = devices();
        assert!(before.ends_with(" 1"), "{before}");
        // This namespace keeps its mount, as a running container does.
        host.start(&[
            "unshare",
            "--mount",
            "sh",
            "-c",
            &format!("umount {folder}/mount && exec \"$@\""),
            "sh",
        ])
        .await;
        let Ok(Answer::Space(space)) = host.client.order(Order::Space).await else { panic!("no space") };
        assert_eq!((space.len(), devices()), (1, before));
    });
}
