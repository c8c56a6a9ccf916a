//! An address, a network or a range, as one word or cell of a list writes it.
//!
//! | written | what it names |
//! |---|---|
//! | `198.51.100.7`, `198.051.100.007`, `198.51.100.7:5060`, `Ip:198.51.100.7` | the address |
//! | `198.51.100.0/24`, `198.51.100.0/255.255.255.0`, `198.51.100.0 0.0.0.255`, `198.51.100.*` | the network |
//! | `198.51.100.5 - 198.51.100.9`, `198.51.100.5-9` | the range |

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use ipnet::{IpNet, IpSubnets, Ipv4Subnets, Ipv6Subnets};

use crate::common::canonical_network;

/// The maximum number of bytes of a range: two IPv6 addresses and a word before them.
const MAX_RANGE_BYTES: usize = 128;
/// The hyphen, and the dashes with which word processors replace it.
pub(super) const DASHES: [char; 4] = ['-', '\u{2013}', '\u{2014}', '\u{2212}'];

/// Addresses from the first to the last, both included, of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressRange {
    first: IpAddr,
    last: IpAddr,
    /// The address that was written with a prefix, if it is not the first of its network.
    host: Option<IpAddr>,
}

impl AddressRange {
    /// Returns `None` if the addresses are in the wrong order or of different families.
    pub(super) fn new(first: IpAddr, last: IpAddr) -> Option<Self> {
        (first.is_ipv4() == last.is_ipv4() && first <= last).then_some(Self {
            first,
            last,
            host: None,
        })
    }

    pub(super) fn of(written: IpNet) -> Self {
        let network = canonical_network(written);
        let address = written.addr().to_canonical();
        let host = (address != network.addr()).then_some(address);
        Self {
            first: network.network(),
            last: network.broadcast(),
            host,
        }
    }

    /// Parses a word or a cell.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = Some(text.trim()).filter(|text| text.len() <= MAX_RANGE_BYTES)?;
        let read = |text: &str| parse_range(text).or_else(|| parse_range(without_scope(text)?));
        read(text).or_else(|| read(&full_width_to_ascii(text)?))
    }

    /// The smallest set of networks with exactly these addresses: at most two for each bit of an
    /// address.
    pub fn networks(self) -> IpSubnets {
        match (self.first, self.last) {
            (IpAddr::V4(first), IpAddr::V4(last)) => {
                IpSubnets::V4(Ipv4Subnets::new(first, last, 0))
            }
            (first, last) => IpSubnets::V6(Ipv6Subnets::new(v6(first), v6(last), 0)),
        }
    }

    /// Whether the range has more addresses than a network with this prefix length of its family.
    pub fn is_wider_than(self, length_v4: u8, length_v6: u8) -> bool {
        let bits = if self.first.is_ipv4() {
            32_u8.saturating_sub(length_v4)
        } else {
            128 - length_v6.min(128)
        };
        let span = address_as_number(self.last) - address_as_number(self.first);
        span.checked_shr(u32::from(bits))
            .is_some_and(|high_bits| high_bits > 0)
    }

    /// The address in `203.0.113.7/24`, which may mean that address or its network.
    pub const fn host(self) -> Option<IpAddr> {
        self.host
    }

    /// The address, if the range has only one.
    pub(super) fn single(self) -> Option<IpAddr> {
        (self.first == self.last).then_some(self.first)
    }

    /// Whether the range begins and ends at network boundaries, which two unrelated addresses
    /// hardly ever do.
    pub(super) fn is_aligned(self) -> bool {
        let first = address_as_number(self.first);
        let last = address_as_number(self.last);
        let is_network = self.networks().nth(1).is_none() && last - first >= 7;
        is_network || (first & 0xff == 0 && last & 0xff == 0xff)
    }

    /// Whether both ends are in one /24, or one /64 of IPv6.
    pub(super) fn has_close_ends(self) -> bool {
        (address_as_number(self.first) ^ address_as_number(self.last))
            >> if self.first.is_ipv4() { 8 } else { 64 }
            == 0
    }
}

