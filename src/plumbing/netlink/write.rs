//! Encodes netlink requests.

use super::{ALIGNMENT, NLA_F_NESTED};

/// Writes messages one after the other.
#[derive(Debug, Default)]
pub struct Writer {
    bytes: Vec<u8>,
}

/// The offset of a message or attribute whose length is not yet known.
#[derive(Debug, Clone, Copy)]
pub struct StartOffset(usize);

impl Writer {
    /// What was written so far.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Clears the buffer and keeps its allocation.
    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// Appends bytes to the message or attribute that is being written.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Begins a message by writing its `nlmsghdr`. [`Self::end_message`] fills in the length.
    pub fn begin_message(&mut self, kind: u16, flags: u16, sequence: u32) -> StartOffset {
        let start = StartOffset(self.bytes.len());
        self.bytes.extend_from_slice(&0_u32.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        self.bytes.extend_from_slice(&flags.to_ne_bytes());
        self.bytes.extend_from_slice(&sequence.to_ne_bytes());
        self.bytes.extend_from_slice(&0_u32.to_ne_bytes());
        start
    }

    /// Ends a message by filling in its length.
    pub fn end_message(&mut self, start: StartOffset) {
        let length = u32::try_from(self.bytes.len().saturating_sub(start.0)).unwrap_or(u32::MAX);
        self.patch(start, &length.to_ne_bytes());
    }

    /// Writes a string attribute with its terminating NUL.
    pub fn text(&mut self, kind: u16, text: &str) {
        let start = self.begin_attribute(kind);
        self.bytes.extend_from_slice(text.as_bytes());
        self.bytes.push(0);
        self.end_attribute(start);
    }

    /// Writes an attribute with this value.
    pub fn attribute(&mut self, kind: u16, value: &[u8]) {
        let start = self.begin_attribute(kind);
        self.bytes.extend_from_slice(value);
        self.end_attribute(start);
    }

    /// Begins an attribute that contains other attributes.
    pub fn begin_nest(&mut self, kind: u16) -> StartOffset {
        self.begin_attribute(kind | NLA_F_NESTED)
    }

    /// Begins an attribute. The caller appends the value and calls [`Self::end_attribute`].
    pub fn begin_attribute(&mut self, kind: u16) -> StartOffset {
        let start = StartOffset(self.bytes.len());
        self.bytes.extend_from_slice(&0_u16.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        start
    }

    /// Ends an attribute by filling in its length and adding padding.
    pub fn end_attribute(&mut self, start: StartOffset) {
        let length = u16::try_from(self.bytes.len().saturating_sub(start.0)).unwrap_or(u16::MAX);
        self.patch(start, &length.to_ne_bytes());
        self.bytes
            .resize(self.bytes.len().next_multiple_of(ALIGNMENT), 0);
    }

    fn patch(&mut self, start: StartOffset, value: &[u8]) {
        let field = self.bytes.get_mut(start.0..);
        if let Some(field) = field.and_then(|rest| rest.get_mut(..value.len())) {
            field.copy_from_slice(value);
        }
    }
}

/// Encodes one attribute, for use in a request's body.
pub fn new_attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.attribute(kind, value);
    writer.bytes
}

/// Encodes one string attribute, for use in a request's body.
pub fn text_attribute(kind: u16, text: &str) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.text(kind, text);
    writer.bytes
}
