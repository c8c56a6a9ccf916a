//! A full stream follows an incremental one at which a store has failed.

use std::fs;

use engine_protocol::TransferRequest;
use engines::stores::{CallContext, Pools};
use engines::streams;
use log_format::event::{PoolSite, ProblemCode, StoreKind};

use crate::host::{Host, MIB, SERVER, connection, point, transfer_request};
use crate::machine::{isolated, noise, sh};

for_every_store_and_ceph!(a_full_stream_follows_one_that_a_store_fails_at);

/// A wrapper for `btrfs` and `zfs` that fails once if its arguments match the pattern in `fault`.
/// Estimates pass, so a stream has begun by then.
const FAULTY: &str = r#"#!/bin/sh
fault=${0%/*}/fault
case "$*" in *--no-data* | *" -n"*) ;; $(cat "$fault" 2>/dev/null)) rm "$fault"; echo "a fault" >&2; exit 1 ;; esac
PATH=${PATH#*:} exec "${0##*/}" "$@"
"#;

async fn host_with_faulty_tools(name: &str, kind: StoreKind) -> Host {
    let mut host = Host::new(name, kind, &PoolSite::Loop(512 << 20));
    let folder = host
        .client
        .directory()
        .with_extension("bin")
        .display()
        .to_string();
    fs::create_dir(&folder)
        .and_then(|()| fs::write(format!("{folder}/zfs"), FAULTY))
        .unwrap();
    sh(&format!("cd {folder}; chmod +x zfs; ln zfs btrfs"));
    host.start(&[&format!(
        "PATH={folder}:{}:/usr/sbin:/sbin",
        sh("echo $PATH")
    )])
    .await;
    host
}

/// Makes the next stream with this base fail in the host's store.
fn fail_next_stream(host: &Host, base: u16, pattern: &str) {
    let folder = host.client.directory();
    match host.store.kind() {
        StoreKind::Qcow2 => drop(sh(&format!(
            "ln -s nowhere {}/pools/main/mount/palisade/points/{SERVER}-{}/files/lost",
            folder.display(),
            point(base)
        ))),
        StoreKind::Btrfs | StoreKind::Zfs | StoreKind::Rbd => {
            fs::write(folder.with_extension("bin").join("fault"), pattern).unwrap()
        }
    }
}

async fn a_full_stream_follows_one_that_a_store_fails_at(kind: StoreKind) {
    let a = host_with_faulty_tools("a", kind).await;
    let b = host_with_faulty_tools("b", kind).await;
    a.create_volume(MIB);
    a.snapshot(1);
    a.ship(&b, &transfer_request(1, None)).await.unwrap();
    for (number, host, pattern) in [(2, &b, "*receive *"), (3, &a, "send *-[pi] *")] {
        let data = a.write_and_snapshot(0, &noise(number.into(), 4_096), number);
        fail_next_stream(host, number - 1, pattern);
        let full = a
            .ship(&b, &transfer_request(number, Some(number - 1)))
            .await
            .unwrap();
        let reason = full.fallback.unwrap();
        assert!(
            full.base.is_none() && reason.starts_with("the incremental copy failed"),
            "{reason}"
        );
        assert!(
            reason.contains(if kind == StoreKind::Qcow2 {
                "not a regular file"
            } else {
                "a fault"
            }),
            "{reason}"
        );
        b.assert_holds(number, &data);
    }

    // A source of an earlier version sends one stream, and is told to try again if it is corrupt.
    let data = a.write_and_snapshot(0, &noise(4, 4_096), 4);
    let step = transfer_request(4, Some(3));
    fail_next_stream(&b, 3, "*receive *");
    for expected in [Err(ProblemCode::CorruptStream), Ok(None)] {
        let (near, far) = connection().await;
        let receiving = streams::receive(&b.client, far, |_| async { Ok(Default::default()) });
        let (sent, _) = tokio::join!(streams::send(&a.client, near, &step, |_| {}), receiving);
        assert_eq!(
            sent.map(|transfer| transfer.base)
                .map_err(|problem| problem.code),
            expected
        );
    }
    b.assert_holds(4, &data);

    let data = a.write_and_snapshot(0, &noise(5, 4_096), 5);
    assert_eq!(
        a.ship(&b, &transfer_request(5, Some(4)))
            .await
            .unwrap()
            .base,
        Some(point(4))
    );
    b.assert_holds(5, &data);
}

#[test]
fn a_copy_within_a_host_turns_to_a_full_stream_too() {
    isolated(async {
        let mut host = Host::new("a", StoreKind::Qcow2, &PoolSite::Default);
        let pools = Pools::open(host.client.directory()).unwrap();
        pools
            .make(
                "backup",
                StoreKind::Qcow2,
                &PoolSite::Default,
                &CallContext::default(),
            )
            .unwrap();
        host.start(&[]).await;
        host.create_volume(MIB);
        let backup = |number, base| TransferRequest {
            to_pool: "backup".into(),
            ..transfer_request(number, base)
        };
        for number in 1..=2 {
            host.snapshot(number);
        }
        streams::copy(&host.client, &backup(1, None), |_| {})
            .await
            .unwrap();
        sh(&format!(
            "cd {}/pools/backup/palisade/points/*; rm -r files",
            host.client.directory().display()
        ));
        let full = streams::copy(&host.client, &backup(2, Some(1)), |_| {})
            .await
            .unwrap();
        assert!(
            full.base.is_none()
                && full
                    .fallback
                    .unwrap()
                    .contains("the incremental copy failed")
        );
    });
}
