//! The tunnels, routes, forwards and hooks of a host.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;
pub use log_format::event::OutsideAddress;
use log_format::event::{HostEncryption, KeySlot, PortRange, Protocol, TunnelKey};
use log_format::ids::{HostId, ServerId};
use serde::{Deserialize, Serialize};

/// The source ports that NAT uses at an address with port forwards. No forward may use them.
pub const NAT_PORTS: PortRange = PortRange {
    first: 61_000,
    last: u16::MAX,
};
/// The maximum length of a hook's name.
const MAX_HOOK_NAME: usize = 64;

/// Whether a text can name a file in the folder of hooks.
pub fn is_hook_name(name: &str) -> bool {
    name.len() <= MAX_HOOK_NAME
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}

/// A host's number in the tunnel between the hosts, from 1 to 4,094.
pub const fn tunnel_number(host: HostId) -> u16 {
    (host.get().saturating_sub(1) % 4_094) as u16 + 1
}

/// A host's address in the tunnel between the hosts, in 169.254.112.0/20.
pub const fn tunnel_address(host: HostId) -> Ipv4Addr {
    let [high, low] = tunnel_number(host).to_be_bytes();
    Ipv4Addr::new(169, 254, 112 + high, low)
}

/// Everything that a host needs to route packets to servers. The service stores the latest value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Routing {
    pub host: HostId,
    /// This host's name, for hooks.
    pub host_name: String,
    /// The hosts that run servers, including this one, each with its address in the cluster.
    pub peers: Vec<(HostId, IpAddr)>,
    /// The networks with a tunnel.
    pub networks: Vec<TunnelledNetwork>,
    /// The ranges of all networks with NAT.
    pub masqueraded: Vec<IpNet>,
    /// The servers with forwards that this host runs, or whose outside address it holds.
    pub forwarded: Vec<ForwardedServer>,
    /// The addresses that should be routed to this host, the most urgent first.
    pub claims: Vec<Claim>,
    /// The hooks that networks name.
    pub hooks: Vec<String>,
    /// How many other hosts have hooks that fail. All hosts share the provider's rate limit.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failing_hosts: u32,
    /// `None`: no tunnel of this host is to be encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<Encryption>,
}

/// The settings for encrypting a host's tunnels. The host generates its own keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Encryption {
    /// The generation that the host's keys should reach.
    pub generation: u32,
    /// The hosts to which the tunnels are to be encrypted.
    pub peers: Vec<EncryptedPeer>,
}

/// The other end of a tunnel that is to be encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EncryptedPeer {
    pub host: HostId,
    /// The peer's keys; empty while it cannot encrypt.
    pub keys: Vec<TunnelKey>,
    /// The key slot by which the peer sends to this host; `None`: it sends in clear text.
    #[serde(rename = "lane")]
    pub key_slot: Option<KeySlot>,
    /// Whether both hosts have reported that they encrypt.
    pub refuses_clear: bool,
}

const fn is_zero(count: &u32) -> bool {
    *count == 0
}

impl Routing {
    /// Whether there is nothing to do.
    pub const fn is_empty(&self) -> bool {
        self.networks.is_empty() && self.hooks.is_empty() && self.encryption.is_none()
    }

    /// The servers whose outside address this host holds.
    pub fn servers_with_address_here(&self) -> impl Iterator<Item = &ForwardedServer> {
        self.forwarded
            .iter()
            .filter(|server| server.holder == self.host)
    }
}

/// A network of the cluster's own that spans the hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TunnelledNetwork {
    pub bridge: String,
    /// The number of the bridge's tunnel.
    pub tunnel: u16,
    pub range: IpNet,
    /// Whether the external network routes this network's addresses to the hosts.
    pub is_routed: bool,
    /// The address of each server, and that server's host.
    pub servers: Vec<(IpAddr, HostId)>,
}

/// A server with forwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ForwardedServer {
    /// The server's internal address.
    pub address: IpAddr,
    pub outside: OutsideAddress,
    /// The host to which the outside address is routed.
    pub holder: HostId,
    /// Whether the outside address belongs to the host itself.
    pub is_at_host: bool,
}

/// An address that should be routed to this host while one of these servers runs under a valid
/// lease.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Claim {
    pub address: IpAddr,
    /// The servers of this host that use the address.
    pub servers: Vec<ServerId>,
    /// The name of one of these servers, for the hook.
    pub server_name: String,
    /// That server's bridge, if the address is to be announced.
    pub bridge: Option<String>,
    /// The hook that has yet to succeed.
    pub hook: Option<String>,
    /// Distinguishes this assignment of the address to this host from earlier ones.
    #[serde(rename = "turn")]
    pub generation: u64,
}

/// How a hook's last run for a claim has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookResult {
    pub address: IpAddr,
    #[serde(rename = "turn")]
    pub generation: u64,
    /// Why the hook has failed.
    pub problem: Option<String>,
}

/// The state of the host's routing, as the service sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RoutingReport {
    /// The hooks that have run.
    pub results: Vec<HookResult>,
    /// The hooks that root has not installed.
    pub missing_hooks: Vec<String>,
    /// The hooks whose files declare how many requests per hour their provider accepts, with that
    /// number.
    #[serde(default)]
    pub hook_limits: Vec<(String, u32)>,
    /// Whether the host has a BGP session.
    pub has_bgp: bool,
    /// The hosts that do not answer through the tunnel.
    pub silent: Vec<HostId>,
    /// The ports that are not forwarded, since a program of the host listens on them.
    pub taken_ports: Vec<(Protocol, u16)>,
    /// The keys and key slots that the kernel has; `None`: unknown.
    #[serde(default)]
    pub encryption: Option<HostEncryption>,
    /// Why the kernel does not have the whole [`Routing`].
    pub problem: Option<String>,
}
