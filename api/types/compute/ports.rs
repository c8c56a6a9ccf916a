//! Who may reach which port of a server, and who has done so.

use serde::{Deserialize, Serialize};

/// The rules for a server's inbound ports. SIP, RTP, ICMP, answers to its own connections and what
/// its certificate needs always pass.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsPortRules", default)]
pub struct ServerPortRules {
    pub rules: Vec<ServerPortRule>,
    pub others: OtherPorts,
}

/// Ports that only the named sources reach.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsPortRule", default)]
pub struct ServerPortRule {
    /// Such as `22`, `69/udp` or `8000-8099/tcp`. Without a protocol: both.
    pub ports: String,
    /// Networks, addresses and `phones`, or `everybody`. Empty: the ports are closed.
    pub from: Vec<String>,
}

/// The rules for a server's inbound ports, and who has reached which port.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsPorts", default)]
pub struct ServerPorts {
    pub rules: Vec<ServerPortRule>,
    pub others: OtherPorts,
    /// Null if that is unknown, as while the server is stopped or its host does not answer.
    pub visits: Option<ServerPortVisits>,
}

/// What a server's filter has seen. Packets that always pass are not listed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsPortVisits", default)]
pub struct ServerPortVisits {
    /// For how long it has watched: since the server's start on this host, seven days at most.
    pub watched_seconds: u32,
    /// Up to 64 ports. Those at which the server has answered come first.
    pub ports: Vec<VisitedPort>,
    /// Whether ports or visitors are missing, since there were too many.
    pub partial: bool,
    /// The addresses that count as `phones` now. Empty unless a rule names `phones`.
    pub phones: Vec<String>,
}

/// A port of a server to which packets have come.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VisitedPort {
    /// Such as `22/tcp`.
    pub port: String,
    /// Whether the server has answered there, and the port is open to everybody now.
    pub exposed: bool,
    /// The addresses that the server has answered.
    pub answered: PortVisitors,
    /// The addresses whose packets the filter has dropped. They can be forged.
    pub refused: PortVisitors,
}

/// The addresses that have sent to one port.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PortVisitors {
    pub count: usize,
    /// Up to 16 of them, the latest first.
    pub latest: Vec<PortVisitor>,
}

/// An address that has sent to a port.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PortVisitor {
    pub address: String,
    pub seconds_ago: u32,
}

/// Changes only the ports that it names, in the order `forget`, `close`, `open`. A port is written
/// as `22`, `69/udp` or `8000-8099/tcp`. Without a protocol it means both.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "PatchVpsPorts", deny_unknown_fields)]
pub struct PatchServerPorts {
    /// Ports that only `from` may reach, and the sources that were named for them before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open: Vec<String>,
    /// Ports that `from` may reach no more.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub close: Vec<String>,
    /// Ports that lose their rule, and so count among the others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forget: Vec<String>,
    /// Networks, addresses, `phones` or `everybody`, for either `open` or `close`. Without it:
    /// everybody. An empty list is refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub others: Option<OtherPorts>,
}

words! {
    /// What holds for the ports that no rule names.
    OtherPorts { Open = "open", Closed = "closed" }
}
