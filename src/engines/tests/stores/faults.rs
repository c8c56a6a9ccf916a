//! Transfers through a proxy that cuts, changes and stalls them, and whose services are killed.

use std::future::pending;
use std::time::Duration;

use engine_protocol::{EngineRequest, EpochToken, TransferRequest};
use engines::stores::CallContext;
use log_format::event::{Problem, ProblemCode, StoreKind, Transfer};
use log_format::ids::Epoch;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::host::{Host, MIB, SERVER, connection, point, ship, transfer_request};
use crate::machine::{isolated, noise, sh};

/// The environment variable that sets how often each fault is injected for each store.
const ROUNDS: &str = "PALISADE_TRANSFER_ROUNDS";
/// What changes between two snapshots; no stream is shorter.
const CHANGE_BYTES: usize = 3 * MIB / 2;

for_every_store_and_ceph!(
    no_fault_corrupts_or_loses_a_snapshot,
    a_cut_transfer_resumes_or_starts_again_if_a_snapshot_is_gone,
    snapshots_are_dropped_while_they_travel
);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Cut,
    Flip,
    Stall,
    KillSource,
    KillTarget,
    /// Cuts the connection after the whole stream has passed.
    CutAtEnd,
    KillTargetAtEnd,
}

/// Passes bytes on both ways. After `fault_offset` bytes of the source, or else after its last
/// message, it calls `inject_fault` with the bytes that follow. It goes on if that returns true.
async fn proxy(
    mut source: TcpStream,
    mut target: TcpStream,
    fault_offset: Option<usize>,
    inject_fault: impl AsyncFnOnce(&mut [u8]) -> bool,
) {
    let (mut from_source, mut to_source) = source.split();
    let (mut from_target, mut to_target) = target.split();
    let forth = async {
        let mut buffer = vec![0; 64 << 10];
        let mut passed = Vec::<u8>::new();
        while fault_offset.map_or(
            !passed[passed.len().saturating_sub(200)..]
                .windows(7)
                .any(|bytes| bytes == b"{\"End\":"),
            |fault_offset| passed.len() < fault_offset,
        ) {
            let max_bytes = fault_offset
                .map_or(usize::MAX, |fault_offset| fault_offset - passed.len())
                .min(buffer.len());
            let count @ 1.. = from_source.read(&mut buffer[..max_bytes]).await? else {
                return Ok(0);
            };
            to_target.write_all(&buffer[..count]).await?;
            passed.extend(&buffer[..count]);
        }
        let count = if fault_offset.is_some() {
            from_source.read(&mut buffer).await?
        } else {
            0
        };
        if !inject_fault(&mut buffer[..count]).await {
            return Ok(0);
        }
        to_target.write_all(&buffer[..count]).await?;
        tokio::io::copy(&mut from_source, &mut to_target).await
    };
    tokio::select! {
        _ = forth => {}
        _ = tokio::io::copy(&mut from_target, &mut to_source) => {}
    }
}

async fn through_proxy(
    clients: [engines::Client; 2],
    shipment: &TransferRequest,
    fault_offset: Option<usize>,
    inject_fault: impl AsyncFnOnce(&mut [u8]) -> bool,
) -> Result<Transfer, Problem> {
    let (near, from_source) = connection().await;
    let (to_target, far) = connection().await;
    tokio::join!(
        ship(&clients[0], &clients[1], (near, far), shipment),
        proxy(from_source, to_target, fault_offset, inject_fault)
    )
    .0
}

/// One attempt with a fault. Both services run afterwards.
async fn transfer_with_fault(
    a: &mut Host,
    b: &mut Host,
    shipment: &TransferRequest,
    fault: Fault,
    fault_offset: usize,
) {
    let timeout = Duration::from_secs(if fault == Fault::Stall { 1 } else { 120 });
    let clients = [&a, &b].map(|host| host.client.clone().with_copy_timeout(timeout));
    let is_at_end = matches!(fault, Fault::CutAtEnd | Fault::KillTargetAtEnd);
    let inject_fault = async |bytes: &mut [u8]| {
        match fault {
            Fault::Cut | Fault::CutAtEnd => return false,
            Fault::Flip => bytes[0] ^= 1 << (fault_offset % 8),
            Fault::Stall => pending().await,
            Fault::KillSource => a.kill(),
            Fault::KillTarget | Fault::KillTargetAtEnd => b.kill(),
        }
        true
    };
    let offset = if is_at_end { None } else { Some(fault_offset) };
    let result = through_proxy(clients, shipment, offset, inject_fault).await;
    let (expected, killed): (&[_], _) = match fault {
        Fault::Cut | Fault::CutAtEnd => (&[Some(ProblemCode::TargetUnreachable)], None),
        Fault::Flip => (&[Some(ProblemCode::CorruptStream)], None),
        Fault::Stall => (&[Some(ProblemCode::CopyTimeout)], None),
        // The service may have written the whole stream before it was killed.
        Fault::KillSource => (&[Some(ProblemCode::EnginesUnreachable), None], Some(a)),
        Fault::KillTarget => (&[Some(ProblemCode::EnginesUnreachable)], Some(b)),
        Fault::KillTargetAtEnd => (&[Some(ProblemCode::EnginesUnreachable), None], Some(b)),
    };
    assert!(
        expected.contains(&result.as_ref().err().map(|problem| problem.code)),
        "{fault:?} at {fault_offset}: {result:?}"
    );
    if let Some(host) = killed {
        host.start(&[]).await;
        // The daemon of zfs-fuse may still be busy with what the service had begun.
        assert!(
            host.store.kind() == StoreKind::Zfs || !host.contents().contains("incoming"),
            "{}",
            host.contents()
        );
    }
}

