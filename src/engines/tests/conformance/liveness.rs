//! The service reports how long a server has run, how its runs have ended, and the faults of pools.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::process::Command;
use std::time::Duration;

use engine_protocol::{
    EngineRequest, EngineResponse, ExitCause, Liveness, PauseReason, PoolFault, ServerLiveness,
};
use log_format::event::{PoolSite, StoreKind};

use crate::host::{
    Host, POOL, epoch_token, make_template, output_of, point, require_root, server, wait_until,
};
use crate::leases::{lease, leave_leases_to_the_watchdog, release};

/// Runs the line that is written to /next, once.
const SCRIPTABLE_INIT: &str = "trap 'exit 0' TERM; for n in 1 2 3 4 5 6; do echo line $n; done
    until [ -s /next ]; do sleep 0.05; done; line=$(cat /next); rm /next; eval \"$line\"";

fn all_liveness(host: &Host) -> Liveness {
    let EngineResponse::Liveness(liveness) = host.ok(EngineRequest::Liveness) else {
        panic!("another answer")
    };
    liveness
}

pub(crate) fn liveness(host: &Host, number: u8) -> Option<ServerLiveness> {
    all_liveness(host)
        .servers
        .into_iter()
        .find(|liveness| liveness.server == server(number))
}

/// Waits until the liveness of a server is as wanted, and returns it.
#[track_caller]
pub(crate) fn wait_for_liveness(
    host: &Host,
    number: u8,
    is_wanted: impl Fn(&ServerLiveness) -> bool,
) -> ServerLiveness {
    let mut found = None;
    wait_until("the vitals change", || {
        found = liveness(host, number).filter(&is_wanted);
        found.is_some()
    });
    found.unwrap()
}

pub(crate) fn causes(liveness: &ServerLiveness) -> Vec<ExitCause> {
    liveness.endings.iter().map(|ending| ending.cause).collect()
}

fn run_in_init(host: &Host, line: &str) {
    let draft = host.inside(1, "draft");
    fs::write(&draft, line).unwrap();
    // The guest cannot remove a file of the host's root.
    let guest_root = Some(fs::metadata(host.inside(1, "bin")).unwrap().uid());
    chown(&draft, guest_root, guest_root).unwrap();
    fs::rename(draft, host.inside(1, "next")).unwrap();
}

fn kill(id: &str) {
    output_of(Command::new("sh").args(["-c", "kill -9 $0", id]));
}

#[test]
fn endings_have_their_causes_and_outlive_the_service_but_not_a_stop() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.make_script(1, SCRIPTABLE_INIT, "SIGTERM");
    assert_eq!(liveness(&host, 1), None);
    host.start(1);
    assert!(
        liveness(&host, 1)
            .is_some_and(|fresh| fresh.run_millis.is_some() && fresh.endings.is_empty())
    );
    run_in_init(&host, "echo cannot go on; exit 3");
    let ended = wait_for_liveness(&host, 1, |server| server.ending_count == 1);
    assert_eq!(
        (ended.run_millis, causes(&ended)),
        (None, vec![ExitCause::Exit(3)])
    );
    assert_eq!(
        ended.last_output,
        ["line 3", "line 4", "line 5", "line 6", "cannot go on"]
    );

    let hog = "busybox dd if=/dev/zero of=/dev/null bs=900M count=1";
    let lines = [
        "exit 0",
        "busybox poweroff -f -n",
        &format!("exec {hog}"),
        hog,
    ];
    for (count, line) in (2..).zip(lines) {
        host.start(1);
        run_in_init(&host, line);
        wait_for_liveness(&host, 1, |server| server.ending_count == count);
    }
    host.start(1);
    host.kill_service();
    kill(&host.init(1));
    host.start_engine_service(&[]);
    let success = ExitCause::Exit(0);
    let memory = ExitCause::OutOfMemory;
    assert_eq!(
        causes(&wait_for_liveness(&host, 1, |server| server.ending_count == 6)),
        [
            ExitCause::Exit(3),
            success,
            success,
            memory,
            memory,
            ExitCause::Signal(9)
        ]
    );

    host.start(1);
    host.stop(1, 60);
    assert_eq!(liveness(&host, 1), None);
    host.make_script(2, "echo no licence; exit 7", "SIGTERM");
    // The start fails if the container ends before the service has found it.
    let _ = host.execute(EngineRequest::Start(epoch_token(2), host.definition(2)));
    let ended = wait_for_liveness(&host, 2, |server| server.run_millis.is_none());
    assert_eq!(
        (causes(&ended), ended.last_output),
        (vec![ExitCause::Exit(7)], vec!["no licence".into()])
    );
    host.ok(EngineRequest::Wipe(epoch_token(2)));
    host.start_engine_service(&[]);
    assert_eq!(all_liveness(&host).servers, []);
}

