//! A sensor's process. It parses untrusted packets, so it has no capability, no file and no
//! network. All that it can do is report to the host.
//!
//! A panic while a packet is read costs only that packet. The engine keeps its counts, so an
//! attacker cannot blind the sensor by repeating such a packet. Any other panic ends the process,
//! and the host starts another.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, sync_channel};
use std::time::Duration;

use actuators::system;
use anyhow::Context;
use log_format::event::PortRange;
use log_format::time::Timestamp;
use sensors::{Engine, Finding, LiveCapture, PcapFile, Policy};

use super::guest_reports::HeldReports;
use super::hep::{Listener, LogThrottle};
use super::messages::{Counts, Report, SensorCommand, Settings};
use crate::panics;
use crate::runtime::clocks::Clocks;
use crate::runtime::firewall::enforced::BlockUpdate;
use crate::runtime::workers::channel::{Receiver, Sender};
use crate::runtime::workers::role::WorkerRole;
use crate::runtime::workers::worker::{Link, UnconfinedWorker};

/// How often failed authentications below the threshold are reported.
const AUTH_FAILURES_INTERVAL: Duration = Duration::from_millis(500);
/// How often active and flooded telephone systems are listed.
const SYSTEMS_INTERVAL: Duration = Duration::from_secs(5);
/// How often to retry a capture filter that the kernel has refused.
const FILTER_INTERVAL: Duration = Duration::from_secs(10);
/// How many frames are read between two checks of the clock under load.
const FRAMES_AT_ONCE: u32 = 64;
/// The maximum number of commands that wait for the next packet. Further ones wait in the host.
const MAX_COMMANDS: usize = 256;
/// The number of SIP messages that go to the host at once. More would delay the next packet.
const SIGNALS_AT_ONCE: usize = 32;

/// Whether regular work was due.
#[derive(PartialEq, Eq)]
enum Due {
    Yes,
    No,
}

/// The traffic that the capture filter must let through.
#[derive(Clone, PartialEq, Eq)]
struct CaptureFilter {
    ports: Vec<PortRange>,
    /// Whether packet marks count. On a host without servers, only other programs set them.
    has_marks: bool,
}

impl CaptureFilter {
    fn of(policy: &Policy) -> Self {
        Self {
            ports: policy.watched_ports(),
            has_marks: !policy.servers.is_empty(),
        }
    }
}

struct Sensor {
    engine: Engine,
    host: Sender,
    commands: mpsc::Receiver<SensorCommand>,
    /// Whether commands are waiting. This flag is cheap enough to read for each packet.
    has_commands: Arc<AtomicBool>,
    clocks: Clocks,
    capture_filter: CaptureFilter,
    /// Whether the packets come from a capture file, on which blocks have no effect.
    is_playback: bool,
    findings: Vec<Finding>,
    guest_reports: HeldReports,
    next_report: Duration,
    next_systems: Duration,
    lost: u64,
    panics: u64,
    panic_log_throttle: LogThrottle,
}

