//! Defects of a message, and errors that make it unreadable.

use std::fmt;

/// Why a datagram cannot be read as SIP, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParseError {
    pub kind: ErrorKind,
    /// The byte offset of the error in the datagram.
    pub offset: usize,
}

/// Why a datagram cannot be read as SIP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// Nothing, or only line ends.
    Empty,
    /// The first line is not a start line of SIP: another protocol, or noise.
    NotSip,
    /// The method contains a character that is not allowed in a token.
    Method,
    /// The status code is not three digits from 100 to 699.
    StatusCode,
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            ErrorKind::Empty => "read an empty datagram",
            ErrorKind::NotSip => "read something that is not sip",
            ErrorKind::Method => "read a method that is no token",
            ErrorKind::StatusCode => "read a status code outside 100 to 699",
        };
        write!(f, "{what} at byte {}", self.offset)
    }
}

impl std::error::Error for ParseError {}

/// A defect of a message that can still be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u16)]
pub enum Defect {
    /// The version is not `SIP/2.0`.
    Version = 1,
    /// A header line has no colon, or nothing before it.
    HeaderLine = 1 << 1,
    /// The datagram ends before the blank line. The capture or its sender cut it off.
    Unfinished = 1 << 2,
    /// The headers do not end within [`MAX_SCANNED`](crate::MAX_SCANNED) bytes.
    TooLong = 1 << 3,
    /// A header that may appear only once is repeated. The first one counts.
    Repeated = 1 << 4,
    /// Via, From, To, Call-ID or CSeq is missing.
    MissingHeader = 1 << 5,
    /// The body is shorter than the Content-Length, or the Content-Length is no number.
    ContentLength = 1 << 6,
}

/// All defects of a message, and the offset of the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Defects {
    seen: u16,
    first: Option<(Defect, usize)>,
}

impl Defects {
    pub(crate) const fn new() -> Self {
        Self {
            seen: 0,
            first: None,
        }
    }

    /// Records a defect at a byte offset in the datagram.
    pub(crate) fn record(&mut self, defect: Defect, offset: usize) {
        self.seen |= defect as u16;
        self.first = self.first.or(Some((defect, offset)));
    }

    pub const fn has(self, defect: Defect) -> bool {
        self.seen & defect as u16 != 0
    }

    pub const fn is_empty(self) -> bool {
        self.seen == 0
    }

    /// The first defect and its byte offset in the datagram.
    pub const fn first(self) -> Option<(Defect, usize)> {
        self.first
    }
}
