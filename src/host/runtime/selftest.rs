//! Tests whether telephone systems are protected. Another host sends each of them OPTIONS requests;
//! while this host drops the sender's port, the system must not answer ([`rounds`]).
//!
//! ```text
//!  this host                              another host           telephone system
//!  TestRequest::Ask (mutual TLS) ───────> asker ──OPTIONS, past this host──> answers
//!  FirewallCommand::Probe ──> kernel      asker ──OPTIONS──X
//!  FirewallCommand::EndProbe ──> kernel   asker ──OPTIONS──────────────────> answers
//!  CommandBody::RecordTest ──> the log
//! ```
//!
//! If the host crashes in between, the drop in the kernel ends by itself ([`MAX_DROP_DURATION`]).

#![expect(
    clippy::disallowed_methods,
    reason = "this shell draws the token of a test and starts its task"
)]

mod candidates;
pub(crate) mod options_sender;
mod rounds;
pub(super) mod watch;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use actuators::system;
use anyhow::Context;
use bytes::Bytes;
use config::{Config, SelfTestConfig};
use consensus::rt::bulk::BulkClient;
use log_format::event::{PortRange, ProtectionTested, TestOutcome, Text};
use log_format::ids::{CommandId, HostId};
use node::HostOverview;
use node::wire::{
    MAX_SYSTEMS_PER_QUESTION, Question, SystemAnswer, TestRequest, decode_answers, decode_report,
    encode_answers, encode_report,
};
use projections::access::Caller;
use projections::cluster::host_status::{Presence, ProtectionTest, TestedSystem};
use projections::common::{Refusal, RefusalText};
use projections::model::CommandBody;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use self::candidates::{Candidate, CandidateSources};
use self::options_sender::OptionsSender;
use self::rounds::TestActions;
use self::watch::RequestCapture;
use super::firewall::commands::{FirewallHandle, ProbeRefusal};
use super::handle::HostHandle;
use super::peer_request::PeerRequest;
use super::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use super::sensing::sensor;
use super::workers::Workers;
use super::workers::role::tested_devices;
use crate::exemptions;

/// The longest time for which the tester's port is dropped. It is longer than one round.
const MAX_DROP_DURATION: Duration = Duration::from_secs(20);
/// How long after the answer the capture may still deliver the request.
const CAPTURE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often to check whether the capture has delivered the request.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// When a host tests itself after its start, and how soon it repeats a test without a verdict.
const FIRST_TEST_DELAY: Duration = Duration::from_secs(5 * 60);
/// How often a host tests itself.
const TEST_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// A system that has passed a test within this time is expected to answer again.
const REMEMBERED_FOR: Duration = Duration::from_secs(7 * 24 * 60 * 60);

pub(crate) struct SelfTest {
    config: SelfTestConfig,
    own_addresses: Vec<IpAddr>,
    devices: Vec<String>,
    host: Arc<HostHandle>,
    workers: Arc<Workers>,
    firewall_handle: FirewallHandle,
    options_sender: Arc<OptionsSender>,
    /// Set once the sensors run.
    sensors: OnceLock<Arc<sensor::SensorState>>,
    report: Mutex<ProtectionTest>,
}

impl SelfTest {
    pub(crate) fn new(
        config: &Config,
        host: Arc<HostHandle>,
        workers: Arc<Workers>,
        firewall_handle: FirewallHandle,
    ) -> Arc<Self> {
        let host_config = config.cluster.hosts.get(&config.host);
        Arc::new(Self {
            config: config.selftest.clone(),
            own_addresses: host_config
                .map(|host_config| host_config.addresses().collect())
                .unwrap_or_default(),
            devices: tested_devices(config).to_vec(),
            host,
            workers,
            firewall_handle,
            options_sender: Arc::default(),
            sensors: OnceLock::new(),
            report: Mutex::default(),
        })
    }

    /// Sets the sensors, so that tests include the systems that the sensors see.
    pub(crate) fn set_sensors(&self, sensors: Arc<sensor::SensorState>) {
        self.sensors.get_or_init(|| sensors);
    }

