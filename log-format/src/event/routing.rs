//! How addresses follow their servers: tunnels, routes, hooks and forwards.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Mac, PortRange, Subject};
use crate::ids::HostId;

/// How the addresses of a network reach the hosts of their servers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct NetworkRouting {
    /// Whether the hosts' bridges are one network: by a tunnel if they are the cluster's own, and
    /// otherwise by the administrator's switch.
    #[field(name = "span")]
    pub spans: bool,
    /// The number of the bridge's tunnel, from 1.
    #[field(skip)]
    pub tunnel: u16,
    /// Whether each address is routed by the host of its server.
    #[field(name = "routed")]
    pub is_routed: bool,
    /// The name of the hook (an external program) that moves an address to another host.
    #[field(or_default)]
    pub on_move: Option<String>,
}

impl NetworkRouting {
    /// The MAC address of every host's gateway, so that a guest finds it unchanged after a move.
    pub const GATEWAY_MAC: Mac = Mac([0x02, 0x70, 0x61, 0x6c, 0, 0]);
    /// The kernel's device group of the bridges with a tunnel, and of the tunnel between the hosts.
    pub const DEVICE_GROUP: u32 = 7_100;
    /// The UDP port of the tunnels.
    pub const TUNNEL_PORT: u16 = 4_789;
}

/// The routing of a network's addresses has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkRoutingSet {
    /// The network's name.
    pub name: String,
    pub routing: NetworkRouting,
}

named! {
    /// The protocol of a forward.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Protocol {
        Udp = "udp",
        Tcp = "tcp",
    }
}

/// Ports of an outside address that lead to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Forward {
    pub protocol: Protocol,
    /// The ports at the outside address.
    pub ports: PortRange,
    /// The server's port to which the first outside port leads.
    pub to_port: u16,
}

impl Forward {
    /// The ports at the server.
    pub const fn to_ports(self) -> PortRange {
        let extra_ports = self.ports.last.saturating_sub(self.ports.first);
        PortRange {
            first: self.to_port,
            last: self.to_port.saturating_add(extra_ports),
        }
    }
}

impl fmt::Display for Forward {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.protocol.name(), self.ports)
    }
}

/// A server has got a forward, or has lost one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ForwardSet {
    pub subject: Subject,
    /// The outside address, which all forwards of the server share.
    #[field(name = "address")]
    pub at: IpAddr,
    /// The host that owns the outside address; `None` if it belongs to a routed network.
    #[field(skip)]
    pub host: Option<HostId>,
    #[field(with = list_forward)]
    pub forward: Forward,
    /// Whether the server has the forward now.
    #[field(name = "added")]
    pub is_added: bool,
}

fn list_forward(forward: &Forward, out: &mut Fields) {
    out.word("protocol", forward.protocol.name());
    out.word("ports", forward.ports);
    out.word("to_ports", forward.to_ports());
}

/// A hook has brought an address to a host, or has failed there for the first time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct AddressRouted {
    pub address: IpAddr,
    pub host: HostId,
    /// Why the hook has failed.
    #[field(or_default)]
    pub problem: Option<String>,
}

/// A host has found how many requests an hour the provider behind a hook accepts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct HookLimitFound {
    pub host: HostId,
    /// The hook's name.
    pub hook: String,
    /// The limit in the hook's file; `None` if the file no longer names one.
    #[field(or_default)]
    pub requests_an_hour: Option<u32>,
}