fn parse_range(text: &str) -> Option<AddressRange> {
    if let Some(address) = address(text) {
        return AddressRange::new(address, address);
    }
    if let Some((first, last)) = text.split_once(DASHES) {
        let first = address(first.trim())?;
        let last = last.trim();
        return AddressRange::new(
            first,
            address(last).or_else(|| with_last_number(first, last))?,
        );
    }
    if text.ends_with(".*") {
        return network_starting_with(text.trim_end_matches(".*"));
    }
    let (first, length) = text.split_once('/').or_else(|| {
        text.split_once(char::is_whitespace)
            .filter(|(_, mask)| mask.contains('.'))
    })?;
    network_with_length(address_as_written(first.trim())?, length.trim())
}

/// The address after CrowdSec's `Ip:` and `Range:`.
fn without_scope(text: &str) -> Option<&str> {
    let (scope, rest) = text.split_once(':')?;
    ["ip", "range"]
        .iter()
        .any(|known| scope.eq_ignore_ascii_case(known))
        .then_some(rest.trim())
}

/// The text with ASCII for full-width digits and signs, and without joiners.
fn full_width_to_ascii(text: &str) -> Option<String> {
    let narrow = |character: char| match character {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0),
        '\u{200c}' | '\u{200d}' => None,
        _ => Some(character),
    };
    (!text.is_ascii()).then(|| text.chars().filter_map(narrow).collect())
}

/// A canonical address, possibly with a port.
pub(super) fn address(text: &str) -> Option<IpAddr> {
    let address = address_as_written(text).or_else(|| Some(text.parse::<SocketAddr>().ok()?.ip()));
    address.map(|address| address.to_canonical())
}

fn address_as_written(text: &str) -> Option<IpAddr> {
    let bare = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
        .unwrap_or(text);
    bare.parse()
        .ok()
        .or_else(|| parse_zero_padded(text).map(IpAddr::V4))
}

/// Parses a zero-padded address such as `198.051.100.007`. Each number has three digits, so the
/// zeros do not mean octal.
fn parse_zero_padded(text: &str) -> Option<Ipv4Addr> {
    let is_padded = text.len() == 15
        && text.split('.').count() == 4
        && text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'.');
    if !is_padded {
        return None;
    }
    let mut octets = [0; 4];
    for (octet, digits) in octets.iter_mut().zip(text.split('.')) {
        if digits.len() != 3 {
            return None;
        }
        *octet = digits.parse().ok()?;
    }
    Some(octets.into())
}

fn with_last_number(first: IpAddr, last: &str) -> Option<IpAddr> {
    let IpAddr::V4(first) = first else {
        return None;
    };
    let [a, b, c, _] = first.octets();
    Some([a, b, c, last.parse().ok()?].into())
}

/// The network whose addresses begin with one to three numbers, such as `198.51.100`.
pub(super) fn network_starting_with(numbers: &str) -> Option<AddressRange> {
    let count = Some(numbers.split('.').count()).filter(|count| *count < 4)?;
    let network = format!("{numbers}{}/{}", ".0".repeat(4 - count), 8 * count);
    network.parse().ok().map(AddressRange::of)
}

/// The network of an address with a prefix length or a netmask.
pub(super) fn network_with_length(address: IpAddr, length: &str) -> Option<AddressRange> {
    match length.parse() {
        Ok(length) => IpNet::new(address, length).ok().map(AddressRange::of),
        // After a slash, 0.0.0.0 is the netmask of all addresses, not the inverse mask of a single
        // one.
        Err(_) if length == "0.0.0.0" => IpNet::new(address, 0).ok().map(AddressRange::of),
        Err(_) => network_with_mask(address, address_as_written(length)?),
    }
}

/// The network of an address with its netmask, or with the inverse mask of router access lists.
pub(super) fn network_with_mask(address: IpAddr, mask: IpAddr) -> Option<AddressRange> {
    let (IpAddr::V4(_), IpAddr::V4(mask)) = (address, mask) else {
        return None;
    };
    let length = |mask: u32| {
        let ones = mask.leading_ones();
        (ones + mask.trailing_zeros() == 32 && ones >= 8).then_some(ones)
    };
    let length = length(mask.to_bits()).or_else(|| length(!mask.to_bits()))?;
    IpNet::new(address, u8::try_from(length).ok()?)
        .ok()
        .map(AddressRange::of)
}

fn address_as_number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn v6(address: IpAddr) -> std::net::Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}
