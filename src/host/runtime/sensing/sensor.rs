//! The host's state about its sensors. There is one sensor for each network device, or one for a
//! capture file, and one for the HEP reports of telephone systems.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::bail;
use config::{Config, SensorConfig};
use log_format::ids::ServerId;
use log_format::outcomes::Part;
use log_format::time::Timestamp;
use projections::cluster::host_status::SensorStatus;
use sensors::service::{Arrival, Connection, Phone, Summary};
use sensors::{Coverage, Policy};

use super::calls::CallRecords;
use super::coverage::CoverageHints;
use super::gaps::CallGapDetector;
use super::guest_reports::GuestReportQueues;
use super::service::ServiceState;
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;

/// State that the sensors share with the rest of the host.
pub(crate) struct SensorState {
    /// The policy with its version number. A sensor gets the policy when the number has changed.
    policy: Mutex<(u64, Policy)>,
    stop: AtomicBool,
    /// The counters of all sensors, added up.
    counted: Mutex<SensorStatus>,
    /// Active telephone systems, by sensor.
    systems: Mutex<BTreeMap<String, Vec<SocketAddr>>>,
    coverage_hints: Mutex<CoverageHints>,
    /// The reports of servers that are on their way to the sensors.
    pub(crate) guest_reports: GuestReportQueues,
    /// The phones, calls and trunks of telephone systems.
    pub(crate) service: Arc<ServiceState>,
    pub(crate) calls: CallRecords,
    /// Which servers send RTP, and which fail their checks.
    pub(crate) call_gaps: CallGapDetector,
}

impl SensorState {
    pub(crate) fn new(policy: Policy) -> Self {
        Self {
            policy: Mutex::new((0, policy)),
            stop: AtomicBool::new(false),
            counted: Mutex::default(),
            systems: Mutex::new(BTreeMap::new()),
            coverage_hints: Mutex::default(),
            guest_reports: GuestReportQueues::default(),
            service: Arc::default(),
            calls: CallRecords::default(),
            call_gaps: CallGapDetector::default(),
        }
    }

    pub(crate) fn set_policy(&self, policy: Policy) {
        let mut versioned = lock(&self.policy);
        if versioned.1 != policy {
            *versioned = (versioned.0 + 1, policy);
        }
    }

    pub(crate) fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
        self.service.save();
        self.calls.stop();
    }

    /// The counters of all sensors. `source` names where their packets come from.
    pub(crate) fn status(&self, source: String) -> SensorStatus {
        SensorStatus {
            source,
            ..*lock(&self.counted)
        }
    }

    /// Active telephone systems on the watched devices.
    pub(crate) fn systems(&self) -> BTreeSet<SocketAddr> {
        let by_sensor = lock(&self.systems);
        by_sensor.values().flatten().copied().collect()
    }

    pub(super) fn set_systems(&self, sensor: &str, systems: Vec<SocketAddr>) {
        let mut by_sensor = lock(&self.systems);
        by_sensor.insert(sensor.to_owned(), systems);
    }

    /// What the sensors have noticed about traffic that is not protected.
    pub(crate) fn coverage_hints(&self) -> MutexGuard<'_, CoverageHints> {
        lock(&self.coverage_hints)
    }

    pub(super) fn record_coverage(
        &self,
        coverage_hints: &[Coverage],
        reports: u64,
        now: Timestamp,
    ) {
        let mut hints = self.coverage_hints();
        hints.record(coverage_hints, now);
        hints.count_reports(reports, now);
        let is_gap = |coverage_hint: &&Coverage| !matches!(coverage_hint, Coverage::Encrypted(system) if hints.is_reporting_server(system.ip(), now));
        let gaps = Vec::from_iter(coverage_hints.iter().filter(is_gap).copied());
        drop(hints);
        self.service.tracker().note_coverage(&gaps, now);
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// The policy with its version number.
    pub(crate) fn policy(&self) -> (u64, Policy) {
        lock(&self.policy).clone()
    }

    /// Locks the summed counters of all sensors for an update.
    pub(super) fn counted(&self) -> MutexGuard<'_, SensorStatus> {
        lock(&self.counted)
    }

    pub(super) fn policy_if_changed(&self, version: u64) -> Option<(u64, Policy)> {
        let versioned = lock(&self.policy);
        (versioned.0 != version).then(|| versioned.clone())
    }
}

