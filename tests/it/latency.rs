//! Measures the time from the packet that triggers a rule to the first packet that the kernel
//! drops, on each host.
//!
//! The attacker guesses passwords at the first host's registrar and sends numbered probes to all
//! three hosts. The time starts when the registrar sends its tenth rejection and ends with the
//! first later probe that does not arrive.
//!
//! The results are printed and not asserted. `make bench` makes 50 runs of the release build,
//! and 50 more with 20 % packet loss between the hosts; CI makes a few.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they read the environment"
)]

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;
use serde_json::json;
use traffic::attackers::AttackOptions;
use traffic::attackers::guess::{self, GuessOptions, Tool, Wordlist};
use traffic::namespaces::DemoNamespace;
use traffic::probe::RunId;
use traffic::probe::prober::{self, ProberOptions};
use traffic::probe::report::{Arrived, first_drop_after};
use traffic::registrar::Incident;
use traffic::stop::Stop;

use crate::chaos::{Hook, drop_packets};
use crate::support::{may_make_namespaces, output_of, thread_in, wait_until};
use crate::traffic::{Registrar, with_accounts};
use crate::wire::{start_sinks, wait_for_probes};
use crate::wire_cluster::WireCluster;

/// Default number of runs: enough to check that the measurement works.
const DEFAULT_RUNS: u8 = 5;
/// Maximum number of runs: each needs an address.
const MAX_RUNS: u8 = 100;
/// Time between two probes to one host; the resolution of the results.
const PROBE_INTERVAL: Duration = Duration::from_micros(500);

#[test]
fn an_attacker_is_dropped_on_all_hosts_after_the_tenth_rejection() {
    if !may_make_namespaces("an_attacker_is_dropped_on_all_hosts_after_the_tenth_rejection") {
        return;
    }
    let requested_runs = std::env::var("PALISADE_LATENCY_RUNS")
        .ok()
        .and_then(|runs| runs.parse().ok());
    let runs: u8 = requested_runs.unwrap_or(DEFAULT_RUNS).min(MAX_RUNS);
    let cluster = WireCluster::start();
    // With this rule the fourth neighbour would be blocked before its tenth rejection.
    output_of(&mut cluster.palisade(
        DemoNamespace::Host1,
        &["settings", "rule", "distributed-guessing", "off"],
    ));
    let loss_percent: u8 = std::env::var("PALISADE_LATENCY_LOSS")
        .ok()
        .and_then(|loss_percent| loss_percent.parse().ok())
        .unwrap_or(0);
    if loss_percent > 0 {
        for place in DemoNamespace::HOSTS {
            let packet_match =
                format!("ip saddr 10.77.0.11-10.77.0.13 numgen random mod 100 < {loss_percent}");
            drop_packets(&cluster, place, &[Hook::Input], &packet_match);
        }
    }
    let mut delays: [Vec<Duration>; 3] = Default::default();
    for run in 0..runs {
        let attacker = IpAddr::from([10, 77, 0, 100 + run]);
        cluster
            .network
            .add_addresses(DemoNamespace::Attacker, [attacker])
            .unwrap();
        for (delay, host_delays) in measure(&cluster, u32::from(run), attacker)
            .into_iter()
            .zip(&mut delays)
        {
            host_delays.push(delay);
        }
    }
    for (place, delays) in DemoNamespace::HOSTS.into_iter().zip(delays) {
        assert_eq!(delays.len(), usize::from(runs));
        let host = if place == DemoNamespace::Host1 {
            "detecting"
        } else {
            "notified"
        };
        let millis: Vec<f64> = delays
            .iter()
            .map(|delay| delay.as_secs_f64() * 1e3)
            .collect();
        println!(
            "{}",
            json!({ "host": host, "lost_percent": loss_percent, "ms": millis })
        );
    }
}

/// Measures one attack from its own address; returns the delay on each host.
pub(crate) fn measure(cluster: &WireCluster, run: u32, attacker: IpAddr) -> [Duration; 3] {
    let network = &cluster.network;
    let address = |place: DemoNamespace| SocketAddr::new(place.ipv4().unwrap().into(), 5060);
    let stop = Stop::new();
    let sinks = start_sinks(network, &stop);
    let listen = address(DemoNamespace::Host1);
    let start = move || Registrar::start_at(listen, with_accounts(u32::from(MAX_RUNS)), None);
    let mut registrar = thread_in(network, DemoNamespace::Host1, start)
        .join()
        .unwrap();
    let prober_stop = Stop::new();
    let options = ProberOptions {
        run: RunId(run),
        source: SocketAddr::new(attacker, 5999),
        targets: DemoNamespace::HOSTS.map(address).to_vec(),
        pace: PROBE_INTERVAL,
        numbers: prober::MAX_PROBES,
    };
    let prober = thread_in(network, DemoNamespace::Attacker, {
        let stop = prober_stop.clone();
        move || prober::run(&options, &stop).unwrap()
    });
    wait_for_probes(&registrar);
    // The guesser gives up after a silent second, in which nothing disturbs the measurement. On a
    // busy machine the silence may also be that of a late registrar.
    wait_until("ten guesses are rejected", || {
        let guessing = guesses(listen, attacker, run);
        thread_in(network, DemoNamespace::Attacker, move || {
            guess::run(&guessing, &Stop::new()).unwrap()
        })
        .join()
        .unwrap();
        registrar.stats().rejected >= 10
    });
    for place in DemoNamespace::HOSTS {
        wait_until("every kernel holds the attacker", || {
            cluster.kernel_blocks(place, attacker)
        });
    }
    prober_stop.end();
    let sent = prober.join().unwrap();
    stop.end();
    let [second, third] = sinks.map(|sink| sink.join().unwrap());
    registrar.close();
    let first = registrar.arrived().unwrap();
    let trigger_time = tenth_rejection(registrar).unwrap();
    let delay = |host: usize, arrived: &Arrived| {
        let drop = first_drop_after(&sent[host], arrived, trigger_time);
        drop.unwrap_or_else(|| panic!("host{} never dropped {attacker}", host + 1))
            .delay
    };
    [delay(0, &first), delay(1, &second), delay(2, &third)]
}

/// Each attacker tries a different account, because many sources on one account trigger a rule
/// sooner.
fn guesses(target: SocketAddr, attacker: IpAddr, run: u32) -> GuessOptions {
    GuessOptions {
        attack: AttackOptions {
            source: SocketAddr::new(attacker, 0),
            pace: Duration::from_millis(1),
            requests: 2_000,
            give_up_after: Duration::from_secs(1),
        },
        target,
        account: (1_001 + run).to_string(),
        wordlist: Wordlist::Numbers {
            first: 1_000,
            digits: 4,
        },
        // A tool without a known user agent: the number of rejections must trigger the rule, not
        // the name.
        tool: Tool::Fpbx,
    }
}

fn tenth_rejection(registrar: Registrar) -> Option<Timestamp> {
    registrar
        .end()
        .1
        .into_iter()
        .find_map(|incident| match incident {
            Incident::Rejected { count: 10, at, .. } => Some(at),
            Incident::Rejected { .. } | Incident::Registered { .. } => None,
        })
}