    /// Starts a test, unless one runs or no other host can help.
    pub(crate) fn start(self: &Arc<Self>) -> Result<ProtectionTest, Refusal> {
        self.spawn()?;
        Ok(self.current_report())
    }

    /// Runs a test to its end. An error says why the test has no verdict.
    async fn run_to_end(self: &Arc<Self>) -> Result<(), String> {
        let task = self.spawn().map_err(|refusal| refusal.detail)?;
        task.await.map_err(|error| error.to_string())?
    }

    fn spawn(self: &Arc<Self>) -> Result<JoinHandle<Result<(), String>>, Refusal> {
        let testers = self.testers()?;
        {
            let mut report = self.report();
            if report.is_running {
                let detail = "this host is being tested already; wait until that test has ended";
                return Err(refused("selftest_running", detail));
            }
            let started = Some(self.host.clocks.now().wall);
            *report = ProtectionTest {
                is_running: true,
                started,
                ..ProtectionTest::default()
            };
        }
        Ok(tokio::spawn(Arc::clone(self).run(testers)))
    }

    /// The state of the current test or of the last one.
    pub(crate) fn current_report(&self) -> ProtectionTest {
        self.report().clone()
    }

    /// Starts a test on another host, or shows its state.
    pub(crate) async fn request_from_host(
        &self,
        host: HostId,
        request: &TestRequest,
    ) -> Result<ProtectionTest, Refusal> {
        let Some(address) = self.host.peers().get(&host).copied() else {
            return Err(refused(
                "unknown_host",
                format!("{host} is no host of the cluster"),
            ));
        };
        let exchange = async {
            let mut client = self.host.connect(host, address).await?;
            let request = PeerRequest::SelfTest(request.clone());
            let answer = request.send(&mut client).await?;
            decode_report(&answer).context("its answer does not make sense")
        };
        exchange.await.unwrap_or_else(|error: anyhow::Error| {
            Err(refused(
                "host_not_reached",
                format!("host {host} does not answer: {error:#}"),
            ))
        })
    }

    /// Answers another host's request.
    pub(crate) async fn answer(
        self: &Arc<Self>,
        from: HostId,
        request: TestRequest,
    ) -> Result<Bytes, String> {
        match request {
            TestRequest::Start => Ok(encode_report(&self.start()).into()),
            TestRequest::Show => Ok(encode_report(&Ok(self.current_report())).into()),
            TestRequest::Ask(question) => {
                let answers = self
                    .options_sender
                    .send_requests(from, &question, &self.sip_ports())
                    .await;
                answers.map(|answers| encode_answers(&answers).into())
            }
        }
    }

    /// The hosts that can send requests, or why there are none.
    fn testers(&self) -> Result<Vec<(HostId, SocketAddr)>, Refusal> {
        let members = self.host.peers();
        if members.is_empty() {
            let detail = RefusalText::advised(
                "a second host must ask the telephone systems, and this cluster has one host",
                "`palisade cluster token add` lets another join",
            );
            return Err(refused("selftest_alone", detail));
        }
        let overview = self.host.overview();
        let is_active = |host: &&HostOverview| host.presence == Presence::Active;
        let active = overview
            .iter()
            .flat_map(|overview| &overview.hosts)
            .filter(is_active);
        let testers: Vec<_> = active
            .filter_map(|host| Some((host.host, *members.get(&host.host)?)))
            .collect();
        if testers.is_empty() {
            let detail = RefusalText::advised(
                "another host must ask the telephone systems, and none answers",
                "see `palisade cluster status`",
            );
            return Err(refused("selftest_alone", detail));
        }
        Ok(testers)
    }

    async fn run(self: Arc<Self>, testers: Vec<(HostId, SocketAddr)>) -> Result<(), String> {
        // This guard marks the report as ended even if the task panics.
        let _running_guard = RunningGuard(&self);
        if let Err(error) = self.test(testers).await {
            let error = format!("{error:#}");
            tracing::warn!(error, "the test of this host's protection failed");
            self.report().failure.clone_from(&error);
            return Err(error);
        }
        Ok(())
    }

