//! The processes of a host: what each may do, and what it costs when one panics or is killed.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they read /proc and send signals"
)]

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Command;

use log_format::codec::encode_state;
use log_format::event::PortRange;
use sensors::LiveCapture;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool};
use traffic::namespaces::{DemoNamespace, Namespaces};
use traffic::stop::Stop;

use crate::metrics::first_host_sum;
use crate::support::{
    KilledOnDrop, Scratch, may_make_namespaces, output_of, thread_in, wait_until,
};
use crate::traffic::{Registrar, attack_options, guess_options, with_accounts};
use crate::wire_cluster::{WireCluster, binary};

/// Bits of capabilities (capabilities(7)).
const NET_ADMIN: u64 = 1 << 12;
const NET_RAW: u64 = 1 << 13;
const BPF_AND_PERFMON: u64 = 1 << 39 | 1 << 38;
const SYS_NICE: u64 = 1 << 23;
const SYS_PTRACE_AND_DAC_READ_SEARCH: u64 = 1 << 19 | 1 << 2;
/// A build with debug assertions panics in the SIP reader on this.
const POISON: &[u8] =
    b"OPTIONS sip:planted-panic@pbx SIP/2.0\r\nCall-ID: 1\r\nCSeq: 1 OPTIONS\r\n\r\n";
const POISON_PACKETS: u32 = 100;
const HOST: DemoNamespace = DemoNamespace::Host1;

fn field(text: &str, name: &str) -> String {
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix(name))
        .unwrap();
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The live children of a process, by their role.
fn children(parent: u32) -> BTreeMap<String, u32> {
    let child = |id: u32| {
        let status = fs::read_to_string(format!("/proc/{id}/status")).ok()?;
        let line = fs::read_to_string(format!("/proc/{id}/cmdline")).ok()?;
        (field(&status, "PPid:") == parent.to_string())
            .then_some((line.split('\0').nth(2)?.to_owned(), id))
    };
    let ids = fs::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    ids.filter_map(child).collect()
}

/// The processes of a host as the kernel lists them, without the short-lived one that ends flows.
fn processes(cluster: &WireCluster) -> BTreeMap<String, u32> {
    let host = cluster.process_id(HOST);
    let launcher = children(host)["launcher"];
    let mut by_role = children(launcher);
    by_role.retain(|role, _| role != "flows");
    by_role.extend([("host".to_owned(), host), ("launcher".to_owned(), launcher)]);
    by_role
}

fn signal(name: &str, process: u32) {
    output_of(Command::new("/usr/bin/kill").args(["-s", name, &process.to_string()]));
}

/// Sends the passwords with these numbers. The registrar runs only meanwhile: it has the same SIP
/// reader, and would not survive the planted panic.
fn guess_from(cluster: &WireCluster, source: IpAddr, numbers: Range<u32>) {
    let target = SocketAddr::new(HOST.ipv4().unwrap().into(), 5060);
    let start = move || Registrar::start_at(target, with_accounts(1), None);
    let registrar = thread_in(&cluster.network, HOST, start).join().unwrap();
    let options = GuessOptions {
        attack: AttackOptions {
            source: SocketAddr::new(source, 5060),
            ..attack_options()
        },
        ..guess_options(
            target,
            Tool::Fpbx,
            numbers.map(|number| format!("secret{number}")).collect(),
        )
    };
    thread_in(&cluster.network, DemoNamespace::Attacker, move || {
        guess::run(&options, &Stop::new()).unwrap()
    })
    .join()
    .unwrap();
    registrar.end();
}

