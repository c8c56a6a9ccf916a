//! A host: its process, if it runs, its disk and its clocks. Replaces the driver's thread
//! (`palisade::runtime`) with an inbox, iterations and ticks.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use consensus::core::{Core, CoreConfig, CoreError};
use log_format::chapter::ChapterError;
use log_format::history::History;
use log_format::ids::{ChapterNumber, ClusterId, HostId, Incarnation, LogIndex, OriginSequence};
use log_format::recover::RecoverError;
use log_format::spool::SpoolError;
use log_format::wal::{ConfState, WalIdentity};
use node::chapters::snapshot_of;
use node::seal::repair::{first_checked, repair};
use node::state;
use node::witness::WitnessKey;
use node::{ChapterSettings, Identity, Input, KnownHost, Members, Node, Now, Output};
use projections::model::ReadModels;
use projections::protection::firewall;
use projections::protection::firewall::{FirewallChange, FirewallPlan};
use thiserror::Error;

use crate::chapter_worker::ChapterWorker;
use crate::clock::{HostClock, Skew};
use crate::disk::{AckMode, DISK_CHANGES_PER_FETCH, DISK_CHANGES_PER_WRITE, Drive, End, Held};
use crate::planted::Planted;
use crate::prng::Prng;
use crate::repair_sources::OtherHosts;
use crate::spool::SpoolThread;

const CLUSTER: ClusterId = ClusterId::new(*b"simulated hosts!");
/// The incarnation of every host, since no data directory is ever recreated.
const INCARNATION: Incarnation = Incarnation::new(1);
/// The driver's tick for raft.
pub(crate) const TICK: Duration = Duration::from_millis(100);
/// Maximum number of missed ticks to repeat after a pause.
const CATCH_UP_TICKS: u32 = 2;
/// The ids of the hosts. A run has the first three or all five.
pub(crate) const HOSTS: [HostId; 5] = [
    HostId::new(1),
    HostId::new(2),
    HostId::new(3),
    HostId::new(4),
    HostId::new(5),
];

/// The first `count` hosts.
pub(crate) fn first_hosts(count: usize) -> &'static [HostId] {
    HOSTS.get(..count).unwrap_or(&HOSTS)
}

/// Distinguishes the successive processes of one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProcessId(u32);

