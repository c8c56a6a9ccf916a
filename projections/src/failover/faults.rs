//! Records the faults of hosts that still answer. A fault can begin a failover.

use log_format::event::{Event, FaultObserved, HostFault, PoolRef};

use super::Rules;

impl Rules<'_> {
    /// Records a fault. A host reports its own uplinks and pools. A host that has stalled cannot
    /// report that, so the leader does.
    pub(crate) fn record_fault(self, observed: FaultObserved) -> Option<Vec<Event>> {
        let host = observed.host;
        let exists = match &observed.fault {
            HostFault::Stalled => {
                self.inventory().host(host).is_some() && !self.inventory().is_removed(host)
            }
            _ if host != self.base.origin => return None,
            HostFault::Tunnel(peer) => self.inventory().host(*peer).is_some(),
            HostFault::Port(_, port) => self.inventory().forwards().any(|(_, forwards)| {
                forwards.host == Some(host)
                    && forwards
                        .outside
                        .forwards
                        .iter()
                        .any(|forward| forward.ports.contains(*port))
            }),
            HostFault::Uplink(name) | HostFault::Route(name) => self
                .networks()
                .network(name)
                .is_some_and(|network| network.name == *name),
            HostFault::Pool(pool) => self
                .inventory()
                .pool(&PoolRef {
                    host,
                    pool: pool.clone(),
                })
                .is_some(),
        };
        let is_change = match self.inventory().fault_since(host, &observed.fault) {
            Some(_) => observed.seconds.is_none(),
            None => observed.seconds.is_some() && exists,
        };
        is_change.then(|| vec![observed.into()])
    }
}
