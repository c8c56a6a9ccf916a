//! One host without consensus: commands are decided and applied at once, by the real rules into the
//! real read models.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard};
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt};
use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    Actor, AttackEvent, AttackKind, AttackObserved, Country, Evidence, FileDigest, Rule, Sanction,
    Scope, SharedFile, TestOutcome, Text,
};
use log_format::ids::{
    ClusterId, CommandId, HostId, Incarnation, LogIndex, Origin, OriginSequence, Salt, Term,
};
use log_format::time::Timestamp;
use projections::access::Caller;
use projections::cluster::SystemTest;
use projections::cluster::host_status::{
    DropDelay, FirewallMode, FirewallStatus, GeoStatus, HostStatus, Presence, ProtectionTest,
    SensorStatus, TestedSystem,
};
use projections::common::Refusal;
use projections::model::backtest::Backtest;
use projections::model::projection::Progress;
use projections::model::{Command, CommandBody, Decision, Model, ReadModels, decide, state_hash};
use projections::protection::{PanicOpened, SortOrder};
use sha2::{Digest, Sha256};
use tokio::sync::watch;

use crate::ports::{
    Accepted, BackgroundTaskActivity, BackgroundTaskView, Backtested, ClusterView, DeviceView,
    DropDelays, EntriesFound, EntryQuery, ExemptNetwork, ExemptReason, GeoDatabase, GeoSource,
    HostView, IndexOrTime, ListenerProtocol, MachineView, MonitoringCounters, OnSuspiciousDatabase,
    Past, PastError, ProjectionView, Random, Reads, RebuildEnd, RebuildView, Role, RuleCounters,
    RunsOn, SandboxState, SipListener, StateHash, Submit, SubmitError, TableCounters, Tail,
    TestStep,
};

/// The actor of commands that do not come through the API.
pub(super) fn administrator() -> Actor {
    Actor::Administrator(Text::new(b"admin"))
}

/// The token of monitoring.
pub(super) const METRICS_TOKEN: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE";

/// A phone that registered at this host recently.
pub(super) const REGISTERED: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 77));

/// When the tests begin: midnight.
pub(super) const START: Timestamp = Timestamp::from_seconds(1_767_225_600);

/// The state of one host.
struct State {
    model: Model,
    log: Vec<(LogIndex, Arc<Envelope>)>,
    /// Event streams can no longer read entries up to here.
    forgotten: LogIndex,
    sequence: u64,
    /// The host from which commands come.
    origin: HostId,
    now: Timestamp,
    enforced: [LogIndex; 2],
    outage: Option<SubmitError>,
    is_removed: bool,
    rebuilds: u64,
    /// Whether the next change waits until another request's has been decided.
    holds_next_change: bool,
    /// How many entries this host lacks, and whether a linearizable read gets them.
    lacks: (u64, bool),
    /// While the leader does not answer: a value that each waiting read holds, and their peak.
    unanswered: Option<(Arc<()>, usize)>,
    /// The time since this host last heard the leader.
    staleness: Duration,
    opened: Option<PanicOpened>,
    /// Whether a protection test was started.
    is_tested: bool,
    /// Commands of other clients. One is decided just before each command of the API.
    overtaking: VecDeque<CommandBody>,
}

/// One host of two; the other one exists only in the state that it reports.
pub(super) struct World {
    state: Mutex<State>,
    views: RwLock<ReadModels>,
    applied: watch::Sender<LogIndex>,
    located: AtomicUsize,
}

