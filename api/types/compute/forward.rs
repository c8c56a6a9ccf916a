//! Forwards of ports, and whether an address leads to its server.

use serde::{Deserialize, Serialize};

use crate::cluster::HostName;

/// Ports of an outside address that lead to a virtual server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsForward", default)]
pub struct ServerForward {
    pub protocol: ForwardProtocol,
    /// The ports at the outside address, such as 5060 or 10000-10199.
    pub ports: String,
    /// The ports at the server.
    pub to_ports: String,
    /// The outside address.
    pub at: String,
    /// The host that holds that address now.
    pub host: Option<HostName>,
    /// Whether the address can move. A host's own address does not survive that host.
    pub follows: bool,
    /// Whether the rules for the server's ports close what it leads to. SIP and RTP pass even so.
    pub closed: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PostVpsForward", deny_unknown_fields)]
pub struct PostServerForward {
    pub protocol: ForwardProtocol,
    /// A port or a range at the outside address, such as 5060 or 10000-10199.
    pub ports: String,
    /// Another port at the server, for a single port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to_port: Option<u16>,
    /// An IPv4 address of a host or of a routed network. Without it, the address of the server's
    /// other forwards, or else that of its host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostForwardsMove {
    /// An IPv4 address of a host or of a routed network. Without it, that of the server's host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The forwards and the names of a certificate that a server had before a restore, an import, a
/// takeover or a change of owner, and has not any more.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LostReachability {
    /// Such as `udp 5060, udp 10000-10199 at 203.0.113.7`.
    pub forwards: Option<String>,
    pub names: Vec<String>,
    /// A sentence for each of the two, with the command that gives it back.
    pub details: Vec<String>,
}

/// An address that does not lead to its running server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Unreachable {
    pub code: UnreachableCode,
    pub address: String,
    pub detail: String,
}

/// What a server's start on another host would mean in one of its networks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct MoveWarning {
    pub code: MoveWarningCode,
    pub network: String,
    pub detail: String,
}

words! {
    /// The protocol of a forward.
    ForwardProtocol { Udp = "udp", Tcp = "tcp" }
}

words! {
    /// Why an address does not lead to its server.
    UnreachableCode {
        HookPending = "hook_pending",
        HookFailed = "hook_failed",
        NotAnnounced = "not_announced",
        HostDown = "host_down",
        TunnelDown = "tunnel_down",
        PortInUse = "port_in_use",
        NoNetwork = "no_network",
    }
}

words! {
    /// What a start on another host would mean. Only `nat_changes` cuts the server off from
    /// nothing.
    MoveWarningCode {
        PartsServers = "parts_servers",
        AddressStays = "address_stays",
        TunnelDown = "tunnel_down",
        NatChanges = "nat_changes",
    }
}
