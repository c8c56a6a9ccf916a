//! What hosts see of the bridge of a network, and whether the cluster may make it.

use serde::{Deserialize, Serialize};

use super::ListFields;
use super::named::named;
use crate::ids::HostId;

named! {
    /// What a host has under the name of a network's bridge.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum BridgeState {
        /// No interface.
        Missing = "missing",
        /// No interface, and the host reaches the network's range in another way.
        RangeReached = "range_reached",
        /// A bridge that Palisade made.
        Own = "own",
        /// A bridge that the administrator made.
        Other = "other",
        /// An interface that is no bridge.
        NotABridge = "not_a_bridge",
    }
}

/// The state of a network's bridge on a host has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct BridgeObserved {
    pub host: HostId,
    /// The network's name.
    #[field(name = "name")]
    pub network: String,
    #[field(name = "bridge_state")]
    pub state: BridgeState,
}

/// The hosts' first reports have shown whether the cluster or the administrator manages a network.
/// This stays fixed until the network is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkClassified {
    /// The network's name.
    #[field(name = "name")]
    pub network: String,
    /// Whether the cluster manages the network, so that hosts create its bridge and are its
    /// gateway.
    #[field(name = "own")]
    pub is_own: bool,
}
