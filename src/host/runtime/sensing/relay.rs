//! The host's side of a sensor. A relay starts the sensor's process, restarts it if it ends, and
//! acts on its reports. A verdict goes to the firewall at once, as a provisional block, and to the
//! node, as an observation.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::UdpSocket;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use actuators::geo::Geo;
use anyhow::{Context, anyhow};
use config::{Config, SensorConfig};
use log_format::event::{
    AttackEvent, AttackObserved, AuthFailuresCounted, KnownSourcesSeen, PhonesSpared, Sanction,
};
use node::wire::Warning;
use node::{Input, Observation};
use projections::protection::firewall::{AtSystem, Sparing};
use projections::protection::{Closed, Pair};
use sensors::{Duplicates, Fill, Finding, Policy, Verdict};

use super::bridges::{self, BridgeSensor};
use super::guest_reports::GuestReport;
use super::known_sources::{Exchange, Reader, SensorUpdate};
use super::messages::{Counts, Report, SensorCommand, Settings};
use super::sensor::SensorState;
use crate::runtime::firewall::commands::{FirewallHandle, ProvisionalAtSystem};
use crate::runtime::firewall::enforced::{BlockFeed, Subscriber};
use crate::runtime::firewall::warnings::Warnings;
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::priority_spawner::PrioritySpawner;
use crate::runtime::workers::channel::Sender;
use crate::runtime::workers::role::WorkerRole;
use crate::runtime::workers::{Worker, Workers};

/// How long new sources are rate-limited after the last sign of a flood.
const RATE_LIMIT_LASTS: Duration = Duration::from_secs(30);
/// The minimum time between two starts of a sensor, for example while its device is missing. A
/// sensor that has run for this long is replaced at once.
const START_INTERVAL: Duration = Duration::from_secs(5);
/// How often a new policy is looked for.
const POLICY_INTERVAL: Duration = Duration::from_millis(250);
/// The maximum number of a sensor's tables that are shown. It has 39.
const MAX_TABLES: usize = 64;
/// The names of a device's counters for frames that it lost for lack of buffers.
const MISSED_FRAME_COUNTERS: [&str; 2] = ["rx_missed_errors", "rx_fifo_errors"];

/// What a relay needs.
#[derive(Clone)]
pub(crate) struct SensorTools {
    pub(crate) shared: Arc<SensorState>,
    pub(crate) host: Arc<HostHandle>,
    pub(crate) workers: Arc<Workers>,
    pub(crate) firewall: FirewallHandle,
    pub(crate) warnings: Warnings,
    pub(crate) block_feed: BlockFeed,
    pub(crate) geo: Geo,
    /// The secret of the proof filter, with which a sensor recognises sources that are not spoofed.
    pub(crate) secret: [u8; 16],
}

/// Starts the configured sensors. `reports` is the socket for the HEP reports of telephone systems.
pub(crate) fn start(
    config: &Config,
    reports: Option<UdpSocket>,
    tools: &SensorTools,
    priority_spawner: &PrioritySpawner,
) -> std::io::Result<()> {
    let shared_by_sensors = Arc::new(SharedBySensors {
        duplicates: Mutex::new(Duplicates::new(tools.secret)),
        exchange: Mutex::default(),
    });
    tools.shared.start_service(&tools.host)?;
    let mut sensor_count = 0;
    let mut relay = |role| {
        sensor_count += 1;
        Relay::new(
            role,
            sensor_count,
            tools.clone(),
            Arc::clone(&shared_by_sensors),
        )
    };
    let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
    if let Some(socket) = reports {
        let key = config
            .hep
            .as_ref()
            .and_then(|hep| hep.key.as_ref())
            .map(|key| key.as_bytes().to_vec());
        let relay = Relay {
            key,
            ..relay(WorkerRole::Reports)
        };
        thread("sensor hep").spawn(move || relay.keep_running(Some(socket.as_fd())))?;
    }
    match &config.sensor {
        SensorConfig::Off => {}
        SensorConfig::Playback(path) => {
            let relay = relay(WorkerRole::Playback);
            let path = path.clone();
            thread("playback").spawn(move || relay.play_back(&path))?;
        }
        SensorConfig::Devices(devices) => {
            // Remove duplicates, since two sensors of one device would replace each other.
            for device in BTreeSet::from_iter(devices) {
                let relay = relay(WorkerRole::Sensor(device.clone()));
                priority_spawner
                    .spawn(format!("sensor {device}"), move || relay.keep_running(None))?;
            }
            let tools = tools.clone();
            priority_spawner.spawn("bridge sensors".to_owned(), move || {
                bridges::manage_sensors(
                    &tools.host,
                    &tools.shared,
                    |BridgeSensor {
                         bridge,
                         number: bridge_number,
                         should_stop: is_over,
                     }| {
                        let relay = Relay::new(
                            WorkerRole::Bridge(bridge_number),
                            sensor_count + 1 + bridge_number,
                            tools.clone(),
                            Arc::clone(&shared_by_sensors),
                        );
                        thread(&format!("sensor {bridge}")).spawn(move || {
                            Relay {
                                input_name: bridge,
                                is_over,
                                ..relay
                            }
                            .keep_running(None)
                        })
                    },
                );
            })?;
        }
    }
    Ok(())
}

