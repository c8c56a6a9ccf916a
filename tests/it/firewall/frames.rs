//! Builds Ethernet frames byte by byte.

use std::net::IpAddr;

/// Protocol numbers, also used as next headers.
pub(crate) const HOP_BY_HOP: u8 = 0;
pub(crate) const TCP: u8 = 6;
pub(crate) const UDP: u8 = 17;
pub(crate) const FRAGMENT: u8 = 44;
pub(crate) const ICMP: u8 = 1;

/// The fields of a frame.
#[derive(Debug, Clone)]
pub(crate) struct Packet {
    pub(crate) source: IpAddr,
    /// Types of the VLAN tags, outermost first.
    pub(crate) tags: Vec<u16>,
    /// 32-bit words of IPv4 options.
    pub(crate) options: u8,
    /// IPv6 extension headers: type, and the bytes after the next-header field.
    pub(crate) extensions: Vec<(u8, [u8; 7])>,
    /// IPv4 flags and fragment offset, in units of 8 bytes.
    pub(crate) offset: u16,
    pub(crate) protocol: u8,
    pub(crate) port: u16,
}

impl Packet {
    /// A plain UDP packet.
    pub(crate) fn new(source: &str, port: u16) -> Self {
        Self {
            source: source.parse().unwrap(),
            tags: Vec::new(),
            options: 0,
            extensions: Vec::new(),
            offset: 0,
            protocol: UDP,
            port,
        }
    }

    /// The frame on the wire.
    pub(crate) fn frame(&self) -> Vec<u8> {
        let mut frame = vec![2; 12];
        for tag in &self.tags {
            frame.extend(tag.to_be_bytes());
            frame.extend([0, 7]);
        }
        match self.source {
            IpAddr::V4(source) => {
                frame.extend([8, 0, 0x45 + self.options, 0, 0, 60, 0, 1]);
                frame.extend(self.offset.to_be_bytes());
                frame.extend([64, self.protocol, 0, 0]);
                frame.extend(source.octets());
                frame.extend([10, 77, 0, 1]);
                frame.extend(vec![1; 4 * usize::from(self.options)]);
            }
            IpAddr::V6(source) => {
                let mut next = self
                    .extensions
                    .iter()
                    .map(|(kind, _)| *kind)
                    .chain([self.protocol]);
                frame.extend([0x86, 0xdd, 0x60, 0, 0, 0, 0, 40, next.next().unwrap(), 64]);
                frame.extend(source.octets());
                frame.extend([0xfd; 16]);
                for ((_, rest), next) in self.extensions.iter().zip(next) {
                    frame.push(next);
                    frame.extend(rest);
                }
            }
        }
        frame.extend(5060_u16.to_be_bytes());
        frame.extend(self.port.to_be_bytes());
        frame.resize(frame.len() + 24, 0);
        frame
    }
}
