//! Reads TFTP datagrams (RFC 1350, options of RFC 2347) and the MAC address in file names.
//!
//! Phones load their configuration from files whose names contain their MAC address. One phone
//! requests many names with one MAC; a source that requests many MACs is guessing.

/// Maximum length of a request with all options (RFC 2347), and so of a name.
const MAX_REQUEST: usize = 512;
/// Hexadecimal digits of a MAC address.
const MAC_DIGITS: usize = 12;
/// Prefixes of the MAC in file names, the longest first.
const PREFIXES: [&[u8]; 8] = [
    b"CTLSEP", b"ITLSEP", b"SEP", b"SIP", b"cfg", b"ATA", b"spa", b"gxp",
];

/// A datagram of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packet<'a> {
    /// A request to read or write a file.
    Request(Request<'a>),
    /// A block of a file.
    Data {
        /// The block number, from 1.
        block: u16,
        /// The number of file bytes in the block.
        length: usize,
    },
    /// A block was received. Sent to a server's transfer port, it proves the sender's address,
    /// since only the client was told the port.
    Acknowledgement {
        /// The block number; 0 accepts a write request or options.
        block: u16,
    },
    /// The transfer failed.
    Error {
        /// 1 no such file, 2 access violation.
        code: u16,
    },
    /// A server accepts options (RFC 2347).
    OptionsAccepted,
}

/// A request for a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request<'a> {
    /// Whether the file is to be written.
    pub is_write: bool,
    /// The name as sent: not empty, any bytes but zero.
    pub name: &'a [u8],
    pub mode: Mode,
}

/// The transfer mode of a file (RFC 1350, 1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Text.
    NetAscii,
    /// Bytes.
    Octet,
    /// Mail to a user; obsolete.
    Mail,
    /// Another word, or cut off.
    Other,
}

/// Why a datagram is not TFTP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The datagram ends within its header.
    #[error("tftp packet ends after {0} bytes")]
    Short(usize),
    /// The operation is unknown.
    #[error("unknown tftp operation {0}")]
    Operation(u16),
    /// The name is empty, or does not end within a request's length.
    #[error("tftp name at byte 2 is empty or has no end")]
    Name,
}

/// Reads a datagram to or from a TFTP server, at most its first 512 bytes.
pub fn parse(payload: &[u8]) -> Result<Packet<'_>, ParseError> {
    let too_short = ParseError::Short(payload.len());
    let (operation, rest) = take_u16(payload).ok_or(too_short)?;
    match operation {
        1 => read_request(rest, false),
        2 => read_request(rest, true),
        3 => {
            let (block, data) = take_u16(rest).ok_or(too_short)?;
            Ok(Packet::Data {
                block,
                length: data.len(),
            })
        }
        4 => Ok(Packet::Acknowledgement {
            block: take_u16(rest).ok_or(too_short)?.0,
        }),
        5 => Ok(Packet::Error {
            code: take_u16(rest).ok_or(too_short)?.0,
        }),
        6 => Ok(Packet::OptionsAccepted),
        other => Err(ParseError::Operation(other)),
    }
}

fn read_request(bytes: &[u8], is_write: bool) -> Result<Packet<'_>, ParseError> {
    let bytes = bytes.get(..MAX_REQUEST - 2).unwrap_or(bytes);
    let end = bytes
        .iter()
        .position(|byte| *byte == 0)
        .filter(|end| *end > 0)
        .ok_or(ParseError::Name)?;
    let name = bytes.get(..end).ok_or(ParseError::Name)?;
    // Servers refuse a request without a mode, but its name still counts.
    let mode = bytes
        .get(end + 1..)
        .and_then(|rest| rest.split(|byte| *byte == 0).next());
    Ok(Packet::Request(Request {
        is_write,
        name,
        mode: mode_of(mode.unwrap_or_default()),
    }))
}

/// Parses a transfer mode, ignoring case (RFC 1350, 5).
fn mode_of(word: &[u8]) -> Mode {
    let is_named = |known: &str| word.eq_ignore_ascii_case(known.as_bytes());
    if is_named("octet") {
        Mode::Octet
    } else if is_named("netascii") {
        Mode::NetAscii
    } else if is_named("mail") {
        Mode::Mail
    } else {
        Mode::Other
    }
}

