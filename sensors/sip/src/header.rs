//! Header lines: names in any case or compact form, values folded or not.

use crate::scan;

/// The headers that are known by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeaderName {
    Via,
    From,
    To,
    CallId,
    CSeq,
    UserAgent,
    Server,
    Contact,
    Authorization,
    ProxyAuthorization,
    WwwAuthenticate,
    ProxyAuthenticate,
    Expires,
    ContentLength,
    Other,
}

impl HeaderName {
    /// Reads a name in any case, or its compact form (RFC 3261, 7.3.3).
    #[inline]
    pub fn read(name: &[u8]) -> Self {
        // Nearly all names are in the RFC's spelling and compared as a word or two.
        let name_is = |usual: &[u8]| name == usual || name.eq_ignore_ascii_case(usual);
        match name.len() {
            1 => Self::from_compact_form(name),
            2 if name_is(b"To") => Self::To,
            3 if name_is(b"Via") => Self::Via,
            4 if name_is(b"From") => Self::From,
            4 if name_is(b"CSeq") => Self::CSeq,
            6 if name_is(b"Server") => Self::Server,
            7 if name_is(b"Call-ID") => Self::CallId,
            7 if name_is(b"Contact") => Self::Contact,
            7 if name_is(b"Expires") => Self::Expires,
            10 if name_is(b"User-Agent") => Self::UserAgent,
            13 if name_is(b"Authorization") => Self::Authorization,
            14 if name_is(b"Content-Length") => Self::ContentLength,
            16 if name_is(b"WWW-Authenticate") => Self::WwwAuthenticate,
            18 if name_is(b"Proxy-Authenticate") => Self::ProxyAuthenticate,
            19 if name_is(b"Proxy-Authorization") => Self::ProxyAuthorization,
            _ => Self::Other,
        }
    }

    /// Maps headers with the same kind of value to one name, such as Authorization and
    /// Proxy-Authorization.
    #[inline]
    pub(crate) fn kind(self) -> Self {
        if self == Self::ProxyAuthorization {
            Self::Authorization
        } else if self == Self::ProxyAuthenticate {
            Self::WwwAuthenticate
        } else {
            self
        }
    }

    /// The bit that represents this name in a bit set.
    #[inline]
    pub(crate) const fn bit(self) -> u16 {
        1 << self as u16
    }

    fn from_compact_form(name: &[u8]) -> Self {
        match name {
            b"v" | b"V" => Self::Via,
            b"f" | b"F" => Self::From,
            b"t" | b"T" => Self::To,
            b"i" | b"I" => Self::CallId,
            b"m" | b"M" => Self::Contact,
            b"l" | b"L" => Self::ContentLength,
            _ => Self::Other,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header<'a> {
    /// The name as written, without blanks.
    pub name: &'a [u8],
    /// The trimmed value. A folded value keeps its line ends, which count as blanks.
    pub value: &'a [u8],
    /// Where the line begins, in bytes from the start of the headers.
    pub offset: usize,
    /// Whether the line has a name and a colon.
    pub is_well_formed: bool,
}

/// The headers in order, up to the blank line or the end.
#[derive(Debug, Clone)]
pub struct Headers<'a> {
    block: &'a [u8],
    line_feeds: scan::LineFeeds<'a>,
    offset: usize,
    is_finished: bool,
}

impl<'a> Headers<'a> {
    /// Reads the bytes after the start line.
    #[inline]
    pub(crate) fn new(block: &'a [u8]) -> Self {
        Self {
            block,
            line_feeds: scan::LineFeeds::new(block),
            offset: 0,
            is_finished: false,
        }
    }

    /// Whether the blank line was seen.
    pub(crate) const fn is_finished(&self) -> bool {
        self.is_finished
    }

    /// Number of bytes read so far.
    pub(crate) const fn offset(&self) -> usize {
        self.offset
    }

