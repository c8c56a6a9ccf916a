//! What a server may send, what its filter has dropped, and how networks are kept apart.

use std::fmt::{self, Display, Formatter};
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::named::named;
use super::{Fields, ListFields, Mac, ReachRule, Subject};

named! {
    /// What happens to a packet that a server sends with an address that is not its own.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
    pub enum AddressFilter {
        /// The packet passes, and is reported. Servers created before the filter existed have this
        /// mode.
        #[default]
        Observe = "observe",
        /// The packet is dropped, and reported.
        On = "on",
        /// The packet passes.
        Off = "off",
    }
}

impl Display for AddressFilter {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

named! {
    /// Whether a server may send SIP requests to others than its own phones, such as carriers.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
    pub enum Trunks {
        /// The server may register at carriers, and call any number.
        #[default]
        On = "on",
        /// The server's filter drops such requests, so that a copy does not take its original's
        /// calls.
        Off = "off",
    }
}

impl Display for Trunks {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(self.name())
    }
}

/// A further source address that a server may use, such as a floating address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AllowedAddress {
    /// An IP address, or the range behind a server that is a router.
    Range(IpNet),
    /// A MAC address, such as that of a VRRP group.
    Mac(Mac),
}

impl Display for AllowedAddress {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) if range.prefix_len() == range.max_prefix_len() => {
                range.addr().fmt(out)
            }
            Self::Range(range) => range.fmt(out),
            Self::Mac(mac) => mac.fmt(out),
        }
    }
}

/// The error for text that is neither an IP address, nor a range, nor a MAC address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("use an address such as 192.0.2.50, a range such as 192.0.2.0/24, or a MAC address")]
pub struct ParseAllowedAddressError;

impl FromStr for AllowedAddress {
    type Err = ParseAllowedAddressError;

    fn from_str(text: &str) -> Result<Self, ParseAllowedAddressError> {
        let text = text.trim();
        let range = text
            .parse::<IpAddr>()
            .map(IpNet::from)
            .or_else(|_| text.parse());
        range
            .map(Self::Range)
            .or_else(|_| text.parse().map(Self::Mac))
            .map_err(|_| ParseAllowedAddressError)
    }
}

/// The further source addresses of a server, sorted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct AllowedAddresses(pub Vec<AllowedAddress>);

impl AllowedAddresses {
    /// The most further source addresses of one server.
    pub const MAX: usize = 64;
}

impl Display for AllowedAddresses {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(ToString::to_string)).join("+"))
    }
}

/// A kind of packet that a server's filter has dropped, or would drop if it were on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Filtered {
    /// A frame from this foreign MAC address.
    Mac(Mac),
    /// A packet from this foreign IP address, or a claim of it by ARP or neighbour discovery.
    Address(IpAddr),
    /// An answer of a DHCP server.
    DhcpAnswer,
    /// A router advertisement or a redirect of IPv6.
    RouterAdvertisement,
    /// A frame with a VLAN tag, or of a protocol other than IP and ARP.
    OtherProtocol,
    /// A packet for this port, on which the cluster's hosts talk to each other.
    PeerPort(u16),
    /// A packet for the hosts' console and API, at this port.
    ConsolePort(u16),
    /// A packet for this address in a network of another customer.
    ClosedNetwork(IpAddr),
    /// A packet for this address and port of a host; 0 for a protocol without ports.
    Host(IpAddr, u16),
    /// A packet for this private address and port, which would have left under its host's address.
    PrivateNetwork(IpAddr, u16),
}

impl Filtered {
    /// The name of the kind, in the API and the audit log.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Mac(_) => "mac",
            Self::Address(_) => "address",
            Self::DhcpAnswer => "dhcp_answer",
            Self::RouterAdvertisement => "router_advertisement",
            Self::OtherProtocol => "other_protocol",
            Self::PeerPort(_) => "peer_port",
            Self::ConsolePort(_) => "console_port",
            Self::ClosedNetwork(_) => "closed_network",
            Self::Host(..) => "host",
            Self::PrivateNetwork(..) => "private_network",
        }
    }

    /// Whether a server's filter drops this kind even in the mode `Observe`.
    pub const fn is_always_dropped(self) -> bool {
        matches!(self, Self::PeerPort(_)) || self.is_caught_by_host_rules()
    }

    /// Whether the host's rules have caught the packet, and not the filter of the server's port.
    pub const fn is_caught_by_host_rules(self) -> bool {
        matches!(self, Self::Host(..) | Self::PrivateNetwork(..))
    }

    /// The address or the port, for the kinds that have one.
    pub fn address_or_port(self) -> Option<String> {
        match self {
            Self::Mac(mac) => Some(mac.to_string()),
            Self::Address(address) | Self::ClosedNetwork(address) => Some(address.to_string()),
            Self::PeerPort(port) | Self::ConsolePort(port) => Some(port.to_string()),
            Self::Host(address, port) | Self::PrivateNetwork(address, port) => {
                Some(ReachRule::for_address_and_port(address, port).to_string())
            }
            Self::DhcpAnswer | Self::RouterAdvertisement | Self::OtherProtocol => None,
        }
    }
}

/// A server's filter has caught other kinds of packets than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PacketsFiltered {
    pub subject: Subject,
    /// The kinds of packets of the last hour, sorted; empty: there were none.
    #[field(with = list_packets)]
    pub packets: Vec<Filtered>,
}

impl PacketsFiltered {
    /// The most kinds of packets that are reported for one server.
    pub const MAX: usize = 16;
}

fn list_packets(packets: &[Filtered], out: &mut Fields) {
    let describe = |packet: &Filtered| match packet.address_or_port() {
        Some(value) => format!("{}/{value}", packet.name()),
        None => packet.name().to_owned(),
    };
    out.list("packets", packets.iter().map(describe));
}

/// The addresses from `first` to `last`, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressSpan {
    pub first: IpAddr,
    pub last: IpAddr,
}

impl Display for AddressSpan {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}", self.first, self.last)
    }
}

/// How a network is kept apart from others.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct NetworkPolicy {
    /// The VLAN of the network's ports on their bridge. It never changes.
    #[field(list)]
    pub vlan: Option<u16>,
    /// The addresses that the cluster assigns to servers; `None`: all of the network.
    #[field(list)]
    pub give: Option<AddressSpan>,
    /// The other customers whose servers may reach the network, sorted.
    pub open_to: Vec<String>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    pub reaches_console: bool,
}

/// A network got a VLAN, a range for new addresses, or other neighbours.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkPolicySet {
    /// The network's name.
    pub name: String,
    pub policy: NetworkPolicy,
}
