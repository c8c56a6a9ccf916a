//! Measures whether running servers are on the network, and how near they are to their limits.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{Connection, Fill, Gauges};
use log_format::event::EngineKind;
use log_format::ids::VpsId;

use super::runs::LiveRun;
use super::{Service, guest, health};
use crate::engine::InstanceDir;
use crate::network::filter::PortFiles;
use crate::network::netlink::{self, Link};
use crate::records::held;
use crate::{console, lxc};

const MEASURE_INTERVAL: Duration = Duration::from_secs(3);
/// The most that is read of a container's routes. With more, its addresses are unknown.
const MAX_TABLE_BYTES: u64 = 256 << 10;

/// The last measurements of each running server.
#[derive(Default)]
pub(super) struct Readings(Mutex<BTreeMap<VpsId, Reading>>);

#[derive(Default, Clone, Copy)]
struct Reading {
    /// The process of the run that was measured.
    run: u32,
    gauges: Gauges,
    /// The last finding. A fault is shown once it is found twice, since changes take a moment.
    found: Option<Connection>,
    /// The length of its output when that was last read.
    printed: u64,
}

impl Readings {
    pub(super) fn note_disk(&self, vps: VpsId, fill: Option<Fill>) {
        held(&self.0).entry(vps).and_modify(|reading| reading.gauges.disk = fill);
    }
}

impl Service {
    pub(super) fn gauges_of(&self, vps: VpsId, run: &LiveRun) -> Gauges {
        let last = held(&self.readings.0).get(&vps).filter(|last| last.run == run.id).map(|last| last.gauges);
        let gauges = last.unwrap_or_default();
        let ended = self.need_lease(vps).err().map(|_| Connection::LeaseEnded);
        Gauges { connection: ended.or(gauges.connection), snapshot: self.troubles.of(vps), ..gauges }
    }

    pub(super) fn watch_gauges(self: &Arc<Self>) {
        loop {
            let runs = self.runs.live();
            held(&self.readings.0).retain(|vps, last| runs.get(vps).is_some_and(|run| run.id == last.run));
            let links = if runs.is_empty() { None } else { netlink::links().ok() };
            for (vps, run) in runs {
                let place = self.places.of(vps);
                let found = links.as_ref().and_then(|links| connection(&place, &run, links));
                let processes = (run.engine == EngineKind::Lxc).then(|| lxc::limits::processes(&place));
                let last = held(&self.readings.0).get(&vps).map(|last| last.printed);
                let printed = console::length(&place.folder);
                let is_in_emergency =
                    (last != Some(printed)).then(|| console::is_in_emergency(&place.folder));
                let lacks_port_rules = PortFiles(&place.folder).is_unguarded();
                let mut readings = held(&self.readings.0);
                let reading = readings.entry(vps).or_default();
                if found == Some(Connection::Connected) || found == reading.found {
                    reading.gauges.connection = found;
                }
                (reading.run, reading.found, reading.gauges.processes) = (run.id, found, processes.flatten());
                reading.gauges.is_in_emergency =
                    is_in_emergency.flatten().or(reading.gauges.is_in_emergency).or(Some(false));
                reading.gauges.lacks_port_rules = Some(lacks_port_rules);
                reading.printed = printed;
            }
            thread::sleep(MEASURE_INTERVAL);
        }
    }
}

fn connection(place: &InstanceDir, run: &LiveRun, links: &[Link]) -> Option<Connection> {
    let guest = guest(place)?;
    let has_carriers = guest.ports(links).ok()?.iter().all(|port| port.has_carrier);
    if !has_carriers || health::is_unplugged(place, guest.as_ref(), links) {
        return Some(Connection::PortUnplugged);
    }
    let cards = PortFiles(&place.folder).settings().map(|settings| settings.cards).unwrap_or_default();
    if run.engine != EngineKind::Lxc || cards.is_empty() {
        return Some(Connection::Connected);
    }
    let table = |name| read_table(run.id, name);
    let present = local_addresses(&table("fib_trie")?, &table("if_inet6").unwrap_or_default());
    // A guest may have switched IPv6 off beside its IPv4.
    let is_whole = cards.iter().all(|card| {
        let has_v4 = card.addresses.iter().any(|own| own.addr().is_ipv4());
        let needed = card.addresses.iter().filter(|own| own.addr().is_ipv4() == has_v4);
        needed.map(|own| own.addr()).all(|address| present.contains(&address))
    });
    Some(if is_whole { Connection::Connected } else { Connection::AddressMissing })
}

fn read_table(process: u32, name: &str) -> Option<String> {
    let (file, mut text) = (File::open(format!("/proc/{process}/net/{name}")).ok()?, String::new());
    let length = file.take(MAX_TABLE_BYTES).read_to_string(&mut text).ok()?;
    (u64::try_from(length).ok()? < MAX_TABLE_BYTES).then_some(text)
}

/// The addresses of a network namespace, from its files `fib_trie` and `if_inet6`.
fn local_addresses(routes: &str, v6: &str) -> BTreeSet<IpAddr> {
    let (mut leaf, mut found) = (None, BTreeSet::new());
    for line in routes.lines().map(str::trim) {
        match line.strip_prefix("|-- ") {
            Some(address) => leaf = address.parse::<IpAddr>().ok(),
            None => found.extend(leaf.filter(|_| line == "/32 host LOCAL")),
        }
    }
    let v6 = v6.lines().filter_map(|line| u128::from_str_radix(line.get(..32)?, 16).ok());
    found.extend(v6.map(|bits| IpAddr::from(Ipv6Addr::from(bits))));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_routes_are_addresses() {
        let routes = "Main:\n  +-- 10.0.0.0/24 2 0 2\n     |-- 10.0.0.0\n        /24 link UNICAST\n     \
                      |-- 10.0.0.7\n        /32 host LOCAL\n     |-- 10.0.0.255\n        /32 link BROADCAST\n";
        let found = local_addresses(routes, "20010db8000000000000000000000007 02 40 00 80     eth0\n");
        assert_eq!(Vec::from_iter(found.iter().map(IpAddr::to_string)), ["10.0.0.7", "2001:db8::7"]);
    }
}
