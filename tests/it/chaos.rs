//! Paused hosts, hosts that are cut off in one or both directions, and 20 % packet loss, while
//! clients of all three hosts write. Runs in network namespaces.
//!
//! `PALISADE_CHAOS_ROUNDS` sets how often each fault is injected: once by default, ten times by
//! `make soak`.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read the environment"
)]

use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use serde_json::Value;
use traffic::namespaces::DemoNamespace;

use crate::cluster::ApiClient;
use crate::kill::{Write, check_the_log_has, write};
use crate::support::{may_make_namespaces, output_of, thread_in, wait_until};
use crate::wire_cluster::{WireCluster, binary};

/// The number of writes that must be acknowledged during a fault, to show that the majority
/// continues.
const WRITES_DURING_FAULT: usize = 10;

/// A fault and the host that it affects.
#[derive(Debug, Clone, Copy)]
enum Fault {
    /// The process is stopped with SIGSTOP.
    Pause(Target),
    /// Incoming packets, outgoing packets or both are dropped.
    Cut(Target, &'static [Hook]),
    /// Every host loses 20 % of the incoming packets.
    Loss,
}

#[derive(Debug, Clone, Copy)]
enum Target {
    Leader,
    Follower,
}

/// Where the kernel drops packets.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Hook {
    Input,
    Output,
}

const FAULTS: [Fault; 7] = [
    Fault::Pause(Target::Leader),
    Fault::Cut(Target::Leader, &[Hook::Input, Hook::Output]),
    Fault::Pause(Target::Follower),
    Fault::Cut(Target::Leader, &[Hook::Input]),
    Fault::Loss,
    Fault::Cut(Target::Follower, &[Hook::Output]),
    Fault::Cut(Target::Leader, &[Hook::Output]),
];

