//! Reads unencrypted SIP over WebSocket (RFC 6455, RFC 7118): the opening HTTP exchange and the
//! frames after it.
//!
//! ```text
//! GET … Upgrade: websocket, Sec-WebSocket-Protocol: sip ──101──> frames, each message one of SIP
//! ```
//!
//! A message may consist of several frames with control frames in between. Frames are accepted with
//! and without a mask, because some servers read what they should refuse.

/// Maximum length of a message. Of a longer one, the beginning with the SIP header is kept.
const MAX_MESSAGE: usize = 65_535;
/// Maximum payload of a control frame (RFC 6455, 5.5).
const MAX_CONTROL: u64 = 125;
/// Maximum number of HTTP header fields. Browsers send about fifteen.
const MAX_FIELDS: usize = 64;
/// Maximum length of a frame header: two bytes, eight of length, four of mask.
const MAX_HEADER: usize = 14;

/// What an HTTP request asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Request {
    /// SIP over WebSocket.
    Sip,
    /// Anything else, including WebSocket for other purposes.
    Other,
}

/// An HTTP response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// Whether the chosen protocol is SIP; `None` if none is named.
    pub(crate) is_sip: Option<bool>,
}

impl Response {
    /// Whether the connection carries SIP from here on. A server that names no protocol accepts the
    /// requested one.
    pub(crate) fn starts_sip(self, was_asked: bool) -> bool {
        self.status == 101 && self.is_sip.unwrap_or(was_asked)
    }
}

/// Reads the header of a request up to its empty line.
pub(crate) fn parse_request(head: &[u8]) -> Request {
    let is_upgrade = has_token(head, b"upgrade", b"websocket");
    let is_sip = has_token(head, b"sec-websocket-protocol", b"sip");
    if is_upgrade && is_sip {
        Request::Sip
    } else {
        Request::Other
    }
}

/// Reads the header of a response up to its empty line; `None` if it is not an HTTP response.
pub(crate) fn parse_response(head: &[u8]) -> Option<Response> {
    let (version, rest) = head.split_at_checked(b"HTTP/1.1 ".len())?;
    let (digits, _) = rest.split_first_chunk::<3>()?;
    if !version.starts_with(b"HTTP/1.") || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let status = digits
        .iter()
        .fold(0, |status, digit| status * 10 + u16::from(digit - b'0'));
    let is_named =
        fields(head).any(|(name, _)| name.eq_ignore_ascii_case(b"sec-websocket-protocol"));
    let is_sip = is_named.then(|| has_token(head, b"sec-websocket-protocol", b"sip"));
    Some(Response { status, is_sip })
}

fn fields(head: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    head.split(|byte| *byte == b'\n')
        .skip(1)
        .take(MAX_FIELDS)
        .filter_map(|line| {
            let colon = line.iter().position(|byte| *byte == b':')?;
            let (name, value) = line.split_at_checked(colon)?;
            Some((name.trim_ascii(), value.get(1..)?.trim_ascii()))
        })
}

/// Whether a field contains this word. It may be a list.
fn has_token(head: &[u8], name: &[u8], token: &[u8]) -> bool {
    fields(head)
        .filter(|(known, _)| known.eq_ignore_ascii_case(name))
        .flat_map(|(_, value)| value.split(|byte| *byte == b','))
        .any(|word| word.trim_ascii().eq_ignore_ascii_case(token))
}

/// A part of the frame stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// A whole message, or the first 65,535 bytes of a longer one.
    Message(Vec<u8>),
    /// The sender closes the connection.
    Closed,
    /// This is not WebSocket, or no longer, and the rest cannot be read.
    Malformed,
}

/// Reads the frames of one direction. Buffers one header and one message.
#[derive(Debug, Default)]
pub(crate) struct Deframer {
    header: [u8; MAX_HEADER],
    /// Received bytes of the header.
    held: usize,
    frame: Option<Frame>,
    message: Vec<u8>,
    /// A message has begun and is incomplete.
    is_in_message: bool,
    /// The message is compressed and ignored. No SIP server asks for compression.
    is_compressed: bool,
    is_over: bool,
}

/// The current frame.
#[derive(Debug, Clone, Copy)]
struct Frame {
    opcode: u8,
    is_final: bool,
    mask: Option<[u8; 4]>,
    /// Received bytes of the payload.
    received_bytes: u64,
    length: u64,
}

impl Frame {
    const fn is_control(self) -> bool {
        self.opcode & 8 != 0
    }
}

