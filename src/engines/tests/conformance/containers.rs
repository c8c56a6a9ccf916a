//! The engine `lxc`, and the fixed bugs that concern it.

use std::fs;
use std::os::unix::fs::MetadataExt;

use engine_protocol::{Contents, EngineRequest, EngineResponse, RunConfig, Running};
use log_format::event::{ProblemCode, StoreKind};

use crate::host::{
    Host, epoch_token, mac, make, make_template, point, require_root, running, server, wait_until,
};

const IDLE_SCRIPT: &str = "while :; do sleep 1000 & wait $!; done";

#[test]
fn a_container_has_its_name_address_and_memory_and_no_root() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    assert_eq!(
        host.shell(1, "hostname; id -u; touch /root/new"),
        "pbx1\n0\n"
    );
    assert_eq!(
        fs::metadata(host.inside(1, "root/new")).unwrap().uid(),
        0x7000_0000
    );
    assert!(host.shell(1, "ip route").contains("default via 10.9.0.254"));
    wait_until("it answers", || host.reaches("10.9.0.1"));
    // The container's cgroup lies below that of the shell which runs this test.
    let cgroups = fs::read_to_string(format!("/proc/{}/cgroup", host.init(1))).unwrap();
    let path = |controller| {
        cgroups
            .lines()
            .find_map(|line| Some(line.split_once(controller)?.1))
    };
    let limit = match path(":memory:") {
        Some(of_version_1) => format!("memory{of_version_1}/memory.limit_in_bytes"),
        None => format!(".{}/memory.max", path("0::").unwrap()),
    };
    assert_eq!(
        host.in_cgroups(1, &format!("cat '{limit}'")),
        format!("{}\n", 64 << 20),
        "{cgroups}"
    );
    assert!(host.stop(1, 600).unwrap().is_graceful);
}

#[test]
fn a_process_can_finish_its_writes_within_the_grace_period() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.ok(make_template(epoch_token(1), "busybox"));
    host.start(1);
    let service = "#!/bin/sh\ntrap 'echo begun >/root/calls; sleep 4; echo whole >>/root/calls; exit' TERM\n\
                   echo >/dev/ready; while :; do sleep 0.1; done";
    host.shell(
        1,
        &format!("cd /etc/services.d; cat >pbx <<'END'\n{service}\nEND\nchmod +x pbx"),
    );
    let stop_after = |grace_seconds| {
        host.stop(1, 0);
        host.start(1);
        wait_until("the service runs", || {
            !host.shell(1, "cat /dev/ready 2>/dev/null; true").is_empty()
        });
        let stop = host.stop(1, grace_seconds).unwrap();
        host.start(1);
        assert_eq!(stop.grace_seconds, grace_seconds);
        (
            stop.is_graceful,
            fs::read_to_string(host.inside(1, "root/calls")).unwrap_or_default(),
        )
    };
    let (is_graceful, calls) = stop_after(1);
    assert_eq!(
        is_graceful,
        calls.contains("whole"),
        "a kill is reported as one"
    );
    assert_eq!(stop_after(60), (true, "begun\nwhole\n".to_owned()));
}

#[test]
fn each_image_gets_its_own_stop_signal() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let traps = [
        (1, "PWR", "SIGPWR"),
        (2, "TERM", "SIGTERM"),
        (3, "37", "SIGRTMIN+3"),
        (4, "TERM", ""),
    ];
    for (number, trap, signal) in traps {
        let script =
            format!("trap 'echo flushed >/last; exit' {trap}; echo >/ready; {IDLE_SCRIPT}");
        host.make_script(number, &script, signal);
        host.start(number);
        host.read(number, "ready");
        assert!(host.stop(number, 120).unwrap().is_graceful, "{signal}");
        host.start(number);
        assert_eq!(host.read(number, "last"), "flushed\n");
    }
    host.make_script(
        5,
        &format!("trap '' PWR; trap exit TERM; {IDLE_SCRIPT}"),
        "SIGPWR",
    );
    host.start(5);
    assert!(!host.stop(5, 1).unwrap().is_graceful);
    assert_eq!(host.running().len(), traps.len());
}

#[test]
fn a_new_mac_address_is_announced_and_what_runs_is_read_back() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    for (number, address, gateway) in [(1, "10.9.0.1", "10.9.0.254"), (2, "fd09::2", "fd09::fe")] {
        let mut definition = host.definition(number);
        let nic = definition.nic.as_mut().unwrap();
        nic.address = format!("{address}/24").parse().unwrap();
        nic.gateway = gateway.parse().unwrap();
        nic.bridge = Some(format!("br{number}"));
        host.ok(make_template(epoch_token(number), "busybox"));
        host.ok(EngineRequest::Start(
            epoch_token(number),
            definition.clone(),
        ));
        wait_until("it answers", || host.reaches(address));
        // Nothing is sent to the container from here on, so only an announcement changes the entry.
        let is_known_as = |new| {
            host.run(&format!("ip neighbour show {address}"))
                .contains(&mac(new).to_string())
        };
        let changed = Running {
            server: server(number),
            mac: Some(mac(77)),
            is_impaired: false,
        };
        assert_eq!(
            host.ok(EngineRequest::SetMac(epoch_token(number), mac(77))),
            EngineResponse::Started(changed)
        );
        wait_until("a live change is announced", || is_known_as(77));
        host.stop(number, 0);
        // The bridge forgets its neighbours when its last port goes.
        let old = mac(77);
        host.run(&format!(
            "ip link add keep{number} master br{number} up type veth peer name end{number}"
        ));
        host.run(&format!("ip link set end{number} up"));
        host.run(&format!(
            "ip neighbour replace {address} dev br{number} lladdr {old} nud stale"
        ));
        host.ok(EngineRequest::Start(epoch_token(number), definition));
        wait_until("a start is announced", || is_known_as(number));
    }
    host.shell(1, &format!("ip link set eth0 address {}", mac(88)));
    assert_eq!(
        host.running(),
        [
            Running {
                server: server(1),
                mac: Some(mac(88)),
                is_impaired: false
            },
            running(2)
        ]
    );
}

