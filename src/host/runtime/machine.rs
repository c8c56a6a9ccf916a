//! Asks the kernel for this machine's network devices, and for the programs that listen on SIP
//! ports.

#![expect(
    clippy::disallowed_methods,
    reason = "a shell: reads the kernel's tables below /proc"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actuators::firewall;
use api::ports::{DeviceView, ListenerProtocol, MachineView, SipListener};
use config::{Config, NetworkHints, SensorConfig};
use log_format::event::{PortRange, Protocol};
use plumbing::proc;

use super::workers::Workers;
use super::workers::role::WorkerRole;
use super::workers::worker::UnconfinedWorker;

/// Where telephone systems usually listen.
const USUAL_PORTS: PortRange = PortRange {
    first: 5060,
    last: 5070,
};
/// The maximum number of devices shown. A hypervisor has one or two for each of its guests.
const MAX_DEVICES: usize = 1_024;
/// The maximum number of listeners shown.
const MAX_LISTENERS: usize = 256;
/// The maximum number of open files, of all programs, that are compared with the listeners. That
/// takes a second.
const MAX_OPEN_FILES: usize = 1 << 18;
/// How long the search for programs may take.
const TIMEOUT: Duration = Duration::from_secs(20);

/// What the start-up configuration says about the machine.
#[derive(Debug, Clone)]
pub(crate) struct Machine {
    /// The devices that the sensor watches.
    watched: Vec<String>,
    /// This host's SIP ports in addition to those of the cluster.
    ports: Vec<PortRange>,
}

impl Machine {
    pub(crate) fn new(config: &Config) -> Self {
        let watched = match &config.sensor {
            SensorConfig::Devices(devices) => devices.clone(),
            SensorConfig::Playback(_) | SensorConfig::Off => Vec::new(),
        };
        let NetworkHints {
            tcp_ports,
            websocket_ports,
            tls_ports,
            ..
        } = &config.network_hints;
        let configured = [tcp_ports, websocket_ports, tls_ports]
            .into_iter()
            .flatten()
            .flatten();
        Self {
            watched,
            ports: configured.copied().chain([USUAL_PORTS]).collect(),
        }
    }

    /// Lists the devices and the SIP listeners. `sip_ports` are those of the cluster. `programs`
    /// finds the programs that own sockets, which may take a second.
    pub(crate) fn inspect(
        &self,
        sip_ports: &[PortRange],
        programs: impl FnOnce(BTreeSet<u64>) -> BTreeMap<u64, String>,
    ) -> MachineView {
        let devices = firewall::devices().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the network devices");
            Vec::new()
        });
        let device_view = |device_view: firewall::Device| {
            let is_watched = self.watched.contains(&device_view.name)
                || device_view.covered_by(&self.watched).is_some();
            let firewall::Device {
                name,
                addresses,
                seen_on,
            } = device_view;
            DeviceView {
                name,
                addresses,
                is_watched,
                seen_on,
            }
        };
        let ports = [self.ports.as_slice(), sip_ports].concat();
        let mut sockets = BTreeMap::new();
        let is_sip = |port| {
            ports
                .iter()
                .any(|range| (range.first..=range.last).contains(&port))
        };
        for (protocol, listener_protocol) in [
            (Protocol::Udp, ListenerProtocol::Udp),
            (Protocol::Tcp, ListenerProtocol::Tcp),
        ] {
            let listening = proc::sockets(protocol)
                .filter(|socket| socket.is_listening && is_sip(socket.local.port()));
            sockets.extend(
                listening
                    .take(MAX_LISTENERS)
                    .map(|socket| (socket.inode, (socket.local.port(), listener_protocol))),
            );
        }
        MachineView {
            devices: devices
                .into_iter()
                .take(MAX_DEVICES)
                .map(device_view)
                .collect(),
            listeners: listeners(&sockets, &programs(sockets.keys().copied().collect())),
        }
    }
}

/// Builds one row for each port, protocol and program, even if the program listens on several
/// addresses.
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

