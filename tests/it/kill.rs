//! Killing hosts at any moment loses no acknowledged event.
//!
//! `PALISADE_KILL_ROUNDS` sets how often each of the three hosts is killed under load: 3 times by
//! default, 20 times by `make soak`.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start threads and read the environment"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::cluster::{ApiClient, Cluster, Request};
use crate::support::wait_until;

/// Default number of rounds.
const ROUNDS: usize = 3;
/// Clients that write at the same time.
const WRITERS: u8 = 6;
/// Rows per page of a list; the API's maximum.
const PAGE: usize = 100;

#[test]
fn killing_each_host_in_turn_under_load_loses_no_acknowledged_event() {
    let rounds = rounds();
    let started = Instant::now();
    let mut cluster = Cluster::start(3);
    let load = Load::start(&cluster);
    let mut leaders_killed = 0;
    for round in 0..rounds {
        for host in 0..3 {
            // Kill at a different point of the load each time.
            load.wait_for_more(1 + (round * 7 + host * 3) % 23);
            leaders_killed += usize::from(cluster.leader((host + 1) % 3) == Some(host));
            cluster.kill9(host);
            load.wait_for_more(5);
            restart_and_catch_up(&mut cluster, host);
        }
    }
    // All hosts lose power at once.
    for host in 0..3 {
        cluster.kill9(host);
    }
    for host in 0..3 {
        cluster.restart(host);
    }
    load.wait_for_more(5);
    let acknowledged = load.end();
    let requests = acknowledged
        .iter()
        .map(|write| write.requests)
        .sum::<usize>();
    check_all_writes_are_kept(&mut cluster, &acknowledged);
    println!(
        "kills: {} of single hosts, {leaders_killed} of them leaders, and one of all three; {} events acknowledged after {requests} requests, all kept; {} s",
        rounds * 3,
        acknowledged.len(),
        started.elapsed().as_secs(),
    );
    assert!(leaders_killed > 0, "no leader was killed");
}

#[test]
fn a_single_host_that_is_killed_loses_no_acknowledged_event() {
    let mut cluster = Cluster::start(1);
    let load = Load::start(&cluster);
    for kill in 0..5 {
        load.wait_for_more(3 + kill * 5);
        cluster.kill9(0);
        cluster.restart(0);
    }
    load.wait_for_more(3);
    check_all_writes_are_kept(&mut cluster, &load.end());
}

fn rounds() -> usize {
    std::env::var("PALISADE_KILL_ROUNDS").map_or(ROUNDS, |rounds| rounds.parse().unwrap())
}

/// Restarts a killed host and waits until it has applied what the others had committed by then.
fn restart_and_catch_up(cluster: &mut Cluster, host: usize) {
    let others = (0..cluster.len()).filter(|other| *other != host);
    let committed = others
        .filter_map(|other| cluster.status(other)?["commit"].as_u64())
        .max()
        .unwrap();
    cluster.restart(host);
    wait_until("a restarted host answers and has caught up", || {
        cluster
            .status(host)
            .is_some_and(|status| Some(committed) <= status["applied"].as_u64())
    });
}

/// A write that a host has acknowledged.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    address: String,
    pub(crate) index: u64,
    block: String,
    /// The number of requests that it took until the write was acknowledged.
    pub(crate) requests: usize,
}

impl Write {
    /// The write that a response with status 201 acknowledges.
    pub(crate) fn new(address: &str, response: &Value, requests: usize) -> Self {
        let block = response["block_id"].as_str().unwrap().to_owned();
        Self {
            address: address.to_owned(),
            index: response["log_index"].as_u64().unwrap(),
            block,
            requests,
        }
    }
}

/// Clients that write continuously until they are stopped.
struct Load {
    stop: Arc<AtomicBool>,
    acknowledged: Arc<Mutex<Vec<Write>>>,
    writers: Vec<JoinHandle<()>>,
}