/// The state that the sensors of this host share, so that they act as one.
struct SharedBySensors {
    duplicates: Mutex<Duplicates>,
    exchange: Mutex<Exchange>,
}

struct Relay {
    role: WorkerRole,
    /// Distinguishes this sensor from the others of the host.
    number: usize,
    tools: SensorTools,
    shared_by_sensors: Arc<SharedBySensors>,
    key: Option<Vec<u8>>,
    /// The name of the capture file or of the bridge.
    input_name: String,
    /// Set when a bridge no longer needs its sensor.
    is_over: Arc<AtomicBool>,
    /// The last counts of the running process.
    counts: Counts,
    /// The device's count of missed frames at the last counts.
    missed: u64,
}

impl Relay {
    fn new(
        role: WorkerRole,
        number: usize,
        tools: SensorTools,
        shared_by_sensors: Arc<SharedBySensors>,
    ) -> Self {
        Self {
            role,
            number,
            tools,
            shared_by_sensors,
            key: None,
            input_name: String::new(),
            is_over: Arc::default(),
            counts: Counts::default(),
            missed: 0,
        }
    }

    /// The watched device; `None` if the packets are not captured live.
    const fn device(&self) -> Option<&str> {
        if let WorkerRole::Sensor(device) = &self.role {
            Some(device.as_str())
        } else if let WorkerRole::Bridge(_) = self.role {
            Some(self.input_name.as_str())
        } else {
            None
        }
    }

    /// The sensor's name in metrics.
    fn name(&self) -> String {
        if let WorkerRole::Bridge(_) = self.role {
            format!("bridge {}", self.input_name)
        } else {
            self.role.to_string()
        }
    }

    fn is_stopped(&self) -> bool {
        self.tools.shared.is_stopped() || self.is_over.load(Ordering::Relaxed)
    }

    /// Runs the sensor's process, and restarts it until the host stops.
    fn keep_running(mut self, socket: Option<BorrowedFd<'_>>) {
        let mut subscriber = self.tools.block_feed.subscribe();
        loop {
            let next = self.tools.host.clocks.now().monotonic + START_INTERVAL;
            let error = self
                .run(socket, &mut subscriber)
                .err()
                .map(|error| format!("{error:#}"));
            self.tools
                .shared
                .coverage_hints()
                .record_filter_result(self.number, Ok(()));
            if self.is_stopped() {
                self.tools
                    .host
                    .state
                    .monitoring_counters
                    .set_tables(&self.name(), Default::default());
                return self.tools.shared.set_systems(&self.name(), Vec::new());
            }
            if self.counts.packets != 0 {
                self.tools.shared.service.tracker().mark_interrupted();
                self.counts = Counts::default();
            }
            match self.device() {
                Some(device) => tracing::error!(
                    device,
                    error,
                    "cannot capture on this device; check sensor.devices, and run `palisade doctor`"
                ),
                None => tracing::error!(error, "cannot receive reports of telephone systems"),
            }
            std::thread::park_timeout(next.saturating_sub(self.tools.host.clocks.now().monotonic));
        }
    }

    fn play_back(mut self, path: &Path) {
        let mut subscriber = self.tools.block_feed.subscribe();
        self.input_name = path.display().to_string();
        // For a FIFO this waits for the writer.
        let opened =
            File::open(path).with_context(|| format!("open capture file {}", path.display()));
        let played = opened.and_then(|file| {
            tracing::info!(path = %path.display(), "playback started");
            self.run(Some(file.as_fd()), &mut subscriber)
        });
        if let (Err(error), false) = (played, self.tools.shared.is_stopped()) {
            tracing::error!(error = format!("{error:#}"), "playback failed");
        }
        tracing::info!(path = %path.display(), "playback ended");
    }

