//! Reads from the kernel's sets which packets the filters have caught.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::path::Path;

use log_format::event::{AddressFilter, Filtered, Mac, PacketsFiltered};

use super::access::Access;
use super::rules::{KINDS, NicId, Table};
use super::settings::{FilteredNic, Settings};
use crate::network::nftables;

/// The NICs whose filters have caught a packet. This set saves reading the sets of all other NICs.
pub(crate) struct NicsWithCaughtPackets<'a> {
    table: &'a str,
    keys: BTreeSet<u32>,
}

impl<'a> NicsWithCaughtPackets<'a> {
    pub(crate) fn read(table: &'a Table) -> io::Result<Self> {
        let keys = nftables::elements(&table.name, "noticed")?;
        Ok(Self {
            table: &table.name,
            keys: keys.iter().filter_map(|key| parse_mark(key)).collect(),
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// The packets that the filters have caught for the server with this folder, except those that
    /// its current settings allow.
    pub(crate) fn packets(
        &self,
        folder: &Path,
        settings: &Settings,
        access: &Access<'_>,
    ) -> io::Result<Vec<Filtered>> {
        let mut caught = BTreeSet::new();
        for nic in &settings.nics {
            let id = NicId::of(folder, nic.number);
            if self.keys.contains(&id.key()) {
                caught.extend(
                    self.caught_at_nic(&id, access)?
                        .into_iter()
                        .filter(|packet| is_still_disallowed(*packet, nic, settings, access)),
                );
            }
        }
        Ok(some_of_each_kind(&caught))
    }

    fn caught_at_nic(&self, id: &NicId, access: &Access<'_>) -> io::Result<Vec<Filtered>> {
        type Parse = fn(&[u8]) -> Option<Filtered>;
        let sets: [(&str, Parse); 7] = [
            ("kinds", |key| {
                Some(KINDS.get(usize::try_from(parse_mark(key)?).ok()?)?.1)
            }),
            ("macs", |key| Some(Filtered::Mac(Mac(*key.first_chunk()?)))),
            ("sources4", |key| parse_address(key).map(Filtered::Address)),
            ("sources6", |key| parse_address(key).map(Filtered::Address)),
            ("ports", |key| {
                Some(Filtered::PeerPort(u16::from_be_bytes(*key.first_chunk()?)))
            }),
            ("closed4", |key| {
                parse_address(key).map(Filtered::ClosedNetwork)
            }),
            ("closed6", |key| {
                parse_address(key).map(Filtered::ClosedNetwork)
            }),
        ];
        let mut caught = Vec::new();
        for (set, parse) in sets {
            caught.extend(
                nftables::elements(self.table, &id.name(set))?
                    .iter()
                    .filter_map(|key| parse(key)),
            );
        }
        // One set holds both kinds of ports.
        for packet in &mut caught {
            if let Filtered::PeerPort(port) = *packet
                && !access.isolation.peer_ports.contains(&port)
            {
                *packet = Filtered::ConsolePort(port);
            }
        }
        Ok(caught)
    }
}

fn is_still_disallowed(
    packet: Filtered,
    nic: &FilteredNic,
    settings: &Settings,
    access: &Access<'_>,
) -> bool {
    let is_watched = settings.mode != AddressFilter::Off;
    match packet {
        Filtered::Mac(mac) => is_watched && !settings.macs(nic).contains(&mac),
        Filtered::Address(source) => {
            is_watched
                && !settings
                    .source_addresses(nic)
                    .iter()
                    .any(|network| network.contains(&source))
        }
        Filtered::DhcpAnswer | Filtered::RouterAdvertisement | Filtered::OtherProtocol => {
            is_watched
        }
        Filtered::PeerPort(port) | Filtered::ConsolePort(port) => {
            access.closed_ports().contains(&port)
        }
        Filtered::ClosedNetwork(target) => access.is_closed(target),
        // The host's own table drops these, and reports them itself.
        Filtered::Host(..) | Filtered::PrivateNetwork(..) => false,
    }
}

/// Shortens a report so that many packets of one kind do not crowd out the other kinds.
fn some_of_each_kind(caught: &BTreeSet<Filtered>) -> Vec<Filtered> {
    let mut packets: Vec<_> = caught.iter().copied().collect();
    packets.sort_by_cached_key(|packet| {
        caught
            .range(..*packet)
            .filter(|other| other.name() == packet.name())
            .count()
    });
    packets.truncate(PacketsFiltered::MAX);
    packets.sort();
    packets
}

pub(super) fn parse_mark(key: &[u8]) -> Option<u32> {
    key.first_chunk().copied().map(u32::from_ne_bytes)
}

pub(super) fn parse_address(key: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(key)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(key).map(IpAddr::from))
        .ok()
}