impl Load {
    fn start(cluster: &Cluster) -> Self {
        let clients: Vec<ApiClient> = (0..cluster.len()).map(|host| cluster.api(host)).collect();
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::default();
        let writers = (0..WRITERS).map(|writer| {
            let clients = clients.clone();
            let stop = Arc::clone(&stop);
            let acknowledged = Arc::clone(&acknowledged);
            thread::spawn(move || write_until_stopped(writer, &clients, &stop, &acknowledged))
        });
        Self {
            writers: writers.collect(),
            stop,
            acknowledged,
        }
    }

    fn count(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    /// Waits until this many more writes are acknowledged.
    fn wait_for_more(&self, additional: usize) {
        let wanted = self.count() + additional;
        wait_until("writes are acknowledged", || {
            assert!(
                !self.writers.iter().any(JoinHandle::is_finished),
                "a writer has given up"
            );
            wanted <= self.count()
        });
    }

    /// Stops the clients, each after its last write is acknowledged.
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
    writer: u8,
    clients: &[ApiClient],
    stop: &AtomicBool,
    acknowledged: &Mutex<Vec<Write>>,
) {
    for number in 0..u16::MAX {
        if stop.load(Ordering::SeqCst) {
            return;
        }
        let [high, low] = number.to_be_bytes();
        let address = Ipv4Addr::new(20, writer, high, low).to_string();
        let start = usize::from(writer) + usize::from(number);
        let write = write(&address, clients.iter().cycle().skip(start % clients.len()));
        acknowledged.lock().unwrap().push(write);
    }
}

/// Sends a block with the same key to one host after another until a host acknowledges it.
pub(crate) fn write<'a>(address: &str, clients: impl Iterator<Item = &'a ApiClient>) -> Write {
    let body = json!({ "address": address, "seconds": 86_400, "note": "under load" });
    let request = Request {
        method: "POST",
        path: "/blocks",
        key: address,
        body: &body,
    };
    for (requests, client) in (1..).zip(clients) {
        match client.send(&request) {
            Ok(answer) if answer.status == 201 => {
                return Write::new(address, &answer.body, requests);
            }
            // No leader, or a token from before the restart.
            Ok(answer) if matches!(answer.status, 401 | 503) => {}
            Ok(answer) => panic!("{address}: {} {}", answer.status, answer.body),
            // A killed host refuses or breaks off the connection; try the next one.
            Err(_) => thread::park_timeout(Duration::from_millis(5)),
        }
    }
    unreachable!("the iterator of hosts has no end")
}

fn check_all_writes_are_kept(cluster: &mut Cluster, acknowledged: &[Write]) {
    cluster.wait_until_all_active();
    let state = cluster.wait_for_one_state();
    assert!(
        acknowledged
            .iter()
            .all(|write| write.index <= state.applied)
    );
    let acknowledged_addresses: BTreeSet<&str> = acknowledged
        .iter()
        .map(|write| write.address.as_str())
        .collect();
    assert_eq!(acknowledged_addresses.len(), acknowledged.len());
    for host in 0..cluster.len() {
        let listed = blocked_addresses(&cluster.api(host));
        assert!(
            acknowledged_addresses
                .iter()
                .all(|address| listed.contains(*address)),
            "host {host} forgot a block"
        );
        assert_eq!(
            listed.len(),
            acknowledged_addresses.len(),
            "host {host} lists blocks that were not acknowledged"
        );
    }
    // While hosts stop one by one, another may become leader and append an empty entry. So logs are
    // compared only up to this index.
    let upto = usize::try_from(state.applied).unwrap();
    let dumps = (0..cluster.len()).map(|host| stop_and_dump(cluster, host, upto));
    let dumps: Vec<Vec<Value>> = dumps.collect();
    assert_eq!(dumps[0].len(), upto);
    assert!(
        dumps.iter().all(|dump| *dump == dumps[0]),
        "the hosts' logs differ"
    );
    check_the_log_has(&dumps[0], acknowledged);
}

