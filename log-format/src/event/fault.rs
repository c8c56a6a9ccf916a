//! Faults of a host that answers, and still cannot serve its servers.

use serde::{Deserialize, Serialize};

use super::{Fields, Protocol};
use crate::ids::HostId;

/// What keeps a host that answers from serving servers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HostFault {
    /// It does not apply the log, or renews no leases, as when its disk hangs.
    Stalled,
    /// Its bridge of the network with this name leads nowhere.
    Uplink(String),
    /// Its pool with this name is gone, or takes no writes.
    Pool(String),
    /// It lacks the hook of the network with this name, or a BGP session for its routes.
    Route(String),
    /// Its tunnel to this host carries nothing.
    Tunnel(HostId),
    /// One of its programs listens on a port that is to be forwarded.
    Port(Protocol, u16),
}

/// A host's fault has begun, or is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultObserved {
    pub host: HostId,
    pub fault: HostFault,
    /// For how many seconds it has lasted already; `None`: it is over.
    pub seconds: Option<u32>,
}

impl FaultObserved {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        let (fault, name) = match &self.fault {
            HostFault::Stalled => ("stalled", String::new()),
            HostFault::Uplink(network) => ("uplink", network.clone()),
            HostFault::Pool(pool) => ("pool", pool.clone()),
            HostFault::Route(network) => ("route", network.clone()),
            HostFault::Tunnel(peer) => ("tunnel", peer.to_string()),
            HostFault::Port(protocol, port) => ("port", format!("{} {port}", protocol.name())),
        };
        out.word("host", self.host);
        out.word("fault", fault);
        out.string("name", &name);
        out.word("over", self.seconds.is_none());
    }
}
