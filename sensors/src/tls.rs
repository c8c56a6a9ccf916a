//! Follows a TLS session by its record headers (RFC 5246, RFC 8446). A client that opens sessions
//! and sends no data is no phone.
//!
//! Only the header and the first byte of each record are read, so a session takes a few bytes of
//! memory.

/// Maximum length of a record: 2^14 bytes plus the overhead of encryption (RFC 5246, 6.2.3).
const MAX_RECORD: usize = 16_384 + 2_048;
/// An encrypted TLS 1.3 record up to this length may be an alert: two bytes, the type and the tag.
const MAX_ENCRYPTED_ALERT: usize = 24;
/// The usual length of an encrypted alert with its header. A SIP keep-alive is two bytes longer.
const WHOLE_ALERT_BYTES: usize = 24;
/// A ClientHello is never shorter, and a Finished never longer.
const MIN_CLIENT_HELLO: usize = 72;

const CHANGE_CIPHER_SPEC: u8 = 20;
const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const APPLICATION_DATA: u8 = 23;
const HEARTBEAT: u8 = 24;

/// The beginning of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Beginning {
    /// A ClientHello.
    ClientHello,
    /// A server's handshake or alert.
    Server,
    /// No TLS.
    Other,
    /// More bytes are needed.
    Unknown,
}

/// Recognises a stream by its first six bytes.
pub(crate) fn classify_beginning(bytes: &[u8]) -> Beginning {
    match *bytes {
        [] | [HANDSHAKE | ALERT] | [HANDSHAKE, 3] | [HANDSHAKE, 3, _] | [HANDSHAKE, 3, _, _] => {
            Beginning::Unknown
        }
        [HANDSHAKE, 3, _, _, _] => Beginning::Unknown,
        [HANDSHAKE, 3, _, _, _, 1, ..] => Beginning::ClientHello,
        [HANDSHAKE | ALERT, 3, ..] => Beginning::Server,
        _ => Beginning::Other,
    }
}

/// Whether a segment may hold just an alert, such as the one that ends a session.
pub(crate) fn may_be_alert(bytes: &[u8]) -> bool {
    matches!(bytes, [ALERT, 3, ..]) || bytes.len() <= WHOLE_ALERT_BYTES
}

/// Reads the records of one direction.
#[derive(Debug, Clone, Default)]
pub(crate) struct Records {
    /// The header of a record, and the first byte after it.
    header: [u8; 6],
    header_bytes: u8,
    /// Remaining bytes of the record, which are skipped.
    remaining_bytes: usize,
    has_other_handshakes: bool,
    has_encrypted: bool,
    has_data: bool,
    has_fatal_alert: bool,
    is_broken: bool,
}

impl Records {
    /// Takes the next bytes.
    pub(crate) fn feed(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() && !self.is_broken {
            let skipped = self.remaining_bytes.min(bytes.len());
            self.remaining_bytes -= skipped;
            bytes = bytes.get(skipped..).unwrap_or_default();
            if let Some((byte, rest)) = bytes.split_first() {
                if let Some(slot) = self.header.get_mut(usize::from(self.header_bytes)) {
                    *slot = *byte;
                }
                self.header_bytes += 1;
                bytes = rest;
                self.read_header();
            }
        }
    }

    /// Whether the sender used the session, beyond the handshake and its end.
    ///
    /// In TLS 1.2, every record of application data counts. In TLS 1.3, the client's Finished looks
    /// the same. So the first such record counts only if handshake messages came in clear after the
    /// hello, and a record that may be an alert never counts.
    pub(crate) const fn has_data(&self) -> bool {
        self.has_data
    }

    /// Whether the sender aborted the handshake with a fatal alert in clear.
    pub(crate) const fn has_fatal_alert(&self) -> bool {
        self.has_fatal_alert
    }

    fn read_header(&mut self) {
        let [kind, major, _, high, low, first] = self.header;
        let length = usize::from(u16::from_be_bytes([high, low]));
        let wanted = if self.header_bytes < 5 || length > 0 {
            6
        } else {
            5
        };
        if self.header_bytes < wanted {
            return;
        }
        self.header_bytes = 0;
        self.remaining_bytes = length.saturating_sub(1);
        self.is_broken = major != 3 || length > MAX_RECORD;
        match kind {
            // Handshake type 1 is the ClientHello.
            HANDSHAKE if first == 1 && length >= MIN_CLIENT_HELLO => {}
            HANDSHAKE => self.has_other_handshakes = true,
            // Alert level 2 is fatal.
            ALERT => self.has_fatal_alert |= first == 2 && length == 2 && !self.has_encrypted,
            APPLICATION_DATA => {
                self.has_data |=
                    self.has_other_handshakes || self.has_encrypted && length > MAX_ENCRYPTED_ALERT;
                self.has_encrypted = true;
            }
            CHANGE_CIPHER_SPEC | HEARTBEAT => {}
            _ => self.is_broken = true,
        }
    }
}

#[cfg(test)]
#[path = "tls_tests.rs"]
mod tests;
