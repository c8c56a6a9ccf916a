//! Disks disappear, return, get corrupted and are replaced.

use std::path::Path;

use engine_protocol::{DamagedFile, PoolFlaw};
use engines::stores::{CallContext, MaintenanceWork, Pools};
use log_format::event::{PoolSite, StoreKind};

use crate::host::{POOL, SERVER};
use crate::machine::{isolated, isolated_with_zfs, sh};

const SERVICE: &str = "/mnt/service";

/// A loop device, which outlives the test's namespaces unless it is dropped.
struct Disk(String);

impl Disk {
    fn new(name: &str) -> Self {
        sh(&format!("truncate -s 1G /mnt/{name}"));
        Self::of(name)
    }

    fn of(name: &str) -> Self {
        Self(
            sh(&format!("losetup --find --show /mnt/{name}"))
                .trim()
                .to_owned(),
        )
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        sh(&format!(
            "btrfs device scan --forget {0} 2>/dev/null; losetup --detach {0}",
            self.0
        ));
    }
}

fn make(kind: StoreKind, location: &str) -> Pools {
    let pools = Pools::open(Path::new(SERVICE)).unwrap();
    pools
        .make(
            POOL,
            kind,
            &PoolSite::Existing(location.to_owned()),
            &CallContext::default(),
        )
        .unwrap();
    assert_eq!(pools.examine(POOL), Some((vec![], None)));
    pools
}

/// A mirror with this label, and a pool with one volume.
fn mirror(label: &str) -> (Pools, [Disk; 2]) {
    let [first, second] = ["a", "b"].map(Disk::new);
    sh(&format!(
        "mkdir /mnt/srv; mkfs.btrfs -q -L {label} -d raid1 -m raid1 {0} {1}; mount -o device={1} {0} /mnt/srv
         mkdir /mnt/srv/pool",
        first.0, second.0
    ));
    let pools = make(StoreKind::Btrfs, "/mnt/srv/pool");
    let store = pools.get(POOL).unwrap();
    store.draft(SERVER, None, &CallContext::default()).unwrap();
    store.finish(SERVER).unwrap();
    (pools, [first, second])
}

fn file(name: &str) -> String {
    format!("/mnt/srv/pool/palisade/volumes/{SERVER}/{name}")
}

/// Writes a file whose blocks can be found on a disk by their contents.
fn write(name: &str) -> String {
    sh(&format!(
        "yes {name:-<15} | head -c 2M >{0}; sync -f {0}; md5sum <{0}",
        file(name)
    ))
}

/// Overwrites each block of that file on one disk.
fn corrupt_file_on_disk(disk: &str, name: &str) {
    let script = "import os, sys
disk, at = os.open(sys.argv[1], os.O_RDWR), 0
try:
    while at := os.lseek(disk, at + 4096, os.SEEK_DATA):
        if os.pread(disk, 15, at) == sys.argv[2].encode(): os.pwrite(disk, bytes(4096), at)
except OSError: pass";
    sh(&format!("python3 -c '{script}' /mnt/{disk} {name:-<15}"));
}

/// Unmounts the mirror and takes these disks out, as a power cut would.
fn power_off(pools: Pools, lost: impl IntoIterator<Item = Disk>) {
    drop(pools);
    sh("umount /mnt/srv");
    for disk in lost {
        drop(disk);
    }
}

fn reopen_pools() -> Pools {
    Pools::open(Path::new(SERVICE)).unwrap()
}

fn flaws(pools: &Pools) -> Vec<PoolFlaw> {
    pools.examine(POOL).unwrap().0
}

fn do_all_maintenance(pools: &Pools) {
    while let Some(maintenance) = pools.examine(POOL).unwrap().1 {
        assert!(pools.do_maintenance(POOL, maintenance));
    }
}

