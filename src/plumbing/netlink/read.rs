//! Parses the kernel's answers, and checks every length in them.

use std::fmt;
use std::net::IpAddr;

use super::{ALIGNMENT, HEADER_BYTES};

/// Masks the upper bits of an attribute's type, which are flags for nesting and byte order.
const TYPE_MASK: u16 = 0x3fff;
/// `NLMSG_ERROR`
const ERROR: u16 = 2;
/// `NLMSG_DONE`
const DONE: u16 = 3;
/// `NLM_F_DUMP_INTR`
const DUMP_INTERRUPTED: u16 = 0x10;

/// An answer that does not follow the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Malformed;

impl fmt::Display for Malformed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("answer of the kernel is cut off within a message")
    }
}

impl std::error::Error for Malformed {}

/// One message of the kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Message<'a> {
    pub kind: u16,
    /// The sequence number of the request that this message answers.
    pub sequence: u32,
    pub body: Body<'a>,
    /// Whether the list changed during the dump that this message belongs to.
    pub interrupted: bool,
}

/// The contents of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Body<'a> {
    /// The kernel accepted the request.
    Acknowledged,
    /// The kernel refused the request, with this errno.
    Refused(i32),
    /// The end of a dump.
    Done,
    /// An object: the fixed structure of its protocol, then its attributes.
    Payload(&'a [u8]),
}

/// The messages of one datagram.
pub struct Messages<'a>(pub &'a [u8]);

impl<'a> Iterator for Messages<'a> {
    type Item = Result<Message<'a>, Malformed>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let message = split_message(self.0);
        self.0 = message.map_or(&[], |(_, rest)| rest);
        Some(message.map(|(message, _)| message))
    }
}

/// Splits a datagram into its first message and the rest.
fn split_message(datagram: &[u8]) -> Result<(Message<'_>, &[u8]), Malformed> {
    let length = native_u32(datagram).ok_or(Malformed)?;
    let length = usize::try_from(length).map_err(|_| Malformed)?;
    let message = datagram.get(..length).ok_or(Malformed)?;
    let rest = datagram
        .get(length.next_multiple_of(ALIGNMENT)..)
        .unwrap_or_default();
    let kind = message.get(4..).and_then(native_u16).ok_or(Malformed)?;
    let flags = message.get(6..).and_then(native_u16).ok_or(Malformed)?;
    let sequence = message.get(8..).and_then(native_u32).ok_or(Malformed)?;
    let payload = message.get(HEADER_BYTES..).ok_or(Malformed)?;
    let body = match kind {
        ERROR | DONE => match (native_u32(payload).unwrap_or(0).cast_signed(), kind) {
            (0, ERROR) => Body::Acknowledged,
            (0.., _) => Body::Done,
            (negative, _) => Body::Refused(negative.saturating_neg()),
        },
        _ => Body::Payload(payload),
    };
    let interrupted = flags & DUMP_INTERRUPTED != 0;
    Ok((
        Message {
            kind,
            sequence,
            body,
            interrupted,
        },
        rest,
    ))
}

/// An iterator over attributes. It ends at the first truncated one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attributes<'a>(&'a [u8]);

impl<'a> Iterator for Attributes<'a> {
    type Item = (u16, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        let length = usize::from(native_u16(self.0)?);
        let kind = native_u16(self.0.get(2..)?)? & TYPE_MASK;
        let value = self.0.get(4..length)?;
        self.0 = self
            .0
            .get(length.next_multiple_of(ALIGNMENT)..)
            .unwrap_or_default();
        Some((kind, value))
    }
}

