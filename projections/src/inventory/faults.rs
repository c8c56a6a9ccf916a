//! Faults of hosts that still answer, and which servers those faults take out of service.

use std::time::Duration;

use log_format::event::{FaultObserved, HostFault, Nic, PoolRef};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::Inventory;
use super::report::Report;

/// The longest delay between two hosts' reports of the same fault.
const MAX_REPORT_DELAY: Duration = Duration::from_secs(20);

/// Why a server cannot serve on its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutageReason {
    /// The server's host renews no leases.
    Host,
    /// The server's pool is missing or accepts no writes.
    Pool,
    /// The server's host does not reach one of the server's networks.
    Uplink,
}

impl Inventory {
    /// The faults of a host, each with its start time.
    pub fn faults_of(&self, host: HostId) -> impl Iterator<Item = (&HostFault, Timestamp)> {
        self.faults
            .get(&host)
            .into_iter()
            .flatten()
            .map(|(fault, since)| (fault, *since))
    }

    /// Since when a host has a fault.
    pub fn fault_since(&self, host: HostId, fault: &HostFault) -> Option<Timestamp> {
        self.faults.get(&host)?.get(fault).copied()
    }

    /// Since when a pool has been missing or has accepted no writes.
    pub fn pool_broken_since(&self, place: &PoolRef) -> Option<Timestamp> {
        let is_own =
            |fault: &HostFault| matches!(fault, HostFault::Pool(pool) if *pool == place.pool);
        self.faults_of(place.host)
            .find_map(|(fault, since)| is_own(fault).then_some(since))
    }

    /// A network of these NICs that a host does not reach, and since when.
    pub fn lost_uplink(&self, host: HostId, nics: &[Nic]) -> Option<(&str, Timestamp)> {
        self.faults_of(host).find_map(|(fault, since)| {
            let HostFault::Uplink(network) = fault else {
                return None;
            };
            let mut addresses = nics.iter().flat_map(|nic| &nic.addresses);
            addresses
                .any(|address| address.network.eq_ignore_ascii_case(network))
                .then_some((network.as_str(), since))
        })
    }

    /// Whether a host that could run servers reaches the networks of these NICs. If none does, the
    /// fault is not that of a host.
    pub(crate) fn has_uplink_anywhere(&self, nics: &[Nic]) -> bool {
        self.engine_hosts().any(|host| {
            self.capabilities_of(host).is_ok()
                && !self.is_away(host)
                && self.lost_uplink(host, nics).is_none()
        })
    }

    /// Whether a host that is silent now still reached these networks after another had lost them.
    pub(crate) fn had_uplink_after(&self, nics: &[Nic], lost_at: Timestamp) -> bool {
        self.silent.iter().any(|(host, heard)| {
            heard.since(lost_at) > MAX_REPORT_DELAY
                && self.capabilities_of(*host).is_ok()
                && self.lost_uplink(*host, nics).is_none()
        })
    }

    /// Since when a host's servers get no leases: the host is silent or has stalled, or its engine
    /// service is silent, so that its kernel disconnects them.
    pub fn down_since(&self, host: HostId) -> Option<Timestamp> {
        let failed = self
            .host(host)
            .filter(|engine_host| !engine_host.is_answering && self.leases_of(host).policy.unplugs);
        let stalled = || {
            if self.has_leases(host) {
                self.fault_since(host, &HostFault::Stalled)
            } else {
                None
            }
        };
        self.silent
            .get(&host)
            .copied()
            .or(failed.map(|engine_host| engine_host.failed_at))
            .or_else(stalled)
    }

    pub(crate) fn apply_fault(&mut self, observed: &FaultObserved, at: Timestamp) {
        let faults = self.faults.entry(observed.host).or_default();
        match observed
            .seconds
            .map(|seconds| at.before(Duration::from_secs(seconds.into())))
        {
            Some(since) => faults.insert(observed.fault.clone(), since),
            None => faults.remove(&observed.fault),
        };
    }

    pub(crate) fn forget_uplinks(&mut self, network: &str) {
        let is_of_network = |fault: &HostFault| {
            matches!(fault, HostFault::Uplink(name) | HostFault::Route(name)
                if name.eq_ignore_ascii_case(network))
        };
        for faults in self.faults.values_mut() {
            faults.retain(|fault, _| !is_of_network(fault));
        }
    }

    /// The report that a host has a fault or no longer has it; `None` if the log is up to date.
    pub fn fault_report(&self, host: HostId, fault: HostFault, has_fault: bool) -> Option<Report> {
        let is_change = self.fault_since(host, &fault).is_some() != has_fault;
        is_change.then(|| {
            Report::Fault(FaultObserved {
                host,
                fault,
                seconds: has_fault.then_some(0),
            })
        })
    }
}