/// One cluster serves all steps, since its start takes longer than they do.
#[test]
fn each_process_keeps_only_its_rights_and_fails_alone() {
    if !may_make_namespaces("each_process_keeps_only_its_rights_and_fails_alone") {
        return;
    }
    let mut cluster = WireCluster::start();
    let attackers: [IpAddr; 2] = [[10, 77, 0, 101].into(), [10, 77, 0, 102].into()];
    cluster
        .network
        .add_addresses(DemoNamespace::Attacker, attackers)
        .unwrap();
    let first = processes(&cluster);
    check_rights(&cluster, &first);

    let acknowledged: IpAddr = [203, 0, 113, 9].into();
    output_of(&mut cluster.palisade(HOST, &["block", &acknowledged.to_string()]));
    // Signals that a service manager sends to every process end no worker.
    for (_, id) in first.iter().filter(|(role, _)| *role != "host") {
        for name in ["TERM", "HUP", "INT"] {
            signal(name, *id);
        }
    }
    check_planted_panic(&cluster, attackers[0]);
    assert_eq!(processes(&cluster), first, "no process has ended");

    let killed = ["sensor=eth0", "firewall=palisade"];
    for role in killed {
        signal("KILL", first[role]);
    }
    assert!(
        cluster.kernel_blocks(HOST, acknowledged),
        "blocks stay in the kernel without the process"
    );
    wait_until("both are replaced", || {
        let now = processes(&cluster);
        killed
            .into_iter()
            .all(|role| now.get(role).is_some_and(|id| *id != first[role]))
            && cluster.log(HOST).matches("capture started").count() == 2
            && cluster.is_whole()
    });
    let second = processes(&cluster);
    check_rights(&cluster, &second);
    guess_from(&cluster, attackers[1], 0..10);
    for address in [acknowledged, attackers[0], attackers[1]] {
        wait_until("every host drops and lists the address", || {
            let lists = |place| {
                cluster
                    .blocks(place)
                    .iter()
                    .any(|block| block["address"] == address.to_string())
            };
            DemoNamespace::HOSTS
                .into_iter()
                .all(|place| cluster.kernel_blocks(place, address) && lists(place))
        });
    }

    // The new process, confined like the first, notices a flush; the regular convergence does not
    // write this line.
    let noticed = || cluster.log(HOST).contains("table was changed from outside");
    assert!(!noticed(), "the host's own changes need no repair");
    output_of(
        cluster
            .network
            .command_in(HOST, "/usr/sbin/nft")
            .args(["flush", "ruleset"]),
    );
    wait_until("the table is back", || {
        noticed() && cluster.kernel_blocks(HOST, acknowledged)
    });

    cluster.kill(HOST);
    let runs =
        |id: &u32| fs::read(format!("/proc/{id}/cmdline")).is_ok_and(|line| !line.is_empty());
    wait_until("no worker outlives its host", || !second.values().any(runs));
    check_other_sensors(&mut cluster);
}

/// The filters of system calls that a thread has beyond those of this test.
fn added_filters(status: &str) -> u32 {
    let filters = |status: &str| field(status, "Seccomp_filters:").parse::<u32>().unwrap();
    filters(status) - filters(&fs::read_to_string("/proc/thread-self/status").unwrap())
}

/// Reads capabilities and filters of every thread of a process from the kernel.
fn check_threads(role: &str, id: u32, capabilities: u64, filters: u32) {
    let test_status = fs::read_to_string("/proc/thread-self/status").unwrap();
    let mask = |status: &str, name| u64::from_str_radix(&field(status, name), 16).unwrap();
    let limits = fs::read_to_string(format!("/proc/{id}/limits")).unwrap();
    assert_eq!(field(&limits, "Max core file size"), "0 0 bytes", "{role}");
    for thread in fs::read_dir(format!("/proc/{id}/task")).unwrap() {
        let Ok(status) = fs::read_to_string(thread.unwrap().path().join("status")) else {
            continue;
        };
        // Of a thread that has just ended, the kernel shows only a part.
        if field(&status, "Threads:") == "0" || field(&status, "State:").starts_with(['X', 'Z']) {
            continue;
        }
        for set in ["CapPrm:", "CapEff:"] {
            assert_eq!(
                mask(&status, set),
                capabilities & mask(&test_status, set),
                "{role}: {status}"
            );
        }
        assert_eq!(
            [field(&status, "NoNewPrivs:"), field(&status, "Seccomp:")],
            ["1", "2"],
            "{role}"
        );
        assert_eq!(added_filters(&status), filters, "{role}");
    }
}

