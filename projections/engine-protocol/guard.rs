//! The rules that keep guests from the hosts, and from private networks behind their host's NAT.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{Mac, ReachRule, OutsideAddress, PortRange};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// The guests of the whole cluster, and what they may reach. The service stores the latest value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Guard {
    /// The addresses of all hosts, and the gateways of the cluster's own networks.
    pub hosts: Vec<IpAddr>,
    /// The ports of console and API, which the filters of the ports open and close.
    pub console_ports: Vec<u16>,
    /// The port of UDP at which sensors take mirrored SIP.
    pub hep_port: Option<u16>,
    /// The ports of SIP that the cluster's settings name.
    pub sip_ports: Vec<PortRange>,
    /// The name servers of all networks. The service adds those of its host.
    pub name_servers: Vec<IpAddr>,
    /// The networks that have a server.
    pub networks: Vec<GuardedNetwork>,
    /// The addresses of all servers.
    pub servers: Vec<(IpAddr, ServerId)>,
    /// The MAC addresses of their NICs, from which guests derive further addresses of IPv6.
    pub macs: Vec<Mac>,
    /// The internal address of each server that has forwards, with those forwards.
    pub forwards: Vec<(IpAddr, OutsideAddress)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GuardedNetwork {
    pub range: IpNet,
    /// Whether the range has no other machines than guests and their gateway.
    pub has_only_guests: bool,
    /// Whether the guests' traffic is translated to the address of their host.
    pub has_nat: bool,
    /// What the guests may reach.
    pub reaches: Vec<ReachRule>,
}
