//! The kernel table from which a routing daemon announces this host's addresses. No packet is
//! routed by it.
//!
//! Routes of IPv4 cannot expire, but addresses can, and a device that loses its last address loses
//! its routes. So the routes of leased servers lead to a device whose address ends with the leases.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use log_format::event::{NetworkRouting, Problem};

use crate::network::{netlink, ports, run_batch};
use crate::problem::IoContext;
use crate::process::since_boot;

const TABLE: u32 = 7_100;
const LEASE_DEVICE: &str = "palisade-lease";
const LEASE_ADDRESS: &str = "169.254.1.2/32";
/// How often unchanged routes are written again, since they vanish when their bridge is removed.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);

/// For how long an address is announced.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Validity {
    /// As long as the address's server runs on this bridge.
    Open(String),
    /// Until this time of the boot clock.
    Until(Duration),
}

/// The routes that this service has last written, and when; `None` if the table is unknown.
#[derive(Default)]
pub(crate) struct Announced(Option<(BTreeMap<IpAddr, Validity>, Instant)>);

impl Announced {
    /// Writes the `wanted` routes into the table, and deletes all others.
    pub(crate) fn apply(&mut self, wanted: BTreeMap<IpAddr, Validity>) -> Result<(), Problem> {
        if self.0.as_ref().is_some_and(|(last, at)| {
            *last == wanted && (wanted.is_empty() || at.elapsed() < REPAIR_INTERVAL)
        }) {
            return Ok(());
        }
        let mut lines = Vec::new();
        if self
            .0
            .take()
            .is_none_or(|(last, _)| last.keys().ne(wanted.keys()))
        {
            let present = BTreeSet::from_iter(
                netlink::destinations(TABLE).failed_to("read the host's routes")?,
            );
            lines.extend(
                present
                    .iter()
                    .filter(|to| !wanted.contains_key(&to.addr()))
                    .map(|to| format!("route delete {to} table {TABLE}")),
            );
        }
        let seconds_until = |end: Duration| end.saturating_sub(since_boot()).as_secs().max(1);
        let last_end = wanted
            .values()
            .filter_map(|validity| {
                if let Validity::Until(end) = validity {
                    Some(*end)
                } else {
                    None
                }
            })
            .max();
        let has_device = ports::find_by_name(&super::links()?, LEASE_DEVICE).is_some();
        if let Some(seconds_left) = last_end.map(seconds_until) {
            if !has_device {
                lines.push(format!(
                    "link add name {LEASE_DEVICE} group {} type ifb",
                    NetworkRouting::DEVICE_GROUP
                ));
            }
            lines.push(format!("link set dev {LEASE_DEVICE} up"));
            lines.push(format!("address replace {LEASE_ADDRESS} dev {LEASE_DEVICE} scope link valid_lft {seconds_left} preferred_lft {seconds_left}"));
        }
        for (address, validity) in &wanted {
            let device = match validity {
                Validity::Open(bridge) => bridge.clone(),
                Validity::Until(end) if address.is_ipv6() => {
                    format!("{LEASE_DEVICE} expires {}", seconds_until(*end))
                }
                Validity::Until(_) => LEASE_DEVICE.to_owned(),
            };
            lines.push(format!(
                "route replace {address} table {TABLE} proto static dev {device}"
            ));
        }
        run_batch("ip", &lines).map(|()| self.0 = Some((wanted, Instant::now())))
    }
}
