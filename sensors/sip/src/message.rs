//! A whole message, as slices of the datagram.

use crate::address::NameAddr;
use crate::auth::{Challenge, Credentials};
use crate::defect::{Defect, Defects, ErrorKind, ParseError};
use crate::few::Few;
use crate::header::{self, HeaderName, Headers};
use crate::scan;
use crate::start_line::{self, StartLine};
use crate::via::Via;

/// The headers must end within this many bytes. A UDP datagram holds at most 65,507, and SIP
/// servers read as much over TCP. So a header that a server finds is found here too, however many
/// come before it.
pub const MAX_SCANNED: usize = 65_535;
/// User agents, credentials or challenges that are stored. More are searched when needed.
const MAX_VALUES: usize = 4;

/// A request or a response. Its headers are parsed when they are asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message<'a> {
    /// The first line.
    pub start: StartLine<'a>,
    /// Its defects.
    pub defects: Defects,
    /// Every User-Agent header.
    pub user_agents: Few<'a, MAX_VALUES>,
    block: &'a [u8],
    body: &'a [u8],
    via: Option<&'a [u8]>,
    from: Option<&'a [u8]>,
    to: Option<&'a [u8]>,
    call_id: Option<&'a [u8]>,
    cseq: Option<&'a [u8]>,
    contact: Option<&'a [u8]>,
    expires: Option<&'a [u8]>,
    content_length: Option<&'a [u8]>,
    server: Option<&'a [u8]>,
    credentials: Few<'a, MAX_VALUES>,
    challenges: Few<'a, MAX_VALUES>,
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
pub fn parse(datagram: &[u8]) -> Result<Message<'_>, ParseError> {
    // A test shows with this that a host survives a defect here. A release does not have it.
    #[cfg(not(fuzzing))]
    debug_assert!(!datagram.starts_with(b"OPTIONS sip:planted-panic@"), "a planted panic");
    let (scanned, beyond) = scan::split(datagram, MAX_SCANNED);
    // Line ends before the start line are ignored (RFC 3261, 7.5).
    let blank = scan::find_where(scanned, |byte| !matches!(byte, b'\r' | b'\n'))
        .ok_or(ParseError { kind: ErrorKind::Empty, offset: 0 })?;
    let (_, text) = scan::split(scanned, blank);
    let line_end = scan::find(text, b'\n').map_or(text.len(), |feed| feed + 1);
    let (line, block) = scan::split(text, line_end);
    let start = start_line::parse(line).map_err(|kind| ParseError { kind, offset: blank })?;

    let mut message = Message::new(start, block);
    let version = start.version();
    if version != b"SIP/2.0" && !version.eq_ignore_ascii_case(b"SIP/2.0") {
        message.defects.note(Defect::Version, blank);
    }
    let at_end = if beyond.is_empty() { Defect::Unfinished } else { Defect::TooLong };
    message.read_headers(blank + line.len(), at_end);
    message.check(blank + line.len(), datagram);
    Ok(message)
}

impl<'a> Message<'a> {
    const fn new(start: StartLine<'a>, block: &'a [u8]) -> Self {
        Self {
            start,
            defects: Defects::new(),
            user_agents: Few::new(),
            block,
            body: &[],
            via: None,
            from: None,
            to: None,
            call_id: None,
            cseq: None,
            contact: None,
            expires: None,
            content_length: None,
            server: None,
            credentials: Few::new(),
            challenges: Few::new(),
        }
    }

    /// `at_end` is the defect if the headers end without a blank line.
    fn read_headers(&mut self, block_offset: usize, at_end: Defect) {
        let mut headers = Headers::new(self.block);
        while let Some((lines, offset)) = headers.next_lines() {
            match header::read(lines) {
                Some((name, value)) => self.take(name, value, block_offset + offset),
                None => self.defects.note(Defect::HeaderLine, block_offset + offset),
            }
        }
        if !headers.is_finished() {
            self.defects.note(at_end, block_offset + headers.offset());
        }
        self.block = scan::split(self.block, headers.offset()).0;
    }

    /// Stores a header's value unchanged. Most values are never read; the others are trimmed when
    /// they are.
    #[inline]
    fn take(&mut self, name: HeaderName, value: &'a [u8], offset: usize) {
        let single = match name {
            // Only the first hop of Via and the first binding of Contact are needed.
            HeaderName::Via => return self.via = self.via.or(Some(value)),
            HeaderName::Contact => return self.contact = self.contact.or(Some(value)),
            HeaderName::UserAgent => return self.user_agents.push(scan::trim(value)),
            HeaderName::Authorization | HeaderName::ProxyAuthorization => {
                return self.credentials.push(value);
            }
            HeaderName::WwwAuthenticate | HeaderName::ProxyAuthenticate => {
                return self.challenges.push(value);
            }
            HeaderName::Other => return,
            HeaderName::From => &mut self.from,
            HeaderName::To => &mut self.to,
            HeaderName::CallId => &mut self.call_id,
            HeaderName::CSeq => &mut self.cseq,
            HeaderName::Server => &mut self.server,
            HeaderName::Expires => &mut self.expires,
            HeaderName::ContentLength => &mut self.content_length,
        };
        if single.is_some() {
            self.defects.note(Defect::Repeated, offset);
        } else {
            *single = Some(value);
        }
    }