#[test]
fn a_reboot_begins_a_run_and_neither_a_new_service_nor_the_end_of_a_lease_is_an_ending() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.make_script(1, SCRIPTABLE_INIT, "SIGTERM");
    host.start(1);
    let before = liveness(&host, 1).unwrap().run_millis;
    host.start_engine_service(&[]);
    assert!(before <= liveness(&host, 1).unwrap().run_millis);

    let first_init = host.init(1);
    run_in_init(&host, "busybox reboot -f -n");
    wait_until("it has rebooted", || host.init(1) != first_init);
    let rebooted = wait_for_liveness(&host, 1, |server| server.run_millis.is_some());
    assert!(
        rebooted.endings.is_empty() && rebooted.run_millis.unwrap() <= age_millis(&host.init(1))
    );

    leave_leases_to_the_watchdog(&mut host, 1);
    host.ok(lease(Duration::ZERO, 1, 0));
    wait_until("the watchdog has stopped it", || host.running().is_empty());
    release(&host, 1);
    host.start(1);
    assert_eq!(liveness(&host, 1).unwrap().endings, []);
}

/// The age of a process, by the kernel's own account.
fn age_millis(id: &str) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{id}/stat")).unwrap();
    let ticks: u64 = stat.split(' ').nth(21).unwrap().parse().unwrap();
    let now = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    (now.tv_sec * 1_000 + now.tv_nsec / 1_000_000) as u64 - ticks * 10
}

/// Freezes or thaws a container, as `lxc-freeze` does.
pub(crate) fn set_frozen(host: &Host, number: u8, is_frozen: bool) {
    let (v1, v2) = if is_frozen {
        ("FROZEN", 1)
    } else {
        ("THAWED", 0)
    };
    let script = format!(
        "file=$(find . -path \"*/lxc.payload.$0/freezer.state\" -o -path \"*/lxc.payload.$0/cgroup.freeze\" | head -1)
        case $file in *.state) echo {v1};; *) echo {v2};; esac >$file"
    );
    host.in_cgroups(number, &script);
}

fn await_fault(host: &Host, pool: &str, fault: Option<PoolFault>) {
    wait_until(&format!("{pool} has the fault {fault:?}"), || {
        all_liveness(host)
            .pools
            .iter()
            .any(|pool_state| (pool_state.pool.as_str(), pool_state.fault) == (pool, fault))
    });
}

#[test]
fn a_frozen_container_is_paused_and_a_pool_shows_its_faults() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let site = PoolSite::Loop(256 << 20);
    host.ok(EngineRequest::MakePool {
        name: "spare".to_owned(),
        kind: StoreKind::Btrfs,
        site,
    });
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    assert_eq!(liveness(&host, 1).unwrap().pause, None);

    set_frozen(&host, 1, true);
    host.beside_service("mount -o remount,ro pools/spare/mount");
    wait_for_liveness(&host, 1, |server| server.pause == Some(PauseReason::Other));
    await_fault(&host, "spare", Some(PoolFault::ReadOnly));
    set_frozen(&host, 1, false);
    host.beside_service("umount --lazy pools/spare/mount");
    wait_for_liveness(&host, 1, |server| server.pause.is_none());
    await_fault(&host, "spare", Some(PoolFault::Gone));
    host.beside_service("mount -o loop,ro pools/spare/pool.img pools/spare/mount");
    await_fault(&host, "spare", Some(PoolFault::ReadOnly));
    await_fault(&host, POOL, None);
}

#[test]
fn a_pool_of_zfs_shows_that_it_is_read_only() {
    require_root!();
    let host = Host::new(StoreKind::Zfs);
    let dataset = format!("{}/palisade", host.run("zpool list -H -o name").trim());
    await_fault(&host, POOL, None);
    host.run(&format!("zfs set readonly=on {dataset}"));
    // zfs-fuse leaves a mounted dataset writable.
    if std::env::var_os("PALISADE_OPENZFS").is_none() {
        host.run(&format!("zfs umount {dataset}"));
    }
    await_fault(&host, POOL, Some(PoolFault::ReadOnly));
}
