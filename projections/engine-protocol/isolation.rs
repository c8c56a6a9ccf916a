//! What the guests of a host must not reach, and what their filters have caught.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::Filtered;
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use crate::Inbound;

/// The bit in the kernel's packet mark on a frame that the address filter would drop if it were on.
/// It does not leave the host, and a guest cannot set it or clear it.
pub const FORGED_MARK: u32 = 0x0010_0000;

/// The cluster's own ports and the customers' networks. The service stores the latest value, so the
/// rules stay in force while the host's other processes are down.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Isolation {
    /// The addresses of all hosts of the cluster, and the gateways of its own networks.
    pub hosts: Vec<IpAddr>,
    /// The ports on which hosts talk to each other. No guest reaches them.
    pub peer_ports: Vec<u16>,
    /// The ports of console and API.
    pub console_ports: Vec<u16>,
    /// The networks that belong to customers.
    pub private_networks: Vec<IpNet>,
    /// The exceptions for each server that is on this host or about to move here. A server that is
    /// not listed reaches only the networks in which it has an address.
    pub servers: Vec<Reach>,
    /// The servers that may send nothing, since their customer is suspended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unplugged: Vec<ServerId>,
    /// What the inbound rules of the servers admit.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub inbound: Inbound,
}

/// The exceptions from [`Isolation`] for one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reach {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// The private networks that the server may reach; `None`: all of them.
    pub networks: Option<Vec<IpNet>>,
    /// Whether the server may reach the console and the API.
    pub console: bool,
}

/// The kinds of packets that a running server's filter has caught in the last hour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilterReport {
    #[serde(rename = "vps")]
    pub server: ServerId,
    /// Sorted, and at most `PacketsFiltered::MAX`.
    pub packets: Vec<Filtered>,
}
