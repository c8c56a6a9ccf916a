//! A whole message, as slices of the datagram.

use crate::address::NameAddr;
use crate::auth::{Challenge, Credentials};
use crate::defect::{Defect, Defects, ErrorKind, ParseError};
use crate::few::HeaderValues;
use crate::header::{self, HeaderName, Headers};
use crate::start_line::{self, StartLine};
use crate::via::{Branch, Via};
use crate::{scan, spelling};

/// The headers must end within this many bytes. A UDP datagram holds at most 65,507, and SIP
/// servers read as much over TCP. So a header that a server finds is found here too, however many
/// come before it.
pub const MAX_SCANNED: usize = 65_535;
const _: () = assert!(
    MAX_SCANNED <= u16::MAX as usize,
    "a place in the headers has 16 bits"
);
/// Headers that may appear several times. Of Via and Contact, only the first is needed.
const REPEATABLE: u16 = HeaderName::Via.bit()
    | HeaderName::Contact.bit()
    | HeaderName::UserAgent.bit()
    | HeaderName::Authorization.bit()
    | HeaderName::WwwAuthenticate.bit();
/// Headers that every message needs (RFC 3261, 8.1.1).
const MANDATORY: u16 = HeaderName::Via.bit()
    | HeaderName::From.bit()
    | HeaderName::To.bit()
    | HeaderName::CallId.bit()
    | HeaderName::CSeq.bit();

/// A request or a response. Its headers are parsed when they are asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message<'a> {
    pub start: StartLine<'a>,
    pub defects: Defects,
    /// Every User-Agent header.
    pub user_agents: HeaderValues<'a>,
    header_block: &'a [u8],
    body: &'a [u8],
    /// Start and end in the block of the first value of each kind, with its blanks. Most values are
    /// never read; the others are trimmed when they are.
    value_ranges: [(u16, u16); HeaderName::Other as usize + 1],
    /// Bit sets of the header kinds that appear, and of the kinds that appear more than once.
    present: u16,
    repeated: u16,
}

/// The value of a CSeq header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CSeq<'a> {
    /// Counts the requests of a dialog.
    pub number: u32,
    /// The request's method; in a response, that of the request it answers.
    pub method: &'a [u8],
}

/// Reads one datagram.
#[inline]
pub fn parse(datagram: &[u8]) -> Result<Message<'_>, ParseError> {
    // A test uses this panic to show that a host survives a bug in the parser. Release builds omit
    // it.
    #[cfg(not(fuzzing))]
    debug_assert!(
        !datagram.starts_with(b"OPTIONS sip:planted-panic@"),
        "a planted panic"
    );
    let (scanned, beyond) = scan::split(datagram, MAX_SCANNED);
    // Line ends before the start line are ignored (RFC 3261, 7.5).
    let leading_line_ends = scan::find_where(scanned, |byte| !matches!(byte, b'\r' | b'\n'))
        .ok_or(ParseError {
            kind: ErrorKind::Empty,
            offset: 0,
        })?;
    let (_, text) = scan::split(scanned, leading_line_ends);
    let line_end = scan::find(text, b'\n').map_or(text.len(), |feed| feed + 1);
    let (line, block) = scan::split(text, line_end);
    let start = start_line::parse(line).map_err(|kind| ParseError {
        kind,
        offset: leading_line_ends,
    })?;

    // The message is filled in place, since copying it would stall on the many small writes.
    let mut parsed = Ok(Message::new(start, block));
    if let Ok(message) = &mut parsed {
        let version = start.version();
        if version != b"SIP/2.0" && !version.eq_ignore_ascii_case(b"SIP/2.0") {
            message.defects.record(Defect::Version, leading_line_ends);
        }
        if message.read_headers_fast().is_none() {
            let at_end = if beyond.is_empty() {
                Defect::Unfinished
            } else {
                Defect::TooLong
            };
            message.read_headers(leading_line_ends + line.len(), at_end);
        }
        message.finish_and_validate(leading_line_ends + line.len(), datagram);
    }
    parsed
}

impl<'a> Message<'a> {
    const fn new(start: StartLine<'a>, block: &'a [u8]) -> Self {
        Self {
            start,
            defects: Defects::new(),
            user_agents: HeaderValues {
                first: None,
                others: &[],
                name: HeaderName::UserAgent,
            },
            header_block: block,
            body: &[],
            value_ranges: [(0, 0); _],
            present: 0,
            repeated: 0,
        }
    }

