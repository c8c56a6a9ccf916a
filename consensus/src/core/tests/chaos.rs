//! Short random runs: messages are lost, duplicated and reordered, writers stall, and power fails.
//! Acknowledged entries stay, in one order, on every host. After all faults are repaired, the
//! cluster works again.

use std::collections::BTreeMap;

use log_format::ids::{HostId, LogIndex};
use log_format::wal::LogEntry;

use super::cluster::{Cluster, host};
use crate::core::{Effect, Input, Role, SNAPSHOT_TICKS, SplitMix64};

const SEEDS: u64 = 60;
const STEPS: usize = 1_500;

#[test]
fn acknowledged_entries_survive_random_faults() {
    let mut installed = 0;
    for seed in 0..SEEDS {
        let mut chaos = Chaos::new(seed);
        for _ in 0..STEPS {
            chaos.step();
        }
        chaos.heal_and_verify();
        let effects = chaos.cluster.hosts.values().flat_map(|host| &host.told);
        installed += effects
            .filter(|effect| matches!(effect, Effect::SnapshotInstalled { .. }))
            .count();
    }
    assert!(installed > 0, "no host ever needed a snapshot");
}

struct Chaos {
    random: SplitMix64,
    cluster: Cluster,
    hosts: Vec<HostId>,
    /// The longest committed prefix that any host has read.
    agreed: Vec<LogEntry>,
    /// How many entries of each host have been compared with `agreed`.
    compared: BTreeMap<HostId, usize>,
    seed: u64,
    written: u32,
}

impl Chaos {
    fn new(seed: u64) -> Self {
        let mut random = SplitMix64::new(seed);
        let hosts = if random.next().is_multiple_of(4) {
            5
        } else {
            3
        };
        Self {
            cluster: Cluster::configured(hosts, seed, |config| config.max_tail_bytes = 2_000),
            random,
            hosts: (1..=hosts).map(host).collect(),
            agreed: Vec::new(),
            compared: BTreeMap::new(),
            seed,
            written: 0,
        }
    }

    fn step(&mut self) {
        let id = self.any_host();
        match self.random.next() % 100 {
            0..30 => self.cluster.input(id, Input::Tick),
            30..60 => self.deliver(),
            60..80 => self.cluster.write(id),
            80..94 => self.propose(id),
            94..95 => self.crash(id),
            95..96 => self.toggle_connection(id),
            96..97 => self.cluster.input(id, Input::Campaign),
            97..99 => self.rare_event(id),
            _ => self.lose_messages(),
        }
        self.assert_consistent(id);
    }

    /// Makes one of the rarer things happen: a leadership transfer, a truncation of the log, or a
    /// fetch that succeeds or fails.
    fn rare_event(&mut self, id: HostId) {
        match self.random.next() % 5 {
            4 => self.cluster.input(
                id,
                Input::Unreachable {
                    host: self.hosts[0],
                },
            ),
            0 => self
                .cluster
                .input(id, Input::Transfer { to: self.hosts[1] }),
            1 => self.retire(id),
            2 => self.finish_fetches(),
            _ => {
                let fetching = self.cluster.hosts.get_mut(&id).unwrap().fetching.take();
                if let Some(point) = fetching {
                    self.cluster.input(
                        id,
                        Input::FetchFailed {
                            index: point.at.index,
                        },
                    );
                }
            }
        }
    }

    /// Truncates the log of a host at a random index.
    fn retire(&mut self, id: HostId) {
        let (first, commit) = self.cluster.base_and_commit(id);
        let base = first + self.random.next() % (commit - first + 1);
        if commit > 0 {
            self.cluster.retire(id, LogIndex::new(base));
        }
    }

    fn finish_fetches(&mut self) {
        for id in self.hosts.clone() {
            self.cluster.complete_fetch(id);
        }
    }

    fn any_host(&mut self) -> HostId {
        let count = self.hosts.len() as u64;
        self.hosts[usize::try_from(self.random.next() % count).unwrap()]
    }

    fn propose(&mut self, id: HostId) {
        self.written += 1;
        self.cluster.propose(id, &[&self.written.to_be_bytes()]);
    }

    /// Delivers a random message, sometimes twice.
    fn deliver(&mut self) {
        for _ in 0..3 {
            let waiting = self.cluster.network.len() as u64;
            if waiting == 0 {
                return;
            }
            let queue_index = self.random.next() % waiting.min(8);
            let in_flight = self
                .cluster
                .network
                .remove(usize::try_from(queue_index).unwrap())
                .unwrap();
            if self.random.next().is_multiple_of(16) {
                self.cluster.network.push_back(in_flight.clone());
            }
            self.cluster.deliver(in_flight);
        }
    }

    fn crash(&mut self, id: HostId) {
        self.cluster.crash(id, self.seed);
        // After the restart, its log is read and compared from the beginning.
        self.compared.remove(&id);
    }

    fn lose_messages(&mut self) {
        let id = self.any_host();
        self.cluster.network.retain(|in_flight| in_flight.to != id);
    }

    fn toggle_connection(&mut self, id: HostId) {
        if !self.cluster.cut.remove(&id) && self.cluster.cut.len() < self.hosts.len() / 2 {
            self.cluster.cut.insert(id);
        }
    }

    /// Asserts that the host's entries are a prefix of the agreed ones, or the other way round.
    fn assert_consistent(&mut self, id: HostId) {
        let host = &self.cluster.hosts[&id];
        let common = host.read.len().min(self.agreed.len());
        let from = self.compared.insert(id, common).unwrap_or(0);
        assert_eq!(
            host.read[from..common],
            self.agreed[from..common],
            "seed {}, host {id}",
            self.seed
        );
        self.agreed.extend_from_slice(&host.read[common..]);
        let halted = host
            .told
            .iter()
            .any(|effect| matches!(effect, Effect::Halt(_)));
        assert!(!halted, "seed {}, host {id} halted", self.seed);
    }

    fn heal_and_verify(&mut self) {
        self.cluster.cut.clear();
        self.cluster.settle();
        self.cluster.ticks(80);
        // Within this many ticks, a host that waits for a chapter gets its manifest again.
        for _ in 0..2 {
            self.finish_fetches();
            self.cluster.settle();
            self.cluster.ticks(SNAPSHOT_TICKS + 10);
        }
        let leader = self.cluster.leader();
        let leader = leader.unwrap_or_else(|| panic!("seed {}: no leader", self.seed));
        self.cluster.propose(leader, &[b"healed"]);
        self.cluster.ticks(4);
        for id in self.hosts.clone() {
            self.assert_consistent(id);
            let last = self.cluster.hosts[&id].read.last().unwrap();
            assert_eq!(last.data, b"healed", "seed {}, host {id}", self.seed);
            assert_eq!(self.cluster.status(id).role == Role::Leader, id == leader);
        }
        assert!(!self.agreed.is_empty());
    }
}
