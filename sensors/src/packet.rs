//! Decodes a frame into a UDP datagram, a TCP segment or a fragment. Works on slices, copies
//! nothing, never panics.
//!
//! Lengths in headers are limited to the captured bytes. Ethernet's padding is removed, and a
//! packet cut by the snap length keeps the rest. Checksums are ignored: with offloading, the host's
//! own packets do not have them yet.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::fragments::{Fragment, ReassembledPacket};
use crate::frame::{Frame, LinkType};
use crate::streams::Segment;
use crate::transaction::Path;
use crate::tunnel::{self, Tunnel};

/// A packet's source and destination address.
pub(crate) type AddressPair = (IpAddr, IpAddr);

/// Maximum number of VLAN tags and MPLS labels before IP. Real traffic has up to three of each.
const MAX_TAGS: usize = 8;
/// Maximum number of IPv6 extension headers. RFC 8200 lists at most seven.
const MAX_EXTENSION_HEADERS: usize = 8;
/// The IP protocol number of UDP.
pub(crate) const UDP: u8 = 17;

/// The content of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packet<'a> {
    Udp(Datagram<'a>),
    Tcp(Segment<'a>),
    Fragment(Fragment<'a>),
    /// An ICMP error: the receiver of this packet cannot be reached. No source is blamed for the
    /// quoted packet.
    Unreachable(Path),
    /// IP with another protocol.
    OtherIp,
    /// No IP, such as ARP, or a link type that is not decoded.
    NotIp,
    /// The headers are contradictory or incomplete.
    Unreadable,
}

impl Packet<'_> {
    /// The sender and the receiver of a packet that the engine analyses.
    #[inline]
    pub(crate) const fn addresses(&self) -> Option<(IpAddr, IpAddr)> {
        match self {
            Self::Udp(datagram) => Some((datagram.source, datagram.destination)),
            Self::Tcp(segment) => Some((segment.source, segment.destination)),
            Self::Fragment(fragment) => Some((fragment.source, fragment.destination)),
            Self::Unreachable(_) | Self::OtherIp | Self::NotIp | Self::Unreadable => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Datagram<'a> {
    pub(crate) source: IpAddr,
    pub(crate) source_port: u16,
    pub(crate) destination: IpAddr,
    pub(crate) destination_port: u16,
    pub(crate) payload: &'a [u8],
}

impl Datagram<'_> {
    /// Client and server, if this is a request.
    pub(crate) const fn path(&self) -> Path {
        Path {
            source: self.source,
            victim: self.destination,
            victim_port: self.destination_port,
        }
    }

    /// Client and server, if this is a response.
    pub(crate) const fn path_back(&self) -> Path {
        Path {
            source: self.destination,
            victim: self.source,
            victim_port: self.source_port,
        }
    }
}

/// The content of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Carried<'a> {
    /// A packet that is not a tunnel.
    Packet(Packet<'a>),
    /// The packet of a tunnel.
    Tunnelled {
        protocol: u8,
        addresses: (IpAddr, IpAddr),
        bytes: &'a [u8],
    },
}

/// Fast path for nearly all frames: a whole UDP datagram over IPv4 without tags or options.
/// [`decode`] gives the same result for these, and reads all others.
#[inline(always)]
pub(crate) fn decode_plain_udp<'a>(frame: &Frame<'a>) -> Option<Datagram<'a>> {
    let (ether_type_offset, ip_offset) = match frame.link {
        LinkType::Ethernet => (12, 14),
        LinkType::LinuxCooked => (14, 16),
        LinkType::LinuxCooked2 => (0, 20),
        LinkType::RawIp | LinkType::Loopback | LinkType::Other(_) => return None,
    };
    let [8, 0, ..] = frame.bytes.get(ether_type_offset..)? else {
        return None;
    };
    let bytes = frame.bytes.get(ip_offset..)?;
    // Version and header length, total length, no flag but "don't fragment", no offset, UDP.
    let [
        0x45,
        _,
        high,
        low,
        _,
        _,
        0 | 0x40,
        0,
        _,
        17,
        _,
        _,
        s0,
        s1,
        s2,
        s3,
        d0,
        d1,
        d2,
        d3,
        ..,
    ] = *bytes
    else {
        return None;
    };
    let addresses = (
        Ipv4Addr::new(s0, s1, s2, s3).into(),
        Ipv4Addr::new(d0, d1, d2, d3).into(),
    );
    match read_udp(
        addresses,
        bytes.get(20..usize::from(u16::from_be_bytes([high, low])))?,
    ) {
        Some(Carried::Packet(Packet::Udp(datagram))) => Some(datagram),
        Some(_) | None => None,
    }
}

