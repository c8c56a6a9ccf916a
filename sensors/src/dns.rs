//! Reads DNS datagrams as far as detection needs (RFC 1035, RFC 6891).
//!
//! Only the header, the first question and the UDP size of a query are read. A compression pointer
//! in the first question has nothing before it to point to, so it is an error, and no loop can
//! occur.

/// Maximum length of a name with its length bytes (RFC 1035, 2.3.4).
const MAX_NAME: usize = 255;
/// The number of additional records that are searched for a query's OPT record. In legitimate
/// queries it is the only one, or is followed by a signature.
const MAX_ADDITIONAL: u16 = 4;
const HEADER_BYTES: usize = 12;
const OPT_RECORD_TYPE: u16 = 41;

/// A DNS message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet<'a> {
    /// The number that links query and response.
    pub id: u16,
    pub direction: Direction,
    /// The OPCODE; 0 is a standard query.
    pub operation: u8,
    /// The first question. A refusal may omit it.
    pub question: Option<Question<'a>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Query {
        /// The RD flag: the client asks for recursion.
        is_recursive: bool,
        /// The longest response that the client accepts over UDP; `None` stands for 512 bytes.
        udp_size: Option<u16>,
    },
    Response {
        /// The four-bit code of the header: 0 no error, 3 no such name, 5 refused.
        code: u8,
        /// The response was cut off, so that the client repeats the query over TCP.
        is_truncated: bool,
        /// Number of records in the answer section, by the header.
        answers: u16,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Question<'a> {
    pub name: Name<'a>,
    /// QTYPE: 1 A, 16 TXT, 28 AAAA, 255 ANY.
    pub kind: u16,
    /// QCLASS: 1 is the Internet.
    pub class: u16,
}

impl Question<'_> {
    /// Whether the question asks for all records, which amplifies most.
    pub const fn is_any(&self) -> bool {
        self.kind == 255
    }
}

/// A name in wire format, at most 255 bytes, without pointers. The root is one byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Name<'a>(&'a [u8]);

impl<'a> Name<'a> {
    /// The bytes in wire format, the last one zero. Letters keep their case.
    pub const fn wire(&self) -> &'a [u8] {
        self.0
    }

    /// The labels, the leftmost first; the root has none.
    pub fn labels(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (length, after) = rest.split_first().filter(|(length, _)| **length > 0)?;
            let (label, after) = after.split_at_checked(usize::from(*length))?;
            rest = after;
            Some(label)
        })
    }

    /// The last `count` labels of the name, which random subdomains have in common.
    pub fn suffix(&self, count: usize) -> Self {
        let mut skip = self.labels().count().saturating_sub(count);
        let mut rest = self.0;
        while skip > 0
            && let Some((length, after)) = rest.split_first()
            && let Some(after) = after.get(usize::from(*length)..)
        {
            rest = after;
            skip -= 1;
        }
        Self(rest)
    }
}

/// Why a datagram is not DNS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// The datagram ends within the header or the question.
    #[error("dns message ends after {0} bytes")]
    Short(usize),
    /// A label of the first question is longer than 63 bytes or a pointer, or the name is too long.
    #[error("invalid dns name at byte {0}")]
    Name(usize),
}

/// Reads a UDP payload: at most the header, one question of 259 bytes and four short records.
pub fn parse(payload: &[u8]) -> Result<Packet<'_>, ParseError> {
    let too_short = ParseError::Short(payload.len());
    let (header, rest) = payload
        .split_first_chunk::<HEADER_BYTES>()
        .ok_or(too_short)?;
    let [i0, i1, flags, more_flags, q0, q1, a0, a1, n0, n1, d0, d1] = *header;
    let be_u16 = |high, low| u16::from_be_bytes([high, low]);
    let (question, rest) = if be_u16(q0, q1) == 0 {
        (None, rest)
    } else {
        let (question, rest) = read_question(rest, payload.len())?;
        (Some(question), rest)
    };
    let answers = be_u16(a0, a1);
    let direction = if flags & 0x80 == 0 {
        // A query has no other records before the additional ones. If it does, they are not read.
        let is_plain = be_u16(q0, q1) == 1 && answers == 0 && be_u16(n0, n1) == 0;
        let udp_size = if is_plain {
            find_udp_size(rest, be_u16(d0, d1))
        } else {
            None
        };
        Direction::Query {
            is_recursive: flags & 1 != 0,
            udp_size,
        }
    } else {
        Direction::Response {
            code: more_flags & 0x0f,
            is_truncated: flags & 2 != 0,
            answers,
        }
    };
    Ok(Packet {
        id: be_u16(i0, i1),
        direction,
        operation: flags >> 3 & 0x0f,
        question,
    })
}

fn read_question(bytes: &[u8], total: usize) -> Result<(Question<'_>, &[u8]), ParseError> {
    let too_short = ParseError::Short(total);
    let mut length = 0;
    loop {
        let label = usize::from(*bytes.get(length).ok_or(too_short)?);
        // Two high bits mark a pointer or an obsolete label type (RFC 6891, 5).
        if label > 63 || length + 1 + label > MAX_NAME {
            return Err(ParseError::Name(HEADER_BYTES + length));
        }
        length += 1 + label;
        if label == 0 {
            break;
        }
    }
    let (name, rest) = bytes.split_at_checked(length).ok_or(too_short)?;
    let (kind, rest) = take_u16(rest).ok_or(too_short)?;
    let (class, rest) = take_u16(rest).ok_or(too_short)?;
    Ok((
        Question {
            name: Name(name),
            kind,
            class,
        },
        rest,
    ))
}

/// The class of the OPT record (RFC 6891, 6.1.2).
fn find_udp_size(mut bytes: &[u8], records: u16) -> Option<u16> {
    for _ in 0..records.min(MAX_ADDITIONAL) {
        let (is_root, rest) = skip_name(bytes)?;
        let (kind, rest) = take_u16(rest)?;
        let (class, rest) = take_u16(rest)?;
        if kind == OPT_RECORD_TYPE && is_root {
            return Some(class);
        }
        let (length, rest) = take_u16(rest.get(4..)?)?;
        bytes = rest.get(usize::from(length)..)?;
    }
    None
}

/// Skips a name, which may end with a pointer. Returns whether it is the root, and the bytes after
/// it.
fn skip_name(mut bytes: &[u8]) -> Option<(bool, &[u8])> {
    let is_root = bytes.first() == Some(&0);
    let mut left = MAX_NAME;
    loop {
        let (length, rest) = bytes.split_first()?;
        match *length {
            0 => return Some((is_root, rest)),
            192.. => return Some((is_root, rest.get(1..)?)),
            length => {
                left = left.checked_sub(1 + usize::from(length))?;
                bytes = rest.get(usize::from(length)..)?;
            }
        }
    }
}

fn take_u16(bytes: &[u8]) -> Option<(u16, &[u8])> {
    let (number, rest) = bytes.split_first_chunk()?;
    Some((u16::from_be_bytes(*number), rest))
}

#[cfg(test)]
#[path = "dns_tests.rs"]
mod tests;
