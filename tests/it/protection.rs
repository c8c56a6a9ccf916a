//! Changes to the protection of a running cluster: country blocks, panic-open, excluded hosts, and
//! the cost of an idle firewall.
#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they write files"
)]

use std::net::{IpAddr, Ipv4Addr, UdpSocket};

use ipnet::IpNet;
use traffic::namespaces::DemoNamespace;

use crate::cluster::Cluster;
use crate::geo::digest_of;
use crate::support::{Scratch, may_make_namespaces, output_of, thread_in, wait_until};
use crate::wire::now;
use crate::wire_cluster::WireCluster;

#[test]
fn an_idle_firewall_thread_uses_little_processor_time() {
    let cluster = Cluster::start(1);
    wait_until("the host has run for a while", || {
        cluster.thread_cpu_and_age_ticks(0, "firewall").1 > 500
    });
    let (used, elapsed) = cluster.thread_cpu_and_age_ticks(0, "firewall");
    assert!(
        used * 10 < elapsed,
        "the firewall thread used {used} of {elapsed} ticks"
    );
}

/// Countries for all other networks.
const OTHERS: [&str; 24] = [
    "AR", "AT", "AU", "BE", "BR", "CA", "CH", "CL", "CZ", "DK", "ES", "FI", "FR", "GB", "IE", "IN",
    "IT", "JP", "NL", "NO", "PL", "PT", "SE", "US",
];

#[test]
fn a_country_block_that_affects_the_operator_needs_confirmation() {
    const TEST: &str = "a_country_block_that_affects_the_operator_needs_confirmation";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let folder = Scratch::new("shield");
    let file = folder.path().join("countries.mmdb");
    // This machine in DE, the attacker in CN, and many other networks: a plausible database must be
    // large.
    let places = (1..224).map(|first| {
        (
            first,
            if first == 127 {
                "DE"
            } else if first == 10 {
                "CN"
            } else {
                OTHERS[first % OTHERS.len()]
            },
        )
    });
    let networks: Vec<(IpNet, &str)> = places
        .map(|(first, country)| (format!("{first}.0.0.0/8").parse().unwrap(), country))
        .collect();
    // Newer than a database that may be installed on this machine.
    std::fs::write(&file, sensors::fuzzing::sample_countries(&networks, now())).unwrap();
    let run = |words: &[&str]| {
        let done = cluster
            .palisade(DemoNamespace::Host1, words)
            .output()
            .unwrap();
        String::from_utf8([done.stdout, done.stderr].concat()).unwrap()
    };
    let printed = run(&[
        "geo",
        "update",
        "--confirm",
        "--file",
        file.to_str().unwrap(),
    ]);
    assert!(
        printed.contains("all hosts switch to the database"),
        "{printed}"
    );
    let refusal = "would lock out your own address 127.0.0.1 (DE)";
    // Until the new database is in use, an installed one may give other countries.
    let digest = digest_of(&file);
    wait_until("every host uses the database", || {
        cluster
            .status(DemoNamespace::Host1)
            .to_string()
            .matches(&digest)
            .count()
            == 3
    });
    let refused = run(&["settings", "geo", "deny", "CN", "DE"]);
    assert!(refused.contains(refusal), "{refused}");
    assert!(run(&["settings", "show"]).contains("geo: off"));

    let tried = run(&["settings", "geo", "deny", "cn", "de", "--confirm"]);
    assert!(
        tried.contains("geo: deny CN, DE") && tried.contains("palisade settings confirm"),
        "{tried}"
    );
    let holds = |place| cluster.rules(place).contains("10.0.0.0/8");
    wait_until("every kernel holds the country's networks", || {
        DemoNamespace::HOSTS.map(holds) == [true; 3]
    });
    let victim = DemoNamespace::Host1.ipv4().unwrap();
    let has_counted_drops = || {
        let rules = cluster.rules(DemoNamespace::Host1);
        let counter = rules
            .split("counter countries4")
            .nth(1)
            .unwrap()
            .trim_start_matches(" {")
            .trim_start();
        !counter.starts_with("packets 0 ")
    };
    wait_until("the attacker's packets are dropped by country", || {
        let send = format!("echo hello > /dev/udp/{victim}/5060");
        output_of(
            cluster
                .network
                .command_in(DemoNamespace::Attacker, "/bin/bash")
                .args(["-c", &send]),
        );
        has_counted_drops()
    });
    wait_until("hosts stay connected, whatever their country", || {
        cluster.is_whole()
    });

    assert!(run(&["settings", "confirm"]).contains("the countries are confirmed"));
    assert!(run(&["settings", "confirm"]).contains("no change is on trial"));
    assert!(run(&["settings", "geo", "off"]).contains("geo: off"));
    wait_until("every kernel has removed the networks", || {
        DemoNamespace::HOSTS.map(holds) == [false; 3]
    });
}