/// Decodes a frame and the tunnels in it.
///
/// Tunnelled packets are easy to forge, even both sides of a conversation that never took place. So
/// **a packet with a [`Tunnel`] proves nothing**, neither by an echoed nonce nor by an acknowledged
/// segment.
#[inline]
pub(crate) fn decode<'a>(frame: &Frame<'a>) -> (Packet<'a>, Option<Tunnel>) {
    match read_link(frame.link, frame.bytes) {
        // Nearly all packets: there is no tunnel.
        Some(Carried::Packet(packet @ Packet::Udp(_))) => (packet, None),
        carried => unwrap_tunnels(carried, None),
    }
}

/// Decodes a reassembled packet, which may be inside a tunnel or carry one. It cannot be a fragment
/// of the same kind again.
pub(crate) fn decode_reassembled(whole: &ReassembledPacket) -> (Packet<'_>, Option<Tunnel>) {
    unwrap_tunnels(read_reassembled(whole), whole.tunnel)
}

fn into_packet(carried: Option<Carried<'_>>) -> Packet<'_> {
    match carried {
        Some(Carried::Packet(packet)) => packet,
        Some(Carried::Tunnelled { .. }) => Packet::OtherIp,
        None => Packet::Unreadable,
    }
}

/// Decodes nested tunnels up to the maximum depth.
fn unwrap_tunnels<'a>(
    mut carried: Option<Carried<'a>>,
    mut tunnel: Option<Tunnel>,
) -> (Packet<'a>, Option<Tunnel>) {
    while let Some(Carried::Tunnelled {
        protocol,
        addresses,
        bytes,
    }) = carried
        && let Some(inner_tunnel) = Tunnel::nested_in(tunnel, addresses)
    {
        tunnel = Some(inner_tunnel);
        carried = tunnel::read(protocol, bytes);
    }
    let packet = match into_packet(carried) {
        Packet::Fragment(fragment) => Packet::Fragment(Fragment { tunnel, ..fragment }),
        Packet::Tcp(segment) => Packet::Tcp(Segment {
            is_tunnelled: tunnel.is_some(),
            ..segment
        }),
        other @ (Packet::Udp(_) | Packet::Unreachable(_) | Packet::OtherIp) => other,
        other @ (Packet::NotIp | Packet::Unreadable) => other,
    };
    (packet, tunnel)
}

fn read_reassembled(whole: &ReassembledPacket) -> Option<Carried<'_>> {
    let ReassembledPacket {
        source,
        destination,
        protocol,
        bytes,
        tunnel: _,
    } = whole;
    let addresses = (*source, *destination);
    let carried = match source {
        IpAddr::V4(_) => read_transport(*protocol, addresses, bytes),
        IpAddr::V6(_) => read_ipv6_payload(*protocol, addresses, bytes),
    };
    carried.filter(|carried| !matches!(carried, Carried::Packet(Packet::Fragment(_))))
}

/// Returns `None` if the bytes are incomplete.
#[inline]
fn read_link(link: LinkType, bytes: &[u8]) -> Option<Carried<'_>> {
    match link {
        LinkType::Ethernet => read_from_ether_type(bytes.get(12..)?),
        LinkType::LinuxCooked => read_from_ether_type(bytes.get(14..)?),
        LinkType::LinuxCooked2 => {
            let (protocol, rest) = take_u16(bytes)?;
            read_ether_type(protocol, rest.get(18..)?)
        }
        LinkType::RawIp => read_ip(bytes),
        // The number of the family differs between systems and byte orders. The IP header has the
        // version.
        LinkType::Loopback => read_ip(bytes.get(4..)?),
        LinkType::Other(_) => Some(Carried::Packet(Packet::NotIp)),
    }
}