/// Like [`check_threads`], once the process has all its filters, which it sets last.
fn check_when_confined(role: &str, id: u32, capabilities: u64, filters: u32) {
    let status = || fs::read_to_string(format!("/proc/{id}/status")).unwrap();
    wait_until("the worker has confined itself", || {
        added_filters(&status()) == filters
    });
    check_threads(role, id, capabilities, filters);
}

/// Checks the processes that always run, and compares the result with the output of `doctor`.
fn check_rights(cluster: &WireCluster, processes: &BTreeMap<String, u32>) {
    let firewall = NET_ADMIN | BPF_AND_PERFMON;
    let launcher = firewall | NET_RAW | SYS_NICE | SYS_PTRACE_AND_DAC_READ_SEARCH;
    // Each process with its capabilities and its filters. A worker also has its launcher's filters.
    let expected = [
        ("firewall=palisade", firewall, 2),
        ("host", 0, 1),
        ("launcher", launcher, 1),
        ("sensor=eth0", 0, 2),
    ];
    assert_eq!(
        Vec::from_iter(processes.keys()),
        expected.map(|(role, _, _)| role)
    );
    for (role, capabilities, filters) in expected {
        check_when_confined(role, processes[role], capabilities, filters);
    }
    let line_of = |doctor: &str, role: &str| {
        let name = format!("{} ({}): ", role.replace('=', " "), processes[role]);
        doctor
            .lines()
            .find(|line| line.contains(&name))
            .map(str::to_owned)
    };
    let mut doctor = String::new();
    wait_until("the doctor lists each of them", || {
        doctor = String::from_utf8(cluster.palisade(HOST, &["doctor"]).output().unwrap().stdout)
            .unwrap();
        processes
            .keys()
            .all(|role| line_of(&doctor, role).is_some())
    });
    for (role, capabilities, _) in expected {
        let line = line_of(&doctor, role).unwrap();
        assert_eq!(
            line.contains("no capabilities"),
            capabilities == 0,
            "{line}"
        );
        assert_eq!(
            line.contains("CAP_NET_ADMIN"),
            capabilities & NET_ADMIN != 0,
            "{line}"
        );
        // The kernel shows nothing of Landlock; the rules themselves have a test beside them.
        let has_landlock = doctor.contains("has seccomp and Landlock") && role != "launcher";
        assert!(
            line.ends_with("; seccomp, Landlock") || !has_landlock,
            "{line}"
        );
    }
}

/// Starts the host again with the two sensors that watch no device.
fn check_other_sensors(cluster: &mut WireCluster) {
    let folder = Scratch::new("workers");
    let pipe = folder.path().join("packets");
    output_of(Command::new("/usr/bin/mkfifo").arg(&pipe));
    let sensors = format!(
        "[sensor]\nhep = '127.0.0.1:9060'\nplayback = {:?}",
        pipe.display().to_string()
    );
    cluster.reboot(HOST, |text| {
        text.replace("[sensor]\ndevices = [\"eth0\"]", &sensors)
    });
    // A playback lasts as long as its pipe is open.
    let _opened = fs::OpenOptions::new()
        .read(true)
        .write(true)
        .open(&pipe)
        .unwrap();
    for role in ["hep", "playback"] {
        let find = || {
            let launcher = *children(cluster.process_id(HOST)).get("launcher")?;
            children(launcher).get(role).copied()
        };
        wait_until("the sensor runs", || find().is_some());
        check_when_confined(role, find().unwrap(), 0, 2);
    }

    let doctor =
        || String::from_utf8(cluster.palisade(HOST, &["doctor"]).output().unwrap().stdout).unwrap();
    assert!(doctor().contains("limited  reports    no report has come on 127.0.0.1:9060"));
    let chunk =
        |kind: u8, value: &[u8]| [&[0, 0, 0, kind, 0, 6 + value.len() as u8][..], value].concat();
    let ends = [
        chunk(3, &[10, 77, 0, 101]),
        chunk(4, &[10, 77, 0, 11]),
        chunk(7, &[9, 9]),
        chunk(8, &[19, 197]),
    ];
    let chunks = [
        chunk(1, &[2]),
        chunk(2, &[6]),
        ends.concat(),
        chunk(11, &[1]),
        chunk(15, b"\r\n"),
    ]
    .concat();
    let report = [&b"HEP3\0"[..], &[6 + chunks.len() as u8], &chunks].concat();
    let send = move || {
        UdpSocket::bind("127.0.0.1:0")
            .unwrap()
            .send_to(&report, "127.0.0.1:9060")
            .unwrap()
    };
    thread_in(&cluster.network, HOST, send).join().unwrap();
    let good = "good     reports    1 report received on 127.0.0.1:9060, the last ";
    wait_until("the doctor counts the report", || doctor().contains(good));
}

