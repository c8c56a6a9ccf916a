//! `palisade selftest` with real hosts and telephone systems behind a bridge, behind a route and on
//! the host itself; and the faults that it must detect.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and threads"
)]

use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use traffic::namespaces::{DemoNamespace, Namespaces};

use crate::cluster::Cluster;
use crate::support::{KilledOnDrop, may_make_namespaces, output_of, thread_in, wait_until};
use crate::wire_cluster::WireCluster;

/// One system behind a bridge of host 1, one behind a route, and host 1 itself.
const SYSTEMS: [&str; 3] = ["10.77.0.20:5060", "192.168.77.2:5060", "10.77.0.11:5060"];
const PROTECTS: &str = "[sensor]\nprotects = [\"10.77.0.20\", \"192.168.77.2:5060\"]\n";

/// Telephone systems that respond to requests until dropped.
struct Systems {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
}

impl Systems {
    fn start(network: &Namespaces) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let threads = [
            DemoNamespace::Host1,
            DemoNamespace::Office,
            DemoNamespace::Attacker,
        ]
        .map(|namespace| {
            let stop = Arc::clone(&stop);
            thread_in(network, namespace, move || answer_requests(&stop))
        });
        Self {
            stop,
            threads: threads.into(),
        }
    }
}

impl Drop for Systems {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            drop(thread.join());
        }
    }
}

/// Responds to each request with the request's own headers, as RFC 3261 requires.
fn answer_requests(stop: &AtomicBool) {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 5060)).unwrap();
    socket
        .set_read_timeout(Some(Duration::from_millis(50)))
        .unwrap();
    let mut bytes = [0; 4_096];
    while !stop.load(Ordering::Relaxed) {
        let Ok((length, from)) = socket.recv_from(&mut bytes) else {
            continue;
        };
        let text = String::from_utf8_lossy(&bytes[..length]);
        let Some((_, headers)) = text.split_once("\r\n") else {
            continue;
        };
        let _sent = socket.send_to(format!("SIP/2.0 200 OK\r\n{headers}").as_bytes(), from);
    }
}

/// Turns the office into a guest on a bridge of host 1, and the attacker's namespace into a routed
/// guest.
fn connect_guests(network: &Namespaces) {
    let ip = |place: DemoNamespace, arguments: &str| {
        let namespace = network.name(place);
        output_of(
            Command::new("ip")
                .args(["-n", &namespace])
                .args(arguments.split(' ')),
        );
    };
    for (place, device) in [
        (DemoNamespace::Office, "guest0"),
        (DemoNamespace::Attacker, "routed0"),
    ] {
        let namespace = network.name(place);
        ip(place, "link set eth0 down");
        ip(
            DemoNamespace::Host1,
            &format!("link add {device} type veth peer name eth1 netns {namespace}"),
        );
        ip(DemoNamespace::Host1, &format!("link set {device} up"));
        ip(place, "link set eth1 up");
    }
    ip(
        DemoNamespace::Host1,
        "link add br1 type bridge forward_delay 0",
    );
    ip(DemoNamespace::Host1, "link set br1 up");
    ip(DemoNamespace::Host1, "address flush dev eth0");
    ip(DemoNamespace::Host1, "link set eth0 master br1");
    ip(DemoNamespace::Host1, "link set guest0 master br1");
    ip(DemoNamespace::Host1, "address add 10.77.0.11/24 dev br1");
    ip(DemoNamespace::Office, "address add 10.77.0.20/24 dev eth1");
    ip(
        DemoNamespace::Host1,
        "address add 192.168.77.1/24 dev routed0",
    );
    ip(
        DemoNamespace::Attacker,
        "address add 192.168.77.2/24 dev eth1",
    );
    ip(
        DemoNamespace::Attacker,
        "route add default via 192.168.77.1",
    );
    for tester in [DemoNamespace::Host2, DemoNamespace::Host3] {
        ip(tester, "route add 192.168.77.0/24 via 10.77.0.11");
    }
    let forward = "echo 1 > /proc/sys/net/ipv4/ip_forward";
    output_of(
        network
            .command_in(DemoNamespace::Host1, "/bin/sh")
            .args(["-c", forward]),
    );
}

