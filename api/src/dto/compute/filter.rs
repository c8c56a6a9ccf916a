//! API responses about what a server's filter has met, each with the command that allows it.

use api_types::compute::FilteredPackets;
use log_format::event::{AddressFilter, Filtered};
use projections::decide;
use projections::read::filtered_in_words;

use super::ComputeView;

impl ComputeView<'_> {
    pub(crate) fn filtered_packets(self, vps: &decide::Vps) -> Vec<FilteredPackets> {
        let drops = vps.profile.address_filter() != AddressFilter::Observe;
        let shown = |packet: Filtered| FilteredPackets {
            kind: packet.name().into(),
            value: packet.value(),
            dropped: drops || matches!(packet, Filtered::PeerPort(_)),
            what: filtered_in_words(packet),
            remedy: self.command_that_allows(vps, packet),
        };
        self.compute.filtered_packets(vps).map(shown).collect()
    }

    fn command_that_allows(self, vps: &decide::Vps, packet: Filtered) -> Option<String> {
        let (name, partition) = (&vps.profile.name, &vps.profile.partition);
        Some(match packet {
            Filtered::Mac(_) | Filtered::Address(_) => {
                format!("palisade server set {name} --allow-address {}", packet.value()?)
            }
            Filtered::DhcpAnswer | Filtered::RouterAdvertisement | Filtered::OtherProtocol => {
                format!("palisade server set {name} --address-filter off")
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