/// Reads an Ethernet frame after its addresses.
#[inline]
pub(crate) fn read_from_ether_type(bytes: &[u8]) -> Option<Carried<'_>> {
    let (ether_type, rest) = take_u16(bytes)?;
    read_ether_type(ether_type, rest)
}

#[inline]
pub(crate) fn read_ether_type(mut ether_type: u16, mut bytes: &[u8]) -> Option<Carried<'_>> {
    const IPV4: u16 = 0x0800;
    const IPV6: u16 = 0x86dd;
    for _ in 0..MAX_TAGS {
        match ether_type {
            IPV4 | IPV6 => return read_ip(bytes),
            // 802.1Q, 802.1ad and its predecessor.
            0x8100 | 0x88a8 | 0x9100 => (ether_type, bytes) = take_u16(bytes.get(2..)?)?,
            // MPLS, unicast and multicast.
            0x8847 | 0x8848 => return read_mpls(bytes),
            // A PPPoE session.
            0x8864 => return read_pppoe(bytes),
            _ => return Some(Carried::Packet(Packet::NotIp)),
        }
    }
    Some(Carried::Packet(Packet::Unreadable))
}

/// A PPPoE session (RFC 2516, 4). It is a link and no tunnel: its sender is on the wire.
fn read_pppoe(bytes: &[u8]) -> Option<Carried<'_>> {
    let ([version, code, _, _, high, low], rest) = bytes.split_first_chunk()?;
    let rest = rest
        .get(..usize::from(u16::from_be_bytes([*high, *low])))
        .unwrap_or(rest);
    let (protocol, rest) = take_u16(rest)?;
    match (*version, *code, protocol) {
        // Version 1 and type 1, session data, and PPP's numbers for IPv4 and IPv6.
        (0x11, 0, 0x0021 | 0x0057) => read_ip(rest),
        _ => Some(Carried::Packet(Packet::NotIp)),
    }
}

fn read_mpls(mut bytes: &[u8]) -> Option<Carried<'_>> {
    for _ in 0..MAX_TAGS {
        let ([_, _, bottom, _], rest) = bytes.split_first_chunk()?;
        if bottom & 1 == 1 {
            // A label does not name the next protocol. Only the IP version tells IP from a
            // pseudowire.
            return match rest.first()? >> 4 {
                4 | 6 => read_ip(rest),
                _ => Some(Carried::Packet(Packet::NotIp)),
            };
        }
        bytes = rest;
    }
    Some(Carried::Packet(Packet::Unreadable))
}

#[inline]
fn read_ip(bytes: &[u8]) -> Option<Carried<'_>> {
    match bytes.first()? >> 4 {
        4 => read_ipv4(bytes),
        6 => read_ipv6(bytes),
        _ => Some(Carried::Packet(Packet::Unreadable)),
    }
}

#[inline]
pub(crate) fn read_ipv4(bytes: &[u8]) -> Option<Carried<'_>> {
    let header: &[u8; 20] = bytes.first_chunk()?;
    let [
        first,
        _,
        length_high,
        length_low,
        id_high,
        id_low,
        flags,
        offset,
        _,
        protocol,
        ..,
    ] = *header;
    let [.., s0, s1, s2, s3, d0, d1, d2, d3] = *header;
    let header_length = usize::from(first & 0x0f) * 4;
    // With segmentation offload, the length is zero until the NIC sets it.
    let length = match usize::from(u16::from_be_bytes([length_high, length_low])) {
        0 => bytes.len(),
        length => length.min(bytes.len()),
    };
    if header_length < 20 || header_length > length {
        return None;
    }
    let source = Ipv4Addr::new(s0, s1, s2, s3).into();
    let destination = Ipv4Addr::new(d0, d1, d2, d3).into();
    let bytes = bytes.get(header_length..length)?;
    let offset = u16::from_be_bytes([flags & 0x1f, offset]);
    let is_last = flags & 0x20 == 0;
    if is_last && offset == 0 {
        return read_transport(protocol, (source, destination), bytes);
    }
    let identification = u32::from(u16::from_be_bytes([id_high, id_low]));
    let offset = usize::from(offset) * 8;
    let fragment = Fragment {
        source,
        destination,
        protocol,
        identification,
        offset,
        is_last,
        bytes,
        tunnel: None,
    };
    Some(Carried::Packet(Packet::Fragment(fragment)))
}

