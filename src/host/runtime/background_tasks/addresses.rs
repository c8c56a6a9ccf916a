//! Background task that records this host's addresses in the log when they change.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use actuators::firewall::{devices, tunnelled_bridges};
use config::{FurtherAddresses, HostConfig};
use consensus::rt::transport::is_routable;
use log_format::event::HostRenumbered;
use projections::access::{Caller, HOUSEKEEPING};
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause before the same report is repeated. The log may still assign one of its addresses to
/// another host.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// How long an address may be missing, as during a boot or a repair, and still count as the host's.
const MAX_ABSENCE: Duration = Duration::from_secs(600);

pub(crate) struct AddressReporter {
    host: Arc<HostHandle>,
    configured: HostConfig,
    /// For each address that the log has but the machine lacks, the monotonic time since which it
    /// is missing.
    missing_since: BTreeMap<IpAddr, Duration>,
    /// The last report that the leader has accepted or refused, and its time.
    last_report: Option<(HostRenumbered, Duration)>,
}

impl BackgroundTask for AddressReporter {
    const NAME: &'static str = "addresses";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::After(POLL_INTERVAL);
        let now = self.host.clocks.now().monotonic;
        // The task `member_list` reports a machine whose addresses cannot be listed.
        let report = self
            .machine_addresses()
            .ok()
            .and_then(|present| self.report_if_due(&present, now));
        let is_new = |new: &HostRenumbered| {
            self.last_report
                .as_ref()
                .is_none_or(|(last, at)| last != new || *at + REPEAT_AFTER <= now)
        };
        if let Some(report) = report.filter(is_new) {
            let body = CommandBody::ReportAddresses(report.clone());
            self.last_report = self
                .host
                .submit(HOUSEKEEPING, Caller::SYSTEM, body)
                .await
                .ok()
                .map(|_| (report, now));
        }
        BackgroundTaskOutcome::ok(next)
    }
}

impl AddressReporter {
    pub(crate) const fn new(host: Arc<HostHandle>, configured: HostConfig) -> Self {
        Self {
            host,
            configured,
            missing_since: BTreeMap::new(),
            last_report: None,
        }
    }

    /// The machine's addresses, without those that it has for the networks of servers.
    fn machine_addresses(&self) -> std::io::Result<BTreeSet<IpAddr>> {
        let devices = devices()?;
        let tunnelled = tunnelled_bridges()?;
        let untunnelled = devices
            .into_iter()
            .filter(|device| !tunnelled.contains(&device.name));
        let gateways = Vec::from_iter(
            self.host
                .views()
                .compute
                .networks()
                .all()
                .map(|network| network.gateway),
        );
        Ok(untunnelled
            .flat_map(|device| device.addresses)
            .filter(|address| !gateways.contains(address))
            .collect())
    }

    fn report_if_due(
        &mut self,
        present: &BTreeSet<IpAddr>,
        now: Duration,
    ) -> Option<HostRenumbered> {
        let host = self.host.identity.host;
        let views = self.host.views();
        let main_address = self.configured.address;
        let row = views.hosts.get(host)?;
        // Try to bind the address too: it may be on the loopback device, which the list omits.
        let is_local =
            |address: &IpAddr| present.contains(address) || UdpSocket::bind((*address, 0)).is_ok();
        let has_moved = match row.peer {
            Some(known) => known != main_address,
            None => !row.addresses.contains(&main_address.ip()) && is_local(&main_address.ip()),
        };
        let configured = Vec::from_iter(self.configured.addresses());
        let missing_addresses = row
            .addresses
            .iter()
            .filter(|address| !is_local(address) && !configured.contains(address));
        self.missing_since = missing_addresses
            .map(|address| {
                (
                    *address,
                    self.missing_since.get(address).copied().unwrap_or(now),
                )
            })
            .collect();
        let is_kept = |address: &&IpAddr| {
            self.missing_since
                .get(address)
                .is_none_or(|at| !has_moved && now < *at + MAX_ABSENCE)
        };
        let addresses = BTreeSet::from_iter(
            (row.addresses.iter().filter(is_kept))
                .chain(configured.iter().filter(|address| {
                    is_local(address) || (has_moved && **address == main_address.ip())
                }))
                .chain(present.iter().filter(|address| is_public(**address)))
                .copied(),
        );
        let is_due = has_moved || addresses != row.addresses.iter().copied().collect();
        let addresses = addresses.into_iter().collect();
        let peer = has_moved.then_some(main_address);
        is_due.then_some(HostRenumbered {
            host,
            addresses,
            peer,
            changed: Vec::new(),
        })
    }
}

/// Whether an address is a public IPv4 address. IPv6 addresses come only from the configuration,
/// since a machine changes them by itself.
fn is_public(address: IpAddr) -> bool {
    address.is_ipv4() && is_routable(address) && !FurtherAddresses::Private.allows(address)
}
