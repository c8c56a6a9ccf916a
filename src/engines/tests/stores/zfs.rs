//! ZFS beside other programs, which take snapshots, holds and bookmarks in the pool.

use std::path::Path;

use engines::stores::{CallContext, Pools};
use log_format::event::{PoolSite, StoreKind};
use log_format::ids::ImageId;

use crate::host::{Host, MIB, POOL, SERVER, point, transfer_request};
use crate::machine::{isolated_with_openzfs, isolated_with_zfs, noise, sh};

/// The dataset of a host's pool.
fn root_of(host: &Host) -> String {
    sh(&format!(
        "findmnt -no source {}/pools/{POOL}/mount",
        host.client.directory().display()
    ))
}

/// The full names of the snapshots with this label.
fn snapshots_labelled(host: &Host, label: impl std::fmt::Display) -> String {
    sh(&format!(
        "zfs list -Hr -t snapshot -o name {} | grep '@{label}$' || true",
        root_of(host)
    ))
}

/// What the server's datasets and snapshots take, rounded down.
fn used_mib(host: &Host) -> usize {
    // A snapshot waits for a commit, which updates the counts.
    let root = root_of(host);
    let script = format!(
        "zfs snapshot {root}@s; zfs destroy {root}@s; zfs get -Hpo value used {root}/{SERVER}"
    );
    sh(&script).parse::<usize>().unwrap() / MIB
}

/// A run of a tool that takes recursive snapshots and keeps only its newest. Its earlier ones must
/// all be there.
fn run_tool(host: &Host, round: u16, earlier: &mut usize) {
    let root = root_of(host);
    let last = format!("hourly-{}", round - 1);
    assert_eq!(
        snapshots_labelled(host, &last).lines().count(),
        *earlier,
        "the snapshots {last}"
    );
    sh(&format!("zfs snapshot -r {root}@hourly-{round}"));
    if *earlier > 0 {
        sh(&format!("zfs destroy -r {root}@{last}"));
    }
    *earlier = snapshots_labelled(host, format!("hourly-{round}"))
        .lines()
        .count();
}

#[test]
fn a_snapshot_tool_on_the_target_keeps_its_snapshots_and_no_dropped_point() {
    isolated_with_zfs(async {
        let a = Host::serving("a", StoreKind::Zfs).await;
        let b = Host::serving("b", StoreKind::Zfs).await;
        let mut data = a.create_volume(2 * MIB);
        let mut snapshots = 0;
        for round in 1..=4 {
            data = a.write_and_snapshot(0, &noise(round.into(), 2 * MIB), round);
            let base = Some(round - 1).filter(|base| *base > 0);
            assert_eq!(
                a.ship(&b, &transfer_request(round, base))
                    .await
                    .unwrap()
                    .base,
                base.map(point)
            );
            b.drop_point(round - 1).await;
            run_tool(&b, round, &mut snapshots);
        }
        assert_eq!((b.points(), used_mib(&b)), (vec![4], 2), "{}", b.contents());
        b.assert_holds(4, &data);

        // The tool goes on taking snapshots of the dataset, which therefore stays.
        b.drop_point(4).await;
        run_tool(&b, 5, &mut snapshots);
        assert_eq!(used_mib(&b), 0, "{}", b.contents());
        sh(&format!("zfs destroy -r {}@hourly-5", root_of(&b)));
        b.store.sweep().unwrap();
        assert_eq!(b.contents(), "");
    });
}

#[test]
fn a_foreign_snapshot_with_later_writes_outlives_a_failback_and_the_server() {
    isolated_with_zfs(async {
        let a = Host::serving("a", StoreKind::Zfs).await;
        let b = Host::serving("b", StoreKind::Zfs).await;
        a.create_volume(MIB);
        a.snapshot(1);
        a.ship(&b, &transfer_request(1, None)).await.unwrap();
        a.write(&a.volume(), 0, b"later");
        // Its label only looks like that of a dropped point.
        sh(&format!(
            "zfs snapshot $(findmnt -no source {})@gone-fishing",
            a.volume().display()
        ));
        a.store.wipe(SERVER).unwrap();
        b.restore(SERVER, 1);
        let data = b.write_and_snapshot(0, b"moved", 2);
        assert_eq!(
            b.ship(&a, &transfer_request(2, Some(1)))
                .await
                .unwrap()
                .base,
            Some(point(1))
        );
        a.assert_holds(2, &data);
        a.drop_point(1).await;
        a.drop_point(2).await;
        let theirs = snapshots_labelled(&a, "gone-fishing");
        let copy = format!("{}/{SERVER}/restored", root_of(&a));
        let read = format!(
            "zfs clone -o mountpoint=/mnt/restored {theirs} {copy}; head -c 5 /mnt/restored/data"
        );
        assert_eq!(sh(&read), "later");
        a.store.sweep().unwrap();
        assert_eq!(sh("head -c 5 /mnt/restored/data"), "later");
    });
}

