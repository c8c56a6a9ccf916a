//! The IP networks of virtual servers.

use serde::{Deserialize, Serialize};

use super::is_false;
use crate::Time;
use crate::cluster::HostName;

/// An IP range from which virtual servers get their addresses.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsNetwork", default)]
pub struct ServerNetwork {
    pub name: String,
    #[serde(rename = "partition")]
    pub customer: String,
    pub range: String,
    pub bridge: String,
    /// Whether each host creates the network's bridge and acts as its gateway. Null until all hosts
    /// have reported on the bridge.
    pub own: Option<bool>,
    /// The hosts that lack the network's bridge, and so cannot run its servers.
    pub bridge_missing: Vec<MissingBridge>,
    /// The hosts whose bridge of the network leads nowhere, as when a cable is out.
    pub without_uplink: Vec<HostName>,
    pub gateway: String,
    pub decoys: bool,
    /// The name servers of the network's guests. Without any, guests get those of their host.
    pub dns: Vec<String>,
    /// Whether guests reach other networks under their host's address.
    pub nat: bool,
    /// The VLAN of the network's ports on their bridge.
    pub vlan: Option<u16>,
    /// The addresses that the cluster gives to servers, as FIRST-LAST. Null: all of the range.
    pub give: Option<String>,
    /// The other partitions whose servers may reach the network. All may reach one of system.
    pub open_to: Vec<String>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    pub reaches_console: bool,
    /// What the network's servers may reach of the hosts, and of private networks through NAT: an
    /// address, a range, `hosts` or `private`, each alone or with `:PORT` or `:calls`.
    pub reaches: Vec<String>,
    /// The partitions whose users may put their servers on it, or only `all`.
    pub offered_to: Vec<String>,
    /// Whether each address is routed by the host of its server.
    pub routed: bool,
    /// Whether the hosts' bridges are one network, by a tunnel or by a switch.
    pub span: bool,
    /// The hook that brings an address to another host.
    pub on_move: Option<String>,
    pub follows: Follows,
    /// The hosts that lack the hook, or a BGP session for a routed network without one.
    pub not_routing: Vec<HostName>,
    /// The first error of each hook that has not succeeded since. Only the provider sees them.
    pub hook_errors: Vec<String>,
    /// What keeps its copied servers on the wire. Always `majority` without a single gateway.
    pub fence: Fence,
    /// Whether it has one gateway outside the hosts, on a switch that they share.
    pub single_gateway: bool,
    /// What each host finds from a port like a guest's. Empty if the hosts share no switch. Only
    /// the provider sees it.
    pub paths: Vec<NetworkPath>,
    pub servers: usize,
    pub next_free_address: Option<String>,
}

words! {
    /// How an address follows its server to another host.
    Follows { Switch = "switch", Tunnel = "tunnel", Bgp = "bgp", Hook = "hook", No = "no" }
}

words! {
    /// What keeps a copied server on the network: frames from its gateway, or only a lease that the
    /// majority of the hosts or its standbys renew.
    Fence { Gateway = "gateway", Majority = "majority" }
}

words! {
    /// Why a server with a lease is not fenced by its gateway.
    FenceReason {
        Chosen = "chosen",
        NoSingleGateway = "no_single_gateway",
        Kernel = "kernel",
        GatewaySilent = "gateway_silent",
        Unheard = "unheard",
        Untested = "untested",
        Changing = "changing",
        OlderHost = "older_host",
    }
}

/// The result of a host's probe of a network.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct NetworkPath {
    pub host: HostName,
    /// Whether phones would reach a guest there. Null: the host is down or has not probed yet, or
    /// the gateway answers no host.
    pub reached: Option<bool>,
    /// Why they would not. Null if only the bridge lacks a carrier.
    pub cause: Option<PathCause>,
    /// The cause in words, and what to do about it.
    pub detail: Option<String>,
    /// The hosts whose broadcasts do not arrive there.
    pub unheard: Vec<HostName>,
}

words! {
    /// Why phones would not reach a guest on a host.
    PathCause {
        GatewaySilent = "gateway_silent",
        OtherSubnet = "other_subnet",
        Docker = "docker",
        Ufw = "ufw",
        Firewall = "firewall",
    }
}

