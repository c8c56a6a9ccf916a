//! The engine `qemu`, under emulation where the processor cannot help.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use engine_protocol::HealthCheckResult::{Answered, Nearby, Silent, Unknown};
use engine_protocol::{
    Contents, EngineRequest, EngineResponse, HealthProbe, Isolation, RunConfig, Running,
};
use log_format::event::{
    AddressFilter, Filtered, InboundPorts, PortRange, PortRule, ProblemCode, Protocol,
    ServerOption, StoreKind, Virtualization,
};

use crate::health_checks::{check_health, count_on_bridge, is_bridge_quiet, sip};
use crate::host::{
    Host, WORKSPACE, epoch_token, image, mac, make, make_template, not_run, output_of, point,
    require_root, running, server, wait_until,
};
use crate::leases::{HOUR, SOON, renew, wait_for_clock};
use crate::ports::{definition_with_filter_mode, filtered, isolate_and_read_filtered, reconfigure};
use crate::preflight::requirements_request;
use crate::wake::a_machine_s_peers_are_woken;

/// Takes its address from the kernel, serves a shell, and waits for the power button.
const INIT: &str = r#"#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci virtio_blk \
    failover net_failover virtio_net evdev button; do insmod /modules/$module.ko; done
address=$(sed 's/.* ip=\([^:]*\):.*/\1/' /proc/cmdline)
ip link set eth0 up; ip address add $address/24 dev eth0
printf booted >/dev/vda; sync
exec 3</dev/input/$(basename $(dirname $(dirname $(grep -l Power /sys/class/input/event*/device/name | tail -1))))
nc -ll -p 23 -e sh &
dd bs=24 count=1 <&3
printf flushed >/dev/vda; sync
poweroff -f
"#;
/// Answers SIP over UDP, which busybox cannot.
pub(crate) const SIP_RESPONDER_SOURCE: &str = r#"#include <netinet/in.h>
int main(void) {
    struct sockaddr_in6 peer = {AF_INET6, htons(5060)};
    int fd = socket(AF_INET6, SOCK_DGRAM, 0);
    socklen_t size = sizeof peer;
    char first;
    bind(fd, (void *)&peer, size);
    while (recvfrom(fd, &first, 1, 0, (void *)&peer, &size) > 0)
        sendto(fd, "SIP/2.0 200 OK\r\n\r\n", 18, 0, (void *)&peer, size);
}"#;
/// Has the gateway's addresses on the bridge in the network of process `$0`, until its input ends.
const ROUTER_SCRIPT: &str = "ip link add name eth0 type veth peer name router netns $0
    nsenter --net --target $0 ip link set router master br9 up; ip link set eth0 up
    ip address add 10.9.0.254/24 dev eth0; ip address add fd09::fe/64 dev eth0 nodad; cat";
pub(crate) const PACK_INITRD_SCRIPT: &str = r#"set -e; mkdir -p root/bin root/proc root/sys root/dev; cp /bin/busybox root/bin
cp "$0/vmlinuz" .; cp -r "$0/modules" root; printf %s "$1" >root/init; chmod +x root/init
printf 'SIP/2.0 200 OK\r\n' >root/response; printf %s "$2" | cc -static -x c -o root/answer -
(cd root; find . | cpio --quiet -o -H newc) >initrd; chmod a+r vmlinuz initrd"#;

pub(crate) fn empty_disk(folder: &Path, name: &str, options: &[&str]) -> PathBuf {
    let create = r#"umask 022; exec qemu-img create -q -f qcow2 "$@" 16M"#;
    output_of(
        Command::new("sh")
            .args(["-c", create, "sh"])
            .args(options)
            .arg(name)
            .current_dir(folder),
    );
    folder.join(name)
}

pub(crate) fn disk_of(host: &Host, number: u8) -> PathBuf {
    host.volume(number).join("disk.qcow2")
}

pub(crate) fn start_of_disk(host: &Host, number: u8) -> String {
    let input = disk_of(host, number);
    let output = host.scratch.0.join("sector");
    let files = [
        format!("if={}", input.display()),
        format!("of={}", output.display()),
    ];
    output_of(
        Command::new("qemu-img")
            .args(["dd", "-U", "-f", "qcow2", "bs=512", "count=1"])
            .args(files),
    );
    fs::read_to_string(output)
        .unwrap()
        .trim_end_matches('\0')
        .to_owned()
}