    /// Starts a process and serves it until its packets end.
    fn run(
        &mut self,
        file: Option<BorrowedFd<'_>>,
        subscriber: &mut Subscriber,
    ) -> anyhow::Result<()> {
        let SensorTools {
            shared,
            host,
            workers,
            secret,
            ..
        } = self.tools.clone();
        let (mut policy_version, policy) = shared.policy();
        let now = host.clocks.now().wall;
        let sensor = self.number;
        let shared_by_sensors = Arc::clone(&self.shared_by_sensors);
        let mut reader = Reader::default();
        let mut sensor_update = || {
            let mut sensor_update =
                reader.read_changes(&host.views().known_sources, host.clocks.now().wall);
            sensor_update.phones =
                reader.read_phones(&shared.service.tracker(), host.clocks.now().wall);
            lock(&shared_by_sensors.exchange).take_pending_into(sensor, &mut sensor_update);
            sensor_update
        };
        let is_device_sensor = matches!(self.role, WorkerRole::Sensor(_));
        let adapt_policy = |policy: Policy| {
            if is_device_sensor {
                policy
            } else {
                Policy {
                    forwarded: Vec::new(),
                    ..policy
                }
            }
        };
        let settings = Settings {
            policy: adapt_policy(policy),
            secret,
            now,
            known_sources: sensor_update(),
            key: self.key.clone(),
            file: self.input_name.clone(),
        };
        let Worker {
            commands, reports, ..
        } = &mut workers.start(&self.role, &settings, file)?;
        (self.counts, self.missed) = (Counts::default(), self.device().map_or(0, missed));
        let commands = &Mutex::new(commands);
        let has_ended = &AtomicBool::new(false);
        let guest_reports = self
            .device()
            .map(|_| shared.guest_reports.subscribe(sensor));
        std::thread::scope(|threads| {
            let policy = || {
                let (new_version, policy) = shared.policy_if_changed(policy_version)?;
                policy_version = new_version;
                Some(adapt_policy(policy))
            };
            let inform = || send_updates(commands, subscriber, sensor_update, policy, has_ended);
            std::thread::Builder::new()
                .name("sensor orders".to_owned())
                .spawn_scoped(threads, inform)?;
            if let Some(report_queue) = guest_reports {
                let forward = move || forward_guest_reports(commands, &report_queue, has_ended);
                let thread = std::thread::Builder::new().name("guest reports".to_owned());
                if let Err(error) = thread.spawn_scoped(threads, forward) {
                    tracing::error!(%error, "cannot give the sensor the reports of virtual servers");
                }
            }
            let ended = loop {
                match reports.receive().context("hear the sensor's process") {
                    Ok(Report::Ended(ended)) => break ended.map_err(|why| anyhow!(why)),
                    Ok(_) if self.is_stopped() => break Ok(()),
                    Ok(report) => self.handle_report(report),
                    Err(error) => break Err(error),
                }
            };
            has_ended.store(true, Ordering::Relaxed);
            reports.close();
            ended
        })
    }

