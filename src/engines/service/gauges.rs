//! Measures whether running servers are on the network, and how near they are to their limits.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{Connection, Gauges, LimitUsage};
use log_format::event::EngineKind;
use log_format::ids::ServerId;

use super::locks::LockKind;
use super::runs::LiveRun;
use super::{Service, find_guest, health};
use crate::engine::ServerDir;
use crate::lxc::network_losses::{self, Losses, NetworkRepairer};
use crate::network::filter::PortFiles;
use crate::network::netlink::{self, Link};
use crate::nic_names::NicNames;
use crate::records::held;
use crate::{console, lxc};

const MEASURE_INTERVAL: Duration = NetworkRepairer::POLL_INTERVAL;

/// The last measurements of each running server.
#[derive(Default)]
pub(super) struct Readings(Mutex<BTreeMap<ServerId, Reading>>);

#[derive(Default, Clone, Copy)]
struct Reading {
    /// The PID of the main process of the run that was measured.
    run: u32,
    gauges: Gauges,
    /// The connection state at the last poll. A fault is reported only after two polls have found
    /// it, since changes take a moment.
    last_connection: Option<Connection>,
    /// The length of the server's output when that was last read.
    output_length: u64,
}

impl Readings {
    pub(super) fn set_disk_usage(&self, server: ServerId, fill: Option<LimitUsage>) {
        held(&self.0)
            .entry(server)
            .and_modify(|reading| reading.gauges.disk = fill);
    }
}

impl Service {
    pub(super) fn gauges_of(&self, server: ServerId, run: &LiveRun) -> Gauges {
        let last = held(&self.readings.0)
            .get(&server)
            .filter(|last| last.run == run.id)
            .map(|last| last.gauges);
        let gauges = last.unwrap_or_default();
        let lease_ended = self
            .require_lease(server)
            .err()
            .map(|_| Connection::LeaseEnded);
        Gauges {
            connection: lease_ended.or(gauges.connection),
            snapshot: self.pending_undos.trouble_of(server),
            ..gauges
        }
    }

    pub(super) fn watch_gauges(self: &Arc<Self>) {
        let mut repairers = BTreeMap::<(ServerId, u32), NetworkRepairer>::new();
        loop {
            let runs = self.runs.live_runs();
            repairers.retain(|(server, id), _| runs.get(server).is_some_and(|run| run.id == *id));
            held(&self.readings.0).retain(|server, last_value| {
                runs.get(server).is_some_and(|run| run.id == last_value.run)
            });
            let links = if runs.is_empty() {
                None
            } else {
                netlink::links().ok()
            };
            for (server, run) in runs {
                let server_dir = self.server_dirs.of(server);
                let repairer = repairers.entry((server, run.id)).or_default();
                let current_connection = links.as_ref().and_then(|links| {
                    check_and_repair_connection(self, &server_dir, &run, links, repairer)
                });
                let processes = (run.engine == EngineKind::Lxc)
                    .then(|| lxc::limits::process_usage(&server_dir));
                let last_value = held(&self.readings.0)
                    .get(&server)
                    .map(|last_value| last_value.output_length);
                let output_length = console::length(&server_dir.folder);
                let is_in_emergency = (last_value != Some(output_length))
                    .then(|| console::is_in_emergency(&server_dir.folder));
                let lacks_port_rules = PortFiles(&server_dir.folder).is_unguarded();
                let mut readings = held(&self.readings.0);
                let reading = readings.entry(server).or_default();
                if current_connection == Some(Connection::Connected)
                    || current_connection == reading.last_connection
                {
                    reading.gauges.connection = current_connection;
                }
                reading.run = run.id;
                reading.last_connection = current_connection;
                reading.gauges.processes = processes.flatten();
                reading.gauges.is_in_emergency = is_in_emergency
                    .flatten()
                    .or(reading.gauges.is_in_emergency)
                    .or(Some(false));
                reading.gauges.lacks_port_rules = Some(lacks_port_rules);
                reading.output_length = output_length;
            }
            thread::sleep(MEASURE_INTERVAL);
        }
    }
}

/// Whether a server is on the network. It also restores the addresses and routes that a container
/// has lost.
fn check_and_repair_connection(
    service: &Service,
    server_dir: &ServerDir,
    run: &LiveRun,
    links: &[Link],
    repairer: &mut NetworkRepairer,
) -> Option<Connection> {
    let guest = find_guest(server_dir)?;
    let has_carriers = guest.ports(links).ok()?.iter().all(|port| port.has_carrier);
    if !has_carriers || health::is_unplugged(server_dir, guest.as_ref(), links) {
        *repairer = NetworkRepairer::default();
        return Some(Connection::PortUnplugged);
    }
    let nics = PortFiles(&server_dir.folder)
        .settings()
        .map(|settings| settings.nics)
        .unwrap_or_default();
    if run.engine != EngineKind::Lxc || nics.is_empty() {
        return Some(Connection::Connected);
    }
    let assigned_addresses =
        Vec::from_iter(nics.iter().flat_map(|nic| nic.addresses.iter().copied()));
    let losses = Losses::of(
        run.id,
        &assigned_addresses,
        &NicNames::read(&server_dir.folder),
    )?;
    // A guest that has IPv4 counts as connected even without its IPv6.
    let has_all_addresses = nics.iter().all(|nic| {
        let has_v4 = nic.addresses.iter().any(|network| network.addr().is_ipv4());
        let mut needed = nic
            .addresses
            .iter()
            .filter(|network| network.addr().is_ipv4() == has_v4);
        needed.all(|network| !losses.addresses.contains(&network.addr()))
    });
    // A request that changes the server's addresses holds this lock.
    if repairer.record_poll(losses)
        && let Some(_lock) = service.locks.try_take(server_dir.server, LockKind::Power)
    {
        network_losses::restore(server_dir, guest.as_ref());
    }
    Some(if has_all_addresses || !repairer.has_failed_to_repair() {
        Connection::Connected
    } else {
        Connection::AddressMissing
    })
}