impl SensorState {
    /// Restores the state of phones, calls and trunks from before this start, and makes the first
    /// sensors follow their telephone systems.
    pub(super) fn start_service(&self, host: &HostHandle) -> std::io::Result<()> {
        self.service.start(&host.data, host.clocks.now().wall)?;
        self.calls.start(&host.data);
        let followed = self.service.update_tracked_systems(host);
        self.set_policy(Policy {
            followed,
            ..self.policy().1
        });
        Ok(())
    }

    /// Summarises the phones, calls and trunks of the telephone system with these addresses.
    pub(crate) fn summary(&self, addresses: &[IpAddr], now: Timestamp) -> Summary {
        self.service.tracker().summary(addresses, now)
    }

    /// The registered and lapsed phones of a system.
    pub(crate) fn phones(&self, addresses: &[IpAddr], now: Timestamp) -> Vec<Phone> {
        self.service.tracker().phones(addresses, now)
    }

    /// Exports a system's state for its next host.
    pub(crate) fn export(&self, addresses: &[IpAddr]) -> Option<Vec<u8>> {
        self.service.tracker().export(addresses)
    }

    /// Imports the former host's state of a server that has moved here.
    pub(crate) fn import(
        &self,
        host: &HostHandle,
        server: ServerId,
        arrival: Arrival,
        bytes: &[u8],
    ) {
        self.service.update_tracked_systems(host);
        self.service
            .tracker()
            .import(server, arrival, bytes, host.clocks.now().wall);
    }

    /// Forgets the failures that a user has dismissed at this time.
    pub(crate) fn dismiss(&self, addresses: &[IpAddr], part: Part, at: Timestamp) {
        self.service.tracker().dismiss(addresses, part, at);
    }

    /// Records that a system's run had ended by this time, so its calls are over.
    pub(crate) fn record_system_end(&self, addresses: &[IpAddr], at: Timestamp) {
        self.service.tracker().restarted(addresses, at);
    }

    /// Records that a system's present run began at this time, perhaps with the data of an earlier
    /// one.
    pub(crate) fn record_system_start(
        &self,
        addresses: &[IpAddr],
        at: Timestamp,
        data_at: Option<Timestamp>,
    ) {
        self.service.tracker().started_from(addresses, at, data_at);
    }

    /// The number of calls that the end of a system's last run has cut, if known.
    pub(crate) fn calls_cut(&self, addresses: &[IpAddr]) -> Option<u32> {
        self.service.tracker().calls_cut(addresses)
    }

    /// When the sensors last watched a system before a break.
    pub(crate) fn unwatched_from(&self, addresses: &[IpAddr]) -> Option<Timestamp> {
        self.service.tracker().unwatched_from(addresses)
    }

    /// A system's ports with TCP connections, the busiest first.
    pub(crate) fn connected_ports(&self, addresses: &[IpAddr]) -> Vec<u16> {
        self.service.tracker().connected_ports(addresses)
    }

    /// The connections of a system's earlier runs whose peers have not noticed their end yet.
    pub(crate) fn dead_connections(&self, addresses: &[IpAddr]) -> Vec<Connection> {
        self.service.tracker().dead_connections(addresses)
    }
}

/// Checks the sensor's configuration against this machine.
pub(crate) fn check_configuration(config: &Config) -> anyhow::Result<()> {
    match &config.sensor {
        SensorConfig::Playback(path) if !path.exists() => {
            bail!(
                "sensor.playback: {} is not there; name a capture or a FIFO",
                path.display()
            )
        }
        SensorConfig::Off if config.hep.is_none() => {
            tracing::warn!(
                "this host has no sensor; list the network devices to watch in sensor.devices"
            );
        }
        SensorConfig::Playback(_) | SensorConfig::Devices(_) | SensorConfig::Off => {}
    }
    Ok(())
}

/// Describes where the packets come from, for display.
pub(crate) fn describe_packet_source(config: &Config) -> String {
    let packets = match &config.sensor {
        SensorConfig::Off => None,
        SensorConfig::Playback(path) => Some(format!("playback of {}", path.display())),
        SensorConfig::Devices(devices) => Some(devices.join(", ")),
    };
    let reports = config
        .hep
        .as_ref()
        .map(|hep| format!("reports on {}", hep.listen));
    match (packets, reports) {
        (None, None) => "off".to_owned(),
        (Some(only_source), None) | (None, Some(only_source)) => only_source,
        (Some(packets), Some(reports)) => format!("{packets}, {reports}"),
    }
}