pub(crate) fn read_ipv6(bytes: &[u8]) -> Option<Carried<'_>> {
    let (header, rest) = bytes.split_first_chunk::<40>()?;
    let [_, _, _, _, length_high, length_low, next, _, addresses @ ..] = header;
    let (source, destination) = addresses.split_first_chunk::<16>()?;
    let addresses = (
        canonical_ipv6(source),
        canonical_ipv6(destination.first_chunk()?),
    );
    let payload = match usize::from(u16::from_be_bytes([*length_high, *length_low])) {
        0 => rest,
        length => rest.get(..length).unwrap_or(rest),
    };
    read_ipv6_payload(*next, addresses, payload)
}

/// Reads an IPv6 address. An IPv4-mapped one is returned as IPv4, so that each source has only one
/// form.
fn canonical_ipv6(octets: &[u8; 16]) -> IpAddr {
    IpAddr::V6(Ipv6Addr::from(*octets)).to_canonical()
}

fn read_ipv6_payload(
    mut next: u8,
    addresses: AddressPair,
    mut bytes: &[u8],
) -> Option<Carried<'_>> {
    const FRAGMENT: u8 = 44;
    const AUTHENTICATION: u8 = 51;
    for _ in 0..MAX_EXTENSION_HEADERS {
        let length = match next {
            // Hop-by-hop, routing, destination options and mobility headers have their length in
            // units of eight bytes.
            0 | 43 | 60 | 135 => (usize::from(*bytes.get(1)?) + 1) * 8,
            AUTHENTICATION => (usize::from(*bytes.get(1)?) + 2) * 4,
            FRAGMENT => {
                let ([protocol, _, high, low, id @ ..], bytes) = bytes.split_first_chunk::<8>()?;
                let offset = usize::from(u16::from_be_bytes([*high, low & 0xf8]));
                let is_last = low & 1 == 0;
                // An atomic fragment is a whole packet (RFC 6946).
                if offset != 0 || !is_last {
                    let (source, destination) = addresses;
                    let protocol = *protocol;
                    let identification = u32::from_be_bytes(*id.first_chunk()?);
                    let tunnel = None;
                    return Some(Carried::Packet(Packet::Fragment(Fragment {
                        source,
                        destination,
                        protocol,
                        identification,
                        offset,
                        is_last,
                        bytes,
                        tunnel,
                    })));
                }
                8
            }
            transport => return read_transport(transport, addresses, bytes),
        };
        next = *bytes.first()?;
        bytes = bytes.get(length..)?;
    }
    Some(Carried::Packet(Packet::Unreadable))
}

#[inline]
fn read_transport(protocol: u8, addresses: AddressPair, bytes: &[u8]) -> Option<Carried<'_>> {
    const TCP: u8 = 6;
    const ICMP: u8 = 1;
    const ICMPV6: u8 = 58;
    match protocol {
        UDP => read_udp(addresses, bytes),
        TCP => read_tcp(addresses, bytes),
        tunnel::IPV4 | tunnel::IPV6 | tunnel::GRE => Some(Carried::Tunnelled {
            protocol,
            addresses,
            bytes,
        }),
        ICMP | ICMPV6 => Some(Carried::Packet(
            read_icmp(protocol, addresses.1, bytes).unwrap_or(Packet::OtherIp),
        )),
        _ => Some(Carried::Packet(Packet::OtherIp)),
    }
}