/// The test acts as the host. The socket is too full for a worker's first message, so each worker
/// blocks right after it has confined itself.
#[test]
fn short_lived_workers_keep_only_their_rights() {
    if !may_make_namespaces("short_lived_workers_keep_only_their_rights") {
        return;
    }
    let network = Namespaces::create().unwrap();
    let no_ports = Vec::<PortRange>::new();
    for (role, settings, capabilities) in [
        ("flows", encode_state(&()), NET_ADMIN),
        ("selftest=lo", encode_state(&(no_ports, [0_u8; 16])), 0),
        (
            "survey",
            encode_state(&Vec::<u64>::new()),
            SYS_PTRACE_AND_DAC_READ_SEARCH,
        ),
    ] {
        let settings = settings.unwrap();
        let (mut ours, mut theirs) = UnixStream::pair().unwrap();
        let no_file = [0; 2];
        let length = u32::try_from(settings.len()).unwrap().to_le_bytes();
        ours.write_all(&[&no_file[..], &length, &settings].concat())
            .unwrap();
        theirs.set_nonblocking(true).unwrap();
        while theirs.write(&[0; 4_096]).is_ok() {}
        theirs.set_nonblocking(false).unwrap();
        let mut command = network.command_in(HOST, binary());
        let worker = KilledOnDrop(
            command
                .args(["worker", role])
                .stdin(OwnedFd::from(theirs))
                .spawn()
                .unwrap(),
        );
        check_when_confined(role, worker.0.id(), capabilities, 1);
    }
}

/// Checks that the sensor keeps its counts across the panics: five guesses before them and five
/// after make ten.
fn check_planted_panic(cluster: &WireCluster, attacker: IpAddr) {
    guess_from(cluster, attacker, 0..5);
    let port = thread_in(&cluster.network, HOST, || {
        UdpSocket::bind("0.0.0.0:5060").unwrap()
    })
    .join()
    .unwrap();
    let poison = || {
        let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
        for _ in 0..POISON_PACKETS {
            socket
                .send_to(POISON, (HOST.ipv4().unwrap(), 5060))
                .unwrap();
        }
    };
    thread_in(&cluster.network, DemoNamespace::Office, poison)
        .join()
        .unwrap();
    wait_until("the panics are counted", || {
        first_host_sum(cluster, "palisade_sensor_panics_total") == f64::from(POISON_PACKETS)
    });
    drop(port);
    assert!(!cluster.kernel_blocks(HOST, attacker));
    guess_from(cluster, attacker, 5..10);
    wait_until("the tenth guess is the last", || {
        cluster.kernel_blocks(HOST, attacker)
    });
    let log = cluster.log(HOST);
    let panic_lines: Vec<&str> = log.lines().filter(|line| line.contains("panic")).collect();
    assert!(
        matches!(panic_lines[..], [line] if line.contains("sip/src/") && line.contains("planted")),
        "{panic_lines:?}"
    );
}

