//! The rules that keep guests from the hosts, and from private networks behind their host's NAT.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{Mac, OutsideAddress, PortRange, ReachRule};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// The guests of the whole cluster, and what they may reach. The service stores the latest value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Guard {
    /// The addresses of all hosts, and the gateways of the cluster's own networks.
    pub hosts: Vec<IpAddr>,
    /// The ports of the console and the API. The filters on the guests' ports allow or deny them.
    pub console_ports: Vec<u16>,
    /// The UDP port on which sensors receive mirrored SIP.
    pub hep_port: Option<u16>,
    /// The SIP ports from the cluster's settings.
    pub sip_ports: Vec<PortRange>,
    /// The name servers of all networks. The service adds those of its host.
    pub name_servers: Vec<IpAddr>,
    /// The networks that have a server.
    pub networks: Vec<GuardedNetwork>,
    /// The addresses of all servers.
    pub servers: Vec<(IpAddr, ServerId)>,
    /// The MAC addresses of the servers' NICs, from which guests derive further IPv6 addresses.
    pub macs: Vec<Mac>,
    /// The internal address of each server that has forwards, with those forwards.
    pub forwards: Vec<(IpAddr, OutsideAddress)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GuardedNetwork {
    pub range: IpNet,
    /// Whether the range contains only guests and their gateway.
    pub has_only_guests: bool,
    /// Whether the guests' traffic is translated to the address of their host.
    pub has_nat: bool,
    /// What the guests may reach.
    pub reaches: Vec<ReachRule>,
}
