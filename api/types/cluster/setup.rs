//! Facts for setting up the protection.

use serde::{Deserialize, Serialize};

words! {
    /// A protocol that carries SIP.
    ListenerProtocol { Udp = "udp", Tcp = "tcp" }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Setup {
    /// The address from which the caller is connected; null through a proxy, from this machine, or
    /// from a host of the cluster.
    pub caller: Option<String>,
    /// Whether the allowlist or this host's configuration keeps the connection's address from being
    /// blocked.
    pub caller_spared: bool,
    /// Network devices, without the loopback device.
    pub devices: Vec<Device>,
    /// Programs that listen on ports 5060 to 5070 or a configured SIP port.
    pub listeners: Vec<Listener>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct Device {
    pub name: String,
    pub addresses: Vec<String>,
    /// Whether the sensor captures its packets, there or on a device of seen_on.
    pub watched: bool,
    /// Other devices that show its packets: its bridge or bond, or the card below a VLAN.
    pub seen_on: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema), schemars(inline))]
#[serde(default)]
pub struct Listener {
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "u32", range(min = 1, max = 65_535))
    )]
    pub port: u16,
    pub protocol: ListenerProtocol,
    /// null: the host may not read it.
    pub program: Option<String>,
}
