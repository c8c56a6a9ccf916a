//! What a host asks of its engine service while a server is restricted to domestic calls.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// A SIP request that ends a call, for one datagram.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndingRequest {
    /// The server's address and port.
    pub own: SocketAddr,
    /// The carrier's address and port.
    pub peer: SocketAddr,
    pub text: String,
}

/// A call that the server's hook is to end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HookedCall {
    /// The Call-ID of the carrier's leg.
    pub call_id: String,
    /// The number that was dialled at the carrier.
    pub number: String,
    /// The number of trailing digits that do not affect the destination.
    pub rest: usize,
}

/// The calls of one server to end or to exempt. Each list has up to [`Self::MAX`] members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TollOrders {
    /// The URIs of other calls in progress, without their scheme. INVITEs to them pass for a
    /// minute.
    pub spared: Vec<String>,
    /// Requests that leave through the server's port, whatever its guest does.
    pub for_carriers: Vec<EndingRequest>,
    /// Requests that a container receives as if from its carrier.
    pub for_server: Vec<EndingRequest>,
    /// The calls for a container's hook.
    pub for_hook: Vec<HookedCall>,
    /// Whether the hook is notified that all numbers may be called again.
    pub is_lifted: bool,
}

impl TollOrders {
    /// The maximum length of each list.
    pub const MAX: usize = 256;

    /// Adds later orders, up to [`Self::MAX`] in each list.
    pub fn merge(&mut self, later: Self) {
        fn join<T: PartialEq>(list: &mut Vec<T>, mut additions: Vec<T>) {
            additions.retain(|new| !list.contains(new));
            list.extend(additions);
            list.truncate(TollOrders::MAX);
        }
        join(&mut self.spared, later.spared);
        join(&mut self.for_carriers, later.for_carriers);
        join(&mut self.for_server, later.for_server);
        join(&mut self.for_hook, later.for_hook);
        self.is_lifted |= later.is_lifted;
    }
}