impl Deframer {
    /// Buffered bytes of the message.
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.message.len()
    }

    /// Reads until a part is complete. Returns `None` when all bytes are read.
    pub(crate) fn feed(&mut self, bytes: &mut &[u8]) -> Option<Step> {
        while !self.is_over {
            let frame = match self.frame {
                Some(frame) => frame,
                None => match self.read_header(bytes)? {
                    Some(frame) => frame,
                    None => {
                        self.is_over = true;
                        return Some(Step::Malformed);
                    }
                },
            };
            let frame = self.read_payload(frame, bytes);
            if frame.received_bytes < frame.length {
                self.frame = Some(frame);
                return None;
            }
            self.frame = None;
            if let Some(step) = self.finish_frame(frame) {
                return Some(step);
            }
        }
        *bytes = &[];
        None
    }

    /// The header of the next frame: `None` while it is incomplete, `Some(None)` if it is invalid.
    fn read_header(&mut self, bytes: &mut &[u8]) -> Option<Option<Frame>> {
        loop {
            let wanted = match self.header.get(..self.held) {
                Some([_, second, ..]) => {
                    let length = match second & 0x7f {
                        126 => 2,
                        127 => 8,
                        _ => 0,
                    };
                    2 + length + if second & 0x80 == 0 { 0 } else { 4 }
                }
                _ => 2,
            };
            if self.held >= 2 && wanted <= self.held {
                self.held = 0;
                return Some(self.parse_frame_header(wanted));
            }
            let (byte, rest) = bytes.split_first()?;
            *self.header.get_mut(self.held)? = *byte;
            self.held += 1;
            *bytes = rest;
        }
    }

    /// Rejects frames that RFC 6455, 5.2 and 5.5 forbid.
    fn parse_frame_header(&mut self, length_of_header: usize) -> Option<Frame> {
        let [first, second, rest @ ..] = &self.header;
        let length = match second & 0x7f {
            126 => u64::from(u16::from_be_bytes(*rest.first_chunk()?)),
            127 => u64::from_be_bytes(*rest.first_chunk()?),
            short => u64::from(short),
        };
        let mask = if second & 0x80 == 0 {
            None
        } else {
            let mask = self
                .header
                .get(length_of_header.checked_sub(4)?..length_of_header)?;
            Some(*mask.first_chunk()?)
        };
        let frame = Frame {
            opcode: first & 0x0f,
            is_final: first & 0x80 != 0,
            mask,
            received_bytes: 0,
            length,
        };
        let is_compressed = first & 0x40 != 0;
        let is_allowed = match frame.opcode {
            // Opcodes: 0 continuation, 1 text, 2 binary, 8 close, 9 ping, 10 pong.
            0 => self.is_in_message && !is_compressed,
            1 | 2 => !self.is_in_message,
            8..=10 => frame.is_final && length <= MAX_CONTROL && !is_compressed,
            _ => false,
        };
        if first & 0x30 != 0 || length >> 63 != 0 || !is_allowed {
            return None;
        }
        if matches!(frame.opcode, 1 | 2) {
            self.is_in_message = true;
            self.is_compressed = is_compressed;
        }
        Some(frame)
    }

    fn read_payload(&mut self, frame: Frame, bytes: &mut &[u8]) -> Frame {
        let remaining = usize::try_from(frame.length - frame.received_bytes).unwrap_or(usize::MAX);
        let (available, rest) = bytes.split_at_checked(remaining).unwrap_or((bytes, &[]));
        *bytes = rest;
        if !frame.is_control() && !self.is_compressed {
            let kept = available
                .len()
                .min(MAX_MESSAGE.saturating_sub(self.message.len()));
            let kept = available.get(..kept).unwrap_or_default();
            match frame.mask {
                None => self.message.extend_from_slice(kept),
                Some(mask) => {
                    // The mask continues where the last part of this frame ended.
                    let phase = usize::try_from(frame.received_bytes % 4).unwrap_or_default();
                    let mask = mask.iter().cycle().skip(phase);
                    self.message
                        .extend(kept.iter().zip(mask).map(|(byte, mask)| byte ^ mask));
                }
            }
        }
        Frame {
            received_bytes: frame.received_bytes + available.len() as u64,
            ..frame
        }
    }

    fn finish_frame(&mut self, frame: Frame) -> Option<Step> {
        if frame.opcode == 8 {
            self.is_over = true;
            self.message = Vec::new();
            return Some(Step::Closed);
        }
        if frame.is_control() || !frame.is_final {
            return None;
        }
        self.is_in_message = false;
        let message = std::mem::take(&mut self.message);
        (!self.is_compressed && !message.is_empty()).then_some(Step::Message(message))
    }
}

#[cfg(test)]
#[path = "websocket_tests.rs"]
mod tests;
