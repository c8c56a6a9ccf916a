//! Splits the ordered bytes of one direction into messages.
//!
//! ```text
//!           ┌─ SIP/2.0 in the first line ──> Sip: messages end by Content-Length (RFC 3261, 18.3)
//!           ├─ GET, HTTP/1.1 101 ──────────> Frames: WebSocket (RFC 7118)
//! Start ────┼─ a TLS record ───────────────> Tls: only record headers are read
//!           ├─ anything else on a SIP port ─> Sip from the next message on
//!           └─ anything else on a web port ─> Ignored
//! ```

use crate::tls::{self, Beginning, Records};
use crate::websocket::{self, Deframer, Step};

/// Maximum length of a message that is read whole. Of longer ones only the header is read.
pub(super) const MAX_MESSAGE: usize = 65_535;
/// Maximum length of a start line. This much is kept while no message has begun.
const MAX_LINE: usize = 2_048;
/// Maximum length of the reported first line.
const MAX_REPORTED: usize = 128;
/// Maximum length of an HTTP header, about the same as in servers.
const MAX_HEAD: usize = 8_192;

/// The service on a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Service {
    #[default]
    Sip,
    /// HTTP, perhaps with WebSocket. Other traffic is ignored.
    Web,
}

/// A part of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Framed {
    Message(Vec<u8>),
    WebSocketMessage(Vec<u8>),
    NotSip(Vec<u8>),
    ClientHello,
    /// The client requests SIP over WebSocket.
    UpgradeAsked,
    /// The server refuses the WebSocket upgrade with this status.
    UpgradeRefused(u16),
}

/// The bytes of one direction.
#[derive(Default)]
pub(super) struct Framer {
    service: Service,
    /// The stream was captured from its first byte on.
    is_from_start: bool,
    reading: Reading,
    /// The other end requested SIP over WebSocket.
    is_upgrade_requested: bool,
    buffer: Vec<u8>,
    /// Bytes at the start of the buffer that were read.
    read_offset: usize,
    /// Bytes of the buffer that were searched for the end of a header.
    scanned: usize,
    /// Length of the first message, once its header is complete.
    length: Option<usize>,
    /// Bytes of a long body that are still to be skipped.
    body_bytes_to_skip: usize,
    /// The buffer begins with a message.
    is_aligned: bool,
    /// The buffer begins within a line that is too long for a start line.
    is_in_long_line: bool,
}

/// How the bytes are read.
#[derive(Default)]
enum Reading {
    #[default]
    Start,
    Sip,
    Frames(Box<Deframer>),
    Tls(Records),
    Ignored,
}

/// Whether more bytes are needed, or a part was found and more may follow.
enum Progress {
    Wait,
    Again,
    Framed(Framed),
}

impl Framer {
    pub(super) fn new(service: Service, is_from_start: bool) -> Self {
        Self {
            service,
            is_from_start,
            ..Self::default()
        }
    }

    /// Buffered bytes.
    pub(super) fn held(&self) -> usize {
        let message = match &self.reading {
            Reading::Frames(deframer) => deframer.buffered_bytes(),
            Reading::Start | Reading::Sip | Reading::Tls(_) | Reading::Ignored => 0,
        };
        self.buffer.len() + message
    }

    /// The TLS session in the stream, if there is one.
    pub(super) fn tls(&self) -> Option<&Records> {
        match &self.reading {
            Reading::Tls(records) => Some(records),
            Reading::Start | Reading::Sip | Reading::Frames(_) | Reading::Ignored => None,
        }
    }

    /// Notes that the other end requested SIP over WebSocket, so the next bytes answer that.
    pub(super) fn expect_upgrade_response(&mut self) {
        if !matches!(self.reading, Reading::Frames(_)) {
            self.reading = Reading::Start;
            self.is_upgrade_requested = true;
            self.is_aligned = true;
        }
    }