async fn no_fault_corrupts_or_loses_a_snapshot(kind: StoreKind) {
    use Fault::{Cut, CutAtEnd, Flip, KillSource, KillTarget, KillTargetAtEnd, Stall};
    let rounds: u64 = std::env::var(ROUNDS).map_or(1, |text| text.parse().unwrap());
    let mut attempts = 0;
    let mut resumed = 0;
    let mut committed = 0;
    let mut a = Host::serving("a", kind).await;
    let mut b = Host::serving("b", kind).await;
    a.create_volume(2 * MIB);
    let mut earlier: Option<(u16, Vec<u8>)> = None;
    for round in 0..rounds {
        for fault in [
            Cut,
            Flip,
            Stall,
            KillSource,
            KillTarget,
            CutAtEnd,
            KillTargetAtEnd,
        ] {
            attempts += 1;
            let prng = noise(round << 8 | fault as u64, 5);
            // A quarter of the faults hit the first messages.
            let range = if prng[4] < 64 { 1_000 } else { CHANGE_BYTES };
            let fault_offset = u32::from_le_bytes(*prng.first_chunk().unwrap()) as usize % range;
            let data = a.write_and_snapshot(0, &noise(attempts, CHANGE_BYTES), attempts as u16);
            let shipment =
                transfer_request(attempts as u16, earlier.as_ref().map(|(number, _)| *number));
            transfer_with_fault(&mut a, &mut b, &shipment, fault, fault_offset).await;
            let transfer = a
                .ship(&b, &shipment)
                .await
                .unwrap_or_else(|problem| panic!("{fault:?} at {fault_offset}: {problem}"));
            resumed += u32::from(transfer.resumed_from > 0);
            committed += u32::from(transfer.base == Some(shipment.point));
            b.assert_holds(attempts as u16, &data);
            if let Some((number, data)) = earlier.replace((attempts as u16, data)) {
                b.assert_holds(number, &data);
                tokio::join!(a.drop_point(number), b.drop_point(number));
            }
            // Every third copy is full.
            if attempts % 3 == 0
                && let Some((number, _)) = earlier.take()
            {
                tokio::join!(a.drop_point(number), b.drop_point(number));
            }
        }
    }
    b.drop_point(attempts as u16).await;
    assert_eq!(b.contents(), "");
    println!(
        "figures: {attempts} faults, {resumed} resumed, {committed} committed before the answer was lost"
    );
}

/// Cuts a transfer once the target has kept a part of it.
async fn cut_transfer(a: &Host, b: &Host, shipment: &TransferRequest) -> std::path::PathBuf {
    let folder = b.folder().join("mount");
    let home = if b.store.kind() == StoreKind::Zfs {
        folder
    } else {
        folder.join("palisade")
    };
    let spool = home.join(format!("spools/{SERVER}-{}", shipment.point));
    let inject_fault = async |_: &mut [u8]| {
        let mut polls = tokio::time::interval(Duration::from_millis(10));
        while spool.metadata().map_or(0, |metadata| metadata.len()) < MIB as u64 {
            polls.tick().await;
        }
        false
    };
    through_proxy(
        [a.client.clone(), b.client.clone()],
        shipment,
        Some(3 * MIB / 2),
        inject_fault,
    )
    .await
    .unwrap_err();
    spool
}