/// Reads "destination unreachable" (RFC 792; RFC 4443, 3.1) about a UDP or TCP packet. Both begin
/// with their ports. The quoted packet is not decoded further. A real error goes to its sender; a
/// scanner might forge others to exempt itself.
fn read_icmp(protocol: u8, receiver: IpAddr, bytes: &[u8]) -> Option<Packet<'static>> {
    let kind = *bytes.first()?;
    let quote = bytes.get(8..)?;
    let (source, victim, quoted_protocol, ports): (IpAddr, IpAddr, u8, &[u8]) =
        match (protocol, kind) {
            // ICMP, type 3.
            (1, 3) => {
                let header: &[u8; 20] = quote.first_chunk()?;
                let [
                    first,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    quoted_protocol,
                    _,
                    _,
                    s0,
                    s1,
                    s2,
                    s3,
                    d0,
                    d1,
                    d2,
                    d3,
                ] = *header;
                let ports = quote.get(usize::from(first & 0x0f) * 4..)?;
                (
                    Ipv4Addr::new(s0, s1, s2, s3).into(),
                    Ipv4Addr::new(d0, d1, d2, d3).into(),
                    quoted_protocol,
                    ports,
                )
            }
            // ICMPv6, type 1.
            (58, 1) => {
                let source = Ipv6Addr::from(*quote.get(8..)?.first_chunk::<16>()?);
                let victim = Ipv6Addr::from(*quote.get(24..)?.first_chunk::<16>()?);
                (
                    source.into(),
                    victim.into(),
                    *quote.get(6)?,
                    quote.get(40..)?,
                )
            }
            _ => return None,
        };
    let [_, _, high, low] = *ports.first_chunk()?;
    let path = Path {
        source,
        victim,
        victim_port: u16::from_be_bytes([high, low]),
    };
    (matches!(quoted_protocol, 6 | 17) && source == receiver).then_some(Packet::Unreachable(path))
}

#[inline(always)]
fn read_udp(addresses: AddressPair, bytes: &[u8]) -> Option<Carried<'_>> {
    let (source, destination) = addresses;
    let (source_port, rest) = take_u16(bytes)?;
    let (destination_port, rest) = take_u16(rest)?;
    let (length, rest) = take_u16(rest)?;
    let payload = rest.get(2..)?;
    let payload = match usize::from(length) {
        0 => payload,
        length => payload.get(..length.checked_sub(8)?).unwrap_or(payload),
    };
    let datagram = Datagram {
        source,
        source_port,
        destination,
        destination_port,
        payload,
    };
    Some(Carried::Packet(Packet::Udp(datagram)))
}

fn read_tcp(addresses: AddressPair, bytes: &[u8]) -> Option<Carried<'_>> {
    let (source, destination) = addresses;
    let (source_port, rest) = take_u16(bytes)?;
    let (destination_port, rest) = take_u16(rest)?;
    let (sequence, rest) = rest.split_first_chunk()?;
    let (acknowledged, rest) = rest.split_first_chunk()?;
    let [offset, flags, ..] = *rest.first_chunk::<8>()?;
    let header = usize::from(offset >> 4) * 4;
    if header < 20 {
        return None;
    }
    Some(Carried::Packet(Packet::Tcp(Segment {
        source,
        source_port,
        destination,
        destination_port,
        sequence: u32::from_be_bytes(*sequence),
        acknowledged: u32::from_be_bytes(*acknowledged),
        flags,
        payload: bytes.get(header..)?,
        is_tunnelled: false,
    })))
}

#[inline]
pub(crate) fn take_u16(bytes: &[u8]) -> Option<(u16, &[u8])> {
    let (number, rest) = bytes.split_first_chunk()?;
    Some((u16::from_be_bytes(*number), rest))
}

#[cfg(test)]
#[path = "packet_tests.rs"]
mod tests;