    fn handle_report(&mut self, report: Report) {
        let SensorTools {
            host,
            shared,
            firewall: actuator,
            ..
        } = &self.tools;
        let device = self.device();
        let now = host.clocks.now().wall;
        let duplicates = || lock(&self.shared_by_sensors.duplicates);
        match report {
            Report::Found(finding) if !duplicates().record_finding(self.number, &finding, now) => {}
            Report::Found(finding) => match *finding {
                Finding::Attack(verdict) => self.act_on_verdict(verdict),
                Finding::Note(note) => {
                    self.submit_observation(Observation {
                        observed_at: note.at,
                        fact: AttackEvent::Noted(note.observed),
                    });
                }
            },
            Report::AuthFailures(rejections) => {
                let deltas = duplicates().sum_new_rejections(self.number, &rejections, now);
                if !deltas.is_empty() {
                    let fact = AttackEvent::AuthFailuresCounted(AuthFailuresCounted { deltas });
                    self.submit_observation(Observation {
                        observed_at: now,
                        fact,
                    });
                }
            }
            Report::KnownSource(known_sources) => {
                lock(&self.shared_by_sensors.exchange).publish(self.number, &known_sources, now);
                for pairs in known_sources.chunks(KnownSourcesSeen::MAX_PAIRS) {
                    let fact = AttackEvent::KnownSourcesSeen(KnownSourcesSeen {
                        pairs: pairs.to_vec(),
                    });
                    self.submit_observation(Observation {
                        observed_at: now,
                        fact,
                    });
                }
            }
            Report::Registered(sources) => {
                host.state.registered.record(&sources, now);
                actuator.exempt_registered(sources);
            }
            Report::Systems { active, flooded } => {
                shared.set_systems(&self.name(), active);
                for system in flooded {
                    actuator.rate_limit(system, RATE_LIMIT_LASTS);
                }
            }
            Report::PauseFastPath(lasts) if device.is_some() => actuator.pause_fast_path(lasts),
            Report::Counts(counts) => self.add_counts(counts),
            Report::Signals(signals) => shared.calls.enqueue(signals),
            Report::Service(activities) => {
                lock(&self.shared_by_sensors.exchange).publish_phones(self.number, &activities);
                shared.service.tracker().ingest(activities, now);
            }
            Report::Capturing(buffer_mib) => tracing::info!(device, buffer_mib, "capture started"),
            Report::Panicked {
                count,
                message: panic,
            } => {
                tracing::error!(
                    device,
                    count,
                    panic,
                    "skipped packets that made a reader panic; please report it"
                );
            }
            Report::Refused {
                count,
                reason: error,
            } => {
                tracing::warn!(
                    error,
                    count,
                    "refused reports of a telephone system; check that it sends HEP version 3 with the \
                     key in sensor.hep_key"
                );
            }
            Report::Filter(filter_result) => {
                if let (true, Err(error)) = (
                    shared
                        .coverage_hints()
                        .record_filter_result(self.number, filter_result.clone()),
                    filter_result,
                ) {
                    tracing::error!(device, error, "the sensor has a problem");
                }
            }
            Report::PauseFastPath(_) | Report::Ended(_) => {}
        }
    }

    /// Blocks the source here, then warns the other hosts, then informs the cluster.
    fn act_on_verdict(&self, mut verdict: Verdict) {
        let HostHandle { state, clocks, .. } = &*self.tools.host;
        state
            .monitoring_counters
            .count_verdict(verdict.observed.rule, clocks.now());
        let AttackObserved {
            source,
            victim,
            scope,
            sanction,
            ..
        } = verdict.observed;
        // The delay until a block is measured only for live packets.
        let triggered_at = self.device().map(|_| clocks.monotonic_of(verdict.at));
        if Sanction::SoftBlock <= sanction && verdict.is_between_servers {
            // No warning is sent, since it would block the whole address. The victim's host sees
            // the attack itself.
            let pair = Pair {
                source,
                victim,
                closed: Closed::of(scope, sanction),
            };
            self.tools
                .firewall
                .block_pair_provisionally(pair, Duration::from_secs(verdict.seconds));
        } else if let Some(at) = AtSystem::of(source, victim, scope) {
            self.block_at_system(at, &mut verdict, triggered_at);
        } else if Sanction::SoftBlock <= sanction {
            let lasts = Duration::from_secs(verdict.seconds);
            // Other phones behind the same address must not be blocked.
            let warning = Warning {
                source: (source, scope.port()),
                sanction,
                lasts,
            };
            self.tools
                .firewall
                .block_provisionally(warning, triggered_at);
            self.tools.warnings.send(warning);
        }
        let country = self.tools.geo.country_of(source);
        let fact = AttackEvent::Observed(AttackObserved {
            country,
            ..verdict.observed
        });
        self.submit_observation(Observation {
            observed_at: verdict.at,
            fact,
        });
    }

    /// Blocks a source with working phones only at the attacked system, and reports its phones to
    /// the log. No other host is warned, since a warning would block the source at all systems. The
    /// verdict is reduced to what the log can record.
    fn block_at_system(&self, at: AtSystem, verdict: &mut Verdict, triggered_at: Option<Duration>) {
        let attack = &mut verdict.observed;
        let list = if Sanction::SoftBlock <= attack.sanction {
            PhonesSpared::new(at.source, at.system, &verdict.spared)
        } else {
            None
        };
        if let Some(list) = &list {
            let until = self
                .tools
                .host
                .clocks
                .now()
                .wall
                .after(Duration::from_secs(verdict.seconds));
            let sparing = Sparing {
                until,
                phones: list.addresses().collect(),
            };
            self.tools
                .firewall
                .block_at_system_provisionally(ProvisionalAtSystem {
                    at,
                    sparing,
                    triggered_at,
                });
        }
        if at.port.is_none() {
            let is_listed = list.is_some_and(|list| {
                self.submit_observation(Observation {
                    observed_at: verdict.at,
                    fact: AttackEvent::PhonesSpared(list),
                })
            });
            // If the list of spared phones could not be submitted, only observe the attack.
            // Otherwise the leader could block with an earlier list, which may lack phones.
            attack.sanction = if is_listed {
                attack.sanction
            } else {
                Sanction::Observe
            };
        }
    }

