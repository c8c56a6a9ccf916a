//! API responses about what a server's filter has met, each with the command that allows it.

use log_format::event::{AddressFilter, Filtered};
use projections::decide;
use serde::{Deserialize, Serialize};

use super::ComputeView;

/// A kind of packet that a virtual server has sent in the last hour, and may not send.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FilteredPackets {
    #[cfg_attr(test, schemars(extend("enum" = [
        "mac", "address", "dhcp_answer", "router_advertisement", "other_protocol", "peer_port", "console_port",
        "closed_network"
    ])))]
    pub kind: String,
    /// The address or the port, for the kinds that have one.
    pub value: Option<String>,
    /// Whether such packets are dropped. A filter that only observes lets most of them pass.
    pub dropped: bool,
    /// A description of the packets.
    pub what: String,
    /// The command with which the provider allows them, if there is one.
    pub remedy: Option<String>,
}

impl ComputeView<'_> {
    pub(crate) fn filtered_packets(self, vps: &decide::Vps) -> Vec<FilteredPackets> {
        let drops = vps.profile.address_filter() != AddressFilter::Observe;
        let shown = |packet: Filtered| FilteredPackets {
            kind: packet.name().to_owned(),
            value: packet.value(),
            dropped: drops || matches!(packet, Filtered::PeerPort(_)),
            what: describe(packet),
            remedy: self.command_that_allows(vps, packet),
        };
        self.compute.filtered_packets(vps).map(shown).collect()
    }

    fn command_that_allows(self, vps: &decide::Vps, packet: Filtered) -> Option<String> {
        let (name, partition) = (&vps.profile.name, &vps.profile.partition);
        Some(match packet {
            Filtered::Mac(_) | Filtered::Address(_) => {
                format!("palisade vps set {name} --allow-address {}", packet.value()?)
            }
            Filtered::DhcpAnswer | Filtered::RouterAdvertisement | Filtered::OtherProtocol => {
                format!("palisade vps set {name} --address-filter off")
            }
            Filtered::ConsolePort(_) => {
                let network = &vps.profile.addresses().next()?.network;
                format!("palisade network set {network} --reach-console on")
            }
            // The other customer's network is not named, since this customer reads the answer.
            Filtered::ClosedNetwork(_) => format!("palisade network set NETWORK --open-to {partition}"),
            Filtered::PeerPort(_) => return None,
        })
    }
}

fn describe(packet: Filtered) -> String {
    match packet {
        Filtered::Mac(mac) => format!("frames from the MAC address {mac}"),
        Filtered::Address(address) => format!("packets from the address {address}"),
        Filtered::DhcpAnswer => "answers of a DHCP server".to_owned(),
        Filtered::RouterAdvertisement => "router advertisements".to_owned(),
        Filtered::OtherProtocol => "frames with a VLAN tag or another protocol than IP".to_owned(),
        Filtered::PeerPort(port) => format!("packets for the hosts' own port {port}"),
        Filtered::ConsolePort(port) => format!("packets for the console at port {port}"),
        Filtered::ClosedNetwork(address) => {
            format!("packets for {address}, in a network that is closed to it")
        }
    }
}
