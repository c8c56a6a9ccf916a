//! A host's network devices and SIP listeners, which determine what it protects.

use std::net::IpAddr;

/// What the kernel says about a host's machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineView {
    /// The network devices, except loopback.
    pub devices: Vec<DeviceView>,
    /// Programs that listen on SIP ports, by port.
    pub listeners: Vec<SipListener>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceView {
    pub name: String,
    /// The device's addresses, except link-local ones.
    pub addresses: Vec<IpAddr>,
    /// Whether the sensor captures the device's packets, on the device itself or on one of
    /// `seen_on`.
    pub is_watched: bool,
    /// Other devices on which the same packets appear, such as the bridge that this one belongs to.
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
