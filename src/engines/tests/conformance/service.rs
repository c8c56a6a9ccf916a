//! The service itself: its socket, epochs, leases, locks and shutdown.

use std::fs::{self, Permissions};
use std::io::{Read, Write};
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{EngineRequest, EngineResponse, NicConfig, RunConfig};
use engines::Client;
use log_format::event::{EngineKind, Mac, ProblemCode, StoreKind};
use rustix::fs::Uid;
use serde_json::json;

use crate::host::{
    Host, PROGRAM, Scratch, USER, block_on, epoch_token, epoch_token_in, make_template, output_of,
    point, require_root, running, wait_until,
};
use crate::leases::{HOUR, SOON, lease, leave_leases_to_the_watchdog, release};
use crate::ports::in_guest;

/// Counts for as long as it is not frozen.
const COUNTER: &str =
    "trap 'echo stopped >/last; exit' TERM; while :; do echo >>/count; sleep 0.05; done";

/// Sends a request, which is cancelled when the stream is dropped.
fn send_cancellable_request(host: &Host, request: &EngineRequest) -> UnixStream {
    let mut stream = connect(host);
    writeln!(stream, "{}", json!({"Order": request})).unwrap();
    stream
}

fn connect(host: &Host) -> UnixStream {
    let folder = fs::File::open(host.client.directory()).unwrap();
    UnixStream::connect(format!("/proc/self/fd/{}/orders.sock", folder.as_raw_fd())).unwrap()
}

/// Makes a program wait when it is called with this word, as it would on a saturated disk.
fn block_program_at(host: &Host, program: &str, word: &str) {
    let scratch = host.scratch.0.display();
    let script = format!(
        "#!/bin/sh\ncase \" $* \" in *' {word} '*)\n  echo $$ >{scratch}/waiting\n  \
         while [ -e {scratch}/gate ]; do sleep 0.05; done\nesac\nPATH=${{PATH#*:}} exec {program} \"$@\"\n"
    );
    // Another process writes it: a fork by some other test could keep it open for writing.
    let write = "printf %s \"$0\" >bin/$1; chmod +x bin/$1; : >gate; : >waiting";
    output_of(
        Command::new("sh")
            .args(["-c", write, &script, program])
            .current_dir(&host.scratch.0),
    );
}

/// The process that waits at the gate.
fn wait_for_blocked_program(host: &Host) -> String {
    let waiting = || fs::read_to_string(host.scratch.0.join("waiting")).unwrap();
    wait_until("the program waits", || waiting().ends_with('\n'));
    waiting().trim().to_owned()
}

fn has_ended(process: &str) -> bool {
    fs::read(format!("/proc/{process}/cmdline"))
        .unwrap_or_default()
        .is_empty()
}

fn wait_until_it_counts(host: &Host, number: u8) {
    let before = host.read(number, "count");
    wait_until("it counts", || host.read(number, "count") != before);
}

#[test]
fn only_root_and_the_hosts_user_may_send_requests() {
    require_root!();
    let scratch = Scratch::new();
    let client = Client::for_data_folder(&scratch.0.join("data"));
    let stop = || {
        output_of(
            Command::new(PROGRAM)
                .arg("--stop-servers")
                .arg("--directory")
                .arg(client.directory()),
        )
    };
    let execute_as = |uid| {
        let request = || {
            rustix::thread::set_thread_res_uid(Uid::ROOT, Uid::from_raw(uid), Uid::ROOT).unwrap();
            block_on(client.execute(EngineRequest::Observe)).map_err(|problem| problem.code)
        };
        thread::scope(|scope| scope.spawn(request).join().unwrap())
    };
    for _ in 0..2 {
        engines::spawn(Path::new(PROGRAM), &client, USER).unwrap();
    }
    let served = Ok(EngineResponse::Running(Vec::new()));
    let refused = Err(ProblemCode::EnginesUnreachable);
    let mut answers = vec![execute_as(0), execute_as(USER), execute_as(USER - 1)];
    fs::set_permissions(
        client.directory().join("orders.sock"),
        Permissions::from_mode(0o666),
    )
    .unwrap();
    answers.push(execute_as(USER - 1));
    stop();
    answers.push(execute_as(0));
    assert_eq!(
        answers,
        [
            served.clone(),
            served,
            refused.clone(),
            refused.clone(),
            refused
        ]
    );

    std::os::unix::fs::chown(&scratch.0, Some(USER), None).unwrap();
    let problem = engines::spawn(Path::new(PROGRAM), &client, USER).unwrap_err();
    assert!(
        problem.detail.contains("the host's user can change"),
        "{problem}"
    );
}