#[test]
fn the_five_busiest_processes_are_listed() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let spin = "(printf 'b) \\377usy' >/proc/self/comm; while :; do :; done) &";
    host.make_script(
        1,
        &format!("for _ in 1 2 3 4 5 6; do sleep 1000 & done; {spin} {spin} wait"),
        "",
    );
    host.start(1);
    wait_until("the busy processes lead the list", || {
        let top = host.usage(1).processes;
        let is_busy = |index: usize| {
            top[index].name == "b) \u{fffd}usy" && top[index].cpu_permille > 0 && top[index].id < 20
        };
        top.len() == 5 && is_busy(0) && is_busy(1) && top[0].memory_bytes > 0
    });
}

#[test]
fn a_clone_finishes_while_the_disk_is_saturated() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let write = "while :; do dd if=/dev/zero of=/load bs=1M count=32 conv=fsync; echo >/busy; done";
    host.make_script(
        1,
        &format!("[ $(hostname) = pbx1 ] || exec sleep 1000; {write}"),
        "",
    );
    host.start(1);
    host.read(1, "busy");
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    host.ok(make(
        epoch_token(2),
        Contents::Point {
            of: server(1),
            point: point(1),
        },
        None,
    ));
    host.start(2);
    assert_eq!(host.running(), [running(1), running(2)]);
}

#[test]
fn a_test_boot_has_no_network_and_says_whether_sip_is_answered() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let test_boot = |number| EngineRequest::TestBoot(epoch_token(number), host.definition(number));
    host.ok(make_template(epoch_token(1), "registrar"));
    host.ok(make_template(epoch_token(2), "busybox"));
    host.make_script(3, "sleep 0.5; echo no licence", "");
    host.ok(make_template(epoch_token(4), "registrar"));
    let late_script = "#!/bin/sh\nsleep 12\nexec /usr/bin/palisade registrar\n";
    fs::write(
        host.volume(4).join("rootfs/etc/services.d/registrar"),
        late_script,
    )
    .unwrap();
    for (number, route_change) in [
        (5, "ip route add 192.0.0.0/24 via 10.9.0.99"),
        (6, "ip route del default"),
    ] {
        host.ok(make_template(epoch_token(number), "registrar"));
        let script = format!("#!/bin/sh\n{route_change}\nexec /usr/bin/palisade registrar\n");
        fs::write(
            host.volume(number).join("rootfs/etc/services.d/registrar"),
            script,
        )
        .unwrap();
    }
    let test_boot_expecting_sip = |number| {
        EngineRequest::TestBoot(
            epoch_token(number),
            RunConfig {
                expects_sip: true,
                ..host.definition(number)
            },
        )
    };
    std::thread::scope(|scope| {
        let expected = scope.spawn(|| host.ok(test_boot_expecting_sip(4)));
        let closed = scope.spawn(|| host.ok(test_boot_expecting_sip(5)));
        let mended = scope.spawn(|| host.ok(test_boot_expecting_sip(6)));
        let silent = scope.spawn(|| host.ok(test_boot(2)));
        assert_eq!(host.ok(test_boot(1)), EngineResponse::Reached);
        assert_eq!(host.running(), []);
        assert_eq!(
            host.run("ip -oneline link").lines().count(),
            1,
            "only loopback"
        );
        assert_eq!(
            silent.join().unwrap(),
            EngineResponse::TestBooted { answers_sip: false }
        );
        assert_eq!(expected.join().unwrap(), EngineResponse::Reached);
        assert_eq!(
            closed.join().unwrap(),
            EngineResponse::TestBooted { answers_sip: true }
        );
        assert_eq!(mended.join().unwrap(), EngineResponse::Reached);
    });
    // This server must end within the limit of a boot, which a slow machine misses while the others
    // run.
    host.refuses(test_boot(3), ProblemCode::EngineFailed, "no licence");
    assert_eq!(host.stop(2, 0), None);
    host.start(1);
    host.refuses(test_boot(1), ProblemCode::Invalid, "runs here");
    assert_eq!(host.running(), [running(1)]);
}

#[test]
fn two_services_of_one_machine_keep_the_same_server_apart() {
    require_root!();
    let hosts = [Host::new(StoreKind::Btrfs), Host::new(StoreKind::Btrfs)];
    for host in &hosts {
        host.ok(make_template(epoch_token(1), "busybox"));
        host.start(1);
    }
    hosts[0].ok(EngineRequest::Wipe(epoch_token(1)));
    assert_eq!(
        (hosts[0].running(), hosts[1].running()),
        (vec![], vec![running(1)])
    );
    wait_until("the other one answers", || hosts[1].reaches("10.9.0.1"));
}
