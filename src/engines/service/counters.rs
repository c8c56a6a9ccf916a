//! Reads the counters of many servers at once, without a wait for a guest or a disk.
//!
//! To count the data in a volume, a store may walk all its files. So volumes are counted in the
//! background, one at a time and with long pauses, and the answer has the last count.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use engine_protocol::Counters;
use log_format::ids::VpsId;

use super::{Service, guest, spawn_background};
use crate::engine::Guest;
use crate::network::netlink::{self, Link};
use crate::network::traffic::{self, Traffic};

/// A volume is not counted more often than this.
const RECOUNT_AFTER: Duration = Duration::from_secs(15 * 60);
/// The pause after a count, as a multiple of the time that it took: 0.05 % of a processor.
const PAUSE_FACTOR: u32 = 2_000;
/// The longest such pause. A count that took long has mostly waited for a busy disk.
const LONGEST_PAUSE: Duration = Duration::from_secs(3_600);
/// One request leads to counts for about this long at most.
const LONGEST_ROUND: Duration = Duration::from_secs(5);

/// When volumes may be counted again. It is locked while they are counted.
#[derive(Default)]
pub(super) struct DiskCounts(Mutex<Option<Instant>>);

impl Service {
    pub(super) fn counters(self: &Arc<Self>, servers: Vec<VpsId>) -> Vec<(VpsId, Counters)> {
        let (links, traffic) =
            (netlink::links().unwrap_or_default(), traffic::of_links().unwrap_or_default());
        let read = |vps: &VpsId| {
            let running =
                guest(&self.places.of(*vps)).map(|guest| of_guest(guest.as_ref(), &links, &traffic));
            let volume = self.meters.last_size(*vps).and_then(|(_, volume)| volume);
            let (disk_bytes, volume_bytes) =
                (volume.and_then(|own| own.size.referenced_bytes), volume.map(|own| own.for_quota));
            (*vps, Counters { disk_bytes, volume_bytes, ..running.unwrap_or_default() })
        };
        let counters = servers.iter().map(read).collect();
        let _left_for_the_next_request = spawn_background(self, move |service| service.count_disks(&servers));
        counters
    }

    /// Counts the volumes that are due, the oldest count first. A first count waits for no pause.
    fn count_disks(&self, servers: &[VpsId]) {
        let (Ok(mut paused_until), began) = (self.disk_counts.0.try_lock(), Instant::now()) else { return };
        let mut due =
            Vec::from_iter(servers.iter().map(|vps| (self.meters.last_size(*vps).map(|(at, _)| at), *vps)));
        due.retain(|(counted, _)| counted.is_none_or(|at| RECOUNT_AFTER <= at.elapsed()));
        due.sort();
        for (counted, vps) in due {
            let start = Instant::now();
            let is_paused = counted.is_some() && paused_until.is_some_and(|until| start < until);
            if is_paused || LONGEST_ROUND <= began.elapsed() {
                return;
            }
            self.count_size(vps);
            *paused_until = Some(start + (start.elapsed() * PAUSE_FACTOR).min(LONGEST_PAUSE));
        }
    }
}

fn of_guest(guest: &dyn Guest, links: &[Link], traffic: &BTreeMap<u32, Traffic>) -> Counters {
    let ports = guest.ports(links).ok().filter(|_| !links.is_empty());
    let sum = |count: fn(&Traffic) -> u64| {
        ports.as_ref()?.iter().try_fold(0_u64, |sum, port| sum.checked_add(count(traffic.get(&port.number)?)))
    };
    Counters {
        cpu_micros: guest.processor_time().and_then(|time| time.as_micros().try_into().ok()),
        memory_bytes: guest.memory_bytes(),
        disk_bytes: None,
        volume_bytes: None,
        received_bytes: sum(|port| port.sent_bytes),
        sent_bytes: sum(|port| port.received_bytes),
    }
}