impl Sensor {
    fn new(link: Link, settings: Settings) -> io::Result<Self> {
        let Link {
            commands: from_host,
            reports: host,
        } = link;
        let (queue, commands) = sync_channel(MAX_COMMANDS);
        let has_commands = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&has_commands);
        std::thread::Builder::new()
            .name("orders".to_owned())
            .spawn(move || queue_commands(from_host, &queue, &flag))?;
        let watched = CaptureFilter::of(&settings.policy);
        let mut engine = Engine::new(settings.policy, settings.secret);
        settings.known_sources.apply(&mut engine, settings.now);
        Ok(Self {
            capture_filter: watched,
            is_playback: false,
            engine,
            host,
            commands,
            has_commands,
            clocks: Clocks::start_at(settings.now),
            findings: Vec::new(),
            guest_reports: HeldReports::default(),
            next_report: AUTH_FAILURES_INTERVAL,
            next_systems: Duration::ZERO,
            lost: 0,
            panics: 0,
            panic_log_throttle: LogThrottle::default(),
        })
    }

    /// Passes one packet to the detection engine, and reports its findings.
    fn process_packet(
        &mut self,
        packet: impl FnOnce(&mut Engine, &mut Vec<Finding>),
    ) -> io::Result<()> {
        self.handle_commands();
        self.analyse(packet)
    }

    /// Passes the servers' HEP reports to the detection engine, once it has seen their connections.
    /// `is_capture_empty` says that the capture has had no frame since the last commands were
    /// handled.
    fn read_guest_reports(&mut self, is_capture_empty: bool) -> io::Result<()> {
        if self.guest_reports.is_empty() {
            return Ok(());
        }
        let now = self.clocks.now();
        while let Some(guest_report) = self.guest_reports.next_due(is_capture_empty, now.monotonic)
        {
            self.analyse(|engine, findings| {
                if let Ok(report) = sensors::hep::parse(&guest_report.datagram) {
                    engine.process_guest_report(
                        &report,
                        &guest_report.addresses,
                        now.wall,
                        findings,
                    );
                }
            })?;
        }
        Ok(())
    }

    /// Runs the detection engine, catches any panic, and reports its findings.
    fn analyse(&mut self, packet: impl FnOnce(&mut Engine, &mut Vec<Finding>)) -> io::Result<()> {
        if let Err(message) = panics::contain(|| packet(&mut self.engine, &mut self.findings)) {
            self.panics += 1;
            if let Some(count) = self
                .panic_log_throttle
                .count_occurrence(self.clocks.now().monotonic)
            {
                self.host.send(&Report::Panicked { count, message })?;
            }
        }
        self.report_findings()
    }

    fn handle_commands(&mut self) {
        if !self.has_commands.load(Ordering::Relaxed)
            || !self.has_commands.swap(false, Ordering::Acquire)
        {
            return;
        }
        for command in self.commands.try_iter() {
            match command {
                SensorCommand::Blocks(BlockUpdate::Checked(_) | BlockUpdate::AllChecked(_))
                    if self.is_playback => {}
                SensorCommand::Blocks(update) => {
                    update.apply(&mut self.engine, self.clocks.now().wall)
                }
                SensorCommand::KnownSource(sensor_update) => {
                    sensor_update.apply(&mut self.engine, self.clocks.now().wall)
                }
                SensorCommand::GuestReport(report) => {
                    self.guest_reports.hold(report, self.clocks.now().monotonic)
                }
                SensorCommand::Policy(policy) => {
                    self.capture_filter = CaptureFilter::of(&policy);
                    self.engine.set_policy(*policy);
                }
            }
        }
    }

    fn report_findings(&mut self) -> io::Result<()> {
        self.findings
            .drain(..)
            .try_for_each(|finding| self.host.send(&Report::Found(Box::new(finding))))
    }

    /// Does the work between packets: handles commands, and every half second reports failed
    /// authentications and counters.
    fn housekeeping(&mut self) -> io::Result<Due> {
        self.handle_commands();
        let now = self.clocks.now();
        if now.monotonic < self.next_report {
            self.report_signals(SIGNALS_AT_ONCE)?;
            return Ok(Due::No);
        }
        self.next_report = now.monotonic + AUTH_FAILURES_INTERVAL;
        self.engine.on_idle(now.wall, &mut self.findings);
        self.report_findings()?;
        self.report_counts(now.wall)?;
        if let Some(lasts) = self.engine.take_pause_of_fast_path() {
            self.host.send(&Report::PauseFastPath(lasts))?;
        }
        if self.next_systems <= now.monotonic {
            self.next_systems = now.monotonic + SYSTEMS_INTERVAL;
            let active = self.engine.systems(now.wall);
            let flooded = self.engine.flooded(now.wall);
            self.host.send(&Report::Systems { active, flooded })?;
        }
        Ok(Due::Yes)
    }

    fn report_signals(&mut self, at_least: usize) -> io::Result<()> {
        self.engine
            .drain_signals(at_least)
            .map_or(Ok(()), |signals| self.host.send(&Report::Signals(signals)))
    }

    fn report_counts(&mut self, now: Timestamp) -> io::Result<()> {
        let auth_failures = self.engine.drain_auth_failures(now);
        let registered = self.engine.drain_registered();
        if !auth_failures.is_empty() {
            self.host.send(&Report::AuthFailures(auth_failures))?;
        }
        let known_sources = self.engine.drain_known_sources(now);
        if !known_sources.is_empty() {
            self.host.send(&Report::KnownSource(known_sources))?;
        }
        if !registered.is_empty() {
            self.host.send(&Report::Registered(registered))?;
        }
        self.host
            .send(&Report::Service(self.engine.drain_activity()))?;
        self.report_signals(0)?;
        let statistics = self.engine.statistics();
        let tables = self.engine.table_fill_levels().into_iter();
        self.host.send(&Report::Counts(Counts {
            packets: statistics.packets,
            sip_messages: statistics.sip_messages,
            malformed: statistics.malformed,
            lost: self.lost,
            panics: self.panics,
            evicted: statistics.evicted,
            tables: tables
                .map(|(name, fill)| (name.to_owned(), fill.held, fill.capacity))
                .collect(),
            coverage: self.engine.drain_coverage(),
        }))
    }

    /// Reports the failed authentications of the last half second, and then that the sensor has
    /// ended.
    fn report_end(mut self, ended: anyhow::Result<()>) -> anyhow::Result<()> {
        self.report_counts(self.clocks.now().wall)?;
        Ok(self
            .host
            .send(&Report::Ended(ended.map_err(|error| format!("{error:#}"))))?)
    }
}

