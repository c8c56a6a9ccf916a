//! Texts about the packets that a server's filter catches.

use log_format::event::Filtered;

/// Describes the packets that a filter has caught.
pub fn filtered_text(packet: Filtered) -> String {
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
        Filtered::Host(..) => format!(
            "packets for a host, at {}",
            packet.address_or_port().unwrap_or_default()
        ),
        Filtered::PrivateNetwork(..) => {
            format!(
                "packets for {}, in a private network",
                packet.address_or_port().unwrap_or_default()
            )
        }
    }
}