impl<'a> Attributes<'a> {
    /// The value of the first attribute of a type.
    pub fn value(mut self, kind: u16) -> Option<&'a [u8]> {
        self.find(|(other, _)| *other == kind)
            .map(|(_, value)| value)
    }

    pub const fn of(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// The attributes inside the first attribute of a type; none if it is not there.
    pub fn nested(self, kind: u16) -> Self {
        Self(self.value(kind).unwrap_or_default())
    }

    /// The value of a string attribute, without its terminating NUL.
    pub fn text(self, kind: u16) -> Option<&'a str> {
        let value = self.value(kind)?;
        let text = value.split(|byte| *byte == 0).next()?;
        std::str::from_utf8(text).ok()
    }

    /// The value of a big-endian `u32` attribute.
    pub fn be_u32(self, kind: u16) -> Option<u32> {
        Some(u32::from_be_bytes(*self.value(kind)?.first_chunk()?))
    }

    /// The value of a `u32` attribute in native byte order.
    pub fn ne_u32(self, kind: u16) -> Option<u32> {
        native_u32(self.value(kind)?)
    }

    /// The value of a big-endian `u64` attribute.
    pub fn be_u64(self, kind: u16) -> Option<u64> {
        Some(u64::from_be_bytes(*self.value(kind)?.first_chunk()?))
    }

    pub fn address(self, kind: u16) -> Option<IpAddr> {
        let value = self.value(kind)?;
        let v4 = <[u8; 4]>::try_from(value).map(IpAddr::from);
        v4.or_else(|_| <[u8; 16]>::try_from(value).map(IpAddr::from))
            .ok()
    }
}

/// The value of the first attribute of a type in these bytes.
pub fn attribute(bytes: &[u8], kind: u16) -> Option<&[u8]> {
    Attributes(bytes).value(kind)
}

/// Converts a string attribute without its terminating NUL. The attribute may be missing, and need
/// not be UTF-8.
pub fn read_string(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default())
        .trim_end_matches('\0')
        .to_owned()
}

pub(super) fn native_u16(bytes: &[u8]) -> Option<u16> {
    Some(u16::from_ne_bytes(*bytes.first_chunk()?))
}

pub(super) fn native_u32(bytes: &[u8]) -> Option<u32> {
    Some(u32::from_ne_bytes(*bytes.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An error message of the kernel about request 7.
    fn answer(errno: i32) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.extend_from_slice(&36_u32.to_ne_bytes());
        bytes.extend_from_slice(&ERROR.to_ne_bytes());
        bytes.extend_from_slice(&0_u16.to_ne_bytes());
        bytes.extend_from_slice(&7_u32.to_ne_bytes());
        bytes.extend_from_slice(&99_u32.to_ne_bytes());
        bytes.extend_from_slice(&errno.to_ne_bytes());
        bytes.resize(36, 0);
        bytes
    }

    #[test]
    fn an_error_of_zero_is_an_acknowledgement() {
        let datagram = [answer(0), answer(-17)].concat();
        let bodies: Vec<(u32, Body<'_>)> = Messages(&datagram)
            .map(|message| {
                message
                    .map(|message| (message.sequence, message.body))
                    .unwrap()
            })
            .collect();
        assert_eq!(bodies, [(7, Body::Acknowledged), (7, Body::Refused(17))]);
    }

    #[test]
    fn a_datagram_cut_anywhere_neither_panics_nor_goes_on_for_ever() {
        let datagram = [answer(0), answer(-2)].concat();
        for length in 0..datagram.len() {
            let messages: Vec<_> = Messages(&datagram[..length]).collect();
            assert!(messages.len() <= 2, "{length}");
        }
        let zeros = [0; 64];
        assert_eq!(Messages(&zeros).count(), 1);
        assert_eq!(Attributes(&zeros).count(), 0);
    }

    #[test]
    fn attributes_with_a_wrong_length_end_the_list() {
        for length in [0_u16, 3, 9, u16::MAX] {
            let mut bytes = length.to_ne_bytes().to_vec();
            bytes.extend_from_slice(&[1, 0, 0, 0, 0, 1]);
            assert_eq!(Attributes(&bytes).count(), 0, "{length}");
        }
    }
}