    /// Submits an observation to the node. Returns whether the node has accepted it.
    fn submit_observation(&self, observation: Observation) -> bool {
        let is_accepted = self
            .tools
            .host
            .inbox
            .offer(Input::Observe(observation))
            .is_ok();
        if !is_accepted {
            let mut sums = self.tools.shared.counted();
            sums.dropped = sums.dropped.saturating_add(1);
        }
        is_accepted
    }

    /// Adds the increase of a sensor's counts to the host's counters, which continue when a process
    /// is replaced.
    fn add_counts(&mut self, mut counts: Counts) {
        let increase =
            |count: fn(&Counts) -> u64| count(&counts).saturating_sub(count(&self.counts));
        let missed = self.device().map_or(0, missed);
        let lost =
            increase(|counts| counts.lost).saturating_add(missed.saturating_sub(self.missed));
        {
            let mut sums = self.tools.shared.counted();
            sums.packets = sums
                .packets
                .saturating_add(increase(|counts| counts.packets));
            sums.sip_messages = sums
                .sip_messages
                .saturating_add(increase(|counts| counts.sip_messages));
            sums.malformed = sums
                .malformed
                .saturating_add(increase(|counts| counts.malformed));
            sums.dropped = sums.dropped.saturating_add(lost);
        }
        let reports = if self.role == WorkerRole::Reports {
            increase(|counts| counts.packets)
        } else {
            0
        };
        self.tools.shared.record_coverage(
            &counts.coverage,
            reports,
            self.tools.host.clocks.now().wall,
        );
        let monitoring = &self.tools.host.state.monitoring_counters;
        monitoring.add_losses(
            increase(|counts| counts.evicted),
            increase(|counts| counts.panics),
        );
        let tables = counts.tables.drain(..).take(MAX_TABLES);
        let tables = tables.map(|(name, held, capacity)| (name, Fill { held, capacity }));
        monitoring.set_tables(&self.name(), tables.collect());
        self.counts = counts;
        self.missed = missed;
    }
}

/// Sends a sensor new blocks, known sources and policies, until it has ended.
fn send_updates(
    commands: &Mutex<&mut Sender>,
    subscriber: &mut Subscriber,
    mut sensor_update: impl FnMut() -> SensorUpdate,
    mut policy: impl FnMut() -> Option<Policy>,
    has_ended: &AtomicBool,
) -> std::io::Result<()> {
    while !has_ended.load(Ordering::Relaxed) {
        if let Some(update) = subscriber.next(POLICY_INTERVAL) {
            lock(commands).send(&SensorCommand::Blocks(update))?;
        }
        if let Some(sensor_update) =
            Some(sensor_update()).filter(|sensor_update| !sensor_update.is_empty())
        {
            lock(commands).send(&SensorCommand::KnownSource(sensor_update))?;
        }
        if let Some(policy) = policy() {
            lock(commands).send(&SensorCommand::Policy(Box::new(policy)))?;
        }
    }
    Ok(())
}

/// Sends a sensor the reports of servers as they arrive, until the sensor has ended.
fn forward_guest_reports(
    commands: &Mutex<&mut Sender>,
    reports: &Receiver<GuestReport>,
    has_ended: &AtomicBool,
) -> std::io::Result<()> {
    while !has_ended.load(Ordering::Relaxed) {
        if let Ok(report) = reports.recv_timeout(POLICY_INTERVAL) {
            lock(commands).send(&SensorCommand::GuestReport(report))?;
        }
    }
    Ok(())
}

/// The frames that a device lost for lack of buffers. The host reads this, because the sensor's
/// process cannot open files.
fn missed(device: &str) -> u64 {
    let read =
        |name: &&str| fs::read_to_string(format!("/sys/class/net/{device}/statistics/{name}")).ok();
    MISSED_FRAME_COUNTERS
        .iter()
        .filter_map(read)
        .filter_map(|text| text.trim().parse::<u64>().ok())
        .sum()
}
