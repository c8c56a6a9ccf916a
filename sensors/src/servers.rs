//! The cluster's servers: which server has an address, and which source addresses each NIC may use.

use std::collections::HashMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{PortRange, Protocol};
use serde::{Deserialize, Serialize};

use crate::frame::{Frame, LinkType};
use crate::keyed::Key;
use crate::packet::AddressPair;

/// A server of the cluster, on any host.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VirtualServer {
    /// The customer that owns the server.
    #[serde(rename = "partition")]
    pub customer: String,
    /// The server's addresses, the primary one first. No other server has them.
    pub addresses: Vec<IpAddr>,
    /// The further source addresses that the server may use, such as those behind a router.
    pub allowed: Vec<IpNet>,
    #[serde(rename = "cards")]
    pub nics: Vec<GuestNic>,
}

/// A NIC of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuestNic {
    pub mac: [u8; 6],
    /// The NIC's networks, if the customer may choose its MAC address. Only frames to these
    /// networks are then checked; otherwise a NIC with the router's MAC address would hide all
    /// attacks from outside.
    pub only_to: Option<Vec<IpNet>>,
}

/// One end of a forward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ForwardedPorts {
    /// The outside address, or the server's.
    pub address: IpAddr,
    pub protocol: Protocol,
    /// The ports at that address.
    pub ports: PortRange,
}

/// The index of a NIC in [`ServerLookup`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct NicId(u16);

/// The servers, prepared for lookups.
pub(crate) struct ServerLookup {
    all: Vec<VirtualServer>,
    /// Each NIC, with the index of its server.
    nics: Vec<(GuestNic, usize)>,
    by_mac: HashMap<u64, NicId, Key>,
    by_address: HashMap<IpAddr, usize, Key>,
}

impl ServerLookup {
    pub(crate) fn new(servers: &[VirtualServer], key: Key) -> Self {
        let mut by_mac = HashMap::with_hasher(key);
        let mut by_address = HashMap::with_hasher(key);
        let mut nics: Vec<(GuestNic, usize)> = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            by_address.extend(server.addresses.iter().map(|address| (*address, index)));
            nics.extend(server.nics.iter().map(|nic| (nic.clone(), index)));
        }
        by_mac.extend(
            nics.iter()
                .zip(0..=u16::MAX)
                .map(|((nic, _), id)| (mac_as_u64(nic.mac), NicId(id))),
        );
        Self {
            all: servers.to_vec(),
            nics,
            by_mac,
            by_address,
        }
    }

    /// Whether a server has this address.
    pub(crate) fn has_address(&self, address: IpAddr) -> bool {
        self.by_address.contains_key(&address)
    }

    /// Whether both addresses belong to servers, and not to the same one.
    pub(crate) fn are_neighbours(&self, one: IpAddr, other: IpAddr) -> bool {
        let server = |address: IpAddr| self.by_address.get(&address);
        server(one).is_some_and(|one| server(other).is_some_and(|other| one != other))
    }

    /// The customer of the server that has this address.
    pub(crate) fn customer_of(&self, address: IpAddr) -> Option<&str> {
        Some(&self.all.get(*self.by_address.get(&address)?)?.customer)
    }

    /// The NIC whose MAC address is the frame's source.
    #[inline(always)]
    pub(crate) fn nic_of(&self, frame: &Frame<'_>) -> Option<NicId> {
        if self.nics.is_empty() {
            return None;
        }
        self.by_mac.get(&source_mac_of(frame)?).copied()
    }

    /// Whether the NIC has sent a packet with a source address that its server may not use.
    #[inline]
    pub(crate) fn is_forged(&self, nic: NicId, ends: AddressPair) -> bool {
        let (source, destination) = ends;
        let any_contains = |networks: &[IpNet], address: IpAddr| {
            networks.iter().any(|network| network.contains(&address))
        };
        self.nic(nic).is_some_and(|(nic, server)| {
            !server.addresses.contains(&source)
                && !any_contains(&server.allowed, source)
                && nic
                    .only_to
                    .as_ref()
                    .is_none_or(|networks| any_contains(networks, destination))
        })
    }

    /// The addresses of the NIC's server, the primary one first.
    pub(crate) fn addresses_of(&self, nic: NicId) -> &[IpAddr] {
        self.nic(nic)
            .map_or(&[], |(_, server)| server.addresses.as_slice())
    }

    #[inline]
    fn nic(&self, NicId(id): NicId) -> Option<(&GuestNic, &VirtualServer)> {
        let (nic, server) = self.nics.get(usize::from(id))?;
        Some((nic, self.all.get(*server)?))
    }
}

/// The MAC address that is the frame's source, as a number.
#[inline(always)]
pub(crate) fn source_mac_of(frame: &Frame<'_>) -> Option<u64> {
    let start = match frame.link {
        LinkType::Ethernet | LinkType::LinuxCooked => 6,
        LinkType::LinuxCooked2 => 12,
        LinkType::RawIp | LinkType::Loopback | LinkType::Other(_) => return None,
    };
    Some(mac_as_u64(*frame.bytes.get(start..)?.first_chunk()?))
}

/// A MAC address as a number, which keeps its order and is faster to compare and to hash.
#[inline]
pub(crate) const fn mac_as_u64([a, b, c, d, e, f]: [u8; 6]) -> u64 {
    u64::from_be_bytes([0, 0, a, b, c, d, e, f])
}
