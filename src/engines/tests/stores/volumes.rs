//! What every store promises about volumes and snapshots.

use engines::stores::{CallContext, DISK, Pools};
use log_format::event::{PoolSite, ProblemCode, StoreKind};
use log_format::ids::ServerId;

use crate::host::{Host, MIB, SERVER, point};
use crate::machine::{isolated, noise, sh};

const CLONE: ServerId = ServerId::new([0xc1; 16]);

for_every_store_and_ceph!(
    a_volume_counts_once_it_is_finished,
    snapshots_and_clones_go_in_any_order
);

async fn a_volume_counts_once_it_is_finished(kind: StoreKind) {
    let host = Host::new("a", kind, &PoolSite::Loop(256 << 20));
    let context = CallContext::default();
    let draft = host.store.draft(SERVER, None, &context).unwrap();
    std::fs::write(draft.join("half"), "made").unwrap();
    assert_eq!(host.store.volume(SERVER), Ok(None));
    assert_eq!(
        host.store
            .snapshot(SERVER, point(1), None, &context)
            .unwrap_err()
            .code,
        ProblemCode::Missing
    );
    let data = host.create_volume(MIB);
    assert!(!host.volume().join("half").exists());
    assert_eq!(host.store.finish(SERVER), Ok(host.volume()));
    assert_eq!(
        host.store.draft(SERVER, None, &context).unwrap_err().code,
        ProblemCode::Invalid
    );
    assert_eq!(
        host.store
            .draft(CLONE, Some((SERVER, point(9))), &context)
            .unwrap_err()
            .code,
        ProblemCode::Missing
    );

    let size = host.store.size(SERVER, &context).unwrap();
    assert!(
        (MIB as u64..2 * MIB as u64).contains(&size.referenced_bytes.unwrap()),
        "{size:?}"
    );
    assert!(
        size.provisioned_bytes >= MIB as u64 && size.exclusive_bytes == size.referenced_bytes,
        "{size:?}"
    );

    // As after a restart of the machine.
    match kind {
        StoreKind::Zfs => drop(sh("zpool export $(zpool list -Ho name)")),
        StoreKind::Btrfs | StoreKind::Qcow2 => {
            drop(sh(&format!("umount {}/mount", host.folder().display())))
        }
        StoreKind::Rbd => Pools::disconnect_images(host.client.directory()).unwrap(),
    }
    let pools = Pools::open(host.client.directory()).unwrap();
    if kind != StoreKind::Rbd {
        assert_eq!(pools.find_volume(SERVER).unwrap().unwrap().1, host.volume());
        let space = pools.space().remove(0);
        assert!(
            0 < space.free_bytes
                && space.free_bytes < space.total_bytes
                && space.total_bytes <= 256 << 20
        );
    }
    let store = pools.get(&host.pool).unwrap();
    assert!(host.read(&store.volume(SERVER).unwrap().unwrap()) == data);
    store.wipe(SERVER).and(store.wipe(SERVER)).unwrap();
    assert_eq!(host.contents(), "");
}

async fn snapshots_and_clones_go_in_any_order(kind: StoreKind) {
    let host = Host::new("a", kind, &PoolSite::Loop(256 << 20));
    host.create_volume(MIB);
    for (first, order) in [(1, [1, 0, 2]), (4, [0, 2, 1])] {
        let data = [0, 1, 2].map(|step| {
            host.write_and_snapshot(
                step * 4_096,
                &noise(first.into(), 4_096),
                first + step as u16,
            )
        });
        host.snapshot(first);
        host.store.wipe(SERVER).unwrap();
        assert_eq!(host.points(), [first, first + 1, first + 2]);
        let clone = host.restore(CLONE, first);
        let volume = host.restore(SERVER, first + 1);
        for step in order {
            host.assert_holds(first + step, &data[usize::from(step)]);
            for _ in 0..2 {
                host.store
                    .drop_snapshot(SERVER, point(first + step))
                    .unwrap();
            }
        }
        assert!(host.points().is_empty() && host.read(&volume) == data[1]);
        if first == 4 {
            host.store.wipe(SERVER).unwrap();
            assert!(
                !host.contents().contains(&SERVER.to_string()),
                "{}",
                host.contents()
            );
        }
        assert!(host.read(&clone) == data[0]);
        host.store.wipe(CLONE).unwrap();
    }
    assert_eq!(host.contents(), "");
}

#[test]
fn the_disk_of_a_running_machine_comes_from_its_engine() {
    isolated(async {
        let host = Host::new("a", StoreKind::Qcow2, &PoolSite::Default);
        let data = host.create_volume(MIB);
        sh(&format!(
            "cp {} /mnt/instant",
            host.volume().join(DISK).display()
        ));
        host.write(&host.volume(), 0, b"later");
        let context = CallContext::default();
        let mut copy = |request: &engines::stores::DiskCopyRequest<'_>| {
            sh(&format!(
                "qemu-img convert -O raw /mnt/instant {}",
                request.target.display()
            ));
            Ok(engines::stores::Copied::Whole(None))
        };
        host.store
            .snapshot(SERVER, point(1), Some(&mut copy), &context)
            .unwrap();
        host.assert_holds(1, &data);
        context.cancel();
        assert!(
            host.store
                .snapshot(SERVER, point(2), Some(&mut copy), &context)
                .is_err()
        );
        assert!(!host.contents().contains(&point(2).to_string()));
    });
}