#[test]
fn a_held_or_cloned_point_stays_and_all_later_ones_are_freed() {
    isolated_with_zfs(async {
        let host = Host::new("a", StoreKind::Zfs, &PoolSite::Loop(256 << 20));
        host.create_volume(MIB);
        for number in 1..=4 {
            host.snapshot(number);
        }
        let held_snapshot = snapshots_labelled(&host, point(1));
        let clone = format!("{}/theirs", root_of(&host));
        sh(&format!(
            "zfs hold backup {held_snapshot}; zfs clone -o mountpoint=none {} {clone}",
            snapshots_labelled(&host, point(2))
        ));
        for number in 1..=4 {
            host.store.drop_snapshot(SERVER, point(number)).unwrap();
        }
        assert_eq!(
            (
                host.points(),
                snapshots_labelled(&host, ".*").lines().count()
            ),
            (vec![], 2),
            "{}",
            host.contents()
        );
        sh(&format!(
            "zfs release backup {held_snapshot}; zfs destroy {clone}"
        ));
        host.store.wipe(SERVER).unwrap();
        assert_eq!(host.contents(), "");
    });
}

#[test]
fn a_pool_opts_out_of_snapshot_tools_unless_its_administrator_has_opted_in() {
    isolated_with_zfs(async {
        let host = Host::new("a", StoreKind::Zfs, &PoolSite::Loop(256 << 20));
        let root = root_of(&host);
        let after = |script: &str| {
            sh(script);
            Pools::open(host.client.directory()).unwrap();
            sh(&format!("zfs get -Ho value com.sun:auto-snapshot {root}"))
        };
        // Imitate a dataset that an earlier version made.
        assert_eq!(
            after(&format!("zfs inherit com.sun:auto-snapshot {root}")),
            "false"
        );
        assert_eq!(
            after(&format!("zfs set com.sun:auto-snapshot=true {root}")),
            "true"
        );
        assert!(sh("zpool get failmode $(zpool list -Ho name)").contains("continue"));
    });
}

#[test]
#[ignore = "needs OpenZFS"]
fn openzfs_bookmarks_outlive_points_and_the_volume() {
    isolated_with_openzfs(async {
        let host = Host::new("a", StoreKind::Zfs, &PoolSite::Loop(256 << 20));
        host.create_volume(2 * MIB);
        host.snapshot(1);
        let line = sh(&format!("findmnt -no source {}", host.volume().display()));
        sh(&format!(
            "zfs snapshot {line}@sync; zfs bookmark {line}@sync {line}#sync; zfs destroy {line}@sync"
        ));
        host.store.wipe(SERVER).unwrap();
        host.store.drop_snapshot(SERVER, point(1)).unwrap();
        assert_eq!(
            (sh("zfs list -H -t bookmark -o name"), used_mib(&host)),
            (format!("{line}#sync"), 0)
        );
        sh(&format!("zfs destroy {line}#sync"));
        host.store.sweep().unwrap();
        assert_eq!(host.contents(), "");
    });
}

#[test]
#[ignore = "needs OpenZFS"]
fn openzfs_gives_guests_acls_and_changes_only_its_own_zpool() {
    isolated_with_openzfs(async {
        sh("truncate -s 128M /mnt/tank; zpool create -m none tank /mnt/tank");
        for (name, site) in [
            ("a", PoolSite::Loop(256 << 20)),
            ("b", PoolSite::Existing("tank".to_owned())),
        ] {
            let host = Host::new(name, StoreKind::Zfs, &site);
            host.create_volume(MIB);
            sh(&format!(
                "setfacl -m u:7:r {}/data",
                host.volume().display()
            ));
        }
        assert_eq!(
            sh("zpool list -Ho autotrim,failmode"),
            "on\tcontinue\noff\twait"
        );
    });
}