#[test]
fn long_and_short_frames_are_captured_whole_and_in_order() {
    if !may_make_namespaces("long_and_short_frames_are_captured_whole_and_in_order") {
        return;
    }
    let network = Namespaces::create().unwrap();
    let capture = || {
        let socket = UdpSocket::bind("127.0.0.1:5060").unwrap();
        // Around the length of a short slot, and up to that of a long one.
        let lengths: Vec<usize> = (1_800..1_900)
            .flat_map(|length| [length, 100])
            .chain([9_000, 16_000, 1])
            .collect();
        let payloads: Vec<Vec<u8>> = (0..)
            .zip(lengths)
            .map(|(number, length)| vec![number; length])
            .collect();
        for device in ["lo", "any"] {
            let mut capture = LiveCapture::open(
                device,
                &[PortRange {
                    first: 5060,
                    last: 5060,
                }],
            )
            .unwrap();
            for payload in &payloads {
                socket.send_to(payload, "127.0.0.1:5060").unwrap();
            }
            for payload in &payloads {
                wait_until("the next frame comes", || {
                    let Some(frame) = capture.next().unwrap() else {
                        return false;
                    };
                    let is_whole = frame.bytes.len() == frame.original_length as usize;
                    assert!(
                        is_whole && frame.bytes.ends_with(payload),
                        "{device}: {} bytes",
                        payload.len()
                    );
                    true
                });
            }
            assert_eq!(capture.lost_packets().unwrap(), 0);
        }
    };
    thread_in(&network, HOST, capture).join().unwrap();
}

/// Limits the filters of each socket in the host's namespace. Before Linux 6.8 there is only one
/// limit for the machine.
fn limit_filters(network: &Namespaces, bytes: u32) -> bool {
    let limit = move || fs::write("/proc/sys/net/core/optmem_max", bytes.to_string()).is_ok();
    thread_in(network, HOST, limit).join().unwrap()
}

#[test]
fn the_filter_for_any_ports_fits_the_kernel_of_debian_12() {
    if !may_make_namespaces("the_filter_for_any_ports_fits_the_kernel_of_debian_12") {
        return;
    }
    let network = Namespaces::create().unwrap();
    // A kernel without a limit for each namespace has this value already.
    limit_filters(&network, 20_480);
    let capture = || {
        let usual = sensors::Policy::default().watched_ports();
        let more = (0..64).map(|number| PortRange {
            first: 6_000 + 10 * number,
            last: 6_001 + 10 * number,
        });
        let most = [usual.clone(), more.collect()].concat();
        let socket = UdpSocket::bind("127.0.0.1:30000").unwrap();
        let mut capture = LiveCapture::open("lo", &usual).unwrap();
        for (ports, has_marks, port) in [
            (&usual, true, 5060),
            (&most, true, 6_631),
            (&most, false, 6_000),
        ] {
            capture.set_ports(ports, has_marks).unwrap();
            let system = UdpSocket::bind(("127.0.0.1", port)).unwrap();
            socket
                .send_to(b"some audio", socket.local_addr().unwrap())
                .unwrap();
            socket
                .send_to(b"signalling", system.local_addr().unwrap())
                .unwrap();
            wait_until("a frame comes", || {
                capture
                    .next()
                    .unwrap()
                    .inspect(|frame| assert!(frame.bytes.ends_with(b"signalling")))
                    .is_some()
            });
        }
    };
    thread_in(&network, HOST, capture).join().unwrap();
}

#[test]
fn a_filter_that_the_kernel_refuses_is_an_alert_until_it_fits() {
    const TEST: &str = "a_filter_that_the_kernel_refuses_is_an_alert_until_it_fits";
    if !may_make_namespaces(TEST) {
        return;
    }
    let network = Namespaces::create().unwrap();
    if !limit_filters(&network, 2_048) {
        return crate::support::not_run(TEST, "it needs Linux 6.8");
    }
    let cluster = WireCluster::start_on(network, |configuration| configuration);
    let has_alert = || {
        cluster
            .wait_for_answer(HOST, "/alerts")
            .to_string()
            .contains("refuses the capture filter")
    };
    wait_until("the alert is open", has_alert);
    let doctor = cluster.palisade(HOST, &["doctor"]).output().unwrap();
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("net.core.optmem_max"),
        "{doctor:?}"
    );
    limit_filters(&cluster.network, 20_480);
    wait_until("the alert has ended", || !has_alert());
}
