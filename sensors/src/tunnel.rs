//! Reads tunnels: IP in IP (RFC 2003, RFC 2473, RFC 4213) and GRE (RFC 2784, RFC 2890).
//!
//! Sites connect their hosts with tunnels. Attackers use them to evade sensors that read only the
//! outer header.

use std::net::IpAddr;

use crate::packet::{
    AddressPair, Carried, Packet, read_ether_type, read_from_ether_type, read_ipv4, read_ipv6,
    take_u16,
};

/// IPv4 in IP.
pub(crate) const IPV4: u8 = 4;
/// IPv6 in IP.
pub(crate) const IPV6: u8 = 41;
/// Generic routing encapsulation.
pub(crate) const GRE: u8 = 47;
/// Maximum depth of nested tunnels. Two occur where two sites each have their own.
const MAX_DEPTH: u8 = 3;

/// The outermost tunnel of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Tunnel {
    /// The tunnel's start according to the outer header, which may be forged.
    pub(crate) source: IpAddr,
    pub(crate) destination: IpAddr,
    /// Number of nested tunnels.
    depth: u8,
}

impl Tunnel {
    /// The tunnel for one more level inside `outer`; `None` at the maximum depth.
    pub(crate) fn nested_in(outer: Option<Self>, ends: AddressPair) -> Option<Self> {
        let (source, destination) = ends;
        match outer {
            None => Some(Self {
                source,
                destination,
                depth: 1,
            }),
            Some(outer) => (outer.depth < MAX_DEPTH).then(|| Self {
                depth: outer.depth + 1,
                ..outer
            }),
        }
    }
}

/// Reads the packet in a tunnel. Returns `None` if the bytes are incomplete or contradictory.
pub(crate) fn read(protocol: u8, bytes: &[u8]) -> Option<Carried<'_>> {
    let version = bytes.first()? >> 4;
    match protocol {
        IPV4 => {
            if version == 4 {
                read_ipv4(bytes)
            } else {
                None
            }
        }
        IPV6 => {
            if version == 6 {
                read_ipv6(bytes)
            } else {
                None
            }
        }
        GRE => read_gre(bytes),
        _ => Some(Carried::Packet(Packet::OtherIp)),
    }
}

/// ```text
///  0                   1                   2                   3
///  C R K S ......... version │ EtherType of what is carried
///  checksum, reserved (if C) │ key (if K) │ sequence number (if S)
/// ```
fn read_gre(bytes: &[u8]) -> Option<Carried<'_>> {
    const CHECKSUM: u16 = 0x8000;
    const ROUTING: u16 = 0x4000;
    const KEY: u16 = 0x2000;
    const SEQUENCE: u16 = 0x1000;
    const VERSION: u16 = 0x0007;
    const TRANSPARENT_ETHERNET: u16 = 0x6558;
    let (flags, rest) = take_u16(bytes)?;
    let (ether_type, rest) = take_u16(rest)?;
    if flags & (VERSION | ROUTING) != 0 {
        // Version 1 carries PPP. GRE routing is obsolete since RFC 2784.
        return Some(Carried::Packet(Packet::OtherIp));
    }
    let optional_bytes = [CHECKSUM, KEY, SEQUENCE]
        .iter()
        .filter(|flag| flags & **flag != 0)
        .count()
        * 4;
    let rest = rest.get(optional_bytes..)?;
    match ether_type {
        TRANSPARENT_ETHERNET => read_from_ether_type(rest.get(12..)?),
        _ => read_ether_type(ether_type, rest),
    }
}