#[test]
#[ignore = "needs OpenZFS"]
fn openzfs_pools_without_their_key_or_zpool_name_the_command_that_helps() {
    isolated_with_openzfs(async {
        sh("truncate -s 256M /mnt/tank; zpool create -m none tank /mnt/tank; echo a pass phrase >/mnt/key
            zfs create -o encryption=on -o keyformat=passphrase -o keylocation=file:///mnt/key tank/safe
            zfs create tank/safe/vps; zfs unload-key tank/safe");
        let site = PoolSite::Existing("tank/safe/vps".to_owned());
        let pools = Pools::open(Path::new("/mnt/early")).unwrap();
        let problem = pools
            .make(POOL, StoreKind::Zfs, &site, &CallContext::default())
            .unwrap_err();
        assert!(
            problem.detail.ends_with("run `zfs load-key tank/safe`"),
            "{problem}"
        );
        sh("zfs load-key tank/safe");

        let a = Host::serving("a", StoreKind::Zfs).await;
        let mut b = Host::new("b", StoreKind::Zfs, &site);
        b.start(&[]).await;
        a.create_volume(MIB);
        a.snapshot(1);
        let data = a.write_and_snapshot(0, b"later", 2);
        a.ship(&b, &transfer_request(1, None)).await.unwrap();
        assert_eq!(
            a.ship(&b, &transfer_request(2, Some(1)))
                .await
                .unwrap()
                .base,
            Some(point(1))
        );
        b.kill();

        sh("zpool export tank");
        let pools = Pools::open(b.client.directory()).unwrap();
        for (remedy, options) in [
            ("zpool import tank", "-d /mnt"),
            ("zfs load-key tank/safe", ""),
        ] {
            assert_eq!(
                pools.describe_all()[0]
                    .missing_prerequisite
                    .as_ref()
                    .unwrap()
                    .remedy,
                remedy
            );
            sh(&format!("{remedy} {options}"));
        }
        assert_eq!(pools.describe_all()[0].missing_prerequisite, None);
        b.assert_holds(2, &data);
    });
}

#[test]
#[ignore = "needs OpenZFS"]
fn openzfs_on_a_full_disk_fails_calls_with_advice_instead_of_hanging() {
    isolated_with_openzfs(async {
        let host = Host::new("a", StoreKind::Zfs, &PoolSite::Loop(256 << 20));
        host.create_volume(MIB);
        let zpool = sh("zpool list -Ho name");
        let volume = host.volume();
        sh("mount -o remount,size=$(($(df --output=used /mnt | tail -n 1) + 512))k /mnt");
        // This write fails once the zpool is suspended.
        let _ = std::fs::write(volume.join("more"), noise(1, 4 * MIB));
        let problem = host
            .store
            .snapshot(SERVER, point(1), None, &CallContext::default())
            .unwrap_err();
        let capacity_problem = host.store.capacity().unwrap_err();
        sh(&format!(
            "mount -o remount,size=1G /mnt; zpool clear {zpool}"
        ));
        let advice = format!("run `zpool clear {zpool}`");
        assert!(
            problem.detail.ends_with(&advice) && capacity_problem.detail.ends_with(&advice),
            "{problem}; {capacity_problem}"
        );
        // The call that was left behind has to end first.
        let mut tries = tokio::time::interval(std::time::Duration::from_millis(50));
        while host.store.capacity().is_err() {
            tries.tick().await;
        }
        host.snapshot(2);
    });
}

#[test]
fn a_clone_of_an_image_is_copied_without_taking_the_image_away() {
    isolated_with_zfs(async {
        let a = Host::serving("a", StoreKind::Zfs).await;
        let b = Host::serving("b", StoreKind::Zfs).await;
        let (image, image_point) = ImageId::new([200; 16]).snapshot();
        let context = CallContext::default();
        let draft = a.store.draft(image, None, &context).unwrap();
        std::fs::write(draft.join("launch.json"), "small").unwrap();
        a.write(&draft, 0, &noise(1, MIB));
        a.store
            .finish(image)
            .and_then(|_| a.store.snapshot(image, image_point, None, &context))
            .unwrap();
        a.store.wipe(image).unwrap();
        a.store
            .draft_from_image(SERVER, (image, image_point), &context)
            .unwrap();
        a.store.finish_from_image(SERVER).unwrap();
        a.snapshot(1);
        a.ship(&b, &transfer_request(1, None)).await.unwrap();
        assert_eq!(a.store.snapshots(image).unwrap().len(), 1);

        // An open folder keeps the volume busy, as a running server does.
        let _busy = std::fs::File::open(a.volume()).unwrap();
        a.store.drop_snapshot(image, image_point).unwrap();
        assert_eq!(a.store.snapshots(image).unwrap(), []);
        let data = a.write_and_snapshot(0, &noise(2, 4_096), 2);
        assert_eq!(
            a.ship(&b, &transfer_request(2, Some(1)))
                .await
                .unwrap()
                .base,
            Some(point(1))
        );
        assert_eq!(data.len(), MIB);
        b.assert_holds(2, &data);
    });
}
