//! The cost of a VM's snapshots, and of their copies, depends only on what has changed.

use std::process::Command;

use engine_protocol::session::SessionRequest;
use engine_protocol::{
    ArchiveSession, Contents, EngineRequest, Manifest, RunConfig, TransferRequest,
};
use engines::streams;
use log_format::event::{ServerOption, StoreKind, Transfer};
use log_format::ids::{HostId, TaskId};
use tokio::net::{TcpListener, TcpStream};

use crate::cloud_images::shell;
use crate::host::{
    Host, POOL, block_on, epoch_token, epoch_token_in, image, make, output_of, point, require_root,
    server,
};
use crate::machines::disk_of;
use crate::small_machine::monitor;

const MIB: u64 = 1 << 20;

/// A machine whose disk is full of noise, a second host, and a raw file that gets the same writes.
struct Pair {
    source: Host,
    target: Host,
}

impl Pair {
    fn new(mib: u64) -> Self {
        let [source, target] = [(); 2].map(|()| Host::new(StoreKind::Qcow2));
        // The boot sector halts.
        let script = format!(
            r"{{ printf '\364\353\375'; head -c 507 /dev/zero; printf '\125\252'; head -c {} /dev/urandom; }} >model",
            mib * MIB - 512
        );
        shell(&source.scratch.0, &script);
        source.ok(make(
            epoch_token(1),
            image(&source.scratch.0.join("model")),
            None,
        ));
        Self { source, target }
    }

    /// Runs a command of `qemu-io` on the machine's disk, whether it runs or not.
    fn write(&self, command: &str) {
        shell(
            &self.source.scratch.0,
            &format!("qemu-io -f raw -c '{command}' model"),
        );
        if !self.run_in_qemu(command) {
            output_of(
                Command::new("qemu-io")
                    .args(["-c", command])
                    .arg(disk_of(&self.source, 1)),
            );
        }
    }

    /// Runs a command of `qemu-io` through the guest's drive; false if the machine does not run.
    fn run_in_qemu(&self, command: &str) -> bool {
        let line =
            format!("qemu-io -d /machine/peripheral-anon/device[0]/virtio-backend \"{command}\"");
        monitor(&self.source.folder(1), &line)
            .inspect(|error| assert_eq!(error, ""))
            .is_some()
    }

    fn copy(&self, number: u8) -> Transfer {
        self.source
            .ok(EngineRequest::Snapshot(epoch_token(1), point(number)));
        let request = TransferRequest {
            task: TaskId::new([number; 16]),
            epoch_token: epoch_token(1),
            point: point(number),
            from_pool: POOL.to_owned(),
            to_host: HostId::new(2),
            to_pool: POOL.to_owned(),
            expected_base: (number > 1).then(|| point(number - 1)),
            limit_mbps: None,
            is_return: false,
        };
        block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let connect = || async {
                Ok(TcpStream::connect(listener.local_addr().unwrap())
                    .await
                    .unwrap())
            };
            let receiving = async {
                streams::receive(
                    &self.target.client,
                    listener.accept().await.unwrap().0,
                    |_| async { Ok(Default::default()) },
                )
                .await
            };
            tokio::join!(
                streams::ship(&self.source.client, connect, &request, |_| {}),
                receiving
            )
            .0
            .unwrap()
        })
    }

    /// Copies the machine, removes the snapshot before, and compares the new one with the model.
    fn copy_and_compare(&self, number: u8) -> Transfer {
        let sent = self.copy(number);
        for host in [&self.source, &self.target] {
            host.ok(EngineRequest::DropSnapshot {
                server: server(1),
                pool: POOL.to_owned(),
                point: point(number - 1),
            });
            let clone = epoch_token_in(2, number.into());
            host.ok(make(
                clone,
                Contents::Point {
                    of: server(1),
                    point: point(number),
                },
                None,
            ));
            let disk = disk_of(host, 2);
            shell(
                &self.source.scratch.0,
                &format!(
                    "qemu-img check {0}; qemu-img compare model {0} >&2",
                    disk.display()
                ),
            );
            host.ok(EngineRequest::Wipe(clone));
        }
        sent
    }
}

fn bytes_of_snapshots(host: &Host) -> u64 {
    host.beside_service("du -sB1 pools/main/palisade/points | cut -f1")
        .trim()
        .parse()
        .unwrap()
}