#[test]
fn bad_values_are_refused_before_anything_runs() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    let refuses = |expected, edit: &dyn Fn(&mut RunConfig)| {
        let mut definition = host.definition(1);
        edit(&mut definition);
        host.refuses(
            EngineRequest::Start(epoch_token(1), definition),
            ProblemCode::Invalid,
            expected,
        );
    };
    let refuses_nic = |expected, edit: &dyn Fn(&mut NicConfig)| {
        refuses(expected, &|definition| {
            edit(definition.nic.as_mut().unwrap())
        })
    };
    for text in [
        "",
        "-a",
        "a b",
        "a\nlxc.idmap =",
        "../a",
        "a,b",
        "a\0",
        "ä",
        "a=b",
        &"a".repeat(64),
    ] {
        refuses("is not a host name", &|definition| {
            definition.name = text.to_owned()
        });
        refuses_nic("is not a bridge's name", &|nic| {
            nic.bridge = Some(text.to_owned())
        });
    }
    refuses("bytes of memory", &|definition| definition.memory_bytes = 0);
    refuses("the other engine", &|definition| {
        definition.engine = EngineKind::Qemu
    });
    refuses_nic("'lo' is not a bridge", &|nic| {
        nic.bridge = Some("lo".to_owned())
    });
    refuses_nic("is not another address", &|nic| {
        nic.gateway = "fd00::1".parse().unwrap()
    });
    refuses_nic("not a server's address", &|nic| {
        nic.address = "127.0.0.2/8".parse().unwrap()
    });
    refuses_nic("multicast", &|nic| nic.mac = Mac([1; 6]));
    host.refuses(
        EngineRequest::SetMac(epoch_token(1), Mac([0; 6])),
        ProblemCode::Invalid,
        "all zeros",
    );
    host.refuses(
        EngineRequest::Stop(epoch_token(1), 601),
        ProblemCode::Invalid,
        "0 to 600",
    );
    let mut stream = connect(&host);
    let mut answer = String::new();
    stream
        .write_all(b"start everything\n")
        .and_then(|()| stream.read_to_string(&mut answer))
        .unwrap();
    assert!(answer.contains("cannot read the order"), "{answer}");

    let crowd: Vec<_> = (0..260).map(|_| connect(&host)).collect();
    host.refuses(EngineRequest::Observe, ProblemCode::EnginesUnreachable, "");
    drop(crowd);
    wait_until("there is room again", || {
        host.execute(EngineRequest::Observe) == Ok(EngineResponse::Running(Vec::new()))
    });
}

#[test]
fn epochs_outlive_the_service_and_a_wipe_ends_its_epoch() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token_in(1, 5), "busybox"));
    host.ok(EngineRequest::Wipe(epoch_token_in(2, 5)));
    host.start_engine_service(&[]);
    for (epoch_token, expected) in [
        (epoch_token_in(1, 4), "(epoch 4 < 5)"),
        (epoch_token_in(2, 5), "was removed"),
    ] {
        let late = [
            make_template(epoch_token, "busybox"),
            EngineRequest::Start(epoch_token, host.definition(1)),
            EngineRequest::TestBoot(epoch_token, host.definition(1)),
            EngineRequest::Stop(epoch_token, 0),
            EngineRequest::SetMac(epoch_token, crate::host::mac(7)),
            EngineRequest::Snapshot(epoch_token, point(1)),
        ];
        for request in late {
            host.refuses(request, ProblemCode::Fenced, expected);
        }
    }
    host.refuses(
        EngineRequest::Wipe(epoch_token_in(1, 4)),
        ProblemCode::Fenced,
        "(epoch 4 < 5)",
    );
    host.ok(EngineRequest::Wipe(epoch_token_in(2, 5)));
    host.ok(make_template(epoch_token_in(2, 6), "busybox"));
}

