//! Where pools can be made, and how they are found again.

use std::path::Path;

use engine_protocol::{EngineRequest, EngineResponse};
use engines::stores::{CallContext, Pools};
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{Host, MIB, POOL, SERVER};
use crate::machine::{isolated, isolated_with_zfs, sh};

for_every_store!(a_pool_that_is_not_listed_is_never_erased);

fn existing(location: &str) -> PoolSite {
    PoolSite::Existing(location.to_owned())
}

#[test]
fn a_pool_is_refused_where_it_could_do_harm() {
    isolated_with_zfs(async {
        sh("cd /mnt; mkdir -p good full/a open theirs/a /run/empty; chmod 777 open; chown 1000 theirs; ln -s good link
            truncate -s 128M tank; zpool create -m none tank /mnt/tank");
        let pools = Pools::open(Path::new("/mnt/service")).unwrap();
        let make = |name: &str, kind, site: &PoolSite| {
            pools.make(name, kind, site, &CallContext::default())
        };
        let refuse = |name: &str, kind, site: PoolSite, reason: &str| {
            let problem = make(name, kind, &site).unwrap_err();
            assert!(
                problem.code == ProblemCode::Invalid && problem.detail.contains(reason),
                "{site:?}: {problem}"
            );
        };
        for name in ["", "../a", "-a", "A", &"a".repeat(32)] {
            refuse(
                name,
                StoreKind::Qcow2,
                PoolSite::Default,
                "no name for a pool",
            );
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
        for (location, reason) in [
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
            refuse("a", StoreKind::Qcow2, existing(location), reason);
        }
        for (location, reason) in [
            ("-r", "no dataset"),
            ("tank@a", "no dataset"),
            ("tank/none", "no dataset"),
            ("tank", "already"),
            ("tank/palisade", "already"),
        ] {
            refuse("a", StoreKind::Zfs, existing(location), reason);
        }
        let capabilities: Vec<_> = pools
            .describe_all()
            .into_iter()
            .map(|pool| (pool.name, pool.location, pool.missing_prerequisite))
            .collect();
        assert_eq!(
            capabilities,
            [
                ("folder".into(), "/mnt/good".into(), None),
                ("dataset".into(), "tank".into(), None)
            ]
        );
    });
}

async fn a_pool_that_is_not_listed_is_never_erased(kind: StoreKind) {
    let loop_site = PoolSite::Loop(256 << 20);
    let host = Host::new("a", kind, &loop_site);
    let data = host.create_volume(MIB);
    let folder = host.client.directory().display().to_string();
    let make = |kind, site: &PoolSite| {
        Pools::open(host.client.directory()).unwrap().make(
            POOL,
            kind,
            site,
            &CallContext::default(),
        )
    };
    sh(&format!(
        "cp {folder}/pools.json /mnt/listed; mkdir /mnt/empty"
    ));
    // The list is lost, or is one from before the pool was finished.
    for list in ["true", "sed s/true/false/ /mnt/listed"] {
        for (kind, site) in [
            (kind, loop_site.clone()),
            (StoreKind::Btrfs, PoolSite::Loop(128 << 20)),
            (StoreKind::Qcow2, PoolSite::Default),
            (StoreKind::Qcow2, existing("/mnt/empty")),
        ] {
            sh(&format!("{list} > {folder}/pools.json"));
            let problem = make(kind, &site).unwrap_err();
            assert!(
                problem
                    .detail
                    .starts_with(&format!("{folder}/pools/main/pool.img exists")),
                "{problem}"
            );
        }
    }
    if kind == StoreKind::Zfs {
        sh(&format!(
            "cd {folder}; rm pools.json; mv pools/main /mnt/away"
        ));
        assert!(
            make(kind, &loop_site)
                .unwrap_err()
                .detail
                .contains("zpool export")
        );
        sh(&format!("mv /mnt/away {folder}/pools/main"));
    }
    sh(&format!("cp /mnt/listed {folder}/pools.json"));
    let (_, volume) = Pools::open(host.client.directory())
        .unwrap()
        .find_volume(SERVER)
        .unwrap()
        .unwrap();
    assert!(host.read(&volume) == data);
}

#[test]
fn only_the_remains_of_an_attempt_are_cleared() {
    isolated(async {
        let host = Host::new("a", StoreKind::Qcow2, &PoolSite::Default);
        let folder = host.client.directory().display().to_string();
        let make = |site: &PoolSite| {
            Pools::open(host.client.directory()).unwrap().make(
                POOL,
                StoreKind::Qcow2,
                site,
                &CallContext::default(),
            )
        };
        sh(&format!(
            "cd {folder}; sed s/true/false/ pools.json > /mnt/begun; rm pools.json"
        ));
        let problem = make(&PoolSite::Default).unwrap_err();
        assert!(
            problem
                .detail
                .starts_with(&format!("{folder}/pools/main/palisade exists")),
            "{problem}"
        );

        // Imitate a service that is killed before the pool is listed.
        sh(&format!(
            "cd {folder}; cp /mnt/begun pools.json; touch pools/main/unfinished"
        ));
        make(&PoolSite::Loop(128 << 20)).unwrap();
        assert_eq!(sh(&format!("ls {folder}/pools/main")), "mount\npool.img");
    });
}

#[test]
fn a_wipe_does_not_reach_into_what_is_mounted_in_a_volume() {
    isolated(async {
        sh("cd /mnt; truncate -s 128M disk; mkfs.btrfs -q disk; mkdir fs; mount disk fs");
        sh("cd /mnt/fs; btrfs subvolume create theirs; echo kept > theirs/file");
        for (name, kind) in [("a", StoreKind::Btrfs), ("b c", StoreKind::Qcow2)] {
            let host = Host::new(name, kind, &PoolSite::Loop(256 << 20));
            let draft = host
                .store
                .draft(SERVER, None, &CallContext::default())
                .unwrap()
                .display()
                .to_string();
            let create = if kind == StoreKind::Btrfs {
                "btrfs subvolume create"
            } else {
                "mkdir"
            };
            sh(&format!(
                "cd '{draft}'; {create} own; mkdir other; mount --bind /mnt/fs other"
            ));
            assert!(
                host.store
                    .wipe(SERVER)
                    .unwrap_err()
                    .detail
                    .contains("/other; unmount it")
            );
            assert_eq!(
                sh(&format!("umount '{draft}/other'; cat /mnt/fs/theirs/file")),
                "kept"
            );
            host.store.wipe(SERVER).unwrap();
        }
    });
}

#[test]
fn a_pool_whose_disk_is_missing_says_so_and_returns_with_it() {
    isolated(async {
        sh("mkdir /mnt/disk");
        let host = Host::new("a", StoreKind::Qcow2, &existing("/mnt/disk"));
        sh("mount -t tmpfs other /mnt/disk");
        let pools = Pools::open(host.client.directory()).unwrap();
        assert_eq!(
            pools.describe_all()[0]
                .missing_prerequisite
                .as_ref()
                .unwrap()
                .remedy,
            "mount -a"
        );
        assert_eq!(pools.get(POOL).err().unwrap().code, ProblemCode::Missing);
        assert_eq!(sh("ls /mnt/disk; umount /mnt/disk"), "");
        assert_eq!(pools.describe_all()[0].missing_prerequisite, None);
    });
}

#[test]
fn a_service_in_a_new_namespace_uses_the_loop_device_that_is_there() {
    isolated(async {
        let mut host = Host::new("a", StoreKind::Btrfs, &PoolSite::Loop(256 << 20));
        let folder = host
            .client
            .directory()
            .join("pools")
            .join(POOL)
            .display()
            .to_string();
        let devices = || {
            sh(&format!(
                "losetup --noheadings --output name,autoclear --associated {folder}/pool.img"
            ))
        };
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
        let Ok(EngineResponse::Space(space)) = host.client.execute(EngineRequest::Space).await
        else {
            panic!("no space")
        };
        assert_eq!((space.len(), devices()), (1, before));
    });
}
