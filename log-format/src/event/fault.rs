//! Faults of a host that is reachable but cannot keep its servers in service.

use serde::{Deserialize, Serialize};

use super::{Fields, ListFields, Protocol};
use crate::ids::HostId;

/// Why a reachable host cannot keep servers in service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HostFault {
    /// The host does not apply the log or renews no leases, for example because its disk hangs.
    Stalled,
    /// The bridge of the network with this name has no uplink.
    Uplink(String),
    /// The pool with this name is gone, or accepts no writes.
    Pool(String),
    /// The host lacks the hook of the network with this name, or a BGP session for its routes.
    Route(String),
    /// The tunnel to this other host carries no traffic.
    Tunnel(HostId),
    /// A program on the host listens on a port that is to be forwarded.
    Port(Protocol, u16),
}

/// A host's fault has begun, or is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct FaultObserved {
    pub host: HostId,
    #[field(with = list_fault)]
    pub fault: HostFault,
    /// How long the fault has lasted so far; `None` if it is over.
    #[field(name = "over", is_none)]
    pub seconds: Option<u32>,
}

fn list_fault(fault: &HostFault, out: &mut Fields) {
    let (fault, name) = match fault {
        HostFault::Stalled => ("stalled", String::new()),
        HostFault::Uplink(network) => ("uplink", network.clone()),
        HostFault::Pool(pool) => ("pool", pool.clone()),
        HostFault::Route(network) => ("route", network.clone()),
        HostFault::Tunnel(peer) => ("tunnel", peer.to_string()),
        HostFault::Port(protocol, port) => ("port", format!("{} {port}", protocol.name())),
    };
    out.word("fault", fault);
    out.string("name", &name);
}
