//! Reads the counters of many servers at once, without waiting for a guest or a disk.
//!
//! Measuring a volume may run a program or wait for a disk. Sizes are therefore measured in the
//! background, one at a time, and the answer has the most recent ones.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use engine_protocol::Counters;
use log_format::ids::ServerId;

use super::{Service, find_guest, spawn_background};
use crate::engine::{Guest, ServerDir};
use crate::network::netlink::{self, Link};
use crate::network::traffic::{self, Traffic};

/// The minimum time between two measurements of a volume.
const RECOUNT_AFTER: Duration = Duration::from_secs(15 * 60);
/// A request starts no further measurement after this time.
const MAX_ROUND_TIME: Duration = Duration::from_secs(5);

/// The lock that is held while volumes are measured.
#[derive(Default)]
pub(super) struct VolumeMeasuringLock(Mutex<()>);

impl Service {
    pub(super) fn counters(self: &Arc<Self>, servers: Vec<ServerId>) -> Vec<(ServerId, Counters)> {
        let links = netlink::links().unwrap_or_default();
        let traffic = traffic::of_links().unwrap_or_default();
        let read = |server: &ServerId| {
            let server_dir = self.server_dirs.of(*server);
            let running = find_guest(&server_dir)
                .map(|guest| self.guest_counters(&server_dir, guest.as_ref(), &links, &traffic));
            let volume = self
                .meters
                .last_size(*server)
                .and_then(|(_, volume)| volume);
            let disk_bytes = volume.and_then(|measured| measured.size.referenced_bytes);
            let volume_bytes = volume.map(|measured| measured.for_quota);
            (
                *server,
                Counters {
                    disk_bytes,
                    volume_bytes,
                    ..running.unwrap_or_default()
                },
            )
        };
        let counters = servers.iter().map(read).collect();
        // If no thread starts, the next request measures the volumes.
        let _ = spawn_background(self, move |service| service.measure_due_volumes(&servers));
        counters
    }

    /// Measures the volumes that are due, starting with the least recently measured.
    fn measure_due_volumes(&self, servers: &[ServerId]) {
        let Ok(_guard) = self.disk_counts.0.try_lock() else {
            return;
        };
        let began = Instant::now();
        let mut due = Vec::from_iter(
            servers
                .iter()
                .map(|server| (self.meters.last_size(*server).map(|(at, _)| at), *server)),
        );
        due.retain(|(measured_at, _)| measured_at.is_none_or(|at| at.elapsed() >= RECOUNT_AFTER));
        due.sort();
        for (_, server) in due {
            if began.elapsed() >= MAX_ROUND_TIME {
                break;
            }
            self.update_size(server);
        }
    }

    fn guest_counters(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        links: &[Link],
        traffic: &BTreeMap<u32, Traffic>,
    ) -> Counters {
        let ports = if links.is_empty() {
            None
        } else {
            guest.ports(links).ok()
        };
        let port_traffic = |(index, port): (usize, &&Link)| match index {
            0 => self
                .check_traffic
                .subtract_from(server_dir, port, links, traffic),
            _ => traffic.get(&port.number).copied(),
        };
        let counts: Option<Vec<_>> =
            ports.and_then(|ports| ports.iter().enumerate().map(port_traffic).collect());
        let sum = |bytes: fn(&Traffic) -> u64| {
            counts
                .as_ref()?
                .iter()
                .try_fold(0_u64, |sum, port| sum.checked_add(bytes(port)))
        };
        Counters {
            cpu_micros: guest
                .processor_time()
                .and_then(|time| time.as_micros().try_into().ok()),
            memory_bytes: guest.memory_bytes(),
            disk_bytes: None,
            volume_bytes: None,
            // The directions are swapped: a port sends what its server receives.
            received_bytes: sum(|port| port.sent_bytes),
            sent_bytes: sum(|port| port.received_bytes),
        }
    }
}
