//! What the kernel says about this machine: its network devices, and the programs that listen on
//! SIP ports.

#![expect(clippy::disallowed_methods, reason = "a shell: reads the kernel's tables below /proc")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actuators::firewall;
use api::ports::{DeviceView, ListenerProtocol, MachineView, SipListener};
use config::{Config, SensorConfig, Surroundings};
use log_format::event::PortRange;

use super::workers::Workers;
use super::workers::job::Job;
use super::workers::worker::Starting;

/// Where telephone systems usually listen.
const USUAL_PORTS: PortRange = PortRange { first: 5060, last: 5070 };
/// Devices shown at most: a hypervisor has one or two for each of its guests.
const MAX_DEVICES: usize = 1_024;
/// Listeners shown at most.
const MAX_LISTENERS: usize = 256;
/// Bytes read of a table of sockets: those that listen come first, and each takes 150 bytes.
const MAX_TABLE_BYTES: u64 = 4 << 20;
/// Open files of all programs that are compared with the listeners: a second's work.
const MAX_OPEN_FILES: usize = 1 << 18;
/// How long the search for programs may take.
const PATIENCE: Duration = Duration::from_secs(20);

/// The tables of sockets with their protocol, and the state of a socket that listens.
const TABLES: [(&str, ListenerProtocol, &str); 4] = [
    ("/proc/net/udp", ListenerProtocol::Udp, "07"),
    ("/proc/net/udp6", ListenerProtocol::Udp, "07"),
    ("/proc/net/tcp", ListenerProtocol::Tcp, "0A"),
    ("/proc/net/tcp6", ListenerProtocol::Tcp, "0A"),
];

/// What the start-up configuration says about the machine.
#[derive(Debug, Clone)]
pub(crate) struct Machine {
    /// The devices that the sensor watches.
    watched: Vec<String>,
    /// SIP ports of this host, beside those of the cluster.
    ports: Vec<PortRange>,
}

impl Machine {
    pub(crate) fn new(config: &Config) -> Self {
        let watched = match &config.sensor {
            SensorConfig::Devices(devices) => devices.clone(),
            SensorConfig::Playback(_) | SensorConfig::Off => Vec::new(),
        };
        let Surroundings { tcp_ports, websocket_ports, tls_ports, .. } = &config.surroundings;
        let configured = [tcp_ports, websocket_ports, tls_ports].into_iter().flatten().flatten();
        Self { watched, ports: configured.copied().chain([USUAL_PORTS]).collect() }
    }

    /// Asks the kernel; `sip_ports` are those of the cluster. `programs` names the programs that
    /// have sockets open, which may take a second.
    pub(crate) fn look(
        &self,
        sip_ports: &[PortRange],
        programs: impl FnOnce(BTreeSet<u64>) -> BTreeMap<u64, String>,
    ) -> MachineView {
        let devices = firewall::devices().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the network devices");
            Vec::new()
        });
        let device = |device: firewall::Device| {
            let is_watched =
                self.watched.contains(&device.name) || device.covered_by(&self.watched).is_some();
            let firewall::Device { name, addresses, seen_on } = device;
            DeviceView { name, addresses, is_watched, seen_on }
        };
        let ports = [self.ports.as_slice(), sip_ports].concat();
        let mut sockets = BTreeMap::new();
        for (table, protocol, state) in TABLES {
            let listening = listening(&read_table(table), state, &ports);
            sockets.extend(listening.into_iter().map(|(inode, port)| (inode, (port, protocol))));
        }
        MachineView {
            devices: devices.into_iter().take(MAX_DEVICES).map(device).collect(),
            listeners: listeners(&sockets, &programs(sockets.keys().copied().collect())),
        }
    }
}

/// A table of sockets; empty if the kernel has none, such as without IPv6.
fn read_table(path: &str) -> String {
    let mut table = String::new();
    let read = File::open(path).and_then(|file| file.take(MAX_TABLE_BYTES).read_to_string(&mut table));
    if let Err(error) = read {
        tracing::debug!(%error, path, "cannot read a table of sockets");
    }
    table
}

/// The sockets in this state on one of these ports: inode and port. Columns (proc(5)): number, own
/// address and port, the other end's, state, queues, timer, retransmits, user, timeout, inode.
fn listening(table: &str, state: &str, ports: &[PortRange]) -> Vec<(u64, u16)> {
    let socket = |line: &str| {
        let mut columns = line.split_whitespace().skip(1);
        let (_, port) = columns.next()?.rsplit_once(':')?;
        let port = u16::from_str_radix(port, 16).ok()?;
        let is_listening = columns.nth(1)? == state;
        let is_sip = ports.iter().any(|range| (range.first..=range.last).contains(&port));
        Some((columns.nth(5)?.parse().ok()?, port)).filter(|_| is_listening && is_sip)
    };
    table.lines().skip(1).filter_map(socket).take(MAX_LISTENERS).collect()
}