    /// Fast path: reads the headers, and returns `None` at the first defect or folded line.
    #[inline(always)]
    fn read_headers_fast(&mut self) -> Option<()> {
        let block = self.header_block;
        let mut start = 0;
        let mut present = 0;
        let mut base = 0;
        while base < block.len() {
            let mut line_feed_mask = scan::line_feed_mask_from(block, base);
            while line_feed_mask != 0 {
                let end = base + line_feed_mask.trailing_zeros() as usize + 1;
                // Clears the lowest set bit, which is the line feed that was just used.
                line_feed_mask &= line_feed_mask - 1;
                let (kind, value_offset) = match spelling::read(block.get(start..)?) {
                    Some(spelling) => (spelling.name, start + usize::from(spelling.length)),
                    None => match block.get(start..end)? {
                        b"\r\n" | b"\n" => {
                            self.header_block = block.get(..end)?;
                            self.present = present;
                            return Some(());
                        }
                        [b' ' | b'\t', ..] => return None,
                        line => header::read(line)
                            .map(|(name, value_offset)| (name.kind(), end - value_offset.len()))?,
                    },
                };
                // All unknown headers write to one spare slot, which saves a branch.
                let bit = kind.bit() & !HeaderName::Other.bit();
                if present & bit == 0 {
                    *self.value_ranges.get_mut(kind as usize)? = (value_offset as u16, end as u16);
                    present |= bit;
                } else if REPEATABLE & bit != 0 {
                    self.repeated |= bit;
                } else {
                    return None;
                }
                start = end;
            }
            base += scan::BLOCK;
        }
        None
    }

    /// Reads any headers. `at_end` is the defect if they end without a blank line.
    #[cold]
    fn read_headers(&mut self, block_offset: usize, at_end: Defect) {
        self.repeated = 0;
        let mut headers = Headers::new(self.header_block);
        let mut present = 0;
        while let Some((lines, offset)) = headers.next_lines() {
            let Some((name, value)) = header::read(lines) else {
                self.defects
                    .record(Defect::HeaderLine, block_offset + offset);
                continue;
            };
            let kind = name.kind();
            if kind == HeaderName::Other {
                continue;
            }
            if present & kind.bit() != 0 {
                self.record_repeated(kind, block_offset + offset);
            } else if let Some(range) = self.value_ranges.get_mut(kind as usize) {
                let end = offset + lines.len();
                *range = ((end - value.len()) as u16, end as u16);
                present |= kind.bit();
            }
        }
        self.present = present;
        if !headers.is_finished() {
            self.defects.record(at_end, block_offset + headers.offset());
        }
        self.header_block = scan::split(self.header_block, headers.offset()).0;
    }

    /// Records that a header of this kind appears more than once.
    fn record_repeated(&mut self, kind: HeaderName, offset: usize) {
        self.repeated |= kind.bit();
        if REPEATABLE & kind.bit() == 0 {
            self.defects.record(Defect::Repeated, offset);
        }
    }

    /// Checks the message as a whole.
    #[inline(always)]
    fn finish_and_validate(&mut self, block_offset: usize, datagram: &'a [u8]) {
        let end = block_offset + self.header_block.len();
        self.body = scan::split(datagram, end).1;
        self.user_agents = self.values(HeaderName::UserAgent);
        if self.present & MANDATORY != MANDATORY {
            self.defects.record(Defect::MissingHeader, end);
        }
        let is_short =
            |length: Option<u32>| length.is_none_or(|length| self.body.len() < length as usize);
        // Most messages have no body.
        let is_zero = |value: &[u8]| value == b" 0\r\n";
        if self
            .untrimmed(HeaderName::ContentLength)
            .is_some_and(|value| !is_zero(value))
            && is_short(self.content_length())
        {
            self.defects.record(Defect::ContentLength, end);
        }
    }

