//! What the QEMU of one machine can reach of its host and of its neighbours.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use engine_protocol::{EngineRequest, RunConfig};
use log_format::event::{CpuModel, ServerOption, StoreKind};

use crate::host::{Host, epoch_token, image, make, output_of, point, require_root, running};
use crate::machines::{disk_of, empty_disk};
use crate::small_machine::monitor;

/// The user of all machines in version 0.2.0.
const SHARED_USER: &str = "1879113728";
/// Starts QEMU as that version did: with this user, and with the host's root folder.
const AS_IN_0_2_0: &str = r#"#!/bin/bash
words=()
while [ $# -gt 0 ]; do
    case $1 in
    -chroot) shift ;;
    -runas) words+=("$1" USER:USER); shift ;;
    -run-with) words+=("$1" user=USER:USER); shift ;;
    *) words+=("$1") ;;
    esac
    shift
done
PATH=${PATH#*:} exec qemu-system-x86_64 "${words[@]}"
"#;

#[test]
fn a_machine_can_neither_open_its_neighbour_s_disk_nor_signal_its_process() {
    require_root!();
    let host = with_machines([1, 2]);
    assert_eq!([1, 2].map(|number| host.start(number)), [1, 2].map(running));
    let [qemu_pid, neighbour_pid] = [1, 2].map(|number| host.process(number, "qemu.pid"));
    assert_ne!(user_of(&qemu_pid), user_of(&neighbour_pid));
    assert!(may_signal(&qemu_pid, &qemu_pid) && !may_signal(&qemu_pid, &neighbour_pid));

    // Everybody may read this disk, so only the root folder keeps QEMU from it.
    let open_disk = empty_disk(&host.scratch.0, "open.qcow2", &[]);
    let through_proc = format!("/proc/{neighbour_pid}/root{}", open_disk.display());
    for disk in [&disk_of(&host, 2), &open_disk, Path::new(&through_proc)] {
        let answer = try_to_open_disk(&host, 1, disk);
        assert!(answer.contains("No such file"), "{answer}");
    }
    assert_eq!(
        fs::read_dir(format!("/proc/{qemu_pid}/root/"))
            .unwrap()
            .count(),
        0
    );
    let descriptors = fs::read_dir(format!("/proc/{qemu_pid}/fd"))
        .unwrap()
        .flatten();
    assert_eq!(
        descriptors.filter(|entry| entry.path().is_dir()).count(),
        0,
        "a folder leads out of a root"
    );

    let cgroups = fs::read_to_string(format!("/proc/{qemu_pid}/cgroup")).unwrap();
    let name = cgroups
        .lines()
        .find_map(|line| Some(line.split_once("/qemu.")?.1))
        .expect(&cgroups);
    let in_cgroups = |script: &str| {
        host.beside_service(&format!("find /sys/fs/cgroup -name qemu.{name} | {script}"))
    };
    assert_eq!(
        in_cgroups("while read own; do cat $own/cgroup.procs; done | sort -u").trim(),
        qemu_pid
    );
    assert_eq!(
        in_cgroups("while read own; do cat $own/pids.max 2>/dev/null || true; done"),
        "2048\n"
    );
    host.stop(1, 0);
    assert_eq!(in_cgroups("cat"), "");
}

#[test]
fn a_machine_of_version_0_2_0_goes_on_and_is_confined_at_its_next_start() {
    require_root!();
    let mut host = with_machines([1]);
    let wrapper_script = host.scratch.0.join("bin/qemu-system-x86_64");
    fs::write(&wrapper_script, AS_IN_0_2_0.replace("USER", SHARED_USER)).unwrap();
    fs::set_permissions(&wrapper_script, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(
        host.volume(1).join("identity.json"),
        r#"{"cpu_model": "host"}"#,
    )
    .unwrap();
    host.start(1);
    fs::remove_file(wrapper_script)
        .and_then(|()| fs::remove_file(host.folder(1).join("user.json")))
        .unwrap();
    let qemu = host.process(1, "qemu.pid");
    let open_disk = empty_disk(&host.scratch.0, "open.qcow2", &[]);
    assert_eq!(
        (
            user_of(&qemu).as_str(),
            try_to_open_disk(&host, 1, &open_disk).as_str()
        ),
        (SHARED_USER, "OK")
    );

    host.start_engine_service(&[]);
    assert_eq!(host.running(), [running(1)]);
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    host.start(1);
    assert_eq!(host.process(1, "qemu.pid"), qemu);

    host.stop(1, 0);
    host.start(1);
    assert_ne!(user_of(&host.process(1, "qemu.pid")), SHARED_USER);
    assert!(try_to_open_disk(&host, 1, &open_disk).contains("No such file"));
    assert!(!hides_nesting(&host, 1), "its guest may use that");
}

#[test]
fn a_new_machine_gets_no_nested_virtualization() {
    require_root!();
    let host = with_machines([1]);
    let options = vec![ServerOption::CpuModel(CpuModel::Host)];
    host.ok(EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            options,
            ..host.definition(1)
        },
    ));
    assert!(hides_nesting(&host, 1));
}

fn with_machines<const N: usize>(numbers: [u8; N]) -> Host {
    let host = Host::new(StoreKind::Qcow2);
    let disk = empty_disk(&host.scratch.0, "disk.qcow2", &[]);
    for number in numbers {
        host.ok(make(epoch_token(number), image(&disk), None));
    }
    host
}

/// The one id that a process has as its users and groups.
fn user_of(process: &str) -> String {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let lines = status.lines().filter(|line| {
        ["Uid:", "Gid:", "Groups:"]
            .iter()
            .any(|key| line.starts_with(key))
    });
    let mut ids = Vec::from_iter(lines.flat_map(|line| line.split_whitespace().skip(1)));
    ids.dedup();
    assert!(
        ids.len() == 1 && status.contains("CapEff:\t0000000000000000"),
        "{status}"
    );
    ids[0].to_owned()
}

/// Whether the user of one process may signal another.
fn may_signal(from: &str, to: &str) -> bool {
    let mut command = Command::new("setpriv");
    command.args([
        "--reuid",
        &user_of(from),
        "--regid",
        &user_of(from),
        "--clear-groups",
    ]);
    output_of(command.args(["sh", "-c", "! kill -0 $0 2>/dev/null || echo yes", to])) == "yes\n"
}

/// What a machine's own QEMU says when it is told to open a disk.
fn try_to_open_disk(host: &Host, number: u8, disk: &Path) -> String {
    monitor(
        &host.folder(number),
        &format!("drive_add 0 if=none,readonly=on,file={}", disk.display()),
    )
    .unwrap()
}

fn hides_nesting(host: &Host, number: u8) -> bool {
    let line = fs::read_to_string(format!(
        "/proc/{}/cmdline",
        host.process(number, "qemu.pid")
    ))
    .unwrap();
    line.contains(",svm=off,vmx=off")
}
