//! What a host asks for while a server may call only at home.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// A SIP request that ends a call, for one datagram.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndingRequest {
    /// The server's end, which has one of its addresses.
    pub own: SocketAddr,
    /// The carrier's end.
    pub peer: SocketAddr,
    /// The message.
    pub text: String,
}

/// A call that the server's hook is to end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HookedCall {
    /// That of the carrier's leg.
    pub call_id: String,
    /// What was dialled at the carrier.
    pub number: String,
    /// So many of its last digits do not matter for its destination.
    pub rest: usize,
}

/// Each list has up to [`Self::MAX`] members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TollOrders {
    /// The URIs of other calls in progress, without their scheme. INVITEs to them pass for a minute.
    pub spared: Vec<String>,
    /// They leave through the server's port, whatever its guest does.
    pub for_carriers: Vec<EndingRequest>,
    /// A container gets them as if from its carrier.
    pub for_server: Vec<EndingRequest>,
    /// The calls for a container's hook.
    pub for_hook: Vec<HookedCall>,
    /// Whether that hook is told that all numbers may be called again.
    pub is_lifted: bool,
}

impl TollOrders {
    /// The most members of each list.
    pub const MAX: usize = 256;

    /// Adds later orders, as far as there is room.
    pub fn add(&mut self, later: Self) {
        fn join<T: PartialEq>(own: &mut Vec<T>, mut more: Vec<T>) {
            more.retain(|new| !own.contains(new));
            own.extend(more);
            own.truncate(TollOrders::MAX);
        }
        join(&mut self.spared, later.spared);
        join(&mut self.for_carriers, later.for_carriers);
        join(&mut self.for_server, later.for_server);
        join(&mut self.for_hook, later.for_hook);
        self.is_lifted |= later.is_lifted;
    }
}
