//! The MAC addresses that no server may take: those of the host and of the networks' gateways.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use log_format::event::{Capacity, Mac};

use super::netlink;
use super::ports::{is_probe_port, is_server_port};

/// Returns the MAC addresses in use, sorted. If there are too many, the gateways' addresses have
/// priority.
pub(crate) fn in_use(gateways: &[IpAddr]) -> io::Result<Vec<Mac>> {
    let gateways: BTreeSet<_> = gateways.iter().collect();
    let neighbours = if gateways.is_empty() {
        Vec::new()
    } else {
        netlink::neighbours()?
    };
    let routers = neighbours
        .into_iter()
        .filter(|(address, _)| gateways.contains(address))
        .map(|(_, mac)| mac);
    let (ports, host_links): (Vec<_>, Vec<_>) = netlink::links()?
        .into_iter()
        .partition(|link| is_server_port(link) || is_probe_port(link));
    // A bridge without an address of its own borrows that of a port, which changes at each start.
    let port_macs: BTreeSet<_> = ports.iter().filter_map(|port| port.mac).collect();
    let host_macs = host_links
        .iter()
        .filter_map(|link| link.mac)
        .filter(|mac| !port_macs.contains(mac));
    let mut macs = BTreeSet::new();
    for mac in routers
        .chain(host_macs)
        .filter(|mac| mac.validation_error().is_none())
    {
        if macs.len() < Capacity::MAX_MACS {
            macs.insert(mac);
        }
    }
    Ok(macs.into_iter().collect())
}