/// Why a host did not start.
#[derive(Debug, Error)]
pub(crate) enum BootError {
    #[error("open the log")]
    Log(#[from] RecoverError),
    #[error("read the chapters")]
    Chapters(#[from] ChapterError),
    /// The host's chapters are damaged, and no other host could provide them.
    #[error("repair the chapters: {0}")]
    Repair(String),
    /// The host has no key for signing seals.
    #[error("make a key")]
    Key,
    #[error("open the spool")]
    Spool(#[from] SpoolError),
    #[error("start consensus")]
    Core(#[from] CoreError),
    /// The log opened but does not end cleanly.
    #[error("the log was opened and ends with the remains of a torn batch")]
    Unclean,
    /// The log opened without data that was reported as durable.
    #[error("the log held {before:?} and holds {now:?}")]
    Forgot {
        /// The reported state.
        before: Box<Held>,
        /// The actual state.
        now: Box<Held>,
    },
}

/// Settings that all hosts of a run share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) planted: Planted,
    /// The founders of the cluster.
    pub(crate) founders: &'static [HostId],
    /// Memory for durable entries, in bytes.
    pub(crate) max_tail: usize,
    /// Limit for uncommitted proposals, in bytes.
    pub(crate) max_uncommitted: usize,
    /// Size of a log file.
    pub(crate) log_file_bytes: u64,
    /// Size of a spool in bytes.
    pub(crate) spool_bytes: u64,
    pub(crate) chapters: ChapterSettings,
}

pub(crate) struct Host {
    pub(crate) id: HostId,
    setup: Setup,
    /// The hosts in this host's start-up configuration.
    configured_hosts: Vec<HostId>,
    pub(crate) clock: HostClock,
    pub(crate) drive: Drive,
    process_id: ProcessId,
    process: Option<Process>,
    /// The time until which the process is paused.
    pub(crate) resumes_at: Duration,
    /// The time before which no new write becomes durable.
    pub(crate) stalls_until: Duration,
    pub(crate) spool: SpoolThread,
    pub(crate) chapter_worker: ChapterWorker,
    /// The downtime after the next write has failed.
    pub(crate) down_after_write: Duration,
    pub(crate) health: Health,
    /// Sectors were damaged since the last clean start, so the process may end.
    pub(crate) is_spoiled: bool,
    /// Whether sectors of the spool were damaged. The host may then lose records, and must report
    /// that.
    pub(crate) is_spool_spoiled: bool,
    /// The applied index when this process first received a request to erase.
    pub(crate) erases_since: Option<LogIndex>,
    /// The first chapter that the last start had to check.
    pub(crate) first_checked: ChapterNumber,
}

/// Whether a host's disk can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Health {
    Sound,
    /// Durable data has changed. The host may refuse to start, but must not start without what it
    /// guaranteed.
    Rotten,
    /// The host has refused to start, or has lost all data.
    Lost,
}

struct Process {
    node: Node,
    inbox: Vec<Input>,
    ticks: u32,
    unreachable: BTreeSet<HostId>,
    reported_durable: u64,
    iteration: IterationState,
    ending: Option<PlannedCrash>,
    /// The kernel's blocks from the log, updated by single changes.
    kernel: FirewallPlan,
    /// Addresses that this host's sensor has blocked provisionally.
    provisional: BTreeSet<IpAddr>,
    /// Provisional blocks that the log may never decide.
    maybe_undecided: BTreeSet<IpAddr>,
    /// The hosts that the transport accepts.
    peers: BTreeSet<HostId>,
}

/// A planned crash: how many outputs the process still produces in its next iteration, and its
/// downtime.
pub(crate) type PlannedCrash = (usize, Duration);
/// The outputs of an iteration, and the planned crash, if any.
pub(crate) type IterationOutput = (Vec<Output>, Option<PlannedCrash>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IterationState {
    Idle,
    Due,
}

impl Host {
    /// A host with an empty disk, whose start-up configuration lists `known`.
    pub(crate) fn new(id: HostId, setup: Setup, skew: Skew, known: Vec<HostId>) -> Self {
        Self {
            id,
            setup,
            configured_hosts: known,
            clock: HostClock::new(skew),
            drive: drive(id, setup),
            process_id: ProcessId(0),
            process: None,
            resumes_at: Duration::ZERO,
            stalls_until: Duration::ZERO,
            spool: SpoolThread::default(),
            chapter_worker: ChapterWorker::default(),
            down_after_write: Duration::ZERO,
            health: Health::Sound,
            is_spoiled: false,
            is_spool_spoiled: false,
            erases_since: None,
            first_checked: ChapterNumber::default(),
        }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// The current or last process.
    pub(crate) fn process_id(&self) -> ProcessId {
        self.process_id
    }

    pub(crate) fn has_process_id(&self, process_id: ProcessId) -> bool {
        self.is_up() && self.process_id == process_id
    }

    pub(crate) fn node(&self) -> Option<&Node> {
        self.process.as_ref().map(|process| &process.node)
    }

    /// The members of consensus that this host knows: as applied, or from its log while it is off.
    pub(crate) fn consensus_members(&self) -> Option<ConfState> {
        if let Some(node) = self.node() {
            let status = node.consensus();
            return Some(ConfState::new(status.voters, status.learners));
        }
        self.drive.members_in_log()
    }

    /// Starts the process, which rebuilds the committed state. After an error, the process is gone.
    pub(crate) fn boot(
        &mut self,
        at: Duration,
        others: &mut OtherHosts,
        prng: &mut Prng,
    ) -> Result<Vec<Output>, BootError> {
        let booted = self.try_boot(at, others, prng);
        if booted.is_err() {
            self.spool.end();
            self.chapter_worker.on_process_end();
            self.drive.abandon_write();
        }
        booted
    }

    fn try_boot(
        &mut self,
        at: Duration,
        others: &mut OtherHosts,
        prng: &mut Prng,
    ) -> Result<Vec<Output>, BootError> {
        let (mut restored, reader) = self.drive.boot(prng.fork())?;
        let commit = restored.hard_state.commit;
        let first = first_checked(self.drive.disk_and_directory(), restored.hard_state.commit);
        let repaired = repair(self.drive.disk_and_directory(), &reader, first, others);
        repaired.map_err(|error| BootError::Repair(format!("{error:#}")))?;
        let identity = self.drive.identity();
        let (disk, data) = self.drive.disk_and_directory();
        let start = self.process_id.0 + 1;
        let spooled = self.spool.open(
            disk,
            data,
            identity,
            self.setup.spool_bytes,
            start,
            prng.fork(),
        )?;
        self.process_id = ProcessId(self.process_id.0 + 1);
        self.erases_since = None;
        self.first_checked = first;
        self.clock.restart(at);
        let config = CoreConfig {
            max_uncommitted_bytes: self.setup.max_uncommitted,
            max_tail_bytes: self.setup.max_tail,
            ..CoreConfig::new(self.id)
        };
        let (disk, data) = self.drive.disk_and_directory();
        let history = || History::new(Arc::new(disk.clone()), data, reader.clone());
        self.chapter_worker
            .open(disk.clone(), data.to_owned(), CLUSTER, history());
        let history = history();
        let fold = |folded: &mut ReadModels, _| state::fold(&history, folded, commit, &mut |_| {});
        let restored_state = state::restore(&history, commit, ReadModels::default(), others, fold);
        let (folded, ()) = restored_state
            .map_err(|error| BootError::Repair(format!("{:#}", error.root_cause())))?;
        let seals = history.seals()?;
        let committed = seals.partition_point(|seal| seal.last.index <= restored.hard_state.commit);
        restored.snapshot = snapshot_of(seals.get(..committed).unwrap_or_default());
        let base = restored.base;
        let core = Core::new(&config, restored, Box::new(history), prng.next())?;
        let key = witness_key(self.id).ok_or(BootError::Key)?;
        let mut node = Node::new(self.identity(spooled), core, prng.bytes(), self.now(at))
            .with_chapters(self.setup.chapters, seals, base, key);
        let mut outputs = Vec::new();
        node.restore(folded, 0);
        node.start(&mut outputs);
        // The first convergence uses the whole plan, which contains all earlier changes.
        outputs.retain(|output| !matches!(output, Output::Firewall { .. }));
        let kernel = firewall::desired_plan(
            &node.model().protection(),
            self.id,
            node.model().last_accepted_at(),
        );
        let peers = node.members().into_keys().collect();
        self.process = Some(Process {
            node,
            inbox: Vec::new(),
            ticks: 0,
            unreachable: BTreeSet::new(),
            reported_durable: 0,
            iteration: IterationState::Idle,
            ending: None,
            kernel,
            provisional: BTreeSet::new(),
            maybe_undecided: BTreeSet::new(),
            peers,
        });
        Ok(outputs)
    }

    fn identity(&self, spooled: Option<OriginSequence>) -> Identity {
        let start = match self.setup.planted {
            Planted::ReuseObservationNumbers => 1,
            Planted::Nothing | Planted::AckBeforeSync | Planted::NewIdOnRetry => self.process_id.0,
        };
        let hosts = self.configured_hosts.iter().map(|host| KnownHost {
            host: *host,
            name: format!("host-{host}"),
            addresses: vec![address_of(*host)],
        });
        Identity {
            cluster: CLUSTER,
            host: self.id,
            incarnation: INCARNATION,
            spooled,
            start,
            hosts: hosts.collect(),
        }
    }

    /// Ends the process.
    pub(crate) fn end(&mut self, end: End, prng: &mut Prng) {
        self.process = None;
        self.resumes_at = Duration::ZERO;
        self.stalls_until = Duration::ZERO;
        let is_fetching = self.chapter_worker.fetches_from().is_some();
        self.drive.limit_remaining_changes(
            if is_fetching {
                DISK_CHANGES_PER_FETCH
            } else {
                DISK_CHANGES_PER_WRITE
            },
            prng,
        );
        // Log, spool and chapters may each have got further than the others.
        let first = prng.below(3);
        for iteration in 0..3 {
            match (first + iteration) % 3 {
                0 => self.spool.end(),
                1 => self.drive.abandon_write(),
                _ => self.chapter_worker.on_process_end(),
            }
        }
        self.drive.end(end, prng);
    }

    /// Makes the process end in the next iteration, after this many outputs.
    pub(crate) fn crash_after_outputs(&mut self, outputs: usize, down: Duration) {
        if let Some(process) = &mut self.process {
            process.ending = Some((outputs, down));
        }
    }

    /// Ends all faults: planned crashes and pauses are cancelled, and the disk works.
    pub(crate) fn heal(&mut self) {
        self.resumes_at = Duration::ZERO;
        self.stalls_until = Duration::ZERO;
        self.drive.heal();
        if let Some(process) = &mut self.process {
            process.ending = None;
        }
    }

    pub(crate) fn now(&self, at: Duration) -> Now {
        self.clock.read(at)
    }

    /// Adds an input to the inbox.
    pub(crate) fn push(&mut self, input: Input) {
        if let Some(process) = &mut self.process {
            process.inbox.push(input);
        }
    }

    /// Records a tick. After a pause, only some of the missed ticks are repeated.
    pub(crate) fn tick(&mut self) {
        if let Some(process) = &mut self.process {
            process.ticks = CATCH_UP_TICKS.min(process.ticks + 1);
        }
    }

    /// Records that the transport could not deliver a message.
    pub(crate) fn note_unreachable(&mut self, peer: HostId) {
        if let Some(process) = &mut self.process {
            process.unreachable.insert(peer);
        }
    }

    /// Whether an iteration must be planned now: there is an input, and none is planned yet.
    pub(crate) fn plan_iteration(&mut self) -> bool {
        let Some(process) = &mut self.process else {
            return false;
        };
        std::mem::replace(&mut process.iteration, IterationState::Due) == IterationState::Idle
    }

    /// Handles all inputs in one iteration. Returns the outputs, and the number after which the
    /// process ends.
    pub(crate) fn iteration(&mut self, at: Duration) -> IterationOutput {
        let now = self.clock.read(at);
        let durable = self.drive.durable();
        let mut outputs = Vec::new();
        let Some(process) = &mut self.process else {
            return (outputs, None);
        };
        process.iteration = IterationState::Idle;
        let mut inputs = Vec::new();
        // The writer's progress comes before the answers of peers that depend on it.
        if process.reported_durable < durable {
            process.reported_durable = durable;
            inputs.push(Input::Persisted { number: durable });
        }
        inputs.append(&mut process.inbox);
        let unreachable = std::mem::take(&mut process.unreachable);
        inputs.extend(
            unreachable
                .into_iter()
                .map(|host| Input::Unreachable { host }),
        );
        inputs.extend((0..std::mem::take(&mut process.ticks)).map(|_| Input::Tick));
        process.node.handle_all(inputs, now, &mut outputs);
        (outputs, process.ending.take())
    }

    /// Blocks an address at once, as the sensor does before the cluster has decided.
    pub(crate) fn block_provisionally(&mut self, source: IpAddr) {
        if let Some(process) = &mut self.process {
            process.provisional.insert(source);
        }
    }

    /// Lifts a provisional block that the log has decided against.
    pub(crate) fn lift_provisional_block(&mut self, source: IpAddr) {
        if let Some(process) = &mut self.process {
            process.provisional.remove(&source);
        }
    }

    /// Applies a decision of the log, after which the block is no longer provisional.
    pub(crate) fn apply_firewall_change(&mut self, change: &FirewallChange) {
        if let Some(process) = &mut self.process {
            process.kernel.apply(change);
            process
                .provisional
                .retain(|source| !change.addresses.contains_key(source));
        }
    }

    /// Replaces the kernel's rules by a whole plan. An address that this unblocks also loses its
    /// provisional block.
    pub(crate) fn converge(&mut self, plan: &FirewallPlan) {
        let blocks = |plan: &FirewallPlan, source: &IpAddr| {
            plan.blocked.contains_key(source) || plan.soft_blocked.contains_key(source)
        };
        if let Some(process) = &mut self.process {
            process
                .provisional
                .retain(|source| blocks(plan, source) || !blocks(&process.kernel, source));
            process.kernel.clone_from(plan);
        }
    }

    /// Makes the transport accept these hosts from now on.
    pub(crate) fn set_peers(&mut self, members: &Members) {
        if let Some(process) = &mut self.process {
            process.peers = members.keys().copied().collect();
        }
    }

    /// Whether the transport accepts a host: a known one, or one that may have joined recently.
    pub(crate) fn accepts_peer(&self, peer: HostId) -> bool {
        let highest_known_host = |process: &Process| {
            let views = process.node.views();
            let views = views.read().unwrap_or_else(PoisonError::into_inner);
            self.configured_hosts
                .iter()
                .copied()
                .chain(views.hosts.rows().map(|row| row.host))
                .max()
        };
        let may_be_new =
            |process: &Process| highest_known_host(process).max(Some(self.id)) < Some(peer);
        self.process
            .as_ref()
            .is_some_and(|process| process.peers.contains(&peer) || may_be_new(process))
    }

    /// The hosts that the transport knows.
    pub(crate) fn peers(&self) -> impl Iterator<Item = HostId> {
        self.process
            .iter()
            .flat_map(|process| process.peers.iter().copied())
    }

    /// Erases the host's disk. The host does not return under its old id.
    pub(crate) fn wipe(&mut self) {
        self.drive = drive(self.id, self.setup);
        self.health = Health::Lost;
    }

    /// The kernel's blocks.
    pub(crate) fn kernel(&self) -> Option<&FirewallPlan> {
        self.process.as_ref().map(|process| &process.kernel)
    }

    /// An address that is still blocked provisionally although the log has decided otherwise.
    pub(crate) fn stray_provisional_block(&self) -> Option<IpAddr> {
        let Process {
            provisional,
            maybe_undecided: unheard,
            node,
            ..
        } = self.process.as_ref()?;
        provisional
            .difference(unheard)
            .copied()
            .find(|source| !node.model().drops(*source))
    }

    /// Records that the spool has lost records, so the log may never decide some provisional
    /// blocks. The kernel drops those within a minute.
    pub(crate) fn record_spool_loss(&mut self) {
        if let Some(process) = &mut self.process {
            process.maybe_undecided.clone_from(&process.provisional);
        }
    }

    pub(crate) fn applied(&self) -> LogIndex {
        self.node().map_or(LogIndex::new(0), Node::applied)
    }
}

/// An empty disk.
fn drive(id: HostId, setup: Setup) -> Drive {
    let identity = WalIdentity {
        cluster: CLUSTER,
        host: id,
        incarnation: INCARNATION,
    };
    let ack_mode = match setup.planted {
        Planted::AckBeforeSync => AckMode::AcksBeforeSync,
        Planted::Nothing | Planted::NewIdOnRetry | Planted::ReuseObservationNumbers => {
            AckMode::AcksAfterSync
        }
    };
    let founders = ConfState::new(setup.founders.iter().copied(), []);
    Drive::new(identity, founders, setup.log_file_bytes, ack_mode)
}

/// The key with which a host signs seals.
fn witness_key(host: HostId) -> Option<WitnessKey> {
    WitnessKey::from_seed(&[u8::try_from(host.get()).unwrap_or(u8::MAX); 32])
}

/// A host's own address, which is never blocked.
pub(crate) fn address_of(host: HostId) -> IpAddr {
    IpAddr::from([10, 0, 0, u8::try_from(host.get()).unwrap_or(u8::MAX)])
}