impl World {
    pub(super) fn new() -> Arc<Self> {
        let state = State {
            model: Model::default(),
            log: Vec::new(),
            forgotten: LogIndex::default(),
            sequence: 0,
            origin: HostId::new(1),
            now: START,
            enforced: [LogIndex::default(); 2],
            outage: None,
            is_removed: false,
            rebuilds: 0,
            holds_next_change: false,
            lacks: (0, false),
            unanswered: None,
            staleness: Duration::from_millis(40),
            opened: None,
            is_tested: false,
            overtaking: VecDeque::new(),
        };
        let views = RwLock::default();
        let applied = watch::Sender::new(LogIndex::default());
        let world = Self {
            state: Mutex::new(state),
            views,
            applied,
            located: AtomicUsize::new(0),
        };
        for (id, name) in [(1, "pbx-a"), (2, "pbx-b")] {
            let host = HostId::new(id);
            let name = Text::new(name.as_bytes());
            world
                .decide(
                    CommandId::new([id as u8; 16]),
                    Caller::SYSTEM,
                    CommandBody::EnrolHost {
                        host,
                        name,
                        addresses: vec![],
                        peer: None,
                    },
                    0,
                )
                .unwrap();
        }
        Arc::new(world)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn decide(
        &self,
        id: CommandId,
        by: Caller,
        body: CommandBody,
        sequence: u64,
    ) -> Result<LogIndex, SubmitError> {
        let mut state = self.state();
        let origin = Origin {
            host: state.origin,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(sequence),
        };
        let command = Command {
            id,
            origin,
            observed_at: state.now,
            by,
            body,
        };
        let events = match decide(&state.model, &command, state.now)
            .map_err(|no| SubmitError::Rejected((&no).into()))?
        {
            Decision::AlreadyApplied { index } => return Ok(index),
            Decision::Events(events) => events,
        };
        let envelope =
            command.envelope(events, &state.model, state.now, &mut || Salt::new([7; 16]));
        let index = self.applied.borrow().next();
        state.model.evolve(index, &envelope);
        self.views.write().unwrap().evolve(index, &envelope);
        state.log.push((index, Arc::new(envelope)));
        self.applied.send_replace(index);
        Ok(index)
    }

    /// Stores an event without running any rule. Only readers of the log see it.
    pub(super) fn store(&self, event: log_format::event::Event) -> LogIndex {
        let mut entry = self.last_entry();
        entry.events.clear();
        let mut state = self.state();
        let index = self.applied.borrow().next();
        state.model.evolve(index, &entry);
        self.views.write().unwrap().evolve(index, &entry);
        entry.events.push(Recorded {
            observed_at: entry.accepted_at,
            salt: Salt::default(),
            event,
        });
        state.log.push((index, Arc::new(entry)));
        self.applied.send_replace(index);
        index
    }

    /// Lets one of these commands reach the leader just before each of the API's next ones.
    pub(super) fn overtake_with(&self, commands: impl IntoIterator<Item = CommandBody>) {
        self.state().overtaking = commands.into_iter().collect();
    }

    /// A sensor reports an attack.
    pub(super) fn attack(&self, source: &str, user_agent: &[u8], evidence: Evidence) -> LogIndex {
        self.attack_at(IpAddr::from([10, 1, 35, 18]), source, user_agent, evidence)
    }

    /// A sensor reports an attack on another system.
    pub(super) fn attack_at(
        &self,
        victim: IpAddr,
        source: &str,
        user_agent: &[u8],
        evidence: Evidence,
    ) -> LogIndex {
        let observed = AttackObserved {
            source: source.parse().unwrap(),
            source_port: 5_071,
            victim,
            victim_port: 5_060,
            attack: AttackKind::Register,
            rule: Rule::BadRegistrations,
            evidence,
            sanction: Sanction::Block,
            user_agent: Text::new(user_agent),
            known_user_agent: user_agent == b"friendly-scanner",
            count: 10,
            scope: Scope::Address,
            account: Text::default(),
            line: Text::default(),
            country: None,
        };
        self.observe(CommandBody::Observe(AttackEvent::Observed(observed)))
    }

    /// A sensor reports something.
    pub(super) fn observe(&self, body: CommandBody) -> LogIndex {
        let sequence = {
            let mut state = self.state();
            state.sequence += 1;
            state.sequence
        };
        let mut id = [9; 16];
        id[..8].copy_from_slice(&sequence.to_be_bytes());
        self.decide(CommandId::new(id), Caller::SYSTEM, body, sequence)
            .unwrap()
    }

    /// Submits a command by another way than this API.
    pub(super) fn submit_command(&self, body: CommandBody) -> LogIndex {
        let id = u128::from(self.applied().get()) | (8 << 120);
        self.decide(
            CommandId::new(id.to_be_bytes()),
            administrator().into(),
            body,
            0,
        )
        .unwrap()
    }

    /// Submits a command as if it came from `host`.
    pub(super) fn submit_as(&self, host: HostId, body: CommandBody) {
        let before = std::mem::replace(&mut self.state().origin, host);
        let id = u128::from(self.applied().get()) | (8 << 120);
        self.decide(CommandId::new(id.to_be_bytes()), Caller::SYSTEM, body, 0)
            .unwrap();
        self.state().origin = before;
    }

    /// The kernel of host 1 or 2 enforces the log up to `index`.
    pub(super) fn enforce(&self, host: usize, index: LogIndex) {
        self.state().enforced[host - 1] = index;
    }

    pub(super) fn advance(&self, by: Duration) {
        let mut state = self.state();
        state.now = state.now.after(by);
    }

    /// Drops the log so far, like a host that has compacted it.
    pub(super) fn forget_log(&self) {
        let applied = self.applied();
        let mut state = self.state();
        state.forgotten = applied;
        state.log.clear();
    }

    /// Simulates a host that has just started and lacks `entries` entries. If `does_catch_up`, it
    /// gets them when a request waits for them.
    pub(super) fn fall_behind(&self, entries: u64, does_catch_up: bool) {
        self.state().lacks = (entries, does_catch_up);
    }

    /// Sets the time since this host last heard from the leader.
    pub(super) fn set_staleness(&self, ago: Duration) {
        self.state().staleness = ago;
    }

    /// Simulates `palisade panic-open` at this host's shell.
    pub(super) fn open(&self, opened: PanicOpened) {
        self.state().opened = Some(opened);
    }

    /// Leaves linearizable reads unanswered. Returns the most that have waited at once so far.
    pub(super) fn stall_reads(&self) -> usize {
        self.state().unanswered.get_or_insert_default().1
    }

    pub(super) fn fail(&self, error: SubmitError) {
        self.state().outage = Some(error);
    }

    pub(super) fn recover(&self) {
        self.state().outage = None;
    }

    /// Waits until no event stream is open.
    pub(super) async fn until_no_reader(&self) {
        self.applied.closed().await;
    }

    /// How many countries were looked up.
    pub(super) fn country_lookups(&self) -> usize {
        self.located.load(Ordering::Relaxed)
    }

    pub(super) fn last_entry(&self) -> Envelope {
        Envelope::clone(&self.state().log.last().unwrap().1)
    }

    /// The kinds of the events after this entry.
    pub(super) fn kinds_since(&self, index: LogIndex) -> Vec<log_format::event::Kind> {
        let state = self.state();
        let entries = state.log.iter().filter(|(at, _)| index < *at);
        entries
            .flat_map(|(_, entry)| &entry.events)
            .map(|recorded| recorded.event.kind())
            .collect()
    }

    /// Lets the change of a second request reach the leader before that of the next one.
    pub(super) fn hold_next_change(&self) {
        self.state().holds_next_change = true;
    }

    async fn until_another_change(&self, since: LogIndex) {
        let mut applied = self.applied.subscribe();
        while !self
            .kinds_since(since)
            .contains(&log_format::event::Kind::ChangeRequested)
        {
            applied.changed().await.unwrap();
        }
    }

    pub(super) fn applied(&self) -> LogIndex {
        *self.applied.borrow()
    }
}

impl Submit for World {
    fn rotate_authority(&self, _: Caller) -> BoxFuture<'_, Result<[u8; 32], SubmitError>> {
        std::future::ready(Ok([2; 32])).boxed()
    }