/// The MAC address in the file name of a phone, the first of:
///
/// - twelve hexadecimal digits that stand alone (`0004f2aabbcc.cfg`,
///   `phones/0004f2aabbcc-directory.xml`),
/// - the same after a vendor's prefix (`SEP0004F2AABBCC.cnf.xml`, `CTLSEP…`, `ITLSEP…`,
///   `cfg000b82aabbcc`),
/// - six pairs with the same separator (`00:04:f2:aa:bb:cc`, or `01-00-04-f2-aa-bb-cc` for a
///   network boot).
///
/// Returns `None` for a default file (`000000000000.cfg`) and for the last part of a UUID. Reads
/// the first 512 bytes.
pub fn mac_of(name: &[u8]) -> Option<[u8; 6]> {
    let name = name.get(..MAX_REQUEST).unwrap_or(name);
    let mut begin = 0;
    while let Some(rest) = name.get(begin..)
        && !rest.is_empty()
    {
        let length = rest
            .iter()
            .take_while(|byte| byte.is_ascii_alphanumeric())
            .count();
        let token = rest.get(..length)?;
        let found = match mac_digits_of(token) {
            Some(digits) if !is_end_of_uuid(name, begin) => mac_from(digits),
            _ => None,
        };
        let found = found.or_else(|| separated_mac_at(name, begin));
        if found.is_some_and(|mac| mac != [0; 6]) {
            return found;
        }
        begin += length + 1;
    }
    None
}

/// The digits of a MAC, with or without a vendor's prefix.
fn mac_digits_of(token: &[u8]) -> Option<&[u8]> {
    let before = token.get(..token.len().checked_sub(MAC_DIGITS)?)?;
    let has_valid_prefix = before.is_empty()
        || PREFIXES
            .iter()
            .any(|prefix| prefix.eq_ignore_ascii_case(before));
    token
        .get(before.len()..)
        .filter(|digits| has_valid_prefix && is_hexadecimal(digits))
}

fn is_hexadecimal(digits: &[u8]) -> bool {
    digits.iter().all(u8::is_ascii_hexdigit)
}

/// Whether the digits at `begin` follow four digits between hyphens, as at the end of a UUID.
fn is_end_of_uuid(name: &[u8], begin: usize) -> bool {
    let before = begin.checked_sub(6).and_then(|from| name.get(from..begin));
    before.is_some_and(|before| match before {
        [b'-', group @ .., b'-'] => is_hexadecimal(group),
        _ => false,
    })
}

fn mac_from(digits: &[u8]) -> Option<[u8; 6]> {
    let mut mac = [0; 6];
    for (octet, pair) in mac.iter_mut().zip(digits.chunks(2)) {
        *octet = octet_from(pair)?;
    }
    Some(mac)
}

fn octet_from(pair: &[u8]) -> Option<u8> {
    let [high, low] = *pair.first_chunk()?;
    let digit = |byte: u8| {
        char::from(byte)
            .to_digit(16)
            .and_then(|digit| u8::try_from(digit).ok())
    };
    Some(digit(high)? << 4 | digit(low)?)
}

/// Six pairs that begin here and stand alone. A network boot puts the hardware type 01 before them.
fn separated_mac_at(name: &[u8], begin: usize) -> Option<[u8; 6]> {
    const SEPARATED_MAC_LENGTH: usize = 17;
    let pairs = |begin: usize| {
        let bytes = name.get(begin..begin + SEPARATED_MAC_LENGTH)?;
        let separator = *bytes.get(2).filter(|byte| matches!(byte, b':' | b'-'))?;
        let is_after_pair = begin.checked_sub(1).and_then(|at| name.get(at)) == Some(&separator)
            && begin
                .checked_sub(3)
                .and_then(|at| name.get(at..))
                .and_then(octet_from)
                .is_some();
        let after = name.get(begin + SEPARATED_MAC_LENGTH);
        if after.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == separator) {
            return None;
        }
        let mut mac = [0; 6];
        for (octet, part) in mac.iter_mut().zip(bytes.chunks(3)) {
            let has_separator = part.get(2).is_none_or(|byte| *byte == separator);
            if !has_separator {
                return None;
            }
            *octet = octet_from(part)?;
        }
        Some((mac, is_after_pair))
    };
    if name
        .get(begin..begin + 3)
        .is_some_and(|first| matches!(first, b"01-" | b"01:"))
        && let Some((mac, _)) = pairs(begin + 3)
    {
        return Some(mac);
    }
    pairs(begin).and_then(|(mac, is_after_pair)| (!is_after_pair).then_some(mac))
}

fn take_u16(bytes: &[u8]) -> Option<(u16, &[u8])> {
    let (number, rest) = bytes.split_first_chunk()?;
    Some((u16::from_be_bytes(*number), rest))
}

#[cfg(test)]
#[path = "tftp_tests.rs"]
mod tests;