/// A host that lacks a network's bridge.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MissingBridge {
    pub host: HostName,
    pub detail: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsNetwork", deny_unknown_fields)]
pub struct PostServerNetwork {
    pub name: String,
    pub range: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bridge: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    #[serde(rename = "partition", skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    #[serde(default, skip_serializing_if = "is_false")]
    pub decoys: bool,
    /// Up to three name servers for the network's guests. Without any, guests get those of their
    /// host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns: Vec<String>,
    /// Whether guests reach other networks under their host's address. Only for a network whose
    /// bridge the hosts create.
    #[serde(default, skip_serializing_if = "is_false")]
    pub nat: bool,
    /// The VLAN of the network's ports, from 1 to 4094. The bridge must filter by VLAN.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vlan: Option<u16>,
    /// The addresses that the cluster gives to servers, such as 192.0.2.20-192.0.2.99.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub give: Option<String>,
    /// The other partitions whose servers may reach the network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open_to: Vec<String>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    #[serde(default, skip_serializing_if = "is_false")]
    pub reaches_console: bool,
    /// What the network's servers may reach of the hosts, and of private networks through NAT: an
    /// address, a range, `hosts` or `private`, each alone or with `:PORT` or `:calls`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reaches: Vec<String>,
    /// The partitions whose users may put their servers on this network of the provider, or only
    /// `all`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offered_to: Vec<String>,
    /// Whether each address is routed by the host of its server. A hook without a bridge implies
    /// it.
    #[serde(default, skip_serializing_if = "is_false")]
    pub routed: bool,
    /// The name of a hook that root has installed on each host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_move: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PatchVpsNetwork", deny_unknown_fields)]
pub struct PatchServerNetwork {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decoys: Option<bool>,
    /// Up to three name servers for the network's guests. Without any, guests get those of their
    /// host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns: Option<Vec<String>>,
    /// Whether guests reach other networks under their host's address. Only for a network whose
    /// bridge the hosts create.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nat: Option<bool>,
    /// The addresses that the cluster gives to servers. An empty text means all of the range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub give: Option<String>,
    /// All other partitions whose servers may reach the network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_to: Option<Vec<String>>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reaches_console: Option<bool>,
    /// All that its servers may reach of the hosts, and of private networks through NAT: an
    /// address, a range, `hosts` or `private`, each alone or with `:PORT` or `:calls`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reaches: Option<Vec<String>>,
    /// The partitions whose users may put their servers on this network of the provider, or only
    /// `all`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offered_to: Option<Vec<String>>,
    /// Whether tunnels join the bridges that the hosts make. For other bridges: whether they share
    /// a switch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub span: Option<bool>,
    /// The name of a hook that root has installed on each host. An empty text means none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_move: Option<String>,
    /// What keeps its copied servers on the wire. Only the provider chooses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fence: Option<Fence>,
}

words! {
    /// Which tunnels the hosts encrypt: those with a public address at one end, all, or none.
    Encrypt { Public = "public", Always = "always", Never = "never" }
}

words! {
    /// What the hosts have seen of a tunnel. An `exposed` one should be encrypted, and is not.
    TunnelState {
        Encrypted = "encrypted",
        Clear = "clear",
        Exposed = "exposed",
        Down = "down",
        Unknown = "unknown",
    }
}

/// The tunnels between the hosts, and their encryption.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Tunnels {
    pub encrypt: Encrypt,
    /// One for each pair of hosts. Empty while no network needs a tunnel.
    pub tunnels: Vec<Tunnel>,
    /// The newest key of each host that has one.
    pub keys: Vec<TunnelKey>,
    /// The generation of keys that every host should reach.
    pub generation: u32,
}

/// The tunnel between two hosts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Tunnel {
    pub hosts: Vec<HostName>,
    pub state: TunnelState,
    /// Why it is exposed, and what to do about it.
    pub detail: Option<String>,
}

/// A host's newest key for WireGuard.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct TunnelKey {
    pub host: HostName,
    pub generation: u32,
    pub since: Time,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PatchTunnels {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encrypt: Option<Encrypt>,
    /// Whether every host replaces its keys now. Calls go on meanwhile.
    #[serde(default, skip_serializing_if = "is_false")]
    pub rotate: bool,
}
