//! The limits for processes, memory, swap and disk I/O, with whichever version of cgroups the
//! machine has.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;

use engine_protocol::{EngineRequest, RunConfig};
use log_format::event::{ServerOption, StoreKind, Swap};
use serde_json::Value;

use crate::host::{
    Host, epoch_token, image, make, make_template, point, require_root, running, server, wait_until,
};
use crate::machines::empty_disk;
use crate::session::script_request;

const MIB: u64 = 1 << 20;
/// Mounts the guest's own cgroups, prints the limit for processes, and tries to lift all limits.
const LIFT_LIMITS_SCRIPT: &str =
    "mkdir -p /tmp/own; cd /tmp/own; for kind in pids memory blkio cpu cpu,cpuacct; do
        mkdir $kind; mount -t cgroup -o $kind none $kind; done; mkdir v2; mount -t cgroup2 none v2
    for top in /tmp/own/* /sys/fs/cgroup; do
        [ -e $top/cgroup.procs ] && cd $top || continue
        cat pids.max; chmod 666 pids.max
        for file in pids.max memory.max memory.swap.max; do echo max >$file; done
        for file in memory.memsw.limit_in_bytes memory.limit_in_bytes; do echo -1 >$file; done
        for file in cpu.shares cpu.weight; do echo 9999 >$file; done
        for file in io.max blkio.throttle.*_bps_device; do
            device=$(cut -d ' ' -f 1 $file); echo $device 0 >$file; echo $device rbps=max >$file
        done
        [ -e blkio.throttle.read_bps_device ] && mkdir unthrottled && echo escaped
    done; true";

#[derive(Debug, PartialEq)]
struct ObservedLimits {
    processes: String,
    memory_mib: u64,
    /// The swap limit; `None` if the kernel does not count swap.
    swap_mib: Option<u64>,
    /// How many of the two directions, reading and writing, are limited to 5 MB a second.
    throttles: usize,
}

/// The contents of these files in the topmost cgroups of server 1.
fn cgroup_files(host: &Host, names: &str) -> String {
    let script =
        format!(r#"for top in $(find . -name "lxc.payload.$0"); do (cd $top; cat {names}); done"#);
    host.in_cgroups(1, &script).trim().to_owned()
}

fn observed_limits(host: &Host) -> ObservedLimits {
    let mib = |names| {
        cgroup_files(host, names)
            .parse::<u64>()
            .ok()
            .map(|bytes| bytes / MIB)
    };
    let memory_mib = mib("memory.max memory.limit_in_bytes").unwrap_or(0);
    let sum = || mib("memory.memsw.limit_in_bytes").map(|sum| sum.saturating_sub(memory_mib));
    ObservedLimits {
        processes: cgroup_files(host, "pids.max"),
        memory_mib,
        swap_mib: mib("memory.swap.max").or_else(sum),
        throttles: cgroup_files(host, "io.max blkio.throttle.*_bps_device")
            .matches("5000000")
            .count(),
    }
}

fn limited_definition(host: &Host, memory_mib: u64) -> RunConfig {
    let options = vec![
        ServerOption::Processes(40),
        ServerOption::Swap(Swap(Some(8 * MIB))),
        ServerOption::Io(5),
    ];
    RunConfig {
        memory_bytes: memory_mib * MIB,
        options,
        ..host.definition(1)
    }
}

fn reboot_from_inside(host: &Host) {
    let before = host.init(1);
    host.shell(
        1,
        "(while [ -e /proc/$$ ]; do :; done; reboot -f -n) <&- >&- 2>&- &",
    );
    wait_until("it has rebooted", || {
        host.init(1) != before && host.reaches("10.9.0.1")
    });
}

#[test]
fn limits_have_defaults_change_live_and_outlast_a_reboot_and_the_guest_cannot_lift_them() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    let counts_swap =
        !cgroup_files(&host, "memory.swap.max memory.memsw.limit_in_bytes").is_empty();
    let defaults = ObservedLimits {
        processes: "4096".into(),
        memory_mib: 64,
        swap_mib: counts_swap.then_some(32),
        throttles: 0,
    };
    let changed = ObservedLimits {
        processes: "40".into(),
        memory_mib: 128,
        swap_mib: counts_swap.then_some(8),
        throttles: 2,
    };
    assert_eq!(observed_limits(&host), defaults);
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        limited_definition(&host, 128),
    ));
    assert_eq!(observed_limits(&host), changed);

    let output = String::from_utf8(
        host.run_session(script_request(1, LIFT_LIMITS_SCRIPT), b"")
            .data,
    )
    .unwrap();
    assert!(
        output.starts_with("40\n") && !output.contains("escaped"),
        "{output}"
    );
    assert_eq!(observed_limits(&host), changed);
    let weight = cgroup_files(&host, "cpu.shares cpu.weight");
    assert!(
        ["1024", "100"].contains(&weight.as_str()),
        "all its processes have one equal share: {weight}"
    );

    host.run_session(
        script_request(
            1,
            "exec <&- >&- 2>&-; for n in $(seq 100); do sleep 1000 & done",
        ),
        b"",
    );
    assert!(cgroup_files(&host, "pids.current").parse::<u32>().unwrap() <= 40);
    assert!(
        !cgroup_files(&host, "pids.events").starts_with("max 0"),
        "a fork was refused"
    );

    reboot_from_inside(&host);
    wait_until("the changed limits are back", || {
        observed_limits(&host) == changed
    });
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        host.definition(1),
    ));
    assert_eq!(observed_limits(&host), defaults);

    host.stop(1, 0);
    host.ok(EngineRequest::Start(
        epoch_token(1),
        limited_definition(&host, 128),
    ));
    host.kill_service();
    reboot_from_inside(&host);
    assert_eq!(
        observed_limits(&host),
        changed,
        "the limits of the start need no service"
    );
}

#[test]
fn a_container_uses_up_neither_the_keys_nor_the_inotify_instances_of_another() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let perl = "cp /usr/bin/perl bin/perl; umask 022; chmod a+rx bin/perl
        cp --parents --dereference $(ldd /usr/bin/perl | grep -o '/[^ ]*') .";
    for number in [1, 2] {
        host.ok(make_template(epoch_token(number), "busybox"));
        host.run_in_volume(number, perl);
        host.start(number);
    }

    // Linux allows a user 128 instances. A child keeps them open.
    let inotify_init = if cfg!(target_arch = "x86_64") {
        294
    } else {
        26
    };
    let hold_instances = format!(
        "perl -e 'print scalar grep {{ syscall({inotify_init}, 0) >= 0 }} 1..900;
            close STDOUT; close STDERR; sleep 999 unless fork' </dev/null"
    );
    for number in [1, 2] {
        assert_eq!(
            host.shell(number, &hold_instances),
            "900",
            "server {number}"
        );
    }

    let keyctl = if cfg!(target_arch = "x86_64") {
        250
    } else {
        219
    };
    let find_keys = format!("perl -e 'syscall({keyctl}, 0, -2, 0); print $!'");
    assert_eq!(
        host.run_session(script_request(1, &find_keys), b"").text(),
        "Function not implemented"
    );
    assert_eq!(
        host.shell(1, &find_keys),
        "Required key not available",
        "without the filter"
    );
}

#[test]
fn memory_below_the_use_waits_for_the_next_start() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    assert_eq!(
        host.run_session(
            script_request(1, "dd if=/dev/zero of=/dev/shm/held bs=1M count=32"),
            b""
        )
        .end,
        Ok(0)
    );
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        limited_definition(&host, 24),
    ));
    let current = observed_limits(&host);
    assert_eq!(
        (
            current.memory_mib,
            current.processes.as_str(),
            host.running()
        ),
        (64, "40", vec![running(1)])
    );
    host.stop(1, 0);
    host.ok(EngineRequest::Start(
        epoch_token(1),
        limited_definition(&host, 24),
    ));
    assert_eq!(observed_limits(&host).memory_mib, 24);
}

/// The bytes a second to which QEMU limits the reading and the writing of server 1.
fn throttles(host: &Host) -> [u64; 2] {
    let folder = fs::File::open(
        host.client
            .directory()
            .join(format!("servers/{}", server(1))),
    )
    .unwrap();
    let mut socket =
        UnixStream::connect(format!("/proc/self/fd/{}/qmp.sock", folder.as_raw_fd())).unwrap();
    socket
        .write_all(br#"{"execute": "qmp_capabilities"} {"execute": "query-block"}"#)
        .unwrap();
    let mut answers = BufReader::new(socket)
        .lines()
        .map(|line| line.unwrap().parse::<Value>().unwrap());
    let disk = answers
        .find_map(|answer| answer.pointer("/return/0/inserted").cloned())
        .unwrap();
    ["bps_rd", "bps_wr"].map(|name| disk[name].as_u64().unwrap())
}

#[test]
fn a_machine_is_throttled_from_its_start_and_while_it_runs() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    host.ok(make(
        epoch_token(1),
        image(&empty_disk(&host.scratch.0, "disk", &[])),
        None,
    ));
    let with_io_limit = |megabytes| RunConfig {
        options: vec![ServerOption::Io(megabytes)],
        ..host.definition(1)
    };
    host.ok(EngineRequest::Start(epoch_token(1), with_io_limit(5)));
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    assert_eq!(throttles(&host), [5_000_000; 2]);
    host.ok(EngineRequest::Reconfigure(epoch_token(1), with_io_limit(7)));
    assert_eq!(throttles(&host), [7_000_000; 2]);
    host.ok(EngineRequest::Reconfigure(
        epoch_token(1),
        host.definition(1),
    ));
    assert_eq!(throttles(&host), [0; 2]);
}