fn start() -> (WireCluster, Systems) {
    let network = Namespaces::create().unwrap();
    connect_guests(&network);
    let systems = Systems::start(&network);
    let cluster = WireCluster::start_on(network, |text| text.replace("[sensor]\n", PROTECTS));
    (cluster, systems)
}

/// The exit code and the output.
fn code_and_output(
    Output {
        status,
        stdout,
        stderr,
    }: Output,
) -> (Option<i32>, String) {
    (
        status.code(),
        String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned(),
    )
}

fn selftest(
    cluster: &WireCluster,
    namespace: DemoNamespace,
    arguments: &[&str],
) -> (Option<i32>, String) {
    code_and_output(
        cluster
            .palisade(namespace, &[&["selftest"], arguments].concat())
            .output()
            .unwrap(),
    )
}

/// Whether the line of a system contains this text.
fn line_contains(text: &str, system: &str, what: &str) -> bool {
    text.lines()
        .any(|line| line.starts_with(system) && line.contains(what))
}

#[test]
fn the_self_test_covers_bridged_routed_and_local_systems() {
    if !may_make_namespaces("selftest::the_self_test_covers_bridged_routed_and_local_systems") {
        return;
    }
    let (mut cluster, _systems) = start();
    let (code, output) = selftest(&cluster, DemoNamespace::Host1, &[]);
    assert!(
        code == Some(0)
            && SYSTEMS
                .iter()
                .all(|system| line_contains(&output, system, "passed")),
        "{code:?} {output}"
    );
    let (code, output) = selftest(
        &cluster,
        DemoNamespace::Host2,
        &["host1", "--format", "json"],
    );
    assert!(
        code == Some(0) && output.matches("\"outcome\":\"passed\"").count() == 3,
        "{code:?} {output}"
    );
    wait_until("another host shows the result", || {
        let status = code_and_output(
            cluster
                .palisade(DemoNamespace::Host3, &["cluster", "status"])
                .output()
                .unwrap(),
        )
        .1;
        SYSTEMS.iter().all(|system| {
            line_contains(
                &status,
                "host1: ",
                &format!("{system} is protected, tested 20"),
            )
        })
    });

    check_unprotected_traffic(&cluster);
    deny_new_address(&cluster, "10.77.0.121");
    assert!(!is_answered(&cluster, "10.77.0.121"));

    output_of(&mut cluster.palisade(
        DemoNamespace::Host2,
        &["host", "exclude", "host1", "--note", "repairs"],
    ));
    let watches =
        || cluster.status(DemoNamespace::Host1)["hosts"][0]["firewall"]["mode"] == "watch-only";
    wait_until("the host is excluded", watches);
    let (code, output) = selftest(&cluster, DemoNamespace::Host1, &[]);
    let is_explained = |system| {
        line_contains(
            &output,
            system,
            "excluded this host from protection (repairs)",
        )
    };
    assert!(
        code == Some(1) && SYSTEMS.into_iter().all(is_explained),
        "{output}"
    );
    output_of(&mut cluster.palisade(DemoNamespace::Host2, &["host", "include", "host1"]));
    wait_until("the host blocks again", || cluster.is_whole());

    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["settings", "mode", "watch"]));
    wait_until("the host only watches", watches);
    let (code, output) = selftest(&cluster, DemoNamespace::Host1, &[]);
    assert!(
        code == Some(1)
            && SYSTEMS
                .iter()
                .all(|system| line_contains(&output, system, "NOT protected")),
        "{output}"
    );
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["settings", "mode", "block"]));
    wait_until("the hosts block again", || cluster.is_whole());

    let status = |cluster: &WireCluster| {
        code_and_output(
            cluster
                .palisade(DemoNamespace::Host3, &["status"])
                .output()
                .unwrap(),
        )
        .1
    };
    assert!(
        !status(&cluster).contains("no effect"),
        "a block that works proves no failure"
    );

    // Another program keeps emptying the table.
    let flush = "while :; do nft flush table netdev palisade; done";
    let shell = cluster
        .network
        .command_in(DemoNamespace::Host1, "/bin/sh")
        .args(["-c", flush])
        .stderr(Stdio::null())
        .spawn();
    let _flushing = KilledOnDrop(shell.unwrap());
    let (code, output) = selftest(&cluster, DemoNamespace::Host1, &[]);
    assert!(
        code == Some(1)
            && SYSTEMS
                .iter()
                .all(|system| line_contains(&output, system, "NOT protected")),
        "{output}"
    );
    drop(_flushing);

    // The firewall covers only the guest's port of the bridge, but attackers arrive through another
    // port.
    cluster.reboot(DemoNamespace::Host1, |text| {
        text.replace(
            "[firewall]\ndevices = [\"eth0\"]",
            "[firewall]\ndevices = [\"guest0\"]",
        )
    });
    wait_until("the host is connected again", || cluster.is_whole());
    let (code, output) = selftest(&cluster, DemoNamespace::Host1, &[]);
    let is_open =
        line_contains(&output, SYSTEMS[0], "NOT protected") && output.contains("firewall.devices");
    assert!(code == Some(1) && is_open, "{output}");

    deny_new_address(&cluster, "10.77.0.122");
    wait_until("another host says that the block has no effect", || {
        assert!(is_answered(&cluster, "10.77.0.122"));
        let status = status(&cluster);
        line_contains(
            &status,
            "- host1",
            "blocks have no effect at 10.77.0.20:5060",
        ) && status.contains("dropped on 2 of 3 hosts; on 1 a telephone system still answers them")
    });
}