    /// Notes that the other end refused the upgrade, so this end may ask again.
    pub(super) fn start_over(&mut self) {
        if matches!(self.reading, Reading::Frames(_)) {
            self.reading = Reading::Start;
            self.is_from_start = false;
        }
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        let skipped = self.body_bytes_to_skip.min(bytes.len());
        self.body_bytes_to_skip -= skipped;
        self.discard_read_bytes();
        self.buffer
            .extend_from_slice(bytes.get(skipped..).unwrap_or_default());
    }

    /// Notes that bytes are missing before the next ones.
    pub(super) fn skip_gap(&mut self) {
        self.buffer = Vec::new();
        self.read_offset = 0;
        self.scanned = 0;
        self.length = None;
        self.body_bytes_to_skip = 0;
        self.is_aligned = false;
        self.is_in_long_line = false;
        self.is_from_start = false;
        self.reading = match self.reading {
            Reading::Start | Reading::Sip => Reading::Start,
            // The start of the next frame or record is unknown.
            Reading::Frames(_) | Reading::Tls(_) | Reading::Ignored => Reading::Ignored,
        };
    }

    /// The next part of the stream. `is_over` says that no more bytes follow.
    pub(super) fn next_part(&mut self, is_over: bool) -> Option<Framed> {
        loop {
            let progress = match &self.reading {
                Reading::Start => self.read_start(is_over),
                Reading::Sip => return self.take_message(),
                Reading::Frames(_) | Reading::Tls(_) | Reading::Ignored => {
                    return self.read_frames_or_records();
                }
            };
            match progress {
                Progress::Wait => return None,
                Progress::Again => {}
                Progress::Framed(framed) => return Some(framed),
            }
        }
    }

    /// The unread bytes.
    fn unread(&self) -> &[u8] {
        self.buffer.get(self.read_offset..).unwrap_or_default()
    }

    /// Removes all read messages at once. An empty stream frees its buffer.
    fn discard_read_bytes(&mut self) {
        if self.read_offset == self.buffer.len() {
            self.buffer = Vec::new();
        } else {
            self.buffer.drain(..self.read_offset);
        }
        self.read_offset = 0;
    }

    /// Reads frames and records, and skips ignored bytes.
    fn read_frames_or_records(&mut self) -> Option<Framed> {
        let mut rest = self.buffer.get(self.read_offset..).unwrap_or_default();
        let mut step = None;
        match &mut self.reading {
            Reading::Frames(deframer) => step = deframer.feed(&mut rest),
            Reading::Tls(records) => {
                records.feed(rest);
                rest = &[];
            }
            Reading::Start | Reading::Sip | Reading::Ignored => rest = &[],
        }
        self.read_offset = self.buffer.len() - rest.len();
        if rest.is_empty() {
            self.discard_read_bytes();
        }
        match step? {
            Step::Message(message) => Some(Framed::WebSocketMessage(message)),
            Step::Closed | Step::Malformed => {
                self.reading = Reading::Ignored;
                None
            }
        }
    }

    fn read_start(&mut self, is_over: bool) -> Progress {
        // Line ends before the first message are keepalives (RFC 5626, 3.5.1).
        self.read_offset += self
            .unread()
            .iter()
            .take_while(|byte| matches!(byte, b'\r' | b'\n'))
            .count();
        let rest = self.unread();
        if rest.is_empty() {
            return Progress::Wait;
        }
        if rest.starts_with(b"GET ") || rest.starts_with(b"HTTP/") {
            return self.read_head(is_over);
        }
        let may_grow =
            |start: &[u8]| !is_over && rest.len() < start.len() && start.starts_with(rest);
        if may_grow(b"GET ") || may_grow(b"HTTP/") {
            return Progress::Wait;
        }
        match tls::classify_beginning(rest) {
            Beginning::Unknown if !is_over => Progress::Wait,
            Beginning::ClientHello => {
                self.reading = Reading::Tls(Records::default());
                Progress::Framed(Framed::ClientHello)
            }
            Beginning::Server => {
                self.reading = Reading::Tls(Records::default());
                Progress::Again
            }
            Beginning::Other | Beginning::Unknown => self.read_line(is_over),
        }
    }