#[test]
fn panic_open_stops_all_drops_of_a_host_and_is_logged() {
    const TEST: &str = "panic_open_stops_all_drops_of_a_host_and_is_logged";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let attacker: IpAddr = "198.51.100.7".parse().unwrap();
    let holds = || DemoNamespace::HOSTS.map(|place| cluster.kernel_blocks(place, attacker));
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["block", &attacker.to_string()]));
    wait_until("every kernel drops it", || holds() == [true; 3]);

    let printed = output_of(&mut cluster.palisade(
        DemoNamespace::Host2,
        &["panic-open", "--note", "phones are silent"],
    ));
    assert!(printed.contains("drops nothing any more"), "{printed}");
    assert!(
        !cluster.rules(DemoNamespace::Host2).contains("palisade"),
        "the table is gone at once"
    );
    let status = || cluster.status(DemoNamespace::Host1).to_string();
    wait_until("the other hosts see the reason", || {
        status().contains("made this host drop nothing (phones are silent)")
    });
    output_of(&mut cluster.palisade(DemoNamespace::Host1, &["block", "198.51.100.8"]));
    wait_until("the other hosts still drop", || {
        cluster.kernel_blocks(DemoNamespace::Host3, "198.51.100.8".parse().unwrap())
    });
    assert!(!cluster.rules(DemoNamespace::Host2).contains("palisade"));
    let explained =
        || output_of(&mut cluster.palisade(DemoNamespace::Host2, &["explain", "198.51.100.8"]));
    wait_until("`explain` shows that this host drops nothing", || {
        explained().starts_with("This host drops nothing since ")
    });
    assert!(
        explained().contains("opened it (\"phones are silent\")"),
        "{}",
        explained()
    );

    output_of(&mut cluster.palisade(DemoNamespace::Host2, &["panic-open", "--end"]));
    wait_until("the host drops all blocked addresses again", || {
        holds() == [true; 3]
    });
    let log = || {
        let data = cluster.data(DemoNamespace::Host1);
        let words = ["log", "dump", "--data", data.to_str().unwrap()];
        output_of(
            cluster
                .network
                .command_in(DemoNamespace::Host1, crate::wire_cluster::binary())
                .args(words),
        )
    };
    wait_until("both changes are in the log", || {
        log().matches("HostSwitched").count() == 2
    });
    assert!(log().contains("phones are silent"));
    let notes = ["first", "second", "third"];
    for note in notes {
        output_of(&mut cluster.palisade(DemoNamespace::Host2, &["panic-open", "--note", note]));
        output_of(&mut cluster.palisade(DemoNamespace::Host2, &["panic-open", "--end"]));
    }
    wait_until(
        "the log has each change, also one that ended before the host noticed it",
        || {
            let log = log();
            notes.iter().all(|note| log.contains(note)) && log.matches("HostSwitched").count() == 8
        },
    );
    wait_until("the host has its table back", || holds() == [true; 3]);
}

/// A socket in the given namespace.
fn socket_in(cluster: &WireCluster, place: DemoNamespace, port: u16) -> UdpSocket {
    let bind = move || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).unwrap();
    let socket = thread_in(&cluster.network, place, bind).join().unwrap();
    socket.set_nonblocking(true).unwrap();
    socket
}

/// Sends an attack tool's request to the SIP port of a host.
fn send_scanner_request(sender: &UdpSocket, host: DemoNamespace) {
    let victim = host.ipv4().unwrap();
    let from =
        "f: <sip:1@x>;tag=1\r\nt: <sip:1@x>\r\ni: a@x\r\nCSeq: 1 OPTIONS\r\nMax-Forwards: 70\r\n";
    let via = "v: SIP/2.0/UDP x;branch=z9hG4bK1\r\nUser-Agent: friendly-scanner\r\nl: 0\r\n\r\n";
    let request = format!("OPTIONS sip:1@{victim} SIP/2.0\r\n{from}{via}");
    sender.send_to(request.as_bytes(), (victim, 5_060)).unwrap();
}