/// Finds the programs that own sockets. It uses a worker process, since the host itself may not
/// inspect other processes' open files.
pub(crate) struct Survey(Mutex<Arc<Workers>>);

impl Survey {
    pub(crate) const fn new(workers: Arc<Workers>) -> Self {
        Self(Mutex::new(workers))
    }

    /// The programs that have these sockets open. One worker runs at a time.
    pub(crate) fn programs(&self, sockets: &BTreeSet<u64>) -> BTreeMap<u64, String> {
        let query_worker = || -> anyhow::Result<_> {
            let workers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let mut worker = workers.start(&WorkerRole::Survey, sockets, None)?;
            worker.reports.set_timeout(Some(TIMEOUT))?;
            Ok(worker.reports.receive()?)
        };
        if sockets.is_empty() {
            return BTreeMap::new();
        }
        query_worker().unwrap_or_else(|error| {
            tracing::warn!(
                error = format!("{error:#}"),
                "cannot name the programs on SIP ports"
            );
            BTreeMap::new()
        })
    }
}

/// The worker process of [`Survey`].
pub(crate) fn run_survey_worker() -> anyhow::Result<()> {
    let (starting, sockets) = UnconfinedWorker::begin(&WorkerRole::Survey)?;
    Ok(starting.confine()?.reports.send(&programs(sockets))?)
}

/// The programs that have these sockets open. Without privileges the kernel shows only those of the
/// same user.
fn programs(mut inodes: BTreeSet<u64>) -> BTreeMap<u64, String> {
    let mut programs = BTreeMap::new();
    let entries = |path: &Path| {
        fs::read_dir(path)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let open_files = entries(Path::new("/proc")).flat_map(|process| {
        entries(&process.join("fd"))
            .map(move |file| (process.clone(), file))
            .collect::<Vec<_>>()
    });
    for (process, file) in open_files.take(MAX_OPEN_FILES) {
        if inodes.is_empty() {
            break;
        }
        let target = fs::read_link(file).unwrap_or_default();
        let Some(inode) = socket_inode(&target).filter(|inode| inodes.remove(inode)) else {
            continue;
        };
        if let Ok(name) = fs::read_to_string(process.join("comm")) {
            programs.insert(inode, name.trim_end().to_owned());
        }
    }
    programs
}

/// Parses the inode from a link target such as `socket:[4711]`.
fn socket_inode(target: &Path) -> Option<u64> {
    target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use super::*;

    #[test]
    fn a_program_on_several_addresses_is_one_listener() {
        let udp = (5_060, ListenerProtocol::Udp);
        let sockets = BTreeMap::from([(1, udp), (2, udp), (3, (5_060, ListenerProtocol::Tcp))]);
        let programs = BTreeMap::from([(1, "asterisk".to_owned()), (2, "asterisk".to_owned())]);
        let found = listeners(&sockets, &programs);
        let found: Vec<_> = found
            .iter()
            .map(|row| (row.port, row.protocol.name(), row.program.as_deref()))
            .collect();
        assert_eq!(
            found,
            [(5_060, "udp", Some("asterisk")), (5_060, "tcp", None)]
        );
    }

    #[test]
    fn this_test_finds_its_own_sockets() {
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let ports = [
            udp.local_addr().unwrap().port(),
            tcp.local_addr().unwrap().port(),
        ];
        let sip_ports = ports.map(|port| PortRange {
            first: port,
            last: port,
        });
        let machine = Machine {
            watched: vec!["any".to_owned()],
            ports: Vec::new(),
        };
        let MachineView { devices, listeners } = machine.inspect(&sip_ports, programs);
        assert!(
            devices
                .iter()
                .all(|device| device.is_watched && device.name != "lo"),
            "{devices:?}"
        );
        for (port, protocol) in ports
            .into_iter()
            .zip([ListenerProtocol::Udp, ListenerProtocol::Tcp])
        {
            let listener = listeners
                .iter()
                .find(|row| (row.port, row.protocol) == (port, protocol));
            assert!(
                listener.is_some_and(|row| row.program.is_some()),
                "{port}: {listeners:?}"
            );
        }
    }
}
