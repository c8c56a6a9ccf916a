//! Three whole hosts with drivers, writers and TLS over the loopback, connected as in the host
//! process.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;
use log_format::disk::MemoryDisk;
use log_format::ids::{HostId, Incarnation, LogIndex};
use log_format::time::Timestamp;
use log_format::wal::{ConfState, FileStamp, Wal, WalIdentity, WalOptions, WalSetup};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

use super::testing::{Authority, CLUSTER};
use super::transport::{
    Delivery, Peer, PeerEvent, PeerInput, PeerMessage, PeerSender, Services, Transport,
    TransportConfig,
};
use super::writer::Writer;
use crate::core::{Core, CoreConfig, Effect, Input, Proposal, Restored, Ticket};

/// Much longer than any test takes.
const DEADLINE: Duration = Duration::from_secs(60);
/// Time after which missing entries are proposed again.
const RETRY: Duration = Duration::from_secs(3);
const TICK: Duration = Duration::from_millis(20);

#[tokio::test(flavor = "multi_thread")]
async fn three_hosts_agree_and_a_returning_one_catches_up() {
    let mut cluster = Cluster::start().await;
    cluster.commit_numbers(0..300).await;
    let stopped_host = cluster.follower().await;
    cluster.stop(stopped_host).await;
    cluster.commit_numbers(300..500).await;
    cluster.start_host(stopped_host);
    cluster.commit_numbers(0..500).await;
    for host in [1, 2, 3].map(HostId::new) {
        cluster.stop(host).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_host_replaces_a_lost_leader() {
    let mut cluster = Cluster::start().await;
    cluster.commit_numbers(0..50).await;
    let leader = cluster.leader().await;
    cluster.stop(leader).await;
    cluster.commit_numbers(50..60).await;
    assert_ne!(cluster.leader().await, leader);
}

enum DriverInput {
    Input(Input),
    Peer(PeerEvent),
    Wake,
    Stop,
}

impl From<PeerEvent> for DriverInput {
    fn from(event: PeerEvent) -> Self {
        Self::Peer(event)
    }
}

struct Cluster {
    authority: Authority,
    addresses: BTreeMap<HostId, SocketAddr>,
    disks: BTreeMap<HostId, Arc<MemoryDisk>>,
    running: BTreeMap<HostId, Running>,
    leader: watch::Sender<Option<HostId>>,
}

struct Running {
    inbox: mpsc::Sender<DriverInput>,
    transport: Transport,
    driver: JoinHandle<()>,
    ticks: tokio::task::JoinHandle<()>,
    read: watch::Receiver<Vec<Vec<u8>>>,
}

struct Driver {
    core: Core,
    writer: Writer,
    peers: PeerSender,
    next: LogIndex,
    read: watch::Sender<Vec<Vec<u8>>>,
    leader: watch::Sender<Option<HostId>>,
    host: HostId,
    persisted: u64,
}

impl Cluster {
    async fn start() -> Self {
        let hosts = [1, 2, 3].map(HostId::new);
        let listeners =
            hosts.map(|host| (host, TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap()));
        let addresses = listeners
            .iter()
            .map(|(host, bound)| (*host, bound.local_addr().unwrap()))
            .collect();
        let mut cluster = Self {
            authority: Authority::new(),
            addresses,
            disks: hosts.map(|host| (host, Arc::new(MemoryDisk::new()))).into(),
            running: BTreeMap::new(),
            leader: watch::channel(None).0,
        };
        for (host, listener) in listeners {
            let members = ConfState::new(hosts, []);
            let disk = Arc::clone(&cluster.disks[&host]);
            let wal =
                Wal::create(disk, Path::new("/data"), wal_setup(host), members.clone()).unwrap();
            cluster.spawn_host(host, listener, wal, Restored::empty(members));
        }
        cluster
    }

    fn start_host(&mut self, host: HostId) {
        let disk = Arc::clone(&self.disks[&host]);
        let (wal, recovered) = Wal::open(disk, Path::new("/data"), wal_setup(host)).unwrap();
        let listener = TcpListener::bind(self.addresses[&host]).unwrap();
        self.spawn_host(host, listener, wal, Restored::from(recovered));
    }

    fn spawn_host(
        &mut self,
        host: HostId,
        listener: TcpListener,
        wal: Wal<MemoryDisk>,
        restored: Restored,
    ) {
        let (inbox, receiver) = mpsc::channel(1_024);
        let mut peers = self.addresses.clone();
        peers.remove(&host);
        let config = TransportConfig {
            instance: Default::default(),
            identity: identity(host),
            peers: peers
                .into_iter()
                .map(|(host, address)| {
                    (
                        host,
                        Peer {
                            address,
                            incarnation: None,
                        },
                    )
                })
                .collect(),
            tls: self.authority.tls(host.get()),
            build: "test".to_owned(),
            services: Services::default(),
        };
        let transport =
            Transport::start(&Handle::current(), config, listener, inbox.clone()).unwrap();
        let (read, read_receiver) = watch::channel(Vec::new());
        // The seed is mixed with the host's number. The plain number as a seed would give all hosts
        // the same timeouts, and votes would split.
        let seed = host.get() << 32;
        let core = Core::new(
            &CoreConfig::new(host),
            restored,
            Box::new(wal.reader()),
            seed,
        )
        .unwrap();
        let output = transport.sender();
        let wake = inbox.clone();
        // A lost vote or acknowledgement is requested again.
        let output = move |to, message| {
            let _ = output.send(to, PeerMessage::Raft(message));
        };
        // With a full inbox, the driver is awake anyway.
        let writer =
            Writer::start(wal, output, move || drop(wake.try_send(DriverInput::Wake))).unwrap();
        let driver = Driver {
            core,
            writer,
            peers: transport.sender(),
            next: LogIndex::new(1),
            read,
            leader: self.leader.clone(),
            host,
            persisted: 0,
        };
        let ticking = inbox.clone();
        let ticks = tokio::spawn(async move {
            let mut interval = tokio::time::interval(TICK);
            while ticking.send(DriverInput::Input(Input::Tick)).await.is_ok() {
                interval.tick().await;
            }
        });
        let running = Running {
            inbox,
            transport,
            driver: std::thread::spawn(move || driver.drive(receiver)),
            ticks,
            read: read_receiver,
        };
        self.running.insert(host, running);
    }

    async fn stop(&mut self, host: HostId) {
        let Running {
            inbox,
            transport,
            driver,
            ticks,
            read: _,
        } = self.running.remove(&host).unwrap();
        ticks.abort();
        assert!(inbox.send(DriverInput::Stop).await.is_ok());
        transport.shutdown().await;
        tokio::task::spawn_blocking(|| driver.join().unwrap())
            .await
            .unwrap();
        self.leader
            .send_if_modified(|leader| leader.take_if(|leader| *leader == host).is_some());
    }

    async fn leader(&self) -> HostId {
        let mut leader = self.leader.subscribe();
        let found = tokio::time::timeout(DEADLINE, leader.wait_for(Option::is_some)).await;
        found.unwrap().unwrap().unwrap()
    }

    async fn follower(&self) -> HostId {
        let leader = self.leader().await;
        self.running
            .keys()
            .copied()
            .find(|host| *host != leader)
            .unwrap()
    }

    /// Proposes the numbers until every running host has read them all, in the same order.
    async fn commit_numbers(&mut self, numbers: Range<u32>) {
        let began = Instant::now();
        loop {
            assert!(began.elapsed() < DEADLINE);
            let leader = self.leader().await;
            let Some(running) = self.running.get_mut(&leader) else {
                continue;
            };
            let missing = missing_numbers(&running.read.borrow(), &numbers);
            if missing.is_empty() {
                break;
            }
            for number in missing {
                running.propose(number).await;
            }
            // Leadership may be lost meanwhile, and the proposals with it. Then they are repeated.
            let _ = tokio::time::timeout(RETRY, running.read(&numbers)).await;
        }
        for running in self.running.values_mut() {
            tokio::time::timeout(DEADLINE, running.read(&numbers))
                .await
                .unwrap();
        }
        let read: Vec<_> = self
            .running
            .values()
            .map(|running| running.read.borrow().clone())
            .collect();
        for pair in read.windows(2) {
            let common = pair[0].len().min(pair[1].len());
            assert_eq!(pair[0][..common], pair[1][..common]);
        }
    }
}

impl Running {
    async fn propose(&self, number: u32) {
        let data = Bytes::copy_from_slice(&number.to_be_bytes());
        let ticket = Ticket::new(number.into());
        let proposal = DriverInput::Input(Input::Propose(Proposal { ticket, data }));
        assert!(self.inbox.send(proposal).await.is_ok());
    }

    /// Returns once the numbers have been read.
    async fn read(&mut self, numbers: &Range<u32>) {
        let complete = self
            .read
            .wait_for(|read| missing_numbers(read, numbers).is_empty());
        complete.await.unwrap();
    }
}

impl Driver {
    fn drive(mut self, mut receiver: mpsc::Receiver<DriverInput>) {
        let mut effects = Vec::new();
        while let Some(first) = receiver.blocking_recv() {
            let mut inputs = Vec::new();
            for received in
                std::iter::once(first).chain(std::iter::from_fn(|| receiver.try_recv().ok()))
            {
                match received {
                    DriverInput::Stop => return self.writer.shutdown(),
                    DriverInput::Wake => {}
                    DriverInput::Input(input) => inputs.push(input),
                    DriverInput::Peer(PeerEvent { from, input }) => {
                        inputs.extend(peer_input(from, input))
                    }
                }
            }
            // The writer's progress must be read after the inbox, but before the inputs are
            // handled.
            let persisted = self.writer.persisted();
            if self.persisted < persisted {
                self.persisted = persisted;
                inputs.insert(0, Input::Persisted { number: persisted });
            }
            self.core.handle_all(inputs.into_iter(), &mut effects);
            let unreachable_inputs: Vec<_> = effects
                .drain(..)
                .filter_map(|effect| self.perform(effect))
                .collect();
            self.core
                .handle_all(unreachable_inputs.into_iter(), &mut effects);
        }
    }

    fn perform(&mut self, effect: Effect) -> Option<Input> {
        match effect {
            Effect::Send { to, message } => {
                let delivery = self.peers.send(to, PeerMessage::Raft(message));
                return (delivery != Delivery::Queued).then_some(Input::Unreachable { host: to });
            }
            Effect::Persist(request) => self.writer.submit(request),
            Effect::Committed { upto } => self.read_up_to(upto),
            Effect::LeaderReady { .. } => drop(self.leader.send_replace(Some(self.host))),
            Effect::LeaderLost { .. } => {
                let this_host = self.host;
                self.leader.send_if_modified(|leader| {
                    leader.take_if(|leader| *leader == this_host).is_some()
                });
            }
            Effect::Proposed { .. }
            | Effect::Refused { .. }
            | Effect::MembersChanged { .. }
            | Effect::ReadReady { .. }
            | Effect::ReadDropped { .. } => {}
            Effect::Fetch { .. } | Effect::SnapshotInstalled { .. } => {
                panic!("no log is shortened here: {effect:?}")
            }
            Effect::Halt(halt) => panic!("{halt}"),
        }
        None
    }

    fn read_up_to(&mut self, upto: LogIndex) {
        while self.next <= upto {
            let entries = self.core.entries(self.next, upto.next(), 1 << 20).unwrap();
            self.next = entries.last().unwrap().index.next();
            let data = entries
                .into_iter()
                .map(|entry| entry.data)
                .filter(|data| !data.is_empty());
            self.read.send_modify(|read| read.extend(data));
        }
    }
}

fn missing_numbers(read: &[Vec<u8>], numbers: &Range<u32>) -> Vec<u32> {
    let read: BTreeSet<_> = read.iter().map(Vec::as_slice).collect();
    let is_missing = |number: &u32| !read.contains(number.to_be_bytes().as_slice());
    numbers.clone().filter(is_missing).collect()
}

fn peer_input(from: HostId, input: PeerInput) -> Option<Input> {
    match input {
        PeerInput::Message(PeerMessage::Raft(message)) => Some(Input::Peer { from, message }),
        PeerInput::Disconnected => Some(Input::Unreachable { host: from }),
        PeerInput::Connected { .. }
        | PeerInput::Removed
        | PeerInput::Twin(_)
        | PeerInput::TwinRefused { .. }
        | PeerInput::IncarnationMismatch
        | PeerInput::Message(
            PeerMessage::Ping { .. }
            | PeerMessage::Pong { .. }
            | PeerMessage::Forward { .. }
            | PeerMessage::Forwarded { .. },
        ) => None,
    }
}

fn identity(host: HostId) -> WalIdentity {
    WalIdentity {
        cluster: CLUSTER,
        host,
        incarnation: Incarnation::new(1),
    }
}

fn wal_setup(host: HostId) -> WalSetup {
    let mut nonce = host.get() << 32;
    WalSetup {
        identity: identity(host),
        options: WalOptions {
            file_bytes: 1 << 20,
        },
        stamps: Box::new(move || {
            nonce += 1;
            FileStamp {
                nonce,
                created_at: Timestamp::from_seconds(1),
            }
        }),
    }
}