    fn submit(
        &self,
        command: CommandId,
        by: Caller,
        body: CommandBody,
    ) -> BoxFuture<'_, Result<Accepted, SubmitError>> {
        if by.request.is_some() && std::mem::take(&mut self.state().holds_next_change) {
            let other_change = self.until_another_change(self.applied());
            return other_change
                .then(move |()| self.submit(command, by, body))
                .boxed();
        }
        let overtaking = self.state().overtaking.pop_front();
        if let Some(other) = overtaking {
            self.submit_command(other);
        }
        let outage = self.state().outage.clone();
        let decided = match outage {
            Some(error) => Err(error),
            None => self
                .decide(command, by, body, 0)
                .map(|index| Accepted { index }),
        };
        std::future::ready(decided).boxed()
    }

    fn fetch_license(
        &self,
        key: String,
    ) -> BoxFuture<'_, Result<Vec<u8>, crate::ports::LicenseFetchError>> {
        std::future::ready(super::license::license_server_answer(&key)).boxed()
    }

    fn prepare_geo_database(
        &self,
        source: GeoSource,
        on_suspicious: OnSuspiciousDatabase,
    ) -> BoxFuture<'_, Result<GeoDatabase, Refusal>> {
        let prepared = match (source, on_suspicious) {
            (GeoSource::Configured, OnSuspiciousDatabase::Refuse) => Err(Refusal {
                code: "countries_change".to_owned(),
                field: None,
                remedy: None,
                unprobed: None,
                detail: "36 % would change; confirm it".to_owned(),
            }),
            (GeoSource::Configured, OnSuspiciousDatabase::Accept) => Ok(9),
            (GeoSource::Upload(bytes), _) => Ok(bytes.len() as u64),
        };
        let file = |size| SharedFile {
            digest: FileDigest::new([7; 32]),
            size,
        };
        let built_at = Timestamp::from_seconds(1_768_435_200);
        std::future::ready(prepared.map(|size| GeoDatabase {
            file: file(size),
            built_at,
        }))
        .boxed()
    }

    fn test_protection(
        &self,
        _: HostId,
        step: TestStep,
    ) -> BoxFuture<'_, Result<ProtectionTest, Refusal>> {
        let mut state = self.state();
        let is_refused = step == TestStep::Start && std::mem::replace(&mut state.is_tested, true);
        let system = TestedSystem {
            system: SocketAddr::from(([203, 0, 113, 10], 5_060)),
            outcome: Some(TestOutcome::Passed),
            detail: String::new(),
        };
        std::future::ready(if is_refused {
            let code = "selftest_running".to_owned();
            let detail = "this host is being tested already".to_owned();
            Err(Refusal::new(code, detail))
        } else {
            Ok(ProtectionTest {
                is_running: step == TestStep::Start,
                started: Some(state.now),
                tester: Some(HostId::new(2)),
                failure: String::new(),
                systems: vec![system],
            })
        })
        .boxed()
    }

    fn rebuild(&self) -> u64 {
        self.state().rebuilds += 1;
        self.state().rebuilds
    }
}