    /// The lines of the next header with their line ends, and their offset. A folded header has
    /// several lines (RFC 3261, 7.3.1).
    #[inline(always)]
    pub(crate) fn next_lines(&mut self) -> Option<(&'a [u8], usize)> {
        if self.is_finished {
            return None;
        }
        let offset = self.offset;
        let mut end = self
            .line_feeds
            .next()
            .map_or(self.block.len(), |feed| feed + 1);
        if let b"\n" | b"\r\n" = self.block.get(offset..end)? {
            self.is_finished = true;
            self.offset = end;
            return None;
        }
        while let Some(b' ' | b'\t') = self.block.get(end) {
            end = self
                .line_feeds
                .next()
                .map_or(self.block.len(), |feed| feed + 1);
        }
        self.offset = end;
        let lines = self.block.get(offset..end)?;
        (!lines.is_empty()).then_some((lines, offset))
    }
}

/// The values of all headers of one kind, in order, without blanks around them.
pub(crate) struct Values<'a> {
    /// The headers that were not searched yet.
    pub(crate) rest: &'a [u8],
    pub(crate) kind: HeaderName,
}

impl<'a> Values<'a> {
    #[inline]
    pub(crate) fn next(&mut self) -> Option<&'a [u8]> {
        if self.rest.is_empty() {
            None
        } else {
            self.search()
        }
    }

    #[cold]
    fn search(&mut self) -> Option<&'a [u8]> {
        // Search line by line: scanning a 64-byte block for each value would read short headers
        // many times.
        while !self.rest.is_empty() {
            let mut end = 0;
            while end == 0 || matches!(self.rest.get(end), Some(b' ' | b'\t')) {
                let feed = scan::find(scan::split(self.rest, end).1, b'\n');
                end = feed.map_or(self.rest.len(), |feed| end + feed + 1);
            }
            let lines;
            (lines, self.rest) = scan::split(self.rest, end);
            if let Some((_, value)) = read(lines).filter(|(name, _)| name.kind() == self.kind) {
                return Some(scan::trim(value));
            }
        }
        None
    }
}

/// Name and value of a header, unchanged; `None` if it has no colon.
#[inline]
fn split_at_colon(lines: &[u8]) -> Option<(&[u8], &[u8])> {
    Some(scan::split_around(lines, scan::find(lines, b':')?))
}

/// The kind of a header and its unchanged value; `None` without a colon or a name.
#[inline(never)]
pub(crate) fn read(lines: &[u8]) -> Option<(HeaderName, &[u8])> {
    let (name, value) = split_at_colon(lines)?;
    let name = scan::trim(name);
    (!name.is_empty()).then(|| (HeaderName::read(name), value))
}

impl<'a> Iterator for Headers<'a> {
    type Item = Header<'a>;

    fn next(&mut self) -> Option<Header<'a>> {
        let (lines, offset) = self.next_lines()?;
        let (name, value) = split_at_colon(lines).unwrap_or((&[], lines));
        let name = scan::trim(name);
        Some(Header {
            name,
            value: scan::trim(value),
            offset,
            is_well_formed: !name.is_empty(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_needs_a_name_and_a_colon() {
        assert_eq!(read(b"via : v:w"), Some((HeaderName::Via, &b" v:w"[..])));
        assert_eq!(read(b"no colon"), None);
        assert_eq!(read(b" : v"), None);
    }

    #[test]
    fn names_are_read_in_any_case_and_form() {
        for (name, header) in [
            (&b"v"[..], HeaderName::Via),
            (b"VIA", HeaderName::Via),
            (b"f", HeaderName::From),
            (b"frOM", HeaderName::From),
            (b"t", HeaderName::To),
            (b"I", HeaderName::CallId),
            (b"m", HeaderName::Contact),
            (b"l", HeaderName::ContentLength),
            (b"uSeR-aGeNt", HeaderName::UserAgent),
            (b"cseq", HeaderName::CSeq),
            (b"proxy-authorization", HeaderName::ProxyAuthorization),
            (b"WWW-Authenticate", HeaderName::WwwAuthenticate),
            (b"X-User-Agent", HeaderName::Other),
            (b"", HeaderName::Other),
        ] {
            assert_eq!(HeaderName::read(name), header);
        }
    }

    #[test]
    fn values_may_be_folded_and_names_followed_by_blanks() {
        let block = b"To :\r\n sip:a@b\r\n\t;tag=1\r\nno colon here\r\nl: 0\n\r\nbody: x";
        let headers: Vec<_> = Headers::new(block).collect();
        assert_eq!(headers.len(), 3);
        assert_eq!(headers[0].name, b"To");
        assert_eq!(headers[0].value, b"sip:a@b\r\n\t;tag=1");
        assert!(!headers[1].is_well_formed);
        assert_eq!((headers[2].name, headers[2].value), (&b"l"[..], &b"0"[..]));
    }
}