    /// Checks the message as a whole.
    fn check(&mut self, block_offset: usize, datagram: &'a [u8]) {
        let end = block_offset + self.block.len();
        self.body = scan::split(datagram, end).1;
        if self.user_agents.is_over() || self.credentials.is_over() || self.challenges.is_over() {
            self.user_agents.look_up_in(self.block, HeaderName::UserAgent);
            self.credentials.look_up_in(self.block, HeaderName::Authorization);
            self.challenges.look_up_in(self.block, HeaderName::WwwAuthenticate);
        }
        let mandatory = [self.via, self.from, self.to, self.call_id, self.cseq];
        if mandatory.iter().any(Option::is_none) {
            self.defects.note(Defect::MissingHeader, end);
        }
        let is_short = |length: Option<u32>| length.is_none_or(|length| self.body.len() < length as usize);
        // Most messages have no body.
        let is_zero = |value: &[u8]| value == b" 0\r\n";
        if self.content_length.is_some_and(|value| !is_zero(value)) && is_short(self.content_length()) {
            self.defects.note(Defect::ContentLength, end);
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

    /// The first hop.
    pub fn via(&self) -> Option<Via<'a>> {
        self.via.map(scan::trim).map(Via::read)
    }

    /// The branch of the first hop.
    pub fn branch(&self) -> Option<&'a [u8]> {
        self.via.map(scan::trim).and_then(Via::branch_of)
    }

    /// The sender.
    pub fn from(&self) -> Option<NameAddr<'a>> {
        self.from.map(scan::trim).map(NameAddr::read)
    }

    /// The receiver; for a REGISTER, the address of record.
    pub fn to(&self) -> Option<NameAddr<'a>> {
        self.to.map(scan::trim).map(NameAddr::read)
    }

    /// Identifies the call, or a client's registrations.
    pub fn call_id(&self) -> Option<&'a [u8]> {
        self.call_id.map(scan::trim)
    }

    /// Number and method of the request.
    pub fn cseq(&self) -> Option<CSeq<'a>> {
        let value = scan::trim(self.cseq?);
        if let Some(usual) = usual_cseq(value) {
            return Some(usual);
        }
        let end = scan::find_where(value, scan::is_blank).unwrap_or(value.len());
        let (number, method) = scan::split(value, end);
        Some(CSeq { number: scan::number(number)?, method: scan::trim(method) })
    }

    /// The first address at which a client can be reached.
    pub fn contact(&self) -> Option<NameAddr<'a>> {
        self.contact.map(|value| NameAddr::read(scan::trim(scan::split_unquoted(value, b',').0)))
    }

    /// Seconds, if they are a number.
    pub fn expires(&self) -> Option<u32> {
        self.expires.map(scan::trim).and_then(scan::number)
    }

    /// The Content-Length, if it is a number.
    pub fn content_length(&self) -> Option<u32> {
        self.content_length.map(scan::trim).and_then(scan::number)
    }

    /// The first Server header.
    pub fn server(&self) -> Option<&'a [u8]> {
        self.server.map(scan::trim)
    }

    /// Whether there is an Authorization or Proxy-Authorization header of any scheme.
    pub const fn has_credentials(&self) -> bool {
        !self.credentials.is_empty()
    }

    /// The first digest credentials.
    pub fn credentials(&self) -> Option<Credentials<'a>> {
        self.all_credentials().next()
    }

    /// All digest credentials: one for each realm on the way.
    pub fn all_credentials(&self) -> impl Iterator<Item = Credentials<'a>> + '_ {
        self.credentials.iter().map(scan::trim).filter_map(Credentials::read)
    }

    /// The first digest challenge.
    pub fn challenge(&self) -> Option<Challenge<'a>> {
        self.all_challenges().next()
    }

    /// All digest challenges: one for each algorithm.
    pub fn all_challenges(&self) -> impl Iterator<Item = Challenge<'a>> + '_ {
        self.challenges.iter().map(scan::trim).filter_map(Challenge::read)
    }

    /// Every header in order, known or not.
    pub fn headers(&self) -> Headers<'a> {
        Headers::new(self.block)
    }

    /// What follows the blank line.
    pub const fn body(&self) -> &'a [u8] {
        self.body
    }
}

/// Reads the usual form: up to nine digits, which always fit, one blank and a method.
#[inline]
fn usual_cseq(value: &[u8]) -> Option<CSeq<'_>> {
    const DIGITS: usize = 9;
    let mut number = 0;
    for (place, byte) in value.iter().take(DIGITS + 1).enumerate() {
        match byte {
            b'0'..=b'9' if place < DIGITS => number = number * 10 + u32::from(byte - b'0'),
            b' ' if 0 < place => {
                let method = value.get(place + 1..)?;
                return method.first().is_some_and(|first| b' ' < *first).then_some(CSeq { number, method });
            }
            _ => return None,
        }
    }
    None
}

#[cfg(test)]
#[path = "message_tests.rs"]
mod tests;