impl Reads for World {
    fn views(&self) -> RwLockReadGuard<'_, ReadModels> {
        self.views.read().unwrap()
    }

    fn past(&self, at: IndexOrTime) -> BoxFuture<'_, Result<Past, PastError>> {
        let state = self.state();
        let last = self.applied();
        let is_by = |index: LogIndex, envelope: &Envelope| match at {
            IndexOrTime::Index(wanted) => index <= wanted,
            IndexOrTime::Time(wanted) => envelope.accepted_at <= wanted,
        };
        let mut views = ReadModels::default();
        for (index, envelope) in state
            .log
            .iter()
            .take_while(|(index, envelope)| is_by(*index, envelope))
        {
            views.evolve(*index, envelope);
        }
        let now = if let IndexOrTime::Time(time) = at {
            time
        } else {
            views.last_accepted_at()
        };
        let past = Past {
            index: views.applied(),
            now,
            views: Arc::new(views),
        };
        let is_ahead = matches!(at, IndexOrTime::Index(wanted) if last < wanted) || state.now < now;
        std::future::ready(if is_ahead {
            Err(PastError::Ahead {
                last,
                now: state.now,
            })
        } else if past.index == LogIndex::default() {
            Err(PastError::Before {
                index: LogIndex::new(1),
                at: START,
            })
        } else {
            Ok(past)
        })
        .boxed()
    }

    fn entries(&self, query: EntryQuery) -> BoxFuture<'_, Result<EntriesFound, PastError>> {
        let state = self.state();
        let as_of = self.applied();
        let is_after =
            |at: Option<IndexOrTime>, (index, envelope): &(LogIndex, Arc<Envelope>)| match at {
                None => false,
                Some(IndexOrTime::Index(at)) => at < *index,
                Some(IndexOrTime::Time(at)) => at < envelope.accepted_at,
            };
        let is_before =
            |at: Option<IndexOrTime>, (index, envelope): &(LogIndex, Arc<Envelope>)| match at {
                None => false,
                Some(IndexOrTime::Index(at)) => *index < at,
                Some(IndexOrTime::Time(at)) => envelope.accepted_at < at,
            };
        let fitting = state.log.iter().filter(|entry| {
            !is_after(query.until, entry)
                && !is_after(query.at, entry)
                && !is_before(query.since, entry)
                && query.filter.matches(&entry.1)
        });
        let mut fitting: Vec<_> = fitting
            .map(|(index, envelope)| (*index, Envelope::clone(envelope)))
            .collect();
        if query.order == SortOrder::Descending {
            fitting.reverse();
        }
        let next = fitting.get(query.limit).map(|(index, _)| *index);
        fitting.truncate(query.limit);
        std::future::ready(Ok(EntriesFound {
            entries: fitting,
            next,
            as_of,
        }))
        .boxed()
    }

    fn backtest(
        &self,
        mut tests: [Backtest; 2],
        since: IndexOrTime,
    ) -> BoxFuture<'_, Result<Backtested, PastError>> {
        let state = self.state();
        let is_wanted = |(index, envelope): &&(LogIndex, Arc<Envelope>)| match since {
            IndexOrTime::Index(since) => since <= *index,
            IndexOrTime::Time(since) => since <= envelope.accepted_at,
        };
        let mut times = Vec::new();
        for (index, envelope) in state.log.iter().filter(is_wanted) {
            for test in tests.iter_mut() {
                test.fold(*index, envelope);
            }
            times.push(envelope.accepted_at);
        }
        let since = times.first().copied();
        let until = times.last().copied();
        let since = since.unwrap_or(state.now);
        let until = until.unwrap_or(state.now);
        std::future::ready(Ok(Backtested {
            tests,
            since,
            until,
        }))
        .boxed()
    }

    fn listening_port(
        &self,
        protocol: log_format::event::Protocol,
        ports: log_format::event::PortRange,
    ) -> Option<u16> {
        (protocol.name() == "tcp" && ports.contains(8443)).then_some(8443)
    }

    /// Other loopback addresses stand for other machines.
    fn is_own_address(&self, address: IpAddr) -> bool {
        address == Ipv4Addr::LOCALHOST
    }

    fn has_registered(&self, address: IpAddr) -> bool {
        address == REGISTERED
    }

    fn cluster(&self) -> ClusterView {
        let applied = self.applied();
        let enforced = self.state().enforced;
        let (lacks, _) = self.state().lacks;
        let staleness = self.state().staleness;
        let leader = host_view(
            1,
            "pbx-a",
            Role::Leader,
            FirewallMode::Enforcing,
            applied,
            enforced[0],
        );
        let commit = Some(LogIndex::new(applied.get() + lacks));
        let views = self.views();
        let exclusion = |id| {
            views
                .hosts
                .get(HostId::new(id))
                .and_then(|row| row.exclusion.clone())
        };
        let other = host_view(
            2,
            "pbx-b",
            Role::Follower,
            FirewallMode::WatchOnly,
            applied,
            enforced[1],
        );
        ClusterView {
            is_from_log: false,
            cluster: ClusterId::new([0xab; 16]),
            this_host: HostId::new(1),
            leader: Some(HostId::new(1)),
            term: Term::new(3),
            commit: applied,
            applied,
            staleness,
            is_removed: self.state().is_removed,
            authorities: vec![[1; 32], [2; 32]],
            provisional_blocks: 4,
            voters: vec![HostId::new(1)],
            hosts: vec![
                HostView {
                    commit,
                    exclusion: exclusion(1),
                    ..leader
                },
                HostView {
                    exclusion: exclusion(2),
                    ..other
                },
            ],
        }
    }

    fn exemption_of(&self, address: IpAddr) -> Option<ExemptNetwork> {
        let network: IpNet = "192.0.2.88/32".parse().unwrap();
        let by = ExemptReason::Name("trunk.example.net".to_owned());
        network
            .contains(&address)
            .then_some(ExemptNetwork { network, by })
    }

    fn machine(&self) -> BoxFuture<'_, MachineView> {
        let device = |name: &str, addresses: &[IpAddr], is_watched| DeviceView {
            name: name.to_owned(),
            addresses: addresses.to_vec(),
            is_watched,
            seen_on: Vec::new(),
        };
        let port = 5_060;
        let protocol = ListenerProtocol::Udp;
        let program = Some("asterisk".to_owned());
        let devices = vec![
            device("eth0", &[[203, 0, 113, 10].into()], true),
            device("wg0", &[], false),
        ];
        let listeners = vec![SipListener {
            port,
            protocol,
            program,
        }];
        std::future::ready(MachineView { devices, listeners }).boxed()
    }

    fn panic_opened(&self) -> Option<PanicOpened> {
        self.state().opened.clone()
    }

    fn feeds_listing(&self, address: IpAddr) -> Vec<crate::ports::FeedListing> {
        let network: IpNet = "198.18.7.0/24".parse().unwrap();
        let listing = crate::ports::FeedListing {
            feed: Text::new(b"neighbours"),
            network,
            mode: log_format::event::RuleMode::Enforce,
        };
        if network.contains(&address) {
            vec![listing]
        } else {
            Vec::new()
        }
    }

    fn country_of(&self, address: IpAddr) -> Option<Country> {
        self.located.fetch_add(1, Ordering::Relaxed);
        let known = [
            ("192.0.2.0/24", "PL"),
            ("127.0.0.0/8", "DE"),
            ("203.0.113.0/24", "CN"),
        ];
        let contains_address =
            |(net, _): &&(&str, &str)| net.parse::<IpNet>().unwrap().contains(&address);
        known
            .iter()
            .find(contains_address)
            .and_then(|(_, country)| Country::read(country))
    }

    fn subscribe(&self) -> watch::Receiver<LogIndex> {
        self.applied.subscribe()
    }

    fn events_after(&self, after: LogIndex, max: usize) -> Tail {
        let state = self.state();
        if after < state.forgotten {
            return Tail::TooOld;
        }
        let later = state
            .log
            .iter()
            .filter(|(index, _)| after < *index)
            .take(max);
        let entries: Vec<(LogIndex, Arc<Envelope>)> = later.cloned().collect();
        let upto = entries.last().map_or(after, |(index, _)| *index);
        Tail::Entries { entries, upto }
    }

    fn state_hash(&self) -> BoxFuture<'_, Option<StateHash>> {
        let state = self.state();
        let views = self.views();
        let hash = StateHash {
            index: views.applied(),
            hash: state_hash(&state.model, &views),
        };
        std::future::ready(Some(hash)).boxed()
    }

    fn projections(&self) -> BoxFuture<'_, Option<Vec<ProjectionView>>> {
        let state = self.state();
        let view = |progress: Progress| ProjectionView {
            progress,
            lag: 0,
            checkpoint: (progress.name == "views").then_some(LogIndex::new(1)),
            rebuild: (state.rebuilds == 1).then_some(RebuildView {
                number: 1,
                folded: LogIndex::new(1),
            }),
            last_rebuild: (state.rebuilds == 2).then_some((
                2,
                RebuildEnd::Differed {
                    index: progress.applied,
                },
            )),
            diverged_at: (state.rebuilds == 2).then_some(progress.applied),
        };
        let progress = [Progress::of(&state.model), Progress::of(&*self.views())];
        std::future::ready(Some(progress.map(view).into())).boxed()
    }

    fn diverged(&self) -> Vec<String> {
        if self.state().rebuilds == 2 {
            vec!["views@1".to_owned()]
        } else {
            Vec::new()
        }
    }

    fn confirm(&self) -> BoxFuture<'_, Option<LogIndex>> {
        let mut state = self.state();
        if let Some((waiting, peak)) = &mut state.unanswered {
            *peak = Arc::strong_count(waiting).max(*peak);
            let waiting = Arc::clone(waiting);
            return std::future::pending()
                .inspect(move |_| drop(waiting))
                .boxed();
        }
        if let (_, true) = state.lacks {
            state.lacks = (0, false);
        }
        let is_out = state.outage.is_some() || state.lacks.0 != 0;
        std::future::ready((!is_out).then(|| self.applied())).boxed()
    }

    fn monitoring_counters(&self) -> MonitoringCounters {
        MonitoringCounters {
            started: START,
            rules: vec![
                RuleCounters {
                    name: "decoy",
                    verdicts: 0,
                    idle: None,
                },
                RuleCounters {
                    name: "sweep",
                    verdicts: 2,
                    idle: Some(Duration::from_secs(60)),
                },
            ],
            tables: vec![TableCounters {
                name: "sources".to_owned(),
                entries: 7,
                capacity: 8,
            }],
            drop_delays: DropDelays {
                buckets: vec![
                    (Duration::from_millis(1), 3),
                    (Duration::from_millis(10), 2),
                ],
                overflow_count: 1,
                sum: Duration::from_millis(1_500),
            },
            ..MonitoringCounters::default()
        }
    }

    fn processes(&self) -> Vec<crate::ports::ProcessView> {
        vec![crate::ports::ProcessView {
            name: "firewall palisade".to_owned(),
            id: 4_711,
            capabilities: vec!["CAP_NET_ADMIN".to_owned()],
            seccomp: SandboxState::InForce,
            landlock: SandboxState::Unavailable,
        }]
    }

    fn background_tasks(&self) -> Vec<BackgroundTaskView> {
        let mut webhook = BackgroundTaskView::new("webhook", RunsOn::EveryHost);
        webhook.end_run(START, Some("the server answers with status 503".to_owned()));
        let activity = BackgroundTaskActivity::StandsBy;
        vec![
            BackgroundTaskView {
                activity,
                ..BackgroundTaskView::new("feed_downloads", RunsOn::LeaderOnly)
            },
            webhook,
        ]
    }

    fn now(&self) -> Timestamp {
        self.state().now
    }
}