    async fn test(&self, testers: Vec<(HostId, SocketAddr)>) -> anyhow::Result<()> {
        let sip_ports = self.sip_ports();
        let candidates = self.candidates(&sip_ports);
        let (tester, client) = self.connect_to_first(testers).await?;
        self.report().tester = Some(tester);
        let token = system::random()?;
        let devices = self.devices.clone();
        let ports = ports_to_capture(&sip_ports, &candidates);
        let workers = Arc::clone(&self.workers);
        let watch = tokio::task::spawn_blocking(move || {
            RequestCapture::open(&workers, &devices, ports, token)
        })
        .await?;
        let mut actions = LiveActions {
            client,
            token,
            watch,
            firewall_handle: self.firewall_handle.clone(),
        };
        let numbered: Vec<_> = (0_u32..)
            .zip(&candidates)
            .map(|(number, chunk)| (number, chunk.system))
            .collect();
        for (systems, chunk) in numbered
            .chunks(MAX_SYSTEMS_PER_QUESTION)
            .zip(candidates.chunks(MAX_SYSTEMS_PER_QUESTION))
        {
            for tested in rounds::run_rounds(&mut actions, systems).await? {
                let is_expected = chunk
                    .iter()
                    .any(|candidate| candidate.system == tested.system && candidate.is_expected);
                if is_expected || tested.outcome != Some(TestOutcome::Unanswered) {
                    self.record_result(tester, tested).await;
                }
            }
        }
        Ok(())
    }

    /// Connects to the first host that answers.
    async fn connect_to_first(
        &self,
        testers: Vec<(HostId, SocketAddr)>,
    ) -> anyhow::Result<(HostId, BulkClient)> {
        let mut last_error = anyhow::anyhow!("no other host can ask");
        for (tester, address) in testers {
            match self.host.connect(tester, address).await {
                Ok(client) => return Ok((tester, client)),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    /// Records a system's result in the log and in the report.
    async fn record_result(&self, tester: HostId, tested: TestedSystem) {
        if let Some(outcome) = tested.outcome {
            let host = self.host.identity.host;
            let system = tested.system;
            let detail = Text::new(tested.detail.as_bytes());
            let fact = ProtectionTested {
                host,
                tester,
                system,
                outcome,
                detail,
            };
            match system::random().map(CommandId::new) {
                Ok(id)
                    if self
                        .host
                        .submit(id, Caller::SYSTEM, CommandBody::RecordTest(fact))
                        .await
                        .is_ok() => {}
                Ok(_) | Err(_) => {
                    tracing::warn!(%system, outcome = outcome.name(), "a test is not in the log")
                }
            }
        }
        self.report().systems.push(tested);
    }

    fn candidates(&self, sip_ports: &[PortRange]) -> Vec<Candidate> {
        let now = self.host.clocks.now().wall;
        let views = self.host.views();
        let tests = views
            .hosts
            .get(self.host.identity.host)
            .into_iter()
            .flat_map(|row| &row.tests);
        let is_fresh = |passed| now.since(passed) < REMEMBERED_FOR;
        let passed = tests
            .filter(|(_, test)| test.passed.is_some_and(is_fresh))
            .map(|(system, _)| *system);
        let seen = self
            .sensors
            .get()
            .map(|sensors| sensors.systems().into_iter().collect());
        let own_addresses = self.own_addresses.clone();
        let seen = seen.unwrap_or_default();
        let connected = exemptions::connected_networks();
        let passed = passed.collect();
        CandidateSources {
            config: &self.config,
            own_addresses,
            connected,
            seen,
            passed,
            sip_ports,
        }
        .candidates()
    }

    fn sip_ports(&self) -> Vec<PortRange> {
        self.host.views().settings.current().sip_ports.clone()
    }

    fn report(&self) -> MutexGuard<'_, ProtectionTest> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Background task that tests this host some minutes after its start, and once a day.
pub(crate) struct DailySelfTest {
    pub(crate) selftest: Arc<SelfTest>,
    /// Whether the delay after the host's start is over.
    pub(crate) is_due: bool,
}

impl BackgroundTask for DailySelfTest {
    const NAME: &'static str = "selftest";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        if !std::mem::replace(&mut self.is_due, true) {
            return BackgroundTaskOutcome::ok(Next::After(FIRST_TEST_DELAY));
        }
        match self.selftest.run_to_end().await {
            Ok(()) => BackgroundTaskOutcome::ok(Next::After(TEST_INTERVAL)),
            Err(reason) => {
                tracing::debug!(reason, "this host tests its protection again later");
                BackgroundTaskOutcome::failed(Next::After(FIRST_TEST_DELAY), reason)
            }
        }
    }
}

/// Marks the report as ended when the test's task ends.
struct RunningGuard<'a>(&'a SelfTest);

impl Drop for RunningGuard<'_> {
    fn drop(&mut self) {
        self.0.report().is_running = false;
    }
}