#[test]
fn a_server_stops_when_its_lease_runs_out_and_starts_only_with_a_new_one() {
    require_root!();
    let mut host = Host::new(StoreKind::Btrfs);
    host.make_script(1, COUNTER, "");
    host.make_script(2, "exec sleep 1000", "");
    host.make_script(3, "exec sleep 1000", "");
    host.start(3);
    leave_leases_to_the_watchdog(&mut host, 3);
    host.ok(lease(HOUR, 3, 60));
    for number in [1, 2] {
        host.ok(lease(HOUR, number, 60));
        host.start(number);
    }
    wait_until_it_counts(&host, 1);
    host.ok(lease(Duration::ZERO, 1, 600));
    // This one ignores its signal, and its lease runs out under the next service.
    host.ok(lease(SOON, 2, 1));
    host.start_engine_service(&[]);
    wait_until("both are stopped", || host.running() == [running(3)]);
    for number in [1, 2] {
        host.refuses(
            EngineRequest::Start(epoch_token(number), host.definition(number)),
            ProblemCode::Fenced,
            "lease",
        );
    }
    host.ok(lease(HOUR, 1, 60));
    release(&host, 2);
    host.start(1);
    host.start(2);
    assert_eq!(host.read(1, "last"), "stopped\n");

    // The lease of a deleted server is not kept for ever.
    let leased = || fs::read_to_string(host.client.directory().join("leased.json")).unwrap();
    let before = leased();
    host.ok(lease(HOUR, 4, 60));
    host.ok(EngineRequest::Wipe(epoch_token(4)));
    host.ok(lease(Duration::ZERO, 4, 60));
    assert_ne!(leased(), before);
    host.ok(lease(HOUR, 1, 60));
    assert_eq!(leased(), before);

    // A reboot invalidates the end times of all leases.
    host.ok(lease(HOUR, 3, 0));
    host.kill_service();
    let ends = host.client.directory().join("lease-ends.json");
    fs::write(
        &ends,
        fs::read_to_string(&ends)
            .unwrap()
            .replace(r#""boot":""#, r#""boot":"earlier"#),
    )
    .unwrap();
    host.start_engine_service(&[]);
    wait_until("only the server without a lease runs", || {
        host.running() == [running(2)]
    });
}

#[test]
fn a_long_copy_holds_up_no_stop_and_ends_with_its_client() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.make_script(
        2,
        "trap 'echo >/asked' TERM; echo >/ready; while :; do sleep 0.1; done",
        "",
    );
    // A guest's own subvolume is copied into the snapshot, which can take long.
    output_of(
        Command::new("btrfs")
            .args(["subvolume", "create"])
            .arg(host.volume(1).join("rootfs/own")),
    );
    block_program_at(&host, "cp", "--archive");
    let copy = send_cancellable_request(&host, &EngineRequest::Snapshot(epoch_token(1), point(1)));
    let program = wait_for_blocked_program(&host);
    host.ok(lease(HOUR, 1, 60));
    host.start(1);
    assert_eq!(host.running(), [running(1)]);
    assert!(host.stop(1, 600).unwrap().is_graceful);
    assert!(!has_ended(&program));
    drop(copy);
    wait_until("the copy is cancelled", || has_ended(&program));

    host.start(2);
    host.read(2, "ready");
    let stop = send_cancellable_request(&host, &EngineRequest::Stop(epoch_token(2), 2));
    drop(stop);
    wait_until("a stop goes on without its client", || {
        host.running().is_empty()
    });
}

/// Uses ZFS, where an external program takes the snapshot and so can be delayed.
#[test]
fn a_frozen_container_thaws_when_the_service_is_killed() {
    require_root!();
    let mut host = Host::new(StoreKind::Zfs);
    host.make_script(1, COUNTER, "");
    host.start(1);
    block_program_at(&host, "zfs", "snapshot");
    let _copy = send_cancellable_request(&host, &EngineRequest::Snapshot(epoch_token(1), point(1)));
    let program = wait_for_blocked_program(&host);
    host.kill_service();
    wait_until("the service's program ends with it", || has_ended(&program));
    wait_until_it_counts(&host, 1);
}