fn host_view(
    id: u64,
    name: &str,
    role: Role,
    mode: FirewallMode,
    applied: LogIndex,
    enforced: LogIndex,
) -> HostView {
    HostView {
        id: HostId::new(id),
        name: name.to_owned(),
        address: Some(SocketAddr::from(([198, 51, 100, 7], 7_400))),
        role,
        presence: Presence::Active,
        last_heard: Some(Duration::from_millis(120)),
        unknown_since: None,
        applied: Some(applied),
        commit: Some(applied),
        status: Some(HostStatus {
            version: "0.1.0".to_owned(),
            kernel: "6.1.0".to_owned(),
            enforced,
            firewall: FirewallStatus {
                mode,
                ..FirewallStatus::default()
            },
            sensor: SensorStatus {
                source: "eth0".to_owned(),
                packets: 12,
                sip_messages: 11,
                malformed: 1,
                dropped: 0,
            },
            reports: Some(projections::cluster::host_status::ReportsStatus {
                listen: ([127, 0, 0, 1], 9060).into(),
                received: 3,
                last_at: Some(Timestamp::from_seconds(1_768_435_200)),
                systems: Vec::new(),
            }),
            drop_delay: Some(DropDelay {
                p50: Duration::from_micros(500),
                p99: Duration::from_millis(2),
            }),
            geo: GeoStatus {
                database: Some((
                    FileDigest::new([3; 32]),
                    Timestamp::from_seconds(1_768_435_200),
                )),
                problem: String::new(),
                registered: [(Country::read("PL").unwrap(), 17)].into(),
            },
            authority: Some([1; 32]),
            ..HostStatus::default()
        }),
        clock_offset_ms: Some(-2),
        tests: [failed_system_test()].into(),
        exclusion: None,
    }
}

/// A telephone system that passed an earlier test and failed the last one.
fn failed_system_test() -> (SocketAddr, SystemTest) {
    let at = Timestamp::from_seconds(1_768_435_200);
    let passed = Some(Timestamp::from_seconds(1_768_348_800));
    let tester = HostId::new(2);
    let outcome = TestOutcome::Unprotected;
    let detail = Text::new(b"it only watches");
    (
        SocketAddr::from(([203, 0, 113, 10], 5_060)),
        SystemTest {
            tester,
            outcome,
            detail,
            at,
            passed,
        },
    )
}

/// Bytes that differ between calls, and are the same in every run.
pub(crate) fn random() -> Random {
    let calls = AtomicU64::new(0);
    Arc::new(move |bytes: &mut [u8]| {
        let call = calls.fetch_add(1, Ordering::Relaxed);
        for (block, chunk) in bytes.chunks_mut(32).enumerate() {
            let hash = Sha256::digest([call.to_be_bytes(), (block as u64).to_be_bytes()].concat());
            chunk.copy_from_slice(&hash[..chunk.len()]);
        }
        Ok(())
    })
}
