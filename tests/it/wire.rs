//! The demo's network namespaces, and the probe that measures when a kernel begins to drop.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read the clock"
)]

use std::collections::BTreeSet;
use std::io::{ErrorKind, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use log_format::time::Timestamp;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool};
use traffic::namespaces::{DemoNamespace, Namespaces};
use traffic::probe::RunId;
use traffic::probe::prober::{self, ProberOptions};
use traffic::probe::report::{Arrived, first_drop_after};
use traffic::probe::sink;
use traffic::registrar::Incident;
use traffic::stop::Stop;

use crate::support::{may_make_namespaces, output_of, thread_in, wait_until};
use crate::traffic::{Registrar, attack_options, guess_options, with_accounts};

/// Drops and counts the attacker's packets to the SIP port, as the product does.
const BLOCK_RULES: &str =
    "table netdev measured { chain ingress { type filter hook ingress device eth0 priority 0;
    ip saddr 10.77.0.66 udp dport 5060 counter drop; }; }";

#[test]
fn namespaces_carry_an_attack_and_are_removed_completely() {
    if !may_make_namespaces("namespaces_carry_an_attack_and_are_removed_completely") {
        return;
    }
    let before = root_links();
    let mut network = Namespaces::create().unwrap();
    let other = Namespaces::create().unwrap();
    let names: BTreeSet<String> = DemoNamespace::ALL
        .iter()
        .flat_map(|place| [network.name(*place), other.name(*place)])
        .collect();
    assert_eq!(
        names.len(),
        2 * DemoNamespace::ALL.len(),
        "two networks have different names"
    );
    assert!(names.is_subset(&namespaces()));
    assert_eq!(
        root_links(),
        before,
        "no link is visible outside of the namespaces"
    );
    let extra: IpAddr = "10.77.0.101".parse().unwrap();
    network
        .add_addresses(DemoNamespace::Attacker, [extra])
        .unwrap();
    assert!(
        network
            .add_addresses(DemoNamespace::Attacker, [extra])
            .is_err(),
        "errors of `ip` are returned"
    );

    let v6 = IpAddr::from(DemoNamespace::Attacker.ipv6().unwrap());
    for (host, address, attacker) in [
        (
            DemoNamespace::Host1,
            IpAddr::from(DemoNamespace::Host1.ipv4().unwrap()),
            extra,
        ),
        (
            DemoNamespace::Host2,
            IpAddr::from(DemoNamespace::Host2.ipv6().unwrap()),
            v6,
        ),
    ] {
        wait_for_link(&network, address);
        let registrar = registrar_at(&network, host, address);
        let source = SocketAddr::new(attacker, 5060);
        let passwords = (0..10).map(|number| format!("secret{number}")).collect();
        let options = GuessOptions {
            attack: AttackOptions {
                source,
                ..attack_options()
            },
            ..guess_options(registrar.address, Tool::Svcrack, passwords)
        };
        let guesses = thread_in(&network, DemoNamespace::Attacker, move || {
            guess::run(&options, &Stop::new()).unwrap()
        });
        let stats = guesses.join().unwrap();
        assert_eq!((stats.rejected, stats.unanswered), (10, 0), "{address}");
        let tenth = registrar
            .end()
            .1
            .into_iter()
            .find_map(|incident| match incident {
                Incident::Rejected {
                    count: 10, source, ..
                } => Some(source),
                Incident::Rejected { .. } | Incident::Registered { .. } => None,
            });
        assert_eq!(
            tenth,
            Some(attacker),
            "the registrar sees the attacker's own address"
        );
    }
    network.remove().unwrap();
    drop((network, other));
    assert!(names.is_disjoint(&namespaces()));
    assert_eq!(root_links(), before);
}

#[test]
fn the_prober_finds_the_first_dropped_probe() {
    if !may_make_namespaces("the_prober_finds_the_first_dropped_probe") {
        return;
    }
    let network = Namespaces::create().unwrap();
    let address = |place: DemoNamespace| SocketAddr::new(place.ipv4().unwrap().into(), 5060);
    for place in DemoNamespace::HOSTS {
        wait_for_link(&network, address(place).ip());
    }
    let stop = Stop::new();
    let sinks = start_sinks(&network, &stop);
    let mut registrar = registrar_at(
        &network,
        DemoNamespace::Host1,
        address(DemoNamespace::Host1).ip(),
    );

    let prober_stop = Stop::new();
    let options = ProberOptions {
        run: RunId(1),
        source: SocketAddr::new(DemoNamespace::Attacker.ipv4().unwrap().into(), 5999),
        targets: DemoNamespace::HOSTS.map(address).to_vec(),
        pace: prober::PACE,
        numbers: prober::MAX_PROBES,
    };
    let prober = thread_in(&network, DemoNamespace::Attacker, {
        let stop = prober_stop.clone();
        move || prober::run(&options, &stop).unwrap()
    });
    wait_for_probes(&registrar);
    let tip = now();
    for place in [DemoNamespace::Host1, DemoNamespace::Host2] {
        nft(&network, place, BLOCK_RULES);
    }
    let blocked = now();
    let before = dropped_packets(&network, DemoNamespace::Host2);
    wait_until("the second host's kernel drops probes", || {
        before + 100 < dropped_packets(&network, DemoNamespace::Host2)
    });
    prober_stop.end();
    let sent = prober.join().unwrap();
    stop.end();
    let [second, third] = sinks.map(|sink| sink.join().unwrap());
    registrar.close();
    let first = registrar.arrived().unwrap();

    for (place, sent, arrived) in [
        (DemoNamespace::Host1, &sent[0], &first),
        (DemoNamespace::Host2, &sent[1], &second),
    ] {
        let drop = first_drop_after(sent, arrived, tip).unwrap();
        let at = sent.at[drop.number.0 as usize];
        let next_after_block = sent.at.iter().find(|at| blocked <= **at).unwrap();
        assert!(tip <= at && at <= *next_after_block, "{drop:?}");
        let overflowed = overflowed_datagrams(&network, place);
        assert!(
            drop.lost <= overflowed,
            "{drop:?}; the sink lost {overflowed} to a full buffer"
        );
    }
    let missing = first_drop_after(&sent[2], &third, tip)
        .map_or(0, |drop| sent[2].at.len() as u64 - u64::from(drop.number.0));
    assert!(
        missing <= overflowed_datagrams(&network, DemoNamespace::Host3),
        "the third host blocks nothing, and lacks {missing}"
    );
    let took = sent[0].at.last().unwrap().since(sent[0].at[0]);
    println!(
        "probes: {} numbers to each of 3 hosts in {took:?}",
        sent[0].at.len()
    );
}

