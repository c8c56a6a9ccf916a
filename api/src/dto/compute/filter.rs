//! API responses about the traffic that a server's filter has caught, each with the command that
//! allows it.

use std::net::IpAddr;

use api_types::compute::FilteredPackets;
use log_format::event::{AddressFilter, Filtered, ReachRule};
use projections::networks::filtered_text;

use super::ComputeView;

impl ComputeView<'_> {
    pub(crate) fn filtered_packets(
        self,
        server: &projections::inventory::Server,
    ) -> Vec<FilteredPackets> {
        let drops = server.profile.address_filter() != AddressFilter::Observe;
        let to_response = |packet: Filtered| FilteredPackets {
            kind: packet.name().into(),
            value: packet.address_or_port(),
            dropped: drops || packet.is_always_dropped(),
            what: filtered_text(packet),
            remedy: self.command_that_allows(server, packet),
        };
        self.compute
            .networks()
            .filtered_packets(server)
            .map(to_response)
            .collect()
    }

    fn command_that_allows(
        self,
        server: &projections::inventory::Server,
        packet: Filtered,
    ) -> Option<String> {
        let name = &server.profile.name;
        let customer = &server.profile.customer;
        Some(match packet {
            Filtered::Mac(_) | Filtered::Address(_) => {
                format!(
                    "palisade server set {name} --allow-address {}",
                    packet.address_or_port()?
                )
            }
            Filtered::DhcpAnswer | Filtered::RouterAdvertisement | Filtered::OtherProtocol => {
                format!("palisade server set {name} --address-filter off")
            }
            Filtered::ConsolePort(_) => {
                let network = &server.profile.addresses().next()?.network;
                format!("palisade network set {network} --reach-console on")
            }
            // The other customer's network is not named, since this customer reads the answer.
            Filtered::ClosedNetwork(_) => {
                format!("palisade network set NETWORK --open-to {customer}")
            }
            Filtered::Host(address, port) => command_that_opens(server, address, port)?,
            // A trunk or a phone needs more than one port.
            Filtered::PrivateNetwork(address, _) => command_that_opens(server, address, 0)?,
            Filtered::PeerPort(_) => return None,
        })
    }
}

fn command_that_opens(
    server: &projections::inventory::Server,
    address: IpAddr,
    port: u16,
) -> Option<String> {
    let network = &server
        .profile
        .addresses()
        .find(|from| from.address.is_ipv4() == address.is_ipv4())?
        .network;
    let reach_rule = ReachRule::for_address_and_port(address, port).to_string();
    // A shell would expand the brackets around an address of IPv6.
    let quote = if reach_rule.contains('[') { "'" } else { "" };
    Some(format!(
        "palisade network set {network} --reach {quote}{reach_rule}{quote}"
    ))
}
