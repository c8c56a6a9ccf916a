//! A captured frame.

use log_format::time::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    /// The capture time, in nanoseconds if the source provides them.
    pub at: Timestamp,
    pub link: LinkType,
    pub bytes: &'a [u8],
    /// The length on the wire.
    pub original_length: u32,
    /// The frame's number in its capture, from 1.
    pub number: u64,
}

/// The type of a frame's first header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkType {
    Ethernet,
    /// The header of Linux's `any` device, version 1.
    LinuxCooked,
    /// The header of Linux's `any` device, version 2.
    LinuxCooked2,
    /// An IP header.
    RawIp,
    /// An address family of four bytes, in either byte order.
    Loopback,
    /// Another type, which is not decoded.
    Other(i32),
}

impl LinkType {
    /// Converts the number from libpcap: a DLT or a LINKTYPE, which are the same for these types.
    pub const fn from_number(number: i32) -> Self {
        match number {
            1 => Self::Ethernet,
            113 => Self::LinuxCooked,
            276 => Self::LinuxCooked2,
            12 | 14 | 101 | 228 | 229 => Self::RawIp,
            0 | 108 => Self::Loopback,
            other => Self::Other(other),
        }
    }
}