#[test]
fn a_machine_boots_is_read_back_and_stops_gracefully() {
    require_root!();
    let kernel = Path::new(WORKSPACE).join("target/tools/guest-kernel");
    if !kernel.join("vmlinuz").exists() {
        return not_run("`make setup-test` on Debian fetches the kernel");
    }
    let mut host = Host::new(StoreKind::Qcow2);
    output_of(
        Command::new("sh")
            .args(["-c", PACK_INITRD_SCRIPT])
            .arg(kernel)
            .args([INIT, SIP_RESPONDER_SOURCE])
            .current_dir(&host.scratch.0),
    );
    empty_disk(&host.scratch.0, "disk.qcow2", &[]);
    host.ok(make(epoch_token(1), image(&host.scratch.0), None));
    assert_eq!(host.start(1), running(1));
    let in_guest = |script: &str| in_machine(&host, script);
    wait_until("the guest has the address", || {
        in_guest("cat /sys/class/net/eth0/address").trim() == mac(1).to_string()
    });

    host.run("ip link delete br9");
    host.start(1);
    wait_until("it is plugged in again", || host.reaches("10.9.0.1"));

    its_filter_follows_its_options(&host, &in_guest);
    its_closed_port_admits_only_the_named(&host);
    // The health checks must leave the deadline on the port.
    renew(&host, HOUR, &[1]);
    it_is_asked_for_sip_by_a_host_without_an_address(&host, &in_guest);
    it_is_unplugged_at_the_end_of_its_lease(&mut host);

    host.ok(EngineRequest::Snapshot(epoch_token(1), point(1)));
    host.refuses(
        EngineRequest::SetMac(epoch_token(1), mac(7)),
        ProblemCode::Invalid,
        "at its next start",
    );
    in_machine(
        &host,
        &format!(
            "(sleep 1; ip link set eth0 address {}) <&- >&- 2>&- & true",
            mac(88)
        ),
    );
    wait_until("the guest's change shows", || {
        host.running()
            == [Running {
                server: server(1),
                mac: Some(mac(88)),
                is_impaired: false,
            }]
    });
    assert!(host.stop(1, 120).unwrap().is_graceful);
    host.ok(make(
        epoch_token(2),
        Contents::Point {
            of: server(1),
            point: point(1),
        },
        None,
    ));
    assert_eq!(
        (start_of_disk(&host, 1), start_of_disk(&host, 2)),
        ("flushed".into(), "booted".into())
    );
}

fn in_machine(host: &Host, script: &str) -> String {
    let send = r#"echo "$0; exit" | busybox nc -w 5 10.9.0.1 23"#;
    String::from_utf8(
        host.command("sh")
            .args(["-c", send, script])
            .output()
            .unwrap()
            .stdout,
    )
    .unwrap()
}

fn it_is_unplugged_at_the_end_of_its_lease(host: &mut Host) {
    let qemu = host.process(1, "qemu.pid");
    let question = [(1, sip(&host.definition(1).nic.unwrap(), 5_060))];
    let end = renew(host, SOON, &[1]);
    host.kill_service();
    wait_for_clock(end);
    assert!(!host.reaches("10.9.0.1"));
    host.start_engine_service(&[]);
    assert_eq!(
        (host.running(), check_health(host, &question)),
        (vec![running(1)], vec![Unknown])
    );
    renew(host, HOUR, &[1]);
    wait_until("it is plugged in again", || host.reaches("10.9.0.1"));
    assert_eq!(host.process(1, "qemu.pid"), qemu);
}

/// A router is the gateway, the filter is on, and every private network is closed to the machine.
fn it_is_asked_for_sip_by_a_host_without_an_address(
    host: &Host,
    in_guest: &dyn Fn(&str) -> String,
) {
    let definition = definition_with_filter_mode(host, 1, AddressFilter::On);
    let nics = [
        definition.nic.clone().unwrap(),
        definition.more_addresses[0].clone(),
    ];
    in_guest("echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad; ip address add fd09::1/64 dev eth0");
    in_guest("ip route add default via 10.9.0.254");
    in_guest("(trap '' HUP; /answer & nc -ll -p 5071 -e head -n 1 /response &) <&- >&- 2>&-");
    reconfigure(host, 1, definition);
    let private_networks = ["10.0.0.0/8", "fd00::/8"]
        .map(|net| net.parse().unwrap())
        .into();
    let isolation = Isolation {
        private_networks,
        ..Isolation::default()
    };
    let before = isolate_and_read_filtered(host, &isolation, 1);
    host.run("ip address flush dev br9");
    let mut router = host
        .command("unshare")
        .args(["--net", "sh", "-ec", ROUTER_SCRIPT])
        .arg(host.namespace_holder_id())
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    count_on_bridge(host);
    for nic in &nics {
        let questions = [5_060, 5_071, 5_075].map(|port| (1, sip(nic, port)));
        // The machine has a default route only for IPv4.
        let reply = if nic.gateway.is_ipv4() {
            Answered
        } else {
            Nearby
        };
        wait_until("it answers over UDP and TCP", || {
            check_health(host, &questions) == [reply, reply, Silent]
        });
    }
    assert_eq!(
        check_health(host, &[(1, HealthProbe::Command("true".to_owned()))]),
        [Unknown]
    );
    assert!(is_bridge_quiet(host));
    assert_eq!(isolate_and_read_filtered(host, &isolation, 1), before);

    isolate_and_read_filtered(host, &Isolation::default(), 1);
    a_machine_s_peers_are_woken(
        host,
        &definition_with_filter_mode(host, 1, AddressFilter::On),
    );
    wait_until("it still answers", || {
        check_health(host, &[(1, sip(&nics[0], 5_060))]) == [Answered]
    });

    assert!(router.wait().unwrap().success());
    host.run("ip address add 10.9.0.254/24 dev br9");
    reconfigure(
        host,
        1,
        definition_with_filter_mode(host, 1, AddressFilter::Off),
    );
    wait_until("the host reaches it again", || host.reaches("10.9.0.1"));
}