/// Queues the host's commands. It also ends the process when the host closes the channel, since the
/// main thread may be blocked on a FIFO.
fn queue_commands(
    mut host: Receiver,
    queue: &mpsc::SyncSender<SensorCommand>,
    has_commands: &AtomicBool,
) {
    while host
        .receive()
        .is_ok_and(|command| queue.send(command).is_ok())
    {
        has_commands.store(true, Ordering::Release);
    }
    std::process::exit(0);
}

/// Watches a device until it disappears.
pub(crate) fn watch(device: &str) -> anyhow::Result<()> {
    let (starting, settings) =
        UnconfinedWorker::begin::<Settings>(&WorkerRole::Sensor(device.to_owned()))?;
    watch_device(device, starting, settings)
}

/// Watches the bridge that the host names. Only root can have put a device into the required device
/// group.
pub(crate) fn watch_bridge() -> anyhow::Result<()> {
    let (starting, settings) = UnconfinedWorker::begin::<Settings>(&WorkerRole::Bridge(0))?;
    match actuators::firewall::tunnelled_bridges()?
        .into_iter()
        .find(|name| *name == settings.file)
    {
        Some(bridge) => watch_device(&bridge, starting, settings),
        None => starting.report_start_failure(io::Error::other("it is no bridge with a tunnel")),
    }
}

fn watch_device(
    device: &str,
    starting: UnconfinedWorker,
    settings: Settings,
) -> anyhow::Result<()> {
    system::raise_priority();
    let mut capture = match LiveCapture::open(device, &settings.policy.watched_ports()) {
        Ok(capture) => capture,
        Err(error) => return starting.report_start_failure(error),
    };
    let mut sensor = Sensor::new(starting.confine()?, settings)?;
    sensor.host.send(&Report::Capturing(capture.buffer_mib()))?;
    let ended = capture_loop(&mut capture, &mut sensor);
    sensor.report_end(ended)
}

