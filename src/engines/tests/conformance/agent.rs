//! A small Linux that gets its address by DHCP, and is entered through QEMU's guest agent.

use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

use engine_protocol::session::{Exec, Frame, GuestPath, SessionRequest, TerminalSize};
use engine_protocol::{Contents, EngineRequest, SnapshotTrouble};
use log_format::event::{AddressFilter, ProblemCode, StoreKind};

use crate::host::{
    Host, WORKSPACE, epoch_token, image, make, not_run, output_of, point, require_root, server,
    wait_until,
};
use crate::liveness::wait_for_liveness;
use crate::machines::{PACK_INITRD_SCRIPT, SIP_RESPONDER_SOURCE, empty_disk};
use crate::ports::definition_with_filter_mode;
use crate::session::script_request;

/// The agent calls `/hook` before it freezes the file systems, and after it has thawed them.
const INIT: &str = r#"#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk \
    failover net_failover virtio_net virtio_console; do insmod /modules/$module.ko; done
printf '#!/bin/sh\necho "$1" $ip $mask $router $dns $hostname >>/said' >/hook; chmod +x /hook
mkdir /disk; mke2fs /dev/vda; mount -t ext4 /dev/vda /disk
ip link set eth0 up; udhcpc -q -T 1 -t 100 -s /hook
unset ip; qemu-ga -p /dev/vport*p1 -t / -f /pid -F/hook
"#;
const ADD_AGENT: &str =
    r#"mkdir -p root/bin; cp "$0" root/bin; cp --parents $(ldd "$0" | grep -o '/[^ ]*') root"#;

fn file(path: &str, is_archive: bool) -> GuestPath {
    GuestPath {
        server: server(1),
        path: path.to_owned(),
        is_archive,
    }
}

fn run(host: &Host, text: &str) -> String {
    host.run_session(script_request(1, text), b"").text()
}

#[test]
fn a_machine_gets_its_address_by_dhcp_and_is_entered_through_its_agent() {
    require_root!();
    let tools = Path::new(WORKSPACE).join("target/tools");
    let kernel = tools.join("guest-kernel");
    let agent = tools.join("guest-agent/usr/sbin/qemu-ga");
    if !kernel.join("vmlinuz").exists() || !agent.exists() {
        return not_run("`make setup-test` on Debian fetches the kernel and the guest agent");
    }
    let mut host = Host::new(StoreKind::Qcow2);
    output_of(
        Command::new("sh")
            .args(["-ec", ADD_AGENT])
            .arg(agent)
            .current_dir(&host.scratch.0),
    );
    output_of(
        Command::new("sh")
            .args(["-c", PACK_INITRD_SCRIPT])
            .arg(kernel)
            .args([INIT, SIP_RESPONDER_SOURCE])
            .current_dir(&host.scratch.0),
    );
    empty_disk(&host.scratch.0, "disk.qcow2", &[]);
    host.ok(make(epoch_token(1), image(&host.scratch.0), None));
    let mut definition = definition_with_filter_mode(&host, 1, AddressFilter::On);
    definition.name_servers = vec!["10.9.0.53".parse().unwrap()];
    host.ok(EngineRequest::Start(epoch_token(1), definition));
    wait_until("the agent answers", || {
        host.open_session(script_request(1, "true")).is_ok()
    });
    assert!(
        run(&host, "cat /said; : >/said").contains("bound 10.9.0.1 24 10.9.0.254 10.9.0.53 pbx1\n")
    );
    commands_pass_through(&host);
    files_are_copied(&host);

    run(&host, "echo unsynced >/disk/last");
    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    assert_eq!(
        run(&host, "echo more >/disk/later; cat /said"),
        "freeze\nthaw\n"
    );
    assert_eq!(
        host.beside_service("/usr/sbin/debugfs -R 'cat last' pools/*/*/points/*/files/disk.raw"),
        "unsynced\n"
    );
    trimmed_data_leaves_the_next_snapshot(&host);
    a_freeze_is_shown_and_undone_until_that_succeeds(&host);

    a_routed_address_is_served_too(&host);

    let server = host.beside_service("cat dhcp/br9/dnsmasq.pid");
    host.start_engine_service(&[]);
    host.stop(1, 0);
    let state =
        std::fs::read_to_string(format!("/proc/{}/cmdline", server.trim())).unwrap_or_default();
    assert_eq!(state, "", "dnsmasq ends with the last machine");
}

fn a_routed_address_is_served_too(host: &Host) {
    let mut definition = host.definition(4);
    let nic = definition.nic.as_mut().unwrap();
    nic.address = "203.0.113.0/32".parse().unwrap();
    nic.gateway = [169, 254, 1, 1].into();
    nic.bridge = Some("br8".to_owned());
    host.ok(make(epoch_token(4), image(&host.scratch.0), None));
    host.ok(EngineRequest::Start(epoch_token(4), definition));
    wait_until("the agent answers", || {
        host.open_session(script_request(4, "true")).is_ok()
    });
    let hook_log = host.run_session(script_request(4, "cat /said"), b"").text();
    assert!(
        hook_log.contains("bound 203.0.113.0 32 169.254.1.1 "),
        "{hook_log}"
    );
    host.stop(4, 0);
}