    /// Handles a stream that is neither HTTP nor TLS.
    fn read_line(&mut self, is_over: bool) -> Progress {
        let is_web = self.service == Service::Web;
        if !self.is_from_start && !is_web {
            self.reading = Reading::Sip;
            return Progress::Again;
        }
        // The start is missing, and a data frame begins the segment.
        if is_web && !self.is_from_start && matches!(self.unread(), [0x81 | 0x82 | 0x01 | 0x02, ..])
        {
            self.reading = Reading::Frames(Box::default());
            return Progress::Again;
        }
        let rest = self.unread().get(..MAX_LINE).unwrap_or(self.unread());
        let end = rest.iter().position(|byte| *byte == b'\n');
        let line = rest.get(..end.unwrap_or(rest.len())).unwrap_or_default();
        if end.is_none() && rest.len() < MAX_LINE && could_be_sip(line) && !is_over {
            return Progress::Wait;
        }
        if end.is_some() && could_be_sip(line) && mentions_sip(line) {
            self.reading = Reading::Sip;
            self.is_aligned = true;
            return Progress::Again;
        }
        self.reject_line(line.trim_ascii_end().to_vec())
    }

    /// Handles a stream that does not begin with SIP, which is reported once.
    fn reject_line(&mut self, mut line: Vec<u8>) -> Progress {
        if self.service == Service::Web {
            self.reading = Reading::Ignored;
            return Progress::Again;
        }
        self.reading = Reading::Sip;
        self.is_aligned = false;
        line.truncate(MAX_REPORTED);
        if self.is_from_start {
            Progress::Framed(Framed::NotSip(line))
        } else {
            Progress::Again
        }
    }

    fn read_head(&mut self, is_over: bool) -> Progress {
        let Some(end) = self.find_empty_line(MAX_HEAD) else {
            return if self.unread().len() >= MAX_HEAD || is_over {
                self.reject_head()
            } else {
                Progress::Wait
            };
        };
        let head = self.unread().get(..end).unwrap_or_default();
        let Some(response) = websocket::parse_response(head) else {
            return match websocket::parse_request(head) {
                websocket::Request::Sip => {
                    self.read_frames_after(end);
                    Progress::Framed(Framed::UpgradeAsked)
                }
                websocket::Request::Other => self.reject_head(),
            };
        };
        if response.starts_sip(self.is_upgrade_requested) {
            self.read_frames_after(end);
            return Progress::Again;
        }
        if !self.is_upgrade_requested {
            return self.reject_head();
        }
        self.read_offset += end;
        self.scanned = 0;
        if response.status < 200 && response.status != 101 {
            return Progress::Again;
        }
        self.reading = Reading::Ignored;
        self.is_upgrade_requested = false;
        Progress::Framed(Framed::UpgradeRefused(response.status))
    }

    fn read_frames_after(&mut self, end: usize) {
        self.read_offset += end;
        self.scanned = 0;
        self.reading = Reading::Frames(Box::default());
    }

    fn reject_head(&mut self) -> Progress {
        let line = self
            .unread()
            .split(|byte| *byte == b'\n')
            .next()
            .unwrap_or_default();
        let line = line
            .get(..MAX_REPORTED)
            .unwrap_or(line)
            .trim_ascii_end()
            .to_vec();
        self.scanned = 0;
        self.reject_line(line)
    }

    /// The first message, if it is complete.
    fn take_message(&mut self) -> Option<Framed> {
        let length = loop {
            if !self.is_aligned && !self.skip_to_start_line() {
                return None;
            }
            match self.length.or_else(|| self.find_length()) {
                Some(length) => break length,
                None if self.is_aligned => return None,
                None => {}
            }
        };
        self.length = Some(length);
        let message = self.unread().get(..length)?.to_vec();
        self.read_offset += length;
        self.length = None;
        self.scanned = 0;
        Some(Framed::Message(message))
    }

