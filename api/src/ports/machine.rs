//! The machine of a host, as far as it matters for what the host protects.

use std::net::IpAddr;

/// What the kernel says about a host's machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineView {
    /// Its network devices, without the loopback device.
    pub devices: Vec<DeviceView>,
    /// Programs that listen on SIP ports, by port.
    pub listeners: Vec<SipListener>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceView {
    pub name: String,
    /// Its addresses, without those that are valid on its link only.
    pub addresses: Vec<IpAddr>,
    /// Whether the host's sensor captures its packets, there or on one of `seen_on`.
    pub is_watched: bool,
    /// Other devices that show its packets, such as the bridge that it is a port of.
    pub seen_on: Vec<String>,
}

/// A program that listens on a SIP port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SipListener {
    pub port: u16,
    pub protocol: ListenerProtocol,
    /// The program's name; `None` if the host may not read it.
    pub program: Option<String>,
}

/// A protocol that carries SIP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ListenerProtocol {
    Udp,
    /// TCP, perhaps with TLS or WebSocket above it.
    Tcp,
}

impl ListenerProtocol {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::Tcp => "tcp",
        }
    }
}