/// Adds an address to the wire, and puts it on the denylist.
fn deny_new_address(cluster: &WireCluster, source: &str) {
    let mut ip = Command::new("ip");
    ip.args([
        "-n",
        &cluster.network.name(DemoNamespace::Wire),
        "address",
        "add",
    ]);
    output_of(ip.args([&format!("{source}/24"), "dev", "br0"]));
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["deny", source]));
    wait_until("the kernel holds the address", || {
        let mut nft = cluster
            .network
            .command_in(DemoNamespace::Host1, "/usr/sbin/nft");
        output_of(nft.args(["list", "set", "netdev", "palisade", "denied4"])).contains(source)
    });
}

/// Whether the bridged guest answers twenty requests from an address of the wire.
fn is_answered(cluster: &WireCluster, source: &'static str) -> bool {
    let ask = move || {
        let socket = UdpSocket::bind((source, 0)).unwrap();
        let local_address = socket.local_addr().unwrap();
        socket
            .set_read_timeout(Some(Duration::from_secs(2)))
            .unwrap();
        (0..20).all(|number| {
            let request = format!(
                "OPTIONS sip:pbx SIP/2.0\r\nVia: SIP/2.0/UDP {local_address};branch=z9hG4bK{number}\r\n\
                 From: <sip:1@pbx>;tag=1\r\nTo: <sip:1@pbx>\r\nCall-ID: {number}@{local_address}\r\nCSeq: 1 OPTIONS\r\n\r\n"
            );
            socket.send_to(request.as_bytes(), SYSTEMS[0]).unwrap();
            socket.recv(&mut [0; 1_024]).is_ok()
        })
    };
    thread_in(&cluster.network, DemoNamespace::Wire, ask)
        .join()
        .unwrap()
}

