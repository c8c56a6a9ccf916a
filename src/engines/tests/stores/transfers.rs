//! Transfers over a sound connection.

use engine_protocol::{EngineRequest, EpochToken, TransferRequest};
use engines::streams;
use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::Epoch;

use crate::host::{Host, MIB, SERVER, connection, point, transfer_request};
use crate::machine::{isolated, noise, sh};

for_every_store_and_ceph!(
    copies_are_full_then_incremental,
    snapshots_go_back_incrementally_after_a_takeover
);

async fn copies_are_full_then_incremental(kind: StoreKind) {
    let a = Host::serving("a", kind).await;
    let b = Host::serving("b", kind).await;
    let first = a.create_volume(3 * MIB);
    a.snapshot(1);
    let full = a.ship(&b, &transfer_request(1, None)).await.unwrap();
    assert_eq!(
        (full.base, full.fallback, full.resumed_from),
        (None, None, 0)
    );
    assert!(full.rate.bytes >= 3 * MIB as u64);
    assert_eq!(
        a.ship(&b, &transfer_request(1, None))
            .await
            .unwrap()
            .rate
            .bytes,
        0
    );

    let second = a.write_and_snapshot(MIB, &[noise(2, MIB / 8), vec![0; MIB / 8]].concat(), 2);
    let step = a.ship(&b, &transfer_request(2, Some(1))).await.unwrap();
    assert_eq!((step.base, step.fallback), (Some(point(1)), None));
    assert!(step.rate.bytes < MIB as u64 / 2, "{:?}", step.rate);
    assert_eq!(a.store.snapshots(SERVER), b.store.snapshots(SERVER));
    b.assert_holds(2, &second);

    // The target loses the expected base, and then every base.
    b.drop_point(2).await;
    let third = a.write_and_snapshot(0, &noise(3, 4_096), 3);
    let older = a.ship(&b, &transfer_request(3, Some(2))).await.unwrap();
    assert!(older.base == Some(point(1)) && older.fallback.unwrap().contains("continuing from"));
    b.assert_holds(1, &first);
    b.drop_point(1).await;
    b.assert_holds(3, &third);
    a.drop_point(3).await;
    a.snapshot(4);
    let again = a.ship(&b, &transfer_request(4, Some(3))).await.unwrap();
    assert!(again.base.is_none() && again.fallback.unwrap().contains("sending FULL"));
    b.assert_holds(4, &third);

    let late = a.ship(&b, &transfer_request(2, Some(1))).await.unwrap_err();
    assert!(late.detail.contains("was removed from this pool"), "{late}");
    assert_eq!(b.points(), [3, 4]);
}

async fn snapshots_go_back_incrementally_after_a_takeover(kind: StoreKind) {
    let a = Host::serving("a", kind).await;
    let b = Host::serving("b", kind).await;
    a.create_volume(3 * MIB);
    a.snapshot(1);
    let abandoned = a.write_and_snapshot(0, &noise(2, 4_096), 2);
    a.ship(&b, &transfer_request(1, None)).await.unwrap();
    a.ship(&b, &transfer_request(2, Some(1))).await.unwrap();
    // Each takes over from the other, the first from an older snapshot and while the volume exists.
    for (owner, other, from, next) in [(&b, &a, 1, 3), (&a, &b, 3, 4)] {
        owner.store.wipe(SERVER).unwrap();
        owner.restore(SERVER, from);
        let data = owner.write_and_snapshot(MIB, &noise(next.into(), 4_096), next);
        let back = owner
            .ship(other, &transfer_request(next, Some(from)))
            .await
            .unwrap();
        assert!(
            back.base == Some(point(from)) && back.rate.bytes < MIB as u64 / 2,
            "{back:?}"
        );
        other.assert_holds(next, &data);
    }
    for (host, order) in [(&a, [1, 3, 4]), (&b, [4, 3, 1])] {
        let data = host.read(&host.volume());
        for number in order {
            host.drop_point(number).await;
        }
        assert!(host.read(&host.volume()) == data);
        host.store.wipe(SERVER).unwrap();
        host.assert_holds(2, &abandoned);
        host.drop_point(2).await;
        assert_eq!(host.contents(), "");
    }
}

#[test]
fn a_shipment_that_cannot_be_taken_is_refused_with_the_reason() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        let c = Host::serving("c", StoreKind::Qcow2).await;
        a.create_volume(16 * MIB);
        a.snapshot(1);
        let refused = async |target: &Host, shipment: TransferRequest, code, text: &str| {
            let problem = a.ship(target, &shipment).await.unwrap_err();
            assert!(
                problem.code == code && problem.detail.contains(text),
                "{problem:?}"
            );
        };
        let good = || transfer_request(1, None);
        refused(
            &b,
            transfer_request(9, None),
            ProblemCode::Missing,
            "no recovery point",
        )
        .await;
        refused(
            &b,
            TransferRequest {
                to_pool: "../x".into(),
                ..good()
            },
            ProblemCode::Missing,
            "no pool",
        )
        .await;
        refused(&c, good(), ProblemCode::Invalid, "which is of qcow2").await;

        let (near, far) = connection().await;
        let unwanted = Problem::new(ProblemCode::Invalid, "not in the log");
        let wanted = good();
        let receiving = streams::receive(&b.client, far, |_| async { Err(unwanted.clone()) });
        let (sent, _) = tokio::join!(streams::send(&a.client, near, &wanted, |_| {}), receiving);
        assert_eq!(sent, Err(unwanted));

        let filler = b
            .client
            .directory()
            .join("pools/main/mount/filler")
            .display()
            .to_string();
        sh(&format!(
            "fallocate -l {} {filler}; sync -f {filler}",
            b.store.capacity().unwrap().free_bytes - 40 * MIB as u64
        ));
        refused(&b, good(), ProblemCode::NoSpace, "the target has ").await;
        refused(
            &b,
            good(),
            ProblemCode::NoSpace,
            "about 19.2 MiB needed beside its reserve of 32 MiB",
        )
        .await;

        for (host, epoch) in [(&b, 2), (&a, 3)] {
            host.client
                .execute(EngineRequest::Stop(
                    EpochToken {
                        server: SERVER,
                        epoch: Epoch::new(epoch),
                    },
                    0,
                ))
                .await
                .unwrap();
            refused(
                &b,
                good(),
                ProblemCode::Fenced,
                &format!("(epoch 1 < {epoch})"),
            )
            .await;
        }
        assert_eq!(b.contents() + &c.contents(), "");
    });
}