fn its_filter_follows_its_options(host: &Host, in_guest: &dyn Fn(&str) -> String) {
    assert_eq!(
        filtered(host, 1),
        [],
        "an ordinary machine, and QEMU's announcements"
    );
    reconfigure(
        host,
        1,
        definition_with_filter_mode(host, 1, AddressFilter::On),
    );
    in_guest("ip address add 10.9.0.99/24 dev eth0");
    wait_until("the foreign address is reported", || {
        assert!(!host.reaches("10.9.0.99"));
        filtered(host, 1) == [Filtered::Address([10, 9, 0, 99].into())]
    });
    wait_until("its own address works", || host.reaches("10.9.0.1"));
    reconfigure(
        host,
        1,
        definition_with_filter_mode(host, 1, AddressFilter::Off),
    );
    wait_until("the foreign address passes", || host.reaches("10.9.0.99"));
}

fn its_closed_port_admits_only_the_named(host: &Host) {
    let open_shell_to = |source: &str| {
        let from = vec![source.parse().unwrap()];
        let rules = vec![PortRule {
            protocol: Protocol::Tcp,
            ports: PortRange::single(23),
            from,
        }];
        let mut definition = definition_with_filter_mode(host, 1, AddressFilter::Off);
        definition.options.push(ServerOption::Ports(InboundPorts {
            rules,
            closes_others: true,
        }));
        reconfigure(host, 1, definition);
    };
    open_shell_to("192.0.2.0/24");
    wait_until("a ping is answered", || host.reaches("10.9.0.1"));
    assert_eq!(in_machine(host, "echo reached"), "");
    open_shell_to("10.9.0.254");
    wait_until("the named address reaches it", || {
        in_machine(host, "echo reached") == "reached\n"
    });
    reconfigure(
        host,
        1,
        definition_with_filter_mode(host, 1, AddressFilter::Off),
    );
}

#[test]
fn a_disk_that_names_other_files_is_refused_and_emulation_must_be_allowed() {
    require_root!();
    let host = Host::new(StoreKind::Qcow2);
    let folder = &host.scratch.0;
    let refuses = |path: &Path, expected| {
        host.refuses(
            make(epoch_token(1), image(path), None),
            ProblemCode::Invalid,
            expected,
        )
    };
    let plain = empty_disk(folder, "plain", &[]);
    let backed = empty_disk(folder, "backed", &["-b", "plain", "-F", "qcow2"]);
    refuses(&backed, "has a backing file");
    refuses(
        &empty_disk(folder, "split", &["-o", "data_file=data"]),
        "has an external data file",
    );
    refuses(&folder.join("data"), "has no known format");
    refuses(folder, "vmlinuz");
    host.refuses(
        make_template(epoch_token(1), "busybox"),
        ProblemCode::Invalid,
        "no virtual machine",
    );

    host.ok(make(epoch_token(1), image(&plain), None));
    let EngineResponse::Capabilities(capabilities) = host.ok(EngineRequest::Capabilities) else {
        panic!("another answer")
    };
    let start = EngineRequest::Start(
        epoch_token(1),
        RunConfig {
            may_emulate: false,
            ..host.definition(1)
        },
    );
    let check = requirements_request(&host, |needs| {
        (needs.definition.may_emulate, needs.point) = (false, None)
    });
    if capabilities.virtualization == Virtualization::Active {
        host.ok(check);
        host.ok(start);
        host.stop(1, 0);
    } else {
        host.refuses(check, ProblemCode::Missing, "allow emulation");
        host.refuses(
            start,
            ProblemCode::Missing,
            &capabilities.virtualization.to_string(),
        );
    }
    // A snapshot from another host could have such a disk.
    fs::copy(backed, disk_of(&host, 1)).unwrap();
    host.refuses(
        EngineRequest::Start(epoch_token(1), host.definition(1)),
        ProblemCode::Invalid,
        "has a backing file",
    );
}