/// The port ranges to capture, which cover all requests of the test.
fn ports_to_capture(sip_ports: &[PortRange], candidates: &[Candidate]) -> Vec<PortRange> {
    let is_sip = |port: &u16| {
        sip_ports
            .iter()
            .any(|range| (range.first..=range.last).contains(port))
    };
    let other_ports: BTreeSet<u16> = candidates
        .iter()
        .map(|candidate| candidate.system.port())
        .filter(|port| !is_sip(port))
        .collect();
    let other_ports = other_ports.into_iter().map(|port| PortRange {
        first: port,
        last: port,
    });
    sip_ports.iter().copied().chain(other_ports).collect()
}

fn refused(code: &str, detail: impl Into<RefusalText>) -> Refusal {
    Refusal::new(code, detail)
}

/// Carries out a test's actions on this host and the tester.
struct LiveActions {
    client: BulkClient,
    token: [u8; 16],
    watch: RequestCapture,
    firewall_handle: FirewallHandle,
}

impl TestActions for LiveActions {
    async fn ask(
        &mut self,
        round: u32,
        systems: &[(u32, SocketAddr)],
    ) -> anyhow::Result<Vec<SystemAnswer>> {
        let question = Question {
            token: self.token,
            round,
            systems: systems.to_vec(),
        };
        let request = PeerRequest::SelfTest(TestRequest::Ask(question));
        let answer = request.send(&mut self.client).await?;
        decode_answers(&answer).context("what the other host heard does not make sense")
    }

    async fn captured_sources(
        &mut self,
        answered: &[&SystemAnswer],
    ) -> BTreeMap<u32, BTreeSet<SocketAddr>> {
        if !self.watch.is_open() {
            // Without a capture only the tester knows its source address.
            let reported_sources = answered
                .iter()
                .filter_map(|answer| Some((answer.number, answer.source?)));
            return reported_sources
                .map(|(number, source)| (number, [source].into()))
                .collect();
        }
        let until = Instant::now() + CAPTURE_TIMEOUT;
        let mut ticker = tokio::time::interval(POLL_INTERVAL);
        loop {
            let now = ticker.tick().await;
            let mut seen = self.watch.seen();
            if until <= now
                || answered
                    .iter()
                    .all(|answer| seen.contains_key(&answer.number))
            {
                seen.retain(|number, _| answered.iter().any(|answer| answer.number == *number));
                return seen;
            }
        }
    }

    async fn drop_source(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal> {
        let firewall_handle = self.firewall_handle.clone();
        tokio::task::spawn_blocking(move || firewall_handle.probe(source, MAX_DROP_DURATION))
            .await
            .unwrap_or(Err(ProbeRefusal::Silent))
    }

    async fn end_drop(&mut self, source: SocketAddr) -> Result<(), ProbeRefusal> {
        let firewall_handle = self.firewall_handle.clone();
        tokio::task::spawn_blocking(move || firewall_handle.end_probe(source))
            .await
            .unwrap_or(Err(ProbeRefusal::Silent))
    }
}