#[test]
fn pauses_partitions_and_losses_lose_no_acknowledged_event() {
    if !may_make_namespaces("chaos") {
        return;
    }
    let rounds: usize =
        std::env::var("PALISADE_CHAOS_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap());
    let mut cluster = WireCluster::start();
    let load = Load::start(&cluster);
    for fault in (0..rounds).flat_map(|_| FAULTS) {
        inject(&cluster, &load, fault);
    }
    let acknowledged = load.end();
    let applied = wait_for_one_state(&cluster);
    assert!(acknowledged.iter().all(|write| write.index <= applied));
    let upto = usize::try_from(applied).unwrap();
    let dumps: Vec<Vec<Value>> = DemoNamespace::HOSTS
        .into_iter()
        .map(|host| stop_and_dump(&mut cluster, host, upto))
        .collect();
    assert!(
        dumps.iter().all(|dump| *dump == dumps[0]),
        "the hosts' logs differ"
    );
    check_the_log_has(&dumps[0], &acknowledged);
    println!(
        "chaos: {} faults, {} events acknowledged after {} requests, all kept",
        rounds * FAULTS.len(),
        acknowledged.len(),
        acknowledged
            .iter()
            .map(|write| write.requests)
            .sum::<usize>(),
    );
}

/// Injects a fault, checks that the other hosts continue, ends the fault, and checks that all hosts
/// do.
fn inject(cluster: &WireCluster, load: &Load, fault: Fault) {
    let leader = leader(cluster);
    let host = |target| match target {
        Target::Leader => leader,
        Target::Follower => *DemoNamespace::HOSTS
            .iter()
            .find(|host| **host != leader)
            .unwrap(),
    };
    match fault {
        Fault::Pause(target) => cluster.signal(host(target), "STOP"),
        Fault::Cut(target, hooks) => drop_packets(cluster, host(target), hooks, ""),
        Fault::Loss => {
            for host in DemoNamespace::HOSTS {
                drop_packets(cluster, host, &[Hook::Input], "numgen random mod 100 < 20");
            }
        }
    }
    load.wait_for_more(WRITES_DURING_FAULT, fault);
    match fault {
        Fault::Pause(target) => cluster.signal(host(target), "CONT"),
        Fault::Cut(target, _) => stop_dropping_packets(cluster, host(target)),
        Fault::Loss => {
            for host in DemoNamespace::HOSTS {
                stop_dropping_packets(cluster, host);
            }
        }
    }
    wait_until(&format!("all hosts are connected after {fault:?}"), || {
        cluster.is_whole()
    });
    load.wait_for_every_host(fault);
}

#[test]
fn hosts_talk_over_another_network_while_the_configured_one_is_down() {
    if !may_make_namespaces("chaos") {
        return;
    }
    let mut cluster = WireCluster::start();
    let has_learnt = |host| {
        let saved = std::fs::read_to_string(cluster.data(host).join("further-addresses"));
        saved.unwrap_or_default().lines().count() == 2
    };
    wait_until("each host knows the IPv6 addresses of the others", || {
        DemoNamespace::HOSTS.into_iter().all(has_learnt)
    });
    for host in DemoNamespace::HOSTS {
        drop_packets(
            &cluster,
            host,
            &[Hook::Input],
            "meta nfproto ipv4 tcp dport 7100",
        );
    }
    let count =
        |cluster: &WireCluster, phrase| cluster.log(DemoNamespace::Host3).matches(phrase).count();
    let detour = "reaching a host at a further address";
    let back = "the configured address works again";
    wait_until("the hosts go on", || {
        count(&cluster, detour) >= 2 && cluster.is_whole()
    });
    cluster.kill(DemoNamespace::Host3);
    // A restart empties the host's log output.
    cluster.restart(DemoNamespace::Host3);
    wait_until("a restart remembers the way", || {
        count(&cluster, detour) >= 2 && cluster.is_whole()
    });
    for host in DemoNamespace::HOSTS {
        stop_dropping_packets(&cluster, host);
    }
    wait_until("the hosts return", || {
        count(&cluster, back) >= 2 && cluster.is_whole()
    });
}

pub(crate) fn drop_packets(
    cluster: &WireCluster,
    host: DemoNamespace,
    hooks: &[Hook],
    packet_match: &str,
) {
    for hook in hooks {
        let (hook, device) = match hook {
            Hook::Input => ("input", "iifname"),
            Hook::Output => ("output", "oifname"),
        };
        let rules = format!(
            "add table inet chaos; add chain inet chaos {hook} {{ type filter hook {hook} priority -300; }}; \
             add rule inet chaos {hook} {device} eth0 {packet_match} drop"
        );
        output_of(cluster.network.command_in(host, "/usr/sbin/nft").arg(rules));
    }
}

fn stop_dropping_packets(cluster: &WireCluster, host: DemoNamespace) {
    output_of(
        cluster
            .network
            .command_in(host, "/usr/sbin/nft")
            .args(["delete", "table", "inet", "chaos"]),
    );
}

fn leader(cluster: &WireCluster) -> DemoNamespace {
    let mut leader = None;
    wait_until("a host names the leader", || {
        leader = cluster.status(DemoNamespace::Host1)["leader"]
            .as_str()
            .and_then(|id| id.parse::<usize>().ok());
        leader.is_some()
    });
    DemoNamespace::HOSTS[leader.unwrap() - 1]
}

/// Waits until all hosts have the same state at the same entry, and returns its index.
fn wait_for_one_state(cluster: &WireCluster) -> u64 {
    let mut states = Vec::new();
    wait_until("all hosts have the same state", || {
        let state = |host| cluster.get(host, "/cluster?state_hash=true")["state_hash"].take();
        states = DemoNamespace::HOSTS.into_iter().map(state).collect();
        states
            .iter()
            .all(|state| *state == states[0] && state.is_object())
    });
    let arguments = ["cluster", "status", "--state-hash", "--format", "jsonl"];
    let printed = cluster
        .palisade(DemoNamespace::Host1, &arguments)
        .output()
        .unwrap()
        .stdout;
    assert!(serde_json::from_slice::<Value>(&printed).unwrap()["state_hash"]["hash"].is_string());
    states[0]["index"].as_u64().unwrap()
}

fn stop_and_dump(cluster: &mut WireCluster, host: DemoNamespace, entries: usize) -> Vec<Value> {
    cluster.signal(host, "TERM");
    wait_until("the host exits after SIGTERM", || cluster.has_exited(host));
    let data = cluster.data(host);
    output_of(
        Command::new(binary())
            .args(["log", "verify", "--data"])
            .arg(&data),
    );
    let dump = output_of(
        Command::new(binary())
            .args(["log", "dump", "--format", "jsonl", "--data"])
            .arg(&data),
    );
    dump.lines()
        .take(entries)
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// One client for each host, writing continuously.
struct Load {
    stop: Arc<AtomicBool>,
    counts: [Arc<AtomicUsize>; 3],
    acknowledged: Arc<Mutex<Vec<Write>>>,
    writers: Vec<JoinHandle<()>>,
}

impl Load {
    fn start(cluster: &WireCluster) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::default();
        let counts: [Arc<AtomicUsize>; 3] = Default::default();
        let writers =
            DemoNamespace::HOSTS
                .into_iter()
                .zip(20..)
                .zip(&counts)
                .map(|((host, net), count)| {
                    let client = cluster.api(host);
                    let stop = Arc::clone(&stop);
                    let count = Arc::clone(count);
                    let acknowledged = Arc::clone(&acknowledged);
                    thread_in(&cluster.network, host, move || {
                        write_until_stopped(net, &client, &stop, &count, &acknowledged)
                    })
                });
        Self {
            writers: writers.collect(),
            stop,
            counts,
            acknowledged,
        }
    }

    fn counts(&self) -> [usize; 3] {
        self.counts
            .each_ref()
            .map(|count| count.load(Ordering::SeqCst))
    }

    fn wait_for_more(&self, additional: usize, fault: Fault) {
        let wanted = self.counts().iter().sum::<usize>() + additional;
        wait_until(&format!("writes are acknowledged during {fault:?}"), || {
            assert!(
                !self.writers.iter().any(JoinHandle::is_finished),
                "a writer has given up"
            );
            wanted <= self.counts().iter().sum()
        });
    }

    fn wait_for_every_host(&self, fault: Fault) {
        let before = self.counts();
        wait_until(
            &format!("every host accepts writes after {fault:?}"),
            || {
                self.counts()
                    .iter()
                    .zip(before)
                    .all(|(now, before)| before < *now)
            },
        );
    }

    fn end(self) -> Vec<Write> {
        self.stop.store(true, Ordering::SeqCst);
        for writer in self.writers {
            writer.join().unwrap();
        }
        Arc::into_inner(self.acknowledged)
            .unwrap()
            .into_inner()
            .unwrap()
    }
}

fn write_until_stopped(
    net: u8,
    client: &ApiClient,
    stop: &AtomicBool,
    count: &AtomicUsize,
    acknowledged: &Mutex<Vec<Write>>,
) {
    for number in 0..u16::MAX {
        if stop.load(Ordering::SeqCst) {
            return;
        }
        let [high, low] = number.to_be_bytes();
        let acknowledged_write = write(
            &Ipv4Addr::new(20, net, high, low).to_string(),
            std::iter::repeat(client),
        );
        acknowledged.lock().unwrap().push(acknowledged_write);
        count.fetch_add(1, Ordering::SeqCst);
    }
}
