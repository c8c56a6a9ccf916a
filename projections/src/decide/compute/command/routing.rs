//! The commands about routed networks, tunnels, forwards and inbound ports.

use std::net::IpAddr;

use log_format::event::{
    Encrypt, Forward, NetworkFence, NetworkPolicy, NetworkServices, PortRange, Protocol, ReachRule,
    ServerNetwork,
};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::ports::PortsChange;

/// How the addresses of a new network reach their hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NewRouting {
    /// Whether each address is routed by the host of its server.
    pub is_routed: bool,
    /// The name of the hook that moves an address to another host.
    pub on_move: Option<String>,
}

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoutingCommand {
    /// Add a network that is routed, or has a hook.
    AddNetwork {
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
        routing: NewRouting,
    },
    /// Change a network. `None` leaves a value as it is.
    Change {
        name: String,
        /// Whether the network spans the hosts.
        spans: Option<bool>,
        /// The name of the network's hook; `Some(None)` removes the hook.
        on_move: Option<Option<String>>,
    },
    /// Forward ports to a server. Without `address`, the server's outside address or its host's
    /// address is used.
    AddForward {
        server: ServerId,
        forward: Forward,
        address: Option<IpAddr>,
    },
    /// Remove the forward of these outside ports.
    RemoveForward {
        server: ServerId,
        protocol: Protocol,
        ports: PortRange,
    },
    /// Choose how the network with this name is fenced.
    SetFence {
        network: String,
        fence: NetworkFence,
    },
    /// Move all of a server's forwards to this address; `None`: to its host's address.
    MoveForwards {
        server: ServerId,
        address: Option<IpAddr>,
    },
    /// Set which hosts and private networks the servers on the named network may reach.
    SetReach {
        network: String,
        rules: Vec<ReachRule>,
    },
    /// Change who may reach which port of a server.
    ChangePorts {
        server: ServerId,
        change: PortsChange,
    },
    /// Change the encryption of the tunnels.
    SetEncryption {
        /// Which tunnels are encrypted; `None` leaves that as it is.
        encrypt: Option<Encrypt>,
        /// Whether every host gets new keys.
        rotates: bool,
    },
}