#[test]
fn a_container_is_frozen_for_its_snapshot_but_never_for_long_and_not_in_a_call() {
    require_root!();
    let host = Host::new(StoreKind::Zfs);
    host.make_script(1, COUNTER, "");
    host.start(1);
    block_program_at(&host, "zfs", "snapshot");
    let copy = send_cancellable_request(&host, &EngineRequest::Snapshot(epoch_token(1), point(1)));
    let states = r#"for folder in $(find . -name "lxc.payload.$0"); do cat "$folder/cgroup.events" "$folder/freezer.state"; done"#;
    let is_frozen = || {
        ["frozen 1", "FROZEN"]
            .iter()
            .any(|state| host.in_cgroups(1, states).contains(state))
    };
    wait_until("it is frozen", is_frozen);
    let program = wait_for_blocked_program(&host);
    wait_until("it is thawed", || !is_frozen());
    wait_until_it_counts(&host, 1);
    assert!(!has_ended(&program));
    assert_eq!(background_priority_of(&program), (0, false));
    drop(copy);
    wait_until("it is cancelled", || has_ended(&program));

    block_program_at(&host, "zfs", "snapshot");
    let phone = in_guest(&host, 1, || UdpSocket::bind("127.0.0.1:0").unwrap());
    let is_over = AtomicBool::new(false);
    let (program, was_frozen, _copy) = thread::scope(|scope| {
        scope.spawn(|| {
            let began = Instant::now();
            while !is_over.load(Ordering::Relaxed) && began.elapsed().as_secs() < 120 {
                phone
                    .send_to(&[0; 172], phone.local_addr().unwrap())
                    .unwrap();
                thread::yield_now();
            }
        });
        let mut copy = connect(&host);
        writeln!(
            copy,
            "{}",
            json!({"BackgroundOrder": EngineRequest::Snapshot(epoch_token(1), point(2))})
        )
        .unwrap();
        let observed = (wait_for_blocked_program(&host), is_frozen(), copy);
        is_over.store(true, Ordering::Relaxed);
        observed
    });
    assert!(!was_frozen);
    assert_eq!(
        background_priority_of(&program),
        (10.min(19 - nice_of("self")), true)
    );
}

fn nice_of(process: &str) -> i32 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    stat.rsplit_once(") ")
        .unwrap()
        .1
        .split(' ')
        .nth(16)
        .unwrap()
        .parse()
        .unwrap()
}

/// How much nicer than this test a process is, and whether it is in the cgroup of the background.
fn background_priority_of(process: &str) -> (i32, bool) {
    let cgroups = fs::read_to_string(format!("/proc/{process}/cgroup")).unwrap();
    (
        nice_of(process) - nice_of("self"),
        cgroups.contains("/palisade.background"),
    )
}

#[test]
fn usage_is_answered_in_time_and_late_figures_are_marked_stale() {
    require_root!();
    let host = Host::new(StoreKind::Zfs);
    host.make_script(1, "exec sleep 1000", "");
    host.start(1);
    block_program_at(&host, "zfs", "referenced");
    wait_until("the processes come without the sizes", || {
        let usage = host.usage(1);
        assert!(
            usage.stale_millis.is_some() && usage.referenced_bytes.is_none(),
            "{usage:?}"
        );
        usage
            .processes
            .first()
            .is_some_and(|first| (first.id, first.name.as_str()) == (1, "sleep"))
    });
    fs::remove_file(host.scratch.0.join("gate")).unwrap();
    wait_until("the sizes follow", || {
        host.usage(1).referenced_bytes.is_some()
    });
}

#[test]
fn an_idle_service_ends_unless_a_leased_server_runs() {
    require_root!();
    let [mut leased, mut free] = [(); 2].map(|()| {
        let mut host = Host::new(StoreKind::Btrfs);
        host.start_engine_service(&["--until-idle"]);
        host.make_script(1, COUNTER, "");
        host.start(1);
        host
    });
    leased.ok(lease(HOUR, 1, 60));
    wait_until_it_counts(&leased, 1);
    free.start_engine_service(&["--until-idle"]);
    wait_until("the service without leases ends", || {
        free.has_service_ended()
    });
    wait_until_it_counts(&free, 1);
    assert!(!leased.has_service_ended());

    // Imitate a shutdown of the machine.
    output_of(
        leased
            .command(PROGRAM)
            .arg("--stop-servers")
            .arg("--directory")
            .arg(leased.client.directory()),
    );
    leased.start_engine_service(&[]);
    assert_eq!(leased.running(), []);
    leased.start(1);
    assert_eq!(leased.read(1, "last"), "stopped\n");
}