async fn a_cut_transfer_resumes_or_starts_again_if_a_snapshot_is_gone(kind: StoreKind) {
    let mut a = Host::serving("a", kind).await;
    let mut b = Host::serving("b", kind).await;
    a.create_volume(3 * MIB);
    let data = a.write_and_snapshot(0, &noise(1, 2 * MIB), 1);
    cut_transfer(&a, &b, &transfer_request(1, None)).await;
    for host in [&mut a, &mut b] {
        host.kill();
        host.start(&[]).await;
    }
    let resumed = a.ship(&b, &transfer_request(1, None)).await.unwrap();
    assert!(
        resumed.resumed_from >= MIB as u64 && resumed.rate.bytes < 5 * MIB as u64 / 2,
        "{resumed:?}"
    );
    b.assert_holds(1, &data);

    // Smaller changes to a machine's disk get no spool.
    let size = if kind == StoreKind::Qcow2 {
        17 * MIB
    } else {
        2 * MIB
    };
    // The base of a cut transfer is dropped. Its spooled bytes are useless, but must not block the
    // next transfer.
    let data = a.write_and_snapshot(MIB, &noise(2, size), 2);
    cut_transfer(&a, &b, &transfer_request(2, Some(1))).await;
    a.drop_point(1).await;
    let restarted = a.ship(&b, &transfer_request(2, Some(1))).await.unwrap();
    assert!(
        restarted.resumed_from == 0 && restarted.fallback.unwrap().contains("no longer common")
    );
    b.assert_holds(2, &data);

    // The snapshot of a cut transfer is dropped, and the next one is transferred.
    a.write_and_snapshot(0, &noise(3, size), 3);
    let spool = cut_transfer(&a, &b, &transfer_request(3, Some(2))).await;
    a.drop_point(3).await;
    let data = a.write_and_snapshot(0, &noise(4, 2 * MIB), 4);
    assert_eq!(
        a.ship(&b, &transfer_request(4, Some(2)))
            .await
            .unwrap()
            .base,
        Some(point(2))
    );
    b.assert_holds(4, &data);
    b.drop_point(3).await;
    assert!(!spool.exists());

    // A late request does not bring it back.
    let late = a
        .store
        .snapshot(SERVER, point(3), None, &CallContext::default())
        .unwrap_err();
    assert!(
        late.detail.contains("is not taken again") && a.points() == [2, 4],
        "{late}"
    );
}

async fn snapshots_are_dropped_while_they_travel(kind: StoreKind) {
    let a = Host::serving("a", kind).await;
    let b = Host::serving("b", kind).await;
    a.create_volume(MIB);
    a.snapshot(1);
    a.ship(&b, &transfer_request(1, None)).await.unwrap();
    // Write more than all buffers on the way can hold, so that the source is still reading.
    let data = a.write_and_snapshot(0, &noise(2, 16 * MIB), 2);
    a.snapshot(3);
    let clients = || [a.client.clone(), b.client.clone()];
    let dropping = async |_: &mut [u8]| {
        tokio::join!(a.drop_point(3), b.drop_point(3));
        true
    };
    through_proxy(
        clients(),
        &transfer_request(3, Some(1)),
        Some(MIB),
        dropping,
    )
    .await
    .unwrap_err();
    let dropping = async |_: &mut [u8]| {
        tokio::join!(a.drop_point(1), b.drop_point(1));
        // The service wipes only a volume that it has noted as its own.
        let fence = a.client.directory().join(format!("fences/{SERVER}.json"));
        sh(&format!(
            r#"sed -i 's/null/["{}",1]/' {}"#,
            a.pool,
            fence.display()
        ));
        a.client
            .execute(EngineRequest::Wipe(transfer_request(2, None).epoch_token))
            .await
            .unwrap();
        true
    };
    through_proxy(
        clients(),
        &transfer_request(2, Some(1)),
        Some(MIB),
        dropping,
    )
    .await
    .unwrap();
    assert_eq!((a.points(), b.points()), (vec![2], vec![2]));
    b.assert_holds(2, &data);
    tokio::join!(a.drop_point(2), b.drop_point(2));
    assert_eq!(a.contents() + &b.contents(), "");
}

#[test]
fn a_later_epoch_ends_a_running_transfer() {
    isolated(async {
        let a = Host::serving("a", StoreKind::Btrfs).await;
        let b = Host::serving("b", StoreKind::Btrfs).await;
        a.create_volume(2 * MIB);
        a.snapshot(1);
        let taking_over = async |_: &mut [u8]| {
            b.client
                .execute(EngineRequest::Stop(
                    EpochToken {
                        server: SERVER,
                        epoch: Epoch::new(2),
                    },
                    0,
                ))
                .await
                .is_ok()
        };
        let clients = [a.client.clone(), b.client.clone()];
        let problem = through_proxy(clients, &transfer_request(1, None), Some(MIB), taking_over)
            .await
            .unwrap_err();
        assert_eq!(
            (problem.code, b.contents().as_str()),
            (ProblemCode::Fenced, "")
        );
    });
}