#[test]
fn a_mirror_serves_with_one_disk_and_after_a_replacement_outlives_the_other() {
    isolated(async {
        let (pools, [first, second]) = mirror("palisade");
        power_off(pools, [second]);
        let pools = reopen_pools();
        let context = CallContext::default();
        let sum = write("voicemail");
        assert_eq!(
            pools.examine(POOL),
            Some((vec![PoolFlaw::FailingDisk(None)], None))
        );
        assert!(
            pools
                .scrub(POOL, &context)
                .unwrap_err()
                .detail
                .contains("storage replace main missing")
        );

        let new = Disk::new("c");
        let used = Disk::new("d");
        sh(&format!("mkswap {}", used.0));
        for (old, new, expected) in [
            ("missing", used.0.as_str(), "holds data (swap)"),
            ("missing", &first.0, "already"),
            ("missing", "/dev/null", "is not a disk"),
            ("/dev/sdx", &new.0, " or missing"),
        ] {
            let refusal = pools.replace_disk(POOL, old, new, &context).unwrap_err();
            assert!(refusal.detail.contains(expected), "{refusal}");
        }
        for _ in 0..2 {
            pools
                .replace_disk(POOL, "missing", &new.0, &context)
                .unwrap();
        }
        assert_eq!(pools.examine(POOL), Some((vec![], None)));
        power_off(pools, [first]);
        let pools = reopen_pools();
        assert_eq!(sh(&format!("md5sum <{}", file("voicemail"))), sum);
        power_off(pools, [new]);
    });
}

#[test]
fn a_disk_that_has_missed_writes_never_serves_alone_and_is_brought_up_to_date() {
    isolated(async {
        let (pools, [first, second]) = mirror("palisade");
        power_off(pools, [second]);
        let pools = reopen_pools();
        let sum = write("voicemail");
        assert_eq!(flaws(&pools), [PoolFlaw::FailingDisk(None)]);
        power_off(pools, [first]);
        let second = Disk::of("b");
        assert!(reopen_pools().get(POOL).is_err());

        let first = Disk::of("a");
        sh(&format!(
            "mount -o device={} {} /mnt/srv",
            second.0, first.0
        ));
        let pools = reopen_pools();
        assert!(flaws(&pools).contains(&PoolFlaw::Unmirrored));
        do_all_maintenance(&pools);
        assert_eq!(flaws(&pools), []);
        power_off(pools, [first]);
        let pools = reopen_pools();
        assert_eq!(sh(&format!("md5sum <{}", file("voicemail"))), sum);
        power_off(pools, [second]);
    });
}

#[test]
fn a_scrub_blames_the_disk_that_rots_and_names_the_file_that_no_disk_has() {
    isolated(async {
        let (pools, disks) = mirror("administrator");
        let context = CallContext::default();
        write("greeting");
        corrupt_file_on_disk("b", "greeting");
        pools.scrub(POOL, &context).unwrap();
        let blamed = vec![PoolFlaw::FailingDisk(Some(disks[1].0.clone()))];
        assert_eq!(pools.examine(POOL), Some((blamed, None::<MaintenanceWork>)));
        pools.scrub(POOL, &context).unwrap();
        assert_eq!(flaws(&pools), []);

        write("voicemail");
        sh(&format!(
            "cd {}; mkfifo pipe; ln -s /dev/zero link; truncate -s 1P holes",
            file("")
        ));
        for disk in ["a", "b"] {
            corrupt_file_on_disk(disk, "voicemail");
        }
        assert!(
            pools
                .scrub(POOL, &context)
                .unwrap_err()
                .detail
                .contains("cannot be repaired")
        );
        let damaged = DamagedFile {
            server: SERVER,
            path: "/voicemail".to_owned(),
            is_copy: false,
        };
        assert_eq!(flaws(&reopen_pools()), [PoolFlaw::Damaged(vec![damaged])]);
        sh(&format!("rm {}", file("voicemail")));
        pools.scrub(POOL, &context).unwrap();
        assert_eq!(flaws(&pools), []);
        power_off(pools, disks);
    });
}

#[test]
fn a_mirror_of_zfs_that_lacks_a_disk_is_noticed_and_gets_another() {
    isolated_with_zfs(async {
        sh("cd /mnt; truncate -s 128M a b; zpool create -m none tank mirror /mnt/a /mnt/b");
        let pools = make(StoreKind::Zfs, "tank");
        let new = Disk::new("c");
        let context = CallContext::default();
        sh("zpool offline tank /mnt/b");
        assert_eq!(flaws(&pools), [PoolFlaw::FailingDisk(None)]);
        pools
            .replace_disk(POOL, "missing", &new.0, &context)
            .unwrap();
        pools.scrub(POOL, &context).unwrap();
        assert_eq!(flaws(&pools), []);
    });
}
