//! A volume's quota is not copied when its snapshots are transferred.

use std::fs;

use log_format::event::StoreKind;

use crate::host::{Host, MIB, SERVER, transfer_request};
use crate::machine::{isolated, isolated_with_zfs, noise, sh};

async fn a_full_volume_is_copied_and_comes_back_larger(kind: StoreKind) {
    let a = Host::serving("a", kind).await;
    let b = Host::serving("b", kind).await;
    a.create_volume(MIB);
    let used = a.store.quotas(&[SERVER]).unwrap()[0].used_bytes;
    a.store.set_quota(SERVER, used).unwrap();
    assert_eq!(
        a.store.quotas(&[SERVER]).unwrap()[0].limit_bytes,
        Some(used)
    );
    if kind == StoreKind::Btrfs {
        fs::write(a.volume().join("more"), noise(1, MIB)).unwrap_err();
    }
    a.snapshot(1);
    a.ship(&b, &transfer_request(1, None)).await.unwrap();

    b.restore(SERVER, 1);
    let data = b.write_and_snapshot(MIB, &noise(2, 4 * MIB), 2);
    a.store.wipe(SERVER).unwrap();
    assert_eq!(
        b.ship(&a, &transfer_request(2, Some(1)))
            .await
            .unwrap()
            .fallback,
        None
    );
    assert!(a.read(&a.restore(SERVER, 2)) == data);
    assert_eq!(a.store.quotas(&[SERVER]).unwrap()[0].limit_bytes, None);
}

#[test]
fn a_full_volume_of_btrfs_is_copied_and_comes_back_larger() {
    isolated(a_full_volume_is_copied_and_comes_back_larger(
        StoreKind::Btrfs,
    ));
}

#[test]
fn a_full_volume_of_zfs_is_copied_and_comes_back_larger() {
    isolated_with_zfs(a_full_volume_is_copied_and_comes_back_larger(
        StoreKind::Zfs,
    ));
}

#[test]
fn a_full_volume_of_btrfs_with_a_subvolume_is_wiped() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        a.create_volume(MIB);
        sh(&format!(
            "btrfs subvolume create {0}/own && sync -f {0}",
            a.volume().display()
        ));
        let used = a.store.quotas(&[SERVER]).unwrap()[0].used_bytes;
        a.store.set_quota(SERVER, used).unwrap();
        a.store.wipe(SERVER).unwrap();
        assert_eq!(
            sh(&format!(
                "btrfs subvolume list {}",
                a.store.home().display()
            )),
            ""
        );
    });
}
