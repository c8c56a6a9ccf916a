//! Known sources: addresses with working accounts or a trunk at a telephone system.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Actor, Fields, ListFields};

/// The known sources that one sensor sees; at most [`KnownSourcesSeen::MAX_PAIRS`] pairs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct KnownSourcesSeen {
    /// Each pair replaces the last report of the same source and system.
    #[field(with = list_pairs)]
    pub pairs: Vec<KnownSource>,
}

impl KnownSourcesSeen {
    /// Maximum pairs of one event: keeps the payload far below the codec's limit.
    pub const MAX_PAIRS: usize = 512;
}

fn list_pairs(pairs: &[KnownSource], out: &mut Fields) {
    for KnownSource {
        source,
        system,
        accounts,
        shared_port,
        is_trunk,
    } in pairs
    {
        let port = shared_port
            .map(|port| format!("/port:{port}"))
            .unwrap_or_default();
        let trunk = if *is_trunk { "/trunk" } else { "" };
        out.word(
            "pairs",
            format_args!("{source}/{system}/{accounts}{port}{trunk}"),
        );
    }
}

/// The accounts and trunk of one source at one telephone system. With neither, the source is
/// unknown there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct KnownSource {
    /// The address of the phones, the proxy or the trunk.
    pub source: IpAddr,
    /// The telephone system.
    pub system: IpAddr,
    /// Different accounts that work from the source, up to [`Self::MAX_ACCOUNTS`].
    pub accounts: u8,
    /// A port of the source from which several accounts work, as those behind a proxy do.
    pub shared_port: Option<u16>,
    /// Whether the system answers the source's calls as those of a trunk.
    pub is_trunk: bool,
}

impl KnownSource {
    /// The highest count of accounts: it means this many or more.
    pub const MAX_ACCOUNTS: u8 = 8;
    /// How long a report is valid. Sensors repeat it every 12 hours, so one repeat may be lost.
    pub const VALID_FOR: Duration = Duration::from_secs(25 * 3_600);
}

/// The working phones that a block with [`Scope::AroundPhones`](super::Scope::AroundPhones) lets
/// through. It replaces the last list of its source and system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhonesSpared {
    /// The address of the phones; for IPv6 the first address of their /64.
    pub source: IpAddr,
    /// The telephone system.
    pub system: IpAddr,
    /// All the phones, at most [`PhonesSpared::MAX_PHONES`]; none if they work at other systems
    /// only.
    pub phones: Vec<SparedPhone>,
}

/// A phone of a known source. With whole IPv6 addresses the longest list would not fit an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SparedPhone {
    /// The last 64 bits of the phone's IPv6 address; 0 for IPv4.
    pub interface: u64,
    /// The phone's source port.
    pub port: u16,
}

impl PhonesSpared {
    /// Maximum phones of one event: keeps the payload below the codec's limit.
    pub const MAX_PHONES: usize = 4_096;

    /// The list of those phones that belong to the source; `None` if they are too many.
    pub fn new(source: IpAddr, system: IpAddr, phones: &[SocketAddr]) -> Option<Self> {
        let source = Self::source_of(source);
        let of_source = phones
            .iter()
            .filter(|phone| Self::source_of(phone.ip()) == source);
        let phones = Vec::from_iter(of_source.map(|phone| {
            let interface = match phone.ip().to_canonical() {
                IpAddr::V4(_) => 0,
                IpAddr::V6(address) => {
                    u64::try_from(address.to_bits() & INTERFACE_BITS).unwrap_or(0)
                }
            };
            SparedPhone {
                interface,
                port: phone.port(),
            }
        }));
        (phones.len() <= Self::MAX_PHONES).then_some(Self {
            source,
            system: system.to_canonical(),
            phones,
        })
    }

    /// The source to which an address belongs: itself, or for IPv6 the first address of its /64.
    pub const fn source_of(address: IpAddr) -> IpAddr {
        match address.to_canonical() {
            IpAddr::V6(address) => {
                IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !INTERFACE_BITS))
            }
            address @ IpAddr::V4(_) => address,
        }
    }

    /// The address and port of each phone.
    pub fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.phones
            .iter()
            .map(|phone| match Self::source_of(self.source) {
                IpAddr::V6(network) => (
                    Ipv6Addr::from_bits(network.to_bits() | u128::from(phone.interface)),
                    phone.port,
                )
                    .into(),
                IpAddr::V4(address) => (address, phone.port).into(),
            })
    }
}

impl ListFields for PhonesSpared {
    fn list_fields(&self, out: &mut Fields) {
        out.word("source", self.source);
        out.word("system", self.system);
        out.list("phones", self.addresses());
    }
}

/// The mask of an IPv6 address's bits after its /64.
const INTERFACE_BITS: u128 = u64::MAX as u128;

/// An administrator made an address an unknown source at all telephone systems.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct KnownSourceRemoved {
    /// The address, canonical (no IPv4-mapped IPv6).
    pub source: IpAddr,
    pub by: Actor,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Event;

    #[test]
    fn the_longest_list_of_phones_fits_an_event_and_a_longer_one_is_not_cut() {
        let phone =
            |host: u16| SocketAddr::from(([0x2001, 0xdb8, 0, 1, 0xffff, 0, 0, host], 65_535));
        let phones = Vec::from_iter((0..=4_096).map(phone));
        let source = phone(7).ip();
        let system = "2001:db8::18".parse().unwrap();
        assert_eq!(PhonesSpared::new(source, system, &phones), None);
        let spared = PhonesSpared::new(source, system, &phones[1..]).unwrap();
        assert_eq!(Vec::from_iter(spared.addresses()), phones[1..]);
        assert!(Event::from(spared).encode().unwrap().len() <= crate::codec::MAX_PAYLOAD);
    }
}
