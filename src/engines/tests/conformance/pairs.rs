//! The same life cycle of a server with every pair of engine and store.

use std::fs;
use std::process::Command;

use engine_protocol::{Contents, EngineRequest, EngineResponse};
use log_format::event::{ProblemCode, StoreKind};

use crate::host::{
    Host, POOL, epoch_token, epoch_token_in, image, make, output_of, point, require_root, running,
    server, wait_until,
};
use crate::machines;

/// What differs between the engines: how a volume is filled, and how a test sees into it.
struct Pair {
    host: Host,
    contents: Contents,
    mark: fn(&Host, u8, &str),
    read_mark: fn(&Host, u8) -> String,
}

#[test]
fn lxc_on_btrfs() {
    require_root!();
    run_life_cycle(containers(StoreKind::Btrfs));
}

#[test]
fn lxc_on_zfs() {
    require_root!();
    run_life_cycle(containers(StoreKind::Zfs));
}

/// No guest boots here: `machines` has the test with a kernel.
#[test]
fn qemu_on_qcow2() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let disk = machines::empty_disk(&host.scratch.0, "disk.qcow2", &[]);
    let mark = |host: &Host, number, text: &str| {
        host.stop(number, 0);
        let write = format!("write -P {} 0 1", text.as_bytes()[0]);
        output_of(
            Command::new("qemu-io")
                .args(["-c", &write])
                .arg(machines::disk_of(host, number)),
        );
        host.start(number);
    };
    run_life_cycle(Pair {
        host,
        contents: image(&disk),
        mark,
        read_mark: machines::start_of_disk,
    });
}

fn containers(kind: StoreKind) -> Pair {
    Pair {
        host: Host::new(kind),
        contents: Contents::Template("busybox".to_owned()),
        mark: |host, number, text| drop(host.shell(number, &format!("echo -n {text} >/root/mark"))),
        read_mark: |host, number| fs::read_to_string(host.inside(number, "root/mark")).unwrap(),
    }
}

fn run_life_cycle(
    Pair {
        mut host,
        contents,
        mark,
        read_mark,
    }: Pair,
) {
    host.refuses(
        EngineRequest::Start(epoch_token(1), host.definition(1)),
        ProblemCode::Missing,
        "has no volume",
    );
    // Every request can be repeated.
    for _ in 0..2 {
        host.ok(make(epoch_token(1), contents.clone(), None));
        assert_eq!(host.start(1), running(1));
    }
    mark(&host, 1, "a");
    for _ in 0..2 {
        host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
        mark(&host, 1, "b");
    }
    wait_until("the volume is counted", || {
        host.usage(1)
            .referenced_bytes
            .is_some_and(|bytes| bytes > 0)
    });
    wait_until("the memory is counted", || {
        host.usage(1).memory_bytes.is_some_and(|bytes| bytes > 0)
    });
    assert!(
        matches!(host.ok(EngineRequest::Space), EngineResponse::Space(pools) if pools[0].free_bytes > 0)
    );

    // The server outlives the service, and the next one goes on with it.
    host.kill_service();
    host.start_engine_service(&[]);
    assert_eq!(host.running(), [running(1)]);
    let first_snapshot = Contents::Point {
        of: server(1),
        point: point(1),
    };
    host.ok(make(epoch_token(2), first_snapshot.clone(), None));
    host.start(2);
    assert_eq!(host.running(), [running(1), running(2)]);
    assert_eq!(
        (read_mark(&host, 1), read_mark(&host, 2)),
        ("b".into(), "a".into())
    );
    assert!(host.stop(2, 0).is_some_and(|stop| !stop.is_graceful));
    assert_eq!(host.stop(2, 60), None);
    host.ok(EngineRequest::Snapshot(epoch_token(2), point(2)));

    // A takeover: the old volume must go first, and the snapshot outlives it.
    host.refuses(
        make(epoch_token_in(1, 2), first_snapshot.clone(), None),
        ProblemCode::Invalid,
        "earlier epoch",
    );
    for _ in 0..2 {
        host.ok(EngineRequest::Wipe(epoch_token_in(1, 2)));
    }
    assert_eq!(host.running(), []);
    // A slow pool first gets an answer without fresh metrics.
    wait_until("the volume is missed", || {
        host.execute(EngineRequest::Inspect(server(1)))
            .is_err_and(|problem| {
                problem.code == ProblemCode::Missing && problem.detail.contains("has no volume")
            })
    });
    host.ok(make(epoch_token_in(1, 3), first_snapshot.clone(), None));
    host.ok(EngineRequest::DropSnapshot {
        server: server(1),
        pool: POOL.to_owned(),
        point: point(1),
    });
    host.refuses(
        make(epoch_token(3), first_snapshot, None),
        ProblemCode::Missing,
        "",
    );
    host.ok(EngineRequest::Start(
        epoch_token_in(1, 3),
        host.definition(1),
    ));
    assert_eq!(read_mark(&host, 1), "a");
    host.ok(EngineRequest::Wipe(epoch_token_in(1, 3)));
    wait_until("no card is left", || {
        host.run("ip -oneline link show master br9").is_empty()
    });
}
