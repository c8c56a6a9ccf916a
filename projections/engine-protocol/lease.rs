//! The leases that a host grants to its servers.

use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::fencing::FencedServer;

/// A change of leases. Its times are those of the machine's boot clock, so a request that comes
/// late gives no extra time. Leases in none of its lists are unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaseGrant {
    /// When the host made the request, in nanoseconds. The service refuses a request that is older
    /// than one that it has applied.
    pub sequence: u64,
    /// When the renewed leases end, in milliseconds.
    pub until_millis: u64,
    /// The servers that get a new lease, each with the grace period of its stop in seconds.
    pub renewed: Vec<(ServerId, u32)>,
    /// The servers that no longer need a lease.
    pub released: Vec<ServerId>,
    /// The servers whose leases end now. A server without a lease gets an expired one.
    pub revoked: Vec<ServerId>,
    /// The renewed servers whose leases are also renewed by their gateways. `until_millis` does not
    /// apply to their ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fenced: Vec<FencedServer>,
}