/// The guest answers on another port, and has a phone that uses TLS. Another host names both.
fn check_unprotected_traffic(cluster: &WireCluster) {
    // The machine of host 2 is the phone. Its first address is the cluster's own.
    let phone = IpAddr::from([10, 77, 0, 120]);
    cluster
        .network
        .add_addresses(DemoNamespace::Host2, [phone])
        .unwrap();
    let serve = move || {
        let socket = UdpSocket::bind("10.77.0.20:5160").unwrap();
        socket
            .send_to(b"SIP/2.0 200 OK\r\n\r\n", (phone, 40_000))
            .unwrap();
        TcpListener::bind("10.77.0.20:5061").unwrap()
    };
    let _listener = thread_in(&cluster.network, DemoNamespace::Office, serve)
        .join()
        .unwrap();
    let call = move || {
        let mut socket = TcpStream::connect("10.77.0.20:5061").unwrap();
        // The sensor reads only the headers of records: a ClientHello, its Finished, and data.
        let record = |kind| [&[kind, 3, 3, 0, 80, 1][..], &[7; 79]].concat();
        socket
            .write_all(&[22, 23, 23].map(record).concat())
            .unwrap();
    };
    let route = |verb| {
        let mut ip = Command::new("ip");
        ip.args([
            "-n",
            &cluster.network.name(DemoNamespace::Host2),
            "route",
            verb,
        ]);
        output_of(ip.args("10.77.0.20 dev eth0 src 10.77.0.120".split(' ')))
    };
    route("add");
    thread_in(&cluster.network, DemoNamespace::Host2, call)
        .join()
        .unwrap();
    route("delete");

    let output_of_command =
        |place, command| code_and_output(cluster.palisade(place, &[command]).output().unwrap()).1;
    let tls = "TLS is not seen at 10.77.0.20:5061";
    let port = "not seen at 10.77.0.20:5160";
    wait_until("another host names both ports", || {
        let status = output_of_command(DemoNamespace::Host3, "status");
        // Host 2 may have seen the same, and then shares the line.
        line_contains(&status, "- host1", tls) && line_contains(&status, "- host1", port)
    });
    let doctor = output_of_command(DemoNamespace::Host1, "doctor");
    assert!(
        line_contains(&doctor, "limited  tls", tls)
            && line_contains(&doctor, "limited  ports", port),
        "{doctor}"
    );
    assert!(
        doctor.contains("`palisade settings set sip_ports 5060,5160`"),
        "{doctor}"
    );
    output_of(&mut cluster.palisade(
        DemoNamespace::Host1,
        &["settings", "set", "sip_ports", "5060,5160"],
    ));
    wait_until("the port is watched", || {
        !output_of_command(DemoNamespace::Host1, "status").contains(port)
    });
}

#[test]
fn a_killed_self_test_leaves_no_drop_rule() {
    if !may_make_namespaces("selftest::a_killed_self_test_leaves_no_drop_rule") {
        return;
    }
    let (cluster, _systems) = start();
    let dropped = || {
        let mut nft = cluster
            .network
            .command_in(DemoNamespace::Host1, "/usr/sbin/nft");
        output_of(nft.args(["list", "set", "netdev", "palisade", "probe4"])).contains("elements")
    };
    let begin = || {
        let mut command = cluster.palisade(DemoNamespace::Host1, &["selftest"]);
        let command = KilledOnDrop(
            command
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        );
        wait_until("the kernel drops the tester's packets", dropped);
        command
    };
    let command = begin();
    let (code, output) = selftest(&cluster, DemoNamespace::Host2, &["host1"]);
    assert!(
        code == Some(3) && output.contains("is being tested already"),
        "{code:?} {output}"
    );
    drop(command);
    wait_until("the host ends the test without the command", || !dropped());
    wait_until("the host can be tested again", || {
        selftest(&cluster, DemoNamespace::Host1, &[]).0 == Some(0)
    });

    let _command = begin();
    cluster.signal(DemoNamespace::Host1, "KILL");
    wait_until("the kernel ends the drop rule without the host", || {
        !dropped()
    });
}

#[test]
fn a_single_host_asks_for_a_second_one_to_test_it() {
    let cluster = Cluster::start(1);
    let (code, output) = code_and_output(cluster.palisade(0, &["selftest"]));
    assert!(
        code == Some(3) && output.contains("palisade cluster token"),
        "{code:?} {output}"
    );
}