/// Asserts that a host drops what this sender sends, and that none of it reaches the SIP port.
fn assert_dropped(
    cluster: &WireCluster,
    sender: &UdpSocket,
    host: DemoNamespace,
    port: &UdpSocket,
) {
    while port.recv(&mut [0; 2_048]).is_ok() {}
    let before = cluster.dropped_packets(host);
    wait_until("the host drops the attacker's packets", || {
        send_scanner_request(sender, host);
        before < cluster.dropped_packets(host)
    });
    assert!(
        port.recv(&mut [0; 2_048]).is_err(),
        "{host} let a packet through"
    );
}

#[test]
fn an_attacker_gets_through_on_an_excluded_host_only() {
    const TEST: &str = "an_attacker_gets_through_on_an_excluded_host_only";
    if !may_make_namespaces(TEST) {
        return;
    }
    let mut cluster = WireCluster::start();
    let ports = DemoNamespace::HOSTS.map(|place| socket_in(&cluster, place, 5_060));
    let [attacker, scanner] =
        [DemoNamespace::Attacker, DemoNamespace::Office].map(|place| socket_in(&cluster, place, 0));
    let [attacker_address, scanner_address] = [DemoNamespace::Attacker, DemoNamespace::Office]
        .map(|place| IpAddr::from(place.ipv4().unwrap()));
    let holds = |cluster: &WireCluster, source| {
        DemoNamespace::HOSTS.map(|place| cluster.kernel_blocks(place, source))
    };
    output_of(&mut cluster.palisade(
        DemoNamespace::Host1,
        &["block", &attacker_address.to_string()],
    ));
    wait_until("every kernel drops the attacker", || {
        holds(&cluster, attacker_address) == [true; 3]
    });
    assert_dropped(&cluster, &attacker, DemoNamespace::Host2, &ports[1]);

    let printed = output_of(&mut cluster.palisade(
        DemoNamespace::Host1,
        &["host", "exclude", "host2", "--note", "another firewall"],
    ));
    assert!(printed.contains("drops nothing any more"), "{printed}");
    let wait_until_gets_through = |sender: &UdpSocket| {
        wait_until("the attacker gets through on the excluded host", || {
            send_scanner_request(sender, DemoNamespace::Host2);
            ports[1].recv(&mut [0; 2_048]).is_ok()
        });
    };
    wait_until_gets_through(&attacker);
    assert_dropped(&cluster, &attacker, DemoNamespace::Host1, &ports[0]);
    assert_dropped(&cluster, &attacker, DemoNamespace::Host3, &ports[2]);

    // A new attacker is found on the excluded host, which does not drop it for a moment either.
    wait_until("the other hosts drop what the excluded one finds", || {
        send_scanner_request(&scanner, DemoNamespace::Host2);
        holds(&cluster, scanner_address) == [true, false, true]
    });
    wait_until_gets_through(&scanner);

    cluster.reboot(DemoNamespace::Host2, |configuration| configuration);
    let is_excluded = |observer| {
        let status = cluster.status(observer);
        let host = &status["hosts"][1];
        let reason = host["firewall"]["reason"].as_str().unwrap_or_default();
        !status["leader"].is_null()
            && host["status"] == "active"
            && host["firewall"]["mode"] == "watch-only"
            && host["excluded"]["note"] == "another firewall"
            && reason.contains("excluded this host from protection (another firewall)")
    };
    // Another host may still show the status that it received before the restart.
    wait_until("the host is excluded after a restart", || {
        is_excluded(DemoNamespace::Host2) && is_excluded(DemoNamespace::Host3)
    });
    wait_until_gets_through(&attacker);
    assert_eq!(holds(&cluster, attacker_address), [true, false, true]);

    output_of(&mut cluster.palisade(DemoNamespace::Host3, &["host", "include", "host2"]));
    wait_until("every kernel drops the attacker again", || {
        holds(&cluster, attacker_address) == [true; 3]
    });
    assert_dropped(&cluster, &attacker, DemoNamespace::Host2, &ports[1]);
}