    /// Finds the start of a message and drops the bytes before it.
    fn skip_to_start_line(&mut self) -> bool {
        while let Some(end) = self.unread().iter().position(|byte| *byte == b'\n') {
            let line = self.unread().get(..=end).unwrap_or_default();
            let text = line.trim_ascii_end();
            let is_start = text.ends_with(b" SIP/2.0") || text.starts_with(b"SIP/2.0 ");
            if is_start && line.len() <= MAX_LINE && !self.is_in_long_line {
                self.is_aligned = true;
                return true;
            }
            self.read_offset += end + 1;
            self.is_in_long_line = false;
        }
        self.is_in_long_line |= self.unread().len() > MAX_LINE;
        if self.is_in_long_line {
            self.read_offset = self.buffer.len();
        }
        false
    }

    /// The length of the first message, once its header is complete. Skips line ends before it.
    fn find_length(&mut self) -> Option<usize> {
        if self.scanned == 0 {
            self.read_offset += self
                .unread()
                .iter()
                .take_while(|byte| matches!(byte, b'\r' | b'\n'))
                .count();
            if !self.has_start_line()? {
                self.is_aligned = false;
                return None;
            }
        }
        let Some(header) = self.find_empty_line(MAX_MESSAGE) else {
            if self.unread().len() >= MAX_MESSAGE {
                self.is_aligned = false;
                self.scanned = 0;
                self.read_offset += MAX_MESSAGE;
            }
            return None;
        };
        let message = sip::parse(self.unread().get(..header)?).ok();
        let body = message
            .and_then(|message| message.content_length())
            .unwrap_or_default();
        let body = usize::try_from(body).unwrap_or(usize::MAX);
        if header.saturating_add(body) <= MAX_MESSAGE {
            return Some(header + body);
        }
        // Only the header is read. The body is skipped, as far as it is buffered and as it arrives.
        let buffered_body = self.unread().len().saturating_sub(header).min(body);
        self.buffer
            .drain(self.read_offset + header..self.read_offset + header + buffered_body);
        self.body_bytes_to_skip = body - buffered_body;
        Some(header)
    }

    /// Whether the first line may be a start line, even a wrong one; `None` if the line is
    /// incomplete.
    fn has_start_line(&self) -> Option<bool> {
        let rest = self.unread().get(..MAX_LINE).unwrap_or(self.unread());
        match rest.iter().position(|byte| *byte == b'\n') {
            Some(end) => Some(mentions_sip(rest.get(..end)?)),
            None => (rest.len() == MAX_LINE).then_some(false),
        }
    }

    /// The end of the first header within the limit. No byte is searched twice.
    fn find_empty_line(&mut self, limit: usize) -> Option<usize> {
        let rest = self.unread();
        let rest = rest.get(..limit).unwrap_or(rest);
        let from = self.scanned.saturating_sub(3);
        // Kamailio also takes lines that end without a carriage return.
        let end = (from..rest.len()).find_map(|index| match rest.get(index..)? {
            [b'\n', b'\n', ..] => Some(index + 2),
            [b'\n', b'\r', b'\n', ..] => Some(index + 3),
            _ => None,
        });
        if end.is_none() {
            self.scanned = rest.len();
        }
        end
    }
}

/// Whether a start line names SIP, in any version.
fn mentions_sip(line: &[u8]) -> bool {
    line.windows(4)
        .any(|word| word.eq_ignore_ascii_case(b"SIP/"))
}

/// Whether the line is text so far. Others need not be buffered to their end.
fn could_be_sip(line: &[u8]) -> bool {
    line.iter()
        .take(16)
        .all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace())
}