/// Stops a host, verifies its log, and returns the first entries of `palisade log dump`.
fn stop_and_dump(cluster: &mut Cluster, host: usize, entries: usize) -> Vec<Value> {
    assert!(cluster.sigterm(host).success(), "host {host}");
    let log = cluster.log(host);
    let alarm = log
        .lines()
        .find(|line| line.contains(" ERROR ") || line.contains("panicked"));
    assert_eq!(alarm, None, "host {host}");
    let verified = cluster.log_command(host, &["verify"]);
    assert!(verified.status.success(), "host {host}: {verified:?}");
    let dumped = cluster.log_command(host, &["dump", "--format", "jsonl"]);
    assert!(dumped.status.success(), "host {host}: {dumped:?}");
    let lines = String::from_utf8(dumped.stdout).unwrap();
    lines
        .lines()
        .take(entries)
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// The command id of the leader's own recurring commands.
const HOUSEKEEPING: &str = "00000000000000000000000000000000";

/// Checks that the log has exactly the acknowledged writes and no gap, and that no command repeats
/// except for the leader's own.
pub(crate) fn check_the_log_has(dump: &[Value], acknowledged: &[Write]) {
    let mut commands = BTreeMap::new();
    for (entry, expected) in dump.iter().zip(1..) {
        let index = entry["index"].as_u64().unwrap();
        assert_eq!(index, expected, "the log has a gap");
        if let Some(command) = entry["command"].as_str().filter(|id| *id != HOUSEKEEPING) {
            assert_eq!(
                commands.insert(command.to_owned(), index),
                None,
                "{command} took effect twice"
            );
        }
    }
    let blocks = check_writes(dump, acknowledged, "the log");
    assert_eq!(
        blocks,
        acknowledged.len(),
        "the log has blocks that were not acknowledged"
    );
}

/// Checks that each acknowledged write is in the log once, at its index; returns how many addresses
/// the log blocks.
pub(crate) fn check_writes(dump: &[Value], acknowledged: &[Write], context: &str) -> usize {
    let mut blocked: BTreeMap<&str, Vec<(u64, &str)>> = BTreeMap::new();
    for entry in dump {
        let events = entry["events"]
            .as_array()
            .map(Vec::as_slice)
            .unwrap_or_default();
        for event in events
            .iter()
            .filter(|event| event["kind"] == "AddressBlocked")
        {
            let text = event["text"].as_str().unwrap();
            let found = (entry["index"].as_u64().unwrap(), field(text, "block"));
            blocked
                .entry(field(text, "source"))
                .or_default()
                .push(found);
        }
    }
    for Write {
        address,
        index,
        block,
        requests: _,
    } in acknowledged
    {
        let found = blocked.get(address.as_str());
        assert_eq!(
            found,
            Some(&vec![(*index, block.as_str())]),
            "{context}: {address}"
        );
    }
    blocked.len()
}

/// The value of `name=value` in an event's text.
fn field<'a>(text: &'a str, name: &str) -> &'a str {
    let fields = text.split(' ').filter_map(|word| word.split_once('='));
    fields
        .filter(|(found, _)| *found == name)
        .map(|(_, value)| value)
        .next()
        .unwrap()
}

/// All addresses that a host lists as blocked.
fn blocked_addresses(client: &ApiClient) -> BTreeSet<String> {
    let mut listed = BTreeSet::new();
    for page in 1.. {
        let answer = client
            .call("GET", &format!("/blocks?page={page}&per={PAGE}"))
            .unwrap();
        assert_eq!(answer.status, 200, "{:?}", answer.body);
        let items = answer.body["items"].as_array().unwrap();
        listed.extend(
            items
                .iter()
                .map(|block| block["address"].as_str().unwrap().to_owned()),
        );
        if items.len() < PAGE {
            break;
        }
    }
    listed
}
