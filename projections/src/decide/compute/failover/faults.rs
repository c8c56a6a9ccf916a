//! Faults of hosts that still answer, and which servers those faults take out of service.

use std::time::Duration;

use crate::decide::RefusalText;
use log_format::event::{Event, FaultObserved, HostFault, Nic, PoolRef, ServerNetwork};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::decide::compute::command::Report;
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::{Compute, Server};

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

impl Compute {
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
    pub(in crate::decide::compute) fn has_uplink_anywhere(&self, nics: &[Nic]) -> bool {
        self.engine_hosts().any(|host| {
            self.capabilities_of(host).is_ok()
                && !self.is_away(host)
                && self.lost_uplink(host, nics).is_none()
        })
    }

    /// Whether a host that is silent now still reached these networks after another had lost them.
    fn had_uplink_after(&self, nics: &[Nic], lost_at: Timestamp) -> bool {
        self.silent.iter().any(|(host, heard)| {
            heard.since(lost_at) > MAX_REPORT_DELAY
                && self.capabilities_of(*host).is_ok()
                && self.lost_uplink(*host, nics).is_none()
        })
    }

    /// Why a server in this pool and with these NICs would not serve. The text continues a sentence
    /// that begins with the host's name.
    pub(in crate::decide::compute) fn why_cannot_serve(
        &self,
        place: &PoolRef,
        nics: &[Nic],
    ) -> Option<RefusalText> {
        if self.fault_since(place.host, &HostFault::Stalled).is_some() {
            return Some("has stalled; look at the disk of its data directory".into());
        }
        if self.pool_broken_since(place).is_some() {
            return Some(RefusalText::advised(
                format!("cannot write to its pool {}", place.pool),
                "see `palisade alerts`",
            ));
        }
        if let Some(network) = self.missing_route(place.host, nics) {
            return Some(self.why_cannot_route(network).into());
        }
        let (network, _) = self.lost_uplink(place.host, nics).filter(|(_, since)| {
            self.has_uplink_anywhere(nics) || self.had_uplink_after(nics, *since)
        })?;
        let advice = self
            .network(network)
            .map(|network| self.uplink_advice(place.host, network));
        Some(
            format!(
                "does not reach the network {network}; {}",
                advice.unwrap_or_default()
            )
            .into(),
        )
    }

    /// Why a host cannot route a network. The text continues a sentence that begins with the host's
    /// name.
    pub fn why_cannot_route(&self, network: &ServerNetwork) -> String {
        match self.routing_of(network).on_move {
            Some(hook) => format!(
                "lacks the hook {hook} of the network {}; as root, install it in /var/lib/palisade-engines/hooks there",
                network.name
            ),
            None => format!(
                "has no BGP session for the network {}; see `birdc show protocols` there",
                network.name
            ),
        }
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

    /// The gravest reason for which a server cannot serve on its host, and since when. A fault of
    /// Ceph does not count, since it would follow the server to any host.
    pub fn outage_of(&self, server: &Server) -> Option<(OutageReason, Timestamp)> {
        let host = server.place.host;
        // A server that phones can reach is in service, even if Palisade is down on its host.
        let is_served = self.is_answering(server.id);
        #[cfg(bug = "answering_server_fails_over")]
        let is_served = is_served && !log_format::planted::is_on("answering_server_fails_over");
        if !is_served && let Some(since) = self.down_since(host) {
            return Some((OutageReason::Host, since));
        }
        if let Some(since) = self.pool_broken_since(&server.place)
            && !self.is_shared(&server.place)
        {
            return Some((OutageReason::Pool, since));
        }
        let (_, since) = self.lost_uplink(host, &server.profile.nics)?;
        Some((OutageReason::Uplink, since))
    }

    /// When any host last recovered a lost uplink. Other hosts may be about to recover theirs.
    pub const fn uplink_back_at(&self) -> Timestamp {
        self.fencing.uplink_back_at
    }

    pub(in crate::decide::compute) fn apply_fault(
        &mut self,
        observed: &FaultObserved,
        at: Timestamp,
    ) {
        let faults = self.faults.entry(observed.host).or_default();
        if observed.seconds.is_none() && matches!(observed.fault, HostFault::Uplink(_)) {
            self.fencing.uplink_back_at = at;
        }
        match observed
            .seconds
            .map(|seconds| at.before(Duration::from_secs(seconds.into())))
        {
            Some(since) => faults.insert(observed.fault.clone(), since),
            None => faults.remove(&observed.fault),
        };
    }

    pub(in crate::decide::compute) fn forget_uplinks(&mut self, network: &str) {
        let is_of_network = |fault: &HostFault| matches!(fault, HostFault::Uplink(name) | HostFault::Route(name) if name.eq_ignore_ascii_case(network));
        for faults in self.faults.values_mut() {
            faults.retain(|fault, _| !is_of_network(fault));
        }
    }
}

impl Rules<'_> {
    /// Records a fault. A host reports its own uplinks and pools. A host that has stalled cannot
    /// report that, so the leader does.
    pub(in crate::decide::compute) fn record_fault(
        &self,
        observed: FaultObserved,
    ) -> Option<Vec<Event>> {
        let host = observed.host;
        let compute = self.compute;
        let exists = match &observed.fault {
            HostFault::Stalled => compute.host(host).is_some() && !compute.is_removed(host),
            _ if host != self.command.origin.host => return None,
            HostFault::Tunnel(peer) => compute.host(*peer).is_some(),
            HostFault::Port(_, port) => compute.forwards().any(|(_, forwards)| {
                forwards.host == Some(host)
                    && forwards
                        .outside
                        .forwards
                        .iter()
                        .any(|forward| forward.ports.contains(*port))
            }),
            HostFault::Uplink(name) | HostFault::Route(name) => compute
                .network(name)
                .is_some_and(|network| network.name == *name),
            HostFault::Pool(pool) => compute
                .pool(&PoolRef {
                    host,
                    pool: pool.clone(),
                })
                .is_some(),
        };
        let is_change = match compute.fault_since(host, &observed.fault) {
            Some(_) => observed.seconds.is_none(),
            None => observed.seconds.is_some() && exists,
        };
        is_change.then(|| vec![observed.into()])
    }
}