/// One row for each port, protocol and program, though it listens on several addresses.
fn listeners(
    sockets: &BTreeMap<u64, (u16, ListenerProtocol)>,
    programs: &BTreeMap<u64, String>,
) -> Vec<SipListener> {
    let listener = |(inode, (port, protocol)): (&u64, &(u16, ListenerProtocol))| SipListener {
        port: *port,
        protocol: *protocol,
        program: programs.get(inode).cloned(),
    };
    let rows: BTreeSet<SipListener> = sockets.iter().map(listener).collect();
    rows.into_iter().take(MAX_LISTENERS).collect()
}

/// Names programs through a worker: the host itself may not look at the open files of others.
pub(crate) struct Survey(Mutex<Arc<Workers>>);

impl Survey {
    pub(crate) const fn new(workers: Arc<Workers>) -> Self {
        Self(Mutex::new(workers))
    }

    /// The programs that have these sockets open. One worker runs at a time.
    pub(crate) fn programs(&self, sockets: &BTreeSet<u64>) -> BTreeMap<u64, String> {
        let ask = || -> anyhow::Result<_> {
            let workers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let mut worker = workers.start(&Job::Survey, sockets, None)?;
            worker.reports.set_patience(Some(PATIENCE))?;
            Ok(worker.reports.receive()?)
        };
        if sockets.is_empty() {
            return BTreeMap::new();
        }
        ask().unwrap_or_else(|error| {
            tracing::warn!(error = format!("{error:#}"), "cannot name the programs on SIP ports");
            BTreeMap::new()
        })
    }
}

/// The worker's side of [`Survey`].
pub(crate) fn survey() -> anyhow::Result<()> {
    let (starting, sockets) = Starting::begin(&Job::Survey)?;
    Ok(starting.confine()?.reports.send(&programs(sockets))?)
}

/// The programs that have these sockets open. Without privileges the kernel shows only those of the
/// same user.
fn programs(mut wanted: BTreeSet<u64>) -> BTreeMap<u64, String> {
    let mut programs = BTreeMap::new();
    let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let open_files = entries(Path::new("/proc")).flat_map(|process| {
        entries(&process.join("fd")).map(move |file| (process.clone(), file)).collect::<Vec<_>>()
    });
    for (process, file) in open_files.take(MAX_OPEN_FILES) {
        if wanted.is_empty() {
            break;
        }
        let target = fs::read_link(file).unwrap_or_default();
        let Some(inode) = socket_inode(&target).filter(|inode| wanted.remove(inode)) else { continue };
        if let Ok(name) = fs::read_to_string(process.join("comm")) {
            programs.insert(inode, name.trim_end().to_owned());
        }
    }
    programs
}

/// The inode in `socket:[4711]`.
fn socket_inode(target: &Path) -> Option<u64> {
    target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use super::*;

    #[test]
    fn sockets_that_listen_on_sip_ports_are_found_in_the_kernels_tables() {
        let table = "\
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops
   42: 00000000:13C4 00000000:0000 07 00000000:00000000 00:00000000 00000000   107        0 4711 2 0 0
   43: 0100007F:13C5 0100007F:C350 01 00000000:00000000 00:00000000 00000000   107        0 4712 2 0 0
   44: 00000000:0035 00000000:0000 07 00000000:00000000 00:00000000 00000000   107        0 4713 2 0 0
   45: 00000000000000000000000000000000:13CE 00000000000000000000000000000000:0000 07 0:0 0:0 0 0 0 4714 2 0
   46: broken
";
        assert_eq!(listening(table, "07", &[USUAL_PORTS]), [(4_711, 5_060), (4_714, 5_070)]);
        assert_eq!(listening(table, "0A", &[USUAL_PORTS]), []);
        assert_eq!(listening("", "07", &[USUAL_PORTS]), []);
    }

    #[test]
    fn a_program_on_several_addresses_is_one_listener() {
        let udp = (5_060, ListenerProtocol::Udp);
        let sockets = BTreeMap::from([(1, udp), (2, udp), (3, (5_060, ListenerProtocol::Tcp))]);
        let programs = BTreeMap::from([(1, "asterisk".to_owned()), (2, "asterisk".to_owned())]);
        let found = listeners(&sockets, &programs);
        let found: Vec<_> =
            found.iter().map(|row| (row.port, row.protocol.name(), row.program.as_deref())).collect();
        assert_eq!(found, [(5_060, "udp", Some("asterisk")), (5_060, "tcp", None)]);
    }

    #[test]
    fn this_test_finds_its_own_sockets() {
        let (udp, tcp) = (UdpSocket::bind("127.0.0.1:0").unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
        let ports = [udp.local_addr().unwrap().port(), tcp.local_addr().unwrap().port()];
        let sip_ports = ports.map(|port| PortRange { first: port, last: port });
        let machine = Machine { watched: vec!["any".to_owned()], ports: Vec::new() };
        let MachineView { devices, listeners } = machine.look(&sip_ports, programs);
        assert!(devices.iter().all(|device| device.is_watched && device.name != "lo"), "{devices:?}");
        for (port, protocol) in ports.into_iter().zip([ListenerProtocol::Udp, ListenerProtocol::Tcp]) {
            let own = listeners.iter().find(|row| (row.port, row.protocol) == (port, protocol));
            assert!(own.is_some_and(|row| row.program.is_some()), "{port}: {listeners:?}");
        }
    }
}