fn trimmed_data_leaves_the_next_snapshot(host: &Host) {
    let lines_in_a_copy = |number| {
        host.ok(EngineRequest::Snapshot(epoch_token(1), point(number)));
        host.ok(make(
            epoch_token(number),
            Contents::Point {
                of: server(1),
                point: point(number),
            },
            None,
        ));
        let disk = std::fs::read(host.volume(number).join("disk.qcow2")).unwrap();
        String::from_utf8_lossy(&disk).matches("voicemail").count()
    };
    run(host, "yes voicemail | head -n 400000 >/disk/recording");
    assert!(lines_in_a_copy(2) > 390_000);
    run(host, "rm /disk/recording; sync; fstrim /disk");
    // Data that shares a qcow2 cluster with other data stays in the copy.
    assert!(lines_in_a_copy(3) < 100_000);
}

/// The machine is left as after a freeze whose thaw has timed out. The agent's port takes one
/// connection, so no thaw gets through until the test closes its own.
fn a_freeze_is_shown_and_undone_until_that_succeeds(host: &Host) {
    let folder = std::fs::File::open(host.folder(1)).unwrap();
    let mut agent =
        UnixStream::connect(format!("/proc/self/fd/{}/agent.sock", folder.as_raw_fd())).unwrap();
    writeln!(agent, r#"{{"execute": "guest-fsfreeze-freeze"}}"#).unwrap();
    assert_eq!(
        BufReader::new(&agent).lines().next().unwrap().unwrap(),
        r#"{"return": 1}"#
    );
    std::fs::write(host.folder(1).join("frozen"), "").unwrap();
    let frozen = wait_for_liveness(host, 1, |server| server.pause.is_some());
    assert_eq!(frozen.gauges.snapshot, Some(SnapshotTrouble::StillFrozen));
    drop(agent);
    assert_eq!(
        run(host, "echo again | tee /disk/thawed"),
        "again\n",
        "a command waits for the thaw"
    );
    wait_for_liveness(host, 1, |server| server.pause.is_none());
}

fn commands_pass_through(host: &Host) {
    let outcome = host.run_session(script_request(1, "tr a b; echo wrong >&2; exit 3"), b"a\0a");
    assert_eq!(
        (&outcome.data[..], &outcome.errors[..], outcome.end),
        (&b"b\0b"[..], &b"wrong\n"[..], Ok(3))
    );
    let exec = |arguments: &[&str], options: Exec| {
        SessionRequest::Exec(
            server(1),
            Exec {
                command: arguments.iter().map(|word| (*word).to_owned()).collect(),
                ..options
            },
        )
    };
    assert_eq!(
        host.run_session(exec(&["none-such"], Exec::default()), b"")
            .end,
        Ok(127)
    );
    let env = vec!["A=b c".to_owned()];
    let terminal = Some(TerminalSize {
        columns: 80,
        rows: 24,
    });
    assert_eq!(
        host.run_session(
            exec(
                &["sh", "-c", "echo $A"],
                Exec {
                    env,
                    terminal,
                    ..Exec::default()
                }
            ),
            b""
        )
        .text(),
        "b c\r\n"
    );

    let late = host
        .open_session(script_request(
            1,
            "touch /begun; until [ -e /go ]; do sleep 0.1; done",
        ))
        .unwrap();
    let cut = host
        .open_session(script_request(
            1,
            "echo $$ >/cut; while :; do sleep 0.1; done",
        ))
        .unwrap();
    wait_until("both run without input", || {
        run(host, "ls /begun /cut | wc -l") == "2\n"
    });
    late.send(Frame::Data(b"late".to_vec()));
    run(host, "touch /go");
    late.finish()
        .assert_failed(ProblemCode::Invalid, "without its input");
    drop(cut);
    wait_until("a cut command ends", || {
        run(
            host,
            "grep -s ^State /proc/$(cat /cut)/status | grep -v zombie | wc -l",
        ) == "0\n"
    });
}

fn files_are_copied(host: &Host) {
    let bytes = Vec::from_iter((0..600_000_u32).map(|index| (index % 251) as u8));
    run(
        host,
        "mkdir '/a b'; echo old >'/a b/one'; chmod 640 '/a b/one'; ln -s one '/a b/link'",
    );
    host.run_session(SessionRequest::Upload(file("/a b/one", false)), &bytes)
        .bytes();
    assert!(
        host.run_session(SessionRequest::Download(file("/a b/one", false), None), b"")
            .bytes()
            == bytes
    );
    run(host, "echo new >'/a b/one'");
    let archive = host
        .run_session(SessionRequest::Download(file("/a b", true), None), b"")
        .bytes();
    for target in ["/disk", "/disk/other"] {
        host.run_session(SessionRequest::Upload(file(target, true)), &archive)
            .bytes();
    }
    assert_eq!(
        run(
            host,
            "cd /disk; cat 'a b/link'; readlink other/link; stat -c %a other/one"
        ),
        "new\none\n640\n"
    );
    host.run_session(SessionRequest::Upload(file("/disk", true)), b"no archive")
        .assert_failed(ProblemCode::EngineFailed, "tar");
    for (path, code, expected_text) in [
        ("/none/$(reboot)", ProblemCode::Missing, "'/none/$(reboot)'"),
        ("/disk", ProblemCode::Invalid, "is a folder"),
        ("/dev/zero", ProblemCode::Invalid, "is a device"),
    ] {
        host.refuses_session(
            SessionRequest::Download(file(path, false), None),
            code,
            expected_text,
        );
        host.refuses_session(
            SessionRequest::Upload(file(path, false)),
            code,
            expected_text,
        );
    }
    wait_until("no folder of a copy is left", || {
        run(host, "ls /var/tmp").is_empty()
    });
}