/// Starts a sink for probes on the second and the third host, and waits until both listen. Each
/// reports the numbers that arrived when it is stopped.
pub(crate) fn start_sinks(network: &Namespaces, stop: &Stop) -> [JoinHandle<Arrived>; 2] {
    [DemoNamespace::Host2, DemoNamespace::Host3].map(|place| {
        let listen = SocketAddr::new(place.ipv4().unwrap().into(), 5060);
        let stop = stop.clone();
        let (reported, listens) = mpsc::channel();
        let sink = thread_in(network, place, move || {
            let mut arrived = None;
            let note = |report: &[Arrived]| {
                arrived = report.first().cloned();
                let _ = reported.send(());
            };
            sink::run(listen, &stop, note).unwrap();
            arrived.unwrap()
        });
        listens.recv().unwrap();
        sink
    })
}

/// Waits until the first host has received a second probe. By then the first probe was sent to all
/// hosts.
pub(crate) fn wait_for_probes(registrar: &Registrar) {
    wait_until("probes arrive", || {
        registrar.stop.ask_for_report();
        registrar
            .arrived()
            .is_some_and(|arrived| arrived.stretches.iter().any(|(_, last)| last.0 > 0))
    });
}

/// Waits until a host's kernel answers the attacker. A new port of a bridge forwards only after
/// work that the kernel does in the background.
fn wait_for_link(network: &Namespaces, host: IpAddr) {
    let refuses = move || {
        TcpStream::connect((host, 9))
            .is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    };
    thread_in(network, DemoNamespace::Attacker, move || {
        wait_until("the link is up", refuses)
    })
    .join()
    .unwrap();
}

fn registrar_at(network: &Namespaces, place: DemoNamespace, address: IpAddr) -> Registrar {
    let listen = SocketAddr::new(address, 5060);
    thread_in(network, place, move || {
        Registrar::start_at(listen, with_accounts(1), None)
    })
    .join()
    .unwrap()
}

/// The current time, from the same clock as the prober's.
pub(crate) fn now() -> Timestamp {
    Timestamp::ZERO.after(
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or(Duration::ZERO),
    )
}

fn nft(network: &Namespaces, place: DemoNamespace, rules: &str) {
    let mut nft = network
        .command_in(place, "/usr/sbin/nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    nft.stdin
        .take()
        .unwrap()
        .write_all(rules.as_bytes())
        .unwrap();
    assert!(nft.wait().unwrap().success());
}

/// Datagrams that a host lost because a socket's buffer was full, as happens on a busy machine.
fn overflowed_datagrams(network: &Namespaces, place: DemoNamespace) -> u64 {
    let counters = network
        .command_in(place, "/bin/cat")
        .arg("/proc/net/snmp")
        .output()
        .unwrap();
    let text = String::from_utf8(counters.stdout).unwrap();
    let [names, values] = ["Udp: In", "Udp: "]
        .map(|begin| text.lines().rfind(|line| line.starts_with(begin)).unwrap());
    let column = names
        .split(' ')
        .position(|name| name == "RcvbufErrors")
        .unwrap();
    values.split(' ').nth(column).unwrap().parse().unwrap()
}

fn dropped_packets(network: &Namespaces, place: DemoNamespace) -> u64 {
    let rules = output_of(
        network
            .command_in(place, "/usr/sbin/nft")
            .args(["list", "table", "netdev", "measured"]),
    );
    rules
        .split("counter packets ")
        .nth(1)
        .unwrap()
        .split(' ')
        .next()
        .unwrap()
        .parse()
        .unwrap()
}

/// All network namespaces, those of concurrent tests included.
fn namespaces() -> BTreeSet<String> {
    let list = output_of(Command::new("/usr/sbin/ip").args(["netns", "list"]));
    list.lines()
        .filter_map(|line| line.split(' ').next())
        .map(str::to_owned)
        .collect()
}

/// The network interfaces outside of all namespaces.
fn root_links() -> BTreeSet<String> {
    let list = output_of(Command::new("/usr/sbin/ip").args(["-o", "link"]));
    list.lines()
        .filter_map(|line| line.split(": ").nth(1))
        .map(str::to_owned)
        .collect()
}
