//! The address filter of a server, and the packets that it has met.

use serde::{Deserialize, Serialize};

/// A kind of packet that a virtual server has sent in the last hour, and may not send.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FilteredPackets {
    pub kind: PacketKind,
    /// The address or the port, for the kinds that have one.
    pub value: Option<String>,
    /// Whether such packets are dropped. A filter that only observes lets most of them pass.
    pub dropped: bool,
    /// A description of the packets.
    pub what: String,
    /// The command with which the provider allows them, if there is one.
    pub remedy: Option<String>,
}

words! {
    /// What happens to packets with an address that is not the server's.
    AddressFilter { Observe = "observe", On = "on", Off = "off" }
}

words! {
    /// Whether a server may begin SIP with others than its own phones. A copy beside its original
    /// has `off`.
    Trunks { On = "on", Off = "off", Home = "home" }
}

words! {
    /// Why a server may not send a packet.
    PacketKind {
        Mac = "mac",
        Address = "address",
        DhcpAnswer = "dhcp_answer",
        RouterAdvertisement = "router_advertisement",
        OtherProtocol = "other_protocol",
        PeerPort = "peer_port",
        ConsolePort = "console_port",
        ClosedNetwork = "closed_network",
        Host = "host",
        PrivateNetwork = "private_network",
    }
}