    /// The first value of a kind, with its blanks and its line end.
    #[inline]
    fn untrimmed(&self, kind: HeaderName) -> Option<&'a [u8]> {
        if self.present & kind.bit() == 0 {
            return None;
        }
        let (start, end) = *self.value_ranges.get(kind as usize)?;
        self.header_block.get(usize::from(start)..usize::from(end))
    }

    /// The first value of a kind.
    #[inline(always)]
    fn value(&self, kind: HeaderName) -> Option<&'a [u8]> {
        Some(match self.untrimmed(kind)? {
            [b' ', value @ .., b'\r', b'\n'] => scan::trim(value),
            value => scan::trim(value),
        })
    }

    /// All values of a kind.
    #[inline(always)]
    fn values(&self, kind: HeaderName) -> HeaderValues<'a> {
        let is_repeated = self.repeated & kind.bit() != 0;
        let first = if is_repeated {
            self.value_ranges.get(kind as usize)
        } else {
            None
        };
        let others = first.map_or(&[][..], |(_, end)| {
            scan::split(self.header_block, usize::from(*end)).1
        });
        HeaderValues {
            first: self.value(kind),
            others,
            name: kind,
        }
    }

    /// The method of a request.
    pub const fn method(&self) -> Option<&'a [u8]> {
        match self.start {
            StartLine::Request { method, .. } => Some(method),
            StartLine::Response { .. } => None,
        }
    }

    /// The status code of a response.
    pub const fn status(&self) -> Option<u16> {
        match self.start {
            StartLine::Request { .. } => None,
            StartLine::Response { status, .. } => Some(status),
        }
    }

    /// The first hop of the Via header.
    pub fn via(&self) -> Option<Via<'a>> {
        self.value(HeaderName::Via).map(Via::read)
    }

    /// The branch of the first hop.
    pub fn branch(&self) -> Option<&'a [u8]> {
        self.checked_branch().value
    }

    /// The branch of the first hop, and whether that hop may divert or disguise the response.
    pub fn checked_branch(&self) -> Branch<'a> {
        self.value(HeaderName::Via)
            .map(Via::branch_of)
            .unwrap_or_default()
    }

    /// The sender.
    #[inline(always)]
    pub fn from(&self) -> Option<NameAddr<'a>> {
        self.value(HeaderName::From).map(NameAddr::read)
    }

    /// The receiver; for a REGISTER, the address of record.
    #[inline(always)]
    pub fn to(&self) -> Option<NameAddr<'a>> {
        self.value(HeaderName::To).map(NameAddr::read)
    }

    /// Identifies the call, or a client's registrations.
    #[inline]
    pub fn call_id(&self) -> Option<&'a [u8]> {
        self.value(HeaderName::CallId)
    }

    /// Number and method of the request.
    #[inline]
    pub fn cseq(&self) -> Option<CSeq<'a>> {
        let value = self.value(HeaderName::CSeq)?;
        read_cseq_fast(value).or_else(|| read_cseq_general(value))
    }

    /// The first address at which a client can be reached.
    pub fn contact(&self) -> Option<NameAddr<'a>> {
        self.untrimmed(HeaderName::Contact)
            .map(|value| NameAddr::read(scan::trim(scan::split_unquoted(value, b',').0)))
    }

    /// Every address of every Contact header.
    pub fn contacts(&self) -> impl Iterator<Item = NameAddr<'a>> + use<'a> {
        let headers = self
            .headers()
            .filter(|header| HeaderName::read(header.name) == HeaderName::Contact);
        headers.flat_map(|header| {
            let mut rest = header.value;
            std::iter::from_fn(move || {
                if rest.is_empty() {
                    return None;
                }
                let (first, others) = scan::split_unquoted(rest, b',');
                rest = others;
                Some(NameAddr::read(scan::trim(first)))
            })
        })
    }

    /// The seconds after which a call ends unless it is refreshed (RFC 4028, 4).
    pub fn session_expires(&self) -> Option<u32> {
        let is_named = |name: &[u8]| {
            name.eq_ignore_ascii_case(b"session-expires") || matches!(name, b"x" | b"X")
        };
        let header = self.headers().find(|header| is_named(header.name))?;
        scan::parse_decimal(scan::trim(scan::split_unquoted(header.value, b';').0))
    }

    /// The Expires header in seconds, if it is a number.
    pub fn expires(&self) -> Option<u32> {
        self.value(HeaderName::Expires)
            .and_then(scan::parse_decimal)
    }

    /// The Content-Length, if it is a number.
    pub fn content_length(&self) -> Option<u32> {
        self.value(HeaderName::ContentLength)
            .and_then(scan::parse_decimal)
    }

    /// The first Server header.
    pub fn server(&self) -> Option<&'a [u8]> {
        self.value(HeaderName::Server)
    }

    /// Whether there is an Authorization or Proxy-Authorization header of any scheme.
    pub const fn has_credentials(&self) -> bool {
        self.present & HeaderName::Authorization.bit() != 0
    }

    /// The first digest credentials.
    pub fn credentials(&self) -> Option<Credentials<'a>> {
        self.all_credentials().next()
    }

    /// All digest credentials: one for each realm on the way.
    #[inline]
    pub fn all_credentials(&self) -> impl Iterator<Item = Credentials<'a>> + '_ {
        self.values(HeaderName::Authorization)
            .iter()
            .filter_map(Credentials::read)
    }

    /// The first digest challenge.
    pub fn challenge(&self) -> Option<Challenge<'a>> {
        self.all_challenges().next()
    }

    /// All digest challenges: one for each algorithm.
    #[inline]
    pub fn all_challenges(&self) -> impl Iterator<Item = Challenge<'a>> + '_ {
        self.values(HeaderName::WwwAuthenticate)
            .iter()
            .filter_map(Challenge::read)
    }

    /// Every header in order, known or not.
    pub fn headers(&self) -> Headers<'a> {
        Headers::new(self.header_block)
    }

    /// What follows the blank line.
    pub const fn body(&self) -> &'a [u8] {
        self.body
    }
}

/// Reads the usual form: up to nine digits, which always fit, one blank and a method.
#[inline]
fn read_cseq_fast(value: &[u8]) -> Option<CSeq<'_>> {
    const DIGITS: usize = 9;
    let mut number = 0;
    for (index, byte) in value.iter().take(DIGITS + 1).enumerate() {
        match byte {
            b'0'..=b'9' if index < DIGITS => number = number * 10 + u32::from(byte - b'0'),
            b' ' if index > 0 => {
                let method = value.get(index + 1..)?;
                return method
                    .first()
                    .is_some_and(|first| *first > b' ')
                    .then_some(CSeq { number, method });
            }
            _ => return None,
        }
    }
    None
}

#[cold]
fn read_cseq_general(value: &[u8]) -> Option<CSeq<'_>> {
    let end = scan::find_where(value, scan::is_blank).unwrap_or(value.len());
    let (number, method) = scan::split(value, end);
    Some(CSeq {
        number: scan::parse_decimal(number)?,
        method: scan::trim(method),
    })
}

#[cfg(test)]
#[path = "message_tests.rs"]
mod tests;