fn capture_loop(capture: &mut LiveCapture, sensor: &mut Sensor) -> anyhow::Result<()> {
    let mut frames = 0;
    let mut has_seen_attack = false;
    let mut active_filter = CaptureFilter {
        has_marks: false,
        ..sensor.capture_filter.clone()
    };
    let mut next_filter = Duration::ZERO;
    let is_attack = |finding: &Finding| matches!(finding, Finding::Attack(_));
    loop {
        let mut is_capture_empty = true;
        if let Some(frame) = capture.next()? {
            is_capture_empty = false;
            sensor.process_packet(|engine, findings| {
                if active_filter.has_marks && sensors::is_marked(&frame) {
                    engine.process_marked_frame(&frame, findings);
                } else {
                    engine.process_frame(&frame, findings);
                }
                has_seen_attack |= engine.take_near_limit_flag() || findings.iter().any(is_attack);
            })?;
            frames += 1;
            if frames < FRAMES_AT_ONCE {
                continue;
            }
        }
        frames = 0;
        sensor.read_guest_reports(is_capture_empty)?;
        if std::mem::take(&mut has_seen_attack) {
            capture.shorten_pauses();
        }
        if sensor.housekeeping()? == Due::Yes {
            sensor.lost = capture.lost_packets().unwrap_or(sensor.lost);
        }
        if active_filter != sensor.capture_filter
            || (!capture.is_filtered() && next_filter <= sensor.next_report)
        {
            active_filter.clone_from(&sensor.capture_filter);
            next_filter = sensor.next_report + FILTER_INTERVAL;
            let filter_result = capture.set_ports(&active_filter.ports, active_filter.has_marks);
            sensor.host.send(&Report::Filter(
                filter_result.map_err(|error| format!("{:#}", anyhow::Error::from(error))),
            ))?;
        }
    }
}

/// Receives the HEP reports of telephone systems.
pub(crate) fn listen() -> anyhow::Result<()> {
    let (mut starting, mut settings) = UnconfinedWorker::begin::<Settings>(&WorkerRole::Reports)?;
    let socket = starting
        .file
        .take()
        .context("the host has passed no socket")?;
    let mut listener = Listener::new(socket.into(), settings.key.take());
    let mut sensor = Sensor::new(starting.confine()?, settings)?;
    let ended = listen_on(&mut listener, &mut sensor);
    sensor.report_end(ended)
}

fn listen_on(listener: &mut Listener, sensor: &mut Sensor) -> anyhow::Result<()> {
    let mut log_throttle = LogThrottle::default();
    loop {
        if let Some(datagram) = listener.next()? {
            let now = sensor.clocks.now();
            let mut refused = None;
            sensor.process_packet(|engine, findings| match datagram.parse_and_authenticate() {
                Ok(report) => engine.process_hep_report(&report, now.wall, findings),
                Err(why) => refused = Some(why),
            })?;
            if let Some((why, count)) =
                refused.and_then(|why| Some((why, log_throttle.count_occurrence(now.monotonic)?)))
            {
                let reason = format!("{:#}", anyhow::Error::from(why));
                sensor.host.send(&Report::Refused { count, reason })?;
            }
        }
        sensor.housekeeping()?;
    }
}

/// Plays a capture back: a file once, a FIFO until its writer ends.
pub(crate) fn play_back() -> anyhow::Result<()> {
    let (mut starting, mut settings) = UnconfinedWorker::begin::<Settings>(&WorkerRole::Playback)?;
    // Pass the file as standard input, the only open file that libpcap accepts by name.
    rustix::stdio::dup2_stdin(
        starting
            .file
            .take()
            .context("the host has passed no capture")?,
    )?;
    let name = std::mem::take(&mut settings.file);
    let mut sensor = Sensor::new(starting.confine()?, settings)?;
    sensor.is_playback = true;
    let mut play = || {
        let mut file = PcapFile::open_as(Path::new("-"), Path::new(&name))?;
        while let Some(frame) = file.next().transpose()? {
            sensor.process_packet(|engine, findings| engine.process_frame(&frame, findings))?;
            sensor.housekeeping()?;
        }
        Ok(())
    };
    let ended = play();
    sensor.report_end(ended)
}