#[test]
fn a_snapshot_holds_what_has_changed_also_after_a_restart_and_says_why_not() {
    require_root!();
    let pair = Pair::new(16);
    let source = &pair.source;
    let numbers = std::cell::Cell::new(1);
    let changes = |commands: &[&str], max_bytes: u64| {
        for command in commands.iter() {
            pair.write(command);
        }
        let sent = pair.copy_and_compare(numbers.replace(numbers.get() + 1) + 1);
        assert!(
            sent.base.is_some() && sent.rate.bytes < max_bytes + 4_096,
            "{commands:?}: {sent:?}"
        );
        sent.fallback
    };
    assert_eq!(pair.copy(1).fallback, None);
    assert_eq!(
        changes(&["write -P 1 1M 64k", "write -z 3M 1M"], 64 << 10),
        None,
        "while it is stopped"
    );
    source.start(1);
    assert_eq!(
        changes(&["write -P 2 3M 512", "write -P 0 5M 128k"], 64 << 10),
        None,
        "while it runs"
    );
    pair.write("write -P 3 7M 1M");
    source.stop(1, 0);
    source.start(1);
    assert_eq!(changes(&[], MIB), None, "after a restart");
    assert_eq!(changes(&["write -P 4 2M 12M"], 17 * MIB), None);
    for host in [source, &pair.target] {
        assert!(
            bytes_of_snapshots(host) < 17 * MIB,
            "the outdated layers are given up"
        );
    }

    pair.write("write -P 5 9M 64k");
    assert!(pair.run_in_qemu("flush"));
    shell(
        &source.scratch.0,
        &format!(
            "kill -9 {}; truncate -s 32M model",
            source.process(1, "qemu.pid")
        ),
    );
    source.stop(1, 0);
    source.ok(EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            options: vec![ServerOption::Disk(32 * MIB)],
            ..source.definition(1)
        },
    ));
    assert!(changes(&[], 64 << 10).unwrap().contains("QEMU was killed"));
    assert_eq!(changes(&["write -P 6 30M 64k"], 64 << 10), None);
    its_export_has_one_raw_disk(source, numbers.get());
    a_rollback_needs_no_full_snapshot(source, numbers.get());
}

fn its_export_has_one_raw_disk(host: &Host, number: u8) {
    let manifest = serde_json::json!({
        "format": 1, "name": "pbx1", "id": server(1).to_string(), "point": point(number).to_string(),
        "taken_at": "2027-01-31T02:30:00Z", "cluster": server(1).to_string(), "label": null, "answers_sip": false,
        "partition": "system", "engine": "qemu", "origin": "", "memory_bytes": 0, "may_emulate": true,
        "grace_seconds": 0, "cards": [], "exclusion": "never", "options": [],
        "rules": log_format::event::OwnRules::default(),
    });
    let manifest: Manifest = serde_json::from_value(manifest).unwrap();
    let export = SessionRequest::Archive(ArchiveSession::Export(POOL.to_owned(), manifest.into()));
    std::fs::write(
        host.scratch.0.join("export.tar.zst"),
        host.run_session(export, b"").bytes(),
    )
    .unwrap();
    shell(
        &host.scratch.0,
        "tar -xf export.tar.zst; cmp model disk.raw",
    );
}

fn a_rollback_needs_no_full_snapshot(host: &Host, number: u8) {
    host.stop(1, 0);
    let epoch_token = epoch_token_in(1, 2);
    let before = bytes_of_snapshots(host);
    host.ok(EngineRequest::ReplaceVolume {
        epoch_token,
        pool: POOL.to_owned(),
        point: point(number),
    });
    host.ok(EngineRequest::Snapshot(epoch_token, point(99)));
    assert!(bytes_of_snapshots(host) < before + MIB);
}

#[test]
#[ignore = "takes forty snapshots"]
fn the_layers_of_a_disk_are_bounded() {
    require_root!();
    let pair = Pair::new(16);
    pair.source.start(1);
    pair.copy(1);
    for number in 2..40 {
        pair.write(&format!(
            "write -P {number} {} 64k",
            u32::from(number) << 17
        ));
        assert_eq!(pair.copy_and_compare(number).fallback, None);
    }
    assert_eq!(
        pair.target
            .beside_service("ls pools/main/palisade/points/*/files/disk.layers | wc -l")
            .trim(),
        "33"
    );
}

/// The bytes that these processes, and the children that they have awaited, have read from disks
/// and written to disks.
fn io_of(processes: &[String]) -> [u64; 2] {
    let number_of = |name: &str| -> u64 {
        let all = processes
            .iter()
            .map(|id| std::fs::read_to_string(format!("/proc/{id}/io")).unwrap());
        all.map(|text| {
            text.lines()
                .find_map(|line| line.strip_prefix(name))
                .unwrap()
                .parse::<u64>()
                .unwrap()
        })
        .sum()
    };
    [
        number_of("read_bytes: "),
        number_of("write_bytes: ") - number_of("cancelled_write_bytes: "),
    ]
}

#[test]
#[ignore = "writes four gigabytes"]
fn ten_megabytes_of_writes_to_a_gigabyte_cost_less_than_twenty() {
    require_root!();
    let pair = Pair::new(1_024);
    pair.source.start(1);
    pair.copy(1);
    for chunk in 1..=10 {
        pair.write(&format!("write -P {chunk} {}M 1M", chunk * 100));
    }
    assert!(pair.run_in_qemu("flush"));
    let hosts = [
        vec![pair.source.service_id(), pair.source.process(1, "qemu.pid")],
        vec![pair.target.service_id()],
    ];
    for host in [&pair.source, &pair.target] {
        host.beside_service(
            "find pools -type f -exec dd if={} iflag=nocache count=0 status=none ';'",
        );
    }
    let before = hosts.each_ref().map(|processes| io_of(processes));
    let sent = pair.copy(2).rate.bytes;
    for ((name, processes), before) in ["source", "target"].into_iter().zip(&hosts).zip(before) {
        let [read, written] =
            [0, 1].map(|kind| (io_of(processes)[kind] - before[kind]) as f64 / MIB as f64);
        println!(
            "{name}: {read:.1} MiB read, {written:.1} MiB written, {:.1} MiB sent",
            sent as f64 / MIB as f64
        );
        assert!(read < 20.0 && written < 20.0 && sent < 20 * MIB);
    }
}
